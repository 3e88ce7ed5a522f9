//! Tests `repair` on etcd logs: which entries it keeps, and what it reports as lost. A "state" is a
//! HardState record, and a "marker" is the WAL record of a snapshot.

use std::fs;
use std::path::Path;

use crate::support::codes::{LEFTOVER, STATE_MACHINE_DIFFERS};
use crate::support::etcd::{
    BASIC, SNAP, TORN, WRITTEN_BY_WAL_PACKAGE, contents, frames, unpack, unpacked, wal,
    write_sparse,
};
use crate::support::etcd_records::{
    ENTRY, HEAD, SNAPSHOT_MARKER, STATE, damage, entry, first_segment, state,
    write_log_with_snapshot,
};
use crate::support::{
    advice, findings, inspect_entries, json, raftlog_path, result_of, stdout_of, text,
};

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn repair_copies_the_sound_prefix_and_reports_what_it_dropped() {
    let dir = tempfile::tempdir().expect("directory");
    let out = |name: &str| dir.path().join(name);
    let repair = |code: i32, from: &Path, name: &str| {
        let target = out(name);
        json(code, &["repair", "--json", text(from), "--out", text(&target)])
    };
    // A torn write: the copy ends where etcd itself would truncate the log. A zeroed sector
    // looks the same, so later entries may be lost.
    let report = repair(3, &unpacked(TORN), "torn");
    let result = &report["result"];
    assert_eq!((&result["entries"], &result["open_end"]), (&14.into(), &true.into()));
    assert!(result["dropped"][0]["reason"].as_str().expect("why").contains("torn"), "{result}");
    let name = "0000000000000000-0000000000000000.wal";
    let copy = fs::read(out("torn").join(name)).expect("copied");
    let source = fs::read(wal(TORN).join(name)).expect("segment");
    assert_eq!(copy.len(), 14_001_528);
    assert!(copy == source[..copy.len()]);
    stdout_of(0, &["verify", "--strict", text(&out("torn"))]);
    // With damage in the middle, the copy holds the entries before it, and the exit code is 4.
    unpack(WRITTEN_BY_WAL_PACKAGE, dir.path());
    let log = dir.path().join(WRITTEN_BY_WAL_PACKAGE).join("wal");
    let second = log.join("0000000000000001-000000000000005d.wal");
    let mut bytes = fs::read(&second).expect("segment");
    let entries = frames(&bytes).into_iter().filter(|frame| frame.kind == ENTRY);
    let damaged_at = entries.map(|frame| frame.at).nth(20).expect("an entry");
    damage(&mut bytes, damaged_at + 60);
    fs::write(&second, &bytes).expect("written");
    let before = contents(&log);
    let dry_run =
        json(4, &["repair", "--dry-run", "--json", text(&log), "--out", text(&out("no"))]);
    assert!(!out("no").exists());
    let report = repair(4, &log, "middle");
    assert_eq!(dry_run["result"]["entries"], report["result"]["entries"]);
    assert_eq!(report["result"]["open_end"], true);
    let last = report["result"]["last_index"].as_u64().expect("an index");
    assert!((93..181).contains(&last), "{last}");
    let files = contents(&out("middle"));
    assert_eq!(files.len(), 2, "nothing after the damage");
    assert_eq!(files[1].1, bytes[..damaged_at]);
    stdout_of(0, &["verify", text(&out("middle"))]);
    assert!(contents(&log) == before, "the source is only read");
    // If the target does not fit on the disk, no partial output is left behind.
    let program = Path::new(raftlog_path());
    let limited = std::process::Command::new("sh")
        .args(["-c", "trap '' XFSZ; ulimit -f 64; exec \"$0\" \"$@\""])
        .args([program, Path::new("repair"), &unpacked(TORN), Path::new("--out"), &out("full")])
        .output()
        .expect("sh");
    let (code, _, err) = result_of(&limited);
    assert_eq!(code, 14, "{err}");
    assert!(!contents(dir.path()).iter().any(|(path, _)| text(path).contains("full")));
    // Without any damage, the result is a plain copy.
    let report = repair(0, &unpacked(BASIC), "whole");
    assert_eq!(
        (&report["result"]["entries"], &report["result"]["dropped_total"]),
        (&28.into(), &0.into())
    );
    stdout_of(0, &["diff", text(&unpacked(BASIC)), text(&out("whole"))]);
}

