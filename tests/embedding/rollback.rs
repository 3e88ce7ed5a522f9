//! A rollback to redb is exact or refused. Real redb and the real serialisers read the results.

use std::fs;
use std::path::Path;

use openraft::{Entry, EntryPayload, Vote};
use raftlog::fastlog::{Batch, FastLog, Options};
use raftlog::model::{HardState, Term};
use raftlog_openraft::{Bincode, Bincode2, Builder, Codec, Json, LogStore, Postcard};
use redb::{ReadableDatabase, TableDefinition};
use serde_json::{Value, json};

use super::{Contents, Types, block_on, lead, log_id, set_aside, start_as, unpacked};
use crate::support::{names_in, raftlog_in};

const WITH_STATE: &str = "migrate raft.fastlog back.redb --to redb --other-tables-from state.redb";
const ALONE: &str = "migrate log.fastlog back.redb --to redb";
const CONVERT: &str = "migrate before.redb new.fastlog --to fastlog --other-tables-to new.redb";

/// Runs a command, and returns all that it printed. A refusal must leave the directory as it was.
#[track_caller]
fn run(dir: &Path, code: i32, command: &str) -> String {
    let names = names_in(dir);
    let (found, out, errors) = raftlog_in(dir, &command.split(' ').collect::<Vec<_>>());
    assert_eq!(found, code, "{command}\n{out}{errors}");
    assert!(code == 0 || names_in(dir) == names, "{command} has written {:?}", names_in(dir));
    out + &errors
}

/// The notes of a conversion about its rollback.
fn gaps(dir: &Path, command: &str) -> Vec<String> {
    let (code, out, errors) =
        raftlog_in(dir, &format!("{command} --json").split(' ').collect::<Vec<_>>());
    assert_eq!(code, 0, "{out}{errors}");
    let notes = serde_json::from_str::<Value>(&out).unwrap()["result"]["plan"]["notes"].take();
    let notes = notes.as_array().unwrap().iter().map(|note| note.as_str().unwrap().to_owned());
    notes.filter(|note| note.contains("--redb-")).collect()
}

/// The value of a row in `back.redb`, in a table with keys of this type and bytes as values.
macro_rules! row {
    ($dir:expr, $key_type:ty, $table:expr, $key:expr) => {{
        macro_rules! read {
            ($redb:ident, $database:expr) => {{
                let definition = $redb::TableDefinition::<$key_type, &[u8]>::new($table);
                let table = $database.begin_read().unwrap().open_table(definition).unwrap();
                let found = $redb::ReadableTable::get(&table, $key).unwrap();
                found.map(|value| value.value().to_vec())
            }};
        }
        let path = $dir.join("back.redb");
        match redb::Database::open(&path) {
            Ok(database) => read!(redb, database),
            Err(_) => read!(redb2, redb2::Database::open(&path).unwrap()),
        }
    }};
}

fn json_row(dir: &Path, table: &str, key: &str) -> Value {
    row!(dir, &str, table, key).map_or(Value::Null, |it| serde_json::from_slice(&it).unwrap())
}

fn json_id(term: u64, node: u64, index: u64) -> Value {
    serde_json::to_value(log_id(term, node, index)).unwrap()
}

/// Writes `raft.layout`: what `inspect --layout` prints for `log`, after `edit`.
fn write_layout(dir: &Path, log: &str, edit: impl Fn(String) -> String) {
    let (code, layout, errors) = raftlog_in(dir, &["inspect", log, "--layout"]);
    assert!([0, 3].contains(&code), "{errors}");
    fs::write(dir.join("raft.layout"), edit(layout)).unwrap();
}

/// The lines of a layout for a purge mark in JSON, in the member `name`.
fn purge_mark_in(name: &str) -> String {
    format!(
        "purged = \"json {name}.index\"\npurged_term = \"json {name}.leader_id.term\"\n\
         purged_leader = \"json {name}.leader_id.node_id\"\n"
    )
}

