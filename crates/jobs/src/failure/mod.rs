//! Why a job has stopped, where, and what to do next.
//!
//! Each error type has a function, such as [`for_store`] for `StoreError`, with an exhaustive match. So a
//! new variant cannot be added without advice.

mod backup;
pub mod change;
mod checks;
mod io;
mod migrate;
pub mod rewind;
pub(crate) mod store;

pub use backup::for_backup;
pub use checks::{for_compare, for_inspect, for_live, for_missing_group, for_repair, for_verify};
pub use io::{for_io, for_scratch};
pub use migrate::for_migrate;
pub use store::{for_store, for_target};
pub(crate) use store::{hints_for_live, is_unfinished, on_member_of, with_each_table};

use raftlog_model::remedy::Advice;
use raftlog_model::{Code, Finding, Findings, Place};

use crate::advice::deleted_files::Rescue;
use crate::advice::{ShellCommand, Step, findings, remedy};
use crate::exit::Exit;
use crate::words;

/// What has gone wrong. It decides the exit code.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[allow(missing_docs, reason = "`raftlog explain` describes them")]
pub enum Kind {
    Usage,
    NotFound,
    NoSuchGroup,
    NoSuchTopic,
    Locked,
    Ambiguous,
    Refused,
    Loss,
    Damaged,
    Mismatch,
    Io,
    NoSpace,
    Unsupported,
    Internal,
    Interrupted,
    Terminated,
}

impl Kind {
    /// The name in JSON output, and the exit code.
    fn name_and_exit(self) -> (&'static str, Exit) {
        match self {
            Kind::Usage => ("usage", Exit::Usage),
            Kind::NotFound => ("not-found", Exit::NotFound),
            Kind::NoSuchGroup => ("no-such-group", Exit::NotFound),
            Kind::NoSuchTopic => ("no-such-topic", Exit::NotFound),
            Kind::Locked => ("locked", Exit::Locked),
            Kind::Ambiguous => ("ambiguous", Exit::Refused),
            Kind::Refused => ("refused", Exit::Refused),
            Kind::Loss => ("loss", Exit::Refused),
            Kind::Damaged => ("damaged", Exit::Findings),
            Kind::Mismatch => ("mismatch", Exit::Mismatch),
            Kind::Io => ("io", Exit::Io),
            Kind::NoSpace => ("no-space", Exit::Io),
            Kind::Unsupported => ("unsupported", Exit::Unsupported),
            Kind::Internal => ("internal", Exit::Internal),
            Kind::Interrupted => ("interrupted", Exit::Interrupted),
            Kind::Terminated => ("terminated", Exit::Terminated),
        }
    }

    /// Its name in JSON.
    pub fn name(self) -> &'static str {
        self.name_and_exit().0
    }

    /// Its exit code.
    pub fn exit(self) -> Exit {
        self.name_and_exit().1
    }
}

/// The result type for command code.
pub type Result<T, E = Box<Failure>> = std::result::Result<T, E>;

/// A detail of a failure.
#[derive(Clone, Debug)]
pub enum Fact {
    /// A label, such as `expected`, and its value.
    Stated(&'static str, String),
    /// What a finding with this code means for the node.
    Meaning(Code),
}

/// A refusal or an error.
#[derive(Clone, Debug)]
pub struct Failure {
    /// What has gone wrong.
    pub kind: Kind,
    /// One sentence.
    pub message: String,
    /// The file, the offset and the length.
    pub place: Option<Place>,
    /// Details that are printed below the message.
    pub facts: Vec<Fact>,
    /// The causes, the most direct one first.
    pub causes: Vec<String>,
    /// Paths that were examined, or items to choose from, one per line.
    pub seen: Vec<String>,
    /// What to do next, the most useful first.
    pub hints: Vec<Step>,
    /// The topic for `raftlog explain`.
    pub docs: Option<String>,
    /// What was found before the job stopped.
    pub findings: Findings,
    /// The finding that `message` is about. JSON output also lists it among the findings; text output
    /// does not repeat it.
    pub finding: Option<Finding>,
    /// The remedy of `finding`, or of whatever else `message` is about.
    pub advice: Option<Advice>,
    /// Whether `hints` begin with the steps that save deleted files.
    pub has_rescue: bool,
}

impl Failure {
    /// Returns a box, because the struct is large.
    pub fn new(kind: Kind, message: impl Into<String>) -> Box<Failure> {
        // These failures need no topic for `raftlog explain`.
        let explains_itself =
            matches!(kind, Kind::Usage | Kind::NoSuchTopic | Kind::Interrupted | Kind::Terminated);
        Box::new(Failure {
            kind,
            message: message.into(),
            place: None,
            facts: Vec::new(),
            causes: Vec::new(),
            seen: Vec::new(),
            hints: Vec::new(),
            docs: (!explains_itself).then(|| kind.exit().name().to_owned()),
            findings: Findings::default(),
            finding: None,
            advice: None,
            has_rescue: false,
        })
    }

