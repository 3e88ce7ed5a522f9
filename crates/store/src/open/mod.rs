//! Opens a store of any format, in these steps:
//!
//! 1. `detect` finds the store at the path, or reports that the log is missing or has moved.
//! 2. The format's driver opens the store.
//! 3. Unless the store is opened alone, the rest of its node is examined: which server the entries show,
//!    the snapshots, the files that a FastLog records (`app_files`), and whether a leftover log is a kept
//!    predecessor or newer than this log (`logs_beside`).
//! 4. The warnings about stray files are corrected for the files that a journal keeps (`kept_logs`), and
//!    for a FastLog that may be ahead of the opened redb log (`later_conversion`).
//!
//! A damaged store is salvaged in step 2. Only its server and its snapshots are examined then.

#[doc(hidden)]
pub mod app_files;
#[doc(hidden)]
pub mod detect;
mod error;
mod formats;
mod hidden_log;
#[doc(hidden)]
pub mod interrupted_import;
mod kept_logs;
mod later_conversion;
#[doc(hidden)]
pub mod live;
mod logs_beside;
mod missing_fastlog;
mod newer_log;
mod procedures;

use std::collections::BTreeSet;
use std::fmt;
use std::ops::ControlFlow;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use crate::api::{Format, Level, OpeningWatch, Store, StoreError, leftover, unwatched};
use crate::formats::boltdb::BoltDbStore;
use crate::formats::driver::Opening;
use crate::formats::driver_of;
use crate::formats::fastlog::FastLogStore;
use crate::formats::redb::described::ConfirmedLayout;
use crate::journal;
use crate::open::kept_logs::note_journaled_files;
use crate::open::later_conversion::note_later_conversion;
use crate::open::logs_beside::judge_leftovers;
use crate::salvage::Salvage;
use crate::servers::snapshots::Snapshots;
use crate::servers::{self, Commands, Recognised, Site, UNKNOWN_PROGRAM, is_of_known_server};
use raftlog_model::{Code, GroupId, IndexRange, LogIndex, Severity};
use raftlog_vfs::{Clock, FileKind, Fs, parent_of};

#[doc(hidden)]
pub use crate::api::OpenOptions;
pub use detect::{Found, recognise};
pub use error::OpenError;
#[doc(hidden)]
pub use hidden_log::hidden_log;
#[doc(hidden)]
pub use kept_logs::{kept_beside, kept_log};
#[doc(hidden)]
pub use later_conversion::{check_old_log, outdated_conversion};
#[doc(hidden)]
pub use missing_fastlog::check_missing_fastlog;
#[doc(hidden)]
pub use procedures::RETIRE_REDB_FILE;

#[doc(hidden)]
pub use {
    crate::api::SinkOptions,
    crate::formats::{format_of_remains, note_in_target},
    crate::io::lock::lock_shared,
    formats::*,
};

/// A store that is open for reading, with its directory.
#[non_exhaustive]
pub struct OpenStore {
    /// The store.
    pub store: Box<dyn Store>,
    /// What the store is, and how it was recognised.
    pub description: Recognised,
    /// The store's snapshots. `None` if the format has none, or if [`OpenOptions::alone`] is set.
    #[doc(hidden)]
    pub snapshots: Option<Snapshots>,
}

impl fmt::Debug for OpenStore {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("OpenStore")
            .field("path", &self.description.path)
            .field("format", &self.description.format)
            .finish_non_exhaustive()
    }
}

/// An [`OpenStore`] as the jobs borrow it.
#[derive(Clone, Copy)]
pub struct Input<'s> {
    /// The store.
    pub store: &'s dyn Store,
    /// What it is.
    pub description: &'s Recognised,
    /// The snapshots beside it.
    #[doc(hidden)]
    pub snapshots: Option<&'s Snapshots>,
}

impl fmt::Debug for Input<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Input")
            .field("path", &self.description.path)
            .field("format", &self.description.format)
            .finish_non_exhaustive()
    }
}

impl<'s> From<&'s OpenStore> for Input<'s> {
    fn from(opened: &'s OpenStore) -> Input<'s> {
        let OpenStore { store, description, snapshots } = opened;
        Input { store: store.as_ref(), description, snapshots: snapshots.as_ref() }
    }
}

