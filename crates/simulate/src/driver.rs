//! Runs a workload on FastLog, and records what the log acknowledged and reported. The simulator
//! later compares this record with what a crash leaves on the simulated disk.

use std::sync::Arc;
use std::time::Duration;

use crate::check::Check;
use crate::engine::{self, QUEUE_ENTRIES};
use crate::latency::DiskTimes;
use crate::mode::{Flushing, Mode, Strategy};
use crate::options::Stop;
use crate::oracle::{Change, Changes, FailedCheck, History, OpNumber, promise_of};
use crate::recording::{Record, Recorder};
use crate::trial::Continuation;
use crate::workload::{Step, next_entry};
use raftlog_fastlog::policy::Ack;
use raftlog_fastlog::{Error, FastLog, Options, Ticket};
use raftlog_model::Durability;
use raftlog_vfs::Clock;
use raftlog_vfs::sim::{CallNo, SimFs};

/// An operation that another caller submits while a sync is already running. That sync does not
/// cover the operation, so the log must not acknowledge it yet.
#[derive(Default)]
pub enum LateOperation {
    /// There is no such operation.
    #[default]
    None,
    /// Will be submitted during the next sync of a file.
    Waiting(Arc<FastLog>, Changes),
    /// Was submitted, and waits for its acknowledgement.
    Submitted(OpNumber, Result<Ticket, Error>),
}

impl LateOperation {
    /// Submits an operation that is [`LateOperation::Waiting`]. Otherwise does nothing.
    pub fn submit(&mut self, history: &mut History) {
        *self = match std::mem::take(self) {
            LateOperation::Waiting(log, changes) => {
                let batch = engine::encode(&log, &changes);
                let op = history.accept(changes);
                LateOperation::Submitted(op, batch.and_then(|batch| log.submit(batch)))
            }
            other => other,
        };
    }
}

/// A running workload.
pub struct Run {
    fs: SimFs,
    recorder: Recorder,
    mode: Mode,
    options: Options,
    /// The open log; `None` before it is opened for the first time, and if opening it failed.
    log: Option<Arc<FastLog>>,
    /// How many operations had been submitted in total when the log was opened.
    opened_at: OpNumber,
    /// Number of operations that were assigned a sequence number and then failed. Counted since the
    /// log was opened.
    failed_operations: usize,
    /// Checks that failed during the run itself, without any crash.
    failed_checks: Vec<FailedCheck>,
}

impl Run {
    /// Prepares a run on an empty disk. `options` must open the log in `mode`.
    pub fn new(fs: &SimFs, mode: Mode, options: Options, times: DiskTimes) -> Run {
        let promises = promise_of(&mode, QUEUE_ENTRIES);
        let recorder = Recorder::start(fs, History::new(promises), times);
        Run {
            fs: fs.clone(),
            recorder,
            mode,
            options,
            log: None,
            opened_at: OpNumber(0),
            failed_operations: 0,
            failed_checks: Vec::new(),
        }
    }

    /// Tells the history which call the disk will refuse. A flush in the background that is tried
    /// again reports no error, so the run itself may never learn of it.
    pub fn expect_refusal(&self, call: CallNo) {
        self.recorder.notes().refused_call = Some(call);
    }

    /// Opens the log and runs `steps`. Ends early if a step fails or a stop is requested.
    ///
    /// # Errors
    /// Any error that the log returns.
    pub fn run_steps(&mut self, steps: &[Step], stop: &Stop) -> Result<(), Error> {
        self.open()?;
        for step in steps.iter().take_while(|_| !stop.is_requested()) {
            self.run_step(step)?;
            self.advance(Duration::ZERO)?;
        }
        Ok(())
    }

    /// Like [`Run::run_steps`], with a reader after each step.
    #[cfg(test)]
    pub fn run_steps_and_read(&mut self, steps: &[Step], read: fn(&FastLog)) -> Result<(), Error> {
        self.open()?;
        for step in steps {
            self.run_step(step)?;
            self.advance(Duration::ZERO)?;
            self.log.as_deref().into_iter().for_each(read);
        }
        Ok(())
    }

