//! JSON Schemas for all JSON output, derived from the types that are serialised.

use schemars::{JsonSchema, Schema, schema_for};
use serde::Serialize;

use crate::ui::nodes::Located;
use crate::ui::report::start::VerdictsWithStart;
use crate::ui::report::{
    Advised, AdvisedEnvelope, Envelope, Formats, ShownLine, SourceLine, SummaryLine,
};
use crate::{backup, bench, compare, inspect, simulate};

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
    Overview(Box<AdvisedEnvelope<super::contents::Inspected>>),
    Source(SourceLine),
    Entry(Box<super::stream::MarkedEntry<super::stream::EntryWithRequest>>),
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
    HardState(super::hard_states::HardStateLine),
    Entry(Box<super::stream::MarkedEntry<super::stream::EntryWithRequest>>),
    Snapshot(Box<inspect::SnapshotLine>),
    Finding(Box<Advised<ShownLine>>),
    Summary(SummaryLine),
}

/// What `ls` prints: one document, or with `--output jsonl` a line for each key.
#[derive(JsonSchema)]
#[serde(untagged)]
#[allow(dead_code, reason = "only its schema is used")]
enum Ls {
    Document(Box<AdvisedEnvelope<super::keys::Listing>>),
    Line(Box<super::keys::KeyLine>),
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
            schema_for!(AdvisedEnvelope<super::migration::Migrated>)
        }
        "backup" => schema_for!(AdvisedEnvelope<backup::BackupResult>),
        "restore" => schema_for!(AdvisedEnvelope<backup::RestoreResult>),
        "diff" => schema_for!(AdvisedEnvelope<compare::Difference>),
        "compare" => schema_for!(AdvisedEnvelope<Located<compare::nodes::Cluster>>),
        "recover" => schema_for!(AdvisedEnvelope<Located<compare::recover::Plan>>),
        "summary" => schema_for!(OrFailure<compare::summary::SummaryFile>),
        "repair" => schema_for!(AdvisedEnvelope<super::repaired::Outcome>),
        "rewind" => schema_for!(AdvisedEnvelope<crate::rewind::Rewound>),
        "apply" | "revert" => schema_for!(AdvisedEnvelope<crate::change::Changed>),
        "discard" => schema_for!(AdvisedEnvelope<crate::change::Discarded>),
        "export" => schema_for!(OrFailure<Vec<Exported>>),
        "ls" => schema_for!(Ls),
        "get" => schema_for!(AdvisedEnvelope<super::keys::Got>),
        "formats" => schema_for!(AdvisedEnvelope<Formats>),
        "simulate" => schema_for!(
            Envelope<super::simulation::Answered<'static>, simulate::Summary, simulate::Finding>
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
