//! Parses a command line.

use std::ffi::OsString;

use clap::{ColorChoice, FromArgMatches, ValueEnum};

use crate::commands::Arguments;
use crate::line::help;
use crate::terminal::style::Color;

/// The parser for `arguments`. An alias among them is replaced with the name of its command, because
/// hints and the journal of a change are built from the arguments, and must not depend on the alias.
pub(crate) fn for_arguments(arguments: &mut [OsString]) -> clap::Command {
    let program = help::program();
    // Only `--color` may come before the command, and none of its values is the name of a command.
    if let Some(word) = arguments.iter_mut().find(|word| !is_color(word))
        && let Some(command) = program.find_subcommand(&word)
    {
        let name = command.get_name().to_owned();
        *word = OsString::from(&name);
        // Adding the help to all commands would double the work of building the parser.
        return program.mut_subcommand(name, help::with_help);
    }
    let is_long_help = arguments.iter().any(|word| word == "--help" || word == "help");
    let program = program.mut_subcommands(help::with_help);
    if is_long_help { program } else { help::with_overview(program) }
}

fn is_color(word: &OsString) -> bool {
    let Some(word) = word.to_str() else { return false };
    word.starts_with("--color") || Color::from_str(word, false).is_ok()
}

pub(crate) fn parse(
    program: clap::Command,
    arguments: &[OsString],
) -> Result<Arguments, clap::Error> {
    let words = [vec![OsString::from("raftlog")], help::rewrite_help_command(arguments)].concat();
    let matches = program.color(ColorChoice::Never).try_get_matches_from(words)?;
    Arguments::from_arg_matches(&matches)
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
                let single = error(for_arguments(&mut arguments), &arguments);
                assert_eq!(single, error(help::command(), &arguments));
            }
        }
    }
}
