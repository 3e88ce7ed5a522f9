//! Tests data directories with a state machine beside the log, and with what an import leaves.

use std::fs;
use std::path::{Path, PathBuf};

use raftlog::store::redb::placeholder;

use crate::support::archives::unpack;
use crate::support::redb_builder::write_redb;
use crate::support::{json, migrate, names_in, printed_by, succeed, text};

/// Checks that every command takes `data` for a sound node whose log has this format.
fn assert_sound(data: &Path, format: &str) {
    let archive = data.with_extension("tar.gz");
    for command in [
        &["inspect", text(data)][..],
        &["verify", "--strict", text(data)],
        &["backup", text(data), text(&archive)],
        &["verify", "--strict", text(&archive)],
    ] {
        let said = json(0, &[command, &["--json"]].concat()).to_string();
        assert!(!said.contains("R117"), "{command:?}: {said}");
    }
    fs::remove_file(archive).expect("removed");
    assert_eq!(json(0, &["inspect", "--json", text(data)])["source"]["format"], format);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_database_beside_the_log_is_no_finding() {
    let dir = tempfile::tempdir().expect("directory");
    unpack("4-log-and-sm", dir.path());
    let nodes = ["n1", "n2", "n3"].map(|node| dir.path().join(node));
    let said = printed_by(0, &["compare", text(&nodes[0]), text(&nodes[1]), text(&nodes[2])]);
    assert!(!said.contains("R117"), "{said}");
    let data = &nodes[0];
    // A state machine that has only created its tables.
    write_redb(&data.join("fresh.redb"), &[], &[("meta", Vec::new())]);
    let mut state = data.join("sm.redb");
    for name in ["sm.redb", "log", "log.redb.state", "sm-1.redb"] {
        fs::rename(&state, data.join(name)).expect("renamed");
        state = data.join(name);
        assert_sound(data, "redb");
    }
    migrate(&data.join("log.redb"), data.join("log.redb.fastlog"), "fastlog", &[]);
    fs::rename(&state, data.join("log.redb")).expect("renamed");
    assert_sound(data, "fastlog");
}

/// A node as an import leaves it. Returns its directory, its placeholder and its FastLog.
fn imported(dir: &Path) -> [PathBuf; 3] {
    unpack("4-log-and-sm", dir);
    let data = dir.join("n1");
    let log = data.join("log.redb");
    let fastlog = migrate(&log, data.join("raft.fastlog"), "fastlog", &[]);
    for name in ["log.redb.imported", "log.redb.imported.2"] {
        fs::copy(&log, data.join(name)).expect("copied");
    }
    fs::write(&log, placeholder::bytes(Path::new("raft.fastlog"))).expect("written");
    [data, log, fastlog]
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn after_an_import_the_log_is_the_fastlog() {
    let dir = tempfile::tempdir().expect("directory");
    let [data, log, fastlog] = imported(dir.path());
    for written in [Path::new("raft.fastlog"), &fastlog, Path::new("data/raft.fastlog")] {
        fs::write(&log, placeholder::bytes(written)).expect("written");
        assert_sound(&data, "fastlog");
        for command in ["inspect", "verify"] {
            let said = printed_by(0, &[command, text(&log)]);
            assert!(said.contains(&format!("using the FastLog {}", text(&fastlog))), "{said}");
        }
    }
    fs::write(&log, placeholder::bytes(Path::new("raft.fastlog"))).expect("written");
    migrate(&fastlog, data.join("raft.fastlog.importing"), "fastlog", &[]);
    let shown = json(3, &["inspect", "--json", text(&data)]);
    assert!(shown["findings"].to_string().contains("left by an interrupted run"), "{shown}");

    fs::remove_dir_all(&fastlog).expect("removed");
    for path in [&data, &log] {
        let said = printed_by(1, &["verify", text(path)]);
        assert!(said.contains("the log is missing"), "{said}");
    }
}

#[test]
fn redb_refuses_a_placeholder_and_leaves_it_alone() {
    let dir = tempfile::tempdir().expect("directory");
    let (path, bytes) = (dir.path().join("log.redb"), placeholder::bytes(Path::new("a b")));
    fs::write(&path, &bytes).expect("written");
    assert!(redb::Database::create(&path).is_err() && redb::Database::open(&path).is_err());
    assert!(redb2::Database::create(&path).is_err() && redb2::Database::open(&path).is_err());
    assert_eq!(fs::read(&path).expect("read"), bytes);
    assert_eq!((bytes.len(), placeholder::moved_to(&bytes)), (4096, Some("a b".into())));
}

#[test]
fn only_a_redb_log_replaces_a_placeholder() {
    let dir = tempfile::tempdir().expect("directory");
    let [data, log, fastlog] = imported(dir.path());
    let (names, bytes) = (names_in(&data), fs::read(&log).expect("read"));
    printed_by(12, &["migrate", text(&fastlog), text(&log), "--to", "fastlog"]);
    printed_by(12, &["backup", text(&fastlog), text(&log)]);
    succeed(&["migrate", text(&fastlog), text(&log), "--to", "redb", "--dry-run"]);
    assert_eq!(fs::read(&log).expect("read"), bytes);
    succeed(&["migrate", text(&fastlog), text(&log), "--to", "redb"]);
    succeed(&["diff", text(&log), text(&data.join("log.redb.imported"))]);
    assert_eq!(names_in(&data), names);
    printed_by(12, &["migrate", text(&fastlog), text(&log), "--to", "redb"]);
}
