//! The files that an application has around its FastLog, with what only the tool can add: the search for
//! a state machine whose path the application has never declared.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::api::{LogSource, RedbSchema, Store, unwatched};
use crate::formats::embedded::StoreKind;
use crate::formats::fastlog::{ANCHOR_FILE, FastLogStore};
use crate::formats::redb::RedbStore;
use crate::journal::{self, Status};
use crate::open::interrupted_import::{destination_of, waiting_copy};
use crate::open::{Input, only};
use crate::servers::has_word_for_copy;
use crate::target::CHANGES_FOLDER;
use crate::target::imported::{self, export_number};
use crate::target::placeholder::Placeholder;
use raftlog_vfs::{FileKind, Fs, parent_of};

pub use crate::io::paths::is_same_place;
pub use raftlog_store_core::app_files::*;

/// In a directory with more files than this, only the directory of the FastLog is searched.
const PATHS_MAX: usize = 100_000;

impl Input<'_> {
    /// `None` unless the store is a FastLog.
    #[doc(hidden)]
    pub fn app_files(&self, fs: &dyn Fs) -> Option<AppFiles> {
        if let Some(known) = &self.description.app_files {
            return Some(AppFiles::clone(known));
        }
        files_of(fs, self.store, &self.description.store, &self.description.path)
    }
}

/// The files of the FastLog at `fastlog`, whose application may be running. This reads the whole log.
/// `None` if it cannot be opened.
pub fn app_files_at(fs: &Arc<dyn Fs>, fastlog: &Path, node: &Path) -> Option<AppFiles> {
    let log = FastLogStore::open_watched(fs, fastlog, true, &mut unwatched).ok()?;
    log.state(log.groups().ok()?.first()?).ok()?;
    files_of(fs.as_ref(), &log, fastlog, node)
}

/// The files of the open `log`. The record and the placeholder have the final paths, even if the copies of an
/// interrupted import have not been renamed yet.
fn files_of(fs: &dyn Fs, log: &dyn Store, fastlog: &Path, node: &Path) -> Option<AppFiles> {
    let destination = destination_of(fs, fastlog);
    let final_path = destination.as_deref().unwrap_or(fastlog);
    let final_node = if node == fastlog { final_path } else { node };
    let mut files = AppFiles::of(fs, log, final_path, final_node)?;
    fastlog.clone_into(&mut files.fastlog);
    if files.placeholder.is_some()
        && let Some(state) = &mut files.state
        && let Some(copy) = state.path.as_deref().and_then(|path| waiting_copy(fs, path))
    {
        state.path = Some(copy);
    }
    Some(with_searched_state(fs, log, files, node))
}

/// Whether their record or their entries show that the log at `copy` was copied from the one at `original`.
/// Each is a redb file, a FastLog or its placeholder.
pub(super) fn is_proven_copy(
    shared: &Arc<dyn Fs>,
    original: &Path,
    copy: &Path,
    schema: &RedbSchema,
) -> bool {
    let fs = shared.as_ref();
    let [original, copy] = [original, copy]
        .map(|path| Placeholder::at(fs, path).map_or(path.to_owned(), |found| found.fastlog));
    let open = |path: &Path| -> Option<Box<dyn Store>> {
        if fs.list(path).is_ok() {
            Some(Box::new(FastLogStore::open_watched(shared, path, true, &mut unwatched).ok()?))
        } else {
            Some(Box::new(RedbStore::open(fs, path, schema, None).ok()?))
        }
    };
    let Some(copied) = open(&copy) else { return false };
    let recorded = AppFiles::of(fs, copied.as_ref(), &copy, &copy).and_then(|files| files.original);
    recorded.is_some_and(|recorded| is_same_place(fs, &recorded, &original))
        || open(&original).is_some_and(|log| is_earlier_copy(copied.as_ref(), log.as_ref()))
}

