//! Recovers all data in a damaged FastLog that checksums can still verify.
//!
//! FastLog writes records, such as entries, in batches. A batch consists of one or more frames,
//! each with a checksum. The frames are stored in segment files; a separate file, the anchor, holds
//! the log's settings.
//!
//! A frame with one wrong byte is corrected, because its checksum shows which byte that is. Any
//! other damaged frame is lost, with all of its records. The other frames of its batch are still
//! used: later frames prove that the batch was fully written.
//!
//! A FastLog cannot have index gaps, so each group keeps a single run of consecutive entries: the
//! run that follows on from its snapshot, or else the first run.
//!
//! A lost frame may have replaced entries or changed the vote, unless the bulk writer wrote it. That
//! writer only appends, and ends with a base that says what the log holds.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::ControlFlow;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::api::{
    Entries, Format, LogSource, OpeningWatch, RecordChecksum, RecordScan, RecordStatus, Store,
    StoreError, StoreFile, io_error,
};
use crate::codec::ValueCodec;
use crate::formats::embedded::{GroupLayout, Record};
use crate::formats::fastlog::{FastLogStore, is_archive};
use crate::formats::redb::described::own_records::as_read;
use crate::formats::redb::described::settle_vote;
use crate::io::window::{Source, Window};
use crate::salvage::{
    CorrectedView, Remnant, Salvage, Salvaged, StateOrigin, add_run, indexes_not_kept, usable_run,
};
use raftlog_fastlog::LogView;
use raftlog_fastlog::format::{
    FRAME_HEADER_BYTES, Found, Frame, FrameType, Masked, OWN_RECORDS_SCHEMA, Op, Records,
    SECTOR_BYTES, Salt, SegmentHeader, SegmentNo,
};
use raftlog_model::bytes::{crc32_likely_wrong_byte, crc32_wrong_byte, u32_at};
use raftlog_model::{
    Code, Durability, FaultKind, Finding, GroupId, IndexRange, LogIndex, LogState, Place, Severity,
    Term,
};
use raftlog_vfs::{Fs, Held};

/// Largest frame that is searched for a wrong byte.
const CORRECTABLE_BYTES_MAX: usize = 512 << 10;
/// Length of the checksum at the start of a frame. The checksum covers the rest of the frame.
const CHECKSUM_BYTES: usize = 4;
/// Offset of the frame header field that repeats the previous frame's checksum.
const PREVIOUS_CHECKSUM_OFFSET: usize = 12;

/// A segment and an offset in it.
type Position = (SegmentNo, u64);

/// The position used for frames that are missing after the last readable one.
const AFTER_LAST: Position = (SegmentNo(u64::MAX), 0);

/// Where `place` begins. A file that is not a segment gets the segment number 0.
fn position_of(place: &Place) -> Position {
    let name = place.file.file_name().and_then(|name| name.to_str());
    let number = name.and_then(SegmentNo::from_file_name).unwrap_or_default();
    (number, place.offset_bytes)
}

fn end_of(place: &Place) -> u64 {
    place.offset_bytes.saturating_add(place.len_bytes)
}

/// Whether `place` begins in `region`.
fn begins_in(region: &Place, place: &Place) -> bool {
    (region.offset_bytes..end_of(region)).contains(&place.offset_bytes) && region.file == place.file
}

/// The first of `frames` that ends after `at`. `frames` must be in log order.
fn first_frame_ending_after(frames: &[Place], at: Position) -> Option<&Place> {
    let next = frames.partition_point(|frame| (position_of(frame).0, end_of(frame)) <= at);
    frames.get(next)
}

/// Whether a fault means that records are lost: a segment is missing, bytes before sound records
/// are damaged (R115), or a record cannot be decoded (R122).
fn means_lost_records(fault: &Finding) -> bool {
    // The fault code does not identify a missing segment, because a damaged segment header has the
    // same code. Nor does the `FaultKind` alone, because a missing anchor has the same kind. So
    // check both that the kind is `Missing` and that the file is a segment.
    let is_missing_segment = matches!(fault.facts, FaultKind::Missing { .. })
        && fault.place.as_ref().is_some_and(|place| position_of(place).0 > SegmentNo(0));
    fault.severity == Severity::Error
        && (is_missing_segment || matches!(fault.code, Code::DAMAGE | Code::UNDECODABLE))
}

