//! Repairs the files of a log after its replay, so that a writer can continue at its end.

use std::io::ErrorKind;
use std::sync::Arc;

use crate::error::Error;
use crate::files::anchor::AnchorFile;
use crate::files::directory::Files;
use crate::files::named_file::NamedFile;
use crate::files::syncs::{Syncs, Unsynced};
use crate::format::{FRAMES_OFFSET, FramePlace, SegmentNo, Sequence};
use crate::replay::recovery::{Case, Verdict};
use crate::replay::walk::Walk;
use crate::write::active::Active;
use crate::write::options::WriterOptions;
use crate::write::writer::Writer;
use raftlog_model::IoError;
use raftlog_vfs::OpenMode;

/// Maximum number of bytes that [`rewrite`] reads and writes at once.
const REWRITE_BYTES: usize = 1 << 20;

/// Segment files that are not part of the log.
pub(super) struct Unneeded {
    /// Segments that an interrupted purge has left behind.
    pub(super) leftovers: Vec<SegmentNo>,
    /// Empty segments that were created in advance.
    pub(super) spares: Vec<SegmentNo>,
}

/// Repairs the files as `verdict` requires, and removes the `unneeded` files. Returns a writer
/// positioned at the new end of the log. The writer has no active segment if none was replayed.
pub(super) fn repair(
    files: &Arc<Files>,
    mut anchor: AnchorFile,
    unneeded: &Unneeded,
    walk: &Walk<'_>,
    verdict: &Verdict,
    options: WriterOptions,
) -> Result<Writer, Error> {
    remove_leftovers(files, &mut anchor, &unneeded.leftovers)?;
    let active = open_last_segment(files, walk, &options)?;
    if let Some(active) = &active {
        erase_torn_tail(active, verdict)?;
        rewrite_unsynced(files, walk, active, anchor.current().newest)?;
    }
    record_newest_segment(files, &mut anchor, active.as_ref())?;
    remove_later_segments(files, &walk.unread, &unneeded.spares)?;
    let syncs = Arc::new(Syncs::new(Arc::clone(files), anchor, walk.head.last()));
    if let Some(active) = &active {
        record_sync_point(&syncs, active, walk, verdict)?;
    }
    Ok(Writer::new(Arc::clone(files), syncs, walk.head, active, options))
}

/// Finishes an interrupted purge.
fn remove_leftovers(
    files: &Files,
    anchor: &mut AnchorFile,
    leftovers: &[SegmentNo],
) -> Result<(), IoError> {
    if leftovers.is_empty() {
        return Ok(());
    }
    // The anchor update that made these segments obsolete may not be durable, so repeat it.
    anchor.update(|_| {})?;
    for number in leftovers {
        files.remove(*number)?;
    }
    // This sync is not needed for safety: if a removed segment comes back after a crash, the log
    // still knows it as removed, and it is removed again.
    files.sync_dir()
}

/// Opens the last replayed segment for appending after its last complete batch.
fn open_last_segment(
    files: &Files,
    walk: &Walk<'_>,
    options: &WriterOptions,
) -> Result<Option<Active>, IoError> {
    let Some((&number, walked)) = walk.walked.last_key_value() else { return Ok(None) };
    let file = files.open(&files.segment_path(number), OpenMode::ReadWrite)?;
    Ok(Some(Active {
        number,
        end: walked.end,
        filled: file.size()?.max(walked.end),
        written_out: walked.end,
        file: Arc::new(file),
        writes_zeros: options.fill_step > 0,
    }))
}

/// Durably overwrites a torn tail with zeros, so that no part of it can follow the new frames.
fn erase_torn_tail(active: &Active, verdict: &Verdict) -> Result<(), IoError> {
    // With `Case::End`, any nonzero bytes that follow are the old contents of a recycled file.
    let has_torn_bytes = verdict.bytes > 0 && verdict.case != Case::End;
    if has_torn_bytes {
        active.erase(active.end, active.end + verdict.bytes)?;
        active.file.sync()?;
    }
    Ok(())
}

/// Makes the anchor list `active` as the newest segment in use.
fn record_newest_segment(
    files: &Files,
    anchor: &mut AnchorFile,
    active: Option<&Active>,
) -> Result<(), IoError> {
    // If no segment is kept, `newest` is one less than the anchor's `oldest`, so that the next
    // segment to be created gets the number `oldest`.
    let before_oldest = SegmentNo(anchor.current().oldest.0 - 1);
    let newest = active.map_or(before_oldest, |active| active.number);
    if newest == anchor.current().newest {
        return Ok(());
    }
    // The anchor may only list segments whose directory entries are durable.
    files.sync_dir()?;
    anchor.update(|anchor| {
        anchor.newest = newest;
        anchor.clean = false;
    })
}

