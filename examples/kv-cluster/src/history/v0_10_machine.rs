//! The types and the state machine for openraft 0.10: a map in memory, with its snapshot on the disk.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::{fmt, io};

use futures_util::{Stream, TryStreamExt};
use openraft10::storage::{EntryResponder, RaftStateMachine};
use openraft10::type_config::alias::{LogIdOf, SnapshotMetaOf, SnapshotOf, StoredMembershipOf};
use openraft10::{EmptyNode, EntryPayload, RaftSnapshotBuilder};
use raftlog_vfs::sim::SimFs;
use serde::{Deserialize, Serialize};
use tokio::sync::Mutex;

use super::snapshot_file;

#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Put {
    pub key: usize,
    pub value: u64,
}

impl fmt::Display for Put {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(out, "{} = {}", self.key, self.value)
    }
}

openraft10::declare_raft_types!(pub Types: D = Put, R = (), Node = EmptyNode);

type Membership = StoredMembershipOf<Types>;

#[derive(Clone, Default, Serialize, Deserialize)]
pub struct State {
    applied: Option<LogIdOf<Types>>,
    membership: Membership,
    values: BTreeMap<usize, u64>,
}

impl State {
    fn load(disk: &SimFs) -> io::Result<Option<State>> {
        let bytes = snapshot_file::load(disk)?;
        bytes.as_deref().map(postcard::from_bytes).transpose().map_err(io::Error::other)
    }

    fn save(&self, disk: &SimFs) -> io::Result<()> {
        snapshot_file::save(disk, &postcard::to_vec(self).map_err(io::Error::other)?)
    }

    fn into_snapshot(self) -> SnapshotOf<Types, State> {
        let (last_log_id, last_membership) = (self.applied, self.membership.clone());
        let meta = SnapshotMetaOf::<Types> { last_log_id, last_membership };
        SnapshotOf::<Types, State> { meta, snapshot: self }
    }
}

#[derive(Clone)]
pub struct Machine {
    state: Arc<Mutex<State>>,
    disk: SimFs,
}

impl Machine {
    pub fn open(disk: SimFs) -> io::Result<Machine> {
        Ok(Machine { state: Arc::new(Mutex::new(State::load(&disk)?.unwrap_or_default())), disk })
    }

    pub async fn value(&self, key: usize) -> u64 {
        self.state.lock().await.values.get(&key).copied().unwrap_or_default()
    }
}

impl RaftSnapshotBuilder<Types> for Machine {
    type SnapshotData = State;

    async fn build_snapshot(&mut self) -> io::Result<SnapshotOf<Types, State>> {
        let state = self.state.lock().await;
        state.save(&self.disk)?;
        Ok(state.clone().into_snapshot())
    }
}

impl RaftStateMachine<Types> for Machine {
    type SnapshotData = State;
    type SnapshotBuilder = Machine;

    async fn applied_state(&mut self) -> io::Result<(Option<LogIdOf<Types>>, Membership)> {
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

    async fn install_snapshot(&mut self, _: &SnapshotMetaOf<Types>, new: State) -> io::Result<()> {
        let mut state = self.state.lock().await;
        *state = new;
        state.save(&self.disk)
    }

    async fn get_current_snapshot(&mut self) -> io::Result<Option<SnapshotOf<Types, State>>> {
        Ok(State::load(&self.disk)?.map(State::into_snapshot))
    }
}
