//! Tests for Dgraph logs. raftlog must read the same entries and state as Dgraph's own package, and
//! report lost entries and missing directories. Dgraph has two kinds of servers, Alpha and Zero. An
//! Alpha keeps its log in `w` and its data in `p`; a Zero keeps its log in `zw`.

use std::fs::{self, OpenOptions};
use std::os::unix::fs::{FileExt, symlink};
use std::path::Path;

use serde_json::{Value, json};

use crate::support::codes::{DAMAGE, DAMAGED_DATABASE, TORN_TAIL};
use crate::support::dumps::{dumped, inspected, unpacked};
use crate::support::{problem_codes, quick_or_ci, raftlog, result_of, run_json, text};

const STORES: [&str; 8] = [
    "conflict",
    "empty",
    "installed",
    "killed-torn",
    "plain",
    "rotated",
    "server-alpha",
    "snapshot",
];

#[test]
fn every_store_is_sound_and_matches_dgraphs_own_dump() {
    let dir = tempfile::tempdir().expect("directory");
    for name in STORES.into_iter().step_by(quick_or_ci(3, 1)) {
        let path = unpacked("dgraph", name, dir.path());
        let (state, entries) = dumped("dgraph", name);
        assert!(inspected(&path) == entries, "{name}: entries differ");
        let (code, report) = run_json(&["inspect", text(&path), "--state"]);
        assert_eq!(code, 0, "{name}: {report}");
        let group = &report["result"]["groups"][0];
        for (key, field) in [
            ("dgraph.raft_id", "raft_id"),
            ("dgraph.group_id", "group_id"),
            ("dgraph.checkpoint", "checkpoint"),
        ] {
            assert_eq!(group["stable"][key]["u64"], state[field], "{name}: {field}");
        }
        let hard = &group["hard_state"];
        for field in ["term", "commit"] {
            let found = hard[field].as_u64().unwrap_or_default();
            assert_eq!(found, state[field].as_u64().expect("a number"), "{name}: {field}");
        }
        let snapshot = &state["snapshot"];
        assert_eq!(group["snapshot"]["index"], snapshot["index"], "{name}: snapshot");
        let (code, report) = run_json(&["verify", text(&path)]);
        assert_eq!((code, problem_codes(&report)), (0, vec![]), "{name}: {report}");
    }
}

#[test]
fn a_copy_in_fastlog_has_the_same_contents() {
    let dir = tempfile::tempdir().expect("directory");
    for name in STORES.into_iter().step_by(quick_or_ci(3, 1)) {
        let path = unpacked("dgraph", name, dir.path());
        let target = dir.path().join(format!("{name}.fastlog"));
        let words = ["migrate", text(&path), text(&target), "--to", "fastlog"];
        let (code, out, err) = result_of(&raftlog(words));
        assert_eq!(code, 0, "{name}: {out}{err}");
        assert!(inspected(&target) == dumped("dgraph", name).1, "{name}: entries differ");
    }
}

/// Overwrites bytes in a file of a store.
fn overwrite(file: &Path, at: u64, bytes: &[u8]) {
    let file = OpenOptions::new().write(true).open(file).expect("opened");
    file.write_all_at(bytes, at).expect("written");
}

#[test]
fn lost_entries_are_reported_with_dgraphs_own_message() {
    let dir = tempfile::tempdir().expect("directory");
    let path = unpacked("dgraph", "rotated", dir.path());
    // Each entry has a slot of 32 bytes. Fill the slots of the last 92 entries with zeros, as if
    // these entries had never reached the disk.
    overwrite(&path.join("00002.wal"), 1_408 * 32, &[0; 92 * 32]);
    let (code, report) = run_json(&["verify", text(&path)]);
    assert_eq!(code, 1);
    let words = report.to_string();
    assert!(words.contains("state.commit 31491 is out of range [0, 31408]"), "{words}");
    // Now the whole file is missing.
    fs::remove_file(path.join("00002.wal")).expect("removed");
    let (code, report) = run_json(&["verify", text(&path)]);
    assert!(code == 1 && report.to_string().contains("out of range [0, 30000]"), "{report}");
}

#[test]
fn an_encrypted_log_shows_everything_except_contents() {
    let dir = tempfile::tempdir().expect("directory");
    let path = unpacked("dgraph", "encrypted", dir.path());
    let (_, mut entries) = dumped("dgraph", "plain");
    // Without the encryption key, raftlog can report the length of a payload (`entry[3]`), but not
    // its hash (`entry[4]`).
    for entry in entries.iter_mut().filter(|entry| entry[3] != 0) {
        entry[4] = Value::Null;
    }
    assert_eq!(json!(inspected(&path)), json!(entries));
    let (code, report) = run_json(&["verify", text(&path)]);
    assert_eq!((code, problem_codes(&report)), (0, vec![]), "{report}");
    let target = dir.path().join("target");
    let words = ["migrate", text(&path), text(&target), "--to", "fastlog"];
    let (code, _, err) = result_of(&raftlog(words));
    assert!(code != 0 && err.contains("payloads"), "{code}: {err}");
    let accepted = [&words[..], &["--allow-loss", "payloads"]].concat();
    let (code, _, err) = result_of(&raftlog(accepted));
    assert_eq!(code, 0, "{err}");
}

