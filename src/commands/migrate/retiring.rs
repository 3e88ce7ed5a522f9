//! `migrate --in-place` for a node that already has a FastLog beside its redb file.

use std::path::Path;

use crate::commands::migrate::job::Job;
use crate::commands::migrate::questions;
use crate::in_place::{Conversion, Refusal, Retirement, TwoLogs};
use crate::model::change::Losses;
use crate::store::embedded::StoreKind;
use crate::store::open::app_files::kind_of_store;
use crate::store::target::placeholder::Placeholder;
use crate::store::{Format, Input, OpenStore, Recognised, unused_name};
use crate::ui::changing::InPlace;
use crate::ui::failure::{Context, Failure, Kind, Result};
use crate::ui::quote::quoted_path;
use crate::ui::report::migration::Migrated;
use crate::ui::report::rollback::Rollback;
use crate::ui::report::table::detail;
use crate::ui::report::{durability, findings, words};
use crate::ui::session::{Answer, Session};
use crate::ui::step::Step;
use crate::ui::{errors, location};
use crate::verify;
use crate::vfs::parent_of;

/// Keeps the FastLog of the locked `node`, and retires its redb file.
pub(super) fn retire(
    session: &Session,
    job: &Job,
    conversion: &Conversion,
    logs: &TwoLogs,
    mut node: InPlace<'_>,
    answer: &mut Answer<Migrated>,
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
    answer.result = Some(Migrated { rollback: rollback.clone(), ..kept });
    let (verdict, verb) = if job.request.dry_run {
        (session.out.strong("plan"), "will be")
    } else {
        (session.out.good("done"), "was")
    };
    answer.text = format!(
        "{verdict}  {} keeps all its writes, and {} {verb} retired\n",
        words::path(&logs.fastlog),
        words::path(&logs.old_log)
    );
    answer.text += &durability::detail_line(Some(level));
    if let Some(rollback) = rollback.filter(|rollback| rollback.open_count() > 0) {
        for note in rollback.notes(!session.out.is_brief) {
            answer.text += &detail("note", &words::escaped_except_backslashes(&note));
        }
    }
    node.report(changed, Some(&logs.fastlog), answer);
    Ok(())
}

fn failure_of(refusal: Refusal, context: &Context) -> Box<Failure> {
    let (path, what, may_be_lost) = match refusal {
        Refusal::NeedsFile { path, what, may_be_lost } => (path, what, may_be_lost),
        Refusal::Other(error) => return errors::for_store(error, context),
    };
    let file = unused_name(context.fs.as_ref(), &path.with_file_name("state.redb"), "");
    let again = context.without(&["other-tables-to"]);
    let split = again.rerun_with(&format!("--other-tables-to {}", quoted_path(&file)));
    let mut hints = vec![Step::both("to keep that data, in a redb file of its own", split)];
    if may_be_lost {
        let accept = context.rerun_with("--allow-loss other-tables");
        hints.push(Step::both("if the application no longer needs that data", accept));
    }
    let kind = if may_be_lost { Kind::Loss } else { Kind::Refused };
    Failure::new(kind, format!("{}: {what}; nothing was changed", words::path(&path))).hints(hints)
}

/// The check of `--strict`.
fn refuse_warnings(session: &Session, fastlog: &Path, answer: &mut Answer<Migrated>) -> Result<()> {
    let mut request = verify::Request::default();
    request.open = session.open_options();
    request.open.alone = true;
    let report = request.run(&session.fs, &session.clock, fastlog, &mut session.watch());
    if report.findings.is_sound() {
        return Ok(());
    }
    answer.text = findings::text(&report.findings, session.out);
    let message = format!("{}: the log has warnings; nothing was changed", words::path(fastlog));
    let again = session.context(fastlog).without(&["strict"]).command_line();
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
    let flags = format!(" {} --to fastlog --in-place", quoted_path(target));
    Some(Step::both(say, location::command("migrate", &source.store, &flags)))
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
    let flags = format!(" {} --to fastlog --in-place", quoted_path(&files.fastlog));
    Some(Step::both(say, location::command("migrate", &old_log, &flags)))
}
