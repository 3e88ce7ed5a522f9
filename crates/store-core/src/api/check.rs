//! How thoroughly a store is checked, and the result.

use raftlog_model::Fault;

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
    /// The faults, in the order in which they were found.
    pub faults: Vec<Fault>,
    /// Bytes that were checked.
    pub checked_bytes: u64,
    /// Bytes of interrupted writes.
    pub torn_bytes: u64,
    /// Counts under format-specific names: ("pages", 128), ("segments", 17), ...
    pub counts: Vec<(&'static str, u64)>,
}

impl Checked {
    /// Merges in the result of checking another part of the store.
    pub fn add(&mut self, part: Checked) {
        self.faults.extend(part.faults);
        self.checked_bytes = self.checked_bytes.saturating_add(part.checked_bytes);
        self.torn_bytes = self.torn_bytes.saturating_add(part.torn_bytes);
        for (name, count) in part.counts {
            match self.counts.iter_mut().find(|(known, _)| *known == name) {
                Some((_, sum)) => *sum = sum.saturating_add(count),
                None => self.counts.push((name, count)),
            }
        }
    }
}
