//! Tests opening an etcd log: which paths lead to it, the locks of a running etcd, the limit on
//! open files, and signals that arrive in the meantime.

use std::fs;
use std::io::Read;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use rustix::fs::{FlockOperation, fcntl_lock};
use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value;

use crate::support::etcd::{
    SNAP, WRITTEN_BY_WAL_PACKAGE, segment, unpack, unpacked, varint_of, wal,
};
use crate::support::etcd_builder::{WalBuilder, write_snap};
use crate::support::etcd_records::{ENTRY, HEAD, STATE};
use crate::support::{json, raftlog, raftlog_path, result_of, stdout_of, text};

#[test]
fn the_data_dir_the_member_dir_and_the_wal_dir_open_the_same_store() {
    let dir = unpacked(SNAP);
    let member = dir.join("member");
    for path in [dir.as_path(), member.as_path(), wal(SNAP).as_path()] {
        let report = json(0, &["inspect", "--json", text(path)]);
        assert_eq!(report["source"]["format"], "etcd-wal");
        assert_eq!(report["source"]["layout"]["product"], "etcd", "{path:?}");
        let group = &report["result"]["groups"][0];
        let indexes = (&group["first_index"], &group["last_index"], &group["snapshot"]["index"]);
        assert_eq!(indexes, (&304.into(), &354.into(), &303.into()), "{path:?}");
    }
    let alone = json(0, &["verify", "--alone", "--json", text(&wal(SNAP))]);
    assert_eq!(alone["result"]["stores"][0]["entries"], 354, "also those before the snapshot");
    // A segment alone is not a log.
    let segment = wal(SNAP).join("0000000000000000-0000000000000000.wal");
    stdout_of(10, &["inspect", text(&segment)]);
}

#[test]
fn the_path_of_an_etcd_snapshot_gets_a_helpful_error() {
    let temp = tempfile::tempdir().expect("directory");
    WalBuilder::with_entries(8, 1).write(temp.path());
    let file = write_snap(temp.path(), 5, 1);
    let (code, out, err) = result_of(&raftlog(["inspect", text(&file)]));
    assert_eq!((code, out.as_str()), (10, ""), "{err}");
    assert!(err.contains("an etcd snapshot up to entry 5 of term 1"), "{err}");
}

#[test]
fn a_segment_that_a_live_etcd_has_locked_is_not_touched() {
    let dir = tempfile::tempdir().expect("directory");
    unpack(WRITTEN_BY_WAL_PACKAGE, dir.path());
    let wal = dir.path().join(WRITTEN_BY_WAL_PACKAGE).join("wal");
    let segment = wal.join("0000000000000001-000000000000005d.wal");
    let locked = fs::OpenOptions::new().read(true).write(true).open(segment).expect("opened");
    // This is a per-process `fcntl` lock. etcd uses open file description locks, which
    // `tests/go_libraries/etcd.rs` tests with etcd itself.
    fcntl_lock(&locked, FlockOperation::LockExclusive).expect("locked");
    let target = dir.path().join("target");
    for arguments in [
        vec!["inspect", text(&wal)],
        vec!["verify", text(&wal)],
        vec!["migrate", text(&wal), text(&target), "--to", "fastlog"],
        vec!["backup", text(&wal), text(&target)],
        vec!["diff", text(&wal), text(&unpacked(WRITTEN_BY_WAL_PACKAGE))],
    ] {
        let (code, out, err) = result_of(&raftlog(&arguments));
        assert_eq!((code, out.as_str()), (11, ""), "{arguments:?}: {err}");
        let pid = std::process::id().to_string();
        assert!(err.contains("in use") && err.contains(&pid), "{arguments:?}: {err}");
        assert!(!target.exists(), "{arguments:?}");
    }
    drop(locked);
    stdout_of(0, &["verify", text(&wal)]);
}

#[test]
fn a_log_with_more_segments_than_the_open_file_limit_is_read() {
    let dir = tempfile::tempdir().expect("directory");
    let wal = dir.path().join("wal");
    fs::create_dir(&wal).expect("directory");
    let mut crc = 0;
    for sequence in 0..300u16 {
        let number = varint_of(u32::from(sequence) + 1);
        let entry = [&[8, 0, 0x10, 1, 0x18][..], &number].concat();
        let state = [&[8, 1, 0x10, 0, 0x18][..], &number].concat();
        let records: [(u8, &[u8]); 2] = [(ENTRY, &entry), (STATE, &state)];
        let index = if sequence == 0 { 0 } else { sequence + 1 };
        let name = format!("{sequence:016x}-{index:016x}.wal");
        fs::write(wal.join(name), segment(&mut crc, &[HEAD, records].concat())).expect("written");
    }
    let program = Path::new(raftlog_path());
    let run_with_100_files = |arguments: &[&str]| {
        let mut command = std::process::Command::new("sh");
        command.args(["-c", "ulimit -n 100 && exec \"$0\" \"$@\"", text(program)]);
        command.args(arguments).output().expect("sh")
    };
    let (code, out, err) = result_of(&run_with_100_files(&["verify", "--json", text(&wal)]));
    assert_eq!(code, 0, "{out}{err}");
    let report: Value = serde_json::from_str(&out).expect("JSON");
    assert_eq!(report["result"]["stores"][0]["entries"], 300, "{report}");
    let (code, out, err) =
        result_of(&run_with_100_files(&["inspect", "--entries", "--format", "csv", text(&wal)]));
    assert_eq!((code, out.lines().count()), (0, 301), "{out}{err}");
    let target = dir.path().join("target");
    let (code, out, err) =
        result_of(&run_with_100_files(&["migrate", text(&wal), text(&target), "--to", "fastlog"]));
    assert_eq!(code, 0, "{out}{err}");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn opening_a_large_log_can_be_interrupted() {
    let temp = tempfile::tempdir().expect("directory");
    let data = temp.path().join("data");
    let mut log = WalBuilder::new();
    let payload = vec![7; 900 << 10];
    for at in 0..4u64 {
        (1..=64).for_each(|index| log.entry(at * 64 + index, 1, &payload));
        log.state(1, 7, at * 64 + 64);
        if at < 3 {
            log.begin_segment(at * 64 + 65);
        }
    }
    log.write(&data);
    drop(log);
    for (command, signal, exit) in
        [("verify", Signal::INT, 130), ("inspect", Signal::TERM, 143), ("repair", Signal::INT, 130)]
    {
        // Try several delays, so that one signal arrives while the log is being read.
        let was_stopped = (0..12).any(|delay| {
            let mut program = Command::new(raftlog_path());
            program.args([command, text(&data)]);
            if command == "repair" {
                program.args(["--out", text(&temp.path().join("out"))]);
            }
            let mut child =
                program.stdout(Stdio::null()).stderr(Stdio::piped()).spawn().expect("runs");
            std::thread::sleep(Duration::from_millis(15 + delay * 10));
            let id = Pid::from_raw(i32::try_from(child.id()).expect("a pid")).expect("a pid");
            let signalled_at = Instant::now();
            let sent = kill_process(id, signal).is_ok();
            let status = child.wait().expect("ended");
            let mut err = String::new();
            child.stderr.take().expect("stderr").read_to_string(&mut err).expect("text");
            let stopped = sent && status.code() == Some(exit);
            if stopped {
                let needed = signalled_at.elapsed();
                assert!(needed < Duration::from_secs(1), "{needed:?}");
                assert!(err.contains("stopped; nothing was changed"), "{err}");
            }
            fs::remove_dir_all(temp.path().join("out")).ok();
            stopped
        });
        assert!(was_stopped, "{command} was never stopped");
    }
}
