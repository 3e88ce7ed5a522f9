//! Decides whether a journal may be carried out.
//!
//! 1. The journal must be this node's. A copy of a node has the journals of its original, and their paths
//!    outside the node are still the original's.
//! 2. The server's user can write a journal, and root carries it out. So the journal of a user other than
//!    root may name only paths inside the home, or paths that this user could change anyway.

use std::path::{Path, PathBuf};

use raftlog_store::journal::{Recorded, Status, resolved};
use raftlog_vfs::{Fs, parent_of};

use crate::change::files::failed;
use crate::change::work_dirs::suffix_of;
use crate::change::{Error, Node};

/// A work directory of `change` which shows that the node had another path when the change was made.
fn work_dir_of_original(change: &Recorded) -> Option<&Path> {
    let suffix = suffix_of(&change.home);
    let is_own = |dir: &Path| {
        dir.starts_with(&change.home)
            || dir.file_name().is_some_and(|name| name.to_string_lossy().contains(&suffix))
    };
    change.journal.work_dirs.iter().map(|dir| dir.0.as_path()).find(|dir| !is_own(dir))
}

/// The paths that the applied `changes` have changed, newest first, unless they may be another node's.
pub(super) fn own_changed_paths(changes: &[Recorded]) -> Vec<PathBuf> {
    let is_own = |change: &&Recorded| {
        change.status == Status::Applied && work_dir_of_original(change).is_none()
    };
    changes.iter().rev().filter(is_own).flat_map(Node::paths_changed_by).collect()
}

/// Refuses a journal that breaks one of the two rules of this module.
pub(super) fn check_trust(fs: &dyn Fs, change: &Recorded) -> Result<(), Error> {
    let file = change.file();
    if let Some(dir) = work_dir_of_original(change) {
        let why = "these files belong to a change that was made when the node had a different \
            path, and can be used only with the node at that path";
        return Err(Error::Unfit(dir.to_owned(), why));
    }
    let uid = fs.symlink_metadata(&file).map_err(failed("access", &file))?.owner.uid;
    match foreign_path(fs, change, uid) {
        Some(path) => Err(Error::Untrusted { journal: file, uid, path: path.to_owned() }),
        None => Ok(()),
    }
}

/// A path in the journal that the user `uid` could not change without root.
pub(super) fn foreign_path<'c>(fs: &dyn Fs, change: &'c Recorded, uid: u32) -> Option<&'c Path> {
    let journal = &change.journal;
    let swapped = journal
        .swaps()
        .flat_map(|swap| [&swap.path].into_iter().chain(&swap.incoming).chain(&swap.outgoing));
    let handed_over = journal.handovers.iter().map(|handover| &handover.path);
    let can_change = |path: &Path| {
        // A volume may belong to root, and be writable for the user's group or for everybody.
        let dir = path.ancestors().skip(1).find_map(|dir| fs.metadata(dir).ok());
        dir.is_some_and(|dir| dir.owner.uid == uid || dir.mode & 0o022 != 0)
            || resolved(fs, parent_of(path)).starts_with(&change.home)
    };
    let mut paths = swapped.chain(handed_over).chain(&journal.work_dirs).map(|path| &**path);
    paths.find(|path| uid != 0 && !can_change(path))
}
