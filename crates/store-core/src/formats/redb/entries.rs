//! Reads the entries of one log in a redb file in index order, each with its location in the file
//! and its faults. If several Raft groups share a table, each key contains a group number, and the
//! entries of other groups are skipped.

use std::ops::Range;
use std::path::Path;
use std::sync::Arc;

use crate::api::{EntryBatch, FileBytes, Located, LocatedHead, StoreError};
use crate::codec::entry_faults;
use crate::containers::btree::CheckedEntries;
use crate::formats::redb::page::Leaf;
use crate::formats::redb::page_reader::{Damaged, Pages, Visit, Walk};
use crate::formats::redb::schema::GroupLog;
use raftlog_model::{Code, EntryRanges, FaultKind, Finding, GroupId, IndexRange, LogIndex, Place};

/// A page that may have rows of a log.
pub enum LogPage {
    Leaf(Leaf),
    /// A damaged page, and the lowest and highest index that it can hold, judging by the
    /// surrounding keys.
    Damaged(Damaged, Option<LogIndex>, Option<LogIndex>),
}

/// Reads the leaves that may have rows of a log.
pub struct LogPages<'p> {
    log: GroupLog,
    walk: Walk<'p>,
}

impl<'p> LogPages<'p> {
    /// Starts at the index `from`.
    pub fn new(pages: &'p Pages, log: &GroupLog, from: LogIndex) -> LogPages<'p> {
        let key = log.key.entry_key(log.group_number, from);
        LogPages { log: log.clone(), walk: log.walk(pages).starting_at(&key) }
    }
}

impl Iterator for LogPages<'_> {
    type Item = Result<LogPage, StoreError>;

    fn next(&mut self) -> Option<Self::Item> {
        let key = self.log.key;
        let number = self.log.group_number;
        loop {
            let damaged = match self.walk.step()? {
                Ok(Visit::Branch(_)) => continue,
                Ok(Visit::Leaf(leaf)) => {
                    let is_of_later_group = key.group(leaf.key(0)) > number;
                    return if is_of_later_group { None } else { Some(Ok(LogPage::Leaf(leaf))) };
                }
                Ok(Visit::Damaged(damaged)) => damaged,
                Err(error) => return Some(Err(error)),
            };
            // The keys around a damaged page show whether it can hold rows of this group.
            let lower = &damaged.bounds.lower;
            let upper = &damaged.bounds.upper;
            let group = |bound: &Option<Vec<u8>>| bound.as_ref().map(|bound| key.group(bound));
            if group(lower).is_some_and(|group| group > number) {
                return None;
            }
            if group(upper).is_some_and(|group| group < number) {
                continue;
            }
            let own =
                |bound: &Option<Vec<u8>>| bound.clone().filter(|bound| key.group(bound) == number);
            let first = own(lower).and_then(|lower| key.first_above(&lower));
            let last = own(upper).and_then(|upper| key.last_through(&upper));
            return Some(Ok(LogPage::Damaged(damaged, first, last)));
        }
    }
}

/// Reads the log entries within an index range.
pub struct EntryWalk<'p> {
    /// A copy of the file's path, so that walks in two threads do not contend for one reference count.
    file: Arc<Path>,
    /// `None` if the group has no table.
    log: Option<LogPages<'p>>,
    group: GroupId,
    range: IndexRange,
    /// The current leaf, and the number of its next row.
    leaf: Option<(Leaf, usize)>,
    is_done: bool,
}

