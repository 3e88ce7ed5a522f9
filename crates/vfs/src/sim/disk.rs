//! The content of a simulated disk, and the calls that change it.
//!
//! Programs see the *current* content of a file and the *current* names in a directory. State that
//! is guaranteed to survive a power cut is *durable*. The changes that lead from the durable state
//! to the current state are *pending* until a sync makes them durable.
//!
//! The [`Profile`] of the disk determines the side effects of a sync. For example, ext4 and XFS
//! have one journal for the names and sizes of all files, and syncing one file may commit the whole
//! journal.

use std::collections::BTreeMap;
use std::ffi::OsStr;
use std::io;
use std::path::{Component, Path, PathBuf};
use std::sync::Arc;

use super::file::FileNode;
use super::profile::Profile;
use crate::{FileKind, Metadata, Owner, PRIVATE_DIR_MODE, check_file_size};

/// The zero-based sequence number of a call that changes the disk.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct CallNo(pub u64);

/// The sequence number of a change to one page, name or size. A call may make several changes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct ChangeNo(pub(super) u64);

/// An inode number: identifies a file or directory independently of its name.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(super) struct Ino(pub(super) usize);

pub(super) const ROOT: Ino = Ino(0);

/// An arbitrary device number, reported in every file's metadata.
const DEVICE: u64 = 0x51;
const EINVAL: i32 = 22;

pub(super) type Name = Arc<OsStr>;
/// The entries of a directory.
pub(super) type Names = BTreeMap<Name, Ino>;

#[derive(Clone)]
pub(super) enum Node {
    File(FileNode),
    Dir(DirNode),
}

#[derive(Clone, Copy)]
pub(super) struct Attributes {
    pub(super) mode: u32,
    pub(super) modified_unix_ns: i128,
}

#[derive(Clone)]
pub(super) struct DirNode {
    /// The names that programs see.
    pub(super) current: Arc<Names>,
    /// The names that are guaranteed to be on the disk.
    pub(super) durable: Arc<Names>,
    pub(super) attributes: Attributes,
}

/// A pending change to a directory entry.
#[derive(Clone)]
pub(super) struct NameEvent {
    pub(super) change_no: ChangeNo,
    pub(super) call: CallNo,
    pub(super) dir: Ino,
    pub(super) change: NameChange,
    /// For a rename between directories: the other directory, and its change.
    source: Option<(Ino, NameChange)>,
    /// The directories that must still be synced before the change is durable.
    unsynced: Vec<Ino>,
}

#[derive(Clone)]
pub(super) enum NameChange {
    Add { name: Name, ino: Ino },
    Remove { name: Name },
    Move { from: Name, to: Name, ino: Ino },
    Swap { one: (Name, Ino), other: (Name, Ino) },
}

impl NameChange {
    pub(super) fn apply(&self, names: &mut Names) {
        match self {
            NameChange::Add { name, ino } => {
                names.insert(Arc::clone(name), *ino);
            }
            NameChange::Remove { name } => {
                names.remove(name);
            }
            NameChange::Move { from, to, ino } => {
                names.remove(from);
                names.insert(Arc::clone(to), *ino);
            }
            NameChange::Swap { one, other } => {
                names.insert(Arc::clone(&one.0), other.1);
                names.insert(Arc::clone(&other.0), one.1);
            }
        }
    }

    /// The two names of a move or a swap, otherwise the same name twice.
    fn names(&self) -> [&Name; 2] {
        match self {
            NameChange::Add { name, .. } | NameChange::Remove { name } => [name, name],
            NameChange::Move { from, to, .. } => [from, to],
            NameChange::Swap { one, other } => [&one.0, &other.0],
        }
    }
}

impl NameEvent {
    /// Each directory that the event changes, with its change.
    pub(super) fn parts(&self) -> impl Iterator<Item = (Ino, &NameChange)> {
        let source = self.source.iter().map(|(dir, change)| (*dir, change));
        std::iter::once((self.dir, &self.change)).chain(source)
    }

