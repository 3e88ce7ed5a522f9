//! Writes an etcd WAL for benchmarks and tests. The log has no snapshots, and its files (segments)
//! are not preallocated.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use raftlog_model::bytes::{crc32c_resumed, put_varint};
use raftlog_model::{Entry, LogIndex, Term};
use raftlog_store::StoreError;
use raftlog_store::etcd_wal::Metadata;
use raftlog_vfs::{Fs, OpenMode, VfsFile};

use crate::job_limits::io_error;

/// Size at which a segment ends, as in etcd.
const SEGMENT_BYTES: u64 = 64_000_000;
/// The buffer is written out when it reaches this size.
const WRITE_BYTES: usize = 1 << 20;

// Record types. `store::etcd_wal::format` describes what they contain.
const METADATA: u64 = 1;
const ENTRY: u64 = 2;
const STATE: u64 = 3;
const CHECKSUM: u64 = 4;
const SNAPSHOT: u64 = 5;

// Protobuf field numbers.
const ENTRY_PAYLOAD_FIELD: u64 = 4;
const RECORD_DATA_FIELD: u64 = 3;

/// Writes a log into a new directory.
pub(crate) struct SegmentWriter {
    fs: Arc<dyn Fs>,
    dir: PathBuf,
    metadata: Metadata,
    /// The newest term and commit index. Every later segment begins with them.
    state: Option<(Term, LogIndex)>,
    /// The newest segment, and its path.
    file: Box<dyn VfsFile>,
    path: PathBuf,
    /// Bytes written to the newest segment so far.
    written_bytes: u64,
    /// Records not yet written to the file.
    buffer: Vec<u8>,
    /// The running CRC over all record data, carried across segments.
    checksum: u32,
    /// Number of segments.
    segments: u64,
}

impl SegmentWriter {
    /// Creates `dir` and the first segment. `metadata` holds the member and cluster ids.
    ///
    /// # Errors
    /// When an I/O operation fails.
    pub(crate) fn create(
        fs: &Arc<dyn Fs>,
        dir: &Path,
        metadata: Metadata,
    ) -> Result<SegmentWriter, StoreError> {
        fs.create_dir(dir).map_err(io_error("create", dir))?;
        let (sequence, first) = (0, 0);
        let (file, path) = create_segment(fs.as_ref(), dir, sequence, first)?;
        let mut writer = SegmentWriter {
            fs: Arc::clone(fs),
            dir: dir.to_owned(),
            metadata,
            state: None,
            file,
            path,
            written_bytes: 0,
            buffer: Vec::with_capacity(WRITE_BYTES * 2),
            checksum: 0,
            segments: 1,
        };
        writer.begin_segment();
        // The log begins after a snapshot with index 0 and term 0.
        writer.put_record(SNAPSHOT, &encode_numbers(&[0, 0]));
        Ok(writer)
    }

    /// Appends an entry. If the segment is full, a new one begins with this entry.
    ///
    /// # Errors
    /// When an I/O operation fails.
    pub(crate) fn entry(&mut self, entry: &Entry) -> Result<(), StoreError> {
        if self.written_bytes + self.buffer.len() as u64 >= SEGMENT_BYTES {
            self.write_and_sync()?;
            let (sequence, first) = (self.segments, entry.index.0);
            (self.file, self.path) = create_segment(self.fs.as_ref(), &self.dir, sequence, first)?;
            (self.written_bytes, self.segments) = (0, sequence + 1);
            self.begin_segment();
        }
        let code = u64::from(entry.kind_code.unwrap_or_default());
        let mut data = encode_numbers(&[code, entry.term.0, entry.index.0]);
        if let Some(payload) = &entry.payload {
            put_bytes_header(&mut data, ENTRY_PAYLOAD_FIELD, payload.len() as u64);
            data.extend_from_slice(payload);
        }
        self.put_record(ENTRY, &data);
        self.write_if_full()
    }

    /// Appends a `HardState` record with this term and commit index, and no vote (0).
    ///
    /// # Errors
    /// When an I/O operation fails.
    pub(crate) fn state(&mut self, term: Term, commit: LogIndex) -> Result<(), StoreError> {
        self.state = Some((term, commit));
        self.put_record(STATE, &encode_numbers(&[term.0, 0, commit.0]));
        self.write_if_full()
    }

    /// Writes any buffered records and syncs the log.
    ///
    /// # Errors
    /// When an I/O operation fails.
    pub(crate) fn finish(mut self) -> Result<(), StoreError> {
        self.write_and_sync()?;
        Ok(self.fs.sync_dir(&self.dir).map_err(io_error("sync", &self.dir))?)
    }

    fn begin_segment(&mut self) {
        put_frame(&mut self.buffer, CHECKSUM, self.checksum, None);
        self.put_record(METADATA, &encode_numbers(&[self.metadata.node, self.metadata.cluster]));
        if let Some((term, commit)) = self.state {
            self.put_record(STATE, &encode_numbers(&[term.0, 0, commit.0]));
        }
    }

