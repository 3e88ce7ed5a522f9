//! Tests the output for generated etcd logs that are sound, damaged in one record, or converted.
//! The output must show the node's vote, the entries and their contents, but no passwords.
//!
//! `log.state(2, 7, 8)` writes term 2, a vote for member 7 and commit index 8. `log.marker(15, 3)`
//! records a snapshot through entry 15, term 3.

use std::fs;
use std::path::Path;

use crate::support;
use crate::support::codes::{
    COMMIT_PAST_END, DAMAGE, DAMAGED_SNAPSHOT, FALLING_TERM, STATE_MACHINE_DIFFERS, TERM_MISMATCH,
};
use crate::support::etcd_builder::{WalBuilder, bytes, write_snap};
use crate::support::{findings, inspect_entries, json, pairs, raftlog, result_of, text};

/// The output of a command that must exit with `code`.
#[track_caller]
fn expect_exit(code: i32, arguments: &[&str]) -> String {
    support::expect_exit(code, arguments).0
}

/// The indexes of the entries that `inspect` shows. The command must exit with `code`.
fn indexes(code: i32, path: &Path) -> Vec<u64> {
    let entries = inspect_entries(path, &[], &[code]).into_iter();
    entries.map(|entry| entry["index"].as_u64().expect("an index")).collect()
}

/// etcd identifies members by number, and hashicorp/raft by name. A hashicorp/raft node ignores a
/// vote without a name, and would vote again in the same term.
#[test]
fn a_vote_for_a_numeric_id_is_kept_in_formats_without_numeric_ids() {
    let temp = tempfile::tempdir().expect("directory");
    let data = temp.path().join("data");
    let mut log = WalBuilder::with_entries(8, 1);
    log.state(2, 0x8e9e_05c5, 8);
    log.write(&data);
    for format in ["redb", "boltdb", "raft-wal", "raft-fastlog"] {
        let target = temp.path().join(format);
        let words = ["migrate", text(&data), text(&target), "--to", format, "--json"];
        let plan = json(12, &words);
        let losses = plan["result"]["plan"]["losses"].as_array().expect("losses").clone();
        assert!(losses.iter().any(|loss| loss["name"] == "vote-candidate"), "{format}: {plan}");
        let names = losses.iter().map(|loss| loss["name"].as_str().expect("a name"));
        let names = names.collect::<Vec<_>>().join(",");
        expect_exit(0, &[&words[..], &["--allow-loss", &names]].concat());
        let state = json(0, &["inspect", "--state", "--json", text(&target)]);
        let vote = &state["result"]["groups"][0]["hard_state"]["vote"];
        assert_eq!(vote["term"], 2, "{format}: {state}");
        assert_eq!(vote["candidate"], "node 2392720837 (hex 8e9e05c5)", "{format}");
        let out = expect_exit(0, &["inspect", text(&target)]);
        assert!(out.contains("vote node 2392720837 (hex 8e9e05c5) in term 2"), "{format}: {out}");
    }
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
    expect_exit(0, &words);
    assert_eq!(indexes(0, &target), (16..=20).collect::<Vec<_>>());
    // Without the snapshot file, a node reads the log from its start. The commit index is 15, so
    // the old entries up to 15 count as committed, although they are from term 1 and the marker
    // says that entry 15 is from term 3.
    fs::remove_dir_all(data.join("member/snap")).expect("removed");
    let out = expect_exit(1, &["inspect", text(&data)]);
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
    expect_exit(0, &["verify", "--alone", text(&data)]);
    let target = temp.path().join("repaired");
    let out = expect_exit(0, &["repair", text(&data), "--out", text(&target)]);
    assert!(out.contains("the log needs no repair") && !out.contains("set aside"), "{out}");
    // If the key-value store is missing, raftlog must not advise moving the snapshot away, because
    // the old entries cannot take its place.
    fs::remove_file(store).expect("removed");
    let out = expect_exit(1, &["verify", text(&data)]);
    assert!(out.contains(STATE_MACHINE_DIFFERS) && !out.contains("move the .snap"), "{out}");
    // If the snapshot is gone too, entries 13 to 15 are lost.
    fs::remove_file(snap).expect("removed");
    let out = expect_exit(1, &["verify", text(&data)]);
    assert!(out.contains(COMMIT_PAST_END), "{out}");
    let target = temp.path().join("partial");
    let out = expect_exit(4, &["repair", text(&data), "--out", text(&target)]);
    assert!(out.contains("PARTIAL") && out.contains("does not cover what is missing"), "{out}");
}

