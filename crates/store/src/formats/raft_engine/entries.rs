//! Reads the entries of a region (one of TiKV's Raft groups) by index.
//!
//! raft-engine writes the entries of many regions in one batch, which may be compressed. Only a
//! [`Slot`] is kept in memory for each entry; it locates the entry in its batch. The contents stay
//! in the files.

use std::collections::BTreeMap;
use std::iter::from_fn;
use std::ops::Range;
use std::sync::{Mutex, PoisonError};

use crate::api::not_understood::checked_entry_error;
use crate::api::{HeadPiece, Located, LocatedHead, StoreError};
use crate::formats::etcd_wal::format::EntryParts;
use crate::formats::raft_engine::batches::{Batch, Batches, LogFile};
use crate::formats::raft_engine::format::{HEAD_BYTES, Item, encoded_entry_bytes};
use crate::formats::raft_engine::replay::{Region, Replay};
use crate::formats::raft_engine::slots::{Content, Slot};
use crate::io::sparse_index::until_disk_error;
use crate::io::window::Window;
use raftlog_model::bytes::{Field, fields, put_bytes, put_varint};
use raftlog_model::{
    Code, Entry, EntryExtra, EntryHead, FaultKind, Finding, GroupId, HeadRun, IndexRange, LogIndex,
    Place, SharedBytes, Term,
};

/// Size limit of the [`BatchCache`].
const CACHE_BYTES_MAX: usize = 64 << 20;
/// Memory overhead of each cached [`LoadedBatch`], on top of its entries.
const CACHE_OVERHEAD_BYTES: usize = 160;

/// Identifies a batch by its file and its offset.
type BatchAt = (u32, u64);

/// Verified bytes, or the reason verification failed.
type BytesOrFault = Result<SharedBytes, FaultKind>;

/// A compressed or damaged batch in memory: either all of it, or just one region's entries.
struct LoadedBatch {
    batch: BatchAt,
    place: Place,
    /// Offset of `entries` in the batch's decompressed block.
    start: usize,
    entries: BytesOrFault,
}

impl LoadedBatch {
    /// The encoded entry for `slot`; `None` if `entries` does not contain it.
    fn entry(&self, slot: &Slot) -> Option<BytesOrFault> {
        if self.batch != (slot.file, slot.batch_at) {
            return None;
        }
        let entries = match &self.entries {
            Ok(entries) => entries,
            Err(kind) => return Some(Err(kind.clone())),
        };
        let Range { start, end } = slot.range();
        let range = start.checked_sub(self.start)?..end.checked_sub(self.start)?;
        let entry = entries.slice(range)?;
        // Copy a small entry, so that a caller who keeps it does not keep the whole batch in
        // memory.
        Some(Ok(if entry.len() < entries.len() / 2 { entry.detached() } else { entry }))
    }
}

/// Caches entries that were decompressed while reading another region. The key is the region's rank
/// (its position in the group list), the batch, and the offset in the batch.
///
/// A compressed batch holds entries of many regions. A caller that reads the regions one after
/// another, such as a migration, would otherwise decompress the batch again for each of them. When
/// the cache is full, the regions with the highest ranks are evicted first, because a caller reads
/// these regions last.
#[derive(Default)]
struct BatchCache {
    entries: BTreeMap<(u32, BatchAt, usize), LoadedBatch>,
    bytes: usize,
}

impl BatchCache {
    fn bytes_of(loaded: &LoadedBatch) -> usize {
        loaded
            .entries
            .as_ref()
            .map_or(0, |entries| entries.len())
            .saturating_add(CACHE_OVERHEAD_BYTES)
    }

    fn insert(&mut self, rank: u32, loaded: LoadedBatch) {
        let (key, len) = ((rank, loaded.batch, loaded.start), BatchCache::bytes_of(&loaded));
        let is_last = self.entries.last_key_value().is_none_or(|(last, _)| *last < key);
        if is_last && self.bytes.saturating_add(len) > CACHE_BYTES_MAX {
            return;
        }
        self.bytes = self.bytes.saturating_add(len);
        let replaced = self.entries.insert(key, loaded);
        self.bytes = self.bytes.saturating_sub(replaced.as_ref().map_or(0, BatchCache::bytes_of));
        while self.bytes > CACHE_BYTES_MAX
            && let Some((_, last)) = self.entries.pop_last()
        {
            self.bytes = self.bytes.saturating_sub(BatchCache::bytes_of(&last));
        }
    }

