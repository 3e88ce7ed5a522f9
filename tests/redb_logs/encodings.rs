//! Tests logs in bincode 2, which looks like postcard while its numbers are small, and logs in
//! encodings that raftlog does not know.

use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};

use crate::support::archives::unpack;
use crate::support::etcd::varint_of;
use crate::support::redb_builder::{Rows, openraft_json, openraft_vote, write_redb};
use crate::support::{expect_exit, migrate, run_json, stdout_of, succeed, text};

/// What raftlog says about a log that two encodings fit.
const UNDECIDED: &str = "too short to distinguish";

/// How an encoding writes a number.
type Number = fn(u64) -> Vec<u8>;

/// Checked against bincode 2.0.1.
fn bincode2(number: u64) -> Vec<u8> {
    let bytes = number.to_le_bytes();
    match number {
        ..251 => vec![bytes[0]],
        251..=0xffff => [&[251], &bytes[..2]].concat(),
        0x1_0000..=0xffff_ffff => [&[252], &bytes[..4]].concat(),
        _ => [&[253], &bytes[..]].concat(),
    }
}

/// Seven bits in a byte, the high ones first. Below 128 it equals postcard and bincode 2.
fn high_bits_first(number: u64) -> Vec<u8> {
    let (high, low) = ((number >> 7) as u8, number as u8 & 0x7f);
    if high == 0 { vec![low] } else { vec![high | 0x80, low] }
}

/// Commands in term 3. `leader` is what stands between the term and the index.
fn commands(number: Number, leader: &[u8], indexes: RangeInclusive<u64>) -> Rows {
    let row = |index| [&number(3), leader, &number(index), &number(1), &number(3), b"set"].concat();
    indexes.map(|index| (index, row(index))).collect()
}

fn write(dir: &Path, [log, meta]: [&str; 2], rows: Rows, vote: &[u8]) -> PathBuf {
    let path = dir.join(format!("{}.redb", std::fs::read_dir(dir).expect("names").count()));
    write_redb(&path, &[(log, rows)], &[(meta, vec![("vote", vote.to_vec())])]);
    path
}

const ZLAYER: [&str; 2] = ["log_entries", "meta"];
/// The tables of zlayer, rivven, hirnd, aspen and an unknown program.
const TABLES: [[&str; 2]; 5] = [
    ZLAYER,
    ["raft_logs", "raft_state"],
    ["log", "meta"],
    ["raft_log", "raft_meta"],
    ["my_log", "my_state"],
];
const VOTE: &[u8] = &[3, 1, 1];

