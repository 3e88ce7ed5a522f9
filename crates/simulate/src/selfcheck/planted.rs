//! Tests that the simulator finds every known way to lose data. `planted.patch` in the same
//! directory contains the bugs. `bash .ci/planted` applies the patch to a copy of the source tree
//! and runs these tests there. A test turns on one bug at a time.
//!
//! Some bugs lose no data on their own, because another part of the engine (a defence) masks them.
//! Such a bug is paired with a second bug that removes the defence.

use super::*;
use crate::case::Case;
use crate::describe::describe_case;
use crate::replay::{replay, replay_of};
use crate::shrink::shrink;
use crate::tally::Violation;
use raftlog_fastlog::planted::{Bug, plant};

/// A way to lose data, and the checks that must all find it.
struct Planted {
    /// Which of the known ways to lose data this is. [`PLANTED`] numbers them from 1. All elements
    /// of [`ALSO_PLANTED`] have the number 0.
    number: u8,
    /// The bug itself, plus any bugs that remove the defences against it.
    bugs: &'static [Bug],
    mode: Mode,
    search: Search,
    checks: &'static [Check],
}

const fn planted(
    number: u8,
    bugs: &'static [Bug],
    mode: Mode,
    search: Search,
    checks: &'static [Check],
) -> Planted {
    Planted { number, bugs, mode, search, checks }
}

use Check::{S01, S02, S03, S04, S05, S06, S07, S08, S09, S10, S11, S12, S13, S14, S15, S16, S17};
use Search::{
    ClearedGroups, Crashes, Damage, FailingCalls, FailingReads, FullDisk, Gaps, QuietGroups,
    RecycledSegments,
};

