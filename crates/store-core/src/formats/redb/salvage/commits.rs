//! Finds the surviving commits of a damaged redb file, and the log's tables in them. A commit is a
//! finished database transaction. Each commit has its own table list.

use std::cmp::Reverse;
use std::collections::BTreeSet;

use crate::api::{RedbSchema, StoreError};
use crate::containers::btree::PageBuffer;
use crate::formats::redb::commit::first_damage;
use crate::formats::redb::format::{Geometry, Header, Slot};
use crate::formats::redb::layout::Layout;
use crate::formats::redb::page::unproven_leaf;
use crate::formats::redb::page_reader::{Pages, Visit};
use crate::formats::redb::salvage::names::{complete_tables, layout_by_contents};
use crate::formats::redb::salvage::reachable::runs_in;
use crate::formats::redb::salvage::unlisted_logs::{LogForm, find_logs};
use crate::formats::redb::salvage::unlisted_tables::{
    UnlistedTables, best_versions, listed_tables,
};
use crate::formats::redb::schema::AssignedTables;
use crate::formats::redb::search::{refuse_unknown_records, search_named, split_groups};
use crate::formats::redb::stable;
use crate::formats::redb::tables::{LOG_PAGE_NAME, TABLE_TREE, Table, read_tables, tables_in};
use raftlog_model::{Code, Finding, GroupId, LogIndex};

/// Read limit for finding the newest version of each table, as a multiple of the file size. The
/// limit applies separately to log tables and record tables (term, vote and similar values). It is
/// needed because each version is read on its own, although versions share most of their pages.
const READS_MAX: u64 = 16;

pub struct FoundTables {
    /// The tables in which the log was found. They determine the schema and layout of this file.
    pub assigned: AssignedTables,
    /// The readable tables of the newest commit.
    pub newest: AssignedTables,
    /// The tables of an older commit.
    pub older: AssignedTables,
    /// Damage in the newest table list.
    pub faults: Vec<Finding>,
    /// Groups that were renamed because their original names are lost.
    pub renamed_groups: BTreeSet<GroupId>,
    /// The surviving subtrees of a log table whose root page is damaged. Only filled in if the file
    /// holds a single log.
    pub surviving_subtrees: Vec<Table>,
    /// Whether the newest commit certainly uses the `surviving_subtrees`. This is known for a file
    /// that was closed, because such a file records the pages that are in use.
    pub are_subtrees_in_use: bool,
    /// How many of the newest commit's tables were not found, or were found only in an older
    /// version.
    pub missing: u64,
}

impl FoundTables {
    /// Whether all tables of the newest commit were found under their own names.
    pub fn is_complete(&self) -> bool {
        self.missing == 0 && self.renamed_groups.is_empty()
    }
}

/// The header has two slots, each of which describes one commit. Returns the slots that are sound,
/// the newest first.
pub fn commits(header: &Header) -> Vec<Slot> {
    let mut commits: Vec<Slot> = header.slots.into_iter().filter(Slot::is_readable).collect();
    commits.sort_by_key(|slot| Reverse(slot.transaction));
    commits
}

