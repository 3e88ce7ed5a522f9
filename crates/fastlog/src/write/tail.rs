//! Assigns each batch its segment and offset at the end of the log, for a running log and for the
//! [`BulkWriter`](crate::BulkWriter).

use std::sync::Arc;

use crate::error::ApplyError;
use crate::files::syncs::Syncs;
use crate::format::{
    BATCH_BYTES_MAX, Chain, ChainHead, FRAME_HEADER_BYTES, FRAMES_OFFSET, FramePlace, LogUid,
    Payload, Point, Salt, TooLarge, keep_for_reuse,
};
use crate::policy::Ack;
use crate::support::watermarks::OpNo;
use crate::tables::groups::Tables;
use crate::write::reserve::Claim;

/// Larger batches are not joined, because copying them costs more than it saves.
const JOINED_BATCH_BYTES_MAX: usize = 2 << 10;
/// Joined batches are written together or not at all, so they must be small beside a nearly full disk.
const JOINED_BYTES_MAX: usize = 64 << 10;

/// An accepted batch with its position in the log, or several that were [joined](Tail::join).
pub(crate) struct Accepted {
    /// Where the batch's first frame begins.
    pub(crate) place: FramePlace,
    /// The batch's frames, as they are written to the file.
    pub(crate) bytes: Arc<Vec<u8>>,
    /// Where each frame but the first begins, as offsets into `bytes`.
    pub(crate) later_frame_offsets: Vec<usize>,
    /// The end of the log after this batch.
    pub(crate) end: Point,
    /// The number of the last operation; 0 for the batches of a purge and of the bulk writer.
    pub(crate) op: OpNo,
    pub(crate) ack: Ack,
    /// Number of entries in the batch. Only a running log counts them.
    pub(crate) entries: u32,
    /// Whether the batch only moves commit indexes, and nobody waits for it.
    pub(crate) rides: bool,
    /// Whether the batch only moves commit indexes, and nobody waits for more than its write.
    pub(crate) skips_sync: bool,
    pub(crate) claim: Claim,
}

/// The end of a log, where the next batch is placed.
pub(crate) struct Tail {
    pub(crate) end: Point,
    /// The checksum seed of the segment in which the log ends.
    salt: Salt,
    pub(crate) segment_bytes: u64,
}

impl Tail {
    /// The tail of the log `uid`, which ends at `end`.
    pub(super) fn new(uid: LogUid, end: Point, segment_bytes: u64) -> Tail {
        let salt = Salt::new(uid, end.place.segment);
        Tail { end, salt, segment_bytes }
    }

    /// Makes the next batch begin a new segment.
    pub(crate) fn end_segment(&mut self, syncs: &Syncs) {
        self.end.place =
            FramePlace { segment: self.end.place.segment.next(), offset: FRAMES_OFFSET };
        self.salt = Salt::new(syncs.uid, self.end.place.segment);
    }

    /// Adds a batch and completes the headers of its frames. The batch goes into the current
    /// segment if it fits, otherwise into the next one. A batch that is larger than a segment gets
    /// a segment of its own. `reusable` is the buffer of an earlier batch.
    #[inline(always)]
    pub(crate) fn add(
        &mut self,
        mut payload: Payload,
        syncs: &Syncs,
        reusable: Option<Arc<Vec<u8>>>,
    ) -> Accepted {
        let has_frames = self.end.place.offset > FRAMES_OFFSET;
        if has_frames && !self.fits_in_segment(&payload) {
            self.end_segment(syncs);
        }
        let place = self.end.place;
        self.seal(&mut payload, syncs);
        let (bytes, later_frame_offsets) = payload.into_parts();
        let bytes = into_arc(bytes, reusable);
        Accepted {
            place,
            bytes,
            later_frame_offsets,
            end: self.end,
            op: OpNo(0),
            ack: Ack::Written,
            entries: 0,
            rides: false,
            skips_sync: false,
            claim: Claim::Append,
        }
    }

    /// Whether a batch is small, and directly follows `last`.
    #[inline(always)]
    pub(crate) fn may_join(&self, last: &Accepted, payload: &Payload) -> bool {
        let len = payload.bytes().len();
        let is_small = len <= JOINED_BATCH_BYTES_MAX && last.bytes.len() + len <= JOINED_BYTES_MAX;
        is_small && last.end.place == self.end.place && self.fits_in_segment(payload)
    }

