//! Tests of Raft logs in redb files.

mod damaged_detection;
mod detection;
mod directory;
mod dumps;
mod encodings;
mod fixtures;
mod flags;
mod holes;
#[cfg(target_os = "linux")]
mod large_rows;
mod many_tables;
mod members;
mod neighbours;
mod other_formats;
mod projects;
mod round_trip;
mod schemas;
mod shared_file;
mod state_records;
mod unread_records;

use std::path::Path;

use serde_json::Value;

use crate::support::{run_json, text};

/// Runs a migration as a dry run and then for real, and asserts that the exit codes match. Returns
/// the real run's exit code and JSON.
fn migrate_after_dry_run(from: &Path, into: &Path, flags: &[&str]) -> (i32, Value) {
    let command = [&["migrate", text(from), text(into)], flags].concat();
    let (planned, plan) = run_json(&[&command[..], &["--dry-run"]].concat());
    let (run, done) = run_json(&command);
    assert_eq!(planned, run, "{command:?}: {plan} {done}");
    (run, done)
}
