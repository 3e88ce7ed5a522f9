//! Runs the scripts that convert BoltDB logs to raft-fastlog and redb logs to FastLog, and rolls
//! these conversions back.

use std::fs;
use std::os::unix::fs::MetadataExt;
use std::path::{Path, PathBuf};

use super::{Cluster, NODES, STEPS, write_snapshot};
use crate::support;
use crate::support::codes::GHOST;
use crate::support::{ci_or_deep, expect_exit, succeed, text};

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn three_nodes_are_converted_and_a_second_run_changes_nothing() {
    let cluster = Cluster::dkron();
    let (_, err) = cluster.succeed("dkron-fastlog", &[]);
    assert!(err.ends_with(&format!("done: {}\n", STEPS.join(" "))), "{err}");
    cluster.assert_logs("raft-fastlog", 474);
    assert_eq!(cluster.compare().0, 0);
    for (node, log) in NODES.iter().zip(&cluster.logs) {
        assert_eq!(cluster.log_dir_names(node), ["raft.db", "snapshots"]);
        let old = cluster.kept(node);
        assert!(fs::read(&old).expect("old log") == *log, "{node}");
        succeed(&["diff", text(&old), text(&cluster.log(node))]);
    }
    let archives = fs::read_dir(cluster.temp.path().join("backups")).expect("backups");
    let archives = archives.map(|name| name.expect("archive").path());
    let archives = archives.filter(|path| path.extension().is_some_and(|end| end == "gz"));
    let archives: Vec<PathBuf> = archives.collect();
    assert_eq!(archives.len(), 3, "{archives:?}");
    for archive in archives {
        succeed(&["verify", text(&archive)]);
    }
    let before = cluster.files();
    let (_, err) = cluster.succeed("dkron-fastlog", &[]);
    assert!(err.contains("n3: already switched"), "{err}");
    assert!(cluster.files() == before, "a second run changes nothing");
    cluster.succeed("dkron-fastlog", &["clean"]);
    assert_eq!(support::names_in(&cluster.data("n2")), ["raft", "up"]);
    assert!(cluster.logs.iter().all(|log| cluster.backups().contains(log)), "nothing is deleted");
    cluster.assert_logs("raft-fastlog", 474);
}

fn device(path: &Path) -> u64 {
    fs::metadata(path).expect("a directory").dev()
}

