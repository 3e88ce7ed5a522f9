//! Says which rollback will work, for the line `rollback`.
//!
//! The conversion records a forecast for each group. Since then, the application may have supplied a
//! layout, created groups and written keys, so the rollback of a FastLog is also planned as it would be now.

use std::sync::Arc;

use crate::migrate::resolve::resolve_options;
use crate::migrate::{Request, Source, rollback};
use crate::model::{Code, Finding, GroupId, IndexRange, LogIndex, LogState, Severity, Term};
use crate::store::codec::ValueCodec;
use crate::store::embedded::{
    Forecast, GroupLayout, Instructions, Rollback, RollbackGap, RollbackRoute,
};
use crate::store::redb::described::{Obstacle, RecordedLayout, obstacles};
use crate::store::redb::other_tables::{LogView, StateFile, Whereabouts, whereabouts};
use crate::store::{Format, Input, LogSource, SinkOptions, Store, StoreError};
use crate::vfs::Fs;

/// The forecast for the `chosen` group of a redb log, or for all its groups.
pub(super) fn before_conversion(
    fs: &dyn Fs,
    store: &dyn Store,
    chosen: Option<&GroupId>,
) -> Result<Forecast, StoreError> {
    let mut groups = Vec::new();
    for group in store.groups()? {
        if chosen.is_none_or(|chosen| *chosen == group) {
            let state = store.state(&group)?;
            groups.push((group, state));
        }
    }
    Forecast::of(fs, store, &groups)
}

/// The warning for a conversion on whose result the adapter will not start.
pub(in crate::migrate) fn warning_about_start(gaps: &[RollbackGap]) -> Option<Finding> {
    let gap = gaps.iter().find(|gap| gap.route == RollbackRoute::ImportAndExport)?;
    Some(Finding::note(Code::UNDECODABLE, gap.to_string()).as_severity(Severity::Warning))
}

/// Whether the conversion of the redb log `store` has the [`warning_about_start`].
pub(crate) fn is_refused_by_adapter(fs: &dyn Fs, store: &dyn Store) -> bool {
    // The copy reports a log that cannot be read.
    before_conversion(fs, store, None)
        .is_ok_and(|forecast| warning_about_start(&forecast.gaps()).is_some())
}

/// What the rollback of a FastLog will lack, or that of a redb log after its conversion. `None` if
/// raftlog cannot tell, or if the log is not an application's.
pub fn rollback_gaps(fs: &dyn Fs, opened: Input<'_>) -> Option<Vec<RollbackGap>> {
    match opened.store.format() {
        Format::FastLog => gaps_of_fastlog(fs, opened),
        Format::Redb if !opened.store.unread().needs_layout() => {
            Some(before_conversion(fs, opened.store, None).ok()?.gaps())
        }
        _ => None,
    }
}

fn gaps_of_fastlog(fs: &dyn Fs, opened: Input<'_>) -> Option<Vec<RollbackGap>> {
    let store = opened.store;
    let request = Request::to(Format::Redb);
    let mut instructions = match rollback::instructions_in_node(fs, &request, opened) {
        Ok(instructions) => instructions,
        Err(error) => return Some(vec![gap_of(error, RollbackRoute::Layout)?]),
    };
    instructions.file = state_file(fs, opened).map(Arc::new);
    let own = Rollback::new(store, &SinkOptions::default());
    let mut recorded = None;
    let mut trial = Trial {
        opened,
        request: &request,
        instructions: &instructions,
        route: RollbackRoute::Layout,
        is_split: false,
    };
    let mut has_unforeseen_group = false;
    for group in store.groups().ok()? {
        let state = own.completed_state(&group).ok()?;
        if let Some(gaps) = RollbackGap::all_of(&state, instructions.layout.clone()) {
            recorded.get_or_insert_with(Vec::new).extend(gaps);
        }
        if GroupLayout::of(&state)
            .is_some_and(|layout| matches!(layout.codec(), ValueCodec::Protobuf(_)))
        {
            trial.route = RollbackRoute::Export;
        }
        trial.is_split |= whereabouts(&state) == Some(Whereabouts::SplitOff);
        has_unforeseen_group |= trial.is_unforeseen(&state);
    }
    let mut gaps = RollbackGap::distinct(recorded?);
    if gaps.iter().any(|gap| gap.route > RollbackRoute::Migrate) {
        return Some(gaps);
    }
    let mut found = trial.first_gap(store);
    if found.is_none() && has_unforeseen_group {
        found = trial.first_later_gap().ok()?;
    }
    gaps.extend(found);
    Some(gaps)
}

