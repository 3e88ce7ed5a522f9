//! Reads `CURRENT` and the MANIFEST of a RocksDB database. The MANIFEST lists the column families,
//! their tables (the sorted `.sst` files), and the first write-ahead log whose rows are not in
//! tables yet. The MANIFEST is stored as a series of changes (edits) to an empty database.

use std::collections::{BTreeMap, BTreeSet};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::StoreError;
use crate::detect::bytes_at;
use crate::rocksdb::database::records::{Ending, Records};
use crate::window::Source;
use raftlog_model::bytes::{Cursor, Overlong};
use raftlog_model::{Code, Fault, FaultKind, Place};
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
    /// Whether values are stored in blob files instead of tables.
    pub has_blob_files: bool,
}

impl Family {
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
    pub largest: Vec<u8>,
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
    /// The highest sequence number when the MANIFEST was last written.
    pub sequence: u64,
    /// Names of all column families in the MANIFEST, including dropped ones.
    pub names: BTreeSet<String>,
    pub faults: Vec<Fault>,
    pub size_bytes: u64,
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
    adds_blob_file: bool,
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
    /// The end of a table's properties.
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
        return Err(Fault::new(Code::R119, kind).at(place(0)).into());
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
            Err(Fault::new(Code::R119, kind).at(place(bytes.len())).into())
        }
    }
}

/// Reads the MANIFEST at `path`.
///
/// # Errors
/// `Fault` if RocksDB would refuse the file, or if an edit has a tag that this reader does not
/// know.
pub fn read(fs: &dyn Fs, path: &Path) -> Result<Manifest, StoreError> {
    let source = match Source::open(fs, path) {
        Err(StoreError::Io(error)) if error.source.kind() == std::io::ErrorKind::NotFound => {
            let name = path.file_name().unwrap_or_default().display().to_string();
            let kind = FaultKind::Missing { what: "file", name };
            let place = Place { file: Arc::from(path), offset_bytes: 0, len_bytes: 0 };
            return Err(Fault::new(Code::R119, kind).at(place).into());
        }
        opened => opened?,
    };
    let default = Family { name: "default".to_owned(), ..Family::default() };
    let mut manifest = Manifest {
        path: Arc::clone(&source.path),
        names: BTreeSet::from([default.name.clone()]),
        families: BTreeMap::from([(0, default)]),
        log_number_min: 0,
        sequence: 0,
        faults: Vec::new(),
        size_bytes: source.size_bytes,
    };
    let mut records = Records::new(&source, None);
    let (mut group, mut has_next_file) = (Vec::new(), false);
    while let Some(record) = records.next()? {
        let wrong = |kind| {
            let len = record.end_bytes.saturating_sub(record.offset_bytes);
            Fault::new(Code::R119, kind).at(source.place(record.offset_bytes, len))
        };
        let edit = Edit::read(&record.bytes).map_err(wrong)?;
        has_next_file |= edit.next_file.is_some();
        let is_last = edit.remaining_in_group.unwrap_or(0) == 0;
        group.push(edit);
        if is_last {
            group.drain(..).for_each(|edit| manifest.apply(edit));
        }
    }
    match records.into_ending() {
        Ending::Damaged(stop) => {
            return Err(Fault::new(Code::R119, stop.kind).at(stop.place).into());
        }
        Ending::Torn(stop) => {
            manifest.faults.push(Fault::new(Code::R114, stop.kind).at(stop.place));
        }
        Ending::Whole => {}
    }
    // RocksDB refuses a MANIFEST without this field.
    if !has_next_file {
        let kind = FaultKind::Missing { what: "field", name: "next file".to_owned() };
        return Err(Fault::new(Code::R119, kind).at(source.place(0, source.size_bytes)).into());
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
        let Some(family) = self.families.get_mut(&edit.family) else { return };
        if edit.comparator.is_some() {
            family.comparator = edit.comparator;
        }
        family.log_number = family.log_number.max(edit.log_number.unwrap_or(0));
        family.has_blob_files |= edit.adds_blob_file;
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

/// Reads a key and removes its last 8 bytes, which contain the sequence number and the type.
fn user_key(cursor: &mut Cursor<'_>, what: &'static str) -> Result<Vec<u8>, FaultKind> {
    let key = string(cursor, what)?;
    match key.len().checked_sub(8).and_then(|len| key.get(..len)) {
        Some(key) => Ok(key.to_vec()),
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
                    edit.adds_blob_file |= kind == tag::BLOB_FILE_ADDED;
                    skip_blob_file(&mut cursor, kind)?;
                }
                other if other & tag::IGNORED != 0 => {
                    string(&mut cursor, "field of the MANIFEST")?;
                }
                other => {
                    return Err(FaultKind::Field {
                        what: "tag in the MANIFEST",
                        expected: "a tag that RocksDB 10 writes".to_owned(),
                        found: other.to_string(),
                    });
                }
            }
        }
        Ok(edit)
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
    table.smallest = user_key(cursor, "smallest key of a table")?;
    table.largest = user_key(cursor, "largest key of a table")?;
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
            _ => {
                string(cursor, "property of a table")?;
            }
        }
    }
}
