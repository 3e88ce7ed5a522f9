//! Records what callers did to a log and what the log acknowledged. Computes which operations must
//! survive a crash at a given moment, and what the callers lose if only a given number of
//! operations survive.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::time::Duration;

use crate::oracle::model::{Change, Changes, Model, State};
use crate::oracle::promise::{AckStage, MayLose, ModePromise, RETRY_AFTER};
use raftlog_model::{GroupId, HardState, LogId, LogIndex};

/// A number of operations. `OpNumber(3)` also stands for the third operation.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct OpNumber(pub usize);

/// The stable key in which hashicorp/raft keeps its term. Stable keys are the small key-value store
/// that a log keeps alongside its entries.
pub(crate) const TERM_KEY: &[u8] = b"CurrentTerm";
/// The stable keys in which hashicorp/raft keeps its vote: the term and the candidate.
pub(crate) const VOTE_KEYS: [&[u8]; 2] = [b"LastVoteTerm", b"LastVoteCand"];

/// An operation as its caller saw it.
#[derive(Clone, Debug)]
struct Op {
    changes: Changes,
    changes_vote: bool,
    changes_term: bool,
    /// When the operation was acknowledged; `None` if it has not been.
    acknowledged: Option<Duration>,
}

impl Op {
    /// How many entries the operation appends.
    fn entry_count(&self) -> usize {
        let appended = self.changes.iter().map(|(_, change)| match change {
            Change::Append(entries) => entries.len(),
            _ => 0,
        });
        appended.sum()
    }

    /// Whether the durability promise for terms and votes applies to the operation. The promise
    /// covers every stable key, because any key may hold a term or a vote.
    fn counts_as_vote(&self) -> bool {
        let changes_key =
            |(_, change): &(_, Change)| matches!(change, Change::Put(..) | Change::Delete(_));
        self.changes_vote || self.changes_term || self.changes.iter().any(changes_key)
    }
}

/// An entry, and the position of the operation that appended it.
#[derive(Clone, Copy)]
struct Appended {
    entry: LogId,
    position: usize,
}

/// All operations on a log, and what was acknowledged.
#[derive(Clone, Debug)]
pub struct History {
    /// What the log promises.
    mode_promise: ModePromise,
    ops: Vec<Op>,
    /// `digests[n]` is the digest of the log after `n` operations.
    digests: Vec<u128>,
    /// The states that the log may have if failed operations reached the disk anyway. Maps each
    /// state's digest to the number of successful operations in that state.
    failed: HashMap<u128, OpNumber>,
    /// What the log held before the first operation.
    initial: Model,
    /// What the log holds now.
    model: Model,
    /// How many operations the latest sync or close covers.
    synced: OpNumber,
    /// How many operations the log reported as durable.
    watermark: OpNumber,
    /// How many operations readers saw. Only set in modes that show readers nothing but durable
    /// operations.
    seen: OpNumber,
    /// The longest time for which any earlier call to the log kept the disk busy. This is taken as
    /// the longest time that a flush can take. Calls of every kind count, because a flush may have
    /// to begin a new segment or wait for a purge.
    longest_call: Duration,
    /// How long the disk has been busy with the current call. `None` while the log is being opened:
    /// opening delays no operation, so it does not count as a flush.
    busy: Option<Duration>,
    /// When the disk refused a call while acknowledged operations could be waiting in memory.
    refused_at: Option<Duration>,
}

/// The promises at one moment: how many operations there were, and how many of them each promise
/// covers. Each number is a prefix: `OpNumber(3)` covers the first three operations.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct Promises {
    /// The time of this moment.
    pub at: Duration,
    /// All operations so far. The log cannot have more after a crash.
    pub accepted: OpNumber,
    /// Operations through the last acknowledged one.
    pub acknowledged: OpNumber,
    /// Covered because they were acknowledged, in a mode that loses no acknowledged operation.
    pub by_ack: OpNumber,
    /// Covered because a change of term, vote or stable key was acknowledged.
    pub by_vote: OpNumber,
    /// Covered by a sync or a close that returned.
    pub by_sync: OpNumber,
    /// Covered because the log reported them as durable.
    pub by_watermark: OpNumber,
    /// Covered because a reader saw them, in a mode that shows readers only durable operations.
    pub by_sight: OpNumber,
    /// Covered because the mode limits how many entries may be lost, and how old lost operations
    /// may be.
    pub by_bound: OpNumber,
}

