//! Nodes that releases 0.5.0 to 0.8.0 have moved to FastLog on each route, or created on FastLog. A
//! command that succeeded on such a node must still succeed, and leave the same entries and state.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::Read;
use std::path::Path;
use std::sync::LazyLock;

use redb::{ReadableDatabase, ReadableTable, TableDefinition, TableHandle};
use serde::Deserialize;

use super::recorded::Release;
use crate::support::{ci_or_deep, fixtures, quick_or_ci, raftlog_in};

/// The nodes of one release and its answers about them, as tar archives.
struct Recording {
    version: &'static str,
    nodes: Vec<u8>,
    answers: Vec<u8>,
    /// The level `ci` tests one in this many nodes.
    ci_step: usize,
}

static RECORDINGS: LazyLock<[Recording; 4]> = LazyLock::new(|| {
    [("0.5.0", 4), ("0.6.0", 4), ("0.7.0", 4), ("0.8.0", 2)].map(|(version, ci_step)| Recording {
        version,
        nodes: decompressed(&format!("lifecycle-{version}.tar.xz")),
        answers: decompressed(&format!("answers-lifecycle-{version}.tar.xz")),
        ci_step,
    })
});

/// Commands that the release has run in sequence on a fresh copy of a node.
#[derive(Deserialize)]
struct Procedure {
    /// The arguments and the exit code, which is 0, or 3 after a warning.
    runs: Vec<(String, i32)>,
    /// The path of each resulting log, and the name of the answer that the release has read from it.
    logs: BTreeMap<String, String>,
}

pub fn decompressed(fixture: &str) -> Vec<u8> {
    let file = File::open(fixtures().join("released").join(fixture)).expect(fixture);
    let mut bytes = Vec::new();
    liblzma::read::XzDecoder::new(file).read_to_end(&mut bytes).expect("xz");
    bytes
}

fn node_names(answers: &[u8]) -> Vec<String> {
    let mut names = Vec::new();
    for member in tar::Archive::new(answers).entries().expect("members") {
        let member = member.expect("a member");
        let path = member.path().expect("a path");
        if let Some(name) = path.to_string_lossy().strip_suffix("/procedures.json") {
            names.push(name.to_owned());
        }
    }
    assert_eq!(names.len(), 27);
    names
}

pub fn unpack_folder(archive: &[u8], folder: &str, target: &Path) {
    for member in tar::Archive::new(archive).entries().expect("members") {
        let mut member = member.expect("a member");
        let path = member.path().expect("a path").into_owned();
        if let Ok(relative) = path.strip_prefix(folder) {
            member.unpack(target.join(relative)).expect("unpacked");
        }
    }
}

/// The nodes of each release that the current level tests. They always include `sample`.
fn chosen_nodes(sample: &str) -> Vec<(&'static Recording, String)> {
    let mut chosen = Vec::new();
    for recording in RECORDINGS.iter() {
        let names = node_names(&recording.answers);
        let step = quick_or_ci(names.len(), ci_or_deep(recording.ci_step, 1));
        let first = names.iter().position(|name| name == sample).expect(sample) % step;
        chosen.extend(names.into_iter().skip(first).step_by(step).map(|name| (recording, name)));
    }
    chosen
}

/// Repeats the procedure `name` on each chosen node on which it succeeded in that node's release. Then
/// calls `check` for each of those nodes.
fn repeat_and_check(name: &str, sample: &str, check: impl Fn(&Release)) {
    for (Recording { version, nodes, answers, .. }, node) in chosen_nodes(sample) {
        let release = Release::empty(&format!("{version}, {node}"));
        unpack_folder(answers, &node, release.dir());
        let procedures = release.json("procedures.json");
        let Some(procedure) = procedures.get(name) else {
            assert_ne!(node, sample, "the sample has no procedure {name}");
            continue;
        };
        let procedure = Procedure::deserialize(procedure).expect("a procedure");
        unpack_folder(nodes, &format!("{version}/{node}"), release.dir());
        for (command, released_code) in procedure.runs {
            let run = |line: &str| raftlog_in(release.dir(), &Vec::from_iter(line.split(' ')));
            let (mut code, mut out, mut err) = run(&command);
            // Once the imported store is gone, the keys of an earlier import must be confirmed.
            if let Some((_, step)) =
                err.split_once("source of the application's redb store, and add ")
            {
                let (flags, _) = step.split_once(". ").expect("the end of the step");
                (code, out, err) = run(&format!("{command} {flags}"));
            }
            // A warning may disappear, but a new warning would stop a script.
            let succeeded = code == 0 || code == released_code;
            // A node that has run beside its redb file needs the upgrade step before its next start.
            let needs_upgrade = node.starts_with("side_by_side-open")
                && command.contains("--before-start")
                && code == 1
                && format!("{out}{err}").contains("--to fastlog --in-place");
            // A purged log without the state beside it is no longer a sound backup.
            let lacks_state = code == 3 && format!("{out}{err}").contains("Add --alone");
            assert!(
                succeeded || needs_upgrade || lacks_state,
                "{release}: {command}: exit code {code}\n{out}{err}"
            );
        }
        for (log, answer) in procedure.logs {
            release.assert_reads_as(&log, &answer);
        }
        check(&release);
    }
}

