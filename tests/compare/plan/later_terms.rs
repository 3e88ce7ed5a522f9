//! A later term does not prove that a log has the writes of a snapshot or store.

use std::collections::BTreeSet;

use openraft::{CommittedLeaderId, EmptyNode, EntryPayload, LogId, Membership, Vote};
use redb2::{Database, TableDefinition};

use super::{assert_needs_choice, etcd_log, follow, leader, truncate, truncate_before};
use crate::support::case::Case;

openraft::declare_raft_types!(Types: D = String, R = (), Node = EmptyNode, SnapshotData = std::io::Cursor<Vec<u8>>);

/// Where entry 15 ends in the log of `n1`.
const END_OF_TERM_2: usize = 1_884;

/// Entry 15 of term 2 writes `carried/1`, and is the last one in the stores of `n1` and `n3`, and in
/// `saved.db`. `n2` has other entries 15 and 16, of term 3, and the commit index 14.
fn figure_8() -> Case {
    Case::at("repair/etcd-figure-8")
}

#[track_caller]
fn assert_is_bypassed(case: &Case, given: &str, state: &str, log: &str) {
    assert_needs_choice(case, given, &format!("{state} has committed writes that {log} lacks"));
}

#[test]
fn a_commit_index_just_before_a_new_term_does_not_reach_a_store() {
    let case = figure_8();
    case.says("recover n2 saved.db", 12, &["snapshot restore saved.db"]);
    case.run(0, "rm n[13]/member/wal/*");
    case.says("recover n1 n2 n3", 12, &["snapshot restore n3/member/snap/db"]);
}

#[test]
fn the_log_that_is_kept_has_the_writes_of_the_store() {
    let case = figure_8();
    case.run(0, "rm n3/member/wal/*");
    truncate_before(&case, &etcd_log("n1"), "early/3");
    assert_eq!(follow(&case, "n1 n2 n3")["keep"], "n1");
    case.prints(0, "raftlog ls n1", "carried/1");
}

#[test]
fn a_log_with_the_committed_entry_shows_that_another_has_bypassed_it() {
    let case = figure_8();
    case.run(0, "rm n3/member/wal/*");
    truncate(&case, &etcd_log("n1"), END_OF_TERM_2);
    assert_is_bypassed(&case, "n1 n2 n3", "n3", "n2");
    assert_eq!(follow(&case, "n1 n3")["keep"], "n1");
    case.prints(0, "raftlog ls n1", "carried/1");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_store_in_an_intact_backup_counts() {
    let case = figure_8();
    truncate(&case, &etcd_log("n1"), END_OF_TERM_2);
    case.run(0, "raftlog backup n1 n1.tar.gz || [ $? = 3 ]");
    case.run(0, "rm n[13]/member/wal/* n[13]/member/snap/db");
    assert_is_bypassed(&case, "n1 n2 n3 n1.tar.gz", "n1.tar.gz", "n2");
}

#[test]
fn an_intact_log_of_the_last_leader_needs_no_choice() {
    let case = figure_8();
    case.run(0, "rm n3/member/wal/* n[12]/member/snap/db");
    let result = follow(&case, "n1 n2 n3 saved.db");
    assert_eq!(leader(&result), "n1");
}

/// `n1` has campaigned alone, so its term is later than that of its last entry, 214. It has lost its store.
/// The store of `n2` has applied entry 109, records no term, and is ahead of its truncated log.
#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_store_without_a_term_does_not_outrank_a_longer_log_with_its_writes() {
    let case = Case::at("repair/parted-histories").below("etcd-lone-candidate");
    let result = follow(&case, "n1 n2");
    assert_eq!(result["last_index"], 214);
    assert_eq!(result["lost"], serde_json::json!([]));
}

