//! Says which rollback will work, for the line `rollback`.
//!
//! Since the conversion, the application may have supplied a layout, created groups and written keys, and the
//! user may have answered questions. So nothing is taken from the forecast of the conversion.

use std::collections::BTreeMap;
use std::sync::Arc;

use crate::migrate::resolve::resolve_options;
use crate::migrate::{Request, Source, layout_file, rollback};
use crate::model::remedy::{Loss, Procedure, Remedy};
use crate::model::{Code, Finding, Findings, GroupId, Severity};
use crate::store::codec::ValueCodec;
use crate::store::embedded::{
    Declarations, Forecast, Instructions, Marks, Obstacle, Rollback, RollbackRoute,
    obstacle_to_adapter,
};
use crate::store::open::app_files::states_of;
use crate::store::redb::other_tables::StateFile;
use crate::store::{Format, Input, LogSource, SinkOptions, Store, StoreError};
use crate::vfs::Fs;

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

/// What the rollback of a FastLog will meet, or that of a redb log after its conversion. `None` if
/// raftlog cannot tell, or if the log is not an application's.
pub fn rollback_obstacles(
    fs: &dyn Fs,
    opened: Input<'_>,
    request: &Request,
) -> Option<Vec<Obstacle>> {
    let store = opened.store;
    match store.format() {
        Format::FastLog => {
            let forecast = |rollback: &Rollback<'_>, groups: &[GroupId]| {
                rollback.forecast(groups, rollback.present_obstacles(groups)?)
            };
            of_fastlog(fs, opened, request, forecast)
        }
        // A conversion reads such rows by a layout.
        Format::Redb if store.profile().schema == ValueCodec::JsonObject.as_str() => None,
        Format::Redb if !store.unread().needs_layout() => {
            let declarations = Declarations {
                is_split: !store.other_contents().is_empty(),
                ..rollback::declarations(request)
            };
            Some(before_conversion(fs, store, None, declarations).ok()?.obstacles)
        }
        _ => None,
    }
}

/// A note for each unknown row about which the rollback of a FastLog will ask. An earlier release has converted
/// such a log without that question, so its operator may see nothing but `verify`.
pub(crate) fn notes_about_unknown_rows(fs: &dyn Fs, opened: Input<'_>) -> Findings {
    /// The groups of a store have the same rows, and `verify` must stay quick.
    const GROUPS_MAX: usize = 4;
    let forecast = |rollback: &Rollback<'_>, groups: &[GroupId]| {
        rollback.forecast(groups.get(..GROUPS_MAX).unwrap_or(groups), Vec::new())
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
