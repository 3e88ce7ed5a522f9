//! Removes segments in rounds. A round copies their live entries forward, hands them to the archive if
//! there is one, and writes a base: the state of every group, and the segments that stay. Once all that
//! is durable, the other segments hold nothing that the log needs.

use std::collections::BTreeSet;
use std::io::ErrorKind;
use std::sync::Arc;

use super::Purges;
use super::copy::{Copied, Listed};
use super::survey::{Goal, Round, Survey};
use crate::archive::{Archive, PurgedSegment};
use crate::error::Error;
use crate::files::fault::missing_segment_fault;
use crate::files::removed::Removed;
use crate::format::{FramePlace, Payload, SegmentNo};
use crate::running::core::Core;
use crate::write::reserve::Claim;

type SegmentSet = BTreeSet<SegmentNo>;

/// A round, and the live spans in its segments.
struct Plan {
    round: Round,
    spans: Vec<Listed>,
}

/// What a round has achieved.
struct Outcome {
    /// Whether the round has taken any segment out of the log.
    has_released: bool,
    copied: Copied,
}

impl Core {
    /// Carries out rounds until the goal is reached, or no round is worth it. A segment that cannot be
    /// read stays, and its error is returned at the end.
    pub(super) fn purge_in_rounds(
        self: &Arc<Self>,
        purges: &mut Purges,
        archive: Option<&dyn Archive>,
        goal: Goal,
    ) -> Result<(), Error> {
        // Later segments are left to the next purge, so that busy writers cannot keep this one going.
        let mut candidates: SegmentSet = self.state().segments.extents.keys().copied().collect();
        let mut first_read_error = None;
        let mut is_first_round = true;
        loop {
            let mut survey = self.survey(&mut purges.measurements);
            // After a read error, `needed_by` names the group that cannot be read.
            if first_read_error.is_none() {
                self.state().counted.needed_by = survey.needed_by();
            }
            let Some(plan) = self.plan_round(purges, &mut survey, &candidates, goal) else {
                return first_read_error.map_or(Ok(()), Err);
            };
            // A log that is being closed still gets one round, so that a compaction just before the
            // close frees its space.
            if !is_first_round {
                self.check_running()?;
            }
            is_first_round = false;
            if plan.round.segments.contains(&survey.active) {
                // It may get more entries until it has ended, so the round is planned again.
                self.end_segment(survey.active)?;
                continue;
            }
            let Outcome { has_released, copied } =
                self.run_round(purges, archive, &survey, &plan, goal)?;
            match copied {
                Copied::All => {}
                Copied::Unreadable(error) => first_read_error = first_read_error.or(Some(error)),
                // Another program has taken the room, but this round has made some for the next.
                Copied::Unwritten(error @ Error::Io(_)) if error.is_full() && has_released => {
                    self.update_room();
                    continue;
                }
                Copied::Unwritten(error) => return Err(error),
            }
            candidates.retain(|number| !plan.round.segments.contains(number));
            self.update_room();
        }
    }

    /// Removes those segments of a round that it can, even if some copies fail.
    fn run_round(
        self: &Arc<Self>,
        purges: &mut Purges,
        archive: Option<&dyn Archive>,
        survey: &Survey,
        plan: &Plan,
        goal: Goal,
    ) -> Result<Outcome, Error> {
        let (dead, live): (SegmentSet, SegmentSet) =
            plan.round.segments.iter().partition(|number| survey.is_dead(**number));
        let mut released = SegmentSet::new();
        let mut copied = Copied::All;
        // Dead segments go to the archive first. While it refuses them, copies would only fill the disk.
        let mut archived = self.archive_segments(archive, &dead, &mut released);
        if archived.is_ok() && !live.is_empty() {
            if survey.reserve_lacks_base() {
                self.update_room();
            }
            self.state().begin_round(plan.round.copied_bytes, self.files.free_bytes());
            copied = self.copy_forward(&plan.spans).unwrap_or_else(Copied::Unwritten);
            let survey = self.survey(&mut purges.measurements);
            let emptied = live.into_iter().filter(|number| survey.is_dead(*number)).collect();
            archived = self.archive_segments(archive, &emptied, &mut released);
        }
        // The survey relies on counters. As a safeguard, a segment stays if the index still points to it.
        for (needed, _) in Listed::by_segment(&self.list_spans(&released)) {
            released.remove(&needed);
        }
        let recorded = self.release_segments(purges, &released);
        self.state().space.end_round();
        let removed = self.remove_old_files(purges, goal);
        recorded.and(archived).and(removed)?;
        Ok(Outcome { has_released: !released.is_empty(), copied })
    }

