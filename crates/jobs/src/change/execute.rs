//! Carries out a new change: stages its files, records its journal, and makes its swaps.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use raftlog_model::change::Losses;
use raftlog_model::event::Observer;
use raftlog_store::journal::{Journal, JournalPath, Recorded, Status, VERSION};
use raftlog_vfs::{FileKind, Fs, OpenMode, parent_of};

use crate::change::access::IntendedAccess;
use crate::change::files::{failed, files_below, is_within, paths_below};
use crate::change::interrupted::settle;
use crate::change::inventory::{Inventory, Progress};
use crate::change::plan::Plan;
use crate::change::stage::Stage;
use crate::change::switch::{self, Direction};
use crate::change::trust::foreign_path;
use crate::change::work_dirs::{WorkDirs, remove_results, remove_work_dir, share};
use crate::change::{Change, Changed, Effect, Error, Lease, Origin};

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
            return Ok(Changed { conditions: change.conditions.clone(), ..Changed::unneeded() });
        };
        let mut recorded = Recorded {
            home: self.node.home.clone(),
            number: self.work.number,
            status: Status::Applying,
            journal,
        };
        self.record(&recorded)?;
        if let Err(error) = self.switch(&recorded, Direction::New, observer) {
            return Err(self.abandon(&recorded, error, observer));
        }
        self.conclude(&mut recorded, Direction::New)?;
        let server_access = change.recorded_modes.server_access;
        Ok(Changed {
            loses: change.losses.names(),
            missing_grants: intended.missing(self.node.fs(), server_access),
            ..Changed::recorded(&recorded, Effect::Applied)
        })
    }

    /// # Errors
    /// `OtherUnfinished` if an earlier change must be finished or reverted first.
    pub fn refuse_unfinished(&self) -> Result<(), Error> {
        self.node.refuse_unfinished()
    }

    /// Stages the new files, and returns their journal. `None` if the node already has these files.
    fn prepare(
        &mut self,
        origin: &Origin,
        change: &Change,
        intended: &mut IntendedAccess,
        observer: &mut dyn Observer,
    ) -> Result<Option<Journal>, Error> {
        let node = self.node.clone();
        let plan = Plan::of(&node, change)?;
        let only_replaces_files = plan.only_replaces_files();
        if change.keep_in.is_some() && !(only_replaces_files && plan.items.len() == 1) {
            return Err(Error::Unfit(
                node.home.clone(),
                "the old log can be kept on another disk only if it is a single file",
            ));
        }

        // The digests serve twice: the journal records them, and each copy is compared with them.
        let watched = plan.watched(change);
        let sources = plan.copied_sources();
        let inputs = [watched.as_slice(), &sources].concat();
        self.lock(&inputs)?;
        self.known.read(node.fs(), &inputs, observer)?;
        let before = self.known.part(&watched);
        let untouched = untouched_paths(node.fs(), &plan, &watched, &before)?;
        let mut journal = Journal {
            before: before.text(&node.home),
            watched: watched.into_iter().map(JournalPath).collect(),
            untouched: Some(untouched),
            handovers: plan.handovers.clone(),
            ..self.new_journal(origin, change)
        };

        // Each copy is written, and read again.
        let copied_bytes = self.known.part(&sources).size_bytes();
        let mut progress = Progress::copying(copied_bytes.saturating_mul(2), observer)?;
        let mut stage = Stage {
            node: &node,
            change,
            work: &mut self.work,
            known: &self.known,
            after: before,
            intended,
            progress: &mut progress,
        };
        stage.run(&plan, &mut journal)?;
        journal.after = stage.after.text(&node.home);
        progress.finish()?;

        // The draft of the journal needs a work directory in the home, even if no file is staged there.
        self.work.at(&node.home)?;
        journal.work_dirs = self.work.all().cloned().map(JournalPath).collect();
        let changes_nothing =
            only_replaces_files && journal.before == journal.after && change.old_suffix.is_none();
        Ok(if changes_nothing { None } else { Some(journal) })
    }

    /// A journal that describes `change`, but has no paths or digests yet.
    fn new_journal(&self, origin: &Origin, change: &Change) -> Journal {
        Journal {
            version: VERSION,
            command: origin.command.clone(),
            request: origin.request.clone(),
            unix_s: self.clock.wall().as_secs(),
            conditions: change.conditions.clone(),
            keeps_elsewhere: change.keep_in.is_some(),
            loses_entries: change.losses.has_data(),
            converts: Some(change.converts),
            ends: change.may_go_back().then(|| change.ends.clone()),
            keeps_ends: change.keeps_ends,
            needs_leader: Some(change.needs_leader),
            position: change.position.clone(),
            redb_layout: change.redb_layout.clone(),
            is_unconfirmed: change.is_unconfirmed,
            fastlog_id: change.fastlog_id.clone(),
            ..Journal::default()
        }
    }

    /// Makes the staged files and their journal durable, in this order.
    fn record(&mut self, change: &Recorded) -> Result<(), Error> {
        let fs = self.node.fs();
        let file = change.file();
        let draft = self.work.at(&change.home)?.join("journal");
        write_draft(fs, change, &draft).map_err(failed("write", &draft))?;
        self.work.unsynced.sync(fs)?;
        self.work.unsynced.rename(fs, &draft, &file)?;
        if let Err(error) = self.work.unsynced.sync(fs) {
            // The journal may reach the disk despite the error. The staged files must therefore be
            // kept, unless its removal is known to be durable.
            if fs.remove(&file).is_err() {
                self.work.keep();
                return Err(error.into_unfinished());
            }
            if [&draft, &file].iter().any(|name| fs.sync_dir(parent_of(name)).is_err()) {
                self.work.keep();
            }
            return Err(error);
        }
        self.work.keep();
        Ok(())
    }

    /// Makes the swaps of `change` in `direction`.
    ///
    /// # Errors
    /// `Opened` if a process has meanwhile opened a file that has left the node. The caller must then
    /// undo the swaps.
    pub(super) fn switch(
        &mut self,
        change: &Recorded,
        direction: Direction,
        observer: &mut dyn Observer,
    ) -> Result<(), Error> {
        let journal = &change.journal;
        let incoming = journal.swaps().filter_map(|swap| swap.incoming.as_deref());
        let outgoing = journal.swaps().filter_map(|swap| swap.outgoing.as_deref());
        let mut entering = Vec::from_iter(incoming);
        let mut leaving = Vec::from_iter(outgoing);
        if direction == Direction::Old {
            std::mem::swap(&mut entering, &mut leaving);
        }
        let fs = self.fs();
        if journal.keeps_elsewhere {
            // A lock keeps its file open, and an open file keeps the space that the other log needs.
            self.locks.clear();
        } else {
            self.lock(entering.iter().filter(|path| fs.symlink_metadata(path).is_ok()))?;
        }
        self.known = Inventory::default();
        switch::run(fs.as_ref(), journal, direction, observer)?;
        // A server that waits for the lock has already opened the old log, and would write to it.
        match fs.writer_of_any(&files_below(fs.as_ref(), &leaving)?) {
            Some((_, holder)) => Err(Error::Opened(self.node.home.clone(), holder)),
            None => Ok(()),
        }
    }

    /// Undoes a change that has failed with `error`, and removes all traces of it. Returns the error to
    /// report.
    fn abandon(&self, change: &Recorded, error: Error, observer: &mut dyn Observer) -> Error {
        let fs = self.node.fs();
        let file = change.file();
        let undone = settle(fs, &change.journal)
            .and_then(|()| switch::run(fs, &change.journal, Direction::Old, observer))
            .and_then(|()| fs.remove(&file).map_err(failed("remove", &file)));
        if undone.is_err() {
            return error.into_unfinished();
        }
        // The work directories must stay for as long as the journal could reappear after a power cut.
        if fs.sync_dir(parent_of(&file)).is_ok() {
            let _best_effort =
                change.journal.work_dirs.iter().try_for_each(|dir| remove_work_dir(fs, dir));
        }
        error
    }

    /// Durably renames the journal, whose name holds its status.
    pub(super) fn set_status(&self, change: &mut Recorded, status: Status) -> Result<(), Error> {
        let fs = self.node.fs();
        let old = change.file();
        change.status = status;
        if old != change.file() {
            fs.rename(&old, &change.file()).map_err(failed("rename", &old))?;
        }
        fs.sync_dir(parent_of(&old)).map_err(failed("sync", parent_of(&old)))
    }

    /// Records that the swaps in `direction` are done, and removes the files that are no longer needed.
    pub(super) fn conclude(
        &mut self,
        change: &mut Recorded,
        direction: Direction,
    ) -> Result<(), Error> {
        let status = match direction {
            Direction::New => Status::Applied,
            Direction::Old => Status::Reverted,
        };
        self.set_status(change, status).map_err(Error::into_unfinished)?;
        let fs = self.node.fs();
        for dir in &change.journal.work_dirs {
            let _discard_removes_it = match direction {
                Direction::New => remove_results(fs, dir),
                Direction::Old => remove_work_dir(fs, dir),
            };
        }
        self.node.changes.retain(|other| other.number != change.number);
        self.node.changes.push(change.clone());
        self.node.changes.sort_by_key(|change| change.number);
        self.work = WorkDirs::new(&self.node);
        Ok(())
    }
}

