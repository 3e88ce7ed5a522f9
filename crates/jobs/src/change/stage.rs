//! Prepares the new files of a plan in its work directories, and lists the swaps that put them in place.
//! The node's own files are only read.
//!
//! 1. Each item gets one swap. Its new contents are written, compared with their source if they are a
//!    copy, synced, and given their owner and mode.
//! 2. Each barrier gets two swaps: one that puts it in place, and one that removes it. If an item has the
//!    same path, its old file leaves with the first swap, and its new file enters with the second.

use std::cell::RefCell;
use std::path::{Path, PathBuf};

use raftlog_store::journal::{Journal, JournalPath, Swap};
use raftlog_store::target::{Ownership, wal_placeholder};
use raftlog_store::with_suffix;
use raftlog_vfs::{FileKind, Fs, OpenMode, Owner, parent_of};

use crate::change::access::IntendedAccess;
use crate::change::barrier::{BarrierPlace, marker};
use crate::change::files::{copy_contents, exists, failed, files_below, kind_of, moved, tree};
use crate::change::inventory::{Inventory, Progress, digest_of_file};
use crate::change::plan::{Content, Item, Plan, keeps_links};
use crate::change::preview::{apply_edits, decompress};
use crate::change::spot::Spot;
use crate::change::work_dirs::{BARRIERS, NEW, OLD, WorkDirs};
use crate::change::{Change, Error, Node};

/// The incoming or the outgoing side of a swap: where the file is outside the node, and its kind.
type Side = Option<(PathBuf, FileKind)>;

pub(super) struct Stage<'s, 'o> {
    pub node: &'s Node,
    pub change: &'s Change,
    pub work: &'s mut WorkDirs,
    /// The digests of the node's files, and of the files that are copied.
    pub known: &'s Inventory,
    /// The digests of the node's files after the change.
    pub after: Inventory,
    pub intended: &'s mut IntendedAccess,
    pub progress: &'s mut Progress<'o>,
}

impl Stage<'_, '_> {
    /// Adds the swaps of `plan` to `journal`. All new files are synced, but not yet their directories.
    pub fn run(&mut self, plan: &Plan<'_>, journal: &mut Journal) -> Result<(), Error> {
        for item in &plan.items {
            let swap = self.stage_item(item)?;
            // The directories above a barrier enter the node together with that barrier.
            let dir = parent_of(&swap.path);
            let holds_barrier =
                plan.barriers.iter().any(|barrier| barrier.spot.real.starts_with(dir));
            if item.new.is_some() && !holds_barrier {
                self.create_parents(&item.spot)?;
            }
            journal.switch.push(swap);
        }
        for (number, barrier) in plan.barriers.iter().enumerate() {
            self.stage_barrier(plan, barrier, number, journal)?;
        }
        Ok(())
    }

    /// Prepares the new contents of an item and a place for its old contents, and returns its swap.
    fn stage_item(&mut self, Item { spot, old, new }: &Item) -> Result<Swap, Error> {
        self.after.0.retain(|path, _| !path.starts_with(&spot.real));
        let incoming = match new {
            Some(Content::Placeholder) => {
                let staged = self.work.place(NEW, &spot.anchor, &spot.real)?;
                self.create_placeholder(&staged)?.then_some(staged)
            }
            Some(Content::Link(target)) => {
                let staged = self.work.place(NEW, &spot.anchor, &spot.real)?;
                self.create_link(&staged, target)?;
                Some(staged)
            }
            Some(content) => Some(self.stage_content(content, spot)?),
            None => None,
        };
        let outgoing = old.map(|_| self.place_for_old(spot)).transpose()?;
        Ok(swap(&spot.real, side_at(self.node.fs(), incoming)?, outgoing.zip(*old)))
    }

    fn create_link(&mut self, staged: &Path, target: &Path) -> Result<(), Error> {
        let owner = self.owner_of_home()?;
        self.work.unsynced.add(staged);
        self.node.fs.symlink(staged, target, owner).map_err(failed("create", staged))
    }

