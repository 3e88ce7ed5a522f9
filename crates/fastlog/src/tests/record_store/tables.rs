//! An example for each rule about rows and keys.

use super::*;
use crate::format::{OWN_RECORDS_SCHEMA, TEXT_MAX};
use raftlog_model::LogState;

/// A store with the rows 11 to 20, in term 1.
fn with_ten_rows() -> (SimFs, RecordStore) {
    let (fs, store) = new_store(&options());
    store.store_rows(rows(11..=20, 1)).expect("stored");
    (fs, store)
}

fn hole(outcome: Result<(), RecordError>) -> (u64, u64) {
    match outcome {
        Err(RecordError::Hole { before, after }) => (before, after),
        other => panic!("{other:?}"),
    }
}

#[test]
fn another_row_replaces_only_the_row_with_its_index() {
    let (fs, store) = with_ten_rows();
    store.store_rows([row(14, 2)]).expect("stored");
    let expected = [rows(11..=13, 1), rows([14], 2), rows(15..=20, 1)].concat();
    assert_eq!(all_rows(&store), expected);
    assert_eq!(all_rows(&after_power_cut(&fs)), expected);
}

#[test]
fn a_row_can_be_replaced_in_a_log_that_ends_at_the_highest_index() {
    let (fs, store) = new_store(&options());
    store.store_rows(rows(u64::MAX - 2..=u64::MAX, 1)).expect("stored");
    store.store_rows([row(u64::MAX - 1, 2)]).expect("stored");
    let expected = [row(u64::MAX - 2, 1), row(u64::MAX - 1, 2), row(u64::MAX, 1)];
    assert_eq!(all_rows(&after_power_cut(&fs)), expected);
}

#[test]
fn the_same_rows_and_empty_deletions_do_not_touch_the_disk() {
    let (fs, store) = with_ten_rows();
    let calls = fs.calls();
    store.store_rows(rows(13..=15, 1)).expect("stored");
    store.store_rows([]).expect("stored");
    store.delete_rows(..11).expect("deleted");
    store.delete_rows(21..).expect("deleted");
    store.delete_rows(15..15).expect("deleted");
    store.write(Transaction::new()).expect("written");
    assert_eq!(fs.calls(), calls);
    assert_eq!(all_rows(&store), rows(11..=20, 1));
}

#[test]
fn deletions_are_clipped_and_may_be_repeated() {
    let (_fs, store) = with_ten_rows();
    for _ in 0..2 {
        store.delete_rows(3..=12).expect("deleted");
        store.delete_rows(19..=500).expect("deleted");
        assert_eq!(all_rows(&store), rows(13..=18, 1));
    }
    for _ in 0..2 {
        store.delete_rows(..=500).expect("deleted");
        assert_eq!(all_rows(&store), []);
    }
}

#[test]
fn a_transaction_that_leaves_a_hole_changes_nothing() {
    let (fs, store) = with_ten_rows();
    let calls = fs.calls();
    assert_eq!(hole(store.store_rows([row(22, 1)])), (20, 22));
    assert_eq!(hole(store.store_rows([row(9, 1)])), (9, 11));
    assert_eq!(hole(store.store_rows(rows([21, 23], 1))), (21, 23));
    let mut transaction = Transaction::new();
    transaction.set("meta", "vote", "2").set_unsynced("meta", "commit", "15").delete_rows(14..=16);
    assert_eq!(hole(store.write(transaction)), (13, 17));
    assert_eq!(fs.calls(), calls);
    assert_eq!(all_rows(&store), rows(11..=20, 1));
    assert_eq!(store.list("meta"), []);
}

#[test]
fn only_the_result_of_a_transaction_must_be_free_of_holes() {
    let (_fs, store) = with_ten_rows();
    let mut transaction = Transaction::new();
    transaction.store_rows([row(90, 2)]).delete_rows(..90);
    store.write(transaction).expect("written");
    assert_eq!(all_rows(&store), [row(90, 2)]);
}

#[test]
#[expect(clippy::single_range_in_vec_init, reason = "each range is one deletion")]
fn an_emptied_log_accepts_any_index() {
    let deletions: [&[_]; 4] =
        [&[0..=u64::MAX], &[11..=20], &[0..=15, 16..=99], &[16..=99, 0..=15]];
    for ranges in deletions {
        for index in [0, 1, 15, 21, 1000, u64::MAX] {
            let (fs, store) = with_ten_rows();
            for range in ranges {
                store.delete_rows(range.clone()).expect("deleted");
            }
            for store in [after_power_cut(&fs), store] {
                store.store_rows([row(index, 2)]).expect("stored");
                assert_eq!(all_rows(&store), [row(index, 2)], "{ranges:?}");
            }
        }
    }
}

/// The store never leaves such a log, but a command that rewrites the log may.
#[test]
fn an_empty_log_with_a_compaction_point_accepts_any_index() {
    let state = LogState {
        schema: Some(OWN_RECORDS_SCHEMA.to_owned()),
        compacted: Some(LogId { index: LogIndex(20), term: Term(1) }),
        ..LogState::default()
    };
    for index in [1, 21, 1000] {
        let fs = SimFs::new(Profile::StrictPosix);
        write_converted_log(&fs, &state);
        let store = open_store(&fs, &options());
        assert_eq!(store.last_index(), None);
        store.store_rows([row(index, 2)]).expect("stored");
        assert_eq!(all_rows(&after_power_cut(&fs)), [row(index, 2)]);
    }
}

#[test]
fn a_key_that_is_too_long_is_refused_and_does_not_block_later_writes() {
    let (fs, store) = with_ten_rows();
    let key = vec![b'k'; TEXT_MAX + 1];
    for outcome in [store.set("meta", &key, "1"), store.set_unsynced("meta", &key, "1")] {
        let is_refused =
            matches!(outcome, Err(RecordError::Log(Error::Refused(Refusal::TooLarge { .. }))));
        assert!(is_refused, "{outcome:?}");
    }
    store.set("meta", "vote", "2").expect("set");
    assert_eq!(after_power_cut(&fs).list("meta").len(), 1);
}
