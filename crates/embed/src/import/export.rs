//! Moves a log from FastLog to the program's own store. At no moment can the old program start on a
//! log that is not complete:
//!
//! 1. The store is written and compared under another name. The placeholder still has its place.
//! 2. The store and the placeholder swap their names in one step.
//! 3. The FastLog is renamed. If the power fails first, the next export or import compares the two.

use std::marker::PhantomData;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::builder::{Settings, normalised};
use crate::groups::Log;
use crate::import::files::{EXPORTED, Files, OldLog};
use crate::import::own_store::{Work, check_places, state_machine_of, stores};
use crate::import::{occupy, take_over, two_logs};
use crate::{Adapter, Builder, Error};
use raftlog_model::GroupId;
use raftlog_store_core::formats::redb::other_tables::{Whereabouts, whereabouts};
use raftlog_store_core::io::shell::with_suffix;

/// Ends the name of a store that is being written.
const EXPORTING: &str = ".exporting";

/// An export that has begun. All its functions wait for the disk.
pub struct Export<A> {
    settings: Settings,
    old: PathBuf,
    /// Where the program's store is opened.
    store: PathBuf,
    work: Work,
    /// Its lock keeps the new program and other exports out.
    log: Option<Arc<Log>>,
    adapter: PhantomData<fn() -> A>,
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
        let log = files.holds_data(new)?.then(|| settings.clone().open_as_it_is()).transpose()?;
        let (work, store) = match &log {
            None => (Work::Nothing, old.clone()),
            Some(_) if files.old_log(&old)? == OldLog::Present => (Work::Compare, old.clone()),
            Some(log) => (Work::Copy, prepare_store(&settings, log, &old)?),
        };
        Ok(Export { settings, old, store, work, log, adapter: PhantomData })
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
        let what = format!(
            "expected the store to return what it was given, but it differs in {difference}. The node's \
             log is still {}",
            self.settings.path.display()
        );
        Error::Import { path: self.store.clone(), what }
    }

    /// Gives the store its place, and retires the FastLog. The store must be closed, and equal.
    pub fn finish(self) -> Result<(), Error> {
        let (files, new) = (Files(&self.settings.fs), self.settings.path.as_path());
        if self.work == Work::Copy {
            files.sync_tree(&self.store)?;
            if !files.exchange(&self.store, &self.old)? {
                files.rename(&self.store, &self.old)?;
            }
        }
        let names = state_machine_of(&self.settings, &self.old)
            .into_iter()
            .chain([with_suffix(&self.old, EXPORTING)]);
        for name in names {
            if self.log.is_some() && files.old_log(&name)? == OldLog::Placeholder {
                files.discard(&name)?;
            }
        }
        let Some(log) = &self.log else { return Ok(()) };
        log.close()?;
        files.rename(new, &files.name_to_keep(new, EXPORTED)?)
    }
}

/// Returns where the store is written: into that of the state machine, or into a new one.
fn prepare_store(settings: &Settings, log: &Log, old: &Path) -> Result<PathBuf, Error> {
    let files = Files(&settings.fs);
    check_places(settings, old)?;
    let states =
        log.engine().groups().into_iter().filter_map(|(_, number)| log.engine().state(number));
    let is_split =
        states.into_iter().any(|state| whereabouts(&state) == Some(Whereabouts::SplitOff));
    let store = match state_machine_of(settings, old) {
        Some(path) if files.old_log(&path)? == OldLog::Present => path,
        None if !is_split => {
            let path = with_suffix(old, EXPORTING);
            files.discard(&path)?;
            path
        }
        path => {
            let what = "expected the store of the state machine, which was stored together with \
                the log, found none. Specify it with `other_tables_to`";
            let path = path.unwrap_or_else(|| settings.path.clone());
            return Err(Error::Import { path, what: what.to_owned() });
        }
    };
    occupy(settings, old)?;
    Ok(store)
}
