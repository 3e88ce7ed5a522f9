//! A program imports its redb log at the first start.

use std::collections::HashSet;
use std::fs;
use std::path::Path;
use std::sync::Arc;

use openraft::{Entry, EntryPayload, Vote};
use raftlog::simulate::moments_of_job;
use raftlog::store::redb::placeholder;
use raftlog::vfs::sim::{Choice, ImageNo, ImageSampling, Profile, SimClock, SimFs};
use raftlog::vfs::{OpenMode, Vfs};
use raftlog_openraft::{Builder, Error, Json, LogStore, Postcard};
use redb::TableDefinition;
use redb2::ReadableTableMetadata;

use super::field::go_back;
use super::{Contents, Types, block_on, lead, log_id, unpacked};
use crate::support::case::Case;
use crate::support::{ci_or_deep, names_in, quick_or_ci, raftlog_in};

type Store = LogStore<Types, Postcard>;

fn importing(dir: &Path) -> Builder<Store> {
    Store::builder(dir.join("log.fastlog")).redb_schema("zlayer").import_redb(dir.join("log.redb"))
}

fn in_redb(path: &Path) -> Contents {
    Contents::of_redb::<Postcard>(path, "log_entries", "meta")
}

fn old_program_starts(dir: &Path) -> bool {
    let path = dir.join("log.redb");
    redb2::Database::create(&path).is_ok() || redb::Database::create(&path).is_ok()
}

#[test]
fn the_first_start_imports_and_the_old_program_then_refuses_until_the_log_is_back() {
    let nodes = unpacked("4-log-and-sm");
    let dir = &nodes.path().join("n1");
    let expected = in_redb(&dir.join("log.redb"));
    let mut store = block_on(importing(dir).open()).unwrap();
    assert_eq!(Contents::of_store(&mut store), expected);
    assert_eq!(names_in(dir), ["log.fastlog", "log.redb", "log.redb.imported", "sm.redb"]);
    assert!(!old_program_starts(dir));
    lead(&mut store, 3, 10);
    let expected = Contents::of_store(&mut store);
    drop(store);
    assert_eq!(Contents::of_store(&mut block_on(importing(dir).open()).unwrap()), expected);
    let (code, out, _) = raftlog_in(dir, &["verify", "--strict", "."]);
    assert_eq!(code, 0, "{out}");

    go_back(dir, "log.fastlog", "log.redb", &[]);
    assert_eq!(in_redb(&dir.join("log.redb")), expected);
    fs::remove_dir_all(dir.join("log.fastlog")).unwrap();
    assert_eq!(Contents::of_store(&mut block_on(importing(dir).open()).unwrap()), expected);
    assert_eq!(in_redb(&dir.join("log.redb.imported.2")), expected);
}

#[test]
fn a_new_node_gets_a_placeholder_too_and_a_lost_log_is_not_created_again() {
    let dir = tempfile::tempdir().unwrap();
    lead(&mut block_on(importing(dir.path()).open()).unwrap(), 1, 4);
    assert!(!old_program_starts(dir.path()));
    fs::remove_dir_all(dir.path().join("log.fastlog")).unwrap();
    assert!(matches!(block_on(importing(dir.path()).open()), Err(Error::Import { .. })));
    assert_eq!(names_in(dir.path()), ["log.redb"]);
}

#[test]
fn a_copy_by_migrate_is_taken_only_while_it_equals_the_old_log() {
    let nodes = unpacked("4-log-and-sm");
    for (node, is_stale) in [("n1", false), ("n2", true)] {
        let dir = &nodes.path().join(node);
        assert_eq!(
            raftlog_in(dir, &["migrate", "log.redb", "log.fastlog", "--to", "fastlog"]).0,
            0
        );
        if is_stale {
            let database = redb2::Database::open(dir.join("log.redb")).unwrap();
            let write = database.begin_write().unwrap();
            let records = redb2::TableDefinition::<&str, &[u8]>::new("meta");
            write.open_table(records).unwrap().insert("vote", &[99, 1, 0][..]).unwrap();
            write.commit().unwrap();
        }
        let opened = block_on(importing(dir).open());
        assert_eq!(matches!(opened, Err(Error::Import { .. })), is_stale, "{opened:?}");
        assert_eq!(old_program_starts(dir), is_stale);
    }
}

