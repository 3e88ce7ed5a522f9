//! Makes the swaps of a journal, forwards or backwards, from wherever an earlier run stopped.
//!
//! 1. Going forwards, the handovers come first. Going backwards, they come last.
//! 2. The barriers are put in place one by one, then all other paths are swapped in one batch, and then
//!    the barriers are removed one by one. Each batch is durable before the next begins.
//! 3. Within a batch, every old file first gets its outgoing name, and then the new files are moved
//!    in. An exchange (rule 4) does both at once.
//! 4. The name of a regular file that another file replaces is never free, because a server would then
//!    start empty. A file and a directory are exchanged in one step, if the file system can do that.
//!
//! Nothing records how far a run has got. Each function first looks at which files exist, and so can be
//! repeated after a crash at any point.

use std::io::ErrorKind;
use std::path::Path;

use raftlog_model::event::Observer;
use raftlog_store::journal::{Access, Journal, Swap};
use raftlog_store::target::{remove_tree, sync_attributes};
use raftlog_store::{unused_name, with_suffix};
use raftlog_vfs::{FileKind, Fs, OpenMode, Owner, have_same_bytes, parent_of};

use crate::change::Error;
use crate::change::files::{Unsynced, duplicate, exists, failed, kind_of};

/// Ends the name of a copy until it is complete.
pub(super) const PARTIAL_SUFFIX: &str = ".raftlog.partial";

/// Which files the node is to have in the end.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Direction {
    New,
    Old,
}

/// The swaps in the order of `direction`. The swaps of one batch do not depend on each other.
pub(super) fn batches(journal: &Journal, direction: Direction) -> Vec<Vec<Swap>> {
    let mut batches = Vec::new();
    batches.extend(journal.close.chunks(1).map(<[Swap]>::to_vec));
    batches.push(journal.switch.clone());
    batches.extend(journal.open.chunks(1).map(<[Swap]>::to_vec));
    match direction {
        Direction::New => batches,
        Direction::Old => {
            batches.iter().rev().map(|batch| batch.iter().map(Swap::reversed).collect()).collect()
        }
    }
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
        for handover in &journal.handovers {
            set_access(fs, &handover.path, handover.after)?;
        }
    }
    for batch in batches(journal, direction) {
        switch.batch(&batch)?;
    }
    if direction == Direction::Old {
        for handover in &journal.handovers {
            set_access(fs, &handover.path, handover.before)?;
        }
    }
    Ok(())
}

/// After an exchange of a file and a directory, the old one has the name `incoming`, and only its kind
/// shows that. This moves it on to `outgoing`.
pub(super) fn finish_exchange(
    fs: &dyn Fs,
    swap: &Swap,
    unsynced: &mut Unsynced,
) -> Result<(), Error> {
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

fn is_copy(fs: &dyn Fs, from: &Path, to: &Path) -> bool {
    let open = |path| fs.open(path, OpenMode::Read);
    open(from).and_then(|from| have_same_bytes(&*from, &*open(to)?)).unwrap_or(false)
}

/// Durably sets the owner and the mode of `path`.
fn set_access(fs: &dyn Fs, path: &Path, access: Access) -> Result<(), Error> {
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
    fn on(&mut self, event: &raftlog_model::event::Event) -> std::ops::ControlFlow<()> {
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
        // `put_in` overwrites the first name of such a file, so its second name must be durable.
        if has_second_names {
            self.unsynced.sync(self.fs)?;
        }
        swaps.iter().try_for_each(|swap| self.put_in(swap))?;
        self.unsynced.sync(self.fs)
    }

    /// Gives the old file the name `outgoing`. Returns whether that is a second name: if a file replaces
    /// the old file, the old file stays in the node until then, so that its name is never free.
    fn take_out(&mut self, swap: &Swap) -> Result<bool, Error> {
        let fs = self.fs;
        let Swap { path, incoming, outgoing, .. } = swap;
        let (Some(outgoing), Some(old)) = (outgoing, kind_of(fs, path)?) else { return Ok(false) };

        // An earlier run has done this step if the incoming file is gone, or the outgoing file exists.
        let mut is_replaced_by_file = false;
        if let Some(incoming) = incoming {
            let Some(new) = kind_of(fs, incoming)? else { return Ok(false) };
            is_replaced_by_file = matches!(new, FileKind::File | FileKind::Link);
        }
        if exists(fs, outgoing)? {
            return Ok(false);
        }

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
        // A rename cannot replace a directory with a file, or the reverse, but an exchange can.
        if let Some(incoming) = incoming
            && swap.incoming_is_dir.is_some()
        {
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

    /// Moves the new file to its path in the node, unless an earlier run has done so.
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
                if !is_copy(fs, incoming, path) {
                    self.copy_over(incoming, path)?;
                }
                fs.sync_dir(parent_of(path)).map_err(failed("sync", parent_of(path)))?;
            }
            renamed => {
                renamed.map_err(failed("replace", path))?;
                self.unsynced.add(path);
            }
        }
        // `incoming` remains after a copy, and after a rename between two names of one file.
        if exists(fs, incoming)? {
            fs.remove(incoming).map_err(failed("remove", incoming))?;
        }
        self.unsynced.add(incoming);
        Ok(())
    }

    /// Atomically makes `to` a copy of the file `from`.
    fn copy_over(&mut self, from: &Path, to: &Path) -> Result<(), Error> {
        let partial = with_suffix(to, PARTIAL_SUFFIX);
        remove_tree(self.fs, &partial)?;
        let copied = duplicate(self.fs, from, &partial, self.observer)
            .and_then(|()| self.fs.rename(&partial, to).map_err(failed("rename", &partial)));
        if copied.is_err() {
            let _reports_first_error = remove_tree(self.fs, &partial);
        }
        copied
    }
}
