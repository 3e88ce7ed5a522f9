//! One node: opening its files, and creating and destroying its replicas.

use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::path::Path;
use std::sync::Arc;

use protobuf::Message;
use raft::prelude::{Config, HardState, RawNode, Storage};
use raft::GetEntriesContext;
use raftlog_raft_rs::{Groups, LogStore};
use redb2::{Database, ReadableTable, TableDefinition, WriteTransaction};

use crate::machine::Machine;
use crate::redb_log::{self, open_if_present, RedbLog};
use crate::settings::{settings, Import, Style};
use crate::store::{self, Log, Store, REDB_FILE, STATE_FILE};
use crate::Result;

/// The key is `GROUP/WRITE`.
const DATA: TableDefinition<&str, &[u8]> = TableDefinition::new("kv");
/// The value is `normal REPLICA APPLIED TERM VOTERS...` or `tombstone TERM`.
const REGIONS: TableDefinition<u64, &str> = TableDefinition::new("regions");

/// A replica as the state machine's tables describe it.
pub struct Region {
    pub group: u64,
    pub replica: u64,
    pub machine: Machine,
}

pub struct Node {
    pub id: u64,
    pub database: Arc<Database>,
    fastlog: Option<Groups<LogStore>>,
    pub replicas: BTreeMap<u64, RawNode<Store>>,
    /// The last term of each group that has left this node.
    pub tombstones: BTreeMap<u64, u64>,
    /// The groups that may have a `Ready`.
    pub active_groups: BTreeSet<u64>,
}

impl Node {
    pub fn open(root: &Path, id: u64) -> Result<Node> {
        let dir = root.join(format!("n{id}"));
        fs::create_dir_all(&dir)?;
        if settings().writes_id_file && !dir.join("node-id").exists() {
            fs::write(dir.join("node-id"), format!("{id}\n"))?;
        }
        let is_on_fastlog = settings().on_fastlog.contains(&id);
        let fastlog = if is_on_fastlog { Some(store::open_fastlog(&dir)?) } else { None };
        let file = if is_on_fastlog { STATE_FILE } else { REDB_FILE };
        let mut node = Node {
            id,
            database: Arc::new(Database::create(dir.join(file))?),
            fastlog,
            replicas: BTreeMap::new(),
            tombstones: BTreeMap::new(),
            active_groups: BTreeSet::new(),
        };
        node.start_replicas().map_err(|error| format!("n{id}: {error}"))?;
        Ok(node)
    }

    pub fn close(self) -> Result<()> {
        if let Some(fastlog) = self.fastlog {
            fastlog.close()?;
        }
        Ok(())
    }

    fn start_replicas(&mut self) -> Result<()> {
        let regions = self.read_regions()?;
        let logged_groups = self.logged_groups()?;
        for group in logged_groups.iter().filter(|group| !regions.contains_key(group)) {
            match &self.fastlog {
                // A crash has interrupted a split or a removal.
                Some(fastlog) => fastlog.remove(&group.to_string())?,
                // On redb, a removal is one transaction.
                None => return Err(format!("the destroyed group {group} has a log").into()),
            }
        }
        let writing = self.database.begin_write()?;
        for (group, mut region) in regions {
            if !logged_groups.contains(&group) {
                return Err(format!("the log of group {group} is missing").into());
            }
            let log = match &self.fastlog {
                Some(fastlog) => {
                    let log = fastlog.open(&group.to_string())?;
                    self.reconcile(&writing, &mut region, &log)?;
                    Log::Fast(log)
                }
                None => Log::Redb(self.load_redb_log(&region)?),
            };
            self.start(region, log)?;
        }
        if !settings().is_read_only {
            writing.commit()?;
        }
        Ok(())
    }

