//! Reads the entries of a damaged file that are still reachable from a commit, including those
//! below a damaged branch.

use std::collections::BTreeSet;

use crate::api::{Located, StoreError};
use crate::containers::btree::{self, PageBuffer, PageSet, Recovered, count_entries};
use crate::formats::redb::entries::{LogPage, LogPages};
use crate::formats::redb::format::{Child, PAGE_BYTES, PageNumber, checksum};
use crate::formats::redb::page::{Leaf, Node, Shape, used_bytes};
use crate::formats::redb::page_reader::{Pages, Visit, walk};
use crate::formats::redb::salvage::Search;
use crate::formats::redb::salvage::old_pages::{children_of, find_checksums};
use crate::formats::redb::schema::{AssignedTables, GroupLog};
use crate::formats::redb::tables::LOG_PAGE_NAME;
use crate::salvage::Salvaged;
use raftlog_model::{Code, FaultKind, Finding, GroupId, IndexRange, LogIndex};

/// Consecutive entries of one term in one leaf.
pub type LeafRun = btree::LeafRun<Child>;

/// The index of a row, if the row belongs to this log.
fn index_of(leaf: &Leaf, row: usize, log: &GroupLog) -> Option<LogIndex> {
    let key = leaf.key(row);
    log.key.index(key).filter(|_| log.key.group(key) == log.group_number)
}

/// The entries of a log in a leaf. A row counts as an entry if the index in its value matches its
/// key.
pub fn runs_in(leaf: &Leaf, log: &GroupLog) -> Vec<LeafRun> {
    let entries = (0..leaf.row_count()).filter_map(|row| {
        let index = index_of(leaf, row, log)?;
        Some((index, log.codec.term_if_index_matches(log.value(leaf, row)?, index)?))
    });
    LeafRun::of_entries(entries, leaf.child())
}

/// Reads the entries of a run, in ascending order. Entries that have disappeared since the run was
/// found are skipped. That only happens if another program writes to the file despite the lock.
pub fn read_run(pages: &Pages, log: &GroupLog, run: &LeafRun) -> Vec<Result<Located, StoreError>> {
    let leaf = match pages.read_node(run.leaf, &log.table.shape(LOG_PAGE_NAME)) {
        Ok(Node::Leaf(leaf)) => leaf,
        Ok(Node::Branch(_)) | Err(StoreError::Fault(_)) => return Vec::new(),
        Err(error) => return vec![Err(error)],
    };
    let row = |row: usize| {
        let index = index_of(&leaf, row, log).filter(|index| run.range.contains(*index))?;
        let value = log.value_range(&leaf, row)?;
        let place = Some(pages.place_in(&leaf, &value));
        let found = log.codec.decode_in(leaf.buffer(), value, index).ok()?;
        let is_same = found.index_inside == index && found.entry.term == run.term;
        is_same.then(|| Ok(Located { entry: found.entry, place, faults: Vec::new() }))
    };
    (0..leaf.row_count()).filter_map(row).collect()
}

/// Returns all entries of a log in a commit, in ascending order, and the log's first index. That
/// index is 0 if the log's first page is damaged, and `None` if the log has neither entries nor
/// damaged pages.
pub fn runs_of_log(
    pages: &Pages,
    log: &GroupLog,
) -> Result<(Vec<LeafRun>, Option<LogIndex>), StoreError> {
    let (mut runs, mut begin) = (Vec::new(), None);
    for page in LogPages::new(pages, log, LogIndex(0)) {
        match page? {
            LogPage::Damaged(..) => _ = begin.get_or_insert_default(),
            LogPage::Leaf(leaf) => {
                let found = runs_in(&leaf, log);
                begin = begin.or(found.first().map(|first| first.range.first()));
                runs.extend(found);
            }
        }
    }
    Ok((runs, begin))
}

/// Reads a page without verifying it. Returns an empty buffer if the page is outside the file.
fn read_unchecked(pages: &Pages, page: PageNumber) -> Result<Vec<u8>, StoreError> {
    match pages.locate(page) {
        Ok(offset) => pages.read(offset, page.size_bytes()),
        Err(_) => Ok(Vec::new()),
    }
}

/// Whether a page is inside the file and is visited for the first time. `seen` tracks pages by
/// offset, because in a crafted file several page numbers can refer to the same page.
fn is_first_visit(pages: &Pages, page: PageNumber, seen: &mut PageSet) -> bool {
    pages.locate(page).is_ok_and(|offset| seen.add(offset / PAGE_BYTES))
}

/// Computes the checksum of a page. For a damaged page, the result differs from the checksum stored
/// in its parent. Returns `None` if the page is too damaged to tell which of its bytes are in use.
pub fn checksum_of(bytes: &[u8], shape: &Shape) -> Option<u128> {
    let end = used_bytes(bytes, shape)?;
    Some(checksum(bytes.get(..end)?))
}

