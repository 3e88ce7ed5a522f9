//! Walks the rows of a table by a key pattern: which groups and indexes it has, and the entries of one
//! group in the order of their indexes.

use std::collections::BTreeMap;
use std::ops::ControlFlow;
use std::sync::Arc;

use crate::api::StoreError;
use crate::formats::redb::described::key::{KeyGroup, KeyPattern};
use crate::formats::redb::page::Leaf;
use crate::formats::redb::page_reader::{Pages, Visit, Walk};
use crate::formats::redb::search::{GROUPS_MAX, too_many_groups};
use crate::formats::redb::tables::{LOG_PAGE_NAME, Table};
use crate::formats::redb::types::{TableTypes, Type};
use raftlog_model::{Finding, GroupId, IndexRange, LogIndex, Place, SharedBytes};

/// Calls `visit` with each readable row of a walk, as its leaf and its number there. Returns the
/// faults of the damaged pages on the way.
pub fn visit_rows(
    mut walk: Walk<'_>,
    mut visit: impl FnMut(&Leaf, usize) -> ControlFlow<()>,
) -> Result<Vec<Finding>, StoreError> {
    let mut faults = Vec::new();
    while let Some(step) = walk.step() {
        match step? {
            Visit::Branch(_) => {}
            Visit::Damaged(damaged) => faults.push(*damaged.fault),
            Visit::Leaf(leaf) => {
                if (0..leaf.row_count()).try_for_each(|row| visit(&leaf, row)).is_break() {
                    break;
                }
            }
        }
    }
    Ok(faults)
}

/// The answer of a visitor for [`visit_rows`].
pub fn stop_if(is_done: bool) -> ControlFlow<()> {
    if is_done { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
}

/// Makes a walk skip the pages before the row `key`. An unknown type is ordered by `pattern`'s index.
pub fn seek<'p>(walk: Walk<'p>, pattern: &KeyPattern, key: Vec<u8>) -> Walk<'p> {
    let pattern = pattern.clone();
    walk.skipping(move |highest| match pattern.key_type() {
        of if of.has_known_order() => of.compare(highest, &key).is_lt(),
        _ => {
            let [one, other] = [highest, &key].map(|key| pattern.read(key)?.index);
            !pattern.has_group() && one.zip(other).is_some_and(|(one, other)| one < other)
        }
    })
}

/// The indexes that a group has in a table.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Span {
    pub range: IndexRange,
    pub rows: u64,
}

impl Span {
    fn with(self, index: LogIndex) -> Span {
        let range = IndexRange::new(self.range.first().min(index), self.range.last().max(index));
        Span { range: range.unwrap_or(self.range), rows: self.rows + 1 }
    }

    /// Whether so few indexes are missing that it is quick to look up each one.
    pub fn is_dense(self) -> bool {
        self.range.count() / 2 <= self.rows.saturating_add(1_000)
    }
}

/// A table with entries.
#[derive(Debug)]
pub struct LogTable {
    pub table: Table,
    pub key: KeyPattern,
    pub value: Type,
    /// The keys of records, which may look like those of entries.
    records: Vec<KeyPattern>,
}

/// The row of an entry.
pub struct Row {
    pub index: LogIndex,
    /// The bytes that the program gave to redb.
    pub value: SharedBytes,
    pub place: Place,
}

impl LogTable {
    pub fn new(table: &Table, key: KeyPattern, records: Vec<KeyPattern>) -> LogTable {
        let value = TableTypes::of(table).value.parsed();
        LogTable { table: table.clone(), key, value, records }
    }

