//! Decides between a named codec and a layout that read the same log.
//!
//! Both get a [`Rank`], which says how well they read the records. The vote matters most, then the purge
//! mark, then the commit index. If these are equal, the codec wins.
//!
//! The codec begins with the best rank. It loses rank for a record that the entries contradict, for rows
//! that it leaves unread (`unread_by`), and for numbers whose order it only assumes. A codec that the user
//! has named keeps the best rank, unless it is `JsonObject` or `RaftLog`, which say nothing about the records.

use std::collections::BTreeMap;

use super::{Log, state_of};
use crate::api::{RedbSchema, StoreError, Unread};
use crate::codec::ValueCodec;
use crate::formats::redb::agreement::{Agreement, LogFacts, agreement};
use crate::formats::redb::described::{DescribedLog, Role, USUAL_ID_MAX, unread_by};
use crate::formats::redb::entries::HeadWalk;
use crate::formats::redb::note::RedbNote;
use crate::formats::redb::page_reader::Pages;
use crate::formats::redb::schema::AssignedTables;
use crate::formats::redb::schemas;
use crate::formats::redb::tables::Table;
use crate::formats::redb::unread::is_of_many_programs;
use crate::formats::redb::words::{Topic, boundary_of};
use raftlog_model::{Candidate, Code, GroupId, IndexRange, LogId, LogIndex, LogState, Severity};

/// The groups of a file share their keys, so a few of them show what a codec leaves unread.
const RANKED_GROUPS_MAX: usize = 16;

/// How well a codec or a layout reads the records. The first field that differs decides.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Rank {
    /// A node that loses its vote can vote twice in one term.
    vote: Vote,
    /// A program that loses its purge mark finds a hole before its first entry.
    purge_mark: Mark,
    commit: Mark,
    /// A named codec shows more of each entry, and the adapters run on it.
    has_codec: bool,
}

/// What a codec or a layout knows about the term and the vote, from worst to best. The ranks of a codec
/// alternate with those of a layout, so each says how good a layout must be to replace the codec.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Vote {
    /// A row has the name of a vote, and the codec does not read it. Any layout is better, because the
    /// codec is known to miss that vote.
    Overlooked,
    /// The layout does not fit the file, or has no term.
    Misfit,
    /// The codec fails on the record, or only assumes the order of its numbers. A layout that fits is
    /// better even as a guess, because the user is then asked which reading is right.
    Assumed,
    /// The layout fits, but the user has to confirm it.
    Guessed,
    /// The codec has no usable vote, but the record may be damaged, or no name points to another one.
    /// That is no evidence against the codec, so only a layout without doubts is better.
    Questionable,
    Read,
}

/// What a codec or a layout knows about a record that points into the log, from worst to best.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Mark {
    /// The file has a place for the record, and that place is not known.
    Missed,
    /// The place is known, but it gives no value that the entries confirm.
    Located,
    /// The record is read, or the file has none.
    Read,
}

const BEST: Rank =
    Rank { vote: Vote::Read, purge_mark: Mark::Read, commit: Mark::Read, has_codec: true };

/// A log in a named codec, and its rank.
pub(super) struct NamedCandidate {
    pub(super) assigned: AssignedTables,
    /// The states of the first groups.
    states: Vec<LogState>,
    /// The states of the further groups whose purge mark the codec has not decoded. Entries may be
    /// missing after such a mark, which only a layout shows.
    opaque_starts: BTreeMap<GroupId, LogState>,
    unread: Unread,
    /// Whether a record does not decode although the codec defines its form.
    is_refuted: bool,
    rank: Rank,
}

