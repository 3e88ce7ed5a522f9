//! The flags that locate a node: `--wal-dir` and `--redb-*`.
//!
//! A printed command that lacks them reads other files than the command that printed it. Findings are
//! rendered by public functions that take no session, so the flags are recorded once, when the command
//! line is parsed, and every command about a node is built by [`command`].

use std::cell::RefCell;
use std::path::{Path, PathBuf};

use crate::store::journal::resolved;
use crate::store::servers::usual_place_of_log;
use crate::ui::quote::quoted_path;
use crate::vfs::os::OsFs;
use crate::vfs::{Fs, parent_of};

#[derive(Default)]
struct Location {
    /// The `--redb-*` flags, each with a leading space.
    redb_flags: String,
    /// Each `--wal-dir`, after the [`log_folder`] of its node.
    wal_dirs: Vec<(PathBuf, PathBuf)>,
}

thread_local! {
    static CURRENT: RefCell<Location> = RefCell::default();
}

/// Records the flags of the command that this thread runs. `wal_dirs` has each node with its `--wal-dir`.
pub fn record<'p>(redb_flags: String, wal_dirs: impl Iterator<Item = (&'p Path, &'p PathBuf)>) {
    let wal_dirs = wal_dirs.filter_map(|(node, dir)| Some((log_folder(node)?, dir.clone())));
    CURRENT.set(Location { redb_flags, wal_dirs: wal_dirs.collect() });
}

/// `raftlog NAME NODE`, then `more`, which is empty or has a leading space, and then the flags.
pub fn command(name: &str, node: &Path, more: &str) -> String {
    command_on_all(name, &[node], more)
}

/// As [`command`], for several nodes.
pub fn command_on_all<P: AsRef<Path>>(name: &str, nodes: &[P], more: &str) -> String {
    let paths: Vec<String> = nodes.iter().map(|node| quoted_path(node.as_ref())).collect();
    format!("raftlog {name} {}{more}{}", paths.join(" "), flags(nodes))
}

/// The flags for a command that reads these `nodes`, each with a leading space.
pub fn flags<P: AsRef<Path>>(nodes: &[P]) -> String {
    let flag = |node: &P| Some(format!(" --wal-dir {}", quoted_path(&wal_dir_of(node.as_ref())?)));
    // A command takes `--wal-dir` for each of its nodes, or for none.
    let wal_flags: Option<String> = nodes.iter().map(flag).collect();
    redb_flags() + &wal_flags.unwrap_or_default()
}

/// The flags that are the same for all nodes.
pub fn redb_flags() -> String {
    CURRENT.with_borrow(|location| location.redb_flags.clone())
}

/// The `--wal-dir` that was given for `node`.
pub fn wal_dir_of(node: &Path) -> Option<PathBuf> {
    CURRENT.with_borrow(|Location { wal_dirs, .. }| {
        let folder = wal_dirs.first().and_then(|_| log_folder(node))?;
        wal_dirs.iter().find(|(known, _)| *known == folder).map(|(_, dir)| dir.clone())
    })
}

/// The folder in which the log of `node` usually lies. It is the same for every spelling of `node`. If that
/// folder is gone, the path of the node stands for it.
fn log_folder(node: &Path) -> Option<PathBuf> {
    match usual_place_of_log(&OsFs, node) {
        Some(log) => OsFs.canonicalize(parent_of(&log)).ok(),
        None => Some(resolved(&OsFs, node)),
    }
}
