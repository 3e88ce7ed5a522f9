//! Tests `inspect --entries --payload auto`, which decodes the commands of Dkron, Nomad and other
//! known servers, and `inspect --stats`, which counts these commands by type.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use raftlog::model::{Entry, LogIndex, Term};
use serde_json::{Value, json};

use crate::support;
use crate::support::archives::unpack;
use crate::support::case::Case;
use crate::support::{SECRETS_NOTE, raftlog, result_of};

/// The entries of a data directory, with decoded commands.
fn entries(dir: &Path) -> Vec<Value> {
    support::inspect_entries(dir, &["--payload", "auto"], &[0])
}

#[test]
fn a_payload_of_any_size_is_shown_as_text() {
    let path = support::redb("redb-basic", "synth");
    let path = path.to_str().expect("UTF-8");
    for mode in ["base64", "hex", "utf8", "auto"] {
        let (code, out, err) =
            result_of(&raftlog(["inspect", path, "--entries", "--payload", mode]));
        assert_eq!(code, 0, "{mode}: {err}");
        assert!(out.lines().count() > 400, "{mode}");
        assert!(out.lines().any(|line| line.len() > usize::from(u16::MAX)), "{mode}");
        // One long payload must not widen the lines of the other entries.
        let entry = out.lines().rfind(|line| line.trim_start().starts_with("400 "));
        assert!(entry.is_some_and(|line| line.len() < 10_000), "{mode}: {entry:?}");
    }
}

/// Counts the commands of each type. `type_of` finds the type in a decoded command.
fn counts(
    entries: &[Value],
    decoder: &str,
    type_of: fn(&Value) -> &Value,
) -> BTreeMap<String, u32> {
    let mut counts = BTreeMap::new();
    for entry in entries.iter().filter(|entry| entry["kind"] == "command") {
        assert_eq!(entry["decoder"], decoder, "{entry}");
        let name = type_of(&entry["data"]).as_str().unwrap_or_else(|| panic!("{entry}"));
        *counts.entry(name.to_owned()).or_default() += 1;
    }
    counts
}

fn expected_counts(counts: &[(&str, u32)]) -> BTreeMap<String, u32> {
    counts.iter().map(|(name, count)| ((*name).to_owned(), *count)).collect()
}

#[test]
fn every_command_of_a_real_dkron_is_decoded() {
    let temp = tempfile::tempdir().expect("directory");
    unpack("dkron-single", temp.path());
    let entries = entries(&temp.path().join("dkron-single"));
    let found = counts(&entries, "dkron", |data| &data["command"]);
    let expected = [
        ("SetJob", 227),
        ("DeleteJob", 3),
        ("SetExecution", 189),
        ("DeleteExecutions", 1),
        ("ExecutionDone", 189),
    ];
    assert_eq!(found, expected_counts(&expected));
    let first = |command: &str| {
        let mut all = entries.iter().map(|entry| &entry["data"]);
        all.find(|data| data["command"] == command).expect("a command")
    };
    let job = &first("SetJob")["job"];
    assert_eq!(job["name"], "tick-01");
    assert_eq!(job["schedule"], "@every 5s");
    assert_eq!(job["executor_config"]["command"], "true");
    assert_eq!(first("DeleteJob")["job_name"], "doomed-1");
    assert_eq!(first("DeleteExecutions")["job_name"], "shell-pipe");
    assert!(!entries.iter().any(|entry| entry["data"].to_string().contains("unknown_fields")));
    // The first entry is the configuration, which lists the members.
    assert_eq!(entries[0]["data"]["servers"][0]["id"], "alpha");
}

