//! Checks that a log in a real directory keeps its promises when the process that writes to it is
//! killed. The writing processes are children of the caller, which starts and kills them one after
//! the other. [`Rounds`] plans each child's work and judges the log that the child leaves behind.

use std::collections::VecDeque;
use std::io;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use schemars::JsonSchema;
use serde::Serialize;

use crate::check::Check;
use crate::engine::{self, QUEUE_ENTRIES, open_and_read};
use crate::mode::Mode;
use crate::oracle::{self, Change, Changes, FailedCheck, History, Model, OpNumber, promise_of};
use crate::outcome::Finding;
use crate::shape::Shape;
use crate::workload::{Step, endless_steps};
use raftlog_fastlog::{Error, Fill, Options as LogOptions, Stepping, Ticket};
use raftlog_model::Severity;
use raftlog_vfs::sim::{Dice, Seed};
use raftlog_vfs::{Clock, Vfs};

/// The longest a child runs before it is killed, in milliseconds.
const LIFE_MS_MAX: u64 = 70;

/// The result of killing processes.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, JsonSchema)]
pub struct ProcessResult {
    /// Processes killed.
    pub rounds: u64,
    /// Operations that these processes acknowledged.
    pub acknowledged: u64,
    /// Operations found when the log was reopened.
    pub recovered: u64,
    /// Operations that were acknowledged and lost.
    pub lost: u64,
    /// Rounds in which a promise was broken.
    pub violations: u64,
}

/// What the kills did to the entries, in all rounds together.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, JsonSchema)]
#[non_exhaustive]
pub struct ProcessEntries {
    /// Entries that the processes acknowledged.
    pub acknowledged: u64,
    /// How many of these entries were lost.
    pub lost: u64,
}

/// What a child does.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Task {
    /// The mode in which the child opens the log.
    pub mode: Mode,
    /// Determines the sequence of operations, which is the same for all children.
    pub seed: Seed,
    /// How many of these operations the log already holds. The child continues after them.
    pub from: usize,
}

/// A report that a child sends through a pipe. Operations are numbered from 1.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ChildMessage {
    /// This operation is about to be submitted.
    Submitting(usize),
    /// This operation was acknowledged.
    Acknowledged(usize),
}

/// The length of each encoded message that a child process sends to its parent.
pub const TOLD_BYTES: usize = 9;

impl ChildMessage {
    /// Encodes a report for the pipe.
    pub fn encode(self) -> [u8; TOLD_BYTES] {
        let (tag, number) = match self {
            ChildMessage::Submitting(number) => (0, number),
            ChildMessage::Acknowledged(number) => (1, number),
        };
        let mut bytes = [tag; TOLD_BYTES];
        bytes[1..].copy_from_slice(&(number as u64).to_le_bytes());
        bytes
    }

    /// Decodes all complete reports. A killed child may leave an incomplete one at the end.
    pub fn decode_all(bytes: &[u8]) -> Vec<ChildMessage> {
        let decode = |&[tag, number @ ..]: &[u8; TOLD_BYTES]| {
            let number = usize::try_from(u64::from_le_bytes(number)).ok()?;
            Some(if tag == 0 {
                ChildMessage::Submitting(number)
            } else {
                ChildMessage::Acknowledged(number)
            })
        };
        bytes.as_chunks().0.iter().filter_map(decode).collect()
    }
}

fn options(mode: &Mode, shape: &Shape) -> LogOptions {
    LogOptions {
        stepping: Stepping::Thread,
        fill: Fill::Ahead { step_bytes: 64 << 10 },
        uid: None,
        ..engine::options(mode, shape.segment_bytes)
    }
}

/// The shape of the workload: small entries, and segments that fill up quickly.
fn shape() -> Shape {
    Shape { payload_bytes: vec![0, 10, 100, 700], segment_bytes: 64 << 10, ..Shape::usual(0) }
}

