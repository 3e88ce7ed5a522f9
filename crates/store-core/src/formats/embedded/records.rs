//! Converts between a program's records and the fields of FastLog.
//!
//! Term, vote and commit index are in FastLog's HardState, and the last purged entry is in its
//! compaction mark. After a conversion the program's key holds only the [`Rest`], if that gives the
//! same bytes again. The adapter for openraft keeps the whole record there. A whole record gives way
//! only to a field that is provably newer, which a program without an adapter may have written.

use serde::{Deserialize, Serialize};

use crate::api::{LogSource, StoreError};
use crate::codec::openraft::write::Writer;
use crate::codec::openraft::{is_granted, node_of_log_id};
use crate::codec::raft_protobuf::write_hard_state;
use crate::codec::{Encoding, ValueCodec};
use crate::formats::embedded::rows::entry_at;
use crate::formats::embedded::{GroupLayout, Marks, Record, RedbPlace, RustLibrary};
use crate::formats::redb::described::{RecordedLayout, holds_number};
use crate::formats::redb::note::RedbNote;
use crate::formats::redb::other_tables::{applied, other_keys, record_ends};
use raftlog_model::{
    Candidate, Entry, GroupId, HardState, IndexRange, LogId, LogIndex, LogState, SharedBytes,
    StableValue, Term,
};

/// Finds an entry of the group.
pub(super) type Lookup<'l> = &'l dyn Fn(LogIndex) -> Option<Entry>;

/// What FastLog's fields cannot hold of a record, as JSON. A program that takes it for its record
/// fails to decode it, and so does not start without its vote.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct Rest {
    #[serde(rename = "in")]
    field: Field,
    /// The term in which a majority granted the vote. A plain flag would be wrong as soon as a
    /// program changes only the HardState.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    granted: Option<u64>,
    /// The term of the last purged entry, and the node that proposed it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    leader: Option<(u64, Node)>,
    /// Whether msgpack has the names of the fields.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    names: bool,
    /// Whether the record is wrapped in an `Option`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    option: bool,
}

#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
enum Field {
    #[default]
    HardState,
    Compaction,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(untagged)]
enum Node {
    Id(u64),
    Name(String),
}

impl Node {
    fn of(node: Candidate) -> Option<Node> {
        match node {
            Candidate::Id(id) => Some(Node::Id(id)),
            Candidate::Bytes(name) => String::from_utf8(name.to_vec()).ok().map(Node::Name),
        }
    }

    fn candidate(&self) -> Candidate {
        match self {
            Node::Id(id) => Candidate::Id(*id),
            Node::Name(name) => Candidate::Bytes(SharedBytes::from(name.as_bytes())),
        }
    }
}

impl Rest {
    fn new(record: Record, option: bool) -> Rest {
        let field = if record == Record::Purged { Field::Compaction } else { Field::HardState };
        Rest { field, option, ..Rest::default() }
    }

    fn read(bytes: &[u8]) -> Option<Rest> {
        serde_json::from_slice(bytes).ok()
    }

    fn write(&self) -> StableValue {
        StableValue::bytes(&serde_json::to_vec(self).unwrap_or_default())
    }
}

/// The node for which `hard` votes in its current term.
pub(crate) fn current_candidate(hard: &HardState) -> Option<&Candidate> {
    let vote = hard.vote.as_ref().filter(|vote| vote.term.is_none() || vote.term == hard.term)?;
    vote.candidate.as_ref()
}

/// Orders votes as openraft does: by term, and then by node.
fn vote_order(hard: &HardState) -> (Option<Term>, Option<(u64, &[u8])>) {
    let node = current_candidate(hard).map(|node| match node {
        Candidate::Id(id) => (*id, &[][..]),
        Candidate::Bytes(name) => (0, &**name),
    });
    (hard.term, node)
}

impl GroupLayout {
    /// Whether raftlog can write the records of this codec.
    pub(super) fn writes_records(&self) -> bool {
        matches!(self.codec(), ValueCodec::Openraft(..) | ValueCodec::Protobuf(_))
    }

    /// Whether the records are those of raft-rs or etcd's Raft, which have the commit index in the vote.
    pub(super) fn is_protobuf(&self) -> bool {
        matches!(self.codec(), ValueCodec::Protobuf(_))
    }

