//! Reads etcd's `.snap` files, which are in the `snap` directory next to the WAL directory.
//!
//! Each file is named `<term>-<index>.snap`, with both numbers as 16 hexadecimal digits. It
//! contains three nested protobuf messages:
//!
//! ```text
//! message             fields by number
//! snappb.Snapshot     1 crc (CRC-32C of field 2), 2 data: a raftpb.Snapshot
//! raftpb.Snapshot     1 data: the etcd v2 store as JSON, 2 metadata
//! SnapshotMetadata    1 ConfState (the members), 2 index, 3 term
//! ```
//!
//! etcd v3 keeps its keys in the BoltDB file `db` in the same directory, not in these files. etcd
//! ignores a file whose checksum is zero or whose data is missing. This module reads the data in
//! chunks, so memory use does not depend on the file size.

use std::collections::BTreeSet;
use std::ops::{ControlFlow, Range};
use std::path::{Path, PathBuf};

use crate::api::{StoreError, io_error};
use crate::io::files::metadata;
use crate::io::window::{Source, Window};
use raftlog_model::bytes::{Field, crc32c_resumed, fields, split_varint};
use raftlog_model::{FaultKind, Server, Suffrage};
use raftlog_vfs::{FileKind, Fs};

/// Only this many files are listed. etcd keeps five.
const SNAPSHOTS_MAX: usize = 1024;
const SUFFIX: &str = ".snap";
/// How many bytes are read at once.
const PIECE_BYTES: usize = 256 << 10;
/// Size limit for the metadata.
const METADATA_BYTES_MAX: u64 = 1 << 20;
/// Maximum combined size of a protobuf field's tag and length.
const TAG_AND_LENGTH_BYTES_MAX: usize = 20;
/// The first bytes of an etcd v2 store in JSON.
const V2_STORE_PREFIX: &[u8] = b"{\"Root\":";

/// A `.snap` file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct SnapFile {
    /// The file name.
    pub name: String,
    /// The path of the file.
    pub path: PathBuf,
    /// The file size.
    pub size_bytes: u64,
    /// The last index that the snapshot covers, according to the file name.
    pub index: u64,
    /// The term at `index`, according to the file name.
    pub term: u64,
}

/// The contents of a `.snap` file.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Contents {
    /// The last index that the snapshot covers.
    pub index: u64,
    /// The term at `index`.
    pub term: u64,
    /// The members at `index`, as an encoded ConfState. See [`members`].
    pub members: Vec<u8>,
    /// Whether the data is an etcd v2 store.
    pub is_v2_store: bool,
    /// The checksum in the file.
    stored_crc: u32,
    /// The checksum of the data; `None` if it was not computed.
    computed_crc: Option<u32>,
    /// Number of bytes that were read to compute the checksum.
    pub(crate) read_bytes: u64,
    /// Whether `progress` stopped the read.
    pub(crate) stopped: bool,
}

impl Contents {
    /// The fault in these contents, if any.
    pub(crate) fn fault(&self, file: &SnapFile) -> Option<FaultKind> {
        if let Some(computed_crc) = self.computed_crc.filter(|crc| *crc != self.stored_crc) {
            return Some(FaultKind::Checksum {
                what: "a .snap file",
                expected: format!("crc32c {:08x}", self.stored_crc),
                found: format!("crc32c {computed_crc:08x}"),
            });
        }
        let inside = (self.index, self.term);
        (inside != (file.index, file.term)).then(|| FaultKind::Field {
            what: "index and term in a .snap file",
            expected: format!("{} of term {}, as in its file name", file.index, file.term),
            found: format!("{} of term {}", self.index, self.term),
        })
    }
}

/// The `.snap` files in `dir`, newest first. etcd tries them in this order.
///
/// # Errors
/// When the directory cannot be listed.
pub(crate) fn list(fs: &dyn Fs, dir: &Path) -> Result<Vec<SnapFile>, StoreError> {
    let mut found = Vec::new();
    for path in fs.list(dir).map_err(io_error("list", dir))?.into_iter().rev() {
        let name = path.file_name().map(|name| name.to_string_lossy().into_owned());
        let name = name.unwrap_or_default();
        let Some((term, index)) = name.strip_suffix(SUFFIX).and_then(hex_pair) else { continue };
        // etcd passes over a broken link, and tries the next older snapshot.
        let Some(metadata) = metadata(fs, &path)? else { continue };
        if metadata.kind == FileKind::File && found.len() < SNAPSHOTS_MAX {
            let size_bytes = metadata.size_bytes;
            found.push(SnapFile { name, path, size_bytes, index, term });
        }
    }
    Ok(found)
}

