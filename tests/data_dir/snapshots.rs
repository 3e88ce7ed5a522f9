//! Tests logs that have snapshots. A snapshot contains the effects of all entries up to its last
//! index, so those entries may be missing from the log. raftlog reports missing entries after that
//! index, and snapshots that are damaged or contradict the log.

use std::fs;
use std::path::{Path, PathBuf};

use serde_json::Value;

use super::NO_SNAPSHOT_LOADS;
use crate::support::archives::unpack;
use crate::support::codes::{
    DAMAGED_SNAPSHOT, FALLING_TERM, GAP_AFTER_SNAPSHOT, HOLE, LEFTOVER, TERM_MISMATCH,
    UNKNOWN_MEMBERS, WRONG_HARD_STATE,
};
use crate::support::stores::{write_bolt_log, write_snapshot};
use crate::support::{etcd, findings, pairs, raftlog, result_of, run_json, text};

/// Writes a hashicorp/raft data directory. `entries` are (index, term) pairs, and `snapshot` is the
/// (term, index) of the snapshot's last entry.
fn data_dir(dir: &Path, entries: &[(u64, u64)], snapshot: Option<(u64, u64)>) -> PathBuf {
    let raft = dir.join("raft");
    fs::create_dir_all(raft.join("snapshots")).expect("directories");
    write_bolt_log(&raft.join("raft.db"), entries);
    if let Some(end) = snapshot {
        write_snapshot(&raft, end, &["n1"]);
    }
    dir.to_owned()
}

/// The (index, term) pairs for a run of entries in one term.
fn range(indexes: std::ops::RangeInclusive<u64>, term: u64) -> Vec<(u64, u64)> {
    indexes.map(|index| (index, term)).collect()
}

#[test]
fn a_hole_that_the_snapshot_covers_is_not_an_error() {
    let temp = tempfile::tempdir().expect("directory");
    let entries = [range(1..=12, 2), range(78..=84, 2)].concat();
    let dir = data_dir(&temp.path().join("data"), &entries, Some((2, 77)));
    let (code, report) = run_json(&["verify", text(&dir)]);
    assert_eq!((code, findings(&report)), (0, pairs(&[(HOLE, "info")])));
    let store = &report["result"]["stores"][0];
    assert_eq!((&store["sound"], &store["containers"]["snapshots"]), (&true.into(), &1.into()));
    // `--alone` ignores the snapshot. Without that flag, raftlog finds the snapshot from the log
    // file's path.
    let file = dir.join("raft/raft.db");
    let (code, report) = run_json(&["verify", text(&file), "--alone"]);
    assert_eq!(
        (code, findings(&report)),
        (1, pairs(&[(HOLE, "error"), (UNKNOWN_MEMBERS, "info")]))
    );
    let (code, _) = run_json(&["verify", text(&file)]);
    assert_eq!(code, 0);
    // FastLog cannot hold the hole. The target gets only the entries after the hole, because the
    // snapshot covers the earlier ones.
    let target = temp.path().join("target");
    let arguments = ["migrate", text(&dir), text(&target), "--to", "fastlog"];
    let (code, report) = run_json(&arguments);
    assert_eq!(code, 0, "{report}");
    let notes = report["result"]["plan"]["notes"].to_string();
    assert!(notes.contains("1 snapshot stays"), "{notes}");
    let (_, report) = run_json(&["inspect", text(&target)]);
    assert_eq!(report["result"]["groups"][0]["first_index"], 78);
    // Without the snapshot, the loss cannot be accepted.
    fs::remove_dir_all(dir.join("raft/snapshots/2-77-1795250426362")).expect("removed");
    let other = temp.path().join("other");
    let (code, report) =
        run_json(&["migrate", text(&dir), text(&other), "--to", "fastlog", "--allow-loss", "hole"]);
    assert_eq!(code, 12);
    let message = report["error"]["message"].as_str().expect("words");
    assert!(message.contains("indexes 13 to 77 are missing"), "{message}");
}

