//! Chooses what a backup sees of its source.
//!
//! Excluded paths are hidden. *Unrelated* paths, which hold no Raft state, are replaced by copies,
//! because other programs may write them at any time and must not make the backup fail.

mod copier;
mod exclusion;

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use raftlog_model::Findings;
use raftlog_model::event::Observer;
use raftlog_store::journal::resolved;
use raftlog_store::node_files::unrelated;
use raftlog_store::open::app_files::{SQLITE_JOURNALS, is_sqlite};
use raftlog_store::{StoreError, with_suffix};
use raftlog_vfs::view::{Shown, View};
use raftlog_vfs::{Clock, FileKind, Fs, Metadata};

use crate::backup::file_list::FileList;
use crate::backup::files_only::{files_below, refuse_in_use};
use crate::backup::state::{hidden_state, holds_data, vote_files};
use crate::backup::{Error, io_error};
use crate::live;
use copier::Copier;

pub(super) use copier::Copying;
pub use exclusion::Exclusion;

/// Which files a backup contains.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct Selection {
    /// What is left out.
    pub exclude: Vec<Exclusion>,
    /// The directory for copies of files that other programs may be writing.
    pub scratch: Option<PathBuf>,
    /// Set if the server may be running.
    pub live: Option<live::Options>,
    /// The name of this machine. If it is set, the manifest records it with the source's path.
    pub host: Option<String>,
    /// Where the log really is, if the file system only shows it inside the source. The manifest
    /// records it.
    #[doc(hidden)]
    pub wal_dir: Option<PathBuf>,
}

/// The source as the backup sees it.
pub(super) struct Selected {
    pub fs: Arc<dyn Fs>,
    /// What had to be left out.
    pub findings: Findings,
    /// The paths without Raft state.
    pub unrelated: Vec<PathBuf>,
    /// The links, sockets, pipes and devices among those, relative to the source. `fs` does not show them,
    /// because their programs may remove them at any time.
    pub special: Vec<PathBuf>,
}

impl Selected {
    fn without_copies(fs: Arc<dyn Fs>) -> Selected {
        Selected { fs, findings: Findings::default(), unrelated: Vec::new(), special: Vec::new() }
    }
}

impl Selection {
    pub(super) fn patterns(&self) -> Vec<String> {
        self.exclude.iter().map(|exclusion| exclusion.as_str().to_owned()).collect()
    }

    /// A view of `fs` that hides the excluded paths of the source at `path`, with all that is below them.
    fn without_excluded(&self, fs: &Arc<dyn Fs>, path: &Path) -> Result<Arc<dyn Fs>, Error> {
        if self.exclude.is_empty() {
            return Ok(Arc::clone(fs));
        }
        let mut view = View::new(Arc::clone(fs));
        let root = view.add_root(path).map_err(io_error("resolve", path))?;
        let spellings = spellings_of(path, &root);
        let exclude = self.exclude.clone();
        view.hide(move |path| {
            let above = path.strip_prefix(&root).into_iter().flat_map(Path::ancestors);
            let mut above = above.filter(|below| !below.as_os_str().is_empty());
            above.any(|below| exclude.iter().any(|exclusion| exclusion.matches(below, &spellings)))
        });
        Ok(Arc::new(view))
    }

    /// The Raft state beside the `log` that is excluded in whole or in part.
    pub(super) fn excluded_state(
        &self,
        real: &Arc<dyn Fs>,
        path: &Path,
        log: &[PathBuf],
    ) -> Result<Vec<PathBuf>, Error> {
        let is_directory = || real.metadata(path).is_ok_and(|found| found.kind == FileKind::Dir);
        if self.exclude.is_empty() || !is_directory() {
            return Ok(Vec::new());
        }
        let kept = self.without_excluded(real, path)?;
        Ok(hidden_state(real.as_ref(), kept.as_ref(), path, log))
    }

    /// The excluded paths in the directories that are `packed` of the source at `path`.
    pub(super) fn excluded_paths(
        &self,
        real: &Arc<dyn Fs>,
        path: &Path,
        packed: &FileList,
    ) -> Result<Vec<PathBuf>, Error> {
        if self.exclude.is_empty() || packed.directories.is_empty() {
            return Ok(Vec::new());
        }
        let kept = self.without_excluded(real, path)?;
        // A running application may have removed a directory meanwhile.
        let all =
            packed.directories.iter().flat_map(|dir| real.list(&dir.path).unwrap_or_default());
        Ok(all.filter(|name| kept.symlink_metadata(name).is_err()).collect())
    }

