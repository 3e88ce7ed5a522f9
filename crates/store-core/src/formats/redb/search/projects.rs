//! Tests whether the tables of a file are those of a known project.
//!
//! The names and types of the tables must be the project's, and their rows must not contradict its
//! codec. Beside a vote, rows that do not decode may count as damage instead ([`evidence_for`]).
//! The first project with [`Evidence::Entries`] wins. Otherwise the strongest [`Evidence`] decides.

use std::collections::BTreeSet;

use super::records::Contents;
use super::sample::sample_rows;
use crate::api::StoreError;
use crate::codec::ValueCodec;
use crate::containers::btree::PageBuffer;
use crate::formats::redb::page_reader::Pages;
use crate::formats::redb::schema::AssignedTables;
use crate::formats::redb::tables::Table;
use crate::formats::redb::words::Words;
use crate::formats::redb::{schemas, stable};
use raftlog_model::{GroupId, StableMap, Term};

/// The evidence that tables belong to a known project, from weakest to strongest.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Evidence {
    /// Empty record tables have the project's names and types.
    RecordNames,
    /// An empty log table has them too.
    LogName,
    /// There are no entries, but there is a vote or another record.
    Records,
    /// A log table holds entries. Some rows may be damaged.
    Entries,
}

/// The known project with the strongest evidence. Of several, the first is taken.
pub(super) fn best_project(
    pages: &Pages,
    tables: &[Table],
) -> Result<Option<(Evidence, AssignedTables)>, StoreError> {
    let mut found = Vec::new();
    for schema in schemas::KNOWN {
        let assigned = AssignedTables::new(schema, schema.layout.clone(), tables);
        match evidence_for(pages, &assigned)? {
            Some(Evidence::Entries) => return Ok(Some((Evidence::Entries, assigned))),
            evidence => found.extend(evidence.map(|evidence| (evidence, assigned))),
        }
    }
    let best = found.iter().map(|(evidence, _)| *evidence).max();
    found.retain(|(evidence, _)| Some(*evidence) == best);
    // While all tables are empty, it does not matter which project wrote them, unless the projects
    // claim different tables.
    let claims: BTreeSet<BTreeSet<&String>> = found
        .iter()
        .map(|(_, assigned)| assigned.tables().map(|table| &table.name).collect())
        .collect();
    if best < Some(Evidence::Records) && claims.len() > 1 {
        return Ok(None);
    }
    Ok(found.into_iter().next())
}

/// Checks whether the contents of the `assigned` tables match the schema that their names suggest.
fn evidence_for(pages: &Pages, assigned: &AssignedTables) -> Result<Option<Evidence>, StoreError> {
    let schema = assigned.schema;
    let codec = schema.codec;
    let buffer = PageBuffer::default();
    // A project creates the table for its vote at its first start. Logs from other stores need none.
    let has_record_tables = assigned.groups.values().any(|group| !group.record_tables.is_empty());
    let has_tables = has_record_tables || schema.takes_any && !assigned.groups.is_empty();
    if !has_tables || !assigned.wrong_types.is_empty() {
        return Ok(None);
    }
    // All groups can share a record table, which is then read only once.
    let unnamed =
        assigned.groups.get(&GroupId::Unnamed).into_iter().flat_map(|group| &group.record_tables);
    let shared_tables: Vec<_> =
        unnamed.filter(|(records, _)| records.key.contains_group()).collect();
    let mut shared = Contents::default();
    for table in &shared_tables {
        shared.add(pages, table, codec, &buffer)?;
    }
    let mut has_log_rows = false;
    let mut has_record = false;
    let mut has_other_keys = false;
    for group in assigned.groups.values() {
        let mut records = shared;
        for table in group.record_tables.iter().filter(|(records, _)| !records.key.contains_group())
        {
            records.add(pages, table, codec, &buffer)?;
        }
        has_record |= records.has_record;
        // In the default schema, a program may keep its own key-value pairs next to an empty log.
        has_other_keys |= records.has_rows && !(schema.takes_any && group.log.is_some());
        let Some(log) = &group.log else { continue };
        let sample = sample_rows(pages, log, &buffer)?;
        let mut names = group.record_tables.iter().chain(shared_tables.iter().copied());
        let is_named = Words::of(log.table.name.as_bytes()).says_raft()
            || names.any(|(_, table)| Words::of(table.name.as_bytes()).is_of_raft_node());
        let is_log = if codec == ValueCodec::RaftLog {
            sample.entries > 0
        } else if records.confirms(Term(0)) {
            // Beside a vote, any number of rows that do not decode are attributed to damage.
            sample.entries > 0 || sample.rows == 1
        } else {
            sample.is_mostly_entries()
                && (is_named || records.may_have_lost_vote() || !codec.may_match_by_chance())
        };
        if is_log {
            return Ok(Some(Evidence::Entries));
        }
        has_log_rows |= sample.rows > 0;
    }
    // Beside rows that are not entries, only the keys of hashicorp/raft prove a log.
    Ok(if has_record && (!has_log_rows || codec == ValueCodec::RaftLog) {
        Some(Evidence::Records)
    } else if has_log_rows || has_other_keys {
        None
    } else if assigned.logs().next().is_some() {
        Some(Evidence::LogName)
    } else {
        Some(Evidence::RecordNames)
    })
}

/// Returns `found`, or the same tables in the generic schema if only their names suggest the project.
///
/// Most schemas imply no more than the tables and the encoding, so the wrong name does no harm. Two also
/// decide how a new record is written, and another program would not find or decode that record.
pub(super) fn confirm(
    pages: &Pages,
    tables: &[Table],
    found: AssignedTables,
) -> Result<AssignedTables, StoreError> {
    let is_peculiar: fn(&StableMap) -> bool = match found.schema.name() {
        "aspen" => |stable| stable.contains_key(&b"last_purged_log_id"[..]),
        "hirnd" => wraps_committed,
        _ => return Ok(found),
    };
    let codec = found.schema.codec;
    let mut present = Vec::new();
    for (group, own) in &found.groups {
        let buffer = PageBuffer::default();
        let (records, _) = stable::read(pages, &own.record_tables, (group, codec), buffer)?;
        if is_peculiar(&records) {
            return Ok(found);
        }
        present.extend(own.record_tables.iter().map(|(records, _)| records.names.clone()));
    }
    // A table that the file lacks would be the project's, too.
    let mut layout = found.layout;
    layout.confs.to_mut().retain(|records| present.contains(&records.names));
    // The last table takes all other keys, so it has no label.
    if let Some(last) = layout.confs.to_mut().last_mut() {
        last.label = "".into();
    }
    Ok(AssignedTables::new(schemas::of_codec(codec), layout, tables))
}

/// Whether `committed` is an `Option` in bincode 1. A bare log id has three numbers of eight bytes.
fn wraps_committed(stable: &StableMap) -> bool {
    stable.get(&b"committed"[..]).is_some_and(|value| match &*value.bytes {
        [0] => true,
        [1, log_id @ ..] => log_id.len() == 24,
        _ => false,
    })
}
