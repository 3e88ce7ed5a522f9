//! Tests how etcd's `.snap` files are checked against the log. A "marker" is the WAL record of a
//! snapshot.

use std::fs;
use std::path::Path;

use serde_json::Value;

use super::{copy_member, indexes, members, problems, remove_files, set_applied, verify};
use crate::support;
use crate::support::codes::{
    COMMIT_PAST_END, DAMAGED_DATABASE, DAMAGED_SNAPSHOT, FALLING_TERM, GAP_AFTER_SNAPSHOT,
    LEFTOVER, STATE_MACHINE_DIFFERS, TERM_MISMATCH, UNKNOWN_MEMBERS,
};
use crate::support::etcd::{INSTALLED, SNAP, contents, frames, unpack, write_sparse};
use crate::support::etcd_builder::{WalBuilder, write_snap};
use crate::support::etcd_records::{ENTRY, damage, write_log_with_snapshot};
use crate::support::{
    advice, findings, json, pairs, raftlog, result_of, run_json, stdout_of, text,
};

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn snapshots_and_the_key_value_store_are_checked_with_the_log() {
    let dir = tempfile::tempdir().expect("directory");
    unpack(SNAP, dir.path());
    let root = dir.path().join(SNAP);
    let snap = root.join("member/snap");
    let newest = snap.join("0000000000000002-000000000000012f.snap");
    let whole = fs::read(&newest).expect("snapshot");
    let mut bytes = whole.clone();
    bytes[100] ^= 1;
    fs::write(&newest, &bytes).expect("written");
    let report = json(1, &["verify", "--json", text(&root)]);
    assert!(findings(&report).iter().any(|(code, _)| code == DAMAGED_SNAPSHOT), "{report}");
    let report = json(1, &["inspect", "--json", text(&root)]);
    assert!(findings(&report).iter().any(|(code, _)| code == DAMAGED_SNAPSHOT), "{report}");
    let group = &report["result"]["groups"][0];
    assert_eq!((&group["first_index"], &group["membership"]["index"]), (&203.into(), &202.into()));
    fs::write(&newest, &whole).expect("written");
    // The key-value store has applied entries that the log does not contain.
    let segment = root.join("member/wal/0000000000000000-0000000000000000.wal");
    let log = fs::read(&segment).expect("segment");
    let cut =
        frames(&log).into_iter().filter(|frame| frame.kind == ENTRY).nth(349).expect("a frame");
    let mut shorter = log[..cut.at].to_vec();
    shorter.resize(log.len(), 0);
    write_sparse(&segment, &shorter);
    let report = json(1, &["verify", "--json", text(&root)]);
    let mut list = report["findings"].as_array().expect("findings").iter();
    let finding = list.find(|one| one["code"] == STATE_MACHINE_DIFFERS).expect("a finding");
    assert_eq!((&finding["severity"], &finding["found"]), (&"error".into(), &"354".into()));
    // `verify` also checks the key-value store's pages.
    write_sparse(&segment, &log);
    let db = snap.join("db");
    let mut bytes = fs::read(&db).expect("db");
    // Change the types of all pages after the meta pages.
    (2..bytes.len() / 4096).for_each(|page| bytes[page * 4096 + 8] ^= 0xff);
    fs::write(&db, bytes).expect("written");
    let report = json(1, &["verify", "--json", text(&root)]);
    assert!(findings(&report).iter().any(|(code, _)| code == DAMAGED_DATABASE), "{report}");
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
    // A damaged snapshot cannot stand in for the first entries of the log, so `inspect` must not
    // show it as the log's snapshot.
    let names = fs::read_dir(&snap).expect("snapshots").map(|name| name.expect("name").path());
    let newest = names.filter(|path| path.extension().is_some_and(|end| end == "snap")).max();
    let newest = newest.expect("a snapshot");
    let mut bytes = fs::read(&newest).expect("read");
    let middle = bytes.len() / 2;
    bytes[middle] ^= 1;
    fs::write(&newest, bytes).expect("written");
    let (_, out, _) = result_of(&raftlog(["inspect", text(&data)]));
    assert!(out.contains("DAMAGED") && out.contains(DAMAGED_SNAPSHOT), "{out}");
    let rows = out.lines().filter_map(|line| line.strip_prefix("snapshot "));
    assert_eq!(Vec::from_iter(rows.map(str::trim)), ["5433 of term 3"], "no file name: {out}");
    // If the key-value store is truncated, the message must not claim that no server opens the
    // store. Nor may the message suggest `repair`, because that command copies only the log.
    let db = fs::read(snap.join("db")).expect("read");
    fs::write(snap.join("db"), &db[..db.len().min(20_000)]).expect("written");
    let (_, out, err) = result_of(&raftlog(["verify", text(&data)]));
    assert!(out.contains(DAMAGED_DATABASE), "{out}");
    assert_eq!(advice::options(&data), ["add-member-again", "rebuild"]);
    let report = json(1, &["verify", "--json", text(&data)]);
    let found = report["findings"].as_array().expect("findings").iter();
    let mut leftovers = found.filter(|finding| finding["code"] == "R117");
    assert!(leftovers.all(|it| it["place"]["file"] != text(&snap.join("db"))), "{report:#}");
    let repairs = crate::support::raftlog_commands(&err);
    assert!(repairs.iter().all(|it| it.ends_with("--base BACKUP --sole-voter")), "{err}");
}

