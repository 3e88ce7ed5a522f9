//! The program: its commands, and the way from the process's arguments to one of them. The doc comments on
//! commands and flags become the text of `--help`, the manual pages and the completions.

mod apply;
mod backup;
pub mod bench;
mod compact;
mod compare;
mod completions;
mod diff;
mod discard;
mod dispatch;
mod dump;
pub mod explain;
mod export;
mod formats;
mod get;
pub(crate) mod inspect;
mod ls;
mod man;
mod migrate;
mod old_paths;
mod recover;
mod repair;
mod restore;
mod revert;
mod rewind;
mod rollback;
mod runbook;
pub mod schema;
pub mod simulate;
mod summary;
pub(crate) mod verify;

use std::ffi::OsString;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::path::PathBuf;
use std::process::ExitCode;

use clap::{Parser, Subcommand, ValueEnum};
use raftlog_jobs::advice::Locations;
use raftlog_jobs::exit::Exit;
use raftlog_jobs::failure::{Failure, Kind, Result};
use raftlog_jobs::session::Session;

use crate::line::flags::{MessageArgs, OutputArgs};
use crate::line::grammar::Grammar;
use crate::line::{Line, guess, json_error, no_effect, parser, spelling};
use crate::terminal::interruption::Interruption;
use crate::terminal::output::tell;
use crate::terminal::style::{Color, Paint};
use crate::terminal::{Terminal, failures, steps};

/// Moves a Raft log from redb to FastLog and back; backs up, verifies and repairs
#[derive(Debug, Parser)]
#[command(name = "raftlog", version, disable_help_subcommand = true)]
#[command(arg_required_else_help = true, subcommand_required = true)]
pub struct Arguments {
    /// When to use colour (auto also obeys NO_COLOR and CLICOLOR_FORCE)
    #[arg(long, global = true, value_name = "WHEN", default_value = "auto")]
    #[arg(display_order = 900, hide_short_help = true)]
    color: Color,
    #[command(subcommand)]
    command: Command,
}

