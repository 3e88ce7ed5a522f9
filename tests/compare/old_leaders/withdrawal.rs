//! `repair --withdraw-grants`.

use std::collections::BTreeMap;

use redb2::{Database, ReadableTable, TableDefinition};

use super::{ALL, CODECS, LOG, Log};
use crate::support::case::Case;

const WITHDRAW: &str = "repair n1 --in-place --withdraw-grants";

/// The records of a group, as its application reads them.
pub(super) fn records(case: &Case, node: &str, table: &str) -> BTreeMap<String, Vec<u8>> {
    let database = Database::open(case.path(node).join("log.redb")).unwrap();
    let transaction = database.begin_read().unwrap();
    let table = transaction.open_table(TableDefinition::<&str, &[u8]>::new(table)).unwrap();
    let rows = table.iter().unwrap().map(Result::unwrap);
    rows.map(|(key, value)| (key.value().to_owned(), value.value().to_vec())).collect()
}

#[test]
fn it_changes_only_the_flag_in_every_codec() {
    for codec in CODECS {
        let log = Log { codec, ..LOG };
        let case = log.cluster(&[20, 30, 30]);
        case.says(ALL, 1, &["R140", "--withdraw-grants", "start only"]);
        case.says(WITHDRAW, 0, &["withdrawn in 1 group"]);
        let expected = Log { is_granted: false, ..log }.cluster(&[20]);
        assert_eq!(records(&case, "n1", "meta"), records(&expected, "n1", "meta"), "{codec}");
        case.raftlog(0, &format!("diff n1 {}", expected.path("n1").display()));
        case.raftlog(0, ALL);
    }
}

#[test]
fn it_can_be_planned_repeated_and_reverted() {
    let case = LOG.cluster(&[20, 30, 30]);
    case.run(0, "chmod 640 n1/log.redb; cp n1/log.redb before");
    case.says(&format!("{WITHDRAW} --dry-run"), 0, &["will be withdrawn"]);
    case.run(0, "cmp before n1/log.redb");
    case.raftlog(0, WITHDRAW);
    case.prints(0, "stat -c %a n1/log.redb", "640");
    case.says(WITHDRAW, 0, &["no grant to withdraw"]);
    case.run(0, "raftlog revert n1 && cmp before n1/log.redb");
}

#[test]
fn a_group_that_is_changing_its_members_keeps_its_grant_and_gets_a_start_order() {
    let case = Log { group: "_1", ..LOG }.cluster(&[20, 30, 30]);
    Log { group: "_2", change: Some((20, &[1, 2, 3])), ..LOG }.write_all(&case, &[20, 30, 30]);
    let before = records(&case, "n1", "meta_2");
    case.says(WITHDRAW, 3, &["withdrawn in 1 group", "may still resume in group 2"]);
    assert_eq!(records(&case, "n1", "meta_2"), before);
    let printed = case.says(ALL, 1, &["group 2", "start only n2 and n3"]);
    assert!(!printed.contains("--withdraw-grants"), "{printed}");

    case.raftlog(0, "migrate n1 --in-place");
    case.says(WITHDRAW, 3, &["nothing was changed", "may still resume in group 2"]);
    case.says(ALL, 1, &["group 2", "start only n2 and n3"]);
}

#[test]
fn without_a_commit_index_a_leader_that_removes_itself_keeps_its_grant() {
    for (voters, code) in [(&[2, 3][..], 3), (&[1, 2], 0)] {
        let case = Log { change: Some((18, voters)), stores_commit: false, ..LOG }.cluster(&[20]);
        case.raftlog(code, WITHDRAW);
    }
}

#[test]
fn it_changes_each_file_if_each_group_has_its_own() {
    let case = LOG.cluster(&[20, 30, 40]);
    case.run(0, "mkdir node; for n in 1 2 3; do mv n$n/log.redb node/group-$n.redb; done");
    case.says("repair node --in-place --withdraw-grants", 0, &["withdrawn in 3 groups"]);
    let expected = Log { is_granted: false, ..LOG }.cluster(&[20, 30, 40]);
    case.run(0, "for n in 1 2 3; do mv node/group-$n.redb n$n/log.redb; done");
    for node in ["n1", "n2", "n3"] {
        assert_eq!(records(&case, node, "meta"), records(&expected, node, "meta"));
    }
}

#[test]
fn a_layout_says_where_the_flag_is_and_whether_the_entries_are_decoded() {
    let case = Log { stores_commit: false, ..LOG }.cluster(&[20]);
    let layout = "version = 1\n[log]\ntable = 'logs'\nkey = '{index}'\nterm = 'json log_id.leader_id.term'\n\
        CODEC\n[[record]]\ntable = 'meta'\nkey = 'vote'\ncurrent_term = 'json leader_id.term'\n\
        vote = 'json leader_id.node_id'\nFLAG\n";
    let withdraw = |codec: &str, flag: &str, code: i32, wanted: &str| {
        let layout = layout.replace("CODEC", codec).replace("FLAG", flag);
        std::fs::write(case.path("layout"), layout).unwrap();
        case.says(&format!("{WITHDRAW} --redb-layout layout"), code, &[wanted]);
    };
    let flag = "granted = 'json committed'";
    withdraw("", "", 3, "cannot find the flag");
    withdraw("", flag, 3, "cannot decode its uncommitted entries");
    withdraw("codec = 'openraft-json'", flag, 0, "withdrawn in 1 group");
    let expected = Log { stores_commit: false, is_granted: false, ..LOG }.cluster(&[20]);
    assert_eq!(records(&case, "n1", "meta"), records(&expected, "n1", "meta"));
}

#[test]
fn it_refuses_a_running_node_a_damaged_log_and_a_server() {
    let case = LOG.cluster(&[200]);
    let running = Database::open(case.path("n1/log.redb")).unwrap();
    case.raftlog(11, WITHDRAW);
    drop(running);

    case.edit("n1/log.redb", |bytes| {
        let text = b"key 100";
        let start = bytes.windows(text.len()).position(|window| window == text).unwrap();
        bytes[start] = b'K';
    });
    case.run(0, "cp n1/log.redb before");
    case.raftlog(1, WITHDRAW);
    case.run(0, "cmp before n1/log.redb");

    let server = Case::of("dkron-single");
    server.says("repair . --in-place --withdraw-grants", 12, &["has no grants"]);
}
