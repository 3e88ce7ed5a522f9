//! Tests `raftlog simulate` with the real binary: its output, its exit codes, and that the same
//! seed gives the same result.
//!
//! A mode combines a durability level, a strategy and a flush policy. A case is one simulated
//! crash, written `SEED:POINT:IMAGE`. The point is the moment of the power cut, and the image is
//! one of the disk states that the cut can leave behind.

use serde_json::Value;

use crate::support;
use crate::support::{ci_or_deep, quick_or_ci, raftlog, result_of};

/// A small simulation, so that the tests are quick.
const SMALL: &str = "simulate --steps 24 --images 4 --points 12";

fn run(arguments: &str) -> (i32, String, String) {
    result_of(&raftlog(arguments.split_whitespace()))
}

fn json(arguments: &str, expected_code: i32) -> Value {
    let (code, stdout, stderr) = run(&format!("{arguments} --json --quiet"));
    assert_eq!(code, expected_code, "{arguments}: {stderr}");
    serde_json::from_str(&stdout).expect("one object")
}

/// Flags that skip device faults and jobs such as `backup` at the `quick` test level.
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

#[test]
fn every_mode_is_tested_and_keeps_its_promise() {
    let (code, stdout, stderr) = run(&format!("{SMALL} --details {}", flags_for_test_level()));
    assert_eq!(code, 0, "{stdout}{stderr}");
    let first = stdout.lines().next().expect("a line");
    assert!(first.starts_with("profile strict-posix   seed 7f3a   4 groups   24 steps"), "{first}");
    assert!(stdout.contains("assumes: a sync that succeeds is on the disk"), "{stdout}");
    let rows: Vec<&str> = stdout.lines().filter(|line| line.ends_with(" yes")).collect();
    assert_eq!(rows.len(), 12, "{stdout}");
    assert_eq!(stdout.lines().filter(|line| line.contains(" | ")).count(), 12, "the chart");
}

#[test]
fn each_level_has_a_row_and_one_sentence_recommends_a_level() {
    let small = format!("{SMALL} --no-faults --jobs none");
    let store = tempfile::tempdir().expect("a directory");
    support::bolt::unpack("dkron-single", store.path());
    let log = store.path().join("dkron-single/raft/raft.db");
    // The busiest second of this store had 47 entries. Level 0 can lose slightly more than a
    // second, hence the 48 below.
    let (code, stdout, stderr) = run(&format!("{small} {}", log.display()));
    assert_eq!(code, 0, "{stdout}{stderr}");
    let lines: Vec<&str> = stdout.lines().collect();
    assert_eq!(lines.len(), 7, "{stdout}");
    assert!(lines[0].contains("every promise kept"), "{stdout}");
    let cells = |line: &str| {
        line.split("  ")
            .map(str::trim)
            .filter(|cell| !cell.is_empty())
            .map(str::to_owned)
            .collect::<Vec<_>>()
    };
    assert_eq!(cells(lines[2])[..4], ["1", "nothing", "nothing", "no"], "{stdout}");
    assert_eq!(cells(lines[3])[..4], ["0", "the last 1.0 s, up to 48 entries", "nothing", "no"]);
    assert_eq!(cells(lines[4])[..4], ["-1", "everything since the last sync", "nothing", "yes"]);
    assert!(lines[6].starts_with("Use level 1, disk-first"), "{stdout}");
    // With --strategy there is a row for each mode. What mem-first can lose is bounded by the
    // default queue length.
    let (_, stdout, _) = run(&format!("{small} --durability 1 --strategy mem-first,disk-first"));
    assert!(stdout.contains("up to 1,024 entries"), "{stdout}");
    let (code, stdout, _) = run("simulate --engine raft-fastlog --points 6 --images 4");
    assert!(code == 1 && stdout.contains("promises BROKEN: S01 "), "{stdout}");
    assert!(stdout.contains("the log may not load again"), "{stdout}");
}

