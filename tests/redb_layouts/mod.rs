//! Tests of redb logs whose layout raftlog does not know by name.

mod ambiguous_records;
mod changing_groups;
mod confirmed;
mod covered_gaps;
mod decoys;
mod faults;
mod field;
mod generator;
mod groups;
mod hints;
mod layout_files;
mod lifecycle;
mod lost_start;
mod other_formats;
mod own_store;
mod plain_numbers;
mod program;
mod property;
mod purge_marks;
mod questions;
mod rollback;
mod rules;
mod samples;
mod search;
mod small_stores;
mod tables;
mod twins;
mod unused_logs;
mod without_groups;
mod wrong_paths;

use std::fmt::Display;
use std::panic::{AssertUnwindSafe, catch_unwind};

/// Checks every case, also after one has failed, so that one run shows all that do.
fn check_each<C: Display, T>(
    cases: impl IntoIterator<Item = C>,
    check: impl Fn(&C) -> T,
) -> Vec<T> {
    let (mut results, mut failed) = (Vec::new(), Vec::new());
    for case in cases {
        match catch_unwind(AssertUnwindSafe(|| check(&case))) {
            Ok(result) => results.push(result),
            Err(panic) => {
                let why = panic.downcast_ref::<String>().and_then(|text| text.lines().next());
                let why: String = why.unwrap_or_default().chars().take(200).collect();
                failed.push(format!("{case}: {why}"));
            }
        }
    }
    let all = results.len() + failed.len();
    assert!(failed.is_empty(), "{} of {all} failed:\n{}", failed.len(), failed.join("\n"));
    results
}
