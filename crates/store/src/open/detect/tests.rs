//! Tests with small files of each format, most of them created byte by byte.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use super::*;
use crate::open::{OpenStore, recognise};
use raftlog_model::Code;
use raftlog_vfs::os::{OsClock, OsFs};

fn open(
    fs: &Arc<dyn Fs>,
    clock: &dyn raftlog_vfs::Clock,
    path: &Path,
    options: &OpenOptions,
) -> Result<OpenStore, StoreError> {
    Ok(OpenStore::open(fs, clock, path, options, &mut crate::api::unwatched)?)
}

/// A temporary directory, and its file system.
struct TestDirectory {
    dir: tempfile::TempDir,
    fs: Arc<dyn Fs>,
}

impl TestDirectory {
    fn new() -> TestDirectory {
        TestDirectory { dir: tempfile::tempdir().expect("directory"), fs: Arc::new(OsFs) }
    }

    fn path(&self, name: &str) -> PathBuf {
        self.dir.path().join(name)
    }

    fn file(&self, name: &str, bytes: &[u8]) -> PathBuf {
        let path = self.path(name);
        std::fs::create_dir_all(path.parent().expect("parent")).expect("directories");
        std::fs::write(&path, bytes).expect("file");
        path
    }

    /// Copies the redb fixture to `name`.
    fn redb(&self, name: &str) -> PathBuf {
        let fixture = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../fixtures/dkron/raft.redb");
        self.file(name, &std::fs::read(fixture).expect("fixture"))
    }

    fn detect(&self, name: &str) -> Result<Found, StoreError> {
        Ok(recognise(&self.fs, &self.path(name), &OpenOptions::default())?)
    }

    fn described(&self, name: &str) -> Recognised {
        match self.detect(name) {
            Ok(Found::Store(description)) => *description,
            other => panic!("{name}: {other:?}"),
        }
    }

    /// Why nothing was found at this path.
    fn reason_for_refusal(&self, name: &str) -> String {
        match self.detect(name) {
            Err(StoreError::NotFound { reason, .. }) => reason,
            other => panic!("{name}: {other:?}"),
        }
    }
}

/// A BoltDB file with three pages: a meta page, its copy, and a root leaf with these buckets.
fn bolt(buckets: &[&str]) -> Vec<u8> {
    let mut meta = Vec::new();
    let (magic, version, page_bytes, flags) = (0xed0c_daedu32, 2u32, 1024u32, 0u32);
    for number in [magic, version, page_bytes, flags] {
        meta.extend(number.to_le_bytes());
    }
    let (root_page, sequence, no_free_list, pages, transaction) =
        (2u64, 0u64, u64::MAX, 3u64, 7u64);
    for number in [root_page, sequence, no_free_list, pages, transaction] {
        meta.extend(number.to_le_bytes());
    }
    let sum = meta.iter().fold(0xcbf2_9ce4_8422_2325u64, |hash, byte| {
        (hash ^ u64::from(*byte)).wrapping_mul(0x0100_0000_01b3)
    });
    meta.extend(sum.to_le_bytes());
    let mut file = vec![0; 3072];
    file[16..80].copy_from_slice(&meta);
    file[1040..1104].copy_from_slice(&meta);
    // The root page begins with its page number, type and element count.
    let root = &mut file[2048..];
    root[0] = 2;
    root[8] = 2;
    root[10] = buckets.len() as u8;
    // An empty bucket is stored inline: sixteen zeros, then the header of a leaf page.
    let mut empty = [0; 32];
    empty[24] = 2;
    let mut name_at = 16 + 16 * buckets.len();
    for (at, name) in buckets.iter().enumerate() {
        // An element holds the bucket flag, the relative offset of its name, the name length and
        // the bucket length.
        let element = 16 + 16 * at;
        root[element] = 1;
        root[element + 4..][..4].copy_from_slice(&((name_at - element) as u32).to_le_bytes());
        root[element + 8..][..4].copy_from_slice(&(name.len() as u32).to_le_bytes());
        root[element + 12] = 32;
        root[name_at..][..name.len()].copy_from_slice(name.as_bytes());
        root[name_at + name.len()..][..32].copy_from_slice(&empty);
        name_at += name.len() + 32;
    }
    file
}

