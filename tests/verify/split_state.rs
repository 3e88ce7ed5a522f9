//! The file that a conversion to FastLog has given to the state machine.

use crate::support::archives::unpack;
use crate::support::lock::ServerLock;
use crate::support::scripts::Shell;

/// A node `v` with a purged log in `v/raft`, whose state machine was moved to `state`.
fn split_to(state: &str) -> Shell {
    let shell = Shell::new();
    unpack("1-shared-file", shell.0.path());
    shell.run(0, "mkdir -p v/raft v/sm disk && cp n1/log.redb v/raft");
    shell.run(0, &format!("raftlog migrate v --to fastlog --in-place --other-tables-to {state}"));
    shell
}

#[test]
fn the_old_files_are_kept_while_the_state_machine_is_damaged_or_missing() {
    for state in ["v/raft/state.redb", "v/state.redb", "v/sm/kv", "disk/state.redb"] {
        let shell = split_to(state);
        shell.run(0, &format!("raftlog verify v && cp {state} intact"));
        for damage in ["truncate -s 5000", "truncate -s 0", "rm"] {
            shell.run(0, &format!("cp intact {state} && {damage} {state}"));
            shell.says(3, "raftlog verify v --json", "R118");
            shell.run(12, "raftlog discard v");
        }
        shell.run(0, &format!("cp intact {state} && raftlog discard v && raftlog verify v"));
        let code = if state.starts_with("v/") { 3 } else { 0 };
        shell.run(code, &format!("truncate -s 5000 {state} && raftlog verify v"));
    }
}

#[test]
fn a_damaged_page_is_found_without_the_journal_and_in_a_backup() {
    let shell = split_to("v/state.redb");
    shell.run(0, "raftlog discard v && sed -i s/last_applied/last_Applied/g v/state.redb");
    shell.says(3, "raftlog verify v", "R118");
    shell.says(3, "raftlog backup v b.tar", "R118");
    shell.says(3, "raftlog verify b.tar", "R118");
    shell.run(0, "raftlog verify v --alone && raftlog backup v c.tar --alone");
    let _application = ServerLock::on(shell.path("v/state.redb"));
    shell.run(0, "raftlog verify v");
}

#[test]
fn a_backup_says_that_it_lacks_the_state_machine() {
    let shell = split_to("v/state.redb");
    shell.run(0, "raftlog backup v whole.tar && raftlog verify whole.tar");
    for source in ["v --exclude state.redb", "v/raft", "v/raft --live"] {
        shell.says(3, &format!("rm -f b.tar && raftlog backup {source} b.tar"), "R118");
        shell.says(3, "raftlog verify b.tar", "R118");
    }
}

#[test]
fn a_renamed_state_machine_is_recognised_by_its_tables() {
    let shell = split_to("v/state.redb");
    shell.run(0, "mv v/state.redb v/kv.db && raftlog verify v && raftlog backup v b.tar");
    // An old copy of the shared file has these tables too.
    shell.says(
        3,
        "cp n1/log.redb v/raft/log.redb.bak && rm v/kv.db && raftlog verify v --json",
        "R118",
    );
}
