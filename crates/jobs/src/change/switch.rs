//! Carries out the renames of a journal, forwards or backwards, from wherever an earlier run stopped.
//!
//! A swap is done when its incoming file is gone and its outgoing file is there. So each function here
//! first looks at what exists, and can be repeated after a crash at any point.

use std::collections::BTreeSet;
use std::io::ErrorKind;
use std::path::{Path, PathBuf};

use crate::change::Error;
use crate::change::files::{Unsynced, duplicate, exists, failed, files_below, kind_of};
use crate::change::inventory::{FileDigest, Progress, digest_of_file};
use crate::event::{Observer, Unobserved};
use crate::store::journal::{Handover, Journal, Swap};
use crate::store::target::{placeholder, remove_tree, sync_attributes};
use crate::store::{unused_name, with_suffix};
use crate::vfs::{FileKind, Fs, OpenMode, Owner, have_same_bytes, parent_of};

/// Ends the name of a copy until it is complete.
const PARTIAL_SUFFIX: &str = ".raftlog.partial";

/// Which files the node is to have in the end.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Direction {
    New,
    Old,
}

/// The contents of a file that no program takes for a log. redb would overwrite a file that lacks its
/// magic number, so this begins as the placeholder of a redb log does.
pub(super) fn marker() -> Vec<u8> {
    // FastLog would take an anchor without a second page for a log whose creation was interrupted.
    const MARKER_BYTES: usize = 8192;
    let mut bytes = placeholder::refused_file(super::procedures::TEXT_OF_BARRIER);
    bytes.resize(MARKER_BYTES, b'\n');
    bytes
}

/// The swaps in the order of `direction`. Those of one batch do not depend on each other.
fn batches(journal: &Journal, direction: Direction) -> Vec<Vec<Swap>> {
    let one_by_one =
        |swaps: &[Swap]| swaps.iter().map(|swap| vec![swap.clone()]).collect::<Vec<_>>();
    let batches =
        [one_by_one(&journal.close), vec![journal.switch.clone()], one_by_one(&journal.open)]
            .concat();
    match direction {
        Direction::New => batches,
        Direction::Old => {
            batches.iter().rev().map(|batch| batch.iter().map(Swap::reversed).collect()).collect()
        }
    }
}

/// The files that the node no longer has after the change.
pub(super) fn kept_files(journal: &Journal) -> impl Iterator<Item = &Path> {
    let comes_back =
        |kept: &&Path| journal.open.iter().any(|swap| swap.incoming.as_deref() == Some(kept));
    let leaving =
        journal.close.iter().chain(&journal.switch).filter_map(|swap| swap.outgoing.as_deref());
    leaving.filter(move |kept| !comes_back(kept))
}

/// A file or directory that an applied change has moved.
pub(super) struct OldFile<'j> {
    pub now: &'j Path,
    /// Its path in the node before the change.
    pub before: &'j Path,
    /// Whether it has left the node. Otherwise the change has only renamed it.
    pub is_kept: bool,
}

/// What must move to undo an applied change.
pub(super) fn returning_files(journal: &Journal) -> Vec<OldFile<'_>> {
    let kept: BTreeSet<&Path> = kept_files(journal).collect();
    let is_staged = |path: &Path| journal.work_dirs.iter().any(|dir| path.starts_with(&**dir));
    let mut files = Vec::new();
    for Swap { path, incoming, outgoing, .. } in journal.close.iter().chain(&journal.switch) {
        if let Some(now) = outgoing.as_deref().filter(|old| kept.contains(old)) {
            files.push(OldFile { now, before: path, is_kept: true });
        } else if let Some(before) = incoming.as_deref().filter(|it| !is_staged(it)) {
            files.push(OldFile { now: path, before, is_kept: false });
        }
    }
    files
}

/// The paths whose contents differ after the change. Other paths only hold a barrier for a while.
pub(super) fn changed_paths(journal: &Journal) -> impl Iterator<Item = &Path> {
    let gates = journal
        .close
        .iter()
        .zip(&journal.open)
        .filter(|(close, open)| close.outgoing != open.incoming);
    journal.switch.iter().chain(gates.map(|(_, open)| open)).map(|swap| &*swap.path)
}

