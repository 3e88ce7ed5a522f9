//! The history of a key or a prefix, the notes on patterns, and the requests in JSON.

use std::process::Command;

use serde_json::json;

use crate::support::case::Case;
use crate::support::etcd_builder::{WalBuilder, bytes, numbers};
use crate::support::{SECRETS_NOTE, paste, raftlog_path, result_of};

/// The rows without their heading, with one space between words.
fn rows(out: &str) -> Vec<String> {
    out.lines().skip(1).map(|row| row.split_whitespace().collect::<Vec<_>>().join(" ")).collect()
}

#[test]
fn the_history_of_a_key_has_one_short_row_for_each_entry() {
    let scene = Case::of("consul-small");
    let (out, err) = scene.raftlog(0, "inspect node --key app/payments/k1");
    let wanted = [
        "7 set app/payments/k1 pay-1",
        "17 set app/payments/k1 pay-new",
        "18 delete-tree app/payments/",
    ];
    assert_eq!((rows(&out), err.as_str()), (wanted.map(String::from).into(), SECRETS_NOTE));
    assert_eq!(out.split_whitespace().take(4).collect::<Vec<_>>(), ["index", "op", "key", "value"]);
    let (whole, _) = scene.raftlog(0, "inspect node --key app/payments/k1 --payload readable");
    assert!(whole.contains("\"Value\":\"pay-new\""), "{whole}");
}

#[test]
fn a_prefix_selects_its_keys_and_the_deletions_that_reach_them() {
    let scene = Case::of("consul-small");
    let count =
        |prefix: &str| scene.lines("entry", &format!("inspect node --prefix {prefix}")).len();
    assert_eq!(["app/payments/", "app/payments/k1", "app/", "pp/"].map(count), [7, 3, 13, 0]);
    let (out, _) = scene.raftlog(0, "inspect node --prefix app/payments/ --last 2");
    assert_eq!(rows(&out), ["17 set app/payments/k1 pay-new", "18 delete-tree app/payments/"]);
    assert_eq!(scene.lines("entry", "inspect node --prefix app/ --grep pay-new").len(), 1);
    scene.raftlog(2, "inspect node --prefix a --key b");
}

#[test]
fn a_pattern_gets_a_note_even_if_something_matches() {
    let scene = Case::of("consul-small");
    let (out, err) = scene.raftlog(0, "inspect node --key app/payments/*");
    assert_eq!(rows(&out).len(), 1);
    assert!(err.contains("literal") && err.contains("--prefix app/payments/"), "{err}");
    for flags in ["--grep k1|k2", "--grep ^app", "--grep k[12]", "--prefix app/*", "--key app/.+"] {
        assert!(
            scene.raftlog(0, &format!("inspect node {flags}")).1.contains("literal"),
            "{flags}"
        );
    }
    for flags in ["--grep k1", "--grep \"Op\":\"set\"", "--prefix app/", "--key app/web/k2"] {
        assert_eq!(scene.raftlog(0, &format!("inspect node {flags}")).1, SECRETS_NOTE, "{flags}");
    }
}

#[test]
fn json_has_the_request_and_the_key_of_csv_without_the_payload() {
    let scene = Case::of("consul-small");
    let lines = scene.lines("entry", "inspect node --entries");
    let (csv, _) = scene.raftlog(0, "inspect node --entries --output csv");
    let records: Vec<_> =
        csv::Reader::from_reader(csv.as_bytes()).into_records().flatten().collect();
    assert_eq!(records.len(), lines.len());
    for (line, record) in lines.iter().zip(&records) {
        let fields = ["request", "key"].map(|name| line[name].as_str().unwrap_or_default());
        assert_eq!(fields, [&record[7], &record[8]]);
        assert_eq!([line.get("data"), line.get("data_hex")], [None; 2]);
    }
    assert_eq!(
        [&lines[17]["request"], &lines[17]["keys"]],
        [&json!("KVS delete-tree"), &json!(["app/payments/"])]
    );
    assert!(
        scene.lines("entry", "inspect node --index 18 --payload hex")[0]["data_hex"].is_string()
    );
}

fn put(key: &str, value: &[u8], lease: u64) -> Vec<u8> {
    [bytes(1, key.as_bytes()), bytes(2, value), numbers(&[(3, lease)])].concat()
}

fn etcd_with(requests: &[Vec<u8>]) -> Case {
    let (scene, mut log) = (Case::empty(), WalBuilder::new());
    (1..).zip(requests).for_each(|(index, request)| log.entry(index, 2, request));
    log.state(2, 0x1111, requests.len() as u64);
    log.write(&scene.dir);
    scene
}

#[test]
fn etcd_shows_leases_ranges_and_both_branches_of_a_transaction() {
    let delete =
        |first: &str, end: &str| [bytes(1, first.as_bytes()), bytes(2, end.as_bytes())].concat();
    let branches = [
        bytes(1, &bytes(3, b"/a/1")),
        bytes(2, &bytes(2, &put("/a/1", b"yes", 0))),
        bytes(2, &bytes(2, &put("/a/2", b"two", 0))),
        bytes(3, &bytes(3, &delete("/a/1", ""))),
    ];
    let scene = etcd_with(&[
        bytes(4, &put("/a/1", b"\x1b[31m\n", 7)),
        bytes(9, &numbers(&[(1, 8)])),
        bytes(9, &numbers(&[(1, 7)])),
        bytes(6, &branches.concat()),
        bytes(4, &put("/a/1", &[b'x'; 2048], 0)),
        bytes(5, &delete("/a/", "/a0")),
        bytes(5, &delete("/", "/a/")),
    ]);
    let (out, err) = scene.raftlog(0, "inspect member/wal --alone --key /a/1");
    let found = rows(&out);
    assert_eq!(found.len(), 5, "{out}");
    assert_eq!(found[0], "1 put /a/1 \\x1b[31m\\n");
    assert!(found[1].starts_with("3 lease_revoke /a/1"), "{out}");
    assert_eq!(found[2], "4 txn put | txn delete /a/1 yes");
    assert!(found[3].ends_with("x… (2.0 KiB)") && found[3].len() < 130, "{out}");
    assert_eq!(found[4], "6 delete-prefix /a/");
    assert!(err.contains("--payload readable") && err.contains("condition"), "{err}");
    let (out, _) = scene.raftlog(0, "inspect member/wal --alone --prefix /a/ --index 4");
    assert_eq!(rows(&out), ["4 txn put | txn delete /a/1 yes", "4 txn put /a/2 two"]);
}

#[test]
fn a_history_fits_a_terminal_of_80_columns() {
    if Command::new("script").args(["-qec", "true", "/dev/null"]).output().is_err() {
        return skipped_tests::skip("`script` is needed for a terminal");
    }
    let scene = Case::of("nomad-bolt");
    let raftlog = raftlog_path();
    let line = format!(
        "script -qec \"stty cols 80; '{raftlog}' inspect . --key web-5 -q --color never\" /dev/null"
    );
    let (code, out, _) = result_of(&paste(&scene.dir, &line));
    assert_eq!((code, out.lines().count()), (0, 3), "{out}");
    assert!(out.lines().all(|row| row.chars().count() <= 80), "{out}");
    assert!(out.contains("2026-11-21 08:40:") && out.contains("JobDeregister"), "{out}");
}
