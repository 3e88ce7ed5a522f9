//! Reads indexes and terms by the usual key patterns and fields of a layout. Any other form is unknown.

use super::json;
use raftlog_model::bytes::{Field, fields, split_varint};

/// No log gets this far. A larger number is the key of a record, or has another encoding.
const NUMBER_MAX: u64 = 1 << 48;
/// What a step reads in an absent `Option`.
const ABSENT: u64 = u64::MAX;

#[derive(Clone, Copy, PartialEq, Eq)]
enum Form {
    Little(usize),
    Big(usize),
    Decimal,
}

impl Form {
    /// The form with a name such as `u64be`.
    fn named(name: &str) -> Option<Form> {
        if name == "u8" {
            return Some(Form::Little(1));
        }
        if name == "decimal" {
            return Some(Form::Decimal);
        }
        let width = |bits: &str| Some(bits.strip_prefix('u')?.parse::<usize>().ok()? / 8);
        match name.strip_suffix("le") {
            Some(bits) => width(bits).map(Form::Little),
            None => width(name.strip_suffix("be")?).map(Form::Big),
        }
    }

    /// The number at the beginning of `bytes`, and the bytes after it.
    fn split(self, bytes: &[u8]) -> Option<(u64, &[u8])> {
        let push = |number: u64, byte: &u8| number.checked_mul(256)?.checked_add((*byte).into());
        let len = match self {
            Form::Little(width) | Form::Big(width) => width,
            Form::Decimal => bytes.iter().take_while(|byte| byte.is_ascii_digit()).count(),
        };
        let (digits, rest) = bytes.split_at_checked(len)?;
        let number = match self {
            Form::Little(_) => digits.iter().rev().try_fold(0, push),
            Form::Big(_) => digits.iter().try_fold(0, push),
            Form::Decimal => std::str::from_utf8(digits).ok()?.parse().ok(),
        };
        Some((number?, rest))
    }
}

/// The keys of a table of entries that end with the index.
pub(super) struct KeyPattern {
    /// The bytes before the index.
    prefix: Vec<u8>,
    /// Whether a group or a length comes before the prefix.
    has_head: bool,
    form: Form,
    /// Whether redb sorts the keys by their index.
    pub(super) is_ordered: bool,
}

impl KeyPattern {
    /// `pattern` is that of the layout. A log in a named encoding has none.
    pub(super) fn new(pattern: Option<&str>, key_type: &str) -> Option<KeyPattern> {
        let last_member = key_type.trim_end_matches(')').rsplit(',').next()?.trim();
        let as_integer = Form::named(&format!("{}le", last_member.replacen('i', "u", 1)));
        let is_tuple = key_type.starts_with('(');
        let Some(pattern) = pattern else {
            let form = as_integer.or(key_type.contains("[u8").then_some(Form::Big(8)))?;
            let prefix = Vec::new();
            return Some(KeyPattern { prefix, has_head: is_tuple, form, is_ordered: true });
        };
        let (before, form) = pattern.strip_suffix('}')?.split_once("{index")?;
        let (form, is_sorted_as_bytes) = match form.strip_prefix(':') {
            None if form.is_empty() => (as_integer.unwrap_or(Form::Decimal), false),
            None => return None,
            Some(padding) if padding.parse::<u8>().is_ok() => (Form::Decimal, true),
            Some(name) => (Form::named(name)?, name.ends_with("be")),
        };
        let after_group = before.strip_prefix("{group").and_then(|rest| rest.split_once('}'));
        let literal = after_group.map_or(before, |(_, rest)| rest.trim_start_matches(','));
        if is_tuple && (after_group.is_none() || literal.contains(',')) {
            return None;
        }
        Some(KeyPattern {
            prefix: literal_bytes(literal)?,
            has_head: after_group.is_some() || key_type == "Vec<u8>",
            form,
            is_ordered: is_sorted_as_bytes || as_integer.is_some(),
        })
    }

