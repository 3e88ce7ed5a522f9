//! The link that takes the name `raft.db` beside raft-wal. `tests/drills/placeholders.py` starts real
//! servers on it.

use std::fs;

use crate::support::case::Case;
use crate::support::{apply_command, run_printed};

const NODE: &str = "nomad-bolt";
const FILE: &str = "server/raft/raft.db";

/// The node in raft-wal, and its backup `bolt.tar.gz` from before the conversion.
fn converted() -> Case {
    let case = Case::at("boltdb/nomad-bolt");
    succeed(&case, "backup NODE bolt.tar.gz");
    succeed(&case, "migrate NODE --to raft-wal --in-place");
    assert!(has_placeholder(&case, NODE));
    case
}

#[track_caller]
fn succeed(case: &Case, command: &str) -> String {
    case.says(&command.replace("NODE", NODE), 0, &[])
}

/// Whether a server neither finds `raft.db`, nor can create it.
fn has_placeholder(case: &Case, node: &str) -> bool {
    let path = case.dir.join(node).join(FILE);
    path.is_symlink() && path.try_exists().is_ok_and(|it| !it) && fs::File::create(path).is_err()
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn other_commands_accept_the_placeholder_and_leave_it_in_place() {
    let case = converted();
    for command in [
        "verify NODE --strict",
        "inspect NODE",
        "backup NODE wal.tar.gz",
        "backup NODE live.tar.gz --live",
        "verify wal.tar.gz --strict",
        "restore wal.tar.gz NODE --in-place",
        "migrate NODE --to raft-wal --in-place",
        "discard NODE",
    ] {
        succeed(&case, command);
        assert!(has_placeholder(&case, NODE), "{command}");
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_restored_node_has_the_placeholder() {
    let case = converted();
    succeed(&case, "backup NODE wal.tar.gz --live");
    succeed(&case, "restore wal.tar.gz new");
    assert!(has_placeholder(&case, "new"));
    for lost in [FILE, "server/raft"] {
        case.remove(&format!("new/{lost}"));
        succeed(&case, "restore wal.tar.gz new --in-place --allow-loss");
        assert!(has_placeholder(&case, "new"), "{lost}");
    }
    succeed(&case, "revert NODE");
    succeed(&case, "restore wal.tar.gz NODE --in-place --allow-loss");
    assert!(has_placeholder(&case, NODE));
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_boltdb_log_replaces_the_placeholder_and_revert_puts_it_back() {
    let case = converted();
    for command in
        ["migrate NODE --to boltdb --in-place", "restore bolt.tar.gz NODE --in-place --allow-loss"]
    {
        succeed(&case, command);
        assert!(fs::symlink_metadata(case.dir.join(NODE).join(FILE)).unwrap().is_file());
        succeed(&case, "revert NODE");
        assert!(has_placeholder(&case, NODE), "{command}");
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn apply_switches_in_both_directions() {
    let case = converted();
    for (name, format) in [("raft.db", "boltdb"), ("wal", "raft-wal")] {
        let printed =
            succeed(&case, &format!("migrate NODE NODE/server/raft/{name} --to {format}"));
        let (code, out, err) = run_printed(&case.dir, apply_command(&printed));
        assert_eq!(code, 0, "{out}{err}");
        assert_eq!(has_placeholder(&case, NODE), format == "raft-wal");
    }
}

#[test]
fn a_placeholder_without_its_log_is_reported_as_a_missing_log() {
    let case = converted();
    case.remove("nomad-bolt/server/raft/wal");
    case.says("verify nomad-bolt", 1, &["raft/wal", "R119"]);
    assert_eq!(case.start(NODE)["answer"], "no");
}
