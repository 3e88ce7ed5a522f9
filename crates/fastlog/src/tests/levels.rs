//! The mode of a start that sets none.

use super::spares::fill_to_segment;
use super::*;
use crate::BulkWriter;

fn mode_without_setting(fs: &SimFs) -> (Durability, Strategy, Flush) {
    let settings = sim_log(fs, &options()).expect("opens").settings();
    (settings.level, settings.strategy, settings.flush)
}

fn riskiest() -> Options {
    Options {
        level: Some(Durability::Low),
        strategy: Some(Strategy::MemFirst),
        flush: Some(Flush::BATCH),
        ..options()
    }
}

#[test]
fn the_mode_of_the_last_start_has_no_effect() {
    let (fs, log, _) = fresh(&riskiest());
    drop(log);
    let expected = (Durability::High, Strategy::DiskFirst, Flush::Immediate);
    assert_eq!(mode_without_setting(&fs), expected);
}

#[test]
fn the_level_of_a_conversion_outlasts_other_starts_and_purges() {
    let fs = SimFs::new(Profile::StrictPosix);
    let chosen = Options { level: Some(Durability::Mid), ..options() };
    let writer =
        BulkWriter::create(Arc::new(fs.clone()), Path::new("/log"), &chosen, Duration::ZERO);
    writer.expect("created").seal().expect("sealed");

    let log = sim_log(&fs, &riskiest()).expect("opens");
    assert_eq!(log.settings().level, Durability::Low);
    let group = log.create_group(&GroupId::Unnamed).expect("created");
    let next = fill_to_segment(&fs, &log, group, 1, 4);
    log.write(compacted(group, next - 1, 1)).expect("written");
    assert!(log.purge().expect("purged").segments > 0);
    log.close().expect("closed");
    assert_eq!(mode_without_setting(&fs), (Durability::Mid, Strategy::DiskFirst, Flush::Immediate));
}

#[test]
fn a_log_that_crashed_at_level_minus_1_recovers_at_level_1() {
    let (fs, log, group) = fresh(&Options { level: Some(Durability::Low), ..options() });
    log.sync().expect("synced");
    let next = fill_to_segment(&fs, &log, group, 1, 3);
    drop(log);
    for image in fs.disk().images(ImageSampling::default()).distinct() {
        sim_log(&SimFs::on(image.disk), &options()).expect("unsynced data is no damage");
    }

    // After a kill, the entries that were never synced must become durable with the next one.
    let log = sim_log(&fs, &options()).expect("opens");
    log.write(append_batch(group, &[entry(next, 1, 10)])).expect("written");
    assert_eq!(modes::after_power_cut(&fs).last_index(group), Some(LogIndex(next)));
}
