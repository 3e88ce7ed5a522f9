//! Data of the v2 API, with which etcd 3.6 does not start. `tests/drills/refusals.py` asks that release.

use serde_json::Value;

use crate::support::case::Case;

/// The note of `verify`, if there is one. `inspect --stats` must agree.
#[track_caller]
fn note(case: &Case, node: &str) -> Option<Value> {
    let report = case.json(&format!("verify {node}"));
    assert_eq!(report["exit_code"], 0, "{report}");
    let note = report["findings"].as_array().unwrap().iter().find(|it| it["code"] == "R121");
    let stats = case.json(&format!("inspect {node} --stats"));
    assert_eq!(
        stats["result"]["blocks_upgrade"][0].as_str(),
        note.and_then(|it| it["message"].as_str())
    );
    note.cloned()
}

#[test]
fn a_v2_key_in_the_snapshot_blocks_the_upgrade() {
    let case = Case::of("etcd-v2-keys");
    let note = note(&case, "member1").unwrap();
    assert_eq!(
        (&note["severity"], &note["remedy"]["name"]),
        (&"info".into(), &"before-upgrade".into())
    );
    assert_eq!(case.verdict("member1"), "yes yes");
    case.says("verify member1 -v", 0, &["R121"]);
    assert!(!case.says("verify member1", 0, &[]).contains("R121"));
}

#[test]
fn a_v2_write_after_the_snapshot_blocks_the_upgrade() {
    let case = Case::of("etcd-v2-keys");
    case.run(0, "rm member1/member/snap/*.snap");
    assert_eq!(note(&case, "member1").unwrap()["index"], 6);
}

#[test]
fn etcds_own_v2_writes_and_a_store_of_3_6_have_no_note() {
    assert_eq!(note(&Case::of("etcd-secured"), "n1"), None);
    let case = Case::of("etcd-v2-keys");
    case.edit("member1/member/snap/db", |bytes| {
        for at in 0..bytes.len() {
            if bytes[at..].starts_with(b"clusterVersion3.4") {
                bytes[at + 16] = b'6';
            }
        }
    });
    assert_eq!(case.json("inspect member1 --stats")["result"]["blocks_upgrade"], Value::Null);
}
