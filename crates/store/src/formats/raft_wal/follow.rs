//! Reads new entries of a hashicorp/raft-wal directory while a server still writes to it.
//!
//! Entries are stored in segment files. The segment list in `wal-meta.db` records which segments
//! are complete (sealed), which are new, and which entries were deleted. The transaction number of
//! `wal-meta.db` shows whether the list has changed.
//!
//! raft-wal never overwrites an entry. To replace entries, it begins a new segment at the first
//! replaced index. A segment consists of batches. A batch is complete when its checksum matches.
//!
//! The log counts as replaced if the path of `wal-meta.db` now refers to a file with a different
//! identity (device and inode), or if the transaction number has decreased. The follower keeps the
//! original file open, because otherwise a new file could reuse its inode.

use std::io::ErrorKind;
use std::ops::ControlFlow;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::api::follow::{Follow, FollowVisit, POLLS_BEFORE_DAMAGE, PollOutcome, skipped};
use crate::api::{StoreError, indexes, io_error};
use crate::containers::bolt::read_metas;
use crate::formats::raft_wal::META_FILE;
use crate::formats::raft_wal::entries::SegmentReader;
use crate::formats::raft_wal::format::{CODEC, SegmentName};
use crate::formats::raft_wal::frames::Position;
use crate::formats::raft_wal::meta::{SegmentInfo, read_meta};
use crate::formats::raft_wal::read::RaftWalStore;
use crate::formats::raft_wal::segment::Segment;
use crate::io::files::metadata;
use crate::io::window::Source;
use raftlog_model::{Finding, GroupId, IndexRange, Place};
use raftlog_vfs::{Fs, OpenMode, VfsFile};

/// Maximum number of attempts to read a list that changes while it is being read.
pub const LIST_READS_MAX: u32 = 5;

/// A cursor in a directory that a server is still appending to.
pub struct RaftWalFollower {
    fs: Arc<dyn Fs>,
    dir: PathBuf,
    /// `wal-meta.db` and its identity; `None` if this file was replaced since the store was opened.
    meta: Option<(Box<dyn VfsFile>, (u64, u64))>,
    /// Transaction number of the list in `infos`.
    transaction: u64,
    /// The segments, sorted by their first index.
    infos: Vec<SegmentInfo>,
    /// The current segment.
    segment: SegmentName,
    /// Where the next batch begins in the current segment.
    batch: Position,
    /// Index of the next entry.
    next: u64,
    /// How many times the next batch has failed its checksum.
    checksum_failures: u32,
    /// Data after the last valid batch of the current segment, if any.
    unread: Option<Place>,
}

/// How reading a segment ended.
enum Stop {
    /// Everything written so far was read, and more may follow. `has_new` is true if there were
    /// new entries.
    AtEnd { has_new: bool },
    /// The segment is sealed and was read completely.
    SegmentRead,
    /// The visitor asked to stop.
    ByVisitor,
}

impl RaftWalFollower {
    /// Starts reading after the entries of `store`. `None` if the store has no segment or its list
    /// was not readable.
    pub fn new(store: &RaftWalStore, fs: &Arc<dyn Fs>) -> Option<RaftWalFollower> {
        let last = store.segments.last()?;
        // If the last segment is damaged, start where the damage begins: a restarted server
        // truncates the log at that point, and writes new batches there.
        let batch = last.survey.get().map(|survey| match survey.gaps.first() {
            Some(gap) => gap.before,
            None => Position { offset: survey.end, ordinal: survey.entries },
        });
        let batch = batch.unwrap_or_default();
        let dir = last.path.parent()?.to_owned();
        let path = dir.join(META_FILE);
        let opened = fs.open(&path, OpenMode::Read).ok();
        let identity = fs.metadata(&path).ok().map(|found| found.identity);
        let mut infos = store.meta.segment_list.segments.clone().unwrap_or_default();
        infos.sort_by_key(|info| info.base_index);
        let next = last.max.map_or(last.index_of(batch.ordinal), |max| max.saturating_add(1));
        Some(RaftWalFollower {
            fs: Arc::clone(fs),
            dir,
            meta: opened.zip(identity.filter(|_| identity == store.identity)),
            transaction: store.meta.pages.as_ref()?.1.used.transaction,
            infos,
            segment: last.name,
            batch,
            next: next.max(last.min),
            checksum_failures: 0,
            unread: None,
        })
    }

