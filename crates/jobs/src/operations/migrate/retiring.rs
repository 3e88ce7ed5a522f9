//! `migrate --in-place` for a node that already has a FastLog beside its redb file.

use std::path::Path;

use raftlog_model::Verb;
use raftlog_model::change::Losses;
use raftlog_store::embedded::StoreKind;
use raftlog_store::open::app_files::kind_of_store;
use raftlog_store::target::placeholder::Placeholder;
use raftlog_store::{Format, Input, OpenStore, Recognised, unused_name};
use raftlog_vfs::parent_of;

use crate::advice::{Context, Invocation, Offer, Step};
use crate::failure::{Failure, Kind, Result, for_store};
use crate::in_place::{Conversion, Refusal, Retirement, TwoLogs};
use crate::migrate::LossName;
use crate::operations::migrate::{Converted, Course, Job, Migrated, Rollback, questions};
use crate::session::{Answer, InPlace, Session};
use crate::{verify, words};

/// Keeps the FastLog of the locked `node`, and retires its redb file.
pub(super) fn retire(
    session: &Session,
    job: &Job,
    conversion: &Conversion,
    logs: &TwoLogs,
    mut node: InPlace<'_>,
    answer: &mut Answer<Converted>,
) -> Result<()> {
    let planned = node.at_gate(Losses::NONE, |gate, _, observer| {
        Ok(Retirement::plan(&gate, logs, conversion, observer))
    })?;
    let context = session.context(parent_of(&logs.old_log));
    let retirement = planned.map_err(|refusal| failure_of(refusal, &context))?;
    if job.is_strict {
        refuse_warnings(session, &logs.fastlog, answer)?;
    }
    let rollback = retirement.obstacles.as_deref().map(Rollback::new);
    questions::refuse_open(session, job, &logs.fastlog, rollback.as_ref())?;
    let origin = node.origin.clone();
    let changed = node.at_gate(job.allowed_beside_copy, |gate, lease, observer| {
        retirement.run(&gate, lease, &origin, observer)
    })?;
    let level = retirement.durability();
    drop(retirement);
    let kept = Migrated::of_existing_log(&logs.fastlog, Format::FastLog, Some(level));
    let course = Course::Retired {
        fastlog: logs.fastlog.clone(),
        old_log: logs.old_log.clone(),
        durability: level,
    };
    answer.result = Some(Converted { migrated: Some(Migrated { rollback, ..kept }), course });
    node.report(changed, Some(&logs.fastlog), answer);
    Ok(())
}

fn failure_of(refusal: Refusal, context: &Context) -> Box<Failure> {
    let (path, what, may_be_lost) = match refusal {
        Refusal::NeedsFile { path, what, may_be_lost } => (path, what, may_be_lost),
        Refusal::Other(error) => return for_store(error, context),
    };
    let file = unused_name(context.fs.as_ref(), &path.with_file_name("state.redb"), "");
    let split = context.without(&["other-tables-to"]).flag("other-tables-to", file);
    let mut hints = vec![Step::both("to keep that data, in a redb file of its own", split)];
    if may_be_lost {
        let accept = context.again().consenting(LossName::OtherTables, Offer::Alone);
        hints.push(Step::both("if the application no longer needs that data", accept));
    }
    let kind = if may_be_lost { Kind::Loss } else { Kind::Refused };
    Failure::new(kind, format!("{}: {what}; nothing was changed", words::path(&path))).hints(hints)
}

/// The check of `--strict`.
fn refuse_warnings(
    session: &Session,
    fastlog: &Path,
    answer: &mut Answer<Converted>,
) -> Result<()> {
    let mut request =
        verify::Request { open: session.open_options(), ..verify::Request::default() };
    request.open.alone = true;
    let report = request.run(&session.fs, &session.clock, fastlog, &mut session.watch());
    if report.findings.is_sound() {
        return Ok(());
    }
    answer.result =
        Some(Converted { migrated: None, course: Course::HasWarnings(report.findings) });
    let message = format!("{}: the log has warnings; nothing was changed", words::path(fastlog));
    let again = session.context(fastlog).without(&["strict"]);
    Err(Failure::new(Kind::Damaged, message).hints([Step::both("to keep it nevertheless", again)]))
}

/// The step that puts a FastLog to use which was written to `target`. It does not open before that.
pub(super) fn step_after_copy(
    session: &Session,
    job: &Job,
    source: &Recognised,
    target: &Path,
) -> Option<Step> {
    let fs = session.fs.as_ref();
    let leaves_redb = source.format == Format::Redb && job.request.to == Format::FastLog;
    let is_whole_file = job.request.group.is_none() && fs.list(&source.store).is_err();
    if !leaves_redb || !is_whole_file {
        return None;
    }
    let say = "before you start on FastLog, replace the redb file with a placeholder, unless the \
        application imports it or this is a trial";
    Some(Step::both(say, command_to_retire(session, &source.store, target)))
}

/// The step for a `fastlog` whose redb file, in another directory, no placeholder has replaced.
pub(super) fn step_for_distant_source(session: &Session, fastlog: &OpenStore) -> Option<Step> {
    let fs = session.fs.as_ref();
    let files = Input::from(fastlog).app_files(fs)?;
    let old_log = files.old_log?;
    if kind_of_store(fs, &old_log) != Some(StoreKind::Redb)
        || Placeholder::at(fs, &old_log).is_some()
    {
        return None;
    }
    let say = "the redb build can still start. Unless this FastLog is only a test copy, replace the redb file \
         with a placeholder";
    Some(Step::both(say, command_to_retire(session, &old_log, &files.fastlog)))
}

fn command_to_retire(session: &Session, old_log: &Path, fastlog: &Path) -> Invocation {
    session
        .locations
        .command(Verb::Migrate, old_log)
        .argument(fastlog)
        .flag("to", "fastlog")
        .switch("in-place")
}
