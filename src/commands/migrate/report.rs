//! Puts the outcome of a migration into the command's answer: its text, its JSON and its exit code.

use crate::commands::migrate::job::Job;
use crate::migrate::{Listed, Migration, Outcome};
use crate::model::Durability;
use crate::store::{Format, RedbFormat};
use crate::ui::failure::Failure;
use crate::ui::report::migration::Migrated;
use crate::ui::report::rollback::Rollback;
use crate::ui::report::{Exit, durability, findings, migration};
use crate::ui::session::{Answer, Session};

/// The notes of a plan that only `-v` shows after the copy.
#[derive(Default)]
pub(super) struct UsualNotes {
    pub(super) expected: Vec<String>,
    /// The file format for the one short note that replaces them.
    pub(super) same_format: Option<RedbFormat>,
    /// Whether raftlog has seen a redb file of this node.
    pub(super) has_original: bool,
}

/// Reports the plan of a copy that was refused with this `failure`.
pub(super) fn report_refused_plan(
    session: &Session,
    job: &Job,
    outcome: Outcome,
    failure: &Failure,
    answer: &mut Answer<Migrated>,
) {
    report(session, job, Listed::from(outcome), UsualNotes::default(), None, Some(failure), answer);
}

/// Reports a copy that was made or planned, or the plan of a copy that failed. The exit code is 3
/// if the source has a warning or error that did not stop the copy and is not listed in `--accept`.
pub(super) fn report(
    session: &Session,
    job: &Job,
    listed: Listed,
    usual: UsualNotes,
    source_default_level: Option<Durability>,
    failure: Option<&Failure>,
    answer: &mut Answer<Migrated>,
) {
    let mut rollback = listed.rollback_obstacles.as_deref().map(Rollback::new);
    if listed.suits_own_records {
        rollback = rollback.map(Rollback::offering_own_records);
    }
    let Listed { outcome, unconfirmed, vote_warning, left_out_logs, .. } = listed;
    let Outcome { mut migration, findings } = outcome;
    if let Some(level) = job.unstored_durability {
        migration.plan.notes.push(format!(
            "a raft-fastlog file does not store a durability level: to use level {level}, start \
             the server with --raft-duration {level}"
        ));
    }
    let shown = shown_in_text(session, job, &migration, &usual, rollback.as_ref());
    // The JSON has every note, whatever the text leaves out.
    if let Some(rollback) = &rollback {
        migration.plan.notes.extend_from_slice(&rollback.reasons);
    }
    if let Some(warning) = vote_warning {
        migration.plan.notes.push(warning.to_owned());
    }

    answer.is_plan = job.request.dry_run;
    // "loses nothing" would contradict the warning about the vote, or the note about the other logs.
    let is_incomplete = vote_warning.is_some() || left_out_logs > 0;
    let hides_losses = answer.is_plan && is_incomplete && shown.plan.losses.is_empty();
    answer.text = migration::unconfirmed_text(&unconfirmed, job.is_in_place, session.out);
    answer.text += &match failure.map(|failure| failure.kind.exit()) {
        None if hides_losses => {
            migration::plan_details(&shown.plan, session.out)
                + &migration::left_out_text(left_out_logs, session.out)
                + &findings::brief(&findings, session.out)
        }
        None => migration::done_text(&shown, &findings, session.elapsed_ms(), session.out),
        Some(_) if answer.is_plan => migration::plan_text(&shown.plan, &findings, session.out),
        Some(Exit::Findings) => findings::text(&findings, session.out),
        Some(_) => migration::losses_text(&migration.plan, session.err),
    };
    let is_fastlog = job.request.to == Format::FastLog;
    let level =
        is_fastlog.then(|| job.request.durability.or(source_default_level).unwrap_or_default());
    if failure.is_none() || answer.is_plan {
        answer.text += &durability::detail_line(level);
    }
    if let Some(warning) = vote_warning {
        session.warn(warning, answer);
    }
    answer.exit = if job.request.has_warning(&findings) { Exit::Warnings } else { Exit::Ok };
    answer.result = Some(Migrated {
        migration,
        unconfirmed,
        rollback,
        durability: level.map(Durability::as_i8),
        keeps_existing_log: false,
    });
    answer.findings = findings;
}

/// The migration with the notes and the target that the text shows.
fn shown_in_text(
    session: &Session,
    job: &Job,
    migration: &Migration,
    usual: &UsualNotes,
    rollback: Option<&Rollback>,
) -> Migration {
    let mut shown = migration.clone();
    let plan = &mut shown.plan;
    if session.out.is_brief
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
        plan.notes.extend(rollback.notes(!session.out.is_brief));
    }
    shown
}
