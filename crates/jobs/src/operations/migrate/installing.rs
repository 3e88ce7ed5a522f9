//! How the copy gets into the node: with `--in-place`, or later with the printed `raftlog apply`.

use std::path::Path;

use raftlog_model::Verb;
use raftlog_model::change::Losses;
use raftlog_store::journal::resolved;
use raftlog_store::open::app_files::is_same_place;
use raftlog_store::{Format, Input, OpenStore, Recognised};
use raftlog_vfs::parent_of;

use crate::advice::installing::step_to_move_back;
use crate::advice::{Offer, Step};
use crate::change::{Changed, Installation, Node};
use crate::exit::Exit;
use crate::failure::{Failure, Kind, Result, for_store};
use crate::in_place::{Conversion, IMPORT_INSTEAD, Planned, TwoLogs, conditions};
use crate::migrate::{Occupant, occupant};
use crate::operations::migrate::copying::{Destination, copy, rehearse};
use crate::operations::migrate::original::Original;
use crate::operations::migrate::outcome::migrated_in;
use crate::operations::migrate::{
    Converted, Course, Job, Migrated, Rollback, answering, other_tables, questions, retiring,
};
use crate::session::{Answer, InPlace, Session};
use crate::words;

/// `migrate --in-place`. Its JSON has a result even if nothing is copied.
pub(super) fn in_place(
    session: &Session,
    job: &Job,
    path: &Path,
    answer: &mut Answer<Converted>,
) -> Result<()> {
    convert(session, job, path, answer)?;
    if migrated_in(answer).is_none() {
        let named = job.target.as_deref().unwrap_or(path);
        let found =
            session.node(named).ok().and_then(|node| Some(node.description()?.store.clone()));
        let log = found.as_deref().unwrap_or(named);
        let course = answer.result.take().map_or(Course::Repeated, |converted| converted.course);
        answer.result = Some(Converted {
            migrated: Some(Migrated::of_existing_log(log, job.request.to, None)),
            course,
        });
    }
    Ok(())
}

fn convert(
    session: &Session,
    job: &Job,
    path: &Path,
    answer: &mut Answer<Converted>,
) -> Result<()> {
    let dry_run = job.request.dry_run;
    let mut conversion = Conversion::to(job.request.to);
    conversion.request = job.request.clone();
    conversion.target.clone_from(&job.target);
    conversion.other_tables_to.clone_from(&job.other_tables_to);
    conversion.other_tables_from.clone_from(&job.other_tables_from);
    let two_logs = TwoLogs::find(&session.fs, path, &job.open_options, &conversion);
    let prepare = |node| conversion.prepare(node, two_logs.as_ref());
    let Some(mut node) = session.in_place_with(Verb::Migrate, path, &prepare, dry_run, answer)?
    else {
        return Ok(());
    };
    if node.report_repetition(answer)? {
        return Ok(());
    }
    if let Some(logs) = &two_logs {
        return retiring::retire(session, job, &conversion, logs, node, answer);
    }
    let original = Original::open_for(session, job, path, answer)?;
    if job.is_rollback && original.opened.store.format() != Format::FastLog {
        return report_no_fastlog(&original, node, answer);
    }
    if conversion.is_done(original.session.fs.as_ref(), &original.opened) {
        return on_converted_node(job, &conversion, &original, node, answer);
    }
    let mut conversion =
        conversion.with_recorded_state(original.session.fs.as_ref(), &original.opened);
    if let Some(file) = &job.other_tables_to
        && !conversion.replaces_split_file(&original.session.fs, &original.opened.description)
    {
        other_tables::new_file(session, job, file)?;
    }
    if job.is_strict {
        let named = conversion.request.refuse_unnamed_group((&original.opened).into());
        named.map_err(|error| for_store(error, &session.context(path)))?;
    }
    let planned = node
        .at_gate(Losses::NONE, |gate, lease, _| conversion.plan(&gate, lease, &original.opened))?;
    let copied = copy(job, &original, destination_of(&planned), answer)?;
    if job.is_strict && answer.exit == Exit::Warnings {
        return Err(refuse_warnings(session, path, &planned, answer));
    }
    let rollback = migrated_in(answer).and_then(|migrated| migrated.rollback.clone());
    questions::refuse_open(session, job, path, rollback.as_ref())
        .inspect_err(|_| forget_copy(answer))?;
    let last_step = planned.left_in_place.as_ref().map(|file| {
        Step::say(format!(
            "{} stays in place, because it may be another node's: if it is not, move it away",
            words::path(file)
        ))
    });
    let is_futile_plan = dry_run && planned.is_refused_by_adapter;
    let finish_steps = |answer: &mut Answer<Converted>| {
        answer.next.extend(last_step);
        if is_futile_plan {
            answer.next = vec![step_to_import()];
        }
    };
    let change =
        conversion.change(planned, node.lease.node(), &original.opened.description, &copied);
    let change = change.map_err(|error| node.failure(error))?;
    let allowed = change.losses.and(job.allowed_beside_copy);
    if conversion.is_rehearsed(&original.opened, &copied) {
        let (mut changed, _) =
            node.execute(&change, allowed).inspect_err(|_| forget_copy(answer))?;
        conversion.request.dry_run = false;
        let rehearsed = node.rehearse(allowed, |in_memory, node| {
            let planned = node.at_gate(Losses::NONE, |gate, lease, _| {
                conversion.plan(&gate, lease, &original.opened)
            })?;
            let copied = rehearse(job, &original, destination_of(&planned), in_memory)?;
            let own = &original.opened.description;
            let change = conversion.change(planned, node.lease.node(), own, &copied);
            change.map_err(|error| node.failure(error))
        });
        changed.add_rehearsal(rehearsed.inspect_err(|_| forget_copy(answer))?);
        node.report(changed, change.new_log_path(), answer);
        finish_steps(answer);
        return Ok(());
    }
    // The gate can reuse the opened source, unless `--alone` or `--from` has hidden some of its files.
    if !job.open_options.alone && job.open_options.format.is_none() {
        conversion.pass_on(original.opened, &mut node.lease);
    }
    node.carry_out(&change, allowed, answer).inspect_err(|_| forget_copy(answer))?;
    finish_steps(answer);
    Ok(())
}

