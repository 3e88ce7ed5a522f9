//! Tests what `repair` and other commands advise after damage. Wrong advice can cost the only copy
//! of a log.

use std::fs;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

use serde_json::json;

use super::MOVE_ASIDE;
use crate::support::codes::{DAMAGED_DATABASE, SERVER_REFUSES};
use crate::support::{
    advice, apply_command, archives, dumps, etcd, printed_by, quick_or_ci, raft_engine,
    raft_fastlog, raftlog, raftlog_commands, redb, redb_names, result_of, run_json, run_printed,
    text,
};

/// Unpacks a data directory, and truncates the file `log` in it to `len_bytes`. Returns the
/// directory.
fn with_truncated_log(name: &str, log: &str, len_bytes: u64, dir: &Path) -> PathBuf {
    archives::unpack(name, dir);
    let node = dir.join(name);
    let file = fs::OpenOptions::new().write(true).open(node.join(log)).expect("the log");
    file.set_len(len_bytes).expect("cut");
    node
}

fn suggests_repair(printed: &str) -> bool {
    raftlog_commands(printed).iter().any(|command| command.starts_with("raftlog repair "))
}

#[test]
fn the_only_voter_is_not_told_to_empty_its_directory() {
    let dir = tempfile::tempdir().expect("directory");
    let node = with_truncated_log("dkron-single", "raft/raft.db", 200_000, dir.path());
    let out = dir.path().join("new");
    let output = printed_by(4, &["repair", text(&node), "--out", text(&out)]);
    assert!(output.contains("This node is the sole voter"), "{output}");
    // In a larger cluster, the advice would be to move the data directory away.
    assert!(
        output.contains("Do not empty its directory") && !output.contains(MOVE_ASIDE),
        "{output}"
    );
}

#[test]
fn the_only_voter_can_continue_without_the_missing_entries() {
    let dir = tempfile::tempdir().expect("directory");
    archives::unpack("dkron-single", dir.path());
    let node = dir.path().join("dkron-single");
    let log = node.join("raft/raft.db");
    let file = fs::OpenOptions::new().write(true).open(&log).expect("the log");
    // Zero both meta pages.
    file.write_all_at(&[0; 8_192], 0).expect("damaged");
    drop(file);
    let out = dir.path().join("new");
    let output = printed_by(4, &["repair", text(&node), "--out", text(&out)]);
    assert!(output.contains("or continue without that"), "{output}");
    let (code, out, err) = run_printed(dir.path(), apply_command(&output));
    assert_eq!(code, 0, "{out}{err}");
    assert!(fs::read(log).expect("the log") == fs::read(dir.path().join("new")).expect("new"));
}

#[test]
fn the_only_voter_goes_on_without_its_vote() {
    let dir = tempfile::tempdir().expect("directory");
    archives::unpack("dkron-single", dir.path());
    let node = dir.path().join("dkron-single");
    let log = fs::OpenOptions::new().write(true).open(node.join("raft/raft.db")).expect("the log");
    // These two pages hold the term and the vote. The entries are in other pages.
    for page in [62, 67] {
        log.write_all_at(&[0; 4_096], page * 4_096).expect("damaged");
    }
    let output = printed_by(4, &["repair", text(&node), "--out", text(&dir.path().join("new"))]);
    assert!(output.contains("term and vote are lost"), "{output}");
    let plan = advice::repair_plan(&node);
    assert_eq!(plan["result"]["holes"], json!([]), "{plan}");
    assert_eq!(plan["remedy"]["name"], "restore-or-continue", "{plan}");
    assert!(output.contains("its vote does not matter"), "{output}");
    assert!(apply_command(&output).ends_with("--allow-loss vote"), "{output}");
}

/// The source path may be `.` or `..`, or end with the slash that shell completion adds to a
/// directory name.
#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_suggested_repair_works_for_any_spelling_of_the_node() {
    let dir = tempfile::tempdir().expect("directory");
    let dir = fs::canonicalize(dir.path()).expect("directory");
    archives::unpack("dkron-damage", &dir);
    let node = dir.join("freelist-zero");
    let slash = format!("{}/", text(&node));
    for (from, path) in [(dir, &*slash), (node.clone(), "."), (node.join("raft"), "..")] {
        let (_, _, output) = run_printed(&from, &format!("raftlog verify {path}"));
        let repair = format!("raftlog repair {path} --in-place");
        assert!(output.contains(&format!("{repair}\n")), "{output}");
        let (code, out, err) = run_printed(&from, &repair);
        assert!(code == 0 && node.join(".raftlog").is_dir(), "{out}{err}");
        assert_eq!(run_printed(&from, &format!("raftlog revert {path}")).0, 0);
    }
}

