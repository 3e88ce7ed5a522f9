//! Corrects single-byte errors in a hashicorp/raft-wal log. A segment consists of batches of
//! frames, and each batch ends with a commit frame that holds a checksum. If a batch has one wrong
//! byte, the checksum shows which byte it is. The segment list in `wal-meta.db` has no checksum, so
//! a wrong character there is found by trying replacements until the JSON parses.

use std::collections::BTreeSet;
use std::ops::ControlFlow;
use std::path::Path;

use crate::api::{StoreError, io_error};
use crate::containers::bolt::mend_metas;
use crate::formats::raft_wal::format::{FrameHeader, HEADER_BYTES};
use crate::formats::raft_wal::frames::{Batch, Frames, Position};
use crate::formats::raft_wal::meta::{SegmentList, read_meta};
use crate::io::window::Source;
use crate::salvage::CorrectedView;
use raftlog_model::bytes::{crc32c_resumed, crc32c_wrong_byte};
use raftlog_model::{Code, Finding, Place, Severity};
use raftlog_vfs::OpenMode;

/// Length of a frame header. A commit consists only of a header.
const HEAD_BYTES: usize = 8;
/// The bytes of a frame header that have no effect on where the frame ends.
const RESERVED: std::ops::Range<usize> = 1..4;
/// Offset of the checksum in a commit.
const CHECKSUM_AT: u64 = 4;
/// Longest batch that is searched for a wrong frame header.
const BATCH_BYTES_MAX: usize = 64 << 10;
/// How many frame headers of a batch are searched for a wrong byte.
const HEADS_MAX: usize = 64;
/// Byte budget, per log, for unsuccessful searches for a wrong frame header. A single search
/// checksums its batch up to 50,000 times.
pub const SEARCH_BYTES_MAX: u64 = 16 << 30;
/// Minimum number of bytes charged to the budget for each candidate that a search tries.
const TRY_BYTES_MIN: usize = 256;
/// Longest segment list that can be corrected.
const LIST_BYTES_MAX: usize = 64 << 10;
/// How far back from a JSON parse error to search for the wrong character.
const CHARACTERS_BEFORE: usize = 400;

/// Limits the searches for a wrong frame header, so that a badly damaged log does not take hours.
pub struct Budget {
    /// How many more bytes failed searches may check.
    bytes_left: u64,
    /// The first batch that was not searched, and the total number of such batches.
    skipped: Option<(Place, u64)>,
}

impl Budget {
    pub fn new(bytes_left: u64) -> Budget {
        Budget { bytes_left, skipped: None }
    }

    /// The warning about batches that were not searched; `None` if the budget sufficed.
    pub fn into_warning(self) -> Option<Finding> {
        let (place, count) = self.skipped?;
        let found = format!(
            "so many batches are damaged that the search for wrong frame headers reached its \
             limit.\nBatches that were not searched, and may have only one wrong byte: {count}. \
             Keep the source"
        );
        Some(Finding::note(Code::DAMAGE, found).at(place).as_severity(Severity::Warning))
    }
}

/// Corrects the meta pages of the `wal-meta.db` at `path`, and the segment list in it.
pub fn correct_segment_list(mended: &mut CorrectedView, path: &Path) -> Result<(), StoreError> {
    if mended.fs().symlink_metadata(path).is_err() {
        return Ok(());
    }
    mend_metas(mended, path)?;
    let fault = match read_meta(mended.fs().as_ref(), path) {
        Ok(meta) => meta.list_fault,
        Err(error @ StoreError::Io(_)) => return Err(error),
        Err(_) => None,
    };
    let Some(place) = fault.and_then(|fault| fault.place) else {
        return Ok(());
    };
    let len = usize::try_from(place.len_bytes).unwrap_or(usize::MAX);
    if len > LIST_BYTES_MAX {
        return Ok(());
    }
    let mut list = vec![0; len];
    let file = mended.fs().open(path, OpenMode::Read).map_err(io_error("open", path))?;
    file.read_at(place.offset_bytes, &mut list).map_err(io_error("read", path))?;
    drop(file);
    match wrong_character(&mut list) {
        Some((at, right)) => {
            mended.put(path, place.offset_bytes.saturating_add(at as u64), &[right])
        }
        None => Ok(()),
    }
}

/// Finds a single wrong character in `list`. Returns its position and the right character, or
/// `None` if the list already parses or no replacement makes it parse. If a digit was corrupted,
/// several replacements make the list parse. In that case this function returns the lowest digit
/// that does, and the number is corrected later from the segment contents.
fn wrong_character(list: &mut [u8]) -> Option<(usize, u8)> {
    let error = serde_json::from_slice::<SegmentList>(list).err()?;
    let end = error.column().saturating_add(1).min(list.len());
    for at in end.saturating_sub(CHARACTERS_BEFORE)..end {
        let original = *list.get(at)?;
        for right in (b' '..=b'~').filter(|right| *right != original) {
            *list.get_mut(at)? = right;
            // A space is never the right character, because Go writes JSON without spaces.
            // Accepting one could also hide an error in the following characters.
            if right != b' ' && serde_json::from_slice::<SegmentList>(list).is_ok() {
                return Some((at, right));
            }
        }
        *list.get_mut(at)? = original;
    }
    None
}

