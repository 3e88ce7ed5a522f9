//! The state machine: in a redb file, or in memory with a snapshot file.
use crate::{T, bad, dec, enc, old::named};
use futures_util::{Stream, StreamExt};
use openraft::storage::{
    EntryResponder, RaftSnapshotBuilder, RaftStateMachine, Snapshot, SnapshotMeta,
};
use openraft::type_config::alias::{LogIdOf, SnapshotMetaOf, SnapshotOf, StoredMembershipOf};
use openraft::{EntryPayload, StoredMembership};
use redb::{Database, ReadableDatabase, ReadableTable, TableDefinition as Def};
use std::{
    collections::BTreeMap,
    io,
    io::Write,
    sync::{Arc, Mutex},
};

type Stored = (SnapshotMetaOf<T>, Vec<u8>);
#[derive(Default)]
pub struct State {
    applied: Option<LogIdOf<T>>,
    members: StoredMembershipOf<T>,
    pub data: BTreeMap<String, String>,
    snapshot: Option<Stored>,
}
#[derive(Clone)]
pub struct Machine {
    pub state: Arc<Mutex<State>>,
    db: Option<Arc<Database>>,
    group: String,
    file: String,
}

impl Machine {
    pub fn open(db: Option<Arc<Database>>, group: &str, dir: &str) -> io::Result<Machine> {
        let file = format!("{dir}/{}.bin", named("snapshot", group));
        let mut s = State::default();
        if let Some(db) = &db {
            let tx = db.begin_read().map_err(bad)?;
            if let Ok(meta) = tx.open_table(Def::<&str, &[u8]>::new(&named("sm_meta", group))) {
                let get = |key: &str| meta.get(key).unwrap().map(|v| v.value().to_vec());
                s.applied = dec(&get("last_applied").unwrap())?;
                s.members = dec(&get("last_membership").unwrap())?;
                s.snapshot = get("snapshot").map(|v| dec(&v)).transpose()?;
                for row in tx
                    .open_table(Def::<&str, &str>::new(&named("sm_data", group)))
                    .map_err(bad)?
                    .iter()
                    .map_err(bad)?
                {
                    let (k, v) = row.map_err(bad)?;
                    s.data.insert(k.value().into(), v.value().into());
                }
            }
        } else if let Ok(bytes) = std::fs::read(&file) {
            s.install(dec(&bytes)?)?;
        }
        Ok(Machine { state: Arc::new(Mutex::new(s)), db, group: group.into(), file })
    }
    fn save(&self, s: &State, keys: &[String], snapshot: bool) -> io::Result<()> {
        let Some(db) = &self.db else {
            if snapshot {
                let temp = format!("{}.tmp", self.file);
                let mut file = std::fs::File::create(&temp)?;
                file.write_all(&enc(s.snapshot.as_ref().unwrap()))?;
                file.sync_all()?;
                std::fs::rename(temp, &self.file)?;
            }
            return Ok(());
        };
        let tx = db.begin_write().map_err(bad)?;
        {
            let mut data = tx
                .open_table(Def::<&str, &str>::new(&named("sm_data", &self.group)))
                .map_err(bad)?;
            if snapshot {
                data.retain(|k, _| s.data.contains_key(k)).map_err(bad)?;
            }
            for key in keys {
                data.insert(&key[..], &s.data[key][..]).map_err(bad)?;
            }
            let mut meta = tx
                .open_table(Def::<&str, &[u8]>::new(&named("sm_meta", &self.group)))
                .map_err(bad)?;
            meta.insert("last_applied", &enc(&s.applied)[..]).map_err(bad)?;
            meta.insert("last_membership", &enc(&s.members)[..]).map_err(bad)?;
            if snapshot {
                meta.insert("snapshot", &enc(s.snapshot.as_ref().unwrap())[..]).map_err(bad)?;
            }
        }
        tx.commit().map_err(bad)
    }
}

impl State {
    fn install(&mut self, (meta, bytes): Stored) -> io::Result<()> {
        *self = State {
            applied: meta.last_log_id.clone(),
            members: meta.last_membership.clone(),
            data: dec(&bytes)?,
            snapshot: Some((meta, bytes)),
        };
        Ok(())
    }
}

impl RaftSnapshotBuilder<T> for Machine {
    type SnapshotData = Vec<u8>;
    async fn build_snapshot(&mut self) -> io::Result<SnapshotOf<T, Vec<u8>>> {
        let mut s = self.state.lock().unwrap();
        let (meta, snapshot) = (
            SnapshotMeta { last_log_id: s.applied.clone(), last_membership: s.members.clone() },
            enc(&s.data),
        );
        s.snapshot = Some((meta.clone(), snapshot.clone()));
        self.save(&s, &[], true)?;
        Ok(Snapshot { meta, snapshot })
    }
}

impl RaftStateMachine<T> for Machine {
    type SnapshotData = Vec<u8>;
    type SnapshotBuilder = Machine;
    async fn applied_state(&mut self) -> io::Result<(Option<LogIdOf<T>>, StoredMembershipOf<T>)> {
        let s = self.state.lock().unwrap();
        Ok((s.applied.clone(), s.members.clone()))
    }
    async fn apply<S: Stream<Item = io::Result<EntryResponder<T>>> + Unpin + Send>(
        &mut self,
        mut stream: S,
    ) -> io::Result<()> {
        let mut batch = vec![];
        while let Some(item) = stream.next().await {
            batch.push(item?);
        }
        let (mut s, mut keys, mut waiting) = (self.state.lock().unwrap(), vec![], vec![]);
        for (entry, responder) in batch {
            s.applied = Some(entry.log_id.clone());
            match entry.payload {
                EntryPayload::Blank => {}
                EntryPayload::Normal(put) => {
                    keys.push(put.key.clone());
                    s.data.insert(put.key, put.value);
                }
                EntryPayload::Membership(m) => {
                    s.members = StoredMembership::new(Some(entry.log_id), m)
                }
            }
            waiting.extend(responder);
        }
        self.save(&s, &keys, false)?;
        waiting.into_iter().for_each(|r| r.send(String::new()));
        Ok(())
    }
    async fn get_snapshot_builder(&mut self) -> Machine {
        self.clone()
    }
    async fn install_snapshot(
        &mut self,
        meta: &SnapshotMetaOf<T>,
        bytes: Vec<u8>,
    ) -> io::Result<()> {
        let mut s = self.state.lock().unwrap();
        s.install((meta.clone(), bytes))?;
        self.save(&s, &s.data.keys().cloned().collect::<Vec<_>>(), true)
    }
    async fn get_current_snapshot(&mut self) -> io::Result<Option<SnapshotOf<T, Vec<u8>>>> {
        Ok(self
            .state
            .lock()
            .unwrap()
            .snapshot
            .clone()
            .map(|(meta, snapshot)| Snapshot { meta, snapshot }))
    }
}