impl NamedCandidate {
    pub(super) fn new(
        pages: &Pages,
        tables: &[Table],
        assigned: AssignedTables,
        given: &RedbSchema,
    ) -> Result<NamedCandidate, StoreError> {
        let mut states = Vec::new();
        let mut is_refuted = false;
        for (group, group_tables) in assigned.groups.iter().take(RANKED_GROUPS_MAX) {
            let (state, faults) = state_of(pages, &assigned, group, group_tables)?;
            is_refuted |= faults.iter().any(|fault| {
                fault.code == Code::IMPOSSIBLE_STATE && fault.severity == Severity::Error
            });
            states.push(state);
        }
        let gaps = unread_by(pages, tables, &assigned, &states)?;
        let mut named = NamedCandidate {
            assigned,
            states,
            opaque_starts: BTreeMap::new(),
            unread: gaps.unread,
            is_refuted,
            rank: BEST,
        };
        // These two codecs say nothing about the records, so a user who names one has not chosen to lose them.
        let is_chosen =
            !matches!(given.codec, None | Some(ValueCodec::JsonObject | ValueCodec::RaftLog));
        if given.has_schema() || is_chosen {
            return Ok(named);
        }
        named.compare_with_entries(pages)?;
        named.rank.vote = named.vote_rank(gaps.is_vote_named);
        if named.has_unproven_order() {
            named.rank.vote = named.rank.vote.min(Vote::Assumed);
        }
        if matches!(named.assigned.schema.codec, ValueCodec::Protobuf(_)) {
            named.find_opaque_starts(pages)?;
            if named.ranked_states().any(has_opaque_start) {
                named.rank.purge_mark = Mark::Located;
            }
        }
        if named.unread.may_hold_purge_mark || gaps.misses_future_purge_mark {
            named.rank.purge_mark = Mark::Missed;
        }
        Ok(named)
    }

    /// How well the codec reads the vote. `is_vote_named` says whether an unread row is named for a vote.
    fn vote_rank(&self, is_vote_named: bool) -> Vote {
        let codec = self.assigned.schema.codec;
        // A project's own codec knows that project's records, so a record that it refutes is damaged.
        // Without entries, only the names of the tables suggest that project.
        let has_entries = self.states.iter().any(|state| state.bounds.is_some());
        let is_of_one_project =
            has_entries && !is_of_many_programs(codec) && codec != ValueCodec::RaftLog;
        if self.unread.places_of_vote.is_empty() {
            Vote::Read
        } else if !is_vote_named || self.is_refuted && is_of_one_project {
            Vote::Questionable
        } else if self.is_refuted {
            Vote::Assumed
        } else {
            Vote::Overlooked
        }
    }

    fn find_opaque_starts(&mut self, pages: &Pages) -> Result<(), StoreError> {
        for (group, tables) in self.assigned.groups.iter().skip(RANKED_GROUPS_MAX) {
            match state_of(pages, &self.assigned, group, tables) {
                Ok((state, _)) if has_opaque_start(&state) => {
                    self.opaque_starts.insert(group.clone(), state);
                }
                Err(error @ StoreError::Io(_)) => return Err(error),
                // Damage is reported when the group is read.
                Ok(_) | Err(_) => {}
            }
        }
        Ok(())
    }

    /// The states that are compared with those of a layout, in the order of their groups.
    fn ranked_states(&self) -> impl Iterator<Item = &LogState> {
        self.states.iter().chain(self.opaque_starts.values())
    }

    /// Lowers the rank for each record that the entries contradict. Numbers without names decode in
    /// any order, so such a record may have another order than the codec assumes.
    fn compare_with_entries(&mut self, pages: &Pages) -> Result<(), StoreError> {
        if !self.assigned.schema.codec.is_of_openraft() {
            return Ok(());
        }
        for ((group, tables), state) in self.assigned.groups.iter().zip(&self.states) {
            let term_at = |index: Option<LogIndex>| {
                let Some(range) = index.map(IndexRange::single) else { return Ok(None) };
                match HeadWalk::new(pages, tables.log.as_ref(), group, range).next() {
                    Some(Err(error @ StoreError::Io(_))) => Err(error),
                    found => Ok(found.and_then(Result::ok).map(|entry| entry.head.term)),
                }
            };

            if let Some(LogId { index, term }) = state.compacted {
                let first = state.bounds.map(IndexRange::first);
                let next_term = term_at(first.max(Some(index)))?;
                let log = LogFacts { terms: next_term.zip(next_term), ..LogFacts::of(state) };
                if agreement(index, Some(term), log) <= Agreement::LeavesGap {
                    self.rank.purge_mark = Mark::Located;
                }
            }
            if let Some(term) = state.committed_term
                && (state.hard.term.is_some_and(|current| term > current)
                    || term_at(state.hard.commit)?.is_some_and(|own| own != term))
            {
                self.rank.commit = Mark::Located;
            }
        }
        Ok(())
    }

