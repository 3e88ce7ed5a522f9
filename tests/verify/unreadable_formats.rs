//! Data directories whose log is in a format that their server does not read.

use std::fs;

use crate::support::case::Case;
use crate::support::{findings, raftlog_commands, run_printed};

/// Checks that `node` does not start, and that the printed command corrects that.
#[track_caller]
fn follow_remedy(case: &Case, node: &str, remedy: &str) {
    let verify = format!("verify {node}");
    let (start, printed) = (case.start(node), case.says(&verify, 1, &[]));
    assert!(start["answer"] == "no" && start["remedy"]["name"] == remedy, "{start:#}");
    assert!(findings(&case.json(&verify)).contains(&("R117".into(), "error".into())));
    let (code, out, err) = run_printed(&case.dir, raftlog_commands(&printed)[0]);
    assert_eq!(code, 0, "{printed}{out}{err}");
    assert_eq!(case.verdict(node), "yes yes");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_printed_command_converts_the_log_back() {
    for (node, log, format, name) in [
        ("dkron-single", "raft/raft.db", "fastlog", "raft.db"),
        ("dkron-single", "raft/raft.db", "redb", "raft.db"),
        ("dkron-single", "raft/raft.db", "raft-wal", "raft.db"),
        ("dkron-single", "raft/raft.db", "raft-wal", "wal"),
        ("nomad-bolt", "server/raft/raft.db", "fastlog", "raft.fastlog"),
        ("nomad-wal", "server/raft/wal", "fastlog", "wal"),
    ] {
        let case = Case::of(node);
        let own = case.json("inspect .")["source"]["format"].take();
        case.says(&format!("migrate . ../copy --to {format}"), 0, &["cannot read"]);
        case.remove(log);
        fs::rename(case.dir.join("../copy"), case.dir.join(log).with_file_name(name)).unwrap();
        follow_remedy(&case, ".", "convert");
        assert_eq!(case.json("inspect .")["source"]["format"], own);
    }
}

#[test]
fn the_nodes_that_release_0_4_0_has_converted_get_their_logs_back() {
    let case = Case::of("unreadable-format");
    assert_eq!(case.start("consul")["starts"], "no");
    follow_remedy(&case, "consul", "convert");
    follow_remedy(&case, "etcd", "revert");
}

#[test]
fn dkron_may_start_on_raft_fastlog() {
    let case = Case::of("dkron-single");
    case.says("migrate . --to raft-fastlog --in-place --allow-loss appended-at", 0, &[]);
    assert_eq!(case.verdict("."), "unknown unknown");
}
