//! Finds the deleted files of a node that processes still have open, and decides whether they must be put back.
//!
//! Linux keeps such a file until its last descriptor is closed, so stopping the server destroys it.

mod renamed;

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

use raftlog_model::remedy::{Precaution, Remedy};
use raftlog_model::{Code, Finding, Severity};
use raftlog_store::node_files::{IMMUTABLE_SNAPSHOTS, LOG_DIR, LOG_FILE, may_lead_to_node};
use raftlog_store::place_of;
use raftlog_store::servers::{Owner, all, owner_of_directory};
use raftlog_store::target::{CHANGES_FOLDER, placeholder};
use raftlog_vfs::os::{DeletedDescriptor, OsFs, deleted_descriptors};
use raftlog_vfs::{FileKind, Fs, Metadata, OpenMode, Vfs, Writers, parent_of};

/// Links may form a cycle.
const LINKS_MAX: usize = 40;
/// The endings of logs, of their segments, and of databases.
const STORE_ENDINGS: [&str; 7] = ["db", "redb", "wal", "seg", "fastlog", "raftlog", "sst"];

/// What a command has found out about the files that are left.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Remains {
    /// They show no fault, or were not checked.
    MayBeSound,
    /// They have errors.
    Damaged,
    /// They contain no log, so the path may not be a node at all.
    NoLog,
}

/// A file that exists only in processes.
#[derive(Clone, Debug)]
pub struct DeletedFile {
    /// The absolute path that it had.
    pub path: PathBuf,
    /// The path through which it can still be read.
    pub open: PathBuf,
    /// Its owner, mode and identity.
    pub metadata: Metadata,
    /// Whether another file has taken its path.
    pub is_replaced: bool,
    /// Whether it belongs at its path. Otherwise it only gets a copy.
    pub is_put_back: bool,
    pid: u32,
    is_written: bool,
    /// Whether it begins with anything but text or zeros.
    is_binary: bool,
    /// Whether its name or its first bytes are those of a log or a database.
    is_store: bool,
}

impl DeletedFile {
    fn may_be_in_use(&self) -> bool {
        self.is_written && self.is_binary && !may_be_purged(&self.path)
    }

    /// Whether a server keeps its log or its state in this file.
    fn is_store_in_use(&self) -> bool {
        self.is_put_back && self.is_store && self.may_be_in_use()
    }

    fn finding(&self) -> Finding {
        let pid = self.pid;
        let fate = if self.is_replaced { "replaced" } else { "deleted" };
        let found = format!(
            "this file was {fate}, but process {pid} still writes to the old one. Those writes are lost \
             when that process exits"
        );
        Finding::note(Code::MISSING_FILES, found)
            .as_severity(Severity::Error)
            .at(place_of(&self.path))
            .with_precaution(Precaution::KeepRunning)
            .with_remedy(Remedy::SaveOpenFiles { pid, file: None })
    }
}

/// An error for each log or state file of `node` that its server uses, but that is no longer at its path.
/// `log` is the log of the node, which may be on another disk.
pub(crate) fn stores_in_use(fs: &dyn Fs, node: &Path, log: Option<&Path>) -> Vec<Finding> {
    let identity = |fs: &dyn Fs| fs.metadata(node).ok().map(|found| found.identity);
    // No process has the files of a simulated disk.
    if identity(fs) != identity(&OsFs) {
        return Vec::new();
    }
    let real_log = log.and_then(|log| fs.canonicalize(log).ok());
    let mut findings = renamed::renamed_stores(node);
    if let Some(deleted) = DeletedFiles::of(node, real_log.as_deref()) {
        let in_use = deleted.files.iter().filter(|file| file.is_store_in_use());
        findings.extend(in_use.map(DeletedFile::finding));
    }
    findings
}

/// All deleted files of a node that are still open.
#[derive(Clone, Debug)]
pub struct DeletedFiles {
    /// The node's directory, without links. It may have been removed.
    pub root: PathBuf,
    /// Each file once, in the order of the paths.
    pub files: Vec<DeletedFile>,
    /// The processes that would go on writing to the wrong files, and so must end.
    pub writers: BTreeSet<u32>,
    /// The processes that only read the files.
    pub readers: BTreeSet<u32>,
    /// The server, if its process or the names of the files show it.
    pub server: Option<Owner>,
    /// Whether one of the processes has the name of that server, so that its client should get an answer.
    pub is_server_process: bool,
}

