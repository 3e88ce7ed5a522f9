//! Tests the commands `backup`, `verify` and `restore` with their messages and exit codes.

use std::fs;
use std::os::unix::fs::PermissionsExt;
use std::path::Path;
use std::process::{Command, Stdio};

use crate::support::{
    self, names_in, raftlog, raftlog_in, raftlog_path, random_bytes, result_of, temp_with_node,
};

fn assert_same_tree(a: &Path, b: &Path) {
    let differing = Command::new("diff").arg("-r").arg(a).arg(b).output().unwrap();
    assert!(differing.status.success(), "{differing:?}");
}

/// The total size of the two files that [`temp_with_node`] creates in `dir`.
fn bytes_of_node(dir: &Path) -> u64 {
    let size = |name: &str| fs::metadata(dir.join("node/raft").join(name)).unwrap().len();
    size("raft.db") + size("peers.json")
}

#[test]
fn a_script_backs_up_verifies_and_restores() {
    let dir = temp_with_node();
    let script = "set -eu
        \"$0\" backup node node.tar.gz
        \"$0\" verify node.tar.gz
        \"$0\" verify --strict --level quick node.tar.gz
        \"$0\" restore node.tar.gz again --dry-run
        test ! -e again
        \"$0\" restore node.tar.gz again
        diff -r node again
        \"$0\" backup node - | \"$0\" restore - by-stream
        diff -r node by-stream";
    let output = Command::new("bash")
        .args(["-c", script, raftlog_path()])
        .current_dir(&dir)
        .output()
        .unwrap();
    assert!(output.status.success(), "{output:?}");
    assert_eq!(names_in(dir.path()), ["again", "by-stream", "node", "node.tar.gz"]);
}

#[test]
fn restore_prints_a_working_inspect_command_for_each_log() {
    let dir = tempfile::tempdir().unwrap();
    support::archives::unpack("dkron-3node", dir.path());
    let logs = ["n1", "n2", "n3"].map(|node| format!("all/{node}/raft/raft.db"));
    // If the source is a single node, the printed command names the directory instead of the log.
    for (source, target, logs) in
        [("dkron-3node/n1", "one", vec!["one".to_owned()]), ("dkron-3node", "all", logs.to_vec())]
    {
        let archive = format!("{target}.tar.gz");
        assert_eq!(raftlog_in(dir.path(), &["backup", source, &archive]).0, 0);
        let (code, out, err) = raftlog_in(dir.path(), &["restore", &archive, target, "-v"]);
        assert_eq!(code, 0, "{err}");
        assert!(out.contains("do not start a server on this copy"), "{out}");
        let named: Vec<&str> =
            err.lines().filter_map(|line| Some(line.split_once("raftlog inspect ")?.1)).collect();
        assert_eq!(named, logs, "{err}");
        for log in named {
            assert_eq!(raftlog_in(dir.path(), &["inspect", log]).0, 0, "{log}");
        }
    }
}

#[test]
fn the_json_output_of_a_backup_matches_sha256sum_and_stat() {
    let dir = temp_with_node();
    let (code, out, err) = raftlog_in(dir.path(), &["backup", "node", "a.tar.gz", "--json"]);
    assert_eq!(code, 0, "{err}");
    let json: serde_json::Value = serde_json::from_str(&out).unwrap();
    let result = &json["result"];
    assert_eq!(result["archive"], "a.tar.gz");
    assert_eq!(result["files"], 2);
    let archive = dir.path().join("a.tar.gz");
    assert_eq!(result["archive_bytes"], fs::metadata(&archive).unwrap().len());
    let sum = Command::new("sha256sum").arg(&archive).output().unwrap();
    let sum = String::from_utf8(sum.stdout).unwrap();
    assert_eq!(result["sha256"].as_str(), sum.split(' ').next());
    assert_eq!(result["groups"][0]["last_index"], 949);

    let (code, out, err) = raftlog_in(dir.path(), &["restore", "a.tar.gz", "r", "--json"]);
    assert_eq!(code, 0, "{err}");
    let json: serde_json::Value = serde_json::from_str(&out).unwrap();
    let bytes = bytes_of_node(dir.path());
    assert_eq!(json["result"], serde_json::json!({ "target": "r", "files": 2, "bytes": bytes }));
}

