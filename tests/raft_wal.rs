//! Runs the `raftlog` program on hashicorp/raft-wal directories. Every bundled directory is
//! compared with a dump made by raft-wal, and converted to every format and back. Also tests what
//! raftlog reports for directories that raft-wal refuses.
//!
//! A log consists of segments, which are files of 64 MiB by default. A full segment is sealed, and
//! the last one is the tail. `wal-meta.db` holds the segment list, the term and the vote.

use std::fs;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::time::{Duration, SystemTime};

use serde_json::json;

use crate::support;
use crate::support::codes::{
    DAMAGE, DAMAGED_DATABASE, LEFTOVER, MISSING_FILES, NO_SNAPSHOT, SERVER_REFUSES, TORN_TAIL,
    UNKNOWN_MEMBERS, WRONG_HARD_STATE,
};
use crate::support::etcd::contents;
use crate::support::lock::ServerLock;
use crate::support::raft_wal::{
    DUMPED, TWO_SEGMENTS, bundled_by_name, dumped, inspected, shortened_copy, unpacked,
};
use crate::support::{
    bolt, copy_tree, expect_exit, is_tested, json, migrate, migrate_with_warnings, problem_codes,
    text,
};

#[test]
fn every_bundled_directory_matches_the_dump_of_its_library() {
    let dir = tempfile::tempdir().expect("directory");
    for bundled in DUMPED.iter().filter(|one| is_tested(one.fixture)) {
        let path = unpacked(bundled, dir.path());
        let before = contents(&path);
        let expected = dumped(bundled);
        assert!(!expected.entries.is_empty() && !expected.stable.is_empty(), "{}", bundled.fixture);
        assert!(inspected(&path) == expected, "{}", bundled.fixture);
        // raft-wal refuses to read this one fixture, so `verify` warns.
        let code = if bundled.fixture == "wal-unreadable" { 3 } else { 0 };
        expect_exit(code, &["verify", text(&path)]);
        assert!(contents(&path) == before, "{} was changed", bundled.fixture);
    }
}

#[test]
fn a_sealed_segment_and_a_tail_are_one_log() {
    let dir = tempfile::tempdir().expect("directory");
    let path = unpacked(&TWO_SEGMENTS, dir.path());
    // The current term in this fixture is deliberately lower than the term of the last entry.
    let report = json(1, &["verify", "--json", text(&path)]);
    assert_eq!(problem_codes(&report), [WRONG_HARD_STATE]);
    let records = support::inspect_records(&path, &[0]);
    // The finding points to the last entry in the file.
    let last = records.iter().rfind(|line| line["record_kind"] == "entry").expect("an entry");
    assert_eq!(report["findings"][0]["index"], 401);
    assert_eq!(report["findings"][0]["place"], last["place"]);
    assert!(last["place"]["offset_bytes"].as_u64() > Some(0), "{last:#}");
    let store = &report["result"]["stores"][0];
    assert_eq!((&store["entries"], &store["format"]), (&401.into(), &"raft-wal".into()));
    assert_eq!(store["containers"]["segments"], 2);
    let content = inspected(&path);
    let indexes: Vec<u64> =
        content.entries.iter().map(|entry| entry["index"].as_u64().expect("index")).collect();
    assert_eq!(indexes, (1..=401).collect::<Vec<_>>());
    assert_eq!(content.stable["CurrentTerm"], "2a00000000000000");
    let of_kind =
        |kind: &str| records.iter().filter(|record| record["record_kind"] == kind).count();
    assert_eq!((of_kind("entry"), of_kind("index"), of_kind("segment header")), (401, 1, 2));
    assert!(records.iter().all(|record| record["checksum"] != "bad"));
}