/// A damaged FastLog, opened for repair.
pub(crate) struct FastLogSalvage {
    store: FastLogStore,
    groups: BTreeMap<GroupId, Selection>,
    /// The lost frames that an intact frame follows.
    enclosed: Vec<Place>,
    /// Locations of the corrected bytes. The source itself does not change.
    mended: Vec<Place>,
    /// Damage outside of the frames, for example in a segment header. A repair writes a new log
    /// without this damage.
    renewed: Vec<Finding>,
    may_lack_groups: bool,
    /// Keeps the server from writing while the log is read.
    _lock: Option<Box<dyn Held>>,
}

/// The entries that a group keeps, and what it lost.
#[derive(Default)]
struct Selection {
    kept: Option<IndexRange>,
    salvaged: Salvaged,
    /// See [`Remnant::breaks`].
    breaks: Vec<LogIndex>,
    /// See [`Remnant::certain_to`].
    certain_to: Option<LogIndex>,
    /// The entries in frames that were corrected without proof.
    corrected: Vec<IndexRange>,
    has_name: bool,
    /// Whether the term and the vote were written after all lost frames.
    has_newest_vote: bool,
}

impl FastLogSalvage {
    /// Opens the log in `dir`. The caller must have locked its anchor, if there is one.
    pub(crate) fn open(
        fs: &Arc<dyn Fs>,
        dir: &Path,
        lock: Option<Box<dyn Held>>,
        watch: &mut OpeningWatch<'_>,
    ) -> Result<FastLogSalvage, StoreError> {
        let live = false;
        let mut mended = CorrectedView::new(fs);
        let mut store = FastLogStore::open_watched(fs, dir, live, watch)?;
        let mut lost = lost_frames(&store)?;
        let unproven = correct_frames(&mut mended, &store, &lost)?;
        if !mended.places().is_empty() {
            store = FastLogStore::open_watched(mended.fs(), dir, live, watch)?;
            lost = lost_frames(&store)?;
        }
        let faults = store.opening_findings().to_vec();
        let batches = damaged_batches(mended.fs().as_ref(), &store, &lost)?;
        if !batches.is_empty() {
            // Reopen the log, treating each valid frame in these batches as independent.
            store = FastLogStore::open_as(mended.fs(), dir, watch, |vfs, watch| {
                LogView::open_split(vfs, dir, batches, watch)
            })?;
        }
        // If a lost region contains no damaged frame, its frames are missing altogether.
        let at_opening = store.opening_findings();
        let all = faults.iter().chain(&at_opening);
        let regions =
            all.filter(|fault| means_lost_records(fault)).filter_map(|fault| fault.place.as_ref());
        let missing = regions.filter(|region| !lost.iter().any(|frame| begins_in(region, frame)));
        let mut losses: Vec<Position> = missing.chain(&lost).map(position_of).collect();
        let FoundRecords { states, lost_segments, last } = find_state_records(&store, &faults)?;
        let damaged = faults.iter().filter(|it| means_lost_records(it));
        let absent = if damaged.clone().next().is_some() {
            absent_segments(&store, dir)
        } else {
            Vec::new()
        };
        // No fault has the place of a missing oldest segment.
        losses.extend(absent.iter().map(position_of));
        let damaged = absent.into_iter().chain(damaged.filter_map(|it| it.place.clone()));
        let enclosed = damaged.filter(|it| (position_of(it).0, end_of(it)) <= last).collect();
        losses.extend(lost_segments);
        if store.view.anchor().is_some_and(|anchor| anchor.sync_point > store.view.last()) {
            // The anchor records that later frames were synced.
            losses.push(AFTER_LAST);
        }
        if is_archive(dir, &fs.list(dir).map_err(io_error("list", dir))?) {
            // An archive lacks the newest segments, which are still in the log directory.
            losses.push(AFTER_LAST);
        }
        losses.sort();
        let has_base_after_losses =
            store.view.has_exact_state() && losses.last().is_some_and(|last| *last != AFTER_LAST);
        let ids = store.groups()?;
        // Lost frames may have held all records of a group. A program with one log has no other.
        let may_lack_groups =
            !losses.is_empty() && !has_base_after_losses && ids != [GroupId::Unnamed];
        let mut groups = BTreeMap::new();
        for group in ids {
            let state = states.get(&group).copied().unwrap_or_default();
            let state = StateRecords { has_base_after_losses, ..state };
            let selected = select_entries(&store, &group, (&losses, &unproven), state)?;
            groups.insert(group, selected);
        }
        if groups.is_empty() && !losses.is_empty() {
            let salvaged = Salvaged { state: StateOrigin::Lost, ..Salvaged::default() };
            groups.insert(GroupId::Unnamed, Selection { salvaged, ..Selection::default() });
        }
        // Damage affects the whole log, so report it once, with the first group. R114 is an
        // interrupted write at the end.
        let is_in_frames =
            |fault: &Finding| means_lost_records(fault) || fault.code == Code::TORN_WRITE;
        let (in_frames, others): (Vec<Finding>, Vec<Finding>) =
            faults.into_iter().partition(is_in_frames);
        if let Some(first) = groups.values_mut().next() {
            in_frames.into_iter().for_each(|fault| first.salvaged.add_dropped(fault));
        }
        let renewed = others.into_iter().filter(|fault| fault.severity > Severity::Info);
        let (mended, renewed, _lock) = (mended.places().to_vec(), renewed.collect(), lock);
        Ok(FastLogSalvage { store, groups, enclosed, mended, renewed, may_lack_groups, _lock })
    }
}