#[test]
fn every_command_of_a_real_nomad_and_openbao_is_decoded() {
    let temp = tempfile::tempdir().expect("directory");
    unpack("nomad-bolt", temp.path());
    let nomad = entries(&temp.path().join("nomad-bolt"));
    let expected = [
        ("JobRegister", 11),
        ("JobDeregister", 2),
        ("EvalUpdate", 27),
        ("ApplyPlanResults", 12),
        ("Autopilot", 1),
        ("SchedulerConfig", 2),
        ("ClusterMetadata", 1),
        ("VarApplyState", 14),
        ("NodePoolUpsert", 1),
        ("WrappedRootKeysUpsert", 1),
        ("NamespaceUpsert", 1),
    ];
    assert_eq!(counts(&nomad, "nomad", |data| &data["message"]), expected_counts(&expected));
    unpack("openbao-raft", temp.path());
    let openbao = entries(&temp.path().join("openbao-raft"));
    let commands = openbao.iter().filter(|entry| entry["kind"] == "command");
    let mut operations = 0;
    for entry in commands {
        assert_eq!(entry["decoder"], "openbao", "{entry}");
        operations += entry["data"]["operations"].as_array().expect("operations").len();
    }
    assert_eq!(
        operations, 88,
        "60 put, 10 verify-read, 8 delete, 4 verify-list, 3 begin- and 3 commit-transaction"
    );
}

#[test]
fn commands_of_an_unknown_program_are_not_decoded() {
    let temp = tempfile::tempdir().expect("directory");
    unpack("dkron-single", temp.path());
    let copy = temp.path().join("copy.db");
    std::fs::copy(temp.path().join("dkron-single/raft/raft.db"), &copy).expect("copy");
    for entry in entries(&copy).iter().filter(|entry| entry["kind"] == "command") {
        assert!(entry["data_b64"].is_string() && entry["decoder"].is_null(), "{entry}");
    }
}

#[test]
fn a_new_consul_command_type_is_shown_by_name() {
    let temp = tempfile::tempdir().expect("directory");
    unpack("consul-new-times", temp.path());
    let dir = temp.path().join("consul");
    let log = dir.join("raft/raft.db");
    let mut bytes = std::fs::read(&log).expect("log");
    // The first byte of a command is its type. All commands in this log change keys: they have type
    // 2, followed by an empty map. Turn them into type 44, Consul's `Census` request.
    let commands: Vec<usize> =
        (0..bytes.len() - 8).filter(|at| &bytes[*at..at + 4] == b"Data").collect();
    for at in commands {
        if let Some(first) = (at + 4..at + 7).find(|at| bytes[*at..at + 2] == [2, 0x80]) {
            bytes[first] = 44;
        }
    }
    std::fs::write(&log, bytes).expect("changed");
    let entries = entries(&dir);
    let commands = entries.iter().filter(|entry| entry["kind"] == "command");
    let names: Vec<String> = commands.map(|entry| entry["data"]["message"].to_string()).collect();
    assert_eq!(names, ["\"Census\""; 5], "{entries:?}");
}

/// The statistics of the log in a data directory.
fn statistics(dir: &Path) -> Value {
    let path = dir.to_str().expect("UTF-8");
    support::run_json(&["inspect", path, "--stats"]).1["result"]["stats"].clone()
}