#[derive(Debug, Subcommand)]
#[allow(clippy::large_enum_variant, reason = "a process creates only one")]
pub enum Command {
    /// Show a log, its statistics, or its entries by key, text or time
    #[command(visible_aliases = ["show", "status"], alias = "info")]
    Inspect(inspect::Inspect),
    /// Dump the HardState (term, vote and commit index) and the entries
    #[command(aliases = ["log", "logs", "entries"])]
    Dump(dump::Dump),
    /// List the keys in a node, a backup or a snapshot, as of any entry
    #[command(alias = "keys")]
    Ls(ls::Ls),
    /// Print the value of a key, as of any entry
    Get(get::Get),
    /// Verify stores or backups: find damage, and say what to do
    #[command(visible_alias = "check", aliases = ["fsck", "validate"])]
    Verify(verify::Verify),
    /// Convert a log, such as redb to FastLog, and compare the copy
    #[command(visible_alias = "convert")]
    Migrate(migrate::Migrate),
    /// Go back from FastLog to redb, keeping all writes made since
    ///
    /// Choose it whenever the application must run on redb again. Unlike revert and restore, it
    /// keeps what the node has written on FastLog.
    #[command(alias = "roll-back")]
    Rollback(rollback::Rollback),
    /// Shrink a log file that is mostly free space
    Compact(compact::Compact),
    /// Back up a store or data directory into an archive
    Backup(backup::Backup),
    /// Get a node back from a backup, without its later writes
    ///
    /// Choose it if a single-node cluster, or every node of a cluster, has lost its files. One node
    /// of a running cluster must rejoin instead, or it could vote twice. If the files are only
    /// damaged, repair usually keeps more. It verifies the archive, and then writes the files into a
    /// new directory, or with --in-place into the node.
    Restore(restore::Restore),
    /// Check that two copies of one log are equal, in any formats
    ///
    /// Choose it for a log and its conversion or its backup. The nodes of a cluster may rightly
    /// differ, so use compare for them.
    Diff(diff::Diff),
    /// Simulate crashes: what each durability level can lose
    Simulate(simulate::Simulate),
    /// Print a summary of a node, to run compare on another machine
    Summary(summary::Summary),
    /// Check that the nodes of a cluster agree, and which can lead
    ///
    /// Choose it for different nodes, whose logs need to agree only as far as Raft demands. For two
    /// copies of one log, use diff.
    Compare(compare::Arguments),
    /// Get a leader after most nodes are lost, or have new addresses
    ///
    /// Choose it only if a majority of the voters is lost for good, or if the addresses have
    /// changed. Writes that only the lost nodes had are lost. For one damaged node, use repair.
    Recover(recover::Recover),
    /// Fix a node whose files are damaged, or save what is readable
    ///
    /// Choose it if verify reports damage. If the files are intact, use rewind for a write that
    /// should not have happened, and recover for a cluster without a quorum.
    Repair(repair::Arguments),
    /// Undo an unwanted write: go back to before an entry, or skip it
    ///
    /// Choose it if the files are intact, but a request has deleted data or crashes the server. To
    /// get single keys back and keep all later writes, use export. Both need a server that raftlog
    /// knows, such as Consul or etcd.
    Rewind(rewind::Rewind),
    /// Install a result of repair, rewind, compact or migrate
    Apply(apply::Apply),
    /// Undo raftlog's last change, if the node has not run since
    ///
    /// It puts back the files that the change replaced, so it would lose any later writes. For a
    /// node that has run on FastLog, use rollback.
    Revert(revert::Revert),
    /// Delete the old files that a change has kept for revert
    Discard(discard::Discard),
    /// Print keys or jobs as JSON, or as a script that restores them
    Export(export::Export),
    /// Print a script that converts the logs of a cluster, and back
    Runbook(runbook::Runbook),
    /// Measure log engines and commands on this machine
    Bench(bench::Bench),
    /// List the formats that raftlog recognises, reads and writes
    Formats {
        #[command(flatten)]
        output: OutputArgs,
        #[command(flatten)]
        messages: MessageArgs,
    },
    /// Explain a finding, an exit code, a loss or a term
    Explain {
        /// A finding's code (R114), an exit code by name or number (locked, 11), a loss
        /// (appended-at), or a term (placeholder, rollback, purge mark) [default: list all topics]
        #[arg(value_name = "TOPIC", value_parser = explain::any_topic(), hide_possible_values = true)]
        #[arg(value_hint = clap::ValueHint::Other, allow_negative_numbers = true)]
        topic: Vec<String>,
        #[command(flatten)]
        messages: MessageArgs,
    },
    /// Print the JSON Schema of a command's output
    Schema {
        /// A command that prints JSON
        #[arg(value_name = "NAME", value_parser = schema::types::ALL_NAMES)]
        name: String,
        #[command(flatten)]
        messages: MessageArgs,
    },
    /// Print the completion script for a shell
    Completions {
        /// The shell
        #[arg(value_name = "SHELL")]
        shell: completions::Shell,
        #[command(flatten)]
        messages: MessageArgs,
    },
    /// Write the manual pages into a directory
    Man {
        /// Directory; it is created if it does not exist
        #[arg(value_name = "DIR")]
        dir: PathBuf,
        #[command(flatten)]
        messages: MessageArgs,
    },
}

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
        tell(&failures::text(&failure.hint(hint), &Locations::default(), Paint::PLAIN));
    }));
    let arguments: Vec<OsString> = std::env::args_os().skip(1).collect();
    ExitCode::from(guarded(|| run_with(arguments)).code())
}

/// Turns a panic into exit code 70. Unwinding removes unfinished targets on the way.
fn guarded(run: impl FnOnce() -> Exit) -> Exit {
    catch_unwind(AssertUnwindSafe(run)).unwrap_or(Exit::Internal)
}

/// The command line, after alternative spellings have been replaced with those that clap parses.
struct Spelled {
    /// `None` if the arguments name no command.
    line: Option<Line>,
    to_parse: Vec<OsString>,
    /// The line that suggested commands repeat.
    for_hints: Line,
    /// Explains a path in the wrong position. It is shown only if clap rejects an unknown argument.
    misplaced_path: Option<Box<Failure>>,
}

impl Spelled {
    fn of(program: &clap::Command, typed: &[OsString]) -> Spelled {
        let line = Line::of(program, typed);
        let mut spelled = Spelled {
            for_hints: line.clone().unwrap_or_else(|| Line::new(Grammar::NONE)),
            line,
            to_parse: typed.to_vec(),
            misplaced_path: None,
        };
        let Some(line) = &spelled.line else { return spelled };
        match spelling::respell(program, line) {
            Ok(Some(respelled)) => {
                spelled.to_parse = respelled.line.words();
                if respelled.is_for_hints {
                    spelled.for_hints = respelled.line.clone().with_flags_last();
                }
                spelled.line = Some(respelled.line);
            }
            Ok(None) => {}
            Err(failure) => spelled.misplaced_path = Some(failure),
        }
        spelled
    }
}

