//! The node that a change applies to: its directory, its logs, and the files that its server writes.

use std::path::{Component, Path, PathBuf};
use std::sync::Arc;

use crate::change::Error;
use crate::change::files::{children, files_below};
use crate::change::resume::own_changed_paths;
use crate::model::Code;
use crate::store::journal::{self, Recorded, Status, resolved};
use crate::store::node_files::{NodeFiles, Role, is_application_file};
use crate::store::open::app_files::app_files_at;
use crate::store::open::recognise;
use crate::store::servers::usual_format_at;
use crate::store::target::placeholder::Placeholder;
use crate::store::{Format, Found, Input, OpenError, OpenOptions, Recognised, StoreError};
use crate::vfs::{FileKind, Fs, parent_of};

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
    /// See the fields.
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

/// A path of a node, with its links resolved.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Spot {
    pub real: PathBuf,
    /// The topmost directory of the node from which `real` is reached without passing a link or a mount
    /// point. Files can be renamed between `real` and any other path below it.
    pub anchor: PathBuf,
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
        let (description, mut logs) = match recognise(fs, path, options) {
            Ok(Found::Store(found)) => (Some(*found), Vec::new()),
            Ok(_) => return Err(Error::Unfit(path.to_owned(), "this is an archive, not a node")),
            Err(ref error) if let Some(home) = home_of_unfinished(error) => {
                if changes.is_empty() {
                    changes = journal::all_in(fs.as_ref(), home)?;
                }
                (None, Vec::new())
            }
            // A change may have removed the path.
            Err(error) if !is_damaged_node(fs.as_ref(), path, &error) && changes.is_empty() => {
                return Err(Error::Unrecognised(path.to_owned(), Box::new(error)));
            }
            Err(error) => (place_of_log(fs.as_ref(), path, &error), candidates(fs, &error)),
        };
        let files = description.as_ref().map(|found| NodeFiles::of(fs.as_ref(), found));
        let state = files.iter().flat_map(|files| files.paths(Role::is_raft_state));
        let mut parts = Vec::from_iter(state.map(Path::to_owned));
        if let Some(found) = &description {
            let places = [&found.store].into_iter().chain(&found.server_place);
            logs.extend(places.map(|place| Log::new(place, found.format)));
            if changes.is_empty() && found.copy_folder(fs.as_ref(), path).is_none() {
                changes = journal::concerning(fs.as_ref(), &found.store)?;
                if changes.is_empty()
                    && let Some(placeholder) = distant_placeholder(fs, found, log)
                {
                    changes = journal::concerning(fs.as_ref(), &placeholder)?;
                }
            }
        }
        parts.retain(|part| logs.iter().all(|log| log.path != *part));
        parts.extend(logs.iter().map(|log| log.path.clone()));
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

    /// Whether it is the result of [`Node::without_copies`].
    pub(crate) fn has_only_copies(&self) -> bool {
        self.has_only_copies
    }

    /// Refuses a node that is only a copy inside the directory that the operator has `named`.
    pub(crate) fn refuse_copy(&self, named: &Path) -> Result<(), StoreError> {
        let fs = self.fs.as_ref();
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
        let (fs, above) = (self.fs.as_ref(), parent_of(&self.home).to_owned());
        let is_log = self.logs.iter().any(|log| resolved(fs, &log.path) == self.home);
        let can_go =
            !fs.is_mount_point(&self.home).unwrap_or(true) && fs.check_writable(&above).is_ok();
        if is_log && can_go && self.changes.is_empty() {
            self.home = above;
        }
        self
    }

    /// For a change that also replaces files of this `log`, which raftlog may not have chosen.
    pub(crate) fn with_second_log(mut self, log: Log) -> Node {
        let fs = self.fs.as_ref();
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

    /// The path at which it is checked in `fs`. Only a whole directory shows whether its server
    /// will start, and a log that the operator has `named` may have moved to `new_log`.
    pub fn subject(&self, fs: &dyn Fs, named: &Path, new_log: Option<&Path>) -> PathBuf {
        let data_dir = self.description().and_then(|found| found.data_dir.as_deref());
        // A link on the way may lead to another disk.
        let is_in_named_dir = |log: &Path| {
            let mut way = log.ancestors().map(|it| resolved(fs, it));
            fs.list(named).is_ok() && way.any(|it| it.starts_with(self.home()))
        };
        let new_log = new_log.filter(|log| !is_in_named_dir(log));
        let mut paths = [data_dir, new_log, Some(named)].into_iter().flatten();
        paths.find(|it| fs.metadata(it).is_ok()).unwrap_or(self.home()).to_owned()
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
        let real = |path: &Path| resolved(self.fs.as_ref(), path);
        let file = real(file);
        let is_below_named = self.description().is_some_and(|it| file.starts_with(real(&it.path)));
        file.starts_with(&self.home)
            || is_below_named
            || own_changed_paths(&self.changes).contains(&file)
    }

    /// The change that was interrupted.
    pub fn unfinished(&self) -> Option<&Recorded> {
        self.changes.iter().find(|change| !change.status.is_finished())
    }

    /// Its last change, if that is in effect.
    pub fn last_change(&self) -> Option<&Recorded> {
        self.changes.last().filter(|change| change.status == Status::Applied)
    }

    /// What the operator must observe after its last change, unless the times of its files show that its
    /// server has run since.
    pub fn conditions_of_start(&self) -> &[String] {
        let fs = self.fs.as_ref();
        let Some(last) = self.last_change() else { return &[] };
        if last.journal.conditions.is_empty() {
            return &[];
        }
        let written = |file: &Path| fs.metadata(file).ok().map(|found| found.modified_unix_ns);
        let files = files_below(fs, last.journal.watched.iter().map(|path| &**path));
        // The journal is written after the new files.
        let has_run =
            files.unwrap_or_default().iter().any(|it| written(it) > written(&last.file()));
        if has_run { &[] } else { &last.journal.conditions }
    }

    /// The real paths of its parts.
    pub(crate) fn watched(&self) -> Vec<PathBuf> {
        self.parts.iter().map(|part| resolved(self.fs.as_ref(), part)).collect()
    }

    /// The real paths of what the application keeps in the directory of its log.
    pub(super) fn application_files(&self) -> Vec<PathBuf> {
        let (fs, mut files) = (self.fs.as_ref(), Vec::new());
        for log in &self.logs {
            let listed = children(fs, &resolved(fs, &log.path)).unwrap_or_default();
            files.extend(listed.into_iter().filter(|path| is_application_file(log.format, path)));
        }
        files
    }

    /// Whether `path` is the log or the snapshots of the node, or a directory above them.
    pub(crate) fn leads_to_part(&self, path: &Path) -> bool {
        let real = resolved(self.fs.as_ref(), path);
        let is_way_to = |part: &PathBuf| {
            let above = part.ancestors().map(|it| resolved(self.fs.as_ref(), it));
            above.take_while(|it| *it != self.home).any(|it| it == real)
                || real == resolved(self.fs.as_ref(), part)
        };
        self.parts.iter().any(is_way_to)
    }

    /// Resolves `path`. A link in its last component is followed only if `follows_link`.
    pub(super) fn locate(&self, path: &Path, follows_link: bool) -> Spot {
        let fs = self.fs.as_ref();
        let (dir, name) = match path.components().next_back() {
            Some(Component::Normal(name)) => (self.enter(parent_of(path)), name),
            _ => return self.enter(path),
        };
        let itself = dir.real.join(name);
        match fs.canonicalize(path) {
            Ok(real) if follows_link && real != itself => self.spot_outside(real),
            _ => Spot { real: itself, anchor: dir.anchor },
        }
    }

    /// The spot of the directory `dir`, whose anchor is that of the names in it.
    pub(super) fn enter(&self, dir: &Path) -> Spot {
        let (fs, real) = (self.fs.as_ref(), resolved(self.fs.as_ref(), dir));
        let is_own_anchor = real == self.home || fs.is_mount_point(&real).unwrap_or_default();
        let above = match dir.components().next_back() {
            _ if is_own_anchor => None,
            Some(Component::Normal(name)) => {
                Some(self.enter(parent_of(dir))).filter(|it| it.real.join(name) == real)
            }
            _ => (dir != real).then(|| self.enter(&real)),
        };
        // No directory above the node or above the target of a link is the node's to write in.
        let is_nodes = |above: &Spot| {
            above.real.starts_with(&self.home)
                || dir.ancestors().skip(1).any(|it| resolved(fs, it) == self.home)
                || self.logs.iter().any(|log| above.real.starts_with(resolved(fs, &log.path)))
                || self.holds_distant_fastlog(&above.real)
                || self.earlier_anchors().any(|anchor| above.real.starts_with(anchor))
        };
        let is_missing = fs.metadata(&real).is_err();
        match above.filter(|above| is_missing || is_nodes(above)) {
            Some(above) => Spot { real, anchor: above.anchor },
            None => Spot { anchor: real.clone(), real },
        }
    }

    /// Whether `dir` has the FastLog to which a placeholder leads. Its old files go beside it, so that a
    /// rollback leaves its path free.
    fn holds_distant_fastlog(&self, dir: &Path) -> bool {
        let distant = self.description().filter(|found| {
            found.format == Format::FastLog && !found.store.starts_with(&found.path)
        });
        distant.is_some_and(|found| parent_of(&resolved(self.fs.as_ref(), &found.store)) == dir)
            && self.fs.check_writable(dir).is_ok()
    }

    /// The anchors of its changes. A journal has real paths, which no longer show the link that led there.
    fn earlier_anchors(&self) -> impl Iterator<Item = &Path> {
        let work_dirs = self.changes.iter().flat_map(|change| &change.journal.work_dirs);
        work_dirs.filter_map(|dir| dir.parent()?.parent())
    }

    fn spot_outside(&self, real: PathBuf) -> Spot {
        Spot { anchor: self.enter(parent_of(&real)).anchor, real }
    }
}