/// The first segments that the log needs and lacks, before the last one that it has.
fn absent_segments(store: &FastLogStore, dir: &Path) -> Vec<Place> {
    const ABSENT_MAX: usize = 64;
    let Some(anchor) = store.view.anchor() else { return Vec::new() };
    let names = store.files().iter().filter_map(|file| file.path.file_name()?.to_str());
    let present = BTreeSet::from_iter(names.filter_map(SegmentNo::from_file_name));
    let Some(last) = present.last().copied() else { return Vec::new() };
    let next_kept =
        |number: &SegmentNo| Some(store.view.next_kept(SegmentNo(number.0.checked_add(1)?)));
    let needed = std::iter::successors(Some(anchor.oldest), next_kept).take_while(|it| *it < last);
    let whole_file = |number: SegmentNo| Place {
        file: dir.join(number.file_name()).into(),
        offset_bytes: 0,
        len_bytes: 0,
    };
    needed.filter(|number| !present.contains(number)).take(ABSENT_MAX).map(whole_file).collect()
}

/// The damaged frames in log order, excluding a torn write at the end.
fn lost_frames(store: &FastLogStore) -> Result<Vec<Place>, StoreError> {
    let findings = store.opening_findings();
    let regions = findings.iter().filter(|fault| means_lost_records(fault));
    let regions: Vec<&Place> = regions.filter_map(|fault| fault.place.as_ref()).collect();
    let mut frames = Vec::new();
    if regions.is_empty() {
        return Ok(frames);
    }
    store.scan(&mut |record| {
        if record.kind == "frame"
            && record.checksum == RecordChecksum::Bad
            && regions.iter().any(|region| begins_in(region, &record.place))
        {
            frames.push(record.place);
        }
        ControlFlow::Continue(())
    })?;
    Ok(frames)
}

/// A segment's checksum seed, which depends on the log's uid. `None` if neither the anchor nor the
/// segment header provides the uid.
fn salt_of(store: &FastLogStore, source: &Source) -> Result<Option<Salt>, StoreError> {
    let number = position_of(&source.place(0, 0)).0;
    let uid = match store.view.anchor() {
        Some(anchor) => Some(anchor.uid),
        None => {
            let mut window = Window::new(source);
            let sector = window.at(0, SECTOR_BYTES)?.first_chunk::<SECTOR_BYTES>();
            sector.and_then(|sector| Some(SegmentHeader::decode(sector).ok()?.uid))
        }
    };
    Ok(uid.map(|uid| Salt::new(uid, number)))
}

struct Correction {
    /// Offset of the wrong bytes in the frame.
    at: usize,
    /// The replacement bytes.
    bytes: Vec<u8>,
    /// Length of the frame.
    frame_bytes: usize,
    /// Whether the correction counts as proven rather than just likely: other damage would rarely
    /// produce the same checksums.
    is_proven: bool,
}

