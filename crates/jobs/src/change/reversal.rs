//! Describes a new change that undoes an earlier one. Once the server has run, the swaps of the journal
//! cannot simply be reversed, because they would leave the server's later files in the node.
//!
//! 1. Copies of the old files return to their paths, and renamed files get their old names.
//! 2. These files stay, and so do the files that the earlier change left alone, and the application's files.
//! 3. Everything else below the changed paths is set aside.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use raftlog_model::change::Action;
use raftlog_store::journal::{Recorded, Status};
use raftlog_store::open::recognise;
use raftlog_store::{Found, OpenOptions};
use raftlog_vfs::FileKind;

use crate::change::discard::kept_at;
use crate::change::files::{
    children, exists, files_below, is_newer, is_within, kind_of, paths_below,
};
use crate::change::journal_paths::{OldFile, changed_paths, returning_files};
use crate::change::{Change, Error, Goal, Lineage, Log, Node, REVERT};

/// A log that a change has replaced.
pub(crate) struct KeptLog {
    /// Its path and format in the node.
    pub log: Log,
    /// Where it is now.
    pub kept: PathBuf,
}

/// The number of the change that `change` undoes, if it is a revert.
pub(super) fn reverted_by(change: &Recorded) -> Option<u64> {
    if change.journal.command == REVERT { change.journal.request.parse().ok() } else { None }
}

impl Node {
    /// The change with this `number`, or else the one that was interrupted, or the last one.
    pub(crate) fn change_to_revert(&self, number: Option<u64>) -> Option<&Recorded> {
        // A revert that was itself rolled back leaves the earlier change in effect.
        let is_void = |change: &Recorded| {
            change.journal.command == REVERT && change.status == Status::Reverted
        };
        match number {
            Some(number) => self.changes.iter().find(|change| change.number == number),
            None => self.unfinished().or(self.changes.iter().rfind(|change| !is_void(change))),
        }
    }

    /// The later change that has undone `change`, unless that later change was undone too.
    pub(crate) fn undoing(&self, change: &Recorded) -> Option<&Recorded> {
        let revert = self
            .applied_after(change.number)
            .rfind(|later| reverted_by(later) == Some(change.number))?;
        self.undoing(revert).is_none().then_some(revert)
    }

    /// Whether no later change builds on `change`.
    pub(crate) fn is_last_in_effect(&self, change: &Recorded) -> bool {
        // A later change and its revert cancel each other out.
        let is_cancelled = |later: &Recorded| {
            self.undoing(later).is_some() || reverted_by(later) > Some(change.number)
        };
        change.status == Status::Applied && self.applied_after(change.number).all(is_cancelled)
    }

    /// The applied changes that follow the change with this `number`.
    fn applied_after(&self, number: u64) -> impl DoubleEndedIterator<Item = &Recorded> {
        self.changes
            .iter()
            .filter(move |later| later.number > number && later.status == Status::Applied)
    }

    /// The change that installs copies of the old files of `earlier`, and removes the files that
    /// `earlier` has added. Below the paths `cleared`, it also removes what the server has created since.
    pub(crate) fn reversal(
        &self,
        earlier: &Recorded,
        cleared: &[PathBuf],
        options: &OpenOptions,
    ) -> Result<Change, Error> {
        let mut actions = Vec::new();
        let mut staying = self.untouched_by(earlier)?;
        for OldFile { now, before, is_kept } in returning_files(&earlier.journal) {
            if is_kept {
                actions.push(Action::Install { new: now.to_owned(), at: before.to_owned() });
                staying.insert(before.to_owned());
            } else {
                actions.push(Action::Move { from: now.to_owned(), to: before.to_owned() });
                staying.insert(now.to_owned());
            }
        }
        let mut tops = Node::paths_changed_by(earlier);
        for file in self.application_files() {
            if !tops.iter().any(|changed| changed.starts_with(&file)) {
                staying.insert(file);
            }
        }
        tops.extend(cleared.iter().filter(|path| !self.is_empty_dir(path)).cloned());
        actions.extend(self.paths_to_remove(tops, &staying)?.into_iter().map(Action::SetAside));
        Ok(Change {
            new_log: self.kept_logs(earlier, options).pop().map(|kept| kept.log),
            lineage: Lineage::Earlier,
            goal: Goal::Any,
            ..Change::of(actions)
        })
    }

