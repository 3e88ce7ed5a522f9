//! Tests redb files in which damage hides which table is the log. raftlog must report any vote or
//! group that may be lost, and must correct a single flipped bit.

use std::path::{Path, PathBuf};

use serde_json::{Value, json};

use crate::support;
use crate::support::redb_builder::{
    Rows, TextRows, openraft_json, openraft_postcard, openraft_vote, write_redb,
};
use crate::support::{run_json, text};

/// The offset and used length of each page of this kind in the newest commit. `kind` is a record
/// kind as `inspect --records` prints it. For example, `leaf conf` is a leaf of the table that
/// holds the term and the vote.
fn pages(path: &Path, kind: &str) -> Vec<(usize, usize)> {
    let number = |value: &Value| usize::try_from(value.as_u64().expect("number")).expect("small");
    let records = support::inspect_records(path, &[0, 3]).into_iter();
    let live = records.filter(|one| one["record_kind"] == kind && one["status"] == "live");
    live.map(|one| (number(&one["place"]["offset_bytes"]), number(&one["place"]["len_bytes"])))
        .collect()
}

/// Copies a file and applies `change` to the copy.
fn changed(dir: &Path, from: &Path, change: impl FnOnce(&mut Vec<u8>)) -> PathBuf {
    let mut bytes = std::fs::read(from).expect("file");
    change(&mut bytes);
    let path = dir.join("changed.redb");
    std::fs::write(&path, bytes).expect("copy");
    path
}

/// Copies a file, and zeroes the first page of this kind in the copy.
fn without_page(dir: &Path, from: &Path, kind: &str) -> PathBuf {
    let (at, _) = pages(from, kind)[0];
    changed(dir, from, |bytes| bytes[at..at + 4096].fill(0))
}

/// Repairs a file. Returns the exit code, the JSON and the path of the new file.
fn repaired(path: &Path, flags: &[&str]) -> (i32, Value, PathBuf) {
    let out = path.with_extension("repaired");
    // Remove any output from an earlier call.
    let _ = std::fs::remove_file(&out);
    let command = [&["repair", text(path), "--out", text(&out)][..], flags].concat();
    let (code, value) = run_json(&command);
    (code, value, out)
}

#[test]
fn a_vote_in_a_damaged_page_is_reported_as_lost() {
    let dir = tempfile::tempdir().expect("directory");
    let path = dir.path().join("mine.redb");
    write_redb(
        &path,
        &[("mine", openraft_json(40))],
        &[("other", vec![("vote", openraft_vote(5, 2))])],
    );
    let broken = without_page(dir.path(), &path, "leaf conf");
    for command in ["inspect", "verify"] {
        let (code, shown) = run_json(&[command, text(&broken)]);
        assert_eq!(code, 1, "{command}: {shown}");
    }
    let (code, shown, _) = repaired(&broken, &[]);
    let result = &shown["result"];
    assert_eq!((code, &result["entries"]), (4, &json!(40)), "{shown}");
    assert_eq!(result["state"], "lost");
}

#[test]
fn a_log_in_known_tables_is_found_even_if_the_vote_is_damaged() {
    let dir = tempfile::tempdir().expect("directory");
    let path = support::redb("redb-real", "real-zlayer-full");
    let broken = without_page(dir.path(), &path, "leaf conf");
    let (code, shown, out) = repaired(&broken, &[]);
    assert_eq!((code, &shown["result"]["entries"]), (4, &json!(201)), "{shown}");
    assert_eq!(shown["result"]["state"], "lost");
    // A snapshot contains no vote, so the report must not say that a snapshot covers the loss.
    std::fs::remove_file(&out).expect("remove");
    let command = ["repair", text(&broken), "--out", text(&out)];
    let (_, report, _) = support::result_of(&support::raftlog(command));
    assert!(report.contains("term and vote are lost"), "{report}");
    assert_eq!(shown["result"]["covered_by_snapshot"], false, "{shown}");
}