/// Corrects the `lost` frames that have a single wrong byte. Returns the frames whose correction is
/// likely, but not proven.
fn correct_frames(
    mended: &mut CorrectedView,
    store: &FastLogStore,
    lost: &[Place],
) -> Result<Vec<Place>, StoreError> {
    let mut unproven = Vec::new();
    for place in lost {
        let source = Source::open(mended.fs().as_ref(), &place.file)?;
        let Some(salt) = salt_of(store, &source)? else { continue };
        // `RecordScan` skips zeros before a damaged frame. If the frame's checksum starts with
        // zeros, the frame really begins up to 4 bytes before `place`.
        let earliest = place.offset_bytes.saturating_sub(CHECKSUM_BYTES as u64);
        let mut window = Window::new(&source);
        let bytes = window.at(earliest, CHECKSUM_BYTES)?.get(..CHECKSUM_BYTES).unwrap_or_default();
        let zeros = bytes.iter().rev().take_while(|byte| **byte == 0).count() as u64;
        for mut begin in (place.offset_bytes - zeros..=place.offset_bytes).rev() {
            let corrections = mended.places().len();
            // Several frames in a row may each have a wrong byte.
            while begin < end_of(place)
                && let Some(found) = find_correction(&source, (begin, end_of(place)), salt)?
            {
                mended.put(&place.file, begin.saturating_add(found.at as u64), &found.bytes)?;
                let frame = source.place(begin, found.frame_bytes as u64);
                begin = end_of(&frame);
                unproven.extend((!found.is_proven).then_some(frame));
            }
            if mended.places().len() > corrections {
                break;
            }
        }
    }
    Ok(unproven)
}

/// Finds a single wrong byte in the frame at `begin`. `next` is the offset of the next sound frame,
/// or the end of the file.
fn find_correction(
    source: &Source,
    (begin, next): (u64, u64),
    salt: Salt,
) -> Result<Option<Correction>, StoreError> {
    let to_next = usize::try_from(next.saturating_sub(begin)).unwrap_or(usize::MAX);
    let mut window = Window::new(source);
    let wanted = to_next.min(CORRECTABLE_BYTES_MAX) + FRAME_HEADER_BYTES;
    let bytes = window.at(begin, wanted)?;
    let bytes = bytes.get(..wanted).unwrap_or(bytes);
    let claimed_len = u32_at(bytes, CHECKSUM_BYTES).and_then(|len| usize::try_from(len).ok());
    let claimed_len = claimed_len.map(|len| len.saturating_add(FRAME_HEADER_BYTES));
    // The next frame repeats the checksum of this one. The last frame of a segment has only zeros there.
    let repeated = bytes.get(to_next..).and_then(|next| u32_at(next, PREVIOUS_CHECKSUM_OFFSET));
    let repeated = repeated.filter(|checksum| *checksum != 0);
    let to_zeros = bytes.iter().take(to_next).rposition(|byte| *byte != 0).map(|last| last + 1);
    // Try three lengths: up to the next sound frame; the length in the header, which applies if more
    // damaged frames follow; and up to the zeros at the end of the segment.
    let is_shorter = |len: &usize| *len < to_next;
    let lengths = [
        (Some(to_next), repeated),
        (claimed_len.filter(is_shorter), None),
        (to_zeros.filter(is_shorter), None),
    ];
    let remaining = source.size_bytes.saturating_sub(begin);
    let found = lengths.into_iter().find_map(|(len, repeated)| {
        correct_one_byte(bytes.get(..len?)?, repeated.map(Masked), (remaining, salt))
    });
    Ok(found)
}

