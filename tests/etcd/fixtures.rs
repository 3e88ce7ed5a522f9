//! Tests for etcd data directories. raftlog must show the same entries as etcd's own tool,
//! etcd-dump-logs. The tests also cover snapshots, the key-value store, repairs and password
//! redaction. A "state" is a HardState record, and a "marker" is the WAL record of a snapshot.

use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

use rustix::fs::{FlockOperation, fcntl_lock};
use serde_json::Value;

use crate::support;
use crate::support::codes::{
    DAMAGE, DAMAGED_DATABASE, DAMAGED_SNAPSHOT, GAP_AFTER_SNAPSHOT, LEFTOVER, MISSING_FILES,
    STATE_MACHINE_DIFFERS, TORN_TAIL, UNKNOWN_MEMBERS, WRONG_HARD_STATE,
};
use crate::support::etcd::{
    ALL, BASIC, DumpedEntry, INSTALLED, OVERWRITE, SNAP, TORN, WRITTEN_BY_WAL_PACKAGE, contents,
    dump, frames, segment, unpack, unpacked, varint_of, wal, write_sparse,
};
use crate::support::{findings, inspect_entries, json, pairs, raftlog, result_of, run_json, text};

#[track_caller]
fn expect_exit(code: i32, arguments: &[&str]) -> String {
    support::expect_exit(code, arguments).0
}

// WAL record types.
const METADATA: u8 = 1;
const ENTRY: u8 = 2;
const STATE: u8 = 3;
const CHECKSUM: u8 = 4;
const SNAPSHOT_MARKER: u8 = 5;

// A record's data is a protobuf message. The bytes 8, 0x10 and 0x18 are the tags of varint fields 1
// to 3. The bytes 0x0a, 0x12, 0x1a and 0x22 are the tags of length-delimited fields 1 to 4.

/// The records that start every segment. The metadata holds the member id and the cluster id.
const HEAD: [(u8, &[u8]); 2] = [(CHECKSUM, b""), (METADATA, &[8, 1, 0x10, 2])];

/// Encodes the first segment of a log.
fn first_segment(records: &[(u8, &[u8])]) -> Vec<u8> {
    let mut crc = 0;
    segment(&mut crc, records)
}

/// The data of an entry without a payload.
fn entry(index: u8, term: u8) -> [u8; 6] {
    [8, 0, 0x10, term, 0x18, index]
}

/// The data of a state record (a HardState) without a vote.
fn state(term: u8, commit: u8) -> [u8; 6] {
    [8, term, 0x10, 0, 0x18, commit]
}

/// Damages two bytes, because raftlog can use the checksum to correct a single wrong byte.
fn damage(bytes: &mut [u8], at: usize) {
    bytes[at] ^= 0x40;
    bytes[at + 2] ^= 0x40;
}

/// Consumes a protobuf varint from the beginning of `bytes`.
fn take_varint(bytes: &mut &[u8]) -> u64 {
    let (mut value, mut shift) = (0, 0);
    loop {
        let (first, rest) = bytes.split_first().expect("a varint");
        *bytes = rest;
        value |= u64::from(first & 0x7f) << shift;
        shift += 7;
        if first & 0x80 == 0 {
            return value;
        }
    }
}

/// Parses a protobuf message into (field number, value) pairs. Varints become decimal text.
fn fields(mut bytes: &[u8]) -> Vec<(u64, Vec<u8>)> {
    let mut found = Vec::new();
    while !bytes.is_empty() {
        let tag = take_varint(&mut bytes);
        match tag & 7 {
            0 => found.push((tag >> 3, take_varint(&mut bytes).to_string().into_bytes())),
            2 => {
                let len = take_varint(&mut bytes) as usize;
                let (field, rest) = bytes.split_at(len);
                found.push((tag >> 3, field.to_vec()));
                bytes = rest;
            }
            other => panic!("wire type {other}"),
        }
    }
    found
}

/// Formats a request like etcd-dump-logs. Returns `None` for uncommon request kinds.
///
/// In an etcd 3 request, field 100 is the header and field 4 is a put. In an etcd 2 request, fields
/// 2 to 4 are the method, the path and the value.
fn format_request(payload: &[u8]) -> Option<String> {
    let string = |bytes: &[u8]| String::from_utf8(bytes.to_vec()).expect("text");
    let all = fields(payload);
    let get = |number: u64| all.iter().find(|(field, _)| *field == number).map(|(_, value)| value);
    if let Some(put) = get(4).filter(|_| get(100).is_some()) {
        let header = fields(get(100)?);
        let put: BTreeMap<u64, Vec<u8>> = fields(put).into_iter().collect();
        let (id, key, value) = (string(&header[0].1), string(&put[&1]), string(&put[&2]));
        return Some(format!("header:<ID:{id} > put:<key:\"{key}\" value:\"{value}\" > "));
    }
    let (method, path, value) = (get(2)?, get(3)?, get(4)?);
    let value = string(value).replace('"', "\\\"");
    Some(format!("method={} path=\"{}\" val=\"{value}\"", string(method), string(path)))
}

/// Asserts that etcd-dump-logs and raftlog print the same entry. `dumped` comes from
/// etcd-dump-logs. `entry` is raftlog's output with the payload in base64, and `decoded` is
/// raftlog's output with the payload decoded. `is_cut` is set if the dump truncates long payloads.
fn assert_same_entry(dumped: &DumpedEntry, entry: &Value, decoded: &Value, is_cut: bool) {
    assert_eq!(entry["index"], dumped.index);
    assert_eq!(entry["term"], dumped.term, "{}", dumped.index);
    let payload = entry["data_b64"].as_str().unwrap_or_default();
    let payload = data_encoding::BASE64.decode(payload.as_bytes()).expect("base64");
    let (kind, data) = (entry["kind"].as_str().expect("kind"), &decoded["data"]);
    match dumped.kind.as_str() {
        "conf" => {
            assert_eq!(kind, "conf-change");
            let expected =
                format!("method=ConfChangeAddNode id={}", data["node"].as_str().expect("id"));
            assert_eq!(
                (dumped.data.as_str(), &data["change"]),
                (expected.as_str(), &"add-node".into())
            );
        }
        _ if dumped.data.is_empty() => assert_eq!(kind, "noop"),
        _ => {
            assert_eq!((kind, &decoded["decoder"]), ("command", &"etcd".into()), "{}", dumped.data);
            match format_request(&payload) {
                Some(expected) if is_cut => {
                    assert!(expected.starts_with(&dumped.data), "{}", dumped.index)
                }
                Some(expected) => assert_eq!(dumped.data.trim_end(), expected.trim_end()),
                None => {
                    let name = data["request"].as_str().expect("a request");
                    assert!(dumped.data.contains(&format!("{name}:<")), "{name}: {}", dumped.data);
                }
            }
            for name in ["key", "path"] {
                let Some(text) = data[name].as_str() else { continue };
                assert!(dumped.data.contains(&format!("\"{text}\"")), "{text}: {}", dumped.data);
            }
        }
    }
}

