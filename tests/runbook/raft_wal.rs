//! Runs the scripts that convert the logs of Consul, Nomad and Vault to raft-wal and back.

use std::fs;

use raftlog::model::{Entry, LogIndex, Term};

use super::{Cluster, Create, NODES, ON_RAFT_WAL, STEPS, write_snapshot};
use crate::support;
use crate::support::archives::unpack;
use crate::support::lock::ServerLock;
use crate::support::{ci_or_deep, migrate, raftlog, result_of, succeed, text};

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn logs_are_converted_to_raft_wal_and_rolled_back() {
    for (create, server) in ON_RAFT_WAL.into_iter().skip(ci_or_deep(2, 0)) {
        let name = format!("{server}-wal");
        let cluster = create();
        let last = cluster.log_ends()[0].1;
        let state = || NODES.map(|node| fs::read(cluster.data(node).join("vault.db")).ok());
        let before = state();
        assert_eq!(before[0].is_some(), server == "vault");
        cluster.succeed(&name, &[]);
        cluster.assert_logs("raft-wal", last);
        // `compare` warns that the nodes of Nomad and Vault may be copies of one node, which they are.
        let code = if server == "consul" { 0 } else { 3 };
        let compared = cluster.compare();
        assert_eq!(compared.0, code, "{server}: {compared:?}");
        for (node, log) in NODES.iter().zip(&cluster.logs) {
            assert_eq!(cluster.log_dir_names(node), ["snapshots", "wal"], "{server}");
            let old = cluster.kept(node);
            assert!(fs::read(&old).expect("old log") == *log, "{server}: {node}");
        }
        let tree = cluster.files();
        cluster.succeed(&name, &[]);
        assert!(cluster.files() == tree, "{server}: a second run changes nothing");
        cluster.succeed(&name, &["rollback"]);
        cluster.assert_as_before("rollback");
        // Roll back after the `switch` step. At the `deep` level, roll back after every step.
        for count in ci_or_deep(vec![6], (1..=STEPS.len()).collect()) {
            cluster.succeed(&name, &STEPS[..count]);
            cluster.succeed(&name, &["rollback"]);
            cluster.assert_as_before(&format!("{server}: {}", STEPS[count - 1]));
        }
        assert!(state() == before, "{server}: its state is not touched");
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn logs_are_converted_from_raft_wal_with_append_times_that_the_server_can_read() {
    let servers: [(Create, &str, &str); 3] = [
        (Cluster::consul, "consul", "raft"),
        (Cluster::nomad, "nomad", "server/raft"),
        (Cluster::vault, "vault", "raft"),
    ];
    for (create, server, raft) in servers.into_iter().step_by(support::ci_or_deep(2, 1)) {
        let cluster = create();
        let before = cluster.log_ends();
        let [to_wal, to_boltdb] = [format!("{server}-wal"), format!("{server}-boltdb")];
        cluster.succeed(&to_wal, &[]);
        cluster.assert_logs("raft-wal", before[0].1);
        cluster.succeed(&to_wal, &["clean"]);
        assert_eq!(cluster.log_dir_names("n1"), ["snapshots", "wal"], "{server}");
        cluster.succeed(&to_boltdb, &[]);
        assert_eq!(cluster.log_ends(), before, "{server}");
        // `log_ends` accepts warnings, and unreadable append times are only a warning. So look for
        // that warning in the output of `verify`.
        for node in NODES {
            let (_, out, _) = result_of(&raftlog(["verify", text(&cluster.data(node))]));
            assert!(!out.contains(support::codes::SERVER_REFUSES), "{server}: {out}");
        }
        assert_eq!(cluster.log_dir_names("n1"), ["raft.db", "snapshots"], "{server}");
        let old = cluster.temp.path().join("old.db");
        fs::write(&old, &cluster.logs[0]).expect("old log");
        succeed(&["diff", text(&old), text(&cluster.log("n1"))]);
        cluster.succeed(&to_boltdb, &["rollback"]);
        cluster.assert_logs("raft-wal", before[0].1);
        assert!(cluster.data("n1").join(raft).join("wal").is_dir());
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_compacted_vault_log_is_converted_and_rolled_back() {
    let temp = tempfile::tempdir().expect("directory");
    let path = temp.path().join("raft.db");
    // The first 39 entries exist only in Vault's database, which has applied entry 64.
    // Vault must be able to decode the later ones: an empty command is one without operations.
    let entries = (40..=70).map(|index| Entry::command(LogIndex(index), Term(3), &b""[..]));
    support::stores::write_bolt_entries(&path, &entries.collect::<Vec<_>>(), None);
    let cluster = Cluster::vault_with(&fs::read(&path).expect("log"));
    cluster.succeed("vault-wal", &[]);
    cluster.assert_logs("raft-wal", 70);
    cluster.succeed("vault-wal", &["clean"]);
    cluster.succeed("vault-wal", &["rollback"]);
    cluster.assert_logs("boltdb", 70);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_hole_that_a_snapshot_covers_does_not_stop_a_conversion_to_raft_wal() {
    let temp = tempfile::tempdir().expect("directory");
    let path = temp.path().join("raft.db");
    let entries = (1..=20u64).chain(24..=30).map(|index| (index, 2));
    support::stores::write_bolt_log(&path, &entries.collect::<Vec<_>>());
    let log = fs::read(&path).expect("log");
    for (raft, server) in [("raft", "consul"), ("server/raft", "nomad")] {
        let name = format!("{server}-wal");
        let cluster = Cluster::with_dir(raft, vec![log.clone(); 3]);
        for node in NODES {
            write_snapshot(&cluster.data(node).join(raft).join("snapshots"));
        }
        cluster.succeed(&name, &[]);
        cluster.assert_logs("raft-wal", 30);
        cluster.succeed(&name, &["rollback"]);
        cluster.assert_as_before(server);
        cluster.succeed(&name, &[]);
        cluster.succeed(&name, &["clean"]);
        cluster.succeed(&format!("{server}-boltdb"), &[]);
        cluster.assert_logs("boltdb", 30);
        // If no snapshot covers the hole, the log has lost entries.
        let cluster = Cluster::with_dir(raft, vec![log.clone(); 3]);
        let (code, _, _) = cluster.run(&name, &[], &[]);
        assert_ne!(code, 0, "{server}");
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn switch_resumes_if_it_was_interrupted_between_its_two_renames() {
    // Leaves n2 as the script of release 0.3.0 did after its first rename, then runs the remaining steps.
    let interrupt = |cluster: &Cluster, name: &str, [log, kept]: [&str; 2]| {
        cluster.succeed(name, &["convert"]);
        cluster.succeed_as_released(name, &["convert"]);
        let dir = cluster.data("n2").join(cluster.log_dir);
        fs::rename(dir.join(log), dir.join(kept)).expect("renamed");
        cluster.succeed(name, &["switch", "start", "health"]);
        let old = cluster.data("n2").join(".raftlog/1/old").join(cluster.log_dir).join(log);
        // That script has put its FastLog where it belongs now, so the old log needs no second move.
        let old = if name == "redb-to-fastlog" { dir.join(kept) } else { old };
        assert!(old.exists(), "{name}: the old log is kept");
    };
    let cluster = Cluster::redb();
    interrupt(&cluster, "redb-to-fastlog", ["raft.db", "raft.db.redb"]);
    cluster.assert_logs("fastlog", 474);
    cluster.succeed("redb-to-fastlog", &["rollback"]);
    cluster.assert_logs("redb", 474);
    let cluster = Cluster::consul();
    interrupt(&cluster, "consul-wal", ["raft.db", "raft.db.boltdb"]);
    cluster.assert_logs("raft-wal", 474);
    cluster.succeed("consul-wal", &["clean"]);
    interrupt(&cluster, "consul-boltdb", ["wal", "wal.raft-wal"]);
    cluster.assert_logs("boltdb", 474);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn switch_asks_which_log_to_keep_if_a_server_was_started_between_its_two_renames() {
    let remaining = ["switch", "start", "health"];
    for (steps, keep) in [
        (&remaining[..], "raft.db.boltdb"),
        (&[], "raft.db.boltdb"),
        (&["rollback"], "raft.db.boltdb"),
        (&["switch"], "wal"),
    ] {
        let cluster = Cluster::consul();
        cluster.succeed("consul-wal", &["convert"]);
        cluster.succeed_as_released("consul-wal", &["convert"]);
        let dir = cluster.data("n2").join(cluster.log_dir);
        fs::rename(dir.join("raft.db"), dir.join("raft.db.boltdb")).expect("renamed");
        // The server does not find its log and creates an empty one in `wal`.
        let empty = cluster.temp.path().join("empty.db");
        support::stores::write_bolt_log(&empty, &[]);
        migrate(&empty, dir.join("wal"), "raft-wal", &[]);
        let all_remaining = "freeze compare switch start health";
        let server = ServerLock::on(dir.join("wal/wal-meta.db"));
        let (code, _, err) = cluster.run("consul-wal", &remaining, &[]);
        assert_eq!(code, 11, "the server still runs: {err}");
        assert!(err.contains(&format!(" {all_remaining}\n")), "{err}");
        drop(server);
        let (code, _, err) = cluster.run("consul-wal", &remaining, &[]);
        assert_eq!(code, 12, "{err}");
        assert!(err.contains("KEEP=raft.db.boltdb or KEEP=wal"), "{err}");
        assert!(err.contains(&format!(" {all_remaining}\n")), "{err}");
        assert!(
            err.contains("n2 is not running. Do not start it until you have chosen a log"),
            "{err}"
        );
        if keep == "wal" {
            let steps: Vec<&str> = all_remaining.split(' ').collect();
            let (code, _, err) = cluster.run("consul-wal", &steps, &[("KEEP", keep)]);
            assert_eq!(code, 1, "{err}");
            assert!(err.contains("FAILED in step compare (exit 1): the nodes do not"), "{err}");
        }
        let (code, _, err) = cluster.run("consul-wal", steps, &[("KEEP", keep)]);
        assert_eq!(code, 0, "{steps:?}: {err}");
        match steps {
            ["rollback"] => cluster.assert_as_before("rollback"),
            // The operator chose the empty log, so the converted log has left the log directory.
            ["switch"] => {
                assert_eq!(cluster.log_dir_names("n2"), ["raft.db.boltdb", "snapshots", "wal"]);
            }
            _ => cluster.assert_logs("raft-wal", 474),
        }
    }
}

/// The `switch` of release 0.3.0 renames the old log and then the new one. A server started in between may exit before
/// it writes to the log that it created.
#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn an_empty_file_or_directory_created_between_the_two_renames_is_moved_away() {
    let to_fastlog = (Cluster::redb as Create, "redb-to-fastlog", "raft.db.redb", "fastlog");
    let to_wal = (Cluster::consul as Create, "consul-wal", "raft.db.boltdb", "raft-wal");
    for ((create, name, kept, format), steps) in [
        (to_fastlog, &[][..]),
        (to_fastlog, &["rollback"]),
        (to_wal, &["switch"]),
        (to_wal, &["rollback"]),
    ] {
        let cluster = create();
        cluster.succeed(name, &["convert"]);
        cluster.succeed_as_released(name, &["convert"]);
        let dir = cluster.data("n2").join(cluster.log_dir);
        fs::rename(dir.join("raft.db"), dir.join(kept)).expect("renamed");
        match format {
            "fastlog" => fs::write(dir.join("raft.db"), []).expect("an empty file"),
            _ => fs::create_dir(dir.join("wal")).expect("an empty directory"),
        }
        cluster.succeed(name, steps);
        match steps {
            ["rollback"] => cluster.assert_as_before(name),
            _ => cluster.assert_logs(format, 474),
        }
    }
    // A log that is empty after `switch` has lost its entries. The script must not restore the old
    // log, which may lack newer entries.
    let cluster = Cluster::dkron();
    cluster.succeed("dkron-fastlog", &["convert", "switch"]);
    fs::write(cluster.log("n2"), []).expect("emptied");
    cluster.succeed("dkron-fastlog", &["freeze"]);
    assert!(fs::read(cluster.log("n2")).expect("log").is_empty(), "the old log was put back");
}

#[test]
fn openbao_logs_are_not_converted_to_raft_wal() {
    let temp = tempfile::tempdir().expect("directory");
    unpack("openbao-raft", temp.path());
    let log = fs::read(temp.path().join("openbao-raft/raft/raft.db")).expect("log");
    let cluster = Cluster::vault_with(&log);
    let (code, _, err) = cluster.run("vault-wal", &[], &[]);
    assert_eq!(code, 15, "{err}");
    assert!(err.contains("OpenBao, which has no backend for raft-wal"), "{err}");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn plan_says_that_openbao_cannot_open_its_raft_wal() {
    let temp = tempfile::tempdir().expect("directory");
    unpack("openbao-raft", temp.path());
    let log = fs::read(temp.path().join("openbao-raft/raft/raft.db")).expect("log");
    let cluster = Cluster::vault_with(&log);
    let copy = temp.path().join("copy.db");
    fs::write(&copy, log).expect("copy");
    for node in NODES {
        let wal = cluster.data(node).join("raft/wal");
        migrate(&copy, wal, "raft-wal", &[]);
        fs::remove_file(cluster.log(node)).expect("removed");
    }
    let (code, _, err) = cluster.run("vault-wal", &["plan"], &[]);
    assert_eq!(code, 15, "{err}");
    assert!(err.contains("do not start the server until you convert its log"), "{err}");
    assert_eq!(err.lines().filter(|line| line.starts_with("hint: ")).count(), 1, "{err}");
    // Each node is described once, and none as ready to start.
    let states = err.lines().filter_map(|line| line.split_once(" is not running. "));
    let is_warning = |state: &str| state.starts_with("Do not start it: no server would open");
    let warned: Vec<_> = states.map(|(node, state)| (node.trim(), is_warning(state))).collect();
    assert_eq!(warned, NODES.map(|node| (node, true)), "{err}");
    let (_, shown, _) = result_of(&raftlog(["verify", text(&cluster.data(NODES[0]))]));
    assert!(
        shown.contains("a raft-wal log, used by no server: OpenBao opens only raft.db"),
        "{shown}"
    );
}
