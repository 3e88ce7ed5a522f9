//! Tests data directories whose parts contradict each other, such as a log and a snapshot. Every
//! command must report a contradiction in the same way.

use std::fs;
use std::io::Read;
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::process::{Command, Stdio};

use serde_json::Value;

use crate::support::archives::unpack;
use crate::support::codes::{DAMAGE, GAP_AFTER_SNAPSHOT};
use crate::support::{etcd, raftlog_path};
use crate::support::{migrate, raftlog, result_of, run_json, text};

/// The warning that Vault cannot start while raftlog has its log locked.
const LOCK_WARNING: &str = "Vault exits after 1 second";

/// Backs up a directory. Returns the exit code, and the codes of the errors that the archive
/// records.
fn back_up(dir: &Path, archive: &Path) -> (i32, Vec<String>) {
    let (code, out, err) = result_of(&raftlog(["backup", text(dir), text(archive)]));
    assert!(archive.exists(), "{out}{err}");
    let (_, report) = run_json(&["verify", text(archive)]);
    let findings = report["findings"].as_array().expect("findings").iter();
    let errors = findings.filter(|finding| finding["severity"] == "error");
    (code, errors.map(|one| one["code"].as_str().expect("a code").to_owned()).collect())
}

/// Runs a command on a directory. Returns its exit code, and the messages of its warnings and
/// errors.
fn problems(command: &[&str], dir: &Path) -> (i32, Vec<String>) {
    let (code, out, err) = result_of(&raftlog([command, &[text(dir), "--json"]].concat()));
    let report: Value = serde_json::from_str(&out).unwrap_or_else(|error| panic!("{error}: {err}"));
    let findings = report["findings"].as_array().expect("findings").iter();
    let problems = findings.filter(|finding| finding["severity"] != "info");
    let message = |finding: &Value| finding["message"].as_str().expect("text").to_owned();
    (code, problems.map(message).collect())
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_node_that_will_never_vote_is_a_warning_in_every_command() {
    let temp = tempfile::tempdir().expect("directory");
    unpack("nomad-compacted", temp.path());
    let dir = temp.path().join("base");
    let (id, peers) = (dir.join("server/node-id"), dir.join("server/raft/peers.json"));
    for command in [&["inspect"][..], &["verify"]] {
        assert_eq!(problems(command, &dir), (0, vec![]), "{command:?}");
        fs::write(&id, "n7").expect("another id");
        let (code, messages) = problems(command, &dir);
        assert_eq!((code, messages.len()), (3, 1), "{command:?} {messages:?}");
        assert!(messages[0].contains("this node is n7, which is not a member"), "{messages:?}");
        let (_, report) = run_json(&["verify", text(&dir)]);
        assert!(report["findings"].to_string().contains(r#""expected":"n1""#), "{report:#}");
        let (_, shown, _) = result_of(&raftlog(["compare", text(&dir)]));
        assert!(
            shown.starts_with("NO QUORUM") && shown.contains("the sole voter was not given"),
            "{shown}"
        );
        fs::write(&id, "n1").expect("its own id");
        fs::write(&peers, r#"[{"id":"n7","address":"10.0.0.7:4647"}]"#).expect("members");
        let (code, messages) = problems(command, &dir);
        assert_eq!((code, messages.len()), (3, 1), "{command:?} {messages:?}");
        assert!(messages[0].contains("peers.json does not list this node, n1"), "{messages:?}");
        fs::write(&peers, r#"[{"id":"n1","address":"n1:8300"}]"#).expect("members");
        assert_eq!(problems(command, &dir), (0, vec![]), "{command:?}");
        fs::remove_file(&peers).expect("removed");
    }
}

#[test]
fn a_missing_snapshot_is_an_error_in_every_command() {
    let temp = tempfile::tempdir().expect("directory");
    unpack("compacted-server", temp.path());
    let dir = temp.path().join("nomad");
    fs::remove_dir_all(dir.join("server/raft/snapshots")).expect("removed");
    let (code, messages) = problems(&["inspect"], &dir);
    assert_eq!((code, &messages), (1, &problems(&["verify"], &dir).1));
    assert!(messages[0].contains("the log begins at 41, and no snapshot"), "{messages:?}");
    let (code, shown, _) = result_of(&raftlog(["inspect", text(&dir)]));
    assert!(code == 1 && shown.starts_with("DAMAGED"), "{shown}");
    let saved = back_up(&dir, &temp.path().join("a.tar.gz"));
    assert_eq!(saved, (3, vec![GAP_AFTER_SNAPSHOT.to_owned()]));
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_backup_verifies_both_logs_of_a_directory() {
    let temp = tempfile::tempdir().expect("directory");
    unpack("compacted-server", temp.path());
    let raft = temp.path().join("nomad/server/raft");
    let (log, wal) = (raft.join("raft.db"), raft.join("wal"));
    migrate(&log, wal.clone(), "raft-wal", &[]);
    let archive = |name: &str| temp.path().join(name);
    assert_eq!(back_up(&raft, &archive("sound.tar.gz")), (0, vec![]));
    let list = fs::read_dir(&wal).expect("segments").map(|file| file.expect("a file").path());
    let segment = list.into_iter().find(|path| path.extension().is_some_and(|it| it == "wal"));
    let segment = fs::OpenOptions::new().write(true).open(segment.expect("a segment"));
    segment.expect("opened").write_all_at(&[0xff; 8], 200).expect("damaged");
    let (code, errors) = back_up(&raft, &archive("damaged.tar.gz"));
    assert!(code == 3 && errors.contains(&DAMAGE.to_owned()), "{code} {errors:?}");
}

/// Vault does not start if its log is locked for more than a second. raftlog holds the lock while
/// it reads, which can take a long time if the log is large or the user pages through the entries.
#[test]
fn raftlog_warns_if_it_may_lock_a_vault_log_for_a_long_time() {
    let temp = tempfile::tempdir().expect("directory");
    unpack("vault-old-times", temp.path());
    let dir = temp.path().join("vault");
    let warnings = |command: &[&str]| {
        let (_, _, err) = result_of(&raftlog([command, &[text(&dir)]].concat()));
        err.matches(LOCK_WARNING).count()
    };
    assert_eq!(warnings(&["verify"]), 0);
    assert_eq!(warnings(&["inspect"]), 0);
    assert_eq!(warnings(&["inspect", "--entries"]), 1);
    assert_eq!(warnings(&["inspect", "--entries", "--quiet"]), 0);
    let log = fs::OpenOptions::new().write(true).open(dir.join("raft/raft.db")).expect("opened");
    log.set_len(100 << 20).expect("a large file");
    assert_eq!(warnings(&["verify"]), 1);
    assert_eq!(warnings(&["inspect", "--entries"]), 1);
}

/// `--follow` takes no lock, and is meant for a server that is already running.
#[test]
fn following_a_large_vault_log_prints_no_lock_warning() {
    let temp = tempfile::tempdir().expect("directory");
    unpack("vault-old-times", temp.path());
    let dir = temp.path().join("vault");
    let (log, wal) = (dir.join("raft/raft.db"), dir.join("raft/wal"));
    raftlog(["migrate", text(&log), text(&wal), "--to", "raft-wal", "--accept", "R106"]);
    fs::remove_file(&log).expect("removed");
    // One preallocated segment does not make a log large.
    assert!(!result_of(&raftlog(["verify", text(&dir)])).2.contains(LOCK_WARNING));
    let is_segment = |name: &String| name.ends_with(".wal");
    let segment = crate::support::names_in(&wal).into_iter().find(is_segment).expect("a segment");
    let segment = fs::OpenOptions::new().write(true).open(wal.join(segment)).expect("opened");
    segment.set_len(257 << 20).expect("a large file");
    let (_, _, err) = result_of(&raftlog(["verify", text(&dir)]));
    assert!(err.contains(LOCK_WARNING), "{err}");
    let mut follower = Command::new(raftlog_path())
        .args(["inspect", text(&dir), "--entries", "--follow", "--index", "1.."])
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .expect("the binary runs");
    let printed = follower.stdout.as_mut().expect("a pipe").read_exact(&mut [0]);
    follower.kill().expect("killed");
    let output = follower.wait_with_output().expect("it ends");
    let err = String::from_utf8_lossy(&output.stderr);
    assert!(printed.is_ok() && !err.contains(LOCK_WARNING), "{err}");
}

#[test]
fn etcds_key_value_store_is_found_next_to_its_log() {
    let temp = tempfile::tempdir().expect("directory");
    etcd::unpack("etcd37-five-two-left", temp.path());
    let member = temp.path().join("five/m1");
    let (_, shown, _) = result_of(&raftlog(["inspect", text(&member)]));
    assert!(
        shown.contains("none; the database next to the log contains the state up to entry 32"),
        "{shown}"
    );
    fs::remove_file(member.join("member/snap/db")).expect("removed");
    let (_, shown, _) = result_of(&raftlog(["inspect", text(&member)]));
    assert!(shown.contains("none: the log is the only copy of the data"), "{shown}");
}
