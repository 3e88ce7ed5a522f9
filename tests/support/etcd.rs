//! Data directories of real etcd members, and what etcd-dump-logs prints for them. Also reads and
//! writes WAL segments independently of raftlog's own code.

use std::fs;
use std::io::Read;
use std::path::{Path, PathBuf};

use super::{UNPACKING, fixtures, used_len};

/// The archives by their names in `fixtures/etcd/`.
pub const ALL: [&str; 6] = [BASIC, SNAP, OVERWRITE, INSTALLED, TORN, WRITTEN_BY_WAL_PACKAGE];

/// A stopped member without a snapshot.
pub const BASIC: &str = "etcd34-basic";
/// A stopped member with three snapshots.
pub const SNAP: &str = "etcd34-snap";
/// A member whose entries 19 to 23 were overwritten by another leader.
pub const OVERWRITE: &str = "etcd34-3node-a1-overwrite";
/// A member that received a snapshot from its leader.
pub const INSTALLED: &str = "etcd34-3node-a3-snapinstall";
/// A member that was killed during a large write.
pub const TORN: &str = "etcd34-kill9-torn";
/// A log of three small segments, written by etcd's `wal` package without a server.
pub const WRITTEN_BY_WAL_PACKAGE: &str = "etcd35-walpkg-3seg";

/// Unpacks an archive and returns the directory. Tests share it: never write into it.
pub fn unpacked(archive: &str) -> PathBuf {
    let _one_at_a_time = UNPACKING.lock().unwrap_or_else(|poisoned| poisoned.into_inner());
    let parent = Path::new(env!("CARGO_TARGET_TMPDIR"))
        .join(format!("fixtures-{}", std::process::id()))
        .join("etcd");
    let dir = parent.join(archive);
    if !dir.is_dir() {
        let staging = parent.join(format!("{archive}.unpacking"));
        unpack(archive, &staging);
        fs::rename(staging.join(archive), &dir).expect("finish unpacking");
    }
    dir
}

/// Unpacks an archive into `into`. Trailing zeros of a file become a sparse hole.
pub fn unpack(archive: &str, into: &Path) {
    super::archives::unpack_file(&fixtures().join("etcd").join(format!("{archive}.tar.gz")), into);
}

/// Writes a file whose trailing zeros are a sparse hole.
pub fn write_sparse(path: &Path, bytes: &[u8]) {
    let used = used_len(bytes);
    fs::write(path, &bytes[..used]).expect("written");
    let file = fs::OpenOptions::new().write(true).open(path).expect("opened");
    file.set_len(bytes.len() as u64).expect("zeros");
}

/// Unpacks an archive and returns its WAL directory.
pub fn wal(archive: &str) -> PathBuf {
    let dir = unpacked(archive);
    let member = dir.join("member").join("wal");
    if member.is_dir() { member } else { dir.join("wal") }
}

/// An entry as etcd-dump-logs prints it.
#[derive(Debug, PartialEq, Eq)]
pub struct DumpedEntry {
    pub term: u64,
    pub index: u64,
    pub kind: String,
    pub data: String,
}

/// The output of etcd-dump-logs: the lines before the entries, and the entries.
pub fn dump(name: &str) -> (Vec<String>, Vec<DumpedEntry>) {
    let packed = fixtures().join("etcd").join(format!("dump-{name}.txt.gz"));
    let packed = fs::File::open(packed).expect("fixture dump");
    let mut text = String::new();
    flate2::read::GzDecoder::new(packed).read_to_string(&mut text).expect("text");
    let (head, entries) = text.split_once("term\t     index\ttype\tdata\n").expect("a table");
    let entries = entries.split("\n\nEntry types").next().expect("entries").lines();
    let lines = entries.filter(|line| !line.is_empty()).map(|line| {
        let mut columns = line.splitn(4, '\t').map(str::trim_start);
        let mut column = || columns.next().expect("a column").to_owned();
        let (term, index, kind, data) = (column(), column(), column(), column());
        let number = |text: String| text.parse().expect("a number");
        DumpedEntry { term: number(term), index: number(index), kind, data }
    });
    (head.lines().map(str::to_owned).collect(), lines.collect())
}

