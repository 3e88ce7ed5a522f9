//! Tests searching with `inspect --entries`: by text (`--grep`), by written key (`--key`) and by
//! time (`--since`, `--until`).

use std::path::{Path, PathBuf};

use serde_json::Value;

use crate::support::{SECRETS_NOTE, archives, etcd, raftlog, result_of, text};

/// Unpacks the data directory of a real server. It exists until the `TempDir` is dropped.
fn unpack_server(name: &str) -> (tempfile::TempDir, PathBuf) {
    let temp = tempfile::tempdir().expect("directory");
    archives::unpack(name, temp.path());
    let dir = temp.path().join(name);
    (temp, dir)
}

fn inspect(path: &Path, flags: &[&str]) -> (i32, String, String) {
    result_of(&raftlog([&["inspect", text(path), "--entries"], flags].concat()))
}

/// The entries that `inspect` finds, and what it prints on stderr besides the note on secrets.
fn find_entries(path: &Path, flags: &[&str]) -> (Vec<Value>, String) {
    let (code, out, err) = inspect(path, &[&["--json"], flags].concat());
    assert_eq!(code, 0, "{flags:?}: {err}");
    let lines = out.lines().map(|line| serde_json::from_str::<Value>(line).expect("JSON"));
    (lines.filter(|line| line["type"] == "entry").collect(), err.replace(SECRETS_NOTE, ""))
}

fn indexes(entries: &[Value]) -> Vec<u64> {
    entries.iter().filter_map(|entry| entry["index"].as_u64()).collect()
}

#[test]
fn a_nomad_job_is_found_with_its_fields() {
    let (_temp, dir) = unpack_server("nomad-bolt");
    let (web, err) = find_entries(&dir, &["--key", "web-0"]);
    assert_eq!(err, "");
    assert_eq!(web.len(), 2, "a job is registered twice: {:?}", indexes(&web));
    for entry in &web {
        assert_eq!(entry["data"]["message"], "JobRegister");
        assert_eq!(entry["data"]["body"]["Job"]["ID"], "web-0");
        assert!(!entry.to_string().contains("b64"), "{entry}");
    }
    let (deleted, _) = find_entries(&dir, &["--key", "web-5"]);
    let messages: Vec<&Value> = deleted.iter().map(|entry| &entry["data"]["message"]).collect();
    assert_eq!(messages, ["JobRegister", "JobDeregister"]);
    let (variable, _) = find_entries(&dir, &["--key", "app/cfg/11"]);
    assert_eq!(variable.len(), 2, "a variable is set and deleted: {variable:?}");
    // `--grep` finds text anywhere in an entry, including non-ASCII text. This match is in a
    // namespace description.
    let (namespaces, _) = find_entries(&dir, &["--grep", "\u{fc}n\u{ef}code"]);
    assert_eq!(namespaces[0]["data"]["body"]["Namespaces"][0]["Name"], "billing");
    let (_, shown, _) = inspect(&dir, &["--key", "web-0", "--payload", "readable"]);
    let line = shown.lines().nth(1).expect("a line");
    assert!(line.contains("nomad JobRegister {") && line.contains("\"ID\":\"web-0\""), "{line}");
    assert!(!line.contains("null") && !shown.contains('\u{1b}'), "{line}");
    let (_, marked, _) = inspect(&dir, &["--key", "web-0", "--color", "always"]);
    // `m` ends the escape sequence that turns the color on.
    assert!(marked.contains("mweb-0\u{1b}[0m"), "{marked}");
}

#[test]
fn every_output_format_shows_the_same_entries() {
    let (_temp, dir) = unpack_server("dkron-single");
    let (jobs, err) = find_entries(&dir, &["--key", "doomed-1"]);
    assert_eq!(err, "");
    let commands: Vec<&Value> = jobs.iter().map(|entry| &entry["data"]["command"]).collect();
    assert_eq!(commands.first(), Some(&&Value::from("SetJob")));
    assert!(commands.contains(&&Value::from("DeleteJob")), "{commands:?}");
    let (_, csv, _) = inspect(&dir, &["--key", "doomed-1", "--output", "csv"]);
    let mut reader = csv::Reader::from_reader(csv.as_bytes());
    assert_eq!(reader.headers().expect("a header").iter().nth(7), Some("data"));
    assert_eq!(reader.records().filter_map(Result::ok).count(), jobs.len());
    let (_, shown, _) = inspect(&dir, &["--key", "doomed-1"]);
    assert_eq!(shown.lines().count(), jobs.len() + 1, "{shown}");
    let (_, without, _) =
        inspect(&dir, &["--key", "doomed-1", "--payload", "none", "--limit", "1"]);
    assert_eq!(without.lines().count(), 2, "{without}");
    assert!(!without.contains("doomed"), "{without}");
    let (none, err) = find_entries(&dir, &["--grep", "nobody wrote this"]);
    let last = find_entries(&dir, &[]).0.len();
    assert_eq!((none.len(), err), (0, format!("note: no entry matches; the log has 1 … {last}\n")));
}

