//! Removes the files that changes have kept, or moves them out of the node.
//!
//! 1. An interrupted change blocks this, unless its barriers are gone and the files are only moved.
//! 2. Each journal must be trusted (`trust`), and no process may be writing one of the old files.
//! 3. An imported store is moved, but never deleted (`imported`).
//! 4. Nothing is deleted if the node may be a copy whose original needs the old files (`links`).
//! 5. The copies of moved files are durable before anything is removed, and the journal of a change is
//!    removed after its files.
//! 6. A confirmed layout outlasts the journals (`kept_layout`).

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use raftlog_model::event::Observer;
use raftlog_store::journal::{Recorded, Status, parse_name, resolved};
use raftlog_store::target::{CHANGES_FOLDER, remove_tree};
use raftlog_store::{unused_name, with_suffix};
use raftlog_vfs::{FileKind, Fs, parent_of};
use schemars::JsonSchema;
use serde::Serialize;

use crate::change::barrier::is_barrier;
use crate::change::files::{
    Unsynced, duplicate, duplicate_link, exists, failed, files_below, moved, text, total_bytes,
    tree,
};
use crate::change::reversal::reverted_by;
use crate::change::trust::check_trust;
use crate::change::work_dirs::{OLD, remove_work_dir, suffix_at};
use crate::change::{Error, ImportedStore, Node};

/// The `result` object in the JSON output of `discard`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, JsonSchema)]
#[non_exhaustive]
pub struct Discarded {
    /// The numbers of the changes that can no longer be reverted.
    pub changes: Vec<u64>,
    /// The size of their old files.
    pub bytes: u64,
    /// The directories to which those files were moved, one for each change; empty if they were deleted.
    pub moved_to: Vec<String>,
    /// The unfinished snapshots that were discarded; absent if there were none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub snapshots: Vec<String>,
    /// The unfinished snapshots that stay, because the running server may be writing them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub in_use: Vec<String>,
    /// The stores that a rollback from FastLog needs, as they were before this command. They are never
    /// deleted, but `--to` moves them. Absent if there were none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub imported_stores: Vec<ImportedStore>,
    /// The paths that the changes have replaced behind a symbolic link out of the node. Absent if there are
    /// none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub behind_links: Vec<String>,
    /// The old files that were not deleted, because the node may be a copy whose original needs them.
    /// `--move-to` moves them. Absent if there are none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub kept: Vec<String>,
    /// The Raft groups in the deleted files that the application has removed from the node. Absent if there
    /// are none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub removed_groups: Vec<String>,
    /// Present if the last change is a rollback that has written a table or a record of which raftlog had seen
    /// no example. Its old files are needed if the application cannot read the result.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub unconfirmed_rollback: bool,
}

/// The directories and files that hold what `change` has replaced.
fn old_files(change: &Recorded) -> Vec<PathBuf> {
    let mut paths = Vec::from_iter(change.journal.work_dirs.iter().map(|dir| dir.join(OLD)));
    if change.status == Status::Applied {
        paths.extend(change.kept_beside().map(Path::to_owned));
    }
    paths
}

/// The size of the old files that `changes` keep.
pub fn kept_bytes(fs: &dyn Fs, changes: &[Recorded]) -> u64 {
    size_of(fs, &changes.iter().flat_map(old_files).collect::<Vec<_>>())
}

/// Whether the journals alone show that the old files of `changes` may have what the node lacks: a change
/// has lost entries, or the directory that the last one has filled is gone.
pub fn may_be_needed(fs: &dyn Fs, changes: &[Recorded]) -> bool {
    let mut applied = changes.iter().filter(|change| change.status == Status::Applied);
    let Some(last) = applied.clone().next_back() else { return false };
    let mut installed = last.journal.open.iter().filter(|swap| swap.incoming.is_some());
    applied.any(|change| change.journal.loses_entries)
        || installed.any(|swap| fs.metadata(parent_of(&swap.path)).is_err())
}

/// The size of the files at or below `tops`; 0 if they cannot be listed.
pub(super) fn size_of(fs: &dyn Fs, tops: &[PathBuf]) -> u64 {
    total_bytes(fs, &files_below(fs, tops).unwrap_or_default())
}

/// Where `change` keeps what was at `path`, if it does.
pub fn kept_at(fs: &dyn Fs, change: &Recorded, path: &Path) -> Option<PathBuf> {
    let real = resolved(fs, path);
    let place = |dir: &Path| {
        let below = real.strip_prefix(dir.parent()?.parent()?).ok()?;
        Some(dir.join(OLD).iter().chain(below).collect::<PathBuf>())
    };
    change
        .journal
        .work_dirs
        .iter()
        .filter_map(|dir| place(dir))
        .find(|kept| fs.metadata(kept).is_ok())
}

