//! Tests the findings for faulty etcd data directories, and checks that following the printed
//! advice makes the directories sound again. `fixtures/README.md` describes each etcd member used
//! here under `etcd-troubles`.

use std::fs;
use std::path::{Path, PathBuf};

use serde_json::Value;

use crate::support::codes::{
    DAMAGE, SERVER_REFUSES, STATE_MACHINE_DIFFERS, TORN_TAIL, UNKNOWN_MEMBERS,
};
use crate::support::etcd::{BASIC, SNAP, TORN, contents, unpack, unpacked};
use crate::support::{copy_tree, fixtures, pairs, raftlog, result_of, run_json, text};

const TROUBLES: &str = "etcd-troubles";

/// Returns a member's data directory. Tests share it, so never write to it.
fn member(name: &str) -> PathBuf {
    unpacked(TROUBLES).join(name)
}

/// Copies a member, so that a test may change it. Returns the new directory.
fn copy(name: &str, to: PathBuf) -> PathBuf {
    copy_tree(&member(name), &to);
    to
}

/// The errors and warnings in a report.
fn problems(report: &Value) -> Vec<&Value> {
    let findings = report["findings"].as_array().expect("findings").iter();
    findings.filter(|one| one["severity"] != "info").collect()
}

/// Runs `verify`, which must report exactly one problem. Returns all fields of the problem as text.
fn expect_problem(path: &Path, exit_code: i32, code: &str, severity: &str) -> String {
    let (found_exit_code, report) = run_json(&["verify", text(path)]);
    let problems = problems(&report);
    assert_eq!((found_exit_code, problems.len()), (exit_code, 1), "{report:#}");
    assert_eq!(problems[0]["code"], code, "{report:#}");
    assert_eq!(problems[0]["severity"], severity, "{report:#}");
    problems[0].to_string()
}

/// Returns the id and suffrage (voter or not) of each member that `inspect` shows, sorted.
fn members(path: &Path) -> Vec<(String, String)> {
    let (_, report) = run_json(&["inspect", text(path)]);
    let servers = &report["result"]["groups"][0]["membership"]["servers"];
    let word = |one: &Value, name: &str| one[name].as_str().expect("text").to_owned();
    let servers = servers.as_array().unwrap_or_else(|| panic!("{report:#}")).iter();
    let mut members: Vec<_> = servers.map(|one| (word(one, "id"), word(one, "suffrage"))).collect();
    members.sort();
    members
}

/// Removes the files in a directory whose names end with `suffix`. An empty suffix matches all.
fn remove_files(dir: &Path, suffix: &str) {
    for (path, _) in contents(dir) {
        if text(&path).ends_with(suffix) {
            fs::remove_file(path).expect("removed");
        }
    }
}

#[test]
fn members_are_read_from_the_key_value_store_as_in_etcd() {
    // The log also adds member e482804ea17ca5d2, but etcd refused it when it applied the entry.
    let expected = pairs(&[("4d7f523160a5b3d", "nonvoter"), ("667880157b8812c8", "voter")]);
    assert_eq!(members(&member("refused-member")), expected);
    // The entry that added the learner is past the log's commit index, but the key-value store has
    // applied it, so it is committed.
    let expected = pairs(&[("12e66c91f7f458be", "nonvoter"), ("667880157b8812c8", "voter")]);
    assert_eq!(members(&member("learner")), expected);
    assert_eq!(members(&member("five-m1")).len(), 5);
}

#[test]
fn etcd_needs_no_snap_files_from_3_7_on() {
    let dir = tempfile::tempdir().expect("directory");
    let root = copy("learner", dir.path().join("new"));
    let before = members(&root);
    remove_files(&root.join("member/snap"), ".snap");
    let (code, report) = run_json(&["verify", text(&root)]);
    assert_eq!((code, problems(&report)), (0, vec![]), "{report:#}");
    assert!(report.to_string().contains("etcd needs this file only through 3.6"), "{report:#}");
    assert_eq!(members(&root), before);
}

#[test]
fn a_key_value_store_older_than_the_newest_marker_is_an_error() {
    let problem = expect_problem(&member("older-store"), 1, STATE_MACHINE_DIFFERS, "error");
    assert!(problem.contains("failed to recover v3 backend from snapshot"), "{problem}");
    let (code, report) = run_json(&["inspect", text(&member("older-store"))]);
    assert_eq!((code, problems(&report).len()), (1, 1), "`inspect` reports it too: {report:#}");
    // The whole directory with the snapshots and the key-value store is missing.
    let dir = tempfile::tempdir().expect("directory");
    let root = copy("older-store", dir.path().join("data"));
    fs::remove_dir_all(root.join("member/snap")).expect("removed");
    let problem = expect_problem(&root, 1, STATE_MACHINE_DIFFERS, "error");
    assert!(problem.contains("is missing"), "{problem}");
}

