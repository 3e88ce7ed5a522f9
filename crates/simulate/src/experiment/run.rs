//! Appends the load in one mode until the crash, and records what the log acknowledged.

use std::time::Duration;

use super::logs::{self, Log};
use super::machine::Machine;
use super::{Error, Experiment, Load, Progress, WRITE_BACK_AFTER};
use crate::mode::Mode;
use raftlog_vfs::sim::{Disk, Profile, SimClock, SimFs};

/// The timeline is more detailed for this long before the crash. That shows the loss of level 0.
pub const DETAILED_SPAN: Duration = Duration::from_secs(2);
/// About how many points the timeline has for the whole run, and for [`DETAILED_SPAN`].
const TIMELINE_POINTS: u32 = 200;
/// The most entries in one call. FastLog would make a call that exceeds its queue wait for the flush.
pub(super) const APPEND_ENTRIES_MAX: usize = 512;

/// What the callers of a log knew at the moment of the crash.
#[derive(Default)]
pub(super) struct Record {
    /// For each acknowledgement: how many entries were acknowledged in total, and when.
    pub acknowledgements: Vec<(usize, Duration)>,
    pub is_vote_acknowledged: bool,
    /// The longest that the log was busy at once, which bounds its slowest flush and sync.
    pub slowest_flush: Duration,
    pub timeline: Vec<Progress>,
}

impl Experiment<'_> {
    /// The crash comes just after the last entry has arrived, before any mode can have written it.
    pub(super) fn crash_at(&self) -> Duration {
        self.load.arrival_time(self.load.entries.len()) + self.disk.times().write / 2
    }
}

/// Returns the record, and the disk at the moment of the crash.
pub(super) fn until_crash(
    experiment: &Experiment<'_>,
    mode: &Mode,
    is_stopped: &dyn Fn() -> bool,
) -> Result<(Record, Disk), Error> {
    let fs = SimFs::new(Profile::Drop);
    let clock = SimClock::new();
    let log = logs::create(experiment, mode, &fs, &clock)?;
    let crash_at = experiment.crash_at();
    let mut run = Run {
        load: experiment.load,
        log,
        machine: Machine::start(&fs, &clock, experiment.disk.times(), crash_at)?,
        crash_at,
        progress: Progress::default(),
        record: Record { timeline: vec![Progress::default()], ..Record::default() },
    };
    while run.advance()? {
        if is_stopped() {
            return Err(Error::Stopped);
        }
    }
    run.record.timeline.push(Progress { time: crash_at, ..run.progress });
    Ok((run.record, run.machine.into_crashed_disk()))
}

struct Run<'a> {
    load: &'a Load,
    log: Box<dyn Log>,
    machine: Machine,
    crash_at: Duration,
    progress: Progress,
    record: Record,
}

impl Run<'_> {
    /// Does everything that is due, and sleeps until more is due. Returns false after the crash.
    fn advance(&mut self) -> Result<bool, Error> {
        let began = self.machine.now();
        self.append_arrived()?;
        self.vote_if_due()?;
        let log_due = self.log.step()?;
        let busy = self.machine.now().saturating_sub(began);
        self.record.slowest_flush = self.record.slowest_flush.max(busy);
        if self.machine.has_crashed() {
            return Ok(false);
        }
        self.note_progress();
        if self.machine.write_back_due().is_some_and(|due| due <= self.machine.now()) {
            self.machine.write_back()?;
            self.progress.durable = self.progress.written;
        }
        self.extend_timeline();
        if self.machine.now() >= self.crash_at {
            return Ok(false);
        }
        let arrival = self.next_arrival(self.progress.acknowledged).map(|(_, time)| time);
        let due = [arrival, log_due, self.machine.write_back_due()];
        self.machine.sleep_until(due.into_iter().flatten().fold(self.crash_at, Duration::min));
        Ok(true)
    }

    /// The arrival after the first `count` entries: how many entries there are then, and its time.
    fn next_arrival(&self, count: usize) -> Option<(usize, Duration)> {
        if count >= self.load.entries.len() {
            return None;
        }
        let after = self.load.after_next_arrival(count);
        Some((after, self.load.arrival_time(after)))
    }

    /// Entries that arrived while the log was busy share a call, as in a Raft library.
    fn append_arrived(&mut self) -> Result<(), Error> {
        let first = self.progress.acknowledged;
        let mut end = first;
        while let Some((after, time)) = self.next_arrival(end) {
            if time > self.machine.now() || after - first > APPEND_ENTRIES_MAX {
                break;
            }
            end = after;
        }
        if end == first {
            return Ok(());
        }
        self.log.append(&self.load.entries[first..end])?;
        if !self.machine.has_crashed() {
            self.progress.acknowledged = end;
            self.record.acknowledgements.push((end, self.machine.now()));
            self.note_progress();
        }
        Ok(())
    }

    /// The node votes after three quarters of the run. That is after the kernel's write-back, and so
    /// long before the crash that the vote's sync does not hide what level 0 loses. A run that ends before
    /// the write-back begins with the vote.
    fn vote_if_due(&mut self) -> Result<(), Error> {
        let is_due = self.crash_at < WRITE_BACK_AFTER
            || self.progress.acknowledged * 4 >= self.load.entries.len() * 3;
        if is_due && !self.record.is_vote_acknowledged {
            self.log.store(&self.load.state_after_vote())?;
            self.record.is_vote_acknowledged = !self.machine.has_crashed();
        }
        Ok(())
    }

    fn note_progress(&mut self) {
        let (written, synced) = self.log.written_and_synced();
        self.progress.time = self.machine.now();
        self.progress.written = written;
        self.progress.durable = self.progress.durable.max(synced);
    }

    fn extend_timeline(&mut self) {
        let now = self.progress.time;
        let is_detailed = now + DETAILED_SPAN >= self.crash_at;
        let span = if is_detailed { DETAILED_SPAN.min(self.crash_at) } else { self.crash_at };
        let previous = self.record.timeline.last().map_or(Duration::ZERO, |point| point.time);
        if now >= previous + span / TIMELINE_POINTS {
            self.record.timeline.push(self.progress);
        }
    }
}
