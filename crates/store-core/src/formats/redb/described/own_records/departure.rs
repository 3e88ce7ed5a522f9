//! Shows a redb file as a log with own records, so that the usual steps of a conversion can copy it.
//!
//! 1. The index and the term of each entry must be certain. A log in a named encoding takes its terms from
//!    that encoding, and its rows from a layout.
//! 2. The tables of the log *stay* with it: those with its entries, and those that have or may have one of
//!    its records. The others stay too, unless the caller splits them off, or they cannot become keys.
//! 3. Every row of a table that stays becomes a key. No guess about a record matters for that.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::ControlFlow;
use std::path::Path;

use xxhash_rust::xxh3::Xxh3;

use super::OldFile;
use super::reading::as_read;
use super::rows::{IsEntry, Keys};
use crate::api::{
    BatchListener, Batches, Checked, Entries, Format, HeadPiece, HeadRuns, Heads, Level, Located,
    LogSource, Profile, Record, RecordScan, Space, Store, StoreError, StoreFile, batches_of,
};
use crate::formats::redb::RedbStore;
use crate::formats::redb::described::file_section::OTHER_TABLES_MAX;
use crate::formats::redb::described::find::Hint;
use crate::formats::redb::described::log::DescribedLog;
use crate::formats::redb::note::RedbNote;
use crate::formats::redb::other_tables::{RedbFile, Whereabouts};
use crate::formats::redb::schemas;
use crate::formats::redb::search::Log;
use crate::formats::redb::tables::Table;
use crate::formats::redb::types::TableTypes;
use raftlog_fastlog::format::{OWN_RECORDS_SCHEMA, TEXT_MAX, TablesRecord};
use raftlog_model::{Code, Finding, GroupId, IndexRange, LogState, Severity, StableMap};
use raftlog_vfs::Fs;

/// The most that a conversion stores in keys. They are all in memory, and each purge writes them again.
pub const KEY_BYTES_MAX: u64 = 4 << 20;
/// So many names of tables are enough to recognise the file that was split off.
const SPLIT_NAMES_MAX: usize = 8;

const WITHOUT_FLAG: &str = "convert this log without --own-records";

/// A redb log with every row that its FastLog will have.
pub struct Departure<'s> {
    source: &'s RedbStore,
    /// The layout that reads the rows of a log in a named encoding.
    beside_encoding: Option<Box<DescribedLog>>,
    state: LogState,
    /// The tables that do not stay with the log.
    others: Vec<Table>,
    /// Why they cannot stay, unless the caller splits them off.
    obstacle: Option<String>,
}

impl<'s> Departure<'s> {
    /// Reads the keys of `store`, which is at `path`. With `is_split`, only the tables of the log stay.
    ///
    /// # Errors
    /// `Refused` if the entries are uncertain, or the tables of the log cannot become keys. `Fault`, `Io`.
    pub fn read(
        store: &'s dyn Store,
        path: &Path,
        is_split: bool,
    ) -> Result<Departure<'s>, StoreError> {
        let refused = |what: &str, next_step: &str| StoreError::Refused {
            path: path.to_owned(),
            what: what.to_owned(),
            next_step: next_step.to_owned(),
        };
        let source = RedbStore::behind(store);
        let has_one_group = store.groups()? == [GroupId::Unnamed];
        let Some(source) = source.filter(|_| has_one_group) else {
            let what = "--own-records needs one redb file with a single log, whose tables and keys \
                name no group";
            let next_step = "if each log has a file of its own, give the path of one file at a time. \
                Otherwise convert this log without --own-records";
            return Err(refused(what, next_step));
        };
        let beside_encoding = match source.log() {
            Log::Described(_) => None,
            Log::Named(assigned, _) => {
                DescribedLog::find(source.pages(), source.tables(), &Hint::of(assigned))?
            }
        };
        let log = match source.log() {
            Log::Described(log) => Some(&**log),
            Log::Named(..) => beside_encoding.as_ref(),
        };
        let check_layout = "check the layout that `inspect --layout` prints against the application's \
            source, and pass it to --redb-layout";
        let log = certain_entries(source, log).map_err(|what| refused(&what, check_layout))?;

        let mut tables = Tables::of(source, log)?;
        let mut keys = Keys::with_room(KEY_BYTES_MAX);
        if let Some(why) = tables.add_keys(&tables.own, &mut keys)? {
            return Err(refused(
                &format!("the records of the log cannot become keys: {why}"),
                WITHOUT_FLAG,
            ));
        }
        let own_keys = keys.stable.clone();
        let mut obstacle = None;
        if !is_split {
            obstacle = tables.add_keys(&tables.others, &mut keys)?;
            if obstacle.is_none() {
                tables.own.append(&mut tables.others);
            }
        }
        let stable = if tables.others.is_empty() { keys.stable } else { own_keys };
        let state = tables.state(stable, is_split);
        let others = tables.others;
        let beside_encoding = beside_encoding.map(Box::new);
        Ok(Departure { source, beside_encoding, state, others, obstacle })
    }

    /// The names of the tables that do not stay with the log.
    pub fn other_tables(&self) -> BTreeSet<String> {
        self.others.iter().map(|table| table.name.clone()).collect()
    }

    /// The names of the tables that stay with the log.
    pub fn own_tables(&self) -> Vec<String> {
        RedbNote::read(&self.state.note)
            .own_records
            .unwrap_or_default()
            .tables
            .into_keys()
            .collect()
    }

    /// Why the other tables cannot stay, if they were meant to.
    pub fn obstacle(&self) -> Option<&str> {
        self.obstacle.as_deref()
    }
}

