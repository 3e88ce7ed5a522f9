//! Migrates a log that shares its redb file with *other tables*, usually those of a state machine.
//!
//! | operation | source | result |
//! |---|---|---|
//! | keep | one redb file | one redb file with the log and the other tables |
//! | split | one redb file | a FastLog, and a redb file with the other tables |
//! | join | a log, and a redb file with the other tables | one redb file with both |
//!
//! Each operation reads the other tables, and then calls `convert` with a view of the log alone and
//! a [`Sharing`]. The steps of `convert` ask the `Sharing` for whatever concerns the other tables.

use std::ops::ControlFlow;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use raftlog_model::event::{EntryCount, Meter, Observer, Phase};
use raftlog_store::open::outdated_conversion;
use raftlog_store::redb::described::own_records::OwnKeys;
use raftlog_store::redb::other_tables::{
    Join, Keep, Progress, Split, StateFile, log_only, other_keys,
};
use raftlog_store::target::Target;
use raftlog_store::{Format, Input, LogSink, Store, StoreError};
use raftlog_vfs::{Clock, Fs, parent_of};

use crate::migrate::comparison::{Verified, set_aside};
use crate::migrate::publish::SplitFile;
use crate::migrate::unread::refuse_doubts;
use crate::migrate::{
    Error, LossName, Outcome, Plan, RealTargets, Source, Task, convert, rollback,
};

/// The redb file for everything that is not the log.
#[derive(Debug)]
#[non_exhaustive]
pub enum OtherTables<'p> {
    /// The other tables of a redb source are written into this new file. The log becomes a FastLog.
    To(Target),
    /// The other tables of this file are written into the redb target. The second field says how
    /// long to wait for a program that has the file open.
    From(&'p Path, Duration),
}

/// [`OtherTables`], with an existing file locked and checked.
pub(super) enum SecondFile<'p> {
    To(Target),
    From(&'p Path, Arc<StateFile>),
}

impl<'p> OtherTables<'p> {
    /// Refuses to replace the state machine in the redb log `opened` with the copy that an earlier conversion
    /// has left. No consent helps, because the log has gone on without that copy.
    pub(super) fn refuse_outdated(
        &self,
        targets: &RealTargets<'_>,
        opened: Input<'_>,
    ) -> Result<(), StoreError> {
        let OtherTables::From(file, _) = self else { return Ok(()) };
        if opened.store.format() != Format::Redb
            || opened.store.other_contents().iter().all(|(_, rows)| *rows == 0)
        {
            return Ok(());
        }
        let Some(fastlog) = outdated_conversion(targets.fs, targets.clock, opened, file) else {
            return Ok(());
        };
        let outdated = format!("{} and {}", fastlog.display(), file.display());
        Err(StoreError::Refused {
            path: opened.description.store.clone(),
            what: format!(
                "the node already runs on redb, and has written to this log since its conversion, so \
                 {outdated} are outdated; nothing was changed"
            ),
            next_step: format!(
                "no rollback is needed. Once the redb build runs with its data, move {outdated} out of the \
                 node"
            ),
        })
    }

    /// Opens the file for a forecast, while the application may be using it.
    pub(super) fn peek(self, fs: &dyn Fs) -> Result<SecondFile<'p>, StoreError> {
        Ok(match self {
            OtherTables::To(target) => SecondFile::To(target),
            OtherTables::From(path, _) => {
                SecondFile::From(path, Arc::new(StateFile::peek(fs, path)?))
            }
        })
    }

    pub(super) fn open(
        self,
        fs: &dyn Fs,
        clock: &dyn Clock,
        observer: &mut dyn Observer,
    ) -> Result<SecondFile<'p>, Error> {
        Ok(match self {
            OtherTables::To(target) => SecondFile::To(target),
            OtherTables::From(path, lock_timeout) => {
                let open = |progress: &mut Progress<'_>| {
                    StateFile::open((fs, clock), (path, lock_timeout), progress)
                };
                SecondFile::From(path, Arc::new(watched(Phase::Verifying, observer, open)?))
            }
        })
    }
}

impl SecondFile<'_> {
    pub(super) fn state_file(&self) -> Option<Arc<StateFile>> {
        if let SecondFile::From(_, file) = self { Some(Arc::clone(file)) } else { None }
    }
}

