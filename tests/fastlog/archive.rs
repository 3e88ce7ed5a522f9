//! Tests FastLog archives. A purge removes the segments that a FastLog no longer needs. If the log
//! has an archive, the purge first copies each segment into it. These tests check that the copies
//! are complete, and that raftlog's commands show a log and its archive as one log.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, OnceLock, Weak};

use raftlog::fastlog::format::{GroupNo, SegmentNo};
use raftlog::fastlog::{
    AppliedAndSynced, Archive, ArchiveDir, Batch, Error, FastLog, Options, PurgedSegment, Stepping,
};
use raftlog::model::{Entry, GroupId, IoError, LogId, LogIndex, SharedBytes, SnapshotNote, Term};
use serde_json::json;

use crate::support::{copy_tree, raftlog, result_of, run_json, text};

/// The only group in each log.
const GROUP: GroupNo = GroupNo(1);

/// Whether the segments in an archive are compressed.
const COMPRESSED: bool = true;
const UNCOMPRESSED: bool = false;

pub fn options() -> Options {
    Options { segment_bytes: Some(16 << 10), stepping: Stepping::Caller, ..Options::default() }
}

pub fn entry(index: u64) -> Entry {
    Entry::command(LogIndex(index), Term(1), &[index as u8; 1000])
}

/// Writes each entry in a batch of its own.
pub fn write(log: &FastLog, indexes: std::ops::RangeInclusive<u64>) {
    let group = log.group_or_create(&GroupId::Unnamed).expect("made");
    for index in indexes {
        let mut batch = Batch::new();
        batch.append(group, &[entry(index)]).expect("fits");
        log.write(batch).expect("written");
    }
}

pub fn compact(log: &FastLog, through: u64) {
    compact_id(log, LogId { index: LogIndex(through), term: Term(1) });
}

fn compact_id(log: &FastLog, through: LogId) {
    let mut batch = Batch::new();
    batch.compact(GROUP, through, AppliedAndSynced::through(through.index));
    log.write(batch).expect("compacted");
}

/// Creates a log with entries 51 to 60 in `dir/log`. The purged segments in `dir/archive` hold most
/// of entries 1 to 50, and the log's own oldest segment holds the rest.
fn log_with_archive(dir: &Path, is_compressed: bool) -> PathBuf {
    let (path, archive) = (dir.join("log"), dir.join("archive"));
    fs::create_dir(&archive).expect("made");
    let archive = ArchiveDir::new(archive);
    let archive = if is_compressed { archive.compressed() } else { archive };
    let log = options().with_archive(Arc::new(archive)).on_disk(&path).expect("opened");
    write(&log, 1..=60);
    compact(&log, 50);
    assert!(log.purge().expect("purged").segments >= 2);
    log.close().expect("closed");
    path
}

/// The archived segments of the first directory in `dir/archive`, sorted by number.
fn archived_segments(dir: &Path) -> Vec<PathBuf> {
    let logs = fs::read_dir(dir.join("archive")).expect("listed");
    let log = logs.map(|log| log.expect("read").path()).min().expect("a log");
    let files = fs::read_dir(log).expect("listed").map(|file| file.expect("read").path());
    let mut files: Vec<PathBuf> = files.filter(|file| !file.ends_with("lock")).collect();
    files.sort();
    files
}

/// The indexes that `inspect --entries` shows.
fn shown_indexes(log: &Path, flags: &[&str]) -> Vec<u64> {
    let arguments = [&["inspect", text(log), "--entries", "--output", "jsonl"], flags].concat();
    let (code, out, err) = result_of(&raftlog(arguments));
    assert!(matches!(code, 0 | 1 | 3), "{err}");
    let lines = out.lines().map(|line| serde_json::from_str::<serde_json::Value>(line).unwrap());
    lines
        .filter(|line| line["type"] == "entry")
        .map(|line| line["index"].as_u64().unwrap())
        .collect()
}