    /// The group and the index in a key, if it is that of an entry.
    pub fn entry_key<'k>(&self, key: &'k [u8]) -> Option<(Option<KeyGroup<'k>>, LogIndex)> {
        let found = self.key.read(key)?;
        let is_record = self.records.iter().any(|record| record.read(key).is_some());
        if is_record { None } else { Some((found.group, found.index?)) }
    }

    pub fn row(&self, pages: &Pages, leaf: &Leaf, row: usize, index: LogIndex) -> Row {
        let stored = leaf.value(row);
        let range = leaf.value_range(row).unwrap_or_default();
        let content = self.value.content(&stored).and_then(|content| stored.slice(content));
        Row { index, value: content.unwrap_or(stored), place: pages.place_in(leaf, &range) }
    }

    fn walk<'p>(&self, pages: &'p Pages) -> Walk<'p> {
        self.table.walk(pages, LOG_PAGE_NAME)
    }

    /// The indexes of each group. Entries whose keys name no group are in the unnamed one. The second
    /// value says whether damaged pages have hidden rows.
    pub fn spans(&self, pages: &Pages) -> Result<(BTreeMap<GroupId, Span>, bool), StoreError> {
        if let Some(span) = self.span_of_plain_log(pages)? {
            return Ok(([(GroupId::Unnamed, span)].into(), false));
        }
        let mut spans: BTreeMap<GroupId, Span> = BTreeMap::new();
        let faults = visit_rows(self.walk(pages), |leaf, row| {
            if let Some((group, index)) = self.entry_key(leaf.key(row)) {
                let first = Span { range: IndexRange::single(index), rows: 1 };
                let span = spans.entry(group.map(KeyGroup::id).unwrap_or_default());
                span.and_modify(|span| *span = span.with(index)).or_insert(first);
            }
            stop_if(spans.len() > GROUPS_MAX)
        })?;
        if spans.len() > GROUPS_MAX {
            return Err(too_many_groups(pages));
        }
        Ok((spans, !faults.is_empty()))
    }

    /// Most tables hold one log without holes and nothing else. Their two ends and the number of
    /// their rows prove that.
    fn span_of_plain_log(&self, pages: &Pages) -> Result<Option<Span>, StoreError> {
        if self.key.has_group() || !self.key.is_ordered() || !self.records.is_empty() {
            return Ok(None);
        }
        let index = |leaf: &Leaf, row| self.entry_key(leaf.key(row)).map(|(_, index)| index);
        let first = self.walk(pages).find_leaf(|leaf| Some(index(leaf, 0)))?;
        let from_end = self.walk(pages).backwards();
        let last =
            from_end.find_leaf(|leaf| Some(index(leaf, leaf.row_count().saturating_sub(1))))?;
        let range = first.flatten().zip(last.flatten()).and_then(|(a, b)| IndexRange::new(a, b));
        let rows = self.table.definition.rows;
        Ok(range.filter(|range| range.count() == rows).map(|range| Span { range, rows }))
    }
}

/// The entries of one group in a table.
#[derive(Clone, Debug)]
pub struct GroupRows {
    pub log: Arc<LogTable>,
    pub group: GroupId,
    pub span: Span,
}

impl GroupRows {
    pub fn rows<'p>(&'p self, pages: &'p Pages, range: IndexRange) -> Rows<'p> {
        let number = self.group.name().and_then(|name| name.parse().ok());
        let left = range.intersection(self.span.range);
        Rows { pages, of: self, number, left, walk: None, leaf: None }
    }

    /// The row of one entry; `None` if it is missing or damaged.
    pub fn row_at(&self, pages: &Pages, index: LogIndex) -> Result<Option<Row>, StoreError> {
        match self.rows(pages, IndexRange::single(index)).next() {
            Some(Err(StoreError::Fault(_))) => Ok(None),
            found => found.transpose(),
        }
    }
}

/// Rows in the order of their indexes. A damaged page is an `Err`, after which the rows go on.
pub struct Rows<'p> {
    pages: &'p Pages,
    of: &'p GroupRows,
    /// The name of the group as a number.
    number: Option<u128>,
    /// The indexes that are still to come.
    left: Option<IndexRange>,
    walk: Option<Walk<'p>>,
    /// The current leaf, and the number of its next row.
    leaf: Option<(Leaf, usize)>,
}

impl<'p> Rows<'p> {
    fn own_index(&self, key: &[u8]) -> Option<LogIndex> {
        let (group, index) = self.of.log.entry_key(key)?;
        let is_own = match group {
            None => true,
            Some(KeyGroup::Number(number)) => self.number == Some(number),
            Some(KeyGroup::Name(name)) => self.of.group.name() == Some(name),
        };
        is_own.then_some(index)
    }

