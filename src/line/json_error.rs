//! The JSON for a failure that a command has not reported itself, such as a usage error.

use std::ffi::OsString;

use raftlog_jobs::failure::Failure;
use raftlog_jobs::session::opening::source_at;
use raftlog_jobs::session::{Answer, Sources};
use raftlog_model::Findings;

use crate::commands::simulate;
use crate::line::Line;
use crate::terminal::Terminal;
use crate::terminal::envelope::{self, ErrorNote, Summary, SummaryLine, document};
use crate::terminal::output::has_begun;
use crate::terminal::report::write_out;

/// Prints `failure` as the output of the command, if `line` asks for JSON. The exit code and the
/// message on standard error remain if that fails.
pub(crate) fn print(terminal: &Terminal, line: &Line, failure: Box<Failure>) {
    let command = line.grammar.command;
    let is_document = line.has_value("output", "json");
    let is_lines = line.has_value("output", "jsonl");
    let can_print_lines = matches!(command, "inspect" | "dump") || command == "ls" && is_lines;
    let is_asked = line.has("json") || is_document || can_print_lines && is_lines;
    // A second document would only hide that the first is incomplete.
    if !is_asked || has_begun() {
        return;
    }
    let exit = failure.kind.exit();
    let text = match command {
        "simulate" => document(&simulate::report::failed(
            ErrorNote::of(&failure),
            exit,
            terminal.elapsed_ms(),
        )),
        // Its output always ends with this line.
        "dump" => {
            let summary = Summary::of(&Findings::default(), terminal.elapsed_ms());
            let last = SummaryLine {
                items: 0,
                summary,
                error: Some(ErrorNote::of(&failure)),
                exit: exit.into(),
            };
            if is_document { document(&[last]) } else { one_line(&last) }
        }
        _ => {
            let sources = match line.nodes()[..] {
                [path] => Sources::One(source_at(path)),
                _ => Sources::None,
            };
            let answer = Answer::<()> { exit, failure: Some(failure), ..Answer::new(sources) };
            let envelope = terminal.envelope_of(command, [], &answer);
            if can_print_lines { one_line(&envelope) } else { document(&envelope) }
        }
    };
    let _already_failing = write_out(&text);
}

/// As [`print()`], for `words` that name no command. The field `command` is `unknown`.
pub(crate) fn print_without_command(
    terminal: &Terminal,
    words: &[OsString],
    failure: Box<Failure>,
) {
    let words = words.split(|word| word == "--").next().unwrap_or_default();
    let is_asked = words.iter().any(|word| word == "--json" || word == "--output=json")
        || words.array_windows().any(|[flag, value]| flag == "--output" && value == "json");
    if is_asked {
        let exit = failure.kind.exit();
        let answer = Answer::<()> { exit, failure: Some(failure), ..Answer::new(Sources::None) };
        let _already_failing = write_out(&document(&terminal.envelope_of("unknown", [], &answer)));
    }
}

fn one_line(value: &impl serde::Serialize) -> String {
    let mut buffer = Vec::new();
    envelope::line(value, &mut buffer);
    String::from_utf8_lossy(&buffer).into_owned()
}
