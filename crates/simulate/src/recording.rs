//! Records one run of a workload on the simulated disk: what was acknowledged, and the moments at
//! which the power may be cut. Such a moment is called a point.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use crate::case::Case;
use crate::check::Check;
use crate::describe::call_name;
use crate::driver::{LateOperation, Run};
use crate::engine;
use crate::faults::DeviceFault;
use crate::latency::DiskTimes;
use crate::mode::Mode;
use crate::options::{Engine, Options};
use crate::oracle::{Changes, FailedCheck, History, OpNumber, Promises};
use crate::raft_fastlog;
use crate::workload::Step;
use raftlog_fastlog::Options as LogOptions;
use raftlog_vfs::Clock;
use raftlog_vfs::sim::{
    CallNo, Disk, ImageNo, Operation, Profile, Seed, SimClock, SimFs, TracedCall,
};

/// The parameters of one run: a mode on one kind of file system, optionally with a device fault.
#[derive(Clone, Copy)]
pub struct RunConfig {
    pub mode: Mode,
    pub profile: Profile,
    pub fault: Option<DeviceFault>,
}

/// Everything needed to simulate crashes during a run and to judge the results.
pub struct Record {
    /// The options that FastLog was opened with. Recovery uses the same ones.
    pub log: LogOptions,
    pub history: History,
    pub points: Vec<Point>,
    /// The number of possible crash times: one before each call that changes the disk, and one
    /// after each acknowledgement. Only some are kept in `points`. The others need no test, because
    /// a crash at the next point can leave the same disk states.
    pub points_covered: u64,
    /// All calls to the disk.
    pub trace: Vec<TracedCall>,
    /// What went wrong without any crash.
    pub failed_checks: Vec<FailedCheck>,
    /// The injected fault, if the run reached it.
    pub failure: Option<Failure>,
}

/// A moment at which the power may be cut.
pub struct Point {
    /// The disk, including what is not durable yet.
    pub disk: Disk,
    /// What must survive a power cut.
    pub power_cut_promises: Promises,
    /// What must survive a process kill.
    pub kill_promises: Promises,
    /// What was about to happen: `before sync_data(00000001.seg)`.
    pub before: String,
}

/// An injected fault that a run reached.
#[derive(Clone, Copy, Debug)]
pub struct Failure {
    pub fault: DeviceFault,
    /// Whether the engine returned an error because of the fault.
    pub is_reported: bool,
    /// Number of the first point after the fault.
    pub first_point: usize,
}

impl Point {
    /// What must survive the crash that `case` describes. A case with a disk image is a power cut,
    /// and a case without one is a process kill.
    pub fn must_survive(&self, case: &Case) -> &Promises {
        if case.image.is_some() { &self.power_cut_promises } else { &self.kill_promises }
    }
}

impl Record {
    /// Records that the run reached `fault`.
    pub fn with_failure(mut self, fault: DeviceFault, is_reported: bool) -> Record {
        let is_after = |point: &Point| point.disk.next_call() > CallNo(fault.number);
        let first_point = self.points.partition_point(|point| !is_after(point));
        if fault.kind.loses_pages() {
            // Normally all writes survive a process kill. After a failed sync the operating system
            // has already lost pages, so only the power-cut promises hold.
            for point in self.points.iter_mut().skip(first_point) {
                point.kill_promises = point.power_cut_promises;
            }
        }
        self.failure = Some(Failure { fault, is_reported, first_point });
        self
    }

    /// Number of the first point that differs from a run without the fault; 0 if the run reached no
    /// fault.
    pub fn first_point(&self) -> usize {
        self.failure.map_or(0, |failure| failure.first_point)
    }

    /// The case that identifies a crash at `point`.
    pub fn case(&self, seed: Seed, point: usize, image: Option<ImageNo>) -> Case {
        let fault = self.failure.map(|failure| failure.fault);
        Case { seed, fault, point, image, then: Vec::new() }
    }

    /// The case for a crash at the end of the run. Failures that need no crash use this case too.
    pub fn end_case(&self, seed: Seed) -> Case {
        self.case(seed, self.points.len().saturating_sub(1), None)
    }
}

/// Records a run: the history, and a copy of the disk at each point.
///
/// The recorder also advances the clock by the duration of each disk call.
pub struct Recorder {
    fs: SimFs,
    pub clock: SimClock,
    notes: Arc<Mutex<Notes>>,
}

/// What has been recorded so far. The [`Recorder`] shares it with the callback that watches the
/// disk.
pub struct Notes {
    pub history: History,
    points: Vec<Point>,
    acknowledged: u64,
    /// An operation that is submitted while `sync_data` is in progress.
    pub late: LateOperation,
    /// The call that the disk is going to refuse.
    pub refused_call: Option<CallNo>,
}

impl Notes {
    fn add_point(&mut self, disk: Disk, now: Duration, before: String) {
        let (power, kill) = self.history.promises(now);
        self.points.push(Point { disk, power_cut_promises: power, kill_promises: kill, before });
    }
}

