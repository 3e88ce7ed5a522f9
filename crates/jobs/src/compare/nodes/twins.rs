//! Finds nodes whose stores have the same bytes: one may be a copy of the other.

use std::path::{Path, PathBuf};

use raftlog_store::{Format, Recognised, StoreFile, journal};
use raftlog_vfs::{FileKind, Fs, OpenMode, have_same_bytes};

use super::subject::Origin;
use crate::compare::summary::Likeness;

/// An earlier node whose store has the same bytes.
#[derive(Clone, Copy)]
pub(super) struct Twin {
    pub position: usize,
    /// Whether one must be a copy of the other.
    pub is_clone: bool,
}

/// The twin of each node. A node that cannot be read has none.
pub(super) fn twins(fs: &dyn Fs, nodes: &[Option<Origin<'_>>]) -> Vec<Option<Twin>> {
    let has_summary = nodes.iter().any(|node| matches!(node, Some(Origin::Summary(..))));
    let bytes = Vec::from_iter(nodes.iter().map(|node| Some(Bytes::of(fs, (*node)?, has_summary))));
    let twins = nodes.iter().zip(&bytes).enumerate().map(|(own_position, (node, own))| {
        let traits = node.as_ref()?.traits();
        let own = own.as_ref()?;
        let mut earlier = bytes
            .iter()
            .take(own_position)
            .enumerate()
            .filter_map(|(position, other)| Some((position, other.as_ref()?)));
        let (position, other) = earlier.find(|(_, other)| own.has_log_of(fs, other))?;
        // raft-wal records when its files were created, so the logs of two real nodes always differ. In
        // other formats raftlog writes the same bytes for equal logs. Those count as copies only if a
        // server has written to them, and the two data directories are identical too.
        let is_clone =
            traits.format == Format::RaftWal || traits.is_in_use && own.has_directory_of(fs, other);
        Some(Twin { position, is_clone })
    });
    twins.collect()
}

/// The bytes of a node. Files are compared directly, which ends at the first difference. A summary has
/// only digests, so all nodes get them if there is one.
enum Bytes<'s> {
    Files(&'s Recognised),
    Digests(Likeness),
}

impl<'s> Bytes<'s> {
    fn of(fs: &dyn Fs, node: Origin<'s>, needs_digests: bool) -> Bytes<'s> {
        match node {
            Origin::Store(source) if needs_digests => {
                Bytes::Digests(Likeness::of(fs, source.description))
            }
            Origin::Store(source) => Bytes::Files(source.description),
            Origin::Summary(_, read) => Bytes::Digests(read.likeness.clone()),
        }
    }

    fn has_log_of(&self, fs: &dyn Fs, other: &Bytes<'_>) -> bool {
        let is_same = |(a, b): (&StoreFile, &StoreFile)| {
            a.size_bytes == b.size_bytes && have_same_contents(fs, &a.path, &b.path)
        };
        match (self, other) {
            (Bytes::Files(a), Bytes::Files(b)) => {
                a.format == b.format
                    && a.files.len() == b.files.len()
                    && a.files.iter().zip(&b.files).all(is_same)
                    && !were_different(fs, a, b)
            }
            (Bytes::Digests(a), Bytes::Digests(b)) => a.log.is_some() && a.log == b.log,
            _ => false,
        }
    }

    fn has_directory_of(&self, fs: &dyn Fs, other: &Bytes<'_>) -> bool {
        match (self, other) {
            (Bytes::Files(a), Bytes::Files(b)) => {
                let dirs = a.data_dir.as_ref().zip(b.data_dir.as_ref());
                dirs.is_some_and(|(a, b)| have_same_files(fs, a, b, 0))
            }
            (Bytes::Digests(a), Bytes::Digests(b)) => {
                a.directory.is_some() && a.directory == b.directory
            }
            _ => false,
        }
    }
}

/// Whether two equal logs are the results of repairing different logs.
fn were_different(fs: &dyn Fs, a: &Recognised, b: &Recognised) -> bool {
    let before_repair = |node: &Recognised| {
        let last = journal::concerning(fs, &node.store).ok()?.pop()?;
        (last.journal.command == "repair").then_some(last.journal.before)
    };
    before_repair(a).zip(before_repair(b)).is_some_and(|(a, b)| a != b)
}

/// Whether two directories hold the same files. `depth` counts the levels below the data
/// directories.
fn have_same_files(fs: &dyn Fs, a: &Path, b: &Path, depth: usize) -> bool {
    const DEPTH_MAX: usize = 8;
    let [Ok(in_a), Ok(in_b)] = [a, b].map(|dir| fs.list(dir)) else { return false };
    let is_same = |(a, b): (&PathBuf, &PathBuf)| {
        let found = [a, b].map(|path| fs.symlink_metadata(path));
        let [Ok(found_a), Ok(found_b)] = found else { return false };
        a.file_name() == b.file_name()
            && (found_a.kind, found_a.size_bytes) == (found_b.kind, found_b.size_bytes)
            && match found_a.kind {
                FileKind::Dir => have_same_files(fs, a, b, depth + 1),
                FileKind::File => have_same_contents(fs, a, b),
                _ => true,
            }
    };
    depth < DEPTH_MAX && in_a.len() == in_b.len() && in_a.iter().zip(&in_b).all(is_same)
}

fn have_same_contents(fs: &dyn Fs, a: &Path, b: &Path) -> bool {
    let files = [a, b].map(|path| fs.open(path, OpenMode::Read));
    let [Ok(a), Ok(b)] = &files else { return false };
    have_same_bytes(a.as_ref(), b.as_ref()).unwrap_or(false)
}
