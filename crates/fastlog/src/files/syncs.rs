//! Syncs the files of a log, and records how far the log is synced.
//!
//! A sync point is the sequence number of a frame up to which everything is durable. It is stored
//! in the active segment (the one being appended to) and in the anchor file, which also lists the
//! segments in use.
//!
//! Only one sync runs at a time. After a failed sync, every later sync of a segment returns
//! `Poisoned`, because a second sync may report success for pages that the first one lost. The
//! functions that update the anchor or seal the log leave that check to their callers.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use crate::error::Error;
use crate::files::anchor::AnchorFile;
use crate::files::directory::Files;
use crate::files::named_file::NamedFile;
use crate::format::{Anchor, FramePlace, LogUid, SegmentNo, Sequence, SyncSlot};
use crate::support::events;
use crate::support::threads::{Mutex, lock};
use raftlog_model::IoError;

/// After this long, an idle log writes a sync point, and flushes commit indexes that nobody waits for.
pub(crate) const IDLE_AFTER: Duration = Duration::from_millis(100);
/// After this long, it also syncs them. Until then, the sync of the next write may do that.
pub(crate) const REST_AFTER: Duration = Duration::from_secs(1);
/// Interval between checks that the log directory still exists.
const CHECK_INTERVAL: Duration = Duration::from_millis(100);

/// A segment that the next sync will sync.
#[derive(Clone)]
pub(crate) struct Unsynced {
    pub(crate) number: SegmentNo,
    pub(crate) file: Arc<NamedFile>,
    /// Sequence number of the segment's last frame; `u64::MAX` until the segment is full.
    pub(crate) last: Sequence,
    /// The newest sync point that is known to be durable in the segment.
    pub(crate) sync_point: Sequence,
    /// A later one that was written without a sync. The next one takes the same slot, so that the other slot
    /// is never at risk.
    pub(crate) early_sync_point: Option<Sequence>,
    /// How many sync points have been written to the segment and synced.
    pub(crate) slot_counter: u64,
    /// Whether the directory entry of the file is durable.
    pub(crate) name_synced: bool,
}

pub(crate) struct Syncs {
    files: Arc<Files>,
    pub(crate) uid: LogUid,
    /// Sequence number of the last frame that was written.
    written: AtomicU64,
    /// Sequence number of the last frame known to be durable.
    durable: AtomicU64,
    /// The error after which nothing more is written or synced.
    poison: OnceLock<Arc<IoError>>,
    /// Segments with frames that may not be durable, oldest first. The last is the active segment.
    /// This lock is only held briefly.
    segments: Mutex<Vec<Unsynced>>,
    state: Mutex<SyncState>,
}

/// State that is only used while syncing.
struct SyncState {
    anchor: AnchorFile,
    /// When the last sync began.
    synced_at: Duration,
    /// When the directory was last checked.
    checked_at: Duration,
    /// Whether the log is closed, in which case another process may be using the files.
    closed: bool,
}

impl Syncs {
    /// `durable` is the last frame that is already durable.
    pub(crate) fn new(files: Arc<Files>, anchor: AnchorFile, durable: Sequence) -> Syncs {
        let uid = anchor.current().uid;
        let state = SyncState {
            anchor,
            synced_at: Duration::ZERO,
            checked_at: Duration::ZERO,
            closed: false,
        };
        Syncs {
            files,
            uid,
            written: durable.0.into(),
            durable: durable.0.into(),
            poison: OnceLock::new(),
            segments: Mutex::default(),
            state: Mutex::new(state),
        }
    }

    /// Sequence number of the last frame that was written.
    pub(crate) fn written(&self) -> Sequence {
        Sequence(self.written.load(Ordering::Acquire))
    }

    pub(crate) fn record_written(&self, last: Sequence) {
        self.written.store(last.0, Ordering::Release);
    }

    /// Sequence number of the last frame known to be durable.
    pub(crate) fn durable(&self) -> Sequence {
        Sequence(self.durable.load(Ordering::Acquire))
    }

    /// Returns `Poisoned` if the log is poisoned.
    pub(crate) fn check(&self) -> Result<(), Error> {
        self.poison.get().map_or(Ok(()), |cause| Err(self.error(cause)))
    }

    /// Stops all writing and syncing. If the log is already poisoned, the first cause is kept.
    #[cold]
    pub(crate) fn poison(&self, cause: impl Into<Arc<IoError>>) -> Error {
        let cause = cause.into();
        let first = self.poison.get_or_init(|| Arc::clone(&cause));
        if Arc::ptr_eq(first, &cause) {
            events::poisoned(&self.files.dir, first);
        }
        self.error(first)
    }

