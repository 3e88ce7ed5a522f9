//! `compare`, `summary` and `recover` on clusters of dqlite.

use std::fs;
use std::path::Path;

use serde_json::{Value, json};

use crate::support::dumps::unpacked;
use crate::support::{problem_codes, raftlog_in};

fn ask(cluster: &Path, arguments: &[&str]) -> (i32, Value) {
    let (code, out, err) = raftlog_in(cluster, &[arguments, &["--json"]].concat());
    (code, serde_json::from_str(&out).expect(&err))
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_newest_node_is_found_in_open_segments_and_from_summaries() {
    let dir = tempfile::tempdir().expect("directory");
    for (name, leaders) in [("quorum-lost", json!(["n2"])), ("lagging", json!(["n2"]))] {
        let cluster = unpacked("dqlite", name, dir.path());
        let (_, report) = ask(&cluster, &["compare", "n3", "n2"]);
        assert_eq!(report["result"]["groups"][0]["may_lead"], leaders, "{report}");
        let (_, summary, _) = raftlog_in(&cluster, &["summary", "n3"]);
        fs::write(cluster.join("n3.summary"), summary).expect("written");
        let (_, mixed) = ask(&cluster, &["compare", "n3.summary", "n2"]);
        assert_eq!(mixed["result"]["groups"][0]["may_lead"], leaders, "{mixed}");
        assert!(!mixed.to_string().contains("R110"), "{mixed}");
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn entries_that_have_shifted_are_noticed_and_only_their_node_is_blamed() {
    for (name, nodes) in [
        ("conflict-resolved", &["n2", "n1", "n3"][..]),
        ("conflict-resolved", &["n2", "n1"]),
        ("lagging", &["n1", "n2"]),
        ("lagging", &["n1", "n2", "n3"]),
        ("installed", &["n1", "n2", "n3"]),
        ("conflict", &["n2", "n1", "n3"]),
        ("killed", &["n2", "n3"]),
        ("quorum-lost", &["n3", "n2"]),
    ] {
        let dir = tempfile::tempdir().expect("directory");
        let (cluster, shifted) = (unpacked("dqlite", name, dir.path()), nodes[0]);
        let names = crate::support::names_in(&cluster.join(shifted));
        let last_closed =
            names.iter().filter(|name| name.starts_with('0')).max().expect("a segment");
        fs::remove_file(cluster.join(shifted).join(last_closed)).expect("removed");
        let (_, report) = ask(&cluster, &[&["compare"], nodes].concat());
        let findings = report["findings"].as_array().expect("findings").iter();
        let mut missing = findings.filter(|finding| finding["code"] == "R116").peekable();
        assert!(missing.peek().is_some(), "{name}: {report}");
        for finding in missing {
            let about = format!("{} {}", finding["message"], finding["place"]["file"]);
            let named: Vec<_> = nodes.iter().filter(|node| about.contains(**node)).collect();
            assert_eq!(named, [&shifted], "{name}: {finding}");
        }
        let verdict = &report["result"]["groups"][0];
        assert!(
            !format!("{}{}", verdict["may_lead"], verdict["most_complete"]).contains(shifted),
            "{report}"
        );
    }
}

#[test]
fn a_former_member_on_its_old_files_is_an_error() {
    let dir = tempfile::tempdir().expect("directory");
    for name in ["reconfigured-stale-peer", "quorum-lost"] {
        unpacked("dqlite", name, dir.path());
    }
    let (code, report) =
        ask(dir.path(), &["compare", "reconfigured-stale-peer/n2", "quorum-lost/n1"]);
    assert_eq!((code, problem_codes(&report)), (1, vec!["R130"]), "{report}");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn former_members_are_not_started_beside_a_recovered_node_that_has_gone_on() {
    let dir = tempfile::tempdir().expect("directory");
    for name in ["recovered", "quorum-lost"] {
        unpacked("dqlite", name, dir.path());
    }
    let nodes = ["quorum-lost/n1", "recovered/n2", "quorum-lost/n3"];
    let (code, report) = ask(dir.path(), &[&["compare"][..], &nodes].concat());
    assert!(code == 1 && report.to_string().contains("second cluster"), "{report}");
    let (_, report) = ask(dir.path(), &[&["recover"][..], &nodes].concat());
    assert_eq!(report["result"]["keep"], "recovered/n2", "{report}");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_lagging_node_that_was_reconfigured_is_not_the_one_to_keep() {
    let dir = tempfile::tempdir().expect("directory");
    let forced = unpacked("dqlite", "reconfigured-stale-peer", dir.path());
    let cluster = unpacked("dqlite", "quorum-lost", dir.path());
    let closed = |first: u64, last: u64| format!("{first:016}-{last:016}");
    // This is what `.reconfigure` does to n3.
    let (n3, open) = (cluster.join("n3"), fs::read(cluster.join("n3/open-1")).expect("read"));
    fs::write(n3.join(closed(17, 27)), &open[..82_848]).expect("written");
    fs::copy(forced.join("n2").join(closed(38, 38)), n3.join(closed(28, 28))).expect("copied");
    for number in 1..=3 {
        fs::remove_file(n3.join(format!("open-{number}"))).expect("removed");
    }
    let (code, report) = ask(&cluster, &["compare", "n1", "n2", "n3"]);
    assert_eq!((code, problem_codes(&report)), (1, vec!["R130"]), "{report}");
    assert_eq!(report["result"]["groups"][0]["most_complete"], json!(["n1", "n2"]), "{report}");
    let (_, report) = ask(&cluster, &["recover", "n3", "n2"]);
    assert_eq!((&report["result"]["keep"], &report["result"]["lost"]), (&json!("n2"), &json!([])));
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn sound_clusters_get_no_finding() {
    for name in ["clean", "compacted", "conflict", "installed", "killed", "lagging", "quorum-lost"]
    {
        let dir = tempfile::tempdir().expect("directory");
        let (_, report) =
            ask(&unpacked("dqlite", name, dir.path()), &["compare", "n1", "n2", "n3"]);
        assert_eq!(problem_codes(&report), [""; 0], "{name}: {report}");
    }
}

#[test]
fn a_node_without_any_entry_never_has_all_its_data() {
    for (name, node, answer) in [("single", "n1", "no"), ("clean", "n2", "unknown")] {
        let dir = tempfile::tempdir().expect("directory");
        let node = unpacked("dqlite", name, dir.path()).join(node);
        for file in crate::support::names_in(&node) {
            if ["0", "open-", "snapshot-"].iter().any(|start| file.starts_with(start)) {
                fs::remove_file(node.join(file)).expect("removed");
            }
        }
        let (_, report) = ask(&node, &["verify", "."]);
        assert_eq!(report["result"]["stores"][0]["start"]["answer"], answer, "{report}");
    }
}

#[test]
fn its_peers_show_that_the_first_node_has_forgotten_them() {
    let dir = tempfile::tempdir().expect("directory");
    let cluster = unpacked("dqlite", "clean", dir.path());
    fs::remove_file(cluster.join("n1/0000000000000002-0000000000000036")).expect("removed");
    let (code, report) = ask(&cluster, &["compare", "n1", "n2", "n3"]);
    assert!(
        code == 1 && report.to_string().contains("leader of a single-node cluster"),
        "{report}"
    );
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_damaged_node_with_later_entries_is_named_beside_the_most_complete() {
    let dir = tempfile::tempdir().expect("directory");
    let cluster = unpacked("dqlite", "quorum-lost", dir.path());
    super::damage::flip(&cluster.join("n2/open-1"), 20_000);
    let (_, out, _) = raftlog_in(&cluster, &["compare", "n2", "n3"]);
    assert!(out.contains("is missing the later entries of n2"), "{out}");
    // Now the indexes of its later entries are unknown.
    super::damage::zero(&cluster.join("n2/open-1"), 30_000..34_096);
    let (_, out, _) = raftlog_in(&cluster, &["compare", "n2", "n3"]);
    assert!(out.contains("may be missing entries that n2 had"), "{out}");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_damaged_older_metadata_file_costs_neither_vote_nor_entries() {
    let dir = tempfile::tempdir().expect("directory");
    let cluster = unpacked("dqlite", "killed", dir.path());
    super::damage::zero(&cluster.join("n2/metadata2"), 0..32);
    let (_, report) = ask(&cluster, &["verify", "n2"]);
    // Nothing shows that it was the older one.
    assert!(report.to_string().contains("the most recent vote may be lost"), "{report}");
    super::damage::carry_out(&report["result"]["stores"][0]["start"]["remedy"], &cluster);
    let (code, report) = ask(&cluster, &["inspect", "n2"]);
    let group = &report["result"]["groups"][0];
    assert_eq!((code, &group["last_index"]), (0, &json!(83)), "{report}");
    assert_eq!(group["hard_state"]["vote"]["candidate"], "2731564381671220050");
}

#[test]
fn a_stale_peer_that_would_win_after_reconfigure_is_an_error() {
    let dir = tempfile::tempdir().expect("directory");
    let cluster = unpacked("dqlite", "reconfigured-stale-peer", dir.path());
    let (code, report) = ask(&cluster, &["compare", "n2", "n3"]);
    assert_eq!((code, problem_codes(&report)), (1, vec!["R130"]), "{report}");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn recover_prints_the_owners_procedure_for_the_node_that_is_left() {
    let dir = tempfile::tempdir().expect("directory");
    let cluster = unpacked("dqlite", "quorum-lost", dir.path());
    let (_, report) = ask(&cluster, &["recover", "n2"]);
    let steps = report["result"]["steps"].to_string();
    assert!(steps.contains("'.reconfigure n2 n2/cluster.yaml'"), "{report}");
    assert!(steps.contains(": raftlog recover n2 --json --write"), "{report}");
    assert_eq!(ask(&cluster, &["recover", "n2", "--write"]).0, 0);
    let own = "ID: 10445064951715389763\nAddress: 127.0.0.1:25042\nRole: 0\n";
    let [info, members] =
        ["n2/info.yaml", "n2/cluster.yaml"].map(|it| fs::read_to_string(cluster.join(it)).unwrap());
    assert_eq!((&*info, members.replace("\n  ", "\n")), (own, format!("- {own}")));
}

#[test]
fn a_first_node_that_would_lead_alone_is_filled_again_and_founds_no_cluster() {
    let dir = tempfile::tempdir().expect("directory");
    let cluster = unpacked("dqlite", "membership", dir.path());
    let listed =
        "- ID: 1\r\n  Address: a:1\r\n  Role: 0\r\n- Address: b:1 # new\r\n  ID: 2\r\n  Role: 0";
    fs::write(cluster.join("n1/cluster.yaml"), listed).expect("written");
    for name in ["open-1", "metadata1"] {
        fs::remove_file(cluster.join("n1").join(name)).expect("removed");
    }
    let (_, report) = ask(&cluster, &["verify", "n1"]);
    let start = &report["result"]["stores"][0]["start"];
    assert_eq!((&start["answer"], &start["remedy"]["name"]), (&json!("no"), &json!("refill")));
    super::damage::carry_out(&start["remedy"], &cluster);
    let expected = [1u64, 1, 1, 0].map(u64::to_le_bytes).concat();
    assert_eq!(fs::read(cluster.join("n1/metadata1")).expect("read"), expected);
}

#[test]
fn a_yaml_file_on_which_the_server_stops_is_an_error() {
    let dir = tempfile::tempdir().expect("directory");
    let cluster = unpacked("dqlite", "clean", dir.path());
    fs::write(cluster.join("n1/info.yaml"), [0; 57]).expect("written");
    let (code, report) = ask(&cluster, &["verify", "n1"]);
    let start = &report["result"]["stores"][0]["start"];
    assert_eq!(
        (code, &start["starts"], &start["remedy"]["name"]),
        (1, &json!("no"), &json!("write-yaml"))
    );
}

#[test]
fn a_repair_that_copies_a_damaged_yaml_file_says_so() {
    let dir = tempfile::tempdir().expect("directory");
    let cluster = unpacked("dqlite", "clean", dir.path());
    fs::write(cluster.join("n1/info.yaml"), [0; 57]).expect("written");
    let (_, verified) = ask(&cluster, &["verify", "n1"]);
    let (planned, _) = ask(&cluster, &["repair", "n1", "--out", "new", "--dry-run"]);
    let (code, repaired) = ask(&cluster, &["repair", "n1", "--out", "new"]);
    assert_eq!(planned, code);
    let told = crate::support::problem_codes(&repaired);
    assert_eq!((code, told), (1, crate::support::problem_codes(&verified)), "{repaired:#}");
    assert_eq!(repaired["findings"][0]["place"]["file"], "new/info.yaml");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_damaged_follower_is_filled_again_and_keeps_its_vote() {
    let dir = tempfile::tempdir().expect("directory");
    let cluster = unpacked("dqlite", "killed", dir.path());
    super::damage::zero(&cluster.join("n1/open-1"), 4096..8192);
    let (_, report) = ask(&cluster, &["verify", "n1"]);
    let remedy = &report["result"]["stores"][0]["start"]["remedy"];
    assert_eq!(remedy["name"], "refill", "{report}");
    super::damage::carry_out(remedy, &cluster);
    let left = crate::support::names_in(&cluster.join("n1"));
    assert_eq!(
        left,
        [".raftlog", "cluster.yaml", "dqlite-lock", "info.yaml", "metadata1", "metadata2"]
    );
}
