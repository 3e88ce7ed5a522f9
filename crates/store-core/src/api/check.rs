//! How thoroughly a store is checked, and the result.

use raftlog_model::Finding;

/// How thoroughly a store is checked.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Level {
    /// Checks structure and bounds, but no checksums of large files.
    Quick,
    /// Checks everything.
    Full,
}

impl Level {
    /// The level's name on the command line and in JSON.
    pub fn as_str(self) -> &'static str {
        match self {
            Level::Quick => "quick",
            Level::Full => "full",
        }
    }

    /// Whether the check reads a file of this size completely. The quick level does so only for
    /// small files.
    #[doc(hidden)]
    pub fn reads_whole(self, size_bytes: u64) -> bool {
        self == Level::Full || size_bytes <= 16 << 20
    }
}

/// The [`Checked::counts`] key for the number of replaced and deleted records.
pub const SUPERSEDED_RECORDS: &str = "superseded records";

/// The [`Checked::counts`] key for the number of encrypted payloads. raftlog neither shows nor
/// copies them.
pub const ENCRYPTED_PAYLOADS: &str = "encrypted payloads";

/// The result of checking a store.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Checked {
    /// In the order in which they were found.
    pub findings: Vec<Finding>,
    /// Bytes that were checked.
    pub checked_bytes: u64,
    /// Bytes of interrupted writes.
    pub torn_bytes: u64,
    /// Counts under format-specific names: ("pages", 128), ("segments", 17), ...
    pub counts: Vec<(&'static str, u64)>,
    /// What the database beside the log holds, if all of it was read and is sound.
    #[doc(hidden)]
    pub state: Option<StateMark>,
}

impl Checked {
    /// Merges in the result for another part of the store.
    pub(crate) fn add(&mut self, part: Checked) {
        self.findings.extend(part.findings);
        self.checked_bytes = self.checked_bytes.saturating_add(part.checked_bytes);
        self.torn_bytes = self.torn_bytes.saturating_add(part.torn_bytes);
        add_counts(&mut self.counts, part.counts);
    }
}

/// What a node's state database is compared by.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[doc(hidden)]
pub struct StateMark {
    /// The last entry that it has applied.
    pub applied: u64,
    /// A count of its changes, which each entry raises by at most one.
    pub revision: u64,
    /// The revision before which it has dropped old values, and a digest of all that is left. `None`
    /// while it is dropping them.
    pub contents: Option<(u64, u64)>,
}

impl StateMark {
    /// Only a restore gives a store more revisions than it has applied entries.
    #[doc(hidden)]
    pub fn shows_restore(&self) -> bool {
        self.revision > self.applied.saturating_add(1)
    }
}

/// What the oldest entries in the files show about the history to which a log belongs.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
#[doc(hidden)]
pub struct LogOrigin {
    /// Whether a restore has created the cluster. `None` if the files do not reach back to its start.
    pub is_restored: Option<bool>,
    /// The index and a checksum of the oldest request, if it is committed. Each request has an id of its
    /// own, so two histories never have the same one.
    pub first_request: Option<(u64, u32)>,
}

impl LogOrigin {
    /// Whether the two logs come from the same start of a cluster. `None` if that is unknown.
    pub fn is_shared_with(&self, other: &LogOrigin) -> Option<bool> {
        if let Some((own, other)) = self.first_request.zip(other.first_request)
            && own.0 == other.0
        {
            return Some(own == other);
        }
        let (is_restored, is_other_restored) = self.is_restored.zip(other.is_restored)?;
        (is_restored != is_other_restored).then_some(false)
    }
}

fn add_counts(counts: &mut Vec<(&'static str, u64)>, more: Vec<(&'static str, u64)>) {
    for (name, count) in more {
        match counts.iter_mut().find(|(known, _)| *known == name) {
            Some((_, sum)) => *sum = sum.saturating_add(count),
            None => counts.push((name, count)),
        }
    }
}