/// Finds the single wrong byte of a frame; `None` if no such correction gives a valid frame.
/// `repeated` is the next frame's copy of this frame's checksum, if that copy can be read.
/// `remaining` is the number of bytes from the start of the frame to the end of the file. Checksums
/// are stored with a mask ([`Masked`]).
fn correct_one_byte(
    frame: &[u8],
    repeated: Option<Masked>,
    (remaining, salt): (u64, Salt),
) -> Option<Correction> {
    let stored = Masked(u32_at(frame, 0)?);
    let covered = frame.get(CHECKSUM_BYTES..).filter(|_| frame.len() >= FRAME_HEADER_BYTES)?;
    let computed = salt.checksum(covered);
    let differing_bytes =
        (stored.0 ^ computed.0).to_le_bytes().iter().filter(|byte| **byte != 0).count();
    let (at, bytes, is_proven) = match repeated {
        // Only the checksum is wrong.
        Some(repeated) if repeated == computed => (0, computed.0.to_le_bytes().to_vec(), true),
        None if differing_bytes == 1 => (0, computed.0.to_le_bytes().to_vec(), true),
        // The checksum is wrong, and so are other bytes.
        Some(repeated) if repeated != stored => return None,
        _ => {
            let (difference, len) = (stored.crc() ^ computed.crc(), covered.len() as u64);
            let (from_end, bits) = crc32_likely_wrong_byte(difference, len)?;
            let at = frame.len().checked_sub(1)?.checked_sub(usize::try_from(from_end).ok()?)?;
            let is_proven = bits.is_power_of_two() || crc32_wrong_byte(difference, len).is_some();
            (at, vec![frame.get(at)? ^ bits], is_proven)
        }
    };
    let mut corrected = frame.to_vec();
    corrected.get_mut(at..at + bytes.len())?.copy_from_slice(&bytes);
    let is_frame = matches!(Found::at_start(&corrected, remaining, salt),
        Found::Frame(found) if found.len_bytes() == frame.len());
    is_frame.then_some(Correction { at, bytes, frame_bytes: frame.len(), is_proven })
}

/// The damaged batches in which some frames are valid and can be used on their own. A base (a batch
/// that repeats the state of every group) is excluded, because its records are only meaningful
/// together.
fn damaged_batches(
    fs: &dyn Fs,
    store: &FastLogStore,
    lost: &[Place],
) -> Result<Vec<Place>, StoreError> {
    let mut batches = Vec::new();
    // A missing segment (R116) has no frames.
    let has_frames =
        |fault: &&Finding| means_lost_records(fault) && fault.code != Code::MISSING_FILES;
    let findings = store.opening_findings();
    let losses = findings.iter().filter(has_frames);
    let regions = losses.filter_map(|fault| fault.place.as_ref());
    for region in regions.filter(|region| region.len_bytes > 0) {
        let source = Source::open(fs, &region.file)?;
        let Some(salt) = salt_of(store, &source)? else { continue };
        let (mut at, mut has_parts, mut has_base) = (region.offset_bytes, false, false);
        while at < end_of(region) {
            if let Some((frame, is_in_base)) = frame_at(&source, at, salt)? {
                has_parts |= frame.kind == FrameType::Part || frame.part > 1;
                has_base |= is_in_base;
                at = at.saturating_add(frame.len_bytes() as u64);
                continue;
            }
            let damaged = first_frame_ending_after(lost, (position_of(region).0, at));
            let Some(damaged) = damaged.filter(|frame| frame.file == region.file) else { break };
            at = end_of(damaged);
        }
        if has_parts && !has_base {
            batches.push(region.clone());
        }
    }
    Ok(batches)
}

/// The frame at `at`, and whether its records belong to a base. `None` if no valid frame begins
/// there.
fn frame_at(source: &Source, at: u64, salt: Salt) -> Result<Option<(Frame, bool)>, StoreError> {
    let (mut window, mut need) = (Window::new(source), FRAME_HEADER_BYTES);
    let remaining = source.size_bytes.saturating_sub(at);
    loop {
        let bytes = window.at(at, need)?;
        match Found::at_start(bytes, remaining, salt) {
            Found::NeedBytes(more) if more > need => need = more,
            Found::Frame(frame) => {
                let payload = bytes.get(FRAME_HEADER_BYTES..frame.len_bytes());
                let mut records = Records::new(payload.unwrap_or_default());
                let is_in_base = std::iter::from_fn(|| records.next_record().ok()?)
                    .any(|record| matches!(record.op, Op::Base { .. } | Op::Bounds(_)));
                return Ok(Some((frame, is_in_base)));
            }
            _ => return Ok(None),
        }
    }
}

/// Where a group's live state records are stored.
#[derive(Clone, Copy, Debug, Default)]
struct StateRecords {
    /// Whether the record that names the group exists.
    has_name: bool,
    /// The newest term and vote.
    hard: Option<Position>,
    /// The position of the live stable key that was written first. If it comes after all lost
    /// frames, so do the other stable keys.
    stable: Option<Position>,
    /// The last entry that a purge has copied forward.
    last_copied: Option<LogIndex>,
    /// The group's bounds in the newest base.
    bounds: Option<Position>,
    /// The last filler of the log. Only the bulk writer writes fillers, so it wrote all before it.
    bulk_end: Option<Position>,
    /// Whether a complete base follows all lost frames, so that the state and the bounds are exact.
    has_base_after_losses: bool,
}