    /// Removes and returns the cached part that may hold `slot`'s entry. `rank` identifies the
    /// region.
    fn take(&mut self, rank: u32, slot: &Slot) -> Option<LoadedBatch> {
        let batch = (slot.file, slot.batch_at);
        let before = (rank, batch, 0)..=(rank, batch, slot.range().start);
        let key = *self.entries.range(before).next_back()?.0;
        let loaded = self.entries.remove(&key)?;
        self.bytes = self.bytes.saturating_sub(BatchCache::bytes_of(&loaded));
        Some(loaded)
    }
}

/// The files of a store and their contents.
pub struct Log {
    /// The valid files, with the rewrite queue first.
    pub files: Vec<LogFile>,
    pub replay: Replay,
    cache: Mutex<BatchCache>,
}

impl Log {
    pub fn new(files: Vec<LogFile>, replay: Replay) -> Log {
        Log { files, replay, cache: Mutex::default() }
    }
}

/// Reads the entries of one region.
pub struct Reader<'s> {
    log: &'s Log,
    group: GroupId,
    rank: u32,
    /// The most recently read file: its position in [`Log::files`], and its read buffer.
    window: Option<(u32, Window<'s>)>,
    /// The compressed or damaged batch that was read most recently.
    batch: Option<LoadedBatch>,
}

impl<'s> Reader<'s> {
    /// Creates a reader for `region`, whose group is `group`.
    pub fn new(log: &'s Log, group: &GroupId, region: &Region) -> Reader<'s> {
        Reader { log, group: group.clone(), rank: region.rank, window: None, batch: None }
    }

    fn file(&self, slot: &Slot) -> Option<&'s LogFile> {
        self.log.files.get(usize::try_from(slot.file).ok()?)
    }

    /// The byte range of an entry. For a compressed or damaged entry, returns the range of the
    /// batch header instead.
    fn place(&self, slot: &Slot) -> Option<Place> {
        let source = &self.file(slot)?.source;
        Some(match slot.is_plain() {
            true => source.place(slot.offset_bytes(), slot.len.into()),
            false => source.place(slot.batch_at, HEAD_BYTES),
        })
    }

    /// Reads the batch of an entry. Also caches the batch's entries for regions that come later.
    fn read_batch(&self, slot: &Slot) -> Result<Option<LoadedBatch>, StoreError> {
        let Some((file, Ok(header))) = self.file(slot).map(|file| (file, &file.header)) else {
            return Ok(None);
        };
        let found = Batches::new(file, *header, slot.batch_at).read(slot.batch_at)?;
        let (len_bytes, entries) = match found {
            Ok(batch) => {
                let place = file.source.place(batch.at, batch.head.len_bytes);
                if batch.head.is_compressed
                    && let Ok(entries) = &batch.block
                {
                    self.cache_for_later_regions((slot.file, &batch), &place, entries);
                }
                (batch.head.len_bytes, batch.block)
            }
            Err(kind) => (HEAD_BYTES, Err(kind)),
        };
        let place = file.source.place(slot.batch_at, len_bytes);
        Ok(Some(LoadedBatch { batch: (slot.file, slot.batch_at), place, start: 0, entries }))
    }

    fn cache_for_later_regions(
        &self,
        (file, batch): (u32, &Batch),
        place: &Place,
        entries: &SharedBytes,
    ) {
        let mut cache = self.log.cache.lock().unwrap_or_else(PoisonError::into_inner);
        for (number, item) in batch.items() {
            let region = self.log.replay.regions.get(&number);
            let later = region.filter(|region| region.rank > self.rank);
            let (Item::Entries(ranges), Some(region)) = (item, later) else { continue };
            let is_live = ranges.zip(ranges.first..).any(|(_, index)| {
                let slot = region.slots.get(LogIndex(index));
                slot.is_some_and(|slot| (slot.file, slot.batch_at) == (file, batch.at))
            });
            let range = ranges.full_range();
            let start = range.start;
            if is_live && let Some(own) = entries.slice(range) {
                let (batch, place) = ((file, batch.at), place.clone());
                cache.insert(
                    region.rank,
                    LoadedBatch { batch, place, start, entries: Ok(own.detached()) },
                );
            }
        }
    }

