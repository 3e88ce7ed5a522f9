//! Tests the simulator itself. The unchanged engine must pass all checks under four file system
//! profiles. With the `planted` feature, known data-loss bugs are also planted in a copy of the
//! engine, and the check meant to catch each bug must fail.
#![cfg_attr(not(feature = "planted"), allow(dead_code))]

#[cfg(feature = "planted")]
mod planted;

use std::ops::ControlFlow;

use crate::check::Check;
use crate::explore::{Budget, explore};
use crate::faults::{
    CLOSED_LOG_PROFILE, FaultKind, TriedFaults, try_failing_calls, try_faults_after_run,
    with_short_run,
};
use crate::mode::{Flushing, Mode, Order};
use crate::options::Options;
use crate::oracle::{Action, GroupContents};
use crate::recording::{RunConfig, record_run};
use crate::shape::Shape;
use crate::tally::Tally;
use crate::tests::amount;
use crate::workload::{Step, next_entry, plan};
use raftlog_model::Durability::{self, High, Low, Mid};
use raftlog_model::{GroupId, LogIndex, SharedBytes, Term};
use raftlog_vfs::sim::{Profile, Seed, Torn};

/// Maximum number of distinct images to try when searching for a bug. No bug needs more than a
/// sixth of this. (An image is one state of the disk that a power cut may leave.)
const IMAGES_MAX: u64 = 50_000;
/// Maximum number of seeds to try when searching for a bug.
const SEEDS_MAX: u64 = 60;
/// Like [`SEEDS_MAX`], but for failing calls and damage. A single seed covers many such faults.
const SEEDS_MAX_FAULTS: u64 = 4;

/// How the simulator searches for a bug.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Search {
    /// Power cuts.
    Crashes,
    /// Power cuts during a workload that reuses purged segments.
    RecycledSegments,
    /// Calls that fail, followed by power cuts.
    FailingCalls,
    /// Reads that fail while a log is recovered.
    FailingReads,
    /// Damage to the files of a closed log.
    Damage,
}

/// A mode that flushes each operation at once.
const fn mode(durability: Durability, order: Order) -> Mode {
    Mode { durability, order, flushing: Flushing::Immediate }
}

const STRICT: Mode = mode(High, Order::DiskFirst);
const MID: Mode = mode(Mid, Order::DiskFirst);
const LOW: Mode = mode(Low, Order::DiskFirst);
const MEMORY: Mode = mode(High, Order::MemFirst);

/// A workload that reuses purged segments. Each term rewrites entries 1 to 9, so older segments can
/// be purged without a compaction. A reused file still contains its old frames. All frames have the
/// same length, so one of the old frames begins exactly where the log ends, and may even hold the
/// next index.
fn steps_that_recycle_segments() -> Vec<Step> {
    let id = GroupId::named("again");
    let submit = |action| Step::Submit(vec![vec![(id.clone(), action)]]);
    let mut steps = vec![submit(Action::Create)];
    for term in 1..=16 {
        for index in 1..=9 {
            let mut entry = next_entry(&GroupContents::default());
            (entry.index, entry.term) = (LogIndex(index), Term(term));
            entry.payload = Some(SharedBytes::from(vec![0x5a; 700]));
            steps.push(submit(Action::Append(vec![entry])));
        }
        steps.extend([Step::Purge, Step::Wait { ms: 3 }]);
    }
    steps
}

fn options(seed: u64, profile: Profile) -> Options {
    Options {
        profiles: vec![profile],
        seed: Seed(seed),
        shape: Shape::usual(60),
        torn: Torn::Sectors,
        images: 32,
        ..Options::default()
    }
}

/// The options for a search. The caller chooses the mode.
fn options_of(search: Search, seed: u64, profile: Profile) -> Options {
    match search {
        Search::FailingCalls | Search::FailingReads => with_short_run(&options(seed, profile)),
        Search::Damage => options(seed, CLOSED_LOG_PROFILE),
        Search::Crashes | Search::RecycledSegments => options(seed, profile),
    }
}

