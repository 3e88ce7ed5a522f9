//! A start replaces what an earlier start has declared, and nothing else.

use std::sync::Arc;

use raftlog::fastlog::{Batch, FastLog, Options};
use raftlog_openraft::{Error, Postcard};
use serde_json::Value;

use super::node::{Build, FOLLOWER, Import, Library, Node, Step, run_openraft};
use super::redb_log::{Names, RedbLog};
use super::{
    ROLLBACK, WITH_PURGE, WITHOUT_PURGE, assert_rolls_back, layout_of_old_node, new_node, roll_back,
};
use crate::embedding::{block_on, start_as};
use crate::support::redb_builder::file_format;

const POSTCARD: Library = Library::OpenraftPostcard;

fn declare(node: &Node, names: Names, steps: &[Step]) {
    node.run_on_fastlog(&Build::declaring(Import::Redb, names), steps).unwrap();
}

#[test]
fn a_joined_node_gets_its_corrected_tables_keys_and_forms() {
    for library in Library::ALL {
        let usual = library.usual_names();
        let own = library.own_names();
        for (wrong, right, import) in [(usual, own, Import::Redb), (own, usual, Import::From)] {
            let (case, node) = new_node(library, right);
            node.run_on_fastlog(&Build::declaring(import, wrong), WITH_PURGE).unwrap();
            node.run_on_fastlog(&Build::declaring(import, right), &[]).unwrap();
            // A start that declares nothing replaces nothing.
            node.run_on_fastlog(&Build::new(import), &[Step::Term(5)]).unwrap();
            assert_rolls_back(&case, &node);
        }
    }
}

#[test]
fn two_keys_may_be_exchanged_but_not_shared() {
    let right = POSTCARD.usual_names();
    let (case, node) = new_node(POSTCARD, right);
    declare(&node, Names { committed: right.purged, purged: right.committed, ..right }, WITH_PURGE);
    let shared = Build::declaring(Import::Redb, Names { vote: "a", committed: "a", ..right });
    assert!(matches!(node.run_on_fastlog(&shared, &[]), Err(Error::Settings(_))));
    declare(&node, right, &[]);
    assert_rolls_back(&case, &node);
}

#[test]
fn a_later_start_declares_redb_2_unless_a_file_has_shown_the_format() {
    for (on_redb, format) in [(&[][..], 2), (WITH_PURGE, 3)] {
        let (case, node) = new_node(POSTCARD, POSTCARD.usual_names());
        if !on_redb.is_empty() {
            node.run_on_redb(on_redb);
        }
        declare(&node, node.names, WITH_PURGE);
        node.run_on_fastlog(&Build { is_redb_2: true, ..Build::new(Import::Redb) }, &[]).unwrap();
        declare(&node, node.names, &[]);
        case.raftlog(0, ROLLBACK);
        assert_eq!(file_format(&node.redb()), format);
    }
}

#[test]
fn a_converted_node_changes_only_the_key_that_its_file_has_not_shown() {
    for library in Library::ALL {
        for is_migrated in [true, false] {
            let right = library.own_names();
            let usual = library.usual_names();
            let (case, node) = new_node(library, right);
            node.run_on_redb(WITHOUT_PURGE);
            if is_migrated {
                case.raftlog(0, "migrate n --in-place");
            }
            declare(&node, Names { purged: usual.purged, ..right }, WITH_PURGE);
            declare(&node, Names { purged: right.purged, ..usual }, &[Step::Term(5)]);
            assert_rolls_back(&case, &node);
        }
    }
}

#[test]
fn a_key_that_the_file_has_shown_without_a_value_stays() {
    let (case, node) = new_node(Library::OpenraftJson, Library::OpenraftJson.usual_names());
    node.run_on_redb(WITHOUT_PURGE);
    RedbLog::<()>::open(&node.redb(), node.names).put(node.names.purged, b"null");
    node.run_on_fastlog(&Build::new(Import::Redb), WITH_PURGE).unwrap();
    declare(&node, Names { purged: "purged", ..node.names }, &[]);
    assert_rolls_back(&case, &node);
}

#[test]
fn a_recorded_answer_outlasts_every_declaration() {
    let right = Names { purged: "last_purged_log_id", ..POSTCARD.usual_names() };
    let (case, node) = new_node(POSTCARD, right);
    node.run_on_redb(WITHOUT_PURGE);
    case.raftlog(0, &format!("migrate n --in-place --redb-key purged={}", right.purged));
    declare(&node, Names { purged: "last_purged", ..right }, WITH_PURGE);
    declare(&node, Names { purged: "purged", ..right }, &[]);
    assert_rolls_back(&case, &node);
}

