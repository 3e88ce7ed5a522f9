//! A further row beside the vote, such as a version, survives every conversion and rollback.

use std::fs;
use std::path::PathBuf;
use std::sync::Arc;

use raftlog_openraft::{Json, Switch};
use redb2::ReadableTableMetadata;

use super::node::{Build, Import, Library, Step, run_openraft};
use super::redb_log::{Names, RedbLog};
use super::{
    ROLLBACK, WITH_PURGE, assert_refused, assert_rolls_back, layout_of_old_node, new_node,
    printed_layout,
};
use crate::embedding::block_on;
use crate::support::redb_builder::write_redb_format_2;

const VERSION: (&str, &[u8]) = ("format_version", b"3");
const JSON: Library = Library::OpenraftJson;

#[test]
fn every_way_in_and_back_carries_a_version_and_a_node_id() {
    for library in Library::ALL {
        for conversion in [None, Some(""), Some("--redb-layout layout")] {
            for is_exported in [true, false] {
                let (case, node) = new_node(library, library.usual_names());
                node.run_on_redb(WITH_PURGE);
                node.put(&node.redb(), VERSION.0, VERSION.1);
                node.put(&node.redb(), "node_id", b"7");
                if let Some(flags) = conversion {
                    fs::write(case.path("layout"), printed_layout(&case)).unwrap();
                    case.raftlog(0, &format!("migrate n --in-place {flags}"));
                }
                let build = Build::new(Import::Redb);
                node.run_on_fastlog(&build, WITH_PURGE).unwrap();
                if is_exported {
                    node.export(&build).unwrap();
                    node.assert_like_twin();
                    case.raftlog(0, "verify n/raft.redb");
                } else {
                    // The FastLog has the rows itself.
                    case.run(0, "rm -f n/raft.redb.imported");
                    assert_rolls_back(&case, &node);
                }
            }
        }
    }
}

/// An export writes the rows without the redb library, so each release of redb must take that file for its own.
#[test]
fn redb_2_continues_the_file_from_which_an_export_starts() {
    let (case, node) = new_node(JSON, JSON.usual_names());
    let large = vec![b'x'; 20_000];
    node.write_redb(&node.twin(), &[Step::Term(20)]);
    let (rows, _) = node.contents(&node.twin());
    let vote = RedbLog::<Json>::open(&node.twin(), node.names).get("vote").unwrap();
    let records = vec![("vote", vote), ("schema", large.clone()), ("node_id", vec![7])];
    write_redb_format_2(&node.redb(), &[("logs", rows)], &[("meta", records)]);
    case.raftlog(0, "migrate n --in-place");
    let open = async |path: PathBuf| {
        fs::copy(path, case.path("start.redb")).unwrap();
        Err::<RedbLog<Json>, _>("the test needs only the file")
    };
    let builder = node.openraft_builder::<Json>(&Build::new(Import::Redb));
    block_on(builder.export_to(node.redb(), open)).unwrap_err();

    let table = redb2::TableDefinition::<&str, &[u8]>::new("meta");
    let mut database = redb2::Database::open(case.path("start.redb")).unwrap();
    let write = database.begin_write().unwrap();
    write.open_table(table).unwrap().insert("vote", &b"new"[..]).unwrap();
    write.commit().unwrap();
    assert!(database.check_integrity().unwrap());
    let records = database.begin_read().unwrap().open_table(table).unwrap();
    assert_eq!(records.len().unwrap(), 3);
    assert_eq!(records.get("schema").unwrap().unwrap().value(), large);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn an_export_carries_the_version_of_each_of_many_groups() {
    // The list of their tables needs more than one page.
    let groups = Vec::from_iter((1..=40).map(|group| group.to_string()));
    let names = Names { logs: "log_{}", records: "state_{}", ..JSON.usual_names() };
    let (case, node) = new_node(JSON, names);
    let open = |path: PathBuf, groups: &[String]| {
        let database = Arc::new(redb::Database::create(path).unwrap());
        let log =
            |group: &String| RedbLog::<Json>::in_database(Arc::clone(&database), names, group);
        Vec::from_iter(groups.iter().map(log))
    };
    for log in open(node.redb(), &groups) {
        log.put(VERSION.0, VERSION.1);
        run_openraft(log, &[Step::Term(10), Step::Purge]);
    }
    case.raftlog(0, "migrate n --in-place");
    let builder = node.openraft_builder::<Json>(&Build::new(Import::Redb));
    let open_groups =
        |path, groups: Vec<String>| std::future::ready(Ok::<_, String>(open(path, &groups)));
    block_on(builder.export_groups_to(node.redb(), open_groups)).unwrap();
    for log in open(node.redb(), &groups) {
        assert_eq!((log.get(VERSION.0).as_deref(), log.rows().len()), (Some(VERSION.1), 2));
    }
    assert!(redb::Database::open(node.redb()).unwrap().check_integrity().unwrap());
}

#[test]
fn a_joined_node_that_lacks_a_row_of_its_layout_is_asked() {
    for library in Library::ALL {
        for (key, steps) in [(VERSION.0, WITH_PURGE), (VERSION.0, &[][..]), ("created", WITH_PURGE)]
        {
            let (case, node) = new_node(library, library.usual_names());
            let layout = Some(layout_of_old_node(library, node.names, &[(key, b"3")]));
            node.run_on_fastlog(&Build { layout, ..Build::new(Import::Redb) }, steps).unwrap();
            let answer = format!("--redb-key other=meta/{key}");
            assert_refused(&case, &[&answer]);
            case.raftlog(0, &format!("{ROLLBACK} {answer}"));
            assert_eq!(node.contents(&node.redb()).0, node.contents(&node.twin()).0);
        }
    }
}

#[test]
fn a_joined_node_has_the_row_in_its_state_file_and_may_lack_a_snapshot() {
    let (case, node) = new_node(JSON, JSON.usual_names());
    let rows = [VERSION, ("snapshot", b"the state machine"), ("last_membership", b"[1,2,3]")];
    let layout = Some(layout_of_old_node(JSON, node.names, &rows));
    let build = Build { layout, has_state_file: true, ..Build::new(Import::Redb) };
    node.run_on_fastlog(&build, &[]).unwrap();
    node.put(&node.state_file(), VERSION.0, VERSION.1);
    node.run_on_fastlog(&build, WITH_PURGE).unwrap();
    assert_rolls_back(&case, &node);
}

#[test]
fn a_converted_node_may_lack_a_row_that_it_never_had() {
    let (case, node) = new_node(JSON, JSON.usual_names());
    node.run_on_redb(WITH_PURGE);
    let layout = Some(layout_of_old_node(JSON, node.names, &[VERSION]));
    node.run_on_fastlog(&Build { layout, ..Build::new(Import::Redb) }, WITH_PURGE).unwrap();
    assert_rolls_back(&case, &node);
}
