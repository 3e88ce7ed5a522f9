//! Tests data directories of real servers: which program and node they belong to, which log the
//! server opens, and what each command does with them.

use std::fs;
use std::path::{Path, PathBuf};

use serde_json::Value;

use crate::support::archives::unpack;
use crate::support::codes::{LEFTOVER, SERVER_REFUSES, UNKNOWN_MEMBERS};
use crate::support::{
    copy_tree, problem_codes, raftlog, raftlog_path, redb, result_of, run_json, text,
};

/// Unpacks a fixture and returns the path of `dir` in it.
fn unpack_dir(temp: &Path, fixture: &str, dir: &str) -> PathBuf {
    unpack(fixture, temp);
    temp.join(dir)
}

#[test]
fn inspect_names_the_product_the_node_and_who_opens_the_log() {
    let temp = tempfile::tempdir().expect("directory");
    for (fixture, dir, product, node, opened) in [
        ("dkron-single", "dkron-single", "dkron", Some("alpha"), "Dkron (default BoltDB backend)"),
        ("dkron-3node", "dkron-3node/n2", "dkron", Some("n2"), "Dkron (default BoltDB backend)"),
        (
            "dkron-fastlog-single",
            "dkron-fastlog-single",
            "dkron",
            Some("alpha"),
            "Dkron Pro with `--fast`",
        ),
        (
            "nomad-bolt",
            "nomad-bolt",
            "nomad",
            Some("6566f5d2-8180-3835-2996-a2199aef1e65"),
            "with raft_logstore wal it refuses",
        ),
        ("openbao-raft", "openbao-raft", "openbao", Some("vault-a"), "by OpenBao"),
        (
            "filesnapshots",
            "snap/snap10_log11",
            "hashicorp",
            None,
            "by servers that use raft-boltdb",
        ),
    ] {
        let dir = unpack_dir(temp.path(), fixture, dir);
        let (code, report) = run_json(&["inspect", text(&dir)]);
        assert_eq!(code, 0, "{report:#}");
        let layout = &report["source"]["layout"];
        assert_eq!(layout["product"], product, "{fixture}");
        assert_eq!(layout["node"].as_str(), node, "{fixture}");
        let words = layout["opened"].as_str().expect("words");
        assert!(words.contains(opened), "{fixture}: {words}");
        let (_, shown, _) = result_of(&raftlog(["inspect", text(&dir)]));
        let used_by = format!("used by    {}", words.trim_start_matches("by "));
        assert!(shown.lines().any(|line| line == used_by), "{shown}");
        let headline = shown.lines().next().expect("a line");
        let name = match product {
            "dkron" => "Dkron",
            "nomad" => "Nomad",
            "openbao" => "OpenBao",
            _ => "hashicorp/raft",
        };
        assert!(headline.starts_with(&format!("{name} data directory")), "{headline}");
        if let Some(node) = node {
            assert!(headline.contains(&format!("data directory, node {node}")), "{headline}");
        }
    }
}

/// Runs a command with `dir` as the current directory. Returns its exit code and its JSON.
fn run_in(dir: &Path, arguments: &[&str]) -> (i32, Value) {
    let run = std::process::Command::new(raftlog_path())
        .args(arguments)
        .arg("--json")
        .current_dir(dir)
        .output();
    let (code, out, err) = result_of(&run.expect("raftlog runs"));
    (code, serde_json::from_str(&out).unwrap_or_else(|error| panic!("{error}: {out}{err}")))
}

