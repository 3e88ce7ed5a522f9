//! Tests `recover`, the command for clusters that lost their quorum. It reports which node to keep
//! and what will be lost, and writes the `peers.json` that lets that node start alone.

use std::fs;
use std::path::Path;

use serde_json::{Value, json};

use crate::support::archives::unpack;
use crate::support::codes::NO_TERM;
use crate::support::etcd_builder::{WalBuilder, change_members};
use crate::support::{self, raftlog, result_of, run_json, strace, text};

/// The refusal for nodes that can elect a leader. The first test requires it, and others deny it.
pub const NO_RECOVERY_NEEDED: &str = "no recovery is needed";

#[test]
fn the_most_complete_node_is_kept_and_gets_its_peers_json() {
    let temp = tempfile::tempdir().expect("directory");
    unpack("dkron-3node", temp.path());
    let [n1, n2, n3] = ["n1", "n2", "n3"].map(|node| temp.path().join("dkron-3node").join(node));
    // Two of three nodes can elect a leader, so no recovery is needed.
    let (code, out, err) = result_of(&raftlog(["recover", text(&n1), text(&n2)]));
    assert_eq!((code, out.as_str()), (12, ""), "{err}");
    assert!(err.contains(NO_RECOVERY_NEEDED), "{err}");

    // A Dkron data directory does not prove the node's id, so `--member` is required. With a wrong
    // id, no leader could be elected.
    let (code, _, err) = result_of(&raftlog(["recover", text(&n2)]));
    assert!(code == 12 && err.contains("The members are n1, n2, n3"), "{err}");
    let asks_for_id = "specify the node's member id";
    assert!(err.contains(asks_for_id), "{err}");
    let (code, out, err) = result_of(&raftlog(["recover", text(&n2), "--member", "n2"]));
    assert_eq!(code, 0, "{out}{err}");
    assert!(out.contains("its log ends with entry 474 of term 4"), "{out}");
    assert!(out.contains("entries that only the 2 missing voters have"), "{out}");
    let peers = n2.join("raft/peers.json");
    assert!(!peers.exists(), "nothing is written unasked");
    let (code, report) = run_json(&["recover", text(&n2), "--member", "n2", "--write"]);
    assert_eq!(code, 0, "{report:#}");
    assert_eq!(report["result"]["peers"]["written"], true);
    let written = fs::read_to_string(&peers).expect("written");
    assert_eq!(written, report["result"]["peers"]["text"].as_str().expect("text"));
    let written: Value = serde_json::from_str(&written).expect("JSON");
    assert_eq!(written, json!([{"id": "n2", "address": "127.0.0.1:16870", "non_voter": false}]));
    // `inspect` confirms that the server will use the written file.
    let (_, out, _) = result_of(&raftlog(["inspect", text(&n2)]));
    assert!(out.contains("takes its membership from peers.json (servers: 1, voters: 1)"), "{out}");
    let (code, _, err) = result_of(&raftlog(["recover", text(&n2), "--member", "n2", "--write"]));
    assert!(code == 12 && err.contains("already has a peers.json"), "{err}");
    assert_eq!(fs::read_to_string(&peers).expect("there"), report["result"]["peers"]["text"]);
    let (code, _, err) = result_of(&raftlog(["recover", text(&n3), "--member", "n9"]));
    assert!(code == 12 && err.contains("n9 is not a member; the members are n1, n2, n3"), "{err}");
    assert!(!err.contains(asks_for_id), "{err}");
}

