//! Selections and statistics cover all that a data directory holds.

use std::fs;

use serde_json::Value;

use crate::support::case::Case;
use crate::support::etcd_builder::{WalBuilder, bytes};
use crate::support::{self, raftlog_in, schema::assert_fits};

const HOT: &str = "/registry/configmaps/ops/hot";

fn indexes(case: &Case, command: &str) -> Vec<u64> {
    let arguments: Vec<&str> = command.split(' ').chain(["--json"]).collect();
    let (code, out, err) = raftlog_in(&case.dir, &arguments);
    assert_eq!(code, 0, "{command}: {err}");
    let lines = out.lines().map(|line| serde_json::from_str::<Value>(line).unwrap());
    lines.filter(|it| it["type"] == "entry").map(|it| number(&it["index"])).collect()
}

#[track_caller]
fn number(value: &Value) -> u64 {
    value.as_u64().unwrap()
}

#[track_caller]
fn row<'r>(rows: &'r Value, name: &str) -> &'r Value {
    let found = rows.as_array().unwrap().iter().find(|row| row["name"] == name);
    found.unwrap_or_else(|| panic!("{name} in {rows}"))
}

#[test]
fn every_selection_reaches_behind_the_snapshot() {
    let case = Case::of("kubernetes-namespace");
    for (flags, first) in [
        ("--index 114", 114),
        ("--last 144", 114),
        ("--term 1", 1),
        ("--key /registry/namespaces/shop --last 2", 156),
        ("--follow --index 114.. --limit 1", 114),
        ("--entries", 202),
    ] {
        assert_eq!(indexes(&case, &format!("inspect member1 {flags}"))[0], first, "{flags}");
    }
    case.says("inspect member1 --entries", 0, &["--index 1.."]);
    let diff = case.json("diff member1 member1 --index 110-119")["result"].take();
    assert_eq!((number(&diff["groups"][0]["common"]), &diff["identical"]), (10, &true.into()));
}

