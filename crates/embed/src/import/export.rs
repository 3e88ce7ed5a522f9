//! Moves a log from FastLog to the program's own store. At no moment can the old program start on a
//! log that is not complete:
//!
//! 1. The [`Base`] is copied to `NAME.exporting`. The adapter brings that copy up to date with the
//!    FastLog, and compares the two. The placeholder is still at the path of the old log.
//! 2. The copy and the placeholder swap their names in one step. If the state machine uses the imported
//!    store, the copy first replaces that store, so that there are never two state machines.
//! 3. The FastLog is renamed. If the power fails first, the next export or import compares the two.

use std::marker::PhantomData;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::error::Error;
use crate::files::{EXPORTED, Files, OldLog, failed};
use crate::import::base::{Base, advice_for_keys, placeholder_names_store};
use crate::import::closed::{ClosedStore, Listing};
use crate::import::own_store::{Work, state_machine_of, stores};
use crate::import::{Progress, take_over, two_logs};
use crate::log::{Adapter, Log};
use crate::neighbours::REDB;
use crate::node_record;
use crate::settings::{Purpose, Settings, normalised};
use raftlog_model::GroupId;
use raftlog_store_core::app_files::why_outdated;
use raftlog_store_core::io::shell::with_suffix;
use raftlog_store_core::target::{Ownership, Target};
use raftlog_vfs::parent_of;

/// Ends the name of a store that is being written.
const EXPORTING: &str = ".exporting";
/// The endings of files that a closed store may leave beside itself, and that hold none of its data.
const WITHOUT_DATA: [&str; 4] = ["lock", ".pid", "-shm", "-journal"];

/// An export that has begun. All its functions wait for the disk.
pub struct Export<A> {
    settings: Settings,
    /// The path of the old log, where the exported store ends up.
    old: PathBuf,
    /// Where the program's store is opened.
    store: PathBuf,
    work: Work,
    /// What `store` is a copy of, while that copy is unfinished.
    base: Option<Base>,
    /// The files of that base when they were copied.
    copied: Listing,
    /// The FastLog, if there is one. Its lock keeps the new program and other exports out.
    log: Option<Log>,
    adapter: PhantomData<fn() -> A>,
}

impl<A> Drop for Export<A> {
    fn drop(&mut self) {
        // The node may go on with its FastLog, and then needs the space.
        if self.base.is_some() {
            let _repeated_by_next_export = discard_copy(Files(&self.settings.fs), &self.old);
        }
    }
}

impl<A: Adapter> Export<A> {
    /// Opens the FastLog if there is one, and decides what has to be done.
    pub(crate) fn begin(settings: Settings, old: PathBuf) -> Result<Export<A>, Error> {
        let old = normalised(old);
        let settings = Settings { old_log: Some(old.clone()), ..settings };
        let files = Files(&settings.fs);
        if files.old_log(&old)? != OldLog::Present {
            // This finishes an import that a power cut has interrupted, and notices a log that is lost.
            take_over(&settings, &old)?;
        }
        let log = open_fastlog(&settings, &old)?;
        let (work, base) = match &log {
            None => (Work::Nothing, None),
            Some(_) if files.old_log(&old)? == OldLog::Present => (Work::Compare, None),
            Some(log) => (Work::Copy, Some(Base::find(log, &old)?)),
        };
        let store = if work == Work::Copy { with_suffix(&old, EXPORTING) } else { old.clone() };
        Ok(Export {
            settings,
            old,
            store,
            work,
            base,
            copied: Listing::new(),
            log,
            adapter: PhantomData,
        })
    }

    /// The store of the state machine, if it will be copied. The program must first open and close that
    /// store, because after a crash its newest writes may be in a journal beside it.
    pub fn shared_store(&self) -> Option<&Path> {
        match &self.base {
            Some(Base::Shared(path)) => Some(path),
            _ => None,
        }
    }