impl<'p> EntryWalk<'p> {
    /// Starts with the first entry of `group` inside `range`. A missing table has no entries.
    pub fn new(
        pages: &'p Pages,
        log: Option<&GroupLog>,
        group: &GroupId,
        range: IndexRange,
    ) -> EntryWalk<'p> {
        let log = log.map(|log| LogPages::new(pages, log, range.first()));
        let file = Arc::from(&**pages.path());
        EntryWalk { file, log, group: group.clone(), range, leaf: None, is_done: false }
    }

    /// Implements [`Batches`](crate::api::Batches).
    pub fn fill(&mut self, batch: &mut EntryBatch) -> bool {
        while !batch.is_full() {
            let read = self.next_row(|row| match row.usual_ranges() {
                Some((stored, entry)) => batch.push_ranges(row.page(), stored, entry),
                None => batch.push(row.entry()),
            });
            match read {
                Some(Ok(())) => {}
                Some(Err(error)) => batch.push(Err(error)),
                None => return true,
            }
        }
        false
    }

    /// Calls `read` with the next row of the log.
    #[inline]
    fn next_row<T>(&mut self, read: impl FnOnce(Row<'_>) -> T) -> Option<Result<T, StoreError>> {
        let log_pages = self.log.as_mut()?;
        while !self.is_done {
            if let Some((leaf, next)) = &mut self.leaf
                && *next < leaf.row_count()
            {
                let row = *next;
                *next += 1;
                let log = &log_pages.log;
                let key = leaf.key(row);
                let group = log.key.group(key);
                let index = log.key.index(key);
                let is_own = group == log.group_number;
                let is_after_range = is_own && index > Some(self.range.last());
                let has_reached_range = is_own && index >= Some(self.range.first());
                if group > log.group_number || is_after_range {
                    self.is_done = true;
                } else if index.is_none() || has_reached_range {
                    // For a key without an index, `Row::entry` returns a fault.
                    return Some(Ok(read(Row {
                        file: &self.file,
                        group: &self.group,
                        log,
                        leaf,
                        row,
                        index,
                    })));
                }
                continue;
            }
            match log_pages.next() {
                Some(Ok(LogPage::Leaf(leaf))) => self.leaf = Some((leaf, 0)),
                Some(Ok(LogPage::Damaged(damaged, first, _)))
                    if first.is_none_or(|first| first <= self.range.last()) =>
                {
                    let fault = damaged.fault.in_group(&self.group);
                    return Some(Err(Finding { index: first, ..fault }.into()));
                }
                Some(Ok(LogPage::Damaged(..))) | None => self.is_done = true,
                Some(Err(error)) => {
                    self.is_done = true;
                    return Some(Err(error));
                }
            }
        }
        None
    }
}

impl Iterator for EntryWalk<'_> {
    type Item = Result<Located, StoreError>;

    fn next(&mut self) -> Option<Self::Item> {
        self.next_row(|row| row.entry()).map(|read| read?)
    }
}

/// Passes the entries of a leaf to `checked`. Returns `false` at the first row that has a fault.
pub fn check_leaf(
    pages: &Pages,
    group: &GroupId,
    log: &GroupLog,
    leaf: &Leaf,
    checked: &mut CheckedEntries<'_>,
) -> bool {
    for row in 0..leaf.row_count() {
        let row = Row::at(pages, group, log, leaf, row);
        if let Some((stored, entry)) = row.usual_ranges() {
            checked.push_ranges(row.page(), stored, entry);
        } else if !checked.push_if_sound(row.entry()) {
            return false;
        }
    }
    true
}

/// A row of a log's table.
#[derive(Clone, Copy)]
struct Row<'r> {
    file: &'r Arc<Path>,
    group: &'r GroupId,
    log: &'r GroupLog,
    leaf: &'r Leaf,
    /// Its number in the leaf.
    row: usize,
    /// The index in its key.
    index: Option<LogIndex>,
}

impl<'r> Row<'r> {
    #[inline]
    fn at(
        pages: &'r Pages,
        group: &'r GroupId,
        log: &'r GroupLog,
        leaf: &'r Leaf,
        row: usize,
    ) -> Row<'r> {
        Row { file: pages.path(), group, log, leaf, row, index: log.key.index(leaf.key(row)) }
    }

    fn page(self) -> FileBytes<'r> {
        FileBytes {
            bytes: self.leaf.buffer(),
            file: self.file,
            offset_bytes: self.leaf.offset_bytes,
        }
    }

    /// The fast path, which copies nothing: the ranges of the value and of the entry's fields in the
    /// page. `None` if the row is unusual or damaged, and must be decoded by [`Row::entry`].
    #[inline(always)]
    fn usual_ranges(self) -> Option<(Range<usize>, EntryRanges)> {
        let Row { log, leaf, row, index, .. } = self;
        let value = log.value_range(leaf, row)?;
        let entry =
            log.codec.usual_ranges(leaf.buffer(), value.clone(), index?, log.index_usual_min)?;
        Some((value, entry))
    }

    /// The entry in the row, or the fault of the row.
    fn entry(self) -> Result<Located, StoreError> {
        let Row { file, group, log, leaf, row, index } = self;
        let value = log.value_range(leaf, row);
        let stored = value.clone().or_else(|| leaf.value_range(row)).unwrap_or_default();
        let place = leaf.place_of(file, &stored);
        let fault = |kind| {
            let fault = Finding::new(Code::UNDECODABLE, kind).at(place.clone()).in_group(group);
            StoreError::from(Finding { index, ..fault })
        };
        let wrong = |what, expected: &str, found| {
            fault(FaultKind::Field { what, expected: expected.to_owned(), found })
        };
        let Some(index) = index else {
            let found = format!("{} bytes", leaf.key(row).len());
            return Err(wrong("key of an entry", "an index of 8 bytes", found));
        };
        let Some(value) = value else {
            let found = format!("{} bytes long, but its length prefix disagrees", stored.len());
            return Err(wrong("value of an entry", "the length in its prefix", found));
        };
        let decoded = log.codec.decode_in(leaf.buffer(), value, index).map_err(&fault)?;
        let faults = entry_faults(&decoded.head(), log.index_usual_min, &place, group);
        Ok(Located { entry: decoded.entry, place: Some(place), faults })
    }
}

