//! Tests of [`RecordStore`]. The submodules share this file's helpers.

mod crashes;
mod model;
mod opening;
mod random;
mod readers;
mod space;
mod syncs;
mod tables;

use super::modes::mode;
use super::*;
use crate::{OtherTables, RecordError, RecordStore, Row, Transaction};
use raftlog_vfs::sim::Disk;

const DIR: &str = "/node/raft.redb.fastlog";
const OLD: &str = "/node/raft.redb";
const LAYOUT: &str = "version = 1";
const LEVELS: [Durability; 3] = [Durability::High, Durability::Mid, Durability::Low];

fn try_open(fs: &SimFs, options: &Options) -> Result<RecordStore, RecordError> {
    let fs = Arc::new(fs.clone());
    let clock = Arc::new(SimClock::new());
    RecordStore::open_replacing(
        fs,
        clock,
        Path::new(DIR),
        Path::new(OLD),
        LAYOUT,
        OtherTables::Kept,
        options,
    )
}

fn open_store(fs: &SimFs, options: &Options) -> RecordStore {
    try_open(fs, options).expect("opens")
}

/// A new store on a new simulated disk.
fn new_store(options: &Options) -> (SimFs, RecordStore) {
    let fs = SimFs::new(Profile::StrictPosix);
    let store = open_store(&fs, options);
    (fs, store)
}

fn all_modes() -> Vec<Options> {
    let mut modes = Vec::new();
    for level in LEVELS {
        for strategy in Strategy::ALL {
            modes.push(mode(level, strategy, Flush::Immediate));
            // The simulated clock stands still, so a writer must not wait for the interval.
            modes.push(Options { follow_load: true, ..mode(level, strategy, Flush::BATCH) });
        }
    }
    modes
}

fn mode_name(options: &Options) -> String {
    format!("{:?}, {:?}, {:?}", options.level, options.strategy, options.flush)
}

/// A row whose bytes show its index and its term.
fn row(index: u64, term: u64) -> Row {
    Row::new(index, term, format!("row {index} of term {term}").into_bytes())
}

fn rows(indexes: impl IntoIterator<Item = u64>, term: u64) -> Vec<Row> {
    indexes.into_iter().map(|index| row(index, term)).collect()
}

fn all_rows(store: &RecordStore) -> Vec<Row> {
    store.rows(..).expect("reads")
}

/// The value of a key in the table `meta`.
fn meta(store: &RecordStore, key: &str) -> Option<String> {
    store.get("meta", key).map(|value| String::from_utf8_lossy(&value).into_owned())
}

/// Does the flushes and the purges that are due.
fn do_background_work(store: &RecordStore) {
    while store.step().expect("stepped").is_some_and(|due| due.is_zero()) {}
}

/// Opens the store after a power cut that loses everything that was not synced.
fn after_power_cut(fs: &SimFs) -> RecordStore {
    let disk = fs.disk().with_profile(Profile::Drop);
    let image = disk.images(ImageSampling::default()).distinct().next().expect("one image");
    open_store(&SimFs::on(image.disk), &options())
}

/// A sample of the states in which a power cut may leave `disk`.
fn images_of(disk: &Disk, samples: u64) -> impl Iterator<Item = Disk> {
    let sampling = ImageSampling { exhaustive_max: samples, samples, ..ImageSampling::default() };
    disk.images(sampling).distinct().map(|image| image.disk)
}

/// The numbers of the segment files, in ascending order.
fn segment_numbers(fs: &SimFs) -> Vec<u64> {
    let mut numbers = Vec::new();
    for path in fs.list(Path::new(DIR)).expect("listed") {
        let name = path.file_name().expect("a name").to_string_lossy();
        if let Some(number) = name.strip_suffix(".seg") {
            numbers.push(number.parse().expect("a number"));
        }
    }
    numbers.sort_unstable();
    numbers
}

/// Creates the log of a conversion, whose only group has `state`.
fn write_converted_log(fs: &SimFs, state: &raftlog_model::LogState) {
    fs.create_dir(Path::new("/node")).expect("created");
    let vfs = Arc::new(fs.clone());
    let writer = crate::BulkWriter::create(vfs, Path::new(DIR), &options(), Duration::ZERO);
    let mut writer = writer.expect("created");
    writer.begin_group(&GroupId::Unnamed, state).expect("begun");
    writer.seal().expect("sealed");
}
