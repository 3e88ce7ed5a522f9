//! Plans the restore of a backup in which raftlog reads no log. Any file may be a part of that log, so a
//! directory is replaced as a whole.

use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use raftlog_model::Severity;
use raftlog_model::change::Action;
use raftlog_model::event::Observer;
use raftlog_store::journal::resolved;
use raftlog_store::node_files::{NodeFiles, Role, is_reserved};
use raftlog_store::open::app_files::is_same_place;
use raftlog_store::servers::owner_of_directory;
use raftlog_store::target::placeholder::Placeholder;
use raftlog_store::{Input, Level, OpenOptions, Owner, StoreError};
use raftlog_vfs::{Clock, FileKind, Fs};

use crate::backup::files_only::{
    files_below, finds_no_log, has_files, has_no_readable_log, refuse_in_use,
};
use crate::backup::in_place::actions::Actions;
use crate::backup::in_place::place::Place;
use crate::backup::in_place::{Error, Replacement, Unpacked, absolute, later_files};
use crate::backup::manifest::{NAMES_MAX, NotPacked};
use crate::backup::{self, VerdictFinding, begins_as_backup, is_named_as_tar};
use crate::change::{Goal, Node};
use crate::node::is_about_rows;
use crate::node::logs::NodeLogs;

impl Unpacked<'_> {
    /// Whether the backup is of a directory whose log raftlog does not read, as opposed to one with a damaged
    /// or missing log.
    pub(super) fn is_unread(
        &self,
        clock: &dyn Clock,
        options: &OpenOptions,
    ) -> Result<bool, StoreError> {
        if self.manifest.is_files_only() {
            return Ok(true);
        }
        // The damage may be that a link to the log led to nothing.
        let lacks_link = self.manifest.not_packed.iter().any(|line| line.kind == NotPacked::LINK);
        let verdict = &self.manifest.verdict;
        if verdict.not_judged.is_none() || (verdict.is_damaged() && lacks_link) {
            return Ok(false);
        }
        Ok(has_no_readable_log(self.fs, clock, self.path, options)?)
    }

    /// Whether raftlog only fails to recognise an application's log in the backup. Other options or another
    /// release may have read that log when the backup was made, and may have misjudged its rows.
    pub(super) fn is_unrecognised(
        &self,
        clock: &dyn Clock,
        options: &OpenOptions,
    ) -> Result<bool, StoreError> {
        let product = self.manifest.layout.as_ref().and_then(|node| Owner::with_id(&node.product));
        if product.is_some_and(|server| server.is_known) {
            return Ok(false);
        }
        let verdict = &self.manifest.verdict;
        let mut errors = Vec::from_iter(verdict.findings.iter().map(VerdictFinding::read));
        errors.retain(|finding| finding.is_error());
        if verdict.is_damaged() && (errors.is_empty() || !errors.iter().all(is_about_rows)) {
            return Ok(false);
        }
        Ok(finds_no_log(self.fs, clock, self.path, options)?)
    }

    /// Plans the change to the directory or file `named`, which has the logs `own`.
    pub(super) fn replace_unread(
        &self,
        fs: &Arc<dyn Fs>,
        clock: &dyn Clock,
        node: &Node,
        named: &Path,
        own: &NodeLogs,
        observer: &mut dyn Observer,
    ) -> Result<Replacement, Error> {
        let shared = fs;
        let fs = shared.as_ref();
        let is_one_file = self.fs.list(self.path).is_err();
        let place = if is_one_file {
            Place::of_file(fs, &self.path_of_file(fs, named)?, self.path)
        } else {
            Place::of_directory(fs, named, self.path)
        };
        self.refuse_other_node(fs, &place.top, own)?;
        let mut files = Vec::from_iter(files_below(fs, &place.root));
        if is_one_file {
            files.extend(fs.metadata(&place.root).ok().map(|_| place.root.clone()));
        } else {
            self.refuse_other_directory(fs, &place.root, own)?;
        }
        let is_excluded = later_files::exclusion_test(&place, self);
        files.retain(|file| !file.ancestors().any(&is_excluded));
        refuse_in_use(fs, clock, &files, Duration::ZERO).map_err(|error| match error {
            backup::Error::Store(error) => Error::Store(error),
            backup::Error::Io(error) => Error::Store(error.into()),
            other => Error::Misfit(other.to_string()),
        })?;

        let mut actions = Actions::of((fs, node), &place, self, observer)?;
        let skipped = actions.findings.iter().find(|finding| finding.severity > Severity::Info);
        if let Some(link) = skipped.and_then(|finding| finding.file()) {
            return Err(Error::Misfit(format!(
                "{} is a symbolic link, but the backup has a file or directory there",
                link.display()
            )));
        }
        let replaces_data = if is_one_file {
            !files.is_empty() || !own.paths.is_empty()
        } else {
            has_data(fs, &place.root)
        };
        if is_one_file {
            // A node that is named by its placeholder has no log, but its directory shows the FastLog.
            let mut in_directory = None;
            if own.read.is_empty() && Placeholder::at(fs, &place.root).is_some() {
                let options = OpenOptions::default();
                in_directory = Some(NodeLogs::read(
                    shared,
                    clock,
                    &place.top,
                    &options,
                    Level::Quick,
                    observer,
                )?);
            }
            let logs = in_directory.as_ref().unwrap_or(own);
            let retired = files_of_successor(fs, node, logs, &place.root);
            actions.list.extend(retired.into_iter().map(Action::SetAside));
        } else if replaces_data {
            for path in std::mem::take(&mut actions.unmatched) {
                let must_stay = |path: &Path| is_excluded(path) || self.must_stay(fs, &place, path);
                set_aside(fs, path, &must_stay, &mut actions.list);
            }
        }
        if !actions.list.is_empty() {
            self.replace_equal_files(fs, &place, &mut actions.list);
        }
        let findings = std::mem::take(&mut actions.findings);
        let mut change = self.change_of(fs, node, &place, actions)?;
        change.goal = Goal::Any;
        change.unread_directory = Some(place.root.clone());
        change.replaces_unread_data = replaces_data;
        Ok(Replacement { change, findings })
    }

    /// Where the only file of the backup belongs, if the operator has `named` it or its directory.
    fn path_of_file(&self, fs: &dyn Fs, named: &Path) -> Result<PathBuf, Error> {
        if fs.list(named).is_err() {
            return Ok(named.to_owned());
        }
        let name = Path::new(&self.manifest.source).file_name();
        let path = name.map(|name| named.join(name)).filter(|path| fs.list(path).is_err());
        // Nothing shows which of several files the backup replaces, or in which folder it belongs.
        path.filter(|path| fs.symlink_metadata(path).is_ok() || !has_data(fs, named)).ok_or_else(
            || {
                Error::Misfit(format!(
                    "it has no file {:?}; specify the file that the backup replaces",
                    self.manifest.source
                ))
            },
        )
    }

    /// Refuses a `dir` that belongs to a server, which could not use the files of the backup.
    fn refuse_other_node(&self, fs: &dyn Fs, dir: &Path, own: &NodeLogs) -> Result<(), Error> {
        let server = own.furthest().and_then(|log| log.node.server);
        if let Some(server) = server.filter(|server| server.is_known) {
            return Err(Error::Foreign(format!(
                "raftlog reads no log in it, but the node has a log of {}",
                server.name
            )));
        }
        // A node whose log is damaged or lost is still that server's.
        let owner = owner_of_directory(fs, dir).filter(|server| server.is_known);
        if let Some(server) = owner
            && owner_of_directory(self.fs.as_ref(), self.path) != owner
        {
            return Err(Error::Foreign(format!(
                "raftlog reads no log in it, but the node has files of {}",
                server.name
            )));
        }
        Ok(())
    }

    /// Everything that the backup lacks is moved away, so a wrong path must not pass.
    fn refuse_other_directory(&self, fs: &dyn Fs, dir: &Path, own: &NodeLogs) -> Result<(), Error> {
        if fs.list(dir).is_err() {
            return Err(Error::Misfit("it is the backup of a whole directory".to_owned()));
        }
        if own.paths.len() > 1 && !resolved(fs, dir).ends_with(&self.manifest.source) {
            return Err(Error::Misfit("it holds several logs".to_owned()));
        }
        let names = self.fs.list(self.path).unwrap_or_default();
        let mut names = names.iter().filter_map(|path| path.file_name());
        let shares_name = names.any(|name| fs.symlink_metadata(&dir.join(name)).is_ok());
        if has_data(fs, dir) && !shares_name && !resolved(fs, dir).ends_with(&self.manifest.source)
        {
            return Err(Error::Misfit("it has other files, and none of the backup's".to_owned()));
        }
        Ok(())
    }

    /// Whether the backup has left `path` out on purpose, or `path` holds no data of the program.
    fn must_stay(&self, fs: &dyn Fs, place: &Place, path: &Path) -> bool {
        let kind = fs.symlink_metadata(path).map(|found| found.kind).ok();
        let is_backup =
            kind == Some(FileKind::File) && is_named_as_tar(path) && begins_as_backup(fs, path);
        let mut not_packed = self.manifest.not_packed.iter();
        is_backup
            || kind == Some(FileKind::Other)
            || not_packed.any(|line| place.root.join(&line.path) == path)
    }

    /// The program may later write to a file that equals the backup's now. Only old files that include it let
    /// `revert` bring back a consistent directory.
    fn replace_equal_files(&self, fs: &dyn Fs, place: &Place, actions: &mut Vec<Action>) {
        let mut installed = BTreeSet::new();
        for action in actions.iter() {
            if let Action::Install { at, .. } = action {
                installed.insert(at.clone());
            }
        }
        for new in files_below(self.fs.as_ref(), self.path) {
            let Ok(below) = new.strip_prefix(self.path) else { continue };
            let at = place.root.join(below);
            let is_file = fs.symlink_metadata(&at).is_ok_and(|found| found.kind == FileKind::File);
            if is_file && !at.ancestors().any(|path| installed.contains(path)) {
                actions.push(Action::Install { new, at });
            }
        }
    }
}

