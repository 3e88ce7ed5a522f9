//! Releases of a program, and the states of a log that some of them refuse.

use std::fmt;

use raftlog_model::TimeForm;

/// A release: major, minor, patch.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Release(pub u32, pub u32, pub u32);

/// As the end of a range, this patch number stands for all patches of a minor release.
pub const EVERY_PATCH: u32 = u32::MAX;

impl fmt::Display for Release {
    /// `1.16` stands for `1.16.0`. At the end of a range it stands for all patches of 1.16.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Release(major, minor, 0 | EVERY_PATCH) => write!(f, "{major}.{minor}"),
            Release(major, minor, patch) => write!(f, "{major}.{minor}.{patch}"),
        }
    }
}

/// The releases for which a fact holds. Displayed after the name of the server, as in "Vault before
/// 1.16".
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Releases {
    /// All known releases.
    All,
    /// All releases before this one.
    Before(Release),
    /// All releases up to and including this one. It is not known whether the fact also holds for
    /// newer releases.
    Through(Release),
    /// This release and newer ones.
    From(Release),
    /// An inclusive range of releases.
    Between(Release, Release),
}

impl Releases {
    /// Whether `release` is in the range.
    pub fn has(self, release: Release) -> bool {
        match self {
            Releases::All => true,
            Releases::Before(end) => release < end,
            Releases::Through(last) => release <= last,
            Releases::From(first) => first <= release,
            Releases::Between(first, last) => first <= release && release <= last,
        }
    }
}

impl fmt::Display for Releases {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Releases::All => f.write_str("in every release"),
            Releases::Before(end) => write!(f, "before {end}"),
            Releases::Through(last) => write!(f, "through {last}"),
            Releases::From(first) => write!(f, "from {first} on"),
            Releases::Between(first, last) => write!(f, "{first} to {last}"),
        }
    }
}

/// A state of a data directory that makes some releases fail to start or lose data.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Trouble {
    /// The log's append times (the entry timestamps of hashicorp/raft) use this encoding.
    Times(TimeForm),
    /// The tail of a raft-wal log was truncated, as happens occasionally on any follower.
    TruncatedWal,
    /// etcd: the log begins at a snapshot whose `.snap` file is missing.
    NoSnapFile,
    /// etcd: the last record extends past the end of its file.
    RecordPastEnd,
    /// etcd: the last record is shorter than its length field says, and contains no sector of
    /// zeros.
    ShortRecord,
}

/// A [`Trouble`], and the releases that it affects.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Refusal {
    /// The state of the data directory.
    pub trouble: Trouble,
    /// The affected releases.
    pub releases: Releases,
    /// The message or behaviour of these releases.
    pub effect: &'static str,
}
