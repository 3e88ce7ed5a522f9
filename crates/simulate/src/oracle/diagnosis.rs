//! Judges a recovered log. Its content must be the result of some prefix of the submitted
//! operations, and that prefix must include every operation promised to be durable. For any other
//! log, a slower diagnosis works out which checks fail. `crate::check` lists the checks, `S01` to
//! `S18`.

use std::collections::BTreeSet;
use std::ops::RangeInclusive;

use crate::check::Check;
use crate::oracle::history::{History, OpNumber, Standing};
use crate::oracle::model::{Action, Held, State};
use raftlog_model::{Entry, GroupId, LogIndex, Term};

/// A check that failed.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Wrong {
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

impl Wrong {
    /// A failed check that concerns no single group.
    pub fn new(check: Check, message: impl Into<String>) -> Wrong {
        Wrong { check, group: None, index: None, term: None, message: message.into() }
    }

    /// Check S14 failed: data that was written and synced after a recovery is missing after the
    /// next recovery.
    pub(crate) fn lost_after_recovery() -> Wrong {
        let message = "after recovery, new writes and another crash, synced data is missing";
        Wrong::new(Check::S14, message)
    }

    /// An older name of `lost_after_recovery`.
    #[doc(hidden)]
    pub fn lost_life() -> Wrong {
        Wrong::lost_after_recovery()
    }

    /// Adds the group.
    pub fn of(mut self, group: &GroupId) -> Wrong {
        self.group = Some(group.clone());
        self
    }

    /// Adds the entry's index and term.
    pub fn at(mut self, index: LogIndex, term: Option<Term>) -> Wrong {
        self.index = Some(index);
        self.term = term;
        self
    }
}

/// Returns how many operations survived in a recovered log, or the checks that the log fails.
/// `found` and `digest` are the log's content and digest. `standing` holds the promises at the time
/// of the crash.
pub(crate) fn judge(
    history: &History,
    standing: &Standing,
    (found, digest): (&State, u128),
) -> Result<OpNumber, Vec<Wrong>> {
    let kept = history.fitting(digest, standing.promised(), standing.accepted);
    kept.ok_or_else(|| diagnose(history, standing, found))
}

