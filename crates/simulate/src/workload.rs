//! Generates the workload of a simulated run from a seed: the steps that callers perform on a log.
//!
//! Half of the groups behave like a Raft node, and the rest use every operation that a log allows.
//! Every step leaves a log that passes `raftlog verify`, so any finding after a crash was caused by
//! the crash. A [`Shape`] holds the parameters of the workload.

use crate::oracle::{Change, Changes, GroupContents, Model};
use crate::shape::Shape;
use raftlog_model::{
    AppendInstant, AppendTime, Candidate, Entry, EntryKind, GroupId, HardState, LogId, LogIndex,
    SharedBytes, SnapshotNote, StableValue, Term, TimeForm, Vote, Zone,
};
use raftlog_vfs::sim::{Dice, Seed};

/// One step of a run.
#[derive(Clone, Debug)]
pub enum Step {
    /// Operations that are all submitted before the caller waits for any of them.
    Submit(Vec<Changes>),
    /// One operation in which a Raft library stores a HardState, and possibly a snapshot marker and
    /// entries. etcd calls this a Ready. The caller waits until the operation is durable.
    Ready(Changes),
    /// Removes segments that are no longer needed.
    Purge,
    /// Makes everything durable.
    Sync,
    /// Reopens the log. If `closing` is true, the log is closed first. Otherwise it is just
    /// dropped, as when a process ends.
    Reopen { closing: bool },
    /// Lets time pass.
    Wait { ms: u64 },
    /// Another program takes all space on the disk but `bytes`.
    #[cfg(test)]
    LeaveFree { bytes: u64 },
}

impl Step {
    /// The operations that the step submits.
    pub fn operations(&self) -> &[Changes] {
        match self {
            Step::Submit(operations) => operations,
            Step::Ready(operation) => std::slice::from_ref(operation),
            _ => &[],
        }
    }
}

/// A membership as hashicorp/raft writes it, in MessagePack.
const ONE_SERVER: &[u8] =
    b"\x81\xa7Servers\x91\x83\xa8Suffrage\x00\xa2ID\xa11\xa7Address\xa8node-1:1";

/// An endless sequence of steps, determined by the seed and the shape. The first steps create up to
/// two groups.
pub fn endless_steps(seed: Seed, shape: &Shape) -> impl Iterator<Item = Step> + use<> {
    let (term, shape) = (shape.first_term, shape.clone());
    let first_groups: Vec<GroupId> = shape.groups.iter().take(2).cloned().collect();
    let mut first_groups = first_groups.into_iter();
    let mut planner = Planner { dice: Dice::new(seed), model: Model::default(), term, shape };
    std::iter::from_fn(move || match first_groups.next() {
        Some(group) => Some(planner.create(&group)),
        None => Some(planner.step()),
    })
}

/// The steps of a run. The same seed and shape always produce the same steps.
pub fn plan(seed: Seed, shape: &Shape) -> Vec<Step> {
    let count = shape.steps.max(shape.groups.len().min(2));
    reduced(Model::default(), endless_steps(seed, shape).take(count).collect(), shape)
}

/// Truncates payloads to `shape.payload_max_bytes`, and removes the steps in `shape.left_out`.
/// Operations that become invalid without those steps are removed too. `log` is the state before
/// the first step.
pub fn reduced(log: Model, mut steps: Vec<Step>, shape: &Shape) -> Vec<Step> {
    if let Some(payload_max) = shape.payload_max_bytes {
        steps.iter_mut().for_each(|step| truncate_payloads(step, payload_max));
    }
    if shape.left_out.is_empty() {
        return steps;
    }
    let kept = steps.into_iter().enumerate().filter(|(at, _)| !shape.left_out.contains(*at));
    without_invalid_operations(log, kept.map(|(_, step)| step))
}

fn truncate_payloads(step: &mut Step, payload_max: usize) {
    let operations = match step {
        Step::Submit(operations) => operations.as_mut_slice(),
        Step::Ready(operation) => std::slice::from_mut(operation),
        _ => return,
    };
    for (_, change) in operations.iter_mut().flatten() {
        let Change::Append(entries) = change else { continue };
        for entry in entries {
            let payload = entry.payload.as_deref();
            if let Some(short) = payload.and_then(|payload| payload.get(..payload_max)) {
                entry.payload = Some(SharedBytes::from(short));
            }
        }
    }
}

