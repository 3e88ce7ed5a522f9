//! Tests that a runbook checks what it was asked before it stops a server, and that the old log of a
//! switch sets off no alert.

use std::fs;

use super::{Cluster, Create, NODES};
use crate::support::{self, raftlog, result_of, run_json, succeed, text};

type Variables<'v> = &'v [(&'v str, &'v str)];

/// Runs the script on running nodes, and checks that it ends with `code` before it stops one.
#[track_caller]
fn refused(
    cluster: &Cluster,
    name: &str,
    steps: &[&str],
    variables: Variables<'_>,
    code: i32,
) -> String {
    for node in NODES {
        fs::write(cluster.data(node).join("up"), "").expect("written");
    }
    let before = cluster.files();
    let (found, _, err) =
        cluster.run(name, steps, &[&[("ON_FAILURE", "rollback")], variables].concat());
    assert_eq!(found, code, "{steps:?} {variables:?}: {err}");
    assert!(cluster.files() == before, "{steps:?} {variables:?}: {err}");
    err
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn wrong_arguments_stop_no_server() {
    let cluster = Cluster::redb();
    let refused = |steps: &[&str], variables: Variables<'_>, code| {
        refused(&cluster, "redb-to-fastlog", steps, variables, code)
    };
    assert!(refused(&["freeze", "bakup"], &[], 2).contains("bakup"));
    for steps in [&["rollback"][..], &["freeze"], &["plan"], &[]] {
        assert!(refused(steps, &[("LOG", "wrong")], 10).contains("LOG=raft/raft.db"));
    }
    refused(&["rollback"], &[("LOG", "raft")], 10);
    refused(&["rollback"], &[("DATA_3", "/nowhere")], 10);
    let inside = cluster.data("n2").join("backups");
    let unmounted = cluster.temp.path().join("unmounted");
    std::os::unix::fs::symlink("/nowhere/backups", &unmounted).expect("linked");
    let too_long = cluster.temp.path().join("x".repeat(300));
    for setting in [
        ("PATIENCE", "soon"),
        ("ON_FAILURE", "undo"),
        ("KEEP", "other.db"),
        ("START", "if"),
        ("START_OLD", "'"),
        ("SCHEMA", "unknown"),
        ("REDB_FORMAT", "9"),
        ("LAYOUT", "/nowhere"),
        ("BACKUPS", "/dev/null/backups"),
        ("BACKUPS", text(&inside)),
        ("BACKUPS", text(&unmounted)),
        ("BACKUPS", text(&too_long)),
    ] {
        refused(&["rollback"], &[setting], 2);
    }
    refused(&["freeze", "convert"], &[("STATE", "raft/raft.db")], 12);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_log_is_not_put_where_its_server_does_not_look() {
    let cluster = Cluster::consul();
    refused(&cluster, "redb-to-fastlog", &["freeze"], &[], 10);
    let err = refused(&cluster, "consul-wal", &[], &[("NEW_LOG", "raft/wall")], 2);
    assert!(err.contains("NEW_LOG=raft/wal\n"), "{err}");
    cluster.succeed("consul-wal", &["convert", "switch"]);
    let err = refused(&cluster, "consul-wal", &["rollback"], &[("LOG", "wrong")], 2);
    assert!(err.contains("LOG=raft/raft.db\n"), "{err}");
}

#[test]
fn a_script_answers_help_without_any_setting() {
    let temp = tempfile::tempdir().expect("directory");
    let file = temp.path().join("script.sh");
    for (pace, step) in [(&[][..], "freeze"), (&["--rolling"], "roll")] {
        let (_, script, _) =
            result_of(&raftlog([&["runbook", "vault-wal", "--nodes", "a,b,c"], pace].concat()));
        fs::write(&file, script).expect("script");
        for arguments in [&["--help"][..], &["-h"], &[step, "--help"]] {
            let output = support::shell("sh").arg(&file).args(arguments).output();
            let (code, out, err) = result_of(&output.expect("sh runs"));
            assert_eq!((code, err.as_str()), (0, ""));
            assert!(
                [step, "rollback", "clean", "BACKUPS", "KEEP"].iter().all(|it| out.contains(it)),
                "{out}"
            );
        }
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_backup_step_names_its_archives() {
    let cluster = Cluster::redb();
    let (_, err) = cluster.succeed("redb-to-fastlog", &["backup", "backup"]);
    let backups = cluster.temp.path().join("backups");
    let names = support::names_in(&backups);
    assert_eq!(names.len(), 6, "{names:?}");
    for name in names {
        assert!(name.ends_with(".tar.gz") && err.contains(text(&backups.join(name))), "{err}");
    }
}

/// Otherwise a power cut could take the backups and the old logs along with their directory.
#[test]
fn a_new_directory_for_backups_is_synced() {
    let cluster = Cluster::redb();
    let line = "runbook redb-to-fastlog --part backup --with-name=n --with-data=n1 --with-log=raft/raft.db \
                --with-new-log=raft/raft.db --with-backups=new/backups";
    let arguments: Vec<&str> = line.split(' ').collect();
    let Some(calls) = support::strace::calls(cluster.temp.path(), &arguments) else { return };
    assert!(calls.iter().any(|it| it.contains("sync(") && it.contains("/new>")), "{calls:#?}");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn switch_refuses_a_log_that_changed_since_it_was_converted() {
    let cluster = Cluster::dkron();
    let before = cluster.files();
    cluster.succeed("dkron-fastlog", &["convert"]);
    assert!(cluster.files() == before, "convert leaves the nodes untouched");
    cluster.make_n2_diverge();
    let changed = fs::read(cluster.log("n2")).expect("log");
    let (code, _, err) = cluster.run("dkron-fastlog", &["switch"], &[]);
    assert_eq!(code, 1, "{err}");
    let resumes = |line: &str| line.starts_with("to resume: ") && line.ends_with(" convert switch");
    assert!(err.lines().any(resumes), "{err}");
    assert!(fs::read(cluster.log("n2")).expect("log") == changed);
    cluster.succeed("dkron-fastlog", &["convert", "switch"]);
    succeed(&["diff", text(&cluster.kept("n2")), text(&cluster.log("n2"))]);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_old_log_of_a_switch_is_no_warning() {
    let procedures: [(Create, &str); 3] = [
        (Cluster::redb, "redb-to-fastlog"),
        (Cluster::consul, "consul-wal"),
        (Cluster::dkron, "dkron-fastlog"),
    ];
    for (create, name) in procedures {
        for is_released in [false, true] {
            let cluster = create();
            let (data, archive) = (cluster.data("n1"), cluster.temp.path().join("now.tar.gz"));
            cluster.uses_released.set(is_released);
            cluster.succeed(name, &["freeze", "backup", "convert", "switch"]);
            let (code, report) = run_json(&["verify", text(&data)]);
            assert_eq!(code, 0, "{name}: {report:#}");
            succeed(&["backup", "-q", text(&data), text(&archive)]);
            succeed(&["verify", "-q", text(&archive)]);
            let metrics = raftlog(["verify", "--live", "--output", "prometheus", text(&data)]);
            let (code, metrics, _) = result_of(&metrics);
            let is_sound = |line: &str| line.starts_with("raftlog_sound{") && line.ends_with(" 1");
            assert!(code == 0 && metrics.lines().any(is_sound), "{name}: {metrics}");
            // The printed step removes the old log.
            let printed = result_of(&raftlog(["verify", "-v", text(&data)])).2;
            assert_eq!(
                support::run_as_printed(support::raftlog_commands(&printed)[0]).0,
                0,
                "{printed}"
            );
            assert_eq!(support::names_in(&data), ["raft"], "{name}");
            let has_placeholder = name == "redb-to-fastlog" && !is_released;
            assert_eq!(
                cluster.log_dir_names("n1").len(),
                2 + usize::from(has_placeholder),
                "{name}"
            );
        }
    }
}
