//! Tests Raft logs stored in RocksDB databases. Each bundled store comes with a dump of what the
//! owning program reads from it. The store must match that dump, both as it is and after conversion
//! to FastLog.
//!
//! Nacos keeps one database per group, written by the Raft library SOFAJRaft. Old TiKV releases
//! keep the logs of all regions in one database. openraft has only one log.

use std::collections::BTreeMap;
use std::fs;
use std::io::Read;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::support::opening::open;
use data_encoding::HEXLOWER;
use raftlog::model::{Candidate, Entry, GroupId, IndexRange};
use raftlog::store::codec::{Encoding, LeaderIdForm, ValueCodec};
use raftlog::store::{OpenOptions, OpenStore};
use raftlog::vfs::Fs;
use raftlog::vfs::os::{OsClock, OsFs};
use serde_json::Value;
use sha2::{Digest, Sha256};

use crate::support::codes::{IMPOSSIBLE_VALUE, TORN_TAIL};
use crate::support::rocksdb::{ALL, Bundled, D_ENGINE, JRAFT, JRAFT_CUT, OPENRAFT, TIKV, unpack};
use crate::support::{
    advice, expect_exit, fixtures, migrate, raftlog, result_of, run_json, succeed, text,
};

/// What `verify` says if no file records the number of a column family.
const GUESSED: &str = "guessed the numbers of these column families";

/// The lines of a dump: one for the store, one for each group and one for each entry.
fn dump(archive: &str) -> Vec<Value> {
    let packed = fixtures().join("rocksdb").join(format!("{archive}.dump.jsonl.gz"));
    let packed = fs::File::open(packed).expect("a dump");
    let mut lines = String::new();
    flate2::read::GzDecoder::new(packed).read_to_string(&mut lines).expect("text");
    lines.lines().map(|line| serde_json::from_str(line).expect("JSON")).collect()
}

fn opened(path: &Path) -> OpenStore {
    let fs: Arc<dyn Fs> = Arc::new(OsFs);
    let opened = open(&fs, &OsClock, path, &OpenOptions::default());
    opened.unwrap_or_else(|error| panic!("{}: {error}", path.display()))
}

/// The bytes of an entry that its dump describes: the whole entry for openraft, and the payload for
/// all other programs.
fn contents(format: &str, entry: &Entry) -> Vec<u8> {
    if format != "openraft-rocksstore" {
        return entry.payload_bytes().to_vec();
    }
    let mut value = Vec::new();
    let codec = ValueCodec::Openraft(Encoding::Json, LeaderIdForm::TermAndNode);
    codec.encode(entry, &mut value).expect("the value that was read");
    value
}

/// The names that dumps use for this entry's kind.
fn kind_names(entry: &Entry) -> &'static [&'static str] {
    match entry.kind.as_str() {
        "command" => &["normal", "data", "command"],
        "noop" => &["blank", "noop"],
        "configuration" => &["membership", "configuration"],
        "conf-change" => &["conf-change", "config"],
        "conf-change-v2" => &["conf-change-v2"],
        _ => &[],
    }
}

/// Compares every group, state and entry of the store at `path` with a dump.
fn assert_equals_dump(path: &Path, archive: &str) {
    let (dump, opened) = (dump(archive), opened(path));
    let format = dump[0]["format"].as_str().expect("a format");
    let lines = |what: &str| dump.iter().filter(|line| line["t"] == what).collect::<Vec<_>>();
    let (states, mut entries) = (lines("state"), BTreeMap::<u64, Vec<&Value>>::new());
    for entry in lines("entry") {
        entries.entry(entry["group"].as_u64().expect("a group")).or_default().push(entry);
    }
    let groups = opened.store.groups().expect("groups");
    assert_eq!(groups.len(), states.len(), "{archive}: groups");
    for expected in states {
        let number = expected["group"].as_u64().expect("a group");
        let group = match format {
            "tikv-raftdb" => GroupId::named(&number.to_string()),
            _ => GroupId::Unnamed,
        };
        let state = opened.store.state(&group).expect("a state");
        let hard = &expected["hard_state"];
        let what = format!("{archive}: group {number}");
        assert_eq!(state.hard.term.map(|term| term.0), hard["term"].as_u64(), "{what}: term");
        let commit = state.hard.commit.map(|commit| commit.0);
        assert_eq!(commit, hard["commit"].as_u64(), "{what}: commit index");
        let vote = match state.hard.vote.and_then(|vote| vote.candidate) {
            Some(Candidate::Id(id)) => Value::from(id),
            Some(Candidate::Bytes(bytes)) => Value::from(String::from_utf8_lossy(&bytes)),
            None => Value::Null,
        };
        let expected_vote = hard["vote"].get("id").unwrap_or(&hard["vote"]);
        assert_eq!(vote, *expected_vote, "{what}: vote");
        let expected = entries.remove(&number).unwrap_or_default();
        let found: Vec<Entry> = opened
            .store
            .entries(&group, IndexRange::ALL)
            .expect("entries")
            .map(|located| {
                let located = located.expect("an entry");
                assert_eq!(located.faults, [], "{what}");
                located.entry
            })
            .collect();
        assert_eq!(found.len(), expected.len(), "{what}: entries");
        for (entry, expected) in found.iter().zip(expected) {
            let what = format!("{what}, entry {}", entry.index);
            assert_eq!(Some(entry.index.0), expected["index"].as_u64(), "{what}");
            assert_eq!(Some(entry.term.0), expected["term"].as_u64(), "{what}: term");
            let word = expected["kind"].as_str().expect("a kind");
            assert!(
                kind_names(entry).contains(&word),
                "{what}: {} for {word}",
                entry.kind.as_str()
            );
            let contents = contents(format, entry);
            assert_eq!(Some(contents.len() as u64), expected["len"].as_u64(), "{what}: length");
            let digest = HEXLOWER.encode(&Sha256::digest(&contents));
            assert_eq!(Some(digest.as_str()), expected["sha256"].as_str(), "{what}: contents");
        }
        let bounds = state.bounds.map(|range| (range.first(), range.last()));
        let ends = found.first().zip(found.last()).map(|(a, b)| (a.index, b.index));
        assert_eq!(bounds, ends, "{archive}: first and last index of group {number}");
    }
}