#[test]
fn the_product_and_node_of_a_data_directory_are_shown() {
    let dir = tempfile::tempdir().expect("directory");
    let path = unpacked("dgraph", "server-alpha", dir.path());
    let root = dir.path().join("server");
    fs::create_dir_all(root.join("p")).expect("directory");
    fs::rename(path, root.join("w")).expect("renamed");
    let (code, report) = run_json(&["inspect", text(&root)]);
    assert_eq!(code, 0, "{report}");
    let words = report.to_string();
    assert!(words.contains("dgraph-alpha"), "{words}");
    let (code, out, err) = result_of(&raftlog(["inspect", text(&root)]));
    assert!(code == 0 && out.contains("Dgraph Alpha"), "{out}{err}");
    let entry = ["inspect", text(&root), "--entries", "--payload", "auto", "--index", "388"];
    let (_, out, _) = result_of(&raftlog([&entry[..], &["--format", "jsonl"]].concat()));
    assert!(out.contains("\"decoder\":\"dgraph\"") && out.contains("decisions"), "{out}");
    // Put a Zero's log next to the Alpha's.
    unpacked("dgraph", "plain", dir.path());
    fs::rename(dir.path().join("plain"), root.join("zw")).expect("renamed");
    let (code, _, err) = result_of(&raftlog(["inspect", text(&root)]));
    assert!(code == 12 && err.contains("more than one Raft log"), "{code}: {err}");
    let (code, report) = run_json(&["verify", text(&root.join("w"))]);
    assert_eq!((code, problem_codes(&report)), (0, vec![]), "{report}");
}

#[test]
fn an_empty_alpha_log_next_to_data_is_reported_with_a_likely_cause() {
    let dir = tempfile::tempdir().expect("directory");
    let [log, data] = ["w", "p"].map(|name| dir.path().join(name));
    fs::create_dir(&log).expect("directory");
    fs::create_dir(&data).expect("directory");
    // A new Alpha has neither entries nor data, so no log is found (exit code 10).
    assert_eq!(result_of(&raftlog(["verify", text(&log)])).0, 10);
    // Dgraph keeps its data in Badger, whose manifest begins with this magic number.
    fs::write(data.join("MANIFEST"), b"Bdgr").expect("written");
    for path in [dir.path(), &log] {
        let (code, report) = run_json(&["verify", text(path)]);
        assert_eq!((code, problem_codes(&report)), (1, vec![DAMAGE]), "{report}");
        assert!(report.to_string().contains("mount the disk before Dgraph starts"), "{report}");
    }
}

#[test]
fn an_empty_zero_directory_next_to_alpha_data_is_not_a_lost_log() {
    let dir = tempfile::tempdir().expect("directory");
    let [log, data] = ["zw", "p"].map(|name| dir.path().join(name));
    fs::create_dir(&log).expect("directory");
    fs::create_dir(&data).expect("directory");
    fs::write(data.join("MANIFEST"), b"Bdgr").expect("written");
    let (code, report) = run_json(&["verify", text(&log)]);
    assert_eq!(code, 10, "{report}");
}

#[test]
fn a_missing_alpha_log_directory_is_reported_with_a_remedy() {
    let dir = tempfile::tempdir().expect("directory");
    let (root, log) = (dir.path().join("alpha"), dir.path().join("alpha/w"));
    fs::create_dir_all(root.join("p")).expect("directory");
    fs::write(root.join("p/MANIFEST"), b"Bdgr\0\0\0\x08").expect("written");
    let (code, report) = run_json(&["verify", text(&root)]);
    assert_eq!((code, problem_codes(&report)), (1, vec![DAMAGED_DATABASE]), "{report}");
    assert_eq!(report["findings"][0]["place"]["file"], text(&log), "{report}");
    for words in ["the log is missing", "unless --wal specifies another", "restore a backup"] {
        assert!(report.to_string().contains(words), "{words}: {report}");
    }
    // The data can still be backed up.
    let archive = dir.path().join("alpha.tar.gz");
    let (code, out, err) = result_of(&raftlog(["backup", text(&root), text(&archive)]));
    assert_eq!(code, 3, "{out}{err}");
    // Once the log is back, the directory is sound.
    fs::rename(unpacked("dgraph", "server-alpha", dir.path()), &log).expect("renamed");
    assert_eq!(run_json(&["verify", text(&root)]).0, 0);
}

#[test]
fn a_missing_alpha_log_is_reported_even_if_a_dgraph_zero_log_is_present() {
    let dir = tempfile::tempdir().expect("directory");
    let root = dir.path().join("dgraph");
    fs::create_dir_all(root.join("p")).expect("directory");
    fs::write(root.join("p/MANIFEST"), b"Bdgr\0\0\0\x08").expect("written");
    fs::rename(unpacked("dgraph", "empty", dir.path()), root.join("zw")).expect("renamed");
    let meta = OpenOptions::new().write(true).open(root.join("zw/wal.meta")).expect("a state");
    // A Dgraph Zero has group number 0, which is stored at offset 8.
    meta.write_all_at(&[0; 8], 8).expect("written");
    let (code, report) = run_json(&["verify", text(&root)]);
    assert_eq!((code, problem_codes(&report)), (3, vec![DAMAGED_DATABASE]), "{report}");
    let mut findings = report["findings"].as_array().expect("findings").iter();
    let lost = findings.find(|finding| finding["code"] == DAMAGED_DATABASE).expect("a finding");
    assert_eq!(lost["place"]["file"], text(&root.join("w")), "{report}");
}

