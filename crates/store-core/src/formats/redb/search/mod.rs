//! Finds the Raft log among the tables of a redb file. Every command that opens a file uses it.
//!
//! A log has *entries*, and *records* such as the current term, the vote and the *purge mark*, which
//! identifies the last entry that was removed. A file can hold several logs, called *groups*. There are
//! two searches:
//!
//! - The *codec search* (`named`) decodes rows with the *named codecs*, the encodings that raftlog
//!   knows. It is quick, and a codec understands whole entries.
//! - The *layout search* (`described::find`) needs no known encoding. It derives a *layout*, which only
//!   says where index, term, vote and similar numbers are. Parts of a layout may be guesses.
//!
//! [`search`] combines them:
//!
//! 1. If the options contain a layout, or the tables that a FastLog has recorded (`recorded`), neither
//!    search runs. Other options narrow the searches.
//! 2. Otherwise the codec search runs first.
//! 3. If it finds no log, or refuses one as unsupported, the layout search is the fallback, unless the
//!    options rule that out ([`Hint::after`]). If the layout search finds no log either, the error of the
//!    codec search is returned. After any other error of the codec search, such as two logs in one file,
//!    the layout search does not run.
//! 4. If it finds a log, `rank` rates how well the codec reads the vote, the purge mark and the commit
//!    index. If the codec has the best rank, the search ends. `rank` says when the user's choice of a
//!    codec is enough for that.
//! 5. Otherwise the layout search runs as a challenger, on the log tables that the codec search has
//!    found. The layout wins only if it has the same groups and a strictly higher rank.

mod group_tables;
mod groups;
mod named;
mod names;
mod projects;
mod rank;
mod recorded;
mod records;
mod sample;
mod unknown;

pub use groups::{GROUPS_MAX, split_groups, too_many_groups};
pub use named::search_named;
pub(super) use names::common_pattern;
pub use recorded::{assign, recorded_tables};
pub use records::has_vote;
pub use sample::{as_log, is_log};
pub(super) use unknown::refuse_unknown_records;

use crate::api::{Choice, Entries, RedbSchema, StoreError, Unread};
use crate::containers::btree::PageBuffer;
use crate::formats::redb::described::{ConfirmedLayout, DescribedLog, Hint, Reading};
use crate::formats::redb::entries::{EntryWalk, bounds};
use crate::formats::redb::page_reader::Pages;
use crate::formats::redb::schema::{AssignedTables, GroupTables};
use crate::formats::redb::stable;
use crate::formats::redb::tables::Table;
use crate::formats::redb::words::Words;
use raftlog_model::{Finding, GroupId, IndexRange, LogState};
use rank::NamedCandidate;

/// The log of a file.
pub enum Log {
    /// A log that a named codec reads: its tables, and the parts that the codec cannot decode.
    Named(Box<AssignedTables>, Unread),
    /// A log whose rows are not decoded. A layout gives the positions of index, term and vote.
    Described(Box<DescribedLog>),
}

impl Log {
    pub fn named(assigned: AssignedTables) -> Log {
        Log::Named(Box::new(assigned), Unread::default())
    }

    pub fn described(pages: &Pages, tables: &[Table], reading: Reading) -> Result<Log, StoreError> {
        Ok(Log::Described(Box::new(DescribedLog::open(pages, tables, reading)?)))
    }

    /// Names and row counts of what belongs to no log.
    pub fn other_contents(&self) -> Vec<(String, u64)> {
        match self {
            Log::Named(assigned, _) => assigned.other_contents(),
            Log::Described(log) => log.found().others.clone(),
        }
    }

    pub fn groups(&self) -> Vec<GroupId> {
        match self {
            Log::Named(assigned, _) => assigned.groups.keys().cloned().collect(),
            Log::Described(log) => log.found().groups.keys().cloned().collect(),
        }
    }

    /// The entries of a group. `None` if there is no such group.
    pub fn entries<'l>(
        &'l self,
        pages: &'l Pages,
        group: &GroupId,
        range: IndexRange,
    ) -> Option<Entries<'l>> {
        Some(match self {
            Log::Described(log) => log.entries(pages, log.found().groups.get(group)?, range),
            Log::Named(assigned, _) => Box::new(EntryWalk::new(
                pages,
                assigned.groups.get(group)?.log.as_ref(),
                group,
                range,
            )),
        })
    }

    pub fn unread(&self) -> Unread {
        match self {
            Log::Named(_, unread) => unread.clone(),
            Log::Described(log) => log.unread(),
        }
    }

    /// Whether the layout is a guess, or does not fit.
    pub fn has_doubts(&self) -> bool {
        matches!(self, Log::Described(log) if log.has_doubts())
    }
}

