//! Opens, writes, reads and recovers a FastLog on the simulated disk. This is the production
//! engine: only its disk and its clock are simulated.
//!
//! An image is one state of the disk that a crash may leave. The codes `S01` to `S18` name the
//! simulator's checks; see [`Check`].

use std::ops::Range;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::Path;
use std::sync::Arc;

use crate::check::Check;
use crate::mode::{Flushing, Mode};
use crate::oracle::{
    self, Change, Changes, FailedCheck, GroupContents, History, OpNumber, Promises, State,
};
use raftlog_fastlog::format::{FRAMES_OFFSET, LogUid};
use raftlog_fastlog::policy::Flush;
use raftlog_fastlog::{AppliedAndSynced, Batch, Error, FastLog, Fill, Options, Stepping};
use raftlog_model::{IndexRange, LogIndex};
use raftlog_vfs::sim::{Disk, SimClock, SimFs};
use raftlog_vfs::{OpenMode, Vfs, read_exact_at};

/// How many entries may wait to be flushed. The limit is low, so that small workloads reach it.
pub const QUEUE_ENTRIES: u32 = 8;

/// The log directory on the simulated disk.
pub fn dir() -> &'static Path {
    Path::new("/log")
}

/// The options that open a log in `mode`.
pub fn options(mode: &Mode, segment_bytes: u64) -> Options {
    let flush = match mode.flushing {
        Flushing::Immediate => Flush::Immediate,
        Flushing::Batch { threshold_entries, interval } => {
            Flush::Batch { threshold_entries, interval }
        }
    };
    Options {
        level: Some(mode.durability),
        strategy: Some(mode.order),
        flush: Some(flush),
        segment_bytes: Some(segment_bytes),
        fill: Fill::Ahead { step_bytes: 4096 },
        // Without background threads, the log is deterministic.
        stepping: Stepping::Caller,
        uid: Some(LogUid(*b"simulated crash.")),
        queue_entries: QUEUE_ENTRIES,
        ..Options::default()
    }
}

/// Opens and recovers the log, or creates it.
pub fn open(fs: &SimFs, clock: &SimClock, options: &Options) -> Result<FastLog, Error> {
    let clock = Arc::new(clock.clone());
    FastLog::open_or_create(Arc::new(fs.clone()), clock, dir(), options)
}

/// Converts one operation to a FastLog batch.
pub fn encode(log: &FastLog, changes: &Changes) -> Result<Batch, Error> {
    let mut batch = Batch::new();
    // The log removes only entries that the program has applied. Here, all of them count as
    // applied.
    let applied = AppliedAndSynced::through(LogIndex(u64::MAX));
    for (id, change) in changes {
        // Groups are created by `FastLog::create_group`, not in a batch.
        let Some(group) = log.group(id) else { continue };
        match change {
            Change::Append(entries) => batch.append(group, entries)?,
            Change::Truncate(first) => batch.truncate(group, *first),
            Change::Compact(through) => batch.compact(group, *through, applied),
            Change::Marker(snapshot) => batch.snapshot_marker(group, snapshot, applied)?,
            Change::Note(snapshot) => batch.snapshot_note(group, snapshot)?,
            Change::Hard(hard) => batch.hard_state(group, hard)?,
            Change::TermAndVote(term, vote) => batch.term_and_vote(group, *term, vote.clone())?,
            Change::Commit(index) => batch.commit_index(group, *index),
            Change::Install(snapshot) => batch.install_snapshot(group, snapshot, applied)?,
            Change::Clear => batch.clear(group),
            Change::Put(key, value) => batch.set_stable(group, key, value)?,
            Change::Delete(key) => batch.remove_stable(group, key)?,
            // FastLog workloads never contain `Forget`, which only raft-fastlog supports.
            Change::Create | Change::Forget(_) => {}
        }
    }
    Ok(batch)
}

/// Everything that a caller can see of a log.
pub fn state_of(log: &FastLog) -> Result<State, Error> {
    let mut state = State::new();
    for (id, number) in log.groups() {
        let entries = log.entries(number, IndexRange::ALL);
        let entries = entries.map(|entry| entry.map(|entry| entry.entry));
        let held = GroupContents {
            state: log.state(number).unwrap_or_default(),
            entries: entries.collect::<Result<_, _>>()?,
        };
        state.insert(id, held);
    }
    Ok(state)
}

/// A digest of everything that a caller can see of a log.
pub fn digest_of(log: &FastLog) -> Result<u128, Error> {
    state_of(log).map(|state| oracle::digest_of(&state))
}

/// The result of recovering an image.
pub struct RecoveredLog {
    /// The open log.
    pub log: FastLog,
    /// The file system on which the log is open.
    pub fs: SimFs,
    /// Everything that a caller can see of the log.
    pub state: State,
    /// The digest of `state`.
    pub digest: u128,
}

/// Recovers the log on `disk`. Fails check S01 or S17 if the log does not open, and check S05 if it
/// opens but cannot be read.
pub fn recover(disk: Disk, options: &Options) -> Result<RecoveredLog, FailedCheck> {
    recover_on(SimFs::on(disk), options)
}

/// Like [`recover`], but on a file system that the caller watches.
pub fn recover_on(fs: SimFs, options: &Options) -> Result<RecoveredLog, FailedCheck> {
    let (log, state) = open_and_read(|| open(&fs, &SimClock::new(), options))?;
    Ok(RecoveredLog { digest: oracle::digest_of(&state), log, fs, state })
}

