//! Entries in batches, for jobs that handle every entry of a log.
//!
//! A batch keeps the pages or frames that a reader has read, and records where each entry is in them.
//! An entry therefore costs no allocation, no copy and no reference count.

use std::collections::VecDeque;
use std::ops::Range;
use std::path::Path;
use std::sync::Arc;

use crate::api::{Entries, Located, StoreError};
use raftlog_model::{
    Entry, EntryRanges, EntryRef, Finding, FlatEntry, GroupId, Place, SharedBytes,
};

/// A batch whose entries have at least this many bytes is full.
pub(crate) const BATCH_BYTES: usize = 1 << 20;
/// A batch with this many entries and errors is full, however small they are.
pub(crate) const BATCH_ENTRIES: usize = 4_096;

/// Fills an empty batch with the next items that [`Entries`] would return. Returns `true` with the last
/// batch, which may be empty, and must not be called again after that.
pub type Batches<'s> = Box<dyn FnMut(&mut EntryBatch) -> bool + Send + 's>;

/// Receives the next entries of a group, and may change them.
pub type BatchListener<'l> = dyn FnMut(&GroupId, &mut EntryBatch) + 'l;

/// Batches for a reader that builds an [`Entry`] for each item.
pub(crate) fn batches_of(mut entries: Entries<'_>) -> Batches<'_> {
    Box::new(move |batch| {
        while !batch.is_full() {
            let Some(item) = entries.next() else { return true };
            batch.push(item);
        }
        false
    })
}

/// A page or a frame that was read.
#[derive(Clone, Copy)]
pub struct FileBytes<'b> {
    /// Its contents.
    pub bytes: &'b SharedBytes,
    /// The file that has it.
    pub file: &'b Arc<Path>,
    /// Where it begins in the file.
    pub offset_bytes: u64,
}

/// Entries of one group in index order, with the errors that a reader has met between them. A
/// *position* is the number of entries before an entry or an error.
#[derive(Default)]
pub struct EntryBatch {
    slots: Vec<Slot>,
    buffers: Vec<SharedBytes>,
    /// The file of the entries from a position on; `None` if the reader reports no places.
    files: Vec<(usize, Option<Arc<Path>>)>,
    /// The [`Located::faults`] of the entries, by position.
    faults: Vec<(usize, Finding)>,
    errors: VecDeque<(usize, StoreError)>,
    content_bytes: usize,
}

struct Slot {
    entry: FlatEntry<Part>,
    offset_bytes: u64,
    len_bytes: u64,
}

/// A byte string in an [`EntryBatch`]. The default is empty.
///
/// It is one of the batch's buffers without some bytes at each end, so that a few small numbers can
/// describe a string of any length.
#[derive(Clone, Copy, Default)]
pub struct Part {
    /// Counts from 1; 0 in an empty string.
    buffer: u32,
    bytes_before: u32,
    bytes_after: u32,
}

impl Part {
    #[inline(always)]
    fn locate(self, buffers: &[SharedBytes]) -> Option<(&SharedBytes, Range<usize>)> {
        let buffer = buffers.get(self.buffer.checked_sub(1)? as usize)?;
        let end = buffer.len().checked_sub(self.bytes_after as usize)?;
        Some((buffer, self.bytes_before as usize..end))
    }

    #[inline(always)]
    fn borrowed(self, buffers: &[SharedBytes]) -> &[u8] {
        self.locate(buffers).and_then(|(buffer, range)| buffer.get(range)).unwrap_or_default()
    }

    #[inline]
    fn shared(self, buffers: &[SharedBytes]) -> SharedBytes {
        self.locate(buffers).and_then(|(buffer, range)| buffer.slice(range)).unwrap_or_default()
    }
}

impl EntryBatch {
    /// The number of entries.
    #[inline]
    pub fn len(&self) -> usize {
        self.slots.len()
    }

    /// Whether the batch has no entries. It may still have errors.
    pub fn is_empty(&self) -> bool {
        self.slots.is_empty()
    }

