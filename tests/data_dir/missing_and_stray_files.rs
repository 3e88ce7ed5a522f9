//! Tests for data directories with missing files, leftover files or another server's files. They
//! check what each command reports, including how the server itself would handle those files.

use std::fs;
use std::ops::ControlFlow;
use std::os::unix::fs::PermissionsExt;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use serde_json::Value;

use raftlog::store::{OpenOptions, StoreError};
use raftlog::vfs::Fs;
use raftlog::vfs::os::{OsClock, OsFs};

use super::NO_SNAPSHOT_LOADS;
use crate::support::archives::unpack;
use crate::support::codes::{
    DAMAGED_DATABASE, DAMAGED_SNAPSHOT, GAP_AFTER_SNAPSHOT, LEFTOVER, MISSING_FILES, NO_SNAPSHOT,
    NO_TERM, OLDER_DATABASE_COMMIT, SERVER_REFUSES, UNKNOWN_MEMBERS,
};
use crate::support::stores::write_bolt_log;
use crate::support::{
    advice, copy_tree, dumps, etcd, findings, pairs, paste, paste_change, quick_or_ci, raftlog,
    raftlog_commands, result_of, run_json, text,
};

/// Unpacks a fixture into a temporary directory. Returns the directory, which must live as long as
/// the test, and the path of `inside` in it.
fn unpacked(fixture: &str, inside: &str) -> (tempfile::TempDir, PathBuf) {
    let temp = tempfile::tempdir().expect("directory");
    unpack(fixture, temp.path());
    let path = temp.path().join(inside);
    assert!(path.exists(), "{inside} is in {fixture}");
    (temp, path)
}

/// Runs `verify`. Returns the exit code, each finding's code and severity, and the text output.
fn verify(path: &Path) -> (i32, Vec<(String, String)>, String) {
    let (code, report) = run_json(&["verify", text(path)]);
    let (_, shown, err) = result_of(&raftlog(["verify", "-v", text(path)]));
    (code, findings(&report), format!("{shown}{err}"))
}

#[test]
fn a_log_without_its_first_entries_needs_the_snapshots_directory() {
    let (_temp, dir) = unpacked("compacted-server", "nomad");
    assert_eq!(verify(&dir).0, 0);
    fs::remove_dir_all(dir.join("server/raft/snapshots")).expect("removed");
    for path in [dir.clone(), dir.join("server/raft/raft.db")] {
        let (code, findings, _) = verify(&path);
        assert_eq!(
            (code, findings),
            (1, pairs(&[(GAP_AFTER_SNAPSHOT, "error"), (UNKNOWN_MEMBERS, "warning")]))
        );
    }
    // This is a copy of the log alone, so the absence of snapshots next to it proves nothing.
    let copy = dir.join("copy.db");
    fs::copy(dir.join("server/raft/raft.db"), &copy).expect("a copy");
    assert_eq!(verify(&copy).1, pairs(&[(NO_SNAPSHOT, "info"), (UNKNOWN_MEMBERS, "info")]));
}

#[test]
fn openraft_needs_its_record_of_purged_entries() {
    let (_temp, log) = unpacked("no-last-purged", "no-last-purged.redb");
    assert_eq!(verify(&log).0, 0, "the mark has another name, which still says what it is");
    crate::support::redb_builder::remove_record(&log, "raft_meta", "lost_purged");
    let (code, findings, shown) = verify(&log);
    assert_eq!((code, findings), (3, pairs(&[(GAP_AFTER_SNAPSHOT, "warning")])));
    assert!(shown.contains("no purge of earlier entries is recorded"), "{shown}");
}

#[test]
fn a_copied_directory_is_a_leftover_and_still_backed_up() {
    let (temp, dir) = unpacked("compacted-server", "nomad");
    copy_tree(&dir.join("server/raft"), &dir.join("server/raft.bak"));
    copy_tree(&dir.join("server/raft"), &dir.join("old/raft"));
    let (code, findings, shown) = verify(&dir);
    assert_eq!((code, findings), (3, pairs(&[(LEFTOVER, "warning"), (LEFTOVER, "warning")])));
    assert!(shown.contains("raft.bak/raft.db"), "{shown}");
    let archive = temp.path().join("all.tar.gz");
    let (code, report) = run_json(&["backup", text(&dir), text(&archive)]);
    assert!(matches!(code, 0 | 3), "{report:#}");
    let (code, report) = run_json(&["restore", text(&archive), text(&temp.path().join("new"))]);
    assert_eq!(code, 0, "{report:#}");
    assert!(temp.path().join("new/server/raft.bak/raft.db").is_file());
}