/// Finds the tables of the log. Searches the commit `newest`, then the `previous` one, then older
/// commits that no slot refers to. Fails with a `Fault` if the damage has left no table. It can
/// also fail with any error that the search for the log in a sound file can cause.
pub fn find_tables(
    pages: &Pages,
    newest: &Slot,
    previous: Option<&Slot>,
    given: &RedbSchema,
) -> Result<FoundTables, StoreError> {
    let (mut tables, faults) = read_tables(pages, newest.user)?;
    let unlisted = match faults.is_empty() {
        true => None,
        false => Some(UnlistedTables::read(pages, newest, &faults)?),
    };
    if let Some(unlisted) = &unlisted {
        tables.extend(unlisted.find_current(&tables)?);
    }
    let mut older = match previous {
        Some(slot) => read_tables(pages, slot.user)?.0,
        None => Vec::new(),
    };
    // `log` has the schema and layout of the file, and `own` has the tables of the newest commit.
    let (mut log, mut own) = match find_log(pages, &tables, given)? {
        Ok(log) => (log.clone(), log),
        Err(error) => {
            let mut log = find_older_log(pages, (&tables, &faults), &mut older, given)?;
            if log.is_none()
                && let Some(unlisted) = &unlisted
            {
                log = layout_by_contents(unlisted, given)?;
            }
            let Some(log) = log else {
                return Err(no_log_error(pages, newest, (tables, faults), error)?);
            };
            let own = assign_like(pages, &log, &tables)?;
            (log, own)
        }
    };
    let Some(unlisted) = unlisted else {
        let (parts, are_parts_in_use) = find_surviving_subtrees(pages, newest, &own, &tables)?;
        add_unassigned(&mut own, &tables);
        return Ok(FoundTables {
            older: assign_like(pages, &log, &older)?,
            assigned: log,
            newest: own,
            faults,
            renamed_groups: BTreeSet::new(),
            surviving_subtrees: parts,
            are_subtrees_in_use: are_parts_in_use,
            missing: 0,
        });
    };
    let table_count = newest.user.map_or(0, |root| root.length);
    if (tables.len() as u64) < table_count {
        let known: Vec<Table> = tables.iter().chain(&older).cloned().collect();
        older.extend(newest_versions(pages, &log, &unlisted.listed_tables, &known)?);
    }
    let completed = complete_tables(&unlisted, (tables, older), &log, table_count)?;
    log.layout = completed.layout;
    let mut own = assign_like(pages, &log, &completed.newest)?;
    add_unassigned(&mut own, &completed.newest);
    Ok(FoundTables {
        newest: own,
        older: assign_like(pages, &log, &completed.older)?,
        assigned: log,
        faults,
        renamed_groups: completed.renamed_groups,
        surviving_subtrees: completed.parts,
        are_subtrees_in_use: unlisted.in_use.is_some(),
        missing: table_count.saturating_sub(completed.newest.len() as u64),
    })
}

/// A table that the groups share belongs to none of them if no key can be read. It then counts among
/// the other tables, which are copied or named as lost.
fn add_unassigned(assigned: &mut AssignedTables, tables: &[Table]) {
    let known = assigned.tables().chain(&assigned.others).chain(&assigned.wrong_types);
    let known: BTreeSet<String> = known.map(|table| table.name.clone()).collect();
    let is_unassigned = |table: &&Table| table.definition.rows > 0 && !known.contains(&table.name);
    assigned.others.extend(tables.iter().filter(is_unassigned).cloned());
}

/// The error for a commit with these `tables` in which no log was found. If damage hides the log,
/// the file is reported as damaged, not as the database of another program.
fn no_log_error(
    pages: &Pages,
    newest: &Slot,
    (tables, faults): (Vec<Table>, Vec<Finding>),
    error: StoreError,
) -> Result<StoreError, StoreError> {
    let damage = match faults.into_iter().next() {
        Some(fault) => Some(Box::new(fault)),
        None => first_damage(pages, newest)?,
    };
    Ok(match (damage, error) {
        (Some(fault), StoreError::NotFound { seen, .. }) if !tables.is_empty() => {
            StoreError::Hidden { fault, seen }
        }
        (Some(fault), _) => StoreError::Fault(fault),
        (None, error) => error,
    })
}

/// If the file holds a single log and its root page is damaged, finds the surviving subtrees. Also
/// returns whether the newest commit is known to use them.
fn find_surviving_subtrees(
    pages: &Pages,
    newest: &Slot,
    own: &AssignedTables,
    tables: &[Table],
) -> Result<(Vec<Table>, bool), StoreError> {
    let mut all = own.logs();
    let (Some((_, log)), None) = (all.next(), all.next()) else { return Ok(Default::default()) };
    let first = log.walk(pages).step().transpose()?;
    if log.group_number.is_some() || !matches!(first, Some(Visit::Damaged(_))) {
        return Ok(Default::default());
    }
    let unlisted = UnlistedTables::read(pages, newest, &[])?;
    let (found, _) = find_logs(&unlisted, tables, vec![LogForm::of(own)])?;
    Ok((found.into_iter().map(|part| part.table).collect(), unlisted.in_use.is_some()))
}

