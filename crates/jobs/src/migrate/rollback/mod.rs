//! The rules for a *rollback*: the conversion of an application's FastLog back to the redb file that
//! the old application reads.
//!
//! - [`forecast()`] runs when the log leaves redb, and finds out what a later rollback will need.
//! - [`instructions`] decides which tables and keys the rollback writes.
//! - [`view`] presents the FastLog in those tables, so that the usual steps can copy it.
//! - [`NodeRollback`] decides where the other tables come from.
//!
//! `unconfirmed.rs` compares the result with what the application is known to have written, and
//! `state_machine.rs` checks that the state machine fits the log.

mod forecast;
mod imported;
mod node;
mod trial;

use std::path::Path;

use raftlog_model::{Code, Finding, GroupId, IndexRange, Severity};
use raftlog_store::codec::ValueCodec;
use raftlog_store::embedded::{
    Declarations, Forecast, Instructions, Obstacle, Omission, Rollback, USE_IMPORT_FROM,
};
use raftlog_store::open::app_files::{newer_votes_in, take_newer_vote};
use raftlog_store::redb::described::{LogLayout, SCHEMA_NAME};
use raftlog_store::redb::other_tables::LogView;
use raftlog_store::{Format, Input, LogSource, Store, StoreError};
use raftlog_vfs::Fs;

use crate::migrate::loss::ExplainedLoss;
use crate::migrate::resolve::resolve_options;
use crate::migrate::{LossName, Options, RealTargets, Request, Source, layout_file, own_records};
use crate::node::describe_groups;

pub(super) use forecast::warning_about_start;
pub use forecast::{groups_with_unproven_snapshot, questions_about_layout, rollback_obstacles};
pub(crate) use forecast::{
    is_refused_by_adapter, is_rollback_ready, notes_about_unknown_rows, planned_obstacles,
};
pub(super) use node::NodeRollback;
pub(crate) use node::recorded_state;

/// Whether this is a rollback that writes records from the FastLog's own fields.
fn is_rollback(source: Source<'_>, to: Format) -> bool {
    let is_from_fastlog = source.store.format() == Format::FastLog;
    is_from_fastlog && to == Format::Redb && !own_records::is_rollback(source, to)
}

pub(super) fn is_read_by_layout(store: &dyn Store) -> bool {
    store.format() == Format::Redb && store.profile().schema == SCHEMA_NAME
}

/// The FastLog as its application would hold it in redb. `None` unless this is a rollback.
pub(super) fn view<'s>(
    source: Source<'s>,
    options: &'s Options,
    instructions: &Instructions,
) -> Option<Rollback<'s>> {
    if !is_rollback(source, options.to) {
        return None;
    }
    Some(Rollback::new(source.store, &options.sink).following(instructions.clone()))
}

/// The FastLog with the votes in the merged file at `path`, for an application that has continued to vote in
/// the file of its state machine. `None` unless one of those votes is newer.
pub(super) fn with_votes_in<'s>(
    fs: &dyn Fs,
    path: &Path,
    source: Source<'s>,
    instructions: &Instructions,
) -> Result<Option<LogView<'s>>, StoreError> {
    if source.store.format() != Format::FastLog {
        return Ok(None);
    }
    let votes = newer_votes_in(fs, path, source.store, instructions.layout.as_ref())?;
    // A file with entries has been a log of its own, whose votes may be those of another node.
    if votes.is_empty() || votes.values().any(|in_file| in_file.bounds.is_some()) {
        return Ok(None);
    }
    let view = LogView::new(source.store, |group, mut state| {
        if let Some(in_file) = votes.get(group) {
            take_newer_vote(&mut state, in_file);
        }
        state
    })?;
    Ok(Some(view))
}

