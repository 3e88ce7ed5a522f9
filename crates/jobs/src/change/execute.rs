//! Takes a new change from its plan to its last rename.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use crate::change::access::IntendedAccess;
use crate::change::files::{failed, files_below, links_below};
use crate::change::inventory::{Inventory, Progress};
use crate::change::plan::{Content, Plan};
use crate::change::resume::{foreign_path, other_unfinished};
use crate::change::stage::Stage;
use crate::change::switch::{self, Direction};
use crate::change::work_dirs::{WorkDirs, remove_results, remove_work_dir, share};
use crate::change::{Change, Changed, Effect, Error, Lease, Origin};
use crate::event::Observer;
use crate::model::change::Losses;
use crate::store::journal::{Journal, JournalPath, Recorded, Status, VERSION};
use crate::vfs::{FileKind, OpenMode, parent_of};

impl Lease<'_> {
    /// Carries out `change`, if it loses no more than is `allowed`. Only the gate calls this.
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
        self.refuse_unfinished()?;
        if change.losses.beyond(allowed) != Losses::NONE {
            return Err(Error::Loss(change.losses));
        }
        let mut intended = IntendedAccess::default();
        let Some(journal) = self.prepare(origin, change, &mut intended, observer)? else {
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
        let server_access = change.recorded_modes.server_access;
        Ok(Changed {
            loses: change.losses.names(),
            missing_grants: intended.missing(self.node.fs.as_ref(), server_access),
            ..Changed::recorded(&recorded, Effect::Applied)
        })
    }

    /// # Errors
    /// `OtherUnfinished` if an earlier change must be finished or reverted first.
    pub fn refuse_unfinished(&self) -> Result<(), Error> {
        self.node.unfinished().map_or(Ok(()), |it| Err(other_unfinished(it)))
    }

    /// Stages the new files. `None` if the node has these files already.
    fn prepare(
        &mut self,
        origin: &Origin,
        change: &Change,
        intended: &mut IntendedAccess,
        observer: &mut dyn Observer,
    ) -> Result<Option<Journal>, Error> {
        let node = self.node.clone();
        let (fs, plan) = (node.fs.as_ref(), Plan::of(&node, change)?);
        let is_file_copy = |item: &super::plan::Item| {
            let is_file = |path| fs.metadata(path).is_ok_and(|it| it.kind == FileKind::File);
            item.old == Some(FileKind::File)
                && item.new.as_ref().is_some_and(|new| match new {
                    Content::Copy(source) => is_file(source),
                    other => !matches!(
                        other,
                        Content::Renamed(_) | Content::Link(_) | Content::Placeholder
                    ),
                })
        };
        let only_replaces_files = plan.items.iter().all(is_file_copy) && plan.handovers.is_empty();
        if change.keep_in.is_some() && !(only_replaces_files && plan.items.len() == 1) {
            return Err(Error::Unfit(
                node.home.clone(),
                "the old log can be kept on another disk only if it is a single file",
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
        let replaced: BTreeSet<&Path> = plan.items.iter().map(|item| &*item.spot.real).collect();
        let links = links_below(fs, watched_paths())?;
        let untouched = before
            .0
            .keys()
            .chain(&links)
            .filter(|file| !file.ancestors().any(|it| replaced.contains(it)));
        let mut journal = Journal {
            version: VERSION,
            command: origin.command.clone(),
            request: origin.request.clone(),
            unix_s: self.clock.wall().as_secs(),
            conditions: change.conditions.clone(),
            before: before.text(&node.home),
            handovers: plan.handovers.clone(),
            keeps_elsewhere: change.keep_in.is_some(),
            loses_entries: change.losses.entries,
            converts: Some(change.converts),
            ends: change.may_go_back().then(|| change.ends.clone()),
            needs_leader: Some(change.needs_leader),
            position: change.position.clone(),
            redb_layout: change.redb_layout.clone(),
            fastlog_id: change.fastlog_id.clone(),
            untouched: Some(untouched.cloned().map(JournalPath).collect()),
            ..Journal::default()
        };
        // Each copy is written, and read again.
        let mut progress = Progress::copying(copied.saturating_mul(2), observer)?;
        let (work, known) = (&mut self.work, &self.known);
        let mut stage = Stage {
            node: &node,
            change,
            work,
            known,
            after: before,
            intended,
            progress: &mut progress,
        };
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
            let (own, nodes) = (fs.metadata(&draft)?.owner, fs.metadata(&change.home)?.owner);
            // Nobody could carry out a journal of the node's owner that names the files of others.
            let owner = foreign_path(fs, change, nodes.uid).map_or(nodes, |_| own);
            share(fs, &change.home, &draft, owner);
            opened.sync()
        });
        written.map_err(failed("write", &draft))?;
        self.work.unsynced.sync(fs)?;
        self.work.unsynced.rename(fs, &draft, &file)?;
        if let Err(error) = self.work.unsynced.sync(fs) {
            // The staged files must outlive a journal that may reach the disk after all.
            if fs.remove(&file).is_err() {
                self.work.keep();
                return Err(Error::Unfinished(Box::new(error)));
            }
            if [&draft, &file].iter().any(|name| fs.sync_dir(parent_of(name)).is_err()) {
                self.work.keep();
            }
            return Err(error);
        }
        self.work.keep();
        Ok(())
    }

    pub(super) fn switch(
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

    pub(super) fn set_status(&self, change: &mut Recorded, status: Status) -> Result<(), Error> {
        let (fs, old) = (self.node.fs.as_ref(), change.file());
        change.status = status;
        if old != change.file() {
            fs.rename(&old, &change.file()).map_err(failed("rename", &old))?;
        }
        fs.sync_dir(parent_of(&old)).map_err(failed("sync", parent_of(&old)))
    }

    /// Records that the renames are done, and removes the files that nobody needs any more.
    pub(super) fn conclude(&mut self, change: &mut Recorded, status: Status) -> Result<(), Error> {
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
}
