//! Copies the large files of a node while its server still runs, so that the [plain copy](super::plain_copy)
//! of the stopped node has to write only what has changed since.
//!
//! Nothing depends on the contents of a precopy: each of its blocks is compared with the stopped node.
//! The precopies for `DIR` are in `DIR.precopy`, and each is named after the hash of its path in the node.

use std::path::{Path, PathBuf};

use raftlog_model::event::Observer;
use raftlog_store::{StoreError, with_suffix};
use raftlog_vfs::{FileKind, Fs, Metadata, OpenMode};
use xxhash_rust::xxh3::xxh3_128;

use crate::backup::{Error, io_error};
use crate::change::{self, copy_unchecked};

/// A smaller file is copied in about the time that its sync takes.
pub(super) const FILE_BYTES_MIN: u64 = 1 << 20;
const NAME_DIGITS: usize = 32;
const PRIVATE_MODE: u32 = 0o700;

/// The directory of precopies. Dropping it removes those that were not taken.
pub(super) struct Precopies<'f> {
    fs: &'f dyn Fs,
    dir: PathBuf,
    is_kept: bool,
}

impl<'f> Precopies<'f> {
    /// The precopies for the plain copy `copy`, if there are any.
    pub fn of(fs: &'f dyn Fs, copy: &Path) -> Precopies<'f> {
        let dir = with_suffix(&PathBuf::from_iter(copy), ".precopy");
        Precopies { fs, dir, is_kept: false }
    }

    /// Copies the `files` below `root`, and keeps the copies. A file that fails because it has changed is
    /// left out.
    pub fn write(
        mut self,
        root: &Path,
        files: &[&Path],
        observer: &mut dyn Observer,
    ) -> Result<(), Error> {
        let fs = self.fs;
        fs.create_dir(&self.dir).map_err(io_error("create", &self.dir))?;
        let created = fs.metadata(&self.dir).map_err(io_error("access", &self.dir))?;
        fs.set_attributes(&self.dir, PRIVATE_MODE, created.modified_unix_ns)
            .map_err(io_error("protect", &self.dir))?;
        for file in files {
            let place = self.path_for(root, file);
            let size_before = fs.metadata(file).map(|found| found.size_bytes).ok();
            let Err(error) = copy_unchecked(fs, file, &place, observer) else { continue };
            // The server may delete or shorten a file at any time.
            let size_after = fs.metadata(file).map(|found| found.size_bytes).ok();
            let has_changed = size_after.is_none() || size_after != size_before;
            match error {
                change::Error::Store(StoreError::Stopped) => return Err(Error::Cancelled),
                change::Error::Store(error) if !has_changed => return Err(Error::Store(error)),
                _ => {
                    let _may_not_exist = fs.remove(&place);
                }
            }
        }
        self.is_kept = true;
        Ok(())
    }

    /// The size of the precopies. Like the size of a node, it includes holes.
    pub fn bytes(&self) -> u64 {
        self.files().iter().map(|(_, found)| found.size_bytes).sum()
    }

    /// Moves the precopy of `file`, which is below `root`, to `place`. Returns false if there is none,
    /// or if another user than that of `private_dir` may have access to it.
    pub fn take(&self, root: &Path, file: &Path, place: &Path, private_dir: &Metadata) -> bool {
        let fs = self.fs;
        let is_private = fs.symlink_metadata(&self.dir).is_ok_and(|found| {
            found.kind == FileKind::Dir
                && found.owner.uid == private_dir.owner.uid
                && found.mode & 0o777 == PRIVATE_MODE
        });
        let precopy = self.path_for(root, file);
        // Updating a link would change another file.
        let is_own_file =
            fs.symlink_metadata(&precopy).is_ok_and(|found| found.kind == FileKind::File)
                && fs.open(&precopy, OpenMode::Read).is_ok_and(|opened| !opened.has_other_names());
        is_private && is_own_file && fs.move_to(&precopy, place).is_ok()
    }

    fn path_for(&self, root: &Path, file: &Path) -> PathBuf {
        let in_node = PathBuf::from_iter(file.strip_prefix(root).unwrap_or(file));
        let hash = xxh3_128(in_node.as_os_str().as_encoded_bytes());
        self.dir.join(format!("{hash:0NAME_DIGITS$x}"))
    }

    /// A directory of this name may be somebody else's, so only files with the name of a hash count.
    fn files(&self) -> Vec<(PathBuf, Metadata)> {
        let mut files = Vec::new();
        if !self.fs.symlink_metadata(&self.dir).is_ok_and(|found| found.kind == FileKind::Dir) {
            return files;
        }
        for path in self.fs.list(&self.dir).unwrap_or_default() {
            let name = path.file_name().unwrap_or_default().as_encoded_bytes();
            if name.len() == NAME_DIGITS
                && name.iter().all(u8::is_ascii_hexdigit)
                && let Ok(found) = self.fs.symlink_metadata(&path)
            {
                files.push((path, found));
            }
        }
        files
    }
}

impl Drop for Precopies<'_> {
    fn drop(&mut self) {
        if self.is_kept {
            return;
        }
        for (path, _) in self.files() {
            let _only_takes_space = self.fs.remove(&path);
        }
        let _may_not_exist = self.fs.remove_dir(&self.dir);
    }
}