    /// Whether both events change the same name, in which case the later event cannot survive
    /// without the earlier one.
    pub(super) fn changes_same_name(&self, other: &NameEvent) -> bool {
        self.parts().any(|(dir, change)| {
            let mut in_same_dir = other.parts().filter(|(other_dir, _)| *other_dir == dir);
            in_same_dir.any(|(_, it)| change.names().iter().any(|name| it.names().contains(name)))
        })
    }
}

/// Everything on a simulated disk: what programs see, what is durable, and all pending changes. A
/// clone of a `Disk` shares the pages of its files with the original instead of copying them.
#[derive(Clone)]
pub struct Disk {
    pub(super) profile: Profile,
    /// All files and directories, indexed by [`Ino`]. `None` marks a node that a power cut left
    /// unreachable.
    pub(super) nodes: Vec<Option<Arc<Node>>>,
    /// The pending name changes, oldest first.
    pub(super) name_events: Vec<NameEvent>,
    pub(super) next_change: ChangeNo,
    pub(super) next_call: CallNo,
}

impl Disk {
    /// An empty disk.
    pub(crate) fn new(profile: Profile) -> Disk {
        let root = DirNode::new(Arc::default(), 0o755);
        Disk {
            profile,
            nodes: vec![Some(Arc::new(Node::Dir(root)))],
            name_events: Vec::new(),
            next_change: ChangeNo(0),
            next_call: CallNo(0),
        }
    }

    /// What this disk does with unsynced writes.
    pub fn profile(&self) -> Profile {
        self.profile
    }

    /// The sequence number of the next call that changes the disk: the count of such calls so far.
    pub fn next_call(&self) -> CallNo {
        self.next_call
    }

    /// The same disk under another profile. Everything durable stays durable, and everything
    /// pending stays pending.
    pub fn with_profile(mut self, profile: Profile) -> Disk {
        let before = self.profile;
        if profile != before {
            // If the journal has made a file's size durable but not its pages, the durable content
            // depends on the old profile, so compute it before switching.
            self.change_files(|file| file.apply_journalled_sizes(before));
        }
        self.profile = profile;
        self
    }

    pub(super) fn new_change(&mut self) -> ChangeNo {
        let change_no = self.next_change;
        self.next_change = ChangeNo(change_no.0 + 1);
        change_no
    }

    pub(super) fn node(&self, ino: Ino) -> io::Result<&Node> {
        let node = self.nodes.get(ino.0).and_then(Option::as_deref);
        node.ok_or_else(|| io::ErrorKind::NotFound.into())
    }

    fn node_mut(&mut self, ino: Ino) -> io::Result<&mut Node> {
        let node = self.nodes.get_mut(ino.0).and_then(Option::as_mut);
        node.map(Arc::make_mut).ok_or_else(|| io::ErrorKind::NotFound.into())
    }

    pub(super) fn file(&self, ino: Ino) -> io::Result<&FileNode> {
        match self.node(ino)? {
            Node::File(file) => Ok(file),
            Node::Dir(_) => Err(io::ErrorKind::IsADirectory.into()),
        }
    }

    pub(super) fn file_mut(&mut self, ino: Ino) -> io::Result<&mut FileNode> {
        match self.node_mut(ino)? {
            Node::File(file) => Ok(file),
            Node::Dir(_) => Err(io::ErrorKind::IsADirectory.into()),
        }
    }

    pub(super) fn dir(&self, ino: Ino) -> io::Result<&DirNode> {
        match self.node(ino)? {
            Node::Dir(dir) => Ok(dir),
            Node::File(_) => Err(io::ErrorKind::NotADirectory.into()),
        }
    }

    fn dir_mut(&mut self, ino: Ino) -> io::Result<&mut DirNode> {
        match self.node_mut(ino)? {
            Node::Dir(dir) => Ok(dir),
            Node::File(_) => Err(io::ErrorKind::NotADirectory.into()),
        }
    }

