//! An in-memory index of the entries in a region (one of TiKV's Raft groups). For each entry, a
//! [`Slot`] holds its location, term, type and size. An entry is stored in a batch, which may be
//! compressed.
//!
//! A store may have millions of entries, so [`Slots`] only stores how each slot differs from the
//! previous one. An entry that follows another one of the same size in the same batch takes 1 byte.
//! The first entry of a batch takes 5 to 8 bytes.

use std::collections::{VecDeque, vec_deque};
use std::iter::from_fn;
use std::ops::Range;

use crate::formats::etcd_wal::format::EntryParts;
use crate::formats::raft_engine::batches::Batch;
use crate::formats::raft_engine::format::HEAD_BYTES;
use raftlog_model::bytes::{put_varint, split_varint};
use raftlog_model::{EntryKind, IndexRange, LogIndex};

/// Maximum number of entries in a chunk. A lookup decodes half a chunk on average.
const CHUNK_ENTRIES: u64 = 64;
/// Initial capacity of a chunk, which is enough if its entries are alike. A full chunk is shrunk to
/// fit.
const CHUNK_BYTES: usize = 96;

/// Whether an entry is readable and has a payload.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Content {
    /// The entry has a payload, which may be empty.
    Data,
    /// The entry has no payload, like the first entry of a new leader.
    NoPayload,
    Unreadable,
}

/// The location and metadata of an entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Slot {
    /// Offset of the batch in the file.
    pub batch_at: u64,
    pub term: u64,
    /// Position of the file in the list of files.
    pub file: u32,
    /// Offset of the entry in the batch's uncompressed block.
    pub offset_in_block: u32,
    /// Length of the encoded entry.
    pub len: u32,
    /// Length of the payload.
    pub payload_len: u32,
    /// The entry's type code.
    pub code: u32,
    pub content: Content,
    /// Whether the batch is compressed.
    pub is_compressed: bool,
}

impl Slot {
    /// The slot of the entry `index`, which occupies `range` in the uncompressed block of `batch`.
    pub fn new(file: u32, batch: &Batch, range: Range<u64>, index: u64) -> Slot {
        let number = |value: u64| u32::try_from(value).unwrap_or(u32::MAX);
        let mut slot = Slot {
            batch_at: batch.at,
            term: 0,
            file,
            offset_in_block: number(range.start),
            len: number(range.end.saturating_sub(range.start)),
            payload_len: 0,
            code: 0,
            content: Content::Unreadable,
            is_compressed: batch.head.is_compressed,
        };
        let block = batch.block.as_ref().ok();
        let bytes = block.and_then(|block| block.get(slot.range()));
        let parts = bytes.and_then(|bytes| EntryParts::read(bytes).ok());
        if let Some(parts) = parts.filter(|parts| parts.index == index) {
            slot.term = parts.term;
            slot.payload_len = number(parts.payload_bytes());
            slot.code = number(parts.code);
            slot.content = match parts.payload {
                Some(_) => Content::Data,
                None => Content::NoPayload,
            };
        }
        slot
    }

    /// Whether the entry is stored uncompressed and undamaged.
    pub fn is_plain(&self) -> bool {
        !self.is_compressed && self.content != Content::Unreadable
    }

    /// Offset of the entry in the file. Only valid if [`Slot::is_plain`].
    pub fn offset_bytes(&self) -> u64 {
        self.batch_at.saturating_add(HEAD_BYTES).saturating_add(self.offset_in_block.into())
    }

    /// The entry's byte range in the batch's uncompressed block.
    pub fn range(&self) -> Range<usize> {
        let at = usize::try_from(self.offset_in_block).unwrap_or(usize::MAX);
        at..at.saturating_add(usize::try_from(self.len).unwrap_or(usize::MAX))
    }

    pub fn kind(&self) -> EntryKind {
        match (self.code, self.content) {
            (0, Content::NoPayload) => EntryKind::Noop,
            (0, _) => EntryKind::Command,
            (1, _) => EntryKind::ConfChange,
            (2, _) => EntryKind::ConfChangeV2,
            _ => EntryKind::Unknown,
        }
    }

