//! Files that were deleted while a process has them open.

use std::process::{Child, Stdio};

use serde_json::Value;

use crate::support::case::Case;
use crate::support::{fixtures, wait_until};

/// Stands in for a server.
struct Process(Child);

impl Process {
    /// `redirections` open its files, as in `3<>vault.db`.
    fn with(case: &Case, redirections: &str) -> Process {
        let mut command = case.command(&format!("exec sleep 300 {redirections}"));
        let process = Process(command.stdout(Stdio::null()).spawn().unwrap());
        let name = format!("/proc/{}/comm", process.0.id());
        wait_until("the files are open", || std::fs::read(&name).unwrap() == b"sleep\n");
        process
    }

    fn has_ended(&mut self) -> bool {
        self.0.try_wait().unwrap().is_some()
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        let _has_ended_already = self.0.kill();
        self.0.wait().unwrap();
    }
}

/// `node`, and a copy of it called `original`.
fn server(name: &str) -> Case {
    let case = Case::empty();
    let archive = fixtures().join("mixed/cases/second-user.tar.xz");
    case.run(
        0,
        &format!("tar -xf '{}' {name}; mv {name} node; cp -a node original", archive.display()),
    );
    case
}

fn application() -> Case {
    let case = Case::at("embedding/4-log-and-sm");
    case.run(0, "mv n1 node; cp -a node original");
    case
}

fn next_commands(report: &Value) -> Vec<&str> {
    let steps = report["next"].as_array().into_iter().flatten();
    steps.filter_map(|step| step["command"].as_str()).collect()
}

#[track_caller]
fn follow(case: &Case, report: &Value) {
    assert_eq!(report["remedy"]["name"], "save-open-files", "{report}");
    run_steps(case, report);
}

#[track_caller]
fn run_steps(case: &Case, report: &Value) {
    for command in next_commands(report) {
        let done = case.attempt(command);
        let has_warnings = command.starts_with("raftlog ") && done.status.code() == Some(3);
        assert!(done.status.success() || has_warnings, "{command}: {done:?}");
    }
}

#[track_caller]
fn assert_restored(case: &Case, files: &str) {
    case.run(0, &format!("for file in {files}; do cmp original/$file node/$file; done"));
}

