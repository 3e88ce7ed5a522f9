//! Builds the records of a layout from the rows of the sampled groups.
//!
//! 1. A row that holds the current term or the vote gets the fields that `vote` has found.
//! 2. A row gets the fields that `marks` finds, as far as its place and its name allow ([`Relevance`]).
//! 3. If several groups show the same field, the group with the longest term record wins, unless another
//!    group shows more of its form.
//! 4. The other rows of a small table with such records are listed without fields.
//! 5. If the log has no groups and no purge mark, an empty table that is named for one gets a placeholder.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use super::examine::Inferred;
use super::gather::{Place, RecordRow, SMALL_TABLE_ROWS, empty_purge_tables};
use super::logs::Candidate;
use super::marks;
use super::parts::{Family, named_leaves};
use super::sample::SampledGroup;
use super::vote::Votes;
use crate::codec::ValueCodec;
use crate::formats::redb::described::field::Field;
use crate::formats::redb::described::key::KeyPattern;
use crate::formats::redb::described::layout::{LogLayout, RECORDS_MAX, Record, Role};
use crate::formats::redb::tables::Table;
use crate::formats::redb::types::{TableTypes, Type};
use crate::formats::redb::words::{Topic, Words, topic};
use raftlog_model::{GroupId, SharedSort};

/// How many readings of purge marks are compared with all groups.
const MARK_READINGS_MAX: usize = 256;

pub fn empty_record(place: &Place) -> Record {
    let (table, key) = place.clone();
    Record { table, key, fields: BTreeMap::new() }
}

/// Adds the records of `groups` to `layout`. Returns the possible readings of their purge marks, which
/// `purge_marks` checks if this candidate wins. `of` is the type of an entry.
pub fn add_records(
    layout: &mut LogLayout,
    groups: &[SampledGroup<'_>],
    inferred: &Inferred,
    of: &Type,
) -> Vec<Record> {
    let mut collector = Collector::default();
    for record in layout.records.drain(..) {
        collector.records.insert((record.table.clone(), record.key.clone()), record);
    }
    for (row, place) in groups.iter().flat_map(|group| &group.rows) {
        if !row.is_blank() {
            collector.places_with_values.insert(place);
        }
    }
    // Small numbers read the same in several forms, so the group with the longest term record decides.
    let mut by_length = Vec::from_iter(groups.iter().zip(&inferred.votes));
    by_length.order_by_key(|(group, votes)| {
        Reverse(group.term_record(votes).map_or(0, |(row, _)| row.value.len()))
    });
    for (group, votes) in by_length {
        collector.add_group(group, votes, &log_of(group, votes, inferred, of));
    }
    layout.records = listed(collector.records, groups);
    collector.mark_readings
}

/// The facts about a group with which `marks` compares its rows.
fn log_of<'l>(
    group: &'l SampledGroup<'_>,
    votes: &Votes,
    inferred: &'l Inferred,
    of: &'l Type,
) -> marks::Log<'l> {
    let mut log = marks::Log {
        family: inferred.family,
        ends: group.ends,
        current_term: votes.term(),
        order_of_term: None,
        has_protobuf_entries: matches!(inferred.codec, Some(ValueCodec::Protobuf(_))),
        entry: &inferred.located,
        has_applied: group.rows.iter().any(|(row, _)| names_applied_index(row)),
        sample: &group.sample,
        of,
    };
    log.ends.terms = log.term_of(group.sample.first()).zip(log.term_of(group.sample.last()));
    // The record of the current term may show how the application's serialiser writes numbers.
    if let Some((row, claim)) = group.term_record(votes)
        && row.is_encoded_by_program()
        && let [(_, term), other_fields @ ..] = &claim.fields[..]
    {
        let family = Family::of(term);
        match family {
            Some(Family::Little | Family::Big)
                if other_fields.is_empty() && row.value.len() == size_of::<u64>() =>
            {
                log.order_of_term = family;
            }
            // Only needed without entries. A single byte is a number in every syntax.
            Some(Family::Tree(_)) if group.sample.is_empty() && row.value.len() > 1 => {
                log.family = log.family.or(family);
            }
            _ => {}
        }
    }
    log
}

/// Whether a row, or a field in it, is named for the applied index.
fn names_applied_index(row: &RecordRow<'_>) -> bool {
    let is_applied = |name: &String| topic(name) == Some(Topic::Applied);
    row.topic == Some(Topic::Applied)
        || row.may_be_record()
            && named_leaves(row).iter().any(|leaf| leaf.path.iter().any(is_applied))
}

#[derive(Default)]
struct Collector<'g> {
    records: BTreeMap<Place, Record>,
    mark_readings: Vec<Record>,
    /// The places at which at least one group has a value that is not blank.
    places_with_values: BTreeSet<&'g Place>,
}