    /// `None` if `key` is not that of an entry.
    pub(super) fn index_in(&self, key: &[u8]) -> Option<u64> {
        let len = match self.form {
            Form::Little(width) | Form::Big(width) => width,
            Form::Decimal => key.iter().rev().take_while(|byte| byte.is_ascii_digit()).count(),
        };
        let (before, digits) = key.split_at(key.len().checked_sub(len)?);
        let head = before.strip_suffix(self.prefix.as_slice())?;
        let (index, _) = self.form.split(digits)?;
        let is_entry = (self.has_head || head.is_empty()) && (1..NUMBER_MAX).contains(&index);
        is_entry.then_some(index)
    }
}

/// The bytes of a literal in a key pattern, in which `{0x2c}` is one byte.
pub(super) fn literal_bytes(text: &str) -> Option<Vec<u8>> {
    let mut parts = text.split('{');
    let mut bytes = parts.next()?.as_bytes().to_vec();
    for part in parts {
        let (hex, rest) = part.strip_prefix("0x")?.split_once('}')?;
        bytes.push(u8::from_str_radix(hex, 16).ok()?);
        bytes.extend(rest.bytes());
    }
    Some(bytes)
}

/// The number that the steps of a `field` lead to in `row`.
pub(super) fn read_field(field: &str, row: &[u8]) -> Option<u64> {
    follow_steps(field, row).filter(|number| *number < NUMBER_MAX)
}

/// Whether `row` says that it has no value for `field`.
pub(super) fn has_no_value(field: &str, row: &[u8]) -> bool {
    let Some(number) = follow_steps(field, row) else { return false };
    number == ABSENT || field.split(',').any(|step| step.trim() == format!("none {number}"))
}

/// Whether `row` consists of two numbers that `step` reads and a `bool`, as a vote of openraft does.
pub(super) fn is_two_numbers_and_flag(step: &str, row: &[u8]) -> bool {
    let second = read_step(step, row).and_then(|(_, rest)| read_step(step, rest));
    matches!(second, Some((_, [0 | 1])))
}

fn follow_steps(field: &str, row: &[u8]) -> Option<u64> {
    let mut number = None;
    let mut rest = row;
    for step in field.split(',').map(str::trim).filter(|step| !step.starts_with("none ")) {
        let (found, after) = read_step(step, rest)?;
        number = found;
        rest = after;
    }
    number
}

/// The number that a step reads, if any, and the bytes after it.
fn read_step<'r>(step: &str, bytes: &'r [u8]) -> Option<(Option<u64>, &'r [u8])> {
    let (number, rest) = match step.split_once(' ').unwrap_or((step, "")) {
        ("skip", count) => return Some((None, bytes.get(count.parse::<usize>().ok()?..)?)),
        ("option", inner) => match bytes.split_first()? {
            (0, rest) => return Some((Some(ABSENT), rest)),
            (1, rest) => return read_step(inner, rest),
            _ => return None,
        },
        ("json", path) => {
            let value = json::find(std::str::from_utf8(bytes).ok()?, path)?;
            let number = if value == "null" { Some(ABSENT) } else { value.parse().ok() };
            return Some((number, &[]));
        }
        ("protobuf", wanted) => return Some((protobuf_number(bytes, wanted.parse().ok()?), &[])),
        ("varint", "") => split_varint(bytes)?,
        ("bincode", "") => match bytes.split_first()? {
            (251, rest) => Form::Little(2).split(rest)?,
            (252, rest) => Form::Little(4).split(rest)?,
            (253, rest) => Form::Little(8).split(rest)?,
            (254.., _) => return None,
            (small, rest) => (u64::from(*small), rest),
        },
        _ => Form::named(step)?.split(bytes)?,
    };
    Some((Some(number), rest))
}

/// protobuf leaves out a field that is 0.
fn protobuf_number(message: &[u8], wanted: u64) -> Option<u64> {
    let mut found = 0;
    for field in fields(message) {
        match field.ok()? {
            (tag, Field::Number(number)) if tag == wanted => found = number,
            (tag, _) if tag == wanted => return None,
            _ => {}
        }
    }
    Some(found)
}
