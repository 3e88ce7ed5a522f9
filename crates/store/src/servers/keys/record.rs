//! What is known about one key, and its compact form in a table.

use crate::servers::keys::{Cause, Doubt, Truth};
use raftlog_model::LogIndex;
use raftlog_model::bytes::{put_varint, split_varint};

/// Where the bytes of a value are.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Value {
    /// At this offset in the file of the state.
    InState(u64),
    InCommand {
        index: LogIndex,
        offset: u64,
    },
    /// Here, because no file has them in this form.
    Bytes(Vec<u8>),
}

impl Default for Value {
    fn default() -> Value {
        Value::Bytes(Vec::new())
    }
}

/// A request that the server may have rejected. The files do not support the value of its key.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Undecided {
    /// A write with a condition. The record has its value.
    Write = 1,
    /// A deletion, or the end of the key's holder. The record has the value from before it.
    Delete = 2,
}

/// A key that exists, or may exist.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Record {
    pub value: Value,
    pub size_bytes: u64,
    /// The server's number for the last change, or 0.
    pub changed: u64,
    /// The same for the creation.
    pub created: u64,
    /// The true `changed` and `created` may be higher by this much.
    pub slack: u64,
    /// The entry of the last change, if it is known.
    pub entry: Option<LogIndex>,
    /// A counter that the server keeps for the key. For a kind of records: their number.
    pub count: u64,
    pub flags: u64,
    /// The lease or session that holds it, as the server prints it. Empty if there is none.
    pub holder: String,
    /// Set if the key may be missing, or may have another value.
    pub doubt: Option<Doubt>,
    /// Set if its value and flags are certain, but what it has inherited from earlier writes is not.
    pub past_doubt: Option<Doubt>,
    /// Set, together with `doubt`, if the last request for the key is undecided.
    pub undecided: Option<Undecided>,
}

// The bits of the first byte. Most records have none of these parts.
const IN_COMMAND: u8 = 1;
const BYTES: u8 = 2;
const HAS_RARE_PARTS: u8 = 4;

impl Record {
    pub(crate) fn new(value: Value, size_bytes: u64) -> Record {
        Record { value, size_bytes, ..Record::default() }
    }

    /// Whether the key of `record` exists.
    pub(crate) fn exists(record: Option<&Record>) -> Truth {
        record.map_or(Truth::No, |it| Truth::unless(it.doubt, true))
    }

    /// The record after a deletion that may have failed. An earlier doubt stays, unless it is only a gap.
    pub(crate) fn perhaps_deleted(self, doubt: Doubt) -> Record {
        let earlier = self.doubt.filter(|earlier| *earlier != Doubt::GAP);
        Record { doubt: earlier.or(Some(doubt)), undecided: Some(Undecided::Delete), ..self }
    }

    /// The record of a write that the server accepts only if `condition` holds.
    pub(crate) fn on_condition(self, condition: Truth) -> Record {
        match condition {
            Truth::Yes => self,
            Truth::No | Truth::Maybe(_) => Record { undecided: Some(Undecided::Write), ..self },
        }
    }

    /// Any doubt about it.
    pub(crate) fn any_doubt(&self) -> Option<Doubt> {
        self.doubt.or(self.past_doubt)
    }

    pub(super) fn encode(&self, out: &mut Vec<u8>) {
        let has_rare_parts = self.slack > 0
            || self.flags > 0
            || !self.holder.is_empty()
            || self.any_doubt().is_some();
        let rare = if has_rare_parts { HAS_RARE_PARTS } else { 0 };
        match &self.value {
            Value::InState(offset) => {
                out.push(rare);
                put_varint(out, *offset);
            }
            Value::InCommand { index, offset } => {
                out.push(rare | IN_COMMAND);
                put_varint(out, index.0);
                put_varint(out, *offset);
            }
            Value::Bytes(bytes) => {
                out.push(rare | BYTES);
                put_sized(out, bytes);
            }
        }
        let age = self.changed.wrapping_sub(self.created);
        for number in
            [self.size_bytes, self.changed, age, self.entry.map_or(0, |it| it.0), self.count]
        {
            put_varint(out, number);
        }
        if has_rare_parts {
            put_varint(out, self.slack);
            put_varint(out, self.flags);
            put_varint(out, self.undecided.map_or(0, |request| request as u64));
            put_sized(out, self.holder.as_bytes());
            for doubt in [self.doubt, self.past_doubt] {
                put_varint(out, doubt.map_or(0, |it| it.cause as u64 + 1));
                put_varint(out, doubt.map_or(0, |it| it.entry.0));
            }
        }
    }

    pub(super) fn decode(bytes: &[u8]) -> Option<Record> {
        let (form, rest) = bytes.split_first()?;
        let mut parts = Parts(rest);
        let value = match form & (IN_COMMAND | BYTES) {
            IN_COMMAND => {
                Value::InCommand { index: LogIndex(parts.number()?), offset: parts.number()? }
            }
            BYTES => Value::Bytes(parts.sized()?.to_vec()),
            _ => Value::InState(parts.number()?),
        };
        let mut record = Record::new(value, parts.number()?);
        record.changed = parts.number()?;
        record.created = record.changed.wrapping_sub(parts.number()?);
        record.entry = Some(LogIndex(parts.number()?)).filter(|it| it.0 > 0);
        record.count = parts.number()?;
        if form & HAS_RARE_PARTS != 0 {
            (record.slack, record.flags) = (parts.number()?, parts.number()?);
            let code = parts.number()?;
            record.undecided = [Undecided::Write, Undecided::Delete]
                .into_iter()
                .find(|request| *request as u64 == code);
            record.holder = String::from_utf8_lossy(parts.sized()?).into_owned();
            (record.doubt, record.past_doubt) = (parts.doubt()?, parts.doubt()?);
        }
        Some(record)
    }
}

/// Appends `bytes` after their length.
#[inline]
pub(super) fn put_sized(out: &mut Vec<u8>, bytes: &[u8]) {
    put_varint(out, bytes.len() as u64);
    out.extend_from_slice(bytes);
}

/// The bytes that are still to be decoded.
pub(super) struct Parts<'b>(pub &'b [u8]);

impl<'b> Parts<'b> {
    #[inline]
    fn number(&mut self) -> Option<u64> {
        let (number, rest) = match self.0 {
            [byte @ 0..0x80, rest @ ..] => (u64::from(*byte), rest),
            bytes => split_varint(bytes)?,
        };
        self.0 = rest;
        Some(number)
    }

    /// Reads what [`put_sized`] has written.
    #[inline]
    pub fn sized(&mut self) -> Option<&'b [u8]> {
        let len = usize::try_from(self.number()?).ok()?;
        self.0.split_off(..len)
    }

    fn doubt(&mut self) -> Option<Option<Doubt>> {
        let (code, entry) = (self.number()?, LogIndex(self.number()?));
        let cause = Cause::ALL.into_iter().find(|cause| *cause as u64 + 1 == code);
        Some(cause.map(|cause| Doubt { entry, cause }))
    }
}
