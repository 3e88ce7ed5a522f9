//! The state machine: a map in memory. A restart loads the last snapshot and replays the log.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{Cursor, ErrorKind, Write};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use anyhow::Result;
use openraft::storage::RaftStateMachine;
use openraft::{BasicNode, EntryPayload, LogIdOptionExt, RaftSnapshotBuilder, Snapshot};
use serde::{Deserialize, Serialize};
use tokio::sync::Mutex;
use tokio::task::block_in_place;

use crate::types::{Entry, LogId, StorageError, Types, read_failed, write_failed};

type Membership = openraft::StoredMembership<u64, BasicNode>;
type SnapshotMeta = openraft::SnapshotMeta<u64, BasicNode>;

#[derive(Clone, Default, Serialize, Deserialize)]
pub struct State {
    pub applied: Option<LogId>,
    membership: Membership,
    pub values: BTreeMap<String, String>,
}

impl State {
    fn to_snapshot(&self) -> Result<Snapshot<Types>> {
        let meta = SnapshotMeta {
            last_log_id: self.applied,
            last_membership: self.membership.clone(),
            snapshot_id: self.applied.next_index().to_string(),
        };
        Ok(Snapshot { meta, snapshot: Box::new(Cursor::new(postcard::to_vec(self)?)) })
    }
}

/// Makes the bytes of a snapshot durable.
type Keep = dyn Fn(&[u8]) -> std::io::Result<()> + Send + Sync;

/// The default keeps its snapshots in memory only.
#[derive(Clone, Default)]
pub struct Machine {
    pub state: Arc<Mutex<State>>,
    /// How many snapshots came from a leader since the start.
    pub installed: Arc<Mutex<u64>>,
    saved: Arc<Mutex<Option<State>>>,
    keep: Option<Arc<Keep>>,
}

impl Machine {
    pub fn open(file: PathBuf) -> Result<Machine> {
        let saved = match fs::read(&file) {
            Ok(bytes) => Some(bytes),
            Err(error) if error.kind() == ErrorKind::NotFound => None,
            Err(error) => return Err(error.into()),
        };
        Machine::restore(saved, Arc::new(move |bytes| replace(&file, bytes)))
    }

    /// Starts from the snapshot that `keep` got last.
    pub fn restore(saved: Option<Vec<u8>>, keep: Arc<Keep>) -> Result<Machine> {
        let saved: Option<State> = saved.as_deref().map(postcard::from_bytes).transpose()?;
        Ok(Machine {
            state: Arc::new(Mutex::new(saved.clone().unwrap_or_default())),
            installed: Arc::default(),
            saved: Arc::new(Mutex::new(saved)),
            keep: Some(keep),
        })
    }

    /// Makes a snapshot durable, since openraft purges the log behind it.
    async fn save(&self, state: State) -> Result<Snapshot<Types>> {
        let snapshot = state.to_snapshot()?;
        let mut saved = self.saved.lock().await;
        // A snapshot from the leader can overtake one that is being built.
        if saved.as_ref().is_none_or(|saved| saved.applied < state.applied) {
            if let Some(keep) = &self.keep {
                block_in_place(|| keep(snapshot.snapshot.get_ref()))?;
            }
            *saved = Some(state);
        }
        Ok(snapshot)
    }
}

fn replace(path: &Path, bytes: &[u8]) -> std::io::Result<()> {
    let temporary = path.with_extension("new");
    let mut file = File::create(&temporary)?;
    file.write_all(bytes)?;
    file.sync_all()?;
    fs::rename(&temporary, path)?;
    File::open(path.with_file_name("."))?.sync_all()
}

impl RaftSnapshotBuilder<Types> for Machine {
    async fn build_snapshot(&mut self) -> Result<Snapshot<Types>, StorageError> {
        let state = self.state.lock().await.clone();
        self.save(state).await.map_err(write_failed)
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
        I: IntoIterator<Item = Entry> + Send,
    {
        let mut state = self.state.lock().await;
        let apply = |entry: Entry| {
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
        let state: State = postcard::from_bytes(bytes.get_ref()).map_err(read_failed)?;
        self.save(state.clone()).await.map_err(write_failed)?;
        *self.installed.lock().await += 1;
        *self.state.lock().await = state;
        Ok(())
    }

    async fn get_current_snapshot(&mut self) -> Result<Option<Snapshot<Types>>, StorageError> {
        self.saved.lock().await.as_ref().map(State::to_snapshot).transpose().map_err(read_failed)
    }
}
