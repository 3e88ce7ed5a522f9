//! Decides how far the log of a base has the node's history, and refuses a base of another history.
//!
//! 1. The base must be of the same kind of server and the same cluster, and must not begin after
//!    the node's end ([`refuse_stranger`]).
//! 2. The entries that both the base and the chain have must be equal ([`compare_logs`]). The
//!    exceptions are damage, a skipped entry, the first entry, and entries that a later leader has
//!    replaced. An index and a term identify an entry only within one history, because after a
//!    restore a log begins again with the same numbers. So the entries are compared in full.
//! 3. The base's log is trusted up to the last common entry, and sometimes further into a hole of
//!    the chain ([`last_trusted`]). Without a common entry, it is trusted only if the chain
//!    directly continues it in the same term ([`continued_end`]). Otherwise the base supplies no
//!    entries.
//!
//! `state_checks` and `proof` judge the states of a base.

use raftlog_model::event::{Meter, Observer, Phase};
use raftlog_model::{Entry, EntryKind, IndexRange, LogIndex};
use raftlog_store::salvage::add_run;
use raftlog_store::servers::Soundness;

use crate::rewind::chain::{Chain, Link};
use crate::rewind::flawed::{Stored, is_damaged_copy};
use crate::rewind::indexes::{next, previous};
use crate::rewind::input::Input;
use crate::rewind::{Error, Refusal};

pub(crate) use crate::rewind::state_checks::entries_before_state;

/// At most this many runs of damaged entries are replaced from one base.
const INTACT_RUNS_MAX: usize = 1_000;
pub(super) const AFTER_RESTORE: &str =
    "A cluster that was restored from a snapshot may restart at index 1";

/// The result of comparing the entries that both a base and the chain have.
#[derive(Default)]
pub(super) struct Overlap {
    /// The last entry that is the same in both.
    pub last_common: Option<LogIndex>,
    /// The entries of the chain that a later leader has replaced, as the base shows.
    pub replaced: Option<IndexRange>,
    /// Whether a later leader has replaced the last entries of the base instead.
    pub is_base_replaced: bool,
    /// The entries that are damaged in the chain, and intact in the base.
    pub intact: Vec<IndexRange>,
}

/// How the chain's entry and the base's entry with the same index compare.
#[derive(PartialEq)]
enum Pair {
    Same,
    /// The chain has a damaged copy of the base's entry.
    DamagedInChain,
    /// The base has a damaged copy of the chain's entry, or both copies are broken.
    DamagedInBase,
    OtherTerm,
    OtherContent,
}

fn foreign(base: &Input, why: String) -> Error {
    Refusal::Foreign { base: base.name.clone(), why }.into()
}

/// The saved file from which a node was restored counts its entries differently, and so is refused
/// as foreign. If `error` may be such a refusal, this adds the step that makes the file usable.
pub(crate) fn explain_restore(error: Error, node: &Input, bases: &[Input]) -> Error {
    let layout = node.server().and_then(|server| server.operation.undo?.own_layout);
    let may_be_restored = node.reach.needs_state_at > 0;
    match error {
        Error::Refused(Refusal::Foreign { base, why })
            if let Some(layout) = layout
                && may_be_restored
                && bases.iter().any(|input| input.name == base && input.saved.is_some()) =>
        {
            Refusal::MayPrecedeRestore { base, why, step: layout.restore_again }.into()
        }
        error => error,
    }
}

/// Refuses a base by its server, its cluster id and its indexes, without reading an entry.
pub(super) fn refuse_stranger(node: &Input, base: &Input) -> Result<(), Error> {
    if !may_have_same_server(node, base) {
        return Err(foreign(base, "it belongs to another kind of server".to_owned()));
    }
    if let Some(own) = node.checked()
        && let Some(other) = base.checked()
        && other.cluster.is_some()
        && other.cluster != own.cluster
    {
        return Err(foreign(base, "it has a different cluster id".to_owned()));
    }
    let last = node.last();
    let first_entry = base.parts.first().map(|part| part.first());
    if let Some(oldest) = base.states.iter().map(|state| state.index).chain(first_entry).min()
        && oldest > last
    {
        let why = format!(
            "it is at entry {oldest}, and this log ends at {last}. {AFTER_RESTORE}. If it is a \
             later copy of this cluster, restore it instead"
        );
        return Err(foreign(base, why));
    }
    Ok(())
}

