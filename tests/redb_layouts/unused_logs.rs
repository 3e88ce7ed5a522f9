//! A node with a redb log and its FastLog, of which the application may have used either, and what raftlog
//! may conclude from a log that is damaged or that it cannot read.

use std::ops::RangeInclusive;

use protobuf::Message;
use raft::eraftpb;
use raftlog::fastlog::format::GroupNo;
use raftlog::fastlog::{Batch, Error, FastLog, Options};
use raftlog::model::{Candidate, Entry, GroupId, LogIndex, StableValue, Term};
use redb::{Database, TableDefinition};
use serde_json::Value;

use super::own_store;
use crate::support::case::Case;
use crate::support::redb_builder::{
    Rows, openraft_json, openraft_postcard, openraft_vote, write_redb,
};
use crate::support::stores::write_bolt_log;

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

/// The FastLog build replaces the end of its log with these entries, and writes the HardState.
fn run_new(case: &Case, indexes: RangeInclusive<u64>, term: u64) {
    let (log, group) = start(case, None).unwrap();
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
        let (log, group) = start(&case, None).unwrap();
        assert_eq!(log.last_index(group), Some(LogIndex(*indexes.end())));
    }
}

#[test]
fn a_vote_alone_makes_a_trial_copy_outdated() {
    let case = node();
    case.out(TRIAL);
    drop(start(&case, None).unwrap());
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
    drop(start(&case, None).unwrap());
    assert_eq!(remedies(&case.report(0, "verify d")), [""; 0]);
}

#[test]
fn a_state_machine_may_continue_in_the_old_file() {
    let case = node();
    add_order(&case, "first");
    case.out(&format!("{TRIAL} --allow-loss other-tables"));
    add_order(&case, "second");
    drop(start(&case, None).unwrap());

    // It may also create its first table after the conversion.
    let case = node();
    case.out(TRIAL);
    run_new(&case, 101..=110, 6);
    add_order(&case, "first");
    drop(start(&case, None).unwrap());
}

#[test]
fn a_trial_copy_with_its_own_state_machine_is_refused_too() {
    let case = node();
    add_order(&case, "first");
    case.out(&format!("{TRIAL} --other-tables-to d/state.redb"));
    drop(start(&case, None).unwrap());
    run_old(&case, 101..=110, 6);
    assert!(matches!(start(&case, None), Err(Error::Unsupported { .. })));
}

