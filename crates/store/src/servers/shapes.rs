//! Holds a request in msgpack against the fields that every release of its server writes. The
//! decoder of hashicorp/go-msgpack skips a field that it does not know, so a changed name costs the
//! value without any message.

use crate::servers::decoders::msgpack::{Input, Token, string};

/// More than a changed length can make of a sound request.
const ZEROS: [u8; 16] = [0; 16];
/// No server nests its structs deeper.
const DEPTH_MAX: usize = 64;

/// What is wrong with a request, as the words after "the request".
pub(super) enum Flaw {
    /// The server stops at it.
    Fatal(String),
    /// No server writes it, but raftlog does not know what follows from it.
    Odd(String),
}

/// What a value must look like. Go accepts nil for each.
pub(super) enum Shape {
    Any,
    Text,
    Number,
    /// A newer release may have more words, so only a near miss is a flaw.
    OneOf(&'static [&'static str]),
    List(&'static Shape),
    /// At most 64 of its fields.
    Struct(&'static [(&'static str, Shape)]),
    /// A field that some releases lack, or whose loss costs no data.
    Optional(&'static Shape),
}

/// The flaw of `body`, which must be one value of this `shape`.
pub(super) fn flaw(body: &[u8], shape: &Shape) -> Option<Flaw> {
    let mut input = Input { rest: body };
    let trailing = |rest: &[u8]| Flaw::Odd(format!("has {} trailing bytes", rest.len()));
    let flaw = match check(&mut input, "its body", shape) {
        Ok(()) => (!input.rest.is_empty()).then(|| trailing(input.rest))?,
        Err(flaw) => flaw,
    };
    // Each zero reads as a value of its own, so a request with a run of them ends too early.
    Some(match has_zeros_for_name(&mut Input { rest: body }, DEPTH_MAX) {
        Some(true) => Flaw::Fatal("has zeros instead of a field name".to_owned()),
        _ => flaw,
    })
}

/// Whether the next value has a map whose names go on with a run of zeros. Go fails at a number as the
/// name of a field. It would skip one inside an unknown field, but zeros open no map, so the names that
/// lead there are still those that the server wrote.
fn has_zeros_for_name(input: &mut Input<'_>, depth_left: usize) -> Option<bool> {
    let (count, has_keys) = match input.token()? {
        Token::Array(count) => (count, false),
        Token::Map(count) => (count, true),
        _ => return Some(false),
    };
    let mut has_names = false;
    for _ in 0..count {
        if has_names && input.rest.starts_with(&ZEROS) {
            return Some(true);
        }
        if has_keys {
            has_names = string(input.encoded_value()?).is_some();
        }
        if has_zeros_for_name(input, depth_left.checked_sub(1)?)? {
            return Some(true);
        }
    }
    Some(false)
}

/// The flaw of a request that has a `field` which belongs to requests of the type `owner` alone.
pub(super) fn foreign_field(body: &[u8], field: &str, owner: &str) -> Option<Flaw> {
    value_at(body, &[field])?;
    Some(Flaw::Odd(format!("has the field {field}, but is not of the type {owner}")))
}

/// The first token of the field at `path`.
pub(super) fn value_at<'b>(body: &'b [u8], path: &[&str]) -> Option<Token<'b>> {
    let mut input = Input { rest: body };
    for name in path {
        let Token::Map(mut left) = input.token()? else { return None };
        loop {
            left = left.checked_sub(1)?;
            if text(&input.token()?)? == name.as_bytes() {
                break;
            }
            input.encoded_value()?;
        }
    }
    input.token()
}

pub(super) fn text<'b>(token: &Token<'b>) -> Option<&'b [u8]> {
    match token {
        Token::Text(bytes) | Token::Bytes(bytes) => Some(bytes),
        _ => None,
    }
}

fn broken() -> Flaw {
    Flaw::Fatal("is not valid msgpack".to_owned())
}

/// It recurses only as deep as `shape` is.
fn check(input: &mut Input<'_>, name: &str, shape: &Shape) -> Result<(), Flaw> {
    if let Shape::Optional(shape) = shape {
        return check(input, name, shape);
    }
    if let Shape::Any = shape {
        return input.encoded_value().map(drop).ok_or_else(broken);
    }
    match (shape, input.token().ok_or_else(broken)?) {
        (_, Token::Nil)
        | (Shape::Text, Token::Text(_) | Token::Bytes(_))
        | (Shape::Number, Token::Unsigned(_) | Token::Signed(_)) => Ok(()),
        (Shape::OneOf(words), Token::Text(found) | Token::Bytes(found)) => near_miss(words, found)
            .map_or(Ok(()), |word| {
                Err(Flaw::Odd(format!(
                    "has \"{}\" instead of \"{word}\" in {name}",
                    found.escape_ascii()
                )))
            }),
        (Shape::List(shape), Token::Array(count)) => {
            (0..count).try_for_each(|_| check(input, name, shape))
        }
        (Shape::Struct(fields), Token::Map(count)) => check_fields(input, count, fields),
        // Go also reads a struct from an array.
        (Shape::Struct(_), token) if !matches!(token, Token::Array(_)) => {
            Err(Flaw::Fatal(format!("has a value that is not a struct in {name}")))
        }
        _ => Err(Flaw::Odd(format!("has a value of the wrong type in {name}"))),
    }
}

fn check_fields(input: &mut Input<'_>, count: usize, fields: &[(&str, Shape)]) -> Result<(), Flaw> {
    let mut seen = 0u64;
    for _ in 0..count {
        let found = match input.token().ok_or_else(broken)? {
            Token::Text(name) | Token::Bytes(name) => name,
            Token::Unsigned(_) | Token::Signed(_) | Token::Float(_) | Token::Bool(_) => {
                return Err(broken());
            }
            _ => return Err(Flaw::Odd("has a field without a name".to_owned())),
        };
        match fields.iter().enumerate().find(|(_, (name, _))| name.as_bytes() == found) {
            Some((at, (name, shape))) => {
                seen |= 1 << at;
                check(input, name, shape)?;
            }
            None => check(input, "", &Shape::Any)?,
        }
    }
    let mut unseen = fields.iter().enumerate().filter(|(at, _)| seen & (1 << at) == 0);
    match unseen.find(|(_, (_, shape))| !matches!(shape, Shape::Optional(_))) {
        Some((_, (name, _))) => Err(Flaw::Odd(format!("is missing the field {name}"))),
        None => Ok(()),
    }
}

/// The word from which `found` differs in one byte, unless it is one of the `words` itself.
fn near_miss(words: &[&'static str], found: &[u8]) -> Option<&'static str> {
    let alike = words.iter().filter(|word| word.len() == found.len());
    let changed = |word: &str| word.bytes().zip(found).filter(|(a, b)| a != *b).count();
    alike.min_by_key(|word| changed(word)).copied().filter(|word| changed(word) == 1)
}
