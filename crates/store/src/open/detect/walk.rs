//! Searches a directory and everything below it for stores.
//!
//! 1. Directories are searched level by level. The search does not enter a store.
//! 2. Symbolic links are followed afterwards, so that a store with several paths is found only once
//!    (`second_names` chooses its path).
//! 3. If raftlog can read none of the stores, the search is repeated inside them.

use std::collections::{BTreeSet, VecDeque};
use std::io;
use std::path::{Path, PathBuf};

use super::expected::ExpectedLog;
use super::second_names::links_to_stores;
use crate::api::{Format, StoreError, StoreFile, io_error, leftover};
use crate::formats::{driver_of, fastlog};
use crate::node_files::{LOG_DIRECTORIES, STORE_DIRECTORIES};
use crate::open::reads;
use crate::servers;
use crate::servers::content::{Content, content, is_leftover};
use crate::target::{CHANGES_FOLDER, wal_placeholder};
use raftlog_model::Finding;
use raftlog_vfs::{FileKind, Fs, Metadata, is_file_system_folder};

/// Maximum directory depth of the search.
const DEPTH_MAX: usize = 5;
/// Maximum number of files and directories that are checked.
const NAMES_MAX: usize = 20_000;
/// Linux's errno for a loop of symbolic links.
const ELOOP: i32 = 40;
/// The description of a broken link.
pub(super) const BROKEN_LINK: &str = "a broken link";

/// A store found by the search, which may be the log that the operator wants.
#[derive(Clone, Debug)]
pub(super) struct Candidate {
    pub(super) path: PathBuf,
    pub(super) format: Format,
    /// How the format was recognised, one reason per line.
    pub(super) evidence: Vec<String>,
    pub(super) files: Vec<StoreFile>,
    /// Why the store cannot be read, if detection already found a reason.
    pub(super) unreadable: Option<String>,
}

impl Candidate {
    /// A store that consists of one file.
    pub(super) fn of_file(
        path: &Path,
        size_bytes: u64,
        format: Format,
        evidence: String,
    ) -> Candidate {
        let files = vec![StoreFile { path: path.into(), size_bytes }];
        Candidate { path: path.into(), format, evidence: vec![evidence], files, unreadable: None }
    }

    /// The finding that this store is a stray file.
    pub(super) fn stray_fault(&self, explanation: &str) -> Finding {
        leftover(&self.path, self.files.iter().map(|file| file.size_bytes).sum(), explanation)
    }

    /// Whether both the name and the folders above it are those that a known server uses.
    pub(super) fn is_at_servers_place(&self) -> bool {
        self.has_usual_name() && self.data_dir().is_some()
    }

    /// Whether a known server opens its log under this name.
    pub(super) fn has_usual_name(&self) -> bool {
        servers::has_usual_name(self.format, &self.path)
    }

    /// The data directory of a server that stores its log at this path.
    pub(super) fn data_dir(&self) -> Option<PathBuf> {
        servers::data_dir(self.format, &self.path)
    }

    /// Whether `other` is in the data directory of this log, but at a path where no server looks,
    /// such as `raft.bak/raft.db` or `old/raft/raft.db`.
    pub(super) fn has_unused_copy_in_data_dir(&self, other: &Candidate) -> bool {
        self.data_dir()
            .is_some_and(|root| other.path.starts_with(&root) && other.data_dir() != Some(root))
    }
}

/// A file that is not a store.
pub(super) type OtherFile = StoreFile;

