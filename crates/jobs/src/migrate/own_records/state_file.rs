//! Finds the state machine that the rollback of a log with own records needs, or says what is lost.
//!
//! A conversion with `--other-tables-to` records that file, and so does each start of the application. No
//! other file is looked for: its tables cannot show whether the redb build has it as a separate file too.

use std::path::{Path, PathBuf};

use raftlog_model::{GroupId, LogState};
use raftlog_store::Input;
use raftlog_store::embedded::Instructions;
use raftlog_store::open::app_files::{AppFiles, has_no_rows, why_outdated};
use raftlog_store::redb::described::LogLayout;
use raftlog_store::redb::described::own_records::OwnRollback;
use raftlog_store::redb::other_tables::{
    StateFile, Whereabouts, applied, was_split_empty, whereabouts,
};
use raftlog_vfs::{Fs, parent_of};

use super::plan_rollback;
use crate::migrate::loss::ExplainedLoss;
use crate::migrate::state_machine::why_missing;
use crate::migrate::{LossName, Request, Source};

/// What is lost if the rollback takes the other tables from `file`.
pub(super) fn loss_with_file(
    fs: &dyn Fs,
    state: &LogState,
    path: &Path,
    file: &StateFile,
) -> Option<ExplainedLoss> {
    let shown = path.display();
    if file.lacks_tables_split_from(state) {
        let reason = format!(
            "{shown} has none of the tables that were moved out of the log's file, so it is not the \
             state machine that the redb build expects"
        );
        return Some(ExplainedLoss::once(LossName::StateMachine, reason));
    }
    if depends_on_state_machine(state) && has_no_rows(fs, path) && !was_split_empty(state) {
        let reason = format!("{shown} has no rows, although the log is compacted");
        return Some(ExplainedLoss::once(LossName::StateMachine, reason));
    }
    let why = why_outdated(fs, path, &[(GroupId::Unnamed, state.clone())])?;
    Some(ExplainedLoss::once(LossName::StaleStateMachine, format!("{shown} {why}")))
}

/// What is lost if the rollback writes only the rows of the log.
pub(super) fn loss_without_file(
    fs: &dyn Fs,
    source: Source<'_>,
    state: &LogState,
    rollback: &OwnRollback<'_>,
) -> Option<ExplainedLoss> {
    let declared = declared_file(fs, source, state).filter(|_| rollback.is_unconfirmed());
    let reason = if let Some(file) = declared {
        why_declared_file_counts(fs, &file, state, rollback)?
    } else if has_moved_tables(state) {
        why_missing(state)?
    } else {
        return None;
    };
    Some(ExplainedLoss::once(LossName::StateMachine, reason))
}

fn declared_file(fs: &dyn Fs, source: Source<'_>, state: &LogState) -> Option<PathBuf> {
    AppFiles::read(fs, state, source.path, parent_of(source.path)).state?.path
}

/// Why a node that has joined on FastLog cannot do without the `file` that it has declared.
fn why_declared_file_counts(
    fs: &dyn Fs,
    file: &Path,
    state: &LogState,
    rollback: &OwnRollback<'_>,
) -> Option<String> {
    let is_created = fs.metadata(file).is_ok();
    if !is_created && !depends_on_state_machine(state) {
        return None;
    }
    if !rollback.is_stranger(fs, file) {
        return why_missing(state);
    }
    Some(format!(
        "the application has declared {} for its other tables, but the layout lists none of its tables. If \
         the redb build has that file too, nothing is lost without it",
        file.display()
    ))
}

/// Whether a new node has declared a `file` that the layout does not show to belong into the log's file.
pub(in crate::migrate) fn is_unconfirmed_state(
    fs: &dyn Fs,
    request: &Request,
    opened: Input<'_>,
    file: &Path,
) -> bool {
    let instructions =
        Instructions { layout: LogLayout::given_in(&request.redb), ..Instructions::default() };
    let rollback = plan_rollback(Source::of(opened), &instructions, None).ok().flatten();
    rollback.is_some_and(|rollback| rollback.is_unconfirmed() && rollback.is_stranger(fs, file))
}

/// Whether the conversion has split off some tables, or has left them behind.
fn has_moved_tables(state: &LogState) -> bool {
    whereabouts(state).is_some_and(|it| it != Whereabouts::NoneExisted)
}

/// Whether the application could not rebuild its state machine from the log.
fn depends_on_state_machine(state: &LogState) -> bool {
    let has_committed = state.hard.commit.is_some_and(|index| index.0 > 0);
    let is_compacted = match state.bounds {
        Some(bounds) => bounds.first().0 > 1,
        None => has_committed || state.compacted.is_some() || state.snapshot_id().is_some(),
    };
    is_compacted || applied(state).is_some()
}
