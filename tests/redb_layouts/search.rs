//! Intact files on which a named codec and a layout compete, or whose records are easy to overlook.

use std::fs;
use std::path::Path;

use raftlog::model::{Candidate, GroupId, LogState};
use serde_json::{Value, json};
use tempfile::TempDir;

use super::check_each;
use super::rules::{
    FASTLOG, SOURCE, assert_repair_is_harmless, convert, go_back, goes_on, read_fastlog,
};
use super::tables::{Cell, Contents, Type};
use crate::support::archives::unpack_file;
use crate::support::redb_builder::{openraft_json, openraft_vote};
use crate::support::{raftlog_commands, raftlog_in};

fn unpacked(archive: &str) -> TempDir {
    let (dir, root) = (tempfile::tempdir().unwrap(), Path::new(env!("CARGO_MANIFEST_DIR")));
    unpack_file(&root.join(format!("fixtures/redb/cases/{archive}.tar.gz")), dir.path());
    dir
}

/// A directory that has this case as its source.
fn case(name: &str) -> TempDir {
    let (all, dir) = (unpacked("redb-search"), tempfile::tempdir().unwrap());
    fs::rename(all.path().join(format!("{name}.redb")), dir.path().join(SOURCE)).unwrap();
    dir
}

/// Table, key and value. A record without a key is an empty table.
type Record = (&'static str, &'static str, Vec<u8>);

fn written(log: (&str, Type), rows: Vec<(u64, Vec<u8>)>, records: &[Record]) -> TempDir {
    let (mut contents, (table, key_type)) = (Contents::new(3), log);
    contents.create(table, key_type.clone(), Type::Bytes);
    for (index, row) in rows {
        let key = if key_type == Type::U64 { index.to_le_bytes() } else { index.to_be_bytes() };
        contents.set(table, &Cell::Plain(key.into()), Some(&Cell::Plain(row)));
    }
    for (table, key, value) in records {
        let of = if key_type == Type::U64 { Type::Str } else { Type::Bytes };
        contents.create(table, of, Type::Bytes);
        if !key.is_empty() {
            contents.set(table, &Cell::text(key), Some(&Cell::Plain(value.clone())));
        }
    }
    let dir = tempfile::tempdir().unwrap();
    contents.write(&dir.path().join(SOURCE));
    dir
}

fn numbers(numbers: &[u64]) -> Vec<u8> {
    numbers.iter().flat_map(|number| number.to_le_bytes()).collect()
}

fn json_id(index: u64) -> Value {
    json!({ "leader_id": { "term": 3, "node_id": 1 }, "index": index })
}

fn json_vote(table: &'static str) -> Record {
    (table, "vote", openraft_vote(3, 1))
}

/// The only group of a file that `inspect` and `verify` find sound.
#[track_caller]
fn sound_group(dir: &Path, arguments: &[&str]) -> Value {
    let (code, out, err) = raftlog_in(dir, &[&["verify"], arguments].concat());
    assert_eq!(code, 0, "{out}{err}");
    let (code, out, err) = raftlog_in(dir, &[&["inspect", "--json"], arguments].concat());
    assert_eq!(code, 0, "{out}{err}");
    let mut groups = serde_json::from_str::<Value>(&out).unwrap()["result"]["groups"].take();
    assert_eq!(groups.as_array().map(Vec::len), Some(1), "{groups}");
    groups[0].take()
}

/// Checks that all commands agree that the source is sound, and returns the state of its FastLog.
#[track_caller]
fn converted(dir: &Path) -> LogState {
    let group = sound_group(dir, &[SOURCE]);
    let trail = convert(dir, "");
    assert!(
        !trail.used_a_layout_file() && trail.value_of("--redb-logs-table").is_none(),
        "{trail}"
    );
    let state = read_fastlog(dir).remove(&GroupId::Unnamed).unwrap().state;
    assert_eq!(group["hard_state"]["term"].as_u64(), state.hard.term.map(|it| it.0));
    assert_eq!(group["compacted"]["index"].as_u64(), state.compacted.map(|it| it.index.0));
    state
}

fn mark(state: &LogState) -> Option<(u64, u64)> {
    state.compacted.map(|id| (id.index.0, id.term.0))
}

