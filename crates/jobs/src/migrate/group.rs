//! Plans the migration of one Raft group: which entries and state are written, and what is lost.
//!
//! A hole is a range of indexes that are missing between entries. If the target cannot hold holes,
//! only the entries after the last hole are written.

use std::collections::BTreeMap;

use raftlog_model::{
    Code, EntryRef, GroupId, HeadRun, IndexRange, LogId, LogIndex, LogState, Severity, SnapshotNote,
};
use raftlog_store::embedded::{
    GroupLayout, Marks, Record, RustLibrary, USE_IMPORT_FROM, is_interpreted,
};
use raftlog_store::{Batches, Profile, SpaceEstimator, Store, StoreError};

use crate::migrate::append_times::AppendTimeCounts;
use crate::migrate::fit::Fit;
use crate::migrate::{GroupPlan, LossName, Options};

/// A group of the source. Add all entries in order, then call [`Group::finish`]. After that the
/// fields and methods describe what is written and what is lost.
pub(super) struct Group {
    pub(super) id: GroupId,
    /// The group's name in the target: unnamed if the target holds only one log.
    pub(super) written_as: GroupId,
    /// Which parts of the group the target can hold.
    pub(super) fit: Fit,
    /// What the source records about the group besides its entries.
    state: LogState,
    target: &'static Profile,
    /// Estimates the disk space that the group needs in the target.
    space: SpaceEstimator,
    /// Lowest index that may be written.
    index_min: u64,
    written: WrittenEntries,
    /// The last hole, if the target cannot hold holes.
    last_hole: Option<IndexRange>,
    pub(super) time_counts: AppendTimeCounts,
    /// How many values of each kind are lost.
    pub(super) losses: BTreeMap<LossName, u64>,
    /// Why the target cannot hold the group, even if all losses are accepted.
    pub(super) unfit_reason: Option<String>,
}

/// The entries that are written to the target.
#[derive(Default)]
struct WrittenEntries {
    first: Option<LogIndex>,
    last: Option<LogIndex>,
    entries: u64,
    payload_bytes: u64,
    /// Space that the entries need in the target.
    target_bytes: u64,
}

