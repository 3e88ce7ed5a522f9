//! The word with which a verdict begins.

use std::fmt::Display;

use raftlog_jobs::assess;
use raftlog_model::Findings;

use crate::terminal::style::Paint;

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

impl From<assess::Status> for Status {
    fn from(status: assess::Status) -> Status {
        match status {
            assess::Status::Ok => Status::Ok,
            assess::Status::Warning => Status::Warning,
            assess::Status::Incomplete => Status::Incomplete,
            assess::Status::Unusable => Status::Unusable,
            assess::Status::Damaged => Status::Damaged,
            _ => Status::Unknown,
        }
    }
}

impl Status {
    pub fn of(findings: &Findings) -> Status {
        assess::Status::of_findings(findings).into()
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