fn evidence(path: &Path) -> String {
    run_json(&["inspect", text(path)]).1["source"]["evidence"].to_string()
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_log_in_bincode_2_is_read_converted_and_repaired_whole() {
    let dir = tempfile::tempdir().expect("directory");
    unpack("5-bincode2", dir.path());
    let log = dir.path().join("bincode2-300.redb");
    let shown = succeed(&["inspect", text(&log)]);
    for part in ["302 entries", "vote 1 in term 1", "commit index 301", "1 n1 voter"] {
        assert!(shown.contains(part), "{shown}");
    }
    succeed(&["verify", "--strict", text(&log)]);
    let fastlog = migrate(&log, dir.path().join("fastlog"), "fastlog", &[]);
    let back = migrate(&fastlog, dir.path().join("back.redb"), "redb", &[]);
    let repaired = dir.path().join("repaired.redb");
    succeed(&["repair", text(&log), "--out", text(&repaired)]);
    for copy in [back, repaired] {
        succeed(&["diff", text(&log), text(&copy)]);
        assert!(evidence(&copy).contains("encoded in openraft-bincode2 "));
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn bincode_2_is_found_whatever_the_tables_are_called() {
    let dir = tempfile::tempdir().expect("directory");
    for tables in TABLES {
        for indexes in [1..=128, 1..=300, 100..=200, 65_530..=65_540] {
            let path = write(dir.path(), tables, commands(bincode2, &[1], indexes.clone()), VOTE);
            let found = evidence(&path);
            assert!(found.contains("encoded in openraft-bincode2 "), "{indexes:?}: {found}");
            assert!(!found.contains(UNDECIDED), "{indexes:?}: {found}");
        }
    }
    for (codec, leader, vote) in [
        ("openraft-bincode2-name", &b"\x02n1"[..], &b"\x03\x02n1\x01"[..]),
        ("openraft-bincode2-term", &[], &[3, 1, 1, 1]),
    ] {
        let path = write(dir.path(), ZLAYER, commands(bincode2, leader, 1..=300), vote);
        assert!(evidence(&path).contains(&format!("encoded in {codec} ")), "{codec}");
        succeed(&["verify", "--strict", text(&path)]);
    }
}

#[test]
fn a_young_log_is_decided_by_its_membership_or_reported_as_undecided() {
    let dir = tempfile::tempdir().expect("directory");
    for (number, codec) in [(bincode2 as Number, "in openraft-bincode2 "), (varint_of, "postcard")]
    {
        let mut rows = commands(number, &[1], 1..=20);
        let id = number(300);
        rows[5].1 = [&[3, 1, 6, 2, 1, 1], &*id, &[1], &id, b"\x04h1:1"].concat();
        let path = write(dir.path(), ZLAYER, rows, VOTE);
        let found = evidence(&path);
        assert!(found.contains(codec) && !found.contains(UNDECIDED), "{found}");
        assert!(succeed(&["inspect", text(&path)]).contains("300 h1:1 voter"));
    }
    let young = write(dir.path(), ZLAYER, commands(bincode2, &[1], 1..=100), VOTE);
    let flag = "--redb-codec openraft-bincode2";
    let found = evidence(&young);
    assert!(found.contains(UNDECIDED) && found.contains(flag), "{found}");
    let target = dir.path().join("fastlog");
    let command = ["migrate", text(&young), text(&target), "--to", "fastlog", "--dry-run"];
    let plan = stdout_of(0, &command);
    assert!(plan.contains(UNDECIDED) && plan.contains(flag), "{plan}");
    let told = [&command[..], &["--redb-codec", "openraft-bincode2"]].concat();
    assert!(!stdout_of(0, &told).contains(UNDECIDED));
}

/// With these indexes, a command with two strings is also a valid membership in bincode 2.
#[test]
fn commands_in_postcard_are_not_taken_for_memberships_in_bincode_2() {
    let dir = tempfile::tempdir().expect("directory");
    let row = |index| [&[3, 1], &*varint_of(index), b"\x01\x03key\x05value"].concat();
    for indexes in [1..=350, 256..=383] {
        let rows = indexes.map(|index| (index, row(index))).collect();
        let path = write(dir.path(), ZLAYER, rows, VOTE);
        let found = evidence(&path);
        assert!(found.contains("postcard") && !found.contains(UNDECIDED), "{found}");
    }
}

#[test]
fn young_and_old_groups_in_bincode_2_are_one_store() {
    let dir = tempfile::tempdir().expect("directory");
    let rows = [1..=9, 400..=420].map(|indexes| commands(bincode2, &[1], indexes));
    let vote = || vec![("vote", VOTE.to_vec())];
    let files = dir.path().join("files");
    std::fs::create_dir(&files).expect("directory");
    for (group, rows) in rows.iter().enumerate() {
        let path = files.join(format!("group-{group}.redb"));
        write_redb(&path, &[("mine", rows.clone())], &[("state", vote())]);
    }
    let tables = dir.path().join("tables.redb");
    let logs: Vec<_> = ["log-1", "log-2"].into_iter().zip(rows).collect();
    write_redb(&tables, &logs, &[("meta-1", vote()), ("meta-2", vote())]);
    for store in [files, tables] {
        let (_, shown) = run_json(&["inspect", text(&store)]);
        assert_eq!(shown["result"]["groups"].as_array().map(Vec::len), Some(2), "{shown}");
        assert!(shown["source"]["evidence"].to_string().contains("in openraft-bincode2 "));
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn an_unknown_encoding_is_never_called_damage() {
    let dir = tempfile::tempdir().expect("directory");
    let big_endian: Number = |number| number.to_be_bytes().to_vec();
    let cbor = |index: u64| (index, [b"\xa2\x66log_id\x18", &[index as u8][..]].concat());
    let mut versioned = openraft_json(200);
    versioned.iter_mut().skip(197).for_each(|(_, value)| value.insert(0, 2));
    let mut compressed = openraft_json(200);
    compressed.iter_mut().step_by(5).for_each(|(_, value)| *value = b"\x28\xb5\x2f\xfd".to_vec());
    let logs: [(Rows, Vec<u8>); 7] = [
        (commands(high_bits_first, &[1], 1..=128), VOTE.to_vec()),
        (commands(high_bits_first, &[1], 1..=300), VOTE.to_vec()),
        (commands(high_bits_first, &[1], 400..=500), VOTE.to_vec()),
        (
            commands(big_endian, &big_endian(1), 1..=50),
            [big_endian(3), vec![0, 0, 0, 1, 1]].concat(),
        ),
        ((1..=50).map(cbor).collect(), b"\xa0".to_vec()),
        (versioned, openraft_vote(3, 1)),
        (compressed, openraft_vote(3, 1)),
    ];
    for (case, (rows, vote)) in logs.into_iter().enumerate() {
        for tables in [ZLAYER, ["my_log", "my_state"]] {
            let path = write(dir.path(), tables, rows.clone(), &vote);
            let (log, out) = (text(&path), path.with_extension("out"));
            for command in ["inspect", "verify"] {
                let (code, report) = run_json(&[command, log]);
                assert!([0, 3].contains(&code), "{case}: {report}");
            }
            let (code, report) = run_json(&["repair", log, "--out", text(&out)]);
            assert!([12, 15].contains(&code) && !out.exists(), "{case}: {report}");
            // Whatever converts without a question has the terms that were written.
            let found = path.with_extension("found");
            match run_json(&["migrate", log, text(&found), "--to", "fastlog"]) {
                (12, _) => assert!(!found.exists()),
                (code, report) => {
                    let (_, shown) = run_json(&["inspect", text(&found)]);
                    let group = &shown["result"]["groups"][0];
                    assert_eq!(code, 0, "{case}: {report}");
                    assert!(
                        group["last_term"] == 3 && group["hard_state"]["term"] == 3,
                        "{case}: {group}"
                    );
                }
            }
            let raw = ["--redb-codec", "raw"];
            succeed(&["verify", log, raw[0], raw[1]]);
            let fastlog = migrate(&path, out, "fastlog", &[raw[0], raw[1], "--allow-loss", "term"]);
            let back =
                migrate(&fastlog, path.with_extension("back"), "redb", &["--allow-loss", "term"]);
            succeed(&["diff", log, text(&back), raw[0], raw[1]]);
            let state = succeed(&["inspect", "--state", text(&back), raw[0], raw[1]]);
            assert!(state.contains("  vote "), "{state}");
        }
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn single_rows_that_do_not_decode_stay_damage() {
    let dir = tempfile::tempdir().expect("directory");
    for broken in [&[199][..], &[0, 199], &[30, 31], &[100]] {
        let mut rows = commands(varint_of, &[1], 101..=300);
        broken.iter().for_each(|at| rows[*at].1.truncate(1));
        let path = write(dir.path(), ZLAYER, rows, VOTE);
        assert!(expect_exit(1, &["verify", text(&path)]).0.contains("R122"), "{broken:?}");
    }
}
