//! Says which rollback will work, for the line `rollback`.
//!
//! Since the conversion, the application may have supplied a layout, created groups and written keys, and the
//! user may have answered questions. So nothing is taken from the forecast of the conversion.
//!
//! The rollback's planner foresees what happens after a vote and a compaction. `trial` adds the other checks of
//! the job, for the log as it is now.

use std::collections::BTreeMap;
use std::sync::Arc;

use raftlog_model::remedy::{Loss, Procedure, Remedy};
use raftlog_model::{Code, Finding, Findings, GroupId, Severity};
use raftlog_store::codec::ValueCodec;
use raftlog_store::embedded::{
    Declarations, Forecast, Instructions, Marks, Obstacle, Onset, Question, Rollback,
    RollbackRoute, obstacle_to_adapter,
};
use raftlog_store::open::app_files::states_of;
use raftlog_store::open::interrupted_import::refuse_change;
use raftlog_store::redb::RedbStore;
use raftlog_store::redb::described::own_records::state_with_own_records;
use raftlog_store::redb::other_tables::{StateFile, StateKeys};
use raftlog_store::{Format, Input, LogSource, SinkOptions, Store, StoreError};
use raftlog_vfs::Fs;

use crate::migrate::resolve::resolve_options;
use crate::migrate::rollback::{self, trial};
use crate::migrate::{RealTargets, Request, Source, layout_file};

/// The forecast for the `chosen` group of a redb log, or for all its groups.
pub(super) fn before_conversion(
    fs: &dyn Fs,
    store: &dyn Store,
    chosen: Option<&GroupId>,
    declarations: Declarations,
) -> Result<Forecast, StoreError> {
    let mut groups = BTreeMap::new();
    for group in store.groups()? {
        if chosen.is_none_or(|chosen| *chosen == group) {
            let state = store.state(&group)?;
            groups.insert(group, state);
        }
    }
    Forecast::of(fs, store, groups, declarations)
}

/// The warning for a conversion on whose result the adapter will not start.
pub(in crate::migrate) fn warning_about_start(obstacles: &[Obstacle]) -> Option<Finding> {
    let obstacle = obstacles.iter().find(|it| it.route == RollbackRoute::ImportAndExport)?;
    Some(Finding::note(Code::UNDECODABLE, obstacle.to_string()).as_severity(Severity::Warning))
}

/// Whether the conversion of the redb log `store` has the [`warning_about_start`].
pub(crate) fn is_refused_by_adapter(store: &dyn Store) -> bool {
    states_of(store).iter().any(|(_, state)| obstacle_to_adapter(state).is_some())
}

/// Like [`before_conversion`], with the refusals that the planner does not know.
pub(super) fn of_conversion(
    targets: &RealTargets<'_>,
    source: Source<'_>,
    chosen: Option<&GroupId>,
    declarations: Declarations,
) -> Result<Forecast, StoreError> {
    // The file of a split fits its log, and does not exist yet.
    let may_be_tried = chosen.is_none() && !declarations.is_split;
    let mut forecast = before_conversion(targets.fs.as_ref(), source.store, chosen, declarations)?;
    if may_be_tried && !is_stopped_now(&forecast.obstacles) {
        let refusal = trial::after_conversion(targets, source, &forecast);
        forecast.obstacles.extend(refusal);
    }
    Ok(forecast)
}

/// Whether a trial would only repeat one of the planner's `obstacles`.
fn is_stopped_now(obstacles: &[Obstacle]) -> bool {
    let stops = |obstacle: &Obstacle| {
        obstacle.onset == Onset::Running && obstacle.route > RollbackRoute::Migrate
    };
    obstacles.iter().any(stops)
}

/// The rollback without flags, once a FastLog has recorded the answers in `request`.
fn rollback_with_answers(request: &Request) -> Request {
    let mut rollback = Request::to(Format::Redb);
    rollback.redb.layout.clone_from(&request.redb.layout);
    rollback.redb_keys.clone_from(&request.redb_keys);
    rollback.rolls_back_by_export = request.rolls_back_by_export;
    rollback
}

