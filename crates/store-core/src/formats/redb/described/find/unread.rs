//! Lists the rows that may hold a term, a vote or a purge mark which a reading of the file lacks.

use std::collections::BTreeSet;

use crate::api::{StoreError, Unread};
use crate::codec::{ValueCodec, d_engine};
use crate::formats::redb::described::field::Value;
use crate::formats::redb::described::find::gather::{
    RECORD_TABLE_ROWS, SMALL_TABLE_ROWS, Small, empty_purge_tables, gather,
};
use crate::formats::redb::described::find::parts::{Leaf, named_leaves, parses};
use crate::formats::redb::described::layout::{LogLayout, Record, Role};
use crate::formats::redb::described::recorded::RecordedLayout;
use crate::formats::redb::page_reader::Pages;
use crate::formats::redb::schema::AssignedTables;
use crate::formats::redb::stable::StateRecord;
use crate::formats::redb::tables::Table;
use crate::formats::redb::words::{Topic, Words, is_exact, topic};
use raftlog_model::{LogState, StableValue, Term};

/// A vote is among this many bytes of its record.
const RECORD_BYTES_MAX: usize = 256;

/// Which records of its layout a group of the file does not have.
#[derive(Clone, Copy)]
pub struct Lacks {
    pub term: bool,
    pub vote: bool,
    /// A node with entries has a term.
    pub has_entries: bool,
}

/// The rows that may be records, each with the record of the layout that names it.
fn with_records<'t, 'd>(
    pages: &Pages,
    tables: &'t [Table],
    description: &'d RecordedLayout,
) -> Result<Vec<(Small<'t>, Option<&'d Record>)>, StoreError> {
    let LogLayout { log, records, .. } = &description.layout;
    let place = |row: Small<'t>| {
        let table = description.pattern_of(row.table);
        let is_at = |own: &str, key: &str| {
            table == Some(own)
                && description.key_pattern(own, key).is_some_and(|it| it.read(&row.key).is_some())
        };
        let record = records.iter().find(|record| is_at(&record.table, &record.key));
        (!is_at(&log.table, &log.key)).then_some((row, record))
    };
    Ok(gather(pages, tables)?.into_iter().filter_map(place).collect())
}

/// The rows that may hold a term or a vote, although the layout reads neither in them.
pub fn places_of_vote(
    pages: &Pages,
    tables: &[Table],
    description: &RecordedLayout,
    lacks: Lacks,
) -> Result<Vec<String>, StoreError> {
    let layout = &description.layout;
    let has_term_or_vote =
        |record: &Record| record.fields.keys().any(|role| role.is_term_or_vote());
    let is_beside_term = |row: &Small<'_>| {
        let table = description.pattern_of(row.table);
        let is_few = row.table.definition.rows <= SMALL_TABLE_ROWS;
        is_few && layout.records.iter().any(|it| has_term_or_vote(it) && Some(&*it.table) == table)
    };
    let is_suspect = |row: &Small<'_>| {
        let is_own_id = Words::of(row.name.as_bytes()).says_node();
        let is_unnamed = matches!(row.topic, None | Some(Topic::State)) && !is_own_id;
        lacks.term && row.is_unexplained()
            || (lacks.term || lacks.vote) && is_unnamed && is_beside_term(row)
            || lacks.vote && row.topic == Some(Topic::Vote) && is_exact(&row.name)
    };
    // A layout that knows the place of term and vote is believed about the other rows that it lists.
    let is_whole = layout.has(Role::CurrentTerm) && layout.has(Role::Vote);
    let may_hold = |(row, record): &&(Small<'_>, Option<&Record>)| match record {
        Some(record) if has_term_or_vote(record) => {
            !layout.has(Role::Vote) && has_more(row, record)
        }
        Some(record) if is_whole || !lacks.term && !record.fields.is_empty() => {
            row.is_named_for_vote() && !row.has_borrowed_topic()
        }
        _ => row.is_named_for_vote() || is_suspect(row),
    };
    let mut rows = with_records(pages, tables, description)?;
    rows.retain(|(row, _)| !row.is_blank());
    let mut places: Vec<_> = rows.iter().filter(may_hold).collect();
    // If no name points to the missing record, it may be in any table that is as small as one for records.
    let has_table = |(record, _): (&Record, _)| description.types.contains_key(&record.table);
    let is_anywhere = lacks.term && lacks.has_entries || !layout.fields(Role::Vote).any(has_table);
    if places.is_empty() && is_anywhere {
        let is_loose = |row: &Small<'_>| {
            let is_own_id = Words::of(row.name.as_bytes()).says_node();
            row.topic.is_none()
                && !is_own_id
                && row.table.definition.rows <= RECORD_TABLE_ROWS
                && !row.is_in_series()
        };
        places.extend(rows.iter().filter(|(row, record)| record.is_none() && is_loose(row)));
    }
    Ok(places.into_iter().map(|(row, _)| row.words()).collect())
}

