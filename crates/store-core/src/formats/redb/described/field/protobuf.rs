//! Reads and replaces one field of a protobuf message. A field that is left out is zero.

use std::ops::Range;

use crate::formats::redb::described::field::{Number, Value};
use raftlog_model::bytes::{Field, fields};

/// The field `number` and its range in `message`, or `Some(None)` if it is left out. The last of
/// several counts, as in protobuf.
fn find(message: &[u8], number: u32) -> Option<Option<(Field<'_>, Range<usize>)>> {
    let mut all = fields(message);
    let mut start = 0;
    let mut found = None;
    while let Some(field) = all.next() {
        let (own, value) = field.ok()?;
        let end = message.len() - all.rest().len();
        if own == u64::from(number) {
            found = Some((value, start..end));
        }
        start = end;
    }
    Some(found)
}

pub(super) fn read<'b>(message: &'b [u8], path: &[u32]) -> Option<Value<'b>> {
    let (number, inner) = path.split_first()?;
    match (find(message, *number)?.map(|(field, _)| field), inner) {
        (None, _) => Some(Value::Number(0)),
        (Some(Field::Number(number) | Field::Fixed64(number)), []) => {
            Some(Value::Number(number.into()))
        }
        (Some(Field::Fixed32(number)), []) => Some(Value::Number(number.into())),
        (Some(Field::Bytes(bytes)), []) => Some(Value::Bytes(bytes.into())),
        (Some(Field::Bytes(message)), _) => read(message, inner),
        _ => None,
    }
}

pub(super) fn write(message: &[u8], path: &[u32], value: &Value<'_>) -> Option<Vec<u8>> {
    let (number, inner) = path.split_first()?;
    let (old, range) = find(message, *number)?.unzip();
    // A field that was left out is appended.
    let range = range.unwrap_or(message.len()..message.len());
    let with_key = |wire_type: u128, body: Vec<u8>| {
        Some([Number::Varint.write(u128::from(*number) << 3 | wire_type)?, body].concat())
    };
    let with_length =
        |bytes: &[u8]| with_key(2, [&Number::Varint.write(bytes.len() as u128)?, bytes].concat());
    let field = match (value, old, inner) {
        (_, None, [_, ..]) => with_length(&write(&[], inner, value)?)?,
        (_, Some(Field::Bytes(old)), [_, ..]) => with_length(&write(old, inner, value)?)?,
        (Value::None | Value::Number(0), _, []) => Vec::new(),
        (Value::Number(new), None | Some(Field::Number(_)), []) => {
            with_key(0, Number::Varint.write(*new)?)?
        }
        (Value::Number(new), Some(Field::Fixed64(_)), []) => {
            with_key(1, Number::Little(8).write(*new)?)?
        }
        (Value::Bytes(new), None | Some(Field::Bytes(_)), []) => with_length(new)?,
        _ => return None,
    };
    Some([message.get(..range.start)?, &field, message.get(range.end..)?].concat())
}