/// The path and contents of every file below `dir`, sorted by path.
pub fn contents(dir: &Path) -> Vec<(PathBuf, Vec<u8>)> {
    let mut found = Vec::new();
    for entry in fs::read_dir(dir).expect("directory") {
        let path = entry.expect("entry").path();
        if path.is_dir() {
            found.extend(contents(&path));
        } else if path.exists() {
            found.push((path.clone(), fs::read(&path).expect("file")));
        } else {
            let target = fs::read_link(&path).expect("a placeholder");
            found.push((path, target.into_os_string().into_encoded_bytes()));
        }
    }
    found.sort();
    found
}

/// A frame in a segment: a length prefix, one record and padding.
pub struct Frame {
    /// The offset of the frame in the segment.
    pub at: usize,
    /// The offset after the frame.
    pub end: usize,
    /// The record type: 1 is metadata, 2 an entry, 3 a HardState, 4 a checksum of all earlier
    /// records, and 5 a snapshot marker.
    pub kind: u8,
    pub data: Vec<u8>,
    /// The offset of the data in the segment.
    pub data_at: usize,
}

/// Reads the frames of a segment.
pub fn frames(bytes: &[u8]) -> Vec<Frame> {
    let (mut at, mut found) = (0, Vec::new());
    while at + 8 <= bytes.len() {
        let word = u64::from_le_bytes(bytes[at..at + 8].try_into().expect("8 bytes"));
        // The highest byte holds the padding size and is not part of the length.
        let len = (word & ((1 << 56) - 1)) as usize;
        if len == 0 {
            break;
        }
        // A torn log ends inside a frame.
        let Some(record) = bytes.get(at + 8..at + 8 + len) else { break };
        let padding = (8 - len % 8) % 8;
        // A record is a protobuf message with the fields type, checksum and data. Their tags are
        // 0x08, 0x10 and 0x1a.
        let crc_bytes = record[3..].iter().position(|byte| byte & 0x80 == 0).expect("ends") + 1;
        let data = match record.get(3 + crc_bytes) {
            Some(0x1a) => {
                let len = &record[4 + crc_bytes..];
                let len_bytes = len.iter().position(|byte| byte & 0x80 == 0).expect("ends") + 1;
                len[len_bytes..].to_vec()
            }
            _ => Vec::new(),
        };
        let end = at + 8 + len + padding;
        let data_at = at + 8 + len - data.len();
        found.push(Frame { at, end, kind: record[1], data, data_at });
        at = end;
    }
    found
}

/// Encodes a number as a protobuf varint.
pub fn varint_of(number: impl Into<u64>) -> Vec<u8> {
    let mut number: u64 = number.into();
    let mut bytes = Vec::new();
    while number >= 0x80 {
        bytes.push(number as u8 | 0x80);
        number >>= 7;
    }
    bytes.push(number as u8);
    bytes
}

/// Wraps a record in a frame. The highest byte of the length holds the padding size.
pub fn frame(record: &[u8]) -> Vec<u8> {
    let padding = (8 - record.len() % 8) % 8;
    let top = if padding > 0 { (0x80 | padding as u64) << 56 } else { 0 };
    let len = (record.len() as u64 | top).to_le_bytes();
    [&len[..], record, &[0; 8][..padding]].concat()
}

/// Encodes a segment from (type, data) pairs. The data need not be valid. Updates `crc`, the
/// running checksum of all earlier data.
pub fn segment(crc: &mut u32, records: &[(u8, &[u8])]) -> Vec<u8> {
    let mut out = Vec::new();
    for (kind, data) in records {
        *crc = crc32c::crc32c_append(*crc, data);
        let mut record = vec![8, *kind, 0x10];
        record.extend(varint_of(*crc));
        // A checksum record has no data.
        if *kind != 4 {
            record.extend([0x1a, data.len() as u8]);
            record.extend_from_slice(data);
        }
        out.extend(frame(&record));
    }
    out
}