#[test]
fn equal_time_and_source_give_equal_archives() {
    let dir = temp_with_node();
    let archives: Vec<Vec<u8>> = ["a", "b"]
        .iter()
        .map(|name| {
            let done = Command::new(raftlog_path())
                .args(["backup", "node", name])
                .current_dir(&dir)
                .env("SOURCE_DATE_EPOCH", "1700000000")
                .output()
                .unwrap();
            assert!(done.status.success(), "{done:?}");
            fs::read(dir.path().join(name)).unwrap()
        })
        .collect();
    assert!(archives[0] == archives[1]);
}

#[test]
fn every_failure_has_its_exit_code_and_leaves_nothing() {
    let dir = temp_with_node();
    assert_eq!(raftlog_in(dir.path(), &["backup", "node", "good"]).0, 0);
    let good = fs::read(dir.path().join("good")).unwrap();
    fs::write(dir.path().join("cut"), &good[..good.len() / 2]).unwrap();
    let mut flipped = good.clone();
    flipped[good.len() / 2] ^= 0x10;
    fs::write(dir.path().join("flipped"), &flipped).unwrap();
    fs::create_dir(dir.path().join("empty")).unwrap();
    let before = names_in(dir.path());
    for (arguments, expected, text) in [
        (&["backup", "nowhere", "x"][..], 10, "nowhere"),
        (&["backup", "empty", "x"], 10, "empty"),
        (&["backup", "node", "good"], 12, "exists"),
        (&["backup", "node", "node/x"], 12, "inside its source"),
        (&["backup", "node", "no/such/x"], 10, "no/such"),
        (&["backup", "good", "x"], 12, "already a backup"),
        (&["backup", "node", "x", "--compression", "10"], 2, "10"),
        (&["restore", "good", "node"], 12, "not empty"),
        (&["restore", "nowhere", "x"], 10, "nowhere"),
        (&["restore", "cut", "x"], 1, "truncated at byte"),
        (&["restore", "flipped", "x"], 1, "R115"),
        (&["restore", "node/raft/raft.db", "x"], 15, "a redb file, not a raftlog backup"),
    ] {
        let (code, out, err) = raftlog_in(dir.path(), arguments);
        assert_eq!(code, expected, "{arguments:?}: {out}{err}");
        assert!(err.contains(text) && out.is_empty(), "{arguments:?}: {out}{err}");
        assert_eq!(names_in(dir.path()), before, "{arguments:?}");
    }
    for (name, text) in [("cut", "R114"), ("flipped", "R115")] {
        let (code, out, err) = raftlog_in(dir.path(), &["verify", name]);
        assert_eq!(code, 1, "{err}");
        assert!(out.contains(text), "{out}");
    }
}

#[test]
fn a_store_in_use_is_not_backed_up_and_its_holder_is_named() {
    let dir = temp_with_node();
    let mut holder = Command::new("flock")
        .arg(dir.path().join("node/raft/raft.db"))
        .args(["-c", "echo held; cat"])
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .unwrap();
    let mut line = [0; 5];
    std::io::Read::read_exact(holder.stdout.as_mut().unwrap(), &mut line).unwrap();
    let (code, out, err) = raftlog_in(dir.path(), &["backup", "node", "x"]);
    assert_eq!(code, 11, "{err}");
    assert!(out.is_empty() && err.contains("in use") && err.contains("pid"), "{err}");
    drop(holder.stdin.take());
    holder.wait().unwrap();
    assert_eq!(names_in(dir.path()), ["node"]);
}

