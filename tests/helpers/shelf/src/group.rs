//! One Raft group of the node: it handles raft-rs's `Ready`s and the commands of clients.

use std::collections::HashMap;
use std::sync::mpsc::Sender;
use std::sync::{Arc, Mutex};

use protobuf::Message as _;
use raft::prelude::*;
use raft::StateRole;
use raftlog_raft_rs::{LogStore, Persisting, WritableStorage};

use crate::machine::Machine;
use crate::network::Network;
use crate::settings::{number, setting};
use crate::store::Store;
use crate::Result;

/// An asynchronous `Ready` that may not be durable yet.
pub struct Submitted {
    /// The position of its group.
    pub position: usize,
    pub number: u64,
    pub pending: Persisting,
    /// The messages that may be sent once it is durable.
    pub messages: Vec<Message>,
}

pub struct Group {
    pub node: RawNode<Store>,
    machine: Arc<Mutex<Machine>>,
    /// The clients that wait until their key is applied.
    waiting: HashMap<String, Sender<String>>,
    snapshot_index: u64,
    installs: u64,
}

impl Group {
    pub fn start(mut store: Store, mut machine: Machine) -> Result<Group> {
        let voters: Vec<u64> =
            setting("voters", "1,2,3").split(',').map(|id| id.parse().unwrap()).collect();
        let first_members = ConfState::from((voters, vec![]));
        if setting("boot", "conf") == "snap" && store.last_index()? == 0 {
            let snapshot =
                Machine { applied: 1, term: 1, conf: first_members.clone(), ..Default::default() }
                    .snapshot();
            let hard_state = HardState { term: 1, commit: 1, ..Default::default() };
            match &mut store {
                Store::Old(log, _) => {
                    log.apply_snapshot(&snapshot)?;
                    log.set_hardstate(&hard_state)?;
                }
                Store::Fast(log) => LogStore::apply_snapshot(log, &snapshot)?,
            }
        }
        if let Ok(snapshot) = store.snapshot(0, 0) {
            if snapshot.get_metadata().index > machine.applied {
                machine.install(&snapshot)?;
            }
        }
        if machine.applied == 0 && setting("boot", "conf") == "conf" {
            machine.conf = first_members;
        }
        if machine.applied + 1 < store.first_index()? || machine.applied > store.last_index()? {
            let applied = machine.applied;
            let first = store.first_index()?;
            let last = store.last_index()?;
            return Err(format!(
                "the state machine has applied {applied}, but the log has {first}..={last}"
            )
            .into());
        }
        // The entries after `applied` are applied again, so the members must be those at `applied`.
        if store.initial_state()?.conf_state != machine.conf {
            store.set_conf(&machine.conf)?;
        }
        store.set_commit(machine.applied)?;
        let config = Config {
            id: number("id", "1"),
            applied: machine.applied,
            election_tick: 12,
            heartbeat_tick: 2,
            pre_vote: setting("prevote", "1") == "1",
            max_size_per_msg: 1 << 20,
            ..Default::default()
        };
        let snapshot_index = store.first_index()? - 1;
        let machine = Arc::new(Mutex::new(machine));
        if setting("snap", "stored") == "made" {
            let source = machine.clone();
            store = match store {
                Store::Old(log, _) => Store::Old(log, Some(source)),
                Store::Fast(log) => Store::Fast(
                    log.with_snapshots(move |_, _| Ok(source.lock().unwrap().snapshot())),
                ),
            };
        }
        let node = RawNode::new(&config, store, &slog::Logger::root(slog::Discard, slog::o!()))?;
        Ok(Group { node, machine, waiting: HashMap::new(), snapshot_index, installs: 0 })
    }

    fn apply(&mut self, entries: Vec<Entry>) -> Result<()> {
        let Some(last) = entries.last().map(|entry| entry.index) else { return Ok(()) };
        let mut changed = vec![];
        let mut new_members = false;
        for entry in entries {
            let mut conf = None;
            if entry.get_entry_type() == EntryType::EntryConfChangeV2 {
                conf =
                    self.node.apply_conf_change(&ConfChangeV2::parse_from_bytes(&entry.data)?).ok();
            } else if entry.get_entry_type() == EntryType::EntryConfChange {
                conf =
                    self.node.apply_conf_change(&ConfChange::parse_from_bytes(&entry.data)?).ok();
            }
            let mut machine = self.machine.lock().unwrap();
            if let Some(conf) = conf {
                self.node.store().set_conf(&conf)?;
                machine.conf = conf;
                new_members = true;
            } else if entry.get_entry_type() == EntryType::EntryNormal {
                if let Some((key, value)) = std::str::from_utf8(&entry.data)?.split_once('=') {
                    machine.data.insert(key.into(), value.into());
                    changed.push(key.to_owned());
                }
            }
            machine.applied = entry.index;
            machine.term = entry.term;
        }
        self.machine.lock().unwrap().save(&changed, false)?;
        for key in changed {
            if let Some(client) = self.waiting.remove(&key) {
                let _ = client.send(format!("ok {last}"));
            }
        }
        let stored = setting("snap", "stored") == "stored";
        if last >= self.snapshot_index + number("every", "40")
            || (new_members && stored && self.node.store().first_index()? > 1)
        {
            self.compact()?;
        }
        Ok(())
    }

