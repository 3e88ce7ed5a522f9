//! Finds names for logs whose row in the table list is damaged.
//!
//! redb is copy-on-write, so older versions of the list may still be in the file. A nameless log
//! matches a table from an older list if both have the same command at the same index. If the match
//! is unique in both directions, the log takes that table's name. Otherwise the group name is lost,
//! and the log gets a new name, which is reported.

use std::collections::{BTreeMap, BTreeSet};

use crate::api::{Names, RedbSchema, StoreError};
use crate::codec::ValueCodec;
use crate::formats::redb::entries::{EntryWalk, bounds};
use crate::formats::redb::layout::{KeyForm, Layout, LogTables};
use crate::formats::redb::salvage::unlisted_logs::{
    LogForm, UnlistedLog, find_logs, find_vote_table,
};
use crate::formats::redb::salvage::unlisted_tables::UnlistedTables;
use crate::formats::redb::schema::{AssignedTables, GroupLog};
use crate::formats::redb::schemas;
use crate::formats::redb::search::as_log;
use crate::formats::redb::tables::Table;
use raftlog_model::{Entry, EntryKind, GroupId, IndexRange, LogIndex, SharedBytes, Term};

/// Limit on pairwise log comparisons. Logs that are still unmatched at the limit get new names.
/// A file with more than 1,000 lost names can reach the limit.
const COMPARISONS_MAX: usize = 1_000_000;

/// A file's tables, including the logs that are missing from its damaged table list.
pub struct CompletedTables {
    /// The layout, extended to cover any new table names.
    pub layout: Layout,
    /// Tables of the newest commit.
    pub newest: Vec<Table>,
    /// Tables that may belong to an older commit.
    pub older: Vec<Table>,
    /// Groups that were given a new name because the original was lost.
    pub renamed_groups: BTreeSet<GroupId>,
    /// Subtrees of the only log, if its root page is lost too.
    pub parts: Vec<Table>,
}

/// Finds the logs that appear in no table list, and adds them to the tables of the `newest` commit,
/// which had `table_count` tables. A log is added to the `older` tables instead if it has damaged
/// pages, or if the file does not record which pages this commit uses. Subtrees of a log without a
/// root page go to `parts`. `like` provides the schema and layout.
pub fn complete_tables(
    unlisted: &UnlistedTables<'_>,
    (newest, older): (Vec<Table>, Vec<Table>),
    like: &AssignedTables,
    table_count: u64,
) -> Result<CompletedTables, StoreError> {
    let (mut layout, form) = (like.layout.clone(), LogForm::of(like));
    // The record table holds the term and the vote, and `layout.confs` describes it. If this table
    // is lost, and only one known project uses this encoding, take the table's name from that
    // project.
    if let (true, Some(project)) =
        (layout.confs.is_empty(), schemas::identified_by_codec(form.codec))
    {
        layout.confs = project.layout.confs.clone();
    }
    let (renamed_groups, parts) = Default::default();
    let mut completed = CompletedTables { layout, newest, older, renamed_groups, parts };
    // If keys contain group numbers, all groups share one table, so no other log can be missing.
    if form.key == KeyForm::Pair && completed.has_log() {
        return Ok(completed);
    }
    let listed: Vec<Table> = completed.newest.iter().chain(&completed.older).cloned().collect();
    let (mut found, _) = find_logs(unlisted, &listed, vec![form])?;
    found.sort_by_key(|log| std::cmp::Reverse(log.table.definition.rows));
    if form.key == KeyForm::Pair {
        found.truncate(1);
    }
    let is_unnamed = completed.is_lost_log_unnamed();
    let is_only_log = found.len() == 1 && is_unnamed;
    // Whether the file records which pages the newest commit uses.
    let knows_used_pages = unlisted.in_use.is_some();
    let mut named_logs = NamedLogs { unlisted, form, compared: 0, logs: Vec::new() };
    if found.len() > 1 && is_unnamed {
        let has_one_log = like.schema.known && completed.layout.logs.names.around.is_none();
        let lost_tables = table_count.saturating_sub(completed.newest.len() as u64);
        // The found logs may be parts of one log that lost its root page. Assume so if the schema
        // allows only one log, or if the parts fit together and outnumber the missing tables.
        if has_one_log || found.len() as u64 > lost_tables && named_logs.are_parts(&found)? {
            completed.add_parts(found);
            // Without knowing which pages are in use, we might pick a stale record table that lacks
            // the latest vote.
            if knows_used_pages {
                completed.add_record_table(unlisted, form.codec)?;
            }
            return Ok(completed);
        }
    }
    let newest: BTreeSet<&str> = completed.newest.iter().map(|table| &*table.name).collect();
    let is_log = |table: &&Table| like.layout.logs.names.group(&table.name).is_some();
    for table in listed.iter().filter(is_log) {
        if !knows_used_pages || !newest.contains(&*table.name) {
            named_logs.add(table)?;
        }
    }
    if knows_used_pages {
        completed.add_logs(found, &mut named_logs, is_only_log)?;
        completed.add_record_table(unlisted, form.codec)?;
    } else {
        completed.add_uncertain(found, &mut named_logs, (is_only_log, table_count))?;
    }
    Ok(completed)
}

