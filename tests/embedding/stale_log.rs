//! `import_from` with `other_tables_to` leaves the old log in the state machine's file.

use std::fs;
use std::path::Path;

use raft::storage::MemStorage;
use raftlog_raft_rs::{LogStore, Switch};

use super::unpacked;
use crate::support::{json, raftlog_in, text};

const RELEASED_IMPORT: &str = "6-stale-log-in-state";

fn assert_fastlog_is_the_log(data: &Path) {
    for path in [data, &data.join("log.fastlog")] {
        for command in ["verify", "inspect"] {
            let report = json(0, &[command, "--json", text(path)]);
            assert_eq!(report["source"]["format"], "fastlog", "{report:#}");
        }
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_directory_and_its_backup_are_sound() {
    let dir = unpacked(RELEASED_IMPORT);
    assert_fastlog_is_the_log(&dir.path().join("data"));
    for command in [
        "verify --strict data",
        "verify --live data",
        "backup data data.tar.zst",
        "verify --strict data.tar.zst",
        "restore data.tar.zst restored",
    ] {
        let (code, out, errors) = raftlog_in(dir.path(), &command.split(' ').collect::<Vec<_>>());
        assert_eq!(code, 0, "{command}\n{out}{errors}");
    }
    let state = |data: &str| fs::read(dir.path().join(data).join("state.redb")).unwrap();
    assert!(state("restored") == state("data"));
}

#[test]
fn the_old_log_never_stands_in_for_the_fastlog() {
    let dir = unpacked(RELEASED_IMPORT);
    let data = dir.path().join("data");
    let findings =
        json(3, &["inspect", "--json", text(&data.join("state.redb"))])["findings"].take();
    assert!(findings.to_string().contains("R117"), "{findings:#}");

    fs::write(data.join("log.fastlog/00000001.seg"), [0; 8192]).unwrap();
    assert_eq!(raftlog_in(dir.path(), &["verify", "data"]).0, 1);
    fs::remove_dir_all(data.join("log.fastlog")).unwrap();
    assert_eq!(raftlog_in(dir.path(), &["verify", "data"]).0, 1);
    assert_eq!(raftlog_in(dir.path(), &["migrate", "data", "new", "--to", "fastlog"]).0, 1);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn an_import_records_which_file_it_is_and_hides_no_other_log() {
    let dir = unpacked(RELEASED_IMPORT);
    let (old, data) = (dir.path().join("data/state.redb"), dir.path().join("node"));
    fs::create_dir(&data).unwrap();
    fs::copy(&old, data.join("db.redb")).unwrap();
    let builder = LogStore::builder(data.join("log.fastlog")).other_tables_to(data.join("machine"));
    let open = |_| Ok::<_, String>(MemStorage::new());
    drop(builder.import_from(data.join("db.redb"), open).unwrap());
    assert_fastlog_is_the_log(&data);

    fs::copy(&old, data.join("shard.redb")).unwrap();
    assert_eq!(raftlog_in(dir.path(), &["inspect", "node"]).0, 12);
    let checked = json(0, &["verify", "--json", text(&data)])["result"]["stores"].take();
    assert!(checked.to_string().contains("shard.redb"), "{checked:#}");
    fs::remove_file(data.join("machine")).unwrap();
    assert_eq!(raftlog_in(dir.path(), &["inspect", "node"]).0, 12);
}