/// Filters out the operations that are invalid when `steps` are applied to `log` in order.
pub fn without_invalid_operations(
    mut log: Model,
    steps: impl IntoIterator<Item = Step>,
) -> Vec<Step> {
    let mut fits = |changes: &Changes| {
        let fits = !changes.is_empty() && log.admits(changes);
        if fits {
            log.apply(changes);
        }
        fits
    };
    steps
        .into_iter()
        .filter_map(|step| match step {
            Step::Submit(mut operations) => {
                operations.retain(&mut fits);
                (!operations.is_empty()).then_some(Step::Submit(operations))
            }
            Step::Ready(changes) => fits(&changes).then_some(Step::Ready(changes)),
            other => Some(other),
        })
        .collect()
}

/// An entry that can be appended to `group`.
pub fn next_entry(group: &GroupContents) -> Entry {
    let last = group.entries.last().map_or(Term(1), |entry| entry.term);
    let term = group.state.hard.term.unwrap_or_default().max(last);
    Entry::command(group.next(), term, &[0xee; 40])
}

/// Picks a payload size from `shape` for an entry in a batch of `count` entries. A batch of several
/// entries does not use the last two sizes, which are the largest in the usual shape, so that one
/// operation does not fill a segment.
pub fn payload_len(dice: &mut Dice, shape: &Shape, count: u64) -> usize {
    let sizes = &shape.payload_bytes;
    let choices = if count > 1 { sizes.len().saturating_sub(2).max(1) } else { sizes.len() };
    sizes[dice.index(choices)]
}

pub fn random_bytes(dice: &mut Dice, len: usize) -> Vec<u8> {
    let mut bytes = vec![0; len];
    for chunk in bytes.chunks_mut(8) {
        chunk.copy_from_slice(&dice.next_u64().to_le_bytes()[..chunk.len()]);
    }
    bytes
}

struct Planner {
    dice: Dice,
    model: Model,
    term: u64,
    shape: Shape,
}

impl Planner {
    fn create(&mut self, group: &GroupId) -> Step {
        let changes = vec![(group.clone(), Change::Create)];
        self.model.apply(&changes);
        Step::Submit(vec![changes])
    }

    fn step(&mut self) -> Step {
        let missing = self.shape.groups.iter().find(|id| self.model.group(id).is_none()).cloned();
        match (self.dice.below(40), missing) {
            (0 | 5, Some(group)) => self.create(&group),
            (0 | 1, _) => Step::Sync,
            (2..=4, _) => Step::Purge,
            (5, _) => Step::Reopen { closing: true },
            (6, _) => Step::Reopen { closing: false },
            (7..=9, _) => Step::Wait { ms: [3, 12, 120, 900][self.dice.index(4)] },
            (10..=14, _) => {
                let count = 2 + self.dice.index(3);
                Step::Submit((0..count).map(|_| self.operation()).collect())
            }
            (15..=21, _) => match self.node() {
                Some(node) => Step::Ready(self.ready(&node)),
                None => Step::Submit(vec![self.operation()]),
            },
            (22 | 23, _) => self.vote_and_commit(),
            _ => Step::Submit(vec![self.operation()]),
        }
    }

    /// Two operations of one group, in either order: one sets term and vote, and one sets the
    /// commit index. The second is submitted while the first may still be queued.
    fn vote_and_commit(&mut self) -> Step {
        let position = self.dice.index(self.model.groups().len());
        let Some(id) = self.model.groups().nth(position).cloned() else { return Step::Sync };
        let hard = self.next_hard_state(&self.contents_of(&id));
        let mut operations = Vec::new();
        for change in self.in_parts(hard) {
            let operation = vec![(id.clone(), change)];
            self.model.apply(&operation);
            operations.push(operation);
        }
        Step::Submit(operations)
    }

