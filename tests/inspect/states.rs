//! `inspect` of saved snapshots, store files and snapshot folders, and `ls` and `get` for Vault, Nomad and Dkron.

use std::fs;

use serde_json::{Value, json};

use crate::support::case::Case;
use crate::support::{SECRETS_NOTE, archives, fixtures, problem_codes, run_printed};

fn state_of(scene: &Case, command: &str) -> Value {
    scene.report(0, &format!("inspect {command}"))["result"]["state"].take()
}

fn share(state: &Value, list: &str, name: &str) -> [Option<u64>; 2] {
    let found = state[list].as_array().unwrap().iter().find(|it| it["name"] == name);
    ["count", "bytes"].map(|field| found?[field].as_u64())
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_snapshot_of_consul_is_described_and_searched() {
    let scene = Case::of("consul-small");
    let folder = "node/raft/snapshots/2-19-1798547715731";
    for path in ["saved.snap", folder, &format!("{folder}/state.bin"), "node/raft/snapshots"] {
        let (out, _) = scene.raftlog(0, &format!("inspect {path}"));
        assert!(out.starts_with("Consul snapshot at entry 19 of term 2   6 keys\n"), "{out}");
        let state = state_of(&scene, &format!("{path} --stats"));
        assert_eq!(share(&state, "by_prefix", "app/web/"), [Some(6), Some(35)]);
        assert_eq!(share(&state, "by_kind", "KVS")[0], Some(6));
        assert_eq!(
            scene.raftlog(0, &format!("inspect {path} --key app/web/k2")),
            ("keep-2\n".to_owned(), SECRETS_NOTE.to_owned())
        );
    }
    let found = |flags: &str| scene.lines("snapshot", &format!("inspect saved.snap {flags}"));
    let rows = found("--key app/web/k2");
    assert_eq!(
        [&rows[0]["key"], &rows[0]["data"], &rows[0]["index"]],
        [&json!("app/web/k2"), &json!("keep-2"), &json!(19)]
    );
    let flags =
        ["--prefix app/", "--grep keep-", "--prefix app/ --limit 2", "--key app/payments/k1"];
    assert_eq!(flags.map(|it| found(it).len()), [6, 5, 2, 0]);
    assert_eq!(scene.raftlog(0, "inspect saved.snap --prefix app/web/").0.lines().count(), 7);
    let (out, err) = scene.raftlog(0, "inspect saved.snap --key app/*");
    assert!(out.is_empty() && err.contains("--prefix app/"), "{out}{err}");
    assert_eq!(
        run_printed(&scene.dir, "cat saved.snap | raftlog inspect - --key app/web/k2").1,
        "keep-2\n"
    );
    assert!(scene.raftlog(15, "inspect saved.snap --entries").1.contains("raftlog ls saved.snap"));
}

#[test]
fn a_damaged_snapshot_is_not_described_as_a_sound_one() {
    let scene = Case::of("consul-small");
    let state = scene.dir.join("node/raft/snapshots/2-19-1798547715731/state.bin");
    let mut bytes = fs::read(&state).unwrap();
    let at = bytes.windows(6).position(|it| it == b"keep-2").unwrap();
    bytes[at] = b'K';
    fs::write(&state, bytes).unwrap();
    assert_eq!(problem_codes(&scene.report(1, "inspect node/raft/snapshots")), ["R109"]);
    assert!(scene.raftlog(1, "inspect node/raft/snapshots --key app/web/k2").1.contains("R109"));
    let saved = fs::read(scene.dir.join("saved.snap")).unwrap();
    fs::write(scene.dir.join("saved.snap"), &saved[..saved.len() - 300]).unwrap();
    scene.raftlog(1, "inspect saved.snap");
}

#[test]
fn a_snapshot_of_etcd_is_described_and_searched() {
    let scene = Case::of("etcd-snapshot-key");
    let (value, _) = scene.raftlog(0, "get snap.db /app/key-07");
    assert_eq!(scene.raftlog(0, "inspect snap.db --key /app/key-07").0, value + "\n");
    let packed = fixtures().join("etcd/cases/etcd-saved.db.gz");
    fs::write(scene.dir.join("saved.db"), archives::inflated(&packed)).unwrap();
    fs::copy(packed, scene.dir.join("saved.db.gz")).unwrap();
    for path in ["saved.db", "saved.db.gz"] {
        let state = state_of(&scene, path);
        let found = ["server", "kind", "revision", "keys"].map(|name| state[name].clone());
        assert_eq!(found, [json!("etcd"), json!("snapshot"), json!(4), json!(3)]);
        let store = scene.report(0, &format!("inspect {path} --stats"))["result"]["store"].take();
        assert_eq!(store["live_keys"], 3);
        assert_eq!(scene.lines("snapshot", &format!("inspect {path} --key app/web/k2")).len(), 1);
    }
}

/// The figures are those of `vault operator raft snapshot inspect`.
#[test]
fn vault_shows_paths_and_sizes_but_no_values() {
    let scene = Case::of("vault-mount");
    let state = state_of(&scene, "base.snap --stats");
    assert_eq!([&state["keys"], &state["index"]], [&json!(33), &json!(40)]);
    assert_eq!(share(&state, "by_prefix", "sys/policy/")[0], Some(4));
    let state = state_of(&scene, "n1/vault.db --stats");
    assert_eq!([&state["kind"], &state["index"]], [&json!("store"), &json!(49)]);
    assert!(scene.raftlog(0, "inspect n1/vault.db --key core/keyring").0.contains("encrypted"));
    assert!(scene.raftlog(15, "get n1 core/keyring").1.contains("encrypted"));
}

/// The size and the path in each line of `ls -l`.
fn sizes(scene: &Case, source: &str) -> Vec<(String, String)> {
    let (out, _) = scene.raftlog(0, &format!("ls {source} -l"));
    let row = |line: &str| (line[..9].to_owned(), line[22..].to_owned());
    out.lines().map(row).collect()
}

#[test]
fn a_replay_of_vault_and_openbao_gives_what_the_server_has_stored() {
    let scene = Case::of("vault-mount");
    assert_eq!(sizes(&scene, "n1 --before 41"), sizes(&scene, "base.snap"));
    assert_eq!(sizes(&scene, "n1"), sizes(&scene, "n1/vault.db"));
    assert_ne!(sizes(&scene, "n1"), sizes(&scene, "base.snap"));
    // Its log has transactions.
    let scene = Case::of("openbao-raft");
    let stored = sizes(&scene, "vault.db");
    fs::remove_file(scene.dir.join("vault.db")).unwrap();
    assert_eq!(sizes(&scene, "."), stored);
}

/// The figures are those of `nomad operator snapshot inspect`.
#[test]
fn nomad_shows_its_records_by_kind() {
    let scene = Case::of("nomad-saved");
    let state = state_of(&scene, "saved.snap");
    assert_eq!([&state["server"], &state["keys"]], [&json!("Nomad"), &Value::Null]);
    let kinds = ["Deployment", "ACLToken", "Namespace"].map(|kind| share(&state, "by_kind", kind));
    assert_eq!(kinds, [[2, 966], [1, 286], [1, 209]].map(|it| it.map(Some)));
    assert_eq!(scene.raftlog(0, "ls saved.snap").0.lines().count(), 15);
    let found = scene.lines("snapshot", "inspect saved.snap --key default");
    assert!(found.iter().any(|it| it["data"]["Namespace"]["Name"] == "default"), "{found:?}");
    scene.raftlog(15, "get saved.snap Job");
}

#[test]
fn the_jobs_of_dkron_are_those_that_export_prints() {
    let scene = Case::of("dkron-jobs");
    for moment in ["", " --before 88", " --before 100"] {
        let exported: Vec<Value> =
            serde_json::from_str(&scene.raftlog(0, &format!("export deleted-job{moment}")).0)
                .unwrap();
        let names: Vec<&str> = exported.iter().map(|job| job["name"].as_str().unwrap()).collect();
        assert_eq!(
            scene.raftlog(0, &format!("ls deleted-job{moment}")).0.lines().collect::<Vec<_>>(),
            names
        );
        let (job, _) = scene.raftlog(0, &format!("get deleted-job {}{moment}", names[0]));
        assert_eq!(serde_json::from_str::<Value>(&job).unwrap(), exported[0]);
    }
    scene.raftlog(10, "get deleted-job ajob-003");
    let (job, _) =
        scene.raftlog(0, "inspect deleted-job/raft/snapshots/2-59-1798304609687 --key ajob-004");
    assert!(job.contains("report number 004"), "{job}");
}
