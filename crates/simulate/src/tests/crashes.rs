//! Power cuts in situations that `simulate` does not try: writes that bypass the page cache, slow
//! disks, large batches, a process that is killed before the power cut, and several failures in a
//! row.
//!
//! A moment at which the power is cut is called a point. An image is one state of the disk that the
//! power cut may leave.

use std::ops::ControlFlow;
use std::sync::Arc;
use std::time::Duration;

use super::amount;
use crate::driver::Run;
use crate::engine::{self, judge, recover};
use crate::explore::{Budget, Explorer};
use crate::faults::{DeviceFault, Effect, FaultKind, effect_of, list_damage};
use crate::latency::DiskTimes;
use crate::mode::Mode;
use crate::options::{Options, Stop};
use crate::oracle::Change;
use crate::recording::Record;
use crate::shape::Shape;
use crate::tally::Tally;
use crate::trial::{AFTER_APPENDING, Continuation, FastlogTrial, moments_of_recovery};
use crate::workload::{Step, plan};
use raftlog_fastlog::{Error, LogView, Memory, Options as LogOptions, PastCache};
use raftlog_model::{Durability, Entry, GroupId, LogIndex, Severity, Term};
use raftlog_vfs::sim::{
    CallNo, Disk, Fault, FaultPlan, ImageSampling, Profile, Refusal, Seed, SimFs, Torn,
};

const NO_TIME: DiskTimes = DiskTimes { write: Duration::ZERO, sync: Duration::ZERO };

fn options(mode: Mode) -> LogOptions {
    engine::options(&mode, Shape::usual(0).segment_bytes)
}

/// Runs `steps`. Returns what was recorded, and the error if a step failed. The seed decides
/// whether the log uses the page cache, bypasses it, or picks whichever is faster.
fn run(
    fs: &SimFs,
    mode: Mode,
    seed: u64,
    times: DiskTimes,
    steps: &[Step],
) -> (Record, Option<Error>) {
    let past_cache =
        [PastCache::Never, PastCache::Always, PastCache::Measured][(seed % 3) as usize];
    let log = LogOptions { past_cache: Some(past_cache), ..options(mode) };
    let mut run = Run::new(fs, mode, log, times);
    let error = run.run_steps(steps, &Stop::default()).err();
    if let Some(error) = &error {
        run.continue_after_failure(error);
    }
    (Record { log: options(mode), ..run.finish() }, error)
}

/// Cuts the power at every point of a run, and checks that the log keeps its promises.
fn explore(record: &Record, mode: Mode, seed: u64, tries: ImageSampling) -> Tally {
    let budget = Budget { sampling: tries, ..Budget::default() };
    let trial = Box::new(FastlogTrial::new(record, Seed(seed)));
    let explorer = Explorer::new(record, Seed(seed), budget, trial);
    let tally = explorer.run(&mut |_, _| ControlFlow::Continue(()));
    assert!(tally.violations.is_empty(), "{mode}, seed {seed:x}: {:#?}", tally.violations);
    tally
}

/// Settings that try only a few images per point. `torn` determines how finely pages tear.
fn few_images(torn: Torn) -> ImageSampling {
    ImageSampling { samples: 16, exhaustive_max: 64, torn, ..ImageSampling::default() }
}

#[test]
fn promises_hold_on_every_disk_and_with_writes_past_the_page_cache() {
    let slow = DiskTimes { write: Duration::from_millis(3), sync: Duration::from_millis(40) };
    let default_mode = || vec![Mode::default()];
    let cases = [
        (Mode::all(), Profile::StrictPosix, Torn::Sectors, NO_TIME),
        (Mode::all(), Profile::StrictPosix, Torn::No, slow),
        (default_mode(), Profile::StrictPosix, Torn::Bytes, NO_TIME),
        (default_mode(), Profile::Ext4Ordered, Torn::No, NO_TIME),
        (default_mode(), Profile::Xfs, Torn::No, NO_TIME),
        (default_mode(), Profile::NoReorder, Torn::No, NO_TIME),
        (default_mode(), Profile::Drop, Torn::No, NO_TIME),
    ];
    let mut seed = 1000;
    for (modes, profile, torn, times) in cases {
        for mode in modes {
            for _ in 0..amount(1, 10) {
                seed += 1;
                let steps = plan(Seed(seed), &Shape::usual(amount(24, 50)));
                let (record, error) = run(&SimFs::new(profile), mode, seed, times, &steps);
                assert!(error.is_none(), "{mode}, seed {seed:x}: {error:?}");
                let tally = explore(&record, mode, seed, few_images(torn));
                assert!(tally.counts.images_distinct > 10, "{mode}: {:?}", tally.counts);
            }
        }
    }
}

