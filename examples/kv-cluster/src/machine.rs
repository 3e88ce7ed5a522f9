//! The state machine: a map in memory. A restart loads the last snapshot and replays the log.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, ErrorKind, Write};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use anyhow::Result;
use futures_util::{Stream, TryStreamExt};
use openraft::storage::{EntryResponder, RaftStateMachine};
use openraft::type_config::alias::{SnapshotMetaOf, SnapshotOf, StoredMembershipOf};
use openraft::{EntryPayload, RaftSnapshotBuilder};
use serde::{Deserialize, Serialize};
use tokio::sync::Mutex;
use tokio::task::block_in_place;

use crate::types::{LogId, Types};

type Membership = StoredMembershipOf<Types>;
type SnapshotMeta = SnapshotMetaOf<Types>;
pub type Snapshot = SnapshotOf<Types, State>;

#[derive(Clone, Default, Serialize, Deserialize)]
pub struct State {
    pub applied: Option<LogId>,
    membership: Membership,
    pub values: BTreeMap<String, String>,
}

impl State {
    pub fn into_snapshot(self) -> Snapshot {
        let meta =
            SnapshotMeta { last_log_id: self.applied, last_membership: self.membership.clone() };
        Snapshot { meta, snapshot: self }
    }
}

/// Makes the bytes of a snapshot durable.
type Keep = dyn Fn(&[u8]) -> io::Result<()> + Send + Sync;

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
    async fn save(&self, state: &State) -> io::Result<()> {
        let mut saved = self.saved.lock().await;
        // A snapshot from the leader can overtake one that is being built.
        if saved.as_ref().is_some_and(|saved| saved.applied >= state.applied) {
            return Ok(());
        }
        if let Some(keep) = &self.keep {
            let bytes = postcard::to_vec(state).map_err(io::Error::other)?;
            block_in_place(|| keep(&bytes))?;
        }
        *saved = Some(state.clone());
        Ok(())
    }
}

fn replace(path: &Path, bytes: &[u8]) -> io::Result<()> {
    let temporary = path.with_extension("new");
    let mut file = File::create(&temporary)?;
    file.write_all(bytes)?;
    file.sync_all()?;
    fs::rename(&temporary, path)?;
    File::open(path.with_file_name("."))?.sync_all()
}

impl RaftSnapshotBuilder<Types> for Machine {
    type SnapshotData = State;

    async fn build_snapshot(&mut self) -> io::Result<Snapshot> {
        let state = self.state.lock().await.clone();
        self.save(&state).await?;
        Ok(state.into_snapshot())
    }
}

impl RaftStateMachine<Types> for Machine {
    type SnapshotData = State;
    type SnapshotBuilder = Machine;

    async fn applied_state(&mut self) -> io::Result<(Option<LogId>, Membership)> {
        let state = self.state.lock().await;
        Ok((state.applied, state.membership.clone()))
    }

    async fn apply<S>(&mut self, mut entries: S) -> io::Result<()>
    where
        S: Stream<Item = io::Result<EntryResponder<Types>>> + Unpin + Send,
    {
        while let Some((entry, responder)) = entries.try_next().await? {
            let mut state = self.state.lock().await;
            state.applied = Some(entry.log_id);
            match entry.payload {
                EntryPayload::Blank => {}
                EntryPayload::Normal(put) => _ = state.values.insert(put.key, put.value),
                EntryPayload::Membership(members) => {
                    state.membership = Membership::new(Some(entry.log_id), members);
                }
            }
            if let Some(responder) = responder {
                responder.send(());
            }
        }
        Ok(())
    }

    async fn get_snapshot_builder(&mut self) -> Machine {
        self.clone()
    }

    async fn install_snapshot(&mut self, _: &SnapshotMeta, state: State) -> io::Result<()> {
        self.save(&state).await?;
        *self.installed.lock().await += 1;
        *self.state.lock().await = state;
        Ok(())
    }

    async fn get_current_snapshot(&mut self) -> io::Result<Option<Snapshot>> {
        Ok(self.saved.lock().await.clone().map(State::into_snapshot))
    }
}
