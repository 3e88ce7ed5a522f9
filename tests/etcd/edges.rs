//! Tests with unusual etcd logs, built record by record. They cover the findings of `verify`,
//! redacted passwords, entries that other formats cannot hold, and signals that arrive while a log
//! is being opened.
//!
//! `log.state(1, 7, 24)` writes term 1, a vote for member 7 and commit index 24, and
//! `log.marker(45, 1)` writes the marker for a snapshot through entry 45, term 1.

use std::fs;
use std::io::Read;
use std::path::Path;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use rustix::process::{Pid, Signal, kill_process};
use serde_json::{Value, json};

use crate::support;
use crate::support::codes::{
    DAMAGE, DAMAGED_DATABASE, DAMAGED_SNAPSHOT, GAP_AFTER_SNAPSHOT, LEFTOVER, MISSING_FILES,
    SERVER_REFUSES, STATE_MACHINE_DIFFERS, WRONG_HARD_STATE,
};
use crate::support::etcd::INSTALLED;
use crate::support::etcd_builder::{
    WalBuilder, bytes, change_members, numbers, write_snap, write_snap_with_members,
};
use crate::support::{findings, raftlog, result_of, run_json, text};

/// Runs `verify --json`. Returns its exit code, the codes of its warnings and errors, and its
/// output.
fn verify(data: &Path) -> (i32, Vec<String>, String) {
    let (code, report) = run_json(&["verify", text(data)]);
    let problems = findings(&report).into_iter().filter(|(_, severity)| severity != "info");
    (code, problems.map(|(code, _)| code).collect(), report.to_string())
}

#[test]
fn logs_that_etcd_refuses_are_not_reported_as_sound() {
    let temp = tempfile::tempdir().expect("directory");
    let check = |name: &str, log: &WalBuilder, expected_code: i32, expected_findings: &[&str]| {
        let data = temp.path().join(name);
        log.write(&data);
        let (code, findings, out) = verify(&data);
        assert_eq!(code, expected_code, "{name}: {out}");
        assert_eq!(findings, expected_findings, "{name}");
        out
    };
    // A log of two segments. The second one contains `metadata`, and has `index` in its name.
    let with_second_segment = |metadata: &[u8], index: u64| {
        let mut log = WalBuilder::with_entries(20, 1);
        let usual = std::mem::replace(&mut log.metadata, metadata.to_vec());
        log.begin_segment(index);
        log.metadata = usual;
        log.entries(21..=24, 1);
        log.state(1, 7, 24);
        log
    };
    let usual = numbers(&[(1, 0x1111), (2, 0x2222)]);
    check("sound", &with_second_segment(&usual, 21), 0, &[]);
    let out = check("conflict", &with_second_segment(b"\xff\xff\xff", 21), 1, &[DAMAGE]);
    assert!(out.contains("3 bytes"), "{out}");
    let out = check("early", &with_second_segment(&usual, 3), 3, &[SERVER_REFUSES]);
    assert!(out.contains("0000000000000001-0000000000000015.wal"), "{out}");
    check("late", &with_second_segment(&usual, 255), 3, &[SERVER_REFUSES]);
    let mut empty = WalBuilder::with_entries(20, 1);
    empty.segments.push(("0000000000000001-0000000000000015.wal".to_owned(), Vec::new()));
    check("empty", &empty, 3, &[MISSING_FILES]);
    // Only the checksum at the beginning of the newest segment is left.
    let mut cut = with_second_segment(&usual, 21);
    cut.segments[1].1[16..].fill(0);
    check("only-checksum", &cut, 3, &[MISSING_FILES]);
    let [source, target] = ["only-checksum", "repaired"].map(|name| temp.path().join(name));
    let (code, report) = run_json(&["repair", text(&source), "--out", text(&target)]);
    assert_eq!((code, &report["result"]["last_index"]), (4, &json!(20)), "{report:#}");
    assert_eq!(verify(&target).0, 0, "the new log has only the first segment");
    let mut two_votes = WalBuilder::with_entries(20, 1);
    two_votes.state(1, 8, 20);
    let out = check("two-votes", &two_votes, 1, &[WRONG_HARD_STATE]);
    assert!(out.contains("two votes in term 1"), "{out}");
    let mut withdrawn_vote = WalBuilder::with_entries(20, 1);
    withdrawn_vote.state(1, 0, 20);
    let out = check("withdrawn-vote", &withdrawn_vote, 1, &[WRONG_HARD_STATE]);
    assert!(out.contains("a later record withdraws the vote of term 1"), "{out}");
    let mut lower_commit = WalBuilder::with_entries(20, 1);
    lower_commit.state(1, 7, 5);
    let out = check("lower-commit", &lower_commit, 1, &[WRONG_HARD_STATE]);
    assert!(out.contains("it can only grow"), "{out}");
}

