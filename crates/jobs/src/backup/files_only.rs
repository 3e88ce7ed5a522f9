//! Decides whether a directory is backed up as plain files, with no claim about a log.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use raftlog_model::{Code, Finding};
use raftlog_store::node_files::is_reserved;
use raftlog_store::{OpenError, OpenOptions, StoreError};
use raftlog_vfs::{Clock, FileKind, Fs, LockState};

use crate::backup::file_list::FileList;
use crate::backup::manifest::{DATA_NAME, Manifest, Verdict};
use crate::backup::source::open_stores;
use crate::backup::{Error, io_error};

/// The `format` in the manifest of such a backup. Earlier releases require a text there.
const NO_FORMAT: &str = "unknown";
/// The reason in its verdict, which earlier releases print.
const NOT_CHECKED: &str = "no log was checked; the archive has only the checksums of the files";

/// Releases up to 0.8.0 took a directory with this name in it for a d-engine node.
const STATE_NAME: &str = "state_machine";
/// They recorded that the log of this name was missing beside it.
const LOG_NAME: &str = "storage";
/// How the names of d-engine's own files begin, with its file store or with RocksDB.
const D_ENGINE_FILES: [&str; 7] = [
    "state.data",
    "metadata.bin",
    "wal.log",
    "log.data",
    "hard_state.bin",
    "MANIFEST-",
    "snapshot-",
];

/// Whether `path` is a directory in which raftlog can read no log, and finds no sign of a damaged or lost log.
///
/// # Errors
/// If a store is locked, so that its contents are unknown.
pub fn has_no_readable_log(
    fs: &Arc<dyn Fs>,
    clock: &dyn Clock,
    path: &Path,
    options: &OpenOptions,
) -> Result<bool, OpenError> {
    if fs.list(path).is_err() {
        return Ok(false);
    }
    finds_no_log(fs, clock, path, options)
}

/// As [`has_no_readable_log`], but `path` may also be a file.
pub(super) fn finds_no_log(
    fs: &Arc<dyn Fs>,
    clock: &dyn Clock,
    path: &Path,
    options: &OpenOptions,
) -> Result<bool, OpenError> {
    // A wrong format or table among the options must not hide a log.
    let usual = OpenOptions { lock_timeout: options.lock_timeout, ..OpenOptions::default() };
    for options in [options, &usual] {
        for (_, opened) in open_stores(fs, clock, path, options) {
            match opened {
                Err(error) if error.is_locked() => return Err(error),
                Err(error) if is_unread(&error) => {}
                _ => return Ok(false),
            }
        }
    }
    Ok(true)
}

fn is_unread(error: &OpenError) -> bool {
    match error.other() {
        Some(StoreError::Unsupported { .. }) => true,
        // The files of a known server show that there was a log.
        Some(StoreError::NotFound { .. }) => {
            let server = error.description().and_then(|found| found.server());
            error.remains.is_none()
                && error.advice().is_none()
                && !server.is_some_and(|server| server.is_known)
        }
        _ => false,
    }
}

/// Whether there is any regular file below `dir`. An empty directory may be a volume that is not mounted.
pub fn has_files(fs: &dyn Fs, dir: &Path) -> bool {
    files_below(fs, dir).next().is_some()
}

/// The regular files below `dir` that can be listed. Links are not followed.
pub(super) fn files_below(fs: &dyn Fs, dir: &Path) -> impl Iterator<Item = PathBuf> {
    let mut waiting = fs.list(dir).unwrap_or_default();
    std::iter::from_fn(move || {
        while let Some(path) = waiting.pop() {
            if is_reserved(fs, &path) {
                continue;
            }
            match fs.symlink_metadata(&path).map(|found| found.kind) {
                Ok(FileKind::File) => return Some(path),
                Ok(FileKind::Dir) => waiting.extend(fs.list(&path).unwrap_or_default()),
                _ => {}
            }
        }
        None
    })
}

