//! Lists every record, header and slot in a log's files, and reports whether each is still in use.
//! A slot is one of two sectors that are written alternately, so that a write never destroys the
//! current value.

use std::collections::BTreeMap;
use std::ops::{ControlFlow, Range};

use crate::error::Error;
use crate::files::named_file::{NamedFile, SYNC_SLOT_OFFSETS};
use crate::files::segment_reader::SegmentReader;
use crate::format::{
    AnyRecord, FRAME_HEADER_BYTES, FRAMES_OFFSET, Found, Frame, FramePlace, FrameType, GroupNo, Op,
    PAGE_BYTES, Record, Records, SECTOR_BYTES, SectorError, SegmentNo, Sequence,
};
use crate::read::view::LogView;
use raftlog_model::{GroupId, IndexRange, LogIndex, Place};

/// Whether a record is still in use.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash)]
pub enum Standing {
    /// Part of the log.
    Live,
    /// Replaced by a later record.
    Superseded,
    /// Removed by a later record.
    Dead,
    /// Left after the end of the log by a crash.
    Torn,
    /// Invalid where valid data is required.
    Damaged,
}

/// A record, another part of a file such as a header, or invalid bytes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RecordView {
    /// Where it is stored.
    pub place: Place,
    /// The kind of item, as named in FORMAT.md.
    pub kind: &'static str,
    /// The group that the record belongs to.
    pub group: Option<GroupId>,
    /// The entry indexes that the record contains or refers to.
    pub range: Option<IndexRange>,
    /// Number of entries in the record.
    pub entries: u64,
    /// Whether its checksum is valid.
    pub verifies: bool,
    /// Whether it is still in use.
    pub standing: Standing,
}

/// A part of a group's state that a record can set. Only the latest record that sets it is in use.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Field {
    Name,
    Hard,
    Snapshot,
    Compaction,
    Base,
    Key(Vec<u8>),
}

struct RecordPlace {
    frame: FramePlace,
    /// Where the record begins in the frame's payload.
    start: usize,
}

/// The latest record that sets each field of each group.
type Latest = BTreeMap<(GroupNo, Field), RecordPlace>;
type Visit<'v> = &'v mut dyn FnMut(RecordView) -> Result<(), Error>;

/// What a segment contains after its header and sync slots.
enum Piece<'p> {
    /// A valid frame with its payload.
    Frame(FramePlace, &'p Frame, &'p [u8]),
    /// Bytes that are not a valid frame.
    Invalid { start: FramePlace, end_offset: u64 },
}

impl LogView {
    /// Calls `visit` for every record in file order, damaged and replaced ones included, until
    /// `visit` returns `Break`. Reads the files twice, because the whole log must be read to
    /// determine which records are in use.
    ///
    /// # Errors
    /// `Io` when a file cannot be read.
    pub fn records(
        &self,
        visit: &mut dyn FnMut(RecordView) -> ControlFlow<()>,
    ) -> Result<(), Error> {
        let listed = self.visit_all_records(&mut |record| match visit(record) {
            ControlFlow::Continue(()) => Ok(()),
            ControlFlow::Break(()) => Err(Error::Stopped),
        });
        if matches!(listed, Err(Error::Stopped)) { Ok(()) } else { listed }
    }

    fn visit_all_records(&self, visit: Visit<'_>) -> Result<(), Error> {
        let mut latest = Latest::new();
        for number in &self.segments {
            self.visit_pieces(*number, &mut |_, piece| {
                if let Piece::Frame(place, _, payload) = piece
                    && !self.is_torn(place)
                {
                    remember_latest(&mut latest, place, payload);
                }
                Ok(())
            })?;
        }
        if let Some(anchor) = &self.anchor_slots {
            let counters = anchor.slots.iter().map(|slot| slot.as_ref().map(|slot| slot.counter));
            visit_slots("anchor slot", &anchor.file, [0, PAGE_BYTES], counters, visit)?;
        }
        for number in &self.segments {
            self.visit_segment_head(*number, visit)?;
            self.visit_pieces(*number, &mut |file, piece| match piece {
                Piece::Frame(place, frame, payload) => {
                    self.visit_frame(&latest, file, place, frame, payload, visit)
                }
                Piece::Invalid { start, end_offset } => {
                    let standing =
                        if self.is_torn(start) { Standing::Torn } else { Standing::Damaged };
                    let place = file.place(start.offset, end_offset.saturating_sub(start.offset));
                    visit(record_view("frame", place, false, standing))
                }
            })?;
        }
        Ok(())
    }

