//! Tests that raftlog reads the entries and records of etcd logs. It must show the same entries as
//! etcd's own tool, etcd-dump-logs.

use std::collections::BTreeMap;
use std::fs;

use serde_json::{Value, json};

use super::fields;
use crate::support::codes::{LEFTOVER, TORN_TAIL};
use crate::support::etcd::{
    ALL, BASIC, DumpedEntry, INSTALLED, OVERWRITE, SNAP, TORN, WRITTEN_BY_WAL_PACKAGE, contents,
    dump, unpack, unpacked, wal,
};
use crate::support::etcd_builder::WalBuilder;
use crate::support::{findings, inspect_entries, json, pairs, raftlog, result_of, stdout_of, text};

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
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn entries_agree_with_etcd_dump_logs_one_by_one() {
    let archives = [
        (BASIC, "basic", 0),
        (SNAP, "snap", 0),
        (OVERWRITE, "a1", 0),
        (INSTALLED, "a3", 0),
        (TORN, "kill", 3),
    ];
    for (archive, name, exit_code) in archives {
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
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn verify_reports_findings_only_for_the_log_with_an_interrupted_write() {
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
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn records_show_what_was_overwritten() {
    let out =
        stdout_of(0, &["inspect", "--records", "--format", "jsonl", text(&unpacked(OVERWRITE))]);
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
    // Above, the entries that later ones replaced were `dead`, because the snapshot covers them.
    // Without its snapshots, etcd reads the whole log, so these entries are now `superseded`.
    let out = stdout_of(0, &["inspect", "--records", "--format", "csv", text(dir.path())]);
    assert!(out.matches(",superseded").count() > 5, "entries 19 to 23 of term 2 and old states");
}

#[test]
fn state_records_show_their_term_and_vote() {
    let temp = tempfile::tempdir().expect("directory");
    let data = temp.path().join("data");
    let mut log = WalBuilder::with_entries(3, 1);
    log.state(2, 0, 3);
    log.state(2, 7, 3);
    log.write(&data);
    let (_, out, err) = result_of(&raftlog(["inspect", "--records", text(&data)]));
    for state in ["term 1, vote 7, commit 3", "term 2, no vote, commit 3", "term 2, vote 7"] {
        assert!(out.contains(state), "{state}: {out}{err}");
    }
    let (_, out, err) =
        result_of(&raftlog(["inspect", "--records", "--format", "jsonl", text(&data)]));
    let lines = out.lines().map(|line| serde_json::from_str::<Value>(line).expect("JSON"));
    let states_in = |kind: &str| {
        let records = lines.clone().filter(|line| line["record_kind"] == kind);
        records.map(|line| json!([line["term"], line["vote"], line["commit"]])).collect::<Vec<_>>()
    };
    assert_eq!(
        states_in("state"),
        [json!([1, "7", 3]), json!([2, null, 3]), json!([2, "7", 3])],
        "{err}"
    );
    assert_eq!(states_in("entry"), vec![json!([1, null, null]); 3]);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn backup_compare_and_simulate_accept_an_etcd_log() {
    let dir = tempfile::tempdir().expect("directory");
    let archive = dir.path().join("member.tar.gz");
    stdout_of(0, &["backup", text(&unpacked(SNAP)), text(&archive)]);
    stdout_of(0, &["verify", "--strict", text(&archive)]);
    let restored = dir.path().join("restored");
    stdout_of(0, &["restore", text(&archive), text(&restored)]);
    stdout_of(0, &["diff", text(&unpacked(SNAP)), text(&restored)]);
    let report =
        json(0, &["compare", "--json", text(&unpacked(OVERWRITE)), text(&unpacked(INSTALLED))]);
    assert_eq!(report["result"]["nodes"].as_array().expect("nodes").len(), 2);
    assert_eq!(report["result"]["conflict"], Value::Null);
    let small = ["--steps", "24", "--images", "4", "--points", "12"];
    stdout_of(0, &[&["simulate", text(&unpacked(BASIC))][..], &small].concat());
}
