//! Opens a [`LogView`]: finds the files of the log and replays them.

use std::io::ErrorKind;
use std::ops::ControlFlow;
use std::path::Path;
use std::sync::Arc;

use super::faults::{
    hidden_history_fault, name_lost_entries, read_past_damage, report_unread_base,
    skipped_history_fault,
};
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
use raftlog_vfs::{LockMode, OpenMode, Vfs};

/// Maximum number of attempts to read a store while a writer is purging it.
const ATTEMPTS_MAX: usize = 4;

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
        let (live, with_archive) = (false, false);
        LogView::read_once(Files::new(vfs, dir), (live, with_archive), watch)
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
        let (live, with_archive) = (false, false);
        LogView::read_once(files, (live, with_archive), watch)
    }

    /// Like [`LogView::open_watched`], but a writer may use the store at the same time. Concurrent
    /// writes may or may not be visible, and an unfinished write may look like a torn tail.
    pub fn open_live(
        vfs: Arc<dyn Vfs>,
        dir: &Path,
        watch: &mut OpeningWatch<'_>,
    ) -> Result<LogView, Error> {
        let (live, with_archive) = (true, false);
        LogView::read(&vfs, dir, (live, with_archive), watch)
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
        let combined = LogView::read(&vfs, dir, (live, true), watch)?;
        let mut damage = Vec::new();
        for fault in combined.faults.iter().filter(|fault| fault.severity == Severity::Error) {
            let file = fault.place.as_ref().map(|place| &*place.file);
            if combined.files.archived.values().any(|archived| Some(archived.as_path()) == file) {
                damage.push(fault.clone().as_severity(Severity::Warning));
            }
        }
        if damage.is_empty() {
            return Ok(combined);
        }
        drop(combined);
        let mut log = LogView::read(&vfs, dir, (live, false), watch)?;
        let found = "the archive is damaged, so only the log itself is read".to_owned();
        let fault = Fault::new(Code::MISSING_FILES, FaultKind::Note { found });
        log.faults.push(fault.as_severity(Severity::Warning));
        log.faults.append(&mut damage);
        Ok(log)
    }

    /// Reads a store. A live read that failed or found damage is repeated if a writer has purged
    /// segments meanwhile.
    fn read(
        vfs: &Arc<dyn Vfs>,
        dir: &Path,
        (live, with_archive): (bool, bool),
        watch: &mut OpeningWatch<'_>,
    ) -> Result<LogView, Error> {
        let files = || Files::new(Arc::clone(vfs), dir);
        let last_purge = || {
            let slots = AnchorSlots::peek(&files())?;
            Some((slots.newest()?.oldest, slots.base))
        };
        for _ in 1..ATTEMPTS_MAX {
            let before = if live { last_purge() } else { None };
            let read = LogView::read_once(files(), (live, with_archive), watch);
            let is_final = match &read {
                Ok(view) => !view.is_damaged(),
                Err(error) => matches!(error, Error::Stopped),
            };
            if !live || is_final || last_purge() == before {
                return read;
            }
        }
        LogView::read_once(files(), (live, with_archive), watch)
    }

    fn read_once(
        mut files: Files,
        (live, with_archive): (bool, bool),
        watch: &mut OpeningWatch<'_>,
    ) -> Result<LogView, Error> {
        let anchor = AnchorSlots::open_file(&files, OpenMode::Read)?;
        let lock = match &anchor {
            Some(_) if !live => match files.lock(LockMode::Shared) {
                // Some file systems have no locks.
                Err(Error::Io(error)) if error.source.kind() == ErrorKind::Unsupported => None,
                locked => Some(locked?),
            },
            _ => None,
        };
        // Read the anchor only after locking, because until then a writer can still change it.
        let slots = anchor.map(AnchorSlots::read).transpose()?;
        let mut segments = files.segments()?;
        let mut faults = Vec::new();
        let (uid, newest) = identify_log(&files, slots.as_ref(), &segments, &mut faults)?;
        let (mut removed, unread_base) = find_removed(&files, uid, slots.as_ref(), &segments)?;
        if with_archive {
            let (archived, fault) = archive::newest_segments(&files, uid, &removed);
            faults.extend(fault);
            let found = Vec::from_iter(archived.keys().copied());
            if !found.is_empty() {
                segments.retain(|number| !removed.contains(*number));
                segments.extend(&found);
                segments.sort_unstable();
                // A purge may be reusing the file that is open under the same number.
                found.iter().for_each(|number| files.close(*number));
                (removed, files.archived) = (removed.without(&found), archived);
            }
        }
        let files = Arc::new(files);
        let spares = files.take_spares(&mut segments, newest)?;
        let mut file_bytes = slots.as_ref().map_or(Ok(0), |slots| slots.file.size())?;
        for number in segments.iter().chain(&spares) {
            file_bytes += files.segment(*number)?.size()?;
        }
        let mut walk = Walk::new(&files, uid, &removed, &segments, slots.as_ref());
        walk.tables.keeps_history = !files.archived.is_empty();
        walk.tables.may_lack_base = slots.is_none();
        walk.watch = Some((watch, file_bytes));
        let torn = walk.with_threads(|walk| read_past_damage(walk, newest, &mut faults))?;
        name_lost_entries(&mut walk.tables, &mut faults);
        if let Some(fault) = unread_base {
            report_unread_base(fault, &mut faults);
        }
        for number in segments.iter().filter(|number| removed.contains(**number)) {
            let found = "a segment that is no longer needed; the next start removes it";
            let kind = FaultKind::Note { found: found.to_owned() };
            faults.push(Fault::new(Code::STRAY_FILES, kind).at(files.place(*number, 0, 0)));
        }
        faults.extend(walk.tables.groups.values().filter_map(skipped_history_fault));
        faults.extend(hidden_history_fault(&walk.tables, &removed));
        let counts = Counts {
            segments: walk.walked.len() as u64,
            spares: spares.len() as u64,
            frames: walk.frames,
            frame_bytes: walk.frame_bytes,
            file_bytes,
        };
        faults.append(&mut walk.slot_faults);
        let ends = walk.walked.iter().map(|(number, walked)| (*number, walked.end)).collect();
        let head = walk.head;
        let tables = Arc::new(walk.tables);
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
    let mut uid = None;
    for number in segments {
        let file = files.segment(*number)?;
        match file.header()? {
            Ok(header) => {
                uid = Some(header.uid);
                break;
            }
            Err(error) => refuse_newer(&file.path, &error)?,
        }
    }
    // The log creates its next segments in advance, and fills them with zeros.
    let mut in_use = segments;
    while let [earlier @ .., last] = in_use {
        let file = files.segment(*last)?;
        if end_of_data(&file, 0)? > 0 {
            break;
        }
        in_use = earlier;
    }
    let (Some(uid), Some(last)) = (uid, in_use.last()) else {
        let reason = "no FastLog anchor or segment files";
        return Err(Error::NotFound { path: files.dir.clone(), reason });
    };
    faults.push(match slots {
        Some(slots) => slots.invalid_anchor_fault(),
        None => missing_anchor_fault(files),
    });
    Ok((uid, *last))
}
