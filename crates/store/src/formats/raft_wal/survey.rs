//! Reads a segment of a hashicorp/raft-wal log once from beginning to end. It verifies every batch,
//! decodes the metadata of every entry, and keeps a summary: the [`Survey`].

use std::ops::{ControlFlow, Range};

use crate::api::{HeadPiece, LocatedHead, StoreError, indexes};
use crate::codec::{kind_of, usual_wal_head, wal_head};
use crate::formats::raft_wal::format::{
    FRAME_HEAD_BYTES, HEADER_BYTES, OFFSET_BYTES, PAYLOAD_BYTES_MAX,
};
use crate::formats::raft_wal::frames::{
    Batch, End, EntryFrame, Frames, IndexFrame, Position, Stop,
};
use crate::formats::raft_wal::segment::{HeaderState, Segment};
use crate::formats::raft_wal::tail;
use crate::io::window::{Source, Window};
use raftlog_model::bytes::crc32c_resumed;
use raftlog_model::{Code, EntryHead, FaultKind, Finding, HeadRun, IndexRange, LogIndex};

/// A batch gets a mark in the sparse index if it is at least this many entries after the previous
/// mark.
const MARK_ENTRIES: u64 = 256;
/// A batch also gets a mark if it is at least this many bytes after the previous mark.
const MARK_BYTES: u64 = 256 << 10;
/// Maximum number of [`Piece`]s cached per segment. A segment with more pieces is read again
/// whenever its entries are needed.
const PIECES_MAX: usize = 16 << 10;
/// Maximum number of individually reported faults per segment.
const FAULTS_MAX: usize = 4 << 10;
/// After this many [`Gap`]s, reading a segment stops at the next damage that hides a batch's start.
const GAPS_MAX: usize = 1 << 10;
/// Read budget of the search for batches after damage, as a multiple of the file size.
const SEARCH_READS_MAX: u64 = 4;

/// The metadata of one entry or of a run of entries, or the fault that makes them unreadable.
pub type Piece = Result<HeadPiece, Box<Finding>>;

/// Damage that hides where the next batch begins, although later batches can be read.
pub struct Gap {
    pub fault: Finding,
    /// The end of the last batch before the damage, where another batch should begin.
    pub before: Position,
    /// Where the next readable batch begins.
    pub next: Position,
}

/// What a segment contains up to its last valid batch.
#[derive(Default)]
pub struct Survey {
    /// End of the last valid batch.
    pub end: u64,
    /// Number of entries, including deleted ones.
    pub entries: u64,
    pub batches: u64,
    /// Number of entries that are not deleted, including damaged ones.
    pub live_entries: u64,
    /// Total size of the encoded payloads of undamaged live entries.
    pub live_bytes: u64,
    /// A sparse index: the positions of some of the batches, in ascending order.
    marks: Vec<Position>,
    /// The live entries, and the damage between them; `None` if there are more than [`PIECES_MAX`]
    /// pieces.
    pub pieces: Option<Vec<Piece>>,
    pub gaps: Vec<Gap>,
    pub faults: Vec<Finding>,
    /// In the tail (the last segment), the bytes written after the last valid batch. raft-wal
    /// discards them.
    pub torn: Range<u64>,
    /// Whether the file has only a header. raftlog writes an empty log in this form.
    pub has_only_header: bool,
}

impl Survey {
    /// The last index in the file, given that the first is `base`.
    pub fn last(&self, base: u64) -> Option<u64> {
        base.checked_add(self.entries)?.checked_sub(1).filter(|last| *last >= base)
    }

    /// The last mark at or before the entry at this zero-based position in the file.
    pub fn batch_before(&self, ordinal: u64) -> Position {
        let count = self.marks.partition_point(|mark| mark.ordinal <= ordinal);
        self.marks.get(..count).and_then(<[_]>::last).copied().unwrap_or_default()
    }

    /// The gap after the batches that end at `end`; `None` if no further batch can be read.
    pub fn gap_after(&self, end: u64) -> Option<&Gap> {
        self.gaps.iter().find(|gap| gap.next.offset > end)
    }
}

/// Adds a piece. A run that continues the previous run is merged into it.
#[inline]
fn push(pieces: &mut Option<Vec<Piece>>, piece: Piece) {
    let Some(list) = pieces else { return };
    if let (Some(Ok(HeadPiece::Run(last))), Ok(HeadPiece::Run(run))) = (list.last_mut(), &piece)
        && last.join(run)
    {
        return;
    }
    match list.len() < PIECES_MAX {
        true => list.push(piece),
        false => *pieces = None,
    }
}

