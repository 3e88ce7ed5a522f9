//! Tells the node's files from those of other programs, where a symbolic link leads out of the node.
//!
//! A link to the root of a disk also leads to whatever else is kept there, and a backup has followed it.
//! A name such as `db` proves nothing in that place, so only the names of the node's own server count.

use std::path::{Path, PathBuf};

use crate::api::{Format, Store};
use crate::formats::has_own_name;
use crate::formats::raft_wal::META_FILE;
use crate::journal::resolved;
use crate::node_files::names::snapshot_folder;
use crate::node_files::{NodeFiles, Role};
use raftlog_fastlog::ARCHIVE_NAMES;
use raftlog_fastlog::format::{ANCHOR_FILE, RESERVE_FILE};
use raftlog_vfs::{Fs, parent_of};

/// The files that hashicorp/raft and its servers keep in the folder of the log.
const BESIDE_LOG: [&str; 3] = ["raft.db", "peers.info", "peers.json"];

/// The paths are absolute, and pass through the node's links.
pub struct OwnFiles {
    /// The node's directory, without links.
    real_top: Option<PathBuf>,
    /// These belong to the node with all that is below them.
    files: Vec<PathBuf>,
    /// The logs and the snapshots. A link may have put such a directory on a shared disk too.
    state: Vec<PathBuf>,
    /// Whether the server is known to have no further files, except among its Raft state.
    pub is_complete: bool,
}

impl OwnFiles {
    /// The files that the log in `store` consists of. Some readers list all that is in their directory.
    pub fn of_log(store: &dyn Store) -> impl Iterator<Item = &Path> {
        let listed = store.files().iter().map(|file| file.path.as_path());
        listed.filter(|path| has_own_name(store.format(), path) != Some(false))
    }

    /// For the node in `top`, with these paths of Raft `state`, and these files that its logs consist of.
    pub fn new(fs: &dyn Fs, top: &Path, state: Vec<PathBuf>, log_files: Vec<PathBuf>) -> OwnFiles {
        let real_top = fs.canonicalize(top).ok();
        OwnFiles { real_top, files: log_files, state, is_complete: false }
    }

    /// Adds the files of `node`.
    pub fn add_those_of(&mut self, node: &NodeFiles) {
        let NodeFiles { log, server, .. } = node;
        self.is_complete = server.and_then(snapshot_folder).is_some();
        let may_be_shared = |role| matches!(role, Role::Log | Role::Snapshot);
        self.state.extend(node.paths(may_be_shared).map(Path::to_owned));
        let is_wholly_own = |role| matches!(role, Role::Identity | Role::Base | Role::Placeholder);
        self.files.extend(node.paths(is_wholly_own).map(Path::to_owned));
        self.files.extend(node.written_at_start());
        // An unknown application may use hashicorp/raft.
        if server.is_none_or(|server| server.files.peers.is_some()) {
            self.state.push(log.with_file_name("snapshots"));
            self.files.extend(BESIDE_LOG.map(|name| log.with_file_name(name)));
        }
        if let Some((name, _)) = server.and_then(|server| server.files.state_copy) {
            self.files.extend([log.join(name), log.join(format!("{name}-wal"))]);
        }
    }

    /// Adds what has the name of a file of `format` in the directory `log`, which may be unreadable.
    pub fn add_by_name(&mut self, fs: &dyn Fs, log: &Path, format: Format) {
        let listed = fs.list(log).unwrap_or_default().into_iter();
        self.files.extend(listed.filter(|path| has_own_name(format, path) == Some(true)));
        if format == Format::FastLog {
            self.files.extend(ARCHIVE_NAMES.map(|name| log.join(name)));
        }
    }

    /// The same files, for questions about real paths.
    pub fn without_links(mut self, fs: &dyn Fs) -> OwnFiles {
        for path in self.files.iter_mut().chain(&mut self.state) {
            *path = resolved(fs, path);
        }
        self
    }

    /// Whether `path` lies outside the node, and is not known to belong to it.
    pub fn lacks(&self, fs: &dyn Fs, path: &Path) -> bool {
        self.is_outside(fs, parent_of(path)) && !self.has(path)
    }

    /// The same for what a link at `path` leads to.
    pub fn lacks_target(&self, fs: &dyn Fs, path: &Path) -> bool {
        self.is_outside(fs, path) && !self.has(path)
    }

    fn is_outside(&self, fs: &dyn Fs, path: &Path) -> bool {
        let Ok(real) = fs.canonicalize(path) else { return false };
        !self.real_top.as_ref().is_some_and(|top| real.starts_with(top))
    }

    fn has(&self, path: &Path) -> bool {
        let is_on_way = self.files.iter().chain(&self.state).any(|own| own.starts_with(path));
        let is_named_as_state_in = |dir: &PathBuf| {
            let name = path.strip_prefix(dir).ok().and_then(|below| below.iter().next());
            name.and_then(|name| name.to_str()).is_some_and(is_name_of_state)
        };
        is_on_way
            || self.files.iter().any(|own| path.starts_with(own))
            || self.state.iter().any(is_named_as_state_in)
    }
}

/// Whether `name` is that of a snapshot or of a file in a log. A damaged log cannot list its files, and no
/// log lists those that it has only prepared. A name that is missing here only needs consent.
fn is_name_of_state(name: &str) -> bool {
    let is_decimal = |word: &str| word.parse::<u64>().is_ok();
    let is_hex_u64 = |word: &str| word.len() == 16 && u64::from_str_radix(word, 16).is_ok();
    match Vec::from_iter(name.split(['-', '.'])).as_slice() {
        // A segment of etcd or raft-wal, or a snapshot of etcd.
        [first, second, "wal" | "snap", ..] => {
            is_hex_u64(second) && (is_hex_u64(first) || is_decimal(first))
        }
        [index, "snap", "db"] => is_hex_u64(index),
        // What etcd leaves of an interrupted defragmentation.
        ["db", "tmp", number] => is_decimal(number),
        // What etcd leaves of a snapshot that it was receiving.
        [word] if word.strip_prefix("tmp").is_some_and(is_decimal) => true,
        // A snapshot of hashicorp/raft or rqlite. The milliseconds tell it from a date.
        [term, index, unix_ms] | [term, index, unix_ms, "tmp" | "db"] => {
            is_decimal(term) && is_decimal(index) && is_decimal(unix_ms) && unix_ms.len() == 13
        }
        // A segment of FastLog.
        [number, "seg"] => is_decimal(number),
        _ => ["0.tmp", "1.tmp", ANCHOR_FILE, RESERVE_FILE, META_FILE].contains(&name),
    }
}
