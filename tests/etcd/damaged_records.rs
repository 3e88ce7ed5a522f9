//! Tests the findings for etcd logs with damaged, incomplete or contradictory records. raftlog must
//! tell damage from a torn write, and say if etcd would refuse the log. A "state" is a HardState
//! record.

use std::fs;

use serde_json::json;

use super::{
    copy_member, expect_problem, fields, indexes, shared_member_dir, verify, write_log_with_vote,
};
use crate::support::codes::{
    DAMAGE, DAMAGED_SNAPSHOT, MISSING_FILES, SERVER_REFUSES, TORN_TAIL, WRONG_HARD_STATE,
};
use crate::support::etcd::{
    BASIC, SNAP, TORN, contents, frames, segment, unpack, unpacked, wal, write_sparse,
};
use crate::support::etcd_builder::{WalBuilder, numbers, write_snap};
use crate::support::etcd_records::{
    ENTRY, HEAD, SNAPSHOT_MARKER, STATE, damage, entry, first_segment, state,
};
use crate::support::{
    advice, findings, json, pairs, raftlog, result_of, run_json, stdout_of, text,
};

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
    assert!(out.contains("it must never decrease"), "{out}");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn entries_of_a_new_term_without_their_state_are_a_torn_write() {
    let dir = tempfile::tempdir().expect("directory");
    let log = dir.path().join("log");
    fs::create_dir(&log).expect("directory");
    let name = "0000000000000000-0000000000000000.wal";
    let verify = |bytes: &[u8]| {
        write_sparse(&log.join(name), bytes);
        let (code, report) = run_json(&["verify", text(&log)]);
        let mut problems = findings(&report);
        problems.retain(|(_, severity)| severity != "info");
        problems.dedup();
        (code, problems)
    };
    let torn = (3, pairs(&[(TORN_TAIL, "warning")]));
    let mut cuts = 0;
    for archive in [BASIC, SNAP, TORN] {
        let whole = fs::read(wal(archive).join(name)).expect("segment");
        let mut term = b"0".to_vec();
        // Truncate the log at each state record that begins a new term, and 5 bytes into the
        // record.
        for frame in frames(&whole).iter().filter(|frame| frame.kind == STATE) {
            let new_term = fields(&frame.data).remove(0).1;
            if new_term == term {
                continue;
            }
            term = new_term;
            cuts += 1;
            for end in [frame.at, frame.at + 5] {
                let mut bytes = whole[..end].to_vec();
                bytes.resize(frame.at + (64 << 10), 0);
                assert_eq!(verify(&bytes), torn, "{archive}, cut off at {end}");
            }
        }
    }
    assert_eq!(cuts, 6);
    // A torn write cannot explain a state record whose term is lower than the preceding entry's.
    let first_entry = entry(1, 2);
    let start: [(u8, &[u8]); 2] = [(SNAPSHOT_MARKER, &[8, 0, 0x10, 0]), (ENTRY, &first_entry)];
    let start = [HEAD, start].concat();
    let verify_with = |rest: &[(u8, &[u8])]| verify(&first_segment(&[&start[..], rest].concat()));
    let wrong_state = (1, pairs(&[(WRONG_HARD_STATE, "error")]));
    assert_eq!(verify_with(&[(STATE, &state(1, 1))]), wrong_state);
    assert_eq!(verify_with(&[(STATE, &state(1, 1)), (ENTRY, &entry(2, 2))]), wrong_state);
    assert_eq!(verify_with(&[(STATE, &state(2, 1)), (ENTRY, &entry(2, 3))]), torn);
    // A state missing from an older segment is not a torn write either: etcd writes the state
    // before it begins the next segment.
    let mut crc = 0;
    let (old_state, last_entry) = (state(2, 1), entry(2, 3));
    let rest: [(u8, &[u8]); 2] = [(STATE, &old_state), (ENTRY, &last_entry)];
    let first = segment(&mut crc, &[&start[..], &rest].concat());
    let second = segment(&mut crc, &[&HEAD[..], &[(STATE, &old_state)]].concat());
    fs::write(log.join("0000000000000001-0000000000000003.wal"), second).expect("written");
    assert_eq!(verify(&first), wrong_state);
}

