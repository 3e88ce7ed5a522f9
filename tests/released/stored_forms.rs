//! The stored forms that release 0.7.0 added: the record of a FastLog's anchor, the layout in a backup,
//! and the plain copy. Its scripts are tested here too, because they depend on the plain copy.

use std::fs;
use std::sync::LazyLock;

use openraft::storage::RaftLogStorage;
use raftlog_openraft::{LogStore, Postcard};
use serde_json::Value;

use super::recorded::Release;
use super::routes::{assert_rolled_back, decompressed, unpack_folder};
use crate::docs::readme::{TO_FASTLOG, page};
use crate::embedding::{Types, block_on};

static NODES: LazyLock<Vec<u8>> = LazyLock::new(|| decompressed("stored-forms-0.7.0.tar.xz"));

fn unpack(node: &str) -> Release {
    let release = Release::empty(&format!("0.7.0, {node}"));
    unpack_folder(&NODES, node, release.dir());
    release
}

#[test]
fn a_fastlog_that_records_its_anchor_is_read_and_rolled_back() {
    let release = unpack("leader");
    release.run(0, "verify --strict node");
    release.assert_reads_as("node", "fastlog");
    release.run(0, "migrate node --to redb --in-place");
    assert_rolled_back(&release, "node/raft.redb");
}

#[test]
fn a_leader_whose_log_records_its_anchor_holds_an_election() {
    let release = unpack("leader");
    let opening = LogStore::<Types, Postcard>::open(release.path("node/raft.redb.fastlog"));
    let mut store = block_on(opening).expect("opens");
    assert!(!block_on(store.read_vote()).expect("read").expect("a vote").is_committed());
}

#[test]
fn a_backup_is_read_with_the_layout_that_it_records() {
    let release = unpack("layout");
    release.run(0, "verify --strict node.tar.gz");
    release.assert_reads_as("node.tar.gz", "backup");
    // Without a confirmed layout, the conversion would be refused.
    release.run(12, "migrate node unconfirmed --to fastlog");
    release.run(0, "migrate node.tar.gz confirmed --to fastlog");
    release.assert_reads_as("confirmed", "confirmed");
    release.run(0, "restore node.tar.gz restored");
    release.shell(0, "cmp node/app.redb restored/app.redb");
}

#[test]
fn a_change_that_records_a_layout_is_reverted() {
    let release = unpack("layout");
    release.run(0, "verify converted");
    release.run(0, "revert converted");
    release.shell(0, "cmp node/app.redb converted/app.redb");
}

/// A plain copy names its node by an absolute path, which differs after unpacking.
fn tie_copy_to_unpacked_node(release: &Release) {
    let path = release.path("node.copy/source");
    let record = fs::read_to_string(&path).expect("read");
    let (numbers, _) = record.split_once('\n').expect("two lines");
    let node = fs::canonicalize(release.path("node")).expect("a node");
    fs::write(path, format!("{numbers}\n{}", node.display())).expect("written");
}

#[test]
fn a_plain_copy_is_packed_with_every_file() {
    for (node, answer) in [("leader", "fastlog"), ("on-redb", "redb")] {
        let release = unpack(node);
        tie_copy_to_unpacked_node(&release);
        // The files must come from the copy, because the node may be running again.
        release.shell(0, "mv node stopped; mkdir node");
        release.run(0, "backup node node.tar.gz --from-copy node.copy");
        release.run(0, "verify --strict node.tar.gz");
        release.run(0, "restore node.tar.gz restored --exact");
        release.shell(0, "diff -r stopped restored");
        release.assert_reads_as("restored", answer);
    }
}

#[test]
fn the_archive_of_a_plain_copy_has_the_date_of_the_copy() {
    let release = unpack("on-redb");
    tie_copy_to_unpacked_node(&release);
    release.run(0, "backup node node.tar --from-copy node.copy");
    release.shell(0, "tar -xf node.tar MANIFEST.json");
    let record = fs::read_to_string(release.path("node.copy/source")).expect("read");
    let (copied_at, _) = record.split_once(' ').expect("numbers");
    let copied_at: Value = copied_at.parse().expect("a number");
    assert_eq!(release.json("MANIFEST.json")["created_unix_s"], copied_at);
}

#[test]
fn a_plain_copy_of_another_node_or_without_a_file_is_refused() {
    let release = unpack("leader");
    release.run(12, "backup node node.tar.gz --from-copy node.copy");
    tie_copy_to_unpacked_node(&release);
    release.shell(0, "find node.copy -name raft.redb.imported -exec rm {} +");
    release.run(12, "backup node node.tar.gz --from-copy node.copy");
}

#[test]
fn the_packaged_scripts_move_a_node_to_fastlog_and_back() {
    let release = unpack("on-redb");
    let settings = "DATA=node LOG=node/raft.redb";
    release.shell(0, "mkdir first second");
    // That script cannot answer the question about the purge mark, so the upgrade step replaces it.
    release.shell(12, &format!("{settings} BACKUPS=first sh to-fastlog.sh"));
    assert!(!release.path("node/raft.redb.fastlog").exists());
    fs::write(release.path("to-fastlog.sh"), page(TO_FASTLOG)).expect("written");
    release.shell(0, &format!("{settings} BACKUPS=first ROLLBACK_BY_EXPORT=yes sh to-fastlog.sh"));
    release.run(0, "verify --strict node/raft.redb.fastlog");
    release.assert_reads_as("first/node.tar.gz", "redb");
    release.shell(0, &format!("{settings} BACKUPS=second sh to-redb.sh"));
    assert_rolled_back(&release, "node/raft.redb");
}

/// The script reads the record of the copy itself, to recognise its earlier run.
#[test]
fn a_packaged_script_finishes_a_run_that_ended_after_the_conversion() {
    let release = unpack("on-redb");
    release.shell(0, "mkdir backups");
    release.run(0, "backup node backups/node.tar.gz --copy-to backups/node.copy");
    release.run(0, "migrate node/raft.redb --to fastlog --in-place --strict --rollback-by-export");
    release.shell(0, "DATA=node LOG=node/raft.redb BACKUPS=backups sh to-fastlog.sh");
    release.assert_reads_as("backups/node.tar.gz", "redb");
    assert!(!release.path("backups/node.copy").exists());
}

#[test]
fn a_printed_runbook_moves_a_node_to_fastlog_and_back() {
    let release = unpack("on-redb");
    let settings = "LOG=raft.redb BACKUPS=$PWD/backups STOP=true START=true";
    release.shell(0, "mkdir backups");
    release.shell(0, &format!("{settings} sh runbook.sh freeze compare backup convert switch"));
    release.run(0, "verify --strict node/raft.redb.fastlog");
    release.shell(0, &format!("{settings} sh runbook.sh back"));
    assert_rolled_back(&release, "node/raft.redb");
}