/// The records in the layout of `path`.
fn records(dir: &Path, path: &str) -> Vec<Value> {
    let layout: Value = toml::from_str(&goes_on(dir, &format!("inspect {path} --layout"))).unwrap();
    layout["record"].as_array().cloned().unwrap_or_default()
}

/// Table, key and field of each record with this role.
fn fields(dir: &Path, path: &str, role: &str) -> Vec<String> {
    let shown = |record: &Value| {
        let [table, key, field] = ["table", "key", role].map(|name| record[name].as_str());
        Some(format!("{}/{}: {}", table?, key?, field?))
    };
    records(dir, path).iter().filter_map(shown).collect()
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn an_id_with_its_index_first_is_no_damage() {
    let dir = case("index-first");
    let source = Contents::read(&dir.path().join(SOURCE), &[]);
    assert_repair_is_harmless(dir.path(), &source);
    assert_eq!(mark(&converted(dir.path())), Some((100, 2)));
    source.assert_same(&go_back(dir.path(), &source));
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_entries_decide_the_order_of_a_commit_id_and_of_a_purge_mark() {
    let rows = |first| (first..=60).map(|it| (it, [numbers(&[3, 1, it]), vec![0; 4]].concat()));
    let vote = ("raft_meta", "vote", [numbers(&[3, 1]), vec![1]].concat());
    let file = |first, key, id: [u64; 3]| {
        let records = [vote.clone(), ("raft_meta", key, numbers(&id))];
        written(("raft_log", Type::U64), rows(first).collect(), &records)
    };
    for id in [[58, 3, 1], [3, 1, 58]] {
        let commit = converted(file(1, "committed", id).path()).hard.commit;
        assert_eq!(commit.map(|it| it.0), Some(58), "{id:?}");
    }
    assert_eq!(mark(&converted(file(21, "last_purged", [20, 3, 1]).path())), Some((20, 3)));
    // No order explains a mark that leaves a hole.
    let hole = file(21, "last_purged", [3, 1, 10]);
    assert_eq!(raftlog_in(hole.path(), &["verify", SOURCE]).0, 1);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_table_of_records_is_no_group_of_the_log() {
    let state = converted(case("hyphens").path());
    assert_eq!(state.hard.term.map(|it| it.0), Some(7));
    assert_eq!(state.hard.vote.and_then(|it| it.candidate), Some(Candidate::Id(2)));
    // In the last file, one table has both.
    for (log, meta) in [("raft.entries", "raft.state"), ("log", "log-meta"), ("raft", "raft")] {
        let dir = written((log, Type::Bytes), openraft_json(20), &[json_vote(meta)]);
        assert_eq!(converted(dir.path()).hard.term.map(|it| it.0), Some(3), "{log}");
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_purpose_of_a_table_is_no_group_even_if_other_names_repeat_it() {
    let records = [json_vote("raft-meta"), ("sm-data", "a", vec![1]), ("sm-meta", "b", vec![2])];
    let dir = written(("raft-data", Type::Bytes), openraft_json(20), &records);
    assert_eq!(converted(dir.path()).hard.term.map(|it| it.0), Some(3));
    let rows = (1..=40).map(|it| (it, numbers(&[1 + it / 10, it]))).collect();
    let state = json!({ "current_term": 5, "voted_for": 2 }).to_string().into_bytes();
    let dir =
        written(("raft-log-entries", Type::Bytes), rows, &[("raft-log-meta", "state", state)]);
    assert_eq!(converted(dir.path()).hard.term.map(|it| it.0), Some(5));
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_mark_that_is_only_an_index_gets_its_term_from_another_record() {
    assert_eq!(mark(&converted(case("index-only-mark").path())), Some((100, 2)));
    let rows: Vec<_> = (21..=60).map(|it| (it, numbers(&[2 + it / 30, it]))).collect();
    let meta = |key, number| ("raft_meta", key, numbers(&[number]));
    let mut records = vec![meta("current_term", 4), meta("voted_for", 1), meta("purged_index", 20)];
    let dir = written(("raft_log", Type::U64), rows.clone(), &records);
    let report = goes_on(dir.path(), &format!("migrate {SOURCE} {FASTLOG} --to fastlog"));
    assert!(report.contains("purged_term"), "{report}");
    records.push(meta("purged_term", 2));
    let dir = written(("raft_log", Type::U64), rows, &records);
    assert_eq!(mark(&converted(dir.path())), Some((20, 2)));
}

#[test]
fn an_empty_table_is_the_log_rather_than_the_table_of_the_records() {
    let dir = case("empty-log");
    converted(dir.path());
    let layout = goes_on(dir.path(), &format!("inspect {FASTLOG} --layout"));
    assert_eq!(toml::from_str::<Value>(&layout).unwrap()["log"]["table"], "raft_log_entries");
}

#[test]
fn an_empty_table_for_the_purge_mark_goes_with_the_log() {
    let dir = case("purge-table");
    let source = Contents::read(&dir.path().join(SOURCE), &[]);
    assert_eq!(fields(dir.path(), SOURCE, "purged"), ["raft_last_purged/last_purged: unknown"]);
    goes_on(dir.path(), &format!("migrate {SOURCE} {FASTLOG} --to fastlog"));
    source.assert_same(&go_back(dir.path(), &source));
    // The first two tables are those of a known project.
    let records = [json_vote("raft_meta"), ("purged", "", Vec::new())];
    let dir = written(("raft_log", Type::U64), openraft_json(20), &records);
    goes_on(dir.path(), &format!("migrate {SOURCE} {FASTLOG} --to fastlog"));
    assert_eq!(fields(dir.path(), FASTLOG, "purged"), ["purged/purged: unknown"]);
}

#[test]
fn an_empty_table_for_the_purge_mark_may_come_back_with_the_state_machine() {
    // Release 0.3.0 left such a table in the file of the state machine.
    let records = [
        json_vote("votes"),
        ("more", "committed", json_id(5).to_string().into()),
        ("kv", "a", b"1".to_vec()),
    ];
    let dir = written(("entries", Type::U64), openraft_json(20), &records);
    goes_on(
        dir.path(),
        &format!("migrate {SOURCE} {FASTLOG} --to fastlog --other-tables-to state.redb"),
    );
    let mut state = Contents::read(&dir.path().join("state.redb"), &[]);
    state.create("last_purged", Type::Str, Type::Bytes);
    std::fs::remove_file(dir.path().join("state.redb")).unwrap();
    state.write(&dir.path().join("old.redb"));
    goes_on(
        dir.path(),
        &format!("migrate {FASTLOG} back.redb --to redb --other-tables-from old.redb"),
    );
    assert!(Contents::read(&dir.path().join("back.redb"), &[]).tables.contains_key("last_purged"));
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_record_that_equals_the_last_id_follows_the_log() {
    let dir = case("stale-tail");
    assert_eq!(fields(dir.path(), SOURCE, "last_index"), ["meta/tail: u64be, u64be, u64be"]);
    assert_eq!(fields(dir.path(), SOURCE, "last_term"), ["meta/tail: u64be"]);
    assert_eq!(fields(dir.path(), SOURCE, "last_leader"), ["meta/tail: u64be, u64be"]);
    let found = fields(case("hint-repeats").path(), SOURCE, "last_leader");
    assert_eq!(found, ["meta/visible_log_end: json leader_id.node_id"]);
    // Without a record for the applied index, the id may be that one.
    let record = |key, value: Value| ("meta", key, value.to_string().into_bytes());
    let cursor = record("state", json!({ "cursor": json_id(20) }));
    for (other, field) in [("last_applied", "json cursor.index"), ("version", "unknown")] {
        let records = [json_vote("meta"), cursor.clone(), record(other, json_id(18))];
        let dir = written(("log", Type::U64), openraft_json(20), &records);
        assert_eq!(fields(dir.path(), SOURCE, "last_index"), [format!("meta/state: {field}")]);
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_null_purge_mark_is_in_the_recorded_layout_and_a_counter_is_no_snapshot() {
    let null = json!({ "epoch": 4, "last_purged": null }).to_string().into_bytes();
    let far_away = [json_vote("raft_meta"), ("bookkeeping", "node", null)];
    for (dir, field) in [
        (case("null-purge-mark"), "raft_meta/meta-v1: json last_purged_log_id.leader_id.term"),
        (case("mark-in-wrong-table"), "raft_state/state: json last_purged.leader_id.term"),
        (written(("raft_log", Type::U64), openraft_json(20), &far_away), ""),
    ] {
        converted(dir.path());
        match field {
            "" => assert_eq!(fields(dir.path(), FASTLOG, "purged"), ["bookkeeping/node: unknown"]),
            _ => assert_eq!(fields(dir.path(), FASTLOG, "purged_term"), [field]),
        }
        assert_eq!(fields(dir.path(), FASTLOG, "snapshot"), [""; 0]);
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_codec_inside_the_programs_own_types_shows_the_vote_and_the_members() {
    let dir = case("single-term-vote");
    for flags in [&[][..], &["--redb-codec", "openraft-bincode-term"]] {
        let group = sound_group(dir.path(), &[&[SOURCE], flags].concat());
        assert_eq!(group["hard_state"]["term"], 10);
        assert_eq!(group["hard_state"]["vote"]["candidate"], "1");
        assert_eq!(group["membership"]["servers"].as_array().map(Vec::len), Some(3), "{group}");
    }
    assert_eq!(raftlog_in(dir.path(), &["inspect", SOURCE, "--redb-codec", "openraft-json"]).0, 10);
    convert(dir.path(), "--redb-codec openraft-bincode-term");
}

#[test]
fn what_raftlog_has_not_read_is_not_called_absent() {
    let rows: Vec<_> = (1..=40).map(|it| (it, numbers(&[1 + it / 10, it]))).collect();
    for (vote, said) in [(numbers(&[5, 6]), "term not confirmed"), (vec![0xee; 90], "term unknown")]
    {
        let dir = written(("raft_log", Type::U64), rows.clone(), &[("raft_meta", "vote", vote)]);
        let shown = goes_on(dir.path(), &format!("inspect {SOURCE}"));
        let members = shown.lines().find(|line| line.starts_with("members"));
        assert!(
            shown.contains(said) && members.is_some_and(|it| it.contains("unknown")),
            "{shown}"
        );
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_logs_of_four_real_programs_are_read() {
    let dir = unpacked("redb-real-logs");
    let mut cases = vec![("platoon/purged.redb".to_owned(), json!([4000, 5159, 1, "1", null]))];
    for node in 1..=3 {
        let vote = if node == 2 { "2" } else { "1" };
        cases.extend([
            (format!("tokenguard/node-{node}.redb"), json!([0, 263, 3, "1", 263])),
            (format!("platoon/db-{node}.redb"), json!([0, 148, 10, "1", null])),
            (format!("coord/log-{node}.db"), json!([0, 123, 4, "2", 123])),
            (format!("barkeeper/raft-{node}.redb"), json!([1, 143, 12, vote, null])),
        ]);
    }
    let cases: std::collections::BTreeMap<_, _> = cases.into_iter().collect();
    check_each(cases.keys(), |path| {
        let group = sound_group(dir.path(), &[path]);
        let (first, last, hard) =
            (&group["first_index"], &group["last_index"], &group["hard_state"]);
        let found = json!([first, last, hard["term"], hard["vote"]["candidate"], hard["commit"]]);
        assert_eq!(found, cases[*path]);
    });
}

#[test]
fn the_first_hint_names_the_likeliest_table_and_none_comes_twice() {
    // Neither table proves a log, but only one has terms.
    let mut contents = Contents::new(3);
    for (table, row) in [("accounts", None), ("steps", Some(()))] {
        contents.create(table, Type::U64, Type::Bytes);
        for index in 1..=40 {
            let row = row.map_or(b"anna".to_vec(), |()| numbers(&[1 + index / 10, index]));
            contents.set(table, &Cell::number(index), Some(&Cell::Plain(row)));
        }
    }
    let dir = tempfile::tempdir().unwrap();
    contents.write(&dir.path().join(SOURCE));
    let hinted = |flags: &[&str]| {
        let (code, _, err) = raftlog_in(dir.path(), &[&["inspect", SOURCE], flags].concat());
        assert_eq!(code, 10, "{err}");
        let table = |command: &str| Some(command.split_once("--redb-logs-table ")?.1.to_owned());
        raftlog_commands(&err).into_iter().filter_map(table).collect::<Vec<_>>()
    };
    assert_eq!(hinted(&[]), ["steps", "accounts"]);
    assert_eq!(hinted(&["--redb-logs-table=steps", "--redb-codec", "sorock"]), ["accounts"]);
    assert_eq!(hinted(&["--redb-logs-table", "accounts", "--redb-codec", "sorock"]), [""; 0]);
}