    fn stored<'s>(&self, state: &'s LogState, record: Record) -> Option<&'s [u8]> {
        state.stable.get(&self.key(state, record)).map(|value| &*value.bytes)
    }

    /// The record, if its key holds all of it.
    pub fn whole_record<'s>(&self, state: &'s LogState, record: Record) -> Option<&'s [u8]> {
        self.stored(state, record).filter(|bytes| Rest::read(bytes).is_none())
    }

    /// Whether openraft's records are in types that raftlog does not read. What it seems to read in
    /// them then means nothing.
    pub(crate) fn has_foreign_records(&self, state: &LogState) -> bool {
        let is_unread = |record| {
            self.whole_record(state, record).is_some_and(|bytes| match record {
                Record::Vote => self.codec().hard_state(bytes).is_none(),
                _ => self.codec().log_id(bytes).is_none(),
            })
        };
        // An adapter puts no node into the HardState if it cannot read the vote.
        let is_evident =
            || (state.hard.vote.is_none() && is_unread(Record::Vote)) || is_unread(Record::Purged);
        self.codec().is_of_openraft() && self.opaque.unwrap_or_else(is_evident)
    }

    /// Whether raftlog reads a whole record of openraft as the program does. For a vote, only the term
    /// of `id` counts.
    #[doc(hidden)]
    pub fn reads_as(&self, record: Record, bytes: &[u8], id: LogId) -> bool {
        let is_same = match record {
            Record::Vote => self
                .codec()
                .hard_state(bytes)
                .flatten()
                .is_some_and(|hard| hard.term == Some(id.term)),
            _ => self.codec().log_id(bytes) == Some(Some(id)),
        };
        is_same && self.rest_of(record, bytes).is_some()
    }

    /// Whether raftlog's encoder gives the `bytes` of a record from the values in them.
    pub(super) fn reproduces(&self, record: Record, bytes: &[u8]) -> bool {
        let Some(rest) = self.rest_of(record, bytes) else { return false };
        let hard = self.codec().hard_state(bytes).flatten().unwrap_or_default();
        let built = self.build(&LogState { hard, ..LogState::default() }, record, &rest, &|_| None);
        !self.is_protobuf() || built.unwrap_or_default() == bytes
    }

    /// Brings the fields of `state` up to date with the whole records in its keys.
    pub fn settle(&self, state: &mut LogState) {
        if !self.writes_records() || self.has_foreign_records(state) {
            return;
        }
        let codec = self.codec();
        let vote =
            self.whole_record(state, Record::Vote).and_then(|bytes| codec.hard_state(bytes)?);
        let committed = self.whole_record(state, Record::Committed);
        let committed = committed.and_then(|bytes| codec.log_id(bytes)?).map(|id| id.index);
        let commit = committed.max(vote.as_ref().and_then(|vote| vote.commit));
        let commit = commit.max(state.hard.commit);
        if let Some(vote) = vote.filter(|vote| vote_order(vote) > vote_order(&state.hard)) {
            state.hard = vote;
        }
        state.hard.commit = commit;
    }

    /// The value for the key of a record that has no value yet.
    pub fn empty_record(record: Record, is_option: bool) -> StableValue {
        Rest::new(record, is_option).write()
    }

    /// The value for the key of the purge mark, whose entry `leader` has proposed in `term`.
    pub(crate) fn purge_mark_by(term: Term, leader: Candidate) -> StableValue {
        let leader = Node::of(leader).map(|node| (term.0, node));
        Rest { leader, ..Rest::new(Record::Purged, false) }.write()
    }

    /// Whether the vote that openraft would read is granted. `None` if raftlog cannot read it.
    pub(super) fn is_vote_granted(&self, state: &LogState) -> Option<bool> {
        let ValueCodec::Openraft(encoding, form) = self.codec() else { return None };
        if self.has_foreign_records(state) && state.hard.vote.is_none() {
            return None;
        }
        let vote = self.record(state, Record::Vote, &|_| None).ok()??;
        is_granted(encoding, form, &vote)
    }

    /// The vote of a settled `state` as it was before a majority granted it, if raftlog can write that.
    pub(super) fn ungranted_vote(&self, state: &LogState) -> Option<Vec<u8>> {
        let rest = Rest { granted: None, ..self.rest(state, Record::Vote) };
        let can_write = self.codec().is_of_openraft() && !self.has_foreign_records(state);
        can_write.then(|| self.build(state, Record::Vote, &rest, &|_| None))?
    }

    /// A whole record in an `Option`.
    pub(super) fn in_option(&self, bare: &[u8]) -> Result<StableValue, String> {
        let ValueCodec::Openraft(encoding, form) = self.codec() else {
            return Err("raftlog cannot write an `Option` in the application's codec".to_owned());
        };
        Ok(StableValue::bytes(&Writer::new(encoding, form).option(Some(bare.to_vec()))))
    }

    /// Whether an `Option` around a value changes its bytes.
    pub(super) fn shows_options(&self) -> bool {
        matches!(self.codec(), ValueCodec::Openraft(encoding, _) if !matches!(encoding, Encoding::Json | Encoding::Msgpack))
    }

    /// The log id of the last entry, in the form that the log id `old` has.
    pub(crate) fn last_id_like(
        &self,
        old: &[u8],
        state: &LogState,
        lookup: Lookup<'_>,
    ) -> Option<Vec<u8>> {
        let rest =
            self.rest_of(Record::Committed, old).filter(|_| self.codec().is_of_openraft())?;
        let mut state = state.clone();
        state.hard.commit = state.bounds.map(|it| it.last()).or(state.compacted.map(|id| id.index));
        self.build(&state, Record::Committed, &rest, lookup)
    }

    /// Whether the program wraps a record in an `Option`. `None` if only the program can tell.
    pub fn wraps(&self, state: &LogState, record: Record) -> Option<bool> {
        let is_unreadable = !self.writes_records() && self.whole_record(state, record).is_some();
        (!is_unreadable).then(|| self.rest(state, record).option)
    }

    /// The value for the key of a record whose bytes are `bytes`: its rest if that and the fields of
    /// `state` give the same bytes again, and otherwise the whole record.
    pub fn fold(&self, state: &LogState, record: Record, bytes: &[u8]) -> StableValue {
        self.fold_with(state, record, bytes, &|_| None)
    }

    fn fold_with(
        &self,
        state: &LogState,
        record: Record,
        bytes: &[u8],
        lookup: Lookup<'_>,
    ) -> StableValue {
        let builds_same =
            |rest: &Rest| self.build(state, record, rest, lookup).as_deref() == Some(bytes);
        let rest = self.rest_of(record, bytes).filter(builds_same);
        rest.map_or_else(|| StableValue::bytes(bytes), |rest| rest.write())
    }

    /// The rest of a whole record. It is found by trying the few forms that a record can have.
    fn rest_of(&self, record: Record, bytes: &[u8]) -> Option<Rest> {
        let (codec, mut rest) = (self.codec(), Rest::new(record, false));
        let ValueCodec::Openraft(encoding, form) = codec else { return Some(rest) };
        let mut writer = Writer::new(encoding, form);
        if bytes == writer.option(None) {
            return Some(Rest::new(record, true));
        }
        let flags = |bits: u8| (bits & 1 != 0, bits & 2 != 0, bits & 4 != 0);
        (0..8).map(flags).find_map(|(is_granted, names, option)| {
            writer.with_names = names;
            let bare = if record == Record::Vote {
                let hard = codec.hard_state(bytes)??;
                rest.granted = hard.term.filter(|_| is_granted).map(|term| term.0);
                writer.vote(hard.term?, current_candidate(&hard), is_granted)?
            } else {
                let (id, node) = (codec.log_id(bytes)??, node_of_log_id(encoding, form, bytes));
                // The leader of the committed entry is in that entry.
                let kept = node.clone().filter(|_| record == Record::Purged).and_then(Node::of);
                rest.leader = kept.map(|node| (id.term.0, node));
                writer.log_id(id, node.as_ref())?
            };
            let built = if option { writer.option(Some(bare)) } else { bare };
            (built == bytes).then(|| Rest { names, option, ..rest.clone() })
        })
    }

    fn rest(&self, state: &LogState, record: Record) -> Rest {
        let stored = self.stored(state, record);
        let rest =
            stored.and_then(|bytes| Rest::read(bytes).or_else(|| self.rest_of(record, bytes)));
        let noted = self.key_note(record).map(|key| key.option);
        let rest = rest.unwrap_or_else(|| Rest::new(record, self.usually_wraps(record)));
        // JSON and msgpack do not show an `Option` that has a value.
        Rest { option: noted.unwrap_or(rest.option), ..rest }
    }

    /// The node that led `term`, as far as the records of a group and its first entry tell.
    pub(super) fn leader_in(
        &self,
        term: Term,
        state: &LogState,
        lookup: Lookup<'_>,
    ) -> Option<Candidate> {
        let purged = self.rest(state, Record::Purged).leader;
        let purged = purged.filter(|(known, _)| *known == term.0).map(|(_, node)| node.candidate());
        let first = || lookup(state.bounds?.first()).filter(|entry| entry.term == term);
        // openraft saves a vote for the leader before it accepts any of its entries.
        let voted = || current_candidate(&state.hard).filter(|_| state.hard.term == Some(term));
        purged.or_else(|| self.leader_of(&first()?)).or_else(|| voted().cloned())
    }

    /// Builds a record from the fields of `state`. `None` if they have no value for it, or one that
    /// the codec cannot hold.
    fn build(
        &self,
        state: &LogState,
        record: Record,
        rest: &Rest,
        lookup: Lookup<'_>,
    ) -> Option<Vec<u8>> {
        let (hard, node) = (&state.hard, current_candidate(&state.hard));
        let mut writer = match (self.codec(), record) {
            (ValueCodec::Openraft(encoding, form), _) => Writer::new(encoding, form),
            (ValueCodec::Protobuf(flavor), Record::Vote) => {
                let vote = match node {
                    None => 0,
                    Some(Candidate::Id(id)) => *id,
                    Some(Candidate::Bytes(_)) => return None,
                };
                let term = hard.term.or(hard.commit.map(|_| Term(0)))?;
                return Some(write_hard_state(flavor, term, vote, hard.commit.unwrap_or_default()));
            }
            _ => return None,
        };
        writer.with_names = rest.names;
        let log_id = |id: LogId, own: Option<Candidate>| {
            writer.log_id(id, own.or_else(|| self.leader_in(id.term, state, lookup)).as_ref())
        };
        let purged = |id: LogId| {
            let own = rest.leader.as_ref().filter(|(term, _)| *term == id.term.0);
            log_id(id, own.map(|(_, node)| node.candidate()))
        };
        let bare = match record {
            Record::Vote => {
                let term = hard.term?;
                let vote = |node| writer.vote(term, node, rest.granted == Some(term.0));
                // In openraft a node that has not voted has a vote for the default id.
                vote(node).or_else(|| node.is_none().then(|| vote(Some(&Candidate::Id(0))))?)?
            }
            Record::Purged => purged(state.compacted?)?,
            Record::Committed => match state.compacted.filter(|id| Some(id.index) == hard.commit) {
                Some(id) => purged(id)?,
                None => {
                    let entry = lookup(hard.commit?)?;
                    log_id(entry.id(), self.leader_of(&entry))?
                }
            },
            Record::Members | Record::Snapshot => return None,
        };
        Some(if rest.option { writer.option(Some(bare)) } else { bare })
    }

    /// The newest value of a record, in the program's codec. `state` must be settled.
    ///
    /// # Errors
    /// Says why, if the fields hold a value that cannot be written in the codec.
    pub fn record(
        &self,
        state: &LogState,
        record: Record,
        lookup: &dyn Fn(LogIndex) -> Option<Entry>,
    ) -> Result<Option<Vec<u8>>, String> {
        let (codec, whole) = (self.codec(), self.whole_record(state, record));
        let index = |bytes| Some(codec.log_id(bytes)??.index);
        let is_outdated = match record {
            _ if !self.writes_records() => false,
            _ if (whole.is_some() || record == Record::Committed)
                && self.has_foreign_records(state) =>
            {
                false
            }
            Record::Vote => {
                let known = whole.and_then(|bytes| codec.hard_state(bytes)?).unwrap_or_default();
                let has_commit = !codec.is_of_openraft();
                vote_order(&state.hard) > vote_order(&known)
                    || (has_commit && state.hard.commit > known.commit)
            }
            _ if !codec.is_of_openraft() => false,
            // A key with a plain number stays: its program could not read a LogId.
            Record::Committed => {
                whole.is_none_or(|bytes| codec.number(bytes).is_none())
                    && state.hard.commit > whole.and_then(index)
            }
            Record::Purged => state.compacted.map(|id| id.index) > whole.and_then(index),
            Record::Members | Record::Snapshot => false,
        };
        let built =
            is_outdated.then(|| self.build(state, record, &self.rest(state, record), lookup));
        match (built, record) {
            (Some(Some(built)), _) => Ok(Some(built)),
            (Some(None), Record::Vote) => {
                Err(format!("the node id in the vote cannot be stored in {}", codec.as_str()))
            }
            (Some(None), Record::Purged) => Err(format!(
                "{} needs the id of the node that proposed the last purged entry, but that id is \
                 not recorded",
                codec.as_str()
            )),
            // An older commit index is safe, because the leader sends the current one.
            _ => Ok(whole.map(<[u8]>::to_vec)),
        }
    }
}

