//! Runs `repair` on damaged data directories and logs, and then runs the commands that it suggests.
//! Most of the damaged stores come from `fixtures/repair/`. `fixtures/README.md` says what is wrong
//! with each.

use std::fs;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};

use raftlog::model::{Entry, LogIndex, Term};
use serde_json::{Value, json};

use super::MOVE_ASIDE;
use crate::support::case::Case;
use crate::support::codes::{DAMAGE, GAP_AFTER_SNAPSHOT};
use crate::support::stores::{write_bolt_entries, write_snapshot};
use crate::support::{
    advice, archives, bolt, etcd, fixtures, raft_wal, raftlog, result_of, run_json, succeed, text,
};

/// A damaged store, unpacked into a temporary directory.
struct Damaged {
    case: Case,
    /// The path of the store in the case.
    name: &'static str,
}

impl Damaged {
    /// Unpacks an archive. `name` is the path of the store in it.
    fn unpack(archive: &str, name: &'static str) -> Damaged {
        Damaged { case: Case::at(&format!("repair/{archive}")), name }
    }

    fn path(&self) -> PathBuf {
        self.case.dir.join(self.name)
    }

    /// Where `repair` writes the new log.
    fn out(&self) -> PathBuf {
        self.case.dir.join("new")
    }

    /// Runs `repair` as a dry run and then for real, and checks that both report the same result.
    /// Returns the exit code and the JSON report.
    fn repair(&self) -> (i32, Value) {
        let (path, out) = (self.path(), self.out());
        let arguments = ["repair", text(&path), "--out", text(&out)];
        let (planned_code, plan) = run_json(&[&arguments[..], &["--dry-run"]].concat());
        let (code, report) = run_json(&arguments);
        assert_eq!(
            (planned_code, &plan["result"]["entries"]),
            (code, &report["result"]["entries"])
        );
        assert_eq!(plan["result"]["holes"], report["result"]["holes"]);
        (code, report)
    }

    /// Repairs the store again and runs the commands that `repair` suggests, ending with `verify`.
    /// Stops at the first failure, and returns the last exit code.
    fn run_suggested_commands(&self) -> i32 {
        let out = self.out();
        let removed = if out.is_dir() { fs::remove_dir_all(&out) } else { fs::remove_file(&out) };
        removed.expect("removed");
        let (_, _, err) = result_of(&raftlog(["repair", text(&self.path()), "--out", text(&out)]));
        let steps = err.lines().skip_while(|line| !line.starts_with("next: "));
        let steps: Vec<&str> = steps.map(|line| line.trim_start_matches("next:")).collect();
        let output = self.case.attempt(&steps.join(" &&\n"));
        output.status.code().expect("an exit code")
    }
}

