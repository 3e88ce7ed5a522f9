//! Runs a whole simulation on all processors. The work is split into independent parts, such as all
//! power cuts in one mode. Threads take these parts from a shared list.

use std::collections::BTreeMap;
use std::ops::ControlFlow;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};
use std::sync::mpsc::{RecvTimeoutError, Sender, channel};
use std::time::Duration;

use crate::explore::{Budget, Watch, explore};
use crate::faults::{
    CLOSED_LOG_PROFILE, FaultKind, TriedFaults, add_rows, try_failing_calls, try_faults_after_run,
    with_short_run,
};
use crate::jobs::{self, TargetJob};
use crate::mode::Mode;
use crate::options::{Engine, Options, Stop};
use crate::outcome::{ModeResult, Outcome, Simulated};
use crate::recording::{RunConfig, record_run};
use crate::shrink::shrink_and_describe;
use crate::tally::{findings_of, result_of, workload_of};
use crate::workload::Step;
use crate::worst_crash::WorstCrash;
use raftlog_model::event::{Event, Observer, Phase};
use raftlog_vfs::Clock;
use raftlog_vfs::sim::Profile;

/// How often progress is reported.
const REPORT_EVERY: Duration = Duration::from_millis(50);
/// What a part adds to the progress when it is done. [`Watch`] counts in thousandths of a part.
const PROGRESS_PER_PART: u64 = 1000;
/// The share of the power cuts in a mode of raft-fastlog whose cases are described. The rest is shrinking.
const PROGRESS_BEFORE_SHRINKING: u64 = 200;

/// All that a simulation has found.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Simulation {
    /// The figures and the findings.
    pub outcome: Outcome,
    /// The worst crash of each item of [`Simulated::modes`]; `None` if no crash was tested.
    pub worst_crashes: Vec<Option<WorstCrash>>,
}

impl From<Outcome> for Simulation {
    fn from(outcome: Outcome) -> Simulation {
        Simulation { worst_crashes: vec![None; outcome.result.modes.len()], outcome }
    }
}

/// What is done with the failed cases of a mode before they become findings.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Cases {
    /// They are shrunk and described. With raft-fastlog, that is most of the work.
    Described,
    /// They are only counted, for a caller that shows no cases.
    Counted,
}

/// Work that one thread does.
#[derive(Clone, Copy)]
enum Part {
    /// Cuts the power while the log is being written in one mode.
    Mode(RunConfig),
    /// Makes disk calls fail, one at a time.
    FailingCalls(Mode),
    /// Damages the files of a closed log.
    DamageAtRest,
    /// Cuts the power during a raftlog job, such as a migration.
    Job(TargetJob),
}

impl Part {
    /// The progress of a running part that has tried `explored` thousandths of its power cuts.
    fn unfinished_progress(self, explored: u64, will_shrink: bool) -> u64 {
        let gradual = match self {
            Part::Mode(_) if will_shrink => PROGRESS_BEFORE_SHRINKING,
            Part::Mode(_) => PROGRESS_PER_PART - 1,
            _ => 0,
        };
        explored * gradual / PROGRESS_PER_PART
    }
}

/// Simulates every mode under every profile. `watch` receives progress events. `row` receives each
/// mode's result in order, as soon as all earlier modes have finished. If `watch` or
/// [`Options::stop`] stops the simulation, the outcome holds the results so far and `complete` is
/// false. The result also has the worst crash of each mode.
pub fn simulate(
    options: &Options,
    clock: &dyn Clock,
    watch: &mut dyn Observer,
    row: &mut dyn FnMut(&ModeResult),
    cases: Cases,
) -> Simulation {
    let began = clock.monotonic();
    // Give the threads their own `Stop`. Setting the caller's flag when `watch` cancels would also
    // stop any later simulation with the same options.
    let callers_stop = &options.stop;
    let options = &Options { stop: Stop::default(), ..options.clone() };
    let work = Work {
        options,
        callers_stop,
        cases,
        parts: parts_of(options),
        steps: options.plan(),
        next: AtomicUsize::new(0),
        images: AtomicU64::new(0),
        progress: AtomicU64::new(0),
        has_begun_shrinking: AtomicBool::new(false),
    };
    let done = work.run(watch, row);
    let elapsed = clock.monotonic().saturating_sub(began);
    let images = work.images.into_inner();
    let rate = u128::from(images) * 1_000_000 / elapsed.as_micros().max(1);
    let mut result = Simulated {
        complete: done.len() == work.parts.len()
            && done.iter().all(|part| part.outcome.result.complete),
        elapsed_ms: u64::try_from(elapsed.as_millis()).unwrap_or(u64::MAX),
        images_recovered: images,
        images_per_s: u64::try_from(rate).unwrap_or(u64::MAX),
        ..Simulated::of(options)
    };
    let (mut findings, mut worst_crashes) = (Vec::new(), Vec::new());
    for Simulation { outcome: part, worst_crashes: of_part } in done {
        worst_crashes.extend(of_part);
        if !part.result.modes.is_empty() {
            result.workload = part.result.workload;
        }
        result.modes.extend(part.result.modes);
        add_rows(&mut result.faults, part.result.faults);
        result.jobs.extend(part.result.jobs);
        findings.extend(part.findings);
    }
    result.workload.busiest_second = options.busiest_second;
    Simulation { outcome: Outcome { result, findings }, worst_crashes }
}

