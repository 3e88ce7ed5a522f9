//! Tests with targeted damage that is specific to one format, such as forged pages or swapped
//! segments.

use crate::damage::errors_with;
use std::collections::{BTreeMap, HashMap};
use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use raftlog::model::Code;
use raftlog::store::{OpenOptions, Reading};
use xxhash_rust::xxh3::xxh3_128;

use super::formats::copy_trimmed_etcd_segments;
use super::{
    Contents, DAMAGE, Damage, FormatRules, Kind, LEFTOVER, MISSING_FILES, NO_SNAPSHOT,
    OLDER_DATABASE_COMMIT, Subject, TORN_TAIL, WITH_CHECKSUMS, read,
};
use crate::support::etcd::{self, frames};
use crate::support::{
    bolt, ci_or_deep, quick_or_ci, raft_wal, raftlog, raftlog_path, redb, result_of, rocksdb,
    share_of_time, text,
};

const PAGE: usize = 4096;

/// Reads a log that must still open.
fn read_log(path: &Path) -> Contents {
    read(path, &(WITH_CHECKSUMS.options)()).expect("a log")
}

/// Builds a BoltDB meta with a correct checksum. `root` and `freelist` are page numbers, and `end`
/// is the number of pages in the file.
fn meta(page_bytes: u32, root: u64, freelist: u64, end: u64, transaction: u64) -> Vec<u8> {
    let mut meta = Vec::new();
    // The magic number, the version, the page size and the flags.
    for number in [0xed0c_daed, 2, page_bytes, 0] {
        meta.extend(u32::to_le_bytes(number));
    }
    for number in [root, 0, freelist, end, transaction] {
        meta.extend(number.to_le_bytes());
    }
    // The checksum is the 64-bit FNV-1a.
    let sum = meta.iter().fold(0xcbf2_9ce4_8422_2325u64, |hash, byte| {
        (hash ^ u64::from(*byte)).wrapping_mul(0x0100_0000_01b3)
    });
    meta.extend(sum.to_le_bytes());
    meta
}

#[test]
fn wrong_boltdb_metas_with_correct_checksums_do_not_panic() {
    let dir = tempfile::tempdir().expect("directory");
    let rules = FormatRules { has_checksums: false, ..WITH_CHECKSUMS };
    let subject = Subject::new(bolt::file(&bolt::DUMPED[2], dir.path()), &rules);
    // A freelist page number of `u64::MAX` means that the file has no freelist.
    let max = u64::MAX;
    let metas = [
        meta(0, 2, max, 16, 99),
        meta(1, 2, max, 16, 99),
        meta(u32::MAX, 2, max, 16, 99),
        meta(1 << 30, 2, max, 16, 99),
        meta(4096, max, max, 16, 99),
        meta(4096, 2, max - 1, 16, 99),
        meta(4096, 2, max, max, 99),
        meta(4096, 0, 0, 0, 99),
        meta(4096, 1, 1, 16, 99),
        meta(4097, 2, 3, 16, 99),
        meta(1024, 8, max, 1 << 40, 99),
    ];
    for meta in &metas {
        // Replace the first meta, then the second, then both. Each follows a 16-byte page header.
        // BoltDB uses the meta with the higher transaction number, and 99 is higher than the
        // numbers in the file.
        let between = &subject.files[0].1[16 + meta.len()..PAGE + 16];
        let both = [meta, between, meta].concat();
        for (at, bytes) in [(16, meta), (PAGE + 16, meta), (16, &both)] {
            let bytes = bytes.clone();
            subject.check_damaged(&rules, &Damage { kind: Kind::WrongNumber, file: 0, at, bytes });
        }
    }
}

#[test]
fn boltdb_shows_the_previous_commit_if_the_newest_meta_is_gone() {
    let dir = tempfile::tempdir().expect("directory");
    // Leave out databases that were only just created, because their previous commit has no buckets
    // yet.
    let files = bolt::DUMPED[..5].iter().chain(&bolt::UNDUMPED[..2]);
    for path in files.map(|one| bolt::file(one, dir.path())) {
        let subject = Subject::new(path, &WITH_CHECKSUMS);
        for at in [0, PAGE] {
            let damage = Damage { kind: Kind::Overwrite, file: 0, at, bytes: vec![0; 80] };
            let after = subject.read_damaged(&damage);
            let is_reported = after.is_some_and(|contents| contents.has(OLDER_DATABASE_COMMIT));
            assert!(is_reported, "{} without the meta at {at}", subject.path.display());
        }
    }
}