/// The `layout` of `source`, or why the index or the term of an entry is not certain.
fn certain_entries<'l>(
    source: &RedbStore,
    layout: Option<&'l DescribedLog>,
) -> Result<&'l DescribedLog, String> {
    let group = &GroupId::Unnamed;
    let bounds = |state: Option<LogState>| state.map(|state| state.bounds);
    let in_layout =
        |log: &DescribedLog| Some(log.state(log.found().groups.get(group)?, &RedbNote::default()));
    let has_same_rows =
        |log: &&DescribedLog| bounds(in_layout(log)) == bounds(source.state(group).ok());
    let Some(log) = layout.filter(has_same_rows) else {
        return Err("raftlog has found no layout for the rows of this log".to_owned());
    };
    let is_named = matches!(source.log(), Log::Named(..));
    let has_terms = source.profile().holds.terms;
    let has_rows = bounds(in_layout(log)).flatten().is_some();
    let needs_terms = has_rows && !(is_named && has_terms);
    if let Some(doubt) = log.doubt_about_entries(needs_terms) {
        return Err(format!("the index or the term of the entries is not certain: {doubt}"));
    }
    if has_rows && !has_terms {
        return Err("raftlog has not found the terms of the entries".to_owned());
    }
    Ok(log)
}

/// The tables of the file.
struct Tables<'t> {
    source: &'t RedbStore,
    log: &'t DescribedLog,
    /// Those that stay with the log.
    own: Vec<Table>,
    others: Vec<Table>,
}

impl<'t> Tables<'t> {
    fn of(source: &'t RedbStore, log: &'t DescribedLog) -> Result<Tables<'t>, StoreError> {
        let names = log.tables_of_log(source.pages(), source.tables())?;
        let all = source.tables().iter().cloned();
        let (own, others) = all.partition(|table| names.contains(&table.name));
        Ok(Tables { source, log, own, others })
    }

    /// Adds the rows of `tables` to `keys`, or returns why they cannot be keys.
    fn add_keys(&self, tables: &[Table], keys: &mut Keys) -> Result<Option<String>, StoreError> {
        if tables.len() > OTHER_TABLES_MAX {
            return Ok(Some(format!("the file has more than {OTHER_TABLES_MAX} such tables")));
        }
        let description = self.log.description();
        for table in tables {
            if self.log.has_only_entries(table) {
                continue;
            }
            // The rollback could not sort the keys that the application adds later.
            if table.definition.is_multimap || !TableTypes::of(table).key.parsed().has_known_order()
            {
                return Ok(Some(format!("only the application can sort the {}", table.describe())));
            }
            let is_entry: IsEntry = Box::new(description.without_records().has_row(table, false));
            if !keys.add(self.source.pages(), table, &is_entry)? {
                return Ok(Some(format!("their rows have more than {} MiB", KEY_BYTES_MAX >> 20)));
            }
        }
        let has_long_key = keys.stable.keys().any(|key| key.len() > TEXT_MAX);
        Ok(has_long_key.then(|| format!("a key is longer than {TEXT_MAX} bytes")))
    }

    /// The state of the FastLog with these `stable` keys.
    fn state(&self, stable: StableMap, is_split: bool) -> LogState {
        let tables = self.own.iter().map(|table| (table.name.clone(), TableTypes::of(table)));
        let mut tables = BTreeMap::from_iter(tables);
        let mut description = self.log.certain_description();
        // A node that has only voted may not have created this table yet.
        let of_entries = &description.layout.log.table;
        if let Some(types) = description.types.get(of_entries) {
            tables.entry(of_entries.clone()).or_insert_with(|| types.clone());
        }
        description.types = tables.clone();
        description.types.retain(|name, _| description.layout.has_table(name));
        let group = self.log.found().groups.get(&GroupId::Unnamed).cloned().unwrap_or_default();
        let may_be_bincode = !description.is_confirmed
            && description.doubt_about_varints(group.last_index(), [&group.stable]).is_some();
        let stamp = Some(stamp_of(self.source.tables()));

        let format = self.source.file_layout().format;
        let mut note = RedbNote::default().with_format(schemas::described(true), format);
        let mut tables_record = None;
        if is_split {
            tables_record = Some(TablesRecord::ConvertedSplit);
            let with_rows = self.others.iter().filter(|table| table.definition.rows > 0);
            let names = with_rows.map(|table| table.name.clone());
            note.other_tables = Some(Whereabouts::SplitOff);
            note.split_tables = names.take(SPLIT_NAMES_MAX).collect();
            note.split_was_empty = note.split_tables.is_empty();
        } else if self.others.is_empty() {
            tables_record = Some(TablesRecord::ConvertedWhole);
            note.other_tables = Some(Whereabouts::NoneExisted);
        }
        note.own_records = Some(OldFile {
            description: Some(description),
            may_be_bincode,
            tables,
            stamp,
            tables_record: tables_record.as_ref().map(TablesRecord::to_text),
        });
        as_read(LogState {
            stable,
            bounds: group.rows.map(|rows| rows.span.range),
            schema: Some(OWN_RECORDS_SCHEMA.to_owned()),
            note: note.write(),
            ..LogState::default()
        })
    }
}