#[test]
fn entries_agree_with_etcd_dump_logs_one_by_one() {
    let archives = [
        (BASIC, "basic", 0),
        (SNAP, "snap", 0),
        (OVERWRITE, "a1", 0),
        (INSTALLED, "a3", 0),
        (TORN, "kill", 3),
    ];
    for (archive, name, exit_code) in archives.into_iter().step_by(support::quick_or_ci(2, 1)) {
        let dir = unpacked(archive);
        let (head, dumped) = dump(name);
        let found = inspect_entries(&dir, &["--payload", "base64"], &[exit_code]);
        let decoded = inspect_entries(&dir, &["--payload", "auto"], &[exit_code]);
        assert_eq!((found.len(), decoded.len()), (dumped.len(), dumped.len()), "{archive}");
        for ((dumped, entry), decoded) in dumped.iter().zip(&found).zip(&decoded) {
            assert_same_entry(dumped, entry, decoded, archive == TORN);
        }
        let state = json(exit_code, &["inspect", "--state", "--json", text(&dir)]);
        let group = &state["result"]["groups"][0];
        let hex = |key: &str| group["stable"][key]["hex"].as_str().expect("hex").to_owned();
        let hard = &group["hard_state"];
        let vote =
            hard["vote"]["candidate"].as_str().map(|id| id.parse::<u64>().expect("a number"));
        let expected = format!(
            "nodeID={} clusterID={} term={} commitIndex={} vote={:x}",
            hex("etcd.node_id"),
            hex("etcd.cluster_id"),
            hard["term"],
            hard["commit"],
            vote.unwrap_or_default()
        );
        assert!(head.contains(&expected), "{expected}: {head:?}");
        if let Some(snapshot) = group["snapshot"].as_object() {
            let members = group["membership"]["servers"].as_array().expect("servers").iter();
            let ids: Vec<&str> = members.map(|one| one["id"].as_str().expect("id")).collect();
            let (term, index) = (&snapshot["term"], &snapshot["index"]);
            let expected = format!("term={term} index={index} nodes=[{}]", ids.join(" "));
            assert!(head.contains(&expected), "{expected}: {head:?}");
        } else {
            assert!(head.contains(&"empty".to_owned()), "{head:?}");
        }
    }
}

#[test]
fn only_the_interrupted_write_is_reported() {
    for archive in ALL {
        let dir = unpacked(archive);
        let before = contents(&dir);
        let (exit_code, expected) = match archive {
            TORN => (3, pairs(&[(LEFTOVER, "info"), (TORN_TAIL, "warning")])),
            _ => (0, Vec::new()),
        };
        let report = json(exit_code, &["verify", "--json", text(&dir)]);
        assert_eq!(findings(&report), expected, "{archive}");
        assert_eq!(report["result"]["stores"][0]["format"], "etcd-wal");
        assert!(contents(&dir) == before, "{archive} was changed");
    }
    let report = json(3, &["verify", "--json", text(&wal(TORN))]);
    let mut findings = report["findings"].as_array().expect("findings").iter();
    let incomplete = findings.find(|one| one["code"] == TORN_TAIL).expect("a finding");
    assert_eq!(incomplete["place"]["offset_bytes"], 14_001_528);
    let count = |archive: &str, name: &str| {
        let report = json(0, &["verify", "--json", text(&unpacked(archive))]);
        report["result"]["stores"][0]["containers"][name].as_u64().expect("a count")
    };
    assert_eq!(count(BASIC, "records"), 59);
    assert_eq!((count(SNAP, "records"), count(SNAP, "snapshots")), (713, 3));
    assert_eq!(count(OVERWRITE, "stored entries"), 5444);
    assert_eq!(count(INSTALLED, "stored entries"), 39);
    assert_eq!(count(WRITTEN_BY_WAL_PACKAGE, "segments"), 3);
}

#[test]
fn the_data_member_and_wal_directories_open_the_same_store() {
    let dir = unpacked(SNAP);
    let member = dir.join("member");
    for path in [dir.as_path(), member.as_path(), wal(SNAP).as_path()] {
        let report = json(0, &["inspect", "--json", text(path)]);
        assert_eq!(report["source"]["format"], "etcd-wal");
        assert_eq!(report["source"]["layout"]["product"], "etcd", "{path:?}");
        let group = &report["result"]["groups"][0];
        let indexes = (&group["first_index"], &group["last_index"], &group["snapshot"]["index"]);
        assert_eq!(indexes, (&304.into(), &354.into(), &303.into()), "{path:?}");
    }
    let alone = json(0, &["verify", "--alone", "--json", text(&wal(SNAP))]);
    assert_eq!(alone["result"]["stores"][0]["entries"], 354, "also those before the snapshot");
    // A segment alone is not a log.
    let segment = wal(SNAP).join("0000000000000000-0000000000000000.wal");
    expect_exit(10, &["inspect", text(&segment)]);
}

#[test]
fn logs_written_directly_by_etcds_wal_package_are_read() {
    let dir = unpacked(WRITTEN_BY_WAL_PACKAGE);
    let found = inspect_entries(&dir, &["--payload", "auto"], &[0]);
    assert_eq!(found.len(), 199);
    let kinds: Vec<&str> =
        found[..4].iter().map(|one| one["kind"].as_str().expect("kind")).collect();
    assert_eq!(kinds, ["conf-change-v2", "noop", "noop", "command"]);
    let change = &found[0]["data"];
    assert_eq!(
        (&change["transition"], &change["changes"][1]["change"]),
        (&"joint-explicit".into(), &"add-learner".into())
    );
    let hex = inspect_entries(&dir, &["--payload", "hex"], &[0]);
    assert_eq!(hex[1]["data_hex"], Value::Null, "an entry without a payload");
    assert_eq!((&hex[2]["data_hex"], &hex[3]["data_hex"]), (&"".into(), &"68656c6c6f".into()));
}

#[test]
fn records_show_what_was_overwritten() {
    let out =
        expect_exit(0, &["inspect", "--records", "--format", "jsonl", text(&unpacked(OVERWRITE))]);
    let records: Vec<Value> =
        out.lines().map(|line| serde_json::from_str(line).expect("JSON")).collect();
    let entries_with = |status: &str| {
        let has_status = |one: &&Value| {
            let kind = one["record_kind"].as_str().unwrap_or_default();
            one["status"] == status && kind.starts_with("entry")
        };
        records.iter().filter(has_status).count()
    };
    // The snapshot covers all entries up to 5353.
    assert_eq!(
        (entries_with("live"), entries_with("dead"), entries_with("superseded")),
        (86, 5358, 0)
    );
    let bad = records.iter().filter(|one| one["checksum"] == "bad").count();
    assert_eq!(bad, 0);
    let dir = tempfile::tempdir().expect("directory");
    unpack(OVERWRITE, dir.path());
    fs::remove_dir_all(dir.path().join(OVERWRITE).join("member/snap")).expect("removed");
    // Without its snapshots, etcd reads the whole log, so entries that were replaced matter again.
    let out = expect_exit(0, &["inspect", "--records", "--format", "csv", text(dir.path())]);
    assert!(out.matches(",superseded").count() > 5, "entries 19 to 23 of term 2 and old states");
}

