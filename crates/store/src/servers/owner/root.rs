//! Finds the data directory of a log. The path of the log only suggests a directory, because an
//! operator may name a data directory `server` or `raft`. The files around the log decide.

use std::path::{Path, PathBuf};

use crate::api::Format;
use crate::servers::snapshots::is_hashicorp_format;
use crate::servers::{Owner, Site, UNKNOWN_PROGRAM, all, data_dir};
use raftlog_vfs::{Fs, parent_of};

impl Site<'_> {
    /// The data directory of the log at `store`, if the log is where a server keeps it. `depth` is
    /// the number of names at the end of `store` that lie below the path which the operator gave.
    pub(crate) fn root_of(
        fs: &dyn Fs,
        format: Format,
        store: &Path,
        depth: usize,
    ) -> Option<PathBuf> {
        let suggested = data_dir(format, store)?;
        if UNKNOWN_PROGRAM.data_dir(format, store).is_none() || suggested == store {
            return Some(suggested);
        }
        let folder = store.parent()?;
        let root = folder.parent()?;
        let site = Site { fs, root, store, format };
        let server = site.ownership().map(|found| found.server).filter(|server| server.is_known);
        match server {
            Some(server) if server.has_log_folder(&suggested, folder) => Some(suggested),
            // Its log lies directly in its data directory, which has a folder `raft` of its own.
            Some(server) if server.files.peers_folder.is_some() => None,
            Some(_) => Some(root.to_owned()),
            None if depth == 1 && !site.may_be_of_hashicorp_raft() => None,
            // The files do not decide, so the names count, but only those below the given path.
            None if depth > 2 && suggested != Path::new("") => Some(suggested),
            None => Some(root.to_owned()),
        }
    }

    /// Whether the files in `dir` show that it is a whole data directory, whatever its name is.
    pub(crate) fn is_root(fs: &dyn Fs, dir: &Path) -> bool {
        let has = |name: &str| fs.metadata(&dir.join(name)).is_ok();
        all().any(|server| {
            let mut logs = server.log.homes.iter().map(|home| home.path);
            logs.any(|log| log.contains('/') && has(log))
                || server.files.state_file.is_some_and(|file| has(file.name))
                || server.log.may_be_lost.is_some_and(|(names, _)| names.iter().copied().all(has))
        })
    }

    /// A log that was converted to another format still has the library's snapshots next to it.
    fn may_be_of_hashicorp_raft(self) -> bool {
        is_hashicorp_format(self.format) || self.exists(&self.store.with_file_name("snapshots"))
    }
}

impl Owner {
    /// The data directory, if `dir` is known to belong to this server, for example from a backup.
    /// `dir` may be a subdirectory that has too few files left to show its server.
    #[doc(hidden)]
    pub fn root_around(self, fs: &dyn Fs, dir: &Path) -> PathBuf {
        let has_files = ["raft", "node-id"].iter().any(|name| fs.metadata(&dir.join(name)).is_ok());
        match dir.parent() {
            Some(root) if has_files && self.has_log_folder(root, &dir.join("raft")) => {
                root.to_owned()
            }
            _ => dir.to_owned(),
        }
    }

    /// Whether this server is known to keep its log in `folder` if `root` is its data directory.
    pub(crate) fn has_log_folder(self, root: &Path, folder: &Path) -> bool {
        self.files.raft_state.first().is_some_and(|log| parent_of(&root.join(log)) == folder)
    }
}