/// Reads all of `segment`. `progress` is called with the number of bytes read so far. Returns
/// `None` if `progress` asks to stop.
pub fn survey(
    segment: &Segment,
    progress: &mut dyn FnMut(u64) -> ControlFlow<()>,
) -> Result<Option<Survey>, StoreError> {
    let mut found = Survey { pieces: Some(Vec::new()), ..Survey::default() };
    let Some(file) = &segment.file else {
        let fault = segment.missing_file_fault();
        if !segment.is_tail() {
            push(&mut found.pieces, Err(Box::new(fault.clone())));
        }
        found.faults.push(fault);
        return Ok(Some(found));
    };
    let header = segment.header(file)?;
    if let HeaderState::OtherSegment(fault) = header {
        found.faults.push((*fault).clone());
        push(&mut found.pieces, Err(Box::new(fault.at_index(LogIndex(segment.first_live())))));
        return Ok(Some(found));
    }
    let budget = file.size_bytes.saturating_mul(SEARCH_READS_MAX);
    let mut surveyor =
        Surveyor { segment, file, found, offsets_checksum: 0, budget, more_faults: 0 };
    let mut frames = Frames::new(file);
    while let Some((last, end)) = surveyor.read_batches(&mut frames, progress)? {
        let more_batches_follow = match end {
            Some(end) if segment.is_tail() => {
                surveyor.end_tail(&mut frames, (last, end), &header)?
            }
            end => surveyor.end_sealed(&mut frames, (last, end))?,
        };
        if more_batches_follow {
            continue;
        }
        let Surveyor { mut found, more_faults, .. } = surveyor;
        if let HeaderState::Damaged(fault) = header
            && (found.batches > 0 || !segment.is_tail())
        {
            found.faults.insert(0, *fault);
        }
        if more_faults > 0 {
            let words = format!("{more_faults} more damaged batches in this segment");
            found.faults.push(Finding::note(Code::DAMAGE, words).at(segment.place(0, found.end)));
        }
        return Ok(Some(found));
    }
    Ok(None)
}

struct Surveyor<'s> {
    segment: &'s Segment,
    file: &'s Source,
    found: Survey,
    /// The checksum of all entry offsets. The index frame of the segment must contain the same
    /// offsets.
    offsets_checksum: u32,
    /// How many bytes may still be read to find batches after damage.
    budget: u64,
    /// Number of faults beyond the first [`FAULTS_MAX`].
    more_faults: u64,
}

/// A batch with its live entries.
struct ReadBatch {
    batch: Batch,
    pieces: Option<Vec<Piece>>,
    live_entries: u64,
    /// Total size of the payloads of the live entries.
    live_bytes: u64,
}

