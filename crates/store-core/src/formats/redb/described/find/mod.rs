//! The layout search: derives from the contents of a file where its log keeps index, term and vote.
//! It needs no codec. The module `search` decides when it runs, and whether its result is used.
//!
//! A *record* is a row that is not an entry, such as the vote. A *purge mark* is the record of the last
//! entry that was removed from the front of the log. A *candidate* is a table, or a pattern of tables,
//! together with a pattern for the keys of its entries. A [`Reading`] is a layout with its *doubts*:
//! the parts that are only a guess, or that do not fit the file. The [`Topic`] of a name is the kind of
//! record that it refers to; the module `words` interprets all names.
//!
//! [`find`] takes these steps:
//!
//! 1. Collect the rows that may be records (`gather`). Without a [`Hint`] that names the log, the
//!    search ends here if no row may be a vote and no table name says "Raft" or "log".
//! 2. List the candidates: keys that count up, and tables that may be an empty log (`logs`). Names
//!    decide which [`CANDIDATES_MAX`] of them are examined.
//! 3. Derive a layout for each candidate (`examine`) from a few of its groups (`sample`): index and term
//!    of an entry (`entries`), the current term and the vote (`vote`), and the other records
//!    (`records`, `marks`). If a few rows seem to be damaged, try again without them.
//! 4. Drop the candidates that are not proven to be a Raft log, unless the hint names the log. Take the
//!    one with the highest score. If another table rivals it, the user has to choose (`score`).
//! 5. Check the purge marks of that layout against all groups (`purge_marks`).
//!
//! `parts` and `positions` list the ways in which bytes can be read. Two modules are used outside these
//! steps: `unread` lists the rows that may hold a vote or a purge mark which a layout or a named codec
//! has missed, and `raft_rs` finds records of raft-rs that a layout omits.

mod entries;
mod examine;
mod gather;
mod logs;
mod marks;
mod parts;
mod positions;
mod purge_marks;
mod raft_rs;
mod records;
mod sample;
mod score;
mod unread;
mod vote;

use std::cmp::Reverse;
use std::collections::BTreeSet;

use crate::api::{Names, RedbSchema, StoreError};
use crate::codec::ValueCodec;
use crate::containers::btree::PageBuffer;
use crate::formats::redb::described::layout::RECORDS_MAX;
use crate::formats::redb::described::reading::Reading;
use crate::formats::redb::described::recorded::table_names;
use crate::formats::redb::page_reader::Pages;
use crate::formats::redb::schema::AssignedTables;
use crate::formats::redb::search::several_logs;
use crate::formats::redb::tables::{LOG_PAGE_NAME, Table};
use crate::formats::redb::words::{Topic, Words, boundary_of};
use examine::examine;
use gather::{RecordRow, gather};
use logs::{Candidate, add_tables_of_groups, candidates_in, name_only_group};
use raftlog_model::{GroupId, SharedSort};
use score::Scored;

pub use raft_rs::unlisted_records;
pub use unread::{Lacks, place_of_purge_mark, places_of_vote, unread_by};
pub use vote::USUAL_ID_MAX;

/// How many candidates are examined. Those with the likeliest names come first.
const CANDIDATES_MAX: usize = 12;

/// What is known before the search.
#[derive(Clone, Default)]
pub struct Hint {
    /// The tables of the log, if the user has named them or the caller has identified them. Only
    /// these tables are examined, and they need no proof that they are a Raft log.
    pub logs: Option<Names>,
    /// The encoding of the entries, if the user has named it.
    pub codec: Option<ValueCodec>,
}

impl Hint {
    /// The hint for a log that the codec search has found.
    pub fn of(assigned: &AssignedTables) -> Hint {
        let mut logs = assigned.layout.logs.names.clone();
        // The default schema has names for groups that most files lack.
        if assigned.groups.keys().eq([&GroupId::Unnamed]) {
            logs.around = None;
        }
        Hint { logs: Some(logs), codec: None }
    }

