//! Lists what a backup packs: every regular file and directory of its source.

use std::cmp::Ordering;
use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::io;
use std::path::{Path, PathBuf};

use raftlog_model::IoError;
use raftlog_store::journal::resolved;
use raftlog_store::node_files::{NodeFiles, Role, is_reserved};
use raftlog_store::open::live::Habits;
use raftlog_store::target::{CHANGES_FOLDER, wal_placeholder};
use raftlog_vfs::{FileKind, Fs, Metadata, is_file_system_folder, parent_of};

use crate::backup::codec::compare_names;
use crate::backup::manifest::NAMES_MAX;
use crate::backup::names::{MemberName, member_name};
use crate::backup::{Error, io_error, own_paths};

/// A file or directory of the source.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct ListedFile {
    pub path: PathBuf,
    /// The member name in the archive.
    pub name: String,
    /// The path below the source, if `name` ends with a substitute.
    pub own_path: Option<PathBuf>,
    pub metadata: Metadata,
}

/// Everything in a source. If the source is listed twice and nothing changed in the meantime, the
/// two lists are equal.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct FileList {
    /// Directories, parents before children; empty for a single file.
    pub directories: Vec<ListedFile>,
    /// Regular files.
    pub files: Vec<ListedFile>,
    /// Links, sockets, pipes and devices. See [`special_files`](super::special_files).
    pub others: BTreeSet<PathBuf>,
    /// The placeholders beside raft-wal. The manifest lists them, and `restore` creates them again.
    pub placeholders: Vec<PathBuf>,
    /// The folders with the files that changes have replaced. They are not packed either.
    pub change_folders: Vec<PathBuf>,
    /// Folders such as `.zfs`, which are neither entered nor packed.
    pub file_system_folders: Vec<PathBuf>,
}

impl FileList {
    /// Lists `root` and everything below it, including mounted file systems. `log` is the path of
    /// the log. Symbolic links on that path are followed, and so are those to the other files of
    /// `nodes`, so that the list holds what the server would open. Other links are not followed.
    pub fn of(
        fs: &dyn Fs,
        root: &Path,
        log: &Path,
        nodes: &[NodeFiles],
    ) -> Result<FileList, Error> {
        let metadata = fs.symlink_metadata(root).map_err(io_error("access", root))?;
        let mut list = FileList::default();
        if metadata.kind == FileKind::File {
            let name =
                member_name(fs, parent_of(root), root.file_name().unwrap_or_default().as_ref());
            list.add(root.to_owned(), name, metadata);
            return Ok(list);
        }
        list.add(root.to_owned(), name_below(fs, root, root), metadata);
        // `walk` enters neither links nor mounted file systems, so each of them is walked
        // separately.
        // `identity.0` is the number of the device that a file is on.
        let mut unwalked = vec![(root.to_owned(), metadata.identity.0)];
        while let Some((top, device)) = unwalked.pop() {
            let names = fs.walk_node(&top, NAMES_MAX);
            let names =
                names.map_err(|error| IoError::new("list", unreadable_below(fs, &top), error))?;
            for (path, mut metadata) in names {
                if path.ends_with(CHANGES_FOLDER) {
                    list.change_folders.push(path);
                    continue;
                }
                if is_file_system_folder(fs, &path) {
                    list.file_system_folders.push(path);
                    continue;
                }
                if wal_placeholder::is_at(fs, &path) {
                    list.placeholders.push(path);
                    continue;
                }
                let is_link = metadata.kind == FileKind::Link;
                if is_link && let Some(target) = follow(fs, root, log, nodes, &path)? {
                    metadata = target;
                }
                let is_mounted = metadata.identity.0 != device;
                if metadata.kind == FileKind::Dir && (is_link || is_mounted) {
                    unwalked.push((path.clone(), metadata.identity.0));
                }
                let name = name_below(fs, root, &path);
                list.add(path, name, metadata);
            }
        }
        list.sort(root)?;
        Ok(list)
    }

