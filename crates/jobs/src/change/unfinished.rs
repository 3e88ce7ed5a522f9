//! Removes the snapshots that a server never finished. It needs no room, so it works on a full disk.

use std::path::{Path, PathBuf};
use std::time::Duration;

use raftlog_model::event::Observer;
use raftlog_store::servers::space::unfinished_snapshots;
use raftlog_store::target::remove_tree;
use raftlog_store::with_suffix;
use raftlog_vfs::{Clock, FileKind, Fs, parent_of};

use crate::change::discard::{size_of, target_is_discarded};
use crate::change::files::{failed, files_below, kind_of, text};
use crate::change::{Discarded, Error, Lease, Node};

/// A running server may still be writing a snapshot whose files are younger than this.
const AT_REST: Duration = Duration::from_secs(60);

impl Node {
    /// The snapshots that its server never finished, and their size.
    pub fn unfinished_snapshots(&self) -> (Vec<PathBuf>, u64) {
        let fs = self.fs();
        let paths =
            self.description().map(|found| unfinished_snapshots(fs, found)).unwrap_or_default();
        let bytes = size_of(fs, &paths);
        (paths, bytes)
    }

    /// Deletes its unfinished snapshots, or moves them into `to`. If its server runs, the snapshots that
    /// the server may be writing stay.
    ///
    /// # Errors
    /// See [`Error`].
    pub(crate) fn discard_unfinished_snapshots(
        &self,
        clock: &dyn Clock,
        to: Option<&Path>,
        dry_run: bool,
        observer: &mut dyn Observer,
    ) -> Result<Discarded, Error> {
        self.refuse_unfinished()?;
        let lease = match Lease::take(self.clone(), clock) {
            // The server is running. Another raftlog process, in contrast, is an error.
            Err(error) if error.is_locked() && !matches!(error, Error::Busy) => None,
            lease => Some(lease?),
        };
        let is_running = lease.is_none();
        let fs = self.fs();
        let mut discarded = Discarded::default();
        let mut paths = Vec::new();
        for path in self.unfinished_snapshots().0 {
            if is_running && may_be_written(fs, clock, &path)? {
                discarded.in_use.push(text(path));
            } else {
                paths.push(path);
            }
        }
        discarded.bytes = size_of(fs, &paths);
        discarded.snapshots = paths.iter().map(text).collect();
        if dry_run {
            return Ok(discarded);
        }
        if let Some(to) = to {
            if paths.iter().any(|path| self.resolved(to).starts_with(self.resolved(path))) {
                return Err(target_is_discarded(to));
            }
            discarded.moved_to.extend(self.copy_out(&paths, to, ".unfinished", observer)?);
        }
        for mut path in paths {
            // A server finishes a snapshot by renaming its folder, and must never finish a half-deleted folder.
            if is_running && kind_of(fs, &path)? == Some(FileKind::Dir) {
                let doomed = with_suffix(&path, ".tmp");
                fs.rename_new(&path, &doomed).map_err(failed("remove", &path))?;
                path = doomed;
            }
            remove_tree(fs, &path)?;
            // This sync is not needed for safety: no server reads an unfinished snapshot that comes back.
            fs.sync_dir(parent_of(&path)).map_err(failed("remove", &path))?;
        }
        Ok(discarded)
    }
}

/// Whether the snapshot at `path` was modified recently, or is open for writing.
fn may_be_written(fs: &dyn Fs, clock: &dyn Clock, path: &Path) -> Result<bool, Error> {
    let files = files_below(fs, &[path])?;
    let since_ns = clock.wall().saturating_sub(AT_REST).as_nanos().cast_signed();
    let is_young =
        |file: &Path| fs.metadata(file).is_ok_and(|found| found.modified_unix_ns > since_ns);
    Ok(is_young(path)
        || files.iter().any(|file| is_young(file))
        || fs.writer_of_any(&files).is_some())
}
