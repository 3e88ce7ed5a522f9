//! A field says where one value is in the bytes of a row, as a list of steps such as
//! `skip 8, u64be`. It can read that value, and replace it without a change to any other byte.

mod number;
mod options;
mod protobuf;
mod text;
mod tree;
mod whole;

use std::borrow::Cow;
use std::ops::Range;

use serde::{Deserialize, Serialize};

use crate::formats::redb::types::Type;

pub use number::Number;
pub use tree::{Name, Node, Syntax};
pub use whole::Examples;

#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Value<'b> {
    None,
    Number(u128),
    Bytes(Cow<'b, [u8]>),
}

impl Value<'_> {
    pub fn as_u64(&self) -> Option<u64> {
        if let Value::Number(number) = self { u64::try_from(*number).ok() } else { None }
    }

    pub fn into_owned(self) -> Value<'static> {
        match self {
            Value::None => Value::None,
            Value::Number(number) => Value::Number(number),
            Value::Bytes(bytes) => Value::Bytes(bytes.into_owned().into()),
        }
    }

    /// A vote holds a node id above `u64::MAX` as its digits.
    pub fn as_large_number(&self) -> Option<u128> {
        let Value::Bytes(digits) = self else { return None };
        let (number, len) = Number::Decimal.read(digits)?;
        (len == digits.len() && number > u64::MAX.into()).then_some(number)
    }
}

/// The form of a value that stands at a position.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Form {
    Number(Number),
    /// Bytes after their length.
    Text(Number),
    /// This many bytes.
    Bytes(usize),
    /// All remaining bytes. No bytes are no value.
    Rest,
    /// Nothing has shown the form, so the value can be neither read nor written.
    Unknown,
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Step {
    Skip(usize),
    /// Goes to this many bytes before the end.
    End(usize),
    /// The tag of an `Option` around all that follows, unless the other fields of the record show
    /// where it ends.
    Some,
    /// The tag of an `Option` around this many steps. They are left out if it is absent.
    SomeOf(usize),
    /// The length of all that follows.
    Length(Number),
    /// Enters a member of a redb tuple.
    Member(usize),
    /// A value. It is skipped unless it is the last step.
    Plain(Form),
    /// Likewise, a value after the tag of an `Option`.
    Optional(Form),
    Path(Syntax, Vec<String>),
    Protobuf(Vec<u32>),
}

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(try_from = "String", into = "String")]
pub struct Field {
    pub steps: Vec<Step>,
    /// The number that stands for no value, or one of [`Field::NULL`], [`Field::ABSENT`] and [`Field::EMPTY`].
    pub none: Option<u128>,
}

impl From<Vec<Step>> for Field {
    fn from(steps: Vec<Step>) -> Field {
        Field { steps, none: None }
    }
}

impl Form {
    /// The value that begins `bytes`, and its length.
    pub fn read(self, bytes: &[u8]) -> Option<(Value<'_>, usize)> {
        let range = match self {
            Form::Number(number) => {
                return number.read(bytes).map(|(value, len)| (Value::Number(value), len));
            }
            Form::Text(length) => {
                let (len, start) = length.read(bytes)?;
                start..start.checked_add(usize::try_from(len).ok()?)?
            }
            Form::Bytes(len) => 0..len,
            Form::Rest if bytes.is_empty() => return Some((Value::None, 0)),
            Form::Rest => 0..bytes.len(),
            Form::Unknown => return None,
        };
        Some((Value::Bytes(bytes.get(range.clone())?.into()), range.end))
    }

    fn write(self, value: &Value<'_>) -> Option<Vec<u8>> {
        match (self, value) {
            (Form::Number(form), Value::Number(number)) => form.write(*number),
            (Form::Number(form), Value::Bytes(_)) => form.write(value.as_large_number()?),
            (Form::Text(length), Value::Bytes(bytes)) => {
                Some([&length.write(bytes.len() as u128)?, &**bytes].concat())
            }
            (Form::Bytes(len), Value::Bytes(bytes)) if bytes.len() == len => Some(bytes.to_vec()),
            (Form::Rest, Value::Bytes(bytes)) => Some(bytes.to_vec()),
            (Form::Rest, Value::None) => Some(Vec::new()),
            _ => None,
        }
    }
}