    pub(super) fn files(&self) -> impl Iterator<Item = (Ino, &FileNode)> {
        self.nodes.iter().enumerate().filter_map(|(at, node)| match node.as_deref() {
            Some(Node::File(file)) => Some((Ino(at), file)),
            _ => None,
        })
    }

    /// Calls `change` for each file with pending changes. The other files stay shared with copies
    /// of the disk.
    fn change_files(&mut self, change: impl Fn(&mut FileNode)) {
        for slot in self.nodes.iter_mut().flatten() {
            if matches!(&**slot, Node::File(file) if !file.events.is_empty())
                && let Node::File(file) = Arc::make_mut(slot)
            {
                change(file);
            }
        }
    }

    /// Looks up a path. Relative paths are resolved from the root.
    pub(super) fn find(&self, path: &Path) -> io::Result<Ino> {
        let mut ancestors = Vec::new();
        let mut at = ROOT;
        for component in path.components() {
            match component {
                Component::Prefix(_) | Component::RootDir | Component::CurDir => {}
                Component::ParentDir => at = ancestors.pop().unwrap_or(ROOT),
                Component::Normal(name) => {
                    ancestors.push(at);
                    at = *self.dir(at)?.current.get(name).ok_or(io::ErrorKind::NotFound)?;
                }
            }
        }
        Ok(at)
    }

    /// Splits `path` into its parent directory and file name. Fails for the root.
    fn parent_and_name(&self, path: &Path) -> io::Result<(Ino, Name)> {
        let (Some(parent), Some(name)) = (path.parent(), path.file_name()) else {
            return Err(io::ErrorKind::ResourceBusy.into());
        };
        Ok((self.find(parent)?, Name::from(name)))
    }

    pub(super) fn list(&self, path: &Path) -> io::Result<Vec<PathBuf>> {
        let dir = self.dir(self.find(path)?)?;
        Ok(dir.current.keys().map(|name| path.join(&**name)).collect())
    }

    fn change_names(&mut self, dir: Ino, change: NameChange) -> io::Result<()> {
        self.change_names_with_source(dir, change, None)
    }

    fn change_names_with_source(
        &mut self,
        dir: Ino,
        change: NameChange,
        source: Option<(Ino, NameChange)>,
    ) -> io::Result<()> {
        let unsynced = source.iter().map(|(dir, _)| *dir).chain([dir]).collect();
        let (change_no, call) = (self.new_change(), self.next_call);
        let event = NameEvent { change_no, call, dir, change, source, unsynced };
        for (dir, change) in event.parts() {
            change.apply(Arc::make_mut(&mut self.dir_mut(dir)?.current));
        }
        self.name_events.push(event);
        Ok(())
    }

    fn add(&mut self, path: &Path, node: Node) -> io::Result<Ino> {
        if self.find(path).is_ok() {
            return Err(io::ErrorKind::AlreadyExists.into());
        }
        let (dir, name) = self.parent_and_name(path)?;
        // Fail before the node is added if `dir` is a file.
        self.dir(dir)?;
        let ino = Ino(self.nodes.len());
        self.nodes.push(Some(Arc::new(node)));
        self.change_names(dir, NameChange::Add { name, ino })?;
        Ok(ino)
    }

    pub(super) fn create(&mut self, path: &Path) -> io::Result<Ino> {
        self.add(path, Node::File(FileNode::default()))
    }

    pub(super) fn create_dir(&mut self, path: &Path) -> io::Result<()> {
        self.add(path, Node::Dir(DirNode::new(Arc::default(), PRIVATE_DIR_MODE))).map(|_| ())
    }

    /// Gives the file `from` the additional name `to`.
    pub(super) fn link(&mut self, from: &Path, to: &Path) -> io::Result<()> {
        let (ino, (dir, name)) = (self.find(from)?, self.parent_and_name(to)?);
        self.file(ino)?;
        if self.dir(dir)?.current.contains_key(&name) {
            return Err(io::ErrorKind::AlreadyExists.into());
        }
        self.change_names(dir, NameChange::Add { name, ino })
    }