/// Reads a file's index, term and members without verifying its checksum. The inner error explains
/// why the file is not a snapshot.
///
/// # Errors
/// When the file cannot be read.
pub(crate) fn read_without_checksum(
    fs: &dyn Fs,
    file: &SnapFile,
) -> Result<Result<Contents, FaultKind>, StoreError> {
    read(fs, file, None)
}

/// Like [`read_without_checksum`], but also computes the checksum. `progress` is called with the
/// number of bytes read so far, and can stop the read.
///
/// # Errors
/// When the file cannot be read.
pub(crate) fn verify_snap_file(
    fs: &dyn Fs,
    file: &SnapFile,
    progress: &mut dyn FnMut(u64) -> ControlFlow<()>,
) -> Result<Result<Contents, FaultKind>, StoreError> {
    read(fs, file, Some(progress))
}

fn read(
    fs: &dyn Fs,
    file: &SnapFile,
    progress: Option<&mut dyn FnMut(u64) -> ControlFlow<()>>,
) -> Result<Result<Contents, FaultKind>, StoreError> {
    let path = &file.path;
    let source = Source::open(fs, path)?;
    let size_bytes = source.size_bytes;
    let mut window = Window::new(&source);
    let (mut stored_crc, mut data) = (0, 0..0);
    let mut at = 0;
    while at < size_bytes {
        let Some(field) = field_at(&mut window, at, size_bytes)? else {
            return Ok(Err(not_a_snapshot()));
        };
        match (field.number, field.value) {
            (1, Value::Number(crc)) => stored_crc = u32::try_from(crc).unwrap_or_default(),
            (2, Value::Bytes(range)) => data = range,
            _ => {}
        }
        at = field.end;
    }
    if stored_crc == 0 || data.is_empty() {
        let found = "no checksum or no data; etcd ignores it".to_owned();
        return Ok(Err(FaultKind::Note { found: format!("{}: {found}", path.display()) }));
    }
    let mut contents = Contents { stored_crc, ..Contents::default() };
    if !read_snapshot(&mut window, data.clone(), &mut contents)? {
        return Ok(Err(not_a_snapshot()));
    }
    if let Some(progress) = progress {
        compute_checksum(&mut window, data, &mut contents, progress)?;
    }
    Ok(Ok(contents))
}

/// Recognises a snapshot by its contents alone, and returns its index and term. The file must
/// consist of a checksum and data, and the data must end with valid metadata.
///
/// # Errors
/// When the file cannot be read.
pub(crate) fn recognise(source: &Source) -> Result<Option<(u64, u64)>, StoreError> {
    let size_bytes = source.size_bytes;
    let window = &mut Window::new(source);
    let Some(FieldAt { number: 1, value: Value::Number(_), end }) =
        field_at(window, 0, size_bytes)?
    else {
        return Ok(None);
    };
    let Some(FieldAt { number: 2, value: Value::Bytes(data), end }) =
        field_at(window, end, size_bytes)?.filter(|data| data.end == size_bytes)
    else {
        return Ok(None);
    };
    // Field 1, the etcd v2 store, is optional.
    let keys = field_at(window, data.start, end)?.filter(|field| field.number == 1);
    let metadata_start = keys.map_or(data.start, |keys| keys.end);
    let is_last_field = |field: FieldAt| field.number == 2 && field.end == end;
    let mut contents = Contents::default();
    let is_snapshot = field_at(window, metadata_start, end)?.is_some_and(is_last_field)
        && read_snapshot(window, metadata_start..end, &mut contents)?
        && contents.index > 0;
    Ok(is_snapshot.then_some((contents.index, contents.term)))
}

fn not_a_snapshot() -> FaultKind {
    FaultKind::Field {
        what: ".snap file",
        expected: "checksum, data and metadata".to_owned(),
        found: "unreadable".to_owned(),
    }
}

/// A field of a protobuf message in a file.
pub(crate) struct FieldAt {
    pub(crate) number: u64,
    pub(crate) value: Value,
    /// The file offset just past the field.
    pub(crate) end: u64,
}

