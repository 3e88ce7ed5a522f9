//! Moves openraft nodes from redb to FastLog and back, with the script of `runbook redb-to-fastlog`
//! and with those of `docs/migrate.md`. The state machine is beside the log or inside its file.

use std::fs;
use std::path::Path;
use std::process::Command;

use crate::docs::readme::{TO_FASTLOG, TO_REDB, page};
use raftlog::fastlog::{Batch, FastLog, Options};
use raftlog::model::{Entry, EntryExtra, EntryKind, GroupId, LogId, LogIndex, Term};
use raftlog::store::redb::{placeholder, schemas};
use redb2::{ReadableTable, TableDefinition, TableHandle};

use super::{Cluster, Failing, NODES, released_script};
use crate::support::archives::unpack;
use crate::support::{self, ci_or_deep, migrate, names_in, raftlog_path, result_of, succeed, text};

const NAME: &str = "redb-to-fastlog";
const LOG: (&str, &str) = ("LOG", "log.redb");
const NEW_LOG: (&str, &str) = ("NEW_LOG", "raft.fastlog");
const STATE: (&str, &str) = ("STATE", "state.redb");
/// Where a FastLog goes by default.
const USUAL_PLACE: &str = "log.redb.fastlog";
/// The last index of every log in the fixtures.
const LAST: u64 = 155;

type Variables<'v> = &'v [(&'v str, &'v str)];

/// The table, key and value of each row of a file of zlayer, as redb itself reads them.
fn rows(path: &Path) -> Vec<(String, Vec<u8>, Vec<u8>)> {
    // redb writes to the file that it opens.
    let temp = tempfile::tempdir().expect("directory");
    let copy = temp.path().join("copy");
    fs::copy(path, &copy).expect("copied");
    let database = redb2::Database::open(&copy).expect("opens");
    let read = database.begin_read().expect("begins");
    let mut rows = Vec::new();
    for table in read.list_tables().expect("tables") {
        let name = table.name();
        if let Ok(table) = read.open_table(TableDefinition::<u64, &[u8]>::new(name)) {
            for (key, value) in table.iter().expect("rows").map(|row| row.expect("row")) {
                rows.push((name.into(), key.value().to_be_bytes().into(), value.value().into()));
            }
            continue;
        }
        let table = read.open_table(TableDefinition::<&str, &[u8]>::new(name)).expect("text keys");
        for (key, value) in table.iter().expect("rows").map(|row| row.expect("row")) {
            rows.push((name.into(), key.value().into(), value.value().into()));
        }
    }
    rows
}

/// Appends one command to the FastLog at `path`, as a node that runs on it does.
fn write_to(path: &Path) {
    let log = FastLog::on_disk(path, &Options::default()).expect("opens");
    let (index, term) = (LogIndex(LAST + 1), Term(2));
    let codec = schemas::named("zlayer").expect("a schema").codec;
    let (note, payload) = codec.encoded_command(LogId { index, term }, "k=v").expect("encoded");
    let (payload, extra) = (Some(payload), EntryExtra { note, ..EntryExtra::default() });
    let entry = Entry { index, term, kind: EntryKind::Command, kind_code: Some(1), payload, extra };
    let mut batch = Batch::new();
    batch.append(log.group(&GroupId::Unnamed).expect("a group"), &[entry]).expect("appended");
    log.write(batch).expect("written");
    log.close().expect("closed");
}

/// Three nodes of zlayer, and the names and rows that the first one had at the start.
struct Nodes {
    cluster: Cluster,
    names: Vec<String>,
    rows: Vec<(String, Vec<u8>, Vec<u8>)>,
}

impl Nodes {
    /// With `STATE` among the `variables`, the state machine is inside the log's file.
    fn new(variables: Variables<'_>) -> Nodes {
        let cluster = Cluster::new(Vec::new());
        if variables.contains(&STATE) {
            unpack("1-shared-file", cluster.temp.path());
            for node in &NODES[1..] {
                support::copy_tree(&cluster.data("n1"), &cluster.data(node));
            }
        } else {
            unpack("4-log-and-sm", cluster.temp.path());
        }
        let data = cluster.data("n1");
        Nodes { names: names_in(&data), rows: rows(&data.join(LOG.1)), cluster }
    }