#[test]
fn the_members_of_a_snapshot_are_shown_after_its_entries_were_removed() {
    let dir = tempfile::tempdir().expect("directory");
    let path = unpacked("dgraph", "installed", dir.path());
    let (_, report) = run_json(&["inspect", text(&path)]);
    let members = &report["result"]["groups"][0]["membership"]["servers"];
    assert!(members.as_array().is_some_and(|members| !members.is_empty()), "{report:#}");
}

/// An Alpha's `--wal` option sets the path of its log directory.
#[test]
fn the_log_directory_may_have_any_name() {
    let dir = tempfile::tempdir().expect("directory");
    let path = unpacked("dgraph", "server-alpha", dir.path());
    let (code, report) = run_json(&["inspect", text(&path)]);
    assert_eq!(
        (code, &report["source"]["layout"]["product"]),
        (0, &json!("dgraph-alpha")),
        "{report}"
    );
}

#[test]
fn an_interrupted_write_is_only_a_warning_when_the_log_is_migrated_as_a_named_group() {
    let dir = tempfile::tempdir().expect("directory");
    let path = unpacked("dgraph", "plain", dir.path());
    // Append a no-op of term 9 to the 48 entries, but leave the HardState at term 4. The log now
    // looks as if the server had been interrupted between writing the entry and the HardState.
    let (slot_bytes, end_of_contents) = (32, 1_051_194);
    let slot = [9, 49, end_of_contents, 0].map(u64::to_be_bytes).concat();
    let file = OpenOptions::new().write(true).open(path.join("00001.wal")).expect("opened");
    file.write_all_at(&slot, 48 * slot_bytes).expect("written");
    drop(file);
    let (group, target) = (format!("a={}", text(&path)), dir.path().join("target"));
    let (code, report) =
        run_json(&["migrate", "--to", "fastlog", "--group-of", &group, text(&target)]);
    assert_eq!((code, problem_codes(&report)), (3, vec![TORN_TAIL]), "{report}");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_linked_entry_file_is_listed_and_backed_up() {
    let dir = tempfile::tempdir().expect("directory");
    let path = unpacked("dgraph", "plain", dir.path());
    let (link, moved) = (path.join("00001.wal"), dir.path().join("moved"));
    fs::rename(&link, &moved).expect("moved");
    symlink(&moved, &link).expect("linked");
    symlink(&moved, path.join("unrelated")).expect("linked");
    let (_, report) = run_json(&["inspect", text(&path)]);
    let files = report["source"]["files"].as_array().expect("files");
    let files: Vec<&Value> = files.iter().map(|file| &file["path"]).collect();
    assert_eq!(json!(files), json!([path.join("wal.meta"), link]));
    fs::remove_file(path.join("unrelated")).expect("removed");
    assert_backup_has_entry_file(&path);
}

/// The archive must have the file's bytes under the name at which the server looks.
fn assert_backup_has_entry_file(log: &std::path::Path) {
    let archive = log.with_file_name("backup.tar.zst");
    let restored = log.with_file_name("restored");
    crate::support::succeed(&["backup", text(log), text(&archive)]);
    crate::support::succeed(&["restore", text(&archive), text(&restored)]);
    let file = restored.join("00001.wal");
    assert!(!file.is_symlink());
    assert!(fs::read(file).expect("restored") == fs::read(log.join("00001.wal")).expect("read"));
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_linked_entry_file_inside_the_source_is_backed_up_under_its_own_name() {
    let dir = tempfile::tempdir().expect("directory");
    let path = unpacked("dgraph", "plain", dir.path());
    fs::rename(path.join("00001.wal"), path.join("moved")).expect("moved");
    symlink("moved", path.join("00001.wal")).expect("linked");
    assert_backup_has_entry_file(&path);
}

#[test]
fn a_copy_leaves_out_an_incomplete_last_entry() {
    let dir = tempfile::tempdir().expect("directory");
    let (path, target) = (unpacked("dgraph", "empty", dir.path()), dir.path().join("copy"));
    // A slot has the term, the index, the offset of the contents, and the kind.
    overwrite(&path.join("00001.wal"), 0, &[1u64, 1, 1 << 30, 0].map(u64::to_be_bytes).concat());
    let (code, report) = run_json(&["verify", text(&path)]);
    assert_eq!((code, problem_codes(&report)), (3, vec![TORN_TAIL]), "{report}");
    let (code, report) = run_json(&["migrate", text(&path), text(&target), "--to", "fastlog"]);
    assert_eq!((code, problem_codes(&report)), (3, vec![TORN_TAIL]), "{report}");
    assert!(inspected(&target).is_empty());
}
