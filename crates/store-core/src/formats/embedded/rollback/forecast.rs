//! Finds the obstacles that a rollback will meet, by planning it for the states that the node will have.

use std::collections::BTreeSet;

use crate::api::{LogSource, StoreError};
use crate::codec::ValueCodec;
use crate::formats::embedded::raft_rs::USE_IMPORT_FROM;
use crate::formats::embedded::rollback::future::for_raft_rs;
use crate::formats::embedded::rollback::plan::GroupLog;
use crate::formats::embedded::rollback::{Obstacle, Omission, Onset, Rollback, RollbackRoute};
use crate::formats::embedded::{GroupLayout, Marks, Record, RustLibrary, is_new_group};
use crate::formats::redb::described::RecordedLayout;
use crate::formats::redb::note::RedbNote;
use raftlog_model::{GroupId, IndexRange, LogState};

/// The groups of a store are alike. Beyond so many, only a group with other records gets a forecast.
const SIMILAR_GROUPS_MAX: usize = 32;

/// Obstacles without repetitions. Most groups of a log have the same ones.
#[derive(Default)]
struct Found(Vec<Obstacle>);

impl Found {
    fn add(&mut self, obstacles: Vec<Obstacle>, onset: Onset) {
        for obstacle in obstacles {
            if self.0.iter().all(|known| known.cause != obstacle.cause) {
                self.0.push(Obstacle { onset, ..obstacle });
            }
        }
    }
}

impl Rollback<'_> {
    /// What the rollback of these `groups` meets now, and what it will meet after a vote, in a term without a
    /// vote, and after a compaction.
    ///
    /// # Errors
    /// If the log cannot be read.
    #[doc(hidden)]
    pub fn forecast(&self, groups: &[GroupId]) -> Result<Vec<Obstacle>, StoreError> {
        let mut states = Vec::new();
        for group in groups {
            let state = self.store.state(group)?;
            if let Some(obstacle) = obstacle_to_adapter(&state) {
                return Ok(vec![obstacle]);
            }
            states.push((group, state));
        }
        let is_declared = |state: &LogState| RedbNote::read(&state.note).rolls_back_by_export;
        if self.instructions.rolls_back_by_export
            || states.iter().any(|(_, state)| is_declared(state))
        {
            return Ok(vec![Obstacle::declared_export()]);
        }
        if let Some(obstacle) = groups.iter().find_map(|group| self.unknown_tables(group)) {
            return Ok(vec![obstacle]);
        }

        let mut found = Found::default();
        for group in groups {
            found.add(or_refusal(self.present_obstacles_of(group))?, Onset::Running);
        }
        let compacts_without_snapshot = states.iter().any(|(_, state)| lacks_snapshot(state));
        let mut shapes = BTreeSet::new();
        for (position, (group, state)) in states.into_iter().enumerate() {
            let has_new_shape = shapes.insert(Shape::of(group, &state));
            if has_new_shape || position < SIMILAR_GROUPS_MAX {
                let takes_snapshots = !compacts_without_snapshot || state.snapshot.is_some();
                self.add_later_obstacles(group, takes_snapshots, &mut found)?;
            }
        }
        Ok(found.0)
    }

    fn present_obstacles_of(&self, group: &GroupId) -> Result<Vec<Obstacle>, StoreError> {
        let plan = self.plan(group)?;
        if let Some(bounds) = plan.state.bounds {
            for index in [bounds.first(), bounds.last()] {
                self.entries(group, IndexRange::single(index))?.next().transpose()?;
            }
        }
        Ok(plan.obstacles.iter().cloned().map(without_indexes).collect())
    }

    fn add_later_obstacles(
        &self,
        group: &GroupId,
        takes_snapshots: bool,
        found: &mut Found,
    ) -> Result<(), StoreError> {
        let future = self.future_of(group)?;
        found.add(self.obstacles_of(future.after_vote())?, Onset::Running);
        if let Some(log) = future.without_vote() {
            found.add(self.obstacles_of(log)?, Onset::TermWithoutVote);
        }
        let mut after_compaction = self.obstacles_of(future.after_compaction())?;
        if takes_snapshots && let Some(log) = future.after_snapshot() {
            let after_snapshot = self.obstacles_of(log)?;
            // A store that has a place for its snapshot usually compacts no further than that.
            if after_snapshot.iter().all(|obstacle| obstacle.record != Some(Record::Snapshot)) {
                after_compaction = after_compaction.into_iter().map(as_condition).collect();
            }
            let is_refused = after_snapshot.iter().any(|it| it.route == RollbackRoute::Export);
            found.add(after_snapshot, Onset::Compaction);
            if is_refused {
                return Ok(());
            }
        }
        found.add(after_compaction, Onset::Compaction);
        if let Some(log) = future.after_compaction_of_term() {
            // No answer helps here, and the next compaction usually ends within a term again.
            let conditions = self.obstacles_of(log)?.into_iter().map(as_condition).collect();
            found.add(conditions, Onset::CompactionOfTerm);
        }
        Ok(())
    }

    fn obstacles_of(&self, log: GroupLog<'_>) -> Result<Vec<Obstacle>, StoreError> {
        let obstacles = or_refusal(self.plan_of(log).map(|plan| plan.obstacles))?;
        Ok(obstacles.into_iter().map(without_indexes).collect())
    }
}

