//! Reads `CURRENT` and the MANIFEST of a RocksDB database. The MANIFEST lists the column families,
//! their tables (the sorted `.sst` files), and the first write-ahead log whose rows are not in
//! tables yet. The MANIFEST is stored as a series of changes (edits) to an empty database.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::api::StoreError;
use crate::api::not_understood::not_understood;
use crate::containers::rocksdb::records::{Ending, Records};
use crate::containers::rocksdb::table::split_key;
use crate::io::files::bytes_at;
use crate::io::window::Source;
use raftlog_model::bytes::{Cursor, Overlong};
use raftlog_model::{Code, FaultKind, Finding, Place};
use raftlog_vfs::Fs;

/// The file that names the MANIFEST.
pub const CURRENT: &str = "CURRENT";
/// File name prefix of a MANIFEST.
pub const MANIFEST: &str = "MANIFEST-";
/// The name of the default key order, which compares bytes.
const BYTEWISE: &str = "leveldb.BytewiseComparator";
/// Largest `CURRENT` that is read.
const CURRENT_BYTES_MAX: usize = 4096;

/// A column family.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Family {
    pub name: String,
    /// If a write-ahead log has a lower number than this, the family's rows in that log have been
    /// flushed to tables.
    pub log_number: u64,
    /// The name of the key comparator.
    pub comparator: Option<String>,
    /// The live tables, by file number.
    pub tables: BTreeMap<u64, TableFile>,
}

impl Family {
    /// Whether values are stored in blob files instead of tables.
    pub fn has_blob_files(&self) -> bool {
        self.tables.values().any(|table| table.has_blobs)
    }

    /// Whether the family's keys are sorted bytewise.
    pub fn is_bytewise(&self) -> bool {
        self.comparator.as_deref().is_none_or(|name| name == BYTEWISE)
    }
}

/// A table as described in the MANIFEST.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct TableFile {
    pub number: u64,
    /// Tables of level 0 may overlap; those of other levels do not.
    pub level: u64,
    pub size_bytes: u64,
    /// The first key, without its sequence number.
    pub smallest: Vec<u8>,
    /// The sequence number of the first row.
    pub smallest_sequence: u64,
    pub largest: Vec<u8>,
    /// Whether the table's range deletions reach `largest`. Otherwise they end before it.
    pub has_largest: bool,
    /// Whether some of its values are in blob files.
    pub has_blobs: bool,
    /// The highest sequence number in the table.
    pub sequence: u64,
    /// Whether the file is in another directory (option `db_paths`).
    pub is_elsewhere: bool,
}

pub struct Manifest {
    pub path: Arc<Path>,
    pub families: BTreeMap<u32, Family>,
    /// The number of the oldest write-ahead log that a column family may still need.
    pub log_number_min: u64,
    /// How many bytes of each write-ahead log were synced, if the database records that
    /// (`track_and_verify_wals_in_manifest`).
    pub synced_logs: SyncedLogs,
    /// The highest sequence number when the MANIFEST was last written.
    pub sequence: u64,
    /// Names of all column families in the MANIFEST, including dropped ones.
    pub names: BTreeSet<String>,
    pub faults: Vec<Finding>,
    pub size_bytes: u64,
}

/// The write-ahead logs that must exist.
#[derive(Default)]
pub struct SyncedLogs {
    /// Sizes by number.
    pub sizes: BTreeMap<u64, u64>,
    /// Logs with lower numbers are no longer needed.
    first: u64,
}

/// A change that the MANIFEST records.
#[derive(Default)]
struct Edit {
    family: u32,
    comparator: Option<String>,
    log_number: Option<u64>,
    log_number_min: Option<u64>,
    next_file: Option<u64>,
    sequence: Option<u64>,
    created: Option<String>,
    is_dropped: bool,
    removed: Vec<u64>,
    added: Vec<TableFile>,
    /// Number and synced size of write-ahead logs.
    synced_logs: Vec<(u64, u64)>,
    first_synced_log: Option<u64>,
    /// How many more edits belong to the same atomic group. The group is only valid if all of them
    /// exist.
    remaining_in_group: Option<u64>,
}