#[test]
fn every_store_matches_its_dump_directly_and_after_a_conversion_to_fastlog() {
    let dir = tempfile::tempdir().expect("a directory");
    for store in ALL {
        let path = unpack(store, dir.path());
        assert_equals_dump(&path, store.0);
        let target = dir.path().join(format!("{}.fastlog", store.0));
        let target = migrate(&path, target, "fastlog", &[]);
        assert_equals_dump(&target, store.0);
    }
}

/// Runs `verify`, which must exit with `code`. Returns stdout followed by stderr.
fn verify_output(path: &Path, code: i32) -> String {
    let (out, err) = expect_exit(code, &["verify", "-v", text(path)]);
    out + &err
}

/// Nacos does not start with a damaged database. raftlog explains why, and still shows the readable
/// entries.
#[test]
fn damage_to_database_files_is_explained() {
    type Change = fn(&Path);
    // Each row: name, damage, expected exit code of `verify`, text that it must print.
    let damages: [(&str, Change, i32, &str); 5] = [
        ("current", |log| fs::remove_file(log.join("CURRENT")).expect("removed"), 1, "CURRENT"),
        (
            "manifest",
            |log| fs::write(log.join("MANIFEST-000005"), [7; 99]).expect("written"),
            1,
            "Fail to init RocksDBLogStorage",
        ),
        (
            "no-logs",
            |log| fs::remove_file(log.join("000004.log")).expect("removed"),
            1,
            "all entries are missing",
        ),
        (
            "middle",
            |log| {
                let path = log.join("000004.log");
                let mut bytes = fs::read(&path).expect("a log");
                bytes[4000] ^= 1;
                fs::write(path, bytes).expect("written");
            },
            1,
            "RocksDB reads the log up to here",
        ),
        (
            "torn",
            |log| {
                let file = fs::OpenOptions::new().write(true).open(log.join("000004.log"));
                let file = file.expect("a log");
                let size = file.metadata().expect("a size").len();
                file.set_len(size - 9).expect("cut");
            },
            3,
            TORN_TAIL,
        ),
    ];
    for (name, damage, code, words) in damages {
        let dir = tempfile::tempdir().expect("a directory");
        let log = unpack(JRAFT, dir.path());
        damage(&log);
        let report = verify_output(&log, code);
        assert!(report.contains(words), "{name}: {report}");
        let opened = opened(&log);
        let entries = opened.store.entries(&GroupId::Unnamed, IndexRange::ALL);
        let entries = entries.expect("entries").filter(Result::is_ok).count();
        let expected = match name {
            "no-logs" => 0,
            "middle" => 42,
            "torn" => 51,
            _ => 70,
        };
        assert_eq!(entries, expected, "{name}");
    }
}

/// The MANIFEST lists the files of a database.
#[test]
fn a_database_with_a_truncated_manifest_still_shows_its_entries() {
    for len in [0, 3, 60, 130] {
        let dir = tempfile::tempdir().expect("a directory");
        let log = unpack(JRAFT, dir.path());
        let manifest = fs::OpenOptions::new().write(true).open(log.join("MANIFEST-000005"));
        manifest.expect("MANIFEST").set_len(len).expect("cut");
        verify_output(&log, 1);
        let opened = opened(&log);
        let entries = opened.store.entries(&GroupId::Unnamed, IndexRange::ALL);
        assert_eq!(entries.expect("entries").flatten().count(), 70, "MANIFEST of {len} bytes");
    }
}