impl Step {
    fn is_tag(&self) -> bool {
        matches!(self, Step::Some | Step::SomeOf(_))
    }

    /// The value of a step that has one, and how many bytes the step takes. `None` if the step does
    /// not fit the bytes, or is one that enters them.
    pub fn take<'b>(&self, bytes: &'b [u8]) -> Option<(Value<'b>, usize)> {
        let moved = |len| (len <= bytes.len()).then_some((Value::None, len));
        match (self, bytes.split_first()) {
            (Step::Skip(len), _) => moved(*len),
            (Step::End(len), _) => moved(bytes.len().checked_sub(*len)?),
            (Step::Some | Step::SomeOf(_), Some((1, _))) | (Step::Optional(_), Some((0, _))) => {
                moved(1)
            }
            (Step::Length(form), _) => {
                let (len, start) = form.read(bytes)?;
                let rest = bytes.get(start..)?;
                if len == rest.len() as u128 { moved(start) } else { None }
            }
            (Step::Plain(form), _) => form.read(bytes),
            (Step::Optional(form), Some((1, rest))) => {
                form.read(rest).map(|(value, len)| (value, len + 1))
            }
            _ => None,
        }
    }
}

/// No id of a node is longer. The length comes from a layout file, so it needs a limit.
const ZERO_BYTES_MAX: usize = 1024;

/// The type of the bytes after a step. Only a whole value or member has a type of redb.
const UNTYPED: &Type = &Type::Bytes(None);

/// The type and the content of a member of a tuple.
pub fn member<'t, 'b>(of: &'t Type, bytes: &'b [u8], at: usize) -> Option<(&'t Type, &'b [u8])> {
    let Type::Tuple(tuple) = of else { return None };
    let member = tuple.members.get(at)?;
    let stored = *tuple.split(bytes)?.get(at)?;
    Some((member, stored.get(member.content(stored)?)?))
}

impl Field {
    /// As [`Field::none`]: the program writes null. No node has this id.
    pub const NULL: u128 = u128::MAX;
    /// As [`Field::none`]: the program deletes the row.
    pub const ABSENT: u128 = u128::MAX - 1;
    /// As [`Field::none`]: the program writes an empty text.
    pub const EMPTY: u128 = u128::MAX - 2;

