//! What etcd's files prove beyond their own checksums, and damage that BoltDB never notices.

use std::fs;

use serde_json::Value;

use super::Case;
use crate::support::problem_codes;

const PAGE_BYTES: usize = 4096;

fn edit(case: &Case, file: &str, change: impl FnOnce(&mut Vec<u8>)) {
    let mut bytes = fs::read(case.dir.join(file)).unwrap();
    change(&mut bytes);
    fs::write(case.dir.join(file), bytes).unwrap();
}

/// Flips the lowest bit in the last byte of `text`, wherever the store of `node` has it.
fn flip(case: &Case, node: &str, text: &str) {
    edit(case, &format!("{node}/member/snap/db"), |bytes| {
        for end in text.len()..bytes.len() {
            bytes[end - 1] ^= u8::from(bytes[..end].ends_with(text.as_bytes()));
        }
    });
}

/// The first command of the remedy.
fn remedy(case: &Case, node: &str) -> String {
    let start = case.start(node);
    let steps = start["remedy"]["steps"].as_array().unwrap();
    steps.iter().find_map(|step| step["command"].as_str()).unwrap().to_owned()
}

#[track_caller]
fn follow_remedy(case: &Case, node: &str) {
    let done = case.shell(&remedy(case, node));
    assert!(done.status.success(), "{done:?}");
    assert_eq!(case.verdict(node), "yes yes");
}

#[test]
fn a_changed_value_is_rebuilt_from_a_whole_log() {
    let case = Case::of("etcd-changed-value");
    assert_eq!(case.verdict("n2"), "yes yes");
    assert_eq!(problem_codes(&case.json("verify n3")), ["R135"]);
    assert_eq!(case.verdict("n3"), "no yes move-away nothing");
    follow_remedy(&case, "n3");
}

#[test]
fn refused_writes_change_no_value() {
    let case = Case::of("etcd-values");
    for node in ["refused", "puts", "swaps", "auth"] {
        assert_eq!(case.verdict(node), "yes yes", "{node}");
    }
}

#[test]
fn an_only_member_gets_the_true_bytes_from_its_log() {
    let case = Case::of("etcd-values");
    for (node, text, answer) in [
        ("puts", "first-write", "no yes"),
        // This becomes an earlier value of the same key.
        ("puts", "count-3", "no yes"),
        ("puts", "name-", "no yes"),
        ("swaps", "newer-swap-18", "no yes"),
        ("auth", "root-write", "no yes"),
    ] {
        let store = case.dir.join(node).join("member/snap/db");
        let mark = || {
            let summary = case.shell(&format!("raftlog summary {node}")).stdout;
            serde_json::from_slice::<Value>(&summary).unwrap()["state"].take()
        };
        let (sound, digest) = (fs::read(&store).unwrap(), mark());
        assert!(digest.is_object());
        flip(&case, node, text);
        assert_eq!(case.verdict(node), format!("{answer} copy-from-log nothing"), "{text}");
        follow_remedy(&case, node);
        assert_eq!(mark(), digest, "{text}");
        fs::write(store, sound).unwrap();
    }
}

#[test]
fn a_changed_old_revision_stops_no_start() {
    let case = Case::of("etcd-values");
    flip(&case, "puts", "earlier-write");
    let report = case.json("verify puts");
    assert_eq!(problem_codes(&report), ["R135"]);
    assert_eq!(case.verdict("puts"), "yes yes");
    let remedy = &report["findings"][0]["remedy"];
    assert_eq!(remedy["name"], "copy-from-log");
    let steps = remedy["steps"].as_array().unwrap();
    case.shell(steps.iter().find_map(|step| step["command"].as_str()).unwrap());
    case.says("verify puts", 0, &[]);
}

#[test]
fn a_changed_key_is_found_also_with_a_changed_value_or_in_a_deletion() {
    let case = Case::of("etcd-members");
    for node in ["key-and-value", "deleted-key"] {
        assert_eq!(problem_codes(&case.json(&format!("verify {node}"))), ["R135"]);
        assert_eq!(case.verdict(node), "no yes move-away nothing");
        follow_remedy(&case, node);
    }
}

#[test]
fn leases_permissions_compactions_and_alarms_hide_no_changed_value() {
    let case = Case::of("etcd-members");
    for node in ["auth", "compacted", "alarm"] {
        case.says(&format!("verify {node}"), 0, &[]);
        let value = fs::read_to_string(case.dir.join(format!("{node}.value"))).unwrap();
        flip(&case, node, &value);
        assert_eq!(problem_codes(&case.json(&format!("verify {node}"))), ["R135"], "{node}");
    }
}

