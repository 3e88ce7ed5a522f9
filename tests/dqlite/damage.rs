//! Damage to an only node with the entries 101 to 248. What the server does in each case was seen
//! with dqlite 1.11.1 and 1.18.6.

use std::fs::{self, OpenOptions};
use std::ops::Range;
use std::os::unix::fs::{FileExt, MetadataExt, PermissionsExt, chown};
use std::path::{Path, PathBuf};

use serde_json::{Value, json};

use super::{dump, dumped_entries, entries, single};
use crate::support::dumps::unpacked;
use crate::support::{names_in, raftlog_in, run_json, seeded_sample, text};

/// The size of a batch with one row.
const BATCH: u64 = 8_280;
const SNAPSHOT: &str = "snapshot-1-200-947054";
const META: &str = "snapshot-1-200-947054.meta";

fn closed(node: &Path, first: u64, last: u64) -> PathBuf {
    node.join(format!("{first:016}-{last:016}"))
}

fn opened(file: &Path) -> fs::File {
    OpenOptions::new().read(true).write(true).open(file).expect("opened")
}

pub fn zero(file: &Path, bytes: Range<u64>) {
    opened(file)
        .write_all_at(&vec![0; (bytes.end - bytes.start) as usize], bytes.start)
        .expect("written");
}

pub fn flip(file: &Path, at: u64) {
    let mut byte = [0];
    opened(file).read_exact_at(&mut byte, at).expect("read");
    opened(file).write_all_at(&[byte[0] ^ 4], at).expect("written");
}

fn cut(file: &Path, len: u64) {
    opened(file).set_len(len).expect("cut");
}

fn remove(node: &Path, prefixes: &[&str]) {
    for name in names_in(node).iter().filter(|name| prefixes.iter().any(|it| name.starts_with(it)))
    {
        fs::remove_file(node.join(name)).expect("removed");
    }
}

/// Moves the last three of the ten batches in `open-1` to `open-2`.
fn spread_over_two(node: &Path) {
    let (from, to) = (8 + 7 * BATCH, 8 + 10 * BATCH);
    let bytes = fs::read(node.join("open-1")).expect("read");
    let moved = [&bytes[..8], &bytes[from as usize..to as usize]].concat();
    opened(&node.join("open-2")).write_all_at(&moved, 0).expect("written");
    zero(&node.join("open-1"), from..to);
}

