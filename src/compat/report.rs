//! The JSON of a finding with a released code.

use schemars::JsonSchema;
use serde::Serialize;

use crate::model::{Fault, Findings, GroupId, LogIndex, Place, Severity, Term};
use crate::ui::remedy;
use crate::ui::report::{Envelope, ErrorNote, Exit, Shown, Sources};

/// An error, warning or note about a source.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub struct Finding {
    /// The rule, for `raftlog explain`.
    pub code: crate::model::Code,
    /// The severity of this occurrence.
    pub severity: Severity,
    /// What is wrong, in one line.
    pub message: String,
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
}

impl From<&Fault> for Finding {
    fn from(fault: &Fault) -> Finding {
        let Shown { severity, group, index, term, place, expected, found, hint, .. } =
            Shown::from(&fault.clone().into());
        Finding {
            code: fault.code,
            severity,
            message: fault.kind.to_string(),
            group,
            index,
            term,
            place,
            expected,
            found,
            hint,
        }
    }
}

/// A finding as a line of a stream. It comes before the items that follow the damage.
#[derive(Clone, Debug, Serialize, JsonSchema)]
#[serde(tag = "type", rename = "finding")]
pub struct FindingLine {
    /// The finding.
    #[serde(flatten)]
    pub finding: Finding,
}

impl<R> Envelope<R> {
    /// The envelope of `command`.
    pub fn new(
        command: &'static str,
        sources: Sources,
        result: Option<R>,
        findings: Findings,
        error: Option<ErrorNote>,
        exit: Exit,
        elapsed_ms: u64,
    ) -> Envelope<R> {
        let findings = findings.worded(remedy::wording);
        let show = |finding: &_| Finding::from(&Fault::from(finding));
        Envelope {
            result,
            error,
            ..Envelope::showing(command, sources, findings, show, exit, elapsed_ms)
        }
    }
}
