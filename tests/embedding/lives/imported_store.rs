//! What a rollback takes from the store that `import_from` has read, and what it does not take for that store.

use super::node::{Build, Import, Library, Step};
use super::redb_log::{Names, RedbLog};
use super::{
    ROLLBACK, WITH_LATER_TERMS, WITH_PURGE, WITHOUT_PURGE, assert_refused, assert_rolls_back,
    layout_of_old_node, new_node, route,
};

#[test]
fn a_rollback_takes_the_tables_and_keys_from_the_imported_store() {
    for library in Library::ALL {
        for has_state_file in [false, true] {
            for names in [None, Some(library.usual_names())] {
                let (case, node) = new_node(library, library.own_names());
                node.run_on_redb(WITH_LATER_TERMS);
                node.put(&node.redb(), "format_version", b"3");
                let build = Build { names, has_state_file, ..Build::new(Import::From) };
                node.run_on_fastlog(&build, WITH_LATER_TERMS).unwrap();
                assert_rolls_back(&case, &node);
            }
        }
    }
}

/// In postcard, a granted vote for node 1 has the bytes of a term and `Some(1)`.
#[test]
fn a_vote_that_two_entries_do_not_explain_is_not_taken_for_certain() {
    let library = Library::OpenraftPostcard;
    let (case, node) = new_node(library, library.own_names());
    node.run_on_redb(WITH_PURGE);
    let build = Build::new(Import::From);
    node.run_on_fastlog(&build, &[Step::Term(20)]).unwrap();
    assert_refused(&case, &[]);
    node.export(&build).unwrap();
    node.assert_like_twin();
}

#[test]
fn a_key_that_the_imported_store_lacks_is_declared_or_asked_for() {
    for library in [Library::OpenraftJson, Library::OpenraftPostcard] {
        for is_declared in [true, false] {
            let (case, node) = new_node(library, library.own_names());
            node.run_on_redb(WITHOUT_PURGE);
            let names = is_declared.then_some(Names { logs: "logs", ..node.names });
            node.run_on_fastlog(&Build { names, ..Build::new(Import::From) }, WITH_PURGE).unwrap();
            if is_declared {
                assert_rolls_back(&case, &node);
                continue;
            }
            assert_refused(&case, &["purged"]);
            case.raftlog(0, &format!("{ROLLBACK} --redb-key purged={}", node.names.purged));
            node.assert_like_twin();
        }
    }
}

#[test]
fn a_row_that_may_be_derived_from_the_imported_log_is_asked_about() {
    for has_state_file in [false, true] {
        let (case, node) = new_node(Library::OpenraftJson, Library::OpenraftJson.usual_names());
        node.run_on_redb(WITH_PURGE);
        node.put(&node.redb(), "bytes", b"70000");
        let build = Build { has_state_file, ..Build::new(Import::From) };
        node.run_on_fastlog(&build, WITH_PURGE).unwrap();
        assert_refused(&case, &["other=meta/bytes"]);
        case.raftlog(0, &format!("{ROLLBACK} --redb-key other=meta/bytes"));
        node.assert_like_twin();
    }
}

#[test]
fn the_store_of_another_log_gives_no_tables() {
    let (case, node) = new_node(Library::OpenraftJson, Library::OpenraftJson.usual_names());
    node.run_on_redb(WITH_PURGE);
    node.run_on_fastlog(&Build::new(Import::From), WITH_PURGE).unwrap();
    node.write_redb(&case.path("n/raft.redb.imported"), &[Step::Term(5)]);
    assert_eq!(route(&case), "export-to");
    assert_refused(&case, &[]);
}

#[test]
fn empty_tables_in_the_file_of_the_state_machine_are_no_log() {
    for library in Library::ALL {
        let names = library.usual_names();
        let layout = Some(layout_of_old_node(library, names, &[]));
        for build in
            [Build::declaring(Import::Redb, names), Build { layout, ..Build::new(Import::From) }]
        {
            let (case, node) = new_node(library, names);
            let build = Build { has_state_file: true, ..build };
            node.run_on_fastlog(&build, &[]).unwrap();
            // The redb build's function creates every table, in whichever file it opens.
            node.put(&node.state_file(), "node_id", b"7");
            node.run_on_fastlog(&build, WITH_PURGE).unwrap();
            assert_rolls_back(&case, &node);
        }
    }
}

#[test]
fn empty_tables_in_the_imported_store_are_no_log() {
    let (case, node) = new_node(Library::OpenraftJson, Library::OpenraftJson.usual_names());
    drop(RedbLog::<()>::open(&node.redb(), node.names));
    node.run_on_fastlog(&Build::declaring(Import::From, node.names), WITH_PURGE).unwrap();
    assert_rolls_back(&case, &node);
}
