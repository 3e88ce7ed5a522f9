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

/// An accepted batch with its position in the log.
pub(crate) struct Accepted {
    /// Where the batch's first frame begins.
    pub(crate) place: FramePlace,
    /// The batch's frames, as they are written to the file.
    pub(crate) bytes: Arc<Vec<u8>>,
    /// Where each frame but the first begins, as offsets into `bytes`.
    pub(crate) later_frame_offsets: Vec<usize>,
    /// The end of the log after this batch.
    pub(crate) end: Point,
    /// The operation number; 0 for the batches of a purge and of the bulk writer.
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
        let len = payload.bytes().len() as u64;
        let offset = self.end.place.offset;
        let has_frames = offset > FRAMES_OFFSET;
        if has_frames && offset.saturating_add(len) > self.segment_bytes {
            self.end_segment(syncs);
        }
        let place = self.end.place;
        let ChainHead { next, previous } = self.end.head;
        let chain = Chain { next, previous, sync_point: syncs.durable() };
        let Chain { next, previous, .. } = payload.seal(chain, self.salt);
        let end = FramePlace { offset: place.offset.saturating_add(len), ..place };
        self.end = Point { place: end, head: ChainHead { next, previous } };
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
        let mut start = 0;
        for frame in 0..=self.later_frame_offsets.len() {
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