    /// The hint that names the table with a HardState of raft-rs, if no other table may be the log.
    pub fn of_hard_state(pages: &Pages, tables: &[Table]) -> Result<Option<Hint>, StoreError> {
        let rows = gather(pages, tables)?;
        let Some(row) = rows.iter().find(|row| row.is_hard_state_of_raft_rs()) else {
            return Ok(None);
        };
        let is_only_place =
            possible_logs(pages, tables)?.iter().all(|name| *name == row.table.name);
        Ok(is_only_place.then(|| Hint { logs: Some(table_names(&row.table.name)), codec: None }))
    }

    /// The hint for a file in which the codec search has failed with `error`. `None` if the layout
    /// search must not run, because the error is final or the `given` options rule out a layout.
    pub fn after(error: &StoreError, tables: &[Table], given: &RedbSchema) -> Option<Hint> {
        let may_have_layout = match error {
            // The tables may have types of the program's own around the encoding that the user has named.
            StoreError::NotFound { .. } => given.codec != Some(ValueCodec::Raw),
            StoreError::Unsupported { .. } => given.codec.is_none(),
            _ => false,
        };
        let exists = |name: &String| {
            tables.iter().any(|table| Names::of_pattern(name).group(&table.name).is_some())
        };
        if !may_have_layout || given.has_schema() || !given.conf_table.iter().all(exists) {
            return None;
        }
        let logs = given.group_pattern.as_deref().or(given.logs_table.as_deref());
        Some(Hint { logs: logs.map(Names::of_pattern), codec: given.codec })
    }
}

/// Finds the layout of the log in a file. `None` if no candidate qualifies as a Raft log.
///
/// # Errors
/// `Ambiguous` if another table rivals the best candidate.
pub fn find(pages: &Pages, tables: &[Table], hint: &Hint) -> Result<Option<Reading>, StoreError> {
    let rows = gather(pages, tables)?;
    if hint.logs.is_none() && !suggests_raft(tables, &rows) {
        return Ok(None);
    }
    let mut found = ranked(pages, tables, &rows, hint)?;
    if hint.logs.is_none() {
        found.retain(|scored| scored.signs.prove_log());
    }
    let mut found = found.into_iter();
    let Some(mut best) = found.next() else { return Ok(None) };
    if let Some(rival) = found.find(|other| best.is_rivalled_by(other)) {
        let both =
            tables.iter().filter(|table| [best.table(), rival.table()].contains(&&table.name));
        return Err(several_logs(pages, both.map(Table::describe).collect()));
    }
    purge_marks::confirm(pages, tables, &mut best.reading, &best.mark_readings)?;
    Ok(Some(best.reading))
}