/// A raft-fastlog file with the current term and one entry.
fn raft_fastlog() -> Vec<u8> {
    let mut file = vec![b'('];
    for part in [&b"CurrentTerm"[..], &7u64.to_le_bytes()] {
        file.extend((part.len() as u64).to_le_bytes());
        file.extend(part);
    }
    file.push(b'[');
    let (count, index, term) = (1u64, 1u64, 3u64);
    for number in [count, index, term] {
        file.extend(number.to_le_bytes());
    }
    let (command, data) = (0, b"d");
    file.push(command);
    file.extend((data.len() as u64).to_le_bytes());
    file.extend(data);
    file
}

/// A raft-wal segment header.
const RAFT_WAL_HEADER: [u8; 32] = [
    0x0d, 0x6b, 0xeb, 0x58, 0, 0, 0, 0, 1, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 1, 0, 0, 0,
    0, 0, 0, 0,
];
/// The first record of an etcd segment.
const ETCD_FIRST_RECORD: [u8; 16] = [4, 0, 0, 0, 0, 0, 0, 0x84, 8, 4, 0x10, 0, 0, 0, 0, 0];

#[test]
fn every_format_is_recognised_by_content_under_any_name() {
    let directory = TestDirectory::new();
    directory.redb("notes.txt");
    directory.file("a", &bolt(&["conf", "logs"]));
    directory.file("b", &raft_fastlog());
    for (name, format) in
        [("notes.txt", Format::Redb), ("a", Format::BoltDb), ("b", Format::RaftFastlog)]
    {
        let found = directory.described(name);
        assert_eq!(found.format, format);
        assert_eq!(found.store, directory.path(name));
        assert!(!found.evidence.is_empty());
        assert_eq!(found.files[0].size_bytes, std::fs::metadata(&found.store).unwrap().len());
    }
    directory.file("w/wal-meta.db", &bolt(&["stable", "wal-meta"]));
    directory.file("w/00000000000000000001-0000000000000000.wal", &RAFT_WAL_HEADER);
    assert_eq!(directory.described("w").format, Format::RaftWal);
    assert_eq!(directory.described("w").files.len(), 2);
    directory.file("e/0000000000000000-0000000000000000.wal", &ETCD_FIRST_RECORD);
    assert_eq!(directory.described("e").format, Format::EtcdWal);
    directory.file("f/anchor.fastlog", b"FLOGANCH and more");
    assert_eq!(directory.described("f").format, Format::FastLog);
    directory.file("g/0000000001.seg", b"FLOGSEGM and more");
    assert_eq!(directory.described("g").format, Format::FastLog);
}

#[test]
fn a_redb_file_is_recognised_without_its_magic_number_but_not_by_name_alone() {
    let directory = TestDirectory::new();
    let path = directory.redb("x");
    let mut bytes = std::fs::read(&path).unwrap();
    bytes[3] ^= 1;
    std::fs::write(&path, &bytes).unwrap();
    assert_eq!(directory.described("x").format, Format::Redb);
    directory.file("raft.redb", b"redb is what the name says\n");
    assert!(directory.reason_for_refusal("raft.redb").contains("text"));
}

