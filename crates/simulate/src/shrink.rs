//! Shrinks a failing case, so that it is easier to understand. A case is a simulated crash: a
//! workload, the moment of the crash, and an image, which is what the disk kept. Steps are removed,
//! payloads shortened and lost writes restored for as long as the same check still fails.

use crate::case::Case;
use crate::check::Check;
use crate::describe::{describe_case, is_dropped};
use crate::explore::{Budget, explore, sampling_at_point};
use crate::faults::DeviceFault;
use crate::options::{Engine, Options};
use crate::recording::{RunConfig, record_run};
use crate::replay::judge_case;
use crate::shape::Shape;
use crate::tally::{Tally, Violation};
use raftlog_vfs::sim::{Choice, ImageNo};

/// Maximum number of cases to shrink per mode for raft-fastlog, which fails many checks.
const RAFT_FASTLOG_CASES_MAX: usize = 3;
/// Maximum number of workloads to try per case.
const WORKLOADS_MAX: u32 = 120;
/// Maximum number of distinct images to try per workload.
const IMAGES_MAX: u64 = 3000;
/// Maximum number of images to try when minimising the lost writes in the smallest workload.
const OTHER_IMAGES_MAX: usize = 40;
/// Payload length limits, tried in this order.
const PAYLOAD_LIMITS_BYTES: [usize; 4] = [0, 10, 100, 700];

/// Shrinks and describes the cases of failed checks. Does nothing once the simulation is stopped.
pub fn shrink_and_describe(options: &Options, config: RunConfig, tally: &mut Tally) {
    let cases_max = match options.engine {
        Engine::Fastlog => usize::MAX,
        Engine::RaftFastlog => RAFT_FASTLOG_CASES_MAX,
    };
    for (number, (check, violation)) in tally.violations.iter_mut().enumerate() {
        if options.stop.is_requested() {
            return;
        }
        let config = RunConfig { fault: violation.case.fault, ..config };
        let small = if number < cases_max { shrink(options, config, *check) } else { None };
        if let Some(small) = small {
            *violation = Violation { count: violation.count, ..small };
        }
        let shape = violation.smallest.as_ref().map_or(&options.shape, |(shape, _)| shape).clone();
        let options = Options { shape, ..options.clone() };
        violation.details = describe_case(&options, config, &violation.case);
    }
}

/// Looks for the smallest workload in which `check` still fails, and returns that failure. `None`
/// if the workload in `options` could not be made smaller, or if the case has a device fault that
/// happens after the run.
pub fn shrink(options: &Options, config: RunConfig, check: Check) -> Option<Violation> {
    if config.fault.is_some_and(|fault| !fault.kind.is_during_run()) {
        // This fault happens after the run. It is identified by a number that depends on everything
        // the run wrote, so the number would mean a different fault in a smaller workload.
        return None;
    }
    let mut search =
        Search { options, config, check, workloads_left: WORKLOADS_MAX, calls: 0, best: None };
    search.calls = search.count_disk_calls(options);
    // Leave out half of the steps, then each quarter, and so on down to single steps.
    let step_count = options.plan().len();
    let mut part_len = step_count.div_ceil(2);
    while part_len > 0 {
        // Begin with the last part, because steps after the crash are never needed.
        for first in (0..step_count.div_ceil(part_len)).rev().map(|part| part * part_len) {
            let shape = search.shape();
            let left_out = shape.left_out.with(first..(first + part_len).min(step_count));
            if left_out != shape.left_out {
                search.fails_with(Shape { left_out, ..shape });
            }
        }
        part_len /= 2;
    }
    for limit in PAYLOAD_LIMITS_BYTES {
        if search.fails_with(Shape { payload_max_bytes: Some(limit), ..search.shape() }) {
            break;
        }
    }
    search.best.clone().map(|best| search.with_fewer_losses(best))
}

struct Search<'a> {
    options: &'a Options,
    config: RunConfig,
    check: Check,
    /// How many more workloads may be tried.
    workloads_left: u32,
    /// The number of disk-changing calls in the smallest workload found so far. It is 0 unless the
    /// case has a device fault.
    calls: u64,
    /// The failure in the smallest workload found so far; `None` until a smaller workload fails.
    best: Option<Violation>,
}

