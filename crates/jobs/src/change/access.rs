//! Whoever could use a node before a change must be able to use it afterwards: the server's user, and a
//! backup user in its group.
//!
//! raftlog gives each new file the owner and the mode that achieve this, as far as it may. Two things can
//! still go wrong, and [`IntendedAccess::missing`] detects both:
//!
//! - Only root can give a file to another user, or to a group that the process is not in.
//! - On a volume that belongs to a group, as with `fsGroup` in Kubernetes, no file may show which user the
//!   server is. raftlog does not open a private file to that group on its own.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use raftlog_store::target::privacy::{GROUP_BITS, Guard, ROOT, allowed_mode, guards_above};
use raftlog_vfs::{FileKind, Fs, Metadata, Owner, parent_of};

const GROUP_READ: u32 = 0o040;
const GROUP_WRITE: u32 = 0o020;
const GROUP_ENTER: u32 = 0o010;
const OTHER_WRITE: u32 = 0o002;
const SET_GROUP_ID: u32 = 0o2000;

/// What root has to do so that the users of a node can open its new files.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Grant {
    /// Give the paths, and everything below them, to this owner.
    Owner(Owner, Vec<PathBuf>),
    /// Set this mode on the paths themselves.
    Mode(u32, Vec<PathBuf>),
    /// Let this group read and write the paths, and everything below them.
    Group(u32, Vec<PathBuf>),
    /// Give the paths, and everything below them, to the server's user, whom raftlog does not know.
    UnknownUser(Vec<PathBuf>),
}

/// How a server reaches its files if it may not be their owner.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ServerAccess {
    /// As a member of this group.
    ThroughGroup(u32),
    /// As any user, because everybody may write to the volume.
    AsAnyUser,
}

impl ServerAccess {
    /// For a node that has a log. Only a server that runs as root owns a log of root.
    pub fn to_log(log: &Metadata) -> Option<ServerAccess> {
        let is_opened_to_group = log.owner.uid == ROOT && log.mode & GROUP_WRITE != 0;
        is_opened_to_group.then_some(ServerAccess::ThroughGroup(log.owner.gid))
    }

    /// For a `volume` without a log, which gets the files of a backup. They belonged to `recorded`.
    pub fn to_volume(volume: &Metadata, recorded: Owner) -> Option<ServerAccess> {
        // With the usual umask of 002, a user's own directory is also writable by its group.
        let is_set_up_for_group = volume.owner.uid == ROOT || volume.mode & SET_GROUP_ID != 0;
        if !is_set_up_for_group || volume.mode & GROUP_WRITE == 0 {
            return None;
        }
        let was_root = recorded.uid == ROOT;
        if volume.owner.gid == ROOT && volume.mode & OTHER_WRITE != 0 {
            return was_root.then_some(ServerAccess::AsAnyUser);
        }
        // A user who had files of this group before is the server's user again.
        let keeps_recorded_user = [ROOT, recorded.uid].contains(&volume.owner.uid);
        let is_user_known = !was_root && keeps_recorded_user && recorded.gid == volume.owner.gid;
        (!is_user_known).then_some(ServerAccess::ThroughGroup(volume.owner.gid))
    }

    fn can_use(self, file: &Metadata) -> bool {
        match self {
            ServerAccess::ThroughGroup(gid) => file.owner.gid == gid && is_usable_by_group(file),
            ServerAccess::AsAnyUser => file.mode & OTHER_WRITE != 0,
        }
    }

    /// The grant for `paths`, unless the server can use all the `files` at and below them.
    pub fn grant(self, files: &[Metadata], paths: Vec<PathBuf>) -> Option<Grant> {
        if files.iter().all(|file| self.can_use(file)) {
            return None;
        }
        Some(match self {
            ServerAccess::ThroughGroup(gid) => Grant::Group(gid, paths),
            ServerAccess::AsAnyUser => Grant::UnknownUser(paths),
        })
    }
}

