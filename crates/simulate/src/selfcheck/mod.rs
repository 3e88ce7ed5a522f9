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
use crate::mode::{Flushing, Mode, Strategy};
use crate::options::Options;
use crate::oracle::{Change, GroupContents};
use crate::recording::{RunConfig, record_run};
use crate::shape::Shape;
use crate::tally::Tally;
use crate::tests::amount;
use crate::workload::{Step, next_entry, plan};
use raftlog_model::Durability::{self, High, Low, Mid};
use raftlog_model::{
    Entry, GroupId, HardState, LogId, LogIndex, SharedBytes, SnapshotNote, StableValue, Term,
};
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
    /// Power cuts while purges copy the entries of quiet groups, and write bases in parts.
    QuietGroups,
    /// Power cuts while purges remove segments from the middle of the log.
    Gaps,
    /// Power cuts while purges remove the segments in which a group was cleared.
    ClearedGroups,
    /// Power cuts while a node frees its full disk.
    FullDisk,
    /// Calls that fail, followed by power cuts.
    FailingCalls,
    /// Reads that fail while a log is recovered.
    FailingReads,
    /// Damage to the files of a closed log.
    Damage,
}

/// A mode that flushes each operation at once.
const fn mode(durability: Durability, order: Strategy) -> Mode {
    Mode { durability, order, flushing: Flushing::Immediate }
}

const STRICT: Mode = mode(High, Strategy::DiskFirst);
const MID: Mode = mode(Mid, Strategy::DiskFirst);
const LOW: Mode = mode(Low, Strategy::DiskFirst);
const MEMORY: Mode = mode(High, Strategy::MemFirst);

/// A workload that reuses purged segments. Each term rewrites entries 1 to 9, so older segments can
/// be purged without a compaction. A reused file still contains its old frames. All frames have the
/// same length, so one of the old frames begins exactly where the log ends, and may even hold the
/// next index.
fn steps_that_recycle_segments() -> Vec<Step> {
    let id = GroupId::named("again");
    let submit = |change| Step::Submit(vec![vec![(id.clone(), change)]]);
    let mut steps = vec![submit(Change::Create)];
    for term in 1..=16 {
        for index in 1..=9 {
            let mut entry = next_entry(&GroupContents::default());
            (entry.index, entry.term) = (LogIndex(index), Term(term));
            entry.payload = Some(SharedBytes::from(vec![0x5a; 700]));
            steps.push(submit(Change::Append(vec![entry])));
        }
        steps.extend([Step::Purge, Step::Wait { ms: 3 }]);
    }
    steps
}

/// A step in which the group `name` does one thing.
fn step_of(name: &str, change: Change) -> Step {
    Step::Submit(vec![vec![(GroupId::named(name), change)]])
}

fn append_step(name: &str, index: u64, len: usize) -> Step {
    let entry = Entry::command(LogIndex(index), Term(1), &vec![index as u8; len]);
    step_of(name, Change::Append(vec![entry]))
}

fn compact_step(name: &str, index: u64) -> Step {
    step_of(name, Change::Compact(LogId { index: LogIndex(index), term: Term(1) }))
}

fn vote_step(name: &str, term: u64) -> Step {
    step_of(name, Change::Hard(HardState { term: Some(Term(term)), ..HardState::default() }))
}

/// Creates a busy and a quiet group.
fn steps_that_create_two_groups() -> impl Iterator<Item = Step> {
    let create = |name| [step_of(name, Change::Create), vote_step(name, 1)];
    ["busy", "quiet"].into_iter().flat_map(create)
}

/// The quiet group's entries are copied in each round. Its keys make the later bases large.
fn steps_with_a_quiet_group() -> Vec<Step> {
    let mut steps: Vec<Step> = steps_that_create_two_groups().collect();
    for round in 0..3 {
        steps.extend((1..=3).map(|index| append_step("quiet", 2 * round + index, 60)));
        let value = StableValue::bytes(&[round as u8; 2500]);
        steps.push(step_of("quiet", Change::Put(vec![round as u8], value)));
        steps.extend((1..=6).map(|index| append_step("busy", 6 * round + index, 7000)));
        steps.extend([compact_step("busy", 6 * round + 6), Step::Purge]);
        steps.extend([compact_step("quiet", round + 1), Step::Wait { ms: 3 }]);
    }
    steps.push(Step::Reopen { closing: false });
    steps
}

