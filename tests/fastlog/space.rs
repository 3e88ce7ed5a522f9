//! Tests how a FastLog gets the space of its files back.

use std::fs;
use std::path::Path;

use raftlog::fastlog::policy::Strategy;
use raftlog::fastlog::{Batch, Options};
use raftlog::model::GroupId;

use super::archive::{compact, entry, options, write};
use crate::support::archives::unpack_file;
use crate::support::{copy_tree, fixtures, run_json, text};

const LIMIT_BYTES: u64 = 8 << 20;

fn files_in(dir: &Path) -> impl Iterator<Item = fs::DirEntry> {
    fs::read_dir(dir).expect("listed").map(|file| file.expect("read"))
}

#[test]
fn logs_that_release_0_4_0_left_full_accept_entries_again() {
    for strategy in Strategy::ALL {
        let dir = tempfile::tempdir().expect("a directory");
        unpack_file(&fixtures().join("released/full-fastlogs.tar.gz"), dir.path());
        for (name, value_kib) in [("huge-snapshot", 3000), ("overwritten-key", 100)] {
            let path = dir.path().join(name);
            let options = Options { strategy: Some(strategy), ..Options::default() };
            let log = options.with_size_limit(LIMIT_BYTES).on_disk(&path).expect("opened");
            let group = log.group(&GroupId::named("g0")).expect("a group");
            let first =
                log.state(group).and_then(|it| it.compacted).expect("compacted").index.0 + 1;
            for index in first..first + 100 {
                let mut batch = Batch::new();
                batch.append(group, &[entry(index)]).expect("fits");
                log.write(batch).expect(name);
            }
            log.close().expect("closed");
            let bytes: u64 = files_in(&path).map(|it| it.metadata().expect("a file").len()).sum();
            assert!(bytes <= LIMIT_BYTES, "{name}: {bytes}");
            let log = options.with_size_limit(LIMIT_BYTES).on_disk(&path).expect("opened");
            let state = log.state(group).expect("a group");
            assert!(*state.stable[&b"snapshot"[..]].bytes == *vec![9; value_kib << 10]);
            assert_eq!(state.bounds.map(|it| it.count()), Some(100));
        }
    }
}

#[test]
fn a_segment_with_a_second_hard_link_is_not_reused() {
    let dir = tempfile::tempdir().expect("a directory");
    let (path, copy) = (dir.path().join("log"), dir.path().join("copy"));
    let open = || options().on_disk(&path).expect("opened");
    let log = open();
    write(&log, 1..=40);
    log.close().expect("closed");
    copy_tree(&path, &copy);
    for name in ["00000001.seg", "00000002.seg", "00000003.seg"] {
        fs::remove_file(copy.join(name)).expect("removed");
        fs::hard_link(path.join(name), copy.join(name)).expect("linked");
    }
    let log = open();
    compact(&log, 40);
    assert!(log.purge().expect("purged").segments > 3);
    write(&log, 41..=80);
    let (code, report) = run_json(&["verify", text(&copy)]);
    assert_eq!(code, 0, "{report}");
}