#[test]
fn statistics_show_what_fills_a_log_and_which_releases_cannot_read_it() {
    let temp = tempfile::tempdir().expect("directory");
    unpack("nomad-bolt", temp.path());
    let dir = temp.path().join("nomad-bolt");
    let stats = statistics(&dir);
    let rows = stats["by_request"].as_array().expect("rows");
    let sum = |field: &str| rows.iter().filter_map(|row| row[field].as_u64()).sum::<u64>();
    assert_eq!(
        (sum("entries"), sum("bytes")),
        (76, stats["size_bytes"]["total"].as_u64().unwrap_or(0))
    );
    let row = |name: &str| rows.iter().find(|row| row["request"] == name).expect("a row");
    assert_eq!(rows[0]["request"], "ApplyPlanResults", "the most bytes come first");
    assert!(row("JobRegister")["largest_bytes"].as_u64() > Some(60_000));
    assert_eq!(row("VarApplyState")["entries"], 14);
    assert_eq!(row("VarApplyState")["known_from"], "1.4");
    assert_eq!(row("JobRegister")["known_from"], Value::Null);
    let over_time = row("JobRegister")["over_time"].as_array().expect("steps");
    assert_eq!(over_time.iter().filter_map(Value::as_u64).sum::<u64>(), 11);
    let (_, text, _) = result_of(&raftlog(["inspect", dir.to_str().expect("UTF-8"), "--stats"]));
    assert!(text.contains("Nomad before 1.9 does not know WrappedRootKeysUpsert\n"), "{text}");

    let etcd = statistics(&support::etcd::unpacked("etcd34-basic"));
    assert_eq!(etcd["times"], Value::Null, "etcd keeps no times");
    // `put` and `PUT` are different etcd requests. `PUT` belongs to the old API.
    let names: Vec<&Value> =
        etcd["by_request"].as_array().expect("rows").iter().map(|row| &row["request"]).collect();
    assert!(names.contains(&&"put".into()) && names.contains(&&"PUT".into()), "{names:?}");
}

#[test]
fn size_histogram_buckets_include_their_upper_bound() {
    let temp = tempfile::tempdir().expect("directory");
    let path = write_commands(temp.path(), &[&[0; 128], &[0; 129], &[0; 1024]]);
    let rows = [(128, 1), (256, 1), (512, 0), (1024, 1)];
    let rows = rows.map(|(size, entries)| json!({ "up_to_bytes": size, "entries": entries }));
    assert_eq!(statistics(&path)["size_histogram"], json!(rows));
}

/// Writes a log with these commands into `dir` and returns its path. No known server owns it.
fn write_commands(dir: &Path, payloads: &[&[u8]]) -> PathBuf {
    let command =
        |(index, payload): (u64, &&[u8])| Entry::command(LogIndex(index), Term(1), payload);
    let entries: Vec<Entry> = (1..).zip(payloads).map(command).collect();
    let path = dir.join("log.db");
    support::stores::write_bolt_entries(&path, &entries, None);
    path
}

