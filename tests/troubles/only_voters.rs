//! An only voter hears of the rewind that keeps most, before any remedy that loses more.

use std::fs;
use std::process::{Command, Output};

use serde_json::{Value, json};

use crate::troubles::Case;

fn commands(report: &Value) -> Vec<&str> {
    report["next"].as_array().unwrap().iter().filter_map(|it| it["command"].as_str()).collect()
}

impl Case {
    pub(super) fn shell(&self, command: &str) -> Output {
        let script =
            format!("raftlog() {{ '{}' \"$@\"; }}; {command}", env!("CARGO_BIN_EXE_raftlog"));
        Command::new("sh").args(["-c", &script]).current_dir(&self.dir).output().unwrap()
    }

    /// Runs a printed rewind, and the steps that it prints. Returns the last entry that is kept.
    #[track_caller]
    fn rebuild(&self, node: &str, rewind: &str, backup: &str) -> Value {
        let done = self.shell(&format!("{} --json", rewind.replace("BACKUP", backup)));
        let report: Value = serde_json::from_slice(&done.stdout).unwrap();
        let swap = commands(&report).pop().unwrap();
        assert!(self.shell(swap).status.success(), "{report}");
        assert_eq!(self.verdict(node), "yes yes");
        report["result"]["last_index"].clone()
    }
}

#[test]
fn an_older_backup_fills_a_hole() {
    let case = Case::of("only-voters");
    let report = case.json("repair consul --out new");
    assert_eq!(report["remedy"]["name"], "start");
    assert_eq!(case.rebuild("consul", commands(&report)[0], "consul.tar.gz"), 66);
}

#[test]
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
fn a_lost_store_beside_a_damaged_log_is_rebuilt() {
    let case = Case::of("only-voters");
    case.says("repair etcd --out text", 4, &["to continue without the missing entries"]);
    let report = case.json("repair etcd --out new");
    assert_eq!(report["result"]["left_in_source"], json!([{"first": 17, "last": 45}]));
    assert_eq!(case.rebuild("etcd", commands(&report)[0], "etcd.snap"), 45);
    case.says("verify etcd-restored", 1, &["after this cluster was restored"]);
}

#[test]
fn a_damaged_or_missing_state_file_is_rebuilt() {
    let [damaged, missing] = ["vault-mount"; 2].map(Case::of);
    damaged.zero("n1/vault.db", 0, 8192);
    missing.remove("n1/vault.db");
    for case in [damaged, missing] {
        let [verified, repaired] = ["verify n1", "repair n1 --out new"].map(|it| case.json(it));
        assert_eq!(commands(&verified)[0], commands(&repaired)[0]);
        assert_eq!(case.rebuild("n1", commands(&verified)[0], "base.snap"), 49);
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
fn the_codes_that_advise_a_backup_name_rewind() {
    let case = Case::of("only-voters");
    for code in ["R101", "R107", "R109", "R115", "R118", "R119"] {
        case.says(&format!("explain {code}"), 0, &["rewind", "--base"]);
    }
}

#[test]
fn a_secret_with_a_field_called_data_is_not_overwritten() {
    let case = Case::of("vault-mount");
    let report = case.json("rewind n1 --before 49 --base base.snap --out copy");
    let step = commands(&report).into_iter().find(|it| it.contains("kv put")).unwrap();
    for (field, is_copied) in [("data", false), ("database", true)] {
        let vault =
            format!("vault() {{ case $2 in get) echo '{field}    x';; put) cat > put;; esac; }}");
        let done = case.shell(&format!("{vault}; COPY=a CLUSTER=b SECRET=c; {step}"));
        assert_eq!((done.status.success(), case.dir.join("put").exists()), (is_copied, is_copied));
    }
}