struct FoundRecords {
    states: BTreeMap<GroupId, StateRecords>,
    /// The segments that have neither a valid header (R116) nor a readable record. Their contents are
    /// unknown, so they are treated as lost.
    lost_segments: Vec<Position>,
    /// The last live record.
    last: Position,
}

/// Finds each group's live state records.
fn find_state_records(
    store: &FastLogStore,
    faults: &[Finding],
) -> Result<FoundRecords, StoreError> {
    let headers = faults
        .iter()
        .filter(|fault| fault.code == Code::MISSING_FILES && fault.severity == Severity::Error);
    // Segments without a valid header. The scan removes those that have a readable record.
    let mut segments: Vec<&Place> = headers.filter_map(|fault| fault.place.as_ref()).collect();
    segments.retain(|place| position_of(place).0 > SegmentNo(0));
    let mut states: BTreeMap<GroupId, StateRecords> = BTreeMap::new();
    let (mut bulk_end, mut last) = (None, Position::default());
    store.scan(&mut |record| {
        if record.kind == "filler" {
            bulk_end = Some(position_of(&record.place));
        }
        let Some(group) = record.group else { return ControlFlow::Continue(()) };
        segments.retain(|place| place.file != record.place.file);
        if record.status == RecordStatus::Live {
            let at = position_of(&record.place);
            last = at;
            match record.kind.as_str() {
                "group" => states.entry(group).or_default().has_name = true,
                "hard state" => states.entry(group).or_default().hard = Some(at),
                "bounds" => states.entry(group).or_default().bounds = Some(at),
                "copy" => {
                    let known = &mut states.entry(group).or_default().last_copied;
                    *known = record.range.map(IndexRange::last).max(*known);
                }
                "stable key" => _ = states.entry(group).or_default().stable.get_or_insert(at),
                _ => {}
            }
        }
        ControlFlow::Continue(())
    })?;
    states.values_mut().for_each(|state| state.bulk_end = bulk_end);
    Ok(FoundRecords {
        states,
        lost_segments: segments.into_iter().map(position_of).collect(),
        last,
    })
}

/// Whether there is a record, and it follows all `losses`.
fn is_after_all(losses: &[Position], record: Option<Position>) -> bool {
    record.is_some_and(|at| losses.last().is_none_or(|loss| *loss < at))
}

/// Whether a group has the name that a reader gives it if its own is lost.
fn is_placeholder(group: &GroupId) -> bool {
    let number = group.name().and_then(|name| name.strip_prefix("lost-"));
    number.is_some_and(|number| number.parse::<u64>().is_ok())
}

