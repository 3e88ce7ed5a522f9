//! The file handling of `import_from`, in which the program's own store reads the old log. The adapter
//! copies and compares, because only it knows the traits of its Raft library.
//!
//! The adapter calls `Builder::begin_import`, then [`Import::copies`] for each of the [`Work::steps`],
//! and then `Builder::finish_import`.

use std::marker::PhantomData;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};

use crate::error::Error;
use crate::files::{Files, IMPORTING, ImportLock, OldLog};
use crate::import::closed::ClosedStore;
use crate::import::pages::refuse_damaged_redb;
use crate::import::redb_log::never_cancel;
use crate::import::{Progress, destinations, two_logs};
use crate::log::{Adapter, Log};
use crate::node_record;
use crate::settings::{Purpose, Settings, normalised};
use raftlog_fastlog::policy::{Ack, Durability};
use raftlog_model::GroupId;
use raftlog_store_core::api::RedbSchema;
use raftlog_store_core::formats::embedded::GroupLayout;
use raftlog_store_core::formats::redb::RedbStore;
use raftlog_store_core::formats::redb::other_tables::Split;
use raftlog_store_core::io::shell::with_suffix;
use raftlog_store_core::target::Ownership;
use raftlog_store_core::target::placeholder::Placeholder;
use raftlog_vfs::{FileKind, parent_of};

/// What an adapter has to do with the two logs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Work {
    /// The log has moved already.
    Nothing,
    /// Both logs exist, and must be equal.
    Compare,
    /// Copy the log, open the copy again, and compare it.
    Copy,
}

impl Work {
    /// The passes over the two logs.
    pub fn steps(self) -> &'static [Work] {
        match self {
            Work::Nothing => &[],
            Work::Compare => &[Work::Compare],
            Work::Copy => &[Work::Copy, Work::Compare],
        }
    }
}

/// An import that has begun. All its functions wait for the disk.
pub struct Import<A> {
    settings: Settings,
    old: PathBuf,
    work: Work,
    /// Where the old store goes, if the state machine continues with it.
    state: Option<PathBuf>,
    lock: Mutex<Option<ImportLock>>,
    adapter: PhantomData<fn() -> A>,
}

/// Refuses places between which a store cannot be swapped with a placeholder in one step.
pub(super) fn check_places(settings: &Settings, old: &Path) -> Result<(), Error> {
    let fs = &settings.fs;
    let files = Files(fs);
    if old.file_name().is_none() {
        return Err(Error::refused(old, "expected a path that ends in the name of the store"));
    }
    let is_link = fs.symlink_metadata(old).is_ok_and(|found| found.kind == FileKind::Link);
    if is_link || (files.exists(old)? && fs.is_mount_point(old).unwrap_or_default()) {
        let what = "expected a file or a directory that can be renamed, found a link or a mount point. \
             Move the store into a subdirectory, and specify that subdirectory";
        return Err(Error::refused(old, what));
    }
    let Some(state) = &settings.other_tables else { return Ok(()) };
    let dir = |path: &Path| fs.canonicalize(parent_of(path)).ok();
    if dir(state) != dir(old) || state.file_name() == old.file_name() {
        let what = "expected a different name in the same directory as the old store, which will be \
             renamed to this path";
        return Err(Error::refused(state, what));
    }
    Ok(())
}

/// The place of the store that the state machine uses, spelled as a neighbour of `old`.
pub(super) fn state_machine_of(settings: &Settings, old: &Path) -> Option<PathBuf> {
    settings.other_tables.as_deref().and_then(Path::file_name).map(|name| old.with_file_name(name))
}

/// Whether `log` is known to have every group of the imported store.
pub(super) fn has_imported_groups(log: &Log) -> bool {
    let engine = log.engine();
    let states = engine.groups().into_iter().filter_map(|(_, number)| engine.state(number));
    let counts = Vec::from_iter(states.filter_map(|state| GroupLayout::imported_groups(&state)));
    // Each imported group notes how many were imported, so that many groups must still have the note.
    engine.group(&GroupId::Unnamed).is_some() || counts.first() == Some(&counts.len())
}