pub(crate) enum Value {
    Number(u64),
    /// The file offsets of a length-delimited value.
    Bytes(Range<u64>),
    /// A fixed-size number. No caller needs the value.
    Other,
}

/// Parses the field at `at`, in a message that ends at `end`; `None` if there is no valid field.
pub(crate) fn field_at(
    window: &mut Window<'_>,
    at: u64,
    end: u64,
) -> Result<Option<FieldAt>, StoreError> {
    let remaining = end.saturating_sub(at);
    let len = usize::try_from(remaining).unwrap_or(usize::MAX).min(TAG_AND_LENGTH_BYTES_MAX);
    let head = window.at(at, len)?.get(..len).unwrap_or_default();
    let Some((tag, rest)) = split_varint(head) else { return Ok(None) };
    let offset_of = |rest: &[u8]| at.saturating_add((len - rest.len()) as u64);
    // The low three bits of the tag are the wire type: 0 is a varint, 1 has eight bytes, 2 is
    // length-delimited, 5 has four bytes.
    let field = match tag & 7 {
        0 => split_varint(rest).map(|(number, rest)| (Value::Number(number), offset_of(rest))),
        1 => Some((Value::Other, offset_of(rest).saturating_add(8))),
        2 => split_varint(rest).map(|(len, rest)| {
            let start = offset_of(rest);
            let stop = start.saturating_add(len);
            (Value::Bytes(start..stop), stop)
        }),
        5 => Some((Value::Other, offset_of(rest).saturating_add(4))),
        _ => None,
    };
    let field = field.filter(|(_, field_end)| *field_end <= end && tag >> 3 > 0);
    Ok(field.map(|(value, end)| FieldAt { number: tag >> 3, value, end }))
}

/// Reads the raftpb.Snapshot in `range` into `contents`. Returns false if the message is invalid.
fn read_snapshot(
    window: &mut Window<'_>,
    range: Range<u64>,
    contents: &mut Contents,
) -> Result<bool, StoreError> {
    let mut at = range.start;
    while at < range.end {
        let Some(field) = field_at(window, at, range.end)? else { return Ok(false) };
        at = field.end;
        match (field.number, field.value) {
            (1, Value::Bytes(data)) => {
                let begin = window.at(data.start, V2_STORE_PREFIX.len())?;
                contents.is_v2_store = begin.starts_with(V2_STORE_PREFIX);
            }
            (2, Value::Bytes(metadata)) => {
                let len = metadata.end - metadata.start;
                let Some(len) = usize::try_from(len.min(METADATA_BYTES_MAX + 1)).ok() else {
                    return Ok(false);
                };
                let bytes = window.at(metadata.start, len)?;
                let bytes = bytes.get(..len).unwrap_or_default().to_vec();
                if len as u64 > METADATA_BYTES_MAX || !read_metadata(&bytes, contents) {
                    return Ok(false);
                }
            }
            _ => {}
        }
    }
    Ok(true)
}

fn compute_checksum(
    window: &mut Window<'_>,
    range: Range<u64>,
    contents: &mut Contents,
    progress: &mut dyn FnMut(u64) -> ControlFlow<()>,
) -> Result<(), StoreError> {
    let (mut at, mut crc) = (range.start, 0);
    while at < range.end {
        let len = range.end.saturating_sub(at).min(PIECE_BYTES as u64);
        let len = usize::try_from(len).unwrap_or(PIECE_BYTES);
        let bytes = window.at(at, len)?;
        crc = crc32c_resumed(crc, bytes.get(..len).unwrap_or_default());
        at = at.saturating_add(len as u64);
        contents.read_bytes = at - range.start;
        if progress(contents.read_bytes).is_break() {
            contents.stopped = true;
            return Ok(());
        }
    }
    contents.computed_crc = Some(crc);
    Ok(())
}

fn read_metadata(bytes: &[u8], contents: &mut Contents) -> bool {
    for field in fields(bytes) {
        match field {
            Ok((1, Field::Bytes(members))) => contents.members = members.to_vec(),
            Ok((2, Field::Number(index))) => contents.index = index,
            Ok((3, Field::Number(term))) => contents.term = term,
            Ok(_) => {}
            Err(_) => return false,
        }
    }
    true
}

