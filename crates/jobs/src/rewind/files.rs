//! Creates and copies the files of the new directory, and sets their owner and mode.

use std::path::{Path, PathBuf};

use raftlog_model::IoError;
use raftlog_model::bytes::{first_nonzero, set_len};
use raftlog_model::event::{Meter, Observer, Phase};
use raftlog_store::target::sync_attributes;
use raftlog_vfs::{FileKind, Fs, Metadata, OpenMode, Owner, read_exact_at};

use crate::archive::BLOCK_BYTES;
use crate::rewind::{Error, Plan};

const NAMES_MAX: usize = 10_000;

/// Gives every new file the owner of the node's log, and makes it private, except to a group with
/// which that log is shared. Returns that owner if this process may not set it.
pub(super) fn hand_over(
    plan: &Plan<'_>,
    fs: &dyn Fs,
    top: &Path,
) -> Result<Option<Owner>, IoError> {
    let owner = plan.node().owner();
    let mut missing = None;
    let own = fs.metadata(top).map_err(|error| IoError::new("access", top, error))?;
    let group_bits = plan.node().shared_group_bits();
    for (path, found) in walk(fs, top)?.into_iter().chain([(top.to_owned(), own)]) {
        let is_dir = found.kind == FileKind::Dir;
        let mode = if is_dir { 0o700 } else { 0o600 };
        // Whoever may read the files may also enter their directories.
        let may_enter = if is_dir { (group_bits & 0o040) >> 2 } else { 0 };
        let shared_mode = mode | group_bits | may_enter;
        if found.mode == shared_mode && owner.is_none_or(|owner| owner == found.owner) {
            continue;
        }
        if owner.is_none_or(|owner| fs.hand_over(&path, owner, shared_mode).is_err()) {
            missing = missing.or(owner.filter(|owner| *owner != found.owner));
            fs.set_attributes(&path, mode, found.modified_unix_ns)
                .map_err(|error| IoError::new("set the mode of", &path, error))?;
        }
        sync_attributes(fs, &path, found.kind)
            .map_err(|error| IoError::new("sync", &path, error))?;
    }
    Ok(missing)
}

pub(super) fn walk(fs: &dyn Fs, dir: &Path) -> Result<Vec<(PathBuf, Metadata)>, IoError> {
    fs.walk(dir, NAMES_MAX).map_err(|error| IoError::new("list", dir, error))
}

pub(super) fn create_dirs(fs: &dyn Fs, dir: &Path) -> Result<(), IoError> {
    let missing: Vec<&Path> = dir
        .ancestors()
        .take_while(|dir| !dir.as_os_str().is_empty() && fs.metadata(dir).is_err())
        .collect();
    for dir in missing.into_iter().rev() {
        fs.create_dir(dir).map_err(|error| IoError::new("create", dir, error))?;
    }
    Ok(())
}

pub(super) fn write_file(fs: &dyn Fs, path: &Path, bytes: &[u8]) -> Result<(), IoError> {
    let written = fs
        .open(path, OpenMode::CreateNew)
        .and_then(|file| file.write_at(0, bytes).and_then(|()| file.sync()));
    written.map_err(|error| IoError::new("write", path, error))
}

/// Copies a file, or a directory with its files.
pub(super) fn copy_tree(
    from: &dyn Fs,
    old: &Path,
    fs: &dyn Fs,
    new: &Path,
    observer: &mut dyn Observer,
) -> Result<(), Error> {
    let found = from.metadata(old).map_err(|error| IoError::new("access", old, error))?;
    if found.kind == FileKind::File {
        return copy_file(from, old, fs, new, found.size_bytes, observer);
    }
    create_dirs(fs, new)?;
    for (path, found) in walk(from, old)? {
        let new = new.join(path.strip_prefix(old).unwrap_or(&path));
        match found.kind {
            FileKind::Dir => create_dirs(fs, &new)?,
            FileKind::File => copy_file(from, &path, fs, &new, found.size_bytes, observer)?,
            FileKind::Link | FileKind::Other => {}
        }
    }
    Ok(())
}

/// Copies the first `size_bytes` of a file, syncs the copy, and compares it.
pub(super) fn copy_file(
    from: &dyn Fs,
    old: &Path,
    fs: &dyn Fs,
    new: &Path,
    size_bytes: u64,
    observer: &mut dyn Observer,
) -> Result<(), Error> {
    let unread = |error| IoError::new("read", old, error);
    let unwritten = |error| IoError::new("write", new, error);
    let source = from.open(old, OpenMode::Read).map_err(unread)?;
    let copy = fs.open(new, OpenMode::CreateNew).map_err(unwritten)?;
    copy.set_size(size_bytes).map_err(unwritten)?;
    let mut meter = Meter::start(Phase::Unpacking, None, None, observer)?;
    let mut block = Vec::new();
    let mut again = Vec::new();
    for at in (0..size_bytes).step_by(BLOCK_BYTES) {
        let len = usize::try_from(size_bytes - at).unwrap_or(BLOCK_BYTES).min(BLOCK_BYTES);
        set_len(&mut block, len);
        set_len(&mut again, len);
        read_exact_at(source.as_ref(), at, &mut block).map_err(unread)?;
        // The copy already has its size, so a block of zeros need not be written.
        if first_nonzero(&block).is_some() {
            copy.write_at(at, &block).map_err(unwritten)?;
            read_exact_at(copy.as_ref(), at, &mut again).map_err(unwritten)?;
            if block != again {
                return Err(Error::Mismatch(format!(
                    "{} differs from {}",
                    new.display(),
                    old.display()
                )));
            }
        }
        meter.reached(at, observer)?;
    }
    copy.sync().map_err(unwritten)?;
    Ok(meter.finish(observer)?)
}
