//! The result of a conversion.

use std::path::{Path, PathBuf};

use raftlog_model::{Durability, Findings};
use raftlog_store::{Format, RedbFormat};
use schemars::JsonSchema;
use serde::Serialize;

use crate::exit::Exit;
use crate::migrate::{Listed, Migration, Outcome, Plan, Unconfirmed};
use crate::operations::migrate::{Job, Rollback};
use crate::session::Answer;

/// What a conversion has done.
pub struct Converted {
    /// The log that the node now has, or the copy. `None` if there is nothing to say about either.
    pub migrated: Option<Migrated>,
    /// How that came about.
    pub course: Course,
}

/// The course that a conversion has taken.
#[allow(missing_docs, reason = "the fields have the names of what they are")]
pub enum Course {
    /// The log was copied, or the copy was planned or refused.
    Copied(CopyReport),
    /// `--strict` has refused the log for these findings.
    HasWarnings(Findings),
    /// An earlier run of the same command has done the work, or has begun it.
    Repeated,
    /// The log needs no conversion.
    AlreadyFastLog { path: PathBuf, durability: Option<Durability> },
    /// The log needs no rollback.
    AlreadyRedb { path: PathBuf },
    /// The FastLog has only got answers for its rollback.
    AnswersRecorded { fastlog: PathBuf },
    /// The FastLog was there already, and its redb file was retired.
    Retired { fastlog: PathBuf, old_log: PathBuf, durability: Durability },
}

/// What is known of a copy, besides its [`Migrated`].
pub struct CopyReport {
    /// How many notes of the plan are about the copy itself. Those about the rollback and the vote follow.
    pub own_notes: usize,
    /// Those of them that are no news.
    pub usual: UsualNotes,
    /// Why the copy may lack the vote.
    pub vote_warning: Option<&'static str>,
    /// How many other logs the source has.
    pub left_out_logs: usize,
    /// The level of a FastLog.
    pub durability: Option<Durability>,
    /// Whether the failure of the answer has refused the copy.
    pub is_refused: bool,
    /// Whether the target cannot hold the log, whatever losses are accepted.
    pub is_unfit: bool,
}

impl Converted {
    pub(super) fn copy_report(&mut self) -> Option<&mut CopyReport> {
        match &mut self.course {
            Course::Copied(report) => Some(report),
            _ => None,
        }
    }
}

/// The copy or the plan in an `answer`.
pub(in crate::operations) fn migrated_in(answer: &Answer<Converted>) -> Option<&Migrated> {
    answer.result.as_ref()?.migrated.as_ref()
}

/// The notes of a plan that only `-v` shows after the copy.
#[derive(Default)]
pub struct UsualNotes {
    /// These notes.
    pub expected: Vec<String>,
    /// The file format for the one short note that replaces them.
    pub same_format: Option<RedbFormat>,
    /// Whether raftlog has seen a redb file of this node.
    pub has_original: bool,
}

/// Reports the plan of a copy that was refused.
pub(super) fn report_refused_plan(job: &Job, outcome: Outcome, answer: &mut Answer<Converted>) {
    report(job, Listed::from(outcome), UsualNotes::default(), None, answer);
    if let Some(report) = answer.result.as_mut().and_then(Converted::copy_report) {
        report.is_refused = true;
    }
}

/// Reports a copy that was made or planned. The exit code is 3
/// if the source has a warning or error that did not stop the copy and is not listed in `--accept`.
pub(super) fn report(
    job: &Job,
    listed: Listed,
    usual: UsualNotes,
    source_default_level: Option<Durability>,

    answer: &mut Answer<Converted>,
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
    let own_notes = migration.plan.notes.len();
    if let Some(rollback) = &rollback {
        migration.plan.notes.extend_from_slice(&rollback.reasons);
    }
    if let Some(warning) = vote_warning {
        migration.plan.notes.push(warning.to_owned());
    }

    answer.is_plan = job.request.dry_run;
    let is_fastlog = job.request.to == Format::FastLog;
    let level =
        is_fastlog.then(|| job.request.durability.or(source_default_level).unwrap_or_default());
    answer.exit = if job.request.has_warning(&findings) { Exit::Warnings } else { Exit::Ok };
    let migrated = Migrated {
        migration,
        unconfirmed,
        rollback,
        durability: level.map(Durability::as_i8),
        keeps_existing_log: false,
    };
    let report = CopyReport {
        own_notes,
        usual,
        vote_warning,
        left_out_logs,
        durability: level,
        is_refused: false,
        is_unfit: false,
    };
    answer.result = Some(Converted { migrated: Some(migrated), course: Course::Copied(report) });
    answer.findings = findings;
}

/// The `result` field in the JSON output of `migrate`.
#[derive(Serialize, JsonSchema)]
pub struct Migrated {
    /// The plan and what was copied.
    #[serde(flatten)]
    pub migration: Migration,
    /// The tables and records that a rollback to redb writes without having seen an example; absent
    /// if there are none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unconfirmed: Vec<Unconfirmed>,
    /// For an application's log: which rollback from FastLog will work.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub rollback: Option<Rollback>,
    /// For a fastlog target: the durability level with which it opens, which is -1, 0 or 1.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) durability: Option<i8>,
    /// Whether the node keeps a log that an earlier run has written. The plan then has no groups.
    pub(crate) keeps_existing_log: bool,
}

impl Migrated {
    /// The result of a run that has copied nothing, because the node's log at `path` is in `format`.
    pub(crate) fn of_existing_log(
        path: &Path,
        format: Format,
        durability: Option<Durability>,
    ) -> Migrated {
        let plan = Plan {
            from: format.to_string(),
            to: format.to_string(),
            target: path.to_string_lossy().into_owned(),
            groups: Vec::new(),
            losses: Vec::new(),
            accepted: Vec::new(),
            notes: Vec::new(),
            space_needed_bytes: 0,
            space_free_bytes: None,
            is_unconfirmed: false,
        };
        Migrated {
            migration: Migration { plan, copied: None, compared: None },
            unconfirmed: Vec::new(),
            rollback: None,
            durability: durability.map(Durability::as_i8),
            keeps_existing_log: true,
        }
    }
}
