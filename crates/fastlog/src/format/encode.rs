//! Encodes batches. A batch consists of records, and each record is one change to a Raft group. In
//! the file, the records are in frames: a small batch has one frame, a large one several.

use std::cell::Cell;
use std::fmt;

use crate::format::entry::{checked_len, content_len, count_fitting, put_entry};
use crate::format::frame::seal_frame;
use crate::format::gap::put_gaps;
use crate::format::wire::{put_string, put_varint};
use crate::format::{
    BasePart, ENTRY_CONTENT_MAX, FRAME_HEADER_BYTES, FRAME_PAYLOAD_TARGET, Frame, FrameType, Gap,
    GroupNo, Masked, Salt, SegmentNo, Sequence, TEXT_MAX,
};
use raftlog_model::{
    AsEntryRef, ByteOrder, Candidate, Entry, EntryRef, GroupId, HardState, IndexRange, LogId,
    LogIndex, LogState, SnapshotNote, StableMap, StableValue, Vote,
};

// Record types. `Op` in `decode.rs` describes them.
pub(super) const ENTRIES: u8 = 1;
pub(super) const TRUNCATION: u8 = 2;
pub(super) const COMPACTION: u8 = 3;
pub(super) const SNAPSHOT_MARKER: u8 = 4;
pub(super) const SNAPSHOT_NOTE: u8 = 5;
pub(super) const HARD_STATE: u8 = 6;
pub(super) const STABLE_PUT: u8 = 7;
pub(super) const STABLE_DELETE: u8 = 8;
pub(super) const GROUP: u8 = 9;
pub(super) const GROUP_REMOVAL: u8 = 10;
pub(super) const BASE: u8 = 11;
pub(super) const BOUNDS: u8 = 12;
// `AnyRecord` describes these.
pub(super) const COPY: u8 = 13;
pub(super) const BASE_PART: u8 = 14;
pub(super) const GAPS: u8 = 15;

/// Size of a record header: the type and the body length.
pub(super) const RECORD_HEADER_BYTES: usize = 5;

// Flags of a hard state record.
pub(super) const HAS_TERM: u8 = 1;
pub(super) const HAS_COMMIT: u8 = 1 << 1;
pub(super) const HAS_VOTE: u8 = 1 << 2;
pub(super) const HAS_VOTE_TERM: u8 = 1 << 3;
/// The candidate of the vote is a number.
pub(super) const HAS_VOTE_ID: u8 = 1 << 4;
/// The candidate of the vote is a byte string.
pub(super) const HAS_VOTE_BYTES: u8 = 1 << 5;

// Flags of a group record.
pub(super) const GROUP_HAS_NAME: u8 = 1;
pub(super) const GROUP_HAS_SCHEMA: u8 = 1 << 1;

/// Something that the format cannot hold.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct TooLarge {
    /// What is too large.
    pub what: &'static str,
    /// Its length in bytes, or the number of nanoseconds if `what` is [`TooLarge::NANOSECONDS`].
    pub len: usize,
    /// The largest allowed value of `len`.
    pub limit: usize,
}

impl TooLarge {
    /// The value of `what` for an append time whose nanoseconds are a second or more.
    pub const NANOSECONDS: &'static str = "nanoseconds";
}

impl fmt::Display for TooLarge {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let TooLarge { what, len, limit } = self;
        match *what {
            TooLarge::NANOSECONDS => {
                write!(f, "an append time has {len} {what}, but the limit is {limit}")
            }
            what => write!(f, "{what} has {len} bytes, but the limit is {limit}"),
        }
    }
}

/// Approximate encoded size of an entry without its contents. Used with [`RECORD_OVERHEAD_BYTES`]
/// to size a batch's buffer in one allocation.
const ENTRY_HEAD_BYTES: usize = 16;
/// Minimum encoded size of an entry that has a payload, without its contents.
const ENTRY_HEAD_BYTES_MIN: usize = 3;
/// A frame of copies ends when it has this size, and a larger entry gets its own frame. The frames
/// are small because reading one entry verifies its whole frame, and a bad sector destroys the
/// whole frame. At this size, the headers take about 1 % of the space.
const COPY_FRAME_BYTES: usize = 4 << 10;
/// Approximate size of a frame header plus one record header.
const RECORD_OVERHEAD_BYTES: usize = FRAME_HEADER_BYTES + 32;
/// Approximate size of the record of a hard state, which often follows entries.
const HARD_STATE_BYTES: usize = 32;