impl Recorder {
    /// Starts watching and tracing `fs`.
    pub fn start(fs: &SimFs, history: History, times: DiskTimes) -> Recorder {
        fs.start_trace();
        let notes = Notes {
            history,
            points: Vec::new(),
            acknowledged: 0,
            late: LateOperation::None,
            refused_call: None,
        };
        let recorder =
            Recorder { fs: fs.clone(), clock: SimClock::new(), notes: Arc::new(Mutex::new(notes)) };
        let (notes, clock) = (Arc::clone(&recorder.notes), recorder.clock.clone());
        fs.watch(move |moment| {
            let mut notes = notes.lock().unwrap_or_else(PoisonError::into_inner);
            let is_sync = moment.operation.is_sync();
            let time = if is_sync { times.sync } else { times.write };
            if is_sync {
                let before = format!("before {}", call_name(moment.operation, moment.path));
                notes.add_point(moment.disk.clone(), clock.monotonic(), before);
            }
            let Notes { history, late, refused_call, .. } = &mut *notes;
            if *refused_call == Some(moment.call) {
                history.disk_refuses(clock.monotonic());
            }
            if *moment.operation == Operation::SyncData {
                late.submit(history);
            }
            history.disk_took(time);
            clock.advance(time);
        });
        recorder
    }

    /// Locks the notes. The disk's watcher takes the same lock, so do not change the disk while
    /// holding the guard.
    pub fn notes(&self) -> MutexGuard<'_, Notes> {
        self.notes.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Records that an operation is about to be submitted, and returns its number.
    pub fn begin_operation(&self, changes: &Changes) -> OpNumber {
        let mut notes = self.notes();
        notes.history.call_begins();
        notes.history.accept(changes.clone())
    }

    /// Lets time pass between two calls to the log.
    pub fn wait(&self, time: Duration) {
        self.notes().history.call_begins();
        self.clock.advance(time);
    }

    /// Records that operation `op` was acknowledged. If the mode shows readers only durable
    /// operations, `seen` is the newest one that they see now. In other modes it is `None`.
    pub fn acknowledge(&self, op: OpNumber, seen: Option<OpNumber>) {
        let (disk, now) = (self.fs.disk(), self.clock.monotonic());
        let mut notes = self.notes();
        notes.acknowledged += 1;
        notes.history.acknowledge(op, now);
        notes.history.seen(seen.unwrap_or_default());
        notes.add_point(disk, now, "right after an acknowledgement".to_owned());
    }

    /// Stops watching, and returns the record.
    pub fn finish(self, failed_checks: Vec<FailedCheck>) -> Record {
        let (disk, now) = (self.fs.disk(), self.clock.monotonic());
        self.fs.unwatch();
        let mut notes = self.notes();
        notes.add_point(disk, now, "at the end".to_owned());
        Record {
            log: LogOptions::default(),
            history: notes.history.clone(),
            points: std::mem::take(&mut notes.points),
            points_covered: self.fs.calls().0 + notes.acknowledged,
            trace: Vec::new(),
            failed_checks,
            failure: None,
        }
    }
}

/// Runs `steps` in the mode of `config`.
pub fn record_run(options: &Options, config: RunConfig, steps: &[Step]) -> Record {
    let fs = SimFs::new(config.profile);
    let mut record = match options.engine {
        Engine::Fastlog => run_fastlog(options, config, steps, &fs),
        Engine::RaftFastlog => raft_fastlog::run(options, config, steps, &fs),
    };
    if options.stop.is_requested() {
        // The run ended early, so a replay with the same seed would have different points. Nothing
        // found in this run could be reproduced, so leave nothing to judge.
        record.points.clear();
        record.failed_checks.clear();
    }
    record.trace = fs.take_trace();
    record
}

fn run_fastlog(options: &Options, config: RunConfig, steps: &[Step], fs: &SimFs) -> Record {
    if let Some(plan) = config.fault.and_then(DeviceFault::plan) {
        fs.set_faults(plan);
    }
    let log = engine::options(&config.mode, options.shape.segment_bytes);
    let mut run = Run::new(fs, config.mode, log, options.disk.times());
    // A failed sync is never repeated.
    if let Some(fault) = config.fault.filter(|it| it.kind.is_during_run() && !it.kind.loses_pages())
    {
        run.expect_refusal(CallNo(fault.number));
    }
    let error = run.run_steps(steps, &options.stop).err();
    let fault_hit = config.fault.filter(|_| fs.faults_hit() > 0);
    if let (Some(error), Some(_)) = (&error, fault_hit) {
        run.continue_after_failure(error);
    }
    let mut record = run.finish();
    match (fault_hit, error) {
        (Some(fault), error) => record = record.with_failure(fault, error.is_some()),
        (None, Some(error)) => {
            let message = format!("the log fails even without a crash: {error}");
            record.failed_checks.push(FailedCheck::new(Check::S14, message));
        }
        (None, None) => {}
    }
    record
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_run_that_was_stopped_leaves_nothing_to_judge() {
        for engine in [Engine::Fastlog, Engine::RaftFastlog] {
            let mut options = Options::default();
            if engine == Engine::RaftFastlog {
                options = options.of_raft_fastlog();
            }
            let config =
                RunConfig { mode: Mode::default(), profile: Profile::StrictPosix, fault: None };
            let points =
                |options: &Options| record_run(options, config, &options.plan()).points.len();
            assert!(points(&options) > 10);
            options.stop.ask();
            assert_eq!(points(&options), 0, "{}", engine.as_str());
        }
    }
}
