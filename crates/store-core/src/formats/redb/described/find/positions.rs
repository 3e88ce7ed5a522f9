//! Lists the places in the rows of a log at which a number may stand.

use std::collections::BTreeSet;

use super::parts::{
    Family, PREFIX_BYTES_MAX, entrances, leading_letters, leaves, protobuf_numbers, skipping,
    tree_in, typed_step, with_step,
};
use crate::formats::redb::described::field::{Field, Form, Number, Step, Syntax, Value};
use crate::formats::redb::types::Type;

/// Room for a magic number, a term and a node id of 32 bytes before the index.
const OFFSET_MAX: usize = 64;
/// How far into a row a text may begin, and how far after it a number.
const TEXT_OFFSET_MAX: usize = 28;
const AFTER_TEXT_MAX: usize = 20;
/// How many values may stand before a varint.
const CHAIN_MAX: usize = 4;
/// The widths of node ids that are no numbers: a UUID, an address and a public key.
const ID_WIDTHS: [usize; 3] = [16, 20, 32];

/// The fields that hold a number in this row.
pub fn positions(of: &Type, row: &[u8]) -> BTreeSet<Field> {
    let mut found = Vec::new();
    for (steps, of, bytes) in entrances(of, row) {
        if let Some(step) = typed_step(&of) {
            found.push(with_step(&steps, step));
            continue;
        }
        // Bytes inside a structure have no fixed position.
        let mut end = bytes.len();
        if let Some((syntax, start)) = tree_in(bytes) {
            let all =
                leaves(&skipping(&steps, start), syntax, bytes.get(start..).unwrap_or_default());
            found.extend(all.into_iter().filter(|leaf| !leaf.is_flag).map(|leaf| leaf.field.steps));
            if syntax == Syntax::Json || bytes.len() - start > PREFIX_BYTES_MAX || start == 0 {
                end = start;
            }
        }
        if of == Type::Text {
            found.extend(decimal(&steps));
            continue;
        }
        for start in [0, 1, 4, 8] {
            add_protobuf(
                &skipping(&steps, start),
                &[],
                bytes.get(start..).unwrap_or_default(),
                &mut found,
            );
        }
        let head = bytes.get(..end).unwrap_or_default();
        for family in [Family::Little, Family::Big] {
            add_fixed(&steps, family, head, end == bytes.len(), &mut found);
        }
        for number in [Number::Varint, Number::Bincode] {
            for start in varint_starts(head) {
                add_varints(
                    &skipping(&steps, start),
                    number,
                    head.get(start..).unwrap_or_default(),
                    0,
                    &mut found,
                );
            }
        }
    }
    let fields = found.into_iter().map(Field::from);
    fields.filter(|field| field.number(of, row).is_some()).collect()
}

/// The first two numbers of a text such as `7:42:set a`.
fn decimal(steps: &[Step]) -> [Vec<Step>; 2] {
    let number = Step::Plain(Form::Number(Number::Decimal));
    [with_step(steps, number.clone()), [steps, &[number.clone(), Step::Skip(1), number]].concat()]
}

fn add_protobuf(steps: &[Step], path: &[u32], message: &[u8], found: &mut Vec<Vec<Step>>) {
    const DEPTH_MAX: usize = 3;
    for number in protobuf_numbers(message).unwrap_or_default() {
        let own = Field::from(vec![Step::Protobuf(vec![number])]);
        let path = [path, &[number]].concat();
        match own.read(&Type::Bytes(None), message) {
            Some(Value::Bytes(inner)) if path.len() < DEPTH_MAX => {
                add_protobuf(steps, &path, &inner, found)
            }
            _ => found.push(with_step(steps, Step::Protobuf(path))),
        }
    }
}

/// Numbers at an offset, after one text, and at the end if `bytes` `is_whole`.
fn add_fixed(
    steps: &[Step],
    family: Family,
    bytes: &[u8],
    is_whole: bool,
    found: &mut Vec<Vec<Step>>,
) {
    let numbers = family.numbers(&[8, 4]);
    let mut add = |steps: &[Step], room: usize, offset_max: usize| {
        for number in &numbers {
            let Some(last) = number.width().and_then(|width| room.checked_sub(width)) else {
                continue;
            };
            let at =
                |offset| with_step(&skipping(steps, offset), Step::Plain(Form::Number(*number)));
            found.extend((0..=last.min(offset_max)).map(at));
        }
    };
    add(steps, bytes.len(), OFFSET_MAX);
    for offset in 0..=TEXT_OFFSET_MAX {
        for text in numbers.iter().map(|length| Step::Plain(Form::Text(*length))) {
            if let Some(rest) = bytes.get(offset..)
                && let Some((Value::Bytes(content), len)) = text.take(rest)
                && !content.is_empty()
            {
                add(&with_step(&skipping(steps, offset), text), rest.len() - len, AFTER_TEXT_MAX);
            }
        }
    }
    if is_whole {
        for len in [4, 8, 12, 16, 20, 24] {
            add(&with_step(steps, Step::End(len)), len, 0);
        }
    }
}

/// Varints begin a row, or follow a version, a checksum or a magic number.
fn varint_starts(bytes: &[u8]) -> BTreeSet<usize> {
    [0, 1, 2, 4, 8, leading_letters(bytes)].into()
}

/// Each varint that follows `steps` after a few varints, texts or node ids.
fn add_varints(
    steps: &[Step],
    number: Number,
    bytes: &[u8],
    depth: usize,
    found: &mut Vec<Vec<Step>>,
) {
    let varint = Step::Plain(Form::Number(number));
    if varint.take(bytes).is_some() {
        found.push(with_step(steps, varint.clone()));
    }
    if depth == CHAIN_MAX {
        return;
    }
    // A node id follows the term.
    let has_id = steps.iter().any(|step| matches!(step, Step::Plain(Form::Bytes(_))));
    let id_widths: &[usize] =
        if !has_id && steps.last() == Some(&varint) { &ID_WIDTHS } else { &[] };
    let ids = id_widths.iter().map(|width| Step::Plain(Form::Bytes(*width)));
    for step in [varint, Step::Plain(Form::Text(number))].into_iter().chain(ids) {
        if let Some(rest) = step.take(bytes).and_then(|(_, len)| bytes.get(len..)) {
            add_varints(&with_step(steps, step), number, rest, depth + 1, found);
        }
    }
}