#[test]
fn a_log_converts_to_fastlog_without_losses_and_to_redb_with_listed_losses() {
    let dir = tempfile::tempdir().expect("directory");
    for archive in [BASIC, SNAP, OVERWRITE, INSTALLED, WRITTEN_BY_WAL_PACKAGE] {
        let source = unpacked(archive);
        let target = dir.path().join(format!("{archive}.fl"));
        let report =
            json(0, &["migrate", "--json", text(&source), text(&target), "--to", "fastlog"]);
        let losses = report["result"]["plan"]["losses"].as_array().expect("losses").clone();
        let other = |loss: &Value| loss["name"] != "superseded-records";
        assert!(!losses.iter().any(other), "{losses:?}");
        expect_exit(0, &["verify", "--strict", text(&target)]);
        let [a, b] =
            [&source, &target].map(|path| inspect_entries(path, &["--payload", "hex"], &[0]));
        let plain = |mut entry: Value| {
            entry.as_object_mut().expect("entry").remove("place");
            entry
        };
        let [a, b] = [a, b].map(|all| all.into_iter().map(plain).collect::<Vec<_>>());
        assert_eq!(a, b, "{archive}");
        let count = a.len();
        let [a, b] = [&source, &target].map(|path| {
            let report = json(0, &["inspect", "--state", "--json", text(path)]);
            let group = &report["result"]["groups"][0];
            (group["hard_state"].clone(), group["stable"].clone(), group["snapshot"].clone())
        });
        assert_eq!(a, b, "{archive}");
        expect_exit(0, &["diff", text(&source), text(&target)]);
        let redb = dir.path().join(format!("{archive}.redb"));
        let to = ["migrate", text(&source), text(&redb), "--to", "redb"];
        expect_exit(12, &to);
        let all = "commit-index,vote-candidate,snapshot-marker,entry-kind";
        expect_exit(0, &[&to[..], &["--allow-loss", all]].concat());
        let written = inspect_entries(&redb, &[], &[0]);
        assert_eq!(written.len(), count, "{archive}");
        let foreign = written.iter().filter(|one| one["kind"] == "unknown");
        let codes: Vec<&Value> = foreign.map(|one| &one["kind_code"]).collect();
        // Kind codes below 0x80 are reserved for hashicorp/raft. Two logs have a membership change.
        let expected: &[u64] = match archive {
            BASIC => &[0x81],
            WRITTEN_BY_WAL_PACKAGE => &[0x82],
            _ => &[],
        };
        assert_eq!(serde_json::json!(codes), serde_json::json!(expected), "{archive}");
    }
}

#[test]
fn many_members_become_groups_of_one_log() {
    let dir = tempfile::tempdir().expect("directory");
    let target = dir.path().join("groups.fl");
    let bolt = support::bolt::file(&support::bolt::DUMPED[0], dir.path());
    let mut members: Vec<(&str, std::path::PathBuf)> =
        [BASIC, SNAP, OVERWRITE, INSTALLED, WRITTEN_BY_WAL_PACKAGE]
            .map(|name| (name, unpacked(name)))
            .to_vec();
    members.push(("bolt", bolt));
    let named = members.iter().map(|(name, path)| format!("{name}={}", path.display()));
    let named: Vec<String> = named.collect();
    let mut arguments = vec!["migrate", "--json", "--to", "fastlog", "--group-of"];
    arguments.extend(named.iter().map(String::as_str));
    arguments.push(text(&target));
    let report = json(0, &arguments);
    assert_eq!(report["source"], Value::Null);
    assert_eq!(report["sources"].as_array().expect("sources").len(), members.len());
    assert_eq!(report["result"]["plan"]["from"], "boltdb, etcd-wal");
    assert_eq!(report["result"]["plan"]["groups"].as_array().expect("groups").len(), members.len());
    assert_eq!(report["result"]["compared"]["equal"], true);
    let plain = |entry: &Value| {
        ["index", "term", "kind", "kind_code", "data_hex"].map(|name| entry[name].clone())
    };
    for (name, path) in &members {
        let expected = inspect_entries(path, &["--payload", "hex"], &[0]);
        let found = inspect_entries(&target, &["--payload", "hex", "--group", name], &[0]);
        assert_eq!(found.len(), expected.len(), "{name}");
        assert!(found.iter().map(plain).eq(expected.iter().map(plain)), "{name}");
        let state = |path: &Path, more: &[&str]| {
            let arguments = ["inspect", "--state", "--json", text(path)];
            let report = json(0, &[&arguments[..], more].concat());
            report["result"]["groups"][0]["hard_state"].clone()
        };
        assert_eq!(state(&target, &["--group", name]), state(path, &[]), "{name}");
    }
    expect_exit(0, &["verify", text(&target)]);
}

#[test]
fn migrate_refuses_invalid_arguments_for_the_group_of_option() {
    let dir = tempfile::tempdir().expect("directory");
    let target = dir.path().join("groups.fl");
    let named = [BASIC, SNAP].map(|name| format!("{name}={}", unpacked(name).display()));
    let words = ["migrate", "--to", "fastlog", "--group-of"];
    let both: Vec<&str> = named.iter().map(String::as_str).chain([text(&target)]).collect();
    expect_exit(0, &[&words[..], &both].concat());
    // Nothing is written if an argument is invalid.
    let other = dir.path().join("other");
    for (code, list) in [
        (2, vec![named[0].as_str()]),
        (2, vec!["=x", text(&other)]),
        (2, vec!["no-path", text(&other)]),
        (2, vec![named[0].as_str(), named[0].as_str(), text(&other)]),
        (10, vec!["a=/nowhere/at/all", text(&other)]),
    ] {
        expect_exit(code, &[&words[..], &list].concat());
        assert!(!other.exists(), "{list:?}");
    }
    let (from, to) = (unpacked(BASIC), text(&other));
    for words in [
        vec!["migrate", "--group-of", named[0].as_str(), to],
        vec!["migrate", text(&from), to, "--to", "fastlog", "--group-of", named[0].as_str()],
        vec!["migrate", "--to", "fastlog", "--group", "a", "--group-of", named[0].as_str(), to],
        vec!["migrate", "--to", "fastlog", "--from", "redb", "--group-of", named[0].as_str(), to],
        vec!["migrate", text(&from), "--to", "fastlog"],
    ] {
        expect_exit(2, &words);
    }
    // A target cannot be inside a member's directory.
    let inside = dir.path().join("copy");
    unpack(WRITTEN_BY_WAL_PACKAGE, &inside);
    let (member, inner) =
        (format!("a={}", inside.display()), inside.join(WRITTEN_BY_WAL_PACKAGE).join("wal/in"));
    expect_exit(12, &[&words[..], &[member.as_str(), text(&inner)]].concat());
    assert!(!other.exists() && !inner.exists());
    let dry = [&words[..], &[named[0].as_str(), to, "--dry-run"]].concat();
    assert!(expect_exit(0, &dry).contains("etcd-wal -> fastlog"));
    assert!(!other.exists());
    // A BoltDB file holds only one log.
    let two = [named[0].as_str(), named[1].as_str(), text(&other)];
    expect_exit(12, &[&["migrate", "--to", "boltdb", "--group-of"][..], &two].concat());
}

