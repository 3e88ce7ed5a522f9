//! Nodes that have run on the adapters of release 0.10.0. Each has a twin, which got the same calls on redb.

use super::routes::{decompressed, unpack_folder};
use crate::embedding::lives::node::{Build, Import, Library, Node, Step};
use crate::embedding::lives::{assert_refused, assert_rolls_back};
use crate::support::case::Case;
use raftlog_openraft::Error;

const LIBRARIES: [(&str, Library); 2] =
    [("openraft", Library::OpenraftPostcard), ("raft-rs", Library::RaftRs)];
const STATE_KEYS: [(&str, Library); 2] =
    [("state-key-json", Library::OpenraftJson), ("state-key-postcard", Library::OpenraftPostcard)];

fn unpacked(folder: &str) -> Case {
    let case = Case::empty();
    unpack_folder(&decompressed("adapters-0.10.0.tar.xz"), folder, &case.path(""));
    case
}

#[test]
fn a_start_corrects_the_names_that_the_release_has_recorded() {
    for (label, library) in LIBRARIES {
        for way_in in ["joined", "import-redb"] {
            let case = unpacked(&format!("{label}-{way_in}"));
            let node = Node::new(&case.path(""), library, library.own_names());
            node.run_on_fastlog(&Build::declaring(Import::Redb, node.names), &[]).unwrap();
            assert_rolls_back(&case, &node);
        }
    }
}

#[test]
fn a_start_cannot_change_a_key_that_the_release_has_seen() {
    for (label, library) in LIBRARIES {
        let case = unpacked(&format!("{label}-import-redb"));
        let node = Node::new(&case.path(""), library, library.own_names());
        let mut names = library.usual_names();
        names.purged = node.names.purged;
        case.remove("n/raft.redb.imported");
        node.run_on_fastlog(&Build::declaring(Import::Redb, names), &[]).unwrap();
        assert_rolls_back(&case, &node);
    }
}

#[test]
fn a_node_of_import_from_rolls_back_without_another_start() {
    let case = unpacked("raft-rs-import-from");
    let library = Library::RaftRs;
    assert_rolls_back(&case, &Node::new(&case.path(""), library, library.own_names()));
}

#[test]
fn an_imported_store_that_may_be_in_another_codec_needs_an_export() {
    let case = unpacked("openraft-import-from");
    assert_refused(&case, &[]);
    // Its two entries do not show either whether the vote has an `Option`.
    let printed = case.attempt("raftlog inspect n/raft.redb.imported --layout").stdout;
    assert!(String::from_utf8(printed).unwrap().contains("[guessed]"));

    let library = Library::OpenraftPostcard;
    let node = Node::new(&case.path(""), library, library.own_names());
    node.export(&Build::new(Import::From)).unwrap();
    node.assert_like_twin();
}

#[test]
fn a_state_machine_in_a_key_goes_back_while_the_log_continues_it() {
    for (folder, library) in STATE_KEYS {
        let case = unpacked(folder);
        case.raftlog(0, "rollback n");
        Node::new(&case.path(""), library, library.usual_names()).assert_like_twin();
    }
}

#[test]
fn a_state_machine_in_a_key_needs_its_current_file_after_a_purge() {
    for (folder, library) in STATE_KEYS {
        for is_exported in [true, false] {
            let case = unpacked(folder);
            let node = Node::new(&case.path(""), library, library.usual_names());
            let build = Build::new(Import::Redb);
            node.run_on_fastlog(&build, &[Step::Purge]).unwrap();
            node.put(&node.state_file(), "state_machine", br#"{"last_applied":58}"#);
            if is_exported {
                assert!(matches!(node.export(&build), Err(Error::Import { .. })));
                node.export(&Build { has_state_file: true, ..build }).unwrap();
            } else {
                assert_refused(&case, &["state_machine", "--other-tables-from n/state.redb"]);
                case.raftlog(0, "rollback n --other-tables-from n/state.redb");
            }
            node.assert_like_twin();
        }
    }
}

#[test]
fn the_upgrade_steps_for_scripts_work_on_a_node_of_the_release() {
    let case = unpacked("openraft-import-redb");
    case.raftlog(3, "backup n without-state.tar");
    case.out("backup n b.tar --alone");

    let case = unpacked("raft-rs-import-redb");
    case.run(0, "echo old > n/own.bin; raftlog backup n b.tar; echo new > n/own.bin");
    case.raftlog(12, "restore b.tar n --in-place");
    case.out("restore b.tar n --in-place --allow-loss");
    case.run(0, "raftlog rollback n; mkdir disk; mv n/raft.redb disk; ln -s $PWD/disk/raft.redb n");
    for change in ["migrate n --in-place", "rollback n"] {
        case.raftlog(12, change);
        case.out(&format!("{change} --allow-loss other-files"));
    }
    case.run(0, "cp -aL n copy; raftlog migrate copy/raft.redb copy/kept --to fastlog");
    let report = case.report(0, "migrate copy/raft.redb copy/kept --in-place");
    assert_eq!(report["result"]["keeps_existing_log"], true);
}