    /// Whether `place` is after the end of the log.
    fn is_torn(&self, place: FramePlace) -> bool {
        let end = self.ends.last_key_value();
        end.is_none_or(|(last, end)| place >= FramePlace { segment: *last, offset: *end })
    }

    /// Calls `visit` for the header and the sync slots of a segment.
    fn visit_segment_head(&self, number: SegmentNo, visit: Visit<'_>) -> Result<(), Error> {
        let file = self.files.segment(number)?;
        let is_valid = file.header()?.is_ok();
        let is_part_of_log = self.ends.contains_key(&number);
        let standing = match (is_valid, is_part_of_log) {
            (true, true) => Standing::Live,
            (true, false) => Standing::Dead,
            (false, true) => Standing::Damaged,
            (false, false) => Standing::Torn,
        };
        let place = file.place(0, SECTOR_BYTES as u64);
        visit(record_view("segment header", place, is_valid, standing))?;
        let slots = file.sync_slots()?;
        let counters = slots.iter().map(|slot| slot.as_ref().map(|slot| slot.counter));
        visit_slots("sync slot", &file, SYNC_SLOT_OFFSETS, counters, visit)
    }

    /// Calls `visit` for the frames of a segment and for invalid bytes, in file order.
    fn visit_pieces(
        &self,
        number: SegmentNo,
        visit: &mut dyn FnMut(&NamedFile, Piece<'_>) -> Result<(), Error>,
    ) -> Result<(), Error> {
        let file = self.files.segment(number)?;
        let is_recycled = file.header()?.is_ok_and(|header| header.recycled);
        let begin = FramePlace { segment: number, offset: FRAMES_OFFSET };
        let mut reader = SegmentReader::new(file, self.uid, begin)?;
        // Limits how many bytes are checksummed without finding a frame.
        let mut budget = reader.size().saturating_mul(4);
        loop {
            let place = reader.place();
            if let Found::Frame(frame) = reader.peek()? {
                visit(reader.file(), Piece::Frame(place, &frame, reader.payload(&frame)))?;
                reader.step(&frame);
                continue;
            }
            if !reader.skip_zeros()? {
                return Ok(());
            }
            let start = FramePlace { offset: reader.place().offset.max(FRAMES_OFFSET), ..place };
            reader.seek(place.offset);
            let all = Sequence(1)..=Sequence(u64::MAX);
            let found = reader.find_valid(all, &mut budget)?;
            let end = if found.is_some() { reader.place().offset } else { reader.size() };
            let is_unused = self.is_in_unused_rest(reader.file(), place);
            // A recycled file may still have its old data at the end.
            let is_old_data = is_recycled && found.is_none() && !self.is_damaged();
            if !is_unused && !is_old_data {
                visit(reader.file(), Piece::Invalid { start, end_offset: end })?;
            }
            match found {
                Some(Found::Frame(_)) => {}
                // This version of FastLog cannot read the frame that was found, so keep searching.
                Some(_) => reader.seek(end + 1),
                None => return Ok(()),
            }
        }
    }

    /// Whether `place` is in the unused rest of a segment: after its last frame, when the log
    /// continues in the next segment and no damage was reported at `place`.
    fn is_in_unused_rest(&self, file: &NamedFile, place: FramePlace) -> bool {
        let is_after_frames = self.ends.get(&place.segment).is_some_and(|end| place.offset >= *end);
        let is_last_segment = self.ends.keys().next_back() == Some(&place.segment);
        is_after_frames && !is_last_segment && !self.has_damage_at(&file.path, place.offset)
    }

    /// Calls `visit` for each record of a valid frame, up to the first malformed record.
    fn visit_frame(
        &self,
        latest: &Latest,
        file: &NamedFile,
        at: FramePlace,
        frame: &Frame,
        payload: &[u8],
        visit: Visit<'_>,
    ) -> Result<(), Error> {
        if frame.kind == FrameType::Filler {
            let place = file.place(at.offset, frame.len_bytes() as u64);
            return visit(record_view("filler", place, true, Standing::Live));
        }
        let place_in_payload = |start: usize, bytes: usize| {
            file.place(at.offset + (FRAME_HEADER_BYTES + start) as u64, bytes as u64)
        };
        let mut records = Records::new(payload);
        loop {
            let (record, kind) = match records.next_any() {
                Ok(Some(record)) => as_plain(record),
                Ok(None) => return Ok(()),
                Err(malformed) => {
                    let left = frame.payload_len.saturating_sub(malformed.at);
                    let place = place_in_payload(malformed.at, left);
                    return visit(record_view("record", place, true, Standing::Damaged));
                }
            };
            let standing =
                if self.is_torn(at) { Standing::Torn } else { self.standing(latest, at, &record) };
            let place = place_in_payload(record.span.start, record.span.len());
            let (range, entries) = range_and_count(&record.op);
            let group = self.tables.group(record.group).map(|group| group.id.clone());
            let view = record_view(kind, place, true, standing);
            visit(RecordView { group, range, entries, ..view })?;
        }
    }

    fn standing(&self, latest: &Latest, at: FramePlace, record: &Record<'_>) -> Standing {
        if self.removed.contains(at.segment) {
            return Standing::Dead;
        }
        if let Op::Entries(entries) = &record.op {
            return self.standing_of_entries(at, record.group, entries.range, &record.span);
        }
        let group = self.tables.group(record.group);
        let belongs_to_group = !matches!(record.op, Op::Base { .. });
        if belongs_to_group && group.is_none() {
            return Standing::Dead;
        }
        // `latest` may lack the record that deleted a key, because a purge may have removed its
        // segment. It also does not show that a group was cleared.
        if let Some(group) = group
            && group.lacks_what_is_set_by(&record.op)
        {
            return Standing::Superseded;
        }
        let Some(field) = fields_set_by(&record.op).into_iter().next() else {
            return Standing::Live;
        };
        let is_base = field == Field::Base;
        let Some(newest) = latest.get(&(record.group, field)) else { return Standing::Superseded };
        // A base and its list of gaps share a frame, and both are in use.
        let is_newest = newest.frame == at && (is_base || newest.start == record.span.start);
        if is_newest { Standing::Live } else { Standing::Superseded }
    }

    /// Determines whether the log still uses this record's copy of any entry in `range`. `record`
    /// is the record's byte range in the frame's payload.
    fn standing_of_entries(
        &self,
        at: FramePlace,
        group: GroupNo,
        range: IndexRange,
        record: &Range<usize>,
    ) -> Standing {
        let bounds = self.tables.group(group).and_then(|group| group.bounds);
        // Entries outside the bounds of the group were removed.
        let Some(common) = bounds.and_then(|bounds| bounds.intersection(range)) else {
            return Standing::Dead;
        };
        let mut next = Some(common.first());
        while let Some(index) = next
            && index <= common.last()
        {
            let Some(span) = self.tables.span(group, index) else { break };
            let is_offset_in_record =
                usize::try_from(span.at).is_ok_and(|start| record.contains(&start));
            let begins_in_record = span.frame == at && is_offset_in_record;
            if begins_in_record || span.covers(at) {
                return Standing::Live;
            }
            next = span.range.last().next();
        }
        Standing::Superseded
    }
}

/// Converts `record` to a record of format 1 with the same standing, so that one set of rules
/// covers all formats. Also returns the name of the original type.
fn as_plain(record: AnyRecord<'_>) -> (Record<'_>, &'static str) {
    match record {
        AnyRecord::Plain(record) => {
            let name = record.op.name();
            (record, name)
        }
        AnyRecord::Copy { group, span, entries } => {
            (Record { group, span, op: Op::Entries(entries) }, "copy")
        }
        AnyRecord::BasePart { span, part } => {
            let op = Op::Base { oldest_needed: part.oldest_needed, groups: 0 };
            (Record { group: GroupNo(0), span, op }, "base part")
        }
        AnyRecord::Gaps { span, .. } => {
            let op = Op::Base { oldest_needed: SegmentNo(0), groups: 0 };
            (Record { group: GroupNo(0), span, op }, "gaps")
        }
    }
}

fn record_view(kind: &'static str, place: Place, verifies: bool, standing: Standing) -> RecordView {
    RecordView { place, kind, group: None, range: None, entries: 0, verifies, standing }
}

/// Calls `visit` for two slots of a file. The slot with the higher counter is in use.
fn visit_slots<'e>(
    kind: &'static str,
    file: &NamedFile,
    offsets: [u64; 2],
    counters: impl Iterator<Item = Result<u64, &'e SectorError>> + Clone,
    visit: Visit<'_>,
) -> Result<(), Error> {
    let newest = counters.clone().filter_map(Result::ok).max();
    for (offset, counter) in offsets.into_iter().zip(counters) {
        let standing = match counter {
            Err(SectorError::Blank) => continue,
            Err(_) => Standing::Damaged,
            Ok(counter) if Some(counter) == newest => Standing::Live,
            Ok(_) => Standing::Superseded,
        };
        let place = file.place(offset, SECTOR_BYTES as u64);
        visit(record_view(kind, place, counter.is_ok(), standing))?;
    }
    Ok(())
}

