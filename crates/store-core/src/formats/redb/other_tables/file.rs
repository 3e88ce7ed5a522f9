//! Reads a redb file that need not hold a log, and digests the rows of its tables, whatever their
//! types.

use std::ops::ControlFlow;
use std::path::Path;
use std::sync::Arc;

use xxhash_rust::xxh3::Xxh3;

use crate::api::{Level, RedbFormat, StoreError, io_error};
use crate::containers::btree::PageBuffer;
use crate::formats::redb::commit::{ChosenCommit, choose_commit, ensure_supported_version};
use crate::formats::redb::format::{Child, HEADER_BYTES, Header, Root, Slot, recognise};
use crate::formats::redb::other_tables::Progress;
use crate::formats::redb::page::Shape;
use crate::formats::redb::page_reader::{Pages, Visit, walk};
use crate::formats::redb::release::format_of;
use crate::formats::redb::schema::TableRoles;
use crate::formats::redb::survey::survey;
use crate::formats::redb::tables::{Table, read_tables};
use raftlog_model::{Code, Finding, Severity};
use raftlog_vfs::{Fs, OpenMode};

const PAGE_NAME: &str = "a page of another table";
/// The first byte of a row in a multimap table. The values of the key follow as a leaf, or are the
/// keys of a tree whose root follows.
const INLINE: u8 = 1;
const SUBTREE: u8 = 3;

/// Is called with the key and the value of a row.
pub type RowVisitor<'v> = dyn FnMut(&[u8], &[u8]) -> Result<(), StoreError> + 'v;

/// A redb file at the commit that redb would use.
pub struct RedbFile {
    pub pages: Pages,
    pub header: Header,
    pub commit: Slot,
    pub tables: Vec<Table>,
    /// Whether it is open only for a forecast, which copies no table, and so reads none in full.
    pub is_peeked: bool,
    format: RedbFormat,
    /// The read budget of all walks over tables.
    buffer: PageBuffer,
}

fn refuse_errors(faults: Vec<Finding>) -> Result<(), StoreError> {
    let error = faults.into_iter().find(|fault| fault.severity == Severity::Error);
    error.map_or(Ok(()), |fault| Err(fault.into()))
}

impl RedbFile {
    /// Reads the header and the list of tables, and refuses damage in them.
    pub fn open(fs: &dyn Fs, path: &Path) -> Result<RedbFile, StoreError> {
        let not_redb = || StoreError::NotFound {
            path: path.to_owned(),
            reason: "not a redb file".to_owned(),
            seen: Vec::new(),
        };
        let file = fs.open(path, OpenMode::Read).map_err(io_error("open", path))?;
        let size_bytes = file.size().map_err(io_error("access", path))?;
        let mut bytes = [0; HEADER_BYTES];
        let read = file.read_at(0, &mut bytes).map_err(io_error("read", path))?;
        let head = bytes.get(..read).filter(|head| recognise(head).is_some());
        let header = head.and_then(Header::read).ok_or_else(not_redb)?;
        let pages = Pages::of_file(file, Arc::from(path), size_bytes, header.geometry);
        ensure_supported_version(&header, &pages)?;
        let ChosenCommit { commit, faults, .. } = choose_commit(&header, &pages)?;
        refuse_errors(faults)?;
        let (tables, faults) = read_tables(&pages, commit.user)?;
        refuse_errors(faults)?;
        // A table is read up to three times: to check it, to copy it and to compare it.
        let buffer = PageBuffer::with_read_budget(12);
        let format = format_of(&pages, &commit, &tables)?;
        Ok(RedbFile { pages, header, commit, tables, is_peeked: false, format, buffer })
    }

    /// Refuses damage in any page outside multimap tables. [`RedbFile::digest`] checks those.
    pub fn check(&self, progress: &mut Progress<'_>) -> Result<(), StoreError> {
        let mut reported = 0;
        let found =
            survey(&self.pages, &self.commit, &TableRoles::default(), Level::Full, &mut |page| {
                progress(page.checked_bytes - std::mem::replace(&mut reported, page.checked_bytes))
            })?;
        refuse_errors(found.ok_or(StoreError::Stopped)?.faults)
    }

