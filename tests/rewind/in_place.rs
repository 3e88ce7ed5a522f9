//! The copy that replaces a node lacks no more than `rewind` has said.

use serde_json::json;

use crate::rewind::single_nodes::commands;
use crate::support::case::Case;

#[test]
fn a_live_copy_leads_to_a_rewind_of_the_stopped_node() {
    let case = Case::of("nomad-entry-panics");
    let report = case.json("rewind nomad --skip 16 --live --pause 1ms --out new");
    let result = &report["result"];
    assert_eq!([&result["replaces_node"], &result["needs_stop"]], [false, true]);
    let [again] = commands(&report)[..] else { panic!("{report}") };
    assert_eq!(case.rebuild("nomad", &again.replace(" --json", ""), ""), result["last_index"]);
}

#[test]
fn the_swap_moves_nothing_if_the_node_was_written_or_the_copy_is_gone() {
    for meanwhile in ["echo written >> nomad/server/raft/raft.db", "rm -r new"] {
        let case = Case::of("nomad-entry-panics");
        let report = case.json("rewind nomad --skip 16 --out new");
        case.run(0, meanwhile);
        case.run(12, commands(&report)[0]);
        case.says("inspect nomad --entries --index 16", 0, &["JobRegister"]);
    }
}

#[test]
fn a_store_that_is_ahead_of_its_log_is_counted_and_never_replaced() {
    let case = Case::of("short-logs");
    for cut in ["--skip 6", "--before 8"] {
        case.refuses(&format!("etcd {cut} --base etcd.snap"), "entries 8 to 12");
    }
    let result = &case.json("rewind etcd --before 7 --base etcd.snap --dry-run")["result"];
    assert_eq!(result["left_out_range"], json!({"first": 7, "last": 12}));
    assert_eq!(result["replaces_node"], false);
}

#[test]
fn a_backup_that_reaches_further_supplies_the_end() {
    let case = Case::of("short-logs");
    let repaired = case.json("repair nomad --out repaired");
    let with_backup = commands(&repaired)[0].replace("BACKUP", "nomad.tar.gz");
    case.says(with_backup.strip_prefix("raftlog ").unwrap(), 0, &["14 … 49"]);
    assert_eq!(case.json("inspect nomad")["result"]["groups"][0]["last_index"], 49);
}

#[test]
fn a_follower_that_lags_is_warned_of_what_another_node_has() {
    let (case, lagging) = (Case::of("consul-chunk"), Case::of("consul-lagging"));
    std::fs::copy(lagging.dir.join("n1/raft/raft.db"), case.dir.join("n2/raft/raft.db")).unwrap();
    let last = &case.json("inspect n2")["result"]["groups"][0]["last_index"];
    let report = case.json(&format!("rewind n2 --skip {last} --base n1 --dry-run"));
    assert_eq!(report["exit_code"], 3, "{report}");
    assert_eq!(report["result"]["warnings"][0]["kind"], "log-ends-early");
    assert_eq!(report["result"]["beyond_log"]["entries"]["last"], 22);
}
