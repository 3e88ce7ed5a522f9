//! `migrate --to redb` after appends, a change of the members and a compaction.

use protobuf::Message;
use raft::Storage;
use raft::eraftpb::{ConfState, Snapshot, SnapshotMetadata};
use raftlog_raft_rs::Record;

use super::stores::{
    Compaction, NEW_TERM, Tables, adapter, importer, new_members, run_on, snapshot_at,
};
use super::{REFUSED, of_release_7};
use crate::support::case::Case;

const SPLIT: &str = "--other-tables-to n/state.redb";

fn after_run(tables: &Tables, flags: &str, compaction: Compaction) -> Case {
    let case = tables.node();
    case.raftlog(0, &format!("migrate n --in-place --redb-key other=incarnation {flags}"));
    run_on(adapter(&case), compaction);
    case
}

fn rollback(case: &Case, flags: &str) -> String {
    let join =
        if case.path("n/state.redb").exists() { "--other-tables-from n/state.redb" } else { "" };
    format!("migrate n --to redb --in-place {join} {flags}")
}

#[track_caller]
fn rolled_back(case: &Case, flags: &str) -> Tables {
    case.raftlog(0, &rollback(case, flags));
    case.raftlog(0, "verify n");
    Tables::read(&case.path("n/raft.redb"))
}

#[track_caller]
fn assert_refused(case: &Case, flags: &str) {
    case.says(&rollback(case, flags), REFUSED, &["`export_to`"]);
}

