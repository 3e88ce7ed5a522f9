//! Shows steps as text.

use raftlog_jobs::advice::{Audience, Rank, Step};
use raftlog_model::Code;

use crate::line::printing::printed;
use crate::terminal::json_steps::JsonStep;
use crate::terminal::style::Paint;
use crate::terminal::wrapping::wrap;

/// The `step` after a `label` of five columns.
pub fn lines(step: &Step, label: &str, paint: Paint) -> String {
    format!("{label} {}\n", indented(step, "next: ".len(), paint))
}

/// The `step` from column `indent` on. On a terminal its sentence is wrapped between words. Its command
/// has a line of its own and is never wrapped, so that it can be copied.
pub fn indented(step: &Step, indent: usize, paint: Paint) -> String {
    let command = step.command.as_ref().or(step.command_for_person.as_ref());
    let width = paint.width.map(|width| width.saturating_sub(indent).max(20));
    let colon = if command.is_some() { ":" } else { "" };
    let say = step.say.iter().filter(|_| step.audience != Audience::Scripts);
    let said = say.flat_map(|say| wrap(&format!("{say}{colon}"), width));
    let lines: Vec<String> = said.chain(command.map(printed)).collect();
    lines.join(&format!("\n{:indent$}", ""))
}

/// The `step` for a field of the JSON that has room for only one text.
pub fn in_one_line(step: &Step) -> String {
    let JsonStep { say, command } = JsonStep::from(step);
    Vec::from_iter(say.into_iter().chain(command)).join(": ")
}

/// Those of the `steps` that belong below `report`. Each report has its own rules for hiding findings, and its
/// reader needs no explanation of a code that it does not show.
pub fn below(steps: &[Step], report: &str) -> Vec<Step> {
    let is_printed = |code: Code| report.contains(&code.to_string());
    let is_for_people = |step: &Step| step.audience != Audience::Scripts || step.command.is_some();
    steps
        .iter()
        .filter(|step| is_for_people(step) && step.explained_code.is_none_or(is_printed))
        .cloned()
        .collect()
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
        format!("{label} {}\n", indented(step, label.len() + 1, paint))
    };
    steps.iter().enumerate().map(line).collect()
}

#[cfg(test)]
mod tests {
    use raftlog_jobs::advice::Invocation;
    use raftlog_model::Verb;

    use super::*;

    #[test]
    fn a_command_has_a_line_of_its_own_and_is_never_wrapped() {
        let mut narrow = Paint::PLAIN;
        narrow.width = Some(30);
        let step = Step::both(
            "if you can read the old log again",
            Invocation::new(Verb::Verify).argument("a long name"),
        );
        assert_eq!(
            lines(&step, "hint:", narrow),
            "hint: if you can read the old\n      log again:\n      raftlog verify 'a long name'\n"
        );
        assert_eq!(
            lines(&step, "hint:", Paint::PLAIN),
            "hint: if you can read the old log again:\n      raftlog verify 'a long name'\n"
        );
    }
}