#[test]
fn a_copy_of_the_last_id_in_the_state_machines_file_is_updated_or_refused() {
    let temp = unpacked("7-stale-tail");
    let dir = temp.path();
    assert!(run(dir, 12, WITH_STATE).contains("meta/tail"));
    let half = "\n[[record]]\ntable = \"meta\"\nkey = \"tail\"\nlast_index = \"skip 16, u64be\"\n";
    write_layout(dir, "raft.fastlog", |layout| layout + half);
    run(dir, 12, &format!("{WITH_STATE} --redb-layout raft.layout"));
    let unrelated = format!("{WITH_STATE} --redb-key other=meta/tail");
    write_layout(dir, "raft.fastlog", |layout| layout.replace("granted =", "# granted ="));
    run(dir, 12, &format!("{unrelated} --redb-layout raft.layout"));
    run(dir, 12, &format!("{unrelated} --redb-logs-table x --redb-conf-table y"));
    let tail = "\n[[record]]\ntable = \"meta\"\nkey = \"tail\"\nlast_term = \"u64be\"\n\
                last_leader = \"skip 8, u64be\"\nlast_index = \"skip 16, u64be\"\n";
    write_layout(dir, "raft.fastlog", |layout| layout + tail);
    run(dir, 0, &format!("{WITH_STATE} --redb-layout raft.layout"));
    let expected = [11u64, 3, 360].map(u64::to_be_bytes).concat();
    assert_eq!(row!(dir, &str, "meta", "tail"), Some(expected));

    fs::remove_file(dir.join("back.redb")).unwrap();
    run(dir, 0, &unrelated);
    assert_eq!(
        row!(dir, &str, "meta", "tail"),
        Some([7u64, 2, 340].map(u64::to_be_bytes).concat())
    );
}

#[test]
fn a_purge_mark_of_unknown_form_is_refused_until_a_layout_gives_the_form() {
    let temp = unpacked("7-null-purge-mark");
    let dir = temp.path();
    run(dir, 12, WITH_STATE);
    let fields = purge_mark_in("last_purged_log_id");
    write_layout(dir, "raft.fastlog", |layout| layout.replace("purged = \"unknown\"\n", &fields));
    run(dir, 0, &format!("{WITH_STATE} --redb-layout raft.layout"));
    let meta = json_row(dir, "raft_meta", "meta-v1");
    assert_eq!(meta["last_purged_log_id"], json_id(7, 2, 261));
    assert_eq!(meta["vote"]["leader_id"], json!({"term": 11, "node_id": 3}));
    assert_eq!(meta["cluster_id"], "prod");
}

#[test]
fn the_offered_flag_updates_a_key_that_holds_the_last_log_id() {
    let temp = unpacked("7-last-log-id");
    let dir = temp.path();
    let flag = "--redb-key last-index=visible_log_end";
    let printed = run(dir, 12, WITH_STATE);
    assert!(printed.contains(flag));
    // One line declares all other rows as unrelated.
    let (before, _) = printed.split_once(" if they are unrelated").unwrap();
    let (_, others) = before.rsplit_once("add ").unwrap();
    run(dir, 0, &format!("{WITH_STATE} {flag} {others}"));
    assert_eq!(json_row(dir, "meta", "visible_log_end"), json_id(11, 3, 360));
    // The program had 341 entries and no commit index, so it stores none.
    assert_eq!(json_row(dir, "meta", "committed"), Value::Null);
}

#[test]
fn a_flag_that_cannot_update_a_key_is_not_offered_again() {
    let temp = unpacked("7-last-log-id");
    let flags = "--redb-key other=visible_log_end --redb-key last-index=domain";
    let printed = run(temp.path(), 12, &format!("{WITH_STATE} {flags}"));
    assert_eq!(
        (printed.matches("last-index=").count(), printed.contains("other=domain")),
        (0, true)
    );
}

#[test]
fn a_purge_mark_goes_to_no_guessed_key() {
    let temp = unpacked("7-mark-in-other-table");
    let dir = temp.path();
    run(dir, 12, WITH_STATE);
    // The program's own field would stay null beside the named key.
    run(dir, 12, &format!("{WITH_STATE} --redb-key purged=last_purged"));
    let fields = purge_mark_in("last_purged");
    write_layout(dir, "before.redb", |layout| layout.replace("purged = \"unknown\"\n", &fields));
    run(dir, 0, &format!("{WITH_STATE} --redb-layout raft.layout"));
    assert_eq!(json_row(dir, "raft_state", "state")["last_purged"], json_id(7, 2, 261));
    assert_eq!(json_row(dir, "raft_vote", "last_purged"), Value::Null);
    assert_eq!(json_row(dir, "raft_vote", "vote")["leader_id"], json!({"term": 11, "node_id": 3}));
}

