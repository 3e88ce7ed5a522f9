//! A file system in which a directory also appears at another path, like a symbolic link that nobody
//! had to make.

use std::borrow::Cow;
use std::fs::File;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::{
    Acl, FileKind, Fs, Held, Holder, LockError, LockMode, LockState, Metadata, OpenMode, Owner,
    Vfs, VfsFile, Writers, parent_of, without_dots,
};

/// See the [module](self). A list of the grafted directory has the real paths of its files, so that a
/// message names what exists. A walk has them below the graft, so that an archive gets them there.
pub struct Graft {
    below: Arc<dyn Fs>,
    working_dir: PathBuf,
    /// The ways to spell the place of the graft.
    places: [PathBuf; 2],
    target: PathBuf,
    is_revealing: bool,
}

/// A directory that a [`Graft`] covers.
#[doc(hidden)]
#[non_exhaustive]
pub struct Covered {
    /// The file system in which the directory has its own contents.
    pub fs: Arc<dyn Fs>,
    /// The directory that is shown in its place.
    pub by: PathBuf,
}

impl Graft {
    /// Shows the directory `target` at `place`.
    ///
    /// # Errors
    /// If the parent of `place` does not exist.
    pub fn new(below: Arc<dyn Fs>, place: &Path, target: &Path) -> io::Result<Graft> {
        let resolved =
            below.canonicalize(parent_of(place))?.join(place.file_name().unwrap_or_default());
        let working_dir = below.canonicalize(Path::new(".")).unwrap_or_default();
        let places = [without_dots(&working_dir, place), resolved];
        Ok(Graft { below, working_dir, places, target: target.to_owned(), is_revealing: false })
    }

    /// Lets [`Fs::covered`] return the directory that this graft covers.
    #[doc(hidden)]
    #[must_use]
    pub fn revealing(self) -> Graft {
        Graft { is_revealing: true, ..self }
    }

    /// The rest of a path that leads through the graft.
    fn inside(&self, path: &Path) -> Option<PathBuf> {
        let path = without_dots(&self.working_dir, path);
        self.places.iter().find_map(|place| Some(path.strip_prefix(place).ok()?.to_owned()))
    }

    fn is_graft(&self, path: &Path) -> bool {
        self.inside(path).is_some_and(|rest| rest.as_os_str().is_empty())
    }

    fn real<'p>(&self, path: &'p Path) -> Cow<'p, Path> {
        let joined = |rest: PathBuf| Cow::Owned(self.target.iter().chain(&rest).collect());
        self.inside(path).map_or(Cow::Borrowed(path), joined)
    }

    /// The path of the graft, if it is a name in `dir`.
    fn graft_in(&self, dir: &Path) -> Option<PathBuf> {
        Some(dir.join(self.places.first()?.file_name()?)).filter(|path| self.is_graft(path))
    }
}

/// Passes calls on, with the real path in the place of their first argument.
macro_rules! with_real_path {
    ($(fn $name:ident($($argument:ident: $kind:ty),*) -> $result:ty;)+) => {
        $(fn $name(&self, path: &Path, $($argument: $kind),*) -> $result {
            self.below.$name(&self.real(path), $($argument),*)
        })+
    };
}

impl Vfs for Graft {
    with_real_path! {
        fn open(mode: OpenMode) -> io::Result<Box<dyn VfsFile>>;
        fn create_dir() -> io::Result<()>;
        fn remove() -> io::Result<()>;
        fn remove_dir() -> io::Result<()>;
        fn lock(mode: LockMode) -> Result<Box<dyn Held>, LockError>;
        fn sync_dir() -> io::Result<()>;
    }

    fn list(&self, dir: &Path) -> io::Result<Vec<PathBuf>> {
        let mut paths = self.below.list(&self.real(dir))?;
        paths.extend(self.graft_in(dir));
        paths.sort();
        paths.dedup();
        Ok(paths)
    }

    fn rename(&self, from: &Path, to: &Path) -> io::Result<()> {
        self.below.rename(&self.real(from), &self.real(to))
    }
}

