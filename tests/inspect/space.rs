//! What fills a data directory, the steps that free space, and snapshot folders outside their node.

use std::fs;
use std::os::unix::fs::symlink;
use std::path::Path;
use std::time::{Duration, SystemTime};

use serde_json::{Value, json};

use crate::support::case::Case;
use crate::support::etcd_builder::{WalBuilder, write_snap};
use crate::support::{findings, names_in, pairs, raftlog_commands, run_printed};

fn size_of(path: &Path) -> u64 {
    match path.is_dir() {
        true => names_in(path).iter().map(|name| size_of(&path.join(name))).sum(),
        false => fs::metadata(path).unwrap().len(),
    }
}

/// The bytes of each kind in a list of the directory.
fn by_kind(report: &Value, list: &str) -> Value {
    let all = report["result"]["directory"][list].as_array().unwrap().iter();
    all.map(|it| (it["kind"].as_str().unwrap(), it["bytes"].clone())).collect()
}

const UNFINISHED_BYTES: u64 = 4 * (1_499_136 + 255);

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn unfinished_snapshots_are_counted_and_the_printed_command_removes_them() {
    let scene = Case::of("consul-unfinished-snapshots");
    let report = scene.report(0, "inspect node");
    assert_eq!(report["result"]["directory"]["bytes"], size_of(&scene.dir.join("node")));
    let parts = json!({ "log": 2_465_792, "snapshots": 2_005_101, "unfinished_snapshots": UNFINISHED_BYTES, "other": 2_521 });
    assert_eq!(by_kind(&report, "parts"), parts);
    assert_eq!(by_kind(&scene.report(0, "inspect node --stats"), "parts"), parts);
    assert_eq!(by_kind(&report, "can_free"), json!({ "unfinished_snapshots": UNFINISHED_BYTES }));
    let (out, err) = scene.raftlog(0, "inspect node");
    assert!(out.contains("5.7 MiB  4 unfinished snapshots"), "{out}");
    let command = raftlog_commands(&err).into_iter().find(|it| it.contains("discard")).unwrap();
    assert!(raftlog_commands(&scene.raftlog(0, "verify node").1).contains(&command));

    let snapshots = scene.dir.join("node/raft/snapshots");
    fs::create_dir(snapshots.join("mine.tmp")).unwrap();
    assert_eq!(
        scene.report(0, "discard node --unfinished-snapshots --dry-run")["result"]["bytes"],
        UNFINISHED_BYTES
    );
    scene.raftlog(0, "discard node");
    assert_eq!(names_in(&snapshots).len(), 6);
    assert_eq!(run_printed(&scene.dir, command).0, 0);
    assert_eq!(names_in(&snapshots), ["2-30-1798547718456", "mine.tmp"]);
    assert_eq!(by_kind(&scene.report(0, "inspect node"), "can_free"), json!({}));
    scene.raftlog(0, "verify node");
}

#[test]
fn the_unfinished_snapshots_of_a_damaged_node_are_only_moved() {
    let scene = Case::of("consul-unfinished-snapshots");
    fs::write(scene.dir.join("node/raft/snapshots/2-30-1798547718456/state.bin"), "lost").unwrap();
    let (_, err) = scene.raftlog(12, "discard node --unfinished-snapshots");
    let command = raftlog_commands(&err).into_iter().find(|it| it.contains(" --move-to ")).unwrap();
    assert_eq!(run_printed(&scene.dir, command).0, 0);
    assert_eq!(size_of(&scene.dir.join("old-logs")), UNFINISHED_BYTES);
    assert_eq!(names_in(&scene.dir.join("node/raft/snapshots")).len(), 1);
}

