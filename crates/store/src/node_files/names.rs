//! The names of the files that servers keep beside their logs.

use std::path::{Path, PathBuf};

use crate::formats::raft_engine;
use crate::node_files::Role;
use crate::servers::set_aside::LOG_DIRECTORIES;
use crate::servers::{Owner, all, original_of};
use crate::target::CHANGES_FOLDER;
use raftlog_vfs::{has_file_system_name, parent_of};

/// Where servers keep their snapshots.
const SNAPSHOT_NAMES: [&str; 5] = ["snapshots", "snapshot", "snap", "rsnapshots", "wsnapshots"];
/// Where servers keep the database to which they apply their log.
const STATE_NAMES: [&str; 4] = ["db", "tablets", "p", "state_machine"];

/// Where servers keep the state that replaces the beginning of their log.
pub fn state_names() -> Vec<&'static str> {
    let mut names = [&SNAPSHOT_NAMES[..], &STATE_NAMES].concat();
    names.extend(all().filter_map(|server| Some(server.files.state_file?.name)));
    names.dedup();
    names
}

/// Where programs keep their term and vote outside the log.
pub const VOTE: [&str; 4] = ["meta-data", "raft_meta", "meta/raft_meta", "stable.dat"];
/// Other files that decide whether a server starts, and as which node.
const OTHERS: [&str; 5] = ["node-id", "peers.info", "peers.json", "keystore", "meta"];

/// The folders whose files are written once, and appear under their names when they are complete.
pub const IMMUTABLE_SNAPSHOTS: [&str; 2] = ["snapshots", "snap"];
/// The name of a log of one file in a [`log_folder`].
pub const LOG_FILE: &str = "raft.db";
/// The name of a log of several files in a [`log_folder`].
pub const LOG_DIR: &str = "wal";
/// Names under which TiKV, Dgraph, SOFAJRaft and d-engine keep their logs. Other programs use some
/// of these names for other files, so the search follows such a link only if it leads to a store.
pub(crate) const STORE_DIRECTORIES: [&str; 5] =
    [raft_engine::DIRECTORY, "w", "zw", "log", "storage"];

impl Role {
    /// The role of what any server keeps under the name of `path`.
    pub(super) fn of_name(path: &Path) -> Option<Role> {
        let is_one_of = |names: &[&str]| names.iter().any(|name| path.ends_with(name));
        if is_one_of(&SNAPSHOT_NAMES) {
            Some(Role::Snapshot)
        } else if is_one_of(&state_names()) {
            Some(Role::State)
        } else if is_one_of(&VOTE) {
            Some(Role::Log)
        } else {
            is_one_of(&OTHERS).then_some(Role::Identity)
        }
    }

    /// As [`Role::of_name`], and also by the beginning of a name, which is too weak a sign to follow a link.
    pub(super) fn of_file_name(path: &Path) -> Option<Role> {
        let name = path.file_name()?.to_string_lossy();
        // dqlite has files such as `snapshot-1-1024-99`, and rqlite has `db.sqlite` with its journals.
        if name.starts_with("snapshot-") {
            Some(Role::Snapshot)
        } else if name.starts_with("db.sqlite") {
            Some(Role::State)
        } else if name == CHANGES_FOLDER || original_of(path).is_some() {
            Some(Role::Copy)
        } else if has_file_system_name(path) {
            Some(Role::Foreign)
        } else {
            Role::of_name(path)
        }
    }
}

/// Whether a link with the name of `path` may lead to files of a node whose log is not known yet.
pub fn may_lead_to_node(path: &Path) -> bool {
    LOG_DIRECTORIES.iter().any(|name| path.ends_with(name)) || Role::of_name(path).is_some()
}

/// Whether `path` has a name under which `server` keeps Raft state, or a leftover of its log.
pub(super) fn is_raft_state_of(server: Option<Owner>, path: &Path) -> bool {
    let is_state = match server.and_then(snapshot_folder) {
        Some(folder) => path.ends_with(folder),
        None => Role::of_name(path).is_some_and(Role::is_raft_state),
    };
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    let is_log = |log: &str| {
        name.strip_prefix(log).is_some_and(|rest| rest.is_empty() || rest.starts_with('.'))
    };
    is_state || name == "peers.json" || is_log(LOG_FILE) || is_log(LOG_DIR)
}

/// The names that the log of `server` has in its formats.
pub(super) fn log_names(server: Owner) -> impl Iterator<Item = &'static str> {
    let usual = all().flat_map(|other| other.log.opens).filter(move |_| server.uses_raft_folder());
    let own =
        usual.filter(move |spot| spot.format.is_some_and(|format| server.store(format).is_some()));
    own.filter_map(|spot| Path::new(spot.path).file_name()?.to_str())
}

/// The names that the folder with the snapshots of `server` may have.
pub(super) fn snapshot_names(server: Owner) -> Vec<&'static str> {
    match snapshot_folder(server) {
        Some(folder) => vec![folder],
        None => [&IMMUTABLE_SNAPSHOTS, server.files.snapshot_folders].concat(),
    }
}

/// The files without Raft state that `server` rewrites when it starts on `log`.
pub(super) fn written_at_start(server: Owner, log: &Path) -> impl Iterator<Item = PathBuf> {
    let names = server.files.written_at_start;
    names.iter().map(move |name| parent_of(log).with_file_name(name))
}

/// The folder in the data directory of `server` in which its log lies, if that is known.
pub fn log_folder(server: Owner) -> Option<&'static Path> {
    let of_log = server.files.raft_state.first().and_then(|log| Path::new(*log).parent());
    let usual = || server.uses_raft_folder().then_some(Path::new("raft"));
    of_log.filter(|it| server.is_known && it.file_name().is_some()).or_else(usual)
}

/// The folder beside the log in which `server` keeps its snapshots, if its log has a [`log_folder`].
pub(super) fn snapshot_folder(server: Owner) -> Option<&'static str> {
    log_folder(server)?;
    if server.uses_raft_folder() {
        return Some("snapshots");
    }
    let (folder, _) = server.files.checked_with_log.first()?.split_once('/')?;
    Some(folder)
}

/// The ids, keys and other files that `server` needs besides the Raft state of its `log`.
pub(super) fn needed_files(server: Owner, log: &Path, data_dir: Option<&Path>) -> Vec<PathBuf> {
    let undo = server.operation.undo.into_iter();
    let carried = undo.flat_map(|it| it.carried.iter().chain(it.keyrings));
    let carried = carried.map(|name| parent_of(log).with_file_name(name));
    let always = server.files.always_needed.iter().filter_map(|name| Some(data_dir?.join(name)));
    carried.chain(always).collect()
}