/// The indexes that a record contains or refers to, and the number of its entries.
fn range_and_count(op: &Op<'_>) -> (Option<IndexRange>, u64) {
    let single = |index: LogIndex| (Some(IndexRange::single(index)), 0);
    match op {
        Op::Entries(entries) => (Some(entries.range), entries.count),
        Op::Truncation(first) => single(*first),
        Op::Compaction(through) => single(through.index),
        Op::SnapshotMarker(snapshot) | Op::SnapshotNote(snapshot) => single(snapshot.last.index),
        Op::Bounds(bounds) => (*bounds, 0),
        _ => (None, 0),
    }
}

/// The fields that a record sets. A record stays live until a later record sets the first field in
/// this list.
fn fields_set_by(op: &Op<'_>) -> Vec<Field> {
    match op {
        Op::Compaction(_) => vec![Field::Compaction],
        Op::SnapshotMarker(_) => vec![Field::Snapshot, Field::Compaction],
        Op::SnapshotNote(_) => vec![Field::Snapshot],
        Op::HardState(_) => vec![Field::Hard],
        Op::StablePut { key, .. } | Op::StableDelete { key } => vec![Field::Key(key.to_vec())],
        Op::Group { .. } => vec![Field::Name],
        Op::Base { .. } => vec![Field::Base],
        Op::Entries(_) | Op::Truncation(_) | Op::GroupRemoval | Op::Bounds(_) => Vec::new(),
    }
}

fn remember_latest(latest: &mut Latest, place: FramePlace, payload: &[u8]) {
    let mut records = Records::new(payload);
    while let Ok(Some(record)) = records.next_any() {
        let (record, _) = as_plain(record);
        for field in fields_set_by(&record.op) {
            latest.insert(
                (record.group, field),
                RecordPlace { frame: place, start: record.span.start },
            );
        }
    }
}