/// The first index, the last index, and the number of entries of the new log.
fn first_last_and_count(result: &Value) -> (u64, u64, u64) {
    let number = |name: &str| result[name].as_u64().unwrap_or_default();
    (number("first_index"), number("last_index"), number("entries"))
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn one_wrong_byte_is_corrected() {
    // Each row: archive, store path within it, entry count.
    for (archive, name, expected) in [
        ("raftwal-sealtime", "1-raftwal-sealtime", 60),
        ("redb-type", "2-redb-type/store", 50),
        ("etcd-crc", "3-etcd-crc", 199),
        ("redb-root", "4-redb-root/store", 70),
        ("boltdb-last-key", "5-boltdb-last-key/store", 20),
    ] {
        let damaged = Damaged::unpack(archive, name);
        let (code, report) = damaged.repair();
        assert_eq!(
            (code, &report["result"]["entries"]),
            (3, &json!(expected)),
            "{archive}: {report}"
        );
        assert_eq!(report["result"]["holes"], json!([]), "{archive}");
        let (code, out, err) = result_of(&raftlog(["verify", text(&damaged.out())]));
        assert!([0, 3].contains(&code), "{archive}: {code} {out}{err}");
    }
}

#[test]
fn a_wrong_checksum_before_other_records_is_not_a_torn_write() {
    let damaged = Damaged::unpack("etcd-crc", "3-etcd-crc");
    let (code, report) = run_json(&["verify", text(&damaged.path())]);
    assert_eq!((code, &report["findings"][0]["code"]), (1, &json!(DAMAGE)), "{report}");
    let target = damaged.case.dir.join("fast");
    let migrated = raftlog(["migrate", text(&damaged.path()), text(&target), "--to", "fastlog"]);
    assert_eq!(result_of(&migrated).0, 1);
    assert!(!target.exists());
}

#[test]
fn repair_and_verify_report_two_votes_in_one_term() {
    let damaged = Damaged::unpack("etcd-two-votes", "6-etcd-two-votes");
    let (code, report) = damaged.repair();
    assert_eq!((code, &report["result"]["broken_rules"]), (1, &json!(1)), "{report}");
    assert_eq!(report["remedy"]["name"], "add-member-again");
}

#[test]
fn logs_with_unusual_stable_keys_can_be_converted() {
    let dir = tempfile::tempdir().expect("directory");
    let packed = fs::read(fixtures().join("repair/key-not-utf8.db.gz")).expect("fixture");
    let not_utf8 = dir.path().join("8.db");
    let mut unpacked = fs::File::create(&not_utf8).expect("file");
    std::io::copy(&mut flate2::read::GzDecoder::new(&packed[..]), &mut unpacked).expect("copied");
    for source in [fixtures().join("repair/only-a-key.db"), not_utf8] {
        let target = dir.path().join(source.file_name().expect("name")).with_extension("redb");
        succeed(&["migrate", text(&source), text(&target), "--to", "redb"]);
        succeed(&["diff", text(&source), text(&target)]);
    }
}

const SEGMENT: &str = "server/raft/wal/00000000000000000001-0000000000000000.wal";

/// A Nomad data directory with 57 entries and a snapshot that ends at entry 37. Entry 20 has two
/// wrong bytes, because `repair` would correct a single one.
fn with_damage_before_end_of_snapshot() -> Damaged {
    // The fixture already contains one of the two wrong bytes.
    let damaged = Damaged::unpack("repair-wal", "repair-wal");
    let (code, report) = damaged.repair();
    assert_eq!((code, first_last_and_count(&report["result"])), (3, (1, 57, 57)), "{report}");
    fs::remove_dir_all(damaged.out()).expect("removed");
    let segment = damaged.path().join(SEGMENT);
    let mut bytes = fs::read(&segment).expect("segment");
    bytes[7_100] ^= 0x11;
    fs::write(&segment, bytes).expect("written");
    damaged
}

#[test]
fn repair_keeps_the_entries_that_follow_the_snapshot() {
    let damaged = with_damage_before_end_of_snapshot();
    let (code, report) = damaged.repair();
    let result = &report["result"];
    assert_eq!((code, first_last_and_count(result)), (4, (21, 57, 37)), "{report}");
    assert_eq!(result["covered_by_snapshot"], true);
    assert_eq!(result["holes"], json!([{"first": 1, "last": 20}]));
    assert_eq!(damaged.run_suggested_commands(), 0, "{report}");
}

/// The lost sector contains the length field of entry 21, so `repair` has to search for the next
/// entry.
#[test]
fn repair_finds_the_entries_after_a_lost_raft_wal_sector() {
    let damaged = with_damage_before_end_of_snapshot();
    let file = fs::OpenOptions::new().write(true).open(damaged.path().join(SEGMENT));
    file.expect("segment").write_all_at(&[0; 512], 7_168).expect("written");
    let (code, report) = damaged.repair();
    let result = &report["result"];
    assert_eq!((code, first_last_and_count(result)), (4, (22, 57, 36)), "{report}");
    assert_eq!(result["covered_by_snapshot"], true);
    assert_eq!(result["holes"], json!([{"first": 1, "last": 21}]));
    assert_eq!(damaged.run_suggested_commands(), 0, "{report}");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_log_that_ends_before_its_snapshot_is_not_sound() {
    let damaged = with_damage_before_end_of_snapshot();
    let log = damaged.path().join("server/raft/wal");
    // Once the log is moved away from its snapshots, `repair` keeps only the entries before the
    // damage.
    let alone = damaged.case.dir.join("alone");
    fs::rename(&log, &alone).expect("moved");
    let (_, report) = run_json(&["repair", text(&alone), "--out", text(&log)]);
    assert_eq!(first_last_and_count(&report["result"]), (1, 19, 19), "{report}");
    let (code, report) = run_json(&["verify", text(&damaged.path())]);
    assert_eq!((code, &report["findings"][0]["code"]), (1, &json!(GAP_AFTER_SNAPSHOT)), "{report}");
    // The server cannot use a log that ends before the snapshot, so a second repair drops every
    // entry.
    let (code, report) = damaged.repair();
    assert_eq!((code, first_last_and_count(&report["result"])), (4, (0, 0, 0)), "{report}");
    assert_eq!(damaged.run_suggested_commands(), 0, "{report}");
}

#[test]
fn a_hole_that_the_snapshot_covers_does_not_stop_the_server() {
    let damaged = Damaged::unpack("hole-below-snapshot", "hole-below-snapshot");
    let (code, report) = damaged.repair();
    let result = &report["result"];
    assert_eq!(
        (code, &result["covered_by_snapshot"], &result["rejoin"]),
        (4, &json!(true), &json!(false))
    );
    assert_eq!(damaged.run_suggested_commands(), 0, "{report}");
    assert!(damaged.path().join(".raftlog/1/old/raft/raft.db").is_file());
}

/// The report lists only the first 1,000 holes, and the snapshot covers all of those. `repair` must
/// still notice the later holes, and tell the node to rejoin its cluster.
#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_hole_after_the_snapshot_is_found_even_if_the_report_cannot_list_it() {
    let dir = tempfile::tempdir().expect("directory");
    let [node, out] = ["node", "new"].map(|name| dir.path().join(name));
    write_snapshot(&node.join("raft"), (1, 4_100), &["n1"]);
    let entry = |index| Entry::command(LogIndex(index), Term(1), &[7; 1_800]);
    let log = node.join("raft/raft.db");
    write_bolt_entries(&log, &(1..=4_200).map(entry).collect::<Vec<_>>(), None);
    // Each leaf page holds two entries. Zero every other leaf.
    let mut bytes = fs::read(&log).expect("log");
    let leaves = bytes.chunks_mut(4096).filter(|page| page[1_000..1_100] == [7; 100]);
    leaves.skip(1).step_by(2).for_each(|page| page.fill(0));
    fs::write(&log, bytes).expect("damaged");
    let (_, report) = run_json(&["repair", text(&node), "--out", text(&out), "--dry-run"]);
    let result = &report["result"];
    assert_eq!(result["holes"][999], json!({"first": 3_999, "last": 4_000}));
    assert_eq!(result["rejoin"], true);
}

#[test]
fn a_node_with_a_hole_and_no_snapshot_is_told_to_join_again() {
    let damaged = Damaged::unpack("hole-below-snapshot", "hole-below-snapshot");
    let snapshots = damaged.path().join("raft/snapshots");
    for snapshot in fs::read_dir(&snapshots).expect("snapshots") {
        fs::remove_dir_all(snapshot.expect("a name").path()).expect("removed");
    }
    let (code, report) = damaged.repair();
    assert_eq!((code, &report["result"]["rejoin"]), (4, &json!(true)), "{report}");
    assert_eq!(report["result"]["holes"], json!([{"first": 72, "last": 76}]));
    fs::remove_file(damaged.out()).expect("removed");
    let again =
        raftlog(["repair", text(&damaged.path()), "--out", text(&damaged.out()), "--dry-run"]);
    let (_, out, _) = result_of(&again);
    assert!(out.contains(&format!("{MOVE_ASIDE} and let the node rejoin")), "{out}");
}

#[test]
fn a_boltdb_file_without_its_first_two_pages_is_recognised() {
    let damaged = Damaged::unpack("no-metas", "no-metas");
    let log = damaged.path().join("server/raft/raft.db");
    let (code, report) = run_json(&["repair", text(&log), "--out", text(&damaged.out())]);
    assert_eq!((code, &report["result"]["entries"]), (4, &json!(20)), "{report}");
    let again = damaged.case.dir.join("again");
    let arguments = ["repair", text(&log), "--out", text(&again), "--from", "boltdb"];
    assert_eq!(run_json(&arguments).1["result"]["entries"], 20);
}

#[test]
fn a_wrong_letter_in_a_bucket_name_is_corrected() {
    let dir = tempfile::tempdir().expect("directory");
    let file = bolt::file(&bolt::DUMPED[0], dir.path());
    let sound = fs::read(&file).expect("file");
    for name in [&b"logs"[..], b"conf"] {
        let mut bytes = sound.clone();
        // Stale pages contain the name too, so damage every occurrence.
        for at in (0..sound.len() - 4).filter(|at| sound[*at..].starts_with(name)) {
            bytes[at + 2] ^= 8;
        }
        fs::write(&file, bytes).expect("written");
        let (code, shown, err) = result_of(&raftlog(["verify", text(&file)]));
        assert!(code == 1 && shown.contains("R119"), "{shown}{err}");
        let out = dir.path().join(String::from_utf8_lossy(name).as_ref());
        let (code, report) = run_json(&["repair", text(&file), "--out", text(&out)]);
        assert_eq!((code, &report["result"]["mended"][0]["len_bytes"]), (3, &json!(4)), "{report}");
        assert_eq!(report["result"]["holes"], json!([]), "{report}");
    }
}

#[test]
fn lost_committed_entries_are_listed() {
    let damaged = Damaged::unpack("commit-beyond", "commit-beyond");
    let (code, report) = damaged.repair();
    assert_eq!(
        (code, &report["result"]["holes"]),
        (4, &json!([{"first": 21, "last": 25}])),
        "{report}"
    );
    assert_eq!(report["result"]["open_end"], false);
}

#[test]
fn zeros_after_an_old_etcd_segment_lose_no_entries() {
    let damaged = Damaged::unpack("zeros-behind-older-segment", "w35z");
    let (code, report) = run_json(&["verify", text(&damaged.path())]);
    assert_eq!((code, &report["result"]["stores"][0]["entries"]), (3, &json!(199)), "{report}");
    let (_, report) = damaged.repair();
    assert_eq!(report["result"]["entries"], 199, "{report}");
}

#[test]
fn a_wrong_bit_in_an_etcd_segment_before_the_snapshot_is_corrected() {
    let damaged = Damaged::unpack("damage-before-snapshot", "d37old.before");
    let (code, report) = damaged.repair();
    assert_eq!((code, &report["result"]["holes"]), (3, &json!([])), "{report}");
    let (code, out, err) = result_of(&raftlog(["verify", text(&damaged.out())]));
    assert!([0, 3].contains(&code), "{out}{err}");
}

/// Unpacks an etcd log of three segments into `dir`, and removes all but the segments at the
/// positions `kept`. Flips a bit of byte `at` in the first remaining segment, and repairs the log
/// into `dir/new`. Returns the result of `repair`, and the name and original bytes of that segment.
fn repair_etcd_segments(dir: &Path, kept: &[usize], at: usize) -> (Value, String, Vec<u8>) {
    etcd::unpack(etcd::WRITTEN_BY_WAL_PACKAGE, dir);
    let log = dir.join(etcd::WRITTEN_BY_WAL_PACKAGE).join("wal");
    let names = crate::support::names_in(&log);
    for (_, name) in names.iter().enumerate().filter(|(position, _)| !kept.contains(position)) {
        fs::remove_file(log.join(name)).expect("removed");
    }
    let name = names[kept[0]].clone();
    let original = fs::read(log.join(&name)).expect("segment");
    let mut damaged = original.clone();
    damaged[at] ^= 2;
    fs::write(log.join(&name), damaged).expect("damaged");
    let (_, report) = run_json(&["repair", text(&log), "--out", text(&dir.join("new"))]);
    (report["result"].clone(), name, original)
}

/// In segment 1, byte 12 belongs to the initial checksum and byte 35 is the node id. In segment 0,
/// they are bytes 11 and 35.
#[test]
fn a_wrong_initial_etcd_checksum_is_told_apart_from_wrong_metadata() {
    for (kept, at) in [(&[1, 2][..], 12), (&[1, 2], 35), (&[0], 11), (&[0], 35)] {
        let dir = tempfile::tempdir().expect("directory");
        let (result, name, original) = repair_etcd_segments(dir.path(), kept, at);
        assert_eq!(result["mended"][0]["offset_bytes"], at, "{kept:?}: {result}");
        assert!(fs::read(dir.path().join("new").join(name)).expect("copy") == original, "{at}");
        assert!(kept.len() == 1 || result["last_index"] == 199, "{result}");
    }
}

/// Without a second segment, `repair` cannot tell whether the initial checksum or the node id is
/// wrong: changing either one would make all checksums match.
#[test]
fn the_node_id_in_the_only_etcd_segment_is_not_guessed() {
    for at in [12, 35] {
        let dir = tempfile::tempdir().expect("directory");
        let (result, ..) = repair_etcd_segments(dir.path(), &[1], at);
        assert!(result.is_null() && !dir.path().join("new").exists(), "{result}");
    }
}

/// Runs `repair`. Returns its exit code, and stdout followed by stderr.
fn repair_as_text(source: &Path, out: &Path) -> (i32, String) {
    let (code, report, err) = result_of(&raftlog(["repair", text(source), "--out", text(out)]));
    (code, report + &err)
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn an_etcd_member_that_lost_the_end_of_its_log_is_restored_from_its_key_value_store() {
    let dir = tempfile::tempdir().expect("directory");
    let [root, out] = [etcd::SNAP, "new"].map(|name| dir.path().join(name));
    etcd::unpack(etcd::SNAP, dir.path());
    let segment = root.join("member/wal/0000000000000000-0000000000000000.wal");
    let bytes = fs::read(&segment).expect("segment");
    // The log ends with entry 279, but the key-value store has applied 354.
    etcd::write_sparse(&segment, &[&bytes[..31_368], &vec![0; bytes.len() - 31_368]].concat());
    let (code, report) = repair_as_text(&root, &out);
    assert_eq!(code, 4, "{report}");
    assert!(
        report.contains("280 … 354") && report.contains("this is a single-node cluster"),
        "{report}"
    );
    let restore = format!(
        "not in the store\n      ETCDCTL_API=3 etcdctl snapshot restore {}/member/snap/db --skip-hash-check \
         --data-dir {0}.restored --initial-cluster default=http://127.0.0.1:",
        text(&root)
    );
    assert!(
        report.contains("loses the entries after 354") && report.contains(&restore),
        "{report}"
    );
    let swap = format!("raftlog apply {0}.restored {0} --expect ", text(&root));
    assert!(report.contains(&swap), "{report}");
    assert_eq!(advice::repair_plan(&root)["remedy"]["name"], "new-member");
    let (code, report, err) = result_of(&raftlog(["verify", text(&root)]));
    assert!(code == 1 && err.contains("snapshot restore"), "{report}{err}");
}

#[test]
fn entries_after_damage_are_reported_with_the_command_that_shows_them() {
    let dir = tempfile::tempdir().expect("directory");
    let log = raft_wal::unpacked(raft_wal::bundled_by_name("nomad-wal"), dir.path());
    let segment = log.join("00000000000000000001-0000000000000000.wal");
    let segment = fs::OpenOptions::new().write(true).open(segment).expect("segment");
    // Damage two bytes of entry 26, because `repair` would correct a single one.
    [15_156, 16_156].into_iter().for_each(|at| segment.write_all_at(&[0xff], at).expect("written"));
    let (source, out) = (dir.path().join("nomad-wal"), dir.path().join("new"));
    let (code, report) = repair_as_text(&source, &out);
    assert_eq!(code, 4, "{report}");
    assert!(report.contains("27 … 76   50 entries after the damage"), "{report}");
    assert!(report.contains("this node is the sole voter"), "{report}");
    let plan = advice::repair_plan(&source);
    assert_eq!(plan["result"]["voters"], 1, "{plan}");
    assert_eq!(plan["remedy"]["name"], "repair", "{plan}");
    let command = ["inspect", text(&source), "--entries", "--index", "27..76"];
    let suggested = format!(" raftlog {} --payload auto\n", command.join(" "));
    assert!(report.contains(&suggested), "{report}");
    let (_, shown, _) = result_of(&raftlog(command));
    assert!(shown.contains("\n     27  ") && shown.contains("\n     76  "), "{shown}");
    // The new log has only the entries before the damage.
    succeed(&["verify", text(&out)]);
}

/// The lost sector contains the length field of entry 28, so raftlog has to search for the next
/// entry.
#[test]
fn verify_and_repair_say_which_entries_follow_a_lost_sector() {
    let dir = tempfile::tempdir().expect("directory");
    let log = raft_wal::unpacked(raft_wal::bundled_by_name("nomad-wal"), dir.path());
    let segment = log.join("00000000000000000001-0000000000000000.wal");
    let segment = fs::OpenOptions::new().write(true).open(segment).expect("segment");
    segment.write_all_at(&[0; 512], 19_456).expect("written");
    let (source, out) = (dir.path().join("nomad-wal"), dir.path().join("new"));
    let (code, report) = run_json(&["verify", text(&source)]);
    let finding = &report["findings"][0];
    assert_eq!((code, &finding["code"], &finding["index"]), (1, &json!(DAMAGE), &json!(27)));
    assert_eq!(finding["expected"], "entries 27 to 28", "{finding:#}");
    let message = finding["message"].as_str().expect("a message");
    assert!(message.contains("entries 29 to 76 can be read"), "{message}");
    assert_eq!(report["result"]["stores"][0]["entries"], 26 + 48, "{report:#}");
    let (code, report) = repair_as_text(&source, &out);
    assert_eq!(code, 4, "{report}");
    assert!(report.contains("1 … 26   26 entries") && report.contains("27 … 76"), "{report}");
    assert!(report.contains("29 … 76   48 entries after the damage"), "{report}");
    let command = ["inspect", text(&source), "--entries", "--index", "29..76"];
    let suggested = format!(" raftlog {} --payload auto\n", command.join(" "));
    assert!(report.contains(&suggested), "{report}");
    let (_, shown, _) = result_of(&raftlog(command));
    assert!(shown.contains("\n     29  ") && shown.contains("\n     76  "), "{shown}");
}

#[test]
fn a_sound_log_in_the_wrong_place_is_moved_and_not_repaired() {
    let temp = tempfile::tempdir().expect("directory");
    archives::unpack("nomad-bolt", temp.path());
    let (dir, new) = (temp.path().join("nomad-bolt"), temp.path().join("new"));
    let log = dir.join("server/raft/raft.db");
    let moved = log.with_extension("db.old");
    fs::rename(&log, &moved).expect("moved");
    let (code, out, err) = result_of(&raftlog(["repair", text(&dir), "--out", text(&new)]));
    assert_eq!(code, 1, "{out}{err}");
    assert!(out.contains("the log needs no repair: follow the error's advice"), "{out}");
    assert!(out.contains(" --in-place --remedy rearrange\n"), "{out}");
    assert!(!err.contains(text(&new)), "no command may name the new log: {err}");
}

#[test]
fn a_sound_log_is_not_replaced() {
    let temp = tempfile::tempdir().expect("directory");
    archives::unpack("nomad-bolt", temp.path());
    let (dir, new) = (temp.path().join("nomad-bolt"), temp.path().join("new"));
    for flags in [&["--dry-run"][..], &[]] {
        let arguments = [&["repair", text(&dir), "--out", text(&new)], flags].concat();
        let (code, out, err) = result_of(&raftlog(arguments));
        assert!(code == 0 && out.contains("the log needs no repair"), "{out}{err}");
        assert!(!err.contains(text(&new)), "no command may name the new log: {err}");
    }
}

#[test]
fn a_symlinked_log_is_replaced_at_the_link_target() {
    let damaged = Damaged::unpack("zeros-behind-older-segment", "w35z");
    let [disk, kept] = ["disk", "disk/real/.raftlog/1/old"].map(|name| damaged.case.dir.join(name));
    fs::create_dir(&disk).expect("created");
    fs::rename(damaged.path(), disk.join("real")).expect("moved");
    std::os::unix::fs::symlink("disk/real", damaged.path()).expect("linked");
    damaged.repair();
    assert_eq!(damaged.run_suggested_commands(), 0);
    let is_dir = |path: &Path| fs::symlink_metadata(path).is_ok_and(|found| found.is_dir());
    assert!(damaged.path().is_symlink() && is_dir(&disk.join("real")) && is_dir(&kept));
}
