//! Works out which file names may survive a power cut, and the resulting directory tree.
//!
//! Creating, removing and renaming files are *name changes*. They are pending until the directory
//! is synced. A power cut may keep some of the pending changes and lose the others.

use std::collections::HashSet;
use std::ffi::OsStr;
use std::os::unix::ffi::OsStrExt;
use std::path::Path;
use std::sync::Arc;

use xxhash_rust::xxh3::{xxh3_128, xxh3_128_with_seed};

use super::disk::{ChangeNo, DirNode, Disk, Ino, NameEvent, Node, ROOT};

/// For each change in [`Disk::name_events`], whether it survives.
#[derive(Clone, Debug, Default, PartialEq, Eq, Hash)]
pub(super) struct KeptNames(Vec<bool>);

impl KeptNames {
    /// Keeps the changes that `keep` accepts, unless an earlier change to the same name was lost.
    pub(super) fn choose(
        events: &[NameEvent],
        mut keep: impl FnMut(&NameEvent) -> bool,
    ) -> KeptNames {
        let mut kept = KeptNames(Vec::with_capacity(events.len()));
        for event in events {
            let survives = keep(event) && kept.can_keep(events, event);
            kept.0.push(survives);
        }
        kept
    }

    /// Keeps all changes before `end`.
    pub(super) fn before(events: &[NameEvent], end: ChangeNo) -> KeptNames {
        KeptNames(events.iter().map(|event| event.change_no < end).collect())
    }

    /// Whether `next` can survive, which requires all earlier changes to its name to survive.
    fn can_keep(&self, events: &[NameEvent], next: &NameEvent) -> bool {
        let mut earlier = events.iter().zip(&self.0);
        !earlier.any(|(event, survives)| !survives && event.changes_same_name(next))
    }

    /// Every set of changes that may survive; `None` if there are more than `limit`.
    pub(super) fn all(events: &[NameEvent], limit: u64) -> Option<Vec<KeptNames>> {
        let mut all = vec![KeptNames::default()];
        for event in events {
            let mut longer = Vec::with_capacity(all.len() * 2);
            for mut kept in all {
                if kept.can_keep(events, event) {
                    let mut with_event = kept.clone();
                    with_event.0.push(true);
                    longer.push(with_event);
                }
                kept.0.push(false);
                longer.push(kept);
            }
            if longer.len() as u64 > limit {
                return None;
            }
            all = longer;
        }
        Some(all)
    }

    /// For each change, whether it survives.
    pub(super) fn flags(&self) -> &[bool] {
        &self.0
    }
}

/// All directories and files that are reachable from the root.
pub(super) struct Tree {
    pub(super) dirs: Vec<(Ino, Arc<Node>)>,
    pub(super) files: Vec<TreeFile>,
    /// A digest of the paths of all directories.
    pub(super) dirs_digest: u128,
    /// A digest of all paths together with their inode numbers.
    pub(super) paths_and_inodes_digest: u128,
}

pub(super) struct TreeFile {
    pub(super) ino: Ino,
    pub(super) path: Arc<Path>,
    /// A digest of the path.
    pub(super) path_digest: u128,
}

impl Tree {
    /// The directory tree of `disk` if the changes in `kept` survive.
    pub(super) fn of(disk: &Disk, kept: &KeptNames) -> Tree {
        let mut tree = Tree {
            dirs: Vec::new(),
            files: Vec::new(),
            dirs_digest: 0,
            paths_and_inodes_digest: 0,
        };
        let mut waiting = vec![(ROOT, Vec::new())];
        let mut seen = HashSet::from([ROOT]);
        while let Some((ino, path)) = waiting.pop() {
            let Ok(dir) = disk.dir(ino) else { continue };
            let mut names = Arc::clone(&dir.durable);
            let events = disk.name_events.iter().zip(kept.flags());
            let parts = events.filter(|(_, survives)| **survives).flat_map(|(it, _)| it.parts());
            for (_, change) in parts.filter(|(dir, _)| *dir == ino) {
                change.apply(Arc::make_mut(&mut names));
            }
            for (name, child) in names.iter() {
                let mut child_path: Vec<u8> = path.clone();
                child_path.push(b'/');
                child_path.extend_from_slice(name.as_bytes());
                let path_digest = xxh3_128(&child_path);
                let name_digest = xxh3_128_with_seed(&child_path, child.0 as u64);
                tree.paths_and_inodes_digest =
                    tree.paths_and_inodes_digest.wrapping_add(name_digest);
                match disk.node(*child) {
                    Ok(Node::File(_)) => {
                        let path = Arc::from(Path::new(OsStr::from_bytes(&child_path)));
                        tree.files.push(TreeFile { ino: *child, path, path_digest });
                    }
                    Ok(Node::Dir(_)) if seen.insert(*child) => {
                        tree.dirs_digest = tree.dirs_digest.wrapping_add(path_digest);
                        waiting.push((*child, child_path));
                    }
                    _ => {}
                }
            }
            let attributes = dir.attributes;
            let synced = DirNode { current: Arc::clone(&names), durable: names, attributes };
            tree.dirs.push((ino, Arc::new(Node::Dir(synced))));
        }
        tree
    }
}
