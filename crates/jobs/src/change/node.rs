//! The node that a change applies to: its directory, its logs, and the files that its server writes.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use raftlog_model::Code;
use raftlog_store::journal::{self, Recorded, Status, resolved};
use raftlog_store::node_files::{NodeFiles, Role, is_application_file};
use raftlog_store::open::app_files::app_files_at;
use raftlog_store::open::recognise;
use raftlog_store::servers::usual_format_at;
use raftlog_store::target::CHANGES_FOLDER;
use raftlog_store::target::placeholder::Placeholder;
use raftlog_store::{Format, Found, Input, OpenError, OpenOptions, Recognised, StoreError};
use raftlog_vfs::{Fs, Held, LockError, parent_of};

use crate::change::Error;
use crate::change::files::{children, failed, files_below, is_dir, is_file, is_newer};
use crate::change::trust::own_changed_paths;

/// A log, which need not exist.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Log {
    /// Its file or directory.
    pub path: PathBuf,
    /// Its format.
    pub format: Format,
}

impl Log {
    /// The log in `format` at `path`.
    pub fn new(path: impl Into<PathBuf>, format: Format) -> Log {
        Log { path: path.into(), format }
    }
}

/// A data directory, or a log outside of one. It may be damaged in any way.
#[derive(Clone)]
pub struct Node {
    pub(super) fs: Arc<dyn Fs>,
    /// The directory that gets the folder of changes, without links.
    pub(super) home: PathBuf,
    /// Its log. A directory may also have two, or no sign of one.
    pub(super) logs: Vec<Log>,
    /// The logs, and the other paths that hold Raft state, whether or not they exist.
    pub(super) parts: Vec<PathBuf>,
    /// Its changes so far, oldest first.
    pub(super) changes: Vec<Recorded>,
    description: Option<Recognised>,
    files: Option<NodeFiles>,
    /// Whether each log below its directory is known to be a copy.
    has_only_copies: bool,
}

impl Node {
    /// The node at `path`: a data directory, or a log.
    ///
    /// # Errors
    /// `Unrecognised` if nothing is there, or something that is not a node.
    pub fn at(fs: &Arc<dyn Fs>, path: &Path, options: &OpenOptions) -> Result<Node, Error> {
        Node::with_log(fs, path, options, None)
    }

    /// As [`Node::at`]. If the caller has the node's `log` open, it is not read again.
    pub(crate) fn with_log(
        fs: &Arc<dyn Fs>,
        path: &Path,
        options: &OpenOptions,
        log: Option<Input<'_>>,
    ) -> Result<Node, Error> {
        let mut changes = journal::concerning(fs.as_ref(), path)?;
        let mut logs = Vec::new();
        let description = match recognise(fs, path, options) {
            Ok(Found::Store(found)) => Some(*found),
            Ok(_) => return Err(Error::Unfit(path.to_owned(), "this is an archive, not a node")),
            // The node is half changed, so only its journal describes it.
            Err(ref error) if let Some(home) = home_of_unfinished(error) => {
                if changes.is_empty() {
                    changes = journal::all_in(fs.as_ref(), home)?;
                }
                None
            }
            // A path with a journal is a node even if it is missing, because a change may have removed it.
            Err(error) if !is_damaged_node(fs.as_ref(), path, &error) && changes.is_empty() => {
                return Err(Error::Unrecognised(path.to_owned(), Box::new(error)));
            }
            Err(error) => {
                let place = place_of_log(fs.as_ref(), path, &error);
                logs = candidates(fs, &error);
                place
            }
        };
        let files = description.as_ref().map(|found| NodeFiles::of(fs.as_ref(), found));
        let state = files.iter().flat_map(|files| files.paths(Role::is_raft_state));
        let mut parts = Vec::from_iter(state.map(Path::to_owned));
        if let Some(found) = &description {
            let places = [&found.store].into_iter().chain(&found.server_place);
            logs.extend(places.map(|place| Log::new(place, found.format)));
            if changes.is_empty() && found.copy_folder(fs.as_ref(), path).is_none() {
                changes = changes_of_log(fs, found, log)?;
            }
        }
        // The logs come last among the parts.
        parts.retain(|part| logs.iter().all(|log| log.path != *part));
        parts.extend(logs.iter().map(|log| log.path.clone()));
        // All changes of a node use the same home.
        let home = match changes.last() {
            Some(change) => change.home.clone(),
            None => home_of(fs.as_ref(), path, description.as_ref()),
        };
        changes.retain(|change| change.home == home);
        Ok(Node {
            fs: Arc::clone(fs),
            home,
            logs,
            parts,
            changes,
            description,
            files,
            has_only_copies: false,
        })
    }

