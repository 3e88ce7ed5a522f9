//! `repair --in-place` carries out what `verify` recommends, and `rewind --in-place` replaces a node.

use serde_json::json;

use crate::apply::{Machine, commands};
use crate::support::{names_in, run_printed};

#[test]
fn the_whole_rescue_is_two_commands_and_needs_no_other_program() {
    let machine = Machine::with_damaged_dkron();
    let verified = machine.json(1, "raftlog verify node");
    assert_eq!(commands(&verified)[0], "raftlog repair node --in-place");
    machine.changes_nothing(0, "raftlog repair node --in-place --dry-run", "node");
    let repaired = machine.json(0, "PATH=/nonexistent raftlog repair node --in-place");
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
fn a_loss_needs_consent_and_a_backup_avoids_it() {
    let machine = Machine::with("only-voters");
    machine.run(0, "mv only-voters/* .");
    let old = machine.contents("consul");
    let refused = machine.changes_nothing(12, "raftlog repair consul --in-place", "consul");
    assert!(!machine.path("consul/.raftlog").exists());
    let [with_backup, lossy] = commands(&refused)[..] else { panic!("{refused}") };
    assert_eq!(
        machine.json(0, &lossy.replace(" --json", ""))["change"]["loses"],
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
fn every_damaged_node_is_made_better_or_left_alone_and_can_be_reverted() {
    for fixture in ["dkron-damage", "only-voters", "cut-logs"] {
        let machine = Machine::with(fixture);
        machine
            .run(0, &format!("if test -d {fixture}; then mv {fixture}/* . && rmdir {fixture}; fi"));
        let mut repaired = 0;
        for node in names_in(machine.0.path()).iter().filter(|it| machine.path(it).is_dir()) {
            let old = machine.contents(node);
            let command = format!("raftlog repair {node} --in-place --allow-loss --json");
            let (code, out, err) = run_printed(machine.0.path(), &command);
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
