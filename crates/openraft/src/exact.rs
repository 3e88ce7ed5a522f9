//! Writes a value in a form that loses nothing, so that two values can be compared.
//!
//! Entries have no `PartialEq`, and a codec cannot judge its own losses: JSON writes both `None` and
//! `Some(None)` as `null`. The *exact form* records every call that a value makes to serde, with the
//! types, the names and the bits of each number. Only the order of maps and hash sets is left out. The
//! form is never stored or decoded.

use std::any::type_name;
use std::cell::Cell;
use std::fmt::{self, Display};

use serde::{Serialize, Serializer, ser};

/// Whether the order of a sequence is part of a form.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Sequences {
    InOrder,
    InAnyOrder,
}

/// The exact form of `value`.
pub(crate) fn form_of(value: &impl Serialize, sequences: Sequences) -> Result<Vec<u8>, String> {
    let mut writer = Writer {
        bytes: Vec::with_capacity(256),
        sequences,
        is_human_readable: false,
        was_asked_for_style: Cell::new(false),
    };
    let compact = writer.attempt(value);
    if !writer.was_asked_for_style.get() {
        return compact.map(|()| writer.bytes).map_err(|failure| failure.0);
    }
    // A type with two representations may omit something from either, as `SocketAddrV6` omits its scope
    // from the compact one. It may also support only one of them.
    writer.is_human_readable = true;
    let readable = writer.attempt(value);
    compact.or(readable).map(|()| writer.bytes).map_err(|failure| failure.0)
}

/// Whether `I` is a hash collection or an iterator over one. serde writes a set like a `Vec`, so only the
/// name of the type shows that its order means nothing.
fn is_hash_collection<I>() -> bool {
    let mut paths = type_name::<I>().split('<').map(|path| path.trim_start_matches('&'));
    let source = paths.find(|path| !path.starts_with("core::iter::")).unwrap_or_default();
    source.starts_with("std::collections::hash") || source.starts_with("hashbrown::")
}

/// Begins each part of a form. A part has a fixed size, a length or an `End`, so that no form is the
/// beginning of another.
#[derive(Clone, Copy)]
enum Tag {
    Bool,
    I8,
    I16,
    I32,
    I64,
    I128,
    U8,
    U16,
    U32,
    U64,
    U128,
    F32,
    F64,
    Char,
    Text,
    Bytes,
    None,
    Some,
    Unit,
    Struct,
    Variant,
    Sequence,
    Tuple,
    Map,
    End,
    Failure,
}

/// The error of a value's own `Serialize`.
#[derive(Debug)]
struct Failure(String);

impl Display for Failure {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.0)
    }
}

impl std::error::Error for Failure {}

impl ser::Error for Failure {
    fn custom<T: Display>(message: T) -> Failure {
        Failure(message.to_string())
    }
}

type Written = Result<(), Failure>;

struct Writer {
    bytes: Vec<u8>,
    sequences: Sequences,
    is_human_readable: bool,
    was_asked_for_style: Cell<bool>,
}

impl Writer {
    /// Writes `value`, or only a mark if that fails.
    fn attempt(&mut self, value: &impl Serialize) -> Written {
        let start = self.bytes.len();
        let written = value.serialize(&mut *self);
        if written.is_err() {
            self.bytes.truncate(start);
            self.tag(Tag::Failure);
        }
        written
    }

    fn tag(&mut self, tag: Tag) {
        self.bytes.push(tag as u8);
    }

    fn fixed(&mut self, tag: Tag, bytes: &[u8]) -> Written {
        self.tag(tag);
        self.bytes.extend_from_slice(bytes);
        Ok(())
    }

    fn with_length(&mut self, tag: Tag, bytes: &[u8]) {
        self.tag(tag);
        self.bytes.extend_from_slice(&bytes.len().to_le_bytes());
        self.bytes.extend_from_slice(bytes);
    }

    fn variant(&mut self, name: &str, number: u32, variant: &str) {
        self.with_length(Tag::Variant, name.as_bytes());
        self.bytes.extend_from_slice(&number.to_le_bytes());
        self.with_length(Tag::Text, variant.as_bytes());
    }

    fn items(&mut self, tag: Tag, is_ordered: bool) -> Items<'_> {
        self.tag(tag);
        Items { writer: self, is_ordered, starts: Vec::new() }
    }
}

/// The items of a sequence or a map, or the fields of a tuple or a struct.
struct Items<'w> {
    writer: &'w mut Writer,
    is_ordered: bool,
    /// Where each item begins, if the items have to be sorted.
    starts: Vec<usize>,
}

impl Items<'_> {
    fn add<T: Serialize + ?Sized>(&mut self, item: &T) -> Written {
        if !self.is_ordered {
            self.starts.push(self.writer.bytes.len());
        }
        item.serialize(&mut *self.writer)
    }

    fn finish(self) -> Written {
        let bytes = &mut self.writer.bytes;
        let mut items = Vec::from_iter(self.starts.iter().rev().map(|&at| bytes.split_off(at)));
        items.sort_unstable();
        for item in items {
            bytes.extend_from_slice(&item);
        }
        self.writer.tag(Tag::End);
        Ok(())
    }
}

macro_rules! numbers {
    ($($method:ident: $number:ty => $tag:ident,)*) => {$(
        fn $method(self, number: $number) -> Written {
            self.fixed(Tag::$tag, &number.to_le_bytes())
        }
    )*};
}

impl<'w> Serializer for &'w mut Writer {
    type Ok = ();
    type Error = Failure;
    type SerializeSeq = Items<'w>;
    type SerializeTuple = Items<'w>;
    type SerializeTupleStruct = Items<'w>;
    type SerializeTupleVariant = Items<'w>;
    type SerializeMap = Items<'w>;
    type SerializeStruct = Items<'w>;
    type SerializeStructVariant = Items<'w>;