    /// The two changes that together set `hard`, in a random order.
    fn in_parts(&mut self, hard: HardState) -> Vec<Change> {
        let vote = Change::TermAndVote(hard.term.unwrap_or_default(), hard.vote);
        let commit = Change::Commit(hard.commit);
        if self.dice.below(2) == 0 { vec![vote, commit] } else { vec![commit, vote] }
    }

    /// One operation, sometimes on several groups.
    fn operation(&mut self) -> Changes {
        let count = if self.dice.below(4) == 0 { 2 + self.dice.index(3) } else { 1 };
        let mut changes = Changes::new();
        for _ in 0..count {
            let at = self.dice.index(self.model.groups().len());
            let Some(id) = self.model.groups().nth(at).cloned() else { break };
            let planned = if self.shape.is_driven_like_raft_node(&id) && !self.shape.has_one_group()
            {
                self.proposal(&id)
            } else {
                self.change(&id)
            };
            let planned: Changes = planned.into_iter().map(|change| (id.clone(), change)).collect();
            self.model.apply(&planned);
            changes.extend(planned);
        }
        changes
    }

    /// A random group that behaves like a Raft node; `None` if no such group exists yet.
    fn node(&mut self) -> Option<GroupId> {
        let is_node = |id: &&GroupId| self.shape.is_driven_like_raft_node(id);
        let nodes: Vec<GroupId> = self.model.groups().filter(is_node).cloned().collect();
        nodes.get(self.dice.index(nodes.len())).cloned()
    }

    fn contents_of(&self, id: &GroupId) -> GroupContents {
        self.model.group(id).cloned().unwrap_or_default()
    }

    /// Acts like a leader between two [`Step::Ready`]s: appends entries, or compacts committed
    /// ones.
    fn proposal(&mut self, id: &GroupId) -> Vec<Change> {
        let group = self.contents_of(id);
        let Some(term) = group.state.hard.term else {
            let term = Some(Term(self.shape.first_term));
            return vec![Change::Hard(HardState { term, ..HardState::default() })];
        };
        let commit = group.state.hard.commit.unwrap_or_default();
        match (self.dice.below(4), group.id_at(commit)) {
            (0, Some(committed)) => self.compaction(&group, committed),
            _ => vec![Change::Append(self.entries(group.next(), term))],
        }
    }

    /// Removes the entries up to and including `through`. If the recorded snapshot does not cover
    /// them, a newer snapshot is recorded first.
    fn compaction(&mut self, group: &GroupContents, through: LogId) -> Vec<Change> {
        let known = group.state.snapshot.as_ref();
        let is_behind = known.is_some_and(|snapshot| snapshot.index < through.index);
        let note = is_behind.then(|| Change::Note(self.snapshot(through.index, through.term)));
        note.into_iter().chain([Change::Compact(through)]).collect()
    }

    /// The operation of a [`Step::Ready`]. Its parts are in the order in which Raft libraries store
    /// them: snapshot marker, entries, HardState.
    fn ready(&mut self, id: &GroupId) -> Changes {
        let group = self.contents_of(id);
        let mut hard = group.state.hard.clone();
        let mut next = group.next();
        let last_term = group.entries.last().map(|entry| entry.term);
        let term = hard.term.max(last_term).unwrap_or(Term(self.shape.first_term));
        let elected = self.dice.below(3) == 0;
        let term = if elected { Term(term.0 + 1) } else { term };
        let mut changes = Changes::new();
        let mut put = |change: Change| changes.push((id.clone(), change));
        if self.dice.below(8) == 0 {
            let index = LogIndex(next.0 + self.dice.below(3));
            let snapshot = self.snapshot(index, term);
            let installs = self.dice.below(2) == 0;
            put(if installs { Change::Install(snapshot) } else { Change::Marker(snapshot) });
            next = LogIndex(index.0 + 1);
            hard.commit = Some(index);
        } else if elected && self.dice.below(2) == 0 {
            // A new leader overwrites entries that were never committed.
            let snapshot = group.state.snapshot.as_ref().map(|snapshot| snapshot.index);
            let commit = hard.commit.max(snapshot).unwrap_or_default().0;
            let first = group.entries.first().map_or(next.0, |entry| entry.index.0);
            let lowest = first.max(commit + 1).min(next.0);
            next = LogIndex(lowest + self.dice.below(next.0 - lowest + 1));
        }
        if self.dice.below(5) != 0 {
            let entries = self.entries(next, term);
            next = LogIndex(next.0 + entries.len() as u64);
            put(Change::Append(entries));
        }
        let commit = hard.commit.unwrap_or_default().0;
        let last = next.0 - 1;
        hard.commit = Some(LogIndex(commit + self.dice.below(last.saturating_sub(commit) + 1)));
        hard.term = Some(term);
        if elected {
            let candidate = Candidate::Bytes(SharedBytes::from(&b"10.0.0.7:8300"[..]));
            hard.vote = Some(Vote { term: Some(term), candidate: Some(candidate) });
        }
        if self.dice.below(2) == 0 {
            put(Change::Hard(hard));
        } else {
            self.in_parts(hard).into_iter().for_each(put);
        }
        self.model.apply(&changes);
        changes
    }