/// Whether a row may be a vote, or the name of a table says "Raft" or "log".
fn suggests_raft(tables: &[Table], rows: &[RecordRow<'_>]) -> bool {
    let mut names = tables.iter().map(|table| Words::of(table.name.as_bytes()));
    rows.iter().any(|row| row.is_named_for_vote() || row.is_unexplained())
        || names.any(|name| name.says_raft() || name.says_log())
}

/// The layout of each candidate, the highest score first, whether or not it is proven to be a log.
fn ranked(
    pages: &Pages,
    tables: &[Table],
    rows: &[RecordRow<'_>],
    hint: &Hint,
) -> Result<Vec<Scored>, StoreError> {
    let mut found = Vec::new();
    for candidate in candidates(pages, tables, rows, hint)? {
        let Some(mut scored) = examine(pages, tables, &candidate, rows, hint.codec, &[])? else {
            continue;
        };
        // The skipped rows will be reported as damaged. A guess must not cause such a report, so the
        // second layout is only used if its terms are certain.
        if !scored.outliers.is_empty()
            && let Some(second) =
                examine(pages, tables, &candidate, rows, hint.codec, &scored.outliers)?
            && second.has_certain_terms()
        {
            scored = second;
        }
        found.push(scored);
    }
    found.order_by_key(|scored| Reverse(scored.signs.score()));
    Ok(found)
}

/// The candidates to examine: first those whose names say "log", then those whose names say "Raft".
fn candidates(
    pages: &Pages,
    tables: &[Table],
    rows: &[RecordRow<'_>],
    hint: &Hint,
) -> Result<Vec<Candidate>, StoreError> {
    let votes = rows.iter().filter(|row| row.is_named_for_vote()).take(RECORDS_MAX);
    let tables_with_vote = Vec::from_iter(votes.map(|row| &row.table.name));
    let buffer = PageBuffer::default();
    let mut found = Vec::new();
    for table in tables {
        let may_be_log = match &hint.logs {
            Some(names) => names.group(&table.name).is_some(),
            None => !is_one_record(table),
        };
        if may_be_log && !table.definition.is_multimap {
            // A table with a vote may hold everything, and then the log may be in its middle.
            let reads_all = tables_with_vote.contains(&&table.name);
            found.extend(candidates_in(pages, table, reads_all, &buffer)?);
        }
    }
    add_tables_of_groups(&mut found);
    if let Some(names) = &hint.logs {
        name_only_group(&mut found, names);
    }
    // An empty table does not show that its keys begin with a group, but a vote for each group does.
    if rows.iter().any(RecordRow::is_one_of_many_votes) {
        for candidate in &mut found {
            if candidate.is_guess && candidate.key == "{index:u64be}" {
                candidate.key.insert_str(0, "{group:u64be}");
            }
        }
    }
    found.order_by_key(|candidate| Reverse(candidate.names()));
    found.truncate(CANDIDATES_MAX);
    Ok(found)
}

/// Whether the name and the size of a table show that it holds a single record, such as a vote, a
/// commit index or a purge mark. With an unmistakable name, it may hold that record for any number of
/// groups. Both searches skip such a table when they look through all tables for the log, except for
/// the codec search with a codec that the user has named.
pub fn is_one_record(table: &Table) -> bool {
    let words = Words::of(table.name.as_bytes());
    let is_record =
        |topic: Topic| topic.is_term_or_vote() || matches!(topic, Topic::Commit | Topic::Purge);
    let is_unmistakable = words.topic() == Some(Topic::HardState)
        || words.names_conf_state()
        || boundary_of(table.name.as_bytes()) == Some(Topic::Purge);
    let is_small_record = table.definition.rows <= 2 && words.topic().is_some_and(is_record);
    // A name such as `raft_log_end` has the word for a log too.
    let is_end_of_log = table.definition.rows == 1 && words.says_log() && words.says_end();
    is_end_of_log || !words.says_log() && (is_unmistakable || is_small_record)
}

/// The tables to suggest for `--redb-logs-table`, the likeliest first. They need not be proven logs.
pub fn possible_logs(pages: &Pages, tables: &[Table]) -> Result<Vec<String>, StoreError> {
    let rows = gather(pages, tables)?;
    let named_logs = tables.iter().filter(|table| Words::of(table.name.as_bytes()).says_log());
    let mut names = Vec::new();
    // A log whose root page is damaged shows no keys, so it is not among the candidates.
    for table in named_logs.clone() {
        if let Some(root) = table.root()
            && pages.read_node(root, &table.shape(LOG_PAGE_NAME)).is_err()
        {
            names.push(&table.name);
        }
    }
    let mut found = ranked(pages, tables, &rows, &Hint::default())?;
    found.order_by_key(|scored| !scored.signs.prove_log());
    let may_be_empty = may_have_empty_log(&rows);
    for scored in &found {
        if scored.signs.has_entries || may_be_empty && scored.signs.says_log {
            names.push(scored.table());
        }
    }
    if names.is_empty() {
        names.extend(named_logs.filter(|table| table.definition.rows > 0).map(|table| &table.name));
    }
    // An empty log may be in the table of its records.
    if names.is_empty() && may_be_empty {
        names.extend(
            found.iter().filter(|scored| !scored.signs.is_only_for_entries).map(Scored::table),
        );
    }
    // Remove duplicates, and patterns that stand for several tables.
    let mut seen = BTreeSet::new();
    names.retain(|name| seen.insert(*name) && tables.iter().any(|table| table.name == **name));
    Ok(names.into_iter().cloned().collect())
}

/// Whether the file may have a vote, and no single row that may hold all the entries.
fn may_have_empty_log(rows: &[RecordRow<'_>]) -> bool {
    let has_entries_in_row = rows.iter().any(|row| {
        row.topic.is_none() && Words::of(row.name.as_bytes()).says_log() && !row.is_blank()
    });
    !has_entries_in_row
        && rows
            .iter()
            .any(|row| row.is_unexplained() || row.is_named_for_vote() && !row.may_be_data())
}