#[test]
fn the_suggested_commands_convert_append_times_that_the_server_cannot_read() {
    let dir = tempfile::tempdir().expect("directory");
    archives::unpack("consul-new-times", dir.path());
    let node = dir.path().join("consul");
    let log = node.join("raft/raft.db");
    let log = text(&log);
    let output = printed_by(3, &["verify", text(&node)]);
    let migrate = format!("raftlog migrate {log} --to boltdb --time-form old --in-place");
    assert!(output.contains(SERVER_REFUSES), "{output}");
    assert!(output.contains(&format!(" {migrate}\n")), "{output}");
    // `compact` cannot change the times, so it suggests `migrate` too.
    let output = printed_by(12, &["compact", log, "--in-place"]);
    assert!(output.contains("--to boltdb --time-form old"), "{output}");
    let (code, out, err) = run_printed(dir.path(), &migrate);
    // The node's id is still wrong.
    assert_eq!(code, 3, "{out}{err}");
    let output = printed_by(3, &["verify", text(&node)]);
    assert!(!output.contains(SERVER_REFUSES), "{output}");
}

#[test]
fn repair_mentions_a_snapshot_that_covers_the_holes_even_if_the_vote_is_lost() {
    let dir = tempfile::tempdir().expect("directory");
    let node = with_truncated_log("nomad-bolt", "server/raft/raft.db", 150_000, dir.path());
    let out = dir.path().join("new");
    let output = printed_by(4, &["repair", text(&node), "--out", text(&out)]);
    let covers =
        "covers the holes only: it contains everything up to 76, but no term, no vote and no later";
    assert!(output.contains(covers) && output.contains("term and vote are lost"), "{output}");
    assert!(output.contains("This node is the sole voter"), "{output}");
    assert_eq!(advice::repair_plan(&node)["remedy"]["name"], "restore-or-continue");
}

#[test]
fn repair_lists_the_missing_entries_that_the_tikv_database_needs() {
    let dir = tempfile::tempdir().expect("directory");
    let node = raft_engine::unpacked("tikv-store", dir.path());
    let out = dir.path().join("new");
    let output = printed_by(4, &["repair", text(&node), "--out", text(&out), "--dry-run"]);
    assert!(output.contains("missing    group 14: 50 … 52"), "{output}");
    let (code, output) = run_json(&["repair", text(&node), "--out", text(&out)]);
    let holes = &output["result"]["holes"];
    assert_eq!((code, holes), (4, &json!([{"first": 50, "last": 52}])), "{output}");
    // `verify` can tell that entries are missing only by comparing the log with TiKV's database. So
    // the suggested commands first move the new log next to the database, and then verify the node.
    fs::remove_dir_all(&out).expect("removed");
    let output = printed_by(4, &["repair", text(&node), "--out", text(&out)]);
    assert!(output.contains("this node will not have the missing entries\n"), "{output}");
    // `apply` verifies the node, which now lacks entries.
    assert_eq!(run_printed(dir.path(), apply_command(&output)).0, 1, "{output}");
    assert!(printed_by(1, &["verify", text(&node)]).contains("the log ends at 49"));
}

#[test]
fn repair_names_the_tikv_regions_affected_by_a_deleted_log_file() {
    let dir = tempfile::tempdir().expect("directory");
    let node = raft_engine::unpacked("tikv-store", dir.path());
    fs::remove_file(node.join("raft-engine/0000000000000001.raftlog")).expect("removed");
    let out = dir.path().join("new");
    let output = printed_by(4, &["repair", text(&node), "--out", text(&out), "--dry-run"]);
    assert!(output.contains("missing    group 10: this region prevents TiKV"), "{output}");
}

