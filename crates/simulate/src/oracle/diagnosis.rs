//! Judges a recovered log. Its content must be the result of some prefix of the submitted
//! operations, and that prefix must include every operation promised to be durable. For any other
//! log, a slower diagnosis works out which checks fail. `crate::check` lists the checks, `S01` to
//! `S18`.

use std::collections::BTreeSet;
use std::ops::RangeInclusive;

use crate::check::Check;
use crate::oracle::history::{History, OpNumber, Promises};
use crate::oracle::model::{Change, GroupContents, State};
use raftlog_model::{Entry, GroupId, LogIndex, Term};

/// A check that failed.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct FailedCheck {
    /// The check.
    pub check: Check,
    /// The group concerned; `None` if the failure concerns no single group.
    pub group: Option<GroupId>,
    /// Index of the entry concerned; `None` if the failure concerns no single entry.
    pub index: Option<LogIndex>,
    /// Term of this entry.
    pub term: Option<Term>,
    /// What is wrong, in one line.
    pub message: String,
}

impl FailedCheck {
    /// A failed check that concerns no single group.
    pub(crate) fn new(check: Check, message: impl Into<String>) -> FailedCheck {
        FailedCheck { check, group: None, index: None, term: None, message: message.into() }
    }

    /// Check S14 failed: data that was written and synced after a recovery is missing after the
    /// next recovery.
    pub(crate) fn lost_after_recovery() -> FailedCheck {
        let message = "after recovery, new writes and another crash, synced data is missing";
        FailedCheck::new(Check::S14, message)
    }

    /// Adds the group.
    pub(crate) fn of(mut self, group: &GroupId) -> FailedCheck {
        self.group = Some(group.clone());
        self
    }

    /// Adds the entry's index and term.
    pub(crate) fn at(mut self, index: LogIndex, term: Option<Term>) -> FailedCheck {
        self.index = Some(index);
        self.term = term;
        self
    }
}

/// Returns how many operations survived in a recovered log, or the checks that the log fails.
/// `found` and `digest` are the log's content and digest. `promises` holds the promises at the time
/// of the crash.
pub(crate) fn judge(
    history: &History,
    promises: &Promises,
    (found, digest): (&State, u128),
) -> Result<OpNumber, Vec<FailedCheck>> {
    let kept = history.last_count_with_digest(digest, promises.promised(), promises.accepted);
    kept.ok_or_else(|| diagnose(history, promises, found))
}

/// Lists the failed checks for `found`, a recovered log that `judge` rejected. Never empty.
pub(crate) fn diagnose(history: &History, promises: &Promises, found: &State) -> Vec<FailedCheck> {
    // The log held `states[n]` after `n` operations.
    let states = history.states(OpNumber(0), promises.accepted);
    let states: Vec<State> = states.into_iter().map(|(_, state)| state).collect();
    let mut failed_checks = Vec::new();
    if let Some(kept) = states.iter().rposition(|state| state == found) {
        add_missing_operations(history, promises, OpNumber(kept), &mut failed_checks);
        return failed_checks;
    }
    // The log as a whole was never in this state, so compare each group separately.
    let mut groups: BTreeSet<&GroupId> = found.keys().collect();
    groups.extend(states.iter().flat_map(|state| state.keys()));
    // For each group whose recovered state occurred in the history: the range of operation counts
    // after which the group had this state.
    let mut matches = Vec::new();
    for id in groups {
        let found_group = found.get(id);
        let past: Vec<Option<&GroupContents>> = states.iter().map(|state| state.get(id)).collect();
        let is_equal = |held: &Option<&GroupContents>| *held == found_group;
        match past.iter().position(is_equal).zip(past.iter().rposition(is_equal)) {
            Some((first, last)) => {
                if last < promises.promised().0 {
                    add_missing_operations(history, promises, OpNumber(last), &mut failed_checks);
                }
                matches.push((id, first..=last));
            }
            None => GroupHistory { id, history, promises, past }
                .diagnose(found_group, &mut failed_checks),
        }
    }
    if failed_checks.is_empty() {
        failed_checks.push(inconsistent_groups(history, &matches));
    }
    failed_checks.sort();
    failed_checks.dedup();
    failed_checks
}