/// Finds the log among `tables`, unless `given` already determines how to read it.
///
/// # Errors
/// Those of [`search_named`], `Ambiguous` if the layout search finds two logs as the fallback, and
/// `Refused` for a layout that does not fit this file.
pub fn search(pages: &Pages, tables: &[Table], given: &RedbSchema) -> Result<Log, StoreError> {
    if let Some(reading) = Reading::in_schema(given) {
        return Log::described(pages, tables, reading);
    }
    if let Some((schema, table_layout)) = recorded::in_schema(given) {
        let (assigned, others) = assign(pages, tables, schema, table_layout)?;
        return Ok(Log::named(AssignedTables { others, ..assigned }));
    }
    match search_named(pages, tables, given) {
        Ok(assigned) => better_of_codec_and_layout(pages, tables, assigned, given),
        Err(error) => {
            let Some(hint) = Hint::after(&error, tables, given) else { return Err(error) };
            DescribedLog::find(pages, tables, &hint)?
                .map(|log| Log::Described(Box::new(log)))
                .ok_or(error)
        }
    }
}

/// Returns the log that the codec search has found, unless a layout reads its records better.
fn better_of_codec_and_layout(
    pages: &Pages,
    tables: &[Table],
    assigned: AssignedTables,
    given: &RedbSchema,
) -> Result<Log, StoreError> {
    let named = NamedCandidate::new(pages, tables, assigned, given)?;
    if named.is_unbeatable() {
        return Ok(named.into_log());
    }
    match DescribedLog::find(pages, tables, &Hint::of(&named.assigned)) {
        Ok(Some(log)) if named.loses_to(&log) => Ok(Log::Described(Box::new(log))),
        Err(error @ StoreError::Io(_)) => Err(error),
        // The codec can read the log, so it does not matter if the layout search fails.
        Ok(_) | Err(_) => Ok(named.into_log()),
    }
}

/// Like [`search`], for a single file that is expected to hold a log. It also accepts two kinds of
/// empty log for which `search` fails:
///
/// - The user's layout is refused, because the node has deleted the tables of all its groups.
/// - Without options no log is found, but the only table that may be a log has a HardState of raft-rs.
///   This log is accepted only as a layout with doubts. In a file next to another log, the HardState
///   would prove nothing, because that file may contain only the records of the other log.
pub fn search_alone(
    pages: &Pages,
    tables: &[Table],
    given: &RedbSchema,
) -> Result<Log, StoreError> {
    let found = search(pages, tables, given);
    if matches!(found, Err(StoreError::Refused { .. }))
        && let Some(log) = log_without_groups(pages, tables, given)?
    {
        return Ok(log);
    }
    if !matches!(found, Err(StoreError::NotFound { .. })) || *given != RedbSchema::default() {
        return found;
    }
    let Some(hint) = Hint::of_hard_state(pages, tables)? else { return found };
    match DescribedLog::find(pages, tables, &hint)? {
        Some(log) if log.has_doubts() => Ok(Log::Described(Box::new(log))),
        _ => found,
    }
}

/// The empty log of a node that has deleted the tables of each group. The operator's layout then supplies
/// their types. `None` if the file may have a log that this layout misses.
fn log_without_groups(
    pages: &Pages,
    tables: &[Table],
    given: &RedbSchema,
) -> Result<Option<Log>, StoreError> {
    if ConfirmedLayout::is_in(given) || !lacks_entries(tables) {
        return Ok(None);
    }
    let Some(reading) = Reading::in_schema(given).and_then(Reading::before_first_group) else {
        return Ok(None);
    };
    match search_alone(pages, tables, &RedbSchema::default()) {
        Err(StoreError::NotFound { .. }) => {}
        Err(error @ StoreError::Io(_)) => return Err(error),
        Ok(_) | Err(_) => return Ok(None),
    }
    let log = Log::described(pages, tables, reading)?;
    Ok((log.groups() == [GroupId::Unnamed]).then_some(log))
}

/// Whether no table that is named like a log has a row.
pub fn lacks_entries(tables: &[Table]) -> bool {
    let mut filled = tables.iter().filter(|table| table.definition.rows > 0);
    !filled.any(|table| Words::of(table.name.as_bytes()).names_entries())
}

/// The error for a file with logs that do not belong to one store. `candidates` describes them.
pub(super) fn several_logs(pages: &Pages, candidates: Vec<String>) -> StoreError {
    let what = "more than one table holds a Raft log; choose one with --redb-logs-table, or use \
                --redb-group-pattern if each table is a group";
    let path = pages.path().to_path_buf();
    StoreError::Ambiguous { path, what: what.to_owned(), candidates, by: Choice::Table }
}

/// The state of a group in a named encoding, without its note, and the faults of its records.
pub fn state_of(
    pages: &Pages,
    assigned: &AssignedTables,
    group: &GroupId,
    tables: &GroupTables,
) -> Result<(LogState, Vec<Finding>), StoreError> {
    let schema = assigned.schema;
    let codec = schema.codec;
    let buffer = PageBuffer::default();
    let (stable, faults) = stable::read(pages, &tables.record_tables, (group, codec), buffer)?;
    let mut state = LogState {
        stable,
        bounds: bounds(pages, tables.log.as_ref())?,
        schema: Some(schema.name().to_owned()),
        ..LogState::default()
    };
    stable::interpret(&mut state, codec, &assigned.layout.confs);
    Ok((state, faults))
}
