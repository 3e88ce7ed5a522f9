//! Runs the `raftlog` program on raft-engine directories, where TiKV keeps one log per region.
//! Every bundled directory is compared with a dump made by raft-engine, and some are converted to
//! and from other formats. Also tests what raftlog reports for directories that stop TiKV from
//! starting.

use std::fs;
use std::path::Path;
use std::process::Command;
use std::sync::Arc;

use raftlog::model::{
    Candidate, Entry, EntryKind, GroupId, HardState, LogIndex, LogState, StableValue, Term, Vote,
};
use raftlog::store::open::create_sink;
use raftlog::store::target::Target;
use raftlog::store::{Format, SinkOptions};
use raftlog::vfs::os::OsFs;
use rustix::fs::{FlockOperation, flock};
use serde_json::{Value, json};

use crate::support::case::Case;
use crate::support::codes::{DAMAGE, STATE_MACHINE_DIFFERS, UNKNOWN_TYPE};
use crate::support::etcd::contents;
use crate::support::etcd_builder::{bytes, numbers};
use crate::support::raft_engine::{DUMPED, batches, dumped, inspected, unpacked};
use crate::support::stores::write_large_log;
use crate::support::{
    advice, ci_or_deep, fixtures, inspect_entries, migrate, peak_kib, printed_by, raftlog,
    raftlog_path, result_of, rocksdb, run_json, text,
};

/// The length of a log file's header.
const HEADER_BYTES: usize = 69;

#[test]
fn every_bundled_store_matches_the_dump_of_its_library() {
    let dir = tempfile::tempdir().expect("directory");
    for name in DUMPED {
        let path = unpacked(name, dir.path());
        let before = contents(&path);
        assert!(!before.is_empty());
        assert_eq!(inspected(&path), dumped(name), "{name}");
        // An incomplete write at the end is a warning.
        let code = if name == "torn-entries" { 3 } else { 0 };
        printed_by(code, &["verify", text(&path)]);
        assert!(contents(&path) == before, "{name} was changed");
    }
}

#[test]
fn regions_survive_a_conversion_to_fastlog_and_back() {
    let dir = tempfile::tempdir().expect("directory");
    for name in ["tikv", "compacted"] {
        let path = unpacked(name, dir.path());
        let log = migrate(&path, dir.path().join(format!("{name}.fastlog")), "fastlog", &[]);
        assert_eq!(inspected(&log), dumped(name), "{name}");
        let back = migrate(&log, dir.path().join(format!("{name}.back")), "raft-engine", &[]);
        assert_eq!(inspected(&back), dumped(name), "{name}");
        printed_by(0, &["diff", text(&path), text(&back)]);
    }
}

#[test]
fn a_group_that_needs_several_batches_is_converted() {
    let case = Case::empty();
    write_large_log(Format::FastLog, &case.path("log"), 300, 1000);
    case.raftlog(
        0,
        "migrate log engine --to raft-engine --allow-loss appended-at,vote-candidate,entry-kind",
    );
    let payloads = |log: &str| -> Vec<Value> {
        let entries = inspect_entries(&case.path(log), &["--payload", "hex"], &[0]);
        entries
            .iter()
            .map(|entry| json!([entry["index"], entry["data_hex"].as_str().unwrap()]))
            .collect()
    };
    assert_eq!(payloads("engine").len(), 300);
    assert_eq!(payloads("engine"), payloads("log"));
}

#[test]
fn a_log_of_another_program_can_be_converted_to_a_region() {
    let dir = tempfile::tempdir().expect("directory");
    let from = fixtures().join("dkron/raft.redb");
    let path = dir.path().join("log");
    let command = ["migrate", text(&from), text(&path), "--to", "raft-engine"];
    // raft-engine cannot hold everything in this log, so the losses have to be accepted.
    printed_by(12, &command);
    let losses = ["--allow-loss", "appended-at,vote-candidate,entry-kind"];
    printed_by(0, &[&command[..], &losses].concat());
    // TiKV does not know the type of hashicorp/raft's configuration entries.
    assert!(printed_by(3, &["verify", text(&path)]).contains(UNKNOWN_TYPE));
    let (_, seen) = run_json(&["inspect", text(&path)]);
    assert_eq!(seen["result"]["groups"][0]["last_index"], 613);
}