    /// Whether a reader should add no more.
    #[inline]
    pub fn is_full(&self) -> bool {
        self.content_bytes >= BATCH_BYTES || self.slots.len() + self.errors.len() >= BATCH_ENTRIES
    }

    /// Whether the batch has no error, and no entry has a fault.
    pub fn is_sound(&self) -> bool {
        self.errors.is_empty() && self.faults.is_empty()
    }

    /// The total length of the payloads, extensions and notes that were added.
    pub fn content_bytes(&self) -> usize {
        self.content_bytes
    }

    /// Empties the batch, and keeps its own memory.
    pub(crate) fn clear(&mut self) {
        self.slots.clear();
        self.buffers.clear();
        self.files.clear();
        self.faults.clear();
        self.errors.clear();
        self.content_bytes = 0;
    }

    /// Adds an entry without faults, which was decoded from the range `stored` of `page`.
    #[inline(always)]
    pub fn push_ranges(&mut self, page: FileBytes<'_>, stored: Range<usize>, entry: EntryRanges) {
        self.continue_in(Some(page.file));
        let entry = entry.map(
            #[inline(always)]
            |range| self.add_range(page.bytes, range),
        );
        let offset_bytes = page.offset_bytes.saturating_add(stored.start as u64);
        self.slots.push(Slot { entry, offset_bytes, len_bytes: stored.len() as u64 });
    }

    /// Adds any item of [`Entries`].
    pub fn push(&mut self, item: Result<Located, StoreError>) {
        let position = self.slots.len();
        let Located { entry, place, faults } = match item {
            Ok(located) => located,
            Err(error) => return self.errors.push_back((position, error)),
        };
        self.faults.extend(faults.into_iter().map(|fault| (position, fault)));
        self.continue_in(place.as_ref().map(|place| &place.file));
        let entry = FlatEntry::of(entry).map(|bytes| self.add_whole(bytes));
        let offset_bytes = place.as_ref().map_or(0, |place| place.offset_bytes);
        let len_bytes = place.as_ref().map_or(0, |place| place.len_bytes);
        self.slots.push(Slot { entry, offset_bytes, len_bytes });
    }

    #[inline(always)]
    fn continue_in(&mut self, file: Option<&Arc<Path>>) {
        let current = self.files.last().and_then(|(_, file)| file.as_ref());
        let is_same = match (current, file) {
            (Some(current), Some(file)) => Arc::ptr_eq(current, file),
            (current, file) => current.is_none() && file.is_none(),
        };
        if !is_same {
            self.files.push((self.slots.len(), file.cloned()));
        }
    }

    #[inline(always)]
    fn add_range(&mut self, buffer: &SharedBytes, range: Range<usize>) -> Part {
        if range.is_empty() {
            return Part::default();
        }
        debug_assert!(range.end <= buffer.len(), "a decoder has returned a range outside its page");
        let bytes_before = u32::try_from(range.start);
        let bytes_after = u32::try_from(buffer.len().saturating_sub(range.end));
        let (Ok(bytes_before), Ok(bytes_after)) = (bytes_before, bytes_after) else {
            return self.add_whole(buffer.slice(range).unwrap_or_default());
        };
        if !self.buffers.last().is_some_and(|last| last.is_clone_of(buffer)) {
            self.buffers.push(buffer.clone());
        }
        self.content_bytes = self.content_bytes.saturating_add(range.len());
        Part { bytes_before, bytes_after, ..self.last_buffer() }
    }

    fn add_whole(&mut self, bytes: SharedBytes) -> Part {
        if bytes.is_empty() {
            return Part::default();
        }
        self.content_bytes = self.content_bytes.saturating_add(bytes.len());
        self.buffers.push(bytes);
        self.last_buffer()
    }

    #[inline(always)]
    fn last_buffer(&self) -> Part {
        // An entry adds at most three buffers, so the number always fits.
        Part { buffer: u32::try_from(self.buffers.len()).unwrap_or(u32::MAX), ..Part::default() }
    }