    /// Gets the store ready to be opened for this step.
    pub fn prepare(&mut self, step: Work) -> Result<(), Error> {
        if step == Work::Copy {
            return self.copy_base();
        }
        if self.work == Work::Copy {
            // The copy was just closed, and cannot be opened again until its locks are released.
            self.hold(&self.store)?;
        }
        Ok(())
    }

    /// Handles a store that the program could not open in this `step`. If this succeeds, the copy is gone,
    /// and the program creates a new store: after `import_redb`, it may export to any other kind of store.
    pub fn after_failed_open(&mut self, step: Work, why: String) -> Result<(), Error> {
        let files = Files(&self.settings.fs);
        if step == Work::Copy
            && let Some(Base::Imported(base)) = &self.base
            && files.begins_with(base, REDB)
            && !placeholder_names_store(&self.settings, &self.old)
        {
            self.base = Some(Base::Unreadable { imported: base.clone(), why });
            return discard_copy(files, &self.old);
        }
        Err(self.with_next_step(self.open_error(why)))
    }

    fn open_error(&self, why: String) -> Error {
        Error::OwnStore { path: self.store.clone(), action: "open the store", why }
    }

    /// Adds advice to an error of the program's store: the base may have caused the error, and an export
    /// without the base may succeed.
    pub fn with_next_step(&self, mut error: Error) -> Error {
        let Error::OwnStore { why, .. } = &mut error else { return error };
        match &self.base {
            Some(Base::Imported(imported) | Base::Unreadable { imported, .. }) => {
                *why += &format!(
                    ". The export starts from a copy of {}; to export only the log, move that store out \
                     of the directory, and put an empty file in its place",
                    imported.display()
                );
            }
            Some(Base::Keys(seed)) => *why += &format!(". {}", advice_for_keys(seed, &self.old)),
            _ => {}
        }
        error
    }

    /// Creates `NAME.exporting` from the base. Without a base to copy, the program creates a new store.
    fn copy_base(&mut self) -> Result<(), Error> {
        let files = Files(&self.settings.fs);
        discard_copy(files, &self.old)?;
        if let Some(Base::Keys(seed)) = &self.base {
            let written = Target::check(Arc::clone(files.0), &self.store, true)
                .and_then(|target| seed.write(target));
            return written
                .map_err(|error| self.with_next_step(self.open_error(error.to_string())));
        }
        let Some(Base::Imported(base) | Base::Shared(base)) = &self.base else { return Ok(()) };
        let closed = self.hold(base)?;
        self.refuse_outdated_state()?;
        #[cfg(feature = "tracing")]
        tracing::info!(from = %base.display(), to = %self.store.display(), "copying the store");
        files.copy_tree(base, &self.store)?;
        self.copied = closed.into_listing();
        Ok(())
    }

    /// Refuses a store of the state machine that is too old for the log. The old application would start
    /// on it, and skip entries whose effects are gone.
    fn refuse_outdated_state(&self) -> Result<(), Error> {
        let Some(state) = self.shared_store() else { return Ok(()) };
        let Some(log) = &self.log else { return Ok(()) };
        let groups = node_record::groups_of(log.engine()).map(|(id, _, state)| (id, state));
        let fs = self.settings.fs.as_ref();
        let Some(why) = why_outdated(fs, state, &Vec::from_iter(groups)) else { return Ok(()) };
        let what = format!(
            "the store of the state machine {why}. Put its current copy back, or start the \
             application on FastLog once, if it can load a snapshot. Then export again"
        );
        Err(Error::Import { path: state.to_owned(), what })
    }