    /// Keeps using the log after an operation failed with `error`, as other callers would. Checks
    /// what readers see, submits more operations, and syncs.
    pub fn continue_after_failure(&mut self, error: &Error) {
        self.recorder.notes().late = LateOperation::None;
        if self.log.is_none() {
            return;
        }
        match self.last_visible() {
            Ok(Some(seen)) => self.recorder.notes().history.seen(seen),
            Ok(None) => {}
            Err(error) => {
                let message = format!("a reader sees an entry that cannot be read: {error}");
                self.failed_checks.push(FailedCheck::new(Check::S16, message));
            }
        }
        if matches!(error, Error::Io(_)) {
            // After a failed write the log stays usable, and the next operations replace the failed
            // ones.
            let staying = self.last_staying_operation();
            let failed = self.recorder.notes().history.take_back_unanswered_after(staying);
            self.failed_operations += failed.len();
            if let Some(first) = failed.first() {
                self.check_stale_entries(first);
            }
            let notes = self.recorder.notes();
            let next = Continuation::appending(&notes.history, notes.history.accepted());
            drop(notes);
            // The log may refuse everything after a failed sync. Then it promises nothing new, and
            // there is nothing to check.
            let mut operations = next.operations.iter().map(std::slice::from_ref);
            let until_durable = false;
            let _ignored =
                operations.try_for_each(|operation| self.submit(operation, until_durable));
        }
        if self.log.as_ref().is_some_and(|log| log.sync().is_ok()) {
            let durable = self.note_watermark().unwrap_or_default();
            self.recorder.notes().history.synced(durable);
        }
    }

    /// Tries to continue the entries that the `failed` operation was to replace, as a caller would who has not
    /// seen the failure yet. The log must refuse that.
    fn check_stale_entries(&mut self, failed: &Changes) {
        let Some(log) = self.log.as_ref().filter(|log| log.promise().visible != Ack::Accepted)
        else {
            return;
        };
        let Some((id, change)) = failed.first() else { return };
        let first_replaced = match change {
            Change::Append(entries) => entries.first().map(|entry| entry.index),
            Change::Truncate(first) => Some(*first),
            _ => None,
        };
        let Some(group) = self.recorder.notes().history.model().group(id).cloned() else { return };
        let last = group.entries.last().map(|entry| entry.index);
        if first_replaced.is_none() || first_replaced > last {
            return;
        }
        let continuation = vec![(id.clone(), Change::Append(vec![next_entry(&group)]))];
        if engine::encode(log, &continuation).and_then(|batch| log.submit(batch)).is_ok() {
            let message = "the log continues entries that a failed operation was to replace";
            self.failed_checks.push(FailedCheck::new(Check::S06, message));
        }
    }

    /// With memory first, an operation that was accepted stays in the queue after a failed write.
    fn last_staying_operation(&self) -> OpNumber {
        let log = self.log.as_ref().filter(|log| log.promise().visible == Ack::Accepted);
        let accepted = log.and_then(|log| usize::try_from(log.watermarks().accepted.0).ok());
        OpNumber(accepted.map_or(0, |accepted| self.opened_at.0 + accepted))
    }

    /// Ends the run without closing the log, as if the process were killed. Returns the record.
    pub fn finish(self) -> Record {
        self.recorder.notes().late = LateOperation::None;
        let record = self.recorder.finish(self.failed_checks);
        drop(self.log);
        Record { log: self.options, ..record }
    }

    fn log(&self) -> Result<&FastLog, Error> {
        self.log.as_deref().ok_or(Error::Closed)
    }

    fn open(&mut self) -> Result<(), Error> {
        self.recorder.notes().history.opening_begins();
        self.log = Some(Arc::new(engine::open(&self.fs, &self.recorder.clock, &self.options)?));
        (self.opened_at, self.failed_operations) = (self.recorder.notes().history.accepted(), 0);
        Ok(())
    }

    /// Lets time pass. In a simulation the log has no background thread. Instead, this function
    /// calls [`FastLog::step`], which does the work that is due and returns the time at which it
    /// must be called again.
    fn advance(&mut self, time: Duration) -> Result<(), Error> {
        let end = self.recorder.clock.monotonic() + time;
        loop {
            self.recorder.notes().history.call_begins();
            let due = self.log()?.step()?;
            self.note_watermark()?;
            let now = self.recorder.clock.monotonic();
            match due {
                Some(due) if due <= end.max(now) => self.recorder.wait(due.saturating_sub(now)),
                _ => {
                    self.recorder.wait(end.saturating_sub(now));
                    return Ok(());
                }
            }
        }
    }