/// What the planner foresees for the rollback of a FastLog with the answers in `request`.
pub(crate) fn planned_obstacles(
    fs: &dyn Fs,
    opened: Input<'_>,
    request: &Request,
) -> Option<Vec<Obstacle>> {
    let forecast = |rollback: &Rollback<'_>, groups: &[GroupId]| rollback.forecast(groups);
    of_fastlog(fs, opened, &rollback_with_answers(request), forecast)
}

/// What the rollback of a FastLog will meet with the answers in `request`, or that of a redb log after its
/// conversion. `None` if raftlog cannot tell, or if the log is not an application's.
pub fn rollback_obstacles(
    targets: &RealTargets<'_>,
    opened: Input<'_>,
    request: &Request,
) -> Option<Vec<Obstacle>> {
    let store = opened.store;
    match store.format() {
        Format::FastLog => {
            let mut obstacles = planned_obstacles(targets.fs.as_ref(), opened, request)?;
            if !is_stopped_now(&obstacles) {
                obstacles.extend(trial::in_node(targets, opened, &rollback_with_answers(request)));
            }
            Some(obstacles)
        }
        // A conversion reads such rows by a layout.
        Format::Redb if store.profile().schema == ValueCodec::JsonObject.as_str() => None,
        Format::Redb if !store.unread().needs_layout() => {
            let has_state_keys = states_of(store).iter().any(|(_, it)| StateKeys::of(it).is_some());
            let declarations = Declarations {
                is_split: has_state_keys || !store.other_contents().is_empty(),
                ..rollback::declarations(request)
            };
            Some(of_conversion(targets, Source::of(opened), None, declarations).ok()?.obstacles)
        }
        _ => None,
    }
}

/// Whether the `opened` FastLog can be rolled back without a further answer. `None` for any other log, and for a
/// FastLog that is not an application's.
pub(crate) fn is_rollback_ready(targets: &RealTargets<'_>, opened: Input<'_>) -> Option<bool> {
    if opened.store.format() != Format::FastLog {
        return None;
    }
    let obstacles = rollback_obstacles(targets, opened, &Request::to(Format::Redb))?;
    let is_importing = refuse_change(targets.fs.as_ref(), opened).is_err();
    Some(!is_importing && !obstacles.iter().any(Obstacle::needs_answer))
}

/// The questions that remain about the rollback of the `opened` log, once the user has confirmed the guesses in
/// its `printed` layout.
pub fn questions_about_layout(
    targets: &RealTargets<'_>,
    opened: Input<'_>,
    printed: &str,
    request: &Request,
) -> Vec<Question> {
    let store = opened.store;
    let is_read_otherwise = !rollback::is_read_by_layout(store) || store.unread().needs_layout();
    let obstacles = if store.format() == Format::Redb && is_read_otherwise {
        obstacles_with_layout(targets, opened, printed)
    } else {
        rollback_obstacles(targets, opened, request)
    };
    let mut obstacles = obstacles.unwrap_or_default();
    obstacles.retain(|obstacle| obstacle.route == RollbackRoute::Layout);
    obstacles.iter().filter_map(Obstacle::open_question).collect()
}

/// The forecast for a redb log if it is converted with the `printed` layout. The files of several groups are
/// alike, so the first one stands for all.
fn obstacles_with_layout(
    targets: &RealTargets<'_>,
    opened: Input<'_>,
    printed: &str,
) -> Option<Vec<Obstacle>> {
    let path = &opened.store.files().first()?.path;
    let layout = layout_file::parse(printed.as_bytes()).ok()?.with_confirmed_guesses();
    let mut request = Request::to(Format::Redb);
    request.redb = layout.as_schema(&path.to_string_lossy());
    let store = RedbStore::open(targets.fs.as_ref(), path, &request.redb, None).ok()?;
    rollback_obstacles(targets, Input { store: &store, ..opened }, &request)
}