/// Determines the log layout of a file that has no table list left. Uses what the operator
/// specified, and infers the rest from the contents.
pub fn layout_by_contents(
    unlisted: &UnlistedTables<'_>,
    given: &RedbSchema,
) -> Result<Option<AssignedTables>, StoreError> {
    let (_, form) = find_logs(unlisted, &[], LogForm::all(given))?;
    let Some(LogForm { key, value, codec }) = form else { return Ok(None) };
    let named = given.schema.as_deref().and_then(schemas::named);
    let known = named.filter(|schema| schema.known && schema.codec == codec);
    let (schema, names) = match known.or_else(|| schemas::identified_by_codec(codec)) {
        Some(schema) => (schema, schema.layout.logs.names.clone()),
        None => (schemas::of_codec(codec), Names::one("log")),
    };
    let given = given.group_pattern.as_ref().or(given.logs_table.as_ref());
    let names = given.map_or(names, |pattern| Names::of_pattern(pattern));
    let layout = Layout { logs: LogTables { names, key, value }, ..schema.layout.clone() };
    Ok(Some(AssignedTables::new(schema, layout, &[])))
}

impl CompletedTables {
    /// Adds logs of the newest commit. A log takes the name of a log in `named_logs` if it matches
    /// only that name, and no other log matches the same name. Otherwise it gets a new name.
    fn add_logs(
        &mut self,
        logs: Vec<UnlistedLog>,
        named_logs: &mut NamedLogs<'_, '_>,
        is_only_log: bool,
    ) -> Result<(), StoreError> {
        // How many of the logs match each name.
        let mut match_counts: BTreeMap<String, usize> = BTreeMap::new();
        let mut with_names = Vec::new();
        for log in logs {
            let names = named_logs.names_of(&log.table)?;
            names.iter().for_each(|name| *match_counts.entry(name.clone()).or_default() += 1);
            with_names.push((log, names));
        }
        for (UnlistedLog { mut table, is_whole }, names) in with_names {
            let name = match names.as_slice() {
                [name] if match_counts.get(name) == Some(&1) => Some(name.clone()),
                _ => None,
            };
            table.name = name.unwrap_or_else(|| self.new_name(is_only_log));
            if is_whole { &mut self.newest } else { &mut self.older }.push(table);
        }
        Ok(())
    }

    /// Adds these logs as parts of one log whose root page is lost. Without that page, each page
    /// below it looks like the root of its own tree.
    fn add_parts(&mut self, logs: Vec<UnlistedLog>) {
        let name = self.new_name(true);
        self.parts.extend(logs.into_iter().map(|log| Table { name: name.clone(), ..log.table }));
        if self.older.iter().all(|table| table.name != name) {
            self.older.extend(self.parts.first().cloned());
        }
    }

