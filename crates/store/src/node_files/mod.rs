//! Says which files are the node, and what role each has. A job decides only what to do with a role.
//!
//! `names` has the names that servers use, `copies` tells a copy from the node, `foreign` finds what holds
//! no Raft state, and `own_files` judges the files on a disk that the node shares with other programs.

mod copies;
mod foreign;
mod names;
mod own_files;

use std::path::{Path, PathBuf};

use crate::api::Format;
use crate::servers::{Owner, Recognised, all};
use raftlog_store_core::app_files::AppFiles;
use raftlog_vfs::{Fs, parent_of};

pub(crate) use crate::servers::set_aside::LOG_DIRECTORIES;
pub use copies::inserted_folder;
pub(crate) use copies::{copy_folders, is_copy_of};
pub use foreign::{
    has_name_of_text_log, is_application_file, is_reserved, is_text_log, may_be_written_since,
    may_hold_state, unrelated,
};
pub(crate) use names::STORE_DIRECTORIES;
pub use names::{
    IMMUTABLE_SNAPSHOTS, LOG_DIR, LOG_FILE, VOTE, log_folder, may_lead_to_node, state_names,
};
use names::{needed_files, written_at_start};
pub use own_files::OwnFiles;

/// What a path is to a node.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Role {
    /// The log, one of its files, or the file with the term and the vote.
    Log,
    /// The store of the state machine.
    State,
    /// Snapshots of the state machine.
    Snapshot,
    /// An id, a key or another file that decides whether the server starts, and as which node.
    Identity,
    /// What a rollback needs besides the log.
    Base,
    /// What has the path of a log that was converted.
    Placeholder,
    /// A log that the server would open with another setting, such as a conversion.
    Candidate,
    /// A retired file or a copy, which no server opens.
    Copy,
    /// A file of the file system or of another program.
    Foreign,
}

impl Role {
    /// Whether such files are consistent only with each other, so that a change must account for them all.
    pub fn is_raft_state(self) -> bool {
        !matches!(self, Role::Identity | Role::Copy | Role::Foreign)
    }
}

/// The paths of a node with their roles. They are spelled as the server opens them, so they may pass
/// through links. They need not exist, and may lie outside the root.
#[derive(Clone, Debug)]
pub struct NodeFiles {
    /// The name of this directory and of those above it mean nothing, as with a node in `/var/db`.
    root: PathBuf,
    log: PathBuf,
    server: Option<Owner>,
    /// See [`Recognised::has_free_names`].
    has_free_names: bool,
    paths: Vec<(PathBuf, Role)>,
}

impl NodeFiles {
    /// The files of the node that was `found`. No directory is searched.
    pub fn of(fs: &dyn Fs, found: &Recognised) -> NodeFiles {
        let mut files = NodeFiles::by_names(found);
        // A file that is reached without a link is covered by the path of the log.
        for file in &found.files {
            let mut way = file.path.ancestors().take_while(|path| !found.store.starts_with(path));
            if way.any(|path| fs.read_link(path).is_ok()) {
                files.add(file.path.clone(), Role::Log);
            }
        }
        files
    }

    /// As [`NodeFiles::of`], without what only the disk shows.
    pub fn by_names(found: &Recognised) -> NodeFiles {
        let mut files = NodeFiles::around(&found.path, &found.store);
        for log in &found.other_logs {
            files.add(log.clone(), Role::Candidate);
        }
        if let (Some(server), Some(data_dir)) = (found.server(), &found.data_dir) {
            files.add_server(server, found.format, data_dir);
        }
        if let Some(file) = found.stable_file() {
            files.add(file, Role::Log);
        }
        if let Some(application) = &found.app_files {
            files.add_application(application);
        }
        files
    }

    /// Adds what an application keeps around its FastLog.
    fn add_application(&mut self, application: &AppFiles) {
        if let Some(placeholder) = &application.placeholder {
            self.add(placeholder.path.clone(), Role::Placeholder);
        }
        if let Some(state) = application.own_split_state() {
            self.add(state.to_owned(), Role::State);
        }
        if let Some(base) = &application.base {
            self.add(base.clone(), Role::Base);
        }
    }

    /// The node in `root`, of which only the path of the `log` is known.
    pub fn around(root: &Path, log: &Path) -> NodeFiles {
        let paths = vec![(log.to_owned(), Role::Log)];
        NodeFiles {
            root: root.to_owned(),
            log: log.to_owned(),
            server: None,
            has_free_names: false,
            paths,
        }
    }

    /// Lets no name, such as `snapshots` or `db`, make a file Raft state. Links with such names are still
    /// followed.
    pub fn ignore_names(&mut self) {
        self.has_free_names = true;
    }

    /// Gives `path`, and all that is below it, a role.
    pub fn add(&mut self, path: PathBuf, role: Role) {
        self.paths.push((path, role));
    }