#[test]
fn a_refused_import_changes_nothing() {
    let nodes = unpacked("1-shared-file");
    let dir = &nodes.path().join("n1");
    let before = fs::read(dir.join("log.redb")).unwrap();
    // The state machine has no file to go to.
    assert!(matches!(block_on(importing(dir).open()), Err(Error::Import { .. })));
    let json =
        LogStore::<Types, Json>::builder(dir.join("log.fastlog")).import_redb(dir.join("log.redb"));
    assert!(matches!(
        block_on(json.other_tables_to(dir.join("sm.redb")).open()),
        Err(Error::OtherCodec { .. })
    ));
    assert_eq!(names_in(dir), ["log.redb"]);
    assert!(fs::read(dir.join("log.redb")).unwrap() == before);
    let _running = redb2::Database::open(dir.join("log.redb")).unwrap();
    let opened = block_on(importing(dir).other_tables_to(dir.join("sm.redb")).open());
    assert!(
        matches!(opened, Err(Error::Store(raftlog::store::StoreError::Locked { .. }))),
        "{opened:?}"
    );
}

#[test]
fn a_refusal_lists_only_the_first_of_many_other_tables() {
    let case = Case::empty();
    let database = redb::Database::create(case.path("raft.redb")).unwrap();
    let transaction = database.begin_write().unwrap();
    let mut log = transaction.open_table(TableDefinition::<u64, &[u8]>::new("raft_log")).unwrap();
    let entry = Entry::<Types> { log_id: log_id(3, 1, 0), payload: EntryPayload::Blank };
    log.insert(0, &*serde_json::to_vec(&entry).unwrap()).unwrap();
    let mut records =
        transaction.open_table(TableDefinition::<&str, &[u8]>::new("raft_meta")).unwrap();
    records.insert("vote", &*serde_json::to_vec(&Vote::new(3, 1u64)).unwrap()).unwrap();
    for number in 0..50 {
        let name = format!("tenant_{number}");
        let mut table = transaction.open_table(TableDefinition::<&str, &str>::new(&name)).unwrap();
        table.insert("plan", "free").unwrap();
    }
    drop((log, records));
    transaction.commit().unwrap();
    drop(database);

    let builder = LogStore::<Types, Json>::builder(case.path("raft.redb.fastlog"));
    let refusal = block_on(builder.import_redb(case.path("raft.redb")).open()).unwrap_err();
    assert!(refusal.to_string().contains("40 more. Specify a new file"), "{refusal}");
}

#[test]
fn a_file_with_the_group_in_its_keys_is_sent_to_migrate() {
    let case = Case::empty();
    fs::create_dir(case.path("node")).unwrap();
    let database = redb::Database::create(case.path("node/raft.redb")).unwrap();
    let transaction = database.begin_write().unwrap();
    let mut logs = transaction.open_table(TableDefinition::<&[u8], &[u8]>::new("logs")).unwrap();
    let mut votes = transaction.open_table(TableDefinition::<u64, &[u8]>::new("vote")).unwrap();
    for group in [1u64, 2] {
        for index in 0..6u64 {
            let entry =
                Entry::<Types> { log_id: log_id(3, 1, index), payload: EntryPayload::Blank };
            let key = [group.to_be_bytes(), index.to_be_bytes()].concat();
            logs.insert(&*key, &*serde_json::to_vec(&entry).unwrap()).unwrap();
        }
        votes.insert(group, &*serde_json::to_vec(&Vote::new(3, 1u64)).unwrap()).unwrap();
    }
    drop((logs, votes));
    transaction.commit().unwrap();
    drop(database);

    let start = || {
        let builder = LogStore::<Types, Json>::builder(case.path("node/raft.redb.fastlog"));
        block_on(builder.import_redb(case.path("node/raft.redb")).open_groups())
    };
    let refusal = start().unwrap_err().to_string();
    assert!(refusal.contains("node/raft.redb"), "{refusal}");
    let step = refusal.split('`').find(|part| part.starts_with("raftlog ")).unwrap();
    case.run(0, &step.replace("DIR", "node"));
    assert_eq!(start().unwrap().names(), ["1", "2"]);
}

