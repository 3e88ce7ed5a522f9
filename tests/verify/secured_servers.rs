//! Damage to servers that run with TLS and authentication. The real servers were started on such copies.

use std::fs;

use crate::support::case::Case;
use crate::support::problem_codes;

/// Flips a bit in the byte at `offset` from every copy of `text`.
fn flip(case: &Case, file: &str, text: &str, offset: usize, bit: u8) {
    case.edit(file, |bytes| {
        for at in 0..crate::support::used_len(bytes) {
            if bytes[at..].starts_with(text.as_bytes()) {
                bytes[at + offset] ^= bit;
            }
        }
    });
}

#[track_caller]
fn mend(case: &Case, node: &str) {
    let start = case.start(node);
    let steps = start["remedy"]["steps"].as_array().unwrap();
    let command = steps.iter().find_map(|step| step["command"].as_str()).unwrap();
    case.run(0, command);
    assert_eq!(case.verdict(node), "yes yes");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn etcd_needs_its_own_certificates_whole_or_missing() {
    for (file, kept_bytes, other) in
        [("peer/key.pem", 0, "client"), ("client/cert.pem", 300, "peer")]
    {
        let case = Case::of("etcd-secured");
        case.run(0, "cp -r only/fixtures/peer only/fixtures/client");
        case.edit(&format!("only/fixtures/{file}"), |bytes| bytes.truncate(kept_bytes));
        assert_eq!(case.verdict("only"), "no no move-away nothing");
        mend(&case, "only");
        case.remove(&format!("only/fixtures/{other}/key.pem"));
        assert_eq!(case.verdict("only"), "yes yes");
    }
}

#[test]
fn the_key_of_another_certificate_is_noticed() {
    let case = Case::of("etcd-secured");
    let key = |node: &str| case.dir.join(node).join("fixtures/peer/key.pem");
    fs::copy(key("n1"), key("only")).unwrap();
    assert_eq!(case.verdict("only"), "no no move-away nothing");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_changed_private_key_is_noticed() {
    let case = Case::of("etcd-peer-key");
    assert_eq!(problem_codes(&case.json("verify member1")), ["R121"]);
    assert_eq!(case.verdict("member1"), "no no move-away nothing");
    mend(&case, "member1");
}

#[test]
fn only_the_copy_of_the_public_key_in_a_private_key_may_change() {
    // The positions in the PEM text of the version, the private number, the curve and that copy.
    for (at, answer) in [(38, "unknown"), (70, "no"), (140, "no"), (250, "yes")] {
        let case = Case::of("etcd-secured");
        case.edit("only/fixtures/peer/key.pem", |pem| {
            pem[at] = if pem[at] == b'A' { b'Q' } else { b'A' }
        });
        assert_eq!(case.start("only")["answer"], answer, "{at}");
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn damaged_users_are_rebuilt_from_the_log() {
    for (node, text, offset, bit) in [
        ("only", "authUsers", 8, 2),
        ("only", "authEnabled", 10, 2),
        ("only", "\x1a\x04root", 5, 2),
        ("only", "$2a$04$", 20, 2),
        ("n1", "$2a$04$", 20, 0x80),
    ] {
        let case = Case::of("etcd-secured");
        flip(&case, &format!("{node}/member/snap/db"), text, offset, bit);
        assert_eq!(problem_codes(&case.json(&format!("verify {node}"))), ["R135"], "{text}");
        assert_eq!(case.verdict(node), "no yes move-away nothing", "{text}");
        mend(&case, node);
    }
}

#[test]
fn members_may_differ_in_salts_but_not_in_roles() {
    let case = Case::of("etcd-secured");
    case.says("compare -v n1 n2 n3", 0, &["never passwords or leases"]);
    // The role's key and name change alike, so the member alone shows nothing.
    flip(&case, "n1/member/snap/db", "root\n\x04rootauthUsers", 3, 2);
    flip(&case, "n1/member/snap/db", "rootauthUsers", 3, 2);
    assert_eq!(case.verdict("n1"), "yes yes");
    case.says("compare -v n1 n2 n3", 1, &["different users or roles", "can be leader: n2, n3"]);
}

#[test]
fn damaged_pages_are_judged_by_what_a_start_reads() {
    let case = Case::of("damaged-pages");
    for (node, wanted) in [
        ("nomad-half", "no unknown repair"),
        ("nomad-key-order", "no unknown repair"),
        ("consul-covered-page", "unknown yes repair"),
        ("consul-term", "unknown yes repair"),
    ] {
        let verdict = case.verdict(node);
        assert!(verdict.starts_with(wanted), "{node}: {verdict}");
    }
}

#[test]
fn vault_is_not_unsealed_without_its_keyring() {
    let case = Case::of("vault-writes");
    flip(&case, "good/vault.db", "core/keyring", 11, 2);
    assert_eq!(problem_codes(&case.json("verify good")), ["R118"]);
    assert_eq!(case.start("good")["starts"], "no");
}