/// `n2` has the entries 137 to 219 of term 8, and a snapshot at 194. Of `n3`, only the snapshots are left.
fn nomad_with_snapshot_of(term: u64) -> Case {
    let case = Case::at("mixed/cases/healthy-clusters").below("nomad");
    case.run(0, "rm -r n[13]/server/raft/raft.db n1/server/raft/snapshots/*");
    let script = format!(
        r#"cd n3/server/raft/snapshots; mv 8-199-* newest
        sed -i 's/"Term":8/"Term":{term}/; s/"8-199-[0-9]*/"{term}-199-1/' newest/meta.json
        mv newest {term}-199-1"#
    );
    case.run(0, &script);
    case
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_snapshot_is_compared_with_the_term_at_its_index() {
    let case = nomad_with_snapshot_of(7);
    assert_is_bypassed(&case, "n1 n2 n3", "n3", "n2");
    case.run(0, "raftlog summary n2 > n2.json");
    assert_is_bypassed(&case, "n1 n2.json n3", "n3", "n2.json");
    case.run(3, "raftlog backup n3 n3.tar.gz");
    assert_is_bypassed(&case, "n2 n3.tar.gz", "n3.tar.gz", "n2");

    let case = nomad_with_snapshot_of(8);
    assert_eq!(case.json("recover n1 n2 n3")["result"]["last_index"], 219);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_log_that_has_bypassed_its_own_snapshot_is_dropped_with_consent() {
    let case = nomad_with_snapshot_of(7);
    case.run(0, "cp n2/server/raft/raft.db n3/server/raft");
    let result = follow(&case, "n1 n3");
    assert_eq!(result["last_index"], 199);
    assert_eq!(result["lost"], serde_json::json!([{"first": 200, "last": 219}]));
}

/// Writes the log of one of five voters on openraft. The entries up to `purged` were removed.
fn write_log(case: &Case, node: &str, terms: &[u64], purged: Option<u64>) {
    std::fs::create_dir(case.path(node)).unwrap();
    let database = Database::create(case.path(node).join("log.redb")).unwrap();
    let transaction = database.begin_write().unwrap();
    let mut logs = transaction.open_table(TableDefinition::<u64, &[u8]>::new("logs")).unwrap();
    let mut meta = transaction.open_table(TableDefinition::<&str, &[u8]>::new("meta")).unwrap();
    for (index, &term) in (0..).zip(terms) {
        let log_id = LogId::new(CommittedLeaderId::new(term, term), index);
        let payload = if index == 0 {
            EntryPayload::Membership(Membership::new(vec![BTreeSet::from_iter(1..=5)], None))
        } else {
            EntryPayload::Normal(format!("key {index} of term {term}"))
        };
        if Some(index) > purged {
            let entry = openraft::Entry::<Types> { log_id, payload };
            logs.insert(index, &*serde_json::to_vec(&entry).unwrap()).unwrap();
        } else {
            meta.insert("last_purged_log_id", &*serde_json::to_vec(&log_id).unwrap()).unwrap();
        }
        meta.insert("vote", &*serde_json::to_vec(&Vote::<u64>::new(term, term)).unwrap()).unwrap();
    }
    drop((logs, meta));
    transaction.commit().unwrap();
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_purged_entries_of_an_application_count_as_a_state() {
    for format in ["redb", "fastlog"] {
        let cluster = |terms_of_n2: &[u64]| {
            let case = Case::empty();
            write_log(&case, "n1", &[0, 2, 2, 2, 2, 2], Some(4));
            write_log(&case, "n2", terms_of_n2, None);
            case.run(0, "for n in n3 n4 n5; do mkdir $n; echo $n > $n/log.redb; done");
            if format == "fastlog" {
                case.run(0, "for n in n1 n2; do raftlog migrate $n --in-place --to fastlog; done");
            }
            case
        };
        let all = "n1 n2 n3 n4 n5";
        assert_is_bypassed(&cluster(&[0, 2, 2, 3, 3, 3, 3]), all, "n1", "n2");
        assert_eq!(follow(&cluster(&[0, 2, 2, 2, 2, 3, 3]), all)["keep"], "n2");
    }
}