#[test]
fn the_state_machine_leaves_the_shared_file_and_joins_it_again() {
    let nodes = unpacked("1-shared-file");
    let dir = &nodes.path().join("n1");
    let state = |path: &Path| {
        let read = redb2::Database::open(path).unwrap().begin_read().unwrap();
        let table =
            |name| read.open_table(redb2::TableDefinition::<&str, &[u8]>::new(name)).unwrap();
        (
            table("state_machine").len().unwrap(),
            table("meta").get("last_applied").unwrap().unwrap().value().to_vec(),
        )
    };
    let expected = state(&dir.join("log.redb"));
    let mut store = block_on(importing(dir).other_tables_to(dir.join("sm.redb")).open()).unwrap();
    assert_eq!(state(&dir.join("sm.redb")), expected);
    let log = Contents::of_store(&mut store);
    drop(store);
    go_back(dir, "log.fastlog", "log.redb", &["--other-tables-from", "sm.redb"]);
    assert_eq!((state(&dir.join("log.redb")), in_redb(&dir.join("log.redb"))), (expected, log));
}

#[test]
fn a_file_without_the_state_machine_is_taken_neither_by_the_import_nor_by_the_rollback() {
    let nodes = unpacked("1-shared-file");
    let dir = &nodes.path().join("n1");
    let split =
        ["migrate", "log.redb", "log.fastlog", "--to", "fastlog", "--other-tables-to", "sm.redb"];
    assert_eq!(raftlog_in(dir, &split).0, 0);
    drop(redb2::Database::create(dir.join("empty.redb")).unwrap());
    let database = redb2::Database::create(dir.join("other.redb")).unwrap();
    let write = database.begin_write().unwrap();
    write
        .open_table(redb2::TableDefinition::<&str, &str>::new("users"))
        .unwrap()
        .insert("a", "b")
        .unwrap();
    write.commit().unwrap();
    drop(database);
    for name in ["empty.redb", "other.redb"] {
        let join =
            ["migrate", "log.fastlog", "new.redb", "--to", "redb", "--other-tables-from", name];
        let (code, _, errors) = raftlog_in(dir, &join);
        assert!(code == 12 && errors.contains("the state machine is in sm.redb"), "{errors}");
        let opened = block_on(importing(dir).other_tables_to(dir.join(name)).open());
        assert!(matches!(opened, Err(Error::Import { .. })), "{opened:?}");
    }
    block_on(importing(dir).other_tables_to(dir.join("sm.redb")).open()).unwrap();
}

#[test]
fn only_the_log_that_the_placeholder_names_is_opened_or_takes_its_place() {
    let nodes = unpacked("4-log-and-sm");
    let dir = &nodes.path().join("n1");
    assert_eq!(raftlog_in(dir, &["migrate", "log.redb", "trial", "--to", "fastlog"]).0, 0);
    drop(block_on(importing(dir).open()).unwrap());
    let opening =
        |name| block_on(Store::builder(dir.join(name)).import_redb(dir.join("log.redb")).open());
    assert!(matches!(opening("trial"), Err(Error::Import { .. })));
    fs::rename(dir.join("log.fastlog"), dir.join("moved")).unwrap();
    drop(opening("moved").unwrap());
    let stale = ["migrate", "log.redb.imported", "log.redb", "--to", "redb"];
    let (code, _, errors) = raftlog_in(dir, &stale);
    assert!(code == 12 && errors.contains("a different log"), "{errors}");
}

pub(crate) fn file_on(fs: &SimFs, path: &str) -> Option<Vec<u8>> {
    let file = fs.open(Path::new(path), OpenMode::Read).ok()?;
    let mut bytes = vec![0; file.size().unwrap() as usize];
    file.read_at(0, &mut bytes).unwrap();
    Some(bytes)
}

pub(crate) fn disk_with(path: &Path, bytes: &[u8]) -> SimFs {
    let fs = SimFs::new(Profile::StrictPosix);
    let dir = path.parent().unwrap();
    if let Some(root) = dir.parent() {
        fs.create_dir(dir).unwrap();
        fs.sync_dir(root).unwrap();
    }
    let file = fs.open(path, OpenMode::CreateNew).unwrap();
    file.write_at(0, bytes).unwrap();
    file.sync().unwrap();
    fs.sync_dir(dir).unwrap();
    fs
}

