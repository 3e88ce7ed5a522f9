//! Lists the rows that may hold a term, a vote or a purge mark which the reading of a file has missed.
//! A node that loses its vote can vote twice in one term, so such rows must not go unnoticed.
//!
//! This module checks a layout, and `codec` checks a named codec. Both first look for rows whose name
//! or table suggests the missing record. Only if there is no such row do they list rows whose names
//! mean nothing.

mod codec;

use super::gather::{RECORD_TABLE_ROWS, RecordRow, SMALL_TABLE_ROWS, gather};
use super::parts::{Leaf, named_leaves};
use crate::api::StoreError;
use crate::formats::redb::described::field::Value;
use crate::formats::redb::described::layout::{LogLayout, Record, Role};
use crate::formats::redb::described::recorded::RecordedLayout;
use crate::formats::redb::page_reader::Pages;
use crate::formats::redb::tables::Table;
use crate::formats::redb::words::{Topic, is_exact, topic};

pub use codec::unread_by;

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

/// The rows that may be records and are not entries, each with its record in the layout, if any.
fn with_records<'t, 'd>(
    pages: &Pages,
    tables: &'t [Table],
    description: &'d RecordedLayout,
) -> Result<Vec<(RecordRow<'t>, Option<&'d Record>)>, StoreError> {
    let LogLayout { log, records, .. } = &description.layout;
    let mut rows = Vec::new();
    for row in gather(pages, tables)? {
        let table = description.pattern_of(row.table);
        let is_at = |own: &str, key: &str| {
            table == Some(own)
                && description
                    .key_pattern(own, key)
                    .is_some_and(|pattern| pattern.read(&row.key).is_some())
        };
        if !is_at(&log.table, &log.key) {
            let record = records.iter().find(|record| is_at(&record.table, &record.key));
            rows.push((row, record));
        }
    }
    Ok(rows)
}

/// The rows that may hold a term or a vote, although the layout reads neither in them.
pub fn places_of_vote(
    pages: &Pages,
    tables: &[Table],
    description: &RecordedLayout,
    lacks: Lacks,
) -> Result<Vec<String>, StoreError> {
    let layout = &description.layout;
    let mut rows = with_records(pages, tables, description)?;
    rows.retain(|(row, _)| !row.is_blank());
    // A layout that knows the place of term and vote is trusted about the other rows that it lists.
    let is_whole = layout.has(Role::CurrentTerm) && layout.has(Role::Vote);
    let mut places = Vec::new();
    for (row, record) in &rows {
        let may_hold_vote = match record {
            Some(record) if has_term_or_vote(record) => {
                !layout.has(Role::Vote) && has_unread_value(row, record)
            }
            Some(record) if is_whole || !lacks.term && !record.fields.is_empty() => {
                row.is_named_for_vote() && !row.has_borrowed_topic()
            }
            _ => row.is_named_for_vote() || may_fill_lack(row, description, lacks),
        };
        if may_hold_vote {
            places.push(row.words());
        }
    }
    // If no name points to the missing record, it may be in any table that is small enough for records.
    let has_vote_table =
        layout.fields(Role::Vote).any(|(record, _)| description.types.contains_key(&record.table));
    let may_be_anywhere = lacks.term && lacks.has_entries || !has_vote_table;
    if places.is_empty() && may_be_anywhere {
        for (row, record) in &rows {
            let has_no_meaning = record.is_none() && row.topic.is_none() && !row.is_own_id();
            if has_no_meaning
                && row.table.definition.rows <= RECORD_TABLE_ROWS
                && !row.is_in_series()
            {
                places.push(row.words());
            }
        }
    }
    Ok(places)
}

fn has_term_or_vote(record: &Record) -> bool {
    record.fields.keys().any(|role| role.is_term_or_vote())
}

/// Whether `row` may be the term or the vote that a group lacks, on weaker evidence than
/// [`RecordRow::is_named_for_vote`].
fn may_fill_lack(row: &RecordRow<'_>, description: &RecordedLayout, lacks: Lacks) -> bool {
    let is_unnamed = matches!(row.topic, None | Some(Topic::State)) && !row.is_own_id();
    let is_beside_term = || {
        let table = description.pattern_of(row.table);
        row.table.definition.rows <= SMALL_TABLE_ROWS
            && description
                .layout
                .records
                .iter()
                .any(|record| has_term_or_vote(record) && Some(&*record.table) == table)
    };
    lacks.term && row.is_unexplained()
        || (lacks.term || lacks.vote) && is_unnamed && is_beside_term()
        || lacks.vote && row.topic == Some(Topic::Vote) && is_exact(&row.name)
}

/// The row that is named for the purge mark, although the layout does not list it.
pub fn place_of_purge_mark(
    pages: &Pages,
    tables: &[Table],
    description: &RecordedLayout,
) -> Result<Option<String>, StoreError> {
    let is_mark = |row: &RecordRow<'_>| {
        row.topic == Some(Topic::Purge) && row.is_in_record_table && !row.is_blank()
    };
    let rows = with_records(pages, tables, description)?;
    Ok(rows
        .iter()
        .find(|(row, record)| record.is_none() && is_mark(row))
        .map(|(row, _)| row.words()))
}

/// Whether a row holds a value that may be a vote, besides the fields of its `record`.
fn has_unread_value(row: &RecordRow<'_>, record: &Record) -> bool {
    if !named_leaves(row).is_empty() {
        return possible_votes(row)
            .any(|leaf| record.fields.values().all(|field| *field != leaf.field));
    }
    // A byte belongs to a field if changing the byte changes what the fields read.
    let read = |bytes: &[u8]| -> Vec<_> {
        record
            .fields
            .values()
            .map(|field| field.read(&row.of, bytes).map(Value::into_owned))
            .collect()
    };
    let is_unread = |at: usize| {
        let mut changed = row.value.clone();
        if let Some(byte) = changed.get_mut(at) {
            *byte ^= 1;
        }
        read(&changed) == read(&row.value)
    };
    let used = row.value.iter().enumerate().filter(|(_, byte)| **byte != 0);
    used.take(RECORD_BYTES_MAX).any(|(at, _)| is_unread(at))
}

/// The named fields that have a value, and whose name refers to a vote or has no known meaning.
fn possible_votes(row: &RecordRow<'_>) -> impl Iterator<Item = Leaf> {
    named_leaves(row).into_iter().filter(|leaf| {
        let topics = || leaf.path.iter().filter_map(|name| topic(name));
        let is_vote = leaf.path.last().is_some_and(|name| topic(name) == Some(Topic::Vote));
        let is_unnamed = !leaf.is_structure && topics().all(|topic| topic == Topic::State);
        (is_vote || is_unnamed) && !leaf.is_flag && leaf.value != Value::None
    })
}