/// A node that already has its FastLog only gets the new answers for its rollback.
fn on_converted_node(
    job: &Job,
    conversion: &Conversion,
    original: &Original<'_>,
    node: InPlace<'_>,
    answer: &mut Answer<Converted>,
) -> Result<()> {
    let Original { session, opened, path, .. } = original;
    let answers = conversion.new_answers(opened);
    let mut rollback = None;
    if answers.is_some() || job.is_strict {
        rollback = Rollback::of(session, opened.into(), &conversion.request);
    }
    questions::refuse_open(session, job, path, rollback.as_ref())?;
    let level = opened.store.default_durability().unwrap_or_default();
    let kept = Migrated::of_existing_log(&opened.description.store, Format::FastLog, Some(level));
    let migrated = Migrated { rollback, ..kept };
    if let Some(answers) = answers {
        return answering::record(conversion, &answers, migrated, original, node, answer);
    }
    node.report(Changed::unneeded(), None, answer);
    answer.result =
        Some(Converted { migrated: Some(migrated), course: already_converted(original) });
    answer.next.extend(retiring::step_for_distant_source(session, opened));
    Ok(())
}

/// The answer of `rollback` for a node that is not on FastLog.
fn report_no_fastlog(
    original: &Original<'_>,
    node: InPlace<'_>,
    answer: &mut Answer<Converted>,
) -> Result<()> {
    let path = words::path(original.path);
    let format = original.opened.store.format();
    if format != Format::Redb {
        let message =
            format!("{path}: expected a FastLog, found a log in {format}; nothing was changed");
        let revert = original.session.context(original.path).on_path(Verb::Revert);
        let step =
            Step::both("to undo raftlog's last change, if the server has not run since", revert);
        return Err(Failure::new(Kind::Refused, message).hints([step]));
    }
    node.report(Changed::unneeded(), None, answer);
    let course = Course::AlreadyRedb { path: original.path.to_owned() };
    answer.result = Some(Converted { migrated: None, course });
    Ok(())
}

/// The step for a node on whose FastLog the adapter would not start.
fn step_to_import() -> Step {
    Step::say(format!("do not convert this node: {IMPORT_INSTEAD}"))
}

pub(super) fn already_converted(original: &Original<'_>) -> Course {
    Course::AlreadyFastLog {
        path: original.path.to_owned(),
        durability: original.opened.store.durability(),
    }
}

fn destination_of(planned: &Planned) -> Destination<'_> {
    Destination {
        log: &planned.log,
        other_tables: planned.other_tables.as_deref(),
        place: &planned.destined.log,
    }
}

/// The failure of `--strict`. The findings replace the report of the copy, which is not installed.
fn refuse_warnings(
    session: &Session,
    path: &Path,
    planned: &Planned,
    answer: &mut Answer<Converted>,
) -> Box<Failure> {
    answer.result =
        Some(Converted { migrated: None, course: Course::HasWarnings(answer.findings.clone()) });
    answer.next.clear();
    let message = format!("{}: the log has warnings; nothing was changed", words::path(path));
    let again =
        Step::both("to convert it nevertheless", session.context(path).without(&["strict"]));
    // That warning is about the conversion, so `verify` does not show it.
    let first = if planned.is_refused_by_adapter {
        step_to_import()
    } else {
        Step::both("to see what to do about them", session.context(path).on_path(Verb::Verify))
    };
    Failure::new(Kind::Damaged, message).hints([first, again])
}

