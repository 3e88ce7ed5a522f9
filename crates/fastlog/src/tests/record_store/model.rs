//! The reference for the store: tables in memory, and random transactions for them.

use std::collections::BTreeMap;
use std::ops::{Bound, RangeBounds};

use super::*;
use raftlog_vfs::sim::Dice;

/// These names and keys collide if the store only joins them with a slash.
const TABLES: [&str; 4] = ["meta", "meta/a", "metal", ""];
const KEYS: [&[u8]; 5] = [b"vote", b"a/vote", b"", b"\xff\x00", b"commit"];
/// Where an empty log continues.
const STARTS: [u64; 6] = [0, 1, 7, 100_000, u64::MAX - 5, u64::MAX];

pub(super) type Bounds = (Bound<u64>, Bound<u64>);

#[derive(Clone, Debug)]
pub(super) enum Change {
    Store(Vec<Row>),
    Delete(Bounds),
    Set(&'static str, &'static [u8], Vec<u8>),
    SetUnsynced(&'static str, &'static [u8], Vec<u8>),
    Remove(&'static str, &'static [u8]),
}

impl Change {
    pub(super) fn is_like_a_vote(&self) -> bool {
        matches!(self, Change::Set(..) | Change::Remove(..))
    }
}

pub(super) fn transaction_of(changes: &[Change]) -> Transaction {
    let mut transaction = Transaction::new();
    for change in changes {
        match change {
            Change::Store(rows) => transaction.store_rows(rows.clone()),
            Change::Delete(bounds) => transaction.delete_rows(*bounds),
            Change::Set(table, key, value) => transaction.set(table, key, value),
            Change::SetUnsynced(table, key, value) => transaction.set_unsynced(table, key, value),
            Change::Remove(table, key) => transaction.remove(table, key),
        };
    }
    transaction
}

#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct Model {
    pub(super) rows: BTreeMap<u64, Row>,
    keys: BTreeMap<(&'static str, Vec<u8>), Vec<u8>>,
}

impl Model {
    /// Everything that `store` has.
    pub(super) fn of(store: &RecordStore) -> Model {
        let mut model = Model::default();
        for row in all_rows(store) {
            assert_eq!(model.rows.insert(row.index, row), None);
        }
        for table in TABLES {
            for (key, value) in store.list(table) {
                model.keys.insert((table, key), value.to_vec());
            }
        }
        model
    }

    pub(super) fn after(&self, changes: &[Change]) -> Model {
        let mut model = self.clone();
        for change in changes.iter().cloned() {
            match change {
                Change::Store(rows) => {
                    model.rows.extend(rows.into_iter().map(|row| (row.index, row)));
                }
                Change::Delete(bounds) => model.rows.retain(|index, _| !bounds.contains(index)),
                Change::Set(table, key, value) | Change::SetUnsynced(table, key, value) => {
                    model.keys.insert((table, key.to_vec()), value);
                }
                Change::Remove(table, key) => {
                    model.keys.remove(&(table, key.to_vec()));
                }
            }
        }
        model
    }

    /// The rows before and after the first hole.
    pub(super) fn hole(&self) -> Option<(u64, u64)> {
        let indexes = self.rows.keys().copied();
        indexes.clone().zip(indexes.skip(1)).find(|(before, after)| after - before > 1)
    }

    fn first_index(&self) -> Option<u64> {
        self.rows.keys().next().copied()
    }

    fn last_index(&self) -> Option<u64> {
        self.rows.keys().next_back().copied()
    }