/// Refuses `files` of which another process has locked one, because that means that their program is running.
pub(super) fn refuse_locked(fs: &dyn Fs, files: &[PathBuf]) -> Result<(), Error> {
    for file in files {
        if let LockState::Held(holder) =
            fs.probe_lock(file).map_err(io_error("check the locks of", file))?
            && holder.pid != Some(std::process::id())
        {
            return Err(StoreError::Locked { path: file.clone(), holder }.into());
        }
    }
    Ok(())
}

/// As [`refuse_locked`], for an unknown program, which may take no locks. It has `timeout` to stop.
pub(super) fn refuse_in_use(
    fs: &dyn Fs,
    clock: &dyn Clock,
    files: &[PathBuf],
    timeout: Duration,
) -> Result<(), Error> {
    const PAUSE: Duration = Duration::from_millis(100);
    let mut time_left = timeout;
    loop {
        let checked = refuse_locked(fs, files).and_then(|()| match fs.writer_of_any(files) {
            Some((path, holder)) => Err(StoreError::Locked { path, holder }.into()),
            None => Ok(()),
        });
        if time_left.is_zero() || !matches!(checked, Err(Error::Store(StoreError::Locked { .. }))) {
            return checked;
        }
        clock.sleep(time_left.min(PAUSE));
        time_left = time_left.saturating_sub(PAUSE);
    }
}

/// The reasons why an archive of the files in `list`, which lie below `dir`, may not restore their program.
/// Only a directory that is backed up without the flag can be in use. The findings have no place, because a
/// warning with a place is about a path that was left out.
pub(super) fn doubts(real: &dyn Fs, dir: &Path, list: &FileList) -> Vec<Finding> {
    let mut doubts = Vec::new();
    if list.files.iter().all(|file| file.metadata.size_bytes == 0) {
        let found = format!("all files in {} are empty, so the archive has no data", dir.display());
        doubts.push(Finding::note(Code::STRAY_FILES, found));
    }
    let files = Vec::from_iter(list.files.iter().map(|file| file.path.clone()));
    if let Some((file, _)) = real.writer_of_any(&files) {
        let found = format!(
            "a process has {} open for writing, and raftlog cannot read the log, so the files in \
             the archive may not be consistent with each other",
            file.display()
        );
        doubts.push(Finding::note(Code::STRAY_FILES, found));
    }
    doubts
}

impl Manifest {
    /// Whether the backup has only the checksums of its files, and makes no claim about a log.
    #[doc(hidden)]
    pub fn is_files_only(&self) -> bool {
        self.format == NO_FORMAT
    }

    /// Removes all that the manifest says about a log. Files may still be incomplete without their journal.
    pub(super) fn make_files_only(&mut self) {
        NO_FORMAT.clone_into(&mut self.format);
        self.evidence.clear();
        self.layout = None;
        self.groups.clear();
        let lack = self.verdict.lack().map(|_| std::mem::take(&mut self.verdict));
        self.verdict = lack.unwrap_or_else(|| Verdict::not_judged(NOT_CHECKED));
    }

    /// Drops the verdict of a release up to 0.8.0 that only a name has caused.
    pub(super) fn drop_verdict_by_name(&mut self) {
        let [finding] = self.verdict.findings.as_slice() else { return };
        let Some(place) = &finding.place else { return };
        let log = Path::new(DATA_NAME).join(&place.file);
        let is_missing_log = finding.read().code == Code::DAMAGED_DATABASE
            && self.verdict.not_judged.is_some()
            && self.layout.is_none()
            && log.ends_with(LOG_NAME);
        if !is_missing_log {
            return;
        }
        let state = log.with_file_name(STATE_NAME);
        let files = || self.files.iter().map(|line| Path::new(&line.path));
        let directories = self.directories.iter().map(|line| Path::new(&line.path));
        let has_name = files().chain(directories).any(|path| path == state);
        let is_of_d_engine = |file: &Path| {
            let name = file.file_name().unwrap_or_default().to_string_lossy();
            D_ENGINE_FILES.iter().any(|start| name.starts_with(start))
        };
        if has_name && !files().any(is_of_d_engine) {
            self.make_files_only();
        }
    }
}
