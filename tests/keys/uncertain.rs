//! Answers that are marked, because the files do not prove them.

use crate::support::case::Case;
use serde_json::Value;

/// The uncertain keys in a listing, each with its cause.
fn uncertain(report: &Value) -> Vec<String> {
    let keys = report["result"]["keys"].as_array().unwrap().iter();
    keys.filter_map(|it| {
        Some(format!("{} {}", it["key"].as_str()?, it["uncertain"]["cause"].as_str()?))
    })
    .collect()
}

#[test]
fn an_unknown_operation_makes_only_its_keys_uncertain() {
    let files = Case::of("consul-ambiguous");
    let marked = uncertain(&files.json("ls n1"));
    assert_eq!(marked, ["b/0 unknown-request", "c/%41?# unknown-request"]);
    assert!(files.raftlog(3, "get n1 b/0").1.contains("b/0: entry 204"));
    files.out("get n1 a/0");
}

#[test]
fn a_damaged_operation_makes_the_keys_uncertain_that_no_snapshot_confirms() {
    let files = Case::of("consul-small");
    files.patch("node/raft/raft.db", b"\xabdelete-tree", b"\xabdelxte-tree");
    let marked = uncertain(&files.json("ls node --before 19"));
    let count =
        |start, end| marked.iter().filter(|it| it.starts_with(start) && it.ends_with(end)).count();
    assert_eq!([count("app/payments/", " damaged"), count("app/web/", " all")], [5, 0]);
    let (value, named) = files.raftlog(3, "get node app/payments/k2 --before 19");
    assert!(value == "pay-2" && named.contains("app/payments/k2"), "{named}");
    // The later snapshot shows that this key has not changed since.
    files.out("get node app/web/k2 --before 19");
    files.out("ls node --before 18");
    // The snapshot has the outcome.
    files.out("ls node");
}

#[test]
fn an_entry_that_does_not_decode_makes_every_later_answer_uncertain() {
    let files = Case::of("consul-small");
    files.patch("node/raft/raft.db", b"\xa7pay-new", b"\xc1");
    assert_eq!(files.raftlog(3, "get node app/payments/k1 --before 18").0, "pay-1");
    assert_eq!(files.raftlog(3, "get node no/such/key --before 18").0, "");
    assert_eq!(files.out("get node app/payments/k1 --before 17"), "pay-1");
}

#[test]
fn a_snapshot_with_a_wrong_checksum_is_read_and_marked() {
    let files = Case::of("etcd-snapshot-key");
    files.patch("snap.db", b"/app/key-07", b"/app/kex-07");
    assert!(files.raftlog(3, "ls snap.db").0.contains("/app/kex-07\n"));
    files.raftlog(3, "get snap.db /app/key-07");
}

#[test]
fn the_last_writes_of_a_leader_without_a_majority_are_marked() {
    for name in ["etcd-3.6-deposed", "consul-deposed"] {
        let files = Case::of(name);
        assert!(
            uncertain(&files.json("ls leader")).contains(&"ghost uncommitted".to_owned()),
            "{name}"
        );
        files.raftlog(10, "get follower ghost");
        assert_eq!(
            uncertain(&files.json("ls leader --base follower")),
            ["ghost uncommitted"],
            "{name}"
        );
    }
}

#[test]
fn an_earlier_moment_does_not_make_an_uncommitted_write_certain() {
    let files = Case::of("consul-deposed");
    assert!(files.raftlog(3, "get leader ghost --before 17 -v").1.contains("entry 16"));
    assert_eq!(files.raftlog(3, "export leader --key ghost --before 17").0.trim(), "[\n]");
    files.out("get follower key4 --before 15");
    files.out("get leader key4 --before 15 --base follower");
}

#[test]
fn a_damaged_entry_may_have_named_any_key() {
    let files = Case::of("consul-small");
    let path = files.dir.join("node/raft/raft.db");
    let mut bytes = std::fs::read(&path).unwrap();
    let values: Vec<usize> =
        (0..bytes.len()).filter(|at| bytes[*at..].starts_with(b"pay-new")).collect();
    for value in values {
        for (text, new) in [(&b"k1"[..], b'j'), (b"Flags", b'G')] {
            let at = bytes[..value].windows(text.len()).rposition(|it| it == text).unwrap();
            bytes[at] = new;
        }
    }
    std::fs::write(path, bytes).unwrap();
    let marked = uncertain(&files.json("ls node --before 18"));
    assert_eq!(marked[..2], ["app/payments/j1 damaged", "app/payments/k1 all"]);
    assert_eq!(files.raftlog(3, "get node app/payments/k1 --before 18").0, "pay-1");
    assert_eq!(files.out("get node app/payments/k1 --before 17"), "pay-1");
}

#[test]
fn a_listing_and_an_export_say_what_helps() {
    let files = Case::of("etcd-3.4-ambiguous");
    for command in ["ls", "export"] {
        let (_, said) = files.raftlog(3, &format!("{command} n1 --before 150"));
        assert!(
            said.lines().any(|it| it.starts_with("hint:") && it.contains("permissions")),
            "{said}"
        );
    }
    assert!(files.raftlog(3, "export n1 --before 150 --key c/*").1.starts_with("0 of 1 key "));
}
