//! Removes the segments that no group needs. A purge first hands these segments to the archive, if
//! there is one. Then it writes a base: a batch with the state of every group. Once the base is
//! written, the old segments hold nothing that the log needs, so they can be removed.

use std::convert::Infallible;

use super::{Core, WriterGuard};
use crate::archive::{self, Archive, PurgedSegment};
use crate::format::{GroupNo, Payload, SegmentNo};
use crate::threads::lock;
use crate::{Error, Purged};

impl Core {
    pub(crate) fn purge(&self) -> Result<Purged, Error> {
        // The sync below runs callbacks, which may call `purge` again and lock the archive. So the
        // lock is taken only for this check, and is not held during the sync.
        let has_archive = lock(&self.archive).is_some();
        // A node may call `purge` after each group's snapshot, and most of these calls can remove
        // nothing. Such calls return here, without pausing the log. But a log with an archive
        // always runs the full purge, because the path of the archive may not have been recorded in
        // the log directory yet.
        if !has_archive && let Some(nothing) = self.noop_purge() {
            return self.check_open(&self.state()).map(|()| nothing);
        }
        // All segments before the newest one are full. They are synced before they are archived.
        // Otherwise a power cut could lose the end of an archived segment, and the log would
        // diverge from its archive.
        let newest = self.syncs.with_anchor(|anchor| anchor.current().newest);
        let mut archived = if has_archive { self.sync() } else { Ok(()) };
        let archive = lock(&self.archive);
        // The first segment that must stay because it is not archived yet. Without an archive, no
        // segment has to stay for this reason, so the highest possible number is used.
        let mut unarchived = SegmentNo(u64::MAX);
        if let Some(archive) = archive.as_deref() {
            unarchived = self.syncs.with_anchor(|anchor| anchor.current().oldest);
            archived =
                archived.and_then(|()| self.archive_segments(archive, newest, &mut unarchived));
        }
        // The purge now appends a base, which must hold the current state of every group. So no
        // batch may be accepted meanwhile.
        let (mut state, mut guard) = self.wait_for_writer();
        state.pauses += 1;
        let (state, flushed) = self.flush_with(state, &mut guard, 0);
        drop(state);
        let purged =
            flushed.and_then(|()| self.write_base_and_remove_segments(&mut guard, unarchived));
        drop(archive);
        let mut state = self.state();
        state.oldest_file =
            guard.writer.as_ref().map_or(state.oldest_file, |writer| writer.oldest_file);
        state.pauses -= 1;
        self.return_writer(state, guard);
        archived.and(purged)
    }

    /// The result of a purge that can remove no segment; `None` if the full purge must run.
    fn noop_purge(&self) -> Option<Purged> {
        let (oldest, active) = {
            let state = self.state();
            (!state.purge_must_flush())
                .then_some((state.oldest_file, state.tail.end.place.segment))?
        };
        let needed = self.oldest_needed().0.filter(|(segment, _)| *segment < active);
        let is_needed = needed.map_or(active, |(segment, _)| segment) <= oldest;
        is_needed.then(|| Purged { segments: 0, needed_by: needed.map(|(_, group)| group) })
    }

    /// Archives the segments in `next..newest` that no group needs, and advances `next` past each.
    /// Writers continue meanwhile.
    fn archive_segments(
        &self,
        archive: &dyn Archive,
        newest: SegmentNo,
        next: &mut SegmentNo,
    ) -> Result<(), Error> {
        let needed = self.oldest_needed().0.map_or(newest, |(segment, _)| segment.min(newest));
        if let Some(directory) = archive.directory() {
            // Recording the archive's path fails if the disk is full, which is when the purge is
            // needed to make room. The log itself does not need the path, so errors are ignored.
            let _written_by_a_later_purge = archive::record_path(&self.files, directory);
        }
        while *next < needed {
            let segment = self.files.segment(*next)?;
            let (path, file) = (segment.path.as_ref(), segment.file.as_ref());
            archive.keep(&PurgedSegment { uid: self.uid, number: *next, path, file })?;
            *next = next.next();
        }
        Ok(())
    }

    /// The oldest segment that holds a live entry, and that entry's group; `None` if no group has
    /// entries. Also returns the number of groups.
    fn oldest_needed(&self) -> (Option<(SegmentNo, GroupNo)>, u32) {
        let (mut needed, mut count) = (None, 0);
        let Ok(()) = self.each_group(|number, group| {
            count += 1;
            let first = group.bounds.and_then(|bounds| group.entries.span(bounds.first()));
            let first = first.map(|span| (span.frame.segment, number));
            needed = [needed, first].into_iter().flatten().min();
            Ok::<(), Infallible>(())
        });
        (needed, count)
    }

    /// Removes the segments before `unarchived` that no group needs.
    fn write_base_and_remove_segments(
        &self,
        guard: &mut WriterGuard<'_>,
        unarchived: SegmentNo,
    ) -> Result<Purged, Error> {
        let Some(writer) = &mut guard.writer else { return Ok(Purged::default()) };
        let active = writer.end().place.segment;
        let (needed, count) = self.oldest_needed();
        let needed = needed.filter(|(segment, _)| *segment < active);
        let needed_by = needed.map(|(_, group)| group);
        let oldest = needed.map_or(active, |(segment, _)| segment).min(unarchived);
        if oldest <= self.syncs.with_anchor(|anchor| anchor.current().oldest) {
            // A previous purge may have failed to remove all of its segments.
            return Ok(Purged { segments: writer.remove_old()?, needed_by });
        }
        let (mut base, mut last) = (Payload::default(), GroupNo(0));
        base.base(oldest, count);
        self.each_group(|number, group| {
            last = number;
            let (state, stable) = group.state();
            let written = base.state(number, &group.id, &state, &stable);
            written.map(|()| base.bounds(number, group.bounds))
        })?;
        let mut state = self.state();
        let highest = state.tables.highest_group;
        if last < highest {
            // The group with the highest number was removed. This record keeps its number from
            // being reused.
            base.group_removal(highest);
        }
        state.accept_base(base)?;
        let (mut state, flushed) = self.flush_with(state, guard, 0);
        let now = state.clock.now();
        drop(state);
        flushed?;
        let Some(writer) = &mut guard.writer else { return Ok(Purged::default()) };
        let segments = writer.purge(now, oldest);
        let mut state = self.state();
        state.cache.remove_before(oldest);
        let written = state.marks.written;
        // The purge has synced everything, unless the sync has failed.
        if self.syncs.check().is_ok() {
            state.record_sync(written);
        }
        Ok(Purged { segments: segments?, needed_by })
    }
}