    /// A power cut leaves the old name or the new one, also if they are in different directories.
    pub(super) fn rename(&mut self, from: &Path, to: &Path, replace: bool) -> io::Result<()> {
        let ino = self.find(from)?;
        let (from_dir, from_name) = self.parent_and_name(from)?;
        to.file_name().ok_or(io::ErrorKind::InvalidInput)?;
        let (dir, to_name) = self.parent_and_name(to)?;
        let is_dir = matches!(self.node(ino)?, Node::Dir(_));
        if let Some(target) = self.dir(dir)?.current.get(&to_name) {
            if !replace {
                return Err(io::ErrorKind::AlreadyExists.into());
            }
            if *target == ino {
                return Ok(());
            }
            match (is_dir, self.node(*target)?) {
                (true, Node::File(_)) => return Err(io::ErrorKind::NotADirectory.into()),
                (false, Node::Dir(_)) => return Err(io::ErrorKind::IsADirectory.into()),
                (true, Node::Dir(target)) if !target.current.is_empty() => {
                    return Err(io::ErrorKind::DirectoryNotEmpty.into());
                }
                _ => {}
            }
        }
        if from_dir == dir {
            return self.change_names(dir, NameChange::Move { from: from_name, to: to_name, ino });
        }
        let source = (from_dir, NameChange::Remove { name: from_name });
        self.change_names_with_source(dir, NameChange::Add { name: to_name, ino }, Some(source))
    }

    /// Swaps two names. A power cut keeps both changes or neither.
    pub(super) fn exchange(&mut self, one: &Path, other: &Path) -> io::Result<()> {
        let ((dir, name), (other_dir, other_name)) =
            (self.parent_and_name(one)?, self.parent_and_name(other)?);
        let (one, other) = ((name, self.find(one)?), (other_name, self.find(other)?));
        if dir == other_dir {
            return self.change_names(dir, NameChange::Swap { one, other });
        }
        let source = (other_dir, NameChange::Add { name: other.0, ino: one.1 });
        self.change_names_with_source(
            dir,
            NameChange::Add { name: one.0, ino: other.1 },
            Some(source),
        )
    }

    pub(super) fn remove(&mut self, path: &Path) -> io::Result<()> {
        self.file(self.find(path)?)?;
        let (dir, name) = self.parent_and_name(path)?;
        self.change_names(dir, NameChange::Remove { name })
    }

    pub(super) fn remove_dir(&mut self, path: &Path) -> io::Result<()> {
        if !self.dir(self.find(path)?)?.current.is_empty() {
            return Err(io::ErrorKind::DirectoryNotEmpty.into());
        }
        let (dir, name) = self.parent_and_name(path)?;
        self.change_names(dir, NameChange::Remove { name })
    }

    /// Writes `bytes`. This counts as one change for each page.
    pub(super) fn write(&mut self, ino: Ino, offset: u64, bytes: &[u8]) -> io::Result<()> {
        check_file_size(offset.checked_add(bytes.len() as u64))?;
        let (call, first) = (self.next_call, self.next_change);
        let changes = self.file_mut(ino)?.write(call, first, offset, bytes);
        self.next_change = ChangeNo(first.0 + changes);
        Ok(())
    }

    pub(super) fn set_size(&mut self, ino: Ino, size_bytes: u64) -> io::Result<()> {
        if size_bytes > i64::MAX.cast_unsigned() {
            return Err(io::Error::from_raw_os_error(EINVAL));
        }
        check_file_size(Some(size_bytes))?;
        let (call, change_no) = (self.next_call, self.new_change());
        self.file_mut(ino)?.set_size(call, change_no, size_bytes);
        Ok(())
    }

    pub(super) fn allocate(&mut self, ino: Ino, size_bytes: u64) -> io::Result<()> {
        check_file_size(Some(size_bytes))?;
        let (call, change_no) = (self.next_call, self.new_change());
        self.file_mut(ino)?.allocate(call, change_no, size_bytes);
        Ok(())
    }