    /// Poisons the log because an accepted batch cannot be applied.
    pub(crate) fn apply_failed(&self) -> Error {
        let why = std::io::Error::other("an accepted batch cannot be applied");
        self.poison(IoError::new("apply", &self.files.dir, why))
    }

    #[cold]
    fn error(&self, cause: &Arc<IoError>) -> Error {
        Error::Poisoned { durable: self.durable(), cause: Arc::clone(cause) }
    }

    /// Adds the new active segment. With `keeps_full`, the previous segment, now full, stays in the
    /// list until it is synced.
    pub(crate) fn begin_segment(&self, segment: Unsynced, keeps_full: bool) -> Result<(), Error> {
        let mut segments = lock(&self.segments);
        let last = self.written();
        let with_early_point = segments.last().filter(|full| full.early_sync_point.is_some());
        let unsynced_file = with_early_point.map(|full| Arc::clone(&full.file));
        if last <= self.durable() || !keeps_full {
            segments.clear();
        }
        if let Some(full) = segments.last_mut() {
            full.last = last;
        }
        segments.push(segment);
        drop(segments);
        // A full segment must not change in a crash, because an archive may get a copy of it.
        unsynced_file.map_or(Ok(()), |file| self.sync_file(&file))
    }

    /// Whether everything is synced, including the active segment's header.
    pub(crate) fn is_all_synced(&self) -> bool {
        let active = lock(&self.segments).last().map(|segment| segment.number);
        let newest = self.with_anchor(|anchor| anchor.current().newest);
        self.written() <= self.durable() && active.is_some_and(|active| active <= newest)
    }

    /// Number of segments that wait for a sync, including the active one.
    pub(crate) fn unsynced_segments(&self) -> usize {
        lock(&self.segments).len()
    }

    /// Syncs one file, even if all frames are already durable.
    pub(crate) fn sync_file(&self, file: &NamedFile) -> Result<(), Error> {
        let _state = lock(&self.state);
        self.check()?;
        // Recovery does not depend on this sync. It makes the zeros over a failed write durable, or
        // the size of a trimmed segment, which must match its copy in the archive.
        file.sync().map_err(|error| self.poison(error))
    }

    /// Makes everything that was written durable, unless another thread already has.
    pub(crate) fn sync(&self, now: Duration) -> Result<(), Error> {
        self.sync_oldest(now, usize::MAX)
    }

    /// Like [`Syncs::sync`], but only for the `count` oldest segments.
    pub(crate) fn sync_oldest(&self, now: Duration, count: usize) -> Result<(), Error> {
        let mut state = lock(&self.state);
        self.check()?;
        // Read `written` before `segments`. A segment is listed before frames are written to it, so
        // the list then covers every frame up to `written`.
        let written = self.written();
        let mut segments = lock(&self.segments).clone();
        let is_all = count >= segments.len();
        segments.truncate(count);
        let Some(newest) = segments.last() else { return Ok(()) };
        let through = if is_all { written } else { newest.last };
        if through <= self.durable() {
            if !is_all {
                // These segments are already durable, so remove them. A full segment can still be
                // in the list if the next segment was begun while a sync was running.
                lock(&self.segments).retain(|segment| segment.number > newest.number);
            }
            return Ok(());
        }
        if state.closed {
            return Err(Error::Closed);
        }
        let synced = segments.iter().try_for_each(|segment| segment.file.sync());
        synced.map_err(|error| self.poison(error))?;
        self.sync_names(&segments)?;
        if state.anchor.current().newest < newest.number {
            // Record the new segment in the anchor. The segment would survive a power cut anyway,
            // because a segment with a valid header is part of the log. But if the anchor did not
            // list the segment, damage to its header would look like a crash during its creation.
            self.advance_anchor(&mut state, newest.number, through)?;
        }
        state.synced_at = now;
        self.durable.fetch_max(through.0, Ordering::Release);
        // Remove the synced segments from the list. Keep the newest of them unless it was already
        // full, because frames may have been added to it during the sync.
        let kept = if is_all { newest.number } else { newest.number.next() };
        lock(&self.segments).retain(|segment| segment.number >= kept);
        Ok(())
    }

    /// Syncs the directory if any of `segments` has a directory entry that is not durable yet.
    fn sync_names(&self, segments: &[Unsynced]) -> Result<(), Error> {
        if segments.iter().all(|segment| segment.name_synced) {
            return Ok(());
        }
        self.files.sync_dir().map_err(|error| self.poison(error))?;
        for segment in lock(&self.segments).iter_mut() {
            segment.name_synced |= segments.iter().any(|synced| synced.number == segment.number);
        }
        Ok(())
    }

