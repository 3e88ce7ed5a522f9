//! Reads every record of an etcd log once, verifies the checksums, and collects the log's contents.
//!
//! etcd may write the same index more than once. The new entry replaces the old one and all entries
//! with a higher index. A marker is the record that etcd writes when it makes a snapshot.
//!
//! To find entries again, raftlog remembers the location of each piece, which is a series of
//! entries with consecutive indexes (`crate::io::sparse_index`). If very many entries were replaced,
//! pieces are joined to save memory. A joined piece contains the replaced entries too, and a reader
//! has to skip them.

mod mistyped;
#[cfg(test)]
mod tests;

use std::collections::BTreeSet;
use std::ops::ControlFlow::{self, Continue};
use std::path::Path;

use crate::api::not_understood::not_understood;
use crate::api::{OpeningStep, OpeningWatch, StoreError};
use crate::formats::etcd_wal::format::{
    CHECKSUM, ENTRY, EntryParts, METADATA, Metadata, SNAPSHOT, STATE, SnapshotRecord, State,
};
use crate::formats::etcd_wal::frames::{Frame, Frames, Stop};
use crate::formats::etcd_wal::past::Past;
use crate::formats::etcd_wal::segments::Segment;
use crate::formats::etcd_wal::tail;
use crate::io::sparse_index::{Builder, FilePosition, Piece, PieceFacts, Pieces};
use raftlog_model::bytes::crc32c_resumed;
use raftlog_model::{
    Code, EntryKind, FaultKind, Finding, HeadRun, IndexRange, Severity, SharedBytes, Term,
};

pub use mistyped::fault_if_not_entry;

/// Maximum number of faults that are kept individually.
const FAULTS_MAX: usize = 1_000;
/// How often a search for records goes on behind damage.
const SKIPS_MAX: usize = 64;
/// Maximum number of pieces kept in memory. A log needs one piece per 1,024 entries, and more only
/// if it has very many holes or damaged records. Tests use a lower limit so that they reach it
/// quickly.
pub const PIECES_MAX: usize = if cfg!(test) { 1 << 13 } else { 1 << 18 };
/// When there are this many pieces, those whose entries were all replaced are removed (pruned) for
/// the first time. From then on, pieces are also joined.
const PIECES_BEFORE_PRUNING: usize = 1 << 12;
/// Maximum number of entries that a reader of a joined piece has to read, including replaced ones.
const JOINED_ENTRIES_MAX: u64 = 1 << 12;
/// How many of the newest snapshot markers are always kept. By default, etcd writes one every
/// 10,000 or 100,000 entries, depending on its release.
const MARKERS_KEPT: usize = 4_096;
/// Length of the checksum frame at the start of each segment.
pub const CHECKSUM_FRAME_BYTES: u64 = 16;
/// Bytes between two progress reports. Each report is a chance to cancel.
const PROGRESS_BYTES: u64 = 1 << 20;
/// Size limit for the member list kept with a marker.
const MEMBERS_BYTES_MAX: usize = 64 << 10;
/// Size limit for all kept member lists together.
const MEMBERS_TOTAL_BYTES_MAX: usize = 16 << 20;

/// Facts about a piece of the log that are known without reading it again.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct EntryFacts {
    run: Option<HeadRun>,
    /// Position in [`Replay::faults`] of the damage directly before this piece, if any.
    damage_before: Option<usize>,
    /// Number of entries in a joined piece, including replaced ones; 0 if the piece is not joined.
    pub joined_entry_count: u16,
}

impl PieceFacts for EntryFacts {
    fn of_part(self) -> EntryFacts {
        EntryFacts { run: None, ..self }
    }

    #[inline]
    fn add(&mut self, next: EntryFacts) {
        if let (Some(run), Some(next)) = (&mut self.run, next.run)
            && !run.join(&next)
        {
            self.run = None;
        }
    }

    fn run(&self) -> Option<HeadRun> {
        self.run
    }

    fn damage_before(&self) -> Option<usize> {
        self.damage_before
    }
}

