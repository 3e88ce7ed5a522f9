//! Opens a [`LogView`]: finds the files of the log and replays them.

use std::io::ErrorKind;
use std::ops::ControlFlow;
use std::path::Path;
use std::sync::Arc;

use super::faults::{complete_faults, read_past_damage};
use super::{Counts, LogView};
use crate::error::Error;
use crate::files::anchor::{AnchorSlots, missing_anchor_fault};
use crate::files::archive;
use crate::files::directory::Files;
use crate::files::fault::refuse_newer;
use crate::files::removed::Removed;
use crate::format::{LogUid, SegmentNo};
use crate::replay::damage_search::end_of_data;
use crate::replay::walk::{OpeningWatch, Walk};
use raftlog_model::{Code, Fault, FaultKind, Place, Severity};
use raftlog_vfs::{Held, LockMode, OpenMode, Vfs};

/// Maximum number of attempts to read a store while a writer is purging it.
const ATTEMPTS_MAX: usize = 4;

/// How a view reads the store.
#[derive(Clone, Copy)]
struct ReadMode {
    /// Whether a writer may use the store at the same time. If not, the view locks the store.
    live: bool,
    /// Whether archived segments are read too.
    with_archive: bool,
}

impl LogView {
    /// Reads and checks everything in the directory. Memory use grows with the number of groups and
    /// of entry records (about 20 bytes each), not with the size of the entries.
    ///
    /// # Errors
    /// `NotFound` when no file there belongs to a FastLog store, `Locked` when a writer uses the
    /// store, `Unsupported` when a newer version wrote it, `Io` when it cannot be read. Damage is
    /// not an error: see [`LogView::faults`].
    pub fn open(vfs: Arc<dyn Vfs>, dir: &Path) -> Result<LogView, Error> {
        LogView::open_watched(vfs, dir, &mut |_, _| ControlFlow::Continue(()))
    }

    /// Like [`LogView::open`], but also calls `watch` with the progress.
    pub fn open_watched(
        vfs: Arc<dyn Vfs>,
        dir: &Path,
        watch: &mut OpeningWatch<'_>,
    ) -> Result<LogView, Error> {
        let mode = ReadMode { live: false, with_archive: false };
        LogView::read_once(Files::new(vfs, dir), mode, watch)
    }

    /// Like [`LogView::open_watched`], but every frame in `places` is treated as a complete batch.
    /// This lets a repair keep the surviving frames of a damaged batch.
    #[doc(hidden)]
    pub fn open_split(
        vfs: Arc<dyn Vfs>,
        dir: &Path,
        places: Vec<Place>,
        watch: &mut OpeningWatch<'_>,
    ) -> Result<LogView, Error> {
        let mut files = Files::new(vfs, dir);
        files.broken_batches = places;
        let mode = ReadMode { live: false, with_archive: false };
        LogView::read_once(files, mode, watch)
    }

    /// Like [`LogView::open_watched`], but a writer may use the store at the same time. Concurrent
    /// writes may or may not be visible, and an unfinished write may look like a torn tail.
    pub fn open_live(
        vfs: Arc<dyn Vfs>,
        dir: &Path,
        watch: &mut OpeningWatch<'_>,
    ) -> Result<LogView, Error> {
        let mode = ReadMode { live: true, with_archive: false };
        LogView::read(&vfs, dir, mode, watch)
    }

    /// Reads the log together with its [`ArchiveDir`](crate::ArchiveDir), if it has one. The view
    /// then also shows the entries that were compacted. In all other respects, this works like
    /// [`LogView::open_live`] if `live` is true, and like [`LogView::open_watched`] if it is false.
    ///
    /// Faults in the archive are reported as warnings. If the archive is damaged, the view shows
    /// only the log itself.
    pub fn open_with_archive(
        vfs: Arc<dyn Vfs>,
        dir: &Path,
        live: bool,
        watch: &mut OpeningWatch<'_>,
    ) -> Result<LogView, Error> {
        let combined = LogView::read(&vfs, dir, ReadMode { live, with_archive: true }, watch)?;
        let mut damage = combined.archive_damage_as_warnings();
        if damage.is_empty() {
            return Ok(combined);
        }
        drop(combined);
        let mut log = LogView::read(&vfs, dir, ReadMode { live, with_archive: false }, watch)?;
        let found = "the archive is damaged, so only the log itself is read".to_owned();
        let fault = Fault::new(Code::MISSING_FILES, FaultKind::Note { found });
        log.faults.push(fault.as_severity(Severity::Warning));
        log.faults.append(&mut damage);
        Ok(log)
    }

