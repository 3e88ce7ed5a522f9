//! Chooses the state from which the entries are applied.
//!
//! A revision is read from the history in the source's own store. For a server whose entries raftlog
//! does not apply, a snapshot is read as it is. In all other cases, `best_of` takes the first of these:
//!
//! 1. An *exact* state, after which no entry is missing, if it leaves no key uncertain.
//! 2. The history in a later state, if that leaves no key uncertain or there is no exact state.
//! 3. The exact state, despite its uncertain keys.
//! 4. The newest earlier state, however doubtful it is, or else the empty state.
//!
//! If a gap remains in the last two cases, and the server records when each key has changed, a later
//! state supplies the uncertain keys that have not changed since.

use std::cmp::Reverse;
use std::ops::ControlFlow;

use raftlog_model::event::Observer;
use raftlog_store::servers::keys::{Past, Truth, Value};

use super::{Doubt, Error, KeySources, Moment, commits};
use crate::rewind::chain::Chain;
use crate::rewind::indexes::{after, next, previous};
use crate::rewind::input::State;
use crate::rewind::plan::refuse_replaced;
use crate::rewind::replay::{Origin, Replay, Replayed, unproven};
use crate::rewind::{Refusal, until};

/// The keys at the requested moment.
pub(super) fn replay_best(
    opened: &KeySources,
    chain: &Chain<'_>,
    observer: &mut dyn Observer,
) -> Result<Replayed, Error> {
    let KeySources { reader, scratch, request, doubts, .. } = opened;
    let end = chain.node.last();
    let first_excluded = match request.moment {
        Moment::End | Moment::Revision(_) => next(end),
        Moment::Before(index) => index,
        Moment::Until(time) => until::first_after(chain, time, observer)?,
    };
    // If the end of the log may be lost, a later moment may be valid, and gets the keys at the end.
    if first_excluded > next(end) && doubts.is_empty() {
        return Err(Refusal::BeyondLog { index: first_excluded, last: end }.into());
    }
    let last = previous(first_excluded).min(end);
    let selection = &request.selection;
    let replay =
        Replay { reader, scratch, selection, chain, last, uncommitted: None, is_continued: false };
    let mut replayed = if let Moment::Revision(revision) = request.moment {
        at_revision(replay, revision, observer)?
    } else if reader.replays {
        refuse_replaced(chain, last)?;
        let mut uncommitted = commits::first_doubtful(chain, last)?;
        let assumed = if opened.assumes_commits { uncommitted.take() } else { None };
        let mut replayed = best_of(opened, Replay { uncommitted, ..replay }, observer)?;
        if let Some(first) = assumed {
            replayed.keys.note(&format!(
                "this node does not record whether the entries from {first} on were committed"
            ));
        }
        replayed
    } else {
        newest_state(opened, replay, observer)?
    };
    // The doubts of the source concern its newest keys, or all keys if it has no entries.
    if replayed.index == end || chain.node.parts.is_empty() {
        for why in doubts {
            replayed.keys.doubt_all(why);
        }
    }
    Ok(replayed)
}

fn at_revision(
    replay: Replay<'_>,
    revision: u64,
    observer: &mut dyn Observer,
) -> Result<Replayed, Error> {
    let node = replay.chain.node;
    let state = node.states.iter().chain(&node.damaged_states).find(|state| state.files.is_some());
    let origin = replay.origin(state.ok_or(Error::NoRevisions)?, observer)?;
    let origin = Origin { revision: Some(revision), doubt: node.state_fault.clone(), ..origin };
    let replayed = replay.load(&origin, observer)?;
    let readable = replayed.machine.revisions().ok_or(Error::NoRevisions)?.readable.clone();
    if readable.contains(&revision) { Ok(replayed) } else { Err(Error::Revision(readable)) }
}

/// For a server whose entries raftlog does not apply.
fn newest_state(
    opened: &KeySources,
    replay: Replay<'_>,
    observer: &mut dyn Observer,
) -> Result<Replayed, Error> {
    let takes_any = opened.request.moment == Moment::End;
    let is_wanted =
        |state: &&&State| state.files.is_some() && (takes_any || state.index == replay.last);
    let newest = replay.chain.states.iter().filter(is_wanted).max_by_key(|state| state.index);
    let state = newest.ok_or(Error::NoReplay(opened.server))?;
    let mut replayed = replay.load(&replay.origin(state, observer)?, observer)?;
    if let Some(later) = after(state.index, replay.last) {
        let index = state.index;
        let later = later.words();
        replayed
            .keys
            .note(&format!("this is the snapshot at entry {index}; it does not include {later}"));
    }
    Ok(replayed)
}