#[test]
fn all_groups_of_a_nacos_server_are_read_together() {
    let dir = tempfile::tempdir().expect("a directory");
    let raft = dir.path().join("nacos/data/protocol/raft");
    for (store, group) in [(JRAFT, "naming_a"), (JRAFT_CUT, "naming_b")] {
        let unpacked = unpack(store, dir.path());
        fs::create_dir_all(&raft).expect("a directory");
        fs::rename(unpacked.parent().expect("a group"), raft.join(group)).expect("moved");
    }
    for path in [dir.path().join("nacos"), raft] {
        let (_, report) = run_json(&["inspect", text(&path)]);
        let groups = report["result"]["groups"].as_array().expect("groups");
        let names: Vec<&str> = groups.iter().filter_map(|group| group["group"].as_str()).collect();
        assert_eq!(names, ["naming_a", "naming_b"], "{report:#}");
        assert!(report.to_string().contains("nacos"), "{report:#}");
    }
}

/// Gives a SOFAJRaft group a snapshot of term 1 without files and members.
fn add_snapshot(group: &Path, index: u8) {
    let dir = group.join(format!("snapshot/snapshot_{index}"));
    fs::create_dir_all(&dir).expect("a directory");
    let meta =
        [b"\0\0\0\x19jraft.LocalSnapshotPbMeta\0\0\0\x06".as_slice(), &[10, 4, 8, index, 16, 1]];
    fs::write(dir.join("__raft_snapshot_meta"), meta.concat()).expect("a file");
}

/// When Nacos does not start, operators often empty or delete the `log` directory.
#[test]
fn verify_reports_what_is_lost_and_what_remains_after_a_nacos_log_is_deleted() {
    for is_removed in [false, true] {
        let dir = tempfile::tempdir().expect("a directory");
        let nacos = dir.path().join("nacos");
        let raft = nacos.join("data/protocol/raft");
        let add_group = |store: Bundled, name: &str| {
            let unpacked = unpack(store, dir.path());
            fs::create_dir_all(&raft).expect("a directory");
            let group = raft.join(name);
            fs::rename(unpacked.parent().expect("a group"), &group).expect("moved");
            group
        };
        let lost = add_group(JRAFT, "naming_a");
        add_snapshot(&lost, 40);
        fs::remove_dir_all(lost.join("log")).expect("removed");
        if !is_removed {
            fs::create_dir(lost.join("log")).expect("a directory");
        }
        for path in [&nacos, &raft, &lost] {
            let report = verify_output(path, 1);
            for words in ["all entries are missing", "the snapshot up to 40", "may vote twice"] {
                assert!(report.contains(words), "{}: {words}: {report}", path.display());
            }
            let (_, report) = run_json(&["inspect", text(path)]);
            let hard = &report["result"]["groups"][0]["hard_state"];
            assert_eq!(hard["term"], 2, "{report:#}");
        }
        // The other groups are still read.
        add_group(JRAFT_CUT, "naming_b");
        let report = verify_output(&nacos, 1);
        assert!(report.contains("the snapshot up to 40"), "{report}");
        let (_, report) = run_json(&["inspect", text(&nacos)]);
        assert_eq!(report["result"]["groups"][1]["last_index"], 75, "{report:#}");
    }
}

#[test]
fn a_nacos_group_that_lost_files_is_not_skipped() {
    let dir = tempfile::tempdir().expect("a directory");
    let nacos = dir.path().join("nacos");
    let raft = nacos.join("data/protocol/raft");
    fs::create_dir_all(&raft).expect("a directory");
    for (store, group) in [(JRAFT, "naming_a"), (JRAFT_CUT, "naming_b"), (JRAFT, "naming_c")] {
        let unpacked = unpack(store, dir.path());
        fs::rename(unpacked.parent().expect("a group"), raft.join(group)).expect("moved");
    }
    let (lost, copy) = (raft.join("naming_c"), dir.path().join("copy"));
    fs::remove_dir_all(lost.join("meta-data")).expect("removed");
    assert!(verify_output(&nacos, 1).contains("may vote twice"));
    // Move the groups away from Nacos's usual path. `naming_c` has lost its `meta-data`, but it is
    // still recognised as a group because the directories next to it are groups.
    fs::rename(&raft, &copy).expect("moved");
    let (_, report) = run_json(&["inspect", text(&copy)]);
    assert_eq!(report["result"]["groups"][2]["last_index"], 70, "{report:#}");
    fs::rename(&copy, &raft).expect("moved");
    fs::remove_dir_all(lost.join("log")).expect("removed");
    fs::create_dir(lost.join("log")).expect("a directory");
    assert!(verify_output(&nacos, 1).contains("all entries are missing"));
}

#[test]
fn verify_reports_a_compacted_nacos_log_without_its_snapshot() {
    let dir = tempfile::tempdir().expect("a directory");
    let raft = dir.path().join("nacos/data/protocol/raft");
    fs::create_dir_all(&raft).expect("a directory");
    let (unpacked, group) = (unpack(JRAFT_CUT, dir.path()), raft.join("naming_a"));
    fs::rename(unpacked.parent().expect("a group"), &group).expect("moved");
    assert!(verify_output(&group, 1).contains("its snapshot is missing: SOFAJRaft does not start"));
    for (index, code) in [(19, 1), (20, 0)] {
        add_snapshot(&group, index);
        assert_eq!(verify_output(&group, code).contains("snapshot ends at 19"), code == 1);
    }
}