#[test]
fn a_backup_to_a_closed_pipe_fails() {
    let dir = temp_with_node();
    // A pipe cannot hold a MiB, so the backup has to wait for its reader.
    fs::write(dir.path().join("node/noise"), random_bytes(1 << 20)).unwrap();
    let script = "\"$0\" backup node - 2>err | head -c 10 >/dev/null; exit ${PIPESTATUS[0]}";
    let output = Command::new("bash")
        .args(["-c", script, raftlog_path()])
        .current_dir(&dir)
        .output()
        .unwrap();
    assert_eq!(output.status.code(), Some(14), "{output:?}");
    let err = fs::read_to_string(dir.path().join("err")).unwrap();
    assert!(
        err.contains("exited before it had read the whole archive, so there is no backup"),
        "{err}"
    );
    assert!(!err.contains("dmesg"), "the disk is not blamed: {err}");
}

#[test]
fn a_verdict_keeps_its_exit_code_if_the_pipe_is_closed() {
    let dir = temp_with_node();
    let damaged = support::redb("redb-damaged", "dmg-leaf-value");
    for (store, expected) in [(damaged, 1), (dir.path().join("node"), 0)] {
        let (reader, writer) = std::io::pipe().unwrap();
        drop(reader);
        let mut verify = Command::new(raftlog_path());
        let output = verify.arg("verify").arg(store).stdout(writer).output().unwrap();
        assert_eq!(output.status.code(), Some(expected), "{output:?}");
        assert!(output.stderr.is_empty(), "{output:?}");
    }
}

#[test]
fn an_archive_whose_store_was_not_verified_is_not_called_sound() {
    let dir = tempfile::tempdir().unwrap();
    // raftlog recognises the oldest file format of redb, but cannot read it.
    fs::copy(support::redb("redb-basic", "format-v1"), dir.path().join("old.redb")).unwrap();
    let (code, out, err) = raftlog_in(dir.path(), &["backup", "old.redb", "q.tgz"]);
    assert_eq!(code, 0, "{err}");
    assert!(out.contains("could not check it"), "{out}");
    for (arguments, expected) in
        [(&["verify", "q.tgz"][..], 3), (&["verify", "--strict", "q.tgz"], 1)]
    {
        let (code, out, err) = raftlog_in(dir.path(), arguments);
        assert_eq!(code, expected, "{out}{err}");
        let first = out.lines().next().unwrap();
        assert!(first.contains("the archive is complete, but its store was not checked"), "{out}");
        assert!(out.contains("(R121)") && first.starts_with("WARNING"), "{out}");
        assert!(err.contains("raftlog restore q.tgz restored\n      raftlog verify"), "{err}");
    }
    let (_, out, _) = raftlog_in(dir.path(), &["verify", "q.tgz", "--json"]);
    let json: serde_json::Value = serde_json::from_str(&out).unwrap();
    assert_eq!(json["result"]["stores"][0]["sound"], false);
    assert_eq!(json["findings"][0]["code"], "R121");
}

/// An archive ends up truncated if the disk fills up while it is being copied.
#[test]
fn the_printed_commands_save_entries_from_a_truncated_archive() {
    let dir = tempfile::tempdir().unwrap();
    support::archives::unpack("dkron-3node", dir.path());
    assert_eq!(raftlog_in(dir.path(), &["backup", "dkron-3node/n1", "a.tgz"]).0, 0);
    let archive = fs::OpenOptions::new().write(true).open(dir.path().join("a.tgz")).unwrap();
    archive.set_len(archive.metadata().unwrap().len() * 3 / 4).unwrap();
    let (code, _, err) = raftlog_in(dir.path(), &["restore", "a.tgz", "new"]);
    assert_eq!(code, 1, "{err}");
    let commands = crate::support::command_after(&err, "recover the data that is still readable");
    let binary = Path::new(raftlog_path()).parent().unwrap();
    let path = format!("{}:{}", binary.display(), std::env::var("PATH").unwrap());
    let mut shell = Command::new("sh");
    let shell = shell.args(["-c", commands]).env("PATH", path).current_dir(dir.path());
    let output = shell.output().unwrap();
    assert_eq!(output.status.code(), Some(4), "{output:?}");
    assert!(dir.path().join("a.tgz.repaired").is_file());
}