#[test]
fn a_log_and_its_archive_are_read_as_one() {
    for is_compressed in [UNCOMPRESSED, COMPRESSED] {
        let dir = tempfile::tempdir().expect("a directory");
        let log = log_with_archive(dir.path(), is_compressed);
        let (code, report) = run_json(&["inspect", text(&log)]);
        let group = &report["result"]["groups"][0];
        assert_eq!((code, &group["first_index"], &group["last_index"]), (0, &json!(1), &json!(60)));
        assert_eq!(group["archived"], json!({"first": 1, "last": 50}));
        let (_, out, _) = result_of(&raftlog(["inspect", text(&log)]));
        assert!(out.contains("archive    1 … 50   the node itself no longer has"), "{out}");
        assert_eq!(shown_indexes(&log, &[]), (1..=60).collect::<Vec<_>>());
        assert_eq!(shown_indexes(&log, &["--alone"]), (51..=60).collect::<Vec<_>>());
        assert_eq!(result_of(&raftlog(["verify", text(&log)])).0, 0);
        // With `--alone`, the archive is not read, so the log begins with a compaction record. A
        // boltdb target cannot hold such a record, so the migration with `--alone` uses fastlog as
        // its target.
        for (flags, count, format) in [(&[][..], 60, "boltdb"), (&["--alone"], 10, "fastlog")] {
            let target = dir.path().join(format!("{count}.db"));
            let paths = [text(&log), text(&target)];
            let to = ["migrate", paths[0], paths[1], "--to", format];
            let (code, report) = run_json(&[&to, flags].concat());
            assert_eq!(
                (code, &report["result"]["copied"]["entries"]),
                (0, &json!(count)),
                "{report}"
            );
            let diff = [&["diff", paths[0], paths[1]], flags].concat();
            assert_eq!(result_of(&raftlog(diff)).0, 0);
        }
    }
}

#[test]
fn damage_in_an_archive_names_the_file_and_leaves_the_log_readable() {
    for is_compressed in [UNCOMPRESSED, COMPRESSED] {
        let dir = tempfile::tempdir().expect("a directory");
        let log = log_with_archive(dir.path(), is_compressed);
        let compare = || result_of(&raftlog(["compare", text(&log)])).0;
        let sound_code = compare();
        let segment = &archived_segments(dir.path())[1];
        let sound = fs::read(segment).expect("read");
        let mut flipped = sound.clone();
        flipped[sound.len() / 2 + 8] ^= 1;
        for damaged in [&flipped[..], &sound[..sound.len() / 2], &[]] {
            fs::write(segment, damaged).expect("written");
            let (code, out, err) = result_of(&raftlog(["verify", text(&log)]));
            let name = segment.file_name().unwrap().to_str().unwrap();
            assert!(code == 3 && out.contains(name), "{} bytes: {out}{err}", damaged.len());
            assert_eq!(shown_indexes(&log, &[]), (51..=60).collect::<Vec<_>>());
            assert_eq!(compare(), sound_code);
            assert_eq!(result_of(&raftlog(["verify", text(&log), "--alone"])).0, 0);
        }
    }
}

#[test]
fn a_missing_archive_or_archived_segment_is_a_warning() {
    let dir = tempfile::tempdir().expect("a directory");
    let log = log_with_archive(dir.path(), UNCOMPRESSED);
    let all = archived_segments(dir.path());
    assert!(all.len() > 2, "{all:?}");
    fs::remove_file(&all[1]).expect("removed");
    let (code, out, _) = result_of(&raftlog(["verify", text(&log)]));
    assert!(code == 3 && out.contains("segment 2 is missing from the archive"), "{out}");
    let left = shown_indexes(&log, &[]);
    assert!(left[0] > 1 && left.last() == Some(&60) && left.is_sorted(), "{left:?}");
    fs::rename(dir.path().join("archive"), dir.path().join("elsewhere")).expect("renamed");
    let (code, out, _) = result_of(&raftlog(["verify", text(&log)]));
    assert!(code == 3 && out.contains("the archive of this log cannot be read"), "{out}");
    assert_eq!(shown_indexes(&log, &[]), (51..=60).collect::<Vec<_>>());
    // The log stores the path of its archive in this file. An operator can correct it.
    fs::write(log.join("archive.path"), "../elsewhere\n").expect("written");
    assert_eq!(shown_indexes(&log, &[]), left);
}

