//! Examines the files that an interrupted run has left, and prepares them for another run.

use std::path::{Path, PathBuf};

use raftlog_store::journal::{Journal, Swap};
use raftlog_store::target::remove_tree;
use raftlog_store::with_suffix;
use raftlog_vfs::{FileKind, Fs, parent_of};

use crate::change::Error;
use crate::change::barrier::{is_barrier, is_marker};
use crate::change::files::{Unsynced, exists, failed, files_below, kind_of};
use crate::change::switch::{Direction, PARTIAL_SUFFIX, batches, finish_exchange};

/// Completes half-done exchanges, and removes incomplete or outdated copies. The renames of the
/// interrupted run are synced, so that no later rename can reach the disk before them.
pub(super) fn settle(fs: &dyn Fs, journal: &Journal) -> Result<(), Error> {
    let mut unsynced = Unsynced::default();
    // The journal itself was renamed out of one of these directories.
    for dir in &journal.work_dirs {
        unsynced.add_dir(dir);
    }
    for swap in journal.swaps() {
        // The interrupted run may have gone in either direction.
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
    // The swaps that put a barrier in place, in either direction.
    let mut closings = journal.close.iter().cloned().chain(journal.open.iter().map(Swap::reversed));
    closings.try_for_each(|swap| remove_spare_copy(fs, &swap))
}

/// If a file was copied or linked to its outgoing path, but the marker has not replaced it yet, removes
/// that copy. A server may have written to the file since.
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

/// Whether all barriers are in place, so that no server can have written since.
pub(super) fn is_blocked(fs: &dyn Fs, journal: &Journal) -> Result<bool, Error> {
    for barrier in &journal.barriers {
        if !is_barrier(fs, barrier)? {
            return Ok(false);
        }
    }
    Ok(!journal.barriers.is_empty())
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

/// The swaps that remove the barriers on the way to `direction`.
fn openings(journal: &Journal, direction: Direction) -> Vec<Swap> {
    match direction {
        Direction::New => journal.open.clone(),
        Direction::Old => journal.close.iter().rev().map(Swap::reversed).collect(),
    }
}

/// Whether a run in `direction` would remove nothing but barriers from the node. Every swap counts: a file that only
/// waits outside is absent from its waiting place both before and after the change.
pub(super) fn only_barriers_remain(
    fs: &dyn Fs,
    journal: &Journal,
    direction: Direction,
) -> Result<bool, Error> {
    let openings = openings(journal, direction);
    for swap in batches(journal, direction).concat() {
        let is_harmless =
            is_done(fs, &swap)? || (openings.contains(&swap) && has_no_data(fs, &swap.path)?);
        if !is_harmless {
            return Ok(false);
        }
    }
    Ok(true)
}

/// A swap is done once its incoming file is gone, or is only a second name of the file in the node. A
/// removal is done once its outgoing file exists.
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
    for file in files_below(fs, &[top])? {
        let is_empty = fs.metadata(&file).map_err(failed("access", &file))?.size_bytes == 0;
        if !is_empty && !is_marker(fs, &file)? {
            return Ok(false);
        }
    }
    Ok(true)
}

/// The files of `direction` that wait outside the node because a barrier is in their place. Each pair
/// has the present path of a file, and its path in the node.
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
