//! Tests that `simulate` finds that FastLog keeps its promises in every mode: after power cuts,
//! device faults and kills, during jobs such as `backup`, and in a cluster.

use std::process::Command;

use serde_json::Value;

use super::{MINIMAL, SMALL, flags_for_test_level, json, run};
use crate::support;
use crate::support::{ci_or_deep, quick_or_ci, raftlog_path, result_of};

#[test]
fn every_mode_is_tested_and_keeps_its_promise() {
    let (code, stdout, stderr) = run(&format!("{SMALL} --details {}", flags_for_test_level()));
    assert_eq!(code, 0, "{stdout}{stderr}");
    let first = stdout.lines().next().expect("a line");
    assert!(first.starts_with("Use level 1 with disk-first"), "{first}");
    assert!(
        stdout.contains("\nprofile strict-posix   seed 7f3a   4 groups   24 steps"),
        "{stdout}"
    );
    assert!(stdout.contains("assumes: a sync that succeeds is on the disk"), "{stdout}");
    let rows: Vec<&str> = stdout.lines().filter(|line| line.ends_with(" yes")).collect();
    assert_eq!(rows.len(), 12, "{stdout}");
    assert_eq!(stdout.lines().filter(|line| line.contains(" | ")).count(), 12, "the chart");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn level_1_disk_first_loses_nothing_and_level_minus_1_loses_something() {
    let few = "--images 4 --points 60 --durability 1,-1 --strategy disk-first";
    let tries = ci_or_deep(few, "--images 16");
    let small = format!("simulate --steps 40 {tries} --flush immediate --no-faults --jobs none");
    let value = json(&small, 0);
    let modes = value["result"]["modes"].as_array().expect("modes").clone();
    let mode = |durability: i64, strategy: &str| {
        let is_match =
            |mode: &&Value| mode["durability"] == durability && mode["strategy"] == strategy;
        modes.iter().find(is_match).expect("tried").clone()
    };
    let strict = mode(1, "disk-first");
    assert_eq!(strict["lost"]["max"], 0);
    assert_eq!(strict["promise"]["power"]["entries"], 0);
    assert_eq!(strict["recovered_ok"], strict["images_distinct"]);
    assert!(strict["nested"].as_u64() > Some(100), "{strict}");
    let weak = mode(-1, "disk-first");
    assert!(weak["lost"]["max"].as_u64() > Some(0), "{weak}");
    assert!(weak["promise"]["power"]["entries"].is_null());
    let rate = |mode: &Value| mode["entries_per_s"].as_u64().expect("a rate");
    assert!(rate(&weak) > rate(&strict), "syncs cost time: {weak} {strict}");
    assert_eq!(value["summary"]["promise_kept"], true);
}

#[test]
fn device_faults_never_lose_data_silently() {
    let mode = quick_or_ci("--durability -1 --strategy mem-first --flush immediate", "");
    let value = json(&format!("{SMALL} --jobs none {mode}"), 0);
    let faults = value["result"]["faults"].as_array().expect("faults");
    assert!(faults.len() >= 8, "{faults:?}");
    for row in faults {
        let count = |key: &str| row[key].as_u64().expect("a count");
        assert!(count("tried") > 0, "{row}");
        let sum = count("masked") + count("refused") + count("ambiguous") + count("silent");
        assert_eq!((count("tried"), count("silent")), (sum, 0), "{row}");
    }
    let without_faults = json(&format!("{SMALL} --no-faults --jobs none"), 0);
    assert_eq!(without_faults["result"]["faults"], Value::Array(Vec::new()));
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn device_faults_are_tried_in_every_chosen_mode() {
    let count_sync_faults = |images: u64, mode: &str| {
        let small = format!("simulate --points 1 --images {images} --jobs none");
        let value = json(&format!("{small} --flush immediate {mode}"), 0);
        let faults = value["result"]["faults"].as_array().expect("faults").clone();
        let is_sync =
            |row: &Value| row["fault"].as_str().is_some_and(|name| name.starts_with("sync"));
        let counts = faults.iter().filter(|row| is_sync(row)).map(|row| row["tried"].as_u64());
        counts.sum::<Option<u64>>().expect("counts")
    };
    let strict = count_sync_faults(16, "--durability 1 --strategy disk-first");
    let both = count_sync_faults(16, "--durability 1");
    assert!(strict > 0 && both > strict, "{strict} {both}");
    // Level -1 rarely syncs, and faults are injected into only some of the calls.
    let weak = count_sync_faults(16, "--durability -1 --strategy mem-first");
    assert!(weak > 0 && weak < strict, "{weak} {strict}");
    let more = count_sync_faults(64, "--durability -1 --strategy mem-first");
    assert!(more > weak, "{more} {weak}");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn operations_flushed_to_make_room_survive_even_if_the_next_one_fails() {
    // With this seed, disk call 42 fails while an operation waits for room in the queue. The two
    // operations that precede the waiting operation are durable.
    let mode = "--durability 1 --strategy disk-first --flush immediate";
    let value = json(&format!("simulate --seed 3dde --points 1 --jobs none {mode}"), 0);
    assert_eq!(value["findings"], Value::Array(Vec::new()));
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn jobs_leave_a_complete_target_or_none_after_any_power_cut() {
    let value = json(&format!("{SMALL} --durability 1 --no-faults"), 0);
    let jobs = value["result"]["jobs"].as_array().expect("jobs");
    let names: Vec<&str> = jobs.iter().map(|row| row["job"].as_str().expect("a name")).collect();
    for name in ["migrate-redb", "migrate-fastlog", "backup", "restore", "repair", "archive"] {
        assert!(names.contains(&name), "{names:?}");
    }
    for row in jobs {
        let count = |key: &str| row[key].as_u64().expect("a count");
        assert!(count("absent") > 0 && count("whole") > 0 && count("partial") == 0, "{row}");
        assert_eq!(count("images_distinct"), count("absent") + count("whole"), "{row}");
    }
    let one = json(&format!("{SMALL} --durability 1 --no-faults --jobs backup"), 0);
    assert_eq!(one["result"]["jobs"].as_array().map(Vec::len), Some(1));
    let none = json(&format!("{SMALL} --durability 1 --no-faults --jobs none"), 0);
    assert_eq!(none["result"]["jobs"], Value::Array(Vec::new()));
    let (code, _, stderr) = run("simulate --jobs inspect");
    assert!(code == 2 && stderr.contains("migrate-redb"), "{stderr}");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_cluster_loses_entries_that_no_majority_has() {
    let few = "--images 4 --points 60 --durability 1,-1 --strategy disk-first";
    let tries = ci_or_deep(few, "--images 16");
    let small = format!("simulate --steps 40 {tries} --flush immediate --no-faults --jobs none");
    let value = json(&format!("{small} --cluster"), 0);
    let modes = value["result"]["modes"].as_array().expect("modes");
    let sum = |durability: i64, strategy: &str, key: &str| -> u64 {
        let matching = modes.iter().filter(|mode| mode["durability"] == durability);
        let matching = matching.filter(|mode| mode["strategy"] == strategy);
        matching.map(|mode| mode["cluster"][key].as_u64().expect("a count")).sum()
    };
    assert!(modes.iter().all(|mode| mode["cluster"]["nodes"] == 3));
    assert!(sum(1, "disk-first", "cuts") > 1000);
    assert_eq!(sum(1, "disk-first", "cuts_with_loss"), 0);
    assert_eq!(sum(1, "disk-first", "double_votes"), 0);
    assert!(sum(-1, "disk-first", "cuts_with_loss") > 0);
    assert!(sum(-1, "disk-first", "double_votes") > 0);
    let (code, stdout, stderr) = run(&format!("{SMALL} --no-faults --jobs none --cluster 5"));
    assert_eq!(code, 0, "{stderr}");
    assert!(stdout.contains("5 nodes with the same log, one power cut"), "{stdout}");
    assert!(stdout.contains("FastLog, disk-first: when all nodes lose power"), "{stdout}");
    assert!(stdout.contains("Dkron's --raft-duration is a setting of another engine"), "{stdout}");
    let (code, _, stderr) = run("simulate --cluster /var/lib/dkron");
    assert!(code == 2 && stderr.contains("a PATH goes before --cluster"), "{stderr}");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn killed_processes_lose_nothing_that_is_promised_to_survive_a_kill() {
    let temp = tempfile::tempdir().expect("a directory");
    let dir = temp.path().join("log");
    let dir = dir.to_str().expect("UTF-8");
    let value = json(&format!("simulate --process 14 --dir {dir}"), 0);
    let process = &value["result"]["process"];
    assert_eq!((&process["rounds"], &process["violations"]), (&14.into(), &0.into()));
    assert!(process["acknowledged"].as_u64() > Some(20), "{process}");
    assert!(process["recovered"].as_u64() > Some(20), "{process}");
    let (code, stdout, _) = run(&format!("simulate --process 2 --dir {dir}"));
    assert_eq!((code, stdout.as_str()), (12, ""), "an existing directory is not changed");
    let (code, stdout, _) = run(&format!("simulate --process 2 --dir {dir}/new"));
    assert_eq!(code, 0);
    let first = stdout.lines().next().expect("a line");
    assert!(first.starts_with("ok") && first.contains("this does not test power cuts"), "{stdout}");
}

#[test]
fn a_child_that_fails_before_its_first_message_is_not_counted_as_killed() {
    // The file size limit makes the child fail. The test is repeated because the outcome could
    // depend on timing: the child's exit races with the parent process.
    let script = "ulimit -f 0; exec \"$0\" simulate --process 1 --dir log";
    for _ in 0..10 {
        let dir = tempfile::tempdir().expect("a directory");
        let mut shell = Command::new("sh");
        shell.args(["-c", script, raftlog_path()]).current_dir(dir.path());
        let (code, stdout, stderr) = result_of(&shell.output().expect("runs"));
        let message = "exited before it was killed: exit status: 14, error: cannot write";
        assert!(
            code == 1 && stdout.starts_with("FAILED") && stdout.contains(message),
            "{stdout}{stderr}"
        );
    }
}

/// A caller that arrives during a sync must find room in the queue. Otherwise it would wait
/// forever, because nothing flushes the queue in the meantime.
#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn callers_do_not_wait_forever_with_the_smallest_queues() {
    let (code, stdout, stderr) =
        run(&format!("{MINIMAL} --durability 1 --flush batch:1,1,batch:2,5 --details"));
    assert_eq!(code, 0, "{stdout}{stderr}");
    assert_eq!(stdout.lines().filter(|line| line.ends_with(" yes")).count(), 4, "{stdout}");
}

/// A small group can be in the same state twice, because later operations can restore an earlier
/// state. If a reader sees such a state, it may have seen the first occurrence. So the simulator
/// must not conclude that the reader also saw the later operations.
#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_state_that_occurs_twice_is_not_mistaken_for_its_later_occurrence() {
    let store = support::redb("redb-real", "real-nodedb-purged");
    let store = store.to_str().expect("UTF-8");
    let mode = "--durability 1 --strategy disk-first --flush immediate --points 4 --images 4";
    let value = json(&format!("simulate {store} {mode}"), 0);
    assert_eq!(value["findings"], Value::Array(Vec::new()));
    let is_sync = |row: &&Value| row["fault"].as_str().is_some_and(|name| name.starts_with("sync"));
    let faults = value["result"]["faults"].as_array().expect("faults");
    let sync_faults: Vec<&Value> = faults.iter().filter(is_sync).collect();
    assert!(!sync_faults.is_empty(), "{faults:?}");
    assert!(sync_faults.iter().all(|row| row["tried"].as_u64() > Some(5)), "{faults:?}");
}
