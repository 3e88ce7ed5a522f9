//! One thing that the operator should do: a sentence, a shell command, or both.

use std::fmt::{self, Display};
use std::path::Path;

use schemars::JsonSchema;
use serde::Serialize;
use unicode_width::UnicodeWidthStr;

use crate::ui::report::{Paint, words};
use crate::ui::sentences;

/// One thing to do.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub struct Step {
    /// What to do, or under which condition; null if the command says it all.
    pub say: Option<String>,
    /// The command for `sh`; null if the step needs a person.
    pub command: Option<String>,
}

impl Step {
    pub fn say(sentence: impl Into<String>) -> Step {
        Step { say: Some(sentence.into()), command: None }
    }

    pub fn run(command: impl Into<String>) -> Step {
        Step { say: None, command: Some(command.into()) }
    }

    pub fn both(sentence: impl Into<String>, command: impl Into<String>) -> Step {
        Step { say: Some(sentence.into()), command: Some(command.into()) }
    }

    /// One step for each of its sentences, which may name `path`. The last has the command.
    pub fn by_sentence(&self, path: &Path) -> Vec<Step> {
        let said = self.say.iter().flat_map(|say| sentences::split(say, path));
        let mut steps: Vec<Step> = said.map(Step::say).collect();
        let say = steps.pop().and_then(|last| last.say);
        steps.push(Step { say, command: self.command.clone() });
        steps
    }

    /// Whether the step runs more than raftlog, which itself changes no node.
    pub fn may_change_node(&self) -> bool {
        self.command.as_ref().is_some_and(|it| !it.starts_with("raftlog ") || it.contains(" && "))
    }

    /// The step after a `label` of five columns.
    pub fn lines(&self, label: &str, paint: Paint) -> String {
        format!("{label} {}\n", self.wrapped("next: ".len(), paint))
    }

    /// As [`Step::lines`], but a command that may change a node has a line of its own, which can be
    /// pasted whole.
    pub fn lines_apart(&self, label: &str, paint: Paint) -> String {
        match (&self.say, &self.command) {
            (Some(say), Some(command)) if self.may_change_node() => {
                Step::say(format!("{say}:")).lines(label, paint)
                    + &Step::run(command).lines("     ", paint)
            }
            _ => self.lines(label, paint),
        }
    }

    /// The step from column `indent` on. On a terminal it is wrapped between words, and a command so
    /// that it can still be copied into a shell.
    pub fn wrapped(&self, indent: usize, paint: Paint) -> String {
        /// After so much text on its line, a command is hard to find.
        const SAY_MAX: usize = 180;
        let whole = match (&self.say, &self.command) {
            (Some(say), Some(command)) if paint.width.is_none() && say.width() > SAY_MAX => {
                format!("{say}:\n{:indent$}{command}", "")
            }
            _ => self.to_string(),
        };
        let Some(width) = paint.width.filter(|width| indent + whole.width() > *width) else {
            return whole;
        };
        let width = width.saturating_sub(indent).max(20);
        let colon = if self.command.is_some() { ":" } else { "" };
        let said =
            self.say.iter().flat_map(|say| words::wrap(&format!("{say}{colon}"), Some(width)));
        let lines: Vec<String> =
            said.chain(self.command.iter().flat_map(|it| continued(it, width))).collect();
        lines.join(&format!("\n{:indent$}", ""))
    }

    /// Without characters that a terminal would obey.
    pub fn escaped(&self) -> Step {
        let escaped =
            |text: &Option<String>| text.as_deref().map(words::escaped_except_backslashes);
        Step { say: escaped(&self.say), command: escaped(&self.command) }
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

/// Breaks a command between its arguments, with the shell's backslash. Quoted text stays whole.
fn continued(command: &str, width: usize) -> Vec<String> {
    const CONTINUATION: &str = " \\";
    let (mut is_quoted, mut is_escaped) = (false, false);
    let arguments = command.split(|letter| {
        let was_escaped = std::mem::replace(&mut is_escaped, !is_quoted && letter == '\\');
        is_quoted ^= letter == '\'' && !was_escaped;
        letter == ' ' && !is_quoted && !was_escaped
    });
    let mut lines: Vec<String> = Vec::new();
    for argument in arguments {
        match lines.last_mut() {
            Some(line) if line.width() + 1 + argument.width() + CONTINUATION.len() <= width => {
                line.extend([" ", argument]);
            }
            Some(line) => {
                line.push_str(CONTINUATION);
                lines.push(argument.to_owned());
            }
            None => lines.push(argument.to_owned()),
        }
    }
    lines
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
    fn a_long_command_is_continued_outside_its_quotes() {
        let mut narrow = Paint::PLAIN;
        narrow.width = Some(30);
        let step = Step::both("if you can", r"mv 'it'\''s a long name of a log' new && sync");
        insta::assert_snapshot!(step.lines("hint:", narrow), @r"
        hint: if you can:
              mv \
              'it'\''s a long name of a log' \
              new && sync
        ");
        assert_eq!(step.lines("hint:", Paint::PLAIN), format!("hint: {step}\n"));
    }
}
