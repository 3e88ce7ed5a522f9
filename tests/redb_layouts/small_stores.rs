//! Mistakes of an operator on a small store whose numbers have no names.

use std::fs;

use redb::{Database, TableDefinition};

use crate::support::case::Case;
use crate::support::confirmed_layout;

const LOG: TableDefinition<u64, &[u8]> = TableDefinition::new("raft_log");
const META: TableDefinition<&str, &[u8]> = TableDefinition::new("meta");

/// The term as one byte, and a command.
fn row(index: u8) -> [u8; 6] {
    [2 + index / 6, 4, b's', b'e', b't', b'a' + index % 7]
}

/// Writes `node/raft.redb`, with 30 entries.
fn write_node(case: &Case, node: &str, records: &[(&str, &[u8])]) {
    fs::create_dir(case.path(node)).unwrap();
    let database = Database::create(case.path(&format!("{node}/raft.redb"))).unwrap();
    let transaction = database.begin_write().unwrap();
    for index in 1..=30u8 {
        transaction.open_table(LOG).unwrap().insert(u64::from(index), &row(index)[..]).unwrap();
    }
    for (key, value) in records {
        transaction.open_table(META).unwrap().insert(key, value).unwrap();
    }
    transaction.commit().unwrap();
}

/// A layout whose `hard_state` has the term, the vote and the commit index at these byte offsets.
fn layout([term, vote, commit]: [usize; 3]) -> String {
    format!(
        "version = 1\n[log]\ntable = 'raft_log'\nkey = '{{index}}'\nterm = 'u8'\n\
         [[record]]\ntable = 'meta'\nkey = 'hard_state'\ncurrent_term = 'skip {term}, u8'\n\
         vote = 'skip {vote}, u8, none 0'\ncommit = 'skip {commit}, u8'\n"
    )
}

#[test]
fn a_corrected_layout_does_not_write_back_what_the_conversion_has_misread() {
    // The term is 7, the vote is for node 12, and 20 entries are committed.
    for wrong in [[2, 1, 3], [1, 4, 3], [1, 2, 4]] {
        let case = Case::empty();
        write_node(&case, "n", &[("hard_state", &[0xff, 7, 12, 20, 9])]);
        fs::write(case.path("wrong"), layout(wrong)).unwrap();
        fs::write(case.path("right"), layout([1, 2, 3])).unwrap();
        case.run(0, "cp -r n original && raftlog migrate n --in-place --redb-layout wrong");
        for command in ["migrate n --in-place", "rollback n"] {
            case.says(&format!("{command} --redb-layout right"), 12, &["the conversion has read"]);
        }

        case.out("rollback n");
        case.out("diff n original --redb-layout right");
        case.out("migrate n --in-place --redb-layout right");
        case.says("dump n --last 1", 0, &["term 7   vote 12 in term 7   commit index 20"]);
    }
}

#[test]
fn a_corrected_layout_neither_invents_a_vote_nor_forgets_one() {
    for (read, right) in [([1, 4, 3], [1, 2, 3]), ([1, 2, 3], [1, 4, 3])] {
        let case = Case::empty();
        write_node(&case, "n", &[("hard_state", &[0xff, 7, 0, 20, 9])]);
        fs::write(case.path("wrong"), layout(read)).unwrap();
        fs::write(case.path("right"), layout(right)).unwrap();
        case.out("migrate n --in-place --redb-layout wrong");
        case.says("rollback n --redb-layout right", 12, &["as `vote`", "nothing"]);
    }
}

#[test]
fn a_corrected_term_of_the_entries_leads_to_a_new_conversion() {
    let case = Case::empty();
    write_node(&case, "n", &[("hard_state", &[0xff, 7, 12, 20, 9])]);
    let right = layout([1, 2, 3]);
    fs::write(case.path("wrong"), right.replace("\nterm = 'u8'", "\nterm = 'skip 1, u8'")).unwrap();
    fs::write(case.path("right"), right).unwrap();
    case.out("migrate n --in-place --redb-layout wrong");
    case.says("migrate n --in-place --redb-layout right", 12, &["do not start the node"]);
    case.run(0, "raftlog rollback n && raftlog migrate n --in-place --redb-layout right");
}