#[test]
fn repair_copies_the_sound_prefix_and_reports_what_it_dropped() {
    let dir = tempfile::tempdir().expect("directory");
    let out = |name: &str| dir.path().join(name);
    let repair = |code: i32, from: &Path, name: &str| {
        let target = out(name);
        json(code, &["repair", "--json", text(from), "--out", text(&target)])
    };
    // A torn write: the copy ends where etcd itself would truncate the log.
    let report = repair(3, &unpacked(TORN), "torn");
    let result = &report["result"];
    assert_eq!((&result["entries"], &result["open_end"]), (&14.into(), &false.into()));
    assert!(result["dropped"][0]["reason"].as_str().expect("why").contains("torn"), "{result}");
    let name = "0000000000000000-0000000000000000.wal";
    let copy = fs::read(out("torn").join(name)).expect("copied");
    let source = fs::read(wal(TORN).join(name)).expect("segment");
    assert_eq!(copy.len(), 14_001_528);
    assert!(copy == source[..copy.len()]);
    expect_exit(0, &["verify", "--strict", text(&out("torn"))]);
    // With damage in the middle, the copy holds the entries before it, and the exit code is 4.
    unpack(WRITTEN_BY_WAL_PACKAGE, dir.path());
    let log = dir.path().join(WRITTEN_BY_WAL_PACKAGE).join("wal");
    let second = log.join("0000000000000001-000000000000005d.wal");
    let mut bytes = fs::read(&second).expect("segment");
    let entries = frames(&bytes).into_iter().filter(|frame| frame.kind == ENTRY);
    let damaged_at = entries.map(|frame| frame.at).nth(20).expect("an entry");
    damage(&mut bytes, damaged_at + 60);
    fs::write(&second, &bytes).expect("written");
    let before = contents(&log);
    let dry_run =
        json(4, &["repair", "--dry-run", "--json", text(&log), "--out", text(&out("no"))]);
    assert!(!out("no").exists());
    let report = repair(4, &log, "middle");
    assert_eq!(dry_run["result"]["entries"], report["result"]["entries"]);
    assert_eq!(report["result"]["open_end"], true);
    let last = report["result"]["last_index"].as_u64().expect("an index");
    assert!((93..181).contains(&last), "{last}");
    let files = contents(&out("middle"));
    assert_eq!(files.len(), 2, "nothing after the damage");
    assert_eq!(files[1].1, bytes[..damaged_at]);
    expect_exit(0, &["verify", text(&out("middle"))]);
    assert!(contents(&log) == before, "the source is only read");
    // If the target does not fit on the disk, no partial output is left behind.
    let program = Path::new(env!("CARGO_BIN_EXE_raftlog"));
    let limited = std::process::Command::new("sh")
        .args(["-c", "trap '' XFSZ; ulimit -f 64; exec \"$0\" \"$@\""])
        .args([program, Path::new("repair"), &unpacked(TORN), Path::new("--out"), &out("full")])
        .output()
        .expect("sh");
    let (code, _, err) = result_of(&limited);
    assert_eq!(code, 14, "{err}");
    assert!(!contents(dir.path()).iter().any(|(path, _)| text(path).contains("full")));
    // Without any damage, the result is a plain copy.
    let report = repair(0, &unpacked(BASIC), "whole");
    assert_eq!(
        (&report["result"]["entries"], &report["result"]["dropped_total"]),
        (&28.into(), &0.into())
    );
    expect_exit(0, &["diff", text(&unpacked(BASIC)), text(&out("whole"))]);
}

#[test]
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

/// Writes entries 1 to 10 in three segments, and a `.snap` file for a snapshot through entry 6. The
/// second segment holds the snapshot's marker. Returns the WAL directory and the bytes of each
/// segment.
fn write_log_with_snapshot(root: &Path) -> (std::path::PathBuf, Vec<Vec<u8>>) {
    // This is not the path that a server uses, so the missing key-value store is not reported.
    let (wal, snap) = (root.join("log/wal"), root.join("log/snap"));
    fs::create_dir_all(&wal).expect("directory");
    fs::create_dir_all(&snap).expect("directory");
    let payload = [0x22, 3, b'a', b'b', b'c'];
    let entries: Vec<Vec<u8>> =
        (0..=10).map(|index| [&entry(index, 1)[..], &payload].concat()).collect();
    let entry = |index: usize| (ENTRY, &entries[index][..]);
    let states = [4u8, 8, 10].map(|commit| [8, 1, 0x10, 7, 0x18, commit]);
    let state = |number: usize| (STATE, &states[number][..]);
    // The snapshot's only member is voter 7.
    let members = [0x08, 7];
    let marker = [8, 6, 0x10, 1, 0x1a, 2, members[0], members[1]];
    let mut crc = 0;
    let contents: [Vec<(u8, &[u8])>; 3] = [
        vec![(SNAPSHOT_MARKER, &[8, 0, 0x10, 0]), entry(1), entry(2), entry(3), entry(4), state(0)],
        vec![
            state(0),
            entry(5),
            entry(6),
            entry(7),
            (SNAPSHOT_MARKER, &marker),
            entry(8),
            state(1),
        ],
        vec![state(1), entry(9), entry(10), state(2)],
    ];
    let mut segments = Vec::new();
    for (number, (records, index)) in contents.iter().zip([0, 5, 9]).enumerate() {
        let bytes = segment(&mut crc, &[&HEAD[..], &records[..]].concat());
        fs::write(wal.join(format!("{number:016x}-{index:016x}.wal")), &bytes).expect("written");
        segments.push(bytes);
    }
    let metadata = [0x0a, 2, members[0], members[1], 0x10, 6, 0x18, 1];
    let data = [&[0x0a, 2, b'{', b'}', 0x12, metadata.len() as u8][..], &metadata].concat();
    let mut file = vec![8];
    file.extend(varint_of(crc32c::crc32c(&data)));
    file.extend([0x12, data.len() as u8]);
    file.extend(&data);
    fs::write(snap.join("0000000000000001-0000000000000006.snap"), file).expect("written");
    (wal, segments)
}

