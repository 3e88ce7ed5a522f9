//! Decides where in a node the files of a backup belong, and which of the node's files are Raft state.

use std::path::{Path, PathBuf};

use crate::backup::Part;
use crate::backup::in_place::own_files::OwnFiles;
use crate::backup::in_place::{Error, Unpacked, absolute};
use crate::change::Node;
use crate::node::files::{log_folder, snapshot_folder};
use crate::node::logs::{NodeLogs, ReadLog};
use crate::store::servers::file_names::{
    VOTE, belongs_to_server, is_application_file, state_names,
};
use crate::store::target::INSIDE;
use crate::store::{Format, Owner, Recognised};
use crate::vfs::{Fs, parent_of};

/// The names under which the servers with a folder for their log keep a file, and a directory.
const LOG_FILE: &str = "raft.db";
const LOG_DIR: &str = "wal";

/// All paths are absolute.
pub(super) struct Place {
    /// Nothing above this directory is changed.
    pub top: PathBuf,
    /// Where the file or directory that was backed up belongs.
    pub root: PathBuf,
    /// The log afterwards.
    pub log: PathBuf,
    format: Format,
    /// The log in the unpacked backup.
    pub unpacked_log: PathBuf,
    /// The logs before the change, and the other paths that are Raft state whatever their names are.
    pub state: Vec<PathBuf>,
    /// The directories in which a name can show Raft state.
    pub state_dirs: Vec<PathBuf>,
    /// The files of the node's log before the change.
    log_files: Vec<PathBuf>,
    snapshot_folders: &'static [&'static str],
    /// The names that show Raft state in `state_dirs`, apart from those of a log.
    state_names: Vec<&'static str>,
    pub own_files: OwnFiles,
}