#[test]
fn other_files_are_described() {
    let directory = TestDirectory::new();
    directory.file("zeros", &[0; 5000]);
    directory.file("text", "Grüße\n".as_bytes());
    directory.file("empty", &[]);
    directory.file("noise", &[0xff, 0xfe, 1, 2, 3]);
    directory.file("vault.db", &bolt(&["config", "data"]));
    directory.file("other.db", &bolt(&["jobs"]));
    directory.file("w/wal-meta.db", &bolt(&["stable", "wal-meta"]));
    std::fs::create_dir(directory.path("nothing")).unwrap();
    for (name, description) in [
        ("zeros", "zeros"),
        ("text", "text"),
        ("empty", "an empty file"),
        ("noise", "no known format"),
        ("vault.db", "Vault"),
        ("other.db", "buckets jobs"),
        ("w/wal-meta.db", "raft-wal"),
        ("nothing", "no Raft log in this directory"),
        ("missing", "no such file"),
    ] {
        let reason = directory.reason_for_refusal(name);
        assert!(reason.contains(description), "{name}: {reason}");
    }
    directory.file("backup", &[0x1f, 0x8b, 8, 0, 0, 0, 0, 0, 0, 0xff]);
    assert!(matches!(directory.detect("backup"), Ok(Found::Archive(_))));
}

#[test]
fn a_bolt_file_of_the_other_byte_order_is_unsupported() {
    let directory = TestDirectory::new();
    let mut file = bolt(&["conf", "logs"]);
    file[16..20].reverse();
    directory.file("a", &file);
    assert!(matches!(directory.detect("a"), Err(StoreError::Unsupported { .. })));
}

#[test]
fn one_lost_meta_page_does_not_hide_a_bolt_file() {
    let directory = TestDirectory::new();
    let mut file = bolt(&["conf", "logs"]);
    file[30] ^= 1;
    directory.file("a", &file);
    assert_eq!(directory.described("a").format, Format::BoltDb);
    // Without any valid meta page, the file is still recognised as BoltDB, and reported as damaged.
    file[1050] ^= 1;
    directory.file("a", &file);
    assert_eq!(directory.described("a").format, Format::BoltDb);
    let opened = open(&directory.fs, &OsClock, &directory.path("a"), &OpenOptions::default());
    assert!(matches!(opened, Err(StoreError::Fault(_))));
}

#[test]
fn a_data_dir_is_recognised_with_its_product_and_node() {
    let directory = TestDirectory::new();
    directory.redb("dkron/raft/raft.db");
    std::fs::create_dir(directory.path("dkron/raft/snapshots")).unwrap();
    let found = directory.described("dkron");
    assert_eq!(found.store, directory.path("dkron/raft/raft.db"));
    assert_eq!(found.data_dir, Some(directory.path("dkron")));
    let opened = open(&directory.fs, &OsClock, &directory.path("dkron"), &OpenOptions::default())
        .expect("opens");
    assert_eq!(opened.description.ownership.unwrap().server.id(), "dkron");

    directory.file("nomad/server/raft/raft.db", &bolt(&["conf", "logs"]));
    directory.file("nomad/server/raft/version", b"3");
    directory.file("nomad/server/node-id", b"838d735a\n");
    let layout = directory.described("nomad").ownership.unwrap();
    assert_eq!((layout.server.id(), layout.node.as_deref()), ("nomad", Some("838d735a")));

    directory.file("consul/raft/raft.db", &bolt(&["conf", "logs"]));
    directory.file("consul/raft/peers.info", b"text");
    directory.file("consul/serf/local.snapshot", b"text");
    assert_eq!(directory.described("consul").ownership.unwrap().server.id(), "consul");

    directory.file("vault/raft/raft.db", &bolt(&["conf", "logs"]));
    directory.file("vault/vault.db", &bolt(&["config", "data"]));
    assert_eq!(directory.described("vault").ownership.unwrap().server.id(), "vault");

    directory.file("etcd/member/wal/0000000000000000-0000000000000000.wal", &ETCD_FIRST_RECORD);
    directory.file("etcd/member/snap/db", &bolt(&["key", "meta"]));
    assert_eq!(directory.described("etcd").ownership.unwrap().server.id(), "etcd");

    directory.file("ours/log/anchor.fastlog", b"FLOGANCH");
    assert_eq!(directory.described("ours").ownership.unwrap().server.id(), "raftlog");

    directory.file("odd/raft/raft.db", &raft_fastlog());
    assert_eq!(directory.described("odd").ownership.unwrap().server.id(), "hashicorp");
    let inside = directory.described("odd/raft/raft.db");
    assert_eq!(inside.data_dir, Some(directory.path("odd")));
}

