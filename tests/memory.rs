//! Tests that the commands use little memory for a large log, and for a damaged file in which a
//! length field is larger than the data.

use std::fs::{self, OpenOptions};
use std::os::unix::fs::FileExt;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::Arc;

use raftlog::bench::LogShape;
use raftlog::model::{Entry, GroupId, IndexRange};
use raftlog::store::open::create_sink;
use raftlog::store::target::Target;
use raftlog::store::{Format, OpenStore, unwatched};
use raftlog::vfs::Fs;
use raftlog::vfs::os::{OsClock, OsFs};

use crate::support::etcd::{BASIC, SNAP, frames, segment, unpack, wal, write_sparse};
use crate::support::raft_wal::{TWO_SEGMENTS, shortened_copy, unpacked};
use crate::support::{self, ci_or_deep, raftlog_path};

/// The most resident memory that a command may use, whatever the size of the log.
const RESIDENT_MAX_KIB: u64 = 100 << 10;
/// The most address space that a command may reserve, used or not. The program and its threads
/// alone need almost as much.
const ADDRESS_SPACE_MAX_KIB: u64 = 700 << 10;
/// The name of etcd's first segment.
const SEGMENT: &str = "0000000000000000-0000000000000000.wal";

/// The program is started through a shell. A peak at or below this value means that only the shell
/// was measured.
const SHELL_MAX_KIB: u64 = 2_000;

/// Runs raftlog. Returns its exit code, and its peak resident memory in KiB. If the run was too
/// short to be measured, removes `target` and starts again.
fn measure(arguments: &[&str], target: &Path) -> (i32, u64) {
    let run = |_| {
        let _missing = fs::remove_dir_all(target);
        measure_once(arguments)
    };
    let measured = (0..200).map(run).find(|(_, peak)| *peak > SHELL_MAX_KIB);
    measured.unwrap_or_else(|| panic!("{arguments:?} always ends too soon"))
}

fn measure_once(arguments: &[&str]) -> (i32, u64) {
    let limited = format!("ulimit -v {ADDRESS_SPACE_MAX_KIB} && exec \"$0\" \"$@\"");
    let mut child = Command::new("sh")
        .args(["-c", &limited, raftlog_path()])
        .args(arguments)
        .stdin(Stdio::null())
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .spawn()
        .expect("sh");
    let peak = support::peak_kib(&mut child);
    (child.wait().expect("ended").code().unwrap_or(-1), peak)
}

/// A size in bytes that exceeds the resident memory limit.
fn large_size() -> u64 {
    ci_or_deep(160 << 20, 1 << 30)
}

/// A command that reads an entire store.
#[derive(Clone, Copy)]
enum Reader {
    Verify,
    Migrate,
    Repair,
    Records,
    Digests,
    Stats,
    Grep,
}

const READERS: [Reader; 7] = [
    Reader::Verify,
    Reader::Migrate,
    Reader::Repair,
    Reader::Records,
    Reader::Digests,
    Reader::Stats,
    Reader::Grep,
];

/// Runs `reader`, or all of [`READERS`] at the `deep` test level. Each command must exit with one
/// of `exit_codes` and stay within the memory limit.
fn assert_small_memory(store: &Path, case: &str, reader: Reader, exit_codes: &[i32]) {
    let dir = tempfile::tempdir().expect("directory");
    let [target, repaired] = ["target", "repaired"].map(|name| dir.path().join(name));
    let text = |path: &Path| path.to_str().expect("UTF-8").to_owned();
    let (store, to, repaired) = (&text(store), &text(&target), &text(&repaired));
    for reader in ci_or_deep(&[reader][..], &READERS) {
        let arguments = match reader {
            Reader::Verify => vec!["verify", store],
            Reader::Migrate => vec!["migrate", store, to, "--to", "fastlog"],
            Reader::Repair => vec!["repair", store, "--out", repaired, "--dry-run"],
            Reader::Records => vec!["inspect", "--records", "--format", "jsonl", store],
            Reader::Digests => {
                vec!["inspect", "--entries", "--payload", "digest", "--format", "jsonl", store]
            }
            Reader::Stats => vec!["inspect", "--stats", store],
            Reader::Grep => vec!["inspect", "--entries", "--grep", "nobody wrote this", store],
        };
        let (code, peak) = measure(&arguments, &target);
        assert!(exit_codes.contains(&code), "{case}: {arguments:?}: {code}");
        assert!(peak < RESIDENT_MAX_KIB, "{case}: {arguments:?}: {peak} KiB");
    }
}

