//! Lists the ways in which a serialiser could have produced the bytes of a row.
//!
//! A *tree* is a list or a map in JSON, msgpack or CBOR, and a [`Leaf`] is one of its members. A record
//! whose tree has field names is read by [`named_leaves`]. Any other record has several [`Parse`]s: each is
//! a sequence of values in one [`Family`] of encodings. This module only lists them; `vote` and `marks`
//! choose.

use std::sync::LazyLock;

use super::gather::RecordRow;
use crate::formats::redb::described::field::{
    Field, Form, Name, Node, Number, Step, Syntax, Value, member,
};
use crate::formats::redb::types::Type;
use crate::formats::redb::words::Words;
use raftlog_model::bytes::fields;

/// Numbers of Raft stand near the top of a structure, and among its first members.
const DEPTH_MAX: usize = 4;
const MEMBERS_MAX: usize = 32;
const LEAVES_MAX: usize = 96;
/// A version, a magic number or a checksum before the contents is at most this long.
pub const PREFIX_BYTES_MAX: usize = 16;
/// A record without names has at most this many values.
const VALUES_MAX: usize = 4;
/// A log id has a term, a leader and an index.
const ID_VALUES_MAX: usize = 3;
const POSITIONAL_BYTES_MAX: usize = 300;

/// A way to write numbers.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Family {
    /// The types of redb.
    Typed,
    Tree(Syntax),
    Protobuf,
    Little,
    Big,
    Varint,
    Bincode,
}

impl Family {
    pub fn of(field: &Field) -> Option<Family> {
        Some(match field.steps.last()? {
            Step::Path(syntax, _) => Family::Tree(*syntax),
            Step::Protobuf(_) => Family::Protobuf,
            Step::Plain(Form::Number(number)) | Step::Optional(Form::Number(number)) => {
                match number {
                    Number::Little(_) => Family::Little,
                    Number::Big(_) => Family::Big,
                    Number::Varint => Family::Varint,
                    Number::Bincode => Family::Bincode,
                    Number::Decimal => Family::Tree(Syntax::Json),
                }
            }
            _ => return None,
        })
    }

    /// Whether the encoding delimits its values itself, so that they have no fixed positions.
    pub fn is_framed(self) -> bool {
        matches!(self, Family::Tree(_) | Family::Protobuf)
    }

    /// The forms of numbers, the usual one first.
    pub fn numbers(self, widths: &[usize]) -> Vec<Number> {
        match self {
            Family::Little => widths.iter().copied().map(Number::Little).collect(),
            Family::Big => widths.iter().copied().map(Number::Big).collect(),
            Family::Varint => vec![Number::Varint],
            Family::Bincode => vec![Number::Bincode],
            Family::Typed | Family::Tree(_) | Family::Protobuf => Vec::new(),
        }
    }

    pub const POSITIONAL: [Family; 4] =
        [Family::Little, Family::Big, Family::Varint, Family::Bincode];
}

/// Keeps only the preferred `choices`, if there are any.
pub fn prefer<T>(choices: &mut Vec<T>, is_preferred: impl Fn(&T) -> bool) {
    if choices.iter().any(&is_preferred) {
        choices.retain(is_preferred);
    }
}

pub fn with_step(steps: &[Step], step: Step) -> Vec<Step> {
    steps.iter().cloned().chain([step]).collect()
}

/// The ways into a value: the value itself or each member of a tuple, and what is inside a frame. Each
/// has its steps, its type and its bytes.
pub fn entrances<'b>(of: &Type, bytes: &'b [u8]) -> Vec<(Vec<Step>, Type, &'b [u8])> {
    let mut found = match of {
        Type::Tuple(tuple) => {
            let enter = |at| {
                member(of, bytes, at).map(|(of, inner)| (vec![Step::Member(at)], of.clone(), inner))
            };
            (0..tuple.members.len()).filter_map(enter).collect()
        }
        _ => vec![(Vec::new(), of.clone(), bytes)],
    };
    let lengths =
        [Number::Little(4), Number::Big(4), Number::Little(8), Number::Big(8), Number::Varint];
    let framed = |(steps, _, bytes): &(Vec<Step>, Type, &'b [u8])| {
        lengths.map(Step::Length).into_iter().find_map(|length| {
            let inside = bytes.get(length.take(bytes)?.1..).filter(|inside| !inside.is_empty())?;
            // The number 4 in eight bytes looks like a frame of four zeros.
            let is_number = bytes.len() == size_of::<u64>() && inside.iter().all(|byte| *byte == 0);
            (!is_number).then(|| (with_step(steps, length), Type::Bytes(None), inside))
        })
    };
    let frames: Vec<_> =
        found.iter().filter(|(_, of, _)| typed_step(of).is_none()).filter_map(framed).collect();
    found.extend(frames);
    found
}