#[test]
fn a_group_without_its_vote_is_not_called_sound() {
    let dir = tempfile::tempdir().expect("a directory");
    let log = unpack(JRAFT, dir.path());
    fs::remove_file(log.with_file_name("meta-data").join("raft_meta")).expect("removed");
    assert!(verify_output(&log, 1).contains("may vote twice"));
}

#[test]
fn zeros_in_the_voted_for_address_are_reported_as_damage() {
    let dir = tempfile::tempdir().expect("a directory");
    let log = unpack(JRAFT, dir.path());
    let path = log.with_file_name("meta-data").join("raft_meta");
    let mut bytes = fs::read(&path).expect("a file");
    let end = bytes.len();
    bytes[end - 9..].fill(0);
    fs::write(&path, bytes).expect("damaged");
    assert!(verify_output(&log, 1).contains(IMPOSSIBLE_VALUE));
}

/// logrotate may compress RocksDB's write-ahead logs, because their names end in `.log` too.
#[test]
fn verify_suggests_unpacking_a_compressed_write_ahead_log() {
    let dir = tempfile::tempdir().expect("a directory");
    let path = unpack(JRAFT, dir.path());
    let files = fs::read_dir(&path).expect("files").map(|file| file.expect("a file").path());
    let logs: Vec<PathBuf> =
        files.filter(|file| file.extension().is_some_and(|end| end == "log")).collect();
    let packed = logs[0].with_extension("log.gz");
    fs::rename(&logs[0], &packed).expect("renamed");
    let report = verify_output(&path, 1);
    assert!(
        crate::support::command_after(&report, "unpack it first").ends_with("--remedy rearrange"),
        "{report}"
    );
    // A compressed copy next to the original is harmless.
    fs::copy(&packed, &logs[0]).expect("copied");
    assert_eq!(advice::problems_and_remedies(&path), [""; 0]);
    assert_eq!(advice::options(&path), ["start"]);
}

#[test]
fn a_missing_table_is_reported_once() {
    let dir = tempfile::tempdir().expect("a directory");
    let path = unpack(TIKV, dir.path());
    fs::remove_file(path.join("000009.sst")).expect("removed");
    assert_eq!(verify_output(&path, 1).matches("000009.sst is missing").count(), 1);
}

#[test]
fn a_log_is_read_even_if_the_current_file_and_the_manifest_are_missing() {
    for store in [OPENRAFT, TIKV] {
        let dir = tempfile::tempdir().expect("a directory");
        let path = unpack(store, dir.path());
        let (_, before) = run_json(&["inspect", text(&path)]);
        for file in fs::read_dir(&path).expect("files") {
            let file = file.expect("a file");
            let name = file.file_name().into_string().expect("a name");
            if name == "CURRENT" || name.starts_with("MANIFEST") {
                fs::remove_file(file.path()).expect("removed");
            }
        }
        let (code, after) = run_json(&["inspect", text(&path)]);
        assert_eq!(code, 1, "{after:#}");
        let [before, after] = [&before, &after].map(|report| &report["result"]["groups"][0]);
        assert_eq!(after["last_index"], before["last_index"], "{after:#}");
    }
}

#[test]
fn a_database_without_a_raft_log_is_refused() {
    let dir = tempfile::tempdir().expect("a directory");
    let storage = unpack(D_ENGINE, dir.path());
    let data = storage.with_file_name("state_machine");
    let (code, _, err) = result_of(&raftlog(["inspect", text(&data)]));
    assert_eq!(code, 10, "{err}");
    assert!(err.contains("rocksdb"), "{err}");
}

#[test]
fn the_lock_of_a_running_server_is_respected() {
    let dir = tempfile::tempdir().expect("a directory");
    let log = unpack(JRAFT, dir.path());
    let lock = fs::OpenOptions::new().write(true).open(log.join("LOCK")).expect("LOCK");
    rustix::fs::fcntl_lock(&lock, rustix::fs::FlockOperation::LockExclusive).expect("locked");
    let (code, _, err) = result_of(&raftlog(["verify", text(&log)]));
    assert_eq!(code, 11, "{err}");
}

/// Earlier raftlog releases exposed the stable key `hard_state` and wrote it to their copies.
#[test]
fn tikv_regions_keep_their_hard_state_as_a_stable_key() {
    let dir = tempfile::tempdir().expect("a directory");
    let path = unpack(TIKV, dir.path());
    let copy = migrate(&path, dir.path().join("copy"), "fastlog", &[]);
    for store in [&path, &copy] {
        let (_, report) = run_json(&["inspect", text(store), "--state"]);
        let groups = report["result"]["groups"].as_array().expect("groups");
        let values = groups.iter().map(|group| &group["stable"]["hard_state"]["hex"]);
        let expected = ["08091004181d", "080810031821", "080810031821", "080810031821"];
        assert_eq!(values.collect::<Vec<_>>(), expected, "{report:#}");
    }
    succeed(&["diff", text(&path), text(&copy)]);
}

