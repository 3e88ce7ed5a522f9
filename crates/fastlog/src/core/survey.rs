//! Decides how far a purge goes: which segments it removes, and how many in each round.

use std::collections::BTreeMap;
use std::convert::Infallible;

use super::Core;
use crate::disk::{Disk, copy_bytes};
use crate::format::{GroupNo, SegmentNo};

/// Entries are copied if that frees this many times their size. So copies add at most a seventh to
/// what is written, and old segments take at most this many times the size of their live entries.
const COPY_GAIN: u64 = 8;
/// The same when the log is larger than the space that is left.
const COPY_GAIN_SHORT_OF_SPACE: u64 = 2;
/// A base is written if it frees this many times its size.
const BASE_GAIN: u64 = 2;
/// A purge is urgent when it can free this many times the room that is left. The later it begins,
/// the more it frees for its copies. But the writers need room while it runs.
const URGENT_GAIN: u64 = 3;
/// Even an urgent purge copies at most this many bytes for each that it frees. A disk that needs more
/// is full: it would do little else but copy.
const COST_MAX: u64 = 32;

#[derive(Clone, Copy, Debug, Default)]
struct Segment {
    bytes: u64,
    live_bytes: u64,
    /// The lowest group that has live entries here.
    needed_by: Option<GroupNo>,
}

impl Segment {
    fn copy_bytes(&self) -> u64 {
        copy_bytes(self.live_bytes.min(self.bytes))
    }
}

/// What the segments of a log hold, and what it would cost to remove them.
pub(super) struct Survey {
    segments: BTreeMap<SegmentNo, Segment>,
    active: SegmentNo,
    disk: Disk,
}

/// The removal of all segments before one.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Plan {
    /// The oldest segment that stays.
    pub(super) kept: SegmentNo,
    pub(super) copied_bytes: u64,
    removed_bytes: u64,
    /// Each round copies, writes a base and removes segments.
    rounds: u64,
}

impl Core {
    /// The disk as it is now.
    pub(super) fn disk(&self) -> Disk {
        let free = self.files.measure_free_bytes();
        self.state().disk(free)
    }

    pub(super) fn survey(&self) -> Survey {
        let (disk, state) = (self.disk(), self.state());
        let segment = |bytes: u64| Segment { bytes, ..Segment::default() };
        let segments = state.segments.iter().map(|(number, bytes)| (*number, segment(*bytes)));
        let mut survey =
            Survey { segments: segments.collect(), active: state.active_segment, disk };
        drop(state);
        // Writers go on meanwhile, but they add no entries to full segments.
        let Ok(()) = self.each_group(|number, group| {
            if let Some(bounds) = group.bounds {
                group.entries.live_bytes(bounds.first(), |segment, bytes| {
                    if let Some(segment) = survey.segments.get_mut(&segment) {
                        segment.live_bytes += bytes;
                        segment.needed_by.get_or_insert(number);
                    }
                });
            }
            Ok::<(), Infallible>(())
        });
        survey
    }
}

impl Survey {
    /// The group that needs the oldest full segment with live entries. On a tight disk the active
    /// segment counts too.
    pub(super) fn needed_by(&self) -> Option<GroupNo> {
        let end = if self.disk.is_tight() { self.active.next() } else { self.active };
        self.segments.range(..end).find_map(|(_, segment)| segment.needed_by)
    }

    /// The best purge, if any is worth it, when `wanted_bytes` are about to be appended. An urgent
    /// one may include the active segment.
    pub(super) fn plan(&self, wanted_bytes: u64) -> Option<Plan> {
        let plans = self.possible_plans();
        self.urgent_plan(&plans, wanted_bytes).or_else(|| self.cheap_plan(&plans))
    }

    /// The next round on the way to `kept`; `None` if not even one segment can be copied.
    pub(super) fn round(&self, kept: SegmentNo) -> Option<Plan> {
        self.possible_plans().into_iter().rfind(|plan| plan.rounds == 1 && plan.kept <= kept)
    }

    /// Whether a segment before `kept` may have got entries that this survey has not seen.
    pub(super) fn was_growing(&self, kept: SegmentNo) -> bool {
        kept > self.active
    }