fn parts_of(options: &Options) -> Vec<Part> {
    let mut parts = Vec::new();
    for profile in options.profiles.iter().copied() {
        let modes = options.modes.iter().copied();
        parts.extend(modes.map(|mode| Part::Mode(RunConfig { mode, profile, fault: None })));
    }
    if options.faults {
        parts.extend(options.modes.iter().copied().map(Part::FailingCalls));
        parts.push(Part::DamageAtRest);
    }
    parts.extend(options.jobs.iter().copied().map(Part::Job));
    parts
}

/// What the threads share.
struct Work<'a> {
    options: &'a Options,
    /// The flag that the caller passed in. It is read whenever progress is reported.
    callers_stop: &'a Stop,
    cases: Cases,
    parts: Vec<Part>,
    steps: Vec<Step>,
    /// Number of the next part.
    next: AtomicUsize,
    /// Number of images tried so far. An image is a state of the disk that a power cut may leave.
    images: AtomicU64,
    /// Progress so far. Each part adds [`PROGRESS_PER_PART`]: a [`Part::Mode`] adds it gradually,
    /// and any other part adds it on completion.
    progress: AtomicU64,
    has_begun_shrinking: AtomicBool,
}

impl Work<'_> {
    /// Runs all parts and returns their outcomes in order. If the simulation is stopped, the parts
    /// that never started have no outcome.
    fn run(&self, watch: &mut dyn Observer, row: &mut dyn FnMut(&ModeResult)) -> Vec<Simulation> {
        let processors = std::thread::available_parallelism().map_or(1, usize::from);
        let threads = processors.min(self.parts.len()).max(1);
        let (sender, receiver) = channel::<(usize, Simulation)>();
        let mut all = BTreeMap::new();
        let mut reported = 0;
        let mut note = Some("reducing the failed crashes to small examples, which takes longest");
        let phase = Phase::Simulating;
        // A simulation has no bytes or entries to count. Its events carry the progress in the
        // fields for bytes, and the number of images in the field for entries.
        let total_bytes = Some(PROGRESS_PER_PART * self.parts.len() as u64);
        self.stop_if_asked(watch.on(&Event::Started { phase, total_bytes, total_entries: None }));
        std::thread::scope(|scope| {
            for _ in 0..threads {
                let sender = sender.clone();
                scope.spawn(move || self.do_parts(&sender));
            }
            drop(sender);
            loop {
                match receiver.recv_timeout(REPORT_EVERY) {
                    Ok((number, done)) => {
                        all.insert(number, done);
                        while let Some(next) = all.get(&reported) {
                            next.outcome.result.modes.iter().for_each(&mut *row);
                            reported += 1;
                        }
                    }
                    Err(RecvTimeoutError::Timeout) => {}
                    Err(RecvTimeoutError::Disconnected) => break,
                }
                if let Some(note) =
                    note.take_if(|_| self.has_begun_shrinking.load(Ordering::Relaxed))
                {
                    self.stop_if_asked(watch.on(&Event::Noted { message: note.to_owned() }));
                }
                let bytes = self.progress.load(Ordering::Relaxed);
                let entries = self.images.load(Ordering::Relaxed);
                self.stop_if_asked(watch.on(&Event::Advanced { phase, bytes, entries }));
            }
        });
        self.stop_if_asked(watch.on(&Event::Finished { phase }));
        all.into_values().collect()
    }

    fn stop_if_asked(&self, flow: ControlFlow<()>) {
        if flow.is_break() || self.callers_stop.is_requested() {
            self.options.stop.ask();
        }
    }

    /// Runs one part after another until none is left.
    fn do_parts(&self, sender: &Sender<(usize, Simulation)>) {
        while !self.options.stop.is_requested() {
            let number = self.next.fetch_add(1, Ordering::Relaxed);
            let Some(part) = self.parts.get(number) else { return };
            let mut done = self.do_part_with_progress(*part);
            done.outcome.result.complete = !self.options.stop.is_requested();
            if sender.send((number, done)).is_err() {
                return;
            }
        }
    }

    /// Adds exactly [`PROGRESS_PER_PART`], and the last of it only when the part is done.
    fn do_part_with_progress(&self, part: Part) -> Simulation {
        let will_shrink =
            self.cases == Cases::Described && self.options.engine == Engine::RaftFastlog;
        let mut explored = 0;
        let mut added = 0;
        let done = self.do_part(part, &mut |images, share| {
            self.images.fetch_add(images, Ordering::Relaxed);
            explored = PROGRESS_PER_PART.min(explored + share);
            let reached = part.unfinished_progress(explored, will_shrink);
            self.progress.fetch_add(reached - added, Ordering::Relaxed);
            added = reached;
            self.options.stop.flow()
        });
        self.progress.fetch_add(PROGRESS_PER_PART - added, Ordering::Relaxed);
        done
    }

    /// Runs one part. Sets only the outcome fields that apply to this kind of part.
    fn do_part(&self, part: Part, watch: &mut Watch<'_>) -> Simulation {
        let options = self.options;
        match part {
            Part::Mode(config) => self.simulate_mode(config, watch),
            Part::FailingCalls(mode) => {
                let options = &with_short_run(options);
                let config = RunConfig { mode, profile: Profile::StrictPosix, fault: None };
                let calls = try_failing_calls(options, config, watch);
                let reads = try_faults_after_run(options, config, FaultKind::ReadEio, watch);
                fault_outcome(options, config, calls.merged_with(reads)).into()
            }
            Part::DamageAtRest => {
                let config =
                    RunConfig { mode: Mode::default(), profile: CLOSED_LOG_PROFILE, fault: None };
                let [damage, block] = [FaultKind::Damage, FaultKind::Block]
                    .map(|kind| try_faults_after_run(options, config, kind, watch));
                fault_outcome(options, config, damage.merged_with(block)).into()
            }
            Part::Job(job) => {
                let (job, findings) = jobs::cut_power(options, &job, &mut || options.stop.flow());
                let result = Simulated { jobs: vec![job], ..Simulated::default() };
                Outcome { result, findings }.into()
            }
        }
    }

    fn simulate_mode(&self, config: RunConfig, watch: &mut Watch<'_>) -> Simulation {
        let options = self.options;
        let record = record_run(options, config, &self.steps);
        let budget = Budget {
            sampling: options.sampling(),
            points: options.points,
            cluster: options.cluster,
            ..Budget::default()
        };
        let mut tally = explore(options, &record, budget, watch);
        if self.cases == Cases::Described {
            self.has_begun_shrinking.fetch_or(!tally.violations.is_empty(), Ordering::Relaxed);
            shrink_and_describe(options, config, &mut tally);
        }
        let result = Simulated {
            workload: workload_of(&record.history, &options.shape),
            modes: vec![result_of(config, &record, &tally, options)],
            ..Simulated::default()
        };
        let outcome = Outcome { result, findings: findings_of(options, config, &tally) };
        Simulation { outcome, worst_crashes: vec![tally.worst_crash] }
    }
}