#[test]
fn an_openraft_log_keeps_its_term_and_vote_in_redb() {
    let dir = tempfile::tempdir().expect("a directory");
    let path = unpack(OPENRAFT, dir.path());
    let fastlog = migrate(&path, dir.path().join("fastlog"), "fastlog", &[]);
    for (source, name) in [(&path, "a.redb"), (&fastlog, "b.redb")] {
        let target = migrate(source, dir.path().join(name), "redb", &[]);
        let (code, report) = run_json(&["inspect", text(&target)]);
        let group = &report["result"]["groups"][0];
        assert_eq!((code, &group["hard_state"]["term"]), (0, &Value::from(3)), "{report:#}");
        assert_eq!(group["hard_state"]["vote"]["candidate"], "1", "{report:#}");
        succeed(&["diff", text(&path), text(&target)]);
    }
}

/// openraft logs start at index 0. Programs that read BoltDB or raft-engine start at 1.
#[test]
fn if_a_format_cannot_hold_entry_0_the_error_names_one_that_can() {
    let dir = tempfile::tempdir().expect("a directory");
    let path = unpack(OPENRAFT, dir.path());
    let formats = succeed(&["formats"]);
    let formats = formats.split_whitespace().collect::<Vec<_>>().join(" ");
    for format in ["boltdb", "raft-engine"] {
        let target = dir.path().join(format);
        let (_, err) = expect_exit(12, &["migrate", text(&path), text(&target), "--to", format]);
        assert!(err.contains(&format!("a target in {format} begins at index 1")), "{err}");
        assert!(err.contains("--to fastlog"), "{err}");
        let line = formats.split(&format!("{format} can store ")).nth(1).expect("a line");
        let line = line.split(" can store ").next().expect("its end");
        assert!(line.contains("indexes from 1, or from 0 if"), "{line}");
    }
}

/// The OPTIONS file lists column families without their numbers. RocksDB's info log (`LOG`) shows
/// which number a dropped family had.
#[test]
fn rows_stay_in_their_column_family_if_another_one_was_dropped_and_the_manifest_is_lost() {
    let dir = tempfile::tempdir().expect("a directory");
    let path = unpack(OPENRAFT, dir.path());
    let (_, before) = run_json(&["inspect", text(&path)]);
    fs::remove_file(path.join("MANIFEST-000005")).expect("removed");
    let options = path.join("OPTIONS-000015");
    let named = fs::read_to_string(&options).expect("options");
    fs::write(&options, named.replace("[CFOptions \"sm_meta\"]", "")).expect("written");
    let messages = "\
        2026/12/21-18:11:44.5 14 [db/version_set.cc:6133] Column family [default] (ID 0), log number is 0\n\
        2026/12/21-18:11:44.6 14 [db/db_impl/db_impl.cc:3653] Created column family [meta] (ID 1)\n\
        2026/12/21-18:11:44.6 14 [db/db_impl/db_impl.cc:3653] Created column family [sm_meta] (ID 2)\n\
        2026/12/21-18:11:44.6 14 [db/db_impl/db_impl.cc:3653] Created column family [sm_data] (ID 3)\n\
        2026/12/21-18:11:44.6 14 [db/db_impl/db_impl.cc:3653] Created column family [logs] (ID 4)\n\
        2026/12/21-18:11:44.7 14 [db/db_impl/db_impl.cc:3770] Dropped column family with id 2\n";
    fs::write(path.join("LOG.old.1766340704526297"), messages).expect("written");
    let (code, after) = run_json(&["inspect", text(&path)]);
    assert_eq!(code, 1, "{after:#}");
    let [before, after] = [&before, &after].map(|report| &report["result"]["groups"][0]);
    assert_eq!(after["last_index"], before["last_index"], "{after:#}");
    assert_eq!(after["hard_state"], before["hard_state"], "{after:#}");
    assert!(!verify_output(&path, 1).contains(GUESSED));
}

#[test]
fn a_damaged_last_record_does_not_pass_for_one_of_an_older_log() {
    const TYPE_OF_LAST_RECORD: usize = 5793;
    let dir = tempfile::tempdir().expect("directory");
    let path = unpack(JRAFT, dir.path());
    let mut log = fs::read(path.join("000004.log")).expect("read");
    // Type 1 is a whole record, and type 5 is one in a recycled log.
    assert_eq!(std::mem::replace(&mut log[TYPE_OF_LAST_RECORD], 5), 1);
    fs::write(path.join("000004.log"), log).expect("written");
    let (code, report) = run_json(&["verify", text(&path)]);
    assert!(matches!(code, 1 | 3), "{report:#}");
}

