//! Tests the cluster members that raftlog reads from the entries of a redb log, and the check that
//! a vote went to one of them.

use std::fs;

use crate::support;
use crate::support::redb_builder::{openraft_json, openraft_vote, write_redb};
use crate::support::{fixtures, raftlog, result_of, text};

/// An entry in the protobuf encoding that etcd and raft-rs share. Its `kind` is 0 for a command,
/// and 1 or 2 for a membership change.
fn protobuf_entry(index: u8, kind: u8, data: &[u8]) -> (u64, Vec<u8>) {
    let size = u8::try_from(data.len()).expect("short");
    (index.into(), [&[8, kind, 16, 1, 24, index, 34, size], data].concat())
}

#[test]
fn members_are_only_shown_if_every_change_can_be_decoded() {
    let dir = tempfile::tempdir().expect("directory");
    let shown = |name: &str, (last_kind, last_data): (u8, &[u8]), codec: &str| {
        let path = dir.path().join(format!("{name}.redb"));
        // The first two entries add members 1 and 2.
        let rows = vec![
            protobuf_entry(1, 1, &[8, 1, 16, 0, 24, 1]),
            protobuf_entry(2, 1, &[8, 2, 16, 0, 24, 2]),
            protobuf_entry(3, last_kind, last_data),
        ];
        // Term 1, a vote for node 1, and commit index 3.
        let hard_state = vec![8, 1, 16, 1, 24, 3];
        write_redb(&path, &[("logs", rows)], &[("conf", vec![("HardState", hard_state)])]);
        let path = path.to_str().expect("path");
        let command = ["inspect", path, "--redb-codec", codec];
        let (code, shown) = support::run_json(&command);
        assert_eq!(code, 0, "{shown}");
        let text = result_of(&raftlog(command)).1;
        (shown["result"]["groups"][0]["membership"].clone(), text)
    };
    let (members, _) = shown("etcd", (0, b"put"), "raftpb");
    assert_eq!(members["servers"].as_array().map(Vec::len), Some(2), "{members}");
    // raftlog does not decode this type of change, so any member may have changed.
    let (members, text) = shown("undecoded", (2, &[8, 1, 16, 0, 24, 1]), "raftpb");
    assert!(members.is_null() && text.contains("members    unknown"), "{text}");
    // raft-rs stores the initial members in a separate record, which this file does not have.
    let (members, text) = shown("raft-rs", (1, &[8, 3, 24, 3]), "eraftpb");
    assert!(members.is_null() && text.contains("members    unknown"), "{text}");
}

#[test]
fn both_sets_of_voters_are_shown_during_joint_consensus() {
    let dir = tempfile::tempdir().expect("directory");
    let path = dir.path().join("joint.redb");
    let mut rows = openraft_json(5);
    let id = r#"{"leader_id":{"term":3,"node_id":1},"index":6}"#;
    let sets = r#"{"configs":[[1,2,3],[3,4]],"nodes":{"1":{"addr":"h1"},"4":{"addr":"h4"}}}"#;
    let changing = format!(r#"{{"log_id":{id},"payload":{{"Membership":{sets}}}}}"#);
    rows.push((6, changing.into_bytes()));
    write_redb(&path, &[("log", rows)], &[]);
    let path = path.to_str().expect("path");
    let (code, shown) = support::run_json(&["inspect", path]);
    let membership = &shown["result"]["groups"][0]["membership"];
    assert_eq!((code, membership["joint"].to_string()), (0, r#"[["1","2","3"],["3","4"]]"#.into()));
    let text = result_of(&raftlog(["inspect", path])).1;
    let rule = "joint consensus: a majority of 1, 2, 3 and a majority of 3, 4 must agree";
    assert!(text.contains(rule), "{text}");
}

#[test]
fn a_vote_for_node_0x10_is_not_mistaken_for_a_vote_for_member_10() {
    let report_on_vote = |node: u64| {
        let dir = tempfile::tempdir().expect("directory");
        let path = dir.path().join("log.redb");
        let mut rows = openraft_json(5);
        let id = r#"{"leader_id":{"term":3,"node_id":1},"index":6}"#;
        let members = r#"{"Membership":{"configs":[[1,10]],"nodes":{}}}"#;
        rows.push((6, format!(r#"{{"log_id":{id},"payload":{members}}}"#).into_bytes()));
        write_redb(&path, &[("log", rows)], &[("meta", vec![("vote", openraft_vote(4, node))])]);
        support::run_json(&["verify", text(&path)]).1
    };
    let report = report_on_vote(16);
    assert_eq!(support::findings(&report), support::pairs(&[("R110", "info")]), "{report}");
    assert!(report.to_string().contains("went to 16, which is not a member"), "{report}");
    assert_eq!(support::findings(&report_on_vote(10)), []);
}

#[test]
fn a_learner_that_raft_rs_adds_is_shown_as_a_learner() {
    let dir = tempfile::tempdir().expect("directory");
    let packed = fs::File::open(fixtures().join("redb/raft-rs-learner.redb.gz")).expect("fixture");
    let path = dir.path().join("learner.redb");
    let mut file = fs::File::create(&path).expect("created");
    std::io::copy(&mut flate2::read::GzDecoder::new(packed), &mut file).expect("unpacked");
    let words = ["inspect", text(&path), "--entries", "--payload", "auto", "--index", "43"];
    let (code, out, err) = result_of(&raftlog(words));
    assert_eq!(code, 0, "{err}");
    assert!(out.contains(r#""change":"add-learner""#), "{out}");
}