/// Exit codes that are possible for a damaged store.
const EXIT_CODES: [i32; 5] = [0, 1, 3, 4, 15];

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_log_larger_than_the_memory_limit_is_read_within_the_limit() {
    let dir = tempfile::tempdir().expect("directory");
    let fs: Arc<dyn Fs> = Arc::new(OsFs);
    let (entries, payload_bytes) = ci_or_deep((7_500, 16 << 10), (200_000, 1 << 10));
    let shape = LogShape { entries, payload_bytes };
    for (format, reader) in
        [Format::EtcdWal, Format::RaftWal, Format::RaftEngine].into_iter().zip(READERS)
    {
        let path = dir.path().join("log");
        match format {
            Format::EtcdWal => shape.write_etcd(&fs, &path).expect("written"),
            format => shape.write(&fs, format, &path).expect("written"),
        }
        let sizes = fs::read_dir(&path)
            .expect("list")
            .map(|file| file.expect("file").metadata().expect("metadata").len());
        let bytes: u64 = sizes.sum();
        assert!(bytes > RESIDENT_MAX_KIB << 10, "{bytes}");
        assert_small_memory(&path, format.as_str(), reader, &[0]);
        fs::remove_dir_all(&path).expect("removed");
    }
}

/// Creates an empty directory for an etcd log. Returns its path and the bytes of a small segment.
fn small_etcd_log(dir: &Path) -> (PathBuf, Vec<u8>) {
    let mut bytes = fs::read(wal(BASIC).join(SEGMENT)).expect("segment");
    bytes.truncate(frames(&bytes).last().expect("a frame").end);
    let path = dir.join("etcd");
    fs::create_dir(&path).expect("directory");
    (path, bytes)
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn an_etcd_record_that_claims_to_be_large_uses_little_memory() {
    let dir = tempfile::tempdir().expect("directory");
    let (path, bytes) = small_etcd_log(dir.path());
    let frames = frames(&bytes);
    let file = path.join(SEGMENT);
    let mut readers = READERS.into_iter().cycle();
    let mut next_reader = || readers.next().expect("a cycle");
    // Damage the length of a record in the middle, and then of the last record. The damaged lengths
    // point either inside the file or past its end.
    for len in [large_size() - 4_096, 1 << 40, (1 << 56) - 1, u64::MAX] {
        for frame in [&frames[8], &frames[frames.len() - 1]] {
            let mut broken = bytes.clone();
            broken[frame.at..frame.at + 8].copy_from_slice(&len.to_le_bytes());
            fs::write(&file, &broken).expect("written");
            let sparse = OpenOptions::new().write(true).open(&file).expect("open");
            sparse.set_len(large_size()).expect("a hole");
            assert_small_memory(
                &path,
                &format!("a record of {len:x} bytes at {}", frame.at),
                next_reader(),
                &EXIT_CODES,
            );
        }
    }
    // Write records with correct checksums in which one field claims a huge length: the contents of
    // an entry (type 2), the members in a snapshot marker (type 5), and an unknown field in a
    // HardState (type 3).
    let metadata = [8, 1, 0x10, 2];
    let huge = [0xff, 0xff, 0xff, 0xff, 0xff, 0x3f];
    let entry = [&[8, 0, 0x10, 1, 0x18, 1, 0x22][..], &huge].concat();
    let marker = [&[8, 1, 0x10, 1, 0x1a][..], &huge].concat();
    for (kind, data) in [(2, &entry), (5, &marker), (3, &entry)] {
        let records: [(u8, &[u8]); 3] = [(4, b""), (1, &metadata), (kind, data)];
        fs::write(&file, segment(&mut 0, &records)).expect("written");
        assert_small_memory(
            &path,
            &format!("type {kind} with a length"),
            next_reader(),
            &EXIT_CODES,
        );
    }
}

/// Makes every page of a BoltDB file, except the two meta pages, claim four billion overflow pages.
fn claim_overflow_pages(path: &Path) {
    let mut pages = fs::read(path).expect("read");
    for page in 2..pages.len() / 4_096 {
        pages[page * 4_096 + 12..page * 4_096 + 16].fill(0xff);
    }
    write_sparse(path, &pages);
}

#[test]
fn etcd_snapshots_that_claim_to_be_large_use_little_memory() {
    let dir = tempfile::tempdir().expect("directory");
    unpack(SNAP, dir.path());
    let root = dir.path().join(SNAP);
    let snap = root.join("member/snap");
    let file = snap.join("0000000000000002-000000000000012f.snap");
    let whole = fs::read(&file).expect("read");
    // Change the length of the contents. It follows the checksum and the tag 0x12.
    let mut broken = whole.clone();
    let at = 2 + broken[1..].iter().position(|byte| byte & 0x80 == 0).expect("ends");
    assert_eq!(broken[at], 0x12);
    broken.splice(at + 1..at + 3, [0xff, 0xff, 0xff, 0xff, 0xff, 0x3f]);
    fs::write(&file, &broken).expect("written");
    OpenOptions::new()
        .write(true)
        .open(&file)
        .expect("open")
        .set_len(large_size())
        .expect("a hole");
    assert_small_memory(&root, "a .snap file", Reader::Verify, &EXIT_CODES);
    fs::write(&file, &whole).expect("written");
    claim_overflow_pages(&snap.join("db"));
    assert_small_memory(&root, "pages of the key-value store", Reader::Verify, &EXIT_CODES);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_raft_wal_frame_that_claims_to_be_large_uses_little_memory() {
    let dir = tempfile::tempdir().expect("directory");
    let path = shortened_copy(&unpacked(&TWO_SEGMENTS, dir.path()), &dir.path().join("copy"));
    let sealed = path.join("00000000000000000001-0000000000000000.wal");
    let tail = path.join("00000000000000000201-0000000000000001.wal");
    let whole = fs::read(&tail).expect("read");
    for (kind, reader) in [(1, Reader::Digests), (2, Reader::Verify)] {
        // After the last commit, write a large frame whose contents are all zeros: an entry frame
        // (type 1) or an index frame (type 2). Then write a commit frame with the correct checksum.
        let len = large_size() as u32 - 8;
        let mut header = [kind, 0, 0, 0, 0, 0, 0, 0];
        header[4..].copy_from_slice(&len.to_le_bytes());
        let mut crc = crc32c::crc32c(&header);
        let zeros = vec![0; 1 << 20];
        let mut rest = len as usize;
        while rest > 0 {
            let piece = rest.min(zeros.len());
            crc = crc32c::crc32c_append(crc, &zeros[..piece]);
            rest -= piece;
        }
        let file = OpenOptions::new().write(true).open(&tail).expect("open");
        let end = whole.len() as u64;
        file.write_all_at(&header, end).expect("written");
        let [a, b, c, d] = crc.to_le_bytes();
        file.write_all_at(&[3, 0, 0, 0, a, b, c, d], end + 8 + u64::from(len)).expect("written");
        assert_small_memory(&path, &format!("a frame of type {kind}"), reader, &EXIT_CODES);
        fs::write(&tail, &whole).expect("written");
    }
    // The frames begin after a header of 32 bytes. Give each of the first three a length that
    // reaches beyond the end of the file.
    let bytes = fs::read(&sealed).expect("read");
    let mut at = 32;
    for reader in [Reader::Verify, Reader::Repair, Reader::Records] {
        let mut broken = bytes.clone();
        broken[at + 4..at + 8].fill(0xff);
        fs::write(&sealed, &broken).expect("written");
        assert_small_memory(&path, &format!("a length at {at}"), reader, &EXIT_CODES);
        let len = u32::from_le_bytes(bytes[at + 4..at + 8].try_into().expect("4 bytes"));
        at += 8 + len.next_multiple_of(8) as usize;
    }
    fs::write(&sealed, &bytes).expect("written");
    claim_overflow_pages(&path.join("wal-meta.db"));
    assert_small_memory(&path, "pages of the metadata", Reader::Verify, &EXIT_CODES);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_d_engine_log_that_repeats_an_entry_is_read_within_the_limit() {
    let dir = tempfile::tempdir().expect("directory");
    fs::create_dir(dir.path().join("logs")).expect("directory");
    // A length prefix, then a no-op with index 1 and term 1.
    let entry = [0, 0, 0, 0, 0, 0, 0, 8, 0x08, 1, 0x10, 1, 0x1a, 2, 0x0a, 0];
    fs::write(dir.path().join("logs/log.data"), entry.repeat(400_000)).expect("written");
    let (code, peak) = measure(&["verify", support::text(dir.path())], &dir.path().join("none"));
    assert!(code == 3 && peak < RESIDENT_MAX_KIB, "exit code {code}, {peak} KiB");
}

/// Replaces the log of a Consul node by one that goes on with large values. Returns its last index.
fn grow_consul_log(node: &Path) -> u64 {
    const VALUE_BYTES: u16 = 60_000;
    let (fs, group): (Arc<dyn Fs>, _) = (Arc::new(OsFs), GroupId::Unnamed);
    let (log, grown) = (node.join("raft/raft.db"), node.with_file_name("grown.db"));
    let old =
        OpenStore::open(&fs, &OsClock, &log, &Default::default(), &mut unwatched).expect("opened");
    let entries = old.store.entries(&group, IndexRange::ALL).expect("entries");
    let entries: Vec<Entry> = entries.map(|it| it.expect("entry").entry).collect();
    let target = Target::check(fs, &grown, false).expect("target");
    let mut sink = create_sink(old.description.format, target, &Default::default()).expect("sink");
    sink.begin_group(&group, &old.store.state(&group).expect("state")).expect("group");
    sink.append(&entries).expect("written");
    let mut set = b"\x02\x82\xa2Op\xa3set\xa6DirEnt\x82\xa3Key\xa1k\xa5Value\xda".to_vec();
    set.extend(VALUE_BYTES.to_be_bytes());
    set.resize(set.len() + usize::from(VALUE_BYTES), b'v');
    let mut entry = entries.last().expect("a command").clone();
    entry.payload = Some(set.into());
    for _ in 0..ci_or_deep(80_u32 << 20, 1 << 30) / u32::from(VALUE_BYTES) {
        entry.index.0 += 1;
        sink.append(std::slice::from_ref(&entry)).expect("written");
    }
    sink.seal().expect("sealed").publish().expect("published");
    fs::rename(grown, log).expect("renamed");
    entry.index.0
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_log_larger_than_64_mib_is_rewound_within_that() {
    let dir = tempfile::tempdir().expect("directory");
    support::archives::unpack("skips", dir.path());
    let [node, out] = ["c-tree", "out"].map(|name| dir.path().join(name));
    let last = grow_consul_log(&node).to_string();
    let (from, to) = (support::text(&node), support::text(&out));
    for cut in [&["--before", last.as_str(), "--base", from][..], &["--skip", "20"][..]] {
        let (code, peak) = measure(&[&["rewind", from, "--out", to][..], cut].concat(), &out);
        // The added requests have only the fields that matter here, which is a warning (R122).
        assert!(code == 3 && peak < 64 << 10, "{cut:?}: exit code {code}, {peak} KiB");
    }
}
