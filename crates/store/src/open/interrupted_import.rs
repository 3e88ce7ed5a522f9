//! The copies that an adapter's import leaves if it is interrupted.
//!
//! An import writes the FastLog and the store of the state machine as `NAME.importing`, replaces the old log
//! with a placeholder, and then renames the copies. Before the placeholder, the next start discards the
//! copies and repeats the import. After it, the copies are the node's data, and the next start renames them.

use std::io::ErrorKind;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::api::{StoreError, leftover};
use crate::open::Input;
use crate::open::app_files::{app_files_at, is_same_place};
use crate::target::imported;
use crate::target::placeholder::unfinished_import;
use raftlog_model::Finding;
use raftlog_model::remedy::{Loss, Procedure, Remedy};
use raftlog_vfs::{FileKind, Fs, parent_of};

/// The final path of `copy`, if it is named like the copy of an import.
fn final_path(copy: &Path) -> Option<PathBuf> {
    Some(copy.with_extension("")).filter(|path| unfinished_import(path) == copy)
}

/// The copy that waits to be renamed to `path`. The adapter replaces only what is empty.
pub(super) fn waiting_copy(fs: &dyn Fs, path: &Path) -> Option<PathBuf> {
    let copy = unfinished_import(path);
    fs.metadata(&copy).ok()?;
    let is_free = match fs.symlink_metadata(path) {
        Ok(found) if found.kind == FileKind::Dir => fs.list(path).ok()?.is_empty(),
        Ok(found) => found.kind == FileKind::File && found.size_bytes == 0,
        Err(error) => error.kind() == ErrorKind::NotFound,
    };
    is_free.then_some(copy)
}

/// The path to which `copy` waits to be renamed.
pub fn destination_of(fs: &dyn Fs, copy: &Path) -> Option<PathBuf> {
    final_path(copy).filter(|path| waiting_copy(fs, path).is_some())
}

/// How far an import had got when it wrote a placeholder.
pub(super) enum Stage {
    /// The placeholder has not yet been swapped with the old log, which is still the node's log.
    BeforeSwap,
    /// This copy is the node's log.
    AfterSwap(PathBuf),
}

/// `None` unless an import has left the `placeholder`, and a copy that waits to become its `fastlog`.
pub(super) fn stage(shared: &Arc<dyn Fs>, placeholder: &Path, fastlog: &Path) -> Option<Stage> {
    let fs = shared.as_ref();
    let copy = waiting_copy(fs, fastlog)?;
    // A copy that cannot be opened is checked like any log, which reports its damage.
    let files = app_files_at(shared, &copy, parent_of(placeholder));
    let record = files.as_ref().and_then(|files| files.record.as_ref());
    if record.is_some_and(|record| record.is_converted) {
        return None;
    }
    // The placeholder is written under the name that the old log gets in the swap.
    let neighbours = fs.list(parent_of(placeholder)).ok()?;
    let has_kept_name = neighbours.iter().any(|old| imported::number(old, placeholder).is_some());
    let state = files.and_then(|files| files.state?.path);
    if has_kept_name || state.is_some_and(|state| is_same_place(fs, &state, placeholder)) {
        return Some(Stage::BeforeSwap);
    }
    Some(Stage::AfterSwap(copy))
}

/// The copy that is the node's log until the next start renames it to `fastlog`.
pub(super) fn log_in_use(shared: &Arc<dyn Fs>, fastlog: &Path) -> Option<PathBuf> {
    let fs = shared.as_ref();
    let copy = waiting_copy(fs, fastlog)?;
    let placeholder = app_files_at(shared, &copy, &copy)?.placeholder?;
    match stage(shared, &placeholder.path, fastlog)? {
        Stage::AfterSwap(copy) => Some(copy),
        Stage::BeforeSwap => None,
    }
}

/// The warning for `path`, if it is a waiting copy.
pub(super) fn finding(fs: &dyn Fs, path: &Path, size_bytes: u64) -> Option<Finding> {
    destination_of(fs, path)?;
    let steps = [
        "Start the application on FastLog, which finishes the import",
        "Do not delete the files that end in `.importing`",
    ];
    let remedy = Remedy::from(Procedure::sentences("finish-import", Loss::Nothing, steps));
    Some(leftover(path, size_bytes, "left by an interrupted import").with_remedy(remedy))
}

/// Refuses to replace a FastLog whose import is not finished, because the next start would rename the
/// remaining copies into the changed node.
///
/// # Errors
/// `Refused`.
pub fn refuse_change(fs: &dyn Fs, log: Input<'_>) -> Result<(), StoreError> {
    let Some(files) = log.app_files(fs) else { return Ok(()) };
    let state = files.state.and_then(|state| state.path);
    let mut paths = [files.fastlog].into_iter().chain(state);
    let Some(copy) = paths.find(|path| destination_of(fs, path).is_some()) else { return Ok(()) };
    Err(StoreError::Refused {
        path: copy,
        what: "an import into FastLog was interrupted".to_owned(),
        next_step: "start the application once, which finishes the import, and stop it again"
            .to_owned(),
    })
}