#[test]
fn a_damaged_batch_is_reported_and_corrected() {
    let dir = tempfile::tempdir().expect("directory");
    let path = unpacked("damaged-footer", dir.path());
    let output = printed_by(1, &["verify", text(&path)]);
    assert!(output.contains(DAMAGE) && output.contains("the server refuses to start"), "{output}");
    let repaired = dir.path().join("repaired");
    printed_by(3, &["repair", text(&path), "--out", text(&repaired)]);
    assert_eq!(inspected(&repaired), dumped("rotated"));
    printed_by(0, &["verify", text(&repaired)]);
}

#[test]
fn a_damaged_file_header_is_corrected_and_reported_once() {
    let dir = tempfile::tempdir().expect("directory");
    let path = unpacked("rotated", dir.path());
    let newest = path.join("0000000000000004.raftlog");
    let mut bytes = fs::read(&newest).expect("the newest file");
    bytes[..16].fill(0);
    fs::write(&newest, bytes).expect("damaged");
    let repaired = dir.path().join("repaired");
    let output = printed_by(3, &["repair", text(&path), "--out", text(&repaired)]);
    assert!(
        output.contains("1 location had wrong bytes, which are fixed in the new log"),
        "{output}"
    );
    assert_eq!(inspected(&repaired), dumped("rotated"));
}

/// The newest file may have held entries or votes before it was zeroed, and raftlog cannot rule
/// that out.
#[test]
fn a_log_whose_newest_file_is_zeroed_is_not_reported_as_complete() {
    let dir = tempfile::tempdir().expect("directory");
    let path = unpacked("rotated", dir.path());
    let newest = path.join("0000000000000004.raftlog");
    let len = fs::read(&newest).expect("the newest file").len();
    fs::write(&newest, vec![0; len]).expect("damaged");
    let repaired = dir.path().join("repaired");
    let output = printed_by(4, &["repair", text(&path), "--out", text(&repaired)]);
    assert!(output.contains("PARTIAL"), "{output}");
    assert!(output.contains("compare with another node's log"), "{output}");
    // raftlog must not suggest replacing the log with the result.
    assert_eq!(advice::repair_plan(&path)["remedy"]["name"], "rejoin");
}

#[test]
fn a_tikv_data_directory_is_recognised() {
    let dir = tempfile::tempdir().expect("directory");
    let path = unpacked("tikv-store", dir.path());
    let output = result_of(&raftlog(["inspect", text(&path)])).1;
    assert!(output.contains("TiKV data directory"), "{output}");
    assert!(output.contains("TiKV 6.1 and later"), "{output}");
    let engine = path.join("raft-engine");
    assert!(result_of(&raftlog(["inspect", text(&engine)])).1.contains("TiKV data directory"));
    // TiKV has these two files if it encrypts its log.
    for name in ["file.dict", "key.dict"] {
        fs::write(path.join(name), b"x").expect("written");
    }
    for (file, _) in contents(&engine) {
        fs::write(file, b"an encrypted file").expect("written");
    }
    assert!(printed_by(15, &["verify", text(&path)]).contains("encrypted"));
}

/// Starts writing a raft-engine store at `path`.
fn new_store(path: &Path) -> Box<dyn raftlog::store::LogSink> {
    let replace_partial = false;
    let target = Target::check(Arc::new(OsFs), path, replace_partial).expect("a target");
    create_sink(Format::RaftEngine, target, &SinkOptions::default()).expect("created")
}

#[test]
fn a_store_of_many_regions_is_read_with_little_memory() {
    let dir = tempfile::tempdir().expect("directory");
    let path = dir.path().join("raft-engine");
    let mut sink = new_store(&path);
    let regions: u64 = ci_or_deep(1_000, 10_000);
    let mut groups: Vec<GroupId> =
        (1..=regions).map(|number| GroupId::named(&number.to_string())).collect();
    groups.sort();
    let entries = [6, 7, 8].map(|index| Entry::command(LogIndex(index), Term(5), &[7; 100]));
    let hard = HardState { term: Some(Term(5)), commit: Some(LogIndex(8)), ..HardState::default() };
    let state = LogState { hard, ..LogState::default() };
    for group in &groups {
        sink.begin_group(group, &state).expect("begun");
        sink.append(&entries).expect("written");
    }
    sink.seal().expect("sealed").publish().expect("published");
    let mut verify = Command::new(raftlog_path());
    let mut verify = verify.args(["verify", "--quiet", text(&path)]).spawn().expect("runs");
    let peak = peak_kib(&mut verify);
    assert!(verify.wait().expect("ended").success());
    assert!(peak < 60 << 10, "{peak} KiB");
}