#[test]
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
fn device_faults_are_tried_in_every_chosen_mode() {
    if support::skip_if_quick() {
        return;
    }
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
fn a_case_with_a_device_fault_can_be_replayed_and_kept_as_files() {
    let temp = tempfile::tempdir().expect("a directory");
    let mode = "--durability 1 --strategy disk-first --flush immediate --steps 16";
    for (case, flags, fault, verify_exit) in [
        ("7f3a+sync-eio@40:27:0", "", "sync fails, reads return what was written, call 40", 0),
        ("7f3a+write-enospc@41:33", "", "write fails in the middle (ENOSPC), call 41", 0),
        ("7f3a+read-eio@3:59", "", "read fails during recovery, read 3", 0),
        ("7f3a+damage@60:62:0", "--profile drop", "damage at rest", 1),
    ] {
        let dir = temp.path().join(case);
        let dir = dir.to_str().expect("UTF-8");
        let replay = format!("simulate --replay {case} {mode} {flags}");
        let value = without_times(json(&format!("{replay} --keep {dir}"), 0));
        assert_eq!(value, without_times(json(&replay, 0)));
        let replayed = &value["result"]["replayed"];
        assert_eq!((&replayed["case"], &replayed["fault"]), (&case.into(), &fault.into()));
        let fails = |call: &Value| call.as_str().is_some_and(|call| call.ends_with(" fails"));
        let calls = replayed["calls"].as_array().expect("calls");
        assert_eq!(calls.iter().any(fails), fault.contains(", call "), "{replayed}");
        let (code, stdout, _) = run(&replay);
        assert!(code == 0 && stdout.contains(&format!("fault:     {fault}\n")), "{stdout}");
        let (_, code, codes) = inspect_and_verify(dir);
        assert_eq!(code, verify_exit, "{case}: {codes:?}");
    }
}

#[test]
fn operations_flushed_to_make_room_survive_even_if_the_next_one_fails() {
    if support::skip_if_quick() {
        return;
    }
    // With this seed, disk call 42 fails while an operation waits for room in the queue. The two
    // operations that precede the waiting operation are durable.
    let mode = "--durability 1 --strategy disk-first --flush immediate";
    let value = json(&format!("simulate --seed 3dde --points 1 --jobs none {mode}"), 0);
    assert_eq!(value["findings"], Value::Array(Vec::new()));
}

#[test]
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
fn a_crash_during_a_job_can_be_replayed_and_kept_as_files() {
    let temp = tempfile::tempdir().expect("a directory");
    // At the last crash point all calls have finished, so the target is complete in every image.
    let value =
        json("simulate --jobs migrate-redb --no-faults --durability 1 --points 1 --images 1", 0);
    let last = value["result"]["jobs"][0]["points"].as_u64().expect("a count") - 1;
    let dir = temp.path().join("kept");
    let dir = dir.to_str().expect("UTF-8");
    let replay = format!("simulate --replay 7f3a:{last}:0 --jobs migrate-redb --keep {dir}");
    let value = json(&replay, 0);
    let replayed = &value["result"]["replayed"];
    assert_eq!(replayed["job"], "migrate-redb");
    assert!(replayed["verdict"].as_str().is_some_and(|text| text.ends_with("complete")), "{value}");
    let (code, stdout, stderr) = run(&format!("inspect {dir}/raft"));
    assert!(code == 0 && stdout.contains("redb"), "{stdout}{stderr}");
    let (code, stdout, _) = run("simulate --replay 7f3a:3:0 --jobs migrate-redb");
    assert!(code == 0 && stdout.contains("there is no /made/raft"), "{stdout}");
    let (code, _, _) = run("simulate --replay 7f3a:99999:0 --jobs backup");
    assert_eq!(code, 2);
}

#[test]
fn the_seed_determines_the_result() {
    if support::skip_if_quick() {
        return;
    }
    let small = "simulate --steps 24 --images 4 --points 4 \
                 --durability 1,-1 --flush immediate --jobs backup";
    let once = without_times(json(small, 0));
    assert_eq!(once, without_times(json(small, 0)));
    assert_ne!(once, without_times(json(&format!("{small} --seed 51"), 0)));
}

#[test]
fn a_replayed_case_always_gives_the_same_result() {
    let flags = "--durability 1 --strategy disk-first --flush immediate --steps 24";
    // In the last case, the power is cut again during recovery.
    for case in ["7f3a:20", "7f3a:21:0", "51:9:0/0:0"] {
        let replay = format!("simulate --replay {case} {flags}");
        let value = without_times(json(&replay, 0));
        assert_eq!(value, without_times(json(&replay, 0)));
        let replayed = &value["result"]["replayed"];
        assert_eq!(replayed["case"], case);
        assert!(replayed["recovered"].as_u64() >= replayed["promised"].as_u64(), "{replayed}");
        assert!(replayed["calls"].as_array().is_some_and(|calls| !calls.is_empty()));
        let (code, stdout, _) = run(&replay);
        assert_eq!(code, 0);
        assert!(stdout.contains("verdict:") && stdout.contains("what the disk did"), "{stdout}");
    }
}

#[test]
fn files_kept_after_a_crash_get_the_same_verdict_from_verify() {
    let flags = "--durability -1 --strategy disk-first --flush immediate";
    let temp = tempfile::tempdir().expect("a directory");
    let mut torn = 0;
    let images = quick_or_ci(6, 20);
    for image in 0..images {
        let dir = temp.path().join(image.to_string());
        let dir = dir.to_str().expect("UTF-8");
        let value = json(&format!("simulate --replay 7f3a:68:{image} {flags} --keep {dir}"), 0);
        let verdict = value["result"]["replayed"]["verdict"].as_str().expect("a verdict");
        let (inspected, verified, codes) = inspect_and_verify(dir);
        let is_torn = verdict.starts_with("torn tail cut");
        assert_eq!(value["result"]["replayed"]["first_bad"].is_object(), is_torn, "{verdict}");
        if is_torn {
            torn += 1;
            assert_eq!((inspected, verified), (3, 3), "{verdict}: {codes:?}");
            // R114 is a torn write, and R117 is a file that is not in use yet.
            let is_reported = codes.contains("R114") || codes.contains("R117");
            assert!(is_reported, "{verdict}: {codes:?}");
        } else {
            assert!(verified == 0 || verified == 3, "{verified}: {codes:?}");
            assert!(!codes.contains("R114"), "{verdict}: {codes:?}");
        }
        let is_reported_as_damage = codes.contains("R115") || codes.contains("R116");
        assert!(!is_reported_as_damage, "{verdict}: {codes:?}");
        let (code, _, _) = run(&format!("simulate --replay 7f3a:68:{image} {flags} --keep {dir}"));
        assert_eq!(code, 12, "an existing directory is not changed");
    }
    assert!(torn > 0, "no torn tail in {images} images");
    // Damage to synced data is not reported as a torn write.
    let dir = temp.path().join("0");
    let segment = dir.join("00000002.seg");
    let mut bytes = std::fs::read(&segment).expect("a segment that was full");
    bytes[8300] ^= 0x20;
    std::fs::write(&segment, bytes).expect("written");
    let (inspected, verified, codes) = inspect_and_verify(dir.to_str().expect("UTF-8"));
    assert!(codes.contains("R115"), "{codes:?}");
    assert_eq!((inspected, verified), (1, 1));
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

#[test]
fn a_report_is_a_self_contained_page_and_never_overwrites_a_file() {
    let temp = tempfile::tempdir().expect("a directory");
    let path = temp.path().join("crash.html");
    let small = format!("{SMALL} --no-faults --jobs none --report {}", path.display());
    let (code, _, stderr) = run(&small);
    assert_eq!(code, 0, "{stderr}");
    let page = std::fs::read_to_string(&path).expect("a page");
    assert!(page.starts_with("<!doctype html>") && page.ends_with("</html>\n"));
    assert!(
        page.contains("Use level 1, disk-first") && page.contains("every promise kept"),
        "{page}"
    );
    assert_eq!(page.matches("<rect").count(), 24, "two charts of twelve modes");
    assert!(page.contains("prefers-color-scheme: dark"));
    for reference in ["http:", "https:", "<script", "@import", "url("] {
        assert!(!page.contains(reference), "{reference}");
    }
    let (code, stdout, _) = run(&small);
    assert_eq!((code, stdout.as_str()), (12, ""), "refused before anything is tried");
    assert_eq!(std::fs::read_to_string(&path).expect("a page"), page);
    assert_eq!(std::fs::read_dir(temp.path()).expect("listed").count(), 1, "no partial file");
}

#[test]
fn an_invalid_case_is_a_usage_error() {
    let mode = "--durability 1 --strategy disk-first --flush immediate";
    for wrong in [
        format!("simulate --replay nothing {mode}"),
        format!("simulate --replay 7f3a:99999:0 {mode}"),
        format!("simulate --replay 7f3a+fire@3:1 {mode}"),
        format!("simulate --replay 7f3a+sync-eio@99999:1 {mode}"),
        format!("simulate --replay 7f3a+damage@999999:1 {mode}"),
        "simulate --replay 7f3a+sync-eio@3:1 --jobs backup".to_owned(),
        "simulate --replay 7f3a:1:0".to_owned(),
        "simulate --flush batch:8".to_owned(),
        "simulate --durability 2".to_owned(),
        "simulate --format jsonl".to_owned(),
    ] {
        let (code, stdout, stderr) = run(&wrong);
        assert_eq!((code, stdout.as_str()), (2, ""), "{wrong}: {stderr}");
    }
}

/// A hazard is a loss that is dangerous even though the mode allows it.
#[test]
fn hazards_are_reported_and_fail_only_with_strict() {
    let level_minus_1 =
        "simulate --durability -1 --steps 40 --images 4 --points 24 --no-faults --jobs none";
    let value = json(level_minus_1, 0);
    let hazards = value["summary"]["hazards"].as_u64().expect("a count");
    assert!(hazards > 0, "{}", value["summary"]);
    let finding = &value["findings"][0];
    assert_eq!((&finding["code"], &finding["severity"]), (&"S08".into(), &"warning".into()));
    json(&format!("{level_minus_1} --strict"), 1);
    // Each hazard can be replayed alone, with the same result.
    let command = finding["command"].as_str().expect("a command");
    let replay = command.strip_prefix("raftlog ").expect("a raftlog command");
    let found = &json(replay, 0)["findings"][0];
    assert_eq!((&found["code"], &found["case"]), (&"S08".into(), &finding["case"]), "{command}");
    json(&format!("{replay} --strict"), 1);
}

#[test]
fn profiles_are_reported_separately_and_every_check_is_explained() {
    let value = json(
        &format!("{SMALL} --durability 1 --profile kill,drop,xfs {}", flags_for_test_level()),
        0,
    );
    let modes = value["result"]["modes"].as_array().expect("modes");
    let profiles: Vec<&str> =
        modes.iter().map(|mode| mode["profile"].as_str().expect("a name")).collect();
    assert_eq!(profiles.len(), 12);
    assert!(["kill", "drop", "xfs"].iter().all(|name| profiles.contains(name)), "{profiles:?}");
    for number in 1..=18 {
        let (code, stdout, _) = run(&format!("explain S{number:02}"));
        assert_eq!(code, 0);
        assert!(stdout.contains("(simulate)") && stdout.contains("remedy"), "{stdout}");
    }
}

#[test]
fn a_real_store_shapes_the_workload_and_is_only_read() {
    let store = support::redb("redb-twins", "twin-golib-bolt2-novote");
    let path = store.to_str().expect("UTF-8");
    let before = std::fs::read(&store).expect("a fixture");
    let value = json(&format!("{SMALL} {path} --no-faults {}", ci_or_deep("--jobs none", "")), 0);
    assert_eq!(value["source"]["format"], "redb");
    let workload = &value["result"]["workload"];
    assert_eq!(workload["groups"], 1, "{workload}");
    let usual = json(&format!("{SMALL} --no-faults --jobs none"), 0);
    assert_ne!(workload["bytes"], usual["result"]["workload"]["bytes"]);
    assert_eq!(std::fs::read(&store).expect("a fixture"), before);
    let mode = "--durability 1 --strategy disk-first --flush immediate";
    let value = json(&format!("simulate {path} --replay 7f3a:12:0 {mode}"), 0);
    assert_eq!(value["result"]["replayed"]["case"], "7f3a:12:0");
    let (_, stdout, _) =
        run(&format!("{SMALL} {path} --no-faults --jobs none --durability 1 --details"));
    assert!(stdout.lines().next().is_some_and(|line| line.contains(path)), "{stdout}");
    let (code, stdout, _) = run("simulate /no/such/store");
    assert_eq!((code, stdout.as_str()), (10, ""));
}

#[test]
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
    assert!(stdout.contains("Dkron's --raft-duration is for another format"), "{stdout}");
    let (code, _, stderr) = run("simulate --cluster /var/lib/dkron");
    assert!(code == 2 && stderr.contains("a PATH goes before --cluster"), "{stderr}");
}

#[test]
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
    assert!(stdout.contains("this does not test power cuts"), "{stdout}");
}