impl OpenStore {
    /// Recognises and opens the store at `path`. `watch` sees the progress on a large store, and may
    /// cancel; [`unwatched`] does neither.
    ///
    /// # Errors
    /// As [`recognise`], plus `Locked` when a live process uses the store, `Unsupported` for a format,
    /// version or feature that raftlog cannot read, `Stopped`, and damage that leaves nothing to open.
    pub fn open(
        fs: &Arc<dyn Fs>,
        clock: &dyn Clock,
        path: &Path,
        options: &OpenOptions,
        watch: &mut OpeningWatch<'_>,
    ) -> Result<OpenStore, OpenError> {
        Opener { fs, clock, options, with_archive: false }.open(path, watch)
    }

    /// Reopens a BoltDB file if a single wrong byte hides its newest commit from a server. The checksum
    /// determines the correct byte, so the reopened store includes that commit's entries. Any other
    /// store is returned unchanged.
    #[doc(hidden)]
    pub fn with_newest_commit(
        self,
        fs: &Arc<dyn Fs>,
        clock: &dyn Clock,
    ) -> Result<OpenStore, StoreError> {
        let is_hidden =
            self.store.opening_findings().iter().any(|finding| finding.code == Code::OLDER_COMMIT);
        if self.description.format != Format::BoltDb || !is_hidden {
            return Ok(self);
        }
        let OpenStore { store, description, snapshots } = self;
        drop(store);
        let lock = lock_shared(fs.as_ref(), clock, &description.store, Duration::ZERO)?;
        let store = Box::new(BoltDbStore::open_mended(fs, &description.store, lock)?);
        Ok(OpenStore { store, description, snapshots })
    }
}

/// A damaged store, opened for repair.
#[non_exhaustive]
pub struct DamagedStore {
    /// The recoverable part of the store.
    #[doc(hidden)]
    pub salvage: Box<dyn Salvage>,
    /// What the store is, and how it was recognised.
    pub description: Recognised,
    #[doc(hidden)]
    pub snapshots: Option<Snapshots>,
}

impl fmt::Debug for DamagedStore {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("DamagedStore")
            .field("path", &self.description.path)
            .field("format", &self.description.format)
            .finish_non_exhaustive()
    }
}

impl DamagedStore {
    /// Recognises the store at `path`, and recovers everything that is provably correct, however
    /// damaged the store is.
    ///
    /// # Errors
    /// As [`OpenStore::open`], but damage is not an error; `Unsupported` for a format that raftlog
    /// cannot repair.
    pub fn open(
        fs: &Arc<dyn Fs>,
        clock: &dyn Clock,
        path: &Path,
        options: &OpenOptions,
        watch: &mut OpeningWatch<'_>,
    ) -> Result<DamagedStore, OpenError> {
        Opener { fs, clock, options, with_archive: false }.open_damaged(path, watch)
    }
}

/// The settings with which one or more stores are opened.
#[doc(hidden)]
#[derive(Clone, Copy)]
pub struct Opener<'o> {
    pub fs: &'o Arc<dyn Fs>,
    pub clock: &'o dyn Clock,
    pub options: &'o OpenOptions,
    /// Whether a FastLog and its archived segments are read as one log, unless it is opened alone.
    pub with_archive: bool,
}

