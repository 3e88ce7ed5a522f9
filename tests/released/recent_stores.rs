//! Files that releases 0.3.0 to 0.8.0 have written. They must be read as those releases read them.

use std::fs;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use openraft::RaftLogReader;
use openraft::storage::RaftLogStorage;
use raftlog::fastlog::{ArchiveDir, Batch, FastLog, Options};
use raftlog::model::{Entry, GroupId, IndexRange, LogIndex, Term};
use raftlog_openraft::{LogStore, Postcard, Switch};
use redb::{ReadableDatabase, ReadableTable, TableDefinition};
use serde_json::Value;

use super::recorded::{RELEASES, Release, assert_includes};
use crate::embedding::{Types, block_on, log_id};
use crate::support::{inspect_entries, names_in, problem_codes};

const RELEASES_WITH_JOURNALS: [&str; 5] = ["0.4.0", "0.5.0", "0.6.0", "0.7.0", "0.8.0"];
const RELEASES_WITH_LINKS: [&str; 4] = ["0.5.0", "0.6.0", "0.7.0", "0.8.0"];
/// The logs that later libraries have written are tested in `routes`, `node_record` and `stored_forms`.
const RELEASES_WITH_LIBRARY_LOGS: [&str; 3] = ["0.3.0", "0.4.0", "0.5.0"];

/// The relative path and the content of each file below `dir`, apart from the records of changes.
fn files_in(dir: &Path) -> Vec<(String, Vec<u8>)> {
    let mut files = Vec::new();
    for name in names_in(dir).into_iter().filter(|name| name != ".raftlog") {
        let path = dir.join(&name);
        if path.is_dir() {
            let inner = files_in(&path).into_iter();
            files.extend(inner.map(|(inner, bytes)| (format!("{name}/{inner}"), bytes)));
        } else {
            files.push((name, fs::read(path).expect("read")));
        }
    }
    files
}

#[track_caller]
fn assert_same_files(release: &Release, node: &str, original: &str) {
    assert!(
        files_in(&release.path(node)) == files_in(&release.path(original)),
        "{release}: {node}"
    );
}

/// Appends entry 242 to the group `busy`, and purges. Returns the indexes that the group then has.
fn continue_log(log: FastLog) -> Vec<u64> {
    let group = log.group(&GroupId::named("busy")).expect("a group");
    let mut batch = Batch::new();
    batch.append(group, &[Entry::command(LogIndex(242), Term(3), b"new")]).expect("fits");
    log.write(batch).expect("written");
    log.purge().expect("purged");
    let entries = log.entries(group, IndexRange::ALL);
    let indexes = entries.map(|placed| placed.expect("read").entry.index.0).collect();
    log.close().expect("closed");
    indexes
}

#[test]
fn converted_logs_have_every_entry() {
    for release in RELEASES.map(Release::unpack) {
        for format in ["fastlog", "redb", "boltdb", "raft-wal", "raft-fastlog"] {
            let log = format!("log.{format}");
            release.assert_reads_as(&log, &log);
        }
    }
}

/// The purge of 0.3.0 has written format 2, and that of later releases format 3 with a gap.
#[test]
fn a_purged_fastlog_has_every_entry_and_accepts_appends() {
    for release in RELEASES_WITH_LIBRARY_LOGS.map(Release::unpack) {
        release.assert_reads_as("purged", "purged");
        let log = FastLog::on_disk(release.path("purged"), &Options::default()).expect("opens");
        assert_eq!(continue_log(log), Vec::from_iter(231..=242), "{release}");
        release.run(0, "verify --strict purged");
    }
}

#[test]
fn a_tiered_fastlog_is_read_with_its_archive_and_accepts_appends() {
    for release in RELEASES_WITH_LIBRARY_LOGS.map(Release::unpack) {
        for name in ["tiered", "tiered-lz4"] {
            let (log, archive) =
                (release.path(name).join("log"), release.path(name).join("archive"));
            fs::write(log.join("archive.path"), format!("{}\n", archive.display()))
                .expect("written");
            release.assert_reads_as(&format!("{name}/log"), name);
            let options = Options::default().with_archive(Arc::new(ArchiveDir::new(archive)));
            let indexes = continue_log(options.on_disk(log).expect("opens"));
            assert_eq!(indexes, Vec::from_iter(231..=242), "{release}");
            release.run(0, &format!("verify --strict {name}/log"));
        }
    }
}