#[test]
fn replaced_entries_do_not_come_back() {
    let dir = tempfile::tempdir().expect("a directory");
    let (path, archive) = (dir.path().join("log"), dir.path().join("archive"));
    fs::create_dir(&archive).expect("made");
    let options = options().with_archive(Arc::new(ArchiveDir::new(&archive)));
    let log = options.on_disk(&path).expect("opened");
    write(&log, 1..=40);
    let mut batch = Batch::new();
    let newer = |index| Entry { term: Term(2), ..entry(index) };
    batch.append(GROUP, &[newer(20), newer(21)]).expect("fits");
    log.write(batch).expect("written");
    compact(&log, 19);
    log.purge().expect("purged");
    drop(log);
    assert_eq!(shown_indexes(&path, &[]), (1..=21).collect::<Vec<_>>());
    assert_eq!(shown_indexes(&path, &["--term", "2"]), [20, 21]);
    // The leader sends a snapshot through entry 99, which replaces the rest of the log.
    let log = options.on_disk(&path).expect("opened");
    let mut batch = Batch::new();
    batch.truncate(GROUP, LogIndex(20));
    let (index, term) = (LogIndex(99), Term(2));
    let snapshot = SnapshotNote { index, term, id: None, note: SharedBytes::default() };
    let applied = AppliedAndSynced::through(LogIndex(99));
    batch.snapshot_marker(GROUP, &snapshot, applied).expect("fits");
    log.write(batch).expect("written");
    let mut batch = Batch::new();
    batch.append(GROUP, &[newer(100)]).expect("fits");
    log.write(batch).expect("written");
    log.purge().expect("purged");
    log.close().expect("closed");
    assert_eq!(shown_indexes(&path, &[]), [100]);
    let (code, out, _) = result_of(&raftlog(["verify", "-v", text(&path)]));
    assert!(code == 0 && out.contains("the archive also has entries 1 to 19"), "{code} {out}");
}

/// A log and its copy get different entries, and then both are purged into one archive. Their
/// segments have the same names and different contents.
#[test]
fn segments_of_other_logs_are_neither_used_nor_replaced() {
    let dir = tempfile::tempdir().expect("a directory");
    let archive = dir.path().join("archive");
    fs::create_dir(&archive).expect("made");
    let options = options().with_archive(Arc::new(ArchiveDir::new(&archive)));
    let open = |name: &str| options.on_disk(dir.path().join(name)).expect("opened");
    let log = open("log");
    write(&log, 1..=5);
    log.close().expect("closed");
    copy_tree(&dir.path().join("log"), &dir.path().join("copy"));
    let (log, copy) = (open("log"), open("copy"));
    write(&log, 6..=40);
    compact(&log, 40);
    log.purge().expect("purged");
    let before: Vec<Vec<u8>> =
        archived_segments(dir.path()).iter().map(|f| fs::read(f).unwrap()).collect();
    write(&copy, 6..=6);
    for index in 7..=40 {
        let mut batch = Batch::new();
        batch.append(GROUP, &[Entry { term: Term(9), ..entry(index) }]).expect("fits");
        copy.write(batch).expect("written");
    }
    compact_id(&copy, LogId { index: LogIndex(40), term: Term(9) });
    assert!(copy.purge().expect("purged").segments > 0);
    let after: Vec<Vec<u8>> =
        archived_segments(dir.path()).iter().map(|f| fs::read(f).unwrap()).collect();
    assert!(before == after);
    // Another log can use the same archive, because each log has its own directory in it.
    let other = open("other");
    write(&other, 1..=40);
    compact(&other, 30);
    other.purge().expect("purged");
    drop((log, copy, other));
    assert_eq!(shown_indexes(&dir.path().join("log"), &["--term", "1"]), Vec::from_iter(1..=40));
    assert_eq!(shown_indexes(&dir.path().join("copy"), &["--term", "9"]), Vec::from_iter(7..=40));
    assert_eq!(shown_indexes(&dir.path().join("other"), &[]), (1..=40).collect::<Vec<_>>());
}

