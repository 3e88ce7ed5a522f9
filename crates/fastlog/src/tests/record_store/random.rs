//! Compares the store with its model under random transactions, restarts and purges.

use std::collections::BTreeSet;

use super::model::{Model, transaction_of};
use super::*;
use crate::Memory;
use raftlog_vfs::sim::{Dice, Seed};

const SEEDS_PER_MODE: u64 = 6;
const TRANSACTIONS: u64 = 300;

/// Returns the names of the notable situations that the history has reached.
fn compare_history(options: &Options, seed: Seed) -> BTreeSet<&'static str> {
    let mut dice = Dice::new(seed);
    let mut model = Model::default();
    let mut reached = BTreeSet::new();
    let (fs, mut store) = new_store(options);
    for number in 0..TRANSACTIONS {
        let context = format!("{}, {seed:?}, transaction {number}", mode_name(options));
        let changes = model.draw_transaction(&mut dice);
        let expected = model.after(&changes);
        match store.write(transaction_of(&changes)) {
            Ok(()) => model = expected,
            Err(RecordError::Hole { before, after }) => {
                assert_eq!(Some((before, after)), expected.hole(), "{context}");
                reached.insert("a hole");
            }
            Err(error) => panic!("{context}: {error}: {changes:?}"),
        }
        assert_eq!(model.hole(), None, "{context}");
        match dice.below(40) {
            0 => {
                store.close().expect("closed");
                store = open_store(&fs, options);
            }
            1 => {
                drop(store);
                store = open_store(&fs, options);
            }
            2..12 => do_background_work(&store),
            _ => {}
        }
        model.assert_equals(&store, &mut dice, &context);
        let situations = [
            ("index 0", model.rows.contains_key(&0)),
            ("the highest index", model.rows.contains_key(&u64::MAX)),
            ("a purge", segment_numbers(&fs)[0] > 1),
        ];
        reached.extend(situations.into_iter().filter(|(_, holds)| *holds).map(|(name, _)| name));
    }
    reached
}

#[test]
fn random_transactions_give_the_results_of_a_map_in_every_mode() {
    for (mode_number, options) in (0..).zip(all_modes()) {
        let mut reached = BTreeSet::new();
        for number in 0..SEEDS_PER_MODE {
            let memory = [Memory::Index, Memory::EAGER, Memory::LAZY][number as usize % 3];
            let options = Options { memory, ..options.clone() };
            reached.extend(compare_history(&options, Seed(mode_number * SEEDS_PER_MODE + number)));
        }
        let expected = BTreeSet::from(["a hole", "a purge", "index 0", "the highest index"]);
        assert_eq!(reached, expected, "{}", mode_name(&options));
    }
}