/// Corrects the batches with a single wrong byte in the segment at `path`. `progress` is called
/// with the offset of each batch.
pub fn correct_segment(
    mended: &mut CorrectedView,
    path: &Path,
    budget: &mut Budget,
    progress: &mut dyn FnMut(u64) -> ControlFlow<()>,
) -> Result<(), StoreError> {
    let file = Source::open(mended.view().as_ref(), path)?;
    // Where the current batch begins.
    let mut position = Position::default();
    let mut frames = Frames::new(&file);
    let mut corrected = BTreeSet::new();
    loop {
        if progress(position.offset).is_break() {
            return Err(StoreError::Stopped);
        }
        let batch = frames.next(|_, _| Ok(()))?;
        let wrong = match &batch {
            Ok(batch) if batch.is_sound() => None,
            Ok(batch) => match wrong_byte(batch) {
                None if budget.bytes_left == 0 => {
                    let place = file.place(batch.start, batch.end().saturating_sub(batch.start));
                    budget.skipped.get_or_insert((place, 0)).1 += 1;
                    None
                }
                None => wrong_header_byte(&mut frames, position.offset, &mut budget.bytes_left)?,
                wrong => wrong,
            },
            // Here the reader found no commit for the batch. This search is cheap enough not to be
            // charged to the budget: only the few candidates that lead to a commit need a checksum.
            // It also fails at most once per segment, because a failure ends the segment.
            Err(_) => wrong_header_byte(&mut frames, position.offset, &mut 0)?,
        };
        // If this byte was corrected before, the batch has more than one wrong byte.
        match (wrong.filter(|(offset, _)| corrected.insert(*offset)), batch) {
            (Some((offset, bits)), _) => {
                mended.flip(path, offset, bits)?;
                // Start a new reader, because the old one has buffered the wrong byte.
                frames = Frames::new(&file);
            }
            (None, Ok(batch)) => position = batch.next_position(),
            (None, Err(_)) => return Ok(()),
        }
        frames.jump(position);
    }
}

/// Finds a single wrong byte in the frames or the checksum of a batch. Returns the byte's offset
/// and the bits to flip, or `None` if no single byte explains the wrong checksum.
fn wrong_byte(batch: &Batch) -> Option<(u64, u8)> {
    let difference = (batch.stored_checksum ^ batch.computed_checksum).to_le_bytes();
    let mut wrong = difference.iter().enumerate().filter(|(_, bits)| **bits != 0);
    if let (Some((at, bits)), None) = (wrong.next(), wrong.next()) {
        return Some((batch.commit_at.saturating_add(CHECKSUM_AT + at as u64), *bits));
    }
    let covered_bytes = batch.commit_at.saturating_sub(batch.start);
    let (from_end, bits) =
        crc32c_wrong_byte(batch.stored_checksum ^ batch.computed_checksum, covered_bytes)?;
    Some((batch.commit_at.checked_sub(from_end.checked_add(1)?)?, bits))
}

/// Finds a single wrong byte in a frame header of the batch at `start`. Returns the byte's offset
/// and the bits to flip, or `None` if there is no such byte. A wrong header byte hides where the
/// next frame and the commit begin. So this function tries every value of every header byte until
/// the batch ends in a commit with a matching checksum. A failed search subtracts the number of
/// bytes it checked from `bytes_left`.
fn wrong_header_byte(
    frames: &mut Frames<'_>,
    start: u64,
    bytes_left: &mut u64,
) -> Result<Option<(u64, u8)>, StoreError> {
    let bytes = frames.window.at(start, BATCH_BYTES_MAX)?;
    let mut bytes = bytes.get(..BATCH_BYTES_MAX).unwrap_or(bytes).to_vec();
    let first = usize::try_from(HEADER_BYTES.saturating_sub(start)).unwrap_or_default();
    if bytes.iter().skip(first).take(HEAD_BYTES).all(|byte| *byte == 0) {
        return Ok(None);
    }
    let searched: Vec<usize> = frame_offsets(&bytes, first).take(HEADS_MAX).collect();
    let mut checked_bytes = 0;
    let stored_end = frame_offsets(&bytes, first).last().unwrap_or_default();
    for (head, inside) in
        searched.into_iter().flat_map(|head| (0..HEAD_BYTES).map(move |inside| (head, inside)))
    {
        let at = head + inside;
        let Some(original) = bytes.get(at).copied() else {
            break;
        };
        for bits in 1..=u8::MAX {
            bytes.get_mut(at).into_iter().for_each(|byte| *byte = original ^ bits);
            let end = if RESERVED.contains(&inside) {
                stored_end
            } else {
                frame_offsets(&bytes, head).last().unwrap_or_default()
            };
            checked_bytes += end.max(TRY_BYTES_MIN) as u64;
            if end > first && is_sound(&bytes, end) {
                return Ok(Some((start.saturating_add(at as u64), bits)));
            }
        }
        bytes.get_mut(at).into_iter().for_each(|byte| *byte = original);
    }
    *bytes_left = bytes_left.saturating_sub(checked_bytes);
    Ok(None)
}

/// The offsets of a batch's frames, starting with `first`. The last offset is that of the commit,
/// of bytes that are not a frame, or of a frame that reaches the end of `bytes`.
fn frame_offsets(bytes: &[u8], first: usize) -> impl Iterator<Item = usize> {
    std::iter::successors(Some(first), |at| {
        let head = FrameHeader::read(bytes.get(*at..)?.first_chunk()?);
        let continues = matches!(head, FrameHeader::Entry(_) | FrameHeader::Index(_));
        let end = at.checked_add(usize::try_from(head.frame_bytes()).ok()?)?;
        (continues && end < bytes.len()).then_some(end)
    })
}

/// Whether a batch has a commit with the right checksum at `commit_at`.
fn is_sound(bytes: &[u8], commit_at: usize) -> bool {
    let head = bytes.get(commit_at..).and_then(|bytes| bytes.first_chunk()).map(FrameHeader::read);
    let covered = bytes.get(..commit_at).unwrap_or_default();
    matches!(head, Some(FrameHeader::Commit(stored)) if stored == crc32c_resumed(0, covered))
}
