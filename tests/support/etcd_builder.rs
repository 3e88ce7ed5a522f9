//! Builds etcd logs with arbitrary content, record by record.

use std::fs;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

use super::etcd::{frame, varint_of};

/// Builds WAL segment files the way etcd writes them.
pub struct WalBuilder {
    /// The running checksum of all record data so far.
    crc: u32,
    /// Metadata for new segments: the member id and the cluster id.
    pub metadata: Vec<u8>,
    /// The newest HardState, which new segments repeat.
    state: Option<Vec<u8>>,
    /// Names and bytes of the segments.
    pub segments: Vec<(String, Vec<u8>)>,
}

/// Encodes a protobuf message of varint fields from (field number, value) pairs.
pub fn numbers(fields: &[(u64, u64)]) -> Vec<u8> {
    fields
        .iter()
        .flat_map(|(number, value)| [varint_of(*number << 3), varint_of(*value)].concat())
        .collect()
}

/// Encodes a length-delimited protobuf field.
pub fn bytes(number: u64, bytes: &[u8]) -> Vec<u8> {
    [&varint_of(number << 3 | 2)[..], &varint_of(bytes.len() as u64), bytes].concat()
}

impl WalBuilder {
    /// Creates a log that starts, like every etcd log, with a snapshot marker at index 0.
    pub fn new() -> WalBuilder {
        WalBuilder::of_member(0x1111)
    }

    /// Like [`WalBuilder::new`], for the member with this id.
    pub fn of_member(id: u64) -> WalBuilder {
        let metadata = numbers(&[(1, id), (2, 0x2222)]);
        let mut wal = WalBuilder { crc: 0, metadata, state: None, segments: Vec::new() };
        wal.begin_segment(0);
        wal.marker(0, 0);
        wal
    }

    /// A log with entries 1 to `last` of one term, all of them committed.
    pub fn with_entries(last: u64, term: u64) -> WalBuilder {
        const VOTE: u64 = 7;
        let mut wal = WalBuilder::new();
        wal.entries(1..=last, term);
        wal.state(term, VOTE, last);
        wal
    }

    /// Begins a segment whose file name has `index` as the first index.
    pub fn begin_segment(&mut self, index: u64) {
        let sequence = self.segments.len();
        self.segments.push((format!("{sequence:016x}-{index:016x}.wal"), Vec::new()));
        self.push(4, None);
        self.record(1, &self.metadata.clone());
        if let Some(state) = self.state.clone() {
            self.record(3, &state);
        }
    }

    /// Adds a record with the current checksum.
    fn push(&mut self, kind: u64, data: Option<&[u8]>) {
        let mut record = numbers(&[(1, kind), (2, self.crc.into())]);
        record.extend(data.map(|data| bytes(3, data)).unwrap_or_default());
        self.segments.last_mut().expect("a segment").1.extend(frame(&record));
    }

    /// Adds a record and updates the running checksum. [`Frame::kind`](super::etcd::Frame) lists
    /// the types.
    pub fn record(&mut self, kind: u64, data: &[u8]) {
        self.crc = crc32c::crc32c_append(self.crc, data);
        self.push(kind, Some(data));
    }

    pub fn entry(&mut self, index: u64, term: u64, contents: &[u8]) {
        let head = numbers(&[(1, 0), (2, term), (3, index)]);
        self.record(2, &[head, bytes(4, contents)].concat());
    }

    /// Adds entries whose contents are their index and term.
    pub fn entries(&mut self, indexes: std::ops::RangeInclusive<u64>, term: u64) {
        indexes.for_each(|at| self.entry(at, term, format!("entry {at} of {term}").as_bytes()));
    }

    /// Adds a HardState. `vote` is a member id.
    pub fn state(&mut self, term: u64, vote: u64, commit: u64) {
        let state = numbers(&[(1, term), (2, vote), (3, commit)]);
        self.record(3, &state);
        self.state = Some(state);
    }

    /// Adds a snapshot marker.
    pub fn marker(&mut self, index: u64, term: u64) {
        self.record(5, &numbers(&[(1, index), (2, term)]));
    }

    /// Writes the segments into `data_dir/member/wal`, and returns that path.
    pub fn write(&self, data_dir: &Path) -> PathBuf {
        let wal = data_dir.join("member").join("wal");
        fs::create_dir_all(&wal).expect("directory");
        for (name, bytes) in &self.segments {
            let mut options = fs::OpenOptions::new();
            // Overwrite an existing file in place, as etcd does.
            let options = options.create(true).truncate(false).write(true);
            let file = options.open(wal.join(name)).expect("opened");
            file.write_all_at(bytes, 0).expect("written");
            file.set_len(bytes.len() as u64).expect("cut");
        }
        wal
    }
}

/// Appends a `ConfChangeV2` entry in term 1. `transition` says whether and how the change uses
/// joint consensus: 0 is automatic, and 2 is explicit. `changes` holds (type, node) pairs. Type 0
/// adds the node as a voter, 1 removes it, and 3 makes it a learner.
pub fn change_members(log: &mut WalBuilder, index: u64, transition: u64, changes: &[(u64, u64)]) {
    let single = |(kind, node): &(u64, u64)| bytes(2, &numbers(&[(1, *kind), (2, *node)]));
    let mut change = numbers(&[(1, transition)]);
    change.extend(changes.iter().flat_map(single));
    log.record(2, &[numbers(&[(1, 2), (2, 1), (3, index)]), bytes(4, &change)].concat());
}

/// Writes a `.snap` file into `data_dir/member/snap`.
pub fn write_snap(data_dir: &Path, index: u64, term: u64) -> PathBuf {
    write_snap_with_members(data_dir, index, term, &numbers(&[(1, 0x1111)]))
}

/// Like [`write_snap`], with `members` as the encoded ConfState.
pub fn write_snap_with_members(data_dir: &Path, index: u64, term: u64, members: &[u8]) -> PathBuf {
    let metadata = [bytes(1, members), numbers(&[(2, index), (3, term)])].concat();
    let data = [bytes(1, b"{\"Root\":{}}"), bytes(2, &metadata)].concat();
    let contents = [numbers(&[(1, crc32c::crc32c(&data).into())]), bytes(2, &data)].concat();
    let dir = data_dir.join("member").join("snap");
    fs::create_dir_all(&dir).expect("directory");
    let path = dir.join(format!("{term:016x}-{index:016x}.snap"));
    fs::write(&path, contents).expect("written");
    path
}