    /// Also reads the tombstones.
    fn read_regions(&mut self) -> Result<BTreeMap<u64, Region>> {
        let reading = self.database.begin_read()?;
        let mut regions = BTreeMap::new();
        let Some(table) = open_if_present(&reading, REGIONS)? else { return Ok(regions) };
        for row in table.iter()? {
            let (key, value) = row?;
            let group = key.value();
            let words = value.value().split(' ');
            let numbers: Vec<u64> = words.filter_map(|word| word.parse().ok()).collect();
            match numbers[..] {
                [term] => {
                    self.tombstones.insert(group, term);
                }
                [replica, applied, term, ref voters @ ..] => {
                    let voters = voters.to_vec();
                    let machine = Machine { applied, term, voters, data: BTreeSet::new() };
                    regions.insert(group, Region { group, replica, machine });
                }
                _ => return Err(format!("the region of group {group} is malformed").into()),
            }
        }
        let Some(table) = open_if_present(&reading, DATA)? else { return Ok(regions) };
        for row in table.iter()? {
            let (key, _) = row?;
            let (group, write) = key.value().split_once('/').ok_or("a key is malformed")?;
            if let Some(region) = regions.get_mut(&group.parse()?) {
                region.machine.data.insert(write.parse()?);
            }
        }
        Ok(regions)
    }

    fn logged_groups(&self) -> Result<Vec<u64>> {
        let Some(fastlog) = &self.fastlog else { return redb_log::groups(&self.database) };
        fastlog.names().iter().map(|name| Ok(name.parse()?)).collect()
    }

    /// The FastLog and the state machine share no transaction, so a crash can leave either behind.
    fn reconcile(
        &self,
        writing: &WriteTransaction,
        region: &mut Region,
        log: &LogStore,
    ) -> Result<()> {
        let group = region.group;
        if log.first_index()? > region.machine.applied + 1 {
            let snapshot = log.snapshot(0, 0).map_err(|error| {
                format!("the log of group {group} begins after its applied index: {error}")
            })?;
            let old_data = std::mem::take(&mut region.machine.data);
            region.machine = Machine::from_snapshot(&snapshot);
            self.save(writing, region, &old_data)?;
        }
        let machine = &region.machine;
        if machine.applied > log.last_index()? {
            return Err(format!("group {group} has applied entries beyond its log").into());
        }
        log.set_commit(machine.applied)?;
        if log.initial_state()?.conf_state.voters != machine.voters {
            log.set_conf_state(&machine.conf_state())?;
        }
        Ok(())
    }

    fn load_redb_log(&self, region: &Region) -> Result<RedbLog> {
        let group = region.group;
        let log = RedbLog::load(&self.database, group)?;
        let found = BTreeSet::from_iter(log.initial_state()?.conf_state.voters);
        let expected = BTreeSet::from_iter(region.machine.voters.iter().copied());
        if found != expected {
            return Err(format!("group {group} has the voters {found:?}, not {expected:?}").into());
        }
        Ok(log)
    }

    fn start(&mut self, region: Region, log: Log) -> Result<()> {
        let config = Config {
            id: region.replica,
            applied: region.machine.applied,
            max_size_per_msg: 1 << 20,
            ..Default::default()
        };
        let logger = slog::Logger::root(slog::Discard, slog::o!());
        let replica = RawNode::new(&config, Store::new(log, region.machine), &logger)?;
        self.replicas.insert(region.group, replica);
        self.tombstones.remove(&region.group);
        self.active_groups.insert(region.group);
        Ok(())
    }

    /// Writes the state machine of a replica, whose rows are `old_data` so far.
    pub fn save(
        &self,
        writing: &WriteTransaction,
        region: &Region,
        old_data: &BTreeSet<u64>,
    ) -> Result<()> {
        let Region { group, replica, machine } = region;
        let mut data = writing.open_table(DATA)?;
        for id in old_data.difference(&machine.data) {
            data.remove(&*format!("{group}/{id}"))?;
        }
        for id in machine.data.difference(old_data) {
            data.insert(&*format!("{group}/{id}"), format!("value {id}").as_bytes())?;
        }
        let voters = Vec::from_iter(machine.voters.iter().map(u64::to_string)).join(" ");
        let description = format!("normal {replica} {} {} {voters}", machine.applied, machine.term);
        writing.open_table(REGIONS)?.insert(group, &*description)?;
        if settings().style == Style::Meta {
            let log = RedbLog::empty(&self.database, *group);
            log.write_record(writing, "last_applied", &machine.applied.to_be_bytes())?;
        }
        Ok(())
    }

