//! Tests that the README and the pages in `docs/` are correct.

mod alerts;
mod conversion;
mod examples;
mod explain;
mod names;
mod picture;
pub mod readme;
mod references;
mod transcripts;
