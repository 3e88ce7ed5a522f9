//! Tests `inspect --follow`, which shows entries of a growing log as soon as they can be read.
//! Following must work even in the middle of a write, and must neither lock nor change the log.

use std::fs::{self, OpenOptions};
use std::io::Write;
use std::ops::ControlFlow;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::Arc;
use std::time::{Duration, Instant};

use raftlog::fastlog::{AppliedAndSynced, Batch, FastLog, Options};
use raftlog::model::{Entry, GroupId, LogId, LogIndex, Term};
use raftlog::vfs::os::OsFs;
use rustix::process::{Pid, Signal, kill_process};
use serde_json::Value;

use crate::support;
use crate::support::codes::HOLE;
use crate::support::etcd::{self, Frame, frames};
use crate::support::following::{Following, follow_in_process};
use crate::support::go::{interop, interop_etcd, output_of};
use crate::support::raft_wal::{TWO_SEGMENTS, shortened_copy, unpacked};
use crate::support::{raftlog, result_of};

/// The term of the entries written by the `cut` command in `tests/helpers/interop`.
const TERM_AFTER_CONFLICT: u64 = 1 << 20;

/// Gives raftlog time to read the log between two writes.
fn pause() {
    std::thread::sleep(Duration::from_millis(60));
}

fn entry(index: u64, term: u64) -> Entry {
    Entry::command(LogIndex(index), Term(term), &[7; 1_000])
}

/// Opens a FastLog with the smallest possible segments.
fn fastlog(path: &Path) -> FastLog {
    let options = Options { segment_bytes: Some(16 << 10), ..Options::default() };
    FastLog::on_disk(path, &options).expect("opens")
}

/// Writes a batch that applies `change` to a group. Creates the group if it does not exist.
fn write(
    log: &FastLog,
    group: &GroupId,
    change: impl FnOnce(&mut Batch, raftlog::fastlog::format::GroupNo),
) {
    let number = log.group(group).unwrap_or_else(|| log.create_group(group).expect("made"));
    let mut batch = Batch::new();
    change(&mut batch, number);
    log.write(batch).expect("written");
}

fn append(log: &FastLog, group: &GroupId, (index, term): (u64, u64)) {
    write(log, group, |batch, number| batch.append(number, &[entry(index, term)]).expect("fits"));
}

