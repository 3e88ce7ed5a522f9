//! Tests `inspect --follow` while an operator removes or replaces the log. raftlog must resume at
//! the first entry that differs in the new log, and must show no entry twice.

use std::fs;
use std::ops::ControlFlow;
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

use raftlog::fastlog::{Batch, FastLog, Options};
use raftlog::model::{Entry, GroupId, LogIndex, Term};

use crate::support;
use crate::support::etcd_builder::WalBuilder;
use crate::support::following::{Following, follow_in_process};
use crate::support::{raftlog, result_of, succeed, text};

/// Index and term of the next `count` entries.
fn next_ids(following: &mut Following, count: usize) -> Vec<(u64, u64)> {
    (0..count).map(|_| following.next_entry().expect("an entry")).collect()
}

/// Pairs each of the `indexes` with `term`.
fn ids(indexes: std::ops::RangeInclusive<u64>, term: u64) -> Vec<(u64, u64)> {
    indexes.map(|index| (index, term)).collect()
}

/// Replaces the directory at `path` with a new one that `write` creates.
fn replace(path: &Path, write: impl FnOnce(&Path)) {
    let (new, old) = (path.with_extension("new"), path.with_extension("old"));
    write(&new);
    fs::rename(path, &old).expect("moved away");
    fs::rename(&new, path).expect("moved there");
    fs::remove_dir_all(&old).expect("removed");
}

/// Writes `log` into a data directory, and reserves space in the newest segment, as etcd does.
/// Returns the path of this segment.
fn write_etcd(log: &WalBuilder, data: &Path) -> PathBuf {
    let path = log.write(data).join(&log.segments.last().expect("a segment").0);
    let file = fs::OpenOptions::new().write(true).open(&path).expect("open");
    file.set_len(1 << 20).expect("reserved");
    path
}

fn write_at(path: &Path, at: usize, bytes: &[u8]) {
    let file = fs::OpenOptions::new().write(true).open(path).expect("open");
    file.write_all_at(bytes, at as u64).expect("written");
}

#[test]
fn the_log_of_a_wiped_and_rejoined_etcd_member_is_shown_from_the_start() {
    let dir = tempfile::tempdir().expect("directory");
    let data = dir.path().join("data");
    let log = WalBuilder::with_entries(20, 1);
    write_etcd(&log, &data);
    let mut following = Following::start(&data, &["--limit", "50"]);
    assert_eq!(next_ids(&mut following, 20), ids(1..=20, 1));
    // The segment of the new log has the same name as the old one, and is longer.
    let other = WalBuilder::with_entries(30, 3);
    let fresh = dir.path().join("fresh");
    write_etcd(&other, &fresh);
    fs::rename(data.join("member"), data.join("member.old")).expect("put aside");
    fs::rename(fresh.join("member"), data.join("member")).expect("moved there");
    assert_eq!(next_ids(&mut following, 30), ids(1..=30, 3));
    assert_eq!(following.remaining_indexes(), Vec::<u64>::new());
}

