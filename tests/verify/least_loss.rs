//! Text and JSON give the one way that loses least, and no step destroys what nothing replaces.

use serde_json::{Value, json};

use crate::rewind::single_nodes::commands;
use crate::support::case::Case;
use crate::support::problem_codes;

fn commands_of(remedy: &Value) -> Vec<&str> {
    remedy["steps"].as_array().unwrap().iter().filter_map(|it| it["command"].as_str()).collect()
}

/// The name of the remedy, and the first entry that it gives up.
fn cost(report: &Value) -> Value {
    json!([report["remedy"]["name"], report["remedy"]["lost"][0]["first"]])
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_remedy_has_only_the_commands_that_keep_most() {
    let case = Case::of("only-voters");
    let report = case.json("repair nomad --out new");
    assert_eq!(cost(&report), json!(["rebuild", 38]));
    let in_place = commands_of(&report["remedy"]);
    let rewinds = commands(&report);
    assert_eq!((in_place.len(), rewinds.len()), (2, 2));
    assert_eq!(Case::of("only-voters").rebuild("nomad", in_place[1], ""), 37);
    let text = case.says("repair nomad --out text -v", 4, &[]);
    let order = [
        "This node is the sole voter",
        "restore that backup instead",
        rewinds[0],
        "if a backup is refused",
        "leaves out the entries after 37",
        rewinds[1],
        "Only if the steps above do not succeed",
    ];
    assert!(order.map(|it| text.find(it).unwrap()).is_sorted(), "{text}");
    assert_eq!(case.rebuild("nomad", rewinds[1], ""), 37);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_way_without_a_backup_leaves_a_rebuilt_node_alone() {
    let case = Case::of("only-voters");
    let report = case.json("repair etcd --out new");
    let rebuild = format!("{} --allow-loss entries", commands_of(&report["remedy"])[0]);
    case.rebuild("etcd", &rebuild, "etcd.snap");
    for command in [commands(&report), commands_of(&report["remedy"])].concat() {
        // A stale step may be refused, or lack its backup.
        let done = case.attempt(command);
        assert!(matches!(done.status.code(), Some(0 | 10 | 12)), "{command}: {done:?}");
    }
    assert_eq!(case.verdict("etcd"), "yes yes");
}

#[test]
fn a_cut_log_with_a_hole_is_rebuilt_from_its_repair() {
    let case = Case::of("cut-logs");
    let report = case.json("repair nomad --out new");
    assert_eq!(cost(&report), json!(["rebuild", 14]));
    let [_with_backup, alone] = commands_of(&report["remedy"])[..] else { panic!("{report}") };
    assert_eq!(case.rebuild("nomad", alone, ""), 13);
}

#[test]
fn what_a_state_file_or_a_snapshot_has_is_not_lost() {
    let case = Case::of("cut-logs");
    assert_eq!(cost(&case.json("repair consul --out other")), json!(["restore-or-continue", 38]));
    let report = case.json("repair vault --out new");
    assert_eq!(cost(&report), json!(["use-new-log", 100]));
    assert!(report["next"][0]["say"].as_str().unwrap().contains("vote may be lost"));
    assert!(commands(&report).iter().all(|it| case.attempt(it).status.success()));
    assert_eq!(case.verdict("vault"), "yes yes");
}

#[test]
fn a_repair_that_saves_nothing_has_its_steps_in_json() {
    let report = Case::of("cut-logs").json("repair consul-wiped --out new");
    assert_eq!(cost(&report), json!(["restore-or-continue", 38]));
    assert_eq!(report["next"], report["remedy"]["steps"]);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_copy_of_a_running_vault_gets_the_same_way_from_repair_and_verify() {
    let case = Case::of("rsync-bolt");
    let report = case.json("repair . --out ../new");
    assert_eq!(report["remedy"], case.start(".")["remedy"]);
    assert!(matches!(commands(&report)[..], [only] if only.contains("--before 380 --out")));
}

#[test]
fn a_lost_segment_is_told_with_what_the_state_file_has() {
    Case::of("segment-deleted").says("verify .", 1, &["vault.db has every write up to entry 107"]);
}

#[test]
fn a_member_stays_if_its_restore_fails() {
    let case = Case::of("cut-logs");
    let report = case.json("repair etcd --out new");
    let swap = commands(&report).pop().unwrap();
    let half =
        "mkdir -p etcd.restored/member/snap; cp etcd/member/snap/db etcd.restored/member/snap";
    let foreign = "rm -r etcd.restored; raftlog repair nomad --out etcd.restored";
    for restore in ["true", half, foreign] {
        assert!(!case.attempt(&format!("{restore}; {swap}")).status.success());
        assert!(case.dir.join("etcd/member/wal").exists());
    }
}

#[test]
fn repair_prints_the_option_for_an_error_outside_the_log() {
    let case = Case::of("only-voters");
    let report = case.json("repair etcd --out new");
    case.rebuild("etcd", commands(&report)[0], "etcd.snap");
    case.run(0, "for file in etcd/member/snap/*.snap; do echo broken > $file; done");
    case.says(
        "repair etcd --out again -v",
        1,
        &["there is an error outside the log", "raftlog rewind etcd"],
    );
}

#[test]
fn recover_names_the_code_that_verify_names() {
    Case::of("vault-removed").says("recover n3 --address n3=127.0.0.1:8201", 12, &["R134"]);
}

#[test]
fn verify_sees_a_cut_file_with_term_and_vote() {
    let report = Case::of("repair-doubts").json("verify cut-metadata");
    assert!(problem_codes(&report).contains(&"R125"), "{report}");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_other_nodes_of_dqlite_keep_their_logs_if_reconfigure_fails() {
    let case = Case::at("dqlite/quorum-lost");
    let nodes = "quorum-lost/n1 quorum-lost/n2 quorum-lost/n3";
    let report =
        case.json(&format!("recover {nodes} --address 10445064951715389763=127.0.0.1:9001"));
    let logs = || case.stdout(0, "ls -l quorum-lost/n?/[0om]*");
    let (before, steps) = (logs(), report["result"]["steps"].as_array().unwrap());
    let commands = steps.iter().filter_map(|it| it.as_str()?.split_once(": "));
    let run =
        |(_, command): (&str, &str)| case.attempt(&format!("dqlite() {{ false; }}; {command}"));
    assert_eq!(commands.map(run).filter(|it| !it.status.success()).count(), 2);
    assert_eq!(logs(), before);
}
