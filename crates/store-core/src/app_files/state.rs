//! The store of an application's state machine, and whether it fits the FastLog.

use std::cmp::Ordering;
use std::collections::BTreeMap;
use std::ops::ControlFlow;
use std::path::{Path, PathBuf};

use crate::api::{Level, RedbSchema, Store, StoreError};
use crate::app_files::check_redb_pages;
use crate::codec::ValueCodec;
use crate::formats::embedded::{GroupLayout, StoreKind, last_index};
use crate::formats::redb::described::own_records::has_own_records;
use crate::formats::redb::holds_log;
use crate::formats::redb::note::RedbNote;
use crate::formats::redb::other_tables::{
    Applied, AppliedKeys, Progress, RedbFile, Whereabouts, applied_by_layout, has_only_tables_of,
    lacks_split_tables,
};
use crate::io::files::{bytes_at, has_bytes_at};
use crate::io::paths::is_same_place;
use crate::new_store::placeholder::MAGIC;
use raftlog_model::{GroupId, LogIndex, LogState};
use raftlog_vfs::{FileKind, Fs};

/// The first bytes of a SQLite database.
pub const SQLITE_MAGIC: &[u8] = b"SQLite format 3\0";

/// Whether `path` is a file that begins as a database of SQLite does.
pub fn is_sqlite(fs: &dyn Fs, path: &Path) -> bool {
    has_bytes_at(fs, path, 0, SQLITE_MAGIC).unwrap_or(false)
}

/// What SQLite appends to the name of a database, for the files that have its latest writes.
pub const SQLITE_JOURNALS: [&str; 2] = ["-wal", "-journal"];

/// The database to which `path` belongs, if it has the name of a journal of SQLite, or of that journal's index.
pub fn database_of_journal(path: &Path) -> Option<PathBuf> {
    let name = path.file_name()?.to_str()?;
    let mut endings = SQLITE_JOURNALS.into_iter().chain(["-shm"]);
    endings.find_map(|ending| name.strip_suffix(ending)).map(|name| path.with_file_name(name))
}

/// Whether `path` is a journal of the SQLite database beside it.
pub fn is_sqlite_journal(fs: &dyn Fs, path: &Path) -> bool {
    database_of_journal(path).is_some_and(|database| is_sqlite(fs, &database))
}

/// What is known of the store.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct StateStore {
    /// `None` if an earlier release has recorded only that there is one.
    pub path: Option<PathBuf>,
    /// Whether the store was at that path. Otherwise at most its name is known.
    pub is_certain: bool,
    /// `None` if it may not have been created yet, as on a node that has just joined.
    pub kind: Option<StoreKind>,
    /// Whether the old application keeps the state machine in the store of its log.
    pub is_split: bool,
    /// Whether it may be the old store as a whole, with the log as it was at the import.
    pub may_hold_old_log: bool,
    /// Whether the FastLog is a copy, and the store belongs to the original.
    pub is_of_original: bool,
    /// Some of the tables that had rows at the split.
    pub(super) tables: Vec<String>,
    /// Whether nothing had rows at the split, so that the application keeps its state elsewhere.
    pub was_empty: bool,
}

/// Why an existing store is not known to fit its log.
#[derive(Debug)]
pub enum StateFault {
    /// It was a redb file, and is none now.
    NotRedb,
    /// It was a redb file, and is another kind of database now.
    Replaced,
    /// It has no bytes, but the log has every entry.
    Reset,
    /// It has no data, although the log is purged up to this index.
    Empty(LogIndex),
    /// It has not applied the log up to this purged index.
    Outdated(Applied, LogIndex),
    /// It has applied entries beyond this last index of the log.
    Ahead(Applied, LogIndex),
    /// It has other tables instead of those that were split off.
    OtherTables,
    /// raftlog does not read its format.
    Unchecked,
}

/// How a store is checked.
#[derive(Clone, Copy)]
pub struct StateCheck {
    /// Only the full level reads every page.
    pub level: Level,
    /// Whether the application may have written to the store since the log was read.
    pub may_be_later: bool,
}

