//! Tests of `migrate --other-tables-to` and `--other-tables-from`. The redb crates open the results
//! with typed tables, as the program would.

use std::cmp::Ordering;
use std::fs;
use std::ops::ControlFlow;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::support::opening::open;
use raftlog::event::Unobserved;
use raftlog::migrate::{self, RealTargets};
use raftlog::model::LogState;
use raftlog::store::redb::other_tables::{LogView, split};
use raftlog::store::target::Target;
use raftlog::store::{Format, OpenOptions, StoreError};
use raftlog::vfs::Fs;
use raftlog::vfs::os::{OsClock, OsFs};
use serde_json::{Value, json};
use tempfile::TempDir;

use super::migrate_after_dry_run;
use crate::support::redb_builder::{
    file_format, openraft_json, openraft_vote, write_redb, write_redb_format_2,
};
use crate::support::{self, archives, names_in, text};

/// The file of a node on zlayer-consensus, with 150 writes in its table `state_machine`.
fn field_case() -> (TempDir, PathBuf) {
    let dir = tempfile::tempdir().unwrap();
    archives::unpack("1-shared-file", dir.path());
    let log = dir.path().join("n1/log.redb");
    (dir, log)
}

/// Migrates, verifies, and runs the checks that `migrate` suggests.
fn migrate_and_check(from: &Path, to: &Path, flags: &[&str]) {
    let command = [&["migrate", text(from), text(to)], flags].concat();
    support::succeed(&[&command[..], &["--dry-run"]].concat());
    let (_, next) = support::expect_exit(0, &command);
    support::succeed(&["verify", text(to)]);
    let checks = next.lines().filter(|line| !line.contains("--in-place"));
    for (_, command) in checks.filter_map(|line| line.split_once("raftlog ")) {
        support::succeed(&command.split(' ').collect::<Vec<_>>());
    }
}

/// A new path with this name, alone in a directory.
fn place(dir: &TempDir, name: &str) -> PathBuf {
    let parent = dir.path().join(format!("for-{name}"));
    fs::create_dir(&parent).unwrap();
    parent.join(name)
}

/// Splits `source`, and returns the FastLog and the file with the other tables.
fn split_off(dir: &TempDir, source: &Path) -> (PathBuf, PathBuf) {
    let (log, state) = (place(dir, "log"), place(dir, "state"));
    migrate_and_check(source, &log, &["--to", "fastlog", "--other-tables-to", text(&state)]);
    (log, state)
}

fn join(log: &Path, state: &Path, joined: PathBuf) -> PathBuf {
    let before = fs::read(state).unwrap();
    migrate_and_check(log, &joined, &["--to", "redb", "--other-tables-from", text(state)]);
    assert!(fs::read(state).unwrap() == before, "the file was written");
    joined
}

/// Asserts that the migration is refused for exactly this loss. Returns the error.
fn refused_for(loss: &str, from: &Path, to: &Path, flags: &[&str]) -> Value {
    let (code, done) = migrate_after_dry_run(from, to, flags);
    assert_eq!(code, 12, "{done}");
    let losses = done["result"]["plan"]["losses"].as_array().unwrap();
    let refused = losses.iter().filter(|loss| loss["accepted"] == false);
    assert_eq!(refused.map(|loss| &loss["name"]).collect::<Vec<_>>(), [loss], "{done}");
    assert!(!to.exists());
    done["error"].clone()
}

fn first_hint(error: &Value) -> &str {
    error["hint"].as_str().unwrap_or_else(|| panic!("{error}"))
}

fn log_id(index: u64) -> Vec<u8> {
    json!({"leader_id": {"term": 3, "node_id": 1}, "index": index}).to_string().into_bytes()
}

/// A key type of the program, which sorts in descending order.
#[derive(Debug)]
struct Descending;