/// Whether all barriers are in place, so that no server can have written since.
pub(super) fn is_blocked(fs: &dyn Fs, journal: &Journal) -> Result<bool, Error> {
    for barrier in &journal.barriers {
        if !is_barrier(fs, barrier)? {
            return Ok(false);
        }
    }
    Ok(!journal.barriers.is_empty())
}

/// Whether the barrier at `path` is in place.
pub(super) fn is_barrier(fs: &dyn Fs, path: &Path) -> Result<bool, Error> {
    match kind_of(fs, path)? {
        Some(FileKind::Dir) => Ok(fs.list(path).map_err(failed("list", path))?.is_empty()),
        Some(FileKind::File) => is_marker(fs, path),
        _ => Ok(false),
    }
}

fn is_marker(fs: &dyn Fs, file: &Path) -> Result<bool, Error> {
    let (marker, observer) = (FileDigest::of_marker(), &mut Unobserved);
    Ok(fs.metadata(file).map_err(failed("access", file))?.size_bytes == marker.size_bytes
        && digest_of_file(fs, file, &mut Progress::copying(0, observer)?)? == marker)
}

/// The swaps that remove the barriers on the way to `direction`.
fn openings(journal: &Journal, direction: Direction) -> Vec<Swap> {
    match direction {
        Direction::New => journal.open.clone(),
        Direction::Old => journal.close.iter().rev().map(Swap::reversed).collect(),
    }
}

/// Whether [`run`] would remove nothing but barriers from the node. Every swap counts: a file that only
/// waits outside is absent from its waiting place both before and after the change.
pub(super) fn only_barriers_remain(
    fs: &dyn Fs,
    journal: &Journal,
    direction: Direction,
) -> Result<bool, Error> {
    let openings = openings(journal, direction);
    for swap in batches(journal, direction).concat() {
        let is_harmless =
            is_done(fs, &swap)? || openings.contains(&swap) && has_no_data(fs, &swap.path)?;
        if !is_harmless {
            return Ok(false);
        }
    }
    Ok(true)
}

fn is_done(fs: &dyn Fs, Swap { path, incoming, outgoing, .. }: &Swap) -> Result<bool, Error> {
    let identity = |path: &Path| fs.symlink_metadata(path).ok().map(|found| found.identity);
    Ok(match (incoming, outgoing) {
        (Some(incoming), _) => !exists(fs, incoming)? || identity(incoming) == identity(path),
        (None, Some(outgoing)) => exists(fs, outgoing)?,
        (None, None) => true,
    })
}

/// Whether all files at or below `top` are markers or empty.
fn has_no_data(fs: &dyn Fs, top: &Path) -> Result<bool, Error> {
    for file in files_below(fs, [top])? {
        let is_empty = fs.metadata(&file).map_err(failed("access", &file))?.size_bytes == 0;
        if !is_empty && !is_marker(fs, &file)? {
            return Ok(false);
        }
    }
    Ok(true)
}

/// The files of `direction` whose place a barrier has: where each waits, and its path in the node.
pub(super) fn displaced_by_barriers(
    fs: &dyn Fs,
    journal: &Journal,
    direction: Direction,
) -> Result<Vec<(PathBuf, PathBuf)>, Error> {
    let mut displaced = Vec::new();
    for Swap { path, incoming, .. } in openings(journal, direction) {
        if let Some(incoming) = incoming
            && is_barrier(fs, &path)?
        {
            displaced.push((incoming.0, path.0));
        }
    }
    Ok(displaced)
}

/// Gives the node the files of `direction`, durably. `observer` cannot stop this.
pub(super) fn run(
    fs: &dyn Fs,
    journal: &Journal,
    direction: Direction,
    observer: &mut dyn Observer,
) -> Result<(), Error> {
    let mut switch =
        Switch { fs, unsynced: Unsynced::default(), observer: &mut Unstoppable(observer) };
    if direction == Direction::New {
        journal.handovers.iter().try_for_each(|it| hand_over(fs, it, direction))?;
    }
    for batch in batches(journal, direction) {
        switch.batch(&batch)?;
    }
    if direction == Direction::Old {
        journal.handovers.iter().try_for_each(|it| hand_over(fs, it, direction))?;
    }
    Ok(())
}

