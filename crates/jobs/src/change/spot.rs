//! Resolves the paths of a node, and finds their anchors.
//!
//! A rename cannot cross a mount point, and a link may lead to another disk. So the search for an anchor
//! goes up from a path, and stops at the home, at a mount point, at the target of a link, or below the
//! first directory that is not the node's.

use std::path::{Path, PathBuf};

use raftlog_store::Format;
use raftlog_vfs::parent_of;

use crate::change::Node;

/// A path of a node, with its links resolved.
#[derive(Clone, Debug)]
pub(super) struct Spot {
    pub real: PathBuf,
    /// The topmost directory of the node from which `real` is reached without passing a link or a mount
    /// point. Files can be renamed between `real` and any other path below it.
    pub anchor: PathBuf,
}

impl Node {
    /// Resolves `path`. A link in its last component is followed only if `follows_link`.
    pub(super) fn locate(&self, path: &Path, follows_link: bool) -> Spot {
        let Some(name) = path.file_name() else { return self.enter(path) };
        let dir = self.enter(parent_of(path));
        let itself = dir.real.join(name);
        match self.fs.canonicalize(path) {
            Ok(real) if follows_link && real != itself => {
                Spot { anchor: self.enter(parent_of(&real)).anchor, real }
            }
            _ => Spot { real: itself, anchor: dir.anchor },
        }
    }

    /// Resolves the directory `dir`. The anchor is that of the files inside `dir`, so it may be `dir` itself.
    pub(super) fn enter(&self, dir: &Path) -> Spot {
        let real = self.resolved(dir);
        let above = self.step_up(dir, &real);
        // A missing directory cannot be an anchor, because it cannot hold a work directory.
        let is_missing = self.fs.metadata(&real).is_err();
        match above {
            Some(above) if is_missing || self.owns_directory(&above.real, dir) => {
                Spot { real, anchor: above.anchor }
            }
            _ => Spot { anchor: real.clone(), real },
        }
    }

    /// The next directory in the search for the anchor of `dir`, whose resolved path is `real`. `None` if
    /// the search ends at `dir`.
    fn step_up(&self, dir: &Path, real: &Path) -> Option<Spot> {
        if real == self.home || self.fs.is_mount_point(real).unwrap_or_default() {
            return None;
        }
        let Some(name) = dir.file_name() else {
            // A path such as `..` does not show its parent, so the search continues with the resolved path.
            return (dir != real).then(|| self.enter(real));
        };
        let parent = self.enter(parent_of(dir));
        let is_link = parent.real.join(name) != real;
        if is_link { None } else { Some(parent) }
    }

    /// Whether the node may have a work directory in `above`, which is the real parent of `dir`. It must
    /// not write above its home, or above the target of one of its links.
    fn owns_directory(&self, above: &Path, dir: &Path) -> bool {
        above.starts_with(&self.home)
            || dir.ancestors().skip(1).any(|ancestor| self.resolved(ancestor) == self.home)
            || self.log_paths().any(|log| above.starts_with(self.resolved(log)))
            || self.holds_distant_fastlog(above)
            || self.earlier_anchors().any(|anchor| above.starts_with(anchor))
    }

    /// Whether `dir` contains the FastLog to which a placeholder leads. The old files of that FastLog are
    /// kept beside it, so that a rollback leaves its path free.
    fn holds_distant_fastlog(&self, dir: &Path) -> bool {
        let Some(found) = self.description() else { return false };
        found.format == Format::FastLog
            && !found.store.starts_with(&found.path)
            && parent_of(&self.resolved(&found.store)) == dir
            && self.fs.check_writable(dir).is_ok()
    }

    /// The anchors of earlier changes. A journal has real paths, which no longer show the link that led there.
    fn earlier_anchors(&self) -> impl Iterator<Item = &Path> {
        let work_dirs = self.changes.iter().flat_map(|change| &change.journal.work_dirs);
        work_dirs.filter_map(|dir| dir.parent()?.parent())
    }
}
