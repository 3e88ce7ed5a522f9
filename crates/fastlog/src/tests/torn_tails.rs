//! If a power cut loses an entry, recovery cuts off the log's torn tail, which includes all later
//! entries. These later entries must not come back, even if the lost entry is afterwards written
//! again with the same bytes.

use super::*;

/// Options for a log that syncs only when the test asks for it.
fn unsynced(segment_bytes: u64) -> Options {
    Options {
        level: Some(Durability::Low),
        segment_bytes: Some(segment_bytes),
        fill: Fill::Ahead { step_bytes: 64 << 10 },
        ..options()
    }
}

/// Opens the log on this disk. Returns it with the indexes of its entries.
fn recovered(fs: &SimFs, options: &Options) -> (FastLog, Vec<u64>) {
    let log = sim_log(fs, options).expect("recovers");
    let group = log.group(&GroupId::Unnamed).expect("there");
    let entries = log.entries(group, IndexRange::ALL);
    let indexes = entries.map(|entry| entry.expect("reads").entry.index.0).collect();
    (log, indexes)
}

/// Writes three entries, of which only the first is durable, and tries the disk images that a power
/// cut may leave. Wherever the second entry was lost, rewrites it and checks that no second power
/// cut brings the third entry back.
fn cut_and_write_again(options: &Options) {
    let (fs, log, group) = fresh(options);
    log.write(append_batch(group, &[entry(1, 1, 9_000)])).expect("written");
    log.sync().expect("synced");
    for index in [2, 3] {
        log.write(append_batch(group, &[entry(index, 1, 9_000)])).expect("written");
    }
    let (mut first_only, mut rewritten) = (0, 0);
    for image in fs.disk().images(ImageSampling::default()).distinct() {
        let fs = SimFs::on(image.disk);
        let (log, indexes) = recovered(&fs, options);
        if indexes != [1] {
            continue;
        }
        first_only += 1;
        let group = log.group(&GroupId::Unnamed).expect("there");
        log.write(append_batch(group, &[entry(2, 1, 9_000)])).expect("written");
        for image in
            fs.disk().images(ImageSampling { samples: 64, ..ImageSampling::default() }).distinct()
        {
            let (_, indexes) = recovered(&SimFs::on(image.disk), options);
            assert!(indexes == [1] || indexes == [1, 2], "{indexes:?}");
            rewritten += usize::from(indexes.len() == 2);
        }
    }
    assert!(first_only > 3 && rewritten > 3, "{first_only} {rewritten}");
}

#[test]
fn an_entry_that_was_cut_off_does_not_come_back_within_a_segment() {
    cut_and_write_again(&unsynced(256 << 10));
}

#[test]
fn an_entry_that_was_cut_off_does_not_come_back_in_a_later_segment() {
    cut_and_write_again(&unsynced(32 << 10));
}

/// The first frame of the torn batch is intact, and is the only record that entry 1 was synced.
#[test]
fn a_recovery_keeps_the_sync_point_of_a_torn_batch() {
    let options = Options { segment_bytes: Some(1 << 20), ..options() };
    let (fs, log, group) = fresh(&options);
    log.write(append_batch(group, &[entry(1, 1, 100)])).expect("written");
    let synced = log.entries(group, IndexRange::ALL).next().expect("one").expect("reads").place;
    let two_frames = [2, 3, 4].map(|index| entry(index, 1, 150_000));
    log.write(append_batch(group, &two_frames)).expect("written");
    let with_flipped_bit = |fs: &SimFs, offset_bytes| {
        let damage = Damage::FlippedBit { offset_bytes, bit: 3 };
        SimFs::on(fs.disk().damaged(&synced.file, &damage).expect("a file"))
    };

    let torn = with_flipped_bit(&fs, 400_000);
    let (_still_open, indexes) = recovered(&torn, &options);
    assert_eq!(indexes, [1]);

    let damaged = with_flipped_bit(&torn, synced.offset_bytes + 50);
    let opened = sim_log(&damaged, &options);
    let is_damage = matches!(&opened, Err(Error::Fault(fault)) if fault.code == Code::DAMAGE);
    assert!(is_damage, "{opened:?}");
}