impl DeletedFiles {
    /// Searches all processes that this user may inspect. `node` is a data directory or a part of one, and
    /// need not exist. `wal_dir` is where its log is, if that is elsewhere.
    pub fn of(node: &Path, wal_dir: Option<&Path>) -> Option<DeletedFiles> {
        let descriptors = deleted_descriptors();
        if descriptors.is_empty() {
            return None;
        }
        let root = resolved(&data_dir_of(&std::path::absolute(node).ok()?));
        let mut places = vec![root.clone(), resolved(node)];
        places.extend(wal_dir.map(resolved));
        // The log or the store may be behind a link.
        places.extend(usual_places().map(|place| resolved(&root.join(place))));
        let (inside, outside): (Vec<_>, Vec<_>) = descriptors
            .iter()
            .partition(|descriptor| places.iter().any(|place| descriptor.path.starts_with(place)));
        let mut files = Vec::from_iter(inside.iter().filter_map(|open| examine(open, &root)));
        let mut writers = BTreeSet::new();
        writers.extend(files.iter().filter(|file| file.is_written).map(|file| file.pid));
        // Ending a process also destroys the files that it keeps in other directories.
        let others = outside.iter().filter(|open| open.may_write && writers.contains(&open.pid));
        files.extend(others.filter_map(|open| examine(open, &root)).filter(|file| file.is_binary));
        if files.is_empty() {
            return None;
        }
        let mut readers = BTreeSet::from_iter(files.iter().map(|file| file.pid));
        keep_one_of_each(&mut files);
        for file in files.iter().filter(|file| file.is_replaced && file.is_put_back) {
            writers.extend(writer_of(&file.path));
        }
        readers.retain(|pid| !writers.contains(pid));
        let by_process = inside.iter().find_map(|open| server_named(open.name.as_deref()?));
        let server = by_process.or_else(|| server_by_files(&root, &files));
        let is_server_process = by_process.is_some();
        Some(DeletedFiles { root, files, writers, readers, server, is_server_process })
    }

    /// Whether the node needs the files back. A healthy server may also have deleted files open, such as a
    /// segment that it has just purged.
    pub fn are_needed(&self, remains: Remains) -> bool {
        let mut files = self.files.iter().filter(|file| file.is_put_back);
        files.any(|file| match remains {
            Remains::MayBeSound => file.is_store_in_use(),
            Remains::Damaged => file.is_binary || file.is_store,
            Remains::NoLog => file.is_store,
        })
    }

    /// Whether a process may still keep data in one of the files, although it may be only a cache.
    pub fn may_have_data(&self) -> bool {
        self.files.iter().any(|file| file.is_put_back && file.may_be_in_use())
    }

    /// Whether the server may have data that is only in its memory, because no process keeps snapshots open.
    pub fn has_state_in_memory(&self) -> bool {
        self.server.is_none_or(|server| store_of(server).is_none())
    }

    /// Whether the server needs snapshots for its state, and the directory has none.
    pub fn lacks_snapshots(&self) -> bool {
        let Some(log) = self.server.and_then(log_of) else { return false };
        let folder = self.root.join(parent_of(log));
        let has_files =
            |name: &&str| OsFs.list(&folder.join(name)).is_ok_and(|all| !all.is_empty());
        self.has_state_in_memory() && !IMMUTABLE_SNAPSHOTS.iter().any(has_files)
    }

    /// Whether files that no process keeps open may be gone too, and a repair can write them again: the
    /// node's id, or the snapshot files beside a store.
    pub fn may_need_repair(&self) -> bool {
        let Some(server) = self.server else { return false };
        let Some(log) = log_of(server) else { return false };
        if server.members.id_file.is_some() {
            let id_file = self.root.join(parent_of(parent_of(log))).join("node-id");
            return OsFs.metadata(&id_file).is_err();
        }
        store_of(server).is_some_and(|store| OsFs.metadata(&self.root.join(store)).is_err())
    }