/// The contents of a directory and its subdirectories.
#[derive(Default)]
pub(super) struct DirectoryContents {
    pub(super) candidates: Vec<Candidate>,
    /// Empty files, and files with unknown content.
    pub(super) other_files: Vec<OtherFile>,
    /// Files left behind when raftlog or a server was interrupted, with their sizes.
    pub(super) leftovers: Vec<(PathBuf, u64)>,
    /// Descriptions of everything that is not a store, one line each. Printed if no store is found.
    pub(super) seen: Vec<String>,
    /// Placeholders of redb logs, each with the FastLog to which it points.
    pub(super) placeholders: Vec<(PathBuf, PathBuf)>,
    pub(super) broken_links: Vec<PathBuf>,
    /// The first file or directory that could not be read, and the error.
    pub(super) unreadable_path: Option<(PathBuf, StoreError)>,
    /// Renamed etcd segments, from directories in which every segment was renamed.
    pub(super) renamed_segments: Vec<PathBuf>,
    /// Paths where a server would expect its log, judging by the surrounding files. The log may be
    /// missing.
    pub(super) expected_logs: Vec<ExpectedLog>,
    /// The directories in which raftlog has recorded changes.
    pub(super) changed_dirs: Vec<PathBuf>,
    unfollowed_links: Vec<PathBuf>,
    /// Number of files and directories that were checked.
    names_checked: usize,
    /// Whether the directories of databases that raftlog only recognises are searched too.
    enters_unread: bool,
    /// The directory that the operator gave.
    given: PathBuf,
}

impl DirectoryContents {
    /// Searches everything below `dir`.
    ///
    /// # Errors
    /// When `dir` itself cannot be listed.
    pub(super) fn below(fs: &dyn Fs, dir: &Path) -> Result<DirectoryContents, StoreError> {
        let found = DirectoryContents::searched(fs, dir, false)?;
        if found.candidates.is_empty() || found.has_readable_log() {
            return Ok(found);
        }
        // A program may keep its log among the files of its database. These can be many, so they
        // come last.
        let inside = DirectoryContents::searched(fs, dir, true)?;
        Ok(if inside.has_readable_log() { inside } else { found })
    }

    pub(super) fn has_readable_log(&self) -> bool {
        self.candidates.iter().any(|store| reads(store.format))
    }

    fn searched(
        fs: &dyn Fs,
        dir: &Path,
        enters_unread: bool,
    ) -> Result<DirectoryContents, StoreError> {
        let mut found =
            DirectoryContents { enters_unread, given: dir.into(), ..Default::default() };
        found.search(fs, dir)?;
        found.follow_links(fs);
        found.candidates.sort_by(|a, b| a.path.cmp(&b.path));
        Ok(found)
    }

    /// Searches everything below `dir` level by level, without following links.
    fn search(&mut self, fs: &dyn Fs, dir: &Path) -> Result<(), StoreError> {
        let mut level = vec![dir.to_owned()];
        for depth in 0..=DEPTH_MAX {
            let mut next = Vec::new();
            for dir in level {
                match self.search_directory(fs, &dir, &mut next) {
                    Err(error) if depth == 0 => return Err(error),
                    Err(error) => self.add_unreadable(dir, error),
                    Ok(()) => {}
                }
            }
            level = next;
        }
        Ok(())
    }

    fn add_unreadable(&mut self, path: PathBuf, error: StoreError) {
        self.seen.push(error.to_string());
        self.unreadable_path.get_or_insert((path, error));
    }

    /// Searches the directory `dir`, and adds its subdirectories to `next`.
    fn search_directory(
        &mut self,
        fs: &dyn Fs,
        dir: &Path,
        next: &mut Vec<PathBuf>,
    ) -> Result<(), StoreError> {
        let mut names = fs.list(dir).map_err(io_error("list", dir))?;
        if names.extract_if(.., |name| name.ends_with(CHANGES_FOLDER)).count() > 0 {
            self.changed_dirs.push(dir.to_owned());
        }
        if fastlog::is_archive(dir, &names) {
            // The log itself is elsewhere, and is read together with its archive.
            self.seen
                .push(format!("{}: the archive of a FastLog, not the log itself", dir.display()));
            return Ok(());
        }
        if let Some(candidate) = directory_store(fs, dir)? {
            let is_entered = self.enters_unread && !reads(candidate.format);
            self.candidates.push(candidate);
            if !is_entered {
                return Ok(());
            }
        }
        self.expected_logs.extend(ExpectedLog::all_in(fs, &self.given, dir, &names));
        // What other programs keep in these folders says nothing about this node.
        let tasks = task_folders(fs, dir);
        names.retain(|path| !tasks.iter().any(|name| path.ends_with(name)));
        for path in names {
            self.names_checked += 1;
            if self.names_checked > NAMES_MAX {
                self.seen.push(format!("more than {NAMES_MAX} names; the others were not checked"));
                return Ok(());
            }
            match fs.symlink_metadata(&path) {
                Ok(metadata) => self.add_name(fs, path, &metadata, next),
                Err(error) => {
                    let error = io_error("access", &path)(error);
                    self.add_unreadable(path, error);
                }
            }
        }
        Ok(())
    }