    fn put_record(&mut self, kind: u64, data: &[u8]) {
        self.checksum = crc32c_resumed(self.checksum, data);
        put_frame(&mut self.buffer, kind, self.checksum, Some(data));
    }

    fn write_if_full(&mut self) -> Result<(), StoreError> {
        if self.buffer.len() >= WRITE_BYTES { self.write() } else { Ok(()) }
    }

    fn write(&mut self) -> Result<(), StoreError> {
        self.file
            .write_at(self.written_bytes, &self.buffer)
            .map_err(io_error("write", &self.path))?;
        self.written_bytes += self.buffer.len() as u64;
        self.buffer.clear();
        Ok(())
    }

    fn write_and_sync(&mut self) -> Result<(), StoreError> {
        self.write()?;
        Ok(self.file.sync().map_err(io_error("sync", &self.path))?)
    }
}

fn create_segment(
    fs: &dyn Fs,
    dir: &Path,
    sequence: u64,
    first: u64,
) -> Result<(Box<dyn VfsFile>, PathBuf), StoreError> {
    let path = dir.join(format!("{sequence:016x}-{first:016x}.wal"));
    let file = fs.open(&path, OpenMode::CreateNew).map_err(io_error("create", &path))?;
    Ok((file, path))
}

/// Encodes `numbers` as protobuf fields 1, 2 and so on. Zeros are written explicitly, as they are
/// by etcd up to version 3.6.
fn encode_numbers(numbers: &[u64]) -> Vec<u8> {
    let mut message = Vec::new();
    for (field, number) in (1u64..).zip(numbers) {
        put_varint(&mut message, field << 3);
        put_varint(&mut message, *number);
    }
    message
}

/// Appends the tag and length of a protobuf `bytes` field.
fn put_bytes_header(out: &mut Vec<u8>, field: u64, len: u64) {
    // The lowest three bits are the wire type: 2 for bytes, and 0 for a number.
    put_varint(out, field << 3 | 2);
    put_varint(out, len);
}

/// Appends a frame: an 8-byte length word, the record, and padding to a multiple of eight bytes. If
/// there is padding, the top byte of the length word is 0x80 plus the padding length.
fn put_frame(out: &mut Vec<u8>, kind: u64, checksum: u32, data: Option<&[u8]>) {
    let mut record = encode_numbers(&[kind, checksum.into()]);
    let data_bytes = data.map_or(0, |data| data.len() as u64);
    if data.is_some() {
        put_bytes_header(&mut record, RECORD_DATA_FIELD, data_bytes);
    }
    let len = record.len() as u64 + data_bytes;
    let padding = len.wrapping_neg() % 8;
    let flags = if padding > 0 { (0x80 | padding) << 56 } else { 0 };
    out.extend_from_slice(&(len | flags).to_le_bytes());
    out.extend_from_slice(&record);
    out.extend_from_slice(data.unwrap_or_default());
    out.resize(out.len().next_multiple_of(8), 0);
}

#[cfg(test)]
mod tests {
    use super::*;
    use raftlog_model::{EntryExtra, EntryKind, GroupId, IndexRange, SharedBytes};
    use raftlog_store::etcd_wal::{EtcdWalStore, segment_paths};
    use raftlog_store::{LogSource, Store, unwatched};
    use raftlog_vfs::os::OsFs;

    #[test]
    fn the_written_log_reads_back_as_an_etcd_wal() {
        let dir = tempfile::tempdir().expect("a directory");
        let wal = dir.path().join("wal");
        let fs: Arc<dyn Fs> = Arc::new(OsFs);
        let metadata = Metadata { node: 17, cluster: 34 };
        let mut writer = SegmentWriter::create(&fs, &wal, metadata).expect("created");
        let payload = SharedBytes::from(vec![7; 1 << 20]);
        for index in 1..=70 {
            let entry = Entry {
                index: LogIndex(index),
                term: Term(2),
                kind: EntryKind::Command,
                kind_code: Some(0),
                payload: Some(payload.clone()),
                extra: EntryExtra::default(),
            };
            writer.entry(&entry).expect("written");
        }
        writer.state(Term(2), LogIndex(70)).expect("written");
        writer.finish().expect("synced");
        let (alone, lock) = (false, None);
        let store = EtcdWalStore::open(&fs, &wal, alone, lock, &mut unwatched).expect("opened");
        assert_eq!(store.opening_findings(), []);
        let entries = store.entries(&GroupId::Unnamed, IndexRange::ALL).expect("the group");
        let found: Vec<u64> = entries.map(|one| one.expect("sound").entry.index.0).collect();
        assert_eq!(found, (1..=70).collect::<Vec<_>>());
        let names = segment_paths(&OsFs, &wal).expect("listed");
        let names: Vec<_> = names.iter().map(|(name, _)| (name.sequence, name.index)).collect();
        assert_eq!(names, [(0, 0), (1, 63)], "entry 63 is the first after 64,000,000 bytes");
    }
}