/// Copies a redb file with its other tables, if it has any. Consent to their loss covers only those that cannot
/// be copied. If all can, it asks for the log alone.
pub(super) fn keep(
    task: Task<'_>,
    target: Target,
    observer: &mut dyn Observer,
) -> Result<Outcome, Error> {
    let Task { source, options, .. } = task;
    let may_lose = options.allow_loss.contains(&LossName::OtherTables);
    let other_tables = watched(Phase::Verifying, observer, |progress| {
        match Keep::read(target.fs(), (source.store, &options.sink), progress) {
            Err(StoreError::Fault(_)) if may_lose => Ok(None),
            read => read,
        }
    })?;
    let other_tables = other_tables.filter(|keep| !may_lose || !keep.left_out().is_empty());
    let Some(keep) = other_tables else { return convert(task, target, None, observer) };
    let log = keep.log(source.store)?;
    let task = Task { source: Source { store: &log, ..source }, ..task };
    convert(task, target, Some(&Sharing::Keep(keep)), observer)
}

/// Migrates with a second file, which receives or supplies the other tables.
pub(super) fn split_or_join(
    task: Task<'_>,
    target: Target,
    second_file: SecondFile<'_>,
    observer: &mut dyn Observer,
) -> Result<Outcome, Error> {
    let to = match second_file {
        SecondFile::To(_) => Format::FastLog,
        SecondFile::From(..) => Format::Redb,
    };
    if task.options.to != to || task.options.group.is_some() {
        let what = format!(
            "other tables can be transferred only if all groups are converted and the target \
             format is {to}"
        );
        return Err(refused(target.path(), &what, "convert all groups, and choose that format"));
    }
    refuse_doubts(task.source, task.options)?;
    match second_file {
        SecondFile::To(file) => split(task, target, file, observer),
        SecondFile::From(path, file) => join(task, target, path, file, observer),
    }
}

/// Writes the log into `target`, and the other tables into `file`.
fn split(
    task: Task<'_>,
    target: Target,
    file: Target,
    observer: &mut dyn Observer,
) -> Result<Outcome, Error> {
    let source = task.source;
    file.refuse_overlap(source.path)?;
    refuse_same_place(&file, &target)?;
    let fs = Arc::clone(target.fs());
    let split =
        watched(Phase::Verifying, observer, |progress| Split::read(&fs, source.store, progress))?;
    let file = file.with_permissions_of(source.path)?;
    let key_count = split.shared_rows()?;
    let key_names = names_of_other_keys(source.store)?;
    let log = log_only(source.store)?;
    let task = Task { source: Source { store: &log, ..source }, ..task };
    let destined = task.destined.and_then(|destined| destined.state.as_deref());
    let final_path = destined.unwrap_or(file.path()).to_owned();
    let sharing = Sharing::Split { split, file, final_path, key_count, key_names };
    convert(task, target, Some(&sharing), observer)
}

/// Writes the log, and the other tables of the `file` at `path`, into `target`.
fn join(
    task: Task<'_>,
    target: Target,
    path: &Path,
    file: Arc<StateFile>,
    observer: &mut dyn Observer,
) -> Result<Outcome, Error> {
    let fs = Arc::clone(target.fs());
    let with_votes = rollback::with_votes_in(fs.as_ref(), path, task.source, task.rollback)?;
    let source = task.source.through(with_votes.as_ref());
    let as_redb = rollback::view(source, task.options, task.rollback);
    if let Some(view) = &as_redb {
        view.refuse_old_log()?;
    }
    let source = source.through(as_redb.as_ref());
    let mut options = task.options.clone();
    let join = watched(Phase::Verifying, observer, |progress| {
        Join::of(&fs, file, (source.store, &options.sink), as_redb.as_ref(), progress)
    })?;
    target.refuse_overlap(path)?;
    join.adapt(&mut options.sink);
    let log = join.log(source.store, as_redb.as_ref())?;
    let source = Source { store: &log, ..source };
    let task = Task { source, options: &options, as_redb: as_redb.as_ref(), ..task };
    convert(task, target, Some(&Sharing::Join { join, path: path.to_owned() }), observer)
}

/// What a migration does with other tables.
pub(super) enum Sharing {
    Keep(Keep),
    Split {
        split: Split,
        file: Target,
        /// Where `file` will be. A change in place writes it into a work directory first.
        final_path: PathBuf,
        /// How many keys of the state machine move from the tables of the log to `file`.
        key_count: u64,
        /// The names of the first of those keys.
        key_names: Vec<String>,
    },
    Join {
        join: Join,
        path: PathBuf,
    },
    /// The rollback of a log with own records: its keys, and the tables of the file at `path`.
    OwnKeys {
        keys: OwnKeys,
        fs: Arc<dyn Fs>,
        path: Option<PathBuf>,
    },
}