#[test]
fn following_waits_for_a_removed_log_to_reappear() {
    let dir = tempfile::tempdir().expect("directory");
    let data = dir.path().join("data");
    WalBuilder::with_entries(5, 1).write(&data);
    let member = data.join("member");
    let shown = follow_in_process(&data.join("member/wal"), &mut |shown, now| {
        match now.as_secs() {
            // By then, raftlog has read the log several times and has it open.
            10..20 if member.is_dir() => fs::remove_dir_all(&member).expect("removed"),
            90.. if !member.is_dir() => drop(WalBuilder::with_entries(3, 2).write(&data)),
            _ => {}
        }
        if shown.entries.len() < 8 { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
    });
    assert_eq!(shown.entries, [ids(1..=5, 1), ids(1..=3, 2)].concat());
    assert_eq!(shown.gone, 1, "the removal of the log is reported once");
}

#[test]
fn different_entries_of_a_replaced_log_are_shown() {
    let dir = tempfile::tempdir().expect("directory");
    let data = dir.path().join("data");
    let mut log = WalBuilder::with_entries(12, 1);
    log.entries(13..=15, 2);
    write_etcd(&log, &data);
    let mut following = Following::start(&data, &["--limit", "19"]);
    assert_eq!(next_ids(&mut following, 12), ids(1..=12, 1));
    assert_eq!(next_ids(&mut following, 3), ids(13..=15, 2));
    // The restored log has the same entries through 13, then different ones, and the same last
    // index.
    let mut other = WalBuilder::with_entries(12, 1);
    other.entries(13..=13, 2);
    other.entries(14..=15, 4);
    replace(&data, |new| drop(write_etcd(&other, new)));
    assert_eq!(next_ids(&mut following, 2), ids(14..=15, 4));
    // If the new log is a prefix of the old one, raftlog shows nothing until an entry differs.
    let mut shorter = WalBuilder::with_entries(10, 1);
    replace(&data, |new| drop(write_etcd(&shorter, new)));
    std::thread::sleep(Duration::from_secs(1));
    let end = shorter.segments[0].1.len();
    shorter.entries(11..=12, 5);
    let path = data.join("member/wal").join(&shorter.segments[0].0);
    write_at(&path, end, &shorter.segments[0].1[end..]);
    assert_eq!(next_ids(&mut following, 2), ids(11..=12, 5));
    assert_eq!(following.remaining_indexes(), Vec::<u64>::new());
}

#[test]
fn a_damaged_record_is_reported_once() {
    let dir = tempfile::tempdir().expect("directory");
    let data = dir.path().join("data");
    let mut log = WalBuilder::with_entries(5, 1);
    let path = write_etcd(&log, &data);
    let mut awaited_index = 5;
    let shown = follow_in_process(&data.join("member/wal"), &mut |shown, _| {
        if shown.entries.last() != Some(&(awaited_index, 1)) {
            return ControlFlow::Continue(());
        }
        if awaited_index == 5 {
            // Entry 6 is damaged.
            let end = log.segments[0].1.len();
            log.entry(6, 1, &[b'Q'; 40]);
            log.entries(7..=8, 1);
            let bytes = &mut log.segments[0].1;
            bytes[end + 40] ^= 1;
            write_at(&path, end, &bytes[end..]);
            awaited_index = 8;
        } else if awaited_index == 8 {
            // Replace the log with a copy with one more entry.
            log.entries(9..=9, 1);
            replace(&data, |new| drop(write_etcd(&log, new)));
            awaited_index = 9;
        } else {
            return ControlFlow::Break(());
        }
        ControlFlow::Continue(())
    });
    assert_eq!(shown.entries, [ids(1..=5, 1), ids(7..=9, 1)].concat());
    assert_eq!(shown.findings, 1);
}

/// Writes a FastLog with entries 1 to `last`, all in `term`.
fn write_fastlog(path: &Path, last: u64, term: u64) {
    let log = FastLog::on_disk(path, &Options::default()).expect("opens");
    let group = log.create_group(&GroupId::Unnamed).expect("made");
    let entry = |index| Entry::command(LogIndex(index), Term(term), &[7; 100]);
    let mut batch = Batch::new();
    batch.append(group, &(1..=last).map(entry).collect::<Vec<_>>()).expect("fits");
    log.write(batch).expect("written");
}

/// Writes a raft-wal with entries 1 to `last`, all in `term`. Uses `dir` for a temporary log.
fn write_raft_wal(dir: &Path, path: &Path, last: u64, term: u64) {
    let source = dir.join(format!("source-{last}-{term}"));
    write_fastlog(&source, last, term);
    succeed(&["migrate", "--to", "raft-wal", "--quiet", text(&source), text(path)]);
}

#[test]
fn a_replaced_raft_wal_or_fastlog_is_shown_from_the_start() {
    let dir = tempfile::tempdir().expect("directory");
    let wal = dir.path().join("raft-wal");
    write_raft_wal(dir.path(), &wal, 20, 1);
    let fast = dir.path().join("fastlog");
    write_fastlog(&fast, 20, 1);
    let mut both = [&wal, &fast].map(|path| Following::start(path, &["--limit", "28"]));
    for following in &mut both {
        assert_eq!(next_ids(following, 20), ids(1..=20, 1));
    }
    // The new logs are shorter than the old ones.
    replace(&wal, |new| write_raft_wal(dir.path(), new, 8, 2));
    replace(&fast, |new| write_fastlog(new, 8, 2));
    for mut following in both {
        assert_eq!(next_ids(&mut following, 8), ids(1..=8, 2));
        assert_eq!(following.remaining_indexes(), Vec::<u64>::new());
    }
}

#[test]
fn etcd_is_followed_after_it_removed_its_oldest_segment() {
    let dir = tempfile::tempdir().expect("directory");
    let data = dir.path().join("data");
    let mut log = WalBuilder::with_entries(5, 1);
    let wal = log.write(&data);
    let mut following = Following::start(&data, &["--limit", "12"]);
    assert_eq!(next_ids(&mut following, 5), ids(1..=5, 1));
    log.begin_segment(6);
    log.entries(6..=10, 1);
    log.write(&data);
    assert_eq!(next_ids(&mut following, 5), ids(6..=10, 1));
    fs::remove_file(wal.join(&log.segments[0].0)).expect("removed");
    let start = Instant::now();
    log.entries(11..=12, 1);
    log.segments.remove(0);
    log.write(&data);
    assert_eq!(following.remaining_indexes(), [11, 12]);
    assert!(start.elapsed() < Duration::from_secs(60));
}

#[test]
fn entries_are_decoded_the_same_with_and_without_follow() {
    let dir = tempfile::tempdir().expect("directory");
    // raftlog needs the schema of these logs to decode their memberships.
    for (archive, name) in [
        ("redb-real", "real-tatara-full"),
        ("redb-real", "real-zlayer-full"),
        ("redb-schema", "json-openraft"),
    ] {
        let (source, log) = (support::redb(archive, name), dir.path().join(name));
        let arguments = ["migrate", "--to", "fastlog", "--quiet", "--allow-loss", "other-tables"];
        let (code, _, err) =
            result_of(&raftlog([&arguments[..], &[text(&source), text(&log)]].concat()));
        assert!(matches!(code, 0 | 3), "{err}");
        let is_entry = |line: &str| line.contains("\"type\":\"entry\"");
        for mode in ["auto", "utf8"] {
            let out = succeed(&["inspect", "--entries", "--json", "--payload", mode, text(&log)]);
            let expected: Vec<&str> = out.lines().filter(|line| is_entry(line)).collect();
            let count = expected.len().to_string();
            let following = Following::start(&log, &["--payload", mode, "--limit", &count]);
            let lines = following.lines.map(|line| line.expect("a line"));
            let followed: Vec<String> = lines.filter(|line| is_entry(line)).collect();
            assert_eq!(followed, expected, "{name} {mode}");
            // `auto` also decodes the memberships.
            assert!(mode != "auto" || out.contains("openraft"), "{name}: {out}");
        }
    }
}

#[test]
fn a_replaced_log_with_the_same_terms_is_shown_from_its_first_different_entry() {
    let dir = tempfile::tempdir().expect("directory");
    let data = dir.path().join("data");
    let log = WalBuilder::with_entries(12, 1);
    write_etcd(&log, &data);
    let mut following = Following::start(&data, &["--limit", "30"]);
    assert_eq!(next_ids(&mut following, 12), ids(1..=12, 1));
    for (first_different, count) in [(9, 5), (1, 13)] {
        let mut other = WalBuilder::new();
        other.entries(1..=first_different - 1, 1);
        (first_different..=13).for_each(|index| other.entry(index, 1, b"restored from elsewhere"));
        let (term, vote, commit) = (1, 7, 13);
        other.state(term, vote, commit);
        replace(&data, |new| drop(write_etcd(&other, new)));
        assert_eq!(next_ids(&mut following, count), ids(first_different..=13, 1));
    }
    assert_eq!(following.remaining_indexes(), Vec::<u64>::new());
}