/// A node that cannot be read may have the newest entries. The recovery would lose them, because
/// the operator then empties the directories of the other nodes.
#[test]
fn a_damaged_node_is_salvaged_or_repaired_before_the_recovery() {
    let temp = tempfile::tempdir().expect("directory");
    unpack("dkron-3node", temp.path());
    let [n1, n2] = ["n1", "n2"].map(|node| temp.path().join("dkron-3node").join(node));
    let log = n2.join("raft/raft.db");
    let mut bytes = fs::read(&log).expect("log");
    bytes[..8192].fill(0);
    fs::write(&log, &bytes).expect("damaged");
    let (code, out, err) = result_of(&raftlog(["recover", text(&n1), text(&n2), "--member", "n1"]));
    assert!(code == 3 && out.contains("ends with entry 474"), "{out}{err}");
    // The loss of readable entries needs consent.
    let log = n1.join("raft/raft.db");
    let mut bytes = fs::read(&log).expect("log");
    bytes[5 * 4096..6 * 4096].fill(0);
    fs::write(&log, &bytes).expect("damaged");
    let (code, out, err) = result_of(&raftlog(["recover", text(&n1), "--member", "n1", "--write"]));
    assert!(code == 12 && out.is_empty(), "{out}{err}");
    assert!(!n1.join("raft/peers.json").exists());
    // n1 and n3 would be a majority if n1's log were repaired. So `recover` refuses, and tells the
    // operator to correct the damage first.
    let n3 = temp.path().join("dkron-3node/n3");
    let (code, out, err) = result_of(&raftlog(["recover", text(&n1), text(&n3), "--member", "n3"]));
    assert!(code == 12 && out.is_empty() && err.contains("Fix that first"), "{out}{err}");
}

#[test]
fn repair_is_not_suggested_for_a_node_without_its_log() {
    let temp = tempfile::tempdir().expect("directory");
    unpack("dkron-3node", temp.path());
    let [n1, n2] = ["n1", "n2"].map(|node| temp.path().join("dkron-3node").join(node));
    fs::remove_file(n2.join("raft/raft.db")).expect("removed");
    let (code, out, err) = result_of(&raftlog(["recover", text(&n1), text(&n2), "--member", "n1"]));
    assert!(code == 3 && out.contains("may hide acknowledged writes"), "{out}{err}");
    assert!(!err.contains("raftlog repair "), "{err}");
    let (code, out, err) = result_of(&raftlog(["recover", text(&n1), "--member", "n1"]));
    assert_eq!(code, 0, "{out}{err}");
}

/// A Nomad server stores its id in a file, and `--member` cannot override that id.
#[test]
fn a_nomad_server_is_identified_by_its_node_id_and_gets_peers_json_and_peers_info() {
    let temp = tempfile::tempdir().expect("directory");
    unpack("nomad-3node-tailcut", temp.path());
    let dir = temp.path().join("nomad-3node-wal-tailcut/s2");
    let (code, _, err) = result_of(&raftlog(["recover", text(&dir), "--member", "somebody"]));
    assert!(code == 12 && err.contains("identify it as"), "{err}");
    let (code, report) = run_json(&["recover", text(&dir), "--write"]);
    assert_eq!(code, 0, "{report:#}");
    let id = fs::read_to_string(dir.join("server/node-id")).expect("an id");
    let written = fs::read_to_string(dir.join("server/raft/peers.json")).expect("written");
    assert!(written.contains(id.trim()), "{written}");
    assert!(
        dir.join("server/raft/peers.info").exists(),
        "without this file, Nomad deletes peers.json"
    );
}

#[test]
fn recover_suggests_force_new_cluster_for_etcd_and_refuses_unknown_programs() {
    let (code, out, err) = result_of(&raftlog([
        "recover",
        text(&support::etcd::unpacked("etcd34-3node-a1-overwrite")),
    ]));
    assert_eq!(code, 0, "{out}{err}");
    assert!(out.contains("--force-new-cluster"), "{out}");
    let path = support::redb("redb-twins", "twin-dkron-3node-n1");
    let (code, _, err) = result_of(&raftlog([Path::new("recover"), &path]));
    assert!(code == 15 && err.contains("Dkron, Consul, Nomad"), "{code} {err}");
}

