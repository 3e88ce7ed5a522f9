//! Kills, power cuts and failed writes at the disk calls of transactions and purges.
//!
//! The recovered store must equal the model after some transaction, and not an earlier one than the mode
//! promises. So each transaction is all or nothing, and no unsynced key is older than a durable write.

use super::super::purges::disks_during;
use super::model::{Change, Model, transaction_of};
use super::*;
use raftlog_vfs::sim::{Dice, Seed};

const TRANSACTIONS: u64 = 120;
const IMAGES_PER_CALL: u64 = 2;

/// The model after each transaction, and the oldest of these states that each crash may leave.
struct History {
    states: Vec<Model>,
    oldest_after_kill: usize,
    oldest_after_power_cut: usize,
}

impl History {
    /// Records what is safe once the newest transaction, with these `changes`, has returned.
    fn acknowledge(&mut self, changes: &[Change], options: &Options) {
        let newest = self.states.len() - 1;
        let changes_rows = self.states[newest].rows != self.states[newest - 1].rows;
        let has_vote = changes.iter().any(Change::is_like_a_vote);
        let is_disk_first = options.strategy == Some(Strategy::DiskFirst);
        let is_written = is_disk_first && (changes_rows || has_vote);
        let is_synced = match options.level {
            Some(Durability::Low) => false,
            Some(Durability::Mid) => has_vote,
            _ => has_vote || is_written,
        };
        if is_written || is_synced {
            self.oldest_after_kill = newest;
        }
        if is_synced {
            self.oldest_after_power_cut = newest;
        }
    }

    /// Returns how many of the crashes on `disk` have lost the newest transaction.
    fn check_crashes(&self, disk: &Disk, context: &str) -> usize {
        let mut crashes = vec![(disk.clone(), self.oldest_after_kill)];
        let images = images_of(disk, IMAGES_PER_CALL);
        crashes.extend(images.map(|image| (image, self.oldest_after_power_cut)));
        let mut losses = 0;
        for (disk, oldest) in crashes {
            let store = try_open(&SimFs::on(disk), &options());
            let found = Model::of(&store.unwrap_or_else(|error| panic!("{context}: {error}")));
            let position = self.states.iter().rposition(|state| *state == found);
            assert!(position >= Some(oldest), "{context}: state {position:?}, not {oldest}");
            losses += usize::from(position != Some(self.states.len() - 1));
        }
        losses
    }
}

fn check_history(options: &Options, seed: Seed) {
    let mut dice = Dice::new(seed);
    let states = vec![Model::default()];
    let mut history = History { states, oldest_after_kill: 0, oldest_after_power_cut: 0 };
    let mut losses = 0;
    let (fs, store) = new_store(options);
    for number in 0..TRANSACTIONS {
        let context = format!("{}, transaction {number}", mode_name(options));
        let model = history.states.last().expect("a state");
        let changes = model.draw_transaction(&mut dice);
        let expected = model.after(&changes);
        if expected.hole().is_some() {
            continue;
        }
        history.states.push(expected);
        for disk in disks_during(&fs, || store.write(transaction_of(&changes)).expect("written")) {
            losses += history.check_crashes(&disk, &context);
        }
        history.acknowledge(&changes, options);
        for disk in disks_during(&fs, || do_background_work(&store)) {
            losses += history.check_crashes(&disk, &context);
        }
        if dice.below(15) == 0 {
            store.sync().expect("synced");
            history.oldest_after_kill = history.states.len() - 1;
            history.oldest_after_power_cut = history.states.len() - 1;
        }
    }
    assert!(losses > 0, "{}: no crash has lost anything", mode_name(options));
    assert!(segment_numbers(&fs)[0] > 1, "{}: nothing was purged", mode_name(options));
}

#[test]
fn a_crash_leaves_whole_transactions_and_all_that_the_mode_promises() {
    for (number, options) in (0..).zip(all_modes()) {
        check_history(&options, Seed(number));
    }
}

/// With memory first, the log keeps a batch whose write has failed, and writes it later.
#[test]
fn a_transaction_whose_write_fails_is_all_or_nothing() {
    for strategy in Strategy::ALL {
        let (fs, store) = new_store(&mode(Durability::High, strategy, Flush::Immediate));
        store.set_unsynced("meta", "state", "old").expect("set");
        let fault = Fault::WriteFails { refusal: DiskRefusal::Enospc, written_bytes: 0 };
        fs.set_faults(FaultPlan::new().at(fs.calls(), fault));
        let mut transaction = Transaction::new();
        transaction.set("meta", "state", "new").store_rows([row(1, 1)]);
        store.write(transaction).expect_err("the write fails");

        store.set("meta", "other", "1").expect("set");
        for store in [after_power_cut(&fs), store] {
            let expected = if store.last_index().is_some() { "new" } else { "old" };
            assert_eq!(meta(&store, "state").as_deref(), Some(expected), "{strategy:?}");
        }
    }
}
