//! Decides what becomes of the links, sockets, pipes and devices of a source, in whichever directory
//! they are.
//!
//! A link that stays inside the source is stored. A socket, a pipe or a device holds no data, so a note
//! says that it is left out. Any other link may lead to data, so a warning says that.
//!
//! The links to the log and to the server's state are followed instead, so that the archive has those
//! files where the server opens them. If such a link stays inside the source, it is *reversed*: the
//! archive has the files at the path of the link, and a link to them at their real path.

use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::path::{Path, PathBuf};

use raftlog_model::{Code, Finding, Findings, Severity};
use raftlog_store::node_files::NodeFiles;
use raftlog_store::place_of;
use raftlog_store::servers::owner_of_directory;
use raftlog_vfs::{FileKind, Fs, Metadata, parent_of};

use crate::archive::member_place;
use crate::backup::codec::compare_names;
use crate::backup::file_list::{FileList, is_followed};
use crate::backup::links::{Link, reached_below, target_inside};
use crate::backup::manifest::{Manifest, NotPacked};
use crate::backup::names::member_name;
use crate::live::link_target;

/// What a backup stores and records of its special files.
#[derive(Debug, Default)]
pub(super) struct SpecialFiles {
    /// Sorted by name.
    pub links: Vec<Link>,
    /// The names of those links that are packed under a substitute, with their own paths.
    pub renamed: Vec<(String, PathBuf)>,
    pub not_packed: Vec<NotPacked>,
    pub findings: Findings,
}

/// A source as it is on the disk. The copies of a backup do not show all of its links.
#[derive(Clone, Copy)]
pub(super) struct OnDisk<'d> {
    pub fs: &'d dyn Fs,
    pub root: &'d Path,
    /// The path of the log, below `root`.
    pub log: &'d Path,
    /// The files of each log.
    pub nodes: &'d [NodeFiles],
}

impl OnDisk<'_> {
    /// The links that a live copy shows as files or directories, although the backup does not follow them.
    /// A live copy follows every link that might lead to a log.
    pub fn links_followed_only_by_live_copy(self, list: &FileList) -> BTreeSet<PathBuf> {
        let is_unfollowed = |path: &&PathBuf| {
            path.starts_with(self.root)
                && self.fs.read_link(path).is_ok()
                && !self.log.starts_with(path)
                && !is_followed(self.fs, self.root, self.nodes, path)
        };
        let listed = list.directories.iter().chain(&list.files);
        listed.map(|file| &file.path).filter(is_unfollowed).cloned().collect()
    }

    /// The paths of `list` to which a followed link leads, each with that link. If they were packed too, a
    /// restored node would have a second log.
    pub fn packed_through_links(self, list: &FileList) -> BTreeMap<PathBuf, PathBuf> {
        let listed = || list.directories.iter().chain(&list.files).map(|file| &*file.path);
        let with_real_path =
            |path: &Path| Some((path.to_owned(), self.fs.canonicalize(path).ok()?));
        let links = listed().filter(|path| self.fs.read_link(path).is_ok());
        let followed: Vec<(PathBuf, PathBuf)> = links.filter_map(with_real_path).collect();
        let mut tops = Vec::from_iter(with_real_path(self.root));
        let is_dir =
            |path: &Path| self.fs.metadata(path).is_ok_and(|found| found.kind == FileKind::Dir);
        tops.extend(followed.iter().filter(|(link, _)| is_dir(link)).cloned());
        let mut reached = BTreeMap::new();
        for (link, real) in &followed {
            // What a link leads to may itself be listed behind another link.
            for (top, real_top) in &tops {
                let Ok(below) = real.strip_prefix(real_top) else { continue };
                let own = PathBuf::from_iter(top.iter().chain(below));
                let must_stay = self.nodes.iter().any(|node| node.follows_link(&own))
                    || followed.iter().any(|(link, _)| link.starts_with(&own));
                if !must_stay && listed().any(|path| path == own) {
                    reached.insert(own, link.clone());
                }
            }
        }
        reached
    }

    /// Decides for each special file in `paths` whether it is stored or left out. `list` has the packed
    /// files and directories, and `reversed` is the result of [`OnDisk::packed_through_links`].
    pub fn special_files(
        self,
        paths: BTreeSet<PathBuf>,
        reversed: &BTreeMap<PathBuf, PathBuf>,
        list: &FileList,
    ) -> SpecialFiles {
        let mut special = SpecialFiles::default();
        let directories: HashSet<&Path> = list.directories.iter().map(|dir| &*dir.path).collect();
        let files = list.files.iter().map(|file| &*file.path);
        let packed: HashSet<&Path> = files.chain(directories.iter().copied()).collect();
        let tasks = owner_of_directory(self.fs, self.root).map(|server| server.files.task_folders);
        for path in &paths {
            let below = path.strip_prefix(self.root).unwrap_or(path);
            let is_in_archive = path.parent().is_some_and(|dir| directories.contains(dir));
            if !is_in_archive {
                continue;
            }
            // A running program may have removed it since it was listed.
            let Ok(found) = self.fs.symlink_metadata(path) else { continue };
            if let Some(link) = reversed.get(path) {
                special.store_reversed(self, path, below, link, &found);
                continue;
            }
            if found.kind == FileKind::Other {
                special.leave_out(path, below, NotPacked::OTHER);
                continue;
            }
            let written = self.fs.read_link(path).unwrap_or_default();
            // `--exclude` may have left out what the link leads to.
            let leads_into_archive = |target: &PathBuf| {
                let end = self.root.join(reached_below(below, target));
                packed.contains(&*end)
                    || end.ancestors().any(|above| paths.contains(above))
                    || self.fs.metadata(path).is_err()
            };
            let target = self.stored_target(below, &written).filter(leads_into_archive);
            let Some(target) = target else {
                // A task can create any link, and must not be able to make a backup warn.
                let is_of_task =
                    tasks.unwrap_or_default().iter().any(|folder| below.starts_with(folder));
                let kind = if is_of_task { NotPacked::TASK_LINK } else { NotPacked::LINK };
                special.leave_out(path, below, kind);
                continue;
            };
            special.note_unusual_target(self.fs, path, &written, &target);
            special.store(self, below, target, &found);
        }
        special.links.sort_by(|one, other| compare_names(&one.name, &other.name));
        for path in &list.placeholders {
            let below = path.strip_prefix(self.root).unwrap_or(path);
            special.not_packed.push(line(below, NotPacked::PLACEHOLDER));
        }
        special
    }

    /// The target to store for the link at `below`. `None` if the link is left out.
    fn stored_target(self, below: &Path, written: &Path) -> Option<PathBuf> {
        let path = self.root.join(below);
        // The backup follows the links to the server's state. If that has failed, the state is missing.
        let lacks_state = self.nodes.iter().any(|node| {
            node.follows_link(&path) || (node.is_needed(&path) && self.fs.metadata(&path).is_err())
        });
        if lacks_state || written.as_os_str().is_empty() {
            return None;
        }
        target_inside(self.fs, self.root, below, written)
    }
}