/// The journal of a conversion stays with the old log, which may be in another folder than the FastLog.
fn distant_placeholder(
    fs: &Arc<dyn Fs>,
    found: &Recognised,
    log: Option<Input<'_>>,
) -> Option<PathBuf> {
    // Reading the record takes a pass over the log.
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

fn home_of_unfinished(error: &OpenError) -> Option<&Path> {
    let journal = error.finding().filter(|it| it.code == Code::UNFINISHED_CHANGE)?.file()?;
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
    let is_file = fs.metadata(path).is_ok_and(|found| found.kind == FileKind::File);
    let server = error.remains.as_deref().map(|(server, _)| *server);
    let usual = server.and_then(|server| Some(path.join(server.files.raft_state.first()?)));
    let named = error.finding().and_then(|it| it.file()).map(Path::to_owned);
    let log = named.or(usual).or(is_file.then(|| path.to_owned()))?;
    let mut found = Recognised::around_in(fs, path, &log);
    found.format = usual_format_at(&log);
    found.data_dir = found.data_dir.or((!is_file && log != path).then(|| path.to_owned()));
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

fn home_of(fs: &dyn Fs, path: &Path, found: Option<&Recognised>) -> PathBuf {
    let is_dir = |path: &&Path| fs.metadata(path).is_ok_and(|found| found.kind == FileKind::Dir);
    // A log that is a directory may be a volume, beside which nothing can be written.
    let data_dir = found.and_then(|it| it.data_dir.as_deref()).filter(is_dir);
    let home = resolved(fs, data_dir.or(Some(path).filter(is_dir)).unwrap_or(parent_of(path)));
    let is_read_as_log =
        found.is_some_and(|it| it.format.reads_subdirectories() && resolved(fs, &it.store) == home);
    if is_read_as_log { parent_of(&home).to_owned() } else { home }
}
