//! The gate compares two logs of a node, and asks before it gives up what only one of them has.

use std::fs;

use serde_json::Value;

use super::RESCUED;
use crate::support::case::Case;
use crate::support::redb_builder::{openraft_json, write_redb};
use crate::support::stores::{write_server, write_snapshot};

const MEMBERS: [(&str, u8); 3] = [("n1", 0), ("n2", 0), ("n3", 0)];
const LOG: &str = "n1/raft/raft.db";
const OLD_LOG: &str = "n1/.raftlog/1/old/raft/raft.db";

/// The first index, the last index and the term of consecutive commands.
type Run = (u64, u64, u64);

fn write_node(case: &Case, dir: &str, runs: &[Run]) {
    let mut commands = Vec::new();
    for &(first, last, term) in runs {
        commands.extend((first..=last).map(|index| (index, term)));
    }
    write_server(&case.path(dir), &MEMBERS, &commands);
}

fn replace_log(case: &Case, log: &str, runs: &[Run]) {
    write_node(case, "other", runs);
    case.run(0, &format!("cp other/raft/raft.db {log} && rm -r other"));
}

/// The node `n1`, with the same entries in `LOG` and in `OLD_LOG`.
fn converted(runs: &[Run]) -> Case {
    let case = Case::empty();
    write_node(&case, "n1", runs);
    // A log is not replaced with an identical file.
    case.edit(LOG, |bytes| bytes.extend([1; 4096]));
    case.out("migrate n1 --to boltdb --in-place");
    case
}

#[track_caller]
fn assert_discard_is_refused(case: &Case, node: &str) {
    case.says(&format!("discard {node}"), 12, &["entries that the node lacks"]);
    assert!(case.path(node).join(".raftlog/1/old/raft/raft.db").exists());
}

#[test]
fn discard_accepts_a_replaced_tail_only_from_a_later_leader() {
    let case = converted(&[(2, 47, 2), (48, 50, 4)]);
    for last_term in [3, 4] {
        replace_log(&case, LOG, &[(2, 47, 2), (48, 55, 3), (56, 60, last_term)]);
        assert_discard_is_refused(&case, "n1");
    }
    replace_log(&case, LOG, &[(2, 47, 2), (48, 55, 3), (56, 60, 5)]);
    case.out("discard n1");
}

#[test]
fn discard_keeps_a_damaged_old_log_that_is_longer_than_the_current_one() {
    let case = converted(&[(2, 50, 2)]);
    replace_log(&case, OLD_LOG, &[(2, 10, 2), (15, 50, 2)]);
    case.out("discard n1 --dry-run");
    replace_log(&case, LOG, &[(2, 30, 2)]);
    assert_discard_is_refused(&case, "n1");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn discard_notices_a_further_loss_even_if_the_journal_lacks_the_last_entries() {
    let case = Case::at(RESCUED);
    case.out("rewind consul --before 40 --out shorter");
    case.out("rewind consul --before 50 --in-place --allow-loss");
    case.edit("consul/.raftlog/1.applied", |bytes| {
        let mut journal: Value = serde_json::from_slice(bytes).unwrap();
        journal.as_object_mut().unwrap().remove("ends").unwrap();
        *bytes = journal.to_string().into_bytes();
    });
    case.out("discard consul --dry-run");
    case.run(0, "rm -r consul/raft && mv shorter/raft consul");
    assert_discard_is_refused(&case, "consul");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn an_accepted_loss_covers_only_the_entries_that_the_node_had_then() {
    for (last, code) in [(50, 0), (40, 12)] {
        let case = converted(&[(2, 50, 2)]);
        replace_log(&case, LOG, &[(2, last, 2)]);
        write_node(&case, "earlier/n1", &[(2, 30, 2)]);
        case.out("backup earlier/n1 b.tar");
        case.out("restore b.tar n1 --in-place --allow-loss");
        case.raftlog(code, "discard n1");
    }
}

#[test]
fn a_revert_needs_consent_for_an_old_log_that_has_lost_entries_before_its_end() {
    let case = converted(&[(2, 50, 2)]);
    let intact = fs::read(case.path(LOG)).unwrap();
    replace_log(&case, OLD_LOG, &[(2, 10, 2), (15, 50, 2)]);
    case.says("revert n1", 12, &["with the old files it has errors"]);
    assert!(fs::read(case.path(LOG)).unwrap() == intact);
}

#[test]
fn a_backup_that_shares_no_command_since_the_first_entry_is_from_another_cluster() {
    let case = Case::empty();
    write_node(&case, "n1", &[(2, 10, 2)]);
    write_node(&case, "other/n1", &[(2, 20, 3)]);
    case.out("backup other/n1 b.tar");
    case.says("restore b.tar n1 --in-place --allow-loss", 12, &["another cluster"]);
}

#[test]
fn a_longer_log_makes_up_only_for_a_snapshot_that_follows_from_the_entries() {
    for (snapshot_index, code) in [(10, 0), (15, 12)] {
        let case = Case::empty();
        write_node(&case, "n1", &[(2, 10, 2)]);
        write_snapshot(&case.path("n1/raft"), (2, snapshot_index), &["n1", "n2", "n3"]);
        write_node(&case, "later/n1", &[(2, 20, 2)]);
        case.out("backup later/n1 b.tar");
        case.raftlog(code, "restore b.tar n1 --in-place");
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_same_log_does_not_make_up_for_a_state_file_with_more_writes_than_entries() {
    let case = Case::at(RESCUED);
    case.out("backup etcd-earlier b.tar");
    case.run(0, "cp etcd-restored/member/snap/db etcd-earlier/member/snap");
    case.says("restore b.tar etcd-earlier --in-place", 12, &["only the node's state file has"]);
}

#[test]
fn a_vote_that_only_one_of_two_logs_shows_leaves_the_loss_uncertain() {
    let case = Case::empty();
    for (node, vote) in [("read", 1_u64.to_le_bytes().to_vec()), ("unread", vec![255, 254, 253])] {
        let records = vec![("current_term", 3_u64.to_le_bytes().to_vec()), ("voted_for", vote)];
        fs::create_dir(case.path(node)).unwrap();
        let log = case.path(node).join("raft.redb");
        write_redb(&log, &[("logs", openraft_json(9))], &[("meta", records)]);
    }
    case.out("backup read read.tar");
    case.out("backup unread unread.tar");
    case.says("restore read.tar unread --in-place", 12, &["cannot confirm"]);
    case.says("restore unread.tar read --in-place", 12, &["cannot confirm"]);
}