#[test]
fn a_region_that_stops_tikv_from_starting_is_reported() {
    let dir = tempfile::tempdir().expect("directory");
    let path = unpacked("tikv-store", dir.path());
    let (code, output) = run_json(&["verify", text(&path)]);
    let findings = output["findings"].as_array().expect("findings").iter();
    let errors = findings.filter(|finding| finding["severity"] == "error");
    let errors: Vec<_> = errors.map(|one| (&one["code"], &one["group"], &one["index"])).collect();
    assert_eq!(
        (code, errors),
        (1, vec![(&json!(STATE_MACHINE_DIFFERS), &json!("14"), &json!(52))]),
        "{output:#}"
    );
    let seen = printed_by(1, &["inspect", text(&path)]);
    assert!(seen.contains("this region prevents TiKV from starting"), "{seen}");
    let (_, states) = run_json(&["inspect", text(&path), "--state"]);
    let regions = states["result"]["groups"].as_array().expect("groups").iter();
    let snapshots: Vec<_> = regions.map(|one| &one["snapshot"]["index"]).collect();
    assert_eq!(snapshots, [&json!(null), &json!(20), &json!(5), &json!(5), &json!(5)]);
    // The logs of the other regions are sound.
    printed_by(0, &["verify", text(&path), "--group", "2"]);
    let target = dir.path().join("two");
    printed_by(0, &["migrate", text(&path), text(&target), "--to", "fastlog", "--group", "2"]);
    // Without TiKV's key-value database next to it, the log looks sound.
    printed_by(0, &["verify", "--alone", text(&path.join("raft-engine"))]);
}

/// The test removes the last three batches of the log, as if they had been in a newer file that is
/// gone. The rest of the log is sound.
#[test]
fn a_missing_newest_log_file_is_detected_only_with_the_tikv_database() {
    let dir = tempfile::tempdir().expect("directory");
    let path = unpacked("tikv-store", dir.path());
    let file = path.join("raft-engine/0000000000000001.raftlog");
    let whole = fs::read(&file).expect("read");
    let first_lost = batches(&whole).into_iter().nth_back(2).expect("a batch");
    fs::write(&file, &whole[..first_lost.start]).expect("written");
    let (code, output) = run_json(&["verify", text(&path)]);
    let findings = output["findings"].as_array().expect("findings");
    let is_reported = findings.iter().any(|one| one["group"] == "2" && one["index"] == 60);
    assert!(code == 1 && is_reported, "{output:#}");
    printed_by(0, &["verify", "--alone", text(&path.join("raft-engine"))]);
}

/// Before 6.1, TiKV stored its log in `raft`, a RocksDB database.
#[test]
fn region_states_are_also_read_if_the_tikv_log_is_in_rocksdb() {
    let dir = tempfile::tempdir().expect("directory");
    let path = unpacked("tikv-store", dir.path());
    let log = rocksdb::unpack(rocksdb::TIKV, dir.path());
    fs::rename(log, path.join("raft")).expect("moved");
    let output = printed_by(12, &["inspect", text(&path)]);
    assert!(output.contains("Found multiple raft data sets"), "{output}");
    fs::remove_dir_all(path.join("raft-engine")).expect("removed");
    let (code, output) = run_json(&["inspect", text(&path), "--state"]);
    let groups = output["result"]["groups"].as_array().expect("groups");
    let region = groups.iter().find(|group| group["group"] == "10").expect("region 10");
    assert_eq!((code, &output["source"]["layout"]["node"]), (1, &json!("4")), "{output:#}");
    assert_eq!(region["snapshot"]["index"], 20, "{region:#}");
    // The key-value database and this log come from two different fixtures, so they contradict each
    // other.
    assert!(
        printed_by(1, &["verify", text(&path)]).contains("this region prevents TiKV from starting")
    );
}

