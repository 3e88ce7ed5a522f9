//! Writes a redb file with a few records and no entries, without the redb library.
//!
//! Each tree is one leaf, in a page that is as large as its rows need. The file has no allocator state, and is
//! marked as not closed, so that redb rebuilds that state from the trees when the application opens it.

use std::cmp::Ordering;
use std::collections::BTreeMap;
use std::io;

use crate::api::{RedbFormat, StoreError, io_error};
use crate::formats::redb::format::{
    Child, END_BYTES, Geometry, Header, LEAF, LEAF_ENDS_AT, PAGE_BYTES, PageNumber, Root,
    STORED_PAGE_BYTES, TableDefinition, TypeName, checksum,
};
use crate::formats::redb::schemas::Schema;
use crate::formats::redb::write::table::KeyOrder;
use crate::formats::redb::write::{RedbSink, RowEnds, TableRows, TargetTable, Transaction};
use crate::new_store::{PartialTarget, Sealed, Target};
use raftlog_model::{GroupId, LogState, SharedSort};

/// Format 2 keeps its region tracker in the first page, which must be this large and belong to no tree.
const TRACKER_ORDER: u8 = 1;
/// redb creates no smaller file.
const DATA_BYTES_MIN: usize = 1 << 20;

/// A key and a value, as redb stores them.
type Row = (Vec<u8>, Vec<u8>);

impl RedbSink {
    /// Writes the tables and the records of these `groups` under the temporary name of `target`.
    pub(in crate::formats::redb) fn write_records(
        target: Target,
        schema: &'static Schema,
        format: RedbFormat,
        groups: &[(GroupId, LogState)],
    ) -> Result<Sealed, StoreError> {
        let mut sink = RedbSink::unopened(PartialTarget::file(target)?, (schema, format));
        for (group, state) in groups {
            sink.begin_log(group, state)?;
        }
        let path = sink.partial.path();
        let bytes = file_of(&sink.transaction, format).map_err(io_error("write", path))?;
        let file = sink.file.file();
        file.write_at(0, &bytes).map_err(io_error("write", path))?;
        file.sync().map_err(io_error("sync", path))?;
        let file_count = 1;
        sink.partial.seal(file_count, bytes.len() as u64)
    }
}

fn file_of(transaction: &Transaction, format: RedbFormat) -> io::Result<Vec<u8>> {
    let mut pages = DataPages::default();
    let tracker = pages.add(&[], TRACKER_ORDER);
    let mut definitions = Vec::new();
    for (table, rows) in sorted_tables(transaction, format)?.into_values() {
        let [(_, key_width), (_, value_width)] = table.types;
        let root = pages.add_tree(&rows, key_width, value_width)?;
        definitions.push((table.name.clone().into_bytes(), definition_of(table, root, format)?));
    }
    let tables = pages.add_tree(&definitions, None, None)?;

    let mut data = pages.bytes;
    data.resize(data.len().max(DATA_BYTES_MIN), 0);
    let mut geometry =
        if format.is_of_redb_2() { Geometry::OF_REDB_2 } else { Geometry::OF_REDB_3 };
    geometry.trailing_pages = u32::try_from(data.len() as u64 / PAGE_BYTES).map_err(too_large)?;
    let mut file = Header::of_unclosed_file(format.number(), geometry, tracker, tables);
    let data_at = usize::try_from(geometry.offset_bytes(tracker)).map_err(too_large)?;
    file.resize(data_at, 0);
    file.append(&mut data);
    Ok(file)
}