/// The members in an encoded ConfState, voters first. During joint consensus, outgoing voters still
/// count as voters.
pub fn members(conf_state: &[u8]) -> Vec<Server> {
    let [voters, learners, mut outgoing, _] = id_lists(conf_state);
    // Use a set, because a damaged file may list a huge number of ids.
    let known: BTreeSet<u64> = voters.iter().copied().collect();
    outgoing.retain(|id| !known.contains(id));
    let voters = servers([voters, outgoing].concat(), Suffrage::Voter);
    voters.chain(servers(learners, Suffrage::Nonvoter)).collect()
}

/// Splits an encoded ConfState into the outgoing voters and the members that remain once joint
/// consensus ends. Outside joint consensus, the first list is empty.
pub fn old_voters_and_new_members(conf_state: &[u8]) -> (Vec<Server>, Vec<Server>) {
    let [voters, learners, outgoing, next_learners] = id_lists(conf_state);
    let learners = servers([learners, next_learners].concat(), Suffrage::Nonvoter);
    let members = servers(voters, Suffrage::Voter).chain(learners).collect();
    (servers(outgoing, Suffrage::Voter).collect(), members)
}

/// The lists of a ConfState: voters, learners, outgoing voters, and those outgoing voters that
/// become learners.
fn id_lists(conf_state: &[u8]) -> [Vec<u64>; 4] {
    let mut lists: [Vec<u64>; 4] = Default::default();
    let [voters, learners, outgoing, next_learners] = &mut lists;
    for field in fields(conf_state).map_while(Result::ok) {
        match field {
            (1, value) => add_numbers(value, voters),
            (2, value) => add_numbers(value, learners),
            (3, value) => add_numbers(value, outgoing),
            (4, value) => add_numbers(value, next_learners),
            _ => {}
        }
    }
    lists
}

fn servers(ids: Vec<u64>, suffrage: Suffrage) -> impl Iterator<Item = Server> {
    ids.into_iter().map(move |id| Server {
        id: format!("{id:x}"),
        address: String::new(),
        suffrage,
    })
}

/// Adds the numbers of a repeated protobuf field, packed or not.
fn add_numbers(value: Field<'_>, numbers: &mut Vec<u64>) {
    match value {
        Field::Number(number) => numbers.push(number),
        Field::Bytes(mut packed) => {
            while let Some((number, rest)) = split_varint(packed) {
                numbers.push(number);
                packed = rest;
            }
        }
        _ => {}
    }
}

/// Parses two 16-digit hexadecimal numbers separated by a hyphen, as in segment and snapshot names.
pub(crate) fn hex_pair(name: &str) -> Option<(u64, u64)> {
    let (first, second) = name.split_once('-')?;
    let number = |digits: &str| {
        let is_digit = |byte: u8| byte.is_ascii_digit() || (b'a'..=b'f').contains(&byte);
        let is_number = digits.len() == 16 && digits.bytes().all(is_digit);
        is_number.then(|| u64::from_str_radix(digits, 16).ok()).flatten()
    };
    Some((number(first)?, number(second)?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn members_are_read_from_packed_and_unpacked_fields() {
        let ids = |bytes: &[u8]| {
            let members = members(bytes).into_iter();
            members.map(|member| (member.id, member.suffrage)).collect::<Vec<_>>()
        };
        let expected = vec![
            ("1".to_owned(), Suffrage::Voter),
            ("3".to_owned(), Suffrage::Voter),
            ("12c".to_owned(), Suffrage::Voter),
            ("2".to_owned(), Suffrage::Nonvoter),
        ];
        // Field 1 holds the voters, 2 the learners and 3 the outgoing voters. `0xac, 2` is the
        // varint 0x12c. Other fields are ignored.
        let single = [8, 1, 8, 3, 0x10, 2, 0x18, 0xac, 2, 0x18, 1, 0x20, 7, 0x28, 1];
        assert_eq!(ids(&single), expected);
        let packed = [0x0a, 2, 1, 3, 0x12, 1, 2, 0x1a, 2, 0xac, 2];
        assert_eq!(ids(&packed), expected);
    }

    #[test]
    fn very_many_members_do_not_slow_down_the_reader() {
        let count = 500_000;
        let mut conf_state = Vec::new();
        for (tag, id) in [(0x0a, 1), (0x1a, 2)] {
            conf_state.push(tag);
            raftlog_model::bytes::put_varint(&mut conf_state, count as u64);
            conf_state.extend(vec![id; count]);
        }
        assert_eq!(members(&conf_state).len(), 2 * count);
    }
}