/// The state of a group whose log ended at `old_last`, and now ends with `last`. `None` if raftlog cannot
/// write the program's records, or if another key may depend on the entries that are gone.
#[doc(hidden)]
pub fn state_after_truncation(
    old: &LogState,
    last: &Entry,
    old_last: LogIndex,
) -> Option<LogState> {
    let is_ahead = applied(old).is_some_and(|it| it.index.is_none_or(|index| index > last.index));
    let repeats_end =
        |key: &[u8]| old.stable.get(key).is_some_and(|it| holds_number(&it.bytes, old_last.0));
    if is_ahead || RecordedLayout::of(old).is_some() || other_keys(old).into_iter().any(repeats_end)
    {
        return None;
    }
    let mut state = old.clone();
    state.bounds = old.bounds.and_then(|bounds| IndexRange::new(bounds.first(), last.index));
    let lowers_commit = old.hard.commit > Some(last.index);
    if lowers_commit {
        state.hard.commit = Some(last.index);
        state.committed_term = old.committed_term.and(Some(last.term));
    }
    let Some(layout) = GroupLayout::of(old).filter(|it| it.codec() != ValueCodec::RaftLog) else {
        let has_commit_record = |key: &Vec<u8>| Record::of(key, &[]) == Some(Record::Committed);
        return (!old.stable.keys().any(has_commit_record)).then_some(state);
    };
    if !layout.writes_records() || layout.has_foreign_records(old) {
        return None;
    }
    // With a granted vote, openraft resumes in its old term, and gives new entries the ids of the lost ones.
    if let Some(vote) = layout.ungranted_vote(old) {
        state.stable.insert(layout.key(old, Record::Vote), StableValue::bytes(&vote));
    }
    let record = if layout.is_protobuf() { Record::Vote } else { Record::Committed };
    if lowers_commit && let Some(whole) = layout.whole_record(old, record) {
        let rest = layout.rest_of(record, whole)?;
        let lookup = |index: LogIndex| (index == last.index).then(|| last.clone());
        let bytes = layout.build(&state, record, &rest, &lookup)?;
        state.stable.insert(layout.key(old, record), StableValue::bytes(&bytes));
    }
    Some(state)
}

