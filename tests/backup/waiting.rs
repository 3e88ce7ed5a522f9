//! Runs that overlap, and pipes that stall.

use std::io::{Read, Write};
use std::process::{Child, Stdio};
use std::sync::Arc;

use raftlog::store::target::Target;
use raftlog::vfs::os::OsFs;
use rustix::process::{Pid, Signal, kill_process};

use crate::support::case::Case;
use crate::support::{names_in, random_bytes, wait_until};

#[test]
fn a_second_run_on_one_target_is_locked_out_and_touches_nothing() {
    let shell = Case::with_two_servers();
    shell.run(0, "raftlog backup -q d b.tgz");
    // This process plays the first run.
    let first = Target::check(Arc::new(OsFs), &shell.path("out"), true).unwrap();
    std::fs::write(first.begin().unwrap(), "half").unwrap();
    for command in [
        "backup d out",
        "restore b.tgz out",
        "migrate d out --to boltdb",
        "migrate d out --to fastlog",
        "migrate d out --to raft-wal",
        "compact d --out out",
        "repair d --out out",
    ] {
        shell.prints(11, &format!("raftlog {command} --yes"), "the same target");
        assert_eq!(std::fs::read(first.partial()).unwrap(), b"half");
    }
    shell.run(0, "raftlog backup -q d other");
    drop(first);
    shell.run(0, "raftlog backup -q d out --yes");
}

#[track_caller]
fn ends_at_sigterm(mut child: Child) {
    kill_process(Pid::from_child(&child), Signal::TERM).unwrap();
    wait_until("raftlog ends", || child.try_wait().unwrap().is_some());
    assert_eq!(child.wait().unwrap().code(), Some(143));
}

#[test]
fn sigterm_ends_a_run_whose_reader_has_stalled() {
    let shell = Case::with_two_servers();
    std::fs::write(shell.path("n/filler"), random_bytes(1 << 20)).unwrap();
    for command in ["backup n -", "inspect d --entries --payload hex"] {
        let mut command = shell.command(&format!("exec raftlog {command}"));
        let mut child = command.stdout(Stdio::piped()).stderr(Stdio::null()).spawn().unwrap();
        child.stdout.as_mut().unwrap().read_exact(&mut [0]).unwrap();
        ends_at_sigterm(child);
    }
}

#[test]
fn sigterm_ends_a_run_whose_writer_has_stalled() {
    let shell = Case::with_two_servers();
    std::fs::write(shell.path("n/filler"), random_bytes(1 << 20)).unwrap();
    shell.run(0, "raftlog backup -q n b.tgz");
    let archive = std::fs::read(shell.path("b.tgz")).unwrap();
    for command in ["verify -", "restore - r"] {
        let mut command = shell.command(&format!("exec raftlog {command}"));
        let mut child = command.stdin(Stdio::piped()).stderr(Stdio::null()).spawn().unwrap();
        // This is more than the pipe holds, so raftlog has begun to read.
        let mut pipe = child.stdin.take().unwrap();
        pipe.write_all(&archive[..200_000]).unwrap();
        ends_at_sigterm(child);
        assert_eq!(names_in(&shell.dir), ["b.tgz", "d", "n"]);
    }
}