    /// Records a file or link, or queues a directory in `next`.
    fn add_name(
        &mut self,
        fs: &dyn Fs,
        path: PathBuf,
        metadata: &Metadata,
        next: &mut Vec<PathBuf>,
    ) {
        if is_file_system_folder(fs, &path) {
            self.seen
                .push(format!("{}: a folder of the file system, not searched", path.display()));
            return;
        }
        if is_leftover(&path) {
            self.leftovers.push((path, metadata.size_bytes));
            return;
        }
        match metadata.kind {
            FileKind::Dir => next.push(path),
            FileKind::File => self.add_file(fs, path, metadata.size_bytes),
            FileKind::Link if wal_placeholder::is_at(fs, &path) => {
                self.expected_logs.push(ExpectedLog::proven(path))
            }
            FileKind::Link => self.unfollowed_links.push(path),
            FileKind::Other => self.seen.push(format!("{}: not a regular file", path.display())),
        }
    }

    /// Follows symbolic links, because servers follow them too. A link to a file is always
    /// followed, and a link to a directory only if the directory may hold a log. A store that was
    /// already found is not counted twice.
    fn follow_links(&mut self, fs: &dyn Fs) {
        let real_paths = |candidates: &[Candidate]| -> Vec<PathBuf> {
            candidates.iter().filter_map(|store| fs.canonicalize(&store.path).ok()).collect()
        };
        if self.unfollowed_links.is_empty() {
            return;
        }
        let mut known = BTreeSet::from_iter(real_paths(&self.candidates));
        let to_stores = links_to_stores(fs, &self.unfollowed_links, &known);
        // A link may lead to a directory with more links.
        let mut links = VecDeque::from(std::mem::take(&mut self.unfollowed_links));
        while let Some(path) = links.pop_front() {
            let leads_to = fs.metadata(&path).and_then(|to| Ok((to, fs.canonicalize(&path)?)));
            if let Ok((_, real_path)) = &leads_to {
                self.prefer_paths_through(fs, &path, real_path, &to_stores);
            }
            match leads_to {
                Ok((to, real_path)) if to.kind == FileKind::File => {
                    if !known.insert(real_path.clone()) {
                        self.seen.push(format!(
                            "{}: a link to {}",
                            path.display(),
                            real_path.display()
                        ));
                        continue;
                    }
                    self.add_file(fs, path, to.size_bytes);
                }
                Ok((to, real_path))
                    if to.kind == FileKind::Dir
                        && may_lead_to_log(fs, &path)
                        && !known.iter().any(|log| log.starts_with(&real_path)) =>
                {
                    known.insert(real_path);
                    let before = self.candidates.len();
                    if let Err(error) = self.search(fs, &path) {
                        self.add_unreadable(path, error);
                    }
                    known.extend(real_paths(self.candidates.get(before..).unwrap_or_default()));
                    links.extend(self.unfollowed_links.drain(..));
                }
                Ok((_, real_path)) => {
                    let target = real_path.display();
                    self.seen.push(format!("{}: a link to {target}, not followed", path.display()));
                }
                Err(error) if is_broken_link(&error) => {
                    self.seen.push(format!("{}: {BROKEN_LINK}", path.display()));
                    self.broken_links.push(path);
                }
                Err(error) => {
                    let error = io_error("follow", &path)(error);
                    self.add_unreadable(path, error);
                }
            }
        }
        self.forget_second_names(fs);
    }

