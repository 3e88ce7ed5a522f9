//! Checks that a node on FastLog still has the state machine that was split from its redb log.

use std::path::{Path, PathBuf};

use crate::change::own_changed_paths;
use crate::event::{Meter, Observer, Phase};
use crate::model::remedy::{Loss, Procedure};
use crate::model::{Finding, Order, Remedy, Rule, Severity};
use crate::store::journal;
use crate::store::redb::other_tables::SplitState;
use crate::store::servers::has_word_for_copy;
use crate::store::target::CHANGES_FOLDER;
use crate::store::{Input, Level, Recognised, StoreError, place_of};
use crate::vfs::{FileKind, Fs, LockState, parent_of};

/// In a directory with more files than this, only the usual places are searched.
const PATHS_MAX: usize = 100_000;

/// The finding for a node whose state machine is damaged, or is missing from where raftlog has put it.
/// Without a `level`, the contents of the file are not checked.
pub(crate) fn check_node(
    fs: &dyn Fs,
    Input { store, description, .. }: Input<'_>,
    level: Option<Level>,
    observer: &mut dyn Observer,
) -> Result<Option<Finding>, StoreError> {
    let Some(split) = SplitState::of(store) else { return Ok(None) };
    let is_file = |path: &PathBuf| fs.metadata(path).is_ok_and(|it| it.kind == FileKind::File);
    let installed = installed_at(fs, &split, &description.store);
    let file = installed.clone().filter(is_file).or_else(|| {
        let mut files = paths_below(fs, description);
        files.retain(is_file);
        find_among(fs, &split, &description.path, &description.store, &files)
    });
    match (file, level) {
        (Some(file), Some(level)) => check_file(fs, &file, level, observer),
        (Some(_), None) => Ok(None),
        // The application may have been given another path since.
        (None, _) => Ok(installed.map(|file| unusable(&file, "is missing", Severity::Warning))),
    }
}

/// The state machine of `log` among `files`, which are below `dir`.
pub(crate) fn find_among(
    fs: &dyn Fs,
    split: &SplitState,
    dir: &Path,
    log: &Path,
    files: &[PathBuf],
) -> Option<PathBuf> {
    let is_near = |file: &Path| log.starts_with(parent_of(file));
    let is_copy = |file: &Path| {
        let is_as_recorded = is_near(file) && file.file_name() == split.name();
        has_word_for_copy(dir, file) && !is_as_recorded
    };
    let mut files = files.to_vec();
    files.retain(|file| !file.starts_with(log) && !is_copy(file));
    // The state machine of another log may have the same name.
    files.order_by_key(|file| !is_near(file));
    split.find_in(fs, &files).cloned()
}

/// Where a change to `log` has put the file, as long as its journal is kept.
fn installed_at(fs: &dyn Fs, split: &SplitState, log: &Path) -> Option<PathBuf> {
    let (name, changes) = (split.name()?, journal::concerning(fs, log).ok()?);
    own_changed_paths(&changes).into_iter().find(|path| path.ends_with(name))
}

/// What is below the path that the operator has named.
fn paths_below(fs: &dyn Fs, log: &Recognised) -> Vec<PathBuf> {
    let Ok(found) = fs.walk(&log.path, PATHS_MAX) else {
        let dirs = [parent_of(&log.store), &log.path].into_iter();
        return dirs.flat_map(|dir| fs.list(dir).unwrap_or_default()).collect();
    };
    let mut paths = Vec::from_iter(found.into_iter().map(|(path, _)| path));
    paths.retain(|path| !path.iter().any(|name| name == CHANGES_FOLDER));
    paths
}

/// The finding for the `file` of a state machine, unless it is intact or in use.
pub(crate) fn check_file(
    fs: &dyn Fs,
    file: &Path,
    level: Level,
    observer: &mut dyn Observer,
) -> Result<Option<Finding>, StoreError> {
    // A running application changes the pages while they are read.
    if let Ok(LockState::Held(holder)) = fs.probe_lock(file)
        && holder.pid != Some(std::process::id())
    {
        return Ok(None);
    }
    let size_bytes = fs.metadata(file).map_or(0, |it| it.size_bytes);
    let checked = Meter::over(Phase::Verifying, size_bytes, observer, |progress| {
        let mut read_bytes = 0u64;
        SplitState::check(fs, file, level, &mut |more_bytes| {
            read_bytes = read_bytes.saturating_add(more_bytes);
            progress(read_bytes)
        })
    });
    let (what, severity) = match checked.map_err(|_| StoreError::Stopped)? {
        // A later release of redb may have upgraded the file.
        Ok(()) | Err(StoreError::Unsupported { .. }) => return Ok(None),
        Err(StoreError::Stopped) => return Err(StoreError::Stopped),
        Err(StoreError::Fault(fault)) => (format!("is damaged: {}", fault.kind), Severity::Error),
        Err(StoreError::NotFound { .. }) => ("is not a redb file".to_owned(), Severity::Error),
        Err(error) => (format!("cannot be checked: {error}"), Severity::Warning),
    };
    Ok(Some(unusable(file, &what, severity)))
}

fn unusable(file: &Path, what: &str, severity: Severity) -> Finding {
    let step = "If the application still uses this file, let the node rejoin its cluster, or restore \
        the node from a backup or from the old files of the conversion";
    Finding::note(Rule::STATE_MISMATCH, format!("the file of the state machine {what}"))
        .at(place_of(file))
        .as_severity(severity)
        .with_remedy(Remedy::from(Procedure::sentence("find-state", Loss::Nothing, step)))
}
