//! The functions that create and open a [`FastLog`].

use std::path::Path;
use std::sync::Arc;

use super::FastLog;
use crate::counters::SyncMeter;
use crate::error::Error;
use crate::options::{Options, Stepping};
use crate::running::core::{Core, Threads};
use crate::running::open::{Opened, Opener, RecordsOf};
use crate::support::events;
use crate::support::threads::{Mutex, lock};
use raftlog_vfs::os::{OsClock, OsFs};
use raftlog_vfs::{Clock, Vfs};

impl FastLog {
    /// Creates a log in the directory `dir`, which must be missing or empty. Its parent must exist.
    ///
    /// # Errors
    /// `NotEmpty`; `Refused` if the parent has a redb file or the placeholder of another log (see
    /// [`Options::beside`]); `NotFound` if a placeholder there shows that this log has existed; `Io`.
    pub fn create(
        vfs: Arc<dyn Vfs>,
        clock: Arc<dyn Clock>,
        dir: &Path,
        options: &Options,
    ) -> Result<FastLog, Error> {
        FastLog::start(vfs, clock, dir, options, RecordsOf::Engine, |opener| opener.create())
    }

    /// Opens the log in the directory `dir`, or creates it when the directory is missing or empty.
    /// Uses the real file system and clock.
    ///
    /// # Errors
    /// As [`FastLog::open_or_create`].
    pub fn on_disk(dir: impl AsRef<Path>, options: &Options) -> Result<FastLog, Error> {
        FastLog::open_or_create(Arc::new(OsFs), Arc::new(OsClock), dir.as_ref(), options)
    }

    /// Opens the log in the directory `dir`, and recovers it if it was not closed.
    ///
    /// # Errors
    /// `NotFound`; `Locked` if another process is using the log; `Fault` if synced data is damaged
    /// or missing (the files are left unchanged); `Unsupported` for another format version, or for the
    /// log of a [`RecordStore`](crate::RecordStore); `Refused`
    /// if the log was converted from a redb file that still has it (see [`Options::trial`]); `Io`.
    pub fn open(
        vfs: Arc<dyn Vfs>,
        clock: Arc<dyn Clock>,
        dir: &Path,
        options: &Options,
    ) -> Result<FastLog, Error> {
        FastLog::start(vfs, clock, dir, options, RecordsOf::Engine, |opener| opener.open())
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
        FastLog::start(vfs, clock, dir, options, RecordsOf::Engine, |opener| {
            opener.open_or_create()
        })
    }

    /// Like [`FastLog::open`], but also for a log with the application's own records. No node may run on
    /// the result.
    ///
    /// # Errors
    /// As [`FastLog::open`].
    #[doc(hidden)]
    pub fn open_to_amend(
        vfs: Arc<dyn Vfs>,
        clock: Arc<dyn Clock>,
        dir: &Path,
        options: &Options,
    ) -> Result<FastLog, Error> {
        FastLog::start(vfs, clock, dir, options, RecordsOf::Either, |opener| opener.open())
    }

    pub(super) fn start(
        vfs: Arc<dyn Vfs>,
        clock: Arc<dyn Clock>,
        dir: &Path,
        options: &Options,
        records: RecordsOf,
        open: fn(Opener<'_>) -> Result<Opened, Error>,
    ) -> Result<FastLog, Error> {
        let options = &options.limited();
        // An absolute path stays valid when the process changes its working directory.
        let dir = &std::path::absolute(dir).unwrap_or_else(|_| dir.to_owned());
        let meter = Some(Arc::new(SyncMeter::new(Arc::clone(&clock), dir)));
        let opener =
            Opener { vfs, clock: clock.as_ref(), dir, options, records, bulk: false, meter };
        let opened = open(opener)?;
        let settings = opened.settings;
        let mut report = opened.report.clone();
        let core = Core::new(opened, clock, options, &mut report);
        events::opened(dir, &settings, &report);
        lock(&core.archive).clone_from(&options.archive);
        core.report_metrics();
        let core = Arc::new(core);
        let threads = match options.stepping {
            Stepping::Thread => Some(Threads::start(&core, options)?),
            Stepping::Caller => None,
        };
        Ok(FastLog { core, report, settings, threads: Mutex::new(threads) })
    }
}

impl Options {
    /// Like [`FastLog::on_disk`].
    pub fn on_disk(&self, dir: impl AsRef<Path>) -> Result<FastLog, Error> {
        FastLog::on_disk(dir, self)
    }

    /// Like [`FastLog::create`].
    pub fn create(
        &self,
        vfs: Arc<dyn Vfs>,
        clock: Arc<dyn Clock>,
        dir: &Path,
    ) -> Result<FastLog, Error> {
        FastLog::create(vfs, clock, dir, self)
    }

    /// Like [`FastLog::open`].
    pub fn open(
        &self,
        vfs: Arc<dyn Vfs>,
        clock: Arc<dyn Clock>,
        dir: &Path,
    ) -> Result<FastLog, Error> {
        FastLog::open(vfs, clock, dir, self)
    }

    /// Like [`FastLog::open_or_create`].
    pub fn open_or_create(
        &self,
        vfs: Arc<dyn Vfs>,
        clock: Arc<dyn Clock>,
        dir: &Path,
    ) -> Result<FastLog, Error> {
        FastLog::open_or_create(vfs, clock, dir, self)
    }
}
