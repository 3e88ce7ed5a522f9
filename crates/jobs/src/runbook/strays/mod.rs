//! Finds strays: logs and snapshots in the directory of a stopped node that do not belong to the
//! node. The script that `raftlog runbook` prints looks for them before and after it switches the
//! node to another log format.
//!
//! Strays appear when a server fails to find its log and creates an empty one next to it. If enough
//! servers do that, they elect a leader and accept writes, restarting terms and indexes at 1.
//! Terms and indexes therefore cannot show which of two logs is stale, so the commands in the logs
//! are compared instead. If each log has commands that the other lacks, the operator decides.

mod elsewhere;

use std::collections::BTreeSet;
use std::io;
use std::path::{Path, PathBuf};

use jiff::Timestamp;
use raftlog_model::remedy::Advice;
use raftlog_model::{
    AppendInstant, Entry, EntryKind, GroupId, IndexRange, IoError, LogId, LogIndex, LogState,
};
use raftlog_store::open::Found;
use raftlog_store::open::app_files::is_ahead;
use raftlog_store::redb::placeholder;
use raftlog_store::relation::{Fate, Match, Pair, Relation, Side, Walk};
use raftlog_store::target::CHANGES_FOLDER;
use raftlog_store::{Entries, OpenError, OpenStore, Snapshot, StoreError};
use raftlog_vfs::{FileKind, Fs, Holder, LockState, Writers};

use crate::runbook::Name;

#[doc(hidden)]
pub use elsewhere::later_fastlog;

/// How many entries at either end of a log to search for an append time. Not every entry has one.
const TIME_SEARCH_ENTRIES: u64 = 64;
/// A snapshot is assumed to contain every entry that was appended at least this long before it was
/// made.
const SNAPSHOT_LAG_MS: i64 = 5_000;
/// Maximum number of files in a log directory. Each is checked for locks.
const FILES_MAX: usize = 100_000;

/// The paths at which a node may have a log.
#[derive(Clone, Copy, Debug)]
pub struct Places<'p> {
    /// The path of the log before the switch.
    pub log: &'p Path,
    /// The path of the log after the switch. It may equal `log`.
    pub new_log: &'p Path,
    /// The path at which the old log is kept after the switch.
    pub kept: &'p Path,
}

/// The result of the search for stray logs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Verdict {
    /// These files and directories do not belong to the node and can be moved away.
    Strays(Vec<PathBuf>),
    /// Writes would be lost, so the operator has to choose a log.
    Undecided {
        /// What is wrong, one line.
        what: String,
        /// A one-line summary of each conflicting log or snapshot.
        sides: Vec<String>,
        /// The names of the logs to choose from.
        names: Vec<String>,
    },
}

/// A log that was found and opened.
struct FoundLog {
    path: PathBuf,
    name: String,
    opened: OpenStore,
    groups: BTreeSet<GroupId>,
}

impl FoundLog {
    fn new(path: &Path, opened: OpenStore) -> Result<FoundLog, StoreError> {
        let name = path.file_name().unwrap_or(path.as_os_str()).to_string_lossy().into_owned();
        let groups = opened.store.groups()?.into_iter().collect();
        Ok(FoundLog { path: path.to_owned(), name, opened, groups })
    }

    /// The group used by the methods that have no `group` parameter.
    fn first_group(&self) -> GroupId {
        self.groups.first().cloned().unwrap_or_default()
    }

    fn bounds(&self) -> Result<Option<IndexRange>, StoreError> {
        self.bounds_of(&self.first_group())
    }

    /// The state of `group`, which is the default if this log lacks the group.
    fn state_of(&self, group: &GroupId) -> Result<LogState, StoreError> {
        if !self.groups.contains(group) {
            return Ok(LogState::default());
        }
        self.opened.store.state(group)
    }

    /// The index range of `group`, or `None` if the group has no entries in this log.
    fn bounds_of(&self, group: &GroupId) -> Result<Option<IndexRange>, StoreError> {
        Ok(self.state_of(group)?.bounds)
    }

    /// The last entry that the log itself records as purged from `group`.
    fn purged_in(&self, group: &GroupId) -> Result<Option<LogIndex>, StoreError> {
        Ok(self.state_of(group)?.compacted.map(|id| id.index))
    }

