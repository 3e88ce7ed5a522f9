//! Tests that the README and the pages in `docs/` are correct.

mod examples;
mod picture;
pub mod readme;
mod transcripts;