    /// Checks every kind of read.
    pub(super) fn assert_equals(&self, store: &RecordStore, dice: &mut Dice, context: &str) {
        assert_eq!(Model::of(store), *self, "{context}");
        assert_eq!(store.first_index(), self.first_index(), "{context}");
        assert_eq!(store.last_index(), self.last_index(), "{context}");
        let index = self.draw_index(dice);
        assert_eq!(store.row(index).expect("reads").as_ref(), self.rows.get(&index), "{context}");
        let bounds = (self.draw_bound(dice), self.draw_bound(dice));
        let expected = self.rows.values().filter(|row| bounds.contains(&row.index));
        let expected = Vec::from_iter(expected.cloned());
        assert_eq!(store.rows(bounds).expect("reads"), expected, "{context}: {bounds:?}");
        for table in TABLES {
            assert!(store.list(table).is_sorted_by_key(|(key, _)| key), "{context}");
            for key in KEYS {
                let found = store.get(table, key).map(|value| value.to_vec());
                assert_eq!(found.as_ref(), self.keys.get(&(table, key.to_vec())), "{context}");
            }
        }
    }

    /// One to four changes. Some transactions leave a hole.
    pub(super) fn draw_transaction(&self, dice: &mut Dice) -> Vec<Change> {
        let count = if dice.below(2) == 0 { 1 } else { 2 + dice.below(3) };
        let mut changes = Vec::new();
        for _ in 0..count {
            changes.push(self.after(&changes).draw_change(dice));
        }
        changes
    }

    fn draw_change(&self, dice: &mut Dice) -> Change {
        let table = TABLES[dice.index(TABLES.len())];
        let key = KEYS[dice.index(KEYS.len())];
        let index = self.draw_index(dice);
        match dice.below(20) {
            0..6 => {
                let next = self.last_index().map_or(index, |last| last.saturating_add(1));
                Change::Store(draw_rows(next, dice))
            }
            6 | 7 => Change::Store(draw_rows(index, dice)),
            8 => Change::Store(self.draw_repeated_rows(index, dice)),
            9 => Change::Store(draw_rows(index, dice).into_iter().rev().collect()),
            10 => Change::Delete((Bound::Unbounded, Bound::Included(index))),
            11 => Change::Delete((Bound::Included(index), Bound::Unbounded)),
            12 => Change::Delete((self.draw_bound(dice), self.draw_bound(dice))),
            13..16 => Change::Set(table, key, draw_bytes(dice)),
            16..19 => Change::SetUnsynced(table, key, draw_bytes(dice)),
            _ => Change::Remove(table, key),
        }
    }

    /// Rows that the store has already. One of them may differ, in its term or in its bytes.
    fn draw_repeated_rows(&self, first: u64, dice: &mut Dice) -> Vec<Row> {
        let mut rows = Vec::from_iter(self.rows.range(first..).take(4).map(|(_, row)| row.clone()));
        if let Some(row) = rows.get_mut(dice.index(8)) {
            if dice.below(2) == 0 {
                row.term += 1;
            } else {
                row.bytes = draw_bytes(dice).into();
            }
        }
        rows
    }

    /// An index in the log, or up to two beyond either end.
    fn draw_index(&self, dice: &mut Dice) -> u64 {
        let Some(first) = self.first_index() else { return STARTS[dice.index(STARTS.len())] };
        let offset = dice.below(self.rows.len() as u64 + 4);
        first.saturating_sub(2).saturating_add(offset)
    }

    fn draw_bound(&self, dice: &mut Dice) -> Bound<u64> {
        match dice.below(3) {
            0 => Bound::Included(self.draw_index(dice)),
            1 => Bound::Excluded(self.draw_index(dice)),
            _ => Bound::Unbounded,
        }
    }
}

/// Up to five consecutive rows, or none.
fn draw_rows(first: u64, dice: &mut Dice) -> Vec<Row> {
    let indexes = (first..=u64::MAX).take(dice.index(6));
    indexes.map(|index| Row::new(index, dice.below(4), draw_bytes(dice))).collect()
}

fn draw_bytes(dice: &mut Dice) -> Vec<u8> {
    let len = [0, 8, 8, 100, 100, 1500][dice.index(6)];
    vec![dice.next_u64() as u8; len]
}
