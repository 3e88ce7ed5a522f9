//! Writes a copy of a log as a new store. This is faster than appending to a running log, because
//! the files are synced only once, at the end.

use std::collections::BTreeMap;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use crate::format::{FRAME_PAYLOAD_TARGET, GroupNo, Payload, REUSABLE_BYTES_MAX, count_fitting};
use crate::open::{Opened, Opener};
use crate::policy::Ack;
use crate::tail::{Accepted, Tail, check_size};
use crate::watermarks::OpNo;
use crate::writer::Writer;
use crate::{Error, Fill, Options, Refusal, Stepping};
use raftlog_model::{Entry, GroupId, LogIndex, LogState};
use raftlog_vfs::{Clock, Held, Vfs};

/// Writes a new store. The store is complete once [`BulkWriter::seal`] has returned.
pub struct BulkWriter {
    writer: Writer,
    /// The last batch, kept to reuse its buffer unless the buffer is very large.
    reusable_batch: Option<Accepted>,
    /// The current group; 0 before the first one.
    group: GroupNo,
    names: BTreeMap<GroupId, GroupNo>,
    /// The index before the next entry; `None` if the next entry may have any index.
    previous: Option<LogIndex>,
    /// Keeps other processes from opening the store.
    _lock: Box<dyn Held>,
}

/// The size of a store that was written.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct BulkReport {
    /// Number of files.
    pub files: u64,
    /// Total size of the files, in bytes.
    pub bytes: u64,
}

/// A clock that stands still. A [`BulkWriter`] only needs the time at which the store is created.
struct FixedClock(Duration);

impl Clock for FixedClock {
    fn monotonic(&self) -> Duration {
        Duration::ZERO
    }

    fn wall(&self) -> Duration {
        self.0
    }

    fn sleep(&self, _duration: Duration) {}
}

impl BulkWriter {
    /// Begins a store in `dir`, which must be missing or empty. The store records `options` as its
    /// defaults. `created` is the creation time, measured from the Unix epoch.
    ///
    /// # Errors
    /// `NotEmpty`, `Io`.
    pub fn create(
        vfs: Arc<dyn Vfs>,
        dir: &Path,
        options: &Options,
        created: Duration,
    ) -> Result<BulkWriter, Error> {
        let options =
            Options { fill: Fill::Never, spares: false, stepping: Stepping::Caller, ..*options };
        let clock = FixedClock(created);
        let opener = Opener { vfs, clock: &clock, dir, options: &options, bulk: true, meter: None };
        let Opened { writer, lock, .. } = opener.create()?;
        let (group, names) = (GroupNo(0), BTreeMap::new());
        Ok(BulkWriter { writer, reusable_batch: None, group, names, previous: None, _lock: lock })
    }

    /// Begins the next group, and writes its state.
    ///
    /// # Errors
    /// `Refused` if the group exists or the format cannot store something, `Io`.
    pub fn begin_group(&mut self, id: &GroupId, state: &LogState) -> Result<(), Error> {
        if let Some(&group) = self.names.get(id) {
            return Err(Refusal::GroupExists { group }.into());
        }
        let (group, mut payload) = (GroupNo(self.group.0.saturating_add(1)), Payload::default());
        payload.state(group, id, state, &state.stable)?;
        self.write(payload)?;
        self.names.insert(id.clone(), group);
        (self.group, self.previous) = (group, state.compacted.map(|compacted| compacted.index));
        Ok(())
    }

    /// Appends entries with consecutive indexes to the current group. Call
    /// [`BulkWriter::begin_group`] first.
    ///
    /// # Errors
    /// `Refused` for a gap in the indexes or an entry that is too large, `Io`. The entries
    /// before the refused one may have been written.
    pub fn append(&mut self, entries: &[Entry]) -> Result<(), Error> {
        if self.names.is_empty() {
            return Err(Refusal::UnknownGroup { group: self.group }.into());
        }
        let mut rest = entries;
        while !rest.is_empty() {
            let (now, later) = rest.split_at(count_fitting(rest, FRAME_PAYLOAD_TARGET));
            let mut previous = self.previous;
            for found in now.iter().map(|entry| entry.index) {
                if let Some(before) = previous.replace(found)
                    && before.next() != Some(found)
                {
                    return Err(Refusal::NotConsecutive { before, found }.into());
                }
            }
            let mut payload = Payload::default();
            payload.entries(self.group, now)?;
            self.write(payload)?;
            (self.previous, rest) = (previous, later);
        }
        Ok(())
    }

    fn write(&mut self, payload: Payload) -> Result<(), Error> {
        check_size(&payload)?;
        let (mut tail, syncs) = (Tail::of(&self.writer), &self.writer.syncs);
        // Nobody waits for this batch, so it needs no operation number.
        let batch = tail.add(payload, syncs, (OpNo(0), Ack::Written), self.reusable_batch.take());
        self.writer.write(Duration::ZERO, std::slice::from_ref(&batch), false).1?;
        self.reusable_batch =
            Some(batch).filter(|batch| batch.bytes.capacity() <= REUSABLE_BYTES_MAX);
        Ok(())
    }

    /// Syncs everything, the directory included, and marks the store as closed.
    ///
    /// # Errors
    /// `Io`, `Poisoned`.
    pub fn seal(mut self) -> Result<BulkReport, Error> {
        self.writer.seal(Duration::ZERO, true)?;
        // The count starts with the anchor, the small file that lists the segments in use. The loop
        // adds the segments.
        let mut report =
            BulkReport { files: 1, bytes: self.writer.syncs.with_anchor(|anchor| anchor.size())? };
        for number in self.writer.files.segments()? {
            report.files += 1;
            report.bytes += self.writer.files.segment(number)?.size()?;
        }
        Ok(report)
    }
}