/// A note for each unknown row about which the rollback of a FastLog will ask. An earlier release has converted
/// such a log without that question, so its operator may see nothing but `verify`.
pub(crate) fn notes_about_unknown_rows(fs: &dyn Fs, opened: Input<'_>) -> Findings {
    /// The groups of a store have the same rows, and `verify` must stay quick.
    const GROUPS_MAX: usize = 4;
    let forecast = |rollback: &Rollback<'_>, groups: &[GroupId]| {
        rollback.forecast(groups.get(..GROUPS_MAX).unwrap_or(groups))
    };
    let obstacles =
        of_fastlog(fs, opened, &Request::to(Format::Redb), forecast).unwrap_or_default();
    let note = |Obstacle { cause, remedy, .. }| {
        let found = format!("a later rollback to redb needs more information: {cause}");
        let step = format!(
            "Save the following flags with `migrate DIR --in-place`, which does not \
            convert the log again: {remedy}"
        );
        Finding::note(Code::IMPOSSIBLE_STATE, found)
            .as_severity(Severity::Info)
            .with_remedy(Remedy::from(Procedure::sentence("answer-question", Loss::Nothing, &step)))
    };
    obstacles.into_iter().filter(|obstacle| obstacle.is_unknown_row).map(note).collect()
}

/// Calls `forecast` with the rollback that `request` asks for, and with its groups.
fn of_fastlog(
    fs: &dyn Fs,
    opened: Input<'_>,
    request: &Request,
    forecast: impl FnOnce(&Rollback<'_>, &[GroupId]) -> Result<Vec<Obstacle>, StoreError>,
) -> Option<Vec<Obstacle>> {
    let store = opened.store;
    // Such a rollback has no planner, so its trial makes all checks.
    if state_with_own_records(store).is_some() {
        return Some(Vec::new());
    }
    let is_of_application = |group: &GroupId| {
        let state = store.state(group).unwrap_or_default();
        Marks::of(&state).is_some() || layout_file::text_in(&state).is_some()
    };
    if store.format() != Format::FastLog || !store.groups().ok()?.iter().any(is_of_application) {
        return None;
    }
    let mut instructions = match rollback::instructions_in_node(fs, request, opened) {
        Ok(instructions) => instructions,
        Err(StoreError::Refused { what, next_step, .. }) => {
            return Some(vec![Obstacle::new(RollbackRoute::Layout, what, &next_step)]);
        }
        // The check of the log reports damage and I/O errors.
        Err(_) => return None,
    };
    instructions.file = merged_file(fs, opened).map(Arc::new);
    let rollback = Rollback::new(store, &SinkOptions::default()).following(instructions);
    forecast(&rollback, &rollback.groups().ok()?).ok()
}

/// The groups for which the rollback of a FastLog would now warn of a snapshot that it leaves out.
pub fn groups_with_unproven_snapshot(fs: &dyn Fs, opened: Input<'_>) -> Option<Vec<GroupId>> {
    if opened.store.format() != Format::FastLog {
        return None;
    }
    let request = Request::to(Format::Redb);
    let instructions = Instructions {
        file: merged_file(fs, opened).map(Arc::new),
        ..rollback::instructions_in_node(fs, &request, opened).ok()?
    };
    let options = resolve_options(&request, opened, &instructions).ok()?;
    rollback::view(Source::of(opened), &options, &instructions)?.unproven_snapshots().ok()
}

/// The file from which a rollback will take the other tables, if it can be read.
fn merged_file(fs: &dyn Fs, opened: Input<'_>) -> Option<StateFile> {
    let files = opened.app_files(fs)?;
    let path = match files.state.as_ref().filter(|state| state.is_split) {
        Some(state) => state.existing(fs)?,
        None => rollback::node::needed_import(fs, &files)?,
    };
    StateFile::peek(fs, path).ok()
}
