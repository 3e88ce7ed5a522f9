//! Tests that a runbook script never silently replaces a log with an empty or shorter one. A server
//! creates an empty log if it is started with the setting for the wrong format.

use std::fs;

use raftlog::model::{Entry, EntryKind, LogIndex, Term};

use super::{Cluster, NODES, ON_RAFT_WAL, SETTINGS, START_WITHOUT_SETTING};
use crate::support;
use crate::support::archives::unpack;
use crate::support::etcd::contents;
use crate::support::{ci_or_deep, expect_exit, migrate, migrate_with_warnings, redb, text};

/// An old log is protected even if one of its groups has no commands, but only no-ops.
#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn switch_refuses_an_empty_log_even_if_the_old_one_has_no_commands() {
    let temp = tempfile::tempdir().expect("directory");
    let path = |name: &str| temp.path().join(name);
    let noop =
        |index| Entry { kind: EntryKind::Noop, ..Entry::command(LogIndex(index), Term(1), b"") };
    let noops = path("noops.db");
    support::stores::write_bolt_entries(&noops, &[noop(1), noop(2), noop(3)], None);
    let empty = path("empty.db");
    support::stores::write_bolt_log(&empty, &[]);
    // Only the second group has commands.
    let groups = path("groups.fastlog");
    let [a, b] = [("a", &noops), ("b", &redb("redb-twins", "twin-dkron-3node-n1"))]
        .map(|(group, log)| format!("{group}={}", log.display()));
    expect_exit(0, &["migrate", "--to", "fastlog", "--group-of", &a, &b, text(&groups)]);
    let groups = migrate_with_warnings(&groups, path("groups.redb"), "redb", &[]);
    for (name, log, kept, new, format) in [
        ("consul-wal", &noops, "raft.db.boltdb", "wal", "raft-wal"),
        ("redb-to-fastlog", &groups, "raft.db.redb", "raft.db", "fastlog"),
    ] {
        let cluster = Cluster::new(vec![fs::read(log).expect("log"); 3]);
        cluster.succeed(name, &["convert"]);
        cluster.succeed_as_released(name, &["convert"]);
        let dir = cluster.data("n2").join(cluster.log_dir);
        fs::rename(dir.join("raft.db"), dir.join(kept)).expect("renamed");
        migrate(&empty, dir.join(new), format, &[]);
        let before = contents(&cluster.data("n2"));
        let (code, _, err) = cluster.run(name, &["switch"], &[]);
        assert_eq!(code, 12, "{name}: {err}");
        assert!(err.contains(&format!("KEEP={kept} or KEEP={new}")), "{err}");
        assert!(contents(&cluster.data("n2")) == before, "{name}: n2 was changed");
        let (code, _, err) = cluster.run(name, &["switch"], &[("KEEP", kept)]);
        assert_eq!(code, 0, "{name}: {err}");
        cluster.assert_logs(format, 3);
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_rollback_does_not_replace_a_log_with_one_that_lost_its_entries() {
    let cluster = Cluster::nomad();
    cluster.succeed("nomad-wal", &[]);
    let wal = cluster.data("n2").join(cluster.log_dir).join("wal");
    let files = fs::read_dir(&wal).expect("listed").map(|file| file.expect("a name").path());
    let segment = files.filter(|path| path.extension().is_some_and(|end| end == "wal")).max();
    let segment = segment.expect("a segment");
    let len = fs::metadata(&segment).expect("there").len();
    fs::write(&segment, []).expect("emptied");
    fs::File::options().write(true).open(&segment).expect("open").set_len(len).expect("zeros");
    // Ignore the file `up`, which only marks a running server.
    let files_of_n2 = || {
        let mut files = contents(&cluster.data("n2"));
        files.retain(|(path, _)| !path.ends_with("up"));
        files
    };
    let before = files_of_n2();
    let (code, _, err) = cluster.run("nomad-wal", &["rollback"], &[]);
    assert_ne!(code, 0, "{err}");
    assert!(err.contains("n2") && err.contains("or it lost entries"), "{err}");
    assert!(files_of_n2() == before, "n2 was changed");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_rollback_does_not_replace_a_log_with_a_shorter_one() {
    let temp = tempfile::tempdir().expect("directory");
    let write_log = |name: &str, last: u64, term: u64| {
        let path = temp.path().join(name);
        let entry = |index| (index, if index == last { term } else { 1 });
        support::stores::write_bolt_log(&path, &(1..=last).map(entry).collect::<Vec<_>>());
        path
    };
    let old = fs::read(write_log("old", 20, 1)).expect("log");
    // The shorter log is refused even if its last entry has a higher term. A new leader can only
    // replace entries that never reached a majority, and all three nodes had all 20 entries.
    for term in [1, 2] {
        let cluster = Cluster::new(vec![old.clone(); 3]);
        cluster.succeed("consul-wal", &[]);
        let wal = cluster.data("n2").join("raft/wal");
        fs::remove_dir_all(&wal).expect("removed");
        let short = write_log(&format!("short{term}"), 12, term);
        migrate_with_warnings(&short, wal, "raft-wal", &[]);
        let run = |variables: &[(&str, &str)]| cluster.run("consul-wal", &["rollback"], variables);
        let (code, _, err) = run(&[]);
        assert_eq!(code, 12, "{err}");
        assert!(err.contains("or it lost entries"), "{err}");
        assert!(fs::read(cluster.kept("n2")).expect("kept") == old);
        let (code, _, err) = run(&[("KEEP", "raft.db.boltdb")]);
        assert_eq!(code, 0, "{err}");
        cluster.assert_as_before("KEEP names the old log");
    }
}

/// A server can do this only if the node has lost its placeholder, or never had one.
fn create_second_log(cluster: &Cluster, node: &str, empty: &std::path::Path) {
    let log = cluster.log(node);
    if log.is_symlink() {
        fs::remove_file(&log).expect("removed");
    }
    fs::copy(empty, log).expect("a new log");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn an_empty_log_created_by_a_misconfigured_server_is_noticed_and_never_used() {
    let servers = ON_RAFT_WAL.into_iter().zip(SETTINGS);
    for ((create, server), (_, line)) in servers.skip(ci_or_deep(2, 0)) {
        let name = format!("{server}-wal");
        let cluster = create();
        let last = cluster.log_ends()[0].1;
        let empty = cluster.temp.path().join("empty.db");
        support::stores::write_bolt_log(&empty, &[]);
        let variables =
            [("START", START_WITHOUT_SETTING), ("EMPTY", empty.to_str().expect("UTF-8"))];
        let (code, _, err) = cluster.run(&name, &[], &variables);
        assert_eq!(code, 12, "{server}: {err}");
        assert!(err.contains("FAILED in step start"), "{server}: {err}");
        assert!(err.contains(&format!("configuration needs: {line}")), "{server}: {err}");
        assert!(err.contains("n1 did not find its log"), "{server}: {err}");
        // The script stopped this server again and did not start the others.
        for node in NODES {
            assert!(!cluster.data(node).join("up").exists(), "{server}: {node}: {err}");
            assert_eq!(cluster.log(node).exists(), node == "n1", "{server}: {err}");
        }
        // The script refuses to start the server on the empty log. A complete run moves that log
        // away.
        let (code, _, err) = cluster.run(&name, &["start"], &[]);
        assert_eq!(code, 12, "{server}: {err}");
        cluster.succeed(&name, &[]);
        cluster.assert_logs("raft-wal", last);
        assert_eq!(cluster.log_dir_names("n2"), ["snapshots", "wal"], "{server}");
        for node in NODES {
            create_second_log(&cluster, node, &empty);
        }
        cluster.succeed(&name, &["rollback"]);
        cluster.assert_as_before(server);
        // A rollback must also ignore the empty log in two more cases: when the script rolls back
        // by itself after a failure, and when `clean` has already removed the old logs.
        let variables =
            [&variables[..], &[("START_OLD", "touch \"$DATA/up\""), ("ON_FAILURE", "rollback")]];
        let (code, _, err) = cluster.run(&name, &[], &variables.concat());
        assert_eq!(code, 12, "{server}: {err}");
        cluster.assert_as_before(server);
        cluster.succeed(&name, &[]);
        cluster.succeed(&name, &["clean"]);
        create_second_log(&cluster, "n3", &empty);
        cluster.succeed(&name, &["rollback"]);
        cluster.assert_logs("boltdb", last);
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_rollback_to_raft_wal_notices_an_empty_log() {
    let cluster = Cluster::nomad();
    let last = cluster.log_ends()[0].1;
    cluster.succeed("nomad-wal", &[]);
    cluster.succeed("nomad-wal", &["clean"]);
    cluster.succeed("nomad-boltdb", &[]);
    let empty = cluster.temp.path().join("empty.db");
    support::stores::write_bolt_log(&empty, &[]);
    let variables =
        [("START_OLD", START_WITHOUT_SETTING), ("EMPTY", empty.to_str().expect("UTF-8"))];
    let (code, _, err) = cluster.run("nomad-boltdb", &["rollback"], &variables);
    assert_eq!(code, 12, "{err}");
    assert!(err.contains(&format!("configuration needs: {}", SETTINGS[1].1)), "{err}");
    cluster.succeed("nomad-boltdb", &["rollback"]);
    cluster.assert_logs("raft-wal", last);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_rollback_keeps_the_log_with_all_commands_or_asks_which_log_to_keep() {
    let temp = tempfile::tempdir().expect("directory");
    let write_log = |name: &str, entries: &[(u64, u64)]| {
        let path = temp.path().join(name);
        support::stores::write_bolt_log(&path, entries);
        path
    };
    let terms = |last: u64, term: u64| (1..=last).map(|index| (index, term)).collect::<Vec<_>>();
    let old = write_log("old", &terms(20, 3));
    let longer = write_log("longer", &[terms(20, 3), vec![(21, 4)]].concat());
    // The next two logs do not continue the old one. Such logs arise if the nodes start with empty
    // logs and then elect a leader.
    let lower_terms = write_log("lower", &terms(30, 1));
    let higher_terms = write_log("higher", &terms(30, 5));
    // Each row: the log that the server wrote after the conversion, the value of `KEEP`, the
    // rollback's exit code, and the last index afterwards.
    for (log, keep, code, last) in [
        (&longer, "", 0, 21),
        (&lower_terms, "", 12, 0),
        (&higher_terms, "", 12, 0),
        (&lower_terms, "wal", 0, 20),
        (&higher_terms, "raft.db", 0, 30),
    ] {
        let cluster = Cluster::new(vec![fs::read(&old).expect("log"); 3]);
        cluster.succeed("consul-wal", &[]);
        for node in NODES {
            fs::copy(log, cluster.log(node)).expect("copied");
        }
        let variables = [("KEEP", keep)];
        let (found, _, err) = cluster.run("consul-wal", &["rollback"], &variables);
        assert_eq!(found, code, "{err}");
        match code {
            0 => cluster.assert_logs("boltdb", last),
            _ => assert!(err.contains("30 commands that wal does not have"), "{err}"),
        }
    }
}

/// A cluster whose nodes did not find their logs after a conversion, and restarted with empty ones.
/// They then elected a leader, accepted writes and took snapshots, reusing terms and indexes of the
/// old logs.
fn cluster_that_restarted_empty() -> Cluster {
    let cluster = Cluster::nomad();
    unpack("begun-snapshot", cluster.temp.path());
    for (node, server) in NODES.iter().zip(["s1", "s2", "s3"]) {
        fs::remove_dir_all(cluster.data(node)).expect("removed");
        let new = cluster.temp.path().join("begun-snapshot").join(server);
        fs::rename(new, cluster.data(node)).expect("moved");
    }
    cluster
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn writes_to_new_empty_logs_are_only_discarded_if_keep_is_set() {
    let cluster = cluster_that_restarted_empty();
    let before = cluster.files();
    let run = |cluster: &Cluster, steps: &[&str], keep: &str| {
        cluster.run("nomad-wal", steps, &[("KEEP", keep)])
    };
    for steps in [&["rollback"][..], &[]] {
        let (code, _, err) = run(&cluster, steps, "");
        assert_eq!(code, 12, "{err}");
        let summary = "raft.db: entries 1 to 7, the last from 2026-12-20T16:21:56";
        assert!(err.contains(summary), "{err}");
        assert!(err.contains("4 commands that wal does not have"), "{err}");
        assert!(err.contains("KEEP=raft.db or KEEP=wal"), "{err}");
        assert!(err.contains("Undecided: n1 n2 n3"), "{err}");
        assert!(cluster.files() == before, "nothing is changed");
    }
    let snapshots = |cluster: &Cluster| {
        let dir = cluster.data("n2").join("server/raft/snapshots");
        fs::read_dir(dir).expect("directory").count()
    };
    let (code, _, err) = run(&cluster, &["rollback"], "wal");
    assert_eq!(code, 0, "{err}");
    cluster.assert_logs("boltdb", 51);
    assert_eq!(snapshots(&cluster), 0);
    let cluster = cluster_that_restarted_empty();
    let (code, _, err) = run(&cluster, &["freeze", "convert", "switch"], "raft.db");
    assert_eq!(code, 0, "{err}");
    cluster.assert_logs("raft-wal", 7);
    assert_eq!(snapshots(&cluster), 1);
    // Even without the new logs, the snapshots show that the cluster restarted empty.
    let cluster = cluster_that_restarted_empty();
    for node in NODES {
        fs::remove_file(cluster.log(node)).expect("removed by hand");
    }
    let (code, _, err) = run(&cluster, &["rollback"], "");
    assert_eq!(code, 12, "{err}");
    assert!(err.contains("snapshot 2-7-1797783719301: "), "{err}");
    let (code, _, err) = run(&cluster, &["rollback"], "wal");
    assert_eq!(code, 0, "{err}");
    cluster.assert_logs("boltdb", 51);
    assert_eq!(snapshots(&cluster), 0);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn an_empty_log_is_not_mistaken_for_the_log_before_the_conversion() {
    let cluster = Cluster::nomad();
    cluster.succeed("nomad-wal", &[]);
    let wal = cluster.data("n1").join(cluster.log_dir).join("wal");
    let away = cluster.temp.path().join("away");
    fs::rename(&wal, &away).expect("moved");
    support::stores::write_bolt_log(&cluster.log("n1"), &[]);
    for steps in [&["rollback"][..], &[]] {
        let (code, _, err) = cluster.run("nomad-wal", steps, &[]);
        assert_eq!(code, 12, "{err}");
        assert!(err.contains("started empty"), "{err}");
    }
    fs::rename(&away, &wal).expect("back");
    cluster.succeed("nomad-wal", &["rollback"]);
    cluster.assert_as_before("the log is back");
}
