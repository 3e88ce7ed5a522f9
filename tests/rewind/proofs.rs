//! What `rewind` must prove: that nothing depends on a skipped entry, and that a base fills a hole.

use raftlog::model::LogIndex;
use raftlog::store::servers::listed;
use raftlog::store::servers::undo::Skipped;
use serde_json::{Value, json};

use crate::support::case::Case;

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_skip_without_proof_names_the_entry_in_the_way_and_a_cut_that_works() {
    let case = Case::of("skips");
    for (node, index, in_the_way) in [
        ("c-replace", 8, 9),
        ("c-renkey", 8, 9),
        ("c-renkey2", 10, 11),
        ("c-query2", 9, 10),
        ("c-chkmove", 10, 11),
        ("c-tree", 8, 9),
        ("n-tag", 9, 10),
        ("n-tag2", 9, 10),
        ("n-nsdel", 10, 11),
        ("n-nsjob", 10, 11),
        ("e-compact --base e-compact.snap", 8, 9),
        ("e-comp3 --base e-comp3.snap", 8, 9),
    ] {
        let report = case.json(&format!("rewind {node} --skip {index} --out new"));
        assert_eq!(report["exit_code"], 12, "{node}");
        let message = report["error"]["message"].as_str().unwrap();
        assert!(message.contains(&format!(": entry {in_the_way}")), "{message}");
        assert!(
            case.attempt(report["next"][0]["command"].as_str().unwrap()).status.success(),
            "{node}"
        );
    }
}

#[test]
fn a_deletion_is_skipped_under_unrelated_traffic() {
    let case = Case::of("skips");
    for skip in [
        "c-everyday --skip 9",
        "n-everyday --skip 11",
        "n-everyday --skip 12",
        "e-everyday --skip 8 --base e-everyday.snap",
    ] {
        case.says(&format!("rewind {skip} --dry-run"), 0, &[]);
    }
    Case::of("dkron-jobs").says(
        "rewind deleted-job --skip 141 --base deleted-job --dry-run",
        0,
        &[],
    );
}

#[test]
fn a_backup_names_the_member_whose_first_entry_is_lost() {
    let case = Case::of("bases");
    for (node, cut) in [("consul-no-first", 67), ("nomad-no-first", 61)] {
        let rewind = format!("raftlog rewind {node} --before {cut} --base BACKUP --out {node}.new");
        assert_eq!(case.rebuild(node, &rewind, &format!("{node}.tar.gz")), cut - 1);
    }
}

#[test]
fn a_backup_that_ends_in_the_hole_is_used_to_its_end() {
    let case = Case::of("bases");
    let report = case.json("rewind nomad-hole --before 61 --base nomad-no-first.tar.gz --out new");
    assert_eq!(report["exit_code"], 12);
    let shorter = report["next"][1]["command"].as_str().unwrap().replace("--dry-run", "--out new");
    assert_eq!(case.rebuild("nomad-hole", &shorter, ""), 31);
}

#[test]
fn the_file_that_a_member_was_restored_from_serves_once_it_is_restored_again() {
    let case = Case::of("bases");
    case.refuses("etcd --before 8 --base etcd.snap", "snapshot restore");
    let report = case.json("rewind etcd --before 8 --base etcd-again --out new");
    assert_eq!(
        (&report["exit_code"], &report["result"]["state_from"]),
        (&json!(0), &json!("etcd-again"))
    );
}

fn is_independent(server: &str, payload: &[u8], later: &[u8]) -> bool {
    let undo = listed(|it| it.id == server)[0].operation.undo.unwrap();
    let skipped = Skipped { index: LogIndex(9), payload, read: &|_| None, earlier_revision: 0 };
    (undo.independent_of)(&skipped)(later)
}

/// A short protobuf field with a length.
fn field(number: u8, bytes: &[u8]) -> Vec<u8> {
    [&[(number << 3) | 2, u8::try_from(bytes.len()).unwrap()], bytes].concat()
}

#[test]
fn neither_the_key_of_an_engine_nor_a_secret_that_was_read_is_skipped() {
    const PUT: u8 = 2;
    const VERIFY_READ: u8 = 16;
    let command = |operation: u8, key: &str| {
        let key = field(3, format!("logical/mount/{key}").as_bytes());
        field(1, &[vec![1 << 3, operation], key].concat())
    };
    for (skipped, operation, wanted) in [
        ("config/db", PUT, true),
        ("config/ca_private_key", PUT, false),
        ("config/ca_bundle", PUT, false),
        ("policy/transit", PUT, false),
        ("store/versions/1", PUT, false),
        ("other", VERIFY_READ, true),
        ("app", VERIFY_READ, false),
    ] {
        let found = is_independent("openbao", &command(PUT, skipped), &command(operation, "app"));
        assert_eq!(found, wanted, "{skipped}");
    }
}

#[test]
fn a_job_of_dkron_is_not_skipped_before_its_child() {
    const SET_JOB: u8 = 0;
    let set =
        |name: &[u8], parent: &[u8]| [vec![SET_JOB], field(1, name), field(15, parent)].concat();
    assert!(is_independent("dkron", &set(b"job", b"top"), &set(b"child", b"other")));
    assert!(!is_independent("dkron", &set(b"job", b"top"), &set(b"child", b"job")));
}

#[test]
fn a_job_of_nomad_is_not_skipped_before_a_preemption() {
    const JOB_REGISTER: u8 = 4;
    const APPLY_PLAN_RESULTS: u8 = 13;
    let command = |kind: u8, body: Value| [vec![kind], rmp_serde::to_vec(&body).unwrap()].concat();
    let job = command(JOB_REGISTER, json!({"Job": {"ID": "web"}}));
    for (list, wanted) in
        [("AllocsUpdated", true), ("AllocsPreempted", false), ("NodePreemptions", false)]
    {
        let plan = command(APPLY_PLAN_RESULTS, json!({list: [{"ID": "a"}]}));
        assert_eq!(is_independent("nomad", &job, &plan), wanted, "{list}");
    }
}