impl Search<'_> {
    /// The smallest workload found so far.
    fn shape(&self) -> Shape {
        let smallest = self.best.as_ref().and_then(|best| best.smallest.as_ref());
        smallest.map_or(&self.options.shape, |(shape, _)| shape).clone()
    }

    /// Tries the workload with this shape, and keeps it as the smallest so far if the check fails.
    fn fails_with(&mut self, shape: Shape) -> bool {
        if self.options.stop.is_requested() || self.workloads_left == 0 {
            return false;
        }
        self.workloads_left -= 1;
        let options = Options { shape, ..self.options.clone() };
        let calls = self.count_disk_calls(&options);
        // A fault identifies the failing disk call by number. If the steps that were left out come
        // before that call, its number is now lower. If they come after it, the number is
        // unchanged. So both numbers are tried.
        let removed_calls = self.calls.saturating_sub(calls);
        let renumbered = |fault: DeviceFault| {
            let number = fault.number.checked_sub(removed_calls)?;
            let is_new = number < fault.number;
            is_new.then_some(RunConfig {
                fault: Some(DeviceFault { number, ..fault }),
                ..self.config
            })
        };
        for config in [self.config].into_iter().chain(self.config.fault.and_then(renumbered)) {
            if let Some(found) = self.find_failure(&options, config) {
                (self.config, self.calls, self.best) = (config, calls, Some(found));
                return true;
            }
        }
        false
    }

    /// Counts the calls that change the disk when the workload runs without any fault. The count is
    /// only needed to renumber a device fault, so this returns 0 if the case has no such fault.
    fn count_disk_calls(&self, options: &Options) -> u64 {
        if self.config.fault.is_none() {
            return 0;
        }
        let config = RunConfig { fault: None, ..self.config };
        let record = record_run(options, config, &options.plan());
        record.points.last().map_or(0, |end| end.disk.next_call().0)
    }

    /// Runs a workload and returns the violation if any of its crashes fails the check.
    fn find_failure(&self, options: &Options, config: RunConfig) -> Option<Violation> {
        let steps = options.plan();
        let record = record_run(options, config, &steps);
        // The call that should fail was never made.
        if config.fault.is_some() && record.failure.is_none() {
            return None;
        }
        let budget = Budget {
            sampling: options.sampling_for_fault(config.fault),
            points: options.points.filter(|_| config.fault.is_none()),
            images: Some(IMAGES_MAX),
            stop_when_failed: vec![self.check],
            cluster: None,
        };
        let mut tally = explore(options, &record, budget, &mut |_, _| options.stop.flow());
        let smallest = Some((options.shape.clone(), steps.len()));
        Some(Violation { smallest, ..tally.violations.remove(&self.check)? })
    }

    /// Looks for an image of the same moment that loses fewer writes and still fails the check.
    /// Returns `small` if there is none.
    fn with_fewer_losses(&self, small: Violation) -> Violation {
        // A case without an image loses no writes, and one with a second crash (`then`) is left as
        // is.
        let Some(image) = small.case.image.filter(|_| small.case.then.is_empty()) else {
            return small;
        };
        let options = Options { shape: self.shape(), ..self.options.clone() };
        let record = record_run(&options, self.config, &options.plan());
        let Some(point) = record.points.get(small.case.point) else { return small };
        let tries = sampling_at_point(
            options.sampling_for_fault(self.config.fault),
            options.seed,
            small.case.point,
        );
        let (mut images, mut choice) = (point.disk.images(tries), Choice::default());
        let image_count = images.len();
        let mut count_losses = |image| {
            images.choose(image, &mut choice);
            images.decisions(&choice).iter().filter(|decision| is_dropped(decision)).count()
        };
        let losses = count_losses(image);
        let mut others: Vec<(usize, ImageNo)> =
            (0..image_count).map(ImageNo).map(|other| (count_losses(other), other)).collect();
        others.retain(|(other_losses, _)| *other_losses < losses);
        others.sort();
        others.truncate(OTHER_IMAGES_MAX);
        let cases =
            others.into_iter().map(|(_, other)| Case { image: Some(other), ..small.case.clone() });
        let found = cases.take_while(|_| !self.options.stop.is_requested()).find_map(|case| {
            let (verdict, _) = judge_case(&options, &record, &case).ok()?;
            let failed_check = verdict
                .failed_checks
                .into_iter()
                .find(|failed_check| failed_check.check == self.check)?;
            Some((failed_check, case))
        });
        match found {
            Some((failed_check, case)) => Violation { failed_check, case, ..small },
            None => small,
        }
    }
}
