//! A command line divided into flags and arguments. Unlike the result of parsing, it also exists for a
//! line with a usage error, and it keeps the order and the spelling of the words. A hint is a changed copy of it.

use std::ffi::{OsStr, OsString};
use std::os::unix::ffi::OsStrExt;
use std::path::Path;

use clap::{Arg, ArgAction, Command};

use crate::ui::grammar::{Grammar, Nodes};
use crate::ui::quote::quoted;

/// The flag that every command with a node accepts in place of that argument.
pub(crate) const DATA_DIR: &str = "data-dir";
/// The flag that every command with a target accepts in place of that argument.
pub(crate) const OUT: &str = "out";

/// The values of these flags may be spelled like a path of the same command.
const NO_PATH: [&str; 5] = ["exclude", "group", "key", "prefix", "grep"];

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

    /// The words in the order in which they were typed.
    pub fn words_as_typed(&self) -> Vec<OsString> {
        if self.arguments.iter().any(|word| is_flag(word)) {
            return self.words();
        }
        let mut words = vec![OsString::from(self.grammar.command)];
        let mut arguments = self.arguments.iter().enumerate().peekable();
        for flag in &self.flags {
            while let Some((_, argument)) = arguments.next_if(|(at, _)| *at < flag.position) {
                words.push(argument.clone());
            }
            words.extend(flag.words.iter().cloned());
        }
        words.extend(arguments.map(|(_, argument)| argument.clone()));
        words
    }

    pub fn has(&self, flag: &str) -> bool {
        self.flags.iter().any(|it| it.name == flag)
    }

    /// Whether a flag was typed with this `spelling`, which may be an alias.
    pub fn has_spelling(&self, spelling: &str) -> bool {
        self.flags.iter().any(|flag| flag.spelling() == spelling.as_bytes())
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

    pub fn add_switch(&mut self, name: &str) {
        self.add(name, None);
    }

    pub fn add_flag(&mut self, name: &str, value: impl AsRef<OsStr>) {
        self.add(name, Some(value.as_ref().to_owned()));
    }

    fn add(&mut self, name: &str, value: Option<OsString>) {
        let mut words = vec![OsString::from(format!("--{name}"))];
        words.extend(value.clone());
        self.flags.push(Flag {
            name: name.to_owned(),
            is_defined: true,
            is_list: false,
            value,
            words,
            position: self.arguments.len(),
        });
    }

    /// The line without the flags that have these `names`, in any spelling.
    pub fn without(&self, names: &[&str]) -> Line {
        let mut line = self.clone();
        line.flags.retain(|flag| !names.contains(&flag.name.as_str()));
        line
    }

    /// The line with its flags after all arguments, where no flag can take one for its value.
    pub fn with_flags_last(mut self) -> Line {
        for flag in &mut self.flags {
            flag.position = self.arguments.len();
        }
        self
    }

    /// Whether an argument or the value of a flag is this `path`.
    pub fn has_path(&self, path: &Path) -> bool {
        self.place_of(path, &[]).is_some()
    }

    /// The line with other paths in the place of some. A path that is given twice is replaced from the end.
    pub fn replacing(&self, changes: &[(&Path, &[&Path])]) -> Line {
        let mut places = Vec::new();
        let mut replacements = Vec::new();
        for (old, new) in changes.iter().rev() {
            if let Some(place) = self.place_of(old, &places) {
                places.push(place);
                replacements.push((place, *new));
            }
        }
        // From the end, so that the other places stay right.
        replacements.sort_by_key(|(place, _)| std::cmp::Reverse(*place));
        let mut line = self.clone();
        for (place, new) in replacements {
            match place {
                Place::Argument(at) => line.replace_argument(at, new),
                Place::Flag(at) => {
                    let flags = new.iter().map(|path| self.flags[at].with_value(path.as_os_str()));
                    line.flags.splice(at..=at, flags);
                }
            }
        }
        line
    }

    fn replace_argument(&mut self, at: usize, new: &[&Path]) {
        self.arguments.splice(at..=at, new.iter().map(OsString::from));
        for flag in self.flags.iter_mut().filter(|flag| flag.position > at) {
            flag.position = flag.position - 1 + new.len();
        }
    }

    /// The last argument, or else the last flag, that gives `path` and is not among the `taken` places.
    fn place_of(&self, path: &Path, taken: &[Place]) -> Option<Place> {
        let mut places = Vec::new();
        for (at, flag) in self.flags.iter().enumerate() {
            let has_path = flag.value.as_ref().is_some_and(|value| Path::new(value) == path);
            if has_path && flag.words.len() <= 2 && !NO_PATH.contains(&flag.name.as_str()) {
                places.push(Place::Flag(at));
            }
        }
        for (at, argument) in self.arguments.iter().enumerate() {
            if Path::new(argument) == path {
                places.push(Place::Argument(at));
            }
        }
        places.into_iter().rfind(|place| !taken.contains(place))
    }

    /// The line for a shell, in the order in which it was typed. `more` has further flags, already quoted.
    pub fn printed_with(&self, more: &str) -> String {
        let typed = self.words_as_typed();
        let mut words = Vec::from_iter(typed.iter().map(|word| quoted(word)));
        if !more.is_empty() {
            // After `--`, a flag would be taken for a path.
            let end = typed.iter().position(|word| word == "--").unwrap_or(words.len());
            words.insert(end, more.to_owned());
        }
        format!("raftlog {}", words.join(" "))
    }

    pub fn printed(&self) -> String {
        self.printed_with("")
    }
}