/// The step that reads a number, a flag or an `Option` of redb.
pub fn typed_step(of: &Type) -> Option<Step> {
    let form = |of: &Type| match of {
        Type::Unsigned(width) | Type::Signed(width) => Some(Form::Number(Number::Little(*width))),
        Type::Bool => Some(Form::Number(Number::Little(1))),
        _ => None,
    };
    match of {
        Type::Option(inner) => {
            let of_bytes = || inner.width().map_or(Form::Rest, Form::Bytes);
            (**inner != Type::Vec).then(|| Step::Optional(form(inner).unwrap_or_else(of_bytes)))
        }
        _ => form(of).map(Step::Plain),
    }
}

/// A member of a tree.
#[derive(Clone)]
pub struct Leaf {
    pub field: Field,
    pub path: Vec<String>,
    pub value: Value<'static>,
    pub is_flag: bool,
    /// Whether it has members, which are leaves too.
    pub is_structure: bool,
}

impl Leaf {
    pub fn name(&self) -> Words {
        Words::of(self.path.last().map_or(&[][..], String::as_bytes))
    }
}

/// The syntax of the list or map that fills `bytes` after a short prefix, and the length of the prefix.
pub fn tree_in(bytes: &[u8]) -> Option<(Syntax, usize)> {
    let is_tree = |(syntax, start): &(Syntax, usize)| {
        let Some(rest) = bytes.get(*start..) else { return false };
        // A checksum may follow a map. A list with a rest would be too easy to find in other bytes.
        let rests: &[usize] = match syntax.node(rest) {
            Some((Node::Map(count), _)) if count != Some(0) => &[0, 1, 4, 8],
            Some((Node::List(count), _)) if count != Some(0) => &[0],
            _ => return false,
        };
        let len = syntax.len(rest).filter(|len| rests.contains(&(rest.len() - len)));
        let is_json = |text| serde_json::from_slice::<serde::de::IgnoredAny>(text).is_ok();
        len.and_then(|len| rest.get(..len))
            .is_some_and(|tree| *syntax != Syntax::Json || is_json(tree))
    };
    (0..=PREFIX_BYTES_MAX).flat_map(|start| Syntax::ALL.map(|syntax| (syntax, start))).find(is_tree)
}

pub fn skipping(steps: &[Step], len: usize) -> Vec<Step> {
    steps.iter().cloned().chain((len > 0).then_some(Step::Skip(len))).collect()
}

/// The members of the tree that begins `bytes`, each before its own members. `steps` lead to it.
pub fn leaves(steps: &[Step], syntax: Syntax, bytes: &[u8]) -> Vec<Leaf> {
    let mut found = Vec::new();
    add_leaves(steps, syntax, &[], bytes, &mut found);
    found
}

fn add_leaves(
    steps: &[Step],
    syntax: Syntax,
    path: &[String],
    bytes: &[u8],
    found: &mut Vec<Leaf>,
) {
    for (name, at) in syntax.members(bytes).take(MEMBERS_MAX) {
        let name = match name {
            Name::Text(text) => String::from_utf8_lossy(&text).into_owned(),
            Name::Number(number) => number.to_string(),
        };
        // A layout file could not spell other names.
        let is_plain = !name.is_empty()
            && name.bytes().all(|byte| byte.is_ascii_graphic() && !b".,".contains(&byte));
        if !is_plain {
            continue;
        }
        let inner = bytes.get(at..).unwrap_or_default();
        let Some(((node, _), value)) = syntax.node(inner).zip(syntax.read(inner)) else { continue };
        let path: Vec<String> = path.iter().cloned().chain([name]).collect();
        let is_structure =
            matches!(node, Node::List(_) | Node::Map(_)) && syntax.list_of_bytes(inner).is_none();
        // A long value is a command or a snapshot, whose contents are not needed.
        let value = match value {
            Value::Bytes(bytes) => {
                Value::Bytes(bytes.iter().copied().take(POSITIONAL_BYTES_MAX).collect())
            }
            other => other.into_owned(),
        };
        let field = with_step(steps, Step::Path(syntax, path.clone())).into();
        found.push(Leaf {
            field,
            path: path.clone(),
            value,
            is_flag: matches!(node, Node::Bool(_)),
            is_structure,
        });
        if is_structure && path.len() < DEPTH_MAX && found.len() < LEAVES_MAX {
            add_leaves(steps, syntax, &path, inner, found);
        }
    }
}

