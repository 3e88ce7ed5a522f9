//! Every command passes the same gate: the server must start on the result, and each loss needs consent.

use serde_json::{Value, json};

use super::{Machine, RESCUED, commands};
use crate::support::case::Case;
use crate::support::fixtures;

/// The values of `--allow-loss` that a refusal asks for.
fn asked_for(report: &Value) -> &str {
    let consent = commands(report).into_iter().find_map(|it| it.split_once("--allow-loss "));
    consent.unwrap_or_else(|| panic!("{report:#}")).1
}

#[test]
fn a_format_that_the_server_cannot_read_is_refused_also_in_a_dry_run() {
    let machine = Machine::with_archive(RESCUED);
    for node in ["consul", "consul/raft/raft.db", "etcd"] {
        for flags in ["--to fastlog", "--to fastlog --dry-run", "--to redb"] {
            machine.changes_nothing(12, &format!("raftlog migrate {node} --in-place {flags}"), ".");
        }
    }
}

#[test]
fn dkron_is_led_from_fastlog_to_its_own_format() {
    let machine = Machine::with("dkron-3node");
    let command = "raftlog migrate dkron-3node/n1 --to fastlog --in-place --allow-loss appended-at";
    let refused = machine.changes_nothing(12, command, ".");
    let others = machine.contents("dkron-3node/n2");
    machine.run(0, commands(&refused)[0]);
    assert_eq!(machine.assessment("dkron-3node/n1")["format"], "raft-fastlog");
    assert_eq!(machine.contents("dkron-3node/n2"), others);
}

#[test]
fn a_backup_of_only_the_log_is_refused_if_the_server_needs_a_snapshot() {
    let machine = Machine::with_archive(RESCUED);
    machine.run(0, "mkdir alone && cp consul-snapshots/raft/raft.db alone");
    machine.outcome("raftlog backup alone/raft.db b.tar.gz");
    for flag in ["", "--dry-run"] {
        let restore =
            format!("raftlog restore b.tar.gz consul-snapshots --in-place --allow-loss {flag}");
        machine.changes_nothing(12, &restore, "consul-snapshots");
    }
}