    /// Waits until a store has released its locks, which some stores do only after they were dropped.
    fn hold<'s>(&'s self, store: &'s Path) -> Result<ClosedStore<'s>, Error> {
        ClosedStore::hold(Files(&self.settings.fs), self.settings.clock.as_ref(), store)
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

    /// Where the program's own store is to be opened.
    pub fn store(&self) -> &Path {
        &self.store
    }

    /// The groups of the FastLog, sorted. `is_single` says whether the program expects only one.
    pub fn groups(&self, is_single: bool) -> Result<Vec<(GroupId, A)>, Error> {
        let Some(log) = &self.log else { return Ok(Vec::new()) };
        if is_single {
            return Ok(vec![(GroupId::Unnamed, A::from(log.only_group()?))]);
        }
        let ids: Vec<GroupId> = log.engine().groups().into_iter().map(|(id, _)| id).collect();
        let found = stores(log, &ids, false)?.unwrap_or_default();
        Ok(ids.into_iter().zip(found).collect())
    }

    /// The error for a store that is not equal to the FastLog.
    pub fn differ(&self, difference: &str) -> Error {
        if self.work == Work::Compare {
            return two_logs(&self.old, &self.settings.path, difference);
        }
        let mut what = format!(
            "expected the store to return what it was given, but it differs in {difference}. The node's \
             log is still {}",
            self.settings.path.display()
        );
        if let Some(Base::Imported(base)) = &self.base {
            what += &format!(
                ". The export started from {}, which must be the store that this log was imported from. \
                 Only if that store belongs to another node or log, move it out of the directory, and put \
                 an empty file in its place; the export then lacks that store's other keys and tables",
                base.display()
            );
        }
        Error::Import { path: self.store.clone(), what }
    }

    /// Gives the store its place, and retires the FastLog. The store must be closed, and equal.
    pub fn finish(mut self) -> Result<(), Error> {
        let Some(log) = self.log.take() else { return Ok(()) };
        if let Some(base) = &self.base {
            self.refuse_incomplete_store()?;
            base.refuse_outdated_keys(&self.store, &log)?;
        }
        if let Some(base) = self.base.take() {
            // Warn first, because after a power cut the next export would not know the base.
            base.warn_of_gaps(&self.old, &log);
            self.publish(&base)?;
        }
        let files = Files(&self.settings.fs);
        let new = self.settings.path.as_path();
        // A killed export may not have synced its last swap.
        files.sync_parent(&self.old)?;
        discard_copy(files, &self.old)?;
        // The swap with a shared store has left the placeholder at the path of the state machine.
        if let Some(state) = state_machine_of(&self.settings, &self.old)
            && files.old_log(&state)? == OldLog::Placeholder
        {
            files.discard(&state)?;
        }
        log.shared.close()?;
        files.rename(new, &files.name_to_keep(new, EXPORTED)?)
    }

    /// Refuses a store that has passed the comparison, but would lack data under its final name.
    fn refuse_incomplete_store(&self) -> Result<(), Error> {
        let files = Files(&self.settings.fs);
        // If the program has created a redb file, it can read the imported redb file too. Only a fault
        // such as a full disk has kept it from opening the copy, so the base must not be dropped.
        if let Some(Base::Unreadable { why, .. }) = &self.base
            && files.begins_with(&self.store, REDB)
        {
            return Err(self.with_next_step(self.open_error(why.clone())));
        }
        let _closed = self.hold(&self.store)?;
        for path in files_of_copy(files, &self.old)? {
            let name = path.to_string_lossy().to_lowercase();
            let is_beside = path.file_name() != self.store.file_name();
            let may_have_data = !WITHOUT_DATA.iter().any(|ending| name.ends_with(ending));
            if is_beside && may_have_data && files.holds_data(&path)? {
                let what = "expected a store that is one file or one directory, but it has also \
                    written this file, which the export would leave behind. The node's log is still \
                    the FastLog. Make the store keep all its files at or below the path that it is given";
                return Err(Error::Import { path, what: what.to_owned() });
            }
        }
        Ok(())
    }

    /// Step 2: syncs the exported store, and puts it in the place of the placeholder.
    fn publish(&self, base: &Base) -> Result<(), Error> {
        let fs = self.settings.fs.as_ref();
        let files = Files(&self.settings.fs);
        let _closed = self.hold(&self.store)?;
        // A copy has the owner of its base, and a new store gets the owner of the FastLog.
        let is_copy_of_base = matches!(base, Base::Imported(_) | Base::Shared(_));
        if !is_copy_of_base {
            Ownership::for_copy(fs, &self.settings.path, &self.store)?.apply(fs, &self.store)?;
        }
        files.sync_tree(&self.store)?;
        let replace = |from: &Path, to: &Path| {
            if files.exchange(from, to)? { Ok(()) } else { files.rename(from, to) }
        };
        let Base::Shared(state) = base else { return replace(&self.store, &self.old) };
        self.replace_shared_store(state)?;
        replace(state, &self.old)
    }

    /// Puts the copy in the place of `state`, unless the state machine has written there since.
    fn replace_shared_store(&self, state: &Path) -> Result<(), Error> {
        let files = Files(&self.settings.fs);
        let closed = self.hold(state)?;
        if !closed.was_used(state, &self.copied)? {
            if !files.exchange(&self.store, state)? {
                return files.rename(&self.store, state);
            }
            // The state machine's store is now at `self.store`. A write just before the swap undoes it.
            if !closed.was_used(&self.store, &self.copied)? {
                return Ok(());
            }
            files.exchange(&self.store, state)?;
        }
        discard_copy(files, &self.old)?;
        let what = "expected a closed store, but it was used during the export. The node's log is \
            still the FastLog. Close the state machine, and export again";
        Err(Error::Import { path: state.to_owned(), what: what.to_owned() })
    }
}

/// Opens the FastLog, if there is one. Refuses a FastLog that belongs to another node than `old`.
fn open_fastlog(settings: &Settings, old: &Path) -> Result<Option<Log>, Error> {
    let files = Files(&settings.fs);
    if !files.holds_store(&settings.path)? {
        return Ok(None);
    }
    require_renamable(settings)?;
    let log = Log::open_for_copy(settings.clone(), Purpose::Export)?;
    let node = node_record::read(settings, log.engine());
    node_record::refuse_linked_copy(settings, &node)?;
    if files.exists(old)? {
        node.refuse_other_node(settings.fs.as_ref(), old)?;
    }
    Ok(Some(log))
}

/// The last step of an export renames the FastLog, and must not fail once the store is in place.
fn require_renamable(settings: &Settings) -> Result<(), Error> {
    let fs = settings.fs.as_ref();
    let path = &settings.path;
    let is_link = fs.read_link(path).is_ok();
    if !is_link && fs.is_mount_point(path).map_err(failed("access", path))? {
        let what = "expected a directory that can be renamed, found a mount point. Nothing was \
            changed. Mount the volume elsewhere, put a symbolic link to it at this path, and export \
            again";
        return Err(Error::Import { path: path.clone(), what: what.to_owned() });
    }
    fs.check_writable(parent_of(path)).map_err(failed("rename", path))
}

/// `NAME.exporting`, and the files that the store has named after it.
fn files_of_copy(files: Files<'_>, old: &Path) -> Result<Vec<PathBuf>, Error> {
    let name = |path: &Path| path.file_name().unwrap_or_default().as_encoded_bytes().to_vec();
    let dir = parent_of(old);
    let copy = name(&with_suffix(old, EXPORTING));
    let mut paths = files.0.list(dir).map_err(failed("list", dir))?;
    paths.retain(|path| name(path).starts_with(&copy));
    Ok(paths)
}

/// Removes the copy and the files that are named after it. SQLite would otherwise apply the journal of
/// an interrupted export to the next copy.
fn discard_copy(files: Files<'_>, old: &Path) -> Result<(), Error> {
    for path in files_of_copy(files, old)? {
        files.discard(&path)?;
    }
    Ok(())
}