#[test]
fn assumptions_are_reported_and_steps_can_be_left_out() {
    if support::skip_if_quick() {
        return;
    }
    let value = json(&format!("{SMALL} --no-faults --jobs none --no-psow"), 0);
    assert_eq!(value["result"]["assumptions"].as_array().map(Vec::len), Some(2));
    let all_steps = json(&format!("{SMALL} --no-faults --jobs none"), 0);
    assert_eq!(all_steps["result"]["assumptions"].as_array().map(Vec::len), Some(3));
    let fewer_steps =
        json(&format!("{SMALL} --no-faults --jobs none --without 5-20 --payload-max 10"), 0);
    let count = |value: &Value, key: &str| value["result"]["workload"][key].as_u64();
    assert!(count(&fewer_steps, "ops") < count(&all_steps, "ops"), "{fewer_steps}");
    assert!(count(&fewer_steps, "bytes") < count(&all_steps, "bytes"), "{fewer_steps}");
}

/// The codes of all findings with this durability level and severity.
fn codes_of(value: &Value, level: &str, severity: &str) -> Vec<String> {
    let findings = value["findings"].as_array().expect("findings").iter();
    let mode = format!("--durability {level} ");
    findings
        .filter(|finding| finding["severity"] == severity)
        .filter(|finding| finding["mode"].as_str().is_some_and(|text| text.starts_with(&mode)))
        .map(|finding| finding["code"].as_str().expect("a code").to_owned())
        .collect()
}

