//! Finds the state machine that the rollback of a log with own records needs, or says what is lost.
//!
//! A conversion with `--other-tables-to` records that file, and so does each start of the application. If
//! neither has, the node's redb files are examined all the same, because the application may have made a
//! wrong declaration. That can only refuse a rollback.

use std::path::{Path, PathBuf};

use super::plan_rollback;
use crate::migrate::loss::ExplainedLoss;
use crate::migrate::state_machine::why_missing;
use crate::migrate::{LossName, Request, Source};
use crate::model::{GroupId, LogState};
use crate::store::Input;
use crate::store::embedded::{Instructions, Obstacle, Onset, RollbackRoute, StoreKind};
use crate::store::open::app_files::{AppFiles, has_no_rows, kind_of_store, why_outdated};
use crate::store::redb::described::LogLayout;
use crate::store::redb::described::own_records::{OwnRollback, state_with_own_records};
use crate::store::redb::other_tables::{
    StateFile, Whereabouts, applied, was_split_empty, whereabouts,
};
use crate::store::target::CHANGES_FOLDER;
use crate::store::target::placeholder::Placeholder;
use crate::vfs::{Fs, parent_of};

/// A folder with more names holds snapshots or other data, and is not searched.
const NAMES_MAX: usize = 1000;

/// What is lost if the rollback takes the other tables from `file`.
pub(super) fn loss_with_file(
    fs: &dyn Fs,
    state: &LogState,
    path: &Path,
    file: &StateFile,
) -> Option<ExplainedLoss> {
    let shown = path.display();
    if file.lacks_tables_split_from(state) {
        let reason = format!(
            "{shown} has none of the tables that were moved out of the log's file, so it is not the \
             state machine that the redb build expects"
        );
        return Some(ExplainedLoss::once(LossName::StateMachine, reason));
    }
    if depends_on_state_machine(state) && has_no_rows(fs, path) && !was_split_empty(state) {
        let reason = format!("{shown} has no rows, although the log is compacted");
        return Some(ExplainedLoss::once(LossName::StateMachine, reason));
    }
    let why = why_outdated(fs, path, &[(GroupId::Unnamed, state.clone())])?;
    Some(ExplainedLoss::once(LossName::StaleStateMachine, format!("{shown} {why}")))
}

/// What is lost if the rollback writes only the rows of the log.
pub(super) fn loss_without_file(
    fs: &dyn Fs,
    source: Source<'_>,
    state: &LogState,
    rollback: &OwnRollback<'_>,
) -> Option<ExplainedLoss> {
    let declared = declared_file(fs, source, state).filter(|_| rollback.is_unconfirmed());
    let reason = if let Some(file) = declared {
        why_declared_file_counts(fs, &file, state, rollback)?
    } else if has_moved_tables(state) {
        why_missing(state)?
    } else if let Some(file) = related_file(fs, source, rollback) {
        format!("{} has rows of a table that the redb build keeps with its log", file.display())
    } else if depends_on_state_machine(state) {
        why_absent(state, rollback)?
    } else {
        return None;
    };
    Some(ExplainedLoss::once(LossName::StateMachine, reason))
}

fn declared_file(fs: &dyn Fs, source: Source<'_>, state: &LogState) -> Option<PathBuf> {
    AppFiles::read(fs, state, source.path, parent_of(source.path)).state?.path
}

/// Why a node that has joined on FastLog cannot do without the `file` that it has declared.
fn why_declared_file_counts(
    fs: &dyn Fs,
    file: &Path,
    state: &LogState,
    rollback: &OwnRollback<'_>,
) -> Option<String> {
    let is_created = fs.metadata(file).is_ok();
    if !is_created && !depends_on_state_machine(state) {
        return None;
    }
    if !rollback.is_stranger(fs, file) {
        return why_missing(state);
    }
    Some(format!(
        "the application has declared {} for its other tables, but the layout lists none of its tables. If \
         the redb build has that file too, nothing is lost without it",
        file.display()
    ))
}

/// Whether a new node has declared a `file` that the layout does not show to belong into the log's file.
pub(in crate::migrate) fn is_unconfirmed_state(
    fs: &dyn Fs,
    request: &Request,
    opened: Input<'_>,
    file: &Path,
) -> bool {
    let rollback = rollback_without_file(request, opened);
    rollback.is_some_and(|rollback| rollback.is_unconfirmed() && rollback.is_stranger(fs, file))
}

fn rollback_without_file<'s>(request: &Request, opened: Input<'s>) -> Option<OwnRollback<'s>> {
    let instructions =
        Instructions { layout: LogLayout::given_in(&request.redb), ..Instructions::default() };
    plan_rollback(Source::of(opened), &instructions, None).ok()?
}

/// Whether the conversion has split off some tables, or has left them behind.
fn has_moved_tables(state: &LogState) -> bool {
    whereabouts(state).is_some_and(|it| it != Whereabouts::NoneExisted)
}

/// Whether the application could not rebuild its state machine from the log.
fn depends_on_state_machine(state: &LogState) -> bool {
    let has_committed = state.hard.commit.is_some_and(|index| index.0 > 0);
    let is_compacted = match state.bounds {
        Some(bounds) => bounds.first().0 > 1,
        None => has_committed || state.compacted.is_some() || state.snapshot_id().is_some(),
    };
    is_compacted || applied(state).is_some()
}

/// A conversion has seen all tables, so only a node that has joined on FastLog can lack one.
fn why_absent(state: &LogState, rollback: &OwnRollback<'_>) -> Option<String> {
    let table = rollback.absent_table().filter(|_| whereabouts(state).is_none())?;
    Some(format!(
        "the layout lists {table:?} under `other_tables`, but this log has no row of any such table, so \
         the application may keep them in a file that it has not declared. If they are empty, list them under \
         `empty_tables`"
    ))
}

/// The only refusal that a compaction can cause: a new node then needs a state machine that is neither in
/// its keys nor beside its log.
pub(in crate::migrate) fn obstacle_after_compaction(
    fs: &dyn Fs,
    request: &Request,
    opened: Input<'_>,
) -> Option<Obstacle> {
    let state = state_with_own_records(opened.store).filter(|state| !has_moved_tables(state))?;
    let rollback = rollback_without_file(request, opened)?;
    let cause = why_absent(&state, &rollback)?;
    let is_judged_now = depends_on_state_machine(&state)
        || related_file(fs, Source::of(opened), &rollback).is_some();
    if is_judged_now {
        return None;
    }
    let remedy = "otherwise give that file to --other-tables-from at the rollback";
    let obstacle = Obstacle::new(RollbackRoute::Layout, cause, remedy);
    Some(Obstacle { onset: Onset::Compaction, ..obstacle })
}

/// A redb file that has rows for the rollback, in the log's directory or in a folder directly below.
fn related_file(fs: &dyn Fs, source: Source<'_>, rollback: &OwnRollback<'_>) -> Option<PathBuf> {
    if !rollback.has_other_tables() {
        return None;
    }
    let mut paths = Vec::new();
    for path in fs.list(parent_of(source.path)).unwrap_or_default() {
        match fs.list(&path) {
            Err(_) => paths.push(path),
            Ok(inside) if inside.len() > NAMES_MAX || path.ends_with(CHANGES_FOLDER) => {}
            // A folder with a placeholder is another node.
            Ok(_) if !Placeholder::all_in(fs, &path).is_empty() => {}
            Ok(inside) => paths.extend(inside),
        }
    }
    paths.retain(|path| kind_of_store(fs, path) == Some(StoreKind::Redb));
    paths.into_iter().find(|path| rollback.may_need(fs, path))
}
