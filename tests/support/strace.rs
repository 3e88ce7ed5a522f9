//! Records the real binary's system calls, to test syncs that the simulated disk cannot cover:
//! syncs in the CLI code, which always uses the real disk, and syncs after an ownership change.
#![allow(clippy::print_stdout)]

use crate::support::raftlog_path;
use std::fs;
use std::path::Path;
use std::process::{Command, Output, Stdio};

/// Runs the real binary in `dir`, where it must succeed. Returns its writes, syncs, renames and
/// mode changes in order, one strace line each, or `None` if the test has to be skipped. File
/// descriptors appear with their paths, as in `3</path>`.
pub fn calls(dir: &Path, arguments: &[&str]) -> Option<Vec<String>> {
    if skip_if_unavailable() {
        return None;
    }
    let trace = tempfile::NamedTempFile::new().expect("a file");
    let mut strace = Command::new("strace");
    strace.args(["-f", "-y", "-e", "trace=/^(pwrite|fsync|fdatasync|fchmod|rename)", "-o"]);
    strace.arg(trace.path()).arg(raftlog_path()).args(arguments);
    let output = strace.current_dir(dir).stdin(Stdio::null()).output().expect("strace runs");
    let has_at_most_warnings = matches!(output.status.code(), Some(0 | 3));
    assert!(has_at_most_warnings, "{}", String::from_utf8_lossy(&output.stderr));
    let trace = fs::read_to_string(trace.path()).expect("the trace");
    Some(trace.lines().filter(|line| line.contains('(')).map(str::to_owned).collect())
}

/// Runs the real binary, and makes its `nth` sync of `path` fail with EIO (1 is the first). Returns
/// `None` if the test has to be skipped.
pub fn with_failing_sync(path: &Path, nth: u32, arguments: &[&str]) -> Option<Output> {
    with_failing_call("fsync", path, nth, arguments)
}

/// As [`with_failing_sync`], for any system call. Each thread counts its own calls.
pub fn with_failing_call(call: &str, path: &Path, nth: u32, arguments: &[&str]) -> Option<Output> {
    if skip_if_unavailable() {
        return None;
    }
    let mut strace = Command::new("strace");
    strace.args(["-f", "-o", "/dev/null", "-e", &format!("inject={call}:error=EIO:when={nth}")]);
    strace.arg("-P").arg(path).arg(raftlog_path()).args(arguments);
    Some(strace.stdin(Stdio::null()).output().expect("strace runs"))
}

/// Runs the real binary in `dir` with a full disk for the `paths`. Returns its opens and syncs of these
/// paths, as [`calls`] does.
pub fn calls_with_full_disk(
    dir: &Path,
    paths: &[&Path],
    arguments: &[&str],
) -> Option<Vec<String>> {
    if skip_if_unavailable() {
        return None;
    }
    let trace = tempfile::NamedTempFile::new().expect("a file");
    let mut strace = Command::new("strace");
    strace.args(["-f", "-y", "-e", "trace=openat,fsync,pwrite64", "-o"]).arg(trace.path());
    strace.args(["-e", "inject=pwrite64:error=ENOSPC"]);
    for path in paths {
        strace.arg("-P").arg(path);
    }
    strace.arg(raftlog_path()).args(arguments);
    strace.current_dir(dir).stdin(Stdio::null()).output().expect("strace runs");
    let trace = fs::read_to_string(trace.path()).expect("the trace");
    Some(trace.lines().map(str::to_owned).collect())
}

/// Runs the real binary, which must succeed. Returns how many bytes it has read from `path`, or `None`
/// if the test has to be skipped.
pub fn bytes_read_from(path: &Path, arguments: &[&str]) -> Option<u64> {
    if skip_if_unavailable() {
        return None;
    }
    let trace = tempfile::NamedTempFile::new().expect("a file");
    let mut strace = Command::new("strace");
    strace.args(["-f", "-s", "0", "-e", "trace=read,pread64", "-o"]).arg(trace.path());
    strace.arg("-P").arg(path).arg(raftlog_path()).args(arguments);
    let output = strace.stdin(Stdio::null()).output().expect("strace runs");
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let trace = fs::read_to_string(trace.path()).expect("the trace");
    Some(trace.lines().filter_map(|line| line.rsplit_once("= ")?.1.parse::<u64>().ok()).sum())
}

fn skip_if_unavailable() -> bool {
    let works = Command::new("strace").arg("true").output().is_ok_and(|it| it.status.success());
    if !works {
        skipped_tests::skip("strace is not installed, or may not trace a process");
    }
    !works
}

/// Whether the last call that contains `change` is directly followed by a sync of a path that ends
/// with `path`.
pub fn is_synced_after(calls: &[String], change: &str, path: &str) -> bool {
    let at = calls.iter().rposition(|call| call.contains(change));
    let next = at.and_then(|at| calls.get(at + 1));
    next.is_some_and(|call| call.contains("sync(") && call.contains(&format!("{path}>")))
}
