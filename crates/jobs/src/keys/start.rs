//! Chooses the state from which the entries are applied.

use std::cmp::Reverse;
use std::ops::ControlFlow;

use crate::event::Observer;
use crate::keys::{Doubt, Error, KeySources, Moment, commits};
use crate::rewind::chain::Chain;
use crate::rewind::indexes::{after, next, previous};
use crate::rewind::input::State;
use crate::rewind::plan::refuse_replaced;
use crate::rewind::replay::{Origin, Replay, Replayed, unproven};
use crate::rewind::{Refusal, until};
use crate::store::servers::keys::{Past, Truth, Value};

pub(super) fn replay_best(
    opened: &KeySources,
    chain: &Chain<'_>,
    observer: &mut dyn Observer,
) -> Result<Replayed, Error> {
    let KeySources { reader, scratch, request, doubts, .. } = opened;
    let end = chain.node.last();
    let cut = match request.moment {
        Moment::End | Moment::Revision(_) => next(end),
        Moment::Before(index) => index,
        Moment::Until(time) => until::first_after(chain, time, observer)?,
    };
    if cut > next(end) && doubts.is_empty() {
        return Err(Refusal::BeyondLog { index: cut, last: end }.into());
    }
    let (last, selection) = (previous(cut).min(end), &request.selection);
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
    if replayed.index == end || chain.node.parts.is_empty() {
        doubts.iter().for_each(|why| replayed.keys.doubt_all(why));
    }
    Ok(replayed)
}

fn at_revision(
    replay: Replay<'_>,
    revision: u64,
    observer: &mut dyn Observer,
) -> Result<Replayed, Error> {
    let node = replay.chain.node;
    let state = node.states.iter().chain(&node.damaged_states).find(|it| it.files.is_some());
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
    let states = replay.chain.states.iter().filter(|it| it.files.is_some());
    let wanted =
        states.filter(|it| opened.request.moment == Moment::End || it.index == replay.last);
    let state = wanted.max_by_key(|it| it.index).ok_or(Error::NoReplay(opened.server))?;
    let mut replayed = replay.load(&replay.origin(state, observer)?, observer)?;
    if let Some(later) = after(state.index, replay.last) {
        let (index, later) = (state.index, later.words());
        replayed
            .keys
            .note(&format!("this is the snapshot at entry {index}; it does not include {later}"));
    }
    Ok(replayed)
}

/// Prefers a state from which no entry is missing, then the history in a later state, and then whatever there is.
pub(super) fn best_of(
    opened: &KeySources,
    replay: Replay<'_>,
    observer: &mut dyn Observer,
) -> Result<Replayed, Error> {
    let Replay { chain, last, .. } = replay;
    let complete = chain.complete_after(last)..=last;
    let mut exact: Vec<&State> =
        chain.proven_states().filter(|it| complete.contains(&it.end())).collect();
    exact.sort_by_key(|state| Reverse(state.end()));
    // Such a snapshot may hold later writes, so the oldest state is the most exact.
    let is_loose = opened.server.operation.undo.is_some_and(|it| it.has_loose_snapshots);
    if is_loose && opened.request.moment != Moment::End {
        exact.reverse();
    }
    let mut best = None;
    for state in exact {
        if !best.insert(replay.run(&replay.origin(state, observer)?, observer)?).is_state_damaged {
            break;
        }
    }
    if let Some(certain) = best.take_if(|it| !it.keys.has_doubts()) {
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
    let sound = chain.states.iter().chain(&chain.unlinked).map(|state| {
        let base = state.files.as_ref().map(|it| unproven(&it.source));
        (*state, if chain.is_proven(state) { None } else { base })
    });
    let inputs = chain.bases.iter().chain([chain.node]);
    let damaged = inputs.flat_map(|input| {
        let fault = input.state_fault.as_deref().unwrap_or("it is older than its log");
        let why = format!("a state in {} may be wrong: {fault}", input.name.display());
        input.damaged_states.iter().map(move |state| (state, Some(why.clone())))
    });
    let mut states: Vec<_> =
        sound.chain(damaged).filter(|(it, _)| it.end() <= replay.last).collect();
    states.sort_by_key(|(state, _)| Reverse(state.end()));
    for (state, doubt) in states {
        let origin = Origin { doubt, ..replay.origin(state, observer)? };
        if origin.file.as_ref().is_none_or(|it| it.fs.metadata(&it.path).is_ok()) {
            return Ok(origin);
        }
    }
    let index = chain.links.first().map_or(replay.last, |it| previous(it.range.first()));
    let fault = chain.node.state_fault.as_ref().map(|it| format!(" ({it})")).unwrap_or_default();
    let doubt =
        Some(format!("the files contain no state from before entry {}{fault}", next(replay.last)));
    Ok(Origin { index: index.min(replay.last), doubt, ..Origin::default() })
}

/// Takes the keys from a later state whose last change there precedes the wanted moment.
fn add_unchanged(
    replay: Replay<'_>,
    past: Option<Past>,
    replayed: &mut Replayed,
    observer: &mut dyn Observer,
) -> Result<(), Error> {
    let Some(state) = replay.reader.change_unit.and(replay.later_state()) else { return Ok(()) };
    let origin = replay.origin(state, observer)?;
    let Some(file) = &origin.file else { return Ok(()) };
    let (later, offsets) = (replay.load(&origin, observer)?, replayed.values.add_state(file)?);
    // Missing entries may hide the restore of a snapshot, which brings old numbers with it.
    let is_linked = replay.chain.complete_after(state.index) <= replay.last;
    later.keys.each(replay.selection.span(), &mut |key, mut record| {
        let is_earlier = record.entry.is_some_and(|it| it <= replay.last)
            || past.is_some_and(|it| record.changed <= it.reached_revision);
        if is_earlier && replayed.keys.get(key)?.is_some_and(|it| it.doubt.is_some()) {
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
