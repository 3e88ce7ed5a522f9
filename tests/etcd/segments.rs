//! Tests etcd WAL directories with segment files that are missing, renamed, left over or from
//! another log.

use std::fs;

use serde_json::Value;

use super::{copy_member, shared_member_dir, verify};
use crate::support;
use crate::support::codes::{LEFTOVER, MISSING_FILES};
use crate::support::etcd::{
    INSTALLED, OVERWRITE, SNAP, WRITTEN_BY_WAL_PACKAGE, contents, segment, unpack, wal,
    write_sparse,
};
use crate::support::etcd_builder::WalBuilder;
use crate::support::etcd_records::{CHECKSUM, ENTRY, METADATA, STATE, entry, state};
use crate::support::{json, raftlog, result_of, run_json, stdout_of, text};

#[test]
fn a_missing_newest_segment_is_reported() {
    let dir = tempfile::tempdir().expect("directory");
    unpack(WRITTEN_BY_WAL_PACKAGE, dir.path());
    let wal = dir.path().join(WRITTEN_BY_WAL_PACKAGE).join("wal");
    stdout_of(0, &["verify", text(&wal)]);
    fs::remove_file(wal.join("0000000000000002-00000000000000b5.wal")).expect("removed");
    let report = json(3, &["verify", "--json", text(&wal)]);
    assert_eq!(report["findings"][0]["code"], MISSING_FILES, "{report:#}");
    assert!(report.to_string().contains("a newer segment may be missing"), "{report:#}");
    let out = stdout_of(4, &["repair", text(&wal), "--out", text(&dir.path().join("repaired"))]);
    assert!(out.contains("PARTIAL"), "{out}");
}

