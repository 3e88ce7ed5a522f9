//! Parses a command line. Defining the flags of all commands takes longer than many commands run, so
//! the parser gets only those of the command that was typed.

use std::ffi::OsString;

use clap::error::ErrorKind;
use clap::{Args, ColorChoice, FromArgMatches, ValueEnum};

use crate::commands::{
    Arguments, ColorArgs, apply, backup, bench, compact, compare, diff, discard, dump, export, get,
    help, inspect, ls, migrate, recover, repair, restore, revert, rewind, runbook, simulate,
    summary, verify,
};
use crate::ui::report::Color;

/// The parser for `arguments`. An alias among them is replaced with the name of its command, because
/// hints and the journal of a change are built from the arguments, and must not depend on the alias.
pub(super) fn choose(arguments: &mut [OsString]) -> clap::Command {
    // Only `--color` may come before the command, and none of its values is the name of a command.
    let is_color = |word: &OsString| {
        word.to_str()
            .is_some_and(|it| it.starts_with("--color") || Color::from_str(it, false).is_ok())
    };
    let Some(word) = arguments.iter_mut().find(|word| !is_color(word)) else {
        return help::command();
    };
    if let Some(command) = word.to_str().and_then(single_command) {
        let program = clap::Command::new("raftlog").disable_help_subcommand(true);
        return ColorArgs::augment_args(program).subcommand(help::with_help(command));
    }
    let program = help::command();
    if let Some(command) = program.find_subcommand(&word) {
        *word = command.get_name().into();
    }
    program
}

/// `program` is what [`choose`] has returned.
pub(super) fn parse(
    program: clap::Command,
    arguments: &[OsString],
) -> Result<Arguments, clap::Error> {
    let words = [vec![OsString::from("raftlog")], help::rewrite_help_command(arguments)].concat();
    let matches_of =
        |program: clap::Command| program.color(ColorChoice::Never).try_get_matches_from(&words);
    let is_whole = program.get_subcommands().count() > 1;
    let matches = match matches_of(program) {
        // Only the whole tree has the descriptions of the commands.
        Err(error) if !is_whole && error.kind() == ErrorKind::DisplayHelp => {
            matches_of(help::command())
        }
        matches => matches,
    };
    Arguments::from_arg_matches(&matches?)
}

/// The command called `name`, without its description. `None` for one that is seldom run.
fn single_command(name: &str) -> Option<clap::Command> {
    fn define<A: Args>(name: &'static str) -> clap::Command {
        A::augment_args(clap::Command::new(name))
    }
    Some(match name {
        "inspect" => define::<inspect::Inspect>("inspect"),
        "dump" => define::<dump::Dump>("dump"),
        "ls" => define::<ls::Ls>("ls"),
        "get" => define::<get::Get>("get"),
        "verify" => define::<verify::Verify>("verify"),
        "migrate" => define::<migrate::Migrate>("migrate"),
        "compact" => define::<compact::Compact>("compact"),
        "backup" => define::<backup::Backup>("backup"),
        "restore" => define::<restore::Restore>("restore"),
        "diff" => define::<diff::Diff>("diff"),
        "simulate" => define::<simulate::Simulate>("simulate"),
        "summary" => define::<summary::Summary>("summary"),
        "compare" => define::<compare::Arguments>("compare"),
        "recover" => define::<recover::Recover>("recover"),
        "repair" => define::<repair::Arguments>("repair"),
        "rewind" => define::<rewind::Rewind>("rewind"),
        "apply" => define::<apply::Apply>("apply"),
        "revert" => define::<revert::Revert>("revert"),
        "discard" => define::<discard::Discard>("discard"),
        "export" => define::<export::Export>("export"),
        "runbook" => define::<runbook::Runbook>("runbook"),
        "bench" => define::<bench::Bench>("bench"),
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_single_command_reports_the_same_errors_as_the_whole_tree() {
        for name in help::command().get_subcommands().map(clap::Command::get_name) {
            for rest in ["--lock-timeot", "--color=red", "--output=yaml", "-V", "-h"] {
                let mut arguments = [name, rest].map(OsString::from);
                let error = |program, words: &[OsString]| {
                    parse(program, words).expect_err("an error or the help").to_string()
                };
                let single = error(choose(&mut arguments), &arguments);
                assert_eq!(single, error(help::command(), &arguments));
            }
        }
    }
}
