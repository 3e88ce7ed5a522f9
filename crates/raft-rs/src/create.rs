//! Creates a group together with its first state: a snapshot after a split, or a HardState.

use raft::eraftpb::{HardState, Snapshot};

use crate::{Error, Groups, LogStore, Persisting};
use raftlog_fastlog::policy::Ack;

/// Creates a group together with its first snapshot. [`Groups`] implements this trait.
pub trait CreateWithSnapshot {
    /// Like [`Groups::create`] followed by [`LogStore::apply_snapshot`], but atomic: a crash leaves either
    /// no group, or the group with its snapshot, its ConfState and its HardState. The HardState has the
    /// snapshot's term, its index as the commit index, and no vote. The snapshot needs no data.
    ///
    /// # Errors
    /// As [`Groups::create`], and if the snapshot has the index 0. No group is created then.
    fn create_with_snapshot(&self, name: &str, snapshot: &Snapshot) -> Result<LogStore, Error> {
        let (store, creation) = self.submit_create_with_snapshot(name, snapshot)?;
        creation.wait()?;
        Ok(store)
    }

    /// Like [`CreateWithSnapshot::create_with_snapshot`], but does not wait for the disk, so that many
    /// groups can share a sync. The group can be used at once.
    ///
    /// # Errors
    /// As [`CreateWithSnapshot::create_with_snapshot`].
    fn submit_create_with_snapshot(
        &self,
        name: &str,
        snapshot: &Snapshot,
    ) -> Result<(LogStore, Persisting), Error>;
}

impl CreateWithSnapshot for Groups<LogStore> {
    fn submit_create_with_snapshot(
        &self,
        name: &str,
        snapshot: &Snapshot,
    ) -> Result<(LogStore, Persisting), Error> {
        self.submit_create_with(name, |store, batch| store.add_applied_snapshot(batch, snapshot))
    }
}

/// Creates a group together with its HardState. [`Groups`] implements this trait.
pub trait CreateWithHardState {
    /// Like [`Groups::create`] followed by [`LogStore::set_hardstate`], but atomic: a crash leaves either no
    /// group, or the group with its term and vote. A replica that returns to this node needs that.
    ///
    /// # Errors
    /// As [`Groups::create`].
    fn create_with_hard_state(&self, name: &str, hard: &HardState) -> Result<LogStore, Error> {
        let (store, creation) = self.submit_create_with_hard_state(name, hard)?;
        creation.wait()?;
        Ok(store)
    }

    /// Like [`CreateWithHardState::create_with_hard_state`], but does not wait for the disk, so that many
    /// groups can share a sync. The group can be used at once.
    ///
    /// # Errors
    /// As [`Groups::create`].
    fn submit_create_with_hard_state(
        &self,
        name: &str,
        hard: &HardState,
    ) -> Result<(LogStore, Persisting), Error>;
}

impl CreateWithHardState for Groups<LogStore> {
    fn submit_create_with_hard_state(
        &self,
        name: &str,
        hard: &HardState,
    ) -> Result<(LogStore, Persisting), Error> {
        self.submit_create_with(name, |store, batch| {
            store.add_hard_state(batch, hard)?;
            Ok(Ack::Durable)
        })
    }
}
