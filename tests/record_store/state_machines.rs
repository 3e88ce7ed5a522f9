//! No command loses a state machine, or a vote, because the two are in different files.

use super::node::{CONVERT, LATER_VOTE, Node, REDB_FILE, STATE_FILE, append};

const REFUSED: i32 = 12;

/// A new node with the entries 1 to 20. Its peers have the tables `kv` and `node` in their redb files.
fn joined_node() -> Node {
    let node = Node::joining();
    node.write_redb("k3/raft.redb", "kv", &[("a", b"1")]);
    node.write_redb("k3/raft.redb", "node", &[("name", b"one")]);
    node.with_layout(&node.out("inspect k3 --layout"), |store| {
        store.set("stable", "hard_state", r#"{"term":5,"vote":3,"commit":20}"#).unwrap();
        append(store, 1..=20, 5);
    });
    node
}

#[test]
fn a_damaged_state_file_hides_no_later_vote_from_a_restore() {
    let node = Node::on_redb("k4").with_state_in(STATE_FILE);
    node.write_redb(REDB_FILE, "kv", &[("a", b"a row to damage")]);
    node.out(&format!("{CONVERT} --other-tables-to {STATE_FILE}"));
    node.out("backup node node.tar.gz");
    node.set("stable", "hard_state", [9, 1, 3, 0xc6, 1]);
    node.edit(STATE_FILE, |bytes| {
        let at = bytes.windows(9).position(|it| it == b"to damage").unwrap();
        bytes[at..at + 9].fill(0);
    });
    node.says("restore node.tar.gz node --in-place", REFUSED, &["--allow-loss entries,vote"]);
    let report = node.report(1, "verify node");
    assert_eq!(report["result"]["stores"][0]["rollback_ready"], false);
}

#[test]
fn a_new_node_gets_the_tables_of_the_file_beside_its_log() {
    let node = joined_node().with_state_in(STATE_FILE);
    node.write_redb(STATE_FILE, "kv", &[("a", b"1")]);
    node.with_store(|store| {
        store.set("node", "name", "two").unwrap();
        store.delete_rows(..=10).unwrap();
    });
    node.says("inspect node", 0, &["works, with"]);
    node.says("rollback node", 0, &["state.redb: 1 table (kv) with 1 row"]);
    node.says("discard node --dry-run --json", 0, &["\"unconfirmed_rollback\": true"]);
}

#[test]
fn a_state_file_that_is_older_than_the_log_is_not_merged() {
    let node = Node::on_redb("k3").with_state_in(STATE_FILE);
    node.write_redb(REDB_FILE, "machine", &[("last_applied", &198_u64.to_le_bytes())]);
    node.out(&format!("{CONVERT} --other-tables-to {STATE_FILE}"));
    node.with_store(|store| {
        store.set("stable", "hard_state", LATER_VOTE).unwrap();
        append(store, 201..=220, 5);
        store.delete_rows(..=210).unwrap();
    });
    node.says("rollback node", REFUSED, &["stale-state-machine"]);
}

#[test]
fn a_state_machine_that_was_left_behind_is_missed() {
    let node = Node::on_redb("k3");
    node.write_redb(REDB_FILE, "stable", &[("last_applied", &198_u64.to_le_bytes())]);
    node.write_redb(REDB_FILE, "kv", &[("a", &vec![7; 5 << 20])]);
    assert!(!node.out(&format!("{CONVERT} --allow-loss other-tables")).contains("works"));
    node.says("rollback node", REFUSED, &["left behind"]);
}

#[test]
fn a_declared_state_file_is_merged_wherever_it_is() {
    for file in ["node/a/b/state.redb", "elsewhere/state.redb"] {
        let node = Node::joining().with_state_in(file);
        node.write_redb("k3/raft.redb", "kv", &[]);
        std::fs::create_dir_all(node.path(file).parent().unwrap()).unwrap();
        node.write_redb(file, "kv", &[("a", b"1")]);
        node.with_layout(&node.out("inspect k3 --layout"), |store| append(store, 1..=20, 5));
        node.says("rollback node", 0, &["state.redb: 1 table (kv) with 1 row"]);
    }
}

#[test]
fn a_declared_state_file_is_checked_and_moves_with_its_node() {
    let node = joined_node().with_state_in(STATE_FILE);
    node.write_redb(STATE_FILE, "kv", &[("a", b"1")]);
    node.with_store(|store| store.delete_rows(..=10).unwrap());
    node.out("backup node node.tar.gz");
    node.out("restore node.tar.gz restored");
    node.out("diff node restored");
    std::fs::remove_file(node.path(STATE_FILE)).unwrap();
    node.says("verify node", 3, &["R118", "is missing"]);
    node.says("rollback node", REFUSED, &["--other-tables-from"]);
    node.says("rollback restored", 0, &["restored/state.redb: 1 table (kv) with 1 row"]);
}

#[test]
fn a_node_that_keeps_its_tables_needs_no_row_of_them_and_no_other_file() {
    let node = joined_node();
    node.write_redb(STATE_FILE, "kv", &[("a", b"1")]);
    node.with_store(|store| store.delete_rows(..=10).unwrap());
    node.says("inspect node", 0, &["works, with"]);
    node.out("rollback node");
    assert!(node.path(STATE_FILE).exists());
}

#[test]
fn the_first_start_must_agree_with_the_conversion() {
    let split = format!("{CONVERT} --other-tables-to {STATE_FILE}");
    for (state_file, wrong, right) in
        [(Some(STATE_FILE), CONVERT, &*split), (None, &split, CONVERT)]
    {
        let mut node = Node::on_redb("k3");
        node.state_file = state_file;
        node.write_redb(REDB_FILE, "kv", &[("a", b"1")]);
        node.out(wrong);
        let refusal = node.start("k3's layout").unwrap_err().to_string();
        assert!(refusal.contains("`raftlog revert DIR`"), "{refusal}");
        node.out("revert node");
        node.out(right);
        node.with_store(|store| assert_eq!(store.last_index(), Some(200)));
    }

    let node = Node::on_redb("k3").with_state_in("node/machine.redb");
    node.write_redb(REDB_FILE, "kv", &[("a", b"1")]);
    node.out(&split);
    assert!(node.start("").is_err());
    std::fs::rename(node.path(STATE_FILE), node.path("node/machine.redb")).unwrap();
    node.set("stable", "hard_state", LATER_VOTE);
    node.says("rollback node", 0, &["machine.redb: 1 table (kv) with 1 row"]);
}

/// A converted node that has run with its state machine in [`STATE_FILE`], and is compacted up to entry 150.
fn split_node() -> Node {
    let node = Node::on_redb("k3").with_state_in(STATE_FILE);
    node.write_redb(REDB_FILE, "kv", &[("a", b"1")]);
    node.out(&format!("{CONVERT} --other-tables-to {STATE_FILE}"));
    node.with_store(|store| store.delete_rows(..=150).unwrap());
    node
}

#[test]
fn a_later_start_cannot_leave_the_state_machine_behind() {
    let mut node = split_node();
    node.write_redb("node/new.redb", "kv", &[]);
    for wrong in [None, Some("node/new.redb"), Some("node/missing.redb")] {
        node.state_file = wrong;
        assert!(node.start("").is_err(), "{wrong:?}");
    }
    std::fs::rename(node.path(STATE_FILE), node.path("node/new.redb")).unwrap();
    node.state_file = Some(STATE_FILE);
    assert!(node.start("").is_err());
    node.state_file = Some("node/new.redb");
    node.with_store(|_| {});
    node.says("rollback node", 0, &["new.redb: 1 table (kv) with 1 row"]);

    let mut node = Node::converted("k3");
    node.with_store(|_| {});
    node.state_file = Some(STATE_FILE);
    assert!(node.start("").is_err());
}

#[test]
fn a_state_file_that_was_created_anew_is_not_merged() {
    let node = split_node();
    std::fs::remove_file(node.path(STATE_FILE)).unwrap();
    node.write_redb(STATE_FILE, "kv", &[]);
    node.says("inspect node", 0, &["is refused"]);
    node.says("rollback node", REFUSED, &["has no rows"]);
}

#[test]
fn the_layout_shows_the_age_of_a_state_file() {
    let node = Node::on_redb("k3").with_state_in(STATE_FILE);
    node.write_redb(REDB_FILE, "sm_meta", &[("applied", b"198")]);
    node.out(&format!("{CONVERT} --other-tables-to {STATE_FILE}"));
    node.with_store(|store| {
        store.set("stable", "hard_state", LATER_VOTE).unwrap();
        append(store, 201..=220, 5);
        store.delete_rows(..=210).unwrap();
    });
    node.says("verify node", 3, &["R118"]);
    node.says("rollback node", REFUSED, &["stale-state-machine"]);
    node.write_redb(STATE_FILE, "sm_meta", &[("applied", b"215")]);
    node.out("rollback node");
}

#[test]
fn a_new_node_whose_log_is_complete_needs_no_state_file_yet() {
    let node = Node::joining().with_state_in(STATE_FILE);
    node.with_layout(&node.out("inspect k3 --layout"), |store| append(store, 1..=20, 5));
    node.out("rollback node");
}

#[test]
fn a_declared_file_of_which_the_layout_knows_nothing_is_merged_only_on_request() {
    let node = Node::joining().with_state_in(STATE_FILE);
    node.with_layout(&node.out("inspect k3 --layout"), |store| append(store, 1..=20, 5));
    node.write_redb(STATE_FILE, "kv", &[("a", b"1")]);
    node.says("rollback node", REFUSED, &["lists none of its tables"]);
    node.out(&format!("rollback node --other-tables-from {STATE_FILE} --dry-run"));
    node.json("rollback node --allow-loss state-machine");
    node.says("inspect node", 0, &["Raft log in redb"]);
    assert!(node.path(STATE_FILE).exists());
}

#[test]
fn keys_that_the_new_build_has_abandoned_do_not_replace_its_state_file() {
    let mut node = Node::on_redb("k3");
    let write_state = |node: &Node, file: &str, value: &[u8], applied: u64| {
        node.write_redb(file, "kv", &[("a", value)]);
        node.write_redb(file, "kv_meta", &[("last_applied", &applied.to_le_bytes())]);
    };
    write_state(&node, REDB_FILE, b"old", 190);
    node.out(CONVERT);
    node.with_store(|_| {});
    write_state(&node, STATE_FILE, b"new", 198);
    node.state_file = Some(STATE_FILE);
    node.with_store(|_| {});
    node.says("inspect node", 0, &["is refused"]);
    node.says("rollback node", REFUSED, &["both the log and", "\"kv\""]);
    node.with_store(|store| {
        store.remove("kv", "a").unwrap();
        store.remove("kv_meta", "last_applied").unwrap();
    });
    node.out("rollback node");
    write_state(&node, "k3/raft.redb", b"new", 198);
    node.assert_same_as("k3/raft.redb");
}

#[test]
fn a_second_file_of_the_redb_build_stays_even_if_it_has_a_table_of_the_same_name() {
    let node = Node::on_redb("k3");
    node.write_redb(REDB_FILE, "info", &[("version", b"1")]);
    node.write_redb(STATE_FILE, "info", &[("version", b"2")]);
    node.write_redb(STATE_FILE, "kv", &[("a", b"1")]);
    node.out(CONVERT);
    node.out("rollback node");
    node.write_redb("k3/raft.redb", "info", &[("version", b"1")]);
    node.assert_same_as("k3/raft.redb");
    assert!(node.path(STATE_FILE).exists());
}