/// What is at `path`. `None` for nothing, and for an empty file.
pub fn kind_of_store(fs: &dyn Fs, path: &Path) -> Option<StoreKind> {
    let found = fs.metadata(path).ok()?;
    if found.kind != FileKind::File {
        return Some(StoreKind::Other);
    }
    match has_bytes_at(fs, path, 0, &MAGIC) {
        Ok(true) => Some(StoreKind::Redb),
        _ => (found.size_bytes > 0).then_some(StoreKind::Other),
    }
}

/// Whether `path` is anything but an intact redb file.
pub fn is_damaged_redb(fs: &dyn Fs, path: &Path) -> bool {
    check_redb_pages(fs, path, &mut |_| ControlFlow::Continue(())).is_err()
}

impl StateStore {
    pub(super) fn described_by(note: &RedbNote) -> StateStore {
        StateStore {
            path: None,
            is_certain: false,
            kind: None,
            is_split: note.other_tables == Some(Whereabouts::SplitOff),
            may_hold_old_log: note.split_tables.is_empty() && !note.split_was_empty,
            is_of_original: false,
            tables: note.split_tables.clone(),
            was_empty: note.split_was_empty,
        }
    }

    /// The path, if there is something.
    pub fn existing(&self, fs: &dyn Fs) -> Option<&Path> {
        self.path.as_deref().filter(|path| fs.metadata(path).is_ok())
    }

    /// Whether the node lacks data without the store.
    pub fn is_needed(&self, is_log_purged: bool) -> bool {
        self.kind.is_some() || (self.is_split && is_log_purged)
    }

    /// Whether the redb file at `path` has no log, but a table that was split off from `log`. If only keys
    /// were split off, they must be all that it has.
    pub fn has_its_tables(&self, fs: &dyn Fs, path: &Path, log: &dyn Store) -> bool {
        let Ok(file) = RedbFile::open(fs, path) else { return false };
        let has_tables = if self.is_split && self.tables.is_empty() {
            states_of(log).first().is_some_and(|(_, group)| has_only_tables_of(&file, group))
        } else {
            self.tables.iter().any(|name| file.table(name).is_some())
        };
        has_tables && matches!(holds_log(fs, path, &RedbSchema::default()), Ok(false))
    }

    /// The node's own store, if it exists, and `claimed` is neither that store nor an exact copy.
    pub fn contradicts(&self, fs: &dyn Fs, claimed: &Path) -> Option<&Path> {
        let own = self.existing(fs).filter(|_| !self.is_of_original)?;
        let is_same =
            is_same_place(fs, own, claimed) || has_same_bytes(fs, own, claimed) == Some(true);
        (!is_same).then_some(own)
    }

    /// Checks the existing store at `path` against its `log`. No lock is taken.
    ///
    /// # Errors
    /// `Fault` if the store is damaged, `Io`, and `Stopped`.
    pub fn check(
        &self,
        fs: &dyn Fs,
        path: &Path,
        log: &dyn Store,
        how: StateCheck,
        progress: &mut Progress<'_>,
    ) -> Result<Option<StateFault>, StoreError> {
        let groups = states_of(log);
        let is_redb = |file: &Path| kind_of_store(fs, file) == Some(StoreKind::Redb);
        let listed = fs.list(path).ok();
        let is_empty = listed.as_ref().map_or(kind_of_store(fs, path).is_none(), Vec::is_empty);
        let has_sqlite = listed.is_none() && has_bytes_at(fs, path, 0, SQLITE_MAGIC)?;
        if (listed.is_some() || has_sqlite) && self.kind == Some(StoreKind::Redb) {
            return Ok(Some(if is_empty { StateFault::NotRedb } else { StateFault::Replaced }));
        }
        let is_complete = groups.iter().all(|(_, group)| purged_up_to(group).is_none());
        if is_empty && is_complete && self.kind == Some(StoreKind::Redb) {
            return Ok(Some(StateFault::Reset));
        }
        // A start on a file that has lost its header records another kind.
        let is_named_redb = path.extension().is_some_and(|ending| ending == "redb");
        let was_redb = self.kind == Some(StoreKind::Redb) || (is_named_redb && !has_sqlite);
        let file = match &listed {
            // A store may be a directory with its redb file in it.
            Some(files) => files.iter().map(PathBuf::as_path).find(|file| is_redb(file)),
            None if is_empty && self.kind.is_none() => None,
            None => Some(path).filter(|path| was_redb || is_redb(path)),
        };
        let Some(file) = file else {
            let purged = extents(&groups).into_iter().filter_map(|group| group.purged).max();
            return Ok(if is_empty {
                purged.map(StateFault::Empty)
            } else {
                Some(StateFault::Unchecked)
            });
        };
        let file = match RedbFile::open(fs, file) {
            Err(StoreError::NotFound { .. }) => return Ok(Some(StateFault::NotRedb)),
            // A later release of redb may have upgraded the file.
            Err(StoreError::Unsupported { .. }) => return Ok(Some(StateFault::Unchecked)),
            opened => opened?,
        };
        if how.level == Level::Full {
            file.check(progress)?;
        }
        let has_other_tables =
            groups.first().is_some_and(|(_, group)| lacks_split_tables(&file, group));
        match compare_positions(&file, &groups, how.may_be_later)? {
            Some(StateFault::Empty(_)) if self.was_empty => Ok(None),
            None if has_other_tables => Ok(Some(StateFault::OtherTables)),
            fault => Ok(fault),
        }
    }
}