    /// Creates a replica after a split, or an empty one that waits for its snapshot. A split takes
    /// over the log of an empty replica.
    pub fn create(&mut self, writing: &WriteTransaction, region: Region) -> Result<()> {
        let log = match self.replicas.remove(&region.group) {
            Some(empty_replica) => empty_replica.store().log.clone(),
            None => self.create_log(writing, &region)?,
        };
        if region.machine.applied > 0 {
            let snapshot = region.machine.snapshot_without_data();
            match &log {
                Log::Fast(log) => log.apply_snapshot(&snapshot)?,
                Log::Redb(log) => log.apply_snapshot_in(writing, &snapshot)?,
            }
        }
        self.save(writing, &region, &BTreeSet::new())?;
        self.start(region, log)
    }

    fn create_log(&self, writing: &WriteTransaction, region: &Region) -> Result<Log> {
        // A group that returns must not vote again in a term of its earlier life.
        let term = self.tombstones.get(&region.group).copied().unwrap_or(0);
        let hard_state = HardState { term, ..Default::default() };
        let Some(fastlog) = &self.fastlog else {
            let log = RedbLog::empty(&self.database, region.group);
            log.create_log_table(writing)?;
            log.set_hard_state_in(writing, &hard_state)?;
            return Ok(Log::Redb(log));
        };
        let log = fastlog.create(&region.group.to_string())?;
        if term > 0 && region.machine.applied == 0 {
            log.set_hardstate(&hard_state)?;
        }
        Ok(Log::Fast(log))
    }

    pub fn destroy(&mut self, group: u64) -> Result<()> {
        let replica = self.replicas.remove(&group).ok_or("there is no such replica")?;
        let term = replica.raft.term;
        let writing = self.database.begin_write()?;
        let emptied = Region { group, replica: 0, machine: Machine::default() };
        self.save(&writing, &emptied, &replica.store().machine().data)?;
        writing.open_table(REGIONS)?.insert(group, &*format!("tombstone {term}"))?;
        // `import_groups_from` leaves the old rows of the log in the state machine's file.
        let has_rows_of_log = self.fastlog.is_none() || settings().import == Import::FromStore;
        if has_rows_of_log || settings().style == Style::Meta {
            RedbLog::empty(&self.database, group).destroy_in(&writing)?;
        }
        writing.commit()?;
        self.tombstones.insert(group, term);
        if let Some(fastlog) = &self.fastlog {
            fastlog.remove(&group.to_string())?;
        }
        Ok(())
    }

    /// One line of JSON for each replica, with everything that raft-rs reads from its log.
    pub fn describe(&self) -> Result<String> {
        let mut lines = String::new();
        for (group, replica) in &self.replicas {
            let store = replica.store();
            let state = store.initial_state()?;
            let first = store.first_index()?;
            let last = store.last_index()?;
            let mut checksum = 0u32;
            for entry in store.entries(first, last + 1, None, GetEntriesContext::empty(false))? {
                for byte in entry.write_to_bytes()? {
                    checksum = checksum.wrapping_mul(31).wrapping_add(byte.into());
                }
            }
            let line = serde_json::json!({
                "group": group,
                "peer": replica.raft.id,
                "first": first,
                "last": last,
                "base_term": store.term(first - 1).ok(),
                "last_term": store.term(last).ok(),
                "term": state.hard_state.term,
                "vote": state.hard_state.vote,
                "commit": state.hard_state.commit,
                "voters": BTreeSet::from_iter(state.conf_state.voters),
                "applied": store.machine().applied,
                "writes": store.machine().data,
                "sum": checksum,
            });
            lines += &format!("{line}\n");
        }
        Ok(lines)
    }
}