/// Tags of the fields of an edit, from RocksDB's `db/version_edit.h`.
mod tag {
    pub const COMPARATOR: u64 = 1;
    pub const LOG_NUMBER: u64 = 2;
    pub const NEXT_FILE: u64 = 3;
    pub const LAST_SEQUENCE: u64 = 4;
    pub const COMPACT_CURSOR: u64 = 5;
    pub const REMOVED: u64 = 6;
    /// An added table. RocksDB has used four encodings for this, `ADDED_1` to `ADDED_4`.
    pub const ADDED_1: u64 = 7;
    pub const PREVIOUS_LOG: u64 = 9;
    pub const LOG_NUMBER_MIN: u64 = 10;
    pub const ADDED_2: u64 = 100;
    pub const ADDED_3: u64 = 102;
    pub const ADDED_4: u64 = 103;
    pub const FAMILY: u64 = 200;
    pub const FAMILY_CREATED: u64 = 201;
    pub const FAMILY_DROPPED: u64 = 202;
    pub const FAMILY_MAX: u64 = 203;
    pub const GROUP: u64 = 300;
    pub const BLOB_FILE_ADDED: u64 = 400;
    /// Values in a blob file that are no longer used.
    pub const BLOB_GARBAGE: u64 = 401;
    /// A field whose tag has this bit contains a single string. Readers may ignore the field.
    pub const IGNORED: u64 = 1 << 13;
    /// A write-ahead log, and the lowest number of those that are still needed. The first
    /// encodings lack the length that such a field should have.
    pub const LOG_ADDED_1: u64 = IGNORED + 4;
    pub const LOGS_REMOVED_1: u64 = IGNORED + 5;
    pub const LOG_ADDED_2: u64 = IGNORED + 7;
    pub const LOGS_REMOVED_2: u64 = IGNORED + 8;
    /// The property of a write-ahead log that gives its synced size.
    pub const SYNCED_SIZE: u64 = 2;
    /// The property of a table that names the oldest blob file to which it refers.
    pub const OLDEST_BLOB_FILE: u64 = 4;
    /// A reader must not ignore a property of a table whose tag has this bit.
    pub const NEEDED: u64 = 1 << 6;
    /// The end of the properties of a table or a write-ahead log.
    pub const END: u64 = 1;
    /// The end of a blob file's properties.
    pub const BLOB_END: u64 = 0;
    /// The property that identifies a table's directory.
    pub const PATH: u64 = 65;
}

/// The path of the MANIFEST that `CURRENT` names.
///
/// # Errors
/// `Fault` when `CURRENT` is missing or does not contain a MANIFEST name.
pub fn current(fs: &dyn Fs, dir: &Path) -> Result<PathBuf, StoreError> {
    let path = dir.join(CURRENT);
    let place =
        |len: usize| Place { file: Arc::from(&*path), offset_bytes: 0, len_bytes: len as u64 };
    let Some(bytes) = bytes_at(fs, &path, 0, CURRENT_BYTES_MAX)? else {
        let kind = FaultKind::Missing { what: "file", name: CURRENT.to_owned() };
        return Err(Finding::new(Code::DAMAGED_DATABASE, kind).at(place(0)).into());
    };
    let name = std::str::from_utf8(&bytes).ok().and_then(|text| text.strip_suffix('\n'));
    let is_name = |name: &&str| {
        name.strip_prefix(MANIFEST).is_some_and(|number| number.parse::<u64>().is_ok())
    };
    match name.filter(is_name) {
        Some(name) => Ok(dir.join(name)),
        None => {
            let found = match bytes.is_empty() {
                true => "empty".to_owned(),
                false => {
                    bytes.get(..bytes.len().min(40)).unwrap_or_default().escape_ascii().to_string()
                }
            };
            let expected = "MANIFEST-, a number and a newline".to_owned();
            let kind = FaultKind::Field { what: CURRENT, expected, found };
            Err(Finding::new(Code::DAMAGED_DATABASE, kind).at(place(bytes.len())).into())
        }
    }
}

