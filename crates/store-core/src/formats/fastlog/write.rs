//! Writes a new FastLog directory. The FastLog engine encodes the entries and writes the files.

use std::sync::Arc;
use std::time::Duration;

use crate::api::{EntryBatch, Profile, StoreError, io_error};
use crate::formats::fastlog::{PROFILE, store_error};
use crate::formats::redb::described::own_records::{as_stored, has_own_records};
use crate::new_store::{LogSink, PartialTarget, Sealed, Target};
use raftlog_fastlog::{BulkWriter, Error, Options};
use raftlog_model::{AsEntryRef, Durability, Entry, EntryRef, GroupId, LogState};
use raftlog_vfs::{Fs, Vfs};

/// A FastLog directory that is being written under its temporary name.
pub struct FastLogSink {
    writer: BulkWriter,
    /// The group that was begun most recently.
    group: Option<GroupId>,
    /// Whether that group has the application's own records, so that no other may follow.
    has_own_records: bool,
    partial: PartialTarget,
}

impl FastLogSink {
    /// Creates a store that opens at the level `durability` unless the application sets one; `None`
    /// means level 1. The sink's own writes are synced at every level.
    ///
    /// # Errors
    /// When the directory or its files cannot be created.
    pub fn create(
        target: Target,
        durability: Option<Durability>,
    ) -> Result<FastLogSink, StoreError> {
        let partial = PartialTarget::directory(target)?;
        let fs = partial.target().fs();
        let path = partial.path();
        // The modification time of the new directory serves as the current time, so the sink needs
        // no clock.
        let created = fs.metadata(path).map_err(io_error("access", path))?;
        let now_unix_ms = u64::try_from(created.modified_unix_ns / 1_000_000).unwrap_or_default();
        let options = Options { level: durability, ..Options::default() };
        let vfs: Arc<dyn Vfs> = Arc::<dyn Fs>::clone(fs);
        let writer = BulkWriter::create(vfs, path, &options, Duration::from_millis(now_unix_ms));
        let writer = writer.map_err(|error| store_error(partial.target().path(), error))?;
        Ok(FastLogSink { writer, group: None, has_own_records: false, partial })
    }

    fn append_all<'e>(
        &mut self,
        entries: impl Iterator<Item = EntryRef<'e>>,
    ) -> Result<(), StoreError> {
        if self.group.is_none() {
            return Err(self.refused("entries before any group"));
        }
        self.writer.append_borrowed(&Vec::from_iter(entries)).map_err(|error| self.error(error))
    }

    fn error(&self, error: Error) -> StoreError {
        store_error(self.partial.target().path(), error)
    }

    fn refused(&self, what: &str) -> StoreError {
        self.refused_for(what, "give groups in ascending order, each before its entries")
    }

    fn refused_for(&self, what: &str, next_step: &str) -> StoreError {
        StoreError::Refused {
            path: self.partial.target().path().to_owned(),
            what: what.to_owned(),
            next_step: next_step.to_owned(),
        }
    }
}

impl LogSink for FastLogSink {
    fn profile(&self) -> &'static Profile {
        &PROFILE
    }

    fn begin_group(&mut self, group: &GroupId, state: &LogState) -> Result<(), StoreError> {
        if self.group.as_ref().is_some_and(|previous| previous >= group) {
            return Err(self.refused("groups are not in ascending order"));
        }
        let has_own_records = has_own_records(state);
        let is_only_group = self.group.is_none() && *group == GroupId::Unnamed;
        if self.has_own_records || (has_own_records && !is_only_group) {
            let what = "a log with the application's own records cannot be a group of another log";
            return Err(self.refused_for(what, "convert that log alone"));
        }
        let stored = as_stored(state).map_err(|what| {
            self.refused_for(what, "let this node rejoin its cluster, or restore a backup of it")
        })?;
        self.group = Some(group.clone());
        self.has_own_records = has_own_records;
        self.writer.begin_group(group, &stored).map_err(|error| self.error(error))
    }

    fn append(&mut self, batch: &[Entry]) -> Result<(), StoreError> {
        self.append_all(batch.iter().map(Entry::as_entry_ref))
    }

    fn append_batch(&mut self, batch: &EntryBatch) -> Result<(), StoreError> {
        self.append_all(batch.entries())
    }

    fn seal(self: Box<Self>) -> Result<Sealed, StoreError> {
        let FastLogSink { writer, partial, .. } = *self;
        let sealed = writer.seal();
        let report = sealed.map_err(|error| store_error(partial.target().path(), error))?;
        partial.seal(report.files, report.bytes)
    }
}
