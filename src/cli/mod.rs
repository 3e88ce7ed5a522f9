//! The command line. It turns arguments into job options, and the job's outcome into a report and
//! an exit code.

mod advice;
mod archives;
mod arguments;
mod bench;
mod compact;
mod compare;
mod destination;
mod diff;
mod failure;
mod flags;
mod help;
mod inspect;
mod interruption;
mod migrate;
mod opening;
mod pipe;
mod quote;
mod recover;
mod reference;
mod repair;
mod replacement;
mod runbook;
mod session;
mod simulate;
mod verify;
mod when;

use std::ffi::OsString;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::process::ExitCode;

use clap::{ColorChoice, FromArgMatches, ValueEnum};

use crate::cli::arguments::{Arguments, Command};
use crate::cli::failure::{Failure, Kind, Result};
use crate::cli::flags::{MessageArgs, StoreArgs};
use crate::cli::interruption::Interruption;
use crate::cli::session::Session;
use crate::report::output::tell;
use crate::report::{Color, Exit, Paint};

pub use help::command;

/// Runs the program with the process's command-line arguments.
pub fn run() -> ExitCode {
    std::panic::set_hook(Box::new(|panic| {
        let place = panic.location().map_or(String::new(), |place| format!(" ({place})"));
        let payload = panic.payload();
        let text = payload.downcast_ref::<&str>().copied();
        let text = text.or_else(|| payload.downcast_ref::<String>().map(String::as_str));
        let message = format!("a bug in raftlog{place}: {}", text.unwrap_or("no message"));
        let failure = Failure::new(Kind::Internal, message);
        let hint = "please report it, with the command and this message";
        tell(&failure.hint(hint).text(Paint::PLAIN));
    }));
    let arguments: Vec<OsString> = std::env::args_os().skip(1).collect();
    ExitCode::from(guarded(|| run_with(arguments)).code())
}

/// Turns a panic into exit code 70. Unwinding removes unfinished targets on the way.
fn guarded(run: impl FnOnce() -> Exit) -> Exit {
    catch_unwind(AssertUnwindSafe(run)).unwrap_or(Exit::Internal)
}

fn run_with(arguments: Vec<OsString>) -> Exit {
    let program = std::iter::once(OsString::from("raftlog"));
    let parsed = command()
        .color(ColorChoice::Never)
        .try_get_matches_from(program.chain(help::rewrite_help_command(&arguments)))
        .and_then(|matches| Arguments::from_arg_matches(&matches));
    let color = color_before_parsing(&arguments);
    let mut session = Session::new(arguments, color);
    let ended = match parsed {
        Err(error) => print_help_or_usage_error(&session, &help::with_known_tip(error)),
        Ok(parsed) => match Interruption::install() {
            Ok(interruption) => {
                session.interruption = interruption;
                dispatch(&session, parsed.command)
            }
            Err(error) => Err(Failure::new(Kind::Io, "cannot listen for signals").cause(error)),
        },
    };
    ended.unwrap_or_else(|failure| session.print_failure(&failure))
}

/// Prints the help or the version if it was requested, and otherwise the usage error.
fn print_help_or_usage_error(session: &Session, error: &clap::Error) -> Result<Exit> {
    let paint = if error.use_stderr() { session.err } else { session.out };
    let text = error.render();
    let text = if paint.is_colored() { text.ansi().to_string() } else { text.to_string() };
    if error.use_stderr() {
        tell(&text);
        return Ok(Exit::Usage);
    }
    session.print_text(&text)
}

fn dispatch(session: &Session, command: Command) -> Result<Exit> {
    // Some commands have only these two parts of `StoreArgs`.
    let with_output = |output, messages| {
        session.with_flags(&StoreArgs { output, messages, ..StoreArgs::default() })
    };
    match command {
        Command::Inspect(given) => {
            inspect::run(&session.with_fastlog_archive(&given.store), &given)
        }
        Command::Verify(given) => verify::run(&session.with_fastlog_archive(&given.store), &given),
        Command::Migrate(given) => {
            migrate::run(&session.with_fastlog_archive(&given.store), &given)
        }
        Command::Compact(given) => compact::run(&session.with_flags(&given.store), &given),
        Command::Backup(given) => archives::backup(&session.with_flags(&given.store), &given),
        Command::Restore(given) => {
            archives::restore(&with_output(given.output, given.messages), &given)
        }
        Command::Diff(given) => diff::run(&session.with_fastlog_archive(&given.store), &given),
        Command::Simulate(given) => simulate::run(&session.with_flags(&given.store), &given),
        Command::Compare(given) => compare::run(&session.with_flags(&given.store), &given),
        Command::Recover(given) => recover::run(&session.with_flags(&given.compare.store), &given),
        Command::Repair(given) => repair::run(&session.with_flags(&given.store), &given),
        Command::Runbook(given) => runbook::run(session, &given),
        Command::Bench(given) => bench::run(&with_output(given.output, given.messages), &given),
        Command::Formats { output } => {
            reference::formats(&with_output(output, MessageArgs::default()))
        }
        Command::Explain { topic } => reference::explain(session, topic.as_deref()),
        Command::Schema { name } => reference::schema(session, &name),
        Command::Completions { shell } => reference::completions(session, shell),
        Command::Man { dir } => reference::man(session, &dir),
    }
}

/// The value of `--color`, extracted before parsing so that it also applies to parse errors.
fn color_before_parsing(arguments: &[OsString]) -> Color {
    let (mut color, ignore_case) = (Color::Auto, false);
    let mut words = arguments.iter().filter_map(|argument| argument.to_str());
    while let Some(word) = words.next() {
        let value = match word.strip_prefix("--color=") {
            Some(value) => Some(value),
            None if word == "--color" => words.next(),
            None => None,
        };
        color = value.and_then(|value| Color::from_str(value, ignore_case).ok()).unwrap_or(color);
    }
    color
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_command_tree_is_valid() {
        command().debug_assert();
    }

    #[test]
    fn a_panic_exits_with_70_after_unfinished_targets_are_removed() {
        struct Partial<'a>(&'a std::cell::Cell<bool>);
        impl Drop for Partial<'_> {
            fn drop(&mut self) {
                self.0.set(true);
            }
        }
        let removed = std::cell::Cell::new(false);
        let exit = guarded(|| {
            let _partial = Partial(&removed);
            panic!("on purpose");
        });
        assert_eq!(exit.code(), 70);
        assert!(removed.get());
        assert_eq!(guarded(|| Exit::Ok), Exit::Ok);
    }

    #[test]
    fn every_command_begins_its_long_help_with_examples() {
        for sub in command().get_subcommands() {
            let name = sub.get_name();
            let help = sub.clone().render_long_help().to_string();
            let examples = help.find("Examples:\n  ").expect("examples");
            let usage = help.find("Usage:").expect("usage");
            assert!(examples < usage, "{name}: {help}");
            assert!(help.contains(&format!("raftlog {name} ")) || name == "formats", "{name}");
            let short = sub.clone().render_help().to_string();
            assert!(!short.contains("Examples:"), "{name}: -h is short");
        }
    }
}
