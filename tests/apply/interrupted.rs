//! The real binary is killed or interrupted in the middle of a change.

use crate::apply::{Machine, commands};
use crate::support::{problem_codes, raftlog_commands, raftlog_path, run_printed};

/// `command` with `fault` at the `nth` call of `calls`. Returns its exit code, or `None` without strace.
fn run_with(
    machine: &Machine,
    command: &str,
    (calls, fault, nth): (&str, &str, u32),
) -> Option<i32> {
    if run_printed(&machine.dir, "strace -o /dev/null true").0 != 0 {
        skipped_tests::skip("strace is not installed, or may not trace a process");
        return None;
    }
    let strace =
        format!("strace -f -o /dev/null -e trace={calls} -e inject={calls}:{fault}:when={nth}");
    let binary = format!("{strace} '{}'", raftlog_path());
    Some(run_printed(&machine.dir, &(command.replacen("raftlog", &binary, 1) + "; exit $?")).0)
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_killed_change_is_reported_and_can_be_finished_or_reverted() {
    let machine = Machine::with("vault-mount");
    machine.run(0, "mv vault-mount/* . && mv n1 old && cp -a old node");
    let old = machine.contents("node");
    let apply = machine.prepare(0, "raftlog rewind node --skip 49 --base base.snap --out new");
    machine.run(0, &apply);
    let new = machine.contents("node");
    // The first rename publishes the journal.
    for nth in 2.. {
        machine.run(0, "rm -r node && cp -a old node");
        let Some(137) = run_with(&machine, &apply, ("/^rename", "signal=KILL", nth)) else {
            return assert!(nth == 2 || nth > 5, "only {nth} renames");
        };
        let verified = machine.run_json(1, "raftlog verify node");
        assert_eq!(problem_codes(&verified), ["R137"]);
        let (code, way, wanted) = match nth % 3 {
            0 => (0, "raftlog revert node", &old),
            1 => (0, apply.as_str(), &new),
            _ => (0, commands(&verified)[0], &new),
        };
        if nth == 4 {
            machine.run(1, "raftlog backup node a.tar");
            machine.changes_nothing(1, "raftlog compact node --in-place", "node");
            machine.changes_nothing(12, "raftlog discard node", "node");
        }
        machine.run(code, way);
        assert_eq!(&machine.contents("node"), wanted, "rename {nth}");
    }
}

#[test]
fn ctrl_c_leaves_the_old_files_or_finishes() {
    let machine = Machine::with_damaged_dkron();
    let (old, apply) =
        (machine.contents("node"), machine.prepare(0, "raftlog repair node --out new"));
    let Some(code) = run_with(&machine, &apply, ("pwrite64", "signal=INT", 1)) else { return };
    assert_eq!((code, machine.contents("node")), (130, old));
    assert!(!machine.path("node/.raftlog").exists());

    run_with(&machine, &apply, ("/^rename", "signal=INT", 2));
    machine.run(0, "cmp new node/raft/raft.db && raftlog verify node");
}

/// Without that node, the recovery would keep one that lacks acknowledged writes.
#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_node_is_not_given_up_after_a_killed_recovery() {
    let machine = Machine::with("dkron-3node");
    machine.run(0, "mv dkron-3node/* .");
    let write = "raftlog recover n2 --member n2 --write";
    let Some(code) = run_with(&machine, write, ("/^rename", "signal=KILL", 2)) else { return };
    assert_eq!(code, 137);
    machine.run(3, "raftlog summary n2 > n2.summary");
    let finish = "raftlog repair n2 --in-place";
    let at_home = format!("raftlog repair {} --in-place", machine.path("n2").display());
    let by_name = format!("{finish} --remedy finish-change");
    // Each row: exit code, arguments, the commands that raftlog suggests, the lines that it prints.
    // Advice to give the node up would add a command or a line.
    for (code, command, suggested, lines) in [
        (12, "recover n1 n2 --write", vec![finish, "raftlog recover n1 n2 --write"], 6),
        (12, "recover n1 n2", vec![finish, "raftlog recover n1 n2"], 6),
        (1, "recover n2 --member n2 --write", vec![by_name.as_str()], 5),
        (4, "compare n1 n2", vec![finish, "raftlog compare n1 n2"], 10),
        (12, "recover n1 n2.summary", vec![at_home.as_str(), "raftlog recover n1 n2.summary"], 7),
        (4, "compare n1 n2.summary", vec![at_home.as_str(), "raftlog compare n1 n2.summary"], 11),
    ] {
        let said = machine.run(code, &format!("raftlog {command}"));
        assert!(said.contains("was interrupted"), "{said}");
        assert_eq!(raftlog_commands(&said), suggested, "{said}");
        assert_eq!(said.lines().count(), lines, "{said}");
    }
    machine.run(0, &format!("{finish} && test -e n2/raft/peers.json"));

    let said = machine.run(12, write);
    // The error ends with the effect of the file, and does not advise removing it by hand.
    assert!(said.contains("replaces it with a snapshot\n"), "{said}");
    assert_eq!(raftlog_commands(&said), ["raftlog revert n2"], "{said}");
    assert_eq!(said.lines().count(), 5, "{said}");
    machine.run(0, &format!("raftlog revert n2 && test ! -e n2/raft/peers.json && {write}"));
}
