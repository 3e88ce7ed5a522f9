//! The records of a group that goes back in a named encoding.

use crate::codec::{ValueCodec, stable_to_store, stable_value};
use crate::formats::embedded::guesses::SNAPSHOT_METADATA;
use crate::formats::embedded::keys::not_reproduced;
use crate::formats::embedded::purge_record::SharedEncodings;
use crate::formats::embedded::records::{Lookup, current_candidate};
use crate::formats::embedded::rollback::old_records::NewRecord;
use crate::formats::embedded::{GroupLayout, Obstacle, Omission, Record, RestartVote};
use crate::formats::redb::described::{self, with_number};
use crate::formats::redb::note::{KeyNote, RedbNote};
use crate::formats::redb::{interpret, schemas};
use raftlog_model::{
    ByteOrder, Candidate, HardState, LogIndex, LogState, SharedBytes, StableMap, StableValue, Term,
};

/// A group, and the layout that it will have in redb.
pub(super) struct Returning {
    /// The settled state, with the schema, note and keys of that layout.
    pub(super) state: LogState,
    pub(super) layout: GroupLayout,
}

impl GroupLayout {
    /// The leaders that the records of a settled `state` name, by term.
    pub(super) fn leaders(&self, state: &LogState, lookup: Lookup<'_>) -> Vec<(Term, Candidate)> {
        let terms = [state.compacted.map(|id| id.term), state.hard.term].into_iter().flatten();
        let leader = |term| Some((term, self.leader_in(term, state, lookup)?));
        terms.filter(|_| !self.is_protobuf()).filter_map(leader).collect()
    }

    /// The stable keys of a settled `state`, with each record whole and as new as it can be written.
    pub(super) fn whole_records(
        &self,
        state: &LogState,
        lookup: Lookup<'_>,
    ) -> Result<StableMap, String> {
        let mut stable = state.stable.clone();
        for record in Record::ALL {
            let key = self.key(state, record);
            let is_inexact = |new: &[u8]| {
                let old = self.whole_record(state, record);
                old.is_some_and(|old| old != new && !self.reproduces(record, old))
            };
            match self.record(state, record, lookup)? {
                // An old commit index is a loss that the user may accept.
                Some(bytes) if is_inexact(&bytes) && record == Record::Committed => continue,
                Some(bytes) if is_inexact(&bytes) => return Err(not_reproduced(&key)),
                Some(bytes) => stable.insert(key, StableValue::bytes(&bytes)),
                None => stable.remove(&key),
            };
        }
        stable.remove(RestartVote::KEY);
        let vote_key = self.key(state, Record::Vote);
        if let Some(restart) = RestartVote::of(state)
            && restart.belongs_to(stable.get(&vote_key).map(|vote| &*vote.bytes))
        {
            stable.insert(vote_key, StableValue::bytes(&restart.vote));
        }
        Ok(stable)
    }
}

impl Returning {
    /// The state that a redb reader will find, or why there is none. Without `shown_marks`, a record may get
    /// its documented key.
    pub(super) fn state_in_redb(
        &self,
        lookup: Lookup<'_>,
        accepts_keys: bool,
        purge_mark: Option<NewRecord>,
        shown_marks: Option<&SharedEncodings>,
        obstacles: &mut Vec<Obstacle>,
    ) -> Result<LogState, String> {
        let Returning { state, layout } = self;
        let codec = layout.codec();
        if layout.is_of_hashicorp() {
            let mut written = with_hashicorp_keys(state.clone());
            obstacles.extend(GroupLayout::leave_out_marks_of_hashicorp(&mut written));
            return Ok(written);
        }
        let mut stable = layout.whole_records(state, lookup)?;
        let mut note = RedbNote::read(&state.note);
        self.compare(&stable)?;
        let old_commit = self.finish_commit(&mut stable, accepts_keys).err();
        // A leader of openraft would otherwise resume, and answer reads at the old commit index.
        if old_commit.is_some()
            && let Some(vote) = layout.ungranted_vote(state)
        {
            stable.insert(layout.key(state, Record::Vote), StableValue::bytes(&vote));
        }
        if let Some(NewRecord { key, value }) = purge_mark {
            // As a key of the log, it replaces the outdated copy in the file of the state machine.
            if key != SNAPSHOT_METADATA {
                note.keys.insert(Record::Purged.role().to_owned(), KeyNote::new(&key, false));
            }
            stable.insert(key, value);
        }
        if let Some(shown) = shown_marks {
            obstacles.extend(layout.remove_guesses(state, &mut stable, shown));
        }
        obstacles.extend(old_commit.map(|obstacle| *obstacle));
        let note = note.write();
        let (bounds, schema) = (state.bounds, state.schema.clone());
        let mut found = LogState { stable, bounds, schema, note, ..LogState::default() };
        interpret(&mut found, codec, &layout.tables.confs);
        match codec {
            ValueCodec::Protobuf(_) => {}
            // The adapters repeat in the HardState what the records say in the program's own codec.
            ValueCodec::Openraft(..) | ValueCodec::Raw => {}
            _ if (found.hard.term, &found.hard.vote) != (state.hard.term, &state.hard.vote) => {
                let codec = codec.as_str();
                return Err(format!(
                    "the term or the vote has changed, and raftlog cannot write them in {codec}"
                ));
            }
            _ if found.snapshot_id().map(|id| id.index) < state.compacted.map(|id| id.index) => {
                return Err(format!(
                    "the log was compacted, and raftlog cannot record that in {}",
                    codec.as_str()
                ));
            }
            _ => {}
        }
        Ok(found)
    }