#[test]
fn the_entries_after_a_lost_raft_engine_header_are_saved() {
    let dir = tempfile::tempdir().expect("directory");
    let log = raft_engine::unpacked("tikv", dir.path());
    let path = log.join("0000000000000001.raftlog");
    let mut bytes = fs::read(&path).expect("file");
    fs::write(&path, vec![0; bytes.len()]).expect("damaged");
    let output = printed_by(3, &["verify", text(&log)]);
    assert!(output.contains("the newest file contains only zeros"), "{output}");
    bytes[..512].fill(0);
    fs::write(&path, bytes).expect("damaged");
    let output = printed_by(1, &["verify", text(&log)]);
    assert!(output.contains("valid batches follow at byte"), "{output}");
    let out = dir.path().join("new");
    let (code, output) = run_json(&["repair", text(&log), "--out", text(&out)]);
    assert!(code == 4 && output["result"]["entries"].as_u64() > Some(50), "{code} {output:#}");
}

/// If a filter finds no entry in a damaged log, the exit code must report the damage.
#[test]
fn a_damaged_log_never_looks_empty() {
    for name in redb_names("redb-damaged").into_iter().step_by(quick_or_ci(4, 1)) {
        let path = redb("redb-damaged", &name);
        let (code_without_filter, _, _) =
            result_of(&raftlog(["inspect", text(&path), "--entries"]));
        for filter in [["--index", "~3"], ["--term", "~1"], ["--index", "999999.."]] {
            let arguments = [&["inspect", text(&path), "--entries"], &filter[..]].concat();
            let (code, out, err) = result_of(&raftlog(arguments));
            let is_empty = out.lines().count() < 2;
            assert!(
                code_without_filter == 0 || code != 0 || !is_empty,
                "{name} {filter:?}: {out}{err}"
            );
        }
    }
    let path = redb("redb-damaged", "dmg-branch-sum");
    let output = printed_by(1, &["inspect", text(&path), "--entries", "--index", "~3"]);
    assert!(output.contains(DAMAGED_DATABASE), "{output}");
}

/// A BoltDB file has two meta records, which describe its two newest commits.
#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn repair_is_suggested_for_a_damaged_meta() {
    let dir = tempfile::tempdir().expect("directory");
    archives::unpack("dkron-single", dir.path());
    let node = dir.path().join("dkron-single");
    let log = node.join("raft/raft.db");
    let file = fs::OpenOptions::new().read(true).write(true).open(&log).expect("the log");
    // The second meta occupies bytes 4,112 to 4,175.
    let mut byte = [0];
    file.read_exact_at(&mut byte, 4_130).expect("read");
    file.write_all_at(&[!byte[0]], 4_130).expect("written");
    drop(file);
    let repair = format!("raftlog repair {} --in-place", text(&node));
    assert!(printed_by(3, &["verify", text(&node)]).contains(&format!("next: {repair}\n")));
    let copy = dir.path().join("copy");
    let output = printed_by(3, &["migrate", text(&node), text(&copy), "--to", "redb"]);
    assert!(
        output.contains("613 entries") && output.contains("a server would use the previous"),
        "{output}"
    );
    // One wrong byte can be corrected. If eight bytes are wrong, the newest commit is lost.
    let wiped = dir.path().join("wiped.db");
    fs::copy(&log, &wiped).expect("copied");
    let wiped_file = fs::OpenOptions::new().write(true).open(&wiped).expect("the copy");
    wiped_file.write_all_at(&[0xa5; 8], 4_128).expect("written");
    let copy = dir.path().join("older");
    let output = printed_by(3, &["migrate", text(&wiped), text(&copy), "--to", "redb"]);
    let repair_copy = format!("raftlog repair {} --in-place", text(&wiped));
    assert!(output.contains("612 entries") && output.contains(&repair_copy), "{output}");
    assert!(output.contains("a vote, or the entries from 613 on"), "{output}");
    // The new log may also have an outdated vote.
    let out = dir.path().join("of the older commit");
    let (code, output) = run_json(&["repair", text(&wiped), "--out", text(&out)]);
    let result = &output["result"];
    assert_eq!((code, &result["state"]), (4, &json!("commit-before")), "{output:#}");
    assert_eq!(result["open_end"], json!(true), "{output:#}");
    // The suggested commands replace the old log with the new one.
    let out = dir.path().join("new");
    let output = printed_by(3, &["repair", text(&node), "--out", text(&out)]);
    assert!(output.contains("613 entries"), "{output}");
    // A second run of the line touches neither log.
    let kept = node.join(".raftlog/1/old/raft/raft.db");
    let read = |paths: [&Path; 2]| paths.map(|path| fs::read(path).expect("a log"));
    let before = read([&log, &out]);
    for _ in 0..2 {
        let (code, ..) = run_printed(dir.path(), apply_command(&output));
        assert!(code == 0 && read([&kept, &log]) == before, "{output}");
    }
}

