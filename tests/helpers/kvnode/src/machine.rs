//! The application's data: a state machine for each group, and the cluster id.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;
use std::sync::Arc;
use std::time::UNIX_EPOCH;

use anyhow::Result;
use redb::{Database, ReadableDatabase, ReadableTable, TableError};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};

use crate::settings::{IdPlace, MachineKind, Settings};
use crate::sqlite::Sqlite;
use crate::tables::{RedbLog, name_in_group, read_record, records};

#[derive(Default, Serialize, Deserialize)]
pub struct State {
    pub keys: BTreeSet<String>,
    /// Such as `last_applied`, in the encoding of the Raft library.
    pub records: BTreeMap<String, Vec<u8>>,
}

pub struct Machine {
    pub state: State,
    pub group: String,
    database: Option<Arc<Database>>,
    sqlite: Option<Sqlite>,
}

impl Machine {
    fn open(database: Option<Arc<Database>>, group: String) -> Result<Machine> {
        let mut state = State::default();
        if let Some(database) = &database {
            state.keys =
                read_table(database, &name_in_group("data", &group))?.into_keys().collect();
            state.records = read_table(database, &name_in_group("sm_meta", &group))?;
        }
        Ok(Machine { state, group, database, sqlite: None })
    }

    pub fn is_in_memory(&self) -> bool {
        self.database.is_none() && self.sqlite.is_none()
    }

    pub fn is_in_redb(&self) -> bool {
        self.database.is_some()
    }

    /// Lets SQLite remove its WAL. The threads that answer requests keep a member's machine from being dropped.
    pub fn close(&mut self) {
        self.sqlite = None;
    }

    /// Decodes a record of openraft.
    pub fn record<T: DeserializeOwned + Default>(&self, key: &str) -> Result<T> {
        match self.state.records.get(key) {
            Some(bytes) => Ok(postcard::from_bytes(bytes)?),
            None => Ok(T::default()),
        }
    }

    pub fn load_snapshot(&mut self, file: &Path) -> Result<()> {
        if self.is_in_memory() && file.exists() {
            self.state = postcard::from_bytes(&fs::read(file)?)?;
        }
        Ok(())
    }

    /// Encodes the state. Only a machine in memory also writes it to `file`.
    pub fn save_snapshot(&self, file: &Path) -> Result<Vec<u8>> {
        let bytes = postcard::to_stdvec(&self.state)?;
        if self.is_in_memory() {
            let temporary = file.with_extension("new");
            fs::write(&temporary, &bytes)?;
            fs::rename(&temporary, file)?;
        }
        Ok(bytes)
    }

    pub fn keys(&self) -> Vec<String> {
        self.state.keys.iter().cloned().collect()
    }

    pub fn apply(&mut self, changes: State) -> Result<()> {
        if let Some(database) = &self.database {
            let transaction = database.begin_write()?;
            let mut data = transaction.open_table(records(&name_in_group("data", &self.group)))?;
            for key in &changes.keys {
                data.insert(key.as_str(), b"present".as_slice())?;
            }
            let mut meta =
                transaction.open_table(records(&name_in_group("sm_meta", &self.group)))?;
            for (key, value) in &changes.records {
                meta.insert(key.as_str(), value.as_slice())?;
            }
            drop((data, meta));
            transaction.commit()?;
        }
        if let Some(sqlite) = &mut self.sqlite {
            sqlite.write(&changes)?;
        }
        self.state.keys.extend(changes.keys);
        self.state.records.extend(changes.records);
        Ok(())
    }
}

fn read_table(database: &Database, name: &str) -> Result<BTreeMap<String, Vec<u8>>> {
    let mut rows = BTreeMap::new();
    let table = match database.begin_read()?.open_table(records(name)) {
        Err(TableError::TableDoesNotExist(_)) => return Ok(rows),
        table => table?,
    };
    for row in table.iter()? {
        let (key, value) = row?;
        rows.insert(key.value().to_owned(), value.value().to_vec());
    }
    Ok(rows)
}

/// Like a real application, this makes a new id if it finds none.
fn cluster_id(database: &Database, table: &str) -> Result<String> {
    if let Some(id) = read_record(database, table, "cluster_id")? {
        return Ok(String::from_utf8(id)?);
    }
    let id = format!("cluster-{}", UNIX_EPOCH.elapsed()?.as_nanos());
    let transaction = database.begin_write()?;
    transaction.open_table(records(table))?.insert("cluster_id", id.as_bytes())?;
    transaction.commit()?;
    Ok(id)
}

pub struct Data {
    pub machines: Vec<Machine>,
    /// On FastLog, the application sees the id only if its table has moved with the state machine.
    pub cluster_id: Option<String>,
}

impl Data {
    /// `old_log` is `None` on FastLog.
    pub fn open(settings: &Settings, old_log: Option<&RedbLog>) -> Result<Data> {
        let database = match (settings.machine, old_log) {
            (MachineKind::Memory | MachineKind::Sqlite, _) => None,
            (MachineKind::Shared, Some(log)) => Some(Arc::clone(&log.database)),
            _ => Some(Arc::new(Database::create(&settings.state)?)),
        };
        let cluster_id = match (settings.cluster_id, old_log, &database) {
            (IdPlace::BesideVote, Some(log), _) => Some(cluster_id(&log.database, &log.meta)?),
            (IdPlace::OwnTable, Some(log), _) => Some(cluster_id(&log.database, "node")?),
            (IdPlace::OwnTable, None, Some(state)) if settings.machine == MachineKind::Shared => {
                Some(cluster_id(state, "node")?)
            }
            _ => None,
        };
        let mut machines = Vec::new();
        for group in settings.group_names() {
            let mut machine = Machine::open(database.clone(), group)?;
            if settings.machine == MachineKind::Sqlite {
                let sqlite = Sqlite::open(&settings.state)?;
                machine.state = sqlite.read()?;
                machine.sqlite = Some(sqlite);
            }
            machines.push(machine);
        }
        Ok(Data { machines, cluster_id })
    }
}