    /// The segment, at most `kept`, before which no entry is live; `None` if that is the oldest.
    pub(super) fn end_of_dead(&self, kept: SegmentNo) -> Option<SegmentNo> {
        let full = self.segments.range(..kept.min(self.active));
        full.take_while(|(_, segment)| segment.live_bytes == 0).last().map(|(last, _)| last.next())
    }

    /// One plan for each segment that rounds can reach before they run out of room.
    fn possible_plans(&self) -> Vec<Plan> {
        let mut plans = Vec::new();
        let (mut plan, mut before_round) = (Plan { rounds: 1, ..Plan::default() }, Plan::default());
        let (mut room, headroom) = (self.disk.for_copies(), self.disk.headroom());
        for (number, segment) in &self.segments {
            // A round leaves half of the room to the writers, if it can.
            let round_bytes_max = (room / 2).max(headroom).min(room);
            let round_bytes = plan.copied_bytes - before_round.copied_bytes + segment.copy_bytes();
            if segment.live_bytes > 0 && round_bytes > round_bytes_max && !plans.is_empty() {
                room = self.room_after(&plan);
                before_round = plan;
                plan.rounds += 1;
            }
            if segment.copy_bytes() > room {
                break;
            }
            plan.kept = number.next();
            plan.copied_bytes += segment.copy_bytes();
            plan.removed_bytes += segment.bytes;
            plans.push(plan);
        }
        plans
    }

    fn written_bytes(&self, plan: &Plan) -> u64 {
        plan.copied_bytes + plan.rounds * self.disk.needs.base_bytes
    }

    fn freed_bytes(&self, plan: &Plan) -> u64 {
        plan.removed_bytes.saturating_sub(self.written_bytes(plan))
    }

    fn room_after(&self, plan: &Plan) -> u64 {
        let room = self.disk.for_copies().saturating_add(plan.removed_bytes);
        room.saturating_sub(self.written_bytes(plan))
    }

    /// By how much a plan removes more than it must to be worth its copies and its bases.
    fn merit(&self, plan: &Plan, copy_gain: u64) -> i128 {
        let bases = BASE_GAIN * plan.rounds * self.disk.needs.base_bytes;
        i128::from(plan.removed_bytes) - i128::from(copy_gain * plan.copied_bytes + bases)
    }

    fn cheap_plan(&self, plans: &[Plan]) -> Option<Plan> {
        let is_short = self.disk.for_copies() < self.disk.needs.log_bytes;
        let copy_gain = if is_short { COPY_GAIN_SHORT_OF_SPACE } else { COPY_GAIN };
        // The entries in the newest full segment will probably be compacted soon.
        let newest = self.segments.range(..self.active).next_back();
        let young = newest.filter(|(_, segment)| segment.live_bytes > 0 && !is_short);
        let limit = young.map_or(self.active, |(number, _)| *number);
        let allowed = plans.iter().copied().filter(|plan| plan.kept <= limit);
        let best = allowed.max_by_key(|plan| self.merit(plan, copy_gain));
        best.filter(|plan| self.merit(plan, copy_gain) >= 0)
    }

    /// If the room is running out, the cheapest plan that frees a good part of what can be freed.
    fn urgent_plan(&self, plans: &[Plan], wanted_bytes: u64) -> Option<Plan> {
        let is_worth_it = |plan: &Plan| {
            let ends_active = plan.kept > self.active;
            // A new segment takes space too.
            let least = if ends_active {
                self.disk.segment_bytes.min(self.disk.needs.shares.margin) / 4
            } else {
                0
            };
            self.freed_bytes(plan) > least.max(self.written_bytes(plan) / COST_MAX)
        };
        let worth_it = || plans.iter().copied().filter(is_worth_it);
        let most = worth_it().map(|plan| self.freed_bytes(&plan)).max()?;
        // A segment from a time with more space may need more room than appends leave.
        let reached = self.segments.values().take(plans.len());
        let largest_copy = reached.map(Segment::copy_bytes).max()?;
        let room = self.disk.for_appends().min(self.disk.for_copies().saturating_sub(largest_copy));
        let lacking = self.disk.lacking_for(wanted_bytes);
        if lacking == 0 && room >= most / URGENT_GAIN {
            return None;
        }
        let goal = (lacking + most / URGENT_GAIN).min(most);
        let enough = worth_it().filter(|plan| self.freed_bytes(plan) >= goal);
        enough.max_by_key(|plan| self.merit(plan, COPY_GAIN_SHORT_OF_SPACE))
    }
}
