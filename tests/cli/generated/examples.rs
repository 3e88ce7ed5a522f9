//! Runs every example of `--help`. The manual pages have the same examples.

use std::path::Path;

use super::{pages, plain_section};
use crate::support::case::Case;
use crate::support::{fixtures, result_of, seeded_sample, succeed};

/// Commands whose examples take several seconds each, even in the short form that the script runs.
const SLOW_COMMANDS: [&str; 2] = ["bench", "simulate"];

fn commands() -> Vec<String> {
    let program = raftlog::cli::command();
    program.get_subcommands().map(|command| command.get_name().to_owned()).collect()
}

/// The section of `--help` with the examples. An empty `command` stands for the program.
fn section_of(command: &str) -> String {
    let arguments = Vec::from_iter(command.split_whitespace().chain(["--help"]));
    let help = succeed(&arguments);
    let (_, rest) = help.split_once("Examples:\n").expect("examples");
    let next_section = if command.is_empty() { "\nAliases: " } else { "\nUsage: " };
    rest.split_once(next_section).expect("a further section").0.to_owned()
}

/// A command line is indented by two spaces, and continues on the next line after `&&` or a backslash.
fn examples_of(command: &str) -> Vec<String> {
    let section = section_of(command).replace("&&\n  ", "&& ").replace("\\\n    ", "");
    let lines = section.lines().filter_map(|line| line.strip_prefix("  "));
    let examples = lines.filter(|line| !line.starts_with(' ') && line.contains("raftlog "));
    examples.map(str::to_owned).collect()
}

fn run_examples(command: &str, examples: Vec<String>) {
    let script = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/cli/generated/run_example.bash");
    assert!(!examples.is_empty(), "{command} has examples");
    for example in examples {
        let shell = Case::empty().in_bash();
        let mut bash = shell.command(r#"bash "$0" "$@""#);
        let output = bash.arg(&script).arg(fixtures()).arg(&example).output().unwrap();
        let (code, out, err) = result_of(&output);
        assert_eq!(code, 0, "{example}\n{out}{err}");
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn every_example_runs() {
    run_examples("", examples_of(""));
    for command in commands().iter().filter(|name| !SLOW_COMMANDS.contains(&name.as_str())) {
        run_examples(command, examples_of(command));
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn every_example_of_a_slow_command_runs() {
    for command in SLOW_COMMANDS {
        run_examples(command, seeded_sample(2, examples_of(command)));
    }
}

/// A case names a crash by its position in the workload, so a change to the simulator can outdate it.
#[test]
fn the_example_of_a_replay_runs() {
    let mut examples = examples_of("simulate");
    examples.retain(|example| example.contains("--replay"));
    run_examples("simulate", examples);
}

#[test]
fn each_manual_page_has_the_examples_of_the_help() {
    let pages = pages();
    for command in commands().into_iter().chain([String::new()]) {
        let name = format!("raftlog-{command}");
        let page = &pages[&format!("{}.1", name.trim_end_matches('-'))];
        let section = plain_section(page, "EXAMPLES").replace("*(Aq", "'");
        let text =
            section.lines().skip(1).filter(|line| ![".nf", ".in 2n", ".in", ".fi"].contains(line));
        let in_page = Vec::from_iter(text.flat_map(str::split_whitespace));
        // `plain_section` removes all backslashes.
        let help = section_of(&command).replace('\\', "");
        assert_eq!(in_page, Vec::from_iter(help.split_whitespace()), "{name}");
    }
}

#[test]
fn the_examples_of_each_installed_page_fit_80_columns() {
    let case = crate::support::case::Case::empty();
    if !case.attempt("command -v man").status.success() {
        return skipped_tests::skip("`man` is needed to format the pages");
    }
    for page in case.stdout(0, "raftlog man pages").lines() {
        let shown = case.stdout(0, &format!("MANWIDTH=80 man -l {page}"));
        let examples = shown.lines().skip_while(|line| *line != "EXAMPLES").skip(1);
        for line in examples.take_while(|line| !line.starts_with(char::is_uppercase)) {
            assert!(line.chars().count() <= 80, "{page}: {line}");
        }
    }
}