#[test]
fn the_regions_of_two_stores_are_combined_into_one_log() {
    let dir = tempfile::tempdir().expect("directory");
    let regions = |path: &Path| {
        let (_, output) = run_json(&["inspect", text(path)]);
        let groups = output["result"]["groups"].as_array().expect("groups").clone();
        let name = |group: serde_json::Value| group["group"].as_str().expect("a name").to_owned();
        groups.into_iter().map(name).collect::<Vec<_>>()
    };
    let (mut sources, mut expected) = (vec!["--group-of".to_owned()], Vec::new());
    for (name, fixture) in [("a", "tikv"), ("b", "compacted")] {
        let path = unpacked(fixture, dir.path());
        expected.extend(regions(&path).into_iter().map(|region| format!("{name}/{region}")));
        sources.push(format!("{name}={}", text(&path)));
    }
    let log = dir.path().join("both");
    let mut command = vec!["migrate", "--to", "fastlog"];
    command.extend(sources.iter().map(String::as_str));
    command.push(text(&log));
    printed_by(0, &command);
    assert!(expected.len() > 2);
    assert_eq!(regions(&log), expected);
}

#[test]
fn a_store_in_use_is_not_touched() {
    let dir = tempfile::tempdir().expect("directory");
    let path = unpacked("v1-files", dir.path());
    let lock = fs::File::open(path.join("LOCK")).expect("a lock file");
    flock(&lock, FlockOperation::NonBlockingLockExclusive).expect("locked");
    assert!(printed_by(11, &["verify", text(&path)]).contains("in use"));
}

/// A new TiKV node starts with a log that has no regions.
#[test]
fn a_log_without_regions_is_converted_to_an_empty_log() {
    let dir = tempfile::tempdir().expect("directory");
    let log = unpacked("rotated", dir.path());
    let files = fs::read_dir(&log).expect("files").map(|file| file.expect("a file").path());
    let oldest = files.filter(|file| file.extension().is_some_and(|end| end == "raftlog")).min();
    let header = fs::read(oldest.expect("a file")).expect("read")[..HEADER_BYTES].to_vec();
    let empty = dir.path().join("empty");
    fs::create_dir(&empty).expect("directory");
    fs::write(empty.join("0000000000000001.raftlog"), header).expect("written");
    for format in ["boltdb", "raft-wal", "redb"] {
        migrate(&empty, dir.path().join(format), format, &[]);
    }
}

#[test]
fn the_suggested_command_for_a_store_without_its_log_has_no_group_option() {
    let dir = tempfile::tempdir().expect("directory");
    let store = unpacked("tikv-store", dir.path());
    for file in fs::read_dir(store.join("raft-engine")).expect("list") {
        let path = file.expect("file").path();
        if path.extension().is_some_and(|suffix| suffix == "raftlog") {
            fs::remove_file(path).expect("removed");
        }
    }
    let output = printed_by(1, &["verify", text(&store)]);
    assert!(output.contains(STATE_MACHINE_DIFFERS) && !output.contains("--group"), "{output}");
    assert!(output.contains("remove this store from the cluster"), "{output}");
}

#[test]
fn verify_says_why_a_tikv_without_its_log_does_not_start() {
    let dir = tempfile::tempdir().expect("directory");
    let store = unpacked("tikv-store", dir.path());
    let log = store.join("raft-engine");
    fs::remove_dir_all(&log).expect("removed");
    fs::create_dir(&log).expect("directory");
    for path in [&log, &store] {
        let output = printed_by(1, &["verify", text(path)]);
        assert!(
            output.contains("Cannot find raft data set") && output.contains("mount it"),
            "{output}"
        );
        assert_eq!(advice::options(path), ["remove-store"]);
    }
    fs::remove_dir(&log).expect("removed");
    let output = printed_by(1, &["inspect", text(&store)]);
    assert!(output.contains("Cannot find raft data set"), "{output}");
}

#[test]
fn a_moved_tikv_log_is_found() {
    for name in ["raft-engine.old", "logs"] {
        let dir = tempfile::tempdir().expect("directory");
        let store = unpacked("tikv-store", dir.path());
        let (log, moved) = (store.join("raft-engine"), store.join(name));
        fs::rename(&log, &moved).expect("moved");
        let output = printed_by(1, &["verify", text(&store)]);
        crate::support::paste_change(dir.path(), &output);
        assert!(log.is_dir() && !moved.exists(), "{output}");
    }
}

