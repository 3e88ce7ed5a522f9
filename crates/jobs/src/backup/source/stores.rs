//! Recognises, opens and locks the stores in the source of a backup.
//!
//! A backup is most valuable when the node is damaged. A store that is damaged, missing or not
//! understood is therefore locked and packed too, and its verdict says what is wrong.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use raftlog_model::remedy::Wording;
use raftlog_model::{Code, Finding, Remedy};
use raftlog_store::open::{Opener, lock_shared, recognise};
use raftlog_store::{
    Format, Found, Level, OpenError, OpenOptions, OpenStore, Recognised, StoreError, servers,
    unwatched,
};
use raftlog_vfs::{Clock, FileKind, Fs, Held};

use crate::backup::Error;
use crate::backup::manifest::Verdict;
use crate::node::other_logs::{rivals, warn_only_of};

/// Recognises the store at `path`. A directory is packed even if it has no log or several.
pub(in crate::backup) fn describe(
    fs: &Arc<dyn Fs>,
    path: &Path,
    options: &OpenOptions,
) -> Result<Recognised, OpenError> {
    let found = match recognise(fs, path, options) {
        // Some of the node's files are in the folder of changes, which is not packed.
        Err(error)
            if error.finding().is_some_and(|finding| finding.code == Code::UNFINISHED_CHANGE) =>
        {
            return Err(error);
        }
        Err(error) if is_directory(fs.as_ref(), path) => match error.candidates().first() {
            Some(first) => recognise(fs, first, options)?,
            None => return describe_without_log(path, &error).ok_or(error),
        },
        found => found?,
    };
    match found {
        Found::Store(mut description) => {
            path.clone_into(&mut description.path);
            Ok(*description)
        }
        _ => Err(OpenError::from(StoreError::Refused {
            path: path.to_owned(),
            what: "this is already a backup".to_owned(),
            next_step: "copy the file, or verify it".to_owned(),
        })),
    }
}

/// The description of a data directory whose log is empty or missing. The other files may be the
/// only copy of the data. `None` if the `error` has another cause.
fn describe_without_log(path: &Path, error: &OpenError) -> Option<Recognised> {
    let mut description = match (error.finding(), error.remains.as_deref()) {
        (Some(finding), _) => {
            let log = finding.file().unwrap_or(path);
            let mut description = Recognised::of(log, servers::usual_format_at(log));
            description.evidence = vec![format!("the log should be at {}", log.display())];
            description.data_dir = Some(path.to_owned());
            description
        }
        (None, Some((server, _))) => {
            let usual_home = server.log.homes.first().map(|home| &home.path);
            let log = server.files.raft_state.first().or(usual_home)?;
            Recognised::of(&path.join(log), server.log.stores.first()?.format)
        }
        (None, None) => return None,
    };
    path.clone_into(&mut description.path);
    Some(description)
}

fn is_directory(fs: &dyn Fs, path: &Path) -> bool {
    fs.metadata(path).is_ok_and(|found| found.kind == FileKind::Dir)
}

/// The stores of a source, with their locks.
pub(super) struct LockedStores {
    /// The description of the first store.
    pub description: Recognised,
    /// Each opened store, or the verdict on a store that failed to open.
    pub stores: Vec<Result<OpenStore, Verdict>>,
    /// The paths of the logs if there are several, and otherwise empty.
    pub logs: Vec<PathBuf>,
    /// Locks on the files of stores that failed to open. An opened store holds its own locks.
    pub locks: Vec<Box<dyn Held>>,
}

