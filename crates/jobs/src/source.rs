//! Opens what an operator has named as a source: a data directory, a log, the node of a running
//! server, or an archive. Every command that reads a log begins here.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use raftlog_model::Remedy;
use raftlog_model::event::Observer;
use raftlog_store::journal::resolved;
use raftlog_store::open::app_files::{app_files_at, is_same_place};
use raftlog_store::open::recognise;
use raftlog_store::target::placeholder::Placeholder;
use raftlog_store::{Found, Level, OpenError, OpenOptions};
use raftlog_vfs::{Clock, Fs, parent_of};

use crate::backup::{self, Innermost, Mounted};
use crate::live;
use crate::state_store::LiveCopy;

/// The FastLog for which the placeholder at `path` stands. `None` if `path` is no placeholder, if a
/// change is unfinished, or if the FastLog is missing or may be another node's.
pub fn fastlog_behind(fs: &Arc<dyn Fs>, path: &Path) -> Option<PathBuf> {
    let placeholder = Placeholder::at(fs.as_ref(), path)?;
    let error = recognise(fs, path, &OpenOptions::default()).err()?;
    let Remedy::NameDirectory(fastlog) = &error.advice()?.remedy else { return None };
    // A copy of a placeholder may still lead to the FastLog of the original.
    let dir = resolved(fs.as_ref(), parent_of(path));
    let is_inside = resolved(fs.as_ref(), parent_of(fastlog)).starts_with(&dir);
    let is_at_home =
        placeholder.home.as_ref().is_some_and(|home| is_same_place(fs.as_ref(), home, &dir));
    let is_own = (is_inside || is_at_home) && placeholder.original(fs.as_ref()).is_none();
    is_own.then(|| fastlog.clone())
}

/// The directory of the placeholder at `path`, if the FastLog behind it is the only log there.
pub fn node_behind(fs: &Arc<dyn Fs>, path: &Path) -> Option<PathBuf> {
    let fastlog = fastlog_behind(fs, path)?;
    let dir = parent_of(path);
    let Ok(Found::Store(found)) = recognise(fs, dir, &OpenOptions::default()) else { return None };
    let is_only_log =
        found.other_logs.is_empty() && is_same_place(fs.as_ref(), &found.store, &fastlog);
    is_only_log.then(|| dir.to_owned())
}

/// Whether a conversion has moved the state machine out of the file that is now the placeholder at `path`.
#[doc(hidden)]
pub fn has_split_state(fs: &Arc<dyn Fs>, path: &Path) -> bool {
    let Some(fastlog) = fastlog_behind(fs, path) else { return false };
    let files = app_files_at(fs, &fastlog, parent_of(path));
    files.is_some_and(|files| files.own_split_state().is_some())
}

/// A source whose log is not open yet, because the jobs need different readers for it.
pub struct NamedSource {
    /// The file system in which the source must be read. For a running server, this is its live copy.
    pub fs: Arc<dyn Fs>,
    pub path: PathBuf,
    /// What is at the path. If no log was recognised, the path may still be a state file or a
    /// snapshot.
    pub found: Result<Found, OpenError>,
}

/// What a source is once any archive around it has been unpacked.
pub(crate) enum Unpacked {
    /// The source is not an archive.
    Files(Box<NamedSource>),
    /// A backup, or another archive of a node.
    Node(Box<Mounted>),
    /// A snapshot that a server has saved, which has no entries.
    Snapshot(Box<Innermost>),
}

impl NamedSource {
    /// With the options `live`, the source is a consistent copy of the files of a running server.
    ///
    /// # Errors
    /// If that copy cannot be made.
    pub fn open(
        fs: &Arc<dyn Fs>,
        clock: &dyn Clock,
        path: &Path,
        options: &OpenOptions,
        live: Option<&live::Options>,
        observer: &mut dyn Observer,
    ) -> Result<NamedSource, live::Error> {
        let fs = match live {
            Some(live) => &live::catch(fs, clock, (path, options), live, observer)?,
            None => fs,
        };
        Ok(NamedSource::stopped(fs, path, options))
    }

    /// Opens a source to which `--live` does not apply, such as a base.
    pub(crate) fn stopped(fs: &Arc<dyn Fs>, path: &Path, options: &OpenOptions) -> NamedSource {
        let found = recognise(fs, path, options);
        NamedSource { fs: Arc::clone(fs), path: path.to_owned(), found }
    }

    pub fn is_archive(&self) -> bool {
        matches!(self.found, Ok(Found::Archive(_)))
    }

    /// Verifies an archive, and unpacks it into a file without a name in `scratch`.
    pub(crate) fn unpack(
        self,
        scratch: &Path,
        observer: &mut dyn Observer,
    ) -> Result<Unpacked, backup::Error> {
        if !self.is_archive() {
            return Ok(Unpacked::Files(Box::new(self)));
        }
        let file = Innermost::of(&self.fs, &self.path, (Level::Full, scratch), observer)?;
        if file.snapshot().is_some() {
            return Ok(Unpacked::Snapshot(Box::new(file)));
        }
        file.refuse_files_only(&self.path)?;
        Ok(Unpacked::Node(Box::new(backup::mount_innermost(file, scratch, observer)?)))
    }
}

/// Makes a live copy of the state machine's store, which the live copy of the log may not include.
pub(crate) struct Running<'r> {
    pub clock: &'r dyn Clock,
    pub options: &'r live::Options,
}

impl LiveCopy for Running<'_> {
    fn copy(
        &self,
        fs: &Arc<dyn Fs>,
        store: &Path,
        observer: &mut dyn Observer,
    ) -> Result<Arc<dyn Fs>, live::Error> {
        let options = OpenOptions::default();
        Ok(NamedSource::open(fs, self.clock, store, &options, Some(self.options), observer)?.fs)
    }
}
