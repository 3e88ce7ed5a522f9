//! `repair --in-place` carries out what `verify` recommends, and `rewind --in-place` replaces a node.

use serde_json::json;

use crate::apply::{Machine, commands};
use crate::support::{names_in, run_printed};

#[test]
fn the_whole_rescue_is_two_commands_and_needs_no_other_program() {
    let machine = Machine::with_damaged_dkron();
    let verified = machine.run_json(1, "raftlog verify node");
    assert_eq!(commands(&verified)[0], "raftlog repair node --in-place");
    machine.changes_nothing(0, "raftlog repair node --in-place --dry-run", "node");
    let repaired =
        machine.run_json(0, "PATH=/nonexistent \"$(command -v raftlog)\" repair node --in-place");
    assert_eq!(
        (&repaired["result"]["entries"], &repaired["change"]["loses"]),
        (&json!(59), &json!([]))
    );
    machine.run(0, "raftlog verify node");
    assert!(
        machine.changes_nothing(0, "raftlog repair node --in-place", "node")["change"].is_null()
    );
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_loss_needs_consent_and_a_backup_avoids_it() {
    let machine = Machine::with("only-voters");
    machine.run(0, "mv only-voters/* .");
    let old = machine.contents("consul");
    let refused = machine.changes_nothing(12, "raftlog repair consul --in-place", "consul");
    assert!(!machine.path("consul/.raftlog").exists());
    let [with_backup, lossy] = commands(&refused)[..] else { panic!("{refused}") };
    assert_eq!(
        machine.run_json(0, &lossy.replace(" --json", ""))["change"]["loses"],
        json!(["entries"])
    );
    assert!(machine.last_index("consul").as_u64() < Some(66));
    machine.run(0, "raftlog revert consul");
    assert_eq!(machine.contents("consul"), old);

    machine.run(0, &with_backup.replace("BACKUP", "consul.tar.gz"));
    assert_eq!(machine.last_index("consul"), 66);
    // The other way is pasted too.
    machine.changes_nothing(0, &lossy.replace(" --json", ""), "consul");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn what_is_safe_only_on_a_single_node_is_refused_in_a_cluster() {
    let machine = Machine::with("consul-chunk");
    machine.run(0, "mv consul-chunk/* . && raftlog backup n1 n1.tar");
    machine.changes_nothing(12, "raftlog rewind n1 --before 10 --in-place --allow-loss", "n1");
    // Both meta pages, so that the vote cannot be proven.
    machine.run(0, "dd if=/dev/zero of=n1/raft/raft.db bs=4096 count=2 conv=notrunc");
    for flags in ["--allow-loss", "--allow-loss all --base n1.tar"] {
        let refused =
            machine.changes_nothing(12, &format!("raftlog repair n1 --in-place {flags}"), "n1");
        assert_eq!(refused["error"]["kind"], "refused");
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn every_damaged_node_is_made_better_or_left_alone_and_can_be_reverted() {
    for fixture in ["dkron-damage", "only-voters", "cut-logs"] {
        let machine = Machine::with(fixture);
        machine
            .run(0, &format!("if test -d {fixture}; then mv {fixture}/* . && rmdir {fixture}; fi"));
        let mut repaired = 0;
        for node in names_in(&machine.dir).iter().filter(|it| machine.path(it).is_dir()) {
            let old = machine.contents(node);
            let command = format!("raftlog repair {node} --in-place --allow-loss --json");
            let (code, out, err) = run_printed(&machine.dir, &command);
            assert!([0, 1, 3, 10, 12, 15].contains(&code), "{node}: {out}{err}");
            let report: serde_json::Value = serde_json::from_str(&out).unwrap();
            if report["change"]["effect"] == "applied" {
                repaired += usize::from(code == 0);
                machine.run(0, &format!("raftlog revert {node}"));
            }
            assert_eq!(machine.contents(node), old, "{node}: {out}{err}");
        }
        assert!(repaired > 0, "{fixture}");
    }
}

#[test]
fn a_rewind_in_place_loses_entries_only_with_consent_and_only_once() {
    let machine = Machine::with("dkron-damage");
    let (old, rewind) =
        (machine.contents("healthy"), "raftlog rewind healthy --before 40 --in-place");
    machine.changes_nothing(12, rewind, "healthy");
    machine.changes_nothing(0, &format!("{rewind} --allow-loss --dry-run"), "healthy");
    machine.run(0, &format!("{rewind} --allow-loss entries"));
    assert_eq!(machine.last_index("healthy"), 39);
    let again = machine.changes_nothing(0, &format!("{rewind} --allow-loss"), "healthy");
    assert_eq!(again["change"]["effect"], "already-done");
    machine.run(0, "raftlog revert healthy");
    assert_eq!(machine.contents("healthy"), old);
}

fn joined_voters() -> Machine {
    let machine = Machine::with("joined-voters");
    machine.run(0, "mv joined-voters/* .");
    machine
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_node_is_not_rebuilt_alone_if_damage_hides_that_the_others_became_voters() {
    let machine = joined_voters();
    for command in [
        "repair promoted --in-place",
        "rewind promoted --in-place --before 51",
        "rewind promoted --in-place --before 97 --base promoted.tar.gz",
    ] {
        machine.changes_nothing(12, &format!("raftlog {command} --allow-loss"), "promoted");
    }
    for cut in ["--before 51 --out one", "--before 97 --base promoted.tar.gz --out two"] {
        let (_, out, err) = run_printed(&machine.dir, &format!("raftlog rewind promoted {cut}"));
        assert!(out.contains("done") && !err.contains("raftlog apply"), "{out}{err}");
    }
    machine.run(0, "raftlog repair promoted --in-place --base promoted.tar.gz --allow-loss");
    machine.changes_nothing(12, "raftlog verify promoted --sole-voter", "promoted");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn an_entry_with_a_zeroed_sector_is_taken_from_a_backup() {
    let machine = joined_voters();
    let refused = machine.changes_nothing(12, "raftlog repair zeroed --in-place", "zeroed");
    let [with_base] = commands(&refused)[..] else { panic!("{refused}") };
    machine.run(0, "raftlog backup zeroed late.tar");
    machine.changes_nothing(12, &with_base.replace("BACKUP", "late.tar"), "zeroed");
    machine.run(0, &with_base.replace("BACKUP", "zeroed.tar.gz"));
    assert_eq!(machine.last_index("zeroed"), 169);
    machine.run(0, "raftlog repair zeroed --out copy");
}

#[test]
fn a_rewind_needs_consent_if_damage_may_hide_the_end_of_the_log() {
    let machine = Machine::with("dkron-damage");
    let (node, last) = ("meta-newer-zero", machine.last_index("meta-newer-zero"));
    let rewind =
        format!("raftlog rewind {node} --before {} --in-place", last.as_u64().unwrap() + 1);
    let refused = machine.changes_nothing(12, &format!("{rewind} --allow-loss entries"), node);
    assert_eq!(refused["error"]["kind"], "loss");
}

#[test]
fn a_repair_that_finishes_a_revert_says_that_the_node_is_damaged_again() {
    let machine = Machine::with_damaged_dkron();
    let (old, apply) =
        (machine.contents("node"), machine.prepare(0, "raftlog repair node --out new"));
    machine.run(0, &format!("{apply} && mv node/.raftlog/1.applied node/.raftlog/1.reverting"));
    machine.changes_nothing(12, &apply, "node");
    machine.run(1, "raftlog repair node --in-place");
    assert_eq!(machine.contents("node"), old);
}

#[test]
fn the_old_files_of_a_damaged_node_are_only_moved() {
    let machine = Machine::with_damaged_dkron();
    machine.run(0, "raftlog repair node --in-place && rm node/raft/raft.db");
    let refused = machine.run_json(12, "raftlog discard node");
    assert!(machine.path("node/.raftlog/1/old/raft/raft.db").exists());
    machine.run(0, &format!("{} && find old-logs -name raft.db | grep .", commands(&refused)[1]));
}

/// No file of this node shows any more that the cluster has grown.
#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_node_that_loses_entries_is_started_only_if_it_has_no_other_voters() {
    let machine = joined_voters();
    machine.run(0, "rm zeroed/raft/raft.db");
    let restore = "raftlog restore zeroed.tar.gz zeroed --in-place";
    machine.changes_nothing(12, restore, "zeroed");
    assert!(machine.run(0, &format!("{restore} --allow-loss")).contains("other voters have run"));

    let machine = Machine::with("dkron-damage");
    let (repair, condition) = ("raftlog repair meta-newer-zero --in-place", "do NOT start");
    assert!(machine.run(12, repair).contains(condition));
    assert!(machine.run(0, &format!("{repair} --allow-loss")).contains(condition));
    assert!(machine.run(0, "raftlog verify meta-newer-zero").contains(condition));
}

/// After a restore a cluster counts anew, so a higher index does not prove a later state.
#[test]
fn a_backup_that_lacks_the_last_entry_of_the_node_is_restored_only_with_consent() {
    let machine = joined_voters();
    machine.run(0, "raftlog rewind zeroed --before 30 --out early");
    machine.run(0, "raftlog rewind zeroed --before 160 --base zeroed.tar.gz --out late");
    machine.run(0, "raftlog backup late late.tar");
    let refused = machine.changes_nothing(12, "raftlog restore late.tar early --in-place", "early");
    assert_eq!(refused["error"]["kind"], "loss");
}
