//! Checks the entries that `repair` saves against the rules of Raft, as `verify` does. This finds
//! losses that no checksum reveals, such as an intact file that lacks the end of the log.

use raftlog_model::rules::{Checker, PurgeMark, Surroundings};
use raftlog_model::{Code, Entry, Finding, Findings, GroupId, IndexRange, LogIndex, LogState};
use raftlog_store::Format;
use raftlog_store::open::{SinkOptions, memberships, profile, purge_mark, terms_may_fall};
use raftlog_store::redb::described::own_records::cannot_read_vote;
use raftlog_store::redb::places_of_vote;
use raftlog_store::salvage::{Salvaged, StateOrigin};
use raftlog_store::snapshots::Proven;

use crate::repair::outcome::state_word;
use crate::repair::ranges::between;
use crate::repair::{GroupRepair, HOLES_MAX, Job, Repair};

/// The saved state of a group. Snapshots next to the source belong to the unnamed group, which is
/// the only group of a single-log store. For that group, the newest snapshot is added to the state.
pub(super) fn state_with_snapshot(
    mut state: LogState,
    group: &GroupId,
    snapshots: &Proven,
) -> LogState {
    if *group == GroupId::Unnamed {
        snapshots.record_newest_in(&mut state);
    }
    state
}

/// Checks one group: `add` every entry in order, then `finish`.
pub(super) struct RuleCheck<'s> {
    state: &'s LogState,
    checker: Checker<'s>,
    found: Findings,
    last: Option<LogIndex>,
    /// The indexes between the saved entries. At most [`HOLES_MAX`] ranges.
    gaps: Vec<IndexRange>,
}

impl<'s> RuleCheck<'s> {
    /// `state` is the result of [`state_with_snapshot`].
    pub(super) fn new(
        job: &Job<'_>,
        group: &GroupId,
        state: &'s LogState,
        snapshots: &Proven,
        options: &SinkOptions,
    ) -> RuleCheck<'s> {
        let profile = profile(job.salvage.format(), options);
        let (usual_min, entry_bytes_max) = profile
            .map_or((0, u64::MAX), |profile| (profile.index_usual_min, profile.entry_bytes_max));
        let purge_mark = match profile.map(|profile| purge_mark(state, profile)) {
            // In a damaged file, a late beginning without a mark is more likely a loss.
            Some(PurgeMark::NeededOrDerived) => PurgeMark::Needed,
            mark => mark.unwrap_or(PurgeMark::Nothing),
        };
        let surroundings = Surroundings {
            snapshots_in_view: snapshots.in_view && *group == GroupId::Unnamed,
            terms_may_fall: terms_may_fall(state),
            purge_mark,
            is_gapless: job.salvage.format().is_gapless(),
            ..Surroundings::of(state, LogIndex(usual_min), entry_bytes_max)
        };
        let dialect = profile.map(|profile| memberships(state, profile).dialect);
        let checker = Checker::new(group, state, surroundings)
            .for_dialect(dialect.unwrap_or_default())
            .with_snapshot_before_term(job.salvage.format() == Format::FastLog)
            .with_places_of_vote(places_of_vote(state, || job.salvage.other_contents()))
            .with_unread_term(cannot_read_vote(state));
        RuleCheck { state, checker, found: Findings::default(), last: None, gaps: Vec::new() }
    }

    pub(super) fn add(&mut self, entry: &Entry) {
        self.checker.check_entry(&entry.head(None), &mut self.found);
        let previous = self.last.replace(entry.index);
        if previous.is_some() && self.gaps.len() < HOLES_MAX {
            self.gaps.extend(between(previous, Some(entry.index)));
        }
    }

    /// Adds the errors of the group to `repair`, except errors that only repeat a known loss.
    /// `position` is the index of the group in `repair.groups`. Returns the range of committed or
    /// applied entries after the last saved one. These entries are certainly lost, so `repair`
    /// lists them as a hole.
    pub(super) fn finish(
        self,
        salvaged: &Salvaged,
        position: usize,
        repair: &mut Repair,
    ) -> Option<IndexRange> {
        let RuleCheck { state: known, checker, mut found, gaps, .. } = self;
        checker.finish(&mut found);
        // `odd` holds the faults of data that is readable but inconsistent, and is copied
        // unchanged.
        found.extend(salvaged.odd.iter().cloned());
        let group = repair.groups.get(position)?;
        let lost = lost_at_end(known, &found, group, salvaged);
        let overlooked = overlooked(known, &found, group, salvaged, gaps);
        repair.covered_by_snapshot &= overlooked.is_empty();
        for hole in overlooked.into_iter().chain(lost) {
            repair.add_hole(position, hole);
        }
        let group = repair.groups.get_mut(position)?;
        let has_holes = group.holes_total > 0 || group.open_begin;
        let last_hole = group.holes.last().map(|hole| hole.last());
        let misses_end = group.open_end || lost.is_some() || last_hole > group.last_index;
        // Whether term and vote come from the newest database commit, as far as raftlog can tell.
        let is_state_newest = salvaged.state < StateOrigin::CommitBefore;
        let mut state = salvaged.state;
        // Without an entry nothing shows the encoding, so a vote or a commit index may go unread.
        if group.entries == 0 && misses_end && known.hard.term.is_none() {
            state = state.max(StateOrigin::Unproven);
        }
        for fault in found.by_place().into_iter().cloned().map(Finding::without_remedy) {
            // Whether the error only repeats a loss that `repair` already contains.
            let is_known_loss = match fault.code {
                // Entries are missing between others, or after the snapshot.
                Code::HOLE | Code::GAP_AFTER_SNAPSHOT => has_holes,
                // The commit index or the state machine is ahead of the log.
                Code::COMMIT_BEYOND_LOG | Code::STATE_MISMATCH => misses_end,
                // The current term is too low or missing.
                Code::LOW_TERM | Code::MISSING_TERM => !is_state_newest,
                _ => false,
            };
            if is_known_loss || !fault.is_error() {
                continue;
            }
            match fault.code {
                Code::COMMIT_BEYOND_LOG | Code::STATE_MISMATCH => group.open_end = true,
                // The source itself recorded two states that disagree. Nothing is lost.
                Code::LOW_TERM if salvaged.odd.contains(&fault) => {}
                Code::LOW_TERM => state = state.max(StateOrigin::CommitBefore),
                Code::MISSING_TERM => state = StateOrigin::Lost,
                // The term could not be read.
                Code::IMPOSSIBLE_STATE if known.hard.term.is_none() => state = StateOrigin::Lost,
                _ => {}
            }
            repair.broken_rules += 1;
            repair.broken.push(fault);
        }
        state_word(state).clone_into(&mut group.state);
        repair.open_end |= group.open_end;
        repair.worsen_state(state);
        lost
    }
}

