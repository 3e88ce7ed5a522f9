//! Repairs the files of a log after its replay, so that a writer can continue at its end.

use std::io::ErrorKind;
use std::sync::Arc;

use crate::error::Error;
use crate::files::anchor::AnchorFile;
use crate::files::directory::Files;
use crate::files::named_file::NamedFile;
use crate::files::syncs::{Syncs, Unsynced};
use crate::format::{FRAMES_OFFSET, SegmentNo, Sequence};
use crate::replay::recovery::{Case, Verdict};
use crate::replay::walk::Walk;
use crate::tables::groups::Tables;
use crate::write::active::Active;
use crate::write::options::WriterOptions;
use crate::write::writer::Writer;
use raftlog_model::IoError;
use raftlog_vfs::OpenMode;

/// Maximum number of bytes that [`rewrite`] reads and writes at once.
const REWRITE_BYTES: usize = 1 << 20;

/// Repairs the files as `verdict` requires. Also removes `leftovers` (segments left behind by an
/// interrupted purge) and `spares` (empty segments created in advance). Returns a writer positioned
/// at the new end of the log.
pub(super) fn repair(
    files: &Arc<Files>,
    mut anchor: AnchorFile,
    leftovers: &[SegmentNo],
    spares: &[SegmentNo],
    walk: Walk<'_>,
    verdict: &Verdict,
    options: WriterOptions,
) -> Result<(Writer, Tables), Error> {
    if !leftovers.is_empty() {
        // The anchor update that made these segments obsolete may not be durable, so repeat it.
        anchor.update(|_| {})?;
        leftovers.iter().try_for_each(|number| files.remove(*number))?;
        // This sync is not needed for safety: if a removed segment comes back after a crash, the
        // log still knows it as removed, and it is removed again.
        files.sync_dir()?;
    }
    // `newest` is the newest segment that is kept. If none is kept, `newest` is one less than the
    // anchor's `oldest`, so that the next segment to be created gets the number `oldest`.
    let (mut active, mut newest) = (None, SegmentNo(anchor.current().oldest.0 - 1));
    if let Some((number, walked)) = walk.walked.last_key_value() {
        newest = *number;
        let file = files.open(&files.segment_path(newest), OpenMode::ReadWrite)?;
        active = Some(Active {
            number: newest,
            end: walked.end,
            filled: file.size()?.max(walked.end),
            written_out: walked.end,
            file: Arc::new(file),
            writes_zeros: options.fill_step > 0,
        });
    }
    if let Some(active) = &active {
        if verdict.bytes > 0 && verdict.case != Case::End {
            active.erase(active.end, active.end + verdict.bytes)?;
            active.file.sync()?;
        }
        rewrite_unsynced(files, &walk, active, anchor.current().newest)?;
    }
    if newest != anchor.current().newest {
        files.sync_dir()?;
        anchor.update(|anchor| {
            anchor.newest = newest;
            anchor.clean = false;
        })?;
    }
    let mut unneeded = [walk.unread.as_slice(), spares].concat();
    unneeded.sort_unstable();
    unneeded.iter().rev().try_for_each(|number| files.remove(*number))?;
    if !unneeded.is_empty() {
        files.sync_dir()?;
    }
    let syncs = Arc::new(Syncs::new(Arc::clone(files), anchor, walk.head.last()));
    if let (Some(active), Some(walked)) = (&active, walk.walked.values().next_back()) {
        let segment = Unsynced {
            number: active.number,
            file: Arc::clone(&active.file),
            last: Sequence(u64::MAX),
            sync_point: verdict.sync_point_before,
            slot_counter: walked.sync_counter,
            name_synced: true,
        };
        syncs.begin_segment(segment, false);
        syncs.write_sync_point()?;
    }
    Ok((Writer::new(Arc::clone(files), syncs, walk.head, active, options), walk.tables))
}

/// Makes all frames after the highest sync point durable, because new frames will build on them. If
/// the previous process was killed or a sync failed, these frames may only be in the page cache. A
/// sync alone is not enough: after a failed sync, the kernel treats the pages as clean and does not
/// write them again. So the frames are rewritten before they are synced.
///
/// Also rewrites the header of each segment after `newest_named`, the newest segment listed in the
/// anchor.
fn rewrite_unsynced(
    files: &Files,
    walk: &Walk<'_>,
    active: &Active,
    newest_named: SegmentNo,
) -> Result<(), IoError> {
    let first_unsynced = Sequence(walk.sync_point.0 + 1);
    // Only some frame offsets are recorded, so the rewrite may begin a little earlier than
    // necessary.
    let known = walk.known_frames.iter().rev().find(|(frame, _)| *frame <= first_unsynced);
    let begin = known.or(walk.known_frames.first()).map(|(_, place)| *place);
    let written = walk.head.last();
    for (number, walked) in &walk.walked {
        let from = match begin {
            Some(place) if written > walk.sync_point && place.segment < *number => FRAMES_OFFSET,
            Some(place) if written > walk.sync_point && place.segment == *number => place.offset,
            _ => walked.end,
        };
        if from >= walked.end && *number <= newest_named {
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
        if let Some(header) = walked.header.filter(|_| *number > newest_named) {
            file.write(0, &header.encode())?;
        }
        file.sync()?;
    }
    Ok(())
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