#[test]
fn if_damage_hides_the_log_the_error_names_the_flags_to_use() {
    let dir = tempfile::tempdir().expect("directory");
    let path = dir.path().join("mine.redb");
    write_redb(
        &path,
        &[("mine", openraft_postcard(40))],
        &[("other", vec![("vote", vec![3, 1, 1])])],
    );
    let broken = without_page(dir.path(), &path, "leaf conf");
    for command in ["inspect", "verify"] {
        let (code, shown) = run_json(&[command, text(&broken)]);
        let error = match command {
            "verify" => &shown["result"]["stores"][0]["error"],
            _ => &shown["error"],
        };
        assert_eq!((code, &error["kind"]), (1, &json!("damaged")), "{command}: {shown}");
        assert!(error["hint"].to_string().contains("--redb-logs-table mine"), "{error}");
    }
    let flags = ["--redb-logs-table", "mine", "--redb-codec", "openraft-postcard"];
    let (code, shown, _) = repaired(&broken, &flags);
    assert_eq!((code, &shown["result"]["entries"]), (4, &json!(40)), "{shown}");
    assert_eq!(shown["result"]["state"], "lost");
}

#[test]
fn unreadable_rows_next_to_a_vote_are_not_mistaken_for_an_empty_log() {
    let dir = tempfile::tempdir().expect("directory");
    let rows: Rows = (1..30).map(|index| (index, vec![0xc1, 7, 7, 7])).collect();
    for (number, meta) in ["raft_meta", "meta", "raft_state"].into_iter().enumerate() {
        for (values, kind) in [(openraft_vote(5, 2), "JSON"), (vec![5, 2, 1], "postcard")] {
            let path = dir.path().join(format!("{number}-{kind}.redb"));
            write_redb(&path, &[("wal_of_mine", rows.clone())], &[(meta, vec![("vote", values)])]);
            let (code, shown) = run_json(&["verify", text(&path)]);
            assert_eq!(code, 3, "{meta}, {kind}: {shown}");
            assert_eq!(groups(&path, &[])[0].1, 29, "{meta}, {kind}");
        }
    }
}