#[test]
fn repair_starts_after_a_snapshot_that_covers_the_damage() {
    let dir = tempfile::tempdir().expect("directory");
    let root = dir.path().join("data");
    let (wal, segments) = write_log_with_snapshot(&root);
    stdout_of(0, &["verify", text(&root)]);
    let names: Vec<_> = contents(&wal).into_iter().map(|(path, _)| path).collect();
    let damage_entry = |number: usize, nth: usize| {
        let mut bytes = segments[number].clone();
        let frame = frames(&bytes).into_iter().filter(|frame| frame.kind == ENTRY).nth(nth);
        damage(&mut bytes, frame.expect("an entry").data_at);
        fs::write(&names[number], bytes).expect("written");
    };
    let repair = |code: i32, name: &str| {
        let target = dir.path().join(name);
        let report = json(code, &["repair", "--json", text(&root), "--out", text(&target)]);
        (report["result"].clone(), contents(&target))
    };
    // The first entry is damaged, but the snapshot covers it. `repair` copies the other two
    // segments byte for byte, and no entry is missing.
    damage_entry(0, 0);
    let (result, files) = repair(3, "first");
    let bounds = (&result["first_index"], &result["last_index"]);
    assert_eq!(bounds, (&7.into(), &10.into()), "{result}");
    assert_eq!(
        (&result["state"], &result["open_begin"], &result["dropped_total"]),
        (&"newest".into(), &false.into(), &1.into())
    );
    let out =
        stdout_of(3, &["repair", "--dry-run", text(&root), "--out", text(&dir.path().join("no"))]);
    assert!(out.contains("note: ") && out.contains(&format!("({LEFTOVER})")), "{out}");
    let found = crate::support::findings(&advice::repair_plan(&root));
    assert_eq!(found, crate::support::pairs(&[(LEFTOVER, "info"), ("R115", "warning")]));
    let copied: Vec<&[u8]> = files.iter().map(|(_, bytes)| bytes.as_slice()).collect();
    assert_eq!(copied, [&segments[1][..], &segments[2][..]]);
    // Once the copy replaces the log, the data directory with its snapshot is sound.
    fs::rename(&wal, dir.path().join("before")).expect("renamed");
    fs::rename(dir.path().join("first"), &wal).expect("renamed");
    stdout_of(0, &["verify", text(&root)]);
    let found = inspect_entries(&root, &[], &[0]);
    assert_eq!((found.len(), &found[0]["index"]), (4, &7.into()));
    fs::rename(&wal, dir.path().join("first")).expect("renamed");
    fs::rename(dir.path().join("before"), &wal).expect("renamed");
    fs::write(&names[0], &segments[0]).expect("written");
    // An entry after the snapshot is damaged. `repair` copies everything before it, and explains
    // why the snapshot does not help.
    damage_entry(1, 2);
    let (result, files) = repair(4, "behind");
    assert_eq!((&result["last_index"], files.len()), (&6.into(), 2), "{result}");
    let dropped = result["dropped"].as_array().expect("dropped").iter();
    let reasons: Vec<&str> = dropped.filter_map(|one| one["reason"].as_str()).collect();
    assert!(reasons.iter().any(|why| why.contains("up to 6 cannot be used")), "{reasons:?}");
    fs::write(&names[1], &segments[1]).expect("written");
    // Without a valid `.snap` file, a marker cannot serve as the start of the log.
    damage_entry(0, 1);
    let snap = root.join("log/snap/0000000000000001-0000000000000006.snap");
    let whole = fs::read(&snap).expect("read");
    fs::write(&snap, &whole[..whole.len() - 1]).expect("written");
    let (result, files) = repair(4, "unproven");
    assert_eq!((&result["last_index"], files.len()), (&1.into(), 1), "{result}");
    fs::write(&snap, &whole).expect("written");
    let (result, _) = repair(3, "proven");
    assert_eq!(result["first_index"], 7, "{result}");
}