#[test]
fn a_restored_log_purges_into_its_archive() {
    let dir = tempfile::tempdir().expect("a directory");
    let [node, archive, backup, later, elsewhere] =
        ["node", "archive", "b.tar", "later.tar", "elsewhere"].map(|name| dir.path().join(name));
    [&node, &archive].into_iter().for_each(|dir| fs::create_dir(dir).expect("made"));
    let run = |indexes: std::ops::RangeInclusive<u64>, term: u64| {
        let options = options().with_archive(Arc::new(ArchiveDir::new(&archive).compressed()));
        let (log, term) = (options.on_disk(node.join("log")).expect("opened"), Term(term));
        log.group_or_create(&GroupId::Unnamed).expect("made");
        for index in indexes.clone() {
            let mut batch = Batch::new();
            batch.append(GROUP, &[Entry { term, ..entry(index) }]).expect("fits");
            log.write(batch).expect("written");
        }
        compact_id(&log, LogId { index: LogIndex(indexes.end() - 5), term });
        assert!(log.purge().expect("purged").segments > 0);
        log.close().expect("closed");
    };
    let succeeds = |arguments: &[&str]| {
        let (code, report) = run_json(arguments);
        assert_eq!(code, 0, "{report}");
    };
    run(1..=40, 1);
    succeeds(&["backup", text(&node), text(&backup)]);
    run(41..=80, 2);
    succeeds(&["restore", text(&backup), text(&node), "--in-place", "--allow-loss"]);
    run(41..=120, 3);
    succeeds(&["verify", text(&node)]);
    assert_eq!(shown_indexes(&node, &["--term", "3"]), Vec::from_iter(41..=120));
    // The next backup has both parts of the history.
    succeeds(&["backup", text(&node), text(&later)]);
    succeeds(&["restore", text(&later), text(&elsewhere)]);
    fs::remove_dir_all(&archive).expect("removed");
    assert_eq!(shown_indexes(&elsewhere, &[]), Vec::from_iter(1..=120));
}

#[test]
fn deleting_the_oldest_file_hides_its_entries_and_verify_counts_the_others() {
    let dir = tempfile::tempdir().expect("a directory");
    let log = log_with_archive(dir.path(), UNCOMPRESSED);
    fs::remove_file(&archived_segments(dir.path())[0]).expect("removed");
    // The file had seven entries, and the eighth marks the beginning.
    assert_eq!(shown_indexes(&log, &[]), Vec::from_iter(9..=60));
    let (code, out, _) = result_of(&raftlog(["verify", "-v", text(&log)]));
    assert!(code == 0 && out.contains("1 in all"), "{code} {out}");
}

/// An archive that only records segment numbers. Its `keep` method writes to the log during the
/// purge, and fails the first `refusals` times.
#[derive(Default)]
struct RefusingArchive {
    kept: Mutex<BTreeSet<SegmentNo>>,
    /// How many more calls to `keep` will fail.
    refusals: Mutex<u64>,
    log: OnceLock<Weak<FastLog>>,
}

