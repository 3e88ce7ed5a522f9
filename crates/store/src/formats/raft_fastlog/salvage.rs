//! Recovers the plausible records and entries from a damaged tidwall/raft-fastlog file.
//!
//! The file is a sequence of records. Some records contain entries, others set or delete stable
//! keys or delete entries. The format has no checksums, so damage is only detected when a
//! record or entry is inconsistent with its predecessor. Either of the two may be damaged, so both
//! are dropped. Reading resumes at the next recognisable record or entry.
//!
//! If the last record is incomplete, its complete entries are kept.
//!
//! The damaged bytes are overwritten with no-op records in an in-memory overlay of the file (the
//! view), so that the ordinary reader can read the rest. The file itself does not change.

use std::ops::{ControlFlow, Range};
use std::path::Path;
use std::sync::Arc;

use crate::api::{
    Entries, Format, LogSource, OpeningStep, OpeningWatch, Reading, Store, StoreError, StoreFile,
    indexes, io_error,
};
use crate::formats::raft_fastlog::RaftFastlogStore;
use crate::formats::raft_fastlog::format::{
    DATA_BYTES_MAX, ENTRIES_HEAD_BYTES, ENTRY_HEAD_BYTES, put_delete_key_head, put_entries_head,
};
use crate::formats::raft_fastlog::recognise::KEY_BYTES_MAX;
use crate::formats::raft_fastlog::records::{Item, Records, Stop};
use crate::formats::raft_fastlog::search::{
    KEYS, RECOGNITION_BYTES, begins_record, find_next, is_plausible_after_damage,
    is_plausible_deletion,
};
use crate::io::sparse_index::StoredEntry;
use crate::io::window::Source;
use crate::salvage::{CorrectedView, Remnant, Salvage, Salvaged, StateOrigin, add_run};
use raftlog_model::{
    Code, EntryHead, Finding, GroupId, IndexRange, LogIndex, LogState, Place, Severity,
};
use raftlog_vfs::{Fs, OpenMode, Writers};

/// A damaged raft-fastlog file, opened for repair.
pub(crate) struct RaftFastlogSalvage {
    store: RaftFastlogStore,
    salvaged: Salvaged,
    /// See [`Remnant::breaks`].
    breaks: Vec<LogIndex>,
    /// Locations of the entry counts that were corrected. The source itself does not change.
    mended: Vec<Place>,
    /// A warning about deleted entries that would reappear if a server loaded the source. The
    /// repaired log does not contain them.
    warnings: Vec<Finding>,
}

