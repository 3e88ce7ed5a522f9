//! The logs that a group will have once its node has run on FastLog: after a vote, in a term without a vote,
//! and after a compaction. Each continues the one after the vote, so that a lasting obstacle has one wording.

use crate::api::StoreError;
use crate::codec::raft_protobuf::write_snapshot;
use crate::codec::{Flavor, ValueCodec};
use crate::formats::embedded::rollback::plan::GroupLog;
use crate::formats::embedded::rollback::{Rollback, as_row};
use crate::formats::embedded::rows::with_lookup;
use crate::formats::embedded::{GroupLayout, KeyNote, Marks, Record, RustLibrary, last_index};
use crate::formats::redb::described::{self, RecordedLayout};
use raftlog_model::{
    Candidate, Entry, GroupId, IndexRange, LogId, LogIndex, LogState, StableValue, Term, Vote,
};

/// postcard and bincode 2 differ from 128 on, so the later term and index are normally beyond that.
const ELECTIONS: u64 = 300;
/// So far that no number in the old file is mistaken for the later index.
const APPENDS: u64 = 1_000_003;
/// A ConfState with the voter 1.
const ONE_VOTER: &[u8] = b"\x08\x01";

/// A group after appends and a vote.
pub(super) struct Future<'g> {
    log: GroupLog<'g>,
    last: LogId,
    library: Option<RustLibrary>,
    needs_leader_from_entry: bool,
}

impl<'s> Rollback<'s> {
    pub(super) fn future_of<'g>(&self, group: &'g GroupId) -> Result<Future<'g>, StoreError>
    where
        's: 'g,
    {
        let mut log = GroupLog::read(self.store, group)?;
        let library = Marks::of(&log.state).and_then(|marks| marks.library());
        if library == Some(RustLibrary::RaftRs) {
            log.state = for_raft_rs(&log.state).unwrap_or(log.state);
        }
        let adapter = log.adapter();
        if let Some(adapter) = &adapter {
            adapter.settle(&mut log.state);
        }
        let old_last =
            log.state.bounds.map(|bounds| log.entry(bounds.last())).transpose()?.flatten();
        let old_term = log.state.hard.term.unwrap_or_default().0;
        let term = old_term.saturating_add(ELECTIONS);
        let index = last_index(&log.state).unwrap_or_default().0.saturating_add(APPENDS);
        let mut last = LogId { index: LogIndex(index), term: Term(term) };

        let mut candidate = log.state.hard.vote.clone().and_then(|vote| vote.candidate);
        let mut entry = old_last.map(|entry| Entry { index: last.index, term: last.term, ..entry });
        let mut names_leader = library == Some(RustLibrary::Openraft);
        let mut needs_leader_from_entry = false;
        if self.has_layout(&log.state) {
            let given = self.instructions.layout.as_ref();
            let read = |index| log.entry(index).map(|entry| Some(as_row(adapter.as_ref(), entry?)));
            with_lookup(read, |lookup| {
                let Some(layout) = described::Returning::new(log.state.clone(), given, lookup)
                else {
                    return;
                };
                // A large term in an entry would show the encoding, but a node may never reach one.
                if layout.has_index_of_unknown_encoding() {
                    last.term = Term(old_term.saturating_add(1));
                }
                candidate = Some(layout.later_candidate(lookup));
                entry = layout.later_entry(last, lookup);
                // The adapter for openraft stores the whole id of its purge mark.
                needs_leader_from_entry = layout.has_leader_in_mark() && !names_leader;
                names_leader |= entry.is_none() && layout.has_leader_in_rows();
            })?;
        }
        let candidate = candidate.unwrap_or(Candidate::Id(1));
        let first = log.state.bounds.map_or(last.index, IndexRange::first);
        log.state.hard.term = Some(last.term);
        log.state.hard.vote =
            Some(Vote { term: Some(last.term), candidate: Some(candidate.clone()) });
        log.later_leader = names_leader.then_some((last.term, candidate));
        // An empty log has no entry that could be the model for a later one.
        if entry.is_some() {
            log.state.bounds = IndexRange::new(first, last.index);
            log.state.hard.commit = Some(last.index);
        }
        log.later_entry = entry;
        let mut future = Future { log, last, library, needs_leader_from_entry };
        future.add_records_of_adapter();
        rewrite_inexact(&mut future.log.state, Record::Vote);
        Ok(future)
    }
}

/// The state of a group that was read by a layout, as the adapter for raft-rs opens it.
pub(in crate::formats::embedded) fn for_raft_rs(state: &LogState) -> Option<LogState> {
    RecordedLayout::for_adapter(state, ValueCodec::Protobuf(Flavor::Eraftpb))
}

