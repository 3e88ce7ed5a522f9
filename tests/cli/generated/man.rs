//! Generates the manual pages from the clap definitions.

use std::collections::BTreeMap;
use std::io;

use clap::{Arg, ArgAction, Command};
use clap_mangen::Man;
use clap_mangen::roff::{Roff, bold, roman};
use raftlog::exit::Exit;

use super::trim_lines;

/// The pages to which the page of each command refers, besides that of the program.
const RELATED: [(&str, &[&str]); 28] = [
    ("inspect", &["dump", "ls", "verify", "diff", "formats"]),
    ("dump", &["inspect", "ls", "diff"]),
    ("ls", &["get", "export", "inspect"]),
    ("get", &["ls", "export", "rewind"]),
    ("verify", &["repair", "inspect", "backup", "compare", "explain"]),
    ("diff", &["compare", "migrate", "dump"]),
    ("compare", &["summary", "recover", "diff"]),
    ("summary", &["compare"]),
    ("backup", &["restore", "verify", "export"]),
    ("restore", &["backup", "verify", "revert"]),
    ("export", &["ls", "get", "backup"]),
    (
        "migrate",
        &["rollback", "runbook", "verify", "diff", "apply", "revert", "discard", "formats"],
    ),
    ("rollback", &["migrate", "inspect", "revert", "discard"]),
    ("compact", &["migrate", "apply", "discard"]),
    ("runbook", &["migrate", "compare", "backup"]),
    ("repair", &["verify", "restore", "rewind", "apply", "revert", "explain"]),
    ("rewind", &["inspect", "repair", "apply", "revert"]),
    ("recover", &["compare", "summary", "revert"]),
    ("apply", &["revert", "discard", "migrate", "repair", "rewind"]),
    ("revert", &["apply", "discard"]),
    ("discard", &["apply", "revert"]),
    ("simulate", &["bench", "explain"]),
    ("bench", &["simulate"]),
    ("explain", &["verify", "simulate"]),
    ("formats", &["inspect", "migrate"]),
    ("schema", &["inspect", "verify"]),
    ("completions", &["man"]),
    ("man", &["completions"]),
];

/// The name and the text of every page.
pub fn pages() -> BTreeMap<String, String> {
    let mut program = raftlog::cli::command().disable_help_flag(false);
    program.build();
    let page_name = |command: &str| format!("raftlog-{command}");
    let all: Vec<String> = program.get_subcommands().map(|it| page_name(it.get_name())).collect();
    let mut files = BTreeMap::from([("raftlog.1".to_owned(), page(program.clone(), &all))]);
    for command in program.get_subcommands() {
        let name = command.get_name();
        let (_, related) = RELATED.iter().find(|(own, _)| *own == name).expect(name);
        let mut see_also = vec!["raftlog".to_owned()];
        see_also.extend(related.iter().copied().map(page_name));
        let command = command.clone().version(env!("CARGO_PKG_VERSION"));
        files.insert(format!("raftlog-{name}.1"), page(command, &see_also));
    }
    files
}

fn page(command: Command, see_also: &[String]) -> String {
    // A page has room for what `-h` leaves out, and for all values of a flag.
    let command = command.mut_args(|argument| {
        let are_only_suggested = argument.get_value_hint() == clap::ValueHint::Other;
        let is_hidden = argument.is_hide_set() || argument.is_hide_long_help_set();
        argument.hide_short_help(false).hide_possible_values(are_only_suggested).hide(is_hidden)
    });
    let man = Man::new(command.clone()).date("2026-11-21").manual("raftlog").source("raftlog");
    let section = |render: Render| rendered(&man, render);
    let mut text = Roff::new().render() + &section(Man::render_title);
    // A flag that is hyphenated at the end of a line cannot be copied.
    text += ".nh\n.ad l\n";
    text += &section(Man::render_name_section);
    text += &synopsis(&command);
    text += &section(Man::render_description_section);
    text += &without_preamble(&examples(&command));
    if command.has_subcommands() {
        text += &section(Man::render_subcommands_section);
    }
    text += &section(Man::render_options_section);
    if let Some(inspect) = command.find_subcommand("inspect") {
        text += &shared_redb_flags(inspect);
    }
    text += &without_preamble(&exit_status());
    text += &without_preamble(&references(see_also));
    text += &section(Man::render_version_section);
    trim_lines(text.as_bytes())
}

type Render = fn(&Man, &mut dyn io::Write) -> io::Result<()>;

fn rendered(man: &Man, render: Render) -> String {
    let mut roff = Vec::new();
    render(man, &mut roff).expect("a section");
    let text = String::from_utf8(roff).expect("UTF-8");
    text.strip_prefix(&Roff::new().render()).expect("the preamble").to_owned()
}

/// The flags that the pages of the commands only name. The page of the program describes them.
fn shared_redb_flags(command: &Command) -> String {
    let shown = |flag: &Arg| {
        let flag = flag.clone().hide_long_help(false).hide_short_help(false);
        let flag = flag.hide_possible_values(false);
        flag.help_heading("Options of every command that reads a redb log")
    };
    let flags = command.get_arguments().filter(|flag| flag.is_hide_long_help_set()).map(shown);
    let holder = Command::new("raftlog").disable_help_flag(true).args(flags);
    rendered(&Man::new(holder), Man::render_options_section)
}

