//! Adds examples and exit codes to the help that `clap` generates.

use std::ffi::OsString;

use clap::builder::{PossibleValuesParser, TypedValueParser};
use clap::{CommandFactory, ValueEnum, ValueHint};

use crate::commands::Arguments;
use crate::line::flags::{ADVANCED, OutputFormat, REDB};
use crate::line::no_effect::is_never_used;

/// The examples at the top of `--help`, one section per command. Each section starts with the most
/// common use.
const EXAMPLES: &str = include_str!("examples.txt");

/// `{before-help}` holds the examples.
const COMMAND_TEMPLATE: &str =
    "{about-with-newline}\n{before-help}{usage-heading} {usage}\n\n{all-args}{after-help}";

/// The commands of a move to FastLog, in the order of their use.
const MAIN_JOBS: [&str; 7] =
    ["backup", "migrate", "verify", "inspect", "dump", "simulate", "rollback"];

/// The other commands, by what one wants.
const GROUPS: [(&str, &[&str]); 5] = [
    ("Examine", &["diff", "compare", "summary", "ls", "get", "export"]),
    ("Rescue", &["repair", "restore", "rewind", "recover"]),
    ("Change", &["revert", "discard", "apply", "compact", "runbook"]),
    ("Measure", &["bench"]),
    ("Reference", &["explain", "formats", "schema", "completions", "man"]),
];

/// The help is not wider than this, even in a pipe or a wide terminal.
const COLUMNS: usize = 80;

/// The description in the manual page of the program.
const GUARANTEES: &str = "\
raftlog recognises a store by its content, not by its name. It modifies a node only with --in-place, \
rollback, apply, revert, recover --write and recover --copy-log, and keeps the files that it replaces until you \
run discard. A target is renamed to its final name only after it is complete and has been compared \
with its source.";

/// Flags that many people need, although `-h` has no room for them. Every other flag that `-h` omits
/// is listed under [`ADVANCED`], unless it has a heading of its own.
const COMMON_FLAGS: [&str; 10] = [
    "json",
    "verbose",
    "payload",
    "prefix",
    "until",
    "limit",
    "allow-loss",
    "dir",
    "strategy",
    "flush",
];

/// Flags that concern only one kind of server. They come last, under their own heading.
const SERVER_FLAGS: [&str; 6] =
    ["wal-dir", "revision", "namespace", "reading", "time-form", "copy-log"];
const FOR_SERVERS: &str = "Options for particular servers";

/// The flags of everyday use, for the commands that do not declare them first. Their help begins
/// with these flags, in this order.
const FIRST_FLAGS: [(&str, &[&str]); 6] = [
    ("migrate", &["in-place", "dry-run", "to", "durability"]),
    ("backup", &["live", "dry-run", "exclude"]),
    ("restore", &["in-place", "dry-run"]),
    ("verify", &["live", "before-start", "strict"]),
    ("inspect", &["entries", "state", "stats", "last", "live"]),
    ("dump", &["last", "index", "state", "payload", "live"]),
];

const EXIT_CODES_SHORT: &str = "\
Exit codes: 0 ok, 1 findings, 3 warnings, 11 locked; the others: --help";

const PROGRAM_FOOTER: &str = "\
Exit codes: 0 ok, 1 findings, 3 warnings, 11 locked; others: raftlog explain
More help: raftlog COMMAND --help, man raftlog; the release: raftlog --version";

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
    program().mut_subcommands(with_help)
}

/// The command tree, in which only the program itself has been given to [`with_help`].
pub(super) fn program() -> clap::Command {
    let program = with_help(Arguments::command().max_term_width(COLUMNS));
    let mut template = main_jobs(&program);
    template += &format!("\n{}\n", heading(&program, "More commands"));
    for (_, names) in GROUPS {
        template.extend(names.iter().map(|name| command_line(&program, name)));
    }
    // The examples follow the long list, so that a terminal shows the main job without scrolling.
    template += &format!("\n{{before-help}}{}\n{PROGRAM_FOOTER}", aliases(&program));
    program.help_template(template).long_about(GUARANTEES)
}

/// The `program` with the help of `-h`, which fits one screen because it only names the other commands.
pub(super) fn with_overview(program: clap::Command) -> clap::Command {
    let mut template = main_jobs(&program);
    template += &format!("\n{} (--help describes them)\n", heading(&program, "More commands"));
    for (title, names) in GROUPS {
        template += &format!("  {title:11}  {}\n", names.join(", "));
    }
    program.help_template(template + "\n" + PROGRAM_FOOTER)
}

/// The beginning of both forms of the program's help.
fn main_jobs(program: &clap::Command) -> String {
    let about = program.get_about().unwrap_or_default();
    let title = heading(program, "Main jobs");
    let mut template = format!("{about}\n\n{{usage-heading}} {{usage}}\n\n{title}\n");
    template.extend(MAIN_JOBS.iter().map(|name| command_line(program, name)));
    template
}

