//! Reads rows from the newest commit of a redb file in format 2 or 3.
//!
//! `formats/redb/format.rs` of raftlog-store-core describes the bytes. That crate depends on the engine, and
//! is too large for a program that only needs FastLog. This reader takes no lock, because the program
//! may have the file open for its state machine. Like redb itself, it verifies no checksum.

use std::collections::BTreeMap;
use std::io::{self, ErrorKind};
use std::ops::ControlFlow;

use super::numbers::literal_bytes;
use raftlog_model::bytes::{u16_at, u32_at, u64_at};
use raftlog_vfs::{VfsFile, read_exact_at};

const MAGIC: &[u8] = b"redb\x1a\x0a\xa9\x0d\x0a";
const PAGE_BYTES: u64 = 4096;
const LEAF: u8 = 1;
const BRANCH: u8 = 2;
/// No tree is deeper. The limit ends a circle of damaged pages.
const DEPTH_MAX: usize = 32;

/// Receives the key and the value of a row.
type Visitor<'v> = dyn FnMut(&[u8], &[u8]) -> ControlFlow<()> + 'v;

#[derive(Default)]
pub(super) struct Table {
    /// `None` if the table is empty.
    root: Option<u64>,
    key_width: Option<usize>,
    value_width: Option<usize>,
    pub(super) key_type: String,
    value_type: String,
}

impl Table {
    /// `None` for a multimap table, and for a malformed definition.
    fn read(definition: &[u8]) -> Option<Table> {
        const NORMAL: u8 = 3;
        let is_present = |at: usize| definition.get(at) == Some(&1);
        let width = |at: usize| length_at(definition, at + 1).filter(|_| is_present(at));
        // Each type begins with a byte for its class.
        let name = |of_type: &[u8]| String::from_utf8(of_type.get(1..)?.to_vec()).ok();
        if definition.first() != Some(&NORMAL) {
            return None;
        }
        let types = definition.get(64..)?;
        let (key_type, value_type) = types.split_at_checked(length_at(definition, 60)?)?;
        Some(Table {
            root: u64_at(definition, 10).filter(|_| is_present(9)),
            key_width: width(42),
            value_width: width(47),
            key_type: name(key_type)?,
            value_type: name(value_type)?,
        })
    }

    pub(super) fn is_empty(&self) -> bool {
        self.root.is_none()
    }

    /// The bytes of the key that a layout writes as `literal`, for the `group` with this name.
    fn key_of(&self, literal: &str, group: &str) -> Option<Vec<u8>> {
        if self.key_type.starts_with("(u64,") {
            let name = literal.strip_prefix("{group},").unwrap_or(literal);
            return Some([&group.parse::<u64>().ok()?.to_le_bytes(), name.as_bytes()].concat());
        }
        let literal = literal.replace("{group}", group);
        // The note of a named encoding has no key for a table with one row for each group.
        let number = if literal.is_empty() { group.parse::<u128>() } else { literal.parse() };
        match (number, self.key_width) {
            (Ok(number), Some(width)) if self.key_type.starts_with(['u', 'i']) => {
                number.to_le_bytes().get(..width).map(<[u8]>::to_vec)
            }
            _ => literal_bytes(&literal),
        }
    }

    /// The keys and values of a leaf page.
    fn rows_in<'p>(&self, page: &'p [u8]) -> Option<Vec<(&'p [u8], &'p [u8])>> {
        let count = usize::from(u16_at(page, 2)?);
        let ends_len = |width: Option<usize>| if width.is_some() { 0 } else { 4 * count };
        let value_ends_at = 4 + ends_len(self.key_width);
        let mut start = value_ends_at + ends_len(self.value_width);
        let mut parts = Vec::new();
        for (width, ends_at) in [(self.key_width, 4), (self.value_width, value_ends_at)] {
            for row in 0..count {
                let end = match width {
                    Some(width) => start.checked_add(width)?,
                    None => length_at(page, ends_at + 4 * row)?,
                };
                parts.push(page.get(start..end)?);
                start = end;
            }
        }
        let values = parts.split_off(count);
        Some(parts.into_iter().zip(values).collect())
    }
}

pub(super) struct RedbFile<'f> {
    file: &'f dyn VfsFile,
    size_bytes: u64,
    region_header_pages: u64,
    region_data_pages: u64,
    tables: BTreeMap<String, Table>,
}

