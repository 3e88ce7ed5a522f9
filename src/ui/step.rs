//! One thing that the operator should do: a sentence, a shell command, or both.

use std::fmt::{self, Display};

use schemars::JsonSchema;
use serde::Serialize;

use crate::model::{Code, Findings};
use crate::ui::report::findings::{codes_to_explain, explain_command};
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
    #[serde(skip)]
    pub rank: Rank,
    /// Whether a healthy node can do without it. See [`Step::routine`].
    #[serde(skip)]
    pub is_routine: bool,
    /// The code that its command explains.
    #[serde(skip)]
    pub explained_code: Option<Code>,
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
        Step { say: Some(say), command: None, in_text: Some(Box::new(self.clone())), ..self }
    }

    /// The same command, with a `sentence` that only the text shows. JSON keeps the bare command, which
    /// a script may run.
    pub fn introduced(self, sentence: impl Into<String>) -> Step {
        let in_text = Step { say: Some(sentence.into()), ..self.clone() };
        Step { in_text: Some(Box::new(in_text)), ..self }
    }

    /// The same step, at most as prominent as `rank`.
    pub fn ranked(self, rank: Rank) -> Step {
        Step { rank: self.rank.max(rank), ..self }
    }

    /// The same step, which asks nothing of a healthy node: a further check, tidying, or advice that a change
    /// has already given. A step that prevents a loss of data is never routine.
    pub fn routine(self) -> Step {
        Step { is_routine: true, ..self }
    }

    pub fn is_main(&self) -> bool {
        self.rank == Rank::Main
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
        Step { say: escaped(&self.say), command: escaped(&self.command), in_text, ..*self }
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

/// Adds a `step` unless its command is there already. Text does not repeat the previous sentence.
pub fn append_alike(steps: &mut Vec<Step>, mut step: Step) {
    if steps.iter().any(|earlier| earlier.command == step.command) {
        return;
    }
    if steps.last().is_some_and(|previous| previous.say == step.say) {
        step.in_text = Some(Box::new(Step { say: None, ..step.clone() }));
    }
    steps.push(step);
}

/// The steps that text shows, the best first. `has_problem` says that the operator needs a next step, if
/// only one that gives more information. Otherwise only the steps that are due are shown without `-v`.
pub fn shown(steps: &[Step], has_problem: bool, paint: Paint) -> Vec<Step> {
    /// A view of the damage, and the explanation of its code.
    const REFERENCES_MAX: usize = 2;
    let mut steps = steps.to_vec();
    steps.sort_by_key(|step| step.rank);
    if !paint.is_brief {
        return steps;
    }
    steps.retain(|step| has_problem || !step.is_routine);
    let has_alternative = steps.iter().any(|step| step.rank == Rank::Alternative);
    match steps.first().map(|step| step.rank) {
        Some(Rank::Main) => {
            steps.retain(Step::is_main);
            steps.extend(has_alternative.then(|| Step::say("(-v shows other options)")));
        }
        Some(Rank::Alternative) => steps.retain(|step| step.rank == Rank::Alternative),
        _ => steps.truncate(if has_problem { REFERENCES_MAX } else { 0 }),
    }
    steps
}

/// `steps` under one `label`.
pub fn block(label: &str, steps: &[Step], paint: Paint) -> String {
    let blank = " ".repeat(label.len());
    let line = |(at, step): (usize, &Step)| {
        let label = if at == 0 { label } else { &blank };
        format!("{label} {}\n", step.indented(label.len() + 1, paint))
    };
    steps.iter().enumerate().map(line).collect()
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

    /// Adds the commands that explain the most severe `findings`.
    pub fn explain(&mut self, findings: &Findings) {
        for code in codes_to_explain(findings) {
            let step = Step::run(explain_command(code)).ranked(Rank::Reference);
            self.0.push(Step { explained_code: Some(code), ..step });
        }
    }

    /// The steps to print below `report`. Each report has its own rules for hiding findings, and its
    /// reader needs no explanation of a code that it does not show.
    pub fn below(&self, report: &str) -> Vec<Step> {
        let is_printed = |code: Code| report.contains(&code.to_string());
        self.0.iter().filter(|step| step.explained_code.is_none_or(is_printed)).cloned().collect()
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
        assert_eq!(
            step.lines("hint:", narrow),
            "hint: if you can read the old\n      log again:\n      raftlog verify 'a long name'\n"
        );
        assert_eq!(
            step.lines("hint:", Paint::PLAIN),
            "hint: if you can read the old log again:\n      raftlog verify 'a long name'\n"
        );
    }
}
