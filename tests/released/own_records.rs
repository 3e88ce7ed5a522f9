//! Logs of format 4, on which `RecordStore` has run. Each node ends at entry 220 in term 5, is compacted up
//! to entry 150, and has the row `a` of the table `kv`.

use raftlog_fastlog::{Options, OtherTables, RecordStore};

use crate::support::case::Case;
use crate::support::lock::wait_for_starting_children;

#[test]
fn a_node_with_own_records_opens_and_rolls_back() {
    for (node, has_state_file) in [("kept", false), ("split", true), ("joined", true)] {
        for is_started in [false, true] {
            let case = Case::at("released/own-records").below(node);
            let state_file = case.path("state.redb");
            let other_tables =
                if has_state_file { OtherTables::MovedTo(&state_file) } else { OtherTables::Kept };
            if is_started {
                wait_for_starting_children();
                let new = case.path("raft.redb.fastlog");
                let old = case.path("raft.redb");
                let store =
                    RecordStore::on_disk_replacing(new, old, "", other_tables, &Options::default());
                let store = store.unwrap();
                assert_eq!(store.rows(..).unwrap().len(), 70, "{node}");
                assert_eq!(store.get("kv", "a").is_none(), has_state_file, "{node}");
                store.close().unwrap();
            }
            case.out("verify .");
            case.out("rollback .");
            case.says("inspect . -v", 0, &["151 … 220", "term 5   vote 3 in term 5", "kv"]);
        }
    }
}