    /// Returns false if the file system cannot store a placeholder.
    fn create_placeholder(&mut self, staged: &Path) -> Result<bool, Error> {
        let owner = self.owner_of_home()?;
        self.work.unsynced.add(staged);
        wal_placeholder::create(self.node.fs(), staged, owner).map_err(failed("create", staged))
    }

    fn owner_of_home(&self) -> Result<Owner, Error> {
        let home = &self.node.home;
        Ok(self.node.fs.metadata(home).map_err(failed("access", home))?.owner)
    }

    /// The directory below which the files for `spot` wait and are kept.
    fn anchor(&self, spot: &Spot) -> PathBuf {
        match &self.change.keep_in {
            Some(dir) => self.node.resolved(dir),
            None => spot.anchor.clone(),
        }
    }

    /// Where the old contents of `spot` will be kept.
    fn place_for_old(&mut self, spot: &Spot) -> Result<PathBuf, Error> {
        let Some(suffix) = self.change.old_suffix else {
            return self.work.place(OLD, &self.anchor(spot), &spot.real);
        };
        let old = with_suffix(&spot.real, suffix);
        if exists(self.node.fs(), &old)? {
            return Err(Error::Unfit(old, "the name for the old file is already in use"));
        }
        Ok(old)
    }

    /// Prepares the new contents of `spot`, and returns where they are.
    fn stage_content(&mut self, content: &Content, spot: &Spot) -> Result<PathBuf, Error> {
        if let Content::Renamed(from) = content {
            self.after.0.retain(|path, _| !path.starts_with(from));
            self.after.add_moved(self.known, from, &spot.real);
            return Ok(from.clone());
        }
        let anchor = self.anchor(spot);
        let staged = self.work.place(NEW, &anchor, &spot.real)?;
        if let Content::Copy(source) = content {
            // A result that a job has written into this work directory needs no copy.
            if self.work.holds(&anchor, source) {
                self.work.unsynced.rename(self.node.fs(), source, &staged)?;
            } else {
                self.copy_tree(source, &staged)?;
            }
            self.after.add_moved(self.known, source, &spot.real);
        } else {
            self.write(content, &spot.real, &staged)?;
            let digest = digest_of_file(self.node.fs(), &staged, self.progress)?;
            self.after.0.insert(spot.real.clone(), digest);
        }
        self.complete(&staged, &spot.real, &spot.real)?;
        Ok(staged)
    }

    /// Gives everything at or below `staged` the owner for the path `real`, and syncs its files. `staged`
    /// will be at `top`, which is `real` or a directory above it.
    fn complete(&mut self, staged: &Path, top: &Path, real: &Path) -> Result<(), Error> {
        let fs = self.node.fs();
        for (path, kind) in tree(fs, staged)? {
            if kind == FileKind::File {
                let synced = fs.open(&path, OpenMode::Read).and_then(|file| file.sync());
                synced.map_err(failed("sync", &path))?;
            }
            self.work.unsynced.add(&path);
        }
        let ownership = self.ownership_for(real)?;
        self.set_permissions(ownership, staged, top)
    }

    /// Sets the owner and the mode of everything at or below `staged`, which will be at `top`.
    fn set_permissions(
        &mut self,
        ownership: Ownership,
        staged: &Path,
        top: &Path,
    ) -> Result<(), Error> {
        let intended = RefCell::new(&mut *self.intended);
        let choose = |path: &Path, owner, usual| {
            let place = moved(path, staged, top);
            let mode = self.change.recorded_modes.choose(&place, owner, usual);
            // The file that replaces a barrier was prepared first, and is the one that stays.
            intended.borrow_mut().add_unless_known(place, owner, mode);
            mode
        };
        Ok(ownership.apply_with(self.node.fs(), staged, &choose)?)
    }

