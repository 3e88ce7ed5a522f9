//! Tests sound logs whose records raftlog cannot read, because it does not know their encoding or
//! their key.

use std::path::{Path, PathBuf};

use crate::support::codes::{IMPOSSIBLE_VALUE, NO_TERM};
use crate::support::redb_builder::{
    Rows, TextRows, openraft_json, openraft_postcard, openraft_vote, write_redb,
};
use crate::support::{
    findings, migrate, migrate_with_warnings, printed_by, problem_codes, run_json, succeed, text,
};

const TABLES: [[&str; 2]; 3] =
    [["raft_log", "raft_meta"], ["log_entries", "meta"], ["my_log", "my_state"]];

fn write(dir: &Path, [log, meta]: [&str; 2], rows: Rows, records: TextRows) -> PathBuf {
    let path = dir.join(format!("{}.redb", std::fs::read_dir(dir).expect("names").count()));
    write_redb(&path, &[(log, rows)], &[(meta, records)]);
    path
}

fn bincode(numbers: &[u64], rest: &[u8]) -> Vec<u8> {
    numbers.iter().flat_map(|number| number.to_le_bytes()).chain(rest.iter().copied()).collect()
}

fn json_id(index: u64) -> Vec<u8> {
    format!(r#"{{"leader_id":{{"term":3,"node_id":1}},"index":{index}}}"#).into_bytes()
}

/// Blank entries of term 3 with the standard leader id, which names no node, in bincode 1.
fn standard_bincode() -> Rows {
    (1..=20).map(|index| (index, bincode(&[3, index], &[0; 4]))).collect()
}

fn assert_no_damage(said: &str) {
    for word in ["DAMAGED", "raftlog repair", "lost", "aside"] {
        assert!(!said.contains(word), "{word}: {said}");
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_record_in_an_unknown_encoding_is_no_damage() {
    let dir = tempfile::tempdir().expect("directory");
    let standard_postcard: Rows = (1..=20).map(|index| (index.into(), vec![3, index, 0])).collect();
    let json_vote = |node: &str| {
        format!(r#"{{"leader_id":{{"term":3,"node_id":{node}}},"committed":true}}"#).into_bytes()
    };
    let vote = |bytes: &[u8]| vec![("vote", bytes.to_vec())];
    let beside_vote = |key, bytes| vec![("vote", openraft_vote(3, 1)), (key, bytes)];
    let logs: [(Rows, TextRows); 9] = [
        (openraft_json(20), vote(&bincode(&[3, 1], &[1]))),
        (openraft_json(20), beside_vote("committed", bincode(&[3, 1, 18], &[]))),
        (openraft_json(20).split_off(5), beside_vote("last_purged", bincode(&[3, 1, 5], &[]))),
        // Node ids of the types String, u32, u128 and an array.
        (standard_postcard, vote(b"\x03\x01\x06node-1\x01")),
        (Vec::new(), vote(b"\x03\x01\x06node-1\x01")),
        (standard_bincode(), vote(&bincode(&[3], &[1, 2, 0, 0, 0, 1]))),
        (openraft_json(20), vote(&json_vote(&u128::MAX.to_string()))),
        (openraft_postcard(20), vote(&[&[3][..], &[0xff; 18], &[3, 1]].concat())),
        (openraft_json(20), vote(&json_vote("[1,2]"))),
    ];
    for (case, (rows, records)) in logs.into_iter().enumerate() {
        for tables in TABLES {
            let path = write(dir.path(), tables, rows.clone(), records.clone());
            let (log, out) = (text(&path), path.with_extension("out"));
            let raw = ["--redb-logs-table", tables[0], "--redb-codec", "raw"];
            let (code, report) = run_json(&["verify", log]);
            assert!([0, 3].contains(&code), "{case}: {report}");
            let (code, report) = run_json(&["repair", log, "--out", text(&out)]);
            assert!([12, 15].contains(&code) && !out.exists(), "{case}: {report}");
            assert_no_damage(&succeed(&[&["verify", log], &raw[..]].concat()));
            let state = succeed(&[&["inspect", "--state", log], &raw[..]].concat());
            assert!(records.iter().all(|(key, _)| state.contains(key)), "{case}: {state}");
            let loss = ["--allow-loss", "term"];
            let fastlog = migrate(&path, out, "fastlog", &[&raw[..], &loss].concat());
            let back = migrate(&fastlog, path.with_extension("back"), "redb", &loss);
            succeed(&[&["diff", log, text(&back)], &raw[..]].concat());
            let archive = path.with_extension("tar.gz");
            let (code, report) = run_json(&["backup", log, text(&archive)]);
            assert!([0, 3].contains(&code) && archive.exists(), "{case}: {report}");
        }
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn entries_in_a_named_encoding_keep_their_terms_beside_unknown_records() {
    let dir = tempfile::tempdir().expect("directory");
    let records = vec![("vote", bincode(&[3, 1], &[1])), ("last_purged", bincode(&[3, 1, 5], &[]))];
    let named = ["--redb-codec", "openraft-json"];
    for tables in TABLES {
        let path = write(dir.path(), tables, openraft_json(20).split_off(5), records.clone());
        let said = printed_by(3, &[&["verify", text(&path)], &named[..]].concat());
        assert!(said.contains(IMPOSSIBLE_VALUE), "{said}");
        assert_no_damage(&said);
        let out = path.with_extension("out");
        printed_by(12, &[&["repair", text(&path), "--out", text(&out)], &named[..]].concat());
        printed_by(
            12,
            &[&["migrate", text(&path), text(&out), "--to", "fastlog"], &named[..]].concat(),
        );
        let without_vote = [&named[..], &["--allow-loss", "term"]].concat();
        let fastlog = migrate_with_warnings(&path, out, "fastlog", &without_vote);
        let back = migrate_with_warnings(&fastlog, path.with_extension("back"), "redb", &[]);
        let (code, report) = run_json(&[&["diff", text(&path), text(&back)], &named[..]].concat());
        assert!([0, 3].contains(&code), "{report}");
    }
}

#[test]
fn a_wrong_checksum_is_damage_beside_an_unknown_record() {
    let dir = tempfile::tempdir().expect("directory");
    let vote = vec![("vote", bincode(&[3, 1], &[1]))];
    let path = write(dir.path(), TABLES[0], openraft_json(200), vote);
    let mut bytes = std::fs::read(&path).expect("file");
    let entry = b"{\"set\":100}";
    let places: Vec<usize> =
        (0..bytes.len()).filter(|at| bytes[*at..].starts_with(entry)).collect();
    places.into_iter().for_each(|at| bytes[at + 2] ^= 1);
    std::fs::write(&path, bytes).expect("written");
    assert!(printed_by(1, &["verify", text(&path)]).contains("R119"));
}

#[test]
fn a_membership_with_other_node_ids_is_no_error() {
    let dir = tempfile::tempdir().expect("directory");
    let mut rows = standard_bincode();
    // One set with the voter 7, and one node 7 without data. The ids are u32.
    let members = [bincode(&[1, 1], &[7, 0, 0, 0]), bincode(&[1], &[7, 0, 0, 0])].concat();
    rows[0].1 = [bincode(&[3, 1], &[2, 0, 0, 0]), members].concat();
    // A vote for nobody has no node id, so it decodes.
    let path = write(dir.path(), TABLES[0], rows, vec![("vote", bincode(&[3], &[0, 0]))]);
    assert_no_damage(&succeed(&["verify", text(&path)]));
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_vote_under_an_unknown_key_is_read_or_named() {
    let dir = tempfile::tempdir().expect("directory");
    for tables in TABLES {
        for key in ["raft_vote", "my-choice"] {
            for (purged, other) in [(0, None), (0, Some("committed")), (5, Some("raft_cut"))] {
                let mut records = vec![(key, openraft_vote(3, 1))];
                records.extend(other.map(|other| (other, json_id(5))));
                let path = write(dir.path(), tables, openraft_json(20).split_off(purged), records);
                let named = ["verify", text(&path), "--redb-codec", "openraft-json"];
                let said = printed_by(3, &named);
                assert!(said.contains(NO_TERM) && said.contains(key), "{said}");
                assert_no_damage(&said);
                assert_is_read_or_named(&path, key);
            }
        }
    }
}

#[test]
fn a_vote_in_a_table_of_its_own_is_read() {
    let dir = tempfile::tempdir().expect("directory");
    let path = dir.path().join("log.redb");
    let tables = [("raft_log", openraft_json(20)), ("raft_vote", vec![(0, openraft_vote(3, 1))])];
    write_redb(&path, &tables, &[("raft_meta", vec![("committed", json_id(5))])]);
    assert_eq!(current_term(&path), 3);
}

fn current_term(path: &Path) -> serde_json::Value {
    run_json(&["inspect", text(path)]).1["result"]["groups"][0]["hard_state"]["term"].take()
}

fn assert_is_read_or_named(path: &Path, key: &str) {
    match run_json(&["verify", text(path)]) {
        (0, _) => assert_eq!(current_term(path), 3, "{key}"),
        (code, report) => assert!(code == 3 && report.to_string().contains(key), "{report}"),
    }
}

#[test]
fn a_log_without_any_key_for_a_vote_has_lost_it() {
    let dir = tempfile::tempdir().expect("directory");
    let records = vec![("committed", json_id(5)), ("last_applied", json_id(5))];
    for tables in TABLES {
        let path = write(dir.path(), tables, openraft_json(20), records.clone());
        let (code, report) = run_json(&["verify", text(&path)]);
        assert_eq!((code, problem_codes(&report)), (1, vec![NO_TERM]), "{:?}", findings(&report));
    }
}
