//! No log is created or runs beside a usable old log.
#![expect(clippy::disallowed_methods, reason = "the tests arrange the files of a real directory")]

use std::fs;
use std::path::PathBuf;

use super::*;
use crate::BulkWriter;
use crate::placeholder::{self, MAGIC};
use crate::running::open::RecordsOf;
use raftlog_vfs::Fs;

const NEW: &str = "raft.redb.fastlog";
const OLD: &str = "raft.redb";

struct Node(tempfile::TempDir);

impl Node {
    fn new() -> Node {
        Node(tempfile::tempdir().expect("a directory"))
    }

    fn path(&self, name: &str) -> PathBuf {
        self.0.path().join(name)
    }

    fn write_redb(&self, name: &str) {
        fs::write(self.path(name), [&MAGIC[..], &[0; 5000]].concat()).expect("written");
    }

    fn start(&self, new: &str, old: &str) -> Result<(), Error> {
        FastLog::on_disk_replacing(self.path(new), self.path(old), None, &options()).map(drop)
    }

    fn open(&self, name: &str) -> Result<(), Error> {
        FastLog::on_disk(self.path(name), &options()).map(drop)
    }

    fn moved_to(&self, old: &str) -> Option<PathBuf> {
        placeholder::moved_to(&fs::read(self.path(old)).expect("read"))
    }
}

#[test]
fn a_start_writes_the_placeholder_in_place_of_nothing_or_an_empty_file() {
    for has_log in [false, true] {
        for has_empty_file in [false, true] {
            let node = Node::new();
            if has_log {
                node.open(NEW).expect("created");
            }
            if has_empty_file {
                fs::write(node.path(OLD), "").expect("written");
            }
            for _ in 0..2 {
                node.start(NEW, OLD).expect("starts");
                assert_eq!(node.moved_to(OLD), Some(NEW.into()));
                assert_eq!(fs::read_dir(node.path("")).expect("listed").count(), 2);
            }
        }
    }
}

#[test]
fn anything_else_at_the_old_path_needs_the_upgrade_step() {
    let makers: [fn(&Node); 3] = [
        |node| node.write_redb(OLD),
        |node| fs::write(node.path(OLD), "another store").expect("written"),
        |node| fs::create_dir(node.path(OLD)).expect("created"),
    ];
    for make in makers {
        for has_log in [false, true] {
            let node = Node::new();
            if has_log {
                node.open(NEW).expect("created");
            }
            make(&node);
            let message = node.start(NEW, OLD).expect_err("refused").to_string();
            assert!(message.contains("raftlog migrate DIR --to fastlog --in-place"), "{message}");
            assert!(message.contains("--other-tables-to FILE"), "{message}");
            assert_eq!(node.path(NEW).exists(), has_log);
        }
    }
}

#[test]
fn a_lost_log_is_not_created_again() {
    let node = Node::new();
    node.start(NEW, OLD).expect("starts");
    fs::remove_dir_all(node.path(NEW)).expect("removed");
    for is_mount_point in [false, true] {
        if is_mount_point {
            fs::create_dir(node.path(NEW)).expect("created");
        }
        assert!(matches!(node.start(NEW, OLD), Err(Error::NotFound { .. })));
        assert!(matches!(node.open(NEW), Err(Error::NotFound { .. })));
        let shard = options().beside_other_logs().on_disk(node.path(NEW));
        assert!(matches!(shard, Err(Error::NotFound { .. })));
    }
}

#[test]
fn a_moved_log_starts_but_a_second_log_does_not() {
    let node = Node::new();
    node.start(NEW, OLD).expect("starts");
    fs::rename(node.path(NEW), node.path("moved")).expect("moved");
    node.start("moved", OLD).expect("starts");
    assert_eq!(node.moved_to(OLD), Some("moved".into()));

    drop(options().beside_other_logs().on_disk(node.path("second")).expect("created"));
    let refusal = refused(node.start("second", OLD));
    assert_eq!(refusal, Refusal::MovedElsewhere { fastlog: node.path("moved") });
}

#[test]
fn a_node_starts_after_it_was_moved_or_through_a_link() {
    let node = Node::new();
    node.start("one/logs/new", "one/raft.redb").expect("starts");
    fs::rename(node.path("one"), node.path("two")).expect("moved");
    std::os::unix::fs::symlink("two", node.path("link")).expect("linked");
    node.start("two/logs/new", "two/raft.redb").expect("starts");
    node.start("link/logs/new", "two/raft.redb").expect("starts");
}

#[test]
fn no_log_is_created_beside_a_redb_file_or_a_placeholder() {
    let node = Node::new();
    node.write_redb(OLD);
    let other_log = Refusal::OtherLog { found: node.path(OLD) };
    assert_eq!(refused(node.open(NEW)), other_log);
    assert_eq!(refused(node.start(NEW, "raft.db")), other_log);
    assert_eq!(refused(node.start("elsewhere/log", "raft.db")), other_log);
    assert!(!node.path(NEW).exists() && !node.path("raft.db").exists());

    fs::remove_file(node.path(OLD)).expect("removed");
    node.start(NEW, OLD).expect("starts");
    assert_eq!(refused(node.open("raft.fastlog")), other_log);
}