impl Collector<'_> {
    /// Adds the fields that the rows of one group show.
    fn add_group(&mut self, group: &SampledGroup<'_>, votes: &Votes, log: &marks::Log<'_>) {
        let vote_tables = Vec::from_iter(
            votes.claims.iter().filter_map(|(at, _)| Some(&group.rows.get(*at)?.0.table.name)),
        );
        for (at, (row, place)) in group.rows.iter().enumerate() {
            for fields in log.purge_readings(row) {
                let reading =
                    Record { fields: fields.into_iter().collect(), ..empty_record(place) };
                if self.mark_readings.len() < MARK_READINGS_MAX
                    && !self.mark_readings.contains(&reading)
                {
                    self.mark_readings.push(reading);
                }
            }
            let relevance = Relevance::of(row, &vote_tables);
            // A zero does not show its byte order, so a group with another value decides.
            let is_left_to_other_group =
                row.is_long_zero() && self.places_with_values.contains(place);
            let claim = votes.claims.iter().find(|(claimed, _)| *claimed == at);
            let mut fields = match claim {
                Some((_, claim)) => claim.fields.clone(),
                None if relevance.is_relevant() && !is_left_to_other_group => Vec::new(),
                None => continue,
            };
            if !row.is_cut {
                let marks = log.marks(row, claim.is_some()).into_iter();
                fields.extend(marks.filter(|(role, field)| relevance.allows(row, *role, field)));
            }
            for (role, field) in fields {
                let record = self.records.entry(place.clone()).or_insert(empty_record(place));
                let known = record.fields.entry(role).or_insert(field.clone());
                // Only a group that has not voted shows how "no vote" is written.
                let shows_none = votes.doubt.is_none()
                    && matches!(Family::of(&field), Some(Family::Tree(_)))
                    && known.none.is_none()
                    && known.steps == field.steps;
                if known.has_unknown_form() || shows_none {
                    *known = field;
                }
            }
        }
    }
}

/// The reasons why a row may hold a record that points into the log.
struct Relevance {
    /// Its table is for Raft's state, or holds the term or the vote.
    is_near_log: bool,
    /// It is named for the applied index, or its small table is named for a record.
    is_named: bool,
    /// See [`RecordRow::purge_mark`]. A purge mark follows the log in any table.
    purge_mark: Option<bool>,
    /// It is named for the end of the log. Such a record also follows the log in any table.
    may_be_last: bool,
}

impl Relevance {
    fn of(row: &RecordRow<'_>, vote_tables: &[&String]) -> Relevance {
        let is_named_by_table =
            row.name == row.table.name && row.table.definition.rows <= SMALL_TABLE_ROWS;
        Relevance {
            is_near_log: row.is_in_record_table || vote_tables.contains(&&row.table.name),
            is_named: is_named_by_table && row.topic.is_some() || row.topic == Some(Topic::Applied),
            purge_mark: row.purge_mark(),
            may_be_last: row.may_be_record() && Words::of(row.name.as_bytes()).says_end(),
        }
    }

    fn is_relevant(&self) -> bool {
        self.is_near_log || self.is_named || self.purge_mark.is_some() || self.may_be_last
    }

    /// Whether `row` may have this field in the layout. Outside Raft's own tables, a field must be
    /// readable and fit the name of the row. The exception is a purge mark that has no value yet.
    fn allows(&self, row: &RecordRow<'_>, role: Role, field: &Field) -> bool {
        match role {
            _ if self.is_near_log => true,
            Role::Purged if self.purge_mark == Some(false) => true,
            _ if field.is_unknown() => false,
            Role::Purged | Role::PurgedTerm | Role::PurgedLeader if self.purge_mark.is_some() => {
                true
            }
            Role::LastIndex | Role::LastTerm | Role::LastLeader if self.may_be_last => true,
            Role::Applied => true,
            _ => self.is_named && row.topic != Some(Topic::State),
        }
    }
}

/// The `records`, and the other rows of their tables if these are few, in the order of the file.
fn listed(mut records: BTreeMap<Place, Record>, groups: &[SampledGroup<'_>]) -> Vec<Record> {
    let tables: Vec<String> = records
        .values()
        .filter(|record| record.is_of_log())
        .map(|record| record.table.clone())
        .collect();
    let mut listed = Vec::new();
    for group in groups {
        let mut counts: BTreeMap<&str, u64> = BTreeMap::new();
        for (_, (table, _)) in &group.rows {
            *counts.entry(table).or_default() += 1;
        }
        for (row, place @ (table, key)) in &group.rows {
            if let Some(record) = records.remove(place) {
                listed.push(record);
            } else if tables.contains(table)
                && !row.is_cut
                && listed.len() + records.len() < RECORDS_MAX
                && counts.get(&**table).is_some_and(|count| *count <= SMALL_TABLE_ROWS)
                && listed.iter().all(|record| (&record.table, &record.key) != (table, key))
            {
                listed.push(empty_record(place));
            }
        }
    }
    listed.truncate(RECORDS_MAX);
    listed
}

/// Adds a placeholder for the purge mark, if an empty table is named for it, and the log has neither a
/// purge mark nor groups.
pub fn add_future_mark(layout: &mut LogLayout, tables: &[Table], candidate: &Candidate) {
    if layout.has(Role::Purged) || candidate.has_groups() || layout.records.len() >= RECORDS_MAX {
        return;
    }
    let mut empty = empty_purge_tables(tables).filter(|table| table.name != candidate.table);
    let mark = empty.find_map(|table| future_mark(table, layout));
    layout.records.extend(mark);
}

/// The record for the purge mark in an empty `table`. Its key is modelled on the key of the vote, so that
/// the user has a line to complete. Its field is unknown, so nothing is ever written under that key.
fn future_mark(table: &Table, layout: &LogLayout) -> Option<Record> {
    let vote = layout.fields(Role::CurrentTerm).next().map(|(record, _)| record);
    // If the vote has the key `vote` in the table `raft_vote`, the table `raft_purged` gets `purged`.
    let by_table =
        vote.and_then(|vote| table.name.strip_prefix(vote.table.strip_suffix(&vote.key)?));
    let of = TableTypes::of(table).key.parsed();
    let keys = [by_table, Some(&*table.name), vote.map(|vote| &*vote.key), Some("0"), Some("")];
    let key = keys.into_iter().flatten().find(|key| {
        KeyPattern::new(key, &of)
            .is_some_and(|pattern| pattern.write(&GroupId::Unnamed, None).is_some())
    })?;
    let fields = [(Role::Purged, Field::unknown())].into();
    Some(Record { table: table.name.clone(), key: key.to_owned(), fields })
}