    /// Adds the record table, which holds the term, the vote and other state. The table is added
    /// only if the file has a single log, because otherwise it is unknown to which log the table
    /// belongs.
    fn add_record_table(
        &mut self,
        unlisted: &UnlistedTables<'_>,
        codec: ValueCodec,
    ) -> Result<(), StoreError> {
        let is_log = |table: &&Table| self.layout.logs.names.group(&table.name).is_some();
        let logs: Vec<&Table> = self.newest.iter().filter(is_log).collect();
        let [records] = &*self.layout.confs else { return Ok(()) };
        let has_only_unnamed = match logs.as_slice() {
            [] => !self.parts.is_empty(),
            [log] => self.layout.logs.names.group(&log.name) == Some(GroupId::Unnamed),
            _ => false,
        };
        let name = records.names.bare.as_deref().filter(|_| has_only_unnamed);
        let Some(name) = name else { return Ok(()) };
        if self.newest.iter().all(|table| table.name != name)
            && let Some(table) = find_vote_table(unlisted, &self.newest, records, codec)?
        {
            let name = name.to_owned();
            self.newest.push(Table { name, ..table });
        }
        Ok(())
    }

    /// Adds logs that may belong to an older commit. Skips older versions of known logs, and stops
    /// adding once the recorded table count is reached.
    fn add_uncertain(
        &mut self,
        logs: Vec<UnlistedLog>,
        named_logs: &mut NamedLogs<'_, '_>,
        (is_only_log, table_count): (bool, u64),
    ) -> Result<(), StoreError> {
        for UnlistedLog { mut table, .. } in logs {
            if (self.names().len() as u64) < table_count && named_logs.names_of(&table)?.is_empty()
            {
                table.name = self.new_name(is_only_log);
                named_logs.add(&table)?;
                self.older.push(table);
            }
        }
        Ok(())
    }

    fn names(&self) -> BTreeSet<&str> {
        self.newest.iter().chain(&self.older).map(|table| &*table.name).collect()
    }

    fn has_log(&self) -> bool {
        let names = &self.layout.logs.names;
        self.names().into_iter().any(|name| names.group(name).is_some())
    }

    /// Whether a log whose name is lost can only belong to the unnamed group.
    fn is_lost_log_unnamed(&self) -> bool {
        let names = &self.layout.logs.names;
        let has_newest = self.newest.iter().any(|table| names.group(&table.name).is_some());
        !has_newest && (names.around.is_none() || !self.has_log())
    }

    /// Picks a table name for a nameless log: the usual name if it is the only log, otherwise the
    /// table name of a new group `lost-N`.
    fn new_name(&mut self, is_only_log: bool) -> String {
        let is_taken = |name: &str| self.names().contains(name);
        let is_bare_taken = self.layout.logs.names.bare.as_deref().is_some_and(is_taken);
        let names = &mut self.layout.logs.names;
        if let Some(bare) = names.bare.as_deref().filter(|_| is_only_log) {
            let bare = bare.to_owned();
            if !is_bare_taken {
                self.renamed_groups.insert(GroupId::Unnamed);
            }
            return bare;
        }
        if names.around.is_none() {
            // The new names follow a pattern, so that a later search finds these tables again and
            // an operator can refer to them.
            let before = format!("{}-", names.bare.as_deref().unwrap_or("log"));
            names.around = Some((before.into(), "".into()));
            // Keep the table name of the unnamed group only if a table with this name exists.
            names.bare = names.bare.take().filter(|_| is_bare_taken);
        }
        let (names, taken) = (&self.layout.logs.names, self.names());
        let new = (1u64..).map(|number| GroupId::named(&format!("lost-{number}")));
        let mut new = new.filter_map(|group| Some((names.table(&group)?, group)));
        let found = new.find(|(name, _)| !taken.contains(&**name));
        let (name, group) = found.unwrap_or_default();
        self.renamed_groups.insert(group);
        name
    }
}