    #[track_caller]
    fn run(&self, code: i32, steps: &[&str], variables: Variables<'_>) -> String {
        let (found, out, err) = self.cluster.run(NAME, steps, variables);
        assert_eq!(found, code, "{steps:?} {variables:?}\n{out}\n{err}");
        err
    }

    /// Runs the installed script to FastLog (1) or back (2) on the first node.
    #[track_caller]
    fn run_page(&self, code: i32, number: usize, variables: Variables<'_>) -> String {
        let script = match self.cluster.uses_released.get() {
            true => released_script(["to-fastlog", "to-redb"][number - 1]),
            false => page([TO_FASTLOG, TO_REDB][number - 1]),
        };
        let (data, backups) = (self.cluster.data("n1"), self.cluster.temp.path().join("backups"));
        fs::create_dir_all(&backups).expect("directory");
        let raftlog = format!("raftlog() {{ '{}' \"$@\"; }}", raftlog_path());
        let value = |name: &str, value: &str| match name {
            "SCHEMA" => value.into(),
            _ => data.join(value),
        };
        let output = Command::new("sh")
            .args(["-c", &format!("{raftlog}\n{script}")])
            .envs([("DATA", &data), ("BACKUPS", &backups)])
            .envs(variables.iter().map(|(name, given)| (name, value(name, given))))
            .output();
        let (found, out, err) = result_of(&output.expect("sh runs"));
        assert_eq!(found, code, "{number} {variables:?}\n{out}\n{err}");
        err
    }

    /// Checks that the first node has its old files and rows again, and `written` more entries.
    #[track_caller]
    fn assert_back(&self, written: usize) {
        let data = self.cluster.data("n1");
        let names: Vec<String> = names_in(&data).into_iter().filter(|name| name != "up").collect();
        assert_eq!(names, self.names);
        let mut rows = rows(&data.join(LOG.1));
        let before = rows.len();
        rows.retain(|(_, key, _)| *key != (LAST + 1).to_be_bytes());
        assert!(rows == self.rows && before == rows.len() + written, "{before} rows");
        succeed(&["verify", "--strict", text(&data)]);
    }

    /// Leaves `node` as a program does that imports its log.
    fn import(&self, node: &str, variables: Variables<'_>) {
        let data = self.cluster.data(node);
        let (log, state) = (data.join(LOG.1), data.join(STATE.1));
        let split = ["--other-tables-to", text(&state)];
        let flags = if variables.contains(&STATE) { &split[..] } else { &[] };
        migrate(&log, data.join(NEW_LOG.1), "fastlog", flags);
        fs::rename(&log, data.join("log.redb.imported")).expect("renamed");
        fs::write(&log, placeholder::bytes(Path::new(NEW_LOG.1))).expect("written");
    }

    /// Leaves `node` with a FastLog and no trace of a redb log.
    fn join_on_fastlog(&self, node: &str, variables: Variables<'_>) {
        self.import(node, variables);
        for name in [LOG.1, "log.redb.imported"] {
            fs::remove_file(self.cluster.data(node).join(name)).expect("removed");
        }
    }
}

