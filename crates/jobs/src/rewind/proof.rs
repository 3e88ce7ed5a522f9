//! A base that shares no entry with the node is unproven, until a replay leads from it to a state of the node, or
//! from such a state to the base.

use std::ops::ControlFlow;

use crate::event::{Meter, Observer, Phase};
use crate::rewind::chain::Chain;
use crate::rewind::indexes::after;
use crate::rewind::input::{Kind, State};
use crate::rewind::replay::{Origin, Replay, Replayed};
use crate::rewind::{Error, history};
use crate::store::servers::keys::{Content, Record, Scratch, Selection, Span, Value};
use crate::store::{Owner, StoreError};

#[derive(PartialEq, Eq)]
enum Verdict {
    Same,
    Different,
    Unknown,
}

/// Takes the proven states out of `chain.unproven`, and refuses a base that contradicts the node.
pub(crate) fn check_bases(
    chain: &mut Chain<'_>,
    server: Owner,
    scratch: &Scratch,
    observer: &mut dyn Observer,
) -> Result<(), Error> {
    let (reader, selection) =
        (server.operation.keys.ok_or(Error::OtherServer)?, &Selection::Prefix(Vec::new()));
    for state in chain.unproven.clone() {
        let Some(files) = &state.files else { continue };
        let replay = Replay {
            reader,
            scratch,
            selection,
            chain,
            last: state.index,
            uncommitted: None,
            is_continued: false,
        };
        let contradiction = if (reader.is_own_state)(&files.state_file(scratch, observer)?) {
            // The snapshots of some servers may contain later writes.
            let is_exact = server.operation.undo.is_some_and(|it| !it.has_loose_snapshots);
            match judge(replay, state, observer)? {
                Verdict::Same => {
                    chain.unproven.retain(|it| !std::ptr::eq(*it, state));
                    // Later writes can hide a difference, and an archive has no revision that would show it.
                    let is_archive = matches!(files.kind, Kind::Archive(_));
                    if is_archive { history::last_write_differs(chain, state)? } else { None }
                }
                Verdict::Different if is_exact => {
                    Some("with this log, it does not give the keys that the node has")
                }
                _ => history::last_write_differs(chain, state)?,
            }
        } else {
            Some("it belongs to another kind of server")
        };
        history::refuse_state(chain, &files.source, contradiction)?;
    }
    Ok(())
}

fn judge(replay: Replay<'_>, state: &State, observer: &mut dyn Observer) -> Result<Verdict, Error> {
    let Replay { chain, reader, .. } = replay;
    if !reader.replays {
        return Ok(Verdict::Unknown);
    }
    let base = replay.origin(state, observer)?;
    let leads_to = |from: &State, to: &State| {
        (chain.complete_after(to.end())..=to.end()).contains(&from.end())
    };
    let earlier = chain.proven_states().filter(|it| leads_to(it, state)).max_by_key(|it| it.end());
    // This direction comes first, because later writes can hide a difference.
    let earlier = match replay.history(observer)?.1 {
        None => earlier.map(|it| replay.origin(it, observer)).transpose()?,
        found => found,
    };
    let verdict =
        earlier.map_or(Ok(Verdict::Unknown), |it| compare(replay, &it, &base, observer))?;
    // A server that does not number its changes may apply entries while it saves a state.
    if verdict == Verdict::Same || (verdict == Verdict::Different && reader.change_unit.is_some()) {
        return Ok(verdict);
    }
    match replay.later_state().filter(|it| leads_to(state, it)) {
        Some(later) => compare(replay, &base, &replay.origin(later, observer)?, observer),
        None => Ok(Verdict::Unknown),
    }
}

/// Replays from one state to another.
fn compare(
    replay: Replay<'_>,
    from: &Origin,
    to: &Origin,
    observer: &mut dyn Observer,
) -> Result<Verdict, Error> {
    let replayed = Replay { last: to.index, ..replay }.run(from, observer)?;
    let stored = replay.load(to, observer)?;
    if replayed.keys.last_gap() > 0 || stored.keys.has_doubts() {
        return Ok(Verdict::Unknown);
    }
    let revision = replayed.machine.revision();
    let mut is_certain = revision == stored.machine.revision();
    let mut differs = revision.is_some() && !is_certain;
    let mut meter = Meter::start(Phase::Comparing, None, None, observer)?;
    let mut is_same = |own: &Record, other: &Record| {
        meter.entry(own.size_bytes, observer).map_err(|_| StoreError::Stopped)?;
        let is_dated = own.past_doubt.is_some()
            || (own.changed..=own.changed.saturating_add(own.slack)).contains(&other.changed);
        let read = |of: &Replayed, record| of.values.read(replay.chain, record);
        // A value from the log would be slow to fetch in the order of the keys.
        let is_unread = replay.reader.content != Content::Values
            || matches!(own.value, Value::InCommand { .. });
        let is_alike = is_dated && own.size_bytes == other.size_bytes && own.flags == other.flags;
        Ok::<_, StoreError>(
            is_alike && (is_unread || read(&replayed, own)? == read(&stored, other)?),
        )
    };
    stored.keys.each(Span::Prefix(&[]), &mut |key, other| {
        differs |= match replayed.keys.stored(key)? {
            Some(own) => own.doubt.is_none() && !is_same(&own, &other)?,
            None => true,
        };
        Ok(ControlFlow::Continue(()))
    })?;
    replayed.keys.each(Span::Prefix(&[]), &mut |key, own| {
        is_certain &= own.doubt.is_none();
        differs |= own.doubt.is_none() && stored.keys.stored(key)?.is_none();
        Ok(ControlFlow::Continue(()))
    })?;
    meter.finish(observer)?;
    let ends_at_base = to.index == replay.last;
    if !differs && ends_at_base && replay.reader.content == Content::Values {
        differs = logged_values_differ(replay.chain, from, &replayed, &stored, observer)?;
    }
    let without_difference = if is_certain { Verdict::Same } else { Verdict::Unknown };
    Ok(if differs { Verdict::Different } else { without_difference })
}

/// Compares the values that a replay has taken from the log with those of a base, in one pass over the log.
fn logged_values_differ(
    chain: &Chain<'_>,
    from: &Origin,
    replayed: &Replayed,
    base: &Replayed,
    observer: &mut dyn Observer,
) -> Result<bool, Error> {
    let mut by_entry = replayed.keys.side_set();
    replayed.keys.each(Span::Prefix(&[]), &mut |key, own| {
        if let Value::InCommand { index, .. } = own.value
            && own.doubt.is_none()
        {
            by_entry.load(&[&index.0.to_be_bytes(), key].concat(), Some(&own))?;
        }
        Ok(ControlFlow::Continue(()))
    })?;
    by_entry.end_loading()?;
    let (mut meter, mut differs) = (Meter::start(Phase::Comparing, None, None, observer)?, false);
    for entry in chain.entries(after(from.index, replayed.index)) {
        let entry = entry?;
        meter.entry(entry.payload_bytes().len() as u64, observer)?;
        replayed.values.keep(&entry);
        let prefix = entry.index.0.to_be_bytes();
        by_entry.each(Span::Prefix(&prefix), &mut |row, own| {
            let other =
                base.keys.stored(row.strip_prefix(&prefix).unwrap_or(row))?.unwrap_or_default();
            differs |= replayed.values.read(chain, &own)? != base.values.read(chain, &other)?;
            Ok(ControlFlow::Continue(()))
        })?;
    }
    meter.finish(observer)?;
    Ok(differs)
}
