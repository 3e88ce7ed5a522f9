//! A higher index does not make a log or a store the newest.

use super::{etcd_log, follow, next_commands, truncate_before};
use crate::support::case::Case;

/// A store records its term from 3.5 on.
const RELEASES: [&str; 2] = ["3.4", "3.5"];

/// `n1` has the longest log, which ends with 30 uncommitted writes. The other nodes have then committed ten
/// writes, which `late.db` has, and `early.db` lacks.
fn etcd(release: &str) -> Case {
    Case::at("repair/etcd-deposed").below(release)
}

#[test]
fn a_store_is_preferred_to_the_log_of_a_deposed_leader() {
    for release in RELEASES {
        let case = etcd(release);
        case.run(0, "rm n[23]/member/wal/*; raftlog backup n1 n1.tar.gz");
        case.says("recover n1 n2 n3 n1.tar.gz", 12, &["snapshot restore n3/member/snap/db"]);
        case.edit(&etcd_log("n1"), |log| {
            let last_write = log.windows(6).rposition(|bytes| bytes == b"never/").unwrap();
            log[last_write - 300..][..64].fill(0x55);
        });
        case.says("recover n1 n2 n3", 12, &["snapshot restore n3/member/snap/db"]);
    }
}

#[test]
fn a_store_ahead_of_its_log_is_not_continued_with_the_entries_of_a_deposed_leader() {
    for release in RELEASES {
        let case = etcd(release);
        case.run(0, "rm n3/member/wal/*");
        truncate_before(&case, &etcd_log("n2"), "early/2");
        assert_eq!(follow(&case, "n1 n2 n3")["keep"], "n2");
        let keys = case.stdout(0, "raftlog ls n2");
        let prefixes = Vec::from_iter(keys.lines().filter_map(|key| Some(key.split_once('/')?.0)));
        assert_eq!(prefixes, [["early"; 10], ["late"; 10]].concat(), "{release}");
        assert!(!case.path("n2/.raftlog/1/later-writes.sh").exists(), "{release}");
    }
}

/// A follower may apply the entries of a new leader before they have replaced its own in the log.
#[test]
fn a_store_counts_beside_the_entries_that_it_has_replaced() {
    let case = etcd("3.5");
    case.run(
        0,
        "cp n2/member/snap/db n1/member/snap/db; rm n[23]/member/wal/* n[23]/member/snap/db",
    );
    case.prints(0, "raftlog ls n1 || [ $? = 3 ]", "late/10");
    assert_eq!(follow(&case, "n1 n2 n3")["last_index"], 31);
    case.prints(0, "raftlog ls n1", "late/10");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_store_is_preferred_to_the_summary_of_a_deposed_leader() {
    for release in RELEASES {
        let case = etcd(release);
        case.run(0, "rm n[23]/member/wal/*; raftlog summary n1 > n1.json");
        case.says("recover n1.json n2 n3", 12, &["snapshot restore n3/member/snap/db"]);
    }
}

#[test]
fn a_saved_store_is_preferred_to_the_log_of_a_deposed_leader() {
    for release in RELEASES {
        let case = etcd(release);
        let steps = ["snapshot restore late.db", "member add"];
        case.says("recover n1 early.db late.db", 12, &steps);
        case.run(0, "rm n[23]/member/wal/* n[23]/member/snap/db");
        case.says("recover n1 n2 n3 late.db", 12, &steps);
        assert_eq!(follow(&case, "n1 n2 n3 early.db")["keep"], "n1");
        case.run(0, "raftlog revert n1; raftlog backup n1 n1.tar.gz; rm n1/member/wal/*");
        case.says("recover n1 n2 n3 n1.tar.gz late.db", 12, &steps);
    }
}

#[test]
fn the_log_of_a_later_leader_is_preferred_to_every_store() {
    for release in RELEASES {
        let case = etcd(release);
        case.run(0, "rm n[13]/member/wal/* n2/member/snap/db");
        assert_eq!(follow(&case, "n1 n2 n3 early.db late.db")["keep"], "n2");
    }
}

#[test]
fn replaced_entries_do_not_count_as_lost() {
    let case = etcd("3.5");
    case.run(0, "rm n[23]/member/wal/*");
    assert_eq!(case.json("compare n1 n2 n3")["result"]["plan"]["lost"], serde_json::json!([]));
}

#[test]
fn an_older_saved_store_leads_to_the_recovery_of_an_intact_node() {
    let case = etcd("3.4");
    case.says("recover n2 early.db", 12, &["raftlog compare n2 early.db"]);
    let report = case.json("compare n2 early.db");
    assert!(next_commands(&report).contains(&"raftlog recover n2"), "{report}");
}

/// `restored` was made from `late.db`, counts its entries anew, and has three further writes.
#[test]
fn a_file_from_before_a_restore_is_left_out() {
    let case = etcd("3.4");
    case.says("recover restored late.db", 12, &["the nodes have later writes than late.db"]);
    case.run(0, "raftlog backup n3 b.tar.gz; rm restored/member/wal/* n[23]/member/*/*");
    for file in ["late.db", "b.tar.gz"] {
        let refusal = case.report(12, &format!("recover restored n2 n3 {file}"));
        assert_eq!(next_commands(&refusal), ["raftlog compare n2 n3 restored"]);
    }
    case.says("recover restored n2 n3", 12, &["snapshot restore restored/member/snap/db"]);
}

#[test]
fn a_store_from_after_a_restore_is_not_passed_over() {
    let case = etcd("3.4");
    case.run(0, "rm restored/member/wal/*");
    case.says("recover restored n2", 12, &["has a later revision than n2"]);
    case.run(0, "cp restored/member/snap/db after.db; rm n?/member/wal/*");
    case.says("recover n1 n2 n3 after.db", 12, &["has a later revision than n3"]);
}

/// `rolled-back` was made from `early.db`, and has three further writes.
#[test]
fn the_operator_chooses_between_the_histories_of_a_rollback() {
    let case = etcd("3.4");
    case.says("recover rolled-back late.db", 12, &["each have writes that the other lacks"]);
}

#[test]
fn a_store_in_a_plain_tar_counts() {
    let case = etcd("3.5");
    case.run(0, "rm n[23]/member/wal/*; tar -czf n2.tar.gz n2; rm n[23]/member/snap/db");
    case.says("recover n1 n2 n3 n2.tar.gz", 12, &["up to entry 31", "tar -xf n2.tar.gz"]);
}
