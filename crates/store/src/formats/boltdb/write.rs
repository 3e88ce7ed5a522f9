//! Writes a hashicorp/raft-boltdb file, with the same keys and values that raft-boltdb would write.

use std::io;

use crate::api::{EntryBatch, Profile, StoreError, io_error};
use crate::codec::{ValueCodec, stable_to_store};
use crate::containers::bolt::{BucketValue, PAGE_BYTES_USUAL, Writer, key_length_error};
use crate::formats::boltdb::{CONF, LOGS, PROFILE};
use crate::target::{LogSink, PartialTarget, Sealed, Target};
use raftlog_model::{
    AsEntryRef, ByteOrder, Code, Entry, EntryRef, FaultKind, Finding, GroupId, IoError, LogIndex,
    LogState,
};

/// File mode, as raft-boltdb sets it.
const MODE: u32 = 0o600;

/// A BoltDB file that is being written.
pub(crate) struct BoltDbSink {
    partial: PartialTarget,
    writer: Writer,
    /// The complete bucket of stable keys (term, vote and others). `None` before the group begins.
    conf: Option<BucketValue>,
    /// The index of the previous entry.
    previous: Option<LogIndex>,
}

/// Why an entry was not written.
enum PutError {
    Io(io::Error),
    Entry(FaultKind),
}

impl From<io::Error> for PutError {
    fn from(error: io::Error) -> PutError {
        PutError::Io(error)
    }
}

impl BoltDbSink {
    /// Creates an empty file under the target's temporary name. `page_bytes` is the page size. If
    /// it is missing or not a power of two, the default is used.
    pub(crate) fn create(
        target: Target,
        page_bytes: Option<u64>,
    ) -> Result<BoltDbSink, StoreError> {
        let (partial, file) = PartialTarget::file(target)?;
        let (fs, path) = (partial.target().fs(), partial.path());
        let metadata = fs.metadata(path).map_err(io_error("access", path))?;
        fs.set_attributes(path, MODE, metadata.modified_unix_ns)
            .map_err(io_error("set the mode of", path))?;
        let page_bytes = page_bytes.filter(|bytes| bytes.is_power_of_two());
        let writer = Writer::new(file, page_bytes.unwrap_or(PAGE_BYTES_USUAL));
        Ok(BoltDbSink { partial, writer, conf: None, previous: None })
    }

    fn write_error(&self, source: io::Error) -> StoreError {
        IoError::new("write", self.partial.path(), source).into()
    }

    fn append_all<'e>(
        &mut self,
        entries: impl Iterator<Item = EntryRef<'e>>,
    ) -> Result<(), StoreError> {
        if self.conf.is_none() {
            return Err(self.partial.refused("entries before any group".to_owned()));
        }
        for entry in entries {
            if self.previous.is_some_and(|previous| previous >= entry.index) {
                return Err(self
                    .partial
                    .refused(format!("indexes are not in ascending order at {}", entry.index)));
            }
            self.put(&entry)?;
            self.previous = Some(entry.index);
        }
        Ok(())
    }

    fn put(&mut self, entry: &EntryRef<'_>) -> Result<(), StoreError> {
        let key = entry.index.0.to_be_bytes();
        let put = self.writer.put(&key, |out| {
            let start = out.len();
            ValueCodec::RaftLog.encode_borrowed(entry, out).map_err(PutError::Entry)?;
            let (value, limit) = ((out.len() - start) as u64, PROFILE.entry_bytes_max);
            let what = "size of an encoded entry";
            if value > limit {
                return Err(PutError::Entry(FaultKind::Bounds { what, value, limit }));
            }
            Ok(())
        });
        put.map_err(|error| match error {
            PutError::Io(error) => self.write_error(error),
            PutError::Entry(kind) => {
                let fault = Finding::new(Code::UNDECODABLE, kind).at_index(entry.index);
                fault.at_term(entry.term).in_group(&GroupId::Unnamed).into()
            }
        })
    }
}

impl LogSink for BoltDbSink {
    fn profile(&self) -> &'static Profile {
        &PROFILE
    }

    fn begin_group(&mut self, group: &GroupId, state: &LogState) -> Result<(), StoreError> {
        if self.conf.is_some() || *group != GroupId::Unnamed {
            return Err(self
                .partial
                .refused("the target can hold only one group, without a name".to_owned()));
        }
        let rows = stable_to_store(&state.stable, &state.hard, ByteOrder::Big);
        for (key, value) in rows {
            if let Some(what) = key_length_error(&key) {
                return Err(self.partial.refused(what));
            }
            let put = self.writer.put(&key, |out| {
                out.extend_from_slice(&value);
                Ok::<(), io::Error>(())
            });
            put.map_err(|error| self.write_error(error))?;
        }
        self.conf = Some(self.writer.end_bucket().map_err(|error| self.write_error(error))?);
        Ok(())
    }

    fn append(&mut self, batch: &[Entry]) -> Result<(), StoreError> {
        self.append_all(batch.iter().map(Entry::as_entry_ref))
    }

    fn append_batch(&mut self, batch: &EntryBatch) -> Result<(), StoreError> {
        self.append_all(batch.entries())
    }

    fn seal(mut self: Box<Self>) -> Result<Sealed, StoreError> {
        let conf = match self.conf.take() {
            Some(conf) => conf,
            None => self.writer.end_bucket().map_err(|error| self.write_error(error))?,
        };
        let logs = self.writer.end_bucket().map_err(|error| self.write_error(error))?;
        let buckets = vec![(CONF, conf), (LOGS, logs)];
        let size = self.writer.finish(buckets).map_err(|error| self.write_error(error))?;
        let files = 1;
        self.partial.seal(files, size)
    }
}