/// A snapshot marker, with its location in the segments.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LocatedMarker {
    /// Last index that the snapshot covers.
    pub index: u64,
    pub term: u64,
    /// The members at that index, as a ConfState; empty if the marker omits them.
    pub members: SharedBytes,
    pub position: FilePosition,
}

/// The index that the log has reached. etcd uses it in the name of the next segment.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Reached {
    /// Index of the entry that was written last.
    pub entry: Option<u64>,
    /// The last index of a snapshot that is newer than the last entry, if there is such a snapshot.
    /// Otherwise this equals `entry`.
    pub entry_or_snapshot: Option<u64>,
}

impl Reached {
    /// Combines the values for two consecutive parts of the log, with `self` first.
    pub fn followed_by(self, next: Reached) -> Reached {
        match next.entry {
            Some(_) => next,
            None => Reached {
                entry: self.entry,
                entry_or_snapshot: self.entry_or_snapshot.max(next.entry_or_snapshot),
            },
        }
    }
}

/// What follows the records of a segment.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum SegmentTail {
    /// Nothing, or reserved space.
    Unused,
    /// An interrupted write.
    Torn,
    Damaged,
}

/// The end of the records in a segment.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct SegmentEnd {
    /// End of the last frame that was read.
    pub at: u64,
    pub rest: SegmentTail,
    /// The checksum that the next record continues; `None` if it is not known.
    pub checksum: Option<u32>,
    /// The index that the log has reached here.
    pub reached: Reached,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Counts {
    pub records: u64,
    /// Entries, including replaced ones.
    pub entries: u64,
    pub states: u64,
    pub markers: u64,
    /// Total length of all complete frames.
    pub frame_bytes: u64,
    /// Total length of the padding in those frames. etcd 2 wrote none.
    pub padding_bytes: u64,
    /// Number of faults that are not kept individually.
    pub more_faults: u64,
}

/// The result of reading all records.
#[derive(Debug, Default)]
pub struct Replay {
    /// The entries in write order, including replaced ones. Each piece is paired with its first
    /// index. A piece may be missing if all its entries were overwritten.
    pub written: Vec<(u64, Piece<EntryFacts>)>,
    pub state: Option<State>,
    /// Position of the frame that holds `state`.
    pub state_at: FilePosition,
    /// The member and cluster that the log belongs to.
    pub metadata: Option<Metadata>,
    pub markers: Vec<LocatedMarker>,
    pub ends: Vec<SegmentEnd>,
    /// Unreadable bytes after which records were read again: their beginning, and their end.
    pub skipped: Vec<(FilePosition, u64)>,
    pub faults: Vec<Finding>,
    pub counts: Counts,
    pub past: Past,
}

impl Replay {
    /// The log as seen by a reader that starts in the segment at position `first` and ignores all
    /// entries up to `start`. An entry removes all older ones with the same or a higher index.
    pub fn entries_after(&self, start: u64, first: usize) -> Pieces<EntryFacts> {
        let (mut last, mut went_below_start) = (0, false);
        for (index, piece) in &self.written {
            went_below_start |= *index <= start && start < last;
            last = piece.last(*index);
        }
        let mut log = Pieces::default();
        for (index, piece) in &self.written {
            // The reader does not read the segments before `first`. The result normally includes
            // the entries of those segments anyway. But if the log was ever rewritten from an index
            // at or before `start`, that rewrite may have replaced those entries. The reader
            // ignores entries up to `start` and would miss the replacement, so in that case the
            // earlier segments are left out.
            let is_seen = piece.position().file >= first || !went_below_start;
            if is_seen && piece.last(*index) > start {
                log.remove((*index).max(start.saturating_add(1))..=u64::MAX, |_, _| {});
                log.put(*index, *piece);
            }
        }
        log.remove(0..=start, |_, _| {});
        log
    }

    /// Removes the pieces whose entries have all been overwritten. No reader sees their entries,
    /// wherever it starts.
    fn remove_replaced(&mut self) {
        let mut newest = Pieces::default();
        self.written.iter().for_each(|(index, piece)| newest.put(*index, *piece));
        let newest = newest.within(IndexRange::ALL).map(|(_, piece)| piece.position());
        let newest: BTreeSet<FilePosition> = newest.collect();
        self.written.retain(|(_, piece)| newest.contains(&piece.position()));
    }
}

