//! The parts of a row that no field of a layout describes, and the numbers that they may hold.

use crate::formats::redb::described::field::{
    Field, Form, Name, Node, Number, Step, Syntax, Value,
};
use crate::formats::redb::types::Type;
use raftlog_model::SharedSort;
use raftlog_model::bytes::{Field as ProtobufField, fields as protobuf_fields};

/// No program nests its records deeper. The limit keeps a crafted row from filling the stack.
const DEPTH_MAX: usize = 6;
/// A longer row holds data, and not a few numbers about the log.
const BYTES_MAX: usize = 1 << 16;
/// In longer binary data, short encodings of a number occur by chance.
const SHORT_BYTES_MAX: usize = 64;

/// One member of a JSON, msgpack or CBOR value, or some bytes without a known structure.
pub struct Part<'b> {
    /// The names of the members around it, the outermost first.
    pub path: Vec<String>,
    content: Content<'b>,
}

enum Content<'b> {
    Null,
    Number(u128),
    Bytes(&'b [u8]),
    True,
    /// Text, or the flag false.
    Other,
}

impl<'b> Part<'b> {
    /// The parts of `row` that none of `fields` describes.
    pub fn of<'f>(row: &'b [u8], fields: impl IntoIterator<Item = &'f Field>) -> Vec<Part<'b>> {
        let fields: Vec<&Field> = fields.into_iter().collect();
        let is_tree = |syntax: &Syntax| {
            matches!(syntax.node(row), Some((Node::Map(_) | Node::List(_), _)))
                && syntax.len(row) == Some(row.len())
        };
        // A few bytes of a plain number may also be a list in msgpack or CBOR.
        let fills_row =
            |field: &&Field| !field.is_named() && field.extent(row) == Some(0..row.len());
        let may_be_tree = row.len() <= BYTES_MAX && !fields.iter().any(fills_row);
        if may_be_tree && let Some(syntax) = Syntax::ALL.into_iter().find(is_tree) {
            let mut parts = Vec::new();
            add_members(syntax, row, &mut Vec::new(), &mut parts);
            let is_described = |part: &Part<'_>| {
                fields.iter().any(|field| match field.steps.last() {
                    Some(Step::Path(_, path)) => {
                        path.starts_with(&part.path) || part.path.starts_with(path)
                    }
                    _ => false,
                })
            };
            parts.retain(|part| !is_described(part));
            return parts;
        }
        let mut parts = Part::of_message(row, &fields);
        let mut extents: Vec<_> = fields.iter().filter_map(|field| field.extent(row)).collect();
        extents.order_by_key(|extent| extent.start);
        let mut at = 0;
        for extent in extents.into_iter().chain(std::iter::once(row.len()..row.len())) {
            let gap = row.get(at..extent.start).filter(|gap| !gap.is_empty());
            parts.extend(gap.map(|gap| Part { path: Vec::new(), content: Content::Bytes(gap) }));
            at = at.max(extent.end);
        }
        parts
    }

    /// The numbers of a protobuf message in `row` that none of its `described` fields reads.
    fn of_message(row: &'b [u8], described: &[&Field]) -> Vec<Part<'b>> {
        let mut message = None;
        let mut known = Vec::new();
        for field in described {
            if let Some((Step::Protobuf(path), leading)) = field.steps.split_last() {
                let rest = [leading, &[Step::Plain(Form::Rest)]].concat();
                message = Field::from(rest).read(&Type::Bytes(None), row);
                known.extend(path.first().copied().map(u64::from));
            }
        }
        let Some(Value::Bytes(message)) = message else { return Vec::new() };
        let mut parts = Vec::new();
        for (number, value) in protobuf_fields(&message).map_while(Result::ok) {
            if let ProtobufField::Number(value) | ProtobufField::Fixed64(value) = value
                && !known.contains(&number)
            {
                parts.push(Part { path: Vec::new(), content: Content::Number(value.into()) });
            }
        }
        parts
    }

    /// Whether this can be an index, a term or a log id, or may become one.
    pub fn may_be_number(&self) -> bool {
        !matches!(self.content, Content::True | Content::Other)
    }

    /// Whether these are a few bytes without a known structure, as a log id is.
    pub fn is_short_binary(&self) -> bool {
        let Content::Bytes(bytes) = self.content else { return false };
        bytes.len() <= SHORT_BYTES_MAX && !bytes.iter().all(|byte| (b' '..=b'~').contains(byte))
    }

    /// Whether this is a member with a name, and a number.
    pub fn is_named_number(&self) -> bool {
        !self.path.is_empty() && matches!(self.content, Content::Number(_))
    }

    /// Whether this part of `row` looks like the flag `committed` in a vote of openraft, and is set.
    pub fn is_set_flag(&self, row: &[u8]) -> bool {
        match self.content {
            Content::True => {
                self.path.last().is_some_and(|name| name == "committed" || name == "1")
            }
            Content::Bytes(bytes) => bytes == [1] && row.ends_with(bytes),
            _ => false,
        }
    }

    /// Whether `number` is in this part, in any of the usual encodings.
    pub fn holds(&self, number: u64) -> bool {
        let bytes = match self.content {
            Content::Number(own) => return own == u128::from(number),
            Content::Bytes(bytes) if bytes.len() <= BYTES_MAX => bytes,
            _ => return false,
        };
        // A program may put a version or a length before its text.
        let other_bytes = bytes.iter().filter(|byte| !(b' '..=b'~').contains(*byte)).count();
        let is_text = other_bytes * 4 <= bytes.len() && (other_bytes == 0 || bytes.len() > 8);
        if is_text && bytes.iter().any(u8::is_ascii_digit) {
            let digits = number.to_string();
            if bytes.split(|byte| !byte.is_ascii_digit()).any(|run| run == digits.as_bytes()) {
                return true;
            }
        }
        // Each binary form has the lowest seven bits in one byte. This saves encoding the number six times.
        if !bytes.iter().any(|byte| u64::from(byte & 0x7f) == number & 0x7f) {
            return false;
        }
        let is_in = |form: Number, is_plausible: bool| {
            form.write(number.into()).is_some_and(|wanted| {
                *bytes == *wanted
                    || is_plausible
                        && bytes.windows(wanted.len().max(1)).any(|window| *window == *wanted)
            })
        };
        let is_short = !is_text && bytes.len() <= SHORT_BYTES_MAX;
        [Number::Little(8), Number::Big(8)].into_iter().any(|form| is_in(form, true))
            || [Number::Little(4), Number::Big(4), Number::Varint, Number::Bincode]
                .into_iter()
                .any(|form| is_in(form, is_short))
    }
}

