//! The node on raft-rs.

mod member;
mod old_store;

use anyhow::{Result, ensure};
use protobuf::Message as _;
use raft::prelude::{
    ConfChange, ConfState, Config, Entry, EntryType, Message, RawNode, Ready, Snapshot, Storage,
};
use raftlog_raft_rs::{LogStore, Switch};

use crate::machine::{Data, Machine, State};
use crate::settings::{Mode, Settings, configure};
use crate::tables::RedbLog;
use crate::{Group, serve};

/// The writes of a running node.
trait Log: Storage + Send + 'static {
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
            run(settings, Data::open(settings, logs.first())?, logs)?;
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
            run(settings, Data::open(settings, None)?, logs)?;
            groups.close()?;
        }
        mode => {
            let log = if mode == Mode::ImportFrom {
                builder.import_from(old, |path| RedbLog::open(&path))?
            } else {
                builder.open()?
            };
            run(settings, Data::open(settings, None)?, vec![log.clone()])?;
            log.close()?;
        }
    }
    Ok(())
}

fn run(settings: &Settings, data: Data, logs: Vec<impl Log>) -> Result<()> {
    let mut nodes = Vec::new();
    for (log, machine) in logs.into_iter().zip(data.machines) {
        if let Some(id) = settings.cluster.member {
            return member::run(id, &settings.cluster, log, machine);
        }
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
    fn start(log: L, machine: Machine) -> Result<Node<L>> {
        if !log.initial_state()?.initialized() {
            log.save_members(&ConfState::from((vec![1], vec![])))?;
        }
        let mut node = Node::open(1, log, machine)?;
        node.raft.campaign()?;
        node.handle_readies()?;
        Ok(node)
    }

    fn open(id: u64, log: L, mut machine: Machine) -> Result<Node<L>> {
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
        let config =
            Config { applied, heartbeat_tick: 4, max_size_per_msg: 1 << 20, ..Config::new(id) };
        let raft = RawNode::new(&config, log, &logger)?;
        Ok(Node { raft, machine })
    }

    /// Returns the messages for other members.
    fn handle_readies(&mut self) -> Result<Vec<Message>> {
        let mut messages = Vec::new();
        while self.raft.has_ready() {
            let mut ready = self.raft.ready();
            self.raft.store().save_ready(&ready)?;
            messages.extend(ready.take_messages());
            messages.extend(ready.take_persisted_messages());
            if !ready.snapshot().is_empty() {
                // No key is ever deleted, so a later state can be applied as a change.
                self.machine.apply(postcard::from_bytes(&ready.snapshot().data)?)?;
            }
            let mut has_new_members = self.apply(ready.committed_entries())?;
            let mut light = self.raft.advance(ready);
            if let Some(index) = light.commit_index() {
                self.raft.store().save_commit(index)?;
            }
            messages.extend(light.take_messages());
            has_new_members |= self.apply(light.committed_entries())?;
            self.raft.advance_apply();
            if has_new_members {
                // A new member can use only a snapshot that lists it.
                self.purge()?;
            }
        }
        Ok(messages)
    }

    /// Returns whether the membership has changed.
    fn apply(&mut self, entries: &[Entry]) -> Result<bool> {
        let Some(last) = entries.last() else { return Ok(false) };
        let mut has_new_members = false;
        let mut changes = State::default();
        changes.records.insert("last_applied".into(), last.index.to_be_bytes().to_vec());
        for entry in entries.iter().filter(|entry| !entry.data.is_empty()) {
            if entry.get_entry_type() == EntryType::EntryConfChange {
                let members =
                    self.raft.apply_conf_change(&ConfChange::parse_from_bytes(&entry.data)?)?;
                self.raft.store().save_members(&members)?;
                has_new_members = true;
            } else {
                changes.keys.insert(String::from_utf8(entry.data.to_vec())?);
            }
        }
        self.machine.apply(changes)?;
        Ok(has_new_members)
    }
}

impl<L: Log> Group for Node<L> {
    fn put(&mut self, key: &str) -> Result<()> {
        self.raft.propose(Vec::new(), key.into())?;
        self.handle_readies().map(drop)
    }

    fn purge(&mut self) -> Result<()> {
        let log = self.raft.store();
        let mut snapshot = Snapshot::default();
        if !self.machine.is_in_redb() {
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
