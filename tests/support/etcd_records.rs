//! Encodes etcd WAL records one by one, for tests that need control over every byte. A "state" is a
//! HardState record, and a "marker" is the WAL record of a snapshot.

use std::fs;
use std::path::Path;

use super::etcd::{segment, varint_of};

// WAL record types.
pub const METADATA: u8 = 1;
pub const ENTRY: u8 = 2;
pub const STATE: u8 = 3;
pub const CHECKSUM: u8 = 4;
pub const SNAPSHOT_MARKER: u8 = 5;

// A record's data is a protobuf message. The bytes 8, 0x10 and 0x18 are the tags of varint fields 1
// to 3. The bytes 0x0a, 0x12, 0x1a and 0x22 are the tags of length-delimited fields 1 to 4.

/// The records that start every segment. The metadata holds the member id and the cluster id.
pub const HEAD: [(u8, &[u8]); 2] = [(CHECKSUM, b""), (METADATA, &[8, 1, 0x10, 2])];

/// Encodes the first segment of a log.
pub fn first_segment(records: &[(u8, &[u8])]) -> Vec<u8> {
    let mut crc = 0;
    segment(&mut crc, records)
}

/// The data of an entry without a payload.
pub fn entry(index: u8, term: u8) -> [u8; 6] {
    [8, 0, 0x10, term, 0x18, index]
}

/// The data of a state record (a HardState) without a vote.
pub fn state(term: u8, commit: u8) -> [u8; 6] {
    [8, term, 0x10, 0, 0x18, commit]
}

/// Damages two bytes, because raftlog can use the checksum to correct a single wrong byte.
pub fn damage(bytes: &mut [u8], at: usize) {
    bytes[at] ^= 0x40;
    bytes[at + 2] ^= 0x40;
}

/// Writes entries 1 to 10 in three segments, and a `.snap` file for a snapshot through entry 6. The
/// second segment holds the snapshot's marker. Returns the WAL directory and the bytes of each
/// segment.
pub fn write_log_with_snapshot(root: &Path) -> (std::path::PathBuf, Vec<Vec<u8>>) {
    // A server would use `member/wal`. With this other path, raftlog does not report that the
    // key-value store is missing.
    let (wal, snap) = (root.join("log/wal"), root.join("log/snap"));
    fs::create_dir_all(&wal).expect("directory");
    fs::create_dir_all(&snap).expect("directory");
    let payload = [0x22, 3, b'a', b'b', b'c'];
    let entries: Vec<Vec<u8>> =
        (0..=10).map(|index| [&entry(index, 1)[..], &payload].concat()).collect();
    let entry = |index: usize| (ENTRY, &entries[index][..]);
    let states = [4u8, 8, 10].map(|commit| [8, 1, 0x10, 7, 0x18, commit]);
    let state = |number: usize| (STATE, &states[number][..]);
    // The snapshot's only member is voter 7.
    let members = [0x08, 7];
    let marker = [8, 6, 0x10, 1, 0x1a, 2, members[0], members[1]];
    let mut crc = 0;
    let contents: [Vec<(u8, &[u8])>; 3] = [
        vec![(SNAPSHOT_MARKER, &[8, 0, 0x10, 0]), entry(1), entry(2), entry(3), entry(4), state(0)],
        vec![
            state(0),
            entry(5),
            entry(6),
            entry(7),
            (SNAPSHOT_MARKER, &marker),
            entry(8),
            state(1),
        ],
        vec![state(1), entry(9), entry(10), state(2)],
    ];
    let mut segments = Vec::new();
    for (number, (records, index)) in contents.iter().zip([0, 5, 9]).enumerate() {
        let bytes = segment(&mut crc, &[&HEAD[..], &records[..]].concat());
        fs::write(wal.join(format!("{number:016x}-{index:016x}.wal")), &bytes).expect("written");
        segments.push(bytes);
    }
    let metadata = [0x0a, 2, members[0], members[1], 0x10, 6, 0x18, 1];
    let data = [&[0x0a, 2, b'{', b'}', 0x12, metadata.len() as u8][..], &metadata].concat();
    let mut file = vec![8];
    file.extend(varint_of(crc32c::crc32c(&data)));
    file.extend([0x12, data.len() as u8]);
    file.extend(&data);
    fs::write(snap.join("0000000000000001-0000000000000006.snap"), file).expect("written");
    (wal, segments)
}
