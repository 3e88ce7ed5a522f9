//! The names of the files that servers keep beside their logs.

use std::path::{Path, PathBuf};

use crate::api::Format;
use crate::formats::is_of_application;
use crate::servers::{Owner, all};
use raftlog_vfs::parent_of;

/// Where servers keep their snapshots.
pub const SNAPSHOT_NAMES: [&str; 5] = ["snapshots", "snapshot", "snap", "rsnapshots", "wsnapshots"];
/// Where servers keep the database to which they apply their log.
pub const STATE_NAMES: [&str; 4] = ["db", "tablets", "p", "state_machine"];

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
pub const OTHERS: [&str; 5] = ["node-id", "peers.info", "peers.json", "keystore", "meta"];

/// Whether `path` is a file of the server whose log is `log`: it has one of the known names, in a
/// directory on the way to the log, or lies below such a name. A task of Nomad can create links
/// elsewhere in the data directory, and those must never be followed. The names of `top`
/// and of the directories above it mean nothing, as with a node in `/var/db`.
pub fn belongs_to_server(path: &Path, log: &Path, top: &Path) -> bool {
    let state = state_names();
    path.ancestors().filter(|one| *one == log || !top.starts_with(one)).any(|one| {
        let is_known = state.iter().chain(&OTHERS).chain(&VOTE).any(|name| one.ends_with(name));
        // Nacos has a directory for each group below the path of its log.
        let is_near = |dir: &Path| log.starts_with(dir) || dir.parent() == Some(log);
        is_known && one.parent().is_some_and(is_near)
    })
}

/// The ids, keys and other files that `server` needs besides the Raft state of its `log`.
pub fn needed_files(server: Owner, log: &Path, data_dir: Option<&Path>) -> Vec<PathBuf> {
    let undo = server.operation.undo.into_iter();
    let carried = undo.flat_map(|it| it.carried.iter().chain(it.keyrings));
    let carried = carried.map(|name| parent_of(log).with_file_name(name));
    let always = server.files.always_needed.iter().filter_map(|name| Some(data_dir?.join(name)));
    carried.chain(always).collect()
}

/// Whether `path`, in the directory of a log of `format`, is a file of the application and no Raft state.
pub fn is_application_file(format: Format, path: &Path) -> bool {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    let mut state_copies = all().filter_map(|server| server.files.state_copy);
    let is_state_copy =
        state_copies.any(|(copy, _)| name == copy || name.strip_suffix("-wal") == Some(copy));
    is_of_application(format, path) && !is_state_copy
}
