//! Reads and writes the entries of an import or an export as *rows*, that is, in the program's codec.
//!
//! The program's store and its entries may be bound to the calling thread, but bytes are not. So FastLog's
//! half of the work runs on another thread, one batch ahead of the store or behind it.

use std::marker::PhantomData;
use std::ops::Range;
use std::path::Path;
use std::sync::{Arc, Mutex, PoisonError};

use crate::catch_up::{Calls, failed};
use crate::exact::{Sequences, form_of};
use crate::store::{admit, decode_entry, encode_entry, read_from_disk};
use crate::threads::{Task, unblock};
use crate::types::Types;
use crate::{Codec, Error};
use raftlog_embed::{Group, Progress, RowDigest};
use raftlog_fastlog::policy::Ack;
use raftlog_fastlog::{Batch, Ticket};
use raftlog_model::{IndexRange, LogId, LogIndex};

/// A read from the program's store cannot be limited in bytes, and large entries may follow small ones.
const READ_ENTRIES_MAX: usize = 16;
/// About how many bytes are read from FastLog or appended at once.
const BATCH_BYTES: usize = 1 << 20;
const BATCH_ENTRIES_MAX: usize = 4096;
/// A log that was never purged begins below this index, usually at 0 or 1.
const FIRST_INDEX_LIMIT: u64 = 256;

pub(crate) fn index_of<T: Types>(id: &T::LogId) -> u64 {
    T::index_of(id).0
}

/// The form in which `entry` is compared.
fn exact_form<T: Types>(entry: &T::Entry, sequences: Sequences) -> Result<Vec<u8>, String> {
    form_of(entry, sequences).map_err(|why| {
        format!("cannot serialize entry {}: {why}", index_of::<T>(&T::log_id_of(entry)))
    })
}

/// `entry` as the program would read it from a FastLog. `None` if the codec cannot write or read it.
fn read_back<T: Types, K: Codec>(entry: &T::Entry) -> Option<T::Entry> {
    K::decode(&K::encode(entry).ok()?).ok()
}

/// Refuses the indexes that a read of `asked` has `found`, unless they are its beginning.
fn check_order(asked: &Range<u64>, found: impl Iterator<Item = u64>) -> Result<Range<u64>, String> {
    let found = Vec::from_iter(found);
    let first = found.first().copied().filter(|first| *first == asked.start || asked.start == 0);
    match first {
        Some(first) if (first..asked.end).take(found.len()).eq(found.iter().copied()) => {
            Ok(first..first + found.len() as u64)
        }
        _ => Err(format!(
            "one of the entries {} to {} is missing or has a wrong index",
            asked.start,
            asked.end - 1
        )),
    }
}

/// Rows in one buffer. Small allocations that another thread frees would make both threads wait for the
/// allocator's lock.
#[derive(Default)]
struct PackedRows {
    bytes: Vec<u8>,
    places: Vec<(LogId, Range<usize>)>,
}

impl PackedRows {
    fn push(&mut self, id: LogId, row: &[u8]) {
        let start = self.bytes.len();
        self.bytes.extend_from_slice(row);
        self.places.push((id, start..self.bytes.len()));
    }

    fn get(&self, position: usize) -> Option<(LogId, &[u8])> {
        let (id, place) = self.places.get(position)?;
        Some((*id, self.bytes.get(place.clone()).unwrap_or_default()))
    }

    fn iter(&self) -> impl Iterator<Item = (LogId, &[u8])> {
        (0..self.places.len()).filter_map(|position| self.get(position))
    }
}

/// Entries of the program's store.
struct OwnBatch {
    rows: PackedRows,
    /// The exact form of each entry, as the store has returned it.
    forms: PackedRows,
}

/// A cursor over the entries in the program's store.
pub(crate) struct OwnRows<'s, T: Types, K, S> {
    store: &'s mut S,
    path: &'s Path,
    unread: Range<u64>,
    buffer: std::vec::IntoIter<T::Entry>,
    /// How many entries the next read asks for.
    read_entries: usize,
    codec: PhantomData<fn() -> K>,
}

impl<'s, T: Calls<S>, K: Codec, S> OwnRows<'s, T, K, S> {
    pub(crate) fn new(store: &'s mut S, path: &'s Path, unread: Range<u64>) -> Self {
        let buffer = Default::default();
        OwnRows { store, path, unread, buffer, read_entries: 2, codec: PhantomData }
    }

    /// The next entry as the store has returned it, and its exact form.
    pub(crate) async fn next(&mut self) -> Result<Option<(T::Entry, Vec<u8>)>, Error> {
        if self.buffer.len() == 0 && !self.unread.is_empty() {
            self.fill().await.map_err(failed(self.path, "read entries"))?;
        }
        let Some(entry) = self.buffer.next() else { return Ok(None) };
        let form = exact_form::<T>(&entry, Sequences::InOrder);
        let form = form.map_err(failed(self.path, "read entries"))?;
        self.read_entries = (BATCH_BYTES / form.len().max(1)).clamp(1, READ_ENTRIES_MAX);
        Ok(Some((entry, form)))
    }