#[test]
fn raft_fastlog_breaks_its_promises_after_power_cuts() {
    let tries = ci_or_deep("--images 4", "");
    let value = json(&format!("simulate --engine raft-fastlog --profile ext4-ordered {tries}"), 1);
    let result = &value["result"];
    assert_eq!(
        (&result["engine"], &value["summary"]["promise_kept"]),
        (&"raft-fastlog".into(), &false.into())
    );
    let modes = result["modes"].as_array().expect("modes");
    let levels: Vec<i64> = modes.iter().filter_map(|mode| mode["durability"].as_i64()).collect();
    assert_eq!(levels, [1, 0, -1], "there is one mode for each level");
    assert_eq!(
        (result["workload"]["groups"].as_u64(), &result["faults"]),
        (Some(1), &Value::Array(Vec::new()))
    );
    let count = |at: usize, key: &str| modes[at][key].as_u64().expect("a count");
    let [level_1, level_0, level_minus_1] =
        [0, 1, 2].map(|at: usize| modes[at]["lost"]["max"].as_u64().expect("a count"));
    // raft-fastlog rewrites its file without a sync. This can lose previously synced data, so even
    // level 1 has losses. Lower levels lose more. Only the `deep` test level tries enough images to
    // hit level 0's worst loss, so the other test levels compare level 1 with level -1.
    let lower_level = ci_or_deep(level_minus_1, level_0);
    assert!(0 < level_1 && level_1 <= lower_level && level_0 <= level_minus_1, "{modes:#?}");
    for (at, mode) in modes.iter().enumerate() {
        assert!(count(at, "violations") <= count(at, "images_distinct"), "{mode:#}");
        for key in ["refused", "resurrected", "recovered_ok"] {
            assert!(count(at, key) > 0, "{key}: {mode:#}");
        }
    }
    assert_eq!(modes[1]["promise"]["vote"], "written");
    // The rewrite can also lose votes, at any level.
    assert!((0..3).all(|at| count(at, "lost_votes") > 0), "{modes:#?}");
    // These errors come from torn writes that stop the log from loading, deleted entries that
    // reappear, and the unsynced rewrite.
    for expected in ["S01", "S02", "S06", "S07", "S08"] {
        assert!(codes_of(&value, "1", "error").iter().any(|code| code == expected), "{expected}");
    }
    assert_eq!(codes_of(&value, "1", "warning"), Vec::<String>::new());
    assert_eq!(codes_of(&value, "0", "warning"), ["S08"], "a vote may be lost");
}

