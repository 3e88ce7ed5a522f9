//! The other commands on a log with own records.

use super::node::{CONVERT, FASTLOG, LATER_VOTE, Node, REDB_FILE, append};
use crate::support::copy_tree;

const REFUSED: i32 = 12;

/// A vote of k4 in the term 5.
const LATER_VOTE_OF_K4: [u8; 5] = [5, 1, 3, 0xc6, 1];

/// A node of k3 that has voted in the term 5, and has the entries up to 210.
fn node_that_has_run() -> Node {
    let node = Node::converted("k3");
    node.with_store(|store| {
        store.set("stable", "hard_state", LATER_VOTE).unwrap();
        append(store, 201..=210, 5);
    });
    node
}

#[track_caller]
fn assert_has_later_vote(node: &Node) {
    node.assert_has_own_records(FASTLOG);
    let vote = node.with_store(|store| store.get("stable", "hard_state")).unwrap();
    assert_eq!(&*vote, LATER_VOTE.as_bytes());
}

#[test]
fn the_term_and_the_vote_come_from_the_current_keys() {
    let node = node_that_has_run();
    node.says("inspect node", 0, &["term 5   vote 3 in term 5   commit index 200"]);
    node.with_store(|store| append(store, 211..=211, 6));
    node.says("verify node", 1, &["term 6"]);
}

#[test]
fn a_vote_that_no_layout_shows_is_unknown_and_no_warning() {
    let converted = Node::converted("k4");
    let joined = Node::joining();
    joined.set("stable", "hard_state", LATER_VOTE);
    for node in [&converted, &joined] {
        node.says("inspect node", 0, &["term unknown   vote unknown"]);
        node.out("verify node --strict");
    }
    assert!(!converted.out("inspect node --layout").contains("no_commit"));
    converted.out("rollback node");
    converted.out("verify node --strict");
}

#[test]
fn the_mark_survives_purges_a_copy_and_a_backup() {
    let node = node_that_has_run();
    node.with_store(|store| {
        append(store, 211..=600, 5);
        store.delete_rows(..=590).unwrap();
    });
    assert_has_later_vote(&node);
    node.out("migrate node copy.fastlog --to fastlog");
    node.assert_has_own_records("copy.fastlog");
    node.out("backup node node.tar.gz --alone");
    node.remove("node");
    node.out("restore node.tar.gz node");
    assert_has_later_vote(&node);
    node.out("rollback node");
}

#[test]
fn the_mark_survives_a_repair() {
    let without_anchor = node_that_has_run();
    without_anchor.remove(&format!("{FASTLOG}/anchor.fastlog"));
    without_anchor.out("repair node --in-place");
    assert_has_later_vote(&without_anchor);

    let without_name = node_that_has_run();
    without_name.damage("own-records");
    without_name.out("repair node --in-place");
    assert_has_later_vote(&without_name);

    let without_entry = node_that_has_run();
    without_entry.damage(r#"{"index":100,"#);
    without_entry.out("repair node --in-place --base k3");
    assert_has_later_vote(&without_entry);
    without_entry.out("rollback node");
}

#[test]
fn a_repair_installs_no_earlier_value_of_a_damaged_key() {
    let node = node_that_has_run();
    node.set("stable", "hard_state", r#"{"term":6,"vote":1,"commit":200}"#);
    node.damage(r#"{"term":6,"#);
    node.says("repair node --in-place", REFUSED, &["a later vote may be missing"]);
}

#[test]
fn a_node_that_was_only_started_can_go_back() {
    for application in ["k3", "k4"] {
        let node = Node::converted(application);
        node.out("backup node node.tar.gz");
        node.with_store(|_| ());
        node.out(&format!("diff node {application}"));
        node.out("restore node.tar.gz node --in-place --dry-run");
        node.out("revert node");
        node.assert_same_as(&format!("{application}/raft.redb"));
    }
}

#[test]
fn a_changed_key_stops_revert_and_restore_and_is_a_difference() {
    let changes: [(&str, &str, &[u8], &str); 2] = [
        ("k4", "hard_state", &LATER_VOTE_OF_K4, "--allow-loss entries,vote"),
        ("k3", "version", b"2", "the application's keys"),
    ];
    for (application, key, value, words) in changes {
        let node = Node::converted(application);
        node.out("backup node node.tar.gz");
        node.set("stable", key, value);
        node.says("revert node", REFUSED, &[words]);
        node.says("restore node.tar.gz node --in-place", REFUSED, &[words]);
        node.says(&format!("diff node {application}"), 1, &["DIFFERENT", key]);
        node.says("diff node node.tar.gz", 1, &["DIFFERENT", key]);
    }
}

#[test]
fn a_rollback_is_not_reverted_once_the_redb_build_has_voted() {
    let node = Node::converted("k4");
    node.out("rollback node");
    node.write_redb(REDB_FILE, "stable", &[("hard_state", &LATER_VOTE_OF_K4)]);
    node.says("revert node", REFUSED, &["--allow-loss entries,vote", CONVERT]);
    node.out(CONVERT);
    let vote = node.with_store(|store| store.get("stable", "hard_state")).unwrap();
    assert_eq!(*vote, LATER_VOTE_OF_K4);
}

#[test]
fn a_converted_node_agrees_with_its_peers_on_redb() {
    let node = Node::on_redb("k3");
    copy_tree(&node.path("k3"), &node.path("peer"));
    node.out(CONVERT);
    node.says("diff node peer", 0, &["identical", "state equal"]);
}