    async fn fill(&mut self) -> Result<(), String> {
        let Range { start, end } = self.unread;
        let mut asked = start..end.min(start.saturating_add(self.read_entries as u64));
        let mut entries = T::entries(self.store, asked.clone()).await?;
        while entries.is_empty() && start == 0 && asked.end < end.min(FIRST_INDEX_LIMIT) {
            asked.end += 1;
            entries = T::entries(self.store, asked.clone()).await?;
        }
        // A store may return fewer entries than it is asked for.
        let found = entries.iter().map(|entry| index_of::<T>(&T::log_id_of(entry)));
        self.unread.start = check_order(&asked, found)?.end;
        self.buffer = entries.into_iter();
        Ok(())
    }

    /// Empty at the end of the log.
    async fn next_batch(&mut self) -> Result<OwnBatch, Error> {
        let mut rows = PackedRows::default();
        let mut forms = PackedRows::default();
        while rows.bytes.len() < BATCH_BYTES && rows.places.len() < BATCH_ENTRIES_MAX {
            let Some((entry, form)) = self.next().await? else { break };
            let row = encode_entry::<T, K>(&entry).map_err(failed(self.path, "read entries"))?;
            let id = T::plain(&T::log_id_of(&entry));
            rows.push(id, &row);
            forms.push(id, &form);
        }
        Ok(OwnBatch { rows, forms })
    }

    /// Appends the remaining entries to the FastLog `group`, and waits until they are written. Returns their
    /// digest, unless the codec reads one of them back as another entry.
    pub(crate) async fn append_to(
        mut self,
        group: &Group,
        progress: &mut Progress,
    ) -> Result<Option<RowDigest>, Error> {
        let not_appended = failed::<Error>(group.path(), "append entries");
        let last_index = self.unread.end.saturating_sub(1);
        let mut digest = RowDigest::default();
        let mut are_read_back = true;
        let mut batch = self.next_batch().await?;
        let mut previous: Option<Ticket> = None;
        while let Some((last, _)) = batch.rows.places.last() {
            progress.reach(last.index.0, last_index);
            batch.rows.iter().for_each(|(id, row)| digest.add(id, row));
            let target = group.clone();
            let submitting = unblock(move || submit::<T, K>(&target, &batch));
            let next = self.next_batch().await;
            let submitted = submitting.await.map_err(&not_appended)?;
            are_read_back &= submitted.is_read_back;
            // The engine would let more batches wait for the disk, and keep them all in memory.
            written(previous.replace(submitted.ticket)).await.map_err(&not_appended)?;
            batch = next?;
        }
        written(previous).await.map_err(not_appended)?;
        Ok(are_read_back.then_some(digest))
    }
}

struct Submitted {
    ticket: Ticket,
    /// Whether each row decodes to the entry that the store has returned.
    is_read_back: bool,
}

fn submit<T: Types, K: Codec>(group: &Group, own: &OwnBatch) -> Result<Submitted, Error> {
    let OwnBatch { rows, forms } = own;
    let mut is_read_back = true;
    for ((id, row), (_, form)) in rows.iter().zip(forms.iter()) {
        let entry = admit::<T, K>(group, id.index, row, |found| T::plain(found) == id)?;
        is_read_back =
            is_read_back && form_of(&entry, Sequences::InOrder).is_ok_and(|found| found == form);
    }
    let mut batch = Batch::new();
    group.append(&mut batch, rows.iter().map(|(id, row)| (id, row.to_vec())).collect())?;
    Ok(Submitted { ticket: group.engine().submit(batch)?, is_read_back })
}

async fn written(ticket: Option<Ticket>) -> Result<(), Error> {
    if let Some(ticket) = ticket {
        ticket.reaching(Ack::Written).await?;
    }
    Ok(())
}

/// An entry of a FastLog.
pub(crate) struct Row<'r> {
    index: LogIndex,
    bytes: &'r [u8],
}