#[test]
fn a_fastlog_whose_placeholder_was_replaced_is_not_called_unused() {
    let case = Case::empty();
    write_node(&case, "n", &[("hard_state", br#"{"current_term":7,"voted_for":3}"#)]);
    case.run(0, "cp n/raft.redb old.redb && raftlog migrate n --in-place && raftlog discard n");
    let database = Database::open(case.path("old.redb")).unwrap();
    let transaction = database.begin_write().unwrap();
    transaction.open_table(LOG).unwrap().retain(|index, _| index < 5).unwrap();
    transaction.open_table(LOG).unwrap().insert(5, &row(30)[..]).unwrap();
    transaction.commit().unwrap();
    drop(database);
    case.run(0, "mv old.redb n/raft.redb");
    case.says("migrate n --in-place", 12, &["do not delete either log"]);
}

#[test]
fn a_recreated_state_file_does_not_pass_for_the_one_that_was_split_off() {
    let orders = TableDefinition::<&str, &str>::new("orders");
    for is_purged in [false, true] {
        let case = Case::empty();
        write_node(&case, "n", &[("hard_state", br#"{"current_term":7,"voted_for":3}"#)]);
        let database = Database::open(case.path("n/raft.redb")).unwrap();
        let transaction = database.begin_write().unwrap();
        transaction.open_table(orders).unwrap().insert("first", "paid").unwrap();
        transaction.open_table(LOG).unwrap().retain(|index, _| !is_purged || index > 9).unwrap();
        transaction.commit().unwrap();
        drop(database);
        case.out("migrate n --in-place --other-tables-to n/state.redb");

        case.remove("n/state.redb");
        let database = Database::create(case.path("n/state.redb")).unwrap();
        if is_purged {
            let transaction = database.begin_write().unwrap();
            transaction.open_table(orders).unwrap();
            transaction.commit().unwrap();
        }
        drop(database);
        case.says("verify n", 3, &["R118"]);
        case.says("rollback n", 12, &["state machine"]);
    }
}

#[test]
fn a_young_log_that_fits_postcard_and_bincode_is_asked_about_its_commit_index() {
    let case = Case::empty();
    let logs = TableDefinition::<(u64, u64), &[u8]>::new("shard_log");
    let states = TableDefinition::<u64, &[u8]>::new("shard_state");
    fs::create_dir(case.path("n")).unwrap();
    let database = Database::create(case.path("n/raft.redb")).unwrap();
    let transaction = database.begin_write().unwrap();
    // The term, an optional vote, and the commit index.
    for (group, state) in [(1, &[7, 1, 1, 28][..]), (2, &[7, 1, 3, 26]), (3, &[7, 0, 27])] {
        transaction.open_table(states).unwrap().insert(group, state).unwrap();
        for index in 1..=30 {
            let key = (group, u64::from(index));
            transaction.open_table(logs).unwrap().insert(key, &row(index)[..]).unwrap();
        }
    }
    transaction.commit().unwrap();
    drop(database);

    let plan = "migrate n --in-place --dry-run --redb-key purged=none";
    case.says(plan, 0, &["`varint` or `bincode`"]);

    let layout = confirmed_layout(&case.raftlog(3, "inspect n --layout").0);
    fs::write(case.path("layout"), layout).unwrap();
    case.says(&format!("{plan} --redb-layout layout"), 0, &["works, with `raftlog rollback`"]);
}

#[test]
fn the_backup_of_a_node_with_another_id_in_its_keys_needs_consent() {
    let case = Case::empty();
    let hard_state = br#"{"current_term":7,"voted_for":3}"#;
    for (node, id) in [("n1", b"1"), ("n2", b"2")] {
        write_node(&case, node, &[("hard_state", hard_state), ("node_id", id)]);
    }
    case.out("backup n1 n1.tar");
    case.says("restore n1.tar n2 --in-place --allow-loss", 12, &["node_id", "identity"]);
    case.out("migrate n2 --in-place --other-tables-to n2/state.redb");
    case.says("restore n1.tar n2 --in-place --allow-loss", 12, &["node_id", "identity"]);
    case.out("migrate n1 --in-place --other-tables-to n1/state.redb");
    case.out("restore n1.tar n1 --in-place");
}
