//! Expands the actions of a change into *items*: the paths that are replaced, added or removed as a
//! whole. Nothing is written here.
//!
//! 1. A single move that needs no copy is one rename.
//! 2. Otherwise each action adds the items for its path. A directory is treated file by file if it is
//!    replaced by another directory, or if it cannot be renamed because it contains a barrier or
//!    something that must stay (`Plan::replace`).
//! 3. No item may lie inside another item.
//! 4. A change of several items needs barriers, and so does a change that keeps the old log on another
//!    disk. Barriers affect rule 2, so the actions are then expanded a second time.

use std::collections::BTreeSet;
use std::ffi::OsString;
use std::path::{Path, PathBuf};

use raftlog_model::change::Action;
use raftlog_store::journal::{Access, Handover, JournalPath, resolved};
use raftlog_store::target::{CHANGES_FOLDER, wal_placeholder};
use raftlog_store::{Format, Recognised};
use raftlog_vfs::{FileKind, parent_of};

use crate::change::barrier::{BarrierPlace, barrier_places};
use crate::change::files::{children, exists, failed, is_dir, is_file, kind_of, tree};
use crate::change::spot::Spot;
use crate::change::{Change, Error, Lineage, Log, Node};

/// The new contents of a path.
#[derive(Clone, Debug)]
pub(super) enum Content {
    /// A copy of this file or directory.
    Copy(PathBuf),
    /// This file or directory of the node itself.
    Renamed(PathBuf),
    /// A copy of the old file with these bytes at these offsets, and perhaps shorter.
    Edited {
        patches: Vec<(u64, Vec<u8>)>,
        len: Option<u64>,
    },
    Bytes(Vec<u8>),
    Decompressed(PathBuf),
    /// A symbolic link with this target.
    Link(PathBuf),
    /// See [`wal_placeholder`].
    Placeholder,
}

/// A file or directory that is replaced, added or removed as a whole.
#[derive(Clone, Debug)]
pub(super) struct Item {
    pub spot: Spot,
    /// What is there now.
    pub old: Option<FileKind>,
    /// `None` if the path is removed.
    pub new: Option<Content>,
}

impl Item {
    fn is_within(&self, other: &Item) -> bool {
        self.spot.real.starts_with(&other.spot.real)
    }
}

/// All that a change does.
pub(super) struct Plan<'n> {
    node: &'n Node,
    /// See [`keeps_links`].
    keeps_links: bool,
    /// The real paths that stay as they are when their directory is replaced.
    spared: BTreeSet<PathBuf>,
    pub items: Vec<Item>,
    /// The barrier of the new log comes first. Empty if one swap makes the whole change.
    pub barriers: Vec<BarrierPlace>,
    /// The directories that are removed, but contain a barrier until the end. Parents come last.
    pub vanishing: Vec<PathBuf>,
    pub handovers: Vec<Handover>,
}

/// The paths of the node that `action` changes.
pub(super) fn targets_of(action: &Action) -> Vec<&Path> {
    match action {
        Action::Install { at: path, .. }
        | Action::SetAside(path)
        | Action::Patch { file: path, .. }
        | Action::Truncate { file: path, .. }
        | Action::Write { file: path, .. }
        | Action::SetOwner { path, .. } => vec![path],
        Action::Move { from, to } | Action::Decompress { file: from, to } => vec![from, to],
        _ => Vec::new(),
    }
}