    /// Chooses the best round. Before entries are copied, their size is
    /// measured, because the estimate may make a segment look emptier than it is.
    fn plan_round(
        self: &Arc<Self>,
        purges: &mut Purges,
        survey: &mut Survey,
        candidates: &SegmentSet,
        goal: Goal,
    ) -> Option<Plan> {
        loop {
            let round = survey.round(candidates, goal, self.state().space.bytes_of_waiters)?;
            let spans =
                if round.copied_bytes > 0 { self.list_spans(&round.segments) } else { Vec::new() };
            let mut has_new_measurement = false;
            for (number, spans) in Listed::by_segment(&spans) {
                if !survey.is_measured(number) && !spans.iter().all(Listed::is_whole) {
                    survey.record(&mut purges.measurements, number, self.measure(spans));
                    has_new_measurement = true;
                }
            }
            // A new measurement may change which round is best.
            if !has_new_measurement {
                return Some(Plan { round, spans });
            }
        }
    }

    /// Begins a new segment if `active` still is the active one. On a full disk no append would end it.
    fn end_segment(&self, active: SegmentNo) -> Result<(), Error> {
        self.between_batches(|state| {
            if state.tail.end.place.segment == active {
                state.tail.end_segment(&self.syncs);
            }
            // An empty batch at the new place makes the writer begin that segment. With this claim,
            // its header may use the whole reserve.
            state.accept_from_purge(Payload::default(), Claim::Base).map(drop)
        })
    }

    /// Hands `segments` to the archive, and adds each to `released` that the log may now remove.
    fn archive_segments(
        &self,
        archive: Option<&dyn Archive>,
        segments: &SegmentSet,
        released: &mut SegmentSet,
    ) -> Result<(), Error> {
        if segments.is_empty() {
            return Ok(());
        }
        let Some(archive) = archive else {
            released.extend(segments);
            return Ok(());
        };
        // Otherwise a power cut could lose the end of an archived segment, and the log would diverge
        // from its archive.
        self.sync_written()?;
        for number in segments.iter().copied() {
            let segment = match self.files.segment(number) {
                // The log does not need the file, so this is reported once, and later purges go on.
                Err(error) if error.source.kind() == ErrorKind::NotFound => {
                    released.insert(number);
                    return Err(missing_segment_fault(number)
                        .at(self.files.place(number, 0, 0))
                        .into());
                }
                opened => opened?,
            };
            // The segment may have been trimmed. After a power cut it must not be longer than its copy.
            self.syncs.sync_file(&segment).map_err(|error| self.notify_failure(error))?;
            let path = segment.path.as_ref();
            let file = segment.file.as_ref();
            archive.keep(&PurgedSegment { uid: self.uid, number, path, file })?;
            released.insert(number);
        }
        Ok(())
    }

    /// Takes segments that have no live entries out of the log.
    fn release_segments(&self, purges: &mut Purges, released: &SegmentSet) -> Result<(), Error> {
        if released.is_empty() {
            return Ok(());
        }
        let removed = self.state().segments.removed_with(released);
        let base = self.write_base(&removed).map_err(|error| self.base_failed(error))?;
        self.record_removal(&removed, base)?;
        self.files.record_purge(removed);
        purges.old_files.add(released);
        let mut state = self.state();
        state.cache.remove_segments(released);
        state.segments.release(released);
        Ok(())
    }

    /// Adds to the error of a full disk how much space would end it.
    fn base_failed(&self, error: Error) -> Error {
        if !error.is_full() {
            return error;
        }
        let bytes = self.state().needs().shares.for_base();
        let text = format!(
            "a purge must first rewrite all keys and snapshots: provide {bytes} bytes of free space, \
             or replace the largest value with a smaller one"
        );
        self.with_advice(error, text)
    }

    /// Makes the copies and the base durable, and then records in the anchor which segments are
    /// removed.
    fn record_removal(&self, removed: &Removed, base: FramePlace) -> Result<(), Error> {
        let mut state = self.state();
        self.check_open(&state)?;
        let now = state.clock.now();
        let last_op = state.progress.begin_sync(now);
        let newest = state.segments.active;
        drop(state);
        let recorded = self.syncs.sync(now).and_then(|()| {
            // Only the base lists the gaps, so the anchor must point to it if there are any.
            let base = if removed.gaps.is_empty() { None } else { Some(base) };
            self.syncs.update_anchor_with_base(base, |anchor| {
                anchor.oldest = removed.oldest;
                anchor.newest = anchor.newest.max(newest);
                anchor.sync_point = anchor.sync_point.max(self.syncs.durable());
            })
        });
        recorded.map_err(|error| self.notify_failure(error))?;
        let mut state = self.state();
        state.record_sync(last_op);
        self.notify(state, None);
        Ok(())
    }

    /// Removes the files of the segments that are no longer in the log.
    pub(super) fn remove_old_files(&self, purges: &mut Purges, goal: Goal) -> Result<(), Error> {
        let old_files = &mut purges.old_files;
        if old_files.waiting() == 0 {
            return Ok(());
        }
        self.check_open(&self.state())?;
        let own_bytes = if let Goal::Room(bytes) = goal { bytes } else { 0 };
        let wanted_bytes = own_bytes + self.state().space.bytes_of_waiters;
        let removed = old_files.remove_all(self.disk(), wanted_bytes);
        self.state().segments.old_files = old_files.waiting();
        removed
    }
}
