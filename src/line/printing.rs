//! Prints and quotes a command. Every command that raftlog suggests passes through [`printed`].

use raftlog_jobs::advice::{Argument, Flag, Invocation, Part, ShellCommand, Spelling, Value};
use raftlog_store::{quoted, quoted_path};

use crate::line::is_flag;

/// `command` as one line for any POSIX shell and for zsh.
pub fn printed(command: &ShellCommand) -> String {
    let mut line = String::new();
    let mut is_glued = true;
    for part in command.parts() {
        let text = match part {
            Part::Raftlog(invocation) => {
                let name = ["raftlog", invocation.verb().as_str()].map(str::to_owned);
                [name.to_vec(), arguments_of(invocation)].concat().join(" ")
            }
            Part::Shell(text) => (*text).to_owned(),
            Part::Value(value) => word_of(value),
            Part::Glue => {
                is_glued = true;
                continue;
            }
        };
        if !is_glued {
            line.push(' ');
        }
        line += &text;
        is_glued = false;
    }
    line
}

/// What follows the name of the command in `invocation`.
pub fn printed_arguments(invocation: &Invocation) -> String {
    arguments_of(invocation).join(" ")
}

fn arguments_of(invocation: &Invocation) -> Vec<String> {
    let mut arguments = invocation.arguments().to_vec();
    let looks_like_flag = |argument: &Argument| matches!(argument, Argument::Value(Value::Text(text)) if is_flag(text));
    if arguments.iter().any(looks_like_flag) && !arguments.contains(&Argument::EndOfFlags) {
        // After `--`, a flag would be taken for a path.
        let (flags, values): (Vec<_>, Vec<_>) =
            arguments.into_iter().partition(|argument| matches!(argument, Argument::Flag(_)));
        arguments = [flags, vec![Argument::EndOfFlags], values].concat();
    }
    let mut words = Vec::new();
    for argument in &arguments {
        match argument {
            Argument::Value(value) => words.push(word_of(value)),
            Argument::Flag(flag) => words.extend(words_of_flag(flag)),
            Argument::EndOfFlags => words.push("--".to_owned()),
        }
    }
    words
}

fn words_of_flag(Flag { name, values, spelling }: &Flag) -> Vec<String> {
    let values = values.iter().map(word_of);
    match spelling {
        Spelling::Apart => [format!("--{name}")].into_iter().chain(values).collect(),
        Spelling::Joined => values.map(|value| format!("--{name}={value}")).collect(),
        Spelling::Typed(words) => words.iter().map(|word| quoted(word)).collect(),
    }
}

fn word_of(value: &Value) -> String {
    match value {
        Value::Path(path) => quoted_path(path),
        Value::Text(text) => quoted(text),
        Value::Blank(name) => (*name).to_owned(),
        // The shell refuses the command while the variable is unset or empty.
        Value::Variable(name) => format!("\"${{{name}:?}}\""),
    }
}

#[cfg(test)]
mod tests {
    use std::ffi::OsString;
    use std::path::Path;

    use raftlog_jobs::advice::shell;

    use super::*;
    use crate::line::Line;

    fn typed(words: &[&str]) -> Invocation {
        let words = Vec::from_iter(words.iter().map(OsString::from));
        let line = Line::of(&crate::line::help::command(), &words);
        line.and_then(|line| line.invocation()).expect("a command")
    }

    fn text(invocation: Invocation) -> String {
        printed(&invocation.into())
    }

    #[test]
    fn a_line_is_printed_in_its_order_and_quoted() {
        let dry = typed(&["migrate", "a b.redb", "--dry-run", "x"]);
        assert_eq!(text(dry.clone().switch("yes")), "raftlog migrate 'a b.redb' --dry-run x --yes");
        assert_eq!(text(dry.without(&["dry-run"])), "raftlog migrate 'a b.redb' x");
        let after_dashes = typed(&["verify", "--", "-x"]);
        assert_eq!(text(after_dashes.switch("live")), "raftlog verify --live -- -x");
    }

    #[test]
    fn a_flag_is_removed_in_every_spelling() {
        let twice = typed(&["verify", "--lock-timeout", "1s", "x", "--lock-timeout=2s"]);
        assert_eq!(text(twice.without(&["lock-timeout"])), "raftlog verify x");
        let short = typed(&["backup", "n", "-ob.tar", "--format", "json"]);
        assert_eq!(text(short.without(&["out", "output"])), "raftlog backup n");
    }

    #[test]
    fn only_paths_are_replaced() {
        let backup = typed(&["backup", "--exclude", "backup", "backup", "--dry-run", "b.tar"]);
        let changed = backup.replacing(&[(Path::new("backup"), &[Path::new("n")])]);
        assert_eq!(text(changed), "raftlog backup --exclude backup n --dry-run b.tar");
        assert!(!typed(&["verify", "--group", "x", "n"]).has_path(Path::new("x")));
        assert!(!typed(&["verify", "n"]).has_path(Path::new("verify")));
    }

    #[test]
    fn the_values_of_other_programs_are_quoted_and_their_operators_are_not() {
        let moved =
            shell("mv").argument(Path::new("a b")).suffix("/*.wal").argument(Path::new("-c"));
        let command = moved.and(typed(&["verify", "n"]));
        assert_eq!(printed(&command), "mv 'a b'/*.wal ./-c && raftlog verify n");
    }
}
