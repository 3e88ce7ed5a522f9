//! What etcd's files prove beyond their own checksums, and damage that BoltDB never notices.

use std::fs;

use serde_json::Value;

use crate::support::case::Case;
use crate::support::etcd::{frames, segment};
use crate::support::etcd_builder::{bytes as field, numbers};
use crate::support::{archives, fixtures, problem_codes};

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
    let done = case.attempt(&remedy(case, node));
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
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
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
            let summary = case.attempt(&format!("raftlog summary {node}")).stdout;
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
    case.run(0, steps.iter().find_map(|step| step["command"].as_str()).unwrap());
    case.says("verify puts", 0, &[]);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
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
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_whole_log_keeps_the_writes_that_a_restored_store_lacks() {
    let case = Case::of("etcd-members");
    assert_eq!(case.verdict("restored-store"), "no unknown move-away nothing");
    follow_remedy(&case, "restored-store");
    case.says("inspect restored-store --key keyb21", 0, &["VALkeyb21"]);
    // This log begins with an earlier restore, so it needs the snapshot.
    assert_eq!(problem_codes(&case.json("verify restored-twice")), ["R130"]);
    assert_eq!(case.start("restored-twice")["remedy"]["name"], "restore-file");
    // This log lacks the restored keys.
    assert!(
        case.attempt("cp restored-store/.raftlog/1/old/member/snap/db alarm/member/snap/")
            .status
            .success()
    );
    assert_eq!(case.verdict("alarm"), "no unknown use-restored-log later-writes");
}

#[test]
fn no_bytes_are_copied_into_a_store_that_has_changed_since() {
    let case = Case::of("etcd-values");
    flip(&case, "puts", "first-write");
    let (command, store) = (remedy(&case, "puts"), case.dir.join("puts/member/snap/db"));
    let other = fs::read(case.dir.join("compacted.db")).unwrap();
    fs::write(&store, &other).unwrap();
    assert!(!case.attempt(&command).status.success());
    assert!(fs::read(store).unwrap() == other);
}