    /// The directory `named` as a node without a log, because the logs that were found in it are copies.
    pub(crate) fn without_copies(self, named: &Path) -> Node {
        let Node { fs, mut changes, .. } = self;
        let home = resolved(fs.as_ref(), named);
        changes.retain(|change| change.home == home);
        Node {
            fs,
            home,
            logs: Vec::new(),
            parts: Vec::new(),
            changes,
            description: None,
            files: None,
            has_only_copies: true,
        }
    }

    pub(super) fn fs(&self) -> &dyn Fs {
        self.fs.as_ref()
    }

    /// `path` with its links resolved, as far as it exists.
    pub(super) fn resolved(&self, path: &Path) -> PathBuf {
        resolved(self.fs(), path)
    }

    /// Keeps other raftlog processes from changing the node, until the result is dropped.
    pub(super) fn claim(&self) -> Result<Option<Box<dyn Held>>, Error> {
        let folder = self.home.join(CHANGES_FOLDER);
        self.fs.claim(&folder).map_err(|error| match error {
            LockError::Held(_) => Error::Busy,
            LockError::Io(error) => failed("lock", &folder)(error),
        })
    }

    /// Whether it is the result of [`Node::without_copies`].
    pub(crate) fn has_only_copies(&self) -> bool {
        self.has_only_copies
    }

    /// Refuses a node that is only a copy inside the directory that the operator has `named`.
    pub(crate) fn refuse_copy(&self, named: &Path) -> Result<(), StoreError> {
        let fs = self.fs();
        let Some(found) = self.description() else { return Ok(()) };
        if found.format == Format::FastLog
            && !resolved(fs, &found.store).starts_with(resolved(fs, named))
            && let Some(files) = app_files_at(&self.fs, &found.store, named)
        {
            files.refuse_linked_copy(fs, named)?;
        }
        found.refuse_copy_folder(fs, named)
    }

    /// Its files, unless it has several logs or no sign of one.
    pub(crate) fn files(&self) -> Option<&NodeFiles> {
        self.files.as_ref()
    }

    /// The paths of its logs.
    pub(crate) fn log_paths(&self) -> impl Iterator<Item = &Path> {
        self.logs.iter().map(|log| log.path.as_path())
    }

    /// For a change that removes the log. If that is a directory, it cannot hold the folder of changes,
    /// so the folder goes beside it where that is possible.
    pub fn housed_beside_log(mut self) -> Node {
        let fs = self.fs();
        let above = parent_of(&self.home).to_owned();
        let is_log = self.logs.iter().any(|log| resolved(fs, &log.path) == self.home);
        let can_move_up =
            !fs.is_mount_point(&self.home).unwrap_or(true) && fs.check_writable(&above).is_ok();
        if is_log && can_move_up && self.changes.is_empty() {
            self.home = above;
        }
        self
    }

    /// For a change that also replaces files of this `log`, which raftlog may not have chosen.
    pub(crate) fn with_second_log(mut self, log: Log) -> Node {
        let fs = self.fs();
        if self.logs.iter().all(|own| resolved(fs, &own.path) != resolved(fs, &log.path)) {
            self.parts.push(log.path.clone());
            self.logs.push(log);
        }
        self
    }

    /// The directory that has the folder of changes.
    pub fn home(&self) -> &Path {
        &self.home
    }

    /// What is known about its log, or about the place of a missing one.
    pub fn description(&self) -> Option<&Recognised> {
        self.description.as_ref()
    }

