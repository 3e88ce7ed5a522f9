//! Decides where in a node the files of a backup belong, and which of the node's files are Raft state.

use std::path::{Path, PathBuf};

use raftlog_store::node_files::{
    LOG_DIR, LOG_FILE, NodeFiles, OwnFiles, Role, is_application_file, log_folder,
};
use raftlog_store::open::app_files::usual_fastlog;
use raftlog_store::redb::holds_log;
use raftlog_store::servers::usual_format_at;
use raftlog_store::target::placeholder::Placeholder;
use raftlog_store::target::{CHANGES_FOLDER, INSIDE};
use raftlog_store::{Format, Owner, Recognised, RedbSchema};
use raftlog_vfs::{Fs, parent_of};

use crate::backup::Part;
use crate::backup::in_place::{Error, Unpacked, absolute};
use crate::change::Node;
use crate::node::logs::{NodeLogs, ReadLog};

/// All paths are absolute.
pub(super) struct Place {
    /// Nothing above this directory is changed.
    pub top: PathBuf,
    /// Where the file or directory that was backed up belongs.
    pub root: PathBuf,
    /// The log afterwards.
    pub log: PathBuf,
    pub format: Format,
    /// Whether the node is that of a known server.
    pub has_server: bool,
    /// Whether the operator has named the log, whose directory may be no node.
    pub is_log_named: bool,
    /// What the node's log needs besides its own files.
    pub companions: Vec<PathBuf>,
    /// The log in the unpacked backup.
    pub unpacked_log: PathBuf,
    /// The files of the node before and after the change.
    pub files: NodeFiles,
    /// The files of the node's log before the change.
    log_files: Vec<PathBuf>,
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
        let data_dir = server.map(|server| server.root_around(fs, &data_dir)).unwrap_or(data_dir);
        let top = if data_dir.starts_with(&named) { named.clone() } else { data_dir.clone() };
        // Without files, the description only guesses at a log that is missing.
        let found =
            own.map(|it| &it.opened.description).or(found.filter(|it| !it.files.is_empty()));
        // Without its log, a directory may pass for the store of another program that shares it.
        let is_other_store =
            |it: &Recognised| it.format != backup.format() && absolute(fs, &it.store) == top;
        let names_fastlog =
            found.is_some_and(|found| found.format == Format::FastLog && is_other_store(found));
        if names_fastlog && unpacked.fs.list(unpacked.path).is_err() {
            return Err(Error::Misfit(format!(
                "it is a FastLog, which cannot hold the file of another log; restore to {} instead",
                parent_of(&top).display()
            )));
        }
        let own = own.filter(|it| !is_other_store(&it.opened.description));
        // The only redb file that is left may be the state machine.
        let is_database = |found: &Recognised| {
            own.is_none()
                && found.format == Format::Redb
                && is_dir(&named)
                && matches!(holds_log(fs, &found.store, &RedbSchema::default()), Ok(false))
        };
        let found = found.filter(|found| !is_other_store(found) && !is_database(found));
        let own_log = found.map(|it| absolute(fs, it.server_place.as_ref().unwrap_or(&it.store)));
        // A log from before the move to FastLog belongs at the path of the placeholder.
        let left_fastlog = found
            .filter(|found| found.format == Format::FastLog && backup.format() != Format::FastLog);
        let placeholder =
            left_fastlog.and_then(|found| Placeholder::near(fs, &found.store, &found.path));
        let own_log = placeholder.map(|found| absolute(fs, &found.path)).or(own_log);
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
        let is_whole_node = inside.parent().is_some() && Part::of(unpacked.manifest).is_none();
        let is_lower = root != named && root.starts_with(&named);
        if is_whole_node && is_lower && !root.ends_with(&unpacked.manifest.source) {
            return Err(Error::Misfit(format!(
                "the only log is in {}, which may be a copy; to restore {} itself, move that folder out of it",
                root.display(),
                named.display()
            )));
        }
        let log: PathBuf = root.iter().chain(inside).collect();
        let all_logs = if own.is_some() { all.paths.as_slice() } else { &[] };
        let all_logs = all_logs
            .iter()
            .chain(found.iter().flat_map(|it| it.other_logs.iter().chain([&it.store])));
        let mut files = NodeFiles::around(&top, &log);
        if let Some(server) = server {
            files.add_server(server, backup.format(), &data_dir);
        } else if backup.opened.description.has_free_names() {
            files.ignore_names();
        }
        let mut companions = Vec::from_iter(found.and_then(Recognised::stable_file));
        for old_log in found.map(|found| absolute(fs, &found.store)).into_iter().chain(own_log) {
            files.add(old_log, Role::Log);
        }
        // These files fit only the log that is replaced. A restored FastLog still needs those that lie
        // outside its backup.
        let of_logs = all.read.iter().map(|log| NodeFiles::by_names(&log.opened.description));
        for before in of_logs.filter(|_| own.is_some()).chain(node.files().cloned()) {
            for path in
                before.paths(|role| matches!(role, Role::State | Role::Base | Role::Placeholder))
            {
                let in_node = absolute(fs, path);
                // A file on another disk may be in use by another copy of the node.
                let is_own = node.has_file(path) || server.is_some();
                if in_node.starts_with(&root) || (backup.format() != Format::FastLog && is_own) {
                    files.add(in_node, before.role(path));
                } else {
                    companions.push(in_node);
                }
            }
        }
        // An interrupted restore into a mount point has left this, and it keeps the server from starting.
        files.add(top.join(INSIDE), Role::Candidate);
        let log_files =
            found.iter().flat_map(|it| &it.files).map(|it| absolute(fs, &it.path)).collect();
        let in_node = |file: &Path| Some(root.join(file.strip_prefix(unpacked.path).ok()?));
        // A node that has lost its FastLog no longer shows where its state machine is.
        for state in NodeFiles::by_names(&backup.opened.description)
            .paths(|role| role == Role::State)
            .filter_map(in_node)
        {
            files.add(state, Role::State);
        }
        // The description of a directory also lists the files that its reader ignores.
        let of_backup = OwnFiles::of_log(backup.opened.store.as_ref()).filter_map(in_node);
        let of_node = own.iter().flat_map(|log| OwnFiles::of_log(log.opened.store.as_ref()));
        let all_log_files = of_node.map(|it| absolute(fs, it)).chain(of_backup).collect();
        let mut own_files = OwnFiles::new(fs, &top, Vec::new(), all_log_files);
        own_files.add_those_of(&files);
        // A further log must not stay, but behind a link it may be another program's.
        for further in all_logs {
            files.add(absolute(fs, further), Role::Log);
        }
        Ok(Place {
            has_server: server.is_some(),
            is_log_named: !is_dir(&named),
            companions,
            top,
            root,
            log,
            format: backup.format(),
            unpacked_log,
            files,
            log_files,
            own_files,
        })
    }

    /// For a backup without a readable log, which is `unpacked` and belongs in the directory `named`.
    pub fn of_directory(fs: &dyn Fs, named: &Path, unpacked: &Path) -> Place {
        let root = absolute(fs, named);
        // No path of the backup is known to be Raft state, so no link is followed.
        let mut files = NodeFiles::around(&root, &root.join(CHANGES_FOLDER));
        files.ignore_names();
        Place {
            top: root.clone(),
            log: root.clone(),
            format: usual_format_at(&root),
            has_server: false,
            is_log_named: false,
            companions: Vec::new(),
            unpacked_log: unpacked.to_owned(),
            files,
            log_files: Vec::new(),
            own_files: OwnFiles::new(fs, &root, Vec::new(), Vec::new()),
            root,
        }
    }

    /// As [`Place::of_directory`], for a backup of one file that belongs at `path`.
    pub fn of_file(fs: &dyn Fs, path: &Path, unpacked: &Path) -> Place {
        let file = absolute(fs, path);
        let directory = Place::of_directory(fs, parent_of(&file), unpacked);
        let mut files = NodeFiles::around(&directory.top, &file);
        files.ignore_names();
        Place { log: file.clone(), root: file, is_log_named: true, files, ..directory }
    }

    /// Whether the server itself follows a link at `path`, to a log or state on another disk. The files
    /// of a backup are written behind no other link.
    pub fn is_followed(&self, path: &Path) -> bool {
        self.files.follows_link(path) || self.log_files.iter().any(|file| file == path)
    }

    /// Whether `path` is the node's log, and the backup has the FastLog into which it was converted.
    pub fn is_old_log_of_backup(&self, path: &Path) -> bool {
        self.format == Format::FastLog
            && self.log == usual_fastlog(path)
            && self.log_files == [path]
            && !self.has_server
    }

    /// Whether `path` is or lies in something that the application keeps in the directory of its log.
    pub fn is_of_application(&self, path: &Path) -> bool {
        let top = path.ancestors().find(|it| it.parent() == Some(&self.log));
        top.is_some_and(|top| is_application_file(self.format, top))
    }
}

/// The directory below which `path` is `end`.
fn without_end(path: &Path, end: &Path) -> Option<PathBuf> {
    path.ancestors().nth(end.iter().count()).filter(|_| path.ends_with(end)).map(Path::to_owned)
}