#[test]
fn missing_entries_between_the_snapshot_and_the_log_are_reported() {
    let temp = tempfile::tempdir().expect("directory");
    let data = temp.path().join("data");
    let mut log = WalBuilder::new();
    log.entries(1..=50, 1);
    log.state(1, 7, 50);
    log.marker(45, 1);
    log.begin_segment(51);
    log.entries(61..=70, 1);
    log.state(1, 7, 70);
    // Only the second segment is left, and its name matches its entries.
    log.segments.remove(0);
    log.segments[0].0 = "0000000000000001-000000000000003d.wal".to_owned();
    log.marker(45, 1);
    log.write(&data);
    write_snap(&data, 45, 1);
    let (code, codes, out) = verify(&data);
    assert_eq!(code, 1, "{out}");
    assert!(codes.contains(&GAP_AFTER_SNAPSHOT.to_owned()), "{codes:?}");
}

#[test]
fn etcds_leftover_files_are_not_part_of_the_log() {
    let temp = tempfile::tempdir().expect("directory");
    let data = temp.path().join("data");
    let log = WalBuilder::with_entries(20, 1);
    let wal = log.write(&data);
    assert_eq!(verify(&data).0, 0);
    // etcd creates a log in `wal.tmp`, and renames this directory to `wal.broken…` after a failure.
    // raftlog reports both directories, but does not read them.
    for name in ["wal.tmp", "wal.broken.20260102.030405.000000"] {
        let dir = data.join("member").join(name);
        fs::create_dir(&dir).expect("directory");
        for (name, bytes) in &WalBuilder::with_entries(3, 9).segments {
            fs::write(dir.join(name), bytes).expect("written");
        }
    }
    let leftovers = |count: usize| (3, vec![LEFTOVER.to_owned(); count]);
    let (code, codes, out) = verify(&data);
    assert_eq!((code, codes), leftovers(2), "{out}");
    let report: Value = serde_json::from_str(&out).expect("JSON");
    assert_eq!(report["result"]["stores"][0]["entries"], 20);
    // A copy that etcd's repair left in the log directory adds one more warning. Segments that etcd
    // preallocated only have severity `info`.
    fs::write(wal.join("0000000000000000-0000000000000000.wal.broken"), b"x").expect("written");
    fs::write(wal.join("1.tmp"), [0; 64]).expect("written");
    fs::create_dir(wal.join("wal.tmp")).expect("directory");
    let (code, codes, out) = verify(&data);
    assert_eq!((code, codes), leftovers(3), "{out}");
}

