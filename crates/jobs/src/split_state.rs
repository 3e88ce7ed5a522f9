//! Checks that a node on FastLog still has the state machine that was split from its redb log.
//!
//! The findings are only warnings, because the application may have been given another file since.

use std::path::{Path, PathBuf};

use crate::change::Node;
use crate::event::{Meter, Observer, Phase};
use crate::model::remedy::{Loss, Procedure};
use crate::model::{Finding, LogIndex, Order, Remedy, Rule, Severity};
use crate::store::journal::{self, Status};
use crate::store::redb::other_tables::SplitState;
use crate::store::target::CHANGES_FOLDER;
use crate::store::{Input, Level, Recognised, Store, StoreError, place_of};
use crate::vfs::{FileKind, Fs, LockState, parent_of};

/// In a directory with more files than this, only the usual places are searched.
const PATHS_MAX: usize = 100_000;

/// The warning for a node whose state machine is damaged, or is missing from where raftlog has put it.
pub(crate) fn check_node(
    fs: &dyn Fs,
    Input { store, description, .. }: Input<'_>,
    level: Level,
    observer: &mut dyn Observer,
) -> Result<Option<Finding>, StoreError> {
    let Some(split) = SplitState::of(store) else { return Ok(None) };
    let installed = installed_at(fs, &split, &description.store);
    let mut files = Vec::from_iter(installed.clone());
    files.extend(nearest_first(paths_below(fs, description), &description.store));
    files.retain(|path| fs.metadata(path).is_ok_and(|it| it.kind == FileKind::File));
    match split.find_in(fs, &files) {
        Some(file) => check_file(fs, file, level, observer),
        None => Ok(installed.map(|file| unusable(&file, "is missing"))),
    }
}

/// The warning for a backup of these `files`, if its state machine is damaged, or if it has none although
/// the log was purged.
pub(crate) fn check_backup(
    fs: &dyn Fs,
    Input { store, description, .. }: Input<'_>,
    files: &mut dyn Iterator<Item = PathBuf>,
    observer: &mut dyn Observer,
) -> Result<Option<Finding>, StoreError> {
    let Some(split) = SplitState::of(store) else { return Ok(None) };
    let files = nearest_first(files.collect(), &description.store);
    if let Some(file) = split.find_in(fs, &files) {
        return check_file(fs, file, Level::Full, observer);
    }
    if !is_purged(store) {
        return Ok(None);
    }
    let name = split.name().map_or("a separate file".into(), |name| name.to_string_lossy());
    let message = format!(
        "the archive does not contain the state machine, which was moved to {name}, and the log \
         alone cannot rebuild it"
    );
    let step = "Back up the file of the state machine together with the log";
    Ok(Some(warning(
        &description.store,
        message,
        Procedure::sentence("back-up-state", Loss::Nothing, step),
    )))
}

fn is_purged(store: &dyn Store) -> bool {
    let groups = store.groups().unwrap_or_default();
    groups.iter().filter_map(|group| store.state(group).ok()).any(|state| {
        state.compacted.is_some() || state.bounds.is_some_and(|it| it.first() > LogIndex(1))
    })
}

/// Where a change to `log` has put the file, as long as its journal is kept.
fn installed_at(fs: &dyn Fs, split: &SplitState, log: &Path) -> Option<PathBuf> {
    let (name, changes) = (split.name()?, journal::concerning(fs, log).ok()?);
    let applied = changes.iter().rev().filter(|change| change.status == Status::Applied);
    applied.flat_map(Node::paths_changed_by).find(|path| path.ends_with(name))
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

/// Drops the files of the `log`, and puts those beside and above it first, because an older copy in
/// another directory may have the same name.
fn nearest_first(mut files: Vec<PathBuf>, log: &Path) -> Vec<PathBuf> {
    files.retain(|file| !file.starts_with(log));
    files.order_by_key(|file| !log.starts_with(parent_of(file)));
    files
}

fn check_file(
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
    let what = match checked.map_err(|_| StoreError::Stopped)? {
        // A later release of redb may have upgraded the file.
        Ok(()) | Err(StoreError::Unsupported { .. }) => return Ok(None),
        Err(StoreError::Stopped) => return Err(StoreError::Stopped),
        Err(StoreError::Fault(fault)) => format!("is damaged: {}", fault.kind),
        Err(StoreError::NotFound { .. }) => "is not a redb file".to_owned(),
        Err(error) => format!("cannot be checked: {error}"),
    };
    Ok(Some(unusable(file, &what)))
}

fn unusable(file: &Path, what: &str) -> Finding {
    let message = format!("the file of the state machine {what}");
    let step = "Unless the application now uses another file, revert the conversion if the node has \
        not run since, or else let the node rejoin its cluster or restore it from a backup";
    warning(file, message, Procedure::sentence("find-state", Loss::Nothing, step))
}

fn warning(file: &Path, message: String, procedure: Procedure) -> Finding {
    Finding::note(Rule::STATE_MISMATCH, message)
        .at(place_of(file))
        .as_severity(Severity::Warning)
        .with_remedy(Remedy::from(procedure))
}