/// The files (from `before`) and the links below the `watched` paths that `plan` leaves alone.
fn untouched_paths(
    fs: &dyn Fs,
    plan: &Plan<'_>,
    watched: &[PathBuf],
    before: &Inventory,
) -> Result<Vec<JournalPath>, Error> {
    let replaced = BTreeSet::from_iter(plan.items.iter().map(|item| &*item.spot.real));
    let links = paths_below(fs, watched, FileKind::Link)?;
    let untouched = before.0.keys().chain(&links).filter(|path| !is_within(path, &replaced));
    Ok(untouched.cloned().map(JournalPath).collect())
}

/// Writes and syncs the journal of `change` under the temporary name `draft`.
fn write_draft(fs: &dyn Fs, change: &Recorded, draft: &Path) -> std::io::Result<()> {
    let bytes = change.to_bytes()?;
    let file = fs.open(draft, OpenMode::CreateNew)?;
    file.write_at(0, &bytes)?;
    let creator = fs.metadata(draft)?.owner;
    let node_owner = fs.metadata(&change.home)?.owner;
    // A journal that belongs to the node's owner is not trusted if it names the files of other users.
    let names_foreign_path = foreign_path(fs, change, node_owner.uid).is_some();
    share(fs, &change.home, draft, if names_foreign_path { creator } else { node_owner });
    file.sync()
}