/// The outcome of a part that tried faults.
fn fault_outcome(options: &Options, config: RunConfig, mut tried: TriedFaults) -> Outcome {
    shrink_and_describe(options, config, &mut tried.tally);
    let findings = findings_of(options, config, &tried.tally);
    Outcome { result: Simulated { faults: tried.rows, ..Simulated::default() }, findings }
}

#[cfg(test)]
mod tests {
    use super::*;
    use raftlog_model::event::Unobserved;
    use raftlog_vfs::sim::SimClock;

    fn is_complete(options: &Options, watch: &mut dyn Observer) -> bool {
        simulate(options, &SimClock::new(), watch, &mut |_| {}, Cases::Described)
            .outcome
            .result
            .complete
    }

    fn small() -> Options {
        let modes = vec![Mode::default()];
        Options { modes, points: Some(2), images: 2, faults: false, ..Options::default() }
    }

    #[test]
    fn the_flag_in_the_options_stops_a_simulation() {
        let options = small();
        options.stop.ask();
        assert!(!is_complete(&options, &mut Unobserved));
    }

    #[test]
    fn progress_ends_at_its_total_and_names_the_shrinking() {
        struct Events(Vec<Event>);
        impl Observer for Events {
            fn on(&mut self, event: &Event) -> ControlFlow<()> {
                self.0.push(event.clone());
                ControlFlow::Continue(())
            }
        }
        let shape = crate::shape::Shape::usual(12);
        let options = Options { shape, points: Some(6), images: 4, faults: true, ..small() }
            .of_raft_fastlog();
        let mut events = Events(Vec::new());
        assert!(is_complete(&options, &mut events));
        let parts = parts_of(&options).len();
        let total = PROGRESS_PER_PART * parts as u64;
        let at_total = Vec::from_iter(events.0.iter().filter_map(|event| match event {
            Event::Advanced { bytes, .. } if *bytes >= total => Some(*bytes),
            _ => None,
        }));
        assert_eq!(at_total.last(), Some(&total));
        assert!(events.0.iter().any(|event| matches!(event, Event::Noted { .. })));
    }

    #[test]
    fn progress_of_an_unfinished_part_stays_below_its_total() {
        for part in parts_of(&Options { faults: true, ..small() }) {
            // Shrinking is most of the work.
            for (will_shrink, limit) in [(false, PROGRESS_PER_PART), (true, PROGRESS_PER_PART / 2)]
            {
                assert!(part.unfinished_progress(PROGRESS_PER_PART, will_shrink) < limit);
            }
        }
    }

    #[test]
    fn an_observer_stops_only_its_own_simulation() {
        struct Stops;
        impl Observer for Stops {
            fn on(&mut self, _: &Event) -> ControlFlow<()> {
                ControlFlow::Break(())
            }
        }
        let options = small();
        assert!(!is_complete(&options, &mut Stops));
        assert!(is_complete(&options, &mut Unobserved));
    }
}