/// Runs `search` with one seed. A power-cut search stops after `images` distinct images. If `until`
/// names any checks, it also stops as soon as all of them have failed.
fn try_seed(
    mode: Mode,
    search: Search,
    seed: u64,
    profile: Profile,
    images: u64,
    until: &[Check],
) -> Tally {
    let options = options_of(search, seed, profile);
    let config = RunConfig { mode, profile: options.profiles[0], fault: None };
    let mut go_on = |_, _| ControlFlow::Continue(());
    // A search that injects no fault would pass without testing anything.
    let checked = |tried: TriedFaults| {
        let has_faults = tried.rows.iter().any(|row| row.tried > 0);
        assert!(has_faults || !tried.tally.violations.is_empty(), "{search:?} injected no fault");
        tried
    };
    let steps = match search {
        Search::FailingCalls => {
            return checked(try_failing_calls(&options, config, &mut go_on)).tally;
        }
        Search::FailingReads => {
            return checked(try_faults_after_run(&options, config, FaultKind::ReadEio, &mut go_on))
                .tally;
        }
        Search::Damage => {
            let [damage, block] = [FaultKind::Damage, FaultKind::Block]
                .map(|kind| checked(try_faults_after_run(&options, config, kind, &mut go_on)));
            return damage.merged_with(block).tally;
        }
        Search::RecycledSegments => steps_that_recycle_segments(),
        Search::Crashes => plan(options.seed, &options.shape),
    };
    let record = record_run(&options, config, &steps);
    let budget = Budget {
        sampling: options.sampling(),
        points: None,
        images: Some(images),
        stop_when_failed: until.to_vec(),
        cluster: Some(3),
    };
    explore(&options, &record, budget, &mut go_on)
}

/// Tests that the engine passes all checks in every mode, with a new seed for each run.
fn assert_engine_passes(profile: Profile) {
    let (mut images, images_min) = (0, amount(1_000, 20 * IMAGES_MAX));
    for (seed, mode) in (100..10_000).zip(Mode::all().into_iter().cycle()) {
        // Each of the twelve modes must be tried, which takes the seeds 100 to 111.
        if images >= images_min && seed >= 112 {
            return;
        }
        let images_max = amount(100, IMAGES_MAX);
        let tally = try_seed(mode, Search::Crashes, seed, profile, images_max, &[]);
        assert!(tally.violations.is_empty(), "{mode}, {seed:x}: {:?}", tally.violations);
        images += tally.counts.images_distinct;
    }
    panic!("only {images} images");
}

#[test]
fn the_sound_engine_passes_on_a_disk_that_does_only_what_posix_requires() {
    assert_engine_passes(Profile::StrictPosix);
}

#[test]
fn the_sound_engine_passes_on_ext4() {
    assert_engine_passes(Profile::Ext4Ordered);
}

#[test]
fn the_sound_engine_passes_on_xfs() {
    assert_engine_passes(Profile::Xfs);
}

#[test]
fn the_sound_engine_passes_on_a_disk_that_does_not_reorder_writes() {
    assert_engine_passes(Profile::NoReorder);
}

#[test]
fn the_sound_engine_passes_with_faults_and_damage() {
    for (seed, mode) in (0..).zip(Mode::all()).take(amount(1, 12)) {
        for search in [Search::FailingCalls, Search::FailingReads] {
            let tally = try_seed(mode, search, seed, Profile::StrictPosix, u64::MAX, &[]);
            assert!(tally.violations.is_empty(), "{mode}, {search:?}: {:?}", tally.violations);
        }
    }
    let modes = [(STRICT, 0), (MID, 1), (MEMORY, 2), (LOW, 3)];
    for (mode, seed) in modes.into_iter().take(amount(1, 4)) {
        let tally = try_seed(mode, Search::Damage, seed, Profile::StrictPosix, u64::MAX, &[]);
        assert!(tally.violations.is_empty(), "{mode}: {:?}", tally.violations);
    }
}
