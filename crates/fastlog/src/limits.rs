//! The default and range of each numeric field of [`Options`](crate::Options), and why it is
//! limited.
//!
//! Some reasons depend on the [`Strategy`](crate::policy::Strategy). With memory first, an entry is
//! acknowledged before it is written; with disk first, afterwards.

use crate::format::{ENTRY_CONTENT_MAX, PAGE_BYTES, SEGMENT_BYTES_MAX, SEGMENT_BYTES_MIN};
use crate::policy::{BATCH_ENTRIES, QUEUE_ENTRIES};

/// Default size at which a segment is full, in bytes.
pub const SEGMENT_BYTES: u64 = 64 << 20;
/// Default limit for the bytes that wait to be written.
pub(crate) const QUEUE_BYTES: u64 = 64 << 20;
/// Default number of bytes that are filled with zeros in one step.
pub(crate) const FILL_AHEAD_BYTES: u64 = 4 << 20;

/// The range of an option. A value outside it is clamped.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Limit {
    /// The field of [`Options`](crate::Options) to which this range applies.
    pub option: &'static str,
    /// The default value.
    pub default: u64,
    /// The smallest possible value.
    pub least: u64,
    /// The largest possible value.
    pub most: u64,
    /// Why this limit exists, in one line.
    pub reason: &'static str,
}

impl Limit {
    /// Clamps `value` to this range.
    pub(crate) fn within(&self, value: u64) -> u64 {
        value.clamp(self.least, self.most)
    }
}

/// Size at which a segment is full, in bytes. A segment is one of the files of a log.
pub(crate) const SEGMENT_BYTES_LIMIT: Limit = Limit {
    option: "segment_bytes",
    default: SEGMENT_BYTES,
    least: SEGMENT_BYTES_MIN,
    most: SEGMENT_BYTES_MAX,
    reason: "a purge removes whole segments, and a lost segment loses all its entries",
};

/// Bytes after the end of the log that are filled with zeros in advance.
pub(crate) const FILL_STEP_BYTES: Limit = Limit {
    option: "fill, step_bytes",
    default: FILL_AHEAD_BYTES,
    least: PAGE_BYTES,
    most: SEGMENT_BYTES_MAX,
    reason: "the file is filled with zeros in steps; a flush that starts a step takes longer",
};

/// Size of the largest entry, in bytes.
pub(crate) const ENTRY_BYTES: Limit = Limit {
    option: "entry_bytes_max",
    default: ENTRY_CONTENT_MAX as u64,
    least: 1 << 10,
    most: ENTRY_CONTENT_MAX as u64,
    reason: "a whole entry is in memory while it is written, read or sent",
};

/// Number of Raft groups in a log.
pub(crate) const GROUPS: Limit = Limit {
    option: "groups_max",
    default: 1 << 20,
    least: 1,
    most: u32::MAX as u64,
    reason: "the state of every group is in memory, and every purge writes it again",
};

/// Number of files that stay open.
pub(crate) const OPEN_FILES: Limit = Limit {
    option: "open_files",
    default: 128,
    least: 8,
    most: 1 << 16,
    reason: "the system limits the open files of a process, and the state machine needs some too",
};

/// Number of entries that are accepted but not written yet.
pub(crate) const QUEUE_ENTRIES_LIMIT: Limit = Limit {
    option: "queue_entries",
    default: QUEUE_ENTRIES as u64,
    least: 1,
    most: u32::MAX as u64,
    reason: "with memory first, it limits how many entries are lost when the process ends",
};

/// Number of queued entries that triggers a flush, which writes all of them.
pub(crate) const BATCH_ENTRIES_LIMIT: Limit = Limit {
    option: "flush, threshold_entries",
    default: BATCH_ENTRIES as u64,
    least: 1,
    most: u32::MAX as u64 / 2,
    reason: "with memory first, up to twice this number of entries are lost when the process ends",
};

