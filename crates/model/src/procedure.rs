//! A remedy that only one server or library needs. It brings its own words, so that no shared code
//! has to know it.

use std::fmt;
use std::path::PathBuf;

use crate::Verb;

use crate::change::{Action, Losses};
use crate::remedy::{Loss, Lost, Remedy};

/// The steps of a remedy of one server.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Procedure {
    /// Its name, in kebab-case.
    pub name: &'static str,
    /// What is gone afterwards.
    pub loses: Loss,
    /// The entries that it gives up, as far as they are known by index.
    pub lost: Vec<Lost>,
    /// The steps, in order.
    pub steps: Vec<ProcedureStep>,
    /// What the message of its finding ends with, including the punctuation before it.
    pub ending: String,
    /// Whether it is carried out on the files of this node, rather than on its cluster.
    pub is_local: bool,
    /// Whether the node is to be saved before the first step.
    pub needs_backup: bool,
    /// Why the server cannot use a repaired log, if that is the reason for it.
    pub because: Option<&'static str>,
    /// What its actions give up, if that is less than `loses` implies.
    pub(crate) losses: Option<Losses>,
}

/// One thing to do: a sentence, a shell command, or both.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct ProcedureStep {
    /// What to do, or under which condition.
    pub say: Option<String>,
    /// The words of the command. Empty if the step needs a person.
    pub command: Vec<Word>,
}

/// A word of a command, before any quoting. Names for new files are chosen when the command is shown.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Word {
    /// Begins a command of raftlog. Its arguments follow, up to the next [`Word::Shell`].
    Raftlog(Verb),
    /// A flag of raftlog without a value, and without its dashes.
    Switch(&'static str),
    /// A flag of raftlog, without its dashes. The next word is its value.
    Flag(&'static str),
    /// Fixed text for the shell: the name and the flags of another program, or an operator.
    Shell(&'static str),
    /// Joins its neighbours without a space. After a [`Word::Flag`], it stands for `=`.
    Glue,
    /// A path.
    Path(PathBuf),
    /// Any other argument.
    Text(String),
    /// A name in capitals, which the operator has to replace.
    Blank(&'static str),
    /// A variable of the shell, which the operator has to set.
    Variable(&'static str),
    /// A free name that is this path with this suffix.
    Unused(PathBuf, &'static str),
    /// A free name for a directory outside the node, for what is moved away.
    Aside,
    /// The whole command that makes raftlog carry out these actions.
    Change(Vec<Action>),
    /// The path of a node, and the flags that locate its log.
    Node(PathBuf),
    /// The whole command that installs what another program writes.
    Apply {
        /// The path of the result.
        result: PathBuf,
        /// If it is given, the result has the name that [`Word::Unused`] makes of both.
        suffix: Option<&'static str>,
        /// The node or log that the result replaces.
        node: PathBuf,
    },
}

#[doc(hidden)]
impl Procedure {
    /// A procedure without steps.
    pub fn new(name: &'static str, loses: Loss) -> Procedure {
        Procedure {
            name,
            loses,
            lost: Vec::new(),
            steps: Vec::new(),
            ending: String::new(),
            is_local: false,
            needs_backup: false,
            because: None,
            losses: None,
        }
    }

    /// A procedure that is one sentence, which also ends the message.
    pub fn sentence(name: &'static str, loses: Loss, text: &str) -> Procedure {
        Procedure::sentences(name, loses, [text])
    }

    /// A procedure with a step for each of these sentences, which also end the message.
    pub fn sentences<S: AsRef<str>>(
        name: &'static str,
        loses: Loss,
        sentences: impl IntoIterator<Item = S>,
    ) -> Procedure {
        sentences.into_iter().fold(Procedure::new(name, loses), |mut procedure, sentence| {
            procedure.ending.extend([". ", sentence.as_ref()]);
            procedure.say(sentence.as_ref())
        })
    }

    /// Adds a step without a command.
    pub fn say(self, sentence: &str) -> Procedure {
        self.step(sentence, [])
    }

    pub fn giving_up(self, losses: Losses) -> Procedure {
        Procedure { losses: Some(losses), ..self }
    }

    pub fn ending(self, ending: impl Into<String>) -> Procedure {
        Procedure { ending: ending.into(), ..self }
    }

    /// Adds a step. One of the two may be empty.
    pub fn step(mut self, say: &str, command: impl Into<Vec<Word>>) -> Procedure {
        let say = (!say.is_empty()).then(|| say.to_owned());
        self.steps.push(ProcedureStep { say, command: command.into() });
        self
    }

    /// Adds a step that changes the node's files.
    pub fn change(self, say: &str, actions: impl IntoIterator<Item = Action>) -> Procedure {
        self.step(say, [Word::Change(actions.into_iter().collect())])
    }

    pub fn because(self, why: &'static str) -> Procedure {
        Procedure { because: Some(why), ..self }
    }

    pub fn local(self) -> Procedure {
        Procedure { is_local: true, ..self }
    }

    pub fn after_backup(self) -> Procedure {
        Procedure { needs_backup: true, ..self }
    }

    pub fn losing(self, lost: Lost) -> Procedure {
        Procedure { lost: vec![lost], ..self }
    }
}

impl From<Procedure> for Remedy {
    fn from(procedure: Procedure) -> Remedy {
        Remedy::Procedure(Box::new(procedure))
    }
}

impl Word {
    #[doc(hidden)]
    pub fn text(text: impl fmt::Display) -> Word {
        Word::Text(text.to_string())
    }

    #[doc(hidden)]
    pub fn path(path: impl Into<PathBuf>) -> Word {
        Word::Path(path.into())
    }
}
