//! Tells a copy inside a node from the node, and from its shards.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use crate::api::StoreError;
use crate::io::shell::quoted_path;
use crate::node_files::{LOG_DIRECTORIES, STORE_DIRECTORIES};
use crate::servers::set_aside::{has_date, is_named_as_copy};
use crate::servers::{Recognised, has_word_for_copy, is_in_copied_folder, original_of};
use crate::target::placeholder::Placeholder;
use raftlog_vfs::{Fs, parent_of};

/// What applications call the folders of their logs, apart from a number and a plural.
const FOLDERS_OF_APPLICATIONS: [&str; 9] =
    ["data", "db", "group", "meta", "node", "partition", "region", "shard", "store"];

/// The folder that the path `lower` has in addition to the path `upper`, such as `data/old` for
/// `data/raft/raft.db` and `data/old/raft/raft.db`.
pub fn inserted_folder<'p>(upper: &Path, lower: &'p Path) -> Option<&'p Path> {
    let shared = upper.parent()?.iter().zip(lower).take_while(|(one, other)| one == other).count();
    let end = PathBuf::from_iter(upper.iter().skip(shared));
    let is_nested = lower != upper && lower.ends_with(&end);
    lower
        .ancestors()
        .nth(end.iter().count())
        .filter(|folder| is_nested && folder.iter().count() > shared)
}

/// The folders that repeat the layout of the node above or beside them. `logs` are the paths of all logs
/// and placeholders in a directory. `is_copy` gets an original, its namesake, and whether the name of the
/// folder marks a copy.
pub(crate) fn copy_folders(
    logs: &[&Path],
    is_copy: impl Fn(&Path, &Path, bool) -> bool,
) -> BTreeSet<PathBuf> {
    let mut folders = BTreeSet::new();
    let depths = Vec::from_iter(logs.iter().map(|log| log.iter().count()));
    for (copy, depth) in logs.iter().zip(&depths) {
        let higher = logs.iter().zip(&depths).filter(|(_, other)| *other < depth);
        for (original, _) in higher {
            if let Some(folder) = inserted_folder(original, copy)
                && !may_be_shard(folder, original, logs)
                && is_copy(original, copy, is_marked_as_copy(folder, original))
            {
                folders.insert(folder.to_owned());
            }
        }
        for folder in copy.ancestors().skip(1).filter(|folder| is_named_as_copy(folder)) {
            if logs.iter().any(|original| is_copied_sibling(original, folder, copy)) {
                folders.insert(folder.to_owned());
            }
        }
    }
    folders
}

/// Whether a part of `folder` that the path of `original` lacks has a word for a copy, or a date.
fn is_marked_as_copy(folder: &Path, original: &Path) -> bool {
    folder.ancestors().take_while(|dir| !original.starts_with(dir)).any(|dir| {
        has_word_for_copy(parent_of(dir), dir)
            || is_named_as_copy(dir)
            || without_number(dir).is_none_or(|stem| stem.starts_with("trial"))
    })
}

/// Whether `folder` with the log `copy` was copied from a folder beside it that has the log `original`, as
/// `raft.bak` or `old` from `raft`. Directories such as `old` and `new` are two nodes.
fn is_copied_sibling(original: &Path, folder: &Path, copy: &Path) -> bool {
    let sibling = original.ancestors().find(|dir| dir.parent() == folder.parent());
    let Some(sibling) = sibling.filter(|sibling| *sibling != folder) else { return false };
    let is_source =
        original_of(folder).map_or_else(|| has_usual_name(sibling), |source| source == sibling);
    is_source && original.strip_prefix(sibling) == copy.strip_prefix(folder)
}

/// Whether the application itself may have made `folder`, which has a log named like `original`.
fn may_be_shard(folder: &Path, original: &Path, logs: &[&Path]) -> bool {
    let inserted = || folder.ancestors().take_while(|dir| !original.starts_with(dir));
    !inserted().any(is_named_as_copy)
        && inserted()
            .last()
            .is_some_and(|top| has_usual_name(top) || inserted().any(|dir| is_in_series(dir, logs)))
}

fn has_usual_name(folder: &Path) -> bool {
    let Some(stem) = without_number(folder) else { return false };
    let word = stem.split(['-', '_']).next().unwrap_or_default().trim_end_matches('s');
    let mut usual =
        FOLDERS_OF_APPLICATIONS.iter().chain(&LOG_DIRECTORIES).chain(&STORE_DIRECTORIES);
    let is_called_copy = has_word_for_copy(parent_of(folder), folder);
    !is_called_copy && (stem.is_empty() || usual.any(|name| *name == word))
}

