//! Servers that no drill runs, and programs that raftlog does not know.

use std::fs;

use crate::support::case::Case;

#[test]
fn rqlite_keeps_its_log_at_the_top() {
    let case = Case::of("rqlite-peers-json");
    assert!(!case.says("verify rqlite", 0, &["peers.json"]).contains("mv "));
    assert_eq!(case.start("rqlite")["answer"], "unknown");
    let case = Case::of("rqlite-snapshots-gone");
    case.says("verify rqlite", 1, &["no snapshot covers"]);
    fs::rename(case.dir.join("rqlite/rsnapshots"), case.dir.join("rqlite/wsnapshots")).unwrap();
    case.says("verify rqlite", 1, &["no snapshot covers"]);
}

#[test]
fn an_unknown_program_gets_no_mv_and_no_peers_file() {
    let case = Case::of("rqlite-peers-json");
    fs::remove_dir_all(case.dir.join("rqlite/rsnapshots")).unwrap();
    let (_, out, err) = crate::support::raftlog_in(&case.dir, &["verify", "rqlite"]);
    assert!(!(out + &err).contains("mv "));
    assert!(case.start("rqlite")["server"].is_null());
    let case = Case::of("weaviate-one-of-three");
    case.says("recover weaviate --member n1", 12, &["RAFT_ENABLE_ONE_NODE_RECOVERY"]);
    for name in ["schema.db", "modules.db"] {
        fs::remove_file(case.dir.join("weaviate").join(name)).unwrap();
    }
    case.says("recover weaviate --member n1", 15, &["--server NAME"]);
    case.says("recover weaviate --member n1 --server dkron", 0, &["peers.json"]);
}

#[test]
fn seaweedfs_keeps_its_vote_in_a_second_file() {
    let case = Case::of("seaweedfs-two-files");
    case.says("compare -v m1 m2 m3", 3, &["can be leader: m1, m2"]);
    case.says("inspect m1/m22201/logs.dat", 0, &["term 3   vote 127.0.0.1:22201"]);
    case.says("backup m1/m22201/logs.dat alone.tar.gz", 3, &["stable.dat"]);
    fs::create_dir_all(case.dir.join("usual/m9333")).unwrap();
    for name in ["log", "conf"] {
        fs::write(case.dir.join("usual/m9333").join(name), "0000002a\n").unwrap();
    }
    case.says("verify usual", 15, &["goraft"]);
}

#[test]
fn seaweedfs_needs_both_of_its_files() {
    let case = Case::of("seaweedfs-two-files");
    fs::remove_file(case.dir.join("m1/m22201/stable.dat")).unwrap();
    case.says("verify m1", 1, &["stable.dat", "could vote twice"]);
    fs::remove_file(case.dir.join("m2/m22202/logs.dat")).unwrap();
    case.says("verify m2", 1, &["logs.dat", "the log is missing"]);
    fs::write(case.dir.join("m3/m22203/stable.dat"), vec![0; 32 << 10]).unwrap();
    assert!(!case.says("verify m3", 1, &["rejoin"]).contains("raftlog repair"));
}

#[test]
fn a_tikv_whose_regions_lack_entries_is_not_told_to_start() {
    let case = Case::of("tikv-panic-mark");
    fs::remove_file(case.dir.join("tikv/panic_mark_file")).unwrap();
    let file = case.dir.join("tikv/raft-engine/0000000000000001.raftlog");
    fs::write(&file, &fs::read(&file).unwrap()[..5000]).unwrap();
    let start = case.start("tikv");
    assert!(start["starts"] == "no" && start["remedy"]["name"] != "start", "{start}");
}

#[test]
fn tikvs_markers_decide() {
    Case::of("tikv-panic-mark").says("verify tikv", 1, &["panic_mark_file", "will not start"]);
    let case = Case::of("tikv-switch-interrupted");
    case.says("verify -v tikv", 0, &["tikv/raft-engine", "incomplete copy"]);
    fs::remove_file(case.dir.join("tikv/MIGRATING-RAFT")).unwrap();
    fs::remove_dir_all(case.dir.join("tikv/db")).unwrap();
    assert!(!case.says("verify tikv", 12, &["TiKV"]).contains("Consul"));
}

#[test]
fn the_regions_that_keep_old_files_are_named() {
    let case = Case::of("tikv-old-files-kept");
    case.says("inspect raft-engine --stats", 0, &["regions 10, 14, 1000000007"]);
}

#[test]
fn dgraph_warns_of_a_restore_that_repeats_and_of_a_new_log() {
    Case::of("dgraph-restore-repeats").says("verify alpha", 3, &["runs this restore again"]);
    let case = Case::of("dgraph-log-made-anew");
    case.says("verify alpha-0", 3, &["the log was recreated"]);
    case.says("verify alpha-1", 0, &[]);
}

#[test]
fn the_remedy_for_a_lost_log_does_not_show_who_votes() {
    let case = Case::at("raft-engine/tikv-store");
    case.remove("tikv-store/raft-engine");
    assert_eq!(case.json("verify tikv-store")["result"]["stores"][0]["voters"], "unknown");
}