/// How long the oldest queued entry waits before it triggers a flush, in milliseconds.
pub(crate) const BATCH_MS: Limit = Limit {
    option: "flush, interval in ms",
    default: 100,
    least: 0,
    most: 3_600_000,
    reason: "limits the age of lost entries (memory first) or how long writers wait (disk first)",
};

/// Bytes that are accepted but not written yet.
pub(crate) const QUEUE_BYTES_LIMIT: Limit = Limit {
    option: "queue_bytes",
    default: QUEUE_BYTES,
    least: 4 << 10,
    most: u64::MAX,
    reason: "entries that wait for a slow disk must not fill the memory",
};

/// Bytes of entries that are kept in memory.
pub(crate) const MEMORY_BYTES: Limit = Limit {
    option: "memory, budget_bytes",
    default: 256 << 20,
    least: 1 << 20,
    most: u64::MAX,
    reason: "a log can become larger than the memory",
};

/// Bytes that are loaded when a reader does not find its entry in memory.
pub(crate) const PREFETCH_BYTES: Limit = Limit {
    option: "memory, prefetch_bytes",
    default: 256 << 10,
    least: 4 << 10,
    most: 16 << 20,
    reason: "readers usually continue with the next entries, but rarely with all of them",
};

/// All limits.
pub const ALL: [Limit; 11] = [
    SEGMENT_BYTES_LIMIT,
    FILL_STEP_BYTES,
    ENTRY_BYTES,
    GROUPS,
    OPEN_FILES,
    BATCH_ENTRIES_LIMIT,
    BATCH_MS,
    QUEUE_ENTRIES_LIMIT,
    QUEUE_BYTES_LIMIT,
    MEMORY_BYTES,
    PREFETCH_BYTES,
];

#[cfg(test)]
mod tests {
    use super::*;
    use crate::options::{Fill, Memory, Options};
    use crate::policy::Flush;
    use std::time::Duration;

    #[test]
    fn the_guide_lists_every_limit_with_its_values() {
        let guide = include_str!("GUIDE.md");
        for limit in ALL {
            let Limit { option, default, least, most, reason } = limit;
            let most = if most == u64::MAX { "-".to_owned() } else { most.to_string() };
            let row = format!("| `{option}` | {default} | {least} | {most} | {reason} |");
            assert!(guide.contains(&row), "{row}");
        }
    }

    #[test]
    fn options_are_clamped_and_their_defaults_are_in_range() {
        let options_with = |value: u64| Options {
            segment_bytes: Some(value),
            fill: Fill::Ahead { step_bytes: value },
            flush: Some(Flush::Batch {
                threshold_entries: u32::try_from(value).unwrap_or(u32::MAX),
                interval: Duration::from_millis(value),
            }),
            queue_entries: u32::try_from(value).unwrap_or(u32::MAX),
            queue_bytes: value,
            entry_bytes_max: value,
            groups_max: value,
            open_files: value,
            memory: Memory::Lazy { budget_bytes: value, prefetch_bytes: value },
            ..Options::default()
        };
        let limited_values = |options: &Options| {
            let limited = options.limited();
            let Memory::Lazy { budget_bytes, prefetch_bytes } = limited.memory else {
                panic!("{limited:?}")
            };
            let Flush::Batch { threshold_entries, interval } = limited.settings(None).flush else {
                panic!("{limited:?}")
            };
            [
                limited.settings(None).segment_bytes,
                limited.fill_step(),
                limited.entry_bytes_max,
                limited.groups_max,
                limited.open_files,
                u64::from(threshold_entries),
                u64::try_from(interval.as_millis()).expect("at most an hour"),
                u64::from(limited.queue_entries),
                limited.queue_bytes,
                budget_bytes,
                prefetch_bytes,
            ]
        };
        assert_eq!(limited_values(&options_with(0)), ALL.map(|limit| limit.least));
        assert_eq!(limited_values(&options_with(u64::MAX)), ALL.map(|limit| limit.most));
        let default =
            Options { memory: Memory::LAZY, flush: Some(Flush::BATCH), ..Options::default() };
        assert_eq!(limited_values(&default), ALL.map(|limit| limit.default));
    }
}