#[test]
fn repair_starts_after_a_snapshot_that_covers_the_damage() {
    let dir = tempfile::tempdir().expect("directory");
    let root = dir.path().join("data");
    let (wal, segments) = write_log_with_snapshot(&root);
    expect_exit(0, &["verify", text(&root)]);
    let names: Vec<_> = contents(&wal).into_iter().map(|(path, _)| path).collect();
    let damage_entry = |number: usize, nth: usize| {
        let mut bytes = segments[number].clone();
        let frame = frames(&bytes).into_iter().filter(|frame| frame.kind == ENTRY).nth(nth);
        damage(&mut bytes, frame.expect("an entry").data_at);
        fs::write(&names[number], bytes).expect("written");
    };
    let repair = |code: i32, name: &str| {
        let target = dir.path().join(name);
        let report = json(code, &["repair", "--json", text(&root), "--out", text(&target)]);
        (report["result"].clone(), contents(&target))
    };
    // The first entry is damaged, but the snapshot covers it. `repair` copies the other two
    // segments byte for byte, and no entry is missing.
    damage_entry(0, 0);
    let (result, files) = repair(3, "first");
    let bounds = (&result["first_index"], &result["last_index"]);
    assert_eq!(bounds, (&7.into(), &10.into()), "{result}");
    assert_eq!(
        (&result["state"], &result["open_begin"], &result["dropped_total"]),
        (&"newest".into(), &false.into(), &1.into())
    );
    let out = expect_exit(
        3,
        &["repair", "--dry-run", text(&root), "--out", text(&dir.path().join("no"))],
    );
    assert!(out.contains(&format!("1 info about the source: {LEFTOVER}")), "{out}");
    assert!(!out.contains("error") && !out.contains("missing"), "{out}");
    let copied: Vec<&[u8]> = files.iter().map(|(_, bytes)| bytes.as_slice()).collect();
    assert_eq!(copied, [&segments[1][..], &segments[2][..]]);
    // Once the copy replaces the log, the data directory with its snapshot is sound.
    fs::rename(&wal, dir.path().join("before")).expect("renamed");
    fs::rename(dir.path().join("first"), &wal).expect("renamed");
    expect_exit(0, &["verify", text(&root)]);
    let found = inspect_entries(&root, &[], &[0]);
    assert_eq!((found.len(), &found[0]["index"]), (4, &7.into()));
    fs::rename(&wal, dir.path().join("first")).expect("renamed");
    fs::rename(dir.path().join("before"), &wal).expect("renamed");
    fs::write(&names[0], &segments[0]).expect("written");
    // An entry after the snapshot is damaged. `repair` copies everything before it, and explains
    // why the snapshot does not help.
    damage_entry(1, 2);
    let (result, files) = repair(4, "behind");
    assert_eq!((&result["last_index"], files.len()), (&6.into(), 2), "{result}");
    let dropped = result["dropped"].as_array().expect("dropped").iter();
    let reasons: Vec<&str> = dropped.filter_map(|one| one["reason"].as_str()).collect();
    assert!(reasons.iter().any(|why| why.contains("up to 6 does not help")), "{reasons:?}");
    fs::write(&names[1], &segments[1]).expect("written");
    // Without a valid `.snap` file, a marker cannot serve as the start of the log.
    damage_entry(0, 1);
    let snap = root.join("log/snap/0000000000000001-0000000000000006.snap");
    let whole = fs::read(&snap).expect("read");
    fs::write(&snap, &whole[..whole.len() - 1]).expect("written");
    let (result, files) = repair(4, "unproven");
    assert_eq!((&result["last_index"], files.len()), (&1.into(), 1), "{result}");
    fs::write(&snap, &whole).expect("written");
    let (result, _) = repair(3, "proven");
    assert_eq!(result["first_index"], 7, "{result}");
}

#[test]
fn repair_reports_that_dropping_an_incomplete_write_brings_back_an_overwritten_entry() {
    let dir = tempfile::tempdir().expect("directory");
    let log = dir.path().join("log");
    fs::create_dir(&log).expect("directory");
    // A leader of term 2 replaces entry 2, but the state that confirms it is damaged.
    let records: [(u8, &[u8]); 8] = [
        (SNAPSHOT_MARKER, &[8, 0, 0x10, 0]),
        (ENTRY, &entry(1, 1)),
        (ENTRY, &entry(2, 1)),
        (STATE, &state(1, 1)),
        (ENTRY, &entry(2, 2)),
        (STATE, &state(2, 1)),
        (ENTRY, &entry(3, 2)),
        (STATE, &state(2, 3)),
    ];
    let mut bytes = first_segment(&[&HEAD[..], &records].concat());
    let second_state = frames(&bytes).into_iter().filter(|frame| frame.kind == STATE).nth(1);
    damage(&mut bytes, second_state.expect("a state").data_at + 1);
    fs::write(log.join("0000000000000000-0000000000000000.wal"), bytes).expect("written");
    let target = dir.path().join("repaired");
    let report = json(4, &["repair", "--json", text(&log), "--out", text(&target)]);
    assert_eq!(report["result"]["last_index"], 2, "{report:#}");
    let reason = "it did not save the term of entry 2. That write had replaced older entries \
                  up to index 2, so the result contains those older entries again";
    assert!(report["result"]["dropped"].to_string().contains(reason), "{report:#}");
}

#[test]
fn a_marker_without_its_snap_file_is_reported() {
    let dir = tempfile::tempdir().expect("directory");
    unpack(INSTALLED, dir.path());
    let root = dir.path().join(INSTALLED);
    let snap = root.join("member/snap");
    let has = |report: &Value, code: &str, severity: &str| {
        findings(report).contains(&(code.to_owned(), severity.to_owned()))
    };
    // Remove the `.snap` file. The key-value store still covers the entries before the log, which
    // is enough for etcd 3.7 and newer. But this directory was written by an older release, so the
    // missing file is an error.
    fs::remove_file(snap.join("0000000000000003-0000000000001539.snap")).expect("removed");
    let report = json(1, &["verify", "--json", text(&root)]);
    assert!(
        has(&report, DAMAGED_SNAPSHOT, "error") && !has(&report, GAP_AFTER_SNAPSHOT, "error"),
        "{report:#}"
    );
    let [copy, target] = ["copy", "target"].map(|name| dir.path().join(name));
    let report = json(0, &["repair", "--json", text(&root), "--out", text(&copy)]);
    assert_eq!(report["result"]["open_begin"], false, "{report:#}");
    // Without the key-value store, the earlier entries are lost.
    fs::remove_file(snap.join("db")).expect("removed");
    let report = json(1, &["verify", "--json", text(&root)]);
    assert!(
        has(&report, GAP_AFTER_SNAPSHOT, "error") && has(&report, STATE_MACHINE_DIFFERS, "error"),
        "{report:#}"
    );
    assert!(!has(&report, DAMAGED_SNAPSHOT, "error"), "{report:#}");
    let report = json(1, &["inspect", "--json", text(&root)]);
    assert_eq!(report["result"]["groups"][0]["snapshot"], Value::Null, "{report:#}");
    let out = expect_exit(1, &["inspect", text(&root)]);
    assert!(out.contains("none, although earlier entries were removed from the log"), "{out}");
    expect_exit(1, &["migrate", text(&root), text(&target), "--to", "fastlog"]);
    assert!(!target.exists());
}

