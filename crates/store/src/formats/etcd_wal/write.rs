//! Writes a new log for an etcd member, with the same records that etcd would write.

use std::path::{Path, PathBuf};

use crate::api::{StoreError, io_error};
use crate::formats::etcd_wal::format::{
    CHECKSUM, ENTRY, METADATA, Metadata, SEGMENT_BYTES, SEGMENT_SUFFIX, SNAPSHOT, STATE,
};
use raftlog_model::bytes::{Field, crc32c_resumed, fields, put_bytes, put_number};
use raftlog_model::{Entry, EntryKind, LogIndex, SnapshotNote, Term};
use raftlog_vfs::{Fs, OpenMode, VfsFile};

pub use crate::formats::etcd_wal::format::State;

const BUFFER_BYTES: usize = 1 << 20;

/// A message whose fields are these numbers, from field 1 on.
fn numbers(values: &[u64]) -> Vec<u8> {
    let mut message = Vec::new();
    (1..).zip(values).for_each(|(field, value)| put_number(&mut message, field, *value));
    message
}

/// A log that is being written.
pub struct WalWriter<'f> {
    fs: &'f dyn Fs,
    dir: PathBuf,
    metadata: Metadata,
    /// Its commit index is that of the whole log.
    state: State,
    sequence: u64,
    file: (PathBuf, Box<dyn VfsFile>),
    written_bytes: u64,
    unwritten: Vec<u8>,
    checksum: u32,
    last: u64,
}

impl<'f> WalWriter<'f> {
    /// Begins a log after the `snapshot` in the empty directory `dir`.
    ///
    /// # Errors
    /// When a file cannot be created.
    pub(crate) fn create(
        fs: &'f dyn Fs,
        dir: &Path,
        metadata: Metadata,
        state: State,
        snapshot: Option<&SnapshotNote>,
    ) -> Result<WalWriter<'f>, StoreError> {
        let (sequence, written_bytes, unwritten, checksum, last) = Default::default();
        let (file, dir) = (segment(fs, dir, 0, 0)?, dir.to_owned());
        let mut writer = WalWriter {
            fs,
            dir,
            metadata,
            state,
            sequence,
            file,
            written_bytes,
            unwritten,
            checksum,
            last,
        };
        writer.begin_segment();
        writer.record(SNAPSHOT, &numbers(&[0, 0]));
        if let Some(snapshot) = snapshot {
            let mut marker = numbers(&[snapshot.index.0, snapshot.term.0]);
            put_bytes(&mut marker, 3, &snapshot.note);
            writer.record(SNAPSHOT, &marker);
            writer.last = snapshot.index.0;
        }
        writer.save_state();
        Ok(writer)
    }

    /// # Errors
    /// When a file cannot be written.
    pub(crate) fn append(&mut self, entry: &Entry) -> Result<(), StoreError> {
        let code = match entry.kind {
            EntryKind::ConfChange => 1,
            EntryKind::ConfChangeV2 => 2,
            _ => entry.kind_code.unwrap_or_default().into(),
        };
        let mut data = numbers(&[code, entry.term.0, entry.index.0]);
        entry.payload.iter().for_each(|payload| put_bytes(&mut data, 4, payload));
        self.record(ENTRY, &data);
        self.last = entry.index.0;
        if self.written_bytes + self.unwritten.len() as u64 >= SEGMENT_BYTES {
            self.end_segment(0)?;
            self.sequence += 1;
            self.file = segment(self.fs, &self.dir, self.sequence, self.last + 1)?;
            self.written_bytes = 0;
            self.begin_segment();
            self.save_state();
        }
        if self.unwritten.len() >= BUFFER_BYTES { self.flush() } else { Ok(()) }
    }

    /// Completes and syncs the log.
    ///
    /// # Errors
    /// When a file cannot be written.
    pub(crate) fn finish(mut self) -> Result<(), StoreError> {
        self.end_segment(SEGMENT_BYTES)?;
        // This sync is not needed for safety: a repair and a rewind sync the directories of their targets.
        self.fs.sync_dir(&self.dir).map_err(io_error("sync", &self.dir))
    }

    fn begin_segment(&mut self) {
        self.record(CHECKSUM, &[]);
        self.record(METADATA, &numbers(&[self.metadata.node, self.metadata.cluster]));
    }

    fn end_segment(&mut self, reserved_bytes: u64) -> Result<(), StoreError> {
        self.save_state();
        self.flush()?;
        let (path, file) = &self.file;
        let sized = file.set_size(self.written_bytes.max(reserved_bytes));
        sized.and_then(|()| file.sync()).map_err(io_error("sync", path))
    }

    fn save_state(&mut self) {
        let State { term, vote, commit } = self.state;
        self.record(STATE, &numbers(&[term, vote, commit.min(self.last)]));
    }

    fn record(&mut self, kind: u64, data: &[u8]) {
        self.checksum = crc32c_resumed(self.checksum, data);
        let start = self.unwritten.len();
        self.unwritten.extend([0; 8]);
        put_number(&mut self.unwritten, 1, kind);
        put_number(&mut self.unwritten, 2, self.checksum.into());
        if kind != CHECKSUM {
            put_bytes(&mut self.unwritten, 3, data);
        }
        let len = (self.unwritten.len() - start - 8) as u64;
        let padding = len.wrapping_neg() & 7;
        let word = if padding == 0 { len } else { len | (0x80 | padding) << 56 };
        self.unwritten.splice(start..start + 8, word.to_le_bytes());
        self.unwritten.resize(self.unwritten.len().next_multiple_of(8), 0);
    }

    fn flush(&mut self) -> Result<(), StoreError> {
        let (path, file) = &self.file;
        file.write_at(self.written_bytes, &self.unwritten).map_err(io_error("write", path))?;
        self.written_bytes += self.unwritten.len() as u64;
        self.unwritten.clear();
        Ok(())
    }
}

fn segment(
    fs: &dyn Fs,
    dir: &Path,
    sequence: u64,
    index: u64,
) -> Result<(PathBuf, Box<dyn VfsFile>), StoreError> {
    let path = dir.join(format!("{sequence:016x}-{index:016x}{SEGMENT_SUFFIX}"));
    let file = fs.open(&path, OpenMode::CreateNew).map_err(io_error("create", &path))?;
    Ok((path, file))
}

/// What an entry does to one member.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum MemberChange {
    /// It adds a voter, or promotes a learner.
    Voter = 0,
    Remove = 1,
    Learner = 3,
}

impl MemberChange {
    /// The change in an entry, and the id of its member.
    pub(crate) fn of(entry: &Entry) -> Option<(MemberChange, u64)> {
        let number = |wanted| {
            fields(entry.payload_bytes()).map_while(Result::ok).find_map(|field| match field {
                (found, Field::Number(number)) if found == wanted => Some(number),
                _ => None,
            })
        };
        let all = [MemberChange::Voter, MemberChange::Remove, MemberChange::Learner];
        let change = all.into_iter().find(|it| *it as u64 == number(2).unwrap_or_default());
        change.zip(number(3)).filter(|_| entry.kind == EntryKind::ConfChange)
    }

    /// The entry that removes a member, as `--force-new-cluster` writes it, or promotes a learner.
    pub(crate) fn entry(self, member: u64, index: LogIndex, term: Term) -> Entry {
        let mut change = numbers(&[0, self as u64, member]);
        if self == MemberChange::Voter {
            put_bytes(&mut change, 4, format!("{{\"id\":{member},\"isPromote\":true}}").as_bytes());
        }
        Entry { kind: EntryKind::ConfChange, ..Entry::command(index, term, &change) }
    }
}