impl Archive for RefusingArchive {
    fn keep(&self, segment: &PurgedSegment<'_>) -> Result<(), IoError> {
        let log = self.log.get().and_then(Weak::upgrade).expect("open");
        let last = log.state(GROUP).and_then(|state| state.bounds).expect("entries").last();
        write(&log, last.0 + 1..=last.0 + 1);
        let mut refusals = self.refusals.lock().expect("no panic");
        if *refusals > 0 {
            *refusals -= 1;
            return Err(IoError::new("upload", segment.path, std::io::Error::other("no route")));
        }
        self.kept.lock().expect("no panic").insert(segment.number);
        Ok(())
    }
}

#[test]
fn an_archive_that_fails_stops_neither_writers_nor_later_purges() {
    let dir = tempfile::tempdir().expect("a directory");
    let archive =
        Arc::new(RefusingArchive { refusals: Mutex::new(2), ..RefusingArchive::default() });
    let options = options().with_archive(archive.clone());
    let log = Arc::new(options.on_disk(dir.path().join("log")).expect("opened"));
    archive.log.set(Arc::downgrade(&log)).expect("once");
    write(&log, 1..=60);
    compact(&log, 50);
    for _ in 0..2 {
        let Err(Error::Io(error)) = log.purge() else { panic!("purged") };
        assert_eq!(error.action, "upload");
        assert!(dir.path().join("log/00000001.seg").exists());
    }
    let purged = log.purge().expect("purged").segments;
    let kept = archive.kept.lock().expect("no panic").len() as u64;
    assert!(purged == kept && kept > 2, "{purged} {kept}");
    assert!(!dir.path().join("log/00000001.seg").exists());
}

#[test]
fn a_backup_includes_the_archive() {
    let dir = tempfile::tempdir().expect("a directory");
    let log = log_with_archive(dir.path(), COMPRESSED);
    for (flags, first) in [(&[][..], 1), (&["--alone"], 51)] {
        let (packed, new) = (dir.path().join("packed"), dir.path().join("new"));
        let backup = [&["backup", text(&log), text(&packed)], flags].concat();
        let (code, _, err) = result_of(&raftlog(backup));
        assert_eq!(code, 0, "{err}");
        assert_eq!(result_of(&raftlog(["verify", text(&packed)])).0, 0);
        assert_eq!(result_of(&raftlog(["restore", text(&packed), text(&new)])).0, 0);
        // Hide the original archive, as if restoring on another machine.
        let (here, away) = (dir.path().join("archive"), dir.path().join("away"));
        fs::rename(&here, &away).expect("renamed");
        assert_eq!(shown_indexes(&new, &[]), (first..=60).collect::<Vec<_>>());
        fs::rename(away, here).expect("renamed");
        fs::remove_dir_all(new).expect("removed");
        fs::remove_file(packed).expect("removed");
    }
}

/// The log and its archive are both in the data directory.
#[test]
fn an_archive_next_to_its_log_is_not_treated_as_a_second_log() {
    for is_compressed in [UNCOMPRESSED, COMPRESSED] {
        let dir = tempfile::tempdir().expect("a directory");
        log_with_archive(dir.path(), is_compressed);
        let (_, out, _) = result_of(&raftlog(["inspect", text(dir.path())]));
        assert!(out.starts_with("FastLog data directory"), "{out}");
        assert!(out.contains("the Rust application that embeds FastLog"), "{out}");
        let (code, report) = run_json(&["inspect", text(dir.path())]);
        let group = &report["result"]["groups"][0];
        assert_eq!((code, &group["first_index"], &group["last_index"]), (0, &json!(1), &json!(60)));
        let away = tempfile::tempdir().expect("a directory");
        let packed = away.path().join("packed");
        let (code, report) = run_json(&["backup", text(dir.path()), text(&packed)]);
        let group = &report["result"]["groups"][0];
        assert_eq!((code, &group["last_index"]), (0, &json!(60)), "{report}");
        // Every file is packed once. The one additional file is the lock file of the archive.
        let files = archived_segments(dir.path()).len()
            + fs::read_dir(dir.path().join("log")).unwrap().count();
        assert_eq!(report["result"]["files"], json!(files + 1), "{report}");
    }
}