#[test]
fn a_relative_path_to_a_log_finds_its_data_directory() {
    let temp = tempfile::tempdir().expect("directory");
    let dkron = unpack_dir(temp.path(), "dkron-3node", "dkron-3node/n3");
    let bao = unpack_dir(temp.path(), "openbao-raft", "openbao-raft");
    let nomad = unpack_dir(temp.path(), "nomad-bolt", "nomad-bolt");
    for (dir, product) in [(&dkron, "dkron"), (&bao, "openbao"), (&nomad, "nomad")] {
        let inner = if product == "nomad" { dir.join("server") } else { dir.clone() };
        let raft = inner.join("raft");
        for (from, path) in
            [(&raft, "raft.db"), (&raft, "./raft.db"), (&raft, "."), (&inner, "raft/raft.db")]
        {
            let (code, report) = run_in(from, &["inspect", path]);
            let case = format!("{product} {path}: {report:#}");
            let layout = &report["source"]["layout"];
            assert_eq!((code, layout["product"].as_str()), (0, Some(product)), "{case}");
            assert!(layout["node"].is_string(), "{case}");
            let has_snapshot = report["result"]["groups"][0]["snapshot"].is_object();
            assert_eq!(has_snapshot, product != "dkron", "{case}");
        }
    }
    // Even with a relative path, raftlog notices a second log in the directory.
    fs::copy(dkron.join("raft/raft.db"), dkron.join("raft/raft.db.old")).expect("a copy");
    let (code, report) = run_in(&dkron.join("raft"), &["verify", "raft.db"]);
    assert_eq!((code, problem_codes(&report)), (3, vec![LEFTOVER]), "{report:#}");
    // Give OpenBao a log with append times in the old form, which it cannot read. raftlog then
    // refuses a migration that would keep this form.
    let (code, report) = run_in(
        &bao.join("raft"),
        &["migrate", "raft.db", "../old.db", "--to", "boltdb", "--time-form", "old"],
    );
    assert_eq!(code, 0, "{report:#}");
    fs::rename(bao.join("old.db"), bao.join("raft/raft.db")).expect("renamed");
    let migrate = ["migrate", "raft.db", "../new.db", "--to", "boltdb"];
    let (code, report) = run_in(&bao.join("raft"), &migrate);
    assert_eq!((code, report["error"]["kind"].as_str()), (12, Some("refused")), "{report:#}");
}