#[test]
fn repair_reports_that_a_tikv_log_was_moved_even_if_the_log_also_lost_files() {
    let dir = tempfile::tempdir().expect("directory");
    let [store, log] = ["tikv-store", "rewritten"].map(|name| unpacked(name, dir.path()));
    fs::remove_dir_all(store.join("raft-engine")).expect("removed");
    fs::remove_file(log.join("0000000000000001.rewrite")).expect("removed");
    fs::rename(&log, store.join("raft-engine.old")).expect("moved");
    let output = printed_by(4, &["repair", text(&store), "--out", text(&dir.path().join("new"))]);
    for words in ["the .rewrite files are missing", "the server looks here for its log"] {
        assert!(output.contains(words), "{words}: {output}");
    }
}

#[test]
fn a_newer_version_of_the_format_is_not_reported_as_damage() {
    let dir = tempfile::tempdir().expect("directory");
    let log = unpacked("rotated", dir.path());
    let files = contents(&log).into_iter().filter(|(_, bytes)| bytes.starts_with(b"RAFT-LOG-FILE"));
    for (number, (path, mut bytes)) in files.enumerate() {
        // Change the last byte of the version.
        bytes[60] = 3;
        fs::write(path, bytes).expect("written");
        // If only one file has a different version, raftlog treats that as damage.
        if number == 0 {
            assert!(printed_by(1, &["verify", text(&log)]).contains("version of the file"));
        }
    }
    let output = printed_by(15, &["verify", text(&log)]);
    assert!(output.contains("version 3 of raft-engine's format"), "{output}");
}

#[test]
fn version_0_is_reported_as_a_damaged_version_field() {
    let dir = tempfile::tempdir().expect("directory");
    let log = unpacked("rotated", dir.path());
    let files = contents(&log).into_iter().filter(|(_, bytes)| bytes.starts_with(b"RAFT-LOG-FILE"));
    for (path, mut bytes) in files {
        // Change the last byte of the version. Even if all files agree, 0 is not a newer version.
        bytes[60] = 0;
        fs::write(path, bytes).expect("written");
        let output = printed_by(1, &["verify", text(&log)]);
        assert!(output.contains("version of the file"), "{output}");
        let problems = advice::problems_and_remedies(&log);
        assert_eq!(problems[0], "R115 repair", "{problems:?}");
    }
}

#[test]
fn a_truncated_or_missing_rewrite_file_is_an_error() {
    let dir = tempfile::tempdir().expect("directory");
    let path = unpacked("rewritten", dir.path());
    let file = path.join("0000000000000001.rewrite");
    let whole = fs::read(&file).expect("read");
    // The file has a header and one batch. First the end of the batch is missing, then the whole
    // batch, then everything.
    for len in [whole.len() - 40, HEADER_BYTES, 0] {
        fs::write(&file, &whole[..len]).expect("written");
        let output = printed_by(1, &["verify", text(&path)]);
        assert!(output.contains("entries are lost"), "{output}");
    }
    fs::remove_file(&file).expect("removed");
    assert!(printed_by(1, &["verify", text(&path)]).contains("the .rewrite files are missing"));
    printed_by(4, &["repair", text(&path), "--out", text(&dir.path().join("new"))]);
}

#[test]
fn a_tikv_without_its_database_is_an_error() {
    let dir = tempfile::tempdir().expect("directory");
    let store = unpacked("tikv-store", dir.path());
    fs::remove_dir_all(store.join("db")).expect("removed");
    assert!(
        printed_by(1, &["verify", text(&store)]).contains("Found raft data set when it should not")
    );
}

