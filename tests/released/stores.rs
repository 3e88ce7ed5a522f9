//! Tests files written by the first release. Every later release must read them in full.

use std::path::Path;

use raftlog::fastlog::{Batch, FastLog, Options};
use raftlog::model::{Entry, GroupId, IndexRange, LogIndex, StableValue, Term};

use crate::support::{fixtures, names_in, succeed, text};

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
