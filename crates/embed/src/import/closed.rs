//! Guards the old store from its close until the placeholder has replaced it.
//!
//! The store cannot stay open for that time: it may flush when it is closed, or write by path. But once
//! it is closed, a supervisor may start the old program, which would vote in a log that is about to be
//! replaced. The store's files are therefore locked, and compared with a listing around the swap.

use std::cmp::Reverse;
use std::path::{Path, PathBuf};
use std::time::Duration;

use crate::error::Error;
use crate::files::{Files, failed};
use raftlog_model::SharedSort;
use raftlog_store_core::app_files::SQLITE_MAGIC;
use raftlog_store_core::io::lock::lock_shared;
use raftlog_store_core::io::shell::with_suffix;
use raftlog_vfs::{Clock, FileKind, Held, Metadata, Writers};

/// How many files are locked. A store may have thousands of files, but a process has a limited
/// number of descriptors.
const LOCKED_MAX: usize = 64;
/// For how many files the writers are searched. Each search reads the descriptors of every process.
const SEARCHED_MAX: usize = 4;
/// How long to wait for a lock. A thread of the store, or a child process that is just starting, may
/// still hold it shortly after the close.
pub(super) const PATIENCE: Duration = Duration::from_secs(2);

/// The files of a store, with their paths inside it. A store that is a file has the empty path.
pub(super) type Listing = Vec<(PathBuf, Metadata)>;

/// A store that nobody may open or change.
pub(super) struct ClosedStore<'s> {
    files: Files<'s>,
    old: &'s Path,
    listing: Listing,
    _locks: Vec<Box<dyn Held>>,
}

fn list(files: Files<'_>, store: &Path) -> Result<Listing, Error> {
    let found = files.0.metadata(store).map_err(failed("access", store))?;
    let mut all = match found.kind {
        FileKind::Dir => files.0.walk(store, usize::MAX).map_err(failed("list", store))?,
        _ => vec![(store.to_owned(), found)],
    };
    all.retain(|(_, found)| found.kind == FileKind::File);
    let inside = |path: &Path| path.strip_prefix(store).unwrap_or(path).to_owned();
    Ok(all.into_iter().map(|(path, found)| (inside(&path), found)).collect())
}

/// The paths of all files of a store.
pub(super) fn paths_in(files: Files<'_>, store: &Path) -> Result<Vec<PathBuf>, Error> {
    Ok(busiest(store, &list(files, store)?).collect())
}

/// The paths of the files, first those that a running store locks or writes.
fn busiest(store: &Path, listing: &Listing) -> impl Iterator<Item = PathBuf> {
    let mut sorted: Vec<_> = listing.iter().collect();
    sorted.order_by_key(|(path, found)| {
        let is_lock = path.to_string_lossy().to_lowercase().contains("lock");
        (!is_lock, path.components().count(), Reverse(found.modified_unix_ns))
    });
    // `join` would add a slash for the empty path.
    sorted.into_iter().map(move |(path, _)| store.components().chain(path.components()).collect())
}