/// The old data directory is gone, so the log must find the archive in the new one.
#[test]
fn a_restored_data_directory_has_its_own_archive() {
    let (dir, away) = (tempfile::tempdir().unwrap(), tempfile::tempdir().unwrap());
    log_with_archive(dir.path(), COMPRESSED);
    let (packed, new) = (away.path().join("packed"), away.path().join("new"));
    assert_eq!(result_of(&raftlog(["backup", text(dir.path()), text(&packed)])).0, 0);
    assert_eq!(result_of(&raftlog(["restore", text(&packed), text(&new)])).0, 0);
    drop(dir);
    assert_eq!(shown_indexes(&new, &[]), (1..=60).collect::<Vec<_>>());
    assert_eq!(result_of(&raftlog(["verify", text(&new)])).0, 0);
}

#[test]
fn an_archive_without_its_log_is_never_reported_as_complete() {
    let dir = tempfile::tempdir().expect("a directory");
    let log = log_with_archive(dir.path(), UNCOMPRESSED);
    fs::remove_dir_all(log).expect("removed");
    let (code, _, err) = result_of(&raftlog(["verify", text(dir.path())]));
    assert!(code == 10 && err.contains("the archive of a FastLog, not the log itself"), "{err}");
    let (segment, new) = (archived_segments(dir.path()).remove(0), dir.path().join("new"));
    let archive = segment.parent().expect("a directory");
    let (code, out, err) = result_of(&raftlog(["repair", text(archive), "--out", text(&new)]));
    assert!(code == 4 && out.contains("possibly entries after the last one"), "{code} {out}{err}");
    assert!(!err.contains("mv "), "{err}");
    assert_eq!(shown_indexes(&new, &[])[0], 1);
}

#[test]
fn a_repair_says_that_a_group_lost_its_name_and_its_archive() {
    let dir = tempfile::tempdir().expect("a directory");
    let log = log_with_archive(dir.path(), UNCOMPRESSED);
    let files = fs::read_dir(&log).expect("listed").map(|file| file.expect("read").path());
    let newest = files.filter(|path| path.extension().is_some_and(|end| end == "seg")).max();
    let newest = fs::File::options().write(true).open(newest.expect("a segment")).expect("opened");
    // The frames begin at offset 8192, so this segment loses nearly all of them.
    newest.set_len(9000).expect("cut");
    let new = dir.path().join("new");
    let (code, out, err) = result_of(&raftlog(["repair", text(&log), "--out", text(&new)]));
    assert_eq!(code, 4, "{out}{err}");
    for words in
        ["is now called lost-1", "do not start a node on this log", "belong to the old log"]
    {
        assert!(out.contains(words), "{words}: {out}");
    }
}

#[test]
fn diff_alone_reads_the_same_entries_as_the_migration() {
    let dir = tempfile::tempdir().expect("a directory");
    let (log, target) = (log_with_archive(dir.path(), UNCOMPRESSED), dir.path().join("target"));
    let arguments = ["migrate", text(&log), text(&target), "--to", "fastlog", "--alone"];
    assert_eq!(result_of(&raftlog(arguments)).0, 0);
    let (code, out, err) = result_of(&raftlog(["diff", text(&log), text(&target), "--alone"]));
    assert_eq!(code, 0, "{out}{err}");
}

#[test]
fn a_repair_says_where_the_archived_entries_stay() {
    let dir = tempfile::tempdir().expect("a directory");
    let (log, new) = (log_with_archive(dir.path(), UNCOMPRESSED), dir.path().join("new"));
    let (_, report) = run_json(&["repair", text(&log), "--out", text(&new)]);
    let archive = report["result"]["detached_archive"].as_str().expect("a path");
    assert!(Path::new(archive).join("00000001.seg").exists(), "{report}");
}