/// The known ways to lose data, numbered from 1 to 36. Some numbers have several bugs. [`Check`]
/// defines the codes.
const PLANTED: &[Planted] = &[
    planted(1, &[Bug::NameNotSynced], STRICT, Crashes, &[S02]),
    planted(2, &[Bug::AckBeforeSync], STRICT, Crashes, &[S02, S15]),
    planted(2, &[Bug::WatermarkEarly], MID, Crashes, &[S15]),
    planted(3, &[Bug::VoteNotSynced], MID, Crashes, &[S08]),
    planted(4, &[Bug::CommitsLatecomers], STRICT, Crashes, &[S02]),
    planted(5, &[Bug::SyncErrorIgnored], STRICT, FailingCalls, &[S02]),
    planted(6, &[Bug::SyncTriedAgain], STRICT, FailingCalls, &[S02]),
    planted(6, &[Bug::OthersTryAgain], MID, FailingCalls, &[S02]),
    planted(7, &[Bug::HeaderErrorDropped], STRICT, FailingCalls, &[S02]),
    planted(8, &[Bug::ShortWriteTaken], STRICT, FailingCalls, &[S02]),
    planted(9, &[Bug::FailedWriteSeen], STRICT, FailingCalls, &[S16]),
    planted(10, &[Bug::ReadErrorIsEnd, Bug::DamageIsTorn], STRICT, FailingReads, &[S12]),
    planted(
        11,
        &[Bug::HeaderNotCovered, Bug::NoSalt, Bug::NotMasked, Bug::NoChain, Bug::NoSequence],
        STRICT,
        Crashes,
        &[S01],
    ),
    planted(12, &[Bug::NotMasked], STRICT, Damage, &[S12]),
    planted(13, &[Bug::NoChain, Bug::NoSequence, Bug::NoSalt], STRICT, RecycledSegments, &[S06]),
    planted(14, &[Bug::HeaderLate], STRICT, Crashes, &[S14]),
    planted(15, &[Bug::HeaderNotSynced], STRICT, Crashes, &[S17]),
    // At level 0, the engine begins a new segment before the full one is synced. The defence is
    // that segments are chained: recovery does not accept the new segment if the full segment
    // before it was lost. Removing the defence leaves a hole (S03). Even with the defence, promised
    // entries are lost if a full segment is never synced (S02).
    planted(16, &[Bug::RotationForgets, Bug::SegmentsUnchained], MID, Crashes, &[S03]),
    planted(16, &[Bug::RotationForgets], MID, Crashes, &[S02]),
    planted(17, &[Bug::SkipsBadFrames], LOW, Crashes, &[S03]),
    planted(18, &[Bug::DamageIsTorn], STRICT, Damage, &[S12]),
    planted(19, &[Bug::SyncPointEarly], MID, Crashes, &[S17]),
    planted(20, &[Bug::PurgeBeforeBase], MID, Crashes, &[S02]),
    planted(21, &[Bug::PurgeSyncsActive], LOW, Crashes, &[S02]),
    planted(22, &[Bug::PurgeAnyOrder], STRICT, Crashes, &[S17]),
    planted(23, &[Bug::AnchorNotSynced], STRICT, Crashes, &[S01]),
    planted(23, &[Bug::AnchorNameNotSynced], STRICT, Crashes, &[S01]),
    planted(23, &[Bug::DirNotSynced], STRICT, Crashes, &[S02]),
    planted(24, &[Bug::BatchSplit], LOW, Crashes, &[S09]),
    planted(25, &[Bug::HigherEntriesStay], STRICT, Crashes, &[S06]),
    planted(25, &[Bug::TruncationShort], STRICT, Crashes, &[S06]),
    planted(26, &[Bug::CompactionLost], STRICT, Crashes, &[S07]),
    planted(26, &[Bug::MarkerKeepsEntries], STRICT, Crashes, &[S10]),
    planted(26, &[Bug::MarkerCommitStale], STRICT, Crashes, &[S08]),
    planted(27, &[Bug::OneSlot], STRICT, FailingCalls, &[S17]),
    planted(28, &[Bug::TailNotCut, Bug::NoChain], LOW, Crashes, &[S14]),
    planted(28, &[Bug::CutNotSynced, Bug::NoChain], LOW, Crashes, &[S14]),
    planted(29, &[Bug::NoBackpressure], MEMORY, Crashes, &[S04]),
    planted(30, &[Bug::CopyLosesData], STRICT, QuietGroups, &[S05]),
    planted(30, &[Bug::BasePartSkipsKeys], STRICT, QuietGroups, &[S08]),
    planted(31, &[Bug::ReserveKept], STRICT, FullDisk, &[S14]),
    planted(32, &[Bug::GapsNotAnchored], STRICT, Gaps, &[S17]),
    planted(32, &[Bug::GapsAnchoredEarly], MID, Gaps, &[S17]),
    planted(32, &[Bug::OldBaseTrusted], STRICT, Gaps, &[S17]),
    planted(32, &[Bug::RemovedKeysReturn], STRICT, Gaps, &[S08]),
    planted(32, &[Bug::LiveSegmentRemoved], STRICT, Gaps, &[S06]),
    planted(33, &[Bug::CommitFromTables], STRICT, Crashes, &[S08]),
    planted(34, &[Bug::ConflictKeepsEntries], STRICT, Crashes, &[S10]),
    planted(35, &[Bug::ClearDropsKeys], STRICT, Crashes, &[S08]),
    planted(35, &[Bug::PartsIgnoreClear], STRICT, ClearedGroups, &[S10]),
    planted(36, &[Bug::StaleTailContinued], STRICT, FailingCalls, &[S06]),
];

/// Additional bugs, which test the checks that no element of [`PLANTED`] names. Check S18 is not
/// about the engine, so the tests of `jobs.rs` cover it.
const ALSO_PLANTED: &[Planted] = &[
    planted(0, &[Bug::PayloadNotCovered], LOW, Crashes, &[S05]),
    planted(0, &[Bug::CutUntold], LOW, Crashes, &[S11]),
    planted(0, &[Bug::RecoversAlways], LOW, Crashes, &[S13]),
];