    /// Adds a batch that [may be joined](Tail::may_join) by copying it to the end of `last`. Returns false, and
    /// changes nothing, if a reader shares the bytes of `last`.
    ///
    /// The bytes in the file are the same either way. But a flush then handles one buffer instead of
    /// hundreds, and the submitting thread keeps its own buffer, which is in its processor's cache.
    #[inline(always)]
    pub(crate) fn join(
        &mut self,
        last: &mut Accepted,
        payload: &mut Payload,
        syncs: &Syncs,
    ) -> bool {
        let start = last.bytes.len();
        let Some(joined) = Arc::get_mut(&mut last.bytes) else { return false };
        self.seal(payload, syncs);
        let (bytes, later_frame_offsets) = std::mem::take(payload).into_parts();
        joined.extend_from_slice(&bytes);
        keep_for_reuse(bytes);
        last.later_frame_offsets.push(start);
        for offset in later_frame_offsets {
            last.later_frame_offsets.push(start + offset);
        }
        last.end = self.end;
        true
    }

    #[inline(always)]
    fn fits_in_segment(&self, payload: &Payload) -> bool {
        self.end.place.offset.saturating_add(payload.bytes().len() as u64) <= self.segment_bytes
    }

    /// Completes the headers of a batch that begins at the end of the log, and moves the end past it.
    #[inline(always)]
    fn seal(&mut self, payload: &mut Payload, syncs: &Syncs) {
        let ChainHead { next, previous } = self.end.head;
        let chain = Chain { next, previous, sync_point: syncs.durable() };
        let Chain { next, previous, .. } = payload.seal(chain, self.salt);
        self.end.head = ChainHead { next, previous };
        self.end.place.offset = self.end.place.offset.saturating_add(payload.bytes().len() as u64);
    }
}

/// Wraps `bytes` in an `Arc`. `old` holds the bytes of an earlier batch. If no reader still shares
/// `old`, its `Arc` is reused for `bytes`, and its old buffer is kept for this thread's next batch.
fn into_arc(bytes: Vec<u8>, old: Option<Arc<Vec<u8>>>) -> Arc<Vec<u8>> {
    if let Some(mut shared) = old
        && let Some(unused) = Arc::get_mut(&mut shared)
    {
        keep_for_reuse(std::mem::replace(unused, bytes));
        return shared;
    }
    Arc::new(bytes)
}

impl Accepted {
    /// Whether a caller has submitted the batch, and not a purge or the bulk writer.
    pub(crate) fn is_operation(&self) -> bool {
        self.op > OpNo(0)
    }

    /// Applies the records of all frames to `tables`.
    pub(crate) fn apply(&self, tables: &mut Tables) -> Result<(), ApplyError> {
        self.apply_from(0, tables)
    }

    pub(crate) fn frames(&self) -> usize {
        self.later_frame_offsets.len() + 1
    }

    /// Like [`Accepted::apply`], without the first `skipped` frames.
    pub(crate) fn apply_from(&self, skipped: usize, tables: &mut Tables) -> Result<(), ApplyError> {
        let first_offset = skipped.checked_sub(1).and_then(|at| self.later_frame_offsets.get(at));
        let mut start = first_offset.copied().unwrap_or(0);
        for frame in skipped..self.frames() {
            let end = self.later_frame_offsets.get(frame).copied().unwrap_or(self.bytes.len());
            let records = self.bytes.get(start + FRAME_HEADER_BYTES..end).unwrap_or_default();
            let offset = self.place.offset.saturating_add(start as u64);
            let place = FramePlace { offset, ..self.place };
            tables.apply(place, records)?;
            start = end;
        }
        Ok(())
    }
}

/// Refuses a batch that is too large for the format.
pub(crate) fn check_size(payload: &Payload) -> Result<(), TooLarge> {
    let len = payload.bytes().len();
    let limit = usize::try_from(BATCH_BYTES_MAX).unwrap_or(usize::MAX);
    if len > limit { Err(TooLarge { what: "batch", len, limit }) } else { Ok(()) }
}