#[test]
fn a_migration_recovers_a_complete_log_that_raft_wal_refuses() {
    let dir = tempfile::tempdir().expect("directory");
    let bundled = bundled_by_name("wal-unreadable");
    let path = unpacked(bundled, dir.path());
    let report = json(3, &["verify", "--json", text(&path)]);
    assert_eq!(problem_codes(&report), [SERVER_REFUSES]);
    assert_eq!(report["result"]["stores"][0]["entries"], 270);
    let (_, err) = expect_exit(3, &["verify", text(&path)]);
    assert!(err.contains("--to raft-wal"), "{err}");
    let rescued = migrate_with_warnings(&path, dir.path().join("rescued"), "raft-wal", &[]);
    expect_exit(0, &["verify", text(&rescued)]);
    assert!(inspected(&rescued) == dumped(bundled));
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn every_bundled_directory_survives_a_conversion_to_every_format_and_back() {
    let dir = tempfile::tempdir().expect("directory");
    for (number, bundled) in DUMPED.iter().enumerate().filter(|(_, one)| is_tested(one.fixture)) {
        let path = unpacked(bundled, dir.path());
        let expected = dumped(bundled);
        for between in ["fastlog", "redb", "boltdb", "raft-wal"] {
            let at = |name: &str| dir.path().join(format!("{number}.{between}.{name}"));
            let there = migrate_with_warnings(&path, at("there"), between, &[]);
            expect_exit(0, &["diff", text(&path), text(&there)]);
            assert!(inspected(&there) == expected, "{}: {between}", bundled.fixture);
            let back = migrate(&there, at("back"), "raft-wal", &[]);
            assert!(inspected(&back) == expected, "{}: back from {between}", bundled.fixture);
            expect_exit(0, &["verify", text(&back)]);
        }
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn boltdb_files_survive_a_conversion_to_raft_wal_and_back() {
    let dir = tempfile::tempdir().expect("directory");
    for (number, bundled) in
        bolt::DUMPED.iter().enumerate().filter(|(_, one)| is_tested(one.fixture))
    {
        let path = bolt::file(bundled, dir.path());
        // OpenBao cannot open raft-wal, so its log is converted only on request.
        let flags: &[&str] =
            if bundled.fixture.starts_with("openbao") { &["--alone"] } else { &[] };
        let target = migrate(&path, dir.path().join(format!("{number}.wal")), "raft-wal", flags);
        expect_exit(0, &["verify", text(&target)]);
        expect_exit(0, &["diff", text(&path), text(&target)]);
        let back = migrate(&target, dir.path().join(format!("{number}.db")), "boltdb", &[]);
        expect_exit(0, &["diff", text(&path), text(&back)]);
    }
}

#[test]
fn a_log_with_a_hole_is_refused_if_no_snapshot_covers_the_hole() {
    let dir = tempfile::tempdir().expect("directory");
    let holed = dir.path().join("holed.db");
    support::stores::write_bolt_log(&holed, &[(1, 1), (2, 1), (7, 2), (8, 2)]);
    let target = dir.path().join("target");
    let (_, err) = expect_exit(12, &["migrate", text(&holed), text(&target), "--to", "raft-wal"]);
    assert!(err.contains("indexes 3 to 6 are missing from the log and its snapshots"), "{err}");
    assert!(!target.exists());
}

#[test]
fn the_directory_of_a_running_server_is_not_touched() {
    let dir = tempfile::tempdir().expect("directory");
    let path = unpacked(&TWO_SEGMENTS, dir.path());
    let meta = ServerLock::on(path.join("wal-meta.db"));
    let target = dir.path().join("target");
    for arguments in [
        vec!["inspect", text(&path)],
        vec!["verify", text(&path)],
        vec!["migrate", text(&path), text(&target), "--to", "fastlog"],
        vec!["backup", text(&path), text(&target)],
    ] {
        let (_, err) = expect_exit(11, &arguments);
        assert!(err.contains("in use"), "{arguments:?}: {err}");
        assert!(!target.exists());
    }
    drop(meta);
    // The exit code is 1 because the current term is lower than the term of the last entry.
    expect_exit(1, &["inspect", text(&path)]);
}

#[test]
fn a_torn_tail_is_a_warning_and_damage_before_it_stops_a_migration() {
    let dir = tempfile::tempdir().expect("directory");
    let source = unpacked(&TWO_SEGMENTS, dir.path());
    let tail = "00000000000000000201-0000000000000001.wal";
    let torn = shortened_copy(&source, &dir.path().join("torn"));
    let whole = fs::read(torn.join(tail)).expect("read");
    // raft-wal creates a segment with its full size, which is 65,536 bytes in this fixture. A
    // shorter file would be an incomplete copy.
    let mut cut = whole[..whole.len() - 30].to_vec();
    cut.resize(65_536, 0);
    fs::write(torn.join(tail), &cut).expect("write");
    let report = json(3, &["verify", "--json", text(&torn)]);
    // The truncation removes entry 401, the only one whose term is higher than the current term. So
    // this fixture's usual finding about the current term is gone.
    assert_eq!(problem_codes(&report), [TORN_TAIL]);
    let target = migrate_with_warnings(&torn, dir.path().join("kept"), "raft-wal", &[]);
    expect_exit(0, &["verify", text(&target)]);
    let damaged = shortened_copy(&source, &dir.path().join("damaged"));
    let mut bytes = whole.clone();
    bytes[200] ^= 1;
    fs::write(damaged.join(tail), &bytes).expect("write");
    let report = json(1, &["verify", "--json", text(&damaged)]);
    assert!(problem_codes(&report).contains(&DAMAGE), "{report}");
    let target = dir.path().join("never");
    expect_exit(1, &["migrate", text(&damaged), text(&target), "--to", "raft-wal"]);
    assert!(!target.exists());
}

/// After a migration, a server writes to the log that raftlog created. A torn write there must look
/// the same as in a log that the server created.
#[test]
fn a_torn_write_in_a_converted_segment_is_not_an_incomplete_copy() {
    let dir = tempfile::tempdir().expect("directory");
    support::stores::write_bolt_log(&dir.path().join("raft.db"), &[(1, 1), (2, 1), (3, 1)]);
    let wal =
        migrate_with_warnings(&dir.path().join("raft.db"), dir.path().join("wal"), "raft-wal", &[]);
    let tail = wal.join("00000000000000000001-0000000000000000.wal");
    let bytes = fs::read(&tail).expect("read");
    assert_eq!(bytes.len(), 64 << 20, "the size that raft-wal reserves");
    let end = support::used_len(&bytes) as u64;
    let file = fs::File::options().write(true).open(&tail).expect("opened");
    file.write_all_at(&[0; 20], end - 20).expect("torn");
    assert_eq!(problem_codes(&json(3, &["verify", "--json", text(&wal)])), [TORN_TAIL]);
}

#[test]
fn a_restored_directory_equals_the_original_byte_for_byte() {
    let dir = tempfile::tempdir().expect("directory");
    let path = unpacked(&TWO_SEGMENTS, dir.path());
    let [archive, restored] = ["a.tar.gz", "restored"].map(|name| dir.path().join(name));
    // `backup` also archives a log with an error, here the wrong current term, and exits with 3.
    expect_exit(3, &["backup", text(&path), text(&archive)]);
    expect_exit(3, &["restore", text(&archive), text(&restored)]);
    let bytes_by_name = |dir: &Path| {
        let files = contents(dir).into_iter();
        files
            .map(|(path, bytes)| (path.file_name().expect("name").to_owned(), bytes))
            .collect::<Vec<_>>()
    };
    assert!(bytes_by_name(&restored) == bytes_by_name(&path));
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn one_wrong_byte_in_a_converted_log_is_damage_and_not_a_torn_write() {
    let dir = tempfile::tempdir().expect("directory");
    let churn = bolt::DUMPED.iter().find(|one| one.fixture == "bolt1-churn").expect("bundled");
    let wal = migrate(&bolt::file(churn, dir.path()), dir.path().join("wal"), "raft-wal", &[]);
    let is_segment = |(path, _): &(PathBuf, Vec<u8>)| path.extension() == Some("wal".as_ref());
    let (path, sound) = contents(&wal).into_iter().rfind(is_segment).expect("a segment");
    let entries = inspected(&wal).entries.len();
    let used = support::used_len(&sound);
    for at in [32, 300, used / 2].into_iter().skip(support::quick_or_ci(2, 0)) {
        let mut bytes = sound.clone();
        bytes[at] ^= 0xff;
        fs::write(&path, bytes).expect("broken");
        let report = json(1, &["verify", "--json", text(&wal)]);
        assert!(problem_codes(&report).contains(&DAMAGE), "{at}: {report:#}");
        let out = dir.path().join(format!("{at}"));
        // Byte 32 is in the header of a frame, where a wrong byte can be corrected.
        let code = if at == 32 { 3 } else { 4 };
        expect_exit(code, &["repair", text(&wal), "--out", text(&out)]);
    }
    // Damage to the last entry cannot be distinguished from a torn write.
    let mut bytes = sound.clone();
    bytes[used - 17] ^= 1;
    fs::write(&path, bytes).expect("broken");
    assert_eq!(problem_codes(&json(3, &["verify", "--json", text(&wal)])), [TORN_TAIL]);
    assert_eq!(inspected(&wal).entries.len(), entries - 1);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_log_without_its_tail_is_an_error_and_not_an_empty_log() {
    let dir = tempfile::tempdir().expect("directory");
    let tail_of = |wal: &Path| {
        let names = contents(wal).into_iter().map(|(path, _)| path);
        names.filter(|path| path.extension().is_some_and(|end| end == "wal")).max().expect("a tail")
    };
    // The only segment of this log is listed with entry 151 as its first, because the server
    // deleted the earlier entries. So the segment must have held entries.
    let prefix = unpacked(bundled_by_name("wal-prefix"), dir.path());
    let two = unpacked(&TWO_SEGMENTS, dir.path());
    for (name, source, len_bytes) in [
        ("zeroed", &prefix, Some(1 << 20)),
        ("missing", &prefix, None),
        ("second", &two, None),
        ("cut off", &two, Some(0)),
    ] {
        let wal = shortened_copy(source, &dir.path().join(name));
        let tail = tail_of(&wal);
        match len_bytes {
            Some(len_bytes) => fs::write(&tail, vec![0; len_bytes]).expect("zeroed"),
            None => fs::remove_file(&tail).expect("removed"),
        }
        let report = json(1, &["verify", "--json", text(&wal)]);
        assert_eq!(problem_codes(&report), [MISSING_FILES], "{name}: {report:#}");
        let target = dir.path().join("never");
        let (out, _) = expect_exit(1, &["migrate", text(&wal), text(&target), "--to", "boltdb"]);
        assert!(out.contains(MISSING_FILES) && !target.exists(), "{name}: {out}");
    }
    // A new segment is empty until the next entry arrives. But an empty segment that was modified
    // after its creation has lost entries.
    let wal = shortened_copy(&two, &dir.path().join("full"));
    let tail = tail_of(&wal);
    fs::write(&tail, vec![0; 1 << 16]).expect("zeroed");
    let list = fs::read(wal.join("wal-meta.db")).expect("read");
    let list = String::from_utf8_lossy(&list);
    let time = |key: &str| {
        let time = list.split(key).nth(1).and_then(|rest| rest.split('"').next());
        let time: jiff::Timestamp = time.expect("a time").parse().expect("a time");
        SystemTime::try_from(time).expect("a time")
    };
    let (sealed, created) = (time("\"SealTime\":\""), time("\"CreateTime\":\""));
    let touch = |path: &Path, time| {
        let file = fs::File::options().write(true).open(path).expect("opened");
        file.set_modified(time).expect("changed");
    };
    // In this copy, even the sealed segment has an mtime long after its seal time. That shows that
    // the mtimes are not the original ones, so they prove nothing about the tail.
    expect_exit(0, &["verify", "--strict", text(&wal)]);
    let first = wal.join("00000000000000000001-0000000000000000.wal");
    touch(&first, sealed);
    touch(&tail, sealed);
    expect_exit(0, &["verify", "--strict", text(&wal)]);
    touch(&tail, created + Duration::from_secs(3600));
    let report = json(3, &["verify", "--json", text(&wal)]);
    assert_eq!(problem_codes(&report), [MISSING_FILES], "{report:#}");
    assert!(report.to_string().contains("the last segment is empty"), "{report:#}");
    expect_exit(4, &["repair", text(&wal), "--out", text(&dir.path().join("full.repaired"))]);
    // Nothing was deleted from this log's only segment, so it may always have been empty. That is
    // only a warning.
    let plain = shortened_copy(
        &unpacked(bundled_by_name("wal-plain"), dir.path()),
        &dir.path().join("all"),
    );
    fs::write(tail_of(&plain), vec![0; 1 << 20]).expect("zeroed");
    let report = json(3, &["verify", "--json", text(&plain)]);
    assert_eq!(problem_codes(&report), [MISSING_FILES], "{report:#}");
    assert!(report.to_string().contains("but its node voted in term"), "{report:#}");
    // An empty log that raftlog wrote is sound.
    let emptied = bolt::DUMPED.iter().find(|one| one.fixture == "bolt2-emptied").expect("bundled");
    let empty = bolt::file(emptied, dir.path());
    let target = migrate(&empty, dir.path().join("empty"), "raft-wal", &[]);
    assert!(problem_codes(&json(0, &["verify", "--json", text(&target)])).is_empty());
}

#[test]
fn segments_without_wal_meta_db_are_an_error() {
    let dir = tempfile::tempdir().expect("directory");
    let wal = unpacked(&TWO_SEGMENTS, dir.path());
    fs::remove_file(wal.join("wal-meta.db")).expect("removed");
    // Damage the header of the first segment too, so that only the file names reveal the format.
    let mut segments: Vec<PathBuf> =
        fs::read_dir(&wal).expect("listed").map(|name| name.expect("a name").path()).collect();
    segments.sort();
    let first = fs::File::options().write(true).open(&segments[0]).expect("opens");
    first.write_all_at(&[0; 8], 0).expect("damaged");
    for command in ["verify", "inspect"] {
        let report = json(1, &[command, "--json", text(&wal)]);
        assert_eq!(problem_codes(&report), [DAMAGED_DATABASE], "{report:#}");
        assert!(report.to_string().contains("wal-meta.db is missing"), "{report:#}");
        assert!(report.to_string().contains("Do not start the server"), "{report:#}");
    }
}

/// Replaces all occurrences of some bytes in a file.
fn replace(path: &Path, old: &[u8], new: &[u8]) {
    assert_eq!(old.len(), new.len());
    let mut bytes = fs::read(path).expect("read");
    let offsets: Vec<usize> =
        (0..bytes.len() - old.len()).filter(|at| bytes[*at..].starts_with(old)).collect();
    assert!(!offsets.is_empty(), "nothing to change");
    offsets.iter().for_each(|at| bytes[*at..*at + new.len()].copy_from_slice(new));
    fs::write(path, bytes).expect("changed");
}

#[test]
fn one_wrong_byte_in_the_segment_list_does_not_make_the_log_look_empty() {
    let dir = tempfile::tempdir().expect("directory");
    let bundled = bundled_by_name("nomad-wal");
    let source = unpacked(bundled, dir.path());
    // Case name, old bytes, new bytes.
    let changes = [
        ("list", &b"\"Segments\""[..], &b"\"Segmentr\""[..]),
        ("bound", b"\"MinIndex\"", b"\"MinIndey\""),
        ("key", b"m{\"NextSegmentID", b"l{\"NextSegmentID"),
    ];
    for (name, old, new) in changes.into_iter().step_by(support::quick_or_ci(2, 1)) {
        let wal = shortened_copy(&source, &dir.path().join(name));
        replace(&wal.join("wal-meta.db"), old, new);
        let (out, err) = expect_exit(1, &["verify", text(&wal)]);
        assert!(format!("{out}{err}").contains(DAMAGED_DATABASE), "{name}: {out}{err}");
        assert!(format!("{out}{err}").contains("Do not start the server"), "{name}: {out}{err}");
        let [target, repaired] =
            ["db", "repaired"].map(|end| dir.path().join(format!("{name}.{end}")));
        expect_exit(1, &["migrate", text(&wal), text(&target), "--to", "boltdb"]);
        assert!(!target.exists(), "{name}");
        // `repair` corrects a wrong letter in the list itself, but not in the list's BoltDB key.
        let (code, open_end) = if name == "key" { (4, true) } else { (3, false) };
        let report = json(code, &["repair", "--json", text(&wal), "--out", text(&repaired)]);
        assert_eq!(report["result"]["open_end"], open_end, "{name}: {report:#}");
        assert!(inspected(&repaired) == dumped(bundled), "{name}: all entries, and the vote");
    }
}

#[test]
fn segments_newer_than_their_list_are_not_leftovers() {
    let dir = tempfile::tempdir().expect("directory");
    let source = unpacked(&TWO_SEGMENTS, dir.path());
    let list = fs::read(source.join("wal-meta.db")).expect("read");
    let begin = list.windows(17).position(|bytes| bytes == b"{\"NextSegmentID\":").expect("a list");
    let end =
        begin + list[begin..].iter().position(|byte| *byte == b'\n' || *byte == 0).expect("end");
    // Write the list as it was before the first segment was full, as if an old backup of
    // wal-meta.db had been restored.
    let (created, sealed) = ("2024-01-02T03:04:05Z", "0001-01-01T00:00:00Z");
    let tail = json!({
        "ID": 0, "BaseIndex": 1, "MinIndex": 1, "MaxIndex": 0, "Codec": 1, "IndexStart": 0,
        "CreateTime": created, "SealTime": sealed, "SizeLimit": 65_536,
    });
    let older = json!({ "NextSegmentID": 1, "Segments": [tail] });
    let mut older = older.to_string().into_bytes();
    older.resize(end - begin, b' ');
    replace(&source.join("wal-meta.db"), &list[begin..end], &older);
    let report = json(1, &["verify", "--json", text(&source)]);
    assert!(problem_codes(&report).contains(&MISSING_FILES), "{report:#}");
    assert!(!problem_codes(&report).contains(&LEFTOVER), "{report:#}");
    assert!(report.to_string().contains("Entries 201 to 401 are in"), "{report:#}");
    let [target, repaired] = ["db", "repaired"].map(|name| dir.path().join(name));
    expect_exit(1, &["migrate", text(&source), text(&target), "--to", "boltdb"]);
    assert!(!target.exists());
    let report = json(4, &["repair", "--json", text(&source), "--out", text(&repaired)]);
    let result = &report["result"];
    // There may have been more entries after 401, and the vote is as old as the list.
    assert_eq!(
        (&result["entries"], &result["open_end"]),
        (&401.into(), &true.into()),
        "{report:#}"
    );
    assert_eq!(result["state"], "commit-before", "{report:#}");
    assert_eq!(inspected(&repaired).entries.len(), 401);
}

#[test]
fn an_empty_sealed_segment_is_not_reported_as_entries_1_to_0() {
    let dir = tempfile::tempdir().expect("directory");
    let path = unpacked(&TWO_SEGMENTS, dir.path());
    let list = path.join("wal-meta.db");
    let mut bytes = fs::read(&list).expect("read");
    // The list is JSON in a page without a checksum. Set the last index of each segment to 0.
    let name = b"\"MaxIndex\":";
    let found: Vec<usize> = bytes
        .windows(name.len())
        .enumerate()
        .filter_map(|(at, window)| (window == name).then_some(at + name.len()))
        .collect();
    for at in found {
        let digits = bytes[at..].iter().take_while(|byte| byte.is_ascii_digit()).count();
        bytes[at..at + digits].fill(b' ');
        bytes[at + digits - 1] = b'0';
    }
    fs::write(&list, bytes).expect("written");
    let (out, _) = expect_exit(1, &["verify", "-v", text(&path)]);
    assert!(out.contains("is sealed without an entry"), "{out}");
    assert!(out.contains("records 1 as its first index and 0 as its last\n"), "{out}");
    // No further finding describes the empty range.
    let severities = ["error ", "warning ", "info "];
    let rests =
        out.lines().filter_map(|line| severities.iter().find_map(|it| line.strip_prefix(it)));
    let codes: Vec<&str> = rests.filter_map(|rest| rest.split_whitespace().next()).collect();
    let expected = [WRONG_HARD_STATE, MISSING_FILES, MISSING_FILES, NO_SNAPSHOT, UNKNOWN_MEMBERS];
    assert_eq!(codes, expected, "{out}");
}

#[test]
fn damage_in_the_newest_segment_is_reported_once() {
    let dir = tempfile::tempdir().expect("directory");
    let path = unpacked(&TWO_SEGMENTS, dir.path());
    let sound = dir.path().join("sound");
    copy_tree(&path, &sound);
    let tail = path.join("00000000000000000201-0000000000000001.wal");
    let mut bytes = fs::read(&tail).expect("read");
    bytes[900] ^= 1;
    fs::write(&tail, bytes).expect("written");
    for arguments in [
        &["inspect", "--entries", text(&path)][..],
        &["inspect", "--entries", text(&path), "--index", "210"],
        &["diff", text(&path), text(&sound)],
    ] {
        let (out, _) = expect_exit(1, arguments);
        assert_eq!(out.matches("checksum mismatch").count(), 1, "{arguments:?}: {out}");
    }
}
