//! Which files beside a log belong to its node.

use std::path::{Path, PathBuf};

use crate::store::Owner;
use crate::store::servers::owner_of_directory;
use crate::vfs::{Fs, OpenMode};

/// The folder in the data directory of `server` in which its log lies, if that is known.
pub(crate) fn log_folder(server: Owner) -> Option<&'static Path> {
    let of_log = server.files.raft_state.first().and_then(|log| Path::new(*log).parent());
    let usual = || server.uses_raft_folder().then_some(Path::new("raft"));
    of_log.filter(|it| server.is_known && it.file_name().is_some()).or_else(usual)
}

/// The folder beside the log in which `server` keeps its snapshots, if its log has a [`log_folder`].
pub(crate) fn snapshot_folder(server: Owner) -> Option<&'static str> {
    log_folder(server)?;
    if server.uses_raft_folder() {
        return Some("snapshots");
    }
    let (folder, _) = server.files.checked_with_log.first()?.split_once('/')?;
    Some(folder)
}

/// The names in the directory `root` that certainly hold no Raft state: a program's text log, and
/// whatever a known server keeps beside that state.
pub(crate) fn unrelated(fs: &dyn Fs, root: &Path) -> Vec<PathBuf> {
    let own = owner_of_directory(fs, root).map(|server| server.files.raft_state);
    let is_own = |path: &Path, name: &&str| root.join(name).starts_with(path);
    let mut paths = fs.list(root).unwrap_or_default();
    paths.retain(|path| match own {
        Some(own) => !own.iter().any(|name| is_own(path, name)),
        None => is_text_log(fs, path),
    });
    paths
}

/// RocksDB calls its write-ahead logs `*.log` too.
pub(crate) fn is_text_log(fs: &dyn Fs, path: &Path) -> bool {
    let mut head = [0; 256];
    let mut is_text = || {
        let read = fs.open(path, OpenMode::Read).ok()?.read_at(0, &mut head).ok()?;
        Some(!head.iter().take(read).any(|byte| matches!(byte, 0..=6)))
    };
    let stem = path.file_stem().unwrap_or_default().to_string_lossy();
    path.extension().is_some_and(|end| end == "log" || end == "out" || end == "err")
        && stem.parse::<u64>().is_err()
        && is_text() == Some(true)
}