impl Opener<'_> {
    /// See [`OpenStore::open`].
    pub fn open(self, path: &Path, watch: &mut OpeningWatch<'_>) -> Result<OpenStore, OpenError> {
        self.open_found(path, recognise(self.fs, path, self.options)?, watch)
    }

    /// Opens what was `found` at `path`.
    pub fn open_found(
        self,
        path: &Path,
        found: Found,
        watch: &mut OpeningWatch<'_>,
    ) -> Result<OpenStore, OpenError> {
        self.open_for(Level::Quick, path, found, watch)
    }

    /// Like [`Opener::open_found`], for a caller that will then check the store at this `level`.
    pub fn open_for(
        self,
        level: Level,
        path: &Path,
        found: Found,
        watch: &mut OpeningWatch<'_>,
    ) -> Result<OpenStore, OpenError> {
        let opened = match &found {
            Found::Store(description) => self.read(level, (**description).clone(), watch),
            Found::Archive(_) => Err(OpenError::from(StoreError::Unsupported {
                path: path.to_owned(),
                what: "this is an archive, not a store".to_owned(),
                next_step: "verify the archive, or restore it to see its files".to_owned(),
            })),
        };
        opened.map_err(|error| error.about(self.fs.as_ref(), path, Some(found)))
    }

    fn open_damaged(
        self,
        path: &Path,
        watch: &mut OpeningWatch<'_>,
    ) -> Result<DamagedStore, OpenError> {
        // A log that has lost its beginning is known only by its place in a data directory.
        let found = recognise(self.fs, path, self.options).or_else(|error| {
            let log = error.finding().and_then(|finding| finding.file());
            match log.and_then(|log| format_of_remains(self.fs, log)) {
                None => Err(error),
                format => recognise(self.fs, path, &OpenOptions { format, ..self.options.clone() }),
            }
        })?;
        let opened = match &found {
            Found::Store(description) => self.salvage((**description).clone(), watch),
            Found::Archive(_) => Err(StoreError::Unsupported {
                path: path.to_owned(),
                what: "raftlog cannot repair an archive".to_owned(),
                next_step: "restore it, and then repair that directory".to_owned(),
            }),
        };
        opened.map_err(|error| OpenError::from(error).about(self.fs.as_ref(), path, Some(found)))
    }

    /// Opens the store with its driver, and then completes its description from the files around it.
    fn read(
        self,
        level: Level,
        mut description: Recognised,
        watch: &mut OpeningWatch<'_>,
    ) -> Result<OpenStore, OpenError> {
        let Opener { fs, options, .. } = self;
        let format = description.format;
        if options.live && !format.can_be_followed() {
            return Err(not_followable(format, &description.store).into());
        }
        let options =
            &ConfirmedLayout::added_to(self.layout_of_node(&description)?.as_ref(), options);
        let opener = Opener { options, ..self };
        let driver = driver_of(format);
        let store = opener.drive(&mut description, watch, |opening| {
            if level == Level::Full { driver.open_for_check(opening) } else { driver.open(opening) }
        })?;
        if format.facts().is_directory {
            add_linked_files(fs.as_ref(), store.as_ref(), &mut description);
        }
        if !options.alone {
            add_server(fs.as_ref(), store.as_ref(), &mut description);
        }
        let first_group = store.groups().ok().and_then(|groups| store.state(groups.first()?).ok());
        description.classify(first_group.as_ref());
        let snapshots =
            if options.alone { None } else { snapshots_for(fs, store.as_ref(), &description)? };
        let mut opened = OpenStore { store, description, snapshots };
        if !options.alone {
            let mut files = Input::from(&opened).app_files(fs.as_ref());
            if let Some(files) = &mut files {
                files.read_newer_votes(fs.as_ref(), opened.store.as_ref());
            }
            opened.description.app_files = files.map(Box::new);
            judge_leftovers(self, &mut opened, watch)?;
        }
        note_journaled_files(fs.as_ref(), &mut opened.description);
        note_later_conversion(self, &mut opened, watch)?;
        Ok(opened)
    }

    /// The layout for reading a redb `log`, if its node or the FastLog beside the log has recorded one.
    fn layout_of_node(self, log: &Recognised) -> Result<Option<ConfirmedLayout>, StoreError> {
        if log.format != Format::Redb || self.options.redb.has_schema() {
            return Ok(None);
        }
        let changes = journal::concerning(self.fs.as_ref(), &log.store)?;
        let recorded = journal::layout_for(self.fs.as_ref(), &log.store, &changes);
        let beside = app_files::usual_fastlog(&log.store);
        if recorded.is_some() || self.options.alone || self.fs.list(&beside).is_err() {
            return Ok(recorded);
        }
        // Without a readable FastLog, the redb log is still opened. If it needs a layout, the error says so.
        let fastlog = FastLogStore::open_watched(self.fs, &beside, true, &mut unwatched).ok();
        let layout = fastlog.and_then(|fastlog| ConfirmedLayout::of(&fastlog, None));
        Ok(layout.map(ConfirmedLayout::not_binding))
    }

    fn salvage(
        self,
        mut description: Recognised,
        watch: &mut OpeningWatch<'_>,
    ) -> Result<DamagedStore, StoreError> {
        let fs = self.fs;
        let driver = driver_of(description.format);
        let salvage = self.drive(&mut description, watch, |opening| driver.salvage(opening))?;
        let store = self.open_to_identify_server(&description);
        if description.server_place.is_some()
            && !store.as_deref().is_some_and(|store| is_of_known_server(store))
        {
            forget_usual_place(fs.as_ref(), &mut description);
        }
        let log = store.as_deref().map(|store| Commands::of(store));
        if let Some(log) = log {
            description.refine(fs.as_ref(), log);
        }
        description.check_files(fs.as_ref(), description.server(), log);
        let first_group = salvage.groups().first().map(|group| salvage.state(group));
        description.classify(first_group.as_ref());
        description.salvaged_state = first_group.map(Box::new);
        let snapshots = Snapshots::of(fs, &description)?;
        Ok(DamagedStore { salvage, description, snapshots })
    }

    /// Opens a damaged log normally, because only an open log can show which server wrote it. `None`
    /// if the description does not depend on that answer, or if the log does not open.
    fn open_to_identify_server(self, description: &Recognised) -> Option<Box<dyn Store>> {
        let may_have_state_file = description
            .server()
            .is_some_and(|server| server == UNKNOWN_PROGRAM || server.files.state_file.is_some());
        if !may_have_state_file && description.server_place.is_none() {
            return None;
        }
        let alone = OpenOptions { alone: true, ..self.options.clone() };
        let opened =
            OpenStore::open(self.fs, self.clock, &description.store, &alone, &mut unwatched);
        opened.ok().map(|opened| opened.store)
    }

    /// Lets a driver `open` the store, and adds what it learns to the description.
    fn drive<T>(
        self,
        description: &mut Recognised,
        watch: &mut OpeningWatch<'_>,
        open: impl FnOnce(&mut Opening<'_>) -> Result<T, StoreError>,
    ) -> Result<T, StoreError> {
        let Opener { fs, clock, options, with_archive } = self;
        let found = description.clone();
        let snapshot_index = || match Snapshots::of(fs, &found)? {
            Some(snapshots) if snapshots.is_location_known() => {
                let checked = snapshots.prove(Level::Full, &mut |_| ControlFlow::Continue(()))?;
                Ok(Some(checked.newest.map_or(LogIndex(0), |newest| newest.index)))
            }
            Some(_) | None => Ok(None),
        };
        let mut state_database = None;
        if !options.alone
            && let Some(dir) = &found.data_dir
            && let Some(ownership) = &found.ownership
        {
            state_database = ownership.server.files.state_database.map(|name| dir.join(name));
        }
        let stable_file = found.stable_file();
        let mut opening = Opening {
            fs,
            clock,
            options,
            with_archive: with_archive && !options.alone,
            is_usual_place: servers::has_usual_name,
            watch,
            named: &found.path,
            store: &found.store,
            files: &mut description.files,
            findings: &mut description.findings,
            evidence: &mut description.evidence,
            node: None,
            state_database,
            stable_file: stable_file.filter(|path| !options.alone && fs.metadata(path).is_ok()),
            snapshot_index: &snapshot_index,
        };
        let opened = open(&mut opening)?;
        if let Some(node) = opening.node
            && let Some(ownership) = &mut description.ownership
        {
            ownership.node = Some(node);
        }
        Ok(opened)
    }
}