/// The groups for which the rollback of a FastLog would now warn of a snapshot that it leaves out.
pub fn groups_with_unproven_snapshot(fs: &dyn Fs, opened: Input<'_>) -> Option<Vec<GroupId>> {
    if opened.store.format() != Format::FastLog {
        return None;
    }
    let request = Request::to(Format::Redb);
    let mut instructions = rollback::instructions_in_node(fs, &request, opened).ok()?;
    let imported_store = || StateFile::peek(fs, &opened.app_files(fs)?.base?).ok();
    instructions.file = state_file(fs, opened).or_else(imported_store).map(Arc::new);
    let options = resolve_options(&request, opened, &instructions).ok()?;
    rollback::view(Source::of(opened), &options, &instructions)?.unproven_snapshots().ok()
}

/// The file that a split has given to the state machine, if it can be read.
fn state_file(fs: &dyn Fs, opened: Input<'_>) -> Option<StateFile> {
    let state = opened.app_files(fs)?.state.filter(|state| state.is_split)?;
    StateFile::peek(fs, state.existing(fs)?).ok()
}

/// `None` for damage and I/O errors, which the check of the log reports.
fn gap_of(error: StoreError, route: RollbackRoute) -> Option<RollbackGap> {
    match error {
        StoreError::Refused { what, next_step, .. }
        | StoreError::Unsupported { what, next_step, .. } => {
            Some(RollbackGap::new(route, what, &next_step))
        }
        _ => None,
    }
}

/// Plans `migrate --to redb` without any flag.
struct Trial<'t> {
    opened: Input<'t>,
    request: &'t Request,
    instructions: &'t Instructions,
    /// What helps if the planner refuses.
    route: RollbackRoute,
    /// Whether some records are in the file of the state machine.
    is_split: bool,
}

impl Trial<'_> {
    /// Whether no conversion has tried the future of this group with the layout that the rollback will use.
    /// An adapter writes records at each vote, so its future cannot be derived from the present state.
    fn is_unforeseen(&self, state: &LogState) -> bool {
        let has_other_layout =
            self.instructions.layout.is_some() || RecordedLayout::of(state).is_none();
        has_other_layout && GroupLayout::of(state).is_none()
    }

    /// The first refusal of the rollback of `store`.
    fn first_gap(&self, store: &dyn Store) -> Option<RollbackGap> {
        self.plan(store).unwrap_or_else(|error| gap_of(error, self.route))
    }

    /// The first refusal after a vote, or after a compaction.
    fn first_later_gap(&self) -> Result<Option<RollbackGap>, StoreError> {
        let store = self.opened.store;
        let voted = LogView::new(store, |_, state| {
            if self.is_unforeseen(&state) { after_vote(state) } else { state }
        })?;
        if let Some(gap) = self.first_gap(&voted) {
            return Ok(Some(gap));
        }
        let compacted = LogView::new(store, |group, state| {
            if self.is_unforeseen(&state) { after_compaction(store, group, state) } else { state }
        })?;
        Ok(self.first_gap(&compacted).map(RollbackGap::after_purge))
    }

    fn plan(&self, store: &dyn Store) -> Result<Option<RollbackGap>, StoreError> {
        let options =
            resolve_options(self.request, Input { store, ..self.opened }, self.instructions)?;
        if self.is_split && self.instructions.file.is_none() {
            return Ok(None);
        }
        let as_redb = Rollback::new(store, &options.sink).following(self.instructions.clone());
        for group in as_redb.groups()? {
            let state = as_redb.state(&group)?;
            if let Some(gap) = obstacles(&state).into_iter().find_map(gap_of_obstacle) {
                return Ok(Some(gap));
            }
            if let Some(bounds) = state.bounds {
                as_redb.entries(&group, IndexRange::single(bounds.last()))?.next().transpose()?;
            }
        }
        Ok(None)
    }
}

fn gap_of_obstacle(obstacle: Obstacle) -> Option<RollbackGap> {
    // The application advances its snapshot itself before it compacts.
    if matches!(obstacle, Obstacle::OldSnapshot(_)) {
        return None;
    }
    let loss = crate::migrate::unread::loss_of(obstacle);
    let advice = format!(
        "pass a layout that has such a record to --redb-layout, or add --allow-loss {} to the rollback",
        loss.kind
    );
    Some(RollbackGap::new(RollbackRoute::Layout, loss.reason, &advice))
}

/// `state` after a vote for the same node in the next term.
fn after_vote(mut state: LogState) -> LogState {
    let term = Some(Term(state.hard.term.unwrap_or_default().0.saturating_add(1)));
    state.hard.term = term;
    if let Some(vote) = &mut state.hard.vote {
        vote.term = term;
    }
    state
}

/// `state` after a compaction of all entries but the last.
fn after_compaction(store: &dyn Store, group: &GroupId, state: LogState) -> LogState {
    let Some(last) = state.bounds.map(IndexRange::last) else { return state };
    let id_at = |index: LogIndex| {
        let located = store.entries(group, IndexRange::single(index)).ok()?.next()?.ok()?;
        Some(located.entry.id())
    };
    let Some(mark) = last.previous().and_then(id_at) else { return state };
    LogState { bounds: Some(IndexRange::single(last)), compacted: Some(mark), ..state }
}
