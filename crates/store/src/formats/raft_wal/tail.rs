//! Determines how much of the last segment hashicorp/raft-wal keeps at startup, and whether it
//! discards more than a torn write.
//!
//! A segment consists of batches, and each batch ends with a commit frame that holds a checksum.
//! raft-wal reads frames until it reaches zeros, the end of the file, or an invalid frame. If
//! entries follow the last commit, raft-wal drops these entries and trusts the commit without
//! verifying it. If none follow, raft-wal verifies the last commit, and drops the last batch if its
//! checksum is wrong. New entries then overwrite everything after the end of the kept batches.
//!
//! If there is an intact batch after the kept ones, the cause is damage rather than a torn write,
//! and raftlog resumes reading at that batch.

use crate::api::{StoreError, indexes};
use crate::codec::read_wal_leading_fields;
use crate::formats::raft_wal::format::{FRAME_HEAD_BYTES, FrameHeader};
use crate::formats::raft_wal::frames::{Batch, End, Frames, Position, Stop};
use crate::formats::raft_wal::segment::Segment;
use raftlog_model::bytes::last_nonzero;
use raftlog_model::{Code, Finding, IndexRange, LogIndex};

/// How many bytes are searched for entries at once.
const SEARCH_BYTES: usize = 64 << 10;
/// The index of an entry can be read from the first 48 bytes of its payload.
const PAYLOAD_PREFIX_BYTES: usize = 48;

/// What follows the batches that were read so far.
pub struct Rest {
    /// The offset just past the last nonzero byte.
    pub written_to: u64,
    /// The offset and index range of the next undamaged entries, or `None` if none were found.
    /// raft-wal writes a batch only after the previous one was synced. A single undamaged batch
    /// therefore proves that the invalid bytes before it are damage and not a torn write.
    pub undamaged: Option<(u64, IndexRange)>,
}

/// Examines everything from offset `from` on, where entry `next` should begin. `end` records where
/// and why frame reading stopped. With damaged lengths, the same bytes may be read many times. So
/// the bytes of each batch that proves invalid are deducted from `budget`, and no more batches are
/// tried once it is 0.
pub fn examine_rest(
    frames: &mut Frames<'_>,
    segment: &Segment,
    (from, next): (u64, u64),
    end: &End,
    budget: &mut u64,
) -> Result<Rest, StoreError> {
    let file = frames.window.source();
    // The highest index that can be in the file.
    let last = next.saturating_add(file.size_bytes / FRAME_HEAD_BYTES);
    let last = last.min(segment.max.unwrap_or(u64::MAX));
    // Entries before `examined_to` belong to batches that were already examined.
    let (mut at, mut written_to, mut examined_to) = (from, from, end.head_end);
    let mut data_end = 0;
    while at < file.size_bytes {
        // Skips what was never written, which is most of a segment. Frames begin at multiples of 8.
        let data = file.skip_hole(at, &mut data_end)?;
        at = at.max(data.unwrap_or(file.size_bytes) & !7);
        let bytes = frames.window.at(at, SEARCH_BYTES)?;
        let bytes = bytes.get(..SEARCH_BYTES).unwrap_or(bytes);
        if bytes.is_empty() {
            break;
        }
        let next_at = at.saturating_add(bytes.len() as u64);
        let mut entries = Vec::new();
        if let Some(last) = last_nonzero(bytes) {
            written_to = at.saturating_add(last as u64 + 1);
            let heads = bytes.as_chunks().0.iter().zip((at..).step_by(8));
            entries.extend(heads.filter_map(|(head, at)| {
                let head = FrameHeader::read(head);
                matches!(head, FrameHeader::Entry(_)).then_some(at)
            }));
        }
        for start in entries {
            if start < examined_to || *budget == 0 {
                continue;
            }
            let payload_at = start.saturating_add(FRAME_HEAD_BYTES);
            let begin = read_wal_leading_fields(frames.window.at_keeping(
                start,
                payload_at,
                PAYLOAD_PREFIX_BYTES,
            )?);
            let index = begin.ok().map(|begin| begin.index.0);
            let Some(index) = index.filter(|index| (next..=last).contains(index)) else {
                continue;
            };
            // `frames` numbers the entries starting at `ordinal`. Pass the log index, so that each
            // ordinal in the batch is also a log index.
            frames.jump(Position { offset: start, ordinal: index });
            let read_to = match frames.next(|_, _| Ok(()))? {
                Ok(batch) if batch.is_sound() => {
                    let end = index_after_undamaged(frames, batch)?.min(last.saturating_add(1));
                    let undamaged = end.checked_sub(1).and_then(|last| indexes(index, last));
                    return Ok(Rest { written_to, undamaged: undamaged.map(|all| (start, all)) });
                }
                Ok(batch) => {
                    examined_to = batch.end();
                    batch.end()
                }
                Err(end) => {
                    examined_to = end.head_end;
                    end.at
                }
            };
            *budget = budget.saturating_sub(read_to.saturating_sub(start));
        }
        at = next_at;
    }
    Ok(Rest { written_to, undamaged: None })
}

