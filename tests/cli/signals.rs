//! Sends SIGINT (Ctrl-C), SIGTERM and SIGHUP to the real binary during a job. It must exit with
//! 130 after SIGINT or 143 after the other two, and leave no unfinished files.

use std::fs;
use std::os::unix::process::ExitStatusExt;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Output, Stdio};
use std::time::Duration;

use raftlog::store::Format;
use rustix::process::{Pid, Signal, kill_process};

use crate::support::{self, names_in, raftlog_path};

fn start(arguments: &[&Path]) -> Child {
    Command::new(raftlog_path())
        .args(arguments)
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        .spawn()
        .expect("starts")
}

fn send(child: &Child, signal: Signal) {
    let pid = Pid::from_raw(i32::try_from(child.id()).expect("a pid")).expect("a pid");
    kill_process(pid, signal).expect("sent");
}

/// The value of `key` in `/proc/PID/status`.
fn status(pid: u32, key: &str) -> String {
    let text = fs::read_to_string(format!("/proc/{pid}/status")).expect("a process");
    let line = text.lines().find_map(|line| line.strip_prefix(key)).expect("a line");
    line.trim().to_owned()
}

fn is_asleep(pid: u32) -> bool {
    status(pid, "State:").starts_with('S')
}

/// Whether the signal was sent to the process, but not delivered yet.
fn is_pending(pid: u32, signal: Signal) -> bool {
    let bit = 1u64 << (signal.as_raw() - 1);
    let pending = |key| u64::from_str_radix(&status(pid, key), 16).expect("a mask") & bit != 0;
    pending("ShdPnd:") || pending("SigPnd:")
}

/// Whether this process ignores SIGHUP, as it does under `nohup`. If so, raftlog ignores the signal
/// too.
fn ignores_hangups() -> bool {
    let ignored = u64::from_str_radix(&status(std::process::id(), "SigIgn:"), 16).expect("a mask");
    let ignores = ignored & (1 << (Signal::HUP.as_raw() - 1)) != 0;
    if ignores {
        skipped_tests::skip("SIGHUP is ignored here");
    }
    ignores
}

/// Starts a job that writes `target`, sends `signal` as soon as the partial target exists, and
/// returns the output. Retries if the job finishes before the signal arrives.
fn run_and_stop(arguments: &[&Path], target: &Path, signal: Signal) -> Output {
    let partial = target.with_added_extension("partial");
    for _ in 0..10 {
        let mut child = start(arguments);
        let is_running = |child: &mut Child| child.try_wait().expect("state").is_none();
        while !partial.exists() && is_running(&mut child) {
            std::thread::sleep(Duration::from_micros(200));
        }
        if is_running(&mut child) {
            send(&child, signal);
        }
        let output = child.wait_with_output().expect("ends");
        if !output.status.success() {
            return output;
        }
        if target.is_dir() {
            fs::remove_dir_all(target).expect("removed");
        } else {
            fs::remove_file(target).expect("removed");
        }
    }
    panic!("{} was complete before the signal in every attempt", target.display());
}