/// What the request and the application say about the tables of a rollback. A layout or a schema in
/// the request takes precedence over the layout that the application has recorded in its log.
pub(super) fn instructions(
    request: &Request,
    source: Source<'_>,
) -> Result<Instructions, StoreError> {
    let mut layout = LogLayout::given_in(&request.redb);
    // These instructions are used only in a rollback, whose source is a FastLog.
    let is_from_redb = false;
    let schema = request.target_schema(is_from_redb);
    let layout_describes_target =
        layout.is_some() && request.to == Format::Redb && source.store.format() != Format::Redb;
    if layout_describes_target {
        refuse_unusable_layout(source, schema.as_deref())?;
    }
    let names_tables = layout.is_some() || schema.is_some();
    if is_rollback(source, request.to) && !names_tables {
        layout = recorded_layout(source, request.group.as_ref())?;
    }
    Ok(Instructions {
        layout,
        keys: request.redb_keys.clone(),
        accepts_documented_keys: schema.is_some(),
        accepted: accepted_omissions(&request.allow_loss),
        rolls_back_by_export: request.rolls_back_by_export,
        ..Instructions::default()
    })
}

/// Like [`instructions`]. If they name no tables, the layout of the node's imported store may be used.
pub(super) fn instructions_in_node(
    fs: &dyn Fs,
    request: &Request,
    opened: Input<'_>,
) -> Result<Instructions, StoreError> {
    let source = Source::of(opened);
    let mut instructions = instructions(request, source)?;
    if !is_rollback(source, request.to) {
        return Ok(instructions);
    }
    if instructions.layout.is_none() && !instructions.accepts_documented_keys {
        instructions.layout = imported::layout(fs, request, opened);
    }
    let imported_records = imported::records(fs, opened);
    instructions.lacks_imported_file = imported_records.is_none();
    instructions.imported_records = imported_records.unwrap_or_default();
    Ok(instructions)
}

/// A layout can describe the target only in a rollback, and only if no `schema` describes it too.
fn refuse_unusable_layout(source: Source<'_>, schema: Option<&str>) -> Result<(), StoreError> {
    let format = source.store.format();
    if format != Format::FastLog {
        let what = format!("a log in {format} has no rows that a layout could describe");
        return Err(refusal(source, what, "omit --redb-layout"));
    }
    if let Some(schema) = schema {
        let what = format!("both a layout and the schema {schema} describe the target");
        return Err(refusal(source, what, "omit --to-redb-schema or --redb-layout"));
    }
    Ok(())
}

/// The layout file that the `chosen` group has, or else any group. It applies to all, because they share one file.
fn recorded_layout(
    source: Source<'_>,
    chosen: Option<&GroupId>,
) -> Result<Option<LogLayout>, StoreError> {
    let mut groups = source.store.groups()?;
    groups.retain(|group| chosen.is_none_or(|chosen| chosen == group));
    // The plan reports an unreadable state.
    let text =
        groups.iter().find_map(|group| layout_file::text_in(&source.store.state(group).ok()?));
    let Some(text) = text else { return Ok(None) };
    let layout = layout_file::parse(&text).map_err(|why| {
        let what = format!("the layout that the application has recorded is invalid: {why}");
        refusal(source, what, "specify a correct layout with --redb-layout")
    })?;
    Ok(Some(layout))
}

/// What `request` says about a log that leaves redb without a split.
fn declarations(request: &Request) -> Declarations {
    let has_layout = LogLayout::given_in(&request.redb).is_some();
    Declarations {
        keys: request.redb_keys.clone(),
        has_layout,
        is_split: false,
        rolls_back_by_export: request.rolls_back_by_export,
    }
}

