//! The directories in which one change prepares its new files and keeps the old ones.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use raftlog_store::journal::{parse_name, resolved};
use raftlog_store::target::privacy::{Guard, allowed_mode, guards_above};
use raftlog_store::target::{CHANGES_FOLDER, remove_tree};
use raftlog_vfs::{Fs, Metadata, Owner, parent_of};
use xxhash_rust::xxh3::xxh3_64;

use crate::change::files::{Unsynced, exists, failed, files_below};
use crate::change::{Error, Node};

/// The folder for the files that leave the node.
pub(super) const OLD: &str = "old";
/// The folder for the files that enter it.
pub(super) const NEW: &str = "new";
/// The folder for the barriers.
pub(super) const BARRIERS: &str = "barriers";
/// The name under which a job writes its result.
pub(super) const RESULT: &str = "result";

/// One directory for each anchor that the change touches. Unless [`WorkDirs::keep`] is called, dropping
/// this removes them.
pub(super) struct WorkDirs {
    fs: Arc<dyn Fs>,
    home: PathBuf,
    /// The logs whose program reads subdirectories, and so would take the old files there for its own.
    recursive_logs: Vec<PathBuf>,
    pub number: u64,
    by_anchor: BTreeMap<PathBuf, PathBuf>,
    pub unsynced: Unsynced,
}

impl WorkDirs {
    /// For the next change of `node`. Nothing is created yet.
    pub fn new(node: &Node) -> WorkDirs {
        let files = node.fs.list(&node.home.join(CHANGES_FOLDER)).unwrap_or_default();
        let last = files.iter().filter_map(|file| Some(parse_name(file)?.0)).max();
        let recursive = node.logs.iter().filter(|log| log.format.reads_subdirectories());
        WorkDirs {
            fs: Arc::clone(&node.fs),
            recursive_logs: recursive.map(|log| resolved(node.fs(), &log.path)).collect(),
            home: node.home.clone(),
            number: last.unwrap_or_default().saturating_add(1),
            by_anchor: BTreeMap::new(),
            unsynced: Unsynced::default(),
        }
    }

    /// The directory for `anchor`, which is created by the first call.
    pub fn at(&mut self, anchor: &Path) -> Result<PathBuf, Error> {
        if let Some(dir) = self.by_anchor.get(anchor) {
            return Ok(dir.clone());
        }
        if self.recursive_logs.iter().any(|log| anchor.starts_with(log)) {
            let why = "this directory is a mount point or the target of a symbolic link, so the \
                old files would have to stay inside it, where the server would read them";
            return Err(Error::Unfit(anchor.to_owned(), why));
        }
        let fs = self.fs.as_ref();
        let folder = anchor.join(CHANGES_FOLDER);
        let mut dir = folder.join(format!("{}{}", self.number, suffix_at(anchor, &self.home)));
        // What an interrupted run has left under this name is removed, because it is only copies. But old
        // files are the node's own even without a journal, so another name is chosen then.
        while !files_below(fs, &[dir.join(OLD)])?.is_empty() {
            dir.as_mut_os_string().push("+");
        }
        remove_tree(fs, &dir)?;
        self.by_anchor.insert(anchor.to_owned(), dir.clone());
        for new in [&folder, &dir] {
            if !exists(fs, new)? {
                fs.create_dir(new).map_err(failed("create", new))?;
                share_with_owner_of(fs, anchor, new);
                if *new == folder {
                    let_group_add_changes(fs, anchor, new);
                }
            }
            // A run that was killed may have created the folder without syncing its name.
            self.unsynced.add(new);
        }
        Ok(dir)
    }

    /// The path at which the file `real` below `anchor` is held in `folder`. Its parents are created.
    pub fn place(&mut self, folder: &str, anchor: &Path, real: &Path) -> Result<PathBuf, Error> {
        let below =
            real.strip_prefix(anchor).unwrap_or(Path::new(real.file_name().unwrap_or_default()));
        let path = self.at(anchor)?.join(folder).join(below);
        let fs = self.fs.as_ref();
        let created = self.unsynced.create_dirs(fs, parent_of(&path))?;
        // Each new directory mirrors a directory above `real`, and gets its owner and access from there.
        let dirs = path.ancestors().skip(1).take(below.iter().count());
        for (dir, original) in dirs.zip(real.ancestors()) {
            if created.as_ref().is_some_and(|top| dir.starts_with(top)) {
                share_like_parent_of(fs, original, dir, anchor, folder == OLD);
            }
        }
        Ok(path)
    }

    /// Whether `path` was written into the directory for `anchor`.
    pub fn holds(&self, anchor: &Path, path: &Path) -> bool {
        self.by_anchor.get(anchor).is_some_and(|dir| path.starts_with(dir))
    }

    pub fn all(&self) -> impl Iterator<Item = &PathBuf> {
        self.by_anchor.values()
    }

