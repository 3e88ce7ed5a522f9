//! The modes of the files and directories that a restore puts into a node.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use crate::change::Action;
use crate::change::files::moved;
use crate::model::IoError;
use crate::store::StoreError;
use crate::store::journal::resolved;
use crate::store::target::CHANGES_FOLDER;
use crate::store::target::privacy::{Guard, allowed_mode, guards_above};
use crate::vfs::{FileKind, Fs, Owner, has_file_system_name};

/// By their real paths in the node.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct RecordedModes {
    new_paths: BTreeMap<PathBuf, Recorded>,
    /// The directories without files that become as private as they are in the backup, and their modes there.
    pub(super) narrowed: BTreeMap<PathBuf, u32>,
}

#[derive(Clone, Debug, PartialEq, Eq)]
struct Recorded {
    mode: u32,
    is_replacement: bool,
    /// What guards it in the backup and will not be restored, and what guards its place in the node.
    lost_guards: Vec<Guard>,
    kept_guards: Vec<Guard>,
}

impl RecordedModes {
    /// For `actions` that install files from the backup that is unpacked at `root`.
    pub(crate) fn of(
        fs: &dyn Fs,
        backup: &dyn Fs,
        root: &Path,
        actions: &[Action],
    ) -> Result<RecordedModes, StoreError> {
        let mut modes = RecordedModes::default();
        for action in actions {
            let Action::Install { new, at } = action else { continue };
            let at = resolved(fs, at);
            let kept_guards = guards_above(fs, &at);
            let mut lost_guards = Vec::new();
            let mut pairs = vec![(at.clone(), new.clone())];
            if backup.symlink_metadata(new).is_ok_and(|found| found.kind == FileKind::Dir) {
                let below = backup
                    .walk(new, usize::MAX)
                    .map_err(|error| IoError::new("list", new, error))?;
                pairs.extend(below.into_iter().map(|(path, _)| (moved(&path, new, &at), path)));
            }
            let mut places = at.ancestors().skip(1);
            for dir in new.ancestors().skip(1).take_while(|dir| dir.starts_with(root)) {
                let recorded =
                    backup.metadata(dir).map_err(|error| IoError::new("access", dir, error))?;
                match (places.next(), Guard::of(&recorded)) {
                    (Some(place), _) if fs.metadata(place).is_err() => {
                        pairs.push((place.to_owned(), dir.to_owned()))
                    }
                    (Some(place), Some(_))
                        if can_be_narrowed(fs, place, recorded.owner, actions) =>
                    {
                        modes.narrowed.insert(place.to_owned(), recorded.mode);
                    }
                    (_, guard) => lost_guards.extend(guard),
                }
            }
            for (place, path) in pairs {
                let found = backup
                    .symlink_metadata(&path)
                    .map_err(|error| IoError::new("access", &path, error))?;
                // raftlog must be able to move files in and out of a directory.
                let mode =
                    if found.kind == FileKind::Dir { found.mode | 0o700 } else { found.mode };
                let recorded = Recorded {
                    mode,
                    is_replacement: fs.metadata(&place).is_ok(),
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
        let mode = if recorded.is_replacement { usual } else { recorded.mode };
        mode & allowed_mode(&recorded.lost_guards, &recorded.kept_guards, owner)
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
