//! Tests that a runbook script can be resumed or rolled back after a command fails or hangs, or
//! after the script is interrupted.

use std::fs;
use std::process::Command;

use super::{Cluster, Create, Failing, ON_RAFT_WAL};
use crate::support::ci_or_deep;

/// How a script announces a rollback after a failure. One test requires it, another denies it.
const ROLLING_BACK: &str = "rolling back";

/// Runs the script repeatedly, each time with a different failing command. After each failure, a
/// second run must succeed, and a rollback must restore everything.
///
/// At the `deep` test level, every command is made to fail in two ways: before it does its work,
/// and after it has done its work. At the other levels, command number `first` fails before doing
/// its work, and command number `first + stride` fails after doing its work. Most commands only
/// read, so the caller should choose two that change something.
fn assert_recovers_from_failures(
    create: Create,
    name: &str,
    format: &str,
    first: usize,
    stride: usize,
) {
    let mut failing = Failing { at: ci_or_deep(first, 1), after: false };
    let mut failures = 0;
    let last = create().log_ends()[0].1;
    while ci_or_deep(failing.at <= first + stride, true) {
        // One cluster is converted by a second run. The other one is rolled back.
        let (rerun, rolled_back) = (create(), create());
        let (code, out, err) = rerun.run_failing(name, &[], failing, &[]);
        let at = failing.at;
        if rerun.commands_run() < at {
            assert_eq!(code, 0, "nothing failed: {err}");
            break;
        }
        // The script can succeed despite the failure: if the failed command only checks whether a
        // log is in use, the script ignores the failure or repeats the check.
        if code != 0 {
            failures += 1;
            assert_eq!(code, 14, "command {at}\n{out}\n{err}");
            let says_how = err.contains("FAILED in step ") && err.contains("to resume: ");
            assert!(says_how || err.ends_with("nothing was stopped or changed\n"), "{at}: {err}");
        }
        rerun.succeed(name, &[]);
        rerun.assert_logs(format, last);
        rolled_back.run_failing(name, &[], failing, &[]);
        rolled_back.succeed(name, &["rollback"]);
        rolled_back.assert_as_before(&format!("command {at}"));
        failing.at += if failing.after { ci_or_deep(stride, 1) } else { ci_or_deep(stride, 0) };
        failing.after = !failing.after;
    }
    assert!(failures >= 2, "{failures} failures ended the script");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_script_recovers_if_a_command_fails() {
    // Command 21 converts the log of n1, and command 28 switches n2.
    assert_recovers_from_failures(Cluster::dkron, "dkron-fastlog", "raft-fastlog", 21, 7);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_conversion_from_a_file_to_a_directory_recovers_from_failures() {
    // Command 21 converts the log of n1, and command 28 switches n2.
    assert_recovers_from_failures(Cluster::redb, "redb-to-fastlog", "fastlog", 21, 7);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_conversion_to_raft_wal_recovers_from_failures() {
    for (create, server) in ON_RAFT_WAL.into_iter().skip(ci_or_deep(2, 0)) {
        // Command 21 converts the log of n1, and command 29 switches n3.
        assert_recovers_from_failures(create, &format!("{server}-wal"), "raft-wal", 21, 8);
    }
}

/// Kills raftlog at each rename of the switch and of the rollback.
#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_script_recovers_if_raftlog_is_killed_during_a_change() {
    let procedures: [(Create, &str, &str); 3] = [
        (Cluster::consul, "consul-wal", "raft-wal"),
        (Cluster::redb, "redb-to-fastlog", "fastlog"),
        (Cluster::dkron, "dkron-fastlog", "raft-fastlog"),
    ];
    let parts = [("switch", &["convert"][..]), ("back", &["convert", "switch"])];
    for (create, name, format) in procedures.into_iter().take(ci_or_deep(1, 3)) {
        for (part, earlier) in parts {
            for at in (1..).step_by(ci_or_deep(5, 1)) {
                let cluster = create();
                cluster.succeed(name, earlier);
                let fault = format!("rename,renameat,renameat2:signal=KILL:when={at}");
                let Some(injection) = cluster.inject(part, &fault) else { return };
                let (code, _, err) = cluster.run(name, &[part], &[]);
                drop(injection);
                if code == 0 {
                    assert!(at > 1, "{err}");
                    break;
                }
                assert!(err.contains("to resume: "), "{name} {part} {at}: {err}");
                if at % 2 == 0 {
                    cluster.succeed(name, &[]);
                    cluster.assert_logs(format, 474);
                }
                cluster.succeed(name, &["rollback"]);
                cluster.assert_as_before(&format!("{name}: rename {at} of {part}"));
            }
        }
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_failed_rollback_can_be_repeated() {
    // A failure of any of these commands aborts the rollback.
    for at in [1, 5, 7, 10, 9, 12, 11, 15].into_iter().step_by(ci_or_deep(3, 1)) {
        let cluster = Cluster::dkron();
        cluster.succeed("dkron-fastlog", &["freeze", "convert", "switch"]);
        let failing = Failing { at, after: at % 2 == 0 };
        let (code, _, err) = cluster.run_failing("dkron-fastlog", &["rollback"], failing, &[]);
        assert_eq!(code, 14, "{at}: {err}");
        cluster.succeed("dkron-fastlog", &["rollback"]);
        cluster.assert_as_before(&format!("command {at} of the rollback"));
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_script_ends_if_a_server_does_not_stop_or_start_or_is_not_healthy() {
    for (variable, command, step) in [
        ("STOP", "test \"$NODE\" != n2", "freeze"),
        ("START", "touch \"$DATA/up\" && test \"$NODE\" != n2", "start"),
        ("HEALTH", "test \"$NODE\" != n2", "start"),
    ] {
        let cluster = Cluster::dkron();
        let (code, _, err) = cluster.run("dkron-fastlog", &[], &[(variable, command)]);
        assert_eq!(code, 1, "{variable}: {err}");
        assert!(err.contains(&format!("FAILED in step {step} (exit 1): n2")), "{err}");
        cluster.succeed("dkron-fastlog", &["rollback"]);
        cluster.assert_as_before(variable);
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_on_failure_variable_can_make_the_script_roll_back_after_a_failure() {
    let cluster = Cluster::dkron();
    let variables = [("START", "test \"$NODE\" != n3"), ("START_OLD", "touch \"$DATA/up\"")];
    let variables = [&variables[..], &[("ON_FAILURE", "rollback")]].concat();
    let (code, _, err) = cluster.run("dkron-fastlog", &[], &variables);
    assert_eq!(code, 1, "{err}");
    assert!(err.contains(&format!("{ROLLING_BACK}, because ON_FAILURE=rollback")), "{err}");
    cluster.assert_as_before("the failed start");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn an_interrupted_script_reports_running_servers_and_how_to_resume() {
    let cluster = Cluster::dkron();
    // The server of n3 has its log open.
    let log = fs::File::options().read(true).write(true).open(cluster.log("n3")).expect("log");
    let mut server = Command::new("sleep").arg("600").stdin(log).spawn().expect("a server");
    // The command that stops n2 sends the signal to the script, which is its parent. SIGINT is not
    // used, because a shell cannot trap it if the tests were started in the background.
    let stop = "rm -f \"$DATA/up\"; test \"$NODE\" != n2 || kill -s TERM $PPID";
    let variables = [("STOP", stop), ("ON_FAILURE", "rollback")];
    let (code, _, err) = cluster.run("dkron-fastlog", &["freeze"], &variables);
    server.kill().expect("killed");
    server.wait().expect("ended");
    assert_eq!(code, 143, "{err}");
    assert!(err.contains("FAILED in step freeze (exit 143): the script was interrupted"), "{err}");
    for node in ["n1", "n2"] {
        let opens =
            format!("{node} is not running. It would open {}, ", cluster.log(node).display());
        assert!(err.contains(&opens), "{err}");
    }
    assert!(
        err.contains(&format!("  n3 is running on {}\n", cluster.log("n3").display())),
        "{err}"
    );
    // The path of the script contains a space, so it is quoted.
    let script = cluster.temp.path().join("dkron-fastlog.sh");
    assert!(err.contains(&format!("to resume: sh '{}' freeze\n", script.display())), "{err}");
    // Nothing happens after the signal, not even a rollback.
    let stopped: Vec<&str> =
        err.lines().filter_map(|line| line.strip_suffix(": stopping")).collect();
    assert_eq!(stopped, ["n1", "n2"], "{err}");
    assert!(!err.contains(ROLLING_BACK), "{err}");
    assert!(!cluster.data("n1").join("up").exists(), "n1 was started again: {err}");
    cluster.succeed("dkron-fastlog", &["rollback"]);
    cluster.assert_as_before("the signal");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_hanging_start_command_is_killed_and_reported() {
    let cluster = Cluster::dkron();
    let (code, _, err) = cluster.run("dkron-fastlog", &[], &[("START", "exec tail -f /dev/null")]);
    assert_eq!(code, 1, "{err}");
    assert!(err.contains("did not return within 1 s and was killed"), "{err}");
    assert!(err.contains("n2 is not running. It would open "), "{err}");
    assert!(err.contains("dkron-fastlog.sh' start health\n"), "{err}");
}