#[test]
fn a_running_server_keeps_the_snapshot_that_it_may_be_writing() {
    let scene = Case::of("consul-unfinished-snapshots");
    let snapshots = scene.dir.join("node/raft/snapshots");
    for (at, name) in names_in(&snapshots).iter().enumerate() {
        let age = Duration::from_secs(if at == 4 { 0 } else { 3_600 });
        for path in ["state.bin", "meta.json", ""].map(|file| snapshots.join(name).join(file)) {
            fs::File::open(path).unwrap().set_modified(SystemTime::now() - age).unwrap();
        }
    }
    let log = fs::File::options().write(true).open(scene.dir.join("node/raft/raft.db")).unwrap();
    log.lock().unwrap();
    let report = scene.report(0, "discard node --unfinished-snapshots");
    assert_eq!(report["result"]["in_use"], json!(["node/raft/snapshots/2-34-1798547718795.tmp"]));
    assert_eq!(names_in(&snapshots), ["2-30-1798547718456", "2-34-1798547718795.tmp"]);
}

#[test]
fn only_the_names_that_etcd_makes_are_discarded_and_each_is_listed() {
    let scene = Case::of("etcd-history");
    let snap = scene.dir.join("member1/member/snap");
    for name in ["db.tmp", "db.tmp.", "db.tmp.1", "db.tmp20261229", "tmp", "tmp2", "tmp2026"] {
        fs::write(snap.join(name), "mine").unwrap();
    }
    let (kept, of_etcd) = (names_in(&snap), ["db.tmp.012345678", "tmp4294967295"]);
    of_etcd.iter().for_each(|name| fs::write(snap.join(name), "half").unwrap());
    for (flag, left) in [(" --dry-run", kept.len() + 2), ("", kept.len())] {
        let (out, _) = scene.raftlog(0, &format!("discard member1 --unfinished-snapshots{flag}"));
        assert!(out.lines().filter_map(|it| Some(it.split_once("snap/")?.1)).eq(of_etcd), "{out}");
        assert_eq!(names_in(&snap).len(), left);
    }
    assert_eq!(names_in(&snap), kept);
}

#[test]
fn linked_snapshots_count_once_and_a_large_stranger_is_named() {
    let scene = Case::of("consul-small");
    let node = scene.dir.join("node");
    let before = size_of(&node);
    fs::rename(node.join("raft/snapshots"), scene.dir.join("elsewhere")).unwrap();
    symlink("../../elsewhere", node.join("raft/snapshots")).unwrap();
    symlink("..", node.join("up")).unwrap();
    fs::write(node.join("core"), vec![1; 100_000]).unwrap();
    fs::hard_link(node.join("core"), node.join("core2")).unwrap();
    let directory = scene.report(0, "inspect node")["result"]["directory"].take();
    assert_eq!(directory["bytes"], before + 100_000);
    assert_eq!(directory["largest_other"], json!({ "name": "core", "bytes": 100_000 }));
}

#[test]
fn the_state_of_vault_is_a_part_of_its_own() {
    let scene = Case::of("vault-mount");
    let parts = by_kind(&scene.report(0, "inspect n1"), "parts");
    assert_eq!(parts, json!({ "log": 16_801_792, "state": 16_801_792 }));
}

#[test]
fn the_history_of_a_full_etcd_can_be_freed() {
    let scene = Case::of("etcd-space-exceeded");
    let report = |flags: &[&str]| {
        let (_, out, _) =
            crate::support::raftlog_in(&scene.dir, &[&["inspect", ".", "--json"], flags].concat());
        serde_json::from_str::<Value>(&out).unwrap()
    };
    let (overview, stats) = (report(&[]), report(&["--stats"]));
    let figure = |name: &str| stats["result"]["store"]["defrag"][name].as_u64().unwrap();
    let history = figure("frees_after_compaction_bytes") - figure("frees_bytes");
    assert_eq!(by_kind(&overview, "can_free")["history"], history);
    assert!(overview["next"].to_string().contains("etcdctl compact"), "{overview:#}");
}

