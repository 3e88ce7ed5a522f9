//! Lists the actions after which a node has the files of its backup, and no other Raft state.

use std::collections::BTreeSet;
use std::ffi::OsString;
use std::path::{Path, PathBuf};

use raftlog_model::bytes::set_len;
use raftlog_model::change::Action;
use raftlog_model::event::{Meter, Observer, Phase};
use raftlog_model::{Code, Finding, Findings, IoError, Severity};
use raftlog_store::fastlog::ANCHOR_FILE;
use raftlog_store::node_files::{Role, is_reserved, is_text_log, may_hold_state};
use raftlog_store::open::app_files::is_sqlite_journal;
use raftlog_store::target::{Ownership, wal_placeholder};
use raftlog_store::{Format, StoreError, place_of};
use raftlog_vfs::{FileKind, Fs, OpenMode, parent_of, read_exact_at};

use crate::archive::BLOCK_BYTES;
use crate::backup::file_list::is_database;
use crate::backup::in_place::Unpacked;
use crate::backup::in_place::place::Place;
use crate::backup::links::target_inside;
use crate::backup::state::holds_data;
use crate::change::{Node, OriginalFiles, replace_with_placeholder};

#[derive(Default)]
pub(super) struct Actions {
    pub list: Vec<Action>,
    /// Whether Raft state of the node is replaced or set aside.
    pub replaces_state: bool,
    /// Set if the node has no file that shows which user its server is.
    pub ownership: Option<Ownership>,
    pub findings: Findings,
    /// The topmost paths outside the node that are changed, and may be another program's.
    pub other_files: BTreeSet<PathBuf>,
    /// Whether a file is replaced that is not known to be Raft state.
    pub replaces_other_file: bool,
    /// See [`Change::replaced_files`](crate::change::Change::replaced_files).
    pub replaced_files: Vec<PathBuf>,
    /// The topmost paths of the node that the backup lacks, and that no action concerns.
    pub unmatched: Vec<PathBuf>,
    /// The real paths to which the restore has followed a link.
    pub link_targets: Vec<PathBuf>,
}

struct Walk<'w> {
    fs: &'w dyn Fs,
    backup: &'w dyn Fs,
    place: &'w Place,
    observer: &'w mut dyn Observer,
    meter: Meter,
    compared_bytes: u64,
    /// The real paths of the files that were reached through a link in their own place.
    linked_files: BTreeSet<PathBuf>,
    actions: Actions,
}

impl Actions {
    pub fn of(
        (fs, node): (&dyn Fs, &Node),
        place: &Place,
        unpacked: &Unpacked<'_>,
        observer: &mut dyn Observer,
    ) -> Result<Actions, StoreError> {
        let meter = Meter::start(Phase::Comparing, None, None, observer)
            .map_err(|_| StoreError::Stopped)?;
        let (backup, actions) = (unpacked.fs.as_ref(), Actions::default());
        let mut walk = Walk {
            fs,
            backup,
            place,
            observer,
            meter,
            compared_bytes: 0,
            linked_files: BTreeSet::new(),
            actions,
        };
        walk.restore(unpacked.path, &place.root, false)?;
        walk.skip_targets_of_links();
        walk.renew_anchor();
        // The backup of a log or of a folder must not be mixed with later state from outside it.
        let mut outside: BTreeSet<PathBuf> =
            place.files.paths(Role::is_raft_state).map(Path::to_owned).collect();
        for dir in place.files.state_dirs() {
            outside.extend(names_in(fs, dir)?.into_iter().map(|name| dir.join(name)));
        }
        outside.retain(|path| {
            let is_apart = !path.starts_with(&place.root) && !place.root.starts_with(path);
            is_apart && fs.symlink_metadata(path).is_ok()
        });
        for path in outside {
            if place.is_old_log_of_backup(&path) {
                walk.actions.replaces_state = true;
                walk.actions.list.push(replace_with_placeholder(fs, &path, &place.log));
            } else if place.files.is_raft_state(&path) {
                walk.set_aside(path);
            } else if place.root == place.log {
                walk.actions.unmatched.push(path);
            }
        }
        walk.list_other_files(node)?;
        walk.use_recorded_owner(&unpacked.originals(place))?;
        walk.meter.finish(walk.observer).map_err(|_| StoreError::Stopped)?;
        Ok(walk.actions)
    }
}

