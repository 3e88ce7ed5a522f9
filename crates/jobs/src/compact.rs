//! Rewrites a log in its own format without the free space in its file. The copy itself is a
//! migration to the same format.

use std::io;
use std::path::{Path, PathBuf};

use crate::model::{Finding, IoError};
use crate::store::StoreFile;
use crate::store::target::remove_tree;
use crate::store::{Input, with_suffix};
use crate::vfs::{FileKind, Fs, Holder, OpenMode, Writers, parent_of};

#[doc(hidden)]
pub use crate::compat::compact::*;

/// Why a log must not be compacted.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Unfit {
    /// A copy in this format is no smaller, for this reason.
    NotSmaller(&'static str),
    /// The file also holds this table, which a copy would not have.
    OtherContents(String),
    /// redb 2 wrote the file in format 3, and could not open a copy.
    OfRedb2InFormat3,
}

/// Checks that a copy would be smaller and could replace the log.
///
/// # Errors
/// See [`Unfit`].
pub fn check_fit(opened: Input<'_>) -> Result<(), Unfit> {
    if let Some(why) = opened.store.format().why_not_smaller() {
        return Err(Unfit::NotSmaller(why));
    }
    match opened.store.other_contents().into_iter().next() {
        Some((name, _)) => Err(Unfit::OtherContents(name)),
        None if opened.store.is_of_redb_2_in_format_3() => Err(Unfit::OfRedb2InFormat3),
        None => Ok(()),
    }
}

/// That a log is worth compacting.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Saving {
    /// Whether the log's own disk has room for the copy.
    pub has_room: bool,
}

/// `Some` if more than half of the file is free space, and enough to justify stopping a server. A
/// log with which its server cannot start has to be put right first.
pub fn saving_of(fs: &dyn Fs, opened: Input<'_>) -> Option<Saving> {
    /// redb reserves this much in every new file.
    const FREE_BYTES_MIN: u64 = 4 << 20;
    let is_unusable = opened.description.findings.iter().any(Finding::is_error);
    if is_unusable || check_fit(opened).is_err() {
        return None;
    }
    let space = opened.store.space().ok()?;
    let stored = opened.store.files().iter().map(|file| stored_bytes(fs, file)).sum::<u64>();
    // A server would reserve this much again at its next write.
    let reserved = opened.description.server().map_or(0, |it| it.log.reserved_bytes);
    let file_bytes = space.file_bytes.saturating_sub(reserved).min(stored);
    let free_bytes = file_bytes.saturating_sub(space.live_bytes);
    (free_bytes > file_bytes / 2 && free_bytes > FREE_BYTES_MIN).then(|| {
        // A copy can take more space than the live pages, but rarely twice as much.
        let needed_bytes = space.live_bytes.saturating_mul(2).saturating_add(FREE_BYTES_MIN);
        let room_bytes = fs.free_bytes(parent_of(&opened.description.store)).ok().flatten();
        Saving { has_room: room_bytes.is_none_or(|room| room >= needed_bytes) }
    })
}

/// The size of a file without its holes.
fn stored_bytes(fs: &dyn Fs, file: &StoreFile) -> u64 {
    let Ok(opened) = fs.open(&file.path, OpenMode::Read) else { return file.size_bytes };
    let (mut at, mut total) = (0, 0);
    while let Ok(Some(range)) = opened.stored_from(at)
        && range.end > at
    {
        (at, total) = (range.end, total + range.end.saturating_sub(range.start));
    }
    total
}

/// Resolves `store` if it is a symbolic link. Callers replace the file or directory that the link
/// points to, which may be on another disk. They leave the link itself in place, because the server
/// finds the log through it.
///
/// # Errors
/// If the link leads nowhere.
pub fn resolve_link(fs: &dyn Fs, store: &Path) -> io::Result<PathBuf> {
    // Strip any trailing slash, which would make the OS follow the link.
    let store = store.components().as_path();
    let is_link = fs.symlink_metadata(store).is_ok_and(|found| found.kind == FileKind::Link);
    if is_link { fs.canonicalize(store) } else { Ok(store.to_owned()) }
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
    #[error("{}: an old file already exists", .0.display())]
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