    /// The directory of the deleted segments, if the server was told to keep its log outside the node.
    pub fn separate_log_directory(&self) -> Option<&Path> {
        let server = self.server.filter(|server| server.files.state_elsewhere.is_some())?;
        let usual_log = self.root.join(log_of(server)?);
        let is_segment =
            |file: &&DeletedFile| file.path.extension().is_some_and(|end| end == "wal");
        let directory = parent_of(&self.files.iter().find(is_segment)?.path);
        (directory != resolved(&usual_log)).then_some(directory)
    }

    /// The directories that must be created again, each after its parent, with a file that was below it.
    pub fn missing_directories(&self) -> Vec<(&Path, &DeletedFile)> {
        let mut missing = std::collections::BTreeMap::new();
        for file in self.files.iter().filter(|file| file.is_put_back) {
            let parents = file.path.ancestors().skip(1);
            for parent in parents.take_while(|parent| OsFs.metadata(parent).is_err()) {
                missing.entry(parent).or_insert(file);
            }
        }
        missing.into_iter().collect()
    }
}

/// `None` for what is of no use to a node: anything but a regular file, an empty or temporary file, a text log,
/// or an old version of a file.
fn examine(descriptor: &DeletedDescriptor, root: &Path) -> Option<DeletedFile> {
    let DeletedDescriptor { pid, open, path, may_write, .. } = descriptor;
    if is_disposable(path, root) {
        return None;
    }
    let metadata = OsFs.metadata(open).ok()?;
    if metadata.kind != FileKind::File || metadata.size_bytes == 0 {
        return None;
    }
    let is_replaced = OsFs.symlink_metadata(path).is_ok();
    if is_replaced && (!may_write || writer_of(path) == Some(*pid)) {
        return None;
    }
    let head = head_of(open);
    let is_binary = head.as_ref().is_none_or(|head| {
        head.iter().any(|byte| *byte <= 6) && head.iter().any(|byte| *byte != 0)
    });
    let name = path.file_name()?.to_string_lossy();
    if !is_binary && [".log", ".out", ".err"].iter().any(|ending| name.contains(ending)) {
        return None;
    }
    let is_store = has_name_of_store(path, root)
        || head.is_some_and(|head| head.starts_with(&placeholder::MAGIC));
    Some(DeletedFile {
        path: path.clone(),
        open: open.clone(),
        metadata,
        is_replaced,
        // Programs replace their small files all the time.
        is_put_back: is_store || !is_replaced,
        pid: *pid,
        is_written: *may_write,
        is_binary,
        is_store,
    })
}

fn head_of(file: &Path) -> Option<Vec<u8>> {
    let mut head = vec![0; 512];
    let length = OsFs.open(file, OpenMode::Read).ok()?.read_at(0, &mut head).ok()?;
    head.truncate(length);
    Some(head)
}

/// Whether `path` names a temporary file, a file that never had a name, or a file of another program.
fn is_disposable(path: &Path, root: &Path) -> bool {
    const PREFIXES: [&str; 5] = ["#", "memfd:", ".tmp", "tmp", "etilqs_"];
    const ENDINGS: [&str; 3] = [".tmp", ".temp", ".partial"];
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    if PREFIXES.iter().any(|prefix| name.starts_with(prefix))
        || path.starts_with("/dev/shm") && !path.starts_with(root)
    {
        return true;
    }
    let below = path.strip_prefix(root).unwrap_or(Path::new(name.as_ref()));
    let is_unused = |part: &std::ffi::OsStr| {
        let part = part.to_string_lossy();
        part == CHANGES_FOLDER || ENDINGS.iter().any(|ending| part.ends_with(ending))
    };
    let mut task_folders = all().flat_map(|server| server.files.task_folders);
    let is_of_task = task_folders.any(|folder| below.starts_with(folder));
    below.iter().any(is_unused) || (is_of_task && !is_application(root))
}

/// An application may give its folders any name.
fn is_application(root: &Path) -> bool {
    owner_of_directory(&OsFs, root).is_none_or(|server| server.files.task_folders.is_empty())
}

fn has_name_of_store(path: &Path, root: &Path) -> bool {
    let has_ending =
        path.extension().is_some_and(|ending| STORE_ENDINGS.iter().any(|known| ending == *known));
    has_ending || path.ancestors().take_while(|part| *part != root).take(3).any(may_lead_to_node)
}