/// `recover` tells the operator to move the data directories of all other nodes away. That advice
/// must never include a directory that is not a node of this cluster.
#[test]
fn recover_refuses_a_node_of_another_cluster_and_a_copy() {
    let temp = tempfile::tempdir().expect("directory");
    let [a, b] = ["a", "b"].map(|name| temp.path().join(name));
    for dir in [&a, &b] {
        fs::create_dir(dir).expect("directory");
        support::etcd::unpack(support::etcd::OVERWRITE, dir);
    }
    support::etcd::unpack(support::etcd::SNAP, &a);
    let [member, copy] = [&a, &b].map(|dir| dir.join(support::etcd::OVERWRITE));
    let other_cluster = a.join(support::etcd::SNAP);
    for (other, why) in [(&other_cluster, "belongs to cluster"), (&copy, "If it is a copy")] {
        let (code, out, err) = result_of(&raftlog(["recover", text(&member), text(other)]));
        assert_eq!((code, out.as_str()), (12, ""), "{err}");
        let names_other = err.contains(&format!("{}: ", text(other)));
        assert!(names_other && err.contains(why), "{err}");
        assert!(err.to_lowercase().contains("omit it"), "{err}");
    }
}

#[test]
fn recover_says_that_it_does_not_support_tikv() {
    let temp = tempfile::tempdir().expect("directory");
    let node = support::raft_engine::unpacked("tikv-store", temp.path());
    let (code, out, err) = result_of(&raftlog(["recover", text(&node)]));
    assert!(code == 15 && err.contains("raftlog can recover clusters of"), "{out}{err}");
}

/// A server that starts without its log creates an empty one. Two such servers could elect a leader
/// that lacks the third node's committed entries.
#[test]
fn nodes_that_lost_their_logs_must_not_elect_a_leader() {
    let temp = tempfile::tempdir().expect("directory");
    unpack("small", temp.path());
    let nodes = ["n1", "n2", "n3"].map(|name| {
        let node = temp.path().join(name);
        fs::create_dir(&node).expect("directory");
        unpack("wide-boltdb2-vault", &node);
        fs::rename(node.join("wide-boltdb2-vault"), node.join("raft")).expect("renamed");
        node
    });
    let [n1, n2, n3] = &nodes;
    for node in [n2, n3] {
        fs::copy(temp.path().join("fresh.db"), node.join("raft/raft.db")).expect("a new log");
    }
    for [one, other] in [[n2, n3], [n1, n2]] {
        let (code, report) = run_json(&["compare", text(one), text(other)]);
        let may_lead = &report["result"]["groups"][0]["may_lead"];
        assert_eq!((code, may_lead), (1, &json!([])), "{report:#}");
        assert_eq!(report["result"]["nodes"][1]["why_not"]["kind"], "empty", "{report:#}");
    }
    let (code, report) = run_json(&["verify", text(n2)]);
    let finding = (&report["findings"][0]["code"], &report["findings"][0]["severity"]);
    assert_eq!((code, finding), (1, (&json!(NO_TERM), &json!("error"))), "{report:#}");
    // The node with all entries is the one to keep.
    let all = ["recover", text(n1), text(n2), text(n3), "--member", "n1", "--server", "dkron"];
    let (_, _, err) = result_of(&raftlog(all));
    assert!(err.contains(&format!("raftlog backup {} NEW3.tar.gz", text(n3))), "{err}");
    let (code, report) = run_json(&all);
    assert_eq!((code, &report["result"]["keep"]), (0, &json!(text(n1))), "{report:#}");
}

/// A d-engine log does not record the cluster membership.
#[test]
fn a_log_without_members_does_not_show_whether_its_cluster_can_start() {
    let temp = tempfile::tempdir().expect("directory");
    let node = support::dumps::unpacked("d-engine", "node-file", temp.path());
    let (_, out, _) = result_of(&raftlog(["compare", text(&node)]));
    assert!(out.contains("no voter list was found"), "{out}");
    let (code, _, err) = result_of(&raftlog(["recover", text(&node)]));
    assert!(code == 12 && err.contains("records the voters"), "{code} {err}");
    assert!(!err.contains(NO_RECOVERY_NEEDED), "{err}");
}