    /// Leaves the directories in place, because a journal refers to them.
    pub fn keep(&mut self) {
        self.by_anchor.clear();
    }
}

impl Drop for WorkDirs {
    fn drop(&mut self) {
        for dir in self.by_anchor.values() {
            // What cannot be removed now is removed by the next change.
            let _best_effort = remove_work_dir(self.fs.as_ref(), dir);
        }
    }
}

/// Distinguishes the work directories of `home` from those of other nodes on the same disk.
pub(super) fn suffix_of(home: &Path) -> String {
    format!("-{:016x}", xxh3_64(home.as_os_str().as_encoded_bytes()))
}

/// What follows the number of a change of `home` in the name of its work directory at `anchor`.
pub(super) fn suffix_at(anchor: &Path, home: &Path) -> String {
    if anchor == home { String::new() } else { suffix_of(home) }
}

/// Removes a work directory, and the folder of changes if nothing else is in it.
pub(super) fn remove_work_dir(fs: &dyn Fs, dir: &Path) -> Result<(), Error> {
    remove_tree(fs, dir)?;
    let _fails_unless_empty = fs.remove_dir(parent_of(dir));
    Ok(())
}

/// Removes what is left of the results that jobs have written into the work directory `dir`.
pub(super) fn remove_results(fs: &dyn Fs, dir: &Path) -> Result<(), Error> {
    let is_result = |path: &PathBuf| {
        path.file_name().is_some_and(|name| name.as_encoded_bytes().starts_with(RESULT.as_bytes()))
    };
    let paths = fs.list(dir).map_err(failed("list", dir))?;
    Ok(paths.iter().filter(|path| is_result(path)).try_for_each(|path| remove_tree(fs, path))?)
}

/// Gives `path` to the owner of the directory `anchor`, who may later verify, back up or revert the
/// node without root.
fn share_with_owner_of(fs: &dyn Fs, anchor: &Path, path: &Path) {
    if let Ok(found) = fs.metadata(anchor) {
        share(fs, anchor, path, found.owner);
    }
}

/// Gives `path` to `owner`, and lets those read it who may read the directory `anchor`.
pub(super) fn share(fs: &dyn Fs, anchor: &Path, path: &Path, owner: Owner) {
    if let (Ok(anchor), Ok(found)) = (fs.metadata(anchor), fs.metadata(path)) {
        // The names and journals are no secret from those who may read the node. Each file keeps its mode.
        let readable = anchor.mode & if found.mode & 0o100 == 0 { 0o044 } else { 0o055 };
        hand_over_or_share(fs, path, &found, owner, found.mode | readable);
    }
}

/// A group that may change the node in `anchor` may also add its changes to the `folder` of changes. On a
/// volume of root, the server's user has no other access.
pub(super) fn let_group_add_changes(fs: &dyn Fs, anchor: &Path, folder: &Path) {
    const GROUP_WRITE_AND_STICKY: u32 = 0o1020;
    if let (Ok(anchor), Ok(found)) = (fs.metadata(anchor), fs.metadata(folder))
        && anchor.owner.gid == found.owner.gid
    {
        let mode = found.mode | anchor.mode & GROUP_WRITE_AND_STICKY;
        let _stays_as_it_is = fs.hand_over(folder, found.owner, mode);
    }
}

/// Gives `path` this `owner` and `mode`. A user other than root can at most set the group. If that fails too,
/// the path stays private.
fn hand_over_or_share(fs: &dyn Fs, path: &Path, found: &Metadata, owner: Owner, mode: u32) {
    if fs.hand_over(path, owner, mode).is_err() {
        let _stays_private = fs.hand_over(path, Owner { uid: found.owner.uid, ..owner }, mode);
    }
}

/// Opens `dir` to those who can reach `original`, whose directory it stands for. New files may get stricter
/// directories than the node has now, so only old ones are shared.
fn share_like_parent_of(
    fs: &dyn Fs,
    original: &Path,
    dir: &Path,
    anchor: &Path,
    is_for_old_files: bool,
) {
    // Not the guards of `dir`: a directory above it may be new, and so still private.
    let of_copy = guards_above(fs, &anchor.join(CHANGES_FOLDER));
    let (Ok(anchor), Ok(found)) = (fs.metadata(anchor), fs.metadata(dir)) else { return };
    let parent = fs.metadata(parent_of(original)).unwrap_or(anchor);
    // The server must still reach the files that were in its private directory.
    let owner = if Guard::of(&parent).is_some() { parent.owner } else { anchor.owner };
    let allowed = allowed_mode(&guards_above(fs, original), &of_copy, owner);
    let readable = if is_for_old_files { parent.mode & allowed & 0o055 } else { 0 };
    hand_over_or_share(fs, dir, &found, owner, found.mode | readable);
}