/// Writes the log of a region that has applied entry 6, and returns the `inspect` report. Each of
/// `peers` is an id and a role: 0 voter, 2 incoming voter, 3 demoting voter. `vote` is the id of
/// the peer that the node voted for. Each of `changes` becomes a committed entry after entry 6, and
/// is a list of (type, peer id) pairs: type 0 adds the peer as a voter, and type 1 removes the
/// peer.
fn inspect_region(peers: &[(u64, u64)], vote: u64, changes: &[&[(u64, u64)]]) -> Value {
    let mut entries = vec![Entry::command(LogIndex(6), Term(5), b"data")];
    for (index, change) in (7..).zip(changes) {
        let single = |(kind, id): &(u64, u64)| bytes(2, &numbers(&[(1, *kind), (2, *id)]));
        let payload: Vec<u8> = change.iter().flat_map(single).collect();
        let entry = Entry::command(LogIndex(index), Term(5), &payload);
        entries.push(Entry { kind: EntryKind::ConfChangeV2, ..entry });
    }
    let peer = |(id, role): &(u64, u64)| bytes(5, &numbers(&[(1, *id), (2, id % 100), (3, *role)]));
    let region = bytes(2, &peers.iter().flat_map(peer).collect::<Vec<u8>>());
    let applied = [numbers(&[(1, 6)]), bytes(2, &numbers(&[(1, 5), (2, 5)]))].concat();
    let key = |kind: u8| [&[kind][..], &6u64.to_be_bytes()].concat();
    let commit = Some(LogIndex(6 + changes.len() as u64));
    let vote = Some(Vote { term: Some(Term(5)), candidate: Some(Candidate::Id(vote)) });
    let hard = HardState { term: Some(Term(5)), vote, commit };
    let mut state = LogState { hard, ..LogState::default() };
    state.stable.insert(key(3), StableValue::bytes(&region[..]));
    state.stable.insert(key(4), StableValue::bytes(&applied[..]));

    let dir = tempfile::tempdir().expect("directory");
    let path = dir.path().join("raft-engine");
    let mut sink = new_store(&path);
    sink.begin_group(&GroupId::named("2"), &state).expect("begun");
    sink.append(&entries).expect("written");
    sink.seal().expect("sealed").publish().expect("published");
    run_json(&["inspect", text(&path)]).1
}

#[test]
fn a_region_in_joint_consensus_has_two_sets_of_voters() {
    let peers = [(1, 0), (2, 0), (3, 3), (4, 2)];
    let server = |id: u64, suffrage: &str| {
        let address = format!("store {id}");
        json!({"id": id.to_string(), "address": address, "suffrage": suffrage})
    };
    let report = inspect_region(&peers, 1, &[]);
    let membership = &report["result"]["groups"][0]["membership"];
    assert_eq!(membership["joint"], json!([["1", "2", "3"], ["1", "2", "4"]]), "{report:#}");
    assert_eq!(membership["servers"], json!([1, 2, 3, 4].map(|id| server(id, "voter"))));
    // An empty change ends joint consensus.
    let report = inspect_region(&peers, 1, &[&[]]);
    let membership = &report["result"]["groups"][0]["membership"];
    assert_eq!(membership["joint"], json!([]), "{report:#}");
    assert_eq!(membership["servers"][2], server(3, "nonvoter"));
}

#[test]
fn peer_ids_from_unapplied_membership_changes_are_decimal() {
    let ids = |report: &Value| {
        let servers = report["result"]["groups"][0]["membership"]["servers"].as_array();
        json!(servers.expect("servers").iter().map(|server| &server["id"]).collect::<Vec<_>>())
    };
    let report = inspect_region(&[(1001, 0), (1002, 0)], 1002, &[&[(0, 1003)], &[(1, 1001)]]);
    assert_eq!(ids(&report), json!(["1002", "1003"]), "{report:#}");
    // The changes remove the only peer whose address ("store 1") marks it as a TiKV peer. The vote
    // must still be read as decimal, not as hexadecimal.
    let report = inspect_region(&[(1001, 0)], 1003, &[&[(0, 1003)], &[(1, 1001)]]);
    assert_eq!(ids(&report), json!(["1003"]), "{report:#}");
    assert_eq!(crate::support::findings(&report), [], "{report:#}");
}

#[test]
fn repair_lists_rewritten_entries_that_it_drops_before_a_hole() {
    // Entries 31 to 36 of region 1 are in the rewrite queue. Each case damages a batch length:
    // first in the batch with entries 48 to 52, then in the region's first batch in the append
    // queue.
    for (file, at, missing) in [(11, 0xf1e, "group 1: 31 … 52"), (10, 0x467, "group 1: 31 … 37")]
    {
        let dir = tempfile::tempdir().expect("directory");
        let path = unpacked("replay-order", dir.path());
        let file = path.join(format!("{file:016}.raftlog"));
        let mut bytes = fs::read(&file).expect("read");
        bytes[at] = 0xf1;
        fs::write(&file, bytes).expect("written");
        let output =
            printed_by(4, &["repair", text(&path), "--out", text(&dir.path().join("new"))]);
        assert!(output.contains(missing), "{output}");
    }
}
