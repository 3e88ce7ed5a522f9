//! Tests `raftlog simulate` with the real binary: its output, its exit codes, and that the same
//! seed gives the same result.
//!
//! A mode combines a durability level, a strategy and a flush policy. A case is one simulated
//! crash, written `SEED:POINT:IMAGE`. The point is the moment of the power cut, and the image is
//! one of the disk states that the cut can leave behind.

mod answer;
mod arguments;
mod experiment;
mod output;
mod promises;
mod raft_fastlog;
mod recovery;
mod replay;

use serde_json::Value;

use crate::support::{quick_or_ci, raftlog, result_of};

/// A small simulation, so that the tests are quick.
const SMALL: &str = "simulate --steps 24 --images 4 --points 12";

fn run(arguments: &str) -> (i32, String, String) {
    result_of(&raftlog(arguments.split_whitespace()))
}

/// Joins the lines of `text`, so that a sentence is found wherever it was wrapped.
fn unwrapped(text: &str) -> String {
    text.replace('\n', " ")
}

fn json(arguments: &str, expected_code: i32) -> Value {
    let (code, stdout, stderr) = run(&format!("{arguments} --json --quiet"));
    assert_eq!(code, expected_code, "{arguments}: {stderr}");
    serde_json::from_str(&stdout).expect("one object")
}

/// At the `quick` test level, returns flags that skip device faults and jobs such as `backup`. At
/// the other levels, returns no flags.
fn flags_for_test_level() -> &'static str {
    quick_or_ci("--no-faults --jobs none", "")
}

/// Clears the measured times, which vary from run to run.
fn without_times(mut value: Value) -> Value {
    for (part, field) in
        [("result", "elapsed_ms"), ("result", "images_per_s"), ("summary", "elapsed_ms")]
    {
        value[part][field] = Value::Null;
    }
    value
}

/// Returns the exit codes of `inspect` and `verify`, and the finding codes that `verify` reports.
fn inspect_and_verify(dir: &str) -> (i32, i32, std::collections::BTreeSet<String>) {
    let (inspected, _, _) = run(&format!("inspect {dir}"));
    let (verified, stdout, stderr) = run(&format!("verify {dir} --json"));
    let value: Value = serde_json::from_str(&stdout).unwrap_or_else(|_| panic!("{stderr}"));
    let findings = value["findings"].as_array().expect("findings").clone();
    let code = |finding: Value| finding["code"].as_str().expect("a code").to_owned();
    (inspected, verified, findings.into_iter().map(code).collect())
}

/// Flags that choose one combination of durability level, strategy and flush policy.
const ONE_MODE: &str = "--durability -1 --strategy disk-first --flush immediate";

/// Like [`SMALL`], but without device faults and jobs.
const MINIMAL: &str = "simulate --steps 24 --images 4 --points 12 --no-faults --jobs none";
