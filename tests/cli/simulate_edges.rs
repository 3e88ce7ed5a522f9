//! Tests `raftlog simulate` in unusual situations: very small queues, replaying a case without the
//! store that its workload was derived from, a closed output pipe, and a report that cannot be
//! written. A case is one simulated crash. `simulate` prints a command that replays it.

use std::io::{BufRead, BufReader, Read};
use std::process::{Command, Stdio};

use serde_json::Value;

use crate::support;
use crate::support::{raftlog, result_of};

/// Flags that choose one combination of durability level, strategy and flush policy.
const ONE_MODE: &str = "--durability -1 --strategy disk-first --flush immediate";
/// A small simulation, so that the tests are quick.
const SMALL: &str = "simulate --steps 24 --images 4 --points 12 --no-faults --jobs none";

fn run(arguments: &str) -> (i32, String, String) {
    result_of(&raftlog(arguments.split_whitespace()))
}

/// A caller that arrives during a sync must find room in the queue. Otherwise it would wait
/// forever, because nothing flushes the queue in the meantime.
#[test]
fn callers_do_not_wait_forever_with_the_smallest_queues() {
    let (code, stdout, stderr) =
        run(&format!("{SMALL} --durability 1 --flush batch:1,1,batch:2,5 --details"));
    assert_eq!(code, 0, "{stdout}{stderr}");
    assert_eq!(stdout.lines().filter(|line| line.ends_with(" yes")).count(), 4, "{stdout}");
}

#[test]
fn a_case_derived_from_a_store_can_be_replayed_without_the_store() {
    let store = support::redb("redb-twins", "twin-golib-bolt2-novote");
    let path = store.to_str().expect("UTF-8");
    let (code, stdout, stderr) = run(&format!("{SMALL} {ONE_MODE} {path} --json --quiet"));
    assert_eq!(code, 0, "{stderr}");
    let value: Value = serde_json::from_str(&stdout).expect("one object");
    let finding = &value["findings"][0];
    let command = finding["command"].as_str().expect("a command");
    assert!(command.contains(" --shape ") && !command.contains(path), "{command}");
    let replay = command.strip_prefix("raftlog ").expect("a raftlog command");
    let (code, stdout, stderr) = run(&format!("{replay} --json --quiet"));
    assert_eq!(code, 0, "{stderr}");
    let replayed: Value = serde_json::from_str(&stdout).expect("one object");
    assert_eq!(replayed["findings"][0]["message"], finding["message"], "{command}");
}

/// When `simulate` finds a failure, it searches for a smaller case that also fails. The message
/// must describe the smaller case.
#[test]
fn the_printed_command_fails_with_the_printed_message() {
    let (code, stdout, stderr) =
        run("simulate --engine raft-fastlog --steps 12 --images 6 --durability 1 --no-faults \
         --jobs none --json --quiet");
    assert_eq!(code, 1, "{stderr}");
    let value: Value = serde_json::from_str(&stdout).expect("one object");
    let findings = value["findings"].as_array().expect("a list");
    assert!(findings.len() > 1, "{stdout}");
    for finding in findings {
        let message = finding["message"].as_str().expect("a message");
        let (message, _) = message.split_once("; smallest case found").expect("a small case");
        let command = finding["command"].as_str().expect("a command");
        let (_, stdout, stderr) = run(&format!(
            "{} --json --quiet",
            command.strip_prefix("raftlog ").expect("a raftlog command")
        ));
        let value: Value = serde_json::from_str(&stdout).expect(&stderr);
        let mut findings = value["findings"].as_array().expect("a list").iter();
        assert!(findings.any(|found| found["message"] == message), "{message}: {stdout}");
    }
}

#[test]
fn a_closed_output_pipe_ends_the_simulation_silently() {
    let mut child = Command::new(env!("CARGO_BIN_EXE_raftlog"))
        .args("simulate --steps 60 --details --color=never".split_whitespace())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .expect("started");
    let mut first = String::new();
    let stdout = child.stdout.take().expect("a pipe");
    BufReader::new(stdout).read_line(&mut first).expect("a line");
    assert!(first.contains("profile strict-posix"), "{first}");
    let mut stderr = String::new();
    child.stderr.take().expect("a pipe").read_to_string(&mut stderr).expect("text");
    assert_eq!(child.wait().expect("ended").code(), Some(0), "{stderr}");
    assert!(!stderr.contains("raftlog explain"), "unexpected hint: {stderr}");
}