/// Joins a piece with `next`, which was written directly after it. This is possible if `next`
/// replaced some entries of the piece and ends at the same or a higher index. Then every reader
/// that would see a replaced entry also sees its replacement. Each argument is a piece paired with
/// its first index. Returns the joined piece, or `None` if the two cannot be joined.
fn join(
    (first, piece): (u64, Piece<EntryFacts>),
    (next_first, next): (u64, Piece<EntryFacts>),
) -> Option<Piece<EntryFacts>> {
    let (last, next_last) = (piece.last(first), next.last(next_first));
    let entries_of = |first: u64, piece: &Piece<EntryFacts>| match piece.facts.joined_entry_count {
        0 => piece.last(first).saturating_sub(first).saturating_add(1),
        joined => joined.into(),
    };
    let written_entries = entries_of(first, &piece).saturating_add(entries_of(next_first, &next));
    let can_join = piece.position().file == next.position().file
        && next.facts.damage_before.is_none()
        && (first..=last).contains(&next_first)
        && last <= next_last
        && written_entries <= JOINED_ENTRIES_MAX;
    if !can_join {
        return None;
    }
    let live_entries = u16::try_from(next_last.saturating_sub(first).saturating_add(1)).ok()?;
    let joined = u16::try_from(written_entries).ok()?;
    Some(piece.with_entries(
        live_entries,
        EntryFacts { run: None, joined_entry_count: joined, ..piece.facts },
    ))
}

/// Whether a fault means that records have changed (R115) or are missing (R116).
pub fn is_damage(fault: &Finding) -> bool {
    matches!(fault.code, Code::DAMAGE | Code::MISSING_FILES) && fault.severity == Severity::Error
}

/// Gets the index, the kind and the payload of each sound entry, also of one that is replaced later.
pub type EntryVisitor<'v> = &'v mut dyn FnMut(u64, EntryKind, &[u8]);

/// Reads all records and reports progress to `watch`. Damage is returned in the result, not as an
/// error.
pub fn replay(segments: &[Segment], watch: &mut OpeningWatch<'_>) -> Result<Replay, StoreError> {
    replay_visiting(segments, None, watch)
}

/// As [`replay`], and shows the entries to `visit`.
pub fn replay_visiting(
    segments: &[Segment],
    visit: Option<EntryVisitor<'_>>,
    watch: &mut OpeningWatch<'_>,
) -> Result<Replay, StoreError> {
    let sizes = segments.iter().map(|segment| segment.source.size_bytes);
    let total_bytes = sizes.fold(0, u64::saturating_add);
    let mut replayer = Replayer { visit, ..Replayer::default() };
    let (mut before_bytes, mut reported_bytes) = (0u64, 0);
    for (at, segment) in segments.iter().enumerate() {
        let is_last = at + 1 == segments.len();
        replayer.read_segment((at, segment), is_last, &mut |offset| {
            let done_bytes = before_bytes.saturating_add(offset);
            if done_bytes.saturating_sub(reported_bytes) < PROGRESS_BYTES {
                return Continue(());
            }
            reported_bytes = done_bytes;
            watch(OpeningStep { done_bytes, total_bytes })
        })?;
        before_bytes = before_bytes.saturating_add(segment.source.size_bytes);
    }
    replayer.replay.markers.sort_by_key(|marker| (marker.index, marker.term));
    Ok(replayer.replay)
}

#[derive(Default)]
struct Replayer<'v> {
    visit: Option<EntryVisitor<'v>>,
    replay: Replay,
    entries: Builder<EntryFacts>,
    /// Position in [`Replay::faults`] of the damage found since the previous entry, if any.
    damage: Option<usize>,
    /// The checksum up to the previous record; `None` if it is not known.
    checksum: Option<u32>,
    reached: Reached,
    /// The index before the first entry of the log, according to the name of the first segment.
    index_before: u64,
    /// Length and checksum of the metadata. Programs other than etcd may store any data there.
    metadata: Option<(u64, u32)>,
    /// Whether the current segment has a metadata record.
    has_metadata: bool,
    /// Piece count that triggers the next pruning; 0 until the first pruning.
    prune_at: usize,
    /// Whether the log needs more than [`PIECES_MAX`] pieces.
    has_too_many_pieces: bool,
    /// Whether reading was abandoned because too much of the log is damaged.
    has_given_up: bool,
    /// Total size of all kept member lists.
    members_bytes: usize,
}