    /// The journals that the exclusions take from the SQLite databases among the `packed` files of the source at
    /// `path`. `real` also shows the excluded files.
    pub(super) fn excluded_journals(
        &self,
        real: &dyn Fs,
        path: &Path,
        packed: &FileList,
    ) -> Vec<PathBuf> {
        let root = resolved(real, path);
        let spellings = spellings_of(path, &root);
        let mut journals = Vec::new();
        for (file, ending) in
            packed.files.iter().flat_map(|it| SQLITE_JOURNALS.map(|end| (it, end)))
        {
            let journal = with_suffix(&file.path, ending);
            let Ok(below) = journal.strip_prefix(path).or_else(|_| journal.strip_prefix(&root))
            else {
                continue;
            };
            // A running program creates and empties its journal all the time.
            if self.exclude.iter().any(|exclusion| exclusion.covers(below, &spellings))
                && (self.live.is_some() || holds_data(real, &journal))
                && is_sqlite(real, &file.path)
            {
                journals.push(journal);
            }
        }
        journals
    }

    /// Selects a directory whose log raftlog cannot read. Any file may be a part of that log, so no
    /// file is copied, and none may be in use. The program has `timeout` to stop.
    pub(super) fn select_stopped(
        &self,
        real: &Arc<dyn Fs>,
        clock: &dyn Clock,
        path: &Path,
        timeout: Duration,
    ) -> Result<Selected, Error> {
        if self.live.is_some() {
            let what = "raftlog cannot read the log in this directory, so it cannot make a \
                consistent copy while the program runs";
            return Err(Error::Store(StoreError::Unsupported {
                path: path.to_owned(),
                what: what.to_owned(),
                next_step: "stop the program, and leave out --live".to_owned(),
            }));
        }
        let fs = self.without_excluded(real, path)?;
        let files = Vec::from_iter(files_below(fs.as_ref(), path));
        refuse_in_use(real.as_ref(), clock, &files, timeout)?;
        Ok(Selected::without_copies(fs))
    }

    /// Hides the excluded paths of the source at `path`, and copies its unrelated files. `log` has the
    /// files of the log.
    pub(super) fn select(
        &self,
        real: &Arc<dyn Fs>,
        path: &Path,
        log: &[PathBuf],
        copying: Copying,
        observer: &mut dyn Observer,
    ) -> Result<Selected, Error> {
        let root = match real.metadata(path) {
            Ok(found) if found.kind == FileKind::Dir => found,
            _ => return Ok(Selected::without_copies(Arc::clone(real))),
        };
        let kept = self.without_excluded(real, path)?;
        refuse_excluded_log(real.as_ref(), kept.as_ref(), path, log)?;
        let unrelated = unrelated_paths(kept.as_ref(), path, log);
        if unrelated.is_empty() {
            return Ok(Selected::without_copies(kept));
        }
        let view = view_without(&kept, path, root, &unrelated)?;
        let copier = Copier::new(kept.as_ref(), path, log, self.scratch.as_deref(), copying, view);
        copier.copy_all(unrelated, observer)
    }
}

/// How a pattern may begin if it names a path in the source `path`, whose real path is `root`.
fn spellings_of(path: &Path, root: &Path) -> [PathBuf; 5] {
    ["".into(), ".".into(), "/".into(), path.components().collect(), root.to_owned()]
}

/// Refuses a selection that hides a file of the log, or a file with the term and the vote.
fn refuse_excluded_log(
    real: &dyn Fs,
    kept: &dyn Fs,
    path: &Path,
    log: &[PathBuf],
) -> Result<(), Error> {
    let is_excluded = |file: &&PathBuf| real.metadata(file).is_ok() && kept.metadata(file).is_err();
    let vote_files = vote_files(real, path, log);
    let Some(file) = log.iter().chain(&vote_files).find(is_excluded) else { return Ok(()) };
    let what = "this file belongs to the log but is excluded, so the node could not be \
        restored from the backup";
    let next_step = "exclude only files that the server does not need".to_owned();
    Err(StoreError::Refused { path: file.clone(), what: what.to_owned(), next_step }.into())
}

/// The paths directly in `root` that hold no Raft state.
fn unrelated_paths(fs: &dyn Fs, root: &Path, log: &[PathBuf]) -> Vec<PathBuf> {
    let mut paths = unrelated(fs, root);
    // A link is not treated as unrelated, because the backup may have to follow it.
    paths.retain(|path| fs.symlink_metadata(path).is_ok_and(|found| found.kind != FileKind::Link));
    paths.retain(|path| !log.iter().any(|file| file.starts_with(path)));
    paths
}

/// A view of the directory `path`, whose metadata is `root`, that lacks the `unrelated` paths.
fn view_without(
    fs: &Arc<dyn Fs>,
    path: &Path,
    root: Metadata,
    unrelated: &[PathBuf],
) -> Result<View, Error> {
    let mut view = View::new(Arc::clone(fs));
    view.add_root(path).map_err(io_error("resolve", path))?;
    view.show(path, Shown::Dir(root));
    for name in fs.list(path).map_err(io_error("list", path))? {
        if !unrelated.contains(&name) {
            view.show(&name, Shown::Below);
        }
    }
    Ok(view)
}
