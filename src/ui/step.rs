//! One thing that the operator should do: a sentence, a shell command, or both.

use std::fmt::{self, Display};

use schemars::JsonSchema;
use serde::Serialize;

use crate::ui::report::{Paint, words};

/// One thing to do.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, JsonSchema)]
pub struct Step {
    /// What to do, or under which condition; null if the command needs no explanation.
    pub say: Option<String>,
    /// The command for `sh`; null if the step must be done manually.
    pub command: Option<String>,
    /// What the text shows instead.
    #[serde(skip)]
    pub in_text: Option<Box<Step>>,
}

impl Step {
    pub fn say(sentence: impl Into<String>) -> Step {
        Step { say: Some(sentence.into()), ..Step::default() }
    }

    pub fn run(command: impl Into<String>) -> Step {
        Step { command: Some(command.into()), ..Step::default() }
    }

    pub fn both(sentence: impl Into<String>, command: impl Into<String>) -> Step {
        Step { say: Some(sentence.into()), ..Step::run(command) }
    }

    /// A step that only a person may choose. A script finds no `command` in it.
    pub fn for_a_person(self) -> Step {
        let say = if self.say.is_some() { self.to_string() } else { format!("or run {self}") };
        Step { say: Some(say), command: None, in_text: Some(Box::new(self)) }
    }

    /// The step after a `label` of five columns.
    pub fn lines(&self, label: &str, paint: Paint) -> String {
        format!("{label} {}\n", self.indented("next: ".len(), paint))
    }

    /// The step from column `indent` on. On a terminal its sentence is wrapped between words. Its command
    /// has a line of its own and is never wrapped, so that it can be copied.
    pub fn indented(&self, indent: usize, paint: Paint) -> String {
        if let Some(step) = &self.in_text {
            return step.indented(indent, paint);
        }
        let width = paint.width.map(|width| width.saturating_sub(indent).max(20));
        let colon = if self.command.is_some() { ":" } else { "" };
        let said = self.say.iter().flat_map(|say| words::wrap(&format!("{say}{colon}"), width));
        let lines: Vec<String> = said.chain(self.command.clone()).collect();
        lines.join(&format!("\n{:indent$}", ""))
    }

    /// Without characters that a terminal would obey.
    pub fn escaped(&self) -> Step {
        let escaped =
            |text: &Option<String>| text.as_deref().map(words::escaped_except_backslashes);
        let in_text = self.in_text.as_ref().map(|step| Box::new(step.escaped()));
        Step { say: escaped(&self.say), command: escaped(&self.command), in_text }
    }
}

impl Display for Step {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        let parts: Vec<&str> = self.say.iter().chain(&self.command).map(String::as_str).collect();
        out.write_str(&parts.join(": "))
    }
}

/// Adds the steps of one more remedy. The node is saved only once, since the name of the archive is
/// then taken, and a closing sentence that both have stands only at the end.
pub fn append_remedy(steps: &mut Vec<Step>, mut more: Vec<Step>) {
    steps.pop_if(|last| last.command.is_none() && more.last() == Some(last));
    more.retain(|step| step.command.is_none() || !steps.contains(step));
    steps.append(&mut more);
}

/// What is worth doing after a command.
#[derive(Default)]
pub struct Next(pub Vec<Step>);

impl Next {
    pub fn push(&mut self, command: String) {
        self.0.push(Step::run(command));
    }

    pub fn extend(&mut self, commands: impl IntoIterator<Item = String>) {
        self.0.extend(commands.into_iter().map(Step::run));
    }

    pub fn steps(&mut self, steps: impl IntoIterator<Item = Step>) {
        self.0.extend(steps);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_command_has_a_line_of_its_own_and_is_never_wrapped() {
        let mut narrow = Paint::PLAIN;
        narrow.width = Some(30);
        let step = Step::both("if you can read the old log again", "raftlog verify 'a long name'");
        insta::assert_snapshot!(step.lines("hint:", narrow), @r"
        hint: if you can read the old
              log again:
              raftlog verify 'a long name'
        ");
        insta::assert_snapshot!(step.lines("hint:", Paint::PLAIN), @r"
        hint: if you can read the old log again:
              raftlog verify 'a long name'
        ");
    }
}