#[test]
fn tables_replace_the_layout_of_an_earlier_start() {
    let library = Library::OpenraftJson;
    let (case, node) = new_node(library, library.own_names());
    let layout = Some(layout_of_old_node(library, library.usual_names(), &[]));
    node.run_on_fastlog(&Build { layout, ..Build::new(Import::Redb) }, WITH_PURGE).unwrap();
    declare(&node, node.names, &[]);
    assert_rolls_back(&case, &node);
}

fn of_groups(names: Names) -> Names {
    Names { logs: "log_{}", records: "state_{}", ..names }
}

/// Runs the `groups` on FastLog, and on the twin.
fn run_groups(node: &Node, declared: Names, groups: &[&str], steps: &[Step]) {
    let builder = node.openraft_builder::<Postcard>(&Build::declaring(Import::Redb, declared));
    let log = block_on(builder.import_redb(node.redb()).open_groups()).unwrap();
    for group in groups {
        let store = block_on(log.open_or_create(group)).unwrap();
        start_as(&store, FOLLOWER);
        run_openraft(store, steps);
        run_openraft(group_in(&node.twin(), node, group), steps);
    }
    block_on(log.close()).unwrap();
}

fn group_in(file: &std::path::Path, node: &Node, group: &str) -> RedbLog<Postcard> {
    RedbLog::in_database(Arc::new(redb::Database::create(file).unwrap()), node.names, group)
}

#[track_caller]
fn assert_groups_like_twin(node: &Node, groups: &[&str]) {
    for group in groups {
        let [found, expected] = [node.redb(), node.twin()].map(|file| group_in(&file, node, group));
        assert_eq!((found.rows(), found.records()), (expected.rows(), expected.records()));
    }
}

#[test]
fn a_group_that_the_start_does_not_open_is_corrected_too() {
    let (case, node) = new_node(POSTCARD, of_groups(POSTCARD.own_names()));
    let wrong = Names { logs: "logs_{}", records: "meta_{}", ..POSTCARD.usual_names() };
    run_groups(&node, wrong, &["1", "2", "3"], WITH_PURGE);
    run_groups(&node, node.names, &["2"], &[]);
    roll_back(&case);
    assert_groups_like_twin(&node, &["1", "2", "3"]);
}

#[test]
fn a_key_that_one_group_has_shown_stays_in_every_group() {
    let (case, node) = new_node(POSTCARD, of_groups(POSTCARD.own_names()));
    for (group, steps) in [("1", WITHOUT_PURGE), ("2", WITH_PURGE)] {
        for file in [node.redb(), node.twin()] {
            run_openraft(group_in(&file, &node, group), steps);
        }
    }
    run_groups(&node, node.names, &["1", "2", "3"], WITH_PURGE);
    run_groups(&node, Names { purged: "purged", ..node.names }, &["3", "1", "2"], WITH_PURGE);
    case.raftlog(0, ROLLBACK);
    assert_groups_like_twin(&node, &["1", "2", "3"]);
}

/// Takes out of the group's note what releases up to 0.4.0 did not record: which keys the redb file had.
fn forget_what_was_shown(node: &Node) {
    let log = FastLog::on_disk(node.fastlog(), &Options::default()).unwrap();
    let (id, group) = log.groups().remove(0);
    let state = log.state(group).unwrap();
    let mut note: Value = serde_json::from_slice(&state.note).unwrap();
    note.as_object_mut().unwrap().retain(|name, _| !name.contains("seen"));
    for key in note["keys"].as_object_mut().unwrap().values_mut() {
        key.as_object_mut().unwrap().remove("shown");
    }
    let mut batch = Batch::new();
    batch.name_group(group, &id, state.schema.as_deref(), note.to_string().as_bytes()).unwrap();
    log.write(batch).unwrap();
    log.close().unwrap();
}

#[test]
fn the_imported_store_decides_for_an_early_release_and_without_it_the_rollback_asks() {
    for has_imported_store in [true, false] {
        let right = POSTCARD.own_names();
        let (case, node) = new_node(POSTCARD, right);
        node.run_on_redb(WITHOUT_PURGE);
        declare(&node, Names { purged: "last_purged", ..right }, WITH_PURGE);
        forget_what_was_shown(&node);
        if !has_imported_store {
            case.remove("n/raft.redb.imported");
        }
        declare(&node, Names { vote: "vote", ..right }, &[]);
        if has_imported_store {
            assert_rolls_back(&case, &node);
            continue;
        }
        let answers = ["--redb-key vote=raft_vote", "--redb-key purged=last_purged_log_id"];
        case.says(ROLLBACK, 12, &answers);
        case.raftlog(0, &format!("{ROLLBACK} {}", answers.join(" ")));
        node.assert_like_twin();
    }
}
