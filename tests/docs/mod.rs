//! Tests that the README and the pages in `docs/` are correct.

mod examples;
pub mod readme;
