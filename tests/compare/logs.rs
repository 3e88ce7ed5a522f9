//! Tests `compare`, which reads the logs of several nodes in a cluster and reports which nodes
//! could be elected leader.

use std::fs;
use std::path::{Path, PathBuf};

use raftlog::store::Format;
use serde_json::{Value, json};

use crate::recover::NO_RECOVERY_NEEDED;
use crate::support;
use crate::support::archives::unpack;
use crate::support::etcd::{BASIC, INSTALLED, OVERWRITE};
use crate::support::etcd_builder::{WalBuilder, bytes, numbers, write_snap};
use crate::support::stores::write_bolt_log;
use crate::support::{advice, raftlog, raftlog_path, result_of, text};

/// hashicorp/raft's suffrage values, for `support::stores::write_server`.
const VOTER: u8 = 0;
const NONVOTER: u8 = 1;
const THREE_VOTERS: [(&str, u8); 3] = [("n1", VOTER), ("n2", VOTER), ("n3", VOTER)];

// Advice that only the text report has. One test requires each of these phrases, so that a
// rewording cannot go unnoticed by the tests that deny it.
const LEADER_SENDS: &str = "the leader will send";
const MOVE_ASIDE: &str = "move the data directory aside";
const RAFT_RESOLVES: &str = "Raft resolves this";

/// Runs `compare` on `nodes`. Returns the exit code, the JSON report and the text report. The JSON
/// is validated against its schema.
fn compare(nodes: &[&Path]) -> (i32, Value, String) {
    let arguments: Vec<&str> =
        std::iter::once("compare").chain(nodes.iter().map(|node| text(node))).collect();
    let schema = support::json(0, &["schema", "compare"]);
    let (code, out, err) = result_of(&raftlog([&arguments[..], &["--json"]].concat()));
    let report: Value = serde_json::from_str(&out).unwrap_or_else(|error| panic!("{error}: {err}"));
    support::schema::assert_fits(&schema, &report);
    let (text_code, shown, err) = result_of(&raftlog([&arguments[..], &["-v"]].concat()));
    assert_eq!(code, text_code, "{shown}{err}");
    (code, report, shown)
}

/// Unpacks the data directories of three real Dkron nodes into `temp`.
fn three_nodes(temp: &Path) -> [PathBuf; 3] {
    unpack("dkron-3node", temp);
    ["n1", "n2", "n3"].map(|node| temp.join("dkron-3node").join(node))
}