impl Surveyor<'_> {
    /// Reads all batches, and adds all but the last one to the survey. Returns the last batch, if
    /// there is one, so that the caller can decide whether to keep it. Also returns an [`End`] that
    /// describes why reading stopped. The `End` is absent if the index frame ends the segment.
    /// Returns `None` if `progress` asks to stop.
    #[allow(clippy::type_complexity)]
    fn read_batches(
        &mut self,
        frames: &mut Frames<'_>,
        progress: &mut dyn FnMut(u64) -> ControlFlow<()>,
    ) -> Result<Option<(Option<ReadBatch>, Option<End>)>, StoreError> {
        let (segment, file) = (self.segment, self.file);
        let mut last: Option<ReadBatch> = None;
        loop {
            let (mut pieces, mut live_entries, mut live_bytes) = (Some(Vec::new()), 0, 0u64);
            let read = frames.next(|window, frame| {
                // If an offset does not fit into 32 bits, `check_index` will report it.
                let offset = frame.payload_at.saturating_sub(FRAME_HEAD_BYTES);
                let offset = u32::try_from(offset).unwrap_or(u32::MAX);
                self.offsets_checksum =
                    crc32c_resumed(self.offsets_checksum, &offset.to_le_bytes());
                let index = segment.index_of(frame.ordinal);
                if index >= segment.min && segment.max.is_none_or(|max| index <= max) {
                    push(&mut pieces, decode_piece(window, file, frame, LogIndex(index))?);
                    live_entries += 1;
                    live_bytes = live_bytes.saturating_add(frame.payload_bytes.into());
                }
                Ok(())
            })?;
            let batch = match read {
                Ok(batch) => batch,
                Err(end) => return Ok(Some((last, Some(end)))),
            };
            if let Some(previous) = last.take() {
                self.accept(previous);
            }
            if progress(batch.end()).is_break() {
                return Ok(None);
            }
            if let Some(index) = batch.index {
                self.check_index(frames, &batch, index)?;
            }
            last = Some(ReadBatch { batch, pieces, live_entries, live_bytes });
            // The index frame ends a sealed segment. Anything after it is from an older write.
            if batch.index.is_some() && !segment.is_tail() && segment.index_start != 0 {
                return Ok(Some((last, None)));
            }
        }
    }

    /// Adds a batch to the log, whether or not it is damaged.
    fn accept(&mut self, read: ReadBatch) {
        let (batch, found) = (read.batch, &mut self.found);
        let is_far = found.marks.last().is_none_or(|mark| {
            batch.first_ordinal.saturating_sub(mark.ordinal) >= MARK_ENTRIES
                || batch.start.saturating_sub(mark.offset) >= MARK_BYTES
        });
        if is_far {
            found.marks.push(Position { offset: batch.start, ordinal: batch.first_ordinal });
        }
        found.batches += 1;
        (found.end, found.entries) = (batch.end(), batch.next_ordinal());
        found.live_entries = found.live_entries.saturating_add(read.live_entries);
        if !batch.is_sound() {
            let fault = batch_fault(self.segment, self.file, &batch);
            if read.live_entries > 0 {
                push(&mut found.pieces, Err(Box::new(fault.clone())));
            }
            return self.add_fault(fault);
        }
        found.live_bytes = found.live_bytes.saturating_add(read.live_bytes);
        match read.pieces {
            Some(pieces) => {
                pieces.into_iter().for_each(|piece| push(&mut found.pieces, piece));
            }
            None => found.pieces = None,
        }
    }

    fn add_fault(&mut self, fault: Finding) {
        match self.found.faults.len() < FAULTS_MAX {
            true => self.found.faults.push(fault),
            false => self.more_faults += 1,
        }
    }

    /// Compares an index frame with the real offsets of the entries.
    fn check_index(
        &mut self,
        frames: &mut Frames<'_>,
        batch: &Batch,
        index: IndexFrame,
    ) -> Result<(), StoreError> {
        // The offsets of entries in a gap are not known.
        if !batch.is_sound() || !self.found.gaps.is_empty() {
            return Ok(());
        }
        let listed_bytes = batch.next_ordinal().saturating_mul(OFFSET_BYTES);
        let end = index.at.saturating_add(listed_bytes.min(index.len_bytes.into()));
        let has_right_offsets = frames.checksum(index.at, end)? == self.offsets_checksum;
        if !has_right_offsets || u64::from(index.len_bytes) != listed_bytes {
            let found = "the segment's index has wrong offsets: raft-wal reads wrong \
                         entries, or none";
            self.add_misread(found.to_owned(), index.at, index.len_bytes.into());
        }
        Ok(())
    }

    /// Adds a fault for data that raft-wal refuses or misreads (R121).
    fn add_misread(&mut self, found: String, offset_bytes: u64, len_bytes: u64) {
        self.add_fault(
            Finding::note(Code::REFUSED_DATA, found)
                .at(self.segment.place(offset_bytes, len_bytes)),
        );
    }

    /// Checks the end of a sealed segment. If it is damaged but more batches follow, moves `frames`
    /// to them and returns true.
    fn end_sealed(
        &mut self,
        frames: &mut Frames<'_>,
        (last, end): (Option<ReadBatch>, Option<End>),
    ) -> Result<bool, StoreError> {
        let max = self.segment.max.unwrap_or_default();
        let mut index = None;
        if let Some(last) = last {
            index = last.batch.index.filter(|_| last.batch.is_sound());
            // After a crash, raft-wal may have left a damaged batch after the last live index. Such
            // a batch holds no live entry, so it is ignored.
            if last.batch.is_sound() || self.segment.index_of(last.batch.first_ordinal) <= max {
                self.accept(last);
            }
        }
        let last = self.found.last(self.segment.name.base);
        if last.is_none_or(|last| last < max) {
            let next = self.segment.index_of(self.found.entries);
            if let Some(end) = &end {
                let from = (self.found.end, next);
                let rest = tail::examine_rest(frames, self.segment, from, end, &mut self.budget)?;
                if let Some(undamaged) = rest.undamaged {
                    self.skip_damage(frames, undamaged);
                    return Ok(true);
                }
            }
            let next = LogIndex(next.max(self.segment.min));
            let fault = self.missing_end(last, max, end).at_index(next);
            push(&mut self.found.pieces, Err(Box::new(fault.clone())));
            self.add_fault(fault);
            return Ok(false);
        }
        let start = self.segment.index_start;
        // `start` is 0 if the metadata does not say where the index frame begins. That fault is
        // reported elsewhere, when the list of segments is read.
        if start == 0 || index.is_some_and(|index| index.at == start) {
            return Ok(false);
        }
        let real =
            index.map_or("there is none".to_owned(), |index| format!("it begins at {}", index.at));
        let found = format!(
            "the metadata places the segment's index at offset {start}, but {real}: raft-wal \
             reads wrong entries, or none"
        );
        self.add_misread(found, start, 0);
        Ok(false)
    }

    /// Adds a fault and a [`Gap`] for the damage that precedes the `undamaged` entries. The first
    /// batch of these entries begins at `start`. Moves `frames` to that batch.
    fn skip_damage(&mut self, frames: &mut Frames<'_>, (start, undamaged): (u64, IndexRange)) {
        let segment = self.segment;
        let before = Position { offset: self.found.end, ordinal: self.found.entries };
        let ordinal = undamaged.first().0.saturating_sub(segment.name.base);
        let next = Position { offset: start, ordinal };
        let first = segment.index_of(before.ordinal).max(segment.min);
        let lost = undamaged.first().previous().and_then(|last| indexes(first, last.0));
        let warning = match segment.is_tail() {
            true => {
                ".\nWhen the server starts, raft-wal removes everything from here on and \
                 reports nothing"
            }
            false => "",
        };
        let readable = undamaged.words();
        let message = format!("the segment is damaged here, but {readable} can be read{warning}");
        let expected = lost.map_or("undamaged data".to_owned(), IndexRange::words);
        let from = before.offset.max(HEADER_BYTES);
        let place = segment.place(from, start.saturating_sub(from));
        let mut fault = Finding::expecting(Code::DAMAGE, message, expected, None).at(place);
        if let Some(lost) = lost {
            fault = fault.at_index(lost.first());
            push(&mut self.found.pieces, Err(Box::new(fault.clone())));
            self.found.live_entries = self.found.live_entries.saturating_add(lost.count());
        }
        self.add_fault(fault.clone());
        self.found.marks.push(next);
        self.found.gaps.push(Gap { fault, before, next });
        if self.found.gaps.len() >= GAPS_MAX {
            self.budget = 0;
        }
        frames.jump(next);
    }

    /// The fault for a sealed segment that ends before its last index (R115).
    fn missing_end(&self, last: Option<u64>, max: u64, end: Option<End>) -> Finding {
        let reason = match end.map(|end| end.stop) {
            Some(Stop::UnknownType(kind)) => format!("no frame begins here (unknown type {kind})"),
            Some(Stop::PastEnd(bytes)) => {
                format!("a frame of {bytes} bytes begins here, but the file is too short")
            }
            Some(Stop::Unwritten) => "nothing is written here".to_owned(),
            None => "the segment is sealed here".to_owned(),
        };
        let message = format!("{reason}; nothing after it is read");
        let expected = format!("entries up to {max}");
        let found = last.map_or("no entry".to_owned(), |last| format!("entries up to {last}"));
        let at = end.map_or(self.found.end, |end| end.at);
        Finding::expecting(Code::DAMAGE, message, expected, Some(found)).at(self.file.rest(at))
    }

    /// Checks the end of the tail, keeping what raft-wal would keep at startup. If the tail is
    /// damaged but more batches follow, moves `frames` to them and returns true.
    fn end_tail(
        &mut self,
        frames: &mut Frames<'_>,
        (last, end): (Option<ReadBatch>, End),
        header: &HeaderState,
    ) -> Result<bool, StoreError> {
        let batch = last.as_ref().map(|last| last.batch);
        // At startup, raft-wal verifies the checksum of the last batch only if no entry follows
        // that batch. If an entry follows, raft-wal keeps the batch even if it is damaged.
        let is_kept = batch.is_some_and(|batch| end.entries > 0 || batch.is_sound());
        let (kept, cut) = if is_kept { (last, None) } else { (None, last) };
        kept.into_iter().for_each(|last| self.accept(last));
        self.found.has_only_header =
            *header == HeaderState::Valid && batch.is_none() && end.at == HEADER_BYTES;
        let start = if self.found.has_only_header { HEADER_BYTES } else { self.found.end };
        let from = (start, self.segment.index_of(self.found.entries));
        let rest = tail::examine_rest(frames, self.segment, from, &end, &mut self.budget)?;
        if let Some(undamaged) = rest.undamaged {
            cut.into_iter().for_each(|last| self.accept(last));
            self.skip_damage(frames, undamaged);
        } else {
            self.found.torn = start..rest.written_to;
            let torn_bytes = rest.written_to.saturating_sub(start);
            if torn_bytes > 0 {
                let cut_batch = batch.filter(|_| !is_kept);
                self.add_fault(tail::torn_end_fault(
                    self.segment,
                    (cut_batch, end),
                    from,
                    torn_bytes,
                ));
            }
        }
        let has_index = batch.is_some_and(|batch| batch.index.is_some());
        if has_index || end.has_index {
            let found = match is_kept && has_index {
                true => {
                    "the last segment is sealed, but the metadata lists it as unsealed (a crash \
                     occurred before the metadata was updated): raft-wal reads the segment and \
                     rejects every append"
                }
                false => {
                    "a crash interrupted the sealing of the last segment: raft-wal removes the \
                     unfinished part, and still rejects every append"
                }
            };
            self.add_misread(found.to_owned(), self.found.end, 0);
        }
        Ok(rest.undamaged.is_some())
    }
}

