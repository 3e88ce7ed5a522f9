//! A reader's batches have the same entries, places, faults and errors as its iterator.

use std::fs;

use raftlog::fastlog::{self, Batch, FastLog};
use raftlog::model::Durability;
use raftlog::store::Located;
use raftlog::store::ahead::Ahead;
use raftlog::store::embedded::Rollback;

use super::*;
use crate::support::{self, names_in};

fn items(read: impl Iterator<Item = Result<Located, StoreError>>) -> Vec<Result<Located, String>> {
    read.map(|item| item.map_err(|error| format!("{error:?}"))).collect()
}

/// Returns the number of errors that were compared.
fn assert_same_items(store: &dyn Store, name: &str) -> usize {
    let mut errors = 0;
    for group in store.groups().unwrap() {
        for range in [IndexRange::ALL, IndexRange::new(LogIndex(7), LogIndex(30)).unwrap()] {
            let expected = items(store.entries(&group, range).unwrap());
            let found = items(Ahead::without_thread(store.batches(&group, range).unwrap()));
            assert!(found == expected, "{name}, {group:?}, {range:?}");
            errors += found.iter().filter(|item| item.is_err()).count();
        }
    }
    errors
}

#[test]
fn in_long_logs_with_and_without_damage() {
    for format in FORMATS {
        let dir = tempfile::tempdir().unwrap();
        let mut path = dir.path().join("log");
        write_log(format, &path, 1..=5_000);
        let store = opened(&path);
        assert_eq!(assert_same_items(store.as_ref(), format.as_str()), 0);
        if path.is_dir() {
            let files = names_in(&path).into_iter().map(|name| path.join(name));
            path = files.max_by_key(|file| fs::metadata(file).unwrap().len()).unwrap();
        }
        let mut bytes = fs::read(&path).unwrap();
        let payload = b"payload 04090";
        let at = bytes.windows(payload.len()).position(|found| found == payload).unwrap();
        // This byte begins no value in msgpack.
        bytes[at..at + 30].fill(0xc1);
        fs::write(&path, bytes).unwrap();
        assert!(assert_same_items(store.as_ref(), format.as_str()) > 0, "{format}");
    }
}

#[test]
fn in_the_logs_of_real_projects_and_in_their_rollbacks() {
    let mut rollbacks = 0;
    for name in support::redb_names("redb-real") {
        let path = support::redb("redb-real", &name);
        let Ok(source) = open(&os_fs(), &OsClock, &path, &OpenOptions::default()) else { continue };
        assert_same_items(source.store.as_ref(), &name);
        let dir = tempfile::tempdir().unwrap();
        let target = dir.path().join("log");
        if Targets::default().migrate(&path, &target, &Options::to(Format::FastLog)).is_ok() {
            assert_same_items(
                &Rollback::new(opened(&target).as_ref(), &SinkOptions::default()),
                &name,
            );
            rollbacks += 1;
        }
    }
    assert!(rollbacks >= 3, "{rollbacks}");
}

/// The log begins as a copy, with many frames in a span, and goes on with appends that replace entries.
#[test]
fn in_a_fastlog_that_an_application_has_continued() {
    for seed in 0..4 {
        let mut random = fastrand::Rng::with_seed(seed);
        let dir = tempfile::tempdir().unwrap();
        let path = dir.path().join("log");
        let names = ["a", "b"].map(GroupId::named);
        write(
            Format::FastLog,
            &path,
            &names.clone().map(|name| (name, state(), (1..=300).map(entry).collect())),
        );
        let options = fastlog::Options { level: Some(Durability::Low), ..Default::default() };
        let log = FastLog::open(Arc::new(OsFs), Arc::new(OsClock), &path, &options).unwrap();
        let mut next = [301, 290];
        for _ in 0..600 {
            let number = usize::from(random.u8(..20) == 0);
            let replaced = if random.u8(..30) == 0 { random.u64(1..4) } else { 0 };
            let first = next[number] - replaced;
            next[number] = first + random.u64(1..=1 + seed * 8);
            let mut batch = Batch::new();
            let entries = Vec::from_iter((first..next[number]).map(entry));
            batch.append(log.group(&names[number]).unwrap(), &entries).unwrap();
            log.write(batch).unwrap();
        }
        log.close().unwrap();
        assert_eq!(assert_same_items(opened(&path).as_ref(), &format!("seed {seed}")), 0);
    }
}
