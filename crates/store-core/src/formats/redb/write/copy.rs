//! Begins a target as a copy of another redb file.
//!
//! Rows cannot be copied one by one, because only the program knows the order of keys whose type it
//! has defined. So the bytes of the file are copied, and redb deletes the tables that are not
//! wanted. Deleting a table and compacting a file need no types.

use std::io;
use std::sync::Arc;

use crate::api::{StoreError, io_error};
use crate::formats::redb::format::{GOD_BYTE_AT, HEADER_BYTES, SLOT_BYTES, SLOTS_AT};
use crate::formats::redb::other_tables::{Progress, RedbFile};
use crate::formats::redb::schemas::Schema;
use crate::formats::redb::tables::Table;
use crate::formats::redb::write::writer::{Writer, create_database};
use crate::formats::redb::write::{RedbSink, TargetTable};
use crate::new_store::{PartialTarget, Sealed, Target};

/// Bytes that are copied at once.
const COPY_BYTES: u64 = 1 << 20;
/// The flags of a file that was not closed, whose first slot is the primary one.
const RECOVERY_REQUIRED: u8 = 2;

impl RedbSink {
    /// Creates a copy of `source` under the target's temporary name, with only the `kept` tables.
    pub(in crate::formats::redb) fn in_copy_of(
        (source, kept): (&RedbFile, &[Table]),
        target: Target,
        schema: &'static Schema,
        progress: &mut Progress<'_>,
    ) -> Result<RedbSink, StoreError> {
        let release = source.format();
        let mut sink = RedbSink::unopened(PartialTarget::file(target)?, (schema, release));
        sink.foreign = kept.iter().map(|table| table.name.clone()).collect();
        sink.copy_bytes(source, progress)?;
        let names = source.tables.iter().map(|table| table.name.clone());
        let unwanted: Vec<String> = names.filter(|name| !sink.foreign.contains(name)).collect();
        let opened = sink.file.watch(progress, || {
            let mut writer = create_database(release, Arc::clone(&sink.file))?;
            writer.delete(&unwanted)?;
            Ok(writer)
        });
        sink.take_writer(opened)?;
        Ok(sink)
    }

    fn copy_bytes(&self, source: &RedbFile, progress: &mut Progress<'_>) -> Result<(), StoreError> {
        let (mut bytes, mut offset) = (Vec::new(), 0);
        while offset < source.pages.size_bytes() {
            source.pages.read_into(&mut bytes, offset, COPY_BYTES)?;
            let header = if offset == 0 { require_recovery(&mut bytes, source) } else { Ok(()) };
            let written = header.and_then(|()| self.file.file().write_at(offset, &bytes));
            written.map_err(io_error("write", self.partial.path()))?;
            offset += bytes.len() as u64;
            if progress(bytes.len() as u64).is_break() {
                return Err(StoreError::Stopped);
            }
        }
        Ok(())
    }

    /// Takes the database back from watched work.
    fn take_writer(
        &mut self,
        result: Option<io::Result<Box<dyn Writer>>>,
    ) -> Result<(), StoreError> {
        self.writer = Some(result.ok_or(StoreError::Stopped)?.map_err(|error| self.failed(error))?);
        Ok(())
    }

    /// Begins a table of the state machine, which is created even if it stays empty.
    pub(in crate::formats::redb) fn begin_table(&mut self, table: &TargetTable) {
        self.transaction.begin_table(table.clone());
    }

    /// Adds a row of the state machine.
    pub(in crate::formats::redb) fn add_row(
        &mut self,
        table: &TargetTable,
        key: &[u8],
        value: &[u8],
    ) -> Result<(), StoreError> {
        if !self.shared.contains(&table.name) {
            self.shared.insert(table.name.clone());
        }
        self.transaction.continue_table(table);
        self.transaction.values.extend_from_slice(value);
        self.transaction.add_key(key);
        self.flush_if_full()
    }

    /// Frees the space of the deleted tables.
    pub(in crate::formats::redb) fn shrink(
        &mut self,
        progress: &mut Progress<'_>,
    ) -> Result<(), StoreError> {
        self.flush()?;
        if let Some(mut writer) = self.writer.take() {
            let shrunk = self.file.watch(progress, move || writer.shrink().map(|()| writer));
            self.take_writer(shrunk)?;
        }
        Ok(())
    }

    /// Completes a file that gets no log, and frees the space that the log took.
    pub(in crate::formats::redb) fn seal_without_log(
        mut self,
        progress: &mut Progress<'_>,
    ) -> Result<Sealed, StoreError> {
        self.shrink(progress)?;
        let (file_count, size_bytes) = (1, self.close()?);
        self.partial.seal(file_count, size_bytes)
    }
}

/// Changes the header so that both slots hold the commit that raftlog has checked, and the file
/// counts as not closed. redb then reads exactly that commit, and rebuilds its list of free pages,
/// which no checksum covers in format 2.
fn require_recovery(bytes: &mut [u8], source: &RedbFile) -> io::Result<()> {
    let header = bytes.first_chunk_mut::<HEADER_BYTES>().ok_or(io::ErrorKind::UnexpectedEof)?;
    let [first, second] = SLOTS_AT;
    let is_first = source.header.slots.first() == Some(&source.commit);
    let (from, to) = if is_first { (first, second) } else { (second, first) };
    header.copy_within(from..from + SLOT_BYTES, to);
    header[GOD_BYTE_AT] = RECOVERY_REQUIRED;
    Ok(())
}