/// A change whose old files are kept.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
#[non_exhaustive]
pub struct Kept {
    /// Its number in the node.
    pub number: u64,
    /// The command that made it.
    pub command: String,
    /// When it was made, in seconds since 1970.
    pub unix_s: u64,
    /// The size of its old files.
    pub bytes: u64,
}

impl Node {
    /// The newest change that is not a revert, and that no revert has undone.
    #[doc(hidden)]
    pub fn last_in_effect(&self) -> Option<Kept> {
        let last = self.changes.iter().rfind(|change| {
            change.status == Status::Applied
                && reverted_by(change).is_none()
                && self.undoing(change).is_none()
        })?;
        self.kept_changes().into_iter().find(|kept| kept.number == last.number)
    }

    /// The changes that are in effect, oldest first.
    pub fn kept_changes(&self) -> Vec<Kept> {
        let applied = self.changes.iter().filter(|change| change.status == Status::Applied);
        let kept = |change: &Recorded| Kept {
            number: change.number,
            command: change.journal.command.clone(),
            unix_s: change.journal.unix_s,
            bytes: kept_bytes(self.fs(), std::slice::from_ref(change)),
        };
        applied.map(kept).collect()
    }

    /// The node without its other finished changes, so that [`Node::discard`] leaves those alone.
    pub fn with_only(mut self, is_chosen: impl Fn(&Recorded) -> bool) -> Node {
        self.changes.retain(|change| is_chosen(change) || !change.status.is_finished());
        self
    }

    /// Deletes the old files of all its changes, and the old logs at `beside`, which no journal records. With
    /// `to`, they are moved there instead. Its server may be running.
    ///
    /// # Errors
    /// `OtherUnfinished` if an interrupted change can still be finished or reverted; see [`Error`].
    pub fn discard(
        &self,
        beside: &[PathBuf],
        to: Option<&Path>,
        dry_run: bool,
        observer: &mut dyn Observer,
    ) -> Result<Discarded, Error> {
        let fs = self.fs();
        let _claim = self.claim()?;
        self.check_discard(to)?;

        let mut kept: Vec<PathBuf> = self.changes.iter().flat_map(old_files).collect();
        let mut beside: Vec<PathBuf> = beside.iter().map(|path| resolved(fs, path)).collect();
        let imported_stores = self.imported_stores();
        // A rollback needs the imported stores, so they are only ever moved.
        for store in imported_stores.iter().filter(|store| store.exists) {
            let path = resolved(fs, store.path.as_ref());
            beside.retain(|other| *other != path);
            if to.is_some() {
                beside.push(path);
            }
        }
        beside.retain(|path| !kept.contains(path));
        kept.extend(beside.iter().cloned());
        if let Some((path, holder)) = fs.writer_of_any(&files_below(fs, &kept)?) {
            return Err(raftlog_store::StoreError::Locked { path, holder }.into());
        }

        let live = self.changes.iter().filter(|change| change.status != Status::Reverted);
        let changed_paths = BTreeSet::from_iter(live.clone().flat_map(Node::paths_changed_by));
        let changed_paths = Vec::from_iter(changed_paths);
        let mut discarded = Discarded {
            changes: live.clone().map(|change| change.number).collect(),
            bytes: size_of(fs, &kept),
            imported_stores,
            behind_links: self.behind_links(&changed_paths),
            unconfirmed_rollback: self.changes.last().is_some_and(|change| {
                change.status == Status::Applied && change.journal.is_unconfirmed
            }),
            ..Discarded::default()
        };
        if to.is_none() && self.changes.iter().any(|change| self.may_keep_original(change)) {
            kept.retain(|path| fs.metadata(path).is_ok());
            let kept = kept.iter().map(text).collect();
            return Ok(Discarded { changes: Vec::new(), bytes: 0, kept, ..discarded });
        }
        if dry_run {
            return Ok(discarded);
        }

        self.keep_layout_of_journals()?;
        if let Some(to) = to {
            for change in live {
                let suffix = format!(".before-{}", change.number);
                discarded.moved_to.extend(self.copy_out(
                    &old_files(change),
                    to,
                    &suffix,
                    observer,
                )?);
            }
            discarded.moved_to.extend(self.copy_out(&beside, to, ".old", observer)?);
        }
        for path in &beside {
            remove_tree(fs, path)?;
        }
        self.changes.iter().try_for_each(|change| remove(fs, change))?;
        self.remove_leftovers()?;
        Ok(discarded)
    }

    /// Checks that the journals allow the old files to be deleted, or to be moved into `to`.
    fn check_discard(&self, to: Option<&Path>) -> Result<(), Error> {
        if let Some(unfinished) = self.unfinished() {
            // Once a server has written to one of two complete logs, only the operator can choose.
            // The files of such a change may therefore be moved, if no barrier is left.
            let mut barriers = unfinished.journal.barriers.iter();
            if to.is_none() || barriers.any(|path| is_barrier(self.fs(), path).unwrap_or(true)) {
                return self.refuse_unfinished();
            }
        }
        if let Some(to) = to
            && self.resolved(to).iter().any(|name| name == CHANGES_FOLDER)
        {
            return Err(target_is_discarded(to));
        }
        self.changes.iter().try_for_each(|change| check_trust(self.fs(), change))
    }