fn without_preamble(roff: &Roff) -> String {
    roff.render().strip_prefix(&Roff::new().render()).expect("the preamble").to_owned()
}

/// The required flags, the arguments, and then the everyday flags. clap_mangen omits the values of flags.
fn synopsis(command: &Command) -> String {
    let shown = || command.get_arguments().filter(|argument| !argument.is_hide_set());
    let flags = || shown().filter(|argument| !argument.is_positional());
    let mut words: Vec<String> = flags().filter(|flag| flag.is_required_set()).map(usage).collect();
    let mut in_groups = Vec::new();
    for group in command.get_groups().filter(|group| group.is_required_set()) {
        let members: Vec<&Arg> =
            shown().filter(|it| group.get_args().any(|id| id == it.get_id())).collect();
        let usages: Vec<String> = members.iter().copied().map(usage).collect();
        words.push(format!("{{{}}}", usages.join(" | ")));
        in_groups.extend(members);
    }
    let arguments = shown().filter(|argument| argument.is_positional());
    let is_everyday = |flag: &&Arg| !flag.is_required_set() && flag.get_help_heading().is_none();
    let mut everyday = Vec::from_iter(flags().filter(is_everyday));
    everyday.sort_by_key(|flag| flag.get_display_order());
    let others = arguments.chain(everyday);
    for argument in others.filter(|argument| !in_groups.contains(argument)) {
        let usage = usage(argument);
        words.push(if argument.is_required_set() { usage } else { format!("[{usage}]") });
    }
    words.push("[\\fIOPTION\\fR]...".to_owned());
    if command.has_subcommands() {
        words.push("\\fICOMMAND\\fR".to_owned());
    }
    let name = command.get_bin_name().unwrap_or(command.get_name());
    format!(".SH SYNOPSIS\n.in +4n\n.ti -4n\n\\fB{name}\\fR\n{}\n.in\n", words.join("\n"))
}

/// How `argument` is written, in roff. A line is not broken between a flag and its value.
fn usage(argument: &Arg) -> String {
    let styled = |font: char, text: &str| format!("\\f{font}{}\\fR", text.replace('-', "\\-"));
    let own_name = [argument.get_id().as_str().to_uppercase()];
    let names = argument.get_value_names().map(|names| names.iter().map(ToString::to_string));
    let names: Vec<String> = names.map_or(own_name.to_vec(), Iterator::collect);
    let mut value = names.iter().map(|name| styled('I', name)).collect::<Vec<_>>().join("\\ ");
    let count = argument.get_num_args().unwrap_or_default();
    let is_repeated =
        argument.is_positional() && matches!(argument.get_action(), ArgAction::Append);
    if is_repeated || count.max_values() > names.len() {
        value += "...";
    } else if argument.get_value_delimiter() == Some(',') {
        value += ",...";
    }
    if argument.is_positional() {
        return value;
    }
    let short = argument.get_short().map(|short| styled('B', &format!("-{short}")));
    let long = argument.get_long().map(|long| styled('B', &format!("--{long}")));
    let flag = short.into_iter().chain(long).collect::<Vec<_>>().join("|");
    match (count.takes_values(), count.min_values(), argument.is_require_equals_set()) {
        (false, ..) => flag,
        (true, 0, true) => format!("{flag}[={value}]"),
        (true, 0, false) => format!("{flag}\\ [{value}]"),
        (true, _, true) => format!("{flag}={value}"),
        (true, _, false) => format!("{flag}\\ {value}"),
    }
}

fn exit_status() -> Roff {
    let mut roff = Roff::new();
    roff.control("SH", ["EXIT STATUS"]);
    roff.text([
        roman("All commands share these codes. For details, run "),
        bold("raftlog explain CODE"),
        roman("."),
    ]);
    for exit in Exit::ALL {
        roff.control("TP", []);
        roff.text([bold(exit.code().to_string()), roman(format!(" ({})", exit.name()))]);
        roff.text([roman(exit.meaning())]);
    }
    roff
}

/// The examples of `--help`, without their heading.
fn examples(command: &Command) -> Roff {
    let help = command.get_before_long_help().map(ToString::to_string).unwrap_or_default();
    let mut roff = Roff::new();
    roff.control("SH", ["EXAMPLES"]);
    let mut is_verbatim = false;
    for line in help.trim_end().lines().skip(1) {
        // A command fits 80 columns only with the indent that it has in `--help`. Prose is filled.
        let example = line.strip_prefix("  ");
        if example.is_some() && !is_verbatim {
            roff.control("nf", []).control("in", ["2n"]);
        } else if example.is_none() && is_verbatim {
            roff.control("in", []).control("fi", []);
        }
        is_verbatim = example.is_some();
        roff.text([roman(example.unwrap_or(line))]);
    }
    roff
}

fn references(pages: &[String]) -> Roff {
    let mut roff = Roff::new();
    roff.control("SH", ["SEE ALSO"]);
    for (at, page) in pages.iter().enumerate() {
        let ending = if at + 1 < pages.len() { "(1)," } else { "(1)" };
        roff.text([bold(page), roman(ending)]);
    }
    roff
}
