//! Holds a node, and carries out, finishes or reverts its changes.

use std::path::{Path, PathBuf};
use std::time::Duration;

use crate::change::files::{exists, failed, files_below};
use crate::change::inventory::{Inventory, Progress};
use crate::change::plan::{Content, Plan};
use crate::change::stage::Stage;
use crate::change::switch::{self, Direction};
use crate::change::work_dirs::{self, WorkDirs, remove_work_dir, share_with_owner_of};
use crate::change::{Change, Changed, Effect, Error, Node, Origin};
use crate::event::Observer;
use crate::model::change::Losses;
use crate::store::StoreError;
use crate::store::journal::{Journal, JournalPath, Recorded, Status, VERSION};
use crate::store::open::lock_shared;
use crate::store::target::{CHANGES_FOLDER, remove_tree};
use crate::vfs::{Clock, FileKind, Fs, Held, LockError, OpenMode, parent_of};

/// Of the files below one path, this many are locked. The names of segments sort before those of the
/// files that servers lock, and etcd always locks its newest segment.
const LOCKS_MAX: usize = 16;

/// A node that no server uses and no other raftlog changes, until this is dropped.
pub struct Lease<'c> {
    pub(super) node: Node,
    clock: &'c dyn Clock,
    /// The digests of the files that were read so far.
    pub(super) known: Inventory,
    work: WorkDirs,
    locks: Vec<Box<dyn Held>>,
    _claim: Option<Box<dyn Held>>,
}

