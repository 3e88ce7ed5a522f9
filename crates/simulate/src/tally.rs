//! Accumulates a run's per-image results, and turns them into figures and findings. An image is one
//! state of the disk that a crash may leave. A [`Histogram`] counts how often each value occurs,
//! and gives the quantiles for the figures.

use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::time::Duration;

use crate::case::Case;
use crate::check::Check;
use crate::cluster::ClusterLossCounter;
use crate::engine::QUEUE_ENTRIES;
use crate::mode::{Flushing, Mode};
use crate::options::{Engine, Options};
use crate::oracle::{
    AckStage, Change, FailedCheck, History, Loss, MayLose, ModePromise, promise_of,
    raft_fastlog_row,
};
use crate::outcome::{
    AckTimes, Bound, Finding, Flush, ModeResult, Promise, Quantiles, Windows, WorkloadShape,
};
use crate::recording::{Point, Record, RunConfig};
use crate::shape::Shape;
use crate::worst_crash::WorstCrash;
use crate::{raft_fastlog, throughput};
use raftlog_model::{GroupId, Severity};

/// Maps each value to the number of its occurrences.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Histogram(pub BTreeMap<u64, u64>);

impl Histogram {
    pub fn add(&mut self, value: u64) {
        *self.0.entry(value).or_default() += 1;
    }

    /// The quantile `part / whole`: the smallest value whose cumulative count reaches this share of
    /// the total. `None` if the histogram is empty.
    pub fn quantile_at(&self, part: u64, whole: u64) -> Option<u64> {
        let total: u64 = self.0.values().sum();
        let wanted = total.saturating_mul(part).div_ceil(whole);
        let mut not_larger = 0;
        let found = self.0.iter().find(|(_, count)| {
            not_larger += **count;
            not_larger >= wanted
        });
        found.map(|(value, _)| *value)
    }

    /// The quantile `per_mille / 1000`; 0 if nothing was counted.
    pub fn quantile(&self, per_mille: u64) -> u64 {
        self.quantile_at(per_mille, 1000).unwrap_or_default()
    }

    pub fn max(&self) -> u64 {
        self.0.keys().next_back().copied().unwrap_or_default()
    }

    pub fn quantiles(&self) -> Quantiles {
        Quantiles {
            min: self.0.keys().next().copied().unwrap_or_default(),
            p50: self.quantile(500),
            p99: self.quantile(990),
            max: self.max(),
        }
    }
}

/// A check that failed, with the first case in which it did.
#[derive(Clone, Debug)]
pub struct Violation {
    pub failed_check: FailedCheck,
    /// The number of images in which the check failed.
    pub count: u64,
    pub case: Case,
    /// What was about to happen in that case.
    pub before: Option<String>,
    /// The shrunk workload and its number of steps, if the case could be shrunk.
    pub smallest: Option<(Shape, usize)>,
    /// Lines that describe the case.
    pub details: Vec<String>,
    /// Digests of the images in which the check failed.
    pub images: HashSet<u128>,
}

/// Everything counted while trying a run's images.
#[derive(Clone, Debug, Default)]
pub struct Tally {
    /// The plain counters of the final result. [`result_of`] fills in the remaining fields.
    pub counts: ModeResult,
    /// How many acknowledged entries an image lost. Each image that opened adds one value.
    pub lost: Histogram,
    /// Age of the oldest lost operation in milliseconds, by image.
    pub window_ms: Histogram,
    /// Groups that lost an entry in some image.
    pub groups_hit: BTreeSet<GroupId>,
    /// The first case that lost an acknowledged change of vote or term, and what was about to
    /// happen in it.
    pub first_lost_vote: Option<(Case, String)>,
    /// The image that lost the most entries, whether it opened or not.
    pub worst_crash: Option<WorstCrash>,
    pub clusters: Option<ClusterLossCounter>,
    pub violations: BTreeMap<Check, Violation>,
    /// Digests of all images in which a check failed.
    failed_images: HashSet<u128>,
    /// Checks that failed in the image that is being tried.
    pub current_failures: BTreeSet<Check>,
}

