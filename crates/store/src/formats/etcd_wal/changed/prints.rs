//! Fingerprints of the newest rows of the store, and of the newest puts in the log.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::ops::ControlFlow;

use xxhash_rust::xxh3::xxh3_64;

use crate::api::{StoreError, indexes};
use crate::formats::etcd_wal::changed::ValueCheck;
use crate::formats::etcd_wal::changed::success::{Restrictions, Success};
use crate::formats::etcd_wal::db::Database;
use crate::formats::etcd_wal::request::{Operation, operations};
use crate::formats::etcd_wal::values::Change;
use raftlog_model::{EntryKind, IndexRange};

/// So many rows are kept, and as many puts. Each list then takes 16 MiB.
const PRINTS_MAX: usize = 1 << 20;
/// So many rows of keys that are written with `ignore_value` are followed, in about 3 MiB.
const REPEATS_MAX: usize = 1 << 16;
/// Entries between two chances to cancel.
pub const PROGRESS_ENTRIES: u64 = 256;
/// A [`KeySet`] uses so many bits of a hash, and takes 2 MiB.
const KEY_BITS: u32 = 24;
/// The keys of so many rows are looked up together. Reading the store pushes the [`KeySet`] out of the
/// processor's cache, and only lookups in a row wait for memory at the same time.
const WAITING_MAX: usize = 1 << 10;

/// Not a CRC: it is the same for all blocks that end with their own CRC, and values may hold such blocks.
fn hash(bytes: &[u8]) -> u32 {
    (xxh3_64(bytes) >> 32) as u32
}

/// Hashes of keys. A new one may pass for known, which only forgoes a proof.
#[derive(Default)]
pub struct KeySet(Vec<u8>);

impl KeySet {
    /// Returns whether it is new.
    pub fn add(&mut self, hash: u32) -> bool {
        if self.0.is_empty() {
            self.0 = vec![0; (1 << KEY_BITS) / 8];
        }
        let position = (hash >> (u32::BITS - KEY_BITS)) as usize;
        let Some(byte) = self.0.get_mut(position / 8) else { return false };
        let before = *byte;
        *byte |= 1 << (position % 8);
        *byte != before
    }
}

/// The hashes of a key and of its value.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub struct Print {
    pub key: u32,
    pub value: u32,
}

impl Print {
    pub fn of(key: &[u8], value: &[u8]) -> Print {
        Print { key: hash(key), value: hash(value) }
    }
}

#[derive(Clone, Copy)]
pub struct Row {
    pub print: Print,
    /// How many revisions follow it.
    pub age: u32,
    pub is_deletion: bool,
    /// Whether a put with `ignore_value` may have written it.
    may_repeat: bool,
    /// Whether certainly no earlier row has its key.
    pub is_first: bool,
}

/// A row whose key was not looked up yet.
struct Waiting {
    revision: u64,
    key: u32,
    needs_earlier_row: bool,
    /// `None` if it is older than the log.
    row: Option<Row>,
}

/// The newest rows, collected while the pages of the store are checked.
#[derive(Default)]
pub struct Rows {
    pub(super) list: VecDeque<Row>,
    newest_revision: u64,
    /// An entry makes at most one revision, so older rows are from before the log.
    entry_count: u64,
    pub(super) compacted: u64,
    seen_count: usize,
    keys: KeySet,
    waiting: Vec<Waiting>,
    /// The revision and the key of the first row that replaces or deletes a key which no earlier row has.
    pub(super) orphan: Option<(u64, u32)>,
}

impl Rows {
    pub fn new(database: &Database, entry_count: u64) -> Result<Rows, StoreError> {
        let finished = database.number("meta", "finishedCompactRev")?.unwrap_or_default();
        let compacted = database.compacted_revision()?.max(finished);
        // A compaction may have removed the newest rows, if they were deletions.
        let newest_revision = database.newest_revision()?.max(compacted);
        Ok(Rows { newest_revision, entry_count, compacted, ..Rows::default() })
    }

