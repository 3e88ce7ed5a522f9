//! Surveys a commit (a finished transaction) in a redb file: walks all its trees, checks each page
//! once, and counts pages, tables and rows.

use std::ops::ControlFlow;

use crate::api::{Level, StoreError};
use crate::containers::btree::{Help, Helped, PageBuffer, PageSet};
use crate::formats::redb::format::{Child, PAGE_BYTES, PageNumber, Root, Slot};
use crate::formats::redb::page::{Leaf, Shape};
use crate::formats::redb::page_reader::{Pages, ShapedTree, Visit, walk};
use crate::formats::redb::schema::{TableRole, TableRoles};
use crate::formats::redb::tables::{
    CONF_PAGE_NAME, FREED_TREE, LOG_PAGE_NAME, TABLE_TREE, Table, tables_in,
};
use raftlog_model::{Code, FaultKind, Finding, Severity};

/// Maximum number of damaged pages that are reported individually. The limit is low in tests so
/// that they can exceed it.
const FAULTS_MAX: usize = if cfg!(test) { 1 } else { 1 << 16 };

/// For a shorter table, a second thread is not worth its start.
const HELPED_ROWS_MIN: u64 = 20_000;

/// The table in which redb lists its persistent savepoints.
pub const SAVEPOINTS_TABLE: &str = "persistent_savepoints";

/// Result of checking a commit.
#[derive(Default)]
pub struct Survey {
    /// The faults, in the order in which they were found.
    pub faults: Vec<Finding>,
    /// Whether a page is damaged. This is the only kind of fault for which redb rejects a commit.
    pub damaged: bool,
    /// Number of damaged pages that were not reported because the fault limit was reached.
    pub unreported_damage: u64,
    /// Number of pages that are sound, or that [`Level::Quick`] skipped without reading them.
    pub pages: u64,
    /// Bytes in use in the sound pages.
    pub used_bytes: u64,
    pub allocated_bytes: u64,
    /// The part of `allocated_bytes` that the application's tables take.
    pub user_bytes: u64,
    pub tables: u64,
    /// How many of `tables` are multimap tables. Their contents are not checked.
    pub multimaps: u64,
    pub system_tables: u64,
    pub savepoints: u64,
    /// Rows in user tables, excluding multimap tables and unread leaves.
    pub rows: u64,
    /// Number of leaves that were not read.
    unread: u64,
}

/// The tree to which a page belongs.
pub struct Owner<'t> {
    /// The tree's name in the output of `inspect --records`.
    pub name: String,
    /// The table, if the tree is a user table.
    pub table: Option<&'t Table>,
    pub role: Option<TableRole>,
}

impl Owner<'_> {
    fn internal(name: &str) -> Owner<'static> {
        Owner { name: name.to_owned(), table: None, role: None }
    }
}

/// A page that was read.
pub struct ReadPage<'v> {
    pub owner: &'v Owner<'v>,
    pub visit: &'v Visit,
    /// `false` if any part of the page was read before. In a sound file, each page is read once.
    pub is_new: bool,
    /// Number of bytes checked so far.
    pub checked_bytes: u64,
}

/// Checks the trees of `commit`: the lists of tables, the user tables, redb's own tables, and the
/// list of pages to be freed. `roles` says which tables hold entries, and which hold votes and
/// other records. With [`Level::Quick`] most leaves are not read.
/// `each_page` is called for every page that is read; if it returns `Break`, the result is `None`.
pub fn survey(
    pages: &Pages,
    commit: &Slot,
    roles: &TableRoles,
    level: Level,
    each_page: &mut dyn FnMut(ReadPage<'_>) -> ControlFlow<()>,
) -> Result<Option<Survey>, StoreError> {
    survey_with_help(pages, commit, roles, level, Help::EveryOther, each_page)
}

/// As [`survey`]. `help` says how much of a long table a second thread reads.
pub fn survey_with_help(
    pages: &Pages,
    commit: &Slot,
    roles: &TableRoles,
    level: Level,
    help: Help,
    each_page: &mut dyn FnMut(ReadPage<'_>) -> ControlFlow<()>,
) -> Result<Option<Survey>, StoreError> {
    let (buffer, seen, found) = Default::default();
    let mut surveyor = Surveyor { pages, roles, level, help, buffer, seen, found, each_page };
    match surveyor.run(commit) {
        Ok(()) => Ok(Some(surveyor.found)),
        Err(StoreError::Stopped) => Ok(None),
        Err(error) => Err(error),
    }
}

/// The state of a running check. Its steps fail with `Stopped` if `each_page` stops it.
struct Surveyor<'a> {
    pages: &'a Pages,
    roles: &'a TableRoles,
    level: Level,
    help: Help,
    /// All trees share this buffer, and therefore its read budget. This limits how many bytes are
    /// read if many trees refer to the same long page.
    buffer: PageBuffer,
    seen: PageSet,
    found: Survey,
    each_page: &'a mut dyn FnMut(ReadPage<'_>) -> ControlFlow<()>,
}