    /// A random change of any kind that a log allows.
    fn change(&mut self, id: &GroupId) -> Vec<Change> {
        let group = self.contents_of(id);
        let next = group.next();
        let Some(term) = group.state.hard.term else {
            return vec![Change::Hard(self.next_hard_state(&group))];
        };
        let first = group.entries.first().map_or(next.0, |entry| entry.index.0);
        let mut random_entry_from = |lowest: u64| {
            let index = (lowest < next.0).then(|| lowest + self.dice.below(next.0 - lowest));
            index.and_then(|index| group.id_at(LogIndex(index)))
        };
        let at = random_entry_from(first);
        // Entries that are committed or covered by a snapshot must not change.
        let snapshot = group.state.snapshot.as_ref().map(|snapshot| snapshot.index);
        let committed = group.state.hard.commit.max(snapshot).unwrap_or_default();
        let uncommitted = random_entry_from(first.max(committed.0 + 1));
        vec![match (self.dice.below(25), at, uncommitted) {
            (0 | 1, _, Some(entry)) => Change::Truncate(entry.index),
            (2 | 3, _, Some(entry)) => Change::Append(self.entries(entry.index, term)),
            (4..=7, Some(at), _) => return self.compaction(&group, at),
            (8, ..) => {
                let index = LogIndex(next.0 + self.dice.below(3));
                Change::Marker(self.snapshot(index, term))
            }
            (9, Some(at), _) => Change::Marker(self.snapshot(at.index, at.term)),
            (10, Some(at), _) => Change::Note(self.snapshot(at.index, at.term)),
            (11 | 12, ..) => Change::Hard(self.next_hard_state(&group)),
            (13, ..) => {
                let number = self.dice.next_u64().to_be_bytes();
                Change::Put(self.key(), StableValue::bytes(&number))
            }
            (14, ..) => Change::Delete(self.key()),
            (15, _, Some(entry)) => return self.conflicting_snapshot(&group, entry.index),
            (16, Some(at), _) => Change::Install(self.snapshot(at.index, at.term)),
            (17, ..) => Change::Install(self.snapshot_outside_log(&group, term)),
            (18, ..) => return self.clearing(term),
            _ => Change::Append(self.entries(next, term)),
        }]
    }

    /// A new leader sends a snapshot that ends at `index`, where the group has an older entry.
    fn conflicting_snapshot(&mut self, group: &GroupContents, index: LogIndex) -> Vec<Change> {
        let term = self.next_term(group);
        vec![Change::TermAndVote(term, None), Change::Install(self.snapshot(index, term))]
    }

    /// The group's own snapshot again, an older snapshot, or a snapshot beyond the last entry.
    fn snapshot_outside_log(&mut self, group: &GroupContents, term: Term) -> SnapshotNote {
        match (self.dice.below(3), &group.state.snapshot, group.state.compacted) {
            (0, Some(known), _) => known.clone(),
            (1, Some(_), Some(compacted)) => {
                let index = LogIndex(1 + self.dice.below(compacted.index.0));
                self.snapshot(index, compacted.term)
            }
            _ => {
                let index = LogIndex(group.next().0 + self.dice.below(3));
                self.snapshot(index, term)
            }
        }
    }

