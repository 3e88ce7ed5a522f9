//! Tests the findings for an etcd key-value store that is missing, damaged, too old or from another
//! cluster. Following the printed advice must make the data directory sound again.

use std::fs;

use super::{
    copy_member, expect_problem, problems, remove_files, set_applied, shared_member_dir, verify,
};
use crate::support;
use crate::support::codes::{STATE_MACHINE_DIFFERS, UNKNOWN_MEMBERS};
use crate::support::etcd::{BASIC, INSTALLED, SNAP, contents, unpack};
use crate::support::{raftlog, result_of, run_json, text};

/// etcd 3.5 needs the key-value store that it received together with the snapshot, and does not
/// start without it.
#[test]
fn a_key_value_store_older_than_the_snapshot_is_an_error() {
    let temp = tempfile::tempdir().expect("directory");
    support::etcd::unpack(INSTALLED, temp.path());
    let data = temp.path().join(INSTALLED);
    assert_eq!(verify(&data).0, 0);
    let snap = data.join("member/snap");
    set_applied(&snap.join("db"), 26);
    let (code, codes, out) = verify(&data);
    assert_eq!((code, codes), (1, vec![STATE_MACHINE_DIFFERS.to_owned()]), "{out}");
    assert!(out.contains("etcd does not start with such a store"), "{out}");
    // There is no error if the received store is still there under its temporary name.
    let files = fs::read_dir(&snap).expect("listed").flatten();
    let names = files.map(|file| file.file_name().to_string_lossy().into_owned());
    let newest = names.filter(|name| name.ends_with(".snap")).max().expect("a snapshot");
    let index = newest.trim_end_matches(".snap").rsplit('-').next().expect("an index").to_owned();
    fs::write(snap.join(format!("{index}.snap.db")), b"as received").expect("written");
    let (_, codes, out) = verify(&data);
    assert!(!codes.contains(&STATE_MACHINE_DIFFERS.to_owned()), "{out}");
}

#[test]
fn a_key_value_store_older_than_the_newest_marker_is_an_error() {
    let problem =
        expect_problem(&shared_member_dir("older-store"), 1, STATE_MACHINE_DIFFERS, "error");
    assert!(problem.contains("failed to recover v3 backend from snapshot"), "{problem}");
    let (code, report) = run_json(&["inspect", text(&shared_member_dir("older-store"))]);
    assert_eq!((code, problems(&report).len()), (1, 1), "`inspect` reports it too: {report:#}");
    // The whole directory with the snapshots and the key-value store is missing.
    let dir = tempfile::tempdir().expect("directory");
    let root = copy_member("older-store", dir.path().join("data"));
    fs::remove_dir_all(root.join("member/snap")).expect("removed");
    let problem = expect_problem(&root, 1, STATE_MACHINE_DIFFERS, "error");
    assert!(problem.contains("is missing"), "{problem}");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_snap_files_newer_than_the_key_value_store_have_to_be_moved_away() {
    let dir = tempfile::tempdir().expect("directory");
    let root = copy_member("older-than-snap", dir.path().join("data"));
    let problem = expect_problem(&root, 1, STATE_MACHINE_DIFFERS, "error");
    // The step moves three files. Without them, the member starts.
    let files = || contents(&root.join("member/snap")).len();
    let before = files();
    let (_, _, printed) = result_of(&raftlog(["verify", text(&root)]));
    crate::support::paste_change(dir.path(), &printed);
    assert_eq!(before - files(), 3, "{problem}");
    // This older store was taken from another run, whose keys the log never wrote.
    let (_, report) = run_json(&["verify", text(&root)]);
    assert_eq!(report["result"]["stores"][0]["start"]["starts"], "yes");
    assert!(problems(&report).iter().all(|it| it["code"] == "R135"), "{report:#}");
    fs::remove_file(root.join("member/snap/db")).expect("moved");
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
    let root = copy_member("older-than-snap", dir.path().join("member"));
    let snap = root.join("member/snap");
    fs::remove_file(snap.join("db")).expect("removed");
    let problem = expect_problem(&root, 1, STATE_MACHINE_DIFFERS, "error");
    assert!(problem.contains("all entries from 1 on: move the .snap files out of"), "{problem}");
    let out = dir.path().join("out");
    let (code, shown, _) = result_of(&raftlog(["repair", text(&root), "--out", text(&out)]));
    assert_eq!(code, 1, "{shown}");
    assert!(shown.contains("all entries from 1 on: move the .snap files out of"), "{shown}");
    // The missing key-value store is not among the files that were left out.
    let left_out = shown.lines().filter_map(|line| line.strip_prefix("  left out "));
    let files: Vec<_> = left_out.filter_map(|rest| rest.trim().split(" stay in ").next()).collect();
    assert_eq!(files, ["the .snap files"], "{shown}");
    remove_files(&snap, "");
    let (code, report) = run_json(&["verify", text(&root)]);
    assert_eq!((code, problems(&report)), (0, vec![]), "{report:#}");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_damaged_key_value_store_has_to_be_moved_away_if_the_log_is_complete() {
    for (name, advice) in [(BASIC, "move db out of"), (SNAP, "move db and the .snap files out of")]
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
            assert!(code == 1 && format!("{out}{err}").contains(advice), "{name}: {out}{err}");
            assert_eq!(support::advice::options(&root), ["move-away"], "{name}");
        }
        remove_files(&snap, "");
        let (code, report) = run_json(&["verify", text(&root)]);
        assert_eq!((code, problems(&report)), (0, vec![]), "{report:#}");
    }
}

#[test]
fn a_key_value_store_of_another_cluster_is_reported_and_ignored() {
    let dir = tempfile::tempdir().expect("directory");
    let (one, two) = (copy_member("five-m1", dir.path().join("m1")), shared_member_dir("five-m2"));
    let replace_store = |from: &str| {
        fs::copy(shared_member_dir(from).join("member/snap/db"), one.join("member/snap/db"))
            .expect("copied");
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
    let (_, report) = run_json(&["compare", text(&one), text(&two)]);
    assert_eq!(support::problem_codes(&report), [UNKNOWN_MEMBERS], "{report:#}");
    for node in 0..2 {
        assert_eq!(report["result"]["nodes"][node]["lacks"], serde_json::json!([]), "{report:#}");
    }
    // A store from another member of the same cluster is accepted, because it lists the same
    // members.
    replace_store("five-m2");
    let (code, report) = run_json(&["verify", text(&one)]);
    assert_eq!((code, problems(&report)), (0, vec![]), "{report:#}");
}
