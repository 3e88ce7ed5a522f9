//! Lists the files of a running node, and says which of them must be caught.

use std::collections::{BTreeMap, HashMap};
use std::io;
use std::path::{Path, PathBuf};
use std::time::Duration;

use raftlog_model::IoError;
use raftlog_store::node_files::{
    self, IMMUTABLE_SNAPSHOTS, NodeFiles, VOTE, is_reserved, may_lead_to_node, unrelated,
};
use raftlog_store::open::live::{Habits, is_at_rest};
use raftlog_vfs::{FileKind, Fs, Metadata};

const NAMES_MAX: usize = 100_000;
/// Links may form a cycle.
const DEPTH_MAX: usize = 32;

/// What becomes of a path.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Role {
    Dir,
    /// A file that is caught.
    Caught,
    /// As `Caught`, for a file that is never written again.
    Finished,
    /// Anything else. It is read where it is.
    Other,
}

pub(super) type Listing = BTreeMap<PathBuf, (Role, Metadata)>;

pub(super) struct Lister<'f> {
    fs: &'f dyn Fs,
    /// The path that the operator named, and what a check of its log reads beside it.
    pub roots: Vec<PathBuf>,
    /// `None` if the log was not recognised, as may happen in the middle of a write.
    node: Option<NodeFiles>,
    unrelated: Vec<PathBuf>,
    /// Whether every file of the first root is caught, unless it is unrelated.
    is_whole: bool,
    /// Whether a file with this identity and size has a format that a server writes.
    known: HashMap<PathBuf, ((u64, u64), bool)>,
    pub is_server_seen: bool,
}