#[test]
fn damage_in_a_log_without_snapshots_is_not_blamed_on_a_missing_one() {
    let temp = tempfile::tempdir().expect("directory");
    let data = temp.path().join("data");
    let mut log = WalBuilder::with_entries(30, 1);
    let segment = &mut log.segments[0].1;
    let entry = b"entry 20 of 1";
    let at = segment.windows(entry.len()).position(|found| found == entry).expect("entry 20");
    segment[at] ^= 1;
    log.write(&data);
    let out = expect_exit(1, &["verify", text(&data)]);
    assert!(out.contains(DAMAGE) && !out.contains(DAMAGED_SNAPSHOT), "{out}");
}

#[test]
fn entries_before_damage_stay_in_the_log() {
    let temp = tempfile::tempdir().expect("directory");
    let data = temp.path().join("data");
    let mut log = WalBuilder::with_entries(30, 1);
    log.marker(3, 1);
    log.marker(25, 1);
    let segment = &mut log.segments[0].1;
    let entry = b"entry 20 of 1";
    let at = segment.windows(entry.len()).position(|found| found == entry).expect("entry 20");
    segment[at] ^= 1;
    let wal = log.write(&data);
    let all: Vec<u64> = (1..=30).filter(|index| *index != 20).collect();
    assert_eq!(indexes(1, &wal), all);
    // A marker covers the damage only if its `.snap` file exists.
    write_snap(&data, 25, 1);
    assert_eq!(indexes(1, &data), (26..=30).collect::<Vec<_>>());
}

#[test]
fn a_migrated_group_equals_its_source_log() {
    let temp = tempfile::tempdir().expect("directory");
    let [a, b] = ["a", "b"].map(|name| temp.path().join(name));
    WalBuilder::with_entries(8, 1).write(&a);
    let mut other = WalBuilder::with_entries(9, 2);
    other.state(3, 0x11, 9);
    other.write(&b);
    let groups = temp.path().join("groups.fl");
    let groups_of = [format!("--group-of=a={}", text(&a)), format!("--group-of=b={}", text(&b))];
    expect_exit(0, &["migrate", "--to", "fastlog", &groups_of[0], &groups_of[1], text(&groups)]);
    for (name, source) in [("a", &a), ("b", &b)] {
        for [one, two] in [[source, &groups], [&groups, source]] {
            let report = json(0, &["diff", "--json", text(one), text(two), "--group", name]);
            assert_eq!(report["result"]["identical"], true, "{report}");
            assert_eq!(report["result"]["groups"][0]["group"], name);
        }
        let single = temp.path().join(format!("{name}.fl"));
        let words = ["migrate", "--to", "fastlog", text(&groups), text(&single), "--group", name];
        expect_exit(0, &words);
        expect_exit(0, &["diff", text(source), text(&single)]);
    }
    let (code, out, err) = result_of(&raftlog(["diff", text(&a), text(&groups), "--group", "b"]));
    assert_eq!(code, 1, "{out}{err}");
    assert!(err.contains(&format!("raftlog inspect {} --state\n", text(&a))), "{err}");
    let out = expect_exit(1, &["diff", text(&a), text(&groups)]);
    assert!(out.contains("presence"), "{out}");
}

/// The three logs name the same member, but only two of them have the same entries.
#[test]
fn a_duplicate_is_found_among_three_logs_with_the_same_ids() {
    let temp = tempfile::tempdir().expect("directory");
    let groups_of = [("a", 8, 1), ("b", 9, 2), ("c", 9, 2)].map(|(name, last, term)| {
        let data = temp.path().join(name);
        WalBuilder::with_entries(last, term).write(&data);
        format!("--group-of={name}={}", text(&data))
    });
    let [a, b, c] = groups_of.each_ref().map(String::as_str);
    let groups = temp.path().join("groups.fl");
    let out = expect_exit(3, &["migrate", "--to", "fastlog", a, b, c, text(&groups)]);
    assert!(out.contains("b and c are logs of member 1111 and have the same entries"), "{out}");
}