/// Calls `open`, which opens a log after a crash. Returns the log and its contents, or fails the
/// same checks as [`recover`].
pub fn open_and_read(
    open: impl FnOnce() -> Result<FastLog, Error>,
) -> Result<(FastLog, State), FailedCheck> {
    let log = match catch_unwind(AssertUnwindSafe(open)) {
        Ok(Ok(log)) => log,
        // A crash alone must never look like corruption.
        Ok(Err(Error::Fault(fault))) => {
            let place = fault.place.as_ref().map(|place| format!(", {place}")).unwrap_or_default();
            let message = format!("what a crash left behind is reported as damage: {fault}{place}");
            return Err(FailedCheck::new(Check::S17, message));
        }
        Ok(Err(error)) => {
            return Err(FailedCheck::new(Check::S01, format!("does not open: {error}")));
        }
        Err(_) => return Err(FailedCheck::new(Check::S01, "recovery panics")),
    };
    match state_of(&log) {
        Ok(state) => Ok((log, state)),
        Err(error) => {
            let message = format!("the recovered log cannot be read: {error}");
            Err(FailedCheck::new(Check::S05, message))
        }
    }
}

/// Recovers the log on `disk`. Returns how many operations of `history` the recovered log holds, or
/// the checks that fail. `promises` says how many operations the log had accepted, acknowledged and
/// promised to keep at the time of the crash.
pub fn judge(
    disk: Disk,
    options: &Options,
    history: &History,
    promises: &Promises,
) -> Result<OpNumber, Vec<FailedCheck>> {
    let recovered =
        recover(disk, options).map_err(|failed_check| with_consequences(failed_check, promises))?;
    recovered.judge(history, promises)
}

/// Takes a check that failed in [`recover`], and returns it together with the other failed checks
/// that follow from it.
pub fn with_consequences(failed_check: FailedCheck, promises: &Promises) -> Vec<FailedCheck> {
    let promised = promises.promised();
    let mut failed_checks = Vec::new();
    if promised > OpNumber(0) && matches!(failed_check.check, Check::S01 | Check::S17) {
        let message = format!("promised operations that cannot be read: {}", promised.0);
        failed_checks.push(FailedCheck::new(Check::S02, message));
    }
    if failed_check.check == Check::S17 {
        // S17 means that the log does not open, and S01 demands that it opens after every crash.
        failed_checks.push(FailedCheck { check: Check::S01, ..failed_check.clone() });
    }
    failed_checks.push(failed_check);
    failed_checks
}

impl RecoveredLog {
    /// Returns how many operations of `history` the log holds, or the checks that fail.
    pub fn judge(
        &self,
        history: &History,
        promises: &Promises,
    ) -> Result<OpNumber, Vec<FailedCheck>> {
        oracle::judge(history, promises, (&self.state, self.digest))
    }

    /// Check S11: recovery may overwrite an incomplete write at the end of the log with zeros, but
    /// it must report the range. `image` is the disk before the recovery. Returns the failed check,
    /// or `None` if everything is reported.
    pub fn check_cut_is_reported(&self, image: &Disk) -> Option<FailedCheck> {
        let reported = self.log.recovery().torn.as_ref().map(|torn| &torn.place);
        let fs_before = SimFs::on(image.clone());
        for path in fs_before.list(dir()).ok()? {
            let (before, after) = (read_file(&fs_before, &path)?, read_file(&self.fs, &path));
            let cut = after.and_then(|after| overwritten_range(&before, &after));
            let Some(cut) = cut else { continue };
            let is_reported = reported.is_some_and(|place| {
                let end = place.offset_bytes.saturating_add(place.len_bytes);
                *place.file == *path && place.offset_bytes <= cut.start && cut.end <= end
            });
            if !is_reported {
                let name = path.file_name().unwrap_or_default().to_string_lossy();
                let message = format!(
                    "{name} was truncated at byte {}, and recovery did not report it",
                    cut.start
                );
                return Some(FailedCheck::new(Check::S11, message));
            }
        }
        None
    }

    /// Check S13: recovering the same disk again yields the same log and writes nothing. Returns
    /// the failed check, or `None`.
    pub fn check_second_recovery(self, options: &Options) -> Option<FailedCheck> {
        let RecoveredLog { log, fs, digest, .. } = self;
        drop(log);
        let calls = fs.calls();
        let message = match recover_on(fs.clone(), options) {
            Err(failed_check) => format!("second recovery: {}", failed_check.message),
            Ok(again) if again.digest != digest => {
                "a second recovery gives a different result".to_owned()
            }
            Ok(_) if fs.calls() != calls => "a second recovery writes to the disk".to_owned(),
            Ok(_) => return None,
        };
        Some(FailedCheck::new(Check::S13, message))
    }
}

/// The content of a file; `None` if there is no such file.
pub fn read_file(fs: &SimFs, path: &Path) -> Option<Vec<u8>> {
    let file = fs.open(path, OpenMode::Read).ok()?;
    let mut bytes = vec![0; usize::try_from(file.size().ok()?).ok()?];
    read_exact_at(file.as_ref(), 0, &mut bytes).ok()?;
    Some(bytes)
}

/// The smallest range that covers all bytes that are nonzero in `before` and zero or missing in
/// `after`; `None` if there is no such byte. Ignores the file header.
fn overwritten_range(before: &[u8], after: &[u8]) -> Option<Range<u64>> {
    if before == after {
        return None;
    }
    let is_gone = |position: &usize| {
        before.get(*position) > Some(&0) && after.get(*position).is_none_or(|byte| *byte == 0)
    };
    let frames = FRAMES_OFFSET as usize..before.len();
    let first = frames.clone().find(is_gone)?;
    let last = frames.rev().find(is_gone)?;
    Some(first as u64..last as u64 + 1)
}