impl Promises {
    /// Operations that must survive a crash.
    pub(crate) fn promised(&self) -> OpNumber {
        let by_call = self.by_ack.max(self.by_vote).max(self.by_sync);
        by_call.max(self.by_watermark).max(self.by_sight).max(self.by_bound)
    }
}

/// The acknowledged operations that a crash lost.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Loss {
    /// How many entries are lost. Entries that had been deleted before the crash do not count.
    pub entries: u64,
    /// The groups of these entries.
    pub groups: BTreeSet<GroupId>,
    /// Age of the oldest lost operation.
    pub window: Duration,
    /// How many lost operations changed a vote.
    pub votes: u64,
    /// How many lost operations changed a term.
    pub terms: u64,
}

impl History {
    /// The history of an empty log that makes the promises of `mode_promise`.
    pub(crate) fn new(mode_promise: ModePromise) -> History {
        History::starting_with(mode_promise, Model::default())
    }

    /// Like [`History::new`], for a log that already holds `initial`.
    pub(crate) fn starting_with(mode_promise: ModePromise, initial: Model) -> History {
        History {
            mode_promise,
            ops: Vec::new(),
            digests: vec![initial.digest()],
            failed: HashMap::new(),
            model: initial.clone(),
            initial,
            synced: OpNumber(0),
            watermark: OpNumber(0),
            seen: OpNumber(0),
            longest_call: Duration::ZERO,
            busy: Some(Duration::ZERO),
            refused_at: None,
        }
    }

    /// What the log holds now.
    pub(crate) fn model(&self) -> &Model {
        &self.model
    }

    /// How many operations have been accepted.
    pub(crate) fn accepted(&self) -> OpNumber {
        OpNumber(self.ops.len())
    }

    /// Adds an operation, and returns its number.
    pub(crate) fn accept(&mut self, changes: Changes) -> OpNumber {
        let (mut changes_vote, mut changes_term) = (false, false);
        for (id, change) in &changes {
            match change {
                Change::Hard(hard) => {
                    let before = self.model.group(id).map(|held| &held.state.hard);
                    changes_term |= before.and_then(|before| before.term) != hard.term;
                    changes_vote |=
                        before.and_then(|before| before.vote.as_ref()) != hard.vote.as_ref();
                }
                Change::TermAndVote(term, vote) => {
                    let before = self.model.group(id).map(|held| &held.state.hard);
                    changes_term |= before.and_then(|before| before.term) != Some(*term);
                    changes_vote |= before.and_then(|before| before.vote.as_ref()) != vote.as_ref();
                }
                Change::Put(key, _) | Change::Delete(key) => {
                    changes_term |= key == TERM_KEY;
                    changes_vote |= VOTE_KEYS.contains(&key.as_slice());
                }
                _ => {}
            }
        }
        self.model.apply(&changes);
        self.digests.push(self.model.digest());
        self.ops.push(Op { changes, changes_vote, changes_term, acknowledged: None });
        self.accepted()
    }

    /// Removes all operations after the last acknowledged one, because one of them failed. The
    /// removed operations may still turn up in a recovered log until a later operation is promised
    /// to be durable. Operations through `staying` are not removed. Returns the removed ones.
    pub(crate) fn take_back_unanswered_after(&mut self, staying: OpNumber) -> Vec<Changes> {
        let last_acknowledged = self.ops.iter().rposition(|op| op.acknowledged.is_some());
        let kept = last_acknowledged.map_or(0, |position| position + 1).max(staying.0);
        let failed = self.digests.split_off(kept + 1);
        self.failed.extend(failed.into_iter().map(|digest| (digest, OpNumber(kept))));
        let removed = self.ops.split_off(kept);
        self.model = self.model_after(OpNumber(kept));
        removed.into_iter().map(|op| op.changes).collect()
    }

    /// Records that operation `op` was acknowledged at `now`.
    pub(crate) fn acknowledge(&mut self, op: OpNumber, now: Duration) {
        if let Some(op) = op.0.checked_sub(1).and_then(|at| self.ops.get_mut(at)) {
            op.acknowledged.get_or_insert(now);
        }
    }

    /// Records that a sync or close returned, covering all operations through `op`.
    pub(crate) fn synced(&mut self, op: OpNumber) {
        self.synced = self.synced.max(op);
    }

    /// Records that the log reported all operations through `op` as durable.
    pub(crate) fn record_reported_durable(&mut self, op: OpNumber) {
        self.watermark = self.watermark.max(op);
    }