#[test]
fn a_small_boltdb_log_that_is_zeroed_from_its_count_on_is_not_called_empty() {
    let dir = tempfile::tempdir().expect("directory");
    let small = bolt::UNDUMPED.iter().find(|it| it.fixture == "filesnapshots").expect("bundled");
    let subject = Subject::new(bolt::file(small, dir.path()), &WITH_CHECKSUMS);
    let inline = subject.sound.records.iter().find(|(kind, _)| kind == "leaf logs, inline");
    let (_, leaf) = inline.expect("an inline leaf");
    // The count follows the page's number and type.
    let (at, len) = (leaf.offset_bytes as usize + 10, leaf.len_bytes as usize - 10);
    let damage = Damage { kind: Kind::Overwrite, file: 0, at, bytes: vec![0; len] };
    assert!(subject.read_damaged(&damage).is_none_or(|after| after.findings.errors() > 0));
}

#[test]
fn the_order_of_rocksdb_batches_is_that_of_their_sequence_numbers() {
    let dir = tempfile::tempdir().expect("directory");
    let rules = FormatRules { can_damage: |path| path.ends_with("000008.log"), ..WITH_CHECKSUMS };
    let subject = Subject::new(rocksdb::unpack(rocksdb::TIKV, dir.path()), &rules);
    // The last batch deletes the entries of the seventh.
    let batches = subject.records(0);
    let last = batches.last().expect("batches").clone();
    let (at, bytes) = super::swapped(&subject.files[0].1, batches[6].clone(), last);
    let after = subject.read_damaged(&Damage { kind: Kind::Overwrite, file: 0, at, bytes });
    assert!(after.expect("a log").entries.keys().eq(subject.sound.entries.keys()));
}

/// Changes pages and corrects their checksums, so only their structure can show the change.
#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn wrong_redb_pages_with_correct_checksums_do_not_panic() {
    let dir = tempfile::tempdir().expect("directory");
    let path = dir.path().join("forged.redb");
    fs::copy(redb("redb-basic", "compacted"), &path).expect("copied");
    let subject = Subject::new(path, &WITH_CHECKSUMS);
    let bytes = &subject.files[0].1;
    let checksums = find_checksums(bytes);
    assert!(checksums.len() > 15, "the pages in use are found");
    let pages: Vec<usize> = checksums.keys().copied().collect();
    let mut dice = raftlog::vfs::sim::Dice::new(raftlog::vfs::sim::Seed(7));
    let mut below = |bound: usize| dice.below(bound as u64) as usize;
    for round in 0..ci_or_deep(60, 10_000) {
        let mut forged = bytes.clone();
        let page = pages[below(pages.len())];
        // Most important fields are near the beginning of a page: type, count, offsets, child pages
        // and checksums.
        forged[page + below(if round % 2 == 0 { 64 } else { 400 })] = below(256) as u8;
        correct_checksums(&mut forged, &checksums, page);
        let damage = Damage { kind: Kind::WrongNumber, file: 0, at: 0, bytes: forged };
        // A changed entry is undetectable, so this test only checks that reading does not panic and
        // does not find many more entries than there were.
        let entries = subject.read_damaged(&damage).map_or(0, |contents| contents.entries.len());
        assert!(entries <= subject.sound.entries.len() + 100);
    }
}

/// Finds the checksum of each page in use, without knowing the structure of the pages. Returns a
/// map from page offset to (number of bytes covered, checksum offset).
fn find_checksums(bytes: &[u8]) -> BTreeMap<usize, (usize, usize)> {
    let offsets: HashMap<&[u8], usize> =
        bytes.windows(16).enumerate().map(|(at, window)| (window, at)).collect();
    let find_checksum = |page: usize| {
        let checksum = |len: usize| xxh3_128(&bytes[page..page + len]).to_le_bytes();
        (8..PAGE).find_map(|len| Some((page, (len, *offsets.get(&checksum(len)[..])?))))
    };
    (PAGE..bytes.len()).step_by(PAGE).filter_map(find_checksum).collect()
}

