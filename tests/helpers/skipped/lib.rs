//! A test that lacks something calls [`skip`]. It passes, but `count.rs` lists it at the end of the run.

#![allow(clippy::disallowed_methods)]

use std::fs::OpenOptions;
use std::io::Write;
use std::path::PathBuf;

/// Records that the running test, or a part of it, is skipped, and why.
pub fn skip(reason: &str) {
    let test = std::thread::current().name().unwrap_or("a test").to_owned();
    if has_name_filter() {
        // The test harness would hide what `eprintln!` prints.
        writeln!(std::io::stderr(), "skipped: {test}: {reason}").expect("standard error");
    }
    let mut list = OpenOptions::new().create(true).append(true).open(list()).expect("the list");
    list.write_all(format!("{reason}\t{test}\n").as_bytes()).expect("the list");
}

/// Whoever selects tests by name needs to know which of them did not run, and usually gets no count.
fn has_name_filter() -> bool {
    std::env::args().skip(1).any(|argument| !argument.starts_with('-'))
}

/// The list of this run. All test programs of a run have the same parent, Cargo.
pub fn list() -> PathBuf {
    let cargo = std::os::unix::process::parent_id();
    std::env::temp_dir().join(format!("raftlog-skipped-{cargo}"))
}
