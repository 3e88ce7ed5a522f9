//! Groups the entries of a B+ tree into runs: consecutive entries with the same term and kind.

use raftlog_model::{EntryHead, HeadRun};

/// Maximum number of entries in a run, so that progress can be shown between runs.
const RUN_ENTRIES_MAX: u64 = 4_096;
/// Maximum number of runs kept in total for all logs in a file.
pub const HEAD_RUNS_MAX: usize = 64 << 10;

/// Adds the next entry to the last run, or begins a new run with it. `encoded_bytes` is the length
/// of the encoded entry.
pub fn add_to_runs(runs: &mut Vec<HeadRun>, head: &EntryHead, encoded_bytes: u64) {
    let run = HeadRun { encoded_bytes, ..HeadRun::single(head) };
    let last = runs.last_mut().filter(|last| last.range.count() < RUN_ENTRIES_MAX);
    if !last.is_some_and(|last| last.join(&run)) {
        runs.push(run);
    }
}