/// The tables by their names, each with its rows in the order of their keys. Groups may share a table.
fn sorted_tables(
    transaction: &Transaction,
    format: RedbFormat,
) -> io::Result<BTreeMap<&str, (&TargetTable, Vec<Row>)>> {
    let mut tables = BTreeMap::new();
    let mut start = RowEnds::default();
    for TableRows { table, rows } in &transaction.tables {
        let (_, stored) = tables.entry(table.name.as_str()).or_insert((table, Vec::new()));
        for end in rows {
            let key = transaction.keys.get(start.key..end.key).unwrap_or_default();
            let value = transaction.values.get(start.value..end.value).unwrap_or_default();
            stored.push((key.to_vec(), table.value.encode(value)?.into_owned()));
            start = *end;
        }
    }
    for (table, rows) in tables.values_mut() {
        rows.order_by(|(one, _), (other, _)| match &table.order {
            KeyOrder::Arrival => Ordering::Equal,
            order => order.compare([one, other, &[]], format.is_of_redb_2()),
        });
        rows.dedup_by(|(one, _), (other, _)| one == other);
    }
    Ok(tables)
}

fn definition_of(
    table: &TargetTable,
    root: Option<Root>,
    format: RedbFormat,
) -> io::Result<Vec<u8>> {
    let [(key_name, key_width), (value_name, value_width)] = table.types.clone();
    let definition = TableDefinition {
        is_multimap: false,
        rows: root.map_or(0, |root| root.length),
        root,
        key_width,
        value_width,
        key_type: TypeName { class: TypeName::USER_DEFINED, name: key_name },
        value_type: TypeName { class: TypeName::USER_DEFINED, name: value_name },
    };
    let mut bytes = definition.to_bytes().map_err(too_large)?;
    let release = if format.is_of_redb_2() { RedbFormat::V2 } else { RedbFormat::V3 };
    TableDefinition::set_classes(&mut bytes, table.classes, release.number())
        .map_err(io::Error::other)?;
    Ok(bytes)
}

/// The data pages of the file's only region.
#[derive(Default)]
struct DataPages {
    bytes: Vec<u8>,
}

impl DataPages {
    fn add(&mut self, contents: &[u8], order: u8) -> PageNumber {
        let size = (STORED_PAGE_BYTES as usize) << order;
        let index = self.bytes.len().div_ceil(size);
        self.bytes.resize(index * size, 0);
        self.bytes.extend_from_slice(contents);
        self.bytes.resize((index + 1) * size, 0);
        PageNumber::in_first_region(index as u64, order)
    }

    /// Adds a leaf with these sorted `rows`. An empty tree has no root.
    fn add_tree(
        &mut self,
        rows: &[Row],
        key_width: Option<usize>,
        value_width: Option<usize>,
    ) -> io::Result<Option<Root>> {
        if rows.is_empty() {
            return Ok(None);
        }
        let leaf = leaf_of(rows, key_width, value_width)?;
        let page_count = (leaf.len() as u64).div_ceil(PAGE_BYTES);
        let order = u8::try_from(page_count.next_power_of_two().ilog2()).map_err(too_large)?;
        let child = Child { page: self.add(&leaf, order), checksum: checksum(&leaf) };
        Ok(Some(Root { child, length: rows.len() as u64 }))
    }
}

fn leaf_of(
    rows: &[Row],
    key_width: Option<usize>,
    value_width: Option<usize>,
) -> io::Result<Vec<u8>> {
    let keys = Vec::from_iter(rows.iter().map(|(key, _)| key));
    let values = Vec::from_iter(rows.iter().map(|(_, value)| value));
    let columns = [(keys, key_width), (values, value_width)];
    let lists_of_ends = columns.iter().filter(|(_, width)| width.is_none()).count();
    let contents_at = LEAF_ENDS_AT + lists_of_ends * rows.len() * END_BYTES;

    let mut leaf = vec![LEAF, 0];
    leaf.extend(u16::try_from(rows.len()).map_err(too_large)?.to_le_bytes());
    let mut contents = Vec::new();
    for (column, width) in columns {
        for bytes in column {
            contents.extend_from_slice(bytes);
            if width.is_none() {
                let end = u32::try_from(contents_at + contents.len()).map_err(too_large)?;
                leaf.extend(end.to_le_bytes());
            }
        }
    }
    leaf.append(&mut contents);
    Ok(leaf)
}

fn too_large(_: std::num::TryFromIntError) -> io::Error {
    io::Error::new(io::ErrorKind::FileTooLarge, "the records are too many for one page")
}