/// Finds the log among `tables`. The inner error explains why no log was found, which may be due to
/// damage.
fn find_log(
    pages: &Pages,
    tables: &[Table],
    given: &RedbSchema,
) -> Result<Result<AssignedTables, StoreError>, StoreError> {
    // Without its vote and its purge mark, a repair cannot tell what a log has lost.
    let found = search_named(pages, tables, given);
    match found.and_then(|log| refuse_unknown_records(pages, &log).map(|()| log)) {
        Err(error @ (StoreError::Io(_) | StoreError::Ambiguous { .. })) => Err(error),
        // An older commit may decode, but it is a shorter log.
        Err(error @ StoreError::Unsupported { .. }) => Err(error),
        found => Ok(found),
    }
}

/// Assigns roles to `tables`, using the schema and layout already detected for `like`.
fn assign_like(
    pages: &Pages,
    like: &AssignedTables,
    tables: &[Table],
) -> Result<AssignedTables, StoreError> {
    let mut assigned = AssignedTables::new(like.schema, like.layout.clone(), tables);
    if assigned.has_shared_tables() {
        split_groups(pages, &mut assigned, &PageBuffer::default())?;
    }
    Ok(assigned)
}

/// Whether the root page of a table is damaged. `buffer` limits how much is read.
fn has_damaged_root(pages: &Pages, table: &Table, buffer: PageBuffer) -> Result<bool, StoreError> {
    let root = table.walk(pages, LOG_PAGE_NAME).with_buffer(buffer).step().transpose()?;
    Ok(matches!(root, Some(Visit::Damaged(_))))
}

/// Finds a log that damage may hide in the newest commit, which has these `tables` and `faults`.
/// First searches `older`, the previous commit's tables. Then searches every table list in the
/// file, including the unreachable copies that copy-on-write leaves behind. If that second search
/// succeeds, `older` is set to the newest version of each table.
fn find_older_log(
    pages: &Pages,
    (tables, faults): (&[Table], &[Finding]),
    older: &mut Vec<Table>,
    given: &RedbSchema,
) -> Result<Option<AssignedTables>, StoreError> {
    if let Ok(log) = find_log(pages, older, given)? {
        return Ok(Some(log));
    }
    older.clear();
    let mut is_damaged = !faults.is_empty();
    for table in tables {
        is_damaged = is_damaged || has_damaged_root(pages, table, PageBuffer::default())?;
    }
    if !is_damaged {
        return Ok(None);
    }
    let all = listed_tables(pages, &[])?;
    // Damaged lists may have wrong names, so they are only searched if the sound lists have no log.
    for listed in [&listed_tables(pages, faults)?, &all] {
        // The longest readable version of a table is the best sample for finding its role.
        let buffer = PageBuffer::with_read_budget(READS_MAX);
        let longest = best_versions(listed, &[], |table| {
            Ok((!has_damaged_root(pages, table, buffer.clone())?, table.definition.rows))
        })?;
        match find_log(pages, &longest, given) {
            Ok(Ok(log)) => {
                *older = newest_versions(pages, &log, &all, &[])?;
                return assign_like(pages, &log, older).map(Some);
            }
            Ok(Err(_)) | Err(StoreError::Ambiguous { .. }) => {}
            Err(error) => return Err(error),
        }
    }
    Ok(None)
}

