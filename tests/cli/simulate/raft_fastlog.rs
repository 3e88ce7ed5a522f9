//! Tests `simulate --engine raft-fastlog`, which must find the crashes after which raft-fastlog
//! breaks its promises.

use serde_json::Value;

use super::{inspect_and_verify, json, run, without_times};
use crate::support::ci_or_deep;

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
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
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
    // durability level 1 has losses. The worst loss of levels 1 and 0 comes from that rewrite, so
    // their order depends on the images that are drawn. Level -1 loses most.
    assert!(0 < level_1 && 0 < level_0 && level_1.max(level_0) <= level_minus_1, "{modes:#?}");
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
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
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
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn nodes_whose_log_does_not_load_count_as_a_loss() {
    let (code, stdout, _) =
        run("simulate --engine raft-fastlog --points 10 --images 4 --cluster 3");
    assert_eq!(code, 1);
    let stdout = super::unwrapped(&stdout);
    assert!(stdout.contains("for Dkron's --raft-duration: when all nodes"), "{stdout}");
    assert!(stdout.contains("and a node can vote twice; level -1"), "{stdout}");
    assert!(stdout.contains("a node cannot start if its log fails to load"), "{stdout}");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn verify_confirms_the_findings_in_the_files_that_a_replay_keeps() {
    let engine = "--engine raft-fastlog --profile ext4-ordered --durability 0";
    let value = json(&format!("simulate {engine} {}", ci_or_deep("--images 8", "")), 1);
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
