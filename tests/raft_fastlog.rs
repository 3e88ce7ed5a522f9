//! Runs the `raftlog` program on tidwall/raft-fastlog files. Every bundled file is compared with a
//! dump made by raft-fastlog, and converted to and from other formats.
//!
//! Ghosts are deleted entries that raft-fastlog brings back when it loads a file. So a file has two
//! readings: `meant` is the log without ghosts, and `loader` is the log that raft-fastlog loads.

#![allow(clippy::print_stdout)]

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use serde_json::Value;

use crate::support::codes::{
    DAMAGE, FALLING_TERM, GHOST, LEFTOVER, NO_TERM, TORN_TAIL, UNCHECKABLE,
};
use crate::support::raft_fastlog::{ALL, dumped, inspected, named, unpacked};
use crate::support::{
    archives, bolt, expect_exit, inspect_records, is_tested, json, migrate_with_warnings,
    quick_or_ci, raftlog_path, result_of, run_json, succeed, text,
};

/// Index and message of all findings with this code.
fn findings(report: &Value, code: &str) -> Vec<(Option<u64>, String)> {
    let findings = report["findings"].as_array().expect("findings").iter();
    let matching = findings.filter(|finding| finding["code"] == code);
    let message = |finding: &Value| finding["message"].as_str().expect("message").to_owned();
    matching.map(|finding| (finding["index"].as_u64(), message(finding))).collect()
}

#[test]
fn every_bundled_file_matches_the_dump_of_its_library() {
    let dir = tempfile::tempdir().expect("directory");
    for bundled in ALL.iter().filter(|one| is_tested(one.fixture)) {
        let Some(dump) = bundled.dump else { continue };
        let path = unpacked(bundled, dir.path());
        let before = std::fs::read(&path).expect("file");
        let seen = inspected(&path, &["--reading", "loader"]);
        assert!(!seen.entries.is_empty() && !seen.stable.is_empty(), "{}", bundled.file);
        assert_eq!(seen, dumped(dump), "{}", bundled.file);
        assert_eq!(inspected(&path, &[]), dumped(dump).without(bundled.ghosts), "{}", bundled.file);
        assert_eq!(std::fs::read(&path).expect("file"), before, "{} was changed", bundled.file);
    }
    let ghosts = unpacked(named("ghosts.db"), dir.path());
    assert_eq!(inspected(&ghosts, &[]), dumped("ghosts.meant.dump.jsonl.gz"));
}

