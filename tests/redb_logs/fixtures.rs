//! Reads every redb fixture, writes it again, and compares the results. Most fixtures have a dump,
//! which lists their entries.

use std::collections::BTreeMap;
use std::ops::ControlFlow;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::support::opening::open;
use data_encoding::{BASE64, HEXLOWER};
use raftlog::model::{AppendTime, Code, Entry, Finding, GroupId, IndexRange, LogIndex, Severity};
use raftlog::store::codec::encode;
use raftlog::store::open::create_sink;
use raftlog::store::target::Target;
use raftlog::store::{
    Checked, Format, Level, OpenOptions, OpenStore, RecordChecksum, RecordStatus, RedbFormat,
    SinkOptions, Store, StoreError,
};
use raftlog::vfs::Fs;
use raftlog::vfs::os::{OsClock, OsFs};
use serde_json::{Value, json};

use crate::support;

const DAMAGED_DATABASE: Code = Code::R119;
/// The index in an entry differs from the key under which the entry is stored.
const WRONG_INDEX: Code = Code::R120;
const UNDECODABLE: Code = Code::R122;
const OLDER_DATABASE_COMMIT: Code = Code::R123;
const TRAILING_BYTES: Code = Code::R124;
const IMPOSSIBLE_VALUE: Code = Code::R125;
const IMPOSSIBLE_INDEX: Code = Code::R127;

fn fs() -> Arc<dyn Fs> {
    Arc::new(OsFs)
}

fn open_file(path: &Path) -> Result<OpenStore, StoreError> {
    open(&fs(), &OsClock, path, &OpenOptions::default())
}

fn check(store: &dyn Store, level: Level) -> Checked {
    store.check(level, &mut |_| ControlFlow::Continue(())).expect("check")
}

/// The group that a dump line belongs to.
fn group_of(line: &Value) -> GroupId {
    line.get("group").and_then(Value::as_str).map_or(GroupId::Unnamed, GroupId::named)
}

/// The encoded AppendedAt bytes of an entry, in hex as in the dumps.
fn appended_at_hex(entry: &Entry) -> Value {
    if !matches!(entry.extra.appended_at, AppendTime::At(_)) {
        return Value::Null;
    }
    let bytes = encoded(entry);
    let name = b"AppendedAt";
    let at = bytes.windows(name.len()).position(|w| w == name).expect("the field") + name.len();
    // The low five bits of a short MessagePack string's first byte are its length.
    let len = usize::from(bytes[at] & 0x1f);
    json!(HEXLOWER.encode(&bytes[at + 1..at + 1 + len]))
}

fn encoded(entry: &Entry) -> Vec<u8> {
    let mut bytes = Vec::new();
    encode(entry, &mut bytes).expect("an entry that was read can be written");
    bytes
}

/// Builds the dump line for an entry, with a `group` field if `has_group` is set.
fn dump_line(entry: &Entry, group: &GroupId, faults: &[Finding], has_group: bool) -> Value {
    let wrong_index = faults.iter().find(|fault| fault.code == WRONG_INDEX);
    let index = match wrong_index.and_then(|fault| fault.facts.found()) {
        Some(found) => found.parse::<u64>().expect("an index"),
        None => entry.index.0,
    };
    let base64 = |bytes: Option<&[u8]>| bytes.map_or(Value::Null, |b| json!(BASE64.encode(b)));
    let mut line = json!({
        "key": entry.index.0,
        "index": index,
        "term": entry.term.0,
        "type": entry.kind_code,
        "data_b64": base64(entry.payload.as_deref()),
        "extensions_b64": base64(entry.extra.extensions.as_deref()),
        // The low four bits of an encoded entry's first byte are the number of its fields.
        "fields": encoded(entry)[0] & 0x0f,
        "appended_at_hex": appended_at_hex(entry),
    });
    let trailing = faults.iter().find(|fault| fault.code == TRAILING_BYTES);
    if let Some(found) = trailing.and_then(|fault| fault.facts.found()) {
        let count: u64 = found.split(' ').next().and_then(|n| n.parse().ok()).expect("a count");
        line["trailing_bytes"] = json!(count);
    }
    if has_group {
        line["group"] = json!(group.name());
    }
    line
}