/// The redb `stores` that have the log only as it was before it moved to the FastLog with these
/// `files`. Every copy of a state machine that once shared the log's file is such a store.
pub(super) fn with_abandoned_log(
    shared: &Arc<dyn Fs>,
    files: &AppFiles,
    mut stores: Vec<PathBuf>,
    schema: &RedbSchema,
) -> Vec<PathBuf> {
    let fs = shared.as_ref();
    if stores.is_empty() {
        return stores;
    }
    let Ok(fastlog) = FastLogStore::open_watched(shared, &files.fastlog, true, &mut unwatched)
    else {
        return Vec::new();
    };
    let open = |path: &Path| RedbStore::open(fs, path, schema, None).ok();
    let shared_store = files.state.as_ref().filter(|state| state.may_hold_old_log);
    let kept = shared_store.and_then(|state| state.path.as_deref()).or(files.base.as_deref());
    let kept = kept.and_then(open);
    stores.retain(|path| {
        let Some(store) = open(path).filter(|store| is_source_of(store, &fastlog)) else {
            return false;
        };
        // The log of another shard may happen to end at the same index.
        let by_kept = kept.as_ref().and_then(|kept| has_same_last_entries(&store, kept));
        let is_same = by_kept.or_else(|| has_same_last_entries(&store, &fastlog));
        is_same.unwrap_or(shared_store.is_some())
    });
    stores
}

/// Completes `files` with the path of the state machine's store, unless the application has declared it.
/// The journal of a conversion is asked first, because its answer is certain and that of a search is not.
fn with_searched_state(fs: &dyn Fs, log: &dyn Store, mut files: AppFiles, node: &Path) -> AppFiles {
    if export_number(&files.fastlog).is_some() {
        files.is_detached = true;
        return files;
    }
    if files.record.as_ref().is_some_and(|record| record.is_state_declared) {
        return files;
    }
    let Some(state) = &mut files.state else { return files };
    if !state.is_certain
        && let Some(path) = installed_at(fs, state, &files.fastlog)
    {
        state.path = Some(path);
        state.is_certain = true;
    }
    if state.existing(fs).is_none()
        && let Some(path) = search(fs, log, state, &files.fastlog, node)
    {
        state.path = Some(path);
        state.is_certain = false;
    }
    files
}

/// Where a conversion in place has put the file, as long as its journal is kept.
fn installed_at(fs: &dyn Fs, state: &StateStore, fastlog: &Path) -> Option<PathBuf> {
    let name = state.path.as_ref()?.file_name()?;
    let changes = journal::concerning(fs, fastlog).ok()?;
    let applied = changes.iter().rev().filter(|change| change.status == Status::Applied);
    let mut swaps = applied.flat_map(|change| change.journal.swaps());
    swaps
        .find(|swap| swap.incoming.is_some() && swap.path.ends_with(name))
        .map(|swap| swap.path.0.clone())
}

/// The redb file in `node` that has the recorded name, or else the only one that can be the store.
fn search(
    fs: &dyn Fs,
    log: &dyn Store,
    state: &StateStore,
    fastlog: &Path,
    node: &Path,
) -> Option<PathBuf> {
    let dir = if node == fastlog { parent_of(fastlog) } else { node };
    let mut files = match fs.walk(node, PATHS_MAX) {
        Ok(found) if node != fastlog => found.into_iter().map(|(path, _)| path).collect(),
        _ => fs.list(parent_of(fastlog)).ok()?,
    };
    files.retain(|file| {
        let is_kept = file.iter().skip(dir.iter().count()).any(|name| name == CHANGES_FOLDER);
        let is_file = fs.metadata(file).is_ok_and(|found| found.kind == FileKind::File);
        is_file && !is_kept && !file.starts_with(fastlog) && !has_word_for_copy(dir, file)
    });
    // The state machine of another log may have the same name or the same tables.
    files.retain(|file| {
        kind_of_store(fs, file) == Some(StoreKind::Redb)
            && !has_other_fastlog(fs, parent_of(file), fastlog)
    });
    // Prefer the files in the directories above the FastLog.
    files.sort_by_key(|file| !fastlog.starts_with(parent_of(file)));
    let name = state.path.as_deref().and_then(Path::file_name);
    if let Some(named) = files.iter().find(|file| file.file_name() == name) {
        return Some(named.clone());
    }
    let is_described = name.is_some() || !(state.may_hold_old_log || state.was_empty);
    let is_unexplained = |file: &Path| {
        Placeholder::at(fs, file).is_none()
            && namesake(fastlog).as_deref() != Some(file)
            && !file.to_string_lossy().contains(imported::SUFFIX)
    };
    files.retain(|file| {
        if is_described { state.has_its_tables(fs, file, log) } else { is_unexplained(file) }
    });
    only(files)
}

fn has_other_fastlog(fs: &dyn Fs, dir: &Path, fastlog: &Path) -> bool {
    let is_other = |path: &PathBuf| {
        fs.metadata(&path.join(ANCHOR_FILE)).is_ok()
            && export_number(path).is_none()
            && !is_same_place(fs, path, fastlog)
    };
    fs.list(dir).unwrap_or_default().iter().any(is_other)
}