impl<'f> RedbFile<'f> {
    pub(super) fn open(file: &'f dyn VfsFile) -> io::Result<RedbFile<'f>> {
        let mut header = [0; 320];
        read_exact_at(file, 0, &mut header)?;
        let number = |at| u32_at(&header, at).map_or(0, u64::from);
        let slot_at = if header[9] & 1 == 0 { 64 } else { 192 };
        let is_known = matches!(header.get(slot_at), Some(2 | 3)) && number(12) == PAGE_BYTES;
        if !header.starts_with(MAGIC) || !is_known {
            return Err(malformed());
        }
        let mut opened = RedbFile {
            file,
            size_bytes: file.size()?,
            region_header_pages: number(16),
            region_data_pages: number(20),
            tables: BTreeMap::new(),
        };
        let has_root = header.get(slot_at + 1).is_some_and(|flag| *flag != 0);
        let root = if has_root { u64_at(&header, slot_at + 8) } else { None };
        let mut tables = BTreeMap::new();
        opened.visit_backwards(&Table { root, ..Table::default() }, &mut |name, definition| {
            if let Some(table) = Table::read(definition) {
                tables.insert(String::from_utf8_lossy(name).into_owned(), table);
            }
            ControlFlow::Continue(())
        })?;
        opened.tables = tables;
        Ok(opened)
    }

    pub(super) fn table(&self, name: &str) -> Option<&Table> {
        self.tables.get(name)
    }

    pub(super) fn tables_with_rows(&self) -> impl Iterator<Item = &String> {
        self.tables.iter().filter(|(_, table)| table.root.is_some()).map(|(name, _)| name)
    }

    /// The value of the row whose key is the `literal` of a layout.
    pub(super) fn value_of(
        &self,
        table: &Table,
        literal: &str,
        group: &str,
    ) -> io::Result<Option<Vec<u8>>> {
        let Some(wanted) = table.key_of(literal, group) else { return Ok(None) };
        let mut found = None;
        self.visit_backwards(table, &mut |key, value| {
            if content(&table.key_type, key) != Some(wanted.as_slice()) {
                return ControlFlow::Continue(());
            }
            found = content(&table.value_type, value).map(<[u8]>::to_vec);
            ControlFlow::Break(())
        })?;
        Ok(found)
    }

    /// Visits the rows of `table`, beginning with the last.
    pub(super) fn visit_backwards(&self, table: &Table, visit: &mut Visitor<'_>) -> io::Result<()> {
        let mut waiting = Vec::from_iter(table.root.map(|root| (root, 0)));
        // Damaged branches may lead to the same pages again and again.
        let mut pages_left = self.size_bytes / PAGE_BYTES;
        while let Some((number, depth)) = waiting.pop() {
            pages_left = pages_left.checked_sub(1).ok_or_else(malformed)?;
            let page = self.page(number)?;
            match page.first() {
                Some(&LEAF) => {
                    let rows = table.rows_in(&page).ok_or_else(malformed)?;
                    if rows.into_iter().rev().any(|(key, value)| visit(key, value).is_break()) {
                        break;
                    }
                }
                Some(&BRANCH) if depth < DEPTH_MAX => {
                    let children = children_in(&page).ok_or_else(malformed)?;
                    waiting.extend(children.into_iter().map(|child| (child, depth + 1)));
                }
                _ => return Err(malformed()),
            }
        }
        Ok(())
    }

    fn page(&self, number: u64) -> io::Result<Vec<u8>> {
        const FIELD_MAX: u64 = 0xf_ffff;
        let order = number >> 59;
        let region = (number >> 20) & FIELD_MAX;
        let index = number & (FIELD_MAX >> order);
        let region_start = region * (self.region_header_pages + self.region_data_pages);
        let pages_before = 1 + region_start + self.region_header_pages + (index << order);
        if pages_before + (1 << order) > self.size_bytes / PAGE_BYTES {
            return Err(malformed());
        }
        let mut page = vec![0; usize::try_from(PAGE_BYTES << order).map_err(|_| malformed())?];
        read_exact_at(self.file, pages_before * PAGE_BYTES, &mut page)?;
        Ok(page)
    }
}

/// Whether `error` is about the contents of the file, and not about the disk.
pub(super) fn is_malformed(error: &io::Error) -> bool {
    matches!(error.kind(), ErrorKind::InvalidData | ErrorKind::UnexpectedEof)
}

fn malformed() -> io::Error {
    ErrorKind::InvalidData.into()
}

fn length_at(bytes: &[u8], at: usize) -> Option<usize> {
    usize::try_from(u32_at(bytes, at)?).ok()
}

/// The page numbers in a branch page, which follow as many checksums.
fn children_in(page: &[u8]) -> Option<Vec<u64>> {
    let count = usize::from(u16_at(page, 2)?) + 1;
    (0..count).map(|child| u64_at(page, 8 + 16 * count + 8 * child)).collect()
}

/// The bytes that the program has stored as a value of this type.
fn content<'b>(type_name: &str, stored: &'b [u8]) -> Option<&'b [u8]> {
    if type_name == "Vec<u8>" {
        // A length below 254 takes one byte.
        let (len, rest) = stored.split_first()?;
        return (usize::from(*len) == rest.len()).then_some(rest);
    }
    Some(stored)
}