fn assert_equals_dump(store: &dyn Store, lines: &[Value], name: &str) {
    let mut expected_stable: BTreeMap<(GroupId, String), String> = BTreeMap::new();
    let mut expected: BTreeMap<(GroupId, u64), &Value> = BTreeMap::new();
    for line in lines {
        if let Some(key) = line.get("stable").and_then(Value::as_str) {
            let hex = line["hex"].as_str().expect("hex").to_owned();
            expected_stable.insert((group_of(line), key.to_owned()), hex);
        } else {
            expected.insert((group_of(line), line["key"].as_u64().expect("key")), line);
        }
    }
    let mut stable = BTreeMap::new();
    let mut count = 0;
    for group in store.groups().expect("groups") {
        let state = store.state(&group).expect("state");
        for (key, value) in &state.stable {
            let key = String::from_utf8_lossy(key).into_owned();
            stable.insert((group.clone(), key), HEXLOWER.encode(&value.bytes));
        }
        let keys = expected.range((group.clone(), 0)..).take_while(|((g, _), _)| *g == group);
        let (first, last) = (keys.clone().next(), keys.last());
        assert_eq!(state.bounds.map(|b| b.first().0), first.map(|((_, key), _)| *key), "{name}");
        assert_eq!(state.bounds.map(|b| b.last().0), last.map(|((_, key), _)| *key), "{name}");
        for entry in store.entries(&group, IndexRange::ALL).expect("entries") {
            count += 1;
            match entry {
                Ok(located) => {
                    let index = located.entry.index.0;
                    let line = expected[&(group.clone(), index)];
                    let has_group = line.get("group").is_some();
                    let ours = dump_line(&located.entry, &group, &located.faults, has_group);
                    assert_eq!(&ours, line, "{name} at {index}");
                }
                Err(StoreError::Fault(fault)) => {
                    assert_eq!(fault.code, UNDECODABLE, "{name}: {fault}");
                    let index = fault.index.expect("index").0;
                    let line = expected[&(group.clone(), index)];
                    assert_eq!(line["undecodable"], json!(true), "{name} at {index}");
                    let place = fault.place.expect("place");
                    let file = std::fs::read(&*place.file).expect("fixture");
                    let start = place.offset_bytes as usize;
                    let value = &file[start..start + place.len_bytes as usize];
                    assert_eq!(line["value_hex"], json!(HEXLOWER.encode(value)), "{name}");
                }
                Err(other) => panic!("{name}: {other}"),
            }
        }
    }
    // Some dumps do not list the stable keys.
    if !expected_stable.is_empty() {
        assert_eq!(stable, expected_stable, "{name}");
    }
    assert_eq!(count, expected.len(), "{name}: number of entries");
}

