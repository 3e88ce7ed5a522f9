//! Tests for listing and checking hashicorp/raft snapshots and `peers.json`.

use super::*;
use crate::api::Format;
use crate::servers::{Owner, Ownership, Recognised};
use raftlog_model::Code;
use raftlog_model::Severity;
use raftlog_model::bytes::Crc64;
use raftlog_vfs::os::OsFs;

/// A temporary directory that stands in for a server's Raft directory.
struct TestDirectory {
    dir: tempfile::TempDir,
}

impl TestDirectory {
    fn new() -> TestDirectory {
        let directory = TestDirectory { dir: tempfile::tempdir().expect("directory") };
        std::fs::create_dir(directory.dir.path().join("snapshots")).expect("directory");
        directory
    }

    /// Writes a snapshot in hashicorp/raft's format. `kA==` is an empty list in msgpack.
    fn write_snapshot(&self, id: &str, (term, index): (u64, u64), state: &[u8]) -> PathBuf {
        let mut crc = Crc64::new();
        crc.update(state);
        let crc = data_encoding::BASE64.encode(&crc.value().to_be_bytes());
        let dir = self.dir.path().join("snapshots").join(id);
        std::fs::create_dir(&dir).expect("directory");
        std::fs::write(dir.join("state.bin"), state).expect("state");
        let server = r#"{"Suffrage":0,"ID":"n1","Address":"127.0.0.1:8300"}"#;
        let meta = format!(
            r#"{{"Version":1,"ID":"{id}","Index":{index},"Term":{term},"Peers":"kA==",
            "Configuration":{{"Servers":[{server}]}},"ConfigurationIndex":1,
            "Size":{},"CRC":"{crc}"}}"#,
            state.len()
        );
        std::fs::write(dir.join("meta.json"), meta).expect("description");
        dir
    }

    fn beside(&self, product: Option<&str>) -> Option<Snapshots> {
        let fs: Arc<dyn Fs> = Arc::new(OsFs);
        let description = Recognised {
            ownership: product.and_then(Owner::with_id).map(|server| Ownership {
                server,
                node: None,
                address: None,
                evidence: "",
            }),
            data_dir: Some(self.dir.path().to_owned()),
            ..Recognised::of(&self.dir.path().join("raft.db"), Format::BoltDb)
        };
        Snapshots::of(&fs, &description).expect("readable")
    }

    fn check(&self, level: Level) -> Proven {
        let snapshots = self.beside(None).expect("in view");
        snapshots.prove(level, &mut |_| ControlFlow::Continue(())).expect("readable")
    }
}

fn codes(checked: &Proven) -> Vec<(Code, Severity)> {
    checked.findings.iter().map(|fault| (fault.code, fault.severity)).collect()
}

fn newest_id(checked: &Proven) -> Option<&str> {
    checked.newest.as_ref().map(|newest| newest.id.as_str())
}

/// The fault for a damaged snapshot.
const DAMAGED: (Code, Severity) = (Code::BROKEN_SNAPSHOT, Severity::Error);
/// The fault for a snapshot that servers ignore.
const IGNORED: (Code, Severity) = (Code::STRAY_FILES, Severity::Warning);
/// The fault for a `peers.json` that the next start uses.
const PEERS_USED: (Code, Severity) = (Code::DOUBTFUL_MEMBERS, Severity::Info);
/// The fault for a `peers.json` that the next start refuses or deletes.
const PEERS_NOT_USED: (Code, Severity) = (Code::DOUBTFUL_MEMBERS, Severity::Warning);

#[test]
fn a_missing_directory_proves_nothing_if_the_product_is_unknown() {
    let directory = TestDirectory::new();
    let found = directory.beside(None).expect("in view");
    assert_eq!(found.list().len(), 0);
    std::fs::remove_dir(directory.dir.path().join("snapshots")).expect("removed");
    assert!(directory.beside(None).is_none());
}

