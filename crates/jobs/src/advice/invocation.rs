//! One command of raftlog as a value: the one that is being answered, or one that a step suggests.

use std::ffi::{OsStr, OsString};
use std::os::unix::ffi::OsStrExt;
use std::path::Path;

use raftlog_model::{GroupId, Verb};

use crate::advice::{ShellCommand, Value};

/// The values of these flags may be spelled like a path of the same command.
const NO_PATH: [&str; 5] = ["exclude", "group", "key", "prefix", "grep"];

/// A command of raftlog with its arguments.
#[derive(Clone, Debug)]
pub struct Invocation {
    verb: Verb,
    arguments: Vec<Argument>,
    /// How many flags stay at the end when arguments are added.
    final_flags: usize,
    /// See [`Invocation::withheld_consent`].
    pub(super) withheld: Vec<&'static str>,
}

/// Two invocations are equal if they run the same command.
impl PartialEq for Invocation {
    fn eq(&self, other: &Invocation) -> bool {
        self.verb == other.verb && self.arguments == other.arguments
    }
}

impl Eq for Invocation {}

/// What follows the name of a command.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Argument {
    /// An argument that has its meaning from its position.
    Value(Value),
    /// A flag with its values.
    Flag(Flag),
    /// `--`, after which no argument is taken for a flag.
    EndOfFlags,
}

/// A flag of raftlog with its values.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Flag {
    /// Its name in the help, without dashes.
    pub name: String,
    /// Empty for a switch.
    pub values: Vec<Value>,
    /// How it is written.
    pub spelling: Spelling,
}

/// How a flag is written.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Spelling {
    /// `--name VALUE`.
    Apart,
    /// `--name=VALUE`, for a value that may begin with a dash.
    Joined,
    /// The words that the operator has typed, perhaps with an alias.
    Typed(Vec<OsString>),
}

impl Flag {
    /// A flag without a value.
    pub fn switch(name: &str) -> Flag {
        Flag { name: name.to_owned(), values: Vec::new(), spelling: Spelling::Apart }
    }

    /// A flag with one value.
    pub fn new(name: &str, value: impl Into<Value>) -> Flag {
        Flag { values: vec![value.into()], ..Flag::switch(name) }
    }

    /// The flag that selects `group`.
    pub fn for_group(group: &GroupId) -> Flag {
        match group.name() {
            Some(name) => Flag { spelling: Spelling::Joined, ..Flag::new("group", name) },
            None => Flag::switch("unnamed"),
        }
    }

    fn has_value(&self, wanted: &OsStr) -> bool {
        self.values.first().is_some_and(|value| value.is(wanted))
    }

    fn has_path(&self, path: &Path) -> bool {
        let is_path = matches!(&self.values[..], [only] if only.is_path(path));
        is_path && !NO_PATH.contains(&self.name.as_str())
    }

    /// The same flag for another path.
    fn with_path(&self, path: &Path) -> Flag {
        let spelling = match &self.spelling {
            Spelling::Typed(words) if let [name, _] = &words[..] => {
                Spelling::Typed(vec![name.clone(), path.into()])
            }
            Spelling::Typed(_) => {
                let mut word = OsString::from(format!("--{}=", self.name));
                word.push(path);
                Spelling::Typed(vec![word])
            }
            other => other.clone(),
        };
        Flag { spelling, ..Flag::new(&self.name, path) }
    }
}

impl Value {
    fn is(&self, wanted: &OsStr) -> bool {
        matches!(self, Value::Text(text) if text == wanted)
    }

    fn is_path(&self, wanted: &Path) -> bool {
        match self {
            Value::Path(path) => path == wanted,
            Value::Text(text) => Path::new(text) == wanted,
            Value::Blank(_) | Value::Variable(_) => false,
        }
    }
}

impl Invocation {
    /// The command without arguments. A command that reads a node is made by
    /// [`Locations::command`](crate::advice::Locations::command).
    pub fn new(verb: Verb) -> Invocation {
        Invocation { verb, arguments: Vec::new(), final_flags: 0, withheld: Vec::new() }
    }

    /// Which command it is.
    pub fn verb(&self) -> Verb {
        self.verb
    }

    /// Its arguments and flags, in their order.
    pub fn arguments(&self) -> &[Argument] {
        &self.arguments
    }

    /// The values of `--allow-loss` that the command needs, but was left without. It is then refused, and
    /// the refusal names the loss.
    pub fn withheld_consent(&self) -> &[&'static str] {
        &self.withheld
    }

    fn add(mut self, argument: Argument) -> Invocation {
        self.arguments.insert(self.arguments.len() - self.final_flags, argument);
        self
    }

    /// Adds an argument.
    pub fn argument(self, value: impl Into<Value>) -> Invocation {
        self.add(Argument::Value(value.into()))
    }

    /// Ends the command with an argument that may look like a flag.
    pub fn last_argument(self, text: &str) -> Invocation {
        self.continued().add(Argument::EndOfFlags).argument(text)
    }

