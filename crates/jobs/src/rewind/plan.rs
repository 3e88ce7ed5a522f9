//! Decides which state and which entries the new node gets. Nothing is written here.
//!
//! [`Plan::of`] takes these steps, and the first refusal ends it:
//! 1. Find the rewind point. A skip keeps the whole log; any other rewind ends before that point.
//! 2. Refuse a log that would end with an entry that a later leader has replaced.
//! 3. Choose the state (see `states`). The later steps never go back to choose another.
//! 4. Check what is specific to a skip or to a member. For any other rewind, remove the chunks of
//!    a request that the rewind point would split.
//!
//! `role` decides whether the result replaces the node.

use raftlog_model::event::{EntryCount, Meter, Observer, Phase};
use raftlog_model::{Entry, EntryKind, GroupId, IndexRange, LogIndex, LogState, Term};
use raftlog_store::servers::keys::StateFile;
use raftlog_store::servers::undo::{Deletion, Undo};
use raftlog_store::{Owner, StoreError};

use crate::node::{StateEnd, Terms};
use crate::rewind::chain::Chain;
use crate::rewind::indexes::{after, next, previous};
use crate::rewind::input::{Input, State};
use crate::rewind::{
    Cut, Error, Purpose, Refusal, Request, chunks, own_layout, procedures, replay, skip, until,
};

/// What is written.
pub(super) struct Plan<'p> {
    pub server: Owner,
    pub undo: &'static Undo,
    pub chain: &'p Chain<'p>,
    /// The state from which the new node starts.
    pub state: &'p State,
    /// The last entry that is kept.
    pub last: LogIndex,
    pub skipped: Option<LogIndex>,
    /// The entries that become no-ops, in ascending order: the skipped request, or the chunks of a
    /// request that the rewind point would split.
    pub emptied: Vec<LogIndex>,
    /// Whether the server has to join chunks when it starts.
    pub has_chunks: bool,
    /// The deletions that have not ended before the rewind point.
    pub deletions: Vec<Deletion>,
    /// A description of the node's keys that are lost because `state` cannot contain them.
    pub unsaved_keys: Option<&'static str>,
    /// Whether the rewind point is at a hole or at the end of the log, so that no entry is left out
    /// by choice.
    pub keeps_what_it_can: bool,
    /// See [`Request::is_sole_voter`].
    pub is_sole_voter: bool,
    pub purpose: Purpose,
}

impl<'p> Plan<'p> {
    pub fn of(
        request: &Request,
        server: Owner,
        undo: &'static Undo,
        chain: &'p Chain<'p>,
        observer: &mut dyn Observer,
    ) -> Result<Plan<'p>, Error> {
        let Request { is_sole_voter, purpose, .. } = *request;
        // A recovery ignores the requested cut.
        let skipped = if purpose == Purpose::Recovery { None } else { request.skipped() };
        let cut = rewind_point(request, skipped, chain, observer)?;
        let skipped_request =
            skipped.map(|index| skip::request_at(chain, server, index)).transpose()?;
        let mut last = if skipped.is_some() { chain.node.last() } else { previous(cut) };
        refuse_replaced(chain, last)?;

        // Only a rewind that is not a skip can end inside a deletion, or use the key history
        // instead.
        let mut open_deletions = Vec::new();
        let state = if let Some(request) = &skipped_request {
            // A request in chunks may begin before the entry that the operator has named.
            let first = request.indexes.first().copied().unwrap_or(cut);
            chain.choose_state(first, last, undo)?
        } else {
            open_deletions = deletions(chain, undo, cut, observer)?;
            match chain.choose_state(cut, last, undo) {
                Ok(state) => state,
                Err(refusal) => {
                    let offer =
                        offer_key_history(refusal, chain, server, cut, &open_deletions, observer)?;
                    return Err(offer.into());
                }
            }
        };