/// The bugs in [`PLANTED`] that only remove a defence. On its own, such a bug must not fail the
/// checks listed with it. Otherwise a failure in [`PLANTED`] would not prove that a check catches
/// the bug that the defence masks.
const DEFENCES: &[Planted] = &[
    planted(10, &[Bug::DamageIsTorn], STRICT, FailingReads, &[S12]),
    // At level 1 a segment is synced before the next one is started.
    planted(16, &[Bug::SegmentsUnchained], STRICT, Crashes, &[S03]),
    planted(28, &[Bug::NoChain], LOW, Crashes, &[S14]),
];

/// Turns on the bugs of `planted` and searches until each of its checks has failed. Returns how
/// many images were tried. If one of these checks never fails, the error lists all checks that did
/// fail, including those that `planted` does not name.
fn search_bug(planted: &Planted) -> Result<u64, Vec<Check>> {
    let is_crash = !planted.search.injects_faults();
    let (mut images, mut failed_checks) = (0, Vec::new());
    for seed in 0..if is_crash { SEEDS_MAX } else { SEEDS_MAX_FAULTS } {
        plant(planted.bugs);
        let left = IMAGES_MAX.saturating_sub(images);
        let (profile, checks) = (Profile::StrictPosix, planted.checks);
        let tally = try_seed(planted.mode, planted.search, seed, profile, left, checks);
        images += tally.counts.images_distinct;
        for check in checks {
            if let Some(violation) = tally.violations.get(check) {
                assert_fails_again(planted, seed, violation);
            }
        }
        plant(&[]);
        failed_checks.extend(tally.violations.into_keys());
        if planted.checks.iter().all(|check| failed_checks.contains(check)) {
            return Ok(images);
        }
        if images >= IMAGES_MAX {
            break;
        }
    }
    failed_checks.sort_unstable();
    failed_checks.dedup();
    Err(failed_checks)
}

/// Replays a case from its printed form. The same check must fail with the same message.
fn assert_fails_again(planted: &Planted, seed: u64, violation: &Violation) {
    let Violation { failed_check, case, .. } = violation;
    let case: Case = case.to_string().parse().expect("a case is read as it is printed");
    let modes = vec![planted.mode];
    let options = Options { modes, ..options_of(planted.search, seed, Profile::StrictPosix) };
    plant(planted.bugs);
    let found = match planted.search.steps() {
        Some(steps) => replay_of(&options, &steps, &case),
        None => replay(&options, &case).map(|(found, _)| found),
    };
    let found = found.expect("the case").findings;
    let same = found.iter().find(|finding| finding.code == failed_check.check);
    let same = same.unwrap_or_else(|| panic!("{case}: {found:?} in place of {failed_check:?}"));
    assert!(
        same.message.starts_with(&failed_check.message),
        "{case}: {same:?} in place of {failed_check:?}"
    );
}

/// Asserts that every planted bug selected by `which` is caught. Prints how many images each search
/// took (run with `--nocapture` to see this).
#[allow(clippy::print_stdout)]
fn assert_found(which: impl Fn(&Planted) -> bool) {
    let mut missed = Vec::new();
    let all = PLANTED.iter().chain(ALSO_PLANTED).filter(|planted| which(planted));
    for planted in all {
        let Planted { number, bugs, checks, .. } = planted;
        match search_bug(planted) {
            Ok(images) => println!("{number:>2} {bugs:?}: {checks:?} after {images} images"),
            Err(failed_checks) => {
                missed.push(format!("{number} {bugs:?}: not {checks:?} but {failed_checks:?}"))
            }
        }
    }
    assert!(missed.is_empty(), "{missed:#?}");
}