impl Walk<'_> {
    /// Gives `at` the contents of `new`. Below Raft state, nothing else remains.
    fn restore(&mut self, new: &Path, at: &Path, is_in_state: bool) -> Result<(), StoreError> {
        let (fs, place) = (self.fs, self.place);
        let is_state = is_in_state || place.files.is_raft_state(at);
        if wal_placeholder::is_at(self.backup, new) {
            if fs.symlink_metadata(at).is_ok() {
                // The executor leaves a placeholder in the place of a log.
                self.set_aside(at.to_owned());
            } else {
                self.actions.list.push(Action::Install { new: new.to_owned(), at: at.to_owned() });
            }
            return Ok(());
        }
        if let Ok(target) = self.backup.read_link(new) {
            // The link itself is replaced, and never what it leads to.
            if !has_link(fs, &place.root, at, &target) {
                self.install(new, at, is_state, fs.symlink_metadata(at).is_ok());
            }
            return Ok(());
        }
        // A task of Nomad can create links, which must not lead a write of root out of the node.
        let is_link = fs.symlink_metadata(at).is_ok_and(|it| it.kind == FileKind::Link);
        // A link that leads nowhere is replaced itself.
        let is_broken_state = is_state && fs.metadata(at).is_err();
        // Inside the directories of its state, only the operator and the server create links.
        if is_link && !is_broken_state && !is_in_state && !self.follows(at, new) {
            // A state machine on another disk may be unchanged, and then needs no restore.
            let is_file = |fs: &dyn Fs, path: &Path| {
                fs.metadata(path).is_ok_and(|found| found.kind == FileKind::File)
            };
            if is_file(self.backup, new) && is_file(fs, at) && self.is_same(new, at)? {
                return Ok(());
            }
            let found =
                "this is now a symbolic link, so the backup's file or directory is not restored";
            self.actions.findings.push(Finding::note(Code::STRAY_FILES, found).at(place_of(at)));
            return Ok(());
        }
        let kind =
            self.backup.metadata(new).map_err(|error| IoError::new("access", new, error))?.kind;
        let old = fs.metadata(at).ok();
        if is_link && old.is_none() {
            let found = "this symbolic link leads to nothing, so the backup's files take its place";
            let note = Finding::note(Code::STRAY_FILES, found).at(place_of(at));
            self.actions.findings.push(note.as_severity(Severity::Info));
        } else if is_link && kind == FileKind::File {
            self.linked_files.extend(fs.canonicalize(at));
        }
        if is_link {
            self.actions.link_targets.extend(fs.canonicalize(at));
        }
        if kind == FileKind::Dir && old.as_ref().is_some_and(|it| it.kind == FileKind::Dir) {
            let wanted = names_in(self.backup, new)?;
            for name in &wanted {
                self.restore(&new.join(name), &at.join(name), is_state)?;
            }
            for other in names_in(fs, at)?.difference(&wanted).map(|name| at.join(name)) {
                // Some servers keep their socket and their text log among the files of their Raft log.
                let is_socket = fs.metadata(&other).is_ok_and(|it| it.kind == FileKind::Other);
                let is_unrelated =
                    || is_socket || place.is_of_application(&other) || is_text_log(fs, &other);
                if place.files.is_raft_state(&other)
                    || (is_state && !is_unrelated())
                    || self.is_journal_of_database_in(new, &other)
                {
                    self.record_replaced(&other, is_state || place.files.is_raft_state(&other));
                    self.set_aside(other);
                } else {
                    self.actions.unmatched.push(other);
                }
            }
        } else if kind != FileKind::File
            || old.as_ref().is_none_or(|it| it.kind != kind)
            || !self.is_same(new, at)?
        {
            self.install(new, at, is_state, old.is_some());
        }
        Ok(())
    }

    /// Whether `file` is a journal of a database in the backup's directory `dir`. SQLite would apply it to the
    /// restored database, and so corrupt that.
    fn is_journal_of_database_in(&self, dir: &Path, file: &Path) -> bool {
        is_sqlite_journal(self.backup, &dir.join(file.file_name().unwrap_or_default()))
    }

    /// Whether the backup's `new` belongs behind `link`. That includes the state machine of an application,
    /// to which the backup has followed the same link.
    fn follows(&self, link: &Path, new: &Path) -> bool {
        if self.place.is_followed(link) {
            return true;
        }
        !self.place.has_server
            && self.place.files.is_near_log(link)
            && self.fs.metadata(link).is_ok_and(|found| found.kind == FileKind::File)
            && is_database(self.backup, new)
    }

    fn install(&mut self, new: &Path, at: &Path, is_state: bool, is_taken: bool) {
        let follows_link = self.backup.read_link(new).is_err();
        if !is_state && self.place.own_files.is_complete && self.may_be_foreign(at, follows_link) {
            let found = "this path differs from the backup, but is not restored: it lies outside the \
                node, behind a symbolic link, and may belong to another program";
            self.actions.findings.push(Finding::note(Code::STRAY_FILES, found).at(place_of(at)));
            return;
        }
        self.actions.replaces_state |= is_state && is_taken;
        self.actions.replaces_other_file |= !is_state && is_taken && !is_text_log(self.fs, at);
        if is_taken {
            self.record_replaced(at, is_state);
        }
        self.actions.list.push(Action::Install { new: new.to_owned(), at: at.to_owned() });
    }

    /// Records that the node loses the contents of `path`. The gate compares logs, and a server's Raft state.
    fn record_replaced(&mut self, path: &Path, is_state: bool) {
        let is_of_application =
            !self.place.has_server && self.place.files.role(path) == Role::State;
        let is_compared = is_state && !is_of_application;
        if !is_compared && holds_data(self.fs, path) && may_hold_state(self.fs, path) {
            self.actions.replaced_files.push(path.to_owned());
        }
    }

    /// An adapter detects a restore by its new anchor file, whose contents may not have changed since a live
    /// backup.
    fn renew_anchor(&mut self) {
        let Place { log, unpacked_log, format, .. } = self.place;
        let anchor = log.join(ANCHOR_FILE);
        let mut installed = self.actions.list.iter().filter_map(|action| match action {
            Action::Install { at, .. } => Some(at),
            _ => None,
        });
        let changes_log = installed.clone().any(|at| at.starts_with(log));
        if *format == Format::FastLog && changes_log && !installed.any(|at| anchor.starts_with(at))
        {
            let new = unpacked_log.join(ANCHOR_FILE);
            self.actions.list.push(Action::Install { new, at: anchor });
        }
    }

    /// With `db -> db.real`, the node has one file under both names. It gets the contents of the backup's
    /// `db`, because the server opens that.
    fn skip_targets_of_links(&mut self) {
        let Walk { fs, linked_files, actions: Actions { list, findings, .. }, .. } = self;
        let is_target = |path: &Path| {
            fs.read_link(path).is_err()
                && fs.canonicalize(path).is_ok_and(|real| linked_files.contains(&real))
        };
        list.retain(|action| match action {
            Action::SetAside(path) => !is_target(path),
            Action::Install { at, .. } if is_target(at) => {
                let found = "a symbolic link of the server leads to this file, so it gets the contents \
                    that the backup has under the name of that link";
                let note = Finding::note(Code::STRAY_FILES, found).at(place_of(at));
                findings.push(note.as_severity(Severity::Info));
                false
            }
            _ => true,
        });
    }

    /// Whether a change at `path` may concern another program, which may also have deleted it on purpose.
    fn may_be_foreign(&self, path: &Path, follows_link: bool) -> bool {
        let Place { own_files, log, .. } = self.place;
        let dir = parent_of(path);
        // Nobody else uses a disk that is new or wiped.
        if !own_files.lacks(self.fs, dir) && names_in(self.fs, dir).is_ok_and(|it| it.is_empty()) {
            return false;
        }
        // With a link among the files of the log, the operator has moved one of the server's files.
        let checks_target = follows_link && !path.starts_with(log);
        own_files.lacks(self.fs, path) || (checks_target && own_files.lacks_target(self.fs, path))
    }

    fn list_other_files(&mut self, node: &Node) -> Result<(), StoreError> {
        let fs = self.fs;
        let lacks = |path: &&Path| self.place.own_files.lacks(fs, path);
        let mut other_files = BTreeSet::new();
        for action in &self.actions.list {
            let (path, follows_link) = match action {
                Action::Install { new, at } => (at, self.backup.read_link(new).is_err()),
                Action::SetAside(path) => (path, node.leads_to_part(path)),
                _ => continue,
            };
            let found = if follows_link { fs.metadata(path) } else { fs.symlink_metadata(path) };
            if self.may_be_foreign(path, follows_link) {
                let topmost = path.ancestors().skip(1).take_while(lacks).last();
                other_files.insert(topmost.unwrap_or(path).to_owned());
            } else if found.is_ok_and(|it| it.kind == FileKind::Dir) {
                let inside = names_in(fs, path)?.into_iter().map(|name| path.join(name));
                other_files.extend(inside.filter(|it| lacks(&it.as_path())));
            }
        }
        // The folder of `--wal-dir` is only shown inside the node.
        let real = |path: PathBuf| match (fs.canonicalize(parent_of(&path)), path.file_name()) {
            (Ok(dir), Some(name)) => dir.join(name),
            _ => path,
        };
        self.actions.other_files = other_files.into_iter().map(real).collect();
        Ok(())
    }

    fn set_aside(&mut self, path: PathBuf) {
        if wal_placeholder::is_at(self.fs, &path) {
            return;
        }
        self.actions.replaces_state |= !self.fs.list(&path).is_ok_and(|names| names.is_empty())
            && !path.ends_with(raftlog_store::target::INSIDE);
        self.actions.list.push(Action::SetAside(path));
    }

    fn is_same(&mut self, new: &Path, at: &Path) -> Result<bool, StoreError> {
        let unread = |error| IoError::new("read", new, error);
        let wanted = self.backup.open(new, OpenMode::Read).map_err(unread)?;
        let size_bytes = wanted.size().map_err(unread)?;
        // A file of the node that cannot be read is replaced.
        let found = self.fs.open(at, OpenMode::Read).ok();
        let Some(found) = found.filter(|it| it.size().ok() == Some(size_bytes)) else {
            return Ok(false);
        };
        let (mut one, mut other) = (Vec::new(), Vec::new());
        for offset in (0..size_bytes).step_by(BLOCK_BYTES) {
            let len = usize::try_from(size_bytes - offset).unwrap_or(BLOCK_BYTES).min(BLOCK_BYTES);
            set_len(&mut one, len);
            set_len(&mut other, len);
            read_exact_at(wanted.as_ref(), offset, &mut one).map_err(unread)?;
            if read_exact_at(found.as_ref(), offset, &mut other).is_err() || one != other {
                return Ok(false);
            }
            self.compared_bytes += len as u64;
            self.meter
                .reached(self.compared_bytes, self.observer)
                .map_err(|_| StoreError::Stopped)?;
        }
        Ok(true)
    }

    /// A new volume belongs to root. Its files then get the owner that the archive records, as do the
    /// directories that the server could not write in.
    fn use_recorded_owner(&mut self, originals: &OriginalFiles<'_>) -> Result<(), StoreError> {
        let Place { top, log, unpacked_log, .. } = self.place;
        let owner = originals.metadata(unpacked_log)?.owner;
        let on_way = log.ancestors().take_while(|path| path.starts_with(top));
        let existing: Vec<_> =
            on_way.filter_map(|path| Some((path, self.fs.metadata(path).ok()?))).collect();
        let is_new = !self.actions.replaces_state && !self.actions.list.is_empty();
        if !is_new
            || owner.uid == 0
            || existing.first().is_none_or(|(_, found)| found.owner.uid != 0)
        {
            return Ok(());
        }
        self.actions.ownership = Some(Ownership::of(self.backup, unpacked_log)?.with_owner(owner));
        let closed = existing
            .into_iter()
            .filter(|(_, found)| found.owner.uid == 0 && found.mode & 0o022 == 0);
        let hand_over = |(path, _): (&Path, _)| Action::SetOwner {
            path: path.to_owned(),
            uid: owner.uid,
            gid: owner.gid,
        };
        self.actions.list.extend(closed.map(hand_over));
        Ok(())
    }
}

/// Whether the node has a link at `at` that a backup of `root` stores with this `target`, or the same link
/// the other way round. A backup reverses a link that leads from the path of the log to another path of
/// the node.
fn has_link(fs: &dyn Fs, root: &Path, at: &Path, target: &Path) -> bool {
    if let Ok(own) = fs.read_link(at) {
        let stored = || target_inside(fs, root, at.strip_prefix(root).ok()?, &own);
        return own == target || stored().is_some_and(|it| it == target);
    }
    let reached = fs.canonicalize(&parent_of(at).join(target));
    fs.canonicalize(at).is_ok_and(|real| reached.is_ok_and(|it| it == real))
}

/// The names in `dir`, without those of raftlog and of the file system. Empty if `dir` is missing.
fn names_in(fs: &dyn Fs, dir: &Path) -> Result<BTreeSet<OsString>, IoError> {
    let paths = match fs.list(dir) {
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => Vec::new(),
        listed => listed.map_err(|error| IoError::new("list", dir, error))?,
    };
    let own = paths.iter().filter(|path| !is_reserved(fs, path));
    Ok(own.filter_map(|path| path.file_name()).map(Into::into).collect())
}