#[test]
fn a_damaged_snap_file_is_reported_once_and_the_members_are_known() {
    let dir = tempfile::tempdir().expect("directory");
    // The directory in the second case was written by an etcd release that does not need `.snap`
    // files, so there the damage is only a warning.
    for (archive, member, name, (exit_code, severity)) in [
        (INSTALLED, INSTALLED, "0000000000000003-0000000000001539.snap", (1, "error")),
        (
            "etcd-troubles",
            "etcd-troubles/learner",
            "0000000000000002-0000000000000457.snap",
            (3, "warning"),
        ),
    ] {
        unpack(archive, dir.path());
        let root = dir.path().join(member);
        let snap = root.join("member/snap").join(name);
        let mut bytes = fs::read(&snap).expect("read");
        damage(&mut bytes, 100);
        fs::write(&snap, bytes).expect("written");
        for command in ["inspect", "verify"] {
            let report = json(exit_code, &[command, "--json", text(&root)]);
            let mut found = findings(&report);
            found.retain(|(code, _)| [DAMAGED_SNAPSHOT, UNKNOWN_MEMBERS].contains(&code.as_str()));
            assert_eq!(found, pairs(&[(DAMAGED_SNAPSHOT, severity)]), "{report:#}");
            assert!(!report.to_string().contains(".snap file is missing"), "{report:#}");
        }
    }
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
    assert!(err.contains("snapshot up to 303 does not help"), "{err}");
    assert!(err.contains("etcdctl snapshot restore"), "{err}");
    assert!(!target.exists());
}

#[test]
fn etcd_wal_cannot_be_a_target() {
    let dir = tempfile::tempdir().expect("directory");
    let target = dir.path().join("wal");
    expect_exit(15, &["migrate", text(&unpacked(BASIC)), text(&target), "--to", "etcd-wal"]);
    assert!(!target.exists());
}

#[test]
fn snapshots_and_the_key_value_store_are_checked_with_the_log() {
    let dir = tempfile::tempdir().expect("directory");
    unpack(SNAP, dir.path());
    let root = dir.path().join(SNAP);
    let snap = root.join("member/snap");
    let newest = snap.join("0000000000000002-000000000000012f.snap");
    let whole = fs::read(&newest).expect("snapshot");
    let mut bytes = whole.clone();
    bytes[100] ^= 1;
    fs::write(&newest, &bytes).expect("written");
    let report = json(1, &["verify", "--json", text(&root)]);
    assert!(findings(&report).iter().any(|(code, _)| code == DAMAGED_SNAPSHOT), "{report}");
    let report = json(1, &["inspect", "--json", text(&root)]);
    assert!(findings(&report).iter().any(|(code, _)| code == DAMAGED_SNAPSHOT), "{report}");
    let group = &report["result"]["groups"][0];
    assert_eq!((&group["first_index"], &group["membership"]["index"]), (&203.into(), &202.into()));
    fs::write(&newest, &whole).expect("written");
    // The key-value store has applied entries that the log does not contain.
    let segment = root.join("member/wal/0000000000000000-0000000000000000.wal");
    let log = fs::read(&segment).expect("segment");
    let cut =
        frames(&log).into_iter().filter(|frame| frame.kind == ENTRY).nth(349).expect("a frame");
    let mut shorter = log[..cut.at].to_vec();
    shorter.resize(log.len(), 0);
    write_sparse(&segment, &shorter);
    let report = json(1, &["verify", "--json", text(&root)]);
    let mut list = report["findings"].as_array().expect("findings").iter();
    let finding = list.find(|one| one["code"] == STATE_MACHINE_DIFFERS).expect("a finding");
    assert_eq!((&finding["severity"], &finding["found"]), (&"error".into(), &"354".into()));
    // `verify` also checks the key-value store's pages.
    write_sparse(&segment, &log);
    let db = snap.join("db");
    let mut bytes = fs::read(&db).expect("db");
    // Change the types of all pages after the meta pages.
    (2..bytes.len() / 4096).for_each(|page| bytes[page * 4096 + 8] ^= 0xff);
    fs::write(&db, bytes).expect("written");
    let report = json(1, &["verify", "--json", text(&root)]);
    assert!(findings(&report).iter().any(|(code, _)| code == DAMAGED_DATABASE), "{report}");
}

#[test]
fn backup_compare_and_simulate_accept_an_etcd_log() {
    if support::skip_if_quick() {
        return;
    }
    let dir = tempfile::tempdir().expect("directory");
    let archive = dir.path().join("member.tar.gz");
    expect_exit(0, &["backup", text(&unpacked(SNAP)), text(&archive)]);
    expect_exit(0, &["verify", "--strict", text(&archive)]);
    let restored = dir.path().join("restored");
    expect_exit(0, &["restore", text(&archive), text(&restored)]);
    expect_exit(0, &["diff", text(&unpacked(SNAP)), text(&restored)]);
    let report =
        json(0, &["compare", "--json", text(&unpacked(OVERWRITE)), text(&unpacked(INSTALLED))]);
    assert_eq!(report["result"]["nodes"].as_array().expect("nodes").len(), 2);
    assert_eq!(report["result"]["conflict"], Value::Null);
    let small = ["--steps", "24", "--images", "4", "--points", "12"];
    expect_exit(0, &[&["simulate", text(&unpacked(BASIC))][..], &small].concat());
}

#[test]
fn a_segment_that_a_live_etcd_has_locked_is_not_touched() {
    let dir = tempfile::tempdir().expect("directory");
    unpack(WRITTEN_BY_WAL_PACKAGE, dir.path());
    let wal = dir.path().join(WRITTEN_BY_WAL_PACKAGE).join("wal");
    let segment = wal.join("0000000000000001-000000000000005d.wal");
    let locked = fs::OpenOptions::new().read(true).write(true).open(segment).expect("opened");
    // This is a per-process `fcntl` lock. etcd uses open file description locks, which
    // `tests/go_libraries/etcd.rs` tests with etcd itself.
    fcntl_lock(&locked, FlockOperation::LockExclusive).expect("locked");
    let target = dir.path().join("target");
    for arguments in [
        vec!["inspect", text(&wal)],
        vec!["verify", text(&wal)],
        vec!["migrate", text(&wal), text(&target), "--to", "fastlog"],
        vec!["backup", text(&wal), text(&target)],
        vec!["diff", text(&wal), text(&unpacked(WRITTEN_BY_WAL_PACKAGE))],
    ] {
        let (code, out, err) = result_of(&raftlog(&arguments));
        assert_eq!((code, out.as_str()), (11, ""), "{arguments:?}: {err}");
        let pid = std::process::id().to_string();
        assert!(err.contains("in use") && err.contains(&pid), "{arguments:?}: {err}");
        assert!(!target.exists(), "{arguments:?}");
    }
    drop(locked);
    expect_exit(0, &["verify", text(&wal)]);
}

