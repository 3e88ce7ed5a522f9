//! The comparison finds a wrong value in each field, whether the writer or the disk has caused it.

use std::fs;

use raftlog::model::EntryKind;
use raftlog::store::target::remove_tree;

use super::*;
use crate::support::names_in;
use crate::support::redb_builder::{openraft_json, openraft_vote, write_redb};

/// The field that the comparison must name, and a change to it.
type Wrong = (&'static str, fn(&mut Entry));

const IN_EVERY_FORMAT: [Wrong; 13] = [
    ("term", |entry| entry.term = Term(1)),
    ("kind", |entry| entry.kind = EntryKind::Barrier),
    ("payload", |entry| entry.payload = Some(b"payload 99999".to_vec().into())),
    ("payload", |entry| entry.payload = None),
    ("payload", |entry| std::mem::swap(&mut entry.payload, &mut entry.extra.extensions)),
    ("extensions", |entry| entry.extra.extensions = Some(vec![0].into())),
    ("extensions", |entry| entry.extra.extensions = None),
    ("appended-at", |entry| time(entry).unix_seconds += 1),
    ("appended-at", |entry| time(entry).nanoseconds += 1),
    ("appended-at", |entry| time(entry).form = TimeForm::New),
    ("appended-at", |entry| time(entry).zone = Zone::East { seconds: 0 }),
    ("appended-at", |entry| entry.extra.appended_at = AppendTime::Nil),
    ("appended-at", |entry| entry.extra.appended_at = AppendTime::Absent),
];

/// The other writers derive the code from the kind, and ignore a note that is not their own.
const IN_FASTLOG: [Wrong; 3] = [
    ("kind", |entry| entry.kind_code = Some(9)),
    ("kind", |entry| entry.kind_code = None),
    ("note", |entry| entry.extra.note = vec![1].into()),
];

fn time(entry: &mut Entry) -> &mut AppendInstant {
    let AppendTime::At(instant) = &mut entry.extra.appended_at else { panic!("no time") };
    instant
}

/// Migrates `source`, which must fail in the comparison. Returns the difference.
fn difference(targets: &Targets<'_>, source: &Path, to: Format) -> String {
    let dir = tempfile::tempdir().unwrap();
    let result = targets.migrate(source, &dir.path().join("log"), &Options::to(to));
    let Err(migrate::Error::Mismatch { difference, .. }) = result else {
        panic!("{to}: {result:?}")
    };
    assert_eq!(names_in(dir.path()), ["log.failed"]);
    difference
}

/// Replaces a store with one that has valid checksums, but a wrong entry.
fn rewrite(path: &Path, wrong: Plant) {
    let store = opened(path);
    let format = store.format();
    let state = store.state(&GroupId::Unnamed).unwrap();
    let mut entries = entries_of(store.as_ref(), &GroupId::Unnamed);
    drop(store);
    plant(wrong, &mut entries);
    let other = path.with_file_name("other");
    write(format, &other, &[(GroupId::Unnamed, state, entries)]);
    remove_tree(&OsFs, path).unwrap();
    fs::rename(other, path).unwrap();
}

fn assert_found(source: &Path, to: Format, wrong: Plant, expected: &str) {
    let in_writer = Targets { in_writer: Some(wrong), ..Targets::default() };
    assert_eq!(difference(&in_writer, source, to), expected, "in the writer of {to}");
    let change = |path: &Path| rewrite(path, wrong);
    let on_disk = Targets { on_disk: Some(&change), ..Targets::default() };
    assert_eq!(difference(&on_disk, source, to), expected, "in the files of {to}");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_wrong_value_in_any_field_is_found_and_named() {
    let dir = tempfile::tempdir().unwrap();
    let source = dir.path().join("raft.db");
    write_log(Format::BoltDb, &source, 1..=9);
    for to in FORMATS {
        let more: &[Wrong] = if to == Format::FastLog { &IN_FASTLOG } else { &[] };
        for (field, change) in IN_EVERY_FORMAT.iter().chain(more) {
            assert_found(&source, to, (5, *change), &format!("{field} of entry 5"));
        }
    }
}

#[test]
fn a_wrong_index_is_found() {
    let dir = tempfile::tempdir().unwrap();
    let source = dir.path().join("raft.db");
    // FastLog cannot have a hole, so only a lone entry can have a wrong index in every format.
    write_log(Format::BoltDb, &source, 2..=2);
    for to in FORMATS {
        assert_found(
            &source,
            to,
            (2, |entry| entry.index.0 = 1),
            "found entry 1 instead of entry 2",
        );
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_wrong_entry_is_found_at_both_ends_of_each_batch() {
    let dir = tempfile::tempdir().unwrap();
    let source = dir.path().join("raft.redb");
    write_log(Format::Redb, &source, 1..=8_200);
    for index in [1, 4_096, 4_097, 8_192, 8_193, 8_200] {
        let targets = Targets {
            in_writer: Some((index, |entry| entry.payload = None)),
            ..Targets::default()
        };
        assert_eq!(
            difference(&targets, &source, Format::FastLog),
            format!("payload of entry {index}")
        );
    }
}

#[test]
fn a_flipped_bit_on_the_disk_is_found_with_or_without_checksums() {
    fn flip(path: &Path) {
        if path.is_dir() {
            return names_in(path).iter().for_each(|name| flip(&path.join(name)));
        }
        let mut bytes = fs::read(path).unwrap();
        let payload = b"payload 00005";
        if let Some(at) = bytes.windows(payload.len()).position(|found| found == payload) {
            bytes[at] ^= 1;
            fs::write(path, bytes).unwrap();
        }
    }
    let dir = tempfile::tempdir().unwrap();
    let source = dir.path().join("raft.db");
    write_log(Format::BoltDb, &source, 1..=9);
    for to in FORMATS {
        let found =
            difference(&Targets { on_disk: Some(&flip), ..Targets::default() }, &source, to);
        assert_eq!(found == "payload of entry 5", to == Format::BoltDb, "{to}: {found}");
    }
}

#[test]
fn a_wrong_offset_of_a_time_zone_is_found() {
    let dir = tempfile::tempdir().unwrap();
    let source = dir.path().join("raft.db");
    let mut local = entry(1);
    time(&mut local).zone = Zone::East { seconds: 3600 };
    write(Format::BoltDb, &source, &[(GroupId::Unnamed, state(), vec![local])]);
    let wrong: Plant = (1, |entry| time(entry).zone = Zone::East { seconds: 7200 });
    assert_found(&source, Format::FastLog, wrong, "appended-at of entry 1");
}

#[test]
fn a_target_with_all_entries_but_without_its_anchor_is_rejected() {
    let dir = tempfile::tempdir().unwrap();
    let source = dir.path().join("raft.db");
    write_log(Format::BoltDb, &source, 1..=9);
    let remove_anchor = |path: &Path| fs::remove_file(path.join("anchor.fastlog")).unwrap();
    let targets = Targets { on_disk: Some(&remove_anchor), ..Targets::default() };
    let found = difference(&targets, &source, Format::FastLog);
    assert!(found.contains("anchor"), "{found}");
}

#[test]
fn a_wrong_name_of_a_redb_table_is_found() {
    let write_in_table = |path: &Path, table: &str| {
        let records = vec![("vote", openraft_vote(3, 1))];
        write_redb(path, &[(table, openraft_json(9))], &[("meta", records)]);
    };
    let dir = tempfile::tempdir().unwrap();
    let source = dir.path().join("raft.redb");
    write_in_table(&source, "own_logs");
    let rename_table = |path: &Path| {
        fs::remove_file(path).unwrap();
        write_in_table(path, "other_logs");
    };
    let targets = Targets { on_disk: Some(&rename_table), ..Targets::default() };
    let mut options = Options::to(Format::Redb);
    options.sink.redb_schema = opened(&source).state(&GroupId::Unnamed).unwrap().schema;
    let result = targets.migrate(&source, &dir.path().join("log"), &options);
    let Err(migrate::Error::Mismatch { difference, .. }) = result else { panic!("{result:?}") };
    assert!(difference.contains("note"), "{difference}");
}
