//! Runs the playbook that `runbook --render ansible` prints. Three local directories stand in for
//! the hosts.
#![allow(clippy::print_stderr)]

use std::fs;
use std::process::{Command, Output};

use serde_json::Value;

use super::{Cluster, NODES, SETTINGS, START_WITHOUT_SETTING};
use crate::support::{self, Level, level, raftlog, result_of};

impl Cluster {
    /// Runs the playbook `name` with these arguments. `start` is the command that starts a server.
    fn play(&self, name: &str, start: &str, arguments: &[&str]) -> Output {
        let nodes = NODES.map(|node| format!("{node}={}", self.data(node).display())).join(",");
        let render = |format| {
            let (code, text, err) =
                result_of(&raftlog(["runbook", name, "--nodes", &nodes, "--render", format]));
            assert_eq!(code, 0, "{err}");
            text
        };
        let temp = self.temp.path();
        let quoted = |text: &str| Value::from(text).to_string();
        // All hosts are on this machine, so each needs its own directory for backups.
        let hosts = render("inventory")
            .replace(
                &format!("/var/backups/{name}"),
                &format!("{}/{{{{ inventory_hostname }}}}.backups", temp.display()),
            )
            .replace("START_OLD: \"\"", "START_OLD: touch \"$DATA/up\"")
            .replace("HEALTH: \"\"", "HEALTH: test -e \"$DATA/up\"")
            .replace("PATIENCE: \"60\"", "PATIENCE: \"1\"");
        let hosts: Vec<String> = hosts
            .lines()
            .map(|line| match line.trim_start().split_once(": ") {
                Some(("STOP", _)) => format!("      STOP: {}", quoted("rm -f \"$DATA/up\"")),
                Some(("START", _)) => format!("      START: {}", quoted(start)),
                _ => line.to_owned(),
            })
            .collect();
        fs::write(temp.join("hosts.yml"), hosts.join("\n")).expect("inventory");
        fs::write(temp.join("playbook.yml"), render("ansible")).expect("playbook");
        let path =
            format!("{}:{}", temp.join("shims").display(), std::env::var("PATH").expect("PATH"));
        fs::write(temp.join("count"), "0\n").expect("count");
        Command::new("ansible-playbook")
            .args(["-i", "hosts.yml", "playbook.yml", "-e", "ansible_become=false"])
            .args([
                "-e",
                "ansible_connection=local",
                "-e",
                "ansible_python_interpreter={{ ansible_playbook_python }}",
            ])
            .args(arguments)
            .current_dir(temp)
            .env("PATH", path)
            .env("COUNT", temp.join("count"))
            .env("FAIL_AT", "0")
            .env("EMPTY", temp.join("empty.db"))
            .env("ANSIBLE_LOCALHOST_WARNING", "false")
            .env("LC_ALL", "C.UTF-8")
            .output()
            .expect("ansible-playbook runs")
    }
}

/// Whether the playbook tests can run. If not, prints the reason on stderr.
fn can_run_playbooks() -> bool {
    if support::skip_part_if_quick() {
        return false;
    }
    let has_ansible = Command::new("ansible-playbook").arg("--version").output().is_ok();
    if !has_ansible {
        skipped_tests::skip("there is no ansible-playbook");
    }
    has_ansible
}

/// Starts a server.
const START: &str = "touch \"$DATA/up\"";

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_playbook_converts_the_logs_of_three_hosts_and_rolls_back() {
    if !can_run_playbooks() {
        return;
    }
    let cluster = Cluster::dkron();
    let play = |arguments: &[&str]| {
        let (code, out, err) = result_of(&cluster.play("dkron-fastlog", START, arguments));
        assert_eq!(code, 0, "{arguments:?}: {out}\n{err}");
    };
    // ansible-playbook is slow, so only the `deep` level makes these extra runs.
    if level() == Level::Deep {
        play(&["--tags", "plan"]);
        assert_eq!(cluster.log_dir_names("n1"), ["raft.db", "snapshots"]);
        // Logs that do not agree are not converted.
        cluster.make_n2_diverge();
        let (code, out, _) = result_of(&cluster.play("dkron-fastlog", START, &[]));
        assert_ne!(code, 0, "{out}");
        assert!(out.contains("Do not start both"), "{out}");
        assert_eq!(cluster.log_dir_names("n1"), ["raft.db", "snapshots"]);
        fs::write(cluster.log("n2"), &cluster.logs[1]).expect("log");
    }
    play(&[]);
    cluster.assert_logs("raft-fastlog", 474);
    play(&["--tags", "rollback"]);
    cluster.assert_as_before("rollback");
}

#[test]
#[cfg_attr(below_deep, ignore = "needs RAFTLOG_TESTS=deep")]
fn a_playbook_stops_all_hosts_if_one_created_an_empty_log() {
    if !can_run_playbooks() {
        return;
    }
    let cluster = Cluster::nomad();
    let last = cluster.log_ends()[0].1;
    support::stores::write_bolt_log(&cluster.temp.path().join("empty.db"), &[]);
    let (code, out, _) = result_of(&cluster.play("nomad-wal", START_WITHOUT_SETTING, &[]));
    assert_ne!(code, 0, "{out}");
    assert!(out.contains(&format!("configuration needs: {}", SETTINGS[1].1)), "{out}");
    assert!(out.contains("roll back with --tags rollback"), "{out}");
    for node in NODES {
        assert!(!cluster.data(node).join("up").exists(), "{node}: {out}");
        assert!(!cluster.log(node).exists(), "the empty log is still there: {node}: {out}");
    }
    let (code, out, _) = result_of(&cluster.play("nomad-wal", START, &[]));
    assert_eq!(code, 0, "{out}");
    cluster.assert_logs("raft-wal", last);
}
