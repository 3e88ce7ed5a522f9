//! One history for each rule by which an entry is taken from a base, or is not.

use std::path::PathBuf;

use raftlog::model::GroupId;
use raftlog::store::Format;
use serde_json::{Value, json};

use super::history::{Member, payload};
use super::{Entries, read, read_groups, repair, writers, zero_block_of};
use crate::support::{copy_tree, migrate, run_json, text};

fn member(id: u64) -> Member {
    Member::new(id, 1)
}

/// Destroys the block with the entry `lost` of `node`, and repairs it from the `bases`.
fn repaired(format: Format, node: &Member, lost: u64, bases: &[&Member]) -> (Entries, Value) {
    let dir = tempfile::tempdir().unwrap();
    let written = |(number, member): (usize, &&Member)| {
        let path = dir.path().join(number.to_string());
        writers::write(format, member, &path);
        path
    };
    let paths = Vec::from_iter([&node].into_iter().chain(bases).enumerate().map(written));
    zero_block_of(&paths[0], &node.log[&lost].1, 4096);
    let (bases, out) =
        (Vec::from_iter(paths[1..].iter().map(PathBuf::as_path)), dir.path().join("out"));
    let (_, result) = repair(&paths[0], &out, &bases);
    (read(&out).0, result)
}

fn kinds(result: &Value) -> Vec<&str> {
    let bases = result["bases"].as_array().unwrap().iter();
    bases.map(|it| it["unused"]["kind"].as_str().unwrap_or("used")).collect()
}

/// The first and the last entry in the page of BoltDB that has the entry `lost`.
fn hole_around(node: &Member, lost: u64) -> (u64, u64) {
    let hole = repaired(Format::BoltDb, node, lost, &[]).1["holes"][0].take();
    (hole["first"].as_u64().unwrap(), hole["last"].as_u64().unwrap())
}

#[test]
fn two_bases_fill_one_hole_within_a_term() {
    let node = member(1).commits(1, 1..=90);
    let (first, last) = hole_around(&node, 45);
    let (early, late) = (member(2).commits(1, 1..=first + 2), member(3).commits(1, first + 3..=90));
    let (log, result) = repaired(Format::BoltDb, &node, 45, &[&early, &late, &node]);
    assert_eq!((log, kinds(&result)), (node.log, vec!["used", "used", "not-needed"]));
    assert_eq!(
        result["bases"][0]["taken"],
        json!([{"group": null, "first": first, "last": first + 2}])
    );
    assert_eq!(
        result["bases"][1]["taken"],
        json!([{"group": null, "first": first + 3, "last": last}])
    );
}

#[test]
fn a_base_that_diverges_inside_the_hole_proves_nothing() {
    let node = member(1).commits(1, 1..=44).commits(2, 45..=90);
    for end in [hole_around(&node, 45).1, 90] {
        let former_leader = member(2).commits(1, 1..=44).receives(1, 45..=end);
        let (log, result) = repaired(Format::BoltDb, &node, 45, &[&former_leader]);
        assert_eq!((log.get(&45), kinds(&result)), (None, vec!["unproven"]));
    }
}

#[test]
fn the_other_side_of_a_restore_is_rejected_by_the_node_or_by_another_base() {
    let node = member(1).commits(1, 1..=90);
    let (first, last) = hole_around(&node, 45);
    for end in [last, 90] {
        let forked =
            Member { cluster: 2, ..member(1).commits(1, 1..=first) }.commits(1, first + 1..=end);
        let (log, result) = repaired(Format::BoltDb, &node, 45, &[&forked, &node]);
        assert_eq!((&log, kinds(&result)), (&node.log, vec!["other-history", "used"]));
    }
    let only_the_hole = Member::new(2, 2).commits(1, first..=last);
    assert_eq!(kinds(&repaired(Format::BoltDb, &node, 45, &[&only_the_hole]).1), ["unproven"]);
}

#[test]
fn a_lost_tail_stays_open_and_never_comes_from_a_former_leader() {
    let node = member(1).commits(1, 1..=88).commits(2, 89..=89);
    let former_leader = member(2).commits(1, 1..=88).receives(1, 89..=120);
    let (log, result) = repaired(Format::BoltDb, &node, 89, &[&former_leader]);
    assert_eq!((log.get(&89), kinds(&result)), (None, vec!["unproven"]));
    // The node has never heard of term 3.
    let ahead = Member { id: 3, ..node.clone() }.commits(3, 90..=95);
    let (log, result) = repaired(Format::BoltDb, &node, 89, &[&former_leader, &ahead]);
    assert_eq!((log, &result["open_end"]), (node.log, &json!(true)));
}