#[test]
fn a_record_that_the_state_machine_shares_keeps_what_both_have_written() {
    let temp = tempfile::tempdir().unwrap();
    let dir = temp.path();
    let state = json!({"last_applied": json_id(7, 2, 18), "last_purged": null, "size": "large"});
    write_program_log(
        dir,
        0,
        &[("raft_vote", "vote", json_vote()), ("raft_state", "state", state)],
    );
    gaps(dir, CONVERT);
    set_aside(dir, "before.redb");
    lead(&mut block_on(store_in(dir, "new.fastlog").beside_other_logs().open()).unwrap(), 3, 10);
    let database = redb::Database::open(dir.join("new.redb")).unwrap();
    let write = database.begin_write().unwrap();
    let definition = TableDefinition::<&str, &[u8]>::new("raft_state");
    let mut table = write.open_table(definition).unwrap();
    let old = table.remove("state").unwrap().unwrap().value().to_vec();
    let mut state: Value = serde_json::from_slice(&old).unwrap();
    state["last_applied"] = json_id(8, 3, 28);
    // As in the file of a node that has purged further.
    state["last_purged"] = json_id(8, 1, 27);
    table.insert("state", state.to_string().as_bytes()).unwrap();
    drop(table);
    write.commit().unwrap();
    drop(database);
    run(dir, 0, "migrate new.fastlog back.redb --to redb --other-tables-from new.redb");
    state["last_purged"] = json_id(8, 3, 25);
    assert_eq!(json_row(dir, "raft_state", "state"), state);
}

#[test]
fn a_flag_names_the_table_of_the_purge_mark() {
    let temp = unpacked("7-purge-table");
    let dir = temp.path();
    let back = format!("{ALONE} --other-tables-from state.redb");
    run(dir, 12, &back);
    run(dir, 12, &format!("{back} --redb-key purged=last_purged"));
    run(dir, 0, &format!("{back} --redb-key purged=raft_last_purged/last_purged"));
    let mark = row!(dir, &[u8], "raft_last_purged", &b"last_purged"[..]);
    assert_eq!(mark, Bincode::encode(&log_id(1, 1, 3999)).ok());
    assert_eq!(row!(dir, &[u8], "raft_vote", &b"last_purged"[..]), None);
    let committed = row!(dir, &[u8], "raft_committed", &b"committed"[..]);
    assert_eq!(committed, Bincode::encode(&log_id(1, 1, 5181)).ok());
}

#[test]
fn a_key_of_any_name_goes_to_the_named_table() {
    let temp = unpacked("7-purge-table");
    let flags = "--other-tables-from state.redb --redb-key purged=raft_last_purged/x";
    run(temp.path(), 0, &format!("{ALONE} {flags}"));
    let mark = row!(temp.path(), &[u8], "raft_last_purged", &b"x"[..]);
    assert_eq!(mark, Bincode::encode(&log_id(1, 1, 3999)).ok());
}

#[test]
fn a_flag_says_that_a_record_is_in_an_option() {
    let temp = unpacked("7-purge-table");
    let flags =
        "--other-tables-from state.redb --redb-key optional-purged=raft_last_purged/last_purged";
    run(temp.path(), 0, &format!("{ALONE} {flags}"));
    let mark = row!(temp.path(), &[u8], "raft_last_purged", &b"last_purged"[..]);
    assert_eq!(mark, Bincode::encode(&Some(log_id(1, 1, 3999))).ok());
}

/// Lets `peer.layout` name the types of its tables, as a newer `inspect --layout` does.
fn add_types(dir: &Path, format: u8, types: &[(&str, &str)]) {
    let mut layout = fs::read_to_string(dir.join("peer.layout")).unwrap();
    layout += &format!("\n[file]\nformat = {format}\n");
    layout.extend(types.iter().map(|(table, key)| format!("types.{table} = \"{key} -> &[u8]\"\n")));
    fs::write(dir.join("peer.layout"), layout).unwrap();
}