impl Tally {
    /// Counts a torn tail, which is an incomplete write at the end that recovery cut off.
    /// `ambiguous` is whether the tail could also be damage, and is `None` if nothing was cut off.
    pub fn count_torn_tail(&mut self, ambiguous: Option<bool>) {
        self.counts.torn_tails += u64::from(ambiguous.is_some());
        self.counts.ambiguous_tails += u64::from(ambiguous == Some(true));
    }

    /// Counts what is lost in an image that opened.
    pub fn count_loss(&mut self, loss: &Loss, case: &Case, before: &str) {
        self.lost.add(loss.entries);
        self.window_ms.add(milliseconds(loss.window));
        self.counts.lost_votes += u64::from(loss.votes > 0);
        self.counts.lost_terms += u64::from(loss.terms > 0);
        if loss.votes > 0 || loss.terms > 0 {
            self.counts.lost_votes_or_terms += 1;
            self.first_lost_vote.get_or_insert_with(|| (case.clone(), before.to_owned()));
        }
        self.groups_hit.extend(loss.groups.iter().cloned());
    }

    /// Keeps `crash` if it is the worst so far.
    pub fn keep_if_worst(&mut self, crash: WorstCrash) {
        if self.worst_crash.as_ref().is_none_or(|worst| crash.rank() > worst.rank()) {
            self.worst_crash = Some(crash);
        }
    }

    /// Records the checks that failed after a crash at `point`.
    pub fn add_failures(
        &mut self,
        failed_checks: impl IntoIterator<Item = FailedCheck>,
        case: &Case,
        point: &Point,
    ) {
        for failed_check in failed_checks {
            self.add_failure(failed_check, case, Some(&point.before));
        }
    }

    /// Records a check that failed in an image or in the run itself. The failure is only counted
    /// when [`Tally::finish_image`] is called.
    pub fn add_failure(&mut self, failed_check: FailedCheck, case: &Case, before: Option<&String>) {
        self.current_failures.insert(failed_check.check);
        self.violations.entry(failed_check.check).or_insert_with(|| Violation {
            failed_check,
            count: 0,
            case: case.clone(),
            before: before.cloned(),
            smallest: None,
            details: Vec::new(),
            images: HashSet::new(),
        });
    }

    /// Call this after each image. An image with failures counts once towards the total and once
    /// towards each failed check. A repeated digest is not counted again. Without a digest, the
    /// failures always count.
    pub fn finish_image(&mut self, image_digest: Option<u128>) {
        let failed = std::mem::take(&mut self.current_failures);
        if failed.is_empty() {
            return;
        }
        let is_new = image_digest.is_none_or(|digest| self.failed_images.insert(digest));
        self.counts.violations += u64::from(is_new);
        for check in failed {
            let Some(violation) = self.violations.get_mut(&check) else { continue };
            let is_new = image_digest.is_none_or(|digest| violation.images.insert(digest));
            violation.count += u64::from(is_new);
        }
    }

    /// Adds the failed checks of `other`, and none of its other counts.
    pub fn merge_violations(&mut self, other: Tally) {
        self.counts.violations += other.counts.violations;
        for (check, violation) in other.violations {
            let count = violation.count;
            self.violations
                .entry(check)
                .and_modify(|known| known.count += count)
                .or_insert(violation);
        }
    }
}

/// Whole milliseconds, rounded up, so that a short time is not shown as 0.
pub fn milliseconds(time: Duration) -> u64 {
    u64::try_from(time.as_micros().div_ceil(1000)).unwrap_or(u64::MAX)
}

/// The number and size of the operations in `history`.
pub fn workload_of(history: &History, shape: &Shape) -> WorkloadShape {
    let ops = history.accepted().0;
    let mut workload = WorkloadShape { groups: shape.groups.len() as u64, ..Default::default() };
    workload.ops = ops as u64;
    for (_, change) in
        (0..ops).filter_map(|at| history.operation(at)).flat_map(|(changes, _)| changes)
    {
        if let Change::Append(entries) = change {
            workload.entries += entries.len() as u64;
            let sizes = entries.iter().map(|entry| entry.payload_bytes().len() as u64);
            workload.bytes += sizes.sum::<u64>();
        }
    }
    workload
}