#[test]
fn verify_reports_an_error_if_hashicorp_raft_would_not_start() {
    // Each row: entries, snapshot, expected findings of `verify`.
    for (entries, snapshot, expected) in [
        (range(1..=9, 1), None, vec![(UNKNOWN_MEMBERS, "warning")]),
        (range(5..=9, 1), None, vec![(GAP_AFTER_SNAPSHOT, "error"), (UNKNOWN_MEMBERS, "warning")]),
        (range(11..=15, 2), Some((2, 10)), vec![]),
        (range(5..=15, 2), Some((2, 10)), vec![]),
        (range(12..=15, 2), Some((2, 10)), vec![(GAP_AFTER_SNAPSHOT, "error")]),
        (range(5..=8, 2), Some((2, 10)), vec![]),
        ([range(3..=5, 2), range(11..=15, 2)].concat(), Some((2, 10)), vec![(HOLE, "info")]),
        ([range(5..=11, 2), range(13..=15, 2)].concat(), Some((2, 10)), vec![(HOLE, "error")]),
        (range(5..=15, 2), Some((1, 10)), vec![(TERM_MISMATCH, "error")]),
        (
            range(11..=15, 2),
            Some((3, 10)),
            vec![(FALLING_TERM, "error"), (WRONG_HARD_STATE, "error")],
        ),
    ] {
        let temp = tempfile::tempdir().expect("directory");
        let dir = data_dir(&temp.path().join("data"), &entries, snapshot);
        let (_, report) = run_json(&["verify", text(&dir)]);
        let mut found = findings(&report);
        found.sort();
        assert_eq!(found, pairs(&expected), "{snapshot:?} {report}");
    }
}

#[test]
fn hashicorp_raft_directories_are_checked_with_their_snapshots() {
    let temp = tempfile::tempdir().expect("directory");
    unpack("filesnapshots", temp.path());
    let (code, report) = run_json(&["verify", text(&temp.path().join("snap/snap10_log11"))]);
    assert_eq!((code, findings(&report)), (0, vec![]), "{report}");
    assert_eq!(report["source"]["layout"]["product"], "hashicorp");
    let bad = temp.path().join("snap/badcrc_newest_older_ok");
    let (code, report) = run_json(&["verify", text(&bad)]);
    assert_eq!(code, 1);
    let found = &report["findings"][0];
    assert_eq!((&found["code"], &found["severity"]), (&DAMAGED_SNAPSHOT.into(), &"error".into()));
    let place = found["place"]["file"].as_str().expect("a place");
    assert!(place.ends_with("snapshots/2-10-1795234626863/state.bin"), "{place}");
    assert_eq!(findings(&report).len(), 1, "the older snapshot is sound: {report}");
    // An error in the source stops a migration until the operator accepts the error by its code.
    let target = temp.path().join("target");
    let arguments = ["migrate", text(&bad), text(&target), "--to", "fastlog"];
    let (code, report) = run_json(&arguments);
    assert_eq!((code, findings(&report)), (1, pairs(&[(DAMAGED_SNAPSHOT, "error")])));
    let (code, report) = run_json(&[&arguments[..], &["--accept", DAMAGED_SNAPSHOT]].concat());
    assert_eq!(code, 0, "{report}");
}