#[test]
fn etcds_leftover_files_are_not_part_of_the_log() {
    let temp = tempfile::tempdir().expect("directory");
    let data = temp.path().join("data");
    let log = WalBuilder::with_entries(20, 1);
    let wal = log.write(&data);
    assert_eq!(verify(&data).0, 0);
    // etcd creates a log in `wal.tmp`, and renames this directory to `wal.broken…` after a failure.
    // raftlog reports both directories, but does not read them.
    for name in ["wal.tmp", "wal.broken.20260102.030405.000000"] {
        let dir = data.join("member").join(name);
        fs::create_dir(&dir).expect("directory");
        for (name, bytes) in &WalBuilder::with_entries(3, 9).segments {
            fs::write(dir.join(name), bytes).expect("written");
        }
    }
    let leftovers = |count: usize| (3, vec![LEFTOVER.to_owned(); count]);
    let (code, codes, out) = verify(&data);
    assert_eq!((code, codes), leftovers(2), "{out}");
    let report: Value = serde_json::from_str(&out).expect("JSON");
    assert_eq!(report["result"]["stores"][0]["entries"], 20);
    // Neither the copy that etcd's repair has left nor a preallocated segment adds a warning.
    fs::write(wal.join("0000000000000000-0000000000000000.wal.broken"), b"x").expect("written");
    fs::write(wal.join("1.tmp"), [0; 64]).expect("written");
    fs::create_dir(wal.join("wal.tmp")).expect("directory");
    let (code, codes, out) = verify(&data);
    assert_eq!((code, codes), leftovers(2), "{out}");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn foreign_segments_are_reported_and_no_entry_is_lost() {
    // This segment name sorts after all the others.
    let later = "0000000000000064-0000000000fffff0.wal";
    for (archive, other, whose) in
        [(SNAP, OVERWRITE, "another cluster"), (OVERWRITE, INSTALLED, "another member")]
    {
        let dir = tempfile::tempdir().expect("directory");
        unpack(archive, dir.path());
        let root = dir.path().join(archive);
        let before = run_json(&["inspect", text(&root)]).1;
        let before = &before["result"]["groups"][0];
        let target = dir.path().join("target");
        let repair = || run_json(&["repair", text(&root), "--out", text(&target)]).1;
        let entries = repair()["result"]["entries"].clone();
        fs::remove_dir_all(&target).expect("removed");
        let files = contents(&wal(other)).into_iter();
        let mut segments =
            files.filter(|(path, _)| path.extension().is_some_and(|end| end == "wal"));
        let foreign = root.join("member/wal").join(later);
        write_sparse(&foreign, &segments.next().expect("a segment").1);
        let report = json(1, &["verify", "--json", text(&root)]);
        let findings = report["findings"].as_array().expect("findings").iter();
        let message = |one: &Value| format!("{} {}", one["message"], one["next"]);
        let message = findings.map(message).find(|message| message.contains(text(&foreign)));
        let message = message.unwrap_or_else(|| panic!("{report:#}"));
        assert!(message.contains(whose) && message.contains("move it out of"), "{message}");
        let after = run_json(&["inspect", text(&root)]).1;
        let after = &after["result"]["groups"][0];
        for field in ["first_index", "last_index", "entries", "holes_total"] {
            assert_eq!(after[field], before[field], "{archive}: {field}");
        }
        let repaired = repair();
        let result = &repaired["result"];
        assert_eq!(result["entries"], entries, "{archive}");
        assert_eq!(result["left_in_source"], Value::Array(Vec::new()), "{repaired:#}");
        assert!(repaired["findings"].to_string().contains(whose), "{repaired:#}");
        assert!(!target.join(later).exists());
    }
}

#[test]
fn a_foreign_first_segment_does_not_determine_the_cluster_id() {
    let dir = tempfile::tempdir().expect("directory");
    let wal = dir.path().join("wal");
    fs::create_dir(&wal).expect("directory");
    let write = |name: &str, crc: &mut u32, cluster: u8, index: u8| {
        let records: [(u8, &[u8]); 4] = [
            (CHECKSUM, b""),
            (METADATA, &[8, 1, 0x10, cluster]),
            (ENTRY, &entry(index, 1)),
            (STATE, &state(1, index)),
        ];
        fs::write(wal.join(name), segment(crc, &records)).expect("written");
    };
    // Cluster 9 wrote the first segment, and cluster 2 the others.
    write("0000000000000000-0000000000000000.wal", &mut 0, 9, 1);
    // The running checksum of this log's earlier segments, which are gone.
    let mut crc = 77;
    write("0000000000000005-0000000000000028.wal", &mut crc, 2, 40);
    write("0000000000000006-0000000000000029.wal", &mut crc, 2, 41);
    let report = run_json(&["inspect", text(&wal)]).1;
    let group = &report["result"]["groups"][0];
    assert_eq!(
        (&group["first_index"], &group["last_index"]),
        (&40.into(), &41.into()),
        "{report:#}"
    );
    assert!(report["findings"].to_string().contains("another cluster"), "{report:#}");
}

#[test]
fn renamed_segments_are_reported_with_their_proper_names() {
    let dir = tempfile::tempdir().expect("directory");
    let renames: [fn(&str) -> String; 4] = [
        |name| name.replace(".wal", ".WAL"),
        |name| name.replace(".wal", " (1).wal"),
        |name| name.to_uppercase(),
        // Nothing of the original name is left, and the order is reversed.
        |name| format!("part{}", b'9' - name.as_bytes()[15]),
    ];
    for (at, rename) in renames.into_iter().enumerate() {
        let renamed = dir.path().join(at.to_string());
        fs::create_dir(&renamed).expect("directory");
        let mut lines = Vec::new();
        for (path, bytes) in contents(&shared_member_dir("zeros-behind")) {
            let name = path.file_name().expect("a name").to_str().expect("UTF-8").to_owned();
            let new = renamed.join(rename(&name));
            fs::write(&new, bytes).expect("copied");
            lines.push(format!("{} -> {name}", new.display()));
        }
        let (code, _, err) = result_of(&raftlog(["inspect", text(&renamed)]));
        assert_eq!(code, 10, "{err}");
        assert!(err.contains("renamed etcd WAL segments"), "{err}");
        assert!(lines.iter().all(|line| err.contains(line)), "{lines:?}: {err}");
    }
    // If there are two copies of a segment, only one may be given the proper name.
    let copies = dir.path().join("copies");
    fs::create_dir(&copies).expect("directory");
    let name = "0000000000000000-0000000000000000";
    let segment =
        fs::read(shared_member_dir("zeros-behind").join(format!("{name}.wal"))).expect("read");
    for number in 1..=2 {
        fs::write(copies.join(format!("{name} ({number}).wal")), &segment).expect("copied");
    }
    let (code, _, err) = result_of(&raftlog(["inspect", text(&copies)]));
    let arrows = err.matches(&format!("-> {name}.wal")).count();
    assert_eq!((code, arrows), (10, 1), "{err}");
    assert!(err.contains("keep only one of them"), "{err}");
    // Only one of the segments is renamed.
    let wal = copy_member("zeros-behind", dir.path().join("some"));
    let name = "0000000000000001-000000000000005d.wal";
    fs::rename(wal.join(name), wal.join(format!("{name}.1"))).expect("renamed");
    let (_, report) = run_json(&["verify", text(&wal)]);
    assert!(report.to_string().contains(&format!("if it is the segment {name}")), "{report:#}");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn more_than_a_thousand_renamed_segments_are_all_counted() {
    let segment = WalBuilder::with_entries(1, 1).segments.remove(0).1;
    let error_for = |name: fn(u64) -> String| {
        let temp = tempfile::tempdir().expect("directory");
        for number in 0..1_001 {
            fs::write(temp.path().join(name(number)), &segment).expect("written");
        }
        support::expect_exit(10, &["inspect", text(temp.path())]).1
    };
    let err = error_for(|number| format!("{number:016x}-{number:016x}.WAL"));
    assert_eq!(err.matches(" -> ").count(), 1_001, "{err}");
    let advice_to_rename = "rename each to the name after its arrow";
    assert!(err.contains(advice_to_rename), "{err}");
    // With the old names lost, raftlog can derive new names for only a limited number of segments.
    // Names derived from only some of the segments would be wrong, so it suggests none.
    let err = error_for(|number| format!("part{number}"));
    assert!(err.contains("1001 segments") && !err.contains(" -> "), "{err}");
    assert!(!err.contains(advice_to_rename), "{err}");
    // The error, the count, two hints for finding the old names, and the help topic.
    assert!(err.contains("look up their original names"), "{err}");
    assert_eq!(err.lines().count(), 5, "{err}");
}