/// Runs `replay` from the best state, in the order that the top of this module lists.
pub(super) fn best_of(
    opened: &KeySources,
    replay: Replay<'_>,
    observer: &mut dyn Observer,
) -> Result<Replayed, Error> {
    let Replay { chain, last, .. } = replay;
    let complete = chain.complete_after(last)..=last;
    let mut exact: Vec<&State> =
        chain.proven_states().filter(|state| complete.contains(&state.end())).collect();
    exact.sort_by_key(|state| Reverse(state.end()));
    // A loose snapshot may contain writes after its index, so for an earlier moment the oldest state is
    // the most exact.
    let is_loose = opened.server.operation.undo.is_some_and(|undo| undo.has_loose_snapshots);
    if is_loose && opened.request.moment != Moment::End {
        exact.reverse();
    }
    let mut best = None;
    for state in exact {
        let replayed = best.insert(replay.run(&replay.origin(state, observer)?, observer)?);
        if !replayed.is_state_damaged {
            break;
        }
    }
    if let Some(certain) = best.take_if(|replayed| !replayed.keys.has_doubts()) {
        return Ok(certain);
    }

    let (past, origin) = replay.history(observer)?;
    if let Some(origin) = origin {
        let replayed = replay.run(&origin, observer)?;
        if best.is_none() || !replayed.keys.has_doubts() {
            return Ok(replayed);
        }
    }

    let mut replayed = match best {
        Some(replayed) => replayed,
        None => replay.run(&nearest_origin(replay, observer)?, observer)?,
    };
    if replayed.keys.has_open_gap()? {
        add_unchanged(replay, past, &mut replayed, observer)?;
    }
    Ok(replayed)
}

/// The newest earlier state, however doubtful it is.
fn nearest_origin(replay: Replay<'_>, observer: &mut dyn Observer) -> Result<Origin, Error> {
    let chain = replay.chain;
    // Each candidate comes with the reason why it may be wrong.
    let mut states = Vec::new();
    for &state in chain.states.iter().chain(&chain.unlinked) {
        let doubt = state.files.as_ref().map(|files| unproven(&files.source));
        states.push((state, if chain.is_proven(state) { None } else { doubt }));
    }
    for input in chain.bases.iter().chain([chain.node]) {
        let fault = input.state_fault.as_deref().unwrap_or("it is older than its log");
        for state in &input.damaged_states {
            let why = format!("a state in {} may be wrong: {fault}", input.name.display());
            states.push((state, Some(why)));
        }
    }
    states.retain(|(state, _)| state.end() <= replay.last);
    states.sort_by_key(|(state, _)| Reverse(state.end()));
    for (state, doubt) in states {
        let origin = Origin { doubt, ..replay.origin(state, observer)? };
        if origin.file.as_ref().is_none_or(|file| file.fs.metadata(&file.path).is_ok()) {
            return Ok(origin);
        }
    }

    // There is no earlier state, so the entries are applied to the empty state.
    let index = chain.links.first().map_or(replay.last, |link| previous(link.range.first()));
    let fault =
        chain.node.state_fault.as_ref().map(|fault| format!(" ({fault})")).unwrap_or_default();
    let doubt =
        Some(format!("the files contain no state from before entry {}{fault}", next(replay.last)));
    Ok(Origin { index: index.min(replay.last), doubt, ..Origin::default() })
}

/// Replaces uncertain keys with those of a later state, if that state shows that they have not changed
/// since the wanted moment.
fn add_unchanged(
    replay: Replay<'_>,
    past: Option<Past>,
    replayed: &mut Replayed,
    observer: &mut dyn Observer,
) -> Result<(), Error> {
    let Some(state) = replay.reader.change_unit.and(replay.later_state()) else { return Ok(()) };
    let origin = replay.origin(state, observer)?;
    let Some(file) = &origin.file else { return Ok(()) };
    let later = replay.load(&origin, observer)?;
    let offsets = replayed.values.add_state(file)?;
    // Missing entries may hide the restore of a snapshot, which brings old numbers with it.
    let is_linked = replay.chain.complete_after(state.index) <= replay.last;
    later.keys.each(replay.selection.span(), &mut |key, mut record| {
        let is_earlier = record.entry.is_some_and(|index| index <= replay.last)
            || past.is_some_and(|past| record.changed <= past.reached_revision);
        if is_earlier && replayed.keys.get(key)?.is_some_and(|known| known.doubt.is_some()) {
            if let Value::InState(offset) = &mut record.value {
                *offset += offsets.start;
            }
            replayed.keys.write(
                key,
                record,
                Truth::from(is_linked).or(Truth::Maybe(Doubt::GAP)),
            )?;
        }
        Ok(ControlFlow::Continue(()))
    })?;
    replayed.later = Some(later.machine);
    Ok(())
}