impl RaftFastlogSalvage {
    /// Opens the file at `path`. `writers` describes the processes that use it.
    pub(crate) fn open(
        fs: &Arc<dyn Fs>,
        path: &Path,
        writers: &Writers,
        watch: &mut OpeningWatch<'_>,
    ) -> Result<RaftFastlogSalvage, StoreError> {
        let (mut overlay, mut lost) = (CorrectedView::new(fs), Vec::new());
        // Read the log as the server held it in memory, so that deleted entries stay deleted.
        let reading = Reading::Meant;
        let mut store = RaftFastlogStore::open_watched(fs.as_ref(), path, reading, writers, watch)?;
        let is_damaged = store.opening_findings().iter().any(|fault| fault.code == Code::DAMAGE);
        // An entry with index 0 counts as damage: no server writes one, and the repaired log could
        // not hold it.
        let has_index_0 = store.entries.bounds().is_some_and(|all| all.first() == LogIndex(0));
        let ends_in_zeros = |store: &RaftFastlogStore| {
            store.replay.incomplete.is_some_and(|it| matches!(it.stop, Stop::Zeros { .. }))
        };
        let mut has_zeroed_end = ends_in_zeros(&store);
        if is_damaged || has_index_0 || has_zeroed_end {
            let source = Source::open(fs.as_ref(), path)?;
            let total_bytes = source.size_bytes;
            let progress = &mut |done_bytes| watch(OpeningStep { done_bytes, total_bytes });
            lost = replace_damage(&mut overlay, &source, progress)?;
            let view = overlay.fs().as_ref();
            store = RaftFastlogStore::open_watched(view, path, reading, writers, watch)?;
            has_zeroed_end |= ends_in_zeros(&store);
        }
        // If bytes were lost, some changes in the view correct nothing: they only make the reader
        // skip those bytes. In that case, report none of the changes as corrections.
        let mended_places = if lost.is_empty() { overlay.places().to_vec() } else { Vec::new() };
        let torn = keep_complete_entries(&mut overlay, &store)?;
        if torn.is_some() {
            let view = overlay.view().as_ref();
            store = RaftFastlogStore::open_watched(view, path, reading, writers, watch)?;
        }
        let (mut salvaged, breaks) = find_missing(&mut store, &lost)?;
        // A power cut leaves zeros, and so does a lost block with acknowledged entries and votes.
        if has_zeroed_end {
            doubt_end(&mut salvaged, &store);
        }
        if let Some(fault) = torn {
            doubt_end(&mut salvaged, &store);
            salvaged.add_dropped(fault);
        }
        for range in &lost {
            let found = "the record or entry that begins here may be damaged, and what follows it \
                         is neither a record nor an entry";
            let place = Place {
                file: Arc::from(path),
                offset_bytes: range.start,
                len_bytes: range.end - range.start,
            };
            salvaged.add_dropped(
                Finding::note(Code::DAMAGE, found).at(place).in_group(&GroupId::Unnamed),
            );
        }
        for fault in &store.faults {
            // A stable key with an impossible value is copied unchanged.
            if fault.code == Code::IMPOSSIBLE_STATE {
                salvaged.odd.push(fault.clone());
                continue;
            }
            // This damage could not be replaced with no-op records, so entries after the last
            // readable one may be lost.
            if fault.code == Code::DAMAGE {
                doubt_end(&mut salvaged, &store);
            }
            salvaged.add_dropped(fault.clone());
        }
        let ghosts = store.replay.ghosts.entry_count();
        let found = format!("deleted entries that reappear after a restart: {ghosts}");
        let fault = Finding::note(Code::GHOST, found).as_severity(Severity::Warning);
        let warnings =
            if ghosts > 0 { vec![fault.in_group(&GroupId::Unnamed)] } else { Vec::new() };
        Ok(RaftFastlogSalvage { store, salvaged, breaks, mended: mended_places, warnings })
    }
}

/// An intact record may end in a few zeros. They are taken for damage if they go back to the beginning of
/// a sector, or are more than the last fields of a record explain.
const SECTOR_BYTES: u64 = 512;
const ZEROS_OF_DAMAGE: u64 = 24;

/// A record that contains entries.
struct EntriesRecord {
    at: u64,
    /// How many of its entries were read and are kept.
    kept: u64,
    /// Whether the entry count in its header is wrong.
    has_wrong_count: bool,
}