    fn copy_tree(&mut self, source: &Path, staged: &Path) -> Result<(), Error> {
        let fs = self.node.fs();
        for (from, kind) in tree(fs, source)? {
            let to = moved(&from, source, staged);
            match kind {
                FileKind::Dir => fs.create_dir(&to).map_err(failed("create", &to))?,
                FileKind::File => {
                    copy_contents(fs, &from, &to, self.progress)?;
                    // The disk writes the copy while it is compared.
                    if self.known.0.get(&from) != Some(&digest_of_file(fs, &to, self.progress)?) {
                        return Err(Error::Mismatch(from));
                    }
                }
                FileKind::Link if wal_placeholder::is_at(fs, &from) => {
                    self.create_placeholder(&to)?;
                }
                FileKind::Link if keeps_links(self.change) => {
                    self.create_link(&to, &fs.read_link(&from).map_err(failed("read", &from))?)?;
                }
                FileKind::Link | FileKind::Other => {
                    return Err(Error::Unfit(
                        from,
                        "raftlog copies only regular files and directories",
                    ));
                }
            }
        }
        Ok(())
    }

    /// Writes a file that is not a plain copy. It will replace `old`.
    fn write(&mut self, content: &Content, old: &Path, staged: &Path) -> Result<(), Error> {
        let fs = self.node.fs();
        if let Content::Edited { patches, len } = content {
            let copy = copy_contents(fs, old, staged, self.progress)?;
            let digest = digest_of_file(fs, staged, self.progress)?;
            if self.known.0.get(old) != Some(&digest) {
                return Err(Error::Mismatch(old.to_owned()));
            }
            let mut ends =
                patches.iter().map(|(offset, bytes)| offset.saturating_add(bytes.len() as u64));
            if ends.any(|end| end > digest.size_bytes) {
                let why = "the file is shorter than the change expects";
                return Err(Error::Unfit(old.to_owned(), why));
            }
            return apply_edits(copy.as_ref(), patches, *len).map_err(failed("write", staged));
        }
        let file = fs.open(staged, OpenMode::CreateNew).map_err(failed("create", staged))?;
        match content {
            Content::Decompressed(source) => {
                decompress(fs, source, file.as_ref(), staged, self.progress)
            }
            Content::Bytes(bytes) => file.write_at(0, bytes).map_err(failed("write", staged)),
            _ => Ok(()),
        }
    }

    /// The owner and mode of the file that is replaced, or else of the log, or of the nearest directory.
    fn ownership_for(&self, real: &Path) -> Result<Ownership, Error> {
        if let Some(given) = &self.change.ownership {
            return Ok(given.clone());
        }
        let logs = self.node.log_paths();
        let mut models = [real].into_iter().chain(logs).chain(real.ancestors().skip(1));
        let model = models.find(|path| self.node.fs.metadata(path).is_ok());
        Ok(Ownership::for_copy(self.node.fs(), model.unwrap_or(&self.node.home), real)?)
    }

    /// Creates the missing directories above `real` in the node. Empty directories mean nothing to a server,
    /// so they need no place in the journal.
    fn create_parents(&mut self, Spot { real, anchor }: &Spot) -> Result<(), Error> {
        let fs = self.node.fs();
        let ownership = self.ownership_for(real)?;
        let mut top = self.work.unsynced.create_dirs(fs, parent_of(real))?;
        // A run that was killed may have created them, but neither synced them nor set their owner.
        let owner = |dir: &Path| fs.metadata(dir).ok().map(|found| found.owner);
        for dir in real.ancestors().skip(1).take_while(|dir| dir != anchor) {
            if !files_below(fs, &[dir])?.is_empty() {
                break;
            }
            self.work.unsynced.add(dir);
            if owner(dir) != owner(parent_of(dir)) {
                top = Some(dir.to_owned());
            }
        }
        match top {
            Some(top) => self.set_permissions(ownership, &top, &top),
            None => Ok(()),
        }
    }

