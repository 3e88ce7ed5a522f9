//! Decides which directory a restore changes. A log in a subdirectory may be the node's, or a copy that the
//! operator has saved there. The manifest tells which.

use std::path::{Path, PathBuf};

use raftlog_store::journal::resolved;
use raftlog_store::node_files::inserted_folder;
use raftlog_vfs::{FileKind, Fs};

use crate::backup::manifest::DATA_NAME;
use crate::backup::{Manifest, Part, Provenance};
use crate::change::Node;

/// Where the files of a backup were when it was made.
#[doc(hidden)]
pub struct Layout {
    /// `None` for a stream, which can be read only once, and for an archive that the restore will refuse.
    recorded: Option<(Provenance, Manifest)>,
}

impl Layout {
    /// Reads only the manifest of `archive`.
    pub fn of(fs: &dyn Fs, archive: &Path) -> Layout {
        let is_file = fs.metadata(archive).is_ok_and(|found| found.kind == FileKind::File);
        let recorded = if is_file { Provenance::with_manifest(fs, archive) } else { None };
        Layout { recorded }
    }

    /// The node to restore, if a search of the path that the operator has `named` has found `node`.
    pub fn target(&self, fs: &dyn Fs, node: Node, named: &Path) -> Node {
        let is_copy = node.refuse_copy(named).is_err() || self.shows_copies(fs, &node, named);
        if is_copy { node.without_copies(named) } else { node }
    }

    /// Whether each log of `node` lies further down than a path of the backup that `named` lacks.
    fn shows_copies(&self, fs: &dyn Fs, node: &Node, named: &Path) -> bool {
        let recorded = self.paths_below(fs, named).unwrap_or_default();
        let is_copy = |path: &Path| {
            let Ok(below) = path.strip_prefix(named) else { return false };
            recorded.iter().any(|original| {
                inserted_folder(original, below).is_some() && is_vacant(fs, &named.join(original))
            })
        };
        match node.description() {
            // With one file for each group, the log has no path of its own in the manifest.
            Some(found) => {
                is_copy(&found.store) || found.files.first().is_some_and(|file| is_copy(&file.path))
            }
            None => node.log_paths().next().is_some() && node.log_paths().all(is_copy),
        }
    }

    /// The paths of the backup, relative to `named`. `None` if nothing shows that it was made there.
    fn paths_below(&self, fs: &dyn Fs, named: &Path) -> Option<Vec<PathBuf>> {
        let (provenance, manifest) = self.recorded.as_ref()?;
        let real = resolved(fs, named);
        let origin = provenance.path.as_ref().map(|path| resolved(fs, Path::new(path)));
        let has_name_of_source = real.ends_with(&manifest.source)
            && is_vacant(fs, &real.join(&manifest.source))
            && Part::of(manifest).is_none();
        let source = match origin.as_ref().and_then(|origin| origin.strip_prefix(&real).ok()) {
            Some(below) => below,
            None if has_name_of_source => Path::new(""),
            None => return None,
        };
        if manifest.directories.is_empty() {
            return Some(vec![source.to_owned()]);
        }
        let directories = manifest.directories.iter().map(|line| &line.path);
        let names = directories.chain(manifest.files.iter().map(|line| &line.path));
        let below = names.filter_map(|name| Path::new(name).strip_prefix(DATA_NAME).ok());
        Some(below.map(|below| source.iter().chain(below).collect()).collect())
    }
}

fn is_vacant(fs: &dyn Fs, path: &Path) -> bool {
    fs.metadata(path).is_err() || fs.list(path).is_ok_and(|names| names.is_empty())
}