#[test]
fn etcd_2_and_3_passwords_are_printed_only_as_raw_bytes() {
    const SECRET: &str = "hunter2SECRET";
    let temp = tempfile::tempdir().expect("directory");
    let data = temp.path().join("data");
    let mut log = WalBuilder::new();
    // Requests in etcd 2 and etcd 3 format. Field 1100 adds a user, and field 1012 logs a user in.
    let v2 = [
        bytes(2, b"PUT"),
        bytes(3, b"/2/users/root"),
        bytes(4, format!("{{\"user\":\"root\",\"password\":\"{SECRET}\"}}").as_bytes()),
    ];
    let user = [bytes(1, b"root"), bytes(2, SECRET.as_bytes())].concat();
    let requests = [v2.concat(), bytes(2, &v2.concat()), bytes(1100, &user), bytes(1012, &user)];
    for (at, request) in requests.iter().enumerate() {
        log.entry(at as u64 + 1, 1, request);
    }
    log.state(1, 7, 4);
    log.write(&data);
    for mode in ["none", "digest", "utf8", "auto"] {
        for format in ["text", "jsonl", "csv"] {
            let words = ["inspect", "--entries", "--payload", mode, "--format", format];
            let (code, out, err) = result_of(&raftlog([&words[..], &[text(&data)]].concat()));
            assert_eq!(code, 0, "{err}");
            assert!(!(out + &err).contains("SECRET"), "{mode} {format}");
        }
    }
    let words = ["inspect", "--entries", "--payload", "auto", "--format", "jsonl", text(&data)];
    let (_, out, _) = result_of(&raftlog(words));
    assert_eq!(out.matches("\"redacted\":true").count(), 4, "{out}");
    let words = ["inspect", "--entries", "--payload", "hex", "--format", "jsonl", text(&data)];
    let (_, out, _) = result_of(&raftlog(words));
    let hex: String = SECRET.bytes().map(|byte| format!("{byte:02x}")).collect();
    assert_eq!(out.matches(&hex).count(), 4);
}

#[test]
fn a_password_stays_hidden_after_a_conversion() {
    const SECRET: &str = "hunter2SECRET";
    let temp = tempfile::tempdir().expect("directory");
    let data = temp.path().join("data");
    let mut log = WalBuilder::new();
    let user = format!("{{\"user\":\"root\",\"password\":\"{SECRET}\"}}");
    let v2 = [bytes(2, b"PUT"), bytes(3, b"/2/security/users/root"), bytes(4, user.as_bytes())];
    log.entry(1, 1, &v2.concat());
    log.entry(2, 1, &bytes(1100, &[bytes(1, b"root"), bytes(2, SECRET.as_bytes())].concat()));
    log.state(1, 7, 2);
    log.write(&data);
    for format in ["fastlog", "redb", "boltdb", "raft-wal"] {
        let to = temp.path().join(format);
        let words = ["migrate", text(&data), text(&to), "--to", format, "--allow-loss"];
        let (code, _, err) =
            result_of(&raftlog([&words[..], &["commit-index,vote-candidate"]].concat()));
        assert!(code == 0 || code == 3, "{format}: {err}");
        for mode in ["utf8", "auto"] {
            let words = ["inspect", "--entries", "--payload", mode, "--format", "jsonl"];
            let (code, out, err) = result_of(&raftlog([&words[..], &[text(&to)]].concat()));
            assert_eq!(code, 0, "{format}: {err}");
            assert_eq!(out.matches("\"redacted\":true").count(), 2, "{format} {mode}: {out}");
            assert!(!out.contains("SECRET"), "{format} {mode}: {out}");
            // The payload is not shown in base64 either.
            assert!(!out.contains("data_b64"), "{format} {mode}: {out}");
        }
    }
}

/// Sets the applied index of a key-value store.
fn set_applied(database: &Path, index: u64) {
    let mut store = fs::read(database).expect("read");
    // The index follows this key.
    let key = b"consistent_index";
    for at in 0..store.len() - key.len() - 8 {
        if store[at..].starts_with(key) {
            store[at + key.len()..][..8].copy_from_slice(&index.to_be_bytes());
        }
    }
    fs::write(database, store).expect("written");
}

/// A new member has received a snapshot through entry 15, but no entries yet.
#[test]
fn the_snapshot_before_an_empty_log_stays_in_use() {
    let temp = tempfile::tempdir().expect("directory");
    support::etcd::unpack(INSTALLED, temp.path());
    let data = temp.path().join("data");
    let mut log = WalBuilder::new();
    log.marker(15, 3);
    log.state(3, 0, 15);
    log.write(&data);
    let snap = write_snap(&data, 15, 3);
    fs::write(snap.with_file_name("000000000000000f.snap.db"), b"as received").expect("written");
    let database = snap.with_file_name("db");
    fs::copy(temp.path().join(INSTALLED).join("member/snap/db"), &database).expect("copied");
    set_applied(&database, 14);
    let target = temp.path().join("repaired");
    let (_, out, err) = result_of(&raftlog(["repair", text(&data), "--out", text(&target)]));
    assert!(out.contains("etcd-wal") && !out.contains("set aside"), "{out}{err}");
}