/// The logs whose names are known. Nameless logs are compared against these.
struct NamedLogs<'u, 'p> {
    unlisted: &'u UnlistedTables<'p>,
    form: LogForm,
    /// Number of comparisons so far.
    compared: usize,
    /// Table name, log and last index of each log.
    logs: Vec<(String, GroupLog, LogIndex)>,
}

impl NamedLogs<'_, '_> {
    fn add(&mut self, table: &Table) -> Result<(), StoreError> {
        if let Some((log, range)) = self.log_and_range(table)? {
            self.logs.push((table.name.clone(), log, range.last()));
        }
        Ok(())
    }

    /// The log in a table and its first and last index. `None` if the table has no entries.
    fn log_and_range(&self, table: &Table) -> Result<Option<(GroupLog, IndexRange)>, StoreError> {
        let Some(log) = as_log(table, self.form.codec) else { return Ok(None) };
        let range = bounds(self.unlisted.pages, Some(&log))?;
        Ok(range.map(|range| (log, range)))
    }

    /// Whether these logs can be parts of one log: overlapping parts have the same entry at a
    /// shared index, and terms never decrease from one part to the next.
    fn are_parts(&self, logs: &[UnlistedLog]) -> Result<bool, StoreError> {
        let mut parts = Vec::new();
        for log in logs {
            parts.extend(self.log_and_range(&log.table)?);
        }
        parts.sort_by_key(|(_, range)| (range.first(), range.last()));
        for pair in parts.windows(2) {
            let [(log, range), (next_log, next_range)] = pair else { continue };
            let shared = range.intersection(*next_range).map(IndexRange::last);
            let last = self.entry(log, shared.unwrap_or(range.last()))?;
            let first = self.entry(next_log, shared.unwrap_or(next_range.first()))?;
            let fits = match shared {
                Some(_) => last == first,
                None => last.zip(first).is_none_or(|(last, first)| last.term <= first.term),
            };
            if !fits {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Names of the known logs that have the same command as `table` at their last common index.
    fn names_of(&mut self, table: &Table) -> Result<Vec<String>, StoreError> {
        let mut names = Vec::new();
        let Some((log, range)) = self.log_and_range(table)? else { return Ok(names) };
        let last = range.last();
        let last_command = self.command(&log, last)?;
        for (name, other, other_last) in &self.logs {
            self.compared += 1;
            if self.compared > COMPARISONS_MAX {
                return Ok(Vec::new());
            }
            let shared = last.min(*other_last);
            let command = match shared == last {
                true => last_command.clone(),
                false => self.command(&log, shared)?,
            };
            let is_same = command.is_some() && command == self.command(other, shared)?;
            if is_same && !names.contains(name) {
                names.push(name.clone());
            }
        }
        Ok(names)
    }

    /// Term and payload of the entry at an index, if it is a command. Entries of other kinds look
    /// alike in all logs.
    fn command(
        &self,
        log: &GroupLog,
        index: LogIndex,
    ) -> Result<Option<(Term, SharedBytes)>, StoreError> {
        let entry = self.entry(log, index)?.filter(|entry| entry.kind == EntryKind::Command);
        Ok(entry.and_then(|entry| Some((entry.term, entry.payload?))))
    }

    fn entry(&self, log: &GroupLog, index: LogIndex) -> Result<Option<Entry>, StoreError> {
        let (group, range) = (GroupId::Unnamed, IndexRange::single(index));
        match EntryWalk::new(self.unlisted.pages, Some(log), &group, range).next() {
            Some(Ok(found)) => Ok(Some(found.entry)),
            Some(Err(error @ StoreError::Io(_))) => Err(error),
            _ => Ok(None),
        }
    }
}
