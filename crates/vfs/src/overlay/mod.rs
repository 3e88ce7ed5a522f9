//! A copy-on-write file system that reads from another one and keeps every write in memory.
//!
//! The underlying file system is called "below" here. Its files are opened for reading only and
//! never change. The overlay keeps written pages, and the names that were created, removed or
//! renamed. Memory grows with what is written, not with what is read. Syncs do nothing.
//!
//! A lock excludes other users of the same overlay, but not users of the file system below.
//! [`Fs::probe_lock`] detects locks in both layers.

mod file;

use std::collections::{BTreeMap, HashMap};
use std::io;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError, Weak};

use self::file::{OverlayFile, OverlayHandle};
use crate::{
    FileKind, Fs, Held, LockError, LockMode, LockState, Metadata, OpenMode, Owner,
    PRIVATE_DIR_MODE, PRIVATE_FILE_MODE, Vfs, VfsFile, append_components, check_same_directory,
    parent_of,
};

/// Names the boolean argument of [`Overlay::file`] at call sites.
const ADD_TO_CHANGES: bool = true;

/// A copy-on-write view of another file system. Clones share their writes.
#[derive(Clone)]
pub struct Overlay {
    below: Arc<dyn Fs>,
    state: Arc<Mutex<State>>,
}

/// A file or directory that was changed, created or renamed in the overlay.
#[derive(Clone)]
enum Node {
    File(Arc<OverlayFile>),
    Dir(Dir),
}

#[derive(Clone)]
struct Dir {
    /// The path of the directory below; `None` if it was created in the overlay. Its entries
    /// stay visible unless [`State::changes`] overrides them.
    below: Option<PathBuf>,
    /// [`Metadata::identity`] of a directory that was created in the overlay.
    identity: (u64, u64),
    /// Permission bits and modification time, if they were set in the overlay.
    attributes: Option<(u32, i128)>,
}

/// The result of a path lookup.
enum Found<'a> {
    Changed(&'a Node),
    /// Unchanged in the overlay. Holds the path to look up in the file system below.
    Below(PathBuf),
}

#[derive(Default)]
struct State {
    /// Everything that differs from the file system below, keyed by resolved path (see
    /// [`Overlay::resolve`]). `None` marks a removed path.
    changes: BTreeMap<PathBuf, Option<Node>>,
    /// The removed paths at which another path from below is shown instead.
    substitutes: BTreeMap<PathBuf, PathBuf>,
    /// The open files from below, by device and inode. Opening one again must return the same
    /// [`OverlayFile`], so that all users see each other's writes.
    open_files: HashMap<(u64, u64), Weak<OverlayFile>>,
    /// How many files and directories were created in the overlay.
    created: u64,
}

impl State {
    /// Looks up a resolved path. If the path itself has no change, its nearest changed ancestor
    /// determines the result.
    fn find(&self, path: &Path) -> io::Result<Found<'_>> {
        let mut changed = path.ancestors().filter_map(|at| Some((at, self.changes.get(at)?)));
        let Some((at, change)) = changed.next() else { return Ok(Found::Below(path.to_owned())) };
        match change {
            None => {
                let below = self.substitutes.get(at).ok_or(io::ErrorKind::NotFound)?;
                let inside = path.strip_prefix(at).map_err(io::Error::other)?;
                Ok(Found::Below(below.iter().chain(inside).collect()))
            }
            Some(node) if at == path => Ok(Found::Changed(node)),
            Some(Node::File(_)) => Err(io::ErrorKind::NotADirectory.into()),
            Some(Node::Dir(Dir { below: Some(below), .. })) => {
                let inside = path.strip_prefix(at).map_err(io::Error::other)?;
                Ok(Found::Below(below.join(inside)))
            }
            Some(Node::Dir(_)) => Err(io::ErrorKind::NotFound.into()),
        }
    }

    /// Removes and returns all changes to `path` and its descendants.
    fn take_changes(&mut self, path: &Path) -> Vec<(PathBuf, Option<Node>)> {
        let inside = self.changes.range(path.to_owned()..).map(|(changed, _)| changed.clone());
        let inside: Vec<PathBuf> = inside.take_while(|changed| changed.starts_with(path)).collect();
        inside.into_iter().filter_map(|changed| self.changes.remove_entry(&changed)).collect()
    }

    /// Puts `node` at `path`, in place of everything that was there. `None` removes the path.
    fn replace(&mut self, path: PathBuf, node: Option<Node>) {
        self.take_changes(&path);
        self.substitutes.remove(&path);
        self.changes.insert(path, node);
    }
}

