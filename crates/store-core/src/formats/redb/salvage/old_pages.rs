//! Searches all pages of a file, whether they are in use or not. redb is copy-on-write, so unused
//! pages may still hold entries that the newest commit lost.

use std::collections::btree_map::Entry;
use std::collections::{BTreeMap, BTreeSet};

use crate::api::StoreError;
use crate::containers::btree::{NewestEntries, Recovered};
use crate::formats::redb::format::{
    BRANCH, BRANCH_SUMS_AT, Child, PAGE_NUMBER_BYTES, PageNumber, SUM_BYTES,
};
use crate::formats::redb::layout::RecordTables;
use crate::formats::redb::page::{Node, Shape, unproven_leaf};
use crate::formats::redb::page_reader::Pages;
use crate::formats::redb::salvage::commits::tables_in_page;
use crate::formats::redb::salvage::reachable::{checksum_of, runs_in};
use crate::formats::redb::schema::{AssignedTables, GroupLog};
use crate::formats::redb::stable::state_of_keys;
use crate::formats::redb::tables::{CONF_PAGE_NAME, LOG_PAGE_NAME, TABLE_TREE, Table};
use raftlog_model::bytes::{u16_at, u64_at, u128_at};
use raftlog_model::{LogIndex, StableMap, StableValue};

/// Shape of a record table (term, vote and other state): text keys and variable-length values.
const RECORDS: Shape = Shape { what: CONF_PAGE_NAME, ..TABLE_TREE };

/// How many recently read children to remember. Many old branches refer to the same child, and this
/// avoids rereading it.
const RECENT_MAX: usize = 1 << 16;

/// Children that were read recently. The same page number with a different checksum is a different
/// child.
pub struct RecentChildren(Vec<Option<Child>>);

impl Default for RecentChildren {
    fn default() -> RecentChildren {
        RecentChildren(vec![None; RECENT_MAX])
    }
}

impl RecentChildren {
    /// Remembers a child. Returns `false` if it was already present.
    pub fn add(&mut self, child: Child) -> bool {
        let at = usize::try_from(child.page.0 % RECENT_MAX as u64).unwrap_or_default();
        self.0.get_mut(at).is_some_and(|remembered| remembered.replace(child) != Some(child))
    }
}

/// Pages of at least this size count as long: their checksum is computed once and cached.
const LONG_BYTES: u64 = 64 << 10;

/// The checksums of long pages. Old branches may refer to the same page with many different
/// checksums, and reading a long page for each of them would take too long.
#[derive(Default)]
pub struct LongPages {
    /// The computed checksum of each page, by offset and order (size class). `None` if the page has
    /// no checksum that can be computed, or if a child with the correct checksum has already been
    /// found.
    checksums: BTreeMap<(u64, u8), Option<u128>>,
}

impl LongPages {
    /// Whether `child` is worth reading. A short page always is. A long page is worth reading only
    /// once: for the first child that refers to it with the correct checksum. The caller must pass
    /// the same `shape` in every call.
    pub fn is_worth_reading(
        &mut self,
        pages: &Pages,
        child: Child,
        shape: &Shape,
    ) -> Result<bool, StoreError> {
        let Ok(offset) = pages.locate(child.page) else { return Ok(false) };
        let size = child.page.size_bytes();
        if size < LONG_BYTES {
            return Ok(true);
        }
        let known = match self.checksums.entry((offset, child.page.order())) {
            Entry::Occupied(known) => known.into_mut(),
            Entry::Vacant(new) => {
                let start = pages.read(offset, LONG_BYTES)?;
                new.insert(match checksum_of(&start, shape) {
                    Some(checksum) => Some(checksum),
                    None => checksum_of(&pages.read(offset, size)?, shape),
                })
            }
        };
        let is_right = *known == Some(child.checksum);
        if is_right {
            *known = None;
        }
        Ok(is_right)
    }
}

/// The children of a branch page, even if the page is damaged.
pub fn children_of(page: &[u8]) -> impl Iterator<Item = Child> + '_ {
    let count = match page.first() {
        Some(&BRANCH) => u16_at(page, 2).map_or(0, |keys| usize::from(keys) + 1),
        _ => 0,
    };
    let numbers_at = BRANCH_SUMS_AT + SUM_BYTES * count;
    (0..count).map_while(move |n| {
        Some(Child {
            page: PageNumber(u64_at(page, numbers_at + PAGE_NUMBER_BYTES * n)?),
            checksum: u128_at(page, BRANCH_SUMS_AT + SUM_BYTES * n)?,
        })
    })
}

