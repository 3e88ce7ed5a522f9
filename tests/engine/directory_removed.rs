//! Removes, renames or replaces the directory of an open FastLog. Entries that are written
//! afterwards would be lost at the next start, so the log must notice the change.

use std::io::ErrorKind;

use super::*;
use crate::support::copy_tree;

/// Syncs repeatedly, without writing anything, until a sync fails. Returns the error.
fn wait_for_error(log: &FastLog, stepping: Stepping) -> Error {
    for _ in 0..60_000 {
        if stepping == Stepping::Caller {
            let _reported_by_the_sync = log.step();
        }
        if let Err(error) = log.sync() {
            return error;
        }
        std::thread::sleep(Duration::from_millis(1));
    }
    panic!("the log never noticed the change");
}

#[test]
fn a_directory_that_vanishes_is_noticed_at_the_next_segment() {
    let dir = tempfile::tempdir().expect("a directory");
    let dir = dir.path().join("log");
    let log = open_on_disk(&dir).expect("created");
    let group = log.create_group(&GroupId::Unnamed).expect("made");
    std::fs::remove_dir_all(&dir).expect("removed");
    let results = (1..100).map(|index| log.write(append(group, &[entry(index, 1000)])));
    let first_error = results.filter_map(Result::err).next();
    let Some(Error::Io(error)) = first_error else { panic!("{first_error:?}") };
    assert_eq!((error.action, error.source.kind()), ("create", ErrorKind::NotFound));
}

#[test]
fn a_log_notices_by_itself_that_its_directory_is_gone() {
    for stepping in [Stepping::Thread, Stepping::Caller] {
        let scratch = tempfile::tempdir().expect("a directory");
        let dir = scratch.path().join("log");
        let options = Options { stepping, segment_bytes: None, ..options() };
        let log = FastLog::on_disk(&dir, &options).expect("created");
        std::fs::rename(&dir, scratch.path().join("elsewhere")).expect("renamed");
        let error = wait_for_error(&log, stepping);
        let Error::Poisoned { cause, .. } = &error else { panic!("{error:?}") };
        assert_eq!(cause.source.kind(), ErrorKind::NotFound);
    }
}

/// An operator restores a backup and forgets that a process still has the log open.
#[test]
fn a_log_notices_by_itself_that_another_log_has_replaced_it() {
    for stepping in [Stepping::Thread, Stepping::Caller] {
        let scratch = tempfile::tempdir().expect("a directory");
        let [dir, older] = ["log", "older"].map(|name| scratch.path().join(name));
        let options = Options { stepping, segment_bytes: None, ..options() };
        let open = || FastLog::on_disk(&dir, &options).expect("opens");
        open().close().expect("closed");
        copy_tree(&dir, &older);
        let log = open();
        let group = log.create_group(&GroupId::Unnamed).expect("made");
        log.write(append(group, &[entry(1, 10)])).expect("written");
        std::fs::remove_dir_all(&dir).expect("removed");
        std::fs::rename(&older, &dir).expect("renamed");
        let error = wait_for_error(&log, stepping);
        let Error::Poisoned { cause, .. } = &error else { panic!("{error:?}") };
        // The log's thread may look between the removal and the rename.
        let is_early = matches!(stepping, Stepping::Thread)
            && cause.source.kind() == std::io::ErrorKind::NotFound;
        assert!(is_early || cause.source.to_string().contains("replaced"), "{cause:?}");
    }
}
