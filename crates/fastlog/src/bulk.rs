//! Writes a copy of a log as a new store. This is faster than appending to a running log, because
//! the writer waits for a sync only once, at the end.
//!
//! A copy must not be more fragile than its source, so one bad sector costs only a few entries, and
//! no state. "A copied log" in FORMAT.md describes the result.
//!
//! The weight of an entry estimates its size in the source: its contents plus [`ENTRY_WEIGHT`]. The
//! writer limits the weight that depends on one sector, and pads sectors with filler frames.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use crate::error::{Error, Refusal};
use crate::files::early_sync::EarlySync;
use crate::format::{
    FRAME_HEADER_BYTES, FRAMES_OFFSET, GroupNo, OWN_RECORDS_SCHEMA, Payload, REUSABLE_BYTES_MAX,
    SECTOR_BYTES, SegmentNo, content_len,
};
use crate::options::{Fill, Options, Stepping};
use crate::running::open::{Opened, Opener, RecordsOf};
use crate::write::tail::{Tail, check_size};
use crate::write::writer::Writer;
use raftlog_model::{AsEntryRef, Entry, EntryRef, GroupId, IndexRange, LogState};
use raftlog_vfs::{Clock, Held, Vfs};

/// The most that the entries lost with one sector may weigh, unless it is a single entry. A bad
/// sector in redb or BoltDB costs a page of this size.
const SECTOR_WEIGHT_MAX: usize = 4096;
/// Half as much, so that two frames can share a sector and need no filler between them.
const FRAME_WEIGHT_MAX: usize = SECTOR_WEIGHT_MAX / 2;
/// What an entry weighs besides its contents. This is a generous estimate of what its key and its
/// other fields take in a page of the source, where they limit the number of small entries.
const ENTRY_WEIGHT: usize = 128;
/// Frames are collected up to this size, so that small frames do not mean many write calls.
const WRITE_BYTES: u64 = 256 << 10;
/// A segment is full at `written / SEGMENT_DIVISOR` bytes, where `written` is the size of the log
/// so far, but not below [`SEGMENT_BYTES_MIN`]. The log may later run on a disk that it nearly
/// fills, where a purge has no room to copy a large segment. Smaller segments would make the log
/// slower to open.
const SEGMENT_DIVISOR: u64 = 10;
const SEGMENT_BYTES_MIN: u64 = 2 << 20;

/// Writes a new store. The store is complete once [`BulkWriter::seal`] has returned.
pub struct BulkWriter {
    writer: Writer,
    /// The frames that are not written yet. They begin at the start of a sector.
    pending: Payload,
    /// The weight of the frames that reach into the sector in which `pending` ends.
    sector_weight: usize,
    written_bytes: u64,
    early_sync: EarlySync<Error>,
    names: BTreeMap<GroupId, GroupNo>,
    /// The state of each group, in the order of their numbers, with the bounds of the entries that
    /// were appended. The last group is the current one.
    states: Vec<LogState>,
    /// The error of a failed write. That write also lost the pending frames of earlier calls, so
    /// every later write fails too.
    failure: Option<Error>,
    /// Keeps other processes from opening the store.
    _lock: Box<dyn Held>,
}

/// The size of a store that was written.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct BulkReport {
    /// Number of files.
    pub files: u64,
    /// Total size of the files, in bytes.
    pub bytes: u64,
}

/// A clock that stands still. A [`BulkWriter`] only needs the time at which the store is created.
struct FixedClock(Duration);

impl Clock for FixedClock {
    fn monotonic(&self) -> Duration {
        Duration::ZERO
    }

    fn wall(&self) -> Duration {
        self.0
    }

    fn sleep(&self, _duration: Duration) {}
}

impl BulkWriter {
    /// Begins a store in `dir`, which must be missing or empty. A level in `options` becomes the
    /// store's default. `created` is the creation time, measured from the Unix epoch.
    ///
    /// # Errors
    /// `NotEmpty`, `Io`.
    pub fn create(
        vfs: Arc<dyn Vfs>,
        dir: &Path,
        options: &Options,
        created: Duration,
    ) -> Result<BulkWriter, Error> {
        let options = Options {
            fill: Fill::Never,
            spares: false,
            stepping: Stepping::Caller,
            ..options.clone()
        };
        let clock = FixedClock(created);
        let opener = Opener {
            vfs,
            clock: &clock,
            dir,
            options: &options,
            records: RecordsOf::Either,
            bulk: true,
            meter: None,
        };
        let Opened { writer, lock, .. } = opener.create()?;
        Ok(BulkWriter {
            writer,
            pending: Payload::of_lone_frames(Vec::new()),
            sector_weight: 0,
            written_bytes: 0,
            early_sync: EarlySync::default(),
            names: BTreeMap::new(),
            states: Vec::new(),
            failure: None,
            _lock: lock,
        })
    }

    /// The current group; 0 before the first one.
    fn group(&self) -> GroupNo {
        GroupNo(u32::try_from(self.states.len()).unwrap_or(u32::MAX))
    }