/// Refuses a codec that could change what a command means. A later append cannot be refused instead, because
/// openraft would stop on every node that gets the command. The files play no part, so that the author sees
/// this error at the first test, and not on some nodes of a cluster.
fn refuse_lossy_codec(settings: &Settings) -> Result<(), Error> {
    let is_lossy = settings.types.is_some_and(|types| types.is_codec_lossy);
    if !is_lossy || settings.allows_lossy_codec {
        return Ok(());
    }
    Err(Error::Settings(format!(
        "{}: the codec {} reads `Some(None)` as `None`, so this node could apply a command \
         differently from the nodes on the old store. If the old store has this codec too, or this \
         node already runs on FastLog with this codec, add `.allow_lossy_codec()` to the builder. \
         Otherwise import with the codec of the old store",
        settings.path.display(),
        settings.program.name
    )))
}

/// Refuses `other_tables_to` after an import without it, because the state machine would start empty.
fn refuse_state_left_behind(settings: &Settings, old: &Path) -> Result<(), Error> {
    let files = Files(&settings.fs);
    let Some(state) = state_machine_of(settings, old) else { return Ok(()) };
    if files.old_log(old)? != OldLog::Placeholder
        || files.old_log(&state)? == OldLog::Present
        || files.exists(&with_suffix(&state, IMPORTING))?
    {
        return Ok(());
    }
    let fs = settings.fs.as_ref();
    let Some(kept) = Placeholder::at(fs, old).and_then(|found| found.imported_store(fs)) else {
        return Ok(());
    };
    if files.old_log(&kept)? != OldLog::Present {
        return Ok(());
    }
    let what = format!(
        "expected the store of the state machine, found nothing. If it was at this path, put it \
         back. If the log was imported without `other_tables_to`, its store is now {}: if the state \
         machine is in that store, rename it to this path; if not, move it out of the directory",
        kept.display()
    );
    Err(Error::Import { path: state, what })
}

/// Whether the redb file `state` has exactly the other tables of the redb file `old`.
fn is_split_into(settings: &Settings, old: &Path, state: &Path) -> bool {
    let difference = || {
        let log = RedbStore::open(settings.fs.as_ref(), old, &RedbSchema::default(), None)?;
        Split::read(&settings.fs, &log, &mut never_cancel)?.difference_at(state, &mut never_cancel)
    };
    matches!(difference(), Ok(None))
}

/// Opens a store for each of the groups `ids`, and creates missing groups if `creates` is set. `None`
/// if the log then lacks one of these groups, or has another group.
pub(super) fn stores<A: Adapter>(
    log: &Log,
    ids: &[GroupId],
    creates: bool,
) -> Result<Option<Vec<A>>, Error> {
    let mut stores = Vec::new();
    let mut last_change = None;
    for id in ids {
        let group = match log.engine().group(id) {
            Some(number) => {
                let (group, change) = log.submit_open(id, number)?;
                last_change = change.or(last_change);
                group
            }
            // Closing the copy makes its groups durable.
            None if creates => log.submit_create(id)?.0,
            None => return Ok(None),
        };
        stores.push(A::from(group));
    }
    // The log keeps its order, so one wait covers all groups.
    if let Some(change) = last_change {
        change.wait_for(Ack::Written)?;
    }
    if stores.len() != log.engine().groups().len() {
        return Ok(None);
    }
    Ok(Some(stores))
}

/// Takes the import lock if there is a store at `old`, after checking that it can be imported.
fn lock_for_import(settings: &Settings, old: &Path) -> Result<Option<ImportLock>, Error> {
    let files = Files(&settings.fs);
    let new = settings.path.as_path();
    if files.old_log(old)? != OldLog::Present {
        return Ok(None);
    }
    check_places(settings, old)?;
    if !files.holds_store(new)? {
        files.require_free(new, old)?;
    }
    Ok(Some(files.lock(new)?))
}

/// The path to which the old store will be renamed for the state machine, if any. It must be free.
fn destination_of_old_store(settings: &Settings, old: &Path) -> Result<Option<PathBuf>, Error> {
    let files = Files(&settings.fs);
    let has_fastlog = files.holds_store(&settings.path)?;
    let Some(state) = state_machine_of(settings, old) else { return Ok(None) };
    // A conversion side by side has already given the state machine its own file.
    if has_fastlog && is_split_into(settings, old, &state) {
        return Ok(None);
    }
    if files.old_log(&state)? == OldLog::Present {
        let what = format!(
            "expected nothing at this path, because {} will be renamed to it. Open the log \
             before the state machine, and move this path out of the directory",
            old.display()
        );
        return Err(Error::refused(&state, what));
    }
    Ok(Some(state))
}