    fn compact(&mut self) -> Result<()> {
        let mut snapshot = self.machine.lock().unwrap().snapshot();
        let index = snapshot.get_metadata().index;
        let keep = number("keep", "0");
        let first = (index + 1).saturating_sub(keep);
        let stored = setting("snap", "stored") == "stored";
        self.snapshot_index = index;
        if !stored {
            snapshot.data.clear();
        }
        match self.node.store() {
            Store::Old(log, _) => {
                log.set_commit(index)?;
                log.compact((stored || keep == 0).then_some(&snapshot), first)?
            }
            Store::Fast(log) if keep == 0 => log.compact(&snapshot)?,
            Store::Fast(log) => {
                if stored {
                    log.save_snapshot(&snapshot)?;
                }
                log.compact_before(first)?
            }
        }
        Ok(())
    }

    pub fn ready(
        &mut self,
        position: usize,
        network: &mut Network,
        submitted: &Sender<Submitted>,
    ) -> Result<()> {
        if !self.node.has_ready() {
            return Ok(());
        }
        let mut ready = self.node.ready();
        network.send(position, &mut self.node, ready.take_messages());
        let mut pending = None;
        match self.node.store() {
            Store::Old(log, _) => log.persist(&ready)?,
            Store::Fast(log) if setting("async", "0") == "1" && ready.snapshot().is_empty() => {
                pending = Some(log.submit(&ready)?)
            }
            Store::Fast(log) => log.persist(&ready)?,
        }
        if !ready.snapshot().is_empty() {
            self.machine.lock().unwrap().install(ready.snapshot())?;
            self.snapshot_index = ready.snapshot().get_metadata().index;
            self.installs += 1;
        }
        let entries = ready.take_committed_entries();
        let messages = ready.take_persisted_messages();
        if let Some(pending) = pending {
            submitted
                .send(Submitted { position, number: ready.number(), pending, messages })
                .unwrap();
            self.node.advance_append_async(ready);
            self.apply(entries)?;
        } else {
            network.send(position, &mut self.node, messages);
            let mut light = self.node.advance_append(ready);
            if let Some(commit) = light.commit_index() {
                self.node.store().set_commit(commit)?;
            }
            network.send(position, &mut self.node, light.take_messages());
            self.apply([entries, light.take_committed_entries()].concat())?;
        }
        let applied = self.machine.lock().unwrap().applied;
        self.node.advance_apply_to(applied);
        Ok(())
    }

    pub fn command(&mut self, words: &[&str], reply: Sender<String>) -> Result<()> {
        let is_leader = self.node.raft.state == StateRole::Leader;
        let answer = match words {
            ["status"] => {
                let raft = &self.node.raft;
                let machine = self.machine.lock().unwrap();
                format!(
                    r#"{{"leader":{is_leader},"term":{},"commit":{},"applied":{},"first":{},"last":{},"installs":{},"voters":{:?},"outgoing":{:?},"learners":{:?}}}"#,
                    raft.term,
                    raft.raft_log.committed,
                    machine.applied,
                    raft.raft_log.first_index(),
                    raft.raft_log.last_index(),
                    self.installs,
                    machine.conf.voters,
                    machine.conf.voters_outgoing,
                    machine.conf.learners
                )
            }
            ["dump"] => self.machine.lock().unwrap().text(),
            ["compact"] => self.compact().map(|()| "ok".into())?,
            ["campaign"] => format!("{:?}", self.node.campaign()),
            _ if !is_leader => "not the leader".into(),
            ["put", key, value] => {
                match self.node.propose(vec![], format!("{key}={value}").into_bytes()) {
                    Ok(()) => {
                        self.waiting.insert(key.to_string(), reply);
                        return Ok(());
                    }
                    Err(error) => error.to_string(),
                }
            }
            ["transfer", to] => {
                self.node.transfer_leader(to.parse()?);
                "ok".into()
            }
            // conf v1|auto|explicit [+ID] [lID] [-ID]...; no change leaves a joint configuration
            ["conf", how, changes @ ..] => {
                let mut change = ConfChangeV2::default();
                if *how == "explicit" {
                    change.set_transition(ConfChangeTransition::Explicit);
                }
                for word in changes {
                    let mut single =
                        ConfChangeSingle { node_id: word[1..].parse()?, ..Default::default() };
                    single.set_change_type(match &word[..1] {
                        "+" => ConfChangeType::AddNode,
                        "l" => ConfChangeType::AddLearnerNode,
                        _ => ConfChangeType::RemoveNode,
                    });
                    change.mut_changes().push(single);
                }
                if *how == "v1" {
                    let single = &change.changes[0];
                    let simple = ConfChange {
                        node_id: single.node_id,
                        change_type: single.change_type,
                        ..Default::default()
                    };
                    format!("{:?}", self.node.propose_conf_change(vec![], simple))
                } else {
                    format!("{:?}", self.node.propose_conf_change(vec![], change))
                }
            }
            _ => "unknown".into(),
        };
        let _ = reply.send(answer);
        Ok(())
    }
}
