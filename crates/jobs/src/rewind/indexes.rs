//! Saturating steps between indexes. No log reaches the largest number, and index 0
//! stands for "before every entry".

use raftlog_model::{IndexRange, LogIndex};

pub(crate) fn next(index: LogIndex) -> LogIndex {
    index.next().unwrap_or(index)
}

pub(crate) fn previous(index: LogIndex) -> LogIndex {
    index.previous().unwrap_or(index)
}

/// The entries after `start`, up to and including `last`.
pub(crate) fn after(start: LogIndex, last: LogIndex) -> Option<IndexRange> {
    IndexRange::new(start.next()?, last)
}
