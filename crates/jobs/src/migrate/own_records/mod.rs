//! Converts a redb log for an application that keeps writing its own records, and rolls it back.
//!
//! Both directions copy every row, so neither needs the planner of `rollback`, and neither has a
//! question about a record. Each presents its source through a view, and then takes the usual steps.

mod state_file;

use std::path::PathBuf;
use std::sync::Arc;

use raftlog_model::GroupId;
use raftlog_model::event::{Observer, Phase};
use raftlog_store::embedded::Instructions;
use raftlog_store::redb::described::own_records::{Departure, OwnRollback, state_with_own_records};
use raftlog_store::redb::other_tables::Split;
use raftlog_store::target::Target;
use raftlog_store::{Format, RedbFormat, StoreError};

use crate::migrate::other_tables::{SecondFile, Sharing, refuse_same_place, watched};
use crate::migrate::{
    Error, LossName, Options, Outcome, Request, Source, Task, convert, outcome_of,
};
use state_file::{loss_with_file, loss_without_file};

pub(super) use state_file::is_unconfirmed_state;

/// What to do with a FastLog that was converted without own records.
pub(crate) const CONVERT_AGAIN: &str = "return to redb with `revert`, or with `rollback` \
    if the node has run since its conversion, and repeat this command";

/// Whether a conversion of `source` to the format `to` is the rollback of a log with own records.
pub(super) fn is_rollback(source: Source<'_>, to: Format) -> bool {
    to == Format::Redb && state_with_own_records(source.store).is_some()
}

/// Refuses the parts of a `request` that do not apply to a log with own records.
pub(super) fn refuse_other_flags(request: &Request, source: Source<'_>) -> Result<(), StoreError> {
    let refused = |what: &str, next_step: &str| {
        let path = source.path.to_owned();
        Err(StoreError::Refused { path, what: what.to_owned(), next_step: next_step.to_owned() })
    };
    let has_own_records = state_with_own_records(source.store).is_some();
    if !request.own_records && !has_own_records {
        return Ok(());
    }
    let format = source.store.format();
    if request.own_records && !has_own_records && format == Format::FastLog {
        return refused("this FastLog was not converted with --own-records", CONVERT_AGAIN);
    }
    let has_wrong_source = format != Format::Redb && !has_own_records;
    if request.own_records && (request.to != Format::FastLog || has_wrong_source) {
        return refused("--own-records converts only from redb to FastLog", "omit --own-records");
    }
    if request.rolls_back_by_export {
        let what = "a log with own records has no `export_to`, and its rollback has no question";
        return refused(what, "omit --rollback-by-export");
    }
    let names_schema = request.to == Format::Redb && request.target_schema(false).is_some();
    if !request.redb_keys.is_empty() || names_schema {
        let what =
            "the application writes its own records, so raftlog needs neither keys nor a schema";
        return refused(what, "omit --redb-key, --redb-schema and --to-redb-schema");
    }
    Ok(())
}

/// Checks the rollback of `source`. `None` unless that is a log with own records.
pub(super) fn plan_rollback<'s>(
    source: Source<'s>,
    instructions: &Instructions,
    format: Option<RedbFormat>,
) -> Result<Option<OwnRollback<'s>>, StoreError> {
    let Some(state) = state_with_own_records(source.store) else { return Ok(None) };
    let layout = instructions.layout.as_ref();
    let file = instructions.file.clone();
    OwnRollback::plan(source.store, source.path, &state, layout, format, file).map(Some)
}

/// Converts a redb log. A `second_file` gets the tables that are not the log's.
pub(super) fn depart(
    task: Task<'_>,
    target: Target,
    second_file: Option<SecondFile<'_>>,
    observer: &mut dyn Observer,
) -> Result<Outcome, Error> {
    let source = task.source;
    let file = match second_file {
        Some(SecondFile::To(file)) => Some(file),
        Some(SecondFile::From(path, _)) => return Err(wrong_direction(path.to_owned())),
        None => None,
    };
    let departure = Departure::read(source.store, source.path, file.is_some())?;
    let task = Task { source: source.through(Some(&departure)), ..task };
    let Some(file) = file else {
        let mut migrated = convert(task, target, None, observer);
        if let Some((outcome, why)) = outcome_of(&mut migrated).zip(departure.obstacle()) {
            let losses = outcome.migration.plan.losses.iter_mut();
            for loss in losses.filter(|loss| loss.name == LossName::OtherTables) {
                loss.meaning = format!("{}. They cannot become keys: {why}", loss.meaning);
            }
        }
        return migrated;
    };
    file.refuse_overlap(source.path)?;
    refuse_same_place(&file, &target)?;
    let moved = departure.other_tables();
    let split = watched(Phase::Verifying, observer, |progress| {
        Split::of_tables(target.fs(), source.path, &|name| moved.contains(name), progress)
    })?;
    let file = file.with_permissions_of(source.path)?;
    let destined = task.destined.and_then(|destined| destined.state.as_deref());
    let final_path = destined.unwrap_or(file.path()).to_owned();
    let sharing = Sharing::Split { split, file, final_path, key_count: 0, key_names: Vec::new() };
    let mut outcome = convert(task, target, Some(&sharing), observer)?;
    let note = format!("these tables stay with the log: {}", departure.own_tables().join(", "));
    outcome.migration.plan.notes.push(note);
    Ok(outcome)
}

/// Rolls the log back. A `second_file` has the tables that were split off.
pub(super) fn roll_back(
    task: Task<'_>,
    rollback: &OwnRollback<'_>,
    target: Target,
    second_file: Option<SecondFile<'_>>,
    observer: &mut dyn Observer,
) -> Result<Outcome, Error> {
    let joined = match second_file {
        Some(SecondFile::From(path, file)) => Some((path.to_owned(), file)),
        Some(SecondFile::To(file)) => return Err(wrong_direction(file.path().to_owned())),
        None => None,
    };
    if let Some((path, _)) = &joined {
        target.refuse_overlap(path)?;
    }
    let fs = Arc::clone(target.fs());
    let state = task.source.store.state(&GroupId::Unnamed)?;
    let own_loss = match &joined {
        Some((path, file)) => loss_with_file(fs.as_ref(), &state, path, file),
        None => loss_without_file(fs.as_ref(), task.source, &state, rollback),
    };
    let keys = watched(Phase::Verifying, observer, |progress| rollback.keys(progress))?;
    let options = Options { sink: rollback.sink_options(), ..task.options.clone() };
    let task = Task {
        source: task.source.through(Some(rollback)),
        options: &options,
        loss_in_node: task.loss_in_node.or(own_loss.as_ref()),
        ..task
    };
    let sharing = Sharing::OwnKeys { keys, fs, path: joined.map(|(path, _)| path) };
    let mut outcome = convert(task, target, Some(&sharing), observer)?;
    outcome.migration.plan.is_unconfirmed = rollback.is_unconfirmed();
    Ok(outcome)
}

fn wrong_direction(path: PathBuf) -> Error {
    StoreError::Refused {
        path,
        what: "a conversion writes the file of the other tables, and a rollback reads it"
            .to_owned(),
        next_step:
            "use --other-tables-to for the conversion, and --other-tables-from for the rollback"
                .to_owned(),
    }
    .into()
}
