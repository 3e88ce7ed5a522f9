//! Decides which state and which entries the new node gets. Nothing is written here.

use crate::event::{EntryCount, Meter, Observer, Phase};
use crate::model::{
    Code, Entry, EntryKind, Finding, GroupId, IndexRange, LogId, LogIndex, LogState, Term,
};
use crate::node::StateEnd;
use crate::node::Terms;
use crate::rewind::chain::Chain;
use crate::rewind::indexes::{after, next, previous};
use crate::rewind::input::{Input, State};
use crate::rewind::{
    Cut, Error, Purpose, Refusal, Request, chunks, own_layout, procedures, replay, skip, until,
};
use crate::store::servers::keys::StateFile;
use crate::store::servers::undo::{Deletion, Undo};
use crate::store::servers::{Membership, Voters};
use crate::store::{Owner, StoreError};

/// What is written.
pub(super) struct Plan<'p> {
    pub server: Owner,
    pub undo: &'static Undo,
    pub chain: &'p Chain<'p>,
    pub state: &'p State,
    /// The entries of the new log are those after this index, up to `last`.
    pub after: LogIndex,
    pub last: LogIndex,
    pub skipped: Option<LogIndex>,
    /// The entries that become no-ops: the skipped request, or the chunks of one that the cut would split.
    pub emptied: Vec<LogIndex>,
    /// Whether the server has to join chunks when it starts.
    pub has_chunks: bool,
    /// The deletions that have not ended before the cut.
    pub deletions: Vec<Deletion>,
    /// Keys that the state from which the server starts cannot hold, in words.
    pub unsaved_keys: Option<&'static str>,
    /// Whether the cut lies at a hole or at the end of the log, and so undoes nothing by choice.
    keeps_what_it_can: bool,
    /// See [`Request::is_sole_voter`].
    pub is_sole_voter: bool,
    pub purpose: Purpose,
}

