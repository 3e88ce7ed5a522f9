//! Nobody may read a stale vote, so the store and the engine's other calls refuse each other's logs.
#![expect(clippy::disallowed_methods, reason = "the tests compare the files of a real directory")]

use std::collections::BTreeMap;
use std::path::PathBuf;

use super::super::purges::disks_during;
use super::*;
use crate::format::OWN_RECORDS_SCHEMA;
use crate::{REDB_LAYOUT_KEY, placeholder};
use raftlog_model::LogState;
use raftlog_vfs::Fs;

fn files_in(dir: &Path) -> BTreeMap<PathBuf, Vec<u8>> {
    let paths = OsFs.list(dir).expect("listed").into_iter();
    paths.map(|path| (path.clone(), std::fs::read(path).expect("read"))).collect()
}

fn assert_engine_refuses(dir: &Path, old: &Path) {
    let before = files_in(dir);
    let options = options();
    let fs = || Arc::new(OsFs);
    let clock = || Arc::new(OsClock);
    let outcomes = [
        FastLog::on_disk(dir, &options).map(drop),
        FastLog::open(fs(), clock(), dir, &options).map(drop),
        FastLog::open_or_create(fs(), clock(), dir, &options).map(drop),
        FastLog::on_disk_replacing(dir, old, Some(LAYOUT), &options).map(drop),
        options.on_disk(dir).map(drop),
        options.open(fs(), clock(), dir).map(drop),
        options.open_or_create(fs(), clock(), dir).map(drop),
        options.on_disk_replacing(dir, old, None).map(drop),
        options.beside_other_logs().on_disk(dir).map(drop),
    ];
    for (number, outcome) in outcomes.into_iter().enumerate() {
        assert!(matches!(outcome, Err(Error::Unsupported { .. })), "call {number}: {outcome:?}");
    }
    for outcome in
        [FastLog::create(fs(), clock(), dir, &options), options.create(fs(), clock(), dir)]
    {
        assert!(matches!(outcome, Err(Error::NotEmpty { .. })), "{outcome:?}");
    }
    assert_eq!(files_in(dir), before);
}

#[test]
fn every_other_call_refuses_the_log_of_the_store_also_after_a_purge() {
    let node = tempfile::tempdir().expect("a directory");
    let dir = node.path().join("raft.redb.fastlog");
    let old = node.path().join("raft.redb");
    let open = || {
        RecordStore::on_disk_replacing(&dir, &old, LAYOUT, OtherTables::Kept, &options())
            .expect("opens")
    };
    drop(open());
    assert_engine_refuses(&dir, &old);

    let store = open();
    for index in 1..=10 {
        store.store_rows([Row::new(index, 1, vec![7; 10_000])]).expect("stored");
    }
    store.delete_rows(..).expect("deleted");
    do_background_work(&store);
    store.close().expect("closed");
    assert!(!dir.join("00000001.seg").exists());
    assert_engine_refuses(&dir, &old);
}

fn assert_store_refuses(fs: &SimFs) {
    let outcome = try_open(fs, &options());
    assert!(matches!(outcome, Err(RecordError::Log(Error::Unsupported { .. }))), "{outcome:?}");
    let clock = Arc::new(SimClock::new());
    let log = FastLog::open(Arc::new(fs.clone()), clock, Path::new(DIR), &options());
    log.expect("the log is still the engine's");
}

#[test]
fn the_store_refuses_a_log_of_the_engine_and_a_conversion_without_own_records() {
    for has_group in [false, true] {
        let fs = SimFs::new(Profile::StrictPosix);
        fs.create_dir(Path::new("/node")).expect("created");
        let clock = Arc::new(SimClock::new());
        let log = FastLog::create(Arc::new(fs.clone()), clock, Path::new(DIR), &options());
        let log = log.expect("created");
        if has_group {
            log.create_group(&GroupId::Unnamed).expect("created");
        }
        log.close().expect("closed");
        assert_store_refuses(&fs);
    }

    let fs = SimFs::new(Profile::StrictPosix);
    write_converted_log(&fs, &LogState::default());
    assert_store_refuses(&fs);
    let file = fs.open(Path::new(OLD), OpenMode::CreateNew).expect("created");
    file.write_at(0, &placeholder::bytes(Path::new("raft.redb.fastlog"))).expect("written");
    assert_store_refuses(&fs);
}

#[test]
fn only_the_store_opens_a_conversion_with_own_records() {
    let fs = SimFs::new(Profile::StrictPosix);
    let state = LogState { schema: Some(OWN_RECORDS_SCHEMA.to_owned()), ..LogState::default() };
    write_converted_log(&fs, &state);
    let clock = Arc::new(SimClock::new());
    let outcome = FastLog::open(Arc::new(fs.clone()), clock, Path::new(DIR), &options());
    assert!(matches!(outcome, Err(Error::Unsupported { .. })), "{outcome:?}");
    open_store(&fs, &options()).set("meta", "vote", "2").expect("set");
}

#[test]
fn the_store_creates_no_log_beside_a_redb_file_or_a_placeholder() {
    for bytes in [placeholder::MAGIC.to_vec(), placeholder::bytes(Path::new("raft.redb.fastlog"))] {
        let fs = SimFs::new(Profile::StrictPosix);
        fs.create_dir(Path::new("/node")).expect("created");
        let file = fs.open(Path::new(OLD), OpenMode::CreateNew).expect("created");
        file.write_at(0, &bytes).expect("written");
        let outcome = try_open(&fs, &options());
        assert!(matches!(outcome, Err(RecordError::Log(Error::NotFound { .. }))), "{outcome:?}");
        assert_eq!(fs.list(Path::new("/node")).expect("listed"), [Path::new(OLD)]);
    }
}

/// Starts on the disk of a crashed first start, and cuts the power again.
fn check_second_start(disk: Disk, options: &Options) {
    let clock = || Arc::new(SimClock::new());
    let copy = Arc::new(SimFs::on(disk.clone()));
    if let Ok(log) = FastLog::open(copy.clone(), clock(), Path::new(DIR), options) {
        // The crash came before the anchor was written, so no node has run here.
        assert_eq!(log.groups(), []);
        assert!(copy.metadata(Path::new(OLD)).is_err());
    }

    let fs = SimFs::on(disk);
    let store = open_store(&fs, options);
    assert_eq!(all_rows(&store), []);
    let image = images_of(&fs.disk().with_profile(Profile::Drop), 1).next().expect("one image");
    let fs = Arc::new(SimFs::on(image));
    assert_eq!(fs.metadata(Path::new(OLD)).expect("exists").size_bytes, placeholder::BYTES as u64);
    let log = FastLog::open_to_amend(fs, clock(), Path::new(DIR), options).expect("opens");
    let state = log.state(log.group(&GroupId::Unnamed).expect("a group")).expect("known");
    assert_eq!(state.schema.as_deref(), Some(OWN_RECORDS_SCHEMA));
    assert_eq!(&*state.stable[REDB_LAYOUT_KEY].bytes, LAYOUT.as_bytes());
}

#[test]
fn a_crash_at_any_call_of_the_first_start_is_completed_by_the_second() {
    for options in [options(), mode(Durability::Low, Strategy::MemFirst, Flush::Immediate)] {
        let fs = SimFs::new(Profile::StrictPosix);
        let disks = disks_during(&fs, || drop(open_store(&fs, &options)));
        assert!(disks.len() > 10);
        for disk in disks {
            for image in images_of(&disk, 64) {
                check_second_start(image, &options);
            }
            check_second_start(disk, &options);
        }
    }
}