#[test]
fn a_start_after_a_killed_import_makes_the_placeholder_durable() {
    // No sync of the FastLog's directory covers this one.
    const OLD: &str = "/old/log.redb";
    let nodes = unpacked("1-shared-file");
    let fs = disk_with(Path::new(OLD), &fs::read(nodes.path().join("n1/log.redb")).unwrap());
    let start = |fs: &SimFs| {
        let builder = Store::builder("/log.fastlog").redb_schema("zlayer").import_redb(OLD);
        let builder = builder.other_tables_to("/sm.redb").options(|options| {
            options.spares = false;
            options.fill = raftlog::fastlog::Fill::Never;
        });
        block_on(builder.on(Arc::new(fs.clone()), Arc::new(SimClock::new())).open()).map(drop)
    };
    let has_moved = |fs: &SimFs| placeholder::moved_to(&file_on(fs, OLD).unwrap()).is_some();
    let moments = moments_of_job(&fs, &start).unwrap();
    let mut killed = moments.into_iter().map(|moment| SimFs::on(moment.disk));
    let just_after_swap = killed.find(has_moved).unwrap();
    start(&just_after_swap).unwrap();
    let disk = just_after_swap.disk();
    let mut images = disk.images(ImageSampling::default());
    let mut choice = Choice::default();
    for number in (0..images.len()).map(ImageNo) {
        images.choose(number, &mut choice);
        assert!(has_moved(&SimFs::on(images.build(&choice))), "{number:?}");
    }
}

#[test]
fn after_a_power_cut_at_any_moment_only_one_program_can_start_and_it_has_everything() {
    let nodes = unpacked("1-shared-file");
    let old = fs::read(nodes.path().join("n1/log.redb")).unwrap();
    let expected = in_redb(&nodes.path().join("n1/log.redb"));
    let start = |fs: &SimFs| {
        let builder = importing(Path::new("/")).other_tables_to("/sm.redb");
        let builder = builder.options(|options| {
            (options.spares, options.fill) = (false, raftlog::fastlog::Fill::Never)
        });
        block_on(builder.on(Arc::new(fs.clone()), Arc::new(SimClock::new())).open())
    };
    let fs = disk_with(Path::new("/log.redb"), &old);
    let moments = moments_of_job(&fs, &|fs| start(fs).map(drop)).unwrap();
    let (mut seen, mut on_redb, mut on_fastlog) = (HashSet::new(), 0, 0);
    for moment in &moments {
        let mut images = moment
            .disk
            .images(ImageSampling { samples: ci_or_deep(4, 64), ..ImageSampling::default() });
        let mut choice = Choice::default();
        for number in (0..images.len()).map(ImageNo) {
            images.choose(number, &mut choice);
            let fs = SimFs::on(images.build(&choice));
            let names = fs.list(Path::new("/")).unwrap();
            let at_old_name = file_on(&fs, "/log.redb").expect("the name is never free");
            let has_moved = placeholder::moved_to(&at_old_name).is_some();
            assert!(has_moved || at_old_name == old, "before {}", moment.before);
            assert!(
                has_moved || !names.contains(&"/log.fastlog".into()),
                "before {}",
                moment.before
            );
            // Images with the same names differ only in files that the next start discards or recovers.
            if !seen.insert((names, has_moved, quick_or_ci(0, images.digest(&choice) % 8))) {
                continue;
            }
            *if has_moved { &mut on_fastlog } else { &mut on_redb } += 1;
            let mut store =
                start(&fs).unwrap_or_else(|error| panic!("before {}: {error}", moment.before));
            assert_eq!(Contents::of_store(&mut store), expected, "before {}", moment.before);
            fs::write(nodes.path().join("sm.redb"), file_on(&fs, "/sm.redb").unwrap()).unwrap();
            let read =
                redb2::Database::open(nodes.path().join("sm.redb")).unwrap().begin_read().unwrap();
            assert_eq!(
                read.open_table(redb2::TableDefinition::<&str, &[u8]>::new("state_machine"))
                    .unwrap()
                    .len()
                    .unwrap(),
                1
            );
        }
    }
    assert!(on_redb > 5 && on_fastlog > 2, "{on_redb} images on redb, {on_fastlog} on FastLog");
}