/// Whether `path` is a numbered file, such as a segment, and a later one exists.
fn may_be_purged(path: &Path) -> bool {
    let is_numbered = |path: &Path| {
        let stem = path.file_stem().unwrap_or_default().as_encoded_bytes();
        stem.iter().any(u8::is_ascii_digit)
            && stem.iter().all(|byte| byte.is_ascii_hexdigit() || *byte == b'-')
    };
    let is_later = |other: &PathBuf| {
        is_numbered(other) && other.extension() == path.extension() && other.as_path() > path
    };
    is_numbered(path) && OsFs.list(parent_of(path)).unwrap_or_default().iter().any(is_later)
}

/// Several descriptors may lead to one file, and several files may have had one path. The file of the oldest
/// writer gets that path.
fn keep_one_of_each(files: &mut Vec<DeletedFile>) {
    files.sort_by_key(|file| (file.path.clone(), !file.is_written));
    let mut identities = BTreeSet::new();
    files.retain(|file| identities.insert((file.path.clone(), file.metadata.identity)));
    let mut paths = BTreeSet::new();
    for file in files {
        file.is_put_back &= paths.insert(file.path.clone());
    }
}

fn writer_of(path: &Path) -> Option<u32> {
    match OsFs.writers(path) {
        Ok(Writers::Seen(holder)) => holder.pid,
        _ => None,
    }
}

fn log_of(server: Owner) -> Option<&'static Path> {
    server.files.raft_state.first().map(Path::new)
}

/// The file, below its data directory, in which `server` keeps its state.
fn store_of(server: Owner) -> Option<&'static Path> {
    if let Some(file) = server.files.state_file {
        return Some(Path::new(file.name));
    }
    server.operation.cluster_from_store?;
    server.operation.keys?.state_paths.first().map(Path::new)
}

/// The logs and stores of all servers, and the folders that lead to them, below a data directory.
fn usual_places() -> impl Iterator<Item = PathBuf> {
    let logs = all().filter_map(log_of);
    let other_logs = logs.clone().filter(|log| log.ends_with(LOG_FILE));
    let other_logs = other_logs.map(|log| log.with_file_name(LOG_DIR));
    let paths = logs.chain(all().filter_map(store_of)).flat_map(Path::ancestors);
    let named = paths.filter(|path| !path.as_os_str().is_empty()).map(Path::to_owned);
    BTreeSet::from_iter(named.chain(other_logs)).into_iter()
}

/// The data directory, if `path` has the name of a part of one. Otherwise `path`.
fn data_dir_of(path: &Path) -> PathBuf {
    // A data directory may itself be called `raft` or `server`.
    let has_parts = usual_places().any(|place| OsFs.symlink_metadata(&path.join(place)).is_ok());
    let is_part = |place: &PathBuf| {
        path.ends_with(place) && (place.iter().count() > 1 || place.extension().is_some())
    };
    let depth = usual_places().filter(is_part).map(|place| place.iter().count()).max();
    match depth.and_then(|depth| path.ancestors().nth(depth)) {
        Some(dir) if !has_parts => dir.to_owned(),
        _ => path.to_owned(),
    }
}

/// `path` as the kernel names it, although its last parts, or the target of a link in it, may be gone.
fn resolved(path: &Path) -> PathBuf {
    let mut path = std::path::absolute(path).unwrap_or_else(|_| path.to_owned());
    for _ in 0..LINKS_MAX {
        let Some(existing) = path.ancestors().find(|part| OsFs.symlink_metadata(part).is_ok())
        else {
            break;
        };
        let rest = path.strip_prefix(existing).unwrap_or(Path::new(""));
        if let Ok(real) = OsFs.canonicalize(existing) {
            return real.join(rest).components().collect();
        }
        let Ok(target) = OsFs.read_link(existing) else { break };
        path = parent_of(existing).join(target).join(rest).components().collect();
    }
    path
}

fn server_named(process: &str) -> Option<Owner> {
    all().find(|server| server.process.is_some_and(|name| process.starts_with(name)))
}

fn server_by_files(root: &Path, files: &[DeletedFile]) -> Option<Owner> {
    let has_store = |server: &Owner| {
        let Some(store) = store_of(*server).map(|store| root.join(store)) else { return false };
        files.iter().any(|file| file.path == store) || OsFs.metadata(&store).is_ok()
    };
    all().find(has_store).or_else(|| owner_of_directory(&OsFs, root).filter(|owner| owner.is_known))
}