/// Pairs each of the `indexes` with `term`.
fn entries(indexes: std::ops::RangeInclusive<u64>, term: u64) -> Vec<(u64, u64)> {
    indexes.map(|index| (index, term)).collect()
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn three_real_nodes_agree_entry_by_entry_though_their_votes_differ() {
    let temp = tempfile::tempdir().expect("directory");
    let [n1, n2, n3] = three_nodes(temp.path());
    let (code, report, shown) = compare(&[&n1, &n2, &n3]);
    assert_eq!(code, 0, "{report:#}");
    let result = &report["result"];
    assert_eq!(result["majority_through"], 474);
    assert_eq!(result["conflict"], Value::Null);
    let group = &result["groups"][0];
    assert_eq!((&group["voters"], &group["servers"]), (&3.into(), &3.into()));
    assert_eq!(group["common_through"], 474);
    assert_eq!(group["may_lead"].as_array().map(Vec::len), Some(3));
    let votes: Vec<String> = result["nodes"]
        .as_array()
        .expect("nodes")
        .iter()
        .map(|node| {
            assert_eq!((&node["first_index"], &node["last_index"]), (&1.into(), &474.into()));
            assert_eq!((&node["last_term"], &node["may_lead"]), (&4.into(), &true.into()));
            let vote = &node["hard_state"]["vote"];
            format!("{} in {}", vote["candidate"].as_str().expect("text"), vote["term"])
        })
        .collect();
    assert_eq!(votes, ["127.0.0.1:16869 in 4", "127.0.0.1:16869 in 4", "127.0.0.1:16871 in 3"]);
    assert!(shown.contains("on a majority (2 of 3 servers): up to 474"), "{shown}");
    assert_eq!(report["sources"][2]["layout"]["product"], "dkron");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn logs_in_different_formats_are_compared_by_their_entries() {
    let temp = tempfile::tempdir().expect("directory");
    let [n1, n2, n3] = three_nodes(temp.path());
    // Keep all three logs outside any data directory. If one stayed in its data directory,
    // `compare` would suspect that the other two were copies of it.
    let plain = temp.path().join("plain.db");
    fs::copy(n3.join("raft/raft.db"), &plain).expect("copied");
    let mut nodes = vec![plain];
    for (node, format) in [(&n1, "fastlog"), (&n2, "redb")] {
        let target = temp.path().join(format);
        let made = result_of(&raftlog(["migrate", text(node), text(&target), "--to", format]));
        assert_eq!(made.0, 0, "{}", made.2);
        nodes.push(target);
    }
    let nodes: Vec<&Path> = nodes.iter().map(PathBuf::as_path).collect();
    let (code, report, _) = compare(&nodes);
    assert_eq!((code, &report["result"]["groups"][0]["common_through"]), (0, &474.into()));
    let formats: Vec<&Value> =
        report["result"]["nodes"].as_array().expect("nodes").iter().map(|n| &n["format"]).collect();
    assert_eq!(json!(formats), json!(["boltdb", "fastlog", "redb"]));
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_purged_log_agrees_with_a_complete_log_that_begins_at_0() {
    let [full, purged] =
        ["real-tatara-full", "real-tatara-purged"].map(|name| support::redb("redb-real", name));
    let temp = tempfile::tempdir().expect("directory");
    let empty = temp.path().join("empty.redb");
    fs::copy(support::redb("redb-empty", "empty"), &empty).expect("a copy");
    let (code, report, shown) = compare(&[&full, &purged]);
    assert_eq!(code, 0, "{shown}");
    let group = &report["result"]["groups"][0];
    let through =
        ["common_through", "majority_through", "committed_through"].map(|key| &group[key]);
    assert_eq!(json!(through), json!([200, 200, 50]), "{shown}");
    for node in 0..2 {
        assert_eq!(report["result"]["nodes"][node]["lacks"], json!([]), "{shown}");
    }
    assert!(shown.contains("all; not comparable below 51"), "{shown}");
    // The complete log begins at index 0, so the range that an empty log lacks begins at 0 too.
    let (code, _, shown) = compare(&[&full, &purged, &empty]);
    assert_eq!(code, 0, "{shown}");
    assert!(
        shown.contains(&format!("is missing entries 0 … 200; {LEADER_SENDS} the missing entries")),
        "{shown}"
    );
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn an_old_leaders_tail_is_a_conflict_that_raft_resolves() {
    let temp = tempfile::tempdir().expect("directory");
    let [n1, n2, n3] = ["n1", "n2", "n3"].map(|name| temp.path().join(name));
    write_bolt_log(&n1, &[entries(1..=15, 1), entries(16..=19, 2)].concat());
    write_bolt_log(&n2, &[entries(1..=15, 1), entries(16..=22, 3)].concat());
    fs::copy(&n2, &n3).expect("a copy");
    let (code, report, shown) = compare(&[&n1, &n2, &n3]);
    assert_eq!(code, 0, "the cluster is healthy: {shown}");
    let conflict = &report["result"]["conflict"];
    assert_eq!((&conflict["kind"], &conflict["index"]), (&"diverged".into(), &16.into()));
    assert_eq!(report["result"]["majority_through"], 22);
    assert!(shown.contains("up to 15, then differs: 16 … 19 of term 2"), "{shown}");
    assert!(shown.contains(RAFT_RESOLVES), "{shown}");
    assert!(
        shown.contains("will drop 16 … 19 when it rejoins: these entries were never on a majority"),
        "{shown}"
    );
    let (n2, n3) = (text(&n2), text(&n3));
    assert!(shown.contains(&format!("can be leader: {n2}, {n3} (if the given")), "{shown}");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn different_entries_with_the_same_index_and_term_are_impossible() {
    let temp = tempfile::tempdir().expect("directory");
    let [n1, n2, n3] = three_nodes(temp.path());
    let log = n2.join("raft/raft.db");
    let mut bytes = fs::read(&log).expect("log");
    let job = b"tick-02";
    let at = bytes.windows(job.len()).position(|window| window == job).expect("a job's name");
    bytes[at..at + job.len()].copy_from_slice(b"tick-03");
    fs::write(&log, bytes).expect("log");
    let (code, report, shown) = compare(&[&n1, &n2, &n3]);
    assert_eq!(code, 1, "{report:#}");
    let conflict = &report["result"]["conflict"];
    assert_eq!(conflict["kind"], "impossible", "{report:#}");
    assert!(shown.contains("Do not start both"), "{shown}");
    // With three logs, the two that agree identify the altered one. With only two, either could
    // have been altered.
    assert_eq!(report["result"]["groups"][0]["may_lead"], json!([n1, n3]), "{shown}");
    let (_, report, shown) = compare(&[&n1, &n2]);
    assert_eq!(report["result"]["groups"][0]["may_lead"], json!([]), "{shown}");
    let (_, _, err) = result_of(&raftlog(["compare", text(&n1), text(&n2), text(&n3)]));
    let next = err.lines().find(|line| line.starts_with("next: raftlog inspect")).expect("next");
    let command = next.trim_start_matches("next: raftlog ");
    let (code, out, err) = result_of(&raftlog(command.split_whitespace()));
    assert_eq!((code, out.lines().count()), (0, 4), "a heading and three entries: {out}{err}");
}

/// Zeroes a page that holds entries in `node`'s log.
fn erase_page_with_entries(node: &Path) {
    let log = node.join("raft/raft.db");
    let mut bytes = fs::read(&log).expect("log");
    bytes[20 * 4096..21 * 4096].fill(0);
    fs::write(&log, bytes).expect("log");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_leader_is_not_expected_to_fill_a_gap_within_a_log() {
    let temp = tempfile::tempdir().expect("directory");
    let [n1, n2, n3] = three_nodes(temp.path());
    erase_page_with_entries(&n1);
    let (code, report, shown) = compare(&[&n1, &n2, &n3]);
    assert_eq!((code, &report["result"]["nodes"][0]["last_index"]), (1, &474.into()), "{shown}");
    assert!(shown.contains(&format!("{} is missing ", text(&n1))), "{shown}");
    assert!(!shown.contains(LEADER_SENDS), "{shown}");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn an_unreadable_node_is_listed_and_the_others_are_still_compared() {
    let temp = tempfile::tempdir().expect("directory");
    let [n1, n2, n3] = three_nodes(temp.path());
    let log = fs::File::options().read(true).write(true).open(n2.join("raft/raft.db"));
    let log = log.expect("log");
    rustix::fs::flock(&log, rustix::fs::FlockOperation::LockExclusive).expect("locked");
    let nothing = temp.path().join("nothing");
    for (unreadable, reason) in [(&n2, "is in use"), (&nothing, "no such file or directory")] {
        let (code, report, shown) = compare(&[&n1, unreadable, &n3]);
        assert_eq!(code, 4, "{shown}");
        let row =
            report["result"]["nodes"].as_array().and_then(|nodes| nodes.last()).expect("rows");
        assert_eq!(
            (&row["path"], &row["left_out"]["kind"]),
            (&json!(unreadable), &json!("unreadable"))
        );
        assert!(
            row["left_out"]["reason"].as_str().is_some_and(|text| text.contains(reason)),
            "{row}"
        );
        assert_eq!(report["result"]["groups"][0]["may_lead"], json!([n1, n3]));
        assert_eq!(report["result"]["majority_through"], 474);
        assert!(
            shown.contains("1 voter was not compared, so its entries are not known"),
            "{shown}"
        );
    }
    // If no node can be read, `compare` reports a missing one first.
    let (code, out, err) = result_of(&raftlog(["compare", text(&nothing), text(&n2)]));
    assert_eq!((code, out.as_str()), (10, ""));
    assert!(err.contains("nothing: no such file or directory"), "{err}");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn memory_does_not_grow_with_the_logs() {
    let temp = tempfile::tempdir().expect("directory");
    let nodes = ["n1", "n2", "n3"].map(|name| temp.path().join(name));
    let (entries, payload_bytes) = support::ci_or_deep((8_000, 16 << 10), (200_000, 1 << 10));
    for node in &nodes {
        support::stores::write_large_log(Format::FastLog, node, entries, payload_bytes);
    }
    let size = entries * payload_bytes as u64;
    let mut command = std::process::Command::new(raftlog_path());
    command.arg("compare").args(&nodes).stdout(std::process::Stdio::null());
    let mut child = command.spawn().expect("the binary runs");
    let peak = support::peak_kib(&mut child) << 10;
    assert!(child.wait().expect("ended").success());
    assert!(peak > 0 && peak < 100 << 20, "{peak} bytes for three logs of {size}");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn copies_and_members_of_other_clusters_are_left_out() {
    let temp = tempfile::tempdir().expect("directory");
    let [one, other, alone] = [OVERWRITE, INSTALLED, BASIC].map(support::etcd::unpacked);
    let copy = temp.path().join("copy.fl");
    let made = result_of(&raftlog(["migrate", text(&one), text(&copy), "--to", "fastlog"]));
    assert_eq!(made.0, 0, "{}", made.2);
    assert_eq!(compare(&[&one, &other]).0, 0, "two members of one cluster");
    assert_eq!(compare(&[&other, &copy]).0, 0, "the two logs have different formats");
    let (code, report, shown) = compare(&[&other, &one, &copy]);
    assert_eq!((code, &report["result"]["groups"][0]["given"]), (3, &2.into()), "{shown}");
    assert_eq!(left_out(&report), [(text(&copy).to_owned(), "copy".to_owned())]);
    let (code, report, shown) = compare(&[&one, &alone, &other]);
    assert_eq!((code, &report["result"]["groups"][0]["given"]), (4, &2.into()), "{shown}");
    assert_eq!(left_out(&report), [(text(&alone).to_owned(), "other-cluster".to_owned())]);
}

/// Paths of the nodes that were left out, and why.
fn left_out(report: &Value) -> Vec<(String, String)> {
    let nodes = report["result"]["nodes"].as_array().expect("nodes").iter();
    let nodes = nodes.filter(|node| !node["left_out"].is_null());
    let word = |value: &Value| value.as_str().expect("text").to_owned();
    nodes.map(|node| (word(&node["path"]), word(&node["left_out"]["kind"]))).collect()
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn two_of_five_voters_cannot_elect_a_leader() {
    let temp = tempfile::tempdir().expect("directory");
    support::etcd::unpack("etcd37-five-two-left", temp.path());
    let [m1, m2] = ["m1", "m2"].map(|name| temp.path().join("five").join(name));
    let (code, report, shown) = compare(&[&m1, &m2]);
    assert_eq!(code, 3, "{shown}");
    let group = &report["result"]["groups"][0];
    let counts = ["voters", "servers", "given", "majority"].map(|key| &group[key]);
    assert_eq!(json!(counts), json!([5, 5, 2, 3]));
    assert_eq!(group["may_lead"], json!([]));
    assert_eq!(group["most_complete"], json!([m1, m2]));
    assert!(shown.contains("only 2 of 5 voters were given, but 3 must agree"), "{shown}");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn entry_1_may_list_the_members_in_another_order() {
    let temp = tempfile::tempdir().expect("directory");
    unpack("nomad-3node-tailcut", temp.path());
    let [s1, s2, s3, before] = ["s1", "s2", "s3", "before-s3"]
        .map(|name| temp.path().join("nomad-3node-wal-tailcut").join(name));
    let (code, report, shown) = compare(&[&s1, &s2, &s3]);
    assert_eq!((code, &report["result"]["conflict"]), (0, &Value::Null), "{shown}");
    assert_eq!(report["result"]["groups"][0]["common_through"], 31);
    assert_eq!(report["result"]["groups"][0]["may_lead"], json!([s1, s2, s3]));
    // `before` is an old copy of s3, so it does not count as another node.
    let (code, report, shown) = compare(&[&s1, &before, &s3]);
    assert_eq!((code, &report["result"]["groups"][0]["given"]), (3, &2.into()), "{shown}");
    assert_eq!(left_out(&report), [(text(&before).to_owned(), "copy".to_owned())]);
    // Without s3, that copy is a node whose last entries were never committed.
    let (code, report, shown) = compare(&[&s1, &before, &s2]);
    assert_eq!((code, &report["result"]["conflict"]["kind"]), (0, &"diverged".into()), "{shown}");
    assert_eq!(report["result"]["groups"][0]["may_lead"], json!([s1, s2]));
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn entries_in_a_snapshot_are_not_compared_but_show_what_others_lack() {
    let temp = tempfile::tempdir().expect("directory");
    unpack("survivors", temp.path());
    let [n1, n2, other] = ["n1", "n2", "other"].map(|name| temp.path().join("compare").join(name));
    let (code, report, shown) = compare(&[&n1, &n2]);
    assert_eq!(code, 0, "{shown}");
    let nodes = &report["result"]["nodes"];
    assert_eq!(
        json!([nodes[0]["may_lead"], nodes[1]["may_lead"]]),
        json!([false, true]),
        "{shown}"
    );
    assert_eq!(nodes[0]["lacks"], json!([{"first": 9, "last": 40}]), "{shown}");
    assert_eq!(nodes[1]["lacks"], json!([]), "{shown}");
    assert_eq!(nodes[0]["agrees_through"], Value::Null);
    let group = &report["result"]["groups"][0];
    let through = ["common_through", "majority_through", "may_be_committed_through"];
    assert_eq!(json!(through.map(|key| &group[key])), json!([null, 30, 40]));
    assert!(shown.contains(&format!("most complete: {}", text(&n2))), "{shown}");
    assert!(shown.contains("not comparable"), "{shown}");
    let (code, report, shown) = compare(&[&other, &n2, &n1]);
    assert_eq!((code, left_out(&report).len()), (4, 1), "{shown}");
    assert_eq!(left_out(&report)[0].1, "other-cluster");
}

/// The path of `meta.json` in the only snapshot of `node`.
fn snapshot_meta_path(node: &Path) -> PathBuf {
    let snapshot = fs::read_dir(node.join("raft/snapshots")).expect("snapshots").next();
    snapshot.expect("one").expect("a name").path().join("meta.json")
}

/// Edits `node`'s snapshot so that its membership is `ids` as of entry `index`.
fn set_members(node: &Path, ids: &[&str], index: u64) {
    let path = snapshot_meta_path(node);
    let mut meta: Value = serde_json::from_slice(&fs::read(&path).expect("read")).expect("JSON");
    let server = |id: &&str| json!({"Suffrage": 0, "ID": id, "Address": format!("{id}:8300")});
    meta["Configuration"]["Servers"] = ids.iter().map(server).collect();
    meta["ConfigurationIndex"] = index.into();
    fs::write(&path, meta.to_string()).expect("written");
}

/// Replaces port `old` with `new` in the member addresses in `node`'s snapshot.
fn change_port(node: &Path, old: &str, new: &str) {
    let path = snapshot_meta_path(node);
    let meta = fs::read_to_string(&path).expect("read").replace(old, new);
    fs::write(&path, meta).expect("written");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_node_that_was_recovered_with_a_peers_json_stays_in_its_cluster() {
    let temp = tempfile::tempdir().expect("directory");
    unpack("survivors", temp.path());
    let [n1, n2] = ["n1", "n2"].map(|name| temp.path().join("compare").join(name));
    // hashicorp/raft writes the members from a `peers.json` into a snapshot as if they were the
    // cluster's initial members. Their addresses may be new.
    for port in [":8300", ":9300"] {
        set_members(&n2, &["n2"], 1);
        change_port(&n2, ":8300", port);
        let (code, report, shown) = compare(&[&n1, &n2]);
        assert_eq!((code, left_out(&report)), (3, vec![]), "{port}: {shown}");
        assert_eq!(report["result"]["groups"][0]["may_lead"], json!([n2]), "{shown}");
        let removed = format!("{} is not a member (membership since index 1)", text(&n1));
        assert!(shown.contains(&removed), "{shown}");
    }
}

/// After a forced recovery, `n2` continued alone while `n1` and `n3` continued together. Each side
/// may have committed entries.
#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn two_histories_after_a_forced_recovery_are_not_resolved_by_raft() {
    let temp = tempfile::tempdir().expect("directory");
    unpack("survivors", temp.path());
    let [n1, n2, n3] = ["n1", "n2", "n3"].map(|name| temp.path().join("compare").join(name));
    fs::remove_file(n1.join("raft/raft.db")).expect("removed");
    fs::remove_file(n2.join("raft/raft.db")).expect("removed");
    for node in [&n1, &n3] {
        support::stores::write_server(node, &THREE_VOTERS, &entries(2..=36, 1));
    }
    set_members(&n2, &["n2"], 1);
    // `write_server` gives every member port 1, so use that port in n2's snapshot too.
    change_port(&n2, ":8300", ":1");
    support::stores::write_bolt_log(&n2.join("raft/raft.db"), &entries(31..=33, 2));
    let (code, report, shown) = compare(&[&n1, &n2, &n3]);
    assert_eq!((code, left_out(&report)), (1, vec![]), "{shown}");
    let group = &report["result"]["groups"][0];
    assert_eq!(group["conflict"]["kind"], "forked", "{shown}");
    assert_eq!(json!([group["may_lead"], group["most_complete"]]), json!([[], []]), "{shown}");
    assert!(shown.contains("two histories at index 31"), "{shown}");
    assert!(!shown.contains(MOVE_ASIDE), "{shown}");
    assert!(!shown.contains(RAFT_RESOLVES), "{shown}");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_removed_member_does_not_vote_and_gets_no_entries() {
    let temp = tempfile::tempdir().expect("directory");
    unpack("survivors", temp.path());
    let [n1, n2] = ["n1", "n2"].map(|name| temp.path().join("compare").join(name));
    set_members(&n2, &["n2", "n3"], 25);
    let (code, report, shown) = compare(&[&n1, &n2]);
    let group = &report["result"]["groups"][0];
    assert_eq!((code, json!([group["voters"], group["given"]])), (3, json!([2, 1])), "{shown}");
    assert_eq!(report["result"]["nodes"][0]["no_member_since"], 25);
    assert!(
        shown.contains("is not a member (membership since index 25): it does not vote"),
        "{shown}"
    );
    assert!(shown.contains(MOVE_ASIDE) && !shown.contains(LEADER_SENDS), "{shown}");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn two_copies_of_a_log_without_a_data_directory_count_once() {
    let temp = tempfile::tempdir().expect("directory");
    unpack("survivors", temp.path());
    let [a, b] = ["a.db", "b.db"].map(|name| temp.path().join(name));
    for copy in [&a, &b] {
        fs::copy(temp.path().join("compare/n1/raft/raft.db"), copy).expect("copied");
    }
    let (code, report, shown) = compare(&[&a, &b]);
    assert_eq!((code, left_out(&report)), (3, vec![(text(&b).to_owned(), "copy".to_owned())]));
    assert_eq!(report["result"]["groups"][0]["may_lead"], json!([]), "{shown}");
    // Two logs with the same bytes count as two different members if they are in separate data
    // directories, and these directories differ in some other file.
    let n3 = temp.path().join("compare/n3");
    fs::create_dir_all(n3.join("raft")).expect("a directory");
    fs::copy(&a, n3.join("raft/raft.db")).expect("copied");
    fs::write(n3.join("raft/raft.db.old"), "the log before a migration").expect("written");
    let (code, report, shown) = compare(&[&temp.path().join("compare/n1"), &n3]);
    assert_eq!((code, left_out(&report)), (0, vec![]), "{shown}");
    // Two followers can write byte-identical files, so n3 may or may not be a copy.
    let other =
        format!("{} and {} have identical", text(&temp.path().join("compare/n1")), text(&n3));
    assert!(shown.contains(&other) && shown.contains("if one is a copy"), "{shown}");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn only_voters_elect_and_are_elected() {
    let temp = tempfile::tempdir().expect("directory");
    let dir = |name: &str| temp.path().join(name);
    let members = [("a", VOTER), ("b", VOTER), ("c", VOTER), ("d", NONVOTER)];
    for (name, last) in [("a", 10), ("b", 12), ("d", 14)] {
        support::stores::write_server(&dir(name), &members, &entries(2..=last, 1));
    }
    let (code, report, shown) = compare(&[&dir("a"), &dir("b"), &dir("d")]);
    assert_eq!(code, 0, "{shown}");
    let group = &report["result"]["groups"][0];
    assert_eq!(json!([group["voters"], group["given"], group["majority"]]), json!([3, 2, 2]));
    assert_eq!(group["may_lead"], json!([dir("b")]), "{shown}");
    // One voter plus a non-voter is not a majority of three voters.
    let (code, report, shown) = compare(&[&dir("a"), &dir("d")]);
    assert_eq!((code, &report["result"]["groups"][0]["may_lead"]), (3, &json!([])), "{shown}");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn during_joint_consensus_nodes_must_be_a_majority_of_both_sets_whichever_members_they_are() {
    use redb::ReadableTable;
    let dir = tempfile::tempdir().expect("directory");
    let node = |name: &str, last: u64, sets: [[u64; 3]; 2]| {
        let path = dir.path().join(format!("{name}.redb"));
        fs::copy(support::redb("redb-real", "real-tatara-full"), &path).expect("copied");
        let database = redb::Database::open(&path).expect("opens");
        let transaction = database.begin_write().expect("begun");
        let log = redb::TableDefinition::<u64, &[u8]>::new("raft_log");
        let mut table = transaction.open_table(log).expect("table");
        let entry = table.get(160).expect("read").expect("an entry").value().to_vec();
        let mut entry: Value = serde_json::from_slice(&entry).expect("JSON");
        let nodes = json!({"1": {"addr": "a"}, "2": {"addr": "b"}, "3": {"addr": "c"},
            "4": {"addr": "d"}});
        let membership = json!({"configs": sets, "nodes": nodes});
        entry["payload"] = json!({ "Membership": membership });
        table.insert(160, entry.to_string().as_bytes()).expect("inserted");
        table.retain(|index, _| index <= last).expect("cut");
        drop(table);
        // `compare` treats byte-identical redb files as copies, so add a uniquely named table to
        // each file.
        let own_table = redb::TableDefinition::<&str, u64>::new(name);
        transaction.open_table(own_table).expect("table").insert(name, last).expect("inserted");
        transaction.commit().expect("committed");
        path
    };
    // The logs do not record which member each node is.
    let verdict = |sets: [[u64; 3]; 2], last_indexes: &[u64]| {
        let named = |(at, last): (usize, &u64)| node(&format!("n{at}"), *last, sets);
        let nodes: Vec<PathBuf> = last_indexes.iter().enumerate().map(named).collect();
        let (_, report, shown) = compare(&nodes.iter().map(PathBuf::as_path).collect::<Vec<_>>());
        (report["result"]["groups"][0].clone(), shown)
    };
    let overlapping = [[1, 2, 3], [1, 2, 4]];
    let (_, shown) = verdict(overlapping, &[200, 200, 200, 190]);
    assert!(shown.contains("on a majority of both sets: up to 200   "), "{shown}");
    assert!(shown.contains("old voters (1, 2, 3) and of the new ones (1, 2, 4)"), "{shown}");
    assert!(shown.contains("has every entry that may be committed"), "{shown}");
    // The two longer logs form a majority of both sets if they belong to members 1 and 2. They do
    // not if they belong to members 3 and 4.
    let (group, shown) = verdict(overlapping, &[200, 200, 190, 190]);
    let through = json!([group["majority_through"], group["may_be_committed_through"]]);
    assert_eq!(through, json!([190, 200]), "{shown}");
    assert!(shown.contains("of both sets: up to 190, perhaps up to 200"), "{shown}");
    // If these two nodes are 3 and 4, then 1 and 2 may have committed more entries.
    let (_, shown) = verdict(overlapping, &[200, 200]);
    assert!(shown.contains("has every entry that the other given nodes have"), "{shown}");
    assert!(shown.contains("2 of 4 voters were given, but"), "{shown}");
    assert!(shown.contains("can be leader: none of these, because"), "{shown}");
    // Two nodes can never be a majority of two disjoint sets.
    let (group, shown) = verdict([[1, 2, 3], [4, 5, 6]], &[200, 200]);
    assert_eq!(json!([group["majority_through"], group["may_lead"]]), json!([null, []]), "{shown}");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_members_in_a_snapshot_are_outdated_after_an_unreadable_change() {
    let members_and_voters = |commit: u64| {
        let mut log = WalBuilder::with_entries(5, 1);
        log.marker(5, 1);
        // Entry 6 is a `ConfChange` whose payload does not decode.
        log.record(2, &[numbers(&[(1, 1), (2, 1), (3, 6)]), bytes(4, &[0xff])].concat());
        log.state(1, 0x1111, commit);
        let temp = tempfile::tempdir().expect("directory");
        log.write(temp.path());
        write_snap(temp.path(), 5, 1);
        let (_, inspected) = support::run_json(&["inspect", text(temp.path())]);
        let (_, compared, shown) = compare(&[temp.path()]);
        let membership = &inspected["result"]["groups"][0]["membership"];
        let voters = &compared["result"]["groups"][0]["voters"];
        json!([membership["servers"][0]["id"], voters, shown.contains("may be outdated")])
    };
    // Once the change is committed, `inspect` shows no members. `compare` counts the last known
    // voters, and warns that they may be outdated.
    assert_eq!(members_and_voters(6), json!([null, 1, true]));
    // An uncommitted change has no effect yet.
    assert_eq!(members_and_voters(5), json!(["1111", 1, false]));
}

/// Edits `node`'s log so that n3 is a non-voter.
fn make_n3_nonvoter(node: &Path) {
    let log = node.join("raft/raft.db");
    let mut bytes = fs::read(&log).expect("log");
    // In msgpack, the value of a field follows its name.
    let member = b"\xa2ID\xa2n3\xa8Suffrage";
    for at in 0..bytes.len() - member.len() {
        if bytes[at..].starts_with(member) {
            bytes[at + member.len()] = NONVOTER;
        }
    }
    fs::write(log, bytes).expect("log");
}

/// A TiKV store (node) has a different member id in each group. The membership maps each member id
/// to its store id.
#[test]
fn a_tikv_store_is_matched_to_its_member_by_store_id() {
    let temp = tempfile::tempdir().expect("directory");
    let store = support::raft_engine::unpacked("tikv-store", temp.path());
    for group in ["2", "10", "1000000007"] {
        let (_, report) = support::run_json(&["compare", text(&store), "--group", group]);
        let verdict = &report["result"]["groups"][0];
        assert_eq!(json!([verdict["given"], verdict["voters"]]), json!([1, 3]), "{group}");
        let node = &report["result"]["nodes"][0];
        assert_eq!(json!([node["votes"], node["no_member_since"]]), json!([true, null]), "{group}");
    }
    let (_, report) = support::run_json(&["compare", text(&store), "--group", "10"]);
    assert_eq!(report["result"]["nodes"][0]["member"], "101");
    let (_, shown, _) = result_of(&raftlog(["compare", text(&store)]));
    assert!(shown.contains("only 1 of 3 voters was given"), "{shown}");
    assert!(!shown.contains(MOVE_ASIDE), "{shown}");
    // Without a log, nothing can be compared, but the store can be verified.
    let log = store.join("raft-engine/0000000000000001.raftlog");
    fs::remove_file(log).expect("removed");
    let (_, _, err) = result_of(&raftlog(["compare", text(&store)]));
    assert!(err.contains(&format!("raftlog verify {}\n", text(&store))), "{err}");
}

/// Returns the reason (`kind`) why each node cannot lead, or an empty string for a node that can.
fn why_not(report: &Value) -> Vec<&str> {
    let nodes = report["result"]["nodes"].as_array().expect("nodes").iter();
    nodes.map(|node| node["why_not"]["kind"].as_str().unwrap_or_default()).collect()
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_directory_name_alone_does_not_identify_a_member() {
    let temp = tempfile::tempdir().expect("directory");
    let [n1, n2, n3] = three_nodes(temp.path());
    [&n1, &n2, &n3].into_iter().for_each(|node| make_n3_nonvoter(node));
    let (code, report, shown) = compare(&[&n1, &n2, &n3]);
    assert_eq!((code, &report["result"]["groups"][0]["voters"]), (0, &2.into()), "{shown}");
    assert_eq!(report["result"]["groups"][0]["may_lead"], json!([n1, n2]), "{shown}");
    assert_eq!(why_not(&report), ["", "", "no-vote"], "{shown}");
    // After a rename, nothing shows which of the nodes is n3.
    let renamed = ["a", "b", "c"].map(|name| temp.path().join(name));
    for (from, to) in [&n1, &n2, &n3].into_iter().zip(&renamed) {
        fs::rename(from, to).expect("renamed");
    }
    let [a, b, c] = &renamed;
    let (code, report, shown) = compare(&[a, b, c]);
    let group = &report["result"]["groups"][0];
    assert_eq!((code, json!([group["given"], group["may_lead"]])), (3, json!([2, []])), "{shown}");
    assert_eq!(why_not(&report), ["unknown-member"; 3], "{shown}");
    assert!(shown.contains("It may be n3, which has no vote"), "{shown}");
    // Naming a directory after a different member does not identify the node either.
    fs::rename(c, &n1).expect("renamed");
    fs::rename(a, &n2).expect("renamed");
    let (code, report, shown) = compare(&[&n1, &n2]);
    assert_eq!((code, &report["result"]["groups"][0]["may_lead"]), (3, &json!([])), "{shown}");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_node_that_fails_verify_cannot_lead() {
    let temp = tempfile::tempdir().expect("directory");
    unpack("nomad-3node-tailcut", temp.path());
    let [s1, s2, s3] =
        ["s1", "s2", "s3"].map(|name| temp.path().join("nomad-3node-wal-tailcut").join(name));
    let (_, report) = support::run_json(&["inspect", text(&s1)]);
    let servers =
        report["result"]["groups"][0]["membership"]["servers"].as_array().expect("servers");
    let ids: Vec<&str> =
        servers.iter().map(|server| server["id"].as_str().expect("an id")).collect();
    // The snapshot ends at 40, but the log ends at 31.
    support::stores::write_snapshot(&s1.join("server/raft"), (3, 40), &ids);
    let (code, verified) = support::run_json(&["verify", text(&s1)]);
    assert_eq!((code, &verified["findings"][0]["code"]), (1, &"R107".into()), "{verified:#}");
    let (code, report, shown) = compare(&[&s1, &s2, &s3]);
    assert_eq!(code, 1, "{shown}");
    assert_eq!(why_not(&report)[0], "fault", "{shown}");
    assert!(!report["result"]["groups"][0]["may_lead"].to_string().contains("s1"), "{shown}");
    assert_eq!(report["findings"][0]["message"], verified["findings"][0]["message"]);
    // An etcd member does not start without its key-value store.
    let [one, installed] = [OVERWRITE, INSTALLED].map(|name| {
        support::etcd::unpack(name, temp.path());
        temp.path().join(name)
    });
    fs::remove_dir_all(installed.join("member/snap")).expect("removed");
    let (code, report, shown) = compare(&[&one, &installed]);
    assert_eq!((code, why_not(&report)[1]), (1, "fault"), "{shown}");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_peers_json_on_one_node_alone_would_make_two_clusters() {
    let temp = tempfile::tempdir().expect("directory");
    let [n1, n2, n3] = three_nodes(temp.path());
    let server = |id: &str, port: u16| json!({"id": id, "address": format!("127.0.0.1:{port}")});
    let write = |node: &Path, servers: Value| {
        fs::write(node.join("raft/peers.json"), servers.to_string()).expect("written");
    };
    write(&n1, json!([server("n1", 16869), server("n9", 16879)]));
    for command in ["verify", "inspect"] {
        let (code, report) = support::run_json(&[command, text(&n1)]);
        let findings = report["findings"].to_string();
        assert!(code == 3 && findings.contains("according to this log: n9"), "{report:#}");
    }
    let (code, report, shown) = compare(&[&n1, &n2, &n3]);
    assert_eq!((code, why_not(&report)), (3, vec!["other-members", "", ""]), "{shown}");
    assert_eq!(report["result"]["groups"][0]["may_lead"], json!([n2, n3]), "{shown}");
    // If every node listed in `peers.json` has the same file, those nodes become the voters.
    for node in [&n1, &n2] {
        write(node, json!([server("n1", 16869), server("n2", 16870)]));
    }
    let (code, report, shown) = compare(&[&n1, &n2]);
    let group = &report["result"]["groups"][0];
    assert_eq!(
        (code, json!([group["voters"], group["may_lead"]])),
        (0, json!([2, [n1, n2]])),
        "{shown}"
    );
    assert!(shown.contains("takes its membership from peers.json"), "{shown}");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_peers_json_on_one_node_does_not_replace_a_healthy_majority() {
    let temp = tempfile::tempdir().expect("directory");
    unpack("nomad-3node-tailcut", temp.path());
    let [s1, s2, s3] =
        ["s1", "s2", "s3"].map(|name| temp.path().join("nomad-3node-wal-tailcut").join(name));
    let (code, out, err) = result_of(&raftlog(["recover", text(&s1), "--write"]));
    assert_eq!(code, 0, "{out}{err}");
    let (code, report, shown) = compare(&[&s1, &s2, &s3]);
    assert_eq!((code, why_not(&report)), (3, vec!["other-members", "", ""]), "{shown}");
    assert_eq!(report["result"]["groups"][0]["may_lead"], json!([s2, s3]), "{shown}");
    let warning = format!("{}: it would start a separate cluster", text(&s1));
    assert!(shown.contains(&warning), "{shown}");
    assert!(shown.contains("Remove this file to keep the old cluster"), "{shown}");
    assert!(!shown.contains(MOVE_ASIDE), "{shown}");
    // `compare` gives the same advice for only two of the three nodes, because these two can elect
    // a leader once `peers.json` is removed.
    let (code, report, shown) = compare(&[&s1, &s2]);
    assert_eq!((code, &report["result"]["groups"][0]["may_lead"]), (3, &json!([])), "{shown}");
    assert!(shown.contains("Remove this file to keep the old cluster"), "{shown}");
    fs::remove_file(s1.join("server/raft/peers.json")).expect("removed");
    let (code, report, shown) = compare(&[&s1, &s2]);
    assert_eq!(
        (code, &report["result"]["groups"][0]["may_lead"]),
        (0, &json!([s1, s2])),
        "{shown}"
    );
}

/// `repair` finds the entries of a file that lost its first pages, but not the node's term and
/// vote.
#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_node_whose_stored_vote_is_lost_does_not_lead_while_another_can() {
    let temp = tempfile::tempdir().expect("directory");
    let [n1, n2, n3] = three_nodes(temp.path());
    let log = n1.join("raft/raft.db");
    let mut bytes = fs::read(&log).expect("log");
    bytes[..8192].fill(0);
    fs::write(&log, &bytes).expect("damaged");
    let repaired = temp.path().join("repaired.db");
    let (_, out, err) = result_of(&raftlog(["repair", text(&log), "--out", text(&repaired)]));
    assert!(repaired.exists(), "{out}{err}");
    fs::rename(&repaired, &log).expect("replaced");
    let (code, report, shown) = compare(&[&n1, &n2, &n3]);
    assert_eq!((code, why_not(&report)), (3, vec!["lost-vote", "", ""]), "{shown}");
    let group = &report["result"]["groups"][0];
    assert_eq!(json!([group["may_lead"], group["most_complete"]]), json!([[n2, n3], [n2, n3]]));
    assert!(shown.contains("lost its own term and vote"), "{shown}");
    // n2 can lead, but only with n1's vote.
    let (code, report, shown) = compare(&[&n1, &n2]);
    assert_eq!((code, &report["result"]["groups"][0]["may_lead"]), (3, &json!([n2])), "{shown}");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn two_nodes_that_were_each_recovered_alone_would_be_two_clusters() {
    let temp = tempfile::tempdir().expect("directory");
    unpack("nomad-3node-tailcut", temp.path());
    let [s1, s2] = ["s1", "s2"].map(|name| temp.path().join("nomad-3node-wal-tailcut").join(name));
    for node in [&s1, &s2] {
        let (code, out, err) = result_of(&raftlog(["recover", text(node), "--write"]));
        assert_eq!(code, 0, "{out}{err}");
    }
    let (code, report, shown) = compare(&[&s1, &s2]);
    assert_eq!((code, why_not(&report)), (3, vec!["other-members"; 2]), "{shown}");
    assert_eq!(report["result"]["groups"][0]["may_lead"], json!([]), "{shown}");
    assert!(shown.contains("it would start a separate cluster"), "{shown}");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_newer_tail_that_contradicts_a_majority_is_a_fork() {
    let temp = tempfile::tempdir().expect("directory");
    let [n1, n2, n3] = ["n1", "n2", "n3"].map(|name| temp.path().join(name));
    for (node, tail) in
        [(&n1, entries(16..=19, 2)), (&n2, entries(16..=18, 2)), (&n3, entries(16..=22, 3))]
    {
        support::stores::write_server(node, &THREE_VOTERS, &[entries(2..=15, 1), tail].concat());
    }
    let (code, report, shown) = compare(&[&n1, &n2, &n3]);
    assert_eq!((code, &report["result"]["conflict"]["kind"]), (1, &"forked".into()), "{shown}");
    assert_eq!(report["result"]["groups"][0]["may_lead"], json!([]), "{shown}");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn entries_that_only_a_learner_has_are_reported() {
    let temp = tempfile::tempdir().expect("directory");
    let dir = |name: &str| temp.path().join(name);
    let members = [("a", VOTER), ("b", VOTER), ("c", VOTER), ("d", NONVOTER)];
    for (name, last) in [("a", 10), ("b", 12), ("d", 14)] {
        support::stores::write_server(&dir(name), &members, &entries(2..=last, 1));
    }
    let (_, report, shown) = compare(&[&dir("a"), &dir("b"), &dir("d")]);
    assert_eq!(report["result"]["nodes"][2]["alone"], json!({"first": 13, "last": 14}), "{shown}");
    assert!(shown.contains("d has 13 … 14, and it is not a voter"), "{shown}");
    // If no node can lead, no leader can send entries.
    let (_, _, shown) = compare(&[&dir("a"), &dir("d")]);
    assert!(shown.contains("may have committed them: back the node up"), "{shown}");
    assert!(!shown.contains(LEADER_SENDS), "{shown}");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn identical_logs_count_only_under_the_names_of_different_members() {
    let temp = tempfile::tempdir().expect("directory");
    let [n1, n2, n3] = three_nodes(temp.path());
    for clone in [&n2, &n3] {
        fs::copy(n1.join("raft/raft.db"), clone.join("raft/raft.db")).expect("copied");
    }
    let (code, _, shown) = compare(&[&n1, &n2, &n3]);
    assert_eq!((code, shown.matches("have identical log files").count()), (0, 2), "{shown}");
    let copies = ["east", "west"].map(|name| temp.path().join(name));
    for copy in &copies {
        crate::support::copy_tree(&n1, copy);
    }
    let (code, report, shown) = compare(&[&n1, &copies[0], &copies[1]]);
    assert_eq!((code, left_out(&report).len()), (3, 2), "{shown}");
    assert_eq!(report["result"]["groups"][0]["may_lead"], json!([]), "{shown}");
}

/// Two servers can write identical raft-fastlog files, so only the operator knows if one is a copy.
#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn equal_logs_that_may_be_copies_are_mentioned() {
    let temp = tempfile::tempdir().expect("directory");
    let [n1, n2, n3] = three_nodes(temp.path());
    let log = n1.join("raft/raft.db");
    let old = temp.path().join("old.db");
    fs::rename(&log, &old).expect("moved");
    let to = ["--to", "raft-fastlog", "--allow-loss", "appended-at"];
    let (code, out, err) =
        result_of(&raftlog([&["migrate", text(&old), text(&log)][..], &to].concat()));
    assert_eq!(code, 0, "{out}{err}");
    fs::copy(&log, n2.join("raft/raft.db")).expect("copied");
    let (_, report, shown) = compare(&[&n1, &n2, &n3]);
    assert!(left_out(&report).is_empty(), "{shown}");
    assert!(shown.contains("n2 have identical log files"), "{shown}");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn an_older_copy_of_a_node_does_not_count_as_a_second_voter() {
    let temp = tempfile::tempdir().expect("directory");
    let dir = |name: &str| temp.path().join(name);
    for (name, last) in [("n1", 20), ("n2", 19), ("n3", 18), ("n1.old", 9), ("monday", 8)] {
        support::stores::write_server(&dir(name), &THREE_VOTERS, &entries(2..=last, 1));
    }
    let verdict = |report: &Value| {
        let group = &report["result"]["groups"][0];
        json!([group["servers"], group["given"], group["may_lead"]])
    };
    // The name `n1.old` shows that the directory is a copy of `n1`. The name `monday` does not.
    for (copy, left_out_count) in [("n1.old", 1), ("monday", 0)] {
        let (code, report, shown) = compare(&[&dir("n1"), &dir(copy)]);
        assert_eq!((code, verdict(&report)), (3, json!([3, 1, []])), "{shown}");
        assert_eq!(left_out(&report).len(), left_out_count, "{shown}");
        let (code, out, err) = result_of(&raftlog(["recover", text(&dir("n1")), text(&dir(copy))]));
        assert!(code == 12 && !err.contains(NO_RECOVERY_NEEDED), "{out}{err}");
        let (code, report, shown) = compare(&[&dir("n1"), &dir(copy), &dir("n2"), &dir("n3")]);
        let may_lead = json!([dir("n1"), dir("n2")]);
        assert_eq!((code, verdict(&report)), (3, json!([3, 3, may_lead])), "{shown}");
    }
    // Rename the nodes so that they cannot be matched to members. With more logs than members, any
    // of them may then be a copy.
    for (old, new) in [("n1", "a"), ("n2", "b"), ("n3", "c")] {
        fs::rename(dir(old), dir(new)).expect("renamed");
    }
    let (code, report, shown) = compare(&[&dir("a"), &dir("b"), &dir("c")]);
    assert_eq!((code, verdict(&report)), (0, json!([3, 3, [dir("a"), dir("b")]])), "{shown}");
    assert!(shown.contains("Make sure that none is a copy of another"), "{shown}");
    let (code, report, shown) = compare(&[&dir("a"), &dir("b"), &dir("c"), &dir("monday")]);
    assert_eq!((code, verdict(&report)), (3, json!([3, 3, []])), "{shown}");
    assert!(shown.contains("it may be a copy of another of these nodes"), "{shown}");
}

/// A data directory holds two logs. Its `node-id` file matches one of them, but the server may be
/// using the other.
#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn compare_does_not_advise_moving_data_away_if_a_directory_holds_two_logs() {
    let temp = tempfile::tempdir().expect("directory");
    unpack("nomad-bolt", temp.path());
    unpack("nomad-wal", temp.path());
    let raft = temp.path().join("nomad-bolt/server/raft");
    fs::rename(temp.path().join("nomad-wal/server/raft/wal"), raft.join("wal")).expect("moved");
    let (wal, bolt) = (raft.join("wal"), raft.join("raft.db"));
    for nodes in [&[&*wal][..], &[&wal, &bolt]] {
        let (_, _, shown) = compare(nodes);
        assert!(shown.contains("is not a member"), "{shown}");
        assert!(shown.contains("Keep both logs until you know which"), "{shown}");
        assert!(!shown.contains(MOVE_ASIDE), "{shown}");
    }
    // `recover` refuses a log that the server might not be using.
    let (code, out, err) = result_of(&raftlog(["recover", text(&wal)]));
    assert!(code == 12 && err.contains("Keep both"), "{out}{err}");
    // Two logs in the same data directory count as one node.
    let [n1, n2, _] = three_nodes(temp.path());
    let (bolt, wal) = (n1.join("raft/raft.db"), n1.join("raft/wal"));
    let made = result_of(&raftlog(["migrate", text(&bolt), text(&wal), "--to", "raft-wal"]));
    assert_eq!(made.0, 0, "{}", made.2);
    let renamed = temp.path().join("data");
    fs::rename(&n1, &renamed).expect("renamed");
    let (bolt, wal) = (renamed.join("raft/raft.db"), renamed.join("raft/wal"));
    let (code, report, shown) = compare(&[&bolt, &wal]);
    assert_eq!((code, left_out(&report).len()), (3, 1), "{shown}");
    assert!(shown.contains("both are in the same data directory"), "{shown}");
    let (_, report, shown) = compare(&[&bolt, &wal, &n2]);
    assert_eq!(report["result"]["groups"][0]["may_lead"], json!([]), "{shown}");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_snapshot_of_another_cluster_affects_only_its_own_node() {
    let temp = tempfile::tempdir().expect("directory");
    unpack("nomad-3node-tailcut", temp.path());
    let [s1, s2, s3] =
        ["s1", "s2", "s3"].map(|name| temp.path().join("nomad-3node-wal-tailcut").join(name));
    // The logs of all three nodes end with entry 31 of term 3.
    support::stores::write_snapshot(&s1.join("server/raft"), (2, 76), &["stranger"]);
    let (code, verified) = support::run_json(&["verify", text(&s1)]);
    let finding = &verified["findings"][0];
    assert_eq!((code, &finding["code"]), (1, &"R108".into()), "{verified:#}");
    assert!(finding["message"].to_string().contains("belongs to another cluster"), "{verified:#}");
    let (code, report, shown) = compare(&[&s1, &s2, &s3]);
    let group = &report["result"]["groups"][0];
    assert_eq!((code, &group["may_lead"]), (1, &json!([s2, s3])), "{shown}");
    assert_eq!(group["committed_through"], Value::Null, "{shown}");
    for node in 1..3 {
        assert_eq!(report["result"]["nodes"][node]["lacks"], json!([]), "{shown}");
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_copied_node_id_and_a_server_of_another_program_are_recognised() {
    let temp = tempfile::tempdir().expect("directory");
    unpack("nomad-3node-tailcut", temp.path());
    let [s1, s2, s3] =
        ["s1", "s2", "s3"].map(|name| temp.path().join("nomad-3node-wal-tailcut").join(name));
    fs::copy(s1.join("server/node-id"), s2.join("server/node-id")).expect("copied");
    let (code, report, shown) = compare(&[&s1, &s2, &s3]);
    assert_eq!((code, left_out(&report)), (3, vec![(text(&s2).to_owned(), "copy".to_owned())]));
    assert!(shown.contains("a copy of node "), "{shown}");
    let [n1, ..] = three_nodes(temp.path());
    let (code, report, shown) = compare(&[&s1, &s3, &n1]);
    assert_eq!((code, left_out(&report)[0].1.as_str()), (4, "other-cluster"), "{shown}");
    assert!(shown.contains("a node of Dkron"), "{shown}");
}

/// Only the copy can start, so `compare` leaves out the damaged node and not the copy.
#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_sound_copy_is_preferred_over_its_damaged_original() {
    let temp = tempfile::tempdir().expect("directory");
    unpack("nomad-bolt", temp.path());
    let (node, copy) = (temp.path().join("nomad-bolt"), temp.path().join("copy"));
    support::copy_tree(&node, &copy);
    let log = node.join("server/raft/raft.db");
    let mut bytes = fs::read(&log).expect("log");
    bytes[10 * 4096..11 * 4096].fill(0);
    fs::write(&log, bytes).expect("log");
    let (_, report, shown) = compare(&[&node, &copy]);
    assert_eq!(left_out(&report), [(text(&node).to_owned(), "copy".to_owned())], "{shown}");
    assert_eq!(report["result"]["groups"][0]["may_lead"], json!([copy]), "{shown}");
}

/// The `node-id` file next to a raft-wal log does not prove which node wrote the log.
#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_raft_wal_copied_from_another_node_does_not_count_as_a_second_voter() {
    let temp = tempfile::tempdir().expect("directory");
    unpack("nomad-3node-tailcut", temp.path());
    let [s1, s2, s3] =
        ["s1", "s2", "s3"].map(|name| temp.path().join("nomad-3node-wal-tailcut").join(name));
    for file in fs::read_dir(s1.join("server/raft/wal")).expect("a log") {
        let file = file.expect("a file");
        let copy = s2.join("server/raft/wal").join(file.file_name());
        fs::copy(file.path(), copy).expect("copied");
    }
    let expected = [(text(&s2).to_owned(), "copy".to_owned())];
    let (code, report, shown) = compare(&[&s1, &s2]);
    assert_eq!((code, left_out(&report)), (3, expected.to_vec()), "{shown}");
    assert_eq!(report["result"]["groups"][0]["may_lead"], json!([]), "{shown}");
    let (code, report, shown) = compare(&[&s1, &s2, &s3]);
    assert_eq!((code, left_out(&report)), (3, expected.to_vec()), "{shown}");
    assert_eq!(report["result"]["groups"][0]["given"], 2, "{shown}");
}

#[test]
fn membership_from_a_forced_recovery_wins_over_a_former_members_longer_log() {
    let temp = tempfile::tempdir().expect("directory");
    let [n1, n2] = ["n1", "n2"].map(|name| temp.path().join(name));
    support::stores::write_server(&n1, &THREE_VOTERS, &entries(2..=12, 1));
    support::stores::write_snapshot(&n2.join("raft"), (1, 8), &["n2"]);
    support::stores::write_emptied_log(&n2.join("raft/raft.db"), (1, "n2"));
    let (code, report, shown) = compare(&[&n1, &n2]);
    assert_eq!((code, &report["result"]["groups"][0]["may_lead"]), (3, &json!([n2])), "{shown}");
    assert!(shown.contains("n1 is not a member"), "{shown}");
    assert!(shown.contains("n1 has 9 … 12"), "{shown}");
    assert!(shown.contains("back the node up before you move it aside"), "{shown}");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_vote_of_a_node_that_lost_its_log_is_not_counted() {
    let temp = tempfile::tempdir().expect("directory");
    let [n1, n2, n3] = three_nodes(temp.path());
    fs::remove_file(n2.join("raft/raft.db")).expect("removed");
    write_bolt_log(&n2.join("raft/raft.db"), &[]);
    let (_, report, shown) = compare(&[&n1, &n2]);
    assert_eq!(why_not(&report), ["", "empty"], "{shown}");
    assert_eq!(report["result"]["groups"][0]["may_lead"], json!([]), "{shown}");
    let (_, report, shown) = compare(&[&n1, &n2, &n3]);
    assert_eq!(report["result"]["groups"][0]["may_lead"], json!([n1, n3]), "{shown}");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_vote_of_an_old_copy_of_a_node_is_not_counted() {
    let temp = tempfile::tempdir().expect("directory");
    let [n1, n2, n3] = ["n1", "n2", "n3"].map(|name| temp.path().join(name));
    for (node, last, vote) in [(&n1, 19, (3, "n2")), (&n2, 9, (1, "n1")), (&n3, 18, (3, "n2"))] {
        let commands = entries(2..=last, 1);
        support::stores::write_server_that_voted(node, &THREE_VOTERS, &commands, Some(vote));
    }
    let (code, report, shown) = compare(&[&n1, &n2]);
    assert_eq!((code, why_not(&report)), (3, vec!["", "outdated"]), "{shown}");
    assert_eq!(report["result"]["groups"][0]["may_lead"], json!([]), "{shown}");
    let (_, report, shown) = compare(&[&n1, &n2, &n3]);
    assert_eq!(report["result"]["groups"][0]["may_lead"], json!([n1]), "{shown}");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_reason_why_a_node_cannot_lead_is_printed_once() {
    let temp = tempfile::tempdir().expect("directory");
    let [n1, n2, n3] = three_nodes(temp.path());
    erase_page_with_entries(&n1);
    let (_, _, shown) = compare(&[&n1, &n2, &n3]);
    assert!(shown.contains(&format!("{} cannot lead: see R119 below\n", text(&n1))), "{shown}");
    assert_eq!(shown.matches("its type is 0x0").count(), 1, "{shown}");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn without_a_majority_the_next_step_may_be_a_recovery() {
    let temp = tempfile::tempdir().expect("directory");
    let [n1, n2, _] = three_nodes(temp.path());
    let recover = format!(
        "if the other voters are permanently lost:\n      raftlog recover {} --member ID\n",
        text(&n1)
    );
    let (_, _, err) = result_of(&raftlog(["compare", text(&n1)]));
    assert!(err.contains(&recover), "{err}");
    let (_, _, err) =
        result_of(&raftlog(["compare", text(&n1), "--unnamed", "--redb-logs-table", "logs"]));
    let with_flags =
        recover.replace(" --member ID", " --unnamed --member ID --redb-logs-table logs");
    assert!(err.contains(&with_flags), "{err}");
    let (_, report, shown) = compare(&[&n1, &n2]);
    assert_eq!(advice::next_commands(&report), ["verify"], "{shown}");
}
