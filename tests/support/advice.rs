//! What raftlog recommends, by the names in its JSON. Unlike the text, these names never change.

use std::path::Path;

use serde_json::Value;

use crate::support::{run_json, text};

fn word(value: &Value) -> String {
    value.as_str().expect("a word").to_owned()
}

/// The names of the options that `verify` offers for a node, with the best one first.
pub fn options(node: &Path) -> Vec<String> {
    let (_, report) = run_json(&["verify", text(node)]);
    let options = report["result"]["stores"][0]["options"].as_array().expect("options");
    options.iter().map(|option| word(&option["name"])).collect()
}

/// The code of each error and warning of `verify`, followed by the name of its remedy if it has one.
pub fn problems_and_remedies(node: &Path) -> Vec<String> {
    let (_, report) = run_json(&["verify", text(node)]);
    let findings = report["findings"].as_array().expect("findings").iter();
    let describe = |finding: &Value| match finding["remedy"]["name"].as_str() {
        Some(remedy) => format!("{} {remedy}", word(&finding["code"])),
        None => word(&finding["code"]),
    };
    findings.filter(|finding| finding["severity"] != "info").map(describe).collect()
}

/// The JSON of a dry run of `repair --out`.
pub fn repair_plan(source: &Path) -> Value {
    let temp = tempfile::tempdir().expect("a directory");
    run_json(&["repair", text(source), "--out", text(&temp.path().join("new")), "--dry-run"]).1
}

/// The raftlog commands among the next steps of a report, by name.
pub fn next_commands(report: &Value) -> Vec<&str> {
    let steps = report["next"].as_array().expect("steps").iter();
    let lines = steps.filter_map(|step| step["command"].as_str()?.strip_prefix("raftlog "));
    lines.filter_map(|line| line.split(' ').next()).collect()
}