    /// An entry's location and bytes. For a compressed entry, the location covers the whole batch.
    fn bytes(&mut self, slot: &Slot) -> Result<(Option<Place>, BytesOrFault), StoreError> {
        if slot.is_plain() {
            let mut window = match (self.window.take(), self.file(slot)) {
                (Some((number, window)), _) if number == slot.file => window,
                (_, Some(file)) => Window::new(&file.source),
                (_, None) => return Ok((None, Ok(SharedBytes::default()))),
            };
            let bytes = window.shared(slot.offset_bytes(), slot.range().len())?;
            self.window = Some((slot.file, window));
            return Ok((self.place(slot), Ok(bytes)));
        }
        let entry = |loaded: &Option<LoadedBatch>| {
            let loaded = loaded.as_ref()?;
            Some((Some(loaded.place.clone()), loaded.entry(slot)?))
        };
        if let Some(found) = entry(&self.batch) {
            return Ok(found);
        }
        let mut cache = self.log.cache.lock().unwrap_or_else(PoisonError::into_inner);
        self.batch = cache.take(self.rank, slot);
        drop(cache);
        if let Some(found) = entry(&self.batch) {
            return Ok(found);
        }
        self.batch = self.read_batch(slot)?;
        Ok(entry(&self.batch).unwrap_or_else(|| (None, Ok(SharedBytes::default()))))
    }

    /// Reads the entry with this index, or returns the fault.
    fn entry(&mut self, index: u64, slot: &Slot) -> Result<Located, StoreError> {
        let (place, bytes) = self.bytes(slot)?;
        let to_error = |code, kind| {
            let fault = Finding::new(code, kind).in_group(&self.group).at_index(LogIndex(index));
            StoreError::from(match place.clone() {
                Some(place) => fault.at(place),
                None => fault,
            })
        };
        let bytes = bytes.map_err(|kind| to_error(Code::DAMAGE, kind))?;
        let parts = EntryParts::read(&bytes).map_err(|_| {
            let (expected, found) = ("fields of an Entry", "not a protobuf message");
            checked_entry_error(to_error(
                Code::UNDECODABLE,
                FaultKind::field("encoded entry", expected, found),
            ))
        })?;
        if parts.index != index {
            let (expected, found) = (index.to_string(), parts.index.to_string());
            let kind = FaultKind::field("index inside the entry", expected, found);
            return Err(to_error(Code::WRONG_INDEX, kind));
        }
        let payload = parts.payload.clone();
        let numbers = (parts.code, parts.term, parts.index);
        // `encoded_entry_bytes` computes the length of an entry that has only a type, a term, an
        // index and data. If this entry has that length, it has no other fields.
        let note = match encoded_entry_bytes(numbers, payload.as_ref().map(ExactSizeIterator::len))
        {
            len if len == bytes.len() => SharedBytes::default(),
            _ => extra_fields(&bytes),
        };
        let entry = Entry {
            index: LogIndex(index),
            term: Term(parts.term),
            kind: slot.kind(),
            kind_code: Some(slot.code),
            payload: Some(payload.and_then(|range| bytes.slice(range)).unwrap_or_default()),
            extra: EntryExtra { note, ..EntryExtra::default() },
        };
        Ok(Located { entry, place, faults: Vec::new() })
    }

    /// The entries of `region` in `range`, with their contents.
    pub fn entries(
        mut self,
        region: &'s Region,
        range: IndexRange,
    ) -> impl Iterator<Item = Result<Located, StoreError>> {
        let slots = region.slots.within(range);
        until_disk_error(slots.map(move |(index, slot)| self.entry(index, &slot)))
    }

