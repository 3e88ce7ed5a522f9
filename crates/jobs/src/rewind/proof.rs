//! Tries to prove by a replay that the state of a base has the node's history.
//!
//! This concerns only [`Chain::unproven`]: the states of bases that share no entry with the chain,
//! or only the entries that every restore writes. For each of them:
//! 1. A state of another kind of server is refused.
//! 2. The log is replayed from an earlier proven state to this state. If that decides nothing, it
//!    is replayed from this state to a later proven state. A difference in the first replay
//!    decides nothing if the server does not number its changes.
//! 3. If the replay gives the same keys, the state is proven, and can itself prove the next state.
//!    If it gives different keys, the base is refused, unless the server's snapshots may contain
//!    later writes. In all other cases, the state stays unproven, and remains a candidate.
//! 4. An archive, even a proven one, and an unproven saved store must also pass the weaker check of
//!    their last write (`check_last_write`).

use std::ops::ControlFlow;

use raftlog_model::event::{Meter, Observer, Phase};
use raftlog_store::servers::keys::{Content, Record, Scratch, Span, Value};
use raftlog_store::{Owner, StoreError};

use crate::rewind::Error;
use crate::rewind::chain::Chain;
use crate::rewind::indexes::after;
use crate::rewind::input::{Kind, State};
use crate::rewind::replay::{Origin, Replay, Replayed};
use crate::rewind::state_checks::{check_last_write, foreign_state};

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
    let reader = server.operation.keys.ok_or(Error::OtherServer)?;
    let has_exact_snapshots = server.operation.undo.is_some_and(|undo| !undo.has_loose_snapshots);
    for state in chain.unproven.clone() {
        let Some(files) = &state.files else { continue };
        if !(reader.is_own_state)(&files.state_file(scratch, observer)?) {
            return Err(foreign_state(
                chain,
                &files.source,
                "it belongs to another kind of server",
            ));
        }
        let verdict =
            judge(Replay::of_all_keys(reader, scratch, chain, state.index), state, observer)?;
        if verdict == Verdict::Different && has_exact_snapshots {
            let why = "with this log, it does not give the keys that the node has";
            return Err(foreign_state(chain, &files.source, why));
        }
        if verdict == Verdict::Same {
            chain.unproven.retain(|listed| !std::ptr::eq(*listed, state));
        }
        // Later writes can hide a difference from a replay, and an archive has no revision that
        // would show it.
        if verdict != Verdict::Same || matches!(files.kind, Kind::Archive(_)) {
            check_last_write(chain, files, state.index)?;
        }
    }
    Ok(())
}

/// Compares `state`, at which `replay` ends, with the proven states before and after it.
fn judge(replay: Replay<'_>, state: &State, observer: &mut dyn Observer) -> Result<Verdict, Error> {
    let Replay { chain, reader, .. } = replay;
    if !reader.replays {
        return Ok(Verdict::Unknown);
    }
    let base = replay.origin(state, observer)?;

    // The replay towards the base comes first, because later writes can hide a difference. It
    // begins in the key history of a later state if possible, and otherwise at the nearest earlier
    // state.
    let (_, mut start) = replay.history(observer)?;
    let earlier = chain.proven_states().filter(|proven| can_replay(chain, proven, state));
    if start.is_none()
        && let Some(nearest) = earlier.max_by_key(|proven| proven.end())
    {
        start = Some(replay.origin(nearest, observer)?);
    }
    if let Some(start) = start {
        match compare(replay, &start, &base, observer)? {
            Verdict::Unknown => {}
            // A server that does not number its changes may apply entries while it saves a state.
            Verdict::Different if reader.change_unit.is_none() => {}
            verdict => return Ok(verdict),
        }
    }

    match replay.later_state() {
        Some(later) if can_replay(chain, state, later) => {
            compare(replay, &base, &replay.origin(later, observer)?, observer)
        }
        _ => Ok(Verdict::Unknown),
    }
}

/// Whether `from` is not later than `to`, and the chain has every entry between them.
fn can_replay(chain: &Chain<'_>, from: &State, to: &State) -> bool {
    (chain.complete_after(to.end())..=to.end()).contains(&from.end())
}

/// Replays the log from one state to another, and compares the result with the stored keys of `to`.
/// A key whose replay is in doubt shows no difference, but prevents the verdict `Same`.
fn compare(
    replay: Replay<'_>,
    from: &Origin,
    to: &Origin,
    observer: &mut dyn Observer,
) -> Result<Verdict, Error> {
    let chain = replay.chain;
    let has_values = replay.reader.content == Content::Values;
    let replayed = Replay { last: to.index, ..replay }.run(from, observer)?;
    let stored = replay.load(to, observer)?;
    if replayed.keys.last_gap() > 0 || stored.keys.has_doubts() {
        return Ok(Verdict::Unknown);
    }
    let revision = replayed.machine.revision();
    let mut is_certain = revision == stored.machine.revision();
    let mut differs = revision.is_some() && !is_certain;

    // Every stored key must be in the replay, with the same record.
    let mut meter = Meter::start(Phase::Comparing, None, None, observer)?;
    stored.keys.each(Span::Prefix(&[]), &mut |key, other| {
        match replayed.keys.stored(key)? {
            None => differs = true,
            Some(own) if own.doubt.is_some() => {}
            Some(own) => {
                meter.entry(own.size_bytes, observer).map_err(|_| StoreError::Stopped)?;
                // A value from the log would be slow to fetch in the order of the keys.
                let compares_value = has_values && !matches!(own.value, Value::InCommand { .. });
                differs |= !has_same_metadata(&own, &other)
                    || (compares_value
                        && replayed.values.read(chain, &own)?
                            != stored.values.read(chain, &other)?);
            }
        }
        Ok(ControlFlow::Continue(()))
    })?;
    // Every replayed key must be stored.
    replayed.keys.each(Span::Prefix(&[]), &mut |key, own| {
        if own.doubt.is_some() {
            is_certain = false;
        } else if stored.keys.stored(key)?.is_none() {
            differs = true;
        }
        Ok(ControlFlow::Continue(()))
    })?;
    meter.finish(observer)?;

    let ends_at_base = to.index == replay.last;
    if !differs && ends_at_base && has_values {
        differs = logged_values_differ(chain, from, &replayed, &stored, observer)?;
    }
    Ok(if differs {
        Verdict::Different
    } else if is_certain {
        Verdict::Same
    } else {
        Verdict::Unknown
    })
}

/// Compares the size, the flags and, as far as the replay knows it, the number of the last change.
fn has_same_metadata(replayed: &Record, stored: &Record) -> bool {
    let possible_changes = replayed.changed..=replayed.changed.saturating_add(replayed.slack);
    let has_same_change =
        replayed.past_doubt.is_some() || possible_changes.contains(&stored.changed);
    has_same_change && replayed.size_bytes == stored.size_bytes && replayed.flags == stored.flags
}

/// Compares the values that a replay has taken from the log with those of a base, in one pass
/// over the log.
fn logged_values_differ(
    chain: &Chain<'_>,
    from: &Origin,
    replayed: &Replayed,
    base: &Replayed,
    observer: &mut dyn Observer,
) -> Result<bool, Error> {
    // Sort the keys by the entry that has their value.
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

    let mut meter = Meter::start(Phase::Comparing, None, None, observer)?;
    let mut differs = false;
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
