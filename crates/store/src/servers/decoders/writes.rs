//! What one command does to one name, in a form that all servers share. A name is anything that a
//! program's users look up: a key in a key-value store, a job, a variable or a node.

use serde_json::Value;

use crate::servers::decoders::headlines::RANGE_MARK;
use crate::servers::decoders::readable;

/// The names that a search asks for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Wanted<'w> {
    Key(&'w str),
    Prefix(&'w str),
}

impl Wanted<'_> {
    pub fn contains(self, name: &[u8]) -> bool {
        match self {
            Wanted::Key(key) => name == key.as_bytes(),
            Wanted::Prefix(prefix) => name.starts_with(prefix.as_bytes()),
        }
    }

    /// Whether it is a string or a field name anywhere in `value`, or in the JSON that such a string holds.
    pub fn is_in(self, value: &Value) -> bool {
        match value {
            Value::String(text) if self.contains(text.as_bytes()) => true,
            Value::String(text) if text.starts_with(['{', '[']) => {
                serde_json::from_str(text).is_ok_and(|inner| self.is_in(&inner))
            }
            Value::Array(list) => list.iter().any(|value| self.is_in(value)),
            Value::Object(fields) => fields
                .iter()
                .any(|(name, value)| self.contains(name.as_bytes()) || self.is_in(value)),
            _ => false,
        }
    }

    pub fn text(&self) -> &str {
        let (Wanted::Key(text) | Wanted::Prefix(text)) = self;
        text
    }
}

/// The names that a write changes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Names {
    One(Vec<u8>),
    Prefix(Vec<u8>),
    /// From the first name up to but without the second, or else without an end.
    Range(Vec<u8>, Option<Vec<u8>>),
}

impl Names {
    pub(super) fn contains(&self, name: &[u8]) -> bool {
        match self {
            Names::One(own) => own == name,
            Names::Prefix(prefix) => name.starts_with(prefix),
            Names::Range(first, end) => {
                **first <= *name && end.as_deref().is_none_or(|end| name < end)
            }
        }
    }

    fn first(&self) -> &[u8] {
        let (Names::One(first) | Names::Prefix(first) | Names::Range(first, _)) = self;
        first
    }

    fn overlaps(&self, wanted: Wanted<'_>) -> bool {
        let first = self.first();
        self.contains(wanted.text().as_bytes()) || wanted.contains(first) && self.contains(first)
    }

    pub fn text(&self) -> String {
        let first = readable::text(self.first());
        match self {
            Names::Range(_, end) => {
                format!("{first}{RANGE_MARK}{}", readable::text(end.as_deref().unwrap_or_default()))
            }
            _ => first,
        }
    }
}

/// What a write does to the session or lease that holds its key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(in crate::servers) enum Hold {
    Keeps,
    Sets(Vec<u8>),
    /// A second lock fails while the first is held.
    TakesIfFree(Vec<u8>),
    /// An unlock fails unless its session has the lock.
    ReleasesFrom(Vec<u8>),
    Releases,
}

/// The value that a write sets, as far as it may be shown.
#[derive(Clone, Debug, PartialEq)]
pub enum Written {
    Nothing,
    Bytes(Vec<u8>),
    /// An encrypted value of this size.
    Size(u64),
    /// A struct, without its secrets.
    Fields(Value),
}

/// One operation of a command.
#[derive(Clone, Debug, PartialEq)]
pub struct Write {
    /// The server's own word for it.
    pub operation: String,
    pub names: Names,
    pub value: Written,
    /// Whether it depends on a condition, so that it may have changed nothing.
    pub is_conditional: bool,
    /// The name under which users know the key, if it is stored under another.
    pub(in crate::servers) alias: Option<Vec<u8>>,
    pub(in crate::servers) hold: Hold,
}

impl Write {
    pub fn new(operation: impl Into<String>, names: Names, value: Written) -> Write {
        let (is_conditional, alias, hold) = (false, None, Hold::Keeps);
        Write { operation: operation.into(), names, value, is_conditional, alias, hold }
    }

    /// The write under the name by which it is `wanted`, if it is.
    pub(super) fn selected(mut self, wanted: Wanted<'_>) -> Option<Write> {
        if self.names.overlaps(wanted) {
            return Some(self);
        }
        self.names = Names::One(self.alias.take().filter(|alias| wanted.contains(alias))?);
        Some(self)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_range_overlaps_a_prefix_only_if_it_holds_a_name_with_that_prefix() {
        let range = |first: &str, end: &str| Names::Range(first.into(), Some(end.into()));
        let prefix = Wanted::Prefix("b/");
        assert!(range("a", "c").overlaps(prefix) && range("b/1", "b/2").overlaps(prefix));
        assert!(!range("a", "b/").overlaps(prefix) && !range("b0", "c").overlaps(prefix));
        assert!(!range("b/2", "b/1").overlaps(prefix), "an empty range");
        assert!(Names::Prefix("b".into()).overlaps(prefix));
        assert!(Names::Prefix("b/c/".into()).overlaps(prefix));
        assert!(!Names::Prefix("b/c/".into()).overlaps(Wanted::Key("b/")));
    }
}
