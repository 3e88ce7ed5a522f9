//! Steps that `migrate` and `repair` share: writing entries into a target in batches, and comparing
//! the written target with the expected entries.

use raftlog_model::event::Stopped;
use raftlog_model::{Entry, EntryFields, GroupId, IoError};
use raftlog_store::target::Sealed;
use raftlog_store::{Entries, Located, LogSink, StoreError};
use raftlog_vfs::check_memory;

/// A batch is written when its payloads and extensions reach this many bytes.
const BATCH_BYTES: usize = 1 << 20;
/// A batch is written when it has this many entries, however small they are.
const BATCH_ENTRIES: usize = 4_096;

/// Writes entries into a target in batches. Payloads are shared with the buffers they were read
/// into, not copied.
pub(crate) struct BatchWriter {
    sink: Box<dyn LogSink>,
    batch: Vec<Entry>,
    bytes: usize,
}

impl BatchWriter {
    pub(crate) fn new(sink: Box<dyn LogSink>) -> BatchWriter {
        BatchWriter { sink, batch: Vec::new(), bytes: 0 }
    }

    /// Adds an entry to the current group of the sink.
    pub(crate) fn add(&mut self, entry: Entry) -> Result<(), StoreError> {
        self.bytes += entry.payload_bytes().len() + entry.extensions_bytes().len();
        self.batch.push(entry);
        if self.bytes >= BATCH_BYTES || self.batch.len() >= BATCH_ENTRIES {
            self.write_batch()?;
        }
        Ok(())
    }

    /// Writes the buffered entries. Call it before the next group and before [`Self::seal`].
    pub(crate) fn write_batch(&mut self) -> Result<(), StoreError> {
        if !self.batch.is_empty() {
            check_memory_to_encode(self.bytes)?;
            self.sink.append(&self.batch)?;
        }
        self.batch.clear();
        self.bytes = 0;
        Ok(())
    }

    pub(crate) fn sink(&mut self) -> &mut dyn LogSink {
        self.sink.as_mut()
    }

    pub(crate) fn seal(self) -> Result<Sealed, StoreError> {
        self.sink.seal()
    }
}

/// Checks that there is enough memory to give a sink entries with this many bytes.
pub(crate) fn check_memory_to_encode(bytes: usize) -> Result<(), StoreError> {
    // A sink encodes the batch, and may copy the result once more.
    let memory = check_memory(bytes.saturating_mul(2));
    Ok(memory.map_err(|error| IoError::new("encode", "an entry", error))?)
}

/// Why a written target is not published.
pub(crate) enum Rejection {
    /// The target does not have the expected contents. Holds a one-line description.
    Different(String),
    /// The comparison did not finish: the source or the disk failed, or the operator stopped it.
    Failed(StoreError),
}

impl From<StoreError> for Rejection {
    fn from(error: StoreError) -> Rejection {
        Rejection::Failed(error)
    }
}

impl From<Stopped> for Rejection {
    fn from(_: Stopped) -> Rejection {
        Rejection::Failed(StoreError::Stopped)
    }
}

impl Rejection {
    /// Classifies an error from reading the target back. An I/O error proves nothing about the
    /// target. Any other error means that the target was written incorrectly.
    pub(crate) fn of_target(error: StoreError) -> Rejection {
        match error {
            StoreError::Io(_) => Rejection::Failed(error),
            other => Rejection::Different(format!("it cannot be read: {other}")),
        }
    }

    /// Prefixes the description with the group's name, if the group has one.
    pub(crate) fn in_group(self, group: &GroupId) -> Rejection {
        match (self, group.name()) {
            (Rejection::Different(difference), Some(name)) => {
                Rejection::Different(format!("group {name:?}: {difference}"))
            }
            (rejection, _) => rejection,
        }
    }
}

/// Compares the written entries with the expected ones. After each equal entry, calls `on_equal` with
/// the size of its payload in bytes.
pub(crate) fn compare_entries(
    mut expected: impl Iterator<Item = Result<Located, StoreError>>,
    mut written: Entries<'_>,
    fields: &EntryFields,
    mut on_equal: impl FnMut(u64) -> Result<(), Stopped>,
) -> Result<(), Rejection> {
    let different = |difference| Err(Rejection::Different(difference));
    // Entries are large, so they are compared where the readers have put them.
    loop {
        let next = expected.next();
        let expected = match next {
            Some(Ok(Located { ref entry, .. })) => entry,
            Some(Err(error)) => return Err(error.into()),
            None => break,
        };
        let (index, next) = (expected.index, written.next());
        let found = match next {
            Some(Ok(Located { ref entry, .. })) => entry,
            Some(Err(error)) => return Err(Rejection::of_target(error)),
            None => return different(format!("entry {index} is missing")),
        };
        if found.index != index {
            return different(format!("found entry {} instead of entry {index}", found.index));
        }
        if let Some(field) = expected.difference(found, fields) {
            return different(format!("{field} of entry {index}"));
        }
        on_equal(expected.payload_bytes().len() as u64)?;
    }
    match written.next() {
        None => Ok(()),
        Some(read) => {
            let found = read.map_err(Rejection::of_target)?.entry;
            different(format!("entry {} is unexpected", found.index))
        }
    }
}
