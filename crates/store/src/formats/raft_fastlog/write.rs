//! Writes a raft-fastlog file: first the keys, then the entries in index order.
//!
//! When a server restarts, raft-fastlog can bring back entries that its file records as deleted.
//! That cannot happen with the file as it is written here, because it contains no deletions.

use crate::api::{Profile, StoreError, io_error};
use crate::codec::stable_to_store;
use crate::formats::raft_fastlog::format::{
    DATA_BYTES_MAX, ENTRY_TYPE_COUNT, put_entries_head, put_entry_head, put_set,
};
use crate::formats::raft_fastlog::recognise::PLAUSIBLE_INDEX_OR_TERM_END;
use crate::formats::raft_fastlog::{ORDER, PROFILE};
use crate::target::{LogSink, PartialTarget, Sealed, Target};
use raftlog_model::{Code, Entry, FaultKind, Finding, GroupId, IoError, LogIndex, LogState};
use raftlog_vfs::VfsFile;

/// Maximum number of entries in a record.
const RECORD_ENTRIES: usize = 1_000;
/// The buffer is flushed when it reaches this size.
const WRITE_BYTES: usize = 1 << 20;
/// Data of at least this size is written directly, without copying it into the buffer.
const DIRECT_BYTES: usize = 256 << 10;

/// A raft-fastlog file that is being written.
pub(crate) struct RaftFastlogSink {
    partial: PartialTarget,
    file: Box<dyn VfsFile>,
    /// Buffered bytes, to be written at file offset `at`.
    bytes: Vec<u8>,
    at: u64,
    has_group: bool,
    /// Index of the entry that was added last.
    last_index: Option<LogIndex>,
}

impl RaftFastlogSink {
    /// Creates an empty file under the target's temporary name.
    ///
    /// # Errors
    /// When the file cannot be created.
    pub(crate) fn create(target: Target) -> Result<RaftFastlogSink, StoreError> {
        let (partial, file) = PartialTarget::file(target)?;
        let bytes = Vec::with_capacity(WRITE_BYTES + DIRECT_BYTES);
        Ok(RaftFastlogSink { partial, file, bytes, at: 0, has_group: false, last_index: None })
    }

    fn write_error(&self, source: std::io::Error) -> StoreError {
        IoError::new("write", self.partial.path(), source).at(self.at).into()
    }

    fn flush(&mut self) -> Result<(), StoreError> {
        let len = self.bytes.len() as u64;
        self.file.write_at(self.at, &self.bytes).map_err(|error| self.write_error(error))?;
        self.file.write_out(self.at, len);
        self.at += len;
        self.bytes.clear();
        Ok(())
    }

    fn flush_when_full(&mut self) -> Result<(), StoreError> {
        if self.bytes.len() >= WRITE_BYTES { self.flush() } else { Ok(()) }
    }

    fn add_entry(&mut self, entry: &Entry) -> Result<(), StoreError> {
        let data = entry.payload_bytes();
        let invalid = |kind| {
            let fault =
                Finding::new(Code::UNDECODABLE, kind).at_index(entry.index).at_term(entry.term);
            StoreError::from(fault.in_group(&GroupId::Unnamed))
        };
        if data.len() as u64 > DATA_BYTES_MAX {
            let (value, limit) = (data.len() as u64, DATA_BYTES_MAX);
            return Err(invalid(FaultKind::Bounds { what: "size of an entry", value, limit }));
        }
        put_entry_head(&mut self.bytes, entry).map_err(invalid)?;
        if data.len() < DIRECT_BYTES {
            self.bytes.extend_from_slice(data);
            return self.flush_when_full();
        }
        self.flush()?;
        self.file.write_at(self.at, data).map_err(|error| self.write_error(error))?;
        self.file.write_out(self.at, data.len() as u64);
        self.at += data.len() as u64;
        Ok(())
    }

    fn add_record(&mut self, entries: &[Entry]) -> Result<(), StoreError> {
        for entry in entries {
            if entry.index.0 < PROFILE.index_min {
                return Err(self
                    .partial
                    .refused(format!("this format cannot hold index {}", entry.index)));
            }
            if self.last_index.is_some_and(|last| last >= entry.index) {
                return Err(self
                    .partial
                    .refused(format!("indexes are not in ascending order at {}", entry.index)));
            }
            self.last_index = Some(entry.index);
        }
        let is_unusual = |entry: &Entry| {
            entry.index.0.max(entry.term.0) >= PLAUSIBLE_INDEX_OR_TERM_END
                || entry.kind_code.is_some_and(|code| code >= ENTRY_TYPE_COUNT)
        };
        if self.at == 0 && self.bytes.is_empty() && entries.first().is_some_and(is_unusual) {
            // As in `seal`: without this record, the file could not be recognised.
            put_entries_head(&mut self.bytes, 0);
        }
        put_entries_head(&mut self.bytes, entries.len() as u64);
        entries.iter().try_for_each(|entry| self.add_entry(entry))
    }
}

impl LogSink for RaftFastlogSink {
    fn profile(&self) -> &'static Profile {
        &PROFILE
    }

    fn begin_group(&mut self, group: &GroupId, state: &LogState) -> Result<(), StoreError> {
        if self.has_group || *group != GroupId::Unnamed {
            return Err(self
                .partial
                .refused("the target can hold only one group, without a name".to_owned()));
        }
        self.has_group = true;
        let rows = stable_to_store(&state.stable, &state.hard, ORDER);
        for (key, value) in rows {
            put_set(&mut self.bytes, &key, &value);
            self.flush_when_full()?;
        }
        Ok(())
    }

    fn append(&mut self, batch: &[Entry]) -> Result<(), StoreError> {
        if !self.has_group {
            return Err(self.partial.refused("entries before any group".to_owned()));
        }
        batch.chunks(RECORD_ENTRIES).try_for_each(|entries| self.add_record(entries))
    }

    fn seal(mut self: Box<Self>) -> Result<Sealed, StoreError> {
        if self.at == 0 && self.bytes.is_empty() {
            // An empty file could not be recognised as raft-fastlog, so write a record with no
            // entries. raft-fastlog itself accepts such a record.
            put_entries_head(&mut self.bytes, 0);
        }
        self.flush()?;
        self.file.sync().map_err(io_error("sync", self.partial.path()))?;
        self.partial.seal(1, self.at)
    }
}
