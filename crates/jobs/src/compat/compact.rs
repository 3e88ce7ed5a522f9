//! The released items of `compact`. The command itself now replaces a log through [`crate::change`].

use std::path::{Path, PathBuf};

use crate::compact::{Saving, Unfit, check_fit, resolve_link, saving_of};
use crate::model::IoError;
use crate::store::target::remove_tree;
use crate::store::{Opened, with_suffix};
use crate::vfs::{Fs, Holder, Writers, parent_of};

pub fn check(opened: &Opened) -> Result<(), Unfit> {
    super::lend(opened, check_fit)
}

pub fn saving(fs: &dyn Fs, opened: &Opened) -> Option<Saving> {
    super::lend(opened, |source| saving_of(fs, source))
}

/// Replaces a log with its copy. The copy is written under the log's name plus `.old`, and then the
/// two names are swapped atomically, so that a server always finds a log.
#[non_exhaustive]
pub struct InPlace {
    /// The log, not a link to it.
    pub store: PathBuf,
    /// Where to write the copy. After the swap it is the old log.
    pub old: PathBuf,
    identity: Option<(u64, u64)>,
}

/// Why a log was not replaced, or not safely.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum Error {
    /// The path of the log cannot be resolved.
    #[error(transparent)]
    Unresolved(IoError),
    /// The name for the old log is taken.
    #[error("{}: the name for the old file is already in use", .0.display())]
    OldFileExists(PathBuf),
    /// The names cannot be swapped. The copy was removed.
    #[error(transparent)]
    NotSwapped(IoError),
    /// A process opened the log in the meantime. The swap was undone and the copy removed.
    #[error("{}: {} opened it in the meantime; nothing was changed", .0.display(), .1.name.as_deref().unwrap_or("a process"))]
    Opened(PathBuf, Holder),
    /// A process opened the log in the meantime, and the swap could not be undone.
    #[error(transparent)]
    NotUndone(IoError),
    /// The log was replaced, but a power cut may undo that.
    #[error(transparent)]
    NotSynced(IoError),
}

impl InPlace {
    /// Chooses the names for the log at `store`.
    ///
    /// # Errors
    /// `Unresolved` or `OldFileExists`.
    pub fn new(fs: &dyn Fs, store: &Path) -> Result<InPlace, Error> {
        let store = resolve_link(fs, store)
            .map_err(|error| Error::Unresolved(IoError::new("resolve", store, error)))?;
        let old = with_suffix(&store, ".old");
        match identity(fs, &old) {
            Some(_) => Err(Error::OldFileExists(old)),
            None => Ok(InPlace { identity: identity(fs, &store), store, old }),
        }
    }

    /// Whether a migration that failed has left its copy at `old`, as when only its last sync failed.
    pub fn has_stray_copy(&self, fs: &dyn Fs) -> bool {
        // Another process may have swapped the two files meanwhile.
        identity(fs, &self.old).is_some() && identity(fs, &self.store) == self.identity
    }

    /// Swaps the names of the log and its copy. The log must still be open, and so locked.
    ///
    /// # Errors
    /// See [`Error`].
    pub fn swap(&self, fs: &dyn Fs) -> Result<(), Error> {
        let InPlace { store, old, .. } = self;
        if let Err(error) = fs.exchange(store, old) {
            // Nothing was swapped, so `old` is still the copy.
            let _nothing_else_can_be_done = remove_tree(fs, old);
            return Err(Error::NotSwapped(IoError::new(
                "exchange the old and the new file at",
                store,
                error,
            )));
        }
        // A server that waits for the lock has already opened the old log, and would write to it.
        if let Ok(Writers::Seen(holder)) = fs.writers(old) {
            fs.exchange(store, old)
                .map_err(|error| Error::NotUndone(IoError::new("restore", store, error)))?;
            let _nothing_else_can_be_done = remove_tree(fs, old);
            return Err(Error::Opened(store.clone(), holder));
        }
        let parent = parent_of(store);
        fs.sync_dir(parent).map_err(|error| Error::NotSynced(IoError::new("sync", parent, error)))
    }
}

fn identity(fs: &dyn Fs, path: &Path) -> Option<(u64, u64)> {
    fs.symlink_metadata(path).ok().map(|found| found.identity)
}
