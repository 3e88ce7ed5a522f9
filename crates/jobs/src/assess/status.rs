//! The verdict on a node, and the finding that decides it.

use std::cmp::Reverse;

use raftlog_model::{Code, Finding, Findings, Severity};
use schemars::JsonSchema;
use serde::Serialize;

use crate::verify::{Answer, Report};

/// The verdict on a node, from best to worst.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
#[schemars(rename = "NodeStatus")]
#[non_exhaustive]
pub enum Status {
    /// Nothing is wrong.
    Ok,
    /// Nothing is damaged, but there is a reason to doubt that the server starts with all its data.
    Unknown,
    /// The node needs attention.
    Warning,
    /// The node could not be checked.
    Incomplete,
    /// Nothing is known to be corrupted, but the server cannot use the files as they are.
    Unusable,
    /// Files are damaged, missing or inconsistent.
    Damaged,
}

impl Status {
    /// The verdict that `findings` alone allow.
    #[doc(hidden)]
    pub fn of_findings(findings: &Findings) -> Status {
        let is_refusal = |it: &Finding| {
            matches!(
                it.code,
                Code::REFUSED_DATA
                    | Code::DOUBTFUL_MEMBERS
                    | Code::REMOVED_NODE
                    | Code::HARMFUL_START
            )
        };
        let are_all_refusals = findings.iter().filter(|it| it.is_error()).all(is_refusal);
        match findings.worst() {
            Some(Severity::Error) if are_all_refusals => Status::Unusable,
            Some(Severity::Error) => Status::Damaged,
            Some(Severity::Warning) => Status::Warning,
            Some(Severity::Info) | None => Status::Ok,
        }
    }

    pub(super) fn of(report: &Report) -> Status {
        if report.is_unchecked() && report.findings.errors() == 0 {
            return Status::Incomplete;
        }
        let manifest = report.archive.as_ref().and_then(|it| it.manifest.as_ref());
        let manifest = manifest.filter(|manifest| !manifest.is_files_only());
        let of_start = match &report.start {
            _ if manifest.is_some_and(|it| it.verdict.sound.is_none()) => Status::Warning,
            Some(start) if start.answer == Answer::No => Status::Warning,
            Some(start) if start.answer == Answer::Unknown && !start.is_only_unchecked() => {
                Status::Unknown
            }
            _ => Status::Ok,
        };
        Status::of_findings(&report.findings).max(of_start)
    }
}

/// The finding that decides whether the server starts, or else the most relevant error or warning.
pub(super) fn cause(report: &Report) -> Option<&Finding> {
    let all = by_relevance(&report.findings);
    let Some(cause) = report.start.as_ref().and_then(|start| start.cause.as_ref()) else {
        return all.into_iter().find(|it| it.severity > Severity::Info);
    };
    let cause = &cause.finding;
    let mut peers =
        all.into_iter().filter(|it| (it.file(), it.severity) == (cause.file(), cause.severity));
    // Unreadable data in a file explains the other findings about that file.
    let is_explained = is_consequence(cause) && cause.file().is_some();
    let root = peers.clone().find(|it| is_explained && !is_consequence(it));
    root.or_else(|| peers.find(|it| it.code == cause.code))
}

/// Whether `finding` breaks a rule of Raft, as unreadable or missing data usually does too.
pub fn is_consequence(finding: &Finding) -> bool {
    matches!(
        finding.code,
        Code::HOLE
            | Code::FALLING_TERM
            | Code::COMMIT_BEYOND_LOG
            | Code::LOW_TERM
            | Code::GAP_AFTER_SNAPSHOT
            | Code::MISSING_TERM
            | Code::STATE_MISMATCH
    )
}

/// The most severe findings first, and among them the likely causes before their consequences.
pub fn by_relevance(findings: &Findings) -> Vec<&Finding> {
    let mut all = findings.by_place();
    all.sort_by_key(|it| (Reverse(it.severity), is_consequence(it), it.code == Code::REFUSED_DATA));
    all
}
