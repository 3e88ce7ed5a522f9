//! The modes of the files and directories that a restore puts into a node.
//!
//! 1. A file that replaces another file gets the mode of that file. Any other file gets its recorded mode.
//! 2. A *guard* is a file or directory that not everybody can enter or read. If the backup had a guard that
//!    the node will lack, the mode is narrowed so that no further user can read the file.
//! 3. The group with which the node is shared keeps its access.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use raftlog_model::IoError;
use raftlog_store::StoreError;
use raftlog_store::journal::resolved;
use raftlog_store::node_files::NodeFiles;
use raftlog_store::target::CHANGES_FOLDER;
use raftlog_store::target::privacy::{GROUP_BITS, Guard, allowed_mode, guards_above};
use raftlog_vfs::{FileKind, Fs, Metadata, Owner, has_file_system_name};

use crate::change::access::{ServerAccess, group_can_read, group_sharing};
use crate::change::files::moved;
use crate::change::{Action, Node};

/// raftlog must be able to move files in and out of a directory.
const DIR_MODE_MIN: u32 = 0o700;

/// The owners and modes in a backup's manifest, by the paths below the directory that was backed up.
#[derive(Clone, Debug, Default)]
pub struct RecordedAttributes {
    by_path: BTreeMap<PathBuf, (Option<Owner>, u32)>,
    /// The directories above the source that not everybody could enter.
    guards: Vec<Guard>,
}

impl RecordedAttributes {
    pub(crate) fn below(guards: Vec<Guard>) -> RecordedAttributes {
        RecordedAttributes { by_path: BTreeMap::new(), guards }
    }

    /// Early releases recorded no `owner`.
    pub(crate) fn add(&mut self, path: &Path, owner: Option<Owner>, mode: u32) {
        self.by_path.insert(path.to_owned(), (owner, mode));
    }
}

/// The files of an unpacked backup, with the owners and modes that its manifest records. Those of the
/// unpacked files say nothing about the original, because only root can restore them.
pub(crate) struct OriginalFiles<'o> {
    pub fs: &'o dyn Fs,
    /// The unpacked directory, or the only file of the backup.
    pub root: &'o Path,
    pub log: &'o Path,
    pub attributes: &'o RecordedAttributes,
}

impl OriginalFiles<'_> {
    /// The metadata that the unpacked `path` had when it was backed up. Links are not followed.
    pub fn metadata(&self, path: &Path) -> Result<Metadata, IoError> {
        let unpacked = self.fs.symlink_metadata(path);
        let unpacked = unpacked.map_err(|error| IoError::new("access", path, error))?;
        let below = path.strip_prefix(self.root).unwrap_or(path);
        let Some(&(owner, mode)) = self.attributes.by_path.get(below) else { return Ok(unpacked) };
        Ok(Metadata { owner: owner.unwrap_or(unpacked.owner), mode, ..unpacked })
    }

    /// Whether this process is root or the recorded owner of `path`, and so could restore that owner.
    fn acts_for_owner_of(&self, path: &Path, recorded: Owner) -> bool {
        self.fs.metadata(path).is_ok_and(|unpacked| unpacked.owner.uid == recorded.uid)
    }

    /// The directories of the backup above `path`, from the innermost.
    fn directories_above<'p>(&'p self, path: &'p Path) -> impl Iterator<Item = &'p Path> {
        path.ancestors().skip(1).take_while(|dir| dir.starts_with(self.root))
    }

    /// Whether the group `gid` could read the log when it was backed up.
    fn was_log_readable_by(&self, gid: u32) -> Result<bool, IoError> {
        let mut guards = Vec::new();
        for dir in self.directories_above(self.log) {
            guards.extend(Guard::of(&self.metadata(dir)?));
        }
        let log = self.metadata(self.log)?;
        Ok(log.owner.gid == gid && group_can_read(&log, &guards))
    }
}

impl Node {
    /// The log whose owner and mode show who uses the node. `None` if the node has lost its log.
    pub(crate) fn present_log(&self) -> Option<&Path> {
        self.log_paths().find(|path| self.fs.metadata(path).is_ok())
    }
}

/// The node that gets the files of a backup.
pub(crate) struct RestoredNode<'n> {
    pub fs: &'n dyn Fs,
    pub files: &'n NodeFiles,
    /// Where the log of the backup belongs.
    pub new_log: &'n Path,
    /// The log that the node has now.
    pub present_log: Option<&'n Path>,
}

impl RestoredNode<'_> {
    fn server_access(&self, recorded: Owner) -> Option<ServerAccess> {
        if let Some(log) = self.present_log {
            return ServerAccess::to_log(&self.fs.metadata(log).ok()?);
        }
        let volume = self.new_log.ancestors().find_map(|dir| self.fs.metadata(dir).ok())?;
        ServerAccess::to_volume(&volume, recorded)
    }
}