    /// Adds the two swaps that put `barrier` in place and remove it. They replace the swap of an item at
    /// that path. `number` is the position of `barrier` in the plan.
    fn stage_barrier(
        &mut self,
        plan: &Plan<'_>,
        barrier: &BarrierPlace,
        number: usize,
        journal: &mut Journal,
    ) -> Result<(), Error> {
        let fs = self.node.fs();
        let Spot { real, anchor } = &barrier.spot;
        let present_kind = kind_of(fs, real)?;
        let mut old = None;
        let mut new = None;
        if let Some(own) = journal.switch.extract_if(.., |swap| swap.path.0 == *real).next() {
            old = own.outgoing.map(|path| path.0).zip(present_kind);
            new = side_at(fs, own.incoming.map(|path| path.0))?;
        } else if let Some(kind) = present_kind {
            // The change does not replace this file, so it only waits outside the node, and then returns.
            old = Some((self.work.place(OLD, anchor, real)?, kind));
            new = old.clone();
        }

        // Missing directories enter the node with the barrier inside, unless an earlier barrier brings them.
        let entering = topmost_while(real, |dir| {
            let is_made = journal.close.iter().any(|swap| dir.starts_with(&*swap.path));
            !is_made && fs.symlink_metadata(dir).is_err()
        });
        let waiting = self.work.place(BARRIERS, anchor, &anchor.join(number.to_string()))?;
        let used = with_suffix(&waiting, ".used");
        self.write_barrier(barrier, &moved(real, entering, &waiting))?;
        self.complete(&waiting, entering, real)?;
        if !plan.items.iter().any(|item| item.new.is_some() && item.spot.real == *real) {
            // Whatever is there afterwards is the node's own file.
            self.intended.remove(real);
        }
        journal.close.push(swap(entering, side_at(fs, Some(waiting))?, old));

        // A directory that is to go takes its barrier along, so that the server never finds it empty.
        let leaving = topmost_while(real, |dir| {
            let is_inside = |spot: &Spot| spot.real.starts_with(dir);
            let gets_files =
                plan.items.iter().any(|item| item.new.is_some() && is_inside(&item.spot));
            let has_later_barrier =
                plan.barriers.iter().skip(number + 1).any(|later| is_inside(&later.spot));
            let goes = plan.vanishing.iter().any(|vanishing| vanishing == dir)
                || fs.symlink_metadata(dir).is_err();
            goes && !gets_files && !has_later_barrier
        });
        let kind = if barrier.is_dir || leaving != real { FileKind::Dir } else { FileKind::File };
        journal.open.push(swap(leaving, new, Some((used, kind))));
        journal.barriers.push(JournalPath(real.clone()));
        Ok(())
    }

    fn write_barrier(&mut self, barrier: &BarrierPlace, path: &Path) -> Result<(), Error> {
        let fs = self.node.fs();
        if barrier.is_dir {
            return self.work.unsynced.create_dirs(fs, path).map(drop);
        }
        self.work.unsynced.create_dirs(fs, parent_of(path))?;
        let file = fs.open(path, OpenMode::CreateNew).map_err(failed("create", path))?;
        file.write_at(0, &marker()).map_err(failed("write", path))
    }
}

/// Goes up from `path` for as long as the parent directory is `included`, and returns the last path reached.
fn topmost_while(path: &Path, included: impl Fn(&Path) -> bool) -> &Path {
    path.ancestors().skip(1).take_while(|dir| included(dir)).last().unwrap_or(path)
}

/// The side of a swap for the file at `path`; `None` if there is no such file.
fn side_at(fs: &dyn Fs, path: Option<PathBuf>) -> Result<Side, Error> {
    let Some(path) = path else { return Ok(None) };
    Ok(kind_of(fs, &path)?.map(|kind| (path, kind)))
}

fn swap(path: &Path, new: Side, old: Side) -> Swap {
    let is_dir = |side: &Side| side.as_ref().map(|(_, kind)| *kind == FileKind::Dir);
    let place = |side: Side| side.map(|(path, _)| JournalPath(path));
    // The kind is recorded only if a directory replaces a file, or the reverse.
    let incoming_is_dir = is_dir(&new).filter(|new| is_dir(&old) == Some(!new));
    Swap {
        path: JournalPath(path.to_owned()),
        incoming: place(new),
        outgoing: place(old),
        incoming_is_dir,
    }
}