#[test]
fn repair_is_suggested_for_a_damaged_raft_fastlog_log() {
    let dir = tempfile::tempdir().expect("directory");
    let node = dumps::unpacked("raft-fastlog", "dkron-fastlog-single", dir.path());
    let log = fs::OpenOptions::new().write(true).open(node.join("raft/raft.db"));
    // Simulate a lost disk sector.
    log.expect("the log").write_all_at(&[0; 512], 15_872).expect("damaged");
    let new = dir.path().join("new");
    let repair = format!("raftlog repair {} --in-place", text(&node));
    let migrate = ["migrate", text(&node), text(&new), "--to", "raft-fastlog"];
    for command in [&["verify", text(&node)][..], &migrate] {
        let output = printed_by(1, command);
        assert!(output.contains(&repair), "{output}");
    }
    let output = printed_by(4, &["repair", text(&node), "--out", text(&new)]);
    assert!(output.contains("missing    99 … 104") && output.contains("log not found"), "{output}");
}

#[test]
fn verify_names_the_next_step_for_the_worst_of_several_stores() {
    let dir = tempfile::tempdir().expect("directory");
    let warned = raft_fastlog::unpacked(raft_fastlog::named("plain.db"), dir.path());
    let damaged = dir.path().join("damaged.db");
    let mut bytes = fs::read(&warned).expect("the log");
    fs::write(dir.path().join("plain.db.shrink"), "left over").expect("written");
    // A record begins at this byte.
    bytes[769] = b'x';
    fs::write(&damaged, bytes).expect("written");
    let [warned, damaged] = [&warned, &damaged].map(|path| text(path));
    printed_by(3, &["verify", warned]);
    let repair = format!("raftlog repair {damaged} --out ");
    for paths in [[warned, damaged], [damaged, warned]] {
        let output = printed_by(1, &["verify", paths[0], paths[1]]);
        assert!(output.contains(&repair), "{output}");
    }
}

/// Simulates a misdirected write: a leaf with a few entries replaces the root page of the log.
#[test]
fn a_leaf_that_overwrites_the_root_page_is_not_mistaken_for_the_entire_log() {
    let dir = tempfile::tempdir().expect("directory");
    archives::unpack("dkron-3node", dir.path());
    let node = dir.path().join("dkron-3node/n1");
    let log = fs::OpenOptions::new().read(true).write(true).open(node.join("raft/raft.db"));
    let (log, mut page) = (log.expect("the log"), [0; 4096]);
    log.read_exact_at(&mut page, 39 * 4096).expect("a page with entries");
    log.write_all_at(&page, 45 * 4096).expect("the root page");
    let out = dir.path().join("new");
    let (_, output) = run_json(&["repair", text(&node), "--out", text(&out)]);
    assert!(output["result"]["entries"].as_u64() > Some(460), "{output:#}");
}

#[test]
fn inspect_of_a_truncated_log_suggests_repair() {
    let dir = tempfile::tempdir().expect("directory");
    let node = with_truncated_log("dkron-single", "raft/raft.db", 200_000, dir.path());
    let repair = format!("hint: raftlog repair {} --in-place\n", text(&node));
    for more in [&[][..], &["--entries"]] {
        let output = printed_by(1, &[&["inspect", text(&node)], more].concat());
        assert!(output.contains(&repair), "{output}");
    }
}

/// A server does not start if its snapshots are damaged. In that case, `repair` gives the same
/// advice as `verify`.
#[test]
fn a_sound_log_is_not_replaced_because_of_damaged_snapshots() {
    let dir = tempfile::tempdir().expect("directory");
    archives::unpack("only-snapshot-bad", dir.path());
    etcd::unpack(etcd::SNAP, dir.path());
    let (hashicorp_node, member) = (dir.path().join("badsnap"), dir.path().join(etcd::SNAP));
    fs::remove_file(member.join("member/snap/db")).expect("removed");
    for (node, advice) in [
        (hashicorp_node, "move the damaged snapshots out of"),
        (member, "move the .snap files out of the directory"),
    ] {
        let out = dir.path().join("new");
        let verified = printed_by(1, &["verify", text(&node)]);
        let output = printed_by(1, &["repair", text(&node), "--out", text(&out)]);
        assert!(verified.contains(advice) && output.contains(advice), "{output}");
        let only_step = format!("next: raftlog verify {}\n", text(&node));
        assert!(
            output.contains("the log needs no repair") && output.ends_with(&only_step),
            "{output}"
        );
        fs::remove_dir_all(&out).or_else(|_| fs::remove_file(&out)).expect("removed");
    }
}