/// What decides the modes of the restored files, by their real paths in the node.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RecordedModes {
    new_paths: BTreeMap<PathBuf, Recorded>,
    /// The directories without files that become as private as they are in the backup, and their modes there.
    pub(super) narrowed: BTreeMap<PathBuf, u32>,
    /// Set if the server may not be the owner of the restored files.
    pub(super) server_access: Option<ServerAccess>,
    /// The group with which the node is shared now. It keeps its access, however private the backup is.
    sharing_group: Option<u32>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
struct Recorded {
    mode: u32,
    is_replacement: bool,
    /// Whether it is Raft state of a node that was shared with its group only after the backup.
    is_shared_since: bool,
    /// The guards that protect it in the backup, and will not be restored.
    lost_guards: Vec<Guard>,
    /// The guards that protect its place in the node.
    kept_guards: Vec<Guard>,
}

impl RecordedModes {
    /// For `actions` that install files of `backup` in `node`.
    pub(crate) fn of(
        node: &RestoredNode<'_>,
        backup: &OriginalFiles<'_>,
        actions: &[Action],
    ) -> Result<RecordedModes, StoreError> {
        let fs = node.fs;
        let mut modes = RecordedModes {
            server_access: node.server_access(backup.metadata(backup.log)?.owner),
            sharing_group: node.present_log.and_then(|log| group_sharing(fs, log)),
            ..RecordedModes::default()
        };
        let is_node_shared_since = match modes.sharing_group {
            Some(gid) => !backup.was_log_readable_by(gid)?,
            None => false,
        };
        for action in actions {
            let Action::Install { new, at } = action else { continue };
            let is_state = at.ancestors().any(|path| node.files.is_raft_state(path));
            let at = resolved(fs, at);
            let kept_guards = guards_above(fs, &at);
            let mut lost_guards = backup.attributes.guards.clone();
            // Each pair has a path in the node, and the path in the backup whose mode it gets.
            let mut pairs = vec![(at.clone(), new.clone())];
            if backup.metadata(new)?.kind == FileKind::Dir {
                let below = backup.fs.walk(new, usize::MAX);
                let below = below.map_err(|error| IoError::new("list", new, error))?;
                pairs.extend(below.into_iter().map(|(path, _)| (moved(&path, new, &at), path)));
            }
            // A directory above the file in the backup is recreated if the node lacks it. Otherwise the
            // node's directory is narrowed if that is possible, or else the guard is lost.
            let mut places = at.ancestors().skip(1);
            for dir in backup.directories_above(new) {
                let recorded = backup.metadata(dir)?;
                match (places.next(), Guard::of(&recorded)) {
                    (Some(place), _) if fs.metadata(place).is_err() => {
                        pairs.push((place.to_owned(), dir.to_owned()))
                    }
                    (Some(place), Some(_))
                        if backup.acts_for_owner_of(dir, recorded.owner)
                            && can_be_narrowed(fs, place, recorded.owner, actions) =>
                    {
                        modes.narrowed.insert(place.to_owned(), recorded.mode);
                    }
                    (_, guard) => lost_guards.extend(guard),
                }
            }
            for (place, path) in pairs {
                let found = backup.metadata(&path)?;
                let is_dir = found.kind == FileKind::Dir;
                let recorded = Recorded {
                    mode: if is_dir { found.mode | DIR_MODE_MIN } else { found.mode },
                    is_replacement: fs.metadata(&place).is_ok(),
                    is_shared_since: is_state && is_node_shared_since,
                    lost_guards: lost_guards.iter().copied().chain(Guard::of(&found)).collect(),
                    kept_guards: kept_guards.clone(),
                };
                modes.new_paths.insert(place, recorded);
            }
        }
        Ok(modes)
    }

    /// The mode for `path`, which gets this `owner`. `usual` is the mode of what it replaces.
    pub(super) fn choose(&self, path: &Path, owner: Owner, usual: u32) -> u32 {
        let Some(recorded) = self.new_paths.get(path) else { return usual };
        let mut mode = if recorded.is_replacement { usual } else { recorded.mode };
        mode &= allowed_mode(&recorded.lost_guards, &recorded.kept_guards, owner);
        let group_had_access = recorded.is_replacement || recorded.is_shared_since;
        if group_had_access && self.sharing_group == Some(owner.gid) {
            mode |= usual & GROUP_BITS;
        }
        mode
    }
}

/// Whether nobody else needs `dir`: it is empty, as a new disk is, and has or gets the recorded `owner`.
fn can_be_narrowed(fs: &dyn Fs, dir: &Path, owner: Owner, actions: &[Action]) -> bool {
    let is_handed_over = |action: &Action| matches!(action, Action::SetOwner { path, .. } if resolved(fs, path) == dir);
    let has_owner = fs.metadata(dir).is_ok_and(|found| found.owner == owner)
        || actions.iter().any(is_handed_over);
    let is_no_data = |path: &PathBuf| path.ends_with(CHANGES_FOLDER) || has_file_system_name(path);
    has_owner && fs.list(dir).is_ok_and(|paths| paths.iter().all(is_no_data))
}
