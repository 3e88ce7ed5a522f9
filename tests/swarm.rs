//! The log of a Docker Swarm manager: etcd's, with encrypted entries.

use std::fs;
use std::path::{Path, PathBuf};

use crate::support::dumps::unpacked;
use crate::support::etcd_builder::{WalBuilder, bytes, numbers};
use crate::support::{inspect_entries, printed_by, problem_codes, raftlog_in, run_json, text};

fn manager(name: &str, dir: &Path) -> PathBuf {
    unpacked("swarm", name, dir)
}

#[test]
fn a_sound_log_is_named_and_gets_no_warning() {
    let dir = tempfile::tempdir().expect("directory");
    let node = manager("sound", dir.path());
    // The fixture has only what is in `raft`.
    for path in [node.join("raft"), node.join("raft/wal-v3-encrypted")] {
        let (code, report) = run_json(&["verify", text(&path)]);
        assert_eq!((code, problem_codes(&report)), (0, vec![]), "{report}");
        assert_eq!(report["source"]["layout"]["product"], "swarm");
    }
    assert!(
        printed_by(0, &["inspect", "-v", text(&node.join("raft"))])
            .contains("payloads and members are encrypted")
    );
}

#[test]
fn a_torn_log_is_repaired() {
    let dir = tempfile::tempdir().expect("directory");
    manager("torn", dir.path());
    let (code, out, err) = raftlog_in(dir.path(), &["repair", "torn/raft", "--out", "repaired"]);
    // Swarm reserves the space of a segment, so more than an interrupted write may be cut off.
    assert!(code == 4 && !out.contains("etcdctl"), "{out}{err}");
    assert_eq!(inspect_entries(&dir.path().join("repaired"), &[], &[0]).len(), 28);
}

#[test]
fn damage_gets_swarms_own_remedy() {
    let dir = tempfile::tempdir().expect("directory");
    let node = manager("torn", dir.path());
    let file = node.join("raft/wal-v3-encrypted/0000000000000000-0000000000000000.wal");
    let mut bytes = fs::read(&file).expect("read");
    bytes[1000..1500].fill(7);
    fs::write(file, bytes).expect("written");
    let (_, out, err) = raftlog_in(dir.path(), &["repair", "torn", "--out", "repaired"]);
    let printed = printed_by(1, &["verify", text(&node)]) + &out + &err;
    assert!(printed.contains("docker swarm") && !printed.contains("etcdctl"), "{printed}");
}

#[test]
fn recover_names_swarms_own_way() {
    let dir = tempfile::tempdir().expect("directory");
    manager("sound", dir.path());
    let (code, _, err) = raftlog_in(dir.path(), &["recover", "sound"]);
    assert!(code == 12 && err.contains("docker swarm init --force-new-cluster"), "{err}");
}

#[test]
fn the_log_begins_after_the_snapshot_beside_it() {
    let dir = tempfile::tempdir().expect("directory");
    let mut log = WalBuilder::new();
    log.marker(20, 1);
    log.entries(21..=25, 1);
    log.state(1, 0, 25);
    let (wal, raft) = (log.write(dir.path()), dir.path().join("swarm/raft"));
    let snap = raft.join("snap-v3-encrypted/0000000000000001-0000000000000014.snap");
    fs::create_dir_all(snap.parent().expect("a parent")).expect("made");
    let metadata = [bytes(1, &numbers(&[(1, 7)])), numbers(&[(2, 20), (3, 1)])].concat();
    let data = [bytes(1, b"encrypted"), bytes(2, &metadata)].concat();
    fs::write(snap, [numbers(&[(1, crc32c::crc32c(&data).into())]), bytes(2, &data)].concat())
        .expect("written");
    fs::rename(wal, raft.join("wal-v3-encrypted")).expect("moved");
    let (code, report) = run_json(&["inspect", text(&raft)]);
    assert_eq!(code, 0, "{report}");
    assert!(report["result"]["groups"][0]["snapshot"]["id"].is_string(), "{report}");
}
