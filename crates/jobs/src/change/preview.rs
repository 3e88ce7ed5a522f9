//! Shows a node as it would be after a change. Nothing in the node is written.

use std::io::{self, Read};
use std::path::{Path, PathBuf};
use std::sync::Arc;

use raftlog_model::change::Action;
use raftlog_model::event::Observer;
use raftlog_vfs::overlay::Overlay;
use raftlog_vfs::{Fs, OpenMode, Vfs, VfsFile, parent_of};

use crate::archive::{BLOCK_BYTES, FileReader, decompressing};
use crate::change::files::{Unsynced, failed};
use crate::change::inventory::Progress;
use crate::change::plan::{Content, Plan};
use crate::change::{Change, Error, Node};

/// A node after a change.
pub(crate) struct Preview {
    pub fs: Arc<dyn Fs>,
    /// The existing paths that the change replaces or removes, without links.
    pub replaced: Vec<PathBuf>,
}

impl Preview {
    /// `None` if this is a dry run, and some of the new contents would have to be written first.
    pub fn of(
        node: &Node,
        change: &Change,
        dry_run: bool,
        observer: &mut dyn Observer,
    ) -> Result<Option<Preview>, Error> {
        if dry_run && change.actions.iter().any(|action| Preview::lacks_new_file(node, action)) {
            return Ok(None);
        }
        let plan = Plan::of(node, change)?;
        let overlay = Overlay::new(Arc::clone(&node.fs));
        for item in &plan.items {
            let path = &item.spot.real;
            Unsynced::default().create_dirs(&overlay, parent_of(path))?;
            let shown = match &item.new {
                Some(Content::Decompressed(source)) => {
                    let file = node.fs.scratch_file(&item.spot.anchor);
                    let file = file.map_err(failed("create", path))?;
                    let mut progress = Progress::copying(0, observer)?;
                    decompress(node.fs(), source, file.as_ref(), path, &mut progress)?;
                    progress.finish()?;
                    overlay.hide(path).and_then(|()| overlay.attach(path, file, source))
                }
                content => show(&overlay, path, content.as_ref()),
            };
            shown.map_err(failed("read", path))?;
        }
        for dir in &plan.vanishing {
            overlay.hide(dir).map_err(failed("read", dir))?;
        }
        let existing = plan.items.iter().filter(|item| item.old.is_some());
        let replaced = existing.map(|item| item.spot.real.clone()).chain(plan.vanishing.clone());
        Ok(Some(Preview { fs: Arc::new(overlay), replaced: replaced.collect() }))
    }

    /// Whether the new contents of `action` are not written yet.
    pub fn lacks_new_file(node: &Node, action: &Action) -> bool {
        match action {
            Action::Install { new, .. } => node.fs.symlink_metadata(new).is_err(),
            other => matches!(other, Action::Decompress { .. }),
        }
    }

    /// Whether anything at or below the resolved `path` is replaced or removed.
    pub fn touches(&self, path: &Path) -> bool {
        self.replaced
            .iter()
            .any(|replaced| replaced.starts_with(path) || path.starts_with(replaced))
    }
}

/// Makes `overlay` show `content` at `path`. Links and placeholders are not shown.
fn show(overlay: &Overlay, path: &Path, content: Option<&Content>) -> io::Result<()> {
    match content {
        Some(Content::Copy(source)) => overlay.substitute(path, source),
        Some(Content::Renamed(from)) => {
            overlay.substitute(path, from)?;
            overlay.hide(from)
        }
        Some(Content::Edited { patches, len }) => {
            apply_edits(overlay.open(path, OpenMode::ReadWrite)?.as_ref(), patches, *len)
        }
        Some(Content::Bytes(bytes)) => {
            overlay.hide(path)?;
            overlay.open(path, OpenMode::CreateNew)?.write_at(0, bytes)
        }
        _ => overlay.hide(path),
    }
}

/// Writes the `patches` into `file`, and then sets its size to `len`.
pub(super) fn apply_edits(
    file: &dyn VfsFile,
    patches: &[(u64, Vec<u8>)],
    len: Option<u64>,
) -> io::Result<()> {
    for (offset, bytes) in patches {
        file.write_at(*offset, bytes)?;
    }
    len.map_or(Ok(()), |len| file.set_size(len))
}

/// Writes the contents of the compressed `source` into `file`, which errors call `name`.
pub(super) fn decompress(
    fs: &dyn Fs,
    source: &Path,
    file: &dyn VfsFile,
    name: &Path,
    progress: &mut Progress<'_>,
) -> Result<(), Error> {
    let packed = fs.open(source, OpenMode::Read).map_err(failed("open", source))?;
    let unreadable = failed("decompress", source);
    let mut reader = decompressing(FileReader::new(packed), source).map_err(&unreadable)?;
    let mut offset = 0;
    let mut block = vec![0; BLOCK_BYTES];
    while let len @ 1.. = reader.read(&mut block).map_err(&unreadable)? {
        file.write_at(offset, &block[..len]).map_err(failed("write", name))?;
        offset += len as u64;
        progress.advance(len as u64)?;
    }
    Ok(())
}