/// Does the work of a child until it is killed. `report` is called before each submission and after
/// each acknowledgement.
///
/// # Errors
/// When the log or `report` fails.
pub fn work(
    vfs: Arc<dyn Vfs>,
    clock: Arc<dyn Clock>,
    dir: &Path,
    task: &Task,
    report: &mut dyn FnMut(ChildMessage) -> io::Result<()>,
) -> Result<(), Error> {
    let shape = shape();
    let options = options(&task.mode, &shape).beside_other_logs();
    let log = options.open_or_create(vfs, clock, dir)?;
    let mut done = 0;
    let failed = |error| raftlog_model::IoError::new("report on", dir, error);
    for step in endless_steps(task.seed, &shape) {
        match step {
            Step::Purge if done >= task.from => drop(log.purge()?),
            Step::Sync if done >= task.from => drop(log.sync()?),
            _ => {}
        }
        let mut tickets: Vec<(usize, Ticket)> = Vec::new();
        for changes in step.operations() {
            done += 1;
            if done <= task.from {
                continue;
            }
            report(ChildMessage::Submitting(done)).map_err(failed)?;
            if let [(id, Change::Create)] = changes.as_slice() {
                log.create_group(id)?;
                report(ChildMessage::Acknowledged(done)).map_err(failed)?;
            } else {
                tickets.push((done, log.submit(engine::encode(&log, changes)?)?));
            }
        }
        for (number, ticket) in tickets {
            ticket.wait()?;
            report(ChildMessage::Acknowledged(number)).map_err(failed)?;
        }
    }
    Ok(())
}

/// The plan for one child process.
#[derive(Clone, Copy, Debug)]
pub struct Round {
    /// What the child does.
    pub task: Task,
    /// How long the child runs before it is killed.
    pub after: Duration,
}

/// Plans the children, which write to one directory in turn, and collects their results.
pub struct Rounds {
    modes: Vec<Mode>,
    seed: Seed,
    dice: Dice,
    shape: Shape,
    /// The endless sequence of upcoming operations. An operation moves to `submitted` when a child
    /// submits it.
    operations: Box<dyn Iterator<Item = Changes>>,
    /// Operations that a child submitted but that did not survive. The next child submits them
    /// again.
    submitted: VecDeque<Changes>,
    /// What the log holds.
    held: Model,
    result: ProcessResult,
    entries: ProcessEntries,
    findings: Vec<Finding>,
}

impl Rounds {
    /// Begins with an empty directory. Each child uses the next of `modes`.
    pub fn new(modes: Vec<Mode>, seed: Seed) -> Rounds {
        let shape = shape();
        let operations = endless_steps(seed, &shape).flat_map(|step| step.operations().to_vec());
        Rounds {
            modes,
            seed,
            dice: Dice::new(seed.part(0)),
            shape,
            operations: Box::new(operations),
            submitted: VecDeque::new(),
            held: Model::default(),
            result: ProcessResult::default(),
            entries: ProcessEntries::default(),
            findings: Vec::new(),
        }
    }

    /// Plans the next child.
    pub fn next_round(&mut self) -> Round {
        let mut modes = self.modes.iter().copied().cycle();
        let mode = modes.nth(self.result.rounds as usize).unwrap_or_default();
        let after = Duration::from_millis(self.dice.below(LIFE_MS_MAX + 1));
        // Each round adds its surviving operations to `recovered`, so this is the total number of
        // operations in the log.
        let from = self.result.recovered as usize;
        Round { task: Task { mode, seed: self.seed, from }, after }
    }

    /// Opens the log that a killed child left, and judges it. Returns whether another child can
    /// continue writing to this log.
    pub fn judge(
        &mut self,
        round: &Round,
        reports: &[ChildMessage],
        vfs: Arc<dyn Vfs>,
        clock: Arc<dyn Clock>,
        dir: &Path,
    ) -> bool {
        self.result.rounds += 1;
        let now = Duration::ZERO;
        let mode = round.task.mode;
        let mut history =
            History::starting_with(promise_of(&mode, QUEUE_ENTRIES), self.held.clone());
        for report in reports {
            match report {
                ChildMessage::Submitting(number) => {
                    let at = number.saturating_sub(round.task.from + 1);
                    while self.submitted.len() <= at {
                        self.submitted.extend(self.operations.next());
                    }
                    history.accept(self.submitted.get(at).cloned().unwrap_or_default());
                }
                ChildMessage::Acknowledged(number) => {
                    history.acknowledge(OpNumber(number.saturating_sub(round.task.from)), now);
                    self.result.acknowledged += 1;
                }
            }
        }
        // The duration of the child's flushes is not known here, so it is recorded as zero.
        history.disk_took(now);
        let (_power_cut, promises) = history.promises(now);
        let options = options(&mode, &self.shape);
        let opened = open_and_read(|| options.beside_other_logs().open_or_create(vfs, clock, dir));
        let kept = opened.map_err(|failed_check| vec![failed_check]).and_then(|(_, state)| {
            oracle::judge(&history, &promises, (&state, oracle::digest_of(&state)))
        });
        let kept = match kept {
            Ok(kept) => kept,
            Err(failed_checks) => {
                self.add_findings(&mode, failed_checks);
                return false;
            }
        };
        self.result.recovered += kept.0 as u64;
        self.result.lost += promises.acknowledged.0.saturating_sub(kept.0) as u64;
        self.count_entries(promises.acknowledged, kept);
        self.held = history.model_after(kept);
        self.submitted.drain(..kept.0.min(self.submitted.len()));
        true
    }

