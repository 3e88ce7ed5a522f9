//! Chooses the segments that the next round of a purge removes, by what they cost and what they free.
//!
//! A segment is *dead* if it has no live entries. Removing any other costs a copy of those entries.

use std::collections::{BTreeMap, BTreeSet};

use crate::format::{GroupNo, SegmentNo};
use crate::running::core::Core;
use crate::running::segments::Extent;
use crate::write::disk::{Disk, copy_bytes};

/// While there is room, a segment is removed if that frees this many times the size of its live
/// entries. So copies add at most a seventh to what is written, and old segments take at most this
/// many times the size of their live entries.
const COPY_GAIN: u64 = 8;
/// A base is written if it frees this many times its size.
const BASE_GAIN: u64 = 2;
/// A purge is urgent when it can free this many times the room that is left. The later it begins,
/// the more it frees for its copies. But the writers need room while it runs.
const URGENT_GAIN: u64 = 3;
/// Even an urgent purge copies at most this many bytes for each that it frees. A disk that needs more
/// is full: it would do little else but copy.
const COST_MAX: u64 = 32;

#[derive(Clone, Copy, Debug)]
struct Segment {
    number: SegmentNo,
    bytes: u64,
    /// What the index says that the live entries take. It is 0 only if there are none, but it may be
    /// far too low for a record with entries of different sizes, of which some were removed.
    estimated_bytes: u64,
    /// What they take, if that was measured.
    measured_bytes: Option<u64>,
}

impl Segment {
    fn copy_bytes(&self) -> u64 {
        copy_bytes(self.measured_bytes.unwrap_or(self.estimated_bytes).min(self.bytes))
    }

    fn freed_bytes(&self) -> u64 {
        self.bytes.saturating_sub(self.copy_bytes())
    }

    fn is_cheap(&self) -> bool {
        COPY_GAIN * self.copy_bytes() <= self.bytes
    }

    fn is_worth_copying(&self) -> bool {
        COST_MAX * self.freed_bytes() >= self.copy_bytes()
    }

    /// The bytes that its removal frees for each byte that is read or written.
    fn gain(&self) -> f64 {
        self.freed_bytes() as f64 / (self.bytes + self.copy_bytes()).max(1) as f64
    }
}

/// The live bytes that were measured in some segments. Each figure holds as long as the estimate
/// beside it is unchanged, because every removed entry lowers the estimate.
#[derive(Default)]
pub(super) struct Measurements(BTreeMap<SegmentNo, Measurement>);

#[derive(Clone, Copy)]
struct Measurement {
    estimated_bytes: u64,
    measured_bytes: u64,
}

/// What the segments of a log hold, and what it would cost to remove them.
pub(super) struct Survey {
    segments: BTreeMap<SegmentNo, Segment>,
    pub(super) active: SegmentNo,
    disk: Disk,
    /// The size of the files that are prepared to become segments.
    spare_bytes: u64,
    /// How many bytes of copies the disk has room for.
    copy_room_bytes: u64,
    largest_group: Option<GroupNo>,
}

/// What a purge is for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Goal {
    /// Room for so many bytes, with few copies, because a writer waits.
    Room(u64),
    /// Everything that is worth its cost.
    Upkeep,
}

/// Segments that are removed together, with one base.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Round {
    pub(super) segments: BTreeSet<SegmentNo>,
    pub(super) copied_bytes: u64,
    removed_bytes: u64,
}

impl Core {
    /// The disk as it is now.
    pub(super) fn disk(&self) -> Disk {
        let free = self.files.measure_free_bytes();
        self.state().disk(free)
    }