/// Whether one of `logs` is in a folder whose path differs from `folder` only in its number.
fn is_in_series(folder: &Path, logs: &[&Path]) -> bool {
    let stem = without_number(folder);
    let is_sibling = |other: &&Path| other.parent() == folder.parent() && *other != folder;
    let mut siblings = logs.iter().filter_map(|log| log.ancestors().find(is_sibling));
    stem.is_some() && siblings.any(|sibling| without_number(sibling) == stem)
}

/// The name of `folder` without the number at its end. `None` if it has a date.
fn without_number(folder: &Path) -> Option<&str> {
    let name = folder.file_name()?.to_str()?;
    if has_date(name.as_bytes()) {
        return None;
    }
    Some(name.trim_end_matches(|letter: char| letter.is_ascii_digit()))
}

/// Whether the path of the log `other` suggests a copy of `original`. `LOG.fastlog` next to `LOG` counts:
/// it is either conversion output or the old log.
pub(crate) fn is_copy_of(original: &Path, other: &Path) -> bool {
    let name = original.file_name().unwrap_or_default().as_encoded_bytes();
    let suffix = other.file_name().and_then(|longer| longer.as_encoded_bytes().strip_prefix(name));
    let is_beside = original.parent() == other.parent() && matches!(suffix, Some([b'.', _, ..]));
    is_beside || is_in_copied_folder(original, other)
}

#[doc(hidden)]
impl Recognised {
    /// Whether the log was set aside, and the operator has not named it.
    pub fn is_only_copy(&self) -> bool {
        let Recognised { path, store, .. } = self;
        let is_set_aside = self.is_old_copy()
            || self.may_be_copy
            || original_of(store).is_some()
            || self.server_place.is_some() && has_word_for_copy(path, store);
        store != path && is_set_aside
    }

    /// Refuses a log that raftlog has chosen in a directory, if another log there may have continued it.
    pub fn refuse_outdated(&self) -> Result<(), StoreError> {
        let Some(later) = &self.later_log else { return Ok(()) };
        Err(StoreError::Refused {
            path: self.path.clone(),
            what: format!(
                "there are two logs, and {} may have later writes than {}",
                later.display(),
                self.store.display()
            ),
            next_step: "specify the log that the application opens".to_owned(),
        })
    }

    /// Refuses a log that was set aside or is outdated, unless the operator has named it. This is for
    /// jobs whose result would pass for the node's data.
    pub fn refuse_set_aside(&self) -> Result<(), StoreError> {
        self.refuse_outdated()?;
        if self.is_only_copy() { Err(self.only_copy_error(&self.store)) } else { Ok(()) }
    }

    /// The folder below the directory `named` that has this log, if that folder is a copy of a node in
    /// `named`. Without such evidence, the operator has only named a directory above the node.
    pub fn copy_folder(&self, fs: &dyn Fs, named: &Path) -> Option<&Path> {
        let is_below = |dir: &&Path| dir.starts_with(named) && *dir != named;
        let data_dir = self.data_dir.as_deref().filter(is_below);
        // A change then puts the log where its server looks for it.
        if self.move_back.is_some() || (self.server_place.is_some() && data_dir.is_none()) {
            return None;
        }
        let folders = data_dir.unwrap_or(parent_of(&self.store)).ancestors();
        folders.take_while(is_below).find(|folder| {
            let is_beside_id = || fs.metadata(&folder.with_file_name("node-id")).is_ok();
            self.is_old_copy()
                || is_named_as_copy(folder)
                || self.repeats_state_above(fs, folder)
                || (data_dir.is_some() && is_beside_id())
        })
    }

    /// Whether the directory above `folder` still has a state machine of which `folder` has a namesake.
    fn repeats_state_above(&self, fs: &dyn Fs, folder: &Path) -> bool {
        let mut files = fs.list(folder).unwrap_or_default();
        files.retain(|file| {
            *file != self.store
                && file.extension().is_some_and(|ending| ending == "redb")
                && Placeholder::at(fs, file).is_none()
        });
        files
            .iter()
            .filter_map(|file| file.file_name())
            .any(|name| fs.metadata(&folder.with_file_name(name)).is_ok())
    }

    /// Refuses a log in a [`Recognised::copy_folder`].
    pub fn refuse_copy_folder(&self, fs: &dyn Fs, named: &Path) -> Result<(), StoreError> {
        self.copy_folder(fs, named).map_or(Ok(()), |folder| Err(self.only_copy_error(folder)))
    }

    fn only_copy_error(&self, copy: &Path) -> StoreError {
        StoreError::Refused {
            path: self.path.clone(),
            what: format!("expected the log in use, but found only the copy {}", copy.display()),
            next_step: format!(
                "a copy may be missing later entries and votes; to use it anyway, specify {}",
                quoted_path(copy)
            ),
        }
    }
}