/// Reads the MANIFEST at `path`.
///
/// # Errors
/// `Fault` if RocksDB would refuse the file, `Unsupported` for an edit that this reader does not
/// know.
pub fn read(fs: &dyn Fs, path: &Path) -> Result<Manifest, StoreError> {
    let source = match Source::open(fs, path) {
        Err(StoreError::Io(error)) if error.source.kind() == std::io::ErrorKind::NotFound => {
            let name = path.file_name().unwrap_or_default().display().to_string();
            let kind = FaultKind::Missing { what: "file", name };
            let place = Place { file: Arc::from(path), offset_bytes: 0, len_bytes: 0 };
            return Err(Finding::new(Code::DAMAGED_DATABASE, kind).at(place).into());
        }
        opened => opened?,
    };
    let default = Family { name: "default".to_owned(), ..Family::default() };
    let mut manifest = Manifest {
        path: Arc::clone(&source.path),
        names: BTreeSet::from([default.name.clone()]),
        families: BTreeMap::from([(0, default)]),
        log_number_min: 0,
        synced_logs: SyncedLogs::default(),
        sequence: 0,
        faults: Vec::new(),
        size_bytes: source.size_bytes,
    };
    let mut records = Records::new(&source, None);
    let (mut group, mut has_next_file) = (Vec::new(), false);
    while let Some(record) = records.next()? {
        let unknown = |kind| not_understood(&source.place(record.offset_bytes, 0), &kind);
        let edit = Edit::read(&record.bytes).map_err(unknown)?;
        has_next_file |= edit.next_file.is_some();
        let is_last = edit.remaining_in_group.unwrap_or(0) == 0;
        group.push(edit);
        if is_last {
            group.drain(..).for_each(|edit| manifest.apply(edit));
        }
    }
    match records.into_ending() {
        Ending::Damaged(stop) => {
            return Err(Finding::new(Code::DAMAGED_DATABASE, stop.kind).at(stop.place).into());
        }
        Ending::Torn(stop) => {
            manifest.faults.push(Finding::new(Code::TORN_WRITE, stop.kind).at(stop.place));
        }
        Ending::Whole => {}
    }
    // RocksDB refuses a MANIFEST without this field.
    if !has_next_file {
        let kind = FaultKind::Missing { what: "field", name: "next file".to_owned() };
        return Err(Finding::new(Code::DAMAGED_DATABASE, kind)
            .at(source.place(0, source.size_bytes))
            .into());
    }
    Ok(manifest)
}

impl Manifest {
    fn apply(&mut self, edit: Edit) {
        if let Some(name) = edit.created {
            self.names.insert(name.clone());
            self.families.insert(edit.family, Family { name, ..Family::default() });
        }
        if edit.is_dropped {
            self.families.remove(&edit.family);
        }
        self.sequence = self.sequence.max(edit.sequence.unwrap_or(0));
        self.log_number_min = self.log_number_min.max(edit.log_number_min.unwrap_or(0));
        let SyncedLogs { sizes, first } = &mut self.synced_logs;
        for (number, size_bytes) in edit.synced_logs.into_iter().filter(|log| log.0 >= *first) {
            sizes.insert(number, size_bytes.max(sizes.get(&number).copied().unwrap_or(0)));
        }
        if let Some(number) = edit.first_synced_log.filter(|number| number > first) {
            (*first, *sizes) = (number, sizes.split_off(&number));
        }
        let Some(family) = self.families.get_mut(&edit.family) else { return };
        if edit.comparator.is_some() {
            family.comparator = edit.comparator;
        }
        family.log_number = family.log_number.max(edit.log_number.unwrap_or(0));
        for number in edit.removed {
            family.tables.remove(&number);
        }
        family.tables.extend(edit.added.into_iter().map(|table| (table.number, table)));
    }
}

