//! `migrate --own-records` and its rollback: the tables that go with the log, and the refusals.

use std::fs;

use super::node::{CONVERT, FASTLOG, LATER_VOTE, Node, REDB_FILE, STATE_FILE, append};
use crate::support::{names_in, redb};

const REFUSED: i32 = 12;
const SPLIT: &str = "--other-tables-to node/state.redb";
/// The most that a conversion keeps in keys.
const KEY_BYTES_MAX: usize = 4 << 20;

/// Adds a small state machine and an empty table to the redb `file`.
fn add_state_machine(node: &Node, file: &str) {
    node.write_redb(file, "kv", &[("a", b"1"), ("b", b"2")]);
    node.write_redb(file, "sessions", &[]);
}

#[test]
fn strict_accepts_every_ordinary_log() {
    for number in 1..=8 {
        let node = Node::on_redb(&format!("k{number}"));
        node.says(&format!("{CONVERT} --strict"), 0, &["rollback: works"]);
    }
}

#[test]
fn a_named_encoding_keeps_its_rows() {
    for name in ["real-nodedb-purged", "real-tatara-purged"] {
        let node = Node::joining();
        fs::copy(redb("redb-real", name), node.path(REDB_FILE)).unwrap();
        fs::copy(node.path(REDB_FILE), node.path("old.redb")).unwrap();
        node.out(CONVERT);
        node.out("diff node old.redb");
        node.out("rollback node");
        node.out("diff node old.redb");
    }
}

#[test]
fn a_small_state_machine_stays_in_keys() {
    let node = Node::on_redb("k3");
    add_state_machine(&node, REDB_FILE);
    node.out(CONVERT);
    node.with_store(|store| {
        assert_eq!(store.list("kv").len(), 2);
        store.set("kv", "b", "3").unwrap();
    });
    node.out("rollback node");
    add_state_machine(&node, "k3/raft.redb");
    node.write_redb("k3/raft.redb", "kv", &[("b", b"3")]);
    node.assert_same_as("k3/raft.redb");
}

#[test]
fn a_large_state_machine_needs_a_file_of_its_own() {
    let node = Node::on_redb("k3");
    let large = vec![7; KEY_BYTES_MAX];
    node.write_redb(REDB_FILE, "kv", &[("a", &large)]);
    node.says(CONVERT, REFUSED, &["more than 4 MiB", SPLIT]);
    node.out(&format!("{CONVERT} {SPLIT}"));
    node.write_redb("node/state.redb", "kv", &[("b", b"2")]);

    fs::rename(node.path("node/state.redb"), node.path("away.redb")).unwrap();
    node.says("rollback node", REFUSED, &["--other-tables-from"]);
    fs::rename(node.path("away.redb"), node.path("node/state.redb")).unwrap();
    node.out("rollback node");
    node.write_redb("k3/raft.redb", "kv", &[("a", &large), ("b", b"2")]);
    node.assert_same_as("k3/raft.redb");
}

#[test]
fn a_split_never_moves_a_table_that_may_have_the_vote() {
    let node = Node::on_redb("k4").with_state_in(STATE_FILE);
    add_state_machine(&node, REDB_FILE);
    node.write_redb(REDB_FILE, "stable", &[("last_applied", &198_u64.to_le_bytes())]);
    node.out(&format!("{CONVERT} {SPLIT}"));
    node.with_store(|store| {
        assert_eq!(store.list("stable").len(), 2);
        assert_eq!(store.list("kv").len(), 0);
    });

    let node = Node::on_redb("k3");
    node.write_redb(REDB_FILE, "stable", &[("state", &vec![7; KEY_BYTES_MAX])]);
    node.says(&format!("{CONVERT} {SPLIT}"), REFUSED, &["more than 4 MiB"]);
    assert_eq!(names_in(&node.path("node")), ["raft.redb"]);
}

#[test]
fn a_table_that_nobody_has_shown_needs_a_line_in_the_layout() {
    let node = Node::converted("k3");
    node.set("extra", "key", "value");
    assert_ne!(node.report(0, "inspect node")["result"]["rollback"]["route"], "migrate");
    node.says("rollback node", REFUSED, &["\"extra\"", "types.\"TABLE\""]);

    let line = "[file]\ntypes.\"extra\" = \"&str -> &[u8]\"\n";
    let layout = node.out("inspect node --layout").replace("[file]\n", line);
    fs::write(node.path("raft.layout"), layout).unwrap();
    node.out("migrate node --in-place --redb-layout raft.layout");
    node.out("rollback node");
    node.write_redb("k3/raft.redb", "extra", &[("key", b"value")]);
    node.assert_same_as("k3/raft.redb");
}