#[test]
fn the_snap_files_newer_than_the_key_value_store_have_to_be_moved_away() {
    let dir = tempfile::tempdir().expect("directory");
    let root = copy("older-than-snap", dir.path().join("data"));
    let problem = expect_problem(&root, 1, STATE_MACHINE_DIFFERS, "error");
    // The message lists three files. Without them, the member is sound.
    let (_, advice) = problem
        .split_once("applies these entries again. The .snap files to move are ")
        .expect("advice");
    let mut files = contents(&root.join("member/snap"));
    files.retain(|(path, _)| {
        let name = path.file_name().and_then(|name| name.to_str()).expect("a name");
        name.ends_with(".snap") && advice.contains(name)
    });
    assert_eq!(files.len(), 3, "{problem}");
    files.iter().for_each(|(path, _)| fs::remove_file(path).expect("moved"));
    let (code, report) = run_json(&["verify", text(&root)]);
    assert_eq!((code, problems(&report)), (0, vec![]), "{report:#}");
    assert_eq!(report["result"]["stores"][0]["entries"], 354);
    let (_, out, _) = result_of(&raftlog(["explain", STATE_MACHINE_DIFFERS]));
    let words: Vec<&str> = out.split_whitespace().collect();
    assert!(words.join(" ").contains("already compacted out of the log"), "{out}");
    assert!(out.contains(".snap"), "{out}");
}

#[test]
fn with_a_complete_log_but_no_key_value_store_the_snap_files_have_to_be_moved_away() {
    let dir = tempfile::tempdir().expect("directory");
    let root = copy("older-than-snap", dir.path().join("member"));
    let snap = root.join("member/snap");
    fs::remove_file(snap.join("db")).expect("removed");
    let problem = expect_problem(&root, 1, STATE_MACHINE_DIFFERS, "error");
    assert!(problem.contains("all entries from 1 on: move the .snap files out of"), "{problem}");
    let out = dir.path().join("out");
    let (code, shown, _) = result_of(&raftlog(["repair", text(&root), "--out", text(&out)]));
    assert_eq!(code, 1, "{shown}");
    assert!(shown.contains("all entries from 1 on: move the .snap files out of"), "{shown}");
    assert!(shown.contains("  the .snap files stay in") && !shown.contains("store db"), "{shown}");
    remove_files(&snap, "");
    let (code, report) = run_json(&["verify", text(&root)]);
    assert_eq!((code, problems(&report)), (0, vec![]), "{report:#}");
}

#[test]
fn a_damaged_key_value_store_is_moved_away_if_the_log_is_complete() {
    for (name, advice) in
        [(BASIC, "move this file out of"), (SNAP, "move db and the .snap files out of")]
    {
        let dir = tempfile::tempdir().expect("directory");
        unpack(name, dir.path());
        let root = dir.path().join(name);
        let snap = root.join("member/snap");
        let sound = fs::read(snap.join("db")).expect("the store");
        let mut wiped = sound.clone();
        wiped[..16_384].fill(0);
        for bytes in [&sound[..9_000], &wiped[..]] {
            fs::write(snap.join("db"), bytes).expect("written");
            let (code, out, err) = result_of(&raftlog(["verify", text(&root)]));
            assert!(code == 1 && out.contains(advice), "{name}: {out}{err}");
            assert!(!out.contains("is empty"), "{name}: {out}{err}");
        }
        remove_files(&snap, "");
        let (code, report) = run_json(&["verify", text(&root)]);
        assert_eq!((code, problems(&report)), (0, vec![]), "{report:#}");
    }
}

#[test]
fn a_key_value_store_of_another_cluster_is_reported_and_ignored() {
    let dir = tempfile::tempdir().expect("directory");
    let (one, two) = (copy("five-m1", dir.path().join("m1")), member("five-m2"));
    let replace_store = |from: &str| {
        fs::copy(member(from).join("member/snap/db"), one.join("member/snap/db")).expect("copied");
    };
    // Both stores come from other clusters, and both must be reported. The first has applied more
    // entries than this log contains, and the second has not.
    for from in ["learner", "older-than-snap"] {
        replace_store(from);
        let problem = expect_problem(&one, 1, UNKNOWN_MEMBERS, "error");
        assert!(problem.contains("belongs to another cluster"), "{problem}");
    }
    replace_store("learner");
    // `compare` ignores the applied index of the other cluster's store.
    let (_, out, err) = result_of(&raftlog(["compare", text(&one), text(&two)]));
    assert!(!out.contains("lacks 33") && out.contains("belongs to another cluster"), "{out}{err}");
    // A store from another member of the same cluster is accepted, because it lists the same
    // members.
    replace_store("five-m2");
    let (code, report) = run_json(&["verify", text(&one)]);
    assert_eq!((code, problems(&report)), (0, vec![]), "{report:#}");
}

