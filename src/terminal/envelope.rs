//! The JSON that commands print: either one object that wraps the result (the envelope), or a
//! stream with one object per line.

use raftlog_jobs::advice::findings::explain_command;
use raftlog_jobs::advice::remedy::in_words;
use raftlog_jobs::advice::{self, Locations};
use raftlog_jobs::exit::{Exit, ExitNote};
use raftlog_jobs::failure::Failure;
use raftlog_jobs::session::{Source, Sources};
use raftlog_model as model;
use raftlog_model::remedy::Advice;
use raftlog_model::{Code, Findings, GroupId, LogIndex, Place, Severity, Term};
use schemars::JsonSchema;
use serde::Serialize;

use crate::line::printing::printed;
use crate::terminal::json_steps::{JsonRemedy, JsonStep, json_steps};
use crate::terminal::steps;

/// The name and version of this program.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub struct Tool {
    /// Always `raftlog`.
    pub name: &'static str,
    /// Its version.
    pub version: &'static str,
}

impl Tool {
    /// This program.
    pub(crate) const THIS: Tool = Tool { name: "raftlog", version: env!("CARGO_PKG_VERSION") };
}

/// An error, warning or note about a source.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
#[schemars(rename = "Finding")]
pub(crate) struct Shown {
    /// The rule, for `raftlog explain`.
    pub code: Code,
    /// The severity of this occurrence.
    pub severity: Severity,
    /// What is wrong, in one sentence.
    pub message: String,
    /// Details of the cause and its consequences; absent if there are none.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub detail: Option<String>,
    /// The group name; null for the unnamed group, or if the finding is not specific to a group.
    pub group: Option<GroupId>,
    /// The index of the entry.
    pub index: Option<LogIndex>,
    /// The term of the entry.
    pub term: Option<Term>,
    /// File, offset and length.
    pub place: Option<Place>,
    /// The expected value.
    pub expected: Option<String>,
    /// The actual value.
    pub found: Option<String>,
    /// A command that explains the finding.
    pub hint: Option<String>,
    /// The precautions for this finding, followed by the steps that are specific to it; absent if
    /// there are none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub next: Vec<JsonStep>,
}

impl Shown {
    pub fn of(finding: &model::Finding, locations: &Locations) -> Shown {
        let (message, detail) = finding.message_and_detail();
        Shown {
            code: finding.code,
            severity: finding.severity,
            message,
            detail,
            next: json_steps(&advice::findings::steps(finding, locations)),
            group: finding.group.clone(),
            index: finding.index,
            term: finding.term,
            place: finding.place.clone(),
            expected: finding.facts.expected(),
            found: finding.facts.found(),
            hint: Some(printed(&explain_command(finding.code.as_str()).into())),
        }
    }
}

/// The number of findings, and the duration of the command.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, JsonSchema)]
pub struct Summary {
    /// The total number of findings. At most 1,000 of each code are listed.
    pub findings_total: u64,
    /// The number of errors.
    pub errors: u64,
    /// The number of warnings.
    pub warnings: u64,
    /// The number of findings that are neither errors nor warnings.
    pub infos: u64,
    /// Milliseconds since the start of the program.
    pub elapsed_ms: u64,
}

impl Summary {
    /// The counts of `findings`.
    pub(crate) fn of(findings: &Findings, elapsed_ms: u64) -> Summary {
        Summary {
            findings_total: findings.total(),
            errors: findings.errors(),
            warnings: findings.warnings(),
            infos: findings.infos(),
            elapsed_ms,
        }
    }
}

/// Why a command could not finish.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub struct ErrorNote {
    /// The kind of failure, in kebab-case.
    pub kind: String,
    /// What went wrong, in one line.
    pub message: String,
    /// The errors that caused it, the direct cause first.
    pub causes: Vec<String>,
    /// What was examined, or the options to choose from.
    pub seen: Vec<String>,
    /// What to do next: often a command.
    pub hint: Option<String>,
    /// File, offset and length.
    pub place: Option<Place>,
}

impl ErrorNote {
    pub fn of(failure: &Failure) -> ErrorNote {
        ErrorNote {
            kind: failure.kind.name().to_owned(),
            message: failure.message.clone(),
            causes: failure.causes.clone(),
            seen: failure.seen.clone(),
            hint: failure.steps().first().map(steps::in_one_line),
            place: failure.place.clone(),
        }
    }
}

/// What a command prints with `--json`.
#[derive(Clone, Debug, Serialize, JsonSchema)]
pub struct Envelope<R, S, F> {
    /// `raftlog.<command>/<major>`: within a major version, fields may be added but are never
    /// renamed.
    pub schema: String,
    /// The program that printed this.
    pub tool: Tool,
    /// The command.
    pub command: &'static str,
    /// What was read; null if there are several sources, or none.
    pub source: Option<Source>,
    /// What was read, if there are several sources.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub sources: Option<Vec<Source>>,
    /// The result; null if there is none.
    pub result: Option<R>,
    /// Finding counts and elapsed time.
    pub summary: S,
    /// The findings, sorted by file, offset and index.
    pub findings: Vec<F>,
    /// The `chown` command to run as root, if the written files could not get the right owner.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub chown: Option<String>,
    /// Why the command could not finish; null if it did.
    pub error: Option<ErrorNote>,
    /// The exit code and its name.
    #[serde(flatten)]
    pub exit: ExitNote,
}

