//! A file system in which some paths show other contents: copies of the files of a running server,
//! or the files in an archive. What it shows is read-only. All other paths are those of the file
//! system below, and can be written.

use std::collections::BTreeMap;
use std::fs::File;
use std::io;
use std::ops::Range;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::graft::Covered;
use crate::{
    Acl, FileKind, Fs, Held, Holder, LockError, LockMode, LockState, Metadata, OpenMode, Owner,
    Vfs, VfsFile, Writers, append_components, parent_of, without_dots,
};

/// What a [`View`] shows at a path.
#[derive(Clone)]
pub enum Shown {
    /// A directory that has only the names that were added to it.
    Dir(Metadata),
    /// A file: its metadata, and the open file in which its bytes begin at this offset.
    File(Metadata, Arc<dyn VfsFile>, u64),
    /// Whatever the file system below has at and under this path.
    Below,
}

/// See the [module](self).
pub struct View {
    below: Arc<dyn Fs>,
    working_dir: PathBuf,
    /// The ways to spell each root, with the one under which [`View::shown`] has it.
    spellings: Vec<(PathBuf, PathBuf)>,
    shown: BTreeMap<PathBuf, Shown>,
    /// The targets of the symbolic links among [`View::shown`].
    links: BTreeMap<PathBuf, PathBuf>,
    is_hidden: Box<dyn Fn(&Path) -> bool + Send + Sync>,
    takes_locks: bool,
    /// The free space that is shown, by the number of the device.
    free_bytes: BTreeMap<u64, u64>,
}

impl View {
    /// A view that shows what is `below`.
    pub fn new(below: Arc<dyn Fs>) -> View {
        View {
            working_dir: below.canonicalize(Path::new(".")).unwrap_or_default(),
            below,
            spellings: Vec::new(),
            shown: BTreeMap::new(),
            links: BTreeMap::new(),
            is_hidden: Box::new(|_| false),
            takes_locks: true,
            free_bytes: BTreeMap::new(),
        }
    }

    /// Declares a path at or under which something will be shown, and returns it without links.
    ///
    /// # Errors
    /// If `root` does not exist.
    pub fn add_root(&mut self, root: &Path) -> io::Result<PathBuf> {
        let resolved = self.below.canonicalize(root)?;
        let in_parent = self.below.canonicalize(parent_of(root))?;
        let in_parent = root.file_name().map(|name| in_parent.join(name));
        for spelling in in_parent.into_iter().chain([without_dots(&self.working_dir, root)]) {
            self.spellings.push((spelling, resolved.clone()));
        }
        Ok(resolved)
    }

    /// Shows this much free space on the device of `dir`.
    #[doc(hidden)]
    pub fn show_free_bytes(&mut self, dir: &Path, free_bytes: u64) {
        self.free_bytes.extend(self.device_of(dir).map(|device| (device, free_bytes)));
    }

    fn device_of(&self, dir: &Path) -> Option<u64> {
        let (device, _inode) = self.below.metadata(dir).ok()?.identity;
        Some(device)
    }

    /// Shows something else at `path`, which is a root or lies under one.
    pub fn show(&mut self, path: &Path, shown: Shown) {
        self.shown.insert(self.key(path), shown);
    }

    /// Shows a symbolic link in a directory that is shown. `target` must be relative, must stay among what
    /// is shown, and may have `..` only at its beginning.
    pub fn show_link(&mut self, path: &Path, metadata: Metadata, target: &Path) {
        // This gives the link its name and its metadata. All other calls follow it first.
        self.show(path, Shown::Dir(metadata));
        self.links.insert(self.key(path), target.to_owned());
    }

    /// Hides the paths that `is_hidden` selects. It gets them with their root resolved.
    pub fn hide(&mut self, is_hidden: impl Fn(&Path) -> bool + Send + Sync + 'static) {
        self.is_hidden = Box::new(is_hidden);
    }

    /// Lets the view neither take nor see any lock, so that it cannot be in a server's way.
    pub fn forgo_locks(&mut self) {
        self.takes_locks = false;
    }

    fn key(&self, path: &Path) -> PathBuf {
        let path = without_dots(&self.working_dir, path);
        let respelled = |(spelling, root): &(PathBuf, PathBuf)| {
            Some(root.iter().chain(path.strip_prefix(spelling).ok()?).collect())
        };
        self.spellings.iter().find_map(respelled).unwrap_or(path)
    }

    /// The key of what `path` leads to, through the links that are shown.
    fn followed(&self, path: &Path) -> io::Result<PathBuf> {
        /// The limit of Linux.
        const LINKS_MAX: usize = 40;
        let mut key = self.key(path);
        for _ in 0..=LINKS_MAX {
            let link = key.ancestors().find_map(|at| self.links.get_key_value(at));
            let Some((link, target)) = link else { return Ok(key) };
            let rest = key.strip_prefix(link).map_err(io::Error::other)?;
            let mut next = parent_of(link).to_owned();
            append_components(&mut next, target.components().chain(rest.components()));
            key = next;
        }
        Err(rustix::io::Errno::LOOP.into())
    }