    /// Decodes the records in `stable`, and compares term, vote and purge mark with the FastLog. An
    /// adapter has written records that raftlog cannot decode together with these fields.
    fn compare(&self, stable: &StableMap) -> Result<(), String> {
        let Returning { state, layout } = self;
        if !layout.writes_records() || layout.has_foreign_records(state) {
            return Ok(());
        }
        let (codec, wanted) = (layout.codec(), &state.hard);
        let bytes = |record| stable.get(&layout.key(state, record)).map(|value| &*value.bytes);
        let hard = bytes(Record::Vote).and_then(|it| codec.hard_state(it)?).unwrap_or_default();
        let purged = bytes(Record::Purged).and_then(|it| codec.log_id(it)?);
        let has_vote =
            current_candidate(wanted).is_none_or(|it| Some(it) == current_candidate(&hard));
        let differences = [
            ("term", hard.term.unwrap_or_default() != wanted.term.unwrap_or_default()),
            ("vote", !has_vote),
            (
                "commit index",
                layout.is_protobuf()
                    && hard.commit.unwrap_or_default() != wanted.commit.unwrap_or_default(),
            ),
            (
                "last purged index",
                codec.is_of_openraft()
                    && purged.map(|id| id.index) < state.compacted.map(|id| id.index),
            ),
        ];
        match differences.into_iter().find(|(_, differs)| *differs) {
            Some((what, _)) => Err(format!(
                "the {what} in the application's records would differ from the FastLog"
            )),
            None => Ok(()),
        }
    }

    /// Leaves the commit index out if its key is a guess, and updates one that is a plain number. The
    /// error says why the program will not find the current one.
    fn finish_commit(
        &self,
        stable: &mut StableMap,
        accepts_keys: bool,
    ) -> Result<(), Box<Obstacle>> {
        let Returning { state, layout } = self;
        let key = layout.key(state, Record::Committed);
        if layout.lacks_commit_key(state) && !accepts_keys {
            stable.remove(&key);
            return Err(Box::new(layout.question_about_key(state, Record::Committed)));
        }
        let commit = state.hard.commit.filter(|it| Some(*it) >= state.compacted.map(|id| id.index));
        let (Some(LogIndex(commit)), Some(old)) = (commit, stable.get(&key)) else { return Ok(()) };
        let is_current = match layout.codec().log_id(&old.bytes) {
            Some(id) if !layout.has_foreign_records(state) => {
                id.is_some_and(|id| id.index.0 >= commit)
            }
            _ => described::holds_number(&old.bytes, commit),
        };
        if !is_current {
            let new = with_number(&old.bytes, &|old| old < commit, commit);
            let new = new.ok_or_else(|| Box::new(unwritable_commit()))?;
            stable.insert(key, StableValue::bytes(&new));
        }
        Ok(())
    }

    /// `found` as a reader finds it who decodes nothing.
    pub(super) fn in_bytes(&self, found: LogState) -> LogState {
        let (raw, mut note) = (schemas::of_codec(ValueCodec::Raw), RedbNote::read(&found.note));
        let format = note.format(self.layout.schema);
        note.layout = Some(self.layout.tables.clone());
        LogState {
            stable: found.stable,
            bounds: found.bounds,
            schema: Some(raw.name().to_owned()),
            note: note.with_format(raw, format).write(),
            ..LogState::default()
        }
    }

    /// Notes the tables that the group lacked when it left redb, and now needs.
    pub(super) fn with_new_tables(&self, mut state: LogState) -> LogState {
        let (tables, old) = (&self.layout.tables, RedbNote::read(&state.note));
        let table_of = |key: &Vec<u8>| tables.confs.iter().find(|one| one.row_key(key).is_some());
        let records = state.stable.keys().filter_map(table_of).map(|table| &table.names);
        let mut note = old.clone();
        records.chain(state.bounds.map(|_| &tables.logs.names)).for_each(|one| note.add_table(one));
        if note != old {
            state.note = note.write();
        }
        state
    }
}

fn unwritable_commit() -> Obstacle {
    let cause = "the application would not find the current commit index: raftlog cannot write it in \
        the application's type";
    let remedy = "pass a layout with the fields of that record to --redb-layout. If a leader can send the \
        commit index again, --allow-loss commit-index is safe too";
    Obstacle::about_layout(cause, remedy).omitting(Omission::CommitIndex)
}

/// Writes the HardState into the keys of hashicorp/raft, unless they hold a newer term.
#[doc(hidden)]
pub fn with_hashicorp_keys(mut state: LogState) -> LogState {
    let in_keys = crate::codec::hard_state(&state.stable);
    if in_keys.term > state.hard.term || state.hard == HardState::default() {
        state.hard = HardState { commit: state.hard.commit, ..in_keys };
        return state;
    }
    let candidate = state.hard.vote.as_mut().and_then(|vote| vote.candidate.as_mut());
    if let Some(candidate) = candidate
        && let Candidate::Id(id) = candidate
    {
        *candidate = Candidate::Bytes(SharedBytes::from(id.to_string().into_bytes()));
    }
    if (in_keys.term, &in_keys.vote) != (state.hard.term, &state.hard.vote) {
        for (key, bytes) in stable_to_store(&Default::default(), &state.hard, ByteOrder::Big) {
            let value = stable_value(&key, bytes, ByteOrder::Big);
            state.stable.insert(key, value);
        }
        let commit = state.hard.commit;
        state.hard = HardState { commit, ..crate::codec::hard_state(&state.stable) };
    }
    state
}
