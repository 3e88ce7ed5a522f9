//! `migrate` and `rollback`: copy a log into another format, and say what to do with the copy.
//!
//! [`run`] chooses one of three paths: a copy to a new path (`copying.rs`), the same copy installed in its
//! node (`installing.rs`), or one target for many stores (`grouped.rs`). A node that already has its FastLog
//! needs no copy (`retiring.rs`), but may get answers for its rollback (`answering.rs`).

mod answering;
pub(super) mod copying;
pub mod default_format;
mod grouped;
pub(super) mod installing;
mod job;
mod misuse;
pub(super) mod original;
pub(crate) mod other_tables;
pub(crate) mod outcome;
mod questions;
mod reading_command;
mod retiring;
mod rollback;
mod table_names;
mod unfit;
mod unread;

use std::path::{Path, PathBuf};

use raftlog_store::journal::resolved;
use raftlog_store::unused_name;

use crate::failure::{Kind, Result};
use crate::in_place::Conversion;
use crate::operations::migrate::copying::{Destination, copy};
use crate::operations::migrate::original::Original;
use crate::session::opening::source_at;
use crate::session::{Answer, Session, Sources};

pub use grouped::GroupedStores;
pub use job::{Job, JobSource};
pub use misuse::{check, wrong_groups};
pub use outcome::{Converted, CopyReport, Course, Migrated, UsualNotes};
pub use rollback::Rollback;

/// Converts the log.
pub fn run(session: &Session, job: &Job) -> Answer<Converted> {
    let mut session = session.with_fs(raftlog_store::with_strict_reads(&session.fs));
    session.is_rehearsal = job.request.dry_run;
    session.named_state.clone_from(&job.other_tables_from);
    let session = &session;
    session.answer(|answer| {
        check(session, job)?;
        match &job.source {
            JobSource::Grouped(stores) => grouped::migrate(session, job, stores, answer),
            JobSource::One(node) if job.is_in_place => {
                answer.sources = Sources::One(source_at(node));
                let session = session.reach_own_files(node, &job.open_options, Kind::Refused)?;
                installing::in_place(&session, job, node, answer)
            }
            JobSource::One(source) => copy_to_new_path(session, job, source, answer),
        }
    })
}

/// Copies the log, and suggests the steps that put the copy to use.
fn copy_to_new_path(
    session: &Session,
    job: &Job,
    source: &Path,
    answer: &mut Answer<Converted>,
) -> Result<()> {
    let original = Original::open_for(session, job, source, answer)?;
    let mut conversion = Conversion::to(job.request.to);
    conversion.request = job.request.clone();
    let is_repeated_plan = job.has_default_format && job.has_assumed_target();
    if is_repeated_plan && conversion.is_done(original.session.fs.as_ref(), &original.opened) {
        answer.result =
            Some(Converted { migrated: None, course: installing::already_converted(&original) });
        return Ok(());
    }
    let target = &job.target.clone().unwrap_or_else(|| assumed_target(job, &original));
    let other_tables = job.other_tables_to.as_deref();
    copy(job, &original, Destination { other_tables, ..Destination::of(target) }, answer)?;
    if job.request.dry_run || original.is_backup {
        return Ok(());
    }
    answer.next.extend(installing::step_after_rollback(session, &original.opened, target));
    let description = &original.opened.description;
    answer.next.extend(retiring::step_after_copy(session, job, description, target));
    let steps = if job.request.is_replacement(description, &answer.findings) {
        installing::steps_to_replace(session, &original.opened, target)?
    } else {
        installing::steps_to_switch(session, description, target, job.request.to)?
    };
    answer.next.extend(steps);
    Ok(())
}

/// For a plan without a target: a free name beside the log, so that the space on its disk is checked.
fn assumed_target(job: &Job, original: &Original<'_>) -> PathBuf {
    let fs = original.session.fs.as_ref();
    let mut log = original.opened.description.store.clone();
    if original.is_backup {
        log = PathBuf::from("log");
    } else if log.file_name().is_none() {
        log = resolved(fs, &log);
    }
    unused_name(fs, &log, &format!(".{}", job.request.to))
}