    fn walk_from(&self, index: LogIndex) -> Walk<'p> {
        let log = &self.of.log;
        let walk = log.walk(self.pages);
        match log.key.write(&self.of.group, Some(index)) {
            Some(key) => seek(walk, &log.key, key),
            None => walk,
        }
    }

    /// Removes the indexes up to `index` from those that are still to come.
    fn pass(&mut self, index: LogIndex) {
        self.left = self.left.and_then(|left| IndexRange::new(index.next()?, left.last()));
    }

    /// Reads the next leaf of the walk. Returns whether there was one.
    fn next_leaf(&mut self) -> Result<bool, StoreError> {
        self.leaf = None;
        while let Some(visit) = self.walk.as_mut().and_then(Walk::step) {
            match visit? {
                Visit::Branch(_) => {}
                Visit::Damaged(damaged) => {
                    return Err(damaged.fault.in_group(&self.of.group).into());
                }
                Visit::Leaf(leaf) => {
                    self.leaf = Some((leaf, 0));
                    return Ok(true);
                }
            }
        }
        Ok(false)
    }

    fn next_in_order(&mut self, left: IndexRange) -> Result<Option<Row>, StoreError> {
        if self.walk.is_none() {
            self.walk = Some(self.walk_from(left.first()));
        }
        loop {
            if let Some((leaf, next)) = &self.leaf {
                let is_wanted = |index: &LogIndex| *index >= left.first();
                let mut rows = *next..leaf.row_count();
                let found = rows
                    .find_map(|row| Some((row, self.own_index(leaf.key(row)).filter(is_wanted)?)));
                if let Some((row, index)) = found {
                    let found = self.of.log.row(self.pages, leaf, row, index);
                    if let Some((_, next)) = &mut self.leaf {
                        *next = row + 1;
                    }
                    return Ok((index <= left.last()).then_some(found));
                }
            }
            if !self.next_leaf()? {
                return Ok(None);
            }
        }
    }

    /// Looks up one index after the other. The next one is usually in the same leaf.
    fn next_by_lookup(&mut self, left: IndexRange) -> Result<Option<Row>, StoreError> {
        for index in (left.first().0..=left.last().0).map(LogIndex) {
            let Some(key) = self.of.log.key.write(&self.of.group, Some(index)) else { continue };
            let find = |rows: &Rows<'_>| {
                let (leaf, _) = rows.leaf.as_ref()?;
                let row = (0..leaf.row_count()).find(|row| leaf.key(*row) == key)?;
                rows.own_index(&key).map(|_| rows.of.log.row(rows.pages, leaf, row, index))
            };
            if let Some(row) = find(self) {
                return Ok(Some(row));
            }
            self.walk = Some(self.walk_from(index));
            self.pass(index);
            self.next_leaf()?;
            if let Some(row) = find(self) {
                return Ok(Some(row));
            }
        }
        Ok(None)
    }
}

impl Iterator for Rows<'_> {
    type Item = Result<Row, StoreError>;

    fn next(&mut self) -> Option<Self::Item> {
        let left = self.left?;
        let found = if self.of.log.key.is_ordered() {
            self.next_in_order(left)
        } else {
            self.next_by_lookup(left)
        };
        match &found {
            Ok(Some(row)) => self.pass(row.index),
            Err(StoreError::Fault(_)) => {}
            Ok(None) | Err(_) => self.left = None,
        }
        found.transpose()
    }
}

/// The sample has this many pieces, spread over the log. A log with fewer rows than all pieces
/// together is read whole.
const PIECES: u64 = 32;
const PIECE_ROWS: u64 = 128;
/// A piece ends early once its rows have this size, and the sample once it has that of all pieces.
const PIECE_BYTES: usize = 256 << 10;
const SAMPLE_BYTES: usize = 8 << 20;

/// The index and the bytes of a row in a sample.
pub type Sampled = (LogIndex, SharedBytes);

/// Rows from all over a log, in order, with the first and the last. Damaged pages are left out.
pub fn sample(pages: &Pages, rows: &GroupRows) -> Result<Vec<Sampled>, StoreError> {
    let range = rows.span.range;
    let mut found = Vec::<Sampled>::new();
    let mut total_bytes = 0;
    let stride = range.count().div_ceil(PIECES).max(PIECE_ROWS);
    let starts =
        (0..PIECES).map_while(|piece| range.first().0.checked_add(piece.checked_mul(stride)?));
    for start in starts {
        if total_bytes >= SAMPLE_BYTES {
            break;
        }
        let end = start.saturating_add(PIECE_ROWS - 1);
        let Some(piece) = IndexRange::new(LogIndex(start), LogIndex(end)) else { continue };
        let bytes_max = SAMPLE_BYTES.min(total_bytes + PIECE_BYTES);
        for row in rows.rows(pages, piece) {
            match row {
                Ok(row) => {
                    total_bytes += row.value.len();
                    found.push((row.index, row.value.detached()));
                }
                Err(StoreError::Fault(_)) => {}
                Err(error) => return Err(error),
            }
            if total_bytes >= bytes_max {
                break;
            }
        }
    }
    if found.last().is_none_or(|(index, _)| *index < range.last()) {
        found.extend(rows.row_at(pages, range.last())?.map(|row| (row.index, row.value)));
    }
    Ok(found)
}