const VAULT: &str = "3<>node/vault.db 4<>node/raft/raft.db";

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn every_deleted_file_of_vault_is_put_back() {
    for (removed, command) in [
        ("node/vault.db node/raft/raft.db", "verify --live node"),
        ("node/vault.db node/raft/raft.db", "verify node/raft/raft.db"),
        ("node/vault.db", "verify node"),
        ("node/raft", "verify node"),
        ("node/*", "verify node"),
        ("node", "verify --live node"),
    ] {
        let case = server("vault");
        let mut vault = Process::with(&case, VAULT);
        case.run(0, &format!("rm -r {removed}"));
        follow(&case, &case.json(command));
        assert!(vault.has_ended(), "{removed}");
        assert_restored(&case, "vault.db raft/raft.db");
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn every_command_prints_the_same_steps() {
    let case = server("vault");
    case.run(0, "raftlog backup original old.tar");
    let _vault = Process::with(&case, VAULT);
    case.run(0, "rm node/vault.db node/raft/raft.db");
    let report = case.json("verify node");
    let wanted = next_commands(&report);
    for command in [
        "inspect node",
        "ls node",
        "compare node original",
        "recover node",
        "repair node --in-place",
        "compact node --in-place",
        "restore old.tar node --in-place",
        "verify original node",
    ] {
        assert_eq!(next_commands(&case.json(command)), wanted, "{command}");
        let printed = case.attempt(&format!("raftlog {command} 2>&1")).stdout;
        let printed = String::from_utf8_lossy(&printed);
        assert!(wanted.iter().all(|step| printed.contains(step)), "{command}: {printed}");
    }
}

#[test]
fn a_deleted_wal_dir_is_put_back() {
    const SEGMENT: &str = "0000000000000000-0000000000000000.wal";
    for (removed, flag) in
        [("wal", "--wal-dir wal"), ("wal node/member", "--wal-dir wal"), ("wal node", "")]
    {
        let case = Case::of("etcd-hidden-log");
        case.run(0, "mv solo node; cp -a node original; mv node/member/wal wal");
        let mut etcd = Process::with(&case, &format!("3<>node/member/snap/db 4<>wal/{SEGMENT}"));
        case.run(0, &format!("rm -r {removed}"));
        let report = case.json(&format!("verify node {flag}"));
        let mut own_commands = next_commands(&report);
        own_commands.retain(|command| command.starts_with("raftlog "));
        assert!(own_commands.iter().all(|command| command.contains("--wal-dir")), "{report}");
        run_steps(&case, &report);
        assert!(etcd.has_ended(), "{removed}");
        case.run(0, &format!("cmp original/member/wal/{SEGMENT} wal/{SEGMENT}"));
    }
}

#[test]
fn the_files_of_several_processes_are_saved() {
    let case = application();
    let mut log = Process::with(&case, "3<>node/log.redb");
    let mut state = Process::with(&case, "3<>node/sm.redb");
    let mut reader = Process::with(&case, "3<node/sm.redb");
    case.remove("node");
    follow(&case, &case.json("verify node"));
    assert!(log.has_ended() && state.has_ended() && !reader.has_ended());
    assert_restored(&case, "log.redb sm.redb");
}

#[test]
fn a_log_that_is_only_read_is_put_back() {
    let case = Case::beside("dkron-single");
    let _reader = Process::with(&case, "3<dkron-single/raft/raft.db");
    case.remove("dkron-single/raft/raft.db");
    follow(&case, &case.report(1, "verify dkron-single"));
    case.says("verify dkron-single", 0, &["last entry 613"]);
}

#[test]
fn no_process_ends_before_each_file_has_a_copy() {
    let case = application();
    let mut process = Process::with(&case, "3<>node/log.redb 4<>node/sm.redb");
    case.run(0, "rm node/*");
    let report = case.json("verify node");
    // A file in the place of the folder makes the copies fail.
    case.run(0, "touch node.saved");
    for command in next_commands(&report) {
        let _may_fail = case.attempt(command);
    }
    assert!(!process.has_ended(), "{report}");
}

#[test]
fn a_named_log_is_saved_with_the_other_files_of_its_process() {
    let case = application();
    let _process = Process::with(&case, "3<>node/log.redb 4<>node/sm.redb");
    case.run(0, "rm node/*");
    follow(&case, &case.json("verify node/log.redb"));
    assert_restored(&case, "log.redb sm.redb");
}

#[test]
fn a_deleted_state_beside_an_intact_log_is_saved() {
    let case = application();
    let _process = Process::with(&case, "3<>node/log.redb 4<>node/sm.redb");
    case.remove("node/sm.redb");
    follow(&case, &case.report(1, "verify --live node"));
    assert_restored(&case, "log.redb sm.redb");
}

#[test]
fn a_log_that_was_replaced_under_its_server_is_not_sound_and_is_not_changed() {
    let case = application();
    let _process = Process::with(&case, "3<>node/log.redb");
    case.run(0, "cp original/log.redb node/incoming; mv node/incoming node/log.redb");
    case.says("backup --live --quiet node node.tar.gz", 3, &["was replaced"]);
    case.says("verify node.tar.gz", 1, &["was replaced"]);
    case.says("verify --live node", 1, &["on purpose"]);
    case.says("verify --live --output prometheus node", 1, &["raftlog_sound{path=\"node\"} 0"]);
    case.says("migrate node --to fastlog --in-place", 12, &["was replaced"]);
    case.run(0, "diff -r original node");
    follow(&case, &case.json("verify node"));
    case.out("verify node");
}

#[test]
fn a_copy_in_the_place_of_renamed_files_is_not_sound() {
    for renamed in ["node", "node/log.redb"] {
        let case = application();
        let process = Process::with(&case, "3<>node/log.redb");
        case.run(0, &format!("mv {renamed} {renamed}.old; cp -a {renamed}.old {renamed}"));
        case.says("backup --live --quiet node node.tar.gz", 3, &["was replaced"]);
        case.says("verify --live node", 1, &["was replaced", ".old"]);
        drop(process);
        case.run(0, &format!("mv {renamed} aside; mv {renamed}.old {renamed}"));
        case.out("verify node");
    }
}

#[test]
fn a_server_on_a_restored_copy_is_no_fault_of_the_original() {
    let case = application();
    case.run(0, "cp -a node node.restored; cp -a node node.old");
    let _process = Process::with(&case, "3<>node.restored/log.redb");
    case.out("verify node");
    case.out("verify node.old");
}

#[test]
fn a_file_that_took_the_place_of_the_log_is_kept() {
    let case = application();
    let _process = Process::with(&case, "3<>node/log.redb");
    case.run(0, "rm node/log.redb; echo other > node/log.redb");
    follow(&case, &case.json("verify node"));
    assert_restored(&case, "log.redb");
    case.prints(0, "cat node.saved/log.redb.replacement", "other");
}

#[test]
fn a_process_that_writes_the_file_in_the_place_of_the_log_is_ended_too() {
    let case = application();
    let _first = Process::with(&case, "3<>node/log.redb");
    case.run(0, "rm node/log.redb; echo other > node/log.redb");
    let mut second = Process::with(&case, "3<>node/log.redb");
    follow(&case, &case.json("verify node"));
    assert!(second.has_ended());
    assert_restored(&case, "log.redb");
}

#[test]
fn a_deleted_cache_of_a_healthy_node_is_only_copied() {
    let case = application();
    case.run(0, r"printf '\1\2cached' > node/cache.bin");
    let mut process = Process::with(&case, "3<>node/cache.bin");
    case.remove("node/cache.bin");
    let report = case.report(0, "verify node");
    let [copy] = next_commands(&report)[..] else { panic!("{report}") };
    case.run(0, copy);
    case.prints(0, "cat node.saved/cache.bin", "cached");
    assert!(!process.has_ended());
}

#[test]
fn the_files_of_a_fastlog_are_put_back() {
    let case = application();
    case.run(
        0,
        "rm -r node original; raftlog migrate n2/log.redb node --to fastlog; cp -a node original",
    );
    let _process = Process::with(&case, "3<>node/anchor.fastlog 4<>node/00000001.seg");
    case.remove("node");
    follow(&case, &case.json("verify node"));
    assert_restored(&case, "anchor.fastlog 00000001.seg");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn etcd_is_paused_at_once() {
    const SEGMENT: &str = "member/wal/0000000000000000-0000000000000000.wal";
    for removed in ["node/member/wal", "node/member/snap/db"] {
        let case = server("etcd/n1");
        let etcd = Process::with(&case, &format!("3<>node/member/snap/db 4<>node/{SEGMENT}"));
        case.remove(removed);
        let report = case.json("verify node");
        assert_eq!(next_commands(&report)[0], format!("kill -STOP {}", etcd.0.id()));
        follow(&case, &report);
        assert_restored(&case, &format!("member/snap/db {SEGMENT}"));
    }
}

#[test]
fn a_server_whose_state_is_only_in_its_memory_is_not_terminated() {
    let case = server("consul");
    let mut consul = Process::with(&case, "3<>node/raft/raft.db");
    case.run(0, "rm -r node/raft/raft.db node/raft/snapshots/*");
    let report = case.json("verify node");
    for command in next_commands(&report) {
        let _may_fail = case.attempt(command);
    }
    assert!(!consul.has_ended(), "{report}");
    assert_restored(&case, "raft/raft.db");
}

#[test]
fn a_healthy_node_may_have_deleted_files_open() {
    let case = application();
    case.run(0, "echo started > node/app.log; for name in 0001.wal 0002.wal .tmpA1 x.tmp; do printf '\\1\\2' > node/$name; done");
    let _process = Process::with(
        &case,
        "3>>node/app.log 4<>node/0001.wal 5<>node/.tmpA1 6<>node/x.tmp 7<node/sm.redb",
    );
    case.run(0, "cd node; rm app.log 0001.wal .tmpA1 x.tmp sm.redb; cp ../original/sm.redb .");
    let report = case.report(0, "verify --live node");
    assert!(report["remedy"].is_null() && next_commands(&report).is_empty(), "{report}");
}

#[test]
fn a_directory_that_is_no_node_gets_no_steps_for_its_deleted_files() {
    let case = Case::empty();
    case.run(0, "mkdir home; printf '\\1\\2' > home/cache");
    let _process = Process::with(&case, "3<>home/cache");
    case.remove("home/cache");
    assert!(case.report(10, "verify home")["remedy"].is_null());
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_stopped_vault_without_its_state_is_rebuilt_by_the_printed_command() {
    // The trimmed log no longer has the members.
    let case = Case::at("boltdb/cases/value-vault-policy");
    case.run(0, "mv value-vault-policy node; raftlog backup node BACKUP.tar || [ $? = 3 ]");
    case.run(0, "rm -f node/vault.db node/node-id");
    let report = case.report(1, "verify node");
    let commands = next_commands(&report);
    let repair = commands.iter().find(|command| command.contains("--base BACKUP")).unwrap();
    let done = case.json(&repair.replace("raftlog ", "").replace("BACKUP", "BACKUP.tar"));
    assert!(done["error"].is_null(), "{repair}: {done}");
    assert_eq!(case.start("node")["starts"], "yes");
}
