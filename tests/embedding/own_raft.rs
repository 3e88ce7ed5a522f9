//! A program with its own Raft opens its log with `FastLog::on_disk_replacing`.

use std::fs;

use raftlog::fastlog::{Error, FastLog, Options};
use raftlog_openraft::{LogStore, Postcard};

use super::{Types, block_on, lead, unpacked};
use crate::support::case::Case;
use crate::support::{json, migrate, raftlog_in, text};

#[test]
fn a_node_starts_only_while_its_converted_log_exists() {
    let temp = tempfile::tempdir().unwrap();
    let [born, old, new] =
        ["born", "data/raft.redb", "data/raft.fastlog"].map(|it| temp.path().join(it));
    let builder = LogStore::<Types, Postcard>::builder(&born).redb_tables("logs", "meta");
    let builder = builder.redb_key("vote").redb_key("committed").redb_key("last_purged");
    lead(&mut block_on(builder.open()).unwrap(), 1, 10);
    fs::create_dir(temp.path().join("data")).unwrap();
    migrate(&born, old.clone(), "redb", &[]);
    let last_index = || {
        let (log, group) = FastLog::on_disk_replacing(&new, &old, None, &Options::default())?;
        Ok(log.state(group).unwrap().bounds.unwrap().last().0)
    };
    assert!(matches!(last_index(), Err(Error::NotFound { .. })));

    let convert = ["migrate", text(&old), text(&new), "--to", "fastlog", "--in-place"];
    let (code, out, errors) = raftlog_in(temp.path(), &convert);
    assert_eq!(code, 0, "{out}{errors}");
    assert_eq!(last_index().unwrap(), 9);
    assert!(redb::Database::open(&old).is_err(), "the old program would start");

    fs::remove_dir_all(&new).unwrap();
    assert!(matches!(last_index(), Err(Error::NotFound { .. })));
    // The mount point of a disk that is not mounted.
    fs::create_dir(&new).unwrap();
    assert!(matches!(last_index(), Err(Error::NotFound { .. })));
}

#[test]
fn a_node_that_began_on_fastlog_gets_a_placeholder_that_the_commands_know() {
    let case = Case::at("released/level-0.9.0");
    let layout = fs::read_to_string(case.path("raft.layout")).unwrap();
    let start = |node: &str| {
        let old = case.path(&format!("{node}/raft.redb"));
        let new = case.path(&format!("{node}/raft.redb.fastlog"));
        let (log, group) =
            FastLog::on_disk_replacing(new, &old, Some(&layout), &Options::default())?;
        assert!(redb::Database::create(&old).is_err(), "the old program would start");
        assert_eq!(log.last_index(group).unwrap().0, 45);
        log.close()
    };
    start("born").unwrap();
    let findings = case.json("verify born --before-start")["findings"].take();
    assert!(findings.as_array().unwrap().iter().all(|it| it["remedy"].is_null()), "{findings:#}");
    case.run(0, "raftlog backup born born.tar; raftlog restore born.tar restored");
    start("restored").unwrap();

    case.out("migrate born --to redb --in-place");
    drop(redb::Database::open(case.path("born/raft.redb")).unwrap());
    assert!(start("born").is_err());
    case.out("migrate born --to fastlog --in-place");
    start("born").unwrap();
}

#[test]
fn a_hole_that_redb_accepted_is_reported() {
    let dir = unpacked("7-hole");
    let findings =
        json(1, &["verify", "--json", text(&dir.path().join("hole.redb"))])["findings"].take();
    assert!(findings.to_string().contains("R101"), "{findings:#}");
}