    /// Begins the next group, and writes its state.
    ///
    /// # Errors
    /// `Refused` if the group exists or the format cannot store something, `Io`.
    pub fn begin_group(&mut self, id: &GroupId, state: &LogState) -> Result<(), Error> {
        if let Some(&group) = self.names.get(id) {
            return Err(Refusal::GroupExists { group }.into());
        }
        let group = GroupNo(self.group().0.saturating_add(1));
        let mut payload = Payload::default();
        payload.state(group, id, state, &state.stable)?;
        check_size(&payload)?;
        if state.schema.as_deref() == Some(OWN_RECORDS_SCHEMA) {
            self.writer.syncs.update_anchor(|anchor| anchor.has_own_records = true)?;
        }
        let start = self.pending.bytes().len();
        self.pending.add_frames_of(&payload);
        self.names.insert(id.clone(), group);
        self.states.push(LogState { bounds: None, ..state.clone() });
        self.end_frame(start, 0)
    }

    /// Appends entries with consecutive indexes to the current group. Call
    /// [`BulkWriter::begin_group`] first.
    ///
    /// # Errors
    /// `Refused` for a gap in the indexes or an entry that is too large, `Io`. The entries
    /// before the refused one may have been written.
    pub fn append(&mut self, entries: &[Entry]) -> Result<(), Error> {
        self.append_borrowed(&Vec::from_iter(entries.iter().map(Entry::as_entry_ref)))
    }

