//! Tests that the JSON output of each command matches the schema that `raftlog schema` prints.

use std::collections::BTreeSet;
use std::path::PathBuf;

use serde_json::Value;

use crate::support::schema::assert_fits;
use crate::support::{raftlog, redb, result_of};

fn schema(command: &str) -> Value {
    let (code, stdout, stderr) = result_of(&raftlog(["schema", command]));
    assert_eq!((code, stderr.as_str()), (0, ""), "{command}");
    serde_json::from_str(&stdout).expect("JSON")
}

/// Runs `arguments` with `--json`, and returns the output after validating it against `schema`.
fn run_json(schema: &Value, arguments: &str, expected_code: i32) -> Value {
    let (code, stdout, stderr) =
        result_of(&raftlog(arguments.split_whitespace().chain(["--json", "--quiet"])));
    assert_eq!(code, expected_code, "{arguments}: {stderr}");
    let value: Value = serde_json::from_str(&stdout).expect("one object");
    assert_fits(schema, &value);
    assert_eq!(value["exit_code"], code);
    let command = arguments.split_whitespace().next().expect("a command");
    assert_eq!(value["command"], command);
    assert_eq!(value["schema"], format!("raftlog.{command}/1"));
    let summary = &value["summary"];
    let counts = ["errors", "warnings", "infos"].iter().filter_map(|key| summary[key].as_u64());
    assert_eq!(summary["findings_total"].as_u64(), Some(counts.sum()));
    value
}