fn metadata(index: u64, term: u64) -> Vec<u8> {
    SnapshotMetadata { index, term, ..SnapshotMetadata::default() }.write_to_bytes().unwrap()
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_purge_mark_is_read_and_written_in_the_encoding_of_the_application() {
    let encodings: [fn(u64, u64) -> Vec<u8>; 5] = [
        |index, term| [index, term].map(u64::to_be_bytes).concat(),
        |index, term| bincode::serialize(&(term, index)).unwrap(),
        |index, term| postcard::to_stdvec(&(index, term)).unwrap(),
        |index, term| serde_json::json!({"index": index, "term": term}).to_string().into_bytes(),
        metadata,
    ];
    for encode in encodings {
        for (split, key) in [("", ""), (SPLIT, ""), (SPLIT, "--redb-key purged=truncated")] {
            let mut tables = Tables::of("pine-compacted");
            tables.set("meta", "truncated", &encode(200, 5));
            let case = tables.node();
            let plan = case.report(0, &format!("migrate n --in-place {split}"));
            assert_eq!(
                plan["result"]["rollback"],
                serde_json::json!({"route": "migrate", "reasons": []})
            );
            assert_eq!(adapter(&case).open().unwrap().term(200), Ok(5));
            run_on(adapter(&case), Compaction::WithoutSnapshot);
            let mut after = rolled_back(&case, key);
            assert_eq!(after.take("meta", "truncated"), encode(310, NEW_TERM));
            assert_eq!(after.rows("meta").len(), 2, "nothing is added");
        }
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_declared_purge_mark_is_written_although_the_snapshot_covers_it() {
    for old in [None, Some(metadata(12, 2))] {
        let mut tables = Tables::of("pine-compacted");
        tables.take("meta", "truncated");
        tables.rows("meta").extend(old.map(|old| (b"compacted".to_vec(), old)));
        let case = tables.node();
        let builder = importer(&case).redb_key("snapshot").redb_key_of(Record::Purged, "compacted");
        run_on(builder, Compaction::BehindSnapshot);
        let mark =
            SnapshotMetadata::parse_from_bytes(&rolled_back(&case, "").take("meta", "compacted"))
                .unwrap();
        assert_eq!((mark.index, mark.term), (310, NEW_TERM));
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn an_opaque_record_is_neither_replaced_nor_supplemented() {
    for split in ["", SPLIT] {
        // Zeros do not show an encoding.
        let case = after_run(&Tables::of("pine-steady"), split, Compaction::WithoutSnapshot);
        assert_refused(&case, "");
        assert_refused(&case, "--redb-key purged=truncated");
        assert_refused(&case, "--redb-key purged=another");

        let mut tables = Tables::of("alder-compacted");
        tables.set("raft_state", "snapshot_info", &200_u64.to_le_bytes());
        assert_refused(&after_run(&tables, split, Compaction::WithSnapshot), "");
        rolled_back(&after_run(&tables, split, Compaction::None), "");

        let mut tables = Tables::of("alder-steady");
        tables.set("raft_state", "image", b"own bytes");
        assert_refused(
            &after_run(&tables, split, Compaction::WithSnapshot),
            "--redb-key snapshot=image",
        );
    }
    let mut tables = Tables::of("alder-compacted");
    tables.set("raft_state", "snapshot", &metadata(200, 5));
    assert_refused(&after_run(&tables, "", Compaction::WithSnapshot), "");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_schema_does_not_say_how_a_snapshot_is_encoded() {
    let case = after_run(&Tables::of("cedar-steady"), "", Compaction::WithSnapshot);
    assert_refused(&case, "");
    assert_refused(&case, "--to-redb-schema arrow");
    let stored =
        rolled_back(&case, "--redb-key snapshot=snapshot").take("raft_snapshot", "snapshot");
    assert_eq!(Snapshot::parse_from_bytes(&stored).unwrap(), snapshot_at(310));
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_store_does_not_lose_the_row_before_its_first_entry() {
    for name in ["larch-steady", "larch-compacted", "larch-kept"] {
        let case = after_run(&Tables::of(name), "", Compaction::WithSnapshot);
        assert_eq!(case.report(0, "inspect n")["result"]["rollback"]["route"], "export-to");
        assert_refused(&case, "--redb-key snapshot=snapshot");
    }
    // This store has such a row too, but records its first index.
    for split in ["", SPLIT] {
        let case = after_run(&Tables::of("alder-compacted"), split, Compaction::WithSnapshot);
        assert_eq!(rolled_back(&case, "").take("raft_state", "first_index"), 311_u64.to_be_bytes());
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_current_conf_state_returns_to_any_table() {
    let mut places = vec![(Tables::of("hazel-steady"), "conf_state", "cs")];
    for (table, key) in
        [("conf_state", "cs"), ("raft_conf", "current"), ("cluster", "members"), ("meta", "config")]
    {
        let mut tables = Tables::of("pine-steady");
        let members = tables.take("meta", "conf_state");
        if table != "meta" {
            tables.create(table, "str");
        }
        tables.set(table, key, &members);
        places.push((tables, table, key));
    }
    for (tables, table, key) in places {
        let case = tables.node();
        case.raftlog(0, &format!("migrate n --in-place {SPLIT}"));
        assert_eq!(
            adapter(&case).open().unwrap().initial_state().unwrap().conf_state.voters,
            [1, 2, 3]
        );
        run_on(adapter(&case), Compaction::None);
        let stored = rolled_back(&case, "").take(table, key);
        assert_eq!(ConfState::parse_from_bytes(&stored).unwrap(), new_members(), "{table}/{key}");
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn nodes_of_release_7_keep_running_and_roll_back_correctly_or_not_at_all() {
    let case = of_release_7();
    let choose = |name: &str| case.run(0, &format!("rm -rf n; cp -r {name} n"));
    for compaction in [Compaction::WithSnapshot, Compaction::WithoutSnapshot] {
        choose("cedar-compacted");
        case.raftlog(0, &rollback(&case, "--dry-run"));
        run_on(adapter(&case), compaction);
        assert_refused(&case, "--to-redb-schema arrow");
    }
    choose("oak-installed");
    assert_refused(&case, "");

    choose("pine-compacted");
    case.raftlog(0, &rollback(&case, ""));
    assert_eq!(importer(&case).open().unwrap().term(310), Ok(NEW_TERM));

    // The split has moved its ConfState to the file of the state machine.
    choose("hazel-steady");
    case.says(&rollback(&case, "--allow-loss stable-keys"), REFUSED, &["\"conf_state\""]);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_record_about_the_old_snapshot_is_not_left_outdated() {
    for (name, table, key) in
        [("pine-kept", "meta", "snapshot_meta"), ("alder-compacted", "raft_state", "snapshot_crc")]
    {
        let mut tables = Tables::of(name);
        tables.set(table, key, br#"{"index":200,"term":5}"#);
        let case = tables.node();
        case.raftlog(0, "migrate n --in-place --other-tables-to n/state.redb");
        run_on(adapter(&case), Compaction::WithoutSnapshot);
        case.says(&rollback(&case, ""), REFUSED, &[key, "`export_to`"]);
    }
}