/// The FastLog that has succeeded the log at `file`, and the files that fit only that FastLog. If they stayed,
/// the node would have two logs, and no placeholder to keep the old build out.
fn files_of_successor(fs: &dyn Fs, node: &Node, own: &NodeLogs, file: &Path) -> Vec<PathBuf> {
    let is_file = |path: &Path| is_same_place(fs, path, file);
    let has_placeholder =
        |files: &NodeFiles| files.paths(|role| role == Role::Placeholder).any(is_file);
    let mut successors = Vec::from_iter(node.files().cloned().filter(has_placeholder));
    for log in &own.read {
        let files = NodeFiles::by_names(&log.opened.description);
        let old_log = Input::from(&log.opened).app_files(fs).and_then(|found| found.old_log);
        if has_placeholder(&files) || old_log.as_deref().is_some_and(is_file) {
            successors.push(files);
        }
    }
    let mut paths = BTreeSet::new();
    for files in &successors {
        for path in files.paths(|role| matches!(role, Role::Log | Role::State | Role::Base)) {
            // A file on another disk may be in use by another copy of the node.
            if fs.symlink_metadata(path).is_ok() && node.has_file(path) && !is_file(path) {
                paths.insert(absolute(fs, path));
            }
        }
    }
    let is_topmost = |path: &&PathBuf| !path.ancestors().skip(1).any(|dir| paths.contains(dir));
    paths.iter().filter(is_topmost).cloned().collect()
}