#[test]
fn a_zeroed_sector_between_two_records_is_not_a_torn_write() {
    let dir = tempfile::tempdir().expect("directory");
    unpack(SNAP, dir.path());
    let root = dir.path().join(SNAP);
    let (segment, mut bytes) = contents(&root)
        .into_iter()
        .find(|(path, _)| path.extension().is_some_and(|suffix| suffix == "wal"))
        .expect("a segment");
    bytes[3072..3584].fill(0);
    write_sparse(&segment, &bytes);
    let report = json(1, &["verify", "--json", text(&root)]);
    assert!(findings(&report).contains(&(DAMAGE.into(), "error".into())), "{report:#}");
    let target = dir.path().join("repaired");
    json(4, &["repair", "--json", text(&root), "--out", text(&target)]);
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
        assert!(out.contains("a HardState of term 7 with the vote for 1234"), "{out}");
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
    assert!(out.starts_with("WARNING") && out.contains("a vote are lost"), "{out}");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_last_record_that_some_releases_refuse_is_reported_with_advice() {
    for (name, releases) in
        [("early-end", "etcd from 3.7 on"), ("past-the-end", "etcd 3.5.5 to 3.5.6")]
    {
        let (code, out, err) = result_of(&raftlog(["verify", text(&shared_member_dir(name))]));
        assert_eq!(code, 3, "{out}{err}");
        assert!(out.contains(SERVER_REFUSES) && out.contains(releases), "{out}");
        assert!(err.contains("raftlog repair "), "{err}");
    }
    // Every release removes the incomplete record of an ordinary interrupted write.
    assert_eq!(advice::problems_and_remedies(&unpacked(TORN)), [TORN_TAIL]);
    assert_eq!(advice::options(&unpacked(TORN)), ["start"]);
}

#[test]
fn a_log_with_a_damaged_first_entry_is_refused_with_advice() {
    let dir = tempfile::tempdir().expect("directory");
    unpack(SNAP, dir.path());
    let root = dir.path().join(SNAP);
    let segment = root.join("member/wal/0000000000000000-0000000000000000.wal");
    let mut bytes = fs::read(&segment).expect("segment");
    let first = frames(&bytes).into_iter().find(|frame| frame.kind == ENTRY).expect("an entry");
    damage(&mut bytes, first.data_at + 20);
    write_sparse(&segment, &bytes);
    let target = dir.path().join("target");
    let output = raftlog(["repair", text(&root), "--out", text(&target)]);
    let (code, out, err) = result_of(&output);
    assert_eq!((code, out.as_str()), (1, ""), "{err}");
    assert!(err.contains("snapshot up to 303 cannot be used"), "{err}");
    assert!(err.contains("etcdctl snapshot restore"), "{err}");
    assert!(!target.exists());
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
    let out = stdout_of(1, &["verify", text(&data)]);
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
    // A snapshot marker covers the damage only if the `.snap` file of that snapshot exists.
    write_snap(&data, 25, 1);
    assert_eq!(indexes(1, &data), (26..=30).collect::<Vec<_>>());
}

#[test]
fn etcd_does_not_start_with_damage_that_a_snapshot_covers() {
    let problem = expect_problem(&shared_member_dir("damage-before-snapshot"), 1, DAMAGE, "error");
    assert!(problem.contains("etcd 3.4.8 and later reads every segment"), "{problem}");
}

#[test]
fn trailing_zeros_in_an_older_segment_lose_no_entries() {
    let zeros = shared_member_dir("zeros-behind");
    let problem = expect_problem(&zeros, 3, DAMAGE, "warning");
    assert!(problem.contains("an older segment; etcd ignores them"), "{problem}");
    let dir = tempfile::tempdir().expect("directory");
    let target = dir.path().join("copy");
    let words = ["migrate", "--to", "fastlog", text(&zeros), text(&target)];
    let (code, out, err) = result_of(&raftlog(words));
    assert!(code == 3 && out.contains("199 entries"), "{out}{err}");
    // If the next segment is missing, its entries are lost.
    let lost = copy_member("zeros-behind", dir.path().join("lost"));
    let second = lost.join("0000000000000001-000000000000005d.wal");
    fs::remove_file(second).expect("removed");
    let (code, report) = run_json(&["verify", text(&lost)]);
    assert_eq!(code, 1);
    assert!(report.to_string().contains("with entries 93 to 180"), "{report:#}");
}