impl Sharing {
    /// The file that is read besides the source.
    pub(super) fn joined_file(&self) -> Option<&Path> {
        match self {
            Sharing::Join { path, .. } => Some(path),
            Sharing::OwnKeys { path, .. } => path.as_deref(),
            Sharing::Keep(_) | Sharing::Split { .. } => None,
        }
    }

    /// Adds a note, and the space that the other tables need on the file system of `target`.
    pub(super) fn add_to_plan(&self, plan: &mut Plan, target: &Target) {
        let (note, bytes) = match self {
            Sharing::Keep(keep) if keep.left_out().is_empty() => (
                format!("other tables are copied too: {}", list(&keep.tables())),
                keep.space_needed_bytes(),
            ),
            Sharing::Keep(keep) => {
                let note = format!(
                    "raftlog cannot write {}: only the application can convert multimaps, damaged \
                     tables, and tuples inside other types. `Database::upgrade()` of redb 2.6 \
                     upgrades a whole file to format 3",
                    list(keep.left_out())
                );
                (note, 0)
            }
            Sharing::Split { split, file, final_path, key_count, key_names } => {
                let path = final_path.display();
                let mut contents = describe(&split.tables(), *key_count);
                if !key_names.is_empty() {
                    contents += &format!(" ({})", key_names.join(", "));
                }
                let is_beside = device_of(file) == device_of(target);
                let bytes = if is_beside { split.space_needed_bytes() } else { 0 };
                (format!("other tables to {path}: {contents}"), bytes)
            }
            Sharing::Join { join, path } => {
                let contents = describe(&join.tables(), join.key_count());
                (
                    format!("other tables from {}: {contents}", path.display()),
                    join.space_needed_bytes(),
                )
            }
            Sharing::OwnKeys { keys, path, .. } => {
                plan.space_needed_bytes =
                    plan.space_needed_bytes.saturating_add(keys.space_needed_bytes());
                if let Some(group) = plan.groups.first_mut() {
                    group.state_keys = keys.count();
                }
                let Some(path) = path else { return };
                (
                    format!(
                        "other tables from {}: {}",
                        path.display(),
                        list(&keys.merged_tables())
                    ),
                    0,
                )
            }
        };
        plan.notes.push(note);
        plan.space_needed_bytes = plan.space_needed_bytes.saturating_add(bytes);
    }

    /// Refuses a file for the other tables whose file system is too full.
    pub(super) fn check_space(&self, outcome: Outcome) -> Result<Outcome, Error> {
        let Sharing::Split { split, file, .. } = self else { return Ok(outcome) };
        let path = file.path().to_owned();
        let needed_bytes = split.space_needed_bytes();
        match file.fs().free_bytes(parent_of(&path)).ok().flatten() {
            Some(free_bytes) if free_bytes < needed_bytes => {
                Err(Error::Space { path, outcome: Box::new(outcome), needed_bytes, free_bytes })
            }
            _ => Ok(outcome),
        }
    }

    /// Whether a new file has the persistent savepoints of the source.
    pub(super) fn keeps_savepoints(&self) -> bool {
        match self {
            Sharing::Split { .. } => true,
            Sharing::Keep(keep) => keep.keeps_savepoints(),
            Sharing::Join { .. } | Sharing::OwnKeys { .. } => false,
        }
    }

    /// Whether [`Sharing::create_target`] copies other tables into the target.
    pub(super) fn begins_with_other_tables(&self) -> bool {
        !matches!(self, Sharing::Split { .. })
    }

    /// Creates the target for the log.
    pub(super) fn create_target(
        &self,
        task: Task<'_>,
        target: Target,
        observer: &mut dyn Observer,
    ) -> Result<Box<dyn LogSink>, Error> {
        match self {
            Sharing::Join { join, .. } => {
                watched(Phase::Copying, observer, |progress| join.sink(target, progress))
            }
            Sharing::Keep(keep) => {
                watched(Phase::Copying, observer, |progress| keep.sink(target, progress))
            }
            Sharing::OwnKeys { keys, .. } => {
                watched(Phase::Copying, observer, |progress| keys.sink(target, progress))
            }
            Sharing::Split { .. } => Ok(task.maker.create(task.options, target)?),
        }
    }