/// The figures of a mode.
pub fn result_of(
    config: RunConfig,
    record: &Record,
    tally: &Tally,
    options: &Options,
) -> ModeResult {
    let RunConfig { mode, profile, .. } = config;
    let pace = match options.engine {
        Engine::RaftFastlog => raft_fastlog::pace(mode.durability, options.disk.times()),
        // An error here means that the log fails even without a crash. The run has already reported
        // such a failure, so the error is ignored.
        Engine::Fastlog => throughput::pace(&mode, options.disk.times()).unwrap_or_default(),
    };
    ModeResult {
        durability: mode.durability.as_i8(),
        strategy: mode.order.as_str(),
        flush: flush_of(mode.flushing),
        profile: profile.as_str(),
        promise: reported_promise(&mode, options, record.history.longest_flush()),
        lost: tally.lost.quantiles(),
        window_ms: Windows {
            p50: tally.window_ms.quantile(500),
            p99: tally.window_ms.quantile(990),
            max: tally.window_ms.max(),
        },
        groups_hit: tally.groups_hit.len() as u64,
        entries_per_s: pace.entries_per_s(),
        ack_us: AckTimes { p50: pace.wait_us(50), p99: pace.wait_us(99) },
        cluster: tally.clusters.as_ref().map(ClusterLossCounter::result),
        ..tally.counts.clone()
    }
}

fn flush_of(flushing: Flushing) -> Flush {
    match flushing {
        Flushing::Immediate => Flush { policy: "immediate", threshold: None, interval_ms: None },
        Flushing::Batch { threshold_entries, interval } => Flush {
            policy: "batch",
            threshold: Some(threshold_entries),
            interval_ms: Some(u64::try_from(interval.as_millis()).unwrap_or(u64::MAX)),
        },
    }
}

/// What the engine promises in this mode.
fn mode_promise(mode: &Mode, options: &Options) -> ModePromise {
    match options.engine {
        Engine::Fastlog => promise_of(mode, QUEUE_ENTRIES),
        Engine::RaftFastlog => raft_fastlog_row(mode.durability),
    }
}

/// The mode's promise in its printed form, assuming that each flush and each sync lasts
/// `flush_time`. The images were judged by the same limits.
fn reported_promise(mode: &Mode, options: &Options, flush_time: Duration) -> Promise {
    let promise = mode_promise(mode, options);
    let bound = |loss: MayLose| match loss {
        MayLose::Nothing => Bound { entries: Some(0), ms: Some(0) },
        MayLose::SinceSyncPoint => Bound { entries: None, ms: None },
        MayLose::Recent { entries, age } => Bound {
            entries: entries.map(u64::from),
            ms: age.map(|age| milliseconds(age.bound(flush_time, flush_time))),
        },
    };
    Promise {
        ack: promise.ack.as_str(),
        vote: promise.vote.as_str(),
        kill: bound(promise.kill),
        power: bound(promise.power),
    }
}

/// The findings of a mode: one for each failed check, and one for lost votes that the mode does not
/// promise to keep.
pub fn findings_of(options: &Options, config: RunConfig, tally: &Tally) -> Vec<Finding> {
    let (mode, flags) = (config.mode.flags(), options.flags(config.profile));
    let mut findings: Vec<Finding> = tally
        .violations
        .values()
        .map(|violation| violation_finding(options, config, violation))
        .collect();
    if let Some((case, before)) = &tally.first_lost_vote
        && mode_promise(&config.mode, options).vote != AckStage::Durable
    {
        let message = format!(
            "an acknowledged vote or term is lost: the node may vote twice in a term; \
             crash {before}"
        );
        let failed_check = FailedCheck::new(Check::S08, message);
        let count = tally.counts.lost_votes_or_terms;
        let finding = Finding::of_case(&failed_check, Severity::Warning, mode, &flags, case);
        findings.push(Finding { count, ..finding });
    }
    findings
}