/// Replaces damage in the view, so that the rest can be read. Returns the lost byte ranges, in
/// ascending order.
fn replace_damage(
    overlay: &mut CorrectedView,
    source: &Source,
    progress: &mut dyn FnMut(u64) -> ControlFlow<()>,
) -> Result<Vec<Range<u64>>, StoreError> {
    let (path, size_bytes) = (&source.path, source.size_bytes);
    let mut records = Records::new(source, size_bytes);
    let mut lost = Vec::<Range<u64>>::new();
    // The start of the previous record or entry.
    let mut previous_at = 0;
    // The record to which the next entry belongs, and the previous entry in it.
    let (mut record, mut previous) = (None::<EntriesRecord>, None::<StoredEntry>);
    loop {
        let at = records.at();
        if progress(at).is_break() {
            return Err(StoreError::Stopped);
        }
        let head = at..size_bytes.min(at + RECOGNITION_BYTES as u64);
        if records.entries_left() > 0 && begins_record(records.read(&head)?, size_bytes - at) {
            // A record begins here, so the current one has fewer entries than its header claims.
            if let Some(record) = &mut record {
                record.has_wrong_count = true;
            }
            records.continue_at(at, 0);
        }
        let found = records.step()?;
        match &found {
            Ok(Item::Entry(entry)) if can_follow(entry, previous.as_ref()) => {
                if let Some(record) = &mut record {
                    record.kept += 1;
                }
                (previous_at, previous) = (at, Some(entry.clone()));
                continue;
            }
            Ok(item) if is_plausible_record(item) => {
                correct_entry_count(overlay, path, record.take())?;
                let has_entries = matches!(item, Item::Entries { .. });
                record =
                    has_entries.then_some(EntriesRecord { at, kept: 0, has_wrong_count: false });
                (previous_at, previous) = (at, None);
                continue;
            }
            Err(Stop::End) => return Ok(lost),
            _ => {}
        }
        // The previous record or entry may be damaged too, so the search begins inside it. The
        // tuple holds the start offsets of the record search and of the entry search.
        let search_from = (previous_at + ENTRIES_HEAD_BYTES, previous_at + ENTRY_HEAD_BYTES);
        let next = find_next(source, search_from, progress)?;
        let may_be_torn = match found {
            // Zeros that begin inside the last complete record may have changed it.
            Err(Stop::Zeros { .. }) if records.entries_left() == 0 => {
                let sector = at.saturating_sub(1) / SECTOR_BYTES * SECTOR_BYTES;
                let end = sector.max(at.saturating_sub(ZEROS_OF_DAMAGE))..at;
                records.read(&end)?.iter().any(|byte| *byte != 0)
            }
            Err(Stop::Short { .. } | Stop::Zeros { .. }) => true,
            _ => false,
        };
        let has_wrong_count = record.as_ref().is_some_and(|record| record.has_wrong_count);
        if next.is_none() && may_be_torn && !has_wrong_count {
            // An interrupted write is not damage. `keep_complete_entries` recovers its entries.
            return Ok(lost);
        }
        let (end, is_entry) = next.map_or((size_bytes, false), |next| (next.at, next.is_entry));
        // If the next record or entry begins right here, nothing is lost: only the number of
        // entries in the current record is wrong.
        let is_lost = end != at || is_entry && record.is_none();
        if let Some(record) = &mut record {
            record.kept = record.kept.saturating_sub(u64::from(is_lost));
            record.has_wrong_count = true;
        }
        if is_lost || !is_entry {
            correct_entry_count(overlay, path, record.take())?;
        }
        if is_lost {
            // If entries follow the damage, they get a record of their own.
            let covered_end = if is_entry { end - ENTRIES_HEAD_BYTES } else { end };
            fill_with_no_ops(overlay, path, previous_at..covered_end)?;
            record = is_entry.then_some(EntriesRecord {
                at: covered_end,
                kept: 0,
                has_wrong_count: true,
            });
            match lost.last_mut().filter(|lost| lost.end == previous_at) {
                Some(lost) => lost.end = end,
                None => lost.push(previous_at..end),
            }
        }
        if next.is_none() {
            return Ok(lost);
        }
        // The number of following entries is unknown, so read entries until a record begins.
        records.continue_at(end, if is_entry { u64::MAX } else { 0 });
        (previous_at, previous) = (end, None);
    }
}

/// If the last record is incomplete, truncates the view after that record's complete entries, and
/// returns a fault for the part that is cut off. `None` if the last record is complete, or if none
/// of its entries can be kept.
fn keep_complete_entries(
    overlay: &mut CorrectedView,
    store: &RaftFastlogStore,
) -> Result<Option<Finding>, StoreError> {
    let (source, is_torn) = (&store.source, |fault: &Finding| fault.code == Code::TORN_WRITE);
    let Some(incomplete) = store.replay.incomplete.filter(|_| store.faults.iter().any(is_torn))
    else {
        return Ok(None);
    };
    let mut records = Records::new(source, source.size_bytes);
    let first_at = incomplete.record_at + ENTRIES_HEAD_BYTES;
    records.continue_at(first_at, incomplete.intact_entry_count());
    let (mut kept, mut end, mut previous) = (0, first_at, None);
    while records.entries_left() > 0
        && let Ok(Item::Entry(entry)) = records.step()?
        && can_follow(&entry, previous.as_ref())
    {
        (kept, end, previous) = (kept + 1, records.at(), Some(entry));
    }
    if kept == 0 {
        return Ok(None);
    }
    let path = &source.path;
    let record = EntriesRecord { at: incomplete.record_at, kept, has_wrong_count: true };
    correct_entry_count(overlay, path, Some(record))?;
    let file = overlay.view().open(path, OpenMode::ReadWrite).map_err(io_error("open", path))?;
    file.set_size(end).map_err(io_error("write", path))?;
    let count = incomplete.entries.map_or(kept, |(_, count)| count);
    let found = format!(
        "the last record is torn: {kept} of its {count} entries are kept.\nIf a power cut \
         interrupted the server, no acknowledged entry is missing. If this is a truncated copy, \
         more entries are missing: take another copy"
    );
    Ok(Some(
        Finding::note(Code::TORN_WRITE, found).at(source.rest(end)).in_group(&GroupId::Unnamed),
    ))
}