/// Reads the batches after `batch` up to the next damage. Returns the index after their entries.
fn index_after_undamaged(frames: &mut Frames<'_>, mut batch: Batch) -> Result<u64, StoreError> {
    while let Ok(next) = frames.next(|_, _| Ok(()))?
        && next.is_sound()
    {
        batch = next;
    }
    Ok(batch.next_ordinal())
}

/// The fault for data that raft-wal discards at startup: either a last batch with a wrong checksum
/// (`cut_batch`), or anything written after the last commit. `from` is the start of this data, and
/// `next` is the first index that is lost.
pub fn torn_end_fault(
    segment: &Segment,
    (cut_batch, end): (Option<Batch>, End),
    (from, next): (u64, u64),
    torn_bytes: u64,
) -> Finding {
    let fault = if cut_batch.is_none() && is_incomplete_copy(segment, &end) {
        incomplete_copy_fault(segment, next)
    } else {
        let why = match (cut_batch, end.stop) {
            (Some(_), _) => "the checksum of the last batch is wrong".to_owned(),
            (None, Stop::UnknownType(kind)) => {
                format!("no frame begins at {} (unknown type {kind})", end.at)
            }
            (None, Stop::PastEnd(bytes)) => {
                let at = end.at;
                format!("a frame of {bytes} bytes at {at} would extend past the end of the file")
            }
            (None, Stop::Unwritten) => "the last batch has no commit frame".to_owned(),
        };
        let count = cut_batch.map_or(end.entries, |batch| batch.entries);
        let last = next.saturating_add(count).checked_sub(1);
        let lost = last.and_then(|last| indexes(next, last));
        let entries = lost.map_or(String::new(), |lost| format!(", with {}", lost.words()));
        let found =
            format!("{why}: an incomplete write; raft-wal removes {torn_bytes} bytes{entries}");
        let goes_on = !matches!(end.stop, Stop::PastEnd(_))
            && from.saturating_add(torn_bytes) > end.at.max(end.head_end);
        match cut_batch {
            // A write that is under way has no commit yet, so this one may have been acknowledged.
            Some(_) => {
                let expected = "the checksum in the batch's commit".to_owned();
                Finding::new(Code::TORN_WRITE, raftlog_model::FaultKind::Rule { expected, found })
            }
            // The bytes after a lost sector may hold more entries, and their commit.
            None if goes_on => {
                let expected = "nothing after the last frame".to_owned();
                let found = format!(
                    "{found}.\nMore was written after it, so later entries may be lost too"
                );
                Finding::new(Code::TORN_WRITE, raftlog_model::FaultKind::Rule { expected, found })
            }
            None => Finding::note(Code::TORN_WRITE, found),
        }
    };
    fault.at(segment.place(from, torn_bytes)).at_index(LogIndex(next))
}

/// Whether the file looks like an incomplete copy: it ends inside the last batch, and it is shorter
/// than the size that raft-wal preallocates.
fn is_incomplete_copy(segment: &Segment, end: &End) -> bool {
    let size_bytes = segment.file.as_ref().map_or(0, |file| file.size_bytes);
    let reaches_end = match end.stop {
        Stop::PastEnd(_) => true,
        Stop::Unwritten => end.at.saturating_add(FRAME_HEAD_BYTES) > size_bytes,
        Stop::UnknownType(_) => false,
    };
    reaches_end && size_bytes < segment.recorded_bytes
}

fn incomplete_copy_fault(segment: &Segment, next: u64) -> Finding {
    let size_bytes = segment.file.as_ref().map_or(0, |file| file.size_bytes);
    let recorded = segment.recorded_bytes;
    let message = format!(
        "the file ends at byte {size_bytes}, inside entry {next}.\nwal-meta.db records {recorded} \
         bytes, which raft-wal always allocates, so the file may be an incomplete copy. Later \
         entries are missing, and raft-wal would resume at {next} and report nothing. (Early \
         versions of raftlog always wrote files shorter than the recorded size. If this is such a \
         file, a crash may have torn the last write.)"
    );
    let found = format!("{size_bytes} bytes");
    Finding::expecting(Code::MISSING_FILES, message, format!("{recorded} bytes"), Some(found))
}