/// The numbers of the fields of a protobuf message, if `bytes` is one.
pub fn protobuf_numbers(bytes: &[u8]) -> Option<Vec<u32>> {
    /// Programs number their fields from 1.
    const NUMBER_MAX: u32 = 15;
    let number = |field: Result<(u64, _), _>| {
        u32::try_from(field.ok()?.0).ok().filter(|number| *number <= NUMBER_MAX)
    };
    let numbers: Vec<u32> = fields(bytes).take(MEMBERS_MAX).map(number).collect::<Option<_>>()?;
    (!numbers.is_empty() && numbers.is_sorted()).then_some(numbers)
}

/// The members of a record that has names for them.
pub fn named_leaves(row: &RecordRow<'_>) -> Vec<Leaf> {
    let of_entrance = |(steps, _, bytes): (Vec<Step>, Type, &[u8])| {
        let (syntax, start) = tree_in(bytes)?;
        let found = leaves(&skipping(&steps, start), syntax, bytes.get(start..)?);
        found.iter().any(|leaf| leaf.field.is_named()).then_some(found)
    };
    entrances(&row.of, &row.value).into_iter().find_map(of_entrance).unwrap_or_default()
}

/// One value of a record without names.
#[derive(Clone, Debug)]
pub struct Item {
    pub field: Field,
    pub value: Value<'static>,
    /// Whether a tag or a null shows that it is an `Option`.
    pub is_optional: bool,
    pub may_be_flag: bool,
}

impl Item {
    pub fn form(&self) -> Option<Form> {
        match self.field.steps.last()? {
            Step::Plain(form) | Step::Optional(form) => Some(*form),
            _ => None,
        }
    }

    /// The width of a number, if that is fixed.
    pub fn width(&self) -> Option<usize> {
        if let Some(Form::Number(number)) = self.form() { number.width() } else { None }
    }

    /// The value, if it is a number that is wide enough for a term or an index.
    pub fn counter(&self) -> Option<u64> {
        match self.width() {
            None | Some(4 | 8) => self.value.as_u64(),
            _ => None,
        }
    }
}

/// Values that account for every byte of a record.
#[derive(Clone, Debug)]
pub struct Parse {
    pub family: Family,
    pub items: Vec<Item>,
    /// Whether bytes before the values are left unexplained.
    pub has_unknown_prefix: bool,
}

fn item(row: &RecordRow<'_>, field: Field) -> Option<Item> {
    let value = field.read(&row.of, &row.value)?.into_owned();
    let is_optional = value == Value::None || matches!(field.steps.last(), Some(Step::Optional(_)));
    let mut item = Item { field, value, is_optional, may_be_flag: false };
    let is_byte = item.form().is_some() && item.width().is_none_or(|width| width == 1);
    item.may_be_flag =
        is_byte && !is_optional && item.value.as_u64().is_some_and(|number| number <= 1);
    Some(item)
}

/// Every way to read a record as a few values.
pub fn parses(row: &RecordRow<'_>) -> Vec<Parse> {
    parses_within(row, Limits { values_max: VALUES_MAX, allows_unknown_prefix: true })
}

/// Those [`parses`] that explain every byte. A row of numbers has no more values than a log id.
pub fn whole_parses(row: &RecordRow<'_>) -> Vec<Parse> {
    parses_within(row, Limits { values_max: ID_VALUES_MAX, allows_unknown_prefix: false })
}

/// Like [`whole_parses`], but a row of numbers has only one value. A list or a tuple may have more.
pub fn lone_parses(row: &RecordRow<'_>) -> Vec<Parse> {
    parses_within(row, Limits { values_max: 1, allows_unknown_prefix: false })
}

/// Limits the search for values without names, whose time is exponential in their number.
#[derive(Clone, Copy)]
struct Limits {
    values_max: usize,
    allows_unknown_prefix: bool,
}