#[test]
fn a_log_with_more_segments_than_the_open_file_limit_is_read() {
    let dir = tempfile::tempdir().expect("directory");
    let wal = dir.path().join("wal");
    fs::create_dir(&wal).expect("directory");
    let mut crc = 0;
    for sequence in 0..300u16 {
        let number = varint_of(u32::from(sequence) + 1);
        let entry = [&[8, 0, 0x10, 1, 0x18][..], &number].concat();
        let state = [&[8, 1, 0x10, 0, 0x18][..], &number].concat();
        let records: [(u8, &[u8]); 2] = [(ENTRY, &entry), (STATE, &state)];
        let index = if sequence == 0 { 0 } else { sequence + 1 };
        let name = format!("{sequence:016x}-{index:016x}.wal");
        fs::write(wal.join(name), segment(&mut crc, &[HEAD, records].concat())).expect("written");
    }
    let program = Path::new(env!("CARGO_BIN_EXE_raftlog"));
    let run_with_100_files = |arguments: &[&str]| {
        let mut command = std::process::Command::new("sh");
        command.args(["-c", "ulimit -n 100 && exec \"$0\" \"$@\"", text(program)]);
        command.args(arguments).output().expect("sh")
    };
    let (code, out, err) = result_of(&run_with_100_files(&["verify", "--json", text(&wal)]));
    assert_eq!(code, 0, "{out}{err}");
    let report: Value = serde_json::from_str(&out).expect("JSON");
    assert_eq!(report["result"]["stores"][0]["entries"], 300, "{report}");
    let (code, out, err) =
        result_of(&run_with_100_files(&["inspect", "--entries", "--format", "csv", text(&wal)]));
    assert_eq!((code, out.lines().count()), (0, 301), "{out}{err}");
    let target = dir.path().join("target");
    let (code, out, err) =
        result_of(&run_with_100_files(&["migrate", text(&wal), text(&target), "--to", "fastlog"]));
    assert_eq!(code, 0, "{out}{err}");
}

#[test]
fn a_password_is_printed_only_if_raw_bytes_are_requested() {
    let dir = tempfile::tempdir().expect("directory");
    let password = "correct-horse";
    let user = [&[0x0au8, 4][..], b"root", &[0x12, 13], password.as_bytes()].concat();
    // The etcdserverpb field numbers of the `authenticate`, `auth_user_add` and
    // `auth_user_change_password` requests.
    for (number, name) in [(1012u32, "authenticate"), (1100, "add"), (1103, "change_password")] {
        let tag = varint_of(number << 3 | 2);
        let request = [&tag[..], &[user.len() as u8], &user[..]].concat();
        let head = [8, 0, 0x10, 1, 0x18, 1, 0x22, request.len() as u8];
        let entry = [&head[..], &request[..]].concat();
        let wal = dir.path().join(name);
        fs::create_dir(&wal).expect("directory");
        let bytes = first_segment(&[&HEAD[..], &[(ENTRY, &entry)]].concat());
        fs::write(wal.join("0000000000000000-0000000000000000.wal"), bytes).expect("written");
        let secrets = [
            password.to_owned(),
            data_encoding::BASE64.encode(&request),
            data_encoding::HEXLOWER.encode(&request),
        ];
        let shows = |mode: &str, format: &str| {
            let arguments =
                ["inspect", "--entries", "--payload", mode, "--format", format, text(&wal)];
            let out = expect_exit(0, &arguments);
            (secrets.iter().any(|secret| out.contains(secret)), out)
        };
        for format in ["text", "jsonl", "csv"] {
            for mode in ["none", "digest", "utf8", "auto"] {
                let (found, out) = shows(mode, format);
                assert!(!found, "{name}, {mode} as {format}: {out}");
            }
        }
        assert!(shows("auto", "jsonl").1.contains("\"redacted\":true"), "{name}");
        for mode in ["hex", "base64"] {
            assert!(shows(mode, "jsonl").0, "{name}: {mode} is the bytes themselves");
        }
        // No state follows the entry, so its write was interrupted.
        for (code, option) in [(0, "--records"), (3, "--stats"), (3, "--state")] {
            let out = expect_exit(code, &["inspect", option, text(&wal)]);
            assert!(!secrets.iter().any(|secret| out.contains(secret)), "{name}, {option}: {out}");
        }
    }
}

#[test]
fn two_groups_with_the_same_log_are_refused_and_a_damaged_member_is_named() {
    let dir = tempfile::tempdir().expect("directory");
    let target = dir.path().join("groups.fl");
    let words = ["migrate", "--to", "fastlog", "--group-of"];
    let member = unpacked(SNAP);
    let named = |name: &str, path: &Path| format!("{name}={}", path.display());
    let run = |members: [&str; 2]| {
        result_of(&raftlog([&words[..], &members[..], &[text(&target)]].concat()))
    };
    // Both paths lead to the same log.
    let link = dir.path().join("link");
    std::os::unix::fs::symlink(&member, &link).expect("linked");
    let (code, _, err) = run([&named("a", &member), &named("b", &link)]);
    assert_eq!(code, 2, "{err}");
    assert!(err.contains("groups a and b are the same log"), "{err}");
    // A copy may be intended, so it is accepted with a warning.
    let copy = dir.path().join("copy");
    unpack(SNAP, &copy);
    let (code, out, err) = run([&named("a", &member), &named("b", &copy.join(SNAP))]);
    assert_eq!(code, 3, "{err}");
    assert!(out.contains("a and b are logs of member"), "{out}{err}");
    assert!(out.contains("one is a copy"), "{out}{err}");
    fs::remove_dir_all(&target).expect("removed");
    let segment = copy.join(SNAP).join("member/wal/0000000000000000-0000000000000000.wal");
    let mut bytes = fs::read(&segment).expect("segment");
    let damaged =
        frames(&bytes).into_iter().filter(|frame| frame.kind == ENTRY).nth(340).expect("entry");
    bytes[damaged.at + 40] ^= 1;
    write_sparse(&segment, &bytes);
    let (code, _, err) = run([&named("a", &member), &named("b", &copy.join(SNAP))]);
    assert_eq!(code, 1, "{err}");
    let hint = format!("raftlog verify {}", copy.join(SNAP).display());
    assert!(err.contains(&hint), "{err}");
    assert!(!err.contains(&format!("raftlog verify {}", member.display())), "{err}");
    assert!(!target.exists());
}

#[test]
fn without_a_snapshot_the_members_are_derived_from_membership_changes() {
    let report = json(0, &["inspect", "--json", text(&unpacked(BASIC))]);
    let servers = &report["result"]["groups"][0]["membership"]["servers"];
    assert_eq!(servers.as_array().map(Vec::len), Some(1), "{report:#}");
    assert!(servers[0]["address"].as_str().is_some_and(|at| at.starts_with("http")), "{report:#}");
}