    /// Rereads the segment list if it has changed. Returns false if the log was replaced.
    fn read_list(&mut self) -> Result<bool, StoreError> {
        let path = self.dir.join(META_FILE);
        let identity = metadata(self.fs.as_ref(), &path)?.map(|found| found.identity);
        if identity.is_none() || identity != self.meta.as_ref().map(|(_, identity)| *identity) {
            return Ok(false);
        }
        for _ in 0..LIST_READS_MAX {
            let transaction = read_transaction(self.fs.as_ref(), &path)?;
            if transaction <= self.transaction {
                return Ok(transaction == self.transaction);
            }
            let read = read_meta(self.fs.as_ref(), &path);
            // If the list has changed meanwhile, read it again: BoltDB may have overwritten some of
            // its pages before they were read.
            if read_transaction(self.fs.as_ref(), &path)? != transaction {
                continue;
            }
            let read = read?;
            if let Some(fault) = read.list_fault {
                return Err(fault.into());
            }
            let mut infos = read.segment_list.segments.unwrap_or_default();
            infos.sort_by_key(|info| info.base_index);
            let newest = self.infos.iter().map(|info| info.id).max();
            let new_segments = infos.iter().filter(|info| Some(info.id) > newest);
            // New segments replace all older entries from their first index on.
            if let Some(first) = new_segments.map(|info| info.base_index).min() {
                self.next = self.next.min(first);
            }
            (self.infos, self.transaction) = (infos, transaction);
            return Ok(true);
        }
        // The list changes too often to be read now. The next call of `look` tries again.
        Ok(true)
    }

    /// Moves to the segment that holds the next entry. Returns any indexes that were deleted before
    /// they could be read, and the segment's metadata. Returns `None` if there is no such segment.
    fn next_segment(&mut self) -> Option<(Option<IndexRange>, SegmentInfo)> {
        let holds_next = |info: &&SegmentInfo| !info.is_sealed() || info.max_index >= self.next;
        let info = self.infos.iter().find(holds_next)?.clone();
        let first = info.base_index.max(info.min_index);
        let deleted = first.checked_sub(1).and_then(|last| indexes(self.next, last));
        self.next = self.next.max(first);
        if self.segment != info.name() {
            (self.segment, self.batch, self.checksum_failures) =
                (info.name(), Position::default(), 0);
        }
        Some((deleted, info))
    }

    /// Passes the entries of all valid new batches in the segment to the visitor.
    fn read(
        &mut self,
        info: &SegmentInfo,
        visit: &mut FollowVisit<'_>,
    ) -> Result<Stop, StoreError> {
        let path = self.dir.join(self.segment.file_name());
        let file = match Source::open(self.fs.as_ref(), &path) {
            // raft-wal updates the list before it creates or removes a segment file, so the file
            // may be missing for a moment.
            Err(StoreError::Io(error)) if error.source.kind() == ErrorKind::NotFound => {
                return Ok(Stop::AtEnd { has_new: false });
            }
            file => file?,
        };
        let segment = Segment::new(info, Arc::clone(&file.path), None);
        let last = segment.max.unwrap_or(u64::MAX);
        let Some(wanted) = indexes(self.next, last) else {
            return Ok(Stop::SegmentRead);
        };
        let mut reading = SegmentReader::new(&segment, &file, wanted, self.batch)?;
        let mut has_new = false;
        loop {
            let batch_end = reading.next_position();
            let found = match reading.next() {
                Err(StoreError::Fault(fault)) => Some(Err(*fault)),
                found => found?.map(Ok),
            };
            // Once `reading` has moved on to another batch, the previous batch is fully read.
            if let Some(end) = batch_end.filter(|end| reading.next_position() != Some(*end)) {
                self.batch = end;
            }
            match found {
                Some(Ok(located)) => {
                    self.next = located.entry.index.0.saturating_add(1);
                    (has_new, self.checksum_failures) = (true, 0);
                    if visit(&GroupId::Unnamed, Ok(located)).is_break() {
                        return Ok(Stop::ByVisitor);
                    }
                }
                Some(Err(fault)) => match self.damaged_batch(&segment, &reading, fault, visit) {
                    Some(stop) => return Ok(stop),
                    None => has_new = true,
                },
                None if segment.is_tail() || self.next <= last => {
                    self.unread = reading.written_bytes_after(self.batch.offset)?;
                    return Ok(Stop::AtEnd { has_new });
                }
                None => return Ok(Stop::SegmentRead),
            }
        }
    }