/// Checks that a stopped program printed only an error, and that `dir` holds only the source.
fn assert_stopped(output: &Output, code: i32, dir: &Path) {
    let stderr = String::from_utf8_lossy(&output.stderr);
    assert_eq!(output.status.code(), Some(code), "{stderr} {:?}", output.status.signal());
    assert!(output.stdout.is_empty(), "{output:?}");
    assert!(stderr.contains("error: stopped; nothing was changed"), "{stderr}");
    assert_eq!(names_in(dir), ["log.redb"]);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn signals_stop_every_long_job_and_leave_nothing_behind() {
    let dir = tempfile::tempdir().expect("directory");
    let source = dir.path().join("log.redb");
    // Enough entries that a job can be stopped halfway, even on a fast machine.
    let entries = 60_000;
    support::stores::write_large_log(Format::Redb, &source, entries, 512);
    let before = fs::metadata(&source).expect("source").modified().expect("time");
    let hangup = if ignores_hangups() { Signal::TERM } else { Signal::HUP };
    for (signal, code) in [(Signal::INT, 130), (Signal::TERM, 143), (hangup, 143)] {
        let target = dir.path().join("log.fastlog");
        let migrate = ["migrate", "--to", "fastlog"].map(Path::new);
        let arguments = [migrate[0], &source, &target, migrate[1], migrate[2]];
        assert_stopped(&run_and_stop(&arguments, &target, signal), code, dir.path());

        let target = dir.path().join("log.tar.gz");
        let arguments = [Path::new("backup"), &source, &target];
        assert_stopped(&run_and_stop(&arguments, &target, signal), code, dir.path());
    }
    for arguments in [&[Path::new("verify"), &source][..], &[Path::new("diff"), &source, &source]] {
        let child = start(arguments);
        support::wait_until("raftlog reads the log", || support::has_open(child.id(), &source));
        send(&child, Signal::INT);
        assert_stopped(&child.wait_with_output().expect("ends"), 130, dir.path());
    }
    let elsewhere = tempfile::tempdir().expect("directory");
    let archive = elsewhere.path().join("a.tar.gz");
    let backup = start(&[Path::new("backup"), &source, &archive, Path::new("--compression=0")]);
    assert!(backup.wait_with_output().expect("ends").status.success());
    for (signal, code) in [(Signal::INT, 130), (hangup, 143)] {
        let target = dir.path().join("r");
        let arguments = [Path::new("restore"), &archive, &target];
        assert_stopped(&run_and_stop(&arguments, &target, signal), code, dir.path());
    }
    assert_eq!(fs::metadata(&source).expect("source").modified().expect("time"), before);
}

#[test]
fn a_second_signal_ends_a_program_that_does_not_notice_the_first() {
    // Nobody reads the output, so the program blocks in a write.
    let store: PathBuf = support::redb("redb-basic", "synth");
    let mut child = start(
        &["inspect", "--entries", "--payload"]
            .map(Path::new)
            .into_iter()
            .chain([Path::new("hex"), store.as_path()])
            .collect::<Vec<_>>(),
    );
    let pipe = child.stdout.as_ref().expect("its stdout");
    let mut filled = 0;
    support::wait_until("the pipe is full", || {
        // The pipe is full once its byte count stops growing between checks.
        let before =
            std::mem::replace(&mut filled, rustix::io::ioctl_fionread(pipe).expect("size"));
        filled > 0 && filled == before && is_asleep(child.id())
    });
    assert!(
        child.try_wait().expect("state").is_none(),
        "raftlog waits for the reader of its output"
    );
    send(&child, Signal::INT);
    support::wait_until("the first signal is delivered", || !is_pending(child.id(), Signal::INT));
    assert!(
        child.try_wait().expect("state").is_none(),
        "the first signal only asks raftlog to stop"
    );
    // Further signals are ignored for half a second after the first. After that, a signal
    // terminates the program.
    support::wait_until("a later signal ends raftlog", || {
        send(&child, Signal::INT);
        child.try_wait().expect("state").is_some()
    });
    let status = child.wait().expect("ended");
    assert_eq!(status.code(), Some(130));
}

#[test]
fn hitting_the_file_size_limit_leaves_no_partial_target() {
    let dir = tempfile::tempdir().expect("directory");
    let log = support::fixtures().join("dkron/raft.redb");
    let script = "ulimit -f 20 && exec \"$0\" migrate \"$1\" new.db --to boltdb";
    let mut shell = Command::new("sh");
    let shell = shell.args(["-c", script, raftlog_path()]).arg(log);
    let output = shell.current_dir(dir.path()).output().expect("sh");
    let err = String::from_utf8_lossy(&output.stderr);
    assert_eq!(output.status.code(), Some(14), "{err}");
    assert!(err.contains("ulimit -f"), "{err}");
    assert_eq!(names_in(dir.path()), Vec::<String>::new());
}