fn add_members<'b>(
    syntax: Syntax,
    value: &'b [u8],
    path: &mut Vec<String>,
    parts: &mut Vec<Part<'b>>,
) {
    let content = match syntax.node(value) {
        Some((Node::Map(_) | Node::List(_), _)) if path.len() < DEPTH_MAX => {
            let parts_before = parts.len();
            for (name, at) in syntax.members(value) {
                path.push(match name {
                    Name::Text(text) => String::from_utf8_lossy(&text).into_owned(),
                    Name::Number(number) => number.to_string(),
                });
                add_members(syntax, value.get(at..).unwrap_or_default(), path, parts);
                path.pop();
            }
            if parts.len() > parts_before {
                return;
            }
            Content::Other
        }
        Some((Node::Null, _)) => Content::Null,
        Some((Node::Bool(true), _)) => Content::True,
        Some((Node::Number(number), _)) => Content::Number(number),
        Some((Node::Binary(bytes), _)) => Content::Bytes(bytes),
        _ => Content::Other,
    };
    parts.push(Part { path: path.clone(), content });
}

/// Whether any part of `row` holds `number`.
pub fn holds_number(row: &[u8], number: u64) -> bool {
    Part::of(row, []).iter().any(|part| part.holds(number))
}

/// `old` with `new` in place of the number that it is, in the same encoding. `is_old` accepts the old
/// number. `None` unless `old` is such a number, and shows its encoding.
pub fn with_number(old: &[u8], is_old: &dyn Fn(u64) -> bool, new: u64) -> Option<Vec<u8>> {
    use Number::{Big, Decimal, Little};
    let is_form = |form: &Number| {
        let whole = form.read(old).filter(|(_, len)| *len == old.len());
        whole.and_then(|(number, _)| u64::try_from(number).ok()).is_some_and(is_old)
    };
    let mut written = [Decimal, Big(8), Little(8)].into_iter().filter(is_form);
    let form = written.next()?;
    let is_ambiguous = written.next().is_some();
    if is_ambiguous { None } else { form.write(new.into()) }
}
