//! Tests stores written by d-engine, a Raft engine in Rust. Each store comes with a dump of what
//! d-engine itself reads from it.

use std::fs;

use crate::support::dumps::{dumped, inspected, unpacked};
use crate::support::{advice, raftlog, result_of, run_json, text};

/// The bundled stores, and the exit code of `verify` for each.
const STORES: [(&str, i32); 5] = [
    ("file-conflict", 0),
    ("file-empty", 0),
    ("file-plain", 0),
    // This store ends with a torn write.
    ("file-torn", 3),
    ("node-file", 0),
];

#[test]
fn every_store_and_its_copy_match_the_d_engine_dump() {
    let dir = tempfile::tempdir().expect("directory");
    for (name, exit_code) in STORES {
        let path = unpacked("d-engine", name, dir.path());
        let (state, entries) = dumped("d-engine", name);
        assert_eq!(inspected(&path), entries, "{name}");
        let (_, report) = run_json(&["inspect", text(&path), "--state"]);
        let hard = &report["result"]["groups"][0]["hard_state"];
        assert_eq!(hard["term"], state["hard_state"]["term"], "{name}");
        let (code, report) = run_json(&["verify", text(&path)]);
        assert_eq!(code, exit_code, "{name}: {report}");
        let target = dir.path().join(format!("{name}.fastlog"));
        let words = ["migrate", text(&path), text(&target), "--to", "fastlog"];
        let (code, out, err) = result_of(&raftlog(words));
        assert_eq!(code, exit_code, "{name}: {out}{err}");
        assert_eq!(inspected(&target), entries, "{name}: the copy");
    }
}

#[test]
fn a_term_without_a_vote_is_converted_to_redb() {
    let term = 3u64.to_le_bytes();
    let no_vote = [&term[..], &[0]].concat();
    let earlier_vote = [&term[..], &[1], &7u32.to_le_bytes(), &2u64.to_le_bytes(), &[1]].concat();
    for saved in [no_vote, earlier_vote] {
        let dir = tempfile::tempdir().expect("directory");
        let path = unpacked("d-engine", "file-plain", dir.path());
        fs::write(path.join("meta/hard_state.bin"), saved).expect("written");
        let target = dir.path().join("log.redb");
        let (code, report) =
            run_json(&["migrate", text(&path), text(&target), "--to", "redb", "--allow-loss"]);
        assert_eq!(code, 0, "{report}");
        let (_, report) = run_json(&["inspect", text(&target), "--state"]);
        assert_eq!(report["result"]["groups"][0]["hard_state"]["term"], 3, "{report}");
    }
}

#[test]
fn a_missing_hard_state_is_reported() {
    let dir = tempfile::tempdir().expect("directory");
    let path = unpacked("d-engine", "file-plain", dir.path());
    fs::remove_file(path.join("meta/hard_state.bin")).expect("removed");
    let (code, out, err) = result_of(&raftlog(["verify", text(&path)]));
    assert!(code == 3 && out.contains("clean shutdown"), "{code}: {out}{err}");
}

#[test]
fn a_snapshot_next_to_the_log_covers_the_earlier_entries() {
    let dir = tempfile::tempdir().expect("directory");
    let path = unpacked("d-engine", "node-file", dir.path());
    let (code, report) = run_json(&["verify", text(&path)]);
    let is_uncovered = crate::support::findings(&report).iter().any(|(code, _)| code == "R126");
    assert_eq!((code, is_uncovered), (0, false), "{report:#}");
    let (_, report) = run_json(&["inspect", text(&path)]);
    let snapshot = &report["result"]["groups"][0]["snapshot"];
    assert!(snapshot["index"] == 100 && snapshot["term"] == 2, "{report:#}");
    // A node may keep its snapshots elsewhere.
    fs::remove_dir_all(path.join("snapshots")).expect("removed");
    let (code, out, err) = result_of(&raftlog(["verify", "-v", text(&path)]));
    assert!(code == 0 && out.contains("R126"), "{out}{err}");
}

#[test]
fn commands_are_decoded_to_their_operation_and_key() {
    let dir = tempfile::tempdir().expect("directory");
    let path = unpacked("d-engine", "node-file", dir.path());
    let words = ["inspect", text(&path), "--entries", "--payload", "auto"];
    let (code, out, err) = result_of(&raftlog(words));
    assert_eq!(code, 0, "{err}");
    let shown = r#"d-engine {"command":"insert","key":"key-0099","value_bytes":8}"#;
    assert!(out.contains(shown), "{out}");
    assert!(!out.contains("base64:"), "{out}");
}

