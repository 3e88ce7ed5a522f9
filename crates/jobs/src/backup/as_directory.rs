//! Opens a tar archive of a directory as if it were that directory.

use std::collections::HashSet;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use raftlog_model::bytes::first_nonzero;
use raftlog_model::event::{Observer, Phase};
use raftlog_store::StoreError;
use raftlog_vfs::overlay::Overlay;
use raftlog_vfs::{Fs, OpenMode, Vfs};

use crate::archive::{
    BLOCK_BYTES, Content, Hashing, Member, MemberKind, NameFault, Piece, Unpacker, check_name,
};
use crate::backup::check::file_input;
use crate::backup::progress::Progress;
use crate::backup::read::{Halt, archive_error};
use crate::backup::{Error, Foreign, io_error};

/// Maximum total size of the files that [`unpacked`] keeps in memory.
pub const UNPACKED_BYTES_MAX: u64 = 512 << 20;
/// Maximum number of files and directories. Log detection, which searches a directory for a Raft
/// log, gives up after the same number.
pub(super) const NAMES_MAX: usize = 20_000;
/// Maximum number of components in a path. Lookup time grows with the depth.
const DEPTH_MAX: usize = 32;
/// Maximum length of a path component on Linux file systems.
const COMPONENT_BYTES_MAX: usize = 255;
/// Maximum length of a whole path. A longer path must have more than eight components. Log
/// detection searches only five directories deep, so it would never reach such a path.
const PATH_BYTES_MAX: usize = 8 * (COMPONENT_BYTES_MAX + 1);

/// Returns a file system that presents the tar archive at `path` as a directory, with its files
/// held in memory. Links are left out, as are paths too deep or too long for log detection to
/// reach. Paths outside `path` are passed through to `fs`.
///
/// # Errors
/// [`Error::Foreign`] if the files exceed [`UNPACKED_BYTES_MAX`], [`Error::Store`] if there are too
/// many files, [`Error::Io`], [`Error::Damaged`], [`Error::Cancelled`].
pub fn unpacked(
    fs: &Arc<dyn Fs>,
    path: &Path,
    observer: &mut dyn Observer,
) -> Result<Arc<dyn Fs>, Error> {
    let overlay = Overlay::new(Arc::clone(fs));
    let input = file_input(fs.as_ref(), path)?;
    overlay
        .remove(path)
        .and_then(|()| overlay.create_dir(path))
        .map_err(io_error("unpack", path))?;
    let unpacker = Unpacker::hashing(input.source, path, Hashing::Nothing)
        .map_err(|error| archive_error(path, error))?;
    let mut tree = Tree {
        overlay: &overlay,
        root: path,
        absolute_root: None,
        bytes_left: UNPACKED_BYTES_MAX,
        files: 0,
        directories: HashSet::new(),
        progress: Progress::new(observer, Phase::Reading),
        buffer: vec![0; BLOCK_BYTES],
    };
    tree.progress.begin(None)?;
    let read = unpacker.read_with_framing(&mut |member, content| tree.add(member, content));
    read.map_err(|halt: Halt| halt.into_error(path))?;
    tree.progress.finish()?;
    Ok(Arc::new(overlay))
}

struct Tree<'t, 'o> {
    overlay: &'t Overlay,
    root: &'t Path,
    /// What absolute names have in common, with a trailing slash.
    absolute_root: Option<String>,
    /// The remaining memory budget.
    bytes_left: u64,
    /// Number of files so far. A name that occurs twice counts twice.
    files: usize,
    /// The directories that were created below the root.
    directories: HashSet<PathBuf>,
    progress: Progress<'o>,
    buffer: Vec<u8>,
}

impl Tree<'_, '_> {
    fn add(&mut self, member: &Member, content: &mut Content<'_>) -> Result<(), Halt> {
        self.progress.advance(0)?;
        let name = self.relative_name(member);
        if !matches!(check_name(name), Ok(()) | Err(NameFault::TooLong)) {
            return Ok(());
        }
        let is_file = match member.kind {
            MemberKind::File => true,
            MemberKind::Directory => false,
            MemberKind::Other(_) => return Ok(()),
        };
        if is_too_deep_or_long(name) {
            return Ok(());
        }
        let path = self.root.join(name);
        let dir = if is_file { path.parent().unwrap_or(self.root) } else { &path };
        self.create_directories(dir).map_err(io_error("unpack", self.root))?;
        self.files += usize::from(is_file);
        // If the archive has too many names, fail instead of skipping the remaining members,
        // because any of them may belong to the log.
        if self.files + self.directories.len() > NAMES_MAX {
            let what = format!("it has more than {NAMES_MAX} files and directories");
            return Err(self.too_many_names(what).into());
        }
        if !is_file {
            return Ok(());
        }
        // If a name occurs twice, the later member wins, as with `tar`.
        let _earlier = self.overlay.remove(&path);
        let file =
            self.overlay.open(&path, OpenMode::CreateNew).map_err(io_error("unpack", self.root))?;
        let mut offset = 0u64;
        loop {
            let count = match content.next(&mut self.buffer)? {
                Piece::End => break,
                Piece::Hole(len_bytes) => {
                    offset = offset.saturating_add(len_bytes);
                    continue;
                }
                Piece::Bytes(count) => count,
            };
            let bytes = self.buffer.get(..count).unwrap_or_default();
            if first_nonzero(bytes).is_some() {
                let Some(bytes_left) = self.bytes_left.checked_sub(count as u64) else {
                    let foreign = Foreign::Tree { was_backup: false };
                    return Err(Error::Foreign { path: self.root.to_owned(), foreign }.into());
                };
                self.bytes_left = bytes_left;
                file.write_at(offset, bytes).map_err(io_error("unpack", self.root))?;
            }
            offset += count as u64;
            self.progress.advance(count as u64)?;
        }
        Ok(file.set_size(offset).map_err(io_error("unpack", self.root))?)
    }

    /// `tar -P` stores absolute names. They count from the parent of the first such member.
    fn relative_name<'m>(&mut self, member: &'m Member) -> &'m str {
        let Some(slash) = member.name.rfind('/').filter(|_| member.name.starts_with('/')) else {
            return &member.name;
        };
        let parent = || member.name.get(..=slash).unwrap_or_default().to_owned();
        let below =
            member.name.strip_prefix(self.absolute_root.get_or_insert_with(parent).as_str());
        below.unwrap_or(&member.name).trim_start_matches('/')
    }

    fn too_many_names(&self, what: String) -> Error {
        let next_step = "unpack it before you verify it".to_owned();
        Error::Store(StoreError::Unsupported { path: self.root.to_owned(), what, next_step })
    }

    /// Creates `dir` and the directories between the root and `dir`.
    fn create_directories(&mut self, dir: &Path) -> io::Result<()> {
        let is_missing = |dir: &&Path| *dir != self.root && !self.directories.contains(*dir);
        let mut missing: Vec<&Path> = dir.ancestors().take_while(is_missing).collect();
        while let Some(dir) = missing.pop() {
            match self.overlay.create_dir(dir) {
                Err(error) if error.kind() != io::ErrorKind::AlreadyExists => return Err(error),
                _ => {}
            }
            self.directories.insert(dir.to_owned());
        }
        Ok(())
    }
}

/// Whether the path `name` is so deep or so long that log detection would not reach it, even if the
/// archive were unpacked on a real disk.
pub(super) fn is_too_deep_or_long(name: &str) -> bool {
    name.len() > PATH_BYTES_MAX
        || name.split('/').count() > DEPTH_MAX
        || name.split('/').any(|part| part.len() > COMPONENT_BYTES_MAX)
}
