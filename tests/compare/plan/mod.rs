//! The plan for a cluster with damaged nodes, as `compare`, `recover` and `verify --base` print it.

mod clusters;
mod deposed;
mod failed_reads;
mod later_terms;
mod lost_logs;
mod parted_histories;
mod printed_steps;
mod properties;
mod restored;
mod sole_voters;

use serde_json::Value;

use crate::support::case::Case;

const PAGE: usize = 4096;

/// In both clusters of Consul, `n1` ends at entry 276, and the other nodes at 296.
fn rescue(folder: &str) -> Case {
    Case::at("repair/cluster-rescues").below(folder)
}

fn application(folder: &str) -> Case {
    Case::at("repair/application-clusters").below(folder)
}

/// Runs a printed command, which must not be refused.
#[track_caller]
fn run(case: &Case, command: &str) -> Value {
    let report = case.json(&command.strip_prefix("raftlog ").unwrap().replace(" --json", ""));
    assert!(report["error"].is_null(), "{command}: {}", report["error"]);
    report
}

/// Follows the commands of `compare` until only the servers must be started. Returns the result of
/// `recover`, or else that of the last comparison.
#[track_caller]
fn follow(case: &Case, given: &str) -> Value {
    let mut seen = Vec::new();
    loop {
        let mut report = case.json(&format!("compare {given}"));
        let mut commands = Vec::from_iter(next_commands(&report).into_iter().map(str::to_owned));
        commands.retain(|command| {
            ["repair", "restore", "recover"].contains(&command.split(' ').nth(1).unwrap())
        });
        if commands.is_empty() || report["result"]["plan"]["course"] == "start" {
            let leaders = report["result"]["groups"][0]["may_lead"].as_array();
            assert!(leaders.is_some_and(|leaders| !leaders.is_empty()), "a dead end: {report}");
            return report["result"].take();
        }
        assert!(!seen.contains(&commands), "a circle: {commands:?}");
        for command in &commands {
            let mut done = run(case, command);
            if done["command"] == "recover" {
                for write in next_commands(&done) {
                    assert_eq!(run(case, write)["result"]["plan"], done["result"]["plan"]);
                }
                return done["result"].take();
            }
        }
        seen.push(commands);
    }
}

#[track_caller]
fn assert_needs_choice(case: &Case, given: &str, reason: &str) {
    assert_eq!(case.json(&format!("compare {given}"))["result"]["plan"]["course"], "choose");
    case.says(&format!("recover {given} --write --allow-loss entries"), 12, &[reason]);
}

/// The script that the first change of `node` has saved.
fn later_writes(case: &Case, node: &str) -> String {
    std::fs::read_to_string(case.dir.join(node).join(".raftlog/1/later-writes.sh")).unwrap()
}

fn last_index(case: &Case, node: &str) -> u64 {
    case.json(&format!("compare {node}"))["result"]["nodes"][0]["last_index"].as_u64().unwrap()
}

fn truncate(case: &Case, file: &str, len: usize) {
    case.edit(file, |bytes| bytes.truncate(len));
}

/// Truncates `file` where `text` first occurs in it.
fn truncate_before(case: &Case, file: &str, text: &str) {
    case.edit(file, |bytes| {
        let at = bytes.windows(text.len()).position(|found| found == text.as_bytes());
        bytes.truncate(at.unwrap());
    });
}

fn etcd_log(node: &str) -> String {
    format!("{node}/member/wal/0000000000000000-0000000000000000.wal")
}

/// The node that leads after the steps that [`follow`] has returned.
fn leader(result: &Value) -> &str {
    result["keep"].as_str().or(result["groups"][0]["may_lead"][0].as_str()).unwrap()
}

fn next_commands(report: &Value) -> Vec<&str> {
    let steps = report["next"].as_array().into_iter().flatten();
    steps.filter_map(|step| step["command"].as_str()).collect()
}