#[test]
fn a_marker_without_its_snap_file_is_reported() {
    let dir = tempfile::tempdir().expect("directory");
    unpack(INSTALLED, dir.path());
    let root = dir.path().join(INSTALLED);
    let snap = root.join("member/snap");
    let has = |report: &Value, code: &str, severity: &str| {
        findings(report).contains(&(code.to_owned(), severity.to_owned()))
    };
    // Remove the `.snap` file. The key-value store still covers the entries before the log, which
    // is enough for etcd 3.7 and newer. But this directory was written by an older release, so the
    // missing file is an error.
    fs::remove_file(snap.join("0000000000000003-0000000000001539.snap")).expect("removed");
    let report = json(1, &["verify", "--json", text(&root)]);
    assert!(
        has(&report, DAMAGED_SNAPSHOT, "error") && !has(&report, GAP_AFTER_SNAPSHOT, "error"),
        "{report:#}"
    );
    let [copy, target] = ["copy", "target"].map(|name| dir.path().join(name));
    let report = json(0, &["repair", "--json", text(&root), "--out", text(&copy)]);
    assert_eq!(report["result"]["open_begin"], false, "{report:#}");
    // Without the key-value store, the earlier entries are lost.
    fs::remove_file(snap.join("db")).expect("removed");
    let report = json(1, &["verify", "--json", text(&root)]);
    assert!(
        has(&report, GAP_AFTER_SNAPSHOT, "error") && has(&report, STATE_MACHINE_DIFFERS, "error"),
        "{report:#}"
    );
    assert!(!has(&report, DAMAGED_SNAPSHOT, "error"), "{report:#}");
    let report = json(1, &["inspect", "--json", text(&root)]);
    assert_eq!(report["result"]["groups"][0]["snapshot"], Value::Null, "{report:#}");
    let out = stdout_of(1, &["inspect", text(&root)]);
    assert!(out.contains("none, although earlier entries were removed from the log"), "{out}");
    stdout_of(1, &["migrate", text(&root), text(&target), "--to", "fastlog"]);
    assert!(!target.exists());
}

#[test]
fn a_marker_without_its_snapshot_covers_nothing() {
    let dir = tempfile::tempdir().expect("directory");
    let root = dir.path().join("data");
    let (wal, _) = write_log_with_snapshot(&root);
    fs::remove_file(&contents(&wal)[0].0).expect("removed");
    let snap = root.join("log/snap/0000000000000001-0000000000000006.snap");
    fs::remove_file(snap).expect("removed");
    let target = dir.path().join("repaired");
    let report = json(4, &["repair", "--json", text(&root), "--out", text(&target)]);
    assert_eq!(report["result"]["open_begin"], true, "{report}");
    assert_eq!(report["result"]["covered_by_snapshot"], false, "{report}");
}

#[test]
fn a_damaged_snap_file_is_reported_once_and_the_members_are_known() {
    let dir = tempfile::tempdir().expect("directory");
    // The directory in the second case was written by an etcd release that does not need `.snap`
    // files, so there the damage is only a warning.
    for (archive, member, name, (exit_code, severity)) in [
        (INSTALLED, INSTALLED, "0000000000000003-0000000000001539.snap", (1, "error")),
        (
            "etcd-troubles",
            "etcd-troubles/learner",
            "0000000000000002-0000000000000457.snap",
            (3, "warning"),
        ),
    ] {
        unpack(archive, dir.path());
        let root = dir.path().join(member);
        let snap = root.join("member/snap").join(name);
        let mut bytes = fs::read(&snap).expect("read");
        damage(&mut bytes, 100);
        fs::write(&snap, bytes).expect("written");
        for command in ["inspect", "verify"] {
            let report = json(exit_code, &[command, "--json", text(&root)]);
            let mut found = findings(&report);
            found.retain(|(code, _)| [DAMAGED_SNAPSHOT, UNKNOWN_MEMBERS].contains(&code.as_str()));
            assert_eq!(found, pairs(&[(DAMAGED_SNAPSHOT, severity)]), "{report:#}");
            assert_eq!(crate::support::problem_codes(&report), [DAMAGED_SNAPSHOT], "{report:#}");
        }
    }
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
    assert!(out.contains("the log is complete"), "{out}{err}");
    let plan = advice::repair_plan(&data);
    assert_eq!((findings(&plan), &plan["result"]["set_aside"]), (vec![], &serde_json::json!([])));
}