/// The entries that a group can give to its state machine.
struct Extent {
    id: GroupId,
    /// The last entry that only the state machine still has.
    purged: Option<LogIndex>,
    last: LogIndex,
    codec: ValueCodec,
}

/// The groups of `log` whose state can be read.
pub fn states_of(log: &dyn Store) -> Vec<(GroupId, LogState)> {
    let with_state = |id: GroupId| log.state(&id).ok().map(|state| (id, state));
    log.groups().unwrap_or_default().into_iter().filter_map(with_state).collect()
}

/// Whether `store` is known to have no entry, no vote and no purge mark. An application may create the tables of
/// its log in any file that it opens, so these tables show no log.
pub fn lacks_log(store: &dyn Store) -> bool {
    let is_unused = |state: LogState| {
        state.bounds.is_none() && state.hard.term.is_none() && state.compacted.is_none()
    };
    let Ok(groups) = store.groups() else { return false };
    groups.iter().all(|group| store.state(group).is_ok_and(is_unused))
}

/// Why the redb file at `path` cannot be the current state machine of these `groups`, if it is known to be
/// too old. A snapshot in the log makes no difference, because it may only refer to the state machine.
pub fn why_outdated(fs: &dyn Fs, path: &Path, groups: &[(GroupId, LogState)]) -> Option<String> {
    let file = RedbFile::open(fs, path).ok()?;
    let may_be_later = true;
    match compare_positions(&file, groups, may_be_later) {
        Ok(Some(StateFault::Outdated(applied, purged))) => Some(applied.behind(purged)),
        _ => None,
    }
}

/// Whether the redb file `new` is known to have applied more of these `groups` than the file `old`, and
/// to fit their logs.
pub fn continues_state(
    fs: &dyn Fs,
    new: &Path,
    old: &Path,
    groups: &[(GroupId, LogState)],
) -> bool {
    let (Ok(new), Ok(old)) = (RedbFile::open(fs, new), RedbFile::open(fs, old)) else {
        return false;
    };
    let may_be_later = false;
    matches!(compare_applied(&new, &old, groups), Ok(Some(Ordering::Greater)))
        && matches!(compare_positions(&new, groups, may_be_later), Ok(None))
}

/// The last entry that `group` has purged. A log from raft-rs may have no mark for it but its snapshot.
pub fn purged_up_to(group: &LogState) -> Option<LogIndex> {
    if let Some(mark) = group.compacted {
        return Some(mark.index);
    }
    let snapshot = group.snapshot_id().map(|id| id.index);
    let before_first = group.bounds.map(|bounds| LogIndex(bounds.first().0.saturating_sub(1)));
    let purged = if has_own_records(group) {
        // The application need not record its deletions.
        before_first.or(snapshot.max(group.hard.commit))?
    } else {
        let snapshot = snapshot?;
        before_first.map_or(snapshot, |index| index.min(snapshot))
    };
    // A new cluster on raft-rs begins with a snapshot of entry 1, which has only its members.
    (purged.0 > 1).then_some(purged)
}