    /// Takes stock of the segments. Forgets those of the `known` measurements that are outdated.
    pub(super) fn survey(&self, known: &mut Measurements) -> Survey {
        let spare_bytes = self.spares.bytes();
        let disk = self.disk();
        // A log that was opened above its size limit can only shrink by copying beyond it.
        let copy_room_bytes = self.files.room_beyond_limit().unwrap_or(0).max(disk.for_copies());
        let state = self.state();
        let mut segments = BTreeMap::new();
        for (&number, &Extent { bytes, .. }) in &state.segments.extents {
            let estimated_bytes = state.tables.live.in_segment(number);
            segments
                .insert(number, Segment { number, bytes, estimated_bytes, measured_bytes: None });
        }
        let active = state.segments.active;
        let largest_group = state.tables.live.largest_group();
        drop(state);
        known.0.retain(|number, known| match segments.get_mut(number) {
            Some(segment) if segment.estimated_bytes == known.estimated_bytes => {
                segment.measured_bytes = Some(known.measured_bytes);
                true
            }
            _ => false,
        });
        Survey { segments, active, disk, spare_bytes, copy_room_bytes, largest_group }
    }
}

impl Survey {
    /// The group with the most live bytes, if a full segment has live entries. On a tight disk the
    /// active segment counts too.
    pub(super) fn needed_by(&self) -> Option<GroupNo> {
        let end = if self.disk.is_tight() { self.active.next() } else { self.active };
        let is_needed = self.segments.range(..end).any(|(_, segment)| segment.estimated_bytes > 0);
        if is_needed { self.largest_group } else { None }
    }

    /// Whether a full segment has no live entries.
    pub(super) fn is_dead(&self, number: SegmentNo) -> bool {
        number < self.active
            && self.segments.get(&number).is_some_and(|segment| segment.estimated_bytes == 0)
    }

    /// Whether copies could take the room for the base, because the reserve does not hold it.
    pub(super) fn reserve_lacks_base(&self) -> bool {
        self.disk.reserve_bytes < self.disk.needs.shares.for_base()
    }

    pub(super) fn is_measured(&self, number: SegmentNo) -> bool {
        self.segments.get(&number).is_none_or(|segment| segment.measured_bytes.is_some())
    }

    /// Records what the live entries of a segment take, here and for later surveys.
    pub(super) fn record(&mut self, known: &mut Measurements, number: SegmentNo, bytes: u64) {
        if let Some(segment) = self.segments.get_mut(&number) {
            segment.measured_bytes = Some(bytes);
            let estimated_bytes = segment.estimated_bytes;
            known.0.insert(number, Measurement { estimated_bytes, measured_bytes: bytes });
        }
    }

    /// The best round among the `candidates`, if any is worth it. `bytes_of_waiters` is the room that
    /// other threads wait for. Only a round for a waiting writer may include the active segment.
    pub(super) fn round(
        &self,
        candidates: &BTreeSet<SegmentNo>,
        goal: Goal,
        bytes_of_waiters: u64,
    ) -> Option<Round> {
        let known = candidates.iter().filter_map(|number| self.segments.get(number));
        let segments: Vec<&Segment> = known.filter(|segment| segment.is_worth_copying()).collect();
        if let Goal::Room(bytes) = goal {
            return self.round_for_room(segments, bytes);
        }
        if bytes_of_waiters > 0
            && let Some(round) = self.round_for_room(segments.clone(), bytes_of_waiters)
        {
            return Some(round);
        }
        self.cheap_round(&segments).or_else(|| self.urgent_round(segments))
    }

    /// A round that ends the writer's wait. If the usual order has none, the emptiest segments end it
    /// soonest.
    fn round_for_room(&self, mut segments: Vec<&Segment>, wanted_bytes: u64) -> Option<Round> {
        let lacking_bytes = self.disk.lacking_for(wanted_bytes);
        if lacking_bytes == 0 {
            return None;
        }
        if let Some(round) = self.round_by_merit(segments.clone(), lacking_bytes)
            && self.freed_bytes(&round) >= lacking_bytes
        {
            return Some(round);
        }
        // Ending the active segment must free clearly more than the headers of a new one take.
        let least_bytes = self.disk.segment_bytes.min(self.disk.needs.shares.margin) / 4;
        segments
            .retain(|segment| segment.number < self.active || segment.freed_bytes() > least_bytes);
        segments.sort_by(|one, other| other.gain().total_cmp(&one.gain()));
        self.if_worth_it(self.fill(segments, lacking_bytes))
    }