/// The header fields that chain a frame to the log before it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Chain {
    /// Sequence of the next frame.
    pub next: Sequence,
    /// Checksum of the frame before it.
    pub previous: Masked,
    /// Highest sequence known to be durable.
    pub sync_point: Sequence,
}

thread_local! {
    /// The buffer of a written batch, kept for this thread's next batch. Reuse is faster than
    /// allocating, because the kernel zeroes every new page.
    static REUSABLE: Cell<Vec<u8>> = const { Cell::new(Vec::new()) };
}
/// Maximum size of the buffer that a thread keeps for its next batch.
pub(crate) const REUSABLE_BYTES_MAX: usize = 8 << 20;
/// A buffer is reused only if it is at most twice the size of the new batch. For this comparison, a
/// batch smaller than this number of bytes is treated as having this size.
const REUSABLE_BYTES_MIN: usize = 512;

/// Keeps the buffer of a written batch for the next batch of this thread, unless the thread already
/// has a larger one.
pub(crate) fn keep_for_reuse(mut bytes: Vec<u8>) {
    if bytes.capacity() <= REUSABLE_BYTES_MAX {
        bytes.clear();
        // This fails only while the thread is exiting, and then the buffer is simply freed.
        let _kept = REUSABLE.try_with(|reusable| {
            let kept = reusable.take();
            reusable.set(if kept.capacity() > bytes.capacity() { kept } else { bytes });
        });
    }
}

/// An encoded batch as it will be in the file: frames back to back, each with room for its
/// header. [`Payload::seal`] completes the headers once the position of the batch in the log is
/// known.
#[derive(Clone, Debug, Default)]
pub struct Payload {
    bytes: Vec<u8>,
    /// Where each frame except the first begins. Most batches have only one frame.
    later_starts: Vec<usize>,
    /// Whether each frame is a batch of its own, or a filler. See [`Payload::of_lone_frames`].
    has_lone_frames: bool,
}

impl Payload {
    /// Whether there are no records.
    pub(crate) fn is_empty(&self) -> bool {
        self.bytes.is_empty()
    }

    /// The frames. Before [`Payload::seal`], their headers are zeros.
    pub fn bytes(&self) -> &[u8] {
        &self.bytes
    }

    /// The frames, and the offset of each frame except the first.
    pub(crate) fn into_parts(self) -> (Vec<u8>, Vec<usize>) {
        (self.bytes, self.later_starts)
    }

    /// An empty payload that reuses allocated memory.
    pub(crate) fn in_memory_of(mut bytes: Vec<u8>, mut later_starts: Vec<usize>) -> Payload {
        bytes.clear();
        later_starts.clear();
        Payload { bytes, later_starts, has_lone_frames: false }
    }

    /// An empty payload in the memory of `bytes`. Its frames are written together, but each is a
    /// batch of its own, so that a reader can use it if its neighbour is damaged.
    pub(crate) fn of_lone_frames(bytes: Vec<u8>) -> Payload {
        Payload { has_lone_frames: true, ..Payload::in_memory_of(bytes, Vec::new()) }
    }

