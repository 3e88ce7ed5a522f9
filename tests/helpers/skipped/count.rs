//! Prints how many tests of this run were skipped, and why. `.ci/run` reads the lines with the reasons.

#![allow(clippy::disallowed_methods, clippy::print_stdout)]

use std::collections::{BTreeMap, BTreeSet};

fn main() {
    let list = std::fs::read_to_string(skipped_tests::list()).unwrap_or_default();
    let _absent_if_nothing_was_skipped = std::fs::remove_file(skipped_tests::list());
    let mut by_reason: BTreeMap<&str, BTreeSet<&str>> = BTreeMap::new();
    for (reason, test) in list.lines().filter_map(|line| line.split_once('\t')) {
        by_reason.entry(reason).or_default().insert(test);
    }
    let tests: BTreeSet<_> = by_reason.values().flatten().collect();
    if std::env::var_os("RAFTLOG_TESTS").is_none() {
        println!("\nall tests, with those of each crate: RAFTLOG_TESTS=ci cargo test --workspace");
    }
    println!("\npassed tests that skipped something: {}", tests.len());
    for (reason, tests) in &by_reason {
        println!("skipped: {reason} ({})", tests.len());
    }
}