impl<'c> Lease<'c> {
    /// Locks `node` without waiting. Nothing is written.
    ///
    /// # Errors
    /// See [`Error::is_locked`].
    pub fn take(node: Node, clock: &'c dyn Clock) -> Result<Lease<'c>, Error> {
        let folder = node.home.join(CHANGES_FOLDER);
        let claim = node.fs.claim(&folder).map_err(|error| match error {
            LockError::Held(_) => Error::Busy,
            LockError::Io(error) => failed("lock", &folder)(error),
        })?;
        // Another raftlog may have finished between the look at the node and the claim.
        if node.changes.iter().any(|change| node.fs.symlink_metadata(&change.file()).is_err()) {
            return Err(Error::Busy);
        }
        let mut watched = node.watched();
        watched.extend(
            node.unfinished().iter().flat_map(|it| &it.journal.watched).map(|it| it.0.clone()),
        );
        let work = WorkDirs::new(&node);
        let mut lease = Lease {
            node,
            clock,
            known: Inventory::default(),
            work,
            locks: Vec::new(),
            _claim: claim,
        };
        lease.lock(watched.iter().map(PathBuf::as_path))?;
        Ok(lease)
    }

    /// The node.
    pub fn node(&self) -> &Node {
        &self.node
    }

    /// A free path on the file system of the log, for a job's result. Installing it needs no copy.
    /// For a dry run nothing is created, and only the parent of the path exists.
    ///
    /// # Errors
    /// If its directory cannot be created.
    pub fn scratch(&mut self, dry_run: bool) -> Result<PathBuf, Error> {
        let anchor = match self.node.logs.first() {
            Some(log) if self.node.fs.list(&log.path).is_ok() => self.node.enter(&log.path).anchor,
            Some(log) => self.node.locate(&log.path, true).anchor,
            None => self.node.home.clone(),
        };
        if dry_run {
            return Ok(anchor.join(CHANGES_FOLDER).with_extension(work_dirs::RESULT));
        }
        let first = self.work.at(&anchor)?.join(work_dirs::RESULT);
        Ok(crate::store::unused_name(self.node.fs.as_ref(), &first, ""))
    }

    /// Refuses if a process writes a file at or below `paths`, and keeps servers from opening them.
    pub(super) fn lock<'p>(
        &mut self,
        paths: impl IntoIterator<Item = &'p Path>,
    ) -> Result<(), Error> {
        let (fs, mut all) = (self.node.fs.as_ref(), Vec::new());
        let mut by_folder = std::collections::BTreeMap::<PathBuf, usize>::new();
        for path in paths {
            if let Some((holder, _)) = (!exists(fs, path)?).then(|| fs.deleted_file(path)).flatten()
            {
                return Err(StoreError::Locked { path: path.to_owned(), holder }.into());
            }
            all.extend(files_below(fs, [path])?);
        }
        all.sort();
        for file in all.iter().rev() {
            let locked = by_folder.entry(parent_of(file).to_owned()).or_default();
            *locked += 1;
            if *locked <= LOCKS_MAX && self.locks.len() < LOCKS_MAX * LOCKS_MAX {
                self.locks.extend(lock_shared(fs, self.clock, file, Duration::ZERO)?);
            }
        }
        match fs.writer_of_any(&all) {
            Some((path, holder)) => Err(StoreError::Locked { path, holder }.into()),
            None => Ok(()),
        }
    }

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
        let is_same = self.digest_for(&last.journal, observer)? == last.journal.after;
        Ok(is_same.then(|| Changed::recorded(&last, Effect::AlreadyDone)))
    }

    fn digest_for(
        &mut self,
        journal: &Journal,
        observer: &mut dyn Observer,
    ) -> Result<String, Error> {
        let watched = || journal.watched.iter().map(|path| &**path);
        self.known.read(self.node.fs.as_ref(), watched(), observer)?;
        Ok(self.known.part(watched()).text(&self.node.home))
    }

    /// Carries out `change`, if it loses no more than is `allowed`.
    ///
    /// # Errors
    /// See [`Error`].
    pub fn execute(
        &mut self,
        origin: &Origin,
        change: &Change,
        allowed: Losses,
        observer: &mut dyn Observer,
    ) -> Result<Changed, Error> {
        self.check(change, allowed)?;
        let Some(journal) = self.prepare(origin, change, observer)? else {
            return Ok(Changed {
                effect: Effect::AlreadyDone,
                paths: Vec::new(),
                loses: Vec::new(),
                ..Changed::planned(change)
            });
        };
        let (home, number) = (self.node.home.clone(), self.work.number);
        let mut recorded = Recorded { home, number, status: Status::Applying, journal };
        self.record(&recorded)?;
        if let Err(error) = self.switch(&recorded, Direction::New, observer) {
            return Err(self.abandon(&recorded, error, observer));
        }
        self.conclude(&mut recorded, Status::Applied)?;
        Ok(Changed {
            loses: change.losses.names(),
            ..Changed::recorded(&recorded, Effect::Applied)
        })
    }

    /// The checks of [`Lease::execute`] that a dry run can make.
    ///
    /// # Errors
    /// `OtherUnfinished` or `Loss`.
    pub fn check(&self, change: &Change, allowed: Losses) -> Result<(), Error> {
        if let Some(unfinished) = self.node.unfinished() {
            return Err(other_unfinished(unfinished));
        }
        match change.losses.beyond(allowed) {
            Losses::NONE => Ok(()),
            _ => Err(Error::Loss(change.losses)),
        }
    }

    /// Stages the new files. `None` if the node has these files already.
    fn prepare(
        &mut self,
        origin: &Origin,
        change: &Change,
        observer: &mut dyn Observer,
    ) -> Result<Option<Journal>, Error> {
        let node = self.node.clone();
        let (fs, plan) = (node.fs.as_ref(), Plan::of(&node, change)?);
        let is_file_copy = |item: &super::plan::Item| {
            let is_file = |path| fs.metadata(path).is_ok_and(|it| it.kind == FileKind::File);
            item.old == Some(FileKind::File)
                && item.new.as_ref().is_some_and(|new| match new {
                    Content::Copy(source) => is_file(source),
                    other => !matches!(other, Content::Renamed(_)),
                })
        };
        let only_replaces_files = plan.items.iter().all(is_file_copy) && plan.handovers.is_empty();
        if change.keep_in.is_some() && !(only_replaces_files && plan.items.len() == 1) {
            return Err(Error::Unfit(
                node.home.clone(),
                "only a log that is one file can be kept on another disk",
            ));
        }
        let watched = plan.watched(change);
        let sources = plan.items.iter().filter_map(|item| match &item.new {
            Some(Content::Copy(source)) => Some(source.as_path()),
            _ => None,
        });
        let sources: Vec<&Path> = sources.collect();
        let watched_paths = || watched.iter().map(PathBuf::as_path);
        self.lock(watched_paths().chain(sources.iter().copied()))?;
        self.known.read(fs, watched_paths().chain(sources.iter().copied()), observer)?;
        let before = self.known.part(watched_paths());
        let copied = self
            .known
            .part(sources)
            .0
            .values()
            .map(|file| file.size_bytes)
            .fold(0, u64::saturating_add);
        let mut journal = Journal {
            version: VERSION,
            command: origin.command.clone(),
            request: origin.request.clone(),
            unix_s: self.clock.wall().as_secs(),
            conditions: change.conditions.clone(),
            before: before.text(&node.home),
            handovers: plan.handovers.clone(),
            keeps_elsewhere: change.keep_in.is_some(),
            ..Journal::default()
        };
        // Each copy is written, and read again.
        let mut progress = Progress::copying(copied.saturating_mul(2), observer)?;
        let (work, known) = (&mut self.work, &self.known);
        let mut stage =
            Stage { node: &node, change, work, known, after: before, progress: &mut progress };
        stage.run(&plan, &mut journal)?;
        journal.after = stage.after.text(&node.home);
        progress.finish()?;
        self.work.at(&node.home)?;
        journal.work_dirs = self.work.all().cloned().map(JournalPath).collect();
        journal.watched = watched.into_iter().map(JournalPath).collect();
        let is_same =
            only_replaces_files && journal.before == journal.after && change.old_suffix.is_none();
        Ok((!is_same).then_some(journal))
    }

    /// Makes the staged files and their journal durable, in this order.
    fn record(&mut self, change: &Recorded) -> Result<(), Error> {
        let (fs, file) = (self.node.fs.as_ref(), change.file());
        let draft = self.work.at(&change.home)?.join("journal");
        let written = change.to_bytes().and_then(|bytes| {
            let opened = fs.open(&draft, OpenMode::CreateNew)?;
            opened.write_at(0, &bytes)?;
            share_with_owner_of(fs, &change.home, &draft);
            opened.sync()
        });
        written.map_err(failed("write", &draft))?;
        self.work.unsynced.sync(fs)?;
        self.work.unsynced.rename(fs, &draft, &file)?;
        if let Err(error) = self.work.unsynced.sync(fs) {
            // The staged files must outlive a journal that may reach the disk after all.
            if fs.remove(&file).and_then(|()| fs.sync_dir(parent_of(&file))).is_err() {
                self.work.keep();
            }
            return Err(error);
        }
        self.work.keep();
        Ok(())
    }

    fn switch(
        &mut self,
        change: &Recorded,
        direction: Direction,
        observer: &mut dyn Observer,
    ) -> Result<(), Error> {
        let journal = &change.journal;
        let incoming = journal.swaps().filter_map(|swap| swap.incoming.as_deref());
        let outgoing = journal.swaps().filter_map(|swap| swap.outgoing.as_deref());
        let (mut entering, mut leaving): (Vec<&Path>, Vec<&Path>) =
            (incoming.collect(), outgoing.collect());
        if direction == Direction::Old {
            std::mem::swap(&mut entering, &mut leaving);
        }
        let fs = std::sync::Arc::clone(&self.node.fs);
        if journal.keeps_elsewhere {
            // A lock keeps its file open, and an open file keeps the space that the other log needs.
            self.locks.clear();
        } else {
            self.lock(entering.into_iter().filter(|path| fs.symlink_metadata(path).is_ok()))?;
        }
        self.known = Inventory::default();
        switch::run(fs.as_ref(), journal, direction, observer)?;
        // A server that waits for the lock has already opened the old log, and would write to it.
        match fs.writer_of_any(&files_below(fs.as_ref(), leaving)?) {
            Some((_, holder)) => Err(Error::Opened(self.node.home.clone(), holder)),
            None => Ok(()),
        }
    }

    /// Takes a change back that has failed with `error`, and removes all traces of it.
    fn abandon(&self, change: &Recorded, error: Error, observer: &mut dyn Observer) -> Error {
        let (fs, file) = (self.node.fs.as_ref(), change.file());
        let undone = switch::settle(fs, &change.journal)
            .and_then(|()| switch::run(fs, &change.journal, Direction::Old, observer))
            .and_then(|()| fs.remove(&file).map_err(failed("remove", &file)));
        if undone.is_err() {
            return Error::Unfinished(Box::new(error));
        }
        if fs.sync_dir(parent_of(&file)).is_ok() {
            let _best_effort =
                change.journal.work_dirs.iter().try_for_each(|dir| remove_work_dir(fs, dir));
        }
        error
    }

    fn set_status(&self, change: &mut Recorded, status: Status) -> Result<(), Error> {
        let (fs, old) = (self.node.fs.as_ref(), change.file());
        change.status = status;
        if old != change.file() {
            fs.rename(&old, &change.file()).map_err(failed("rename", &old))?;
        }
        fs.sync_dir(parent_of(&old)).map_err(failed("sync", parent_of(&old)))
    }

    /// Records that the renames are done, and removes the files that nobody needs any more.
    fn conclude(&mut self, change: &mut Recorded, status: Status) -> Result<(), Error> {
        self.set_status(change, status).map_err(|error| Error::Unfinished(Box::new(error)))?;
        let fs = self.node.fs.as_ref();
        for dir in &change.journal.work_dirs {
            let _discard_removes_it = match status {
                Status::Reverted => remove_work_dir(fs, dir),
                _ => remove_results(fs, dir),
            };
        }
        self.node.changes.retain(|other| other.number != change.number);
        self.node.changes.push(change.clone());
        self.node.changes.sort_by_key(|change| change.number);
        self.work = WorkDirs::new(&self.node);
        Ok(())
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
    /// `HasRun` if that would lose later writes. See [`Error`] for the others.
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
        let kept = switch::kept_files(&journal).filter(|_| change.status == Status::Applied);
        // Without its disk, a file that waits there would count as installed.
        for needed in journal.work_dirs.iter().map(|dir| &**dir).chain(kept) {
            if !exists(fs, needed)? {
                return Err(Error::KeptMissing(needed.to_owned()));
            }
        }
        self.lock(journal.watched.iter().map(|path| &**path))?;
        if !change.status.is_finished() && !dry_run {
            switch::settle(fs, &journal)?;
        }
        let is_harmless = !change.status.is_finished()
            && (switch::is_blocked(fs, &journal)?
                || switch::is_between_renames(fs, &journal)?
                || switch::is_complete(fs, &journal, direction)?);
        if !is_harmless {
            let digest = self.digest_for(&journal, observer)?;
            let is_untouched =
                digest == journal.after || !change.status.is_finished() && digest == journal.before;
            if !is_untouched {
                return Err(Error::HasRun { command: journal.command });
            }
        }
        if dry_run {
            return Ok(Changed::recorded(&change, Effect::Planned));
        }
        let (running, done, effect) = match direction {
            Direction::New => (Status::Applying, Status::Applied, Effect::Applied),
            Direction::Old => (Status::Reverting, Status::Reverted, Effect::Reverted),
        };
        let unfinished = |error| Error::Unfinished(Box::new(error));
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
}

