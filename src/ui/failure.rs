//! The error type of all commands, [`Failure`] (what happened, where, and what to do next), and the
//! [`Context`] from which suggested commands are built.

use std::ffi::OsString;
use std::path::{Path, PathBuf};

use crate::model::remedy::Advice;
use crate::model::{Finding, Findings, Place};
use crate::store::{Found, Recognised};
use crate::ui::grammar::{Grammar, Live};
use crate::ui::quote::{REDB_FLAGS, quoted, quoted_path};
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
    pub arguments: Vec<OsString>,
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
        // If `more` sets `--lock-timeout`, it replaces any shorter timeout that the command line
        // already has.
        let flag_to_replace = Some("--lock-timeout").filter(|flag| more.starts_with(flag));
        let mut words = self.words_without(flag_to_replace);
        // After `--`, a flag would be taken for a path.
        let end = words.iter().position(|word| word == "--").unwrap_or(words.len());
        words.insert(end, more.to_owned());
        words.join(" ")
    }

    /// The command line with the flags `more` in place of those that name tables and encodings.
    pub fn without_tables(&self, more: &str) -> String {
        let mut context = self.clone();
        for flag in REDB_FLAGS.into_iter().filter(|flag| *flag != "--redb-file-pattern") {
            context.arguments = context.arguments_without(Some(flag));
        }
        context.rerun_with(more)
    }

    /// The command line with `others` in place of the path. `None` if that is not in it.
    pub fn with_paths(&self, others: &[&Path]) -> Option<String> {
        self.place_of(&self.path, &[])?;
        Some(self.replacing(&[(&self.path, others)]))
    }

    /// The command line with other paths in the place of some. Every other argument is kept, because a
    /// hint without `--dry-run` or `--exclude` would do what the operator has ruled out.
    pub fn replacing(&self, changes: &[(&Path, &[&Path])]) -> String {
        let mut words: Vec<String> = self.arguments.iter().map(|word| quoted(word)).collect();
        let mut changed = Vec::new();
        for (old, new) in changes.iter().rev() {
            let Some((at, flag)) = self.place_of(old, &changed) else { continue };
            let new: Vec<_> = new.iter().map(|it| format!("{flag}{}", quoted_path(it))).collect();
            words.splice(at..=at, [new.join(" ")]);
            changed.push(at);
        }
        words.retain(|word| !word.is_empty());
        format!("raftlog {}", words.join(" "))
    }

    /// The last argument outside `except` that gives `path`, and the `--flag=` before the path, if any.
    fn place_of(&self, path: &Path, except: &[usize]) -> Option<(usize, &str)> {
        /// Their values may be spelled like a path of the same command.
        const NO_PATH: [&str; 5] = ["--exclude", "--group", "--key", "--prefix", "--grep"];
        let is_value = |at: usize| {
            let before = at.checked_sub(1).and_then(|before| self.arguments.get(before));
            before.is_some_and(|before| NO_PATH.iter().any(|flag| before == flag))
        };
        let words = self.arguments.iter().enumerate().rev();
        let mut words = words.filter(|(at, _)| !except.contains(at) && !is_value(*at));
        let whole = words.clone().find(|(_, word)| Path::new(word) == path);
        whole.map(|(at, _)| (at, "")).or_else(|| {
            words.find_map(|(at, word)| {
                let word = word.to_str()?;
                let (flag, value) = word.split_once('=')?;
                let is_path = flag.starts_with("--") && !NO_PATH.contains(&flag);
                (is_path && Path::new(value) == path).then_some((at, word.strip_suffix(value)?))
            })
        })
    }

    pub fn command_line(&self) -> String {
        self.words_without(None).join(" ")
    }

    /// The command line that carries out the plan of this dry run.
    pub fn without_dry_run(&self) -> String {
        let needs_stop = self.is_live_plan();
        let mut words = self.words_without(needs_stop.then_some("--pause"));
        words.retain(|word| word != "--dry-run" && !(needs_stop && word == "--live"));
        words.join(" ")
    }

    /// [`Context::without_dry_run`], with its condition.
    pub fn step_after_plan(&self) -> Step {
        let say = self.is_live_plan().then(|| "stop the server, and then run".to_owned());
        Step { say, ..Step::run(self.without_dry_run()) }
    }

    /// Whether this is the dry run, beside a running server, of a command that needs a stopped one.
    fn is_live_plan(&self) -> bool {
        self.has("--live") && self.live() == Some(Live::InDryRun)
    }

    /// When the command of this command line accepts `--live`.
    pub fn live(&self) -> Option<Live> {
        Grammar::in_line(&self.arguments).map(|it| it.live)
    }

    /// The command line without `flag` and its value.
    pub fn without(&self, flag: &str) -> String {
        self.words_without(Some(flag)).join(" ")
    }

    fn words_without(&self, flag: Option<&str>) -> Vec<String> {
        let arguments = self.arguments_without(flag);
        ["raftlog".to_owned()]
            .into_iter()
            .chain(arguments.iter().map(|word| quoted(word)))
            .collect()
    }

    pub fn arguments_without(&self, flag: Option<&str>) -> Vec<OsString> {
        // The value of a short flag may follow it directly, as in `-oFILE`.
        let is_short = flag.is_some_and(|flag| matches!(flag.as_bytes(), [b'-', b'a'..=b'z']));
        let mut words = Vec::new();
        let mut arguments = self.arguments.iter();
        while let Some(argument) = arguments.next() {
            let text = argument.to_string_lossy();
            match flag.and_then(|flag| text.strip_prefix(flag)) {
                Some("") => {
                    let _value_of_flag = arguments.next();
                }
                Some(value) if is_short || value.starts_with('=') => {}
                _ => words.push(argument.clone()),
            }
        }
        words
    }

    /// Whether `flag` was given under this name, with or without `=`.
    pub fn has_flag(&self, flag: &str) -> bool {
        self.arguments_without(Some(flag)) != self.arguments
    }

    /// Whether the command line runs this command. A path may have the same name.
    pub fn is_command(&self, name: &str) -> bool {
        Grammar::in_line(&self.arguments).is_some_and(|grammar| grammar.command == name)
    }

    pub fn has(&self, word: &str) -> bool {
        self.arguments.iter().any(|argument| argument == word)
    }

    /// Another command that reads the same path.
    pub fn on_path(&self, command: &str) -> String {
        let has_live = Grammar::of(command).is_some_and(|it| it.live == Live::Always);
        let live = if has_live && self.has("--live") { " --live" } else { "" };
        location::command(command, &self.path, "") + live
    }

    /// The flags that locate the log of the path, each with a leading space.
    pub fn redb_flags(&self) -> String {
        location::flags(&[&self.path])
    }

    /// The `--redb-*` flags as the command line has them, each with a leading space.
    pub(super) fn given_redb_flags(&self) -> String {
        let mut flags = String::new();
        let mut arguments = self.arguments.iter();
        while let Some(argument) = arguments.next() {
            let text = argument.to_string_lossy();
            let flag = text.split_once('=').map_or(&*text, |(flag, _)| flag);
            if !REDB_FLAGS.contains(&flag) {
                continue;
            }
            flags.push_str(&format!(" {}", quoted(argument)));
            if flag == text {
                let value = arguments.next().map(|value| quoted(value));
                flags.extend(value.map(|value| format!(" {value}")));
            }
        }
        flags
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

    #[test]
    fn hints_quote_the_command_line_and_keep_dry_run() {
        let context = |arguments: &[&str], path: &str| Context {
            arguments: arguments.iter().map(Into::into).collect(),
            path: path.into(),
            signal_exit: None,
            fs: Arc::new(crate::vfs::os::OsFs),
            found: None,
        };
        let dry = context(&["migrate", "a b.redb", "--dry-run", "x"], "a b.redb");
        assert_eq!(dry.rerun_with("--yes"), "raftlog migrate 'a b.redb' --dry-run x --yes");
        assert_eq!(dry.without_dry_run(), "raftlog migrate 'a b.redb' x");
        assert_eq!(dry.on_path("verify"), "raftlog verify 'a b.redb'");
        let redb = ["verify", "--redb-codec=raw", "x", "--redb-logs-table", "my log", "-q"];
        let wanted = "raftlog inspect x --redb-codec=raw --redb-logs-table 'my log'";
        location::record(context(&redb, "x").given_redb_flags(), std::iter::empty());
        assert_eq!(context(&redb, "x").on_path("inspect"), wanted);
        let with_timeouts = ["verify", "--lock-timeout", "1s", "x", "--lock-timeout=2s"];
        let wanted = "raftlog verify x --lock-timeout 30s";
        assert_eq!(context(&with_timeouts, "x").rerun_with("--lock-timeout 30s"), wanted);
        let after_dashes = context(&["verify", "--", "-x"], "-x");
        let wanted = "raftlog verify --lock-timeout 30s -- -x";
        assert_eq!(after_dashes.rerun_with("--lock-timeout 30s"), wanted);
    }
}