/// hashicorp/raft opens the directory that a snapshot's `meta.json` names. In a copied snapshot,
/// that is still the original directory.
#[test]
fn a_copy_of_a_snapshot_is_useless_without_the_original() {
    let temp = tempfile::tempdir().expect("directory");
    unpack("nomad-bolt", temp.path());
    let dir = temp.path().join("nomad-bolt");
    let original = dir.join("server/raft/snapshots/2-76-1795250426362");
    let copy = original.with_file_name("2-76-1795250426362 copy");
    fs::create_dir(&copy).expect("directory");
    for file in ["meta.json", "state.bin"] {
        fs::copy(original.join(file), copy.join(file)).expect("copied");
    }
    let (code, report) = run_json(&["verify", text(&dir)]);
    assert_eq!((code, findings(&report)), (3, pairs(&[(LEFTOVER, "warning")])), "{report}");
    assert!(report["findings"][0]["next"].to_string().contains("move the copy out of"));
    fs::remove_dir_all(&original).expect("removed");
    let (code, report) = run_json(&["verify", text(&dir)]);
    assert_eq!((code, findings(&report)), (1, pairs(&[(DAMAGED_SNAPSHOT, "error")])), "{report}");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_printed_command_puts_renamed_snapshots_back() {
    let temp = tempfile::tempdir().expect("directory");
    unpack("compacted-server", temp.path());
    let dir = temp.path().join("nomad");
    let id = "1-40-1797780491622";
    for hide in [
        "mv snapshots snapshots.old".to_owned(),
        "mv snapshots snapshots.old && mkdir snapshots".to_owned(),
        format!("mv snapshots/{id} snapshots/{id}.bak"),
        format!("gzip snapshots/{id}/state.bin"),
    ] {
        let run = |command: &str| {
            let ran = crate::support::paste(&dir.join("server/raft"), command);
            assert!(ran.status.success(), "{command}: {ran:?}");
        };
        run(&hide);
        let (code, report) = run_json(&["verify", text(&dir)]);
        let found = report["findings"].as_array().expect("findings");
        let put_back = found.iter().find_map(|one| {
            let step = &one["next"][0];
            let say = step["say"].as_str().unwrap_or_default();
            let is_wanted = say.starts_with("Rename ") || say.starts_with("Decompress ");
            step["command"].as_str().filter(|_| is_wanted)
        });
        assert_eq!(code, 1, "{hide}: {report}");
        run(put_back.unwrap_or_else(|| panic!("{hide}: {report}")));
        assert_eq!(run_json(&["verify", text(&dir)]).0, 0, "{hide}");
    }
}

/// A hashicorp/raft server does not start if all its snapshots are damaged, but etcd does.
#[test]
fn damaged_etcd_snapshots_do_not_get_the_advice_for_hashicorp_raft() {
    let temp = tempfile::tempdir().expect("directory");
    etcd::unpack(etcd::SNAP, temp.path());
    let dir = temp.path().join(etcd::SNAP);
    for file in fs::read_dir(dir.join("member/snap")).expect("directory") {
        let path = file.expect("file").path();
        if path.extension().is_some_and(|suffix| suffix == "snap") {
            fs::write(path, "noise").expect("damaged");
        }
    }
    let (code, report) = run_json(&["verify", text(&dir)]);
    assert_eq!(
        (code, findings(&report)),
        (1, pairs(&[(DAMAGED_SNAPSHOT, "error"); 3])),
        "{report}"
    );
    assert!(!report.to_string().contains(NO_SNAPSHOT_LOADS), "{report}");
}

/// OpenBao keeps all its data in the database `vault.db`, which raftlog treats as its snapshot. If
/// the log still has every entry, OpenBao can rebuild that database.
#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn damage_to_the_openbao_database_is_an_error() {
    let temp = tempfile::tempdir().expect("directory");
    unpack("openbao-raft", temp.path());
    let dir = temp.path().join("openbao-raft");
    let state = dir.join("vault.db");
    let intact = fs::read(&state).expect("state");
    let zeroed = |pages: std::ops::Range<usize>| {
        let mut bytes = intact.clone();
        bytes[pages.start * 4096..pages.end * 4096].fill(0);
        bytes
    };
    // No byte is zero.
    let random_bytes: Vec<u8> =
        (0..70_000u32).map(|at| (at.wrapping_mul(at) >> 7) as u8 | 1).collect();
    for (what, bytes) in [
        ("cut", intact[..100_000].to_vec()),
        ("cut before the buckets", intact[..40_000].to_vec()),
        ("one page of zeros", zeroed(27..28)),
        ("many pages of zeros", zeroed(5..35)),
        ("noise", random_bytes),
    ] {
        fs::write(&state, bytes).expect("damaged");
        let (code, report) = run_json(&["verify", text(&dir)]);
        assert_eq!(
            (code, findings(&report)),
            (1, pairs(&[(DAMAGED_SNAPSHOT, "error")])),
            "{what}: {report}"
        );
        assert_eq!(report["source"]["layout"]["product"], "openbao", "{what}");
        let steps = report["findings"][0]["next"].to_string();
        assert!(steps.contains("restore a backup"), "{what}: {steps}");
    }
    fs::write(&state, &intact).expect("restored");
    assert_eq!(run_json(&["verify", text(&dir)]).0, 0);
}

#[test]
fn inspect_shows_the_newest_snapshot_of_a_real_server() {
    let temp = tempfile::tempdir().expect("directory");
    for (fixture, snapshot) in [
        ("nomad-bolt", Some((76, 2, "2-76-1795250426362", 185_917))),
        ("openbao-raft", Some((64, 3, "vault.db", 16_801_792))),
        ("dkron-single", None),
    ] {
        unpack(fixture, temp.path());
        let dir = temp.path().join(fixture);
        let (code, report) = run_json(&["inspect", text(&dir)]);
        assert_eq!(code, 0, "{report}");
        let group = &report["result"]["groups"][0];
        match snapshot {
            Some((index, term, id, size)) => {
                assert_eq!(
                    (&group["snapshots"], &group["snapshot"]["index"]),
                    (&1.into(), &index.into())
                );
                let newest = &group["snapshot"];
                assert_eq!((&newest["term"], &newest["id"]), (&term.into(), &id.into()));
                assert_eq!(newest["size_bytes"], size);
            }
            None => {
                assert_eq!((&group["snapshots"], &group["snapshot"]), (&0.into(), &Value::Null));
                let (_, out, _) = result_of(&raftlog(["inspect", text(&dir)]));
                assert!(out.contains("none: the log is the only copy of the data"), "{out}");
            }
        }
        let (code, report) = run_json(&["verify", "--strict", text(&dir)]);
        assert_eq!((code, findings(&report)), (0, vec![]), "{fixture}: {report}");
    }
    // A damaged snapshot is an error. It is not treated like a missing one.
    let state = temp.path().join("nomad-bolt/server/raft/snapshots/2-76-1795250426362/state.bin");
    let mut bytes = fs::read(&state).expect("state");
    bytes[100_000] ^= 0x40;
    fs::write(&state, bytes).expect("state");
    let (code, report) = run_json(&["verify", text(&temp.path().join("nomad-bolt"))]);
    assert_eq!((code, findings(&report)), (1, pairs(&[(DAMAGED_SNAPSHOT, "error")])));
}

