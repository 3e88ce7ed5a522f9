//! What keeps a rollback from writing a group as its application would have, and what removes that obstacle.

use std::fmt;

use crate::formats::embedded::Record;
use crate::formats::embedded::raft_rs::USE_EXPORT_TO;

/// The simplest rollback that works in spite of an obstacle.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum RollbackRoute {
    /// The usual one, as long as the application does what it has done on redb.
    Migrate,
    /// The usual one, once the user has answered a question with a layout file or a key.
    Layout,
    /// None, until the user has acted on a refusal that no recorded answer removes.
    Refused,
    /// Only the application's own code.
    Export,
    /// The same, and an adapter does not even start on the converted log.
    ImportAndExport,
}

/// What a node must do before a rollback meets an obstacle.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Onset {
    /// No more than append and vote.
    Running,
    /// Learn a term without voting in it.
    TermWithoutVote,
    /// Delete old entries.
    Compaction,
    /// Delete every entry of a term.
    CompactionOfTerm,
}

/// What the result lacks if the user accepts an obstacle.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Omission {
    /// So many stable keys.
    Keys(u64),
    /// The record of the last purged entry.
    PurgeMark,
    /// The current commit index.
    CommitIndex,
    /// A snapshot of all purged entries.
    Snapshot,
}

/// The flag with which the user declares that the application rolls back with `export_to`.
const BY_EXPORT: &str = "--rollback-by-export";

/// What a rollback needs to know, short enough for one line.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Question {
    /// The question itself.
    pub text: String,
    /// The flags to choose from.
    pub answers: Vec<String>,
    /// The same choice for a layout file: sentences, each followed by its indented lines of TOML.
    pub layout_lines: Vec<String>,
}

impl Question {
    /// The answer that a corrected layout file gives.
    pub(crate) const LAYOUT_FLAG: &str = "--redb-layout FILE";

    pub(crate) fn new(
        text: impl Into<String>,
        answers: impl IntoIterator<Item = impl Into<String>>,
    ) -> Question {
        let answers = answers.into_iter().map(Into::into).collect();
        Question { text: text.into(), answers, layout_lines: Vec::new() }
    }

    /// Adds one choice for a layout file: the sentence that says when it applies, and its `lines`.
    pub(crate) fn with_choice(mut self, sentence: &str, lines: &[impl AsRef<str>]) -> Question {
        self.layout_lines.push(format!("{sentence}:"));
        self.layout_lines.extend(lines.iter().map(|line| format!("  {}", line.as_ref())));
        self
    }
}

impl fmt::Display for Question {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", self.text, self.answers.join(" or "))
    }
}

/// A reason for which a rollback is refused, now or later.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Obstacle {
    /// What raftlog does not know, or cannot write.
    pub cause: String,
    /// What the user does about it.
    pub remedy: String,
    /// The rollback that works nevertheless.
    pub route: RollbackRoute,
    /// When the rollback meets it.
    pub onset: Onset,
    /// `None` if no consent lets the rollback go on.
    pub omission: Option<Omission>,
    /// The record of an adapter whose key is unknown.
    pub record: Option<Record>,
    /// Whether it is a row that raftlog does not understand.
    pub is_unknown_row: bool,
    /// Whether the user has declared this route, so that nothing is left to answer.
    pub is_declared: bool,
    /// The short form of `cause` and `remedy`.
    pub short_form: Option<Box<Question>>,
}

impl Obstacle {
    /// An obstacle that `remedy` removes, and that leaves this `route` until then.
    pub fn new(route: RollbackRoute, cause: impl Into<String>, remedy: &str) -> Obstacle {
        Obstacle {
            cause: cause.into(),
            remedy: remedy.to_owned(),
            route,
            onset: Onset::Running,
            omission: None,
            record: None,
            is_unknown_row: false,
            is_declared: false,
            short_form: None,
        }
    }

    /// A fact that only the user can supply, with this `answer`.
    pub(crate) fn question(cause: impl Into<String>, answer: &str) -> Obstacle {
        Obstacle::new(RollbackRoute::Layout, cause, answer)
    }

    /// A fault in the layout, which the user corrects as `answer` says.
    pub(crate) fn about_layout(cause: impl Into<String>, answer: &str) -> Obstacle {
        let cause = cause.into();
        let question = Question::new(format!("{cause}:"), [Question::LAYOUT_FLAG]);
        Obstacle::question(cause, answer).in_short(question)
    }

    /// The user's declaration that the application rolls back with its own code.
    pub(crate) fn declared_export() -> Obstacle {
        let cause = format!("the log has been marked with {BY_EXPORT}");
        Obstacle { is_declared: true, ..Obstacle::unwritable(cause) }
    }

    /// A value that raftlog cannot write, whatever it is told.
    pub(crate) fn unwritable(cause: impl Into<String>) -> Obstacle {
        Obstacle::new(RollbackRoute::Export, cause, USE_EXPORT_TO)
    }

    pub(crate) fn omitting(self, omission: Omission) -> Obstacle {
        Obstacle { omission: Some(omission), ..self }
    }

    pub(crate) fn in_short(self, question: Question) -> Obstacle {
        Obstacle { short_form: Some(Box::new(question)), ..self }
    }

    /// What the user is asked. `None` unless the obstacle [needs an answer](Obstacle::needs_answer).
    pub fn open_question(&self) -> Option<Question> {
        if !self.needs_answer() {
            return None;
        }
        if let Some(question) = &self.short_form {
            return Some(Question::clone(question));
        }
        let answer = if self.route == RollbackRoute::Export { BY_EXPORT } else { &self.remedy };
        Some(Question::new(format!("{}:", self.cause), [answer]))
    }

    /// Whether the user must act before the rollback works in every state of a healthy node.
    pub fn needs_answer(&self) -> bool {
        self.route > RollbackRoute::Migrate && !self.is_declared
    }
}

impl fmt::Display for Obstacle {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Obstacle { cause, remedy, .. } = self;
        if self.is_declared {
            return write!(f, "{cause}; to roll back, {remedy}");
        }
        let rollback = match self.onset {
            Onset::Compaction | Onset::CompactionOfTerm => {
                "after the FastLog has been purged, a rollback"
            }
            Onset::Running | Onset::TermWithoutVote => "a later rollback",
        };
        match self.route {
            RollbackRoute::ImportAndExport => write!(f, "the adapter will not open the FastLog")?,
            RollbackRoute::Refused | RollbackRoute::Export => {
                write!(f, "{rollback} to redb is refused")?
            }
            RollbackRoute::Migrate => write!(f, "{rollback} to redb may be refused")?,
            RollbackRoute::Layout => write!(f, "{rollback} to redb needs more information")?,
        }
        write!(f, ": {cause}; {remedy}")
    }
}
