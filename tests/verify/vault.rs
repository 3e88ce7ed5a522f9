//! What the parts of `vault.db` that can be read without the unseal key prove.

use std::os::unix::fs::FileExt;

use crate::support::case::Case;
use crate::support::{problem_codes, used_len};

/// Changes the bytes from each copy of `text` on.
fn change(case: &Case, file: &str, text: &[u8], how: impl Fn(&mut [u8])) {
    case.edit(file, |bytes| {
        let is_copy = |at: &usize| bytes[*at] == text[0] && bytes[*at..].starts_with(text);
        let copies: Vec<usize> = (0..used_len(bytes)).filter(is_copy).collect();
        assert!(!copies.is_empty(), "{}", text.escape_ascii());
        copies.into_iter().for_each(|at| how(&mut bytes[at..]));
    });
}

/// The codes, the answer, whether it starts, and the remedy.
fn outcome(case: &Case, node: &str) -> String {
    let report = case.json(&format!("verify {node}"));
    let start = &report["result"]["stores"][0]["start"];
    let words = [&start["answer"], &start["starts"], &start["remedy"]["name"]];
    let words = words.into_iter().filter_map(|word| word.as_str());
    problem_codes(&report).into_iter().chain(words).collect::<Vec<_>>().join(" ")
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn what_is_stored_in_the_clear_must_be_possible() {
    // Its log no longer has these writes, and its key was rotated once.
    let case = Case::of("value-vault-policy");
    case.edit("vault.db", |bytes| bytes.truncate(1 << 20));
    assert_eq!(outcome(&case, "."), "yes yes");
    for (text, offset, bit, wanted) in [
        ("\"secret_threshold\"", 3, 1, "R109 no no rejoin"),
        ("\"secret_threshold\"", 0, 1, "R109 no no rejoin"),
        ("\"stored_shares\"", 3, 1, "R135 unknown unknown restore-or-continue"),
        ("\"stored_shares\"", 16, 1, "R135 unknown unknown restore-or-continue"),
        ("core/seal-config{", 15, 1, "R118 no no rejoin"),
        ("unseal-keys\nL", 12, 0x40, "R109 no no rejoin"),
        ("unseal-keys\nL", 11, 0x10, "R109 no no rejoin"),
        ("core/keyring\0", 12, 1, "R109 no no rejoin"),
        ("core/keyring\0", 16, 1, "R109 no no rejoin"),
        ("core/mounts\0", 10, 1, "R135 no unknown rejoin"),
        ("core/mounts\0", 14, 2, "R135 no unknown rejoin"),
        ("sys/token/salt\0", 13, 1, "R135 no unknown rejoin"),
        ("sys/policy/default\0", 22, 4, "R135 no unknown restore-or-continue"),
    ] {
        let sound = std::fs::read(case.dir.join("vault.db")).unwrap();
        change(&case, "vault.db", text.as_bytes(), |bytes| bytes[offset] ^= bit);
        assert_eq!(outcome(&case, "."), wanted, "{text:?} + {offset}");
        std::fs::write(case.dir.join("vault.db"), sound).unwrap();
    }
}

#[test]
fn vault_is_said_not_to_start_only_if_no_release_opens_its_state() {
    // A leaf with three secrets, the last of its elements, and the page with the buckets.
    const LEAF: usize = 16 * 4096;
    const LAST: usize = LEAF + 3 * 16;
    const ROOT: usize = 27 * 4096;
    type Change = fn(&mut Vec<u8>);
    let changes: [(&str, Change, &str); 8] = [
        ("a longer key", |it| it[LAST + 10] ^= 4, "unknown"),
        ("a shorter value", |it| it[LAST - 4] -= 1, "unknown"),
        ("the number of the page", |it| it[LEAF] ^= 1, "unknown"),
        ("a second type", |it| it[LEAF + 8] ^= 0x20, "unknown"),
        ("no type", |it| it[LEAF + 8] = 0, "no"),
        ("an overflow into the next leaf", |it| it[LEAF + 12] = 1, "no"),
        ("no meta page", |it| it[..8192].fill(0), "no"),
        ("a cut", |it| it.truncate(ROOT), "no"),
    ];
    let case = Case::of("value-vault-policy");
    case.edit("vault.db", |bytes| bytes.truncate(1 << 17));
    let sound = std::fs::read(case.dir.join("vault.db")).unwrap();
    for (what, change, starts) in changes {
        case.edit("vault.db", change);
        let found = outcome(&case, ".");
        let remedy = if starts == "no" { "rejoin" } else { "restore-or-continue" };
        assert!(found.contains("R109"), "{what}: {found}");
        assert!(found.ends_with(&format!(" no {starts} {remedy}")), "{what}: {found}");
        std::fs::write(case.dir.join("vault.db"), &sound).unwrap();
    }
}

#[test]
fn a_state_without_its_position_may_be_brought_up_to_date_by_a_whole_log() {
    let case = Case::of("vault-writes");
    change(&case, "good/vault.db", b"latest_indexes", |bytes| bytes[9] ^= 1);
    assert_eq!(outcome(&case, "good"), "R118 unknown unknown rebuild");
}

#[test]
fn a_shortened_value_is_named_and_sends_no_only_voter_to_a_backup() {
    // The size of the value of `sys/policy/default`, which is the first of two in its leaf.
    let case = Case::of("vault-writes");
    case.edit("good/vault.db", |bytes| bytes[6 * 4096 + 28] -= 1);
    let report = case.json("verify good");
    let findings = report["findings"].as_array().unwrap();
    let changed = findings.iter().find(|it| it["code"] == "R135").unwrap();
    assert!(changed["message"].as_str().unwrap().contains("sys/policy/default"), "{changed}");
    assert_eq!(case.verdict("good"), "no unknown restore-or-continue unproven-entries");
}

#[test]
fn one_of_several_voters_joins_again_although_it_may_start() {
    let case = Case::of("vault-compare-another-cluster");
    change(&case, "n1/vault.db", b"latest_indexes", |bytes| bytes[9] ^= 1);
    assert_eq!(case.verdict("n1"), "unknown unknown rejoin own-copy");
}

#[test]
fn zeros_show_which_copy_of_a_value_is_damaged() {
    // The start of the value is the same in both files.
    let stored = std::fs::read(Case::of("vault-writes").dir.join("good/vault.db")).unwrap();
    let key = b"core/raft/autopilot/state\0";
    let at = stored.windows(key.len()).position(|it| it == key).unwrap() + key.len() + 4;
    for (file, text, wanted) in [
        ("vault.db", &b"sys/policy/default\0"[..], "R135 no unknown restore-or-continue"),
        ("raft/raft.db", &stored[at..at + 12], "R135 yes yes"),
    ] {
        let case = Case::of("vault-writes");
        change(&case, &format!("good/{file}"), text, |bytes| bytes[40..60].fill(0));
        assert_eq!(outcome(&case, "good"), wanted, "{file}");
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_damaged_id_is_replaced_and_not_copied() {
    let case = Case::of("vault-writes");
    let id = std::fs::read_to_string(case.dir.join("good/node-id")).unwrap();
    // With the same change in the log, only the form of the id shows which one is true.
    for file in ["good/vault.db", "good/raft/raft.db"] {
        change(&case, file, id.as_bytes(), |bytes| bytes[23] ^= 1);
    }
    let report = case.json("verify good");
    for finding in report["findings"].as_array().unwrap().iter().filter(|it| it["code"] == "R110") {
        assert_eq!(finding["remedy"]["name"], "write-peers");
    }
    assert_eq!(case.verdict("good"), "no unknown write-peers nothing");
    let steps = case.start("good")["remedy"]["steps"].take();
    assert!(case.attempt(steps[1]["command"].as_str().unwrap()).status.code() < Some(10));
    assert!(std::fs::read_to_string(case.dir.join("good/raft/peers.json")).unwrap().contains(&id));
}

#[test]
fn the_last_segment_counts_from_its_start_and_up_to_the_store() {
    let segment = "raft/wal/00000000000000000001-0000000000000000.wal";
    let case = Case::of("vault-wal");
    let file = std::fs::File::options().write(true).open(case.dir.join(segment)).unwrap();
    // The beginning of a frame, after the last commit.
    file.write_all_at(&[1, 0, 0, 0, 64, 0, 0, 0, 7, 7, 7, 7], 133_528).unwrap();
    assert_eq!(outcome(&case, "."), "R114 yes yes");
    // Entries that were compacted away stay in the segment, and raft-wal walks their frames.
    change(&case, "raft/wal/wal-meta.db", b"\"MinIndex\":1", |bytes| bytes[11] = b'9');
    file.write_all_at(&[0; 512], 512).unwrap();
    assert_eq!(case.start(".")["answer"], "no");
}

#[test]
fn a_torn_batch_is_harmless_only_if_the_members_show_who_has_its_writes() {
    // Beside one voter, a node may be that voter or a follower.
    for (suffrage_of_others, wanted) in [(0, "R114 yes yes"), (1, "R114 unknown yes start")] {
        let case = Case::of("vault-compare-another-cluster");
        for field in [b"n2\xa8Suffrage", b"n3\xa8Suffrage"] {
            change(&case, "n1/raft/raft.db", field, |it| it[field.len()] |= suffrage_of_others);
        }
        let done = case.attempt(
            "raftlog migrate n1/raft/raft.db n1/raft/wal --to raft-wal && rm n1/raft/raft.db",
        );
        assert!(done.status.success(), "{done:?}");
        let segment = case.dir.join("n1/raft/wal/00000000000000000001-0000000000000000.wal");
        let file = std::fs::File::options().read(true).write(true).open(segment).unwrap();
        let mut bytes = vec![0; 1 << 17];
        let length = file.read_at(&mut bytes, 0).unwrap();
        let end = used_len(&bytes[..length]).next_multiple_of(8) as u64;
        file.write_all_at(&[1, 0, 0, 0, 64, 0, 0, 0, 7, 7, 7, 7], end).unwrap();
        assert_eq!(outcome(&case, "n1"), wanted);
    }
}

#[test]
fn the_directory_of_ha_storage_and_its_backup_have_a_note_about_the_missing_secrets() {
    let notes = |case: &Case, command: &str| {
        let report = case.json(command);
        assert_eq!(report["exit_code"], 0, "{report}");
        let findings = report["findings"].as_array().unwrap().iter();
        // Only a note with a precaution is shown by default.
        findings.filter(|it| it["code"] == "R121" && it["next"][0].is_object()).count()
    };
    let case = Case::of("vault-ha-only");
    for command in ["verify ha", "backup ha ha.tar.gz", "verify ha.tar.gz"] {
        assert_eq!(notes(&case, command), 1, "{command}");
    }
    assert_eq!(case.verdict("ha"), "yes yes");
    assert_eq!(notes(&Case::of("vault-never-initialised"), "verify vault --before-start"), 0);
    assert_eq!(notes(&Case::of("vault-writes"), "verify good"), 0);
}