/// etcd 3.5 needs the key-value store that it received together with the snapshot, and does not
/// start without it.
#[test]
fn a_key_value_store_older_than_the_snapshot_is_an_error() {
    let temp = tempfile::tempdir().expect("directory");
    support::etcd::unpack(INSTALLED, temp.path());
    let data = temp.path().join(INSTALLED);
    assert_eq!(verify(&data).0, 0);
    let snap = data.join("member/snap");
    set_applied(&snap.join("db"), 26);
    let (code, codes, out) = verify(&data);
    assert_eq!((code, codes), (1, vec![STATE_MACHINE_DIFFERS.to_owned()]), "{out}");
    assert!(out.contains("etcd does not start with such a store"), "{out}");
    // There is no error if the received store is still there under its temporary name.
    let files = fs::read_dir(&snap).expect("listed").flatten();
    let names = files.map(|file| file.file_name().to_string_lossy().into_owned());
    let newest = names.filter(|name| name.ends_with(".snap")).max().expect("a snapshot");
    let index = newest.trim_end_matches(".snap").rsplit('-').next().expect("an index").to_owned();
    fs::write(snap.join(format!("{index}.snap.db")), b"as received").expect("written");
    let (_, codes, out) = verify(&data);
    assert!(!codes.contains(&STATE_MACHINE_DIFFERS.to_owned()), "{out}");
}

#[test]
fn an_entry_too_large_for_raft_wal_is_refused_before_anything_is_written() {
    if support::skip_if_quick() {
        return;
    }
    let temp = tempfile::tempdir().expect("directory");
    let data = temp.path().join("data");
    let mut log = WalBuilder::with_entries(2, 1);
    log.entry(3, 1, &vec![7; (64 << 20) + 1]);
    log.entries(4..=4, 1);
    log.state(1, 7, 4);
    log.write(&data);
    let target = temp.path().join("wal");
    for dry_run in [&["--dry-run"][..], &[]] {
        let words = ["migrate", text(&data), text(&target), "--to", "raft-wal"];
        let losses = ["--allow-loss", "commit-index,vote-candidate,extensions"];
        let (code, _, err) = result_of(&raftlog([&words[..], &losses, dry_run].concat()));
        assert_eq!(code, 12, "{err}");
        assert!(err.contains("entry 3 has 67108865 bytes"), "{err}");
        assert_eq!(fs::read_dir(temp.path()).expect("list").count(), 1, "only the source is there");
    }
}

