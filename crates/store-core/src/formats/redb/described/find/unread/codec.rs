//! Finds what a named codec leaves unread. `search::rank` lowers the rank of the codec for these gaps,
//! which gives a layout the chance to win.
//!
//! 1. A key with a later term than the codec has read is reported, and nothing else is checked.
//! 2. If the codec has read a vote in every group and needs no purge mark, only an empty log can have
//!    a gap: the record that says where it begins.
//! 3. Otherwise the rows that the codec does not read are searched for the vote and the purge mark.

use std::collections::BTreeSet;

use super::possible_votes;
use crate::api::{StoreError, Unread};
use crate::codec::{ValueCodec, d_engine};
use crate::formats::redb::described::field::Value;
use crate::formats::redb::described::find::gather::{
    RecordRow, SMALL_TABLE_ROWS, empty_purge_tables, gather,
};
use crate::formats::redb::described::find::parts::{named_leaves, parses};
use crate::formats::redb::page_reader::Pages;
use crate::formats::redb::schema::AssignedTables;
use crate::formats::redb::stable::StateRecord;
use crate::formats::redb::tables::Table;
use crate::formats::redb::words::{Topic, Words, topic};
use raftlog_model::{LogState, Term};

/// What a named codec leaves unread.
#[derive(Default)]
pub struct Gaps {
    pub unread: Unread,
    /// Whether a name says that one of the places holds a term or a vote.
    pub is_vote_named: bool,
    /// Whether the log has not been purged yet, and the codec does not know the field or the table
    /// that will get the mark.
    pub misses_future_purge_mark: bool,
}

/// What the codec of `assigned` does not read, given the `states` that it finds.
pub fn unread_by(
    pages: &Pages,
    tables: &[Table],
    assigned: &AssignedTables,
    states: &[LogState],
) -> Result<Gaps, StoreError> {
    let codec = assigned.schema.codec;
    let mut gaps = Gaps::default();
    gaps.unread.places_of_vote = keys_with_later_term(states, codec);
    if !gaps.unread.places_of_vote.is_empty() {
        gaps.is_vote_named = true;
        return Ok(gaps);
    }

    let log = CodecLog {
        assigned,
        states,
        own_tables: assigned.tables().map(|table| &table.name).collect(),
        has_term: states.iter().any(|state| state.hard.term.is_some()),
    };
    // A codec with records has term and vote in one record, so its term implies the vote.
    let lacks_vote = states.iter().any(|state| {
        state.hard.term.is_none() || !codec.has_records() && state.hard.vote.is_none()
    });
    // openraft needs a purge mark for a log that begins after index 1, and may need it for an empty log.
    let lacks_mark = codec.is_of_openraft()
        && states.iter().any(|state| {
            state.compacted.is_none() && state.bounds.is_none_or(|bounds| bounds.first().0 > 1)
        });
    let awaits_mark = codec.is_of_openraft()
        && !states.iter().any(|state| log.has_key(state, StateRecord::Purged));
    let lacks_record = lacks_vote || lacks_mark;
    if !lacks_record && !awaits_mark {
        gaps.unread.may_hold_purge_mark =
            !codec.is_of_openraft() && log.may_miss_start(pages, tables)?;
        return Ok(gaps);
    }

    let logs = BTreeSet::from_iter(assigned.logs().map(|(_, log)| &log.table.name));
    // The place of a future mark needs only the small tables, so a log that lacks nothing opens quickly.
    let is_searched = |table: &&Table| {
        let is_small = table.definition.rows <= SMALL_TABLE_ROWS && !logs.contains(&table.name);
        lacks_record || is_small && topic(&table.name) != Some(Topic::Snapshot)
    };
    let searched: Vec<Table> = tables.iter().filter(is_searched).cloned().collect();
    let mut unread = gather(pages, &searched)?;
    unread.retain(|row| {
        let is_read = logs.contains(&row.table.name) || log.owns(row.table) && reads(codec, row);
        !is_read
    });
    // The row for a future purge mark may still be blank, so check this before blank rows are removed.
    gaps.misses_future_purge_mark = awaits_mark
        && (unread.iter().any(|row| row.purge_mark() == Some(false))
            || empty_purge_tables(tables).any(|table| !log.owns(table)));

    unread.retain(|row| !row.is_blank());
    gaps.unread.may_hold_purge_mark = lacks_mark && unread.iter().any(|row| log.may_hold_mark(row));
    let mut places =
        Vec::from_iter(unread.iter().filter(|row| lacks_vote && log.may_hold_vote(row)));
    gaps.is_vote_named = places.iter().any(|row| row.is_named_for_vote());
    // A node with entries has a term. If no name points to it, any row without a meaning may hold it.
    if places.is_empty() && !log.has_term && states.iter().any(|state| state.bounds.is_some()) {
        places.extend(
            unread
                .iter()
                .filter(|row| row.topic.is_none() && !log.owns(row.table) && !row.is_in_series()),
        );
    }
    gaps.unread.places_of_vote = places.into_iter().map(RecordRow::words).collect();
    Ok(gaps)
}

/// A log as a named codec reads it.
struct CodecLog<'l> {
    assigned: &'l AssignedTables,
    states: &'l [LogState],
    /// The names of the tables for its entries and its records.
    own_tables: BTreeSet<&'l String>,
    /// Whether the codec has read a term in any group.
    has_term: bool,
}