/// The `clean` step moves the old logs to `BACKUPS`. If that is on another disk, a plain `mv` would
/// copy the file and delete the original without a sync.
#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn an_old_log_is_synced_on_another_disk_before_it_is_removed() {
    let cluster = Cluster::dkron();
    let temp = cluster.temp.path();
    let disk = match tempfile::tempdir_in("/dev/shm") {
        Ok(disk) if device(disk.path()) != device(temp) => disk,
        _ => return skipped_tests::skip("there is no other disk at /dev/shm"),
    };
    cluster.succeed("dkron-fastlog", &["convert", "switch"]);
    // `BACKUPS` is a link to the other disk.
    let backups = temp.join("other-disk");
    std::os::unix::fs::symlink(disk.path(), &backups).expect("link");
    let variables = [("BACKUPS", backups.to_str().expect("UTF-8"))];
    // If the first sync fails, the old log must stay.
    if let Some(_injection) = cluster.inject("clean", "fsync,fdatasync:error=EIO") {
        let (code, _, err) = cluster.run("dkron-fastlog", &["clean"], &variables);
        assert_eq!(code, 14, "{err}");
        assert!(fs::read(cluster.kept("n1")).expect("old log") == cluster.logs[0]);
    }
    let (code, _, err) = cluster.run("dkron-fastlog", &["clean"], &variables);
    assert_eq!(code, 0, "{err}");
    let moved = support::etcd::contents(disk.path()).into_iter().map(|(_, bytes)| bytes);
    assert!(moved.eq(cluster.logs.iter().cloned()));
    assert_eq!(support::names_in(&cluster.data("n2")), ["raft"]);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_round_trip_loses_only_append_times() {
    let cluster = Cluster::dkron();
    cluster.succeed("dkron-fastlog", &[]);
    cluster.append_to_fastlogs(475);
    cluster.succeed("dkron-boltdb", &[]);
    cluster.assert_logs("boltdb", 475);
    assert_eq!(cluster.compare().0, 0);
    let old = cluster.temp.path().join("old.db");
    fs::write(&old, &cluster.logs[0]).expect("old log");
    let new = cluster.log("n1");
    let filters = ["--index", "..474", "--ignore", "appended-at,state"];
    succeed(&[&["diff", text(&old), text(&new)], &filters[..]].concat());
    // Rolling back the second conversion keeps the entry written between the two conversions.
    cluster.succeed("dkron-boltdb", &["rollback"]);
    cluster.assert_logs("raft-fastlog", 475);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_rollback_after_every_step_restores_the_old_logs() {
    let cluster = Cluster::dkron();
    for count in (1..=STEPS.len()).step_by(ci_or_deep(3, 1)) {
        cluster.succeed("dkron-fastlog", &STEPS[..count]);
        cluster.succeed("dkron-fastlog", &["rollback"]);
        cluster.assert_as_before(STEPS[count - 1]);
    }
    // Another rollback changes nothing.
    cluster.succeed("dkron-fastlog", &["rollback"]);
    cluster.assert_as_before("rollback");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_rollback_keeps_what_was_written_to_the_new_logs() {
    let cluster = Cluster::dkron();
    cluster.succeed("dkron-fastlog", &["convert", "switch"]);
    cluster.append_to_fastlogs(475);
    let (_, err) = cluster.succeed("dkron-fastlog", &["rollback"]);
    assert!(err.contains("n1: the new log has new writes, or"), "{err}");
    cluster.assert_logs("boltdb", 475);
    assert_eq!(cluster.log_dir_names("n1"), ["raft.db", "snapshots"]);
    assert_eq!(cluster.compare().0, 0);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_rollback_converts_back_if_the_old_log_was_damaged_since() {
    let cluster = Cluster::dkron();
    cluster.succeed("dkron-fastlog", &["convert", "switch"]);
    let mut old = fs::read(cluster.kept("n1")).expect("old log");
    old.truncate(old.len() / 4);
    fs::write(cluster.kept("n1"), old).expect("written");
    cluster.succeed("dkron-fastlog", &["rollback"]);
    cluster.assert_logs("boltdb", 474);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn resurrected_entries_that_would_stop_a_server_are_dropped_when_converting_back() {
    let cluster = Cluster::dkron();
    cluster.succeed("dkron-fastlog", &[]);
    cluster.replace_fastlog_tails(470, 474);
    for node in NODES {
        expect_exit(1, &["verify", text(&cluster.data(node))]);
    }
    let (_, err) = cluster.succeed("dkron-boltdb", &[]);
    assert!(err.contains("n2: note: converting ") && err.contains(&format!("({GHOST})")), "{err}");
    cluster.assert_logs("boltdb", 470);
    assert_eq!(cluster.compare().0, 0);
    // A rollback restores the old logs unchanged, including their deleted entries.
    let ghosts = NODES.map(|node| cluster.kept(node));
    let ghosts = ghosts.map(|old| fs::read(old).expect("old log"));
    cluster.succeed("dkron-boltdb", &["rollback"]);
    for (node, old) in NODES.iter().zip(&ghosts) {
        assert!(fs::read(cluster.log(node)).expect("log") == *old, "{node}");
    }
    // If the archive is damaged, the backup has failed, whatever `verify` says about the log in it.
    let cluster = Cluster::dkron();
    cluster.succeed("dkron-fastlog", &[]);
    cluster.replace_fastlog_tails(470, 474);
    if let Some(_injection) = cluster.inject("backup", "write,pwrite64:retval=512:when=2") {
        let (code, _, err) = cluster.run("dkron-boltdb", &[], &[]);
        assert!(code != 0 && err.contains("FAILED in step backup"), "{code}: {err}");
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_log_with_a_hole_that_a_snapshot_covers_is_converted() {
    // Entries 1 to 20 and 24 to 30, as raft-fastlog writes them (see
    // [`Cluster::append_to_fastlogs`]). The snapshot ends at 23.
    let mut log = Vec::new();
    for (key, value) in [("CurrentTerm", 2u64), ("LastVoteTerm", 2)] {
        log.push(b'(');
        log.extend((key.len() as u64).to_le_bytes());
        log.extend(key.as_bytes());
        log.extend(8u64.to_le_bytes());
        log.extend(value.to_le_bytes());
    }
    for index in (1..=20u64).chain(24..=30) {
        log.push(b'[');
        for number in [1, index, 2] {
            log.extend(number.to_le_bytes());
        }
        log.push(1);
        log.extend(0u64.to_le_bytes());
    }
    let cluster = Cluster::new(vec![log; 3]);
    for node in NODES {
        write_snapshot(&cluster.data(node).join("raft/snapshots"));
    }
    cluster.succeed("dkron-boltdb", &[]);
    cluster.assert_logs("boltdb", 30);
    cluster.succeed("dkron-fastlog", &[]);
    cluster.assert_logs("raft-fastlog", 30);
    cluster.succeed("dkron-fastlog", &["rollback"]);
    cluster.assert_logs("boltdb", 30);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn redb_logs_are_converted_and_rolled_back() {
    let cluster = Cluster::redb();
    cluster.succeed("redb-to-fastlog", &[]);
    cluster.assert_logs("fastlog", 474);
    let before = cluster.files();
    cluster.succeed("redb-to-fastlog", &[]);
    assert!(cluster.files() == before, "a second run changes nothing");
    cluster.succeed("redb-to-fastlog", &["rollback"]);
    cluster.assert_as_before("rollback");
}

#[test]
fn nodes_that_do_not_agree_are_not_converted() {
    let cluster = Cluster::dkron();
    cluster.make_n2_diverge();
    let (code, out, err) = cluster.run("dkron-fastlog", &[], &[]);
    assert_eq!(code, 1, "{err}");
    assert!(out.contains("Do not start both"), "{out}");
    assert!(err.contains("FAILED in step compare (exit 1): the nodes do not agree"), "{err}");
    assert_eq!(cluster.log_dir_names("n1"), ["raft.db", "snapshots"]);
}