    /// The failure for a command stopped by a signal. `exit` is that signal's exit code.
    pub fn cancelled(exit: Option<Exit>) -> Box<Failure> {
        let kind = match exit {
            Some(Exit::Terminated) => Kind::Terminated,
            _ => Kind::Interrupted,
        };
        Failure::new(kind, "stopped; nothing was changed, and no unfinished file is left")
    }

    /// Adds a hint that is a sentence.
    pub fn hint(mut self: Box<Self>, hint: impl Into<String>) -> Box<Self> {
        self.hints.push(Step::say(hint));
        self
    }

    /// Adds a hint that is a shell command.
    pub fn command(self: Box<Self>, command: impl Into<ShellCommand>) -> Box<Self> {
        self.hints([Step::run(command)])
    }

    /// Whether a node cannot be read only until its interrupted change is finished.
    pub fn is_unfinished_change(&self) -> bool {
        self.finding.as_ref().is_some_and(|it| it.code == raftlog_model::Code::UNFINISHED_CHANGE)
    }

    /// The findings, including the one that the message is about.
    pub fn all_findings(&self) -> Findings {
        let mut findings = self.findings.clone();
        if let Some(mut finding) = self.finding.clone() {
            finding.advice.clone_from(&self.advice);
            findings.push(finding);
        }
        findings
    }

    /// The precautions of its finding, which hold whatever a command has made of the hints, and then
    /// the hints.
    pub fn steps(&self) -> Vec<Step> {
        let precautions = self.finding.iter().flat_map(findings::precautions);
        precautions.chain(self.hints.iter().cloned()).collect()
    }

    /// Its steps for a report on several nodes, which shows only the message.
    pub fn steps_among_others(&self) -> Vec<Step> {
        let Some(finding) = &self.finding else {
            return self.hints.iter().filter(|hint| hint.say.is_none()).cloned().collect();
        };
        let heading = finding.file().map(|file| format!("for {}:", file.display()));
        let (_, detail) = finding.message_and_detail();
        let steps = heading.into_iter().chain(detail).map(Step::say).chain(self.steps());
        steps.map(|step| step.escaped()).collect()
    }

    /// The message with the rest of its finding and its remedy, for a file that keeps only one text.
    pub fn as_one_text(&self) -> String {
        let Some(mut finding) = self.finding.clone() else { return self.message.clone() };
        finding.tell(remedy::wording);
        let file = finding.file().map(|file| format!("{}: ", file.display()));
        format!("{}{}", file.unwrap_or_default(), finding.facts)
    }

    /// Adds several hints.
    pub fn hints(mut self: Box<Self>, hints: impl IntoIterator<Item = Step>) -> Box<Self> {
        self.hints.extend(hints);
        self
    }

    /// Adds a cause, after those that are more direct.
    pub fn cause(mut self: Box<Self>, cause: impl ToString) -> Box<Self> {
        self.causes.push(cause.to_string());
        self
    }

    /// Sets the topic for `raftlog explain`.
    pub fn docs(mut self: Box<Self>, topic: &str) -> Box<Self> {
        self.docs = Some(topic.to_owned());
        self
    }

    /// Begins its hints with the steps that save deleted files.
    pub(crate) fn rescue_first(&mut self, rescue: &Rescue) {
        self.hints = rescue.instead_of(std::mem::take(&mut self.hints));
        self.has_rescue = true;
    }
}

/// Shortens a list to 20 lines, because a longer one would push the error off the screen.
fn at_most_twenty(mut lines: Vec<String>) -> Vec<String> {
    const SHOWN: usize = 20;
    let hidden = lines.len().saturating_sub(SHOWN);
    if hidden > 0 {
        lines.truncate(SHOWN);
        lines.push(format!("and {} more", words::grouped(hidden as u64)));
    }
    lines
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_kind_has_a_fixed_name_and_exit_code() {
        let wanted = [
            (Kind::Usage, "usage", 2),
            (Kind::NotFound, "not-found", 10),
            (Kind::NoSuchGroup, "no-such-group", 10),
            (Kind::NoSuchTopic, "no-such-topic", 10),
            (Kind::Locked, "locked", 11),
            (Kind::Ambiguous, "ambiguous", 12),
            (Kind::Refused, "refused", 12),
            (Kind::Loss, "loss", 12),
            (Kind::Damaged, "damaged", 1),
            (Kind::Mismatch, "mismatch", 13),
            (Kind::Io, "io", 14),
            (Kind::NoSpace, "no-space", 14),
            (Kind::Unsupported, "unsupported", 15),
            (Kind::Internal, "internal", 70),
            (Kind::Interrupted, "interrupted", 130),
            (Kind::Terminated, "terminated", 143),
        ];
        for (kind, word, code) in wanted {
            let (found, exit) = kind.name_and_exit();
            assert_eq!((found, exit.code()), (word, code));
        }
    }
}