    /// Records that a reader saw all operations through `op`, in a mode that shows readers only
    /// durable operations.
    pub(crate) fn seen(&mut self, op: OpNumber) {
        self.seen = self.seen.max(op);
    }

    /// Records the start of a call to the log.
    pub(crate) fn call_begins(&mut self) {
        self.longest_call = self.longest_flush();
        self.busy = Some(Duration::ZERO);
    }

    /// Records that the log is being opened, which does not count towards the duration of a flush.
    pub(crate) fn opening_begins(&mut self) {
        self.longest_call = self.longest_flush();
        self.busy = None;
    }

    /// Records that the disk refuses a call at `now`.
    pub(crate) fn disk_refuses(&mut self, now: Duration) {
        self.refused_at = (self.mode_promise.ack == AckStage::Accepted).then_some(now);
    }

    /// The age at `now` of an operation that was acknowledged at `since`. A refused flush and the
    /// pause after it do not count, because no engine can write to a disk that refuses.
    fn age(&self, since: Duration, now: Duration) -> Duration {
        let stalled = self.refused_at.map_or(Duration::ZERO, |refused| {
            let retried = refused + self.longest_flush() + RETRY_AFTER;
            retried.min(now).saturating_sub(refused.max(since))
        });
        now.saturating_sub(since + stalled)
    }

    /// Records that the disk was busy for `time`.
    pub(crate) fn disk_took(&mut self, time: Duration) {
        self.busy = self.busy.map(|busy| busy + time);
    }

    /// The longest time that a flush took on this disk.
    pub(crate) fn longest_flush(&self) -> Duration {
        self.longest_call.max(self.busy.unwrap_or_default())
    }

    /// What must survive a power cut at `now`, and what must survive a process kill.
    pub(crate) fn promises(&self, now: Duration) -> (Promises, Promises) {
        let power = self.promises_allowing(self.mode_promise.power, now);
        let mut kill = self.promises_allowing(self.mode_promise.kill, now);
        kill.by_bound = kill.by_bound.max(power.by_bound);
        (power, kill)
    }

    /// What must survive a crash at `now`, given the losses that `may_lose` allows.
    fn promises_allowing(&self, may_lose: MayLose, now: Duration) -> Promises {
        // Finds the last acknowledged operation that `is_wanted` accepts, and returns the number of
        // operations up to and including it. `is_wanted` receives an operation and the time since
        // that operation was acknowledged.
        let through_last = |is_wanted: &dyn Fn(&Op, Duration) -> bool| {
            let is_wanted =
                |op: &Op| op.acknowledged.is_some_and(|time| is_wanted(op, self.age(time, now)));
            OpNumber(self.ops.iter().rposition(is_wanted).map_or(0, |position| position + 1))
        };
        let acknowledged = through_last(&|_, _| true);
        let (by_ack, by_bound) = match may_lose {
            MayLose::Nothing => (acknowledged, OpNumber(0)),
            MayLose::SinceSyncPoint => (OpNumber(0), OpNumber(0)),
            MayLose::Recent { entries, age } => {
                let flush = self.longest_flush();
                let by_age = age.map(|limit| {
                    // A sync is part of a flush, so the flush time also bounds the sync time.
                    let safe_age = limit.bound(flush, flush);
                    through_last(&|_, age| age > safe_age)
                });
                let by_entries =
                    entries.map(|entries_max| self.promised_by_entry_limit(entries_max));
                (OpNumber(0), by_age.max(by_entries).unwrap_or_default())
            }
        };
        let keeps_votes = self.mode_promise.vote == AckStage::Durable;
        Promises {
            at: now,
            accepted: self.accepted(),
            acknowledged,
            by_ack,
            by_vote: through_last(&|op, _| keeps_votes && op.counts_as_vote()),
            by_sync: self.synced,
            by_watermark: self.watermark,
            by_sight: self.seen,
            by_bound,
        }
    }

    /// The operations that must survive if at most `entries_max` acknowledged entries may be lost.
    fn promised_by_entry_limit(&self, entries_max: u32) -> OpNumber {
        // Count entries backwards from the newest operation.
        let mut entries = 0;
        let is_safe = |op: &Op| {
            entries += if op.acknowledged.is_some() { op.entry_count() } else { 0 };
            entries > entries_max as usize
        };
        OpNumber(self.ops.iter().rposition(is_safe).map_or(0, |position| position + 1))
    }