    /// Whether no group has ever had entries.
    fn is_empty(&self) -> Result<bool, StoreError> {
        for group in &self.groups {
            if self.bounds_of(group)?.is_some() || self.purged_in(group)?.is_some() {
                return Ok(false);
            }
        }
        Ok(true)
    }

    fn entries(&self, range: IndexRange) -> Result<Entries<'_>, StoreError> {
        self.entries_of(&self.first_group(), range)
    }

    fn entries_of(&self, group: &GroupId, range: IndexRange) -> Result<Entries<'_>, StoreError> {
        if !self.groups.contains(group) {
            return Ok(Box::new(std::iter::empty()));
        }
        self.opened.store.entries(group, range)
    }

    /// Index and term of the last entry.
    fn last_id(&self) -> Result<Option<LogId>, StoreError> {
        let Some(bounds) = self.bounds()? else { return Ok(None) };
        let last = self.entries(IndexRange::single(bounds.last()))?.next().transpose()?;
        Ok(last.map(|located| located.entry.id()))
    }

    /// The first append time near the beginning of the log.
    fn first_time(&self) -> Result<Option<AppendInstant>, StoreError> {
        let Some(bounds) = self.bounds()? else { return Ok(None) };
        let end = LogIndex(bounds.first().0.saturating_add(TIME_SEARCH_ENTRIES));
        Ok(self.times(IndexRange::new(bounds.first(), end))?.first().copied())
    }

    /// The last append time near the end of the log.
    fn last_time(&self) -> Result<Option<AppendInstant>, StoreError> {
        let Some(bounds) = self.bounds()? else { return Ok(None) };
        let begin = LogIndex(bounds.last().0.saturating_sub(TIME_SEARCH_ENTRIES));
        Ok(self.times(IndexRange::new(begin, bounds.last()))?.last().copied())
    }

    /// The append times of the entries in `range`.
    fn times(&self, range: Option<IndexRange>) -> Result<Vec<AppendInstant>, StoreError> {
        let mut times = Vec::new();
        for located in self.entries(range.unwrap_or(IndexRange::ALL))? {
            times.extend(located?.entry.extra.appended_at.instant().copied());
        }
        Ok(times)
    }

    /// Whether the log has a command after `index`.
    fn has_command_after(&self, LogIndex(index): LogIndex) -> Result<bool, StoreError> {
        let after = IndexRange::new(LogIndex(index.saturating_add(1)), IndexRange::ALL.last());
        for located in self.entries(after.unwrap_or(IndexRange::ALL))? {
            if is_command(&located?.entry) {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Describes the log in one line. `unique_commands` is the number of its commands that the log
    /// `other` lacks.
    fn summary(&self, unique_commands: u64, other: &str) -> Result<String, StoreError> {
        let range = self.bounds()?.map_or("no entries".to_owned(), |bounds| {
            format!("entries {} to {}", bounds.first(), bounds.last())
        });
        let last_time =
            self.last_time()?.and_then(|time| Timestamp::from_second(time.unix_seconds).ok());
        let last_time = last_time.map_or(String::new(), |time| format!(", the last from {time}"));
        let commands = match unique_commands {
            1 => "1 command".to_owned(),
            commands => format!("{commands} commands"),
        };
        Ok(format!("{}: {range}{last_time}; {commands} that {other} does not have", self.name))
    }
}

fn is_command(entry: &Entry) -> bool {
    entry.kind == EntryKind::Command
}

/// Finds the files and directories in `places` that do not belong to the node. `keep` is the name
/// of the log that the operator chose, if any. `open` opens a log.
///
/// # Errors
/// When a log cannot be read, the server does not support the target format, or the server would be
/// unable to start with the remaining log.
pub fn find(
    fs: &dyn Fs,
    procedure: Name,
    places: Places<'_>,
    keep: Option<&str>,
    open: &mut dyn FnMut(&Path) -> Result<OpenStore, OpenError>,
) -> Result<Verdict, OpenError> {
    let mut empty = Vec::new();
    let mut open_log = |path: &Path| -> Result<Option<FoundLog>, OpenError> {
        match contents(fs, path).map_err(|error| IoError::new("access", path, error))? {
            Contents::Nothing => return Ok(None),
            Contents::Empty => {
                empty.push(path.to_owned());
                return Ok(None);
            }
            Contents::Something => {}
        }
        if placeholder::read(fs, path)?.is_some() {
            return Ok(None);
        }
        match open(path) {
            Ok(opened) => Ok(Some(FoundLog::new(path, opened)?)),
            // A server was stopped before it wrote anything to its new log.
            Err(error) if matches!(error.other(), Some(StoreError::NotFound { .. })) => {
                empty.push(path.to_owned());
                Ok(None)
            }
            Err(error) => Err(error),
        }
    };
    let log = open_log(places.log)?;
    let new_log = if places.log == places.new_log { None } else { open_log(places.new_log)? };
    for found in [&log, &new_log].into_iter().flatten() {
        refuse_unreadable_format(fs, procedure, found)?;
    }
    let own_may_be_new_log = log.is_none() || places.log == places.new_log;
    let (own, other) = match (log, new_log) {
        (Some(log), Some(new_log)) => match choose_own(procedure, log, new_log, keep)? {
            Ok((own, other)) => (own, Some(other)),
            Err(verdict) => return Ok(verdict),
        },
        (Some(log), None) | (None, Some(log)) => (log, None),
        (None, None) => {
            let is_between = is_between_renames(fs, procedure, places);
            return Ok(Verdict::Strays(if is_between { empty } else { Vec::new() }));
        }
    };
    // Compare the current log with the old log that the switch has kept, to see whether entries
    // were lost. If the old log cannot be read, skip the comparison, because the current log may
    // still be the node's own.
    if let Ok(Some(mut kept)) = open_log(places.kept) {
        // In the folder of changes it still has the name of the log, which `keep` must tell apart.
        if places.kept.iter().any(|name| name == CHANGES_FOLDER) {
            let log = places.log.file_name().unwrap_or_default().to_string_lossy();
            kept.name = format!("{log}.{}", procedure.logs()[0].ending);
        }
        // A damaged page of the old log shows only when it is read.
        let is_in_kept = |file: &Path| file.starts_with(&kept.path);
        let lost = match count_lost_commands(&own, &kept, own_may_be_new_log)
            .map_err(OpenError::from)
        {
            Err(error) if error.finding().and_then(|it| it.file()).is_some_and(is_in_kept) => None,
            counted => Some(counted?),
        };
        let has_lost = match lost {
            // An empty log has lost entries even if none of them was a command.
            Some(commands) => commands > 0 || (own.is_empty()? && !kept.is_empty()?),
            None => is_ahead(kept.opened.store.as_ref(), own.opened.store.as_ref())?,
        };
        if has_lost && keep == Some(&kept.name) {
            let strays = [Some(own), other].into_iter().flatten().map(|log| log.path);
            return Ok(Verdict::Strays(strays.collect()));
        }
        if has_lost && keep != Some(&own.name) {
            let side = match lost {
                Some(commands) => kept.summary(commands, &own.name)?,
                None => format!("{}: damaged, but ahead of {}", kept.name, own.name),
            };
            return Ok(Verdict::Undecided {
                what: format!(
                    "{} is missing entries of the old log: it was started empty, or it lost entries",
                    own.path.display()
                ),
                sides: vec![side],
                names: vec![kept.name, own.name],
            });
        }
    }
    let foreign = foreign_snapshots(&own, other.as_ref())?;
    if !foreign.is_empty() && keep != Some(&own.name) {
        let summary = |snapshot: &Snapshot| {
            let Snapshot { id, index, .. } = snapshot;
            format!(
                "snapshot {id}: up to entry {index}, made after the last entry of {}, but from \
                 another log",
                own.name
            )
        };
        return Ok(Verdict::Undecided {
            what: format!("{}: snapshots of a cluster that was started empty", own.path.display()),
            sides: foreign.iter().map(summary).collect(),
            names: vec![own.name],
        });
    }
    let mut strays = empty;
    strays.extend(other.into_iter().map(|log| log.path));
    if !strays.is_empty() || !foreign.is_empty() {
        check_server_can_start(&own, &foreign)?;
    }
    let dir = own.opened.snapshots.as_ref().map(|snapshots| snapshots.dir().to_owned());
    let paths = foreign.iter().filter_map(|snapshot| Some(dir.as_ref()?.join(&snapshot.id)));
    strays.extend(paths);
    Ok(Verdict::Strays(strays))
}

/// How many commands of the `kept` log are missing from `own`.
fn count_lost_commands(
    own: &FoundLog,
    kept: &FoundLog,
    own_may_be_new_log: bool,
) -> Result<u64, StoreError> {
    let mut lost = 0;
    for group in &kept.groups {
        // If the current log starts after the old log ends, the old entries were compacted, not
        // lost.
        let old_end = kept.bounds_of(group)?.map(IndexRange::last);
        let continues_old = own_may_be_new_log
            && (own.bounds_of(group)?.map(IndexRange::first) > old_end
                || own.purged_in(group)? >= old_end);
        if continues_old {
            continue;
        }
        let difference = Difference::of(own, kept, group)?;
        if !difference.is_tail_replaced {
            lost += difference.other_commands;
        }
    }
    Ok(lost)
}

/// Whether the script was interrupted between the two renames that swap the logs. In that state
/// both logs exist, but under names that no server opens.
fn is_between_renames(fs: &dyn Fs, procedure: Name, places: Places<'_>) -> bool {
    let mut converted = places.new_log.as_os_str().to_owned();
    converted.push(format!(".{}", procedure.procedure().to.ending));
    [places.kept, Path::new(&converted)]
        .iter()
        .all(|path| matches!(contents(fs, path), Ok(Contents::Something)))
}

/// What exists at a path.
enum Contents {
    Nothing,
    /// An empty file or directory.
    Empty,
    Something,
}

fn contents(fs: &dyn Fs, path: &Path) -> io::Result<Contents> {
    let metadata = match fs.metadata(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Contents::Nothing),
        result => result?,
    };
    let is_empty = match metadata.kind {
        FileKind::Dir => fs.list(path)?.is_empty(),
        _ => metadata.size_bytes == 0,
    };
    Ok(if is_empty { Contents::Empty } else { Contents::Something })
}

/// Decides which of two logs belongs to the node, and returns `(own, other)`. If each log has
/// writes that the other lacks, the inner error is a [`Verdict::Undecided`].
fn choose_own(
    procedure: Name,
    a: FoundLog,
    b: FoundLog,
    keep: Option<&str>,
) -> Result<Result<(FoundLog, FoundLog), Verdict>, StoreError> {
    let (mut only_a, mut only_b) = (0, 0);
    for group in a.groups.union(&b.groups) {
        let difference = Difference::of(&a, &b, group)?;
        only_a += difference.own_commands;
        only_b += difference.other_commands;
    }
    let is_a = match (only_a, only_b) {
        _ if keep == Some(&a.name) => true,
        _ if keep == Some(&b.name) => false,
        // A conversion that was never installed lacks the state machine, which may be in the redb file.
        (0, 0) if procedure == Name::RedbToFastlog && is_unused_copy(&a, &b)? => true,
        // Both logs have every command. The one whose last entry is newer, by term and then by
        // index, also has the later votes.
        (0, 0) => a.last_id()?.map(term_and_index) > b.last_id()?.map(term_and_index),
        (0, _) => false,
        (_, 0) => true,
        _ => {
            return Ok(Err(Verdict::Undecided {
                what: format!(
                    "{} and {}: each has writes that the other does not have",
                    a.path.display(),
                    b.name
                ),
                sides: vec![a.summary(only_a, &b.name)?, b.summary(only_b, &a.name)?],
                names: vec![a.name, b.name],
            }));
        }
    };
    Ok(Ok(if is_a { (a, b) } else { (b, a) }))
}

/// Whether `copy` ends with the same entry as `log` in every group, and has the same term and vote.
fn is_unused_copy(log: &FoundLog, copy: &FoundLog) -> Result<bool, StoreError> {
    if log.groups != copy.groups || log.last_id()? != copy.last_id()? {
        return Ok(false);
    }
    for group in &log.groups {
        let (own, copied) = (log.opened.store.state(group)?, copy.opened.store.state(group)?);
        if own.bounds != copied.bounds || own.hard != copied.hard {
            return Ok(false);
        }
    }
    Ok(true)
}

fn term_and_index(id: LogId) -> (u64, u64) {
    (id.term.0, id.index.0)
}

/// The commands of one group that only one of two logs has.
#[derive(Default)]
struct Difference {
    own_commands: u64,
    other_commands: u64,
    /// Whether the first log has all of the second but a tail that a later leader has replaced. The last
    /// server to stop often writes some entries that reach nobody.
    is_tail_replaced: bool,
}

impl Difference {
    fn of(own: &FoundLog, other: &FoundLog, group: &GroupId) -> Result<Difference, StoreError> {
        let own_state = own.state_of(group)?;
        let other_state = other.state_of(group)?;
        let relation = Relation::of(
            Side::new(own.opened.store.as_ref(), group, &own_state),
            Side::new(other.opened.store.as_ref(), group, &other_state),
        );
        let own_start = first_expected_index(own, other, group)?;
        let other_start = first_expected_index(other, own, group)?;
        let counted = |entry: &Entry, start| u64::from(is_command(entry) && entry.index >= start);
        let [_, other_end] = relation.ends();

        let mut difference = Difference::default();
        let mut has_common_index = false;
        let mut has_differed = false;
        for pair in relation.pairs(Walk::Whole)? {
            match pair? {
                Pair::Own(entry) => difference.own_commands += counted(&entry, own_start),
                Pair::Other(entry) => {
                    difference.other_commands += counted(&entry, other_start);
                    has_differed |= has_common_index;
                }
                Pair::Both(_, _, Match::Equal) => {
                    // The log that lacks the earlier commands has compacted them.
                    if !has_common_index {
                        difference = Difference::default();
                    }
                    has_common_index = true;
                }
                Pair::Both(entry, others, _) => {
                    difference.own_commands += counted(&entry, own_start);
                    difference.other_commands += counted(&others, other_start);
                    if !has_differed {
                        let is_later = other_end.last.is_some_and(|last| entry.term > last.term);
                        // The tail is short, so a log that has not even reached its end has lost more.
                        difference.is_tail_replaced = is_later && other_end.fate == Fate::Replaced;
                    }
                    has_common_index = true;
                    has_differed = true;
                }
            }
        }
        Ok(difference)
    }
}

/// The index from which `other` is expected to have the same entries as `log`. Usually this is 0.
/// But a server that creates a new log begins it after its newest snapshot. So if `other` begins
/// directly after a snapshot whose last entry is in `log`, the result is the first index of
/// `other`.
fn first_expected_index(
    log: &FoundLog,
    other: &FoundLog,
    group: &GroupId,
) -> Result<LogIndex, StoreError> {
    let Some(LogIndex(first)) = other.bounds_of(group)?.map(IndexRange::first) else {
        return Ok(LogIndex(0));
    };
    let before = IndexRange::single(LogIndex(first.saturating_sub(1)));
    let last_covered =
        log.entries_of(group, before)?.next().transpose()?.map(|located| located.entry.id());
    let snapshots = other.opened.snapshots.as_ref().map_or(&[][..], |snapshots| snapshots.list());
    let is_covered = |id: LogId| {
        snapshots.iter().any(|snapshot| (snapshot.index, snapshot.term) == (id.index, id.term))
    };
    Ok(LogIndex(if last_covered.is_some_and(is_covered) { first } else { 0 }))
}

/// Finds snapshots next to `own` that were taken from a different log. A snapshot counts as such if
/// one of these two conditions holds:
/// - `other` began after `own` ended, and the snapshot was taken after `other` began.
/// - The snapshot was taken well after the last entry of `own` was appended, yet `own` has commands
///   that the snapshot does not cover.
fn foreign_snapshots(
    own: &FoundLog,
    other: Option<&FoundLog>,
) -> Result<Vec<Snapshot>, StoreError> {
    let Some(snapshots) = &own.opened.snapshots else { return Ok(Vec::new()) };
    // Without append times, the snapshots cannot be compared with the log.
    let Some(own_end) = own.last_time()?.as_ref().map(milliseconds) else { return Ok(Vec::new()) };
    let other_begin = match other {
        Some(other) => other.first_time()?.as_ref().map(milliseconds),
        None => None,
    };
    let other_begin = other_begin.filter(|begin| *begin > own_end);
    let mut foreign = Vec::new();
    for snapshot in snapshots.list() {
        let Some(made) = made_at(snapshot) else { continue };
        let is_late = made > own_end.saturating_add(SNAPSHOT_LAG_MS);
        if other_begin.is_some_and(|begin| made >= begin)
            || (is_late && own.has_command_after(snapshot.index)?)
        {
            foreign.push(snapshot.clone());
        }
    }
    Ok(foreign)
}

/// The creation time of a hashicorp/raft snapshot in Unix milliseconds, from the end of its name.
fn made_at(snapshot: &Snapshot) -> Option<i64> {
    snapshot.id.rsplit('-').next()?.parse().ok()
}

fn milliseconds(time: &AppendInstant) -> i64 {
    time.unix_seconds.saturating_mul(1000).saturating_add(i64::from(time.nanoseconds / 1_000_000))
}

/// Fails if the server could not start on `own` once the strays are moved away. `foreign` lists the
/// stray snapshots.
fn check_server_can_start(own: &FoundLog, foreign: &[Snapshot]) -> Result<(), StoreError> {
    let Some(bounds) = own.bounds()? else { return Ok(()) };
    let list = own.opened.snapshots.as_ref().map_or(&[][..], |snapshots| snapshots.list());
    let mut own_snapshots =
        list.iter().filter(|snapshot| foreign.iter().all(|other| other.id != snapshot.id));
    let refused = |what| {
        let next_step = "restore the node's data directory from its backup, or keep the other log";
        StoreError::Refused { path: own.path.clone(), what, next_step: next_step.to_owned() }
    };
    // Vault's state machine, `vault.db`, is listed as a snapshot without a time. Vault would apply
    // any log to this state machine, even a log that ends before the last index that the state
    // machine has applied.
    if let Some(state) =
        list.iter().find(|snapshot| made_at(snapshot).is_none() && snapshot.index > bounds.last())
    {
        return Err(refused(format!(
            "it ends at {}, but {} has writes up to {}",
            bounds.last(),
            state.id,
            state.index
        )));
    }
    let before = LogIndex(bounds.first().0.saturating_sub(1));
    // A program that records what it purged keeps its snapshots where raftlog does not look.
    let is_purged =
        own.opened.snapshots.is_none() && own.purged_in(&own.first_group())? >= Some(before);
    if before.0 > 0 && !is_purged && !own_snapshots.any(|snapshot| snapshot.index >= before) {
        return Err(refused(format!(
            "it begins at {}, and none of its own snapshots covers the earlier entries",
            bounds.first()
        )));
    }
    Ok(())
}

/// Fails if the server cannot open the procedure's target format.
fn refuse_unreadable_format(fs: &dyn Fs, procedure: Name, log: &FoundLog) -> Result<(), OpenError> {
    let (target, description) = (procedure.procedure().to.format, &log.opened.description);
    let Some(what) = description.server().and_then(|server| server.missing_backend(target)) else {
        return Ok(());
    };
    // If the log already has this format, the server would create an empty log next to it.
    let convert = description.conversion(fs).filter(|_| description.format == target);
    let next_step = match convert {
        Some(_) => "do not start the server until you convert its log",
        None => "leave the log unchanged",
    };
    let error =
        StoreError::Unsupported { path: log.path.clone(), what, next_step: next_step.to_owned() };
    let advice = convert.map(|remedy| Advice::usual(remedy, log.path.as_path().into()));
    Err(OpenError::from(error).with_advice(advice).about(
        fs,
        &log.path,
        Some(Found::Store(Box::new(description.clone()))),
    ))
}

/// The process that has the log at `path` open, or `None` if no such process is found. This
/// function only probes the locks and never holds them, because Vault gives up if one of its files
/// stays locked for a second.
///
/// # Errors
/// When the files or their locks cannot be examined.
pub fn process_using_log(fs: &dyn Fs, path: &Path) -> io::Result<Option<Holder>> {
    let found = match fs.metadata(path) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        found => found?,
    };
    if found.kind != FileKind::Dir {
        return holder_of_file(fs, path);
    }
    for (file, metadata) in fs.walk(path, FILES_MAX)? {
        if metadata.kind == FileKind::File
            && let LockState::Held(holder) = fs.probe_lock(&file)?
        {
            return Ok(Some(holder));
        }
    }
    Ok(None)
}

fn holder_of_file(fs: &dyn Fs, path: &Path) -> io::Result<Option<Holder>> {
    match (fs.probe_lock(path)?, fs.writers(path)?) {
        (LockState::Held(holder), _) | (_, Writers::Seen(holder)) => Ok(Some(holder)),
        _ => Ok(None),
    }
}
