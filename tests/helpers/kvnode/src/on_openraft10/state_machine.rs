//! The state machine, as openraft 0.10 calls it.

use std::io::{Error, Result};
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard};

use futures_util::{Stream, TryStreamExt};
use openraft10::storage::{EntryResponder, RaftStateMachine};
use openraft10::type_config::alias::{EntryOf, LogIdOf, SnapshotMetaOf, StoredMembershipOf};
use openraft10::{EntryPayload, RaftSnapshotBuilder};

use super::{Snapshot, Types};
use crate::machine::{Machine, State};

type Members = StoredMembershipOf<Types>;

#[derive(Clone)]
pub struct StateMachine {
    machine: Arc<Mutex<Machine>>,
    /// Only a state machine in memory has this file, from its first snapshot on.
    snapshot_file: PathBuf,
    /// The last snapshot since the start. openraft builds one at the start if the log is purged.
    current: Arc<Mutex<Option<Snapshot>>>,
}

impl StateMachine {
    pub fn open(mut machine: Machine, snapshot_file: &Path) -> anyhow::Result<StateMachine> {
        machine.load_snapshot(snapshot_file)?;
        Ok(StateMachine {
            machine: Arc::new(Mutex::new(machine)),
            snapshot_file: snapshot_file.to_owned(),
            current: Arc::default(),
        })
    }

    pub fn lock(&self) -> MutexGuard<'_, Machine> {
        self.machine.lock().expect("no task has panicked")
    }

    fn apply_entry(&self, entry: EntryOf<Types>) -> anyhow::Result<()> {
        let id = Some(entry.log_id);
        let mut changes = State::default();
        changes.records.insert("last_applied".into(), postcard::to_stdvec(&id)?);
        match entry.payload {
            EntryPayload::Blank => {}
            EntryPayload::Normal(key) => {
                changes.keys.insert(key);
            }
            EntryPayload::Membership(members) => {
                let bytes = postcard::to_stdvec(&Members::new(id, members))?;
                changes.records.insert("last_membership".into(), bytes);
            }
        }
        self.lock().apply(changes)
    }
}

impl RaftSnapshotBuilder<Types> for StateMachine {
    type SnapshotData = Vec<u8>;

    async fn build_snapshot(&mut self) -> Result<Snapshot> {
        let (last_log_id, last_membership) = self.applied_state().await?;
        let meta = SnapshotMetaOf::<Types> { last_log_id, last_membership };
        let bytes = self.lock().save_snapshot(&self.snapshot_file).map_err(Error::other)?;
        let snapshot = Snapshot { meta, snapshot: bytes };
        *self.current.lock().expect("no task has panicked") = Some(snapshot.clone());
        Ok(snapshot)
    }
}

impl RaftStateMachine<Types> for StateMachine {
    type SnapshotData = Vec<u8>;
    type SnapshotBuilder = StateMachine;

    async fn applied_state(&mut self) -> Result<(Option<LogIdOf<Types>>, Members)> {
        let machine = self.lock();
        let applied = machine.record("last_applied").map_err(Error::other)?;
        let members = machine.record("last_membership").map_err(Error::other)?;
        Ok((applied, members))
    }

    async fn apply<S>(&mut self, mut entries: S) -> Result<()>
    where
        S: Stream<Item = Result<EntryResponder<Types>>> + Unpin + Send,
    {
        while let Some((entry, responder)) = entries.try_next().await? {
            self.apply_entry(entry).map_err(Error::other)?;
            if let Some(responder) = responder {
                responder.send(());
            }
        }
        Ok(())
    }

    async fn get_snapshot_builder(&mut self) -> StateMachine {
        self.clone()
    }

    async fn install_snapshot(&mut self, _: &SnapshotMetaOf<Types>, bytes: Vec<u8>) -> Result<()> {
        // No key is ever deleted, so a later state can be applied as a change.
        let state = postcard::from_bytes(&bytes).map_err(Error::other)?;
        self.lock().apply(state).map_err(Error::other)?;
        self.build_snapshot().await.map(drop)
    }

    async fn get_current_snapshot(&mut self) -> Result<Option<Snapshot>> {
        Ok(self.current.lock().expect("no task has panicked").clone())
    }
}
