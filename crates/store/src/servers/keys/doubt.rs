//! Answers that may be "raftlog cannot tell", with the entry at which that began.

use std::fmt;

use raftlog_model::LogIndex;

/// Why the outcome of an entry is not known.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Cause {
    Uncommitted,
    Damaged,
    UnknownRequest,
    Release,
    Unrecorded,
    /// See [`Doubt::GAP`].
    Gap,
}

impl Cause {
    pub(super) const ALL: [Cause; 6] = [
        Cause::Uncommitted,
        Cause::Damaged,
        Cause::UnknownRequest,
        Cause::Release,
        Cause::Unrecorded,
        Cause::Gap,
    ];

    /// Its name in JSON and CSV.
    pub fn as_str(self) -> &'static str {
        match self {
            Cause::Uncommitted => "uncommitted",
            Cause::Damaged => "damaged",
            Cause::UnknownRequest => "unknown-request",
            Cause::Release => "release",
            Cause::Unrecorded => "unrecorded",
            Cause::Gap => "all",
        }
    }
}

/// An entry whose outcome is not known.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Doubt {
    pub entry: LogIndex,
    pub cause: Cause,
}

impl Doubt {
    /// Writes are unknown that may have changed any key. [`super::Keys::doubts`] says which.
    pub const GAP: Doubt = Doubt { entry: LogIndex(0), cause: Cause::Gap };
}

impl fmt::Display for Doubt {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let why = match self.cause {
            Cause::Gap => return out.write_str("the files do not show all writes to it"),
            Cause::Uncommitted => "may never have been committed",
            Cause::Damaged => "is missing, or may be damaged",
            Cause::UnknownRequest => "is a request that raftlog cannot evaluate",
            Cause::Release => "succeeds only on some releases or members of the server",
            Cause::Unrecorded => {
                "depends on a part of the server's state that raftlog does not have"
            }
        };
        write!(out, "entry {} {why}", self.entry)
    }
}

/// Whether something holds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Truth {
    Yes,
    No,
    Maybe(Doubt),
}

impl From<bool> for Truth {
    fn from(holds: bool) -> Truth {
        if holds { Truth::Yes } else { Truth::No }
    }
}

impl std::ops::Not for Truth {
    type Output = Truth;

    fn not(self) -> Truth {
        match self {
            Truth::Yes => Truth::No,
            Truth::No => Truth::Yes,
            maybe => maybe,
        }
    }
}

impl Truth {
    /// `holds`, unless there is a `doubt`.
    pub fn unless(doubt: Option<Doubt>, holds: bool) -> Truth {
        doubt.map_or(holds.into(), Truth::Maybe)
    }

    pub(crate) fn and(self, other: Truth) -> Truth {
        match (self, other) {
            (Truth::No, _) | (_, Truth::No) => Truth::No,
            (Truth::Yes, other) => other,
            (maybe, _) => maybe,
        }
    }

    pub fn or(self, other: Truth) -> Truth {
        !(!self).and(!other)
    }

    pub(crate) fn doubt(self) -> Option<Doubt> {
        match self {
            Truth::Maybe(doubt) => Some(doubt),
            Truth::Yes | Truth::No => None,
        }
    }
}
