//! Finds the record tables of a redb file, which hold a node's term, vote and similar values. Their
//! rows become the log's stable keys: the key-value pairs kept alongside the entries.
//!
//! 1. A table is a record table if it holds a record that the codec recognises, or if it is named `conf`.
//!    An empty table that is named for the purge mark may count too ([`File::record_tables`]).
//! 2. If no table has a term, a table with a row that looks like a vote counts too, and so does a
//!    damaged table.
//! 3. Tables whose names differ only in the group are combined into one pattern.

use std::collections::{BTreeSet, HashMap};
use std::ops::ControlFlow;

use super::names::{only, pattern_around_group, with_unnamed_group};
use super::sample::PLAUSIBLE_TERM_END;
use crate::api::{Choice, Names, StoreError};
use crate::codec::ValueCodec;
use crate::codec::raft_protobuf::is_evident_hard_state;
use crate::containers::btree::PageBuffer;
use crate::formats::embedded::{Record, raft_rs};
use crate::formats::redb::described::visit_rows;
use crate::formats::redb::layout::{KeyForm, RecordTables, ValueForm};
use crate::formats::redb::page_reader::Pages;
use crate::formats::redb::stable::{StateRecord, read_table};
use crate::formats::redb::tables::{CONF_PAGE_NAME, Table};
use crate::formats::redb::unread::looks_like_vote;
use crate::formats::redb::words::Words;
use raftlog_model::{Code, GroupId, SharedSort, Term};

/// Maximum number of record tables without a common name pattern. No program has this many. Each
/// new table is compared with all earlier ones, so without a limit the time would be quadratic.
const RECORD_TABLES_MAX: usize = 100;
/// A table with more rows and no known record holds the data of the application.
const RECORDS_MAX: usize = 64;

/// Treats a table as a record table; `None` if its key or value type rules that out.
pub(super) fn as_record_tables(table: &Table) -> Option<RecordTables> {
    let key = KeyForm::of(table)?;
    let value = ValueForm::of(table)?;
    let is_text = (key.is_text() || key == KeyForm::GroupText) && !table.definition.is_multimap;
    is_text.then(|| RecordTables { names: only(&table.name), key, value, label: "".into() })
}

/// What one or more record tables hold, decoded with one encoding.
#[derive(Clone, Copy, Default)]
pub(super) struct Contents {
    /// The highest term of a vote, and the lowest of a purge mark, in tables without faults.
    vote_term: Option<Term>,
    purged_term: Option<Term>,
    pub(super) has_rows: bool,
    /// Whether a key has the name of a record, whatever its value is.
    has_known_key: bool,
    /// Whether there is a record that every node has, such as a vote or a hard state.
    pub(super) has_record: bool,
    pub(super) has_term: bool,
    /// Whether a small table has the members of a raft-rs node, which belong to its log.
    has_conf_state: bool,
    /// Whether it has a HardState that only raft-rs would write.
    pub(super) has_hard_state: bool,
    /// Whether a row of a small table looks like a vote, whatever its key is.
    may_have_vote: bool,
    is_damaged: bool,
}

impl Contents {
    /// Adds the contents of one table.
    pub(super) fn add(
        &mut self,
        pages: &Pages,
        table: &(RecordTables, Table),
        codec: ValueCodec,
        buffer: &PageBuffer,
    ) -> Result<(), StoreError> {
        let (state, faults) = read_table(pages, table, codec, buffer.clone())?;
        if faults.is_empty() {
            let purged_term = state.compacted.map(|id| id.term).filter(|term| term.0 > 0);
            self.add_terms(state.hard.term.filter(|term| term.0 < PLAUSIBLE_TERM_END), purged_term);
            if table.0.key.contains_group() {
                self.add_terms(highest_term(pages, table, codec)?, None);
            }
        }
        self.has_term |= state.hard.term.is_some();
        self.is_damaged |= faults.iter().any(|fault| fault.code == Code::DAMAGED_DATABASE);
        let is_small = state.stable.len() <= RECORDS_MAX;
        for (key, value) in &state.stable {
            let record = StateRecord::of(key, std::slice::from_ref(&table.0));
            self.has_rows = true;
            self.has_known_key |= record.is_some();
            self.has_record |= match record {
                _ if codec == ValueCodec::RaftLog => value.as_u64().is_some(),
                // The values cannot be checked, so the name must suffice.
                Some(record) if codec == ValueCodec::Raw => record != StateRecord::Snapshot,
                Some(record) => record.is_valid(codec, &value.bytes),
                None => false,
            };
            if is_small && codec.is_of_raft_rs() {
                let place = [table.1.name.as_bytes(), b"/", key].concat();
                let holds = |record| raft_rs::is_record(record, &place, &value.bytes);
                self.has_conf_state |= holds(Record::Members);
                self.has_record |= holds(Record::Snapshot);
                self.has_hard_state |=
                    record == Some(StateRecord::HardState) && is_evident_hard_state(&value.bytes);
            }
            self.may_have_vote |= is_small && looks_like_vote(key, &value.bytes, codec);
        }
        Ok(())
    }