/// Lists the failed checks for `found`, a recovered log that `judge` rejected. Never empty.
pub fn diagnose(history: &History, standing: &Standing, found: &State) -> Vec<Wrong> {
    // The log held `states[n]` after `n` operations.
    let states = history.states(OpNumber(0), standing.accepted);
    let states: Vec<State> = states.into_iter().map(|(_, state)| state).collect();
    let mut failed_checks = Vec::new();
    if let Some(kept) = states.iter().rposition(|state| state == found) {
        add_missing_operations(history, standing, OpNumber(kept), &mut failed_checks);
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
        let past: Vec<Option<&Held>> = states.iter().map(|state| state.get(id)).collect();
        let is_equal = |held: &Option<&Held>| *held == found_group;
        match past.iter().position(is_equal).zip(past.iter().rposition(is_equal)) {
            Some((first, last)) => {
                if last < standing.promised().0 {
                    add_missing_operations(history, standing, OpNumber(last), &mut failed_checks);
                }
                matches.push((id, first..=last));
            }
            None => Group { id, history, standing, past }.diagnose(found_group, &mut failed_checks),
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
    standing: &Standing,
    kept: OpNumber,
    failed_checks: &mut Vec<Wrong>,
) {
    let first_lost_entry = (kept.0..standing.accepted.0).find_map(|position| {
        let (actions, _) = history.op(position)?;
        actions.iter().find_map(|(group, action)| match action {
            Action::Append(entries) => entries.first().map(|entry| (group.clone(), entry.id())),
            _ => None,
        })
    });
    let mut add = |check: Check, promised: OpNumber, why: &str| {
        if kept >= promised {
            return;
        }
        let message = format!("{why}: {} of {} operations survive", kept.0, promised.0);
        let mut wrong = Wrong::new(check, message);
        if let Some((group, id)) = &first_lost_entry {
            wrong = wrong.of(group).at(id.index, Some(id.term));
        }
        failed_checks.push(wrong);
    };
    add(Check::S02, standing.by_ack, "an acknowledged operation is gone");
    add(Check::S02, standing.by_sync, "an operation is lost although a sync or a close covered it");
    add(Check::S04, standing.by_bound, "more is lost than the bounds of the mode allow");
    add(Check::S08, standing.by_vote, "an acknowledged change of term or vote is gone");
    add(Check::S15, standing.by_watermark, "the log reported a lost operation as durable");
    add(Check::S16, standing.by_sight, "a reader saw an operation that is gone");
    if failed_checks.is_empty() {
        let message = format!("{} operations survive, more than were written", kept.0);
        failed_checks.push(Wrong::new(Check::S05, message));
    }
}

/// The check that fails when each group is in one of its past states, but those states never
/// coincided. `matches` holds the operation counts at which each group had its recovered state.
fn inconsistent_groups(history: &History, matches: &[(&GroupId, RangeInclusive<usize>)]) -> Wrong {
    let early = matches.iter().map(|(id, numbers)| (*numbers.end(), *id)).min();
    let late = matches.iter().map(|(id, numbers)| (*numbers.start(), *id)).max();
    let (Some((early, early_group)), Some((late, late_group))) = (early, late) else {
        return Wrong::new(Check::S02, "no group is in a state that it ever had");
    };
    // Whether one operation between the two states changed both groups.
    let is_in_one_batch = (early..late).any(|position| {
        history.op(position).is_some_and(|(actions, _)| {
            let changes = |group: &GroupId| actions.iter().any(|(id, _)| id == group);
            changes(early_group) && changes(late_group)
        })
    });
    let (check, what) = if is_in_one_batch {
        (Check::S09, "only a part of a batch survives")
    } else {
        (Check::S03, "a later operation survives without an earlier one")
    };
    let message = format!("{what}: one group is at operation {early}, another at operation {late}");
    Wrong::new(check, message).of(early_group)
}

/// A group and all its past states, to compare the recovered state with.
struct Group<'a> {
    id: &'a GroupId,
    history: &'a History,
    standing: &'a Standing,
    /// The group held `past[n]` after `n` operations.
    past: Vec<Option<&'a Held>>,
}

impl Group<'_> {
    fn wrong(&self, check: Check, message: impl Into<String>) -> Wrong {
        Wrong::new(check, message).of(self.id)
    }

    /// Adds the failed checks for a group whose recovered state never occurred in its history.
    /// `found` is `None` if the group is missing.
    fn diagnose(&self, found: Option<&Held>, failed_checks: &mut Vec<Wrong>) {
        let Some(found) = found else {
            failed_checks.push(self.wrong(Check::S02, "the whole group is gone"));
            return;
        };
        let count_before = failed_checks.len();
        self.find_holes(found, failed_checks);
        self.find_ghosts(found, failed_checks);
        self.check_state(found, failed_checks);
        if failed_checks.len() == count_before {
            let message = "entries are missing although nothing removed them";
            failed_checks.push(self.wrong(Check::S02, message));
        }
    }

    /// Finds missing entries, and entries before the beginning of the log.
    fn find_holes(&self, found: &Held, failed_checks: &mut Vec<Wrong>) {
        for pair in found.entries.windows(2) {
            if let [before, after] = pair
                && before.index.next() != Some(after.index)
            {
                let message = format!("entry {} follows {}", after.index, before.index);
                failed_checks
                    .push(self.wrong(Check::S03, message).at(after.index, Some(after.term)));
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
            failed_checks.push(self.wrong(Check::S10, message).at(first.index, Some(first.term)));
        } else if through.next() != Some(first.index) {
            let message =
                format!("the log is compacted through {through}, but starts with {}", first.index);
            failed_checks.push(self.wrong(Check::S03, message).at(first.index, Some(first.term)));
        }
    }

    /// The first and the last operation count at which exactly this entry was in the log; `None` if
    /// it never was.
    fn lifetime(&self, entry: &Entry) -> Option<RangeInclusive<usize>> {
        let holds = |held: &Option<&Held>| held.is_some_and(|held| held.holds(entry));
        Some(self.past.iter().position(holds)?..=self.past.iter().rposition(holds)?)
    }

    /// Finds entries that were never written, and ghosts: entries that are back although the log
    /// had removed them. An entry is a ghost if it was removed before the newest part of the
    /// recovered log was written.
    fn find_ghosts(&self, found: &Held, failed_checks: &mut Vec<Wrong>) {
        // The number of operations after which the newest part of the recovered log was written.
        let mut newest = 0;
        let mut lifetimes = Vec::new();
        for entry in &found.entries {
            match self.lifetime(entry) {
                None => {
                    let message = format!("entry {} is not what was written", entry.index);
                    let wrong = self.wrong(Check::S05, message);
                    failed_checks.push(wrong.at(entry.index, Some(entry.term)));
                }
                Some(lifetime) => {
                    newest = newest.max(*lifetime.start());
                    lifetimes.push((entry, lifetime));
                }
            }
        }
        newest = newest.max(self.state_since(found));
        let ghost = lifetimes.iter().find(|(_, lifetime)| *lifetime.end() < newest);
        let Some((entry, lifetime)) = ghost else { return };
        let (check, by) = match self.removing_action(*lifetime.end(), entry) {
            Some(Action::Compact(_) | Action::Forget(_)) => (Check::S07, "a compaction"),
            Some(Action::Marker(_)) => (Check::S10, "a snapshot marker"),
            _ => (Check::S06, "a truncation or a conflict"),
        };
        let message = format!("entry {} is back although {by} removed it", entry.index);
        failed_checks.push(self.wrong(check, message).at(entry.index, Some(entry.term)));
    }

    /// The lowest operation count at which the group's state equalled the recovered state, or 0 if
    /// it never did. Entries are ignored in this comparison.
    fn state_since(&self, found: &Held) -> usize {
        let is_same = |held: &Held| {
            let bounds = found.state.bounds;
            raftlog_model::LogState { bounds, ..held.state.clone() } == found.state
        };
        self.past.iter().position(|held| held.is_some_and(is_same)).unwrap_or_default()
    }

    /// The action that removed `entry`. `last` is the end of the entry's [`Self::lifetime`].
    fn removing_action(&self, last: usize, entry: &Entry) -> Option<&Action> {
        let (actions, _) = self.history.op(last)?;
        let of_group = actions.iter().filter(|(id, _)| id == self.id);
        of_group.map(|(_, action)| action).find(|action| action.removes(entry.index))
    }

    /// Compares everything except the entries with what was promised.
    fn check_state(&self, found: &Held, failed_checks: &mut Vec<Wrong>) {
        let Some(Some(promised)) = self.past.get(self.standing.promised().0) else { return };
        let (hard, promised_hard) = (&found.state.hard, &promised.state.hard);
        let mut add_if_lower = |what: &str, is_lower: bool| {
            if is_lower {
                let message = format!("the {what} is lower than what was promised");
                failed_checks.push(self.wrong(Check::S08, message));
            }
        };
        add_if_lower("term", hard.term < promised_hard.term);
        add_if_lower("vote's term", vote_term(hard) < vote_term(promised_hard));
        // A higher term means a later HardState, which may have a lower commit index.
        let is_commit_lower = hard.commit < promised_hard.commit && hard.term <= promised_hard.term;
        add_if_lower("commit index", is_commit_lower);
        let is_same =
            |held: &Held| held.state.hard == *hard && held.state.stable == found.state.stable;
        if !self.past.iter().any(|held| held.is_some_and(is_same)) {
            let message = "HardState and stable keys are from different moments";
            failed_checks.push(self.wrong(Check::S08, message));
        }
        if let Some(compacted) = promised.state.compacted
            && found.state.compacted.is_none_or(|found| found.index < compacted.index)
        {
            let message = format!("the log is no longer compacted through {}", compacted.index);
            failed_checks.push(self.wrong(Check::S07, message));
        }
        if let (Some(snapshot), Some(commit)) = (&found.state.snapshot, hard.commit)
            && found.state.compacted.is_some_and(|id| id.index == snapshot.index)
            && commit < snapshot.index
        {
            let message =
                format!("commit index {commit} is below the snapshot marker, {}", snapshot.index);
            failed_checks.push(self.wrong(Check::S10, message));
        }
    }
}

fn vote_term(hard: &raftlog_model::HardState) -> Option<Term> {
    hard.vote.as_ref().and_then(|vote| vote.term)
}