    /// The errors that were found in archived segments, each converted to a warning.
    fn archive_damage_as_warnings(&self) -> Vec<Fault> {
        let mut damage = Vec::new();
        for fault in self.faults.iter().filter(|fault| fault.severity == Severity::Error) {
            let Some(place) = &fault.place else { continue };
            let is_archived = self.files.archived.values().any(|path| **path == *place.file);
            if is_archived {
                damage.push(fault.clone().as_severity(Severity::Warning));
            }
        }
        damage
    }

    /// Reads a store. A live read that failed or found damage is repeated if a writer has purged
    /// segments meanwhile.
    fn read(
        vfs: &Arc<dyn Vfs>,
        dir: &Path,
        mode: ReadMode,
        watch: &mut OpeningWatch<'_>,
    ) -> Result<LogView, Error> {
        let files = || Files::new(Arc::clone(vfs), dir);
        // A purge changes the anchor's oldest segment or the place of its base.
        let last_purge = || {
            let slots = AnchorSlots::peek(&files())?;
            Some((slots.newest()?.oldest, slots.base))
        };
        for _ in 1..ATTEMPTS_MAX {
            let before = if mode.live { last_purge() } else { None };
            let read = LogView::read_once(files(), mode, watch);
            let is_final = match &read {
                Ok(view) => !view.is_damaged(),
                Err(error) => matches!(error, Error::Stopped),
            };
            if !mode.live || is_final || last_purge() == before {
                return read;
            }
        }
        LogView::read_once(files(), mode, watch)
    }

    fn read_once(
        mut files: Files,
        mode: ReadMode,
        watch: &mut OpeningWatch<'_>,
    ) -> Result<LogView, Error> {
        let anchor = AnchorSlots::open_file(&files, OpenMode::Read)?;
        let needs_lock = anchor.is_some() && !mode.live;
        let lock = if needs_lock { lock_shared(&files)? } else { None };
        // Read the anchor only after locking, because until then a writer can still change it.
        let slots = anchor.map(AnchorSlots::read).transpose()?;
        let mut segments = files.segments()?;
        let mut faults = Vec::new();
        let (uid, newest) = identify_log(&files, slots.as_ref(), &segments, &mut faults)?;
        let (mut removed, base_fault) = find_removed(&files, uid, slots.as_ref(), &segments)?;
        if mode.with_archive {
            faults.extend(add_archived_segments(&mut files, uid, &mut removed, &mut segments));
        }
        let files = Arc::new(files);
        let spares = files.take_spares(&mut segments, newest)?;
        let file_bytes = total_file_bytes(&files, slots.as_ref(), &segments, &spares)?;
        let mut walk = Walk::new(&files, uid, &removed, &segments, slots.as_ref());
        walk.tables.keeps_history = !files.archived.is_empty();
        walk.tables.may_lack_base = slots.is_none();
        walk.watch = Some((watch, file_bytes));
        let torn = walk.with_threads(|walk| read_past_damage(walk, newest, &mut faults))?;
        complete_faults(&mut walk, &segments, base_fault, &mut faults);
        let counts = Counts {
            segments: walk.walked.len() as u64,
            spares: spares.len() as u64,
            frames: walk.frames,
            frame_bytes: walk.frame_bytes,
            file_bytes,
        };
        let ends = walk.walked.iter().map(|(number, walked)| (*number, walked.end)).collect();
        let head = walk.head;
        let mut tables = walk.tables;
        if slots.as_ref().and_then(AnchorSlots::newest).is_some_and(|it| it.has_own_records) {
            tables.name_group_of_own_records();
        }
        let tables = Arc::new(tables);
        Ok(LogView {
            files,
            tables,
            uid,
            segments,
            spares,
            removed,
            ends,
            anchor_slots: slots,
            head,
            faults,
            torn,
            counts,
            _lock: lock,
        })
    }
}

