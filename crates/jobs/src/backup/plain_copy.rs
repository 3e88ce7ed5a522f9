//! Splits a backup in two, so that its server is stopped only for a plain copy. The SHA-256, the compression and
//! the check of the entries take many times as long, and follow while the server runs again.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use raftlog_model::event::Observer;
use raftlog_store::journal::KeptLayouts;
use raftlog_store::target::{PartialTarget, Target};
use raftlog_store::{Level, OpenStore, StoreError};
use raftlog_vfs::overlay::Overlay;
use raftlog_vfs::{Clock, FileKind, Fs, parent_of};

use crate::backup::copy_record::CopyRecord;
use crate::backup::error::changed;
use crate::backup::file_list::ListedFile;
use crate::backup::pack::plan_of;
use crate::backup::precopies::{self, Precopies};
use crate::backup::prepare::{Prepared, prepare};
use crate::backup::selection::Copying;
use crate::backup::source::LockedSource;
use crate::backup::verdict::{verdict_at, verdict_without_entries};
use crate::backup::{Error, MemberSearch, Planned, Request, Stop, io_error};
use crate::change::{self, duplicate, update_duplicate};

/// Each file is synced on its own, so an archive of more files is faster than their copies.
const FILES_MAX: usize = 1_000;
/// The files and their directories.
const NAMES_MAX: usize = 10 * FILES_MAX;
/// The same disk may have to hold the copy, its archive, a converted log and the old log.
const SOURCES_OF_ROOM: u64 = 4;
/// For the new log's first segments, and for what the server writes until the copy is removed.
const SPARE_BYTES: u64 = 256 << 20;
/// The folder in a copy that stands for the source. The one above it keeps other users out.
const FILES: &str = "data";

impl Request {
    /// Copies the stopped node at `path` into the new directory `copy`, syncs the files and compares them.
    /// Returns `None`, and leaves nothing, if the archive `dest` has to be written at once instead.
    ///
    /// # Errors
    /// As [`Request::run`].
    #[doc(hidden)]
    #[expect(clippy::too_many_arguments, reason = "those of `Request::run`, and two for the copy")]
    pub fn copy(
        &self,
        fs: &Arc<dyn Fs>,
        clock: &dyn Clock,
        path: &Path,
        dest: &Path,
        copy: &Path,
        member_search: MemberSearch,
        observer: &mut dyn Observer,
    ) -> Result<Option<Planned>, Stop> {
        refuse_existing_copy(fs, copy)?;
        let copying = Copying::sparing_quiet_files(clock);
        let mut prepared = prepare(self, fs, clock, path, Some(dest), copying, observer)?;
        let precopies = Precopies::of(fs.as_ref(), copy);
        if has_room(fs.as_ref(), copy, prepared.source.list.bytes(), precopies.bytes())
            && is_plain_directory(fs.as_ref(), &prepared.source)
            && self.is_sound(&mut prepared, observer)?
            && write(fs, &prepared, copy, &precopies, observer)?
        {
            return Ok(Some(plan_of(self, prepared, path, Some(dest), member_search)?));
        }
        Ok(None)
    }

    /// Checks all that a backup checks, except the entries of the only log. Whatever changes that log reads them.
    fn is_sound(
        &self,
        prepared: &mut Prepared,
        observer: &mut dyn Observer,
    ) -> Result<bool, Error> {
        let has_one_log = prepared.source.logs.is_empty();
        let level = if has_one_log { Level::Quick } else { Level::Full };
        let examiner = &mut |opened: OpenStore, observer: &mut dyn Observer| {
            // Even a quick pass over the entries of a large log takes longer than its copy.
            let log_bytes = opened.store.files().iter().map(|file| file.size_bytes).sum();
            let checked = if level.reads_whole(log_bytes) {
                verdict_at(level, (&opened).into(), self.wording, observer)
            } else {
                verdict_without_entries((&opened).into(), self.wording, observer)
            };
            checked.map_continue(|verdict| (opened, verdict))
        };
        let verdict = prepared.source.verdict(&prepared.fs, examiner, observer)?;
        Ok(verdict.errors == 0 && verdict.not_judged.is_none())
    }
}

/// Whether the disk of `copy` has room for a node of `node_bytes`, of which it has `precopied_bytes` already.
fn has_room(fs: &dyn Fs, copy: &Path, node_bytes: u64, precopied_bytes: u64) -> bool {
    let needed_bytes = node_bytes.saturating_mul(SOURCES_OF_ROOM).saturating_add(SPARE_BYTES);
    match fs.free_bytes(parent_of(copy)) {
        Ok(Some(free_bytes)) => free_bytes.saturating_add(precopied_bytes) >= needed_bytes,
        Ok(None) => true,
        Err(_) => false,
    }
}

/// Copies the large files of the node in the directory `path`, whose server may be running, so that
/// [`Request::copy`] into `copy` takes less time. Does nothing if the node has links, special files or
/// too many files for that copy, or if space is short.
///
/// # Errors
/// If the node cannot be listed, or a precopy cannot be written. None is then left.
pub fn precopy(
    fs: &Arc<dyn Fs>,
    path: &Path,
    copy: &Path,
    observer: &mut dyn Observer,
) -> Result<(), Error> {
    // Those of an interrupted run would be in the way.
    drop(Precopies::of(fs.as_ref(), copy));
    let replace_partial = true;
    Target::check(Arc::clone(fs), copy, replace_partial)?.refuse_overlap(path)?;
    let found = fs.walk_node(path, NAMES_MAX).map_err(io_error("list", path))?;
    let mut large_files = Vec::new();
    let mut file_count = 0;
    let mut node_bytes: u64 = 0;
    for (file, metadata) in &found {
        match metadata.kind {
            FileKind::File => file_count += 1,
            FileKind::Dir => continue,
            FileKind::Link | FileKind::Other => return Ok(()),
        }
        node_bytes = node_bytes.saturating_add(metadata.size_bytes);
        if metadata.size_bytes >= precopies::FILE_BYTES_MIN {
            large_files.push(file.as_path());
        }
    }
    let is_useful = !large_files.is_empty() && file_count <= FILES_MAX;
    if !is_useful || !has_room(fs.as_ref(), copy, node_bytes, 0) {
        return Ok(());
    }
    Precopies::of(fs.as_ref(), copy).write(path, &large_files, observer)
}