/// Reads a string with a varint length prefix.
pub(super) fn string<'b>(
    cursor: &mut Cursor<'b>,
    what: &'static str,
) -> Result<&'b [u8], FaultKind> {
    let len = cursor.varint(what, Overlong::Accept)?;
    Ok(cursor.take_counted(what, len, usize::MAX)?)
}

/// Reads a key and its sequence number.
fn key(cursor: &mut Cursor<'_>, what: &'static str) -> Result<(Vec<u8>, u64), FaultKind> {
    let key = string(cursor, what)?;
    match split_key(key) {
        Some((key, sequence, _)) => Ok((key.to_vec(), sequence)),
        None => Err(FaultKind::Short { what, needed_bytes: 8, found_bytes: key.len() as u64 }),
    }
}

fn text(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}

impl Edit {
    fn read(record: &[u8]) -> Result<Edit, FaultKind> {
        let (mut cursor, mut edit) = (Cursor::new(record, 0), Edit::default());
        let number = |cursor: &mut Cursor<'_>, what| cursor.varint(what, Overlong::Accept);
        while !cursor.is_empty() {
            match number(&mut cursor, "tag of a field")? {
                tag::COMPARATOR => edit.comparator = Some(text(string(&mut cursor, "comparator")?)),
                tag::LOG_NUMBER => edit.log_number = Some(number(&mut cursor, "log number")?),
                tag::LAST_SEQUENCE => {
                    edit.sequence = Some(number(&mut cursor, "sequence number")?);
                }
                tag::NEXT_FILE => edit.next_file = Some(number(&mut cursor, "next file")?),
                tag::PREVIOUS_LOG | tag::FAMILY_MAX => {
                    number(&mut cursor, "number")?;
                }
                tag::LOG_NUMBER_MIN => {
                    edit.log_number_min = Some(number(&mut cursor, "log number")?);
                }
                tag::COMPACT_CURSOR => {
                    number(&mut cursor, "level")?;
                    string(&mut cursor, "key")?;
                }
                tag::REMOVED => {
                    number(&mut cursor, "level")?;
                    edit.removed.push(number(&mut cursor, "number of a table")?);
                }
                kind @ (tag::ADDED_1 | tag::ADDED_2 | tag::ADDED_3 | tag::ADDED_4) => {
                    edit.added.push(read_added_table(&mut cursor, kind)?);
                }
                tag::FAMILY => {
                    let id = number(&mut cursor, "column family")?;
                    let too_large = FaultKind::Bounds {
                        what: "column family",
                        value: id,
                        limit: u32::MAX.into(),
                    };
                    edit.family = u32::try_from(id).map_err(|_| too_large)?;
                }
                tag::FAMILY_CREATED => {
                    edit.created = Some(text(string(&mut cursor, "name of a column family")?));
                }
                tag::FAMILY_DROPPED => edit.is_dropped = true,
                tag::GROUP => {
                    edit.remaining_in_group = Some(number(&mut cursor, "edits that follow")?)
                }
                kind @ (tag::BLOB_FILE_ADDED | tag::BLOB_GARBAGE) => {
                    skip_blob_file(&mut cursor, kind)?;
                }
                tag::LOG_ADDED_1 => edit.synced_logs.extend(read_synced_log(&mut cursor)?),
                tag::LOG_ADDED_2 => {
                    let field = &mut Cursor::new(string(&mut cursor, "write-ahead log")?, 0);
                    edit.synced_logs.extend(read_synced_log(field)?);
                }
                tag::LOGS_REMOVED_1 => {
                    edit.first_synced_log = Some(number(&mut cursor, "log number")?);
                }
                tag::LOGS_REMOVED_2 => {
                    let field = &mut Cursor::new(string(&mut cursor, "write-ahead log")?, 0);
                    edit.first_synced_log = Some(number(field, "log number")?);
                }
                other if other & tag::IGNORED != 0 => {
                    string(&mut cursor, "field of the MANIFEST")?;
                }
                other => {
                    return Err(FaultKind::Field {
                        what: "tag in the MANIFEST",
                        expected: "a tag that RocksDB 11 writes".to_owned(),
                        found: other.to_string(),
                    });
                }
            }
        }
        Ok(edit)
    }
}