#[test]
fn entries_that_a_lost_record_had_replaced_give_way() {
    let node = member(1).commits(1, 1..=30).receives(1, 31..=70).commits(2, 31..=120);
    let peer = member(2).commits(1, 1..=30).commits(2, 31..=120);
    for format in [Format::FastLog, Format::EtcdWal, Format::RaftEngine, Format::RaftFastlog] {
        let (log, result) = repaired(format, &node, 31, &[&peer]);
        assert!(log == node.log && result["unchecked"] == 0, "{format}: {result}");
    }
    let (log, alone) = repaired(Format::FastLog, &node, 31, &[]);
    assert!(log[&31].0 == 1 && alone["unchecked"] != 0, "{alone}");
}

#[test]
fn a_base_confirms_the_entries_before_damaged_garbage() {
    let dir = tempfile::tempdir().unwrap();
    let [node, peer] = ["node", "peer"].map(|it| dir.path().join(it));
    let history = member(1).commits(1, 1..=30).receives(1, 31..=70).commits(2, 31..=60);
    writers::write(Format::FastLog, &history, &node);
    writers::write(Format::BoltDb, &member(2).commits(1, 1..=30).commits(2, 31..=60), &peer);
    zero_block_of(&node, &payload(1, 50, 1), 512);
    let in_place =
        |more: &[&str]| run_json(&[&["repair", text(&node), "--in-place"], more].concat());
    let (code, alone) = in_place(&["--allow-loss", "--dry-run"]);
    assert_eq!((code, &alone["result"]["unchecked"]), (0, &json!(30)), "{alone}");
    let (code, report) = in_place(&["--base", text(&peer), "--allow-loss", "vote"]);
    assert_eq!((code, &report["result"]["bases"][0]["confirmed"]), (0, &json!(30)), "{report}");
    assert_eq!(read(&node).0, history.log);
}

#[test]
fn a_copy_of_the_same_files_is_used_only_if_the_next_checksum_agrees() {
    let common = member(1).commits(1, 1..=45);
    let node = common.clone().commits(1, 46..=90);
    let (log, result) = repaired(Format::EtcdWal, &node, 46, &[&node]);
    assert!(log == node.log && result["bases"][0]["restored_bytes"] != 0, "{result}");
    // Its records have the same lengths, but another vote.
    let other_vote = Member { id: 2, ..common }.commits(1, 46..=90);
    let (log, result) = repaired(Format::EtcdWal, &node, 48, &[&other_vote]);
    assert!(log == node.log && result["bases"][0]["restored_bytes"] == 0, "{result}");
}

#[test]
fn each_group_takes_its_own_entries_from_a_peer_in_another_format() {
    // The third group is idle from before the damage on.
    let members = [(1, 40), (2, 40), (3, 5)]
        .map(|(cluster, last)| Member::new(1, cluster).commits(1, 1..=last));
    for (damaged, count) in [(0, 3), (0, 1), (1, 3)] {
        let groups = Vec::from_iter(
            ["a", "b", "c"].map(GroupId::named).into_iter().zip(&members).take(count),
        );
        let dir = tempfile::tempdir().unwrap();
        let paths = ["fastlog", "redb"].map(|it| dir.path().join(it));
        writers::fastlog(&groups, &paths[0]);
        writers::by_sink(Format::Redb, &groups, &paths[1]);
        let (node, base) = (&paths[damaged], text(&paths[1 - damaged]));
        let whole = read_groups(node);
        zero_block_of(node, &payload(1, 20, 1), 4096);
        let (code, report) =
            run_json(&["repair", text(node), "--in-place", "--base", base, "--allow-loss"]);
        assert_eq!(code, 0, "{report}");
        assert_eq!(read_groups(node), whole);
    }
}

#[test]
fn a_group_that_has_lost_all_its_entries_relies_on_the_other_groups() {
    let members = [(1, 40), (2, 2), (3, 40)]
        .map(|(cluster, last)| Member::new(1, cluster).commits(1, 1..=last));
    let groups = Vec::from_iter(["a", "b", "c"].map(GroupId::named).into_iter().zip(&members));
    let dir = tempfile::tempdir().unwrap();
    let [redb, out] = ["redb", "out"].map(|it| dir.path().join(it));
    writers::by_sink(Format::Redb, &groups, &redb);
    let node = migrate(&redb, dir.path().join("fastlog"), "fastlog", &[]);
    zero_block_of(&node, &payload(2, 2, 1), 64);
    let (_, result) = repair(&node, &out, &[&redb]);
    assert_eq!(
        result["bases"][0]["taken"],
        json!([{"group": "b", "first": 1, "last": 2}]),
        "{result}"
    );
    assert_eq!(read_groups(&out), read_groups(&redb));
}