fn new_log_in<'v>(variables: Variables<'v>, default: &'v str) -> &'v str {
    variables.iter().find(|(name, _)| *name == NEW_LOG.0).map_or(default, |(_, path)| path)
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_runbook_runs_through_and_rolls_back_with_what_was_written() {
    let settings: [Variables<'_>; 5] = [
        &[LOG, NEW_LOG, STATE],
        &[LOG],
        &[LOG, ("NEW_LOG", LOG.1)],
        &[LOG, NEW_LOG],
        &[LOG, STATE],
    ];
    for variables in settings.into_iter().take(ci_or_deep(3, usize::MAX)) {
        let nodes = Nodes::new(variables);
        nodes.run(0, &[], variables);
        nodes.cluster.assert_logs("fastlog", LAST);
        let before = nodes.cluster.files();
        nodes.run(0, &[], variables);
        assert!(nodes.cluster.files() == before, "a second run changes nothing");
        write_to(&nodes.cluster.data("n1").join(new_log_in(variables, USUAL_PLACE)));
        nodes.run(0, &["rollback"], variables);
        nodes.assert_back(1);
        assert_eq!(nodes.cluster.log_ends()[1], ("redb".to_owned(), LAST));
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_runbook_puts_the_fastlog_where_migrate_does_and_rolls_back_both_places() {
    let nodes = Nodes::new(&[LOG]);
    let data = |node| nodes.cluster.data(node);
    // Runbooks up to release 0.4.0 put the FastLog at the path of the log.
    let old_place = data("n1").join(LOG.1);
    succeed(&["migrate", text(&old_place), text(&old_place), "--to", "fastlog", "--in-place"]);
    succeed(&["migrate", text(&data("n2")), "--to", "fastlog", "--in-place"]);
    nodes.run(0, &["convert", "switch"], &[LOG]);
    assert!(old_place.is_dir() && data("n3").join(USUAL_PLACE).is_dir());
    assert_eq!(names_in(&data("n3")), names_in(&data("n2")));
    assert!(nodes.run(10, &["rollback"], &[("LOG", "wrong")]).contains("set LOG=log.redb\n"));
    write_to(&old_place);
    nodes.run(0, &["rollback"], &[LOG]);
    nodes.assert_back(1);
    assert_eq!(nodes.cluster.log_ends()[1..], vec![("redb".to_owned(), LAST); 2]);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn nodes_that_an_earlier_runbook_converted_are_rolled_back_by_the_runbook_and_by_the_script() {
    for variables in [&[LOG][..], &[LOG, STATE]] {
        for (is_0_3_0, by_runbook) in [(true, true), (true, false), (false, true), (false, false)] {
            let nodes = Nodes::new(variables);
            // The runbook of release 0.4.0 differs from the current one in this default.
            nodes.cluster.uses_released.set(is_0_3_0);
            nodes.run(0, &["convert", "switch"], &[variables, &[("NEW_LOG", LOG.1)]].concat());
            nodes.cluster.uses_released.set(false);
            write_to(&nodes.cluster.data("n1").join(LOG.1));
            if by_runbook {
                nodes.run(0, &["rollback"], variables);
            } else {
                nodes.run_page(12, 1, &[LOG]);
                nodes.run_page(0, 2, variables);
                // The old log that the runbook has kept is not the script's to move.
                nodes.run(0, &["clean"], variables);
            }
            nodes.assert_back(1);
        }
    }
}

/// Only the redb file has the state machine.
#[test]
fn a_conversion_that_was_never_installed_does_not_replace_the_log() {
    let nodes = Nodes::new(&[LOG, STATE]);
    let [log, copy] = [LOG.1, USUAL_PLACE].map(|name| nodes.cluster.data("n1").join(name));
    let state = nodes.cluster.temp.path().join("unused-state.redb");
    migrate(&log, copy, "fastlog", &["--other-tables-to", text(&state)]);
    nodes.run(0, &["freeze"], &[LOG, STATE]);
    nodes.assert_back(0);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_missing_setting_stops_the_runbook_before_it_changes_anything() {
    let all = &[LOG, NEW_LOG, STATE];
    let nodes = Nodes::new(all);
    let before = nodes.cluster.files();
    for steps in [&[][..], &["convert"]] {
        assert!(nodes.run(12, steps, &[LOG, NEW_LOG]).contains("set STATE"));
    }
    assert!(nodes.run(12, &[], &[LOG, ("STATE", LOG.1)]).contains("STATE must be a new file"));
    assert!(nodes.cluster.files() == before);
    nodes.run(0, &["convert"], all);
    assert!(nodes.run(12, &["switch"], &[LOG, NEW_LOG]).contains("set STATE"));
    nodes.run(0, &["switch", "start"], all);
    let before = nodes.cluster.files();
    assert!(nodes.run(12, &["rollback"], &[LOG, NEW_LOG]).contains("set STATE"));
    assert!(nodes.run(10, &["rollback"], &[LOG, STATE]).contains("set NEW_LOG=raft.fastlog"));
    assert!(nodes.cluster.files() == before, "the servers still run");
    nodes.run(0, &["clean"], all);
    succeed(&["verify", "--strict", text(&nodes.cluster.data("n1"))]);
    nodes.run(12, &["rollback"], &[LOG, NEW_LOG]);
    nodes.run(0, &["rollback"], all);
    nodes.assert_back(0);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_runbook_rolls_back_nodes_that_it_did_not_switch() {
    let schema = ("SCHEMA", "zlayer");
    for variables in [&[LOG, NEW_LOG, schema][..], &[LOG, NEW_LOG, schema, STATE]] {
        let nodes = Nodes::new(variables);
        nodes.import("n1", variables);
        write_to(&nodes.cluster.data("n1").join(NEW_LOG.1));
        nodes.join_on_fastlog("n2", variables);
        let old = fs::read(nodes.cluster.data("n3").join(LOG.1)).expect("read");
        nodes.run(0, &["rollback"], variables);
        nodes.assert_back(1);
        assert_eq!(nodes.cluster.log_ends()[1], ("redb".to_owned(), LAST));
        assert!(fs::read(nodes.cluster.data("n3").join(LOG.1)).expect("read") == old);
    }
}

/// Makes a command of `step` fail, and then goes back or on. At the `deep` level every command
/// fails, before and after it does its work; otherwise a few do.
fn fail_in(step: &str, earlier: &[&str], variables: Variables<'_>) {
    let prepared = || {
        let nodes = Nodes::new(variables);
        nodes.run(0, earlier, variables);
        nodes
    };
    let whole = prepared();
    whole.run(0, &[step], variables);
    let commands = whole.cluster.commands_run();
    let failures = (1..=commands).rev().flat_map(|at| [(at, true), (at, false)]);
    for (at, after) in failures.step_by(ci_or_deep(9, 1)) {
        let nodes = prepared();
        let (code, _, err) =
            nodes.cluster.run_failing(NAME, &[step], Failing { at, after }, variables);
        assert!(code == 0 || code == 14, "{at}: {err}");
        if after && at % 2 == 0 {
            nodes.run(0, &[], variables);
            nodes.cluster.assert_logs("fastlog", LAST);
        }
        nodes.run(0, &["rollback"], variables);
        nodes.assert_back(0);
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_runbook_rolls_back_after_a_failure_in_switch() {
    fail_in("switch", &["convert"], &[LOG]);
    fail_in("switch", &["convert"], &[LOG, NEW_LOG, STATE]);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_failed_rollback_can_be_run_again() {
    fail_in("back", &["convert", "switch"], &[LOG, NEW_LOG, STATE]);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_scripts_of_the_page_run_through_and_back() {
    for variables in [&[LOG][..], &[LOG, NEW_LOG], &[LOG, STATE]] {
        let nodes = Nodes::new(variables);
        if variables.contains(&STATE) {
            let before = nodes.cluster.files();
            assert!(nodes.run_page(12, 1, &[LOG]).contains("set STATE"));
            assert!(nodes.cluster.files() == before);
        }
        nodes.run_page(0, 1, variables);
        let data = nodes.cluster.data("n1");
        succeed(&["verify", "--strict", text(&data)]);
        write_to(&data.join(new_log_in(variables, USUAL_PLACE)));
        // The FastLog records the state machine.
        nodes.run_page(0, 2, if variables.contains(&STATE) { &[LOG] } else { variables });
        nodes.assert_back(1);
    }
}

/// Installed copies of the two scripts keep working, and the new ones take over from them and from the runbook.
#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_scripts_of_release_0_3_0_run_through_and_back() {
    for (is_released_forth, is_released_back) in [(true, true), (true, false), (false, true)] {
        for variables in [&[LOG, NEW_LOG, STATE][..], &[LOG]].into_iter().take(ci_or_deep(1, 2)) {
            for is_runbook in [false, true] {
                let nodes = Nodes::new(variables);
                nodes.cluster.uses_released.set(is_released_forth);
                let (_, default) = match is_runbook {
                    true if is_released_forth => (nodes.run(0, &[], variables), LOG.1),
                    true => (nodes.run(0, &[], variables), USUAL_PLACE),
                    false => (nodes.run_page(0, 1, variables), USUAL_PLACE),
                };
                let data = nodes.cluster.data("n1");
                succeed(&["verify", "--strict", text(&data)]);
                write_to(&data.join(new_log_in(variables, default)));
                nodes.cluster.uses_released.set(is_released_back);
                // A released runbook must be told where a newer one has put the FastLog.
                let place = [("NEW_LOG", new_log_in(variables, default))];
                let told = [variables, &place[..usize::from(is_released_back)]].concat();
                match is_runbook {
                    true => nodes.run(0, &["rollback"], &told),
                    false => nodes.run_page(0, 2, variables),
                };
                if is_runbook && !is_released_forth {
                    succeed(&["discard", text(&data)]);
                }
                nodes.assert_back(1);
            }
        }
    }
}

#[test]
fn the_scripts_of_the_page_check_their_settings_before_they_stop_the_program() {
    let nodes = Nodes::new(&[LOG]);
    // The program is running.
    let log =
        fs::File::options().write(true).open(nodes.cluster.data("n1").join(LOG.1)).expect("log");
    rustix::fs::flock(&log, rustix::fs::FlockOperation::LockExclusive).expect("locked");
    let run = |code, number, setting| {
        nodes.run_page(code, number, &[LOG, ("STOP", "/bin/false"), setting])
    };
    run(1, 1, LOG);
    run(10, 1, ("LOG", "wrong"));
    run(2, 1, ("BACKUPS", "missing"));
    run(2, 1, ("LAYOUT", "missing"));
    run(2, 1, ("START", "/missing/start"));
    run(12, 1, ("STATE", LOG.1));
    run(12, 1, ("BACKUPS", "."));
    run(10, 1, ("DATA", "../n2"));
    run(10, 2, ("NEW_LOG", "wrong"));
    for script in [TO_FASTLOG, TO_REDB] {
        for flag in ["-h", "--help"] {
            let path = Path::new(env!("CARGO_MANIFEST_DIR")).join(script);
            let (code, out, _) =
                result_of(&Command::new("sh").arg(path).arg(flag).output().expect("sh runs"));
            assert!(code == 0 && out.contains("BACKUPS"), "{script} {flag}: {out}");
        }
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_scripts_of_the_page_go_on_after_warnings_and_reach_a_log_on_another_disk() {
    for variables in [[LOG, NEW_LOG], [LOG, ("NEW_LOG", "../other-disk.fastlog")]] {
        let nodes = Nodes::new(&variables);
        let data = nodes.cluster.data("n1");
        std::os::unix::fs::symlink("/nowhere", data.join("config")).expect("linked");
        fs::copy(data.join(LOG.1), data.join("log.redb.bak")).expect("copied");
        nodes.run_page(0, 1, &variables);
        let log = data.join(new_log_in(&variables, ""));
        write_to(&log);
        let segment = fs::OpenOptions::new().append(true).open(log.join("00000001.seg"));
        std::io::Write::write_all(&mut segment.expect("opens"), &[7; 300]).expect("a torn write");
        nodes.run_page(0, 2, &variables);
        for name in ["config", "log.redb.bak"] {
            fs::remove_file(data.join(name)).expect("removed");
        }
        nodes.assert_back(1);
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_page_takes_back_a_node_that_imported_its_log_or_never_had_one() {
    for prepare in [Nodes::import, Nodes::join_on_fastlog] {
        for variables in [&[LOG, NEW_LOG, ("SCHEMA", "zlayer")][..], &[LOG, NEW_LOG, STATE]] {
            let nodes = Nodes::new(variables);
            prepare(&nodes, "n1", variables);
            nodes.run_page(0, 2, variables);
            nodes.assert_back(0);
        }
    }
}