    /// The largest number of operations, from `min` to `max`, after which the log has this digest;
    /// `None` if there is no such number. If the digest is that of a log in which failed operations
    /// reached the disk, the result counts only the successful operations before them.
    pub(crate) fn last_count_with_digest(
        &self,
        digest: u128,
        min: OpNumber,
        max: OpNumber,
    ) -> Option<OpNumber> {
        let known =
            (min.0..=max.0).rev().map(OpNumber).find(|op| self.has_digest_after(*op, digest));
        let is_allowed = |op: &OpNumber| (min..=max).contains(op);
        known.or_else(|| self.failed.get(&digest).copied().filter(is_allowed))
    }

    /// Whether the log has this digest after `op` operations.
    pub(crate) fn has_digest_after(&self, op: OpNumber, digest: u128) -> bool {
        self.digests.get(op.0) == Some(&digest)
    }

    /// How many operations a reader has certainly seen if it sees a log with this digest; `None` if
    /// the log never had this digest. The log may have had the same digest after several different
    /// numbers of operations. The result is then the lowest of these numbers that is at least
    /// `self.seen`. If all of them are below `self.seen`, the result is the highest.
    pub(crate) fn surely_seen(&self, digest: u128) -> Option<OpNumber> {
        let all = 0..self.digests.len();
        let mut possible = all.map(OpNumber).filter(|op| self.has_digest_after(*op, digest));
        possible.clone().find(|op| *op >= self.seen).or_else(|| possible.next_back())
    }

    /// What the log holds after `op` operations. Replays the history from the start.
    pub(crate) fn state_after(&self, op: OpNumber) -> State {
        self.model_after(op).state()
    }

    /// Like [`History::state_after`], but more operations can be applied to the result.
    pub(crate) fn model_after(&self, op: OpNumber) -> Model {
        let mut model = self.initial.clone();
        self.ops.iter().take(op.0).for_each(|op| model.apply(&op.changes));
        model
    }

    /// The operation at the zero-based `position`, and when it was acknowledged.
    pub(crate) fn operation(&self, position: usize) -> Option<(&Changes, Option<Duration>)> {
        self.ops.get(position).map(|op| (&op.changes, op.acknowledged))
    }

    /// What the log holds after each number of operations from `min` to `max`.
    pub(crate) fn states(&self, min: OpNumber, max: OpNumber) -> Vec<(OpNumber, State)> {
        let mut model = self.model_after(min);
        let mut states = vec![(min, model.state())];
        let later = self.ops.iter().enumerate().skip(min.0);
        for (position, op) in later.take(max.0.saturating_sub(min.0)) {
            model.apply(&op.changes);
            states.push((OpNumber(position + 1), model.state()));
        }
        states
    }

    /// Maps each entry in the log after `ops` operations, by group and index, to the position of
    /// the operation that appended it.
    fn appending_op_positions(
        &self,
        ops: OpNumber,
    ) -> BTreeMap<&GroupId, BTreeMap<LogIndex, Appended>> {
        let mut writers: BTreeMap<&GroupId, BTreeMap<LogIndex, Appended>> = BTreeMap::new();
        for (position, op) in self.ops.iter().enumerate().take(ops.0) {
            for (id, change) in &op.changes {
                let group = writers.entry(id).or_default();
                if group.values().any(|appended| change.conflicts_with(appended.entry)) {
                    group.clear();
                }
                group.retain(|index, _| !change.removes(*index));
                if let Change::Append(entries) = change {
                    for entry in entries {
                        group.insert(entry.index, Appended { entry: entry.id(), position });
                    }
                }
            }
        }
        writers
    }

    /// The acknowledged operations that are lost in a crash at the moment that `promises`
    /// describes. There is one item for every possible outcome: item `n` is the loss if the first
    /// `n` operations survive.
    pub(crate) fn losses(&self, promises: &Promises) -> Vec<Loss> {
        // For each operation, the group of each of its entries that is still in the log.
        let mut groups_of_entries = vec![Vec::new(); self.ops.len()];
        for (group, entries) in self.appending_op_positions(promises.acknowledged) {
            for appended in entries.into_values() {
                groups_of_entries[appended.position].push(group);
            }
        }
        // Accumulate the losses from the newest operation backwards.
        let mut losses = vec![Loss::default()];
        let ops = self.ops.iter().enumerate().take(promises.accepted.0);
        for (position, op) in ops.rev() {
            let mut loss = losses[losses.len() - 1].clone();
            // An operation that was acknowledged after `promises.at` does not count. An operation
            // that was acknowledged exactly then counts only if `promises` includes it.
            let age = op.acknowledged.and_then(|time| promises.at.checked_sub(time));
            let counts = |age: &Duration| !age.is_zero() || position < promises.acknowledged.0;
            if let Some(age) = age.filter(counts) {
                let groups = &groups_of_entries[position];
                loss.entries += groups.len() as u64;
                loss.groups.extend(groups.iter().copied().cloned());
                loss.window = loss.window.max(age);
                loss.votes += u64::from(op.changes_vote);
                loss.terms += u64::from(op.changes_term);
            }
            losses.push(loss);
        }
        losses.reverse();
        losses
    }