/// The keys and values of the tables `logs` and `meta`, as the redb library reads them.
fn rows_of(path: &Path) -> Vec<(String, Vec<u8>)> {
    let database = redb::Database::open(path).expect("opens");
    let read = database.begin_read().expect("a transaction");
    let logs = read.open_table(TableDefinition::<u64, &[u8]>::new("logs")).expect("a table");
    let meta = read.open_table(TableDefinition::<&str, &[u8]>::new("meta")).expect("a table");
    let mut rows = Vec::new();
    for (index, value) in logs.iter().expect("rows").map(|row| row.expect("a row")) {
        rows.push((index.value().to_string(), value.value().to_vec()));
    }
    for (key, value) in meta.iter().expect("rows").map(|row| row.expect("a row")) {
        rows.push((key.value().to_owned(), value.value().to_vec()));
    }
    rows
}

/// raftlog cannot decode the rows of `opaque`, and `killed-leader` has a restart vote.
#[test]
fn logs_of_the_openraft_adapter_roll_back_to_the_same_rows() {
    for release in RELEASES_WITH_LIBRARY_LOGS.map(Release::unpack) {
        for name in ["opaque", "killed-leader"] {
            release.assert_reads_as(name, name);
            release.run(0, &format!("migrate {name} {name}.back --to redb"));
            let rows = rows_of(&release.path(&format!("{name}.back")));
            assert_eq!(rows, rows_of(&release.path(&format!("{name}.redb"))), "{release}: {name}");
        }
    }
}

#[test]
fn a_leader_that_crashed_starts_with_its_restart_vote() {
    for release in RELEASES_WITH_LIBRARY_LOGS.map(Release::unpack) {
        block_on(async {
            let path = release.path("killed-leader");
            let mut store = LogStore::<Types, Postcard>::open(path).await.expect("opens");
            // The stored vote is committed, and would let the leader resume without an election.
            assert_eq!(store.read_vote().await.expect("read"), Some(openraft::Vote::new(3, 1)));
            assert_eq!(store.read_committed().await.expect("read"), Some(log_id(3, 1, 10)));
            let written = (3..12).map(|index| openraft::Entry {
                log_id: log_id(3, 1, index),
                payload: openraft::EntryPayload::Normal(format!("k{index}=v")),
            });
            let entries = store.try_get_log_entries(..).await.expect("read");
            assert_eq!(entries, Vec::from_iter(written), "{release}");
        });
    }
}

#[test]
fn a_layout_is_read_from_its_file_and_from_a_converted_fastlog() {
    for release in RELEASES.map(Release::unpack) {
        release.assert_reads_as("app.redb --redb-layout app.layout", "app.redb");
        release.assert_reads_as("app.fastlog", "app.fastlog");
        release.run(0, "migrate app.fastlog back.redb --to redb");
        release.assert_reads_as("back.redb --redb-layout app.layout", "app.redb");
    }
}

#[test]
fn backups_are_verified_and_restored() {
    for release in RELEASES.map(Release::unpack) {
        release.run(0, "verify n1.tar n1.tar.gz n1.tar.zst");
        for ending in ["tar", "tar.gz", "tar.zst"] {
            release.run(0, &format!("restore n1.{ending} from-{ending}.d"));
            assert_same_files(&release, &format!("from-{ending}.d"), "n1");
        }
        release.assert_reads_as("n1.tar.gz", "n1");
    }
}

#[test]
fn backups_of_purged_and_tiered_fastlogs_are_verified_and_restored() {
    for release in RELEASES_WITH_LIBRARY_LOGS.map(Release::unpack) {
        release.run(0, "verify purged.tar.gz tiered.tar.gz");
        for name in ["purged", "tiered"] {
            release.run(0, &format!("restore {name}.tar.gz {name}.restored"));
            release.assert_reads_as(&format!("{name}.restored"), name);
        }
    }
}

