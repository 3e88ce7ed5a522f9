//! Migrates a log that shares its redb file with a state machine: splits the other tables off into
//! a file of their own, or joins them with the log again.

use std::ops::ControlFlow;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use crate::event::{EntryCount, Meter, Observer, Phase};
use crate::migrate::unread::refuse_doubts;
use crate::migrate::{Error, LossName, Options, Outcome, Plan, Source, TargetMaker, Task, run_job};
use crate::store::embedded::{Instructions, WayBack};
use crate::store::redb::other_tables::{
    Join, Keep, Progress, Split, StateFile, log_only, other_keys,
};
use crate::store::target::{Sealed, Target};
use crate::store::{Format, LogSink, Store, StoreError};
use crate::vfs::{Clock, Fs, parent_of};

/// The redb file for everything that is not the log.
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
    pub(super) fn open(
        self,
        on: (&dyn Fs, &dyn Clock),
        observer: &mut dyn Observer,
    ) -> Result<SecondFile<'p>, Error> {
        Ok(match self {
            OtherTables::To(target) => SecondFile::To(target),
            OtherTables::From(path, lock_timeout) => {
                let open = |progress: &mut Progress<'_>| {
                    StateFile::open(on, (path, lock_timeout), progress)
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

/// Like [`run`](crate::migrate::run), with a second file for the other tables. After a split, that
/// file gets its name first, and is removed again if the log cannot get its name.
///
/// # Errors
/// As `run`. The options must choose no group, and the format that [`OtherTables`] names.
pub fn run_with_other_tables(
    source: Source<'_>,
    (target, other_tables): (Target, OtherTables<'_>),
    options: &Options,
    maker: &dyn TargetMaker,
    clock: &dyn Clock,
    observer: &mut dyn Observer,
) -> Result<Outcome, Error> {
    let server = options.product.map(Into::into);
    let other_tables = other_tables.open((target.fs().as_ref(), clock), observer)?;
    let rollback = &Instructions { file: other_tables.state_file(), ..options.instructions() };
    let task = Task {
        source,
        options,
        server,
        maker,
        clock,
        rollback,
        destined: None,
        loss_in_node: None,
        rollback_gaps: None,
    };
    split_or_join(task, target, other_tables, observer)
}

/// Migrates without a second file. From one redb file to the next, the other tables go along, unless the
/// operator has chosen to lose them.
pub(super) fn keep(
    task: Task<'_>,
    target: Target,
    observer: &mut dyn Observer,
) -> Result<Outcome, Error> {
    let Task { source, options, .. } = task;
    refuse_doubts(source, options)?;
    let is_wanted = (source.store.format(), options.to) == (Format::Redb, Format::Redb)
        && options.group.is_none()
        && !options.allow_loss.contains(&LossName::OtherTables);
    let read = |progress: &mut Progress<'_>| {
        Keep::read(target.fs(), (source.store, &options.sink), progress)
    };
    let Some(keep) =
        is_wanted.then(|| watched(Phase::Verifying, observer, read)).transpose()?.flatten()
    else {
        return run_job(task, target, source.path, &Sharing::Nothing, observer);
    };
    let log = keep.log(source.store)?;
    let task = Task { source: Source { store: &log, ..source }, ..task };
    run_job(task, target, source.path, &Sharing::Keep(keep), observer)
}

pub(super) fn split_or_join(
    task: Task<'_>,
    target: Target,
    other_tables: SecondFile<'_>,
    observer: &mut dyn Observer,
) -> Result<Outcome, Error> {
    let Task { source, options, .. } = task;
    let to = if matches!(other_tables, SecondFile::To(_)) { Format::FastLog } else { Format::Redb };
    if options.to != to || options.group.is_some() {
        let what = format!(
            "other tables can be transferred only if all groups are converted and the target \
             format is {to}"
        );
        return Err(refused(target.path(), &what, "convert all groups, and choose that format"));
    }
    refuse_doubts(source, options)?;
    let fs = target.fs().clone();
    let way_back = task.way_back();
    way_back.as_ref().map(WayBack::refuse_old_log).transpose()?;
    let source = way_back.as_ref().map_or(source, |store| Source { store, ..source });
    let mut options = options.clone();
    let (log, sharing, owner) = match other_tables {
        SecondFile::To(file) => {
            file.refuse_overlap(source.path)?;
            refuse_same_place(&file, &target)?;
            let read = |progress: &mut Progress<'_>| Split::read(&fs, source.store, progress);
            let split = watched(Phase::Verifying, observer, read)?;
            let file = file.with_permissions_of(source.path)?;
            let keys = (split.shared_rows()?, names_of_other_keys(source.store)?);
            (log_only(source.store)?, Sharing::Split { split, file, keys }, source.path)
        }
        SecondFile::From(path, file) => {
            let join = watched(Phase::Verifying, observer, |progress| {
                Join::of(&fs, file, (source.store, &options.sink), progress)
            })?;
            target.refuse_overlap(path)?;
            join.adapt(&mut options.sink);
            (join.log(source.store)?, Sharing::Join { join, path: path.to_owned() }, path)
        }
    };
    let source = Source { store: &log, ..source };
    run_job(Task { source, options: &options, ..task }, target, owner, &sharing, observer)
}

/// What a migration does with other tables.
pub(super) enum Sharing {
    Nothing,
    Keep(Keep),
    /// `keys` are the number of rows that leave the tables of the log, and the names of some.
    Split {
        split: Split,
        file: Target,
        keys: (u64, Vec<String>),
    },
    Join {
        join: Join,
        path: PathBuf,
    },
}

impl Sharing {
    /// The file that is read besides the source.
    pub(super) fn second_source(&self) -> Option<&Path> {
        if let Sharing::Join { path, .. } = self { Some(path) } else { None }
    }

    /// Adds a note, and the space that the other tables need on the file system of `target`.
    pub(super) fn add_to_plan(&self, plan: &mut Plan, target: &Target) {
        let (note, bytes) = match self {
            Sharing::Nothing => return,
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
            Sharing::Split { split, file, keys: (count, names) } => {
                let (mut contents, path) =
                    (describe(&split.tables(), *count), file.path().display());
                contents.extend((!names.is_empty()).then(|| format!(" ({})", names.join(", "))));
                let is_beside = device_of(file) == device_of(target);
                let bytes = if is_beside { split.space_needed_bytes() } else { 0 };
                (format!("other tables to {path}: {contents}"), bytes)
            }
            Sharing::Join { join, path } => {
                // The first note of a redb target says which releases open its file format.
                if let Some(note) =
                    plan.notes.first_mut().filter(|_| join.is_of_redb_2_in_format_3())
                {
                    "file format 3 as redb 2.6 writes it".clone_into(note);
                }
                let contents = describe(&join.tables(), join.key_count());
                (
                    format!("other tables from {}: {contents}", path.display()),
                    join.space_needed_bytes(),
                )
            }
        };
        plan.notes.push(note);
        plan.space_needed_bytes = plan.space_needed_bytes.saturating_add(bytes);
    }

    /// Refuses a file for the other tables whose file system is too full.
    pub(super) fn check_space(&self, outcome: Outcome) -> Result<Outcome, Error> {
        let Sharing::Split { split, file, .. } = self else { return Ok(outcome) };
        let (path, needed_bytes) = (file.path().to_owned(), split.space_needed_bytes());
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
            Sharing::Nothing | Sharing::Join { .. } => false,
        }
    }

    /// Whether [`Sharing::create`] copies other tables into the target.
    pub(super) fn begins_with_other_tables(&self) -> bool {
        matches!(self, Sharing::Keep(_) | Sharing::Join { .. })
    }

    /// Creates the target for the log.
    pub(super) fn create(
        &self,
        (options, maker): (&Options, &dyn TargetMaker),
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
            _ => Ok(maker.create(options, target)?),
        }
    }

    /// Writes the other tables if they get a file of their own, and compares them. `log` has been
    /// compared already.
    pub(super) fn complete(
        &self,
        log: Sealed,
        observer: &mut dyn Observer,
    ) -> Result<Written, Error> {
        let mismatch = |difference, sealed: Sealed| {
            Err(Error::Mismatch { difference, set_aside: sealed.set_aside()? })
        };
        let unless = |difference, log| match difference {
            None => Ok(Written { log, other_tables: None }),
            Some(difference) => mismatch(difference, log),
        };
        match self {
            Sharing::Nothing => unless(None, log),
            Sharing::Keep(keep) => unless(
                watched(Phase::Comparing, observer, |progress| keep.difference(&log, progress))?,
                log,
            ),
            Sharing::Split { split, file, .. } => {
                let sealed = watched(Phase::Copying, observer, |progress| {
                    split.write(file.clone(), progress)
                })?;
                match watched(Phase::Comparing, observer, |progress| {
                    split.difference(&sealed, progress)
                })? {
                    None => {
                        Ok(Written { log, other_tables: Some((sealed, file.path().to_owned())) })
                    }
                    Some(difference) => mismatch(difference, sealed),
                }
            }
            Sharing::Join { join, .. } => unless(
                watched(Phase::Comparing, observer, |progress| join.difference(&log, progress))?,
                log,
            ),
        }
    }
}

/// The compared targets of a migration, under their temporary names.
pub(super) struct Written {
    log: Sealed,
    /// The file with the other tables, and its final path.
    other_tables: Option<(Sealed, PathBuf)>,
}

impl Written {
    /// Gives the targets their names. The log comes last, so it never exists without its state
    /// machine.
    pub(super) fn publish(self, target: &Target) -> Result<(), StoreError> {
        let Some((file, path)) = self.other_tables else { return self.log.publish().map(drop) };
        let fs: &dyn Fs = target.fs().as_ref();
        let identity = |path: &Path| fs.symlink_metadata(path).ok().map(|found| found.identity);
        let (own_file, own_log) = (identity(&file.partial()), identity(&self.log.partial()));
        let published = file.publish().and_then(|_| self.log.publish()).map(drop);
        // A failure may come before or after a rename, and another file may have taken a name.
        let has_name = |path: &Path, own| identity(path).is_some_and(|found| Some(found) == own);
        if published.is_err() && !has_name(target.path(), own_log) && has_name(&path, own_file) {
            // The first error is the one to report. The sync is not needed for safety, because a power
            // cut between the two renames leaves this file without the log too.
            let _result = fs.remove(&path).and_then(|()| fs.sync_dir(parent_of(&path)));
        }
        published
    }
}

/// Runs `work` as a phase that counts bytes.
fn watched<T>(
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

fn refused(path: &Path, what: &str, way_out: &str) -> Error {
    let (path, what, way_out) = (path.to_owned(), what.to_owned(), way_out.to_owned());
    StoreError::Refused { path, what, way_out }.into()
}

/// Refuses two targets if one is at or below the final or the temporary path of the other.
fn refuse_same_place(file: &Target, log: &Target) -> Result<(), Error> {
    let places = |target: &Target| {
        [target.path().to_owned(), target.partial()].map(|path| {
            let parent = target.fs().canonicalize(parent_of(&path)).ok();
            parent.zip(path.file_name()).map_or(path.clone(), |(parent, name)| parent.join(name))
        })
    };
    let (of_file, of_log) = (places(file), places(log));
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
    shown.extend(names.next().map(|_| "...".to_owned()));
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
    format!("{}, and {} of the state machine", list(tables), count(keys, "key"))
}