impl Replayer<'_> {
    /// Stores finished pieces. Whenever the number of pieces has doubled since the previous
    /// pruning, this also removes the pieces that no reader needs.
    fn keep_pieces(&mut self, pieces: impl IntoIterator<Item = (u64, Piece<EntryFacts>)>) {
        for next in pieces {
            let written = &mut self.replay.written;
            let last = written.last_mut().filter(|_| self.prune_at > 0);
            match last.and_then(|last| Some((join(*last, next)?, last))) {
                Some((piece, last)) => last.1 = piece,
                None => written.push(next),
            }
        }
        if self.replay.written.len() >= self.prune_at.max(PIECES_BEFORE_PRUNING) {
            self.replay.remove_replaced();
            self.prune_at = self.replay.written.len() * 2;
            self.has_too_many_pieces |= self.replay.written.len() >= PIECES_MAX;
        }
    }

    /// Reads the segment at position `at`. `progress` receives the number of bytes read from this
    /// segment, and may cancel.
    fn read_segment(
        &mut self,
        (at, segment): (usize, &Segment),
        is_last: bool,
        progress: &mut dyn FnMut(u64) -> ControlFlow<()>,
    ) -> Result<(), StoreError> {
        let mut frames = Frames::new(&segment.source, 0);
        self.has_metadata = false;
        if self.replay.counts.records == 0 {
            self.index_before = segment.name.index.saturating_sub(1);
        }
        let mut report_at = 0;
        loop {
            let (begin, checksum) = (frames.at(), self.checksum);
            if begin >= report_at {
                tail::report_progress(begin, progress)?;
                report_at = begin.saturating_add(PROGRESS_BYTES);
            }
            match frames.step()? {
                Ok(_) if self.has_too_many_pieces && self.replay.faults.is_empty() => {
                    return Err(too_many_pieces(&segment.source.path));
                }
                Ok(_) if self.has_too_many_pieces => {
                    self.give_up(segment, begin);
                    return Ok(());
                }
                Ok(frame) => {
                    if !self.process_frame(at, &mut frames, &frame, is_last)? {
                        self.end_segment(begin, SegmentTail::Torn, checksum);
                        return Ok(());
                    }
                }
                Err(stop) => {
                    match self.end_of_records(segment, (begin, stop), is_last, progress)? {
                        Some(next) => {
                            let position = FilePosition { file: at, offset_bytes: begin };
                            self.replay.skipped.push((position, next));
                            frames = Frames::new(&segment.source, next);
                        }
                        None => return Ok(()),
                    }
                }
            }
        }
    }

    /// Skips the rest of a segment, because damage has split the log into more than [`PIECES_MAX`]
    /// pieces.
    fn give_up(&mut self, segment: &Segment, at: u64) {
        if !std::mem::replace(&mut self.has_given_up, true) {
            let found = "too many records are damaged; nothing from here on is read";
            // This fault is always kept, even if the list of faults is full.
            self.replay.faults.push(Finding::note(Code::DAMAGE, found).at(segment.source.rest(at)));
        }
        self.end_segment(at, SegmentTail::Damaged, self.checksum);
    }

    fn end_segment(&mut self, at: u64, rest: SegmentTail, checksum: Option<u32>) {
        let ended = self.entries.end();
        self.keep_pieces(ended);
        let reached = self.reached;
        self.replay.ends.push(SegmentEnd { at, rest, checksum, reached });
    }

    /// Processes a frame. Returns false if the frame is torn, in which case everything after it is
    /// ignored.
    fn process_frame(
        &mut self,
        segment: usize,
        frames: &mut Frames<'_>,
        frame: &Frame,
        is_last: bool,
    ) -> Result<bool, StoreError> {
        let source = frames.source();
        let place = || source.place(frame.at, frame.length.frame_bytes());
        if frame.kind == CHECKSUM {
            self.count(frame);
            self.process_checksum(frame, place);
            return Ok(true);
        }
        let data = frames.bytes(&frame.data)?;
        let found = self.checksum.map(|checksum| crc32c_resumed(checksum, data));
        if let Some(found) = found.filter(|found| *found != frame.crc) {
            let (fault, checksum) = tail::examine_mismatch(frames, frame, found, is_last)?;
            self.checksum = Some(checksum);
            if !is_damage(&fault) {
                self.add_fault(fault);
                return Ok(false);
            }
            self.count(frame);
            self.add_damage(fault);
            return Ok(true);
        }
        self.checksum = Some(frame.crc);
        self.count(frame);
        let (before, had_metadata) = (self.replay.state.unwrap_or_default(), self.has_metadata);
        if let Some(kind) = mistyped::harmless_wrong_type(frame, data, &self.replay) {
            let fault = Finding::new(Code::DAMAGE, kind).at(place());
            self.add_fault(fault.as_severity(Severity::Warning));
        } else if let Err(kind) =
            self.process_record(FilePosition { file: segment, offset_bytes: frame.at }, frame, data)
        {
            if found.is_some() && had_metadata && !mistyped::may_be_known_record(data) {
                return Err(not_understood(&place(), &kind));
            }
            self.add_damage(Finding::new(Code::DAMAGE, kind).at(place()));
        } else if frame.kind == STATE {
            let now = self.replay.state.unwrap_or_default();
            if let Some(kind) = contradiction(&before, &now) {
                self.add_fault(
                    Finding::new(Code::LOW_TERM, kind).at(place()).at_term(Term(now.term)),
                );
            }
        }
        Ok(true)
    }

    fn count(&mut self, frame: &Frame) {
        self.replay.counts.records += 1;
        self.replay.counts.frame_bytes += frame.length.frame_bytes();
        self.replay.counts.padding_bytes += frame.length.padding_bytes;
    }

    /// Verifies a checksum record, which must repeat the running checksum. If the value differs,
    /// this segment or the previous one belongs to another log, or a segment between them is
    /// missing.
    fn process_checksum(&mut self, frame: &Frame, place: impl Fn() -> raftlog_model::Place) {
        // Like etcd, accept any value while the checksum is still 0.
        if let Some(found) = self.checksum.filter(|found| *found != 0 && *found != frame.crc) {
            let message = "this segment does not continue the previous segment: one of them \
                belongs to another log, or a segment between them is missing";
            let kind = FaultKind::Broken {
                message: message.to_owned(),
                expected: format!("crc32c {:08x}", frame.crc),
                found: Some(format!("crc32c {found:08x}")),
            };
            self.add_damage(Finding::new(Code::MISSING_FILES, kind).at(place()));
        }
        self.checksum = Some(frame.crc);
    }

    /// Processes a record with a matching checksum.
    #[inline]
    fn process_record(
        &mut self,
        position: FilePosition,
        frame: &Frame,
        data: &[u8],
    ) -> Result<(), FaultKind> {
        let no_message = |what| FaultKind::Field {
            what,
            expected: "a valid protobuf message".to_owned(),
            found: "unreadable".to_owned(),
        };
        match frame.kind {
            ENTRY => {
                let parts = EntryParts::read(data).map_err(|_| no_message("entry"))?;
                let reached = self.reached.entry_or_snapshot.unwrap_or(self.index_before);
                let state = self.replay.state.as_ref();
                fault_if_not_entry(&parts, state, reached).map_or(Ok(()), Err)?;
                self.replay.counts.entries += 1;
                self.replay.past.see_entry(&parts, data);
                if let Some(visit) = &mut self.visit {
                    let payload = parts.payload.clone().and_then(|it| data.get(it));
                    visit(parts.index, parts.kind(), payload.unwrap_or_default());
                }
                let index = Some(parts.index);
                self.reached = Reached { entry: index, entry_or_snapshot: index };
                let run = Some(frame.entry(&parts).run());
                let facts =
                    EntryFacts { run, damage_before: self.damage.take(), joined_entry_count: 0 };
                let ended = self.entries.add(parts.index, position, 1, facts);
                self.keep_pieces(ended);
            }
            STATE => {
                let state = State::read(data).map_err(|_| no_message("state"))?;
                // If damage turned an entry record into a state record, the entry type (0 to 2) is
                // read as the term, which then usually appears to go down.
                let known_term = self.replay.state.map_or(0, |known| known.term);
                if state.term < known_term {
                    return Err(FaultKind::Field {
                        what: "term of a HardState record",
                        expected: format!("{known_term} or more: terms never decrease"),
                        found: state.term.to_string(),
                    });
                }
                mistyped::fault_if_not_state(&state).map_or(Ok(()), Err)?;
                self.replay.counts.states += 1;
                (self.replay.state, self.replay.state_at) = (Some(state), position);
            }
            METADATA => return self.process_metadata(data),
            SNAPSHOT => {
                let marker =
                    SnapshotRecord::read(data).map_err(|_| no_message("snapshot marker"))?;
                self.replay.counts.markers += 1;
                let commit = self.replay.state.unwrap_or_default().commit;
                self.replay.past.see_marker(marker.index, marker.term, commit);
                let reached = &mut self.reached.entry_or_snapshot;
                *reached = (*reached).max(Some(marker.index));
                let is_kept = marker.members.len() < MEMBERS_BYTES_MAX;
                let members = SharedBytes::from(if is_kept { marker.members } else { &[] });
                let SnapshotRecord { index, term, .. } = marker;
                self.keep_marker(LocatedMarker { index, term, members, position });
            }
            other => {
                return Err(FaultKind::Field {
                    what: "record type",
                    expected: "1 to 5".to_owned(),
                    found: other.to_string(),
                });
            }
        }
        Ok(())
    }

    /// etcd refuses a log whose segments have different metadata. It compares the bytes and treats
    /// empty metadata as missing.
    fn process_metadata(&mut self, data: &[u8]) -> Result<(), FaultKind> {
        self.has_metadata = true;
        let metadata = Metadata::read(data).ok();
        let bytes = (data.len() as u64, crc32c_resumed(0, data));
        if let Some(known) = self.metadata.filter(|known| *known != bytes) {
            let words = |one: Option<Metadata>, (len, _): (u64, u32)| match one {
                Some(one) => format!("member {:016x} of cluster {:016x}", one.node, one.cluster),
                None => format!("{len} bytes"),
            };
            return Err(FaultKind::Field {
                what: "metadata, which must be the same in all segments of a log,",
                expected: words(self.replay.metadata, known),
                found: words(metadata, bytes),
            });
        }
        self.metadata = Some(bytes).filter(|(len, _)| *len > 0);
        self.replay.metadata = metadata;
        Ok(())
    }

    fn keep_marker(&mut self, marker: LocatedMarker) {
        let markers = &mut self.replay.markers;
        self.members_bytes += marker.members.len();
        if self.members_bytes > MEMBERS_TOTAL_BYTES_MAX {
            // Only the members of the newest snapshots are needed later.
            markers.iter_mut().for_each(|older| older.members = SharedBytes::default());
            self.members_bytes = marker.members.len();
        }
        markers.push(marker);
        if markers.len() > MARKERS_KEPT * 2 {
            markers.sort_by_key(|marker| (marker.index, marker.term));
            markers.drain(..MARKERS_KEPT);
        }
    }

    /// Determines why the records of a segment end. If that is damage and records follow, returns
    /// their offset, and the segment goes on.
    fn end_of_records(
        &mut self,
        segment: &Segment,
        (at, stop): (u64, Stop),
        is_last: bool,
        progress: &mut dyn FnMut(u64) -> ControlFlow<()>,
    ) -> Result<Option<u64>, StoreError> {
        let source = &segment.source;
        // If the newest segment ends before its metadata, `report_empty` reports that below. Such a
        // segment must not get the fault for missing metadata as well.
        let is_empty = is_last && at <= CHECKSUM_FRAME_BYTES;
        let checksum = self.checksum;
        let fault = tail::examine_end(source, (at, stop), checksum, is_last, progress)?;
        // A segment gets its name only after its metadata is synced, so that record is never torn.
        let ends_cleanly =
            matches!(stop, Stop::End | Stop::Zero) || !fault.as_ref().is_some_and(is_damage);
        if ends_cleanly && self.replay.faults.is_empty() && !is_empty && !self.has_metadata {
            let kind =
                FaultKind::Missing { what: "metadata in", name: source.path.display().to_string() };
            self.add_fault(Finding::new(Code::DAMAGE, kind).at(source.place(0, at)));
        }
        let rest = match fault {
            Some(fault) if is_damage(&fault) => {
                self.add_damage(fault);
                // The running checksum cannot be computed across the missing records.
                self.checksum = None;
                if self.replay.skipped.len() < SKIPS_MAX
                    && let Some(next) = tail::next_record(source, at, progress)?
                {
                    // The damage may have taken the segment's metadata.
                    self.has_metadata = true;
                    return Ok(Some(next));
                }
                SegmentTail::Damaged
            }
            Some(fault) => {
                self.add_fault(fault);
                if stop == Stop::Zero { SegmentTail::Unused } else { SegmentTail::Torn }
            }
            None => {
                if is_empty {
                    self.report_empty(segment, at);
                }
                SegmentTail::Unused
            }
        };
        self.end_segment(at, rest, checksum);
        Ok(None)
    }

    /// Reports that the newest segment ends at `at` and holds at most its checksum record. etcd
    /// opens such a log, but never produces one, because it gives a new segment its final file name
    /// only after it has synced the segment's checksum, metadata and newest state.
    fn report_empty(&mut self, segment: &Segment, at: u64) {
        let found = "the newest segment is missing the records with which every segment \
            begins.\netcd never leaves a segment in this state, so its records are lost: entries, \
            and perhaps a vote. etcd would open the log and continue without them";
        let fault = Finding::note(Code::MISSING_FILES, found).at(segment.source.rest(at));
        self.add_fault(fault.as_severity(Severity::Warning));
    }

    /// Adds a fault at which entries may have been lost.
    fn add_damage(&mut self, fault: Finding) {
        self.damage = Some(self.add_fault(fault));
        let ended = self.entries.end();
        self.keep_pieces(ended);
    }

    /// Adds a fault and returns its position. If the list is full, only counts the fault and
    /// returns the last position.
    fn add_fault(&mut self, fault: Finding) -> usize {
        let faults = &mut self.replay.faults;
        if faults.len() < FAULTS_MAX {
            faults.push(fault);
        } else {
            self.replay.counts.more_faults += 1;
        }
        faults.len().saturating_sub(1)
    }
}

