//! The error type of all commands, [`Failure`] (what happened, where, and what to do next), and the
//! [`Context`] from which suggested commands are built.

use std::path::{Path, PathBuf};

use crate::model::remedy::Advice;
use crate::model::{Finding, Findings, Place};
use crate::store::{Found, Recognised};
use crate::ui::grammar::{Grammar, Live};
use crate::ui::line::Line;
use crate::ui::quote::REDB_FLAGS;
use crate::ui::report::{ErrorNote, Exit, Paint, findings, words};
use crate::ui::step::{self, Step};
use crate::ui::{finding_parts, location, remedy};
use crate::vfs::Fs;
use std::sync::Arc;

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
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

    pub fn exit(self) -> Exit {
        self.name_and_exit().1
    }
}

/// The result type for command code.
pub type Result<T, E = Box<Failure>> = std::result::Result<T, E>;

#[derive(Debug)]
pub struct Failure {
    pub kind: Kind,
    /// One sentence.
    pub message: String,
    pub place: Option<Place>,
    /// Details that are printed below the message, each as a label and a value. The labels are
    /// `detail`, `expected`, `found`, `meaning` and `repair`; those that do not apply are left out.
    pub facts: Vec<(&'static str, String)>,
    /// The causes, the most direct one first.
    pub causes: Vec<String>,
    /// Paths that were examined, or items to choose from, one per line.
    pub seen: Vec<String>,
    /// What to do next, the most useful first.
    pub hints: Vec<Step>,
    /// The topic for `raftlog explain`.
    pub docs: Option<String>,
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

    pub fn hint(mut self: Box<Self>, hint: impl Into<String>) -> Box<Self> {
        self.hints.push(Step::say(hint));
        self
    }

    /// Adds a hint that is a shell command.
    pub fn command(self: Box<Self>, command: impl Into<String>) -> Box<Self> {
        self.hints([Step::run(command)])
    }

    /// Whether a node cannot be read only until its interrupted change is finished.
    pub fn is_unfinished_change(&self) -> bool {
        self.finding.as_ref().is_some_and(|it| it.code == crate::model::Code::UNFINISHED_CHANGE)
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
        let precautions = self.finding.iter().flat_map(finding_parts::precautions);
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

    pub fn hints(mut self: Box<Self>, hints: impl IntoIterator<Item = Step>) -> Box<Self> {
        self.hints.extend(hints);
        self
    }

    pub fn cause(mut self: Box<Self>, cause: impl ToString) -> Box<Self> {
        self.causes.push(cause.to_string());
        self
    }

    pub fn docs(mut self: Box<Self>, topic: &str) -> Box<Self> {
        self.docs = Some(topic.to_owned());
        self
    }

    /// The failure as it appears in JSON output.
    pub fn note(&self) -> ErrorNote {
        ErrorNote {
            kind: self.kind.name_and_exit().0.to_owned(),
            message: self.message.clone(),
            causes: self.causes.clone(),
            seen: self.seen.clone(),
            hint: self.steps().first().map(Step::to_string),
            place: self.place.clone(),
        }
    }

    pub fn text(&self, paint: Paint) -> String {
        self.message_text(paint) + &self.hints_text(paint)
    }

    /// What has failed, and why.
    pub fn message_text(&self, paint: Paint) -> String {
        let message = words::escaped_except_backslashes(&self.message);
        let mut text = format!("{} {message}\n", paint.bad("error:"));
        let mut fact = |label: &str, value: &str| {
            text.push_str(&format!(
                "  {:<9} {}\n",
                format!("{label}:"),
                words::escaped_except_backslashes(value)
            ));
        };
        if let Some(place) = self.place.as_ref().filter(|_| !paint.is_brief) {
            let bytes = words::count(place.len_bytes, "byte", "bytes");
            fact("place", &format!("offset {}, {bytes}", words::grouped(place.offset_bytes)));
        }
        // The facts of a finding are checksums and the like, which do not change the next step.
        for (label, value) in
            self.facts.iter().filter(|_| !paint.is_brief || self.finding.is_none())
        {
            fact(label, value);
        }
        for seen in &self.seen {
            text.push_str(&format!("  {}\n", words::escaped_except_backslashes(seen)));
        }
        let mut text = paint.folded(&text) + &findings::text(&self.findings, paint);
        for cause in &self.causes {
            text.push_str(
                &paint.folded(&format!("cause: {}\n", words::escaped_except_backslashes(cause))),
            );
        }
        text
    }

    /// What to do about it.
    pub fn hints_text(&self, paint: Paint) -> String {
        let line = |hint: &Step| hint.escaped().lines(&paint.strong("hint:"), paint);
        let mut text: String = step::shown(&self.steps(), true, paint).iter().map(line).collect();
        if let Some(topic) = &self.docs {
            text.push_str(&format!("docs: raftlog explain {topic}\n"));
        }
        text
    }
}

/// The input for building hints: the command line, and the path that the failure is about.
#[derive(Clone)]
pub struct Context {
    pub fs: Arc<dyn Fs>,
    /// What was recognised at `path`.
    pub found: Option<Found>,
    pub line: Line,
    pub path: PathBuf,
    /// The exit code, if a signal was received.
    pub signal_exit: Option<Exit>,
}

impl Context {
    /// For an error in reading a store that is open.
    pub fn of(self, description: &Recognised) -> Context {
        Context { found: Some(Found::Store(Box::new(description.clone()))), ..self }
    }

    /// The command line with the flags `more` added. `--dry-run` is kept, so that a hint never does
    /// more than the operator asked for.
    pub fn rerun_with(&self, more: &str) -> String {
        self.line.printed_with(more)
    }

    /// The same failure of a command line without the flags that have these `names`.
    pub fn without(&self, names: &[&str]) -> Context {
        Context { line: self.line.without(names), ..self.clone() }
    }

    /// The command line with the flags `more` in place of those that name tables and encodings.
    pub fn without_tables(&self, more: &str) -> String {
        let of_tables = REDB_FLAGS.into_iter().filter(|flag| *flag != "redb-file-pattern");
        self.without(&Vec::from_iter(of_tables)).rerun_with(more)
    }

    /// The command line with `others` in place of the path. `None` if that is not in it.
    pub fn with_paths(&self, others: &[&Path]) -> Option<String> {
        self.line.has_path(&self.path).then(|| self.replacing(&[(&self.path, others)]))
    }

    /// The command line with other paths in the place of some. Every other argument is kept, because a
    /// hint without `--dry-run` or `--exclude` would do what the operator has ruled out.
    pub fn replacing(&self, changes: &[(&Path, &[&Path])]) -> String {
        self.line.replacing(changes).printed()
    }

    pub fn command_line(&self) -> String {
        self.line.printed()
    }

    /// The command line that carries out the plan of this dry run.
    pub fn without_dry_run(&self) -> String {
        let flags: &[&str] =
            if self.is_live_plan() { &["dry-run", "live", "pause"] } else { &["dry-run"] };
        self.line.without(flags).printed()
    }

    /// [`Context::without_dry_run`], with its condition.
    pub fn step_after_plan(&self) -> Step {
        let say = self.is_live_plan().then(|| "stop the server, and then run".to_owned());
        Step { say, ..Step::run(self.without_dry_run()) }
    }

    /// Whether this is the dry run, beside a running server, of a command that needs a stopped one.
    fn is_live_plan(&self) -> bool {
        self.has("live") && self.line.grammar.live == Live::InDryRun
    }

    /// Whether the command line has the flag with this `name`, in any spelling.
    pub fn has(&self, name: &str) -> bool {
        self.line.has(name)
    }

    pub fn is_command(&self, name: &str) -> bool {
        self.line.grammar.command == name
    }

    /// Another command that reads the same path.
    pub fn on_path(&self, command: &str) -> String {
        let has_live = Grammar::of(command).is_some_and(|it| it.live == Live::Always);
        let live = if has_live && self.has("live") { " --live" } else { "" };
        location::command(command, &self.path, "") + live
    }

    /// The flags that locate the log of the path, each with a leading space.
    pub fn redb_flags(&self) -> String {
        location::flags(&[&self.path])
    }

    /// The `--redb-*` flags as the command line has them, each with a leading space.
    pub(super) fn given_redb_flags(&self) -> String {
        let given = self.line.flags.iter().filter(|flag| REDB_FLAGS.contains(&flag.name.as_str()));
        given.map(|flag| format!(" {}", flag.printed())).collect()
    }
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