/// Corrects the checksum of a changed page. This changes its parent page, whose checksum is
/// corrected next, and so on up to the first page.
fn correct_checksums(forged: &mut [u8], checksums: &BTreeMap<usize, (usize, usize)>, page: usize) {
    let Some((len, at)) = checksums.get(&page) else { return };
    let sum = xxh3_128(&forged[page..page + len]);
    forged[*at..at + 16].copy_from_slice(&sum.to_le_bytes());
    if *at >= PAGE {
        return correct_checksums(forged, checksums, at / PAGE * PAGE);
    }
    // The first page has two commit slots, each with a checksum of its own.
    for slot in [64, 192] {
        let sum = xxh3_128(&forged[slot..slot + 112]);
        forged[slot + 112..slot + 128].copy_from_slice(&sum.to_le_bytes());
    }
}

/// Builds a file whose deletions split the entries into as many ranges as possible. [`read`] checks
/// that the number of steps is in proportion to the file size.
#[test]
fn a_hostile_raft_fastlog_file_is_read_in_few_steps() {
    let dir = tempfile::tempdir().expect("directory");
    let path = dir.path().join("log");
    let entries = ci_or_deep(2_000u64, 20_000);
    let mut bytes = b"[".to_vec();
    bytes.extend(entries.to_le_bytes());
    for index in 1..=entries {
        bytes.extend([index, 1].map(u64::to_le_bytes).concat());
        // The kind and the payload length.
        bytes.extend([0; 9]);
    }
    let mut delete = |first: u64, last: u64| {
        bytes.push(b']');
        bytes.extend([first, last].map(u64::to_le_bytes).concat());
    };
    // Delete every second entry, then everything many times.
    (1..entries).step_by(2).for_each(|index| delete(index, index));
    for _ in 0..entries / 2 {
        delete(0, u64::MAX);
        delete(u64::MAX, 0);
    }
    let count = |bytes: &[u8], reading: Reading| {
        fs::write(&path, bytes).expect("write");
        let contents = read(&path, &OpenOptions { reading, ..(WITH_CHECKSUMS.options)() });
        contents.expect("a log").entries.len() as u64
    };
    assert_eq!(count(&bytes, Reading::Meant), 0);
    // Keep the 9-byte header, all entries, and the deletions of every second entry.
    let halved = &bytes[..9 + 25 * entries as usize + 17 * (entries / 2) as usize];
    assert_eq!(count(halved, Reading::Meant), entries / 2);
    // tidwall/raft-fastlog's own loader brings back all deleted entries.
    assert_eq!(count(halved, Reading::Loader), entries);
}

#[test]
fn missing_swapped_duplicated_or_renamed_raft_wal_segments_are_reported() {
    let dir = tempfile::tempdir().expect("directory");
    let whole = raft_wal::unpacked(&raft_wal::TWO_SEGMENTS, dir.path());
    let path = raft_wal::shortened_copy(&whole, &dir.path().join("copy"));
    let sound = read_log(&path);
    let read_with_finding = |case: &str, code: Code| {
        let after = read_log(&path);
        assert!(after.has(code), "{case}: {:?}", after.findings);
        let is_right =
            after.entries.iter().all(|(key, entry)| sound.entries.get(key) == Some(entry));
        assert!(is_right, "{case}: a wrong entry");
        after
    };
    let mut segments = etcd::contents(&path);
    segments.retain(|(path, _)| path.extension().is_some_and(|suffix| suffix == "wal"));
    for (path, bytes) in &segments {
        fs::remove_file(path).expect("removed");
        assert!(read_with_finding("removed", MISSING_FILES).findings.errors() > 0);
        let other = path.with_file_name("00000000000000000001-00000000000000ff.wal");
        fs::write(&other, bytes).expect("written");
        read_with_finding("renamed", LEFTOVER);
        fs::write(path, bytes).expect("written");
        assert_eq!(read_with_finding("duplicated", LEFTOVER).entries.len(), sound.entries.len());
        fs::remove_file(&other).expect("removed");
    }
    let [(first, a), (second, b)] = &segments[..] else { panic!("two segments") };
    fs::write(first, b).expect("written");
    fs::write(second, a).expect("written");
    let swapped = read_log(&path);
    assert!(swapped.findings.errors() > 0 && swapped.entries.is_empty());
}