#[test]
fn the_list_that_rewind_advises_begins_at_the_cut() {
    let case = Case::of("kubernetes-namespace");
    for live in ["", " --live"] {
        let plan = case.json(&format!("rewind member1 --before 114 --dry-run{live}"));
        let command = plan["next"][0]["command"].as_str().unwrap();
        assert_eq!(indexes(&case, command.strip_prefix("raftlog ").unwrap())[0], 114);
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn statistics_name_the_key_that_has_filled_the_store() {
    let case = Case::of("etcd-space-exceeded");
    let printed = case.json("inspect member1 --stats");
    assert_fits(
        &serde_json::from_str(&support::succeed(&["schema", "inspect"])).unwrap(),
        &printed,
    );
    let (result, store) = (&printed["result"], &printed["result"]["store"]);
    for list in ["by_request", "by_term"] {
        let rows = result["stats"][list].as_array().unwrap();
        assert_eq!(rows.iter().map(|row| number(&row["entries"])).sum::<u64>(), 778);
    }
    let written = &result["keys"]["by_key"][0];
    assert_eq!((written["name"].as_str(), number(&written["writes"])), (Some(HOT), 296));
    assert!(
        number(&row(&result["keys"]["by_prefix"], "/registry/configmaps/")["bytes"]) > 5_900_000
    );
    let stored = row(&store["by_key"], HOT);
    assert_eq!((number(&stored["live_keys"]), number(&stored["old_revisions"])), (1, 295));
    // What `etcdutl defrag` 3.6.17 reports for this store, and the file that it leaves.
    assert_eq!(store["size_bytes"], 6_160_384);
    assert!(number(&store["defrag"]["size_bytes"]).abs_diff(6_107_136) <= 8_192, "{store}");
    assert_eq!(store["defrag"]["file_bytes"], 8_388_608);
    assert!(number(&store["defrag"]["frees_after_compaction_bytes"]) > 5_900_000);
    case.says("inspect member1 --stats --live", 3, &[HOT, "would free about"]);
}

#[test]
fn a_snapshot_has_statistics_and_a_damaged_store_has_no_forecast() {
    let case = Case::of("etcd-store-damaged");
    case.says("inspect night.db --stats", 0, &["450 keys"]);
    case.run(0, "gzip -1k night.db && tar cf night.tar night.db.gz");
    let usage = |name| case.json(&format!("inspect {name} --stats"))["result"]["store"].take();
    assert_eq!(usage("night.db.gz"), usage("night.db"));
    assert_eq!(usage("night.tar"), usage("night.db"));
    let damaged = case.json("inspect member1 --stats")["result"]["store"].take();
    assert_eq!((number(&damaged["live_keys"]), &damaged["defrag"]), (687, &Value::Null));
    let saved = fs::read(case.dir.join("night.db")).unwrap();
    fs::write(case.dir.join("cut.db"), &saved[..saved.len() / 2]).unwrap();
    assert_ne!(raftlog_in(&case.dir, &["inspect", "cut.db", "--stats"]).0, 0);
    let in_use = fs::File::open(case.dir.join("night.db")).unwrap();
    in_use.lock().unwrap();
    case.says("inspect night.db --stats", 11, &["--live"]);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_requests_of_every_server_are_summed_by_key() {
    for name in
        ["dkron-single", "nomad-bolt", "openbao-raft", "consul-key-and-snapshot", "node-file"]
    {
        let case = Case::of(name);
        let node = if name.starts_with("consul") { "consul" } else { "." };
        let keys = case.json(&format!("inspect {node} --stats"))["result"]["keys"].take();
        assert!(number(&keys["by_prefix"][0]["bytes"]) <= number(&keys["bytes"]), "{name}");
        let (key, writes) = (&keys["by_key"][0]["name"], &keys["by_key"][0]["writes"]);
        let found = indexes(&case, &format!("inspect {node} --key {}", key.as_str().unwrap()));
        assert!((1..=found.len() as u64).contains(&number(writes)), "{name}: {key}");
    }
}

fn put(key: &[u8], value_bytes: usize) -> Vec<u8> {
    [bytes(1, key), bytes(2, &vec![b'v'; value_bytes])].concat()
}

fn keys_of(requests: &[Vec<u8>]) -> Value {
    let (temp, mut log) = (tempfile::tempdir().unwrap(), WalBuilder::new());
    (1..).zip(requests).for_each(|(index, request)| log.entry(index, 1, request));
    log.state(1, 0, requests.len() as u64);
    let wal = log.write(temp.path());
    support::run_json(&["inspect", support::text(&wal), "--stats"]).1["result"]["keys"].take()
}

#[test]
fn each_key_of_a_transaction_counts_with_its_own_value() {
    let puts = [put(b"/large/\xff", 5_000), put(b"/small/a", 1)];
    let transaction = bytes(6, &puts.map(|put| bytes(2, &bytes(2, &put))).concat());
    let keys = keys_of(std::slice::from_ref(&transaction));
    assert_eq!(keys["bytes"], transaction.len());
    assert!(number(&row(&keys["by_key"], "/large/\\xff")["bytes"]) > 5_000);
    assert!(number(&row(&keys["by_prefix"], "/small/")["bytes"]) < 50);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_key_that_gets_hot_late_is_found_among_more_keys_than_are_followed() {
    let request = |at: u32| match at >= 40_000 && at.is_multiple_of(100) {
        true => bytes(4, &put(b"/hot/key", 1)),
        false => bytes(4, &put(format!("/cold/{at}/key").as_bytes(), 20)),
    };
    let keys = keys_of(&(0..80_000).map(request).collect::<Vec<_>>());
    let (hot, cold) = (row(&keys["by_key"], "/hot/key"), row(&keys["by_prefix"], "/cold/"));
    assert_eq!((number(&hot["writes"]), &hot["exact"]), (400, &false.into()));
    assert_eq!((number(&cold["writes"]), &cold["exact"]), (79_600, &true.into()));
}