/// Removes the files after the end of the log, newest first: the `unread` segments, which do not
/// continue the log, and the `spares`.
fn remove_later_segments(
    files: &Files,
    unread: &[SegmentNo],
    spares: &[SegmentNo],
) -> Result<(), IoError> {
    let mut later = [unread, spares].concat();
    later.sort_unstable();
    for number in later.iter().rev() {
        files.remove(*number)?;
    }
    if !later.is_empty() {
        files.sync_dir()?;
    }
    Ok(())
}

/// Registers `active` with `syncs`, and records that all replayed frames are now durable.
fn record_sync_point(
    syncs: &Syncs,
    active: &Active,
    walk: &Walk<'_>,
    verdict: &Verdict,
) -> Result<(), Error> {
    let Some(walked) = walk.walked.values().next_back() else { return Ok(()) };
    let segment = Unsynced {
        number: active.number,
        file: Arc::clone(&active.file),
        last: Sequence(u64::MAX),
        sync_point: verdict.sync_point_before,
        early_sync_point: None,
        slot_counter: walked.sync_counter,
        name_synced: true,
    };
    syncs.begin_segment(segment, false)?;
    syncs.write_sync_point()
}

/// Makes all frames after the highest sync point durable, because new frames will build on them. If
/// the previous process was killed or a sync failed, these frames may only be in the page cache. A
/// sync alone is not enough: after a failed sync, the kernel treats the pages as clean and does not
/// write them again. So the frames are rewritten before they are synced.
///
/// Also rewrites the header of each segment after `newest_in_anchor`. The anchor does not list
/// these segments yet, so their headers may not be durable.
fn rewrite_unsynced(
    files: &Files,
    walk: &Walk<'_>,
    active: &Active,
    newest_in_anchor: SegmentNo,
) -> Result<(), IoError> {
    let begin = start_of_rewrite(walk);
    for (number, walked) in &walk.walked {
        let from = match begin {
            Some(place) if place.segment < *number => FRAMES_OFFSET,
            Some(place) if place.segment == *number => place.offset,
            _ => walked.end,
        };
        let has_unsynced_frames = from < walked.end;
        let is_in_anchor = *number <= newest_in_anchor;
        if !has_unsynced_frames && is_in_anchor {
            continue;
        }
        let older;
        let file = if *number == active.number {
            &active.file
        } else {
            older = files.open(&files.segment_path(*number), OpenMode::ReadWrite)?;
            &older
        };
        rewrite(file, from, walked.end)?;
        if !is_in_anchor && let Some(header) = walked.header {
            file.write(0, &header.encode())?;
        }
        file.sync()?;
    }
    Ok(())
}

/// The place of the first frame after the highest sync point; `None` if there is no such frame.
/// Only some frame offsets are recorded, so the place may be a little earlier than necessary.
fn start_of_rewrite(walk: &Walk<'_>) -> Option<FramePlace> {
    let first_unsynced = Sequence(walk.sync_point.0 + 1);
    if walk.head.last() <= walk.sync_point {
        return None;
    }
    let nearest = walk.known_frames.iter().rev().find(|(frame, _)| *frame <= first_unsynced);
    let (_, place) = nearest.or(walk.known_frames.first())?;
    Some(*place)
}

/// Reads the bytes from offset `from` to offset `to`, and writes them again unchanged.
fn rewrite(file: &NamedFile, from: u64, to: u64) -> Result<(), IoError> {
    let total = usize::try_from(to.saturating_sub(from)).unwrap_or(usize::MAX);
    let mut buffer = vec![0; total.min(REWRITE_BYTES)];
    let mut at = from;
    while at < to {
        let len = usize::try_from(to - at).unwrap_or(usize::MAX).min(REWRITE_BYTES);
        let room = buffer.get_mut(..len).unwrap_or_default();
        let read = file.read(at, room)?;
        if read == 0 {
            let eof = ErrorKind::UnexpectedEof.into();
            return Err(file.error_at("read", at)(eof));
        }
        file.write(at, buffer.get(..read).unwrap_or_default())?;
        at += read as u64;
    }
    Ok(())
}