#[test]
fn values_are_shown_on_request_but_passwords_only_as_raw_bytes() {
    let temp = tempfile::tempdir().expect("directory");
    let data = temp.path().join("data");
    let mut log = WalBuilder::new();
    // Field 4 of a request writes a key, and field 1100 adds a user with a password.
    let put = bytes(4, &[bytes(1, b"config/port"), bytes(2, b"8443")].concat());
    let user = [bytes(1, b"root"), bytes(2, b"hunter2SECRET")].concat();
    let add = [bytes(100, &bytes(2, b"admin")), bytes(1100, &user)].concat();
    // Three requests are incomplete, but their records have valid checksums.
    let requests = [&put[..], &add, &add[..add.len() - 2], &add[..add.len() - 9], &add[9..]];
    for (index, request) in (1..).zip(requests) {
        log.entry(index, 1, request);
    }
    log.state(1, 7, requests.len() as u64);
    log.write(&data);
    for (mode, value) in [("utf8", "\"value\":\"8443\""), ("auto", "\"value_bytes\":4")] {
        for format in ["text", "jsonl", "csv"] {
            let words = ["inspect", "--entries", "--payload", mode, "--format", format];
            let out = expect_exit(0, &[&words[..], &[text(&data)]].concat());
            assert!(out.replace("\"\"", "\"").contains(value), "{mode} {format}: {out}");
            assert!(!out.contains("hunter") && !out.contains("SECRET"), "{mode} {format}: {out}");
            // The secret is not printed in base64 either.
            assert!(!out.contains("\"data_b64\""), "{mode} {format}: {out}");
            let secret = data_encoding::BASE64.encode(&add[..add.len() - 2]);
            assert!(!out.contains(&secret[..secret.len() - 4]), "{mode} {format}: {out}");
        }
    }
    let out = expect_exit(0, &["inspect", "--entries", "--payload", "hex", text(&data)]);
    assert!(out.contains(&data_encoding::HEXLOWER.encode(b"hunter2")), "{out}");
}

#[test]
fn member_ids_are_hexadecimal_in_every_table() {
    let temp = tempfile::tempdir().expect("directory");
    let data = temp.path().join("data");
    let mut log = WalBuilder::with_entries(8, 1);
    log.state(2, 0x8e9e, 8);
    log.write(&data);
    let groups = temp.path().join("groups.fl");
    let group_of = format!("--group-of=a={}", text(&data));
    expect_exit(0, &["migrate", "--to", "fastlog", &group_of, text(&groups)]);
    let outputs = [
        expect_exit(0, &["inspect", text(&data)]),
        expect_exit(0, &["inspect", text(&groups)]),
        expect_exit(0, &["inspect", "--records", text(&data)]),
        // `compare` warns that both logs belong to the same node.
        expect_exit(3, &["compare", text(&data), text(&groups)]),
    ];
    for out in outputs {
        assert!(out.contains("8e9e"), "{out}");
        assert!(!out.contains("36510"), "0x8e9e as a decimal number: {out}");
    }
    let records = expect_exit(0, &["inspect", "--records", text(&data)]);
    assert!(records.contains("vote 8e9e, commit 8"), "{records}");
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
fn more_than_a_thousand_renamed_segments_are_all_counted() {
    let segment = WalBuilder::with_entries(1, 1).segments.remove(0).1;
    let error_for = |name: fn(u64) -> String| {
        let temp = tempfile::tempdir().expect("directory");
        for number in 0..1_001 {
            fs::write(temp.path().join(name(number)), &segment).expect("written");
        }
        support::expect_exit(10, &["inspect", text(temp.path())]).1
    };
    let err = error_for(|number| format!("{number:016x}-{number:016x}.WAL"));
    assert_eq!(err.matches(" -> ").count(), 1_001, "{err}");
    // Names derived from only some of the segments would be wrong, so none are suggested.
    let err = error_for(|number| format!("part{number}"));
    assert!(err.contains("1001 segments") && !err.contains(" -> "), "{err}");
    assert!(!["oldest", "arrow", "with mv"].iter().any(|words| err.contains(words)), "{err}");
}