    pub fn see(&mut self, revision: u64, change: &Change<'_>) {
        if self.entry_count == 0 {
            return;
        }
        self.seen_count += 1;
        let (key, is_deletion) = (hash(change.key), change.revision == 0);
        let may_repeat = change.version > 1;
        // A compaction keeps the row that was current at its revision.
        let needs_earlier_row = revision > self.compacted && (is_deletion || change.version > 1);
        let age = self.newest_revision.checked_sub(revision).filter(|age| *age < self.entry_count);
        let row = age.and_then(|age| u32::try_from(age).ok()).map(|age| {
            let print = Print { key, value: hash(change.value) };
            Row { print, age, is_deletion, may_repeat, is_first: false }
        });
        self.waiting.push(Waiting { revision, key, needs_earlier_row, row });
        if self.waiting.len() == WAITING_MAX {
            self.settle();
        }
    }

    /// Brings `list` and `orphan` up to date with all rows that were seen.
    pub(super) fn settle(&mut self) {
        let are_first: Vec<bool> = self.waiting.iter().map(|it| self.keys.add(it.key)).collect();
        for (waiting, is_first) in self.waiting.drain(..).zip(are_first) {
            if is_first && waiting.needs_earlier_row {
                self.orphan.get_or_insert((waiting.revision, waiting.key));
            }
            if let Some(row) = waiting.row {
                push_bounded(&mut self.list, Row { is_first, ..row });
            }
        }
    }

    /// A put with `ignore_value` repeats the row before its own. So it explains no row with a new value, if
    /// another put vouches for the row before that.
    pub(super) fn rule_out_repeats(&mut self, puts: &[Put]) {
        let repeats = puts.iter().rev().filter(|put| put.keeps_value);
        let keys: BTreeSet<u32> = repeats.map(|put| put.print.key).take(REPEATS_MAX).collect();
        let others =
            puts.iter().rev().filter(|put| !put.keeps_value && keys.contains(&put.print.key));
        let written: BTreeSet<Print> = others.map(|put| put.print).take(REPEATS_MAX).collect();
        let (mut seen, mut is_last_written) = (BTreeSet::new(), BTreeMap::new());
        for row in
            self.list.iter_mut().filter(|row| keys.contains(&row.print.key)).take(REPEATS_MAX)
        {
            let before = is_last_written.insert(row.print.key, written.contains(&row.print));
            let is_new = seen.insert(row.print);
            row.may_repeat &= !(is_new && before == Some(true));
        }
    }

    /// Whether `row` only adds a key: it hides no earlier row, and a later one replaces that of `true_key`.
    pub(super) fn is_stray(&self, row: Row, true_key: u32) -> bool {
        row.is_first && self.list.iter().any(|it| it.age < row.age && it.print.key == true_key)
    }

    /// Whether the store has older rows than `list`.
    pub(super) fn is_cut(&self) -> bool {
        self.seen_count > self.list.len()
    }

    pub(super) fn revision_of(&self, row: Row) -> u64 {
        self.newest_revision.saturating_sub(row.age.into())
    }
}

#[derive(Clone, Copy)]
pub struct Put {
    pub print: Print,
    /// How many applied entries follow its own.
    pub age: u32,
    pub success: Success,
    /// Whether it has `ignore_value`.
    pub keeps_value: bool,
    /// Whether its transaction compares a revision, and no alarm or permission can have stopped it.
    pub is_permitted_swap: bool,
}

impl Put {
    pub fn explains(&self, row: &Row) -> bool {
        let has_value =
            if self.keeps_value { row.may_repeat } else { self.print.value == row.print.value };
        self.print.key == row.print.key && has_value
    }

    pub fn resembles(&self, row: &Row) -> bool {
        self.print.key == row.print.key || self.print.value == row.print.value
    }

    /// Whether one row can fit both.
    pub fn may_equal(&self, other: &Put) -> bool {
        self.print.key == other.print.key
            && (self.keeps_value || other.keeps_value || self.print.value == other.print.value)
    }
}

/// Returns the item that had to make room.
fn push_bounded<T>(list: &mut VecDeque<T>, item: T) -> Option<T> {
    let dropped = if list.len() == PRINTS_MAX { list.pop_front() } else { None };
    list.push_back(item);
    dropped
}