    /// Adds what `server` keeps in `data_dir` besides its log, which has this `format`.
    pub fn add_server(&mut self, server: Owner, format: Format, data_dir: &Path) {
        let log = self.log.clone();
        self.server = Some(server).filter(|server| server.is_known);
        // Beside a log that is a whole node lie other nodes.
        if log != data_dir {
            for name in names::log_names(server).filter(|name| !log.ends_with(name)) {
                self.add(log.with_file_name(name), Role::Candidate);
            }
            for name in names::snapshot_names(server) {
                self.add(log.with_file_name(name), Role::Snapshot);
            }
        }
        if let Some(file) = server.files.state_file {
            self.add(data_dir.join(file.name), Role::State);
        }
        if let Some(file) = server.stable_file(format, &log) {
            self.add(file, Role::Log);
        }
        for file in needed_files(server, &log, Some(data_dir)) {
            self.add(file, Role::Identity);
        }
    }

    /// The same node, if the directory `from` is reached as `root`.
    pub fn seen_at(mut self, from: &Path, root: &Path) -> NodeFiles {
        for path in self.paths.iter_mut().map(|(path, _)| path).chain([&mut self.log]) {
            if let Ok(below) = path.strip_prefix(from) {
                *path = root.iter().chain(below).collect();
            }
        }
        NodeFiles { root: root.to_owned(), ..self }
    }

    /// The known paths whose role `is_wanted`.
    pub fn paths(&self, is_wanted: fn(Role) -> bool) -> impl Iterator<Item = &Path> {
        self.paths.iter().filter(move |(_, role)| is_wanted(*role)).map(|(path, _)| path.as_path())
    }

    /// The role of the nearest known path at or above `path`, or else the role that its name shows.
    pub fn role(&self, path: &Path) -> Role {
        let role_of = |above: &Path| {
            let known = self.paths.iter().rfind(|(known, _)| known == above);
            known.map(|(_, role)| *role).or_else(|| self.role_near_log(above, Role::of_file_name))
        };
        path.ancestors().find_map(role_of).unwrap_or(Role::Foreign)
    }

    /// A name counts only in a directory on the way to the log. A task of Nomad can create links elsewhere
    /// in the data directory, and those must never be followed.
    fn role_near_log(&self, path: &Path, by_name: fn(&Path) -> Option<Role>) -> Option<Role> {
        let is_inside = path == self.log || !self.root.starts_with(path);
        if is_inside && self.is_near_log(path) { by_name(path) } else { None }
    }

    /// Whether `path` is in a directory on the way to the log.
    pub fn is_near_log(&self, path: &Path) -> bool {
        // Nacos has a directory for each group below the path of its log.
        path.parent()
            .is_some_and(|dir| self.log.starts_with(dir) || dir.parent() == Some(&self.log))
    }

    /// Whether the server follows a link at `path` to its log, its state or its id.
    pub fn follows_link(&self, path: &Path) -> bool {
        let is_in_use = |role: Role| role.is_raft_state() && role != Role::Candidate;
        self.paths(is_in_use).any(|own| own.starts_with(path))
            || path.ancestors().any(|above| self.role_near_log(above, Role::of_name).is_some())
    }

    /// Whether `path` is, holds or lies in something that the server is known to need.
    pub fn is_needed(&self, path: &Path) -> bool {
        let mut identity = self.paths(|role| role == Role::Identity);
        self.follows_link(path)
            || identity.any(|own| own.starts_with(path) || path.starts_with(own))
    }

    /// Whether any server with this log may open `path`, or create something there. The files that would
    /// identify the server may be behind `path`.
    pub(crate) fn may_be_needed(&self, path: &Path, data_dir: Option<&Path>) -> bool {
        let files_of = |server| {
            written_at_start(server, &self.log).chain(needed_files(server, &self.log, data_dir))
        };
        let is_in_folder_of_log = data_dir.is_some() && path.starts_with(parent_of(&self.log));
        let is_conversion = path.with_extension("") == self.log;
        is_in_folder_of_log
            || is_conversion
            || self.follows_link(path)
            || all().flat_map(files_of).any(|file| file.starts_with(path))
    }

    /// The files besides the log that the server opens for writing when it starts.
    pub fn written_at_start(&self) -> Vec<PathBuf> {
        let mut files = Vec::from_iter(self.paths(|role| role == Role::State).map(Path::to_owned));
        if let Some(server) = self.server {
            let checked = server.files.checked_with_log.iter();
            files.extend(checked.map(|name| self.log.with_file_name(name)));
            files.extend(written_at_start(server, &self.log));
        }
        files
    }

    /// The directories in which a name can show Raft state. Outside the folder of a known server, a name
    /// such as `snapshots` is the operator's.
    pub fn state_dirs(&self) -> impl Iterator<Item = &Path> {
        let depth = if self.server.and_then(log_folder).is_some() { 1 } else { usize::MAX };
        self.log.ancestors().skip(1).take(depth).filter(|dir| dir.starts_with(&self.root))
    }

    /// Whether `path` itself is a log or a leftover of one, the snapshots, a state file, a vote, or a file
    /// that replaces the members.
    pub fn is_raft_state(&self, path: &Path) -> bool {
        self.paths(Role::is_raft_state).any(|own| own == path)
            || (!self.has_free_names
                && self.state_dirs().any(|dir| dir == parent_of(path))
                && names::is_raft_state_of(self.server, path))
    }
}
