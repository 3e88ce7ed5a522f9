//! Decides whether a base is of the node's history, and refuses one of another.
//!
//! An index and a term identify an entry only within one cluster: after a restore, a log begins anew,
//! with the same numbers. So overlapping entries are compared in full.

use std::path::Path;

use crate::event::{Meter, Observer, Phase};
use crate::model::{Entry, EntryKind, IndexRange, LogIndex};
use crate::rewind::chain::Chain;
use crate::rewind::flawed::{Stored, is_damaged_copy};
use crate::rewind::indexes::{after, next, previous};
use crate::rewind::input::{Files, Input, Kind, State};
use crate::rewind::{Error, Refusal, saved};
use crate::store::salvage::add_run;
use crate::store::servers::Soundness;

/// So many entries before the end of a saved state are searched for its last write.
const PROBED_ENTRIES: u64 = 4_096;
/// So many runs of damaged entries are taken from one base.
const INTACT_RUNS_MAX: usize = 1_000;
/// An archive records its time in whole seconds.
const CLOCK_SLACK_S: i64 = 2;
const AFTER_RESTORE: &str = "A cluster that was restored from a snapshot may restart at index 1";

/// What the entries show that both a base and the chain have.
#[derive(Default)]
pub(super) struct Overlap {
    /// The last one that is the same in both.
    pub last_common: Option<LogIndex>,
    /// The entries of the chain that a later leader has replaced, as the base shows.
    pub replaced: Option<IndexRange>,
    /// Whether it is the end of the base that a later leader has replaced.
    pub is_base_replaced: bool,
    /// The entries that are damaged in the chain, and intact in the base.
    pub intact: Vec<IndexRange>,
}

/// How two entries with one index compare.
enum Pair {
    Same,
    /// One of them is a damaged copy of the other.
    Damaged {
        is_own: bool,
    },
    OtherTerm,
    OtherContent,
}

fn foreign(base: &Input, why: String) -> Error {
    Refusal::Foreign { base: base.name.clone(), why }.into()
}

/// The file from which a node was restored counts its entries differently, and so is refused as foreign.
/// This adds the way to use it.
pub(crate) fn explain_restore(error: Error, node: &Input, bases: &[Input]) -> Error {
    let layout = node.server().and_then(|server| server.operation.undo?.own_layout);
    let may_be_restored = node.reach.needs_state_at > 0;
    match (error, layout) {
        (Error::Refused(Refusal::Foreign { base, why }), Some(layout))
            if may_be_restored && bases.iter().any(|it| it.name == base && it.saved.is_some()) =>
        {
            Refusal::MayPrecedeRestore { base, why, step: layout.restore_again }.into()
        }
        (error, _) => error,
    }
}

/// Refuses a base by what it says of itself.
pub(super) fn refuse_stranger(node: &Input, base: &Input) -> Result<(), Error> {
    let family =
        |input: &Input| input.server().filter(|it| it.is_known).map(|it| it.fork_of.unwrap_or(it));
    let is_same_server = match base.saved {
        Some(form) => node.server().is_some_and(|own| form.servers().contains(&own)),
        None => family(base).is_none_or(|it| Some(it) == family(node)),
    };
    if !is_same_server {
        return Err(foreign(base, "it belongs to another kind of server".to_owned()));
    }
    let cluster = |input: &Input| input.log.as_ref().and_then(|(_, node)| node.cluster);
    if cluster(base).is_some_and(|id| node.log.is_some() && Some(id) != cluster(node)) {
        return Err(foreign(base, "it has a different cluster id".to_owned()));
    }
    let first_entry = base.parts.first().map(|part| part.first());
    let oldest = base.states.iter().map(|state| state.index).chain(first_entry).min();
    match oldest.filter(|oldest| *oldest > node.last()) {
        Some(oldest) => {
            let last = node.last();
            let why = format!(
                "it is at entry {oldest}, and this log ends at {last}. {AFTER_RESTORE}. If it is a \
                 later copy of this cluster, restore it instead"
            );
            Err(foreign(base, why))
        }
        None => Ok(()),
    }
}