pub(super) fn codec_of(group: &LogState) -> ValueCodec {
    GroupLayout::of(group).map_or(ValueCodec::Raw, |layout| layout.codec())
}

/// The entry before the first one, if the application had deleted entries without recording that.
fn purged_without_mark(group: &LogState) -> Option<LogIndex> {
    if !RedbNote::read(&group.note).was_purged_without_mark(group) {
        return None;
    }
    // A new cluster on raft-rs has no entry 1.
    group.bounds?.first().previous().filter(|purged| purged.0 > 1)
}

fn extents(groups: &[(GroupId, LogState)]) -> Vec<Extent> {
    let of_group = |(id, state): &(GroupId, LogState)| {
        let purged = purged_up_to(state).or_else(|| purged_without_mark(state));
        let purged = purged.filter(|index| index.0 > 0);
        let codec = codec_of(state);
        Some(Extent { id: id.clone(), purged, last: last_index(state).or(purged)?, codec })
    };
    groups.iter().filter_map(of_group).collect()
}

fn compare_positions(
    file: &RedbFile,
    states: &[(GroupId, LogState)],
    may_be_later: bool,
) -> Result<Option<StateFault>, StoreError> {
    let groups = extents(states);
    let Some(first) = groups.first() else { return Ok(None) };
    if file.tables.iter().all(|table| table.definition.rows == 0) {
        return Ok(groups.iter().find_map(|group| group.purged).map(StateFault::Empty));
    }
    let keys = AppliedKeys::read(file, first.codec)?;
    let by_layout = match states.first() {
        Some((_, state)) => applied_by_layout(file, state)?,
        None => BTreeMap::new(),
    };
    let has_several = states.len() > 1;
    for group in &groups {
        let by_name = keys.highest(has_several.then_some(&group.id));
        let Some(applied) = by_name.or(by_layout.get(&group.id)) else { continue };
        let Some(index) = applied.index else { continue };
        if let Some(purged) = group.purged.filter(|purged| index < *purged) {
            return Ok(Some(StateFault::Outdated(applied.clone(), purged)));
        }
        // The name of one group may be a part of another's, whose table then counts for both.
        let is_beyond_all = index > group.last && groups.iter().all(|other| index > other.last);
        if is_beyond_all && !may_be_later {
            return Ok(Some(StateFault::Ahead(applied.clone(), group.last)));
        }
    }
    Ok(None)
}

/// How far `file` has applied the log in comparison with `other`, in the group where it does worst. `None`
/// unless both record it.
pub(super) fn compare_applied(
    file: &RedbFile,
    other: &RedbFile,
    states: &[(GroupId, LogState)],
) -> Result<Option<Ordering>, StoreError> {
    let groups = extents(states);
    let Some(first) = groups.first() else { return Ok(None) };
    let own_keys = AppliedKeys::read(file, first.codec)?;
    let other_keys = AppliedKeys::read(other, first.codec)?;
    let has_several = states.len() > 1;
    let in_group = |group: &Extent| {
        let applied = |keys: &AppliedKeys| keys.highest(has_several.then_some(&group.id))?.index;
        Some(applied(&own_keys)?.cmp(&applied(&other_keys)?))
    };
    Ok(groups.iter().filter_map(in_group).min())
}

/// `None` unless both are files that can be read.
fn has_same_bytes(fs: &dyn Fs, one: &Path, other: &Path) -> Option<bool> {
    const BLOCK_BYTES: usize = 1 << 20;
    let size_of = |path| {
        fs.metadata(path)
            .ok()
            .filter(|found| found.kind == FileKind::File)
            .map(|found| found.size_bytes)
    };
    let size_bytes = size_of(one)?;
    if size_of(other)? != size_bytes {
        return Some(false);
    }
    for offset in (0..size_bytes).step_by(BLOCK_BYTES) {
        let len = usize::try_from(size_bytes - offset).unwrap_or(BLOCK_BYTES).min(BLOCK_BYTES);
        if bytes_at(fs, one, offset, len).ok()?? != bytes_at(fs, other, offset, len).ok()?? {
            return Some(false);
        }
    }
    Some(true)
}
