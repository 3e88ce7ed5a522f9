//! Tests the runbooks that release 0.3.0 printed: they stop no server any more, and the new ones take over
//! the nodes that they have switched.

use std::fs;

use super::{Cluster, Create, NODES, unchanged_released_script};
use crate::support::lock::ServerLock;
use crate::support::{self, expect_exit, migrate, text};

const PROCEDURES: [(Create, &str, &str); 3] = [
    (Cluster::consul, "consul-wal", "raft-wal"),
    (Cluster::redb, "redb-to-fastlog", "fastlog"),
    (Cluster::dkron, "dkron-fastlog", "raft-fastlog"),
];

#[test]
fn a_released_runbook_fails_before_it_stops_a_server() {
    for (create, name, _) in PROCEDURES {
        let cluster = create();
        let _servers = NODES.map(|node| ServerLock::on(cluster.log(node)));
        let script = cluster.temp.path().join("old.sh");
        fs::write(&script, unchanged_released_script(name)).expect("written");
        let stopped = cluster.temp.path().join("stopped");
        let shims = cluster.temp.path().join("shims");
        let output = support::shell("sh")
            .arg(&script)
            .env("PATH", format!("{}:{}", shims.display(), std::env::var("PATH").expect("PATH")))
            .envs([
                ("COUNT", cluster.temp.path().join("count")),
                ("BACKUPS", cluster.temp.path().join("backups")),
            ])
            .envs([
                ("FAIL_AT", "0"),
                ("FAIL_AFTER", "false"),
                ("START", "true"),
                ("HEALTH", "true"),
            ])
            .env("STOP", format!("touch '{}'", stopped.display()))
            .envs((1..).zip(NODES).map(|(at, node)| (format!("DATA_{at}"), cluster.data(node))))
            .output();
        let (code, _, err) = support::result_of(&output.expect("sh runs"));
        assert!(code == 2 && err.contains("--strays"), "{name}: {code} {err}");
        assert!(!stopped.exists(), "{name}");
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn nodes_that_a_released_runbook_has_switched_are_rolled_back_and_cleaned() {
    for (create, name, format) in PROCEDURES {
        let cluster = create();
        for steps in [&["convert"][..], &["convert", "switch"]] {
            cluster.succeed_as_released(name, steps);
            cluster.succeed(name, &["rollback"]);
            cluster.assert_as_before(name);
        }
        cluster.succeed_as_released(name, &["convert", "switch"]);
        fs::remove_dir_all(cluster.temp.path().join("backups")).expect("removed");
        // The servers are running.
        let _locks = (format == "raft-fastlog").then(|| {
            NODES.map(|node| {
                let log = fs::File::options().write(true).open(cluster.log(node)).expect("log");
                rustix::fs::flock(&log, rustix::fs::FlockOperation::LockExclusive).expect("locked");
                log
            })
        });
        cluster.succeed(name, &["clean"]);
        assert!(cluster.backups() == cluster.logs, "{name}");
        assert_eq!(cluster.log_dir_names("n1").len(), 2, "{name}");
    }
}

/// The kept log may be the only one that has the node's entries.
#[test]
fn a_kept_log_stays_a_warning_if_the_log_in_use_does_not_continue_it() {
    let cluster = Cluster::consul();
    let (data, dir) = (cluster.data("n1"), cluster.data("n1").join("raft"));
    let other = cluster.temp.path().join("other.db");
    fs::rename(cluster.log("n1"), dir.join("raft.db.boltdb")).expect("renamed");
    for last in [20, 600] {
        support::stores::write_bolt_log(
            &other,
            &(1..=last).map(|index| (index, 1)).collect::<Vec<_>>(),
        );
        migrate(&other, dir.join("wal"), "raft-wal", &[]);
        let (_, report) = support::run_json(&["verify", text(&data)]);
        let findings = report["findings"].as_array().expect("findings");
        let is_warning = |it: &serde_json::Value| it["code"] == "R117" && it["severity"] != "info";
        assert!(findings.iter().any(is_warning), "{report:#}");
        expect_exit(0, &["discard", text(&data)]);
        assert!(dir.join("raft.db.boltdb").exists());
        fs::remove_dir_all(dir.join("wal")).expect("removed");
        fs::remove_file(&other).expect("removed");
    }
}
