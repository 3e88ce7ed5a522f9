//! Continues from a journal: finishes its change, or undoes it. These conditions are checked in order:
//!
//! 1. The journal can be trusted (`trust`), and the files that it needs exist.
//! 2. An old log that is kept on another disk fits on the node's disk.
//! 3. The swaps discard nothing that a server has written since.
//! 4. The old files of an applied change are still what the node had.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use raftlog_model::event::Observer;
use raftlog_store::journal::{Journal, Recorded, Status};
use raftlog_vfs::{Fs, parent_of};

use crate::change::files::{exists, failed, is_within, total_bytes};
use crate::change::interrupted::{
    displaced_by_barriers, is_between_renames, is_blocked, only_barriers_remain, settle,
};
use crate::change::inventory::Inventory;
use crate::change::journal_paths::{changed_paths, kept_files, returning_files};
use crate::change::switch::{self, Direction};
use crate::change::trust::check_trust;
use crate::change::{Changed, Effect, Error, Lease, Origin};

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
        let last = self.node.last_change().filter(|change| origin.has_made(change));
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
        let changes = &self.node.changes;
        let unfinished = self.node.unfinished();
        let change = match number {
            Some(number) => changes.iter().find(|change| change.number == number),
            None => unfinished.or(changes.last()),
        };
        let change = change.ok_or(Error::NoChange)?.clone();
        if unfinished.is_some_and(|unfinished| unfinished.number != change.number) {
            self.refuse_unfinished()?;
        }
        if change.status == Status::Reverted {
            return Ok(Changed::recorded(&change, Effect::AlreadyDone));
        }
        self.resume(change, Direction::Old, dry_run, observer)
    }

    /// Gives the node the files of `direction`, if the conditions at the top of this module hold.
    fn resume(
        &mut self,
        mut change: Recorded,
        direction: Direction,
        dry_run: bool,
        observer: &mut dyn Observer,
    ) -> Result<Changed, Error> {
        let journal = &change.journal;
        check_trust(self.node.fs(), &change)?;
        check_kept(self.node.fs(), &change)?;
        if journal.keeps_elsewhere && change.status == Status::Applied {
            check_room(self.node.fs(), journal)?;
        }
        self.lock(&journal.watched)?;
        if !change.status.is_finished() && !dry_run {
            settle(self.node.fs(), journal)?;
        }
        if !self.is_harmless(&change, direction, observer)? {
            // No other command would remove the barriers of a `revert` that has only begun.
            if change.status == Status::Reverting
                && !dry_run
                && only_barriers_remain(self.node.fs(), journal, Direction::New)?
            {
                self.turn_back(&mut change, Direction::New, observer)?;
            }
            return Err(Error::HasRun { command: change.journal.command });
        }
        // Undoing the swaps deletes the new files, which may now be the only intact files.
        if change.status == Status::Applied && !self.has_old_files(journal, observer)? {
            return Err(Error::KeptChanged { command: change.journal.command });
        }
        if dry_run {
            let mut planned = Changed::recorded(&change, Effect::Planned);
            // The recorded conditions apply only to the new files.
            if direction == Direction::Old {
                planned.conditions.clear();
            }
            return Ok(planned);
        }

        let (running, effect, opposite) = match direction {
            Direction::New => (Status::Applying, Effect::Applied, Direction::Old),
            Direction::Old => (Status::Reverting, Effect::Reverted, Direction::New),
        };
        self.set_status(&mut change, running).map_err(Error::into_unfinished)?;
        match self.switch(&change, direction, observer) {
            // A server waits for the lock, and must get back the files that it has opened.
            Err(error @ Error::Opened(..)) => {
                self.turn_back(&mut change, opposite, observer)?;
                return Err(error);
            }
            switched => switched.map_err(Error::into_unfinished)?,
        }
        self.conclude(&mut change, direction)?;
        Ok(Changed::recorded(&change, effect))
    }

    /// Gives up a run that cannot be completed, and returns the node to the files of `direction`.
    fn turn_back(
        &mut self,
        change: &mut Recorded,
        direction: Direction,
        observer: &mut dyn Observer,
    ) -> Result<(), Error> {
        switch::run(self.node.fs(), &change.journal, direction, observer)
            .map_err(Error::into_unfinished)?;
        self.conclude(change, direction)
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
        // No server can have written, or the remaining swaps would not touch what it wrote.
        let fs = self.node.fs();
        if is_blocked(fs, journal)?
            || is_between_renames(fs, journal)?
            || only_barriers_remain(fs, journal, direction)?
        {
            return Ok(true);
        }
        // Otherwise the node must have exactly its old or its new files, apart from the barriers.
        for (side, digest) in [(Direction::Old, &journal.before), (Direction::New, &journal.after)]
        {
            let displaced = displaced_by_barriers(self.node.fs(), journal, side)?;
            if self.digest_for(journal, &displaced, observer)? == *digest {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Whether undoing an applied change gives the node exactly what it had before.
    fn has_old_files(
        &mut self,
        journal: &Journal,
        observer: &mut dyn Observer,
    ) -> Result<bool, Error> {
        let returning = returning_files(journal);
        let mut files =
            self.read_watched(journal, returning.iter().map(|old| old.now), observer)?;
        let changed = BTreeSet::from_iter(changed_paths(journal));
        files.0.retain(|file, _| !is_within(file, &changed));
        for old in returning {
            files.add_moved(&self.known, old.now, old.before);
        }
        Ok(files.text(&self.node.home) == journal.before)
    }

    /// The digest of the node if each of the `displaced` files were moved from its first path to its second.
    fn digest_for(
        &mut self,
        journal: &Journal,
        displaced: &[(PathBuf, PathBuf)],
        observer: &mut dyn Observer,
    ) -> Result<String, Error> {
        let waiting = displaced.iter().map(|(from, _)| from.as_path());
        let mut files = self.read_watched(journal, waiting, observer)?;
        for (from, to) in displaced {
            files.add_moved(&self.known, from, to);
        }
        Ok(files.text(&self.node.home))
    }

    /// Returns the digests of the watched files. Those of the `further` paths are added to `self.known`
    /// in the same pass.
    fn read_watched<'j>(
        &mut self,
        journal: &'j Journal,
        further: impl Iterator<Item = &'j Path>,
        observer: &mut dyn Observer,
    ) -> Result<Inventory, Error> {
        let tops = Vec::from_iter(journal.watched.iter().map(|path| &**path).chain(further));
        self.known.read(self.node.fs(), &tops, observer)?;
        Ok(self.known.part(&journal.watched))
    }
}

/// Checks that the work directories, their folders and the kept files exist, because a missing file would
/// count as already renamed. It may be on a disk that is not mounted, or an interrupted `discard` may have
/// removed it.
fn check_kept(fs: &dyn Fs, Recorded { journal, status, .. }: &Recorded) -> Result<(), Error> {
    let mut paths = Vec::from_iter(journal.work_dirs.iter().map(|dir| &**dir));
    if *status == Status::Applied {
        paths.extend(kept_files(journal));
    }
    for place in journal.swaps().flat_map(|swap| swap.incoming.iter().chain(&swap.outgoing)) {
        let folder = parent_of(place);
        if journal.work_dirs.iter().any(|dir| folder.starts_with(&**dir)) {
            paths.push(folder);
        }
    }
    for needed in paths {
        if !exists(fs, needed)? {
            return Err(Error::KeptMissing(needed.to_owned()));
        }
    }
    Ok(())
}

/// Checks that the old log fits on the node's disk. It is copied back from the other disk only after the
/// new log has gone.
fn check_room(fs: &dyn Fs, journal: &Journal) -> Result<(), Error> {
    let needed = total_bytes(fs, &Vec::from_iter(kept_files(journal)));
    for log in changed_paths(journal) {
        let free = fs.free_bytes(parent_of(log)).map_err(failed("access", log))?;
        if free.is_some_and(|free| free.saturating_add(total_bytes(fs, &[log])) < needed) {
            return Err(failed("restore", log)(std::io::ErrorKind::StorageFull.into()));
        }
    }
    Ok(())
}