#[test]
fn a_last_record_that_some_releases_refuse_is_reported_with_advice() {
    for (name, releases) in
        [("early-end", "etcd from 3.7 on"), ("past-the-end", "etcd 3.5.5 to 3.5.6")]
    {
        let (code, out, err) = result_of(&raftlog(["verify", text(&member(name))]));
        assert_eq!(code, 3, "{out}{err}");
        assert!(out.contains(SERVER_REFUSES) && out.contains(releases), "{out}");
        assert!(err.contains("next: raftlog repair "), "{err}");
    }
    // Every release removes the incomplete record of an ordinary interrupted write.
    let (_, out, _) = result_of(&raftlog(["verify", text(&unpacked(TORN))]));
    assert!(out.contains(TORN_TAIL) && !out.contains("raftlog repair"), "{out}");
}

#[test]
fn etcd_does_not_start_with_damage_that_a_snapshot_covers() {
    let problem = expect_problem(&member("damage-before-snapshot"), 1, DAMAGE, "error");
    assert!(problem.contains("from 3.4.8 on etcd reads every segment"), "{problem}");
}

#[test]
fn trailing_zeros_in_an_older_segment_lose_no_entries() {
    let zeros = member("zeros-behind");
    let problem = expect_problem(&zeros, 3, DAMAGE, "warning");
    assert!(problem.contains("an older segment; etcd ignores them"), "{problem}");
    let dir = tempfile::tempdir().expect("directory");
    let target = dir.path().join("copy");
    let words = ["migrate", "--to", "fastlog", text(&zeros), text(&target)];
    let (code, out, err) = result_of(&raftlog(words));
    assert!(code == 3 && out.contains("199 entries"), "{out}{err}");
    // If the next segment is missing, its entries are lost.
    let lost = copy("zeros-behind", dir.path().join("lost"));
    let second = lost.join("0000000000000001-000000000000005d.wal");
    fs::remove_file(second).expect("removed");
    let (code, report) = run_json(&["verify", text(&lost)]);
    assert_eq!(code, 1);
    assert!(report.to_string().contains("with entries 93 to 180"), "{report:#}");
}

#[test]
fn renamed_segments_are_reported_with_their_proper_names() {
    let dir = tempfile::tempdir().expect("directory");
    let renames: [fn(&str) -> String; 4] = [
        |name| name.replace(".wal", ".WAL"),
        |name| name.replace(".wal", " (1).wal"),
        |name| name.to_uppercase(),
        // Nothing of the original name is left, and the order is reversed.
        |name| format!("part{}", b'9' - name.as_bytes()[15]),
    ];
    for (at, rename) in renames.into_iter().enumerate() {
        let renamed = dir.path().join(at.to_string());
        fs::create_dir(&renamed).expect("directory");
        let mut lines = Vec::new();
        for (path, bytes) in contents(&member("zeros-behind")) {
            let name = path.file_name().expect("a name").to_str().expect("UTF-8").to_owned();
            let new = renamed.join(rename(&name));
            fs::write(&new, bytes).expect("copied");
            lines.push(format!("{} -> {name}", new.display()));
        }
        let (code, _, err) = result_of(&raftlog(["inspect", text(&renamed)]));
        assert_eq!(code, 10, "{err}");
        assert!(err.contains("renamed etcd WAL segments"), "{err}");
        assert!(lines.iter().all(|line| err.contains(line)), "{lines:?}: {err}");
    }
    // If there are two copies of a segment, only one may be given the proper name.
    let copies = dir.path().join("copies");
    fs::create_dir(&copies).expect("directory");
    let name = "0000000000000000-0000000000000000";
    let segment = fs::read(member("zeros-behind").join(format!("{name}.wal"))).expect("read");
    for number in 1..=2 {
        fs::write(copies.join(format!("{name} ({number}).wal")), &segment).expect("copied");
    }
    let (code, _, err) = result_of(&raftlog(["inspect", text(&copies)]));
    let arrows = err.matches(&format!("-> {name}.wal")).count();
    assert_eq!((code, arrows), (10, 1), "{err}");
    assert!(err.contains("rename only one of them"), "{err}");
    // Only one of the segments is renamed.
    let wal = copy("zeros-behind", dir.path().join("some"));
    let name = "0000000000000001-000000000000005d.wal";
    fs::rename(wal.join(name), wal.join(format!("{name}.1"))).expect("renamed");
    let (_, report) = run_json(&["verify", text(&wal)]);
    assert!(report.to_string().contains(&format!("if it is the segment {name}")), "{report:#}");
}

#[test]
fn a_learner_that_raft_rs_adds_is_shown_as_a_learner() {
    let dir = tempfile::tempdir().expect("directory");
    let packed = fs::File::open(fixtures().join("redb/raft-rs-learner.redb.gz")).expect("fixture");
    let path = dir.path().join("learner.redb");
    let mut file = fs::File::create(&path).expect("created");
    std::io::copy(&mut flate2::read::GzDecoder::new(packed), &mut file).expect("unpacked");
    let words = ["inspect", text(&path), "--entries", "--payload", "auto", "--index", "43"];
    let (code, out, err) = result_of(&raftlog(words));
    assert_eq!(code, 0, "{err}");
    assert!(out.contains(r#""change":"add-learner""#), "{out}");
}