/// Where a line has a path.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Place {
    Flag(usize),
    Argument(usize),
}

pub(crate) fn is_flag(word: &OsStr) -> bool {
    word.len() > 1 && word.as_bytes().starts_with(b"-")
}

impl Flag {
    /// The flag and its values, for a shell.
    pub fn printed(&self) -> String {
        Vec::from_iter(self.words.iter().map(|word| quoted(word))).join(" ")
    }

    /// The name as it was typed, with its dashes.
    fn spelling(&self) -> &[u8] {
        let word = self.words.first().map_or(&[][..], |word| word.as_bytes());
        word.split(|byte| *byte == b'=').next().unwrap_or_default()
    }

    fn with_value(&self, value: &OsStr) -> Flag {
        let words = match &self.words[..] {
            [flag, _] => vec![flag.clone(), value.to_owned()],
            _ => {
                let mut word = OsString::from(format!("--{}=", self.name));
                word.push(value);
                vec![word]
            }
        };
        Flag { value: Some(value.to_owned()), words, ..self.clone() }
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

#[cfg(test)]
mod tests {
    use super::*;

    fn line(words: &[&str]) -> Line {
        let words = Vec::from_iter(words.iter().map(OsString::from));
        Line::of(&crate::commands::command(), &words).expect("a command")
    }

    #[test]
    fn a_line_is_printed_in_its_order_and_quoted() {
        let dry = line(&["migrate", "a b.redb", "--dry-run", "x"]);
        assert_eq!(dry.printed_with("--yes"), "raftlog migrate 'a b.redb' --dry-run x --yes");
        assert_eq!(dry.without(&["dry-run"]).printed(), "raftlog migrate 'a b.redb' x");
        let after_dashes = line(&["verify", "--", "-x"]);
        assert_eq!(after_dashes.printed_with("--live"), "raftlog verify --live -- -x");
    }

    #[test]
    fn a_flag_is_removed_in_every_spelling() {
        let twice = line(&["verify", "--lock-timeout", "1s", "x", "--lock-timeout=2s"]);
        assert_eq!(twice.without(&["lock-timeout"]).printed(), "raftlog verify x");
        let short = line(&["backup", "n", "-ob.tar", "--format", "json"]);
        assert_eq!(short.without(&["out", "output"]).printed(), "raftlog backup n");
    }

    #[test]
    fn only_paths_are_replaced() {
        let typed = line(&["backup", "--exclude", "backup", "backup", "--dry-run", "b.tar"]);
        let changed = typed.replacing(&[(Path::new("backup"), &[Path::new("n")])]);
        assert_eq!(changed.printed(), "raftlog backup --exclude backup n --dry-run b.tar");
        assert!(!line(&["verify", "--group", "x", "n"]).has_path(Path::new("x")));
        assert!(!line(&["verify", "n"]).has_path(Path::new("verify")));
    }
}