    /// The key and the target of the link that is shown at `path`.
    fn link_at(&self, path: &Path) -> Option<(&PathBuf, &PathBuf)> {
        if self.links.is_empty() {
            return None;
        }
        self.links.get_key_value(&self.followed(parent_of(path)).ok()?.join(path.file_name()?))
    }

    fn find(&self, path: &Path) -> io::Result<&Shown> {
        self.find_key(&self.followed(path)?)
    }

    fn find_key(&self, key: &Path) -> io::Result<&Shown> {
        if (self.is_hidden)(key) {
            return Err(io::ErrorKind::NotFound.into());
        }
        match key.ancestors().find_map(|at| Some((at == key, self.shown.get(at)?))) {
            Some((true, shown)) => Ok(shown),
            None | Some((_, Shown::Below)) => Ok(&Shown::Below),
            Some((_, Shown::Dir(_))) => Err(io::ErrorKind::NotFound.into()),
            Some((_, Shown::File(..))) => Err(io::ErrorKind::NotADirectory.into()),
        }
    }

    /// The metadata of what is shown at `path`; `None` if that is what is below.
    fn own(&self, path: &Path) -> io::Result<Option<Metadata>> {
        Ok(match self.find(path)? {
            Shown::Dir(found) | Shown::File(found, ..) => Some(*found),
            Shown::Below => None,
        })
    }

    fn has_locks(&self, path: &Path) -> io::Result<bool> {
        Ok(self.own(path)?.is_none() && self.takes_locks)
    }

    /// The file system below, if it may change `path`.
    fn writable(&self, path: &Path) -> io::Result<&dyn Fs> {
        match self.own(path) {
            Ok(None) => Ok(self.below.as_ref()),
            _ => Err(io::ErrorKind::ReadOnlyFilesystem.into()),
        }
    }
}

struct NoLock;

impl Held for NoLock {}

impl Vfs for View {
    fn open(&self, path: &Path, mode: OpenMode) -> io::Result<Box<dyn VfsFile>> {
        if mode != OpenMode::Read {
            return self.writable(path)?.open(path, mode);
        }
        match self.find(path)? {
            Shown::Below => self.below.open(path, mode),
            Shown::Dir(_) => Err(io::ErrorKind::IsADirectory.into()),
            Shown::File(found, file, start) => {
                Ok(Box::new(Slice { file: Arc::clone(file), start: *start, len: found.size_bytes }))
            }
        }
    }

    fn list(&self, dir: &Path) -> io::Result<Vec<PathBuf>> {
        let mut paths = match self.find(dir)? {
            Shown::Below => self.below.list(dir)?,
            Shown::File(..) => return Err(io::ErrorKind::NotADirectory.into()),
            Shown::Dir(_) => {
                let key = self.followed(dir)?;
                let after = self.shown.range(key.clone()..).map(|(path, _)| path);
                let inside = after.take_while(|path| path.starts_with(&key));
                let names = inside.filter(|path| path.parent() == Some(&key));
                names.filter_map(|path| Some(dir.join(path.file_name()?))).collect()
            }
        };
        paths.retain(|path| !(self.is_hidden)(&self.key(path)));
        Ok(paths)
    }

    fn create_dir(&self, dir: &Path) -> io::Result<()> {
        self.writable(dir)?.create_dir(dir)
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        self.writable(from).and(self.writable(to))?.rename(from, to)
    }

    fn remove(&self, path: &Path) -> io::Result<()> {
        self.writable(path)?.remove(path)
    }

    fn remove_dir(&self, dir: &Path) -> io::Result<()> {
        self.writable(dir)?.remove_dir(dir)
    }

    fn lock(&self, path: &Path, mode: LockMode) -> Result<Box<dyn Held>, LockError> {
        match self.has_locks(path).map_err(LockError::Io)? {
            true => self.below.lock(path, mode),
            false => self.metadata(path).map(|_| Box::new(NoLock) as _).map_err(LockError::Io),
        }
    }

    fn sync_dir(&self, dir: &Path) -> io::Result<()> {
        self.below.sync_dir(dir)
    }
}

impl Fs for View {
    fn as_vfs(&self) -> &dyn Vfs {
        self
    }

    fn symlink_metadata(&self, path: &Path) -> io::Result<Metadata> {
        if let Some((link, _)) = self.link_at(path)
            && let Shown::Dir(found) = self.find_key(link)?
        {
            return Ok(*found);
        }
        self.own(path)?.map_or_else(|| self.below.symlink_metadata(path), Ok)
    }

    fn metadata(&self, path: &Path) -> io::Result<Metadata> {
        self.own(path)?.map_or_else(|| self.below.metadata(path), Ok)
    }