    /// Clears the group and removes its commit index. The same operation may set a key before
    /// that, and append entries afterwards.
    fn clearing(&mut self, term: Term) -> Vec<Change> {
        let mut changes = Vec::new();
        if self.dice.below(2) == 0 {
            changes.push(Change::Put(self.key(), StableValue::bytes(b"before the clear")));
        }
        changes.extend([Change::Clear, Change::Commit(None)]);
        if self.dice.below(2) == 0 {
            changes.push(Change::Append(self.entries(LogIndex(1), term)));
        }
        changes
    }

    fn key(&mut self) -> Vec<u8> {
        self.shape.keys[self.dice.index(self.shape.keys.len())].clone()
    }

    fn entries(&mut self, first: LogIndex, term: Term) -> Vec<Entry> {
        let count = if self.dice.below(3) == 0 { 1 + self.dice.below(5) } else { 1 };
        (first.0..first.0 + count)
            .map(|index| {
                let len = payload_len(&mut self.dice, &self.shape, count);
                let is_random = self.dice.below(5) != 0;
                let payload =
                    if is_random { random_bytes(&mut self.dice, len) } else { vec![0; len] };
                self.with_rare_fields(Entry::command(LogIndex(index), term, &payload))
            })
            .collect()
    }

    /// Gives some entries another kind, extensions or an append time. `kind_code` is
    /// hashicorp/raft's number for the kind.
    fn with_rare_fields(&mut self, mut entry: Entry) -> Entry {
        match self.dice.below(8) {
            0 => {
                entry.kind = EntryKind::Configuration;
                entry.kind_code = Some(5);
                entry.payload = Some(SharedBytes::from(ONE_SERVER));
            }
            1 => {
                entry.kind = EntryKind::Noop;
                entry.kind_code = Some(1);
                entry.payload = None;
            }
            2 => {
                let nanoseconds = u32::try_from(self.dice.below(1_000_000_000)).unwrap_or_default();
                entry.extra.extensions = Some(SharedBytes::from(&b"chunk 1 of 1"[..]));
                entry.extra.appended_at = AppendTime::At(AppendInstant {
                    unix_seconds: 1_700_000_000,
                    nanoseconds,
                    form: TimeForm::New,
                    zone: Zone::Utc,
                });
            }
            _ => {}
        }
        entry
    }

    fn snapshot(&mut self, index: LogIndex, term: Term) -> SnapshotNote {
        let id = (self.dice.below(2) == 0).then(|| format!("{term}-{index}"));
        SnapshotNote { index, term, id, note: SharedBytes::default() }
    }

    fn next_term(&mut self, group: &GroupContents) -> Term {
        self.term = self.term.max(group.state.hard.term.unwrap_or_default().0) + 1;
        Term(self.term)
    }

