//! Decides whether the files in a directory show that a server has kept a log there. Any program may
//! use a name such as `raft` or `state_machine`, so such a name is not enough. It takes files that the
//! server has written, or the layout of a young node, which may be no more than an empty `raft/snapshots`.

use std::path::Path;

use crate::io::files::bytes_at;
use crate::servers::is_uuid;
use raftlog_vfs::{FileKind, Fs, parent_of};

/// How much of a text file is read.
const TEXT_BYTES_MAX: usize = 4096;

/// What the files in a directory say about a log that is not there.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Evidence {
    /// They have nothing in common with the server's files except names.
    Names,
    /// A young node that has lost its log looks like this. That counts only if the directory has no
    /// unknown files, which may be the log of another program.
    Layout,
    /// The server or its Raft library has written them.
    Files,
}

impl Evidence {
    pub(crate) fn of(has_files: bool, has_layout: bool) -> Evidence {
        match (has_files, has_layout) {
            (true, _) => Evidence::Files,
            (false, true) => Evidence::Layout,
            (false, false) => Evidence::Names,
        }
    }
}

/// The beginning of the file at `path`. Empty if it is no regular file, or cannot be read.
pub(crate) fn text_of(fs: &dyn Fs, path: &Path) -> String {
    if !is_file(fs, path) {
        return String::new();
    }
    let bytes = bytes_at(fs, path, 0, TEXT_BYTES_MAX).ok().flatten().unwrap_or_default();
    String::from_utf8_lossy(&bytes).into_owned()
}

pub(crate) fn is_file(fs: &dyn Fs, path: &Path) -> bool {
    fs.metadata(path).is_ok_and(|found| found.kind == FileKind::File)
}

pub(crate) fn is_empty_dir(fs: &dyn Fs, path: &Path) -> bool {
    fs.list(path).is_ok_and(|names| names.is_empty())
}

/// Whether `dir` has the `node-id` that Consul, Nomad and Vault make up.
pub(crate) fn has_node_id(fs: &dyn Fs, dir: &Path) -> bool {
    is_uuid(text_of(fs, &dir.join("node-id")).trim())
}

/// Whether `folder` has a snapshot of hashicorp/raft, which is a directory named `TERM-INDEX-TIME`.
pub(crate) fn has_snapshot(fs: &dyn Fs, folder: &Path) -> bool {
    let is_snapshot = |path: &Path| {
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        let parts: Vec<&str> = name.trim_end_matches(".tmp").split('-').collect();
        let has_name = parts.len() == 3 && parts.iter().all(|part| part.parse::<u64>().is_ok());
        let has_state = is_file(fs, &path.join("state.bin"));
        let meta = path.join("meta.json");
        (has_name && (has_state || is_file(fs, &meta)))
            || text_of(fs, &meta).contains("\"ConfigurationIndex\"")
    };
    fs.list(folder).unwrap_or_default().iter().any(|path| is_snapshot(path))
}

/// Whether something has the place of the BoltDB file `log`, and may be what damage has left of it.
pub(crate) fn has_remains_at(fs: &dyn Fs, log: &Path) -> bool {
    fs.symlink_metadata(log).is_ok()
        && fs.list(log).is_err()
        && !text_of(fs, log).starts_with("SQLite format 3")
}

/// The evidence of hashicorp/raft in a folder `raft`.
pub(crate) fn in_raft_folder(fs: &dyn Fs, raft: &Path) -> Evidence {
    let peers = text_of(fs, &raft.join("peers.json"));
    let has_files = has_snapshot(fs, &raft.join("snapshots"))
        || has_remains_at(fs, &raft.join("raft.db"))
        || is_file(fs, &raft.join("wal/wal-meta.db"))
        || text_of(fs, &raft.join("peers.info")).contains("peers.json")
        || peers.contains("\"non_voter\"")
        // Vault's state may be too damaged to be recognised.
        || is_file(fs, &parent_of(raft).join("vault.db"));
    // The library creates `snapshots` at its first start.
    Evidence::of(has_files, is_empty_dir(fs, &raft.join("snapshots")))
}