/// Parses the `typed` arguments, runs the command, and reports a failure as text and as JSON.
fn run_with(mut typed: Vec<OsString>) -> Exit {
    let program = parser::for_arguments(&mut typed);
    let Spelled { line, to_parse, for_hints, misplaced_path } = Spelled::of(&program, &typed);
    let mut terminal = Terminal::new(color_before_parsing(&typed));
    let mut session = for_hints.invocation().map(|asked| terminal.session(asked));
    let failure = match parser::parse(program, &to_parse) {
        Err(error) if error.use_stderr() => match misplaced_path {
            Some(failure) if error.kind() == clap::error::ErrorKind::UnknownArgument => {
                terminal.print_failure(&failure);
                failure
            }
            _ => print_usage_error(&terminal, error, &to_parse),
        },
        parsed => {
            let ended = match (parsed, &mut session, &line) {
                (Ok(parsed), Some(session), Some(line)) => {
                    run_command(session, &mut terminal, parsed.command, line)
                }
                (Ok(_), ..) => Err(Failure::new(Kind::Internal, "a command has no grammar")),
                // clap returns the help and the version as errors for standard output.
                (Err(help), ..) => terminal.print_text(&rendered(&help, terminal.out)),
            };
            let mut failure = match ended {
                Ok(exit) => return exit,
                Err(failure) => failure,
            };
            if let Some(session) = &session {
                session.add_rescue(&mut failure);
            }
            terminal.print_failure(&failure);
            failure
        }
    };
    let exit = failure.kind.exit();
    match &line {
        Some(line) => json_error::print(&terminal, line, failure),
        None => json_error::print_without_command(&terminal, &typed, failure),
    }
    exit
}

/// Leaves the nodes and their locations in `session` and `terminal`, for the report of a failure.
fn run_command(
    session: &mut Session,
    terminal: &mut Terminal,
    mut command: Command,
    line: &Line,
) -> Result<Exit> {
    terminal.interruption = Interruption::install()
        .map_err(|error| Failure::new(Kind::Io, "cannot listen for signals").cause(error))?;
    no_effect::print_notes(session, terminal, line);
    session.named_nodes = line.nodes().into_iter().map(PathBuf::from).collect();
    old_paths::follow(session, terminal, &mut command);
    let shared = dispatch::Shared::of(&command, session)?;
    session.locate(&shared.nodes, &shared.store.wal_dir);
    terminal.locations = session.locations.clone();
    dispatch::run(&command, &shared, session, terminal)
}

/// The help, the version or a usage error.
fn rendered(error: &clap::Error, paint: Paint) -> String {
    let text = error.render();
    let text = if paint.is_colored() { text.ansi().to_string() } else { text.to_string() };
    paint.folded(&text)
}

/// Prints clap's `error` with hints, and returns it as a failure for the JSON output.
fn print_usage_error(
    terminal: &Terminal,
    mut error: clap::Error,
    arguments: &[OsString],
) -> Box<Failure> {
    let hints = guess::hints(&mut error, arguments);
    tell(&rendered(&error, terminal.err));
    for hint in &hints {
        tell(&steps::lines(hint, "hint:", terminal.err));
    }
    // Tips and the usage follow after an empty line.
    let text = error.render().to_string();
    let reason = text.trim_start_matches("error: ").lines().take_while(|line| !line.is_empty());
    Failure::new(Kind::Usage, reason.map(str::trim).collect::<Vec<_>>().join(" ")).hints(hints)
}

/// The value of `--color`, extracted before parsing so that it also applies to parse errors.
fn color_before_parsing(arguments: &[OsString]) -> Color {
    let mut color = Color::Auto;
    let ignore_case = false;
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
    use crate::line::help::command;

    #[test]
    fn the_command_tree_is_valid() {
        command().debug_assert();
    }

    #[test]
    fn the_grammar_of_each_command_agrees_with_its_flags() {
        use raftlog_model::Live;

        use crate::line::grammar::{Nodes, Target};
        for sub in command().get_subcommands() {
            let name = sub.get_name();
            let grammar = Grammar::of(name).expect("a row");
            let has = |flag| sub.get_arguments().any(|argument| argument.get_long() == Some(flag));
            assert_eq!(has("live"), grammar.verb.expect("a verb").live() != Live::Never, "{name}");
            assert_eq!(has("live"), grammar.why_not_live.is_empty(), "{name}");
            assert_eq!(has("wal-dir"), grammar.nodes != Nodes::None, "{name}");
            assert!(has("out") || grammar.target != Target::Flag, "{name}");
        }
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

    #[test]
    fn the_help_lists_every_command_once_and_offers_only_its_own_shapes() {
        let help = command().render_help().to_string();
        for sub in command().get_subcommands() {
            let name = sub.get_name();
            assert_eq!(help.matches(&format!("\n  {name} ")).count(), 1, "{name}: {help}");
            let own = sub.clone().render_long_help().to_string();
            assert_eq!(own.contains("- csv"), matches!(name, "inspect" | "dump" | "ls"), "{own}");
            assert_eq!(own.contains("- prometheus"), name == "verify", "{own}");
        }
    }
}