impl Fs for Graft {
    with_real_path! {
        fn metadata() -> io::Result<Metadata>;
        fn canonicalize() -> io::Result<PathBuf>;
        fn symlink(target: &Path, owner: Owner) -> io::Result<()>;
        fn read_link() -> io::Result<PathBuf>;
        fn set_attributes(mode: u32, modified_unix_ns: i128) -> io::Result<()>;
        fn hand_over(owner: Owner, mode: u32) -> io::Result<()>;
        fn acl() -> Option<Acl>;
        fn set_acl(acl: &Acl) -> io::Result<()>;
        fn free_bytes() -> io::Result<Option<u64>>;
        fn sync_file_system() -> io::Result<()>;
        fn check_writable() -> io::Result<()>;
        fn system_file() -> io::Result<Option<File>>;
        fn probe_lock() -> io::Result<LockState>;
        fn claim() -> Result<Option<Box<dyn Held>>, LockError>;
        fn writers() -> io::Result<Writers>;
        fn deleted_file() -> Option<(Holder, PathBuf)>;
        fn scratch_file() -> io::Result<Box<dyn VfsFile>>;
        fn move_up() -> io::Result<()>;
        fn is_mount_point() -> io::Result<bool>;
    }

    fn as_vfs(&self) -> &dyn Vfs {
        self
    }

    fn covered(&self, dir: &Path) -> Option<Covered> {
        if self.is_revealing && self.is_graft(dir) {
            return Some(Covered { fs: Arc::clone(&self.below), by: self.target.clone() });
        }
        self.below.covered(dir)
    }

    fn symlink_metadata(&self, path: &Path) -> io::Result<Metadata> {
        match self.is_graft(path) {
            true => self.metadata(path).map(|found| Metadata { kind: FileKind::Link, ..found }),
            false => self.below.symlink_metadata(&self.real(path)),
        }
    }

    fn walk(&self, dir: &Path, limit: usize) -> io::Result<Vec<(PathBuf, Metadata)>> {
        let real = self.real(dir);
        let mut found = self.below.walk(&real, limit)?;
        for (path, _) in &mut found {
            *path = dir.join(path.strip_prefix(&real).unwrap_or(path));
        }
        if self.inside(dir).is_none() {
            found.retain(|(path, _)| self.inside(path).is_none());
            let dirs = found.iter().map(|(path, _)| path.as_path()).chain([dir]);
            let graft = dirs.into_iter().find_map(|dir| self.graft_in(dir));
            if let Some(graft) = graft {
                found.push((graft.clone(), self.symlink_metadata(&graft)?));
                found.sort_unstable_by(|(a, _), (b, _)| a.cmp(b));
            }
        }
        Ok(found)
    }

    fn rename_new(&self, from: &Path, to: &Path) -> io::Result<()> {
        self.below.rename_new(&self.real(from), &self.real(to))
    }

    fn move_to(&self, from: &Path, to: &Path) -> io::Result<()> {
        self.below.move_to(&self.real(from), &self.real(to))
    }

    fn exchange_across(&self, one: &Path, other: &Path) -> io::Result<()> {
        self.below.exchange_across(&self.real(one), &self.real(other))
    }

    fn link(&self, from: &Path, to: &Path) -> io::Result<()> {
        self.below.link(&self.real(from), &self.real(to))
    }

    fn writer_of_any(&self, paths: &[PathBuf]) -> Option<(PathBuf, Holder)> {
        let real: Vec<PathBuf> = paths.iter().map(|path| self.real(path).into_owned()).collect();
        self.below.writer_of_any(&real)
    }

    fn user_of_any_deleted(&self, paths: &[&Path]) -> Option<(usize, Holder)> {
        let real: Vec<_> = paths.iter().map(|path| self.real(path)).collect();
        self.below.user_of_any_deleted(&real.iter().map(AsRef::as_ref).collect::<Vec<&Path>>())
    }

    fn exchange(&self, one: &Path, other: &Path) -> io::Result<()> {
        self.below.exchange(&self.real(one), &self.real(other))
    }
}