#[test]
fn missing_swapped_duplicated_or_renamed_etcd_segments_break_the_chain() {
    let dir = tempfile::tempdir().expect("directory");
    let log = copy_trimmed_etcd_segments(etcd::WRITTEN_BY_WAL_PACKAGE, &dir.path().join("wal"));
    let files = etcd::contents(&log);
    let path = |at: usize| files[at].0.clone();
    let write = |to: &Path, at: usize| fs::write(to, &files[at].1).expect("written");
    let restore = || (0..files.len()).for_each(|at| write(&path(at), at));
    let count_errors = || {
        let findings = read_log(&log).findings;
        [DAMAGE, MISSING_FILES].map(|code| errors_with(&findings, code))
    };
    fs::remove_file(path(1)).expect("removed");
    assert_eq!(
        count_errors(),
        [0, 2],
        "the second of three is gone: the names and the checksums show it"
    );
    write(&path(1), 2);
    write(&path(2), 1);
    assert_eq!(count_errors(), [0, 2], "swapped");
    restore();
    let third = log.join("0000000000000003-00000000000000c8.wal");
    write(&third, 2);
    assert_eq!(count_errors(), [0, 1], "duplicated");
    let full = frames(&files[2].1).last().expect("a frame").end;
    fs::write(path(2), &files[2].1[..full]).expect("written");
    assert_eq!(count_errors(), [0, 1], "without reserved space, checksums reveal the duplicate");
    write(&path(2), 2);
    fs::remove_file(&third).expect("removed");
    let renamed = log.join("0000000000000007-00000000000000b5.wal");
    fs::rename(path(2), &renamed).expect("renamed");
    assert_eq!(count_errors(), [0, 1], "wrong sequence number");
    fs::remove_file(&renamed).expect("removed");
    // Now the newest segment is missing. Only a commit index above the last entry could reveal
    // that, so no error is expected.
    assert_eq!(count_errors(), [0, 0]);
    restore();
    // If the first segment is missing, the log begins after index 1 without a snapshot.
    fs::remove_file(path(0)).expect("removed");
    let after = read_log(&log);
    assert!(!after.entries.is_empty() && after.has(NO_SNAPSHOT));
    restore();
    assert!(read_log(&log).findings.is_sound());
}

#[test]
fn an_etcd_segment_from_another_cluster_is_not_part_of_the_log() {
    let dir = tempfile::tempdir().expect("directory");
    let log = copy_trimmed_etcd_segments(etcd::BASIC, &dir.path().join("wal"));
    let other =
        etcd::contents(&copy_trimmed_etcd_segments(etcd::INSTALLED, &dir.path().join("other")));
    let second = log.join("0000000000000001-000000000000001d.wal");
    fs::write(second, &other[0].1).expect("written");
    let findings = read_log(&log).findings;
    let messages: Vec<String> = findings.iter().map(ToString::to_string).collect();
    assert!(messages.len() == 1 && messages[0].contains("another cluster"), "{messages:?}");
    assert_eq!(errors_with(&findings, DAMAGE), 0, "{messages:?}");
}