#[test]
fn verify_reports_guessed_column_family_numbers() {
    let dir = tempfile::tempdir().expect("a directory");
    let path = unpack(JRAFT, dir.path());
    fs::remove_file(path.join("MANIFEST-000005")).expect("removed");
    let report = verify_output(&path, 1);
    assert!(report.contains(&format!("{GUESSED}: Configuration")), "{report}");
}

/// One damaged block holds entries of four regions.
#[test]
fn every_region_with_entries_in_a_damaged_block_is_named() {
    let dir = tempfile::tempdir().expect("directory");
    let [path, sound] = ["damaged", "sound"].map(|name| unpack(TIKV, &dir.path().join(name)));
    let table = path.join("000009.sst");
    let mut bytes = fs::read(&table).expect("read");
    bytes[5_267] ^= 0x10;
    fs::write(&table, bytes).expect("written");
    for arguments in
        [&["inspect", "--entries", text(&path)][..], &["diff", "-v", text(&path), text(&sound)]]
    {
        let (out, _) = expect_exit(1, arguments);
        for region in [2, 10, 14, 1_000_000_007] {
            assert!(out.contains(&format!("group {region}, ")), "{arguments:?}: {out}");
        }
        // One message for each region, and one for the block itself.
        assert_eq!(out.matches("checksum mismatch").count(), 5, "{arguments:?}: {out}");
    }
}

/// The bundled database has rows in column families 1 (`meta`) and 4 (`logs`). The test removes the
/// MANIFEST and writes its own info log (`LOG`). That info log never mentions number 4, and in one
/// case it lists an outdated number for `logs`.
#[test]
fn a_guessed_column_family_number_does_not_collide_with_another_family() {
    let old_logs = "[default] (ID 0) [meta] (ID 1) [logs] (ID 2) [sm_data] (ID 3)";
    let other_family = "[default] (ID 0) [meta] (ID 1) [sm_meta] (ID 2)";
    // Each row: families removed from OPTIONS, info log contents, families whose numbers raftlog
    // must guess.
    for (dropped, messages, guessed) in [
        (&["sm_meta"][..], old_logs, "logs"),
        (&["sm_meta"][..], other_family, "sm_data, logs"),
        (&["sm_meta", "sm_data"][..], "", "meta, logs"),
    ] {
        let dir = tempfile::tempdir().expect("a directory");
        let path = unpack(OPENRAFT, dir.path());
        let (_, before) = run_json(&["inspect", text(&path)]);
        fs::remove_file(path.join("MANIFEST-000005")).expect("removed");
        let options = path.join("OPTIONS-000015");
        let mut names = fs::read_to_string(&options).expect("options");
        for name in dropped {
            names = names.replace(&format!("[CFOptions \"{name}\"]"), "");
        }
        fs::write(&options, names).expect("written");
        let messages = messages.replace(") ", ")\n").replace('[', "Created column family [");
        fs::write(path.join("LOG"), messages).expect("written");
        let (_, after) = run_json(&["inspect", text(&path)]);
        let [before, after] = [&before, &after].map(|report| &report["result"]["groups"][0]);
        assert_eq!(after["last_index"], before["last_index"], "{guessed}: {after:#}");
        assert_eq!(after["hard_state"], before["hard_state"], "{guessed}: {after:#}");
        let report = verify_output(&path, 1);
        let guessed = format!("{GUESSED}: {guessed}. If");
        assert!(report.contains(&guessed), "{report}");
    }
}

/// RocksDB can keep values in blob files, which raftlog does not read.
#[test]
fn a_database_with_blob_files_is_unsupported_and_not_damaged() {
    let dir = tempfile::tempdir().expect("directory");
    let report = verify_output(&unpack(("blobs", "blobs"), dir.path()), 15);
    assert!(report.contains("blob files") && !report.contains("R119"), "{report}");
}

/// A CRC-32C as RocksDB stores it.
fn masked_crc(bytes: &[u8]) -> [u8; 4] {
    crc32c::crc32c(bytes).rotate_right(15).wrapping_add(0xa282_ead8).to_le_bytes()
}

/// Appends a record to a small write-ahead log or MANIFEST.
fn append_record(path: &Path, contents: &[u8]) {
    let covered = [&[1], contents].concat();
    let len = u16::try_from(contents.len()).expect("a small record").to_le_bytes();
    let before = fs::read(path).expect("read");
    fs::write(path, [&before[..], &masked_crc(&covered), &len, &covered].concat())
        .expect("written");
}

/// Appends a write batch with one operation to the bundled write-ahead log in `dir`.
fn append_batch(dir: &Path, operation: &[u8]) {
    let batch = [&1_000u64.to_le_bytes()[..], &1u32.to_le_bytes(), operation].concat();
    append_record(&dir.join("000004.log"), &batch);
}