/// Replaces the hints for a refused `target`, if another name would give a log that nothing opens.
pub(super) fn for_taken_path(
    mut failure: Box<Failure>,
    original: &Original<'_>,
    target: &Path,
) -> Box<Failure> {
    let Original { session, opened, .. } = original;
    if failure.kind != Kind::Refused || original.is_backup {
        return failure;
    }
    let context = session.context(target);
    let step = match occupant(&session.fs, opened.into(), target) {
        Some(Occupant::OldLog) => Step::both(
            "the old application opens this path; to replace its log, and keep that as an old file",
            context.again().switch("in-place"),
        ),
        Some(Occupant::Other) => Step::say(format!(
            "if {} holds no newer writes, move it out of the node and run this again. The \
             application opens its log only under that name",
            words::path(target)
        )),
        None => return failure,
    };
    failure.hints = vec![step];
    failure
}

/// Drops the report of a copy that was made, but could not be installed.
pub fn forget_copy(answer: &mut Answer<Converted>) {
    *answer = Answer::new(std::mem::take(&mut answer.sources));
}

/// The steps that replace the log with its copy `new`. Empty if `new` is already where the server
/// looks for its log, or if the log is a stale copy.
pub fn steps_to_replace(session: &Session, opened: &OpenStore, new: &Path) -> Result<Vec<Step>> {
    let own = &opened.description;
    let place = own.server_place.as_ref().map(|place| resolved(session.fs.as_ref(), place));
    if own.is_old_copy() || place == Some(resolved(session.fs.as_ref(), new)) {
        return Ok(Vec::new());
    }
    let say = "while the server is still stopped, replace the log with the copy";
    let apply = step_to_apply(session, own, say.to_owned(), &Installation::of(new))?;
    Ok([apply].into_iter().chain(step_to_move_back(own, &session.locations)).collect())
}

/// The steps that switch a server to `new`. Empty unless `new` is a second log in the server's data
/// directory. The server opens only one of the two logs, and often the old one.
pub(super) fn steps_to_switch(
    session: &Session,
    own: &Recognised,
    new: &Path,
    to: Format,
) -> Result<Vec<Step>> {
    let Recognised { ownership: Some(layout), store, format, .. } = own else {
        return Ok(Vec::new());
    };
    let folder = |log: &Path| session.fs.canonicalize(parent_of(log)).ok();
    let can_open_both = [(store.as_path(), *format), (new, to)]
        .into_iter()
        .all(|(log, format)| layout.used_by(log, format).is_some());
    let is_second_log = can_open_both && to != *format && folder(store) == folder(new);
    if !is_second_log || layout.server.store(to).is_none() {
        return Ok(Vec::new());
    }
    let mut installation = Installation::of(new);
    installation.at = Some(new.to_owned());
    let say = format!("to let {} use the new log, move the old log aside", layout.server.name);
    let apply = step_to_apply(session, own, say, &installation)?;
    Ok(conditions(own, to).into_iter().map(Step::say).chain([apply]).collect())
}

fn step_to_apply(
    session: &Session,
    own: &Recognised,
    say: String,
    installation: &Installation,
) -> Result<Step> {
    // With the copy in it, the directory may no longer show which log is the node's.
    let finds_log = |node: Node| node.description().is_some_and(|found| found.store == own.store);
    let node = if session.node(&own.path).is_ok_and(finds_log) { &own.path } else { &own.store };
    let apply = session.apply_command(node, installation)?;
    Ok(Step::both(say, apply.consenting(installation.losses, Offer::Alone)))
}

/// The step that follows a rollback to the path `new`, which leaves its source in the node.
pub(super) fn step_after_rollback(
    session: &Session,
    opened: &OpenStore,
    new: &Path,
) -> Option<Step> {
    let fs = session.fs.as_ref();
    let files = Input::from(opened).app_files(fs)?;
    let old_log = files.old_log.as_ref()?;
    if !is_same_place(fs, old_log, new) {
        let is_beside = is_same_place(fs, parent_of(old_log), parent_of(new));
        if !files.was_opened || !is_beside {
            return None;
        }
        let say = format!(
            "the old application opens {}, not this copy: to roll the node back, use `raftlog \
             rollback`",
            words::path(old_log)
        );
        return Some(Step::say(say));
    }
    let unused = [files.fastlog.as_path()].into_iter().chain(files.own_split_state());
    let unused = Vec::from_iter(unused.map(words::path)).join(" and ");
    Some(Step::say(format!("once the old application runs, move {unused} out of the node")))
}