        let chunks = chunks::survey(chain, server, after(state.index, last), observer)?;
        let unsaved_keys = own_layout::unsaved_keys(chain, undo, state, observer)?;
        let mut emptied = Vec::new();
        if let Some(request) = skipped_request {
            refuse_unsaved_keys(unsaved_keys)?;
            skip::refuse_dependents(chain, server, undo, &request, state, observer)?;
            emptied = request.indexes;
        } else if purpose == Purpose::Member {
            refuse_doubtful_member(chain, state)?;
            refuse_unsaved_keys(unsaved_keys)?;
        } else {
            // Unfinished chunks at the end of the log are dropped. Earlier ones become no-ops.
            emptied = chunks.unfinished;
            while emptied.pop_if(|index| *index == last).is_some() {
                last = previous(last);
            }
        }
        Ok(Plan {
            server,
            undo,
            chain,
            state,
            last,
            skipped,
            emptied,
            has_chunks: chunks.has_chunks && last > state.index,
            deletions: open_deletions,
            unsaved_keys,
            keeps_what_it_can: skipped.is_none() && !chain.has(cut),
            is_sole_voter,
            purpose,
        })
    }

    /// The index after which the new log begins.
    pub fn begins_after(&self) -> LogIndex {
        let needs_after = self.state.needs_after;
        let wanted = if self.undo.own_layout.is_some() {
            // The log of such a server begins exactly where its state says.
            needs_after
        } else if self.keeps_members() {
            // A follower that lags may need the earlier entries.
            previous(self.node().first())
        } else {
            // Keep the snapshot's own entry: a log that ends with it shows that nothing was lost.
            previous(needs_after)
        };
        // The log must have no hole, and must have every entry that the state needs.
        wanted.max(self.chain.complete_after(self.last)).min(needs_after)
    }

    /// The term of the last entry that is kept, if that entry or the state records it.
    pub fn recorded_last_term(&self) -> Result<Option<Term>, StoreError> {
        let of_entry = self.chain.entry(self.last)?.map(|entry| entry.term);
        Ok(of_entry.or(self.state.term))
    }

    /// The term of the last entry that is kept, or else the latest term that can have written it.
    pub fn last_term(&self) -> Result<Term, StoreError> {
        let inputs = self.chain.agreeing_and_node();
        let latest = inputs.filter_map(|input| input.summary()?.state.hard.term).max();
        Ok(self.recorded_last_term()?.or(latest).unwrap_or_default())
    }

    /// The ids, the term and the vote of the new node. A node that will be the only member gets the
    /// term of its last entry, if its own term is lower or was lost.
    pub fn log_state(&self) -> Result<LogState, Error> {
        let opened = self.node().opened().ok_or(Error::OtherServer)?;
        let mut state = opened.store.state(&GroupId::Unnamed)?;
        let term = self.last_term()?;
        if !self.keeps_members() && state.hard.term < Some(term) {
            crate::repair::set_term(&mut state, term);
        }
        Ok(state)
    }

    /// The warning to show if the chosen state is unproven.
    pub fn unproven_base(&self) -> Option<String> {
        let base = &self.state.files.as_ref()?.source;
        (!self.chain.is_proven(self.state)).then(|| replay::unproven(base))
    }

    pub fn node(&self) -> &'p Input {
        self.chain.node
    }

    fn kept_range(&self) -> Option<IndexRange> {
        after(self.begins_after(), self.last)
    }

    /// The terms of the entries of the new log.
    pub fn terms(&self) -> Terms {
        let kept = self.kept_range();
        let mut runs = Vec::new();
        for link in &self.chain.links {
            if let Some(range) = link.within(kept) {
                runs.extend(link.input.terms.within(range));
            }
        }
        Terms::from_iter(runs)
    }

    /// The newest snapshot or store whose writes the new node has. The node may start from an
    /// older state.
    pub fn newest_state(&self) -> Option<StateEnd> {
        let states = self.node().states.iter().chain([self.state]);
        let reached = states.filter(|state| state.files.is_some() && state.index <= self.last);
        let State { index, term, revision, .. } = *reached.max_by_key(|state| state.index)?;
        Some(StateEnd { index, term, revision })
    }

    pub fn count(&self) -> EntryCount {
        EntryCount(self.kept_range().map_or(0, IndexRange::count))
    }

    /// The entries of the new log, without those that are added at its end.
    pub fn entries(&self) -> impl Iterator<Item = Result<Entry, StoreError>> {
        self.chain.entries(self.kept_range()).map(|entry| {
            let mut entry = entry?;
            if self.emptied.binary_search(&entry.index).is_ok() {
                entry.kind = EntryKind::Noop;
                entry.kind_code = None;
                entry.payload = None;
                entry.extra.extensions = None;
            }
            Ok(entry)
        })
    }
}