    /// Records and returns how many operations the log reports as durable. The log's watermark
    /// starts at 0 when it is opened and includes failed operations, so this corrects for both.
    fn note_watermark(&self) -> Result<OpNumber, Error> {
        let marks = self.log()?.watermarks();
        let since_opening = usize::try_from(marks.durable.0).unwrap_or(usize::MAX);
        let durable =
            self.opened_at.0.saturating_add(since_opening).saturating_sub(self.failed_operations);
        self.recorder.notes().history.record_reported_durable(OpNumber(durable));
        Ok(OpNumber(durable))
    }

    fn run_step(&mut self, step: &Step) -> Result<(), Error> {
        self.recorder.notes().history.call_begins();
        let until_durable = matches!(step, Step::Ready(_));
        match step {
            Step::Submit(operations) => self.submit(operations, until_durable)?,
            Step::Ready(changes) => self.submit(std::slice::from_ref(changes), until_durable)?,
            Step::Purge => {
                self.log()?.purge()?;
            }
            Step::Sync => {
                self.log()?.sync()?;
                self.note_all_durable();
            }
            Step::Wait { ms } => self.advance(Duration::from_millis(*ms))?,
            Step::Reopen { closing } => self.reopen(*closing)?,
            #[cfg(test)]
            Step::LeaveFree { bytes } => self.fs.leave_free(*bytes),
        }
        self.note_watermark().map(drop)
    }

    /// Records that a sync or a close covers all operations.
    fn note_all_durable(&self) {
        let mut notes = self.recorder.notes();
        let all = notes.history.accepted();
        notes.history.synced(all);
    }

    /// Closes the log, or drops it without closing if `closes` is false, and opens it again.
    fn reopen(&mut self, closes: bool) -> Result<(), Error> {
        // Between two steps nobody else holds the log, so `into_inner` returns it.
        if let Some(log) = self.log.take().and_then(Arc::into_inner) {
            if closes {
                log.close()?;
                self.note_all_durable();
            } else {
                let faults_hit = self.fs.faults_hit();
                drop(log);
                // Dropping a log flushes its queue and swallows errors. If that flush hit a fault,
                // the run ends here as if the process had ended.
                if self.fs.faults_hit() > faults_hit {
                    return Err(Error::Closed);
                }
            }
        }
        self.open()?;
        let found = engine::digest_of(self.log()?)?;
        if found != self.recorder.notes().history.model().digest() {
            let message = "the log changes when it is closed and opened again";
            self.failed_checks.push(FailedCheck::new(Check::S05, message));
        }
        Ok(())
    }

    /// Submits `operations` together and waits for their acknowledgements. With `until_durable` it
    /// also waits until they are durable, as a node does before it sends messages.
    fn submit(&mut self, operations: &[Changes], until_durable: bool) -> Result<(), Error> {
        let mut tickets = Vec::new();
        let (operations, late) = self.split_off_late(operations);
        if let Err(error) = self.submit_each(operations, until_durable, &mut tickets) {
            // One operation failed. To make room for it in the queue, the log may have written
            // earlier ones, and these are acknowledged.
            for (op, ticket) in tickets {
                if matches!(ticket.outcome(), Some(Ok(()))) {
                    self.acknowledge(op)?;
                }
            }
            return Err(error);
        }
        if let (Some(changes), Some(log)) = (late, &self.log) {
            self.recorder.notes().late = LateOperation::Waiting(Arc::clone(log), changes.clone());
        }
        for (op, ticket) in tickets {
            self.recorder.notes().history.call_begins();
            if ticket.ack() != Ack::Accepted {
                ticket.wait()?;
                self.acknowledge(op)?;
            }
            if until_durable {
                ticket.wait_for(Ack::Durable)?;
                self.note_watermark()?;
            }
        }
        self.wait_for_late()
    }