// This is a macro because the two redb versions share no traits.
macro_rules! program {
    ($module:ident, $redb:ident, $($readable:ident)?) => {
        mod $module {
            use super::*;
            use $redb::{
                Database, MultimapTableDefinition, ReadableMultimapTable, ReadableTable,
                ReadableTableMetadata, TableDefinition, TableHandle, $($readable)?
            };

            impl $redb::Value for Descending {
                type SelfType<'a> = &'a str;
                type AsBytes<'a> = &'a str;

                fn fixed_width() -> Option<usize> {
                    None
                }

                fn from_bytes<'a>(data: &'a [u8]) -> &'a str
                where
                    Self: 'a,
                {
                    str::from_utf8(data).unwrap()
                }

                fn as_bytes<'a, 'b: 'a>(value: &'a &'b str) -> &'a str {
                    value
                }

                fn type_name() -> $redb::TypeName {
                    $redb::TypeName::new("program::Descending")
                }
            }

            impl $redb::Key for Descending {
                fn compare(one: &[u8], other: &[u8]) -> Ordering {
                    other.cmp(one)
                }
            }

            const LOG: TableDefinition<u64, &[u8]> = TableDefinition::new("raft_log");
            const META: TableDefinition<&str, &[u8]> = TableDefinition::new("raft_meta");
            const OWN: TableDefinition<Descending, Vec<u8>> = TableDefinition::new("own");
            const PAIRS: TableDefinition<(u32, &str), Option<u64>> = TableDefinition::new("pairs");
            const EMPTY: TableDefinition<i128, ()> = TableDefinition::new("empty");
            const TAGS: MultimapTableDefinition<&str, u64> = MultimapTableDefinition::new("tags");

            /// Writes a log of 2,000 entries, and a state machine that has applied 10.
            pub fn start(database: &Database) {
                let transaction = database.begin_write().unwrap();
                {
                    let mut log = transaction.open_table(LOG).unwrap();
                    for (index, entry) in openraft_json(2_000) {
                        log.insert(index, &*entry).unwrap();
                    }
                    let mut meta = transaction.open_table(META).unwrap();
                    meta.insert("vote", &*openraft_vote(3, 1)).unwrap();
                    meta.insert("committed", &*log_id(2_000)).unwrap();
                    meta.insert("last_membership", &b"{}"[..]).unwrap();
                }
                transaction.commit().unwrap();
                apply(database, 10);
            }

            pub fn apply(database: &Database, index: u64) {
                let transaction = database.begin_write().unwrap();
                {
                    transaction.open_table(EMPTY).unwrap();
                    transaction.open_table(META).unwrap().insert("last_applied", &*log_id(index)).unwrap();
                    let mut own = transaction.open_table(OWN).unwrap();
                    let mut pairs = transaction.open_table(PAIRS).unwrap();
                    let mut tags = transaction.open_multimap_table(TAGS).unwrap();
                    tags.insert("few", index).unwrap();
                    // Enough rows for trees of several pages, also below one key of the multimap.
                    for n in index * 1_000..index * 1_000 + 700 {
                        own.insert(&*format!("key {n}"), vec![7; 20]).unwrap();
                        pairs.insert((7, &*n.to_string()), Some(n)).unwrap();
                        tags.insert("many", n).unwrap();
                    }
                }
                transaction.commit().unwrap();
            }

            /// What the program reads: its state, the keys of `raft_meta`, and the number of entries.
            pub fn read(path: &Path) -> (Vec<String>, Vec<String>, Option<u64>) {
                let copy = tempfile::NamedTempFile::new().unwrap();
                fs::copy(path, &copy).unwrap();
                let mut database = Database::open(&copy).unwrap();
                assert!(database.check_integrity().unwrap());
                let transaction = database.begin_read().unwrap();
                assert_eq!(transaction.open_table(EMPTY).unwrap().len().unwrap(), 0);
                let (own, meta) = (transaction.open_table(OWN).unwrap(), transaction.open_table(META).unwrap());
                let mut state = vec![format!("{:?}", meta.get("last_applied").unwrap().unwrap().value())];
                for (key, value) in own.iter().unwrap().map(Result::unwrap) {
                    assert!(own.get(key.value()).unwrap().is_some(), "the order of the keys");
                    state.push(format!("{} {:?}", key.value(), value.value()));
                }
                for (key, value) in transaction.open_table(PAIRS).unwrap().iter().unwrap().map(Result::unwrap) {
                    state.push(format!("{:?} {:?}", key.value(), value.value()));
                }
                let tags = transaction.open_multimap_table(TAGS).unwrap();
                for (key, values) in tags.iter().unwrap().map(Result::unwrap) {
                    state.extend(values.map(|value| format!("{} {}", key.value(), value.unwrap().value())));
                }
                let keys = meta.iter().unwrap().map(|row| row.unwrap().0.value().to_owned()).collect();
                let has_log = transaction.list_tables().unwrap().any(|table| table.name() == LOG.name());
                (state, keys, has_log.then(|| transaction.open_table(LOG).unwrap().len().unwrap()))
            }
        }
    };
}