/// A fork counts as its original, and a data directory of an unknown server may belong to any.
fn may_have_same_server(node: &Input, base: &Input) -> bool {
    if let Some(form) = base.saved {
        return node.server().is_some_and(|own| form.servers().contains(&own));
    }
    let family = |input: &Input| {
        let server = input.server().filter(|server| server.is_known)?;
        Some(server.fork_of.unwrap_or(server))
    };
    family(base).is_none() || family(base) == family(node)
}

/// Compares the entries that both the chain and `base` have, until the logs diverge.
pub(super) fn compare_logs(
    chain: &Chain<'_>,
    base: &Input,
    observer: &mut dyn Observer,
) -> Result<Overlap, Error> {
    let mut overlap = Overlap::default();
    let mut meter = Meter::start(Phase::Comparing, None, None, observer)?;
    'compare: for part in &base.parts {
        for &Link { range, input } in &chain.links {
            let shared = range.intersection(*part);
            for (own, other) in input.entries(shared).zip(base.entries(shared)) {
                let own = Stored { entry: &own?, input };
                let other = Stored { entry: &other?, input: base };
                meter.entry(own.entry.payload_bytes().len() as u64, observer)?;

                let index = own.entry.index;
                let has_common_past = overlap.last_common.is_some();
                match compare(own, other, has_common_past) {
                    Pair::Same => overlap.last_common = Some(index),
                    pair @ (Pair::DamagedInChain | Pair::DamagedInBase) => {
                        // Alone, such a pair does not show that both logs have one history.
                        if has_common_past {
                            overlap.last_common = Some(index);
                        }
                        if pair == Pair::DamagedInChain && overlap.intact.len() < INTACT_RUNS_MAX {
                            add_run(&mut overlap.intact, IndexRange::single(index));
                        }
                    }
                    Pair::OtherTerm if has_common_past && has_later_leader(chain, base, index)? => {
                        overlap.replaced = rest_of_run(chain, index);
                        break 'compare;
                    }
                    // A leader may have replaced the end of an older log. But an entry that a state
                    // of the base includes was committed, and cannot have been replaced.
                    Pair::OtherTerm
                        if has_common_past
                            && base.states.iter().all(|state| state.index < index) =>
                    {
                        overlap.is_base_replaced = true;
                        break 'compare;
                    }
                    Pair::OtherTerm | Pair::OtherContent => {
                        return Err(foreign(base, format!("its entry {index} is different")));
                    }
                }
            }
        }
    }
    meter.finish(observer)?;
    if overlap.replaced.is_none()
        && let Some(common) = overlap.last_common
    {
        overlap.replaced = replaced_by_state(chain, base, common)?;
    }
    Ok(overlap)
}

/// `has_common_past` says whether the logs have an earlier entry in common.
fn compare(in_chain: Stored<'_>, in_base: Stored<'_>, has_common_past: bool) -> Pair {
    let own = in_chain.entry;
    let other = in_base.entry;
    let has_same_time = !times_differ(own, other);
    if has_same_time && is_damaged_copy(in_chain, in_base) {
        return Pair::DamagedInChain;
    }
    if has_same_time && is_damaged_copy(in_base, in_chain) {
        return Pair::DamagedInBase;
    }
    if own.term != other.term {
        return Pair::OtherTerm;
    }
    let is_equal = has_same_time && own.payload_bytes() == other.payload_bytes();
    // The nodes of some servers each write their own first entry.
    let is_founding = own.index == LogIndex(1) && own.kind != EntryKind::Command;
    // An earlier skip has turned the entry into a no-op in one of the logs.
    let was_skipped =
        has_common_past && (own.kind == EntryKind::Noop) != (other.kind == EntryKind::Noop);
    if is_equal || is_founding || was_skipped {
        Pair::Same
    } else if has_same_time
        && in_chain.soundness() == Soundness::Broken
        && in_base.soundness() == Soundness::Broken
    {
        Pair::DamagedInBase
    } else {
        Pair::OtherContent
    }
}

