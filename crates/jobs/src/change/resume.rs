//! Continues from a journal: finishes its change or takes it back, unless a server has written since.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use crate::change::files::{exists, failed};
use crate::change::switch::{self, Direction};
use crate::change::work_dirs::suffix_of;
use crate::change::{Changed, Effect, Error, Lease, Node, Origin};
use crate::event::Observer;
use crate::store::journal::{Journal, Recorded, Status};
use crate::vfs::{Fs, parent_of};

impl Lease<'_> {
    /// Whether the last change came from `origin`, and the node is still as that change left it.
    ///
    /// # Errors
    /// If the node cannot be read.
    pub fn repetition(
        &mut self,
        origin: &Origin,
        observer: &mut dyn Observer,
    ) -> Result<Option<Changed>, Error> {
        let last = self
            .node
            .changes
            .last()
            .filter(|it| it.status == Status::Applied && origin.has_made(it));
        let Some(last) = last.cloned() else { return Ok(None) };
        let is_same = self.digest_for(&last.journal, &[], observer)? == last.journal.after;
        Ok(is_same.then(|| Changed::recorded(&last, Effect::AlreadyDone)))
    }

    /// Finishes the interrupted change, or the interrupted `revert`.
    ///
    /// # Errors
    /// `NoChange` if there is none, and as for [`Lease::revert`].
    pub fn finish(&mut self, dry_run: bool, observer: &mut dyn Observer) -> Result<Changed, Error> {
        let change = self.node.unfinished().ok_or(Error::NoChange)?.clone();
        let direction =
            if change.status == Status::Applying { Direction::New } else { Direction::Old };
        self.resume(change, direction, dry_run, observer)
    }

    /// Puts back what the change with this `number` has replaced, or else the last change.
    ///
    /// # Errors
    /// `HasRun` if that would lose later writes, and `KeptChanged` if the old files are no longer what the
    /// node had. See [`Error`] for the others.
    pub fn revert(
        &mut self,
        number: Option<u64>,
        dry_run: bool,
        observer: &mut dyn Observer,
    ) -> Result<Changed, Error> {
        let (changes, unfinished) = (&self.node.changes, self.node.unfinished());
        let change = match number {
            Some(number) => changes.iter().find(|change| change.number == number),
            None => unfinished.or(changes.last()),
        };
        let change = change.ok_or(Error::NoChange)?.clone();
        match unfinished {
            Some(other) if other.number != change.number => Err(other_unfinished(other)),
            _ if change.status == Status::Reverted => {
                Ok(Changed::recorded(&change, Effect::AlreadyDone))
            }
            _ => self.resume(change, Direction::Old, dry_run, observer),
        }
    }

    fn resume(
        &mut self,
        mut change: Recorded,
        direction: Direction,
        dry_run: bool,
        observer: &mut dyn Observer,
    ) -> Result<Changed, Error> {
        let fs = std::sync::Arc::clone(&self.node.fs);
        let (fs, journal) = (fs.as_ref(), change.journal.clone());
        check_trust(fs, &change)?;
        check_kept(fs, &change)?;
        if journal.keeps_elsewhere && change.status == Status::Applied {
            check_room(fs, &journal)?;
        }
        self.lock(journal.watched.iter().map(|path| &**path))?;
        if !change.status.is_finished() && !dry_run {
            switch::settle(fs, &journal)?;
        }
        let unfinished = |error| Error::Unfinished(Box::new(error));
        if !self.is_harmless(&change, direction, observer)? {
            // No other command removes the barriers of a `revert` that has only begun.
            if change.status == Status::Reverting
                && !dry_run
                && switch::only_barriers_remain(fs, &journal, Direction::New)?
            {
                switch::run(fs, &journal, Direction::New, observer).map_err(unfinished)?;
                self.conclude(&mut change, Status::Applied)?;
            }
            return Err(Error::HasRun { command: journal.command });
        }
        // Taking the renames back deletes the new files, which may now be the only intact ones.
        if change.status == Status::Applied && !self.has_old_files(&journal, observer)? {
            return Err(Error::KeptChanged { command: journal.command });
        }
        if dry_run {
            let mut planned = Changed::recorded(&change, Effect::Planned);
            // The recorded conditions are those for the new files.
            if matches!(direction, Direction::Old) {
                planned.conditions.clear();
            }
            return Ok(planned);
        }
        let (running, done, effect) = match direction {
            Direction::New => (Status::Applying, Status::Applied, Effect::Applied),
            Direction::Old => (Status::Reverting, Status::Reverted, Effect::Reverted),
        };
        self.set_status(&mut change, running).map_err(unfinished)?;
        match self.switch(&change, direction, observer) {
            // The waiting server gets the files that it has opened.
            Err(error @ Error::Opened(..)) => {
                let (back, status) = match direction {
                    Direction::New => (Direction::Old, Status::Reverted),
                    Direction::Old => (Direction::New, Status::Applied),
                };
                switch::run(fs, &journal, back, observer).map_err(unfinished)?;
                self.conclude(&mut change, status)?;
                return Err(error);
            }
            switched => switched.map_err(unfinished)?,
        }
        self.conclude(&mut change, done)?;
        Ok(Changed::recorded(&change, effect))
    }

    /// Whether giving the node the files of `direction` discards nothing that a server has written.
    fn is_harmless(
        &mut self,
        Recorded { journal, status, .. }: &Recorded,
        direction: Direction,
        observer: &mut dyn Observer,
    ) -> Result<bool, Error> {
        if status.is_finished() {
            return Ok(self.digest_for(journal, &[], observer)? == journal.after);
        }
        let fs = std::sync::Arc::clone(&self.node.fs);
        let fs = fs.as_ref();
        if switch::is_blocked(fs, journal)?
            || switch::is_between_renames(fs, journal)?
            || switch::only_barriers_remain(fs, journal, direction)?
        {
            return Ok(true);
        }
        for (side, digest) in [(Direction::Old, &journal.before), (Direction::New, &journal.after)]
        {
            let displaced = switch::displaced_by_barriers(fs, journal, side)?;
            if self.digest_for(journal, &displaced, observer)? == *digest {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Whether taking an applied change back gives the node exactly what it had before.
    fn has_old_files(
        &mut self,
        journal: &Journal,
        observer: &mut dyn Observer,
    ) -> Result<bool, Error> {
        let watched = || journal.watched.iter().map(|path| &**path);
        let returning = switch::returning_files(journal);
        let sources = returning.iter().map(|old| old.now);
        self.known.read(self.node.fs.as_ref(), watched().chain(sources), observer)?;
        let changed: BTreeSet<&Path> = switch::changed_paths(journal).collect();
        let mut files = self.known.part(watched());
        files.0.retain(|file, _| !file.ancestors().any(|path| changed.contains(path)));
        returning.iter().for_each(|old| files.add_moved(&self.known, old.now, old.before));
        Ok(files.text(&self.node.home) == journal.before)
    }

    /// The digest of the node if each of the `displaced` files were moved from its first path to its second.
    fn digest_for(
        &mut self,
        journal: &Journal,
        displaced: &[(PathBuf, PathBuf)],
        observer: &mut dyn Observer,
    ) -> Result<String, Error> {
        let watched = || journal.watched.iter().map(|path| &**path);
        let waiting = displaced.iter().map(|(from, _)| from.as_path());
        self.known.read(self.node.fs.as_ref(), watched().chain(waiting), observer)?;
        let mut files = self.known.part(watched());
        displaced.iter().for_each(|(from, to)| files.add_moved(&self.known, from, to));
        Ok(files.text(&self.node.home))
    }
}

/// A missing file would count as already renamed. It may be on a disk that is not mounted, or an
/// interrupted `discard` may have removed it.
fn check_kept(fs: &dyn Fs, Recorded { journal, status, .. }: &Recorded) -> Result<(), Error> {
    let work_dirs = || journal.work_dirs.iter().map(|dir| &**dir);
    let places = journal.swaps().flat_map(|swap| swap.incoming.iter().chain(&swap.outgoing));
    let folders = places.map(|place| parent_of(place));
    let folders = folders.filter(|folder| work_dirs().any(|dir| folder.starts_with(dir)));
    let kept = switch::kept_files(journal).filter(|_| *status == Status::Applied);
    for needed in work_dirs().chain(kept).chain(folders) {
        if !exists(fs, needed)? {
            return Err(Error::KeptMissing(needed.to_owned()));
        }
    }
    Ok(())
}

/// The old log on another disk replaces the new one only after that has gone, so it must be known to fit.
fn check_room(fs: &dyn Fs, journal: &Journal) -> Result<(), Error> {
    let size = |path: &Path| fs.metadata(path).map_or(0, |found| found.size_bytes);
    let needed = switch::kept_files(journal).map(size).fold(0, u64::saturating_add);
    for log in switch::changed_paths(journal) {
        let free = fs.free_bytes(parent_of(log)).map_err(failed("access", log))?;
        if free.is_some_and(|free| free.saturating_add(size(log)) < needed) {
            return Err(failed("restore", log)(std::io::ErrorKind::StorageFull.into()));
        }
    }
    Ok(())
}

pub(super) fn other_unfinished(change: &Recorded) -> Error {
    let command =
        if change.status == Status::Reverting { "revert" } else { &change.journal.command };
    Error::OtherUnfinished { command: command.to_owned() }
}

/// A directory of `change` that shows that the node had another path then. The copy of a node has its
/// journal too, and the paths outside it are those of the original.
fn work_dir_of_original(change: &Recorded) -> Option<&Path> {
    let suffix = suffix_of(&change.home);
    let is_own = |dir: &Path| {
        dir.starts_with(&change.home)
            || dir.file_name().is_some_and(|name| name.to_string_lossy().contains(&suffix))
    };
    change.journal.work_dirs.iter().map(|dir| dir.0.as_path()).find(|dir| !is_own(dir))
}

/// The paths that the applied `changes` have changed, newest first, unless they may be another node's.
pub(crate) fn own_changed_paths(changes: &[Recorded]) -> Vec<PathBuf> {
    let is_own = |change: &&Recorded| {
        change.status == Status::Applied && work_dir_of_original(change).is_none()
    };
    changes.iter().rev().filter(is_own).flat_map(Node::paths_changed_by).collect()
}

/// The server's user can write a journal, and root carries it out. So the journal of a user may name only
/// that user's files and directories.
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
        .flat_map(|it| [&it.path].into_iter().chain(&it.incoming).chain(&it.outgoing));
    let handed_over = journal.handovers.iter().map(|it| &it.path);
    let is_users = |path: &Path| {
        // A volume may belong to root, and be writable for the user's group or for everybody.
        let dir = path.ancestors().skip(1).find_map(|dir| fs.metadata(dir).ok());
        dir.is_some_and(|dir| dir.owner.uid == uid || dir.mode & 0o022 != 0)
            || crate::store::journal::resolved(fs, parent_of(path)).starts_with(&change.home)
    };
    let mut paths = swapped.chain(handed_over).chain(&journal.work_dirs).map(|path| &**path);
    paths.find(|path| uid != 0 && !is_users(path))
}
