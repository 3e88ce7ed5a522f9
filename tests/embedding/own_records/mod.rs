//! Applications differ in what they write at a snapshot and a compaction. Their logs are judged, restored,
//! converted and rolled back correctly, or refused.

mod conversions;
mod rollbacks;
mod stores;
mod verdicts;

use crate::support::case::Case;

const REFUSED: i32 = 12;

/// Healthy nodes that real applications have written.
fn field() -> Case {
    Case::at("embedding/own-records")
}

/// Backups and conversions by release 0.7.0.
fn of_release_7() -> Case {
    Case::at("embedding/own-records-0.7.0")
}