    /// The acknowledged operations that are lost in a crash at the moment that `promises`
    /// describes, if only the first `kept` operations survive.
    pub(crate) fn loss(&self, kept: OpNumber, promises: &Promises) -> Loss {
        self.losses(promises).into_iter().nth(kept.0).unwrap_or_default()
    }

    /// How many operations the recovered log `found` contains before the first missing one. This is
    /// used when a recovered log fails a check.
    pub(crate) fn intact_prefix(&self, promises: &Promises, found: &State) -> OpNumber {
        let expected = self.state_after(promises.acknowledged);
        let writers = self.appending_op_positions(promises.acknowledged);
        // A change is missing if its effect is visible in `expected`, but not in `found`.
        let is_missing = |position: usize, (id, change): &(GroupId, Change)| {
            let (Some(found), Some(expected)) = (found.get(id), expected.get(id)) else {
                return true;
            };
            let (found_state, expected_state) = (&found.state, &expected.state);
            match change {
                Change::Append(entries) => entries.iter().any(|entry| {
                    let writer = writers[id].get(&entry.index).map(|appended| appended.position);
                    writer == Some(position) && !found.holds(entry)
                }),
                Change::Hard(hard) => expected_state.hard == *hard && found_state.hard != *hard,
                Change::TermAndVote(term, vote) => {
                    let has_both =
                        |hard: &HardState| hard.term == Some(*term) && hard.vote == *vote;
                    has_both(&expected_state.hard) && !has_both(&found_state.hard)
                }
                Change::Commit(index) => {
                    expected_state.hard.commit == *index && found_state.hard.commit != *index
                }
                Change::Put(key, value) => {
                    expected_state.stable.get(key) == Some(value)
                        && found_state.stable.get(key) != Some(value)
                }
                _ => false,
            }
        };
        let mut ops = self.ops.iter().take(promises.acknowledged.0).enumerate();
        let first_missing = ops.position(|(position, op)| {
            op.changes.iter().any(|change| is_missing(position, change))
        });
        first_missing.map_or(promises.acknowledged, OpNumber)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::mode::Mode;
    use crate::oracle::{GroupContents, promise_of};
    use crate::workload::next_entry;
    use raftlog_model::{Durability, Entry, SnapshotNote, StableValue, Term, Vote};

    struct TestLog {
        history: History,
        /// The only group.
        id: GroupId,
    }

    impl TestLog {
        /// A log at durability level -1, which promises little. The first operation creates the
        /// group.
        fn new() -> TestLog {
            let mode = Mode { durability: Durability::Low, ..Mode::default() };
            let mut log =
                TestLog { history: History::new(promise_of(&mode, 8)), id: GroupId::named("g") };
            log.add_acknowledged(vec![Change::Create]);
            log
        }

        /// Adds one operation that is acknowledged at once.
        fn add_acknowledged(&mut self, changes: Vec<Change>) {
            let changes = changes.into_iter().map(|change| (self.id.clone(), change)).collect();
            let op = self.history.accept(changes);
            self.history.acknowledge(op, Duration::from_millis(1));
        }

        fn append(&mut self, count: usize) {
            let mut held = self.history.model().group(&self.id).cloned().unwrap_or_default();
            let entries: Vec<Entry> = (0..count)
                .map(|_| {
                    let entry = next_entry(&held);
                    held.entries.push(entry.clone());
                    entry
                })
                .collect();
            self.add_acknowledged(vec![Change::Append(entries)]);
        }

        /// What must survive a power cut now.
        fn promises(&self) -> Promises {
            self.history.promises(Duration::from_millis(5)).0
        }

        /// What a power cut loses if the first `kept` operations survive.
        fn loss(&self, kept: usize) -> Loss {
            self.history.loss(OpNumber(kept), &self.promises())
        }
    }

    #[test]
    fn entries_that_were_deleted_before_the_power_cut_are_not_lost() {
        let mut log = TestLog::new();
        log.append(5);
        log.append(3);
        assert_eq!(log.loss(1).entries, 8);
        log.add_acknowledged(vec![Change::Compact(LogId { index: LogIndex(4), term: Term(1) })]);
        assert_eq!((log.loss(1).entries, log.loss(2).entries), (4, 3));
        log.add_acknowledged(vec![Change::Truncate(LogIndex(7))]);
        assert_eq!((log.loss(1).entries, log.loss(2).entries), (2, 1));
        log.add_acknowledged(vec![Change::Compact(LogId { index: LogIndex(6), term: Term(1) })]);
        assert_eq!(log.loss(1).entries, 0);
        assert!(!log.loss(1).window.is_zero(), "the operations are lost all the same");
    }

    #[test]
    fn entries_that_a_snapshot_or_a_clear_removed_are_not_lost() {
        let install = |index, term| {
            let note = Default::default();
            Change::Install(SnapshotNote {
                index: LogIndex(index),
                term: Term(term),
                id: None,
                note,
            })
        };
        let cases =
            [(install(2, 1), 3), (install(2, 2), 0), (install(9, 1), 0), (Change::Clear, 0)];
        for (change, lost_entries) in cases {
            let mut log = TestLog::new();
            log.append(5);
            log.add_acknowledged(vec![change.clone()]);
            assert_eq!(log.loss(1).entries, lost_entries, "{change:?}");
        }
    }

    #[test]
    fn failed_operations_may_survive_until_others_are_promised_in_their_place() {
        let mut log = TestLog::new();
        log.append(1);
        let mut failed = log.history.model().clone();
        let entry = next_entry(failed.group(&log.id).expect("there"));
        let changes = vec![(log.id.clone(), Change::Append(vec![entry]))];
        failed.apply(&changes);
        log.history.accept(changes);
        assert_eq!(log.history.take_back_unanswered_after(OpNumber(0)).len(), 1);
        log.append(2);
        // The log held two successful operations and the failed one. Once a third successful
        // operation is promised, the failed one must be gone.
        let fitting = |promised| {
            log.history.last_count_with_digest(failed.digest(), OpNumber(promised), OpNumber(3))
        };
        assert_eq!(fitting(0), Some(OpNumber(2)));
        assert_eq!(fitting(2), Some(OpNumber(2)));
        assert_eq!(fitting(3), None);
        assert!(!log.history.has_digest_after(OpNumber(2), failed.digest()));
    }

    #[test]
    fn entries_appended_and_removed_in_one_operation_are_not_lost() {
        let mut log = TestLog::new();
        let entry = next_entry(&GroupContents::default());
        let more = Entry { index: LogIndex(2), ..entry.clone() };
        let appended = Change::Append(vec![entry.clone(), more.clone()]);
        log.add_acknowledged(vec![
            appended,
            Change::Truncate(LogIndex(2)),
            Change::Append(vec![more]),
        ]);
        assert_eq!(log.loss(1).entries, 2);
    }

    #[test]
    fn other_stable_keys_do_not_count_as_lost_terms_or_votes() {
        let put = |key: &[u8]| Change::Put(key.to_vec(), StableValue::bytes(b"7"));
        let mut log = TestLog::new();
        log.add_acknowledged(vec![put(b"k2")]);
        assert_eq!((log.loss(1).votes, log.loss(1).terms), (0, 0));
        log.add_acknowledged(vec![put(TERM_KEY)]);
        assert_eq!((log.loss(2).votes, log.loss(2).terms), (0, 1));
        log.add_acknowledged(vec![put(VOTE_KEYS[0])]);
        assert_eq!((log.loss(3).votes, log.loss(3).terms), (1, 0));
        let vote = Vote { term: Some(Term(3)), candidate: None };
        let hard = HardState { term: Some(Term(3)), vote: Some(vote), commit: None };
        log.add_acknowledged(vec![Change::Hard(hard)]);
        assert_eq!((log.loss(4).votes, log.loss(4).terms), (1, 1));
    }

    #[test]
    fn a_log_that_breaks_a_check_is_intact_up_to_its_first_missing_entry() {
        let mut log = TestLog::new();
        for _ in 0..4 {
            log.append(1);
        }
        let (promises, mut found) = (log.promises(), log.history.state_after(OpNumber(5)));
        assert_eq!(log.history.intact_prefix(&promises, &found), OpNumber(5));
        found.get_mut(&log.id).expect("there").entries.remove(1);
        assert_eq!(log.history.intact_prefix(&promises, &found), OpNumber(2));
        assert_eq!(log.history.intact_prefix(&promises, &State::new()), OpNumber(0));
    }
}