#[test]
fn the_operator_chooses_between_two_backends_in_one_data_dir() {
    let directory = TestDirectory::new();
    directory.file("d/raft/raft.db", &bolt(&["conf", "logs"]));
    directory.file("d/raft/wal/wal-meta.db", &bolt(&["stable", "wal-meta"]));
    directory.file("d/raft/wal/1-0.wal", &RAFT_WAL_HEADER);
    let Err(StoreError::Ambiguous { candidates, .. }) = directory.detect("d") else {
        panic!("ambiguous")
    };
    assert_eq!(candidates.len(), 2);
    assert!(candidates[0].contains("raft.db") && candidates[0].contains("so does Nomad"));
    let options = OpenOptions { format: Some(Format::RaftWal), ..OpenOptions::default() };
    assert!(recognise(&directory.fs, &directory.path("d"), &options).is_ok(), "--from decides");
    let named = directory.described("d/raft/raft.db");
    assert_eq!(named.findings.len(), 1, "the other backend is a leftover");
    assert_eq!(named.findings[0].code, Code::STRAY_FILES);
}

#[test]
fn leftovers_are_reported_and_never_chosen() {
    let directory = TestDirectory::new();
    directory.file("d/raft/raft.db", &bolt(&["conf", "logs"]));
    directory.redb("d/raft/raft.db.boltdb");
    directory.redb("d/raft/raft.db.partial");
    directory.redb("d/raft/raft.db.failed.2");
    let found = directory.described("d");
    assert_eq!(found.store, directory.path("d/raft/raft.db"));
    let codes: Vec<Code> = found.findings.iter().map(|fault| fault.code).collect();
    assert_eq!(codes, [Code::STRAY_FILES; 3]);
    let alone = OpenOptions { alone: true, ..OpenOptions::default() };
    let Ok(Found::Store(found)) = recognise(&directory.fs, &directory.path("d"), &alone) else {
        panic!("a store")
    };
    assert!(found.findings.is_empty());
    // No server opens a file with this name, so the files next to it do not matter.
    assert!(directory.described("d/raft/raft.db.boltdb").findings.is_empty());
    directory.redb("e/only.redb.partial");
    directory.reason_for_refusal("e");
}

#[test]
fn several_logs_in_one_directory_are_ambiguous() {
    let directory = TestDirectory::new();
    directory.redb("d/a.redb");
    directory.redb("d/b.redb");
    let Err(StoreError::Ambiguous { candidates, .. }) = directory.detect("d") else {
        panic!("ambiguous")
    };
    assert_eq!(candidates.len(), 2);
    assert!(directory.described("d/a.redb").findings.is_empty());
}

#[test]
fn a_name_never_decides_between_two_logs_of_one_format() {
    let directory = TestDirectory::new();
    directory.redb("two/raft/raft.db");
    directory.redb("two/raft/raft.redb");
    match directory.detect("two") {
        Err(StoreError::Ambiguous { candidates, .. }) => assert_eq!(candidates.len(), 2),
        other => panic!("{other:?}"),
    }
}

#[test]
fn a_folder_counts_as_a_copy_only_if_its_name_has_a_whole_word_such_as_old() {
    let copies = [".old", "-OLD", "old", ".bak2", "_backup_2026", " (copy)", ".original", ".saved"];
    let others = ["-cold", "-gold", "-baku", "-origin", "-folder"];
    for ending in copies.into_iter().chain(others) {
        let directory = TestDirectory::new();
        directory.redb("d/shard/log.redb");
        directory.redb(&format!("d/shard{ending}/log.redb"));
        match directory.detect("d") {
            Ok(_) => assert!(copies.contains(&ending), "{ending}"),
            Err(StoreError::Ambiguous { .. }) => assert!(others.contains(&ending), "{ending}"),
            Err(error) => panic!("{ending}: {error}"),
        }
    }
}