#[test]
fn json_with_a_message_and_a_body_keeps_all_its_fields() {
    let temp = tempfile::tempdir().expect("directory");
    let path = write_commands(temp.path(), &[br#"{"message":"hi","body":"x","user":"a"}"#]);
    let shown =
        support::succeed(&["inspect", support::text(&path), "--entries", "--payload", "readable"]);
    assert!(shown.contains(r#""user":"a""#), "{shown}");
}

#[test]
fn text_in_binary_entries_is_shown_and_found() {
    let case = Case::at("redb/cases/maintenance");
    for node in ["bincode", "msgpack"] {
        case.says(&format!("dump {node} --index 12 --payload auto"), 0, &["key12"]);
        case.says(&format!("dump {node} --index 12 --payload auto --json"), 0, &["data_b64"]);
        let found = case.out(&format!("dump {node} --grep key12="));
        assert_eq!(found.lines().filter(|line| line.contains("key12=")).count(), 1, "{found}");
    }
    let sample = Case::empty().below(support::fixtures().join("rust-app"));
    sample.says("dump raft.redb --last 1 --payload auto", 0, &["orders/0343"]);
    let case = Case::with_two_servers();
    case.write_log(&[b"\0\0key1\x1b[2J\xff", b"\xff\0a\xfe"]);
    case.says("dump f.db --payload auto", 0, &["binary ·key1·[2J·\n", "base64:/wBh/g==\n"]);
}

#[test]
fn a_dump_has_no_empty_columns_and_leads_to_the_payloads() {
    let case = Case::at("redb/cases/maintenance");
    let (table, note) = case.raftlog(0, "dump msgpack --index 12");
    let headings = table.lines().nth(1).expect("headings").split_whitespace();
    assert_eq!(Vec::from_iter(headings), ["index", "term", "kind", "size"]);
    assert_eq!(case.raftlog(0, "dump msgpack").1, "");
    let (_, flag) = note.lines().find_map(|line| line.split_once("add ")).expect("a note");
    let (table, note) = case.raftlog(0, &format!("dump msgpack --index 12 {flag}"));
    assert!(table.contains("key12") && note == SECRETS_NOTE, "{table}{note}");
}

#[test]
fn any_usual_request_identifies_a_bare_log_of_consul_and_so_hides_its_secrets() {
    const SECRET: &str = "deadbeef";
    let case = Case::at("boltdb/cases/consul-requests");
    assert!(!case.out("dump bare.db --payload readable --json").contains(SECRET));
    let entries = support::inspect_entries(&case.path("bare.db"), &["--payload", "base64"], &[0]);
    let mut by_type = BTreeMap::new();
    for entry in entries.iter().filter(|entry| entry["kind"] == "command") {
        let encoded = entry["data_b64"].as_str().expect("a payload");
        let request = data_encoding::BASE64.decode(encoded.as_bytes()).expect("base64");
        by_type.insert(request[0], request);
    }
    assert_eq!(by_type.len(), 22);
    let token_set = &by_type[&17];
    for (kind, request) in &by_type {
        // Only the first commands of a log are asked who wrote it.
        let mut requests = vec![request.as_slice(); 64];
        requests.push(token_set);
        case.write_log(&requests);
        let shown = case.says("dump f.db --payload auto --last 2", 0, &["ACLTokenSet"]);
        assert!(!shown.contains(SECRET), "type {kind}: {shown}");
    }
    case.says(&format!("dump f.db --grep {SECRET}"), 0, &["no entry matches"]);
    // An application may have the same fields under other types.
    case.write_log(&[b"\x01\x81\xa5Roles\xa6editor"]);
    case.says("dump f.db --grep editor", 0, &["Roles"]);
}

/// The requests are shortened from those of Consul 1.7 and Nomad.
#[test]
fn legacy_tokens_encryption_keys_and_passwords_of_jobs_are_hidden() {
    let case = Case::empty();
    let requests: [(&[u8], &str); 3] = [
        (b"\x04\x82\xa3ACL\x82\xa2ID\xa6s3cr3t\xa4Name\xa2ci\xaaDatacenter\xa3dc1", "\"ci\""),
        (
            b"\x3e\x82\xa9AuthToken\xa0\xabWrappedKeys\x91\x81\xb0KeyEncryptionKey\xa6s3cr3t",
            "WrappedKeys",
        ),
        (
            b"\x04\x82\xa9AuthToken\xa0\xa4auth\x82\xa8password\xa6s3cr3t\xa8username\xa2me",
            "\"me\"",
        ),
    ];
    for (request, kept) in requests {
        case.write_log(&[request]);
        for flags in ["--payload auto", "--payload readable"] {
            let shown = case.says(&format!("dump f.db {flags}"), 0, &[kept, "(not shown)"]);
            assert!(!shown.contains("s3cr3t"), "{shown}");
        }
        case.says("dump f.db --grep s3cr3t", 0, &["no entry matches"]);
    }
}

#[test]
fn the_text_of_auto_hides_secrets_outside_the_data_directory() {
    const SECRET_ID: &str = "a465b938-b774-ec44-ebdc-7995d6d96d89";
    let case = Case::of("consul-secure");
    case.run(0, &format!("cp n1/raft/raft.db bare.db; grep -q {SECRET_ID} bare.db"));
    case.run(0, "for to in fastlog redb; do raftlog migrate bare.db copy.$to --to $to; done");
    for log in ["bare.db", "copy.fastlog", "copy.redb"] {
        for command in ["dump", "dump --index 8", "inspect --entries"] {
            let shown = case.says(&format!("{command} {log} --payload auto"), 0, &["ACLBootstrap"]);
            assert!(!shown.contains(SECRET_ID), "{command} {log}");
        }
    }
    case.says("dump bare.db --index 8 --payload auto --json", 0, &["data_b64"]);
}