#[test]
fn a_key_that_its_table_cannot_hold_stops_the_rollback() {
    let node = Node::converted("k7");
    node.set("stable", "version", "one");
    node.says("rollback node", REFUSED, &["version", "not a valid u64"]);
    node.assert_has_own_records(FASTLOG);
}

#[test]
fn a_new_node_without_a_layout_says_that_its_rollback_needs_one() {
    let node = Node::joining();
    node.with_store(|store| {
        store.set("stable", "hard_state", LATER_VOTE).unwrap();
        append(store, 1..=200, 5);
    });
    assert_ne!(node.report(0, "inspect node")["result"]["rollback"]["route"], "migrate");
    node.says("rollback node", REFUSED, &["--redb-layout"]);
    fs::write(node.path("raft.layout"), node.out("inspect k3 --layout")).unwrap();
    node.out("rollback node --redb-layout raft.layout");
    node.says("inspect node", 0, &["term 5   vote 3 in term 5"]);
}

#[test]
fn a_new_node_creates_every_table_of_its_layout() {
    let node = Node::joining();
    add_state_machine(&node, "k3/raft.redb");
    node.with_layout(&node.out("inspect k3 --layout"), |store| {
        store.set("kv", "a", "1").unwrap();
    });
    node.out("rollback node");
    node.says("inspect node -v", 0, &["kv", "sessions", "logs", "stable"]);
}

#[test]
fn a_fastlog_with_a_hard_state_does_not_become_one_with_own_records() {
    let node = Node::on_redb("k1");
    node.out("migrate node --in-place");
    node.says(CONVERT, REFUSED, &["`revert`", "`rollback`"]);
}

#[test]
fn a_repeated_conversion_changes_nothing() {
    let node = Node::converted("k3");
    node.set("stable", "hard_state", LATER_VOTE);
    node.says(CONVERT, 0, &["nothing was changed"]);
    node.says("migrate node --in-place", 0, &["nothing was changed"]);
    node.assert_has_own_records(FASTLOG);
}

#[test]
fn a_plain_copy_replaces_its_redb_file_only_if_that_is_unchanged() {
    let copy = format!("migrate {REDB_FILE} {FASTLOG} --own-records");
    let unchanged = Node::on_redb("k4");
    unchanged.out(&copy);
    let keep = format!("{copy} --in-place");
    unchanged.out(&keep);
    unchanged.with_store(|store| assert_eq!(store.last_index(), Some(200)));

    let changed = Node::on_redb("k4");
    changed.out(&copy);
    changed.write_redb(REDB_FILE, "stable", &[("hard_state", &[5, 1, 3, 0xc6, 1])]);
    changed.says(&keep, REFUSED, &["has changed since it was converted"]);
}

#[test]
fn several_groups_and_other_formats_are_refused() {
    let node = Node::joining();
    fs::copy(redb("redb-schema", "schema-tuple"), node.path(REDB_FILE)).unwrap();
    node.says(CONVERT, REFUSED, &["single log", "without --own-records"]);
    node.says("migrate k3 new.db --to boltdb --own-records", 2, &["only for targets of format"]);
}

#[test]
fn a_node_that_has_voted_before_its_first_entry_converts_with_the_layout_of_a_peer() {
    let node = Node::joining();
    fs::write(node.path("raft.layout"), node.out("inspect k3 --layout")).unwrap();
    node.write_redb(REDB_FILE, "stable", &[("hard_state", LATER_VOTE.as_bytes())]);
    node.says("verify node --redb-layout raft.layout", REFUSED, &["\"logs\""]);

    let vote = br#"{"term":1,"vote":2,"commit":0}"#;
    node.write_redb(REDB_FILE, "stable", &[("hard_state", vote)]);
    node.out(&format!("{CONVERT} --redb-layout raft.layout"));
    node.with_store(|store| {
        assert_eq!(store.get("stable", "hard_state").as_deref(), Some(&vote[..]));
        store.set("stable", "hard_state", LATER_VOTE).unwrap();
        append(store, 1..=200, 5);
    });
    node.out("rollback node");
    node.says("inspect node", 0, &["1 … 200", "term 5   vote 3 in term 5"]);
}

#[test]
fn a_log_that_a_snapshot_has_emptied_is_sound_in_both_forms() {
    let node = Node::converted("k3");
    node.with_store(|store| {
        store.delete_rows(..).unwrap();
        store.set("stable", "hard_state", r#"{"term":5,"vote":3,"commit":900}"#).unwrap();
    });
    node.out("verify node");
    node.out("rollback node");
    node.out("verify node");
}
