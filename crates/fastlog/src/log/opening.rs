//! The functions that create and open a [`FastLog`].

use std::io::ErrorKind;
use std::path::Path;
use std::sync::Arc;

use super::FastLog;
use super::old_log::{Converted, Standing};
use crate::counters::SyncMeter;
use crate::error::Error;
use crate::extended_options::ExtendedOptions;
use crate::format::GroupNo;
use crate::options::{Options, Stepping};
use crate::running::core::{Core, Threads};
use crate::running::open::{Opened, Opener};
use crate::support::events;
use crate::support::threads::{Mutex, lock};
use crate::tables::batch::Batch;
use raftlog_model::{GroupId, IoError, StableValue};
use raftlog_vfs::os::{OsClock, OsFs};
use raftlog_vfs::{Clock, Fs, Vfs, create_dirs, parent_of};

/// The stable key that holds the text of the program's layout file.
#[doc(hidden)]
pub const REDB_LAYOUT_KEY: &[u8] = b"raftlog.redb-layout";

impl FastLog {
    /// Creates a log in the directory `dir`, which must be missing or empty. Its parent must exist.
    ///
    /// # Errors
    /// `NotEmpty`, `Io`.
    pub fn create(
        vfs: Arc<dyn Vfs>,
        clock: Arc<dyn Clock>,
        dir: &Path,
        options: &Options,
    ) -> Result<FastLog, Error> {
        ExtendedOptions::from(*options).create(vfs, clock, dir)
    }

    /// Opens the log in the directory `dir`, or creates it when the directory is missing or empty.
    /// Uses the real file system and clock.
    ///
    /// # Errors
    /// As [`FastLog::open_or_create`].
    pub fn on_disk(dir: impl AsRef<Path>, options: &Options) -> Result<FastLog, Error> {
        FastLog::open_or_create(Arc::new(OsFs), Arc::new(OsClock), dir.as_ref(), options)
    }

    /// Opens the log in `dir` of a program that used to keep it at `old`, and returns it with its only
    /// group. If nothing is at `old`, the log, its group and its parent directories are created where
    /// they are missing. Otherwise the log must exist, because a node that starts empty beside
    /// its unconverted log could vote twice.
    ///
    /// A converted log is refused if the redb log at `old` has since got an entry, a vote or a
    /// snapshot that it lacks. The program may keep other tables in that file, and may have it open.
    ///
    /// `redb_layout` is the text of the program's layout file. It is stored in the group's stable key
    /// `raftlog.redb-layout`, so that `raftlog migrate` can roll back a node that never had a redb log.
    ///
    /// # Errors
    /// `NotFound` if something is at `old` and `dir` has no log; `Unsupported` if the log has several
    /// groups, or if `old` has later writes; otherwise as [`FastLog::open_or_create`].
    pub fn on_disk_replacing(
        dir: impl AsRef<Path>,
        old: impl AsRef<Path>,
        redb_layout: Option<&str>,
        options: &Options,
    ) -> Result<(FastLog, GroupNo), Error> {
        ExtendedOptions::from(*options).on_disk_replacing(dir, old, redb_layout)
    }

    /// Stores the text of a layout file, unless the group already has the same text.
    fn store_redb_layout(&self, group: GroupNo, layout: &str) -> Result<(), Error> {
        let layout = StableValue::bytes(layout.as_bytes());
        let stored = self.state(group).and_then(|mut state| state.stable.remove(REDB_LAYOUT_KEY));
        if stored.as_ref() == Some(&layout) {
            return Ok(());
        }
        let mut batch = Batch::new();
        batch.set_stable(group, REDB_LAYOUT_KEY, &layout)?;
        self.write(batch)
    }

    /// Opens the log in the directory `dir`, and recovers it if it was not closed.
    ///
    /// # Errors
    /// `NotFound`; `Locked` if another process is using the log; `Fault` if synced data is damaged
    /// or missing (the files are left unchanged); `Unsupported` for another format version; `Io`.
    pub fn open(
        vfs: Arc<dyn Vfs>,
        clock: Arc<dyn Clock>,
        dir: &Path,
        options: &Options,
    ) -> Result<FastLog, Error> {
        ExtendedOptions::from(*options).open(vfs, clock, dir)
    }

    /// Opens the log in the directory `dir`, or creates it when the directory is missing or empty.
    ///
    /// # Errors
    /// As [`FastLog::open`] and [`FastLog::create`].
    pub fn open_or_create(
        vfs: Arc<dyn Vfs>,
        clock: Arc<dyn Clock>,
        dir: &Path,
        options: &Options,
    ) -> Result<FastLog, Error> {
        ExtendedOptions::from(*options).open_or_create(vfs, clock, dir)
    }

