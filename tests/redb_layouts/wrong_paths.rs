//! Commands with which a user once lost a vote or a state machine, or was told of damage.

use std::fs;
use std::path::Path;

use raftlog::model::{GroupId, LogId, LogIndex, Term};
use serde_json::{Value, json};

use super::check_each;
use super::rules::{FASTLOG, SOURCE, convert, go_back, goes_on, logs_in_fastlog, read_fastlog};
use super::samples::{Sample, directory_with};
use super::tables::Contents;
use crate::support::raftlog_in;

fn assert_there_and_back(name: &str, flags: &str) {
    let sample = Sample::named(name);
    let (dir, source) = sample.unpack();
    let trail = convert(dir.path(), flags);
    assert_eq!(logs_in_fastlog(dir.path()), sample.truth, "the FastLog\n{trail}");
    source.assert_same(&go_back(dir.path(), &source));
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn naming_table_and_codec_does_not_leave_the_vote_behind() {
    let flags = "--redb-logs-table raft_log --redb-codec json-object --other-tables-to rest.redb";
    assert_there_and_back("coord-json", flags);
}

#[test]
fn a_table_of_numbers_with_the_vote_does_not_go_to_the_state_machine() {
    assert_there_and_back("term-as-u64", "--other-tables-to rest.redb");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_vote_in_a_table_of_its_own_can_be_named_and_comes_back() {
    let flag = "--redb-conf-table raft_vote";
    goes_on(directory_with("rift").path(), &format!("verify {SOURCE} {flag}"));
    assert_there_and_back("rift", &format!("{flag} --accept R107 --other-tables-to rest.redb"));
}

#[test]
fn the_backup_of_a_directory_with_an_intact_log_is_not_damaged() {
    check_each(["json-log-stable", "bincode"], |name| {
        let dir = directory_with(name);
        fs::create_dir(dir.path().join("node")).unwrap();
        fs::rename(dir.path().join(SOURCE), dir.path().join("node").join(SOURCE)).unwrap();
        goes_on(dir.path(), "backup node node.tar.gz");
        goes_on(dir.path(), "verify node.tar.gz");
    });
}

fn term_and_vote(name: &str, flags: &str) -> Value {
    let command = format!("inspect {SOURCE} --state --json {flags}");
    let report = goes_on(directory_with(name).path(), command.trim_end());
    let report: Value = serde_json::from_str(&report).unwrap();
    let hard = &report["result"]["groups"][0]["hard_state"];
    json!([hard["term"], hard["vote"]["candidate"]])
}

#[test]
fn the_keys_of_hashicorp_raft_are_read_beside_json_entries() {
    assert_eq!(term_and_vote("json-logs-conf", "--redb-logs-table logs"), json!([3, "node2"]));
}

#[test]
fn empty_extensions_are_no_loss() {
    let command = ["migrate", SOURCE, "x", "--to", "raft-fastlog", "--json"];
    let (_, out, _) = raftlog_in(directory_with("msgpack-go").path(), &command);
    let report: Value = serde_json::from_str(&out).unwrap();
    let losses = report["result"]["plan"]["losses"].as_array().expect("losses");
    assert_eq!(losses.iter().find(|loss| loss["name"] == "extensions"), None);
}

#[test]
fn the_snapshot_of_raft_rs_in_a_table_of_its_own_is_the_purge_mark() {
    let dir = directory_with("iroh-raft");
    convert(dir.path(), "");
    let state = &read_fastlog(dir.path())[&GroupId::Unnamed].state;
    assert_eq!(state.snapshot_id(), Some(LogId { index: LogIndex(40), term: Term(1) }));
    assert!(state.stable.keys().any(|key| key.ends_with(b"conf_state")), "{:?}", state.stable);
}

#[test]
fn a_fastlog_without_terms_is_not_sound() {
    let dir = directory_with("bmux");
    convert(dir.path(), "--redb-codec raw --allow-loss term");
    let (code, out, err) = raftlog_in(dir.path(), &["verify", "--strict", FASTLOG]);
    assert_eq!(code, 1, "{out}{err}");
}

fn change_format(dir: &Path, from: &str, to: &str, format: u8) -> Contents {
    goes_on(dir, &format!("migrate {from} {to} --to redb --redb-format {format}"));
    let contents = Contents::read(&dir.join(to), &[]);
    assert_eq!(contents.format, format);
    contents
}

#[test]
fn a_change_of_the_file_format_keeps_the_state_machine() {
    let dir = directory_with("format-2");
    let source = Contents::read(&dir.path().join(SOURCE), &[]);
    assert_eq!((source.format, source.tables["kv"].rows.len()), (2, 60));
    source.assert_same_tables(&change_format(dir.path(), SOURCE, "new.redb", 3));
    source.assert_same(&change_format(dir.path(), "new.redb", "old.redb", 2));
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_repair_keeps_the_intact_state_machine() {
    for (name, exit) in [("100-bytes-more", 3), ("all-roots", 4)] {
        let dir = directory_with(name);
        let (code, out, err) = raftlog_in(dir.path(), &["repair", SOURCE, "--out", "new.redb"]);
        assert_eq!(code, exit, "{out}{err}");
        assert_eq!(Contents::read(&dir.path().join("new.redb"), &[]).tables["kv"].rows.len(), 300);
        let plan = ["repair", SOURCE, "--out", "other.redb", "--dry-run", "--json"];
        let report: serde_json::Value =
            serde_json::from_str(&raftlog_in(dir.path(), &plan).1).unwrap();
        assert_eq!(report["result"]["kept_tables"], serde_json::json!(["kv"]));
        assert_eq!(out.contains("copy this data before you restore"), exit == 4, "{out}");
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_repair_names_a_damaged_state_machine_as_lost_and_advises_no_start() {
    let dir = directory_with("100-bytes-more");
    let source = dir.path().join(SOURCE);
    goes_on(dir.path(), &format!("repair {SOURCE} --out whole.redb"));
    let rows =
        Contents::read(&dir.path().join("whole.redb"), &[]).tables.remove("kv").unwrap().rows;
    // Only a leaf of this table has its keys back to back.
    let keys = rows.into_keys().take(3).flatten().collect::<Vec<u8>>();
    let mut bytes = fs::read(&source).unwrap();
    while let Some(at) = bytes.windows(keys.len()).position(|window| window == keys) {
        bytes[at..at + keys.len()].fill(0xa5);
    }
    fs::write(&source, bytes).unwrap();
    let (code, out, _) = raftlog_in(dir.path(), &["repair", SOURCE, "--out", "new.redb", "--json"]);
    let report: Value = serde_json::from_str(&out).unwrap();
    let told = json!([code, report["result"]["lost_tables"], report["remedy"]["name"]]);
    assert_eq!(told, json!([4, ["kv"], "rejoin"]), "{report:#}");
}

/// A sound file with a log and the table `kv`.
fn shared_file() -> Vec<u8> {
    let bytes = fs::read(directory_with("100-bytes-more").path().join(SOURCE)).unwrap();
    bytes[..bytes.len() - 100].to_vec()
}

#[test]
fn a_repair_of_one_file_for_each_group_keeps_each_state_machine() {
    let dir = directory_with("100-bytes-more");
    let dir = dir.path();
    fs::create_dir(dir.join("node")).unwrap();
    fs::write(dir.join("node/g1.redb"), shared_file()).unwrap();
    fs::rename(dir.join(SOURCE), dir.join("node/g2.redb")).unwrap();
    goes_on(dir, "repair node --out new --redb-file-pattern g{}.redb");
    for file in ["new/g1.redb", "new/g2.redb"] {
        assert_eq!(Contents::read(&dir.join(file), &[]).tables["kv"].rows.len(), 300);
    }
}

#[test]
fn no_start_is_advised_after_damage_to_the_list_of_tables_or_a_hole_in_the_log() {
    const PAGE_BYTES: usize = 4096;
    for (page, has_unknown_tables) in [(24, true), (7, false)] {
        let (dir, mut bytes) = (tempfile::tempdir().unwrap(), shared_file());
        bytes[page * PAGE_BYTES..][..PAGE_BYTES].fill(0);
        fs::write(dir.path().join(SOURCE), bytes).unwrap();
        let (code, out, _) = raftlog_in(dir.path(), &["repair", SOURCE, "--out", "new", "--json"]);
        let report: Value = serde_json::from_str(&out).unwrap();
        let told = json!([code, report["result"]["unknown_groups"], report["remedy"]["name"]]);
        assert_eq!(told, json!([4, has_unknown_tables, "rejoin"]), "{report:#}");
    }
}