impl<'g> Future<'g> {
    pub fn after_vote(&self) -> GroupLog<'g> {
        self.log.clone()
    }

    /// A follower learns a new term without voting in it. `None` on openraft, where each term has a vote.
    pub fn without_vote(&self) -> Option<GroupLog<'g>> {
        // An application's own Raft may have rows like those of openraft.
        let has_own_vote = RecordedLayout::of(&self.log.state).is_some_and(|it| !it.has_grant());
        if self.library == Some(RustLibrary::Openraft) && !has_own_vote {
            return None;
        }
        let mut log = self.log.clone();
        log.state.hard.vote = None;
        Some(log)
    }

    pub fn after_compaction(&self) -> GroupLog<'g> {
        let mut log = self.log.clone();
        let mark = self.mark();
        log.state.compacted = Some(mark);
        log.state.hard.commit = log.state.hard.commit.max(Some(mark.index));
        log.state.bounds = Some(IndexRange::single(self.last.index));
        if let Some(layout) = self.with_own_types() {
            let key = layout.key(&log.state, Record::Purged);
            log.state.stable.insert(key, number(mark.index));
        }
        rewrite_inexact(&mut log.state, Record::Purged);
        log
    }

    /// The log after a compaction that has left no entry from the term of its purge mark. `None` unless a
    /// layout needs the leader of that term, which only such an entry would name.
    pub fn after_compaction_of_term(&self) -> Option<GroupLog<'g>> {
        if !self.needs_leader_from_entry {
            return None;
        }
        let mut log = self.after_compaction();
        let term = Term(self.last.term.0.saturating_sub(1));
        log.state.compacted = Some(LogId { term, ..self.mark() });
        Some(log)
    }

    /// The log after a compaction, with the snapshot that the adapter for raft-rs stores. `None` for any other library.
    pub fn after_snapshot(&self) -> Option<GroupLog<'g>> {
        let layout = self.of_raft_rs()?;
        let mut log = self.after_compaction();
        let members = layout.whole_record(&log.state, Record::Members).unwrap_or(ONE_VOTER);
        let snapshot = StableValue::bytes(&write_snapshot(Flavor::Eraftpb, self.mark(), members));
        log.state.stable.insert(layout.key(&log.state, Record::Snapshot), snapshot);
        Some(log)
    }

    fn mark(&self) -> LogId {
        LogId { index: self.last.index.previous().unwrap_or_default(), ..self.last }
    }

    fn of_raft_rs(&self) -> Option<GroupLayout> {
        GroupLayout::of(&self.log.state).filter(|layout| layout.codec().is_of_raft_rs())
    }

    /// The layout of a group whose records only the adapter for openraft can encode.
    fn with_own_types(&self) -> Option<GroupLayout> {
        let state = &self.log.state;
        let layout = GroupLayout::of(state)?;
        let has_own_codec =
            layout.codec() == ValueCodec::Raw && layout.key_note(Record::Purged).is_some();
        let is_named = RecordedLayout::of_copied_rows(state).is_none();
        (is_named && (has_own_codec || layout.has_foreign_records(state))).then_some(layout)
    }

    /// Adds what an adapter writes beside the fields of FastLog. It notes each key that it has to assume.
    fn add_records_of_adapter(&mut self) {
        let raft_rs = self.of_raft_rs();
        let own_types = self.with_own_types();
        let state = &mut self.log.state;
        if let Some(layout) = raft_rs {
            note_keys(&layout, state, [Record::Vote, Record::Members, Record::Snapshot]);
            layout.note_own_encodings(state);
            state.note = GroupLayout::note_with_opaque(&state.note, layout.opaque == Some(true));
            let members = layout.key(state, Record::Members);
            state.stable.entry(members).or_insert_with(|| StableValue::bytes(ONE_VOTER));
        } else if let Some(layout) = own_types {
            note_keys(&layout, state, [Record::Vote, Record::Committed, Record::Purged]);
            state.note = GroupLayout::note_with_opaque(&state.note, true);
            let commit = number(self.last.index);
            state.stable.entry(layout.key(state, Record::Vote)).or_insert_with(|| commit.clone());
            state.stable.insert(layout.key(state, Record::Committed), commit);
        }
    }
}

/// The adapter for openraft stores each new record whole, so raftlog need not reproduce the old one.
fn rewrite_inexact(state: &mut LogState, record: Record) {
    let Some(layout) = GroupLayout::of(state).filter(|it| it.codec().is_of_openraft()) else {
        return;
    };
    let is_inexact =
        layout.whole_record(state, record).is_some_and(|old| !layout.reproduces(record, old));
    if is_inexact && let Ok(Some(new)) = layout.record(state, record, &|_| None) {
        state.stable.insert(layout.key(state, record), StableValue::bytes(&new));
    }
}

fn note_keys(layout: &GroupLayout, state: &mut LogState, records: [Record; 3]) {
    for record in records.into_iter().filter(|record| layout.key_note(*record).is_none()) {
        let key = layout.key(state, record);
        let note =
            KeyNote { assumed: !state.stable.contains_key(&key), ..KeyNote::new(&key, false) };
        state.note = GroupLayout::note_with_key(&state.note, record, note);
    }
}

/// Stands for a record in the application's own type that holds `index`.
fn number(index: LogIndex) -> StableValue {
    StableValue::bytes(&index.0.to_le_bytes())
}