/// Like [`EntryWalk`], but without payloads. If a whole table was read, and its stored row count is
/// wrong, the last item is a fault.
pub struct HeadWalk<'p> {
    walk: EntryWalk<'p>,
    /// The stored row count, and the location of the table's root page. `None` if not all rows are
    /// read.
    recorded: Option<(u64, Place)>,
    /// Number of rows that were read.
    rows: u64,
}

impl<'p> HeadWalk<'p> {
    pub fn new(
        pages: &'p Pages,
        log: Option<&GroupLog>,
        group: &GroupId,
        range: IndexRange,
    ) -> HeadWalk<'p> {
        let whole = log.filter(|log| range == IndexRange::ALL && log.group_number.is_none());
        let recorded = whole.and_then(|log| {
            let root = log.table.root()?;
            Some((log.table.definition.rows, pages.page_place(root.page)))
        });
        HeadWalk { walk: EntryWalk::new(pages, log, group, range), recorded, rows: 0 }
    }

    /// The fault for a table whose stored row count differs from the rows that were read.
    fn row_count_fault(&mut self) -> Option<Result<LocatedHead, StoreError>> {
        let (expected, place) = self.recorded.take()?;
        let found = self.rows;
        if found == expected {
            return None;
        }
        let kind = FaultKind::Count { what: "rows of a table", expected, found };
        let fault = Finding::new(Code::DAMAGED_DATABASE, kind).at(place).in_group(&self.walk.group);
        Some(Err(fault.into()))
    }
}

impl Iterator for HeadWalk<'_> {
    type Item = Result<LocatedHead, StoreError>;

    fn next(&mut self) -> Option<Self::Item> {
        let Some(next) = self.walk.next() else { return self.row_count_fault() };
        self.rows += 1;
        match &next {
            // This row cannot be decoded, but it is included in the row count.
            Err(StoreError::Fault(fault)) if fault.code == Code::UNDECODABLE => {}
            // An unknown number of rows could not be read.
            Err(_) => self.recorded = None,
            Ok(_) => {}
        }
        Some(next.map(Located::into_head))
    }
}

/// The first and last index of the log, ignoring pages that cannot be read. Returns `None` if the
/// group has no table, or if no readable page has one of its entries.
pub fn bounds(pages: &Pages, log: Option<&GroupLog>) -> Result<Option<IndexRange>, StoreError> {
    let Some(log) = log else { return Ok(None) };
    let from = |index| log.walk(pages).starting_at(&log.key.entry_key(log.group_number, index));
    // Keys are sorted by group. So if a leaf has no entry of this log but has keys of a later
    // group, the search for the first index stops there. The closure then returns `Some(None)`: the
    // search is over, and it has found no entry.
    let first = from(LogIndex(0)).find_leaf(|leaf| {
        let first = indexes(log, leaf).next();
        let last_group =
            leaf.row_count().checked_sub(1).and_then(|row| log.key.group(leaf.key(row)));
        let is_search_over = first.is_some() || last_group > log.group_number;
        if is_search_over { Some(first) } else { None }
    })?;
    let Some(first) = first.flatten() else { return Ok(None) };
    let last = from(LogIndex(u64::MAX)).backwards();
    let last = last.find_leaf(|leaf| indexes(log, leaf).next_back())?;
    Ok(IndexRange::new(first, last.unwrap_or(first)))
}

/// The indexes in a leaf that belong to a log.
fn indexes<'l>(
    log: &'l GroupLog,
    leaf: &'l Leaf,
) -> impl DoubleEndedIterator<Item = LogIndex> + 'l {
    let own = move |row: &usize| log.key.group(leaf.key(*row)) == log.group_number;
    (0..leaf.row_count()).filter(own).filter_map(move |row| log.key.index(leaf.key(row)))
}