    /// Lists these paths as links, in place of the files and directories that they lead to.
    pub fn keep_as_links(&mut self, links: &BTreeSet<PathBuf>) {
        let is_behind_link = |path: &Path| path.ancestors().any(|above| links.contains(above));
        self.directories.retain(|dir| !is_behind_link(&dir.path));
        self.files.retain(|file| !is_behind_link(&file.path));
        self.placeholders.retain(|path| !is_behind_link(path));
        self.others.extend(links.iter().cloned());
    }

    /// The files and directories that are packed under a substitute for their name.
    pub fn renamed(&self) -> impl Iterator<Item = &ListedFile> {
        self.directories.iter().chain(&self.files).filter(|file| file.own_path.is_some())
    }

    /// The original paths of the renamed files and directories, as the manifest records them.
    pub fn original_paths(&self) -> BTreeMap<String, String> {
        let line = |file: &ListedFile| {
            Some((file.name.clone(), own_paths::encode(file.own_path.as_deref()?)))
        };
        self.renamed().filter_map(line).collect()
    }

    /// Total size of all files.
    pub fn bytes(&self) -> u64 {
        self.files.iter().map(|file| file.metadata.size_bytes).sum()
    }

    /// Adds the files that FastLog has moved out of the log directory `log` into its own archive
    /// directory. The backup stores them under `archive/` in the log directory.
    pub fn add_fastlog_archive(
        &mut self,
        fs: &dyn Fs,
        root: &Path,
        log: &Path,
        archived: &[&Path],
    ) -> Result<(), Error> {
        let packed: HashSet<(u64, u64)> =
            self.files.iter().map(|file| file.metadata.identity).collect();
        for file in archived {
            let found = fs.metadata(file).map_err(io_error("access", file))?;
            if packed.contains(&found.identity) {
                continue;
            }
            // The file, its parent directory, and FastLog's archive directory.
            let paths: Vec<&Path> = file.ancestors().take(3).collect();
            let archive = paths.last().copied().unwrap_or(file);
            for path in paths {
                let below = path.strip_prefix(archive).unwrap_or(path);
                let member = name_below(fs, root, &log.join("archive").join(below));
                if self.directories.iter().all(|known| known.name != member.name) {
                    let metadata = fs.metadata(path).map_err(io_error("access", path))?;
                    self.add(path.to_owned(), member, metadata);
                }
            }
        }
        self.sort(root)
    }

    fn add(&mut self, path: PathBuf, member: MemberName, metadata: Metadata) {
        let list = match metadata.kind {
            FileKind::File => &mut self.files,
            FileKind::Dir => &mut self.directories,
            FileKind::Link | FileKind::Other => {
                self.others.insert(path);
                return;
            }
        };
        list.push(ListedFile { path, name: member.name, own_path: member.own_path, metadata });
    }

    /// Sorts directories and files by name, and fails if there are too many.
    fn sort(&mut self, root: &Path) -> Result<(), Error> {
        for list in [&mut self.directories, &mut self.files] {
            list.sort_by(|a, b| compare_names(&a.name, &b.name));
        }
        let names = self.directories.len() + self.files.len();
        if names <= NAMES_MAX {
            return Ok(());
        }
        Err(Error::TooLarge {
            path: root.to_owned(),
            what: "the number of names",
            value: names as u64,
            limit: NAMES_MAX as u64,
        })
    }

    /// The first difference from `later`: the path and a one-line description of the change.
    pub fn difference(&self, later: &FileList) -> Option<(PathBuf, String)> {
        // The times of directories are ignored, because an excluded file may change them.
        let timeless = |list: &FileList| -> Vec<ListedFile> {
            let mut directories = list.directories.clone();
            for dir in &mut directories {
                dir.metadata.modified_unix_ns = 0;
            }
            directories
        };
        difference(&timeless(self), &timeless(later))
            .or_else(|| difference(&self.files, &later.files))
    }
}

/// The metadata of the target of `link`, or `None` if the backup lists the link as a link.
fn follow(
    fs: &dyn Fs,
    root: &Path,
    log: &Path,
    nodes: &[NodeFiles],
    link: &Path,
) -> Result<Option<Metadata>, Error> {
    if log.starts_with(link) {
        return match fs.metadata(link) {
            Ok(target) => Ok(Some(target)),
            // The log is lost. The backup continues, because the other files may be all that is left.
            Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
            Err(error) => Err(IoError::new("follow", link, error).into()),
        };
    }
    if is_followed(fs, root, nodes, link) {
        // A link without a target is later reported as not packed.
        return Ok(fs.metadata(link).ok());
    }
    Ok(None)
}

