//! Tests which members raftlog finds for an etcd cluster, and how it shows their ids and the vote.

use serde_json::{Value, json};

use super::{members, shared_member_dir, write_log_with_vote};
use crate::support::case::Case;
use crate::support::etcd::{BASIC, unpacked};
use crate::support::etcd_builder::{WalBuilder, change_members, numbers, write_snap_with_members};
use crate::support::{
    findings, json, pairs, problem_codes, raftlog, result_of, run_json, stdout_of, text,
};

#[test]
fn the_key_value_store_shows_which_changes_took_effect() {
    // The log also adds member e482804ea17ca5d2, but etcd refused it when it applied the entry.
    let expected = pairs(&[("4d7f523160a5b3d", "nonvoter"), ("667880157b8812c8", "voter")]);
    assert_eq!(members(&shared_member_dir("refused-member")), expected);
    // The entry that added the learner is past the log's commit index, but the key-value store has
    // applied it, so it is committed.
    let expected = pairs(&[("12e66c91f7f458be", "nonvoter"), ("667880157b8812c8", "voter")]);
    assert_eq!(members(&shared_member_dir("learner")), expected);
    assert_eq!(members(&shared_member_dir("five-m1")).len(), 5);
}

#[test]
fn without_a_snapshot_the_members_are_derived_from_membership_changes() {
    let report = json(0, &["inspect", "--json", text(&unpacked(BASIC))]);
    let servers = &report["result"]["groups"][0]["membership"]["servers"];
    assert_eq!(servers.as_array().map(Vec::len), Some(1), "{report:#}");
    assert!(servers[0]["address"].as_str().is_some_and(|at| at.starts_with("http")), "{report:#}");
}

#[test]
fn old_voters_count_until_the_log_leaves_joint_consensus() {
    // Transition 0 is automatic, and 2 is explicit. Each step is a transition and its changes.
    let members_after = |steps: &[(u64, &[(u64, u64)])]| {
        let mut log = WalBuilder::new();
        (1..=3).for_each(|node| change_members(&mut log, node, 0, &[(0, node)]));
        for (index, (transition, changes)) in (4..).zip(steps) {
            change_members(&mut log, index, *transition, changes);
        }
        log.state(1, 1, 3 + steps.len() as u64);
        let temp = tempfile::tempdir().expect("directory");
        log.write(temp.path());
        let (_, report) = run_json(&["inspect", text(temp.path())]);
        let membership = &report["result"]["groups"][0]["membership"];
        let servers = membership["servers"].as_array().expect("servers").iter();
        let voters = servers.filter(|server| server["suffrage"] == "voter");
        let mut voters: Vec<&str> = voters.filter_map(|server| server["id"].as_str()).collect();
        voters.sort_unstable();
        (voters.join(" "), membership["joint"].clone())
    };
    let replace: (u64, &[(u64, u64)]) = (0, &[(0, 4), (1, 2), (3, 3)]);
    let joint = json!([["1", "2", "3"], ["1", "4"]]);
    assert_eq!(members_after(&[replace]), ("1 2 3 4".to_owned(), joint));
    assert_eq!(members_after(&[replace, (0, &[])]), ("1 4".to_owned(), json!([])));
    // A single change enters joint consensus only if its transition asks for that.
    assert_eq!(members_after(&[(0, &[(1, 3)])]), ("1 2".to_owned(), json!([])));
    let joint = json!([["1", "2", "3"], ["1", "2"]]);
    assert_eq!(members_after(&[(2, &[(1, 3)])]), ("1 2 3".to_owned(), joint));
}

#[test]
fn a_snapshot_may_be_taken_during_joint_consensus() {
    let membership = |leaves: bool| {
        let mut log = WalBuilder::with_entries(5, 1);
        log.marker(5, 1);
        if leaves {
            change_members(&mut log, 6, 0, &[]);
            log.state(1, 1, 6);
        }
        let temp = tempfile::tempdir().expect("directory");
        log.write(temp.path());
        // Field 1 has the new voters, 3 the old ones, and 4 those that become learners.
        let members = numbers(&[(1, 1), (1, 4), (3, 1), (3, 2), (3, 3), (4, 3)]);
        write_snap_with_members(temp.path(), 5, 1, &members);
        let (_, report) = run_json(&["inspect", text(temp.path())]);
        let membership = &report["result"]["groups"][0]["membership"];
        let servers = membership["servers"].as_array().expect("servers").iter();
        let servers = servers.map(|server| json!([server["id"], server["suffrage"]]));
        (servers.collect::<Value>(), membership["joint"].clone())
    };
    let left = json!([["1", "voter"], ["4", "voter"], ["3", "nonvoter"]]);
    assert_eq!(membership(true), (left, json!([])));
    assert_eq!(membership(false).1, json!([["1", "2", "3"], ["1", "4"]]));
}

