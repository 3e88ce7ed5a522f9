//! Stores on which raftlog once disagreed with their owners.

use std::fs;
use std::path::Path;
use std::process::Command;

use data_encoding::HEXLOWER;
use sha2::{Digest, Sha256};

use crate::support::raft_engine as engine;
use crate::support::rocksdb::{self, JRAFT};
use crate::support::{archives, inspect_entries, names_in, raftlog_in, raftlog_path, text};

fn unpacked(name: &str) -> tempfile::TempDir {
    let temp = tempfile::tempdir().unwrap();
    archives::unpack(name, temp.path());
    temp
}

/// Runs a command that must exit with `code`, and returns all that it prints.
#[track_caller]
fn run(dir: &Path, code: i32, command: &str) -> String {
    let (found, out, err) = raftlog_in(dir, &command.split(' ').collect::<Vec<_>>());
    assert_eq!(found, code, "{command}: {out}{err}");
    out + &err
}

fn dump(log: &Path) -> String {
    let line = |entry: &serde_json::Value| {
        let payload = entry["data_hex"].as_str().unwrap_or_default();
        let digest = Sha256::digest(HEXLOWER.decode(payload.as_bytes()).unwrap());
        format!("{} {} {}\n", entry["index"], entry["term"], HEXLOWER.encode(&digest))
    };
    inspect_entries(log, &["--payload", "hex"], &[0, 3]).iter().map(line).collect()
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn sound_stores_are_read_and_copied_as_their_owner_reads_them() {
    for name in [
        "range-deletion-hides-tail",
        "table-format-0",
        "table-format-7",
        "index-with-first-key",
        "block-flag-uniform",
        "writes-without-wal",
        "d-engine-entries-written-twice",
    ] {
        let temp = unpacked(name);
        let (dir, copy) = (temp.path(), temp.path().join("copy"));
        let (code, out, err) = raftlog_in(dir, &["verify", name]);
        assert!(code == 0 || code == 3 && name == "writes-without-wal", "{name}: {out}{err}");
        run(dir, code, &format!("migrate {name} copy --to fastlog --allow-loss other-tables"));
        let expected = fs::read_to_string(dir.join("expected.txt")).unwrap();
        assert!(dump(&dir.join(name)) == expected && dump(&copy) == expected, "{name}");
    }
}

#[test]
fn what_raftlog_cannot_read_is_unsupported_and_can_be_backed_up() {
    for (name, cause) in [
        ("tikv-partly-encrypted", "encrypted"),
        ("jraft-segments", "log/segments"),
        ("jraft-codec-1", "codec 1"),
        ("block-flag-separate-values", "separate_key_value_in_data_block"),
        ("plain-table", "PlainTable"),
    ] {
        let temp = unpacked(name);
        let before = names_in(temp.path());
        for command in [format!("verify {name}"), format!("migrate {name} out --to fastlog")] {
            let printed = run(temp.path(), 15, &command);
            assert!(printed.contains(cause), "{printed}");
        }
        assert_eq!(names_in(temp.path()), before);
        let printed = run(temp.path(), 0, &format!("backup {name} b.tar.gz"));
        assert!(!printed.contains("DAMAGED"), "{printed}");
    }
}

#[test]
fn an_encrypted_file_is_not_called_torn_without_its_dictionary() {
    let temp = unpacked("tikv-partly-encrypted");
    fs::remove_file(temp.path().join("tikv-partly-encrypted/file.dict")).unwrap();
    let printed = run(temp.path(), 1, "migrate tikv-partly-encrypted out --to raft-engine");
    assert!(printed.contains("file.dict"), "{printed}");
}

#[test]
fn a_tracked_log_must_exist_with_its_synced_size() {
    let temp = unpacked("tracked-wal-lost");
    assert!(run(temp.path(), 1, "verify tracked-wal-lost").contains("Missing WAL"));
    fs::write(temp.path().join("tracked-wal-lost/db/000008.log"), []).unwrap();
    assert!(run(temp.path(), 1, "verify tracked-wal-lost").contains("Size mismatch"));
}

#[test]
fn a_region_that_was_installing_a_snapshot_is_sound() {
    let temp = unpacked("tikv-crash-while-installing");
    let printed = run(temp.path(), 0, "verify -v tikv-crash-while-installing");
    assert!(printed.contains("installing the snapshot up to 40"), "{printed}");
}

#[test]
fn d_engine_reads_on_after_an_entry_that_does_not_decode() {
    let temp = unpacked("d-engine-entries-written-twice");
    let store = temp.path().join("d-engine-entries-written-twice");
    let mut log = fs::read(store.join("logs/log.data")).unwrap();
    let second = 8 + usize::from(log[7]);
    log[second + 8] = 0xff;
    fs::write(store.join("logs/log.data"), log).unwrap();
    assert_eq!(inspect_entries(&store, &[], &[1]).len(), 19);
}

#[test]
fn a_hybrid_log_of_sofajraft_is_unsupported() {
    let temp = tempfile::tempdir().unwrap();
    let log = rocksdb::unpack(JRAFT, temp.path());
    fs::write(log.join("HybridStatusCheckpoint"), [0]).unwrap();
    assert!(run(temp.path(), 15, &format!("verify {}", text(&log))).contains("HybridLogStorage"));
}

/// Appends a record with the right checksum to a small MANIFEST or write-ahead log.
fn append_record(path: &Path, kind: u8, data: &[u8]) {
    let checksum =
        crc32c::crc32c(&[&[kind], data].concat()).rotate_right(15).wrapping_add(0xa282_ead8);
    let header =
        [&checksum.to_le_bytes()[..], &(data.len() as u16).to_le_bytes(), &[kind]].concat();
    fs::write(path, [&fs::read(path).unwrap(), &header, data].concat()).unwrap();
}

#[test]
fn unknown_records_of_rocksdb_with_the_right_checksum_are_no_damage() {
    let raftdb = "tikv-crash-while-installing/raft";
    for (file, kind, data, code) in [
        ("MANIFEST-000005", 1, &[99, 1][..], 15),
        ("000004.log", 12, &[1], 15),
        ("000004.log", 1, &[1, 2, 3], 15),
        ("000004.log", 200, &[1], 0),
    ] {
        let temp = unpacked("tikv-crash-while-installing");
        append_record(&temp.path().join(raftdb).join(file), kind, data);
        run(temp.path(), code, &format!("verify {raftdb}"));
    }
}

#[test]
fn an_unknown_item_of_raft_engine_with_the_right_checksum_is_no_damage() {
    let temp = tempfile::tempdir().unwrap();
    let store = engine::unpacked("rotated", temp.path());
    let (path, items) = (store.join("0000000000000004.raftlog"), [1, 2, 9, 9]);
    let checksum = (crc32fast::hash(&items) ^ 4).to_le_bytes();
    let batch = [&(24u64 << 8).to_be_bytes()[..], &16u64.to_be_bytes(), &items, &checksum].concat();
    fs::write(&path, [fs::read(&path).unwrap(), batch].concat()).unwrap();
    run(temp.path(), 15, "verify rotated");
}

/// RocksDB and etcd lock with `fcntl`, which does not notice `flock`.
#[test]
fn a_reader_keeps_out_a_server_that_locks_with_fcntl() {
    use rustix::fs::{FlockOperation, fcntl_lock};
    let temp = unpacked("range-deletion-hides-tail");
    let lock = temp.path().join("range-deletion-hides-tail/LOCK");
    let try_lock = || {
        let file = fs::OpenOptions::new().write(true).open(&lock).unwrap();
        fcntl_lock(&file, FlockOperation::NonBlockingLockExclusive)
    };
    let mut reader = Command::new(raftlog_path());
    reader.args(["inspect", "--entries", "--payload", "hex", "range-deletion-hides-tail"]);
    let reader = reader.current_dir(temp.path()).stdout(std::process::Stdio::piped());
    let mut reader = reader.spawn().unwrap();
    // It prints more than the pipe holds, so it is still reading after its first byte.
    std::io::Read::read_exact(reader.stdout.as_mut().unwrap(), &mut [0]).unwrap();
    assert!(try_lock().is_err());
    assert!(reader.wait_with_output().unwrap().status.success());
    assert!(try_lock().is_ok());
}