/// Whether a backup of `root`, live or not, packs what `link` leads to. `nodes` has the files of each log.
pub(super) fn is_followed(fs: &dyn Fs, root: &Path, nodes: &[NodeFiles], link: &Path) -> bool {
    if nodes.iter().any(|node| node.follows_link(link)) {
        return !leads_back(fs, link);
    }
    nodes.iter().any(|node| node.is_near_log(link))
        && is_database(fs, link)
        && !is_second_name(fs, root, nodes, link)
}

/// Whether `path` is a file of a known database. An application chooses the name of its state machine,
/// so only the format identifies that file.
pub(super) fn is_database(fs: &dyn Fs, path: &Path) -> bool {
    fs.metadata(path).is_ok_and(|found| found.kind == FileKind::File)
        && Habits::of(fs, path).is_ok_and(|habits| habits.are_known())
}

/// Whether a backup of `root` reaches the target of `link` in another way too.
fn is_second_name(fs: &dyn Fs, root: &Path, nodes: &[NodeFiles], link: &Path) -> bool {
    let target = resolved(fs, link);
    let own = nodes.iter().flat_map(|node| node.paths(Role::is_raft_state));
    let mut packed =
        own.flat_map(Path::ancestors).filter(|path| path.starts_with(root) && *path != link);
    packed.any(|path| target.starts_with(resolved(fs, path)))
}

/// Whether the link at `path` leads to a directory on the way to it, or to one that contains it.
fn leads_back(fs: &dyn Fs, path: &Path) -> bool {
    let Ok(target) = fs.canonicalize(path) else { return false };
    let above = path.ancestors().skip(1).filter_map(|dir| fs.canonicalize(dir).ok());
    above.into_iter().any(|dir| dir.starts_with(&target))
}

/// The directory at or below `top` that stopped a walk.
fn unreadable_below(fs: &dyn Fs, top: &Path) -> PathBuf {
    let mut waiting = vec![top.to_owned()];
    for _ in 0..NAMES_MAX {
        let Some(dir) = waiting.pop() else { break };
        let Ok(below) = subdirectories(fs, &dir) else { return dir };
        waiting.extend(below.into_iter().filter(|dir| !is_reserved(fs, dir)));
    }
    top.to_owned()
}

fn subdirectories(fs: &dyn Fs, dir: &Path) -> io::Result<Vec<PathBuf>> {
    let mut found = Vec::new();
    for path in fs.list(dir)? {
        if fs.symlink_metadata(&path)?.kind == FileKind::Dir {
            found.push(path);
        }
    }
    Ok(found)
}

/// The first difference between two lists that are sorted by name.
fn difference(before: &[ListedFile], after: &[ListedFile]) -> Option<(PathBuf, String)> {
    let removed = |old: &ListedFile| Some((old.path.clone(), "it was removed".to_owned()));
    let created = |new: &ListedFile| Some((new.path.clone(), "it was created".to_owned()));
    let Some((old, new)) = before.iter().zip(after).find(|(old, new)| old != new) else {
        // One list may be longer.
        return match (before.get(after.len()), after.get(before.len())) {
            (Some(old), _) => removed(old),
            (_, Some(new)) => created(new),
            _ => None,
        };
    };
    match compare_names(&old.name, &new.name) {
        Ordering::Less => removed(old),
        Ordering::Greater => created(new),
        Ordering::Equal => {
            let what = format!("{}, then {}", describe(&old.metadata), describe(&new.metadata));
            Some((old.path.clone(), what))
        }
    }
}

fn describe(metadata: &Metadata) -> String {
    format!(
        "{} bytes, mode {:04o}, owner {}, modified {} ns after 1970",
        metadata.size_bytes, metadata.mode, metadata.owner, metadata.modified_unix_ns
    )
}

fn name_below(fs: &dyn Fs, root: &Path, path: &Path) -> MemberName {
    member_name(fs, root, path.strip_prefix(root).unwrap_or(path))
}
