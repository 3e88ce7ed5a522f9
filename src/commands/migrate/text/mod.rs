//! The text of `migrate`, `rollback` and `compact`, up to the change that installs the copy.

pub mod copy;

use raftlog_jobs::exit::Exit;
use raftlog_jobs::migrate::Migration;
use raftlog_jobs::operations::migrate::{Converted, CopyReport, Course, Job, Migrated, Rollback};
use raftlog_jobs::session::Answer;
use raftlog_jobs::words;

use crate::terminal::style::Paint;
use crate::terminal::table::detail;
use crate::terminal::{Terminal, durability, findings};

pub fn of_answer(answer: &Answer<Converted>, job: &Job, terminal: &Terminal) -> String {
    let Some(Converted { migrated, course }) = &answer.result else { return String::new() };
    let paint = terminal.out;
    let (done, plan) = (paint.good("done"), paint.strong("plan"));
    let rollback = migrated.as_ref().and_then(|migrated| migrated.rollback.as_ref());
    match course {
        Course::Copied(report) => migrated
            .iter()
            .map(|migrated| copy_text(migrated, report, answer, job, terminal))
            .collect(),
        Course::HasWarnings(found) => findings::text(found, &terminal.locations, paint),
        Course::Repeated => String::new(),
        Course::AlreadyFastLog { path, durability } => format!(
            "{done}  {}: the log is already a FastLog, so nothing was changed\n{}",
            words::path(path),
            durability::detail_line(*durability)
        ),
        Course::AlreadyRedb { path } => {
            format!(
                "{done}  {}: the log is already in redb, so nothing was changed\n",
                words::path(path)
            )
        }
        Course::AnswersRecorded { fastlog } => {
            let (verdict, verb) =
                if job.request.dry_run { (plan, "will record") } else { (done, "records") };
            format!(
                "{verdict}  {} {verb} these flags for a later rollback\n{}",
                words::path(fastlog),
                note_lines(rollback, paint)
            )
        }
        Course::Retired { fastlog, old_log, durability } => {
            let (verdict, verb) =
                if job.request.dry_run { (plan, "will be") } else { (done, "was") };
            format!(
                "{verdict}  {} keeps all its writes, and {} {verb} retired\n{}{}",
                words::path(fastlog),
                words::path(old_log),
                durability::detail_line(Some(*durability)),
                note_lines(rollback.filter(|rollback| rollback.open_count() > 0), paint)
            )
        }
    }
}

fn note_lines(rollback: Option<&Rollback>, paint: Paint) -> String {
    let notes = rollback.into_iter().flat_map(|rollback| rollback.notes(!paint.is_brief));
    notes.map(|note| detail("note", &words::escaped_except_backslashes(&note))).collect()
}

/// A copy that was made or planned, or the plan of a copy that failed.
fn copy_text(
    migrated: &Migrated,
    report: &CopyReport,
    answer: &Answer<Converted>,
    job: &Job,
    terminal: &Terminal,
) -> String {
    let (paint, locations, found) = (terminal.out, &terminal.locations, &answer.findings);
    let is_plan = job.request.dry_run;
    // Accepting the losses would change nothing.
    if report.is_unfit && !is_plan {
        return String::new();
    }
    let shown = shown_in_text(migrated, report, job, paint);
    let refusal = answer.failure.as_ref().filter(|_| report.is_refused);
    // "loses nothing" would contradict the warning about the vote, or the note about the other logs.
    let is_incomplete = report.vote_warning.is_some() || report.left_out_logs > 0;
    let hides_losses = is_plan && is_incomplete && shown.plan.losses.is_empty();
    let mut text = copy::unconfirmed_text(&migrated.unconfirmed, job.is_in_place, paint);
    text += &match refusal.map(|failure| failure.kind.exit()) {
        None if hides_losses => {
            copy::plan_details(&shown.plan, paint)
                + &copy::left_out_text(report.left_out_logs, paint)
                + &findings::brief(found, locations, paint)
        }
        None => copy::done_text(&shown, found, terminal.elapsed_ms(), locations, paint),
        Some(_) if is_plan => copy::plan_text(&shown.plan, found, locations, paint),
        Some(Exit::Findings) => findings::text(found, locations, paint),
        Some(_) => copy::losses_text(&migrated.migration.plan, terminal.err),
    };
    if refusal.is_none() || is_plan {
        text += &durability::detail_line(report.durability);
    }
    text.extend(report.vote_warning.map(|warning| terminal.warning(warning)));
    text
}

/// The migration with the notes and the target that the text shows.
fn shown_in_text(migrated: &Migrated, report: &CopyReport, job: &Job, paint: Paint) -> Migration {
    let (usual, rollback) = (&report.usual, &migrated.rollback);
    let mut shown = migrated.migration.clone();
    let plan = &mut shown.plan;
    plan.notes.truncate(report.own_notes);
    if paint.is_brief
        && let Some(format) = usual.same_format
    {
        plan.notes.retain(|note| !usual.expected.contains(note));
        let name =
            if usual.has_original { "same redb format as the original" } else { "redb format" };
        plan.notes.insert(0, format!("{name} (version {})", format.number()));
    }
    if job.has_assumed_target() {
        "a new log".clone_into(&mut plan.target);
    }
    if let Some(rollback) = rollback {
        plan.notes.extend(rollback.notes(!paint.is_brief));
    }
    shown
}
