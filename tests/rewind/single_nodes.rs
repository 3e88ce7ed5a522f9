//! An only voter hears of the rewind that keeps most, before any remedy that loses more.

use std::fs;

use serde_json::{Value, json};

use crate::support::case::Case;

pub(crate) fn commands(report: &Value) -> Vec<&str> {
    report["next"].as_array().unwrap().iter().filter_map(|it| it["command"].as_str()).collect()
}

impl Case {
    /// Runs a printed rebuild, and the step that installs its result. Returns the last entry that is kept.
    #[track_caller]
    pub(crate) fn rebuild(&self, node: &str, rewind: &str, backup: &str) -> Value {
        let done = self.attempt(&format!("{} --json", rewind.replace("BACKUP", backup)));
        let report: Value = serde_json::from_slice(&done.stdout).unwrap();
        if report["change"]["effect"] != "applied" {
            let apply = commands(&report).into_iter().find(|it| it.starts_with("raftlog apply "));
            assert!(apply.is_some_and(|it| self.attempt(it).status.success()), "{report}");
        }
        assert_eq!(self.verdict(node), "yes yes");
        match report["command"] == "rewind" {
            true => report["result"]["last_index"].clone(),
            false => {
                self.json(&format!("inspect {node}"))["result"]["groups"][0]["last_index"].take()
            }
        }
    }
}