/// The row that is named for the purge mark, although the layout does not list it.
pub fn place_of_purge_mark(
    pages: &Pages,
    tables: &[Table],
    description: &RecordedLayout,
) -> Result<Option<String>, StoreError> {
    let is_mark = |row: &Small<'_>| {
        row.topic == Some(Topic::Purge) && row.is_in_record_table && !row.is_blank()
    };
    let rows = with_records(pages, tables, description)?;
    Ok(rows
        .iter()
        .find(|(row, record)| record.is_none() && is_mark(row))
        .map(|(row, _)| row.words()))
}

/// Whether a row holds a value that may be a candidate, besides the fields of its `record`.
fn has_more(row: &Small<'_>, record: &Record) -> bool {
    if !named_leaves(row).is_empty() {
        return candidates(row).any(|leaf| record.fields.values().all(|it| *it != leaf.field));
    }
    // Whether a byte belongs to a field shows when it is changed.
    let read = |bytes: &[u8]| -> Vec<_> {
        record.fields.values().map(|it| it.read(&row.of, bytes).map(Value::into_owned)).collect()
    };
    let is_unread = |at: usize| {
        let mut changed = row.value.clone();
        changed.iter_mut().skip(at).take(1).for_each(|byte| *byte ^= 1);
        read(&changed) == read(&row.value)
    };
    let used = row.value.iter().enumerate().filter(|(_, byte)| **byte != 0);
    used.take(RECORD_BYTES_MAX).any(|(at, _)| is_unread(at))
}

/// The named fields that have a value, and a name that is for a vote or says nothing.
fn candidates(row: &Small<'_>) -> impl Iterator<Item = Leaf> {
    named_leaves(row).into_iter().filter(|leaf| {
        let topics = || leaf.path.iter().filter_map(|name| topic(name));
        let is_vote = leaf.path.last().is_some_and(|name| topic(name) == Some(Topic::Vote));
        let is_unnamed = !leaf.is_structure && topics().all(|it| it == Topic::State);
        (is_vote || is_unnamed) && !leaf.is_flag && leaf.value != Value::None
    })
}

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
    // These codecs have term and vote in one record.
    let is_whole = |state: &LogState| {
        state.hard.term.is_some() && (codec.has_records() || state.hard.vote.is_some())
    };
    let begins_late = |state: &LogState| state.bounds.is_none_or(|bounds| bounds.first().0 > 1);
    let lacks_mark = |state: &LogState| {
        codec.is_of_openraft() && state.compacted.is_none() && begins_late(state)
    };
    let (lacks_vote, lacks_mark) = (!states.iter().all(is_whole), states.iter().any(lacks_mark));
    let newer: Vec<String> =
        states.iter().flat_map(|state| keys_with_later_term(state, codec)).collect();
    if !newer.is_empty() {
        return Ok(Gaps {
            unread: Unread { places_of_vote: newer, ..Unread::default() },
            is_vote_named: true,
            ..Gaps::default()
        });
    }
    let has_mark_key = |state: &LogState| {
        let is_mark = |key: &Vec<u8>| {
            StateRecord::of(key, &assigned.layout.confs) == Some(StateRecord::Purged)
        };
        state.stable.keys().any(is_mark)
    };
    let awaits_mark = codec.is_of_openraft() && !states.iter().any(has_mark_key);
    let is_emptied = |state: &LogState| state.bounds.is_none() && state.covered_id().is_none();
    // A snapshot in the program's own encoding may have taken all entries.
    let has_unread_snapshot = |state: &LogState| {
        let is_snapshot = |key: &Vec<u8>| {
            StateRecord::of(key, &assigned.layout.confs) == Some(StateRecord::Snapshot)
        };
        state.bounds.is_none()
            && state.snapshot_id().is_none()
            && state.stable.keys().any(is_snapshot)
    };
    let has_lost_commits = states
        .iter()
        .any(|state| is_emptied(state) && state.hard.commit.is_some_and(|commit| commit.0 > 0));
    if !lacks_vote && !lacks_mark && !awaits_mark {
        let mut may_hold_purge_mark = false;
        if !codec.is_of_openraft() {
            may_hold_purge_mark = states.iter().any(has_unread_snapshot)
                || has_lost_commits && has_mark_elsewhere(pages, tables, assigned)?;
        }
        return Ok(Gaps {
            unread: Unread { may_hold_purge_mark, ..Unread::default() },
            ..Gaps::default()
        });
    }
    let own: BTreeSet<&str> = assigned.tables().map(|table| &*table.name).collect();
    let logs: BTreeSet<&str> = assigned.logs().map(|(_, log)| &*log.table.name).collect();
    let is_own = |row: &Small<'_>| own.contains(&*row.table.name);
    // The place of a future mark needs only the small tables, so a log that is read whole stays quick.
    let is_searched = |table: &&Table| {
        let is_small = table.definition.rows <= SMALL_TABLE_ROWS && !logs.contains(&*table.name);
        lacks_vote || lacks_mark || is_small && topic(&table.name) != Some(Topic::Snapshot)
    };
    let searched: Vec<Table> = tables.iter().filter(is_searched).cloned().collect();
    let rows = gather(pages, &searched)?;
    let unread = || {
        let is_read =
            |row: &&Small<'_>| logs.contains(&*row.table.name) || is_own(row) && reads(codec, row);
        rows.iter().filter(move |row| !is_read(row))
    };
    let has_term = states.iter().any(|state| state.hard.term.is_some());
    let may_hold_vote = |row: &&Small<'_>| {
        // hashicorp/raft's programs keep keys of their own beside its three.
        let is_unknown =
            !has_term && row.is_unexplained() && !(is_own(row) && codec == ValueCodec::RaftLog);
        // Beside a term that was read, another one is that of a group which the user has left out.
        let is_named = row.is_named_for_vote()
            && !(has_term && row.topic == Some(Topic::Term) && !is_own(row));
        let is_copy =
            codec == ValueCodec::RaftLog && is_own(row) && is_converted_state(row, states);
        lacks_vote && !row.is_blank() && !is_copy && (is_named || is_unknown)
    };
    let may_hold_mark = |row: &Small<'_>| {
        let is_unnamed_state =
            row.is_unexplained() || row.is_in_record_table && row.topic.is_none();
        let holds_mark = || {
            let marks = || states.iter().filter_map(|it| it.bounds?.first().previous());
            let mut items = parses(row).into_iter().flat_map(|parse| parse.items);
            let is_mark = |value: &Value<'_>| marks().any(|mark| value.as_u64() == Some(mark.0));
            items.any(|item| is_mark(&item.value))
                || named_leaves(row).iter().any(|it| is_mark(&it.value))
        };
        !row.is_blank()
            && (row.topic == Some(Topic::Purge)
                || row.purge_mark() == Some(true)
                || is_unnamed_state && (!is_own(row) || holds_mark()))
    };
    let mut places_of_vote: Vec<String> =
        unread().filter(may_hold_vote).map(Small::words).collect();
    // A node with entries has a term. If no name points to it, any row without a meaning may hold it.
    if places_of_vote.is_empty() && !has_term && states.iter().any(|it| it.bounds.is_some()) {
        let is_unnamed = |row: &&Small<'_>| {
            row.topic.is_none() && !row.is_blank() && !is_own(row) && !row.is_in_series()
        };
        places_of_vote.extend(unread().filter(is_unnamed).map(Small::words));
    }
    Ok(Gaps {
        unread: Unread {
            places_of_vote,
            may_hold_purge_mark: lacks_mark && unread().any(may_hold_mark),
            ..Unread::default()
        },
        is_vote_named: unread().filter(may_hold_vote).any(Small::is_named_for_vote),
        misses_future_purge_mark: awaits_mark
            && (unread().any(|row| row.purge_mark() == Some(false))
                || empty_purge_tables(tables).any(|table| !own.contains(&*table.name))),
    })
}

