//! Reads a commit's table list. redb keeps the list in a tree of pages, the table tree.

use std::collections::BTreeSet;

use crate::api::StoreError;
use crate::formats::redb::format::{Child, Root, TableDefinition, TypeName};
use crate::formats::redb::layout::KeyForm;
use crate::formats::redb::page::{Leaf, Shape};
use crate::formats::redb::page_reader::{Pages, Visit, Walk, walk};
use raftlog_model::{Code, FaultKind, Finding};

/// Shape of the tree that lists the tables.
pub const TABLE_TREE: Shape = Shape {
    what: "a page of the table tree",
    key_width: None,
    value_width: None,
    // The second value says whether redb 2 wrote the keys. It does not matter here, because all
    // releases of redb sort text in the same way.
    order: Some((KeyForm::Text, false)),
};

/// Shape of the tree that lists the pages to be freed, in file format 2. Keys are pairs of numbers,
/// and values are lists.
pub const FREED_TREE: Shape = Shape {
    what: "a page of the freed-pages tree",
    key_width: Some(16),
    value_width: None,
    order: None,
};

// Page descriptions used in findings. A "conf table" holds the term, vote and other records, as in
// `--redb-conf-table`.
pub const LOG_PAGE_NAME: &str = "a page of a log table";
pub const CONF_PAGE_NAME: &str = "a page of a conf table";

#[derive(Clone, Debug)]
pub struct Table {
    pub name: String,
    pub definition: TableDefinition,
    /// Whether another page stores the checksum of the root page. If not, the checksum was computed
    /// from the root page itself and proves nothing.
    pub is_proven: bool,
}

impl Table {
    /// The root page, or `None` if the table is empty.
    pub fn root(&self) -> Option<Child> {
        self.definition.root.map(|root| root.child)
    }

    /// The shape of the table's pages. `what` describes them in findings.
    pub fn shape(&self, what: &'static str) -> Shape {
        let TableDefinition { key_width, value_width, .. } = self.definition;
        let order = KeyForm::of(self).map(|form| (form, self.is_of_redb_2()));
        Shape { what, key_width, value_width, order }
    }

    pub fn walk<'p>(&self, pages: &'p Pages, what: &'static str) -> Walk<'p> {
        walk(pages, self.shape(what), self.root())
    }

    /// Whether the table was written by redb 2 or older, which encodes tuples that contain text
    /// differently. Only meaningful if the table's keys are such tuples.
    pub fn is_of_redb_2(&self) -> bool {
        self.definition.key_type.class == TypeName::INTERNAL
    }

    pub fn types(&self) -> String {
        format!("{} -> {}", self.definition.key_type, self.definition.value_type)
    }

    /// The table in one line: name, types, rows.
    pub fn describe(&self) -> String {
        let TableDefinition { is_multimap, rows, .. } = &self.definition;
        let kind = if *is_multimap { "multimap " } else { "" };
        format!("{kind}table {}: {}, {rows} rows", self.name.escape_debug(), self.types())
    }
}

/// The tables in a leaf of the table tree, and a fault for each row that cannot be parsed.
pub fn tables_in(leaf: &Leaf, pages: &Pages) -> (Vec<Table>, Vec<Finding>) {
    let (mut tables, mut faults) = (Vec::new(), Vec::new());
    for row in 0..leaf.row_count() {
        let value = leaf.value(row);
        let mut fault = |what, expected, found| {
            let place = pages.place_in(leaf, &leaf.value_range(row).unwrap_or_default());
            let kind = FaultKind::Field { what, expected, found };
            faults.push(Finding::new(Code::DAMAGED_DATABASE, kind).at(place));
        };
        let Ok(name) = std::str::from_utf8(leaf.key(row)) else {
            let found = leaf.key(row).escape_ascii().to_string();
            fault("name of a table", "UTF-8".to_owned(), found);
            continue;
        };
        match TableDefinition::read(&value) {
            Ok(definition) => {
                tables.push(Table { name: name.to_owned(), definition, is_proven: true });
            }
            Err(field) => {
                let expected = format!("a readable {field} for table {}", name.escape_debug());
                let found = format!("{} bytes that raftlog cannot read", value.len());
                fault("definition of a table", expected, found);
            }
        }
    }
    (tables, faults)
}

/// Returns every table below `root` that can be read, sorted by name, and the faults for the rest.
///
/// In a sound file, no two tables have the same root page. A damaged file may list the same root
/// page for very many tables, so such repetitions are limited. Whenever a table has the same root
/// page as an earlier table, the size of that page is added to a total. Once the total exceeds the
/// file size, such tables are reported as faults and dropped. The root pages of the returned tables
/// therefore add up to at most twice the file size.
pub fn read_tables(
    pages: &Pages,
    root: Option<Root>,
) -> Result<(Vec<Table>, Vec<Finding>), StoreError> {
    let (mut tables, mut faults) = (Vec::new(), Vec::new());
    let (mut roots, mut repeated_bytes) = (BTreeSet::new(), 0u64);
    let mut walk = walk(pages, TABLE_TREE, root.map(|root| root.child));
    while let Some(visit) = walk.step() {
        match visit? {
            Visit::Branch(_) => {}
            Visit::Leaf(leaf) => {
                let (in_leaf, leaf_faults) = tables_in(&leaf, pages);
                faults.extend(leaf_faults);
                for table in in_leaf {
                    if let Some(Child { page, .. }) = table.root()
                        && let Ok(offset) = pages.locate(page)
                        && !roots.insert(offset)
                    {
                        repeated_bytes = repeated_bytes.saturating_add(page.size_bytes());
                        if repeated_bytes > pages.size_bytes() {
                            let kind = FaultKind::Cycle { what: "trees", page: page.0 };
                            faults.push(pages.page_fault(page, kind));
                            continue;
                        }
                    }
                    tables.push(table);
                }
            }
            Visit::Damaged(damaged) => faults.push(*damaged.fault),
        }
    }
    Ok((tables, faults))
}