fn parses_within(row: &RecordRow<'_>, limits: Limits) -> Vec<Parse> {
    let mut found = Vec::new();
    let ways = entrances(&row.of, &row.value);
    // The types of redb leave only one way to read a record.
    if matches!(row.of, Type::Tuple(_) | Type::OptionalText) || typed_step(&row.of).is_some() {
        let mut fields = Vec::new();
        for (steps, of, _) in ways {
            if !matches!(steps.last(), Some(Step::Length(_))) {
                let steps = with_step(&steps, typed_step(&of).unwrap_or(Step::Plain(Form::Rest)));
                fields.push(Field { steps, none: (of == Type::OptionalText).then_some(0xff) });
            }
        }
        found.extend(parse(row, Family::Typed, fields, false));
        return found;
    }
    for (steps, _, bytes) in ways {
        if row.is_cut || bytes.len() > POSITIONAL_BYTES_MAX {
            continue;
        }
        for syntax in Syntax::ALL {
            found.extend(tree_parse(&steps, syntax, bytes));
        }
        // JSON is not a row of numbers, even if it is truncated.
        if row.of == Type::Text || bytes == b"null" || bytes.starts_with(b"{\"") && is_text(bytes) {
            continue;
        }
        for len in magic_lengths(bytes) {
            for syntax in [Syntax::Msgpack, Syntax::Cbor] {
                found.extend(tree_parse(
                    &skipping(&steps, len),
                    syntax,
                    bytes.get(len..).unwrap_or_default(),
                ));
            }
        }
        if let Some(&[.., last]) = protobuf_numbers(bytes).as_deref() {
            // Fields at the end are left out if they are zero. A hard state has three.
            for count in [last.max(3)].into_iter().chain((last == 1).then_some(1)) {
                let fields = (1..=count)
                    .map(|number| with_step(&steps, Step::Protobuf(vec![number])).into());
                found.extend(parse(row, Family::Protobuf, fields.collect(), false));
            }
        }
        for (prefix, is_unknown) in prefixes(bytes) {
            if is_unknown && !limits.allows_unknown_prefix {
                continue;
            }
            let rest = prefix.iter().try_fold(bytes, |rest, step| rest.get(step.take(rest)?.1..));
            for (family, alphabet) in &*ALPHABETS {
                let mut chains = Vec::new();
                add_chains(
                    alphabet,
                    limits.values_max,
                    &mut Vec::new(),
                    rest.unwrap_or_default(),
                    &mut chains,
                );
                for chain in chains {
                    // The field of a value has the steps of all values before it.
                    let heads = (1..=chain.len()).filter_map(|len| chain.get(..len));
                    let fields = heads.map(|head| [&steps, &prefix, head].concat().into());
                    found.extend(parse(row, *family, fields.collect(), is_unknown));
                }
            }
        }
    }
    found
}

/// Reads these `fields` in `row`. `None` if one of them cannot be read.
fn parse(
    row: &RecordRow<'_>,
    family: Family,
    fields: Vec<Field>,
    has_unknown_prefix: bool,
) -> Option<Parse> {
    let items = fields.into_iter().map(|field| item(row, field)).collect::<Option<_>>()?;
    Some(Parse { family, items, has_unknown_prefix })
}

/// The values of a list without names, or a single value.
fn tree_parse(steps: &[Step], syntax: Syntax, bytes: &[u8]) -> Option<Parse> {
    let (node, _) = syntax.node(bytes)?;
    let len = syntax.len(bytes)?;
    if len != bytes.len() && len != bytes.trim_ascii_end().len() {
        return None;
    }
    let item = |field, value: Value<'static>, may_be_flag| Item {
        is_optional: value == Value::None,
        field,
        value,
        may_be_flag,
    };
    let items = match node {
        Node::List(_) if syntax.list_of_bytes(bytes).is_none() => {
            let values = leaves(steps, syntax, bytes).into_iter().filter(|leaf| !leaf.is_structure);
            values.map(|leaf| item(leaf.field, leaf.value, leaf.is_flag)).collect()
        }
        Node::Map(_) => return None,
        _ => {
            let field = with_step(steps, Step::Path(syntax, Vec::new())).into();
            vec![item(field, syntax.read(bytes)?.into_owned(), false)]
        }
    };
    Some(Parse { family: Family::Tree(syntax), items, has_unknown_prefix: false })
}

/// How many letters, digits and punctuation marks begin `bytes`, up to the length of a prefix.
pub fn leading_letters(bytes: &[u8]) -> usize {
    bytes.iter().take(PREFIX_BYTES_MAX).take_while(|byte| byte.is_ascii_graphic()).count()
}

/// The lengths that a magic number at the beginning of `bytes` may have.
fn magic_lengths(bytes: &[u8]) -> Vec<usize> {
    /// Fewer letters may be a number or a short name.
    const MAGIC_BYTES_MIN: usize = 3;
    let letters = leading_letters(bytes);
    if !(MAGIC_BYTES_MIN..bytes.len()).contains(&letters) {
        return Vec::new();
    }
    // The first bytes of a number may happen to be letters too.
    let usual = [4, 8].into_iter().filter(|len| (len + 1..=len + 2).contains(&letters));
    usual.chain([letters]).collect()
}

