//! Expands the actions of a change into the paths that are replaced. Nothing is written here.

use std::collections::BTreeSet;
use std::ffi::OsString;
use std::path::{Path, PathBuf};

use crate::change::files::{children, exists, failed, kind_of, tree};
use crate::change::node::Spot;
use crate::change::{Change, Error, Lineage, Log, Node};
use crate::model::change::Action;
use crate::store::journal::{Access, Handover, JournalPath, resolved};
use crate::store::target::{CHANGES_FOLDER, wal_placeholder};
use crate::store::{Barrier, Format, Recognised};
use crate::vfs::{FileKind, Fs, parent_of};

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
    pub new: Option<Content>,
}

/// A path that keeps the server from starting while the items are switched.
#[derive(Clone, Debug)]
pub(super) struct Gate {
    pub spot: Spot,
    /// Whether the path gets a directory rather than a marker.
    pub is_dir: bool,
}

/// All that a change does.
pub(super) struct Plan<'n> {
    node: &'n Node,
    /// See [`keeps_links`].
    keeps_links: bool,
    /// The real paths that stay as they are when their directory is replaced.
    spared: BTreeSet<PathBuf>,
    pub items: Vec<Item>,
    /// That of the new log comes first. Empty if one rename makes the whole change.
    pub gates: Vec<Gate>,
    /// The directories that are removed, but hold a gate until the end. Parents come last.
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
            return Ok(Plan { items: vec![item], ..Plan::empty(node, Vec::new()) });
        }
        let plan = Plan::empty(node, Vec::new()).with(change)?;
        if plan.items.len() <= 1 && change.keep_in.is_none() {
            return Ok(plan);
        }
        let logs = change.new_log.iter().chain(&node.logs);
        let mut gates: Vec<Gate> = Vec::new();
        for gate in logs.flat_map(|log| gates_of(node, log)) {
            // A file may become a directory, or the reverse. The gate at that path then does for both.
            if !gates.iter().any(|other| gate.spot.real.starts_with(&other.spot.real)) {
                gates.retain(|other| !other.spot.real.starts_with(&gate.spot.real));
                gates.push(gate);
            }
        }
        Plan::empty(node, gates).with(change)
    }

    fn empty(node: &'n Node, gates: Vec<Gate>) -> Plan<'n> {
        Plan {
            node,
            keeps_links: false,
            spared: BTreeSet::new(),
            items: Vec::new(),
            gates,
            vanishing: Vec::new(),
            handovers: Vec::new(),
        }
    }

    fn with(mut self, change: &Change) -> Result<Plan<'n>, Error> {
        let fs = self.node.fs.as_ref();
        self.keeps_links = keeps_links(change);
        // A new log says nothing about the application's files, unlike a backup.
        if change.lineage == Lineage::Derived {
            self.spared = BTreeSet::from_iter(self.node.application_files());
        }
        let source = |path: &Path| fs.canonicalize(path).map_err(failed("access", path));
        for action in &change.actions {
            match action {
                Action::Install { new, at } => self.replace(at, Some(self.copy_of(new)?))?,
                Action::SetAside(path) => {
                    self.replace(path, None)?;
                    self.remove_link_to_old_log(path, change)?;
                }
                Action::Move { from, to } => {
                    self.replace(to, Some(Content::Copy(source(from)?)))?;
                    self.remove_source(from, to)?;
                }
                Action::Decompress { file, to } => {
                    self.replace(to, Some(Content::Decompressed(source(file)?)))?;
                    self.remove_source(file, to)?;
                }
                Action::Patch { file, offset, bytes } => {
                    self.edit(file, Some((*offset, bytes.clone())), None)?
                }
                Action::Truncate { file, len } => self.edit(file, None, Some(*len))?,
                Action::Write { file, bytes } => {
                    self.replace(file, Some(Content::Bytes(bytes.clone())))?
                }
                Action::SetOwner { path, uid, gid } => self.hand_over(source(path)?, *uid, *gid)?,
                _ => return Err(Error::Unfit(self.node.home.clone(), "the action is unknown")),
            }
        }
        for (dir, mode) in &change.recorded_modes.narrowed {
            self.narrow(dir, *mode)?;
        }
        self.items.sort_by(|one, other| one.spot.real.cmp(&other.spot.real));
        // Two remedies may set the same file aside, or a file and its directory.
        self.items.dedup_by(|later, first| {
            later.new.is_none() && later.spot.real.starts_with(&first.spot.real)
        });
        self.leave_placeholder(change);
        match self
            .items
            .array_windows()
            .find(|[first, later]| later.spot.real.starts_with(&first.spot.real))
        {
            Some([_, twice]) => Err(Error::Unfit(
                twice.spot.real.clone(),
                "the change would replace this path twice",
            )),
            None => Ok(self),
        }
    }

    /// Keeps the name of BoltDB's file from becoming free while the node's log is in raft-wal.
    fn leave_placeholder(&mut self, change: &Change) {
        let fs = self.node.fs.as_ref();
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
        let (fs, spot) = (self.node.fs.as_ref(), self.node.locate(path, false));
        let is_at_path = |log: &Log| self.node.locate(&log.path, false).real == spot.real;
        let has_moved = change.new_log.as_ref().is_some_and(|log| !is_at_path(log))
            && self.node.logs.iter().any(is_at_path);
        let old = kind_of(fs, &spot.real)?;
        if has_moved && old == Some(FileKind::Link) && !is_dir(fs, path) {
            self.items.push(Item { spot, old, new: None });
        }
        Ok(())
    }

    /// Removes `from`, unless replacing `to` has done that.
    fn remove_source(&mut self, from: &Path, to: &Path) -> Result<(), Error> {
        if from.starts_with(to) { Ok(()) } else { self.replace(from, None) }
    }

    fn edit(
        &mut self,
        file: &Path,
        patch: Option<(u64, Vec<u8>)>,
        new_len: Option<u64>,
    ) -> Result<(), Error> {
        let real = self.node.fs.canonicalize(file).map_err(failed("access", file))?;
        let earlier = self.items.iter_mut().find(|item| item.spot.real == real);
        if let Some(Item { new: Some(Content::Edited { patches, len }), .. }) = earlier {
            patches.extend(patch);
            *len = new_len.or(*len);
            return Ok(());
        }
        self.replace(file, Some(Content::Edited { patches: Vec::from_iter(patch), len: new_len }))
    }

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

    /// Takes those permissions for `dir` from its group and from others that `mode` lacks.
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
        let fs = self.node.fs.as_ref();
        // Any other link may lead to files that are not the node's, so only the link itself is removed.
        let is_nodes = new.is_some() || self.node.leads_to_part(path);
        let follows_link = is_nodes && !matches!(new, Some(Content::Link(_)));
        let spot = self.node.locate(path, follows_link);
        let old = kind_of(fs, &spot.real)?;
        let new_dir = match &new {
            Some(Content::Copy(source)) if kind_of(fs, source)? == Some(FileKind::Dir) => {
                Some(source.clone())
            }
            _ => None,
        };
        let is_link = spot.real != self.node.locate(path, false).real;
        let is_mount_point = matches!(old, Some(FileKind::Dir | FileKind::File))
            && fs.is_mount_point(&spot.real).map_err(failed("access", path))?;
        if is_mount_point && !is_nodes {
            return Ok(());
        }
        let must_stay = old == Some(FileKind::Dir)
            && (is_link || is_mount_point || self.holds_what_must_stay(path, &spot.real)?);
        let holds_gate =
            self.gates.iter().any(|gate| parent_of(&gate.spot.real).starts_with(&spot.real));
        if old == Some(FileKind::Link) && new_dir.is_some() && holds_gate {
            let why = "this symbolic link leads to a directory that does not exist. Mount its disk, \
                create that directory, or remove the link";
            return Err(Error::Unfit(path.to_owned(), why));
        }
        let is_entered = match (old, &new) {
            (Some(FileKind::Dir), None) => must_stay || holds_gate,
            (Some(FileKind::Dir), Some(_)) => new_dir.is_some(),
            (None, Some(_)) => new_dir.is_some() && holds_gate,
            _ => false,
        };
        if is_entered {
            self.replace_children(path, old.map(|_| &*spot.real), new_dir.as_deref())?;
            self.vanishing.extend((new.is_none() && !must_stay).then_some(spot.real));
        } else if must_stay || is_mount_point {
            let why = "this path is or contains a mount point or a symbolic link, so raftlog can \
                replace only the files inside it";
            return Err(Error::Unfit(path.to_owned(), why));
        } else if old.is_some() || new.is_some() {
            self.items.push(Item { spot, old, new });
        }
        Ok(())
    }

    fn replace_children(
        &mut self,
        dir: &Path,
        old: Option<&Path>,
        new: Option<&Path>,
    ) -> Result<(), Error> {
        let fs = self.node.fs.as_ref();
        let mut names: BTreeSet<OsString> = BTreeSet::new();
        for listed in old.into_iter().chain(new) {
            names.extend(
                children(fs, listed)?.iter().filter_map(|it| Some(it.file_name()?.to_owned())),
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
        let fs = self.node.fs.as_ref();
        if wal_placeholder::is_at(fs, source) {
            return Ok(Content::Placeholder);
        }
        if self.keeps_links && kind_of(fs, source)? == Some(FileKind::Link) {
            return Ok(Content::Link(fs.read_link(source).map_err(failed("read", source))?));
        }
        Ok(Content::Copy(fs.canonicalize(source).map_err(failed("access", source))?))
    }

    /// Whether a rename of the directory `path` would take a mount point, the link to a part of the node,
    /// or the files of earlier changes along.
    fn holds_what_must_stay(&self, path: &Path, real: &Path) -> Result<bool, Error> {
        let fs = self.node.fs.as_ref();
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

    /// The paths whose contents the change depends on.
    pub fn watched(&self, change: &Change) -> Vec<PathBuf> {
        let mut paths = self.node.watched();
        paths.extend(change.new_log.iter().map(|log| resolved(self.node.fs.as_ref(), &log.path)));
        paths
            .extend(change.unread_directory.iter().map(|dir| resolved(self.node.fs.as_ref(), dir)));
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

/// The item for a move that needs no copy.
fn one_rename(node: &Node, from: &Path, to: &Path) -> Result<Option<Item>, Error> {
    let fs = node.fs.as_ref();
    let (from, to) = (node.locate(from, false), node.locate(to, true));
    let is_link = kind_of(fs, &from.real)? == Some(FileKind::Link);
    let is_possible = from.anchor == to.anchor
        // A relative link means something else in another directory.
        && (!is_link || parent_of(&from.real) == parent_of(&to.real))
        && (is_link || !fs.is_mount_point(&from.real).map_err(failed("access", &from.real))?)
        && exists(fs, parent_of(&to.real))?
        && !exists(fs, &to.real)?;
    Ok(is_possible.then_some(Item { spot: to, old: None, new: Some(Content::Renamed(from.real)) }))
}

/// The gates that keep a program from opening `log`.
fn gates_of(node: &Node, log: &Log) -> Vec<Gate> {
    let gate = |path: &Path, is_dir| Gate { spot: node.locate(path, true), is_dir };
    match log.format.barrier() {
        Some(Barrier::Marker(name)) => vec![gate(&log.path.join(name), false)],
        Some(Barrier::Directory(name)) => vec![gate(&log.path.join(name), true)],
        // A program may keep each group in a file of its own.
        _ if let Some(found) =
            node.description().filter(|it| it.store == log.path && it.format == log.format)
            && is_dir(node.fs.as_ref(), &log.path) =>
        {
            found.files.iter().map(|file| gate(&file.path, false)).collect()
        }
        _ => vec![gate(&log.path, false)],
    }
}

fn is_dir(fs: &dyn Fs, path: &Path) -> bool {
    fs.metadata(path).is_ok_and(|found| found.kind == FileKind::Dir)
}