#[test]
fn a_restored_store_needs_the_restored_log() {
    let (case, node) = (Case::of("etcd-old-wal-dir"), "data --wal-dir wal");
    assert_eq!(case.verdict("data"), "yes yes");
    assert_eq!(problem_codes(&case.json(&format!("verify {node}"))), ["R130"]);
    assert_eq!(case.verdict(node), "no unknown use-restored-log later-writes");
    follow_remedy(&case, node);
    case.run(0, "ls wal/.raftlog/1/old/*.wal");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn snapshots_beyond_the_log_prove_lost_writes() {
    let case = Case::of("etcd-lost-writes");
    assert_eq!(problem_codes(&case.json("verify member1")), ["R118"]);
    assert_eq!(case.verdict("member1"), "no yes restore-or-continue later-writes");
    follow_remedy(&case, "member1");
    case.run(0, "ls member1/member/snap/*65.snap");
}

#[test]
fn a_half_installed_snapshot_proves_no_loss() {
    let case = Case::of("etcd-lost-writes");
    case.run(
        0,
        "cd member1/member/snap && rm *ca.snap *12f.snap && cp db 0000000000000194.snap.db",
    );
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
    for (name, answer) in [("etcd-harmless-cut", "unknown"), ("etcd-harmless-flag", "yes")] {
        let case = Case::of(name);
        case.says("verify .", 3, &["R119"]);
        assert_eq!(case.start(".")["answer"], answer);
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

#[test]
fn the_log_of_an_earlier_restore_gets_no_yes() {
    let (case, node) = (Case::of("etcd-restores"), "again --wal-dir old-wal");
    // A copy has lost the times, and a crash leaves the same bytes.
    case.run(0, "touch -t 202001010000 again/member/snap/*.snap");
    assert_eq!(problem_codes(&case.json(&format!("verify {node}"))), ["R130"]);
    assert_eq!(case.start(node)["answer"], "unknown");
    case.run(0, "touch -t 201901010000 old-wal/*.wal");
    assert_eq!(case.verdict(node), "no unknown use-restored-log later-writes");
    // The first command is for those who want the old writes.
    let steps = case.start(node)["remedy"]["steps"].take();
    let last =
        steps.as_array().unwrap().iter().rev().find_map(|it| it["command"].as_str()).unwrap();
    case.run(12, last);
    case.run(0, &format!("{last} --allow-loss entries"));
    assert_eq!(case.verdict(node), "yes yes");
    case.run(0, "cp old-wal/.raftlog/1/old/*.wal again/member/wal/");
    assert_eq!(case.start("again")["answer"], "unknown");
}

#[test]
fn a_store_is_not_rebuilt_from_a_log_that_is_older_than_its_snapshot() {
    let case = Case::of("etcd-restores");
    case.run(0, "cp again/member/snap/db puts/member/snap/");
    assert_eq!(case.verdict("puts"), "no unknown use-restored-log later-writes");
}

/// Overwrites the start of each key `/k…` or value `VAL…` in `pairs`, in the store of `node`.
fn replace(case: &Case, node: &str, pairs: &[(String, String)]) {
    edit(case, &format!("{node}/member/snap/db"), |bytes| {
        let starts: Vec<usize> =
            (0..bytes.len()).filter(|at| b"V/".contains(&bytes[*at])).collect();
        for (old, new) in pairs {
            for at in &starts {
                if bytes[*at..].starts_with(old.as_bytes()) {
                    bytes[*at..][..new.len()].copy_from_slice(new.as_bytes());
                }
            }
        }
    });
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn more_changed_rows_never_turn_no_into_yes() {
    let (newest_first, oldest_first, scattered) = (99, 1, 37);
    for (node, stride, parts, most) in [
        ("creates", newest_first, &["VAL"][..], 100),
        ("creates", scattered, &["VAL"], 100),
        ("creates", newest_first, &["VAL", "/k"], 100),
        ("creates", oldest_first, &["VAL", "/k"], 100),
        // This log begins with a restore, so the proof needs some sound rows.
        ("swaps", newest_first, &["VAL"], 80),
    ] {
        let case = Case::of("etcd-restores");
        assert_eq!(case.verdict(node), "yes yes");
        for count in [1, 2, 63, 64, 65, most] {
            let rows = (1..=count).map(|it| it * stride % 100);
            let texts = rows.flat_map(|row| parts.iter().map(move |it| format!("{it}{row:03}")));
            replace(&case, node, &texts.map(|it| (it, "W".to_owned())).collect::<Vec<_>>());
            assert_eq!(case.start(node)["answer"], "no", "{node} {stride} {parts:?} {count}");
        }
    }
}

#[test]
fn a_row_that_has_become_a_later_write_is_out_of_order() {
    let case = Case::of("etcd-restores");
    let pairs = ["VAL", "/k"].map(|it| (format!("{it}020"), format!("{it}030")));
    replace(&case, "creates", &pairs);
    case.says("verify creates", 1, &["R135", "does not match the order"]);
    follow_remedy(&case, "creates");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_missing_row_is_an_error() {
    let case = Case::of("etcd-restores");
    for (store, code) in
        [("first", "R135"), ("middle", "R119"), ("count", "R119"), ("last", "R135")]
    {
        case.run(0, &format!("cp lacks-{store}.db puts/member/snap/db"));
        assert!(problem_codes(&case.json("verify puts")).contains(&code), "{store}");
        assert_eq!(case.start("puts")["answer"], "no", "{store}");
        follow_remedy(&case, "puts");
    }
    case.says("verify lacks-middle.db", 1, &["R119"]);
}

#[test]
fn unapplied_writes_after_a_restore_count_only_if_they_change_its_keys() {
    let case = Case::of("etcd-restores");
    assert_eq!(case.verdict("killed"), "yes yes");
    case.run(0, "cp swaps/member/wal/*.wal killed/member/wal/");
    replace(&case, "killed", &[("VAL007".to_owned(), "W".to_owned())]);
    assert_eq!(problem_codes(&case.json("verify killed")), ["R130"]);
}

#[test]
fn the_log_makes_up_for_a_damaged_meta_page() {
    let (whole, checksum) = (0..PAGE_BYTES, 72..80);
    for (page, part) in [(0, &whole), (1, &whole), (0, &checksum), (1, &checksum)] {
        let case = Case::of("etcd-restores");
        edit(&case, "puts/member/snap/db", |it| it[page * PAGE_BYTES..][part.clone()].fill(1));
        case.says("verify puts", 3, &[]);
        assert_eq!(case.verdict("puts"), "yes yes", "{page} {part:?}");
    }
}

fn positions(bytes: &[u8], part: &[u8]) -> impl Iterator<Item = usize> {
    (0..crate::support::used_len(bytes)).filter(move |at| bytes[*at..].starts_with(part))
}

/// The codes and the answer after a flip of `bit`, `offset` bytes from every `text` in the store of `node`.
/// The store is then put back.
fn after_flip(case: &Case, node: &str, text: &str, offset: isize, bit: u8) -> String {
    let store = case.dir.join(node).join("member/snap/db");
    let sound = fs::read(&store).unwrap();
    let mut bytes = sound.clone();
    for at in positions(&sound, text.as_bytes()) {
        bytes[at.strict_add_signed(offset)] ^= bit;
    }
    fs::write(&store, bytes).unwrap();
    let report = case.json(&format!("verify {node}"));
    fs::write(store, sound).unwrap();
    let start = &report["result"]["stores"][0]["start"];
    let [answer, starts] = ["answer", "starts"].map(|it| start[it].as_str().unwrap());
    format!("{} {answer} {starts}", problem_codes(&report).join(","))
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_log_confirms_the_switch_and_the_revision_of_authentication() {
    let case = Case::of("etcd-secured");
    for (node, text, offset, bit, wanted) in [
        ("only", "authEnabled", 11, 1, "R135 no yes"),
        ("n1", "authEnabled", 11, 2, "R135 no yes"),
        ("only", "authRevision", 19, 0x40, "R135 yes yes"),
        ("n1", "authRevision", 19, 0x40, "R135 no yes"),
        ("n1", "authRevision", 11, 1, "R119 unknown unknown"),
    ] {
        assert_eq!(after_flip(&case, node, text, offset, bit), wanted, "{node} {text} {offset}");
    }
    let case = Case::of("etcd-values");
    assert_eq!(after_flip(&case, "refused", "authEnabled", 11, 1), "R135 no yes");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_small_bucket_counts_as_far_as_the_release_reads_it() {
    let case = Case::of("etcd-secured");
    for (node, text, offset, bit, wanted) in [
        // `only` is of etcd 3.6, and `n1` of 3.4.
        ("only", "{\"id\":", 0, 1, "R119 no unknown"),
        ("n1", "{\"id\":", 0, 1, "R135 yes yes"),
        ("only", "clusterVersion", 15, 1, "R119 no unknown"),
        ("only", "clusterVersion", 16, 1, "R119 unknown unknown"),
        ("only", "storageVersion", 13, 1, "R135 yes yes"),
        ("only", "storageVersion", 14, 1, "R119 no unknown"),
        ("only", "storageVersion", 16, 1, "R119 unknown unknown"),
        ("only", "confState", 9, 1, "R135 yes yes"),
    ] {
        assert_eq!(after_flip(&case, node, text, offset, bit), wanted, "{node} {text} {offset}");
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn leases_compactions_and_members_count_as_etcd_reads_them() {
    // `swaps` is of etcd 3.6, and `compacted` and `n1` are of 3.4.
    let cases = ["etcd-values", "etcd-members", "etcd-secured"].map(Case::of);
    for (node, text, offset, bit, wanted) in [
        ("swaps", "430938110f0e3832{", 0, 0x80, "R119 no unknown"),
        ("swaps", "430938110f0e3832{", 15, 1, "R119 unknown unknown"),
        ("n1", "76bcb3c2a05c3fdf{", 15, 2, "R135 yes yes"),
        // This also breaks the order of the keys.
        ("n1", "76bcb3c2a05c3fdf{", 0, 0x80, "R119 unknown unknown"),
        // The URL of another member, and its own.
        ("n1", "https://127.0.0.1:26081", 0, 1, "R135 yes yes"),
        ("n1", "https://127.0.0.1:26061", 0, 1, " yes yes"),
        // The sign of the revision, its separator, and its lowest byte.
        ("swaps", "scheduledCompactRev", 19, 0x80, "R119 no unknown"),
        ("swaps", "finishedCompactRev", 26, 1, "R119 no unknown"),
        ("compacted", "finishedCompactRev", 26, 1, "R119 unknown unknown"),
        ("swaps", "finishedCompactRev", 25, 2, "R119 unknown unknown"),
        ("compacted", "scheduledCompactRev", 26, 4, "R119 unknown unknown"),
        ("swaps", "scheduledCompactRev", 18, 1, "R135 yes yes"),
        // The key of the lease 4.
        ("compacted", "\0\x04\x08\x04\x10", 1, 1, "R119 unknown unknown"),
        ("compacted", "lease\0", 4, 1, "R135 no yes"),
    ] {
        let case = cases.iter().find(|case| case.dir.join(node).exists()).unwrap();
        assert_eq!(after_flip(case, node, text, offset, bit), wanted, "{node} {text} {offset}");
    }
}

#[test]
fn the_members_in_the_store_count_for_etcd_3_7() {
    let temp = tempfile::tempdir().unwrap();
    archives::unpack_file(&fixtures().join("etcd/etcd37-five-two-left.tar.gz"), temp.path());
    let case = Case::owning(temp).below("five");
    edit(&case, "m1/member/snap/db", |bytes| bytes.truncate(1 << 16));
    // The name, the value, and the URL of another member.
    for (text, offset) in [("confState", 8), ("confState", 9), ("http://127.0.0.1:42080", 0)] {
        assert_eq!(after_flip(&case, "m1", text, offset, 1), "R119 unknown unknown", "{text}");
    }
}

/// The offset of each page of the type `flags` in a store.
fn pages(bytes: &[u8], flags: u8) -> Vec<usize> {
    let has_type =
        |at: &usize| bytes[*at..][..8] == (at / PAGE_BYTES).to_le_bytes() && bytes[at + 8] == flags;
    (2 * PAGE_BYTES..bytes.len()).step_by(PAGE_BYTES).filter(has_type).collect()
}

/// etcd 3.4.16 serves every key of such a store, and 3.6 panics when it opens the file.
#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_page_that_does_not_fit_its_parent_may_have_all_rows() {
    // As before a compaction, the first leaf begins below the key that its parent has for it.
    fn raise_first_key(bytes: &mut [u8]) {
        for at in pages(bytes, 1) {
            let key = usize::from(u16::from_le_bytes([bytes[at + 16], bytes[at + 17]]));
            bytes[at + 16 + key + 7] += 1;
        }
    }
    // In `n1`, the page 2 has the revisions 2 and 3, the page 11 has 4 and 5, and the page 3 has 6 and 7.
    fn replace_page(bytes: &mut [u8], page: usize, by: usize) {
        bytes.copy_within(by * PAGE_BYTES + 8..(by + 1) * PAGE_BYTES, page * PAGE_BYTES + 8);
    }
    type Change = fn(&mut [u8]);
    let changes: [(&str, &str, Change, &str); 5] = [
        ("etcd-secured", "n1", raise_first_key, "unknown"),
        ("etcd-secured", "n1", |bytes| replace_page(bytes, 11, 2), "no"),
        ("etcd-secured", "n1", |bytes| replace_page(bytes, 11, 3), "no"),
        ("etcd-secured", "n1", |bytes| replace_page(bytes, 2, 11), "no"),
        ("etcd-restores", "puts", raise_first_key, "no"),
    ];
    for (name, node, change, answer) in changes {
        let case = Case::of(name);
        edit(&case, &format!("{node}/member/snap/db"), |bytes| change(bytes));
        let report = case.json(&format!("verify {node}"));
        assert_eq!(problem_codes(&report), ["R119"], "{report}");
        assert_eq!(report["result"]["stores"][0]["start"]["answer"], answer, "{report}");
    }
}

#[test]
fn a_value_that_a_put_has_kept_is_compared_too() {
    // Version 5 of a key, which a put with `--ignore-value` has written.
    let case = Case::of("etcd-members");
    assert_eq!(after_flip(&case, "auth", "\x20\x05\x2a\x09val-14166", 4, 1), "R135 no yes");
}

#[test]
fn damage_that_may_cost_nothing_gets_no_no() {
    let case = Case::of("etcd-values");
    // The number of a row within its revision.
    assert_eq!(after_flip(&case, "refused", "\n\x06key-05", -1, 1), "R119 unknown unknown");
    // An only voter's store is ahead by the empty entry that begins its next term.
    assert_eq!(after_flip(&case, "auth", "consistent_index", 23, 1), "R118 unknown yes");
    assert_eq!(after_flip(&case, "auth", "consistent_index", 23, 2), "R118 no unknown");
}

#[test]
fn a_malformed_certificate_is_noticed() {
    use data_encoding::BASE64_MIME;
    let case = Case::of("etcd-secured");
    let file = case.dir.join("only/fixtures/peer/cert.pem");
    let text = fs::read_to_string(&file).unwrap();
    let body: String = text.lines().filter(|line| !line.starts_with('-')).collect();
    let sound = BASE64_MIME.decode(body.as_bytes()).unwrap();
    // The tag of the IP address, and a letter in the issuer's name.
    for (part, bits, wanted) in
        [(&b"\x87\x04\x7f"[..], 0x98, "no no"), (b"etcd", 0x80, "unknown unknown")]
    {
        let mut bytes = sound.clone();
        bytes[positions(&sound, part).next().unwrap()] ^= bits;
        let body = BASE64_MIME.encode(&bytes);
        fs::write(&file, format!("-----BEGIN CERTIFICATE-----\n{body}-----END CERTIFICATE-----\n"))
            .unwrap();
        assert_eq!(case.verdict("only"), format!("{wanted} move-away nothing"));
    }
}

#[test]
fn a_restore_by_etcd_3_4_leaves_the_old_members_in_the_store() {
    let case = Case::of("etcd-old-members");
    case.says("verify fresh", 0, &[]);
    assert_eq!(case.verdict("fresh"), "yes yes");
    // This only member has a second row with its address.
    case.says("verify without-log", 10, &["--data-dir without-log.restored"]);
    case.run(0, "cp without-log/member/snap/db fresh/member/snap/");
    assert_eq!(problem_codes(&case.json("verify fresh")), ["R110"]);
    assert_eq!(case.start("fresh")["answer"], "no");
}

#[test]
fn a_store_that_lacks_a_write_of_the_log_is_not_ahead_of_it() {
    let case = Case::of("etcd-restores");
    case.run(0, "cp lacks-last.db puts/member/snap/db");
    edit(&case, "puts/member/snap/db", |bytes| {
        let keys: Vec<usize> = positions(bytes, b"consistent_index").collect();
        for at in keys {
            bytes[at + 22] ^= 4;
        }
    });
    assert_eq!(problem_codes(&case.json("verify puts")), ["R119"]);
    assert_eq!(case.verdict("puts"), "no unknown move-away nothing");
    case.says("repair puts --out new", 1, &["R119", "repair puts --in-place --remedy move-away"]);
    follow_remedy(&case, "puts");
}

#[test]
fn a_put_that_a_compaction_has_removed_does_not_count_against_the_store() {
    let case = Case::of("etcd-compacted-put");
    assert_eq!(problem_codes(&case.json("verify deleted")), ["R118"]);
}

#[test]
fn damage_in_the_log_of_a_restored_member_does_not_make_its_store_foreign() {
    let case = Case::of("etcd-old-members");
    let segment = "fresh/member/wal/0000000000000000-0000000000000000.wal";
    edit(&case, segment, |bytes| bytes[250] ^= 0xff);
    let report = case.json("verify fresh");
    let codes = problem_codes(&report);
    assert!(codes.contains(&"R115") && !codes.contains(&"R110"), "{report}");
}

#[test]
fn what_etcd_3_4_has_just_restored_serves_as_a_base() {
    let case = Case::of("etcd-old-members");
    case.run(0, "cp -r fresh lost && rm lost/member/snap/db");
    case.says("rewind lost --before 2 --base fresh --out new", 3, &["another history"]);
    assert_eq!(case.verdict("new"), "yes yes");
    // The store of another cluster does not pass for a restored one.
    case.run(0, "cp without-log/member/snap/db fresh/member/snap/");
    case.refuses("lost --before 2 --base fresh", "belongs to another cluster");
}

#[test]
fn a_segment_that_was_cut_may_have_lost_acknowledged_writes() {
    let case = Case::of("etcd-old-members");
    edit(&case, "fresh/member/wal/0000000000000000-0000000000000000.wal", |bytes| {
        let last = bytes.iter().rposition(|byte| *byte != 0).unwrap();
        bytes.truncate((last + 1).next_multiple_of(8));
        // The length of an entry's record, and its first bytes.
        bytes.extend(200_u64.to_le_bytes());
        bytes.extend([0x08, 0x02, 0x10]);
    });
    assert_eq!(case.verdict("fresh"), "unknown unknown repair unproven-entries");
    assert!(case.start("fresh")["reason"].as_str().unwrap().starts_with("R114"));

    // Neither this log nor its new name shows that a server has written it.
    case.run(0, "mv fresh/member/wal moved");
    assert_eq!(case.verdict("fresh --wal-dir moved"), "unknown unknown repair unproven-entries");
    assert_eq!(case.json("repair moved --out new")["result"]["open_end"], true);
}

/// Lets `change` edit the types and the data of the records in the log of `node`, and renews the checksums.
fn edit_log(case: &Case, node: &str, change: impl FnOnce(&mut Vec<(u8, Vec<u8>)>)) {
    edit(case, &format!("{node}/member/wal/0000000000000000-0000000000000000.wal"), |bytes| {
        let mut records = frames(bytes).into_iter().map(|it| (it.kind, it.data)).collect();
        change(&mut records);
        let records: Vec<_> = records.iter().map(|(kind, data)| (*kind, data.as_slice())).collect();
        let written = segment(&mut 0, &records);
        bytes.fill(0);
        bytes[..written.len()].copy_from_slice(&written);
    });
}

/// The record of an entry in term 2.
fn entry(index: u64, request: &[u8]) -> (u8, Vec<u8>) {
    (2, [numbers(&[(1, 0), (2, 2), (3, index)]), field(4, request)].concat())
}

#[test]
fn a_changed_block_with_its_own_valid_crc_is_a_changed_value() {
    let case = Case::of("etcd-restores");
    let value = |block: &[u8]| [block, &crc32fast::hash(block).to_le_bytes(), &[b'-'; 64]].concat();
    let (written, changed) = (value(b"balance=100"), value(b"balance=999"));
    // The newest write and its row, which is the last one in its page, get that value.
    edit_log(&case, "puts", |records| {
        let put = [field(1, b"/status"), field(2, &written)].concat();
        *records.iter_mut().rfind(|it| it.0 == 2).unwrap() = entry(105, &field(4, &put));
    });
    let (old, new) = (field(5, b"ok"), field(5, &written));
    edit(&case, "puts/member/snap/db", |bytes| {
        for at in positions(bytes, &old).collect::<Vec<_>>() {
            bytes[at..][..new.len()].copy_from_slice(&new);
            let page = &mut bytes[at - at % PAGE_BYTES..];
            let value_len_at = 16 * usize::from(page[10]) + 12;
            page[value_len_at] += u8::try_from(new.len() - old.len()).unwrap();
        }
    });
    assert_eq!(case.verdict("puts"), "yes yes");
    edit(&case, "puts/member/snap/db", |bytes| {
        for at in positions(bytes, &written).collect::<Vec<_>>() {
            bytes[at..][..changed.len()].copy_from_slice(&changed);
        }
    });
    assert_eq!(problem_codes(&case.json("verify puts")), ["R135"]);
}

#[test]
fn an_applied_index_that_skips_a_conditional_write_is_noticed() {
    let case = Case::of("etcd-restores");
    edit(&case, "swaps/member/snap/db", |bytes| {
        for at in positions(bytes, b"consistent_index").collect::<Vec<_>>() {
            bytes[at + 23] = 104;
        }
    });
    // The key was last changed at revision 200, and before that at 100.
    let (equal, not_equal) = (&[][..], &[(1, 3)][..]);
    for (result, revision, lease, answer) in [
        (equal, 200, 0, "no"),
        (equal, 100, 0, "yes"),
        (equal, 201, 0, "yes"),
        (not_equal, 200, 0, "yes"),
        (equal, 200, 7, "yes"),
    ] {
        let key = b"/k098";
        let test = [numbers(result), numbers(&[(2, 2)]), field(3, key), numbers(&[(6, revision)])];
        let put = [field(1, key), field(2, b"new"), numbers(&[(3, lease)])].concat();
        let read = field(3, &field(1, &field(1, key)));
        let swap = [field(1, &test.concat()), field(2, &field(2, &put)), read].concat();
        let log = case.dir.join("swaps/member/wal/0000000000000000-0000000000000000.wal");
        let sound = fs::read(&log).unwrap();
        edit_log(&case, "swaps", |records| {
            let mut state = records.iter().rfind(|it| it.0 == 3).unwrap().clone();
            // The commit index.
            *state.1.last_mut().unwrap() = 104;
            records.extend([entry(104, &field(6, &swap)), state]);
        });
        assert_eq!(case.start("swaps")["answer"], answer, "{result:?} {revision} {lease}");
        fs::write(log, sound).unwrap();
    }
}

#[test]
fn a_changed_value_is_accepted_by_the_code_of_its_finding() {
    const COPY: &str = "migrate n3 copy --to fastlog --dry-run --allow-loss all";
    let case = Case::of("etcd-changed-value");
    case.says(COPY, 1, &["--accept R135"]);
    case.says(&format!("{COPY} --accept R118"), 1, &["R135"]);
    let plan = case.report(0, &format!("{COPY} --accept R135"));
    assert_eq!(plan["result"]["plan"]["accepted"], serde_json::json!(["R135"]));
}