/// Turns the request into an index, and refuses an index beyond the node's log.
fn rewind_point(
    request: &Request,
    skipped: Option<LogIndex>,
    chain: &Chain<'_>,
    observer: &mut dyn Observer,
) -> Result<LogIndex, Error> {
    let last = chain.node.last();
    let index = match request.cut {
        _ if request.purpose == Purpose::Recovery => next(chain.last_reachable().unwrap_or(last)),
        Cut::Before(index) | Cut::Skip(index) => index,
        Cut::Until(time) => until::first_after(chain, time, observer)?,
    };
    // A skipped entry must exist. Any other rewind may keep the whole log.
    let highest = if skipped.is_some() { last } else { next(last) };
    if index > highest {
        return Err(Refusal::BeyondLog { index, last }.into());
    }
    Ok(index)
}

/// A node that keeps its vote must have every entry that it has acknowledged, and exactly the data
/// of the other members.
fn refuse_doubtful_member(chain: &Chain<'_>, state: &State) -> Result<(), Refusal> {
    let node = chain.node;
    if let Some(entries) = after(node.last(), node.last_known()) {
        return Err(Refusal::NodeAhead(entries));
    }
    // An unproven state may have other data, so for a member it is the same as no state.
    if !chain.is_proven(state) {
        return Err(Refusal::NoState { index: next(node.last()), earliest: None });
    }
    Ok(())
}

/// A node that stays in its cluster must not lose keys because it starts from a saved database.
fn refuse_unsaved_keys(keys: Option<&'static str>) -> Result<(), Refusal> {
    match keys {
        Some(keys) => Err(Refusal::UnsavedKeys(keys)),
        None => Ok(()),
    }
}

/// Refuses a log that would end at `last`, if a base shows that this entry was never committed.
pub(crate) fn refuse_replaced(chain: &Chain<'_>, last: LogIndex) -> Result<(), Refusal> {
    match chain.replaced.iter().find(|link| link.range.contains(last)) {
        Some(link) => Err(Refusal::Replaced { entries: link.range, base: link.input.name.clone() }),
        None => Ok(()),
    }
}

/// The deletions that take many entries, and have not ended before `cut`.
pub(crate) fn deletions(
    chain: &Chain<'_>,
    undo: &Undo,
    cut: LogIndex,
    observer: &mut dyn Observer,
) -> Result<Vec<Deletion>, Error> {
    let Some(find) = undo.deletions else { return Ok(Vec::new()) };
    let mut meter = Meter::start(Phase::Reading, None, None, observer)?;
    let mut count = |entry: Result<Entry, StoreError>| -> Result<Entry, Error> {
        let entry = entry?;
        meter.entry(entry.payload_bytes().len() as u64, observer)?;
        Ok(entry)
    };
    // `find` cannot fail, so an error ends its input and is returned afterwards.
    let mut failure = None;
    let entries = chain.entries(Some(IndexRange::ALL));
    let found = find(
        &mut entries.map_while(|entry| count(entry).map_err(|error| failure = Some(error)).ok()),
        cut,
    );
    meter.finish(observer)?;
    failure.map_or(Ok(found), Err)
}

/// Improves a `refusal` for lack of a state. If the node's own database still has the keys as they
/// were before `cut`, the new refusal says how to export them. The rewind is refused either way.
fn offer_key_history(
    refusal: Refusal,
    chain: &Chain<'_>,
    server: Owner,
    cut: LogIndex,
    deletions: &[Deletion],
    observer: &mut dyn Observer,
) -> Result<Refusal, Error> {
    if let Refusal::NoState { .. } | Refusal::Missing { .. } | Refusal::UnsoundBase { .. } = refusal
        && let Some(files) = chain.node.states.iter().find_map(|state| state.files.as_ref())
        && let Some(reader) = server.operation.keys
    {
        let file = StateFile { fs: files.fs.clone(), path: files.path.clone() };
        if let Some(past) = replay::past_of(chain, reader, Some(file), previous(cut), observer)?
            && let Some(point) = past.point
            && next(point.index) == cut
        {
            return Ok(Refusal::InHistory {
                index: cut,
                revision: point.revision,
                earliest: chain.earliest(),
                steps: procedures::from_history(chain.node, cut, deletions),
            });
        }
    }
    Ok(refusal)
}
