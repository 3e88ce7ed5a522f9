//! `repair` says what a zeroed sector may have cost, also where no checksum proves the damage.

use serde_json::{Value, json};

use crate::rewind::undecodable_entries::Node;
use crate::support::case::Case;
use crate::support::etcd::frames;

const SEGMENT: &str = "data/member/wal/0000000000000000-0000000000000000.wal";

/// The result of a repair, and whether its verdict is that the log is whole.
#[track_caller]
fn repair(case: &Case, source: &str, code: i32) -> (Value, bool) {
    let command = format!("repair {source} --out repaired --dry-run");
    let printed = case.says(&command, code, &[]);
    let verdict = printed.lines().next().unwrap();
    let is_whole = ["the log is complete", "did not affect the log", "complete, as far as"]
        .iter()
        .any(|words| verdict.contains(words));
    (case.json(&command)["result"].take(), is_whole)
}

/// Zeroes a sector inside the large value, and `before` more bytes. Returns the index of its entry.
fn zero_value(node: &Node, before: usize) -> u64 {
    let (index, at) = node.find(b"big000.big000.");
    node.case.zero(node.log, (at + 16).next_multiple_of(512) - before, 512 + before);
    index
}

#[test]
fn an_entry_with_a_zeroed_sector_is_named_and_can_be_taken_from_a_base() {
    for own_zeros in [0, 2] {
        let node = Node::of("consul");
        let index = zero_value(&node, own_zeros);
        let (result, is_whole) = repair(&node.case, "data", 4);
        assert_eq!(
            json!([result["zeroed_entries"], result["unchecked"], is_whole]),
            json!([[index], 1, false])
        );
        node.assert_rebuilt("old.tar.zst");
    }
}

#[test]
fn a_rewind_warns_of_a_zeroed_sector_that_it_copies() {
    let node = Node::of("consul");
    zero_value(&node, 0);
    node.case.says(&node.rewind("--out copy"), 3, &["R119"]);
    node.assert_rebuilt("old.snap");
}

#[test]
fn zeros_that_an_application_has_stored_are_no_damage() {
    let node = Node::of("consul");
    let (_, at) = node.find(b"big000.big000.");
    node.case.zero(node.log, at.next_multiple_of(512) + 100, 1_500);
    assert!(repair(&node.case, "data", 0).1);
}

#[test]
fn a_zeroed_sector_in_a_raft_fastlog_is_found() {
    let node = Node::of("consul");
    node.case.says("migrate intact/raft/raft.db fast.db --to raft-fastlog", 0, &[]);
    node.case.edit("fast.db", |bytes| {
        let at = bytes.windows(14).position(|it| it == b"big000.big000.").unwrap();
        bytes[at.next_multiple_of(512)..][..512].fill(0);
    });
    let (result, is_whole) = repair(&node.case, "fast.db", 4);
    assert_eq!(
        json!([result["zeroed_entries"], is_whole]),
        json!([[node.find(b"big000.").0], false])
    );
}

#[test]
fn zeros_from_a_sector_boundary_to_the_end_of_a_raft_fastlog_are_found() {
    let repair_with = |zeros_from: usize, zeros: usize, code: i32| {
        let shell = Case::with_two_servers();
        shell.write_log(&[b"first", b""]);
        let head_bytes = std::fs::read(shell.path("f.db")).unwrap().len();
        shell.write_log(&[b"first", &[vec![7; zeros_from - head_bytes], vec![0; zeros]].concat()]);
        let report = shell.run(code, "raftlog repair f.db --out new --dry-run --json 2>/dev/null");
        report.parse::<Value>().unwrap()["result"]["zeroed_entries"].take()
    };
    for zeros in [30, 400, 700] {
        assert_eq!(repair_with(1_024, zeros, 4), json!([2]));
        repair_with(1_100, zeros, 0);
    }
    repair_with(1_024, 8, 0);
}

/// A member whose store has not yet got its last writes, as after a kill.
fn etcd() -> Case {
    Case::of("one-entry").below("etcd")
}

#[test]
fn a_zeroed_last_sector_of_etcd_may_have_held_acknowledged_writes() {
    let case = etcd();
    let (intact, is_whole) = repair(&case, "data", 0);
    assert!(is_whole);
    case.edit(SEGMENT, |bytes| {
        let last = bytes.iter().rposition(|byte| *byte != 0).unwrap();
        bytes[last / 512 * 512..][..512].fill(0);
    });
    let (result, is_whole) = repair(&case, "data", 3);
    assert_eq!(
        json!([result["torn_end"], result["open_end"], is_whole]),
        json!([true, true, false])
    );
    assert!(result["last_index"].as_u64() < intact["last_index"].as_u64());
    let next = case.json("repair data --out repaired")["next"].to_string();
    assert!(next.contains("--allow-loss entries,vote"), "{next}");
}

#[test]
fn a_log_of_etcd_that_ends_on_a_sector_boundary_is_not_called_whole() {
    let case = etcd();
    case.remove("data/member/snap");
    case.edit(SEGMENT, |bytes| {
        let starts = frames(bytes).into_iter().map(|frame| frame.at);
        let at = starts.filter(|at| *at > 0).find(|at| at % 512 == 0).unwrap();
        bytes[at..].fill(0);
    });
    case.run(0, "cp -R data/member/wal alone");
    let (result, is_whole) = repair(&case, "alone", 0);
    assert_eq!(json!([result["ends_on_sector_boundary"], is_whole]), json!([true, false]));
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_log_that_a_zeroed_sector_may_have_changed_is_installed_only_with_consent() {
    let node = Node::of("consul");
    let change_newest_meta_page = || {
        node.case.edit(node.log, |bytes| {
            let transaction =
                |page: usize| u64::from_le_bytes(bytes[page + 64..][..8].try_into().unwrap());
            let newest = if transaction(0) > transaction(4_096) { 0 } else { 4_096 };
            bytes[newest + 41] ^= 4;
        });
    };
    change_newest_meta_page();
    assert!(repair(&node.case, "data", 3).1);
    node.case.says("repair data --in-place --dry-run", 0, &[]);
    zero_value(&node, 0);
    node.case.says("repair data --in-place", 12, &["--allow-loss entries"]);
    let report = node.case.json("repair data --in-place --allow-loss entries");
    assert_eq!(report["change"]["loses"], json!(["entries"]), "{report}");
}