impl<'s> ClosedStore<'s> {
    /// Notes the files of the store at `old`, and locks them. A store that takes a lock, of any kind,
    /// cannot be opened from now on.
    pub(super) fn hold(
        files: Files<'s>,
        clock: &dyn Clock,
        old: &'s Path,
    ) -> Result<ClosedStore<'s>, Error> {
        let listing = list(files, old)?;
        let mut locks = Vec::new();
        for path in busiest(old, &listing).take(LOCKED_MAX) {
            if let Some(lock) = lock_shared(files.0.as_ref(), clock, &path, PATIENCE)? {
                locks.push(lock);
            }
        }
        // SQLite keeps recent writes in its `-wal` file until it is closed, and a rename of the database
        // would leave them behind.
        let journal = with_suffix(old, "-wal");
        if files.begins_with(old, SQLITE_MAGIC) && files.holds_data(&journal)? {
            let what = "expected a closed SQLite database, found its write-ahead log. Make sure \
                that dropping the store closes every connection";
            return Err(Error::Import { path: journal, what: what.to_owned() });
        }
        Ok(ClosedStore { files, old, listing, _locks: locks })
    }

    /// Releases the locks, and returns the files as they were when the store was locked.
    pub(super) fn into_listing(self) -> Listing {
        self.listing
    }

    /// Whether the store, which is now at `store`, differs from `listing`, or another process writes it.
    pub(super) fn was_used(&self, store: &Path, listing: &Listing) -> Result<bool, Error> {
        let is_open = |path: PathBuf| matches!(self.files.0.writers(&path), Ok(Writers::Seen(_)));
        // Writers are searched first, so that the listing shows the changes of a writer that exits
        // between the two checks.
        Ok(busiest(store, listing).take(SEARCHED_MAX).any(is_open)
            || list(self.files, store)? != *listing)
    }

    /// Refuses the store, which is now at `store`, if it has changed or another process writes it.
    pub(super) fn check(&self, store: &Path) -> Result<(), Error> {
        if !self.was_used(store, &self.listing)? {
            return Ok(());
        }
        let what = "expected a closed store, but it was used after its copy was compared. It is \
            still the node's log. Stop the old application and whatever restarts it, make sure \
            that dropping the store closes it, and start again";
        Err(Error::Import { path: self.old.to_owned(), what: what.to_owned() })
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use std::cell::Cell;
    use std::sync::Arc;

    use super::*;
    use crate::files::OldLog;
    use raftlog_vfs::sim::{Profile, SimClock, SimFs};
    use raftlog_vfs::{Fs, LockMode, OpenMode};

    fn disk_with(store: &str, file: &str, can_exchange: bool) -> Arc<dyn Fs> {
        let sim = SimFs::new(Profile::StrictPosix);
        sim.set_exchange(can_exchange);
        let fs: Arc<dyn Fs> = Arc::new(sim);
        if store != file {
            fs.create_dir(Path::new(store)).unwrap();
        }
        fs.open(Path::new(file), OpenMode::CreateNew).unwrap().write_at(0, b"log").unwrap();
        fs
    }

    #[test]
    fn only_one_of_the_import_and_the_old_program_gets_the_lock() {
        let (old, lock, clock) = (Path::new("/old"), Path::new("/old/LOCK"), SimClock::new());
        let fs = disk_with("/old", "/old/LOCK", true);
        let closed = ClosedStore::hold(Files(&fs), &clock, old).unwrap();
        assert!(fs.lock(lock, LockMode::Exclusive).is_err());
        drop(closed);
        let _running = fs.lock(lock, LockMode::Exclusive).unwrap();
        assert!(ClosedStore::hold(Files(&fs), &raftlog_vfs::os::OsClock, old).is_err());
    }

    #[test]
    fn a_store_that_is_written_before_or_during_the_swap_stays_the_log() {
        for (file, can_exchange) in [("/old/votes", true), ("/old", true), ("/old", false)] {
            for late_check in [0, 1] {
                let (fs, old) = (disk_with("/old", file, can_exchange), Path::new("/old"));
                let closed = ClosedStore::hold(Files(&fs), &SimClock::new(), old).unwrap();
                let (writer, checks) =
                    (fs.open(Path::new(file), OpenMode::ReadWrite).unwrap(), Cell::new(0));
                let check = |store: &Path| {
                    if checks.replace(checks.get() + 1) == late_check {
                        writer.write_at(3, b"vote").unwrap();
                    }
                    closed.check(store)
                };
                let retired = Files(&fs).retire(old, Path::new("/log"), None, true, &check);
                assert!(matches!(retired, Err(Error::Import { .. })), "{retired:?}");
                assert_eq!(Files(&fs).old_log(old).unwrap(), OldLog::Present);
                assert_eq!(fs.list(Path::new("/")).unwrap(), [old]);
            }
        }
    }
}