/// The only element of `items`. `None` if there are none or several.
fn only<T>(items: impl IntoIterator<Item = T>) -> Option<T> {
    let mut items = items.into_iter();
    let first = items.next()?;
    items.next().is_none().then_some(first)
}

/// The options for a log whose node is ignored.
fn alone() -> OpenOptions {
    OpenOptions { alone: true, ..OpenOptions::default() }
}

/// Opens the log at `path` for a comparison, ignoring its node. `None` if it cannot be opened.
fn open_alone(
    fs: &Arc<dyn Fs>,
    clock: &dyn Clock,
    path: &Path,
    layout: Option<&ConfirmedLayout>,
) -> Option<OpenStore> {
    let options = ConfirmedLayout::added_to(layout, &alone());
    OpenStore::open(fs, clock, path, &options, &mut unwatched).ok()
}

/// Adds what the opened log says about its server, and what keeps that server from starting.
fn add_server(fs: &dyn Fs, store: &dyn Store, description: &mut Recognised) {
    let path = &description.store;
    let format = description.format;
    let log = Commands::of(store);
    let is_named_in_log =
        servers::all().any(|server| server.log.is_named_in_log && server.store(format).is_some());
    if description.ownership.is_none() && is_named_in_log {
        description.ownership = Site { fs, root: path, store: path, format }.ownership();
    }
    description.refine(fs, log);
    let server = description.server().or_else(|| description.server_of_format());
    description.check_files(fs, server, Some(log));
    description.findings.extend(description.unopened_log(fs));
    if description.server_place.is_some() && !is_of_known_server(store) {
        forget_usual_place(fs, description);
    }
}