#[test]
fn an_unknown_operation_with_a_valid_checksum_is_unsupported_and_not_damage() {
    // The first operation puts a wide column, and has a key and a value. The second is the marker
    // that begins a two-phase commit.
    for operation in [&[22, 1, b'k', 1, b'v'][..], &[9]] {
        let dir = tempfile::tempdir().expect("directory");
        let log = unpack(JRAFT, dir.path());
        append_batch(&log, operation);
        let report = verify_output(&log, 15);
        assert!(report.contains(&format!("type {}", operation[0])), "{report}");
        assert!(report.contains("000004.log") && report.contains("byte 7373"), "{report}");
    }
}

#[test]
fn an_entry_whose_value_is_in_a_blob_file_is_unsupported_and_not_damage() {
    let dir = tempfile::tempdir().expect("directory");
    let log = unpack(JRAFT, dir.path());
    // Operation 17 is a reference to a blob file. Its key is the index of an entry.
    append_batch(&log, &[&[17, 8][..], &1000u64.to_be_bytes(), &[1, b'v']].concat());
    let report = verify_output(&log, 15);
    assert!(report.contains("a value in a blob file"), "{report}");
}

/// Size of an SST file's footer.
const FOOTER_BYTES: usize = 53;

/// Rewrites a table's footer and returns its offset. The first byte of the footer, the checksum
/// type, is kept. After it come the bytes `start`, zero padding and the format `version`.
fn replace_footer(table: &mut [u8], start: &[u8], version: u8) -> usize {
    let at = table.len() - FOOTER_BYTES;
    table[at + 1..at + 41].fill(0);
    table[at + 1..][..start.len()].copy_from_slice(start);
    table[at + 41] = version;
    at
}

#[test]
fn a_table_with_an_unknown_feature_is_damaged_only_if_its_checksum_is_wrong() {
    // Each change returns the offset of the checksum that covers it.
    type Change = fn(&mut [u8]) -> usize;
    let changes: [(&str, Change); 3] = [
        ("found zlib", |table| {
            let ends_block = |at: &usize| table[*at..][..4] == masked_crc(&table[..*at]);
            let end = (1..table.len() - 4).find(ends_block).expect("the first block");
            table[end - 1] = 2;
            let crc = masked_crc(&table[..end]);
            table[end..][..4].copy_from_slice(&crc);
            end
        }),
        ("found a dictionary", |table| {
            // A meta index block with one row and one restart point, then its compression type.
            let restarts = [0, 0, 0, 0, 1, 0, 0, 0];
            let block = [&[0, 24, 2], &b"rocksdb.compression_dict"[..], &[0, 0], &restarts, &[0]];
            let block = block.concat();
            table[..block.len() + 4].copy_from_slice(&[&block[..], &masked_crc(&block)].concat());
            replace_footer(table, &[0, u8::try_from(block.len() - 1).expect("small")], 2);
            block.len()
        }),
        ("found 8", |table| {
            let at = replace_footer(table, &[0x3e, 0, 0x7a, 0], 8);
            let crc = masked_crc(&table[at..]);
            table[at + 5..][..4].copy_from_slice(&crc);
            at + 5
        }),
    ];
    for (words, change) in changes {
        let dir = tempfile::tempdir().expect("directory");
        let path = unpack(TIKV, dir.path());
        let file = path.join("000009.sst");
        let mut table = fs::read(&file).expect("read");
        let checksum_at = change(&mut table);
        fs::write(&file, &table).expect("written");
        let report = verify_output(&path, 15);
        assert!(report.contains(words) && report.contains("000009.sst"), "{report}");
        // Empty the write-ahead log, as if its rows had been flushed to the table. Then no readable
        // row shows which program owns the database, but the unknown feature must still be
        // reported.
        let log = path.join("000008.log");
        let logged = fs::read(&log).expect("read");
        fs::write(&log, b"").expect("written");
        assert!(verify_output(&path, 15).contains(words), "{words}");
        fs::write(&log, logged).expect("written");
        let archive = dir.path().join("backup.tar.gz");
        let (_, out, err) = result_of(&raftlog(["backup", text(&path), text(&archive)]));
        assert!(archive.exists(), "{words}: {out}{err}");
        table[checksum_at] ^= 1;
        fs::write(&file, &table).expect("written");
        assert!(verify_output(&path, 1).contains("R119"), "{words}");
    }
}

