//! The random events in a node's life, and the transaction for each.

use fastrand::Rng;

use super::style::{State, Style};
use crate::record_store::stores::Change;

const FURTHER_KEYS: [&str; 3] = ["boots", "cluster_id", "peer/7"];

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Event {
    Vote,
    TermWithoutVote,
    Append,
    /// A leader sends entries that the node has already.
    RepeatedAppend,
    /// A new leader replaces the uncommitted entries.
    Conflict,
    Commit,
    Compaction,
    /// A snapshot that ends beyond the log, and so empties it.
    Snapshot,
    SetKey,
    RemoveKey,
    Restart,
}

pub const EVENTS: [Event; 11] = [
    Event::Vote,
    Event::TermWithoutVote,
    Event::Append,
    Event::RepeatedAppend,
    Event::Conflict,
    Event::Commit,
    Event::Compaction,
    Event::Snapshot,
    Event::SetKey,
    Event::RemoveKey,
    Event::Restart,
];

/// A life that ends with `last`. One in four is short, so that old rows and keys are left too.
pub fn draw_events(rng: &mut Rng, last: Event) -> Vec<Event> {
    let mut events = [&EVENTS[..], &EVENTS, &[Event::Append; 12], &[Event::Commit; 6]].concat();
    rng.shuffle(&mut events);
    if rng.u8(..4) == 0 {
        events.truncate(rng.usize(..6));
    }
    // The last event needs entries to work on.
    events.extend([Event::Append, Event::Commit, Event::Append, last]);
    events
}

/// Applies `event` to `state`, and returns the application's transaction.
pub fn apply(event: Event, style: &Style, state: &mut State, rng: &mut Rng) -> Vec<Change> {
    let before = state.clone();
    let mut changes = Vec::new();
    match event {
        Event::Vote => {
            if state.term == 0 || state.vote().is_some() {
                state.term += rng.u64(1..4);
            }
            state.last_vote = Some((state.term, rng.u64(1..=5)));
        }
        Event::TermWithoutVote => state.term += rng.u64(1..4),
        Event::Append => changes.push(append(style, state, rng)),
        Event::RepeatedAppend => {
            let skipped = rng.usize(..=state.terms.len());
            changes.push(style.rows(state.terms.clone().into_iter().skip(skipped).take(3)));
        }
        Event::Conflict => {
            let first = rng.u64(state.commit..=state.last_index()) + 1;
            state.terms.retain(|index, _| *index < first);
            state.term += 1;
            changes.push(Change::DeleteRows(first..=u64::MAX));
            changes.push(append(style, state, rng));
        }
        Event::Commit => state.commit = state.last_index().min(state.commit + rng.u64(1..30)),
        Event::Compaction => changes.extend(compact(state, rng)),
        Event::Snapshot => {
            state.term = state.term.max(1);
            state.commit = state.last_index() + rng.u64(1..300);
            state.snapshot = Some((state.commit, state.term));
            state.terms.clear();
            changes.push(Change::DeleteRows(0..=u64::MAX));
        }
        Event::SetKey => {
            state.further_keys.insert(rng.choice(FURTHER_KEYS).unwrap(), rng.u64(..10_000));
        }
        Event::RemoveKey => {
            state.further_keys.pop_first();
        }
        Event::Restart => {}
    }
    let needs_sync = event != Event::Commit;
    changes.extend(style.key_changes(&before, state, needs_sync));
    changes
}

fn append(style: &Style, state: &mut State, rng: &mut Rng) -> Change {
    state.term = state.term.max(1);
    let indexes = (state.last_index() + 1..).take(rng.usize(1..20));
    let terms = Vec::from_iter(indexes.map(|index| (index, state.term)));
    state.terms.extend(terms.iter().copied());
    style.rows(terms)
}

/// `None` if the snapshot has all committed entries.
fn compact(state: &mut State, rng: &mut Rng) -> Option<Change> {
    if state.commit == state.snapshot_index() {
        return None;
    }
    let last = rng.u64(state.snapshot_index() + 1..=state.commit);
    state.snapshot = Some((last, state.terms[&last]));
    state.terms.retain(|index, _| *index > last);
    Some(Change::DeleteRows(0..=last))
}
