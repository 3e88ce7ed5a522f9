//! What the tool says about a node whose import was interrupted.

use std::collections::BTreeSet;
use std::fs;
use std::path::Path;
use std::sync::Arc;

use raftlog::simulate::moments_of_job;
use raftlog::vfs::sim::{SimClock, SimFs};
use raftlog::vfs::{FileKind, Fs};
use raftlog_openraft::{Builder, LogStore, Postcard};
use serde_json::Value;

use super::import::{disk_with, file_on};
use super::{Contents, Types, block_on, unpacked};
use crate::support::case::Case;
use crate::support::problem_codes;

type Store = LogStore<Types, Postcard>;

/// The node `n2` has its placeholder, and neither copy is renamed.
fn killed_before_renames() -> Case {
    Case::at("embedding/imports-0.8.0").below("cut-import")
}

#[track_caller]
fn assert_asks_for_start(report: &Value) {
    assert!(problem_codes(report).iter().all(|code| *code == "R117"), "{report:#}");
    let findings = report["findings"].as_array().unwrap();
    assert!(findings.iter().any(|found| found["remedy"]["name"] == "finish-import"), "{report:#}");
    assert_eq!(report["result"]["stores"].as_array().unwrap().len(), 1, "{report:#}");
}

#[test]
fn it_is_a_warning_that_lets_the_application_start() {
    let case = killed_before_renames();
    for path in ["n2", "n2/db.redb.fastlog"] {
        let report = case.run_json(3, &format!("raftlog verify {path}"));
        assert_asks_for_start(&report);
        assert_eq!(report["result"]["stores"][0]["entries"], 17);
        case.run(0, &format!("raftlog verify {path} --before-start"));
    }
    case.prints(3, "raftlog verify n2", "Start the application");

    // After a conversion side by side, an import copies only the tables of the state machine.
    case.run(0, "mv n2/db.redb.fastlog.importing n2/db.redb.fastlog");
    assert_asks_for_start(&case.run_json(3, "raftlog verify n2"));
}

#[test]
fn a_damaged_or_lost_copy_is_still_damage() {
    for harm in [
        "rm -r n2/db.redb.fastlog.importing",
        "rm n2/db.redb.fastlog.importing/*.seg",
        "truncate -s 1000 n2/state.redb.importing",
    ] {
        let case = killed_before_renames();
        case.run(0, harm);
        case.run(1, "raftlog verify n2 --before-start");
    }
}

#[test]
fn a_backup_has_both_copies_and_a_rollback_waits_for_the_start() {
    let case = killed_before_renames();
    case.run(0, "raftlog backup n2 n2.tar");
    case.run(0, "raftlog restore n2.tar restored");
    case.run(0, "cmp n2/state.redb.importing restored/state.redb.importing");
    assert_asks_for_start(&case.run_json(3, "raftlog verify restored"));
    case.prints(12, "raftlog migrate n2 --to redb --in-place", "start the application");
    case.says("inspect n2", 3, &["refused for now: start the application once"]);
}

fn importing(dir: &Path) -> Builder<Store> {
    let builder = Store::builder(dir.join("log.fastlog")).redb_schema("zlayer");
    builder.import_redb(dir.join("log.redb")).other_tables_to(dir.join("sm.redb")).options(
        |options| {
            options.spares = false;
            options.fill = raftlog::fastlog::Fill::Never;
        },
    )
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn after_a_kill_at_any_moment_the_check_passes_and_the_start_finishes_the_import() {
    let nodes = unpacked("1-shared-file");
    let old = nodes.path().join("n1/log.redb");
    let expected = Contents::of_redb::<Postcard>(&old, "log_entries", "meta");
    let home = Path::new("/old");
    let start = |disk: &SimFs| {
        let builder = importing(home).on(Arc::new(disk.clone()), Arc::new(SimClock::new()));
        block_on(builder.open()).map(drop)
    };
    let disk = disk_with(&home.join("log.redb"), &fs::read(&old).unwrap());
    let mut seen = BTreeSet::new();
    for moment in moments_of_job(&disk, &start).unwrap() {
        let killed = SimFs::on(moment.disk);
        let files = killed.walk(home, usize::MAX).unwrap();
        let in_home = files.iter().filter(|(path, _)| path.parent() == Some(home));
        let sizes = Vec::from_iter(in_home.map(|(path, found)| (path.clone(), found.size_bytes)));
        let has_copy = sizes.iter().any(|(path, _)| path.ends_with("log.fastlog.importing"));
        if !seen.insert(sizes) {
            continue;
        }
        let case = Case::empty();
        let node = case.path("node");
        fs::create_dir(&node).unwrap();
        for (path, _) in files.iter().filter(|(_, found)| found.kind == FileKind::File) {
            let copy = node.join(path.strip_prefix(home).unwrap());
            fs::create_dir_all(copy.parent().unwrap()).unwrap();
            fs::write(copy, file_on(&killed, path.to_str().unwrap()).unwrap()).unwrap();
        }
        case.run(0, "ls -l node && raftlog verify node --before-start");
        if has_copy {
            assert_asks_for_start(&case.run_json(3, "raftlog verify node"));
        }
        let mut store = block_on(importing(&node).open()).unwrap();
        assert_eq!(Contents::of_store(&mut store).entries, expected.entries);
        block_on(store.close()).unwrap();
        case.run(0, "test ! -e node/log.fastlog.importing && test ! -e node/sm.redb.importing");
    }
    assert!(seen.len() > 5, "{seen:?}");
}