/// Locks out writers. Returns `None` on a file system that has no locks.
fn lock_shared(files: &Files) -> Result<Option<Box<dyn Held>>, Error> {
    match files.lock(LockMode::Shared) {
        Ok(lock) => Ok(Some(lock)),
        Err(Error::Io(error)) if error.source.kind() == ErrorKind::Unsupported => Ok(None),
        Err(error) => Err(error),
    }
}

/// Adds the archived copies of `removed` segments to `segments`, and makes `files` open these
/// copies. Returns a warning if the archive is incomplete.
fn add_archived_segments(
    files: &mut Files,
    uid: LogUid,
    removed: &mut Removed,
    segments: &mut Vec<SegmentNo>,
) -> Option<Fault> {
    let (archived, warning) = archive::newest_segments(files, uid, removed);
    if archived.is_empty() {
        return warning;
    }
    let numbers = Vec::from_iter(archived.keys().copied());
    segments.retain(|number| !removed.contains(*number));
    segments.extend(&numbers);
    segments.sort_unstable();
    // A purge may be reusing the file that is open under the same number.
    for number in &numbers {
        files.close(*number);
    }
    *removed = removed.clone().without(&numbers);
    files.archived = archived;
    warning
}

fn total_file_bytes(
    files: &Files,
    slots: Option<&AnchorSlots>,
    segments: &[SegmentNo],
    spares: &[SegmentNo],
) -> Result<u64, Error> {
    let mut bytes = match slots {
        Some(slots) => slots.file.size()?,
        None => 0,
    };
    for number in segments.iter().chain(spares) {
        bytes += files.segment(*number)?.size()?;
    }
    Ok(bytes)
}

/// The segments that purges have removed. If the base that lists them cannot be read, also returns
/// the reason.
fn find_removed(
    files: &Files,
    uid: LogUid,
    slots: Option<&AnchorSlots>,
    segments: &[SegmentNo],
) -> Result<(Removed, Option<Fault>), Error> {
    let Some((anchor, base)) = slots.and_then(|slots| Some((slots.newest()?, slots.base))) else {
        return Ok((Removed::search(files, uid, segments)?, None));
    };
    let Some(base) = base else { return Ok((Removed::before(anchor.oldest), None)) };
    match Removed::read(files, uid, anchor.oldest, base) {
        Err(Error::Fault(fault)) => {
            Ok((Removed::assumed(anchor.oldest, base.segment, segments), Some(*fault)))
        }
        read => Ok((read?, None)),
    }
}

/// Returns the log's uid and its newest segment. They come from the anchor or, without a
/// valid anchor, are inferred from the segment files.
fn identify_log(
    files: &Files,
    slots: Option<&AnchorSlots>,
    segments: &[SegmentNo],
    faults: &mut Vec<Fault>,
) -> Result<(LogUid, SegmentNo), Error> {
    if let Some(slots) = slots
        && let Some(anchor) = slots.newest()
    {
        let as_warning = |fault: Fault| fault.as_severity(Severity::Warning);
        faults.extend(slots.faults().into_iter().map(as_warning));
        return Ok((anchor.uid, anchor.newest));
    }
    let uid = first_uid(files, segments)?;
    let newest = last_segment_with_data(files, segments)?;
    let (Some(uid), Some(newest)) = (uid, newest) else {
        let reason = "no FastLog anchor or segment files";
        return Err(Error::NotFound { path: files.dir.clone(), reason });
    };
    faults.push(match slots {
        Some(slots) => slots.invalid_anchor_fault(),
        None => missing_anchor_fault(files),
    });
    Ok((uid, newest))
}

/// The uid in the first valid header of `segments`.
fn first_uid(files: &Files, segments: &[SegmentNo]) -> Result<Option<LogUid>, Error> {
    for number in segments {
        let file = files.segment(*number)?;
        match file.header()? {
            Ok(header) => return Ok(Some(header.uid)),
            Err(error) => refuse_newer(&file.path, &error)?,
        }
    }
    Ok(None)
}

/// The last of `segments` that is not all zeros. Later segments are not in use: the log creates its
/// next segments in advance, and fills them with zeros.
fn last_segment_with_data(
    files: &Files,
    segments: &[SegmentNo],
) -> Result<Option<SegmentNo>, Error> {
    for number in segments.iter().rev() {
        let file = files.segment(*number)?;
        if end_of_data(&file, 0)? > 0 {
            return Ok(Some(*number));
        }
    }
    Ok(None)
}