    fn numbers(&self) -> SlotNumbers {
        let overhead = self.len.wrapping_sub(self.payload_len);
        let flags = match self.content {
            Content::Data => 0,
            Content::NoPayload => 2,
            Content::Unreadable => 4,
        } | u64::from(self.is_compressed);
        let [at, len, overhead, file, code] =
            [self.offset_in_block, self.len, overhead, self.file, self.code].map(u64::from);
        SlotNumbers([self.batch_at, at, len, overhead, self.term, file, code, flags])
    }
}

/// The fields of a [`Slot`] as numbers. The payload length is replaced by the overhead (entry
/// length minus payload length), which is the same for most entries.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
struct SlotNumbers([u64; 8]);

impl SlotNumbers {
    /// Moves forward by `entries` entries, assuming that all have the same size and are in the same
    /// batch.
    fn advance(&mut self, entries: u64) {
        let SlotNumbers([_, at, len, ..]) = self;
        *at = at.wrapping_add(len.wrapping_mul(entries));
    }

    fn slot(self) -> Slot {
        let SlotNumbers([batch_at, at, len, overhead, term, file, code, flags]) = self;
        let number = |value: u64| u32::try_from(value).unwrap_or(u32::MAX);
        Slot {
            batch_at,
            term,
            file: number(file),
            offset_in_block: number(at),
            len: number(len),
            payload_len: number(len).wrapping_sub(number(overhead)),
            code: number(code),
            content: match flags >> 1 {
                0 => Content::Data,
                1 => Content::NoPayload,
                _ => Content::Unreadable,
            },
            is_compressed: flags & 1 == 1,
        }
    }
}

/// Slots of entries with consecutive indexes. [`SlotNumbers::advance`] predicts each slot from the
/// previous one. A slot is stored as a one-byte mask of the numbers that differ from the
/// prediction, followed by the differences as zigzag varints.
#[derive(Clone, Debug)]
struct Chunk {
    /// Index of the first entry that was not removed.
    first: u64,
    /// Number of removed entries before `first` that are still encoded in `bytes`.
    removed: u64,
    bytes: Vec<u8>,
}

impl Chunk {
    /// Returns a decoder that starts `skipped` slots after `first`.
    fn decoder(&self, skipped: u64) -> Decoder<'_> {
        let mut decoder = Decoder { rest: &self.bytes, last: SlotNumbers::default() };
        for _ in 0..self.removed.saturating_add(skipped) {
            decoder.next();
        }
        decoder
    }
}

/// Decodes the slots of a chunk.
#[derive(Clone, Debug, Default)]
struct Decoder<'s> {
    /// The bytes of the slots that have not been decoded yet.
    rest: &'s [u8],
    /// The slot that was decoded last.
    last: SlotNumbers,
}

impl Iterator for Decoder<'_> {
    type Item = Slot;

    #[inline]
    fn next(&mut self) -> Option<Slot> {
        let (&changed, mut rest) = self.rest.split_first()?;
        self.last.advance(1);
        if changed != 0 {
            for (bit, number) in self.last.0.iter_mut().enumerate() {
                if changed >> bit & 1 == 1 {
                    let (change, rest_after) = split_varint(rest)?;
                    let change = change >> 1 ^ 0u64.wrapping_sub(change & 1);
                    *number = number.wrapping_add(change);
                    rest = rest_after;
                }
            }
        }
        self.rest = rest;
        Some(self.last.slot())
    }
}

/// The slots for all of a region's entries, which have consecutive indexes.
#[derive(Clone, Debug, Default)]
pub struct Slots {
    chunks: VecDeque<Chunk>,
    /// The index after the last entry.
    end: u64,
    /// The slot of the last entry.
    last: SlotNumbers,
    /// Whether an unreadable entry was ever added.
    has_unreadable: bool,
}