#[test]
fn a_log_is_created_beside_the_files_that_the_application_names() {
    let node = Node::new();
    node.write_redb("state.redb");
    node.write_redb("index.redb");
    std::os::unix::fs::symlink(".", node.path("link")).expect("linked");
    let one_named = options().beside(node.path("link/state.redb"));
    let refusal = refused(one_named.on_disk(node.path(NEW)).map(drop));
    assert_eq!(refusal, Refusal::OtherLog { found: node.path("index.redb") });
    let both_named = one_named.beside(node.path("index.redb"));
    drop(both_named.on_disk_replacing(node.path(NEW), node.path(OLD), None).expect("starts"));

    let shards = options().beside_other_logs();
    drop(shards.on_disk_replacing(node.path("2.log"), node.path("2.redb"), None).expect("starts"));
    // A log that exists needs no declaration.
    node.start(NEW, OLD).expect("starts");
}

#[test]
fn retired_stores_other_files_and_conversions_need_no_declaration() {
    let node = Node::new();
    node.write_redb("raft.redb.imported");
    node.write_redb("raft.redb.imported.2");
    fs::write(node.path("notes.redb"), "redb, but without its magic number").expect("written");
    fs::create_dir(node.path("snapshots")).expect("created");
    node.open("log").expect("created");

    node.write_redb(OLD);
    BulkWriter::create(Arc::new(OsFs), &node.path(NEW), &options(), Duration::ZERO).expect("begun");
}

#[test]
fn a_mistyped_name_creates_no_log_on_a_node_that_has_no_placeholder_yet() {
    let node = Node::new();
    node.open(NEW).expect("created");
    let refused = node.start("raft.fastlog", OLD);
    assert!(matches!(refused, Err(Error::Refused(Refusal::MovedElsewhere { .. }))));
    node.start("other.redb.fastlog", "other.redb").expect("another shard starts");
}

#[test]
#[cfg(target_os = "linux")]
fn a_new_log_leaves_the_application_the_locks_of_its_own_database() {
    let node = Node::new();
    let database = fs::File::create(node.path("lock.mdb")).expect("created");
    database.set_len(8192).expect("resized");
    rustix::fs::fcntl_lock(&database, rustix::fs::FlockOperation::LockExclusive).expect("locked");
    node.start(NEW, OLD).expect("starts");
    assert!(raftlog_vfs::os::OwnLocks::find().covers(&node.path("lock.mdb")));
}

#[test]
fn a_redb_file_that_the_application_has_already_opened_is_found() {
    let node = Node::new();
    node.write_redb("state.redb");
    let database = fs::File::open(node.path("state.redb")).expect("opened");
    database.lock().expect("locked");
    assert!(matches!(node.open("log"), Err(Error::Refused(Refusal::OtherLog { .. }))));
}

#[test]
fn no_crash_strands_a_new_node_or_loses_its_placeholder() {
    let old = Path::new("/old/raft.redb");
    let start = |fs: &SimFs, options: Options| {
        let clock = Arc::new(SimClock::new());
        options.open_replacing(
            Arc::new(fs.clone()),
            clock,
            Path::new("/new/log"),
            old,
            Some("text"),
            RecordsOf::Engine,
        )
    };
    let assert_durable_placeholder = |fs: &SimFs| {
        let disk = fs.disk().with_profile(Profile::Drop);
        let image = disk.images(ImageSampling::default()).distinct().next().expect("one image");
        let fs = SimFs::on(image.disk);
        assert_eq!(fs.metadata(old).expect("exists").size_bytes, placeholder::BYTES as u64);
    };
    let risky =
        Options { level: Some(Durability::Low), strategy: Some(Strategy::MemFirst), ..options() };
    for options in [options(), risky] {
        let fs = SimFs::new(Profile::StrictPosix);
        let disks =
            purges::disks_during(&fs, || drop(start(&fs, options.clone()).expect("starts")));
        for disk in disks {
            let mut crashed = vec![disk.clone()];
            crashed.extend(disk.images(ImageSampling::default()).distinct().map(|it| it.disk));
            for disk in crashed {
                let fs = SimFs::on(disk);
                let _running = start(&fs, options.clone()).expect("starts");
                assert_durable_placeholder(&fs);
            }
        }
    }
}

#[test]
fn in_a_shared_temporary_directory_only_the_files_of_the_log_itself_count() {
    use std::os::unix::fs::PermissionsExt;

    let node = Node::new();
    fs::set_permissions(node.path(""), fs::Permissions::from_mode(0o1777)).expect("changed");
    node.write_redb(".tmpTwo");
    node.open("log").expect("created");

    node.write_redb("own.redb");
    assert_eq!(
        refused(node.open("own.redb.fastlog")),
        Refusal::OtherLog { found: node.path("own.redb") }
    );

    node.start("new", "old").expect("starts");
    fs::remove_dir_all(node.path("new")).expect("removed");
    assert!(matches!(node.open("new"), Err(Error::NotFound { .. })));
}