impl Row<'_> {
    fn decode<T: Types, K: Codec>(&self, group: &Group) -> Result<T::Entry, Error> {
        let entry = decode_entry::<T, K>(group, self.index, self.bytes);
        entry.map_err(failed(group.path(), "read entries"))
    }

    /// Whether the program reads this row as the entry `own`.
    pub(crate) fn is_read_as<T: Types, K: Codec>(
        &self,
        group: &Group,
        own: &T::Entry,
    ) -> Result<bool, Error> {
        /// The chance that two items come out in the same order this many times is negligible.
        const TRIES: usize = 40;
        let form = |entry: &T::Entry, sequences| {
            exact_form::<T>(entry, sequences).map_err(failed(group.path(), "read entries"))
        };
        let entry = self.decode::<T, K>(group)?;
        let in_order = form(&entry, Sequences::InOrder)?;
        if in_order == form(own, Sequences::InOrder)? {
            return Ok(true);
        }
        if form(&entry, Sequences::InAnyOrder)? != form(own, Sequences::InAnyOrder)? {
            return Ok(false);
        }
        // A type may write its hash map as an ordinary list. The order of that list means nothing if it
        // changes from one read of this row to the next.
        for _ in 0..TRIES {
            if form(&self.decode::<T, K>(group)?, Sequences::InOrder)? != in_order {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Whether `own` is this entry, or the original from which an import has made it. Releases up to 0.8.0
    /// imported values that the codec changes. The store then has the value that the other nodes have
    /// applied, and must keep it.
    pub(crate) fn is_copy_of<T: Types, K: Codec>(
        &self,
        group: &Group,
        own: &T::Entry,
    ) -> Result<bool, Error> {
        let has_same_bytes = K::encode(own).is_ok_and(|row| row == self.bytes);
        if has_same_bytes || self.is_read_as::<T, K>(group, own)? {
            return Ok(true);
        }
        let Some(imported) = read_back::<T, K>(own) else { return Ok(false) };
        self.is_read_as::<T, K>(group, &imported)
    }
}

/// A cursor over the entries of a FastLog, which another thread reads ahead.
pub(crate) struct FastLogRows {
    /// That thread holds the lock while it reads.
    group: Arc<Mutex<Option<Group>>>,
    end: u64,
    reading: Option<Task<Result<PackedRows, Error>>>,
    batch: PackedRows,
    /// How many rows of the batch `next` has returned.
    returned: usize,
}

impl Drop for FastLogRows {
    fn drop(&mut self) {
        // An unfinished read must not keep the log open, because the caller may open it again at once.
        self.group.lock().unwrap_or_else(PoisonError::into_inner).take();
    }
}

impl FastLogRows {
    pub(crate) fn new(group: &Group, unread: Range<u64>) -> Self {
        let mut rows = FastLogRows {
            group: Arc::new(Mutex::new(Some(group.clone()))),
            end: unread.end,
            reading: None,
            batch: PackedRows::default(),
            returned: 0,
        };
        rows.read_ahead(unread.start);
        rows
    }

    fn read_ahead(&mut self, start: u64) {
        if start >= self.end {
            return;
        }
        let asked = start..self.end.min(start.saturating_add(BATCH_ENTRIES_MAX as u64));
        let shared = Arc::clone(&self.group);
        self.reading = Some(unblock(move || {
            let group = shared.lock().unwrap_or_else(PoisonError::into_inner);
            let Some(group) = group.as_ref() else { return Ok(PackedRows::default()) };
            let rows = read(group, &asked).map_err(failed(group.path(), "read entries"))?;
            let found = rows.iter().map(|(id, _)| id.index.0);
            check_order(&asked, found).map_err(failed(group.path(), "read entries"))?;
            Ok(rows)
        }));
    }

    /// Empty at the end of the log.
    async fn next_batch(&mut self) -> Result<PackedRows, Error> {
        let Some(reading) = self.reading.take() else { return Ok(PackedRows::default()) };
        let rows = reading.await?;
        if let Some((last, _)) = rows.places.last() {
            self.read_ahead(last.index.0.saturating_add(1));
        }
        Ok(rows)
    }

    /// Empty at the end of the log. A cursor is read either with this function, or with `next`.
    pub(crate) async fn next_entries<T: Types, K: Codec>(
        &mut self,
        group: &Group,
    ) -> Result<Vec<T::Entry>, Error> {
        let batch = self.next_batch().await?;
        let rows = batch.iter().map(|(id, bytes)| Row { index: id.index, bytes });
        rows.map(|row| row.decode::<T, K>(group)).collect()
    }

    pub(crate) async fn next(&mut self) -> Result<Option<Row<'_>>, Error> {
        if self.returned >= self.batch.places.len() {
            self.batch = self.next_batch().await?;
            self.returned = 0;
        }
        let Some((id, bytes)) = self.batch.get(self.returned) else { return Ok(None) };
        self.returned += 1;
        Ok(Some(Row { index: id.index, bytes }))
    }
}

fn read(group: &Group, asked: &Range<u64>) -> Result<PackedRows, Error> {
    let mut rows = PackedRows::default();
    let Some(range) = IndexRange::of_bounds(asked) else { return Ok(rows) };
    for stored in read_from_disk(group, range, BATCH_BYTES)? {
        rows.push(stored.id(), &group.row(&stored)?);
    }
    Ok(rows)
}