/// A failing case can be shrunk, and its replay still fails the same check.
#[test]
fn a_failing_case_can_be_shrunk_and_replayed() {
    plant(&[Bug::AckBeforeSync]);
    let options = Options { modes: vec![STRICT], ..options(0, Profile::StrictPosix) };
    let config = RunConfig { mode: STRICT, profile: Profile::StrictPosix, fault: None };
    let small = shrink(&options, config, S02).expect("something smaller");
    let whole = plan(options.seed, &options.shape).len();
    let (shape, steps) = small.smallest.expect("a smaller workload");
    assert!(steps < 8 && steps < whole, "{steps} of {whole} steps");
    let again = Options { shape, ..options.clone() };
    let lines = describe_case(&again, config, &small.case);
    let [acknowledged, disk] = lines.as_slice() else { panic!("{lines:?}") };
    assert!(acknowledged.starts_with("acknowledged: through operation "), "{lines:?}");
    let dropped = disk.split_once("; dropped: ").expect("what the disk did").1;
    assert!(dropped != "nothing" && !dropped.contains(','), "one lost change: {lines:?}");
    let (found, _) = replay(&again, &small.case).expect("the case is there");
    assert!(found.findings.iter().any(|finding| finding.code == S02), "{:?}", found.findings);
    plant(&[]);
    let found = replay(&again, &small.case);
    assert!(
        found.is_ok_and(|(found, _)| found.findings.is_empty()),
        "the case fails without the bug"
    );
}

/// Shrinking may remove steps before the failing call, which lowers the number of that call.
#[test]
fn a_case_with_a_failing_call_can_be_shrunk_and_replayed() {
    plant(&[Bug::SyncErrorIgnored]);
    let options = Options {
        modes: vec![STRICT],
        ..options_of(Search::FailingCalls, 0, Profile::StrictPosix)
    };
    let config = RunConfig { mode: STRICT, profile: Profile::StrictPosix, fault: None };
    let tried = try_failing_calls(&options, config, &mut |_, _| ControlFlow::Continue(()));
    let violation = tried.tally.violations.get(&S02).expect("a case");
    let config = RunConfig { fault: violation.case.fault, ..config };
    let small = shrink(&options, config, S02).expect("something smaller");
    let (shape, steps) = small.smallest.expect("a smaller workload");
    assert!(steps < 8, "{steps} steps");
    let again = Options { shape, ..options };
    let (found, _) = replay(&again, &small.case).expect("the case is there");
    assert!(found.findings.iter().any(|finding| finding.code == S02), "{:?}", found.findings);
    assert!(
        found.replayed.calls.iter().any(|call| call.ends_with(" fails")),
        "{:?}",
        found.replayed
    );
    plant(&[]);
    let found = replay(&again, &small.case);
    assert!(
        found.is_ok_and(|(found, _)| found.findings.is_empty()),
        "the case fails without the bug"
    );
}

#[test]
fn every_known_way_to_lose_data_is_planted() {
    let mut numbers: Vec<u8> = PLANTED.iter().map(|planted| planted.number).collect();
    assert!(numbers.is_sorted());
    numbers.dedup();
    assert_eq!(numbers, (1..=36).collect::<Vec<u8>>());
}

#[test]
fn bugs_that_lose_data_at_a_crash_are_caught_by_the_checks_named_for_them() {
    assert_found(|planted| planted.search == Search::Crashes && planted.number <= 12);
}

#[test]
fn bugs_of_purge_replay_and_recovery_are_caught_by_the_checks_named_for_them() {
    assert_found(|planted| !planted.search.injects_faults() && planted.number > 12);
}

#[test]
fn bugs_that_need_a_fault_are_caught_by_the_checks_named_for_them() {
    assert_found(|planted| planted.search.injects_faults());
}

#[test]
fn removing_only_a_defence_does_not_fail_its_checks() {
    const IMAGES_PER_SEED: u64 = 5_000;
    for Planted { number, bugs, mode, search, checks } in DEFENCES {
        for seed in 0..amount(1, 40) {
            plant(bugs);
            // The last argument names no checks to wait for, so only the image limit ends the
            // search.
            let profile = Profile::StrictPosix;
            let tally = try_seed(*mode, *search, seed, profile, IMAGES_PER_SEED, &[]);
            plant(&[]);
            let violation = checks.iter().filter_map(|check| tally.violations.get(check)).next();
            assert!(violation.is_none(), "{number} {bugs:?}, seed {seed}: {violation:?}");
        }
    }
}