    /// The topmost paths at or below the `waiting` paths that contain none of the `staying` paths.
    fn paths_to_remove(
        &self,
        mut waiting: Vec<PathBuf>,
        staying: &BTreeSet<PathBuf>,
    ) -> Result<Vec<PathBuf>, Error> {
        let fs = self.fs();
        let mut leaving = BTreeSet::new();
        while let Some(path) = waiting.pop() {
            if is_within(&path, staying) || !exists(fs, &path)? {
                continue;
            }
            // In a sorted set, the paths inside a directory directly follow that directory.
            let next = staying.range(path.clone()..).next();
            let contains_staying = next.is_some_and(|next| next.starts_with(&path));
            if !contains_staying {
                leaving.insert(path);
            } else if kind_of(fs, &path)? == Some(FileKind::Dir) {
                let mut inside = children(fs, &path)?;
                // No journal records empty directories, and a program that raftlog does not know may need them.
                if self.description().is_none() {
                    inside.retain(|child| !self.is_empty_dir(child));
                }
                waiting.extend(inside);
            }
        }
        let is_top = |path: &&PathBuf| !path.ancestors().skip(1).any(|dir| leaving.contains(dir));
        Ok(leaving.iter().filter(is_top).cloned().collect())
    }

    fn is_empty_dir(&self, path: &Path) -> bool {
        self.fs.list(path).is_ok_and(|names| names.is_empty())
    }

    /// The paths at which `change` has installed or removed anything.
    pub(crate) fn paths_changed_by(change: &Recorded) -> Vec<PathBuf> {
        changed_paths(&change.journal).map(Into::into).collect()
    }

    /// The watched paths of `change` in which it has replaced anything.
    pub(crate) fn parts_changed_by(change: &Recorded) -> Vec<PathBuf> {
        let is_changed =
            |part: &PathBuf| changed_paths(&change.journal).any(|path| path.starts_with(part));
        change.journal.watched.iter().map(|path| path.0.clone()).filter(is_changed).collect()
    }

    /// The files and links that the node had both before and after `change`.
    fn untouched_by(&self, change: &Recorded) -> Result<BTreeSet<PathBuf>, Error> {
        let fs = self.fs();
        let journal = &change.journal;
        if let Some(untouched) = &journal.untouched {
            return Ok(untouched.iter().map(|path| path.0.clone()).collect());
        }
        // Release 0.4.0 did not record that list, so the age of a file must tell. A state file is rewritten
        // under its name, so age counts only in a part that was changed, and in the folder of a snapshot.
        let changed = BTreeSet::from_iter(changed_paths(journal));
        let changed_parts = Node::parts_changed_by(change);
        let mut untouched = BTreeSet::new();
        for part in journal.watched.iter().map(|path| &path.0) {
            for file in files_below(fs, &[part.as_path()])? {
                let is_in_folder = file.iter().count() > part.iter().count() + 1;
                let age_counts = is_in_folder || changed_parts.contains(part);
                if !(age_counts && is_newer(fs, &file, &change.file())) {
                    untouched.insert(file);
                }
            }
            // No server creates a link, so a link that the change has not installed is the operator's.
            untouched.extend(paths_below(fs, &[part.as_path()], FileKind::Link)?);
        }
        untouched.retain(|path| !is_within(path, &changed));
        Ok(untouched)
    }

    /// The logs among the old files of `change` that can be recognised.
    pub(crate) fn kept_logs(&self, change: &Recorded, options: &OpenOptions) -> Vec<KeptLog> {
        let alone = OpenOptions { alone: true, format: None, ..options.clone() };
        let kept_log = |part: PathBuf| {
            let beside = change.kept_beside().find(|old| old.with_extension("") == part);
            let kept = kept_at(self.fs(), change, &part).or(beside.map(Into::into))?;
            match recognise(&self.fs, &kept, &alone) {
                Ok(Found::Store(found)) if found.store == kept => {
                    Some(KeptLog { log: Log::new(part, found.format), kept })
                }
                _ => None,
            }
        };
        Node::parts_changed_by(change).into_iter().filter_map(kept_log).collect()
    }
}
