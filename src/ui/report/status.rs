//! The word with which a verdict begins.

use std::fmt::Display;

use crate::model::{Finding, Findings, Rule, Severity};
use crate::ui::report::Paint;

/// From best to worst.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Status {
    Ok,
    Unknown,
    Warning,
    NoQuorum,
    Incomplete,
    AtRisk,
    Diverged,
    /// Nothing is known to be corrupted, but the server cannot use the files as they are.
    Unusable,
    Damaged,
}

impl Status {
    pub fn of(findings: &Findings) -> Status {
        let is_refusal = |it: &Finding| {
            matches!(it.code, Rule::REFUSED_DATA | Rule::DOUBTFUL_MEMBERS | Rule::REMOVED_NODE)
        };
        let are_all_refusals = findings.iter().filter(|it| it.is_error()).all(is_refusal);
        match findings.worst() {
            Some(Severity::Error) if are_all_refusals => Status::Unusable,
            Some(Severity::Error) => Status::Damaged,
            Some(Severity::Warning) => Status::Warning,
            Some(Severity::Info) | None => Status::Ok,
        }
    }

    pub fn word(self, paint: Paint) -> String {
        match self {
            Status::Ok => paint.good("ok"),
            Status::Unknown => paint.warning("UNKNOWN"),
            Status::Warning => paint.warning("WARNING"),
            Status::NoQuorum => paint.warning("NO QUORUM"),
            Status::Incomplete => paint.warning("INCOMPLETE"),
            Status::AtRisk => paint.bad("AT RISK"),
            Status::Diverged => paint.bad("DIVERGED"),
            Status::Unusable => paint.bad("UNUSABLE"),
            Status::Damaged => paint.bad("DAMAGED"),
        }
    }

    /// The first line of a report.
    pub fn line(self, meaning: impl Display, paint: Paint) -> String {
        format!("{}  {meaning}\n", self.word(paint))
    }
}
