//! Tells whether a crash has taken anything that a node had acted on.
//!
//! Before the node acts on a write, the term, the commit index and the last index of its group are recorded
//! in the machine's shared memory. The next start compares the log with that record. An unchanged boot id
//! would prove less: a file system that was shut down, a failed write-back and a restored copy all lose data
//! without a reboot.

use std::hash::{BuildHasher, RandomState};
use std::io;

use crate::builder::Settings;
use crate::resume::last_index;
use raftlog_fastlog::FastLog;
use raftlog_fastlog::format::GroupNo;
use raftlog_model::{LogIndex, LogState};
use raftlog_store_core::formats::embedded::RestartVote;
use raftlog_vfs::Memo;

/// The record of one log in shared memory. It has a slot for each group.
pub(crate) struct Witness {
    memory: Box<dyn Memo>,
    /// A random number for this run of the program. It is stored both in each slot and in the group's note.
    /// The two differ at the next start if the log has run on another machine in between.
    run: u64,
}

/// What the witness knows about a group at its start.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Testimony {
    /// The log has all that the previous run had acted on.
    LogIsComplete,
    /// A run has acted on more than the log has.
    LogIsBehind,
    /// The record is gone, as after a reboot, or it is of a run that does not prove anything.
    Unknown,
}

/// The term, the commit index and the last index of a group. None of them falls while a node leads.
type Progress = [u64; 3];

fn progress_of(state: &LogState) -> Progress {
    // Adding 1 tells the index 0 from no index.
    let count = |index: Option<LogIndex>| index.map_or(0, |index| index.0.saturating_add(1));
    let term = state.hard.term.unwrap_or_default().0;
    [term, count(state.hard.commit), count(last_index(state))]
}

impl Witness {
    /// `None` for raft-rs, where no leader resumes, and on a system without shared memory.
    pub(crate) fn open(settings: &Settings, engine: &FastLog) -> Option<Witness> {
        let is_openraft = settings.types.is_some();
        if !is_openraft {
            return None;
        }
        let memory = settings.fs.memo_of_log(&settings.path, engine.uid())?;
        // An empty slot has the run 0, so no real run may have that number.
        let run = RandomState::new().hash_one(settings.clock.wall()).max(1);
        Some(Witness { memory, run })
    }

    pub(super) fn run(&self) -> u64 {
        self.run
    }

    /// Records how far `group` has got.
    pub(crate) fn record_progress(&self, group: GroupNo, state: &LogState) -> io::Result<()> {
        let [term, commit, last] = progress_of(state);
        self.memory.write(group.0.into(), [self.run, term, commit, last])
    }

    /// Compares the `stored` state of `group` with the progress that was last recorded.
    pub(super) fn testimony(&self, group: GroupNo, stored: &LogState) -> Testimony {
        let [recorded_run, recorded @ ..] = self.memory.read(group.0.into());
        let found = progress_of(stored);
        let is_of_previous_run = RestartVote::run_in(&stored.note) == Some(recorded_run);
        if is_of_previous_run {
            let has_all = found.into_iter().zip(recorded).all(|(found, needed)| found >= needed);
            return if has_all { Testimony::LogIsComplete } else { Testimony::LogIsBehind };
        }
        // Another run proves nothing, unless it got further: then this log is an older copy. The arrays are
        // compared in order, so the term counts first.
        if found < recorded { Testimony::LogIsBehind } else { Testimony::Unknown }
    }

    /// Whether the next start of `group` still needs this record after the log is closed.
    pub(crate) fn is_needed_by(&self, group: GroupNo, state: &LogState, was_opened: bool) -> bool {
        let has_unfinished_run = RestartVote::run_in(&state.note).is_some();
        // A restored group that this run has not opened still has the vote of its backup.
        has_unfinished_run
            || (!was_opened && self.testimony(group, state) == Testimony::LogIsBehind)
    }

    /// Frees the shared memory.
    pub(crate) fn remove(&self) {
        let _costs_only_memory = self.memory.remove();
    }
}
