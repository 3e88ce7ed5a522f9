//! Prepares the new files of a plan in its work directories, and lists the renames that put them in
//! place. The node's own files are only read.

use std::cell::RefCell;
use std::path::{Path, PathBuf};

use crate::change::access::IntendedAccess;
use crate::change::files::{copy_contents, exists, failed, files_below, kind_of, moved, tree};
use crate::change::inventory::{Inventory, Progress, digest_of_file};
use crate::change::node::Spot;
use crate::change::plan::{Content, Gate, Item, Plan, keeps_links};
use crate::change::preview::decompress;
use crate::change::switch::marker;
use crate::change::work_dirs::{BARRIERS, NEW, OLD, WorkDirs};
use crate::change::{Change, Error, Node};
use crate::store::journal::{Journal, JournalPath, Swap, resolved};
use crate::store::target::{Ownership, wal_placeholder};
use crate::store::with_suffix;
use crate::vfs::{FileKind, Fs, OpenMode, parent_of};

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
            let swap = self.item(item)?;
            let is_behind_gate = |gate: &Gate| gate.spot.real.starts_with(parent_of(&swap.path));
            if item.new.is_some() && !plan.gates.iter().any(is_behind_gate) {
                self.create_parents(&item.spot)?;
            }
            journal.switch.push(swap);
        }
        for (number, gate) in plan.gates.iter().enumerate() {
            self.gate(plan, gate, number, journal)?;
        }
        Ok(())
    }

    fn fs(&self) -> &dyn Fs {
        self.node.fs.as_ref()
    }

    fn item(&mut self, Item { spot, old, new }: &Item) -> Result<Swap, Error> {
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
            Some(content) => Some(self.content(content, spot)?),
            None => None,
        };
        let outgoing = old.map(|_| self.place_for_old(spot)).transpose()?;
        let new_kind = incoming.as_deref().map(|path| kind_of(self.fs(), path)).transpose()?;
        Ok(swap(&spot.real, incoming.zip(new_kind.flatten()), outgoing.zip(*old)))
    }

    fn create_link(&mut self, staged: &Path, target: &Path) -> Result<(), Error> {
        let (fs, home) = (self.node.fs.as_ref(), &self.node.home);
        let owner = fs.metadata(home).map_err(failed("access", home))?.owner;
        self.work.unsynced.add(staged);
        fs.symlink(staged, target, owner).map_err(failed("create", staged))
    }

    /// Returns false if the file system cannot store a placeholder.
    fn create_placeholder(&mut self, staged: &Path) -> Result<bool, Error> {
        let (fs, home) = (self.node.fs.as_ref(), &self.node.home);
        let owner = fs.metadata(home).map_err(failed("access", home))?.owner;
        self.work.unsynced.add(staged);
        wal_placeholder::create(fs, staged, owner).map_err(failed("create", staged))
    }

    /// The directory below which the files for `spot` wait and are kept.
    fn anchor(&self, spot: &Spot) -> PathBuf {
        let elsewhere = self.change.keep_in.as_deref().map(|dir| resolved(self.fs(), dir));
        elsewhere.unwrap_or_else(|| spot.anchor.clone())
    }

    fn place_for_old(&mut self, spot: &Spot) -> Result<PathBuf, Error> {
        let Some(suffix) = self.change.old_suffix else {
            return self.work.place(OLD, &self.anchor(spot), &spot.real);
        };
        let old = with_suffix(&spot.real, suffix);
        match exists(self.fs(), &old)? {
            true => Err(Error::Unfit(old, "the name for the old file is already in use")),
            false => Ok(old),
        }
    }

    /// Prepares the new contents of `spot`, and returns where they are.
    fn content(&mut self, content: &Content, spot: &Spot) -> Result<PathBuf, Error> {
        if let Content::Renamed(from) = content {
            self.after.0.retain(|path, _| !path.starts_with(from));
            self.after.add_moved(self.known, from, &spot.real);
            return Ok(from.clone());
        }
        let anchor = self.anchor(spot);
        let staged = self.work.place(NEW, &anchor, &spot.real)?;
        match content {
            Content::Copy(source) => {
                match self.work.holds(&anchor, source) {
                    true => self.work.unsynced.rename(self.node.fs.as_ref(), source, &staged)?,
                    false => self.copy_tree(source, &staged)?,
                }
                self.after.add_moved(self.known, source, &spot.real);
            }
            _ => {
                self.write(content, &spot.real, &staged)?;
                let digest = digest_of_file(self.node.fs.as_ref(), &staged, self.progress)?;
                self.after.0.insert(spot.real.clone(), digest);
            }
        }
        self.complete(&staged, &spot.real, &spot.real)?;
        Ok(staged)
    }

    /// Gives everything at or below `staged` the owner for the path `real`, and syncs its files. `staged`
    /// will be at `top`, which is `real` or a directory above it.
    fn complete(&mut self, staged: &Path, top: &Path, real: &Path) -> Result<(), Error> {
        let fs = self.node.fs.as_ref();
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
        Ok(ownership.apply_with(self.node.fs.as_ref(), staged, &choose)?)
    }

    fn copy_tree(&mut self, source: &Path, staged: &Path) -> Result<(), Error> {
        let fs = self.node.fs.as_ref();
        for (from, kind) in tree(fs, source)? {
            let to = moved(&from, source, staged);
            match kind {
                FileKind::Dir => fs.create_dir(&to).map_err(failed("create", &to))?,
                FileKind::File => {
                    copy_contents(fs, (&from, &to), self.progress)?;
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

    /// Writes a file that is not a plain copy.
    fn write(&mut self, content: &Content, old: &Path, staged: &Path) -> Result<(), Error> {
        let (fs, unwritten) = (self.node.fs.as_ref(), failed("write", staged));
        if let Content::Edited { patches, len } = content {
            let copy = copy_contents(fs, (old, staged), self.progress)?;
            let digest = digest_of_file(fs, staged, self.progress)?;
            if self.known.0.get(old) != Some(&digest) {
                return Err(Error::Mismatch(old.to_owned()));
            }
            let mut ends =
                patches.iter().map(|(offset, bytes)| offset.saturating_add(bytes.len() as u64));
            if ends.any(|end| end > digest.size_bytes) {
                return Err(Error::Unfit(
                    old.to_owned(),
                    "the file is shorter than the change expects",
                ));
            }
            patches
                .iter()
                .try_for_each(|(offset, bytes)| copy.write_at(*offset, bytes))
                .map_err(&unwritten)?;
            len.iter().try_for_each(|len| copy.set_size(*len)).map_err(&unwritten)?;
            return Ok(());
        }
        let file = fs.open(staged, OpenMode::CreateNew).map_err(failed("create", staged))?;
        match content {
            Content::Decompressed(source) => {
                decompress(fs, source, file.as_ref(), staged, self.progress)?;
            }
            Content::Bytes(bytes) => file.write_at(0, bytes).map_err(&unwritten)?,
            _ => {}
        }
        Ok(())
    }

    /// The owner and mode of the file that is replaced, or else of the log, or of the nearest directory.
    fn ownership_for(&self, real: &Path) -> Result<Ownership, Error> {
        if let Some(given) = &self.change.ownership {
            return Ok(given.clone());
        }
        let logs = self.node.logs.iter().map(|log| log.path.as_path());
        let mut models = [real].into_iter().chain(logs).chain(real.ancestors().skip(1));
        let model = models.find(|path| self.fs().metadata(path).is_ok());
        Ok(Ownership::for_copy(self.fs(), model.unwrap_or(&self.node.home), real)?)
    }

    /// Empty directories mean nothing to a server, so they need no place in the journal.
    fn create_parents(&mut self, Spot { real, anchor }: &Spot) -> Result<(), Error> {
        let (fs, ownership) = (self.node.fs.as_ref(), self.ownership_for(real)?);
        let mut top = self.work.unsynced.create_dirs(fs, parent_of(real))?;
        // A run that was killed may have created them, but neither synced them nor set their owner.
        let owner = |dir: &Path| fs.metadata(dir).ok().map(|found| found.owner);
        for dir in real.ancestors().skip(1).take_while(|dir| dir != anchor) {
            if !files_below(fs, [dir])?.is_empty() {
                break;
            }
            self.work.unsynced.add(dir);
            top = (owner(dir) != owner(parent_of(dir))).then(|| dir.to_owned()).or(top);
        }
        match top {
            Some(top) => self.set_permissions(ownership, &top, &top),
            None => Ok(()),
        }
    }

    /// Adds the two swaps that put a barrier at `gate` and remove it. They take the place of the swap for
    /// that path, if there is one.
    fn gate(
        &mut self,
        plan: &Plan<'_>,
        gate: &Gate,
        number: usize,
        journal: &mut Journal,
    ) -> Result<(), Error> {
        let (fs, real) = (self.node.fs.as_ref(), gate.spot.real.as_path());
        let own = journal.switch.extract_if(.., |swap| *swap.path == *real).next();
        let kind_at = |path: PathBuf| Ok::<_, Error>(kind_of(fs, &path)?.map(|kind| (path, kind)));
        let (old, new) = match (own, kind_of(fs, real)?) {
            (Some(own), old) => {
                let new = own.incoming.map(|it| kind_at(it.0)).transpose()?.flatten();
                (own.outgoing.map(|it| it.0).zip(old), new)
            }
            // The file only waits outside.
            (None, Some(kind)) => {
                let held = Some((self.work.place(OLD, &gate.spot.anchor, real)?, kind));
                (held.clone(), held)
            }
            (None, None) => (None, None),
        };
        let is_made = |dir: &Path| journal.close.iter().any(|swap| dir.starts_with(&*swap.path));
        let is_missing = |dir: &&Path| !is_made(dir) && fs.symlink_metadata(dir).is_err();
        let first = real.ancestors().skip(1).take_while(is_missing).last().unwrap_or(real);
        let anchor = &gate.spot.anchor;
        let waiting = self.work.place(BARRIERS, anchor, &anchor.join(number.to_string()))?;
        let used = with_suffix(&waiting, ".used");
        self.write_barrier(gate, &moved(real, first, &waiting))?;
        self.complete(&waiting, first, real)?;
        if !plan.items.iter().any(|item| item.new.is_some() && item.spot.real == real) {
            // Whatever is there afterwards is the node's own file.
            self.intended.remove(real);
        }
        journal.close.push(swap(first, kind_at(waiting)?, old));

        // A directory that is to go takes its barrier along, so that the server never finds it empty.
        let is_unneeded = |dir: &&Path| {
            let is_used = |spot: &Spot| spot.real.starts_with(dir);
            let gets_files =
                plan.items.iter().any(|item| item.new.is_some() && is_used(&item.spot));
            let has_later_gate = plan.gates.iter().skip(number + 1).any(|gate| is_used(&gate.spot));
            let goes =
                plan.vanishing.iter().any(|it| it == dir) || fs.symlink_metadata(dir).is_err();
            goes && !gets_files && !has_later_gate
        };
        let last = real.ancestors().skip(1).take_while(is_unneeded).last().unwrap_or(real);
        let kind = if gate.is_dir || last != real { FileKind::Dir } else { FileKind::File };
        journal.open.push(swap(last, new, Some((used, kind))));
        journal.barriers.push(JournalPath(real.to_owned()));
        Ok(())
    }

    fn write_barrier(&mut self, gate: &Gate, path: &Path) -> Result<(), Error> {
        let fs = self.node.fs.as_ref();
        if gate.is_dir {
            return self.work.unsynced.create_dirs(fs, path).map(drop);
        }
        self.work.unsynced.create_dirs(fs, parent_of(path))?;
        let file = fs.open(path, OpenMode::CreateNew).map_err(failed("create", path))?;
        file.write_at(0, &marker()).map_err(failed("write", path))
    }
}

fn swap(path: &Path, new: Option<(PathBuf, FileKind)>, old: Option<(PathBuf, FileKind)>) -> Swap {
    let is_dir =
        |side: &Option<(PathBuf, FileKind)>| side.as_ref().map(|(_, kind)| *kind == FileKind::Dir);
    let place = |side: Option<(PathBuf, FileKind)>| side.map(|(path, _)| JournalPath(path));
    let incoming_is_dir = is_dir(&new).filter(|new| is_dir(&old) == Some(!new));
    Swap {
        path: JournalPath(path.to_owned()),
        incoming: place(new),
        outgoing: place(old),
        incoming_is_dir,
    }
}
