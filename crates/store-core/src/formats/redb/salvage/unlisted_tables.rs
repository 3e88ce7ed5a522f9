//! Finds tables that are missing from the newest table list because a page of that list is damaged.
//!
//! redb is copy-on-write, so older lists may survive in unused pages. A list records the root page
//! of each table. If the newest commit still uses that page as a tree root, the older list is still
//! correct for that table. A cleanly closed file records which pages are in use.

use std::collections::{BTreeMap, BTreeSet};

use crate::api::StoreError;
use crate::containers::btree::PageSet;
use crate::formats::redb::format::{Child, PAGE_BYTES, PageNumber, Slot};
use crate::formats::redb::page::Shape;
use crate::formats::redb::page_reader::Pages;
use crate::formats::redb::salvage::commits::tables_in_page;
use crate::formats::redb::salvage::in_use::PagesInUse;
use crate::formats::redb::salvage::old_pages::{LongPages, RecentChildren, children_of};
use crate::formats::redb::tables::Table;
use raftlog_model::Finding;

/// Maximum number of old tables that are compared.
const OLD_TABLES_MAX: usize = 1 << 16;
/// Key widths to try when reading a page of an unknown table. `None` means variable-length keys.
const WIDTHS: [Option<usize>; 3] = [Some(8), Some(16), None];

/// The state of the search for missing tables.
pub struct UnlistedTables<'p> {
    pub pages: &'p Pages,
    /// The pages that the newest commit uses, if that is known.
    pub in_use: Option<PagesInUse>,
    /// Pages that a branch refers to, and that therefore cannot be roots.
    with_parent: PageSet,
    /// Checksums of the pages that are too long to read repeatedly. There is one set for each of
    /// [`WIDTHS`].
    long_page_checksums: [LongPages; WIDTHS.len()],
    /// Children that need not be read again.
    recent: RecentChildren,
    /// The tables from every table list in the file, current or old.
    pub listed_tables: Vec<Table>,
}

/// Collects the tables from every table list in the file, current or old. A table appears once for
/// each root page it has had. Lists in the damaged pages reported in `faults` are skipped.
pub fn listed_tables(pages: &Pages, faults: &[Finding]) -> Result<Vec<Table>, StoreError> {
    let damaged = faults.iter().filter_map(|fault| fault.place.as_ref());
    let damaged: BTreeSet<u64> = damaged.map(|place| place.offset_bytes).collect();
    let (mut listed, mut known) = (Vec::new(), BTreeSet::new());
    pages.for_each_page(|offset, page| {
        let tables = tables_in_page(pages, page, offset);
        let is_internal = |table: &Table| table.definition.key_type.name.starts_with("redb:");
        if listed.len() < OLD_TABLES_MAX
            && !damaged.contains(&offset)
            && !tables.iter().any(is_internal)
        {
            listed.extend(tables.into_iter().filter(|table| {
                let root = table.root().map(|root| (root.page.0, root.checksum));
                known.insert((table.name.clone(), root))
            }));
        }
        Ok(())
    })?;
    Ok(listed)
}

/// The tables in `listed` whose names do not occur in `known`. If several of them have the same
/// name, only the one with the highest `rank` is returned.
pub fn best_versions<R: Ord>(
    listed: &[Table],
    known: &[Table],
    rank: impl Fn(&Table) -> Result<R, StoreError>,
) -> Result<Vec<Table>, StoreError> {
    let known: BTreeSet<&str> = known.iter().map(|table| &*table.name).collect();
    let mut best: BTreeMap<&str, (R, &Table)> = BTreeMap::new();
    for table in listed.iter().filter(|table| !known.contains(&*table.name)) {
        let rank = rank(table)?;
        if best.get(&*table.name).is_none_or(|(highest, _)| *highest < rank) {
            best.insert(&table.name, (rank, table));
        }
    }
    Ok(best.into_values().map(|(_, table)| table.clone()).collect())
}

/// The page shape for a table with this key width.
pub fn shape(key_width: Option<usize>) -> Shape {
    Shape { what: "a page of a table", key_width, value_width: None, order: None }
}