#[test]
fn the_smallest_files_are_read_in_both_readings() {
    let dir = tempfile::tempdir().expect("directory");
    let indexes = |name: &str, reading: &str| -> Vec<u64> {
        let content = inspected(&unpacked(named(name), dir.path()), &["--reading", reading]);
        content.entries.iter().map(|entry| entry["index"].as_u64().expect("index")).collect()
    };
    assert_eq!(indexes("a.db", "meant"), [2]);
    assert_eq!(indexes("a.db", "loader"), [1, 2]);
    assert_eq!(indexes("b.db", "meant"), [1, 2, 3, 4, 5, 6, 7]);
    assert_eq!(indexes("b.db", "loader"), [1, 2, 3, 4, 5, 6, 7, 10]);
    let state = inspected(&unpacked(named("a.db"), dir.path()), &[]);
    assert_eq!(state.stable["CurrentTerm"], "0807060504030201", "the bytes in the file");
    let report = json(0, &["inspect", "--json", text(&dir.path().join("a.db"))]);
    let stable = &report["result"]["groups"][0]["stable"]["CurrentTerm"];
    assert_eq!(stable["u64"], 0x0102_0304_0506_0708u64, "the number that these bytes mean");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn verify_reports_every_ghost_with_its_consequence() {
    let dir = tempfile::tempdir().expect("directory");
    for bundled in ALL.iter().filter(|one| is_tested(one.fixture)) {
        let path = unpacked(bundled, dir.path());
        // A ghost before the first entry is harmless, so it is only a warning. Each compaction
        // leaves one there.
        let first = inspected(&path, &[]).entries.first().and_then(|one| one["index"].as_u64());
        let is_harmless = |ghost: &u64| first.is_some_and(|first| *ghost < first);
        let code = match bundled.ghosts {
            ghosts if ghosts.iter().all(is_harmless) => 0,
            _ => 1,
        };
        let report = json(code, &["verify", "--json", text(&path)]);
        let ghosts = findings(&report, GHOST);
        let indexes: Vec<u64> = ghosts.iter().filter_map(|(index, _)| *index).collect();
        assert_eq!(indexes, bundled.ghosts, "{}", bundled.file);
        assert_eq!(report["result"]["stores"][0]["sound"], code == 0);
        for finding in report["findings"].as_array().expect("findings") {
            let index = finding["index"].as_u64();
            if finding["code"] == GHOST {
                let severity =
                    if is_harmless(&index.expect("an index")) { "info" } else { "error" };
                assert_eq!(finding["severity"], severity, "{}: {index:?}", bundled.file);
            }
        }
        // The format has neither checksums nor a lock.
        assert_eq!(findings(&report, UNCHECKABLE).len(), 2, "{}", bundled.file);
        let report = json(code, &["inspect", "--json", text(&path)]);
        assert_eq!(findings(&report, GHOST).len(), bundled.ghosts.len(), "{}", bundled.file);
    }
    let message = |code: i32, name: &str| {
        let report = json(code, &["verify", "--json", text(&unpacked(named(name), dir.path()))]);
        findings(&report, GHOST).pop().expect("a ghost").1
    };
    for part in ["10 as the last index", "8 to 9 missing", "log not found", "ends at 7"] {
        assert!(message(1, "b.db").contains(part), "{}", message(1, "b.db"));
    }
    assert!(message(0, "a.db").contains("harmless"), "{}", message(0, "a.db"));
    let (_, err) = expect_exit(1, &["verify", text(&dir.path().join("b.db"))]);
    assert!(err.contains("--to raft-fastlog"), "{err}");
}

#[test]
fn a_ghost_directly_after_the_end_is_reported_as_the_servers_last_entry() {
    let dir = tempfile::tempdir().expect("directory");
    let path = dir.path().join("log");
    let mut bytes = entries(&[(1, 1), (2, 1), (3, 1)]);
    bytes.extend(delete(2, 3));
    bytes.extend(entries(&[(2, 2)]));
    std::fs::write(&path, &bytes).expect("write");
    let report = json(1, &["verify", "--json", text(&path)]);
    let (index, message) = &findings(&report, GHOST)[0];
    assert_eq!(*index, Some(3));
    assert!(message.contains("treats it (term 1) as its last entry"), "{message}");
    // A new entry 3 replaces the ghost.
    bytes.extend(entries(&[(3, 2)]));
    std::fs::write(&path, &bytes).expect("write");
    let report = json(0, &["verify", "--json", text(&path)]);
    assert_eq!(findings(&report, GHOST), []);
}

#[test]
fn if_there_are_too_many_ghosts_to_list_only_a_harmful_one_causes_an_error() {
    let dir = tempfile::tempdir().expect("directory");
    let path = dir.path().join("log");
    let mut bytes = entries(&(1..=1_010).map(|index| (index, 1)).collect::<Vec<_>>());
    bytes.extend((1..=1_005).flat_map(|index| delete(index, index)));
    std::fs::write(&path, &bytes).expect("write");
    json(0, &["verify", "--json", text(&path)]);
    bytes.extend(delete(1_010, 1_010));
    std::fs::write(&path, &bytes).expect("write");
    json(1, &["verify", "--json", text(&path)]);
}

/// A record with entries of these indexes and terms. Each entry has one byte of data.
fn entries(ids: &[(u64, u64)]) -> Vec<u8> {
    let mut bytes = vec![b'['];
    bytes.extend((ids.len() as u64).to_le_bytes());
    for (index, term) in ids {
        bytes.extend(index.to_le_bytes());
        bytes.extend(term.to_le_bytes());
        bytes.push(0);
        bytes.extend(1u64.to_le_bytes());
        bytes.push(b'd');
    }
    bytes
}

/// A record that deletes the entries from `min` to `max`.
fn delete(min: u64, max: u64) -> Vec<u8> {
    [&b"]"[..], &min.to_le_bytes(), &max.to_le_bytes()].concat()
}

/// Converts a log to a file next to it.
fn migrated(path: &Path, format: &str, name: &str, options: &[&str]) -> PathBuf {
    migrate_with_warnings(path, path.with_file_name(name), format, options)
}

#[test]
fn after_a_migration_to_the_same_format_both_readings_agree() {
    let dir = tempfile::tempdir().expect("directory");
    let files = ALL.iter().filter(|one| is_tested(one.fixture));
    for bundled in files.step_by(quick_or_ci(3, 1)) {
        let path = unpacked(bundled, dir.path());
        let target = migrated(&path, "raft-fastlog", "normal", &[]);
        succeed(&["verify", "--strict", text(&target)]);
        succeed(&["diff", text(&path), text(&target)]);
        let meant = inspected(&target, &[]);
        assert_eq!(meant, inspected(&path, &[]), "{}", bundled.file);
        assert_eq!(meant, inspected(&target, &["--reading", "loader"]), "{}", bundled.file);
        let records = succeed(&["inspect", "--records", "--json", text(&target)]);
        assert!(!records.contains("delete"), "{}: {records}", bundled.file);
        let size = |path: &Path| std::fs::metadata(path).expect("file").len();
        assert!(size(&target) <= size(&path), "{}", bundled.file);
        // A second migration changes nothing.
        let again = migrated(&target, "raft-fastlog", "again", &[]);
        let [once, twice] = [&target, &again].map(|path| std::fs::read(path).expect("file"));
        assert!(once == twice, "{}", bundled.file);
        std::fs::remove_file(target).and_then(|()| std::fs::remove_file(again)).expect("remove");
    }
}

#[test]
fn every_bundled_file_survives_a_conversion_to_every_format_and_back() {
    let dir = tempfile::tempdir().expect("directory");
    let files = ALL.iter().enumerate().filter(|(_, one)| is_tested(one.fixture));
    for (number, bundled) in files.step_by(quick_or_ci(3, 1)) {
        let path = unpacked(bundled, dir.path());
        let straight = migrated(&path, "raft-fastlog", &format!("{number}.straight"), &[]);
        for hop in ["boltdb", "redb", "fastlog"] {
            let between = migrated(&path, hop, &format!("{number}.{hop}"), &[]);
            succeed(&["diff", text(&path), text(&between)]);
            let back = migrated(&between, "raft-fastlog", &format!("{number}.{hop}.back"), &[]);
            let [one, two] = [&straight, &back].map(|path| std::fs::read(path).expect("file"));
            assert!(one == two, "{} over {hop}", bundled.file);
        }
    }
}

#[test]
fn integers_are_converted_to_the_byte_order_of_the_target() {
    let dir = tempfile::tempdir().expect("directory");
    let fast = unpacked(named("voter.db"), dir.path());
    let bolt = migrated(&fast, "boltdb", "bolt", &[]);
    assert_eq!(inspected(&fast, &[]).stable["CurrentTerm"], "0300000000000000");
    assert_eq!(inspected(&bolt, &[]).stable["CurrentTerm"], "0000000000000003");
    let back = migrated(&bolt, "raft-fastlog", "back", &[]);
    assert_eq!(inspected(&back, &[]).stable, inspected(&fast, &[]).stable);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn losses_are_listed_and_must_be_accepted() {
    let dir = tempfile::tempdir().expect("directory");
    let wide = bolt::DUMPED.iter().find(|one| one.fixture == "wide-boltdb1").expect("bundled");
    let source = bolt::file(wide, dir.path());
    let target = dir.path().join("fast");
    let arguments = ["migrate", text(&source), text(&target), "--to", "raft-fastlog"];
    let plan = json(12, &[&arguments[..], &["--dry-run", "--json"]].concat());
    let losses = plan["result"]["plan"]["losses"].as_array().expect("losses");
    let names: Vec<&str> = losses.iter().map(|loss| loss["name"].as_str().expect("name")).collect();
    assert_eq!(names, ["appended-at", "extensions"]);
    assert_eq!(losses[1]["count"], 37, "entries with extensions");
    for more in [&[][..], &["--allow-loss", "appended-at"]] {
        let (_, err) = expect_exit(12, &[&arguments[..], more].concat());
        assert!(err.contains("extensions"), "{err}");
        assert!(!target.exists(), "written although refused");
    }
    succeed(&[&arguments[..], &["--allow-loss", "appended-at,extensions"]].concat());
    succeed(&["verify", "--strict", text(&target)]);
    succeed(&["diff", text(&source), text(&target)]);
    // This file has the same log, but raft-fastlog wrote it.
    let by_library = unpacked(named("wide-raft-fastlog-shrunk/raft.fast"), dir.path());
    assert_eq!(inspected(&target, &[]), inspected(&by_library, &[]));
}

#[test]
fn a_log_can_be_migrated_with_its_ghosts_if_it_is_valid_with_them() {
    let dir = tempfile::tempdir().expect("directory");
    let bundled = named("ghosts.db");
    let path = unpacked(bundled, dir.path());
    let meant = migrated(&path, "boltdb", "meant", &[]);
    let loader = migrated(&path, "boltdb", "loader", &["--reading", "loader"]);
    let count = |path: &Path| inspected(path, &[]).entries.len();
    assert_eq!(count(&loader), count(&meant) + bundled.ghosts.len());
    expect_exit(1, &["diff", text(&path), text(&loader)]);
    succeed(&["diff", text(&path), text(&loader), "--reading", "loader"]);
    // With its ghosts, this log has a decreasing term, which stops any migration.
    let wide = unpacked(named("wide-raft-fastlog/raft.fast"), dir.path());
    let target = dir.path().join("wide");
    let arguments =
        ["migrate", text(&wide), text(&target), "--to", "boltdb", "--reading", "loader", "-v"];
    let (out, _) = expect_exit(1, &arguments);
    assert!(out.contains(FALLING_TERM), "{out}");
}

#[test]
fn an_empty_log_is_written_so_that_it_is_recognised() {
    let dir = tempfile::tempdir().expect("directory");
    archives::unpack("small", dir.path());
    let target = dir.path().join("empty");
    succeed(&[
        "migrate",
        text(&dir.path().join("fresh.db")),
        text(&target),
        "--to",
        "raft-fastlog",
    ]);
    let report = json(0, &["inspect", "--json", text(&target)]);
    assert_eq!(report["source"]["format"], "raft-fastlog");
    assert_eq!(report["result"]["groups"][0]["entries"], 0);
    succeed(&["verify", "--strict", text(&target)]);
    // raft-fastlog itself writes an empty file for an empty log. raftlog cannot detect that file's
    // format.
    std::fs::write(dir.path().join("none"), b"").expect("write");
    expect_exit(10, &["inspect", text(&dir.path().join("none"))]);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_torn_tail_is_left_out_and_reported_with_its_consequence() {
    let dir = tempfile::tempdir().expect("directory");
    let whole = std::fs::read(unpacked(named("ghosts.db"), dir.path())).expect("file");
    let path = dir.path().join("torn");
    // Truncate inside the last record, inside the one before it, and inside two records with
    // several entries.
    for cut in [24_830, 24_790, 24_100, 23_000] {
        std::fs::write(&path, &whole[..cut]).expect("write");
        let report = json(1, &["verify", "--json", text(&path)]);
        let torn = findings(&report, TORN_TAIL);
        assert_eq!(torn.len(), 1, "cut at {cut}: {report}");
        assert!(torn[0].1.contains("server rejects"), "{}", torn[0].1);
        let store = &report["result"]["stores"][0];
        assert!(store["torn_bytes"].as_u64().expect("bytes") > 0);
        let records = expect_exit(1, &["inspect", "--records", text(&path)]).0;
        assert!(records.contains("torn tail"), "{records}");
        // The converted file can be opened.
        let target = migrated(&path, "raft-fastlog", "whole", &["--accept", NO_TERM]);
        succeed(&["verify", "--alone", text(&target)]);
        std::fs::remove_file(target).expect("remove");
    }
    let verdict = expect_exit(1, &["verify", text(&path)]).0;
    assert!(verdict.starts_with("DAMAGED"), "{verdict}");
    let zeros = [&whole[..], &[0; 5000]].concat();
    std::fs::write(&path, zeros).expect("write");
    let report = json(1, &["verify", "--json", text(&path)]);
    assert!(findings(&report, TORN_TAIL)[0].1.contains("5000 zero bytes"), "{report}");
    assert_eq!(report["result"]["stores"][0]["torn_bytes"], 5000);
    let report = json(1, &["inspect", "--json", text(&path)]);
    assert_eq!(report["result"]["groups"][0]["entries"], 230, "all entries are before the zeros");
}

#[test]
fn zeros_inside_an_entries_record_are_a_torn_tail() {
    let dir = tempfile::tempdir().expect("directory");
    let path = dir.path().join("log");
    let mut bytes = entries(&[(1, 1), (2, 1)]);
    let mut torn = entries(&[(3, 1), (4, 1), (5, 1)]);
    let whole = torn.len();
    // A record header is 9 bytes, and each of these entries is 26.
    torn.truncate(9 + 26);
    torn.resize(whole + 4096, 0);
    bytes.extend(torn);
    std::fs::write(&path, &bytes).expect("write");
    let report = json(1, &["inspect", "--json", text(&path)]);
    assert_eq!(report["result"]["groups"][0]["last_index"], 2);
    let torn = findings(&report, TORN_TAIL);
    // The first of the three entries looks complete, but the zeros may have replaced its end.
    assert!(torn[0].1.contains("0 of the 3 entries in the last record"), "{torn:?}");
}

#[test]
fn damage_before_other_records_is_not_a_torn_tail_and_stops_a_migration() {
    let dir = tempfile::tempdir().expect("directory");
    let whole = std::fs::read(unpacked(named("plain.db"), dir.path())).expect("file");
    let path = dir.path().join("log");
    // Damage a record's entry count, the first entry's length, and a record marker. A record header
    // is 9 bytes, and an entry's length field is at offset 17 of the entry.
    for (at, byte) in [(770, 0xff), (9 + 17 + 2, 0x7f), (769, b'x')] {
        let mut bytes = whole.clone();
        bytes[at] = byte;
        std::fs::write(&path, &bytes).expect("write");
        let report = json(1, &["verify", "--json", text(&path)]);
        assert_eq!(findings(&report, DAMAGE).len(), 1, "byte {at}: {report}");
        assert_eq!(findings(&report, TORN_TAIL), [], "byte {at}");
        let target = dir.path().join("target");
        expect_exit(1, &["migrate", text(&path), text(&target), "--to", "raft-fastlog"]);
        assert!(!target.exists(), "byte {at}: a target was written");
    }
}

/// Writes a file with these bytes and repairs it. Returns the exit code, the result in JSON and the
/// path of the new file.
fn repaired(bytes: &[u8], dir: &Path) -> (i32, Value, PathBuf) {
    let (path, out) = (dir.join("damaged"), dir.join("repaired"));
    std::fs::write(&path, bytes).expect("write");
    // Remove any output from an earlier call.
    let _ = std::fs::remove_file(&out);
    let (code, report) = run_json(&["repair", text(&path), "--out", text(&out)]);
    assert!(std::fs::read(&path).expect("file") == bytes, "the source was changed");
    (code, report["result"].clone(), out)
}

#[test]
fn repair_saves_what_is_before_and_after_the_damage() {
    let dir = tempfile::tempdir().expect("directory");
    let path = unpacked(named("dkron-fastlog-single/raft/raft.db"), dir.path());
    let mut bytes = std::fs::read(&path).expect("file");
    // This sector overlaps entries 99 to 104.
    bytes[15_872..][..512].fill(0);
    let (code, result, out) = repaired(&bytes, dir.path());
    let holes = serde_json::json!([{"first": 99, "last": 104}]);
    assert_eq!((code, &result["holes"]), (4, &holes), "{result:#}");
    assert!(result["state"] == "newest" && result["open_end"] == false, "{result:#}");
    let lost: Vec<u64> = (99..=104).collect();
    assert_eq!(inspected(&out, &[]), inspected(&path, &[]).without(&lost));
}

#[test]
fn repair_lists_every_entry_that_is_lost_with_a_sector() {
    let dir = tempfile::tempdir().expect("directory");
    let path = unpacked(named("voter.db"), dir.path());
    let bytes = std::fs::read(&path).expect("file");
    let terms_by_index = |path: &Path| -> BTreeMap<u64, u64> {
        let number = |entry: &Value, name: &str| entry[name].as_u64().expect("a number");
        let entries = inspected(path, &[]).entries;
        entries.iter().map(|entry| (number(entry, "index"), number(entry, "term"))).collect()
    };
    let sound = terms_by_index(&path);
    // Without the first sector, the format is not recognised.
    for sector in (1..bytes.len() / 512).step_by(quick_or_ci(9, 1)) {
        let mut bytes = bytes.clone();
        bytes[sector * 512..][..512].fill(0);
        let (_, result, out) = repaired(&bytes, dir.path());
        let found = terms_by_index(&out);
        let is_original = |(index, term): (&u64, &u64)| sound.get(index) == Some(term);
        assert!(found.iter().all(is_original), "sector {sector}: {result:#}");
        let holes = result["holes"].as_array().expect("holes");
        let is_listed = |index: &u64| {
            let is_in = |hole: &Value| {
                hole["first"].as_u64() <= Some(*index) && Some(*index) <= hole["last"].as_u64()
            };
            let (first, last) = (found.keys().next(), found.keys().next_back());
            holes.iter().any(is_in)
                || result["open_begin"] == true && Some(index) < first
                || result["open_end"] == true && Some(index) > last
        };
        let mut lost = sound.keys().filter(|index| !found.contains_key(index));
        assert!(lost.all(is_listed), "sector {sector}: {result:#}");
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn repair_finds_the_next_entry_inside_a_damaged_record() {
    let dir = tempfile::tempdir().expect("directory");
    let path = unpacked(named("plain.db"), dir.path());
    let bytes = std::fs::read(&path).expect("file");
    // Each case has an offset, the byte to write there, and the entries that are lost. The cases
    // damage the length of entry 3, a record marker, and a record's entry count.
    let cases: [(usize, u8, &[u64]); 3] =
        [(205 + 17 + 2, 0x7f, &[2, 3]), (769, b'x', &[8]), (770, 0xff, &[])];
    for (at, byte, lost) in cases {
        let mut bytes = bytes.clone();
        bytes[at] = byte;
        let (code, result, out) = repaired(&bytes, dir.path());
        assert_eq!(code, if lost.is_empty() { 3 } else { 4 }, "byte {at}: {result:#}");
        assert_eq!(inspected(&out, &[]), inspected(&path, &[]).without(lost), "byte {at}");
    }
}

#[test]
fn repair_keeps_the_complete_entries_of_a_torn_last_record() {
    let dir = tempfile::tempdir().expect("directory");
    // All entries, 61 to 290, are in the last record.
    let path = migrated(&unpacked(named("ghosts.db"), dir.path()), "raft-fastlog", "sound", &[]);
    let bytes = std::fs::read(&path).expect("file");
    let (code, result, out) = repaired(&bytes[..bytes.len() - 5], dir.path());
    assert_eq!((code, &result["open_end"]), (4, &Value::Bool(true)), "{result:#}");
    assert!(result["mended"].as_array().is_none_or(Vec::is_empty), "{result:#}");
    assert_eq!(inspected(&out, &[]), inspected(&path, &[]).without(&[290]));
    let (_, err) = expect_exit(1, &["verify", text(&dir.path().join("damaged"))]);
    assert!(err.contains("raftlog repair "), "{err}");
    // The last entry before the zeros may be incomplete. Each of these entries is 26 bytes.
    let mut zeros = entries(&[(1, 1), (2, 1), (3, 1), (4, 1)]);
    zeros[9 + 3 * 26..].fill(0);
    // A damaged marker in the second record also loses the entry before it.
    let mut damaged = entries(&[(1, 1), (2, 1)]);
    let marker = damaged.len();
    damaged.extend([entries(&[(3, 1), (4, 1)]), entries(&[(5, 1), (6, 1), (7, 1)])].concat());
    damaged[marker] = b'x';
    damaged.truncate(damaged.len() - 5);
    for (bytes, saved) in [(zeros, [2, 2]), (damaged, [5, 6])] {
        let (_, result, _) = repaired(&bytes, dir.path());
        let numbers = ["entries", "last_index"].map(|name| result[name].as_u64());
        assert_eq!(numbers, saved.map(Some), "{result:#}");
    }
}

/// Two records are lost: the one that deleted entries 3 to 7 of term 1, and the one with the new
/// entry 3. The old entry 3 is still there.
#[test]
fn repair_leaves_out_replaced_entries_and_counts_those_that_may_have_been_replaced() {
    let dir = tempfile::tempdir().expect("directory");
    let mut bytes = entries(&(1..=7).map(|index| (index, 1)).collect::<Vec<_>>());
    let lost = [delete(3, 7), entries(&[(3, 2)])].concat();
    bytes.extend(vec![0xff; lost.len()]);
    bytes.extend(entries(&[(4, 2)]));
    let (code, result, _) = repaired(&bytes, dir.path());
    let numbers = ["entries", "last_index", "unchecked"].map(|name| result[name].as_u64());
    assert_eq!((code, numbers), (4, [Some(4), Some(4), Some(3)]), "{result:#}");
}

#[test]
fn a_file_that_a_process_has_open_for_writing_is_refused() {
    let dir = tempfile::tempdir().expect("directory");
    let path = unpacked(named("plain.db"), dir.path());
    let reader = std::fs::File::open(&path).expect("open");
    succeed(&["inspect", text(&path)]);
    let server = std::fs::OpenOptions::new().read(true).write(true).open(&path).expect("open");
    for command in ["inspect", "verify"] {
        let (_, err) = expect_exit(11, &[command, text(&path)]);
        assert!(err.contains(&std::process::id().to_string()), "{err}");
    }
    let target = dir.path().join("target");
    expect_exit(11, &["migrate", text(&path), text(&target), "--to", "boltdb"]);
    assert!(!target.exists());
    drop(server);
    // A program that another test is just starting has a copy of the descriptor for a moment.
    succeed(&["inspect", text(&path), "--lock-timeout", "30s"]);
    let report = json(0, &["verify", "--json", text(&path)]);
    assert!(
        findings(&report, UNCHECKABLE).iter().any(|(_, message)| message.contains("no lock")),
        "{report}"
    );
    drop(reader);
}

/// The jobs that Dkron starts may have its files open, too. Process ids wrap around, so a job may
/// have a lower pid than its server.
#[test]
fn the_in_use_error_names_the_server_rather_than_its_child() {
    let dir = tempfile::tempdir().expect("directory");
    let path = unpacked(named("plain.db"), dir.path());
    // The server gets pid 501, and its job 101.
    let script = r#"
        last=/proc/sys/kernel/ns_last_pid
        echo 500 > $last || exit 99
        sh -c 'exec 3>> "$1"; sleep 0.05; echo 100 > $2; sleep 60 & echo; wait' sh "$1" $last |
            { read -r started; "$RAFTLOG" verify "$1"; kill 101; }"#;
    let output = std::process::Command::new("unshare")
        .args(["--user", "--map-root-user", "--pid", "--fork", "--mount-proc"])
        .args(["sh", "-c", script, "sh", text(&path)])
        .env("RAFTLOG", raftlog_path())
        .output();
    let done = output.ok().map(|output| result_of(&output));
    match done.filter(|(code, _, err)| *code != 99 && !err.contains("unshare")) {
        Some((_, _, err)) => assert!(err.contains("in use by sh (pid 501)"), "{err}"),
        None => skipped_tests::skip("process ids cannot be chosen here"),
    }
}

#[test]
fn the_file_of_an_interrupted_rewrite_is_a_leftover() {
    let dir = tempfile::tempdir().expect("directory");
    let path = unpacked(named("dkron-fastlog-single/raft/raft.db"), dir.path());
    let left = path.with_file_name("raft.db.shrink");
    std::fs::write(&left, b"(").expect("write");
    for path in [dir.path().join("dkron-fastlog-single"), path] {
        let report = json(3, &["verify", "--json", text(&path)]);
        let leftovers = findings(&report, LEFTOVER);
        assert_eq!(leftovers.len(), 1, "{report}");
        assert!(leftovers[0].1.contains("raft.db.shrink"), "{leftovers:?}");
        assert!(leftovers[0].1.contains("rewrite"), "{leftovers:?}");
        succeed(&["verify", "--alone", text(&path)]);
    }
}

#[test]
fn a_data_directory_on_raft_fastlog_is_recognised_and_backed_up() {
    let dir = tempfile::tempdir().expect("directory");
    let path = unpacked(named("dkron-fastlog-single/raft/raft.db"), dir.path());
    let root = dir.path().join("dkron-fastlog-single");
    let report = json(0, &["inspect", "--json", text(&root)]);
    assert_eq!(report["source"]["format"], "raft-fastlog");
    let archive = dir.path().join("archive.tar.gz");
    let restored = dir.path().join("restored");
    succeed(&["backup", text(&root), text(&archive)]);
    succeed(&["verify", "--strict", text(&archive)]);
    succeed(&["restore", text(&archive), text(&restored)]);
    let copy = restored.join("raft/raft.db");
    let [one, two] = [&path, &copy].map(|path| std::fs::read(path).expect("file"));
    assert!(one == two);
}

#[test]
fn every_record_is_listed_in_file_order() {
    let dir = tempfile::tempdir().expect("directory");
    for bundled in ALL.iter().filter(|one| is_tested(one.fixture)) {
        let path = unpacked(bundled, dir.path());
        let (mut at, mut ghosts) = (0, 0);
        for record in inspect_records(&path, &[0]) {
            assert_eq!(record["place"]["offset_bytes"], at, "{}", bundled.file);
            assert_eq!(record["checksum"], "none");
            at += record["place"]["len_bytes"].as_u64().expect("length");
            ghosts += usize::from(record["record_kind"] == "entries, with a ghost");
        }
        assert_eq!(at, std::fs::metadata(&path).expect("file").len(), "{}", bundled.file);
        assert_eq!(ghosts, bundled.ghosts.len(), "{}", bundled.file);
    }
}

#[test]
fn repair_leaves_out_an_entry_whose_index_became_0() {
    let dir = tempfile::tempdir().expect("directory");
    let path = unpacked(named("b.db"), dir.path());
    let whole = std::fs::read(&path).expect("read");
    // The offsets of the first and of the last entry.
    for (at, first, last, open) in [(9, 2, 7, "open_begin"), (356, 1, 6, "open_end")] {
        let mut bytes = whole.clone();
        bytes[at] = 0;
        std::fs::write(&path, bytes).expect("written");
        let out = dir.path().join(open);
        let report = json(4, &["repair", "--json", text(&path), "--out", text(&out)]);
        let result = &report["result"];
        assert!(result["first_index"] == first && result["last_index"] == last, "{report:#}");
        assert!(result[open] == true && out.exists(), "{report:#}");
    }
}