/// The leader sets the timestamp of an entry, so it is the same on every node whose format has one.
fn times_differ(one: &Entry, other: &Entry) -> bool {
    let Some(one) = one.extra.appended_at.instant() else { return false };
    let Some(other) = other.extra.appended_at.instant() else { return false };
    one.unix_seconds != other.unix_seconds || one.nanoseconds != other.nanoseconds
}

/// The entries of the chain from `first` up to the next hole.
fn rest_of_run(chain: &Chain<'_>, first: LogIndex) -> Option<IndexRange> {
    IndexRange::new(first, previous(chain.first_missing_after(previous(first))))
}

/// Whether the entries of `base` from `index` on end in a later term than those of the chain. Raft
/// elects its leaders by that rule. Entries beyond a hole came with a snapshot, and say nothing
/// about the entries before the hole.
fn has_later_leader(chain: &Chain<'_>, base: &Input, index: LogIndex) -> Result<bool, Error> {
    let own = match rest_of_run(chain, index) {
        Some(run) => chain.entry(run.last())?,
        None => None,
    };
    let other = base.entry(base.part_with(index).map_or(index, IndexRange::last))?;
    Ok(other.map(|entry| entry.term) > own.map(|entry| entry.term))
}

/// The chain's entries after `common`, if a state of `base` ends among them in a later term.
fn replaced_by_state(
    chain: &Chain<'_>,
    base: &Input,
    common: LogIndex,
) -> Result<Option<IndexRange>, Error> {
    let Some(run) = rest_of_run(chain, next(common)) else { return Ok(None) };
    for state in base.states.iter().filter(|state| run.contains(state.index)) {
        if chain.entry(state.index)?.is_some_and(|entry| state.term > Some(entry.term)) {
            return Ok(Some(run));
        }
    }
    Ok(None)
}

/// The last entry that the chain may take from `base`, which is usually their last `common` entry.
///
/// If the base's entries continue into a hole of the chain and end there, they are trusted too,
/// provided that one leader wrote both the last of them and the entry after the hole. A leader
/// never replaces its own entries.
pub(super) fn last_trusted(
    chain: &Chain<'_>,
    base: &Input,
    common: LogIndex,
) -> Result<LogIndex, Error> {
    let end = base.part_with(common).map_or(common, IndexRange::last);
    let Some(link) = chain.links.iter().find(|link| link.range.last() > common) else {
        return Ok(common);
    };
    let after_hole = link.range.first();
    if after_hole <= end {
        return Ok(common);
    }
    let last = base.entry(end)?;
    let before = chain.entry(common)?;
    if let Some(following) = chain.entry(after_hole)?
        && let Some(before) = before
        && let Some(last) = last
        && last.term == following.term
        // A copy that was started counts its terms as the original does, so a new term alone proves
        // less. The base must then also fill the whole hole.
        && (before.term == last.term || next(end) == after_hole)
    {
        return Ok(end);
    }
    Ok(common)
}

/// The last entry of `base`, if the chain continues directly after it in the same term. One leader
/// has then written both entries.
pub(super) fn continued_end(chain: &Chain<'_>, base: &Input) -> Result<Option<LogIndex>, Error> {
    let Some(end) = base.parts.last().map(|part| part.last()) else { return Ok(None) };
    let last = base.entry(end)?;
    match (last, chain.entry(next(end))?) {
        (Some(last), Some(following)) if last.term == following.term => Ok(Some(end)),
        _ => Ok(None),
    }
}