impl Group {
    pub(super) fn new(
        id: GroupId,
        state: LogState,
        source: &Profile,
        (target, space): (&'static Profile, SpaceEstimator),
        options: &Options,
    ) -> Group {
        let fit = Fit::new(target, &state, options.time_form);
        let mut losses = BTreeMap::new();
        fit.state_losses(&state, |name, count| *losses.entry(name).or_default() += count);
        // If the source's format records no terms, the terms that its entries report are
        // meaningless. A target that records terms needs the real ones, so the term of every entry
        // counts as lost.
        let lacks_terms = !source.holds.terms && target.holds.terms;
        if lacks_terms && let Some(bounds) = state.bounds {
            losses.insert(LossName::Term, bounds.count());
        }
        let loses_name = id.name().is_some() && !target.holds.many_groups;
        if loses_name {
            losses.insert(LossName::Groups, 1);
        }
        // The target's format may be able to store indexes (from `index_min`) that are lower than
        // any that its own program writes (from `index_usual_min`). That program would treat such
        // low indexes as damage. So they are allowed in only two cases: the target keeps the
        // source's encoding, or the usual first index of the source's program is at least that of
        // the target's program.
        let may_use_lowest = fit.keeps_encoding || source.index_usual_min >= target.index_usual_min;
        Group {
            written_as: if loses_name { GroupId::Unnamed } else { id.clone() },
            id,
            fit,
            state,
            target,
            space,
            index_min: if may_use_lowest { target.index_min } else { target.index_usual_min },
            written: WrittenEntries::default(),
            last_hole: None,
            time_counts: AppendTimeCounts::default(),
            losses,
            unfit_reason: None,
        }
    }

    /// First and last index in the source.
    pub(super) fn bounds(&self) -> Option<IndexRange> {
        self.state.bounds
    }

    /// Whether the losses and the space can be counted only entry by entry, and not from runs.
    pub(super) fn needs_each_entry(&self) -> bool {
        !self.fit.holds_every_entry()
            || self.target.holds.time_form_matters
            || !self.space_grows_with_length()
    }

    /// Adds the next entry with its contents.
    pub(super) fn add_entry(&mut self, entry: &EntryRef<'_>) {
        let losses = &mut self.losses;
        self.fit.entry_losses(entry, |name| *losses.entry(name).or_default() += 1);
        if self.target.holds.time_form_matters {
            self.time_counts.add(entry.appended_at, self.fit.time_form);
        }
        self.add_run(&HeadRun::single(&entry.head()));
    }

    /// Adds the next entries, which have the same term and kind. Returns false, and adds nothing,
    /// if they have to be added one by one.
    pub(super) fn add_run(&mut self, run: &HeadRun) -> bool {
        // The length of the longest entry is not known. It is at most the longest payload plus all
        // of the run's non-payload bytes.
        let other_bytes = run.encoded_bytes.saturating_sub(run.payload_bytes);
        let longest_bytes = run.payload_bytes_max.saturating_add(other_bytes);
        if run.range.count() > 1 && longest_bytes > self.target.entry_bytes_max {
            return false;
        }
        self.restart_after_hole(run.range.first());
        self.count_run(run);
        self.check_limits(run.range.first(), longest_bytes);
        true
    }

    /// If a hole precedes the entry `first` and the target cannot hold holes, leaves out all entries
    /// that were added so far.
    fn restart_after_hole(&mut self, first: LogIndex) {
        if self.target.holds.holes {
            return;
        }
        let Some(hole) = self.written.last.and_then(|last| hole_between(last, first)) else {
            return;
        };
        let dropped = std::mem::take(&mut self.written);
        *self.losses.entry(LossName::Hole).or_default() += dropped.entries;
        // Any earlier reason concerned an entry before the hole, which is now dropped.
        self.unfit_reason = None;
        self.last_hole = Some(hole);
    }

    /// Adds the entries of `run` to the totals.
    fn count_run(&mut self, run: &HeadRun) {
        let count = run.range.count();
        let mut target_bytes = self.space.entry_bytes(run.encoded_bytes);
        if count > 1 {
            // `entry_bytes` includes the overhead of one entry only, so add that of the others.
            let overhead_bytes = self.space.entry_bytes(0).saturating_mul(count - 1);
            target_bytes = target_bytes.saturating_add(overhead_bytes);
        }
        let written = &mut self.written;
        written.first.get_or_insert(run.range.first());
        written.last = Some(run.range.last());
        written.entries += count;
        written.payload_bytes = written.payload_bytes.saturating_add(run.payload_bytes);
        written.target_bytes = written.target_bytes.saturating_add(target_bytes);
        if !self.fit.keeps_kind(run.kind, run.kind_code) {
            *self.losses.entry(LossName::EntryKind).or_default() += count;
        }
    }

    /// Marks the group as unfit if an index is too low for the target, or an entry too long.
    fn check_limits(&mut self, first: LogIndex, longest_bytes: u64) {
        let index_min = self.index_min;
        let bytes_max = self.target.entry_bytes_max;
        if first.0 < index_min {
            let format = self.target.format;
            self.unfit_reason.get_or_insert_with(|| {
                format!(
                    "a target in {format} begins at index {index_min}, but the source has entry \
                     {first}; fastlog can hold all entries: --to fastlog"
                )
            });
        } else if longest_bytes > bytes_max {
            self.unfit_reason.get_or_insert_with(|| {
                format!(
                    "entry {first} has {longest_bytes} bytes; the target allows at most {bytes_max}"
                )
            });
        }
    }

    /// Whether each extra byte of an entry takes exactly one byte in the target, so that the space
    /// for a run follows from its total length. This is false for paged files, which grow in steps.
    fn space_grows_with_length(&self) -> bool {
        const SAMPLE_BYTES: u64 = 1_000;
        self.space.entry_bytes(SAMPLE_BYTES) == self.space.entry_bytes(0) + SAMPLE_BYTES
    }

    /// Ends the group after its last entry. `snapshot` is the newest snapshot, in the log or next
    /// to it.
    pub(super) fn finish(&mut self, snapshot: Option<&SnapshotNote>) {
        self.check_compaction_mark(snapshot);
        if let Some(hole) = self.last_hole
            && !covers(snapshot, hole)
        {
            self.unfit_reason.get_or_insert_with(|| not_covered(hole));
        }
    }

    /// Whether the group has a hole and cannot be written.
    pub(super) fn is_refused_with_hole(&self) -> bool {
        self.last_hole.is_some() && self.unfit_reason.is_some()
    }

    /// Refuses an application's log that lacks entries which only a record of the application could
    /// cover. The application's own code must import such a log.
    ///
    /// `errors` are the codes of the source's errors. If one of them reports lost entries, the advice
    /// of that finding applies instead.
    pub(super) fn refuse_opaque_start(
        &mut self,
        mut errors: impl Iterator<Item = Code>,
        options: &Options,
    ) {
        let has_lost_entries =
            errors.any(|code| [Code::HOLE, Code::COMMIT_BEYOND_LOG].contains(&code));
        if self.target.holds.holes || has_lost_entries || !is_interpreted(&self.state) {
            return;
        }
        let covered = self.state.covered_id().map(|id| id.index);
        let end = self.written.last.max(covered).unwrap_or_default();
        let library = Marks::of(&self.state).and_then(|marks| marks.library());
        // Another library may have its whole purge mark in a record that is copied as bytes.
        let keeps_snapshot = GroupLayout::of(&self.state)
            .is_some_and(|layout| layout.has_opaque(&self.state, Record::Snapshot));
        let is_raft_rs_without_snapshot = library == Some(RustLibrary::RaftRs) && !keeps_snapshot;
        let must_reach_commit = is_raft_rs_without_snapshot || self.written.last.is_some();
        let checks_commit = must_reach_commit && !options.accept.contains(&Code::COMMIT_BEYOND_LOG);
        let missing = match (self.state.hard.commit, self.last_hole) {
            (Some(commit), _) if checks_commit && commit > end => Some(commit),
            (_, Some(hole)) if self.unfit_reason.is_some() && covered < Some(hole.last()) => {
                Some(hole.last())
            }
            _ => None,
        };
        if let Some(index) = missing {
            self.unfit_reason = Some(format!(
                "the log lacks entry {index}, and only the application knows whether its snapshot \
                 replaces that entry: {USE_IMPORT_FROM}"
            ));
        }
    }

    /// Checks the compaction mark, which identifies the last compacted entry. If the target cannot
    /// hold holes, either the first entry must directly follow the mark or a snapshot must cover
    /// the gap. If that snapshot is only next to the log, and not recorded in the log itself, the
    /// mark counts as lost.
    fn check_compaction_mark(&mut self, snapshot: Option<&SnapshotNote>) {
        if self.target.holds.holes {
            return;
        }
        let state = self.fit.reduced_state(&self.state);
        let Some(mark) = state.compacted else { return };
        let Some(first) = state.bounds.map(IndexRange::first) else { return };
        if mark.index >= first {
            self.unfit_reason.get_or_insert_with(|| {
                let mut reason =
                    format!("the log was compacted up to {}, but begins at {first}", mark.index);
                if Marks::of(&self.state).is_some_and(|marks| marks.library().is_some()) {
                    reason += &format!(
                        ". If the application marks entries as purged and deletes them only later, \
                         {USE_IMPORT_FROM}; that call and `import_redb` skip the purged entries"
                    );
                }
                reason
            });
            return;
        }
        let Some(hole) = hole_between(mark.index, first) else { return };
        if !covers(snapshot, hole) {
            self.unfit_reason.get_or_insert_with(|| not_covered(hole));
        } else if state.snapshot_id().is_none_or(|snapshot| snapshot.index < hole.last()) {
            *self.losses.entry(LossName::SnapshotMarker).or_default() += 1;
        }
    }

    /// The state to write. If the target cannot hold holes and there is a gap between the
    /// compaction mark and the first written entry, the mark must change. It moves to the end of
    /// the snapshot, or is dropped if the snapshot does not end right before that entry.
    pub(super) fn written_state(&self) -> LogState {
        let mut state = self.fit.reduced_state(&self.state);
        let before_first = self.written.first.and_then(LogIndex::previous);
        let precedes_hole = |mark: &LogId| before_first.is_some_and(|before| mark.index < before);
        if !self.target.holds.holes && state.compacted.as_ref().is_some_and(precedes_hole) {
            state.compacted = state.snapshot_id().filter(|id| Some(id.index) == before_first);
        }
        state
    }

    /// The indexes that are copied: from the first written entry to the end of the log.
    fn range(&self) -> IndexRange {
        let first = self.written.first.unwrap_or_default();
        IndexRange::new(first, IndexRange::ALL.last()).unwrap_or(IndexRange::ALL)
    }

    /// The entries in `range` that are copied, as the target can hold them. An
    /// incomplete last write is neither an entry nor an error, and the plan has reported it.
    pub(super) fn batches<'s>(
        &self,
        source: &'s dyn Store,
        range: IndexRange,
    ) -> Result<Batches<'s>, StoreError> {
        let mut fill =
            source.batches(&self.id, self.range().intersection(range).unwrap_or(range))?;
        let fit = self.fit;
        Ok(Box::new(move |batch| {
            let is_last = fill(batch);
            batch.retain_errors(|error| !is_torn_write(error));
            fit.reduce(batch);
            is_last
        }))
    }

    /// Upper bound on the space that the group needs in the target.
    pub(super) fn target_bytes(&self) -> u64 {
        self.written.target_bytes.saturating_add(self.space.group_bytes(&self.state))
    }

    pub(super) fn plan(&self) -> GroupPlan {
        GroupPlan {
            group: self.id.clone(),
            first_index: self.written.first,
            last_index: self.written.last,
            entries: self.written.entries,
            payload_bytes: self.written.payload_bytes,
            state_keys: self.fit.reduced_state(&self.state).stable.len() as u64,
        }
    }
}

fn is_torn_write(error: &StoreError) -> bool {
    let StoreError::Fault(fault) = error else { return false };
    fault.code == Code::TORN_WRITE && fault.severity < Severity::Error
}

/// The indexes after `before` and below `after`, if there are any.
fn hole_between(before: LogIndex, after: LogIndex) -> Option<IndexRange> {
    IndexRange::new(before.next()?, after.previous()?)
}

/// Whether the snapshot covers all of `hole`.
fn covers(snapshot: Option<&SnapshotNote>, hole: IndexRange) -> bool {
    snapshot.is_some_and(|snapshot| snapshot.index >= hole.last())
}

/// The error message for a hole that no snapshot covers.
fn not_covered(hole: IndexRange) -> String {
    let missing = if hole.first() == hole.last() {
        format!("index {} is missing", hole.first())
    } else {
        format!("indexes {} to {} are missing", hole.first(), hole.last())
    };
    format!("{missing} from the log and its snapshots, and the target cannot hold holes")
}