/// In each round, a large quiet entry keeps its segment. The next segment replaces the entry after it,
/// and removes a key. A purge then removes that segment, with a base in parts from the
/// second round on.
fn steps_that_leave_gaps() -> Vec<Step> {
    let mut steps: Vec<Step> = steps_that_create_two_groups().collect();
    for round in 0..3 {
        let value = StableValue::bytes(&[round as u8; 2000]);
        let busy = |from: u64| (from..from + 3).map(|it| append_step("busy", 6 * round + it, 7000));
        steps.push(step_of("quiet", Change::Put(vec![9], value.clone())));
        steps.extend([
            append_step("quiet", 2 * round + 1, 3000),
            append_step("quiet", 2 * round + 2, 10),
        ]);
        steps.extend(busy(1));
        steps.push(step_of("quiet", Change::Delete(vec![9])));
        steps.extend([
            append_step("quiet", 2 * round + 2, 20),
            step_of("quiet", Change::Put(vec![round as u8], value)),
        ]);
        steps.extend(busy(4));
        steps.extend([compact_step("busy", 6 * round + 6), Step::Purge, Step::Wait { ms: 3 }]);
    }
    steps.push(Step::Reopen { closing: false });
    steps
}

/// In each round, a group with large keys installs a snapshot, is cleared in a later segment, and
/// appends from index 1. A purge then copies that entry, and removes the segment with the clear.
/// In the first round it removes all earlier segments too, and writes a base in parts. In the
/// other rounds, a large quiet entry keeps the segment with the snapshot, so a gap hides the clear.
fn steps_that_clear_a_group() -> Vec<Step> {
    let mut steps: Vec<Step> = steps_that_create_two_groups().collect();
    steps.extend([step_of("cleared", Change::Create), vote_step("cleared", 1)]);
    for key in 0..2 {
        steps.push(step_of("cleared", Change::Put(vec![key], StableValue::bytes(&[key; 2200]))));
    }
    let note = SharedBytes::default();
    let snapshot = SnapshotNote { index: LogIndex(5), term: Term(1), id: None, note };
    for (round, quiet_len) in (0..).zip([10, 3000, 3000]) {
        let busy = |first: u64| {
            (first..first + 3).map(move |offset| append_step("busy", 6 * round + offset, 7000))
        };
        let quiet_entry = Entry::command(LogIndex(round + 1), Term(1), &vec![7; quiet_len]);
        steps.push(Step::Submit(vec![vec![
            (GroupId::named("cleared"), Change::Install(snapshot.clone())),
            (GroupId::named("quiet"), Change::Append(vec![quiet_entry])),
        ]]));
        steps.push(append_step("cleared", 6, 20));
        steps.extend(busy(1));
        steps.extend([step_of("cleared", Change::Clear), append_step("cleared", 1, 20)]);
        steps.extend(busy(4));
        if round == 2 {
            // The purge must then learn of the clear from the files.
            steps.push(Step::Reopen { closing: false });
        }
        steps.extend([compact_step("busy", 6 * round + 6), Step::Purge, Step::Wait { ms: 3 }]);
    }
    steps.push(Step::Reopen { closing: false });
    steps
}

/// Another program fills the disk. The node restarts, votes, compacts and purges, and appends again.
fn steps_on_a_full_disk() -> Vec<Step> {
    let mut steps = vec![Step::LeaveFree { bytes: 1 << 20 }, Step::Reopen { closing: true }];
    steps.extend(steps_that_create_two_groups().chain([append_step("quiet", 1, 60)]));
    // Each entry is larger than a segment, so no file has room left.
    steps.extend((1..=6).map(|index| append_step("busy", index, 20_000)));
    steps.extend([Step::Reopen { closing: true }, Step::LeaveFree { bytes: 0 }]);
    steps.extend([Step::Reopen { closing: false }, vote_step("busy", 2), compact_step("busy", 6)]);
    steps.extend([Step::Purge, append_step("busy", 7, 20_000), Step::Sync]);
    steps
}

impl Search {
    /// The workload, unless it comes from the seed.
    fn steps(self) -> Option<Vec<Step>> {
        match self {
            Search::RecycledSegments => Some(steps_that_recycle_segments()),
            Search::QuietGroups => Some(steps_with_a_quiet_group()),
            Search::Gaps => Some(steps_that_leave_gaps()),
            Search::ClearedGroups => Some(steps_that_clear_a_group()),
            Search::FullDisk => Some(steps_on_a_full_disk()),
            _ => None,
        }
    }

    fn injects_faults(self) -> bool {
        matches!(self, Search::FailingCalls | Search::FailingReads | Search::Damage)
    }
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
        _ => options(seed, profile),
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
        _ => search.steps().unwrap_or_else(|| plan(options.seed, &options.shape)),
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
fn the_sound_engine_passes_with_a_quiet_group_and_on_a_full_disk() {
    let modes = [STRICT, MID, LOW, MEMORY].into_iter().chain(Mode::all());
    for (seed, mode) in (0..).zip(modes).take(amount(4, 16)) {
        for search in [Search::QuietGroups, Search::Gaps, Search::ClearedGroups, Search::FullDisk] {
            let tally =
                try_seed(mode, search, seed, Profile::StrictPosix, amount(600, IMAGES_MAX), &[]);
            assert!(tally.violations.is_empty(), "{mode}, {search:?}: {:?}", tally.violations);
        }
    }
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