    /// Compares the other tables, once the log has been compared. A split first writes their file.
    pub(super) fn complete(
        &self,
        mut verified: Verified,
        observer: &mut dyn Observer,
    ) -> Result<Verified, Error> {
        let log = &verified.log;
        let difference = match self {
            Sharing::Keep(keep) => {
                watched(Phase::Comparing, observer, |progress| keep.difference(log, progress))?
            }
            Sharing::Join { join, .. } => {
                watched(Phase::Comparing, observer, |progress| join.difference(log, progress))?
            }
            Sharing::OwnKeys { keys, fs, .. } => {
                verified.compared.state_keys += keys.count();
                let compare =
                    |progress: &mut Progress<'_>| keys.difference(fs.as_ref(), log, progress);
                watched(Phase::Comparing, observer, compare)?
            }
            Sharing::Split { split, file, .. } => {
                let split_file = write_and_compare(split, file, observer)?;
                return Ok(Verified { split_file: Some(split_file), ..verified });
            }
        };
        match difference {
            None => Ok(verified),
            Some(difference) => Err(set_aside(verified.log, difference)),
        }
    }
}

fn write_and_compare(
    split: &Split,
    file: &Target,
    observer: &mut dyn Observer,
) -> Result<SplitFile, Error> {
    let sealed = watched(Phase::Copying, observer, |progress| split.write(file.clone(), progress))?;
    match watched(Phase::Comparing, observer, |progress| split.difference(&sealed, progress))? {
        None => Ok(SplitFile { sealed, path: file.path().to_owned() }),
        Some(difference) => Err(set_aside(sealed, difference)),
    }
}

/// Runs `work` as a phase that counts bytes.
pub(crate) fn watched<T>(
    phase: Phase,
    observer: &mut dyn Observer,
    work: impl FnOnce(&mut Progress<'_>) -> Result<T, StoreError>,
) -> Result<T, Error> {
    let mut meter = Meter::start(phase, None, None, observer)?;
    let done = work(&mut |bytes| match meter.entries(EntryCount(0), bytes, observer) {
        Ok(()) => ControlFlow::Continue(()),
        Err(_) => ControlFlow::Break(()),
    })?;
    meter.finish(observer)?;
    Ok(done)
}

fn refused(path: &Path, what: &str, next_step: &str) -> Error {
    StoreError::Refused {
        path: path.to_owned(),
        what: what.to_owned(),
        next_step: next_step.to_owned(),
    }
    .into()
}

/// Refuses two targets if one is at or below the final or the temporary path of the other.
pub(super) fn refuse_same_place(file: &Target, log: &Target) -> Result<(), Error> {
    let places = |target: &Target| {
        [target.path().to_owned(), target.partial()].map(|path| {
            let parent = target.fs().canonicalize(parent_of(&path)).ok();
            parent.zip(path.file_name()).map_or(path.clone(), |(parent, name)| parent.join(name))
        })
    };
    let of_file = places(file);
    let of_log = places(log);
    let overlaps =
        |one: &PathBuf| of_log.iter().any(|other| one.starts_with(other) || other.starts_with(one));
    if of_file.iter().any(overlaps) {
        let what = "the file for the other tables and the new log would have the same path";
        return Err(refused(file.path(), what, "specify a file next to the new log"));
    }
    Ok(())
}

fn device_of(target: &Target) -> Option<u64> {
    target.fs().metadata(parent_of(target.path())).ok().map(|found| found.identity.0)
}

/// How many tables or keys a note names.
const NAMES_MAX: usize = 5;

/// The first keys of the first group that are not the log's.
fn names_of_other_keys(store: &dyn Store) -> Result<Vec<String>, StoreError> {
    let state =
        store.groups()?.first().map(|group| store.state(group)).transpose()?.unwrap_or_default();
    Ok(shortened(other_keys(&state).into_iter().map(|key| key.escape_ascii().to_string())))
}

fn shortened(mut names: impl Iterator<Item = String>) -> Vec<String> {
    let mut shown: Vec<String> = names.by_ref().take(NAMES_MAX).collect();
    if names.next().is_some() {
        shown.push("...".to_owned());
    }
    shown
}

fn count(count: u64, word: &str) -> String {
    format!("{count} {word}{}", if count == 1 { "" } else { "s" })
}

/// Tables in one line: "2 tables (kv, sessions) with 150 rows".
fn list(tables: &[(String, u64)]) -> String {
    let names = shortened(tables.iter().map(|(name, _)| name.clone())).join(", ");
    let rows = tables.iter().map(|(_, rows)| *rows).fold(0, u64::saturating_add);
    match tables.len() as u64 {
        0 => "no table".to_owned(),
        number => format!("{} ({names}) with {}", count(number, "table"), count(rows, "row")),
    }
}

fn describe(tables: &[(String, u64)], keys: u64) -> String {
    if keys == 0 {
        return list(tables);
    }
    let keys = format!("{} of the state machine", count(keys, "key"));
    if tables.is_empty() { keys } else { format!("{}, and {keys}", list(tables)) }
}
