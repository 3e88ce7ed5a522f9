//! The log of a group, in redb or in FastLog, and the ways to move it between the two.

use std::path::PathBuf;
use std::sync::{Arc, Mutex};

use raft::prelude::*;
use raft::GetEntriesContext;
use raftlog_raft_rs::{LogStore, Record, Switch, WritableStorage};
use redb2::Database;

use crate::machine::Machine;
use crate::old::OldLog;
use crate::settings::setting;
use crate::Result;

#[derive(Clone)]
pub enum Store {
    /// With the state machine, if that makes the snapshots.
    Old(OldLog, Option<Arc<Mutex<Machine>>>),
    Fast(LogStore),
}

macro_rules! either_log {
    ($store:expr, $log:ident => $call:expr) => {
        match $store {
            Store::Old($log, _) => $call,
            Store::Fast($log) => $call,
        }
    };
}

impl Storage for Store {
    fn initial_state(&self) -> raft::Result<RaftState> {
        either_log!(self, log => log.initial_state())
    }

    fn entries(
        &self,
        low: u64,
        high: u64,
        max: impl Into<Option<u64>>,
        context: GetEntriesContext,
    ) -> raft::Result<Vec<Entry>> {
        either_log!(self, log => log.entries(low, high, max, context))
    }

    fn term(&self, index: u64) -> raft::Result<u64> {
        either_log!(self, log => log.term(index))
    }

    fn first_index(&self) -> raft::Result<u64> {
        either_log!(self, log => log.first_index())
    }

    fn last_index(&self) -> raft::Result<u64> {
        either_log!(self, log => log.last_index())
    }

    fn snapshot(&self, lowest: u64, to: u64) -> raft::Result<Snapshot> {
        if let Store::Old(_, Some(machine)) = self {
            return Ok(machine.lock().unwrap().snapshot());
        }
        either_log!(self, log => log.snapshot(lowest, to))
    }
}

impl Store {
    pub fn set_commit(&self, index: u64) -> Result<()> {
        either_log!(self, log => Ok(log.set_commit(index)?))
    }

    pub fn set_conf(&self, conf: &ConfState) -> Result<()> {
        match self {
            Store::Old(log, _) => log.clone().set_conf_state(conf),
            Store::Fast(log) => Ok(log.set_conf_state(conf)?),
        }
    }
}

pub type Stores = (Vec<Store>, Option<Arc<Database>>);

/// Opens the logs of all groups, and the database of the state machine. None after an export.
pub fn open(names: &[String]) -> Result<Option<Stores>> {
    let dir = PathBuf::from(setting("dir", "data"));
    let style = setting("style", "meta");
    let machine_place = setting("sm", "mem");
    let path = dir.join("raft.redb");
    let is_single = names == [""];
    let open_old_logs = |path: PathBuf, names: Vec<String>| -> Result<Vec<OldLog>> {
        let db = Arc::new(Database::create(path)?);
        names.iter().map(|name| OldLog::new(db.clone(), &style, name)).collect()
    };
    let open_old_log =
        |path: PathBuf| open_old_logs(path, vec![String::new()]).map(|mut all| all.remove(0));
    let mut builder = LogStore::builder(dir.join("raft.redb.fastlog"));
    match &*machine_place {
        "file" => builder = builder.beside(dir.join("sm.redb")),
        "shared" => builder = builder.other_tables_to(dir.join("state.redb")),
        _ => {}
    }
    if setting("log", "redb") == "direct" {
        builder = builder.import_redb(&path).redb_2();
        if !setting("layout", "").is_empty() {
            builder = builder.redb_layout(&std::fs::read_to_string(setting("layout", ""))?);
        } else {
            let (logs, meta) =
                if is_single { ("raft_log", "raft_meta") } else { ("raft_log_{}", "raft_meta_{}") };
            builder = builder
                .redb_tables(logs, meta)
                .redb_key("hard_state")
                .redb_key("conf_state")
                .redb_key("snapshot");
            if style == "mark" {
                builder = builder.redb_key_of(Record::Purged, "compacted");
            }
        }
    }
    if setting("snap", "stored") == "made" {
        builder = builder.allow_missing_snapshot();
    }
    let of_groups = |groups: raftlog_raft_rs::Groups<LogStore>| -> Result<Vec<Store>> {
        let known = groups.names();
        let open_or_create = |name: &String| {
            if known.contains(name) {
                groups.open(name)
            } else {
                groups.create(name)
            }
        };
        names.iter().map(|name| Ok(Store::Fast(open_or_create(name)?))).collect()
    };
    let stores = match &*setting("log", "redb") {
        "redb" => {
            std::fs::create_dir_all(&dir)?;
            open_old_logs(path, names.to_vec())?
                .into_iter()
                .map(|log| Store::Old(log, None))
                .collect()
        }
        "export" if is_single => {
            return Ok(builder.export_to(path, open_old_log).map(|()| None)?)
        }
        "export" => return Ok(builder.export_groups_to(path, open_old_logs).map(|()| None)?),
        "import" if is_single => vec![Store::Fast(builder.import_from(path, open_old_log)?)],
        "import" => {
            let named = |path| {
                open_old_logs(path, names.to_vec())
                    .map(|all| names.iter().cloned().zip(all).collect())
            };
            of_groups(builder.import_groups_from(path, named)?)?
        }
        _ if is_single => vec![Store::Fast(builder.open()?)],
        _ => of_groups(builder.open_groups()?)?,
    };
    let db = match (&*machine_place, &stores[0]) {
        ("file", _) => Some(Arc::new(Database::create(dir.join("sm.redb"))?)),
        ("shared", Store::Old(log, _)) => Some(log.db.clone()),
        ("shared", _) => Some(Arc::new(Database::create(dir.join("state.redb"))?)),
        _ => None,
    };
    Ok(Some((stores, db)))
}