#[test]
fn a_damaged_snapshot_does_not_hide_damage_to_the_log() {
    let dir = tempfile::tempdir().expect("directory");
    archives::unpack("only-snapshot-bad", dir.path());
    let (node, out) = (dir.path().join("badsnap"), dir.path().join("new"));
    let mut bytes = fs::read(crate::support::fixtures().join("dkron/raft.redb")).expect("read");
    // This byte is in one of redb's own tables, so every entry can be saved.
    bytes[138_027] ^= 4;
    fs::write(node.join("raft/raft.db"), bytes).expect("written");
    let output = printed_by(1, &["repair", text(&node), "--out", text(&out)]);
    assert!(apply_command(&output).contains(text(&out)), "{output}");
}

#[test]
fn an_etcd_member_without_a_log_is_restored_from_its_key_value_store() {
    let dir = tempfile::tempdir().expect("directory");
    etcd::unpack(etcd::SNAP, dir.path());
    let member = dir.path().join(etcd::SNAP);
    fs::remove_dir_all(member.join("member/wal")).expect("removed");
    let out = dir.path().join("new");
    let restore = format!("etcdctl snapshot restore {}/member/snap/db", text(&member));
    for from in [&[][..], &["--from", "etcd-wal"]] {
        let arguments = [&["repair", text(&member), "--out", text(&out)], from].concat();
        let output = printed_by(10, &arguments);
        assert!(output.contains(&restore) && output.contains("--wal-dir"), "{output}");
        assert!(!output.contains("--from") && !suggests_repair(&output), "{output}");
    }
    // Without the key-value store, only a backup helps. No hint may lead back to the same command.
    fs::remove_dir_all(member.join("member/snap")).expect("removed");
    let without_from = ["repair", text(&member), "--out", text(&out)];
    let output = printed_by(10, &[&without_from[..], &["--from", "etcd-wal"]].concat());
    assert!(output.contains("restore a backup") && !suggests_repair(&output), "{output}");
    assert!(!printed_by(10, &without_from).contains("--from"));
}

#[test]
fn the_etcd_key_value_store_is_backed_up_even_without_a_log() {
    let dir = tempfile::tempdir().expect("directory");
    etcd::unpack(etcd::SNAP, dir.path());
    let (member, archive) = (dir.path().join(etcd::SNAP), dir.path().join("all.tar.gz"));
    fs::remove_dir_all(member.join("member/wal")).expect("removed");
    printed_by(3, &["backup", text(&member), text(&archive)]);
    let new = dir.path().join("new");
    printed_by(3, &["restore", text(&archive), text(&new)]);
    let store = |member: &Path| fs::read(member.join("member/snap/db")).expect("the store");
    assert!(store(&new) == store(&member));
}

#[test]
fn a_useful_command_is_suggested_for_an_unrecognised_file() {
    let dir = tempfile::tempdir().expect("directory");
    let path = dir.path().join("raft.redb");
    let mut bytes = fs::read(redb("redb-basic", "compacted")).expect("a log");
    bytes[..512].fill(0);
    fs::write(&path, bytes).expect("damaged");
    let (code, _, err) = result_of(&raftlog(["verify", text(&path)]));
    let repair = format!("raftlog repair {} --out", text(&path));
    assert!(code == 10 && err.contains(&repair), "{code} {err}");
    let (_, _, err) = result_of(&raftlog(["repair", text(&path), "--out", "new"]));
    assert!(err.contains("--from redb") && !err.contains(&repair), "{err}");

    let log = raft_engine::unpacked("tikv", dir.path());
    let file = log.join("0000000000000001.raftlog");
    let (code, _, err) = result_of(&raftlog(["inspect", text(&file)]));
    let inspect = format!("hint: raftlog inspect {}\n", text(&log));
    assert!(code == 10 && err.contains(&inspect), "{code} {err}");
}