/// The puts of the newest applied entries, oldest first.
pub struct Puts {
    pub list: Vec<Put>,
    /// Whether the log has older ones.
    pub is_cut: bool,
}

/// Collects the puts of the entries that a store has applied.
pub struct PutReader {
    restrictions: Restrictions,
    last_applied: u64,
    puts: VecDeque<Put>,
    dropped: Option<Put>,
    /// The index of the first entry with a request.
    first_request: Option<u64>,
    last_seen: u64,
    /// Whether an entry has replaced one that was seen before.
    is_void: bool,
}

impl PutReader {
    pub fn new(database: &Database) -> Result<PutReader, StoreError> {
        Ok(PutReader {
            restrictions: Restrictions::of(database)?,
            last_applied: database.applied.unwrap_or_default(),
            puts: VecDeque::new(),
            dropped: None,
            first_request: None,
            last_seen: 0,
            is_void: false,
        })
    }

    /// It must also see the entries after the applied index. Before 3.5 only a write of a key records that
    /// index, so they may have lifted a restriction in the store.
    pub fn see(&mut self, index: u64, kind: EntryKind, request: &[u8]) {
        self.is_void |= index <= self.last_seen;
        self.last_seen = index;
        if self.is_void || kind != EntryKind::Command {
            return;
        }
        self.first_request.get_or_insert(index);
        let age = u32::try_from(self.last_applied.saturating_sub(index)).unwrap_or(u32::MAX);
        let operations = if index <= self.last_applied { operations(request) } else { Vec::new() };
        if !operations.iter().any(|it| matches!(it, Operation::Put { .. })) {
            return self.restrictions.see(request, age);
        }
        let success = self.restrictions.success_of(request, &operations);
        let is_permitted_swap = success == Success::Likely;
        for operation in operations {
            if let Operation::Put { key: key @ [_, ..], value, .. } = operation {
                let print = Print::of(key, value.unwrap_or_default());
                let put =
                    Put { print, age, success, keeps_value: value.is_none(), is_permitted_swap };
                self.dropped = push_bounded(&mut self.puts, put);
            }
        }
    }

    /// `None` if it has seen a replaced entry, or a request from before the `applied` entries.
    pub fn finish(self, applied: IndexRange) -> Option<Puts> {
        if self.is_void
            || self.last_applied != applied.last().0
            || self.first_request.is_some_and(|it| it < first_with_age(applied))
        {
            return None;
        }
        let PutReader { restrictions, mut puts, dropped, .. } = self;
        // Half of an entry would not explain all rows of its revision.
        let rest =
            puts.iter().take_while(|put| dropped.is_some_and(|it| it.age == put.age)).count();
        puts.drain(..rest);
        for put in &mut puts {
            put.success = restrictions.in_hindsight(put.success, put.age);
            put.is_permitted_swap &=
                restrictions.in_hindsight(Success::Certain, put.age) == Success::Certain;
        }
        Some(Puts { list: puts.into(), is_cut: dropped.is_some() })
    }
}

/// The first of the `applied` entries whose age fits a [`Put`].
fn first_with_age(applied: IndexRange) -> u64 {
    applied.first().0.max(applied.last().0.saturating_sub(u32::MAX.into()))
}

/// Reads the log again. `None` if `progress` has stopped the reading.
pub(super) fn read_puts(
    check: &ValueCheck<'_>,
    progress: &mut dyn FnMut() -> ControlFlow<()>,
) -> Result<Option<Puts>, StoreError> {
    let mut reader = PutReader::new(check.database)?;
    let end = check.entries.bounds().unwrap_or(check.applied).last().0;
    let range = indexes(first_with_age(check.applied), end);
    for located in range.into_iter().flat_map(|range| check.walk(range).entries()) {
        let entry = located?.entry;
        if entry.index.0.is_multiple_of(PROGRESS_ENTRIES) && progress().is_break() {
            return Ok(None);
        }
        reader.see(entry.index.0, entry.kind, entry.payload_bytes());
    }
    Ok(reader.finish(check.applied))
}
