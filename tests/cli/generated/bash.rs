//! Generates the completion script for bash: tables from the clap definitions, followed by the code in
//! `complete.bash`. The script of clap_complete offers no paths for arguments, and no values after `=`.

use clap::{Arg, Command, ValueHint};

pub fn script(program: &Command) -> String {
    let mut program = program.clone();
    program.build();
    let subcommands = program.get_subcommands().map(|command| (command.get_name(), command));
    // The program itself has the empty name.
    let commands: Vec<(&str, &Command)> = [("", &program)].into_iter().chain(subcommands).collect();
    let arms = |of: fn(&str, &Command) -> Vec<String>| -> Vec<String> {
        commands.iter().flat_map(|(name, command)| of(name, command)).collect()
    };
    [
        "# Completes raftlog in bash 4 or later. Generated from the definitions of its commands.\n"
            .to_owned(),
        function(
            "Sets `command` to the command with the name or alias $1.",
            "_raftlog_command",
            "command=unknown",
            "$1",
            program.get_subcommands().map(name_arm).collect(),
        ),
        function(
            "Sets `flags` to the flags that the help of the command $1 shows.",
            "_raftlog_flags",
            "flags=''",
            "$1",
            arms(flags_arm),
        ),
        function(
            "Describes the value of the flag $2 of the command $1.",
            "_raftlog_flag",
            "kind='' choices='' needed=0 is_optional=''",
            "$1:$2",
            // These two stand for arguments, so no command has to define them.
            [arms(value_arms), vec!["*:--data-dir | *:--out) kind=path needed=1".to_owned()]]
                .concat(),
        ),
        function(
            "Describes the argument of the command $1 at position $2.",
            "_raftlog_argument",
            "kind='' choices=''",
            "$1:$2",
            arms(argument_arms),
        ),
        include_str!("complete.bash").to_owned(),
    ]
    .join("\n")
}

/// A shell function that sets its `defaults`, and then runs the arm that matches `subject`.
fn function(comment: &str, name: &str, defaults: &str, subject: &str, arms: Vec<String>) -> String {
    let arms: String = arms.iter().map(|arm| format!("        {arm} ;;\n")).collect();
    format!("# {comment}\n{name}() {{\n    {defaults}\n    case {subject} in\n{arms}    esac\n}}\n")
}

fn name_arm(command: &Command) -> String {
    let names: Vec<&str> =
        [command.get_name()].into_iter().chain(command.get_all_aliases()).collect();
    format!("{}) command={}", names.join(" | "), command.get_name())
}

/// The spellings of `flag` that the help shows.
pub fn shown_spellings(flag: &Arg) -> Vec<String> {
    if flag.is_hide_set() {
        return Vec::new();
    }
    let shorts = flag.get_short_and_visible_aliases().unwrap_or_default();
    let longs = flag.get_long_and_visible_aliases().unwrap_or_default();
    let shorts = shorts.into_iter().map(|short| format!("-{short}"));
    shorts.chain(longs.into_iter().map(|long| format!("--{long}"))).collect()
}

fn flags_arm(name: &str, command: &Command) -> Vec<String> {
    let flags: Vec<String> = command.get_arguments().flat_map(shown_spellings).collect();
    vec![format!("'{name}') flags='{}'", flags.join(" "))]
}

/// Hidden flags and aliases are not offered, but their values must not count as arguments.
fn value_arms(name: &str, command: &Command) -> Vec<String> {
    let arm = |flag: &Arg| {
        let shorts =
            flag.get_short().into_iter().chain(flag.get_all_short_aliases().unwrap_or_default());
        let longs = flag.get_long().into_iter().chain(flag.get_all_aliases().unwrap_or_default());
        let shorts = shorts.map(|short| format!("{name}:-{short}"));
        let patterns: Vec<String> =
            shorts.chain(longs.map(|long| format!("{name}:--{long}"))).collect();
        let count = match flag.get_num_args().map_or(1, |range| range.min_values()) {
            _ if flag.is_require_equals_set() => String::new(),
            0 => " is_optional=yes".to_owned(),
            needed => format!(" needed={needed}"),
        };
        format!("{}) {}{count}", patterns.join(" | "), value_of(flag))
    };
    command.get_opts().map(arm).collect()
}

fn argument_arms(name: &str, command: &Command) -> Vec<String> {
    if command.has_subcommands() {
        let shown = command.get_subcommands().filter(|command| !command.is_hide_set());
        let names: Vec<&str> = shown.flat_map(Command::get_name_and_visible_aliases).collect();
        return vec![format!("{name}:0) kind=choice choices='{}'", names.join(" "))];
    }
    let arm = |(position, argument): (usize, &Arg)| {
        let is_repeated = argument.get_num_args().is_some_and(|range| range.max_values() > 1);
        let position = if is_repeated { "*".to_owned() } else { position.to_string() };
        format!("{name}:{position}) {}", value_of(argument))
    };
    command.get_positionals().enumerate().map(arm).collect()
}

/// The values of `argument` that are not hidden.
pub fn choices_of(argument: &Arg) -> Vec<String> {
    let values = argument.get_possible_values();
    values.iter().filter(|it| !it.is_hide_set()).map(|it| it.get_name().to_owned()).collect()
}

/// The assignments that say how a value of `argument` is completed.
fn value_of(argument: &Arg) -> String {
    let choices = choices_of(argument).join(" ");
    assert!(!choices.contains(['\'', '*', '?', '[']), "bash would misread {choices}");
    if !choices.is_empty() {
        let kind = if argument.get_value_delimiter() == Some(',') { "list" } else { "choice" };
        return format!("kind={kind} choices='{choices}'");
    }
    let kind = match argument.get_value_hint() {
        ValueHint::DirPath => "directory",
        ValueHint::AnyPath | ValueHint::FilePath | ValueHint::ExecutablePath => "path",
        _ => "text",
    };
    format!("kind={kind}")
}
