//! `verify`, `repair` and the library get the same options for a node.

use std::sync::Arc;

use raftlog::assess::{Error, Kind, Request, Status, Voters};
use raftlog::event::Unobserved;
use raftlog::model::change::Losses;
use raftlog::vfs::Fs;
use raftlog::vfs::os::{OsClock, OsFs};
use serde_json::json;

use super::{Machine, RESCUED, commands};
use crate::support::archives;

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_commit_that_redb_rolls_back_needs_only_a_start() {
    let machine = Machine::with_archive(RESCUED);
    for statement in ["", "--sole-voter"] {
        let node = format!("redb-full-disk {statement}");
        let first = &machine.assessment(&node)["options"][0];
        assert_eq!((&first["kind"], &first["loses"]), (&json!("start"), &json!("torn-write")));
        machine.changes_nothing(3, &format!("raftlog repair {node} --in-place --allow-loss"), ".");
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_sole_voter_that_has_purged_its_membership_can_say_so() {
    let machine = Machine::with_archive("repair/single-nodes");
    let node = "fastlog-purged";
    machine.zero_page("fastlog-purged/log.fastlog/00000003.seg", 5);
    assert_eq!(machine.assessment(node)["voters"], "unknown");
    let repair = format!("raftlog repair {node} --in-place --allow-loss");
    let refused = machine.changes_nothing(12, &repair, node);
    let stated = commands(&refused).into_iter().find(|it| it.contains("--sole-voter")).unwrap();
    machine.changes_nothing(12, stated, node);
    machine.run(0, &format!("{stated} --allow-loss"));
}

#[test]
fn a_missing_anchor_costs_a_sole_voter_no_entry() {
    let machine = Machine::with_archive("repair/single-nodes");
    let last = machine.last_index("fastlog-purged");
    machine.run(0, "rm fastlog-purged/log.fastlog/anchor.fastlog");
    machine.follow_verify("fastlog-purged --sole-voter");
    assert_eq!(machine.last_index("fastlog-purged"), last);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_files_may_contradict_the_statement() {
    let machine = Machine::with("repair-vote-lost-says-start");
    let assessment = machine.assessment("n2");
    assert_eq!(
        (&assessment["voters"], &assessment["options"][0]["kind"]),
        (&json!("several"), &json!("rejoin"))
    );
    for command in ["verify n2", "repair n2 --in-place --allow-loss"] {
        let refused = machine.changes_nothing(12, &format!("raftlog {command} --sole-voter"), "n2");
        assert_eq!(refused["error"]["kind"], "refused");
    }
}

#[test]
fn a_missing_log_is_replaced_with_an_empty_one_in_the_term_of_the_snapshot() {
    let machine = Machine::with_archive(RESCUED);
    let snapshots = machine.contents("consul-snapshots/raft/snapshots");
    machine.run(0, "rm consul-snapshots/raft/raft.db");
    machine.changes_nothing(12, "raftlog repair consul-snapshots --in-place", ".");
    machine.follow_verify("consul-snapshots");
    assert_eq!(machine.assessment("consul-snapshots --before-start")["status"], "ok");
    assert_eq!(machine.contents("consul-snapshots/raft/snapshots"), snapshots);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_start_with_the_wrong_setting_is_reverted() {
    for is_printed in [true, false] {
        let machine = Machine::with_archive(RESCUED);
        machine.run_json(1, "raftlog verify two-logs --before-start");
        assert_eq!(machine.assessment("two-logs")["options"][0]["kind"], "revert");
        machine.changes_nothing(12, "raftlog repair two-logs --in-place", ".");
        if is_printed {
            machine.follow_verify("two-logs");
        } else {
            machine.run(0, "raftlog repair two-logs --in-place --allow-loss");
        }
        machine.run(
            0,
            "diff -r two-logs/raft consul/raft && test -f two-logs/.raftlog/2/old/raft/raft.db",
        );
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_converted_log_with_later_writes_is_kept_instead() {
    let machine = Machine::with_archive(RESCUED);
    machine.run(0, "cp consul-earlier/raft/raft.db two-logs/.raftlog/1/old/raft");
    machine.follow_verify("two-logs");
    assert_eq!(machine.assessment("two-logs")["format"], "raft-wal");
    assert_eq!(machine.last_index("two-logs"), machine.last_index("consul"));
}

#[test]
fn replacing_the_log_with_a_newer_copy_announces_its_loss() {
    let machine = Machine::with("dkron-damage");
    archives::unpack("dkron-3node", &machine.dir);
    machine.run(0, "cp dkron-3node/n1/raft/raft.db healthy/raft/raft.db.bak");
    let assessment = machine.assessment("healthy");
    assert_eq!(assessment["start"]["remedy"]["loses"], "later-writes");
    assert_eq!(assessment["options"][0]["consent"], json!(["entries", "vote"]));
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_printed_command_succeeds_where_commands_used_to_disagree() {
    for (fixture, node) in [
        ("etcd-6b-torn-and-old-store-3.7", "6b-torn-and-old-store-3.7"),
        ("dkron-fastlog", "fast-torn"),
        ("segment-deleted", "segment-deleted"),
    ] {
        let [printed, repaired] = [fixture; 2].map(Machine::with);
        printed.follow_verify(node);
        repaired.run(0, &format!("raftlog repair {node} --in-place --allow-loss"));
        assert_eq!(printed.last_index(node), repaired.last_index(node), "{node}");
    }
}

#[test]
fn a_base_that_does_not_exist_is_an_error() {
    let machine = Machine::with_damaged_dkron();
    machine.changes_nothing(10, "raftlog repair node --in-place --base missing.tar.gz", "node");
}

#[test]
fn one_call_of_the_library_does_what_the_command_does() {
    let machine = Machine::with_archive(RESCUED);
    machine.zero_page("consul/raft/raft.db", 7);
    let (fs, node): (Arc<dyn Fs>, _) = (Arc::new(OsFs), machine.path("consul"));
    let (mut request, damaged) = (Request::default(), machine.contents("consul"));
    let assessment = request.run(&fs, &OsClock, &node, &mut Unobserved);
    assert_eq!((assessment.status, assessment.voters), (Status::Damaged, Voters::Sole));
    let consent = assessment.recommended().unwrap().loss.consent;
    assert_ne!(consent, Losses::NONE);
    let refused = request.repair_in_place(&fs, &OsClock, &node, &mut Unobserved);
    assert!(matches!(refused, Err(Error::Consent(asked)) if asked == consent), "{refused:?}");
    request.allowed = consent;
    for kind in [Kind::NewLog, Kind::Start] {
        let done = request.repair_in_place(&fs, &OsClock, &node, &mut Unobserved).unwrap();
        assert_eq!(done.option.unwrap().kind, kind);
    }
    machine.run(0, "raftlog verify consul && raftlog revert consul");
    assert_eq!(machine.contents("consul"), damaged);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_base_that_cannot_help_promises_nothing() {
    let machine = Machine::with_archive(RESCUED);
    machine.run(0, "echo text > junk && raftlog backup etcd foreign.tar && raftlog backup consul-earlier old.tar");
    machine.zero_page("consul/raft/raft.db", 27);
    let alone = machine.assessment("consul")["options"][0].take();
    for base in ["junk", "foreign.tar", "old.tar"] {
        assert_eq!(
            machine.assessment(&format!("consul --base {base}"))["options"][0],
            alone,
            "{base}"
        );
    }
    machine.changes_nothing(
        12,
        "raftlog repair consul --in-place --base foreign.tar --allow-loss",
        ".",
    );
    machine.run(0, "raftlog repair consul --in-place --base old.tar --allow-loss");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_base_with_more_than_a_repair_keeps_is_restored() {
    let machine = Machine::with_archive("repair/single-nodes");
    let last = machine.last_index("fastlog");
    machine.run(0, "raftlog backup fastlog b.tar");
    // No command is left that would show the base to be of the same cluster.
    machine.run(0, "truncate -s 9190 fastlog/log.fastlog/00000001.seg");
    let refused = machine.changes_nothing(
        12,
        "raftlog repair fastlog --in-place --base b.tar --allow-loss",
        ".",
    );
    machine.run(0, &format!("{} --allow-loss", commands(&refused)[0]));
    assert_eq!(machine.last_index("fastlog"), last);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_snapshot_beyond_the_log_shows_a_loss_even_if_the_store_is_missing() {
    let machine = Machine::with_archive("repair/lost-ends");
    let first = &machine.assessment("etcd")["options"][0];
    assert_eq!(first["loses"], "later-writes", "{first}");
    machine.changes_nothing(12, "raftlog repair etcd --in-place", "etcd");
    let cut = machine.last_index("etcd").as_u64().unwrap() + 1;
    machine.changes_nothing(12, &format!("raftlog rewind etcd --before {cut} --in-place"), "etcd");
    machine.outcome("raftlog repair etcd --in-place --allow-loss");
    machine.run(0, "raftlog repair etcd --in-place");
    machine.run(0, "raftlog discard etcd");
}

#[test]
fn a_saved_snapshot_that_extends_further_is_restored_by_its_server() {
    let machine = Machine::with_archive("repair/lost-ends");
    let first = &machine.assessment("consul --base later.snap")["options"][0];
    assert_eq!(first["name"], "restore-backup", "{first}");
    assert!(first["steps"].as_array().unwrap().iter().all(|it| it["command"].is_null()), "{first}");
}
