//! A program on hashicorp/raft that keeps its term and vote in a second BoltDB file.

use crate::support::archives::unpack;
use crate::support::case::Case;

fn node(log: &str, stable: &str) -> Case {
    let shell = Case::with_two_servers();
    unpack("separate-stable-store", &shell.dir);
    shell.run(0, &format!("install -D two-files/raft-log.db app/{log}"));
    shell.run(0, &format!("install -D two-files/raft-stable.db app/{stable}"));
    shell
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_files_are_one_log_under_any_names() {
    for (log, stable) in
        [("raft-log.db", "raft-stable.db"), ("b", "a"), ("raft/raft.db", "raft/s.db")]
    {
        let shell = node(log, stable);
        shell.run(0, "raftlog verify app && raftlog verify app --live");
        shell.prints(
            0,
            "raftlog migrate app new --to fastlog && raftlog inspect new --state",
            "CurrentTerm",
        );
        shell.prints(3, &format!("raftlog backup app/{log} log.tar"), "R107");
        shell.run(12, &format!("raftlog backup app part.tar --exclude {stable}"));
        shell.run(0, "raftlog backup app b.tar && raftlog compact app --in-place");
        shell.run(0, "raftlog diff b.tar app && raftlog discard app");
        shell.run(0, "raftlog restore b.tar app --in-place && raftlog verify app");
    }
}

#[test]
fn a_vote_is_not_guessed_among_several_files() {
    for further in ["two-files/raft-log.db", "two-files/raft-stable.db"] {
        let shell = node("a.db", "b.db");
        shell.run(12, &format!("cp {further} app/c.db && raftlog verify app"));
    }
}

#[test]
fn a_restore_of_the_entries_leaves_the_vote_in_place() {
    let shell = node("a.db", "b.db");
    shell.run(0, "raftlog backup app/a.db log.tar --alone");
    shell.run(0, "raftlog restore log.tar app --in-place --allow-loss all,other-files");
    shell.run(0, "cmp app/b.db two-files/raft-stable.db");
}

#[test]
fn a_known_server_gets_no_vote_from_another_file() {
    let shell = node("a.db", "b.db");
    shell.run(0, "cp app/a.db n/server/raft/raft.db && cp app/b.db n/server/raft");
    shell.prints(1, "raftlog verify n --json", "R113");
}