#[test]
fn entries_of_a_growing_segment_appear_in_whole_batches() {
    let dir = tempfile::tempdir().expect("directory");
    let path = shortened_copy(&unpacked(&TWO_SEGMENTS, dir.path()), &dir.path().join("copy"));
    let tail = path.join("00000000000000000201-0000000000000001.wal");
    let bytes = fs::read(&tail).expect("read");
    fs::write(&tail, &bytes[..200]).expect("write");
    let mut following = Following::start(&path, &["--limit", "401"]);
    // Existing entries are shown at once, before anything is appended.
    let mut shown = following.indexes_through(200);
    let mut file = OpenOptions::new().append(true).open(&tail).expect("open");
    for piece in bytes[200..].chunks(bytes.len() / 7 + 3) {
        file.write_all(piece).expect("write");
        pause();
    }
    shown.extend(following.remaining_indexes());
    assert_eq!(shown, (1..=401).collect::<Vec<u64>>());
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn hashicorp_raft_wal_is_followed_while_it_appends_and_rotates_segments() {
    let Some(program) = interop() else { return };
    let dir = tempfile::tempdir().expect("directory");
    let path = dir.path().join("wal");
    let text = path.to_str().expect("UTF-8");
    // Write a log with 200 entries.
    output_of(program, &["seed", "wal", "old", "mixed", "9", text]);
    let mut following = Following::start(&path, &["--limit", "440"]);
    let mut shown = following.indexes_through(200);
    // Each run also deletes the first entry, which was already shown.
    output_of(program, &["append", "wal", text, "150"]);
    output_of(program, &["append", "wal", text, "90"]);
    shown.extend(following.remaining_indexes());
    assert_eq!(shown, (1..=440).collect::<Vec<u64>>());
    // All files except `wal-meta.db` are segments.
    let segments = fs::read_dir(&path).expect("list").count() - 1;
    assert!(segments > 3, "{segments} segments");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn entries_that_replace_others_after_a_conflict_are_shown() {
    let Some(program) = interop() else { return };
    let dir = tempfile::tempdir().expect("directory");
    let path = dir.path().join("wal");
    let text = path.to_str().expect("UTF-8");
    output_of(program, &["seed", "wal", "old", "mixed", "9", text]);
    let mut following = Following::start(&path, &["--limit", "204"]);
    following.indexes_through(200);
    // The second conflict replaces an entry written by the first, so wait for raftlog to show the
    // new entries each time.
    for new_entries in [[198, 199], [197, 198]] {
        output_of(program, &["cut", text, "3"]);
        for index in new_entries {
            assert_eq!(following.next_entry(), Some((index, TERM_AFTER_CONFLICT)));
        }
    }
    assert_eq!(following.next_entry(), None);
}

#[test]
fn a_fastlog_is_followed_across_segments_while_its_writer_holds_the_lock() {
    let dir = tempfile::tempdir().expect("directory");
    let path = dir.path().join("log");
    let log = fastlog(&path);
    let (first, later) = (GroupId::Unnamed, GroupId::named("later"));
    (1..=5).for_each(|index| append(&log, &first, (index, 1)));
    let mut following = Following::start(&path, &["--limit", "152"]);
    assert_eq!(following.indexes_through(5), [1, 2, 3, 4, 5]);
    for index in 6..=120 {
        append(&log, &first, (index, 1));
        if index % 20 == 0 {
            pause();
        }
    }
    assert_eq!(following.indexes_through(120), (6..=120).collect::<Vec<u64>>());
    // Next: a conflict, a snapshot with a purge, and a new group.
    write(&log, &first, |batch, number| batch.truncate(number, LogIndex(111)));
    append(&log, &first, (111, 2));
    assert_eq!(following.next_entry(), Some((111, 2)));
    write(&log, &first, |batch, number| {
        let through = LogId { index: LogIndex(100), term: Term(1) };
        batch.compact(number, through, AppliedAndSynced::through(LogIndex(100)));
    });
    log.purge().expect("purged");
    (112..=140).for_each(|index| append(&log, &first, (index, 2)));
    assert_eq!(following.indexes_through(140), (112..=140).collect::<Vec<u64>>());
    append(&log, &later, (1, 7));
    append(&log, &first, (141, 2));
    assert_eq!(following.remaining_indexes(), [1, 141]);
    // The writer's lock did not stop the reader, and the reader does not stop the writer.
    append(&log, &first, (142, 2));
}

#[test]
fn a_range_also_shows_entries_that_are_appended_later() {
    let dir = tempfile::tempdir().expect("directory");
    let path = dir.path().join("log");
    let log = fastlog(&path);
    (1..=30).for_each(|index| append(&log, &GroupId::Unnamed, (index, 1)));
    let mut last_three = Following::start(&path, &["--index", "~3", "--limit", "5"]);
    let bounded = Following::start(&path, &["--index", "29..32", "--limit", "4"]);
    assert_eq!(last_three.indexes_through(30), [28, 29, 30]);
    let mut tail = Following::start(&path, &["--tail", "2", "--term", "1", "--limit", "3"]);
    assert_eq!(tail.indexes_through(30), [29, 30]);
    (31..=40).for_each(|index| append(&log, &GroupId::Unnamed, (index, 1)));
    assert_eq!(last_three.remaining_indexes(), [31, 32]);
    assert_eq!(tail.remaining_indexes(), [31]);
    assert_eq!(bounded.remaining_indexes(), [29, 30, 31, 32]);
}

/// Writes an etcd log with the given number of entries, and reserves space after them. Returns the
/// segment and the offset at which the entries end.
fn write_etcd_log(dir: &Path, entries: u64) -> (fs::File, u64) {
    let fs: Arc<dyn raftlog::vfs::Fs> = Arc::new(OsFs);
    let shape = raftlog::bench::LogShape { entries, payload_bytes: 1_000 };
    shape.write_etcd(&fs, dir).expect("written");
    let name = dir.join("0000000000000000-0000000000000000.wal");
    let file = OpenOptions::new().write(true).open(name).expect("open");
    let end = file.metadata().expect("a file").len();
    file.set_len(64_000_000).expect("reserved");
    (file, end)
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn waiting_for_entries_reads_very_little() {
    let dir = tempfile::tempdir().expect("directory");
    let path = dir.path().join("log");
    let log = fastlog(&path);
    (1..=1_000).for_each(|index| append(&log, &GroupId::Unnamed, (index, 1)));
    log.close().expect("closed");
    let wal = dir.path().join("wal");
    let arguments = ["migrate", support::text(&path), support::text(&wal), "--to", "raft-wal"];
    assert_eq!(result_of(&raftlog(arguments)).0, 0);
    let etcd = dir.path().join("etcd");
    write_etcd_log(&etcd, 1_000);
    // This log ends with the length prefix of a large record that has not been written yet. raftlog
    // must not keep rereading it.
    let torn = dir.path().join("torn");
    let (file, end) = write_etcd_log(&torn, 1_000);
    file.write_all_at(&(40u64 << 20).to_le_bytes(), end).expect("written");
    let bytes_read_by_this_thread = || -> u64 {
        let io = fs::read_to_string("/proc/thread-self/io").expect("counted");
        let bytes = io.lines().find_map(|line| line.strip_prefix("rchar: ")).expect("a line");
        bytes.parse().expect("a number")
    };
    for store in [&path, &wal, &etcd, &torn] {
        let mut bytes_read = Vec::new();
        follow_in_process(store, &mut |shown, _| {
            if shown.entries.len() == 1_000 {
                bytes_read.push(bytes_read_by_this_thread());
            }
            if bytes_read.len() > 130 { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
        });
        // The callback runs at each pause between two polls. After 25 pauses, raftlog reads an
        // incomplete record once more, so start counting at pause 30.
        let bytes = bytes_read[130] - bytes_read[30];
        assert!(bytes < 100 * (20 << 10), "{}: {bytes} bytes in 100 pauses", store.display());
    }
}

#[test]
fn following_ends_on_a_signal_or_a_closed_pipe() {
    let dir = tempfile::tempdir().expect("directory");
    let path = shortened_copy(&unpacked(&TWO_SEGMENTS, dir.path()), &dir.path().join("copy"));
    for (signal, exit) in [(Signal::INT, 130), (Signal::TERM, 143)] {
        let mut following = Following::start(&path, &[]);
        following.indexes_through(401);
        let id = i32::try_from(following.child.id()).expect("a pid");
        kill_process(Pid::from_raw(id).expect("a pid"), signal).expect("sent");
        let last = following.lines.by_ref().map(|line| line.expect("a line")).last();
        let last: Value = serde_json::from_str(&last.expect("a line")).expect("JSON");
        assert_eq!((&last["type"], &last["exit_code"]), (&"summary".into(), &exit.into()));
        let (code, _, _) = result_of(&following.child.wait_with_output().expect("ended"));
        assert_eq!(code, exit);
    }
    // raftlog must notice the closed pipe although it has no new entry to write.
    let mut following = Following::start(&path, &[]);
    following.indexes_through(401);
    drop(following.lines);
    let start = Instant::now();
    let (code, _, err) = result_of(&following.child.wait_with_output().expect("ended"));
    assert_eq!((code, err.as_str()), (0, ""), "{err}");
    assert!(start.elapsed() < Duration::from_secs(30));
}

#[test]
fn following_neither_locks_nor_changes_a_log() {
    let dir = tempfile::tempdir().expect("directory");
    let path = shortened_copy(&unpacked(&TWO_SEGMENTS, dir.path()), &dir.path().join("copy"));
    let before = etcd::contents(&path);
    let meta = fs::File::open(path.join("wal-meta.db")).expect("opens");
    // A running server holds this lock. Without `--follow`, `inspect` then refuses the log.
    meta.lock().expect("free");
    let (code, _, _) = result_of(&raftlog(["inspect", path.to_str().expect("UTF-8")]));
    assert_eq!(code, 11);
    let following = Following::start(&path, &["--limit", "401"]);
    assert_eq!(following.remaining_indexes().len(), 401);
    let mut following = Following::start(&path, &[]);
    following.indexes_through(401);
    meta.unlock().expect("held");
    meta.try_lock().expect("nobody else holds it");
    following.child.kill().expect("killed");
    following.child.wait().expect("ended");
    assert!(before == etcd::contents(&path), "changed");
}

/// etcd's record type for an entry.
const ENTRY: u8 = 2;
/// etcd's record type for a reference to a snapshot.
const SNAPSHOT_MARKER: u8 = 5;

/// Names and bytes of the segments of a bundled etcd log, without their reserved space.
fn segments(archive: &str) -> Vec<(String, Vec<u8>)> {
    let mut files = etcd::contents(&etcd::wal(archive));
    files.retain(|(path, _)| path.extension().is_some_and(|suffix| suffix == "wal"));
    let segment = |(path, mut bytes): (PathBuf, Vec<u8>)| {
        bytes.truncate(frames(&bytes).last().expect("a frame").end);
        (path.file_name().expect("name").to_string_lossy().into_owned(), bytes)
    };
    files.into_iter().map(segment).collect()
}

/// Index and term of the entries in `bytes`, in file order.
fn entry_ids(bytes: &[u8]) -> Vec<(u64, u64)> {
    let entries = frames(bytes).into_iter().filter(|frame| frame.kind == ENTRY);
    let take_varint = |bytes: &mut &[u8]| {
        let len = bytes.iter().position(|byte| byte & 0x80 == 0).expect("ends") + 1;
        let (number, rest) = bytes.split_at(len);
        *bytes = rest;
        number.iter().rev().fold(0, |all, byte| all << 7 | u64::from(byte & 0x7f))
    };
    let id = |frame: Frame| {
        // The fields are type, term and index. A tag comes before each of them.
        let mut rest = &frame.data[3..];
        let term = take_varint(&mut rest);
        rest = &rest[1..];
        (take_varint(&mut rest), term)
    };
    entries.map(id).collect()
}

/// An etcd segment that grows into reserved space.
struct GrowingSegment {
    file: fs::File,
    /// The offset at which the next write begins.
    end: usize,
}

impl GrowingSegment {
    const RESERVED: u64 = 1 << 20;

    fn create(path: &Path, bytes: &[u8]) -> GrowingSegment {
        let file = fs::File::create_new(path).expect("created");
        file.set_len(GrowingSegment::RESERVED).expect("reserved");
        file.write_all_at(bytes, 0).expect("written");
        GrowingSegment { file, end: bytes.len() }
    }

    fn write(&mut self, bytes: &[u8]) {
        self.file.write_all_at(bytes, self.end as u64).expect("written");
        self.end += bytes.len();
    }

    /// Cuts off the reserved space, as etcd does before it begins the next segment.
    fn seal(&self) {
        self.file.set_len(self.end as u64).expect("cut");
    }
}

#[test]
fn an_etcd_log_is_followed_through_partial_records_and_new_segments() {
    let dir = tempfile::tempdir().expect("directory");
    let path = dir.path().join("wal");
    fs::create_dir(&path).expect("directory");
    let segments = segments(etcd::WRITTEN_BY_WAL_PACKAGE);
    assert_eq!(segments.len(), 3);
    let (name, first) = &segments[0];
    // How much of the current segment is written before raftlog reads it.
    let mut prepared_bytes = frames(first)[40].end;
    let mut segment = GrowingSegment::create(&path.join(name), &first[..prepared_bytes]);
    let mut following = Following::start(&path, &["--limit", "199"]);
    let mut shown = following.indexes_through(entry_ids(&first[..prepared_bytes]).len() as u64);
    for (number, (name, bytes)) in segments.iter().enumerate() {
        if number > 0 {
            // etcd prepares a segment under another name: first zeros, then complete records. Then
            // it renames the file.
            let prepared = path.join(format!("{}.tmp", number % 2));
            prepared_bytes = frames(bytes)[2].end;
            segment = GrowingSegment::create(&prepared, &[]);
            pause();
            segment.write(&bytes[..prepared_bytes]);
            fs::rename(&prepared, path.join(name)).expect("renamed");
        }
        // etcd locks its segments, and its writes can end anywhere in a record.
        let exclusive = rustix::fs::FlockOperation::NonBlockingLockExclusive;
        rustix::fs::fcntl_lock(&segment.file, exclusive).expect("nobody else holds it");
        let rest = &bytes[prepared_bytes..];
        for piece in rest.chunks(rest.len() / 4 + 3) {
            let half = piece.len() / 2 + 1;
            segment.write(&piece[..half]);
            pause();
            segment.write(&piece[half..]);
        }
        let last = entry_ids(bytes).last().expect("an entry").0;
        if last < 199 {
            shown.extend(following.indexes_through(last));
            segment.seal();
        }
        // etcd removes older segments when a snapshot covers them.
        if number > 0 {
            fs::remove_file(path.join(&segments[number - 1].0)).expect("removed");
        }
    }
    shown.extend(following.remaining_indexes());
    assert_eq!(shown, (1..=199).collect::<Vec<u64>>());
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn etcd_entries_after_a_conflict_or_a_snapshot_are_shown() {
    let dir = tempfile::tempdir().expect("directory");
    // `hole` is the first index that the log lacks because it received a snapshot from the leader.
    // It is `None` for the log with a conflict.
    for (archive, hole) in [(etcd::OVERWRITE, None), (etcd::INSTALLED, Some(34))] {
        let path = dir.path().join(archive);
        fs::create_dir(&path).expect("directory");
        let [(name, bytes)] = &segments(archive)[..] else { panic!("one segment") };
        let ids = entry_ids(bytes);
        // The number of entries before the first index jump, which a conflict or a snapshot causes.
        let count = ids.windows(2).position(|pair| pair[1].0 != pair[0].0 + 1).expect("a jump") + 1;
        let (before, after) = ids.split_at(count);
        let entry = frames(bytes).into_iter().filter(|frame| frame.kind == ENTRY).nth(count);
        let at = entry.expect("an entry").at;
        let marker =
            frames(bytes).into_iter().rfind(|frame| frame.kind == SNAPSHOT_MARKER && frame.at < at);
        // At first, write the log only up to the first entry after the jump. If a snapshot caused
        // the jump, stop earlier, at its marker.
        let at = if hole.is_some() { marker.expect("a marker").at } else { at };
        let file = path.join(name);
        fs::write(&file, &bytes[..at]).expect("written");
        OpenOptions::new().write(true).open(&file).expect("open").set_len(64 << 20).expect("grown");
        let mut following = Following::start(&path, &[]);
        for id in before {
            assert_eq!(following.next_entry().as_ref(), Some(id), "{archive}");
        }
        let file = OpenOptions::new().write(true).open(&file).expect("open");
        let middle = at + (bytes.len() - at) / 2;
        file.write_all_at(&bytes[at..middle], at as u64).expect("written");
        pause();
        file.write_all_at(&bytes[middle..], middle as u64).expect("written");
        if let Some(first) = hole {
            assert_eq!(following.next_finding(), (HOLE.to_owned(), first), "{archive}");
        }
        for id in after {
            assert_eq!(following.next_entry().as_ref(), Some(id), "{archive}");
        }
        assert_eq!(following.kill(), "", "{archive}");
    }
}

#[test]
fn an_etcd_log_is_followed_after_unread_entries_were_removed() {
    let dir = tempfile::tempdir().expect("directory");
    let path = dir.path().join("wal");
    fs::create_dir(&path).expect("directory");
    let segments = segments(etcd::WRITTEN_BY_WAL_PACKAGE);
    fs::write(path.join(&segments[0].0), &segments[0].1).expect("written");
    let mut following = Following::start(&path, &[]);
    following.indexes_through(92);
    following.signal(Signal::STOP);
    fs::write(path.join(&segments[2].0), &segments[2].1).expect("written");
    fs::remove_file(path.join(&segments[0].0)).expect("removed");
    following.signal(Signal::CONT);
    // Entries 93 to 180 were removed before raftlog read them.
    assert_eq!(following.next_finding(), (HOLE.to_owned(), 93));
    assert_eq!(following.indexes_through(199), (181..=199).collect::<Vec<u64>>());
    following.kill();
}

#[test]
fn an_etcd_log_that_lost_its_tail_in_a_power_cut_is_followed() {
    let dir = tempfile::tempdir().expect("directory");
    let path = dir.path().join("wal");
    fs::create_dir(&path).expect("directory");
    let [(name, bytes)] = &segments(etcd::BASIC)[..] else { panic!("one segment") };
    let entries: Vec<_> = frames(bytes).into_iter().filter(|frame| frame.kind == ENTRY).collect();
    // After a power cut, etcd continues without the lost records.
    let (lost_begin, lost_end) = (entries[9].at, entries[14].at);
    let mut segment = GrowingSegment::create(&path.join(name), &bytes[..lost_end]);
    let mut following = Following::start(&path, &[]);
    assert_eq!(following.indexes_through(14).len(), 14);
    segment.file.write_all_at(&vec![0; lost_end - lost_begin], lost_begin as u64).expect("written");
    segment.end = lost_begin;
    pause();
    segment.write(&bytes[lost_begin..]);
    // raftlog may show entries 10 to 14 a second time.
    let rest = following.indexes_through(28);
    assert!(rest.ends_with(&(15..=28).collect::<Vec<u64>>()), "{rest:?}");
    following.kill();
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn etcds_wal_package_is_followed_while_it_appends_and_rotates_segments() {
    let Some(program) = interop_etcd() else { return };
    let dir = tempfile::tempdir().expect("directory");
    let path = dir.path().join("member").join("wal");
    let text = dir.path().to_str().expect("UTF-8");
    output_of(program, &["seed", "segments", "3", text]);
    let (code, out, err) =
        result_of(&raftlog(["inspect", "--json", path.to_str().expect("UTF-8")]));
    assert_eq!(code, 0, "{err}");
    let report: Value = serde_json::from_str(&out).expect("JSON");
    let last = report["result"]["groups"][0]["last_index"].as_u64().expect("an index");
    let before = fs::read_dir(&path).expect("list").count();
    let mut following = Following::start(&path, &["--limit", &(last + 300).to_string()]);
    let mut shown = following.indexes_through(last);
    let mut writer = Command::new(program).args(["grow", text, "300"]).spawn().expect("runs");
    shown.extend(following.remaining_indexes());
    assert!(writer.wait().expect("ended").success());
    assert_eq!(shown, (1..=last + 300).collect::<Vec<u64>>());
    let segments = fs::read_dir(&path).expect("list").count() - before;
    assert!(segments > 3, "{segments} segments");
}

#[test]
fn unreadable_bytes_after_the_last_entry_are_reported_once() {
    let dir = tempfile::tempdir().expect("directory");
    // In each of the three logs, the last write is incomplete.
    let wal = shortened_copy(&unpacked(&TWO_SEGMENTS, dir.path()), &dir.path().join("raft-wal"));
    let tail = wal.join("00000000000000000201-0000000000000001.wal");
    let whole = fs::read(&tail).expect("read");
    fs::write(&tail, &whole[..whole.len() - 20]).expect("written");
    let etcd = dir.path().join("etcd");
    fs::create_dir(&etcd).expect("directory");
    let [(name, bytes)] = &segments(etcd::BASIC)[..] else { panic!("one segment") };
    let torn = frames(bytes).into_iter().rfind(|frame| frame.kind == ENTRY).expect("an entry");
    let etcd_segment = GrowingSegment::create(&etcd.join(name), &bytes[..torn.at + 5]);
    let fast = dir.path().join("fastlog");
    let log = fastlog(&fast);
    (1..=3).for_each(|index| append(&log, &GroupId::Unnamed, (index, 1)));
    drop(log);
    let segment = fast.join("00000001.seg");
    let mut fastlog_bytes = fs::read(&segment).expect("read");
    // Remove half of the last entry.
    let end = fastlog_bytes.iter().rposition(|byte| *byte != 0).expect("bytes");
    fastlog_bytes[end - 500..].fill(0);
    fs::write(&segment, fastlog_bytes).expect("written");
    for (store, file) in [(&wal, &tail), (&etcd, &etcd.join(name)), (&fast, &segment)] {
        let shown = follow_in_process(store, &mut |shown, now| {
            // No report in the first five seconds, and then only one.
            assert!(shown.unreadable.len() <= usize::from(now.as_secs() >= 5), "{now:?}");
            if now.as_secs() < 60 { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
        });
        assert_eq!(shown.unreadable.len(), 1, "{}", store.display());
        assert_eq!(&*shown.unreadable[0].file, file.as_path());
    }
    // If the write is completed later, its entries are shown.
    let shown = follow_in_process(&etcd, &mut |shown, now| {
        if now > Duration::from_secs(30) && shown.entries.len() < 28 {
            etcd_segment
                .file
                .write_all_at(&bytes[torn.at + 5..], torn.at as u64 + 5)
                .expect("written");
        }
        if shown.entries.len() < 28 { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
    });
    assert_eq!(shown.unreadable.len(), 1);
}

/// The real binary waits for five real seconds before it prints the message.
#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_binary_reports_unreadable_bytes_unless_it_is_quiet() {
    let dir = tempfile::tempdir().expect("directory");
    let wal = shortened_copy(&unpacked(&TWO_SEGMENTS, dir.path()), &dir.path().join("raft-wal"));
    let tail = wal.join("00000000000000000201-0000000000000001.wal");
    let whole = fs::read(&tail).expect("read");
    fs::write(&tail, &whole[..whole.len() - 20]).expect("written");
    // Nobody reads the output of the quiet run, so that output must fit into a pipe. `--index`
    // keeps it short.
    let quiet = Following::start(&wal, &["--index", "390..", "--quiet"]);
    let mut following = Following::start(&wal, &["--index", "390.."]);
    let err = following.error_line();
    assert!(err.contains("cannot be read yet") && err.contains(support::text(&tail)), "{err}");
    assert_eq!((following.kill(), quiet.kill()), (String::new(), String::new()));
}

#[test]
fn a_boltdb_log_cannot_be_followed() {
    let dir = tempfile::tempdir().expect("directory");
    let path = dir.path().join("raft.db");
    support::stores::write_bolt_log(&path, &[(1, 1)]);
    let text = path.to_str().expect("UTF-8");
    let (code, out, err) = result_of(&raftlog(["inspect", "--entries", "--follow", text]));
    assert_eq!((code, out.as_str()), (15, ""), "{err}");
    assert!(err.contains("cannot be followed"), "{err}");
    let (code, _, _) = result_of(&raftlog(["inspect", "--follow", text]));
    assert_eq!(code, 15, "--follow implies --entries");
}