/// Writes a member's log: entries 1 to `last` with commit index 10, then the marker for a snapshot
/// through entry 15, received from a later leader.
fn write_log_with_leader_snapshot(data: &Path, last: u64) {
    let mut log = WalBuilder::new();
    log.entries(1..=last, 1);
    log.state(1, 7, 10);
    log.marker(15, 3);
    log.state(3, 0, 15);
    log.write(data);
}

#[test]
fn entries_written_before_a_leader_snapshot_are_reported_and_kept() {
    let temp = tempfile::tempdir().expect("directory");
    let data = temp.path().join("data");
    write_log_with_leader_snapshot(&data, 20);
    write_snap(&data, 15, 3);
    assert_eq!(indexes(1, &data), (16..=20).collect::<Vec<_>>());
    let (_, out, _) = result_of(&raftlog(["inspect", text(&data)]));
    assert!(out.contains(FALLING_TERM) && out.contains(STATE_MACHINE_DIFFERS), "{out}");
    let report = json(1, &["verify", "--json", text(&data)]);
    let mut errors = findings(&report);
    errors.retain(|(_, severity)| severity == "error");
    errors.sort_unstable();
    // The second error is about the key-value store, which this test does not create.
    let expected = pairs(&[(FALLING_TERM, "error"), (STATE_MACHINE_DIFFERS, "error")]);
    assert_eq!(errors, expected, "{report}");
    let target = temp.path().join("copy.fl");
    let words = ["migrate", "--to", "fastlog", text(&data), text(&target), "--accept", "R102,R118"];
    stdout_of(0, &words);
    assert_eq!(indexes(0, &target), (16..=20).collect::<Vec<_>>());
    // Without the snapshot file, a node reads the log from its start. The commit index is 15, so
    // the old entries up to 15 count as committed, although they are from term 1 and the marker
    // says that entry 15 is from term 3.
    fs::remove_dir_all(data.join("member/snap")).expect("removed");
    let out = stdout_of(1, &["inspect", text(&data)]);
    assert!(out.contains(TERM_MISMATCH), "{out}");
    // etcd through 3.6 starts with these entries.
    let found = findings(&json(1, &["verify", "--json", text(&data)]));
    assert!(found.contains(&(STATE_MACHINE_DIFFERS.into(), "info".into())), "{found:?}");
}

#[test]
fn a_log_that_ends_with_a_leader_snapshot_needs_no_repair() {
    let temp = tempfile::tempdir().expect("directory");
    let data = temp.path().join("data");
    write_log_with_leader_snapshot(&data, 12);
    let snap = write_snap(&data, 15, 3);
    // The leader sends a key-value store together with the snapshot.
    let store = snap.with_file_name("000000000000000f.snap.db");
    fs::write(&store, b"as received").expect("written");
    stdout_of(0, &["verify", "--alone", text(&data)]);
    let target = temp.path().join("repaired");
    let out = stdout_of(0, &["repair", text(&data), "--out", text(&target)]);
    assert!(out.contains("the log needs no repair"), "{out}");
    assert_eq!(advice::repair_plan(&data)["result"]["set_aside"], serde_json::json!([]));
    // If the key-value store is missing, raftlog must not advise moving the snapshot away, because
    // the old entries cannot replace the snapshot.
    fs::remove_file(store).expect("removed");
    stdout_of(1, &["verify", text(&data)]);
    assert_eq!(advice::problems_and_remedies(&data), ["R118 restore-file"]);
    assert_eq!(advice::options(&data), ["restore-file"]);
    // If the snapshot is gone too, entries 13 to 15 are lost.
    fs::remove_file(snap).expect("removed");
    let out = stdout_of(1, &["verify", "-v", text(&data)]);
    assert!(out.contains(COMMIT_PAST_END), "{out}");
    let target = temp.path().join("partial");
    let out = stdout_of(4, &["repair", text(&data), "--out", text(&target)]);
    assert!(out.contains("PARTIAL") && out.contains("does not cover what is missing"), "{out}");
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
    assert!(out.contains("is empty, but the newest snapshot that the log records"), "{out}");
    fs::remove_file(snap.join("db")).expect("removed");
    let (code, codes, out) = verify(&data);
    assert_eq!((code, codes), (1, vec![STATE_MACHINE_DIFFERS.to_owned()]), "{out}");
    assert!(out.contains("is missing"), "{out}");
}

#[test]
fn etcd_needs_no_snap_files_from_3_7_on() {
    let dir = tempfile::tempdir().expect("directory");
    let root = copy_member("learner", dir.path().join("new"));
    let before = members(&root);
    remove_files(&root.join("member/snap"), ".snap");
    let (code, report) = run_json(&["verify", text(&root)]);
    assert_eq!((code, problems(&report)), (0, vec![]), "{report:#}");
    assert!(report.to_string().contains("only etcd 3.6 and earlier need this file"), "{report:#}");
    assert_eq!(members(&root), before);
}
