//! The jobs of Dkron, and what else fills a state.

use serde_json::{Value, json};

use crate::support::case::Case;
use crate::support::{raftlog_path, run_printed};

fn names(jobs: &Value) -> Vec<&str> {
    jobs.as_array().unwrap().iter().map(|it| it["name"].as_str().unwrap()).collect()
}

#[test]
fn jobs_are_selected_by_name_and_time_and_read_from_a_snapshot() {
    let files = Case::of("dkron-jobs");
    for flags in ["--before 141 --key", "--until 2026-12-26T17:13:22.420Z --prefix"] {
        assert_eq!(
            names(&files.json(&format!("export deleted-job {flags} ajob-003"))),
            ["ajob-003"]
        );
    }
    files.raftlog(3, "export deleted-job --key ajob-003");
    files.raftlog(15, "export deleted-job --output script");
    let of_snapshot = files.json("export deleted-job/raft/snapshots/2-112-1798304614158");
    assert_eq!(names(&of_snapshot).len(), 110);
    assert!(files.raftlog(0, "export undead-job/n3").1.contains("committed"));
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_converted_log_gives_the_same_jobs() {
    let files = Case::of("dkron-3node");
    let expected = files.json("export n1");
    assert_eq!(names(&expected).len(), 24);
    for format in ["redb", "fastlog", "raft-wal", "raft-fastlog"] {
        let migrate = format!("migrate n1/raft/raft.db to-{format} --to {format}");
        files.raftlog(0, &format!("{migrate} --allow-loss appended-at"));
        assert_eq!(files.json(&format!("export to-{format}")), expected, "{format}");
    }
}

#[test]
fn a_child_is_exported_without_its_parent() {
    let files = Case::of("dkron-single");
    let all = files.json("export .");
    let child = all.as_array().unwrap().iter().rfind(|it| it["parent_job"].is_string()).unwrap();
    let export = format!("export . --key {}", child["name"].as_str().unwrap());
    assert_eq!(files.json(&export), json!([child]));
    files.says(&export, 0, &["left out", child["parent_job"].as_str().unwrap(), "/v1/jobs"]);
}

#[test]
fn a_new_file_for_the_export_becomes_private() {
    let files = Case::of("dkron-single");
    let mode_after = |script: &str| {
        files.stdout(0, &format!("umask 022; rm -f ../out; {script}; stat -c %a ../out"))
    };
    assert_eq!(mode_after("raftlog export . > ../out"), "600\n");
    assert_eq!(mode_after("echo shared > ../out; raftlog export . >> ../out"), "644\n");
}

#[test]
fn deleting_the_executions_of_a_job_resets_its_counters() {
    let job = Case::of("dkron-single").json("export . --key shell-pipe")[0].take();
    assert_eq!([&job["success_count"], &job["last_success"]], [&json!(0), &Value::Null]);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_damaged_log_gives_the_same_jobs_to_every_command() {
    let files = Case::of("dkron-damage");
    for node in ["log-cut", "leaf-zero", "snap-all-flip", "log-deleted-snap"] {
        let exported: Value =
            serde_json::from_str(&files.raftlog(4, &format!("export {node}")).0).unwrap();
        let listed = files.raftlog(3, &format!("ls {node}")).0;
        assert_eq!(listed.lines().collect::<Vec<_>>(), names(&exported), "{node}");
    }
    files.raftlog(4, "export leaf-zero-covered");
    files.out("ls leaf-zero-covered");
}

#[test]
fn a_job_that_is_set_after_a_gap_stays_uncertain() {
    let report = Case::of("dkron-damage").json("get snaps-deleted ajob-080");
    assert_eq!(report["result"]["key"]["uncertain"]["cause"], "all");
}

#[test]
fn statistics_name_and_measure_a_job_as_get_does() {
    let (files, snapshot) =
        (Case::of("dkron-jobs"), "deleted-job/raft/snapshots/2-112-1798304614158");
    let state = files.json(&format!("inspect {snapshot} --stats"))["result"]["state"].take();
    assert_eq!(
        [&state["by_prefix"][0]["name"], &state["by_key"][0]["name"]],
        ["ajob-", "ajob-100"]
    );
    assert_eq!(state["by_key"][0]["bytes"], files.out(&format!("get {snapshot} ajob-100")).len());
}

#[test]
fn the_sizes_of_an_etcd_store_add_up_to_its_file() {
    let files = Case::of("deleted-keys");
    for source in ["etcd", "after-deletion.db"] {
        let text = files.out(&format!("inspect {source} --stats"));
        let kib = |label| {
            let line = text.lines().rev().find_map(|it| it.strip_prefix(label)).unwrap();
            let words: Vec<&str> =
                line.rsplit("file of").next().unwrap().split_whitespace().collect();
            words[0].parse::<f64>().unwrap() / if words[1] == "B" { 1024.0 } else { 1.0 }
        };
        assert!(
            (kib("live ") + kib("history ") + kib("other ") - kib("store ")).abs() < 0.2,
            "{text}"
        );
    }
}

#[test]
fn entries_that_may_not_be_committed_take_one_line() {
    let files = Case::of("dkron-3node");
    assert_eq!(files.raftlog(3, "ls n1").1.lines().count(), 1);
    assert_eq!(files.raftlog(3, "ls n1 -v").1.matches(": entry ").count(), 19);
    assert_eq!(files.json("ls n1").to_string().matches("\"uncommitted\"").count(), 19);
}

#[test]
fn a_long_listing_has_a_header_in_a_terminal() {
    let files = Case::of("consul-small");
    if run_printed(&files.dir, "script -qec true /dev/null").0 != 0 {
        return skipped_tests::skip("`script` is needed for a terminal");
    }
    let list = format!("{} ls node -l --progress never", raftlog_path());
    let shown = run_printed(&files.dir, &format!("script -qec '{list}' /dev/null")).1;
    assert_eq!(shown.split_whitespace().take(3).collect::<Vec<_>>(), ["bytes", "index", "key"]);
}

#[test]
fn the_kinds_in_a_state_add_up_to_its_file() {
    let dkron = Case::of("dkron-jobs");
    let packed =
        std::fs::read(crate::support::fixtures().join("keys/dkron-executions.tar.xz")).unwrap();
    tar::Archive::new(liblzma::read::XzDecoder::new(&packed[..])).unpack(&dkron.dir).unwrap();
    for (files, path, largest) in [
        (&dkron, "2-303-1798605057081", "executions:"),
        (&dkron, "deleted-job", "jobs:"),
        (&Case::of("vault-mount"), "n1", "core/"),
    ] {
        let state = files.json(&format!("inspect {path} --stats"))["result"]["state"].take();
        let kinds = state["by_kind"].as_array().unwrap();
        let sum: u64 = kinds.iter().map(|it| it["bytes"].as_u64().unwrap()).sum();
        assert_eq!([&state["state_bytes"], &kinds[0]["name"]], [&json!(sum), &json!(largest)]);
        if largest == "executions:" {
            assert_eq!(state["by_prefix"][1]["name"], "executions:chatty:");
            assert!(state["by_prefix"][1]["bytes"].as_u64() > Some(sum * 99 / 100));
        }
    }
}