    /// Adds an argument for each path.
    pub fn paths<P: AsRef<Path>>(self, paths: &[P]) -> Invocation {
        paths.iter().fold(self, |invocation, path| invocation.argument(path.as_ref()))
    }

    /// Adds a flag without a value.
    pub fn switch(self, name: &str) -> Invocation {
        self.add(Argument::Flag(Flag::switch(name)))
    }

    /// Adds a flag without a value if it `is_due`.
    pub fn switch_if(self, is_due: bool, name: &str) -> Invocation {
        if is_due { self.switch(name) } else { self }
    }

    /// Adds a flag with a value.
    pub fn flag(self, name: &str, value: impl Into<Value>) -> Invocation {
        self.add(Argument::Flag(Flag::new(name, value)))
    }

    /// Adds the flag once for each of the `values`, of which there may be none.
    pub fn flag_for_each<V: Into<Value>>(
        self,
        name: &str,
        values: impl IntoIterator<Item = V>,
    ) -> Invocation {
        self.flags(values.into_iter().map(|value| Flag::new(name, value)))
    }

    /// Adds several flags.
    pub fn flags(self, flags: impl IntoIterator<Item = Flag>) -> Invocation {
        flags.into_iter().map(Argument::Flag).fold(self, Invocation::add)
    }

    /// Adds flags that stay behind all arguments that are added later.
    pub(super) fn final_flags(mut self, flags: Vec<Flag>) -> Invocation {
        self.final_flags += flags.len();
        self.arguments.extend(flags.into_iter().map(Argument::Flag));
        self
    }

    /// Lets further arguments follow the flags that locate its node.
    pub fn continued(self) -> Invocation {
        Invocation { final_flags: 0, ..self }
    }

    /// The command with its output redirected into `file`.
    pub fn into_file(self, file: impl Into<Value>) -> ShellCommand {
        ShellCommand::from(self).into_file(file)
    }

    /// Its flags, in their order.
    pub fn all_flags(&self) -> impl Iterator<Item = &Flag> {
        self.arguments.iter().filter_map(|argument| match argument {
            Argument::Flag(flag) => Some(flag),
            _ => None,
        })
    }

    /// Whether it has the flag with this `name`, in any spelling.
    pub fn has(&self, name: &str) -> bool {
        self.all_flags().any(|flag| flag.name == name)
    }

    /// Whether it has the flag `name` with this `value`.
    pub fn has_value(&self, name: &str, value: &str) -> bool {
        self.all_flags().any(|flag| flag.name == name && flag.has_value(value.as_ref()))
    }

    /// Whether a flag was typed with this `spelling`, which may be an alias.
    pub fn has_spelling(&self, spelling: &str) -> bool {
        self.all_flags().any(|flag| {
            let Spelling::Typed(words) = &flag.spelling else { return false };
            let word = words.first().map_or(&[][..], |word| word.as_bytes());
            word.split(|byte| *byte == b'=').next() == Some(spelling.as_bytes())
        })
    }

    /// The command without the flags that have these `names`, in any spelling.
    pub fn without(mut self, names: &[&str]) -> Invocation {
        self.arguments.retain(|argument| {
            !matches!(argument, Argument::Flag(flag) if names.contains(&flag.name.as_str()))
        });
        self.continued()
    }

    /// Whether an argument or the value of a flag is this `path`.
    pub fn has_path(&self, path: &Path) -> bool {
        self.position_of(path, &[]).is_some()
    }

    /// The command with other paths in the place of some. A path that is given twice is replaced from
    /// the end. All other arguments stay, because a hint without `--dry-run` or `--exclude` would do what
    /// the operator has ruled out.
    pub fn replacing(&self, changes: &[(&Path, &[&Path])]) -> Invocation {
        let mut positions = Vec::new();
        let mut replacements = Vec::new();
        for (old, new) in changes.iter().rev() {
            if let Some(position) = self.position_of(old, &positions) {
                positions.push(position);
                replacements.push(*new);
            }
        }
        let mut changed = Invocation::new(self.verb);
        for (position, argument) in self.arguments.iter().enumerate() {
            let Some(replacement) = positions.iter().position(|it| *it == position) else {
                changed.arguments.push(argument.clone());
                continue;
            };
            changed.arguments.extend(replacements[replacement].iter().map(|path| match argument {
                Argument::Flag(flag) => Argument::Flag(flag.with_path(path)),
                _ => Argument::Value(Value::Text(path.into())),
            }));
        }
        changed
    }

    /// The last argument, or else the last flag, that gives `path` and is not among the `taken` positions.
    fn position_of(&self, path: &Path, taken: &[usize]) -> Option<usize> {
        let mut of_flag = None;
        for (position, argument) in self.arguments.iter().enumerate().rev() {
            match argument {
                _ if taken.contains(&position) => {}
                Argument::Value(value) if value.is_path(path) => return Some(position),
                Argument::Flag(flag) if flag.has_path(path) => of_flag = of_flag.or(Some(position)),
                _ => {}
            }
        }
        of_flag
    }
}