#[test]
fn after_a_kill_raft_fastlog_only_brings_deleted_entries_back() {
    let (levels, tries) =
        ci_or_deep((&["1"][..], "--durability 1 --points 60"), (&["1", "0", "-1"][..], ""));
    let value = json(&format!("simulate --engine raft-fastlog --profile kill {tries}"), 1);
    for level in levels {
        assert_eq!(codes_of(&value, level, "error"), ["S06", "S07"], "at {level}");
    }
    for mode in value["result"]["modes"].as_array().expect("modes") {
        assert_eq!((mode["refused"].as_u64(), mode["lost"]["max"].as_u64()), (Some(0), Some(0)));
        let count = |key: &str| mode[key].as_u64().expect("a count");
        assert_eq!(count("recovered_ok") + count("resurrected"), count("images_distinct"));
    }
}

#[test]
fn nodes_whose_log_does_not_load_count_as_a_loss() {
    if support::skip_if_quick() {
        return;
    }
    let (code, stdout, _) =
        run("simulate --engine raft-fastlog --points 10 --images 4 --cluster 3");
    assert_eq!(code, 1);
    assert!(stdout.contains("for Dkron's --raft-duration: when all nodes"), "{stdout}");
    assert!(stdout.contains("and a node may vote twice; level -1"), "{stdout}");
    assert!(stdout.contains("a node cannot start if its log fails to load"), "{stdout}");
}