/// Selects which of a group's entries to keep, and reports what is missing or unverified. `losses`
/// are the positions of lost frames, and `unproven` are frames that were corrected without proof.
fn select_entries(
    store: &FastLogStore,
    group: &GroupId,
    (losses, unproven): (&[Position], &[Place]),
    state_records: StateRecords,
) -> Result<Selection, StoreError> {
    // If the lost frames only appended entries, and a base follows them, its bounds and its state
    // are exact, and nothing else is in doubt.
    let is_accounted_for =
        is_after_all(losses, state_records.bulk_end) && is_after_all(losses, state_records.bounds);
    let losses = if is_accounted_for { &[] } else { losses };
    let is_lost_between = |from: Position, to: Position| {
        let first = losses.partition_point(|loss| *loss < from);
        losses.get(first).is_some_and(|loss| *loss < to)
    };
    // If the new entries were in a segment that a purge has removed, their copies may be anywhere after it.
    let may_be_replaced = |from: Position, next: Position| {
        let gap = store.view.next_removed(from.0).filter(|gap| *gap < next.0);
        is_lost_between(from, next) || gap.is_some_and(|gap| is_lost_between((gap, 0), AFTER_LAST))
    };
    let state = store.state(group)?;
    // In a log with own records, only the engine's compaction shows where the entries begin.
    let compacted = store.view.state(group).and_then(|stored| stored.compacted).or(state.compacted);
    let covered = compacted.map(|id| id.index).max(state.snapshot_id().map(|id| id.index));
    let (mut runs, mut salvaged) = (Vec::<IndexRange>::new(), Salvaged::default());
    let mut previous: Option<(LogIndex, Term, Position)> = None;
    let (mut breaks, mut corrected) = (Vec::new(), Vec::new());
    for located in store.heads(group, IndexRange::ALL)? {
        let head = match located {
            Ok(located) => located.head,
            // Entries are missing here.
            Err(StoreError::Fault(_)) => continue,
            Err(error) => return Err(error),
        };
        let (index, at) = (head.index, head.place.as_ref().map(position_of).unwrap_or_default());
        match previous {
            // A leader has all earlier entries when it writes an entry, and it never replaces
            // entries that it wrote. So a lost frame between two entries can only have replaced
            // something if their terms differ.
            Some((last, term, from)) if term != head.term && may_be_replaced(from, at) => {
                breaks.push(last);
            }
            Some(_) => {}
            None => {
                let begins_late = Some(index) > covered.unwrap_or_default().next();
                // A copy lies after later entries, so any lost frame may have held the first ones.
                let is_after_a_loss = state_records.last_copied.is_some() && !losses.is_empty()
                    || is_lost_between(Position::default(), at);
                salvaged.open_begin =
                    begins_late && is_after_a_loss && !state_records.has_base_after_losses;
            }
        }
        let is_corrected =
            first_frame_ending_after(unproven, at).is_some_and(|frame| position_of(frame) <= at);
        if is_corrected {
            add_run(&mut corrected, IndexRange::single(index));
        }
        add_run(&mut runs, IndexRange::single(index));
        // A copy does not show when its entry was appended, so any lost frame may have come later.
        let is_copy = Some(index) <= state_records.last_copied;
        previous = Some((index, head.term, if is_copy { Position::default() } else { at }));
    }
    let is_end_after_losses = is_after_all(losses, previous.map(|(.., at)| at));
    // A base has the bounds, but a lost frame may still have replaced the last entries. That takes a
    // leader of a later term.
    if let Some((last, term, _)) = previous
        && state_records.has_base_after_losses
        && !is_end_after_losses
        && Some(term) != state.hard.term
    {
        breaks.push(last);
    }
    let selected = usable_run(&runs, covered);
    // If nothing is kept, the log continues after the snapshot, and lacks only what follows it.
    let needed = match (selected, covered) {
        (None, Some(covered)) => {
            covered.next().and_then(|it| IndexRange::new(it, LogIndex(u64::MAX)))
        }
        _ => Some(IndexRange::ALL),
    };
    let all = state.bounds.zip(needed).and_then(|(bounds, needed)| bounds.intersection(needed));
    salvaged.missing.extend(all.into_iter().flat_map(|all| indexes_not_kept(all, selected)));
    // Committed entries are never replaced. But a commit index that was stored after a lost frame
    // or a gap may be meant for the entries that were in there.
    let has_gaps = store.view.next_removed(SegmentNo(0)).is_some();
    let precedes_losses = |at: Position| losses.first().is_none_or(|loss| at < *loss);
    let is_commit_sure = !has_gaps && state_records.hard.is_some_and(precedes_losses);
    let certain_to = if is_commit_sure { state.hard.commit.max(covered) } else { covered };
    if let Some(selected) = selected {
        let uncertain = certain_to.unwrap_or_default().next().zip(breaks.last().copied());
        let uncertain =
            uncertain.and_then(|(from, last)| IndexRange::new(from, last)?.intersection(selected));
        let corrected_in = |range: IndexRange| -> u64 {
            corrected.iter().filter_map(|it| it.intersection(range)).map(IndexRange::count).sum()
        };
        salvaged.unchecked =
            corrected_in(selected) + uncertain.map_or(0, |it| it.count() - corrected_in(it));
    }
    let has_name = state_records.has_name && !is_placeholder(group);
    let has_newest_vote = is_after_all(losses, state_records.hard);
    if !losses.is_empty() && !state_records.has_base_after_losses {
        if !is_end_after_losses {
            salvaged.open_end = Some(selected.map(IndexRange::last));
        }
        let are_keys_newest =
            state_records.stable.is_none() || is_after_all(losses, state_records.stable);
        salvaged.state = if has_name && has_newest_vote && are_keys_newest {
            // What was found is the newest, but a lost frame may have held a further key.
            StateOrigin::Unproven
        } else {
            // A lost frame may have held a newer term, vote or stable key, so the state may be old.
            StateOrigin::CommitBefore
        };
    }
    Ok(Selection {
        kept: selected,
        salvaged,
        breaks,
        certain_to,
        corrected,
        has_name,
        has_newest_vote,
    })
}

