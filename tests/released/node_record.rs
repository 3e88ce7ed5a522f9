//! The record of a node's files, which release 0.6.0 added to a FastLog. That release gives the same
//! exit codes as these tests expect.
//!
//! The files are `node/raft.redb`, `node/entries.fastlog` and `node/app/machine.redb`, so no name follows
//! from another. The recorded paths are absolute, so each unpacked node counts as moved.

use std::sync::{Arc, LazyLock};

use raftlog::event::Unobserved;
use raftlog::in_place::{Conversion, Effect};
use raftlog::vfs::Fs;
use raftlog::vfs::os::{OsClock, OsFs};

use super::recorded::Release;
use super::routes::{assert_rolled_back, decompressed, unpack_folder};

static NODES: LazyLock<Vec<u8>> = LazyLock::new(|| decompressed("node-records-0.6.0.tar.xz"));

fn unpack(node: &str) -> Release {
    let release = Release::empty(&format!("0.6.0, {node}"));
    unpack_folder(&NODES, node, release.dir());
    release
}

#[test]
fn a_rollback_finds_the_old_log_and_the_state_machine() {
    let fs: Arc<dyn Fs> = Arc::new(OsFs);
    for node in ["declared", "undeclared", "killed", "other-disk", "base"] {
        let release = unpack(node);
        release.assert_reads_as("node", "fastlog");
        let path = release.path("node");
        let converted = Conversion::rollback().run(&fs, &OsClock, &path, &mut Unobserved);
        assert_eq!(converted.expect(node).changed.effect, Effect::Applied);
        if node == "killed" {
            withdraw_grant(&release.path("rollback.redb"));
        }
        assert_rolled_back(&release, "node/raft.redb");
    }
}

/// Release 0.6.0 ignored the restart vote of a killed leader, and let it resume after the rollback.
fn withdraw_grant(file: &std::path::Path) {
    let database = redb::Database::open(file).expect("opens");
    let write = database.begin_write().expect("a transaction");
    let meta = redb::TableDefinition::<&str, &[u8]>::new("meta");
    write.open_table(meta).expect("a table").insert("vote", &[1, 1, 0][..]).expect("inserted");
    write.commit().expect("committed");
}

#[test]
fn a_rollback_without_a_placeholder_writes_to_the_recorded_path() {
    let release = unpack("side-by-side");
    release.shell(0, "rm node/raft.redb");
    release.run(0, "migrate node/entries.fastlog --to redb --in-place");
    assert_rolled_back(&release, "node/raft.redb");
}

#[test]
fn a_rollback_needs_the_imported_store_that_has_other_tables() {
    let release = unpack("base");
    release.shell(0, "rm node/raft.redb.imported");
    release.run(12, "migrate node --to redb --in-place");
}

#[test]
fn a_damaged_state_machine_is_reported_and_blocks_a_discard() {
    let release = unpack("undeclared");
    release.run(0, "verify --strict node");
    release.shell(0, "echo damaged > node/app/machine.redb");
    assert!(release.run(1, "verify node").contains("R118"));
    release.run(12, "discard node");
}

#[test]
fn a_declared_state_machine_must_keep_its_path() {
    let release = unpack("declared");
    release.shell(0, "mv node/app/machine.redb node/machine.redb");
    assert!(release.run(3, "verify node").contains("R118"));
}

#[test]
fn an_undeclared_state_machine_may_be_moved_within_the_node() {
    let release = unpack("undeclared");
    release.shell(0, "mv node/app/machine.redb node/machine.redb");
    release.run(0, "verify node");
    release.shell(0, "rm node/machine.redb");
    assert!(release.run(3, "verify node").contains("R118"));
}

#[test]
fn an_outdated_log_in_place_of_the_placeholder_is_reported() {
    let release = unpack("declared");
    release.shell(0, "mv node/raft.redb.imported node/raft.redb");
    assert!(release.run(3, "verify node").contains("R130"));
    release.run(12, "dump node");
}

#[test]
fn a_fastlog_on_another_disk_belongs_to_its_node() {
    let release = unpack("other-disk");
    release.run(0, "verify node");
    release.run(3, "backup node node.tar");
    release.shell(0, "rm -r fast/entries.fastlog");
    release.run(1, "verify node");
}

#[test]
fn the_record_survives_a_backup_and_a_restore() {
    let release = unpack("declared");
    release.run(0, "restore node.tar.gz restored");
    release.assert_reads_as("restored", "fastlog");
    release.run(0, "verify --strict restored");
    release.shell(0, "rm restored/app/machine.redb");
    assert!(release.run(3, "verify restored").contains("R118"));
}

#[test]
fn the_packaged_scripts_move_a_node_to_fastlog_and_back() {
    let release = unpack("on-redb");
    let settings = "DATA=node LOG=node/raft.redb STATE=node/app/machine.redb";
    release.shell(0, "mkdir first second");
    release.shell(0, &format!("{settings} BACKUPS=first sh to-fastlog.sh"));
    release.run(0, "verify --strict node/raft.redb.fastlog");
    release.shell(0, &format!("{settings} BACKUPS=second sh to-redb.sh"));
    assert_rolled_back(&release, "node/raft.redb");
}

#[test]
fn a_printed_runbook_moves_a_node_to_fastlog_and_back() {
    let release = unpack("on-redb");
    let settings = "LOG=raft.redb STATE=state.redb BACKUPS=$PWD/backups STOP=true START=true";
    release.shell(0, "mkdir backups");
    release.shell(0, &format!("{settings} sh runbook.sh freeze compare backup convert switch"));
    release.run(0, "verify --strict node/raft.redb.fastlog");
    release.shell(0, &format!("{settings} sh runbook.sh back"));
    assert_rolled_back(&release, "node/raft.redb");
}