#[test]
fn verify_refuses_to_choose_a_group_of_an_archive() {
    let dir = temp_with_node();
    assert_eq!(raftlog_in(dir.path(), &["backup", "node", "a.tgz"]).0, 0);
    for group in [&["--group", "nope"][..], &["--unnamed"]] {
        let (code, out, err) = raftlog_in(dir.path(), &[&["verify", "a.tgz"], group].concat());
        assert_eq!((code, out.as_str()), (2, ""), "{err}");
        assert!(err.contains("verified as a whole"), "{err}");
        assert!(err.contains("hint: raftlog verify a.tgz\n"), "{err}");
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_recorded_finding_has_a_path_relative_to_the_source() {
    let dir = temp_with_node();
    let damaged = support::redb("redb-damaged", "dmg-leaf-value");
    fs::copy(&damaged, dir.path().join("node/raft/raft.db")).unwrap();
    fs::copy(&damaged, dir.path().join("alone.redb")).unwrap();
    for (source, name) in [("node", "raft/raft.db"), ("alone.redb", "alone.redb")] {
        let place = |path: &str| {
            let (code, out, err) = raftlog_in(dir.path(), &["verify", path, "--json"]);
            assert_eq!(code, 1, "{err}");
            let json: serde_json::Value = serde_json::from_str(&out).unwrap();
            let mut findings = json["findings"].as_array().unwrap().iter();
            findings.find(|found| found["severity"] == "error").unwrap()["place"].clone()
        };
        let archive = format!("{source}.tgz");
        assert_eq!(raftlog_in(dir.path(), &["backup", source, &archive]).0, 3);
        let (live, recorded) = (place(source), place(&archive));
        assert_eq!(recorded["file"], name, "{recorded}");
        for field in ["offset_bytes", "len_bytes"] {
            assert!(live[field].is_u64() && live[field] == recorded[field], "{live} {recorded}");
        }
    }
}

#[test]
fn a_dry_run_exits_as_the_real_run_would_and_writes_nothing() {
    let dir = temp_with_node();
    assert_eq!(raftlog_in(dir.path(), &["backup", "node", "a.tgz"]).0, 0);
    fs::write(dir.path().join("x.partial"), "left by an interrupted run").unwrap();
    std::os::unix::fs::symlink("/nowhere", dir.path().join("node/link")).unwrap();
    let before = names_in(dir.path());
    for (arguments, expected) in [
        (&["restore", "a.tgz", "r"][..], 0),
        (&["restore", "a.tgz", "x"], 12),
        (&["restore", "a.tgz", "x", "--yes"], 0),
        (&["restore", "a.tgz", "node"], 12),
        (&["backup", "node", "b.tgz"], 3),
        (&["backup", "node", "x"], 12),
        (&["backup", "node", "x", "--yes"], 3),
        (&["backup", "node", "a.tgz"], 12),
        (&["backup", "node", "node/x"], 12),
        (&["backup", "node", "no/such/x"], 10),
        (&["backup", "a.tgz", "y"], 12),
    ] {
        let (dry, out, err) = raftlog_in(dir.path(), &[arguments, &["--dry-run"]].concat());
        assert_eq!(dry, expected, "{arguments:?}: {out}{err}");
        assert_eq!(out.starts_with("plan  "), [0, 3].contains(&dry), "{arguments:?}: {out}");
        assert_eq!(names_in(dir.path()), before, "{arguments:?}");
    }
    for (arguments, expected) in [
        (&["restore", "a.tgz", "x"][..], 12),
        (&["backup", "node", "x"], 12),
        (&["backup", "node", "b.tgz"], 3),
        (&["restore", "a.tgz", "r"], 0),
    ] {
        assert_eq!(raftlog_in(dir.path(), arguments).0, expected, "{arguments:?}");
    }
}

#[test]
fn a_backup_plan_lists_every_file_and_what_is_left_out() {
    let dir = temp_with_node();
    std::os::unix::fs::symlink("/nowhere", dir.path().join("node/link")).unwrap();
    let (code, out, err) = raftlog_in(dir.path(), &["backup", "node", "b.tgz", "--dry-run"]);
    assert_eq!(code, 3, "{err}");
    for text in ["would pack 2 files", "data/raft/raft.db", "data/raft/peers.json", "R117"] {
        assert!(out.contains(text), "{text}: {out}");
    }
    assert!(err.contains("next: raftlog backup node b.tgz\n"), "{err}");
    let (code, out, _) =
        raftlog_in(dir.path(), &["backup", "node", "b.tgz", "--dry-run", "--json"]);
    assert_eq!(code, 3);
    let json: serde_json::Value = serde_json::from_str(&out).unwrap();
    assert_eq!(json["result"]["files"], 2);
    assert_eq!(json["result"]["bytes"], bytes_of_node(dir.path()));
    assert_eq!(json["result"]["archive_bytes"], serde_json::Value::Null);
    assert_eq!(json["result"]["groups"][0]["last_index"], 949);
    assert_eq!(names_in(dir.path()), ["node"]);
}

#[test]
fn a_read_only_directory_stops_a_dry_run_too() {
    let dir = temp_with_node();
    assert_eq!(raftlog_in(dir.path(), &["backup", "node", "a.tgz"]).0, 0);
    let readable = Command::new("chmod").args(["-R", "a+rX", "."]).current_dir(&dir).status();
    assert!(readable.unwrap().success());
    let closed = dir.path().join("closed");
    fs::create_dir(&closed).unwrap();
    fs::set_permissions(&closed, fs::Permissions::from_mode(0o555)).unwrap();
    // Root can write everywhere, so as root the test runs the program as another user. That user
    // may have no access to the original binary, so the test runs a copy.
    let binary = support::copied_binary(dir.path());
    let is_root = fs::write(closed.join("probe"), "").is_ok();
    for arguments in [
        &["restore", "a.tgz", "closed/r"][..],
        &["restore", "a.tgz", "closed/r", "--dry-run"],
        &["backup", "node", "closed/b.tgz"],
        &["backup", "node", "closed/b.tgz", "--dry-run"],
    ] {
        let mut command = Command::new(if is_root { Path::new("setpriv") } else { &binary });
        if is_root {
            command.args(["--reuid=65534", "--regid=65534", "--clear-groups"]).arg(&binary);
        }
        let output = command.args(arguments).current_dir(&dir).stdin(Stdio::null()).output();
        let (code, out, err) = result_of(&output.unwrap());
        assert_eq!((code, out.as_str()), (14, ""), "{arguments:?}: {err}");
        assert!(err.to_lowercase().contains("permission denied"), "{err}");
    }
}

#[test]
fn an_unsound_store_is_backed_up_with_its_verdict() {
    for (name, verdict, verify_exit) in [
        ("dmg-leaf-value", "DAMAGED when it was backed up: 1 error\n", 1),
        ("dmg-slots", "could not check it", 1),
        ("dmg-unclean-leaf", "when it was backed up, with 1 warning\n", 3),
    ] {
        let dir = tempfile::tempdir().unwrap();
        let store = dir.path().join("store.redb");
        fs::copy(support::redb("redb-damaged", name), &store).unwrap();
        let (code, out, err) = raftlog_in(dir.path(), &["backup", "store.redb", "a.tar.gz"]);
        // A store that has only warnings does not count as damaged.
        assert_eq!(code, if verify_exit == 1 { 3 } else { 0 }, "{name}: {err}");
        assert!(out.contains(verdict), "{name}: {out}");
        let (code, out, err) = raftlog_in(dir.path(), &["verify", "a.tar.gz"]);
        assert_eq!(code, verify_exit, "{name}: {out}{err}");
        let restored = raftlog_in(dir.path(), &["restore", "a.tar.gz", "r"]).0;
        assert_eq!(restored, if verify_exit == 1 { 3 } else { 0 }, "{name}");
        let back = fs::read(dir.path().join("r/store.redb")).unwrap();
        assert!(back == fs::read(&store).unwrap(), "{name}");
    }
}

#[test]
fn a_fastlog_directory_is_restored_unchanged() {
    let dir = temp_with_node();
    let store = support::redb("redb-basic", "synth");
    let source = store.to_string_lossy().into_owned();
    let migrated = raftlog_in(dir.path(), &["migrate", &source, "log", "--to", "fastlog", "--yes"]);
    assert_eq!(migrated.0, 0, "{}", migrated.2);
    assert_eq!(raftlog_in(dir.path(), &["backup", "log", "log.tar.gz"]).0, 0);
    assert_eq!(raftlog_in(dir.path(), &["verify", "--strict", "log.tar.gz"]).0, 0);
    assert_eq!(raftlog_in(dir.path(), &["restore", "log.tar.gz", "again"]).0, 0);
    assert_same_tree(&dir.path().join("log"), &dir.path().join("again"));
    let compared =
        raftlog(["diff".as_ref(), store.as_os_str(), dir.path().join("again").as_os_str()]);
    assert_eq!(result_of(&compared).0, 0, "{compared:?}");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn an_interrupted_backup_leaves_no_archive() {
    let dir = temp_with_node();
    fs::write(dir.path().join("node/noise"), random_bytes(16 << 20)).unwrap();
    for (signal, expected) in [("INT", 130), ("TERM", 143)] {
        let mut running = Command::new(raftlog_path())
            .args(["backup", "node", "x", "--compression", "9"])
            .current_dir(&dir)
            .stderr(Stdio::piped())
            .spawn()
            .unwrap();
        let partial = dir.path().join("x.partial");
        while !partial.exists() && running.try_wait().unwrap().is_none() {
            std::thread::yield_now();
        }
        let pid = running.id().to_string();
        Command::new("kill").args(["-s", signal, &pid]).status().unwrap();
        let output = running.wait_with_output().unwrap();
        assert_eq!(output.status.code(), Some(expected), "{output:?}");
        assert_eq!(names_in(dir.path()), ["node"], "{signal}");
    }
}

#[test]
fn backing_up_an_unreadable_store_does_not_hold_a_descriptor_per_file() {
    let dir = tempfile::tempdir().unwrap();
    let store = support::rocksdb::unpack(("blobs", "blobs"), dir.path());
    for number in 1_000..1_100 {
        fs::write(store.join(format!("00{number}.sst")), b"").unwrap();
    }
    let script = r#"ulimit -n 64; exec "$0" backup blobs a.tgz"#;
    let mut command = Command::new("sh");
    command.args(["-c", script, raftlog_path()]).current_dir(dir.path());
    let output = command.output().unwrap();
    assert!(dir.path().join("a.tgz").exists(), "{output:?}");
}

#[test]
fn each_directory_store_reports_the_one_file_that_its_server_locks() {
    use crate::support::{etcd, raft_engine, raft_wal};
    use raftlog::store::{Found, OpenOptions, open::recognise};

    let dir = tempfile::tempdir().unwrap();
    let segments = etcd::wal(etcd::WRITTEN_BY_WAL_PACKAGE);
    let names = names_in(&segments);
    let newest = names.iter().filter(|name| name.ends_with(".wal")).max().unwrap();
    let fs: std::sync::Arc<dyn raftlog::vfs::Fs> = std::sync::Arc::new(raftlog::vfs::os::OsFs);
    for (store, name) in [
        (support::rocksdb::unpack(support::rocksdb::TIKV, dir.path()), "LOCK"),
        (raft_engine::unpacked("replay-order", dir.path()), "LOCK"),
        (raft_wal::unpacked(&raft_wal::TWO_SEGMENTS, dir.path()), "wal-meta.db"),
        (segments, newest.as_str()),
    ] {
        let Ok(Found::Store(found)) = recognise(&fs, &store, &OpenOptions::default()) else {
            panic!("{} is not recognised", store.display());
        };
        assert_eq!(found.lock_files(), [found.store.join(name)]);
    }
}