#[test]
fn etcd_and_openbao_keys_are_found() {
    let dir = etcd::unpacked("etcd34-basic");
    let (all, _) = find_entries(&dir, &["--payload", "utf8"]);
    let put = all.iter().find(|entry| entry["data"]["request"] == "put").expect("a put");
    let key = put["data"]["key"].as_str().expect("a key");
    let (writes, _) = find_entries(&dir, &["--key", key]);
    assert!(writes.iter().any(|entry| entry["index"] == put["index"]), "{key}: {writes:?}");
    let value = put["data"]["value"].as_str().expect("a value");
    let (with_value, _) = find_entries(&dir, &["--grep", value]);
    assert!(indexes(&with_value).contains(&put["index"].as_u64().expect("an index")));

    let (_temp, dir) = unpack_server("openbao-raft");
    let (all, _) = find_entries(&dir, &["--payload", "auto"]);
    let operations = all.iter().filter_map(|entry| entry["data"]["operations"].as_array());
    let put = operations.flatten().find(|operation| operation["op"] == "put").expect("a put");
    let (writes, _) = find_entries(&dir, &["--key", put["key"].as_str().expect("a key")]);
    assert!(!writes.is_empty());
}

#[test]
fn only_a_log_whose_commands_show_their_program_is_searched_by_key() {
    let (temp, dir) = unpack_server("dkron-single");
    let copy = temp.path().join("copy.db");
    std::fs::copy(dir.join("raft/raft.db"), &copy).expect("copy");
    let (jobs, _) = find_entries(&copy, &["--grep", "doomed-1"]);
    assert!(jobs.iter().all(|entry| entry["data"].to_string().contains("doomed-1")), "{jobs:?}");
    assert!(!jobs.is_empty());
    assert_eq!(find_entries(&copy, &["--key", "doomed-1"]).0.len(), 2);
    let unknown = temp.path().join("unknown.db");
    crate::support::stores::write_bolt_log(&unknown, &[(1, 1), (2, 1)]);
    let (none, err) = find_entries(&unknown, &["--key", "1"]);
    assert_eq!(none.len(), 0);
    assert!(err.contains("Search them with --grep"), "{err}");
}

#[test]
fn entries_are_found_by_their_time() {
    let (_temp, dir) = unpack_server("nomad-bolt");
    let (all, _) = find_entries(&dir, &["--payload", "none"]);
    let time = |entry: &Value| entry["appended_at"].as_str().map(str::to_owned);
    let middle = time(&all[30]).expect("a time");
    let (later, err) = find_entries(&dir, &["--since", &middle]);
    assert_eq!(err, "note: left out 1 entry without a time\n");
    assert_eq!(indexes(&later), (31..=76).collect::<Vec<u64>>());
    let (earlier, _) = find_entries(&dir, &["--until", &middle]);
    assert_eq!(indexes(&earlier), (2..=31).collect::<Vec<u64>>(), "entry 1 has no time");
    // A time without a zone is in UTC.
    let (_, _, err) = inspect(&dir, &["--until", "2026-11-21 08:40:20", "--payload", "none"]);
    assert!(
        err.contains("--until 2026-11-21 08:40:20.999Z: times without a zone are in UTC"),
        "{err}"
    );
    // A date without a time means the whole day.
    let (day, _) = find_entries(&dir, &["--since", "2026-11-21", "--until", "2026-11-21"]);
    assert_eq!(indexes(&day), (2..=76).collect::<Vec<u64>>());
    let (before, _) = find_entries(&dir, &["--until", "2026-11-20"]);
    assert_eq!(before.len(), 0);
    let (old, _) = find_entries(&dir, &["--since", "2h"]);
    assert_eq!(old.len(), 0, "the log is older");
    let (code, out, err) = inspect(&dir, &["--since", "1h", "--until", "2h"]);
    assert_eq!((code, out.as_str()), (2, ""), "{err}");
    let (code, out, err) = inspect(&dir, &["--since", "soon"]);
    assert_eq!((code, out.as_str()), (2, ""));
    assert!(err.contains("write how long ago (2h"), "{err}");
}