/// Prepares the files of an interrupted run for the other functions. The renames that it has made are
/// synced, so that no later one can overtake them.
pub(super) fn settle(fs: &dyn Fs, journal: &Journal) -> Result<(), Error> {
    let mut unsynced = Unsynced::default();
    // The journal itself was renamed out of one of these directories.
    journal.work_dirs.iter().for_each(|dir| unsynced.add_dir(dir));
    for swap in journal.swaps() {
        finish_exchange(fs, swap, &mut unsynced)?;
        finish_exchange(fs, &swap.reversed(), &mut unsynced)?;
        let Swap { path, incoming, outgoing, .. } = swap;
        for name in [path].into_iter().chain(incoming).chain(outgoing) {
            if kind_of(fs, parent_of(name))? == Some(FileKind::Dir) {
                remove_tree(fs, &with_suffix(name, PARTIAL_SUFFIX))?;
                unsynced.add(name);
            }
        }
    }
    unsynced.sync(fs)?;
    let mut closings = journal.close.iter().cloned().chain(journal.open.iter().map(Swap::reversed));
    closings.try_for_each(|swap| remove_spare_copy(fs, &swap))
}

/// Removes the copy that was made of a file which its marker has not yet replaced. A server may have
/// written to the file since.
fn remove_spare_copy(fs: &dyn Fs, closing: &Swap) -> Result<(), Error> {
    let Swap { path, incoming: Some(marker), outgoing: Some(copy), .. } = closing else {
        return Ok(());
    };
    for file in [path, marker, copy] {
        if kind_of(fs, file)? != Some(FileKind::File) {
            return Ok(());
        }
    }
    if is_marker(fs, marker)? && !is_marker(fs, path)? {
        fs.remove(copy).map_err(failed("remove", copy))?;
    }
    Ok(())
}

/// After an exchange the old file has the name of the incoming one. Only its kind shows that.
fn finish_exchange(fs: &dyn Fs, swap: &Swap, unsynced: &mut Unsynced) -> Result<(), Error> {
    let Swap {
        incoming: Some(incoming),
        outgoing: Some(outgoing),
        incoming_is_dir: Some(is_dir),
        ..
    } = swap
    else {
        return Ok(());
    };
    match kind_of(fs, incoming)? {
        Some(kind) if (kind == FileKind::Dir) != *is_dir => unsynced.rename(fs, incoming, outgoing),
        _ => Ok(()),
    }
}

/// Whether a run stopped between the two renames that stand in for an exchange, and no server has
/// created a file at that path since.
pub(super) fn is_between_renames(fs: &dyn Fs, journal: &Journal) -> Result<bool, Error> {
    for swap in journal.swaps().filter(|swap| swap.incoming_is_dir.is_some()) {
        if let (Some(incoming), Some(outgoing)) = (&swap.incoming, &swap.outgoing)
            && exists(fs, incoming)?
            && exists(fs, outgoing)?
            && !exists(fs, &swap.path)?
        {
            return Ok(true);
        }
    }
    Ok(false)
}

fn is_copy(fs: &dyn Fs, (from, to): (&Path, &Path)) -> bool {
    let open = |path| fs.open(path, OpenMode::Read);
    open(from).and_then(|from| have_same_bytes(&*from, &*open(to)?)).unwrap_or(false)
}

fn hand_over(
    fs: &dyn Fs,
    Handover { path, before, after }: &Handover,
    direction: Direction,
) -> Result<(), Error> {
    let access = if direction == Direction::New { after } else { before };
    let owner = Owner { uid: access.uid, gid: access.gid };
    // The change may have set the file aside already.
    let Ok(found) = fs.symlink_metadata(path) else { return Ok(()) };
    if (found.owner, found.mode) != (owner, access.mode) {
        fs.hand_over(path, owner, access.mode).map_err(failed("change the owner of", path))?;
    }
    sync_attributes(fs, path, found.kind).map_err(failed("sync", path))
}

/// Shows progress, but ignores Ctrl-C: finishing takes no longer than going back.
struct Unstoppable<'o>(&'o mut dyn Observer);

impl Observer for Unstoppable<'_> {
    fn on(&mut self, event: &crate::event::Event) -> std::ops::ControlFlow<()> {
        let _ignored = self.0.on(event);
        std::ops::ControlFlow::Continue(())
    }
}