#[test]
fn summaries_are_compared_with_the_same_result() {
    for release in RELEASES.map(Release::unpack) {
        let report = release.run(0, "compare n1.summary n2.summary n3.summary --json");
        let report: Value = serde_json::from_str(&report).expect("JSON");
        let then = release.json("answers/summaries.json");
        assert_includes(&report["result"], &then, &release.to_string());
    }
}

#[test]
fn a_change_is_reverted() {
    for release in RELEASES_WITH_JOURNALS.map(Release::unpack) {
        release.assert_reads_as("changed", "changed");
        release.run(0, "revert changed");
        assert_same_files(&release, "changed", "unchanged");
    }
}

#[test]
fn an_interrupted_change_is_reported_and_finished() {
    for release in RELEASES_WITH_JOURNALS.map(Release::unpack) {
        let report =
            serde_json::from_str(&release.run(1, "verify interrupted --json")).expect("JSON");
        assert_eq!(problem_codes(&report), ["R137"], "{report:#}");
        release.run(0, "migrate interrupted --to fastlog --in-place");
        release.assert_reads_as("interrupted", "changed");
        release.run(0, "verify interrupted");
    }
}

#[test]
fn an_interrupted_change_is_reverted() {
    for release in RELEASES_WITH_JOURNALS.map(Release::unpack) {
        release.run(0, "revert interrupted");
        assert_same_files(&release, "interrupted", "unchanged");
    }
}

#[test]
fn symbolic_links_in_a_backup_are_restored() {
    for release in RELEASES_WITH_LINKS.map(Release::unpack) {
        release.run(0, "verify linked.tar.gz");
        release.run(0, "restore linked.tar.gz linked");
        let links =
            [("members", "serf/local.snapshot"), ("serf/id", "../node-id"), ("gossip", "serf")];
        for (name, target) in links {
            let link = release.path("linked").join(name);
            assert_eq!(fs::read_link(&link).expect(name), Path::new(target));
            fs::remove_file(link).expect("removed");
        }
        assert_same_files(&release, "linked", "n1");
    }
}

#[test]
fn a_node_with_the_placeholder_of_raft_wal_is_verified_and_reverted() {
    for release in RELEASES_WITH_LINKS.map(Release::unpack_with_links) {
        assert!(release.path("on-wal/raft/raft.db").is_symlink());
        release.run(0, "verify --strict on-wal");
        release.assert_reads_as("on-wal", "on-wal");
        release.run(0, "revert on-wal");
        assert_same_files(&release, "on-wal", "n1");
    }
}

#[test]
fn the_placeholder_of_raft_wal_is_restored_from_a_backup() {
    for release in RELEASES_WITH_LINKS.map(Release::unpack) {
        release.run(0, "restore on-wal.tar.gz restored");
        let target = fs::read_link(release.path("restored/raft/raft.db")).expect("a link");
        assert_eq!(target, Path::new("raftlog-placeholder/the-log-has-moved-to-wal"));
        release.assert_reads_as("restored", "on-wal");
    }
}

/// The application's store is a directory with a log and a file `label`. Of three imported stores,
/// the placeholder records the second.
#[test]
fn an_export_starts_from_the_imported_store_whose_number_the_placeholder_records() {
    let release = Release::unpack("0.5.0");
    release.assert_reads_as("imported/store.fastlog", "imported");
    // Without the number, the export would choose the store that was written last.
    let unrelated = fs::File::open(release.path("imported/store.imported.3/label")).expect("opens");
    let written = unrelated.metadata().and_then(|file| file.modified()).expect("a time");
    unrelated.set_modified(written + Duration::from_secs(60)).expect("a later time");
    let store = release.path("imported/store");
    block_on(async {
        let open = |path: PathBuf| LogStore::<Types, Postcard>::open(path.join("log"));
        let builder = LogStore::<Types, Postcard>::builder(release.path("imported/store.fastlog"));
        builder.export_to(&store, open).await.expect("exported");
    });
    assert_eq!(fs::read_to_string(store.join("label")).expect("read"), "current");
    let entries = inspect_entries(&store.join("log"), &["--payload", "base64"], &[0]);
    let then = release.json("answers/imported.json");
    assert_includes(&Value::from(entries), &then["entries"], "exported entries");
}