impl<R, S, F> Envelope<R, S, F> {
    /// An envelope with no sources, result or error.
    pub(crate) fn empty(
        command: &'static str,
        summary: S,
        findings: Vec<F>,
        exit: Exit,
    ) -> Envelope<R, S, F> {
        Envelope {
            schema: format!("raftlog.{command}/1"),
            tool: Tool::THIS,
            command,
            source: None,
            sources: None,
            result: None,
            summary,
            findings,
            chown: None,
            error: None,
            exit: exit.into(),
        }
    }
}

impl<R, F> Envelope<R, Summary, F> {
    /// The envelope of `command`, with each of the `findings` as `show` makes it.
    pub(crate) fn showing(
        command: &'static str,
        sources: Sources,
        findings: Findings,
        show: impl Fn(&model::Finding) -> F,
        exit: Exit,
        elapsed_ms: u64,
    ) -> Self {
        let (source, sources) = match sources {
            Sources::None => (None, None),
            Sources::One(source) => (Some(source), None),
            Sources::Many(sources) => (None, Some(sources)),
        };
        let shown = findings.by_place().into_iter().map(show).collect();
        Envelope {
            source,
            sources,
            ..Envelope::empty(command, Summary::of(&findings, elapsed_ms), shown, exit)
        }
    }
}

/// A value with a recommended action in addition to its own fields.
#[derive(Clone, Debug, Serialize, JsonSchema)]
#[schemars(rename = "Advised{T}")]
pub(crate) struct Advised<T> {
    #[serde(flatten)]
    pub(crate) value: T,
    /// What to do about it; absent if there is nothing to do, or raftlog does not know what.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) remedy: Option<JsonRemedy>,
}

/// What a command that reads logs prints with `--json`.
#[derive(Clone, Debug, Serialize, JsonSchema)]
#[schemars(rename = "AdvisedEnvelope")]
pub(crate) struct AdvisedEnvelope<R> {
    #[serde(flatten)]
    pub envelope: Advised<Envelope<R, Summary, Advised<Shown>>>,
    /// What the command has done to the node; absent unless it was asked to change the node.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub change: Option<raftlog_jobs::change::Changed>,
    /// Which node the backup is from; absent unless the command has made, restored or inspected one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub backup: Option<raftlog_jobs::backup::Provenance>,
    /// The command that undoes the change; absent if there is none.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub undo: Option<JsonStep>,
    /// The recommended next steps, in order; absent if there are none.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub next: Vec<JsonStep>,
}

impl<T> Advised<T> {
    pub(crate) fn new(value: T, advice: Option<&Advice>, locations: &Locations) -> Advised<T> {
        Advised {
            value,
            remedy: advice.map(|advice| JsonRemedy::from(&in_words(advice, locations))),
        }
    }
}

/// The first line of a stream.
#[derive(Clone, Debug, Serialize, JsonSchema)]
#[serde(tag = "type", rename = "source")]
pub(crate) struct SourceLine {
    /// What is read.
    #[serde(flatten)]
    pub source: Source,
}

/// A finding as a line of a stream. It comes before the items that follow the damage.
#[derive(Clone, Debug, Serialize, JsonSchema)]
#[serde(tag = "type", rename = "finding")]
pub(crate) struct ShownLine {
    /// The finding.
    #[serde(flatten)]
    pub finding: Shown,
}

/// The last line of a stream.
#[derive(Clone, Debug, Serialize, JsonSchema)]
#[serde(tag = "type", rename = "summary")]
pub(crate) struct SummaryLine {
    /// The number of lines with entries or records.
    pub items: u64,
    /// Finding counts and elapsed time.
    #[serde(flatten)]
    pub summary: Summary,
    /// Why the command could not finish; null if it did.
    pub error: Option<ErrorNote>,
    /// The exit code and its name.
    #[serde(flatten)]
    pub exit: ExitNote,
}

/// Appends a value to `buffer` as one line of JSON, newline included.
pub(crate) fn line<T: Serialize>(value: &T, buffer: &mut Vec<u8>) {
    let before = buffer.len();
    // This cannot fail: all keys are strings, and writing to a vector always succeeds.
    if serde_json::to_writer(&mut *buffer, value).is_err() {
        buffer.truncate(before);
        return;
    }
    super::escapes::escape_json_from(buffer, before);
    buffer.push(b'\n');
}

/// A value as indented JSON, newline included.
pub fn document<T: Serialize>(value: &T) -> String {
    // This cannot fail, for the same reasons as in `line`.
    let text = serde_json::to_string_pretty(value).map(super::escapes::escaped_json);
    text.map_or_else(|_| String::new(), |text| text + "\n")
}