/// The archives whose files have no damaged pages.
const SOUND_ARCHIVES: [&str; 6] =
    ["redb-basic", "redb-empty", "redb-groups", "redb-logical", "redb-twins", "redb-unclean"];

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn raftlog_reads_every_field_that_a_dump_lists() {
    let mut files = 0;
    for archive in SOUND_ARCHIVES {
        for name in support::redb_names(archive) {
            let Some(lines) = support::expected_dump(archive, &name) else { continue };
            // raftlog does not support file format 1.
            if name == "format-v1" {
                continue;
            }
            let path = support::redb(archive, &name);
            let before = std::fs::read(&path).expect("fixture");
            let opened = open_file(&path).unwrap_or_else(|error| panic!("{name}: {error}"));
            assert_equals_dump(opened.store.as_ref(), &lines, &name);
            assert_eq!(std::fs::read(&path).expect("fixture"), before, "{name} was changed");
            files += 1;
        }
    }
    assert_eq!(files, 35);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn every_readable_value_is_written_back_byte_for_byte() {
    let mut count = 0;
    for archive in SOUND_ARCHIVES {
        for name in support::redb_names(archive) {
            let Ok(source) = open_file(&support::redb(archive, &name)) else { continue };
            let store = source.store.as_ref();
            let values = stored_values(store);
            for group in store.groups().expect("groups") {
                for located in store.entries(&group, IndexRange::ALL).expect("entries") {
                    let Ok(located) = located else { continue };
                    let value = &values[&(group.clone(), located.entry.index.0)];
                    assert_eq!(&encoded(&located.entry), value, "{name}");
                    count += 1;
                }
            }
        }
    }
    assert_eq!(count, 6_562);
}

/// Copies a store into a new redb file, like a migration, and returns the path of the file.
fn copy_to_redb(store: &dyn Store, dir: &Path, redb_format: RedbFormat) -> PathBuf {
    let path = dir.join("copy.redb");
    let replace_partial = false;
    let target = Target::check(fs(), &path, replace_partial).expect("target");
    let options = SinkOptions { redb_format: Some(redb_format), ..SinkOptions::default() };
    let mut sink = create_sink(Format::Redb, target, &options).expect("sink");
    for group in store.groups().expect("groups") {
        sink.begin_group(&group, &store.state(&group).expect("state")).expect("begin");
        let entries = store.entries(&group, IndexRange::ALL).expect("entries");
        // A migration would refuse a source with unreadable entries. This copy leaves them out.
        let entries: Vec<Entry> = entries.filter_map(|e| e.ok().map(|e| e.entry)).collect();
        for batch in entries.chunks(7) {
            sink.append(batch).expect("append");
        }
    }
    let sealed = sink.seal().expect("seal");
    assert_eq!(sealed.bytes, std::fs::metadata(sealed.partial()).expect("partial").len());
    sealed.publish().expect("publish")
}

/// The stored bytes of each readable entry.
fn stored_values(store: &dyn Store) -> BTreeMap<(GroupId, u64), Vec<u8>> {
    let mut values = BTreeMap::new();
    for group in store.groups().expect("groups") {
        for located in store.entries(&group, IndexRange::ALL).expect("entries") {
            let Ok(located) = located else { continue };
            let place = located.place.expect("place");
            let file = std::fs::File::open(&*place.file).expect("file");
            let mut value = vec![0; place.len_bytes as usize];
            std::os::unix::fs::FileExt::read_exact_at(&file, &mut value, place.offset_bytes)
                .expect("value");
            values.insert((group.clone(), located.entry.index.0), value);
        }
    }
    values
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_copy_in_either_file_format_has_the_same_values_byte_for_byte() {
    let step = support::ci_or_deep(4, 1);
    for archive in SOUND_ARCHIVES {
        for name in support::redb_names(archive).into_iter().step_by(step) {
            let Ok(source) = open_file(&support::redb(archive, &name)) else {
                // raftlog does not support file format 1.
                let has_no_log = support::expected_dump(archive, &name).is_none();
                assert!(has_no_log || name == "format-v1", "{name} does not open");
                continue;
            };
            for format in [RedbFormat::V2, RedbFormat::V3] {
                let dir = tempfile::tempdir().expect("directory");
                let path = copy_to_redb(source.store.as_ref(), dir.path(), format);
                let copy = open_file(&path).unwrap_or_else(|error| panic!("{name}: {error}"));
                assert_eq!(
                    stored_values(copy.store.as_ref()),
                    stored_values(source.store.as_ref()),
                    "{name}"
                );
                assert_eq!(copy.store.groups().unwrap(), source.store.groups().unwrap());
                for group in source.store.groups().expect("groups") {
                    let state = copy.store.state(&group).expect("state");
                    let expected = source.store.state(&group).expect("state");
                    assert_eq!(state.stable, expected.stable, "{name}");
                    assert_eq!(state.hard, expected.hard, "{name}");
                }
                // Some fixtures have an impossible term, which is copied too.
                let mut faults = check(copy.store.as_ref(), Level::Full).findings;
                faults.retain(|fault| fault.code != IMPOSSIBLE_VALUE);
                assert!(faults.is_empty(), "{name}: {faults:?}");
                assert_redb_reads_the_same(&path, copy.store.as_ref(), format, &name);
            }
        }
    }
}

/// Asserts that the redb crate reads the same rows as raftlog's own reader.
fn assert_redb_reads_the_same(path: &Path, store: &dyn Store, format: RedbFormat, name: &str) {
    let ours = stored_values(store);
    for group in store.groups().expect("groups") {
        let (logs, conf) = match group.name() {
            Some(name) => (format!("logs/{name}"), format!("conf/{name}")),
            None => ("logs".to_owned(), "conf".to_owned()),
        };
        let (rows, keys) = match format {
            RedbFormat::V3 => rows_by_redb(path, &logs, &conf),
            _ => rows_by_redb2(path, &logs, &conf),
        };
        let ours: BTreeMap<u64, Vec<u8>> = ours
            .iter()
            .filter(|((group_of_value, _), _)| *group_of_value == group)
            .map(|((_, index), value)| (*index, value.clone()))
            .collect();
        assert_eq!(rows, ours, "{name}");
        let stable: BTreeMap<Vec<u8>, Vec<u8>> = store
            .state(&group)
            .expect("state")
            .stable
            .iter()
            .map(|(key, value)| (key.clone(), value.bytes.to_vec()))
            .collect();
        assert_eq!(keys, stable, "{name}");
    }
}

/// The entries by index, and the stable keys with their values.
type Rows = (BTreeMap<u64, Vec<u8>>, BTreeMap<Vec<u8>, Vec<u8>>);

/// Defines a function that reads the entries and the stable keys of a file with one version of the
/// redb crate. The function works on a copy, because redb writes to any file it opens.
macro_rules! rows_by {
    ($function:ident, $package:ident, $($trait:ident),+) => {
        fn $function(path: &Path, logs: &str, conf: &str) -> Rows {
            use $package::{$($trait),+};
            let dir = tempfile::tempdir().expect("directory");
            let copy = dir.path().join("copy.redb");
            std::fs::copy(path, &copy).expect("copy");
            let mut database = $package::Database::open(&copy).expect("the package opens it");
            assert!(database.check_integrity().expect("check"), "redb finds the file sound");
            let transaction = database.begin_read().expect("read");
            let mut rows = BTreeMap::new();
            let definition = $package::TableDefinition::<u64, &[u8]>::new(logs);
            if let Ok(table) = transaction.open_table(definition) {
                for row in table.iter().expect("rows") {
                    let (key, value) = row.expect("row");
                    rows.insert(key.value(), value.value().to_vec());
                }
            }
            let mut keys = BTreeMap::new();
            let definition = $package::TableDefinition::<&str, &[u8]>::new(conf);
            if let Ok(table) = transaction.open_table(definition) {
                for row in table.iter().expect("rows") {
                    let (key, value) = row.expect("row");
                    keys.insert(key.value().as_bytes().to_vec(), value.value().to_vec());
                }
            }
            (rows, keys)
        }
    };
}

rows_by!(rows_by_redb, redb, ReadableDatabase, ReadableTable);
rows_by!(rows_by_redb2, redb2, ReadableTable);

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_redb_crates_and_raftlog_read_the_same_rows() {
    let mut files = 0;
    for archive in SOUND_ARCHIVES {
        for name in support::redb_names(archive) {
            let path = support::redb(archive, &name);
            let Ok(source) = open_file(&path) else { continue };
            let store = source.store.as_ref();
            let faults = check(store, Level::Full).findings;
            // In `bad-entry`, redb also returns an entry that raftlog cannot decode.
            if faults.iter().any(|fault| fault.code == DAMAGED_DATABASE) || name == "bad-entry" {
                continue;
            }
            let version = &source.description.evidence[1];
            let format = match version.as_str() {
                "redb file format 2" => RedbFormat::V2,
                _ => RedbFormat::V3,
            };
            assert_redb_reads_the_same(&path, store, format, &name);
            files += 1;
        }
    }
    assert_eq!(files, 36);
}

/// Opens, checks and reads a file. Returns its distinct fault codes with their severities, and the
/// number of sound entries.
fn faults_and_entries(path: &Path) -> (Vec<(Code, Severity)>, usize) {
    let opened = match open_file(path) {
        Ok(opened) => opened,
        Err(StoreError::Fault(fault)) => return (vec![(fault.code, fault.severity)], 0),
        Err(other) => panic!("{}: {other}", path.display()),
    };
    let store = opened.store.as_ref();
    let mut faults = check(store, Level::Full).findings;
    assert!(store.opening_findings().iter().all(|fault| faults.contains(fault)));
    let mut sound_entries = 0;
    for group in store.groups().expect("groups") {
        for item in store.entries(&group, IndexRange::ALL).expect("entries") {
            match item {
                Ok(located) if located.faults.is_empty() => sound_entries += 1,
                Ok(located) => faults.extend(located.faults),
                Err(StoreError::Fault(fault)) => {
                    assert_eq!(fault.group.as_ref(), Some(&group));
                    faults.push(*fault);
                }
                Err(other) => panic!("{}: {other}", path.display()),
            }
        }
    }
    assert!(faults.iter().all(|fault| fault.place.is_some()), "each fault has its place");
    let mut codes: Vec<(Code, Severity)> = faults.iter().map(|f| (f.code, f.severity)).collect();
    codes.sort_unstable();
    codes.dedup();
    (codes, sound_entries)
}

#[test]
fn every_damaged_file_gets_the_expected_faults() {
    let damage = (DAMAGED_DATABASE, Severity::Error);
    let older = (OLDER_DATABASE_COMMIT, Severity::Warning);
    // The last value is the number of readable entries. Most of these files had 400 entries before
    // they were damaged.
    for (name, faults, entries) in [
        ("dmg-branch-child", vec![damage], 0),
        ("dmg-branch-cycle", vec![damage], 0),
        ("dmg-branch-order", vec![damage], 0),
        ("dmg-branch-sum", vec![damage], 0),
        ("dmg-cut-half", vec![damage], 366),
        ("dmg-cut-header", vec![damage], 0),
        ("dmg-cut-page", vec![damage], 397),
        ("dmg-god-primary", vec![damage], 400),
        ("dmg-god-recovery", vec![], 400),
        ("dmg-leaf-count", vec![damage], 399),
        ("dmg-leaf-end", vec![damage], 399),
        ("dmg-leaf-type", vec![damage], 399),
        ("dmg-leaf-value", vec![damage], 399),
        ("dmg-longer", vec![damage], 400),
        ("dmg-magic", vec![damage], 400),
        ("dmg-noise", vec![damage], 291),
        ("dmg-pagesize", vec![damage], 400),
        ("dmg-slot", vec![damage], 400),
        ("dmg-slots", vec![damage], 0),
        ("dmg-table-class", vec![damage], 0),
        ("dmg-table-type", vec![damage], 0),
        ("dmg-unclean-leaf", vec![older], 56),
        ("dmg-unclean-system", vec![older], 56),
        ("dmg-v2-cycle", vec![damage], 0),
        ("dmg-v2-leaf-value", vec![damage], 399),
        ("dmg-v2-zero-leaf", vec![damage], 399),
        ("dmg-version", vec![damage], 400),
        ("dmg-zero-conf", vec![damage], 400),
        ("dmg-zero-leaf", vec![damage], 394),
        ("dmg-zero-tables", vec![damage], 0),
    ] {
        assert_eq!(
            faults_and_entries(&support::redb("redb-damaged", name)),
            (faults, entries),
            "{name}"
        );
    }
    assert_eq!(support::redb_names("redb-damaged").len(), 30, "the list above has all files");
}

#[test]
fn logical_faults_are_distinguished_from_damaged_pages() {
    let error = |code| (code, Severity::Error);
    for (name, codes) in [
        ("bad-entry", vec![error(UNDECODABLE)]),
        ("conf-little", vec![error(IMPOSSIBLE_VALUE)]),
        ("conf-short", vec![error(IMPOSSIBLE_VALUE)]),
        ("holes", vec![]),
        ("index-zero", vec![error(IMPOSSIBLE_INDEX)]),
        ("key-differs", vec![error(WRONG_INDEX)]),
        ("tail-bytes", vec![(TRAILING_BYTES, Severity::Warning)]),
        ("term-down", vec![]),
        ("term-future", vec![]),
    ] {
        assert_eq!(faults_and_entries(&support::redb("redb-logical", name)).0, codes, "{name}");
    }
    for name in ["unclean", "unclean-none", "unclean-open", "unclean-eventual-v2", "live-copy"] {
        assert_eq!(faults_and_entries(&support::redb("redb-unclean", name)).0, vec![], "{name}");
    }
    let interrupted = faults_and_entries(&support::redb("redb-unclean", "torn-commit"));
    assert_eq!(interrupted, (vec![(OLDER_DATABASE_COMMIT, Severity::Warning)], 56));
}

#[test]
fn the_message_mentions_the_damaged_transaction_and_the_older_one_that_is_used() {
    let opened = open_file(&support::redb("redb-damaged", "dmg-unclean-system")).expect("opens");
    let [fault] = &opened.store.opening_findings()[..] else { panic!("one fault") };
    let message = fault.to_string();
    for part in ["transaction 18 is damaged", "transaction 16 is used", "still has 60"] {
        assert!(message.contains(part), "{message}");
    }
}

#[test]
fn an_unsupported_version_is_refused_with_instructions_for_an_upgrade() {
    let Err(StoreError::Unsupported { what, next_step, .. }) =
        open_file(&support::redb("redb-basic", "format-v1"))
    else {
        panic!("unsupported")
    };
    assert!(
        what.contains("formats 2 and 3, but not 1") && next_step.contains("with redb 2 or later"),
        "{what}; {next_step}"
    );
    // A redb 0.22 file has version 121 in both commit slots, and the slot checksums do not match.
    let dir = tempfile::tempdir().expect("directory");
    let path = dir.path().join("old.redb");
    let mut bytes = std::fs::read(support::redb("redb-basic", "compacted")).expect("fixture");
    for version_at in [64, 192] {
        bytes[version_at] = 121;
    }
    std::fs::write(&path, bytes).expect("old file");
    let Err(StoreError::Unsupported { what, next_step, .. }) = open_file(&path) else {
        panic!("unsupported")
    };
    assert!(
        what.contains("121") && next_step.contains("older than redb 1.0"),
        "{what}; {next_step}"
    );
}

#[test]
fn a_redb_file_without_a_raft_log_is_refused_with_a_list_of_its_tables() {
    for name in ["not-raft", "schema-multimap"] {
        match open_file(&support::redb("redb-schema", name)) {
            Err(StoreError::NotFound { seen, .. }) => {
                let has = |word| seen.iter().any(|line: &String| line.contains(word));
                assert!(has("table ") && has("rows"), "{name}: {seen:?}");
            }
            Err(other) => panic!("{name}: {other}"),
            Ok(_) => panic!("{name} is no Raft log"),
        }
    }
    for (name, message) in [("zero-length", "an empty file"), ("no-tables", "with no tables")] {
        let Err(StoreError::NotFound { reason, .. }) =
            open_file(&support::redb("redb-empty", name))
        else {
            panic!("{name}: not found")
        };
        assert!(reason.contains(message), "{reason}");
    }
}

#[test]
fn the_record_scan_covers_every_entry_and_all_damage() {
    for (archive, name, entries, damaged) in [
        ("redb-basic", "synth", 400, vec![]),
        ("redb-damaged", "dmg-leaf-value", 399, vec![Some((151, 151))]),
        // The damaged leaf comes after the last key in its branch page, so no key shows where the
        // damaged range ends.
        ("redb-damaged", "dmg-zero-leaf", 394, vec![None]),
        ("redb-damaged", "dmg-cut-page", 397, vec![Some((109, 111))]),
        // The damaged page holds state keys, not entries.
        ("redb-damaged", "dmg-zero-conf", 400, vec![None]),
    ] {
        let opened = open_file(&support::redb(archive, name)).expect("opens");
        let mut live_entries = 0;
        let mut damaged_ranges = Vec::new();
        let scanned = opened.store.scan(&mut |record| {
            match record.status {
                RecordStatus::Damaged => {
                    assert_eq!(record.checksum, RecordChecksum::Bad);
                    let indexes = record.range.map(|range| (range.first().0, range.last().0));
                    damaged_ranges.push(indexes);
                }
                _ if record.kind == "leaf logs" => live_entries += record.entries,
                _ => {}
            }
            ControlFlow::Continue(())
        });
        scanned.expect("scan");
        assert_eq!((live_entries, damaged_ranges), (entries, damaged), "{name}");
    }
}

#[test]
fn a_quick_check_finds_damage_above_the_leaves() {
    for name in ["dmg-branch-sum", "dmg-cut-half", "dmg-slot"] {
        let opened = open_file(&support::redb("redb-damaged", name)).expect("opens");
        assert!(!check(opened.store.as_ref(), Level::Quick).findings.is_empty(), "{name}");
    }
    let opened = open_file(&support::redb("redb-twins", "twin-golib-bolt2-churn")).expect("opens");
    let store = opened.store.as_ref();
    let (quick, full) = (check(store, Level::Quick), check(store, Level::Full));
    assert!(quick.checked_bytes * 2 < full.checked_bytes, "most leaves are not read");
    assert_eq!(quick.counts[0], full.counts[0], "all leaves are counted");
}

#[test]
fn a_range_of_entries_matches_the_same_part_of_the_whole_log() {
    let opened = open_file(&support::redb("redb-twins", "twin-golib-bolt2-churn")).expect("opens");
    let read = |range| -> Vec<Entry> {
        let entries = opened.store.entries(&GroupId::Unnamed, range).expect("entries");
        entries.map(|located| located.expect("sound").entry).collect()
    };
    let all = read(IndexRange::ALL);
    for (first, last) in [(301, 301), (1, 310), (777, 1203), (1597, 9999), (1598, 9999), (0, 3)] {
        let range = IndexRange::new(LogIndex(first), LogIndex(last)).expect("range");
        let expected: Vec<Entry> =
            all.iter().filter(|entry| range.contains(entry.index)).cloned().collect();
        assert_eq!(read(range), expected, "{range}");
        let heads = opened.store.heads(&GroupId::Unnamed, range).expect("heads");
        let heads: Vec<u64> = heads.map(|head| head.expect("sound").head.index.0).collect();
        assert_eq!(heads, expected.iter().map(|entry| entry.index.0).collect::<Vec<u64>>());
    }
}