/// A trial copy of each kind that has no stamp: of a file with a state machine, and by release 0.8.0.
fn trials_without_stamp() -> [Case; 2] {
    let shared = node();
    add_order(&shared, "first");
    shared.out(&format!("{TRIAL} --allow-loss other-tables"));
    [shared, Case::beside("trial-0.8.0")]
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

#[track_caller]
fn assert_refused(case: &Case) {
    assert!(matches!(start(case, None), Err(Error::Unsupported { .. })));
}

#[test]
fn an_outdated_copy_is_refused_without_a_stamp() {
    // The term stays 5, so only the entries show that the redb build has run.
    for indexes in [101..=2000, 99..=99, 100..=100] {
        for case in trials_without_stamp() {
            run_old(&case, indexes.clone(), 5);
            assert_refused(&case);
        }
    }
    for case in trials_without_stamp() {
        set_old(&case, "current_term", 6);
        assert_refused(&case);
    }
    // The candidate 5 has the same bytes as the term.
    for candidate in [77, 5] {
        for case in trials_without_stamp() {
            set_old(&case, "voted_for", candidate);
            assert_refused(&case);
        }
    }
}

#[test]
fn a_snapshot_without_a_purge_mark_makes_a_copy_outdated() {
    for case in trials_without_stamp() {
        purge_old(&case, 101);
        assert_refused(&case);
    }
    // Some stores leave their old entries.
    for case in trials_without_stamp() {
        set_old(&case, "commit_index", 100);
        drop(start(&case, None).unwrap());
        set_old(&case, "commit_index", 250);
        assert_refused(&case);
    }
}

#[test]
fn the_fastlog_build_may_remove_the_old_entries_before_its_first_append() {
    for passes_layout in [true, false] {
        for case in trials_without_stamp() {
            let text = case.out("inspect d/raft.redb --layout");
            let layout = if passes_layout { Some(text.as_str()) } else { None };
            drop(start(&case, layout).unwrap());
            case.out("migrate d/raft.redb.fastlog back.redb --to redb");
            purge_old(&case, 101);
            drop(start(&case, layout).unwrap());
        }
    }
}

#[test]
fn a_first_vote_under_a_new_key_makes_the_copy_of_a_shared_file_outdated() {
    let trial = || {
        let case = node();
        write_old(&case, |transaction| {
            transaction.open_table(META).unwrap().remove("voted_for").unwrap().unwrap();
        });
        // A table with a few rows might have the vote, and the conversion would ask.
        for order in 0..20 {
            add_order(&case, &format!("order {order}"));
        }
        case.out(&format!("{TRIAL} --allow-loss other-tables"));
        case
    };
    let case = trial();
    set_old(&case, "last_applied", 100);
    drop(start(&case, None).unwrap());
    set_old(&case, "voted_for", 2);
    assert_refused(&case);

    let case = trial();
    set_new(&case, "raft_meta/voted_for", &2_u64.to_le_bytes());
    drop(start(&case, None).unwrap());
}

#[test]
fn the_fastlog_build_may_vote_in_its_keys_before_its_first_append() {
    for (key, number) in [("raft_meta/voted_for", 5_u64), ("raft_meta/current_term", 6)] {
        for case in trials_without_stamp() {
            set_new(&case, key, &number.to_le_bytes());
            drop(start(&case, None).unwrap());
        }
    }
}

fn set_new(case: &Case, key: &str, value: &[u8]) {
    let (log, group) = start(case, None).unwrap();
    let mut batch = Batch::new();
    batch.set_stable(group, key.as_bytes(), &StableValue::bytes(value)).unwrap();
    log.write(batch).unwrap();
}

/// A trial copy of a file with these `rows`, one record, and a state machine that has changed since.
fn shared_trial(rows: Rows, key: &'static str, value: Vec<u8>) -> Case {
    let case = Case::empty();
    case.run(0, "mkdir d");
    write_redb(&case.path("d/raft.redb"), &[("raft_log", rows)], &[("meta", vec![(key, value)])]);
    add_order(&case, "first");
    case.out(&format!("{TRIAL} --allow-loss other-tables"));
    add_order(&case, "second");
    drop(start(&case, None).unwrap());
    case
}

fn set_old_record(case: &Case, key: &str, value: &[u8]) {
    write_old(case, |transaction| {
        let records = TableDefinition::<&str, &[u8]>::new("meta");
        transaction.open_table(records).unwrap().insert(key, value).unwrap();
    });
}

#[test]
fn a_vote_in_any_encoding_makes_the_copy_of_a_shared_file_outdated() {
    let in_json = [(3, 1), (4, 1), (3, 2)].map(|(term, node)| openraft_vote(term, node));
    let in_postcard = [[3, 1, 1], [4, 1, 1], [3, 2, 1]].map(Vec::from);
    for (rows, [first, later @ ..]) in
        [(openraft_json(20), in_json), (openraft_postcard(20), in_postcard)]
    {
        let trial = || shared_trial(rows.clone(), "vote", first.clone());
        for vote in later {
            let case = trial();
            set_old_record(&case, "vote", &vote);
            assert_refused(&case);

            let case = trial();
            set_new(&case, "vote", &vote);
            drop(start(&case, None).unwrap());
        }
    }
}

/// Removes from the note of the FastLog the checksums of the records, which release 0.8.0 did not write.
fn forget_checksums(case: &Case) {
    let (log, group) = start(case, None).unwrap();
    let state = log.state(group).unwrap();
    let mut note: Value = serde_json::from_slice(&state.note).unwrap();
    note.as_object_mut().unwrap().remove("leftovers").unwrap();
    let note = note.to_string();
    let mut batch = Batch::new();
    batch.name_group(group, &GroupId::Unnamed, state.schema.as_deref(), note.as_bytes()).unwrap();
    log.write(batch).unwrap();
}

#[test]
fn a_binary_vote_of_openraft_is_compared_without_its_checksum() {
    // The term 300 takes two bytes in postcard.
    for later in [vec![4, 1, 1], vec![3, 2, 1], vec![0xac, 2, 1, 1]] {
        let case = shared_trial(openraft_postcard(20), "vote", vec![3, 1, 1]);
        forget_checksums(&case);
        drop(start(&case, None).unwrap());
        set_old_record(&case, "vote", &later);
        assert_refused(&case);
    }
}

#[test]
fn the_commit_index_in_a_hard_state_is_no_vote() {
    let hard_state = |term, vote, commit| {
        eraftpb::HardState { term, vote, commit, ..Default::default() }.write_to_bytes().unwrap()
    };
    let row = |index| {
        let data = b"set x".to_vec().into();
        let entry = eraftpb::Entry { index, term: 3, data, ..Default::default() };
        (index, entry.write_to_bytes().unwrap())
    };
    for later in [hard_state(5, 0, 18), hard_state(4, 2, 18), hard_state(4, 0, 250)] {
        let case = shared_trial((1..=20).map(row).collect(), "hard_state", hard_state(4, 0, 18));
        set_old_record(&case, "hard_state", &hard_state(4, 0, 20));
        drop(start(&case, None).unwrap());
        set_old_record(&case, "hard_state", &later);
        assert_refused(&case);
    }
}

#[test]
fn a_fastlog_in_use_is_refused_once_the_redb_build_has_run_too() {
    for last in [105, 110, 120] {
        let case = node();
        case.out(TRIAL);
        run_new(&case, 101..=110, 6);
        run_old(&case, 101..=last, 6);
        assert_refused(&case);
    }
    let case = node();
    case.out(TRIAL);
    run_new(&case, 101..=110, 6);
    set_old(&case, "current_term", 7);
    assert_refused(&case);
    assert_diverged(&case);
}

#[test]
fn a_state_machine_may_write_to_the_old_file_at_any_time() {
    let stamped = node();
    stamped.out(TRIAL);
    for case in trials_without_stamp().into_iter().chain([stamped]) {
        add_order(&case, "second");
        set_old(&case, "last_applied", 100);
        let database = Database::open(case.path("d/raft.redb")).unwrap();
        let (log, group) = start(&case, None).unwrap();
        vote_in_keys(&log, group, 101..=105, 7);
        drop((log, database));
        run_new(&case, 99..=110, 8);
        add_order(&case, "third");
        drop(start(&case, None).unwrap());
        // The application frees the space of its old entries.
        for first in [50, 101] {
            purge_old(&case, first);
            drop(start(&case, None).unwrap());
        }
    }
}

#[test]
fn the_fastlog_build_may_count_its_starts_in_the_old_file() {
    let case = node();
    case.out(TRIAL);
    drop(start(&case, None).unwrap());
    set_old(&case, "boots", 2);
    drop(start(&case, None).unwrap());
    run_old(&case, 101..=101, 5);
    assert_refused(&case);
}

#[test]
fn a_trial_start_hides_no_vote_under_an_unknown_key() {
    let case = node();
    write_old(&case, |transaction| {
        transaction.open_table(META).unwrap().remove("voted_for").unwrap().unwrap();
    });
    case.out(TRIAL);
    drop(start(&case, None).unwrap());
    set_old(&case, "chosen", 2);
    assert_refused(&case);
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
    case.out("verify d/raft.redb.fastlog --before-start");
    drop(start(&case, None).unwrap());

    // A snapshot may also leave the purge mark as it was.
    set_old(&case, "commit_index", 250);
    case.run(1, "raftlog verify d/raft.redb.fastlog --before-start");
}

#[test]
fn an_application_may_keep_its_term_and_vote_in_the_old_file() {
    let case = node();
    case.out(TRIAL);
    let (log, group) = start(&case, None).unwrap();
    own_store::replace(&log, group, 101, &[(Term(5), row(101, 5, "new"))]).unwrap();
    drop(log);
    set_old(&case, "current_term", 6);
    set_old(&case, "voted_for", 2);
    drop(start(&case, None).unwrap());
}

#[test]
fn two_votes_in_one_term_are_a_divergence() {
    let case = node();
    case.out(TRIAL);
    run_new(&case, 101..=110, 6);
    // The entries are the first of those that the FastLog has, so only the vote is at stake.
    write_old(&case, |transaction| {
        let mut log = transaction.open_table(LOG).unwrap();
        log.insert(101, row(101, 6, "new").as_slice()).unwrap();
    });
    set_old(&case, "current_term", 6);
    case.out("verify d --before-start");
    set_old(&case, "voted_for", 2);
    assert_diverged(&case);
}

#[test]
fn two_votes_without_an_entry_are_a_divergence() {
    let case = node();
    case.out(TRIAL);
    let (log, group) = start(&case, None).unwrap();
    own_store::vote(&log, group, Term(6), Some(Candidate::Id(2))).unwrap();
    drop(log);
    // The row of the candidate stays as it was converted.
    set_old(&case, "current_term", 6);
    assert_refused(&case);
    assert_diverged(&case);
}

#[test]
fn logs_with_other_keys_are_compared_too() {
    const ROWS: TableDefinition<'_, &[u8], &[u8]> = TableDefinition::new("raft_log");
    let keys: [fn(u64) -> Vec<u8>; 4] = [
        |index| index.to_be_bytes().to_vec(),
        |index| index.to_le_bytes().to_vec(),
        |index| format!("log/{index:020}").into_bytes(),
        |index| format!("log/{index}").into_bytes(),
    ];
    for key in keys {
        let case = node();
        let append = |indexes: RangeInclusive<u64>| {
            write_old(&case, |transaction| {
                let mut log = transaction.open_table(ROWS).unwrap();
                for index in indexes {
                    log.insert(key(index).as_slice(), row(index, 5, "old").as_slice()).unwrap();
                }
            });
        };
        write_old(&case, |transaction| assert!(transaction.delete_table(LOG).unwrap()));
        append(1..=300);
        add_order(&case, "first");
        case.out(&format!("{TRIAL} --allow-loss other-tables"));
        add_order(&case, "second");
        drop(start(&case, None).unwrap());
        append(301..=301);
        assert_refused(&case);
    }
}

#[test]
fn a_log_in_the_encoding_of_hashicorp_is_compared_too() {
    let case = Case::empty();
    write_bolt_log(&case.path("earlier.db"), &[(1, 1), (2, 1)]);
    write_bolt_log(&case.path("later.db"), &[(1, 1), (2, 1), (3, 1)]);
    case.run(0, "mkdir d; raftlog migrate earlier.db d/raft.redb --to redb");
    add_order(&case, "first");
    case.out(&format!("{TRIAL} --allow-loss other-tables"));
    drop(start(&case, None).unwrap());
    case.run(0, "rm d/raft.redb; raftlog migrate later.db l.redb --to redb; mv l.redb d/raft.redb");
    assert_refused(&case);
}

#[test]
fn a_redb_log_with_only_the_writes_of_the_fastlog_does_not_prevent_a_start() {
    let case = node();
    case.out("migrate d --in-place");
    run_new(&case, 101..=110, 6);
    case.out("migrate d/raft.redb.fastlog d/raft.redb --to redb");
    run_new(&case, 111..=120, 7);
    drop(start(&case, None).unwrap());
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
        assert_refused(&case);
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
fn an_abandoned_redb_log_does_not_prevent_a_start() {
    let case = node();
    case.out(TRIAL);
    // A later leader leaves the FastLog shorter than the redb log.
    run_new(&case, 99..=99, 6);
    case.out("verify d --before-start");
    assert_eq!(remedies(&case.report(0, "verify d/raft.redb.fastlog")), [""; 0]);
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
