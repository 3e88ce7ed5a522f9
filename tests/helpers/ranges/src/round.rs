//! Handles the `Ready`s of all groups of a node, with one sync for their logs.

use protobuf::Message as _;
use raft::prelude::{ConfChange, Entry, EntryType, Message, RawNode, Ready, Storage};
use raft::StateRole;
use redb2::WriteTransaction;

use crate::ids::slot_of;
use crate::machine::{Command, Machine};
use crate::node::{Node, Region};
use crate::settings::settings;
use crate::store::{Log, Store};
use crate::Result;

pub struct Envelope {
    pub group: u64,
    pub message: Message,
}

/// What leaves a node.
#[derive(Default)]
pub struct Outbox {
    pub messages: Vec<Envelope>,
    pub acknowledged: Vec<u64>,
}

struct Compaction {
    log: Log,
    first_kept: u64,
}

/// One transaction, and the work that follows when all `Ready`s have been handled.
struct Round<'a> {
    node_id: u64,
    writing: WriteTransaction,
    outbox: &'a mut Outbox,
    needs_commit: bool,
    new_regions: Vec<Region>,
    compactions: Vec<Compaction>,
    removed_groups: Vec<u64>,
}

impl Node {
    /// Returns whether there was anything to do.
    pub fn run_round(&mut self, outbox: &mut Outbox) -> Result<bool> {
        let mut readys = Vec::new();
        for group in std::mem::take(&mut self.active_groups) {
            let replica = self.replicas.get_mut(&group);
            if let Some(replica) = replica.filter(|replica| replica.has_ready()) {
                readys.push((group, replica.ready()));
            }
        }
        if readys.is_empty() {
            return Ok(false);
        }
        let mut round = Round {
            node_id: self.id,
            writing: self.database.begin_write()?,
            outbox,
            needs_commit: false,
            new_regions: Vec::new(),
            compactions: Vec::new(),
            removed_groups: Vec::new(),
        };
        self.persist(&mut round, &readys)?;
        for (group, ready) in readys {
            self.advance(&mut round, group, ready)?;
        }
        self.finish(round)?;
        Ok(true)
    }

    fn persist(&self, round: &mut Round, readys: &[(u64, Ready)]) -> Result<()> {
        let mut submitted = Vec::new();
        for (group, ready) in readys {
            match &self.replicas[group].store().log {
                Log::Fast(log) => submitted.push(log.submit(ready)?),
                Log::Redb(log) => {
                    if !ready.snapshot().is_empty() {
                        log.apply_snapshot_in(&round.writing, ready.snapshot())?;
                    }
                    log.append_in(&round.writing, ready.entries())?;
                    if let Some(hard_state) = ready.hs() {
                        log.set_hard_state_in(&round.writing, hard_state)?;
                    }
                    round.needs_commit |= ready.hs().is_some() || !ready.entries().is_empty();
                }
            }
        }
        for write in submitted {
            write.wait()?;
        }
        Ok(())
    }

    fn advance(&mut self, round: &mut Round, group: u64, mut ready: Ready) -> Result<()> {
        let replica = self.replicas.get_mut(&group).expect("a replica with a Ready");
        let store = replica.store().clone();
        let before = store.machine();
        let machine = if ready.snapshot().is_empty() {
            before.clone()
        } else {
            Machine::from_snapshot(ready.snapshot())
        };
        let mut region = Region { group, replica: replica.raft.id, machine };

        let mut messages = [ready.take_messages(), ready.take_persisted_messages()].concat();
        let mut entries = ready.take_committed_entries();
        let mut light_ready = replica.advance_append(ready);
        if let Some(commit) = light_ready.commit_index() {
            match &store.log {
                Log::Fast(log) => log.set_commit(commit)?,
                Log::Redb(log) => log.set_commit_in(&round.writing, commit)?,
            }
        }
        messages.extend(light_ready.take_messages());
        entries.extend(light_ready.take_committed_entries());
        for message in messages {
            round.outbox.messages.push(Envelope { group, message });
        }
        for entry in entries {
            round.apply(replica, &mut region, &entry)?;
        }

        let applied = region.machine.applied;
        store.set_machine(region.machine.clone());
        replica.advance_apply_to(applied);
        if applied > store.first_index()? + settings().kept_entries {
            // Between none and three of the applied entries stay.
            let first_kept = applied + 1 - (group + applied) % 4;
            round.compactions.push(Compaction { log: store.log, first_kept });
        }
        if applied != before.applied {
            round.needs_commit = true;
            self.save(&round.writing, &region, &before.data)?;
            if !region.machine.voters.contains(&region.replica) {
                round.removed_groups.push(group);
            }
        }
        self.active_groups.insert(group);
        Ok(())
    }

    /// Whether a split may create this replica. Its group may have reached the node before the split.
    fn accepts(&self, region: &Region) -> bool {
        let is_uninitialised = self.replicas.get(&region.group).is_none_or(|replica| {
            replica.raft.id == region.replica && replica.raft.raft_log.last_index() == 0
        });
        let has_left = self.tombstones.contains_key(&region.group);
        is_uninitialised && !has_left && region.machine.voters.contains(&region.replica)
    }

    fn finish(&mut self, round: Round) -> Result<()> {
        for region in round.new_regions {
            if self.accepts(&region) {
                self.create(&round.writing, region)?;
            }
        }
        for compaction in &round.compactions {
            if let Log::Redb(log) = &compaction.log {
                log.compact_in(&round.writing, compaction.first_kept)?;
            }
        }
        if round.needs_commit {
            round.writing.commit()?;
        } else {
            round.writing.abort()?;
        }
        // A FastLog may lose entries only after the state machine has them on the disk.
        for compaction in &round.compactions {
            if let Log::Fast(log) = &compaction.log {
                log.compact_before(compaction.first_kept)?;
            }
        }
        for group in round.removed_groups {
            self.destroy(group)?;
        }
        Ok(())
    }
}

impl Round<'_> {
    fn apply(
        &mut self,
        replica: &mut RawNode<Store>,
        region: &mut Region,
        entry: &Entry,
    ) -> Result<()> {
        let machine = &mut region.machine;
        machine.applied = entry.index;
        machine.term = entry.term;
        if entry.get_entry_type() == EntryType::EntryConfChange {
            let change = ConfChange::parse_from_bytes(&entry.data)?;
            machine.voters = replica.apply_conf_change(&change)?.voters;
            machine.voters.sort();
            match &replica.store().log {
                Log::Fast(log) => log.set_conf_state(&machine.conf_state())?,
                Log::Redb(log) => log.set_conf_state_in(&self.writing, &machine.conf_state())?,
            }
            return Ok(());
        }
        match Command::decode(&entry.data) {
            Some(Command::Write { id }) => {
                machine.data.insert(id);
                if replica.raft.state == StateRole::Leader {
                    self.outbox.acknowledged.push(id);
                }
            }
            Some(Command::Split { child, id_base }) => self.new_regions.push(Region {
                group: child,
                replica: id_base + slot_of(region.group, self.node_id),
                machine: machine.split_off(child, id_base),
            }),
            None => {}
        }
        Ok(())
    }
}