#[test]
fn an_older_backup_fills_a_hole() {
    let case = Case::of("only-voters");
    let report = case.json("repair consul --out new");
    assert_eq!(report["remedy"]["name"], "rebuild");
    assert_eq!(case.rebuild("consul", commands(&report)[0], "consul.tar.gz"), 66);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn without_a_backup_all_before_the_hole_is_kept_and_so_is_the_gossip_key() {
    const KEYS: &str = r#"["AAAAAAAAAAAAAAAAAAAAAA=="]"#;
    let case = Case::of("only-voters");
    for node in ["nomad", "nomad-bare"] {
        let keyring = case.dir.join(node).join("server/serf.keyring");
        fs::write(&keyring, KEYS).unwrap();
        let report = case.json(&format!("repair {node} --out {node}.new"));
        assert_eq!(case.rebuild(node, commands(&report)[1], ""), 37);
        assert_eq!(fs::read_to_string(keyring).unwrap(), KEYS);
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_lost_store_beside_a_damaged_log_is_rebuilt() {
    let case = Case::of("only-voters");
    case.says("repair etcd --out text -v", 4, &["leaves out the entries after 10"]);
    let report = case.json("repair etcd --out new");
    assert_eq!(report["result"]["left_in_source"], json!([{"first": 17, "last": 45}]));
    assert_eq!(case.rebuild("etcd", commands(&report)[0], "etcd.snap"), 45);
    case.says("verify etcd-restored", 1, &["after this cluster was restored"]);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_damaged_or_missing_state_file_is_rebuilt() {
    let [damaged, missing] = ["vault-mount"; 2].map(Case::of);
    damaged.zero("n1/vault.db", 0, 8192);
    missing.remove("n1/vault.db");
    for case in [damaged, missing] {
        let [verified, repaired] = ["verify n1", "repair n1 --out new"].map(|it| case.json(it));
        assert_eq!(commands(&verified)[0], "raftlog repair n1 --in-place");
        assert!(commands(&repaired)[0].contains("--before 50 --out"), "{repaired}");
        assert_eq!(case.rebuild("n1", commands(&verified)[0], ""), 49);
        case.run(0, "raftlog revert n1");
        assert_eq!(
            case.rebuild("n1", "raftlog repair n1 --in-place --base BACKUP", "base.snap"),
            49
        );
    }
}

#[test]
fn one_of_several_voters_is_not_rebuilt() {
    let case = Case::of("consul-chunk");
    case.zero("n1/raft/raft.db", 0, 4096);
    let report = case.json("repair n1 --out new");
    assert!(commands(&report).iter().all(|it| !it.starts_with("raftlog rewind")), "{report}");
}

#[test]
fn the_codes_that_advise_a_backup_name_a_repair_from_it() {
    let case = Case::of("only-voters");
    for code in ["R101", "R107", "R109", "R115", "R118", "R119"] {
        case.says(&format!("explain {code}"), 0, &["--in-place", "--base"]);
    }
}

#[test]
fn a_secret_with_a_field_called_data_is_not_overwritten() {
    let case = Case::of("vault-mount");
    let report = case.json("rewind n1 --before 49 --base base.snap --out copy");
    let step = commands(&report).into_iter().find(|it| it.contains("kv put")).unwrap();
    for (field, is_copied) in [("data", false), ("database", true), ("data x", true)] {
        let vault =
            format!("vault() {{ case $2 in get) echo '{field}    x';; put) cat > put;; esac; }}");
        let done = case.attempt(&format!("{vault}; COPY=a CLUSTER=b SECRET=c; {step}"));
        assert_eq!((done.status.success(), case.dir.join("put").exists()), (is_copied, is_copied));
    }
}

/// Runs all steps of a repair, and returns its result.
fn repair_and_swap(case: &Case, node: &str) -> Value {
    let report = case.json(&format!("repair {node} --out new"));
    let steps = commands(&report);
    assert_eq!(steps.last(), Some(&format!("raftlog verify {node}").as_str()), "{report}");
    for step in steps.iter().filter(|it| it.starts_with("raftlog apply ")) {
        case.run(0, step);
    }
    report["result"].clone()
}

/// Changes the bytes from each copy of `key` on.
fn edit_at(case: &Case, file: &str, key: &[u8], change: impl Fn(&mut [u8])) {
    case.edit(file, |bytes| {
        for at in 0..crate::support::used_len(bytes) {
            if bytes[at] == key[0] && bytes[at..].starts_with(key) {
                change(&mut bytes[at..]);
            }
        }
    });
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_repaired_log_gets_the_term_of_its_entries() {
    let case = Case::of("vault-mount");
    case.zero("n1/raft/raft.db", 0, 8192);
    let result = repair_and_swap(&case, "n1");
    assert!(result["state"] == "lost" && result["raised_term"].as_u64() > Some(1), "{result}");
    assert_eq!(case.verdict("n1"), "yes yes");

    let case = Case::of("nomad-wal");
    case.remove("server/raft/wal/wal-meta.db");
    assert!(case.json("repair . --out new")["result"]["raised_term"].as_u64() > Some(1));
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_missing_or_low_term_forbids_a_start_until_it_is_raised() {
    let [missing, low] = ["vault-mount"; 2].map(Case::of);
    // The name of the bucket is followed by its header, and by a page that counts its keys.
    edit_at(&missing, "n1/raft/raft.db", b"conf\0\0\0\0", |bucket| bucket[4 + 16 + 10] = 0);
    edit_at(&low, "n1/raft/raft.db", b"CurrentTerm", |row| row[11 + 7] = 1);
    for (case, state) in [(missing, "lost"), (low, "commit-before")] {
        case.says("verify n1", 1, &[]);
        assert_eq!(case.verdict("n1"), "unknown unknown repair vote");
        assert_eq!(repair_and_swap(&case, "n1")["state"], state);
        assert_eq!(case.verdict("n1"), "yes yes");
    }
}

#[test]
fn one_of_several_voters_gets_a_term_only_for_a_recovery() {
    let case = Case::of("dkron-3node");
    case.zero("n1/raft/raft.db", 0, 8192);
    assert_eq!(case.json("repair n1 --out new")["result"]["raised_term"], Value::Null);
    case.run(0, "mv new n1/raft/raft.db");
    assert_eq!(case.verdict("n1"), "unknown unknown rejoin own-copy");
    let peers = r#"[{"id": "n1", "address": "127.0.0.1:16868"}]"#;
    fs::write(case.dir.join("n1/raft/peers.json"), peers).unwrap();
    assert_eq!(case.json("repair n1 --out new")["result"]["raised_term"], 4);
}

#[test]
fn a_start_on_the_snapshot_alone_gets_an_empty_log() {
    let case = Case::of("only-voters");
    let empty = "raftlog repair consul --in-place --remedy start";
    case.says("repair consul --out new -v", 4, &[empty]);
    case.remove("consul/raft/raft.db");
    case.says("verify consul", 1, &["Do not start the server yet", empty]);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_own_store_bridges_a_hole() {
    let case = Case::of("etcd-only-member-intact-tail");
    let report = case.json("repair n1 --out new");
    assert_eq!(case.rebuild("n1", commands(&report)[0], ""), 650);
}

#[test]
fn a_store_from_before_the_cut_has_no_revision_for_it() {
    let case = Case::of("etcd-only-member-intact-tail");
    let log = "n1/member/wal/0000000000000000-0000000000000000.wal";
    edit_at(&case, log, b"k630.k630", |value| value[..9].fill(1));
    let report = case.json("rewind n1 --before 651 --dry-run");
    assert!(report["error"].is_object() && !report.to_string().contains("--rev="), "{report}");
}

#[test]
fn a_log_with_a_hole_does_not_stand_in_for_a_broken_snapshot() {
    let case = Case::of("only-voters");
    case.zero("consul/raft/snapshots/2-16-1798448239464/state.bin", 0, 64);
    for (command, name) in [("verify consul", "rebuild"), ("repair consul --out new", "rebuild")] {
        let report = case.json(command);
        let broken = report["findings"].as_array().unwrap().iter().find(|it| it["code"] == "R109");
        assert_eq!(broken.unwrap()["remedy"]["name"], name);
    }
}

#[test]
fn a_lost_store_is_rebuilt_up_to_the_hole_without_a_backup() {
    let case = Case::of("only-voters");
    let report = case.json("repair etcd --out new");
    assert_eq!(case.rebuild("etcd", commands(&report)[1], ""), 10);
}