/// Eight segments of 200 entries each, with a snapshot up to this index.
fn etcd_with_segments(snapshot: Option<u64>) -> (Case, Vec<u64>) {
    let (scene, mut log) = (Case::empty(), WalBuilder::new());
    for first in (1..1_600).step_by(200) {
        if first > 1 {
            log.begin_segment(first);
        }
        log.entries(first..=first + 199, 2);
        log.state(2, 0x1111, first + 199);
    }
    fs::create_dir_all(scene.dir.join("member/snap")).unwrap();
    if let Some(index) = snapshot {
        log.marker(index, 2);
        write_snap(&scene.dir, index, 2);
    }
    log.write(&scene.dir);
    (scene, log.segments.iter().map(|(_, bytes)| bytes.len() as u64).collect())
}

fn report_of(scene: &Case) -> Value {
    serde_json::from_str(&crate::support::raftlog_in(&scene.dir, &["inspect", ".", "--json"]).1)
        .unwrap()
}

#[test]
fn the_segments_of_etcd_wait_for_a_snapshot() {
    let (scene, sizes) = etcd_with_segments(None);
    fs::write(scene.dir.join("member/snap/db.tmp.1234567890"), [1; 500]).unwrap();
    let (report, sum) = (report_of(&scene), |count: usize| sizes[..count].iter().sum::<u64>());
    let parts = json!({ "log": sizes[7], "waiting_segments": sum(7), "unfinished_snapshots": 500 });
    assert_eq!(by_kind(&report, "parts"), parts);
    assert_eq!(
        by_kind(&report, "can_free"),
        json!({ "segments": sum(3), "unfinished_snapshots": 500 })
    );
    assert!(report["next"].to_string().contains("--snapshot-count 100:"), "{report:#}");
    let (_, err) = scene.raftlog(15, "compact . --in-place");
    assert!(
        err.contains("until a snapshot covers") && err.contains("--snapshot-count 100:"),
        "{err}"
    );
    assert!(err.find("--snapshot-count") < err.find("etcdctl defrag"), "{err}");

    let (scene, sizes) = etcd_with_segments(Some(1_300));
    let report = report_of(&scene);
    assert_eq!(by_kind(&report, "parts")["waiting_segments"], sizes[6]);
    assert_eq!(by_kind(&report, "can_free")["segments"], sum(3));
}

#[test]
fn a_snapshot_folder_is_verified_against_its_checksum() {
    let scene = Case::of("consul-snapshot-folder");
    let folder = "snapshots/2-103-1798546845836";
    let paths = [folder, "snapshots", &format!("{folder}/"), &format!("{folder}/state.bin")];
    for path in paths {
        let store = scene.report(0, &format!("verify {path}"))["result"]["stores"][0].take();
        assert_eq!(
            [&store["format"], &store["checked_bytes"]],
            [&json!("snapshot"), &json!(13_895)]
        );
    }
    let state = scene.dir.join(folder).join("state.bin");
    let mut bytes = fs::read(&state).unwrap();
    crate::support::copy_tree(&scene.dir.join(folder), &scene.dir.join("copy"));
    assert_eq!(findings(&scene.report(0, "verify copy")), pairs(&[("R117", "info")]));
    bytes[7_000] ^= 1;
    for damaged in [&bytes[..], &bytes[..100]] {
        fs::write(&state, damaged).unwrap();
        for path in paths {
            assert_eq!(
                findings(&scene.report(1, &format!("verify {path}"))),
                pairs(&[("R109", "error")])
            );
        }
    }
    fs::remove_file(&state).unwrap();
    scene.raftlog(1, &format!("verify {folder}"));
    fs::write(scene.dir.join("copy/meta.json"), "{").unwrap();
    scene.raftlog(1, "verify copy");
}

#[test]
fn an_unfinished_snapshot_folder_is_not_sound() {
    let scene = Case::of("consul-unfinished-snapshots");
    scene.raftlog(3, "verify node/raft/snapshots/2-31-1798547718632.tmp");
    scene.raftlog(0, "verify node/raft/snapshots");
}