/// If the log was renamed and the server was then started, the server has created an empty log. The
/// renamed log is then newer than the one that the server uses.
#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_newer_log_next_to_the_active_log_is_an_error() {
    let (temp, dir) = unpacked("nomad-bolt", "nomad-bolt");
    unpack("small", temp.path());
    let (log, old) = (dir.join("server/raft/raft.db"), dir.join("server/raft/raft.db.old"));
    fs::copy(&log, &old).expect("a copy");
    let (code, findings, shown) = verify(&dir);
    assert_eq!((code, findings), (3, pairs(&[(LEFTOVER, "warning")])), "an equal copy: {shown}");
    fs::copy(temp.path().join("fresh.db"), &log).expect("an empty log");
    for path in [&dir, &log] {
        let (code, findings, shown) = verify(path);
        assert_eq!(
            (code, findings),
            (1, pairs(&[(LEFTOVER, "error"), (NO_TERM, "error")])),
            "{shown}"
        );
        let ends = format!("It ends with entry 76 of term 2, but {} is empty", text(&log));
        assert!(shown.contains(&ends), "{shown}");
        let command =
            format!("raftlog repair {} --in-place --remedy rearrange --allow-loss", text(path));
        assert!(shown.contains(&command), "{shown}");
        assert_eq!(advice::problems_and_remedies(path), ["R117 rearrange", "R113 find-log"]);
    }
    assert_eq!(paste_change(temp.path(), &verify(&dir).2), 0);
    assert!(verify(&dir).2.contains("76 entries") && !old.exists());
}

#[test]
fn a_shorter_log_may_be_in_use_on_purpose() {
    let temp = tempfile::tempdir().expect("directory");
    let raft = temp.path().join("data/raft");
    fs::create_dir_all(raft.join("snapshots")).expect("directories");
    let entries: Vec<(u64, u64)> = (1..=20).map(|index| (index, 2)).collect();
    write_bolt_log(&raft.join("raft.db"), &entries[..12]);
    write_bolt_log(&raft.join("raft.db.old"), &entries);
    let (code, _, shown) = verify(&temp.path().join("data"));
    assert_eq!(code, 3, "{shown}");
    let choice =
        "If the whole cluster was deliberately rolled back to the older log, start the server";
    assert!(shown.contains(choice) && shown.contains("Otherwise the server created"), "{shown}");
    let command = shown.split('`').nth(1).expect("a command");
    let arguments: Vec<&str> = command.split(' ').skip(1).collect();
    let (code, out, _) = result_of(&raftlog(arguments));
    assert!(
        code == 1 && out.contains("first difference at index 13: presence"),
        "{command}: {out}"
    );
}

#[test]
fn a_signal_interrupts_the_check_for_a_newer_log() {
    let (_temp, dir) = unpacked("nomad-bolt", "nomad-bolt");
    let log = dir.join("server/raft/raft.db");
    fs::copy(&log, log.with_extension("db.old")).expect("a copy");
    let vfs: Arc<dyn Fs> = Arc::new(OsFs);
    let mut stop = |_| ControlFlow::Break(());
    let opened =
        raftlog::store::OpenStore::open(&vfs, &OsClock, &dir, &OpenOptions::default(), &mut stop);
    assert!(matches!(opened.map_err(StoreError::from), Err(StoreError::Stopped)));
}

#[test]
fn the_suggested_command_swaps_two_logs_without_overwriting_either() {
    let (temp, dir) = unpacked("nomad-bolt", "nomad-bolt");
    unpack("small", temp.path());
    let log = dir.join("server/raft/raft.db");
    let older = log.with_extension("db.older");
    fs::rename(&log, &older).expect("put aside");
    fs::copy(temp.path().join("fresh.db"), &log).expect("an empty log");
    let read = |path: &Path| fs::read(path).expect("a log");
    let before = [read(&log), read(&older)];
    let (code, _, shown) = verify(&dir);
    assert_eq!((code, paste_change(temp.path(), &shown)), (1, 0), "{shown}");
    assert!(read(&log) == before[1]);
    assert_eq!(run_json(&["revert", text(&dir)]).0, 0);
    assert!([read(&log), read(&older)] == before);
}

#[test]
fn a_lost_log_is_an_error_even_if_a_copy_exists_elsewhere() {
    let (_temp, dir) = unpacked("nomad-bolt", "nomad-bolt");
    let log = dir.join("server/raft/raft.db");
    fs::create_dir_all(dir.join("backup/raft")).expect("directory");
    fs::rename(&log, dir.join("backup/raft/raft.db")).expect("moved");
    let (code, _, shown) = verify(&dir);
    assert!(code == 1 && shown.contains(text(&log)), "{shown}");
    // Now an empty file is at the log's path. Moving the log away would have left no file there, so
    // raftlog concludes that `raft.db.gz` is not the moved log, but a copy from an earlier time.
    fs::rename(dir.join("backup/raft/raft.db"), log.with_extension("db.gz")).expect("moved");
    fs::write(&log, "").expect("an empty file");
    let (code, _, shown) = verify(&dir);
    assert!(code == 1 && shown.contains("an earlier copy"), "{shown}");
    assert_eq!(advice::options(&dir), ["restore-or-continue"]);
}

