//! The node on raft-rs.

mod old_store;

use anyhow::{Result, ensure};
use raft::prelude::{ConfState, Config, Entry, RawNode, Ready, Snapshot, Storage};
use raftlog_raft_rs::{LogStore, Switch};

use crate::machine::{Data, Machine, State};
use crate::settings::{Mode, Settings, configure};
use crate::tables::RedbLog;
use crate::{Group, serve};

/// The writes of a running node.
trait Log: Storage {
    fn save_members(&self, members: &ConfState) -> Result<()>;
    fn save_ready(&self, ready: &Ready) -> Result<()>;
    fn save_commit(&self, index: u64) -> Result<()>;
    fn purge_through(&self, snapshot: &Snapshot) -> Result<()>;
}

impl Log for LogStore {
    fn save_members(&self, members: &ConfState) -> Result<()> {
        Ok(self.set_conf_state(members)?)
    }

    fn save_ready(&self, ready: &Ready) -> Result<()> {
        Ok(self.persist(ready)?)
    }

    fn save_commit(&self, index: u64) -> Result<()> {
        Ok(self.set_commit(index)?)
    }

    fn purge_through(&self, snapshot: &Snapshot) -> Result<()> {
        Ok(self.compact(snapshot)?)
    }
}

pub fn main(settings: &Settings) -> Result<()> {
    let names = settings.group_names();
    let old = &settings.log;
    let builder = configure!(LogStore::builder(&settings.fastlog), settings)
        .redb_key("hard_state")
        .redb_key("conf_state")
        .redb_key("snapshot");
    match settings.mode {
        Mode::Redb => {
            let logs = RedbLog::open_groups(old, &names)?;
            run(Data::open(settings, logs.first())?, logs)?;
        }
        Mode::ExportTo if settings.groups => {
            builder.export_groups_to(old, |path, names| RedbLog::open_groups(&path, &names))?;
        }
        Mode::ExportTo => builder.export_to(old, |path| RedbLog::open(&path))?,
        mode if settings.groups => {
            let groups = if mode == Mode::ImportFrom {
                builder.import_groups_from(old, |path| RedbLog::open_named(&path, &names))?
            } else {
                builder.open_groups()?
            };
            let mut logs = Vec::new();
            for name in &names {
                let exists = groups.names().contains(name);
                logs.push(if exists { groups.open(name)? } else { groups.create(name)? });
            }
            run(Data::open(settings, None)?, logs)?;
            groups.close()?;
        }
        mode => {
            let log = if mode == Mode::ImportFrom {
                builder.import_from(old, |path| RedbLog::open(&path))?
            } else {
                builder.open()?
            };
            run(Data::open(settings, None)?, vec![log.clone()])?;
            log.close()?;
        }
    }
    Ok(())
}

fn run(data: Data, logs: Vec<impl Log>) -> Result<()> {
    let mut nodes = Vec::new();
    for (log, machine) in logs.into_iter().zip(data.machines) {
        nodes.push(Node::start(log, machine)?);
    }
    serve(&mut nodes, data.cluster_id.as_deref())
}

fn last_applied(machine: &Machine) -> Result<u64> {
    let Some(bytes) = machine.state.records.get("last_applied") else { return Ok(0) };
    Ok(u64::from_be_bytes(bytes.as_slice().try_into()?))
}

struct Node<L: Log> {
    raft: RawNode<L>,
    machine: Machine,
}

impl<L: Log> Node<L> {
    fn start(log: L, mut machine: Machine) -> Result<Node<L>> {
        if !log.initial_state()?.initialized() {
            log.save_members(&ConfState::from((vec![1], vec![])))?;
        }
        let purged = log.first_index()? - 1;
        if machine.is_in_memory() && purged > 0 {
            machine.state = postcard::from_bytes(&log.snapshot(0, 0)?.data)?;
        }
        let applied = last_applied(&machine)?;
        let last = log.last_index()?;
        ensure!(
            (purged..=last).contains(&applied),
            "the state machine is at {applied}, but the log leads from {purged} to {last}"
        );
        let logger = slog::Logger::root(slog::Discard, slog::o!());
        let raft = RawNode::new(&Config { applied, ..Config::new(1) }, log, &logger)?;
        let mut node = Node { raft, machine };
        node.raft.campaign()?;
        node.handle_readies()?;
        Ok(node)
    }

    fn handle_readies(&mut self) -> Result<()> {
        while self.raft.has_ready() {
            let ready = self.raft.ready();
            self.raft.store().save_ready(&ready)?;
            self.apply(ready.committed_entries())?;
            let light = self.raft.advance(ready);
            if let Some(index) = light.commit_index() {
                self.raft.store().save_commit(index)?;
            }
            self.apply(light.committed_entries())?;
            self.raft.advance_apply();
        }
        Ok(())
    }

    fn apply(&mut self, entries: &[Entry]) -> Result<()> {
        let Some(last) = entries.last() else { return Ok(()) };
        let mut changes = State::default();
        changes.records.insert("last_applied".into(), last.index.to_be_bytes().to_vec());
        for entry in entries.iter().filter(|entry| !entry.data.is_empty()) {
            changes.keys.insert(String::from_utf8(entry.data.to_vec())?);
        }
        self.machine.apply(changes)
    }
}

impl<L: Log> Group for Node<L> {
    fn put(&mut self, key: &str) -> Result<()> {
        self.raft.propose(Vec::new(), key.into())?;
        self.handle_readies()
    }

    fn purge(&mut self) -> Result<()> {
        let log = self.raft.store();
        let mut snapshot = Snapshot::default();
        if self.machine.is_in_memory() {
            snapshot.set_data(postcard::to_stdvec(&self.machine.state)?.into());
        } else {
            snapshot.set_data("see the state machine's file".into());
        }
        let metadata = snapshot.mut_metadata();
        metadata.index = last_applied(&self.machine)?;
        metadata.term = log.term(metadata.index)?;
        metadata.set_conf_state(log.initial_state()?.conf_state);
        log.purge_through(&snapshot)
    }

    fn keys(&self) -> Vec<String> {
        self.machine.keys()
    }
}
