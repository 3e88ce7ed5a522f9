//! Moves a log from FastLog to the program's own store. At no moment can the old program start on a
//! log that is not complete:
//!
//! 1. A copy of the imported store catches up and is compared. The placeholder still has its place.
//! 2. The copy and the placeholder swap their names in one step. If the state machine uses the imported
//!    store, the copy first replaces that store, so that there are never two state machines.
//! 3. The FastLog is renamed. If the power fails first, the next export or import compares the two.

use std::marker::PhantomData;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::builder::{Settings, normalised};
use crate::groups::Log;
use crate::import::closed::ClosedStore;
use crate::import::files::{EXPORTED, Files, OldLog, failed};
use crate::import::own_store::{Work, check_places, state_machine_of, stores};
use crate::import::{occupy, take_over, two_logs, warn};
use crate::{Adapter, Builder, Error};
use raftlog_model::GroupId;
use raftlog_store_core::formats::redb::other_tables::{Whereabouts, whereabouts};
use raftlog_store_core::io::shell::with_suffix;
use raftlog_store_core::target::{Ownership, imported};
use raftlog_vfs::parent_of;

/// Ends the name of a store that is being written.
const EXPORTING: &str = ".exporting";

/// The store from which an export starts.
enum Base {
    /// The store that the import has kept.
    Imported(PathBuf),
    /// The store that the state machine uses.
    Shared(PathBuf),
    /// A new store, because this imported store no longer exists.
    Missing(PathBuf),
    /// A new store, because the program cannot open the imported one, for this reason.
    Unreadable(String),
    /// A new store, because nothing shows that the node has ever had one.
    New,
}

/// An export that has begun. All its functions wait for the disk.
pub struct Export<A> {
    settings: Settings,
    old: PathBuf,
    /// Where the program's store is opened.
    store: PathBuf,
    work: Work,
    /// What `store` is a copy of, while that copy is unfinished.
    base: Option<Base>,
    /// Its lock keeps the new program and other exports out.
    log: Option<Arc<Log>>,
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
    /// Looks at both places, and opens the FastLog if there is one.
    pub fn begin(builder: Builder<A>, old: PathBuf) -> Result<Export<A>, Error> {
        let (settings, old) = (builder.settings, normalised(old));
        let (files, new) = (Files(&settings.fs), settings.path.as_path());
        if files.old_log(&old)? != OldLog::Present {
            // This finishes an import that a power cut has interrupted, and notices a log that is lost.
            take_over(&settings, &old)?;
        }
        let log = files.holds_data(new)?.then(|| settings.clone().open_for_copy()).transpose()?;
        let (work, base) = match &log {
            None => (Work::Nothing, None),
            Some(_) if files.old_log(&old)? == OldLog::Present => (Work::Compare, None),
            Some(log) => (Work::Copy, Some(find_base(&settings, log, &old)?)),
        };
        let store = if work == Work::Copy { with_suffix(&old, EXPORTING) } else { old.clone() };
        Ok(Export { settings, old, store, work, base, log, adapter: PhantomData })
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
    pub fn prepare(&self, step: Work) -> Result<(), Error> {
        match (step, self.work) {
            (Work::Copy, _) => self.copy_base(),
            (_, Work::Copy) => self.hold(&self.store).map(drop),
            _ => Ok(()),
        }
    }

    /// Handles a store that the program could not open in this `step`. If this succeeds, the copy is gone,
    /// and the program creates a new store: after `import_redb`, it may export to any other kind of store.
    pub fn after_failed_open(&mut self, step: Work, mut why: String) -> Result<(), Error> {
        if let (Work::Copy, Some(Base::Imported(base))) = (step, &self.base) {
            if imported::recorded_number(self.settings.fs.as_ref(), &self.old)?.is_none() {
                self.base = Some(Base::Unreadable(why));
                return discard_copy(Files(&self.settings.fs), &self.old);
            }
            why += &format!(
                ". This is a copy of {}; to export only the log, move that store out of the directory",
                base.display()
            );
        }
        Err(Error::OwnStore { path: self.store.clone(), action: "open the store", why })
    }

    fn copy_base(&self) -> Result<(), Error> {
        let files = Files(&self.settings.fs);
        discard_copy(files, &self.old)?;
        let Some(Base::Imported(base) | Base::Shared(base)) = &self.base else { return Ok(()) };
        let _closed = self.hold(base)?;
        files.copy_tree(base, &self.store)
    }

    /// Waits until a store has released its locks, which some stores do only after they were dropped.
    fn hold<'s>(&'s self, store: &'s Path) -> Result<ClosedStore<'s>, Error> {
        ClosedStore::hold(Files(&self.settings.fs), self.settings.clock.as_ref(), store)
    }

    /// What is left to do.
    pub fn work(&self) -> Work {
        self.work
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
                ". If {} is not an earlier state of this log, move it out of the directory",
                base.display()
            );
        }
        Error::Import { path: self.store.clone(), what }
    }

    /// Gives the store its place, and retires the FastLog. The store must be closed, and equal.
    pub fn finish(mut self) -> Result<(), Error> {
        let Some(log) = self.log.take() else { return Ok(()) };
        if let Some(base) = self.base.take() {
            // After a power cut, the next export would no longer know what to say.
            self.warn_of_gaps(&base, &log);
            self.publish(&base)?;
        }
        let (files, new) = (Files(&self.settings.fs), self.settings.path.as_path());
        // A killed export may not have synced its last swap.
        files.sync_parent(&self.old)?;
        discard_copy(files, &self.old)?;
        if let Some(state) = state_machine_of(&self.settings, &self.old)
            && files.old_log(&state)? == OldLog::Placeholder
        {
            files.discard(&state)?;
        }
        log.close()?;
        files.rename(new, &files.name_to_keep(new, EXPORTED)?)
    }

    fn publish(&self, base: &Base) -> Result<(), Error> {
        let (fs, files) = (self.settings.fs.as_ref(), Files(&self.settings.fs));
        let _closed = self.hold(&self.store)?;
        if matches!(base, Base::Missing(_) | Base::Unreadable(_) | Base::New) {
            Ownership::of(fs, &self.settings.path)?.apply(fs, &self.store)?;
        }
        files.sync_tree(&self.store)?;
        let replace = |from: &Path, to: &Path| {
            if files.exchange(from, to)? { Ok(()) } else { files.rename(from, to) }
        };
        let Base::Shared(state) = base else { return replace(&self.store, &self.old) };
        let _unused = self.hold(state)?;
        replace(&self.store, state)?;
        replace(state, &self.old)
    }

    fn warn_of_gaps(&self, base: &Base, log: &Log) {
        let cause = match base {
            Base::Missing(path) => format!("the imported store {} is missing", path.display()),
            Base::Unreadable(why) => format!("the imported store cannot be opened: {why}"),
            Base::New => "there is no imported store, as on a node that joined on FastLog".into(),
            Base::Imported(_) | Base::Shared(_) => {
                if log.engine().group(&GroupId::Unnamed).is_none() {
                    let what = "a group that was removed on FastLog is still in this store, \
                        unless the application has deleted it there too";
                    warn(&self.old, what);
                }
                return;
            }
        };
        let what = format!(
            "{cause}. The exported store has the complete Raft log and the vote, but lacks any \
             other keys and tables of the application, such as a cluster id or a snapshot table"
        );
        warn(&self.old, &what);
    }
}