/// The entries before the last saved one that a damaged log must have had, and that its salvage does
/// not list. `gaps` are those between the saved entries.
fn overlooked(
    state: &LogState,
    found: &Findings,
    group: &GroupRepair,
    salvaged: &Salvaged,
    gaps: Vec<IndexRange>,
) -> Vec<IndexRange> {
    let covered = state.covered_id().map(|id| id.index).unwrap_or_default();
    let begins_late = found.iter().any(|fault| {
        fault.is_error()
            && fault.code == Code::GAP_AFTER_SNAPSHOT
            && fault.index == group.first_index
    });
    // An older state may lack the record of a purge.
    let has_lost_begin =
        salvaged.open_begin && begins_late && salvaged.state == StateOrigin::Newest;
    let begin = if has_lost_begin { between(Some(covered), group.first_index) } else { None };
    let is_listed = |gap: &IndexRange| {
        let next = salvaged.missing.partition_point(|hole| hole.last() < gap.first());
        salvaged.missing.get(next).is_some_and(|hole| hole.first() <= gap.last())
    };
    // Without damage, the program itself has left the gap, which is reported as a broken rule.
    let gaps = gaps.into_iter().filter(|gap| salvaged.dropped_total > 0 && gap.last() > covered);
    begin.into_iter().chain(gaps).filter(|gap| !is_listed(gap)).collect()
}

/// The entries after the last saved one that were committed or applied. These entries must have
/// existed, so they are lost. Returns `None` if there are no such entries.
fn lost_at_end(
    state: &LogState,
    found: &Findings,
    group: &GroupRepair,
    salvaged: &Salvaged,
) -> Option<IndexRange> {
    // R118: the state machine applied more than the log holds.
    let applied =
        found.iter().filter(|fault| fault.is_error() && fault.code == Code::STATE_MISMATCH);
    let reached = applied.filter_map(|fault| fault.index).max().max(state.hard.commit)?;
    let covered = state.covered_id().map(|id| id.index);
    let last_hole = salvaged.missing.last().map(|hole| hole.last());
    let last = group.last_index.max(covered).max(last_hole).unwrap_or_default();
    IndexRange::new(last.next()?, reached)
}