impl Surveyor<'_> {
    fn run(&mut self, commit: &Slot) -> Result<(), StoreError> {
        for (root, is_system) in [(commit.user, false), (commit.system, true)] {
            for table in self.check_table_tree(root, is_system)? {
                self.check_table(&table, is_system)?;
            }
            if !is_system {
                self.found.user_bytes = self.found.allocated_bytes;
            }
        }
        let freed = commit.freed.map(|root| root.child);
        self.check_tree(freed, FREED_TREE, self.level, &Owner::internal("freed pages"), |_, _| ())
    }

    /// Checks the tree that lists the tables, and returns the tables.
    fn check_table_tree(
        &mut self,
        root: Option<Root>,
        is_system: bool,
    ) -> Result<Vec<Table>, StoreError> {
        let faults_before = self.found.faults.len();
        let mut tables = Vec::new();
        let child = root.map(|root| root.child);
        let owner = Owner::internal(if is_system { "system table tree" } else { "table tree" });
        self.check_tree(child, TABLE_TREE, Level::Full, &owner, |surveyor, leaf| {
            let (in_leaf, faults) = tables_in(leaf, surveyor.pages);
            tables.extend(in_leaf);
            surveyor.found.faults.extend(faults);
        })?;
        let (expected, found) = (root.map_or(0, |root| root.length), tables.len() as u64);
        if self.found.faults.len() == faults_before && expected != found {
            let kind = FaultKind::Count { what: "tables", expected, found };
            self.found.faults.push(Finding::new(Code::DAMAGED_DATABASE, kind));
        }
        Ok(tables)
    }

    fn check_table(&mut self, table: &Table, is_system: bool) -> Result<(), StoreError> {
        if is_system && table.name == SAVEPOINTS_TABLE {
            self.found.savepoints = table.definition.rows;
        }
        let count = if is_system { &mut self.found.system_tables } else { &mut self.found.tables };
        *count += 1;
        if table.definition.is_multimap {
            self.found.multimaps += 1;
            let found = format!("raftlog does not check the contents of {}", table.describe());
            self.found
                .faults
                .push(Finding::note(Code::DAMAGED_DATABASE, found).as_severity(Severity::Info));
            return Ok(());
        }
        let (role, name) = (self.roles.of(&table.name), table.name.escape_debug());
        let (what, name) = match &role {
            _ if is_system => ("a page of redb's own tables", format!("system table {name}")),
            Some(role) if role.is_log => (LOG_PAGE_NAME, "logs".to_owned()),
            Some(_) => (CONF_PAGE_NAME, "conf".to_owned()),
            None => ("a page of another table", format!("table {name}")),
        };
        let owner = match is_system {
            true => Owner::internal(&name),
            false => Owner { name, table: Some(table), role },
        };
        let faults_before = self.found.faults.len();
        let skipped = |found: &Survey| (found.unread, found.unreported_damage);
        let skipped_before = skipped(&self.found);
        let mut rows = 0;
        self.check_tree(table.root(), table.shape(what), self.level, &owner, |_, leaf| {
            rows += leaf.row_count() as u64;
        })?;
        self.found.rows += if is_system { 0 } else { rows };
        let mut faults = self.found.faults.split_off(faults_before);
        let all_read = skipped(&self.found) == skipped_before;
        let (what, expected, found) = ("rows of a table", table.definition.rows, rows);
        if faults.is_empty() && all_read && found != expected {
            let place = table.root().map(|root| self.pages.page_place(root.page));
            let kind = FaultKind::Count { what, expected, found };
            faults.push(Finding { place, ..Finding::new(Code::DAMAGED_DATABASE, kind) });
        }
        let group = owner.role.as_ref().and_then(|role| role.group.as_ref());
        let in_group = |fault: Finding| match group {
            Some(group) => fault.in_group(group),
            None => fault,
        };
        self.found.faults.extend(faults.into_iter().map(in_group));
        Ok(())
    }

    /// Checks a tree and calls `visit_leaf` with each leaf.
    fn check_tree(
        &mut self,
        root: Option<Child>,
        shape: Shape,
        level: Level,
        owner: &Owner<'_>,
        mut visit_leaf: impl FnMut(&mut Self, &Leaf),
    ) -> Result<(), StoreError> {
        let is_long = owner.table.is_some_and(|table| table.definition.rows >= HELPED_ROWS_MIN);
        let helper = (is_long && level == Level::Full).then(|| walk(self.pages, shape, root));
        let walk = walk(self.pages, shape, root).with_buffer(self.buffer.clone());
        std::thread::scope(|scope| {
            self.check_pages(
                Helped::new(scope, walk, helper, self.help),
                level,
                owner,
                &mut visit_leaf,
            )
        })
    }

    fn check_pages(
        &mut self,
        mut walk: Helped<ShapedTree<'_>>,
        level: Level,
        owner: &Owner<'_>,
        visit_leaf: &mut dyn FnMut(&mut Self, &Leaf),
    ) -> Result<(), StoreError> {
        while let Some(visit) = walk.step() {
            let visit = visit?;
            let is_new = match &visit {
                Visit::Branch(branch) => {
                    self.count_page(branch.page, branch.offset_bytes, branch.used_bytes())
                }
                Visit::Leaf(leaf) => {
                    visit_leaf(self, leaf);
                    self.count_page(leaf.page, leaf.offset_bytes, leaf.used_bytes())
                }
                Visit::Damaged(_) => true,
            };
            let checked_bytes = self.found.used_bytes;
            if (self.each_page)(ReadPage { owner, visit: &visit, is_new, checked_bytes }).is_break()
            {
                return Err(StoreError::Stopped);
            }
            match visit {
                Visit::Branch(_) if !is_new => walk.alone().skip_below(),
                // All leaves of a tree have the same depth, so the siblings of a leaf are leaves
                // too.
                Visit::Leaf(_) if level == Level::Quick => {
                    // An unread page adds nothing to the bytes that were checked.
                    let used_bytes = 0;
                    for Child { page, .. } in walk.alone().skip_siblings() {
                        self.found.unread += 1;
                        match self.pages.locate(page) {
                            Ok(offset) => _ = self.count_page(page, offset, used_bytes),
                            Err(kind) => self.add_damage(self.pages.page_fault(page, kind)),
                        }
                    }
                }
                Visit::Branch(_) | Visit::Leaf(_) => {}
                Visit::Damaged(damaged) => self.add_damage(*damaged.fault),
            }
        }
        Ok(())
    }

    /// Counts a page. Returns `false` if any part of it was already counted.
    fn count_page(&mut self, page: PageNumber, offset: u64, used: u64) -> bool {
        let units = page.size_bytes() / PAGE_BYTES;
        if self.seen.add_run(offset / PAGE_BYTES, units).is_some() {
            let kind = FaultKind::Cycle { what: "trees", page: page.0 };
            self.add_damage(self.pages.page_fault(page, kind));
            return false;
        }
        self.found.pages += 1;
        self.found.used_bytes += used;
        self.found.allocated_bytes += page.size_bytes();
        true
    }

    fn add_damage(&mut self, fault: Finding) {
        self.found.damaged = true;
        match self.found.faults.len() < FAULTS_MAX {
            true => self.found.faults.push(fault),
            false => self.found.unreported_damage += 1,
        }
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;
    use std::sync::Arc;
    use std::sync::atomic::{AtomicU64, Ordering};

    use super::*;
    use crate::containers::btree::CountingFile;
    use crate::formats::redb::format::{Geometry, LEAF, checksum};
    use crate::formats::redb::tables::read_tables;

    #[test]
    fn a_long_root_page_shared_by_many_tables_is_not_reread_for_each_table() {
        const TABLES: u16 = 500;
        // A page of order n is 4096 << n bytes long.
        const LONG_ORDER: u8 = 8;
        const LIST_ORDER: u8 = 4;
        const LONG_BYTES: u32 = 4096 << LONG_ORDER;
        let page = |at, order| Geometry::OF_REDB_3.page_at(at, order).unwrap();
        // A leaf with one row, whose value fills the page.
        let mut long = vec![LEAF, 0, 1, 0];
        long.extend(LONG_BYTES.to_le_bytes());
        long.resize(LONG_BYTES as usize, 0);
        let long_at = PAGE_BYTES + u64::from(LONG_BYTES);
        let root = Child { page: page(long_at, LONG_ORDER), checksum: checksum(&long) };
        // A table definition with one row, 8-byte keys and these types.
        let types = b"\x01u64\x01&[u8]";
        let mut table = vec![3, 1, 0, 0, 0, 0, 0, 0, 0, 1];
        table.extend(root.page.0.to_le_bytes());
        table.extend(root.checksum.to_le_bytes());
        table.extend(1u64.to_le_bytes());
        table.extend([1, 8, 0, 0, 0, 0, 0, 0, 0, 0]);
        table.extend([1u32, 1, 4].into_iter().flat_map(u32::to_le_bytes));
        table.extend(types);
        // The table list: the end offsets of all names and definitions, then the names, then the
        // definitions.
        let (count, name_bytes) = (u32::from(TABLES), 4);
        let (names_at, table_bytes) = (4 + 8 * count, table.len() as u32);
        let tables_at = names_at + name_bytes * count;
        let mut list = vec![LEAF, 0];
        list.extend(TABLES.to_le_bytes());
        list.extend((1..=count).flat_map(|n| (names_at + name_bytes * n).to_le_bytes()));
        list.extend((1..=count).flat_map(|n| (tables_at + table_bytes * n).to_le_bytes()));
        list.extend((0..count).flat_map(|n| format!("{n:04}").into_bytes()));
        list.extend((0..count).flat_map(|_| table.clone()));

        let mut bytes = vec![0; PAGE_BYTES as usize];
        bytes.extend_from_slice(&list);
        bytes.resize(long_at as usize, 0);
        bytes.extend(long);
        let (size_bytes, read) = (bytes.len() as u64, Arc::new(AtomicU64::new(0)));
        let file = Box::new(CountingFile { bytes, read_bytes: Arc::clone(&read) });
        let path = Arc::from(Path::new("raft.redb"));
        let pages = Pages::of_file(file, path, size_bytes, Geometry::OF_REDB_3);
        let child = Child { page: page(PAGE_BYTES, LIST_ORDER), checksum: checksum(&list) };
        let user = Some(Root { child, length: TABLES.into() });
        let commit = Slot { user, ..Slot::unknown(3) };

        let roles = TableRoles::default();
        let keep_going = &mut |_: ReadPage<'_>| ControlFlow::Continue(());
        let found = survey(&pages, &commit, &roles, Level::Full, keep_going);
        let found = found.unwrap().unwrap();
        assert!(found.damaged);
        assert_eq!((found.tables, found.pages), (u64::from(TABLES), 2));
        // If the long page were read for each table, the file would be read 250 times.
        let times = read.load(Ordering::Relaxed) / size_bytes;
        assert!(times <= 12, "the file was read {times} times");
        // All tables have the same long root page. `read_tables` stops returning them once the
        // repeated root pages add up to more than the file size.
        let (tables, faults) = read_tables(&pages, commit.user).unwrap();
        assert_eq!(tables.len() + faults.len(), usize::from(TABLES));
        assert!(tables.len() <= 3, "{} tables would be read", tables.len());
    }
}