    /// Submits the operations in order. Adds a ticket for each one that must be waited for.
    fn submit_each(
        &mut self,
        operations: &[Changes],
        until_durable: bool,
        tickets: &mut Vec<(OpNumber, Ticket)>,
    ) -> Result<(), Error> {
        for changes in operations {
            let op = self.recorder.begin_operation(changes);
            let log = self.log()?;
            if let [(id, Change::Create)] = changes.as_slice() {
                log.create_group(id)?;
                self.acknowledge(op)?;
                continue;
            }
            let ticket = log.submit(engine::encode(log, changes)?)?;
            let is_acknowledged = ticket.ack() == Ack::Accepted;
            if is_acknowledged {
                // A batch that only moves commit indexes is acknowledged only to a caller that waits.
                if changes.iter().all(|(_, change)| change.sets_hard_state()) {
                    ticket.wait()?;
                }
                self.acknowledge(op)?;
            }
            if !is_acknowledged || until_durable {
                tickets.push((op, ticket));
            }
        }
        Ok(())
    }

    /// Whether the log acknowledges operations, and shows them to readers, only when they are
    /// durable.
    fn shows_only_durable(&self) -> bool {
        (self.mode.durability, self.mode.order) == (Durability::High, Strategy::DiskFirst)
    }

    /// Splits off the last operation if it can be a [`LateOperation`], submitted while the others
    /// are being synced.
    fn split_off_late<'a>(
        &self,
        operations: &'a [Changes],
    ) -> (&'a [Changes], Option<&'a Changes>) {
        let Some((last, others)) = operations.split_last() else { return (operations, None) };
        let mut changes = operations.iter().flatten().map(|(_, change)| change);
        let queued_entries = |change: &Change| match change {
            Change::Append(entries) => entries.len().max(1),
            _ => 1,
        };
        // With a full queue, the late operation would block until the sync ends. That would be a
        // deadlock, because both run in one thread.
        let queue_max = match self.mode.flushing {
            Flushing::Immediate => QUEUE_ENTRIES,
            Flushing::Batch { threshold_entries, .. } => {
                QUEUE_ENTRIES.min(threshold_entries.saturating_mul(2))
            }
        };
        let has_room = changes.clone().map(queued_entries).sum::<usize>() <= queue_max as usize;
        let creates_group = changes.any(|change| matches!(change, Change::Create));
        // A compaction, a snapshot or a clear waits until everything before it is flushed, so it
        // would also wait for the sync.
        let compacts = last.iter().any(|(_, change)| {
            matches!(
                change,
                Change::Compact(_) | Change::Marker(_) | Change::Install(_) | Change::Clear
            )
        });
        let can_be_late = self.shows_only_durable()
            && !others.is_empty()
            && has_room
            && !creates_group
            && !compacts;
        if can_be_late { (others, Some(last)) } else { (operations, None) }
    }

    /// Waits for the acknowledgement of the late operation, if there is one.
    fn wait_for_late(&mut self) -> Result<(), Error> {
        let late = std::mem::take(&mut self.recorder.notes().late);
        let (op, ticket) = match late {
            LateOperation::None => return Ok(()),
            LateOperation::Submitted(op, ticket) => (op, ticket?),
            // The other operations needed no sync, so the late one was not submitted yet.
            LateOperation::Waiting(log, changes) => {
                let op = self.recorder.notes().history.accept(changes.clone());
                (op, log.submit(engine::encode(&log, &changes)?)?)
            }
        };
        self.recorder.notes().history.call_begins();
        ticket.wait()?;
        self.acknowledge(op)
    }

    /// Records that operation `op` was acknowledged, and what readers see now.
    fn acknowledge(&mut self, op: OpNumber) -> Result<(), Error> {
        self.note_watermark()?;
        let seen = self.last_visible()?;
        self.recorder.acknowledge(op, seen);
        Ok(())
    }

    /// The last operation that readers see. `None` in modes that let readers see unsynced
    /// operations, or if readers see a state that the log never had, which fails check S16.
    fn last_visible(&mut self) -> Result<Option<OpNumber>, Error> {
        if !self.shows_only_durable() {
            return Ok(None);
        }
        let digest = engine::digest_of(self.log()?)?;
        let seen = self.recorder.notes().history.surely_seen(digest);
        if seen.is_none() {
            self.failed_checks
                .push(FailedCheck::new(Check::S16, "a reader sees a state that the log never had"));
        }
        Ok(seen)
    }
}