    /// Records a regular file according to its content.
    fn add_file(&mut self, fs: &dyn Fs, path: PathBuf, size_bytes: u64) {
        let found = match content(fs, &path) {
            Ok(found) => found,
            Err(error) => return self.add_unreadable(path, error),
        };
        if let Some(store) = file_candidate(&path, size_bytes, &found) {
            self.candidates.push(store);
            return;
        }
        self.seen.push(format!("{}: {}", path.display(), found.describe()));
        match found {
            Content::State(_, log) => self.expected_logs.push(ExpectedLog::proven(log)),
            Content::Placeholder(fastlog) => self.placeholders.push((path, fastlog)),
            Content::Other(_) | Content::Unknown(_) => {
                self.other_files.push(OtherFile { path, size_bytes })
            }
            Content::Part(Format::EtcdWal, _) => self.renamed_segments.push(path),
            _ => {}
        }
    }
}

/// The folders in `dir` that the server of `dir` gives to the programs that it runs.
fn task_folders(fs: &dyn Fs, dir: &Path) -> &'static [&'static str] {
    let has_own_log = |server: &servers::Owner| {
        let Some(home) = server.log.homes.first() else { return false };
        server.files.raft_state.is_empty()
            && !server.files.task_folders.is_empty()
            && fs.metadata(&dir.join(home.path)).is_ok()
    };
    let owner = servers::owner_of_directory(fs, dir).or_else(|| servers::all().find(has_own_log));
    owner.map_or(&[], |server| server.files.task_folders)
}

/// Whether a link to a directory may lead to a log.
fn may_lead_to_log(fs: &dyn Fs, link: &Path) -> bool {
    let is_one_of = |names: &[&str]| names.iter().any(|name| link.ends_with(name));
    // A conversion in place writes `NAME.fastlog`.
    let is_named_fastlog = link.as_os_str().as_encoded_bytes().ends_with(b"fastlog");
    let may_be_store = is_one_of(&STORE_DIRECTORIES) || is_named_fastlog;
    is_one_of(&LOG_DIRECTORIES)
        || (may_be_store && matches!(directory_store(fs, link), Ok(Some(_))))
}

fn is_broken_link(error: &io::Error) -> bool {
    matches!(error.kind(), io::ErrorKind::NotFound | io::ErrorKind::NotADirectory)
        || error.raw_os_error() == Some(ELOOP)
}

/// Converts the content of a single file to a candidate, if it is a store.
pub(super) fn file_candidate(path: &Path, size_bytes: u64, content: &Content) -> Option<Candidate> {
    match content {
        Content::Store(format, evidence) => {
            Some(Candidate::of_file(path, size_bytes, *format, evidence.clone()))
        }
        Content::Unreadable(format, reason) => {
            let store = Candidate::of_file(path, size_bytes, *format, reason.clone());
            Some(Candidate { unreadable: Some(reason.clone()), ..store })
        }
        _ => None,
    }
}

/// The store whose files are in `dir`; `None` if this directory is not a store.
///
/// # Errors
/// When `dir` cannot be listed, or one of its files cannot be read.
pub(super) fn directory_store(fs: &dyn Fs, dir: &Path) -> Result<Option<Candidate>, StoreError> {
    let names = fs.list(dir).map_err(io_error("list", dir))?;
    let mut unread: Option<Candidate> = None;
    for format in Format::ALL {
        // The files of Pebble would pass for those of a damaged RocksDB.
        let is_pebble = unread.as_ref().is_some_and(|store| store.format == Format::Pebble);
        if is_pebble && format == Format::RocksDb {
            continue;
        }
        let Some(evidence) =
            driver_of(format).recognise_directory(fs, dir, &names, servers::has_usual_name)?
        else {
            continue;
        };
        let mut files = Vec::new();
        let mut below = driver_of(format).files_below(dir);
        below.retain(|path| fs.symlink_metadata(path).is_ok());
        for path in names.iter().cloned().chain(below) {
            let metadata = fs.symlink_metadata(&path).map_err(io_error("access", &path))?;
            if metadata.kind == FileKind::File {
                files.push(StoreFile { path, size_bytes: metadata.size_bytes });
            }
        }
        let path = dir.to_owned();
        let candidate = Candidate { path, format, evidence, files, unreadable: None };
        if reads(format) {
            return Ok(Some(candidate));
        }
        unread.get_or_insert(candidate);
    }
    Ok(unread)
}