impl Place {
    pub fn of(
        (fs, node, named): (&dyn Fs, &Node, &Path),
        all: &NodeLogs,
        (unpacked, server, backup): (&Unpacked<'_>, Option<Owner>, &ReadLog),
    ) -> Result<Place, Error> {
        let (named, found) = (absolute(fs, named), node.description());
        let own = all.furthest();
        let is_dir = |path: &Path| fs.list(path).is_ok();
        let server = server.or(found.and_then(|it| it.server())).filter(|it| it.is_known);
        let folder = server.and_then(log_folder);
        let data_dir = found.and_then(|it| it.data_dir.as_deref()).map(|dir| absolute(fs, dir));
        let above_part = Part::of(unpacked.manifest).and_then(|it| without_end(&named, &it.folder));
        let data_dir = data_dir.filter(|dir| is_dir(dir)).or(above_part).unwrap_or_else(|| {
            if is_dir(&named) { named.clone() } else { parent_of(&named).to_owned() }
        });
        let top = if data_dir.starts_with(&named) { named.clone() } else { data_dir.clone() };
        // Without files, the description only guesses at a log that is missing.
        let found =
            own.map(|it| &it.opened.description).or(found.filter(|it| !it.files.is_empty()));
        // Without its log, a directory may pass for the store of another program that shares it.
        let is_other_store =
            |it: &Recognised| it.format != backup.format() && absolute(fs, &it.store) == top;
        let own = own.filter(|it| !is_other_store(&it.opened.description));
        let found = found.filter(|it| !is_other_store(it));
        let own_log = found.map(|it| absolute(fs, it.server_place.as_ref().unwrap_or(&it.store)));
        let usual_dir = folder.map(|folder| data_dir.join(folder));
        let log_dir = match (&own_log, usual_dir) {
            (Some(log), usual) if usual.as_deref().is_none_or(|dir| !is_dir(dir)) => {
                Some(parent_of(log).to_owned())
            }
            (_, usual) => usual,
        };
        let unpacked_log = backup.opened.description.store.clone();
        let inside = unpacked_log.strip_prefix(unpacked.path).unwrap_or(Path::new(""));
        let root = match inside.parent() {
            // The backup is the log itself.
            None => {
                let is_file = unpacked.fs.list(unpacked.path).is_err();
                let same_format = own_log
                    .clone()
                    .filter(|_| found.is_some_and(|it| it.format == backup.format()));
                let name = match (folder, is_file) {
                    (Some(_), true) => LOG_FILE.as_ref(),
                    (Some(_), false) => LOG_DIR.as_ref(),
                    (None, _) => Path::new(&unpacked.manifest.source)
                        .file_name()
                        .unwrap_or(LOG_FILE.as_ref()),
                };
                match (same_format, &log_dir) {
                    (Some(log), _) => log,
                    (None, _) if is_file && !is_dir(&named) => named.clone(),
                    (None, Some(dir)) => dir.join(name),
                    (None, None) if is_file => data_dir.join(name),
                    (None, None) => data_dir.clone(),
                }
            }
            Some(above_log) => match log_dir.as_deref().and_then(|dir| without_end(dir, above_log))
            {
                Some(root) if root.starts_with(&top) => root,
                None if own_log.is_none() => top.clone(),
                _ => {
                    let inside = inside.display();
                    return Err(Error::Misfit(format!(
                        "its log is at {inside}, but the node's log has a different path"
                    )));
                }
            },
        };
        let log: PathBuf = root.iter().chain(inside).collect();
        let all_logs = if own.is_some() { all.paths.as_slice() } else { &[] };
        let all_logs = all_logs
            .iter()
            .chain(found.iter().flat_map(|it| it.other_logs.iter().chain([&it.store])));
        let mut state: Vec<PathBuf> = found.iter().map(|it| absolute(fs, &it.store)).collect();
        state.extend(own_log.into_iter().chain([log.clone()]));
        state
            .extend(server.and_then(|it| it.files.state_file).map(|file| data_dir.join(file.name)));
        state.extend(server.and_then(|it| it.stable_file(backup.format(), &log)));
        // An interrupted restore into a mount point has left this, and it keeps the server from starting.
        state.push(top.join(INSIDE));
        // Outside the folder of a known server, a name such as `snapshots` is the operator's.
        let depth = if folder.is_some() { 1 } else { usize::MAX };
        let state_dirs = log.ancestors().skip(1).take(depth).filter(|dir| dir.starts_with(&top));
        let state_dirs = state_dirs.map(Path::to_owned).collect();
        let snapshot_folders = server.map_or(&[][..], |it| it.files.snapshot_folders);
        let state_names = match server.and_then(snapshot_folder) {
            Some(own) => vec![own],
            None => [&state_names(), &VOTE[..], snapshot_folders].concat(),
        };
        let log_files =
            found.iter().flat_map(|it| &it.files).map(|it| absolute(fs, &it.path)).collect();
        let in_node = |file: &Path| Some(root.join(file.strip_prefix(unpacked.path).ok()?));
        // The description of a directory also lists the files that its reader ignores.
        let of_backup = OwnFiles::of_log(backup.opened.store.as_ref()).filter_map(in_node);
        let of_node = own.iter().flat_map(|log| OwnFiles::of_log(log.opened.store.as_ref()));
        let all_log_files = of_node.map(|it| absolute(fs, it)).chain(of_backup).collect();
        let mut own_files = OwnFiles::new(fs, &top, state.clone(), all_log_files);
        // A further log must not stay, but behind a link it may be another program's.
        state.extend(all_logs.map(|it| absolute(fs, it)));
        own_files.add_those_of(server, &log, &data_dir);
        Ok(Place {
            top,
            root,
            log,
            format: backup.format(),
            unpacked_log,
            state,
            state_dirs,
            log_files,
            snapshot_folders,
            state_names,
            own_files,
        })
    }

    /// Whether the server itself follows a link at `path`, to a log or state on another disk. The files
    /// of a backup are written behind no other link.
    pub fn is_followed(&self, path: &Path) -> bool {
        let is_for_snapshots = self.snapshot_folders.iter().any(|name| path.ends_with(name));
        self.log.starts_with(path)
            || self.state.iter().chain(&self.log_files).any(|it| it == path)
            || (is_for_snapshots && self.is_state(path))
            || belongs_to_server(path, &self.log, &self.top)
    }

    /// Whether `path` is or lies in something that the application keeps in the directory of its log.
    pub fn is_of_application(&self, path: &Path) -> bool {
        let top = path.ancestors().find(|it| it.parent() == Some(&self.log));
        top.is_some_and(|top| is_application_file(self.format, top))
    }

    /// Whether `path` is a log or a leftover of one, the snapshots, a state file, a vote, or a file
    /// that replaces the members.
    pub fn is_state(&self, path: &Path) -> bool {
        let is_log = |name: &str| {
            let file = path.file_name().unwrap_or_default().to_string_lossy();
            file.strip_prefix(name).is_some_and(|rest| rest.is_empty() || rest.starts_with('.'))
        };
        let has_state_name = || {
            let mut names = self.state_names.iter().chain(&["peers.json"]);
            names.any(|name| path.ends_with(name)) || is_log(LOG_FILE) || is_log(LOG_DIR)
        };
        self.state.iter().any(|it| it == path)
            || (self.state_dirs.iter().any(|dir| dir == parent_of(path)) && has_state_name())
    }
}

/// The directory below which `path` is `end`.
fn without_end(path: &Path, end: &Path) -> Option<PathBuf> {
    path.ancestors().nth(end.iter().count()).filter(|_| path.ends_with(end)).map(Path::to_owned)
}