    /// Removes the copies of runs that were killed before they wrote a journal.
    fn remove_leftovers(&self) -> Result<(), Error> {
        let fs = self.fs();
        let logs = self
            .logs
            .iter()
            .flat_map(|log| [self.enter(&log.path).anchor, self.locate(&log.path, true).anchor]);
        for anchor in logs.chain([self.home.clone()]) {
            let names = fs.list(&anchor.join(CHANGES_FOLDER)).unwrap_or_default();
            let suffix = suffix_at(&anchor, &self.home);
            for dir in &names {
                let name = dir.file_name().and_then(|name| name.to_str()?.strip_suffix(&suffix));
                let Some(number) = name.and_then(|name| name.parse::<u64>().ok()) else { continue };
                // Another log in the same directory may have changes of its own.
                let journals = fs.list(&self.home.join(CHANGES_FOLDER)).unwrap_or_default();
                let has_journal = journals
                    .iter()
                    .filter_map(|journal| parse_name(journal))
                    .any(|(other, _)| other == number);
                if !has_journal && files_below(fs, &[dir.join(OLD)])?.is_empty() {
                    remove_work_dir(fs, dir)?;
                }
            }
        }
        let _fails_unless_empty = fs.remove_dir(&self.home.join(CHANGES_FOLDER));
        Ok(())
    }

    /// Durably copies the files at `tops` into a new directory in `to`, which is named after the node and
    /// `suffix`. Returns that directory, or `None` if there are no files.
    pub(super) fn copy_out(
        &self,
        tops: &[PathBuf],
        to: &Path,
        suffix: &str,
        observer: &mut dyn Observer,
    ) -> Result<Option<String>, Error> {
        let fs = self.fs();
        let named = to.join(self.home.file_name().unwrap_or("node".as_ref()));
        let dir = unused_name(fs, &named, suffix);
        // The directory gets its final name only when it is complete.
        let partial = with_suffix(&dir, ".partial");
        let mut copies = Vec::new();
        for top in tops {
            let base = if top.ends_with(OLD) { top } else { parent_of(top) };
            for (from, kind) in tree(fs, top)? {
                if matches!(kind, FileKind::File | FileKind::Link) {
                    copies.push((moved(&from, base, &partial), from, kind));
                }
            }
        }
        if copies.is_empty() {
            return Ok(None);
        }
        remove_tree(fs, &partial)?;

        // A run that was killed may have created the directories above without syncing their names.
        let mut unsynced = Unsynced::default();
        for above in resolved(fs, parent_of(&dir)).ancestors() {
            if fs.is_mount_point(above).unwrap_or_default() {
                break;
            }
            if fs.list(parent_of(above)).is_ok() {
                unsynced.add(above);
            }
        }
        let mut copy_all = || {
            for (place, from, kind) in &copies {
                let copy = unused_name(fs, place, "");
                unsynced.create_dirs(fs, parent_of(&copy))?;
                if *kind == FileKind::Link {
                    duplicate_link(fs, from, &copy)?;
                } else {
                    duplicate(fs, from, &copy, observer)?;
                }
                unsynced.add(&copy);
            }
            unsynced.sync(fs)?;
            unsynced.rename(fs, &partial, &dir)?;
            unsynced.sync(fs)
        };
        copy_all().inspect_err(|_| drop(remove_tree(fs, &partial)))?;
        Ok(Some(text(dir)))
    }
}

/// The refusal to move files into `to`, which would itself be discarded.
pub(super) fn target_is_discarded(to: &Path) -> Error {
    Error::Unfit(to.to_owned(), "this path is among the files to be discarded")
}

/// Removes the files of `change`. The journal goes last, so that an interrupted run can be repeated.
/// `revert` notices if files are missing.
fn remove(fs: &dyn Fs, change: &Recorded) -> Result<(), Error> {
    for path in old_files(change) {
        // A directory that is half deleted must not pass for a complete one.
        if path.ends_with(OLD) && exists(fs, &path)? {
            let doomed = unused_name(fs, &path, ".discarded");
            fs.rename(&path, &doomed)
                .and_then(|()| fs.sync_dir(parent_of(&path)))
                .map_err(failed("remove", &path))?;
        }
        remove_tree(fs, &path)?;
        // Only the journal shows that a file beside the log is old, so its removal must be durable first.
        if !path.ends_with(OLD) {
            fs.sync_dir(parent_of(&path)).map_err(failed("remove", &path))?;
        }
    }
    change.journal.work_dirs.iter().try_for_each(|dir| remove_work_dir(fs, dir))?;
    let file = change.file();
    fs.remove(&file).and_then(|()| fs.sync_dir(parent_of(&file))).map_err(failed("remove", &file))
}