    pub fn format(&self) -> RedbFormat {
        self.format
    }

    /// The space that a copy needs while redb writes to it. redb may double the length of the
    /// file, but only the pages that it copies for a change take blocks.
    pub fn space_for_copy_bytes(&self) -> u64 {
        let size_bytes = self.pages.size_bytes();
        size_bytes.saturating_add((size_bytes / 8).clamp(4 << 20, 4 << 30))
    }

    /// Visits the rows of a table as they are stored.
    pub fn rows(&self, table: &Table, visit: &mut RowVisitor<'_>) -> Result<(), StoreError> {
        let mut shape = table.shape(PAGE_NAME);
        if table.definition.is_multimap {
            shape.value_width = None;
        }
        tree_rows((&self.pages, self.buffer.clone()), shape, table.root(), visit)
    }

    /// A digest of the rows of a table, in their order. It does not
    /// depend on where the pages are.
    pub fn digest(&self, table: &Table, progress: &mut Progress<'_>) -> Result<u128, StoreError> {
        let mut digest = Xxh3::new();
        let mut add = |key: &[u8], value: &[u8]| add_row(&mut digest, [key, value], progress);
        let key_width = table.definition.value_width;
        let values = Shape { what: PAGE_NAME, key_width, value_width: Some(0), order: None };
        self.rows(table, &mut |key, value| match (value.first(), Root::read_at(value, 1)) {
            _ if !table.definition.is_multimap => add(key, value),
            (Some(&INLINE), _) => add(key, value),
            (Some(&SUBTREE), Some(root)) => {
                let pages = (&self.pages, self.buffer.clone());
                tree_rows(pages, values, Some(root.child), &mut |value, _| add(key, value))
            }
            _ => {
                let found = format!("a row of {} has no list of values", table.describe());
                let place = table.root().map(|root| self.pages.page_place(root.page));
                Err(Finding { place, ..Finding::note(Code::DAMAGED_DATABASE, found) }.into())
            }
        })?;
        Ok(digest.digest128())
    }

    pub fn table(&self, name: &str) -> Option<&Table> {
        let at = self.tables.binary_search_by(|table| table.name.as_str().cmp(name));
        self.tables.get(at.ok()?)
    }
}

/// Visits the rows of a tree, and refuses damage.
pub fn tree_rows(
    (pages, buffer): (&Pages, PageBuffer),
    shape: Shape,
    root: Option<Child>,
    visit: &mut RowVisitor<'_>,
) -> Result<(), StoreError> {
    let mut walk = walk(pages, shape, root).with_buffer(buffer);
    while let Some(step) = walk.step() {
        match step? {
            Visit::Branch(_) => {}
            Visit::Leaf(leaf) => {
                for row in 0..leaf.row_count() {
                    visit(leaf.key(row), &leaf.value(row))?;
                }
            }
            Visit::Damaged(damaged) => return Err(StoreError::Fault(damaged.fault)),
        }
    }
    Ok(())
}

/// Adds the key and the value of a row to a digest.
pub fn add_row(
    digest: &mut Xxh3,
    row: [&[u8]; 2],
    progress: &mut Progress<'_>,
) -> Result<(), StoreError> {
    for part in row {
        digest.update(&(part.len() as u64).to_le_bytes());
        digest.update(part);
    }
    report(row, progress)
}

/// Tells `progress` that a row was read.
pub fn report(row: [&[u8]; 2], progress: &mut Progress<'_>) -> Result<(), StoreError> {
    match progress(row.iter().map(|part| part.len() as u64).sum()) {
        ControlFlow::Continue(()) => Ok(()),
        ControlFlow::Break(()) => Err(StoreError::Stopped),
    }
}