    /// Syncs a file. `data_only` is true for a call of `sync_data`, and false for a call of `sync`.
    pub(super) fn sync_file(&mut self, ino: Ino, data_only: bool) -> io::Result<()> {
        match self.profile {
            Profile::StrictPosix | Profile::Kill | Profile::Drop => {
                self.file_mut(ino)?.make_durable()
            }
            Profile::Ext4Ordered | Profile::Xfs => {
                let is_new = self.name_events.iter().any(|event| match event.change {
                    NameChange::Add { ino: added, .. } => added == ino,
                    NameChange::Remove { .. }
                    | NameChange::Move { .. }
                    | NameChange::Swap { .. } => false,
                });
                // `sync_data` need not commit the journal if only the file's data has changed.
                let needs_journal = !data_only || is_new || self.file(ino)?.has_pending_size();
                self.file_mut(ino)?.make_durable();
                if needs_journal {
                    self.make_journal_durable()?;
                }
            }
            Profile::NoReorder => {
                self.file(ino)?;
                self.make_all_durable()?;
            }
        }
        Ok(())
    }

    pub(super) fn sync_dir(&mut self, ino: Ino) -> io::Result<()> {
        self.dir(ino)?;
        match self.profile {
            Profile::StrictPosix | Profile::Kill | Profile::Drop => {
                self.make_names_durable(Some(ino))
            }
            Profile::Ext4Ordered | Profile::Xfs => self.make_journal_durable(),
            Profile::NoReorder => self.make_all_durable(),
        }
    }

    /// Makes the names in one directory durable, or all names if `only_in` is `None`.
    pub(super) fn make_names_durable(&mut self, only_in: Option<Ino>) -> io::Result<()> {
        for mut event in std::mem::take(&mut self.name_events) {
            event.unsynced.retain(|dir| only_in.is_some_and(|synced| synced != *dir));
            let is_waiting = !event.unsynced.is_empty()
                || self.name_events.iter().any(|earlier| earlier.changes_same_name(&event));
            if is_waiting {
                self.name_events.push(event);
                continue;
            }
            for (dir, change) in event.parts() {
                change.apply(Arc::make_mut(&mut self.dir_mut(dir)?.durable));
            }
        }
        Ok(())
    }

    /// Makes everything in the journal durable: all names and all journalled sizes.
    fn make_journal_durable(&mut self) -> io::Result<()> {
        self.change_files(FileNode::make_journalled_sizes_durable);
        self.make_names_durable(None)
    }

    fn make_all_durable(&mut self) -> io::Result<()> {
        self.change_files(FileNode::make_durable);
        self.make_names_durable(None)
    }

    pub(super) fn metadata(&self, ino: Ino) -> io::Result<Metadata> {
        let (kind, size_bytes, attributes) = match self.node(ino)? {
            Node::File(file) => (FileKind::File, file.current.size_bytes, file.attributes),
            Node::Dir(dir) => (FileKind::Dir, 0, dir.attributes),
        };
        Ok(Metadata {
            kind,
            size_bytes,
            mode: attributes.mode,
            owner: Owner::default(),
            modified_unix_ns: attributes.modified_unix_ns,
            identity: (DEVICE, ino.0 as u64),
        })
    }

    pub(super) fn set_attributes(&mut self, ino: Ino, attributes: Attributes) -> io::Result<()> {
        match self.node_mut(ino)? {
            Node::File(file) => file.attributes = attributes,
            Node::Dir(dir) => dir.attributes = attributes,
        }
        Ok(())
    }
}

impl DirNode {
    /// A directory whose names are all durable.
    pub(super) fn new(names: Arc<Names>, mode: u32) -> DirNode {
        DirNode {
            current: Arc::clone(&names),
            durable: names,
            attributes: Attributes { mode, modified_unix_ns: 0 },
        }
    }
}