/// Moves `path` to the old files, except for what must stay in it.
fn set_aside(
    fs: &dyn Fs,
    path: PathBuf,
    must_stay: &dyn Fn(&Path) -> bool,
    actions: &mut Vec<Action>,
) {
    if must_stay(&path) || is_reserved(fs, &path) {
        return;
    }
    let is_dir = fs.symlink_metadata(&path).is_ok_and(|found| found.kind == FileKind::Dir);
    let inside = if is_dir { fs.walk(&path, NAMES_MAX).unwrap_or_default() } else { Vec::new() };
    if inside.iter().any(|(path, _)| must_stay(path)) {
        for child in fs.list(&path).unwrap_or_default() {
            set_aside(fs, child, must_stay, actions);
        }
    } else {
        actions.push(Action::SetAside(path));
    }
}

/// Whether a program may have written to `dir`. A new volume has only empty directories, and hidden files
/// without contents, such as `.keep`.
fn has_data(fs: &dyn Fs, dir: &Path) -> bool {
    let is_data = |path: &PathBuf| {
        let Ok(found) = fs.symlink_metadata(path) else { return true };
        let name = path.file_name().unwrap_or_default();
        let is_hidden = name.as_encoded_bytes().starts_with(b".");
        match found.kind {
            FileKind::Dir => !is_reserved(fs, path) && has_files(fs, path),
            FileKind::File => !is_hidden || found.size_bytes > 0,
            FileKind::Link | FileKind::Other => !is_hidden,
        }
    };
    fs.list(dir).is_ok_and(|paths| paths.iter().any(is_data))
}