    /// Advances the anchor's newest segment and sync point, and syncs the anchor.
    fn advance_anchor(
        &self,
        state: &mut SyncState,
        newest: SegmentNo,
        sync_point: Sequence,
    ) -> Result<(), Error> {
        let updated = state.anchor.update(|anchor| {
            anchor.newest = anchor.newest.max(newest);
            anchor.sync_point = anchor.sync_point.max(sync_point);
        });
        updated.map_err(|error| self.poison(error))
    }

    /// Runs `work` with the anchor file. Syncs are blocked until it returns.
    pub(crate) fn with_anchor<T>(&self, work: impl FnOnce(&mut AnchorFile) -> T) -> T {
        work(&mut lock(&self.state).anchor)
    }

    /// Changes the anchor and syncs it.
    pub(crate) fn update_anchor(&self, change: impl FnOnce(&mut Anchor)) -> Result<(), Error> {
        self.with_anchor(|anchor| anchor.update(change)).map_err(|error| self.poison(error))
    }

    /// Like [`Syncs::update_anchor`], and replaces [`AnchorFile::base`] in the same write.
    pub(crate) fn update_anchor_with_base(
        &self,
        base: Option<FramePlace>,
        change: impl FnOnce(&mut Anchor),
    ) -> Result<(), Error> {
        self.with_anchor(|anchor| {
            let previous_base = std::mem::replace(&mut anchor.base, base);
            let has_or_had_gaps = base.is_some() || previous_base.is_some();
            let mut updated = anchor.update(change);
            if has_or_had_gaps {
                // Write both slots. Otherwise, if the first were damaged, a reader would use the
                // older slot and report the removed segments as missing. Also, earlier releases
                // refuse a log while either slot has version 3.
                updated = updated.and_then(|()| anchor.update(|_| {}));
            }
            // The lock is still held, so no other write pairs the new base with the old anchor.
            updated.map_err(|error| self.poison(error))
        })
    }

    /// Writes `pieces` to the active segment, bypassing the page cache. On success, all frames up
    /// to `through` are durable. The caller must check that no earlier frame awaits a sync. Returns
    /// `false` without writing if the file system cannot bypass the cache.
    ///
    /// # Errors
    /// `Poisoned`: as after a failed sync, it is unknown whether the bytes are on the disk.
    pub(crate) fn write_past_cache(
        &self,
        now: Duration,
        offset: u64,
        file: &NamedFile,
        pieces: &[&[u8]],
        through: Sequence,
    ) -> Result<bool, Error> {
        let mut state = lock(&self.state);
        self.check()?;
        match file.write_past_cache(offset, pieces) {
            Err(error) if error.kind() == std::io::ErrorKind::Unsupported => return Ok(false),
            written => {
                written.map_err(|error| self.poison(file.error_at("write", offset)(error)))?
            }
        }
        state.synced_at = now;
        self.record_written(through);
        self.durable.fetch_max(through.0, Ordering::Release);
        Ok(true)
    }

    /// Writes a sync point if the log is idle, and syncs it if the log is at rest. Returns when to call this
    /// again; `None` if there is nothing to do until the next sync.
    pub(crate) fn sync_point_when_idle(&self, now: Duration) -> Result<Option<Duration>, Error> {
        let mut state = lock(&self.state);
        self.check()?;
        let Some(active) = self.outdated_active(&state) else { return Ok(None) };
        let has_unsynced_frames = self.written() > self.durable();
        let at_rest = state.synced_at.saturating_add(REST_AFTER);
        if now >= at_rest && !has_unsynced_frames {
            return self.record_sync_point(&mut state, &active).map(|()| None);
        }
        if active.early_sync_point < Some(self.durable()) {
            let idle = state.synced_at.saturating_add(IDLE_AFTER);
            if now < idle {
                return Ok(Some(idle));
            }
            self.write_early_sync_point(&active)?;
        }
        Ok(if has_unsynced_frames { None } else { Some(at_rest) })
    }

    /// Whether a sync point is yet to be written or synced.
    pub(crate) fn owes_sync_point(&self) -> bool {
        lock(&self.segments).last().is_some_and(|active| self.durable() > active.sync_point)
    }

    fn write_early_sync_point(&self, active: &Unsynced) -> Result<(), Error> {
        let slot = self.write_next_slot(active)?;
        if let Some(last) = lock(&self.segments).last_mut()
            && last.number == active.number
        {
            last.early_sync_point = Some(slot.sync_point);
            return Ok(());
        }
        // The next segment has begun meanwhile.
        active.file.sync().map_err(|error| self.poison(error))
    }

    fn write_next_slot(&self, active: &Unsynced) -> Result<SyncSlot, Error> {
        let counter = active.slot_counter.saturating_add(1);
        let slot =
            SyncSlot { uid: self.uid, number: active.number, counter, sync_point: self.durable() };
        active.file.write(slot.offset(), &slot.encode()).map_err(|error| self.poison(error))?;
        Ok(slot)
    }