impl SpecialFiles {
    fn store(&mut self, source: OnDisk<'_>, below: &Path, target: PathBuf, found: &Metadata) {
        let member = member_name(source.fs, source.root, below);
        self.renamed.extend(member.own_path.map(|own| (member.name.clone(), own)));
        self.links.push(Link {
            name: member.name,
            below: below.to_owned(),
            target,
            owner: found.owner,
        });
    }

    /// Stores `path` as a link to `link`, under whose name its contents are packed.
    fn store_reversed(
        &mut self,
        source: OnDisk<'_>,
        path: &Path,
        below: &Path,
        link: &Path,
        found: &Metadata,
    ) {
        let target = link_target(parent_of(path), link);
        let text = format!(
            "this path is stored as a symbolic link to {target:?}, because the server opens it \
             under that name"
        );
        self.note(path, text);
        self.store(source, below, target, found);
    }

    /// Adds a note if the stored `target` of a link does not exist, or differs from the `written` target.
    fn note_unusual_target(&mut self, fs: &dyn Fs, path: &Path, written: &Path, target: &Path) {
        if fs.metadata(path).is_err() {
            self.note(
                path,
                format!("this symbolic link is stored, but its target {target:?} does not exist"),
            );
        } else if target != written {
            self.note(
                path,
                format!("this symbolic link is stored with the relative target {target:?}"),
            );
        }
    }

    fn note(&mut self, path: &Path, found: String) {
        let note = Finding::note(Code::STRAY_FILES, found).at(place_of(path));
        self.findings.push(note.as_severity(Severity::Info));
    }

    fn leave_out(&mut self, path: &Path, below: &Path, kind: &str) {
        self.findings.extend(left_out(kind).map(|finding| finding.at(place_of(path))));
        self.not_packed.push(line(below, kind));
    }
}

fn line(below: &Path, kind: &str) -> NotPacked {
    let escaped = || below.as_os_str().as_encoded_bytes().escape_ascii().to_string();
    NotPacked { path: below.to_str().map_or_else(escaped, str::to_owned), kind: kind.to_owned() }
}

/// The finding about a path of this [`NotPacked::kind`]. `None` for a placeholder, which is restored.
fn left_out(kind: &str) -> Option<Finding> {
    const LINK: &str = "this symbolic link is not in the archive, because its target is outside the \
        source, excluded or missing";
    let (found, severity) = match kind {
        NotPacked::PLACEHOLDER => return None,
        NotPacked::LINK => (LINK, Severity::Warning),
        NotPacked::TASK_LINK => (LINK, Severity::Info),
        _ => ("this socket, pipe or device is not in the archive", Severity::Info),
    };
    Some(Finding::note(Code::STRAY_FILES, found).as_severity(severity))
}

impl Manifest {
    /// The paths of the sockets, pipes and devices that the source had.
    #[doc(hidden)]
    pub fn skipped_special_files(&self) -> impl Iterator<Item = &str> {
        let skipped = self.not_packed.iter().filter(|line| line.kind == NotPacked::OTHER);
        skipped.map(|line| line.path.as_str())
    }
}

/// The findings about what the `archive` with this `manifest` has left out.
pub(super) fn recorded(archive: &Path, manifest: &Manifest) -> Vec<Finding> {
    let finding =
        |line: &NotPacked| Some(left_out(&line.kind)?.at(member_place(archive, &line.path, 0)));
    manifest.not_packed.iter().filter_map(finding).collect()
}