pub(super) fn other_unfinished(change: &Recorded) -> Error {
    let command =
        if change.status == Status::Reverting { "revert" } else { &change.journal.command };
    Error::OtherUnfinished { command: command.to_owned() }
}

/// Removes what is left of the results that jobs have written into the work directory `dir`.
fn remove_results(fs: &dyn Fs, dir: &Path) -> Result<(), Error> {
    let is_result = |path: &PathBuf| {
        path.file_name()
            .is_some_and(|name| name.as_encoded_bytes().starts_with(work_dirs::RESULT.as_bytes()))
    };
    let paths = fs.list(dir).map_err(failed("list", dir))?;
    Ok(paths.iter().filter(|path| is_result(path)).try_for_each(|path| remove_tree(fs, path))?)
}

/// The server's user can write a journal, and root carries it out. So the journal of a user may name only
/// that user's files and directories.
pub(super) fn check_trust(fs: &dyn Fs, change: &Recorded) -> Result<(), Error> {
    let (file, journal) = (change.file(), &change.journal);
    let uid = fs.symlink_metadata(&file).map_err(failed("access", &file))?.owner.uid;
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
    match swapped
        .chain(handed_over)
        .chain(&journal.work_dirs)
        .find(|path| uid != 0 && !is_users(path))
    {
        Some(path) => Err(Error::Untrusted { journal: file, uid, path: path.0.clone() }),
        None => Ok(()),
    }
}