    /// The path at which the node is checked in `fs`: the first of these paths that exists.
    ///
    /// 1. Its data directory, because only a whole directory shows whether the server will start.
    /// 2. `new_log`, to which the log may have moved, unless it lies in the `named` directory.
    /// 3. The path that the operator has `named`.
    /// 4. Its home.
    pub fn subject(&self, fs: &dyn Fs, named: &Path, new_log: Option<&Path>) -> PathBuf {
        let data_dir = self.description().and_then(|found| found.data_dir.as_deref());
        // Each ancestor is resolved, because a link on the way may lead to another disk.
        let is_in_named_dir = |log: &Path| {
            fs.list(named).is_ok()
                && log.ancestors().any(|ancestor| resolved(fs, ancestor).starts_with(&self.home))
        };
        let new_log = new_log.filter(|log| !is_in_named_dir(log));
        let mut paths = [data_dir, new_log, Some(named)].into_iter().flatten();
        paths.find(|path| fs.metadata(path).is_ok()).unwrap_or(&self.home).to_owned()
    }

    /// The same node in `fs`, which shows further files.
    pub(crate) fn seen_in(&self, fs: &Arc<dyn Fs>) -> Node {
        Node { fs: Arc::clone(fs), ..self.clone() }
    }

    /// Its changes so far, oldest first.
    pub fn changes(&self) -> &[Recorded] {
        &self.changes
    }

    /// Whether `file` is known to be this node's: it is inside the node, or a change has put it in place.
    pub(crate) fn has_file(&self, file: &Path) -> bool {
        let file = self.resolved(file);
        let is_below_named =
            self.description().is_some_and(|found| file.starts_with(self.resolved(&found.path)));
        file.starts_with(&self.home)
            || is_below_named
            || own_changed_paths(&self.changes).contains(&file)
    }

    /// The change that was interrupted.
    pub fn unfinished(&self) -> Option<&Recorded> {
        self.changes.iter().find(|change| !change.status.is_finished())
    }

    /// Refuses a node whose interrupted change must first be finished or reverted.
    pub(super) fn refuse_unfinished(&self) -> Result<(), Error> {
        let Some(change) = self.unfinished() else { return Ok(()) };
        let command =
            if change.status == Status::Reverting { "revert" } else { &change.journal.command };
        Err(Error::OtherUnfinished { command: command.to_owned() })
    }

    /// Its last change, if that is in effect.
    pub fn last_change(&self) -> Option<&Recorded> {
        self.changes.last().filter(|change| change.status == Status::Applied)
    }

    /// What the operator must observe after its last change, unless the times of its files show that its
    /// server has run since.
    pub fn conditions_of_start(&self) -> &[String] {
        let fs = self.fs();
        let Some(last) = self.last_change() else { return &[] };
        if last.journal.conditions.is_empty() {
            return &[];
        }
        let files = files_below(fs, &last.journal.watched).unwrap_or_default();
        // The journal is written after the new files, so only a server can have written a newer file.
        let has_run = files.iter().any(|file| is_newer(fs, file, &last.file()));
        if has_run { &[] } else { &last.journal.conditions }
    }

    /// The real paths of its parts.
    pub(crate) fn watched(&self) -> Vec<PathBuf> {
        self.parts.iter().map(|part| self.resolved(part)).collect()
    }

    /// The real paths of what the application keeps in the directory of its log.
    pub(super) fn application_files(&self) -> Vec<PathBuf> {
        let fs = self.fs();
        let mut files = Vec::new();
        for log in &self.logs {
            let listed = children(fs, &resolved(fs, &log.path)).unwrap_or_default();
            files.extend(listed.into_iter().filter(|path| is_application_file(log.format, path)));
        }
        files
    }

    /// Whether `path` is a part of the node, or a directory between the home and a part.
    pub(crate) fn leads_to_part(&self, path: &Path) -> bool {
        let real = self.resolved(path);
        self.parts.iter().any(|part| {
            let ancestors = part.ancestors().map(|ancestor| self.resolved(ancestor));
            ancestors.take_while(|ancestor| *ancestor != self.home).any(|ancestor| ancestor == real)
                || real == self.resolved(part)
        })
    }
}

