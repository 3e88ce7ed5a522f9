//! The types and the state machine for openraft 0.9: a map in memory, with its snapshot on the disk.

use std::collections::BTreeMap;
use std::io::Cursor;
use std::sync::Arc;

use anyhow::Result;
use openraft9::storage::RaftStateMachine;
use openraft9::{AnyError, BasicNode, Entry, EntryPayload, LogIdOptionExt};
use openraft9::{RaftSnapshotBuilder, Snapshot, StorageIOError};
use raftlog_vfs::sim::SimFs;
use serde::{Deserialize, Serialize};
use tokio::sync::Mutex;

use super::snapshot_file;
use crate::types::Put;

openraft9::declare_raft_types!(pub Types: D = Put, R = ());

type LogId = openraft9::LogId<u64>;
type Membership = openraft9::StoredMembership<u64, BasicNode>;
type SnapshotMeta = openraft9::SnapshotMeta<u64, BasicNode>;
type StorageError = openraft9::StorageError<u64>;

fn failed(error: impl ToString) -> StorageError {
    StorageIOError::write_state_machine(AnyError::error(error.to_string())).into()
}

#[derive(Default, Serialize, Deserialize)]
struct State {
    applied: Option<LogId>,
    membership: Membership,
    values: BTreeMap<String, String>,
}

impl State {
    fn load(disk: &SimFs) -> Result<Option<State>> {
        Ok(snapshot_file::load(disk)?.as_deref().map(postcard::from_bytes).transpose()?)
    }

    fn to_snapshot(&self) -> Result<Snapshot<Types>> {
        let meta = SnapshotMeta {
            last_log_id: self.applied,
            last_membership: self.membership.clone(),
            snapshot_id: self.applied.next_index().to_string(),
        };
        Ok(Snapshot { meta, snapshot: Box::new(Cursor::new(postcard::to_vec(self)?)) })
    }
}

#[derive(Clone)]
pub struct Machine {
    state: Arc<Mutex<State>>,
    disk: SimFs,
}

impl Machine {
    pub fn open(disk: SimFs) -> Result<Machine> {
        Ok(Machine { state: Arc::new(Mutex::new(State::load(&disk)?.unwrap_or_default())), disk })
    }

    pub async fn value(&self, key: &str) -> Option<String> {
        self.state.lock().await.values.get(key).cloned()
    }
}

impl RaftSnapshotBuilder<Types> for Machine {
    async fn build_snapshot(&mut self) -> Result<Snapshot<Types>, StorageError> {
        let state = self.state.lock().await;
        let snapshot = state.to_snapshot().map_err(failed)?;
        snapshot_file::save(&self.disk, snapshot.snapshot.get_ref()).map_err(failed)?;
        Ok(snapshot)
    }
}

impl RaftStateMachine<Types> for Machine {
    type SnapshotBuilder = Machine;

    async fn applied_state(&mut self) -> Result<(Option<LogId>, Membership), StorageError> {
        let state = self.state.lock().await;
        Ok((state.applied, state.membership.clone()))
    }

    async fn apply<I>(&mut self, entries: I) -> Result<Vec<()>, StorageError>
    where
        I: IntoIterator<Item = Entry<Types>> + Send,
    {
        let mut state = self.state.lock().await;
        let apply = |entry: Entry<Types>| {
            state.applied = Some(entry.log_id);
            match entry.payload {
                EntryPayload::Blank => {}
                EntryPayload::Normal(put) => _ = state.values.insert(put.key, put.value),
                EntryPayload::Membership(members) => {
                    state.membership = Membership::new(Some(entry.log_id), members);
                }
            }
        };
        Ok(entries.into_iter().map(apply).collect())
    }

    async fn get_snapshot_builder(&mut self) -> Machine {
        self.clone()
    }

    async fn begin_receiving_snapshot(&mut self) -> Result<Box<Cursor<Vec<u8>>>, StorageError> {
        Ok(Box::default())
    }

    async fn install_snapshot(
        &mut self,
        _: &SnapshotMeta,
        bytes: Box<Cursor<Vec<u8>>>,
    ) -> Result<(), StorageError> {
        let mut state = self.state.lock().await;
        *state = postcard::from_bytes(bytes.get_ref()).map_err(failed)?;
        snapshot_file::save(&self.disk, bytes.get_ref()).map_err(failed)
    }

    async fn get_current_snapshot(&mut self) -> Result<Option<Snapshot<Types>>, StorageError> {
        let saved = State::load(&self.disk).map_err(failed)?;
        saved.as_ref().map(State::to_snapshot).transpose().map_err(failed)
    }
}
