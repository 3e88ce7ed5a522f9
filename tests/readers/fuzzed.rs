//! What the fuzzer found.

use std::fs;

use crate::support::etcd::{frame, segment};
use crate::support::stores::write_bolt_log;
use crate::support::{archives, inspect_entries, json, printed_by, text};

const SEGMENT: &str = "0000000000000000-0000000000000000.wal";
const METADATA: &[u8] = &[8, 1, 0x10, 2];

#[test]
fn a_repaired_log_without_its_record_of_purged_entries_is_not_called_whole() {
    let temp = tempfile::tempdir().unwrap();
    archives::unpack("no-last-purged", temp.path());
    let [log, out] = ["no-last-purged.redb", "out"].map(|name| temp.path().join(name));
    crate::support::redb_builder::remove_record(&log, "raft_meta", "lost_purged");
    assert!(printed_by(1, &["repair", text(&log), "--out", text(&out)]).contains("R107"));
}

#[test]
fn a_term_that_looks_like_one_in_the_other_byte_order_is_copied() {
    let temp = tempfile::tempdir().unwrap();
    let term = [&[8][..], &[0x80; 8], &[1]].concat();
    let records = [(4, &b""[..]), (1, METADATA), (5, &[8, 0, 0x10, 0]), (3, &term)];
    fs::write(temp.path().join(SEGMENT), segment(&mut 0, &records)).unwrap();
    let out = tempfile::tempdir().unwrap();
    let out = out.path().join("raft.db");
    let losses = ["--allow-loss", "commit-index,stable-keys,snapshot-marker"];
    printed_by(
        0,
        &[&["migrate", text(temp.path()), text(&out), "--to", "boltdb"][..], &losses].concat(),
    );
}

#[test]
fn a_torn_metadata_record_is_damage() {
    let temp = tempfile::tempdir().unwrap();
    // A checksum record with one byte more of padding than usual, and the start of a long record.
    let start = [4, 0, 0, 0, 0, 0, 0, 0x85, 8, 4, 0x10, 0, 0, 0, 0, 0, 0];
    fs::write(temp.path().join(SEGMENT), [&start[..], &frame(&[8; 100])[..50]].concat()).unwrap();
    printed_by(1, &["verify", text(temp.path())]);
}

#[test]
fn a_first_entry_whose_key_is_damaged_is_reported_missing() {
    let temp = tempfile::tempdir().unwrap();
    let [log, out] = ["raft.db", "out"].map(|name| temp.path().join(name));
    let entries: Vec<(u64, u64)> = (1..=200).map(|index| (index, 1)).collect();
    write_bolt_log(&log, &entries);
    let place = &inspect_entries(&log, &["--index", "1"], &[0])[0]["place"];
    let page = place["offset_bytes"].as_u64().unwrap() as usize / 4096 * 4096;
    let mut bytes = fs::read(&log).unwrap();
    // The first element of the leaf gives four bytes of its key to its value.
    assert_eq!(bytes[page + 24], 8);
    (bytes[page + 24], bytes[page + 28]) = (4, bytes[page + 28] + 4);
    fs::write(&log, bytes).unwrap();
    let repair = &json(4, &["repair", text(&log), "--out", text(&out), "--json"])["result"];
    assert!(repair["open_begin"] == true && repair["entries"] == 199, "{repair:#}");
}

#[test]
fn a_fastlog_group_that_lost_its_schema_and_first_entry_is_repaired() {
    let temp = tempfile::tempdir().unwrap();
    archives::unpack("lost-schema", temp.path());
    let [log, out] = ["lost-schema", "out"].map(|name| temp.path().join(name));
    let repair = &json(4, &["repair", text(&log), "--out", text(&out), "--json"])["result"];
    assert_eq!(repair["entries"], 14);
}

#[test]
fn a_lost_table_list_does_not_pass_for_an_empty_log() {
    let temp = tempfile::tempdir().unwrap();
    archives::unpack("no-tables", temp.path());
    let [log, out] = ["no-tables.redb", "out"].map(|name| temp.path().join(name));
    let report = json(1, &["repair", text(&log), "--out", text(&out), "--json"]);
    assert!(report["result"].is_null() && report["error"]["kind"] == "damaged", "{report:#}");
    assert!(!out.exists());
}