/// Reads the number and the synced size of a write-ahead log; `None` if it was never synced.
fn read_synced_log(cursor: &mut Cursor<'_>) -> Result<Option<(u64, u64)>, FaultKind> {
    const WHAT: &str = "property of a write-ahead log";
    let mut next = |what| cursor.varint(what, Overlong::Accept);
    let (number, mut size_bytes) = (next("log number")?, None);
    loop {
        match next(WHAT)? {
            tag::END => return Ok(size_bytes.map(|size_bytes| (number, size_bytes))),
            tag::SYNCED_SIZE => size_bytes = Some(next("size of a write-ahead log")?),
            other => return Err(FaultKind::field(WHAT, "1 or 2", other.to_string())),
        }
    }
}

/// Skips the description of a blob file. `kind` is the tag before it.
fn skip_blob_file(cursor: &mut Cursor<'_>, kind: u64) -> Result<(), FaultKind> {
    for what in ["number of a blob file", "number of blobs", "size of blobs"] {
        cursor.varint(what, Overlong::Accept)?;
    }
    if kind == tag::BLOB_FILE_ADDED {
        string(cursor, "checksum method of a blob file")?;
        string(cursor, "checksum of a blob file")?;
    }
    while cursor.varint("property of a blob file", Overlong::Accept)? != tag::BLOB_END {
        string(cursor, "property of a blob file")?;
    }
    Ok(())
}

/// Reads an added table. `kind` is the tag before it, which determines its encoding.
fn read_added_table(cursor: &mut Cursor<'_>, kind: u64) -> Result<TableFile, FaultKind> {
    let mut number = |what| cursor.varint(what, Overlong::Accept);
    let mut table = TableFile {
        level: number("level")?,
        number: number("number of a table")?,
        ..TableFile::default()
    };
    if kind == tag::ADDED_3 {
        table.is_elsewhere = number("directory of a table")? != 0;
    }
    table.size_bytes = number("size of a table")?;
    (table.smallest, table.smallest_sequence) = key(cursor, "smallest key of a table")?;
    let (largest, sequence) = key(cursor, "largest key of a table")?;
    // The highest sequence number marks the exclusive end of a range deletion. RocksDB also leaves
    // out a last row with the number 0: had a deletion covered it, the table would end later.
    const SEQUENCE_MAX: u64 = (1 << 56) - 1;
    (table.largest, table.has_largest) = (largest, !matches!(sequence, 0 | SEQUENCE_MAX));
    if kind == tag::ADDED_1 {
        // This form does not record sequence numbers, so the highest one is unknown.
        table.sequence = u64::MAX;
        return Ok(table);
    }
    // The lowest sequence number comes first. It is not needed.
    cursor.varint("sequence number", Overlong::Accept)?;
    table.sequence = cursor.varint("sequence number", Overlong::Accept)?;
    if kind != tag::ADDED_4 {
        return Ok(table);
    }
    loop {
        match cursor.varint("property of a table", Overlong::Accept)? {
            tag::END => return Ok(table),
            tag::PATH => {
                let path = string(cursor, "directory of a table")?;
                table.is_elsewhere = path.iter().any(|byte| *byte != 0);
            }
            tag::OLDEST_BLOB_FILE => {
                table.has_blobs = string(cursor, "blob file of a table")? != [0];
            }
            other if other & tag::NEEDED != 0 => {
                let expected = "one that RocksDB 11 writes";
                return Err(FaultKind::field("property of a table", expected, other.to_string()));
            }
            _ => {
                string(cursor, "property of a table")?;
            }
        }
    }
}