#[test]
fn a_removed_member_must_join_again() {
    let case = Case::of("etcd-members");
    for node in ["removed-3.4", "removed-3.6"] {
        assert!(problem_codes(&case.json(&format!("verify {node}"))).contains(&"R134"));
        assert!(case.verdict(node).starts_with("no unknown add-member-again"), "{node}");
    }
}

#[test]
fn a_whole_log_keeps_the_writes_that_a_restored_store_lacks() {
    let case = Case::of("etcd-members");
    assert_eq!(case.verdict("restored-store"), "no unknown move-away nothing");
    follow_remedy(&case, "restored-store");
    case.says("inspect restored-store --key keyb21", 0, &["VALkeyb21"]);
    // This log begins with an earlier restore, so it needs the snapshot.
    assert_eq!(problem_codes(&case.json("verify restored-twice")), ["R130"]);
    assert_eq!(case.start("restored-twice")["remedy"]["name"], "restore-file");
    // This log lacks the restored keys.
    assert!(case.shell("cp restored-store.aside/db alarm/member/snap/").status.success());
    assert_eq!(case.verdict("alarm"), "no unknown use-restored-log later-writes");
}

#[test]
fn no_bytes_are_copied_into_a_store_that_has_changed_since() {
    let case = Case::of("etcd-values");
    flip(&case, "puts", "first-write");
    let (command, store) = (remedy(&case, "puts"), case.dir.join("puts/member/snap/db"));
    let other = fs::read(case.dir.join("compacted.db")).unwrap();
    fs::write(&store, &other).unwrap();
    assert!(!case.shell(&command).status.success());
    assert!(fs::read(store).unwrap() == other);
}

#[test]
fn a_restored_store_needs_the_restored_log() {
    let (case, node) = (Case::of("etcd-old-wal-dir"), "data --wal-dir wal");
    assert_eq!(case.verdict("data"), "yes yes");
    assert_eq!(problem_codes(&case.json(&format!("verify {node}"))), ["R130"]);
    assert_eq!(case.verdict(node), "no unknown use-restored-log later-writes");
    follow_remedy(&case, node);
    assert!(case.shell("ls data.aside/*.wal").status.success());
}

#[test]
fn snapshots_beyond_the_log_prove_lost_writes() {
    let case = Case::of("etcd-lost-writes");
    assert_eq!(problem_codes(&case.json("verify member1")), ["R118"]);
    assert_eq!(case.verdict("member1"), "no yes restore-or-continue later-writes");
    follow_remedy(&case, "member1");
    assert!(case.shell("ls member1/member/snap/*65.snap").status.success());
}

#[test]
fn a_half_installed_snapshot_proves_no_loss() {
    let case = Case::of("etcd-lost-writes");
    case.shell("cd member1/member/snap && rm *ca.snap *12f.snap && cp db 0000000000000194.snap.db");
    assert_eq!(case.verdict("member1"), "yes yes");
}

#[test]
fn the_revision_of_a_snapshot_counts_deletions() {
    let case = Case::of("etcd-revision");
    case.says("verify before.db", 0, &["revision 31;"]);
    case.says("verify after.db", 0, &["revision 41;"]);
    Case::of("etcd-values").says("verify compacted.db", 0, &["revision 26;"]);
}

#[test]
fn damage_that_etcd_never_reads_is_a_warning() {
    for name in ["etcd-harmless-cut", "etcd-harmless-flag"] {
        let case = Case::of(name);
        case.says("verify .", 3, &["R119"]);
        assert_eq!(case.start(".")["answer"], "unknown");
        edit(&case, "member/snap/db", |bytes| bytes.truncate(13 * PAGE_BYTES + 20));
        assert_eq!(case.start(".")["answer"], "no");
    }
}

#[test]
fn damage_that_bbolt_never_reads_stops_no_server() {
    fn flags(bytes: &mut [u8]) {
        for (number, page) in (0_u64..).zip(bytes.chunks_mut(PAGE_BYTES)) {
            let is_leaf = page[..8] == number.to_le_bytes() && page[8] == 2;
            page[19] |= u8::from(is_leaf);
        }
    }
    for (name, file) in
        [("consul-twin-logs", "n2/raft/raft.db"), ("vault-compare-another-cluster", "n2/vault.db")]
    {
        let case = Case::of(name);
        edit(&case, file, |bytes| {
            // The last value may end with some zeros.
            bytes.truncate(crate::support::used_len(bytes) + 64);
            flags(bytes);
            // The element counts in the headers of the meta pages.
            (bytes[10], bytes[PAGE_BYTES + 10]) = (1, 1);
        });
        let answer = case.start("n2")["answer"].take();
        assert!(answer == "yes" || answer == "unknown", "{name}: {answer}");
    }
}
