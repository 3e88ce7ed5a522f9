//! A report begins with its verdict, gives its cause once, and then the best next step.

use std::fs;
use std::process::Command;

use crate::support::case::Case;
use crate::support::lock::ServerLock;
use crate::support::{copy_tree, paste_change, raftlog_commands, raftlog_path};

/// The rows that a command takes in a terminal of 80 columns. `None` if there is no terminal to try.
fn rows(case: &Case, command: &str) -> Option<Vec<String>> {
    let raftlog = raftlog_path();
    let line = format!("stty cols 80; '{raftlog}' {command} --color never --progress never");
    let ran =
        Command::new("script").args(["-qec", &line, "/dev/null"]).current_dir(&case.dir).output();
    let shown = String::from_utf8(ran.ok()?.stdout).unwrap();
    let rows: Vec<String> = shown.lines().map(str::to_owned).collect();
    assert!(rows.iter().all(|row| row.chars().count() <= 80), "{shown}");
    Some(rows)
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_healthy_node_takes_two_rows_and_a_healthy_cluster_twelve() {
    for (name, command, rows_max) in [
        ("etcd-secured", "verify n1", 2),
        ("etcd-secured", "verify only", 2),
        ("etcd-secured", "verify n1 n2 n3", 12),
        ("etcd-secured", "compare n1 n2 n3", 12),
        ("consul-chunk", "compare n1 n2 n3", 12),
        ("vault-compare-another-cluster", "compare n1 n2 n3", 12),
        ("dkron-damage", "verify healthy", 2),
    ] {
        let Some(rows) = rows(&Case::of(name), command) else {
            return skipped_tests::skip("`script` is needed for a terminal");
        };
        assert!(rows[0].starts_with("ok  ") && rows.len() <= rows_max, "{command}: {rows:#?}");
    }
}

#[test]
fn a_truncated_store_is_one_cause_with_one_step_that_works() {
    let case = Case::of("etcd-3c-store-cut-3.7");
    assert_eq!(case.json("verify .")["summary"]["errors"], 3);
    assert_eq!(case.says("verify . -v", 1, &["bytes 0-40959"]).matches("\nerror ").count(), 3);
    let printed = case.says("verify .", 1, &[]);
    let lines: Vec<&str> = printed.lines().collect();
    assert!(lines[0].starts_with("DAMAGED") && lines[0].contains("no data is lost"), "{printed}");
    assert!(
        lines[1].contains("member/snap/db") && lines[1].contains("40 KiB of 80 KiB"),
        "{printed}"
    );
    assert_eq!(
        (printed.matches("(R1").count(), raftlog_commands(&printed).len()),
        (1, 1),
        "{printed}"
    );
    assert_eq!(paste_change(&case.dir, &printed), 0);
    assert_eq!(case.verdict("."), "yes yes");
}

#[test]
fn no_data_is_called_safe_that_needs_a_backup() {
    for name in [
        "etcd-1c-restored-store-gone-3.5",
        "etcd-6a-log-and-store-3.6",
        "etcd-6b-torn-and-old-store-3.7",
    ] {
        let printed = Case::of(name).says("verify .", 1, &[]);
        let verdict = printed.lines().next().unwrap();
        assert!(
            verdict.ends_with("data missing") || verdict.ends_with("will not start"),
            "{printed}"
        );
    }
}

#[test]
fn a_vault_without_its_log_is_told_what_a_start_loses() {
    let printed = Case::of("vault-only-voter-log-deleted").says("verify n1", 1, &[]);
    let first = printed.lines().next().unwrap();
    assert!(first.starts_with("DAMAGED") && first.ends_with("entries after 291"), "{printed}");
}

#[test]
fn a_single_node_is_told_that_an_older_log_cannot_be_detected() {
    let limit = "an older copy of the log cannot be detected";
    Case::of("consul-older-log").says("verify node", 0, &[limit, "last entry "]);
    Case::of("dkron-damage").says(
        "verify healthy",
        0,
        &[limit, "last entry 59 at 2026-12-26 17:03:24Z"],
    );
    // Another node can show it, so the line is left to -v.
    assert_eq!(Case::of("dkron-3node").says("verify n1", 0, &[]).lines().count(), 1);
}

#[test]
fn several_nodes_get_a_total_and_each_its_own_steps_with_the_worst_first() {
    let case = Case::of("dkron-damage");
    let printed = case.says("verify healthy freelist-zero nowhere", 1, &[]);
    let lines: Vec<&str> = printed.lines().collect();
    assert_eq!(lines[0], "DAMAGED  3 paths: 1 damaged, 1 not checked, 1 ok");
    assert!(lines[1].starts_with("DAMAGED  freelist-zero"), "{printed}");
    assert_eq!(paste_change(&case.dir, &printed), 0);
    case.says("verify healthy freelist-zero", 0, &["ok  2 nodes: 2 ok\n"]);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_diverged_node_is_named_first_and_gets_one_remedy() {
    let case = Case::of("etcd-10b-one-value-differs-3.6");
    let printed = case.says("compare n1 n2 n3", 1, &[]);
    let lines: Vec<&str> = printed.lines().collect();
    assert!(
        lines[0].starts_with("DIVERGED  the data of n2 ") && lines[1].contains("a20"),
        "{printed}"
    );
    let status = |node: &str| *lines.iter().find(|line| line.starts_with(node)).unwrap();
    assert!(
        status("n1 ").ends_with("agrees") && status("n2 ").ends_with("DATA DIFFERS"),
        "{printed}"
    );
    assert_eq!(printed.matches("(R1").count(), 1, "{printed}");
    assert_eq!(paste_change(&case.dir, &printed), 0);
    assert_eq!(case.verdict("n2"), "yes yes");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_verdict_of_compare_depends_on_the_cluster() {
    for (name, nodes, code, word) in [
        ("dkron-3node", "n1 n2 n3", 0, "ok"),
        ("dkron-3node", "n1", 3, "NO QUORUM"),
        ("consul-deposed-and-removed", "n1 n2 n3", 3, "WARNING"),
        ("etcd-old-copy", "n1 n2 n3", 1, "AT RISK"),
        ("etcd-secured", "n1 n2 n3 only", 4, "INCOMPLETE"),
        ("vault-compare-damaged-state", "n1 n2", 1, "DAMAGED"),
    ] {
        let printed = Case::of(name).says(&format!("compare {nodes}"), code, &[]);
        assert!(printed.starts_with(&format!("{word}  ")), "{printed}");
    }
}

#[test]
fn inspect_gives_no_good_verdict_and_has_the_same_word_for_damage() {
    let first = |printed: String| printed.lines().next().unwrap().to_owned();
    let case = Case::of("etcd-store-damaged");
    assert!(first(case.says("verify member1", 1, &[])).starts_with("DAMAGED"));
    assert!(first(case.says("inspect member1", 0, &[])).ends_with("(not verified)"));
    assert!(Case::of("etcd-3c-store-cut-3.7").says("inspect .", 1, &[]).starts_with("DAMAGED"));
}

#[test]
fn an_id_that_comes_from_the_name_of_a_directory_is_marked_as_a_guess() {
    let case = Case::of("dkron-3node");
    fs::remove_dir_all(case.dir.join("n1")).unwrap();
    // n2 has voted for n1.
    copy_tree(&case.dir.join("n2"), &case.dir.join("n1"));
    case.says("inspect n1", 0, &["node n1 (a guess"]);
    assert_eq!(case.json("inspect n1")["source"]["layout"]["node_by_name_only"], true);
}

#[test]
fn a_rewind_gives_its_point_one_warning_and_one_step() {
    let printed =
        Case::of("consul-small").says("rewind node --before 18 --out back", 0, &["can lose data"]);
    let first = printed.lines().next().unwrap();
    assert!(first.contains("before entry 18") && first.contains("app/payments/"), "{printed}");
    assert_eq!(raftlog_commands(&printed).len(), 1, "{printed}");
}

#[test]
fn a_refusal_comes_before_the_report_on_the_attempt() {
    let case = Case::of("cut-logs");
    let line = format!("'{}' repair consul --in-place 2>&1", raftlog_path());
    let output = Command::new("sh").args(["-c", &line]).current_dir(&case.dir).output().unwrap();
    assert!(
        output.status.code() == Some(12) && output.stdout.starts_with(b"error: "),
        "{output:?}"
    );
}

#[test]
fn files_that_a_server_only_refuses_are_not_called_damaged() {
    let case = Case::of("vault-removed");
    for command in ["verify n3", "inspect n3", "inspect n3 --state"] {
        assert!(case.says(command, 1, &["R134"]).starts_with("UNUSABLE  "), "{command}");
    }
}

#[test]
fn an_error_does_not_hide_a_peers_file_that_the_next_start_applies() {
    let case = Case::of("dkron-damage");
    let [from, to] =
        ["peers-good", "snap-oldest-flip"].map(|it| case.dir.join(it).join("raft/peers.json"));
    fs::copy(from, to).unwrap();
    case.says("verify snap-oldest-flip", 1, &["peers.json"]);
}

#[test]
fn a_snapshot_that_was_compressed_afterwards_must_be_unpacked() {
    let case = Case::of("consul-small");
    let zipped = Command::new("gzip").args(["-k", "saved.snap"]).current_dir(&case.dir).status();
    assert!(zipped.unwrap().success());
    case.says("verify saved.snap.gz", 0, &["unpack the snapshot"]);
    case.says("verify saved.snap", 0, &["saved.snap: no damage found\n"]);
}

#[test]
fn no_recovery_is_offered_while_a_node_is_running() {
    let case = Case::of("dkron-3node");
    let server = ServerLock::on(case.dir.join("n1/raft/raft.db"));
    let steps = case.json("compare n1 n2")["next"].take();
    let commands = steps.as_array().unwrap().iter().filter_map(|step| step["command"].as_str());
    assert!(commands.eq(["raftlog compare n1 n2 --live", "raftlog verify n2"]), "{steps}");
    drop(server);
    // Without the lock, a single node is offered a recovery that works as printed.
    let steps = case.json("compare n2")["next"].take();
    assert_eq!(steps[1]["command"], "raftlog recover n2 --member ID");
    case.says("recover n2 --member n2", 0, &["plan  "]);
}