impl Overlay {
    /// An overlay without any writes.
    pub fn new(below: Arc<dyn Fs>) -> Overlay {
        Overlay { below, state: Arc::default() }
    }

    /// Removes whatever is at `path`, also a directory with contents.
    #[doc(hidden)]
    pub fn hide(&self, path: &Path) -> io::Result<()> {
        let path = self.resolve(path)?;
        self.state().replace(path, None);
        Ok(())
    }

    /// Shows the file or directory `source` of the file system below at `path`, without opening it.
    #[doc(hidden)]
    pub fn substitute(&self, path: &Path, source: &Path) -> io::Result<()> {
        let (path, source) = (self.resolve(path)?, self.below.canonicalize(source)?);
        let mut state = self.state();
        state.replace(path.clone(), None);
        state.substitutes.insert(path, source);
        Ok(())
    }

    /// Shows the open `file` at the free `path`. It was made from `source`, and shares its locks.
    #[doc(hidden)]
    pub fn attach(&self, path: &Path, file: Box<dyn VfsFile>, source: &Path) -> io::Result<()> {
        let size_bytes = file.size()?;
        self.create(path, |identity| {
            let metadata = Metadata { size_bytes, ..metadata_of_new(FileKind::File, identity) };
            Node::File(Arc::new(OverlayFile::new(Some((file, source.to_owned())), metadata)))
        })
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Converts `path` to a key of [`State::changes`]: an absolute path, with links resolved in the
    /// directories that exist below. The last component can still be a link.
    fn resolve(&self, path: &Path) -> io::Result<PathBuf> {
        // The trailing path components, in reverse order. They may exist only in the overlay.
        let mut names = Vec::new();
        let mut dir = path;
        let mut resolved = loop {
            let (Some(_), Some(last)) = (dir.parent(), dir.components().next_back()) else {
                break self.below.canonicalize(dir)?;
            };
            names.push(last);
            let parent = parent_of(dir);
            match self.below.canonicalize(parent) {
                Ok(resolved) => break resolved,
                Err(error) if parent == Path::new(".") => return Err(error),
                Err(_) => dir = parent,
            }
        };
        append_components(&mut resolved, names.into_iter().rev());
        Ok(resolved)
    }

    /// Like [`Overlay::resolve`], but also follows a link at the end of the path.
    fn resolve_link(&self, path: &Path) -> io::Result<PathBuf> {
        let resolved = self.resolve(path)?;
        if let Found::Below(below) = self.state().find(&resolved)?
            && let Ok(found) = self.below.symlink_metadata(&below)
            && found.kind == FileKind::Link
        {
            return self.below.canonicalize(&below);
        }
        Ok(resolved)
    }

    /// Opens the file at a resolved path. With `add_to_changes`, adds it to [`State::changes`].
    fn file(
        &self,
        state: &mut State,
        path: &Path,
        add_to_changes: bool,
    ) -> io::Result<Arc<OverlayFile>> {
        let below_path = match state.find(path)? {
            Found::Changed(Node::File(file)) => return Ok(Arc::clone(file)),
            Found::Changed(Node::Dir(_)) => return Err(io::ErrorKind::IsADirectory.into()),
            Found::Below(below_path) => below_path,
        };
        let found = self.below.metadata(&below_path)?;
        let file = match state.open_files.get(&found.identity).and_then(Weak::upgrade) {
            Some(file) => file,
            None => {
                let opened = self.below.open(&below_path, OpenMode::Read)?;
                let file = Arc::new(OverlayFile::new(Some((opened, below_path)), found));
                state.open_files.retain(|_, file| file.strong_count() > 0);
                state.open_files.insert(found.identity, Arc::downgrade(&file));
                file
            }
        };
        if add_to_changes {
            state.changes.insert(path.to_owned(), Some(Node::File(Arc::clone(&file))));
        }
        Ok(file)
    }

    /// Metadata of a resolved path. Links are not followed.
    fn metadata_of(&self, state: &State, path: &Path) -> io::Result<Metadata> {
        let dir = match state.find(path)? {
            Found::Changed(Node::File(file)) => return Ok(file.metadata()),
            Found::Below(below) => return self.below.symlink_metadata(&below),
            Found::Changed(Node::Dir(dir)) => dir,
        };
        let new = metadata_of_new(FileKind::Dir, dir.identity);
        let found = dir.below.as_ref().map_or(Ok(new), |below| self.below.metadata(below))?;
        let (mode, modified_unix_ns) =
            dir.attributes.unwrap_or((found.mode, found.modified_unix_ns));
        Ok(Metadata { mode, modified_unix_ns, ..found })
    }

    /// The node at a resolved path. If nothing was changed there, this creates a node that is
    /// backed by the file or directory below.
    fn node(&self, state: &mut State, path: &Path) -> io::Result<Node> {
        let below = match state.find(path)? {
            Found::Changed(node) => return Ok(node.clone()),
            Found::Below(below) => below,
        };
        match self.below.symlink_metadata(&below)?.kind {
            // `identity` is a placeholder: the real one comes from the directory below.
            FileKind::Dir => {
                Ok(Node::Dir(Dir { below: Some(below), identity: (0, 0), attributes: None }))
            }
            FileKind::File => Ok(Node::File(self.file(state, path, ADD_TO_CHANGES)?)),
            FileKind::Link | FileKind::Other => Err(io::ErrorKind::Unsupported.into()),
        }
    }

    /// Everything in a resolved directory, sorted by name.
    fn list_resolved(&self, state: &State, dir: &Path) -> io::Result<Vec<PathBuf>> {
        let below = match state.find(dir)? {
            Found::Changed(Node::File(_)) => return Err(io::ErrorKind::NotADirectory.into()),
            Found::Changed(Node::Dir(node)) => node.below.clone(),
            Found::Below(below) => Some(below),
        };
        let listed = below.map_or(Ok(Vec::new()), |below| self.below.list(&below))?;
        let listed = listed.iter().filter_map(|path| Some(dir.join(path.file_name()?)));
        let mut paths: Vec<PathBuf> =
            listed.filter(|path| !state.changes.contains_key(path)).collect();
        let inside = state.changes.range(dir.to_owned()..);
        let inside = inside.take_while(|(path, _)| path.starts_with(dir));
        let existing = inside.filter(|(path, node)| {
            (node.is_some() || state.substitutes.contains_key(*path)) && path.parent() == Some(dir)
        });
        paths.extend(existing.map(|(path, _)| path.clone()));
        paths.sort_unstable();
        Ok(paths)
    }

    /// Renames a file or directory. Without `replace`, it is an error if the new name exists.
    fn rename_to(&self, from: &Path, to: &Path, replace: bool) -> io::Result<()> {
        check_same_directory(from, to)?;
        let (from, to) = (self.resolve(from)?, self.resolve(to)?);
        let mut state = self.state();
        let kind = self.metadata_of(&state, &from)?.kind;
        let replaced_kind = self.metadata_of(&state, &to).map(|replaced| replaced.kind);
        match replaced_kind {
            Err(error) if error.kind() == io::ErrorKind::NotFound => {}
            Err(error) => return Err(error),
            Ok(_) if !replace => return Err(io::ErrorKind::AlreadyExists.into()),
            Ok(_) if from == to => return Ok(()),
            Ok(FileKind::Dir) if kind != FileKind::Dir => {
                return Err(io::ErrorKind::IsADirectory.into());
            }
            Ok(FileKind::Dir) if !self.list_resolved(&state, &to)?.is_empty() => {
                return Err(io::ErrorKind::DirectoryNotEmpty.into());
            }
            Ok(FileKind::File | FileKind::Link | FileKind::Other) if kind == FileKind::Dir => {
                return Err(io::ErrorKind::NotADirectory.into());
            }
            Ok(_) => {}
        }
        let node = self.node(&mut state, &from)?;
        let changes = state.take_changes(&from);
        state.replace(to.clone(), Some(node));
        // Changes inside a directory move with it.
        for (path, change) in changes {
            match path.strip_prefix(&from) {
                Ok(rest) if !rest.as_os_str().is_empty() => {
                    state.changes.insert(to.join(rest), change);
                }
                _ => {}
            }
        }
        state.replace(from, None);
        Ok(())
    }

    /// Creates a file or directory. Its name must be free, and its parent must exist. `new` builds
    /// the node, given its [`Metadata::identity`].
    fn create(&self, path: &Path, new: impl FnOnce((u64, u64)) -> Node) -> io::Result<()> {
        let path = self.resolve(path)?;
        let mut state = self.state();
        let parent = self.metadata_of(&state, path.parent().unwrap_or(&path))?;
        if parent.kind != FileKind::Dir {
            return Err(io::ErrorKind::NotADirectory.into());
        }
        match self.metadata_of(&state, &path) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => {}
            Err(error) => return Err(error),
            Ok(_) => return Err(io::ErrorKind::AlreadyExists.into()),
        }
        state.created += 1;
        // No file below has such a high inode number.
        let identity = (parent.identity.0, u64::MAX - state.created);
        state.replace(path, Some(new(identity)));
        Ok(())
    }
}

