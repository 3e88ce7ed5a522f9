//! Handles the arguments of any command: other spellings, parsing, usage errors and their hints, and
//! flags that have no effect.

pub(super) mod guess;
pub(super) mod json_error;
pub(super) mod no_effect;
pub(super) mod parser;
pub(super) mod spelling;
