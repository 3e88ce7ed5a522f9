//! Finds the refusals of a rollback that its planner does not know, such as a missing state machine.
//!
//! A trial is the dry run of the real job, except that it reads only the records and each group's first and
//! last entry. A check that is added to the job is therefore forecast too.

use std::sync::Arc;

use raftlog_model::LogState;
use raftlog_model::event::Unobserved;
use raftlog_store::embedded::{Forecast, Obstacle, RollbackRoute};
use raftlog_store::target::Target;
use raftlog_store::{Format, Input, StoreError, with_suffix};

use crate::migrate::resolve::sink_options;
use crate::migrate::state_machine::record_whereabouts;
use crate::migrate::{
    Destined, Error, LossName, Options, RealTargets, Request, Source, Task, rollback,
};

/// Why the rollback that `request` asks for would be refused now, on the node of the `opened` FastLog.
pub(super) fn in_node(
    targets: &RealTargets<'_>,
    opened: Input<'_>,
    request: &Request,
) -> Option<Obstacle> {
    let old_log = opened.app_files(targets.fs.as_ref()).and_then(|files| files.old_log);
    let destined = old_log.map(|log| Destined { log, state: None });
    let request = Request { dry_run: true, is_forecast: true, destined, ..request.clone() };
    let target = target_beside(targets, Source::of(opened));
    let error = request.run_listing(opened, target, None, targets, &mut Unobserved).err()?;
    obstacle_of(error, "`rollback DIR --dry-run` lists the ways to continue")
}

/// Why the rollback would be refused right after all groups of the redb log `source` were converted without a
/// split.
pub(super) fn after_conversion(
    targets: &RealTargets<'_>,
    source: Source<'_>,
    forecast: &Forecast,
) -> Option<Obstacle> {
    let error = roll_back_converted(targets, source, forecast).err()?;
    let loses_state_machine = match &error {
        Error::Refused { outcome, .. } => {
            outcome.migration.plan.losses.iter().any(|loss| loss.name == LossName::StateMachine)
        }
        _ => false,
    };
    let flag = if loses_state_machine { "--other-tables-to FILE" } else { "--rollback-by-export" };
    obstacle_of(error, flag)
}

fn roll_back_converted(
    targets: &RealTargets<'_>,
    source: Source<'_>,
    forecast: &Forecast,
) -> Result<(), Error> {
    let leaves_tables = source.store.other_contents().iter().any(|(_, rows)| *rows > 0);
    let to_fastlog = Options::to(Format::FastLog);
    let amend =
        |state: &mut LogState| record_whereabouts(state, Format::Redb, leaves_tables, &to_fastlog);
    let converted = forecast.converted_log(source.store, amend)?;
    let source = Source { store: &converted, path: source.path, snapshots: None };

    let request = Request { dry_run: true, ..Request::to(Format::Redb) };
    let instructions = rollback::instructions(&request, source)?;
    let options = request.as_given(sink_options(&request, source.store, &instructions)?);
    let task = Task::new(source, &options, &instructions, targets, targets.clock);
    let target = target_beside(targets, source);
    Task { is_forecast: true, ..task }.run(target, None, &mut Unobserved)?;
    Ok(())
}

fn target_beside(targets: &RealTargets<'_>, source: Source<'_>) -> Target {
    // A path such as `.` has no name to which an ending could be added.
    let real = targets.fs.canonicalize(source.path).unwrap_or_else(|_| source.path.to_owned());
    Target::never_written(Arc::clone(targets.fs), &with_suffix(&real, ".rolled-back"))
}

/// `None` for damage and I/O errors, which the check of the log reports. `remedy` is for an error without a step.
fn obstacle_of(error: Error, remedy: &str) -> Option<Obstacle> {
    match error {
        Error::Store(
            StoreError::Refused { what, next_step, .. }
            | StoreError::Unsupported { what, next_step, .. },
        ) => Some(Obstacle::new(RollbackRoute::Refused, what, &next_step)),
        Error::Refused { what, .. } | Error::Unfit { what, .. } => {
            Some(Obstacle::new(RollbackRoute::Refused, what, remedy))
        }
        _ => None,
    }
}
