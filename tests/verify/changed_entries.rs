//! One changed byte in a `raft.db`, which has no checksums.

use std::fs;

use serde_json::{Value, json};

use crate::support::case::Case;
use crate::support::problem_codes;

const CONSUL: &str = "raft/raft.db";
const NOMAD: &str = "server/raft/raft.db";

/// The report on the node if the byte at `offset` from the first `text` in entry `index` is changed.
fn changed(case: &Case, (log, index): (&str, u64), text: &[u8], offset: usize, by: u8) -> Value {
    let listing = case.says(&format!("inspect . --index {index} --json"), 0, &[]);
    let entry: Value = listing.lines().nth(1).unwrap().parse().unwrap();
    let start = usize::try_from(entry["place"]["offset_bytes"].as_u64().unwrap()).unwrap();
    let flip_at = |at: usize| case.edit(log, |bytes| bytes[at] ^= by);
    let bytes = fs::read(case.dir.join(log)).unwrap();
    let at = start + bytes[start..].windows(text.len()).position(|it| it == text).unwrap() + offset;
    flip_at(at);
    let report = case.json("verify .");
    flip_at(at);
    report
}

fn answer(report: &Value) -> &Value {
    &report["result"]["stores"][0]["start"]["answer"]
}

/// Each change is a text, an offset from it, the bits to flip, and the answer.
#[track_caller]
fn assert_found(case: &Case, entry: (&str, u64), changes: &[(&[u8], usize, u8, &str)]) {
    for (text, offset, by, wanted) in changes {
        let report = changed(case, entry, text, *offset, *by);
        let mut findings = report["findings"].as_array().unwrap().iter();
        let found = findings.find(|it| it["code"] == "R122").unwrap_or(&Value::Null);
        let severity = if *wanted == "no" { "error" } else { "warning" };
        assert_eq!(
            json!([answer(&report), found["index"], found["severity"]]),
            json!([wanted, entry.1, severity]),
            "{} {by}: {report}",
            text.escape_ascii()
        );
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_changed_request_of_consul_is_found() {
    assert_found(
        &Case::of("keyring-consul"),
        (CONSUL, 20),
        &[
            (b"\xa4Data", 4, 1, "no"),
            (b"\xa4Type", 5, 1, "no"),
            (b"\xa4Type", 5, 2, "no"),
            (b"\xa5Flags", 0, 1, "no"),
            (b"\x02\x84", 0, 0x20, "no"),
            (b"\x02\x84", 0, 0x40, "unknown"),
            (b"DirEnt", 0, 0x40, "unknown"),
            (b"\xa3set", 3, 0x10, "unknown"),
        ],
    );
}

/// The fixture `name`, with its `node` as the working directory.
fn inside(name: &str, node: &str) -> Case {
    Case::of(name).below(node)
}

#[test]
fn a_changed_session_of_consul_is_found() {
    assert_found(
        &inside("skips", "c-query2"),
        (CONSUL, 7),
        &[
            (b"create", 0, 1, "unknown"),
            (b"\xa2ID", 1, 1, "unknown"),
            (b"\xa7Session", 8, 0x20, "no"),
        ],
    );
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_changed_acl_of_consul_is_found() {
    // Later entries are large, and would slow each check down.
    let case = Case::of("consul-sessions");
    case.says("rewind n1 --before 8 --out short", 0, &[]);
    let case = case.below("short");
    // A changed type makes it a deletion of tokens or policies, or a change or deletion of roles.
    let (tokens, policies) = (b"\x11\x84", b"\x13\x81");
    assert_found(
        &case,
        (CONSUL, 6),
        &[(b"SecretID", 0, 1, "unknown"), (tokens, 0, 17 ^ 18, "unknown")],
    );
    assert_found(
        &case,
        (CONSUL, 4),
        &[
            (b"Rules", 0, 1, "unknown"),
            (policies, 0, 19 ^ 20, "unknown"),
            (policies, 0, 19 ^ 23, "unknown"),
            (policies, 0, 19 ^ 24, "unknown"),
        ],
    );
}

#[test]
fn dkron_skips_a_command_that_has_become_a_noop_and_stops_at_other_changes() {
    let case = inside("dkron-damage", "healthy");
    for (text, offset, by, starts) in [
        (b"\xa4Type", 5, 1, "yes"),
        (b"\xa4Type", 5, 0x20, "unknown"),
        (b"\xa4Data", 4, 1, "unknown"),
    ] {
        let report = changed(&case, ("raft/raft.db", 55), text, offset, by);
        let start = &report["result"]["stores"][0]["start"];
        assert_eq!(
            json!([problem_codes(&report).contains(&"R122"), start["answer"], start["starts"]]),
            json!([true, "no", starts]),
            "{report}"
        );
    }
}

/// Consul 1.7.3 answers such a transaction with 409, but only after it has logged it.
#[test]
fn a_wrong_verb_in_a_transaction_may_be_the_mistake_of_a_client() {
    let case = Case::of("consul-sessions");
    case.edit("n1/raft/raft.db", |bytes| {
        let at = bytes.windows(9).position(|it| it == b"\xa4Verb\xa3get").unwrap();
        bytes[at + 6] = b'G';
    });
    assert_eq!(case.verdict("n1"), "yes yes");
}

#[test]
fn a_changed_request_of_nomad_is_found() {
    assert_found(
        &Case::of("value-nomad"),
        (NOMAD, 124),
        &[
            (b"\xa4Type", 5, 0x20, "no"),
            (b"\x87\xa9Auth", 0, 0x20, "no"),
            (b"\xa5KeyID", 12, 1, "unknown"),
        ],
    );
    // The snapshot has the result of this one.
    let report = changed(&Case::of("value-nomad"), (NOMAD, 119), b"\xa4Type", 5, 1);
    assert_eq!(answer(&report), "yes");
}

#[test]
fn zeros_among_the_fields_of_an_inner_struct_stop_nomad() {
    let case = Case::of("keyring-nomad");
    case.edit(NOMAD, |bytes| {
        // This is in autopilot's configuration, whose fields raftlog does not know.
        while let Some(at) = bytes.windows(10).position(|it| it == b"\xa9MinQuorum") {
            bytes[at..at + 24].fill(0);
        }
    });
    assert_eq!(problem_codes(&case.json("verify .")), ["R122"]);
    assert_eq!(case.start(".")["answer"], "no");
}

#[test]
fn a_log_that_is_cut_before_its_freelist_stops_consul_and_loses_nothing() {
    let case = Case::of("keyring-consul");
    case.edit(CONSUL, |bytes| bytes.truncate(10 * 4096));
    assert_eq!(case.verdict("."), "no unknown repair nothing");
    case.says("repair . --out ../repaired.db", 0, &[]);
}

#[test]
fn an_only_voter_starts_although_an_entry_has_lost_its_term() {
    let report = changed(&Case::of("keyring-consul"), (CONSUL, 20), b"\xa4Term", 3, 0x10);
    assert_eq!((problem_codes(&report), answer(&report)), (vec!["R102"], &json!("yes")));
}

#[test]
fn an_only_voter_starts_without_the_bucket_of_its_term() {
    let case = Case::of("keyring-consul");
    case.edit(CONSUL, |bytes| {
        while let Some(at) = bytes.windows(5).position(|it| it == b"conf\0") {
            bytes[at] ^= 1;
        }
    });
    assert_eq!(case.verdict("."), "unknown yes repair nothing");
    case.run(0, "tar -cf ./02:10.tar raft serf node-id");
    let remedy = case.json("verify 02:10.tar")["findings"][0]["remedy"].take();
    assert_eq!(remedy["name"], "unpack");
    let command = remedy["steps"][0]["command"].as_str().unwrap();
    // Without the slash, tar would take the name for that of a file on another host.
    assert!(command.contains("./02:10.tar"), "{command}");
    case.run(0, command);
    assert_eq!(case.start("02:10.tar.unpacked")["remedy"]["name"], "repair");
}

#[test]
fn a_log_from_before_the_snapshot_has_lost_what_followed() {
    let case = Case::of("value-nomad");
    let old = case.dir.join("server/raft/snapshots/2-120-1798375089136");
    let meta = fs::read_to_string(old.join("meta.json")).unwrap();
    let meta = meta.replace("2-120-", "3-200-").replace(":120", ":200");
    fs::write(old.join("meta.json"), meta.replace("Term\":2", "Term\":3")).unwrap();
    fs::rename(&old, old.with_file_name("3-200-1798375089136")).unwrap();
    assert_eq!(case.verdict("."), "no yes repair unproven-entries");
    let steps = case.json("repair . --out ../repaired.db")["next"].to_string();
    let order = ["acknowledged writes", "raftlog apply "].map(|it| steps.find(it).expect(&steps));
    assert!(order.is_sorted(), "{steps}");
}

#[test]
fn an_only_nomad_without_its_id_may_not_lead() {
    let case = Case::of("value-nomad");
    case.remove("server/node-id");
    assert_eq!(problem_codes(&case.json("verify .")), ["R121"]);
    case.says("compare .", 3, &["cannot elect a leader"]);
}