impl<'f> Lister<'f> {
    pub fn new(fs: &'f dyn Fs, path: &Path, node: Option<NodeFiles>, is_whole: bool) -> Lister<'f> {
        let mut roots = vec![path.to_owned()];
        let is_file = fs.metadata(path).is_ok_and(|found| found.kind == FileKind::File);
        let resolved = fs.canonicalize(path).unwrap_or_default();
        let is_log = is_file || has_log_files(fs, path);
        // As the path is spelled, and without its links.
        for log in [path, &resolved].into_iter().filter(|_| is_log || resolved.ends_with("raft")) {
            let beside = IMMUTABLE_SNAPSHOTS
                .iter()
                .chain(&VOTE)
                .filter(|_| is_log)
                .map(|it| log.with_file_name(it));
            let raft = log.ancestors().take(2).find(|dir| dir.ends_with("raft"));
            let names = raftlog_store::servers::all().filter_map(|server| server.files.state_file);
            let state = names.filter_map(|file| Some(raft?.with_file_name(file.name)));
            roots.extend(beside.chain(state).filter(|path| fs.metadata(path).is_ok()));
        }
        if let Some(node) = &node {
            for part in
                node.paths(|role| matches!(role, node_files::Role::Log | node_files::Role::State))
            {
                let Ok(real) = fs.canonicalize(part) else { continue };
                if !part.starts_with(path) && !real.starts_with(&resolved) {
                    roots.push(part.to_owned());
                }
            }
        }
        let mut seen = Vec::new();
        roots.retain(|root| {
            let resolved = fs.canonicalize(root).ok();
            !seen.contains(&resolved) && {
                seen.push(resolved);
                true
            }
        });
        let unrelated = unrelated(fs, path);
        Lister {
            fs,
            roots,
            node,
            unrelated,
            is_whole,
            known: HashMap::new(),
            is_server_seen: false,
        }
    }

    /// Also lists the file at `path`, unless it is below one of the roots.
    pub fn add_file(&mut self, path: &Path) {
        let Ok(real) = self.fs.canonicalize(path) else { return };
        let has_file = |root: &PathBuf| {
            path.starts_with(root)
                || self.fs.canonicalize(root).is_ok_and(|root| real.starts_with(root))
        };
        let is_file = self.fs.metadata(path).is_ok_and(|found| found.kind == FileKind::File);
        if is_file && !self.roots.iter().any(has_file) {
            self.roots.push(path.to_owned());
        }
    }

    pub fn list(&mut self, now: Duration) -> Result<Listing, IoError> {
        let mut listing = Listing::new();
        let mut waiting: Vec<_> = self.roots.iter().map(|root| (root.clone(), 0)).collect();
        while let Some((path, depth)) = waiting.pop() {
            let failed = |action, error| IoError::new(action, &path, error);
            let (mut role, found) = match self.role(&path, depth, now) {
                Ok(Some(listed)) => listed,
                Err(error) if error.kind() != io::ErrorKind::NotFound => {
                    return Err(failed("open", error));
                }
                _ => continue,
            };
            match (role == Role::Dir).then(|| self.fs.list(&path)) {
                // The files of a graft are listed under their real paths.
                Some(Ok(names)) => waiting.extend(
                    names.iter().filter_map(|it| Some((path.join(it.file_name()?), depth + 1))),
                ),
                Some(Err(error)) if error.kind() == io::ErrorKind::NotFound => continue,
                // Whoever needs the directory reports that it cannot be read.
                Some(Err(_)) => role = Role::Other,
                None => {}
            }
            if listing.len() + waiting.len() > NAMES_MAX {
                return Err(failed(
                    "list",
                    io::Error::other(format!("more than {NAMES_MAX} files and directories")),
                ));
            }
            listing.insert(path, (role, found));
        }
        Ok(listing)
    }

    /// `None` for what a server is still writing under a temporary name, and ignores after a crash.
    fn role(
        &mut self,
        path: &Path,
        depth: usize,
        now: Duration,
    ) -> io::Result<Option<(Role, Metadata)>> {
        let mut found = self.fs.symlink_metadata(path)?;
        let is_unrelated = (depth > 0 && is_reserved(self.fs, path))
            || self.unrelated.iter().any(|other| other == path);
        if is_unrelated || depth > DEPTH_MAX {
            return Ok(Some((Role::Other, found)));
        }
        let is_own = || self.node.as_ref().is_some_and(|node| node.follows_link(path));
        if found.kind == FileKind::Link && (depth == 0 || is_own() || leads_to_state(self.fs, path))
        {
            found = self.fs.metadata(path).unwrap_or(found);
        }
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        let is_snapshot = path
            .ancestors()
            .take(depth + 1)
            .any(|dir| IMMUTABLE_SNAPSHOTS.iter().any(|it| dir.ends_with(it)));
        let is_unfinished = [".tmp", ".shrink"].iter().any(|end| name.ends_with(end))
            || is_snapshot && (name.starts_with("tmp") || name.starts_with("db.tmp"));
        if is_unfinished && depth > 0 && (self.is_server_seen || !is_at_rest(&found, now)) {
            return Ok(None);
        }
        let is_wanted =
            self.is_whole && self.roots.first().is_some_and(|root| path.starts_with(root));
        let role = match found.kind {
            FileKind::Dir => Role::Dir,
            FileKind::File if self.is_known(path, &found) => Role::Caught,
            FileKind::File if is_snapshot && is_at_rest(&found, now) => Role::Finished,
            FileKind::File if is_snapshot || is_wanted => Role::Caught,
            _ => Role::Other,
        };
        Ok(Some((role, found)))
    }

    fn is_known(&mut self, path: &Path, found: &Metadata) -> bool {
        if let Some((_, is_known)) = self.known.get(path).filter(|(of, _)| *of == found.identity) {
            return *is_known;
        }
        let is_known = has_known_format(self.fs, path);
        // A new file may not show its format yet.
        if is_known || found.size_bytes > 64 << 10 {
            self.known.insert(path.to_owned(), (found.identity, is_known));
        }
        is_known
    }
}

fn has_known_format(fs: &dyn Fs, path: &Path) -> bool {
    Habits::of(fs, path).is_ok_and(|habits| habits.are_known())
}

fn has_log_files(fs: &dyn Fs, dir: &Path) -> bool {
    let is_segment =
        |path: &&PathBuf| path.extension().is_some_and(|end| end == "wal" || end == "seg");
    fs.list(dir)
        .unwrap_or_default()
        .iter()
        .filter(is_segment)
        .take(2)
        .any(|path| has_known_format(fs, path))
}

/// Whether a server would follow the link at `path` to its log or its state.
fn leads_to_state(fs: &dyn Fs, path: &Path) -> bool {
    may_lead_to_node(path) || has_known_format(fs, path) || has_log_files(fs, path)
}