#[test]
fn member_ids_are_hexadecimal_in_every_table() {
    let temp = tempfile::tempdir().expect("directory");
    let data = temp.path().join("data");
    let mut log = WalBuilder::with_entries(8, 1);
    log.state(2, 0x8e9e, 8);
    log.write(&data);
    let groups = temp.path().join("groups.fl");
    let group_of = format!("--group-of=a={}", text(&data));
    stdout_of(0, &["migrate", "--to", "fastlog", &group_of, text(&groups)]);
    let outputs = [
        stdout_of(0, &["inspect", text(&data)]),
        stdout_of(0, &["inspect", text(&groups)]),
        stdout_of(0, &["inspect", "--records", text(&data)]),
        // `compare` warns that both logs belong to the same node.
        stdout_of(3, &["compare", "-v", text(&data), text(&groups)]),
    ];
    for out in outputs {
        assert!(out.contains("8e9e"), "{out}");
        assert!(!out.contains("36510"), "0x8e9e as a decimal number: {out}");
    }
    let records = stdout_of(0, &["inspect", "--records", text(&data)]);
    assert!(records.contains("vote 8e9e, commit 8"), "{records}");
}

#[test]
fn a_vote_is_shown_in_hexadecimal_like_member_ids() {
    let temp = tempfile::tempdir().expect("directory");
    let (segment, ..) = write_log_with_vote(&temp.path().join("data"));
    for path in [temp.path().join("data").as_path(), segment.parent().expect("a directory")] {
        let (_, out, _) = result_of(&raftlog(["inspect", text(path)]));
        assert!(out.contains("vote 1234 in term 7"), "{out}");
    }
}

#[test]
fn a_vote_for_decimal_16_is_not_mistaken_for_member_0x16() {
    let report_on_vote = |vote: u64| {
        let mut log = WalBuilder::new();
        change_members(&mut log, 1, 0, &[(0, 0x16)]);
        log.state(1, vote, 1);
        let temp = tempfile::tempdir().expect("directory");
        log.write(temp.path());
        run_json(&["verify", text(temp.path())]).1
    };
    let report = report_on_vote(16);
    assert_eq!(findings(&report), pairs(&[("R110", "info")]), "{report}");
    assert!(report.to_string().contains("went to 10, which is not a member"), "{report}");
    assert_eq!(findings(&report_on_vote(0x16)), []);
}

#[test]
fn promoted_learners_vote_although_the_store_does_not_record_that() {
    let case = Case::of("etcd-promoted");
    assert_eq!(problem_codes(&case.json("verify n1")), ["R138"]);
    assert_eq!(case.start("n1")["answer"], "yes");
    assert_eq!(case.json("recover n1")["result"]["missing_voters"], 2);
    let group = &case.json("compare n2 n3")["result"]["groups"][0];
    assert_eq!(json!([group["voters"], group["may_lead"]]), json!([3, ["n2", "n3"]]));
    // The founder must not become a cluster of its own when it loses its log.
    case.run(0, "truncate -s 600 n1/member/wal/*.wal");
    case.says("repair n1 --out new -v", 4, &["add it again"]);
}

#[test]
fn old_members_in_the_store_are_one_finding() {
    let case = Case::of("etcd-zombies");
    assert_eq!(problem_codes(&case.json("verify .")), ["R138"]);
    let report = case.json("compare .");
    assert_eq!(problem_codes(&report), ["R138"]);
    assert_eq!(report["result"]["groups"][0]["voters"], 1);
    // etcd 3.4 never reads these rows, and cannot be upgraded directly to a release that does.
    let report = Case::of("etcd-old-members").json("verify fresh");
    assert!(findings(&report).contains(&("R138".to_owned(), "info".to_owned())), "{report:#}");
}

#[test]
fn a_store_may_lag_behind_a_change_of_the_members() {
    let case = Case::of("etcd-lagging-store");
    let report = case.json("verify .");
    assert!(findings(&report).iter().all(|(code, _)| code != "R138"), "{report:#}");
    assert_eq!(report["result"]["stores"][0]["start"]["answer"], "yes");
    assert_eq!(case.json("compare .")["result"]["groups"][0]["voters"], 3);
}

#[test]
fn k3s_and_rke2_reset_their_own_clusters() {
    let case = Case::of("etcd-promoted");
    for program in ["k3s", "rke2"] {
        let node = format!("{program}/server/db/etcd");
        case.run(0, &format!("mkdir -p {program}/server/db && cp -r n1 {node}"));
        let reset = format!("{program} server --cluster-reset");
        case.says(&format!("recover {node}"), 0, &[&reset]);
        case.says(&format!("recover {node} --address n1=10.0.0.1:2380"), 12, &[&reset]);
    }
}