/// The newest version of each table that is `listed` and not `known`. `like` provides the schema
/// and layout.
fn newest_versions(
    pages: &Pages,
    like: &AssignedTables,
    listed: &[Table],
    known: &[Table],
) -> Result<Vec<Table>, StoreError> {
    let buffer = PageBuffer::with_read_budget(READS_MAX);
    // Log tables get a separate read limit. Otherwise, logs with large entries could use up the
    // limit before the newest vote is found.
    let log_buffer = PageBuffer::with_read_budget(READS_MAX);
    best_versions(listed, known, |table| {
        let mut assigned =
            AssignedTables::new(like.schema, like.layout.clone(), std::slice::from_ref(table));
        if assigned.has_shared_tables() {
            split_groups(pages, &mut assigned, &log_buffer)?;
        }
        // These values never decrease over a node's lifetime, so the version of a table with the
        // highest values is the newest. Each value is summed over all groups.
        let (mut last_terms, mut last_indexes, mut vote_terms, mut purged) =
            (0u64, 0u64, 0u64, 0u64);
        let (codec, record_tables) = (assigned.schema.codec, &assigned.layout.confs);
        for (group, tables) in &assigned.groups {
            let (stable, _) =
                stable::read(pages, &tables.record_tables, (group, codec), buffer.clone())?;
            let state = stable::state_of_keys(stable, codec, record_tables);
            vote_terms = vote_terms.saturating_add(state.hard.term.unwrap_or_default().0);
            purged = purged.saturating_add(state.compacted.map_or(0, |last| last.index.0));
            let Some(log) = &tables.log else { continue };
            let end = log.key.entry_key(log.group_number, LogIndex(u64::MAX));
            let walk = log.walk(pages).with_buffer(log_buffer.clone());
            let walk = walk.starting_at(&end).backwards();
            if let Some(last) = walk.find_leaf(|leaf| runs_in(leaf, log).pop())? {
                last_terms = last_terms.saturating_add(last.term.0);
                last_indexes = last_indexes.saturating_add(last.range.last().0);
            }
        }
        // Of two logs with the same last entry, the one with fewer rows was purged later.
        let rows = assigned.logs().next().map(|_| Reverse(table.definition.rows));
        Ok((last_terms, last_indexes, vote_terms, purged, rows))
    })
}

/// Finds the format of a file that has no sound commit slot. The format matters, because a program
/// for one format cannot open files in the other. redb 3 and newer write only format 3, but redb 2
/// can write format 2 or format 3. In a file from redb 2, the tables for freed pages show the
/// format: they have rows in format 3, and stay empty in format 2.
pub fn find_format(pages: &Pages) -> Result<u8, StoreError> {
    let mut version = if pages.geometry == Geometry::OF_REDB_2 { 2 } else { 3 };
    pages.for_each_page(|offset, page| {
        let shows_format_3 =
            |table: &Table| table.name.ends_with("_pages_unreachable") && table.definition.rows > 0;
        if version == 2 && tables_in_page(pages, page, offset).iter().any(shows_format_3) {
            version = 3;
        }
        Ok(())
    })?;
    Ok(version)
}

/// The tables that the rows of a page define. The result is empty unless every row defines a table.
/// No checksum is verified, so the page may still be damaged.
pub fn tables_in_page(pages: &Pages, page: &[u8], offset: u64) -> Vec<Table> {
    let leaf = unproven_leaf(page, offset, &TABLE_TREE);
    match leaf.map(|leaf| tables_in(&leaf, pages)) {
        Some((tables, faults)) if faults.is_empty() => tables,
        _ => Vec::new(),
    }
}

/// Every group of the newest commit, and of the previous commit if the table list is damaged.
pub fn groups(found: &FoundTables) -> BTreeSet<GroupId> {
    let older = (!found.faults.is_empty()).then_some(&found.older);
    let all = older.into_iter().chain([&found.assigned, &found.newest]);
    all.flat_map(|assigned| assigned.groups.keys().cloned()).collect()
}

/// The fault for tables that were not found (R119).
pub fn lost_tables_fault(count: u64) -> Finding {
    let found = match count {
        1 => "damage in the table list makes one table and its name unreadable".to_owned(),
        count => {
            format!("damage in the table list makes {count} tables and their names unreadable")
        }
    };
    Finding::note(Code::DAMAGED_DATABASE, found)
}

/// The fault for a group that was renamed because its original name is lost (R119).
pub fn lost_name_fault(group: &GroupId, layout: &Layout) -> Finding {
    let table = layout.logs.names.table(group).unwrap_or_default();
    let found =
        format!("the name of this log is lost; its table gets the name {}", table.escape_debug());
    Finding::note(Code::DAMAGED_DATABASE, found).in_group(group)
}
