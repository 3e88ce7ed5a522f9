//! A node with a redb log and its FastLog, of which the application may have used either, and what raftlog
//! may conclude from a log that is damaged or that it cannot read.

use std::ops::RangeInclusive;

use raftlog::fastlog::format::GroupNo;
use raftlog::fastlog::{Batch, Error, FastLog, Options};
use raftlog::model::{Candidate, Entry, LogIndex, StableValue, Term};
use redb::{Database, TableDefinition};
use serde_json::Value;

use super::own_store;
use crate::support::case::Case;

const LOG: TableDefinition<'_, u64, &[u8]> = TableDefinition::new("raft_log");
const META: TableDefinition<'_, &str, u64> = TableDefinition::new("raft_meta");
const STATE: TableDefinition<'_, &str, &str> = TableDefinition::new("orders");
const TRIAL: &str = "migrate d/raft.redb d/raft.redb.fastlog --to fastlog";

/// The node `d` has the entries 1 to 100 of the terms 2 to 4, and has voted for node 3 in term 5.
fn node() -> Case {
    let case = Case::beside("unused-logs");
    case.run(0, "mv 02-json d");
    case
}

fn row(index: u64, term: u64, command: &str) -> Vec<u8> {
    format!(r#"{{"index":{index},"term":{term},"command":"set {command}={index}"}}"#).into_bytes()
}

fn write_old(case: &Case, change: impl FnOnce(&redb::WriteTransaction)) {
    let database = Database::open(case.path("d/raft.redb")).unwrap();
    let transaction = database.begin_write().unwrap();
    change(&transaction);
    transaction.commit().unwrap();
}

/// The redb build replaces the end of its log with these entries.
fn run_old(case: &Case, indexes: RangeInclusive<u64>, term: u64) {
    write_old(case, |transaction| {
        let mut log = transaction.open_table(LOG).unwrap();
        log.retain(|index, _| index < *indexes.start()).unwrap();
        for index in indexes {
            log.insert(index, row(index, term, "old").as_slice()).unwrap();
        }
        transaction.open_table(META).unwrap().insert("current_term", term).unwrap();
    });
}

fn empty_old(case: &Case) {
    case.remove("d/raft.redb");
    drop(Database::create(case.path("d/raft.redb")).unwrap());
}

fn add_order(case: &Case, order: &str) {
    write_old(case, |transaction| {
        transaction.open_table(STATE).unwrap().insert(order, "open").unwrap();
    });
}

fn start(case: &Case, layout: Option<&str>) -> Result<(FastLog, GroupNo), Error> {
    let old = case.path("d/raft.redb");
    FastLog::on_disk_replacing(case.path("d/raft.redb.fastlog"), old, layout, &Options::default())
}

fn open(case: &Case) -> (FastLog, GroupNo) {
    own_store::open_copy(&case.path("d/raft.redb.fastlog")).unwrap()
}

/// The FastLog build replaces the end of its log with these entries, and writes the HardState.
fn run_new(case: &Case, indexes: RangeInclusive<u64>, term: u64) {
    let (log, group) = open(case);
    own_store::vote(&log, group, Term(term), Some(Candidate::Id(3))).unwrap();
    let first = *indexes.start();
    let rows = Vec::from_iter(indexes.map(|index| (Term(term), row(index, term, "new"))));
    own_store::replace(&log, group, first, &rows).unwrap();
}

/// The name and the loss of each remedy in the findings of a report.
fn remedies(report: &Value) -> Vec<String> {
    let findings = report["findings"].as_array().unwrap();
    let words = findings.iter().filter_map(|finding| {
        let remedy = &finding["remedy"];
        Some(format!("{} {}", remedy["name"].as_str()?, remedy["loses"].as_str()?))
    });
    let mut words = Vec::from_iter(words);
    words.dedup();
    words
}

#[test]
fn a_trial_copy_that_the_redb_log_has_outrun_is_refused() {
    // A later leader may also leave the redb log shorter than its copy.
    for indexes in [101..=175, 99..=99] {
        let case = node();
        case.out(TRIAL);
        run_old(&case, indexes.clone(), 6);
        assert!(matches!(start(&case, None), Err(Error::Unsupported { .. })));
        for path in ["d", "d/raft.redb.fastlog"] {
            let report = case.report(0, &format!("verify {path} --before-start"));
            assert_eq!(remedies(&report), ["convert-again nothing"], "{report:#}");
            case.says(&format!("verify {path}"), 0, &["outdated"]);
        }

        case.run(0, "mv d/raft.redb.fastlog trial");
        case.out(TRIAL);
        let (log, group) = open(&case);
        assert_eq!(log.last_index(group), Some(LogIndex(*indexes.end())));
    }
}

#[test]
fn a_vote_alone_makes_a_trial_copy_outdated() {
    let case = node();
    case.out(TRIAL);
    write_old(&case, |transaction| {
        transaction.open_table(META).unwrap().insert("current_term", 6).unwrap();
    });
    assert!(matches!(start(&case, None), Err(Error::Unsupported { .. })));
    assert_eq!(remedies(&case.report(0, "verify d")), ["convert-again nothing"]);
}

#[test]
fn a_redb_log_that_was_only_opened_or_copied_has_not_changed() {
    let case = node();
    case.out(TRIAL);
    write_old(&case, |transaction| drop(transaction.open_table(LOG).unwrap()));
    case.run(0, "mv d original; cp -r original d");
    assert_eq!(remedies(&case.report(0, "verify d")), [""; 0]);
    assert_eq!(remedies(&case.report(0, "verify d --before-start")), ["retire-redb-file nothing"]);
}

fn set_old(case: &Case, key: &str, number: u64) {
    write_old(case, |transaction| {
        transaction.open_table(META).unwrap().insert(key, number).unwrap();
    });
}

/// The redb build removes its entries below `first`, and stores no purge mark.
fn purge_old(case: &Case, first: u64) {
    write_old(case, |transaction| {
        transaction.open_table(LOG).unwrap().retain(|index, _| index >= first).unwrap();
    });
}

#[test]
fn a_later_term_in_the_redb_log_is_kept() {
    let case = node();
    case.out(TRIAL);
    run_new(&case, 101..=110, 6);
    set_old(&case, "current_term", 7);
    retire_redb_file(&case);
    case.says("inspect d", 0, &["vote 3 in term 7"]);
}

#[test]
fn a_purged_log_whose_entries_were_cleaned_up_has_not_diverged() {
    let case = node();
    purge_old(&case, 41);
    set_old(&case, "last_purged_index", 40);
    set_old(&case, "last_purged_term", 2);
    set_old(&case, "commit_index", 100);
    case.out(TRIAL);
    run_new(&case, 101..=110, 5);
    purge_old(&case, 101);
    retire_redb_file(&case);
}

#[test]
fn entries_that_both_logs_have_are_no_divergence() {
    let case = node();
    case.out(TRIAL);
    run_new(&case, 101..=110, 6);
    // The entries are the first of those that the FastLog has.
    write_old(&case, |transaction| {
        let mut log = transaction.open_table(LOG).unwrap();
        log.insert(101, row(101, 6, "new").as_slice()).unwrap();
    });
    set_old(&case, "current_term", 6);
    retire_redb_file(&case);
}

#[test]
fn of_two_votes_in_one_term_the_fastlog_keeps_its_own() {
    let case = node();
    case.out(TRIAL);
    let (log, group) = open(&case);
    own_store::vote(&log, group, Term(6), Some(Candidate::Id(2))).unwrap();
    drop(log);
    // The row of the candidate stays as it was converted.
    set_old(&case, "current_term", 6);
    retire_redb_file(&case);
    case.says("inspect d", 0, &["vote 2 in term 6"]);
}

#[test]
fn only_a_shared_entry_proves_that_a_fastlog_is_not_needed() {
    let advice = |case: &Case, code| remedies(&case.report(code, "verify d/raft.redb.fastlog"));
    for conversion in ["migrate d --in-place", TRIAL] {
        let case = node();
        case.out(conversion);
        empty_old(&case);
        run_old(&case, 200..=300, 6);
        assert_eq!(advice(&case, 0), ["convert-again later-writes"]);
    }

    let case = node();
    case.out(TRIAL);
    run_old(&case, 101..=300, 6);
    purge_old(&case, 90);
    assert_eq!(advice(&case, 0), ["convert-again nothing"]);
    // Another history has other commands in the same terms.
    run_old(&case, 90..=100, 4);
    run_old(&case, 101..=300, 6);
    assert_diverged(&case);
}

#[test]
fn a_redb_log_that_a_snapshot_has_emptied_may_start_beside_its_trial_copy() {
    for term in [5, 6] {
        let case = node();
        set_old(&case, "commit_index", 90);
        case.out(TRIAL);
        purge_old(&case, 101);
        set_old(&case, "current_term", term);
        let report = case.report(0, "verify d --before-start");
        assert_eq!(remedies(&report), ["convert-again later-writes"], "{report:#}");
        assert!(start(&case, None).is_err());
    }
}

#[test]
fn the_journal_shows_that_a_fastlog_is_missing() {
    let case = node();
    case.out("migrate d --in-place");
    case.run(0, "rm d/raft.redb; cp started-empty.redb d/raft.redb; mv d/raft.redb.fastlog moved");
    assert_eq!(remedies(&case.report(3, "verify d")), ["find-log own-copy-or-later-writes"]);
    case.run(0, "mv moved d/raft.redb.fastlog");
    assert_diverged(&case);

    // A rollback by hand leaves the same journal.
    let case = node();
    case.out("migrate d --in-place");
    case.out("migrate d/raft.redb.fastlog d/raft.redb --to redb");
    case.run(0, "mv d/raft.redb.fastlog moved");
    assert_eq!(remedies(&case.report(0, "verify d")), [""; 0]);
    purge_old(&case, 101);
    case.out("verify d --before-start");
}

#[test]
fn a_missing_placeholder_is_a_note() {
    let case = node();
    case.out("migrate d --in-place");
    drop(start(&case, None).unwrap());
    assert_eq!(remedies(&case.report(0, "verify d")), [""; 0]);
    case.remove("d/raft.redb");
    case.says("verify d", 0, &["placeholder"]);
    assert_eq!(remedies(&case.report(0, "verify d --before-start")), ["keep-fastlog nothing"]);

    // A conversion side by side has never had one.
    let case = node();
    case.out(TRIAL);
    case.remove("d/raft.redb");
    assert_eq!(remedies(&case.report(0, "verify d")), [""; 0]);
}

/// Checks that the node starts only after the step that `verify` recommends.
#[track_caller]
fn retire_redb_file(case: &Case) {
    assert!(start(case, None).is_err());
    for path in ["d", "d/raft.redb.fastlog"] {
        let report = case.report(1, &format!("verify {path} --before-start"));
        assert_eq!(remedies(&report), ["retire-redb-file nothing"], "{report:#}");
    }
    case.out("migrate d --in-place --other-tables-to d/state.redb");
    case.out("verify d --before-start");
    drop(start(case, None).unwrap());
}

#[track_caller]
fn assert_diverged(case: &Case) {
    for path in ["d", "d/raft.redb.fastlog"] {
        let report = case.report(1, &format!("verify {path} --before-start"));
        assert_eq!(remedies(&report), ["choose-log own-copy-or-later-writes"], "{report:#}");
    }
}

#[test]
fn an_old_build_that_has_voted_on_an_empty_log_must_not_start() {
    for conversion in ["migrate d --in-place", TRIAL] {
        let case = node();
        case.out(conversion);
        case.run(0, "rm d/raft.redb; cp started-empty.redb d/raft.redb");
        assert_diverged(&case);
        assert!(matches!(start(&case, None), Err(Error::Unsupported { .. })));
        // The new history may grow beyond the first.
        empty_old(&case);
        run_old(&case, 1..=150, 6);
        assert_diverged(&case);
    }
}

#[test]
fn two_builds_that_have_both_appended_must_not_start() {
    let case = node();
    case.out(TRIAL);
    run_new(&case, 101..=110, 6);
    run_old(&case, 101..=105, 6);
    assert_diverged(&case);
}

#[test]
fn an_abandoned_redb_log_that_is_longer_can_be_retired() {
    let case = node();
    case.out(TRIAL);
    // A later leader leaves the FastLog shorter than the redb log.
    run_new(&case, 99..=99, 6);
    retire_redb_file(&case);
}

/// The application votes for node 2 in term 7 in the keys of its redb log, and appends in that term.
fn vote_in_keys(log: &FastLog, group: GroupNo, indexes: RangeInclusive<u64>, entry_term: u64) {
    let mut batch = Batch::new();
    for (key, number) in [("raft_meta/current_term", 7_u64), ("raft_meta/voted_for", 2)] {
        let value = StableValue::bytes(&number.to_le_bytes());
        batch.set_stable(group, key.as_bytes(), &value).unwrap();
    }
    for index in indexes {
        let row = row(index, entry_term, "new");
        batch.append(group, &[Entry::command(LogIndex(index), Term(entry_term), &row)]).unwrap();
    }
    log.write(batch).unwrap();
}

#[test]
fn the_term_and_vote_may_stay_in_the_keys_of_the_application() {
    let case = node();
    case.out("migrate d --in-place");
    let (log, group) = start(&case, None).unwrap();
    vote_in_keys(&log, group, 101..=105, 7);
    drop(log);
    case.out("verify d --before-start");
    case.says("inspect d", 0, &["vote 2 in term 7"]);
    case.run(0, "raftlog backup d d.tar; raftlog verify d.tar");
    case.out("migrate d --to redb --in-place");
    case.says("inspect d", 0, &["vote 2 in term 7"]);
}

#[test]
fn a_node_that_was_never_on_redb_may_use_those_keys_too() {
    let case = node();
    let layout = case.out("inspect d --layout");
    case.remove("d");
    let (log, group) = start(&case, Some(&layout)).unwrap();
    vote_in_keys(&log, group, 1..=5, 7);
    drop(log);
    case.out("verify d");
    case.says("inspect d", 0, &["vote 2 in term 7"]);
}

#[test]
fn a_term_below_that_of_the_entries_is_still_damage() {
    let case = node();
    case.out("migrate d --in-place");
    let (log, group) = start(&case, None).unwrap();
    vote_in_keys(&log, group, 101..=105, 8);
    drop(log);
    case.says("verify d", 1, &["R106"]);
}

fn flip(case: &Case, file: &str, text: &[u8]) {
    case.edit(file, |bytes| {
        let at = bytes.windows(text.len()).position(|window| window == text).unwrap();
        bytes[at + 1] ^= 1;
    });
}

#[test]
fn nothing_is_inferred_from_the_rows_that_damage_has_left() {
    let case = node();
    flip(&case, "d/raft.redb", b"k50=");
    let report = case.report(1, "inspect d");
    assert_eq!(report["result"]["other_contents"], serde_json::json!({}), "{report:#}");
    let printed = case.says("dump d --index 50", 1, &["the damage may hide"]);
    assert_eq!(printed.lines().filter(|line| line.starts_with("note:")).count(), 1, "{printed}");
    case.says("inspect d --entries --index 50", 0, &["the damage may hide"]);

    case.says("dump 08-purged --index 50", 0, &["only in a snapshot"]);
    flip(&case, "08-purged/raft/wal.redb", b"k5050=");
    for flags in ["--in-place", "--in-place --dry-run", "new --to fastlog"] {
        case.says(&format!("migrate 08-purged {flags}"), 1, &["R119"]);
    }
}

/// A redb file in which no search could find a log.
fn write_unreadable(case: &Case) {
    empty_old(case);
    add_order(case, "first");
}

#[test]
fn a_backup_is_restored_even_if_raftlog_finds_no_log_in_it() {
    let case = node();
    write_unreadable(&case);
    for (number, node) in ["teak-steady", "d"].into_iter().enumerate() {
        for (kind, source) in [("dir", node.to_owned()), ("file", format!("{node}/raft.redb"))] {
            let name = format!("{kind}{number}");
            case.out(&format!("backup {source} {name}.tar"));
            case.run(0, &format!("mkdir {name}; raftlog restore {name}.tar {name} --in-place"));
            case.run(0, &format!("cmp {node}/raft.redb {name}/raft.redb"));
        }
    }
}

#[test]
fn a_file_without_a_readable_log_replaces_data_only_with_consent() {
    let case = node();
    write_unreadable(&case);
    case.run(0, "raftlog backup d/raft.redb d.tar; cp d/raft.redb saved");
    // A file that is named is verified afterwards, and the warning says that this is impossible.
    for (target, code) in [("d", 0), ("d/raft.redb", 3)] {
        add_order(&case, target);
        case.run(12, &format!("raftlog restore d.tar {target} --in-place"));
        case.raftlog(code, &format!("restore d.tar {target} --in-place --allow-loss entries,vote"));
        case.run(0, "cmp saved d/raft.redb; test -f d/config.yml");
    }
    case.run(12, "raftlog restore d.tar 08-purged --in-place --allow-loss all");
}