    /// A new term, perhaps a vote, and a commit index that is not lower than before.
    fn next_hard_state(&mut self, group: &GroupContents) -> HardState {
        let term = Some(self.next_term(group));
        let vote = Vote { term, candidate: None };
        let commit = group.state.hard.commit.unwrap_or_default().0;
        let further = self.dice.below(group.next().0.saturating_sub(commit).max(1));
        HardState {
            term,
            vote: (self.dice.below(2) == 0).then_some(vote),
            commit: Some(LogIndex(commit + further)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::shape::StepList;
    use raftlog_model::LogState;
    use std::collections::BTreeSet;

    #[test]
    fn a_seed_always_gives_the_same_plan_and_every_step_is_possible() {
        for seed in 0..50 {
            let shape = Shape::usual(80);
            let steps = plan(Seed(seed), &shape);
            let text = format!("{steps:?}");
            assert_eq!(text, format!("{:?}", plan(Seed(seed), &shape)));
            let possible = without_invalid_operations(Model::default(), steps);
            assert_eq!(text, format!("{possible:?}"), "seed {seed}");
        }
    }

    #[test]
    fn a_plan_can_have_shorter_payloads_and_fewer_steps() {
        let whole = Shape::usual(60);
        let short = Shape { payload_max_bytes: Some(10), ..Shape::usual(60) };
        let payloads = |shape: &Shape| {
            let mut sizes = Vec::new();
            for step in plan(Seed(7), shape) {
                for (_, change) in step.operations().iter().flatten() {
                    let Change::Append(entries) = change else { continue };
                    sizes.extend(entries.iter().map(|entry| entry.payload_bytes().len()));
                }
            }
            sizes
        };
        let expected: Vec<usize> = payloads(&whole).iter().map(|size| (*size).min(10)).collect();
        assert_eq!(payloads(&short), expected);
        let without = Shape { left_out: StepList::default().with(5..30), ..Shape::usual(60) };
        assert!(plan(Seed(7), &without).len() <= 35);
    }

    #[test]
    fn node_groups_keep_the_raft_log_invariants() {
        let one_group = Shape { groups: vec![GroupId::Unnamed], ..Shape::usual(120) };
        for shape in [Shape::usual(120), one_group] {
            assert_obeys_raft(&shape);
        }
    }

    fn assert_obeys_raft(shape: &Shape) {
        let (mut readys, mut markers) = (0, 0);
        for seed in 0..40 {
            let mut model = Model::default();
            for step in plan(Seed(seed), shape) {
                if let Step::Ready(changes) = &step {
                    readys += 1;
                    let marked = |(_, change): &_| matches!(change, Change::Marker(_));
                    markers += usize::from(changes.iter().any(marked));
                }
                for changes in step.operations() {
                    model.apply(changes);
                    for id in shape.groups.iter().filter(|id| shape.is_driven_like_raft_node(id)) {
                        let Some(group) = model.group(id) else { continue };
                        let hard = &group.state.hard;
                        let commit = hard.commit.unwrap_or_default();
                        assert!(commit < group.next(), "{id:?} {group:?}");
                        let last = group.entries.last().map(|entry| entry.term);
                        assert!(hard.term.is_none() || hard.term >= last, "{id:?} {group:?}");
                    }
                }
            }
        }
        assert!(readys > 100 && markers > 10, "{readys} {markers}");
    }

    /// The situation in which a snapshot is installed, or a group is cleared.
    fn situation(group: &GroupContents, change: &Change) -> Option<&'static str> {
        let LogState { compacted, snapshot: known, stable, .. } = &group.state;
        let snapshot = match change {
            Change::Install(snapshot) => snapshot,
            Change::Clear if compacted.is_none() => return Some("clear without compaction"),
            Change::Clear if !stable.is_empty() => return Some("clear with compaction and keys"),
            _ => return None,
        };
        Some(match group.id_at(snapshot.index) {
            Some(entry) if entry.term == snapshot.term => "matching",
            Some(_) => "conflicting",
            None if known.as_ref() == Some(snapshot) => "repeated",
            None if snapshot.index < group.next() => "older",
            None => "beyond the end",
        })
    }

    #[test]
    fn plans_install_snapshots_and_clear_groups_in_every_situation() {
        let mut situations = BTreeSet::new();
        for seed in 0..60 {
            let mut model = Model::default();
            let steps = plan(Seed(seed), &Shape::usual(60));
            for (id, change) in steps.iter().flat_map(Step::operations).flatten() {
                situations.extend(model.group(id).and_then(|group| situation(group, change)));
                model.apply(&vec![(id.clone(), change.clone())]);
            }
        }
        assert_eq!(situations.len(), 7, "{situations:?}");
    }

    #[test]
    fn steps_after_a_missing_one_stay_if_they_are_still_possible() {
        let shape = Shape::usual(60);
        let steps = plan(Seed(3), &shape);
        let odd = steps.iter().enumerate().filter(|(at, _)| *at == 0 || at % 2 == 1);
        let kept = without_invalid_operations(Model::default(), odd.map(|(_, step)| step.clone()));
        assert!(kept.len() > 5 && kept.len() < steps.len());
    }
}
