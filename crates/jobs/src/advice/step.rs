//! One thing that the operator should do, and the ways to join lists of such steps.

use raftlog_model::Code;

use crate::advice::ShellCommand;
use crate::words;

/// One thing to do: a sentence, a command, or both.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Step {
    /// What to do, or under which condition. `None` if the command needs no explanation.
    pub say: Option<String>,
    /// The command, which a script may run. `None` if the step needs a person.
    pub command: Option<ShellCommand>,
    /// A command that only a person may choose to run.
    pub command_for_person: Option<ShellCommand>,
    /// Who is shown the sentence.
    pub audience: Audience,
    /// How prominent the step is.
    pub rank: Rank,
    /// Whether a healthy node can do without it: a further check, tidying, or advice that a change has
    /// already given. A step that prevents a loss of data is never routine.
    pub is_routine: bool,
    /// The code that its command explains.
    pub explained_code: Option<Code>,
}

/// Who is shown the sentence of a step. All are shown its command.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum Audience {
    /// People and scripts.
    #[default]
    All,
    /// Scripts get the bare command, which they may run.
    People,
    /// People have just read the same sentence in the previous step.
    Scripts,
}

/// How prominent a step is in text. JSON has all steps, in their given order.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Rank {
    /// Part of the best course of action.
    #[default]
    Main,
    /// Another course of action, which `-v` shows.
    Alternative,
    /// A command that only gives more information, which `-v` shows.
    Reference,
}

impl Step {
    /// A step without a command.
    pub fn say(sentence: impl Into<String>) -> Step {
        Step { say: Some(sentence.into()), ..Step::default() }
    }

    /// A step without a sentence.
    pub fn run(command: impl Into<ShellCommand>) -> Step {
        Step { command: Some(command.into()), ..Step::default() }
    }

    /// A step with a sentence and a command.
    pub fn both(sentence: impl Into<String>, command: impl Into<ShellCommand>) -> Step {
        Step { say: Some(sentence.into()), ..Step::run(command) }
    }

    /// The same step, which only a person may choose. A script finds no command in it.
    pub(crate) fn for_a_person(self) -> Step {
        let command_for_person = self.command.or(self.command_for_person);
        Step { command: None, command_for_person, ..self }
    }

    /// The same command, with a `sentence` that only people are shown.
    pub(crate) fn introduced(self, sentence: impl Into<String>) -> Step {
        Step { say: Some(sentence.into()), audience: Audience::People, ..self }
    }

    /// The same step, at most as prominent as `rank`.
    pub(crate) fn ranked(self, rank: Rank) -> Step {
        Step { rank: self.rank.max(rank), ..self }
    }

    /// See [`Step::is_routine`].
    pub(crate) fn routine(self) -> Step {
        Step { is_routine: true, ..self }
    }

    /// Whether it is part of the best course of action.
    pub fn is_main(&self) -> bool {
        self.rank == Rank::Main
    }

    /// Without characters that a terminal would obey. A command loses them when it is quoted.
    pub fn escaped(&self) -> Step {
        Step { say: self.say.as_deref().map(words::escaped_except_backslashes), ..self.clone() }
    }
}

/// Adds the steps of one more remedy. The node is saved only once, since the name of the archive is
/// then taken, and a closing sentence that both have stands only at the end.
pub(crate) fn append_remedy(steps: &mut Vec<Step>, mut more: Vec<Step>) {
    steps.pop_if(|last| last.command.is_none() && more.last() == Some(last));
    more.retain(|step| step.command.is_none() || !steps.contains(step));
    steps.append(&mut more);
}

/// Adds a `step` unless its command is there already. Text does not repeat the previous sentence.
pub(crate) fn append_alike(steps: &mut Vec<Step>, mut step: Step) {
    if steps.iter().any(|earlier| earlier.command == step.command) {
        return;
    }
    if steps.last().is_some_and(|previous| previous.say == step.say) {
        step.audience = Audience::Scripts;
    }
    steps.push(step);
}