impl Salvage for FastLogSalvage {
    fn format(&self) -> Format {
        Format::FastLog
    }

    fn files(&self) -> &[StoreFile] {
        self.store.files()
    }

    fn durability(&self) -> Option<Durability> {
        self.store.view.anchor()?.default_level
    }

    fn mended(&self) -> &[Place] {
        &self.mended
    }

    fn renewed(&self) -> &[Finding] {
        &self.renewed
    }

    fn may_lack_groups(&self) -> bool {
        self.may_lack_groups
    }

    fn archive_dir(&self) -> Option<PathBuf> {
        self.store.view.archive_dir()
    }

    fn groups(&self) -> Vec<GroupId> {
        self.groups.keys().cloned().collect()
    }

    fn state(&self, group: &GroupId) -> LogState {
        let mut state = self.store.state(group).unwrap_or_default();
        state.bounds = self.groups.get(group).and_then(|it| it.kept);
        if self.store.view.has_own_records() {
            // The new log must have the mark, even if nothing is left of its group.
            let stored = self.store.view.state(group).unwrap_or_default();
            let schema = Some(OWN_RECORDS_SCHEMA.to_owned());
            return as_read(LogState { schema, bounds: state.bounds, ..stored });
        }
        self.fit_to_bounds(&mut state);
        // If the group's schema is lost, only the entries that are kept show the codec of its vote.
        settle_vote(&mut state, &self.store, group, None);
        state
    }

    fn salvaged(&self, group: &GroupId) -> &Salvaged {
        self.groups.get(group).map_or(Salvaged::empty(), |it| &it.salvaged)
    }

    fn entries(&self, group: &GroupId) -> Result<Entries<'_>, StoreError> {
        match self.groups.get(group).and_then(|it| it.kept) {
            Some(kept) => self.store.entries(group, kept),
            None => Ok(Box::new(std::iter::empty())),
        }
    }

    fn remnant(&self, group: &GroupId) -> Result<Remnant, StoreError> {
        let Some(found) = self.groups.get(group) else { return Ok(Remnant::default()) };
        let compacted = self.store.state(group).unwrap_or_default().compacted;
        let state = LogState { compacted, ..self.state(group) };
        // An adapter prefers a newer HardState to the key with the vote, but only in a codec that
        // raftlog can write. In any other, the key is outdated if the term changed in the lost frames.
        let is_key_doubtful = GroupLayout::of(&state).is_some_and(|layout| {
            let is_opaque = layout.codec() == ValueCodec::Raw || layout.has_foreign_records(&state);
            let has_key = layout.whole_record(&state, Record::Vote).is_some();
            is_opaque && !(has_key && found.breaks.is_empty())
        });
        let mut remnant = Remnant::new(state, &found.salvaged);
        if found.has_name && found.has_newest_vote && remnant.salvaged.state > StateOrigin::Newest {
            remnant.salvaged.state =
                if is_key_doubtful { StateOrigin::CommitBefore } else { StateOrigin::Unproven };
        }
        Ok(Remnant {
            breaks: found.breaks.clone(),
            certain_to: found.certain_to,
            unverified: found.corrected.clone(),
            is_state_before_loss: found.has_name && !found.has_newest_vote,
            ..remnant
        })
    }

    fn readable_entries(&self, group: &GroupId) -> Result<Entries<'_>, StoreError> {
        if self.salvaged(group).state == StateOrigin::Lost {
            return self.entries(group);
        }
        self.store.entries(group, IndexRange::ALL)
    }

    /// A log begins right after `compacted`, so that field is cleared if the entries begin elsewhere.
    fn fit_to_bounds(&self, state: &mut LogState) {
        let begin = state.bounds.and_then(|bounds| bounds.first().previous());
        state.compacted = state.compacted.filter(|id| begin.is_none_or(|begin| id.index == begin));
    }

    fn enclosed_damage(&self) -> Vec<Place> {
        self.enclosed.clone()
    }
}