    /// Like [`Reader::entries`], but without the contents. Reads from disk only to diagnose damaged
    /// entries.
    pub fn heads(
        mut self,
        region: &'s Region,
        range: IndexRange,
    ) -> impl Iterator<Item = Result<LocatedHead, StoreError>> {
        until_disk_error(region.slots.within(range).map(move |(index, slot)| {
            if slot.content == Content::Unreadable {
                return self.entry(index, &slot).map(Located::into_head);
            }
            let head = EntryHead {
                index: LogIndex(index),
                term: Term(slot.term),
                kind: slot.kind(),
                kind_code: Some(slot.code),
                payload_len_bytes: slot.payload_len.into(),
                extensions_len_bytes: 0,
                place: self.place(&slot),
            };
            Ok(LocatedHead { head, faults: Vec::new() })
        }))
    }

    /// Like [`Reader::heads`], but merges adjacent entries with the same term and kind.
    pub fn head_runs(
        mut self,
        region: &'s Region,
        range: IndexRange,
    ) -> impl Iterator<Item = Result<HeadPiece, StoreError>> {
        let mut slots = region.slots.within(range).runs().peekable();
        let run_of = |range: IndexRange, slot: &Slot| HeadRun {
            range,
            term: Term(slot.term),
            kind: slot.kind(),
            kind_code: Some(slot.code),
            payload_bytes: range.count().saturating_mul(slot.payload_len.into()),
            payload_bytes_max: slot.payload_len.into(),
            encoded_bytes: range.count().saturating_mul(slot.len.into()),
        };
        from_fn(move || {
            let (range, slot) = slots.next()?;
            if slot.content == Content::Unreadable {
                let entry = self.entry(range.first().0, &slot);
                return Some(entry.map(|entry| HeadPiece::One(entry.into_head())));
            }
            let mut run = run_of(range, &slot);
            let mut joins = |(range, slot): &(IndexRange, Slot)| {
                slot.content != Content::Unreadable && run.join(&run_of(*range, slot))
            };
            while slots.next_if(&mut joins).is_some() {}
            Some(Ok(HeadPiece::Run(run)))
        })
    }
}

/// Re-encodes an entry's varint and bytes fields other than 1 to 4 (type, term, index and data).
/// One of these extra fields is the context, where TiKV marks splits and merges.
fn extra_fields(entry: &[u8]) -> SharedBytes {
    let mut note = Vec::new();
    for (number, field) in fields(entry).flatten().filter(|(number, _)| *number > 4) {
        match field {
            Field::Number(value) => {
                put_varint(&mut note, number << 3);
                put_varint(&mut note, value);
            }
            Field::Bytes(bytes) => put_bytes(&mut note, number, bytes),
            Field::Fixed64(_) | Field::Fixed32(_) => {}
        }
    }
    SharedBytes::from(note)
}

/// Reports the unreadable entries of a region, with at most `max` faults. Consecutive entries in
/// one batch share one fault.
pub fn unreadable(
    log: &Log,
    (group, region): (&GroupId, &Region),
    max: usize,
) -> Result<Vec<Finding>, StoreError> {
    let mut reader = Reader::new(log, group, region);
    let mut faults: Vec<Finding> = Vec::new();
    let mut damaged = region.slots.unreadable().peekable();
    while let Some((first, slot)) = damaged.next().filter(|_| faults.len() < max) {
        let mut last = first;
        let is_same_batch = |next: &Slot| (next.file, next.batch_at) == (slot.file, slot.batch_at);
        while damaged.next_if(|(index, next)| *index == last + 1 && is_same_batch(next)).is_some() {
            last += 1;
        }
        let fault = match reader.entry(first, &slot) {
            Err(StoreError::Fault(fault)) => *fault,
            Err(error) => return Err(error),
            Ok(_) => continue,
        };
        let range = IndexRange::new(LogIndex(first), LogIndex(last));
        let entries = range.map(IndexRange::words).unwrap_or_default();
        let message = format!(
            "{entries} cannot be read: {}.\nThe server starts with this log, but exits with \
             \"broken entry\" when it reads this part",
            fault.facts
        );
        let expected = fault.facts.expected().unwrap_or_default();
        let found = fault.facts.found();
        faults.push(Finding { facts: FaultKind::Broken { message, expected, found }, ..fault });
    }
    Ok(faults)
}