/// Withdraws the finding that a log is outside the usual folder `raft`, unless the files around that
/// folder are those of a known server. Any other program may keep its log where it likes.
fn forget_usual_place(fs: &dyn Fs, description: &mut Recognised) {
    let is_unknown = |place: &mut PathBuf| {
        // A renamed `raft` shows by its name where it belongs.
        fs.metadata(parent_of(place)).is_ok()
            && Recognised::around(fs, place).server() == Some(UNKNOWN_PROGRAM)
    };
    let Some(place) = description.server_place.take_if(is_unknown) else { return };
    description.move_back = None;
    for finding in description.findings.iter_mut().filter(|finding| finding.file() == Some(&place))
    {
        let found = format!(
            "{} look for their log here, but this log is at {}.\nraftlog cannot determine which \
             application wrote it, or where that application looks for its log",
            servers::IN_RAFT_FOLDER,
            description.store.display()
        );
        *finding = leftover(&place, 0, &found).as_severity(Severity::Info);
    }
}

/// Adds the files that `store` reads through symbolic links, so that a backup cannot omit them.
/// Detection lists only regular files, because it cannot tell which links belong to the store.
fn add_linked_files(fs: &dyn Fs, store: &dyn Store, description: &mut Recognised) {
    let listed: BTreeSet<&Path> = description.files.iter().map(|file| &*file.path).collect();
    let is_link = |path| fs.symlink_metadata(path).is_ok_and(|found| found.kind == FileKind::Link);
    let unlisted = store.files().iter().filter(|file| !listed.contains(&*file.path));
    let linked: Vec<_> = unlisted.filter(|file| is_link(&file.path)).cloned().collect();
    description.files.extend(linked);
}

/// The snapshots from which the node of `store` may start.
fn snapshots_for(
    fs: &Arc<dyn Fs>,
    store: &dyn Store,
    description: &Recognised,
) -> Result<Option<Snapshots>, StoreError> {
    let Some(mut snapshots) = Snapshots::of(fs, description)? else { return Ok(None) };
    // Some logs record which snapshots a node may start from. Ignore all others.
    snapshots.retain_known(|id| store.starts_from(id));
    if let Some(first) = first_index(store, &snapshots)? {
        snapshots.set_first_log_index(first);
    }
    Ok(Some(snapshots))
}

/// The first index of the log, which is needed for a comparison with the snapshots. `None` if there
/// are no snapshots, if the store has no unnamed log with entries, or if the log is damaged. Damage
/// is reported later, when the log is read.
fn first_index(store: &dyn Store, snapshots: &Snapshots) -> Result<Option<LogIndex>, StoreError> {
    if snapshots.is_empty() {
        return Ok(None);
    }
    match store.state(&GroupId::Unnamed) {
        Ok(state) => Ok(state.bounds.map(IndexRange::first)),
        Err(StoreError::Fault(_) | StoreError::NotFound { .. }) => Ok(None),
        Err(error) => Err(error),
    }
}

#[cfg(test)]
mod redb_tests;