#[test]
fn append_times_that_the_server_cannot_read_are_reported() {
    let temp = tempfile::tempdir().expect("directory");
    // The last two fields are the number of entries with an append time, and the first such entry's
    // index.
    for (fixture, form, count, first) in
        [("dkron-single", "new", 612, 2), ("openbao-raft", "old", 64, 1)]
    {
        let dir = unpack_dir(temp.path(), fixture, fixture);
        let (log, other) = (dir.join("raft/raft.db"), temp.path().join(form));
        assert_eq!(run_json(&["verify", text(&dir)]).0, 0, "{fixture}");
        let arguments =
            ["migrate", text(&dir), text(&other), "--to", "boltdb", "--time-form", form];
        assert_eq!(run_json(&arguments).0, 0, "{fixture}");
        fs::rename(&other, &log).expect("renamed");
        let (code, report) = run_json(&["verify", text(&dir)]);
        assert_eq!((code, problem_codes(&report)), (3, vec![SERVER_REFUSES]), "{report:#}");
        let finding = &report["findings"][0];
        let words = finding["message"].as_str().expect("words");
        assert!(words.starts_with(&format!("{count} append times are in the {form} form")));
        assert_eq!((&finding["index"], &finding["severity"]), (&first.into(), &"warning".into()));
        assert!(finding["place"].is_object(), "{finding:#}");
        assert_eq!(run_json(&["verify", "--strict", text(&dir)]).0, 1, "{fixture}");
        // With `--alone`, raftlog does not know which server the log belongs to.
        assert_eq!(run_json(&["verify", "--alone", text(&log)]).0, 0, "{fixture}");
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_raft_wal_data_directory_is_recognised_and_backed_up() {
    let temp = tempfile::tempdir().expect("directory");
    let dir = unpack_dir(temp.path(), "nomad-wal", "nomad-wal");
    let (code, report) = run_json(&["inspect", text(&dir)]);
    assert_eq!(code, 0, "{report:#}");
    assert_eq!(report["result"]["groups"][0]["last_index"], 76);
    let layout = &report["source"]["layout"];
    assert_eq!(layout["product"], "nomad");
    assert_eq!(layout["node"], "838d735a-1948-1dd0-d6ad-77d0f822698e");
    assert!(layout["opened"].as_str().is_some_and(|words| words.contains("raft_logstore wal")));
    let archive = temp.path().join("nomad.tar.gz");
    let (code, report) = run_json(&["backup", text(&dir), text(&archive)]);
    assert_eq!(code, 0, "{report:#}");
    let restored = temp.path().join("restored");
    let (code, _) = run_json(&["restore", text(&archive), text(&restored)]);
    assert_eq!(code, 0);
    let segment = "server/raft/wal/00000000000000000001-0000000000000000.wal";
    for file in [segment, "server/raft/peers.info", "server/serf/snapshot"] {
        let same =
            fs::read(dir.join(file)).expect("file") == fs::read(restored.join(file)).unwrap();
        assert!(same, "{file}");
    }
}

#[test]
fn consul_and_vault_layouts_are_not_mistaken_for_nomad() {
    let temp = tempfile::tempdir().expect("directory");
    let log = unpack_dir(temp.path(), "nomad-bolt", "nomad-bolt").join("server/raft/raft.db");
    let consul = temp.path().join("consul");
    fs::create_dir_all(consul.join("raft/snapshots")).expect("directories");
    fs::create_dir_all(consul.join("serf")).expect("directories");
    fs::copy(&log, consul.join("raft/raft.db")).expect("log");
    fs::write(consul.join("raft/peers.info"), "text").expect("file");
    fs::write(consul.join("serf/local.snapshot"), "text").expect("file");
    fs::write(consul.join("node-id"), "1c6e2a3e-0000-4000-8000-000000000001\n").expect("file");
    let (code, report) = run_json(&["inspect", text(&consul)]);
    // Consul cannot read the append times in this Nomad log, the node id matches no member, and a
    // request has a type that Consul lacks.
    assert_eq!((code, problem_codes(&report)), (3, vec![SERVER_REFUSES, UNKNOWN_MEMBERS, "R130"]));
    let layout = &report["source"]["layout"];
    assert_eq!(layout["product"], "consul");
    assert_eq!(layout["node"], "1c6e2a3e-0000-4000-8000-000000000001");
    assert_eq!(layout["opened"], "by Consul");
    // OpenBao's `vault.db` looks like Vault's, and this log has no command that only OpenBao
    // writes, so the directory is detected as Vault.
    let bao = unpack_dir(temp.path(), "openbao-raft", "openbao-raft");
    let vault = temp.path().join("vault");
    fs::create_dir_all(vault.join("raft")).expect("directories");
    fs::copy(bao.join("vault.db"), vault.join("vault.db")).expect("state");
    fs::copy(&log, vault.join("raft/raft.db")).expect("log");
    let (_, report) = run_json(&["inspect", text(&vault)]);
    assert_eq!(report["source"]["layout"]["product"], "vault");
    assert_eq!(report["source"]["layout"]["opened"], "by Vault");
}

#[test]
fn inspect_shows_what_the_next_start_does_with_peers_json() {
    let temp = tempfile::tempdir().expect("directory");
    let dir = unpack_dir(temp.path(), "dkron-single", "dkron-single");
    let (_, report) = run_json(&["inspect", text(&dir)]);
    assert_eq!(report["result"]["groups"][0]["recovery"], Value::Null);
    let peers = r#"[{"id":"alpha","address":"127.0.0.1:16868"}]"#;
    fs::write(dir.join("raft/peers.json"), peers).expect("file");
    let (code, out, _) = result_of(&raftlog(["inspect", text(&dir)]));
    assert_eq!(code, 0, "`inspect` does not check the file");
    let line = out.lines().find(|line| line.starts_with("recovery")).expect("a line");
    assert!(
        line.contains("takes its membership from peers.json (servers: 1, voters: 1)"),
        "{line}"
    );
    // Nomad only uses `peers.json` if `peers.info` exists, as it does here.
    let dir = unpack_dir(temp.path(), "nomad-bolt", "nomad-bolt");
    let id = fs::read_to_string(dir.join("server/node-id")).expect("the id");
    let peers = format!(r#"[{{"id":"{}","address":"127.0.0.1:14647"}}]"#, id.trim());
    fs::write(dir.join("server/raft/peers.json"), peers).expect("file");
    let recovery =
        || run_json(&["inspect", text(&dir)]).1["result"]["groups"][0]["recovery"].clone();
    assert!(recovery().as_str().is_some_and(|words| words.contains("from peers.json")));
    fs::remove_file(dir.join("server/raft/peers.info")).expect("removed");
    let expected = "deletes peers.json without reading it";
    assert!(recovery().as_str().is_some_and(|words| words.contains(expected)));
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_directory_with_two_logs_is_refused_and_the_error_says_which_one_the_server_opens() {
    let temp = tempfile::tempdir().expect("directory");
    let dir = unpack_dir(temp.path(), "nomad-bolt", "nomad-bolt");
    let other = unpack_dir(temp.path(), "nomad-wal", "nomad-wal");
    copy_tree(&other.join("server/raft/wal"), &dir.join("server/raft/wal"));
    let dir = text(&dir);
    let target = temp.path().join("target");
    for command in [
        &["inspect", dir][..],
        &["verify", dir],
        &["compare", dir],
        &["migrate", dir, text(&target), "--to", "fastlog"],
    ] {
        let (code, out, err) = result_of(&raftlog(command));
        assert_eq!((code, out.as_str()), (12, ""), "{command:?} {err}");
        assert!(err.contains("this data directory contains two logs"), "{err}");
        assert!(err.contains("raft.db (boltdb): Nomad opens raft.db, however old it is"), "{err}");
        assert!(err.contains("wal (raft-wal): only opened when raft.db is missing"), "{err}");
        assert!(!target.exists());
    }
    // `backup` packs both logs.
    assert_eq!(result_of(&raftlog(["backup", dir, text(&target)])).0, 0);
    // raftlog uses the log that the path names, and reports the other log.
    let log = format!("{dir}/server/raft/raft.db");
    let (code, report) = run_json(&["verify", &log]);
    assert_eq!((code, problem_codes(&report)), (3, vec![LEFTOVER]), "{report:#}");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn every_command_treats_a_migrated_log_next_to_the_old_one_as_a_leftover() {
    let temp = tempfile::tempdir().expect("directory");
    let dir = temp.path().join("data");
    fs::create_dir_all(dir.join("raft/snapshots")).expect("directories");
    let log = dir.join("raft/raft.db");
    fs::copy(redb("redb-twins", "twin-dkron-3node-n1"), &log).expect("log");
    crate::support::disguise_dkron(&dir.join("raft"));
    let new = dir.join("raft/raft.db.fastlog");
    let (code, _) = run_json(&["migrate", text(&dir), text(&new), "--to", "fastlog"]);
    assert_eq!(code, 0, "a data directory can be the source, and the target can be inside it");
    for source in [&dir, &log] {
        let (code, report) = run_json(&["verify", text(source)]);
        assert_eq!((code, problem_codes(&report)), (3, vec![LEFTOVER]), "{report:#}");
        assert_eq!(report["source"]["format"], "redb");
    }
    let (code, report) = run_json(&["inspect", text(&dir)]);
    assert_eq!((code, problem_codes(&report)), (3, vec![LEFTOVER]), "{report:#}");
    assert_eq!(report["source"]["format"], "redb");
    let (code, _) = run_json(&["verify", "--strict", "--alone", text(&dir)]);
    assert_eq!(code, 0);
    let archive = temp.path().join("data.tar.gz");
    let (code, report) = run_json(&["backup", text(&dir), text(&archive)]);
    assert_eq!(code, 0, "{report:#}");
    assert!(report["result"]["files"].as_u64() > Some(2), "both logs are packed: {report:#}");
    let (code, report) = run_json(&["verify", text(&archive)]);
    assert_eq!((code, problem_codes(&report)), (3, vec![LEFTOVER]));
    // After the operator swaps the files, the new log is used and the old one is only kept.
    let old = dir.join("raft/raft.db.redb");
    fs::rename(&log, &old).expect("renamed");
    fs::rename(&new, &log).expect("renamed");
    let (code, report) = run_json(&["verify", text(&dir)]);
    assert_eq!((code, problem_codes(&report)), (0, vec![]), "{report:#}");
    assert_eq!(report["source"]["format"], "fastlog");
    // Both logs belong to one node, so `compare` must not count them as two voters.
    let (code, report) = run_json(&["compare", text(&dir), text(&old)]);
    let left_out = &report["result"]["nodes"][1]["left_out"]["kind"];
    assert_eq!((code, left_out), (3, &"copy".into()), "{report:#}");
}

#[test]
fn the_log_of_a_data_directory_is_migrated_and_its_snapshots_stay() {
    let temp = tempfile::tempdir().expect("directory");
    let dir = unpack_dir(temp.path(), "nomad-bolt", "nomad-bolt");
    let snapshot = dir.join("server/raft/snapshots/2-76-1795250426362");
    let before = fs::metadata(snapshot.join("state.bin")).expect("state").modified().expect("time");
    let new = dir.join("server/raft/raft.db.fastlog");
    let (code, report) = run_json(&[
        "migrate",
        text(&dir),
        text(&new),
        "--to",
        "raft-fastlog",
        "--allow-loss",
        "appended-at",
    ]);
    assert_eq!(code, 0, "{report:#}");
    let notes = report["result"]["plan"]["notes"].to_string();
    assert!(notes.contains("1 snapshot stays"), "{notes}");
    let after = fs::metadata(snapshot.join("state.bin")).expect("state").modified().expect("time");
    assert_eq!(before, after);
    // The new log is verified together with the snapshots next to it.
    let (code, report) = run_json(&["verify", text(&new)]);
    assert_eq!(code, 0, "{report:#}");
    assert_eq!(report["result"]["stores"][0]["containers"]["snapshots"], 1);
    let (code, report) = run_json(&["verify", text(&dir)]);
    assert_eq!((code, problem_codes(&report)), (3, vec![LEFTOVER]), "{report:#}");
}

#[test]
fn an_unreadable_neighbour_is_skipped_whether_the_log_or_its_directory_is_named() {
    let temp = tempfile::tempdir().expect("directory");
    let dir = unpack_dir(temp.path(), "dkron-single", "dkron-single");
    // The unreadable file is a broken link. Removing read permission from a file would not work if
    // the test runs as root.
    fs::create_dir(dir.join("raft/other")).expect("directory");
    std::os::unix::fs::symlink("nowhere", dir.join("raft/other/1.wal")).expect("linked");
    for path in [dir.join("raft/raft.db"), dir] {
        let (code, out, err) = result_of(&raftlog(["verify", "-v", text(&path)]));
        assert!(code == 0 && out.contains("skipped: cannot open"), "{code}: {out}{err}");
    }
}

#[test]
fn migrate_says_that_an_unknown_program_must_select_the_new_format() {
    let temp = tempfile::tempdir().expect("directory");
    let dir = unpack_dir(temp.path(), "filesnapshots", "snap/snap10_log11");
    let wal = dir.join("wal");
    let (_, _, err) = result_of(&raftlog(["migrate", text(&dir), text(&wal), "--to", "raft-wal"]));
    assert!(err.contains("configuration needs to select raft-wal"), "{err}");
}

#[test]
fn a_log_that_from_leaves_out_is_named() {
    let case = crate::support::case::Case::beside("nomad-bolt");
    let wal = "nomad-bolt/server/raft/wal";
    case.run(0, &format!("raftlog migrate nomad-bolt {wal} --to raft-wal"));
    case.says("migrate nomad-bolt new --from boltdb --to fastlog", 0, &[wal]);
}