impl Slots {
    /// The first and the last index.
    pub fn bounds(&self) -> Option<IndexRange> {
        let first = self.chunks.front()?.first;
        IndexRange::new(LogIndex(first), LogIndex(self.end.checked_sub(1)?))
    }

    pub fn count(&self) -> u64 {
        self.bounds().map_or(0, IndexRange::count)
    }

    /// The entry with this index; `None` if it is missing.
    pub fn get(&self, index: LogIndex) -> Option<Slot> {
        self.within(IndexRange::single(index)).next().map(|(_, slot)| slot)
    }

    /// The entries in `range` with their indexes, in ascending order.
    pub fn within(&self, range: IndexRange) -> SlotIter<'_> {
        let Some(own) = self.bounds().and_then(|own| own.intersection(range)) else {
            return SlotIter::default();
        };
        let first = own.first().0;
        let count = self.chunks.partition_point(|chunk| chunk.first <= first);
        let mut chunks = self.chunks.range(count.saturating_sub(1)..);
        let decoder = chunks.next().map(|chunk| chunk.decoder(first - chunk.first));
        let decoder = decoder.unwrap_or_default();
        SlotIter { chunks, decoder, index: first, left: own.count() }
    }

    pub fn unreadable(&self) -> impl Iterator<Item = (u64, Slot)> {
        let all = self.has_unreadable.then(|| self.within(IndexRange::ALL));
        all.into_iter().flatten().filter(|(_, slot)| slot.content == Content::Unreadable)
    }

    /// Removes the entries from `index` on, so that new ones can replace them. Removes all entries
    /// if there would be a hole before the new ones.
    pub fn make_room(&mut self, index: u64) {
        if index == self.end {
            return;
        }
        if index > self.end {
            self.chunks.clear();
        }
        while self.chunks.back().is_some_and(|chunk| chunk.first >= index) {
            self.chunks.pop_back();
        }
        self.end = index;
        if let Some(chunk) = self.chunks.back_mut() {
            let Decoder { rest, last } = chunk.decoder(index - chunk.first);
            let kept = chunk.bytes.len() - rest.len();
            self.last = last;
            chunk.bytes.truncate(kept);
        }
    }

    /// Appends a slot at the next index.
    pub fn push(&mut self, slot: &Slot) {
        let is_full =
            |chunk: &Chunk| self.end.saturating_sub(chunk.first) + chunk.removed >= CHUNK_ENTRIES;
        if self.chunks.back().is_none_or(is_full) {
            self.shrink();
            let bytes = Vec::with_capacity(CHUNK_BYTES);
            self.chunks.push_back(Chunk { first: self.end, removed: 0, bytes });
            self.last = SlotNumbers::default();
        }
        let Some(Chunk { bytes, .. }) = self.chunks.back_mut() else { return };
        self.last.advance(1);
        let (numbers, begin, mut changed) = (slot.numbers(), bytes.len(), 0u8);
        bytes.push(changed);
        // Most slots are as predicted, and comparing all numbers at once is faster than one by one.
        let differences = numbers.0.iter().zip(&self.last.0).fold(0, |all, (a, b)| all | (a ^ b));
        if differences != 0 {
            for (bit, (number, expected)) in numbers.0.iter().zip(self.last.0).enumerate() {
                let change = number.wrapping_sub(expected);
                if change != 0 {
                    changed |= 1 << bit;
                    put_varint(bytes, change << 1 ^ 0u64.wrapping_sub(change >> 63));
                }
            }
            bytes.get_mut(begin).into_iter().for_each(|byte| *byte = changed);
            self.last = numbers;
        }
        self.end = self.end.saturating_add(1);
        self.has_unreadable |= slot.content == Content::Unreadable;
    }

    /// Appends the entries of `newer`, replacing all existing entries from its first index on.
    pub fn append(&mut self, newer: Slots) {
        if let Some(range) = newer.bounds() {
            self.make_room(range.first().0);
            self.chunks.extend(newer.chunks);
            (self.end, self.last) = (newer.end, newer.last);
            self.has_unreadable |= newer.has_unreadable;
        }
        self.shrink();
    }

    /// Frees the unused capacity of the last chunk.
    fn shrink(&mut self) {
        self.chunks.back_mut().into_iter().for_each(|chunk| chunk.bytes.shrink_to_fit());
    }

    /// Removes the entries below `index`.
    pub fn compact(&mut self, index: u64) {
        let next = |chunks: &VecDeque<Chunk>| chunks.get(1).map_or(self.end, |next| next.first);
        while !self.chunks.is_empty() && next(&self.chunks) <= index {
            self.chunks.pop_front();
        }
        if let Some(chunk) = self.chunks.front_mut() {
            let removed = index.saturating_sub(chunk.first);
            chunk.first += removed;
            chunk.removed += removed;
        }
    }
}