/// The metadata of an empty file or directory that was created in an overlay.
fn metadata_of_new(kind: FileKind, identity: (u64, u64)) -> Metadata {
    Metadata {
        kind,
        size_bytes: 0,
        mode: if kind == FileKind::Dir { PRIVATE_DIR_MODE } else { PRIVATE_FILE_MODE },
        owner: Owner::default(),
        modified_unix_ns: 0,
        identity,
    }
}

impl Vfs for Overlay {
    fn open(&self, path: &Path, mode: OpenMode) -> io::Result<Box<dyn VfsFile>> {
        if mode == OpenMode::CreateNew {
            self.create(path, |identity| {
                let metadata = metadata_of_new(FileKind::File, identity);
                Node::File(Arc::new(OverlayFile::new(None, metadata)))
            })?;
        }
        let path = self.resolve_link(path)?;
        let file = self.file(&mut self.state(), &path, mode != OpenMode::Read)?;
        Ok(Box::new(OverlayHandle { file, mode }))
    }

    fn list(&self, dir: &Path) -> io::Result<Vec<PathBuf>> {
        let resolved = self.resolve_link(dir)?;
        let paths = self.list_resolved(&self.state(), &resolved)?;
        Ok(paths.iter().filter_map(|path| Some(dir.join(path.file_name()?))).collect())
    }

