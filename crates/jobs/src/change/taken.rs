//! Lists what a change takes from the disks that the links of a node lead to.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use raftlog_model::event::Observer;
use raftlog_vfs::{FileKind, Fs};

use crate::change::files::{kind_of, moved, total_bytes, tree};
use crate::change::inventory::{Progress, digest_of_file};
use crate::change::plan::{Content, Plan, targets_of};
use crate::change::{Change, Error, Node};

/// A file or link that a change removes or replaces.
pub(crate) struct Taken {
    /// Its real path.
    pub path: PathBuf,
    /// Whether an action names it. Otherwise it only lies in a directory that an action names.
    pub is_named: bool,
    /// The file whose copy takes its place.
    successor: Option<PathBuf>,
}

impl Node {
    /// What `change` removes or replaces outside the real path `node_top`. Its new files must exist.
    pub(crate) fn taken_outside(
        &self,
        node_top: &Path,
        change: &Change,
    ) -> Result<Vec<Taken>, Error> {
        let targets = change.actions.iter().flat_map(targets_of);
        let named: BTreeSet<PathBuf> = targets
            .flat_map(|path| [self.locate(path, true).real, self.locate(path, false).real])
            .collect();
        let mut taken = Vec::new();
        for item in Plan::of(self, change)?.items {
            let top = &item.spot.real;
            if top.starts_with(node_top) {
                continue;
            }
            for (path, kind) in tree(self.fs(), top)? {
                let successor = match (&item.new, kind) {
                    (_, FileKind::Dir | FileKind::Other) => continue,
                    (Some(Content::Copy(new)), FileKind::File) => Some(moved(&path, top, new)),
                    _ => None,
                };
                taken.push(Taken { is_named: named.contains(&path), path, successor });
            }
        }
        Ok(taken)
    }
}

impl Taken {
    /// Whether its path has the same contents after the change.
    pub fn is_kept(&self, fs: &dyn Fs, observer: &mut dyn Observer) -> Result<bool, Error> {
        let Some(successor) = &self.successor else { return Ok(false) };
        if kind_of(fs, successor)? != Some(FileKind::File) {
            return Ok(false);
        }
        let mut progress =
            Progress::comparing(total_bytes(fs, &[&*self.path, successor]), observer)?;
        let is_same = digest_of_file(fs, &self.path, &mut progress)?
            == digest_of_file(fs, successor, &mut progress)?;
        progress.finish()?;
        Ok(is_same)
    }
}