    fn start(
        vfs: Arc<dyn Vfs>,
        clock: Arc<dyn Clock>,
        dir: &Path,
        extended: &ExtendedOptions,
        open: fn(Opener<'_>) -> Result<Opened, Error>,
    ) -> Result<FastLog, Error> {
        let options = &extended.options.limited();
        // An absolute path stays valid when the process changes its working directory.
        let dir = &std::path::absolute(dir).unwrap_or_else(|_| dir.to_owned());
        let meter = Some(Arc::new(SyncMeter::new(Arc::clone(&clock))));
        let opened = open(Opener {
            vfs,
            clock: clock.as_ref(),
            dir,
            options,
            bulk: false,
            meter,
            size_limit: extended.size_limit,
        })?;
        let settings = opened.settings;
        let mut report = opened.report.clone();
        let core = Core::new(opened, clock, options, &mut report);
        events::opened(dir, &settings, &report);
        lock(&core.archive).clone_from(&extended.archive);
        let core = Arc::new(core);
        let threads = match options.stepping {
            Stepping::Thread => Some(Threads::start(&core, options)?),
            Stepping::Caller => None,
        };
        Ok(FastLog { core, report, settings, threads: Mutex::new(threads) })
    }
}

impl ExtendedOptions {
    /// Like [`FastLog::on_disk`].
    pub fn on_disk(&self, dir: impl AsRef<Path>) -> Result<FastLog, Error> {
        self.open_or_create(Arc::new(OsFs), Arc::new(OsClock), dir.as_ref())
    }

    /// Like [`FastLog::on_disk_replacing`].
    pub fn on_disk_replacing(
        &self,
        dir: impl AsRef<Path>,
        old: impl AsRef<Path>,
        redb_layout: Option<&str>,
    ) -> Result<(FastLog, GroupNo), Error> {
        let dir = dir.as_ref();
        let old = old.as_ref();
        let is_new = match OsFs.symlink_metadata(old) {
            Ok(_) => false,
            Err(error) if error.kind() == ErrorKind::NotFound => true,
            Err(error) => return Err(IoError::new("access", old, error).into()),
        };
        let unconverted = || Error::NotFound {
            path: old.to_owned(),
            reason: "the old log or its placeholder exists, but the FastLog does not. Convert the old \
                     log, or mount the disk of the FastLog: with an empty log the node could vote twice",
        };
        let log = if is_new {
            let parent = parent_of(dir);
            create_dirs(&OsFs, parent).map_err(|error| IoError::new("create", parent, error))?;
            self.on_disk(dir)?
        } else {
            match self.open(Arc::new(OsFs), Arc::new(OsClock), dir) {
                Err(Error::NotFound { .. }) => return Err(unconverted()),
                opened => opened?,
            }
        };
        let (id, group) = match log.groups().as_slice() {
            [(id, only)] => (id.clone(), *only),
            [] if is_new => (GroupId::Unnamed, log.create_group(&GroupId::Unnamed)?),
            [] => return Err(unconverted()),
            several => {
                let what = format!("expected one group, found {}", several.len());
                return Err(Error::Unsupported { path: dir.to_owned(), what });
            }
        };
        let state = log.state(group).unwrap_or_default();
        let read = |index| log.read(group, index);
        let converted = Converted { name: id.name().unwrap_or(""), state: &state, read: &read };
        let standing = converted.standing(&OsFs, old)?;
        if standing == Standing::Outdated {
            let what = format!(
                "{} has changed since it was converted, so this FastLog may lack acknowledged \
                 writes. Verify this FastLog with raftlog, which compares the two logs and \
                 says which one to keep",
                old.display()
            );
            return Err(Error::Unsupported { path: dir.to_owned(), what });
        }
        if let Some(layout) = redb_layout {
            log.store_redb_layout(group, layout)?;
        } else if standing == Standing::FirstStart {
            let mut batch = Batch::new();
            batch.name_group(group, &id, state.schema.as_deref(), &converted.note_with_start())?;
            log.write(batch)?;
        }
        Ok((log, group))
    }

    /// Like [`FastLog::create`].
    pub fn create(
        &self,
        vfs: Arc<dyn Vfs>,
        clock: Arc<dyn Clock>,
        dir: &Path,
    ) -> Result<FastLog, Error> {
        FastLog::start(vfs, clock, dir, self, |opener| opener.create())
    }

    /// Like [`FastLog::open`].
    pub fn open(
        &self,
        vfs: Arc<dyn Vfs>,
        clock: Arc<dyn Clock>,
        dir: &Path,
    ) -> Result<FastLog, Error> {
        FastLog::start(vfs, clock, dir, self, |opener| opener.open())
    }

    /// Like [`FastLog::open_or_create`].
    pub fn open_or_create(
        &self,
        vfs: Arc<dyn Vfs>,
        clock: Arc<dyn Clock>,
        dir: &Path,
    ) -> Result<FastLog, Error> {
        FastLog::start(vfs, clock, dir, self, |opener| opener.open_or_create())
    }
}