fn violation_finding(options: &Options, config: RunConfig, violation: &Violation) -> Finding {
    let Violation { failed_check, case, before, smallest, .. } = violation;
    let mut options = options.clone();
    let mut message = failed_check.message.clone();
    if let Some(fault) = case.fault {
        message.push_str(&format!("; {}", fault.description()));
    }
    if let Some(before) = before {
        message.push_str(&format!("; crash {before}"));
    }
    if let Some((shape, steps)) = smallest {
        let unit = if *steps == 1 { "step" } else { "steps" };
        message.push_str(&format!("; smallest case found: {steps} {unit}"));
        options.shape = shape.clone();
    }
    let (mode, flags) = (config.mode.flags(), options.flags(config.profile));
    Finding {
        message,
        count: violation.count,
        details: violation.details.clone(),
        ..Finding::of_case(failed_check, options.severity(), mode, &flags, case)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::latency::DiskModel;
    use crate::mode::Strategy;
    use crate::run::simulate;
    use raftlog_model::Durability;
    use raftlog_model::event::Unobserved;
    use raftlog_vfs::sim::{Profile, Seed, SimClock};

    #[test]
    fn an_image_counts_once_even_if_several_checks_fail() {
        let mut tally = Tally::default();
        let case = "7f3a:1:2".parse().expect("a case");
        let failed_checks =
            [Check::S02, Check::S02, Check::S16].map(|check| FailedCheck::new(check, "wrong"));
        for image_digest in [1, 1, 2] {
            failed_checks
                .iter()
                .for_each(|failed_check| tally.add_failure(failed_check.clone(), &case, None));
            tally.finish_image(Some(image_digest));
        }
        tally.finish_image(Some(3));
        let counts: Vec<u64> = tally.violations.values().map(|violation| violation.count).collect();
        assert_eq!((tally.counts.violations, counts), (2, vec![2, 2]));
    }

    #[test]
    fn an_image_counts_once_even_if_it_lost_several_votes_or_terms() {
        let mut tally = Tally::default();
        let case = "7f3a:1:2".parse().expect("a case");
        for (votes, terms) in [(1, 0), (0, 1), (2, 2), (0, 0)] {
            tally.count_loss(&Loss { votes, terms, ..Loss::default() }, &case, "at the end");
        }
        assert_eq!(tally.counts.hazards(), 3);
        let mode = Mode { durability: Durability::Low, ..Mode::default() };
        let config = RunConfig { mode, profile: Profile::StrictPosix, fault: None };
        assert_eq!(findings_of(&Options::default(), config, &tally)[0].count, 3);
    }

    #[test]
    fn quantiles_are_observed_values() {
        let mut counted = Histogram::default();
        assert_eq!((counted.quantile(500), counted.max()), (0, 0));
        for value in [0, 0, 0, 3, 3, 7, 7, 7, 7, 7] {
            counted.add(value);
        }
        assert_eq!(
            (counted.quantiles().min, counted.quantile(300), counted.quantile(310)),
            (0, 0, 3)
        );
        assert_eq!((counted.quantile(500), counted.quantile(990), counted.max()), (3, 7, 7));
    }

    /// Images are judged against the printed bound, however slow the disk is.
    #[test]
    fn losses_stay_within_the_printed_bound() {
        let (hdd, ssd) = ((DiskModel::Hdd, 0x16c12eb, 400), (DiskModel::Ssd, 0x1eef, 50));
        for (disk, seed, bound_max_ms) in [hdd, ssd, (DiskModel::Nvme, 0x7f3a, 30)] {
            let flushings = [Flushing::Immediate, Flushing::SMALL_BATCH];
            let modes = Mode::grid(&[Durability::High], &[Strategy::MemFirst], &flushings);
            let few = Options { faults: false, images: 4, modes, ..Options::default() };
            let options = Options { disk, seed: Seed(seed), ..few };
            let outcome = simulate(
                &options,
                &SimClock::new(),
                &mut Unobserved,
                &mut |_| {},
                crate::Cases::Described,
            )
            .outcome;
            assert_eq!(outcome.result.modes.len(), 2);
            for mode in outcome.result.modes {
                assert_eq!(mode.violations, 0, "{mode:?}");
                let Bound { entries, ms } = mode.promise.power;
                let ms = ms.expect("a bound");
                assert!(mode.window_ms.max <= ms && ms <= bound_max_ms, "{mode:?}");
                assert!(entries.is_none_or(|bound| mode.lost.max <= bound), "{mode:?}");
            }
        }
    }
}