#[test]
fn a_missing_newest_segment_is_reported() {
    let dir = tempfile::tempdir().expect("directory");
    unpack(WRITTEN_BY_WAL_PACKAGE, dir.path());
    let wal = dir.path().join(WRITTEN_BY_WAL_PACKAGE).join("wal");
    expect_exit(0, &["verify", text(&wal)]);
    fs::remove_file(wal.join("0000000000000002-00000000000000b5.wal")).expect("removed");
    let report = json(3, &["verify", "--json", text(&wal)]);
    assert_eq!(report["findings"][0]["code"], MISSING_FILES, "{report:#}");
    assert!(report.to_string().contains("a newer segment, with later entries"), "{report:#}");
    let out = expect_exit(4, &["repair", text(&wal), "--out", text(&dir.path().join("repaired"))]);
    assert!(out.contains("PARTIAL"), "{out}");
}

#[test]
fn repair_of_a_log_that_ends_before_the_applied_index_is_partial() {
    let dir = tempfile::tempdir().expect("directory");
    let root = dir.path().join("data");
    unpack(BASIC, &root);
    let log =
        contents(&root).into_iter().find(|(path, _)| path.extension().is_some_and(|e| e == "wal"));
    let (segment, mut bytes) = log.expect("a segment");
    let all = frames(&bytes);
    let entries: Vec<usize> =
        all.iter().filter(|one| one.kind == ENTRY).map(|one| one.at).collect();
    bytes[entries[entries.len() / 2]..].fill(0);
    fs::write(&segment, bytes).expect("written");
    assert!(
        findings(&json(1, &["verify", "--json", text(&root)]))
            .contains(&(STATE_MACHINE_DIFFERS.into(), "error".into()))
    );
    let target = dir.path().join("repaired");
    let report = json(4, &["repair", "--json", text(&root), "--out", text(&target)]);
    // The applied index in the key-value store shows which entries the log once had.
    assert_eq!(
        report["result"]["holes"],
        serde_json::json!([{ "first": 15, "last": 26 }]),
        "{report}"
    );
}

#[test]
fn a_marker_without_its_snapshot_covers_nothing() {
    let dir = tempfile::tempdir().expect("directory");
    let root = dir.path().join("data");
    let (wal, _) = write_log_with_snapshot(&root);
    fs::remove_file(&contents(&wal)[0].0).expect("removed");
    let snap = root.join("log/snap/0000000000000001-0000000000000006.snap");
    fs::remove_file(snap).expect("removed");
    let target = dir.path().join("repaired");
    let report = json(4, &["repair", "--json", text(&root), "--out", text(&target)]);
    assert_eq!(report["result"]["open_begin"], true, "{report}");
    assert_eq!(report["result"]["covered_by_snapshot"], false, "{report}");
}

#[test]
fn foreign_segments_are_reported_and_no_entry_is_lost() {
    // This segment name sorts after all the others.
    let later = "0000000000000064-0000000000fffff0.wal";
    for (archive, other, whose) in
        [(SNAP, OVERWRITE, "another cluster"), (OVERWRITE, INSTALLED, "another member")]
    {
        let dir = tempfile::tempdir().expect("directory");
        unpack(archive, dir.path());
        let root = dir.path().join(archive);
        let before = run_json(&["inspect", text(&root)]).1;
        let before = &before["result"]["groups"][0];
        let target = dir.path().join("target");
        let repair = || run_json(&["repair", text(&root), "--out", text(&target)]).1;
        let entries = repair()["result"]["entries"].clone();
        fs::remove_dir_all(&target).expect("removed");
        let files = contents(&wal(other)).into_iter();
        let mut segments =
            files.filter(|(path, _)| path.extension().is_some_and(|end| end == "wal"));
        let foreign = root.join("member/wal").join(later);
        write_sparse(&foreign, &segments.next().expect("a segment").1);
        let report = json(1, &["verify", "--json", text(&root)]);
        let findings = report["findings"].as_array().expect("findings").iter();
        let message = |one: &Value| one["message"].as_str().expect("text").to_owned();
        let message = findings.map(message).find(|message| message.contains(text(&foreign)));
        let message = message.unwrap_or_else(|| panic!("{report:#}"));
        assert!(message.contains(whose) && message.contains("move it away"), "{message}");
        let after = run_json(&["inspect", text(&root)]).1;
        let after = &after["result"]["groups"][0];
        for field in ["first_index", "last_index", "entries", "holes_total"] {
            assert_eq!(after[field], before[field], "{archive}: {field}");
        }
        let repaired = repair();
        let result = &repaired["result"];
        assert_eq!(result["entries"], entries, "{archive}");
        assert_eq!(result["left_in_source"], Value::Array(Vec::new()), "{repaired:#}");
        assert!(repaired["findings"].to_string().contains(whose), "{repaired:#}");
        assert!(!target.join(later).exists());
    }
}

#[test]
fn a_foreign_first_segment_does_not_determine_the_cluster_id() {
    let dir = tempfile::tempdir().expect("directory");
    let wal = dir.path().join("wal");
    fs::create_dir(&wal).expect("directory");
    let write = |name: &str, crc: &mut u32, cluster: u8, index: u8| {
        let records: [(u8, &[u8]); 4] = [
            (CHECKSUM, b""),
            (METADATA, &[8, 1, 0x10, cluster]),
            (ENTRY, &entry(index, 1)),
            (STATE, &state(1, index)),
        ];
        fs::write(wal.join(name), segment(crc, &records)).expect("written");
    };
    // Cluster 9 wrote the first segment, and cluster 2 the others.
    write("0000000000000000-0000000000000000.wal", &mut 0, 9, 1);
    // The running checksum of this log's earlier segments, which are gone.
    let mut crc = 77;
    write("0000000000000005-0000000000000028.wal", &mut crc, 2, 40);
    write("0000000000000006-0000000000000029.wal", &mut crc, 2, 41);
    let report = run_json(&["inspect", text(&wal)]).1;
    let group = &report["result"]["groups"][0];
    assert_eq!(
        (&group["first_index"], &group["last_index"]),
        (&40.into(), &41.into()),
        "{report:#}"
    );
    assert!(report["findings"].to_string().contains("another cluster"), "{report:#}");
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
fn repair_continues_after_a_state_whose_length_was_lost() {
    let dir = tempfile::tempdir().expect("directory");
    unpack(SNAP, dir.path());
    let root = dir.path().join(SNAP);
    let segment = root.join("member/wal/0000000000000000-0000000000000000.wal");
    let mut bytes = fs::read(&segment).expect("a segment");
    // Zero the length field of a state record that precedes the snapshot.
    bytes[20_000..20_004].fill(0);
    write_sparse(&segment, &bytes);
    let target = dir.path().join("repaired");
    let report = json(3, &["repair", "--json", text(&root), "--out", text(&target)]);
    assert_eq!(report["result"]["last_index"], 354, "{report:#}");
}