#[test]
fn a_backup_gives_back_a_deleted_segment_and_the_names_of_the_groups() {
    let members = [1, 2].map(|cluster| Member::new(1, cluster).commits(1, 1..=100));
    let groups = Vec::from_iter(["a", "b"].map(GroupId::named).into_iter().zip(&members));
    let dir = tempfile::tempdir().unwrap();
    let [node, copy] = ["node", "copy"].map(|it| dir.path().join(it));
    writers::fastlog(&groups, &node);
    copy_tree(&node, &copy);
    std::fs::remove_file(node.join("00000001.seg")).unwrap();
    let (code, report) = run_json(&["repair", text(&node), "--in-place", "--base", text(&copy)]);
    assert_eq!(code, 0, "{report}");
    assert_eq!(read_groups(&node), read_groups(&copy));
}

#[test]
fn an_equal_term_alone_does_not_replace_readable_entries() {
    let node = member(1).commits(1, 1..=30).commits(3, 31..=90);
    let foreign =
        Member { cluster: 2, ..member(2).commits(1, 1..=1) }.commits(2, 2..=30).commits(3, 31..=31);
    let (log, result) = repaired(Format::FastLog, &node, 31, &[&foreign]);
    assert!(log.iter().all(|(index, entry)| node.log[index] == *entry), "{result}");
}

#[test]
fn a_tail_that_lost_records_had_replaced_comes_from_the_new_leader() {
    let peer = member(2).commits(1, 1..=30).commits(2, 31..=31);
    let node = member(1).commits(1, 1..=30).receives(1, 31..=31).commits(2, 31..=31);
    let dir = tempfile::tempdir().unwrap();
    let [own, base, out] = ["own", "base", "out"].map(|it| dir.path().join(it));
    writers::write(Format::FastLog, &node, &own);
    writers::write(Format::FastLog, &peer, &base);
    zero_block_of(&own, &payload(1, 31, 2)[32..], 16);
    let (_, result) = repair(&own, &out, &[&base]);
    assert!(read(&out).0 == node.log && result["open_end"] == true, "{result}");
}

#[test]
fn a_flipped_bit_without_a_checksum_is_outvoted() {
    let whole = member(1).commits(1, 1..=90);
    let mut flipped = whole.clone();
    flipped.log.get_mut(&10).unwrap().1[40] ^= 1;
    let (log, result) = repaired(Format::BoltDb, &whole, 45, &[&flipped, &whole]);
    assert!(log == whole.log, "{result}");
    assert_eq!(kinds(&repaired(Format::BoltDb, &whole, 45, &[&flipped]).1), ["other-history"]);
    // Two copies of another history are no majority.
    let forked = Member { cluster: 2, ..member(1).commits(1, 1..=87) }.commits(1, 88..=90);
    assert_eq!(
        kinds(&repaired(Format::BoltDb, &whole, 45, &[&forked, &forked]).1),
        ["other-history"; 2]
    );
}

#[test]
fn a_base_is_judged_by_all_its_groups() {
    let [first, second, other] =
        [1, 2, 3].map(|cluster| Member::new(1, cluster).commits(1, 1..=40));
    let [a, b, c] = ["a", "b", "c"].map(GroupId::named);
    let dir = tempfile::tempdir().unwrap();
    let [node, forked, larger] = ["node", "forked", "larger"].map(|it| dir.path().join(it));
    writers::fastlog(&[(a.clone(), &first), (b.clone(), &second)], &node);
    writers::fastlog(&[(a.clone(), &first), (b.clone(), &other)], &forked);
    writers::fastlog(&[(a, &first), (b, &second), (c, &other)], &larger);
    zero_block_of(&node, &payload(1, 20, 1)[32..], 16);
    // The lost frame may have held the group that only the larger base has.
    for (base, kind) in [(forked, "other-history"), (larger, "used")] {
        let (code, report) =
            run_json(&["repair", text(&node), "--in-place", "--base", text(&base), "--allow-loss"]);
        assert_eq!((code, kinds(&report["result"])), (12, vec![kind]), "{report}");
    }
}

#[test]
fn zeros_in_a_trimmed_log_are_no_entry_before_its_first() {
    let (dir, trimmed) = (tempfile::tempdir().unwrap(), member(1).commits(1, 51..=150));
    let [node, base, out] = ["node", "base", "out"].map(|it| dir.path().join(it));
    for path in [&node, &base] {
        writers::by_sink(Format::RaftFastlog, &[(GroupId::Unnamed, &trimmed)], path);
    }
    zero_block_of(&node, &payload(1, 100, 1), 4096);
    let (_, result) = repair(&node, &out, &[&base]);
    assert!(read(&out).0 == trimmed.log && result["holes_total"] == 0, "{result}");
}