impl<'p> Plan<'p> {
    pub fn of(
        request: &Request,
        server: Owner,
        chain: &'p Chain<'p>,
        observer: &mut dyn Observer,
    ) -> Result<Plan<'p>, Error> {
        let Request { cut, is_sole_voter, purpose, .. } = *request;
        let (undo, end) = (server.operation.undo.ok_or(Error::OtherServer)?, chain.node.last());
        let (cut, skipped) = match cut {
            _ if purpose == Purpose::Recovery => {
                (next(chain.last_reachable().unwrap_or(end)), None)
            }
            Cut::Before(index) => (index, None),
            Cut::Until(time) => (until::first_after(chain, time, observer)?, None),
            Cut::Skip(index) => (index, Some(index)),
        };
        let highest = if skipped.is_some() { end } else { next(end) };
        if cut > highest {
            return Err(Refusal::BeyondLog { index: cut, last: end }.into());
        }
        let request = skipped.map(|index| skip::request_at(chain, server, index)).transpose()?;
        let first_changed =
            request.as_ref().and_then(|it| it.indexes.first().copied()).unwrap_or(cut);
        let mut last = if skipped.is_some() { end } else { previous(cut) };
        refuse_replaced(chain, last)?;
        let deletions =
            if skipped.is_some() { Vec::new() } else { deletions(chain, undo, cut, observer)? };
        let state = match chain.state_before(first_changed, last, undo.has_loose_snapshots) {
            Err(
                Refusal::NoState { .. } | Refusal::Missing { .. } | Refusal::UnsoundBase { .. },
            ) if skipped.is_none()
                && let Some(revision) = revision_before(chain, server, cut, observer)? =>
            {
                let steps = procedures::from_history(chain.node, cut, &deletions);
                return Err(Refusal::InHistory {
                    index: cut,
                    revision,
                    earliest: chain.earliest(),
                    steps,
                }
                .into());
            }
            state => state?,
        };
        let replayed = chunks::survey(chain, server, after(state.index, last), observer)?;
        let mut emptied = replayed.unfinished;
        let unsaved_keys = own_layout::unsaved_keys(chain, undo, state, observer)?;
        if let Some(request) = request {
            if let Some(keys) = unsaved_keys {
                return Err(Refusal::UnsavedKeys(keys).into());
            }
            skip::refuse_dependents(chain, server, &request, state, observer)?;
            emptied = request.indexes;
        } else if purpose == Purpose::Member {
            refuse_doubtful_member(chain, state, unsaved_keys)?;
            emptied.clear();
        } else {
            while emptied.pop_if(|index| *index == last).is_some() {
                last = previous(last);
            }
        }
        let has_chunks = replayed.has_chunks && last > state.index;
        let wanted_after = match skipped {
            // Such a log begins exactly where its state says.
            _ if undo.own_layout.is_some() => state.needs_after,
            // A follower that lags may need the earlier entries.
            Some(_) => previous(chain.node.first()),
            None if purpose == Purpose::Member => previous(chain.node.first()),
            // A log that ends with its snapshot's entry shows that it has lost nothing.
            None => previous(state.needs_after),
        };
        let after = wanted_after.max(chain.complete_after(last)).min(state.needs_after);
        Ok(Plan {
            server,
            undo,
            chain,
            state,
            after,
            last,
            skipped,
            emptied,
            has_chunks,
            deletions,
            unsaved_keys,
            keeps_what_it_can: skipped.is_none() && !chain.has(cut),
            is_sole_voter,
            purpose,
        })
    }

    /// Whether the node stays a member of its cluster.
    pub fn keeps_members(&self) -> bool {
        self.skipped.is_some() || self.purpose == Purpose::Member
    }

    /// The term of the last entry that is kept, if that entry or the state records it.
    pub fn recorded_last_term(&self) -> Result<Option<Term>, StoreError> {
        let of_entry = self.chain.entry(self.last)?.map(|entry| entry.term);
        Ok(of_entry.or(self.state.term))
    }

    /// The term of the last entry that is kept, or else the latest term that can have written it.
    pub fn last_term(&self) -> Result<Term, StoreError> {
        let inputs = self.chain.agreeing.iter().copied().chain([self.node()]);
        let latest = inputs.filter_map(|input| input.summary()?.state.hard.term).max();
        Ok(self.recorded_last_term()?.or(latest).unwrap_or_default())
    }

    /// The ids, the term and the vote of the new node. A node that will be alone replaces a term that was lost.
    pub fn log_state(&self) -> Result<LogState, Error> {
        let opened = self.node().opened().ok_or(Error::OtherServer)?;
        let mut state = opened.store.state(&GroupId::Unnamed)?;
        let term = self.last_term()?;
        if !self.keeps_members() && state.hard.term < Some(term) {
            crate::repair::set_term(&mut state, term);
        }
        Ok(state)
    }

    /// Whether it is to take the place of an only member that has lost its state or entries.
    pub fn is_rebuild(&self) -> bool {
        let node = self.node();
        let voters = node.summary().map_or(Voters::Unknown, |log| log.voters(None));
        let is_only_member = voters.with_statement(self.is_sole_voter) == Voters::Sole;
        let has_lost_state = node.states.iter().all(|state| state.files.is_none());
        let keeps_all = self.skipped.is_none() && self.last == node.last();
        let renews_database =
            self.undo.own_layout.is_some() && is_only_member && has_lost_state && keeps_all;
        let is_broken =
            node.may_need_rebuild() || (!node.is_backup && self.avoids_doubtful_entry());
        renews_database || (self.keeps_what_it_can && is_broken && !self.has_other_voters())
    }

    /// Whether a base spares the server an entry that it would apply in the node, and that may be damaged.
    fn avoids_doubtful_entry(&self) -> bool {
        let node = self.node();
        let is_applied = |index: LogIndex| Some(index) > node.applied;
        let is_in_state = |it: &IndexRange| is_applied(it.last()) && it.last() <= self.state.index;
        self.chain.restored.iter().any(|it| is_applied(it.range.last()))
            || node.flawed.doubtful.iter().any(is_in_state)
    }

    /// A sentence, if the server starts from a base that could not be compared with the node.
    pub fn unproven_base(&self) -> Option<String> {
        let base = &self.state.files.as_ref()?.source;
        (!self.chain.is_proven(self.state)).then(|| replay::unproven(base))
    }

    pub fn replaces_node(&self) -> bool {
        self.keeps_members() || self.purpose == Purpose::Recovery || self.is_rebuild()
    }

    /// Whether any source shows another voter, or lost entries may hide one.
    pub fn has_other_voters(&self) -> bool {
        let members = self.chain.log_with_members().and_then(|log| log.last_known_membership());
        // A new layout has a new cluster id, so the members of the old cluster ignore it.
        let keeps_cluster = self.undo.own_layout.is_none();
        let node = self.node();
        let lacks_entries = self.last < node.last_known() || self.may_lack_end();
        let may_hide_voters = keeps_cluster && self.keeps_what_it_can && lacks_entries;
        let own_id = node.log.as_ref().and_then(|(_, it)| Some(it.identity.as_ref()?.id.as_str()));
        let voters = |it: &Membership| {
            it.voters_for(own_id, may_hide_voters).with_statement(self.is_sole_voter)
        };
        let in_log = members.map(voters);
        let is_state_newer = members.is_none_or(|it| it.since.index <= self.state.index);
        let of_state = Membership {
            since: LogId { index: self.state.index, term: self.state.term.unwrap_or_default() },
            servers: self.state.members.clone(),
            joint: Vec::new(),
        };
        in_log == Some(Voters::Several)
            || (may_hide_voters && in_log == Some(Voters::Unknown))
            || (keeps_cluster && is_state_newer && voters(&of_state) == Voters::Several)
    }

    /// Whether the node's log has damage that neither a hole nor an earlier index explains, so that it may
    /// have had entries after the last one that can be read.
    pub fn may_lack_end(&self) -> bool {
        let node = self.node();
        let is_at_end = |finding: &Finding| match finding.code {
            Code::TORN_WRITE | Code::OLDER_COMMIT => true,
            _ => node.parts.len() <= 1 && finding.index.is_none_or(|index| index >= node.last()),
        };
        node.damage.iter().any(is_at_end)
    }

    pub fn node(&self) -> &'p Input {
        self.chain.node
    }

    fn kept_range(&self) -> Option<IndexRange> {
        after(self.after, self.last)
    }

    /// The terms of the entries of the new log.
    pub fn terms(&self) -> Terms {
        let mut runs = Vec::new();
        for link in &self.chain.links {
            if let Some(kept) = self.kept_range().and_then(|kept| kept.intersection(link.range)) {
                runs.extend(link.input.terms.within(kept));
            }
        }
        Terms::from_iter(runs)
    }

    /// The newest snapshot or store whose writes the new node has. It may start from an older one.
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
                (entry.kind, entry.kind_code, entry.payload) = (EntryKind::Noop, None, None);
                entry.extra.extensions = None;
            }
            Ok(entry)
        })
    }
}