pub fn carry_out(remedy: &Value, dir: &Path) {
    for command in
        remedy["steps"].as_array().expect("steps").iter().filter_map(|it| it["command"].as_str())
    {
        // A repair that writes a new log is tested on its own.
        if command.contains(" --remedy ") || !command.starts_with("raftlog ") {
            let done = crate::support::paste(dir, command);
            assert!(matches!(done.status.code(), Some(0 | 3)), "{command}: {done:?}");
        }
    }
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum Server {
    Refuses,
    /// It starts without a message, and has nothing from this index on.
    Drops(u64),
    /// It starts, and gives entries wrong indexes from this one on.
    Shifts(u64),
    /// It starts, and the files show no loss.
    Starts,
}
use Server::{Drops, Refuses, Shifts, Starts};

/// The damage, what the server does, the remedy, and the last entry after `repair`.
type Row = (&'static str, fn(&Path), Server, Option<&'static str>, Option<u64>);

#[rustfmt::skip]
const TABLE: [Row; 33] = [
    ("torn end", |n| zero(&n.join("open-1"), 9 * BATCH + 200..10 * BATCH + 8), Starts, Some("start"), Some(247)),
    ("bit in open-1", |n| flip(&n.join("open-1"), 5 * BATCH + 500), Drops(244), Some("repair"), Some(248)),
    ("bytes in open-1", |n| zero(&n.join("open-1"), 5 * BATCH + 60..5 * BATCH + 500), Drops(244), Some("repair"), Some(243)),
    ("bit before open-2", |n| { spread_over_two(n); flip(&n.join("open-1"), 5 * BATCH + 500) }, Shifts(244), Some("repair"), Some(248)),
    ("open-1 cut", |n| cut(&n.join("open-1"), 9 * BATCH + 1000), Refuses, Some("repair"), Some(247)),
    ("first block of open-1", |n| zero(&n.join("open-1"), 0..4096), Drops(239), Some("repair"), Some(238)),
    ("bit in the last closed", |n| flip(&closed(n, 227, 238), 6 * BATCH + 500), Drops(227), Some("repair"), Some(248)),
    ("zeros in the last closed", |n| zero(&closed(n, 227, 238), 11 * BATCH + 8..12 * BATCH + 8), Drops(227), Some("repair"), Some(237)),
    ("last closed empty", |n| cut(&closed(n, 227, 238), 0), Drops(227), Some("repair"), Some(226)),
    ("last closed a batch short", |n| cut(&closed(n, 227, 238), 11 * BATCH + 8), Drops(227), Some("repair"), Some(237)),
    ("last closed cut", |n| cut(&closed(n, 227, 238), 12 * BATCH - 992), Refuses, Some("repair"), Some(237)),
    ("all closed missing", |n| remove(n, &["0"]), Shifts(201), Some("repair"), Some(200)),
    ("bit below the snapshot", |n| flip(&closed(n, 123, 150), 14 * BATCH + 500), Refuses, Some("move-away"), Some(248)),
    ("hole below the snapshot", |n| remove(n, &["0000000000000123"]), Starts, None, None),
    ("bit behind the snapshot", |n| flip(&closed(n, 213, 226), 500), Refuses, Some("repair"), Some(248)),
    ("bytes behind the snapshot", |n| zero(&closed(n, 213, 226), 60..500), Refuses, Some("repair"), Some(212)),
    ("hole behind the snapshot", |n| remove(n, &["0000000000000213"]), Refuses, Some("repair"), Some(212)),
    ("overlap", |n| { fs::copy(closed(n, 227, 238), closed(n, 227, 232)).expect("copied"); cut(&closed(n, 227, 232), 6 * BATCH + 8) }, Refuses, Some("move-away"), Some(248)),
    ("all segments missing", |n| remove(n, &["0", "open-"]), Drops(201), Some("restore-or-continue"), None),
    ("bit in the snapshot", |n| flip(&n.join(SNAPSHOT), 2500), Refuses, Some("move-away"), Some(248)),
    ("snapshot cut", |n| cut(&n.join(SNAPSHOT), 2555), Refuses, Some("move-away"), Some(248)),
    ("bit in its meta", |n| flip(&n.join(META), 45), Refuses, Some("move-away"), Some(248)),
    ("snapshot empty", |n| cut(&n.join(SNAPSHOT), 0), Starts, None, Some(248)),
    ("its meta missing", |n| remove(n, &[META]), Starts, None, Some(248)),
    ("all snapshots missing", |n| remove(n, &["snapshot-"]), Refuses, Some("rejoin"), None),
    ("metadata zeroed", |n| zero(&n.join("metadata1"), 0..32), Refuses, Some("repair"), Some(248)),
    ("metadata missing", |n| remove(n, &["metadata"]), Starts, Some("repair"), Some(248)),
    ("metadata empty", |n| cut(&n.join("metadata1"), 0), Starts, Some("repair"), Some(248)),
    ("bit in a header", |n| flip(&n.join("open-1"), 5 * BATCH + 25), Drops(244), Some("repair"), Some(248)),
    ("entries in open-2", spread_over_two, Starts, None, None),
    ("the snapshot's segments missing", |n| remove(n, &["0000000000000183", "00000000000002"]), Refuses, Some("repair"), Some(200)),
    ("last closed cut, below the snapshot", |n| { fs::rename(closed(n, 201, 212), n.join("open-1")).expect("moved"); remove(n, &["00000000000002"]); cut(&closed(n, 183, 200), 9000) }, Refuses, Some("repair"), Some(212)),
    // Small rows leave no trace of the gap, so the answer is unknown.
    ("last closed missing", |n| remove(n, &["0000000000000227"]), Starts, None, None),
];

fn predicted(report: &Value) -> Server {
    let findings = report["findings"].as_array().expect("findings");
    let loss = findings.iter().find(|it| it["code"] == "R130");
    match (&report["result"]["stores"][0]["start"]["starts"], loss) {
        (starts, _) if starts == "no" => Refuses,
        (_, None) => Starts,
        (_, Some(loss)) => {
            let is_shifted =
                loss["message"].as_str().is_some_and(|it| it.contains("wrong indexes"));
            (if is_shifted { Shifts } else { Drops })(loss["index"].as_u64().expect("an index"))
        }
    }
}

/// The last entry of a node on which the server starts. Every entry must be one that was written.
fn last_of_sound(node: &Path, written: &[Value]) -> u64 {
    let (code, report) = run_json(&["verify", text(node)]);
    let found = entries(node);
    // A snapshot without any segment always shows that entries are gone.
    assert!(found.is_empty() || code != 1 && predicted(&report) == Starts, "{report}");
    assert!(found.iter().all(|entry| written.contains(entry)), "{node:?}");
    found.last().map_or(200, |entry| entry[0].as_u64().expect("an index"))
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn verify_predicts_the_start_and_the_remedy_loses_least() {
    let written = dumped_entries(&dump("single"), &json!("n1"));
    let mut wrong = Vec::new();
    for (name, damage, server, remedy_name, last) in seeded_sample(16, TABLE) {
        let dir = tempfile::tempdir().expect("directory");
        let node = single(dir.path());
        damage(&node);
        let (_, report) = run_json(&["verify", text(&node)]);
        let start = &report["result"]["stores"][0]["start"];
        let remedy = &start["remedy"];
        let answer = if server == Starts { "unknown" } else { "no" };
        assert_eq!(start["answer"], answer, "{name}");
        let (code, out, err) =
            raftlog_in(dir.path(), &["repair", text(&node), "--out", "repaired"]);
        let repaired = Some(dir.path().join("repaired")).filter(|it| it.exists() && last.is_some());
        let reached = repaired.map(|repaired| last_of_sound(&repaired, &written));
        if (predicted(&report), remedy["name"].as_str(), reached) != (server, remedy_name, last) {
            wrong.push(format!(
                "{name}: {:?} {start} {reached:?} {code}\n{out}{err}",
                predicted(&report)
            ));
        } else if remedy_name == Some("move-away") {
            carry_out(remedy, dir.path());
            assert_eq!(last_of_sound(&node, &written), 248, "{name}");
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
}

#[test]
fn a_missing_segment_that_breaks_the_database_is_noticed() {
    let dir = tempfile::tempdir().expect("directory");
    let node = unpacked("dqlite", "single-wide", dir.path()).join("n1");
    remove(&node, &["0000000000000023"]);
    assert_eq!(predicted(&run_json(&["verify", text(&node)]).1), Shifts(23));
    remove(&node, &["0"]);
    assert_eq!(predicted(&run_json(&["verify", text(&node)]).1), Shifts(1));
}

#[test]
fn repair_brings_back_what_the_server_has_put_aside() {
    let dir = tempfile::tempdir().expect("directory");
    let cluster = unpacked("dqlite", "auto-recovered", dir.path());
    let (code, out, err) = raftlog_in(&cluster, &["repair", "n1", "--out", "repaired"]);
    assert_eq!(code, 3, "{out}{err}");
    let written = dumped_entries(&dump("single"), &json!("n1"));
    assert!(entries(&cluster.join("repaired")) == written);
}

#[test]
fn repair_does_not_give_unproven_indexes_a_name() {
    let dir = tempfile::tempdir().expect("directory");
    let node = single(dir.path());
    remove(&node, &["0000000000000227"]);
    raftlog_in(dir.path(), &["repair", text(&node), "--out", "repaired"]);
    let (_, report) = run_json(&["verify", text(&dir.path().join("repaired"))]);
    assert_eq!(report["result"]["stores"][0]["start"]["answer"], "unknown", "{report}");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn an_open_segment_that_was_put_aside_is_used_only_if_nothing_was_written_since() {
    for (seconds, last) in [(1_700_000_000, 248), (1_900_000_000, 238)] {
        let dir = tempfile::tempdir().expect("directory");
        let node = single(dir.path());
        flip(&node.join("open-1"), 0);
        fs::rename(node.join("open-1"), node.join("corrupt-1800000000000000000-open-1"))
            .expect("moved");
        remove(&node, &["open-"]);
        let written = std::time::UNIX_EPOCH + std::time::Duration::from_secs(seconds);
        opened(&closed(&node, 227, 238)).set_modified(written).expect("set");
        raftlog_in(dir.path(), &["repair", text(&node), "--out", "repaired"]);
        assert_eq!(entries(&dir.path().join("repaired")).last().expect("an entry")[0], last);
    }
}

#[test]
fn a_list_of_members_that_the_server_cannot_read_gets_a_chown() {
    let dir = tempfile::tempdir().expect("directory");
    let node = single(dir.path());
    if fs::metadata(dir.path()).expect("directory").uid() != 0 {
        return skipped_tests::skip("only root can change the owner of a file");
    }
    for name in names_in(&node).iter().map(String::as_str).chain(["."]) {
        let owner = if name == "cluster.yaml" { 0 } else { 4711 };
        chown(node.join(name), Some(owner), Some(owner)).expect("chown");
    }
    fs::set_permissions(node.join("cluster.yaml"), fs::Permissions::from_mode(0o600))
        .expect("mode");
    let (code, report) = run_json(&["verify", text(&node)]);
    let findings = report["findings"].as_array().expect("findings");
    let closed = findings.iter().find(|it| it["code"] == "R132").expect("R132");
    assert_eq!((code, &closed["place"]["file"]), (3, &json!(node.join("cluster.yaml"))));
}

#[test]
fn no_start_is_promised_beside_a_file_that_dqlite_takes_for_a_segment() {
    let dir = tempfile::tempdir().expect("directory");
    let node = unpacked("dqlite", "single", dir.path()).join("n1");
    let verify = || raftlog_in(&node, &["verify", ".", "--json"]);
    let answer = |out: &str| {
        let report: Value = serde_json::from_str(out).expect("JSON");
        report["result"]["stores"][0]["start"]["starts"].clone()
    };
    let (code, before, _) = verify();
    fs::create_dir(node.join("2026-12-31")).expect("created");
    let (same_code, out, _) = verify();
    assert_eq!((same_code, answer(&out)), (code, answer(&before)));
    fs::create_dir(node.join("2026-12")).expect("created");
    let (code, out, _) = verify();
    assert_eq!((code, answer(&out)), (3, json!("unknown")), "{out}");
}
