//! Writes frames to the active segment, and begins the next segment when the active one is full.
//! Each batch arrives with its segment and offset already assigned. The writer also updates the
//! anchor, the small file that lists the segments in use and records whether the log was closed.
//!
//! This file has the path of an ordinary write. [`rotation`] begins segments, and [`room`] handles
//! a disk that fills up.

mod room;
mod rotation;

use std::sync::Arc;
use std::time::Duration;

use crate::error::Error;
use crate::files::anchor::AnchorFile;
use crate::files::cache_bypass::CacheBypass;
use crate::files::directory::Files;
use crate::files::syncs::Syncs;
use crate::format::{ChainHead, FRAMES_OFFSET, FramePlace, LogUid, PAGE_BYTES, Point, SegmentNo};
use crate::write::active::{Active, pieces};
use crate::write::options::{SyncMode, WriterOptions};
use crate::write::space::Space;
use crate::write::spare::Spares;
use crate::write::tail::{Accepted, Tail};
use raftlog_model::IoError;

pub(crate) struct Writer {
    pub(crate) files: Arc<Files>,
    pub(crate) uid: LogUid,
    pub(crate) spares: Arc<Spares>,
    pub(crate) syncs: Arc<Syncs>,
    pub(super) options: WriterOptions,
    pub(crate) active: Option<Active>,
    /// The sequence and the previous checksum for the next frame.
    head: ChainHead,
    /// Whether a spare was requested since the active segment was begun.
    has_requested_spare: bool,
    /// Whether the anchor durably records that the log is not closed.
    dirty: bool,
    /// `None` if the log keeps no reserve.
    pub(crate) space: Option<Space>,
    /// Whether the last write failed because the file of the next segment could not be opened.
    pub(crate) lacks_file: bool,
    bypass: CacheBypass,
    /// Moving average of the flush size.
    average_bytes: u64,
}

impl Writer {
    /// A writer that continues in `active` after `head`.
    pub(crate) fn new(
        files: Arc<Files>,
        syncs: Arc<Syncs>,
        head: ChainHead,
        active: Option<Active>,
        options: WriterOptions,
    ) -> Writer {
        let anchor = syncs.with_anchor(|anchor| anchor.current().clone());
        let newest = active.as_ref().map_or(anchor.newest, |active| active.number);
        Writer {
            spares: Arc::new(Spares::new(Arc::clone(&files), newest.next(), options.fill_step)),
            files,
            uid: anchor.uid,
            syncs,
            active,
            head,
            options,
            has_requested_spare: false,
            dirty: false,
            space: None,
            lacks_file: false,
            bypass: CacheBypass::new(options.past_cache),
            average_bytes: 0,
        }
    }

    /// The end of the last frame that was written.
    pub(crate) fn end(&self) -> Point {
        let place = match &self.active {
            Some(active) => FramePlace { segment: active.number, offset: active.end },
            None => FramePlace { segment: SegmentNo(1), offset: FRAMES_OFFSET },
        };
        Point { place, head: self.head }
    }

    /// The size at which a segment is full.
    pub(crate) fn segment_bytes(&self) -> u64 {
        self.options.segment_bytes
    }

    /// A tail that places the next batch after the last frame that was written.
    pub(crate) fn tail(&self) -> Tail {
        Tail::new(self.uid, self.end(), self.options.segment_bytes)
    }

    /// Writes batches in order, and syncs them if `durably` is set. Returns how many of them are
    /// now in the log, and the error that stopped the rest.
    pub(crate) fn write(
        &mut self,
        now: Duration,
        batches: &[Accepted],
        durably: bool,
    ) -> (usize, Result<(), Error>) {
        if batches.is_empty() {
            return (0, self.syncs.check());
        }
        let mut done = 0;
        let flush_bytes: u64 = batches.iter().map(|batch| batch.bytes.len() as u64).sum();
        self.average_bytes = (7 * self.average_bytes + flush_bytes) / 8;
        let mut written = self.write_all(now, batches, durably, &mut done);
        if written.is_err() {
            written = self.write_into_reserve(now, batches, &mut done, written);
        }
        let needs_sync = durably && done > 0;
        let synced = if needs_sync { self.syncs.sync(now) } else { self.syncs.check() };
        match synced {
            Ok(()) => (done, written),
            Err(poisoned) => (0, Err(poisoned)),
        }
    }