#[test]
fn an_interrupted_etcd_write_is_recognised_wherever_the_reserved_space_ends() {
    let name = "0000000000000000-0000000000000000.wal";
    let bytes = fs::read(etcd::wal(etcd::TORN).join(name)).expect("segment");
    let dir = tempfile::tempdir().expect("directory");
    // The incomplete record begins at 14,001,528 and would end at 15,401,592. The bytes up to
    // 15,400,960 were written.
    let ends = [14_001_530, 14_001_536, 15_000_000, 15_400_960, 15_401_584, 15_401_592, 15_500_000];
    for len in ends.into_iter().step_by(ci_or_deep(quick_or_ci(6, 3), 1)) {
        fs::write(dir.path().join(name), &bytes[..len]).expect("written");
        let log = read_log(dir.path());
        assert_eq!(log.entries.len(), 14, "{len}");
        assert!(log.has(TORN_TAIL) && !log.has(DAMAGE), "{len}");
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn an_etcd_log_full_of_damage_needs_little_memory() {
    let dir = tempfile::tempdir().expect("directory");
    let name = dir.path().join("0000000000000000-0000000000000000.wal");
    // The checksum record that starts every segment, followed by records with wrong checksums. The
    // record type is entry (2), state (3), snapshot marker (5), checksum (4) or unknown (9).
    let begin = [4, 0, 0, 0, 0, 0, 0, 0x84, 8, 4, 0x10, 0, 0, 0, 0, 0];
    let entry = [0x0c, 0, 0, 0, 0, 0, 0, 0x84, 8, 2, 0x10, 1, 0x1a, 6, 8, 0, 0x10, 1, 0x18, 1];
    let has_time = share_of_time(1);
    for kind in ci_or_deep(vec![2], vec![2, 3, 5, 4, 9]).into_iter().take_while(|_| has_time()) {
        let mut record = entry.to_vec();
        record[9] = kind;
        record.resize(record.len().next_multiple_of(8), 0);
        let records = record.repeat(ci_or_deep(10_000, 2_000_000));
        fs::write(&name, [&begin[..], &records].concat()).expect("written");
        for words in [vec!["verify"], vec!["inspect", "--records", "--format", "csv"]] {
            let output = Command::new("sh")
                .args(["-c", "ulimit -v 300000 && exec \"$0\" \"$@\""])
                .arg(raftlog_path())
                .args(&words)
                .arg(dir.path())
                .output()
                .expect("sh");
            let (code, _, err) = result_of(&output);
            assert_eq!(code, 1, "{kind}, {words:?}: {err}");
        }
    }
}

/// Creates a small FastLog with the real binary. Returns its path and its files.
fn fastlog(dir: &Path) -> (PathBuf, Vec<(PathBuf, Vec<u8>)>) {
    let path = dir.join("log");
    let from = redb("redb-empty", "only-logs");
    let (code, out, err) =
        result_of(&raftlog(["migrate", text(&from), text(&path), "--to", "fastlog"]));
    assert!(matches!(code, 0 | 3), "{out}\n{err}");
    let files = etcd::contents(&path);
    (path, files)
}

/// Runs a command on a damaged store. The command must fail and change nothing. Returns what it
/// printed.
fn run_failing(command: &str, path: &Path) -> String {
    let (before, target) = (etcd::contents(path), path.with_extension("redb"));
    let mut words = vec![command, text(path)];
    if command == "migrate" {
        words.extend([text(&target), "--to", "redb"]);
    }
    let (code, out, err) = result_of(&raftlog(&words));
    assert!(matches!(code, 1 | 10), "{words:?}: {code}\n{out}\n{err}");
    assert!(!err.contains("panicked") && !target.exists(), "{err}");
    assert!(before == etcd::contents(path), "{words:?}: the source is unchanged");
    out + &err
}

#[test]
fn a_missing_fastlog_file_is_reported_by_name() {
    let dir = tempfile::tempdir().expect("directory");
    let (path, files) = fastlog(dir.path());
    for (file, bytes) in files {
        fs::remove_file(&file).expect("removed");
        let name = file.file_name().expect("a name").to_str().expect("UTF-8");
        for command in ["inspect", "verify", "migrate"] {
            let output = run_failing(command, &path);
            assert!(command == "migrate" || output.contains(name), "{command}, {name}: {output}");
        }
        fs::write(file, bytes).expect("written");
    }
}

#[test]
fn damage_inside_a_closed_fastlog_is_reported_as_corruption() {
    let dir = tempfile::tempdir().expect("directory");
    let (path, files) = fastlog(dir.path());
    let is_segment = |(path, _): &(PathBuf, _)| path.extension().is_some_and(|end| end == "seg");
    let (segment, mut bytes) = files.into_iter().find(is_segment).expect("a segment");
    // Flip a bit in the middle of the frames, which begin at offset 8,192. Closing a FastLog syncs
    // every frame, so a power cut cannot explain the damage.
    let at = 8_192 + (bytes.len() - 8_192) / 2;
    bytes[at] ^= 1;
    fs::write(segment, bytes).expect("written");
    assert!(run_failing("verify", &path).contains("R115"));
    run_failing("migrate", &path);
}