impl CodecLog<'_> {
    fn owns(&self, table: &Table) -> bool {
        self.own_tables.contains(&table.name)
    }

    /// Whether a group has the key of `record`, whatever its value is.
    fn has_key(&self, state: &LogState, record: StateRecord) -> bool {
        state
            .stable
            .keys()
            .any(|key| StateRecord::of(key, &self.assigned.layout.confs) == Some(record))
    }

    /// Whether a group without entries may have an unread record that says where its log begins.
    fn may_miss_start(&self, pages: &Pages, tables: &[Table]) -> Result<bool, StoreError> {
        let mut has_lost_commits = false;
        for state in self.states.iter().filter(|state| state.bounds.is_none()) {
            // A snapshot in the program's own encoding may have replaced all entries.
            if state.snapshot_id().is_none() && self.has_key(state, StateRecord::Snapshot) {
                return Ok(true);
            }
            has_lost_commits |= state.covered_id().is_none()
                && state.hard.commit.is_some_and(|commit| commit.0 > 0);
        }
        if !has_lost_commits {
            return Ok(false);
        }
        // Committed entries are gone, so a small table outside the log may have their purge mark.
        let mut others = tables.to_vec();
        others.retain(|table| table.definition.rows <= SMALL_TABLE_ROWS && !self.owns(table));
        let rows = gather(pages, &others)?;
        Ok(rows.iter().any(|row| row.topic == Some(Topic::Purge) && !row.is_blank()))
    }

    /// Whether an unread row may hold a term or a vote.
    fn may_hold_vote(&self, row: &RecordRow<'_>) -> bool {
        let is_own = self.owns(row.table);
        if is_own && self.assigned.schema.codec == ValueCodec::RaftLog {
            // Programs of hashicorp/raft keep their own keys beside the library's three, so only a name counts.
            return row.is_named_for_vote() && !is_converted_state(row, self.states);
        }
        if !self.has_term {
            return row.is_named_for_vote() || row.is_unexplained();
        }
        // If a term was read, a term in another table belongs to a group that the user has left out.
        row.is_named_for_vote() && (is_own || row.topic != Some(Topic::Term))
    }

    /// Whether an unread row may hold a purge mark.
    fn may_hold_mark(&self, row: &RecordRow<'_>) -> bool {
        let is_named = row.topic == Some(Topic::Purge) || row.purge_mark() == Some(true);
        let is_unnamed_state =
            row.is_unexplained() || row.is_in_record_table && row.topic.is_none();
        is_named || is_unnamed_state && (!self.owns(row.table) || self.has_purged_index(row))
    }

    /// Whether a number in `row` is the index before the first entry of a group.
    fn has_purged_index(&self, row: &RecordRow<'_>) -> bool {
        let is_purged_index = |value: &Value<'_>| {
            let mut purged =
                self.states.iter().filter_map(|state| state.bounds?.first().previous());
            purged.any(|index| value.as_u64() == Some(index.0))
        };
        parses(row).iter().flat_map(|parse| &parse.items).any(|part| is_purged_index(&part.value))
            || named_leaves(row).iter().any(|leaf| is_purged_index(&leaf.value))
    }
}

/// Whether `row` is d-engine's record of the term that was read, without a vote in it. A conversion keeps
/// that record beside `CurrentTerm`.
fn is_converted_state(row: &RecordRow<'_>, states: &[LogState]) -> bool {
    let Some(saved) = d_engine::SavedState::read(&row.value) else { return false };
    row.key.ends_with(b"hard_state")
        && saved.vote_in(saved.term) == 0
        && states.iter().any(|state| state.hard.term == Some(Term(saved.term)))
}

/// The keys that are named for a vote and have a later term than the one that `codec` reads, as after a
/// change of the program's format.
fn keys_with_later_term(states: &[LogState], codec: ValueCodec) -> Vec<String> {
    let mut keys = Vec::new();
    for state in states.iter().filter(|state| codec.has_records() && state.hard.term.is_some()) {
        for (key, value) in &state.stable {
            if let Some(Topic::Vote | Topic::HardState) = Words::of(key).topic()
                && let Some(Some(hard)) = codec.hard_state(&value.bytes)
                && hard.term > state.hard.term
            {
                keys.push(format!("key {}", key.escape_ascii()));
            }
        }
    }
    keys
}

/// Whether `codec` reads all that a row of its own tables says about term, vote and purge mark.
fn reads(codec: ValueCodec, row: &RecordRow<'_>) -> bool {
    let is_json = || {
        serde_json::from_slice::<serde_json::Value>(&row.value)
            .is_ok_and(|json| json.is_u64() || json.is_string())
    };
    match (codec, &*row.key) {
        (ValueCodec::Raw, _) => false,
        (ValueCodec::RaftLog, b"CurrentTerm" | b"LastVoteTerm") => row.value.len() == 8,
        (ValueCodec::RaftLog, key) => key == b"LastVoteCand",
        (ValueCodec::JsonObject, b"CurrentTerm" | b"LastVoteTerm" | b"LastVoteCand") => is_json(),
        // The key may also have a group in it, or nothing else.
        _ => match (StateRecord::of(row.name.as_bytes(), &[]), codec.hard_state(&row.value)) {
            (Some(StateRecord::Purged), _) => codec.log_id(&row.value).is_some(),
            (Some(StateRecord::HardState), Some(hard)) => {
                let has_vote = hard.is_some_and(|hard| hard.vote.is_some());
                codec != ValueCodec::JsonObject
                    || has_vote
                    || possible_votes(row).all(|leaf| leaf.value == Value::Number(0))
            }
            (None, Some(_)) => {
                codec.has_records() && !row.key.iter().all(u8::is_ascii_graphic)
                    || row.key.is_empty()
            }
            _ => false,
        },
    }
}