    /// The entry at `position`.
    #[inline(always)]
    pub fn get(&self, position: usize) -> Option<EntryRef<'_>> {
        Some(self.borrowed(self.slots.get(position)?))
    }

    /// All entries.
    #[inline]
    pub fn entries(&self) -> impl DoubleEndedIterator<Item = EntryRef<'_>> {
        self.slots.iter().map(
            #[inline(always)]
            |slot| self.borrowed(slot),
        )
    }

    #[inline(always)]
    fn borrowed(&self, slot: &Slot) -> EntryRef<'_> {
        slot.entry.map(
            #[inline(always)]
            |part| part.borrowed(&self.buffers),
        )
    }

    /// All entries, to change their numbers or to remove byte strings.
    pub fn entries_mut(&mut self) -> impl Iterator<Item = &mut FlatEntry<Part>> {
        self.slots.iter_mut().map(|slot| &mut slot.entry)
    }

    /// All entries as owned values, which share the batch's buffers.
    pub(crate) fn owned_entries(&self) -> impl DoubleEndedIterator<Item = Entry> {
        self.slots.iter().map(|slot| self.owned(slot))
    }

    #[inline]
    fn owned(&self, slot: &Slot) -> Entry {
        slot.entry.map(|part| part.shared(&self.buffers)).into_entry()
    }

    /// The entry at `position`, as [`Entries`] returns it.
    pub fn located(&self, position: usize) -> Option<Located> {
        let slot @ &Slot { offset_bytes, len_bytes, .. } = self.slots.get(position)?;
        let files_so_far = self.files.partition_point(|(from, _)| *from <= position);
        let file = self.files.get(..files_so_far)?.last().and_then(|(_, file)| file.clone());
        Some(Located {
            entry: self.owned(slot),
            place: file.map(|file| Place { file, offset_bytes, len_bytes }),
            faults: self.faults(position..position + 1).cloned().collect(),
        })
    }

    /// The faults of the entries at `positions`.
    pub fn faults(&self, positions: Range<usize>) -> impl Iterator<Item = &Finding> {
        let before = self.faults.partition_point(|(position, _)| *position < positions.start);
        let later = self.faults.iter().skip(before);
        later.take_while(move |(position, _)| *position < positions.end).map(|(_, fault)| fault)
    }

    /// The position of the first error.
    pub(crate) fn error_position(&self) -> Option<usize> {
        self.errors.front().map(|(position, _)| *position)
    }

    /// Removes the first error.
    pub fn take_error(&mut self) -> Option<StoreError> {
        self.errors.pop_front().map(|(_, error)| error)
    }

    /// Removes the errors that `keep` rejects.
    pub fn retain_errors(&mut self, keep: impl Fn(&StoreError) -> bool) {
        self.errors.retain(|(_, error)| keep(error));
    }

    /// The entries and errors in their order. The errors leave the batch, and the entries stay.
    pub fn take_items(&mut self) -> impl Iterator<Item = Result<Located, StoreError>> {
        let mut position = 0;
        std::iter::from_fn(move || {
            if self.error_position() == Some(position) {
                return self.take_error().map(Err);
            }
            let located = self.located(position)?;
            position += 1;
            Some(Ok(located))
        })
    }

    /// Replaces each entry with what `convert` makes of it.
    pub fn convert(&mut self, mut convert: impl FnMut(Located) -> Result<Located, StoreError>) {
        for item in std::mem::take(self).take_items() {
            self.push(item.and_then(&mut convert));
        }
    }

    /// Gives the batch its own copies of the paths, before it goes to another thread. Otherwise both
    /// threads would change the same reference count for every entry, and slow each other down.
    pub(crate) fn detach_paths(&mut self) {
        for file in self.files.iter_mut().filter_map(|(_, file)| file.as_mut()) {
            *file = Arc::from(&**file);
        }
    }
}
