//! The command line: its parsing, its corrections, and the only printer of commands.
//!
//! A [`Line`] is divided into flags and arguments. Unlike the result of parsing, it also exists for a line with a
//! usage error, and it keeps the order and the spelling of the words.

pub mod consent;
pub mod flags;
pub mod grammar;
pub mod guess;
pub mod help;
pub mod json_error;
pub mod key_flags;
pub mod layout_file;
pub mod no_effect;
pub mod parser;
pub mod printing;
pub mod range;
pub mod shared_flags;
pub mod spelling;
pub mod suggested;
pub mod when;

use std::ffi::{OsStr, OsString};
use std::os::unix::ffi::OsStrExt;
use std::path::Path;

use clap::{Arg, ArgAction, Command};
use raftlog_jobs::advice::{self, Invocation, Spelling, Value};

use crate::line::grammar::{Grammar, Nodes};

/// The flag that every command with a node accepts in place of that argument.
pub(crate) const DATA_DIR: &str = "data-dir";
/// The flag that every command with a target accepts in place of that argument.
pub(crate) const OUT: &str = "out";

#[derive(Clone, Debug)]
pub(crate) struct Line {
    pub grammar: Grammar,
    pub flags: Vec<Flag>,
    pub arguments: Vec<OsString>,
}

#[derive(Clone, Debug)]
pub(crate) struct Flag {
    /// Its name in the help, without dashes.
    pub name: String,
    /// Whether the parser of the command knows it.
    pub is_defined: bool,
    /// Whether it takes several values, or may be repeated.
    pub is_list: bool,
    /// Its first value.
    pub value: Option<OsString>,
    /// The flag and its values, as they were typed.
    pub words: Vec<OsString>,
    /// How many arguments come before it.
    pub position: usize,
}

impl Line {
    /// The command with this `grammar`, without flags and arguments.
    pub fn new(grammar: Grammar) -> Line {
        Line { grammar, flags: Vec::new(), arguments: Vec::new() }
    }

    /// `None` if the `words` name no command of `program`.
    pub fn of(program: &Command, words: &[OsString]) -> Option<Line> {
        let grammar = Grammar::in_line(words)?;
        let command = program.find_subcommand(grammar.command)?;
        let defined = Vec::from_iter(command.get_arguments().chain(program.get_arguments()));
        let mut words = words.to_vec();
        words.remove(words.iter().position(|word| word == grammar.command)?);
        let mut line = Line::new(grammar);
        let mut words = words.into_iter().peekable();
        while let Some(word) = words.next() {
            if word == "--" {
                line.arguments.extend(words.by_ref());
            } else if is_flag(&word) {
                let (mut flag, [values_min, values_max]) = Flag::of(word, &defined);
                for count in 0..values_max {
                    let Some(value) = words.next_if(|it| count < values_min || !is_flag(it)) else {
                        break;
                    };
                    flag.value.get_or_insert(value.clone());
                    flag.words.push(value);
                }
                line.flags.push(Flag { position: line.arguments.len(), ..flag });
            } else {
                line.arguments.push(word);
            }
        }
        Some(line)
    }

    /// The words, with the arguments where no flag can take one for its value.
    pub fn words(&self) -> Vec<OsString> {
        let command = [OsString::from(self.grammar.command)];
        let flags = Vec::from_iter(self.flags.iter().flat_map(|flag| flag.words.clone()));
        if self.arguments.iter().any(|word| is_flag(word)) {
            return [&command[..], &flags, &["--".into()], &self.arguments].concat();
        }
        [&command[..], &self.arguments, &flags].concat()
    }

    pub fn has(&self, flag: &str) -> bool {
        self.flags.iter().any(|it| it.name == flag)
    }

    pub fn values<'l>(&'l self, flag: &'l str) -> impl Iterator<Item = &'l OsString> {
        self.flags.iter().filter(move |it| it.name == flag).filter_map(|it| it.value.as_ref())
    }

    pub fn has_value(&self, flag: &str, value: &str) -> bool {
        self.values(flag).any(|it| it == value)
    }

    /// The arguments that name nodes.
    pub fn nodes(&self) -> Vec<&Path> {
        let paths = self.arguments.iter().map(Path::new);
        match self.grammar.nodes {
            Nodes::None => Vec::new(),
            Nodes::First => paths.take(1).collect(),
            Nodes::Second => paths.skip(1).take(1).collect(),
            Nodes::All => paths.collect(),
        }
    }