#[test]
fn files_kept_from_raft_fastlog_cases_get_the_same_verdict_from_verify() {
    if support::skip_if_quick() {
        return;
    }
    let value = json("simulate --engine raft-fastlog --profile ext4-ordered --durability 0", 1);
    let temp = tempfile::tempdir().expect("a directory");
    let (mut torn, mut resurrected) = (0, 0);
    let findings = value["findings"].as_array().expect("findings");
    for (number, finding) in findings.iter().enumerate() {
        let Some(command) = finding["command"].as_str() else { continue };
        let replay = command.strip_prefix("raftlog ").expect("a raftlog command");
        let dir = temp.path().join(number.to_string());
        let dir = dir.to_str().expect("UTF-8");
        let exit = i32::from(finding["severity"] == "error");
        let first = without_times(json(&format!("{replay} --keep {dir}"), exit));
        assert_eq!(first, without_times(json(replay, exit)), "{replay}");
        let found = first["findings"].as_array().expect("findings");
        let code = finding["code"].as_str().expect("a code");
        assert!(found.iter().any(|found| found["code"] == code), "{replay}: {found:?}");
        let kept = format!("{dir}/raft.fastlog");
        let Ok(metadata) = std::fs::metadata(&kept) else { continue };
        if metadata.len() == 0 {
            continue;
        }
        let (_, exit, codes) = inspect_and_verify(&kept);
        match code {
            // The log does not load because its last write is torn.
            "S01" => {
                assert!(codes.contains("R114") || codes.contains("R115"), "{codes:?}");
                assert!(exit == 3 || exit == 1, "{exit}");
                torn += 1;
            }
            // Deleted entries reappear when raft-fastlog loads the log.
            "S06" | "S07" => {
                assert!(codes.contains("R104"), "{codes:?}");
                resurrected += 1;
            }
            _ => {}
        }
    }
    assert!(torn > 0 && resurrected == 2, "{torn} {resurrected}");
}