    /// Handles a batch with a wrong checksum. At first the server may still be writing the batch,
    /// so reading stops before it. If the segment is sealed and the checksum is still wrong after
    /// [`POLLS_BEFORE_DAMAGE`] reads, the batch is damaged: it is reported and skipped. Returns
    /// `None` if reading can continue.
    fn damaged_batch(
        &mut self,
        segment: &Segment,
        reading: &SegmentReader<'_>,
        fault: Finding,
        visit: &mut FollowVisit<'_>,
    ) -> Option<Stop> {
        self.checksum_failures = self.checksum_failures.saturating_add(1);
        // A damaged batch in the last segment is never skipped, because the server overwrites it
        // after a restart.
        if segment.is_tail() || self.checksum_failures < POLLS_BEFORE_DAMAGE {
            self.unread = fault.place;
            return Some(Stop::AtEnd { has_new: false });
        }
        self.checksum_failures = 0;
        let next = match (reading.next_position(), segment.max) {
            (Some(position), _) => segment.index_of(position.ordinal),
            (None, Some(max)) => max.saturating_add(1),
            (None, None) => self.next,
        };
        self.next = self.next.max(next);
        match visit(&GroupId::Unnamed, Err(Box::new(fault))) {
            ControlFlow::Continue(()) => None,
            ControlFlow::Break(()) => Some(Stop::ByVisitor),
        }
    }
}

impl Follow for RaftWalFollower {
    fn look(&mut self, visit: &mut FollowVisit<'_>) -> Result<PollOutcome, StoreError> {
        let mut has_any_new = false;
        self.unread = None;
        if !self.read_list()? || self.infos.iter().any(|info| info.codec != CODEC) {
            return Ok(PollOutcome::Lost);
        }
        while let Some((deleted, info)) = self.next_segment() {
            if let Some(deleted) = deleted {
                has_any_new = true;
                let fault = skipped(&GroupId::Unnamed, deleted.first(), deleted.last());
                if visit(&GroupId::Unnamed, Err(Box::new(fault))).is_break() {
                    return Ok(PollOutcome::Ended);
                }
            }
            match self.read(&info, visit)? {
                Stop::ByVisitor => return Ok(PollOutcome::Ended),
                Stop::SegmentRead => has_any_new = true,
                Stop::AtEnd { has_new } => {
                    has_any_new |= has_new;
                    break;
                }
            }
        }
        Ok(if has_any_new { PollOutcome::New } else { PollOutcome::Nothing })
    }

    fn unread(&self) -> Option<Place> {
        self.unread.clone()
    }
}

/// Reads the transaction number of the `wal-meta.db` at `path`.
pub fn read_transaction(fs: &dyn Fs, path: &Path) -> Result<u64, StoreError> {
    let file = fs.open(path, OpenMode::Read).map_err(io_error("open", path))?;
    let size_bytes = file.size().map_err(io_error("access", path))?;
    Ok(read_metas(file.as_ref(), &Arc::from(path), size_bytes)?.used.transaction)
}
