//! Tests `repair` on damaged copies of a FastLog. The log is a sequence of frames, each a header
//! and a payload. `repair` corrects a single wrong byte in a frame. Other damage loses the entries
//! of the frame and the later entries of their group.

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::support::opening::open;
use raftlog::fastlog::{Batch, FastLog, Options};
use raftlog::model::{Entry, GroupId, HardState, IndexRange, LogIndex, Term};
use raftlog::store::OpenOptions;
use raftlog::vfs::Fs;
use raftlog::vfs::os::{OsClock, OsFs};
use serde_json::{Value, json};

use crate::support::{copy_tree, raftlog, result_of, run_json, succeed, text};

/// The offset of the first frame in a segment.
const FIRST_FRAME_OFFSET: usize = 8192;
const FRAME_HEADER_BYTES: usize = 32;

fn entry(index: u64, payload_bytes: usize) -> Entry {
    let payload: Vec<u8> = (0..payload_bytes).map(|at| (at as u64 * 31 + index) as u8).collect();
    Entry::command(LogIndex(index), Term(1), &payload)
}

/// Writes a log with the groups `large` and `small`. Each group gets 30 entries in three batches.
/// `large` has one frame per entry, and `small` one frame per batch.
fn write_log(dir: &Path) -> PathBuf {
    let path = dir.join("log");
    let log = FastLog::on_disk(&path, &Options::default()).expect("created");
    let groups =
        ["large", "small"].map(|name| log.create_group(&GroupId::named(name)).expect("new"));
    for (group, payload_bytes) in groups.into_iter().zip([300 << 10, 100]) {
        for first in [1, 11, 21] {
            let entries: Vec<Entry> =
                (first..first + 10).map(|index| entry(index, payload_bytes)).collect();
            let mut batch = Batch::new();
            batch.append(group, &entries).expect("fits");
            log.write(batch).expect("written");
        }
    }
    for group in groups {
        let mut batch = Batch::new();
        let hard = HardState { term: Some(Term(1)), ..HardState::default() };
        batch.hard_state(group, &hard).expect("fits");
        log.write(batch).expect("written");
    }
    log.close().expect("closed");
    path
}

/// Offset and length of each frame in the only segment.
fn frames(bytes: &[u8]) -> Vec<(usize, usize)> {
    let (mut at, mut found) = (FIRST_FRAME_OFFSET, Vec::new());
    // A frame header holds the payload length at byte 4 and the frame type at byte 8.
    while bytes.get(at + 8).is_some_and(|kind| *kind != 0) {
        let payload = u32::from_le_bytes(bytes[at + 4..at + 8].try_into().expect("4 bytes"));
        found.push((at, FRAME_HEADER_BYTES + payload as usize));
        at += FRAME_HEADER_BYTES + payload as usize;
    }
    found
}

fn entries(path: &Path, group: &str) -> Vec<Entry> {
    let fs: Arc<dyn Fs> = Arc::new(OsFs);
    let opened = open(&fs, &OsClock, path, &OpenOptions::default()).expect("opens");
    let all = opened.store.entries(&GroupId::named(group), IndexRange::ALL).expect("entries");
    all.map(|located| located.expect("sound").entry).collect()
}

/// Copies the log at `path`, damages the copy and repairs it into `dir/out`. Returns the exit code
/// and the result.
fn repair_copy(dir: &Path, path: &Path, damage: impl FnOnce(&mut Vec<u8>)) -> (i32, Value) {
    let copy = dir.join("copy");
    copy_tree(path, &copy);
    let segment = copy.join("00000001.seg");
    let mut bytes = fs::read(&segment).expect("segment");
    damage(&mut bytes);
    fs::write(&segment, &bytes).expect("written");
    let (code, report) = run_json(&["repair", text(&copy), "--out", text(&dir.join("out"))]);
    assert!(bytes == fs::read(&segment).expect("segment"), "the source was changed");
    (code, report["result"].clone())
}