/// Adds the checks that fail because only the first `kept` operations survived.
fn add_missing_operations(
    history: &History,
    promises: &Promises,
    kept: OpNumber,
    failed_checks: &mut Vec<FailedCheck>,
) {
    let first_lost_entry = (kept.0..promises.accepted.0).find_map(|position| {
        let (changes, _) = history.operation(position)?;
        changes.iter().find_map(|(group, change)| match change {
            Change::Append(entries) => entries.first().map(|entry| (group.clone(), entry.id())),
            _ => None,
        })
    });
    let mut add = |check: Check, promised: OpNumber, why: &str| {
        if kept >= promised {
            return;
        }
        let message = format!("{why}: {} of {} operations survive", kept.0, promised.0);
        let mut failed_check = FailedCheck::new(check, message);
        if let Some((group, id)) = &first_lost_entry {
            failed_check = failed_check.of(group).at(id.index, Some(id.term));
        }
        failed_checks.push(failed_check);
    };
    add(Check::S02, promises.by_ack, "an acknowledged operation is lost");
    add(Check::S02, promises.by_sync, "an operation is lost although a sync or a close covered it");
    add(Check::S04, promises.by_bound, "more is lost than the bounds of the mode allow");
    add(Check::S08, promises.by_vote, "an acknowledged change of term or vote is lost");
    add(Check::S15, promises.by_watermark, "the log reported a lost operation as durable");
    add(Check::S16, promises.by_sight, "a reader saw an operation that is lost");
    if failed_checks.is_empty() {
        let message = format!("{} operations survive, more than were written", kept.0);
        failed_checks.push(FailedCheck::new(Check::S05, message));
    }
}

/// The check that fails when each group is in one of its past states, but those states never
/// coincided. `matches` holds the operation counts at which each group had its recovered state.
fn inconsistent_groups(
    history: &History,
    matches: &[(&GroupId, RangeInclusive<usize>)],
) -> FailedCheck {
    // `early_group` is the first group to leave its recovered state: it last had that state after
    // `early` operations. `late_group` is the last group to reach its recovered state: it first had
    // that state after `late` operations.
    let early = matches.iter().map(|(id, numbers)| (*numbers.end(), *id)).min();
    let late = matches.iter().map(|(id, numbers)| (*numbers.start(), *id)).max();
    let (Some((early, early_group)), Some((late, late_group))) = (early, late) else {
        return FailedCheck::new(
            Check::S02,
            "no group is in any state that it had before the crash",
        );
    };
    // Whether one operation between the two states changed both groups.
    let is_in_one_batch = (early..late).any(|position| {
        history.operation(position).is_some_and(|(changes, _)| {
            let touches = |group: &GroupId| changes.iter().any(|(id, _)| id == group);
            touches(early_group) && touches(late_group)
        })
    });
    let (check, what) = if is_in_one_batch {
        (Check::S09, "only a part of a batch survives")
    } else {
        (Check::S03, "a later operation survives without an earlier one")
    };
    let message = format!("{what}: one group is at operation {early}, another at operation {late}");
    FailedCheck::new(check, message).of(early_group)
}

/// A group and all its past states. The recovered state of the group is compared with these states.
struct GroupHistory<'a> {
    id: &'a GroupId,
    history: &'a History,
    promises: &'a Promises,
    /// The group held `past[n]` after `n` operations.
    past: Vec<Option<&'a GroupContents>>,
}