    fn add_terms(&mut self, vote_term: Option<Term>, purged_term: Option<Term>) {
        self.vote_term = self.vote_term.max(vote_term);
        self.purged_term = self.purged_term.into_iter().chain(purged_term).min();
    }

    /// Whether a vote or a purge mark fits a log whose entries reach `term`. Every vote fits term 0.
    pub(super) fn confirms(self, term: Term) -> bool {
        self.vote_term >= Some(term) || self.purged_term.is_some_and(|purged| purged <= term)
    }

    pub(super) fn may_have_lost_vote(self) -> bool {
        self.is_damaged && !self.has_known_key
    }
}

/// The highest term among the votes of all groups in a table. [`read_table`] shows only the last group,
/// whose term may be below the entries of another.
fn highest_term(
    pages: &Pages,
    (records, table): &(RecordTables, Table),
    codec: ValueCodec,
) -> Result<Option<Term>, StoreError> {
    let term_in = |key: &[u8], stored: &[u8]| {
        let (_, name) = records.key.split_group(key, table.is_of_redb_2())?;
        let record = StateRecord::of(&records.stable_key(name), std::slice::from_ref(records));
        if record != Some(StateRecord::HardState) {
            return None;
        }
        let value = stored.get(records.value.content(stored)?)?;
        codec.hard_state(value)??.term.filter(|term| term.0 < PLAUSIBLE_TERM_END)
    };
    let mut highest = None;
    visit_rows(table.walk(pages, CONF_PAGE_NAME), |leaf, row| {
        highest = highest.max(term_in(leaf.key(row), &leaf.value(row)));
        ControlFlow::Continue(())
    })?;
    Ok(highest)
}

/// Whether a table holds a vote or a hard state.
pub fn has_vote(
    pages: &Pages,
    table: &(RecordTables, Table),
    codec: ValueCodec,
) -> Result<bool, StoreError> {
    let mut contents = Contents::default();
    contents.add(pages, table, codec, &PageBuffer::default())?;
    Ok(contents.confirms(Term(0)))
}

/// The tables of a file. Each is read as a record table at most once for each encoding.
pub(super) struct File<'f> {
    pub(super) pages: &'f Pages,
    pub(super) tables: &'f [Table],
    contents: HashMap<(&'f str, ValueCodec), Contents>,
    /// The terms in all tables together.
    terms: HashMap<ValueCodec, Contents>,
    /// All tables share a limit on how much is read, because those of a crafted file can refer to the
    /// same pages.
    buffers: HashMap<ValueCodec, PageBuffer>,
}