    fn create_dir(&self, dir: &Path) -> io::Result<()> {
        self.create(dir, |identity| Node::Dir(Dir { below: None, identity, attributes: None }))
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        let replace = true;
        self.rename_to(from, to, replace)
    }

    fn remove(&self, path: &Path) -> io::Result<()> {
        let resolved = self.resolve(path)?;
        let mut state = self.state();
        if self.metadata_of(&state, &resolved)?.kind == FileKind::Dir {
            return Err(io::ErrorKind::IsADirectory.into());
        }
        state.replace(resolved, None);
        Ok(())
    }

    fn remove_dir(&self, dir: &Path) -> io::Result<()> {
        let resolved = self.resolve(dir)?;
        let mut state = self.state();
        if self.metadata_of(&state, &resolved)?.kind != FileKind::Dir {
            return Err(io::ErrorKind::NotADirectory.into());
        }
        if resolved.parent().is_none() {
            return Err(io::ErrorKind::ResourceBusy.into());
        }
        if !self.list_resolved(&state, &resolved)?.is_empty() {
            return Err(io::ErrorKind::DirectoryNotEmpty.into());
        }
        state.replace(resolved, None);
        Ok(())
    }

    fn lock(&self, path: &Path, mode: LockMode) -> Result<Box<dyn Held>, LockError> {
        let resolved = self.resolve_link(path).map_err(LockError::Io)?;
        // The file is added to the changes, so that its locks persist while nobody has it open.
        let file =
            self.file(&mut self.state(), &resolved, ADD_TO_CHANGES).map_err(LockError::Io)?;
        file.locks.lock(mode)
    }

