//! Gives the copy of a running node the symbolic links of the node.
//!
//! The listing follows each link that may lead to a log, so it can have a file under two paths. A copy that
//! showed both as files would have two logs.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use raftlog_fastlog::paths::relative;
use raftlog_vfs::{FileKind, Fs, Metadata, parent_of};

use crate::live::listing::{Listing, Role};

pub(super) struct ShownLink {
    pub path: PathBuf,
    pub metadata: Metadata,
    pub target: PathBuf,
}

struct ListedLink<'l> {
    path: &'l Path,
    metadata: Metadata,
    /// What it leads to, without links.
    real: PathBuf,
    is_followed: bool,
}

#[derive(Default)]
pub(super) struct Links {
    /// The links that lead to another path of the copy.
    pub shown: Vec<ShownLink>,
    /// For each followed link, the path at which the copy has what it leads to.
    destinations: BTreeMap<PathBuf, PathBuf>,
}

impl Links {
    /// The links of `listing` that are below `root`.
    pub fn below(fs: &dyn Fs, root: &Path, listing: &Listing) -> Links {
        let mut links = Links::default();
        let Ok(real_root) = fs.canonicalize(root) else { return links };
        let listed = listed_links(fs, root, listing);
        // The real paths that the copy includes, each with its path in the copy.
        let mut included = vec![(real_root.clone(), root.to_owned())];
        for link in outer_first(&listed, &real_root) {
            let path = links.path_in_copy(link.path);
            let destination = included.iter().find_map(|(top, in_copy)| {
                Some(PathBuf::from_iter(in_copy.iter().chain(link.real.strip_prefix(top).ok()?)))
            });
            let destination = destination.unwrap_or_else(|| path.clone());
            if link.is_followed {
                links.destinations.insert(link.path.to_owned(), destination.clone());
                included.push((link.real.clone(), destination.clone()));
            }
            if destination != path {
                let target = link_target(parent_of(&path), &destination);
                links.shown.push(ShownLink { path, metadata: link.metadata, target });
            }
        }
        links
    }

    /// The path at which the copy shows what was listed at `path`.
    pub fn path_in_copy(&self, path: &Path) -> PathBuf {
        let behind_link = path.ancestors().find_map(|link| {
            let rest = path.strip_prefix(link).ok()?;
            Some(self.destinations.get(link)?.iter().chain(rest).collect())
        });
        behind_link.unwrap_or_else(|| path.to_owned())
    }
}

/// The links below `root` that are not broken. A link comes before those behind it.
fn listed_links<'l>(fs: &dyn Fs, root: &Path, listing: &'l Listing) -> Vec<ListedLink<'l>> {
    let mut links = Vec::new();
    for (path, (role, _)) in listing {
        if path.starts_with(root)
            && path != root
            && let Ok(metadata) = fs.symlink_metadata(path)
            && metadata.kind == FileKind::Link
            && let Ok(real) = fs.canonicalize(path)
        {
            links.push(ListedLink { path, metadata, real, is_followed: *role != Role::Other });
        }
    }
    links
}

/// Puts a link that leads into a directory outside the root after the link that brings this directory into
/// the copy.
fn outer_first<'s, 'l>(links: &'s [ListedLink<'l>], real_root: &Path) -> Vec<&'s ListedLink<'l>> {
    let (followed, unfollowed): (Vec<_>, Vec<_>) = links.iter().partition(|it| it.is_followed);
    let (mut outer, mut inner) = (Vec::new(), Vec::<&ListedLink<'_>>::new());
    for link in &followed {
        let leads_into_other = !link.real.starts_with(real_root)
            && followed.iter().any(|other| parent_of(&link.real).starts_with(&other.real));
        if leads_into_other || inner.iter().any(|other| link.path.starts_with(other.path)) {
            inner.push(link);
        } else {
            outer.push(*link);
        }
    }
    [outer, inner, unfollowed].concat()
}

/// The target of a link in the directory `from` that leads to `to`. Both are relative to the same
/// directory.
pub(crate) fn link_target(from: &Path, to: &Path) -> PathBuf {
    let way = relative(from, to);
    if way.as_os_str().is_empty() { PathBuf::from(".") } else { way }
}