/// In a copied database, the OPTIONS file still names the original's write-ahead log directory.
#[test]
fn a_copy_without_its_write_ahead_log_is_not_called_sound() {
    let dir = tempfile::tempdir().expect("directory");
    let [original, copy] = ["original", "copy"].map(|name| unpack(JRAFT, &dir.path().join(name)));
    let options = copy.join("OPTIONS-000007");
    let written = fs::read_to_string(&options).expect("options");
    let set_log_dir = |dir: &Path| {
        let changed = format!("[DBOptions]\n  wal_dir={}", text(dir));
        fs::write(&options, written.replace("[DBOptions]", &changed)).expect("written");
    };
    set_log_dir(&original);
    verify_output(&copy, 0);
    let log_dir = dir.path().join("wal");
    fs::create_dir(&log_dir).expect("directory");
    fs::rename(copy.join("000004.log"), log_dir.join("000004.log")).expect("moved");
    let report = verify_output(&copy, 1);
    assert!(report.contains("R116") && report.contains(text(&original)), "{report}");
    // The server may really keep its write-ahead logs in a separate directory.
    set_log_dir(&log_dir);
    let report = verify_output(&copy, 3);
    assert!(report.contains("70 entries") && report.contains(text(&log_dir)), "{report}");
}

/// SOFAJRaft saves a new first index immediately, and deletes the rows below it later.
#[test]
fn rows_below_the_first_index_are_ignored_even_if_no_other_row_is_left() {
    let dir = tempfile::tempdir().expect("directory");
    let log = unpack(JRAFT, dir.path());
    // A put in column family 1.
    let put = [&[5, 1, 18], &b"meta/firstLogIndex"[..], &[8], &71u64.to_be_bytes()];
    append_batch(&log, &put.concat());
    let store = opened(&log).store;
    assert_eq!(store.state(&GroupId::Unnamed).expect("a state").bounds, None);
    assert_eq!(store.entries(&GroupId::Unnamed, IndexRange::ALL).expect("entries").count(), 0);
}

#[test]
fn a_lost_table_does_not_hide_newer_d_engine_entries() {
    let dir = tempfile::tempdir().expect("directory");
    let path = unpack(("d-engine-plain", "rocksdb-plain"), dir.path());
    // A length-prefixed key, with the type and sequence number of an old put.
    let key = |index: u64| [&[16][..], &index.to_be_bytes(), &[1, 0, 0, 0, 0, 0, 0, 0]].concat();
    // Add table 99 (indexes 30 to 50) to level 0 of column family 1. The file does not exist.
    let edit = [&[0xc8, 1, 1, 100, 0, 99, 100][..], &key(30), &key(50), &[0, 0]].concat();
    append_record(&path.join("MANIFEST-000005"), &edit);
    let (code, report) = run_json(&["inspect", text(&path)]);
    assert_eq!((code, &report["result"]["groups"][0]["last_index"]), (1, &40.into()), "{report:#}");
    assert!(verify_output(&path, 1).contains("000099.sst is missing"));
}

/// Unpacks a TiKV data directory and appends `operation` to the write-ahead log of its `db`. Even
/// without `operation`, this directory has a fault in region 14 that would keep TiKV from starting.
fn tikv_with_operation(dir: &Path, operation: &[u8]) -> PathBuf {
    let store = crate::support::raft_engine::unpacked("tikv-store", dir);
    let batch = [&1u64.to_le_bytes()[..], &1u32.to_le_bytes(), operation].concat();
    append_record(&store.join("db/000014.log"), &batch);
    store
}

#[test]
fn an_unsupported_tikv_db_is_a_warning_and_hides_no_damage() {
    let dir = tempfile::tempdir().expect("directory");
    // A wide column.
    let store = tikv_with_operation(dir.path(), &[22, 1, b'k', 1, b'v']);
    let report = verify_output(&store, 3);
    assert!(report.contains("R128") && report.contains("type 22"), "{report}");
    for number in 15..=17 {
        fs::remove_file(store.join(format!("db/0000{number}.sst"))).expect("removed");
    }
    let report = verify_output(&store, 1);
    assert!(report.contains("R128") && report.contains(".sst is missing"), "{report}");
}

#[test]
fn tikv_regions_are_checked_even_if_the_user_data_cannot_be_read() {
    // Blob file references, without and with a column family number.
    for operation in [&[17, 1, b'z', 1, b'v'][..], &[16, 0, 1, b'z', 1, b'v']] {
        let dir = tempfile::tempdir().expect("directory");
        let store = tikv_with_operation(dir.path(), operation);
        let report = verify_output(&store, 1);
        assert!(report.contains("R118") && !report.contains("R128"), "{report}");
        // Change the comparator of the `default` column family.
        append_record(&store.join("db/MANIFEST-000005"), &[1, 1, b'x']);
        let report = verify_output(&store, 1);
        assert!(report.contains("R118") && report.contains("R128"), "{report}");
    }
}

#[test]
fn a_tikv_raftdb_with_only_unknown_operations_is_unsupported() {
    let dir = tempfile::tempdir().expect("directory");
    let log = dir.path().join("raft");
    fs::rename(unpack(TIKV, dir.path()), &log).expect("renamed");
    // Remove table 9 from level 0 of column family 0.
    append_record(&log.join("MANIFEST-000005"), &[6, 0, 9]);
    fs::write(log.join("000008.log"), b"").expect("written");
    append_record(&log.join("000008.log"), &[&[0; 12][..], &[9]].concat());
    assert!(verify_output(&log, 15).contains("type 9"));
}