fn repeat(name: &str, sample: &str) {
    repeat_and_check(name, sample, |_| {});
}

type Rows = Vec<(String, Vec<u8>)>;

/// `None` if the keys of the table have another type.
fn rows_of<K: redb::Key + 'static>(read: &redb::ReadTransaction, name: &str) -> Option<Rows> {
    let table = read.open_table(TableDefinition::<K, &[u8]>::new(name)).ok()?;
    let mut rows = Vec::new();
    for row in table.iter().expect("rows") {
        let (key, value) = row.expect("a row");
        rows.push((format!("{:?}", key.value()), value.value().to_vec()));
    }
    Some(rows)
}

/// All tables of a file, as the redb library reads them.
fn tables_of(path: &Path) -> BTreeMap<String, Rows> {
    let database = redb::ReadOnlyDatabase::open(path).expect("opens");
    let read = database.begin_read().expect("a transaction");
    let mut tables = BTreeMap::new();
    for table in read.list_tables().expect("tables") {
        let name = table.name();
        let rows = rows_of::<u64>(&read, name).or_else(|| rows_of::<&str>(&read, name));
        tables.insert(name.to_owned(), rows.expect(name));
    }
    tables
}

/// Checks that the file `result` has every table that the rollback of the release has written,
/// including those of the state machine.
pub fn assert_rolled_back(release: &Release, result: &str) {
    let tables = tables_of(&release.path(result));
    for (table, rows) in tables_of(&release.path("rollback.redb")) {
        assert_eq!(tables.get(&table), Some(&rows), "{release}: {table}");
    }
}

fn repeat_rollback(name: &str, sample: &str, result: &str) {
    repeat_and_check(name, sample, |release| assert_rolled_back(release, result));
}

#[test]
fn a_node_is_verified_dumped_and_summarised() {
    repeat("read", "adapter-import-from-openraft-shared");
}

#[test]
fn a_node_is_backed_up_and_restored_with_its_state_machine() {
    repeat_and_check("backup", "script-import-redb-openraft-separate", |release| {
        for file in ["state.redb", "sm.redb"] {
            let original = fs::read(release.path("node").join(file)).ok();
            let restored = fs::read(release.path("restored").join(file)).ok();
            assert!(restored == original, "{release}: {file}");
        }
    });
}

#[test]
fn a_live_copy_of_a_node_is_backed_up() {
    repeat("backup-live", "born-open-openraft-separate");
}

#[test]
fn a_fastlog_is_backed_up_without_its_node() {
    repeat("backup-log", "born-import-from-raft-rs-memory");
}

#[test]
fn a_node_is_restored_in_place() {
    repeat("restore-in-place", "born-open-raft-rs-shared");
}

#[test]
fn a_fastlog_is_copied() {
    repeat("copy", "side_by_side-open-raft-rs-memory");
}

#[test]
fn a_repair_of_a_healthy_node_keeps_every_entry() {
    repeat("repair", "script-import-redb-raft-rs-memory");
}

#[test]
fn old_files_are_discarded() {
    repeat("discard", "runbook-open-openraft-separate");
}

#[test]
fn a_node_is_rolled_back_in_place() {
    repeat_rollback("rollback", "in_place-import-from-openraft-shared", "node/log.redb");
}

#[test]
fn a_node_is_rolled_back_to_a_new_file() {
    repeat_rollback("rollback-copy", "side_by_side-open-openraft-shared", "back.redb");
}

#[test]
fn a_node_is_rolled_back_onto_its_placeholder() {
    repeat_rollback(
        "rollback-onto-placeholder",
        "side_by_side-import-redb-raft-rs-shared",
        "node/log.redb",
    );
}

#[test]
fn a_node_is_rolled_back_after_a_discard() {
    repeat_rollback(
        "rollback-after-discard",
        "adapter-import-redb-raft-rs-memory",
        "node/log.redb",
    );
}

#[test]
fn a_restored_node_is_rolled_back() {
    repeat_rollback("rollback-after-restore", "runbook-open-raft-rs-shared", "restored/log.redb");
}

#[test]
fn a_rollback_finds_the_log_in_a_directory() {
    repeat("rollback-directory", "adapter-import-from-openraft-separate");
}

#[test]
fn a_rollback_is_reverted() {
    repeat("revert", "in_place-import-from-raft-rs-shared");
}