#[test]
fn a_node_with_its_own_raft_that_began_on_fastlog_needs_a_layout_with_types() {
    let temp = unpacked("7-born-barkeeper");
    let (dir, with_layout) = (temp.path(), format!("{ALONE} --redb-layout peer.layout"));
    run(dir, 12, &format!("{ALONE} --allow-loss vote-candidate"));
    run(dir, 12, &format!("{with_layout} --allow-loss vote-candidate --redb-format 2"));
    add_types(dir, 2, &[("raft_log", "u64"), ("raft_meta", "&str")]);
    run(dir, 12, &format!("{with_layout} --to-redb-schema raft-boltdb"));
    run(dir, 0, &with_layout);
    redb2::Database::open(dir.join("back.redb")).unwrap();
    let hard_state = bincode::serialize(&(1u64, Some(1u64))).ok();
    assert_eq!(row!(dir, &str, "raft_meta", "hard_state"), hard_state);
    assert!(row!(dir, u64, "raft_log", 41).is_some());
}

#[test]
fn a_node_on_an_adapter_that_began_on_fastlog_needs_a_layout_with_types() {
    let temp = unpacked("7-born-coord");
    let (dir, with_layout) = (temp.path(), format!("{ALONE} --redb-layout peer.layout"));
    run(dir, 12, ALONE);
    run(dir, 12, &with_layout);
    add_types(dir, 3, &["raft_log", "raft_vote", "raft_committed"].map(|table| (table, "&[u8]")));
    run(dir, 0, &with_layout);
    let vote = row!(dir, &[u8], "raft_vote", &b"vote"[..]).unwrap();
    assert_eq!(Bincode::decode::<Vote<u64>>(&vote).unwrap().leader_id, Vote::new(1, 1).leader_id);
    let committed = row!(dir, &[u8], "raft_committed", &b"committed"[..]);
    assert_eq!(committed, Bincode::encode(&log_id(1, 1, 41)).ok());
    assert!(row!(dir, &[u8], "raft_log", &41u64.to_be_bytes()[..]).is_some());
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn an_older_log_never_comes_back_with_the_state_machine() {
    let temp = unpacked("6-stale-log-in-state");
    let dir = temp.path();
    let back = "migrate data/log.fastlog back.redb --to redb --other-tables-from data/state.redb";
    assert!(run(dir, 12, back).contains("export_to"));
    let keys = "--redb-key vote=vote --redb-key committed=committed";
    let tables = format!("{back} --redb-logs-table logs --redb-conf-table meta {keys}");
    assert!(run(dir, 12, &tables).contains("export_to"));
    // This layout does not say that the program stores no commit index.
    run(dir, 12, &format!("{back} --redb-layout program.layout"));
    run(dir, 0, &format!("{back} --redb-layout program.layout --allow-loss commit-index"));
    let report = run(dir, 0, "inspect back.redb --redb-layout program.layout --json --quiet");
    let group = serde_json::from_str::<Value>(&report).unwrap()["result"]["groups"][0].take();
    assert_eq!((&group["last_index"], &group["hard_state"]["term"]), (&json!(740), &json!(17)));
}

/// Writes `before.redb` with the entries 0 to 19 of term 7, in JSON, and with these records.
fn write_program_log(dir: &Path, first: u64, records: &[(&str, &str, Value)]) {
    let database = redb::Database::create(dir.join("before.redb")).unwrap();
    let write = database.begin_write().unwrap();
    let mut log = write.open_table(TableDefinition::<u64, &[u8]>::new("raft_log")).unwrap();
    for index in first..20 {
        let entry = Entry::<Types> { log_id: log_id(7, 2, index), payload: EntryPayload::Blank };
        log.insert(index, &*Json::encode(&entry).unwrap()).unwrap();
    }
    drop(log);
    for (table, key, value) in records {
        let mut table = write.open_table(TableDefinition::<&str, &[u8]>::new(table)).unwrap();
        table.insert(key, value.to_string().as_bytes()).unwrap();
    }
    write.commit().unwrap();
}

fn json_vote() -> Value {
    serde_json::to_value(Vote::<u64>::new_committed(7, 2)).unwrap()
}

fn store_in(dir: &Path, name: &str) -> Builder<LogStore<Types, Json>> {
    LogStore::builder(dir.join(name))
}

#[test]
fn a_node_that_began_on_fastlog_goes_back_by_the_layout_that_its_program_gave() {
    let temp = tempfile::tempdir().unwrap();
    let dir = temp.path();
    let records = [
        ("vote", json_vote()),
        ("committed", json_id(7, 2, 18)),
        ("last_purged", json_id(7, 2, 4)),
    ];
    write_program_log(dir, 5, &records.map(|(key, value)| ("raft_meta", key, value)));
    let layout = raftlog_in(dir, &["inspect", "before.redb", "--layout"]).1;
    fs::remove_file(dir.join("before.redb")).unwrap();
    let mut store = block_on(store_in(dir, "log.fastlog").redb_layout(&layout).open()).unwrap();
    lead(&mut store, 3, 10);
    let expected = Contents::of_store(&mut store);
    drop(store);
    run(dir, 0, ALONE);
    assert_eq!(
        Contents::of_redb::<Json>(&dir.join("back.redb"), "raft_log", "raft_meta"),
        expected
    );

    drop(block_on(store_in(dir, "log.fastlog").redb_layout("version = ").open()).unwrap());
    run(dir, 12, "migrate log.fastlog again.redb --to redb");
}

#[test]
fn an_adapter_runs_on_a_log_with_all_records_in_one_row_and_it_goes_back() {
    let temp = tempfile::tempdir().unwrap();
    let dir = temp.path();
    let state = json!({"node": "a", "vote": json_vote(), "last_purged": json_id(7, 2, 4), "committed": json_id(7, 2, 18)});
    write_program_log(dir, 5, &[("raft_meta", "state", state)]);
    assert_eq!(gaps(dir, "migrate before.redb log.fastlog --to fastlog"), [""; 0]);
    set_aside(dir, "before.redb");
    let mut store = block_on(store_in(dir, "log.fastlog").beside_other_logs().open()).unwrap();
    let found = Contents::of_store(&mut store);
    assert_eq!((found.vote, found.purged), (Some(Vote::new(7, 2)), Some(log_id(7, 2, 4))));
    lead(&mut store, 3, 10);
    drop(store);
    run(dir, 0, ALONE);
    let vote = serde_json::to_value(Vote::<u64>::new(8, 3)).unwrap();
    let state = json!({"node": "a", "vote": vote, "last_purged": json_id(8, 3, 25), "committed": json_id(8, 3, 28)});
    assert_eq!(json_row(dir, "raft_meta", "state"), state);
}

#[test]
fn a_commit_index_that_is_a_plain_number_is_updated() {
    let temp = tempfile::tempdir().unwrap();
    let dir = temp.path();
    let records =
        [("vote", json_vote()), ("committed", json!(18)), ("last_purged", json_id(7, 2, 4))];
    write_program_log(dir, 5, &records.map(|(key, value)| ("raft_meta", key, value)));
    let builder = store_in(dir, "log.fastlog").import_redb(dir.join("before.redb"));
    lead(&mut block_on(builder.open()).unwrap(), 3, 10);
    run(dir, 0, ALONE);
    assert_eq!(json_row(dir, "raft_meta", "committed"), 28);
}

#[test]
fn a_conversion_says_what_the_rollback_will_need() {
    let temp = tempfile::tempdir().unwrap();
    let dir = temp.path();
    let records = [("raft_meta", "vote", json_vote()), ("bounds", "last_index", json!(19))];
    write_program_log(dir, 0, &records);
    let notes = gaps(dir, CONVERT);
    assert!(notes.iter().any(|note| note.contains("purged")), "{notes:#?}");
    fs::remove_file(dir.join("before.redb")).unwrap();
    write_program_log(
        dir,
        5,
        &[records[0].clone(), ("raft_meta", "last_purged", json_id(7, 2, 4))],
    );
    assert_eq!(gaps(dir, "migrate before.redb other.fastlog --to fastlog"), [""; 0]);
}

#[test]
fn a_layout_is_refused_for_a_source_that_it_cannot_describe() {
    let temp = unpacked("7-born-barkeeper");
    let dir = temp.path();
    fs::copy(crate::support::fixtures().join("dkron/raft.redb"), dir.join("raft.redb")).unwrap();
    run(dir, 0, "migrate raft.redb raft.db --to boltdb");
    run(dir, 12, "migrate raft.db back.redb --to redb --redb-layout peer.layout");
}

#[test]
fn a_row_of_raft_in_any_table_of_the_state_machine_stops_the_rollback() {
    for (key, value) in [("commit_index", 18), ("current_term", 7), ("tail", 19)] {
        let temp = tempfile::tempdir().unwrap();
        let dir = temp.path();
        let records =
            [("raft_meta", "vote", json_vote()), ("raft_meta", "last_purged", json_id(7, 2, 4))];
        write_program_log(dir, 5, &[&records[..], &[("node", key, json!(value))]].concat());
        let builder = store_in(dir, "raft.fastlog").import_redb(dir.join("before.redb"));
        lead(&mut block_on(builder.other_tables_to(dir.join("state.redb")).open()).unwrap(), 3, 10);
        assert!(run(dir, 12, WITH_STATE).contains(&format!("other=node/{key}")));
    }
}

#[test]
fn no_vote_is_written_only_in_a_form_that_the_layout_gives() {
    let temp = tempfile::tempdir().unwrap();
    let dir = temp.path();
    write_program_log(
        dir,
        0,
        &[("raft_meta", "hard_state", json!({"current_term": 7, "voted_for": 2}))],
    );
    write_layout(dir, "before.redb", |layout| layout);
    let notes = gaps(dir, "migrate before.redb log.fastlog --to fastlog --redb-layout raft.layout");
    assert!(notes.iter().any(|note| note.contains("no-vote=null")), "{notes:#?}");
    let log = FastLog::on_disk(dir.join("log.fastlog"), &Options::default().trial()).unwrap();
    let (hard, mut batch) =
        (HardState { term: Some(Term(8)), vote: None, commit: None }, Batch::new());
    batch.hard_state(log.groups()[0].1, &hard).unwrap();
    log.write(batch).and_then(|()| log.close()).unwrap();
    run(dir, 12, ALONE);
    for (none, expected) in [("null", Value::Null), ("0", json!(0))] {
        let field = format!("json voted_for, none {none}");
        write_layout(dir, "before.redb", |layout| layout.replace("json voted_for", &field));
        run(dir, 0, &format!("{ALONE} --redb-layout raft.layout"));
        assert_eq!(
            json_row(dir, "raft_meta", "hard_state"),
            json!({"current_term": 8, "voted_for": expected})
        );
        fs::remove_file(dir.join("back.redb")).unwrap();
    }
}

#[test]
fn the_codec_of_the_adapter_corrects_a_layout_from_a_log_that_was_too_short_to_show_it() {
    let temp = tempfile::tempdir().unwrap();
    let dir = temp.path();
    let peer = super::with_tables::<Bincode2>(LogStore::builder(dir.join("peer")), "logs", "meta");
    let mut peer = block_on(peer.open()).unwrap();
    [4, 5, 7].into_iter().for_each(|node| lead(&mut peer, node, 20));
    drop(peer);
    run(dir, 0, "migrate peer peer.redb --to redb");
    let (code, layout, _) = raftlog_in(dir, &["inspect", "peer.redb", "--layout"]);
    assert!(code == 3 && layout.contains("`bincode`"), "{layout}");
    let builder = LogStore::<Types, Bincode2>::builder(dir.join("log.fastlog")).beside_other_logs();
    let mut store =
        block_on(builder.redb_layout(&crate::support::confirmed_layout(&layout)).open()).unwrap();
    lead(&mut store, 3, 600);
    let expected = Contents::of_store(&mut store);
    drop(store);
    run(dir, 0, ALONE);
    assert_eq!(Contents::of_redb::<Bincode2>(&dir.join("back.redb"), "logs", "meta"), expected);
}

#[test]
fn an_import_warns_of_each_key_that_the_program_has_not_named() {
    const NAME: &str =
        "embedding::rollback::an_import_warns_of_each_key_that_the_program_has_not_named";
    if let Ok(key) = std::env::var("RAFTLOG_DECLARED_KEY") {
        let temp = tempfile::tempdir().unwrap();
        write_program_log(temp.path(), 0, &[("raft_meta", "vote", json_vote())]);
        let builder = store_in(temp.path(), "log.fastlog").redb_key(&key);
        return drop(
            block_on(builder.import_redb(temp.path().join("before.redb")).open()).unwrap(),
        );
    }
    // The warning goes to the standard error of the program, so this test runs itself as one.
    let warns = |key| {
        let mut program = std::process::Command::new(std::env::current_exe().unwrap());
        let output = program.args(["--exact", NAME]).env("RAFTLOG_DECLARED_KEY", key).output();
        let (code, out, errors) = crate::support::result_of(&output.unwrap());
        assert_eq!(code, 0, "{out}{errors}");
        errors.contains("redb_key_of(Record::Purged")
    };
    assert_eq!(["vote", "purged_upto"].map(warns), [true, false]);
}

#[test]
fn a_log_whose_own_snapshot_has_taken_all_entries_is_not_called_damaged() {
    let temp = tempfile::tempdir().unwrap();
    let database = redb::Database::create(temp.path().join("raft.redb")).unwrap();
    let write = database.begin_write().unwrap();
    write.open_table(TableDefinition::<u64, &[u8]>::new("raft_entries")).unwrap();
    // Protobuf with the commit index 142, and that index and its term in postcard.
    let rows: [(&str, &[u8]); 3] = [
        ("hard_state", &[8, 3, 0x10, 3, 0x18, 0x8e, 1]),
        ("conf_state", &[0x0a, 3, 1, 2, 3]),
        ("snapshot", &[0x8e, 1, 3, 3, 1, 2, 3, 0]),
    ];
    for (key, value) in rows {
        let name = format!("raft_{key}");
        write
            .open_table(TableDefinition::<&str, &[u8]>::new(&name))
            .unwrap()
            .insert(key, value)
            .unwrap();
    }
    write.commit().unwrap();
    drop(database);
    run(temp.path(), 0, "verify raft.redb");
    run(temp.path(), 0, "migrate raft.redb log.fastlog --to fastlog");
}

#[test]
fn a_recent_log_id_beside_the_vote_stops_the_rollback_under_any_name() {
    let temp = tempfile::tempdir().unwrap();
    let dir = temp.path();
    let mut store =
        block_on(super::with_tables(store_in(dir, "old"), "logs", "meta").open()).unwrap();
    lead(&mut store, 2, 100);
    drop(store);
    run(dir, 0, "migrate old before.redb --to redb");
    let database = redb::Database::open(dir.join("before.redb")).unwrap();
    let write = database.begin_write().unwrap();
    let mut meta = write.open_table(TableDefinition::<&str, &[u8]>::new("meta")).unwrap();
    let committed = meta.remove("committed").unwrap().unwrap().value().to_vec();
    meta.insert("ci", &*committed).unwrap();
    drop(meta);
    write.commit().unwrap();
    drop(database);
    run(dir, 0, "migrate before.redb log.fastlog --to fastlog");
    set_aside(dir, "before.redb");
    lead(&mut block_on(store_in(dir, "log.fastlog").open()).unwrap(), 3, 10);
    assert!(run(dir, 12, ALONE).contains("other=ci"));
    run(dir, 0, &format!("{ALONE} --redb-key committed=ci"));
    assert_eq!(json_row(dir, "meta", "ci"), json_id(2, 3, 108));
}

#[test]
fn a_vote_goes_back_whole_beside_a_copy_of_its_term() {
    let temp = tempfile::tempdir().unwrap();
    let dir = temp.path();
    // Node 1 with a granted vote has the bytes of an `Option`.
    let layout = "version = 1\n[file]\nformat = 3\nno_commit = true\n\
        types.logs = \"u64 -> &[u8]\"\ntypes.meta = \"&str -> &[u8]\"\n\
        [log]\ntable = \"logs\"\nkey = \"{index}\"\nterm = \"varint\"\n\
        [[record]]\ntable = \"meta\"\nkey = \"current_term\"\ncurrent_term = \"varint\"\n\
        [[record]]\ntable = \"meta\"\nkey = \"vote\"\ncurrent_term = \"varint\"\n\
        vote = \"varint, option varint\"\n";
    let builder = LogStore::<Types, Postcard>::builder(dir.join("log.fastlog")).redb_layout(layout);
    let builder = builder.redb_key("vote").redb_key("last_purged");
    let mut store = block_on(builder.open()).unwrap();
    start_as(&store, 1);
    lead(&mut store, 2, 10);
    drop(store);
    run(dir, 0, ALONE);
    let vote = Postcard::encode(&Vote::<u64>::new_committed(1, 2)).ok();
    assert_eq!(row!(dir, &str, "meta", "vote"), vote);
    assert_eq!(row!(dir, &str, "meta", "current_term"), Some(vec![1]));
}
