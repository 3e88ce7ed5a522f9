//! Removes the snapshots that a server never finished. It needs no room, so it works on a full disk.

use std::path::{Path, PathBuf};
use std::time::Duration;

use crate::change::discard::{copy_out, size_of};
use crate::change::files::{failed, files_below, kind_of};
use crate::change::resume::other_unfinished;
use crate::change::{Discarded, Error, Lease, Node};
use crate::event::Observer;
use crate::store::servers::space::unfinished_snapshots;
use crate::store::target::remove_tree;
use crate::store::{unused_name, with_suffix};
use crate::vfs::{Clock, FileKind, Fs, parent_of};

/// A running server may still be writing a snapshot whose files are younger than this.
const AT_REST: Duration = Duration::from_secs(60);

impl Node {
    /// The snapshots that its server never finished, and their size.
    pub fn unfinished_snapshots(&self) -> (Vec<PathBuf>, u64) {
        let fs = self.fs.as_ref();
        let paths = self.description().map(|it| unfinished_snapshots(fs, it)).unwrap_or_default();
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
        if let Some(unfinished) = self.unfinished() {
            return Err(other_unfinished(unfinished));
        }
        let lease = match Lease::take(self.clone(), clock) {
            Err(error) if error.is_locked() && !matches!(error, Error::Busy) => None,
            lease => Some(lease?),
        };
        let (fs, mut discarded, mut paths) = (self.fs.as_ref(), Discarded::default(), Vec::new());
        for path in self.unfinished_snapshots().0 {
            match lease.is_none() && may_be_written(fs, clock, &path)? {
                true => discarded.in_use.push(path.to_string_lossy().into_owned()),
                false => paths.push(path),
            }
        }
        discarded.bytes = size_of(fs, &paths);
        discarded.snapshots = paths.iter().map(|it| it.to_string_lossy().into_owned()).collect();
        if dry_run {
            return Ok(discarded);
        }
        if let Some(to) = to {
            let real = |path: &Path| crate::store::journal::resolved(fs, path);
            if paths.iter().any(|path| real(to).starts_with(real(path))) {
                return Err(Error::Unfit(
                    to.to_owned(),
                    "this path is among the files to be discarded",
                ));
            }
            let named = to.join(self.home.file_name().unwrap_or("node".as_ref()));
            let dir = copy_out(fs, &paths, unused_name(fs, &named, ".unfinished"), observer)?;
            discarded.moved_to.extend(dir.map(|dir| dir.to_string_lossy().into_owned()));
        }
        for mut path in paths {
            // A server finishes a snapshot by renaming its folder, and must never do that to half of one.
            if lease.is_none() && kind_of(fs, &path)? == Some(FileKind::Dir) {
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

fn may_be_written(fs: &dyn Fs, clock: &dyn Clock, path: &Path) -> Result<bool, Error> {
    let files = files_below(fs, [path])?;
    let since_ns = clock.wall().saturating_sub(AT_REST).as_nanos().cast_signed();
    let is_young = |file: &Path| fs.metadata(file).is_ok_and(|it| it.modified_unix_ns > since_ns);
    Ok(is_young(path) || files.iter().any(|it| is_young(it)) || fs.writer_of_any(&files).is_some())
}