/// Rewrites the header of a record if its entry count is wrong.
fn correct_entry_count(
    overlay: &mut CorrectedView,
    path: &Path,
    record: Option<EntriesRecord>,
) -> Result<(), StoreError> {
    let Some(record) = record.filter(|record| record.has_wrong_count) else { return Ok(()) };
    let mut bytes = Vec::new();
    put_entries_head(&mut bytes, record.kept);
    overlay.put(path, record.at, &bytes)
}

/// Whether an entry can follow the `previous` one in the same record.
fn can_follow(entry: &StoredEntry, previous: Option<&StoredEntry>) -> bool {
    let ascends =
        |previous: &StoredEntry| previous.index < entry.index && previous.term <= entry.term;
    is_plausible_after_damage(entry) && previous.is_none_or(ascends)
}

/// Whether `item` is a record that a real server could have written.
fn is_plausible_record(item: &Item) -> bool {
    match item {
        Item::Entries { .. } => true,
        Item::Set { key, .. } => (1..=KEY_BYTES_MAX).contains(&(key.end - key.start)),
        Item::DeleteRange { first, last } => is_plausible_deletion(*first, *last),
        Item::Entry(_) | Item::DeleteKey { .. } => false,
    }
}

/// Turns a range of the view into "delete key" records whose keys are the damaged bytes. No real
/// key has such a name, so the records have no effect.
fn fill_with_no_ops(
    overlay: &mut CorrectedView,
    path: &Path,
    range: Range<u64>,
) -> Result<(), StoreError> {
    let mut at = range.start;
    while at < range.end {
        let left = range.end - at;
        // Split at half the maximum, so that the remainder is long enough for another record.
        let len = if left > DATA_BYTES_MAX { DATA_BYTES_MAX / 2 } else { left };
        let mut bytes = Vec::new();
        put_delete_key_head(&mut bytes, len.saturating_sub(ENTRIES_HEAD_BYTES));
        overlay.put(path, at, &bytes)?;
        at += len;
    }
    Ok(())
}