    /// Adds a lone frame with one record of consecutive entries. Adds nothing if it fails.
    pub(crate) fn lone_entries(
        &mut self,
        group: GroupNo,
        entries: &[EntryRef<'_>],
    ) -> Result<(), TooLarge> {
        let Some(first) = entries.first() else { return Ok(()) };
        self.reserve(entries)?;
        self.begin_frame();
        self.record(ENTRIES, group, |out| put_entries(out, first.index, entries));
        Ok(())
    }

    /// The records of each frame.
    pub(crate) fn records_of_frames(&self) -> impl Iterator<Item = &[u8]> {
        let later_starts = self.later_starts.iter().copied();
        let starts = std::iter::once(0).chain(later_starts.clone());
        let ends = later_starts.chain([self.bytes.len()]);
        starts.zip(ends).filter_map(|(start, end)| self.bytes.get(start + FRAME_HEADER_BYTES..end))
    }

    /// Adds the frames of `other`.
    pub(crate) fn add_frames_of(&mut self, other: &Payload) {
        if other.is_empty() {
            return;
        }
        let start = self.bytes.len();
        if start > 0 {
            self.later_starts.push(start);
        }
        self.later_starts.extend(other.later_starts.iter().map(|later| start + later));
        self.bytes.extend_from_slice(&other.bytes);
    }

    /// Adds a filler with `zeros` bytes after its header to the lone frames.
    pub(crate) fn filler(&mut self, zeros: usize) {
        self.begin_frame();
        self.bytes.resize(self.bytes.len() + zeros, 0);
    }

    /// Completes the headers of frames that continue `chain`. Returns the chain after them.
    pub fn seal(&mut self, mut chain: Chain, salt: Salt) -> Chain {
        let mut rest = self.bytes.as_mut_slice();
        let mut start = 0;
        let mut later_starts = self.later_starts.iter();
        for part in 1.. {
            if rest.is_empty() {
                break;
            }
            let next_start = later_starts.next();
            let len = next_start.map_or(rest.len(), |next| (next - start).min(rest.len()));
            let (frame, later) = rest.split_at_mut(len);
            let kind = if self.has_lone_frames {
                lone_frame_type(frame)
            } else if next_start.is_some() {
                FrameType::Part
            } else {
                FrameType::Batch
            };
            let header = Frame {
                kind,
                part: if self.has_lone_frames { 1 } else { part },
                sequence: chain.next,
                previous: chain.previous,
                sync_point: chain.sync_point,
                checksum: Masked(0),
                payload_len: 0,
            };
            chain.previous = seal_frame(frame, &header, salt);
            chain.next = chain.next.next();
            rest = later;
            start += len;
        }
        chain
    }

    /// Adds entries with consecutive indexes. On replay they replace all of the group's entries
    /// from the first new index on.
    ///
    /// # Errors
    /// When the format cannot store one of the entries. Nothing is added in that case.
    pub fn entries(&mut self, group: GroupNo, entries: &[Entry]) -> Result<(), TooLarge> {
        self.any_entries(group, entries)
    }

    pub(crate) fn any_entries(
        &mut self,
        group: GroupNo,
        entries: &[impl AsEntryRef],
    ) -> Result<(), TooLarge> {
        let content_bytes = self.reserve(entries)?;
        let mut rest = entries;
        while let Some(first) = rest.first() {
            let room = FRAME_PAYLOAD_TARGET.saturating_sub(self.open_frame());
            let count = if content_bytes <= room { rest.len() } else { count_fitting(rest, room) };
            let (now, later) = rest.split_at(count);
            self.record(ENTRIES, group, |out| put_entries(out, first.as_entry_ref().index, now));
            rest = later;
        }
        Ok(())
    }

    /// Adds records that repeat consecutive entries of the log, in small frames.
    pub(crate) fn copy(&mut self, group: GroupNo, entries: &[Entry]) {
        let bytes = |entry: &Entry| content_len(entry) + ENTRY_HEAD_BYTES_MIN;
        let mut rest = entries;
        while let Some(first) = rest.first() {
            let mut used = self.open_frame();
            let is_full = used >= COPY_FRAME_BYTES;
            let needs_own_frame = used > 0 && bytes(first) >= COPY_FRAME_BYTES;
            if is_full || needs_own_frame {
                self.begin_frame();
                used = 0;
            }
            let fits_in_frame = |entry: &&Entry| {
                let has_room = used < COPY_FRAME_BYTES;
                used += bytes(entry);
                has_room && bytes(entry) < COPY_FRAME_BYTES
            };
            let count = rest.iter().take_while(fits_in_frame).count().max(1);
            let (now, later) = rest.split_at(count);
            self.record(COPY, group, |out| put_entries(out, first.index, now));
            rest = later;
        }
    }

    /// Checks the entries and allocates memory for them. Returns the length of their contents.
    #[inline(always)]
    fn reserve(&mut self, entries: &[impl AsEntryRef]) -> Result<usize, TooLarge> {
        let mut content_bytes = 0usize;
        for entry in entries {
            content_bytes = content_bytes.saturating_add(checked_len(&entry.as_entry_ref())?);
        }
        // Allow for two records per frame: one with the entries that fit below the frame's target
        // size, and one with the entry that crosses that size.
        let frames = (content_bytes / FRAME_PAYLOAD_TARGET).saturating_mul(2) + 1;
        let head_bytes = entries.len().saturating_mul(ENTRY_HEAD_BYTES);
        let head_bytes = head_bytes.saturating_add(frames.saturating_mul(RECORD_OVERHEAD_BYTES));
        let needed = content_bytes.saturating_add(head_bytes).saturating_add(HARD_STATE_BYTES);
        if self.bytes.capacity() == 0 {
            let reusable = REUSABLE.try_with(Cell::take).unwrap_or_default();
            // A small batch must not tie up a large buffer while it is queued.
            if reusable.capacity() / 2 <= needed.max(REUSABLE_BYTES_MIN) {
                self.bytes = reusable;
            }
        }
        // If this fails, the memory is allocated while the entries are added.
        let _reserved = self.bytes.try_reserve(needed);
        Ok(content_bytes)
    }

    /// Adds a record that removes all entries from `first_removed` on.
    pub fn truncation(&mut self, group: GroupNo, first_removed: LogIndex) {
        self.record(TRUNCATION, group, |out| put_varint(out, first_removed.0));
    }

    /// Adds a record that removes all entries up to and including `through`. The log then starts
    /// after it.
    pub fn compaction(&mut self, group: GroupNo, through: LogId) {
        self.record(COMPACTION, group, |out| put_id(out, through));
    }

    /// Adds a snapshot, and removes all entries that it covers.
    pub fn snapshot_marker(
        &mut self,
        group: GroupNo,
        snapshot: &SnapshotNote,
    ) -> Result<(), TooLarge> {
        self.snapshot(SNAPSHOT_MARKER, group, snapshot)
    }

    /// Adds a snapshot, but removes no entries.
    pub fn snapshot_note(
        &mut self,
        group: GroupNo,
        snapshot: &SnapshotNote,
    ) -> Result<(), TooLarge> {
        self.snapshot(SNAPSHOT_NOTE, group, snapshot)
    }

    fn snapshot(
        &mut self,
        record_type: u8,
        group: GroupNo,
        snapshot: &SnapshotNote,
    ) -> Result<(), TooLarge> {
        check_snapshot(snapshot)?;
        let id = snapshot.id.as_deref().unwrap_or_default();
        self.record(record_type, group, |out| {
            put_id(out, LogId { index: snapshot.index, term: snapshot.term });
            out.push(u8::from(snapshot.id.is_some()));
            put_string(out, id.as_bytes());
            put_string(out, &snapshot.note);
        });
        Ok(())
    }

    /// Replaces term, vote and commit index.
    pub fn hard_state(&mut self, group: GroupNo, hard: &HardState) -> Result<(), TooLarge> {
        let vote = hard.vote.as_ref();
        let candidate = vote.and_then(|vote| vote.candidate.as_ref());
        check_candidate(vote)?;
        let vote_term = vote.and_then(|vote| vote.term);
        let flag = |set: bool, flag: u8| if set { flag } else { 0 };
        let flags = flag(hard.term.is_some(), HAS_TERM)
            | flag(hard.commit.is_some(), HAS_COMMIT)
            | flag(vote.is_some(), HAS_VOTE)
            | flag(vote_term.is_some(), HAS_VOTE_TERM)
            | flag(matches!(candidate, Some(Candidate::Id(_))), HAS_VOTE_ID)
            | flag(matches!(candidate, Some(Candidate::Bytes(_))), HAS_VOTE_BYTES);
        self.record(HARD_STATE, group, |out| {
            out.push(flags);
            if let Some(term) = hard.term {
                put_varint(out, term.0);
            }
            if let Some(commit) = hard.commit {
                put_varint(out, commit.0);
            }
            if let Some(term) = vote_term {
                put_varint(out, term.0);
            }
            match candidate {
                Some(Candidate::Id(id)) => put_varint(out, *id),
                Some(Candidate::Bytes(bytes)) => put_string(out, bytes),
                None => {}
            }
        });
        Ok(())
    }

    /// Sets a stable key.
    pub fn stable_put(
        &mut self,
        group: GroupNo,
        key: &[u8],
        value: &StableValue,
    ) -> Result<(), TooLarge> {
        check("stable key", key.len(), TEXT_MAX)?;
        check("stable value", value.bytes.len(), ENTRY_CONTENT_MAX)?;
        if self.is_empty() {
            self.bytes.reserve(RECORD_OVERHEAD_BYTES + key.len() + value.bytes.len());
        }
        self.record(STABLE_PUT, group, |out| {
            out.push(match value.integer {
                None => 0,
                Some(ByteOrder::Big) => 1,
                Some(ByteOrder::Little) => 2,
            });
            put_string(out, key);
            put_string(out, &value.bytes);
        });
        Ok(())
    }

    /// Removes a stable key.
    pub fn stable_delete(&mut self, group: GroupNo, key: &[u8]) -> Result<(), TooLarge> {
        check("stable key", key.len(), TEXT_MAX)?;
        self.record(STABLE_DELETE, group, |out| put_string(out, key));
        Ok(())
    }

    /// Defines the group with this number. Replaces an earlier definition.
    pub fn group(
        &mut self,
        group: GroupNo,
        id: &GroupId,
        schema: Option<&str>,
        note: &[u8],
    ) -> Result<(), TooLarge> {
        let name = id.name().unwrap_or_default();
        check("group name", name.len(), TEXT_MAX)?;
        check("schema", schema.unwrap_or_default().len(), TEXT_MAX)?;
        check("group note", note.len(), ENTRY_CONTENT_MAX)?;
        let name_flag = if id.name().is_some() { GROUP_HAS_NAME } else { 0 };
        let schema_flag = if schema.is_some() { GROUP_HAS_SCHEMA } else { 0 };
        self.record(GROUP, group, |out| {
            out.push(name_flag | schema_flag);
            put_string(out, name.as_bytes());
            put_string(out, schema.unwrap_or_default().as_bytes());
            put_string(out, note);
        });
        Ok(())
    }

    /// Removes a group and all its data. Its number is not used again.
    pub fn group_removal(&mut self, group: GroupNo) {
        self.record(GROUP_REMOVAL, group, |_| {});
    }

    /// Adds a group's whole state except its entries. The stable keys are taken from `stable`, not
    /// from `state`.
    pub(crate) fn state(
        &mut self,
        group: GroupNo,
        id: &GroupId,
        state: &LogState,
        stable: &StableMap,
    ) -> Result<(), TooLarge> {
        self.group(group, id, state.schema.as_deref(), &state.note)?;
        self.raft_state(group, state)?;
        stable.iter().try_for_each(|(key, value)| self.stable_put(group, key, value))
    }

    /// Adds a group's last compacted entry, its snapshot and its hard state.
    pub(crate) fn raft_state(&mut self, group: GroupNo, state: &LogState) -> Result<(), TooLarge> {
        if let Some(through) = state.compacted {
            self.compaction(group, through);
        }
        if let Some(snapshot) = &state.snapshot {
            self.snapshot_note(group, snapshot)?;
        }
        if state.hard != HardState::default() {
            self.hard_state(group, &state.hard)?;
        }
        Ok(())
    }

    /// Begins a base, a batch with the state of every group. After it, the log needs no segments
    /// before `oldest_needed`. `groups` is the number of groups whose state follows.
    pub fn base(&mut self, oldest_needed: SegmentNo, groups: u32) {
        self.record(BASE, GroupNo(0), |out| {
            put_varint(out, oldest_needed.0);
            put_varint(out, u64::from(groups));
        });
    }

    /// Begins a part of a base that is too large for one batch.
    pub(crate) fn base_part(&mut self, part: BasePart) {
        self.record(BASE_PART, GroupNo(0), |out| {
            put_varint(out, part.oldest_needed.0);
            put_varint(out, part.number);
            out.push(u8::from(part.is_last));
        });
    }

    /// Lists the gaps of a base, if there are any. Must be the second record of the base.
    pub(crate) fn gaps(&mut self, gaps: &[Gap]) {
        if !gaps.is_empty() {
            self.record(GAPS, GroupNo(0), |out| put_gaps(out, gaps));
        }
    }

    /// Adds a group's index range to a base. `bounds` is `None` if the group has no entries.
    pub fn bounds(&mut self, group: GroupNo, bounds: Option<IndexRange>) {
        self.record(BOUNDS, group, |out| {
            out.push(u8::from(bounds.is_some()));
            if let Some(bounds) = bounds {
                put_varint(out, bounds.first().0);
                put_varint(out, bounds.last().0);
            }
        });
    }

    /// Begins a new frame if there is none or the current one is full. Returns the length of the
    /// current frame's payload.
    #[inline(always)]
    fn open_frame(&mut self) -> usize {
        let payload_len = |payload: &Payload| {
            let start = payload.later_starts.last().copied().unwrap_or_default();
            payload.bytes.len().checked_sub(start + FRAME_HEADER_BYTES)
        };
        if payload_len(self).is_none_or(|len| len >= FRAME_PAYLOAD_TARGET) {
            self.begin_frame();
        }
        payload_len(self).unwrap_or_default()
    }

    fn begin_frame(&mut self) {
        if self.bytes.is_empty() {
            // A small record then needs no second allocation.
            self.bytes.reserve(RECORD_OVERHEAD_BYTES);
        } else {
            self.later_starts.push(self.bytes.len());
        }
        self.bytes.extend_from_slice(&[0; FRAME_HEADER_BYTES]);
    }

    /// Adds a record. `body` writes its fields after the group number.
    fn record(&mut self, record_type: u8, group: GroupNo, body: impl FnOnce(&mut Vec<u8>)) {
        self.open_frame();
        let start = self.bytes.len();
        self.bytes.extend_from_slice(&[record_type, 0, 0, 0, 0]);
        put_varint(&mut self.bytes, u64::from(group.0));
        body(&mut self.bytes);
        let len = self.bytes.len() - start - RECORD_HEADER_BYTES;
        let len = u32::try_from(len).unwrap_or(u32::MAX);
        if let Some(room) = self.bytes.get_mut(start + 1..start + RECORD_HEADER_BYTES) {
            room.copy_from_slice(&len.to_le_bytes());
        }
    }
}

/// A lone frame is a filler if it has no records. No record has the type 0, so the first byte of
/// the payload shows this.
fn lone_frame_type(frame: &[u8]) -> FrameType {
    match frame.get(FRAME_HEADER_BYTES) {
        None | Some(0) => FrameType::Filler,
        Some(_) => FrameType::Batch,
    }
}

#[inline(always)]
fn put_entries(out: &mut Vec<u8>, first: LogIndex, entries: &[impl AsEntryRef]) {
    put_varint(out, entries.len() as u64);
    put_varint(out, first.0);
    let mut previous = None;
    for entry in entries {
        let entry = entry.as_entry_ref();
        put_entry(out, &entry, previous);
        previous = Some(entry.term);
    }
}

fn put_id(out: &mut Vec<u8>, id: LogId) {
    put_varint(out, id.index.0);
    put_varint(out, id.term.0);
}

/// Checks that the format can hold the id and the note of `snapshot`.
pub(crate) fn check_snapshot(snapshot: &SnapshotNote) -> Result<(), TooLarge> {
    check("snapshot id", snapshot.id.as_deref().map_or(0, str::len), TEXT_MAX)?;
    check("snapshot note", snapshot.note.len(), ENTRY_CONTENT_MAX)
}

/// Checks that the format can hold the candidate of `vote`. Returns its length if it is a string.
pub(crate) fn check_candidate(vote: Option<&Vote>) -> Result<usize, TooLarge> {
    let Some(Vote { candidate: Some(Candidate::Bytes(bytes)), .. }) = vote else { return Ok(0) };
    check("candidate", bytes.len(), TEXT_MAX)?;
    Ok(bytes.len())
}

fn check(what: &'static str, len: usize, limit: usize) -> Result<(), TooLarge> {
    if len > limit { Err(TooLarge { what, len, limit }) } else { Ok(()) }
}