#[test]
fn a_backup_includes_the_snapshots_and_their_findings() {
    let temp = tempfile::tempdir().expect("directory");
    unpack("filesnapshots", temp.path());
    let bad = temp.path().join("snap/badcrc_newest_older_ok");
    let archive = temp.path().join("bad.tar.gz");
    let (_, report) = run_json(&["backup", text(&bad), text(&archive)]);
    assert!(archive.is_file(), "{report}");
    let (code, report) = run_json(&["verify", text(&archive)]);
    assert_eq!((code, findings(&report)), (1, pairs(&[(DAMAGED_SNAPSHOT, "error")])));
    let restored = temp.path().join("restored");
    let (code, report) = run_json(&["restore", text(&archive), text(&restored)]);
    assert_eq!(code, 3, "{report}");
    let older = "snapshots/2-5-1795234626827/state.bin";
    assert_eq!(
        fs::read(bad.join(older)).expect("state"),
        fs::read(restored.join(older)).expect("state")
    );
}

/// hashicorp/raft never removes unfinished snapshots, so there may be very many of them. Their
/// names may sort before that of the newest snapshot, which must still be found.
#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_newest_snapshot_is_found_among_very_many() {
    let temp = tempfile::tempdir().expect("directory");
    let dir = data_dir(&temp.path().join("data"), &range(9_001..=9_005, 2), Some((2, 9_000)));
    for index in 1..=1_030 {
        let unfinished = dir.join(format!("raft/snapshots/1-{index}-1.tmp"));
        fs::create_dir(unfinished).expect("directory");
        write_snapshot(&dir.join("raft"), (1, index), &["n1"]);
    }
    let (code, report) = run_json(&["verify", text(&dir)]);
    assert_eq!(code, 0, "{:?}", findings(&report));
    assert!(findings(&report).iter().all(|(code, _)| code == LEFTOVER), "{report}");
}

#[test]
fn an_unusual_meta_json_that_hashicorp_raft_accepts_is_not_ignored() {
    let temp = tempfile::tempdir().expect("directory");
    let dir = data_dir(&temp.path().join("data"), &range(11..=15, 2), None);
    write_snapshot(&dir.join("raft"), (2, 10), &["n1", "n2"]);
    let path = dir.join("raft/snapshots/2-10-1795250426362/meta.json");
    let written = fs::read_to_string(&path).expect("text");
    let with_suffrage =
        |code: &str| written.replace(r#"0,"ID":"n2""#, &format!(r#"{code},"ID":"n2""#));
    for (bytes, has_nonvoter) in [
        ([written.as_bytes(), b"x"].concat(), false),
        ([b"{\"Unknown\":\"\xff\",", &written.as_bytes()[1..]].concat(), false),
        (with_suffrage("4").into_bytes(), true),
        (with_suffrage("-1").into_bytes(), true),
    ] {
        fs::write(&path, bytes).expect("written");
        let (code, report) = run_json(&["verify", text(&dir)]);
        assert_eq!((code, findings(&report)), (0, vec![]), "{report}");
        let (_, shown, _) = result_of(&raftlog(["inspect", text(&dir)]));
        assert_eq!(shown.contains("n2:8300 nonvoter"), has_nonvoter, "{shown}");
    }
}

#[test]
fn verify_warns_about_a_peers_json_that_is_not_utf_8() {
    let temp = tempfile::tempdir().expect("directory");
    let dir = data_dir(&temp.path().join("data"), &range(11..=15, 2), Some((2, 10)));
    let peers = b"[{\"id\":\"n1\",\"address\":\"m\xfcnchen:8300\"}]";
    fs::write(dir.join("raft/peers.json"), peers).expect("written");
    let (code, report) = run_json(&["verify", text(&dir)]);
    assert_eq!((code, findings(&report)), (3, pairs(&[(UNKNOWN_MEMBERS, "warning")])), "{report}");
    let message = report["findings"][0]["message"].as_str().expect("words");
    assert!(message.contains("takes its membership"), "{message}");
    assert!(report["findings"][0]["detail"].to_string().contains("not UTF-8"), "{report}");
}

#[test]
fn diff_reports_that_snapshots_are_not_compared() {
    let temp = tempfile::tempdir().expect("directory");
    unpack("nomad-bolt", temp.path());
    let node = temp.path().join("nomad-bolt");
    let (code, out, err) = result_of(&raftlog(["diff", text(&node), text(&node)]));
    assert_eq!(code, 0, "{out}{err}");
    assert!(out.contains("not compared: snapshots stored outside the logs"), "{out}");
    assert_eq!(out.lines().count(), 2, "{out}");
}
