//! Turns the steps of a procedure, which a format or a server has written down as [`Word`]s, into [`Step`]s.

use std::path::Path;

use raftlog_model::Verb;
use raftlog_model::change::Losses;
use raftlog_model::remedy::{ProcedureStep, Word};

use crate::advice::installing::command_to_apply_later;
use crate::advice::names::{beside, new_path, subject_name};
use crate::advice::{
    Flag, Invocation, Locations, Offer, Part, ShellCommand, Spelling, Step, Value,
};

/// Completes the commands of one procedure.
pub(super) struct Completion<'c> {
    pub locations: &'c Locations,
    /// The node that the procedure is for.
    pub subject: &'c Path,
    /// The name of the procedure.
    pub name: &'c str,
    /// What its changes lose.
    pub losses: Losses,
    /// The losses that its commands must allow.
    pub needed: Losses,
    pub offer: Offer<'c>,
}

/// Steps for `subject` that belong to no remedy, with free names for the files that they make.
pub fn steps_of(steps: &[ProcedureStep], subject: &Path, locations: &Locations) -> Vec<Step> {
    Completion::without_remedy(subject, locations).steps(steps)
}

/// The command that these `words` stand for, which belong to no remedy.
pub fn command_of(words: &[Word], subject: &Path, locations: &Locations) -> ShellCommand {
    Completion::without_remedy(subject, locations).command(words)
}

/// The command that carries out the actions of the remedies called `name`, without consent to a loss.
pub(super) fn command_to_carry_out(node: &Path, name: &str, locations: &Locations) -> Invocation {
    locations.command(Verb::Repair, node).switch("in-place").flag("remedy", name)
}

impl<'c> Completion<'c> {
    fn without_remedy(subject: &'c Path, locations: &'c Locations) -> Completion<'c> {
        // Nothing says what a result of these steps would lose.
        Completion {
            locations,
            subject,
            name: "",
            losses: Losses::ALL,
            needed: Losses::ALL,
            offer: Offer::Alone,
        }
    }

    pub fn steps(&self, steps: &[ProcedureStep]) -> Vec<Step> {
        let step = |ProcedureStep { say, command, .. }: &ProcedureStep| Step {
            say: say.clone(),
            command: (!command.is_empty()).then(|| self.command(command)),
            ..Step::default()
        };
        steps.iter().map(step).collect()
    }

    /// The command that carries out the actions of the procedure.
    pub fn change(&self) -> Invocation {
        command_to_carry_out(self.subject, self.name, self.locations)
            .consenting(self.needed, self.offer)
    }

    fn command(&self, mut words: &[Word]) -> ShellCommand {
        let mut command = ShellCommand::default();
        while let Some(word) = words.split_off_first() {
            let part = match word {
                Word::Raftlog(verb) => Part::Raftlog(self.invocation(*verb, &mut words)),
                Word::Change(_) => Part::Raftlog(self.change()),
                Word::Apply { result, suffix, node } => {
                    Part::Raftlog(self.apply(result, *suffix, node))
                }
                Word::Shell(text) => Part::Shell(text),
                Word::Glue => Part::Glue,
                other => Part::Value(self.value(other)),
            };
            command = command.part(part);
        }
        command
    }

    /// Takes the arguments of `verb` from the front of `words`.
    fn invocation(&self, verb: Verb, words: &mut &[Word]) -> Invocation {
        let mut invocation = Invocation::new(verb);
        loop {
            (invocation, *words) = match *words {
                [] | [Word::Shell(_), ..] => return invocation,
                [Word::Switch(name), rest @ ..] => (invocation.switch(name), rest),
                [Word::Flag(name), Word::Glue, value, rest @ ..] => {
                    let flag =
                        Flag { spelling: Spelling::Joined, ..Flag::new(name, self.value(value)) };
                    (invocation.flags([flag]), rest)
                }
                [Word::Flag(name), value, rest @ ..] => {
                    (invocation.flag(name, self.value(value)), rest)
                }
                [Word::Node(node), rest @ ..] => {
                    (invocation.argument(node).flags(self.locations.flags(&[node])), rest)
                }
                [value, rest @ ..] => (invocation.argument(self.value(value)), rest),
            };
        }
    }

    fn value(&self, word: &Word) -> Value {
        match word {
            Word::Path(path) | Word::Node(path) => path.into(),
            Word::Text(text) => text.as_str().into(),
            Word::Blank(name) => Value::Blank(name),
            Word::Variable(name) => Value::Variable(name),
            Word::Unused(path, suffix) => new_path(&beside(path), suffix).into(),
            _ => new_path(&subject_name(self.subject), ".aside").into(),
        }
    }

    fn apply(&self, result: &Path, suffix: Option<&str>, node: &Path) -> Invocation {
        let unused = suffix.map(|suffix| new_path(&beside(result), suffix));
        let result = unused.as_deref().unwrap_or(result);
        match command_to_apply_later(result, node, self.losses, self.locations) {
            Some(apply) => apply.consenting(self.needed, self.offer),
            // This says why the node cannot be read.
            None => self.locations.command(Verb::Verify, node),
        }
    }
}