#[test]
fn promises_hold_with_entries_in_memory_and_a_reader_after_every_step() {
    for (seed, mode) in (2000..).zip(Mode::all()) {
        let log = LogOptions { memory: Memory::EAGER, ..options(mode) };
        let mut run = Run::new(&SimFs::new(Profile::StrictPosix), mode, log.clone(), NO_TIME);
        let steps = plan(Seed(seed), &Shape::usual(amount(24, 100)));
        run.run_steps_and_read(&steps, super::assert_reads_agree).expect("nothing fails");
        explore(&Record { log, ..run.finish() }, mode, seed, few_images(Torn::No));
    }
}

/// A large batch is written in several pieces (frames), and a power cut may keep any of them.
#[test]
fn a_batch_of_several_frames_survives_completely_or_not_at_all() {
    let groups = ["a", "b"].map(GroupId::named);
    let both = |indexes: std::ops::RangeInclusive<u64>, len: usize| {
        let entry = |index| Entry::command(LogIndex(index), Term(1), &vec![index as u8; len]);
        let append = || Change::Append(indexes.clone().map(entry).collect());
        Step::Submit(vec![groups.iter().map(|id| (id.clone(), append())).collect()])
    };
    let create = |id: &GroupId| Step::Submit(vec![vec![(id.clone(), Change::Create)]]);
    let mut steps: Vec<Step> = groups.iter().map(create).collect();
    steps.extend([both(1..=2, 140 << 10), Step::Reopen { closing: false }, both(3..=3, 10)]);
    for durability in [Durability::High, Durability::Low] {
        let mode = Mode { durability, ..Mode::default() };
        let (record, _) = run(&SimFs::new(Profile::StrictPosix), mode, 0, NO_TIME, &steps);
        let tally = explore(&record, mode, 7, few_images(Torn::Sectors));
        assert!(tally.counts.images_distinct > 30, "{mode}: {:?}", tally.counts);
    }
}

/// The anchor is the file that describes the log. If it marks the log as cleanly closed, nothing
/// may follow the last synced frame.
fn check_anchor(disk: &Disk) {
    let Ok(view) = LogView::open(Arc::new(SimFs::on(disk.clone())), engine::dir()) else { return };
    if let Some(anchor) = view.anchor().filter(|anchor| anchor.clean) {
        assert_eq!(view.last(), anchor.sync_point, "not closed, but the anchor says so");
    }
}

/// A process is killed while its writes are still in the page cache. The next process appends to
/// the log after these writes. Then the power is cut.
#[test]
fn writes_of_a_killed_process_are_made_durable_before_the_log_continues() {
    let (mode, options) = (Mode::default(), options(Mode::default()));
    let mut images = 0;
    for seed in 300..amount(302, 340) {
        let steps = plan(Seed(seed), &Shape::usual(24));
        let (record, _) = run(&SimFs::new(Profile::StrictPosix), mode, seed, NO_TIME, &steps);
        for point in &record.points {
            let tries = ImageSampling { seed: Seed(seed), ..few_images(Torn::No) };
            for moment in moments_of_recovery(point.disk.clone(), &options) {
                for image in moment.disk.images(tries).distinct() {
                    images += 1;
                    let judged =
                        judge(image.disk, &options, &record.history, &point.power_cut_promises);
                    judged.expect("the recovery loses nothing");
                }
            }
            let recovered = recover(point.disk.clone(), &options).expect("opens");
            let kept = recovered
                .judge(&record.history, &point.kill_promises)
                .expect("a kill loses nothing");
            let next = Continuation::of(&record.history, kept, AFTER_APPENDING).expect("possible");
            let written = next.run(recovered).expect("can be written");
            for image in written.images(tries).distinct() {
                images += 1;
                check_anchor(&image.disk);
                let judged = next.judge(image.disk, &options);
                assert!(judged.is_ok(), "{seed:x}, {}: {:?}", point.before, judged.err());
            }
        }
    }
    assert!(images > 100, "{images}");
}