    fn sync_dir(&self, dir: &Path) -> io::Result<()> {
        match self.metadata(dir)?.kind {
            FileKind::Dir => Ok(()),
            _ => Err(io::ErrorKind::NotADirectory.into()),
        }
    }
}

impl Fs for Overlay {
    fn as_vfs(&self) -> &dyn Vfs {
        self
    }

    fn symlink_metadata(&self, path: &Path) -> io::Result<Metadata> {
        let resolved = self.resolve(path)?;
        self.metadata_of(&self.state(), &resolved)
    }

    fn metadata(&self, path: &Path) -> io::Result<Metadata> {
        let resolved = self.resolve_link(path)?;
        let found = self.metadata_of(&self.state(), &resolved)?;
        if found.kind == FileKind::Link { self.below.metadata(&resolved) } else { Ok(found) }
    }

    fn canonicalize(&self, path: &Path) -> io::Result<PathBuf> {
        let resolved = self.resolve_link(path)?;
        self.metadata_of(&self.state(), &resolved)?;
        Ok(resolved)
    }

    fn read_link(&self, path: &Path) -> io::Result<PathBuf> {
        let resolved = self.resolve(path)?;
        match self.state().find(&resolved)? {
            Found::Below(below) => self.below.read_link(&below),
            _ => Err(io::ErrorKind::InvalidInput.into()),
        }
    }

    fn rename_new(&self, from: &Path, to: &Path) -> io::Result<()> {
        let replace = false;
        self.rename_to(from, to, replace)
    }

    fn set_attributes(&self, path: &Path, mode: u32, modified_unix_ns: i128) -> io::Result<()> {
        let resolved = self.resolve_link(path)?;
        let mut state = self.state();
        match self.node(&mut state, &resolved)? {
            Node::File(file) => file.set_attributes(mode, modified_unix_ns),
            Node::Dir(dir) => {
                let attributes = Some((mode & 0o7777, modified_unix_ns));
                state.changes.insert(resolved, Some(Node::Dir(Dir { attributes, ..dir })));
            }
        }
        Ok(())
    }

    fn free_bytes(&self, dir: &Path) -> io::Result<Option<u64>> {
        self.sync_dir(dir).map(|()| None)
    }

    /// Such a file has no name, so nothing below changes.
    fn scratch_file(&self, dir: &Path) -> io::Result<Box<dyn VfsFile>> {
        self.below.scratch_file(dir)
    }

    fn probe_lock(&self, path: &Path) -> io::Result<LockState> {
        let resolved = self.resolve_link(path)?;
        let file = self.file(&mut self.state(), &resolved, ADD_TO_CHANGES)?;
        match (file.locks.state(), file.path_below()) {
            (LockState::Free, Some(below)) => self.below.probe_lock(below),
            (state, _) => Ok(state),
        }
    }
}
