//! Compares the sizes that a log keeps up to date with a count of its whole index.

use super::*;
use crate::BulkWriter;
use raftlog_model::{SnapshotNote, StableValue};
use raftlog_vfs::sim::{Dice, Seed};

/// A random change of `group`. All entries have one term, but no two appends have equal contents.
pub(super) fn random_batch(log: &FastLog, group: GroupNo, dice: &mut Dice) -> (Batch, Vec<Entry>) {
    let last = full_disk::last_index(log, group);
    let count = log.state(group).expect("a group").bounds.map_or(0, IndexRange::count);
    let (mut batch, mut entries) = (Batch::new(), Vec::new());
    match dice.below(40) {
        0..=2 if count > 0 => batch = compacted(group, last - dice.below(count), 1),
        3 if count > 0 => batch.truncate(group, LogIndex(last - dice.below(count))),
        4 => {
            let value = StableValue::bytes(&vec![1; dice.index(900)]);
            batch.set_stable(group, &[dice.below(3) as u8], &value).expect("fits");
            batch.remove_stable(group, &[dice.below(3) as u8]).expect("fits");
        }
        choice => {
            let replaced = if choice < 9 { dice.below(count.min(9) + 1) } else { 0 };
            let first = last + 1 - replaced;
            for index in first..=first + dice.below(5) {
                let payload = dice.next_u64().to_le_bytes().repeat(1 + dice.index(30));
                entries.push(Entry::command(LogIndex(index), Term(1), &payload));
            }
            batch.append(group, &entries).expect("fits");
        }
    }
    (batch, entries)
}

#[test]
fn the_live_bytes_and_the_size_of_the_base_follow_every_record() {
    let mut copied_bytes = 0;
    for (seed, strategy) in (0..6).zip(Strategy::ALL.into_iter().cycle()) {
        let (fs, mut dice) = (SimFs::new(Profile::StrictPosix), Dice::new(Seed(seed)));
        let options = Options { strategy: Some(strategy), ..options() };
        // A converted log has wide spans.
        let writer =
            BulkWriter::create(Arc::new(fs.clone()), Path::new("/log"), &options, Duration::ZERO);
        let mut writer = writer.expect("created");
        writer.begin_group(&GroupId::named("4"), &Default::default()).expect("begun");
        writer.append(&Vec::from_iter((1..300).map(|it| entry(it, 1, 90)))).expect("written");
        writer.seal().expect("sealed");
        let mut log = sim_log(&fs, &options).expect("opens");
        for step in 0..3000 {
            let among = if dice.below(5) == 0 { 8 } else { 2 };
            let id = GroupId::named(&dice.below(among).to_string());
            let group = log.group_or_create(&id).expect("a group");
            let (mut batch, next) = (Batch::new(), full_disk::last_index(&log, group) + 1);
            match dice.below(200) {
                0 => batch.remove_group(group),
                1 => {
                    let (index, note) =
                        (LogIndex(next), SharedBytes::from(vec![1; dice.index(99)]));
                    let snapshot = SnapshotNote { index, term: Term(1), id: None, note };
                    let applied = AppliedAndSynced::through(index);
                    batch.snapshot_marker(group, &snapshot, applied).expect("fits");
                }
                // More spans than a chunk of the index holds.
                2..=4 => (next..next + 300).for_each(|index| {
                    batch.append(group, &[entry(index, 1, 1)]).expect("fits");
                }),
                5 => {
                    copied_bytes += log.counters().copied_bytes;
                    drop(log);
                    log = sim_log(&fs, &options).expect("opens");
                }
                6..=12 => _ = log.purge().expect("purged"),
                _ => batch = random_batch(&log, group, &mut dice).0,
            }
            let predicted = log.core.state().tables.state_bytes_after(&batch);
            log.write(batch).expect("written");
            let tables = &log.core.state().tables;
            assert_eq!(tables.live, tables.count_live_bytes(), "seed {seed}, step {step}");
            assert_eq!(tables.state_bytes, predicted, "seed {seed}, step {step}");
            let most = tables.groups.iter().map(|(number, _)| tables.live.of_group(number)).max();
            let largest = tables.live.largest_group().map(|it| tables.live.of_group(it));
            assert_eq!(largest, most.filter(|bytes| *bytes > 0));
        }
    }
    assert!(copied_bytes > 100_000, "{copied_bytes}");
}

#[test]
fn a_wrong_count_cannot_make_a_purge_remove_live_entries() {
    let (_, log, group) = fresh(&options());
    (1..=50).for_each(|it| log.write(append_batch(group, &[entry(it, 1, 1000)])).expect("written"));
    log.core.state().tables.live = Default::default();
    assert_eq!(log.purge().expect("purged").segments, 0);
}
