//! Tests files written by earlier releases. Every later release must read them in full.

use std::os::unix::fs::FileExt;
use std::path::Path;
use std::sync::Arc;

use raftlog::fastlog::{ArchiveDir, Batch, FastLog, Options};
use raftlog::model::{Entry, GroupId, IndexRange, LogIndex, StableValue, Term};

use crate::support::{archives, expect_exit, fixtures, inspect_entries, names_in, succeed, text};

fn entry(index: u64) -> Entry {
    let term = if index <= 30 { 1 } else { 2 };
    let payload = format!("entry {index} of term {term};").repeat(20);
    Entry::command(LogIndex(index), Term(term), payload.as_bytes())
}

/// Opens a log, checks that both groups hold entries 21 to `last`, and appends one more to each.
fn check_and_append(path: &Path, last: u64) {
    let log = FastLog::on_disk(path, &Options::default()).expect("opens");
    for name in ["a", "b"] {
        let group = log.group(&GroupId::named(name)).expect("a group");
        let state = log.state(group).expect("a state");
        assert_eq!((state.hard.term, state.hard.commit), (Some(Term(2)), Some(LogIndex(30))));
        assert_eq!(state.stable.get(&b"key"[..]), Some(&StableValue::bytes(&b"value"[..])));
        let entries = log.entries(group, IndexRange::ALL).map(|placed| placed.expect("read").entry);
        assert!(entries.eq((21..=last).map(entry)), "{path:?}, group {name}");
        let mut batch = Batch::new();
        batch.append(group, &[entry(last + 1)]).expect("fits");
        log.write(batch).expect("written");
    }
    log.close().expect("closed");
}

#[test]
fn logs_of_a_killed_process_open_and_accept_appends_in_all_twelve_modes() {
    let temp = tempfile::tempdir().expect("a directory");
    let packed = std::fs::File::open(fixtures().join("released/killed.tar.gz")).expect("a fixture");
    tar::Archive::new(flate2::read::GzDecoder::new(packed)).unpack(&temp).expect("unpacked");
    let modes = names_in(&temp.path().join("killed"));
    assert_eq!(modes.len(), 12);
    for mode in modes {
        let path = temp.path().join("killed").join(mode);
        succeed(&["verify", text(&path)]);
        check_and_append(&path, 50);
        check_and_append(&path, 51);
        succeed(&["verify", text(&path)]);
    }
}

#[test]
fn a_backup_is_verified_and_restored() {
    let temp = tempfile::tempdir().expect("a directory");
    let (archive, log) = (fixtures().join("released/backup.tar.gz"), temp.path().join("log"));
    succeed(&["verify", text(&archive)]);
    succeed(&["restore", text(&archive), text(&log)]);
    succeed(&["diff", text(&log), text(&fixtures().join("dkron/raft.redb"))]);
}

fn files_of_2f32ddd() -> (tempfile::TempDir, std::path::PathBuf) {
    let temp = tempfile::tempdir().expect("a directory");
    let packed = archives::inflated(&fixtures().join("released/2f32ddd.tar.gz"));
    tar::Archive::new(&packed[..]).unpack(&temp).expect("unpacked");
    let dir = temp.path().join("2f32ddd");
    (temp, dir)
}

fn assert_is_dkrons_log(log: &Path) {
    succeed(&["verify", text(log)]);
    expect_exit(0, &["diff", text(log), text(&fixtures().join("dkron/raft.redb"))]);
}

/// Entries 1 to 50 were purged into the archive.
fn assert_has_sixty_entries(log: &Path) {
    succeed(&["verify", text(log)]);
    let entries = inspect_entries(log, &["--payload", "base64"], &[0]);
    let indexes = entries.iter().map(|entry| entry["index"].as_u64().expect("an index"));
    assert!(indexes.eq(1..=60), "{log:?}");
}

#[test]
fn stores_of_2f32ddd_have_every_entry() {
    let (_temp, dir) = files_of_2f32ddd();
    for format in ["fastlog", "redb", "boltdb", "raft-wal", "raft-fastlog"] {
        assert_is_dkrons_log(&dir.join(format!("log.{format}")));
    }
}

#[test]
fn a_tiered_log_of_2f32ddd_is_read_with_its_archive_and_accepts_appends() {
    let (_temp, dir) = files_of_2f32ddd();
    for name in ["tiered", "tiered-lz4"] {
        let (path, archive) = (dir.join(name).join("log"), dir.join(name).join("archive"));
        std::fs::write(path.join("archive.path"), format!("{}\n", archive.display()))
            .expect("written");
        assert_has_sixty_entries(&path);
        let options = Options::default().with_archive(Arc::new(ArchiveDir::new(archive)));
        let log = options.on_disk(&path).expect("opens");
        let mut batch = Batch::new();
        let next = Entry::command(LogIndex(61), Term(1), b"new");
        batch.append(log.group(&GroupId::Unnamed).expect("a group"), &[next]).expect("fits");
        log.write(batch).expect("written");
        log.close().expect("closed");
        assert_eq!(inspect_entries(&path, &[], &[0]).len(), 61);
    }
}

#[test]
fn backups_of_2f32ddd_are_verified_and_restored() {
    let (_temp, dir) = files_of_2f32ddd();
    let restored = |name: &str| {
        let (archive, new) =
            (dir.join(format!("{name}.tar.gz")), dir.join(format!("{name}.restored")));
        succeed(&["verify", text(&archive)]);
        succeed(&["restore", text(&archive), text(&new)]);
        new
    };
    assert_is_dkrons_log(&restored("node"));
    assert_is_dkrons_log(&restored("fastlog"));
    assert_has_sixty_entries(&restored("tiered"));
    // Only a backup with a sparse file has manifest 2.
    let node = restored("holes");
    assert_is_dkrons_log(&node);
    let sparse = std::fs::File::open(node.join("sparse")).expect("restored");
    for (offset, expected) in [(0, b"begi"), ((1100 << 20) - 1, b"\0end")] {
        let mut found = [0; 4];
        sparse.read_exact_at(&mut found, offset).expect("read");
        assert_eq!(&found, expected);
    }
}
