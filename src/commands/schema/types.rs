//! JSON Schemas for all JSON output, derived from the types that are serialised.

use raftlog_bench as bench;
use raftlog_jobs::{backup, compare, inspect};
use raftlog_simulate as simulate;
use schemars::{JsonSchema, Schema, schema_for};
use serde::Serialize;

use crate::commands::compare::located::Located;
use crate::commands::formats::text::Formats;
use crate::commands::verify::start::VerdictsWithStart;
use crate::terminal::envelope::{
    Advised, AdvisedEnvelope, Envelope, ShownLine, SourceLine, SummaryLine,
};

/// Commands that print JSON.
pub(crate) const ALL_NAMES: [&str; 23] = [
    "inspect", "verify", "migrate", "compact", "backup", "restore", "diff", "compare", "recover",
    "simulate", "repair", "formats", "bench", "summary", "rewind", "export", "apply", "revert",
    "discard", "ls", "get", "dump", "rollback",
];

/// What `inspect` prints: the envelope of an overview, or each line of a stream.
#[derive(Serialize, JsonSchema)]
#[serde(untagged)]
#[allow(dead_code, reason = "only its schema is used")]
enum Inspect {
    Overview(Box<AdvisedEnvelope<crate::commands::inspect::contents::Inspected>>),
    Source(SourceLine),
    Entry(
        Box<
            crate::commands::inspect::stream::MarkedEntry<
                crate::commands::inspect::stream::EntryWithRequest,
            >,
        >,
    ),
    Record(Box<inspect::RecordLine>),
    Snapshot(Box<inspect::SnapshotLine>),
    Finding(Box<Advised<ShownLine>>),
    Summary(SummaryLine),
}

/// Each line that `dump` prints.
#[derive(JsonSchema)]
#[serde(untagged)]
#[allow(dead_code, reason = "only its schema is used")]
enum Dump {
    Source(SourceLine),
    HardState(crate::commands::inspect::hard_states::HardStateLine),
    Entry(
        Box<
            crate::commands::inspect::stream::MarkedEntry<
                crate::commands::inspect::stream::EntryWithRequest,
            >,
        >,
    ),
    Snapshot(Box<inspect::SnapshotLine>),
    Finding(Box<Advised<ShownLine>>),
    Summary(SummaryLine),
}

/// What `ls` prints: one document, or with `--output jsonl` a line for each key.
#[derive(JsonSchema)]
#[serde(untagged)]
#[allow(dead_code, reason = "only its schema is used")]
enum Ls {
    Document(Box<AdvisedEnvelope<crate::terminal::keys::Listing>>),
    Line(Box<crate::terminal::keys::KeyLine>),
}

/// The data that was requested, or with `--json` the reason why there is none.
#[derive(JsonSchema)]
#[serde(untagged)]
#[allow(dead_code, reason = "only its schema is used")]
enum OrFailure<T> {
    Data(T),
    Failure(Box<AdvisedEnvelope<()>>),
}

#[derive(JsonSchema)]
#[serde(untagged)]
#[allow(dead_code, reason = "only its schema is used")]
enum Exported {
    Job(ExportedJob),
    Key(ExportedKey),
}

/// A key, in the form that the tools of its server print.
#[derive(JsonSchema)]
#[allow(dead_code, reason = "only its schema is used")]
struct ExportedKey {
    /// The key: as text, or in base64 if the server's keys are bytes.
    key: String,
    /// The value in base64.
    value: String,
    /// Its other fields, which the server defines.
    #[serde(flatten)]
    fields: serde_json::Map<String, serde_json::Value>,
}

/// A job, in the form that the API of its server accepts.
#[derive(JsonSchema)]
#[allow(dead_code, reason = "only its schema is used")]
struct ExportedJob {
    /// The name of the job.
    name: String,
    /// Its other fields, which the server defines.
    #[serde(flatten)]
    fields: serde_json::Map<String, serde_json::Value>,
}

/// The schema of what `command` prints, or `None` if it prints no JSON.
pub fn of(command: &str) -> Option<Schema> {
    let mut schema = match command {
        "inspect" => schema_for!(Inspect),
        "dump" => schema_for!(Dump),
        "verify" => schema_for!(AdvisedEnvelope<VerdictsWithStart>),
        "migrate" | "rollback" | "compact" => {
            schema_for!(AdvisedEnvelope<raftlog_jobs::operations::migrate::Migrated>)
        }
        "backup" => schema_for!(AdvisedEnvelope<backup::BackupResult>),
        "restore" => schema_for!(AdvisedEnvelope<backup::RestoreResult>),
        "diff" => schema_for!(AdvisedEnvelope<compare::Difference>),
        "compare" => schema_for!(AdvisedEnvelope<Located<compare::nodes::Cluster>>),
        "recover" => schema_for!(AdvisedEnvelope<Located<compare::recover::Plan>>),
        "summary" => schema_for!(OrFailure<compare::summary::SummaryFile>),
        "repair" => schema_for!(AdvisedEnvelope<crate::commands::repair::repaired::Outcome>),
        "rewind" => schema_for!(AdvisedEnvelope<raftlog_jobs::rewind::Rewound>),
        "apply" | "revert" => schema_for!(AdvisedEnvelope<raftlog_jobs::change::Changed>),
        "discard" => schema_for!(AdvisedEnvelope<raftlog_jobs::change::Discarded>),
        "export" => schema_for!(OrFailure<Vec<Exported>>),
        "ls" => schema_for!(Ls),
        "get" => schema_for!(AdvisedEnvelope<crate::terminal::keys::Got>),
        "formats" => schema_for!(AdvisedEnvelope<Formats>),
        "simulate" => schema_for!(
            Envelope<
                crate::commands::simulate::report::Answered<'static>,
                simulate::Summary,
                simulate::Finding,
            >
        ),
        "bench" => schema_for!(AdvisedEnvelope<bench::ageing::Measurements>),
        _ => return None,
    };
    schema.insert("title".to_owned(), format!("raftlog.{command}/1").into());
    Some(schema)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_commands_that_print_json_have_a_schema() {
        for name in ALL_NAMES {
            let schema = of(name).expect("a schema");
            assert!(schema.as_object().is_some_and(|schema| schema.len() > 2), "{name}");
        }
        assert!(of("explain").is_none());
    }
}