    /// Writes and syncs a sync point in the active segment and in the anchor. The anchor then also
    /// lists this segment as in use.
    pub(crate) fn write_sync_point(&self) -> Result<(), Error> {
        let mut state = lock(&self.state);
        self.check()?;
        match self.outdated_active(&state) {
            Some(active) => self.record_sync_point(&mut state, &active),
            None => Ok(()),
        }
    }

    /// The active segment, if its sync point is behind the last durable frame.
    fn outdated_active(&self, state: &SyncState) -> Option<Unsynced> {
        let active = lock(&self.segments).last().cloned()?;
        (self.durable() > active.sync_point && !state.closed).then_some(active)
    }

    fn record_sync_point(&self, state: &mut SyncState, active: &Unsynced) -> Result<(), Error> {
        self.write_sync_slot(active)?;
        self.advance_anchor(state, active.number, self.durable())
    }

    /// Writes and syncs a sync point in the active segment only.
    fn write_sync_slot(&self, active: &Unsynced) -> Result<(), Error> {
        let SyncSlot { counter, sync_point, .. } = self.write_next_slot(active)?;
        active.file.sync().map_err(|error| self.poison(error))?;
        self.sync_names(std::slice::from_ref(active))?;
        for segment in lock(&self.segments).iter_mut() {
            if segment.number == active.number {
                segment.sync_point = sync_point;
                segment.early_sync_point = None;
                segment.slot_counter = counter;
            }
        }
        Ok(())
    }

    /// Records in the anchor that the log was closed and ends here. Everything must be durable
    /// already.
    pub(crate) fn seal(&self) -> Result<(), Error> {
        let mut state = lock(&self.state);
        let active = lock(&self.segments).last().cloned();
        if let Some(active) = &active {
            // The anchor may only list a segment whose header and directory entry are durable. If
            // the segment has no frames, these two may not be synced yet, so sync them here.
            let is_listed =
                state.anchor.is_durable() && state.anchor.current().newest >= active.number;
            let is_sync_point_outdated = self.durable() > active.sync_point;
            if is_sync_point_outdated || !is_listed {
                self.write_sync_slot(active)?;
            }
        }
        let newest = active.map_or(SegmentNo(0), |active| active.number);
        let sealed = state.anchor.update(|anchor| {
            anchor.newest = anchor.newest.max(newest);
            anchor.sync_point = self.written();
            anchor.clean = true;
        });
        sealed.map_err(|error| self.poison(error))
    }

    /// Periodically checks that the log is still in the directory where it was opened. Returns
    /// whether a check was due.
    ///
    /// # Errors
    /// `Poisoned` if the directory was removed, renamed or replaced: later writes would be durable,
    /// but nobody could find them.
    pub(crate) fn check_directory(&self, now: Duration) -> Result<bool, Error> {
        let mut state = lock(&self.state);
        if state.closed || now.saturating_sub(state.checked_at) < CHECK_INTERVAL {
            return Ok(false);
        }
        state.checked_at = now;
        state.anchor.check_path(&self.files).map(|()| true).map_err(|error| self.poison(error))
    }

    /// Stops all writing to segments and the anchor, because another process may use them from now
    /// on.
    pub(crate) fn close(&self) {
        lock(&self.state).closed = true;
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;
    use crate::{Batch, FastLog, Options, Stepping};
    use raftlog_model::{Entry, GroupId, LogIndex, Term};
    use raftlog_vfs::sim::{Profile, SimClock, SimFs};

    /// A full segment must not change in a crash. Only a race leads here, so the test makes the call itself.
    #[test]
    fn a_sync_point_is_synced_if_its_segment_has_ended_meanwhile() {
        let fs = SimFs::new(Profile::StrictPosix);
        let options = Options {
            segment_bytes: Some(16 << 10),
            stepping: Stepping::Caller,
            ..Options::default()
        };
        let clock = Arc::new(SimClock::new());
        let log = FastLog::create(Arc::new(fs.clone()), clock, Path::new("/log"), &options);
        let log = log.expect("created");
        let group = log.create_group(&GroupId::Unnamed).expect("created");
        let syncs = Arc::clone(&log.core.state().writer.as_ref().expect("not in use").syncs);
        let ended = lock(&syncs.segments).last().cloned().expect("the active segment");
        for index in 1..=20 {
            let mut batch = Batch::new();
            let entry = Entry::command(LogIndex(index), Term(1), &[7; 1000]);
            batch.append(group, &[entry]).expect("small");
            log.write(batch).expect("written");
        }

        fs.start_trace();
        syncs.write_early_sync_point(&ended).expect("written");
        let calls = fs.take_trace();
        assert!(calls.last().is_some_and(|call| call.operation.is_sync()), "{calls:?}");
    }
}
