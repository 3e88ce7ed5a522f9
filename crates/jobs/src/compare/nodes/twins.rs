//! Finds nodes whose stores have the same bytes: one may be a copy of the other.

use std::path::{Path, PathBuf};

use crate::compare::nodes::Subject;
use crate::compare::summary::{Likeness, Traits};
use crate::store::{Format, Opened, StoreFile};
use crate::vfs::{FileKind, Fs, OpenMode, have_same_bytes};

/// For each node, the position of an earlier one whose store has the same bytes, and whether one
/// [must be a copy](is_clone) of the other.
pub(super) fn twins(fs: &dyn Fs, nodes: &[Option<Subject<'_>>]) -> Vec<Option<(usize, bool)>> {
    let has_summary = nodes.iter().any(|node| matches!(node, Some(Subject::Summary(_))));
    let likeness = |node: &Option<Subject<'_>>| match node.filter(|_| has_summary)? {
        Subject::Opened(it) => {
            Some((Traits::of(it.store.as_ref()), Likeness::of(fs, &it.description)))
        }
        Subject::Summary(it) => {
            it.read.as_ref().ok().map(|read| (read.traits, read.likeness.clone()))
        }
    };
    let nodes: Vec<_> = nodes.iter().map(|node| (*node, likeness(node))).collect();
    type Node<'n> = (Option<Subject<'n>>, Option<(Traits, Likeness)>);
    let twin = |this: &Node<'_>, other: &Node<'_>| match (this, other) {
        ((Some(Subject::Opened(a)), _), (Some(Subject::Opened(b)), _)) => {
            are_equal_stores(fs, b, a).then(|| is_clone(fs, a, b))
        }
        ((_, Some((traits, a))), (_, Some((_, b)))) if a.log.is_some() && a.log == b.log => Some(
            traits.format == Format::RaftWal || traits.is_in_use && a.directory.is_some() && a == b,
        ),
        _ => None,
    };
    let earlier_twin = |(position, this)| {
        nodes
            .iter()
            .take(position)
            .enumerate()
            .find_map(|(at, other)| Some((at, twin(this, other)?)))
    };
    nodes.iter().enumerate().map(earlier_twin).collect()
}

/// Whether one of two stores with the same bytes must be a copy of the other.
///
/// raft-wal records file creation times, so the logs of two real nodes always differ, and identical
/// logs must be copies. In other formats, two real nodes can have identical logs as long as no
/// server has written to them, because raftlog writes the same bytes for equal logs. In these
/// formats, identical logs count as copies only if a server has written to them and the two data
/// directories are identical too.
fn is_clone(fs: &dyn Fs, a: &Opened, b: &Opened) -> bool {
    let dirs = a.description.data_dir.as_ref().zip(b.description.data_dir.as_ref());
    let depth = 0;
    a.description.format == Format::RaftWal
        || a.store.is_in_use() && dirs.is_some_and(|(a, b)| have_same_files(fs, a, b, depth))
}

fn are_equal_stores(fs: &dyn Fs, a: &Opened, b: &Opened) -> bool {
    let (a, b) = (&a.description, &b.description);
    let is_same = |(a, b): (&StoreFile, &StoreFile)| {
        a.size_bytes == b.size_bytes && have_same_contents(fs, &a.path, &b.path)
    };
    a.format == b.format
        && a.files.len() == b.files.len()
        && a.files.iter().zip(&b.files).all(is_same)
}

/// Whether two directories hold the same files. `depth` counts the levels below the data
/// directories.
fn have_same_files(fs: &dyn Fs, a: &Path, b: &Path, depth: usize) -> bool {
    const DEPTH_MAX: usize = 8;
    let (Ok(in_a), Ok(in_b)) = (fs.list(a), fs.list(b)) else { return false };
    let is_same = |(a, b): (&PathBuf, &PathBuf)| {
        let found = (fs.symlink_metadata(a), fs.symlink_metadata(b));
        let (Ok(found_a), Ok(found_b)) = found else { return false };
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