/// Determines which entries may be missing because of the `lost` bytes. Those bytes may also have
/// held deletion records, so entries that must have been deleted are removed from `store`. Also returns
/// [`Remnant::breaks`].
fn find_missing(
    store: &mut RaftFastlogStore,
    lost: &[Range<u64>],
) -> Result<(Salvaged, Vec<LogIndex>), StoreError> {
    let (mut salvaged, mut breaks) = (Salvaged::default(), Vec::new());
    let (Some(first_lost), Some(last_lost)) = (lost.first(), lost.last()) else {
        return Ok((salvaged, breaks));
    };
    let lost_between = |from: u64, to: u64| -> u64 {
        let first = lost.partition_point(|range| range.start < from);
        let between = lost.iter().skip(first).take_while(|range| range.start < to);
        between.map(|range| range.end - range.start).sum()
    };
    let offset_of = |head: &EntryHead| head.place.as_ref().map_or(0, |place| place.offset_bytes);
    // When raft-fastlog rewrites a file to make it smaller, it does not write the entries in index
    // order. `unsorted_to` is the file offset up to which entries were found out of order.
    let mut unsorted_to = 0;
    let (mut first, mut previous, mut count) = (None, None::<EntryHead>, 0);
    let mut deleted = Vec::new();
    for located in store.heads(&GroupId::Unnamed, IndexRange::ALL)? {
        let head = located?.head;
        let at = offset_of(&head);
        if let Some(previous) = &previous {
            let previous_at = offset_of(previous);
            if head.term < previous.term && lost_between(at, previous_at) > 0 {
                // `previous` has a lower index than `head`, but was written later and in a higher
                // term. So the server must have deleted `head` before it wrote `previous`, and the
                // record of that deletion is lost.
                add_run(&mut deleted, IndexRange::single(head.index));
                continue;
            }
            if previous.term < head.term {
                // The lost bytes may have held entries that replaced the last entries of the
                // earlier term. `room` entries would fit into those bytes, but only `missing`
                // entries are absent between `previous` and `head`. The difference is the number of
                // earlier entries that may have been replaced, and so may be outdated.
                let room = lost_between(previous_at, at) / ENTRY_HEAD_BYTES;
                let missing = head.index.0 - previous.index.0 - 1;
                salvaged.unchecked += room.saturating_sub(missing).min(count);
                breaks.extend((room > missing).then_some(previous.index));
            }
            if at < previous_at {
                unsorted_to = previous_at.max(unsorted_to);
            }
        }
        first.get_or_insert((head.index, at));
        previous = Some(head);
        count += 1;
    }
    let last = previous;
    for range in deleted {
        store.entries.remove(range.first().0..=range.last().0, |_, _| {});
    }
    let holes = store.entries.holes();
    salvaged.missing = holes.filter_map(|hole| indexes(hole.first, hole.last)).collect();
    salvaged.open_begin = first
        .is_some_and(|(index, at)| index > LogIndex(1) && first_lost.start < at.max(unsorted_to));
    let is_end_known = last.as_ref().is_some_and(|last| {
        let at = offset_of(last);
        at > last_lost.start && at > unsorted_to
    });
    salvaged.open_end = (!is_end_known).then(|| last.map(|last| last.index));
    let keys = &store.replay.stable;
    let is_newer = |key: &&[u8]| keys.get(*key).is_some_and(|key| key.record_at > last_lost.start);
    salvaged.state = match KEYS.iter().all(is_newer) {
        true => StateOrigin::Newest,
        false if keys.contains_key(KEYS[0]) => StateOrigin::CommitBefore,
        false => StateOrigin::Lost,
    };
    Ok((salvaged, breaks))
}

/// Notes that the end of the file may be missing. Votes are appended to it as entries are.
fn doubt_end(salvaged: &mut Salvaged, store: &RaftFastlogStore) {
    let last = store.entries.bounds().map(IndexRange::last);
    salvaged.open_end.get_or_insert(last);
    let lacks_term = last.is_some() && !store.replay.stable.contains_key(KEYS[0]);
    let state = if lacks_term { StateOrigin::Lost } else { StateOrigin::CommitBefore };
    salvaged.state = salvaged.state.max(state);
}

impl Salvage for RaftFastlogSalvage {
    fn format(&self) -> Format {
        Format::RaftFastlog
    }

    fn files(&self) -> &[StoreFile] {
        self.store.files()
    }

    fn mended(&self) -> &[Place] {
        &self.mended
    }

    fn renewed(&self) -> &[Finding] {
        &self.warnings
    }

    fn groups(&self) -> Vec<GroupId> {
        vec![GroupId::Unnamed]
    }

    fn state(&self, group: &GroupId) -> LogState {
        self.store.state(group).unwrap_or_default()
    }

    fn salvaged(&self, _group: &GroupId) -> &Salvaged {
        &self.salvaged
    }

    fn remnant(&self, group: &GroupId) -> Result<Remnant, StoreError> {
        Ok(Remnant {
            breaks: self.breaks.clone(),
            unverified: Vec::new(),
            is_state_before_loss: true,
            ..Remnant::new(self.state(group), &self.salvaged)
        })
    }

    fn entries(&self, group: &GroupId) -> Result<Entries<'_>, StoreError> {
        self.store.entries(group, IndexRange::ALL)
    }
}