#[test]
fn peers_json_is_reported_even_without_a_snapshot_directory() {
    let directory = TestDirectory::new();
    std::fs::remove_dir(directory.dir.path().join("snapshots")).expect("removed");
    let peers = directory.dir.path().join("peers.json");
    std::fs::write(&peers, r#"["10.0.0.1:8300"]"#).expect("membership");
    let checked = directory.check(Level::Full);
    assert_eq!(codes(&checked), [PEERS_USED]);
    // Without the directory, it is unknown whether there are snapshots.
    assert!(!checked.in_view);
    std::fs::write(&peers, "{").expect("nonsense");
    assert_eq!(codes(&directory.check(Level::Full)), [PEERS_NOT_USED]);
}

#[test]
fn snapshots_are_sorted_by_term_and_then_by_index() {
    let directory = TestDirectory::new();
    directory.write_snapshot("2-20-1", (2, 20), b"a");
    directory.write_snapshot("3-9-1", (3, 9), b"b");
    directory.write_snapshot("3-8-9", (3, 8), b"c");
    let found = directory.beside(None).expect("in view");
    let ids: Vec<_> = found.list().iter().map(|one| one.id.as_str()).collect();
    assert_eq!(ids, ["3-9-1", "3-8-9", "2-20-1"]);
    let checked = directory.check(Level::Full);
    assert_eq!((newest_id(&checked), codes(&checked)), (Some("3-9-1"), vec![]));
    assert_eq!((checked.count, checked.checked_bytes), (3, 3));
    let mut state = LogState::default();
    checked.record_newest_in(&mut state);
    let note = state.snapshot.as_ref().expect("known");
    assert_eq!((note.index, note.term), (LogIndex(9), Term(3)));
    assert!(checked.has_membership());
    // If the log already names a newer snapshot, it keeps that one.
    let newer = SnapshotNote { index: LogIndex(99), ..note.clone() };
    state.snapshot = Some(newer.clone());
    checked.record_newest_in(&mut state);
    assert_eq!(state.snapshot, Some(newer));
}

#[test]
fn every_flipped_byte_of_a_state_is_found_and_an_older_snapshot_is_used() {
    let directory = TestDirectory::new();
    directory.write_snapshot("2-5-1", (2, 5), b"older");
    let state =
        directory.write_snapshot("2-10-1", (2, 10), b"state of the machine").join("state.bin");
    let whole = std::fs::read(&state).expect("state");
    for at in 0..whole.len() {
        let mut flipped = whole.clone();
        flipped[at] ^= 0x20;
        std::fs::write(&state, flipped).expect("state");
        let checked = directory.check(Level::Full);
        assert_eq!(
            (newest_id(&checked), codes(&checked)),
            (Some("2-5-1"), vec![DAMAGED]),
            "at {at}"
        );
    }
    // The last flipped byte is still there. The quick level finds it too, because it verifies the
    // checksum of a small state.
    assert_eq!(newest_id(&directory.check(Level::Quick)), Some("2-5-1"));
    std::fs::write(&state, &whole[1..]).expect("state");
    assert_eq!(codes(&directory.check(Level::Quick)), [DAMAGED]);
    std::fs::remove_file(&state).expect("removed");
    assert_eq!(codes(&directory.check(Level::Full)), [DAMAGED]);
}

#[test]
fn a_large_state_is_checked_in_pieces_and_the_check_can_be_stopped() {
    let directory = TestDirectory::new();
    let state: Vec<u8> = (0..2_500_000u32).flat_map(u32::to_le_bytes).take(2_500_000).collect();
    directory.write_snapshot("1-1-1", (1, 1), &state);
    let checked = directory.check(Level::Full);
    assert_eq!((codes(&checked), checked.checked_bytes), (vec![], 2_500_000));
    let snapshots = directory.beside(None).expect("in view");
    let mut calls = 0;
    let mut stop = |_| {
        calls += 1;
        ControlFlow::Break(())
    };
    let stopped = snapshots.prove(Level::Full, &mut stop).expect("readable");
    assert_eq!((calls, stopped.newest.is_none(), stopped.findings.len()), (1, true, 0));
}

#[test]
fn snapshots_that_servers_ignore_are_warnings_and_refused_ones_are_errors() {
    let directory = TestDirectory::new();
    directory.write_snapshot("4-4-1", (4, 4), b"x");
    std::fs::create_dir(directory.dir.path().join("snapshots/5-5-1.tmp")).expect("directory");
    std::fs::create_dir(directory.dir.path().join("snapshots/6-6-1")).expect("directory");
    // hashicorp/raft creates this file to test its permissions. It is not a snapshot.
    std::fs::write(directory.dir.path().join("snapshots/permTest"), "").expect("file");
    let broken = directory.write_snapshot("7-7-1", (7, 7), b"x").join("meta.json");
    let text = std::fs::read_to_string(&broken).expect("text");
    std::fs::write(&broken, text.replacen("\"Version\":1", "\"Version\":9", 1)).expect("text");
    let checked = directory.check(Level::Full);
    let unfinished = (Code::STRAY_FILES, Severity::Info);
    assert_eq!(
        (newest_id(&checked), codes(&checked)),
        (Some("4-4-1"), vec![unfinished, IGNORED, IGNORED])
    );
    // hashicorp/raft looks for the state in the directory whose name is the ID in `meta.json`, and
    // there is no such directory.
    std::fs::write(&broken, text.replacen("7-7-1", "7-7-2", 1)).expect("text");
    let checked = directory.check(Level::Full);
    assert_eq!(codes(&checked), [unfinished, IGNORED, DAMAGED]);
    // Without a checksum, hashicorp/raft refuses the snapshot.
    std::fs::write(&broken, text.replacen("\"CRC\":\"", "\"CRC\":null,\"x\":\"", 1)).expect("text");
    let checked = directory.check(Level::Full);
    assert_eq!((newest_id(&checked), codes(&checked).pop()), (Some("4-4-1"), Some(DAMAGED)));
}

#[test]
fn a_damaged_meta_json_is_read_or_ignored() {
    let directory = TestDirectory::new();
    let meta = directory.write_snapshot("2-10-1", (2, 10), b"state").join("meta.json");
    let whole = std::fs::read(&meta).expect("text");
    for at in 0..whole.len() {
        std::fs::write(&meta, &whole[..at]).expect("text");
        assert_eq!(codes(&directory.check(Level::Full)), [IGNORED], "cut at {at}");
        let mut flipped = whole.clone();
        flipped[at] ^= 1;
        std::fs::write(&meta, flipped).expect("text");
        // A changed `meta.json` can still be valid, because no checksum covers the index, term and
        // members. So this only tests that the check ends without an error.
        directory.check(Level::Full);
    }
}

#[test]
fn a_pending_peers_json_is_reported() {
    let directory = TestDirectory::new();
    let peers = directory.dir.path().join("peers.json");
    let fault_of = |product| {
        let snapshots = directory.beside(product).expect("in view");
        let checked = snapshots.prove(Level::Full, &mut |_| ControlFlow::Continue(()));
        let fault: Finding = checked.expect("readable").findings.pop().expect("a fault");
        (fault.code, fault.severity, fault.without_remedy().facts.to_string())
    };
    std::fs::write(&peers, r#"[{"id":"n1","address":"127.0.0.1:8300"}]"#).expect("file");
    let (code, severity, message) = fault_of(Some("dkron"));
    assert_eq!((code, severity), PEERS_USED);
    assert!(
        message.contains("takes its membership from peers.json (servers: 1, voters: 1)"),
        "{message}"
    );
    let (_, _, message) = fault_of(Some("nomad"));
    assert!(message.contains("deletes peers.json without reading it"), "{message}");
    std::fs::write(directory.dir.path().join("peers.info"), "x").expect("file");
    let (_, _, message) = fault_of(Some("nomad"));
    assert!(message.contains("takes its membership"), "{message}");
    std::fs::write(&peers, "[]").expect("file");
    let (_, severity, message) = fault_of(None);
    assert_eq!(severity, Severity::Warning);
    assert!(message.contains("no voter"), "{message}");
}
