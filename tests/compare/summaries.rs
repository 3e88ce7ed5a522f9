//! Nodes on several machines: summaries and backups stand in for directories.

use std::fs;

use serde_json::Value;

use crate::support;
use crate::support::case::Case;

/// With the nodes `s1`, `s2` and `s3` of a Nomad cluster, and a summary and a backup of each.
fn with_cluster() -> Case {
    let shell = Case::with_two_servers();
    support::archives::unpack("nomad-3node-tailcut", &shell.dir);
    let each = "raftlog summary $n --host host-$n > $n.summary; raftlog backup -q $n $n.tgz";
    shell.run(0, &format!("mv nomad-3node-*/s? . && for n in s?; do {each}; done"));
    shell
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn summaries_and_backups_give_the_answer_of_directories() {
    let shell = with_cluster();
    let answer = |nodes: &str| {
        let output = shell.command(&format!("raftlog compare --json {nodes}")).output().unwrap();
        let text = String::from_utf8(output.stdout).unwrap();
        let json: Value =
            serde_json::from_str(&text.replace(".summary", "").replace(".tgz", "")).unwrap();
        (
            json["exit_code"].clone(),
            json["result"]["groups"].clone(),
            json["result"]["nodes"].clone(),
        )
    };
    for nodes in ["s1.summary s2.summary s3.summary", "s1.tgz s2 s3.summary"] {
        assert_eq!(answer(nodes), answer("s1 s2 s3"));
    }
    assert_eq!(answer("s1.summary s3.summary"), answer("s1 s3"));
}

#[test]
fn steps_name_the_host_and_the_path() {
    let shell = with_cluster();
    let step = format!("on host-s1:\n      raftlog recover {} --write", shell.path("s1").display());
    shell.prints(0, "raftlog recover s1.summary", &step);
    shell.prints(0, "raftlog recover s1.tgz", "raftlog restore s1.tgz");
    shell.prints(0, "raftlog compare s1.tgz s2 s3", "has not run since");
    shell.prints(12, "raftlog recover s1.summary --write", "host-s1");
    assert!(!shell.path("s1/server/raft/peers.json").exists());
}

#[test]
fn a_summary_is_small_and_has_no_payload() {
    let shell = Case::with_two_servers();
    let payloads: Vec<Vec<u8>> = (0..20_000).map(|at| format!("secret {at}").into()).collect();
    shell.write_log(&payloads.iter().map(Vec::as_slice).collect::<Vec<_>>());
    let summary = shell.run(0, "raftlog summary f.db");
    assert!(summary.len() < 8 << 10 && !summary.contains("secret"), "{summary}");
}

#[test]
fn a_summary_is_read_as_people_save_it_but_not_if_it_is_cut_or_edited() {
    let shell = with_cluster();
    let text = fs::read_to_string(shell.path("s1.summary")).unwrap();
    for (code, saved) in [
        (0, format!("\u{feff}{}\r\n", text.trim_end())),
        (10, text[..text.len() / 2].to_owned()),
        (10, text.replace("\"entries\":31", "\"entries\":32")),
        (10, String::new()),
    ] {
        fs::write(shell.path("s1.summary"), saved).unwrap();
        shell.run(code, "raftlog compare s1.summary s2.summary s3.summary");
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_summary_that_did_not_arrive_is_an_error_and_no_lost_voter() {
    let shell = with_cluster();
    let text = fs::read_to_string(shell.path("s1.summary")).unwrap();
    let lengths = [0, 1, 9, 18, 20, 200, text.len() / 2, text.len() - 2];
    let others = ["ssh: connect to host s1 port 22: Connection refused\n", "\n"];
    for saved in lengths.map(|len| &text[..len]).into_iter().chain(others) {
        for name in ["s1.summary", "s1.json"] {
            fs::write(shell.path(name), saved).unwrap();
            for (command, code) in [("compare", 10), ("recover", 12)] {
                let printed = shell
                    .run(code, &format!("raftlog {command} {name} s3.summary --json 2>/dev/null"));
                let report: Value = serde_json::from_str(&printed).unwrap();
                assert!(report["result"].is_null() && report["remedy"].is_null(), "{report}");
                let again = format!("ssh HOST raftlog summary DIR > {name}");
                assert!(report["error"]["hint"].as_str().unwrap().ends_with(&again), "{report}");
            }
        }
    }
    shell.prints(10, "head -c 200 s2.summary > cut && raftlog compare cut s3", "after 200 bytes");
    shell.run(10, "raftlog compare missing.summary s2.summary s3.summary");
    shell.run(10, "raftlog compare <(head -c 200 s2.summary) s3.summary");
    // An emptied log is still a fact about its node.
    shell.run(4, ": > raft.db && raftlog compare raft.db s2.summary s3.summary");
}

#[test]
fn inspect_and_verify_of_a_summary_lead_to_compare() {
    let shell = with_cluster();
    for command in ["inspect", "verify"] {
        shell.prints(10, &format!("raftlog {command} s1.summary"), "raftlog compare s1.summary");
    }
}

#[test]
fn inspect_and_diff_read_a_backup() {
    let shell = with_cluster();
    let entries =
        |path: &str| shell.run(0, &format!("raftlog inspect -q {path} --entries --output csv"));
    assert_eq!(entries("s1.tgz"), entries("s1"));
    shell.run(0, "raftlog diff s1.tgz s1");
    shell.run(1, "raftlog diff s1.tgz s3.tgz");
}