struct Switch<'s> {
    fs: &'s dyn Fs,
    unsynced: Unsynced,
    observer: &'s mut dyn Observer,
}

impl Switch<'_> {
    fn batch(&mut self, swaps: &[Swap]) -> Result<(), Error> {
        let mut has_second_names = false;
        for swap in swaps {
            has_second_names |= self.take_out(swap)?;
        }
        // The next rename takes the first name of such a file.
        if has_second_names {
            self.unsynced.sync(self.fs)?;
        }
        swaps.iter().try_for_each(|swap| self.put_in(swap))?;
        self.unsynced.sync(self.fs)
    }

    /// Gives the old file its place among the kept ones. Returns whether it still has its name in the
    /// node too, which is so if a file replaces it: a server that found the name free would start empty.
    fn take_out(&mut self, swap: &Swap) -> Result<bool, Error> {
        let (fs, Swap { path, incoming, outgoing, .. }) = (self.fs, swap);
        let (Some(outgoing), Some(old)) = (outgoing, kind_of(fs, path)?) else { return Ok(false) };
        let new = incoming.as_deref().map(|path| kind_of(fs, path)).transpose()?;
        if new == Some(None) || exists(fs, outgoing)? {
            return Ok(false);
        }
        let is_replaced_by_file = matches!(new, Some(Some(FileKind::File | FileKind::Link)));
        if is_replaced_by_file && old == FileKind::Link && fs.link(path, outgoing).is_ok() {
            self.unsynced.add(outgoing);
            return Ok(true);
        }
        if is_replaced_by_file && old == FileKind::File {
            // Some file systems have no hard links, and the old files may be kept on another disk.
            if fs.link(path, outgoing).is_err() {
                self.copy_over(path, outgoing)?;
            }
            self.unsynced.add(outgoing);
            return Ok(true);
        }
        if let Some(incoming) = incoming.as_deref().filter(|_| swap.incoming_is_dir.is_some()) {
            match fs.exchange_across(path, incoming) {
                Err(error) if error.kind() == ErrorKind::Unsupported => {}
                exchanged => {
                    exchanged.map_err(failed("replace", path))?;
                    self.unsynced.add(path);
                    return finish_exchange(fs, swap, &mut self.unsynced).map(|()| false);
                }
            }
        }
        self.unsynced.rename(fs, path, outgoing).map(|()| false)
    }

    fn put_in(&mut self, Swap { path, incoming, .. }: &Swap) -> Result<(), Error> {
        let fs = self.fs;
        let Some(incoming) = incoming else { return Ok(()) };
        let Some(new) = kind_of(fs, incoming)? else { return Ok(()) };
        // A server that failed to start behind the barrier may have created a directory.
        if kind_of(fs, path)?.is_some_and(|there| there == FileKind::Dir || new == FileKind::Dir) {
            self.unsynced.rename(fs, path, &unused_name(fs, incoming, ".stray"))?;
        }
        match fs.move_to(incoming, path) {
            Err(error) if error.kind() == ErrorKind::CrossesDevices && new == FileKind::File => {
                // An interrupted run may have made the copy, and the disk may have no room for two.
                if !is_copy(fs, (incoming, path)) {
                    self.copy_over(incoming, path)?;
                }
                fs.sync_dir(parent_of(path)).map_err(failed("sync", parent_of(path)))?;
            }
            renamed => {
                renamed.map_err(failed("replace", path))?;
                self.unsynced.add(path);
            }
        }
        // A rename between two names of one file does nothing.
        if exists(fs, incoming)? {
            fs.remove(incoming).map_err(failed("remove", incoming))?;
        }
        self.unsynced.add(incoming);
        Ok(())
    }

    /// Makes `to` a copy of the file `from` in one step.
    fn copy_over(&mut self, from: &Path, to: &Path) -> Result<(), Error> {
        let partial = with_suffix(to, PARTIAL_SUFFIX);
        remove_tree(self.fs, &partial)?;
        let copied = duplicate(self.fs, (from, &partial), self.observer)
            .and_then(|()| self.fs.rename(&partial, to).map_err(failed("rename", &partial)));
        if copied.is_err() {
            let _reports_first_error = remove_tree(self.fs, &partial);
        }
        copied
    }
}
