//! A restore withdraws the grant, so that no further command is needed.

use redb2::Database;

use super::withdrawal::records;
use super::{ALL, CODECS, LOG, Log};
use crate::support::case::Case;
use crate::support::{names_in, quick_or_ci};

const ELECTION: &str = "An election follows";

fn backed_up(log: Log) -> Case {
    let case = log.cluster(&[20]);
    case.run(0, "chmod 640 n1/log.redb; raftlog backup n1 b.tar");
    case
}

#[track_caller]
fn assert_grant(case: &Case, node: &str, log: Log, is_granted: bool) {
    let expected = Log { is_granted, ..log }.cluster(&[20]);
    assert_eq!(records(case, node, "meta"), records(&expected, "n1", "meta"), "{node}");
}

#[test]
fn every_kind_of_restore_withdraws_the_grant() {
    for codec in CODECS.into_iter().take(quick_or_ci(1, usize::MAX)) {
        let log = Log { codec, ..LOG };
        let case = backed_up(log);
        case.says("restore b.tar plain --dry-run", 0, &[ELECTION]);
        case.says("restore b.tar plain", 0, &[ELECTION]);
        case.prints(0, "raftlog restore - piped < b.tar", ELECTION);
        case.run(
            0,
            "mkdir empty; raftlog backup n1/log.redb file.tar; raftlog restore file.tar of-file",
        );
        case.says("restore b.tar empty --in-place", 0, &[ELECTION]);
        case.says("restore b.tar n1 --in-place --dry-run", 0, &[ELECTION]);
        assert_eq!(case.report(0, "restore b.tar n1 --in-place")["result"]["grants_withdrawn"], 1);
        for node in ["plain", "piped", "of-file", "empty", "n1"] {
            case.prints(0, &format!("stat -c %a {node}/log.redb"), "640");
            case.says(&format!("diff b.tar {node}"), 0, &["granted only in the backup"]);
            assert_grant(&case, node, log, false);
        }
        assert_eq!(names_in(&case.path("plain")), ["log.redb"]);
    }
}

#[test]
fn a_repeated_restore_changes_nothing() {
    let case = backed_up(LOG);
    case.run(0, "raftlog restore b.tar plain; raftlog restore b.tar n1 --in-place");
    for node in ["plain", "n1"] {
        for flag in ["--dry-run", ""] {
            let report = case.report(0, &format!("restore b.tar {node} --in-place {flag}"));
            assert_eq!(report["change"]["effect"], "already-done", "{node} {flag}");
        }
    }
}

#[test]
fn exact_restores_every_byte() {
    let case = backed_up(LOG);
    case.run(0, "cp n1/log.redb original; raftlog restore b.tar n1 --in-place");
    case.says("restore b.tar plain --exact", 0, &["may resume", "--withdraw-grants"]);
    case.says("restore b.tar n1 --in-place --exact", 0, &["may resume"]);
    case.run(0, "cmp original plain/log.redb; cmp original n1/log.redb");
}

#[test]
fn only_a_backup_may_have_a_grant_that_the_other_log_lacks() {
    let case = backed_up(LOG);
    case.run(0, "raftlog restore b.tar restored; raftlog backup restored later.tar");
    case.raftlog(1, "diff n1 restored");
    case.raftlog(1, "diff later.tar n1");
    case.raftlog(0, "diff restored b.tar");
}

#[test]
fn a_restored_cluster_has_no_leader_that_resumes() {
    let case = LOG.cluster(&[20, 30, 30]);
    case.run(
        0,
        "for n in 1 2 3; do raftlog backup n$n $n.tar; rm -r n$n; raftlog restore $n.tar n$n; done",
    );
    assert!(!case.says(ALL, 0, &[]).contains("start only"));
}

#[test]
fn a_known_follower_keeps_its_grant() {
    for (id, is_granted) in [("2", true), ("1", false), ("node-2", false)] {
        let case = LOG.cluster(&[20]);
        case.run(0, &format!("echo {id} > n1/node-id; raftlog backup n1 b.tar"));
        let printed = case.says("restore b.tar n2", 0, &[]);
        assert!(!printed.contains("may resume"), "{printed}");
        assert_grant(&case, "n2", LOG, is_granted);
    }
}

#[test]
fn a_pending_change_and_a_file_with_savepoints_stay_as_they_are() {
    let changing = backed_up(Log { change: Some((20, &[1, 2, 3])), ..LOG });
    let with_savepoint = LOG.cluster(&[20]);
    let database = Database::open(with_savepoint.path("n1/log.redb")).unwrap();
    let transaction = database.begin_write().unwrap();
    transaction.persistent_savepoint().unwrap();
    transaction.commit().unwrap();
    drop(database);
    with_savepoint.out("backup n1 b.tar");
    for case in [changing, with_savepoint] {
        let printed = case.says("restore b.tar restored", 0, &["may resume", "raftlog compare"]);
        assert!(!printed.contains(ELECTION), "{printed}");
        case.run(0, "cmp n1/log.redb restored/log.redb");
    }
}

#[test]
fn each_file_of_a_node_with_many_groups_loses_its_grant() {
    let case = LOG.cluster(&[20, 20]);
    case.run(0, "mkdir node; for n in 1 2; do mv n$n/log.redb node/group-$n.redb; done");
    case.out("backup node b.tar");
    assert_eq!(case.report(0, "restore b.tar restored")["result"]["grants_withdrawn"], 2);
    case.run(0, "mv restored/group-1.redb n1/log.redb");
    assert_grant(&case, "n1", LOG, false);
}

#[test]
fn without_a_commit_index_only_a_change_of_the_voters_counts_as_pending() {
    for (voters, is_granted) in [(&[1, 2, 3][..], false), (&[1, 2, 3, 4], true)] {
        let log = Log { change: Some((20, voters)), stores_commit: false, ..LOG };
        let case = backed_up(log);
        case.out("restore b.tar restored");
        assert_grant(&case, "restored", log, is_granted);
    }
}

#[test]
fn entries_that_a_restore_has_removed_from_a_majority_are_no_normal_end() {
    let log = Log { stores_commit: false, is_granted: false, ..LOG };
    let case = log.cluster(&[20, 20, 23]);
    case.raftlog(0, ALL);
    case.run(0, "raftlog backup n1 1.tar");
    log.write_all(&case, &[23]);
    case.out("restore 1.tar n1 --in-place --allow-loss");
    case.says(ALL, 3, &["start only n3"]);
}
