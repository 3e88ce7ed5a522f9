//! `apply` installs exactly the result that was made for the node, once, and `revert` takes it back.

use std::fs::File;

use crate::apply::{Machine, commands};
use crate::support::lock::ServerLock;
use crate::support::names_in;

const REPAIR: &str = "raftlog repair node --out new";
const LOG: &str = "node/raft/raft.db";

#[test]
fn a_result_is_installed_from_any_directory_and_reverted_byte_for_byte() {
    let machine = Machine::with_damaged_dkron();
    let (old, apply) = (machine.contents("node"), machine.prepare(0, REPAIR));
    let planned = machine.changes_nothing(0, &format!("{apply} --dry-run"), "node");
    assert_eq!(planned["change"]["effect"], "planned");
    assert_eq!(names_in(&machine.path("node")), ["raft"]);

    assert_eq!(machine.run_json(0, &format!("cd / && {apply}"))["change"]["effect"], "applied");
    machine.run(0, &format!("cmp new {LOG} && raftlog verify node"));
    machine.changes_nothing(0, "raftlog revert node --dry-run", "node");
    assert_eq!(machine.run_json(0, "raftlog revert node")["change"]["effect"], "reverted");
    assert_eq!(machine.contents("node"), old);
    assert_eq!(machine.run_json(0, &apply)["change"]["effect"], "applied");
}

#[test]
fn a_second_run_changes_nothing() {
    let machine = Machine::with_damaged_dkron();
    let apply = machine.prepare(0, REPAIR);
    machine.run(0, &format!("{apply} && rm new"));
    assert_eq!(machine.changes_nothing(0, &apply, "node")["change"]["effect"], "already-done");
    machine.run(0, &format!("raftlog compact {LOG} --in-place && raftlog revert node"));
    // It must not go on to the repair.
    let again = machine.changes_nothing(0, "raftlog revert node", "node");
    assert_eq!(again["change"]["effect"], "already-done");
    machine.run(0, "raftlog revert node --change 1");
    machine.run(1, "raftlog verify node");
}

#[test]
fn nothing_is_installed_or_reverted_after_the_server_has_written() {
    let stale = Machine::with_damaged_dkron();
    let apply = stale.prepare(0, REPAIR);
    stale.write_to(LOG);
    stale.changes_nothing(12, &apply, "node");

    let machine = Machine::with_damaged_dkron();
    let apply = machine.prepare(0, REPAIR);
    machine.run(0, &apply);
    machine.run(0, &format!("cp snaps-deleted/raft/raft.db {LOG}"));
    machine.changes_nothing(12, "raftlog revert node", "node");
    machine.changes_nothing(0, &apply, "node");
}

#[test]
fn nothing_is_changed_while_a_process_has_the_log_open() {
    let machine = Machine::with_damaged_dkron();
    let apply = machine.prepare(0, REPAIR);
    let open = || File::options().write(true).open(machine.path(LOG)).unwrap();
    let refuses = || {
        machine.changes_nothing(11, &apply, "node");
        machine.changes_nothing(11, "raftlog repair node --in-place", "node");
    };
    let server = ServerLock::on(machine.path(LOG));
    refuses();
    drop(server);
    // A server that waits for the lock has the file open too.
    let waiting = open();
    refuses();
    drop(waiting);
    machine.run(0, &format!("{apply} --lock-timeout 10s"));
    let _server = open();
    machine.changes_nothing(11, "raftlog revert node", "node");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_missing_incomplete_or_foreign_result_is_refused() {
    let other = "raftlog repair log-cut --out other || test $? = 4";
    for spoil in ["rm new", "truncate -s -4096 new", &format!("{other}; mv other new")] {
        let machine = Machine::with_damaged_dkron();
        let apply = machine.prepare(0, REPAIR);
        machine.run(0, spoil);
        machine.changes_nothing(12, &apply, "node");
    }
    let machine = Machine::with_damaged_dkron();
    let apply = machine.prepare(0, REPAIR);
    machine.changes_nothing(12, &apply.replace("/node ", "/healthy "), "healthy");
    machine.changes_nothing(12, &format!("{apply} --set-aside node/raft/snapshots"), "node");
    machine.run(2, &apply[..apply.len() - 6]);
}

#[test]
fn a_result_that_lacks_entries_needs_consent() {
    let machine = Machine::with("nomad-entry-panics");
    machine.run(0, "mv nomad-entry-panics/nomad node");
    let apply = machine.prepare(0, "raftlog rewind node --skip 16 --out new");
    let without = apply.strip_suffix(" --allow-loss entries").unwrap();
    let refused = machine.changes_nothing(12, without, "node");
    assert_eq!(refused["error"]["kind"], "loss");
    machine.changes_nothing(12, &format!("{without} --allow-loss vote"), "node");
    // The losses are part of the fingerprint.
    machine.changes_nothing(12, &format!("{}0", without.strip_suffix('1').unwrap()), "node");
    machine.run(0, commands(&refused)[0]);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn old_files_are_no_problem_until_they_are_discarded() {
    let machine = Machine::with_damaged_dkron();
    machine.run(0, &format!("cp {LOG} damaged && raftlog repair node --in-place"));
    machine.run(0, "raftlog verify --strict node && raftlog verify --strict --live node");
    for live in ["", "--live"] {
        machine.run(0, &format!("raftlog backup node a.tar {live} && raftlog verify a.tar"));
        assert_eq!(machine.run(0, "tar -tf a.tar | grep -c raft.db; rm a.tar").trim(), "1");
    }
    let size = machine.path("damaged").metadata().unwrap().len();
    assert_eq!(machine.run_json(0, "raftlog inspect node")["result"]["changes"][0]["bytes"], size);

    machine.run(0, "raftlog discard node --dry-run && test -d node/.raftlog");
    let discarded = machine.changes_nothing(0, "raftlog discard node --to attic", "node");
    let place = discarded["result"]["moved_to"][0].as_str().unwrap();
    machine.run(0, &format!("cmp damaged {place}/raft/raft.db"));
    assert_eq!(names_in(&machine.path("node")), ["raft"]);
    machine.changes_nothing(10, "raftlog revert node", "node");
    machine.changes_nothing(0, "raftlog discard node", "node");
}

#[test]
fn logs_in_one_directory_have_changes_of_their_own() {
    let machine = Machine::with_damaged_dkron();
    machine.run(0, &format!("mkdir logs && cp {LOG} logs/a.db && cp {LOG} logs/b.db"));
    machine.run(0, "raftlog repair logs/a.db --in-place && raftlog repair logs/b.db --in-place");
    machine.run(
        0,
        &format!("raftlog revert logs/a.db && cmp logs/a.db {LOG} && raftlog verify logs/b.db"),
    );
    machine.run(
        0,
        &format!("raftlog discard logs/a.db && raftlog revert logs/b.db && cmp logs/b.db {LOG}"),
    );
}

#[test]
fn a_node_that_was_moved_is_still_reverted() {
    let machine = Machine::with_damaged_dkron();
    machine
        .run(0, &format!("cp {LOG} damaged && raftlog repair node --in-place && cp -a node copy"));
    machine.changes_nothing(0, "raftlog revert copy", "node");
    machine.run(0, "cmp damaged copy/raft/raft.db");
}

#[test]
fn revert_refuses_if_the_old_files_are_gone() {
    let machine = Machine::with_damaged_dkron();
    machine.run(0, "raftlog repair node --in-place && rm node/.raftlog/1/old/raft/raft.db");
    machine.changes_nothing(12, "raftlog revert node", "node");
}