    /// A round of the segments that free [`COPY_GAIN`] times their copies. It takes the oldest first, so
    /// that a log gets a gap only behind a segment that stays.
    fn cheap_round(&self, segments: &[&Segment]) -> Option<Round> {
        // The entries in the newest full segment will probably be compacted soon.
        let newest = self.segments.range(..self.active).next_back().map(|(number, _)| *number);
        let is_settled =
            |segment: &Segment| Some(segment.number) < newest || self.is_dead(segment.number);
        let cheap =
            segments.iter().copied().filter(|segment| segment.is_cheap() && is_settled(segment));
        let round = self.fill(cheap, u64::MAX);
        let cost = round.copied_bytes + BASE_GAIN * self.disk.needs.base_bytes;
        if !round.segments.is_empty() && round.removed_bytes >= cost { Some(round) } else { None }
    }

    /// A round if the room is running out: `room < what all segments would free / URGENT_GAIN`.
    fn urgent_round(&self, segments: Vec<&Segment>) -> Option<Round> {
        let full = || segments.iter().filter(|segment| segment.number < self.active);
        let freeable_bytes: u64 = full().map(|segment| segment.freed_bytes()).sum();
        // A segment from a time with more space may need more room than appends leave.
        let after_largest = full()
            .filter_map(|segment| self.copy_room_bytes.checked_sub(segment.copy_bytes()))
            .min()?;
        let room = self.disk.for_appends().min(after_largest).saturating_add(self.spare_bytes);
        let lacking_bytes = (freeable_bytes / URGENT_GAIN).saturating_sub(room);
        if lacking_bytes == 0 {
            return None;
        }
        self.round_by_merit(segments, lacking_bytes)
    }

    /// Weighs the gain of each full segment with its age, as the cleaner of a log-structured file
    /// system does. What is still live in an old segment will stay so, whereas a young segment gets
    /// cheaper by waiting. The weight is the root of the age: the age itself would pick old segments
    /// that are nearly full too early, and skewed workloads would write a sixth more.
    fn round_by_merit(&self, mut segments: Vec<&Segment>, enough_bytes: u64) -> Option<Round> {
        segments.retain(|segment| segment.number < self.active);
        let merit = |segment: &Segment| match segment.estimated_bytes {
            0 => f64::MAX,
            _ => segment.gain() * ((self.active.0 - segment.number.0) as f64).sqrt(),
        };
        segments.sort_by(|one, other| merit(other).total_cmp(&merit(one)));
        self.if_worth_it(self.fill(segments, enough_bytes))
    }

    /// Takes segments in their order, and skips those whose copies the disk has no room for.
    ///
    /// Until the round frees `enough_bytes`, it may copy [`Disk::round_bytes`]. After that, a round
    /// without copies begins none. A round with copies fills them up to a segment, so that the cold
    /// entries lie together and stay there. The first copy may exceed the limit.
    fn fill<'s>(
        &self,
        segments: impl IntoIterator<Item = &'s Segment>,
        enough_bytes: u64,
    ) -> Round {
        let mut round = Round::default();
        for segment in segments {
            let copied_bytes = round.copied_bytes + segment.copy_bytes();
            let copy_limit = if self.freed_bytes(&round) < enough_bytes {
                self.disk.round_bytes()
            } else if round.copied_bytes == 0 {
                0
            } else {
                self.disk.segment_bytes
            };
            let is_first_copy = round.copied_bytes == 0 && copy_limit > 0;
            let is_done = segment.copy_bytes() > 0 && copied_bytes > copy_limit && !is_first_copy;
            if is_done {
                break;
            }
            if copied_bytes <= self.copy_room_bytes {
                round.segments.insert(segment.number);
                round.copied_bytes = copied_bytes;
                round.removed_bytes += segment.bytes;
            }
        }
        round
    }

    fn written_bytes(&self, round: &Round) -> u64 {
        round.copied_bytes + self.disk.needs.base_bytes
    }

    fn freed_bytes(&self, round: &Round) -> u64 {
        round.removed_bytes.saturating_sub(self.written_bytes(round))
    }

    /// The round, unless it costs more than [`COST_MAX`] allows.
    fn if_worth_it(&self, round: Round) -> Option<Round> {
        let is_worth_it = self.freed_bytes(&round) > self.written_bytes(&round) / COST_MAX;
        if is_worth_it { Some(round) } else { None }
    }
}
