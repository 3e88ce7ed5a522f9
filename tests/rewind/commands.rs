//! `rewind`, `export` and `recover --address`. `tests/drills/undo.py` starts real servers on the results.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use serde_json::{Value, json};

use crate::rewind::single_nodes::commands;
use crate::support::case::Case;
use crate::support::{inspect_entries, raftlog_in};

fn files(path: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
    match std::fs::read_dir(path) {
        Ok(names) => names.flat_map(|name| files(&name.unwrap().path())).collect(),
        Err(_) => BTreeMap::from([(path.to_owned(), std::fs::read(path).unwrap())]),
    }
}

impl Case {
    /// Index, term, kind and payload of each entry.
    fn log(&self, node: &str) -> Vec<[Value; 4]> {
        let entries = inspect_entries(&self.dir.join(node), &["--payload", "base64"], &[0]);
        entries
            .iter()
            .map(|it| ["index", "term", "kind", "data_b64"].map(|field| it[field].clone()))
            .collect()
    }

    fn jobs(&self, command: &str, code: i32) -> BTreeMap<String, Value> {
        let (found, out, err) = raftlog_in(&self.dir, &command.split(' ').collect::<Vec<_>>());
        assert_eq!(found, code, "{command}: {err}");
        let jobs: Vec<Value> = serde_json::from_str(&out).unwrap();
        jobs.into_iter().map(|job| (job["name"].as_str().unwrap().to_owned(), job)).collect()
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_copy_ends_before_the_entry_and_has_no_later_snapshot() {
    let case = Case::of("consul-key-and-snapshot");
    let (source, whole) = (files(&case.dir.join("consul")), case.log("consul"));
    let result = &case.json("rewind consul --before 238 --out copy")["result"];
    assert_eq!((&result["earliest_index"], &result["state_from"]), (&json!(2), &Value::Null));
    assert_eq!(result["left_out"][5]["keys"], json!(["app/db/pw"]), "{result}");
    assert!(case.log("copy") == whole[..237]);
    assert_eq!(crate::support::names_in(&case.dir.join("copy/raft/snapshots")), [""; 0]);
    assert_eq!(case.verdict("copy"), "yes yes");
    assert!(files(&case.dir.join("consul")) == source);
    case.says("rewind consul --before 238 --out consul/copy", 12, &[]);
    case.refuses("consul --before 999", "the log ends at 244");
    case.refuses("consul --until 2h", "no timestamps");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_rewound_dkron_has_the_jobs_of_that_moment_at_every_index() {
    let case = Case::of("dkron-jobs");
    for index in [88, 112, 113, 141, 142, 144] {
        case.says(
            &format!("rewind deleted-job --before {index} --out at{index}"),
            if index == 144 { 3 } else { 0 },
            &["running its jobs"],
        );
        let jobs = case.jobs(&format!("export at{index}"), 0);
        assert!(jobs == case.jobs(&format!("export deleted-job --before {index}"), 0), "{index}");
        assert_eq!(jobs.contains_key("ajob-003"), index <= 141);
    }
    let by_time = case.json("rewind deleted-job --until 2026-12-26T17:13:22.400Z --dry-run");
    assert!(by_time["result"]["last_index"].as_u64() < Some(141), "{by_time}");
    case.refuses("deleted-job --before 30", "earliest possible rewind point is 60");
    case.refuses("deleted-job --before 70", "entries 60 to 69");
    case.refuses(
        "deleted-job --before 141 --base busy-cluster/n1",
        "does not share this log's history",
    );
    case.refuses(
        "deleted-job --before 141 --base undead-job/n2",
        "does not share this log's history",
    );
}

#[test]
fn one_of_three_voters_is_alone_afterwards() {
    let case = Case::of("dkron-jobs");
    case.says("backup busy-cluster/n1 n1.tar.gz", 0, &[]);
    case.says("rewind n1.tar.gz --before 690 --member n1 --out copy", 0, &["single-node cluster"]);
    let peers: Value =
        serde_json::from_slice(&std::fs::read(case.dir.join("copy/raft/peers.json")).unwrap())
            .unwrap();
    assert_eq!((peers.as_array().unwrap().len(), &peers[0]["id"]), (1, &json!("n1")));

    let case = Case::of("etcd-10b-one-value-differs-3.6");
    case.says("rewind n3 --before 103 --out copy -v", 0, &["new cluster id", "--bump-revision"]);
    let group = &case.json("inspect copy")["result"]["groups"][0];
    assert_eq!(group["last_index"], 104, "two entries remove the others: {group}");
    case.says("verify copy", 0, &[]);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_base_supplies_the_state_and_the_entries_that_the_node_has_dropped() {
    let case = Case::of("consul-key-and-snapshot");
    case.says("rewind consul --before 243 --out earlier", 0, &[]);
    case.says("rewind consul --before 245 --out trimmed", 3, &[]);
    case.refuses("trimmed --before 238", "earliest possible rewind point is 243");
    case.says("backup consul whole.tar.gz", 0, &[]);
    case.says("rewind trimmed --before 238 --base whole.tar.gz --out copy", 0, &[]);
    assert!(case.log("copy") == case.log("consul")[..237]);

    case.remove("trimmed/raft/snapshots");
    case.refuses("trimmed --before 244", "no intact state");
    case.says(
        "rewind trimmed --before 244 --base saved.snap --out saved -v",
        3,
        &["from saved.snap"],
    );
    assert_eq!(case.verdict("saved"), "yes yes");

    let case = Case::of("vault-moved");
    case.refuses("vault --before 40", "no intact state from before entry 40");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_skip_changes_one_entry_and_must_be_done_everywhere() {
    let case = Case::of("nomad-entry-panics");
    case.says("rewind nomad --skip 16 --out new", 0, &["JobRegister", "every stopped node"]);
    let (old, new) = (case.log("nomad"), case.log("new"));
    let changed: Vec<_> = old.iter().zip(&new).filter(|(old, new)| old != new).collect();
    let [(before, after)] = changed[..] else { panic!("{changed:?}") };
    assert_eq!((old.len(), &before[..2], &after[2]), (new.len(), &after[..2], &json!("noop")));
    case.refuses("nomad --skip 1", "only a command");

    let case = Case::of("dkron-jobs");
    case.refuses("deleted-job --skip 100", "already includes entry 100");
    std::fs::create_dir(case.dir.join("new")).unwrap();
    let skip = |node| {
        case.says(&format!("rewind busy-cluster/{node} --skip 691 --out new/{node}"), 0, &[])
    };
    skip("n1");
    skip("n2");
    case.says(
        "compare new/n1 new/n2 busy-cluster/n3",
        1,
        &["busy-cluster/n3 still has the command"],
    );
    skip("n3");
    case.says("compare new/n1 new/n2 new/n3", 0, &[]);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_node_whose_snapshot_may_hold_a_skipped_command_is_named() {
    let case = Case::of("etcd-10b-one-value-differs-3.6");
    case.says("backup n3 old.tar.gz", 0, &[]);
    case.says("rewind n3 --skip 90 --base old.tar.gz --out skipped", 0, &[]);
    case.says("compare n1 skipped", 3, &["R103", "snapshot of n1 covers that index"]);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn members_get_new_addresses_and_ids() {
    let case = Case::of("vault-moved");
    case.says("recover vault --address v9=10.0.0.1:8201 --write", 0, &[]);
    let peers = |case: &Case, path| {
        serde_json::from_slice::<Value>(&std::fs::read(case.dir.join(path)).unwrap()).unwrap()
    };
    let wanted = json!([{"id": "v9", "address": "10.0.0.1:8201", "non_voter": false}]);
    assert_eq!(peers(&case, "vault/raft/peers.json"), wanted);

    let case = Case::of("dkron-jobs");
    let all = "recover busy-cluster/n1 busy-cluster/n2 busy-cluster/n3";
    case.says(&format!("{all} --address other=10.0.0.2:6868"), 12, &["other"]);
    case.says(&format!("{all} --address n2=10.0.0.2"), 2, &["HOST:PORT"]);
    case.says(&format!("{all} --address n2=10.0.0.2:6868 --write"), 0, &[]);
    let first = peers(&case, "busy-cluster/n1/raft/peers.json");
    assert_eq!(first, peers(&case, "busy-cluster/n3/raft/peers.json"));
    let moved = first.as_array().unwrap().iter().map(|it| it["address"] == "10.0.0.2:6868");
    assert_eq!(moved.collect::<Vec<_>>(), [false, true, false], "{first}");

    Case::of("dqlite-address-changed").says(
        "recover node --address 1=127.0.0.1:24020",
        0,
        &[".reconfigure"],
    );
    let etcd = Case::of("etcd-10b-one-value-differs-3.6");
    etcd.says("recover n3 --address n3=10.0.0.3:2380", 12, &["etcdctl member update"]);
}

#[test]
fn export_saves_what_it_can_and_names_rewind_for_other_servers() {
    let case = Case::of("dkron-damage");
    let (whole, saved) = (case.jobs("export healthy", 0), case.jobs("export leaf-zero", 4));
    assert_eq!((whole.len(), saved.len()), (56, 49));
    assert_eq!(case.jobs("export healthy-snap", 0).len(), 132);
    assert_eq!(case.jobs("export log-deleted-snap", 4).len(), 110);
    assert_eq!(case.jobs("export job-undecodable", 4).len(), 55);
    Case::of("nomad-entry-panics").says("export nomad --before 9", 15, &["raftlog rewind nomad"]);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn searches_and_comparisons_see_the_state() {
    let case = Case::of("dkron-jobs");
    case.says(
        "inspect deleted-job --entries --key ajob-004",
        0,
        &["report number 004", "begins at entry 84"],
    );
    case.says("compare undead-job/n1 undead-job/n2 undead-job/n3", 1, &["R133", "zombie"]);
    case.says(
        "compare busy-cluster/n1 busy-cluster/n2 busy-cluster/n3 -v",
        0,
        &["names of the jobs"],
    );

    let case = Case::of("consul-key-and-snapshot");
    case.says("inspect consul --entries --key svc/leader", 0, &["241", "242", "destroy"]);
    let state = "consul/raft/snapshots/2-242-1798304469961/state.bin";
    case.says(&format!("inspect {state}"), 0, &["Consul snapshot at entry 242"]);

    let case = Case::of("etcd-10b-one-value-differs-3.6");
    assert!(case.log("n3")[0][0].as_u64() > Some(9));
    case.says("inspect n3 --entries --key a0", 0, &["a0.a0."]);
}

#[test]
fn damage_in_the_source_is_never_dropped_in_silence() {
    let case = Case::of("dkron-damage");
    case.refuses("leaf-zero --skip 40", "the log is damaged");
    case.refuses("leaf-zero --before 50", "entries 24 to 30");
    case.says("rewind meta-newer-zero --skip 24 --out older", 3, &["warning"]);
    case.says("rewind peers-good --skip 24 --out prepared", 0, &[]);
    assert!(case.dir.join("prepared/raft/peers.json").exists());
    case.says("rewind healthy --before 40 --out healthy/copy --dry-run", 12, &[]);
    case.says("export healthy --before 999", 12, &["the log ends at"]);
    Case::of("dkron-fastlog").says("export fast-torn", 4, &["may be lost"]);
    Case::of("nomad-entry-panics").refuses("nomad --before 16 --member typo", "identify it as");
}

#[test]
fn the_steps_of_a_skip_put_the_log_into_the_wal_dir() {
    let case = Case::of("etcd-9-wal-dir-3.6");
    let node = "data --wal-dir wal";
    case.says(&format!("rewind {node} --before 64 --out copy -v"), 0, &["without --wal-dir"]);
    case.says(&format!("rewind {node} --before 64 --out wal/copy"), 12, &[]);
    let run_steps = |out: &str, meanwhile: &str| -> Vec<bool> {
        let report = case.json(&format!("rewind {node} --skip 64 --out {out}"));
        assert_eq!(report["exit_code"], 0);
        case.run(0, meanwhile);
        commands(&report).iter().take(1).map(|step| case.attempt(step).status.success()).collect()
    };
    let names = crate::support::names_in(&case.dir.join("wal"));
    assert_eq!(run_steps("stale", "truncate -s +512 wal/*.wal"), [false]);
    assert_eq!(crate::support::names_in(&case.dir.join("wal")), names);
    assert_eq!(run_steps("new", "true"), [true]);
    case.says(&format!("inspect {node} --entries --index 64"), 0, &["noop"]);
}

#[test]
fn recover_neither_removes_members_nor_picks_a_state_in_silence() {
    let case = Case::of("dkron-jobs");
    case.says("recover busy-cluster/n1 --address n1=10.0.0.9:6868", 0, &["MEMBERS ARE REMOVED"]);
    case.says("recover undead-job/n1 undead-job/n2", 12, &["zombie"]);
    let compared = case.json("compare undead-job/n1 undead-job/n2 undead-job/n3");
    let backup = compared["findings"][0]["remedy"]["steps"][0]["command"].as_str().unwrap();
    assert!(backup.starts_with("raftlog backup undead-job/n1 "), "{backup}");
    case.says("compare -v undead-job/n1 undead-job/n2", 1, &["can be leader: undead-job/n2\n"]);
}

#[test]
fn entries_name_their_requests_but_no_secret() {
    let case = Case::of("consul-key-and-snapshot");
    let printed =
        case.says("inspect consul --entries", 0, &["KVS delete app/db/pw", "Session destroy"]);
    assert!(!printed.contains("made-up-word") && !printed.contains("f99f7016"), "{printed}");
    assert!(case.says("verify consul", 0, &[]).lines().count() <= 5);
    case.says("verify consul -v", 0, &["leaf pages", "apply every entry"]);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_search_finds_in_a_fastlog_what_it_finds_in_the_source() {
    let dir = tempfile::tempdir().unwrap();
    let source = crate::support::fixtures().join("dkron/raft.redb");
    let target = crate::support::migrate(&source, dir.path().join("log"), "fastlog", &[]);
    let found = |path: &Path, text: &str| -> Vec<Value> {
        let entries = inspect_entries(path, &["--grep", text], &[0]);
        entries.iter().map(|entry| entry["index"].clone()).collect()
    };
    assert!(!found(&source, "echo").is_empty());
    for text in ["echo", "job-1", "alpha", "no such text"] {
        assert_eq!(found(&target, text), found(&source, text), "{text}");
    }
}
