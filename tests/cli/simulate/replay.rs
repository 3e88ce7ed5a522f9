//! Tests that a simulation can be repeated from its seed, and that a single simulated crash can be
//! replayed and kept as files.
//!
//! A case such as `7f3a:21:0` identifies one crash. Its parts are the seed, the point of the run at
//! which the crash happens, and the image: one of the disk states that a power cut at this point
//! may leave.

use serde_json::Value;

use super::{MINIMAL, ONE_MODE, SMALL, inspect_and_verify, json, run, without_times};
use crate::support;
use crate::support::quick_or_ci;

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_seed_determines_the_result() {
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
        assert!(
            stdout.starts_with(&format!("ok  case {case}: "))
                && stdout.contains("what the disk kept"),
            "{stdout}"
        );
    }
}

#[test]
fn a_case_with_a_device_fault_can_be_replayed_and_kept_as_files() {
    let temp = tempfile::tempdir().expect("a directory");
    let mode = "--durability 1 --strategy disk-first --flush immediate --steps 16";
    for (case, flags, fault, verify_exit) in [
        ("7f3a+sync-eio@33:21:0", "", "sync fails, reads return what was written, call 33", 0),
        ("7f3a+write-enospc@34:25", "", "write fails in the middle (ENOSPC), call 34", 0),
        ("7f3a+read-eio@3:45", "", "read fails during recovery, read 3", 0),
        ("7f3a+damage@50:51:0", "--profile drop", "damage at rest", 1),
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
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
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
fn a_crash_during_recovery_can_be_replayed() {
    let (code, stdout, stderr) = run(
        "simulate --replay 7f3a:13:8/0:0 --durability 1 --strategy disk-first --flush immediate \
         --torn bytes --steps 20 --no-psow --without 2-19 --payload-max 0 --json",
    );
    let value: Value = serde_json::from_str(&stdout).expect("one object");
    assert_eq!(code, 0, "with --no-psow, findings are only warnings: {stderr}");
    let findings = value["findings"].as_array().expect("a list");
    let found = findings.iter().any(|finding| finding["code"] == "S13");
    assert!(found, "the finding about a crash during recovery: {stdout}");
}

#[test]
fn a_case_derived_from_a_store_can_be_replayed_without_the_store() {
    let store = support::redb("redb-twins", "twin-golib-bolt2-novote");
    let path = store.to_str().expect("UTF-8");
    let (code, stdout, stderr) = run(&format!("{MINIMAL} {ONE_MODE} {path} --json --quiet"));
    assert_eq!(code, 0, "{stderr}");
    let value: Value = serde_json::from_str(&stdout).expect("one object");
    let finding = &value["findings"][0];
    let command = finding["command"].as_str().expect("a command");
    assert!(command.contains(" --shape ") && !command.contains(path), "{command}");
    let replay = command.strip_prefix("raftlog ").expect("a raftlog command");
    let (code, stdout, stderr) = run(&format!("{replay} --json --quiet"));
    assert_eq!(code, 0, "{stderr}");
    let replayed: Value = serde_json::from_str(&stdout).expect("one object");
    assert_eq!(replayed["findings"][0]["message"], finding["message"], "{command}");
}

/// When `simulate` finds a failure, it searches for a smaller case that also fails. The message
/// must describe the smaller case.
#[test]
fn the_printed_command_fails_with_the_printed_message() {
    let (code, stdout, stderr) =
        run("simulate --engine raft-fastlog --steps 12 --images 6 --durability 1 --no-faults \
         --jobs none --json --quiet");
    assert_eq!(code, 1, "{stderr}");
    let value: Value = serde_json::from_str(&stdout).expect("one object");
    let findings = value["findings"].as_array().expect("a list");
    assert!(findings.len() > 1, "{stdout}");
    for finding in findings {
        let message = finding["message"].as_str().expect("a message");
        let (message, _) = message.split_once("; smallest case found").expect("a small case");
        let command = finding["command"].as_str().expect("a command");
        let (_, stdout, stderr) = run(&format!(
            "{} --json --quiet",
            command.strip_prefix("raftlog ").expect("a raftlog command")
        ));
        let value: Value = serde_json::from_str(&stdout).expect(&stderr);
        let mut findings = value["findings"].as_array().expect("a list").iter();
        assert!(findings.any(|found| found["message"] == message), "{message}: {stdout}");
    }
}

#[test]
fn verify_agrees_with_the_simulator_about_the_files_kept_after_a_crash() {
    let flags = "--durability -1 --strategy disk-first --flush immediate";
    let temp = tempfile::tempdir().expect("a directory");
    let mut torn = 0;
    let images = quick_or_ci(6, 20);
    for image in 0..images {
        let dir = temp.path().join(image.to_string());
        let dir = dir.to_str().expect("UTF-8");
        let value = json(&format!("simulate --replay 7f3a:84:{image} {flags} --keep {dir}"), 0);
        let verdict = value["result"]["replayed"]["verdict"].as_str().expect("a verdict");
        let (inspected, verified, codes) = inspect_and_verify(dir);
        let is_torn = verdict.starts_with("torn tail truncated");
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
        let (code, _, _) = run(&format!("simulate --replay 7f3a:84:{image} {flags} --keep {dir}"));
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

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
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
    // Only the first answer has speeds from the real disk.
    let simulated = |mut value: serde_json::Value| {
        value["result"]["answer"].take();
        without_times(value)
    };
    assert_eq!(simulated(again), simulated(value));
    let (code, stdout, stderr) = run(&format!("{SMALL} --disk measured --dir {dir}/nowhere"));
    assert_eq!((code, stdout.as_str()), (10, ""), "{stderr}");
    let (code, _, stderr) = run(&format!("{SMALL} --disk floppy"));
    assert!(code == 2 && stderr.contains("nvme, ssd, hdd, measured"), "{stderr}");
}

/// The pause before the second attempt is longer than the usual limit on an entry's age.
#[test]
fn a_flush_that_a_full_disk_refused_may_be_repeated() {
    let (code, stdout, _) = run("simulate --replay 7f3a+call-enospc@28:19:0 --durability 1 \
        --strategy mem-first --flush immediate --steps 16 --without 1,3,5,7-15 --payload-max 0 \
        --shape -:17.17.17.17.18.18.18.18.113.113.113.113.113.113.113.113:16384:6:766f7465");
    assert!(code == 0 && stdout.contains("every guarantee was kept"), "{stdout}");
}