#[test]
fn suggested_commands_keep_the_group_and_the_redb_flags() {
    let temp = tempfile::tempdir().expect("directory");
    unpack("dkron-3node", temp.path());
    let dir = temp.path().join("dkron-3node");
    let arguments = ["recover", "n1", "n2", "--unnamed", "--redb-logs-table", "logs"];
    let (_, _, err) = support::raftlog_in(&dir, &arguments);
    assert!(err.contains("raftlog compare n1 n2 --unnamed --redb-logs-table logs\n"), "{err}");
    fs::remove_file(dir.join("n2/raft/raft.db")).expect("removed");
    let (_, _, err) = support::raftlog_in(&dir, &arguments);
    assert!(
        err.contains("raftlog recover n1 n2 --unnamed --redb-logs-table logs --write\n"),
        "{err}"
    );
}

/// Without the sync, a power cut could leave an empty `peers.json`.
#[test]
fn peers_json_is_synced_before_it_is_renamed_into_place() {
    let temp = tempfile::tempdir().expect("directory");
    unpack("dkron-3node", temp.path());
    let arguments = ["recover", "dkron-3node/n2", "--member", "n2", "--write"];
    let Some(calls) = strace::calls(temp.path(), &arguments) else { return };
    let last = |name: &str| {
        calls.iter().rposition(|it| it.contains(name) && it.contains("/new/raft/peers.json"))
    };
    let order = ["pwrite", "sync(", "rename"].map(last);
    assert!(order[0].is_some() && order.is_sorted(), "{calls:#?}");
}

#[test]
fn a_majority_of_only_the_old_voters_needs_a_recovery() {
    let temp = tempfile::tempdir().expect("directory");
    // The old voters are 1, 2 and 3, and the new ones 1, 4 and 5.
    let member = |id: u64, current_term: u64| {
        let mut log = WalBuilder::of_member(id);
        (1..=3).for_each(|node| change_members(&mut log, node, 0, &[(0, node)]));
        change_members(&mut log, 4, 2, &[(1, 2), (1, 3), (0, 4), (0, 5)]);
        log.entry(5, 2, b"a command");
        log.state(current_term, 1, 4);
        let dir = temp.path().join(format!("m{id}"));
        log.write(&dir);
        dir
    };
    // Member 4 cannot start, because its current term is below that of its last entry.
    let [m1, m2, m3, m4] = [(1, 2), (2, 2), (3, 2), (4, 1)].map(|(id, term)| member(id, term));
    let [m1, m2, m3, m4] = [&m1, &m2, &m3, &m4].map(|dir| text(dir));
    // Even if member 4 were repaired, members 2, 3 and 4 would not be a majority of the new voters.
    let (_, out, err) = result_of(&raftlog(["compare", m2, m3, m4]));
    let (code, plan, refusal) = result_of(&raftlog(["recover", m2, m3, m4]));
    assert!(code == 3 && plan.contains("--force-new-cluster"), "{plan}{refusal}");
    assert!(
        out.contains("not known to be a majority") && err.contains("raftlog recover"),
        "{out}{err}"
    );
    // Members 1, 2 and 4 are a majority of both the old and the new voters, so repairing member 4
    // is enough.
    let (_, err) = support::expect_exit(12, &["recover", m1, m2, m4]);
    assert!(err.contains("would not start"), "{err}");
}

#[test]
fn a_restored_copy_is_warned_of_its_old_cluster() {
    let temp = tempfile::tempdir().expect("directory");
    unpack("one-entry", temp.path());
    let node = temp.path().join("copy");
    raftlog(["restore", text(&temp.path().join("one-entry/consul/old.tar.zst")), text(&node)]);
    let address = "11111111-2222-3333-4444-555555555555=127.0.0.1:8300";
    let (code, out, err) = result_of(&raftlog(["recover", text(&node), "--address", address]));
    assert_eq!(code, 0, "{out}{err}");
    for word in ["serf/local.snapshot", "rewind", "node-id"] {
        assert!(out.contains(word) || err.contains(word), "{out}{err}");
    }
}