/// Whether the redb file of a group may have rows that repeat the ends of its log.
fn may_repeat_ends(state: &LogState) -> bool {
    GroupLayout::of(state).is_some_and(|it| it.codec() != ValueCodec::RaftLog)
        || RecordedLayout::of(state).is_some()
}

/// Records the ends, terms, tables and records with which a log leaves redb, for its rollback.
///
/// # Errors
/// If the last entry cannot be read for a reason other than damage.
#[doc(hidden)]
pub fn record_departure(
    state: &mut LogState,
    store: &dyn LogSource,
    group: &GroupId,
) -> Result<(), StoreError> {
    let is_foreign = !state.note.is_empty() && RedbNote::read(&state.note) == RedbNote::default();
    if is_foreign || !may_repeat_ends(state) {
        return Ok(());
    }
    record_ends(state);
    let read = |bounds: IndexRange| {
        store.entries(group, IndexRange::single(bounds.last()))?.next().transpose()
    };
    let last = match state.bounds.map(read) {
        None => state.compacted,
        Some(Err(StoreError::Fault(_))) => None,
        Some(last) => last?.map(|it| it.entry.id()),
    };
    let mut note = RedbNote::read(&state.note);
    note.left_terms = last.zip(state.hard.term).map(|(last, term)| (last.term.0, term.0));
    note.seen = RedbPlace::all_of(state);
    let by_layout = note.described.as_ref().and_then(|layout| layout.snapshot_index(&state.stable));
    note.left_snapshot = state.snapshot_id().map(|id| id.index.0).or(by_layout);
    // An empty table does not show how an index is written in a key of bytes.
    if state.bounds.is_none()
        && Marks::of(state).and_then(|marks| marks.library()) == Some(RustLibrary::RaftRs)
    {
        note.seen.retain(|place| !place.is_log_with_byte_keys());
    }
    state.note = note.write();
    Ok(())
}

/// Turns the state of a redb log in `store` into the state to write to FastLog.
pub fn fold_records(state: &mut LogState, store: &dyn LogSource, group: &GroupId) {
    if may_repeat_ends(state) {
        record_ends(state);
    }
    let Some(layout) = GroupLayout::of(state).filter(GroupLayout::writes_records) else { return };
    for record in [Record::Purged, Record::Vote, Record::Committed] {
        if let Some(bytes) = layout.whole_record(state, record) {
            let value = layout.fold_with(state, record, bytes, &|at| entry_at(store, group, at));
            state.stable.insert(layout.key(state, record), value);
        }
    }
}