impl<'p> UnlistedTables<'p> {
    /// Reads every page of the file. Table lists in the damaged pages reported in `faults` are
    /// skipped.
    pub fn read(
        pages: &'p Pages,
        newest: &Slot,
        faults: &[Finding],
    ) -> Result<UnlistedTables<'p>, StoreError> {
        let (in_use, listed_tables) =
            (PagesInUse::read(pages, newest)?, listed_tables(pages, faults)?);
        let (with_parent, long, recent) = Default::default();
        let mut unlisted = UnlistedTables {
            pages,
            in_use,
            with_parent,
            long_page_checksums: long,
            recent,
            listed_tables,
        };
        pages.for_each_page(|offset, page| {
            if unlisted.may_use(offset) {
                for child in children_of(page) {
                    unlisted.add_child(child)?;
                }
            }
            Ok(())
        })?;
        Ok(unlisted)
    }

    /// Marks a page as having a parent, if it matches the checksum that the parent stores for it.
    fn add_child(&mut self, child: Child) -> Result<(), StoreError> {
        let Ok(offset) = self.pages.locate(child.page) else { return Ok(()) };
        if self.may_be_root(offset) && self.recent.add(child) && self.has_right_checksum(child)? {
            let units = child.page.size_bytes() / PAGE_BYTES;
            self.with_parent.add_run(offset / PAGE_BYTES, units);
        }
        Ok(())
    }

    fn has_right_checksum(&mut self, child: Child) -> Result<bool, StoreError> {
        for (width, long) in WIDTHS.into_iter().zip(&mut self.long_page_checksums) {
            let shape = shape(width);
            if !long.is_worth_reading(self.pages, child, &shape)? {
                continue;
            }
            match self.pages.read_node(child, &shape) {
                Ok(_) => return Ok(true),
                Err(StoreError::Fault(_)) => {}
                Err(error) => return Err(error),
            }
        }
        Ok(false)
    }

    /// Whether the newest commit may use the page at this offset.
    fn may_use(&self, offset: u64) -> bool {
        let Some(in_use) = &self.in_use else { return true };
        self.pages.geometry.page_at(offset, 0).is_some_and(|page| in_use.contains(page))
    }

    /// Whether this page may be a tree root in the newest commit.
    pub fn may_be_root(&self, offset: u64) -> bool {
        self.may_use(offset) && !self.with_parent.contains(offset / PAGE_BYTES)
    }

    /// Whether this page is definitely a tree root in the newest commit.
    fn is_root(&self, page: PageNumber) -> bool {
        let offset = self.pages.locate(page);
        self.in_use.is_some() && offset.is_ok_and(|offset| self.may_be_root(offset))
    }

    /// Tables of the newest commit that are not `known`, each with its name from an older list.
    pub fn find_current(&self, known: &[Table]) -> Result<Vec<Table>, StoreError> {
        let known: BTreeSet<&str> = known.iter().map(|table| &*table.name).collect();
        let mut found: BTreeMap<&str, &Table> = BTreeMap::new();
        for table in &self.listed_tables {
            let root = table.root().filter(|root| self.is_root(root.page));
            let Some(root) = root.filter(|_| !known.contains(&*table.name)) else { continue };
            match self.pages.read_node(root, &table.shape("a page of a table")) {
                Ok(_) => _ = found.entry(&table.name).or_insert(table),
                Err(StoreError::Fault(_)) => {}
                Err(error) => return Err(error),
            }
        }
        Ok(found.into_values().cloned().collect())
    }
}

/// The smallest page at this offset that can hold `used_bytes`; `None` if no page of that size can
/// begin there.
pub fn page_of(pages: &Pages, offset: u64, used_bytes: u64) -> Option<PageNumber> {
    let units = used_bytes.div_ceil(PAGE_BYTES).checked_next_power_of_two()?;
    pages.geometry.page_at(offset, u8::try_from(units.trailing_zeros()).ok()?)
}

#[cfg(test)]
mod tests {
    use std::path::Path;
    use std::sync::Arc;
    use std::sync::atomic::{AtomicU64, Ordering};

    use super::*;
    use crate::containers::btree::CountingFile;
    use crate::formats::redb::format::Geometry;

    #[test]
    fn an_overwritten_page_is_not_reread_for_each_old_branch_that_refers_to_it() {
        let bytes = vec![0; 2 * PAGE_BYTES as usize];
        let (size_bytes, read) = (bytes.len() as u64, Arc::new(AtomicU64::new(0)));
        let file = Box::new(CountingFile { bytes, read_bytes: Arc::clone(&read) });
        let path = Arc::from(Path::new("raft.redb"));
        let pages = Pages::of_file(file, path, size_bytes, Geometry::OF_REDB_3);
        let (with_parent, long, recent, listed_tables) = Default::default();
        let mut unlisted = UnlistedTables {
            pages: &pages,
            in_use: None,
            with_parent,
            long_page_checksums: long,
            recent,
            listed_tables,
        };
        let page = Geometry::OF_REDB_3.page_at(PAGE_BYTES, 0).unwrap();
        for _ in 0..1_000 {
            unlisted.add_child(Child { page, checksum: 1 }).unwrap();
        }
        let times = read.load(Ordering::Relaxed) / PAGE_BYTES;
        assert!(times <= WIDTHS.len() as u64, "the page was read {times} times");
        assert!(unlisted.may_be_root(PAGE_BYTES), "no branch has the checksum of this page");
    }
}