/// Every write to a table changes the checksum of its root page.
fn stamp_of(tables: &[Table]) -> String {
    let mut digest = Xxh3::new();
    for table in tables {
        digest.update(table.name.as_bytes());
        digest.update(&table.root().map_or(0, |root| root.checksum).to_le_bytes());
    }
    format!("{:032x}", digest.digest128())
}

/// Whether the redb file at `path` has not changed since it was converted to the log with this `state`.
///
/// # Errors
/// If the file cannot be read.
pub fn is_unchanged_source(fs: &dyn Fs, path: &Path, state: &LogState) -> Result<bool, StoreError> {
    let recorded = RedbNote::read(&state.note).own_records.and_then(|old_file| old_file.stamp);
    Ok(recorded == Some(stamp_of(&RedbFile::open(fs, path)?.tables)))
}

/// The conversion writes nothing from the records, so a doubt about one is no warning.
fn without_doubts(mut checked: Checked) -> Checked {
    let is_doubt = |finding: &Finding| {
        finding.severity == Severity::Warning
            && matches!(finding.code, Code::MISSING_TERM | Code::IMPOSSIBLE_STATE)
    };
    for finding in checked.findings.iter_mut().filter(|finding| is_doubt(finding)) {
        finding.severity = Severity::Info;
    }
    checked
}

impl LogSource for Departure<'_> {
    fn profile(&self) -> &'static Profile {
        &schemas::described(true).profile
    }

    fn groups(&self) -> Result<Vec<GroupId>, StoreError> {
        Ok(vec![GroupId::Unnamed])
    }

    fn state(&self, _group: &GroupId) -> Result<LogState, StoreError> {
        Ok(self.state.clone())
    }

    fn entries(&self, group: &GroupId, range: IndexRange) -> Result<Entries<'_>, StoreError> {
        let by_layout = self.beside_encoding.as_ref();
        let Some((log, rows)) =
            by_layout.and_then(|log| Some((log, log.found().groups.get(group)?)))
        else {
            return self.source.entries(group, range);
        };
        let rows = log.entries(self.source.pages(), rows, range);
        Ok(Box::new(rows.zip(self.source.entries(group, range)?).map(|(row, decoded)| {
            let mut row = row?;
            row.entry.term = decoded?.entry.term;
            Ok(row)
        })))
    }

    fn batches(&self, group: &GroupId, range: IndexRange) -> Result<Batches<'_>, StoreError> {
        self.entries(group, range).map(batches_of)
    }

    fn heads(&self, group: &GroupId, range: IndexRange) -> Result<Heads<'_>, StoreError> {
        Ok(Box::new(self.entries(group, range)?.map(|located| located.map(Located::into_head))))
    }

    fn head_runs(&self, group: &GroupId, range: IndexRange) -> Result<HeadRuns<'_>, StoreError> {
        if self.beside_encoding.is_none() {
            return self.source.head_runs(group, range);
        }
        Ok(Box::new(self.heads(group, range)?.map(|head| head.map(HeadPiece::One))))
    }
}

impl RecordScan for Departure<'_> {
    fn scan(&self, visit: &mut dyn FnMut(Record) -> ControlFlow<()>) -> Result<(), StoreError> {
        self.source.scan(visit)
    }
}

impl Store for Departure<'_> {
    fn format(&self) -> Format {
        Format::Redb
    }

    fn files(&self) -> &[StoreFile] {
        self.source.files()
    }

    fn opening_findings(&self) -> Vec<Finding> {
        self.source.opening_findings()
    }

    fn check(
        &self,
        level: Level,
        progress: &mut dyn FnMut(u64) -> ControlFlow<()>,
    ) -> Result<Checked, StoreError> {
        self.source.check(level, progress).map(without_doubts)
    }

    fn check_with_entries(
        &self,
        progress: &mut dyn FnMut(u64) -> ControlFlow<()>,
        listener: &mut BatchListener<'_>,
    ) -> Result<Checked, StoreError> {
        // A named encoding would pass on decoded entries instead of rows.
        if self.beside_encoding.is_some() {
            return self.check(Level::Full, progress);
        }
        self.source.check_with_entries(progress, listener).map(without_doubts)
    }

    fn space(&self) -> Result<Space, StoreError> {
        self.source.space()
    }

    fn other_contents(&self) -> Vec<(String, u64)> {
        let lost = self.others.iter().filter(|_| self.obstacle.is_some());
        lost.map(|table| (table.name.clone(), table.definition.rows)).collect()
    }
}