#[test]
fn a_closed_output_pipe_does_not_hide_a_broken_guarantee() {
    let (reader, writer) = std::io::pipe().expect("a pipe");
    drop(reader);
    let arguments = format!("{SMALL} --engine raft-fastlog --durability 1");
    let mut command = Command::new(env!("CARGO_BIN_EXE_raftlog"));
    let output = command.args(arguments.split_whitespace()).stdout(writer).output().expect("runs");
    assert_eq!(output.status.code(), Some(1), "{output:?}");
}

#[test]
fn a_child_that_fails_before_its_first_message_is_not_counted_as_killed() {
    // The file size limit makes the child fail. Repeated, because its exit races with the parent.
    let script = "ulimit -f 0; exec \"$0\" simulate --process 1 --dir log";
    for _ in 0..10 {
        let dir = tempfile::tempdir().expect("a directory");
        let mut shell = Command::new("sh");
        shell.args(["-c", script, env!("CARGO_BIN_EXE_raftlog")]).current_dir(dir.path());
        let (code, stdout, stderr) = result_of(&shell.output().expect("runs"));
        let message = "exited before it was killed: exit status: 14, error: cannot write";
        assert!(code == 1 && stdout.contains(message), "{stdout}{stderr}");
    }
}

#[test]
fn a_report_that_cannot_be_written_is_refused_before_anything_is_tried() {
    let (code, stdout, stderr) = run(&format!("{SMALL} --report /no/such/crash.html --json"));
    let value: Value = serde_json::from_str(&stdout).expect("one object");
    assert_eq!((code, &value["exit_code"]), (10, &10.into()), "{stderr}");
    assert!(value["result"]["modes"].as_array().is_none_or(Vec::is_empty), "{value:#}");
}

#[test]
fn a_crash_during_recovery_can_be_replayed() {
    let (code, stdout, stderr) = run(
        "simulate --replay 7f3a:13:8/0:0 --durability 1 --strategy disk-first --flush immediate \
         --torn bytes --steps 20 --no-psow --without 2-19 --payload-max 0 --json",
    );
    let value: Value = serde_json::from_str(&stdout).expect("one object");
    assert_eq!(code, 0, "with --no-psow, findings are only warnings: {stderr}");
    let findings = value["findings"].as_array().expect("a list");
    let found = findings.iter().any(|finding| finding["code"] == "S13");
    assert!(found, "the finding about a crash during recovery: {stdout}");
}

#[test]
fn flags_that_have_no_effect_with_the_process_option_are_refused() {
    for flag in ["--profile drop", "--steps 5", "--payload-max 1", "--keep kept", "--jobs none"] {
        let (code, _, stderr) = run(&format!("simulate --process 1 --dir nowhere {flag}"));
        let name = flag.split(' ').next().expect("a flag");
        assert!(code == 2 && stderr.contains(name), "{flag}: {stderr}");
    }
    assert!(!std::path::Path::new("nowhere").exists());
}

#[test]
fn a_shape_whose_term_leaves_no_room_for_elections_is_refused() {
    // `--shape` describes a workload: the groups, payload sizes, the segment size, the first term
    // and stable keys.
    let shape = format!("-:10:16384:{}:6b", u64::MAX - 3);
    let (code, _, stderr) = run(&format!("{SMALL} {ONE_MODE} --shape {shape}"));
    assert!(code == 2 && stderr.contains("copy the shape from"), "{stderr}");
}

#[test]
fn a_shape_with_the_same_group_twice_is_refused() {
    for groups in ["-.-", "61.62.61"] {
        let (code, out, err) = run(&format!("{SMALL} {ONE_MODE} --shape {groups}:1:16384:1:6b"));
        assert!(code == 2 && err.contains("copy the shape from"), "{groups}: {out}{err}");
    }
}