/// Whether a small table that belongs to no log has a row that is named for a purge mark.
fn has_mark_elsewhere(
    pages: &Pages,
    tables: &[Table],
    assigned: &AssignedTables,
) -> Result<bool, StoreError> {
    let own = BTreeSet::from_iter(assigned.tables().map(|table| &table.name));
    let mut others = tables.to_vec();
    others.retain(|table| table.definition.rows <= SMALL_TABLE_ROWS && !own.contains(&table.name));
    let rows = gather(pages, &others)?;
    Ok(rows.iter().any(|row| row.topic == Some(Topic::Purge) && !row.is_blank()))
}

/// Whether `row` is d-engine's record of the term that was read, without a vote in it. A conversion keeps
/// that record beside `CurrentTerm`.
fn is_converted_state(row: &Small<'_>, states: &[LogState]) -> bool {
    let Some(saved) = d_engine::SavedState::read(&row.value) else { return false };
    row.key.ends_with(b"hard_state")
        && saved.vote_in(saved.term) == 0
        && states.iter().any(|state| state.hard.term == Some(Term(saved.term)))
}

/// The keys that are named for a vote and have a later term than the one that `codec` reads, as after a
/// change of the program's format.
fn keys_with_later_term(state: &LogState, codec: ValueCodec) -> impl Iterator<Item = String> {
    let is_later = move |(key, value): &(&Vec<u8>, &StableValue)| {
        let is_named = matches!(Words::of(key).topic(), Some(Topic::Vote | Topic::HardState));
        let term = || codec.hard_state(&value.bytes)??.term;
        is_named && codec.has_records() && state.hard.term.is_some() && term() > state.hard.term
    };
    state.stable.iter().filter(is_later).map(|(key, _)| format!("key {}", key.escape_ascii()))
}

/// Whether `codec` reads all that a row of its own tables says about term, vote and purge mark.
fn reads(codec: ValueCodec, row: &Small<'_>) -> bool {
    let is_json = || {
        serde_json::from_slice::<serde_json::Value>(&row.value)
            .is_ok_and(|it| it.is_u64() || it.is_string())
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
                    || candidates(row).all(|it| it.value == Value::Number(0))
            }
            (None, Some(_)) => {
                codec.has_records() && !row.key.iter().all(u8::is_ascii_graphic)
                    || row.key.is_empty()
            }
            _ => false,
        },
    }
}