#[test]
fn modes_that_raft_fastlog_lacks_are_usage_errors() {
    for flags in ["--strategy mem-first", "--flush batch:8,20", "--process 2 --dir nowhere"] {
        let (code, stdout, stderr) = run(&format!("simulate --engine raft-fastlog {flags}"));
        assert_eq!((code, stdout.as_str()), (2, ""), "{flags}: {stderr}");
        assert!(stderr.contains("--engine raft-fastlog has no --"), "{stderr}");
        assert!(stderr.contains("hint: raftlog simulate --engine raft-fastlog"), "{stderr}");
    }
}

#[test]
fn measured_disk_latencies_reproduce_the_result_when_passed_as_numbers() {
    let temp = tempfile::tempdir().expect("a directory");
    let dir = temp.path().to_str().expect("UTF-8");
    let small = format!("{SMALL} --no-faults --jobs none");
    let value = json(&format!("{small} --disk measured --dir {dir}"), 0);
    let disk = &value["result"]["disk"];
    assert_eq!(disk["model"], "measured");
    let (write, sync) = (disk["write_us"].as_u64(), disk["sync_us"].as_u64());
    assert!(write > Some(0) && sync >= Some(1), "{disk}");
    assert_eq!(std::fs::read_dir(dir).expect("listed").count(), 0, "files were left behind");
    let times = format!("{},{}", write.expect("a time"), sync.expect("a time"));
    let again = json(&format!("{small} --disk {times}"), 0);
    assert_eq!(without_times(again), without_times(value));
    let (code, stdout, stderr) = run(&format!("{SMALL} --disk measured --dir {dir}/nowhere"));
    assert_eq!((code, stdout.as_str()), (10, ""), "{stderr}");
    let (code, _, stderr) = run(&format!("{SMALL} --disk floppy"));
    assert!(code == 2 && stderr.contains("nvme, ssd, hdd, measured"), "{stderr}");
}

/// Later operations can return a small group to an earlier state. If a reader sees that state, the
/// simulator must not conclude that the reader also saw the later operations.
#[test]
fn a_state_that_occurs_twice_is_not_mistaken_for_its_later_occurrence() {
    if support::skip_if_quick() {
        return;
    }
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

#[test]
fn verbose_adds_evidence_and_duration() {
    let store = support::fixtures().join("dkron/raft.redb");
    let flags = "--points 4 --images 4 --no-faults --jobs none --verbose";
    let (code, _, stderr) = run(&format!("simulate {} {flags}", support::text(&store)));
    assert!(code == 0 && stderr.contains("magic number of redb"), "{code}: {stderr}");
    assert!(stderr.lines().any(|line| line.starts_with("took ")), "{stderr}");
}