    /// The value in `bytes`, the content of a value of the type `of`. `None` if it cannot be read,
    /// which is not the same as [`Value::None`].
    pub fn read<'b>(&self, of: &Type, bytes: &'b [u8]) -> Option<Value<'b>> {
        let value = read(&self.steps, of, bytes)?;
        let is_none = match (&value, self.none) {
            (Value::Number(number), Some(none)) => *number == none,
            (Value::Bytes(bytes), Some(Field::EMPTY)) => bytes.is_empty(),
            (Value::Bytes(bytes), Some(0)) if matches!(self.form(), Some(Form::Bytes(_))) => {
                bytes.iter().all(|byte| *byte == 0)
            }
            (Value::Bytes(bytes), Some(none)) => matches!(**bytes, [byte] if none == byte.into()),
            _ => false,
        };
        Some(if is_none { Value::None } else { value })
    }

    pub fn number(&self, of: &Type, bytes: &[u8]) -> Option<u64> {
        read(&self.steps, of, bytes)?.as_u64()
    }

    /// `bytes` with another value in this field. A field at their very end may still be missing, so
    /// that a new record can be written field by field. `None` if the value does not fit, or if an
    /// `Option` or an object around the field is absent.
    fn write(&self, of: &Type, bytes: &[u8], value: &Value<'_>) -> Option<Vec<u8>> {
        let (last, leading) = self.steps.split_last()?;
        let value = self.stored(value)?;
        edit(leading, of, bytes, &|_, bytes| last.put(bytes, &value))
    }

    /// `value`, or the number that stands for it if it is [`Value::None`].
    fn stored<'v>(&self, value: &Value<'v>) -> Option<Value<'v>> {
        let none = self.none.filter(|none| ![Field::NULL, Field::ABSENT].contains(none));
        Some(match (value, none, self.steps.last()) {
            (Value::None, Some(Field::EMPTY), _) => Value::Bytes(Vec::new().into()),
            (Value::None, Some(0), Some(Step::Plain(Form::Bytes(len))))
                if *len <= ZERO_BYTES_MAX =>
            {
                Value::Bytes(vec![0; *len].into())
            }
            (Value::None, Some(none), Some(Step::Plain(Form::Rest))) => {
                Value::Bytes(vec![u8::try_from(none).ok()?].into())
            }
            (Value::None, Some(none), _) => Value::Number(none),
            _ => value.clone(),
        })
    }

    /// Whether a name locates the value, and not a position.
    pub fn is_named(&self) -> bool {
        let is_name = |name: &String| name.parse::<u64>().is_err();
        matches!(self.steps.last(), Some(Step::Path(_, path)) if path.last().is_some_and(is_name))
    }

    /// Whether the whole row is a protobuf message, and this is one of its fields.
    pub fn is_protobuf(&self) -> bool {
        matches!(self.steps[..], [Step::Protobuf(_)])
    }

    /// The form of the value, unless a path locates it.
    pub fn form(&self) -> Option<Form> {
        let (Step::Plain(form) | Step::Optional(form)) = self.steps.last()? else { return None };
        Some(*form)
    }

    /// Whether no value has shown the form of this field yet.
    pub fn has_unknown_form(&self) -> bool {
        self.form() == Some(Form::Unknown)
    }

    /// A field that can be neither read nor written.
    pub fn unknown() -> Field {
        vec![Step::Plain(Form::Unknown)].into()
    }

    /// Whether not even its place is known.
    pub fn is_unknown(&self) -> bool {
        self.steps == [Step::Plain(Form::Unknown)]
    }

    /// The bytes from the first step that reads something to the end of the value, or of the
    /// structure that it is in.
    pub fn extent(&self, bytes: &[u8]) -> Option<Range<usize>> {
        let (last, leading) = self.steps.split_last()?;
        let offset = |steps: &[Step]| match walk(steps, UNTYPED, bytes)? {
            Reached::Place(rest) => Some(bytes.len() - rest.len()),
            Reached::Absent(_, tag) => Some(bytes.len() - tag.get(1..)?.len()),
        };
        let moves = leading.iter().take_while(|step| matches!(step, Step::Skip(_) | Step::End(_)));
        let start = offset(leading.get(..moves.count())?)?;
        if self.steps.iter().any(|step| matches!(step, Step::Member(_) | Step::Protobuf(_))) {
            return Some(start..bytes.len());
        }
        let len = match (walk(leading, UNTYPED, bytes)?, last) {
            (Reached::Absent(..), _) => 0,
            (Reached::Place(rest), Step::Path(syntax, _)) => syntax.len(rest)?,
            (Reached::Place(rest), _) => last.take(rest)?.1,
        };
        Some(start..offset(leading)? + len)
    }

    /// The field with bincode 2's numbers in place of varints. Below 128 they are the same.
    pub fn in_bincode(&self) -> Field {
        let mut field = self.clone();
        for step in &mut field.steps {
            if let Step::Plain(form) | Step::Optional(form) = step
                && let Form::Number(number) | Form::Text(number) = form
                && *number == Number::Varint
            {
                *number = Number::Bincode;
            }
        }
        field
    }
}

