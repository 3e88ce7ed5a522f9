//! Repairs that must name a loss, and must not advise a start that does harm.

use std::ops::Range;

use serde_json::{Value, json};

use crate::support::case::Case;
use crate::support::raft_engine;

impl Case {
    /// The result of a partial repair with this remedy.
    #[track_caller]
    fn partial(&self, source: &str, remedy: &str) -> Value {
        let mut report = self.json(&format!("repair {source} --out new"));
        let name = report["remedy"]["name"].as_str().unwrap_or("none");
        assert_eq!((&report["exit_code"], name), (&json!(4), remedy), "{report}");
        report["result"].take()
    }
}

fn hole(first: u64, last: u64) -> Value {
    json!([{"first": first, "last": last}])
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_shared_table_without_its_root_is_named_as_lost() {
    let case = Case::at("redb/redb-schema");
    case.zero("schema-tuple.redb", 40_960, 4096);
    case.says("repair schema-tuple.redb --out new", 1, &["--redb-logs-table entries"]);
    let result = case.partial("schema-tuple.redb --redb-logs-table entries", "rejoin");
    assert_eq!(result["lost_tables"], json!(["entries"]));
}

#[test]
fn a_file_without_commits_names_its_state_machine() {
    let case = Case::at("embedding/1-shared-file");
    case.zero("n1/log.redb", 0, 512);
    let result = case.partial("n1/log.redb --from redb", "rejoin");
    assert_eq!(result["lost_tables"], json!(["state_machine"]));
    assert_eq!(result["unknown_groups"], true);
}

#[test]
fn the_encoding_that_saves_entries_is_hinted_at() {
    let case = Case::at("redb/redb-schema");
    case.zero("protobuf-etcd.redb", 1_052_672, 4096);
    case.says("repair protobuf-etcd.redb --out new", 1, &["--redb-schema raftpb"]);
}

#[test]
fn zeros_at_the_end_may_hide_entries_and_a_vote() {
    let case = Case::of("dkron-fastlog-single");
    case.zero("raft/raft.db", 28_672, 4096);
    let report = case.json("verify .");
    let torn = report["findings"].as_array().unwrap().iter().find(|it| it["code"] == "R114");
    assert_eq!(torn.unwrap()["remedy"]["name"], "repair");
    let result = case.partial(".", "restore-or-continue");
    let found = json!([result["last_index"], result["open_end"], result["state"]]);
    assert_eq!(found, json!([208, true, "commit-before"]));
}

#[test]
fn zeros_after_an_entry_that_ends_in_a_zero_do_not_cost_it() {
    let case = Case::of("dkron-fastlog-single");
    case.edit("raft/raft.db", |bytes| bytes.extend([0; 4096]));
    assert_eq!(case.partial(".", "restore-or-continue")["last_index"], 227);
}

#[test]
fn a_log_without_its_beginning_is_repaired_in_its_data_directory() {
    let case = Case::of("dkron-fastlog-single");
    case.edit("raft/raft.db", |bytes| bytes[6] ^= 2);
    assert_eq!(case.json("verify .")["findings"][0]["remedy"]["name"], "repair");
    for flags in ["--out one", "--out two --from raft-fastlog"] {
        assert_eq!(case.json(&format!("repair . {flags}"))["result"]["entries"], 227);
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn no_leader_sends_the_first_entries() {
    let case = Case::of("nomad-wal");
    case.zero("server/raft/wal/00000000000000000001-0000000000000000.wal", 32, 4064);
    assert_eq!(case.partial(".", "rejoin")["rejoin"], true);
    let case = Case::at("redb/redb-real");
    case.zero("real-nodedb-purged.redb", 565_248, 4096);
    assert_eq!(case.partial("real-nodedb-purged.redb", "rejoin")["holes"], hole(61, 121));
}

#[test]
fn a_lost_commit_names_its_entries_and_forbids_a_start() {
    let case = Case::of("consul-chunk");
    case.edit("n1/raft/raft.db", |bytes| {
        let transaction =
            |at: &usize| u64::from_le_bytes(bytes[at + 64..][..8].try_into().unwrap());
        let newest = [0, 4096].into_iter().max_by_key(transaction).unwrap();
        bytes[newest..][..4096].fill(0);
    });
    assert_eq!(case.partial("n1", "rejoin")["holes"], hole(22, 22));
}

#[test]
fn the_lost_vote_of_one_group_forbids_a_start() {
    let case = Case::at("redb/redb-real");
    case.zero("real-sorock-unclean.redb", 49_152, 4096);
    case.partial("real-sorock-unclean.redb", "rejoin");
}

#[test]
fn lost_batches_and_files_may_hide_regions() {
    let file = "tikv/0000000000000001.raftlog";
    let [zeroed, removed] = ["raft-engine/tikv"; 2].map(Case::at);
    zeroed.zero(file, 0, 4096);
    removed.remove(file);
    for case in [zeroed, removed] {
        assert_eq!(case.partial("tikv", "rejoin")["unknown_groups"], true);
    }
    let case = Case::at("raft-engine/rotated");
    case.remove("rotated/0000000000000002.raftlog");
    assert_eq!(case.partial("rotated", "rejoin")["open_begin"], true);
}

#[test]
fn entries_below_a_snapshot_are_named() {
    let case = Case::at("dqlite/single");
    case.remove("single/n1/0000000000000153-0000000000000182");
    assert_eq!(case.partial("single/n1", "none")["holes"], hole(101, 182));
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_files_beside_the_segments_of_dqlite_count() {
    let case = Case::at("dqlite/killed");
    case.zero("killed/n2/metadata1", 0, 32);
    assert_eq!(case.partial("killed/n2", "move-away")["state"], "commit-before");
    let case = Case::at("dqlite/killed");
    case.edit("killed/n2/info.yaml", |bytes| bytes[15] ^= 1);
    case.says("repair killed/n2 --out new", 1, &["R110"]);
}

#[test]
fn a_missing_file_of_dqlite_counts_only_if_it_can_have_held_the_vote() {
    for (file, state) in [("metadata1", "commit-before"), ("metadata2", "newest")] {
        let case = Case::at("dqlite/compacted");
        case.remove(&format!("compacted/n1/{file}"));
        assert_eq!(case.json("repair compacted/n1 --out new")["result"]["state"], state);
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_last_batch_with_a_lost_sector_has_no_known_end() {
    let case = Case::at("raft-wal/wal-prefix");
    case.zero("wal-prefix/00000000000000000001-0000000000000000.wal", 49_152, 512);
    // The lost batch may have promoted the second member.
    assert_eq!(case.partial("wal-prefix", "rejoin")["open_end"], true);
}

#[test]
fn a_last_batch_of_raft_engine_with_zeros_in_its_header_has_no_known_end() {
    let case = Case::at("raft-engine/rotated");
    case.remove("rotated/0000000000000004.raftlog");
    case.edit("rotated/0000000000000003.raftlog", |bytes| {
        let crosses = |batch: &Range<usize>| batch.start + 16 < 2048 && 2048 + 16 < batch.end;
        let last = raft_engine::batches(bytes).into_iter().find(crosses).unwrap();
        bytes.truncate(last.end);
        bytes[last.start..2048].fill(0);
    });
    let result = case.partial("rotated", "new-replica");
    assert_eq!((&result["open_end"], &result["state"]), (&json!(true), &json!("commit-before")));
}

#[test]
fn an_older_vote_comes_with_its_cause() {
    let case = Case::at("raft-wal/two-segments");
    case.zero("hwal/wal-meta.db", 16, 64);
    case.says("repair hwal --out new", 4, &["R123"]);
}

#[test]
fn a_hole_between_orphaned_pages_is_listed() {
    let case = Case::of("dkron-3node");
    case.edit("n1/raft/raft.db", |bytes| {
        bytes[192_550] ^= 4;
        bytes.copy_within(81_920..86_016, 163_840);
    });
    assert_eq!(case.partial("n1", "rejoin")["holes"], hole(424, 435));
}

#[test]
fn a_command_that_its_server_cannot_decode_is_carried_over() {
    Case::of("dkron-damage").says("repair job-undecodable --out new", 1, &["R122"]);
}

#[test]
fn a_file_of_which_nothing_can_be_read_forbids_a_start() {
    let case = Case::at("raft-engine/rotated");
    case.edit("rotated/0000000000000004.raftlog", |bytes| bytes.fill(0x64));
    assert_eq!(case.partial("rotated", "rejoin")["open_end"], true);
    let case = Case::at("redb/redb-schema");
    case.zero("protobuf-etcd.redb", 4096, 4096);
    case.partial("protobuf-etcd.redb", "rejoin");
}

#[test]
fn wrong_region_sizes_in_a_header_cost_no_entry() {
    let report = Case::of("repair-doubts").json("repair geometry.redb --out new");
    assert!(
        report["exit_code"] == 3 && report["result"]["entries"].as_u64() >= Some(514),
        "{report}"
    );
}

#[test]
fn a_vote_may_be_lost_with_the_end_of_its_file() {
    let case = Case::of("repair-doubts");
    for (source, state, remedy) in [
        ("cut.db", "lost", Some("rejoin")),
        ("cut-metadata", "commit-before", None),
        ("last-batch", "commit-before", Some("new-replica")),
    ] {
        let report = case.json(&format!("repair {source} --out {source}.new"));
        assert_eq!(
            json!([report["exit_code"], report["result"]["state"]]),
            json!([4, state]),
            "{report}"
        );
        assert_eq!(report["remedy"]["name"].as_str(), remedy);
    }
}

#[test]
fn the_entries_after_a_lost_first_one_are_kept() {
    let result = Case::of("repair-doubts").partial("first-entry", "refill");
    assert_eq!(json!([result["holes"], result["entries"]]), json!([hole(1, 1), 35]));
}

#[test]
fn a_result_that_needs_flags_comes_with_them() {
    let case = Case::of("repair-doubts");
    let report = case.json("repair no-meta.redb --out new");
    let verify = report["next"][1]["command"].as_str().unwrap();
    let verified: Value = case.run_json(0, verify);
    assert_eq!(verified["result"]["stores"][0]["entries"], 201);
}

#[test]
fn no_member_is_made_from_a_store_that_is_not_there() {
    Case::of("repair-doubts").partial("no-store", "add-member-again");
}

/// The file ends in the unused part of the leaf with the entries 119 to 122, which only the previous commit reaches.
#[test]
fn the_entries_of_a_page_that_lacks_only_its_unused_end_are_saved() {
    let case = Case::of("consul-cut-page");
    let result = case.json("repair raft.db --out new.db")["result"].take();
    assert_eq!(result["holes"][1], serde_json::json!({"first": 123, "last": 166}));
    assert_eq!(result["entries"], 128);
    case.says("inspect new.db --index 119", 0, &["key0104"]);
}
