//! Describes a new change that undoes an earlier one. Once the server has run, the renames of the journal
//! cannot simply be taken back, because they would leave its later files in the node.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use crate::change::discard::kept_at;
use crate::change::files::{children, exists, files_below, kind_of, links_below};
use crate::change::switch::OldFile;
use crate::change::{Change, Error, Goal, Lineage, Log, Node, REVERT, switch};
use crate::model::change::Action;
use crate::store::journal::{Recorded, Status};
use crate::store::open::recognise;
use crate::store::{Found, OpenOptions};
use crate::vfs::FileKind;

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
        // A revert that was taken back leaves the earlier change in effect.
        let is_void =
            |it: &&Recorded| it.journal.command == REVERT && it.status == Status::Reverted;
        match number {
            Some(number) => self.changes.iter().find(|it| it.number == number),
            None => self.unfinished().or(self.changes.iter().rfind(|it| !is_void(it))),
        }
    }

    /// The later change that has undone `change`, unless that was undone too.
    pub(crate) fn undoing(&self, change: &Recorded) -> Option<&Recorded> {
        let mut later = self.applied_after(change);
        let revert = later.rfind(|it| reverted_by(it) == Some(change.number))?;
        self.undoing(revert).is_none().then_some(revert)
    }

    /// Whether no later change builds on `change`.
    pub(crate) fn is_last_in_effect(&self, change: &Recorded) -> bool {
        let is_cancelled =
            |it: &Recorded| self.undoing(it).is_some() || reverted_by(it) > Some(change.number);
        change.status == Status::Applied && self.applied_after(change).all(is_cancelled)
    }

    fn applied_after(
        &self,
        change: &Recorded,
    ) -> impl DoubleEndedIterator<Item = &Recorded> + use<'_> {
        let number = change.number;
        self.changes.iter().filter(move |it| it.number > number && it.status == Status::Applied)
    }

    /// The change that installs copies of the old files of `earlier`, and removes the files that
    /// `earlier` has added. Below the paths `cleared`, it also removes what the server has created since.
    pub(crate) fn reversal(
        &self,
        earlier: &Recorded,
        cleared: &[PathBuf],
        options: &OpenOptions,
    ) -> Result<Change, Error> {
        let (fs, journal) = (self.fs.as_ref(), &earlier.journal);
        let mut actions = Vec::new();
        let mut staying = self.untouched_by(earlier)?;
        for OldFile { now, before, is_kept } in switch::returning_files(journal) {
            if is_kept {
                actions.push(Action::Install { new: now.to_owned(), at: before.to_owned() });
                staying.insert(before.to_owned());
            } else {
                actions.push(Action::Move { from: now.to_owned(), to: before.to_owned() });
                staying.insert(now.to_owned());
            }
        }
        let mut waiting = Node::paths_changed_by(earlier);
        let is_unchanged = |file: &PathBuf| !waiting.iter().any(|path| path.starts_with(file));
        staying.extend(self.application_files().into_iter().filter(is_unchanged));
        let is_empty_dir = |path: &&PathBuf| fs.list(path).is_ok_and(|it| it.is_empty());
        waiting.extend(cleared.iter().filter(|it| !is_empty_dir(it)).cloned());
        let mut leaving = BTreeSet::new();
        while let Some(path) = waiting.pop() {
            if path.ancestors().any(|it| staying.contains(it)) || !exists(fs, &path)? {
                continue;
            }
            let next = staying.range(path.clone()..).next();
            if !next.is_some_and(|it| it.starts_with(&path)) {
                leaving.insert(path);
            } else if kind_of(fs, &path)? == Some(FileKind::Dir) {
                let mut inside = children(fs, &path)?;
                // No journal records empty directories, and a program that raftlog does not know may need them.
                if self.description().is_none() {
                    inside.retain(|child| !is_empty_dir(&child));
                }
                waiting.extend(inside);
            }
        }
        let is_top = |path: &&PathBuf| !path.ancestors().skip(1).any(|it| leaving.contains(it));
        actions.extend(leaving.iter().filter(is_top).cloned().map(Action::SetAside));
        Ok(Change {
            new_log: self.kept_logs(earlier, options).pop().map(|it| it.log),
            lineage: Lineage::Earlier,
            goal: Goal::Any,
            ..Change::of(actions)
        })
    }

    /// The paths at which `change` has installed or removed anything.
    pub(crate) fn paths_changed_by(change: &Recorded) -> Vec<PathBuf> {
        switch::changed_paths(&change.journal).map(Into::into).collect()
    }

    /// The watched paths of `change` in which it has replaced anything.
    pub(crate) fn parts_changed_by(change: &Recorded) -> Vec<PathBuf> {
        let is_changed = |part: &PathBuf| {
            switch::changed_paths(&change.journal).any(|path| path.starts_with(part))
        };
        change.journal.watched.iter().map(|it| it.0.clone()).filter(is_changed).collect()
    }

    /// The files and links that the node had both before and after `change`.
    fn untouched_by(&self, change: &Recorded) -> Result<BTreeSet<PathBuf>, Error> {
        let (fs, journal) = (self.fs.as_ref(), &change.journal);
        if let Some(untouched) = &journal.untouched {
            return Ok(untouched.iter().map(|it| it.0.clone()).collect());
        }
        // Without that list, the age of a file must tell. A state file is rewritten under its name, so
        // age counts only in a part that was changed, and in the folder of a snapshot.
        let written = |file: &Path| fs.metadata(file).ok().map(|found| found.modified_unix_ns);
        let changed: BTreeSet<&Path> = switch::changed_paths(journal).collect();
        let changed_parts = Node::parts_changed_by(change);
        let mut untouched = BTreeSet::new();
        for part in journal.watched.iter().map(|it| &it.0) {
            for file in files_below(fs, [part.as_path()])? {
                let is_in_folder = file.iter().count() > part.iter().count() + 1;
                let is_later = (is_in_folder || changed_parts.contains(part))
                    && written(&file) > written(&change.file());
                if !is_later && !file.ancestors().any(|it| changed.contains(it)) {
                    untouched.insert(file);
                }
            }
            // No server creates a link, so one that the change has not installed is the operator's.
            let links = links_below(fs, [part.as_path()])?.into_iter();
            untouched.extend(links.filter(|link| !link.ancestors().any(|it| changed.contains(it))));
        }
        Ok(untouched)
    }

    /// The logs among the old files of `change` that can be recognised.
    pub(crate) fn kept_logs(&self, change: &Recorded, options: &OpenOptions) -> Vec<KeptLog> {
        let alone = OpenOptions { alone: true, format: None, ..options.clone() };
        let kept_log = |part: PathBuf| {
            let beside = change.kept_beside().find(|it| it.with_extension("") == part);
            let kept = kept_at(self.fs.as_ref(), change, &part).or(beside.map(Into::into))?;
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