    numbers! {
        serialize_i8: i8 => I8,
        serialize_i16: i16 => I16,
        serialize_i32: i32 => I32,
        serialize_i64: i64 => I64,
        serialize_i128: i128 => I128,
        serialize_u8: u8 => U8,
        serialize_u16: u16 => U16,
        serialize_u32: u32 => U32,
        serialize_u64: u64 => U64,
        serialize_u128: u128 => U128,
        serialize_f32: f32 => F32,
        serialize_f64: f64 => F64,
    }

    fn is_human_readable(&self) -> bool {
        self.was_asked_for_style.set(true);
        self.is_human_readable
    }

    fn serialize_bool(self, value: bool) -> Written {
        self.fixed(Tag::Bool, &[u8::from(value)])
    }

    fn serialize_char(self, value: char) -> Written {
        self.fixed(Tag::Char, &u32::from(value).to_le_bytes())
    }

    fn serialize_str(self, text: &str) -> Written {
        self.with_length(Tag::Text, text.as_bytes());
        Ok(())
    }

    fn serialize_bytes(self, bytes: &[u8]) -> Written {
        self.with_length(Tag::Bytes, bytes);
        Ok(())
    }

    fn serialize_none(self) -> Written {
        self.fixed(Tag::None, &[])
    }

    fn serialize_some<T: Serialize + ?Sized>(self, value: &T) -> Written {
        self.tag(Tag::Some);
        value.serialize(self)
    }

    fn serialize_unit(self) -> Written {
        self.fixed(Tag::Unit, &[])
    }

    fn serialize_unit_struct(self, name: &'static str) -> Written {
        self.serialize_newtype_struct(name, &())
    }

    fn serialize_unit_variant(
        self,
        name: &'static str,
        number: u32,
        variant: &'static str,
    ) -> Written {
        self.serialize_newtype_variant(name, number, variant, &())
    }

    fn serialize_newtype_struct<T: Serialize + ?Sized>(
        self,
        name: &'static str,
        value: &T,
    ) -> Written {
        self.with_length(Tag::Struct, name.as_bytes());
        value.serialize(self)
    }

    fn serialize_newtype_variant<T: Serialize + ?Sized>(
        self,
        name: &'static str,
        number: u32,
        variant: &'static str,
        value: &T,
    ) -> Written {
        self.variant(name, number, variant);
        value.serialize(self)
    }

    fn serialize_seq(self, _: Option<usize>) -> Result<Items<'w>, Failure> {
        let is_ordered = self.sequences == Sequences::InOrder;
        Ok(self.items(Tag::Sequence, is_ordered))
    }

    fn collect_seq<I: IntoIterator<Item: Serialize>>(self, collection: I) -> Written {
        let is_ordered = self.sequences == Sequences::InOrder && !is_hash_collection::<I>();
        let mut items = self.items(Tag::Sequence, is_ordered);
        for item in collection {
            items.add(&item)?;
        }
        items.finish()
    }

    fn serialize_tuple(self, _: usize) -> Result<Items<'w>, Failure> {
        Ok(self.items(Tag::Tuple, true))
    }

    fn serialize_tuple_struct(self, name: &'static str, len: usize) -> Result<Items<'w>, Failure> {
        self.with_length(Tag::Struct, name.as_bytes());
        self.serialize_tuple(len)
    }

    fn serialize_tuple_variant(
        self,
        name: &'static str,
        number: u32,
        variant: &'static str,
        len: usize,
    ) -> Result<Items<'w>, Failure> {
        self.variant(name, number, variant);
        self.serialize_tuple(len)
    }

    fn serialize_map(self, _: Option<usize>) -> Result<Items<'w>, Failure> {
        Ok(self.items(Tag::Map, false))
    }

    fn serialize_struct(self, name: &'static str, len: usize) -> Result<Items<'w>, Failure> {
        self.serialize_tuple_struct(name, len)
    }

    fn serialize_struct_variant(
        self,
        name: &'static str,
        number: u32,
        variant: &'static str,
        len: usize,
    ) -> Result<Items<'w>, Failure> {
        self.serialize_tuple_variant(name, number, variant, len)
    }
}

/// Implements one of serde's traits for the items of a value, with or without the names of fields.
macro_rules! items {
    ($($kind:ident::$method:ident($($name:ident)?),)*) => {$(
        impl ser::$kind for Items<'_> {
            type Ok = ();
            type Error = Failure;

            fn $method<T: Serialize + ?Sized>(
                &mut self,
                $($name: &'static str,)?
                value: &T,
            ) -> Written {
                $(self.add($name)?;)?
                self.add(value)
            }

            fn end(self) -> Written {
                self.finish()
            }
        }
    )*};
}

items! {
    SerializeSeq::serialize_element(),
    SerializeTuple::serialize_element(),
    SerializeTupleStruct::serialize_field(),
    SerializeTupleVariant::serialize_field(),
    SerializeStruct::serialize_field(name),
    SerializeStructVariant::serialize_field(name),
}

impl ser::SerializeMap for Items<'_> {
    type Ok = ();
    type Error = Failure;

    fn serialize_key<T: Serialize + ?Sized>(&mut self, key: &T) -> Written {
        self.add(key)
    }

    fn serialize_value<T: Serialize + ?Sized>(&mut self, value: &T) -> Written {
        // The value belongs to the item that its key has begun.
        value.serialize(&mut *self.writer)
    }

    fn end(self) -> Written {
        self.finish()
    }
}
