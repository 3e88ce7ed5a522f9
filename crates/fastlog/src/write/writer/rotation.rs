//! Begins the next segment, which is called a rotation, and requests its file in advance.

use std::sync::Arc;
use std::time::Duration;

use super::Writer;
use crate::error::Error;
use crate::files::syncs::Unsynced;
use crate::format::{Anchor, ChainHead, FRAMES_OFFSET, SegmentHeader, SegmentNo, Sequence};
use crate::support::events;
use crate::write::active::{Active, SMALL_FLUSH_BYTES_MAX};
use crate::write::options::{SyncMode, WriterOptions};
use crate::write::spare::Spare;
use raftlog_model::IoError;

/// When to request a spare, and how large to make it.
struct SparePlan {
    /// The offset in the active segment after which the spare is requested.
    due_after: u64,
    /// The size up to which the spare is zero-filled.
    size: u64,
}

/// A segment that has a header and no frames yet.
struct NewSegment {
    active: Active,
    /// Whether its directory entry is durable.
    name_synced: bool,
}

impl Writer {
    /// Requests a spare file for the next segment once the active segment is full enough. Returns
    /// whether it made the request.
    pub(crate) fn request_spare(&mut self) -> bool {
        let WriterOptions { segment_bytes, fill_step, spares, sync_mode, .. } = self.options;
        let has_small_flushes = self.average_bytes <= SMALL_FLUSH_BYTES_MAX;
        let quarter = segment_bytes / 4;
        let plan = match sync_mode {
            SyncMode::EachFlush if fill_step > 0 && has_small_flushes => {
                SparePlan { due_after: quarter, size: segment_bytes }
            }
            // The spare will be empty. Such a file is quick to create, but slow to sync while it
            // grows. So request the spare late, in case a purge first provides a full-size file to
            // recycle.
            SyncMode::EachFlush => SparePlan { due_after: 3 * quarter, size: FRAMES_OFFSET },
            // A zero-filled spare would have to be synced, which is extra work below level 1. So
            // the spare is left empty at these levels.
            _ => SparePlan { due_after: quarter, size: FRAMES_OFFSET },
        };
        let is_due = self.end().place.offset > plan.due_after;
        let requests = spares && is_due && !self.has_requested_spare && !self.is_tight();
        if requests {
            self.has_requested_spare = true;
            self.spares.request(plan.size);
        }
        requests
    }

    /// Begins the next segment.
    #[cold]
    pub(crate) fn rotate(&mut self, now: Duration) -> Result<(), Error> {
        self.finish_segment(now)?;
        let sync_mode = self.options.sync_mode;
        let number = match &self.active {
            Some(active) => active.number.next(),
            None => self.syncs.with_anchor(|anchor| anchor.current().newest.next()),
        };
        // A log's first segment and its directory entry are synced immediately at every level.
        let is_synced = match sync_mode {
            SyncMode::EachFlush | SyncMode::OnRequest => true,
            SyncMode::Later => self.active.is_none(),
            SyncMode::AtTheEnd => false,
        };
        let sync_point = self.syncs.durable();
        let created = self.create_segment(number, sync_point, is_synced);
        if created.is_err() {
            self.spares.discard(number);
        }
        let NewSegment { active, name_synced } = created?;
        let change = |anchor: &mut Anchor| {
            anchor.newest = number;
            anchor.sync_point = sync_point;
            anchor.clean = false;
        };
        match sync_mode {
            SyncMode::AtTheEnd => self.syncs.with_anchor(|anchor| anchor.write(change))?,
            _ if is_synced => self.syncs.update_anchor(change)?,
            // The next sync lists the segment in the anchor, once its header is durable.
            _ => {}
        }
        let file = Arc::clone(&active.file);
        // The bulk writer does not keep full segments open. It opens and syncs them at the end.
        let keeps_full = sync_mode != SyncMode::AtTheEnd;
        // The last frame is not known until the segment is full.
        let last = Sequence(u64::MAX);
        let segment = Unsynced {
            number,
            file,
            last,
            sync_point,
            early_sync_point: None,
            slot_counter: 0,
            name_synced,
        };
        let begun = self.syncs.begin_segment(segment, keeps_full);
        self.has_requested_spare = false;
        self.active = Some(active);
        events::began_segment(&self.files.dir, number);
        begun
    }

    /// Syncs what must be synced before the next segment begins. If space is tight, also frees the
    /// space after the last frame.
    fn finish_segment(&mut self, now: Duration) -> Result<(), Error> {
        if self.options.sync_mode == SyncMode::EachFlush {
            // This sync is not needed for safety, because every batch is synced before it is
            // acknowledged, whatever segment it is in. But it lets the next header record that all
            // of this segment is durable.
            self.syncs.sync(now)?;
        } else if self.syncs.unsynced_segments() > self.options.unsynced_max {
            self.syncs.sync_oldest(now, 1)?;
        }
        if self.options.sync_mode == SyncMode::AtTheEnd
            && let Some(active) = &mut self.active
        {
            // The syncs at the end would otherwise wait for one segment after the other.
            active.write_out_rest();
        }
        if self.is_tight()
            && let Some(active) = &mut self.active
        {
            active.trim();
        }
        Ok(())
    }

    /// Creates a segment with its header. If `is_synced` is set, syncs the file and its directory
    /// entry.
    fn create_segment(
        &mut self,
        number: SegmentNo,
        sync_point: Sequence,
        is_synced: bool,
    ) -> Result<NewSegment, IoError> {
        let spare = self.spares.take(number);
        self.lacks_file = spare.is_err();
        let Spare { file, filled, recycled, name_synced } = spare?;
        let ChainHead { next: first, previous } = self.head;
        let header = SegmentHeader { uid: self.uid, number, first, sync_point, previous, recycled };
        let writes_zeros = self.options.fill_step > 0 && !self.is_tight();
        let mut active =
            Active { number, file, end: FRAMES_OFFSET, filled, written_out: 0, writes_zeros };
        active.fill(FRAMES_OFFSET)?;
        active.file.write(0, &header.encode())?;
        active.fill_ahead(self.average_bytes, &self.options);
        if is_synced {
            active.file.sync()?;
            if !name_synced {
                self.files.sync_dir()?;
            }
        }
        Ok(NewSegment { active, name_synced: name_synced || is_synced })
    }
}