#[test]
fn a_log_without_times_cannot_be_searched_by_time() {
    let dir = etcd::unpacked("etcd34-basic");
    let (code, out, err) = inspect(&dir, &["--since", "2h"]);
    assert_eq!((code, out.as_str()), (15, ""));
    assert!(err.contains("this log does not record when entries were appended"), "{err}");
}

/// Unpacks a Nomad data directory and replaces the request in entry 59 with one of the same size.
/// The new request consists of a type byte, a MessagePack map and the bytes `after`. The map
/// contains `field` and a padding field.
fn nomad_with_request(field: &[u8], after: &[u8]) -> (tempfile::TempDir, PathBuf) {
    let (temp, dir) = unpack_server("nomad-bolt");
    let (entries, _) = find_entries(&dir, &["--index", "59", "--payload", "base64"]);
    let original = entries[0]["data_b64"].as_str().expect("a payload").as_bytes();
    let original = data_encoding::BASE64.decode(original).expect("base64");
    let mut request = [&[5, 0x82][..], field, b"\xa3Pad\xda"].concat();
    let rest = original.len() - request.len() - 2 - after.len();
    request.extend((rest as u16).to_be_bytes());
    request.resize(original.len() - after.len(), b'x');
    request.extend(after);
    let log = dir.join("server/raft/raft.db");
    let mut bytes = std::fs::read(&log).expect("log");
    let offsets: Vec<usize> = (0..bytes.len() - original.len())
        .filter(|at| bytes[*at..].starts_with(&original))
        .collect();
    assert!(!offsets.is_empty());
    for at in offsets {
        bytes[at..at + original.len()].copy_from_slice(&request);
    }
    std::fs::write(&log, bytes).expect("changed");
    (temp, dir)
}

#[test]
fn a_small_entry_with_nested_maps_gives_a_small_output() {
    // The field's value consists of nested maps, each used as the key of the enclosing map.
    const LEVELS: usize = 16;
    let field = [&b"\xa1a"[..], &[0x81; LEVELS], b"\x81\xa1a\xc0", &[0xc0; LEVELS]].concat();
    let (_temp, dir) = nomad_with_request(&field, b"");
    for payload in ["readable", "auto"] {
        let (shown, _) = find_entries(&dir, &["--index", "59", "--payload", payload]);
        let size = shown[0].to_string().len();
        assert!(size < 2_000, "{payload}: {size} bytes");
    }
}

#[test]
fn tokens_are_never_shown_or_found() {
    const TOKEN: &[u8] = b"\xa9AuthToken\xb0s.hunter2hunter2";
    // In the second case, a trailing byte makes the request undecodable.
    for after in [&b""[..], b"\xc0"] {
        let (temp, dir) = nomad_with_request(TOKEN, after);
        let alone = temp.path().join("alone.db");
        std::fs::copy(dir.join("server/raft/raft.db"), &alone).expect("copy");
        for log in [&dir, &alone] {
            let (shown, _) = find_entries(log, &["--index", "59", "--payload", "readable"]);
            assert_eq!(shown[0]["data"]["message"], "JobDeregister", "{shown:?}");
            assert!(!shown[0].to_string().contains("hunter2"), "{shown:?}");
            assert_eq!(find_entries(log, &["--grep", "hunter2"]).0.len(), 0);
            let [auto, readable] = ["auto", "readable"].map(|mode| {
                let words = ["dump", text(log), "--index", "59", "--payload", mode];
                let (_, shown, _) = result_of(&raftlog(words));
                shown.split_once("JobDeregister").expect("the request").1.to_owned()
            });
            assert!(!auto.contains("hunter2"), "{auto}");
            assert_eq!(auto, readable);
        }
    }
}

#[test]
fn an_openbao_secret_is_found_by_its_path_without_its_mount() {
    let (_temp, dir) = unpack_server("openbao-raft");
    let (secret, _) = find_entries(&dir, &["--key", "app/05"]);
    assert_eq!(indexes(&secret), [37], "{secret:?}");
    assert!(find_entries(&dir, &["--key", "05"]).0.is_empty());
}