/// A node that keeps its vote must have every entry that it has acknowledged, and exactly the data of
/// the other members.
fn refuse_doubtful_member(
    chain: &Chain<'_>,
    state: &State,
    unsaved_keys: Option<&'static str>,
) -> Result<(), Refusal> {
    let node = chain.node;
    if let Some(entries) = after(node.last(), node.last_known()) {
        return Err(Refusal::NodeAhead(entries));
    }
    if !chain.is_proven(state) {
        return Err(Refusal::NoState { index: next(node.last()), earliest: None });
    }
    unsaved_keys.map_or(Ok(()), |keys| Err(Refusal::UnsavedKeys(keys)))
}

/// Refuses a log that would end at `last`, if that entry was never committed.
pub(crate) fn refuse_replaced(chain: &Chain<'_>, last: LogIndex) -> Result<(), Refusal> {
    match chain.replaced.iter().find(|it| it.range.contains(last)) {
        Some(found) => {
            Err(Refusal::Replaced { entries: found.range, base: found.input.name.clone() })
        }
        None => Ok(()),
    }
}

pub(crate) fn deletions(
    chain: &Chain<'_>,
    undo: &Undo,
    cut: LogIndex,
    observer: &mut dyn Observer,
) -> Result<Vec<Deletion>, Error> {
    let Some(find) = undo.deletions else { return Ok(Vec::new()) };
    let (mut meter, mut failure) = (Meter::start(Phase::Reading, None, None, observer)?, None);
    let mut read = |entry: Result<Entry, StoreError>| -> Result<Entry, Error> {
        let entry = entry?;
        meter.entry(entry.payload_bytes().len() as u64, observer)?;
        Ok(entry)
    };
    let entries = chain.entries(Some(IndexRange::ALL));
    let found = find(
        &mut entries.map_while(|it| read(it).map_err(|error| failure = Some(error)).ok()),
        cut,
    );
    meter.finish(observer)?;
    failure.map_or(Ok(found), Err)
}

/// The revision under which the node's own database still has its keys as they were before `cut`.
fn revision_before(
    chain: &Chain<'_>,
    server: Owner,
    cut: LogIndex,
    observer: &mut dyn Observer,
) -> Result<Option<u64>, Error> {
    let files = chain.node.states.iter().find_map(|state| state.files.as_ref());
    let Some((files, reader)) = files.zip(server.operation.keys) else { return Ok(None) };
    let file = StateFile { fs: files.fs.clone(), path: files.path.clone() };
    let point = replay::past_of(chain, reader, Some(file), previous(cut), observer)?
        .and_then(|it| it.point);
    Ok(point.filter(|it| next(it.index) == cut).map(|it| it.revision))
}