impl<'n> Plan<'n> {
    pub fn of(node: &'n Node, change: &Change) -> Result<Plan<'n>, Error> {
        if let [Action::Move { from, to }] = change.actions.as_slice()
            && let Some(item) = one_rename(node, from, to)?
        {
            return Ok(Plan { items: vec![item], ..Plan::empty(node) });
        }
        let plan = Plan::empty(node).expand(change)?;
        if plan.items.len() <= 1 && change.keep_in.is_none() {
            return Ok(plan);
        }
        Plan { barriers: barrier_places(node, change), ..Plan::empty(node) }.expand(change)
    }

    fn empty(node: &'n Node) -> Plan<'n> {
        Plan {
            node,
            keeps_links: false,
            spared: BTreeSet::new(),
            items: Vec::new(),
            barriers: Vec::new(),
            vanishing: Vec::new(),
            handovers: Vec::new(),
        }
    }

    /// Adds the items and handovers of `change` to an empty plan.
    fn expand(mut self, change: &Change) -> Result<Plan<'n>, Error> {
        self.keeps_links = keeps_links(change);
        // A new log says nothing about the application's files, unlike a backup.
        if change.lineage == Lineage::Derived {
            self.spared = BTreeSet::from_iter(self.node.application_files());
        }
        for action in &change.actions {
            self.add_action(action, change)?;
        }
        for (dir, mode) in &change.recorded_modes.narrowed {
            self.narrow(dir, *mode)?;
        }
        // In this order, the paths inside a directory directly follow that directory.
        self.items.sort_by(|one, other| one.spot.real.cmp(&other.spot.real));
        // Two remedies may set the same file aside, or a file and its directory.
        self.items.dedup_by(|later, first| later.new.is_none() && later.is_within(first));
        self.leave_placeholder(change);
        for [first, later] in self.items.array_windows() {
            if later.is_within(first) {
                let why = "the change would replace this path twice";
                return Err(Error::Unfit(later.spot.real.clone(), why));
            }
        }
        Ok(self)
    }

    fn add_action(&mut self, action: &Action, change: &Change) -> Result<(), Error> {
        match action {
            Action::Install { new, at } => self.replace(at, Some(self.copy_of(new)?)),
            Action::SetAside(path) => {
                self.replace(path, None)?;
                self.remove_link_to_old_log(path, change)
            }
            Action::Move { from, to } => self.move_to(from, to, Content::Copy(self.real(from)?)),
            Action::Decompress { file, to } => {
                self.move_to(file, to, Content::Decompressed(self.real(file)?))
            }
            Action::Patch { file, offset, bytes } => {
                self.edit(file, Some((*offset, bytes.clone())), None)
            }
            Action::Truncate { file, len } => self.edit(file, None, Some(*len)),
            Action::Write { file, bytes } => {
                self.replace(file, Some(Content::Bytes(bytes.clone())))
            }
            Action::SetOwner { path, uid, gid } => self.hand_over(self.real(path)?, *uid, *gid),
            _ => Err(Error::Unfit(self.node.home.clone(), "the action is unknown")),
        }
    }

    /// The existing `path` with all links resolved.
    fn real(&self, path: &Path) -> Result<PathBuf, Error> {
        self.node.fs.canonicalize(path).map_err(failed("access", path))
    }

    /// Keeps the name of BoltDB's file from becoming free while the node's log is in raft-wal. An existing
    /// placeholder stays. A file that is removed gets a placeholder, if the server accepts it.
    fn leave_placeholder(&mut self, change: &Change) {
        let fs = self.node.fs();
        let log = change.new_log.as_ref().filter(|log| log.format == Format::RaftWal);
        let Some(path) = log.and_then(|log| wal_placeholder::beside(&log.path)) else { return };
        let real = self.node.locate(&path, false).real;
        let frees_name = |item: &Item| item.spot.real == real && item.new.is_none();
        let server = Recognised::around(fs, &path).server();
        if wal_placeholder::is_at(fs, &path) {
            self.items.retain(|item| !frees_name(item));
        } else if server.is_some_and(|server| server.log.takes_wal_placeholder)
            && let Some(item) = self.items.iter_mut().find(|item| frees_name(item))
        {
            item.new = Some(Content::Placeholder);
        }
    }

    /// If the log moves to another path, a link to its file would be left broken, so it goes too.
    fn remove_link_to_old_log(&mut self, path: &Path, change: &Change) -> Result<(), Error> {
        let fs = self.node.fs();
        let spot = self.node.locate(path, false);
        let is_at_path = |log: &Log| self.node.locate(&log.path, false).real == spot.real;
        let has_moved = change.new_log.as_ref().is_some_and(|log| !is_at_path(log))
            && self.node.logs.iter().any(is_at_path);
        let old = kind_of(fs, &spot.real)?;
        if has_moved && old == Some(FileKind::Link) && !is_dir(fs, path) {
            self.items.push(Item { spot, old, new: None });
        }
        Ok(())
    }

    /// Gives `to` the `content` that comes from `from`, and removes `from`.
    fn move_to(&mut self, from: &Path, to: &Path, content: Content) -> Result<(), Error> {
        self.replace(to, Some(content))?;
        // If `from` lies inside `to`, the replacement has already removed it.
        if from.starts_with(to) { Ok(()) } else { self.replace(from, None) }
    }

    /// Adds a patch or a new length for `file`. All edits of one file are combined into one item.
    fn edit(
        &mut self,
        file: &Path,
        patch: Option<(u64, Vec<u8>)>,
        new_len: Option<u64>,
    ) -> Result<(), Error> {
        let real = self.real(file)?;
        let earlier = self.items.iter_mut().find(|item| item.spot.real == real);
        if let Some(Item { new: Some(Content::Edited { patches, len }), .. }) = earlier {
            patches.extend(patch);
            *len = new_len.or(*len);
            return Ok(());
        }
        self.replace(file, Some(Content::Edited { patches: Vec::from_iter(patch), len: new_len }))
    }

    /// Gives `path` to a new owner, who also gets the permissions to use it.
    fn hand_over(&mut self, path: PathBuf, uid: u32, gid: u32) -> Result<(), Error> {
        let found = self.node.fs.metadata(&path).map_err(failed("access", &path))?;
        let before = Access { uid: found.owner.uid, gid: found.owner.gid, mode: found.mode };
        let mode = found.mode | if found.kind == FileKind::Dir { 0o700 } else { 0o600 };
        self.handovers.push(Handover {
            path: JournalPath(path),
            before,
            after: Access { uid, gid, mode },
        });
        Ok(())
    }

    /// Limits the permissions of the group and of others on `dir` to those in `mode`.
    fn narrow(&mut self, dir: &Path, mode: u32) -> Result<(), Error> {
        if self.handovers.iter().all(|handover| *handover.path != *dir) {
            let owner = self.node.fs.metadata(dir).map_err(failed("access", dir))?.owner;
            self.hand_over(dir.to_owned(), owner.uid, owner.gid)?;
        }
        for handover in self.handovers.iter_mut().filter(|handover| *handover.path == *dir) {
            handover.after.mode &= mode | !0o077;
        }
        self.handovers.retain(|handover| handover.before != handover.after);
        Ok(())
    }

    /// Adds the items that give `path` the contents `new`, or remove it.
    fn replace(&mut self, path: &Path, new: Option<Content>) -> Result<(), Error> {
        let fs = self.node.fs();
        // A link is followed if its target gets new contents, or leads to a part of the node. Any other
        // link may lead to foreign files, so only the link itself is removed.
        let belongs_to_node = new.is_some() || self.node.leads_to_part(path);
        let follows_link = belongs_to_node && !matches!(new, Some(Content::Link(_)));
        let spot = self.node.locate(path, follows_link);
        let old = kind_of(fs, &spot.real)?;
        let new_dir = match &new {
            Some(Content::Copy(source)) if kind_of(fs, source)? == Some(FileKind::Dir) => {
                Some(source.clone())
            }
            _ => None,
        };
        let is_link_target = spot.real != self.node.locate(path, false).real;
        let is_mount_point = matches!(old, Some(FileKind::Dir | FileKind::File))
            && fs.is_mount_point(&spot.real).map_err(failed("access", path))?;
        if is_mount_point && !belongs_to_node {
            // A foreign volume is left alone.
            return Ok(());
        }

        let dir_must_stay = old == Some(FileKind::Dir)
            && (is_link_target || is_mount_point || self.holds_what_must_stay(path, &spot.real)?);
        let holds_barrier = self
            .barriers
            .iter()
            .any(|barrier| parent_of(&barrier.spot.real).starts_with(&spot.real));
        if old == Some(FileKind::Link) && new_dir.is_some() && holds_barrier {
            let why = "this symbolic link leads to a directory that does not exist. Mount its disk, \
                create that directory, or remove the link";
            return Err(Error::Unfit(path.to_owned(), why));
        }

        // A directory is not swapped as a whole while it contains a barrier, or something that must stay.
        let goes_file_by_file = match (old, &new) {
            (Some(FileKind::Dir), None) => dir_must_stay || holds_barrier,
            (Some(FileKind::Dir), Some(_)) => new_dir.is_some(),
            (None, Some(_)) => new_dir.is_some() && holds_barrier,
            _ => false,
        };
        if goes_file_by_file {
            self.replace_children(path, old.map(|_| &*spot.real), new_dir.as_deref())?;
            if new.is_none() && !dir_must_stay {
                self.vanishing.push(spot.real);
            }
        } else if dir_must_stay || is_mount_point {
            let why = "this path is or contains a mount point or a symbolic link, so raftlog can \
                replace only the files inside it";
            return Err(Error::Unfit(path.to_owned(), why));
        } else if old.is_some() || new.is_some() {
            self.items.push(Item { spot, old, new });
        }
        Ok(())
    }

    /// Replaces each name in `dir`. `old` is the real path of `dir`, and `new` is the directory with its new
    /// contents, as far as they exist.
    fn replace_children(
        &mut self,
        dir: &Path,
        old: Option<&Path>,
        new: Option<&Path>,
    ) -> Result<(), Error> {
        let fs = self.node.fs();
        let mut names: BTreeSet<OsString> = BTreeSet::new();
        for listed in old.into_iter().chain(new) {
            names.extend(
                children(fs, listed)?
                    .iter()
                    .filter_map(|child| Some(child.file_name()?.to_owned())),
            );
        }
        for name in names {
            if old.is_some_and(|old| self.spared.contains(&old.join(&name))) {
                continue;
            }
            let content = match new.map(|new| new.join(&name)) {
                Some(source) if exists(fs, &source)? => Some(self.copy_of(&source)?),
                _ => None,
            };
            self.replace(&dir.join(name), content)?;
        }
        Ok(())
    }

    /// The contents that a path gets from the file or directory `source`.
    fn copy_of(&self, source: &Path) -> Result<Content, Error> {
        let fs = self.node.fs();
        if wal_placeholder::is_at(fs, source) {
            return Ok(Content::Placeholder);
        }
        if self.keeps_links && kind_of(fs, source)? == Some(FileKind::Link) {
            return Ok(Content::Link(fs.read_link(source).map_err(failed("read", source))?));
        }
        Ok(Content::Copy(self.real(source)?))
    }

    /// Whether the directory `path` is the home, or contains a mount point, the link to a part of the node,
    /// or the files of earlier changes. A rename would take these along.
    fn holds_what_must_stay(&self, path: &Path, real: &Path) -> Result<bool, Error> {
        let fs = self.node.fs();
        if real == self.node.home {
            return Ok(true);
        }
        for (inside, kind) in tree(fs, real)? {
            let must_stay = match kind {
                FileKind::Dir => {
                    exists(fs, &inside.join(CHANGES_FOLDER))?
                        || fs.is_mount_point(&inside).map_err(failed("access", path))?
                }
                FileKind::Link => {
                    self.node.leads_to_part(&inside) && !wal_placeholder::is_at(fs, &inside)
                }
                FileKind::File | FileKind::Other => false,
            };
            if must_stay {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Whether the change does nothing but give existing regular files new contents. Only then do equal
    /// digests before and after show that it is not needed.
    pub fn only_replaces_files(&self) -> bool {
        let replaces_file = |item: &Item| {
            item.old == Some(FileKind::File)
                && match &item.new {
                    Some(Content::Copy(source)) => is_file(self.node.fs(), source),
                    Some(Content::Edited { .. } | Content::Bytes(_) | Content::Decompressed(_)) => {
                        true
                    }
                    _ => false,
                }
        };
        self.items.iter().all(replaces_file) && self.handovers.is_empty()
    }

    /// The files and directories that are copied into the node.
    pub fn copied_sources(&self) -> Vec<PathBuf> {
        let mut sources = Vec::new();
        for item in &self.items {
            if let Some(Content::Copy(source)) = &item.new {
                sources.push(source.clone());
            }
        }
        sources
    }

    /// The paths whose contents the change depends on. None of them lies inside another.
    pub fn watched(&self, change: &Change) -> Vec<PathBuf> {
        let mut paths = self.node.watched();
        for path in change.new_log_path().into_iter().chain(change.unread_directory.as_deref()) {
            paths.push(resolved(self.node.fs(), path));
        }
        for item in &self.items {
            paths.push(item.spot.real.clone());
            if let Some(Content::Renamed(from)) = &item.new {
                paths.push(from.clone());
            }
        }
        paths.sort();
        paths.dedup_by(|later, first| later.starts_with(first));
        paths
    }
}

/// Whether a symbolic link among the new files is installed as a link. That is so if the files were taken
/// from a node. Elsewhere a link only names the file that is meant.
pub(super) fn keeps_links(change: &Change) -> bool {
    matches!(change.lineage, Lineage::Backup { .. } | Lineage::Earlier)
}

/// The item for a move that needs no copy: to a free name in an existing directory of the same anchor.
fn one_rename(node: &Node, from: &Path, to: &Path) -> Result<Option<Item>, Error> {
    let fs = node.fs();
    let from = node.locate(from, false);
    let to = node.locate(to, true);
    let is_link = kind_of(fs, &from.real)? == Some(FileKind::Link);
    let is_possible = from.anchor == to.anchor
        // A relative link means something else in another directory.
        && (!is_link || parent_of(&from.real) == parent_of(&to.real))
        && (is_link || !fs.is_mount_point(&from.real).map_err(failed("access", &from.real))?)
        && exists(fs, parent_of(&to.real))?
        && !exists(fs, &to.real)?;
    Ok(is_possible.then_some(Item { spot: to, old: None, new: Some(Content::Renamed(from.real)) }))
}