/// The group with which the operator shares the log at `path`. A log that everybody can read is not shared
/// with its group on purpose, unless the group may also write it.
pub(crate) fn group_sharing(fs: &dyn Fs, path: &Path) -> Option<u32> {
    let log = fs.metadata(path).ok()?;
    let mut guards = guards_above(fs, path);
    guards.extend(Guard::of(&log));
    let is_deliberate = !guards.is_empty() || log.mode & GROUP_WRITE != 0;
    (is_deliberate && group_can_read(&log, &guards)).then_some(log.owner.gid)
}

/// Whether the group of `file` can read it, behind these `guards`.
pub(super) fn group_can_read(file: &Metadata, guards: &[Guard]) -> bool {
    file.mode & allowed_mode(guards, &[], file.owner) & GROUP_READ != 0
}

fn is_usable_by_group(file: &Metadata) -> bool {
    let mut needed = GROUP_READ | GROUP_WRITE;
    if file.kind == FileKind::Dir {
        needed |= GROUP_ENTER;
    }
    file.mode & needed == needed
}

/// The owner and the mode that one new file or directory is meant to have.
#[derive(Clone, Copy)]
struct Intended {
    owner: Owner,
    mode: u32,
}

impl Intended {
    /// Whether a user who is meant to have access lacks it in the file as it is `found`.
    fn is_missed_by(self, found: &Metadata, directory: Option<&Metadata>) -> bool {
        let has_group = found.owner.gid == self.owner.gid;
        let has_user = self.owner.uid == ROOT || found.owner.uid == self.owner.uid;
        // No file shows the groups of a user. An owner is taken to be in the group of the same number, and in
        // one that the directory passes on to all new files.
        let is_passed_on = directory.is_some_and(|dir| dir.mode & SET_GROUP_ID != 0);
        let user_is_in_group = self.owner.uid == self.owner.gid || is_passed_on;
        let user_has_access = user_is_in_group && has_group && is_usable_by_group(found);
        let user_is_shut_out = !has_user && !user_has_access;
        let group_bits = if has_group { found.mode & GROUP_BITS } else { 0 };
        let group_is_shut_out = self.mode & GROUP_BITS & !group_bits != 0;
        user_is_shut_out || group_is_shut_out
    }
}

/// The owners and modes that the new files of a change are meant to have, by their real paths in the node.
#[derive(Default)]
pub(super) struct IntendedAccess(BTreeMap<PathBuf, Intended>);

impl IntendedAccess {
    pub fn add_unless_known(&mut self, path: PathBuf, owner: Owner, mode: u32) {
        self.0.entry(path).or_insert(Intended { owner, mode });
    }

    pub fn remove(&mut self, path: &Path) {
        self.0.remove(path);
    }

    /// Compares the files of the changed node with what was intended.
    pub fn missing(&self, fs: &dyn Fs, server: Option<ServerAccess>) -> Vec<Grant> {
        let mut by_owner: BTreeMap<Owner, Vec<PathBuf>> = BTreeMap::new();
        let mut by_mode: BTreeMap<u32, Vec<PathBuf>> = BTreeMap::new();
        let mut new_paths = Vec::new();
        let mut new_files = Vec::new();
        for (path, intended) in &self.0 {
            // A directory that only held a barrier has left the node again.
            let Ok(found) = fs.symlink_metadata(path) else { continue };
            if found.kind == FileKind::Link {
                continue;
            }
            add_topmost(&mut new_paths, path);
            new_files.push(found);
            let directory = fs.metadata(parent_of(path)).ok();
            if intended.is_missed_by(&found, directory.as_ref()) {
                add_topmost(by_owner.entry(intended.owner).or_default(), path);
                if found.mode != intended.mode {
                    by_mode.entry(intended.mode).or_default().push(path.clone());
                }
            }
        }
        let mut grants = Vec::new();
        grants.extend(by_owner.into_iter().map(|(owner, paths)| Grant::Owner(owner, paths)));
        grants.extend(by_mode.into_iter().map(|(mode, paths)| Grant::Mode(mode, paths)));
        grants.extend(server.and_then(|server| server.grant(&new_files, new_paths)));
        grants
    }
}

/// Adds `path` to the sorted `paths`, unless it lies below one of them.
fn add_topmost(paths: &mut Vec<PathBuf>, path: &Path) {
    if paths.last().is_none_or(|last| !path.starts_with(last)) {
        paths.push(path.to_owned());
    }
}