/// What may stand before the values of a record, and whether that is unknown.
fn prefixes(bytes: &[u8]) -> Vec<(Vec<Step>, bool)> {
    let mut found = vec![(Vec::new(), false)];
    if bytes.first() == Some(&1) {
        found.push((vec![Step::Some], false));
    }
    for len in magic_lengths(bytes) {
        found.push((vec![Step::Skip(len)], false));
        // A version may follow the magic number.
        found.push((vec![Step::Skip(len + 1)], true));
    }
    // A version, or a checksum.
    found.extend([1, 4].map(|len| (vec![Step::Skip(len)], true)));
    found
}

static ALPHABETS: LazyLock<[(Family, Vec<Step>); 4]> =
    LazyLock::new(|| Family::POSITIONAL.map(|family| (family, alphabet(family))));

/// The steps that a serialiser of this family writes for numbers and node ids.
fn alphabet(family: Family) -> Vec<Step> {
    let numbers = family.numbers(&[8, 4, 16, 2, 1]).into_iter().map(Form::Number);
    let texts = family.numbers(&[8, 4, 2, 1]).into_iter().map(Form::Text);
    let forms = numbers.chain(texts).chain([16, 20, 32].map(Form::Bytes)).chain([Form::Rest]);
    let steps = forms.flat_map(|form| [Step::Plain(form), Step::Optional(form)]);
    steps.chain([Step::Optional(Form::Unknown)]).collect()
}

pub fn is_text(bytes: &[u8]) -> bool {
    !bytes.is_empty() && str::from_utf8(bytes).is_ok_and(|text| !text.chars().any(char::is_control))
}

/// Whether bytes look like a key or a UUID. Small numbers of a fixed width do not.
pub fn is_binary_id(bytes: &[u8]) -> bool {
    let has_zeros = bytes.windows(3).any(|three| three == [0; 3]);
    let has_magic = bytes.iter().take(4).all(u8::is_ascii_uppercase) && !is_text(bytes);
    [16, 20, 32].contains(&bytes.len()) && !has_zeros && !has_magic
}

/// Whether a serialiser would have written `value` with this step.
fn is_likely(step: &Step, value: &Value<'_>) -> bool {
    match (step, value) {
        // A tag 0 shows nothing of the form.
        (_, Value::None) => *step == Step::Optional(Form::Unknown),
        // A random number of 128 bits is read as bytes.
        (
            Step::Plain(Form::Number(form)) | Step::Optional(Form::Number(form)),
            Value::Number(_),
        ) => form.width().is_none() || value.as_u64().is_some(),
        (Step::Plain(Form::Bytes(_)) | Step::Optional(Form::Bytes(_)), Value::Bytes(bytes)) => {
            let after_tag = bytes.get(1..).unwrap_or_default();
            // An `Option` of a random number of 128 bits has 20 bytes in postcard.
            let is_optional_number = bytes.first() == Some(&1)
                && Number::Varint.read(after_tag).is_some_and(|(_, len)| len == after_tag.len());
            is_binary_id(bytes) && !is_text(after_tag) && !is_optional_number
        }
        (Step::Plain(Form::Rest) | Step::Optional(Form::Rest), Value::Bytes(bytes)) => {
            bytes.len() > 1 && is_text(bytes)
        }
        (_, Value::Bytes(bytes)) => is_text(bytes) || is_binary_id(bytes),
        _ => false,
    }
}

/// Adds each way to continue `chain` to the end of `bytes`.
fn add_chains(
    alphabet: &[Step],
    values_max: usize,
    chain: &mut Vec<Step>,
    bytes: &[u8],
    found: &mut Vec<Vec<Step>>,
) {
    if bytes.is_empty() {
        if !chain.is_empty() {
            found.push(chain.clone());
        }
        return;
    }
    if chain.len() >= values_max {
        return;
    }
    let is_last = chain.len() + 1 == values_max;
    for step in alphabet {
        let Some((value, len)) = step.take(bytes) else { continue };
        if is_last && len != bytes.len() {
            continue;
        }
        if is_likely(step, &value)
            && let Some(rest) = bytes.get(len..)
        {
            chain.push(step.clone());
            add_chains(alphabet, values_max, chain, rest, found);
            chain.pop();
        }
    }
}
