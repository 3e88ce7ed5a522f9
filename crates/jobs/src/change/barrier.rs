//! Decides where the barriers of a change go, and recognises them. A barrier is either an empty
//! directory or a *marker*: a file with the contents of [`marker`].

use std::path::Path;

use raftlog_model::event::Unobserved;
use raftlog_store::Barrier;
use raftlog_store::target::placeholder;
use raftlog_vfs::{FileKind, Fs};

use crate::change::files::{failed, is_dir, kind_of};
use crate::change::inventory::{FileDigest, Progress, digest_of_file};
use crate::change::spot::Spot;
use crate::change::{Change, Error, Log, Node};

/// A path that gets a barrier while the files of the node are swapped.
pub(super) struct BarrierPlace {
    pub spot: Spot,
    /// Whether the path gets a directory rather than a marker.
    pub is_dir: bool,
}

/// The barriers for the new log and for each present log, in this order.
pub(super) fn barrier_places(node: &Node, change: &Change) -> Vec<BarrierPlace> {
    let logs = change.new_log.iter().chain(&node.logs);
    let mut places: Vec<BarrierPlace> = Vec::new();
    for place in logs.flat_map(|log| places_for_log(node, log)) {
        // A file may become a directory, or the reverse. The outer barrier then serves for both logs.
        if !places.iter().any(|other| place.spot.real.starts_with(&other.spot.real)) {
            places.retain(|other| !other.spot.real.starts_with(&place.spot.real));
            places.push(place);
        }
    }
    places
}

/// The barriers that keep a program from opening `log`.
fn places_for_log(node: &Node, log: &Log) -> Vec<BarrierPlace> {
    let place = |path: &Path, is_dir| BarrierPlace { spot: node.locate(path, true), is_dir };
    match log.format.barrier() {
        Some(Barrier::Marker(name)) => vec![place(&log.path.join(name), false)],
        Some(Barrier::Directory(name)) => vec![place(&log.path.join(name), true)],
        // A program may keep each group in a file of its own.
        _ if let Some(found) = node.description()
            && found.store == log.path
            && found.format == log.format
            && is_dir(node.fs(), &log.path) =>
        {
            found.files.iter().map(|file| place(&file.path, false)).collect()
        }
        _ => vec![place(&log.path, false)],
    }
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

/// Whether the barrier at `path` is in place.
pub(super) fn is_barrier(fs: &dyn Fs, path: &Path) -> Result<bool, Error> {
    match kind_of(fs, path)? {
        Some(FileKind::Dir) => Ok(fs.list(path).map_err(failed("list", path))?.is_empty()),
        Some(FileKind::File) => is_marker(fs, path),
        _ => Ok(false),
    }
}

pub(super) fn is_marker(fs: &dyn Fs, file: &Path) -> Result<bool, Error> {
    let marker = FileDigest::of_marker();
    Ok(fs.metadata(file).map_err(failed("access", file))?.size_bytes == marker.size_bytes
        && digest_of_file(fs, file, &mut Progress::copying(0, &mut Unobserved)?)? == marker)
}