/// Refuses a `copy` that exists and is not empty, even if no copy will be made. The caller would later pack
/// the old copy under the current time.
///
/// # Errors
/// [`Error::Store`].
pub fn refuse_existing_copy(fs: &Arc<dyn Fs>, copy: &Path) -> Result<(), Error> {
    if fs.symlink_metadata(copy).is_ok() {
        let replace_partial = true;
        Target::check(Arc::clone(fs), copy, replace_partial)?;
    }
    Ok(())
}

/// A file system that shows, at `path`, what [`Request::copy`] has copied from there. Only reads go through it,
/// so [`Request::run`] uses it for the source alone. `path` has no symbolic links.
pub(super) fn in_place_of(
    fs: &Arc<dyn Fs>,
    path: &Path,
    copy: &Path,
) -> Result<Arc<dyn Fs>, Error> {
    let shown = Overlay::new(Arc::clone(fs));
    shown.substitute(path, &copy.join(FILES)).map_err(io_error("open the copy", copy))?;
    Ok(Arc::new(shown))
}

/// Whether a copy of the directories and regular files is all that a backup of `source` looks at.
fn is_plain_directory(fs: &dyn Fs, source: &LockedSource) -> bool {
    let list = &source.list;
    let is_link = |listed: &ListedFile| {
        fs.symlink_metadata(&listed.path).map_or(true, |found| found.kind == FileKind::Link)
    };
    !list.directories.is_empty()
        && list.files.len() <= FILES_MAX
        && list.others.is_empty()
        && list.placeholders.is_empty()
        && source.is_self_contained()
        && !list.directories.iter().chain(&list.files).any(is_link)
}

/// Returns false if the copies cannot have the owners and modes that the archive must record.
fn write(
    shared: &Arc<dyn Fs>,
    prepared: &Prepared,
    copy: &Path,
    precopies: &Precopies<'_>,
    observer: &mut dyn Observer,
) -> Result<bool, Error> {
    let fs = shared.as_ref();
    let LockedSource { root, list, .. } = &prepared.source;
    // An unfinished copy is of no use to anybody.
    let replace_partial = true;
    let target = Target::check(Arc::clone(shared), copy, replace_partial)?;
    target.refuse_overlap(root)?;
    let partial = PartialTarget::directory(target)?;
    let top = fs.metadata(partial.path()).map_err(io_error("access", partial.path()))?;
    if fs.set_attributes(partial.path(), 0o700, top.modified_unix_ns).is_err() {
        return Ok(false);
    }
    let files = partial.path().join(FILES);
    let copy_of =
        |path: &Path| PathBuf::from_iter(files.iter().chain(path.iter().skip(root.iter().count())));

    // The manifest names the folders that it leaves out.
    let left_out = list.change_folders.iter().chain(&list.file_system_folders);
    for dir in list.directories.iter().map(|dir| &dir.path).chain(left_out) {
        fs.create_dir(&copy_of(dir)).map_err(io_error("create", &copy_of(dir)))?;
    }
    // The archive of the copy must record the same layout as that of the node.
    for folder in &list.change_folders {
        let layouts = folder.join(KeptLayouts::NAME);
        if fs.metadata(&layouts).is_ok()
            && duplicate(fs, &layouts, &copy_of(&layouts), observer).is_err()
        {
            return Ok(false);
        }
    }
    for file in &list.files {
        let place = copy_of(&file.path);
        let copied = if precopies.take(root, &file.path, &place, &top) {
            update_duplicate(fs, &file.path, &place, observer)
        } else {
            duplicate(fs, &file.path, &place, observer)
        };
        copied.map_err(|error| match error {
            change::Error::Store(StoreError::Stopped) => Error::Cancelled,
            change::Error::Store(error) => Error::Store(error),
            _ => changed(&file.path, "its copy differs"),
        })?;
    }
    for ListedFile { path, metadata, .. } in list.files.iter().chain(list.directories.iter().rev())
    {
        // The record of a copy has no access control lists.
        if fs.acl(path).is_some() {
            return Ok(false);
        }
        let path = &copy_of(path);
        let _checked_below = fs.hand_over(path, metadata.owner, metadata.mode);
        let _checked_below = fs.set_attributes(path, metadata.mode, metadata.modified_unix_ns);
        let found = fs.metadata(path).map_err(io_error("access", path))?;
        if found.owner != metadata.owner || found.mode != metadata.mode {
            return Ok(false);
        }
        if metadata.kind == FileKind::Dir {
            fs.sync_dir(path).map_err(io_error("sync", path))?;
        }
    }
    prepared.source.check_unchanged(prepared.fs.as_ref())?;
    let record = CopyRecord {
        created_unix_s: prepared.created_unix_s,
        files: list.files.len() as u64,
        bytes: list.bytes(),
        source: fs.canonicalize(root).map_err(io_error("resolve", root))?,
    };
    record.write(fs, partial.path())?;
    partial.seal(list.files.len() as u64, list.bytes())?.publish()?;
    Ok(true)
}