/// Returns the checksums of foreign pages: sound pages from other trees that overwrote pages of
/// these logs. The children of a foreign page do not belong to the logs. A page counts as sound if
/// its checksum is stored in another page of the file.
pub fn foreign_checksums(
    pages: &Pages,
    assigned: &AssignedTables,
) -> Result<BTreeSet<u128>, StoreError> {
    let (mut checksums, mut seen) = (BTreeSet::new(), PageSet::default());
    let (mut tables, buffer) = (BTreeSet::new(), PageBuffer::default());
    for (_, log) in assigned.logs() {
        // Groups may share a table.
        if !tables.insert(&log.table.name) {
            continue;
        }
        let shape = log.table.shape(LOG_PAGE_NAME);
        let mut walk = log.walk(pages).with_buffer(buffer.clone());
        while let Some(visit) = walk.step() {
            let Visit::Damaged(damaged) = visit? else { continue };
            // In a crafted file, all children of a branch may be the same long page.
            if is_first_visit(pages, damaged.child.page, &mut seen) {
                checksums.extend(checksum_of(&read_unchecked(pages, damaged.child.page)?, &shape));
            }
        }
    }
    find_checksums(pages, &checksums)
}

impl Search<'_> {
    /// Reads the entries of the newest commit. Returns what was recovered, and a separate list of
    /// the runs that lie below damaged branches. That list is needed because a reader that walks
    /// the tree does not reach those runs.
    pub(super) fn read_log(
        &self,
        log: &GroupLog,
        group: &GroupId,
        salvaged: &mut Salvaged,
    ) -> Result<(Recovered, Vec<LeafRun>), StoreError> {
        let (mut recovered, mut unreached) = (Recovered::default(), Vec::new());
        let (mut seen, buffer) = (PageSet::default(), PageBuffer::default());
        for page in LogPages::new(self.pages, log, LogIndex(0)) {
            let leaf = match page? {
                LogPage::Leaf(leaf) => leaf,
                LogPage::Damaged(damaged, first, last) => {
                    let range = (first.unwrap_or_default(), last.and_then(LogIndex::next));
                    let page = damaged.child.page;
                    if is_first_visit(self.pages, page, &mut seen) {
                        let found = (&mut recovered, &mut unreached);
                        self.add_children(log, page, range, found, &buffer)?;
                    } else {
                        recovered.known.add_damage(range.0, range.1);
                    }
                    salvaged.add_dropped(damaged.fault.in_group(group));
                    continue;
                }
            };
            for row in 0..leaf.row_count() {
                let Some(index) = index_of(&leaf, row, log) else { continue };
                let value = log.value(&leaf, row);
                if let Some(term) =
                    value.and_then(|value| log.codec.term_if_index_matches(value, index))
                {
                    recovered.known.add_run(IndexRange::single(index), term);
                    continue;
                }
                recovered.known.add_damage(index, index.next());
                let place = self.pages.place_in(&leaf, &leaf.value_range(row).unwrap_or_default());
                let kind = FaultKind::Field {
                    what: "value of an entry",
                    expected: "an entry whose index is its key".to_owned(),
                    found: "unreadable, or has a different index".to_owned(),
                };
                let fault = Finding::new(Code::UNDECODABLE, kind).at_index(index).in_group(group);
                salvaged.add_dropped(fault.at(place));
            }
        }
        Ok((recovered, unreached))
    }

    /// Adds the entries below the damaged branch `page` to `recovered` and `unreached`. The branch
    /// covered the indexes `from..end`. A child is only used if its checksum in the branch is
    /// correct and all pages below it are sound. The caller passes the same `buffer` for all
    /// damaged branches of a log. The buffer has a read budget, which limits how often a long page
    /// can be read again.
    fn add_children(
        &self,
        log: &GroupLog,
        page: PageNumber,
        (from, end): (LogIndex, Option<LogIndex>),
        (recovered, unreached): (&mut Recovered, &mut Vec<LeafRun>),
        buffer: &PageBuffer,
    ) -> Result<(), StoreError> {
        let mut bytes = read_unchecked(self.pages, page)?;
        let checksum = checksum_of(&bytes, &log.table.shape(LOG_PAGE_NAME));
        if checksum.is_some_and(|checksum| self.foreign_checksums.contains(&checksum)) {
            bytes.clear();
        }
        let (mut reached, mut seen) = (from, BTreeSet::new());
        let (mut is_previous_lost, mut has_sound_child) = (false, false);
        for child in children_of(&bytes) {
            let runs = match seen.insert(child.page.0) && child.page != page {
                true => self.read_subtree(log, child, buffer)?,
                false => Vec::new(),
            };
            let ends = runs.first().zip(runs.last());
            let ends = ends.map(|(first, last)| (first.range.first(), last.range.last()));
            // If the branch was partly overwritten by another page, some children may be outside
            // its index range.
            let is_inside = |(first, last): &(LogIndex, LogIndex)| {
                *first >= reached && end.is_none_or(|end| *last < end)
            };
            let Some((first, last)) = ends.filter(is_inside) else {
                is_previous_lost = true;
                continue;
            };
            if is_previous_lost {
                recovered.known.add_damage(reached, Some(first));
            }
            (is_previous_lost, has_sound_child) = (false, true);
            runs.iter().for_each(|run| recovered.known.add_run(run.range, run.term));
            unreached.extend(runs);
            reached = last.next().unwrap_or(last);
        }
        if is_previous_lost || !has_sound_child {
            recovered.known.add_damage(reached, end);
        }
        Ok(())
    }

    /// The entries below a page in ascending order. Nothing is returned if a page is damaged, or if
    /// a row is not an entry.
    fn read_subtree(
        &self,
        log: &GroupLog,
        child: Child,
        buffer: &PageBuffer,
    ) -> Result<Vec<LeafRun>, StoreError> {
        let mut runs: Vec<LeafRun> = Vec::new();
        let shape = log.table.shape(LOG_PAGE_NAME);
        let mut walk = walk(self.pages, shape, Some(child)).with_buffer(buffer.clone());
        let mut is_sound = true;
        while is_sound && let Some(visit) = walk.step() {
            match visit? {
                Visit::Branch(_) => {}
                Visit::Damaged(_) => is_sound = false,
                Visit::Leaf(leaf) => {
                    let found = runs_in(&leaf, log);
                    let ends = runs.last().zip(found.first());
                    let ascend = ends.is_none_or(|(a, b)| a.range.last() < b.range.first());
                    is_sound = ascend && count_entries(&found) == leaf.row_count() as u64;
                    runs.extend(found);
                }
            }
        }
        Ok(if is_sound { runs } else { Vec::new() })
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;
    use std::sync::Arc;
    use std::sync::atomic::{AtomicU64, Ordering};

    use super::*;
    use crate::containers::btree::CountingFile;
    use crate::formats::redb::format::{
        BRANCH, Geometry, LEAF, PAGE_BYTES, Root, TableDefinition, TypeName,
    };
    use crate::formats::redb::schemas;
    use crate::formats::redb::tables::Table;

    #[test]
    fn a_long_damaged_page_with_many_references_is_read_only_a_few_times() {
        const CHILDREN: u64 = 128;
        const LONG_ORDER: u8 = 8;
        let (root_at, long_at) = (PAGE_BYTES, PAGE_BYTES + (PAGE_BYTES << LONG_ORDER));
        let page = |at, order| Geometry::OF_REDB_3.page_at(at, order).unwrap();
        // All children are the same page, whose checksum is wrong.
        let mut root = vec![BRANCH, 0, CHILDREN as u8 - 1, 0, 0, 0, 0, 0];
        root.resize(root.len() + 16 * CHILDREN as usize, 0);
        let long = page(long_at, LONG_ORDER);
        root.extend((0..CHILDREN).flat_map(|_| long.0.to_le_bytes()));
        root.extend((1..CHILDREN).flat_map(u64::to_le_bytes));
        let mut bytes = vec![0; root_at as usize];
        bytes.extend_from_slice(&root);
        bytes.resize(long_at as usize, 0);
        // A leaf with one row. The row's value ends at offset 17: after a header of 4 bytes, this
        // offset (4 bytes), a key of 8 bytes and a value of one byte.
        bytes.extend([LEAF, 0, 1, 0, 17]);
        bytes.resize((long_at + long.size_bytes()) as usize, 0);

        let (size_bytes, read) = (bytes.len() as u64, Arc::new(AtomicU64::new(0)));
        let file = Box::new(CountingFile { bytes, read_bytes: Arc::clone(&read) });
        let path = Arc::from(Path::new("raft.redb"));
        let pages = Pages::of_file(file, path, size_bytes, Geometry::OF_REDB_3);
        let child = Child { page: page(root_at, 0), checksum: checksum(&root) };
        let builtin_type =
            |name: &str| TypeName { class: TypeName::INTERNAL, name: name.to_owned() };
        let definition = TableDefinition {
            is_multimap: false,
            rows: CHILDREN,
            root: Some(Root { child, length: CHILDREN }),
            key_width: Some(8),
            value_width: None,
            key_type: builtin_type("u64"),
            value_type: builtin_type("&[u8]"),
        };
        let table = Table { name: "logs".to_owned(), definition, is_proven: true };
        let schema = schemas::default();
        let assigned = AssignedTables::new(schema, schema.layout.clone(), &[table]);
        let (_, log) = assigned.logs().next().unwrap();
        let (mut walk, mut damaged) = (log.walk(&pages), 0);
        while let Some(visit) = walk.step() {
            damaged += u64::from(matches!(visit.unwrap(), Visit::Damaged(_)));
        }
        assert_eq!(damaged, CHILDREN);
        read.store(0, Ordering::Relaxed);
        assert_eq!(foreign_checksums(&pages, &assigned).unwrap(), BTreeSet::new());
        // Reading the page once for each child would read the file about 64 times.
        let times = read.load(Ordering::Relaxed) / size_bytes;
        assert!(times <= 12, "the file was read {times} times");
    }
}