/// The fault for a damaged batch. It names the batch's first live entry.
pub fn batch_fault(segment: &Segment, file: &Source, batch: &Batch) -> Finding {
    let first = segment.index_of(batch.first_ordinal).max(segment.min);
    let fault = batch.fault(file);
    if batch.entries > 0 { fault.at_index(LogIndex(first)) } else { fault }
}

/// Decodes an entry's metadata, or returns the fault that prevents it.
#[inline]
fn decode_piece(
    window: &mut Window<'_>,
    file: &Source,
    frame: EntryFrame,
    index: LogIndex,
) -> Result<Piece, StoreError> {
    let damaged = |kind| {
        let fault = Finding::new(Code::UNDECODABLE, kind).at(frame.place(file));
        Ok(Err(Box::new(fault.at_index(index))))
    };
    let encoded_bytes = u64::from(frame.payload_bytes);
    if encoded_bytes > PAYLOAD_BYTES_MAX {
        return damaged(too_large(encoded_bytes));
    }
    let len = usize::try_from(encoded_bytes).unwrap_or(usize::MAX);
    let bytes = window.at_keeping(frame.keep_from, frame.payload_at, len)?;
    let bytes = bytes.get(..len).unwrap_or(bytes);
    let head = match usual_wal_head(bytes).map_or_else(|| wal_head(bytes), Ok) {
        Ok(head) => head,
        Err(kind) => return damaged(kind),
    };
    let leading = head.begin;
    if leading.index == index {
        return Ok(Ok(HeadPiece::Run(HeadRun {
            range: IndexRange::single(index),
            term: leading.term,
            kind: kind_of(leading.code),
            kind_code: Some(leading.code.into()),
            payload_bytes: leading.data_bytes,
            payload_bytes_max: leading.data_bytes,
            encoded_bytes,
        })));
    }
    let fault = wrong_index(index, leading.index, file, frame).at_term(leading.term);
    let head = EntryHead {
        index,
        term: leading.term,
        kind: kind_of(leading.code),
        kind_code: Some(leading.code.into()),
        payload_len_bytes: leading.data_bytes,
        extensions_len_bytes: head.extensions_bytes,
        place: Some(frame.place(file)),
    };
    Ok(Ok(HeadPiece::One(LocatedHead { head, faults: vec![fault] })))
}

/// The fault for an entry whose stored index does not match its position in the file (R120).
pub fn wrong_index(index: LogIndex, inside: LogIndex, file: &Source, frame: EntryFrame) -> Finding {
    let kind = FaultKind::Field {
        what: "index inside the entry",
        expected: format!("{index}, because of its position"),
        found: inside.to_string(),
    };
    Finding::new(Code::WRONG_INDEX, kind).at(frame.place(file)).at_index(index)
}

/// The fault for an entry that is too large for raft-wal to read.
pub fn too_large(bytes: u64) -> FaultKind {
    FaultKind::Bounds { what: "size of an entry", value: bytes, limit: PAYLOAD_BYTES_MAX }
}
