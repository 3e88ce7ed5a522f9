//! The second step of a migration: writes the groups of the source into the target, and keeps a digest
//! of each batch.

use std::time::Duration;

use raftlog_model::event::{EntryCount, Meter, Observer, Phase};
use raftlog_model::{GroupId, IndexRange};
use raftlog_store::ahead::for_each_batch;
use raftlog_store::target::{Sealed, Target};
use raftlog_store::{EntryBatch, LogSink, Store, StoreError};

use crate::copy::check_memory_to_encode;
use crate::migrate::digest::{BatchDigest, Hasher};
use crate::migrate::early_copy::EarlyCopy;
use crate::migrate::group::Group;
use crate::migrate::other_tables::Sharing;
use crate::migrate::prepare::index_count;
use crate::migrate::{Error, Task};

/// A log that is complete and synced, but still has its temporary name.
pub(super) struct Written {
    pub(super) log: Sealed,
    /// The digests of the source's batches, with one list for each group.
    pub(super) digests: Vec<Vec<BatchDigest>>,
    pub(super) elapsed: Duration,
}

/// Completes the early copy if the plan confirms it, and otherwise writes the target from the start.
pub(super) fn copy(
    task: Task<'_>,
    sharing: Option<&Sharing>,
    target: &Target,
    groups: &[Group],
    early_copy: EarlyCopy<'_>,
    observer: &mut dyn Observer,
) -> Result<Written, Error> {
    let copier = match early_copy.confirm(groups)? {
        Some(copier) => copier,
        None => {
            let started = task.clock.monotonic();
            let sink = match sharing {
                Some(sharing) => sharing.create_target(task, target.clone(), observer)?,
                None => task.maker.create(task.options, target.clone())?,
            };
            Copier::new(started, sink)
        }
    };
    let started = copier.started;
    let (log, digests) = copier.finish(task.source.store, groups, observer)?;
    Ok(Written { log, digests, elapsed: task.clock.monotonic().saturating_sub(started) })
}

/// A target that is being written. Dropping it removes the target.
pub(super) struct Copier {
    sink: Box<dyn LogSink>,
    /// The digests of each group that was begun.
    pub(super) digests: Vec<Vec<BatchDigest>>,
    hasher: Hasher,
    /// When the creation of the target began, by the monotonic clock.
    started: Duration,
}

impl Copier {
    pub(super) fn new(started: Duration, sink: Box<dyn LogSink>) -> Copier {
        Copier { sink, digests: Vec::new(), hasher: Hasher::default(), started }
    }

    pub(super) fn begin_group(&mut self, group: &Group) -> Result<(), StoreError> {
        self.digests.push(Vec::new());
        self.sink.begin_group(&group.written_as, &group.written_state())
    }

    /// Writes the next entries of the current group, which were [reduced](super::fit::Fit::reduce).
    /// Returns their digest, unless there are none.
    pub(super) fn append(
        &mut self,
        group: &Group,
        batch: &EntryBatch,
    ) -> Result<Option<BatchDigest>, StoreError> {
        let Some(digest) = self.hasher.digest(batch, &group.fit.entry_fields()) else {
            return Ok(None);
        };
        check_memory_to_encode(batch.content_bytes())?;
        self.sink.append_batch(batch).map_err(|error| with_group(error, &group.id))?;
        if let Some(digests) = self.digests.last_mut() {
            digests.push(digest);
        }
        Ok(Some(digest))
    }

    /// Copies the groups that were not begun yet, and completes the target. Returns it with the digests
    /// of all groups.
    fn finish(
        mut self,
        source: &dyn Store,
        groups: &[Group],
        observer: &mut dyn Observer,
    ) -> Result<(Sealed, Vec<Vec<BatchDigest>>), Error> {
        let mut meter = Meter::start(Phase::Copying, None, Some(index_count(groups)), observer)?;
        let mut report = |digest: &BatchDigest| {
            meter.entries(EntryCount(digest.entries), digest.payload_bytes, observer)
        };
        self.digests.iter().flatten().try_for_each(&mut report)?;
        for group in groups.iter().skip(self.digests.len()) {
            self.begin_group(group)?;
            for_each_batch(group.batches(source, IndexRange::ALL)?, |batch| {
                if let Some(error) = batch.take_error() {
                    return Err(Error::from(error));
                }
                if let Some(digest) = self.append(group, batch)? {
                    report(&digest)?;
                }
                Ok(())
            })?;
        }
        meter.finish(observer)?;
        Ok((self.sink.seal()?, self.digests))
    }
}

/// Tags a fault with the source's name for the group. In the target, the group may be unnamed.
fn with_group(error: StoreError, group: &GroupId) -> StoreError {
    match error {
        StoreError::Fault(fault) if fault.group.is_none() => fault.in_group(group).into(),
        other => other,
    }
}
