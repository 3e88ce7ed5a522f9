//! Chooses among the paths that symbolic links give to one log. The server's own path must win, or the log
//! would pass for a copy of itself, and a folder inside the node for the node.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use super::walk::DirectoryContents;
use crate::api::Format;
use crate::journal::resolved;
use crate::servers::{data_dir, usual_format_at};
use raftlog_vfs::{Fs, parent_of};

/// Maximum number of links to stores that are tried behind each other link.
const LINKS_TO_STORES_MAX: usize = 16;

/// A link that leads to a store, or to a directory above one. Neither path has a link in its directory.
pub(super) struct LinkToStore {
    path: PathBuf,
    target: PathBuf,
}

/// The `links` that lead to or above one of the `stores`, which are paths without links.
pub(super) fn links_to_stores(
    fs: &dyn Fs,
    links: &[PathBuf],
    stores: &BTreeSet<PathBuf>,
) -> Vec<LinkToStore> {
    let to_store = |link: &PathBuf| {
        let target = fs.canonicalize(link).ok()?;
        stores.iter().find(|store| store.starts_with(&target))?;
        let path = fs.canonicalize(parent_of(link)).ok()?.join(link.file_name()?);
        Some(LinkToStore { path, target })
    };
    links.iter().filter_map(to_store).take(LINKS_TO_STORES_MAX).collect()
}

/// Whether a server looks for its log at `path`, and `other` is elsewhere in its data directory. A path such
/// as `disk/raft/raft.db` only looks like the log of a node in `disk`.
fn is_preferred(format: Format, path: &Path, other: &Path) -> bool {
    let Some(outer) = data_dir(format, path) else { return false };
    data_dir(format, other).is_none_or(|inner| inner != outer && inner.starts_with(&outer))
}

impl DirectoryContents {
    /// Names each store at or below `target` by its path through `link`, if that is the path of its server.
    /// The server may then pass one of the `further` links too.
    pub(super) fn prefer_paths_through(
        &mut self,
        fs: &dyn Fs,
        link: &Path,
        target: &Path,
        further: &[LinkToStore],
    ) {
        self.prefer_path_through(fs, link, target);
        for second in further {
            if let Ok(below) = second.path.strip_prefix(target) {
                self.prefer_path_through(fs, &link.join(below), &second.target);
            }
        }
    }

    fn prefer_path_through(&mut self, fs: &dyn Fs, link: &Path, target: &Path) {
        let through_link = |path: &Path| {
            let real = fs.canonicalize(path).ok()?;
            Some(PathBuf::from_iter(link.iter().chain(real.strip_prefix(target).ok()?)))
        };
        for store in &mut self.candidates {
            let Some(path) = through_link(&store.path) else { continue };
            if !is_preferred(store.format, &path, &store.path) {
                continue;
            }
            for file in &mut store.files {
                if let Ok(name) = file.path.strip_prefix(&store.path) {
                    file.path = PathBuf::from_iter(path.iter().chain(name));
                }
            }
            store.path = path;
        }
    }

    /// Forgets the expected paths and the unknown files that are only second names of a server's log, even
    /// if that log is missing or damaged.
    pub(super) fn forget_second_names(&mut self, fs: &dyn Fs) {
        let stores = self.candidates.iter().map(|store| &store.path);
        let places = stores.chain(self.expected_logs.iter().map(|log| &log.path));
        let places = Vec::from_iter(places.map(|path| (path.clone(), resolved(fs, path))));
        let is_second_name = |path: &Path| {
            let real = resolved(fs, path);
            let mut names = places.iter().filter(|(_, other_real)| *other_real == real);
            names.any(|(name, _)| is_preferred(usual_format_at(name), name, path))
        };
        self.expected_logs.retain(|log| !is_second_name(&log.path));
        let has_name_of_log = |path: &Path| data_dir(usual_format_at(path), path).is_some();
        self.other_files.retain(|file| !has_name_of_log(&file.path) || !is_second_name(&file.path));
    }
}