/// Compares the entries that both have, until the logs part.
pub(super) fn compare_logs(
    chain: &Chain<'_>,
    base: &Input,
    observer: &mut dyn Observer,
) -> Result<Overlap, Error> {
    let mut overlap = Overlap::default();
    let mut meter = Meter::start(Phase::Comparing, None, None, observer)?;
    let shared = base.parts.iter().flat_map(|part| {
        chain.links.iter().map(|link| (link.input, link.range.intersection(*part)))
    });
    let pairs = shared.flat_map(|(input, range)| {
        input.entries(range).zip(base.entries(range)).map(move |pair| (input, pair))
    });
    for (input, (own, other)) in pairs {
        let (own, other) = (own?, other?);
        meter.entry(own.payload_bytes().len() as u64, observer)?;
        let has_common_past = overlap.last_common.is_some();
        let is_committed_in_base = base.states.iter().any(|state| state.index >= own.index);
        let stored = (Stored { entry: &own, input }, Stored { entry: &other, input: base });
        match compare(stored, has_common_past) {
            Pair::Same => overlap.last_common = Some(own.index),
            // Alone, such a pair does not show that both logs have one history.
            Pair::Damaged { is_own } => {
                overlap.last_common = overlap.last_common.and(Some(own.index));
                if is_own && overlap.intact.len() < INTACT_RUNS_MAX {
                    add_run(&mut overlap.intact, IndexRange::single(own.index));
                }
            }
            Pair::OtherTerm if has_common_past && has_later_leader(chain, base, own.index)? => {
                overlap.replaced = rest_of_run(chain, own.index);
                break;
            }
            // A leader may have replaced the end of an older log.
            Pair::OtherTerm if has_common_past && !is_committed_in_base => {
                overlap.is_base_replaced = true;
                break;
            }
            Pair::OtherTerm | Pair::OtherContent => {
                return Err(foreign(base, format!("its entry {} is different", own.index)));
            }
        }
    }
    meter.finish(observer)?;
    if let Some(common) = overlap.last_common.filter(|_| overlap.replaced.is_none()) {
        overlap.replaced = replaced_by_state(chain, base, common)?;
    }
    Ok(overlap)
}

/// The entries of the chain from `first` up to the next hole.
fn rest_of_run(chain: &Chain<'_>, first: LogIndex) -> Option<IndexRange> {
    IndexRange::new(first, previous(chain.first_missing_after(previous(first))))
}

/// Whether the entries of `base` from `index` on end in a later term than those of the chain. Raft elects
/// by that rule. What lies beyond a hole came with a snapshot, and says nothing about these entries.
fn has_later_leader(chain: &Chain<'_>, base: &Input, index: LogIndex) -> Result<bool, Error> {
    let own = rest_of_run(chain, index).map(|run| chain.entry(run.last())).transpose()?.flatten();
    let end = base
        .parts
        .iter()
        .find(|part| part.contains(index))
        .map(|part| IndexRange::single(part.last()));
    let other = base.entries(end).next().transpose()?;
    Ok(other.map(|it| it.term) > own.map(|it| it.term))
}

/// The entries after `common`, if a state of `base` ends among them in a later term.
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

fn compare((in_chain, in_base): (Stored<'_>, Stored<'_>), has_common_past: bool) -> Pair {
    let (own, other) = (in_chain.entry, in_base.entry);
    if !times_differ(own, other) {
        let is_own = is_damaged_copy(in_chain, in_base);
        if is_own || is_damaged_copy(in_base, in_chain) {
            return Pair::Damaged { is_own };
        }
    }
    if own.term != other.term {
        return Pair::OtherTerm;
    }
    let is_equal = own.payload_bytes() == other.payload_bytes() && !times_differ(own, other);
    // The nodes of some servers each write their own first entry.
    let is_founding = own.index == LogIndex(1) && own.kind != EntryKind::Command;
    let is_noop_in_one = (own.kind == EntryKind::Noop) != (other.kind == EntryKind::Noop);
    let was_skipped = is_noop_in_one && has_common_past;
    let is_broken = |it: Stored<'_>| it.soundness() == Soundness::Broken;
    if is_equal || is_founding || was_skipped {
        Pair::Same
    } else if is_broken(in_chain) && is_broken(in_base) && !times_differ(own, other) {
        Pair::Damaged { is_own: false }
    } else {
        Pair::OtherContent
    }
}

/// The leader stamps an entry, so every node has the same time, unless its format has none.
fn times_differ(one: &Entry, other: &Entry) -> bool {
    let time = |entry: &Entry| {
        entry.extra.appended_at.instant().map(|it| (it.unix_seconds, it.nanoseconds))
    };
    time(one).zip(time(other)).is_some_and(|(one, other)| one != other)
}

/// The last entry of `base`, if the chain goes on just after it in the same term. One leader has then
/// written both.
pub(super) fn continued_end(chain: &Chain<'_>, base: &Input) -> Result<Option<LogIndex>, Error> {
    let Some(end) = base.parts.last().map(|part| part.last()) else { return Ok(None) };
    let last = base.entries(Some(IndexRange::single(end))).next().transpose()?;
    let neighbours = last.zip(chain.entry(next(end))?);
    Ok(neighbours.is_some_and(|(last, following)| last.term == following.term).then_some(end))
}