    /// The line as a value from which a job derives its hints. `None` if it names no command.
    pub fn invocation(&self) -> Option<Invocation> {
        let mut invocation = Invocation::new(self.grammar.verb?);
        let mut arguments = self.arguments.iter().enumerate().peekable();
        for flag in &self.flags {
            while let Some((_, argument)) = arguments.next_if(|(at, _)| *at < flag.position) {
                invocation = invocation.argument(Value::Text(argument.clone()));
            }
            invocation = invocation.flags([flag.as_typed()]);
        }
        Some(arguments.fold(invocation, |invocation, (_, argument)| {
            invocation.argument(Value::Text(argument.clone()))
        }))
    }

    /// The line with its flags after all arguments, where no flag can take one for its value.
    pub fn with_flags_last(mut self) -> Line {
        for flag in &mut self.flags {
            flag.position = self.arguments.len();
        }
        self
    }
}

pub(crate) fn is_flag(word: &OsStr) -> bool {
    word.len() > 1 && word.as_bytes().starts_with(b"-")
}

impl Flag {
    fn as_typed(&self) -> advice::Flag {
        // A value that is joined to the flag is not a word of its own.
        let values = if self.words.len() > 1 { &self.words[1..] } else { self.value.as_slice() };
        advice::Flag {
            name: self.name.clone(),
            values: values.iter().cloned().map(Value::Text).collect(),
            spelling: Spelling::Typed(self.words.clone()),
        }
    }

    /// Also returns the least and the greatest number of the following words that belong to it.
    fn of(word: OsString, defined: &[&Arg]) -> (Flag, [usize; 2]) {
        let (typed, value) = name_and_value(word.as_bytes(), defined);
        let typed = String::from_utf8_lossy(typed).into_owned();
        let value = value.map(|value| OsStr::from_bytes(value).to_owned());
        let definition = definition_of(&typed, defined);
        let name = definition.and_then(Arg::get_long).unwrap_or(typed.trim_start_matches('-'));
        let counts = match definition {
            _ if value.is_some() => [0, 0],
            Some(flag) => value_counts(flag),
            None if [DATA_DIR, OUT].iter().any(|it| typed == format!("--{it}")) => [0, 1],
            None => [0, 0],
        };
        // A long flag with a single dash is none of ours.
        let name = if definition.is_some() || typed.starts_with("--") { name } else { &typed };
        let (name, is_defined) = (name.to_owned(), definition.is_some());
        let is_list = definition.is_some_and(|it| matches!(it.get_action(), ArgAction::Append));
        (Flag { name, is_defined, is_list, value, words: vec![word], position: 0 }, counts)
    }
}

/// Splits `--flag=VALUE`, and `-oVALUE` if that short flag takes a value.
fn name_and_value<'w>(word: &'w [u8], defined: &[&Arg]) -> (&'w [u8], Option<&'w [u8]>) {
    if let [b'-', short, next, ..] = *word
        && next != b'='
        && let Some(flag) = defined.iter().find(|flag| flag.get_short() == Some(short.into()))
        && flag.get_action().takes_values()
    {
        let (name, value) = word.split_at(2);
        return (name, Some(value));
    }
    let mut parts = word.splitn(2, |byte| *byte == b'=');
    (parts.next().unwrap_or_default(), parts.next())
}

/// Of several short flags in one word, such as `-qn`, this is the last, which may have a value.
fn definition_of<'a>(typed: &str, defined: &[&'a Arg]) -> Option<&'a Arg> {
    if let Some(long) = typed.strip_prefix("--") {
        let is_alias = |flag: &Arg| flag.get_all_aliases().is_some_and(|all| all.contains(&long));
        return defined.iter().copied().find(|it| it.get_long() == Some(long) || is_alias(it));
    }
    let with_short = |short| defined.iter().copied().find(|it| it.get_short() == Some(short));
    typed.chars().skip(1).map(with_short).collect::<Option<Vec<_>>>()?.pop()
}

fn value_counts(flag: &Arg) -> [usize; 2] {
    match flag.get_num_args() {
        Some(counts) => [counts.min_values(), counts.max_values()],
        None if !flag.get_action().takes_values() => [0, 0],
        None if flag.is_allow_hyphen_values_set() || flag.is_allow_negative_numbers_set() => [1, 1],
        // Another flag is not its value, but a usage error.
        None => [0, 1],
    }
}