    /// Whether the program may have term, vote and commit index in another order than the codec that
    /// reads its entries: its tables are not that project's, or its vote looks like an index.
    fn has_unproven_order(&self) -> bool {
        let is_swapped = |state: &LogState| {
            let Some(&Candidate::Id(id)) = candidate_in(state) else { return false };
            id > USUAL_ID_MAX
                && state.hard.commit < Some(LogIndex(id))
                && state.bounds.is_some_and(|bounds| bounds.contains(LogIndex(id)))
        };
        let schema = self.assigned.schema;
        match schema.codec {
            ValueCodec::Blixard => schemas::KNOWN.iter().all(|known| known.name() != schema.name()),
            ValueCodec::Protobuf(_) => self.states.iter().any(is_swapped),
            _ => false,
        }
    }

    pub(super) fn is_unbeatable(&self) -> bool {
        self.rank == BEST
    }

    pub(super) fn loses_to(&self, layout: &DescribedLog) -> bool {
        let has_same_groups = layout.found().groups.keys().eq(self.assigned.groups.keys());
        has_same_groups && self.rank_of(layout) > self.rank
    }

    /// The rank of a layout for the same groups. A layout without doubts that reads the same values as the
    /// codec confirms the codec, and ranks no higher.
    fn rank_of(&self, layout: &DescribedLog) -> Rank {
        let all = &layout.found().groups;
        let further = self.opaque_starts.keys().filter_map(|group| all.get(group));
        let groups = all.values().take(RANKED_GROUPS_MAX).chain(further);
        let states: Vec<_> =
            groups.map(|group| layout.state(group, &RedbNote::default())).collect();
        let pairs = || states.iter().zip(self.ranked_states());
        let has_same_vote = self.unread.places_of_vote.is_empty()
            && pairs().all(|(own, other)| {
                (own.hard.term, candidate_in(own)) == (other.hard.term, candidate_in(other))
            });
        let vote = if !layout.fits_with_term() {
            Vote::Misfit
        } else if layout.has_doubts() {
            // This beats `Assumed` even with the codec's values. The doubt may be a second reading of the
            // record, and the user is only asked about it if the layout wins.
            Vote::Guessed
        } else if has_same_vote {
            self.rank.vote
        } else {
            Vote::Read
        };
        let mark = |role: Role, of_codec: Mark, index: fn(&LogState) -> Option<LogIndex>| {
            let is_absent =
                of_codec == Mark::Read && self.ranked_states().all(|state| index(state).is_none());
            if is_absent {
                Mark::Read
            } else if !layout.has(role) {
                Mark::Missed
            } else if states.iter().all(|state| index(state).is_none()) {
                Mark::Located
            } else if pairs().all(|(own, other)| index(own) == index(other)) {
                of_codec
            } else {
                Mark::Read
            }
        };
        let purged = |state: &LogState| state.compacted.map(|id| id.index);
        Rank {
            vote,
            purge_mark: mark(Role::Purged, self.rank.purge_mark, purged),
            commit: mark(Role::Commit, self.rank.commit, |state| state.hard.commit),
            has_codec: false,
        }
    }

    pub(super) fn into_log(self) -> Log {
        // The refuted record is reported as damage, so it is not also unread.
        let unread = if self.is_refuted { Unread::default() } else { self.unread };
        Log::Named(Box::new(self.assigned), unread)
    }
}

/// Whether only a purge mark says where a purged log begins, and the codec has not decoded that mark.
fn has_opaque_start(state: &LogState) -> bool {
    let has = |topic| state.stable.keys().any(|key| boundary_of(key) == Some(topic));
    let begins_late = match state.bounds {
        Some(bounds) => bounds.first().0 > 1,
        None => state.hard.commit > Some(LogIndex(0)),
    };
    begins_late
        && state.covered_id().is_none()
        && has(Topic::Purge)
        && !has(Topic::Snapshot)
        && !has(Topic::First)
}

fn candidate_in(state: &LogState) -> Option<&Candidate> {
    state.hard.vote.as_ref()?.candidate.as_ref()
}