/// Where the steps before a value lead.
enum Reached<'b> {
    /// The bytes after all steps.
    Place(&'b [u8]),
    /// The number of steps before the tag of an absent `Option` around the value, and the bytes from
    /// that tag on. They are empty if a new record ends before the tag.
    Absent(usize, &'b [u8]),
}

fn walk<'b>(steps: &[Step], mut of: &Type, mut bytes: &'b [u8]) -> Option<Reached<'b>> {
    let mut depth = 0;
    while let Some(step) = steps.get(depth) {
        (of, bytes) = match (step, bytes) {
            (Step::SomeOf(count), [0, rest @ ..]) if *count < steps.len() - depth => {
                depth += count;
                (UNTYPED, rest)
            }
            (_, [] | [0, ..]) if step.is_tag() => return Some(Reached::Absent(depth, bytes)),
            (Step::Member(at), _) => member(of, bytes, *at)?,
            (Step::Length(_), []) => (UNTYPED, bytes),
            _ => (UNTYPED, bytes.get(step.take(bytes)?.1..)?),
        };
        depth += 1;
    }
    Some(Reached::Place(bytes))
}

fn read<'b>(steps: &[Step], of: &Type, bytes: &'b [u8]) -> Option<Value<'b>> {
    let (last, leading) = steps.split_last()?;
    match (walk(leading, of, bytes)?, last) {
        (Reached::Absent(_, tag), _) => tag.first().map(|_| Value::None),
        (Reached::Place(bytes), Step::Path(syntax, path)) => match syntax.find(bytes, path)? {
            Some(at) => syntax.read(bytes.get(at..)?),
            None => Some(Value::None),
        },
        (Reached::Place(bytes), Step::Protobuf(path)) => protobuf::read(bytes, path),
        (Reached::Place(bytes), _) => last.take(bytes).map(|(value, _)| value),
    }
}

/// Replaces the bytes at a place, given with their type.
type Edit<'e> = &'e dyn Fn(&Type, &[u8]) -> Option<Vec<u8>>;

/// `bytes` after `change` has replaced what follows `steps`. Lengths and tuples around it are adjusted.
fn edit(steps: &[Step], of: &Type, bytes: &[u8], change: Edit<'_>) -> Option<Vec<u8>> {
    let after = |len: usize, rest: &[Step]| {
        Some([bytes.get(..len)?, &edit(rest, UNTYPED, bytes.get(len..)?, change)?].concat())
    };
    let edited = match steps.split_first() {
        None => change(of, bytes)?,
        Some((Step::Member(at), rest)) => {
            let Type::Tuple(tuple) = of else { return None };
            let (own, old) = member(of, bytes, *at)?;
            let new = edit(rest, own, old, change)?;
            let new = own.stored(&new)?;
            let mut members = tuple.split(bytes)?;
            *members.get_mut(*at)? = &new;
            tuple.join(&members)?
        }
        Some((step @ Step::Length(form), rest)) => {
            let inner = edit(rest, UNTYPED, bytes.get(step.old_len(bytes)?..)?, change)?;
            [form.write(inner.len() as u128)?, inner].concat()
        }
        Some((Step::SomeOf(count), rest)) if bytes.first() == Some(&0) => {
            after(1, rest.get(*count..)?)?
        }
        Some((step, rest)) => after(step.take(bytes)?.1, rest)?,
    };
    Some(of.with_padding(edited))
}

impl Step {
    /// How many bytes a new value of this step replaces.
    fn old_len(&self, bytes: &[u8]) -> Option<usize> {
        match self {
            _ if bytes.is_empty() => Some(0),
            Step::Path(syntax, _) => syntax.len(bytes),
            _ => Some(self.take(bytes)?.1),
        }
    }

    /// `bytes` with another value in the last step of a field.
    fn put(&self, bytes: &[u8], value: &Value<'_>) -> Option<Vec<u8>> {
        let (at, new) = match (self, value) {
            (Step::Path(syntax, path), _) => {
                let at = syntax.find(bytes, path)??;
                (at, syntax.write(value, bytes.get(at..)?)?)
            }
            (Step::Protobuf(path), _) => return protobuf::write(bytes, path, value),
            (Step::Plain(form), _) => (0, form.write(value)?),
            (Step::Optional(_), Value::None) => (0, vec![0]),
            (Step::Optional(form), _) => (0, [vec![1], form.write(value)?].concat()),
            _ => return None,
        };
        let (before, old) = bytes.split_at_checked(at)?;
        Some([before, &new, old.get(self.old_len(old)?..)?].concat())
    }
}

#[cfg(test)]
mod tests;