    fn canonicalize(&self, path: &Path) -> io::Result<PathBuf> {
        self.own(path)?.map_or_else(|| self.below.canonicalize(path), |_| self.followed(path))
    }

    fn read_link(&self, path: &Path) -> io::Result<PathBuf> {
        if let Some((_, target)) = self.link_at(path) {
            return Ok(target.clone());
        }
        match self.own(path)? {
            Some(_) => Err(io::ErrorKind::InvalidInput.into()),
            None => self.below.read_link(path),
        }
    }

    fn rename_new(&self, from: &Path, to: &Path) -> io::Result<()> {
        self.writable(from).and(self.writable(to))?.rename_new(from, to)
    }

    fn set_attributes(&self, path: &Path, mode: u32, modified_unix_ns: i128) -> io::Result<()> {
        self.writable(path)?.set_attributes(path, mode, modified_unix_ns)
    }

    fn hand_over(&self, path: &Path, owner: Owner, mode: u32) -> io::Result<()> {
        self.writable(path)?.hand_over(path, owner, mode)
    }

    fn acl(&self, path: &Path) -> Option<Acl> {
        // A copy stands in for the file below, and has its mode.
        self.below.acl(path)
    }

    fn set_acl(&self, path: &Path, acl: &Acl) -> io::Result<()> {
        self.writable(path)?.set_acl(path, acl)
    }

    fn free_bytes(&self, dir: &Path) -> io::Result<Option<u64>> {
        if let Some(shown) = self.device_of(dir).and_then(|device| self.free_bytes.get(&device)) {
            return Ok(Some(*shown));
        }
        // A directory in an archive is on no disk.
        match self.own(dir)? {
            Some(_) => Ok(self.below.free_bytes(dir).unwrap_or_default()),
            None => self.below.free_bytes(dir),
        }
    }

    fn check_writable(&self, dir: &Path) -> io::Result<()> {
        self.below.check_writable(dir)
    }

    fn system_file(&self, path: &Path) -> io::Result<Option<File>> {
        if self.has_locks(path)? { self.below.system_file(path) } else { Ok(None) }
    }

    fn probe_lock(&self, path: &Path) -> io::Result<LockState> {
        if self.has_locks(path)? { self.below.probe_lock(path) } else { Ok(LockState::Free) }
    }

    fn claim(&self, path: &Path) -> Result<Option<Box<dyn Held>>, LockError> {
        self.below.claim(path)
    }

    fn writers(&self, path: &Path) -> io::Result<Writers> {
        match self.has_locks(path)? {
            true => self.below.writers(path),
            false => Ok(Writers::NoneSeen { hidden: 0 }),
        }
    }

    fn covered(&self, dir: &Path) -> Option<Covered> {
        self.below.covered(dir)
    }

    fn deleted_file(&self, path: &Path) -> Option<(Holder, PathBuf)> {
        self.below.deleted_file(path)
    }

    fn scratch_file(&self, dir: &Path) -> io::Result<Box<dyn VfsFile>> {
        self.below.scratch_file(dir)
    }
}

/// The metadata of a file or directory that exists only in a view. `number` tells it from others.
pub fn made_up(kind: FileKind, size_bytes: u64, number: (u64, u64)) -> Metadata {
    let mode = if kind == FileKind::Dir { 0o500 } else { 0o400 };
    let owner = Owner::default();
    Metadata { kind, size_bytes, mode, owner, modified_unix_ns: 0, identity: number }
}

/// A part of a file, for reading.
struct Slice {
    file: Arc<dyn VfsFile>,
    start: u64,
    len: u64,
}

impl VfsFile for Slice {
    fn read_at(&self, offset: u64, buf: &mut [u8]) -> io::Result<usize> {
        let left = usize::try_from(self.len.saturating_sub(offset)).unwrap_or(usize::MAX);
        let wanted = left.min(buf.len());
        self.file.read_at(self.start.saturating_add(offset), &mut buf[..wanted])
    }

    fn size(&self) -> io::Result<u64> {
        Ok(self.len)
    }

    fn stored_from(&self, offset: u64) -> io::Result<Option<Range<u64>>> {
        let stored = self.file.stored_from(self.start.saturating_add(offset))?;
        let own = stored.map(|it| it.start - self.start..self.len.min(it.end - self.start));
        Ok(own.filter(|own| !own.is_empty()))
    }

    fn write_at(&self, _offset: u64, _bytes: &[u8]) -> io::Result<()> {
        OpenMode::Read.check_writable()
    }

    fn allocate(&self, _size: u64) -> io::Result<()> {
        OpenMode::Read.check_writable()
    }

    fn set_size(&self, _size: u64) -> io::Result<()> {
        OpenMode::Read.check_writable()
    }

    fn sync_data(&self) -> io::Result<()> {
        Ok(())
    }

    fn sync(&self) -> io::Result<()> {
        Ok(())
    }
}
