//! Opens a tar archive of a directory as if it were that directory.

use std::io;
use std::path::Path;
use std::sync::Arc;

use crate::archive::{
    BLOCK_BYTES, Content, Member, MemberKind, NameFault, Piece, Unpacker, check_name,
};
use crate::backup::check::file_input;
use crate::backup::read::{Halt, archive_error};
use crate::backup::{Error, Foreign, io_error};
use crate::model::bytes::first_nonzero;
use crate::vfs::overlay::Overlay;
use crate::vfs::{Fs, OpenMode, Vfs};

/// Maximum size of all files that [`unpacked`] keeps in memory.
pub const UNPACKED_BYTES_MAX: u64 = 512 << 20;

/// Returns a file system that shows the tar archive at `path` as a directory with the packed files.
/// These files are kept in memory. Links in the archive are left out. All other paths are passed
/// through to `fs`.
///
/// # Errors [`Error::Foreign`] if the files exceed [`UNPACKED_BYTES_MAX`], [`Error::Io`],
/// [`Error::Damaged`].
pub fn unpacked(fs: &Arc<dyn Fs>, path: &Path) -> Result<Arc<dyn Fs>, Error> {
    let overlay = Overlay::new(Arc::clone(fs));
    let input = file_input(fs.as_ref(), path)?;
    overlay
        .remove(path)
        .and_then(|()| overlay.create_dir(path))
        .map_err(io_error("look into", path))?;
    let unpacker = Unpacker::new(input.source, path).map_err(|error| archive_error(path, error))?;
    let (bytes_left, buffer) = (UNPACKED_BYTES_MAX, vec![0; BLOCK_BYTES]);
    let mut tree = Tree { overlay: &overlay, root: path, bytes_left, buffer };
    let read = unpacker.read(&mut |member, content| tree.add(member, content));
    read.map_err(|halt: Halt| halt.into_error(path))?;
    Ok(Arc::new(overlay))
}

struct Tree<'t> {
    overlay: &'t Overlay,
    root: &'t Path,
    /// How many more bytes may be kept.
    bytes_left: u64,
    buffer: Vec<u8>,
}

impl Tree<'_> {
    fn add(&mut self, member: &Member, content: &mut Content<'_>) -> Result<(), Halt> {
        if !matches!(check_name(&member.name), Ok(()) | Err(NameFault::TooLong)) {
            return Ok(());
        }
        let is_file = match member.kind {
            MemberKind::File => true,
            MemberKind::Directory => false,
            MemberKind::Other(_) => return Ok(()),
        };
        let path = self.root.join(&member.name);
        let dir = if is_file { path.parent().unwrap_or(self.root) } else { &path };
        self.create_directories(dir).map_err(io_error("look into", self.root))?;
        if !is_file {
            return Ok(());
        }
        // If a name occurs twice, the later member wins, as with `tar`.
        let _earlier = self.overlay.remove(&path);
        let file = self
            .overlay
            .open(&path, OpenMode::CreateNew)
            .map_err(io_error("look into", self.root))?;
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
                file.write_at(offset, bytes).map_err(io_error("look into", self.root))?;
            }
            offset += count as u64;
        }
        Ok(file.set_size(offset).map_err(io_error("look into", self.root))?)
    }

    /// Creates `dir` and the directories between the root and `dir`.
    fn create_directories(&self, dir: &Path) -> io::Result<()> {
        let mut missing: Vec<&Path> = dir.ancestors().take_while(|dir| *dir != self.root).collect();
        while let Some(dir) = missing.pop() {
            match self.overlay.create_dir(dir) {
                Err(error) if error.kind() != io::ErrorKind::AlreadyExists => return Err(error),
                _ => {}
            }
        }
        Ok(())
    }
}
