//! Tells the node's files from those of other programs, where a symbolic link leads out of the node.
//!
//! A link to the root of a disk also leads to whatever else is kept there, and a backup has followed it.
//! A name such as `db` proves nothing in that place, so only the names of the node's own server count.

use std::path::{Path, PathBuf};

use crate::backup::state::needed_files;
use crate::fastlog::format::{ANCHOR_FILE, RESERVE_FILE, SEGMENT_SUFFIX};
use crate::node::files::{SNAPSHOT_NAMES, log_folder};
use crate::store::Owner;
use crate::vfs::{Fs, parent_of};

/// The files that hashicorp/raft and its servers keep in the folder of the log.
const BESIDE_LOG: [&str; 3] = ["raft.db", "peers.info", "peers.json"];

/// The paths are absolute, and pass through the node's links.
pub(super) struct OwnFiles {
    /// The node's directory, without links.
    real_top: Option<PathBuf>,
    /// These belong to the node with all that is below them.
    files: Vec<PathBuf>,
    /// The logs and the snapshots. A link may have put such a directory on a shared disk too.
    state: Vec<PathBuf>,
    /// Whether the server is known to have no other files.
    pub is_complete: bool,
}

impl OwnFiles {
    /// For the node in `top`, with these paths of Raft `state`, and these files in its logs.
    pub fn new(fs: &dyn Fs, top: &Path, state: Vec<PathBuf>, log_files: Vec<PathBuf>) -> OwnFiles {
        OwnFiles {
            real_top: fs.canonicalize(top).ok(),
            files: log_files,
            state,
            is_complete: false,
        }
    }

    /// Adds what `server` keeps in `data_dir` besides its `log`.
    pub fn add_those_of(&mut self, server: Option<Owner>, log: &Path, data_dir: &Path) {
        let snapshot_folders: &[&str] = match server.filter(|it| log_folder(*it).is_some()) {
            Some(server) if server.uses_raft_folder() => &["snapshots"],
            Some(_) => &["snap"],
            None => &SNAPSHOT_NAMES,
        };
        self.state.extend(snapshot_folders.iter().map(|name| log.with_file_name(name)));
        self.files.extend(BESIDE_LOG.map(|name| log.with_file_name(name)));
        let Some(server) = server else { return };
        self.is_complete = log_folder(server).is_some();
        self.files.extend(needed_files(server, log, Some(data_dir)));
        let written = server.files.written_at_start.iter();
        self.files.extend(written.map(|name| parent_of(log).with_file_name(name)));
    }

    /// Whether `path` lies outside the node, and is not known to belong to it.
    pub fn lacks(&self, fs: &dyn Fs, path: &Path) -> bool {
        let real_dir = fs.canonicalize(parent_of(path)).ok();
        let is_outside =
            real_dir.zip(self.real_top.as_ref()).is_some_and(|(dir, top)| !dir.starts_with(top));
        is_outside && !self.has(path)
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

/// Whether a segment, a snapshot or a FastLog's file has such a `name`. A damaged log cannot list its files,
/// and no log lists those that it has only prepared.
fn is_name_of_state(name: &str) -> bool {
    /// The time in the name of a snapshot, `2-8193-1700000000000`, has that many. A date has fewer.
    const DIGITS_MIN: usize = 13;
    let (stem, _) = name.split_once('.').unwrap_or((name, ""));
    let is_numbered = stem.starts_with(|first: char| first.is_ascii_digit())
        && stem.bytes().all(|byte| byte.is_ascii_hexdigit() || byte == b'-');
    let is_long = stem.split('-').any(|number| number.len() >= DIGITS_MIN);
    let has_known_suffix = name.ends_with(SEGMENT_SUFFIX) || name.ends_with(".tmp");
    (is_numbered && (is_long || has_known_suffix)) || [ANCHOR_FILE, RESERVE_FILE].contains(&name)
}