impl<A: Adapter> Import<A> {
    /// Decides from the old store and the FastLog what has to be done. If there is work, no other
    /// process can import until this value is dropped.
    pub(crate) fn begin(settings: Settings, old: PathBuf) -> Result<Import<A>, Error> {
        let old = normalised(old);
        let settings = Settings { old_log: Some(old.clone()), has_own_store: true, ..settings };
        // Wrong settings are refused before an import begins.
        settings.new_group()?;
        refuse_lossy_codec(&settings)?;
        let files = Files(&settings.fs);
        let lock = lock_for_import(&settings, &old)?;
        let mut work = Work::Nothing;
        let mut state = None;
        // Another process may have imported the log before this process got the lock.
        if lock.is_some() && files.old_log(&old)? == OldLog::Present {
            state = destination_of_old_store(&settings, &old)?;
            let remedy = "The file is unchanged. Verify it with the raftlog tool, which says how to repair \
                the node";
            refuse_damaged_redb(&settings, &old, remedy)?;
            for path in destinations(&settings) {
                files.discard(&with_suffix(path, IMPORTING))?;
            }
            work = if files.holds_store(&settings.path)? { Work::Compare } else { Work::Copy };
        }
        refuse_state_left_behind(&settings, &old)?;
        Ok(Import { settings, old, work, state, lock: Mutex::new(lock), adapter: PhantomData })
    }

    /// What is left to do.
    pub fn work(&self) -> Work {
        self.work
    }

    /// See `Builder::allow_missing_snapshot`.
    pub fn allows_missing_snapshot(&self) -> bool {
        self.settings.allows_missing_snapshot
    }

    /// Starts to measure the progress of that work.
    pub fn progress(&self) -> Progress {
        Progress::new(&self.settings.clock, &self.old)
    }

    /// Where the program's own store is.
    pub fn old(&self) -> &Path {
        &self.old
    }

    /// Opens the copy for this `step`, and returns a store for each of `ids`. The adapter must close one of
    /// them, which closes all and syncs the copy.
    pub fn copies(&self, step: Work, ids: &[GroupId]) -> Result<Vec<A>, Error> {
        let new = &self.settings.path;
        let path = if self.work == Work::Copy { with_suffix(new, IMPORTING) } else { new.clone() };
        let imported_groups = Some(ids.len());
        let mut settings = Settings { path, imported_groups, ..self.settings.clone() };
        if step == Work::Copy {
            // A crash discards the copy, so only its close has to sync.
            settings.is_unfinished_copy = true;
            settings.options.level = Some(Durability::Low);
            settings.options.follow_load = true;
        }
        let log = Log::open_for_copy(settings, Purpose::Import)?;
        if self.work == Work::Copy {
            log.keep_record(node_record::for_import(
                &self.settings,
                &self.old,
                self.state.is_some(),
            ));
        }
        let found = stores(&log, ids, self.work == Work::Copy)?;
        found.ok_or_else(|| self.differ("their groups"))
    }

    /// The error for a copy that is not equal to the old log.
    pub fn differ(&self, difference: &str) -> Error {
        if self.work == Work::Compare {
            return two_logs(&self.old, &self.settings.path, difference);
        }
        let what = format!("its copy differs in {difference}. The log is unchanged");
        Error::Import { path: self.old.clone(), what }
    }

    /// Puts the placeholder in the place of the old store. Both logs must be closed, and equal. Returns
    /// the settings with which the node then starts.
    pub(crate) fn finish(&self) -> Result<Settings, Error> {
        let files = Files(&self.settings.fs);
        let new = self.settings.path.as_path();
        if self.work != Work::Nothing {
            // The program's store has just given up its own lock.
            let closed = ClosedStore::hold(files, self.settings.clock.as_ref(), &self.old)?;
            #[cfg(feature = "tracing")]
            tracing::info!(from = %self.old.display(), to = %new.display(), "imported the log");
            if self.work == Work::Copy {
                let fs = self.settings.fs.as_ref();
                Ownership::for_copy(fs, &self.old, new)?.apply(fs, &with_suffix(new, IMPORTING))?;
                // This sync is not needed for safety: the engine synced this directory when it
                // created the copy, which still has the same name.
                files.sync_parent(new)?;
            }
            // The state machine goes on with this store, or an export starts from it.
            files.sync_tree(&self.old)?;
            files.retire(
                &self.old,
                new,
                self.state.as_deref(),
                self.settings.has_own_store,
                &|path| closed.check(path),
            )?;
        }
        let lock = self.lock.lock().unwrap_or_else(PoisonError::into_inner).take();
        if let Some(lock) = lock {
            lock.release()?;
        }
        Ok(self.settings.clone())
    }
}