/// Each group's name, entry count and term.
fn groups(path: &Path, flags: &[&str]) -> Vec<(Value, Value, Value)> {
    let (_, shown) = run_json(&[&["inspect", text(path)], flags].concat());
    let groups = shown["result"]["groups"].as_array().unwrap_or_else(|| panic!("{shown}"));
    let summary = |group: &Value| {
        (group["group"].clone(), group["entries"].clone(), group["hard_state"]["term"].clone())
    };
    groups.iter().map(summary).collect()
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_group_without_readable_entries_is_still_shown_as_a_group() {
    let dir = tempfile::tempdir().expect("directory");
    let unreadable: Rows = (1..9).map(|index| (index, vec![0xc1, 7, 7])).collect();
    for (first, second) in [("0", "1"), ("eu", "us")] {
        let name = |kind: &str, group: &str| format!("{kind}.{group}");
        let logs = [name("log", first), name("log", second)];
        let metas = [name("meta", first), name("meta", second)];
        let votes: [TextRows; 2] =
            [vec![("vote", openraft_vote(5, 2))], vec![("vote", openraft_vote(6, 2))]];
        let records: Vec<(&str, TextRows)> = metas.iter().map(String::as_str).zip(votes).collect();
        // One of the two logs has entries. The other one is empty or has rows that cannot be
        // decoded.
        for (case, other_rows) in [("empty", Rows::new()), ("unreadable", unreadable.clone())] {
            for filled in 0..2 {
                let path = dir.path().join(format!("{first}-{case}-{filled}.redb"));
                let mut rows = vec![other_rows.clone(), other_rows.clone()];
                rows[filled] = openraft_json(9);
                let tables: Vec<(&str, Rows)> = logs.iter().map(String::as_str).zip(rows).collect();
                write_redb(&path, &tables, &records);
                let found = groups(&path, &[]);
                let terms: Vec<_> = found.iter().map(|(group, _, term)| (group, term)).collect();
                let expected = [(&json!(first), &json!(5)), (&json!(second), &json!(6))];
                assert_eq!(terms, expected, "{case} {filled}");
                assert_eq!(found[filled].1, 9);
                let (code, shown) = run_json(&["verify", text(&path)]);
                assert_eq!(code, i32::from(case == "unreadable"), "{shown}");
                // With `--redb-group-pattern` the result is the same, whichever group comes first.
                let flags = ["--redb-group-pattern", "log.{}"];
                assert_eq!(groups(&path, &flags)[filled].1, 9, "{case} {filled}");
            }
        }
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn one_wrong_bit_in_any_page_is_corrected() {
    let dir = tempfile::tempdir().expect("directory");
    for (archive, name) in [
        ("redb-real", "real-tatara-full"),
        ("redb-real", "real-zlayer-full"),
        ("redb-real", "real-sorock-unclean"),
        ("redb-schema", "json-object"),
        ("redb-schema", "protobuf-etcd"),
        ("redb-schema", "schema-tuple"),
    ] {
        let path = support::redb(archive, name);
        for kind in ["leaf table tree", "branch logs", "leaf logs", "leaf conf"] {
            let Some((at, len)) = pages(&path, kind).first().copied() else { continue };
            for (byte, bit) in [(2, 3), (len / 2, 6), (len - 1, 0)] {
                let broken = changed(dir.path(), &path, |bytes| bytes[at + byte] ^= 1 << bit);
                let (code, shown, out) = repaired(&broken, &[]);
                assert_eq!(code, 3, "{name}, {kind}, {byte}: {shown}");
                assert_eq!(shown["result"]["state"], "newest", "{name}, {kind}, {byte}");
                assert_eq!(shown["result"]["mended"].as_array().map(Vec::len), Some(1));
                let (code, shown) = run_json(&["diff", text(&path), text(&out)]);
                assert_eq!(code, 0, "{name}, {kind}, {byte}: {shown}");
            }
        }
    }
}

#[test]
fn without_the_table_list_repair_does_not_report_the_state_as_newest() {
    let dir = tempfile::tempdir().expect("directory");
    // `entries_min` is how many entries `repair` must save. `was_closed` is whether the program
    // closed the file cleanly.
    for (archive, name, entries_min, was_closed) in [
        ("redb-real", "real-tatara-full", 201, true),
        ("redb-real", "real-mocra-purged", 150, true),
        ("redb-real", "real-sorock-unclean", 400, false),
    ] {
        let path = support::redb(archive, name);
        let broken = without_page(dir.path(), &path, "leaf table tree");
        let (code, shown, _) = repaired(&broken, &[]);
        assert_eq!(code, 4, "{name}: {shown}");
        let state = &shown["result"]["state"];
        // If the file was closed, the newest vote is found, but it is unproven: its page checksum
        // was lost with the table list.
        assert!(state != "newest" && (!was_closed || state == "unproven"), "{name}: {state}");
        assert!(shown["result"]["entries"].as_u64() >= Some(entries_min), "{name}: {shown}");
    }
}

#[test]
fn in_a_file_that_was_not_closed_a_damaged_commit_may_be_the_newest() {
    let dir = tempfile::tempdir().expect("directory");
    let path = support::redb("redb-unclean", "unclean");
    // The header has a slot for each of the two latest commits, at these offsets.
    for slot in [64, 192] {
        let broken = changed(dir.path(), &path, |bytes| bytes[slot + 8..slot + 30].fill(0xa5));
        let (code, shown, _) = repaired(&broken, &[]);
        assert_eq!(code, 4, "{slot}: {shown}");
        assert_eq!(shown["result"]["state"], "commit-before", "{slot}");
    }
}

/// The entries up to index `last` of a bundled hashicorp/raft log.
fn hashicorp_rows(dir: &Path, last: u64) -> Rows {
    let copy = dir.join("synth.redb");
    std::fs::copy(support::redb("redb-basic", "synth"), &copy).expect("copy");
    let database = redb::Database::open(&copy).expect("opens");
    let transaction = redb::ReadableDatabase::begin_read(&database).expect("begin");
    let logs = redb::TableDefinition::<u64, &[u8]>::new("logs");
    let logs = transaction.open_table(logs).expect("table");
    let all = redb::ReadableTable::range(&logs, ..=last).expect("rows");
    all.map(|row| row.map(|(key, value)| (key.value(), value.value().to_vec())).expect("row"))
        .collect()
}

/// The tables of a file, and what raftlog must show.
struct Case<'c> {
    /// The log tables, and the entry count of each.
    logs: &'c [(&'c str, usize)],
    /// The state tables, and the current term in each.
    terms: &'c [(&'c str, u64)],
    flags: &'c [&'c str],
    /// The name, entry count and term of each expected group, including groups without a log.
    groups: &'c [(Option<&'c str>, u64, u64)],
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn each_group_gets_the_term_from_its_own_state_table_even_if_logs_are_empty() {
    let dir = tempfile::tempdir().expect("directory");
    let rows = hashicorp_rows(dir.path(), 9);
    let terms: &[(&str, u64)] = &[("cf-1", 17), ("cf-201", 119), ("cf-30000000", 153)];
    let all_groups = &[(Some("1"), 0, 17), (Some("201"), 9, 119), (Some("30000000"), 0, 153)];
    let numbered =
        Case { logs: &[("lg-1", 0), ("lg-201", 9)], terms, flags: &[], groups: all_groups };
    let terms: &[(&str, u64)] = &[("cxnf", 17), ("cxnf/7", 119), ("cxnf/orphan", 103)];
    let all_groups = &[(None, 0, 17), (Some("7"), 9, 119), (Some("orphan"), 0, 103)];
    let unnamed =
        Case { logs: &[("rlgs", 0), ("rlgs/7", 9)], terms, flags: &[], groups: all_groups };
    let one = &[(None, 9, 119)];
    let cases = [
        Case { logs: &[("lg-201", 9)], ..numbered },
        Case { flags: &["--redb-logs-table", "lg-201"], groups: one, ..numbered },
        numbered,
        Case { logs: &[("rlgs/7", 9)], ..unnamed },
        Case { flags: &["--redb-logs-table", "rlgs/7"], groups: one, ..unnamed },
        unnamed,
    ];
    for (number, Case { logs, terms, flags, groups: expected }) in cases.into_iter().enumerate() {
        let path = dir.path().join(format!("{number}.redb"));
        let logs: Vec<(&str, Rows)> =
            logs.iter().map(|(name, len)| (*name, rows[..*len].to_vec())).collect();
        let record = |term: &u64| vec![("CurrentTerm", term.to_be_bytes().to_vec())];
        let terms: Vec<(&str, TextRows)> =
            terms.iter().map(|(name, term)| (*name, record(term))).collect();
        write_redb(&path, &logs, &terms);
        let expected: Vec<_> = expected
            .iter()
            .map(|(group, entries, term)| (json!(group), json!(entries), json!(term)))
            .collect();
        assert_eq!(groups(&path, flags), expected, "{number}");
        let (code, shown) = run_json(&[&["verify", text(&path)], flags].concat());
        assert_eq!(code, 0, "{number}: {shown}");
        if flags.is_empty() {
            let (code, shown, out) = repaired(&path, &[]);
            assert_eq!(code, 0, "{number}: {shown}");
            assert_eq!(groups(&out, &[]), expected, "{number}");
            let fastlog = path.with_extension("fastlog");
            let (code, shown) =
                run_json(&["migrate", text(&path), text(&fastlog), "--to", "fastlog"]);
            assert_eq!(code, 0, "{number}: {shown}");
            assert_eq!(groups(&fastlog, &[]), expected, "{number}");
        }
    }
}