/// The error for an undamaged log that needs more than [`PIECES_MAX`] pieces.
fn too_many_pieces(path: &Path) -> StoreError {
    StoreError::Unsupported {
        path: path.to_owned(),
        what: format!(
            "the entries are scattered over more than {PIECES_MAX} ranges, and an index of them \
             would need too much memory"
        ),
        next_step: "use the log of another member".to_owned(),
    }
}

/// Describes how a state contradicts the previous one; `None` if it does not. A node votes only
/// once per term, and its commit index never decreases.
fn contradiction(before: &State, now: &State) -> Option<FaultKind> {
    let has_voted = before.term == now.term && before.vote != 0;
    if has_voted && before.vote != now.vote {
        return Some(FaultKind::Broken {
            message: match now.vote {
                0 => format!(
                    "a later record withdraws the vote of term {}; a node never does that",
                    now.term
                ),
                _ => format!("two votes in term {}: a node votes once per term", now.term),
            },
            expected: format!("the vote for {:x}", before.vote),
            found: Some(match now.vote {
                0 => "no vote".to_owned(),
                vote => format!("the vote for {vote:x}"),
            }),
        });
    }
    (now.commit < before.commit).then(|| FaultKind::Broken {
        message: "the commit index decreases from one HardState record to the next; it must never \
            decrease"
            .to_owned(),
        expected: format!("{} or more", before.commit),
        found: Some(now.commit.to_string()),
    })
}