/// The changes whose journals are found from the log rather than from the path that the operator has named.
fn changes_of_log(
    fs: &Arc<dyn Fs>,
    found: &Recognised,
    log: Option<Input<'_>>,
) -> Result<Vec<Recorded>, StoreError> {
    let changes = journal::concerning(fs.as_ref(), &found.store)?;
    if changes.is_empty()
        && let Some(placeholder) = distant_placeholder(fs, found, log)
    {
        return journal::concerning(fs.as_ref(), &placeholder);
    }
    Ok(changes)
}

/// The placeholder that has replaced the old log of a FastLog, if it is in another folder. The journal of
/// the conversion stays there.
fn distant_placeholder(
    fs: &Arc<dyn Fs>,
    found: &Recognised,
    log: Option<Input<'_>>,
) -> Option<PathBuf> {
    // The FastLog records the path, but reading that record takes a pass over the log.
    let is_near = Placeholder::near(fs.as_ref(), &found.store, &found.store).is_some();
    if found.format != Format::FastLog || is_near {
        return None;
    }
    let files = match log.filter(|log| log.description.store == found.store) {
        Some(log) => log.app_files(fs.as_ref()),
        None => app_files_at(fs, &found.store, &found.path),
    };
    Some(files?.placeholder?.path)
}

/// The home of the interrupted change that `error` reports, if it reports one.
fn home_of_unfinished(error: &OpenError) -> Option<&Path> {
    let journal =
        error.finding().filter(|finding| finding.code == Code::UNFINISHED_CHANGE)?.file()?;
    journal.parent()?.parent()
}

/// Whether `error` says only that the log at the existing `path` is damaged, missing or not alone.
fn is_damaged_node(fs: &dyn Fs, path: &Path, error: &OpenError) -> bool {
    let is_about_log = matches!(
        error.other(),
        None | Some(StoreError::NotFound { .. } | StoreError::Ambiguous { .. })
    );
    is_about_log && fs.metadata(path).is_ok()
}

/// Where the log of a node that was not recognised is, or should be.
pub(crate) fn place_of_log(fs: &dyn Fs, path: &Path, error: &OpenError) -> Option<Recognised> {
    if let Some(found) = error.description() {
        return Some(found.clone());
    }
    let is_file = is_file(fs, path);
    let server = error.remains.as_deref().map(|(server, _)| *server);
    let usual = server.and_then(|server| Some(path.join(server.files.raft_state.first()?)));
    let named = error.finding().and_then(|finding| finding.file()).map(Path::to_owned);
    let log = named.or(usual).or(is_file.then(|| path.to_owned()))?;
    let mut found = Recognised::around_in(fs, path, &log);
    found.format = usual_format_at(&log);
    if found.data_dir.is_none() && !is_file && log != path {
        found.data_dir = Some(path.to_owned());
    }
    Some(found)
}

/// The logs of a directory that has several.
fn candidates(fs: &Arc<dyn Fs>, error: &OpenError) -> Vec<Log> {
    let alone = OpenOptions { alone: true, ..OpenOptions::default() };
    let log = |path: &PathBuf| match recognise(fs, path, &alone) {
        Ok(Found::Store(found)) => Some(Log::new(path, found.format)),
        _ => None,
    };
    error.candidates().iter().filter_map(log).collect()
}

/// The home of a node without changes: its data directory, or else `path` or the directory around it.
fn home_of(fs: &dyn Fs, path: &Path, found: Option<&Recognised>) -> PathBuf {
    let data_dir = found.and_then(|found| found.data_dir.as_deref()).filter(|dir| is_dir(fs, dir));
    // A log that is a directory may be a volume, beside which nothing can be written.
    let nearest_dir = if is_dir(fs, path) { path } else { parent_of(path) };
    let home = resolved(fs, data_dir.unwrap_or(nearest_dir));
    // The program of such a log would take the old files in the folder of changes for its own.
    let is_read_as_log = found.is_some_and(|found| {
        found.format.reads_subdirectories() && resolved(fs, &found.store) == home
    });
    if is_read_as_log { parent_of(&home).to_owned() } else { home }
}