/// The slots of a range of entries, with their indexes.
#[derive(Clone, Debug, Default)]
pub struct SlotIter<'s> {
    chunks: vec_deque::Iter<'s, Chunk>,
    decoder: Decoder<'s>,
    /// Index of the next entry.
    index: u64,
    /// Number of entries that remain.
    left: u64,
}

impl<'s> SlotIter<'s> {
    /// Groups adjacent entries in a batch into runs if they differ only in offset. Yields each
    /// run's index range and first slot. An unreadable entry is a run of its own.
    pub fn runs(mut self) -> impl Iterator<Item = (IndexRange, Slot)> + use<'s> {
        from_fn(move || {
            let (first, slot) = self.next()?;
            let equal = match slot.content {
                Content::Unreadable => 0,
                _ => self.skip_alike(),
            };
            let range = IndexRange::new(LogIndex(first), LogIndex(first.saturating_add(equal)))?;
            Some((range, slot))
        })
    }

    /// Skips the entries that differ from the previous one only in offset. Returns how many were
    /// skipped.
    fn skip_alike(&mut self) -> u64 {
        let Decoder { rest, last } = &mut self.decoder;
        let equal = rest.iter().take_while(|changed| **changed == 0).count();
        let equal = equal.min(usize::try_from(self.left).unwrap_or(usize::MAX));
        *rest = rest.get(equal..).unwrap_or_default();
        let equal = equal as u64;
        last.advance(equal);
        self.index = self.index.saturating_add(equal);
        self.left -= equal;
        equal
    }
}