    /// Writes the batches after the first `done`, and adds each written batch to `done`. The caller
    /// must sync afterwards: `durably` only permits a write that bypasses the page cache.
    fn write_all(
        &mut self,
        now: Duration,
        batches: &[Accepted],
        durably: bool,
        done: &mut usize,
    ) -> Result<(), Error> {
        self.syncs.check()?;
        self.mark_dirty()?;
        self.lacks_file = false;
        let mut rest = batches.get(*done..).unwrap_or_default();
        while let Some(first) = rest.first() {
            let number = first.place.segment;
            if self.active.as_ref().is_none_or(|active| active.number != number) {
                self.rotate(now)?;
            }
            let end = self.end().place;
            if first.place != end {
                let why = std::io::Error::other("a batch was assigned a different offset");
                let path = self.files.segment_path(end.segment);
                return Err(self.syncs.poison(IoError::new("write", path, why).at(end.offset)));
            }
            if durably && self.bypass.is_allowed() && self.write_past_cache(now, rest)? {
                *done = batches.len();
                return Ok(());
            }
            let count = rest.iter().take_while(|batch| batch.place.segment == number).count();
            let (run, later) = rest.split_at(count);
            self.write_run(run)?;
            *done += count;
            rest = later;
        }
        Ok(())
    }

    /// Writes consecutive batches in the active segment.
    fn write_run(&mut self, batches: &[Accepted]) -> Result<(), Error> {
        let Some(active) = &mut self.active else { return Ok(()) };
        let Some(last) = batches.last() else { return Ok(()) };
        let from = active.end;
        let end = last.end.place.offset;
        if let Err(error) = active.write(batches, end, &self.options) {
            // The write failed, so whatever part of it reached the file is overwritten with zeros.
            // Syncing these zeros is not needed for safety: nobody was told that the batches are in
            // the log, and the next sync of this file would make the zeros durable anyway.
            return match active.erase(from, end) {
                Ok(()) => self.syncs.sync_file(&active.file).and(Err(error.into())),
                Err(_) => Err(self.syncs.poison(error)),
            };
        }
        active.end = end;
        let has_used_all_zeros = active.filled == end;
        if has_used_all_zeros && self.options.sync_mode == SyncMode::EachFlush {
            active.fill_ahead(self.average_bytes, &self.options);
        }
        self.head = last.end.head;
        self.syncs.record_written(self.head.last());
        Ok(())
    }

    /// Writes batches with one call that bypasses the page cache and makes them durable, if that is
    /// possible and faster. Returns whether it did.
    #[inline(never)]
    fn write_past_cache(&mut self, now: Duration, batches: &[Accepted]) -> Result<bool, Error> {
        let Some(active) = &mut self.active else { return Ok(false) };
        let Some(last) = batches.last() else { return Ok(false) };
        let from = active.end;
        let end = last.end.place.offset;
        let padded = end.next_multiple_of(PAGE_BYTES);
        let fits = last.place.segment == active.number && padded <= active.filled;
        // The call makes only its own bytes durable, so all earlier frames must be synced already.
        let is_possible = fits && self.syncs.is_all_synced();
        if !is_possible || !self.bypass.should_bypass(end - from) {
            return Ok(false);
        }
        // The rest of the last page is unused. It is overwritten with zeros, so that the page does
        // not have to be read first.
        let pieces = pieces(batches, padded - end);
        let through = last.end.head.last();
        if !self.syncs.write_past_cache(now, from, &active.file, &pieces, through)? {
            self.bypass.disable();
            return Ok(false);
        }
        active.end = end;
        self.head = last.end.head;
        Ok(true)
    }

    /// Records how long the last flush took, including its sync.
    #[inline(never)]
    pub(crate) fn record_time(&mut self, time: Duration) {
        self.bypass.record_time(time);
    }

    /// Before the first write, records in the anchor that the log is not closed.
    fn mark_dirty(&mut self) -> Result<(), Error> {
        if self.dirty || self.options.sync_mode == SyncMode::AtTheEnd {
            return Ok(());
        }
        let is_recorded = |anchor: &mut AnchorFile| anchor.is_durable() && !anchor.current().clean;
        if !self.syncs.with_anchor(is_recorded) {
            self.syncs.update_anchor(|anchor| anchor.clean = false)?;
        }
        self.dirty = true;
        Ok(())
    }

    /// Syncs everything and records that the log ends here. With `trim`, truncates the last
    /// segment after its last frame.
    pub(crate) fn seal(&mut self, now: Duration, trim: bool) -> Result<(), Error> {
        self.syncs.check()?;
        if self.spares.clear() {
            // This sync is not needed for safety: if a removed spare comes back after a crash, it
            // is still a spare.
            self.files.sync_dir().map_err(|error| self.syncs.poison(error))?;
        }
        let written = self.syncs.written();
        let is_recorded = |anchor: &mut AnchorFile| {
            anchor.current().clean && anchor.current().sync_point == written
        };
        if written <= self.syncs.durable() && self.syncs.with_anchor(is_recorded) {
            return Ok(());
        }
        if trim && let Some(active) = &mut self.active {
            active.file.shorten(active.end)?;
            active.filled = active.end;
        }
        if self.options.sync_mode == SyncMode::AtTheEnd {
            // The bulk writer has closed its full segments without a sync.
            for number in 1..self.end().place.segment.0 {
                self.files.segment(SegmentNo(number))?.sync()?;
            }
        }
        self.syncs.sync(now)?;
        self.dirty = false;
        self.syncs.seal()
    }
}