#[test]
fn the_error_for_a_file_inside_a_store_names_the_directory_to_use() {
    let dir = tempfile::tempdir().expect("directory");
    let path = unpacked("d-engine", "file-plain", dir.path());
    let (code, _, err) = result_of(&raftlog(["inspect", text(&path.join("logs/log.data"))]));
    assert!(code == 10 && err.contains(&format!("  {}\n", path.display())), "{code}: {err}");
}

#[test]
fn the_printed_command_removes_an_incomplete_entry() {
    let dir = tempfile::tempdir().expect("directory");
    let path = unpacked("d-engine", "file-torn", dir.path());
    let (code, _, err) = result_of(&raftlog(["verify", text(&path)]));
    assert_eq!((code, crate::support::paste_change(dir.path(), &err)), (3, 0));
    assert_eq!(result_of(&raftlog(["verify", text(&path)])).0, 0);
}

#[test]
fn a_compressed_log_is_not_mistaken_for_an_empty_directory() {
    let dir = tempfile::tempdir().expect("directory");
    let path = unpacked("d-engine", "node-file", dir.path());
    let log = path.join("storage/logs/log.data");
    fs::rename(&log, log.with_extension("data.gz")).expect("renamed");
    let (code, out, err) = result_of(&raftlog(["verify", text(&path)]));
    assert!(code == 1 && out.contains("the log is compressed"), "{code} {out}{err}");
    assert!(err.contains(" --in-place --remedy rearrange\n"), "{err}");
    fs::remove_file(log.with_extension("data.gz")).expect("removed");
    let (code, out, err) = result_of(&raftlog(["verify", text(&path)]));
    assert!(code == 1 && out.contains("other files, but no log"), "{code} {out}{err}");
}

#[test]
fn other_files_do_not_hide_a_snapshot() {
    let dir = tempfile::tempdir().expect("directory");
    let path = unpacked("d-engine", "node-file", dir.path());
    for number in 0..1_030 {
        fs::write(path.join(format!("snapshots/old-{number}")), "").expect("written");
    }
    let (_, report) = run_json(&["inspect", text(&path)]);
    assert_eq!(report["result"]["groups"][0]["snapshot"]["index"], 100, "{report:#}");
}

#[test]
fn truncation_is_advised_for_a_torn_tail_but_not_for_a_damaged_one() {
    let dir = tempfile::tempdir().expect("directory");
    let path = unpacked("d-engine", "file-plain", dir.path());
    let file = path.join("logs/log.data");
    let whole = fs::read(&file).expect("read");
    let mut flipped = whole.clone();
    // Corrupt the last entry's length, so that the entry seems to extend past the end of the file.
    flipped[2_392 + 6] ^= 1;
    for damaged in [flipped, [&whole[..], &[0xaa; 1_000]].concat()] {
        fs::write(&file, damaged).expect("written");
        assert_eq!(result_of(&raftlog(["verify", text(&path)])).0, 1);
        assert_eq!(advice::problems_and_remedies(&path), ["R115 save-and-stop"]);
        assert_eq!(advice::options(&path), ["save-and-stop"]);
    }
    fs::write(&file, &whole[..whole.len() - 1]).expect("written");
    let (code, _, err) = result_of(&raftlog(["verify", text(&path)]));
    assert!(code == 3 && err.contains("--remedy cut-tail"), "{err}");
}

/// After installing a snapshot, a follower has an empty log and has applied exactly the entries
/// that the snapshot covers.
#[test]
fn a_follower_that_has_just_installed_a_snapshot_has_lost_nothing() {
    let dir = tempfile::tempdir().expect("directory");
    let path = unpacked("d-engine", "node-file", dir.path());
    let verify = || result_of(&raftlog(["verify", text(&path)]));
    let assert_lost = || {
        let (code, out, _) = verify();
        assert!(code == 1 && out.contains("R118"), "{code} {out}");
    };
    fs::write(path.join("storage/logs/log.data"), "").expect("emptied");
    assert_lost();
    let applied = [100u64, 2].map(u64::to_be_bytes).concat();
    fs::write(path.join("state_machine/metadata.bin"), applied).expect("written");
    // The state machine's `wal.log` still shows that later entries were applied.
    assert_lost();
    fs::write(path.join("state_machine/wal.log"), "").expect("emptied");
    let (code, out, _) = verify();
    assert_eq!(code, 0, "{out}");
    fs::remove_file(path.join("snapshots/snapshot-100-2.tar.gz")).expect("removed");
    assert_lost();
}
