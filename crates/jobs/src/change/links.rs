//! Finds what a change does behind the symbolic links that lead out of a node. `cp -a` copies such a link, so
//! a change to the copy replaces the files of the original, and nothing in them shows whose they are.

use std::path::{Path, PathBuf};

use raftlog_store::journal::{Recorded, Status, resolved};
use raftlog_store::servers::may_be_application;
use raftlog_vfs::{FileKind, parent_of};

use crate::change::files::text;
use crate::change::{Change, Changed, Node};

/// In a node with more names, every path outside it counts as linked.
const NAMES_MAX: usize = 100_000;

impl Node {
    /// The real path of the directory that the operator would copy.
    fn top(&self) -> PathBuf {
        if let Some(found) = self.description()
            && found.path != found.store
            && found.data_dir.iter().all(|dir| dir.starts_with(&found.path))
        {
            return self.resolved(&found.path);
        }
        self.home.clone()
    }

    /// The real paths of those `paths` that lie outside the node, behind one of its links.
    pub(super) fn behind_links(&self, paths: &[impl AsRef<Path>]) -> Vec<String> {
        let fs = self.fs();
        let top = self.top();
        let mut outside = Vec::from_iter(paths.iter().map(|path| resolved(fs, path.as_ref())));
        outside.retain(|path| !path.starts_with(&top));
        if !outside.is_empty()
            && let Ok(names) = fs.walk_node(&top, NAMES_MAX)
        {
            // A change may have removed what a link leads to.
            let target_of =
                |link: &Path| Some(resolved(fs, &parent_of(link).join(fs.read_link(link).ok()?)));
            let links = names.iter().filter(|(_, found)| found.kind == FileKind::Link);
            let targets = Vec::from_iter(links.filter_map(|(link, _)| target_of(link)));
            outside.retain(|path| targets.iter().any(|target| path.starts_with(target)));
        }
        outside.iter().map(text).collect()
    }

    /// The paths behind links that `change` may touch only with consent, because this node may be a copy.
    pub(crate) fn shared_paths_of(&self, change: &Change) -> Vec<String> {
        let Some(own) = &change.own_outside else { return Vec::new() };
        let own = Vec::from_iter(own.iter().map(|path| self.resolved(path)));
        let mut shared = self.behind_links(&Changed::planned(change).paths);
        shared.retain(|path| !own.iter().any(|own| Path::new(path).starts_with(own)));
        shared
    }

    /// Fills in [`Changed::behind_links`].
    pub(crate) fn name_linked_paths(&self, mut changed: Changed) -> Changed {
        changed.behind_links = self.behind_links(&changed.paths);
        changed
    }

    /// Whether the old files of `change` would be the last copy of the original's data, if this node were a
    /// copy and were deleted. That is so if data behind a link was given up, or has moved into the node.
    pub(super) fn may_keep_original(&self, change: &Recorded) -> bool {
        let top = self.top();
        let paths = Node::paths_changed_by(change);
        let has_moved_in =
            change.journal.is_conversion() && paths.iter().any(|path| path.starts_with(&top));
        // A link to a second disk is the usual layout of a server, so a server gets only a warning.
        let is_application = self
            .description()
            .is_some_and(|found| may_be_application(found.format, found.server()));
        is_application
            && change.status == Status::Applied
            && (change.journal.loses_entries || has_moved_in)
            && !self.behind_links(&paths).is_empty()
    }
}