fn command_line(program: &clap::Command, name: &str) -> String {
    let style = program.get_styles().get_literal();
    let about = program.find_subcommand(name).and_then(clap::Command::get_about);
    let about = about.map(ToString::to_string).unwrap_or_default();
    format!("  {style}{name:11}{style:#}  {about}\n")
}

fn heading(command: &clap::Command, text: &str) -> String {
    let style = command.get_styles().get_header();
    format!("{style}{text}:{style:#}")
}

fn aliases(program: &clap::Command) -> String {
    let of_command = |command: &clap::Command| {
        let aliases: Vec<&str> = command.get_visible_aliases().collect();
        (!aliases.is_empty()).then(|| format!("{} = {}", aliases.join(" = "), command.get_name()))
    };
    let all: Vec<String> = program.get_subcommands().filter_map(of_command).collect();
    format!("{} {}", heading(program, "Aliases"), all.join(", "))
}

/// Whether `flag` is in `-h`, or would be if there were room.
pub(super) fn is_common(flag: &clap::Arg) -> bool {
    let is_listed = flag.get_long().is_some_and(|name| COMMON_FLAGS.contains(&name));
    !flag.is_hide_set() && (is_listed || !flag.is_hide_short_help_set())
}

/// Moves a flag that few people need to its section of `--help`, and out of `-h`.
fn in_its_section(flag: clap::Arg) -> clap::Arg {
    let is_common = flag.get_long().is_none_or(|name| COMMON_FLAGS.contains(&name));
    match flag.get_help_heading() {
        Some(_) => flag.hide_short_help(true),
        None if flag.is_hide_short_help_set() && !is_common => flag.help_heading(ADVANCED),
        None => flag,
    }
}

/// Moves the [`FIRST_FLAGS`] of `command` before its other flags.
fn in_order_of_use(flag: clap::Arg, command: &str) -> clap::Arg {
    let Some((_, first)) = FIRST_FLAGS.iter().find(|(name, _)| *name == command) else {
        return flag;
    };
    let position = first.iter().position(|name| flag.get_long() == Some(*name));
    let order = position.unwrap_or(first.len() + flag.get_display_order());
    flag.display_order(order)
}

fn with_server_heading(flag: clap::Arg) -> clap::Arg {
    let is_for_server = flag.get_long().is_some_and(|name| SERVER_FLAGS.contains(&name));
    if is_for_server { flag.help_heading(FOR_SERVERS) } else { flag }
}

/// `clap` orders sections by their first flags, and moves a flag to the end when it is changed.
fn with_section_last(command: clap::Command, heading: &str) -> clap::Command {
    let flags = command.get_arguments().filter(|flag| flag.get_help_heading() == Some(heading));
    let ids: Vec<clap::Id> = flags.map(|flag| flag.get_id().clone()).collect();
    ids.into_iter().fold(command, |command, id| command.mut_arg(id, |flag| flag))
}

/// Lets `--output` offer only the shapes that this command has. The others are still parsed, so that the
/// command can say where they belong.
fn with_own_shapes(flag: clap::Arg, command: &str) -> clap::Arg {
    use OutputFormat::{Csv, Json, Jsonl, Prometheus, Script, Text};
    let offered: &[OutputFormat] = match command {
        "inspect" | "dump" | "ls" => &[Text, Json, Jsonl, Csv],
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

/// Tells completion what kind of path a value is. `clap` knows by itself which values are paths.
fn with_value_hint(flag: clap::Arg) -> clap::Arg {
    let hint = match flag.get_value_names() {
        Some([name]) if name == "DIR" => ValueHint::DirPath,
        Some([name]) if name == "FILE" => ValueHint::FilePath,
        Some([name]) if name == "PROGRAM" => ValueHint::ExecutablePath,
        _ => return flag,
    };
    flag.value_hint(hint)
}

/// Puts examples before the flags, and exit codes after them.
pub(super) fn with_help(command: clap::Command) -> clap::Command {
    let name = command.get_name().to_owned();
    let command = with_section_last(command.mut_args(with_server_heading), REDB);
    with_section_last(command, FOR_SERVERS)
        .mut_args(|flag| {
            let is_output = flag.get_long() == Some("output");
            let flag = if is_output { with_own_shapes(flag, &name) } else { flag };
            let is_unused = flag.get_long().is_some_and(|flag| is_never_used(&name, flag));
            let is_hidden = flag.is_hide_set() || is_unused;
            let flag = in_order_of_use(with_value_hint(flag), &name);
            in_its_section(flag.hide(is_hidden))
        })
        .help_template(COMMAND_TEMPLATE)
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