    /// Counts the entries of a round, while `submitted` still begins with its operations.
    fn count_entries(&mut self, acknowledged: OpNumber, kept: OpNumber) {
        for (position, changes) in self.submitted.iter().take(acknowledged.0).enumerate() {
            for (_, change) in changes {
                let oracle::Change::Append(entries) = change else { continue };
                self.entries.acknowledged += entries.len() as u64;
                if position >= kept.0 {
                    self.entries.lost += entries.len() as u64;
                }
            }
        }
    }

    /// The entries of the rounds so far.
    pub fn entries(&self) -> ProcessEntries {
        self.entries
    }

    /// Records that a child exited before it was killed.
    pub fn ended_early(&mut self, round: &Round, how: &str) {
        self.result.rounds += 1;
        let message = format!("a process exited before it was killed: {how}");
        self.add_findings(&round.task.mode, vec![FailedCheck::new(Check::S14, message)]);
    }

    fn add_findings(&mut self, mode: &Mode, failed_checks: Vec<FailedCheck>) {
        self.result.violations += 1;
        for failed_check in failed_checks {
            let message = format!("{}; after a process kill", failed_check.message);
            let finding = Finding::new(&failed_check, Severity::Error, mode.flags());
            self.findings.push(Finding { message, ..finding });
        }
    }

    /// The figures, and the broken promises.
    pub fn finish(self) -> (ProcessResult, Vec<Finding>) {
        (self.result, self.findings)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use raftlog_vfs::os::{OsClock, OsFs};

    #[test]
    fn complete_reports_can_be_read_from_a_pipe() {
        let all = [
            ChildMessage::Submitting(0),
            ChildMessage::Acknowledged(7),
            ChildMessage::Submitting(1 << 40),
        ];
        let mut bytes: Vec<u8> = all.iter().flat_map(|report| report.encode()).collect();
        assert_eq!(ChildMessage::decode_all(&bytes), all);
        bytes.pop();
        assert_eq!(ChildMessage::decode_all(&bytes), all[..2]);
    }

    /// The children are function calls here. Instead of being killed, they drop the log.
    #[test]
    fn each_round_continues_where_the_previous_one_ended_and_notices_lost_operations() {
        let dir = tempfile::tempdir().expect("a directory");
        let clock = || Arc::new(OsClock);
        let mut rounds = Rounds::new(Mode::all(), Seed(0x51));
        let mut from = 0;
        for _ in 0..12 {
            let round = rounds.next_round();
            assert!(round.task.from >= from);
            from = round.task.from;
            let mut reports = Vec::new();
            let mut report = |message| -> io::Result<()> {
                reports.push(message);
                if reports.len() > 120 { Err(io::ErrorKind::BrokenPipe.into()) } else { Ok(()) }
            };
            let _broken_pipe = work(Arc::new(OsFs), clock(), dir.path(), &round.task, &mut report);
            let can_continue = rounds.judge(&round, &reports, Arc::new(OsFs), clock(), dir.path());
            assert!(can_continue, "{:?}", rounds.findings);
        }
        assert!(rounds.result.acknowledged > 500 && rounds.result.violations == 0);
        // An operation that was reported as acknowledged but never written is noticed.
        let round = rounds.next_round();
        let mut reports = Vec::new();
        let mut model = rounds.held.clone();
        let operations =
            endless_steps(rounds.seed, &rounds.shape).flat_map(|step| step.operations().to_vec());
        for (number, operation) in (1..).zip(operations).skip(round.task.from) {
            reports.extend([ChildMessage::Submitting(number), ChildMessage::Acknowledged(number)]);
            model.apply(&operation);
            // The loss of an operation without an effect, such as a repeated snapshot, is invisible.
            if model.digest() != rounds.held.digest() {
                break;
            }
        }
        assert!(!rounds.judge(&round, &reports, Arc::new(OsFs), clock(), dir.path()));
        assert_eq!(rounds.result.violations, 1);
    }
}