/// What a later rollback will need. `None` unless a log goes from redb to FastLog. Refuses a log that
/// would leave redb without its members, or with only a part of each row.
pub(super) fn forecast(
    targets: &RealTargets<'_>,
    request: &Request,
    source: Source<'_>,
    is_split: bool,
) -> Result<Option<Forecast>, StoreError> {
    if request.to != Format::FastLog {
        return Ok(None);
    }
    if source.store.format() != Format::Redb {
        if request.redb_keys.is_empty() && !request.rolls_back_by_export {
            return Ok(None);
        }
        let flag = if request.rolls_back_by_export { "--rollback-by-export" } else { "--redb-key" };
        let what = format!(
            "{flag} does not apply to this conversion, because its source is not a redb file"
        );
        let next_step = format!(
            "omit {flag}. To save this answer on a node that is already converted, use {flag} with \
             --in-place and no other flag"
        );
        return Err(refusal(source, what, &next_step));
    }
    let is_json = source.store.profile().schema == ValueCodec::JsonObject.as_str();
    if is_json && !request.redb.names_encoding() {
        let what = "the rows are JSON of the application's own type, and without a layout raftlog would \
            keep only one field of each row as the payload, and drop the others";
        let next_step =
            "check the layout that `inspect --layout` prints, and pass it to --redb-layout";
        return Err(refusal(source, what.to_owned(), next_step));
    }
    let declarations = Declarations { is_split, ..declarations(request) };
    let forecast =
        match forecast::of_conversion(targets, source, request.group.as_ref(), declarations) {
            Ok(forecast) => forecast,
            Err(error @ (StoreError::Io(_) | StoreError::Refused { .. })) => return Err(error),
            // The plan reports damage.
            Err(_) => return Ok(None),
        };
    if let Some(what) = &forecast.stranded_members {
        return Err(refusal(source, what.clone(), USE_IMPORT_FROM));
    }
    Ok(Some(forecast))
}

/// Refuses the keys and the layout of a `request` for a rollback, if they contradict the FastLog.
pub(crate) fn refuse_wrong_answers(
    fs: &dyn Fs,
    request: &Request,
    opened: Input<'_>,
) -> Result<(), StoreError> {
    own_records::refuse_other_flags(
        &Request { own_records: false, ..request.clone() },
        Source::of(opened),
    )?;
    LogLayout::refuse_guesses_in(&request.redb)?;
    let instructions =
        Instructions { is_outline: true, ..instructions_in_node(fs, request, opened)? };
    let options = resolve_options(request, opened, &instructions)?;
    let Some(as_redb) = view(Source::of(opened), &options, &instructions) else { return Ok(()) };
    for group in as_redb.groups()? {
        if let Some(bounds) = as_redb.state(&group)?.bounds {
            as_redb.entries(&group, IndexRange::single(bounds.last()))?.next().transpose()?;
        }
    }
    Ok(())
}

/// The questions that these accepted losses leave unanswered.
pub(super) fn accepted_omissions(losses: &[LossName]) -> Vec<Omission> {
    let omissions = [Omission::PurgeMark, Omission::CommitIndex].into_iter();
    omissions.filter(|omission| losses.contains(&loss_name(*omission))).collect()
}

fn loss_name(omission: Omission) -> LossName {
    match omission {
        Omission::Keys(_) => LossName::StableKeys,
        Omission::PurgeMark => LossName::SnapshotMarker,
        Omission::CommitIndex => LossName::CommitIndex,
        Omission::Snapshot => LossName::StaleStateMachine,
    }
}

/// What a rollback loses if it goes on in spite of `obstacle`.
pub(super) fn loss_of(obstacle: Obstacle) -> Option<ExplainedLoss> {
    let omission = obstacle.omission?;
    let count = if let Omission::Keys(count) = omission { count } else { 1 };
    Some(ExplainedLoss { kind: loss_name(omission), count, reason: obstacle.cause })
}

/// The warning for a rollback that leaves out snapshots which the state machine may still need.
pub(super) fn warning_about_snapshots(
    source: Source<'_>,
    options: &Options,
    instructions: &Instructions,
) -> Result<Option<Finding>, StoreError> {
    let Some(as_redb) = view(source, options, instructions) else { return Ok(None) };
    let mut groups = as_redb.unproven_snapshots()?;
    groups.retain(|group| options.group.as_ref().is_none_or(|chosen| chosen == group));
    if groups.is_empty() {
        return Ok(None);
    }
    let found = format!(
        "the application's tables have no place for the last snapshot of {}, and raftlog cannot confirm \
         that the state machine has applied it. Keep the FastLog until the application has started with \
         its data. If data is missing, run the application on that FastLog once, and repeat the rollback",
        describe_groups(&groups)
    );
    Ok(Some(Finding::note(Code::STATE_MISMATCH, found).as_severity(Severity::Warning)))
}

fn refusal(source: Source<'_>, what: String, next_step: &str) -> StoreError {
    StoreError::Refused { path: source.path.to_owned(), what, next_step: next_step.to_owned() }
}