impl<'f> File<'f> {
    pub(super) fn new(pages: &'f Pages, tables: &'f [Table]) -> File<'f> {
        File {
            pages,
            tables,
            contents: HashMap::new(),
            terms: HashMap::new(),
            buffers: HashMap::new(),
        }
    }

    /// The records in `table`. It has none if its types rule that out.
    pub(super) fn contents(
        &mut self,
        table: &'f Table,
        codec: ValueCodec,
    ) -> Result<Contents, StoreError> {
        if let Some(known) = self.contents.get(&(&*table.name, codec)) {
            return Ok(*known);
        }
        let mut contents = Contents::default();
        if let Some(records) = as_record_tables(table) {
            let buffer = self.buffers.entry(codec).or_default();
            contents.add(self.pages, &(records, table.clone()), codec, buffer)?;
        }
        self.contents.insert((&table.name, codec), contents);
        Ok(contents)
    }

    /// Whether a vote or a purge mark in any table fits the entries of `log`, which reach `term`.
    pub(super) fn confirms(
        &mut self,
        log: &Table,
        codec: ValueCodec,
        term: Term,
    ) -> Result<bool, StoreError> {
        if !self.terms.contains_key(&codec) {
            let mut all = Contents::default();
            for table in self.tables.iter().filter(|table| table.name != log.name) {
                let own = self.contents(table, codec)?;
                all.add_terms(own.vote_term, own.purged_term);
            }
            self.terms.insert(codec, all);
        }
        Ok(self.terms.get(&codec).is_some_and(|all| all.confirms(term)))
    }

    /// Finds the record tables for the log tables named `logs`. Each result describes a single table,
    /// or a name pattern with one table per group. All results but the last have a label, which is
    /// prefixed to their stable keys. The last one has the term, and takes all other stable keys.
    pub(super) fn record_tables(
        &mut self,
        codec: ValueCodec,
        logs: &Names,
        groups: &[GroupId],
    ) -> Result<Vec<RecordTables>, StoreError> {
        let groups: BTreeSet<&str> = groups.iter().filter_map(GroupId::name).collect();
        let mut candidates = Vec::new();
        for table in self.tables {
            let is_log = logs.group(&table.name) == Some(GroupId::Unnamed);
            if !is_log && let Some(records) = as_record_tables(table) {
                candidates.push((table, records, self.contents(table, codec)?));
            }
        }
        let lacks_vote = candidates.iter().all(|(.., contents)| !contents.has_term);
        let mut chosen = Vec::new();
        for (table, records, contents) in &candidates {
            let pattern = pattern_around_group(&table.name, |part| groups.contains(part));
            // The name of a table is not enough evidence to add an unnamed group to the named groups.
            let has_group =
                pattern.is_some() || records.key.contains_group() || logs.bare.is_some();
            // The table for the purge mark stays empty until the first purge. Only its name identifies
            // it, so another table must have the term.
            let awaits_mark = table.definition.rows == 0
                && codec != ValueCodec::RaftLog
                && Words::of(table.name.as_bytes()).names_purge_mark()
                && has_group
                && !lacks_vote;
            let has_record = contents.has_record
                || contents.has_conf_state
                || lacks_vote && contents.may_have_vote;
            // With the raw codec, only the name of a key suggests a record.
            let holds_record = has_record && (has_group || codec != ValueCodec::Raw);
            // The default schema calls its record table `conf`.
            if table.name == "conf" || holds_record || awaits_mark {
                chosen.push((*table, records, contents.has_term, pattern));
            }
        }
        // A pattern also covers the record tables of groups without a log, so patterns come first.
        chosen.order_by_key(|(.., pattern)| pattern.is_none());
        let mut found: Vec<(bool, RecordTables)> = Vec::new();
        let is_new = |found: &[(bool, RecordTables)], table: &Table| {
            found.iter().all(|(_, records)| records.names.group(&table.name).is_none())
        };
        for (table, records, has_term, pattern) in chosen {
            if !is_new(&found, table) {
                continue;
            }
            if found.len() >= RECORD_TABLES_MAX {
                return Err(too_many_records(self.pages));
            }
            let alike = candidates.iter().filter(|(other, ..)| other.types() == table.types());
            let names = match pattern {
                Some(pattern) => with_unnamed_group(pattern, alike.map(|(other, ..)| &*other.name)),
                None => records.names.clone(),
            };
            found.push((has_term, RecordTables { names, ..records.clone() }));
        }
        // If no vote can be read, it may be in a damaged table. Damaged tables therefore count as
        // record tables, so that this log is not mistaken for one that never had a vote.
        for (table, records, contents) in &candidates {
            let has_room = found.len() < 2 * RECORD_TABLES_MAX;
            if lacks_vote && contents.is_damaged && has_room && is_new(&found, table) {
                found.push((false, records.clone()));
            }
        }
        // A label would change the key of the term, so the table with the term is the one without a label.
        found.order_by_key(|(has_term, _)| !has_term);
        let mut found: Vec<RecordTables> = found.into_iter().map(|(_, records)| records).collect();
        for records in found.iter_mut().skip(1) {
            records.label = label(&records.names).into();
        }
        found.reverse();
        Ok(found)
    }
}

fn too_many_records(pages: &Pages) -> StoreError {
    StoreError::Ambiguous {
        path: pages.path().to_path_buf(),
        what: format!(
            "more than {RECORD_TABLES_MAX} tables hold votes or other Raft records; specify the \
             table of the log with --redb-logs-table and the table of its vote with \
             --redb-conf-table"
        ),
        candidates: Vec::new(),
        by: Choice::Table,
    }
}

/// The label of a record table: the part of its name that is the same for all groups.
fn label(names: &Names) -> String {
    match &names.around {
        Some((before, after)) => {
            format!("{before}{after}").trim_matches(['-', '.', '/', '_', ':']).to_owned()
        }
        None => names.pattern(),
    }
}
