//! Refuses a request whose parts do not fit together, before anything is read.

use std::path::Path;

use raftlog_model::Verb;
use raftlog_store::Format;

use crate::advice::{Flag, Invocation, Value};
use crate::failure::{Failure, Kind, Result};
use crate::operations::migrate::{GroupedStores, Job, JobSource};
use crate::session::Session;

/// Checks `job` without reading its source. [`run`](super::run) does this too.
///
/// # Errors
/// If an option is not for the target's format, or two groups have one name.
pub fn check(session: &Session, job: &Job) -> Result<()> {
    check_options(session, job)?;
    match &job.source {
        JobSource::Grouped(stores) => check_names(stores),
        JobSource::One(_) => Ok(()),
    }
}

fn check_options(session: &Session, job: &Job) -> Result<()> {
    let request = &job.request;
    // A conversion to FastLog records the keys for its rollback.
    let has_keys = !request.redb_keys.is_empty() && request.to != Format::FastLog;
    let flags = [
        ("durability", request.durability.is_some(), Format::FastLog),
        ("own-records", request.own_records, Format::FastLog),
        ("other-tables-to", job.other_tables_to.is_some(), Format::FastLog),
        ("rollback-by-export", request.rolls_back_by_export, Format::FastLog),
        ("other-tables-from", job.other_tables_from.is_some(), Format::Redb),
        ("redb-format", request.redb_format.is_some(), Format::Redb),
        ("redb-key", has_keys, Format::Redb),
        ("to-redb-schema", request.to_redb_schema.is_some(), Format::Redb),
        ("time-form", request.time_form.is_some(), Format::BoltDb),
    ];
    let wrong = flags.into_iter().find(|(_, is_given, format)| *is_given && request.to != *format);
    let Some((name, _, format)) = wrong else { return Ok(()) };
    let is_alias = name == "durability" && session.asked.has_spelling("--raft-duration");
    let spelling = if is_alias { "raft-duration" } else { name };
    let message = format!("--{spelling} is only for targets of format {format}");
    let again = session.context(Path::new("")).without(&[name]);
    let failure = Failure::new(Kind::Usage, message);
    Err(failure.hint(format!("leave it out, or use --to {format}")).command(again))
}

fn check_names(GroupedStores { inputs, .. }: &GroupedStores) -> Result<()> {
    for (at, (group, _)) in inputs.iter().enumerate() {
        if inputs.iter().take(at).any(|(earlier, _)| earlier == group) {
            let name = group.name().unwrap_or_default().escape_debug();
            return Err(wrong_groups(format!("two stores have the group name {name}")));
        }
    }
    Ok(())
}

/// The failure for a wrong use of `--group-of`, with an example.
pub fn wrong_groups(message: impl Into<String>) -> Box<Failure> {
    let stores = Flag {
        values: vec![Value::Blank("a=PATH"), Value::Blank("b=PATH")],
        ..Flag::switch("group-of")
    };
    let example = Invocation::new(Verb::Migrate).flag("to", "fastlog").flags([stores]);
    Failure::new(Kind::Usage, message).command(example.argument(Value::Blank("DST")))
}
