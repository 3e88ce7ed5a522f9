//! A field as it stands in a layout file.

use std::fmt;

use crate::formats::redb::described::field::{Field, Form, Number, Step, Syntax};

/// Reading and writing call themselves for each step and each part of a path.
const STEPS_MAX: usize = 32;

impl Form {
    fn named(words: &[&str]) -> Option<Form> {
        match *words {
            ["text", length] => Number::named(length).map(Form::Text),
            ["bytes", len] => len.parse().ok().map(Form::Bytes),
            ["rest"] => Some(Form::Rest),
            ["unknown"] => Some(Form::Unknown),
            [number] => Number::named(number).map(Form::Number),
            _ => None,
        }
    }
}

impl Step {
    fn named(text: &str) -> Option<Step> {
        let words: Vec<&str> = text.split_whitespace().collect();
        let parts = |path: &str| -> Option<Vec<String>> {
            let parts = path.split('.').filter(|part| !part.is_empty()).map(str::to_owned);
            Some(parts.collect::<Vec<_>>()).filter(|parts| parts.len() <= STEPS_MAX)
        };
        match *words {
            ["skip", len] => len.parse().ok().map(Step::Skip),
            ["end", len] => len.parse().ok().map(Step::End),
            ["some"] => Some(Step::Some),
            ["some", count] => {
                count.parse().ok().filter(|count| (1..STEPS_MAX).contains(count)).map(Step::SomeOf)
            }
            ["length", form] => Number::named(form).map(Step::Length),
            ["member", at] => at.parse().ok().map(Step::Member),
            ["protobuf", path] => {
                let numbers = parts(path)?.into_iter().map(|number| number.parse().ok());
                numbers.collect::<Option<_>>().map(Step::Protobuf)
            }
            ["json", path] => Some(Step::Path(Syntax::Json, parts(path)?)),
            ["msgpack", path] => Some(Step::Path(Syntax::Msgpack, parts(path)?)),
            ["cbor", path] => Some(Step::Path(Syntax::Cbor, parts(path)?)),
            ["option", ref form @ ..] => Form::named(form).map(Step::Optional),
            ref form => Form::named(form).map(Step::Plain),
        }
    }

    fn is_path(&self) -> bool {
        matches!(self, Step::Path(..) | Step::Protobuf(_))
    }
}

/// The values of [`Field::none`] that are no numbers.
const NONE_WORDS: [(&str, u128); 3] =
    [("null", Field::NULL), ("absent", Field::ABSENT), ("empty", Field::EMPTY)];

impl Field {
    /// The value of [`Field::none`] for the `word` after `none`.
    pub fn none_named(word: &str) -> Option<u128> {
        let named = NONE_WORDS.into_iter().find(|(name, _)| *name == word);
        named.map(|(_, none)| none).or_else(|| word.parse().ok())
    }

    pub fn word_for_none(none: u128) -> String {
        match NONE_WORDS.into_iter().find(|(_, value)| *value == none) {
            Some((word, _)) => word.to_owned(),
            None => none.to_string(),
        }
    }
}

impl TryFrom<String> for Field {
    type Error = String;

    fn try_from(text: String) -> Result<Field, String> {
        let mut parts: Vec<&str> = text.splitn(STEPS_MAX, ',').map(str::trim).collect();
        let none =
            parts.last().and_then(|last| Field::none_named(last.strip_prefix("none ")?.trim()));
        parts.truncate(parts.len() - usize::from(none.is_some()));
        let step = |part: &str| {
            Step::named(part).ok_or_else(|| {
                format!(
                    "expected a step such as `u64le`, `varint`, `skip 8` or `json term`, found \
                     {part:?}"
                )
            })
        };
        let steps: Vec<Step> = parts.into_iter().map(step).collect::<Result<_, _>>()?;
        let is_value =
            |step: &Step| step.is_path() || matches!(step, Step::Plain(_) | Step::Optional(_));
        match steps.split_last() {
            Some((last, leading)) if is_value(last) && !leading.iter().any(Step::is_path) => {
                Ok(Field { steps, none })
            }
            _ => Err(format!(
                "expected steps that end in one value or path, as in `skip 8, u64le`, found {text:?}"
            )),
        }
    }
}

impl From<Field> for String {
    fn from(field: Field) -> String {
        field.to_string()
    }
}

impl fmt::Display for Form {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Form::Number(number) => write!(f, "{number}"),
            Form::Text(length) => write!(f, "text {length}"),
            Form::Bytes(len) => write!(f, "bytes {len}"),
            Form::Rest => f.write_str("rest"),
            Form::Unknown => f.write_str("unknown"),
        }
    }
}

impl fmt::Display for Step {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Step::Skip(len) => write!(f, "skip {len}"),
            Step::End(len) => write!(f, "end {len}"),
            Step::Some => f.write_str("some"),
            Step::SomeOf(count) => write!(f, "some {count}"),
            Step::Length(form) => write!(f, "length {form}"),
            Step::Member(at) => write!(f, "member {at}"),
            Step::Plain(form) => write!(f, "{form}"),
            Step::Optional(form) => write!(f, "option {form}"),
            Step::Path(syntax, path) if path.is_empty() => write!(f, "{} .", syntax.as_str()),
            Step::Path(syntax, path) => write!(f, "{} {}", syntax.as_str(), path.join(".")),
            Step::Protobuf(path) => {
                let numbers: Vec<String> = path.iter().map(u32::to_string).collect();
                write!(f, "protobuf {}", numbers.join("."))
            }
        }
    }
}

impl fmt::Display for Field {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let none = self.none.map(|none| format!("none {}", Field::word_for_none(none)));
        let parts: Vec<String> = self.steps.iter().map(Step::to_string).chain(none).collect();
        f.write_str(&parts.join(", "))
    }
}