/// Removes `NAME.exporting`, and the files that the store has named after it. SQLite would apply the
/// journal of an interrupted export to the next copy.
fn discard_copy(files: Files<'_>, old: &Path) -> Result<(), Error> {
    let name = |path: &Path| path.file_name().unwrap_or_default().as_encoded_bytes().to_vec();
    let (dir, copy) = (parent_of(old), name(&with_suffix(old, EXPORTING)));
    let paths = files.0.list(dir).map_err(failed("list", dir))?;
    paths.iter().filter(|path| name(path).starts_with(&copy)).try_for_each(|it| files.discard(it))
}

fn find_base(settings: &Settings, log: &Log, old: &Path) -> Result<Base, Error> {
    let files = Files(&settings.fs);
    check_places(settings, old)?;
    let states =
        log.engine().groups().into_iter().filter_map(|(_, number)| log.engine().state(number));
    let is_split =
        states.into_iter().any(|state| whereabouts(&state) == Some(Whereabouts::SplitOff));
    let shared = match state_machine_of(settings, old) {
        Some(path) if files.old_log(&path)? == OldLog::Present => Some(path),
        None if !is_split => None,
        path => {
            let what = "expected the store of the state machine, which was stored together with \
                the log, found none. Specify it with `other_tables_to`";
            let path = path.unwrap_or_else(|| settings.path.clone());
            return Err(Error::Import { path, what: what.to_owned() });
        }
    };
    occupy(settings, old)?;
    Ok(match (shared, imported::store_of(settings.fs.as_ref(), old)?) {
        (Some(path), _) => Base::Shared(path),
        (None, Some(path)) if files.old_log(&path)? == OldLog::Present => Base::Imported(path),
        (None, Some(path)) => Base::Missing(path),
        (None, None) => Base::New,
    })
}