#[test]
fn repair_reports_that_dropping_an_incomplete_write_brings_back_an_overwritten_entry() {
    let dir = tempfile::tempdir().expect("directory");
    let log = dir.path().join("log");
    fs::create_dir(&log).expect("directory");
    // A leader of term 2 replaces entry 2. The next state, which saves term 2, is damaged.
    let records: [(u8, &[u8]); 8] = [
        (SNAPSHOT_MARKER, &[8, 0, 0x10, 0]),
        (ENTRY, &entry(1, 1)),
        (ENTRY, &entry(2, 1)),
        (STATE, &state(1, 1)),
        (ENTRY, &entry(2, 2)),
        (STATE, &state(2, 1)),
        (ENTRY, &entry(3, 2)),
        (STATE, &state(2, 3)),
    ];
    let mut bytes = first_segment(&[&HEAD[..], &records].concat());
    let second_state = frames(&bytes).into_iter().filter(|frame| frame.kind == STATE).nth(1);
    damage(&mut bytes, second_state.expect("a state").data_at + 1);
    fs::write(log.join("0000000000000000-0000000000000000.wal"), bytes).expect("written");
    let target = dir.path().join("repaired");
    let report = json(4, &["repair", "--json", text(&log), "--out", text(&target)]);
    assert_eq!(report["result"]["last_index"], 2, "{report:#}");
    let reason = "it did not save the term of entry 2. That write had replaced older entries \
                  up to index 2, so the result contains those older entries again";
    assert!(report["result"]["dropped"].to_string().contains(reason), "{report:#}");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn repair_of_a_log_that_ends_before_the_applied_index_is_partial() {
    let dir = tempfile::tempdir().expect("directory");
    let root = dir.path().join("data");
    unpack(BASIC, &root);
    let log =
        contents(&root).into_iter().find(|(path, _)| path.extension().is_some_and(|e| e == "wal"));
    let (segment, mut bytes) = log.expect("a segment");
    let all = frames(&bytes);
    let entries: Vec<usize> =
        all.iter().filter(|one| one.kind == ENTRY).map(|one| one.at).collect();
    bytes[entries[entries.len() / 2]..].fill(0);
    fs::write(&segment, bytes).expect("written");
    assert!(
        findings(&json(1, &["verify", "--json", text(&root)]))
            .contains(&(STATE_MACHINE_DIFFERS.into(), "error".into()))
    );
    let target = dir.path().join("repaired");
    let report = json(4, &["repair", "--json", text(&root), "--out", text(&target)]);
    // The applied index in the key-value store shows which entries the log once had.
    assert_eq!(
        report["result"]["holes"],
        serde_json::json!([{ "first": 15, "last": 26 }]),
        "{report}"
    );
}

#[test]
fn repair_continues_after_a_state_whose_length_was_lost() {
    let dir = tempfile::tempdir().expect("directory");
    unpack(SNAP, dir.path());
    let root = dir.path().join(SNAP);
    let segment = root.join("member/wal/0000000000000000-0000000000000000.wal");
    let mut bytes = fs::read(&segment).expect("a segment");
    // Zero the length field of a state record that precedes the snapshot.
    bytes[20_000..20_004].fill(0);
    write_sparse(&segment, &bytes);
    let target = dir.path().join("repaired");
    let report = json(3, &["repair", "--json", text(&root), "--out", text(&target)]);
    assert_eq!(report["result"]["last_index"], 354, "{report:#}");
}