/// Repairs a damaged copy of the log at `path`, and verifies the new log. Returns the exit code and
/// the result of `repair`, and the entries of both groups.
fn repair_and_read(
    path: &Path,
    damage: impl FnOnce(&mut Vec<u8>),
) -> (i32, Value, [Vec<Entry>; 2]) {
    let dir = tempfile::tempdir().expect("directory");
    let (code, result) = repair_copy(dir.path(), path, damage);
    let out = dir.path().join("out");
    let found = ["large", "small"].map(|group| entries(&out, group));
    succeed(&["verify", text(&out)]);
    (code, result, found)
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_single_wrong_byte_in_a_fastlog_is_corrected() {
    let dir = tempfile::tempdir().expect("directory");
    let path = write_log(dir.path());
    let all = ["large", "small"].map(|group| entries(&path, group));
    assert!(all.iter().all(|entries| entries.len() == 30));
    let frames = frames(&fs::read(path.join("00000001.seg")).expect("segment"));
    // The frame of a batch in `small`.
    let (at, len) = frames[frames.len() - 4];
    // These bytes are in the checksum, length, type, sequence number and payload.
    for byte in [0, 5, 8, 17, FRAME_HEADER_BYTES + 40, len - 1] {
        let (code, result, found) = repair_and_read(&path, |bytes| bytes[at + byte] ^= 0x55);
        assert_eq!((code, found == all), (3, true), "byte {byte}: {result:#}");
        assert_eq!(result["mended"].as_array().expect("corrections").len(), 1);
    }
    // In a large frame, `repair` can only be certain of a correction that flips a single bit. If
    // two bits of the byte are wrong, it still corrects them, but reports the entry as unchecked.
    let (at, _) = frames[5];
    let (code, result, found) = repair_and_read(&path, |bytes| bytes[at + 200_000] ^= 0b100);
    assert_eq!((code, found == all), (3, true), "{result:#}");
    let (code, result, found) = repair_and_read(&path, |bytes| bytes[at + 200_000] ^= 0b101);
    assert_eq!((code, found == all, &result["unchecked"]), (4, true, &json!(1)), "{result:#}");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_lost_frame_loses_only_its_own_entries_and_those_after_them() {
    let dir = tempfile::tempdir().expect("directory");
    let path = write_log(dir.path());
    let all = ["large", "small"].map(|group| entries(&path, group));
    let frames = frames(&fs::read(path.join("00000001.seg")).expect("segment"));
    let is_large = |(_, len): &&(usize, usize)| *len > 300 << 10;
    let (at, _) = *frames.iter().filter(is_large).nth(13).expect("the frame of entry 14");
    let (code, result, [large, small]) =
        repair_and_read(&path, |bytes| bytes[at + 600..at + 900].fill(0xa5));
    assert_eq!((code, small == all[1]), (4, true), "{result:#}");
    assert_eq!(large, all[0][..13], "{result:#}");
    assert_eq!(result["holes"], json!([{"first": 14, "last": 30}]), "{result:#}");
    // The first frame gives a group its name. Even if that frame is lost, all entries are found.
    let (at, len) = frames[0];
    let (code, result) = repair_copy(dir.path(), &path, |bytes| bytes[at..at + len].fill(0xa5));
    assert_eq!((code, &result["entries"]), (4, &json!(60)), "{result:#}");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_fastlog_with_a_truncated_segment_is_not_reported_as_complete() {
    let dir = tempfile::tempdir().expect("directory");
    let path = write_log(dir.path());
    let segment = path.join("00000001.seg");
    let out = dir.path().join("out");
    // The first length leaves one large entry. The shorter lengths leave no entry.
    for (len_bytes, expected_code) in [(400_000, 4), (8_192, 1), (476, 1), (90, 1)] {
        let file = fs::OpenOptions::new().write(true).open(&segment).expect("segment");
        file.set_len(len_bytes).expect("cut");
        let (code, report) = run_json(&["repair", text(&path), "--out", text(&out), "--dry-run"]);
        assert_eq!(code, expected_code, "{len_bytes}: {report:#}");
    }
}

#[test]
fn older_segments_are_kept_if_the_newest_is_empty_or_missing() {
    let dir = tempfile::tempdir().expect("directory");
    let path = dir.path().join("log");
    let options = Options { segment_bytes: Some(16 << 10), ..Options::default() };
    let log = FastLog::on_disk(&path, &options).expect("created");
    let group = log.create_group(&GroupId::named("orders")).expect("new");
    for index in 1..=20 {
        let mut batch = Batch::new();
        batch.append(group, &[entry(index, 1_000)]).expect("fits");
        log.write(batch).expect("written");
    }
    log.close().expect("closed");
    let segments = fs::read_dir(&path).expect("list").map(|file| file.expect("file").path());
    let segments = segments.filter(|path| path.extension().is_some_and(|suffix| suffix == "seg"));
    let newest = segments.max().expect("a segment");
    assert!(!newest.ends_with("00000001.seg"));
    fs::write(&newest, "").expect("cut");
    for name in ["cut", "missing"] {
        let out = dir.path().join(name);
        let (code, report) = run_json(&["repair", text(&path), "--out", text(&out)]);
        let result = &report["result"];
        assert_eq!((code, &result["open_end"]), (4, &json!(true)), "{name}: {report:#}");
        assert_eq!(result["state"], "commit-before", "{name}");
        assert!(
            result["entries"].as_u64().is_some_and(|entries| entries > 5),
            "{name}: {report:#}"
        );
        // Only a missing segment is listed as a loss. An empty one gets a new header.
        let is_dropped = result["dropped"].to_string().contains("is missing");
        assert_eq!(is_dropped, name == "missing", "{name}: {report:#}");
        if name == "cut" {
            fs::remove_file(&newest).expect("removed");
        }
    }
}

/// `anchor.fastlog` and the segments come from different logs. raftlog cannot tell which files
/// belong here, so the operator has to decide.
#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_foreign_anchor_file_is_reported_and_can_be_moved_away() {
    let dir = tempfile::tempdir().expect("a directory");
    let (log, other) = (write_log(dir.path()), dir.path().join("other"));
    fs::create_dir(&other).expect("a directory");
    let anchor = log.join("anchor.fastlog");
    fs::copy(write_log(&other).join("anchor.fastlog"), &anchor).expect("replaced");
    let (code, out, _) = result_of(&raftlog(["verify", text(&log)]));
    assert!(code == 1 && out.contains("If only anchor.fastlog is wrong, move it out"), "{out}");
    fs::rename(&anchor, dir.path().join("anchor.old")).expect("moved");
    let new = dir.path().join("new");
    let (code, report) = run_json(&["repair", text(&log), "--out", text(&new)]);
    assert_eq!((code, &report["result"]["entries"]), (3, &json!(60)), "{report}");
}
