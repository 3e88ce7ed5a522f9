//! Adds examples and exit codes to the help that `clap` generates.

use std::ffi::OsString;

use clap::builder::{PossibleValuesParser, TypedValueParser};
use clap::{CommandFactory, ValueEnum};

use crate::commands::Arguments;
use crate::ui::flags::{ADVANCED, OutputFormat};

/// The examples at the top of `--help`, one section per command. Each section starts with the most
/// common use.
const EXAMPLES: &str = include_str!("examples.txt");

/// `{before-help}` holds the examples.
const TEMPLATE_HEAD: &str = "{about-with-newline}\n{before-help}{usage-heading} {usage}\n\n";

/// The commands, by what one wants.
const GROUPS: [(&str, &[&str]); 7] = [
    ("Examine", &["inspect", "ls", "get", "verify", "diff", "compare", "summary"]),
    ("Back up", &["backup", "restore", "export"]),
    ("Convert", &["migrate", "compact", "runbook"]),
    ("Repair", &["repair", "rewind", "recover"]),
    ("Manage changes", &["apply", "revert", "discard"]),
    ("Measure", &["simulate", "bench"]),
    ("Reference", &["explain", "formats", "schema", "completions", "man"]),
];

const EXIT_CODES_SHORT: &str = "\
Exit codes: 0 ok, 1 findings, 3 warnings, 11 locked; the others: --help";

const EXIT_CODES: &str = "Exit codes:
  0 ok   1 findings   2 usage   3 warnings   4 partial
  10 \
                          not-found   11 locked   12 refused   13 mismatch   14 io   15 \
                          unsupported
  70 internal   130, 143 cancelled
  For details, run \
                          raftlog explain NAME.
";

/// The command tree from which help, completions and man pages are generated.
pub fn command() -> clap::Command {
    let command = Arguments::command();
    let names: Vec<String> =
        command.get_subcommands().map(|command| command.get_name().to_owned()).collect();
    let command =
        names.into_iter().fold(command, |command, name| command.mut_subcommand(name, with_help));
    let template = format!(
        "{TEMPLATE_HEAD}{}{}\n{{options}}{{after-help}}",
        grouped_commands(&command),
        heading(&command, "Options")
    );
    with_help(command).help_template(template)
}

fn heading(command: &clap::Command, text: &str) -> String {
    let style = command.get_styles().get_header();
    format!("{style}{text}:{style:#}")
}

/// `clap` knows only one list of commands.
fn grouped_commands(program: &clap::Command) -> String {
    let style = program.get_styles().get_literal();
    let line = |name: &&str| {
        let about = program.find_subcommand(name).and_then(clap::Command::get_about);
        format!(
            "  {style}{name:11}{style:#}  {}\n",
            about.map(ToString::to_string).unwrap_or_default()
        )
    };
    let group = |(title, names): &(&str, &[&str])| {
        format!("{}\n{}\n", heading(program, title), names.iter().map(line).collect::<String>())
    };
    GROUPS.iter().map(group).collect()
}

/// Lets `--output` offer only the shapes that this command has. The others are still parsed, so that the
/// command can say where they belong.
fn with_own_shapes(flag: clap::Arg, command: &str) -> clap::Arg {
    use OutputFormat::{Csv, Json, Jsonl, Prometheus, Script, Text};
    let offered: &[OutputFormat] = match command {
        "inspect" | "ls" => &[Text, Json, Jsonl, Csv],
        "verify" => &[Text, Json, Prometheus],
        "export" => &[Json, Script],
        "summary" => &[Json],
        _ => &[Text, Json],
    };
    let shapes = OutputFormat::value_variants().iter();
    let values = shapes.filter_map(|it| Some(it.to_possible_value()?.hide(!offered.contains(it))));
    let ignore_case = false;
    flag.value_parser(
        PossibleValuesParser::new(values)
            .try_map(move |name| OutputFormat::from_str(&name, ignore_case)),
    )
}

/// Puts examples before the flags, and exit codes after them. Advanced flags appear only in the
/// long help.
fn with_help(command: clap::Command) -> clap::Command {
    let name = command.get_name().to_owned();
    command
        .mut_args(|flag| {
            let is_output = flag.get_long() == Some("output");
            let flag = if is_output { with_own_shapes(flag, &name) } else { flag };
            let flag = match flag.get_long() {
                Some("json") if name == "inspect" => {
                    flag.help("Short for --output json, or jsonl with --entries and --records")
                }
                _ => flag,
            };
            let is_advanced = flag.get_help_heading() == Some(ADVANCED);
            if is_advanced { flag.hide_short_help(true) } else { flag }
        })
        .help_template(format!("{TEMPLATE_HEAD}{{all-args}}{{after-help}}"))
        .before_long_help(examples(&name))
        .after_help(EXIT_CODES_SHORT)
        .after_long_help(EXIT_CODES)
}

fn examples(command: &str) -> String {
    let (_, section) = EXAMPLES.split_once(&format!("[{command}]\n")).unwrap_or_default();
    let section = section.split("\n[").next().unwrap_or_default();
    format!("Examples:\n{}\n", section.trim_end())
}

/// The arguments, with `help COMMAND` replaced by `COMMAND --help`.
pub(super) fn rewrite_help_command(arguments: &[OsString]) -> Vec<OsString> {
    match arguments.split_first() {
        Some((first, rest)) if first == "help" => {
            rest.iter().cloned().chain([OsString::from("--help")]).collect()
        }
        _ => arguments.to_vec(),
    }
}