#[test]
fn a_log_named_vault_db_is_read_as_a_log() {
    let (temp, dir) = unpacked("nomad-bolt", "nomad-bolt");
    let copy = temp.path().join("vault.db");
    fs::copy(dir.join("server/raft/raft.db"), &copy).expect("a copy");
    let (code, _, shown) = verify(&copy);
    assert!(code == 0 && shown.contains("76 entries"), "{shown}");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_log_in_a_format_that_its_server_does_not_open_is_an_error() {
    let temp = tempfile::tempdir().expect("directory");
    let convert_in_place = |dir: &Path, log: &Path, format: &str| {
        let new = temp.path().join("new");
        let (code, _, err) =
            result_of(&raftlog(["migrate", text(dir), text(&new), "--to", format]));
        assert!(matches!(code, 0 | 3), "{err}");
        fs::rename(log, dir.with_extension("kept")).expect("moved away");
        fs::rename(&new, log).expect("converted");
        let (code, findings, shown) = verify(dir);
        assert!(code == 1 && findings.contains(&pairs(&[(LEFTOVER, "error")])[0]), "{shown}");
        assert!(shown.contains(&format!("a {format} log, used by no server")), "{shown}");
        shown
    };
    for (fixture, log, format) in
        [("nomad-bolt", "server/raft/raft.db", "fastlog"), ("openbao-raft", "raft/raft.db", "redb")]
    {
        unpack(fixture, temp.path());
        let dir = temp.path().join(fixture);
        let log = dir.join(log);
        let shown = convert_in_place(&dir, &log, format);
        // The suggested command gives the server its log back.
        assert_eq!(paste_change(temp.path(), &shown), 0);
        assert_eq!(verify(&dir).0, 0);
    }
    etcd::unpack(etcd::BASIC, temp.path());
    let dir = temp.path().join(etcd::BASIC);
    let shown = convert_in_place(&dir, &dir.join("member/wal"), "fastlog");
    assert!(shown.contains("etcd needs the format etcd-wal here"), "{shown}");
}

/// Root can list every directory, so this test proves little when root runs it.
#[test]
fn an_unreadable_lost_and_found_does_not_stop_any_command() {
    let (temp, dir) = unpacked("compacted-server", "nomad");
    let lost = dir.join("lost+found");
    fs::create_dir(&lost).expect("directory");
    fs::set_permissions(&lost, fs::Permissions::from_mode(0o000)).expect("mode");
    let archive = temp.path().join("all.tar.gz");
    for command in [
        &["inspect", text(&dir)][..],
        &["verify", text(&dir)],
        &["backup", text(&dir), text(&archive)],
    ] {
        let (code, out, err) = result_of(&raftlog(command));
        assert_eq!(code, 0, "{command:?}: {out}{err}");
    }
    fs::set_permissions(&lost, fs::Permissions::from_mode(0o700)).expect("mode");
}

#[test]
fn files_of_a_finished_nomad_migration_are_not_leftovers() {
    let (_temp, dir) = unpacked("nomad-wal", "nomad-wal");
    fs::write(dir.join("server/raft/raft.db.migrated.20261220-101010"), "old").expect("written");
    let (code, findings, shown) = verify(&dir);
    assert_eq!((code, findings), (0, pairs(&[(LEFTOVER, "info")])), "{shown}");
    assert!(shown.contains("Nomad's own migration"), "{shown}");
    // Servers open an empty raft.db instead of the new log next to it.
    fs::write(dir.join("server/raft/raft.db"), "").expect("written");
    let (code, _, shown) = verify(&dir);
    assert_eq!(code, 1, "{shown}");
    assert!(shown.contains("open it instead of the log in wal"), "{shown}");
}

#[test]
fn an_empty_log_file_is_reported() {
    let (_temp, dir) = unpacked("compacted-server", "nomad");
    let log = dir.join("server/raft/raft.db");
    fs::write(&log, "").expect("written");
    for path in [&dir, &log] {
        let (code, findings, shown) = verify(path);
        assert_eq!((code, findings), (1, pairs(&[(DAMAGED_DATABASE, "error")])));
        assert!(shown.contains("the file is empty; a power cut"), "{shown}");
        assert!(shown.contains("only entries after 40 are lost"), "{shown}");
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_missing_log_is_an_error_and_its_directory_is_still_backed_up() {
    for (fixture, inside, log, advice) in [
        (
            "compacted-server",
            "nomad",
            "server/raft/raft.db",
            "the snapshots next to it extend to index 40",
        ),
        ("nomad-wal", "nomad-wal", "server/raft/wal", "Delete nothing: `raftlog backup`"),
        ("dkron-single", "dkron-single", "raft/raft.db", "Delete nothing: `raftlog backup`"),
    ] {
        let (temp, dir) = unpacked(fixture, inside);
        // The server does not find its log under another name.
        let log = dir.join(log);
        let moved = log.with_file_name("moved");
        fs::rename(&log, &moved).expect("moved");
        let (code, findings, shown) = verify(&dir);
        assert_eq!((code, findings), (1, pairs(&[(LEFTOVER, "error")])), "{shown}");
        let back = format!("raftlog repair {} --in-place --remedy rearrange", text(&dir));
        assert!(shown.contains(&back), "{back}: {shown}");
        let new = temp.path().join("new");
        let (_, out, _) =
            result_of(&raftlog(["migrate", text(&dir), text(&new), "--to", "fastlog"]));
        assert!(out.contains("move it back") && out.contains("`raftlog verify`"), "{out}");
        assert_eq!(paste_change(temp.path(), &shown), 0);
        fs::rename(&log, temp.path().join("elsewhere")).expect("moved");
        let (code, findings, shown) = verify(&dir);
        assert_eq!((code, findings), (1, pairs(&[(DAMAGED_DATABASE, "error")])), "{shown}");
        // Only a snapshot shows that there is no other voter.
        let way_on = if shown.contains("next to it") { "is the sole voter" } else { "rejoin" };
        for words in ["the log is missing", advice, way_on] {
            assert!(shown.contains(words), "{words}: {shown}");
        }
        let archive = temp.path().join("all.tar.gz");
        assert_eq!(run_json(&["backup", text(&dir), text(&archive)]).0, 3);
    }
}

#[test]
fn snapshots_in_a_renamed_directory_are_found() {
    let (_temp, dir) = unpacked("compacted-server", "nomad");
    let snapshots = dir.join("server/raft/snapshots");
    let old = dir.join("server/raft/snapshots.old");
    fs::rename(&snapshots, &old).expect("renamed");
    let (code, _, shown) = verify(&dir);
    let back = crate::support::command_after(&shown, "so that the server finds it");
    assert!(code == 1 && paste(&dir, back).status.success() && snapshots.is_dir(), "{shown}");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_advice_for_a_compressed_log_is_to_unpack_it() {
    let (_temp, dir) = unpacked("dkron-single", "dkron-single");
    let (log, packed) = (dir.join("raft/raft.db"), dir.join("raft/raft.db.gz"));
    let mut gzip = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
    std::io::Write::write_all(&mut gzip, &fs::read(&log).expect("log")).expect("packed");
    fs::write(&packed, gzip.finish().expect("packed")).expect("written");
    fs::remove_file(&log).expect("removed");
    let (code, _, shown) = verify(&dir);
    assert!(code == 1 && shown.contains("the log is compressed"), "{shown}");
    assert_eq!(advice::options(&dir), ["rearrange"]);
    let (_, _, err) = result_of(&raftlog(["inspect", text(&dir)]));
    // `inspect` gives the same advice and no other, such as to restore a backup.
    let unpacks = format!("raftlog repair {} --in-place --remedy rearrange", text(&dir));
    assert_eq!(raftlog_commands(&err), [unpacks], "{err}");
    assert_eq!(err.lines().count(), 5, "{err}");
    assert_eq!((paste_change(&dir, &shown), run_json(&["revert", text(&dir)]).0), (0, 0));
    // Now give the compressed file the log's own name.
    fs::rename(&packed, &log).expect("renamed");
    let (code, _, shown) = verify(&dir);
    assert_eq!((code, paste_change(&dir, &shown)), (1, 0), "{shown}");
    assert_eq!(verify(&dir).0, 0);
}

/// A disk may lose the beginning of a log, or another program may write its own file there.
#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_log_without_its_beginning_is_repaired_and_never_called_empty() {
    let (temp, dir) = unpacked("dkron-single", "dkron-single");
    let (log, new) = (dir.join("raft/raft.db"), temp.path().join("new"));
    let mut bytes = fs::read(&log).expect("log");
    bytes[..100_000].fill(0xa5);
    fs::write(&log, &bytes).expect("written");
    let (code, _, shown) = verify(&dir);
    let repair = format!("raftlog repair {} --out", text(&dir));
    assert!(code == 1 && shown.contains(&repair), "{shown}");
    let (code, report) = run_json(&["repair", text(&dir), "--out", text(&new)]);
    let entries = report["result"]["entries"].as_u64();
    assert!(code == 4 && entries.is_some_and(|count| count > 400), "{report}");
    for (bytes, words) in [(vec![0; 8_192], "zeros"), (b"apiVersion: v1\n".to_vec(), "text")] {
        fs::write(&log, bytes).expect("written");
        let (code, _, shown) = verify(&dir);
        let is_named = shown.contains(&format!("the file is not a Raft log: {words}"));
        assert!(code == 1 && is_named, "{shown}");
        assert_eq!(advice::problems_and_remedies(&dir), ["R119 rejoin"]);
    }
}

/// Moves a folder into a new folder with the same name. Returns its new path.
fn move_one_level_down(folder: &Path) -> PathBuf {
    let away = folder.with_extension("away");
    fs::rename(folder, &away).expect("renamed");
    fs::create_dir(folder).expect("created");
    let inner = folder.join(folder.file_name().expect("a name"));
    fs::rename(&away, &inner).expect("renamed");
    inner
}

/// After the printed commands, the server must find its log and its snapshots.
#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_printed_commands_fix_a_log_that_is_one_level_too_deep() {
    for (fixture, inside, folder) in [
        ("compacted-server", "nomad", "server/raft"),
        ("nomad-wal", "nomad-wal", "server/raft/wal"),
    ] {
        let (_temp, dir) = unpacked(fixture, inside);
        let folder = dir.join(folder);
        let inner = move_one_level_down(&folder);
        if inside == "nomad" {
            // These files stayed where they were.
            for name in ["peers.info", "version"] {
                fs::rename(inner.join(name), folder.join(name)).expect("moved");
            }
        }
        let (code, _, shown) = verify(&dir);
        let command = crate::support::command_after(&shown, "move it back");
        let done = paste(&dir, command);
        assert!(code == 1 && matches!(done.status.code(), Some(0 | 3)), "{done:?}");
        let (_, findings, shown) = verify(&dir);
        assert!(findings.iter().all(|(_, severity)| severity != "error"), "{command}: {shown}");
    }
}

/// In `data/raft/raft`, the log is one level too deep if `data` is the data directory, but in the
/// right place if `data/raft` is. Only the path that the operator gives shows which of the two is
/// meant.
#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_folder_that_holds_only_a_folder_of_the_same_name_is_reported() {
    for (fixture, folder) in [("dkron-single", "raft"), ("nomad-bolt", "server")] {
        let (_temp, dir) = unpacked(fixture, fixture);
        let folder = dir.join(folder);
        let inner = move_one_level_down(&folder);
        let (code, findings, shown) = verify(&dir);
        assert_eq!((code, findings), (3, pairs(&[(LEFTOVER, "warning")])), "{shown}");
        assert_eq!(verify(&folder).0, 0, "this may be the data directory");
        assert_eq!(paste_change(&dir, &shown), 0);
        assert!(verify(&dir).0 == 0 && !inner.exists());
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_log_in_a_renamed_directory_is_not_found_by_its_server() {
    let (_temp, dir) = unpacked("dkron-single", "dkron-single");
    let (raft, old) = (dir.join("raft"), dir.join("raft.old"));
    fs::rename(&raft, &old).expect("renamed");
    let (code, findings, shown) = verify(&dir);
    assert_eq!((code, findings), (1, pairs(&[(LEFTOVER, "error")])), "{shown}");
    assert_eq!(paste_change(&dir, &shown), 0);
    assert!(raft.join("snapshots").is_dir() && !old.exists(), "the snapshots go back too");
    assert_eq!(run_json(&["revert", text(&dir)]).0, 0);
    // The log in the renamed directory is sound.
    assert_eq!(verify(&old).0, 0);
    // The log may be on a disk that is not mounted. Then raftlog must not advise moving another log
    // there.
    std::os::unix::fs::symlink("/not/mounted", &raft).expect("linked");
    let (code, _, shown) = verify(&dir);
    assert!(code == 1 && shown.contains("not mounted"), "{shown}");
    assert_eq!(advice::options(&dir), ["rejoin"]);
    // Now an empty file is at the log's path. Moving the log away would have left no file there, so
    // raftlog concludes that the log in `raft.old` is not the moved log, but a copy from an earlier
    // time.
    fs::remove_file(&raft).expect("removed");
    copy_tree(&old, &raft);
    fs::write(raft.join("raft.db"), "").expect("emptied");
    let (code, _, shown) = verify(&dir);
    assert_eq!(code, 1, "{shown}");
    assert_eq!(advice::options(&dir), ["rejoin"]);
    assert!(shown.contains("do not start a node of a cluster with it"), "{shown}");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_vault_database_is_mentioned_if_the_log_is_lost() {
    let (temp, dir) = unpacked("openbao-raft", "openbao-raft");
    let log = dir.join("raft/raft.db");
    fs::write(&log, "").expect("written");
    let (_, _, err) = result_of(&raftlog(["inspect", text(&log)]));
    let backup = format!("raftlog backup {} openbao-raft.tar.gz", text(&dir));
    assert!(err.contains("up to entry 64") && err.contains(&backup), "{err}");
    for problem in ["the file is empty", "the log is missing"] {
        let (code, findings, shown) = verify(&dir);
        assert_eq!((code, findings), (1, pairs(&[(DAMAGED_DATABASE, "error")])));
        assert!(shown.contains(problem), "{shown}");
        assert!(shown.contains("vault.db next to it contains the state up to entry 64"), "{shown}");
        assert!(shown.contains("Delete nothing"), "{shown}");
        let (_, _, err) = result_of(&raftlog(["inspect", text(&dir)]));
        assert!(err.contains(&backup), "{err}");
        // Remove the log for the second iteration. In that iteration the removal fails, because the
        // file is already gone, so the result is ignored.
        drop(fs::remove_file(&log));
    }
    let archive = temp.path().join("all.tar.gz");
    let (code, shown, err) = result_of(&raftlog(["backup", text(&dir), text(&archive)]));
    assert!(code == 3 && shown.contains("the log is missing"), "{code} {shown}{err}");
    let new = temp.path().join("new");
    assert_eq!(run_json(&["restore", text(&archive), text(&new)]).0, 3);
    let state = |dir: &Path| fs::read(dir.join("vault.db")).expect("the state");
    assert!(state(&new) == state(&dir));
}

#[test]
fn a_conversion_in_the_data_directory_explains_how_to_switch_to_the_new_log() {
    let (_temp, dir) = unpacked("nomad-bolt", "nomad-bolt");
    let [log, wal] = ["raft.db", "wal"].map(|name| dir.join("server/raft").join(name));
    let (code, out, err) =
        result_of(&raftlog(["migrate", text(&dir), text(&wal), "--to", "raft-wal"]));
    assert!(code == 0 && err.contains("`raft_logstore`"), "{out}{err}");
    let step = crate::support::raftlog_commands(&err)[0];
    let moves_after = |change: &str| {
        let raft = dir.join("server/raft");
        let line = format!("cd '{}'; {change}; {step}", raft.display());
        let (code, out, err) = crate::support::run_as_printed(&line);
        assert_eq!(code == 0, !log.exists(), "{line}: {out}{err}");
        code == 0
    };
    assert!(!moves_after("cp raft.db ../../../before; printf x >> raft.db"));
    assert!(!moves_after("cp ../../../before raft.db; mv wal ../../../gone"));
    assert!(moves_after("mv ../../../gone wal"));
    let (code, report) = run_json(&["verify", text(&dir)]);
    assert_eq!((code, &report["source"]["format"]), (0, &"raft-wal".into()), "{report:#}");
}

#[test]
fn a_newer_log_in_the_format_before_is_offered_before_a_backup() {
    let temp = tempfile::tempdir().expect("directory");
    let (dir, short) = (temp.path().join("data"), temp.path().join("short.db"));
    fs::create_dir_all(dir.join("raft/snapshots")).expect("directories");
    let entries: Vec<(u64, u64)> = (1..=20).map(|index| (index, 2)).collect();
    write_bolt_log(&short, &entries[..12]);
    let wal = dir.join("raft/wal");
    assert_eq!(run_json(&["migrate", text(&short), text(&wal), "--to", "raft-wal"]).0, 0);
    write_bolt_log(&dir.join("raft/raft.db.old"), &entries);
    let (code, _, shown) = verify(&dir);
    let order = [
        "loses what has since been written",
        "give the newer log its original name",
        "raftlog backup",
    ];
    assert!(code == 3 && order.map(|it| shown.find(it).expect(&shown)).is_sorted(), "{shown}");
}

#[test]
fn an_empty_log_directory_is_reported() {
    let (_temp, dir) = unpacked("nomad-wal", "nomad-wal");
    let wal = dir.join("server/raft/wal");
    fs::remove_dir_all(&wal).expect("removed");
    fs::create_dir(&wal).expect("directory");
    let (code, findings, shown) = verify(&dir);
    assert_eq!((code, findings), (1, pairs(&[(DAMAGED_DATABASE, "error")])));
    assert!(shown.contains("the directory is empty"), "{shown}");
}

/// The `raft` directory is often on a separate disk.
#[test]
fn the_advice_for_a_missing_nomad_raft_directory_is_to_mount_it() {
    let (_temp, dir) = unpacked("nomad-bolt", "nomad-bolt");
    let raft = dir.join("server/raft");
    fs::remove_dir_all(&raft).expect("removed");
    for is_mount_point in [false, true] {
        if is_mount_point {
            fs::create_dir(&raft).expect("directory");
        }
        let (code, findings, shown) = verify(&dir);
        assert_eq!((code, findings), (1, pairs(&[(DAMAGED_DATABASE, "error")])), "{shown}");
        assert!(shown.contains("mount it\n      Do not start the server"), "{shown}");
    }
}

#[test]
fn a_log_on_another_disk_is_read_and_backed_up_through_its_link() {
    let links =
        [("nomad-bolt", "server/raft"), ("nomad-wal", "server"), ("nomad-wal", "server/raft/wal")];
    for (fixture, linked) in links.into_iter().take(quick_or_ci(1, 3)) {
        let (temp, dir) = unpacked(fixture, fixture);
        // A second path to the same log does not count as a second log.
        std::os::unix::fs::symlink(dir.join("server/raft"), dir.join("raft")).expect("linked");
        assert_eq!(verify(&dir).0, 0, "{linked}");
        fs::remove_file(dir.join("raft")).expect("removed");
        let (link, disk) = (dir.join(linked), temp.path().join("disk"));
        fs::rename(&link, &disk).expect("moved");
        std::os::unix::fs::symlink(&disk, &link).expect("linked");
        let (code, findings, shown) = verify(&dir);
        assert_eq!((code, findings), (0, Vec::new()), "{linked}: {shown}");
        let archive = temp.path().join("all.tar.gz");
        let (code, report) = run_json(&["backup", text(&dir), text(&archive)]);
        assert_eq!(code, 0, "{linked}: {report:#}");
        let new = temp.path().join("new");
        assert_eq!(run_json(&["restore", text(&archive), text(&new)]).0, 0);
        assert_eq!(verify(&new).0, 0, "{linked}");
        assert!(new.join(linked).symlink_metadata().expect("there").is_dir(), "{linked}");
    }
}

/// If such a log were reported as missing, the operator would give up a sound node.
#[test]
fn the_linked_logs_of_tikv_d_engine_and_nacos_are_found() {
    let logs = [
        ("raft-engine", "tikv-store", "tikv-store/raft-engine"),
        ("d-engine", "node-file", "node-file/storage"),
        ("rocksdb", "jraft-full", "rocksdb-jraft-full/log"),
    ];
    for (folder, fixture, log) in logs {
        let temp = tempfile::tempdir().expect("directory");
        dumps::unpacked(folder, fixture, temp.path());
        let (link, disk) = (temp.path().join(log), tempfile::tempdir().expect("directory"));
        let dir = link.parent().expect("a data directory");
        let before = verify(dir);
        let moved = disk.path().join("moved");
        copy_tree(&link, &moved);
        fs::remove_dir_all(&link).expect("removed");
        std::os::unix::fs::symlink(&moved, &link).expect("linked");
        let after = verify(dir);
        assert_eq!((after.0, after.1), (before.0, before.1), "{log}: {}", after.2);
    }
}

#[test]
fn append_times_are_checked_against_the_releases_that_read_them() {
    for (fixture, dir, words) in [
        ("consul-new-times", "consul", "Consul through 1.22 cannot read"),
        ("vault-old-times", "vault", "Vault before 1.16 cannot read"),
    ] {
        let (_temp, dir) = unpacked(fixture, dir);
        let (_, findings, shown) = verify(&dir);
        assert!(findings.contains(&(SERVER_REFUSES.to_owned(), "warning".to_owned())), "{shown}");
        assert!(shown.contains(words), "{shown}");
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn peers_json_is_checked_with_the_rules_of_its_server() {
    let (_temp, consul) = unpacked("consul-peers-json", "consul2");
    let peers = consul.join("raft/peers.json");
    let (code, findings, shown) = verify(&consul);
    // The second warning reports that the id in the `node-id` file is not among the members.
    assert_eq!(
        (code, findings),
        (3, pairs(&[(UNKNOWN_MEMBERS, "warning"), (UNKNOWN_MEMBERS, "warning")]))
    );
    let warning = "deletes peers.json without reading it";
    assert!(shown.contains(warning), "{shown}");
    fs::write(consul.join("raft/peers.info"), "any").expect("written");
    let (_, _, shown) = verify(&consul);
    assert!(!shown.contains(warning), "{shown}");
    let (_other_temp, nomad) = unpacked("compacted-server", "nomad");
    let nomad_peers = nomad.join("server/raft/peers.json");
    for (dir, peers, content, words) in [
        (&consul, &peers, &b"[\"10.0.0.1:8300\"]"[..], "only with raft_protocol 2"),
        (&consul, &peers, b"\xef\xbb\xbf[]", "byte order mark"),
        (&nomad, &nomad_peers, b"\xff\xfe[\0]\0", "UTF-16"),
    ] {
        fs::write(peers, content).expect("written");
        let (code, findings, shown) = verify(dir);
        assert!(
            code == 1 && findings.contains(&(UNKNOWN_MEMBERS.into(), "error".into())),
            "{shown}"
        );
        assert!(shown.contains(words), "{shown}");
    }
}

#[test]
fn a_server_does_not_start_if_its_only_snapshot_is_broken() {
    let (_temp, dir) = unpacked("only-snapshot-bad", "badsnap");
    let (code, findings, shown) = verify(&dir);
    assert_eq!((code, findings), (1, pairs(&[(DAMAGED_SNAPSHOT, "error")])));
    for words in [
        NO_SNAPSHOT_LOADS,
        "contains every entry from index 1",
        "move the damaged snapshots out of",
    ] {
        assert!(shown.contains(words), "{words}: {shown}");
    }
    // Following the advice in the message solves the problem.
    let snapshots = dir.join("raft/snapshots");
    let broken = fs::read_dir(&snapshots).expect("snapshots").next().expect("one").expect("name");
    fs::rename(broken.path(), dir.join("broken")).expect("moved");
    assert_eq!(verify(&dir).0, 0);
}

#[test]
fn a_newest_meta_page_without_a_checksum_is_not_used() {
    let (_temp, log) = unpacked("zero-checksum-meta", "zerosum.db");
    let (code, findings, shown) = verify(&log);
    assert_eq!((code, findings), (3, pairs(&[(OLDER_DATABASE_COMMIT, "warning")])));
    assert!(
        shown.contains("has no checksum") && shown.contains("bbolt 1.3.7 and later"),
        "{shown}"
    );
}

#[test]
fn an_overwritten_meta_page_does_not_pass_for_an_older_one_without_a_checksum() {
    let (_temp, log) = unpacked("small", "v1.db");
    let mut bytes = fs::read(&log).expect("log");
    // This turns the root page of the newest meta into its transaction, which is then the one before
    // that of the other meta.
    bytes.copy_within(16..80, 48);
    let damaged = log.with_file_name("damaged.db");
    fs::write(&damaged, bytes).expect("written");
    let (code, findings, _) = verify(&damaged);
    assert_eq!((code, &findings[..1]), (3, &pairs(&[(OLDER_DATABASE_COMMIT, "warning")])[..]));
}

#[test]
fn an_incomplete_copy_of_a_segment_is_not_a_torn_write() {
    let (_temp, dir) = unpacked("wal-short", "wal-short");
    let segment = dir.join("00000000000000000001-0000000000000000.wal");
    let resize = |bytes: u64| {
        let file = fs::OpenOptions::new().write(true).open(&segment).expect("segment");
        file.set_len(bytes).expect("size");
    };
    assert_eq!(verify(&dir).0, 0, "all that was written is there");
    resize(65_536);
    assert_eq!(verify(&dir).0, 0);
    resize(2_048);
    let (code, findings, shown) = verify(&dir);
    assert_eq!((code, findings), (1, pairs(&[(MISSING_FILES, "error")])));
    assert!(shown.contains("wal-meta.db records 65536 bytes"), "{shown}");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_log_format_that_its_server_does_not_support_is_an_error() {
    let (temp, dir) = unpacked("openbao-raft", "openbao-raft");
    let (log, wal) = (dir.join("raft/raft.db"), dir.join("raft/wal"));
    for source in [&dir, &log] {
        let (code, report) = run_json(&["migrate", text(source), text(&wal), "--to", "raft-wal"]);
        let message = report["error"]["message"].as_str().expect("text");
        assert!(
            code == 12 && message.contains("OpenBao, which has no backend for raft-wal"),
            "{report:#}"
        );
    }
    let copy = temp.path().join("copy.db");
    fs::copy(&log, &copy).expect("a copy");
    assert_eq!(run_json(&["migrate", text(&copy), text(&wal), "--to", "raft-wal"]).0, 0);
    fs::remove_file(&log).expect("removed");
    let (_, shown, _) = result_of(&raftlog(["inspect", text(&dir)]));
    assert!(shown.contains("no server: OpenBao opens only raft.db"), "{shown}");
    let (code, findings, shown) = verify(&dir);
    assert_eq!((code, findings), (1, pairs(&[(LEFTOVER, "error")])));
    let (from, away, to) = (text(&wal), format!("{}.old", text(&wal)), text(&log));
    let commands = format!("raftlog migrate {from} {to} --to boltdb --in-place");
    assert!(shown.contains(&commands), "{shown}");
    let (code, report) = run_json(&["compare", text(&dir)]);
    let may_lead = &report["result"]["groups"][0]["may_lead"];
    assert_eq!((code, may_lead), (1, &Value::Array(Vec::new())), "{report:#}");
    let migrate_back = |source: &str, old_log: &str| {
        let (code, _, err) = result_of(&raftlog(["migrate", source, to, "--to", "boltdb"]));
        assert!(matches!(code, 0 | 3), "{err}");
        assert_eq!(result_of(&raftlog(["diff", old_log, to])).0, 0);
        fs::remove_file(&log).expect("removed");
    };
    migrate_back(text(&dir), from);
    assert_eq!((paste_change(temp.path(), &shown), verify(&dir).0), (0, 0));
    assert_eq!(run_json(&["revert", text(&dir)]).0, 0);
    // The log can also be converted after it was moved away.
    fs::rename(&wal, &away).expect("moved away");
    migrate_back(&away, &away);
    fs::rename(&away, &wal).expect("moved back");
    // When the log is converted back to BoltDB, its append times are written in the form that
    // OpenBao reads, even if the source is outside a data directory.
    let copy = temp.path().join("copy");
    copy_tree(&wal, &copy);
    assert!(!verify(&copy).2.contains(LEFTOVER), "a log alone may belong to any server");
    for source in [&dir, &copy] {
        let (code, report) = run_json(&["migrate", text(source), text(&log), "--to", "boltdb"]);
        // Two logs are in the directory now.
        let (inspected, _, err) = result_of(&raftlog(["inspect", text(&dir)]));
        assert!(inspected == 12 && err.contains("OpenBao never does"), "{err}");
        let notes = report["result"]["plan"]["notes"].to_string();
        assert!(matches!(code, 0 | 3) && notes.contains("in the new form"), "{report:#}");
        fs::remove_file(&log).expect("removed");
    }
}

#[test]
fn compaction_is_suggested_for_a_log_with_a_lot_of_free_space() {
    let (_temp, dir) = unpacked("compacted-server", "nomad");
    let log = dir.join("server/raft/raft.db");
    let file = fs::OpenOptions::new().write(true).open(&log).expect("log");
    file.set_len(2 << 20).expect("a longer file");
    let (_, _, err) = result_of(&raftlog(["inspect", text(&dir)]));
    assert!(!err.contains("compact"), "not worth it: {err}");
    file.set_len(20 << 30).expect("a longer file");
    let (_, _, err) = result_of(&raftlog(["inspect", text(&dir)]));
    assert!(!err.contains("compact"), "a hole takes no space: {err}");
    std::os::unix::fs::FileExt::write_all_at(&file, &vec![1; 8 << 20], 2 << 20).expect("written");
    let (code, shown, err) = result_of(&raftlog(["inspect", text(&dir)]));
    assert_eq!(code, 0, "{shown}{err}");
    let next = format!("raftlog compact {0} --out {0}.new", text(&log));
    assert!(err.contains(&next), "{shown}{err}");
    let (_, _, err) = result_of(&raftlog(["verify", text(&dir)]));
    assert!(err.contains(&next), "{err}");
}

/// FastLog's documentation promises that an application may compact entries without a snapshot if
/// it has applied and synced them.
#[test]
fn a_fastlog_that_was_compacted_past_its_snapshot_marker_is_sound() {
    use raftlog::fastlog::{AppliedAndSynced, Batch, FastLog, Options};
    use raftlog::model::{
        Entry, GroupId, HardState, LogId, LogIndex, SharedBytes, SnapshotNote, Term,
    };
    let temp = tempfile::tempdir().expect("directory");
    let dir = temp.path().join("log");
    let log = FastLog::on_disk(&dir, &Options::default()).expect("a log");
    let group = log.group_or_create(&GroupId::named("orders")).expect("a group");
    let entry = |index| Entry::command(LogIndex(index), Term(1), b"x");
    let entries: Vec<Entry> = (1..=20).map(entry).collect();
    let mut batch = Batch::new();
    batch.append(group, &entries).expect("entries");
    let hard = HardState { term: Some(Term(1)), vote: None, commit: Some(LogIndex(20)) };
    batch.hard_state(group, &hard).expect("a state");
    log.write(batch).expect("written");
    let (index, term) = (LogIndex(5), Term(1));
    let marker = SnapshotNote { index, term, id: None, note: SharedBytes::default() };
    let mut batch = Batch::new();
    batch.snapshot_marker(group, &marker, AppliedAndSynced::through(index)).expect("a marker");
    log.write(batch).expect("written");
    let mut batch = Batch::new();
    let through = LogId { index: LogIndex(15), term };
    batch.compact(group, through, AppliedAndSynced::through(through.index));
    log.write(batch).expect("written");
    log.close().expect("closed");
    let (code, findings, shown) = verify(&dir);
    assert_eq!(code, 0, "{findings:?} {shown}");
}