    /// As [`BulkWriter::append`].
    #[doc(hidden)]
    pub fn append_borrowed(&mut self, entries: &[EntryRef<'_>]) -> Result<(), Error> {
        let group = self.group();
        let state = self.states.last().ok_or(Refusal::UnknownGroup { group })?;
        check_consecutive(state, entries)?;
        let mut rest = entries;
        while !rest.is_empty() {
            let FrameSize { count, weight } = next_frame(rest);
            let (in_frame, later) = rest.split_at(count);
            let shares_sector = self.sector_weight > 0;
            if shares_sector && self.sector_weight.saturating_add(weight) > SECTOR_WEIGHT_MAX {
                self.fill_sector();
            }
            let start = self.pending.bytes().len();
            self.pending.lone_entries(group, in_frame)?;
            self.extend_bounds(in_frame);
            self.end_frame(start, weight)?;
            rest = later;
        }
        Ok(())
    }

    /// Extends the bounds of the current group to the last of `entries`.
    fn extend_bounds(&mut self, entries: &[EntryRef<'_>]) {
        if let Some(state) = self.states.last_mut()
            && let Some(first) = entries.first()
            && let Some(last) = entries.last()
        {
            let first_index = state.bounds.map_or(first.index, IndexRange::first);
            state.bounds = IndexRange::new(first_index, last.index);
        }
    }

    /// Records the `weight` of what was added to the pending frames at offset `start`. Writes the
    /// pending frames once they are large enough.
    fn end_frame(&mut self, start: usize, weight: usize) -> Result<(), Error> {
        let end = self.pending.bytes().len();
        let used_in_sector = end % SECTOR_BYTES;
        let is_within_sector = used_in_sector >= end - start;
        self.sector_weight = if used_in_sector == 0 {
            0
        } else if is_within_sector {
            self.sector_weight + weight
        } else {
            weight
        };
        // One write goes into one segment, so small segments need smaller writes to fill up.
        let enough = WRITE_BYTES.min(self.writer.segment_bytes() / 4);
        if end as u64 >= enough { self.write_pending() } else { Ok(()) }
    }

    /// Makes the next frame begin a sector.
    fn fill_sector(&mut self) {
        let end = self.pending.bytes().len();
        if !end.is_multiple_of(SECTOR_BYTES) {
            let header_end = end + FRAME_HEADER_BYTES;
            self.pending.filler(header_end.next_multiple_of(SECTOR_BYTES) - header_end);
        }
        self.sector_weight = 0;
    }

    /// Writes whole sectors, so that the next frames begin a sector in this segment or in the next.
    fn write_pending(&mut self) -> Result<(), Error> {
        if self.pending.is_empty() {
            return Ok(());
        }
        self.fill_sector();
        let frames = std::mem::replace(&mut self.pending, Payload::of_lone_frames(Vec::new()));
        let buffer = self.write(frames)?;
        if buffer.capacity() <= REUSABLE_BYTES_MAX {
            self.pending = Payload::of_lone_frames(buffer);
        }
        Ok(())
    }

    /// Writes frames with one call, and returns their buffer.
    fn write(&mut self, payload: Payload) -> Result<Vec<u8>, Error> {
        if let Some(failure) = &self.failure {
            return Err(failure.clone());
        }
        let bytes = payload.bytes().len() as u64;
        let fitting = (self.written_bytes / SEGMENT_DIVISOR).max(SEGMENT_BYTES_MIN);
        let limit = self.writer.segment_bytes().min(fitting);
        self.written_bytes += bytes;
        let mut tail = self.writer.tail();
        // The tail must not begin a segment by itself, because a filler has to come first.
        tail.segment_bytes = u64::MAX;
        let offset = tail.end.place.offset;
        let has_frames = offset > FRAMES_OFFSET;
        if has_frames && offset + bytes > limit {
            // After it has seen a filler in a segment, a replay knows that the bulk writer wrote it,
            // and indexes many small frames as one span (`SectionBuilder::has_filler`).
            let mut filler = Payload::of_lone_frames(Vec::new());
            filler.filler(SECTOR_BYTES - FRAME_HEADER_BYTES);
            tail.end_segment(&self.writer.syncs);
            self.write_at(&mut tail, filler)?;
        }
        self.write_at(&mut tail, payload)
    }

    /// Writes frames at `tail`, and returns their buffer.
    fn write_at(&mut self, tail: &mut Tail, payload: Payload) -> Result<Vec<u8>, Error> {
        // Nobody waits for this batch, so it needs no operation number.
        let batch = tail.add(payload, &self.writer.syncs, None);
        let (_, written) = self.writer.write(Duration::ZERO, std::slice::from_ref(&batch), false);
        let written = written.and_then(|()| self.sync_early(batch.bytes.len() as u64));
        if let Err(error) = written {
            self.failure = Some(error.clone());
            return Err(error);
        }
        Ok(Arc::into_inner(batch.bytes).unwrap_or_default())
    }

    /// Starts a background sync from time to time, so that [`BulkWriter::seal`] has less to sync.
    fn sync_early(&mut self, written_bytes: u64) -> Result<(), Error> {
        let Some(active) = &self.writer.active else { return Ok(()) };
        let file = Arc::clone(&active.file);
        // This sync is not needed for safety, because `seal` syncs every segment. But its error
        // must be reported, because a later sync may succeed although pages were lost.
        self.early_sync.after_write(written_bytes, move || Ok(file.sync()?))
    }

    /// Repeats the state of all groups in a base. Term and vote then survive the loss of either
    /// record. After damage, the base also tells a reader that its term and vote are the newest,
    /// and which entries are missing.
    fn write_base(&mut self) -> Result<(), Error> {
        let mut base = Payload::default();
        base.base(SegmentNo(1), self.group().0);
        let mut names = Vec::from_iter(&self.names);
        names.sort_unstable_by_key(|(_, group)| **group);
        for ((id, group), state) in names.into_iter().zip(std::mem::take(&mut self.states)) {
            base.state(*group, id, &state, &state.stable)?;
            base.bounds(*group, state.bounds);
        }
        // A base that is too large for the format is left out. The log is complete without it.
        if check_size(&base).is_ok() {
            self.write(base)?;
        }
        // The filler marks the end of the copy. Earlier releases need it too: they discard a base
        // whose entries are damaged, and keep its other groups only if a frame follows.
        let mut end = Payload::of_lone_frames(Vec::new());
        end.filler(0);
        self.write(end).map(drop)
    }

    /// Syncs everything, the directory included, and marks the store as closed.
    ///
    /// # Errors
    /// `Io`, `Poisoned`.
    pub fn seal(mut self) -> Result<BulkReport, Error> {
        self.write_pending()?;
        if !self.states.is_empty() {
            self.write_base()?;
        }
        self.early_sync.finish()?;
        self.writer.seal(Duration::ZERO, true)?;
        // The count starts with the anchor, the small file that lists the segments in use. The loop
        // adds the segments.
        let mut report =
            BulkReport { files: 1, bytes: self.writer.syncs.with_anchor(|anchor| anchor.size())? };
        for number in self.writer.files.segments()? {
            report.files += 1;
            report.bytes += self.writer.files.segment(number)?.size()?;
        }
        Ok(report)
    }
}

/// Refuses `entries` unless their indexes are consecutive and continue the group that has `state`.
fn check_consecutive(state: &LogState, entries: &[EntryRef<'_>]) -> Result<(), Refusal> {
    let last_compacted = state.compacted.map(|id| id.index);
    let mut previous = state.bounds.map(IndexRange::last).or(last_compacted);
    for entry in entries {
        if let Some(before) = previous
            && before.next() != Some(entry.index)
        {
            return Err(Refusal::NotConsecutive { before, found: entry.index });
        }
        previous = Some(entry.index);
    }
    Ok(())
}

/// The number of entries in a frame, and their weight.
struct FrameSize {
    count: usize,
    weight: usize,
}

/// How many of `entries` go into the next frame. A heavy entry gets a frame of its own.
fn next_frame(entries: &[EntryRef<'_>]) -> FrameSize {
    let mut frame = FrameSize { count: 0, weight: 0 };
    for entry in entries {
        let weight = frame.weight.saturating_add(content_len(entry)).saturating_add(ENTRY_WEIGHT);
        if frame.count > 0 && weight > FRAME_WEIGHT_MAX {
            break;
        }
        frame = FrameSize { count: frame.count + 1, weight };
    }
    frame
}
