//! A seeded workload, and what a log must hold after each of its steps.

use std::collections::BTreeMap;

use raftlog_fastlog::model::{
    Candidate, Entry, GroupId, HardState, IndexRange, LogId, LogIndex, SnapshotNote, Term, Vote,
};
use raftlog_fastlog::{AppliedAndSynced, Batch, FastLog};

use crate::Outcome;

/// Group 0 is quiet: it keeps its first entries for ever, so purges have to work around them.
const GROUPS: usize = 5;

/// SplitMix64.
pub struct Dice(pub u64);

impl Dice {
    pub fn next(&mut self) -> u64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mixed = (self.0 ^ (self.0 >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        mixed ^ (mixed >> 31)
    }

    pub fn below(&mut self, bound: u64) -> u64 {
        self.next() % bound
    }
}

/// An entry in short: its first eight bytes decide its length and all its other bytes.
#[derive(Clone, Copy, Debug, PartialEq)]
pub struct Stub {
    term: u64,
    tag: u64,
}

impl Stub {
    fn entry(self, index: u64) -> Entry {
        let mut dice = Dice(self.tag);
        let words_max = if dice.below(20) == 0 { 3000 } else { 100 };
        let rest = (0..dice.below(words_max)).map(|_| dice.next());
        let payload: Vec<u8> =
            [self.tag].into_iter().chain(rest).flat_map(u64::to_le_bytes).collect();
        Entry::command(LogIndex(index), Term(self.term), &payload)
    }
}

#[derive(Clone, Debug, Default, PartialEq)]
struct Group {
    hard: HardState,
    compacted: Option<LogId>,
    snapshot: Option<LogId>,
    entries: BTreeMap<u64, Stub>,
}

/// One call that changes a group.
pub enum Change {
    Create,
    Remove,
    Append(u64, Vec<Stub>),
    Truncate(u64),
    Vote(HardState),
    Compact(LogId),
    Snapshot(LogId),
}

#[derive(Clone, Debug, Default, PartialEq)]
pub struct Model([Option<Group>; GROUPS]);

fn name(group: usize) -> GroupId {
    GroupId::named(&format!("g{group}"))
}

impl Group {
    fn choose(&self, dice: &mut Dice) -> Change {
        let term = self.hard.term.map_or(0, |term| term.0);
        let base = self.compacted.map_or(0, |id| id.index.0);
        let count = self.entries.len() as u64;
        let any_index = base + 1 + dice.below(count.max(1));
        let id = |index, term| LogId { index: LogIndex(index), term: Term(term) };
        let mut first = base + count + 1;
        match dice.below(400) {
            0 => return Change::Remove,
            1..=2 => return Change::Snapshot(id(first + dice.below(9), term)),
            3..=5 => {
                let term = Some(Term(term + 1));
                let vote = Some(Vote { term, candidate: Some(Candidate::Id(dice.below(3))) });
                return Change::Vote(HardState { term, vote, commit: None });
            }
            6..=12 if count > 0 => return Change::Truncate(any_index),
            13..=45 if count > 0 => {
                return Change::Compact(id(any_index, self.entries[&any_index].term));
            }
            46..=55 => first = any_index,
            _ => {}
        }
        Change::Append(
            first,
            (0..=dice.below(4)).map(|_| Stub { term, tag: dice.next() }).collect(),
        )
    }

    fn apply(&mut self, change: &Change) {
        match change {
            Change::Create | Change::Remove => {}
            Change::Append(first, stubs) => {
                self.entries.split_off(first);
                self.entries.extend((*first..).zip(stubs.iter().copied()));
            }
            Change::Truncate(first) => drop(self.entries.split_off(first)),
            Change::Vote(hard) => self.hard = hard.clone(),
            Change::Compact(id) | Change::Snapshot(id) => {
                self.entries = self.entries.split_off(&(id.index.0 + 1));
                self.compacted = Some(*id);
                if matches!(change, Change::Snapshot(_)) {
                    self.snapshot = Some(*id);
                }
            }
        }
    }
}

impl Model {
    /// Chooses the next step, and takes it.
    pub fn step(&mut self, dice: &mut Dice) -> (usize, Change) {
        let is_quiet = self.0[0].as_ref().is_some_and(|group| !group.entries.is_empty());
        let number = if is_quiet { 1 + dice.below(GROUPS as u64 - 1) as usize } else { 0 };
        let slot = &mut self.0[number];
        let change = slot.as_ref().map_or(Change::Create, |group| group.choose(dice));
        match change {
            Change::Remove => *slot = None,
            _ => slot.get_or_insert_default().apply(&change),
        }
        (number, change)
    }

    /// What `log` holds. Fails if a byte of an entry is not as its stub says.
    pub fn of(log: &FastLog) -> Outcome<Model> {
        let mut model = Model::default();
        for (id, number) in log.groups() {
            let slot = (0..GROUPS).find(|slot| name(*slot) == id).ok_or("a group is invented")?;
            let state = log.state(number).ok_or("a group has no state")?;
            let mut entries = BTreeMap::new();
            for placed in state.bounds.into_iter().flat_map(|all| log.entries(number, all)) {
                let entry = placed?.entry;
                let tag = entry.payload.as_deref().and_then(<[u8]>::first_chunk);
                let tag = u64::from_le_bytes(*tag.ok_or("an entry is too short")?);
                let stub = Stub { term: entry.term.0, tag };
                if entry != stub.entry(entry.index.0) {
                    return Err(format!("entry {} of g{slot} has other bytes", entry.index).into());
                }
                entries.insert(entry.index.0, stub);
            }
            let ends = entries.keys().next().zip(entries.keys().next_back());
            if state.bounds != ends.and_then(|(a, b)| IndexRange::new(LogIndex(*a), LogIndex(*b))) {
                return Err(format!("the entries of g{slot} do not fill its bounds").into());
            }
            let (snapshot, compacted) = (state.snapshot_id(), state.compacted);
            model.0[slot] = Some(Group { hard: state.hard, compacted, snapshot, entries });
        }
        Ok(model)
    }
}

impl Change {
    /// Returns when the log has acknowledged the change.
    pub fn write(&self, log: &FastLog, group: usize) -> Outcome {
        if matches!(self, Change::Create) {
            return Ok(log.create_group(&name(group)).map(drop)?);
        }
        let group = log.group(&name(group)).ok_or("a group is missing")?;
        let mut batch = Batch::new();
        match self {
            Change::Create => {}
            Change::Remove => batch.remove_group(group),
            Change::Append(first, stubs) => {
                let entries = (*first..).zip(stubs).map(|(index, stub)| stub.entry(index));
                batch.append(group, &entries.collect::<Vec<_>>())?;
            }
            Change::Truncate(first) => batch.truncate(group, LogIndex(*first)),
            Change::Vote(hard) => batch.hard_state(group, hard)?,
            Change::Compact(id) => batch.compact(group, *id, AppliedAndSynced::through(id.index)),
            Change::Snapshot(LogId { index, term }) => {
                let (index, term) = (*index, *term);
                let note = SnapshotNote { index, term, id: None, note: Default::default() };
                batch.snapshot_marker(group, &note, AppliedAndSynced::through(index))?;
            }
        }
        Ok(log.write(batch)?)
    }
}