/// The last entry of `base`, if it lies in the hole that the chain has after their `common` entry, and the
/// leader that wrote it also wrote the entry after the hole. A leader never replaces its own entries.
pub(super) fn end_in_hole(
    chain: &Chain<'_>,
    base: &Input,
    common: LogIndex,
) -> Result<Option<LogIndex>, Error> {
    let end = base.parts.iter().find(|part| part.contains(common)).map_or(common, |it| it.last());
    let beyond = chain.links.iter().map(|link| link.range).find(|range| range.last() > common);
    let Some(resumes) = beyond.map(|it| it.first()).filter(|first| *first > end) else {
        return Ok(None);
    };
    let last = base.entries(Some(IndexRange::single(end))).next().transpose()?;
    let (Some(before), Some(last), Some(following)) =
        (chain.entry(common)?, last, chain.entry(resumes)?)
    else {
        return Ok(None);
    };
    // A copy that was started counts its terms as the original does, so a new term alone proves less.
    let is_tied = before.term == last.term || next(end) == resumes;
    Ok((last.term == following.term && is_tied).then_some(end))
}

/// Refuses the state in `base`, if there is a `contradiction`.
pub(super) fn refuse_state(
    chain: &Chain<'_>,
    base: &Path,
    contradiction: Option<&str>,
) -> Result<(), Error> {
    let Some(why) = contradiction else { return Ok(()) };
    let refusal =
        Refusal::Foreign { base: base.to_owned(), why: format!("{why}. {AFTER_RESTORE}") };
    Err(explain_restore(refusal.into(), chain.node, chain.bases))
}

/// How the members or the term of a state contradict the log.
pub(super) fn contradiction(
    chain: &Chain<'_>,
    state: &State,
) -> Result<Option<&'static str>, Error> {
    if has_other_members(chain, state) {
        return Ok(Some("it has different members"));
    }
    let (last, following) = (chain.entry(state.index)?, chain.entry(next(state.index))?);
    let has_other_term = state.term.is_some_and(|term| {
        let ends_otherwise = last.as_ref().is_some_and(|it| it.term != term);
        let term_would_fall = following.is_some_and(|it| it.term < term);
        ends_otherwise || term_would_fall
    });
    Ok(has_other_term.then_some("its last entry has a different term"))
}

/// The entries that are searched for the last write of a state that ends at `index`.
pub(crate) fn entries_before_state(index: LogIndex) -> Option<IndexRange> {
    after(LogIndex(index.0.saturating_sub(PROBED_ENTRIES)), index)
}

/// A weaker test than a replay, for a node that has no state to compare with.
pub(super) fn last_write_differs(
    chain: &Chain<'_>,
    state: &State,
) -> Result<Option<&'static str>, Error> {
    let last = chain.entry(state.index)?;
    let without_hole = after(chain.complete_after(state.index), state.index);
    let probed = entries_before_state(state.index).zip(without_hole);
    let earlier = chain.entries(probed.and_then(|(probed, present)| probed.intersection(present)));
    Ok(match &state.files {
        Some(Files { kind: Kind::SavedStore(store), .. }) => store
            .contradicts(earlier)?
            .then_some("its newest key was not written by any entry of this log"),
        Some(Files { kind: Kind::Archive(saved_s), .. }) if is_later(last.as_ref(), *saved_s) => {
            Some("it was saved before its last entry was written to this log")
        }
        Some(files @ Files { kind: Kind::Archive(_), .. }) => {
            let has_readable_rows =
                chain.node.server().is_some_and(|it| it.files.state_file.is_some());
            let lacks_write = has_readable_rows && saved::lacks_last_write(files, earlier)?;
            lacks_write
                .then_some("it does not contain the last write that this log has before its index")
        }
        _ => None,
    })
}

/// Whether `entry` was appended after an archive was saved. An archive without a time has 0.
fn is_later(entry: Option<&Entry>, saved_s: u64) -> bool {
    let appended_s = entry.and_then(|it| it.extra.appended_at.instant()).map(|it| it.unix_seconds);
    saved_s > 0
        && appended_s.is_some_and(|it| it.saturating_sub(CLOCK_SLACK_S) > saved_s.cast_signed())
}

/// Whether both name members, and none of the state's was ever one in the chain.
fn has_other_members(chain: &Chain<'_>, state: &State) -> bool {
    let inputs = chain.links.iter().map(|link| link.input).chain([chain.node]);
    let logs = inputs.filter_map(Input::summary);
    let lists = logs.flat_map(|log| log.membership.iter().chain(&log.earlier).chain(&log.founders));
    let known: Vec<&String> = lists.flat_map(|it| &it.servers).map(|server| &server.id).collect();
    let has_common_member = state.members.iter().any(|it| known.contains(&&it.id));
    !known.is_empty() && !state.members.is_empty() && !has_common_member
}