/// Opens every store at `path`, and locks the files of each store that fails to open.
pub(super) fn lock_stores(
    fs: &Arc<dyn Fs>,
    clock: &dyn Clock,
    path: &Path,
    mut description: Recognised,
    options: &OpenOptions,
    wording: Wording,
) -> Result<LockedStores, Error> {
    let mut stores = Vec::new();
    let mut logs = Vec::new();
    let mut locks = Vec::new();
    for (store, opened) in open_stores(fs, clock, path, options) {
        match opened {
            Ok(opened) => {
                logs.push(opened.description.store.clone());
                if stores.is_empty() {
                    // Opening the store can add to the evidence for its format.
                    description = opened.description.clone();
                    path.clone_into(&mut description.path);
                }
                stores.push(Ok(opened));
            }
            Err(error) => {
                stores.push(Err(verdict_without_opening(error, wording)?));
                let files = if store == path {
                    description.lock_files()
                } else {
                    lock_files_of(fs, &store, options)
                };
                for file in files {
                    if let Some(lock) =
                        lock_shared(fs.as_ref(), clock, &file, options.lock_timeout)?
                    {
                        locks.push(lock);
                    }
                }
                logs.push(store);
            }
        }
    }
    if logs.len() == 1 {
        logs.clear();
    }
    Ok(LockedStores { description, stores, logs, locks })
}

/// The files to lock when `store`, one of several in the source, fails to open.
fn lock_files_of(fs: &Arc<dyn Fs>, store: &Path, options: &OpenOptions) -> Vec<PathBuf> {
    match describe(fs, store, options) {
        Ok(description) => description.lock_files(),
        // The verdict already says what is wrong with the store.
        Err(_) if is_directory(fs.as_ref(), store) => Vec::new(),
        Err(_) => vec![store.to_owned()],
    }
}

/// Opens the store at `path`, or all stores if there are several. Returns each with its path.
pub(in crate::backup) fn open_stores(
    fs: &Arc<dyn Fs>,
    clock: &dyn Clock,
    path: &Path,
    options: &OpenOptions,
) -> Vec<(PathBuf, Result<OpenStore, OpenError>)> {
    let open =
        |path: &Path| Opener { fs, clock, options, with_archive: true }.open(path, &mut unwatched);
    let opened = open(path);
    let open_each =
        |logs: &[PathBuf]| Vec::from_iter(logs.iter().map(|log| (log.clone(), open(log))));
    let chosen = match &opened {
        Ok(opened) => &opened.description,
        Err(error) if error.candidates().is_empty() => return vec![(path.to_owned(), opened)],
        Err(error) => return open_each(error.candidates()),
    };
    let others = rivals(fs, chosen);
    // Opening the chosen log by its own path drops all warnings about the directory. That is right only
    // if they just say that the other logs exist.
    let mut stores = if !others.is_empty() && warn_only_of(chosen.findings.iter(), &others) {
        let log = chosen.store.clone();
        drop(opened);
        open_each(&[log])
    } else {
        vec![(path.to_owned(), opened)]
    };
    stores.extend(open_each(&others));
    stores
}

/// The verdict on a store that failed to open. Damaged stores and formats that raftlog cannot read
/// are backed up too. Every other error is returned.
fn verdict_without_opening(error: OpenError, wording: Wording) -> Result<Verdict, Error> {
    let mut finding = match (error.finding(), error.other()) {
        (Some(finding), _) => finding.clone(),
        // The tables were listed and their checksums are right, so the file is only not understood.
        (_, Some(StoreError::NotFound { seen, .. }))
            if !seen.is_empty()
                && error.description().is_some_and(|found| found.format == Format::Redb) =>
        {
            return Ok(Verdict::not_judged(&error.to_string()));
        }
        (_, Some(StoreError::NotFound { reason, .. })) => {
            Finding::note(Code::DAMAGED_DATABASE, reason)
        }
        (_, Some(StoreError::Unsupported { .. } | StoreError::Ambiguous { .. })) => {
            return Ok(Verdict::not_judged(&error.to_string()));
        }
        _ => return Err(Error::Store(error.into())),
    };
    // The reader of the manifest has only the archive, so advice about the node is dropped. The
    // exception is a repair, because the reader should know what it would save.
    if !matches!(finding.remedy(), Some(Remedy::Repair(_))) {
        finding.advice = None;
    }
    finding.tell(wording);
    let not_judged = Some(finding.to_string());
    Ok(Verdict { not_judged, ..Verdict::of(Level::Full, &[finding].into_iter().collect()) })
}