fn fixture(archive: &str, name: &str) -> String {
    redb(archive, name).to_str().expect("UTF-8").to_owned()
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn inspect_matches_its_schema() {
    let schema = schema("inspect");
    let stores = [
        ("redb-twins", "twin-dkron-single", 0),
        ("redb-groups", "groups-and-default", 0),
        ("redb-empty", "empty", 0),
        ("redb-unclean", "torn-commit", 3),
        ("redb-damaged", "dmg-leaf-value", 1),
        ("redb-logical", "conf-short", 1),
    ];
    for (archive, name, code) in stores {
        let store = fixture(archive, name);
        for selector in ["", "--state", "--stats"] {
            let value = run_json(&schema, &format!("inspect {store} {selector}"), code);
            let has_stats = value["result"].get("stats").is_some();
            assert_eq!(has_stats, selector == "--stats", "{name} {selector}");
        }
        for selector in [
            "--entries",
            "--entries --payload digest",
            "--entries --payload hex",
            "--entries --payload base64",
            "--entries --payload utf8",
            "--entries --payload auto",
            "--records",
        ] {
            let arguments = format!("inspect {store} {selector} --json");
            let (_, stdout, stderr) = result_of(&raftlog(arguments.split_whitespace()));
            let lines: Vec<Value> = stdout
                .lines()
                .map(|line| serde_json::from_str(line).expect("JSON"))
                .inspect(|line| assert_fits(&schema, line))
                .collect();
            let kinds: Vec<&str> =
                lines.iter().map(|line| line["type"].as_str().expect("type")).collect();
            assert_eq!(kinds.first(), Some(&"source"), "{arguments}: {stderr}");
            assert_eq!(kinds.last(), Some(&"summary"));
            assert_eq!(kinds.iter().filter(|kind| **kind == "summary").count(), 1);
            let items = kinds.iter().filter(|kind| matches!(**kind, "entry" | "record")).count();
            assert_eq!(lines[lines.len() - 1]["items"], items, "{arguments}");
        }
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn verify_matches_its_schema_and_sorts_findings_by_offset() {
    let schema = schema("verify");
    run_json(&schema, &format!("verify {}", fixture("redb-twins", "twin-v1")), 0);
    run_json(&schema, &format!("verify {}", fixture("redb-unclean", "torn-commit")), 3);
    run_json(&schema, &format!("verify --strict {}", fixture("redb-unclean", "torn-commit")), 1);
    run_json(&schema, &format!("verify {}", fixture("redb-basic", "format-v1")), 15);
    run_json(&schema, "verify /nowhere/a /nowhere/b", 10);
    let two_paths = format!(
        "verify {} {}",
        fixture("redb-twins", "twin-v1"),
        fixture("redb-logical", "bad-entry")
    );
    run_json(&schema, &two_paths, 1);
    let value = run_json(&schema, &format!("verify {}", fixture("redb-logical", "bad-entry")), 1);
    let offsets: Vec<u64> = value["findings"]
        .as_array()
        .expect("findings")
        .iter()
        .filter_map(|finding| finding["place"]["offset_bytes"].as_u64())
        .collect();
    assert!(offsets.len() > 1 && offsets.is_sorted(), "{offsets:?}");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn simulate_matches_its_schema() {
    let schema = schema("simulate");
    let small = "simulate --steps 24 --images 4 --points 4";
    run_json(&schema, small, 0);
    run_json(
        &schema,
        "simulate --steps 24 --images 4 --points 12 --durability -1 \
         --strict --jobs none --no-faults",
        1,
    );
    let mode = "--durability 0 --strategy mem-first --flush batch:8,20";
    run_json(&schema, &format!("simulate --replay 7f3a:12:0 {mode}"), 0);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn migrate_backup_restore_and_diff_match_their_schemas() {
    let dir = tempfile::tempdir().expect("directory");
    let at = |name: &str| -> PathBuf { dir.path().join(name) };
    let source = fixture("redb-twins", "twin-dkron-single");
    let migrate = schema("migrate");
    let log = at("log.fastlog");
    let log = log.display();
    let plan = run_json(&migrate, &format!("migrate {source} {log} --to fastlog --dry-run"), 0);
    assert!(plan["result"]["copied"].is_null() && plan["result"]["compared"].is_null());
    let done = run_json(&migrate, &format!("migrate {source} {log} --to fastlog"), 0);
    assert_eq!(done["result"]["compared"]["equal"], true);
    assert_eq!(done["result"]["compared"]["entries"], 613);
    run_json(&migrate, &format!("migrate {source} {log} --to fastlog"), 12);
    let decreasing_term = fixture("redb-logical", "term-down");
    let refused = at("refused");
    let refused = refused.display();
    let broken =
        run_json(&migrate, &format!("migrate {decreasing_term} {refused} --to fastlog"), 1);
    assert_eq!(broken["error"]["kind"], "damaged");
    assert!(broken["error"]["hint"].as_str().is_some_and(|hint| hint.ends_with("--accept R102")));
    assert!(broken["result"]["copied"].is_null());
    let codes: BTreeSet<&str> = broken["findings"]
        .as_array()
        .expect("findings")
        .iter()
        .filter_map(|finding| finding["code"].as_str())
        .collect();
    assert!(codes.contains("R102"), "{codes:?}");

    let archive = at("log.tar.gz");
    let archive = archive.display();
    let backup = schema("backup");
    let done = run_json(&backup, &format!("backup {log} {archive}"), 0);
    assert_eq!(done["result"]["groups"][0]["last_index"], 613);
    run_json(&backup, &format!("backup {log} {archive}"), 12);
    run_json(&schema("verify"), &format!("verify {archive}"), 0);
    let restore = schema("restore");
    let target = at("restored");
    let target = target.display();
    run_json(&restore, &format!("restore {archive} {target} --dry-run"), 0);
    run_json(&restore, &format!("restore {archive} {target}"), 0);
    run_json(&restore, &format!("restore {archive} {target}"), 12);

    let diff = schema("diff");
    let same = run_json(&diff, &format!("diff {source} {target}"), 0);
    assert_eq!(same["result"]["identical"], true);
    let node = fixture("redb-twins", "twin-dkron-3node-n1");
    let differ = run_json(&diff, &format!("diff {source} {node}"), 1);
    assert!(differ["result"]["first_difference"].is_object());
    assert!(differ["source"].is_null() && differ["error"].is_null());
    run_json(&diff, &format!("diff {source} /nowhere"), 10);
}

#[test]
fn formats_matches_its_schema_and_reports_read_and_write_support() {
    let (code, stdout, _) = result_of(&raftlog(["formats", "--json"]));
    assert_eq!(code, 0);
    let value: Value = serde_json::from_str(&stdout).expect("JSON");
    assert_fits(&schema("formats"), &value);
    let formats = value["result"]["formats"].as_array().expect("formats");
    let source = fixture("redb-twins", "twin-v1");
    for format in formats {
        let id = format["id"].as_str().expect("an id");
        // Use a new directory each time: two logs in one directory would be ambiguous.
        let dir = tempfile::tempdir().expect("directory");
        let target = dir.path().join(id);
        let target = target.to_str().expect("UTF-8");
        let words =
            ["migrate", &source, target, "--to", id, "--allow-loss", "appended-at,vote-candidate"];
        let (code, _, err) = result_of(&raftlog(words));
        assert_eq!(format["write"], code == 0, "{id}: {err}");
        if code == 0 {
            let (code, _, err) = result_of(&raftlog(["inspect", target]));
            assert_eq!(format["read"], code == 0, "{id}: {err}");
        }
    }
    let readable: Vec<&str> = formats
        .iter()
        .filter(|format| format["read"] == true)
        .filter_map(|format| format["id"].as_str())
        .collect();
    assert!(readable.contains(&"redb") && readable.contains(&"fastlog"), "{readable:?}");
}

#[test]
fn usage_errors_of_recover_and_bench_are_printed_as_json() {
    let store = fixture("redb-twins", "twin-dkron-single");
    for arguments in [format!("recover {store} {store}"), "bench --jobs --job none".to_owned()] {
        let command = arguments.split_whitespace().next().expect("a command");
        let value = run_json(&schema(command), &arguments, 2);
        assert_eq!(value["error"]["kind"], "usage", "{arguments}");
    }
}