program!(on_redb_2, redb2,);
program!(on_redb_5, redb, ReadableDatabase);

type Read = fn(&Path) -> (Vec<String>, Vec<String>, Option<u64>);

/// Splits `source`, lets the program go on, and joins the log with each of the two files.
fn there_and_back(dir: &TempDir, source: &Path, read: Read, go_on: fn(&Path)) -> PathBuf {
    let (bytes, before) = (fs::read(source).unwrap(), read(source));
    let (log, state) = split_off(dir, source);
    assert!(fs::read(source).unwrap() == bytes, "the source was written");
    let keys = ["last_applied", "last_membership"].map(str::to_owned).to_vec();
    assert_eq!(read(&state), (before.0.clone(), keys, None));
    assert_eq!(file_format(&state), file_format(source));
    go_on(&state);
    let later = read(&state).0;
    assert_ne!(later, before.0);
    let joined = join(&log, &state, place(dir, "joined"));
    assert_eq!(read(&joined), (later, before.1.clone(), Some(2_000)));
    assert_eq!(file_format(&joined), file_format(source));
    // Another file is accepted only in place of a missing one.
    let aside = place(dir, "aside");
    fs::rename(&state, &aside).unwrap();
    assert_eq!(read(&join(&log, source, place(dir, "with-stale-log"))), before);
    fs::rename(&aside, &state).unwrap();
    state
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn tables_of_any_type_survive_in_the_file_of_redb_2() {
    for is_format_3 in [false, true] {
        let dir = tempfile::tempdir().unwrap();
        let source = place(&dir, "source");
        let mut builder = redb2::Database::builder();
        on_redb_2::start(&builder.create_with_file_format_v3(is_format_3).create(&source).unwrap());
        let go_on = |path: &Path| on_redb_2::apply(&redb2::Database::open(path).unwrap(), 20);
        there_and_back(&dir, &source, on_redb_2::read, go_on);
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn tables_of_any_type_survive_in_the_file_of_redb_5_even_if_redb_2_created_it() {
    for is_upgraded in [false, true] {
        let dir = tempfile::tempdir().unwrap();
        let source = place(&dir, "source");
        if is_upgraded {
            redb2::Database::builder().create_with_file_format_v3(true).create(&source).unwrap();
        }
        on_redb_5::start(&redb::Database::create(&source).unwrap());
        let go_on = |path: &Path| on_redb_5::apply(&redb::Database::open(path).unwrap(), 20);
        there_and_back(&dir, &source, on_redb_5::read, go_on);
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_file_that_was_not_closed_is_split_and_keeps_its_savepoint() {
    macro_rules! case {
        ($module:ident, $redb:ident) => {{
            let dir = tempfile::tempdir().unwrap();
            let (live, source) = (place(&dir, "live"), place(&dir, "source"));
            let database = $redb::Database::create(&live).unwrap();
            $module::start(&database);
            let transaction = database.begin_write().unwrap();
            let savepoint = transaction.persistent_savepoint().unwrap();
            transaction.commit().unwrap();
            $module::apply(&database, 11);
            fs::copy(&live, &source).unwrap();
            let go_on = |path: &Path| $module::apply(&$redb::Database::open(path).unwrap(), 20);
            let state = there_and_back(&dir, &source, $module::read, go_on);
            let database = $redb::Database::open(state).unwrap();
            let transaction = database.begin_write().unwrap();
            assert!(transaction.list_persistent_savepoints().unwrap().eq([savepoint]));
        }};
    }
    case!(on_redb_2, redb2);
    case!(on_redb_5, redb);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_state_machine_of_a_real_node_leaves_and_comes_back() {
    use redb2::{ReadableTable, TableHandle};
    let (dir, source) = field_case();
    let rows = |path: &Path| {
        let copy = tempfile::NamedTempFile::new().unwrap();
        fs::copy(path, &copy).unwrap();
        let database = redb2::Database::open(&copy).unwrap();
        let transaction = database.begin_read().unwrap();
        let mut rows = Vec::new();
        for name in ["meta", "state_machine"] {
            let table = transaction.open_table(redb2::TableDefinition::<&str, &[u8]>::new(name));
            for (key, value) in table.unwrap().iter().unwrap().map(Result::unwrap) {
                rows.push((format!("{name}/{}", key.value()), value.value().to_vec()));
            }
        }
        let has_log = transaction.list_tables().unwrap().any(|table| table.name() == "log_entries");
        (rows, has_log)
    };
    let error = refused_for("other-tables", &source, &place(&dir, "none"), &["--to", "fastlog"]);
    assert!(first_hint(&error).contains(" --other-tables-to "), "{error}");
    let (log, state) = split_off(&dir, &source);
    let (mut expected, _) = rows(&source);
    assert_eq!(rows(&join(&log, &state, place(&dir, "joined"))), (expected.clone(), true));
    expected
        .retain(|(key, _)| !["meta/vote", "meta/committed", "meta/last_purged"].contains(&&**key));
    assert!(expected.iter().any(|(key, _)| key == "meta/last_applied"));
    assert_eq!(rows(&state), (expected, false));
    assert!(!support::succeed(&["inspect", "--state", text(&log)]).contains("last_applied"));

    let back = place(&dir, "back");
    let aside = place(&dir, "aside");
    fs::rename(&state, &aside).unwrap();
    let error = refused_for("state-machine", &log, &back, &["--to", "redb"]);
    fs::rename(&aside, &state).unwrap();
    assert!(first_hint(&error).contains("--other-tables-from"), "{error}");
    migrate_and_check(&log, &back, &["--to", "redb", "--allow-loss", "state-machine"]);
}

/// Copies a FastLog without the notes of its groups, as earlier releases wrote it.
fn without_notes(log: &Path, to: PathBuf) -> PathBuf {
    let fs: Arc<dyn Fs> = Arc::new(OsFs);
    let opened = open(&fs, &OsClock, log, &OpenOptions::default()).unwrap();
    let clear = |_: &_, state| LogState { note: Default::default(), ..state };
    let store = LogView::new(opened.store.as_ref(), clear).unwrap();
    let source = migrate::Source { store: &store, path: log, snapshots: None };
    let target = Target::check(Arc::clone(&fs), &to, false).unwrap();
    let (options, targets) =
        (migrate::Options::to(Format::FastLog), RealTargets { fs: &fs, clock: &OsClock });
    migrate::run(source, target, &options, &targets, &OsClock, &mut Unobserved).unwrap();
    to
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_rollback_that_claims_applied_entries_without_their_state_is_refused() {
    let (dir, source) = field_case();
    let (log, back) = (place(&dir, "log"), place(&dir, "back"));
    migrate_and_check(&source, &log, &["--to", "fastlog", "--allow-loss", "other-tables"]);
    let earlier = without_notes(&log, place(&dir, "earlier"));
    let unrelated = place(&dir, "unrelated");
    write_redb_format_2(&unrelated, &[("users", vec![(1, b"ada".to_vec())])], &[]);
    for (log, name) in [(&log, "joined"), (&earlier, "joined-earlier")] {
        let error = refused_for(
            "state-machine",
            log,
            &back,
            &["--to", "redb", "--allow-loss", "other-tables"],
        );
        assert!(error["message"].as_str().unwrap().contains("up to 155 are applied"), "{error}");
        assert!(first_hint(&error).contains("--other-tables-from"), "{error}");
        refused_for(
            "state-machine",
            log,
            &back,
            &["--to", "redb", "--other-tables-from", text(&unrelated)],
        );
        let joined = join(log, &source, place(&dir, name));
        support::succeed(&["diff", text(&source), text(&joined)]);
        assert!(support::succeed(&["inspect", text(&joined)]).contains("state_machine"));
    }
}

/// A file with the entries after `purged`, and a state machine that has applied up to `applied`.
fn write_node(path: &Path, purged: u64, (key, applied): (&'static str, Vec<u8>), has_table: bool) {
    let entries = openraft_json(50).split_off(purged as usize);
    let mut tables = vec![("raft_log", entries)];
    tables.extend(has_table.then(|| ("kv", vec![(1, b"one".to_vec())])));
    let mut keys = vec![("vote", openraft_vote(3, 1)), (key, applied)];
    keys.extend((purged > 0).then(|| ("last_purged", log_id(purged))));
    write_redb(path, &tables, &[("raft_meta", keys)]);
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn only_a_claim_whose_tables_are_gone_stops_the_rollback() {
    let cases = [
        ("last_applied", log_id(9), false, 0),
        ("last_applied", b"null".to_vec(), true, 0),
        ("applied_by", b"ada".to_vec(), true, 0),
        ("lastAppliedLog", log_id(9), true, 12),
        ("applied-index", 9u64.to_be_bytes().to_vec(), true, 12),
    ];
    for (key, value, has_table, expected) in cases {
        let dir = tempfile::tempdir().unwrap();
        let (source, log) = (place(&dir, "source"), place(&dir, "log"));
        write_node(&source, 0, (key, value), has_table);
        migrate_and_check(&source, &log, &["--to", "fastlog", "--allow-loss", "other-tables"]);
        let (code, done) = migrate_after_dry_run(&log, &place(&dir, "back"), &["--to", "redb"]);
        assert_eq!(code, expected, "{key}: {done}");
    }
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn keys_of_the_file_win_unless_the_log_cannot_continue_its_state() {
    let dir = tempfile::tempdir().unwrap();
    let [source, stale, current, log, back] =
        ["source", "stale", "current", "log", "back"].map(|name| place(&dir, name));
    for (path, purged, applied) in [(&source, 30, 40), (&stale, 0, 29), (&current, 0, 30)] {
        write_node(path, purged, ("last_applied", log_id(applied)), true);
    }
    migrate_and_check(&source, &log, &["--to", "fastlog", "--allow-loss", "other-tables"]);
    let flags = ["--to", "redb", "--other-tables-from", text(&stale)];
    let error = refused_for("stale-state-machine", &log, &back, &flags);
    let message = error["message"].as_str().unwrap();
    assert!(message.contains("up to 29 are applied") && message.ends_with("up to 30"), "{message}");
    let allowed = ["migrate", text(&log), text(&back), "--allow-loss", "stale-state-machine"];
    support::succeed(&[&allowed[..], &flags].concat());
    assert!(support::expect_exit(3, &["verify", text(&back)]).0.contains("R118"));

    let (apart, unused) = (place(&dir, "apart"), place(&dir, "unused"));
    write_redb(&apart, &[], &[("sm_meta", vec![("last_applied_log", log_id(29))])]);
    let flags = ["--to", "redb", "--other-tables-from", text(&apart)];
    refused_for("stale-state-machine", &log, &unused, &flags);

    let joined = join(&log, &current, place(&dir, "joined"));
    // The stale entries 1 to 30 are gone, and only the key differs.
    let difference = support::json(1, &["diff", "--json", text(&current), text(&joined)]);
    assert_eq!(difference["result"]["groups"][0]["only_a"], 30);
    let difference = support::json(1, &["diff", "--json", text(&source), text(&joined)]);
    assert_eq!(difference["result"]["first_difference"]["field"], "state:last_applied");
    support::succeed(&["diff", text(&source), text(&joined), "--ignore", "state:last_applied"]);
}

#[test]
fn each_group_keeps_its_keys_and_a_table_with_the_name_of_a_log_stays() {
    let dir = tempfile::tempdir().unwrap();
    let source = place(&dir, "source");
    let keys = |applied| vec![("vote", openraft_vote(3, 1)), ("last_applied", log_id(applied))];
    let index = vec![(1, b"no entry".to_vec())];
    let tables = [("log-1", openraft_json(20)), ("log-2", openraft_json(30)), ("log-index", index)];
    write_redb(&source, &tables, &[("meta-1", keys(5)), ("meta-2", keys(6))]);
    let (log, state) = split_off(&dir, &source);
    let joined = join(&log, &state, place(&dir, "joined"));
    support::succeed(&["diff", text(&source), text(&joined)]);
    assert!(support::succeed(&["inspect", text(&joined)]).contains("log-index"));
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn the_log_of_every_project_is_split_and_joined() {
    let mut count = 0;
    for archive in ["redb-real", "redb-schema", "redb-empty"] {
        for name in support::redb_names(archive) {
            let (source, dir) = (support::redb(archive, &name), tempfile::tempdir().unwrap());
            if support::run_json(&["verify", text(&source)]).0 != 0 {
                continue;
            }
            let (log, state) = split_off(&dir, &source);
            let joined = join(&log, &state, place(&dir, "joined"));
            support::succeed(&["diff", text(&source), text(&joined)]);
            count += 1;
        }
    }
    assert!(count >= 10, "{count} files");
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_file_that_is_in_use_damaged_or_missing_is_not_joined() {
    let dir = tempfile::tempdir().unwrap();
    let (source, back) = (place(&dir, "source"), place(&dir, "back"));
    on_redb_5::start(&redb::Database::create(&source).unwrap());
    let (log, state) = split_off(&dir, &source);
    let exit_with = |file: &Path| {
        let code = migrate_after_dry_run(
            &log,
            &back,
            &["--to", "redb", "--other-tables-from", text(file)],
        )
        .0;
        assert_eq!(names_in(back.parent().unwrap()), [""; 0]);
        code
    };
    let database = redb::Database::open(&state).unwrap();
    assert_eq!(exit_with(&state), 11);
    drop(database);
    for no_redb_file in [dir.path().join("missing"), log.clone(), log.join("00000001.seg")] {
        assert_eq!(exit_with(&no_redb_file), 10, "{no_redb_file:?}");
    }
    // One value in an ordinary table, and two neighbouring values of a key in the multimap.
    let sound = fs::read(&state).unwrap();
    for value in [b"key 10500".to_vec(), [10_500u64, 10_501].map(u64::to_le_bytes).concat()] {
        let mut bytes = sound.clone();
        for (at, _) in sound.windows(value.len()).enumerate().filter(|(_, found)| *found == value) {
            bytes[at] ^= 1;
        }
        fs::write(&state, bytes).unwrap();
        assert_eq!(exit_with(&state), 1);
    }
}

#[test]
fn a_refused_split_writes_neither_target() {
    let (dir, source) = field_case();
    let log = place(&dir, "log");
    let [taken, partial] = ["taken", "log.partial"].map(|name| log.with_file_name(name));
    fs::write(&taken, "data").unwrap();
    for file in [&taken, &log, &partial, &source] {
        let flags = ["--to", "fastlog", "--other-tables-to", text(file)];
        assert_eq!(migrate_after_dry_run(&source, &log, &flags).0, 12, "{file:?}");
        assert_eq!(names_in(log.parent().unwrap()), ["taken"]);
    }
    let state = log.with_file_name("state");
    for (to, flag) in [("redb", "--other-tables-to"), ("fastlog", "--other-tables-from")] {
        support::expect_exit(
            2,
            &["migrate", text(&source), text(&log), "--to", to, flag, text(&state)],
        );
    }
    let groups = place(&dir, "groups");
    fs::create_dir(&groups).unwrap();
    for name in ["group-1.redb", "group-2.redb"] {
        fs::copy(&source, groups.join(name)).unwrap();
    }
    let flags = [
        "--to",
        "fastlog",
        "--other-tables-to",
        text(&state),
        "--redb-file-pattern",
        "group-{}.redb",
    ];
    let (code, done) = migrate_after_dry_run(&groups, &log, &flags);
    assert!(
        code == 12 && done["error"]["message"].as_str().unwrap().contains("in a separate file"),
        "{done}"
    );
}

#[test]
#[cfg_attr(below_ci, ignore = "needs RAFTLOG_TESTS=ci")]
fn a_split_stops_at_any_step_and_frees_the_space_of_the_log() {
    let dir = tempfile::tempdir().unwrap();
    let (source, state) = (place(&dir, "source"), place(&dir, "state"));
    let long = |(index, entry): (u64, Vec<u8>)| {
        let padded = String::from_utf8(entry).unwrap().replace("set", &"x".repeat(3_000));
        (index, padded.into_bytes())
    };
    let tables = [
        ("raft_log", openraft_json(700).into_iter().map(long).collect()),
        ("kv", vec![(1, vec![1])]),
    ];
    write_redb(&source, &tables, &[("raft_meta", vec![("vote", openraft_vote(3, 1))])]);
    let fs: Arc<dyn Fs> = Arc::new(OsFs);
    let store = open(&fs, &OsClock, &source, &OpenOptions::default()).unwrap().store;
    // The steps of a MiB are those that copy the file, and those in which redb works on it.
    for steps in 0.. {
        let mut seen = 0;
        let mut stop = |bytes: u64| {
            seen += u32::from(bytes >= 1 << 20);
            if seen > steps { ControlFlow::Break(()) } else { ControlFlow::Continue(()) }
        };
        match split(
            store.as_ref(),
            Target::check(Arc::clone(&fs), &state, false).unwrap(),
            &mut stop,
        ) {
            Err(StoreError::Stopped) => assert_eq!(names_in(state.parent().unwrap()), [""; 0]),
            Err(error) => panic!("after {steps} steps: {error}"),
            Ok(sealed) => {
                let source_bytes = fs::metadata(&source).unwrap().len();
                assert!(u64::from(steps) > source_bytes >> 20, "{steps} steps");
                assert!(sealed.bytes < source_bytes / 4, "{} bytes", sealed.bytes);
                return;
            }
        }
    }
}