/// For each index that is missing from `recovered`, finds the newest entry in a leaf whose checksum
/// is stored in some branch or table list. Memory use grows with the missing entries, not with the
/// file.
pub fn newest_entries(
    pages: &Pages,
    log: &GroupLog,
    recovered: &Recovered,
) -> Result<NewestEntries<Child>, StoreError> {
    let shape = log.table.shape(LOG_PAGE_NAME);
    let (mut found, mut recent) = (NewestEntries::default(), RecentChildren::default());
    let mut long = LongPages::default();
    pages.for_each_page(|offset, page| {
        let tables = tables_in_page(pages, page, offset);
        let roots = tables.iter().filter(|table| table.name == log.table.name);
        let roots = roots.filter_map(Table::root);
        for child in children_of(page).chain(roots) {
            if !recent.add(child) || !long.is_worth_reading(pages, child, &shape)? {
                continue;
            }
            let leaf = match pages.read_node(child, &shape) {
                Ok(Node::Leaf(leaf)) => leaf,
                Ok(Node::Branch(_)) | Err(StoreError::Fault(_)) => continue,
                Err(error) => return Err(error),
            };
            for run in runs_in(&leaf, log) {
                let missing = run.filter(|index| recovered.known.may_be_missing(index));
                missing.into_iter().for_each(|run| found.add(run));
            }
        }
        Ok(())
    })?;
    Ok(found)
}

/// Returns those of the `wanted` checksums that occur in any branch or table list, even an unused
/// one.
pub fn find_checksums(
    pages: &Pages,
    wanted: &BTreeSet<u128>,
) -> Result<BTreeSet<u128>, StoreError> {
    let mut found = BTreeSet::new();
    if wanted.is_empty() {
        return Ok(found);
    }
    pages.for_each_page(|offset, page| {
        let tables = tables_in_page(pages, page, offset);
        let roots = tables.iter().filter_map(Table::root);
        let checksums = children_of(page).chain(roots).map(|child| child.checksum);
        found.extend(checksums.filter(|checksum| wanted.contains(checksum)));
        Ok(())
    })?;
    Ok(found)
}

/// Searches all pages for records of the last purged index. Returns the highest such index below
/// `first`, or `None` if none is found. If `first` is `None`, there is no upper limit. No checksum
/// confirms these pages, so the index is only used to leave entries out, never to add any.
pub fn purged_index_below(
    pages: &Pages,
    assigned: &AssignedTables,
    first: Option<LogIndex>,
) -> Result<Option<LogIndex>, StoreError> {
    let (codec, record_tables) = (assigned.schema.codec, assigned.layout.confs.iter());
    let record_tables: Vec<&RecordTables> =
        record_tables.filter(|records| records.key.is_text()).collect();
    let mut purged = None;
    if record_tables.is_empty() {
        return Ok(purged);
    }
    pages.for_each_page(|offset, page| {
        let Some(leaf) = unproven_leaf(page, offset, &RECORDS) else { return Ok(()) };
        for records in &record_tables {
            let row = |row: usize| {
                let stored = leaf.value(row);
                let bytes = stored.slice(records.value.content(&stored)?)?;
                Some((records.stable_key(leaf.key(row)), StableValue { bytes, integer: None }))
            };
            let stable: StableMap = (0..leaf.row_count()).filter_map(row).collect();
            let state = state_of_keys(stable, codec, std::slice::from_ref(records));
            let through = state.compacted.map(|id| id.index);
            purged = purged.max(through.filter(|index| first.is_none_or(|first| *index < first)));
        }
        Ok(())
    })?;
    Ok(purged)
}

#[cfg(test)]
mod tests {
    use std::path::Path;
    use std::sync::Arc;
    use std::sync::atomic::{AtomicU64, Ordering};

    use super::*;
    use crate::containers::btree::CountingFile;
    use crate::formats::redb::format::{Geometry, LEAF, PAGE_BYTES, checksum};

    #[test]
    fn a_long_page_is_not_reread_for_each_wrong_checksum() {
        const LONG_PAGE_BYTES: u32 = 1 << 20;
        // A leaf with one row, whose value fills the page.
        let mut long = vec![LEAF, 0, 1, 0];
        long.extend(LONG_PAGE_BYTES.to_le_bytes());
        long.resize(LONG_PAGE_BYTES as usize, 0);
        let right = checksum(&long);
        let mut bytes = vec![0; PAGE_BYTES as usize];
        bytes.extend(long);
        let (size_bytes, read) = (bytes.len() as u64, Arc::new(AtomicU64::new(0)));
        let file = Box::new(CountingFile { bytes, read_bytes: Arc::clone(&read) });
        let path = Arc::from(Path::new("raft.redb"));
        let pages = Pages::of_file(file, path, size_bytes, Geometry::OF_REDB_3);

        // A page of order 8 is 256 * 4 KiB = 1 MiB.
        let page = Geometry::OF_REDB_3.page_at(PAGE_BYTES, 8).unwrap();
        let shape = Shape { key_width: Some(8), ..RECORDS };
        let mut long = LongPages::default();
        let mut is_worth_reading =
            |checksum| long.is_worth_reading(&pages, Child { page, checksum }, &shape).unwrap();
        assert!((0..1_000).all(|wrong| !is_worth_reading(wrong)));
        assert!(is_worth_reading(right));
        assert!(!is_worth_reading(right), "its entries are known");
        let times = read.load(Ordering::Relaxed) / size_bytes;
        assert!(times <= 2, "the file was read {times} times");
    }
}