/// What decides the obstacles of a group, apart from its values.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Shape {
    keys: Vec<Vec<u8>>,
    is_new: bool,
    is_empty: bool,
    is_purged: bool,
    has_voted: bool,
}

impl Shape {
    fn of(group: &GroupId, state: &LogState) -> Shape {
        Shape {
            keys: state.stable.keys().cloned().collect(),
            is_new: is_new_group(group, state),
            is_empty: state.bounds.is_none(),
            is_purged: is_purged(state),
            has_voted: state.hard.vote.is_some(),
        }
    }
}

/// Turns a refusal into the only obstacle.
fn or_refusal(planned: Result<Vec<Obstacle>, StoreError>) -> Result<Vec<Obstacle>, StoreError> {
    match planned {
        Err(StoreError::Refused { what, next_step, .. }) => {
            Ok(vec![Obstacle::question(what, &next_step)])
        }
        planned => planned,
    }
}

/// An application advances its snapshot before it compacts, so the indexes of one moment say nothing.
fn without_indexes(obstacle: Obstacle) -> Obstacle {
    if obstacle.omission != Some(Omission::Snapshot) || obstacle.route != RollbackRoute::Migrate {
        return obstacle;
    }
    let cause = "the file does not record the last purged entry, so a rollback needs the application's \
        snapshot to cover every purged entry";
    Obstacle { cause: cause.to_owned(), ..obstacle }
}

/// For an obstacle that the usual life of a node avoids.
fn as_condition(obstacle: Obstacle) -> Obstacle {
    Obstacle { route: RollbackRoute::Migrate, ..obstacle }
}

fn is_purged(state: &LogState) -> bool {
    state.compacted.is_some() || state.bounds.is_some_and(|bounds| bounds.first().0 > 1)
}

/// Whether a group has been compacted, and has no record of a snapshot.
fn lacks_snapshot(state: &LogState) -> bool {
    let state = &for_raft_rs(state).unwrap_or_else(|| state.clone());
    let has_record =
        GroupLayout::of(state).is_some_and(|it| it.whole_record(state, Record::Snapshot).is_some());
    is_purged(state) && state.snapshot.is_none() && !has_record
}

/// Why the adapter of a group's library will not start on a converted log that it has not opened yet.
#[doc(hidden)]
pub fn obstacle_to_adapter(state: &LogState) -> Option<Obstacle> {
    let marks = Marks::of(state).filter(|marks| !marks.is_of_adapter())?;
    let cause = match marks.library()? {
        RustLibrary::RaftRs => obstacle_to_raft_rs(state)?,
        RustLibrary::Openraft => obstacle_to_openraft(state)?,
    };
    Some(Obstacle::new(RollbackRoute::ImportAndExport, cause, USE_IMPORT_FROM))
}

fn obstacle_to_raft_rs(state: &LogState) -> Option<String> {
    let opened = for_raft_rs(state).unwrap_or_else(|| state.clone());
    let layout = GroupLayout::of(&opened).filter(GroupLayout::is_protobuf)?;
    if state.bounds.is_some() && RecordedLayout::of(state).is_some_and(|it| it.has_own_rows()) {
        return Some("the entries are not in protobuf".to_owned());
    }
    layout.obstacle_to_raft_rs(&opened)
}

fn obstacle_to_openraft(state: &LogState) -> Option<String> {
    let first = state.bounds?.first();
    let opened = RecordedLayout::for_adapter(state, ValueCodec::Raw);
    let opened = opened.as_ref().unwrap_or(state);
    let layout = GroupLayout::of(opened)?;
    // The application may name one of the other keys as its mark.
    let may_have_mark = opened
        .stable
        .keys()
        .any(|key| !matches!(layout.record_of(key), Some(Record::Vote | Record::Committed)));
    if first.0 <= 1 || state.compacted.is_some() || may_have_mark {
        return None;
    }
    Some(format!("the log begins at {first}, and has no record of the last purged entry"))
}