impl GroupHistory<'_> {
    fn failed_check(&self, check: Check, message: impl Into<String>) -> FailedCheck {
        FailedCheck::new(check, message).of(self.id)
    }

    /// Adds the failed checks for a group whose recovered state never occurred in its history.
    /// `found` is `None` if the group is missing.
    fn diagnose(&self, found: Option<&GroupContents>, failed_checks: &mut Vec<FailedCheck>) {
        let Some(found) = found else {
            failed_checks.push(self.failed_check(Check::S02, "the whole group is lost"));
            return;
        };
        let count_before = failed_checks.len();
        self.find_holes(found, failed_checks);
        self.find_ghosts(found, failed_checks);
        self.check_state(found, failed_checks);
        if failed_checks.len() == count_before {
            let message = "entries are missing although nothing removed them";
            failed_checks.push(self.failed_check(Check::S02, message));
        }
    }

    /// Finds missing entries, and entries before the beginning of the log.
    fn find_holes(&self, found: &GroupContents, failed_checks: &mut Vec<FailedCheck>) {
        for pair in found.entries.windows(2) {
            if let [before, after] = pair
                && before.index.next() != Some(after.index)
            {
                let message = format!("entry {} follows {}", after.index, before.index);
                failed_checks
                    .push(self.failed_check(Check::S03, message).at(after.index, Some(after.term)));
            }
        }
        let (Some(compacted), Some(first)) = (found.state.compacted, found.entries.first()) else {
            return;
        };
        let through = compacted.index;
        if first.index <= through {
            let message = format!(
                "entry {} is present, but the log is compacted through {through}",
                first.index
            );
            failed_checks
                .push(self.failed_check(Check::S10, message).at(first.index, Some(first.term)));
        } else if through.next() != Some(first.index) {
            let message =
                format!("the log is compacted through {through}, but starts with {}", first.index);
            failed_checks
                .push(self.failed_check(Check::S03, message).at(first.index, Some(first.term)));
        }
    }

    /// The first and the last operation count at which exactly this entry was in the log; `None` if
    /// it never was.
    fn lifetime(&self, entry: &Entry) -> Option<RangeInclusive<usize>> {
        let holds = |held: &Option<&GroupContents>| held.is_some_and(|held| held.holds(entry));
        Some(self.past.iter().position(holds)?..=self.past.iter().rposition(holds)?)
    }

    /// Finds entries that were never written, and ghosts: entries that are back although the log
    /// had removed them. An entry is a ghost if it was removed before the newest part of the
    /// recovered log was written.
    fn find_ghosts(&self, found: &GroupContents, failed_checks: &mut Vec<FailedCheck>) {
        // The number of operations after which the newest part of the recovered log was written.
        let mut newest = 0;
        let mut lifetimes = Vec::new();
        for entry in &found.entries {
            match self.lifetime(entry) {
                None => {
                    let message = format!("entry {} is not what was written", entry.index);
                    let failed_check = self.failed_check(Check::S05, message);
                    failed_checks.push(failed_check.at(entry.index, Some(entry.term)));
                }
                Some(lifetime) => {
                    newest = newest.max(*lifetime.start());
                    lifetimes.push((entry, lifetime));
                }
            }
        }
        newest = newest.max(self.first_count_with_state(found));
        let ghost = lifetimes.iter().find(|(_, lifetime)| *lifetime.end() < newest);
        let Some((entry, lifetime)) = ghost else { return };
        let (check, by) = match self.removing_change(*lifetime.end(), entry) {
            Some(Change::Compact(_) | Change::Forget(_)) => (Check::S07, "a compaction"),
            Some(Change::Marker(_)) => (Check::S10, "a snapshot marker"),
            Some(Change::Install(_)) => (Check::S10, "a snapshot"),
            Some(Change::Clear) => (Check::S06, "clearing the group"),
            _ => (Check::S06, "a truncation or a conflict"),
        };
        let message = format!("entry {} has reappeared although {by} removed it", entry.index);
        failed_checks.push(self.failed_check(check, message).at(entry.index, Some(entry.term)));
    }

    /// The lowest operation count at which the group's state equalled the recovered state, or 0 if
    /// it never did. Entries are ignored in this comparison.
    fn first_count_with_state(&self, found: &GroupContents) -> usize {
        let is_same = |held: &GroupContents| {
            let bounds = found.state.bounds;
            raftlog_model::LogState { bounds, ..held.state.clone() } == found.state
        };
        self.past.iter().position(|held| held.is_some_and(is_same)).unwrap_or_default()
    }

    /// The change that removed `entry`. `last` is the end of the entry's [`Self::lifetime`].
    fn removing_change(&self, last: usize, entry: &Entry) -> Option<&Change> {
        let (changes, _) = self.history.operation(last)?;
        let of_group = changes.iter().filter(|(id, _)| id == self.id);
        let mut changes = of_group.map(|(_, change)| change);
        let by_index = changes.clone().find(|change| change.removes(entry.index));
        // Only a conflicting snapshot removes entries regardless of their index.
        by_index.or_else(|| changes.find(|change| matches!(change, Change::Install(_))))
    }

    /// Compares everything except the entries with what was promised.
    fn check_state(&self, found: &GroupContents, failed_checks: &mut Vec<FailedCheck>) {
        let Some(Some(promised)) = self.past.get(self.promises.promised().0) else { return };
        let (hard, promised_hard) = (&found.state.hard, &promised.state.hard);
        let mut add_if_lower = |what: &str, is_lower: bool| {
            if is_lower {
                let message = format!("the {what} is lower than what was promised");
                failed_checks.push(self.failed_check(Check::S08, message));
            }
        };
        add_if_lower("term", hard.term < promised_hard.term);
        add_if_lower("vote's term", vote_term(hard) < vote_term(promised_hard));
        // A higher term means a later HardState, which may have a lower commit index.
        let is_commit_lower = hard.commit < promised_hard.commit && hard.term <= promised_hard.term;
        add_if_lower("commit index", is_commit_lower);
        let is_same = |held: &GroupContents| {
            held.state.hard == *hard && held.state.stable == found.state.stable
        };
        if !self.past.iter().any(|held| held.is_some_and(is_same)) {
            let message = "HardState and stable keys are from different points in time";
            failed_checks.push(self.failed_check(Check::S08, message));
        }
        if let Some(compacted) = promised.state.compacted
            && found.state.compacted.is_none_or(|found| found.index < compacted.index)
        {
            let message = format!("the log is no longer compacted through {}", compacted.index);
            failed_checks.push(self.failed_check(Check::S07, message));
        }
        if let (Some(snapshot), Some(commit)) = (&found.state.snapshot, hard.commit)
            && found.state.compacted.is_some_and(|id| id.index == snapshot.index)
            && commit < snapshot.index
        {
            let message =
                format!("commit index {commit} is below the snapshot marker, {}", snapshot.index);
            failed_checks.push(self.failed_check(Check::S10, message));
        }
    }
}

fn vote_term(hard: &raftlog_model::HardState) -> Option<Term> {
    hard.vote.as_ref().and_then(|vote| vote.term)
}