impl Iterator for SlotIter<'_> {
    type Item = (u64, Slot);

    #[inline]
    fn next(&mut self) -> Option<(u64, Slot)> {
        self.left = self.left.checked_sub(1)?;
        let slot = loop {
            match self.decoder.next() {
                Some(slot) => break slot,
                None => self.decoder = self.chunks.next()?.decoder(0),
            }
        };
        let index = self.index;
        self.index = index.saturating_add(1);
        Some((index, slot))
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    #[derive(Clone, Debug)]
    enum Operation {
        /// Writes slots from this index on.
        Put(u64, Vec<Slot>),
        /// Removes the entries below this index.
        Compact(u64),
        /// Appends another [`Slots`]. The fields are its first index, its slots, and how many of
        /// those are compacted away beforehand.
        Append(u64, Vec<Slot>, u64),
    }

    fn slot() -> impl Strategy<Value = Slot> {
        let places = (prop_oneof![Just(7), any::<u64>()], 0..3u64, 0..2u32, any::<u32>());
        let lengths = (prop_oneof![Just(20), any::<u32>()], 0..=20u32, 0..4u32, 0..6u8);
        (places, lengths).prop_map(
            |((batch_at, term, file, at), (len, payload_len, code, flags))| {
                let content = [Content::Data, Content::NoPayload, Content::Unreadable];
                let (content, is_compressed) = (content[usize::from(flags) / 2], flags % 2 == 1);
                Slot {
                    batch_at,
                    term,
                    file,
                    offset_in_block: at,
                    len,
                    payload_len,
                    code,
                    content,
                    is_compressed,
                }
            },
        )
    }

    fn operations() -> impl Strategy<Value = Vec<Operation>> {
        let slots = || proptest::collection::vec(slot(), 1..150);
        let operation = prop_oneof![
            (0..300u64, slots()).prop_map(|(first, slots)| Operation::Put(first, slots)),
            (0..400u64).prop_map(Operation::Compact),
            (0..300u64, slots(), 0..90u64)
                .prop_map(|(first, slots, removed)| { Operation::Append(first, slots, removed) }),
        ];
        proptest::collection::vec(operation, 0..12)
    }

    fn put(slots: &mut Slots, first: u64, new: &[Slot]) {
        slots.make_room(first);
        new.iter().for_each(|slot| slots.push(slot));
    }

    proptest! {
        #![proptest_config(ProptestConfig { failure_persistence: None, ..Default::default() })]

        /// After any sequence of operations, `Slots` agrees with a plain list.
        #[test]
        fn slots_behave_like_a_list(operations in operations()) {
            let (mut slots, mut plain) = (Slots::default(), Vec::<(u64, Slot)>::new());
            let replace = |plain: &mut Vec<(u64, Slot)>, first: u64, new: Vec<(u64, Slot)>| {
                if plain.last().is_some_and(|(last, _)| last + 1 < first) {
                    plain.clear();
                }
                plain.retain(|(index, _)| *index < first);
                plain.extend(new);
            };
            for operation in operations {
                match operation {
                    Operation::Put(first, new) => {
                        put(&mut slots, first, &new);
                        replace(&mut plain, first, (first..).zip(new).collect());
                    }
                    Operation::Compact(index) => {
                        slots.compact(index);
                        plain.retain(|(own, _)| *own >= index);
                    }
                    Operation::Append(first, new, removed) => {
                        let mut newer = Slots::default();
                        put(&mut newer, first, &new);
                        newer.compact(first + removed);
                        slots.append(newer);
                        let new: Vec<_> = (first..).zip(new).skip(removed as usize).collect();
                        if let Some((first, _)) = new.first().copied() {
                            replace(&mut plain, first, new);
                        }
                    }
                }
                let ends = plain.first().zip(plain.last());
                let ends = ends.map(|((first, _), (last, _))| (LogIndex(*first), LogIndex(*last)));
                prop_assert_eq!(slots.bounds().map(|own| (own.first(), own.last())), ends);
                prop_assert_eq!(slots.within(IndexRange::ALL).collect::<Vec<_>>(), plain.clone());
                let runs = slots.within(IndexRange::ALL).runs().flat_map(|(range, slot)| {
                    let at = move |index| slot.offset_in_block.wrapping_add(slot.len.wrapping_mul(index));
                    (0..range.count())
                        .map(move |n| (range.first().0 + n, Slot { offset_in_block: at(n as u32), ..slot }))
                });
                prop_assert_eq!(runs.collect::<Vec<_>>(), plain.clone());
                for index in [0, 63, 64, 100, 301] {
                    let found = plain.iter().find(|(own, _)| *own == index).map(|(_, slot)| *slot);
                    prop_assert_eq!(slots.get(LogIndex(index)), found);
                }
                let mut unreadable = plain.clone();
                unreadable.retain(|(_, slot)| slot.content == Content::Unreadable);
                prop_assert_eq!(slots.unreadable().collect::<Vec<_>>(), unreadable);
            }
        }
    }

    #[test]
    fn similar_entries_take_one_byte_each() {
        let first = Slot {
            batch_at: 69,
            term: 5,
            file: 0,
            offset_in_block: 0,
            len: 1_000,
            payload_len: 980,
            code: 0,
            content: Content::Data,
            is_compressed: false,
        };
        let mut slots = Slots::default();
        slots.make_room(1);
        for number in 0..64 {
            slots.push(&Slot { offset_in_block: number * 1_000, ..first });
        }
        assert_eq!(slots.chunks.len(), 1);
        // The first entry takes a few more bytes.
        assert!(slots.chunks[0].bytes.len() < 64 + 16, "{:?}", slots.chunks[0].bytes);
    }
}
