//! The state machine, as openraft calls it.

use std::io::Cursor;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard};

use anyhow::Result;
use openraft::storage::RaftStateMachine;
use openraft::{
    BasicNode, EntryPayload, RaftSnapshotBuilder, Snapshot, SnapshotMeta, StoredMembership,
};

use super::{Entry, LogId, StorageError, Types, failed};
use crate::machine::{Machine, State};
use crate::tables::name_in_group;

type Members = StoredMembership<u64, BasicNode>;

#[derive(Clone)]
pub struct StateMachine {
    machine: Arc<Mutex<Machine>>,
    /// Only a state machine in memory uses this file.
    snapshot_file: PathBuf,
    /// The last snapshot since the start. openraft builds one at the start if the log is purged.
    current: Arc<Mutex<Option<Snapshot<Types>>>>,
}

impl StateMachine {
    pub fn open(mut machine: Machine, path: &Path) -> Result<StateMachine> {
        let snapshot_file = PathBuf::from(name_in_group(&path.to_string_lossy(), &machine.group));
        machine.load_snapshot(&snapshot_file)?;
        let opened = StateMachine {
            machine: Arc::new(Mutex::new(machine)),
            snapshot_file,
            current: Arc::default(),
        };
        // Every backup must have this file, because a restore keeps unknown files that its backup lacks.
        if !opened.snapshot_file.exists() {
            opened.save_snapshot()?;
        }
        Ok(opened)
    }

    pub fn lock(&self) -> MutexGuard<'_, Machine> {
        self.machine.lock().expect("no task has panicked")
    }

    fn save_snapshot(&self) -> Result<Vec<u8>> {
        self.lock().save_snapshot(&self.snapshot_file)
    }
}

impl RaftSnapshotBuilder<Types> for StateMachine {
    async fn build_snapshot(&mut self) -> Result<Snapshot<Types>, StorageError> {
        let (last_log_id, last_membership) = self.applied_state().await?;
        let meta = SnapshotMeta { last_log_id, last_membership, snapshot_id: String::new() };
        let bytes = self.save_snapshot().map_err(failed)?;
        let snapshot = Snapshot { meta, snapshot: Box::new(Cursor::new(bytes)) };
        *self.current.lock().map_err(failed)? = Some(snapshot.clone());
        Ok(snapshot)
    }
}

impl RaftStateMachine<Types> for StateMachine {
    type SnapshotBuilder = StateMachine;

    async fn applied_state(&mut self) -> Result<(Option<LogId>, Members), StorageError> {
        let applied = self.lock().record("last_applied").map_err(failed)?;
        let members = self.lock().record("last_membership").map_err(failed)?;
        Ok((applied, members))
    }

    async fn apply<I: IntoIterator<Item = Entry> + Send>(
        &mut self,
        entries: I,
    ) -> Result<Vec<()>, StorageError> {
        let mut changes = State::default();
        let mut answers = Vec::new();
        for entry in entries {
            let id = Some(entry.log_id);
            changes
                .records
                .insert("last_applied".into(), postcard::to_stdvec(&id).map_err(failed)?);
            match entry.payload {
                EntryPayload::Blank => {}
                EntryPayload::Normal(key) => {
                    changes.keys.insert(key);
                }
                EntryPayload::Membership(members) => {
                    let bytes = postcard::to_stdvec(&Members::new(id, members)).map_err(failed)?;
                    changes.records.insert("last_membership".into(), bytes);
                }
            }
            answers.push(());
        }
        self.lock().apply(changes).map_err(failed)?;
        Ok(answers)
    }

    async fn get_snapshot_builder(&mut self) -> StateMachine {
        self.clone()
    }

    async fn begin_receiving_snapshot(&mut self) -> Result<Box<Cursor<Vec<u8>>>, StorageError> {
        Ok(Box::default())
    }

    async fn install_snapshot(
        &mut self,
        _: &SnapshotMeta<u64, BasicNode>,
        bytes: Box<Cursor<Vec<u8>>>,
    ) -> Result<(), StorageError> {
        // No key is ever deleted, so a later state can be applied as a change.
        let state = postcard::from_bytes(bytes.get_ref()).map_err(failed)?;
        self.lock().apply(state).map_err(failed)?;
        self.build_snapshot().await.map(drop)
    }

    async fn get_current_snapshot(&mut self) -> Result<Option<Snapshot<Types>>, StorageError> {
        Ok(self.current.lock().map_err(failed)?.clone())
    }
}