#[test]
fn opening_a_large_log_can_be_interrupted() {
    if support::skip_if_quick() {
        return;
    }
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
            let mut program = Command::new(env!("CARGO_BIN_EXE_raftlog"));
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

#[test]
fn leftovers_in_the_snap_directory_and_a_missing_store_are_reported() {
    let temp = tempfile::tempdir().expect("directory");
    support::etcd::unpack(INSTALLED, temp.path());
    let data = temp.path().join(INSTALLED);
    let snap = data.join("member/snap");
    for name in ["0000000000001539.snap.db", "db.tmp123", "tmp456"] {
        fs::write(snap.join(name), b"left").expect("written");
    }
    let (code, codes, out) = verify(&data);
    assert_eq!((code, codes), (0, vec![]), "{out}");
    for name in ["1539.snap.db", "db.tmp123", "tmp456"] {
        assert!(out.contains(name), "{name}: {out}");
    }
    fs::remove_file(snap.join("0000000000001539.snap.db")).expect("removed");
    fs::write(snap.join("db"), b"").expect("emptied");
    let (code, codes, out) = verify(&data);
    assert_eq!((code, codes), (1, vec![STATE_MACHINE_DIFFERS.to_owned()]), "{out}");
    assert!(out.contains("is empty, but the newest snapshot that the log names"), "{out}");
    fs::remove_file(snap.join("db")).expect("removed");
    let (code, codes, out) = verify(&data);
    assert_eq!((code, codes), (1, vec![STATE_MACHINE_DIFFERS.to_owned()]), "{out}");
    assert!(out.contains("is missing"), "{out}");
}

#[test]
fn state_records_show_their_term_and_vote() {
    let temp = tempfile::tempdir().expect("directory");
    let data = temp.path().join("data");
    let mut log = WalBuilder::with_entries(3, 1);
    log.state(2, 0, 3);
    log.state(2, 7, 3);
    log.write(&data);
    let (_, out, err) = result_of(&raftlog(["inspect", "--records", text(&data)]));
    for state in ["term 1, vote 7, commit 3", "term 2, no vote, commit 3", "term 2, vote 7"] {
        assert!(out.contains(state), "{state}: {out}{err}");
    }
    let (_, out, err) =
        result_of(&raftlog(["inspect", "--records", "--format", "jsonl", text(&data)]));
    let lines = out.lines().map(|line| serde_json::from_str::<Value>(line).expect("JSON"));
    let states_in = |kind: &str| {
        let records = lines.clone().filter(|line| line["record_kind"] == kind);
        records.map(|line| json!([line["term"], line["vote"], line["commit"]])).collect::<Vec<_>>()
    };
    assert_eq!(
        states_in("state"),
        [json!([1, "7", 3]), json!([2, null, 3]), json!([2, "7", 3])],
        "{err}"
    );
    assert_eq!(states_in("entry"), vec![json!([1, null, null]); 3]);
}

#[test]
fn a_dry_run_and_the_migration_agree_on_entries_of_unknown_types() {
    let temp = tempfile::tempdir().expect("directory");
    let data = temp.path().join("data");
    let mut log = WalBuilder::new();
    let types = [3, 0x7f, 0x80, 0xff, 0x100, 300, u64::from(u32::MAX), 7 << 32 | 300];
    for (at, kind) in (1..).zip(types) {
        // A record of type 2 is an entry.
        log.record(2, &[numbers(&[(1, kind), (2, 1), (3, at)]), bytes(4, b"what")].concat());
    }
    log.state(1, 7, types.len() as u64);
    log.write(&data);
    let allowed = "commit-index,vote-candidate,extensions,snapshot-marker,stable-keys";
    for format in ["raft-wal", "boltdb", "fastlog"] {
        let target = temp.path().join(format);
        let words = ["migrate", text(&data), text(&target), "--to", format, "--allow-loss"];
        let with_types = format!("{allowed},entry-kind");
        for losses in [allowed, with_types.as_str()] {
            // FastLog can hold entries of any type, so it never needs the loss `entry-kind`. Both
            // iterations of this loop therefore succeed for FastLog.
            let losses = if format == "fastlog" { "commit-index" } else { losses };
            let run =
                |options: &[&str]| result_of(&raftlog([&words[..], &[losses], options].concat()));
            // An accepted migration ends with a warning, because etcd writes no such types.
            let expected = if losses == allowed { 12 } else { 3 };
            let (code, out, err) = run(&["--dry-run"]);
            assert_eq!(code, expected, "{format}: {out}{err}");
            let (code, out, err) = run(&[]);
            assert_eq!(code, expected, "{format}: {out}{err}");
            assert_eq!(target.exists(), code == 3);
            fs::remove_dir_all(&target).or_else(|_| fs::remove_file(&target)).ok();
        }
    }
}

/// Writes a log whose last record is a state with a vote. Returns the path of its only segment, the
/// bytes of the segment, and the offset of the state.
fn write_log_with_vote(data: &Path) -> (std::path::PathBuf, Vec<u8>, usize) {
    let mut log = WalBuilder::with_entries(8, 1);
    let state_at = log.segments[0].1.len();
    log.state(7, 0x1234, 8);
    let wal = log.write(data);
    let (name, bytes) = log.segments.remove(0);
    (wal.join(name), bytes, state_at)
}

#[test]
fn a_record_that_is_intact_except_for_its_length_is_damage_and_not_a_torn_write() {
    let temp = tempfile::tempdir().expect("directory");
    let data = temp.path().join("data");
    let (segment, sound, state_at) = write_log_with_vote(&data);
    assert_eq!(verify(&data).0, 0);
    for length in [[0; 8], [0xff, 0xff, 0, 0, 0, 0, 0, 0], [3, 0, 0, 0, 0, 0, 0, 0]] {
        let mut bytes = sound.clone();
        bytes[state_at..state_at + 8].copy_from_slice(&length);
        fs::write(&segment, &bytes).expect("written");
        let (code, codes, out) = verify(&data);
        assert_eq!((code, codes), (1, vec![DAMAGE.to_owned()]), "{length:?}: {out}");
        assert!(out.contains("a state of term 7 with the vote for 1234"), "{out}");
        let target = temp.path().join("copy.fl");
        let words = ["migrate", "--to", "fastlog", text(&data), text(&target)];
        let (code, _, err) = result_of(&raftlog(words));
        assert_eq!(code, 1, "{err}");
        assert!(!target.exists());
    }
    // If a whole record is zeroed, nothing proves that it existed. But the bytes after it look like
    // a record, so raftlog warns.
    let mut log = WalBuilder::with_entries(8, 1);
    let begin = log.segments[0].1.len();
    log.entry(9, 7, b"lost");
    let end = log.segments[0].1.len();
    log.state(7, 0x1234, 8);
    log.segments[0].1[begin..end].fill(0);
    let doubtful = temp.path().join("doubtful");
    log.write(&doubtful);
    let (code, codes, out) = verify(&doubtful);
    assert_eq!((code, codes), (3, vec![DAMAGE.to_owned()]), "{out}");
    let (_, out, _) = result_of(&raftlog(["verify", text(&doubtful)]));
    assert!(out.contains("findings to look at") && out.contains("a vote are lost"), "{out}");
}

#[test]
fn snapshots_and_the_key_value_store_are_described_correctly() {
    let temp = tempfile::tempdir().expect("directory");
    support::etcd::unpack(INSTALLED, temp.path());
    let data = temp.path().join(INSTALLED);
    let snap = data.join("member/snap");
    // `repair` copies only the log, and says so.
    let copy = temp.path().join("copy");
    let (_, out, err) = result_of(&raftlog(["repair", text(&data), "--out", text(&copy)]));
    assert!(out.contains("the .snap files and the key-value store db stay in"), "{out}{err}");
    // A damaged snapshot that etcd has renamed is reported only once.
    fs::write(snap.join("0000000000000002-0000000000000066.snap.broken"), b"x").expect("written");
    let (code, codes, out) = verify(&data);
    assert_eq!((code, codes), (3, vec![LEFTOVER.to_owned()]), "{out}");
    // A damaged snapshot does not replace the first entries of the log.
    let names = fs::read_dir(&snap).expect("snapshots").map(|name| name.expect("name").path());
    let newest = names.filter(|path| path.extension().is_some_and(|end| end == "snap")).max();
    let newest = newest.expect("a snapshot");
    let mut bytes = fs::read(&newest).expect("read");
    let middle = bytes.len() / 2;
    bytes[middle] ^= 1;
    fs::write(&newest, bytes).expect("written");
    let (_, out, _) = result_of(&raftlog(["inspect", text(&data)]));
    let name = newest.file_name().expect("a name").to_str().expect("UTF-8");
    assert!(out.contains("DAMAGED") && out.contains(DAMAGED_SNAPSHOT), "{out}");
    assert!(!out.contains(&format!("   {name}\n")), "{out}");
    // For a truncated key-value store, the message must not claim that no server opens the store.
    // It must not suggest `repair` either, which copies only the log.
    let db = fs::read(snap.join("db")).expect("read");
    fs::write(snap.join("db"), &db[..db.len().min(20_000)]).expect("written");
    let (_, out, err) = result_of(&raftlog(["verify", text(&data)]));
    assert!(out.contains(DAMAGED_DATABASE) && !out.contains("no server opens"), "{out}");
    assert!(!(out + &err).contains("raftlog repair"), "{err}");
}

#[test]
fn a_vote_is_shown_in_hexadecimal_like_member_ids() {
    let temp = tempfile::tempdir().expect("directory");
    let (segment, ..) = write_log_with_vote(&temp.path().join("data"));
    for path in [temp.path().join("data").as_path(), segment.parent().expect("a directory")] {
        let (_, out, _) = result_of(&raftlog(["inspect", text(path)]));
        assert!(out.contains("vote 1234 in term 7"), "{out}");
    }
}

#[test]
fn old_voters_count_until_the_log_leaves_joint_consensus() {
    // Transition 0 is automatic, and 2 is explicit. Each step is a transition and its changes.
    let members_after = |steps: &[(u64, &[(u64, u64)])]| {
        let mut log = WalBuilder::new();
        (1..=3).for_each(|node| change_members(&mut log, node, 0, &[(0, node)]));
        for (index, (transition, changes)) in (4..).zip(steps) {
            change_members(&mut log, index, *transition, changes);
        }
        log.state(1, 1, 3 + steps.len() as u64);
        let temp = tempfile::tempdir().expect("directory");
        log.write(temp.path());
        let (_, report) = run_json(&["inspect", text(temp.path())]);
        let membership = &report["result"]["groups"][0]["membership"];
        let servers = membership["servers"].as_array().expect("servers").iter();
        let voters = servers.filter(|server| server["suffrage"] == "voter");
        let mut voters: Vec<&str> = voters.filter_map(|server| server["id"].as_str()).collect();
        voters.sort_unstable();
        (voters.join(" "), membership["joint"].clone())
    };
    let replace: (u64, &[(u64, u64)]) = (0, &[(0, 4), (1, 2), (3, 3)]);
    let joint = json!([["1", "2", "3"], ["1", "4"]]);
    assert_eq!(members_after(&[replace]), ("1 2 3 4".to_owned(), joint));
    assert_eq!(members_after(&[replace, (0, &[])]), ("1 4".to_owned(), json!([])));
    // A single change enters joint consensus only if its transition asks for that.
    assert_eq!(members_after(&[(0, &[(1, 3)])]), ("1 2".to_owned(), json!([])));
    let joint = json!([["1", "2", "3"], ["1", "2"]]);
    assert_eq!(members_after(&[(2, &[(1, 3)])]), ("1 2 3".to_owned(), joint));
}

#[test]
fn a_vote_for_decimal_16_is_not_mistaken_for_member_0x16() {
    let report_on_vote = |vote: u64| {
        let mut log = WalBuilder::new();
        change_members(&mut log, 1, 0, &[(0, 0x16)]);
        log.state(1, vote, 1);
        let temp = tempfile::tempdir().expect("directory");
        log.write(temp.path());
        verify(temp.path()).2
    };
    let report = report_on_vote(16);
    assert!(report.contains("its last vote went to 10, which is not a member"), "{report}");
    assert!(!report_on_vote(0x16).contains("its last vote went to"));
}

#[test]
fn a_snapshot_may_be_taken_during_joint_consensus() {
    let membership = |leaves: bool| {
        let mut log = WalBuilder::with_entries(5, 1);
        log.marker(5, 1);
        if leaves {
            change_members(&mut log, 6, 0, &[]);
            log.state(1, 1, 6);
        }
        let temp = tempfile::tempdir().expect("directory");
        log.write(temp.path());
        // Field 1 has the new voters, 3 the old ones, and 4 those that become learners.
        let members = numbers(&[(1, 1), (1, 4), (3, 1), (3, 2), (3, 3), (4, 3)]);
        write_snap_with_members(temp.path(), 5, 1, &members);
        let (_, report) = run_json(&["inspect", text(temp.path())]);
        let membership = &report["result"]["groups"][0]["membership"];
        let servers = membership["servers"].as_array().expect("servers").iter();
        let servers = servers.map(|server| json!([server["id"], server["suffrage"]]));
        (servers.collect::<Value>(), membership["joint"].clone())
    };
    let left = json!([["1", "voter"], ["4", "voter"], ["3", "nonvoter"]]);
    assert_eq!(membership(true), (left, json!([])));
    assert_eq!(membership(false).1, json!([["1", "2", "3"], ["1", "4"]]));
}
