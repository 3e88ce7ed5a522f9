//! Commands as values. Nothing here is quoted: that happens when a command is printed.

use std::ffi::OsString;
use std::path::{Path, PathBuf};

use crate::advice::Invocation;

/// An argument, or the value of a flag.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Value {
    /// A path. It is printed so that no program takes it for a flag.
    Path(PathBuf),
    /// Any other word.
    Text(OsString),
    /// A name in capitals, which the operator has to replace.
    Blank(&'static str),
    /// A variable of the shell, which the operator has to set.
    Variable(&'static str),
}

impl From<&Path> for Value {
    fn from(path: &Path) -> Value {
        Value::Path(path.to_owned())
    }
}

impl From<&PathBuf> for Value {
    fn from(path: &PathBuf) -> Value {
        Value::Path(path.clone())
    }
}

impl From<PathBuf> for Value {
    fn from(path: PathBuf) -> Value {
        Value::Path(path)
    }
}

impl From<&str> for Value {
    fn from(text: &str) -> Value {
        Value::Text(text.into())
    }
}

impl From<String> for Value {
    fn from(text: String) -> Value {
        Value::Text(text.into())
    }
}

/// One line for a shell: commands of raftlog and of other programs, and the operators between them.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ShellCommand {
    parts: Vec<Part>,
}

/// A part of a [`ShellCommand`]. Parts are separated by spaces.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Part {
    /// A whole command of raftlog.
    Raftlog(Invocation),
    /// Fixed text: the name and the flags of another program, or an operator.
    Shell(&'static str),
    /// An argument of another program, or the target of a redirection.
    Value(Value),
    /// Joins its neighbours without a space.
    Glue,
}

/// A command that begins with this fixed text, such as `df -h`.
pub fn shell(text: &'static str) -> ShellCommand {
    ShellCommand::default().text(text)
}

impl ShellCommand {
    /// Its parts, from left to right.
    pub fn parts(&self) -> &[Part] {
        &self.parts
    }

    /// The commands of raftlog in it.
    pub fn invocations(&self) -> impl Iterator<Item = &Invocation> {
        self.parts.iter().filter_map(|part| match part {
            Part::Raftlog(invocation) => Some(invocation),
            _ => None,
        })
    }

    /// Applies `change` to each command of raftlog in it.
    pub(crate) fn with_invocations(
        self,
        change: impl Fn(Invocation) -> Invocation,
    ) -> ShellCommand {
        let changed = self.parts.into_iter().map(|part| match part {
            Part::Raftlog(invocation) => Part::Raftlog(change(invocation)),
            other => other,
        });
        ShellCommand { parts: changed.collect() }
    }

    pub(crate) fn part(mut self, part: Part) -> ShellCommand {
        self.parts.push(part);
        self
    }

    /// Adds fixed text.
    pub fn text(self, text: &'static str) -> ShellCommand {
        self.part(Part::Shell(text))
    }

    /// Adds fixed text without a space before it.
    pub fn suffix(self, text: &'static str) -> ShellCommand {
        self.part(Part::Glue).text(text)
    }

    /// Adds an argument.
    pub fn argument(self, value: impl Into<Value>) -> ShellCommand {
        self.part(Part::Value(value.into()))
    }

    /// Adds several arguments.
    pub fn arguments<V: Into<Value>>(self, values: impl IntoIterator<Item = V>) -> ShellCommand {
        values.into_iter().fold(self, ShellCommand::argument)
    }

    /// Adds a command without an operator, as after `sudo`.
    pub fn running(mut self, command: impl Into<ShellCommand>) -> ShellCommand {
        self.parts.extend(command.into().parts);
        self
    }

    /// Adds a command that runs only if this one has succeeded.
    pub fn and(self, next: impl Into<ShellCommand>) -> ShellCommand {
        self.text("&&").running(next)
    }

    /// Adds a command that runs whatever the exit code of this one is.
    pub fn then(self, next: impl Into<ShellCommand>) -> ShellCommand {
        self.suffix(";").running(next)
    }

    /// Redirects the output into `file`.
    pub fn into_file(self, file: impl Into<Value>) -> ShellCommand {
        self.text(">").argument(file)
    }

    /// The `commands` in their order, each only if the previous one has succeeded.
    pub fn all(commands: impl IntoIterator<Item = ShellCommand>) -> ShellCommand {
        commands.into_iter().reduce(ShellCommand::and).unwrap_or_default()
    }
}

impl From<Invocation> for ShellCommand {
    fn from(invocation: Invocation) -> ShellCommand {
        ShellCommand { parts: vec![Part::Raftlog(invocation)] }
    }
}