/// After a failed call, the engine repairs what the call left behind. In half of the runs, the
/// first call of this repair fails too.
#[test]
fn two_failed_calls_in_a_row_lose_nothing_that_was_promised() {
    for (mode, seed) in Mode::all().into_iter().zip(410..) {
        let steps = plan(Seed(seed), &Shape::usual(16));
        let fs = SimFs::new(Profile::StrictPosix);
        run(&fs, mode, seed, NO_TIME, &steps);
        let mut failed_runs = 0;
        for call in (0..fs.calls().0).step_by(amount(13, 1)) {
            for (at, kind) in (0..).zip([
                FaultKind::SyncEio,
                FaultKind::SyncEioOld,
                FaultKind::WriteEio,
                FaultKind::WriteEnospc,
                FaultKind::CallEio,
                FaultKind::CallEnospc,
            ]) {
                let fault = DeviceFault { kind, number: call };
                let plan = fault.plan().expect("a call fails");
                let second = Fault::Fails(Refusal::Eio);
                let fs = SimFs::new(Profile::StrictPosix);
                fs.set_faults(match (call + at) % 2 {
                    0 => FaultPlan::at(plan, CallNo(call + 1), second),
                    _ => plan,
                });
                let (record, Some(_)) = run(&fs, mode, seed, NO_TIME, &steps) else { continue };
                failed_runs += 1;
                // The second failed call may be a sync, which loses pages, so apply the rules for a
                // failed sync.
                let pages_lost = DeviceFault { kind: FaultKind::SyncEio, ..fault };
                let tries = ImageSampling { samples: 8, exhaustive_max: 8, ..few_images(Torn::No) };
                let is_reported = true;
                explore(&record.with_failure(pages_lost, is_reported), mode, seed, tries);
            }
        }
        assert!(failed_runs > 5, "{mode}: {failed_runs}");
    }
}

/// `simulate` only damages closed logs. This log is still open, but its last entries are synced, so
/// recovery must not truncate anything: either the damage has no effect, or the log does not open.
#[test]
fn damage_to_an_idle_log_has_no_effect_or_is_refused() {
    let mode = Mode::default();
    let (mut masked, mut refused) = (0, 0);
    for seed in [501, 505] {
        let mut steps = plan(Seed(seed), &Shape::usual(40));
        steps.push(Step::Wait { ms: 500 });
        let (record, _) = run(&SimFs::new(Profile::Drop), mode, seed, NO_TIME, &steps);
        let end = record.points.last().expect("the end");
        let disk = end.disk.images(few_images(Torn::No)).distinct().next().expect("one image").disk;
        let damages = list_damage(FaultKind::Damage, &disk, &record);
        // Two kinds of damage are skipped, because a stale or misplaced page may look like the end
        // of the log.
        let damages =
            damages.iter().filter(|damage| !matches!(damage.name, "foreign page" | "lost write"));
        for damage in damages.step_by(amount(7, 1)) {
            let damaged = disk.damaged(&damage.path, &damage.kind).expect("a file");
            match effect_of(damage, damaged, &record) {
                Ok(Effect::Masked) => masked += 1,
                Ok(Effect::Refused) => refused += 1,
                other => panic!("{seed}: {damage}: {other:?}"),
            }
        }
    }
    assert!(refused > 50 && masked > 5, "{refused} refused, {masked} masked");
}

#[test]
fn a_default_simulation_finds_nothing() {
    let options = Options { points: Some(4), images: 4, faults: false, ..Options::default() };
    let clock = raftlog_vfs::sim::SimClock::new();
    let mut unobserved = raftlog_model::event::Unobserved;
    let outcome =
        crate::simulate(&options, &clock, &mut unobserved, &mut |_| {}, crate::Cases::Described)
            .outcome;
    assert!(outcome.result.complete && outcome.result.modes.len() == 12);
    // S08 is a lost vote. That is a warning at durability -1, which does not promise to keep votes.
    // At the other levels it is an error.
    for found in outcome.findings {
        assert_eq!((found.code.as_str(), found.severity), ("S08", Severity::Warning), "{found:?}");
    }
}