#[test]
fn a_restore_needs_consent_for_writes_that_only_the_state_file_has() {
    let machine = Machine::with_archive(RESCUED);
    machine.run(0, "raftlog backup etcd-earlier b.tar.gz");
    let restore = "raftlog restore b.tar.gz etcd-restored --in-place";
    for flag in ["", "--dry-run"] {
        let refused = machine.changes_nothing(12, &format!("{restore} {flag}"), "etcd-restored");
        assert!(asked_for(&refused).starts_with("entries"));
    }
    machine.run(0, &format!("{restore} --allow-loss"));
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_restore_that_contains_the_whole_node_needs_no_consent() {
    let machine = Machine::with_archive(RESCUED);
    for node in ["etcd", "consul"] {
        machine.run(0, &format!("raftlog backup {node} {node}.tar.gz"));
        // Any other contents of this file would need consent.
        machine.run(0, "cp consul/serf/local.snapshot consul-earlier/serf");
        let done = machine
            .run_json(0, &format!("raftlog restore {node}.tar.gz {node}-earlier --in-place"));
        assert_eq!(done["change"]["loses"], json!([]));
        assert_eq!(machine.last_index(&format!("{node}-earlier")), machine.last_index(node));
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_restore_needs_consent_for_a_second_log() {
    for second in ["raft.db", "raft.db.bak"] {
        let machine = Machine::with_archive(RESCUED);
        machine.run(0, &format!("cd two-logs/raft && mv raft.db x && mv x {second}"));
        machine.run(0, "raftlog backup consul b.tar.gz");
        let restore = "raftlog restore b.tar.gz two-logs --in-place";
        let refused = machine.changes_nothing(12, restore, "two-logs");
        machine.run(0, &format!("{restore} --allow-loss {}", asked_for(&refused)));
        assert!(!asked_for(&refused).contains("identity"));
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn another_identity_needs_its_own_consent() {
    let machine = Machine::with_archive(RESCUED);
    machine.run(0, "raftlog backup etcd b.tar.gz");
    let last = machine.last_index("etcd");
    machine.outcome("raftlog rewind etcd --before 50 --in-place --allow-loss");
    let restore = "raftlog restore b.tar.gz etcd --in-place --allow-loss";
    machine.changes_nothing(12, &format!("{restore} all"), "etcd");
    let refused = machine.changes_nothing(12, restore, "etcd");
    assert!(asked_for(&refused).ends_with("identity"));
    machine.run(0, &format!("{restore} {}", asked_for(&refused)));
    assert_eq!(machine.last_index("etcd"), last);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn every_change_that_takes_etcd_back_ends_with_the_same_step() {
    let last_step = |command: &str| {
        let machine = Machine::with_archive(RESCUED);
        machine.run(0, "raftlog backup etcd-earlier b.tar.gz");
        let (_, done) = machine.outcome(command);
        done["change"]["conditions"].as_array().unwrap().last().unwrap().clone()
    };
    let step = last_step("raftlog restore b.tar.gz etcd --in-place --allow-loss");
    assert!(step.as_str().unwrap().contains("revision"), "{step}");
    assert_eq!(last_step("raftlog rewind etcd --before 50 --in-place --allow-loss"), step);
    let truncate = "rm etcd/member/snap/db && truncate -s 20001 etcd/member/wal/*.wal";
    assert_eq!(
        last_step(&format!("{truncate} && raftlog repair etcd --in-place --allow-loss")),
        step
    );
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_revert_after_a_start_needs_consent_and_can_be_undone() {
    let machine = Machine::with_archive(RESCUED);
    let (node, after_start) = ("repaired-and-run", machine.contents("repaired-and-run"));
    let revert = format!("raftlog revert {node}");
    assert_eq!(asked_for(&machine.changes_nothing(12, &revert, node)), "entries,vote");
    machine.changes_nothing(0, &format!("{revert} --allow-loss --dry-run"), node);
    machine.run(0, &format!("{revert} --allow-loss"));
    machine.run(0, &format!("cmp {node}/raft/raft.db {node}/.raftlog/1/old/raft/raft.db"));
    let again = machine.changes_nothing(0, &format!("{revert} --allow-loss"), node);
    assert_eq!(again["change"]["effect"], "already-done");
    assert!(machine.run(0, &revert).contains("already reverted"));
    machine.run(0, &format!("{revert} --change 2"));
    assert_eq!(machine.contents(node), after_start);
    machine.changes_nothing(12, &revert, node);
}

#[test]
fn a_revert_needs_no_consent_if_the_server_has_only_opened_the_log() {
    let machine = Machine::with_archive(RESCUED);
    machine.zero_page("consul/raft/raft.db", 7);
    let damaged = machine.contents("consul");
    machine.run(0, "raftlog repair consul --in-place --allow-loss");
    machine.write_to("consul/raft/raft.db");
    machine.run(0, "raftlog revert consul");
    assert_eq!(machine.contents("consul"), damaged);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_revert_removes_the_files_that_the_server_has_added_to_the_new_log() {
    let machine = Machine::with_archive("repair/single-nodes");
    let before = machine.contents("redb");
    machine.run(0, "raftlog migrate redb --to fastlog --in-place");
    machine.run(0, "rm redb/*.fastlog/* && cp fastlog-purged/log.fastlog/* redb/*.fastlog");
    let refused = machine.changes_nothing(12, "raftlog revert redb", "redb");
    assert!(commands(&refused)[0] == "raftlog rollback redb", "{refused:#}");
    machine.run(0, "raftlog revert redb --allow-loss");
    assert_eq!(machine.contents("redb"), before);
}

#[test]
fn discard_needs_consent_for_a_log_that_the_current_one_does_not_continue() {
    let machine = Machine::with_archive(RESCUED);
    machine.run(0, "mv two-logs/raft/wal .");
    // The node then loses more than the operator has accepted.
    machine.outcome("raftlog rewind consul --before 40 --out shorter");
    machine.outcome("raftlog rewind consul --before 50 --in-place --allow-loss");
    machine.run(0, "rm -r consul/raft && mv shorter/raft consul");
    for node in ["two-logs", "consul"] {
        let verified = machine.run_json(0, &format!("raftlog verify {node}"));
        assert_eq!(commands(&verified), [""; 0]);
        let refused = machine.run_json(12, &format!("raftlog discard {node}"));
        let old = machine.path(node).join(".raftlog/1/old/raft/raft.db");
        assert!(old.exists());
        machine.run(0, &format!("raftlog discard {node} --allow-loss {}", asked_for(&refused)));
        assert!(!old.exists());
    }
}

#[test]
fn discard_needs_no_consent_after_the_server_has_continued_the_log() {
    let machine = Machine::with_archive(RESCUED);
    machine.run(0, "raftlog migrate consul-earlier --to boltdb --in-place");
    machine.run(0, "cp consul/raft/raft.db consul-earlier/raft");
    assert_eq!(machine.follow_verify("consul-earlier")["result"]["changes"], json!([1]));
}

#[test]
fn a_revert_needs_consent_for_a_state_file_that_is_ahead_of_the_log() {
    let machine = Machine::with_archive(RESCUED);
    machine.run(0, "mv etcd-earlier e && raftlog backup e b.tar && rm e/member/snap/db");
    machine.run(
        0,
        "raftlog restore b.tar e --in-place --allow-loss && cp etcd/member/snap/db e/member/snap",
    );
    assert!(
        asked_for(&machine.changes_nothing(12, "raftlog revert e", "e")).starts_with("entries")
    );
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_change_is_reverted_only_once_and_only_after_later_ones() {
    let machine = Machine::with_archive(RESCUED);
    for writes in 1..=2 {
        machine.run(0, "raftlog migrate consul --to boltdb --in-place");
        for _ in 0..writes {
            machine.write_to("consul/raft/raft.db");
        }
    }
    machine.changes_nothing(12, "raftlog revert consul --change 1 --allow-loss", "consul");
    machine.run(0, "raftlog revert consul && raftlog revert consul --change 1");
    machine.run(0, "raftlog migrate consul --to raft-wal --in-place");
    machine.changes_nothing(0, "raftlog revert consul --change 1", "consul");
}

#[test]
fn the_conversion_of_a_node_that_cannot_start_is_refused_also_in_a_dry_run() {
    let machine = Machine::with("vault-db-deleted-sound");
    for flag in ["", "--dry-run"] {
        machine.changes_nothing(
            12,
            &format!("raftlog migrate n2 --to raft-wal --in-place {flag}"),
            ".",
        );
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn discard_does_not_ask_again_for_a_loss_that_was_accepted() {
    let machine = Machine::with("1-shared-file");
    machine.outcome("raftlog migrate . --to fastlog --in-place --allow-loss other-tables");
    machine.run(0, "raftlog discard .");

    let machine = Machine::with_archive(RESCUED);
    machine.outcome("raftlog compact consul --in-place");
    machine.outcome("raftlog rewind consul --before 50 --in-place --allow-loss");
    machine.run(0, "raftlog discard consul && test ! -e consul/.raftlog");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_revert_does_not_give_up_an_intact_log_for_old_files_that_were_damaged_since() {
    let old = "v/.raftlog/1/old/raft.redb";
    let log = fixtures().join("dkron/raft.redb");
    for damage in [
        format!("truncate -s 40000 {old}"),
        format!(": > {old}"),
        format!("sed -i s/tick-02/Xick-02/g {old}"),
        // The server has opened the new log, but has written no entry.
        format!("sed -i s/tick-02/Xick-02/g {old} && truncate -s +4096 v/*.fastlog/*.seg"),
    ] {
        let shell = Case::with_two_servers();
        shell.run(0, &format!("mkdir v && cp {} v", log.display()));
        shell.run(0, &format!("raftlog migrate v --to fastlog --in-place && {damage}"));
        let is_intact = format!("raftlog diff {} v", log.display());
        shell.run(12, "raftlog revert v --dry-run");
        shell.prints(12, "raftlog revert v", "with the old files it has errors");
        shell.run(0, &is_intact);

        // With consent, the new log is kept.
        shell.run(0, "cp -a v w && raftlog revert w --allow-loss && raftlog revert w --change 2");
        shell.run(0, &format!("raftlog diff {} w", log.display()));
        shell.run(0, "raftlog migrate v --to redb --in-place");
        shell.run(0, &format!("raftlog verify v/raft.redb && {is_intact}"));
    }
}
