//! Words that the shells offer for a value, although other values are accepted too.

use std::ffi::OsStr;

use clap::builder::{PossibleValue, TypedValueParser};

/// Parses a value as `parser` does. The argument must hide its possible values, because the help would
/// call them the only ones, and must have `ValueHint::Other`, which tells that to hints and man pages.
#[derive(Clone, Copy)]
pub struct Suggested<P> {
    pub parser: P,
    pub words: fn() -> Vec<&'static str>,
}

impl<P: TypedValueParser> TypedValueParser for Suggested<P> {
    type Value = P::Value;

    fn parse_ref(
        &self,
        command: &clap::Command,
        argument: Option<&clap::Arg>,
        value: &OsStr,
    ) -> Result<P::Value, clap::Error> {
        self.parser.parse_ref(command, argument, value)
    }

    fn possible_values(&self) -> Option<Box<dyn Iterator<Item = PossibleValue> + '_>> {
        Some(Box::new((self.words)().into_iter().map(PossibleValue::new)))
    }
}
