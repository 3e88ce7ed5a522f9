//! The thread that appends to many groups. A pass is one synced entry for each group.

use std::time::Duration;

use raftlog_model::LogIndex;
use raftlog_vfs::Clock;

use crate::Error;
use crate::batches::BatchSource;
use crate::cell::Engine;
use crate::engines::{Completions, Log};
use crate::many_groups::{Case, Pattern, VALUE};

/// FastLog uses its first writes to compare buffered with direct writes, and these writes should
/// not be part of the measurement.
const WARM_UP_PASSES: u32 = 50;

/// What an engine did in one round.
pub(super) struct Turn {
    entries: u64,
    seconds: f64,
    pub(super) syncs_per_pass: f64,
}

impl Turn {
    pub(super) fn entries_per_second(&self) -> f64 {
        if self.seconds > 0.0 { self.entries as f64 / self.seconds } else { 0.0 }
    }
}

pub(super) struct Writer {
    log: Box<dyn Log>,
    pattern: Pattern,
    groups: u32,
    batches: BatchSource,
    /// The next index of each group, in the patterns with callbacks.
    next_indexes: Vec<LogIndex>,
    completions: Completions,
    /// Entries that were submitted to all groups together.
    submitted: u64,
}

impl Writer {
    pub(super) fn new(log: Box<dyn Log>, engine: Engine, case: Case) -> Writer {
        let entries_per_batch = 1;
        Writer {
            // An engine without callbacks does best to write all groups that are ready in one call.
            // All groups are then ready again at the same time, whatever the pattern.
            pattern: if log.has_callbacks() { case.pattern } else { Pattern::Submit },
            log,
            groups: case.groups,
            batches: BatchSource::new(VALUE, entries_per_batch),
            next_indexes: (0..case.groups).map(|_| LogIndex(1)).collect(),
            completions: Completions::new(engine),
            submitted: 0,
        }
    }

    pub(super) fn warm_up(&mut self) -> Result<(), Error> {
        let continues = |_| false;
        (0..WARM_UP_PASSES).try_for_each(|_| self.append_while(continues))
    }

    /// Appends until `duration` has passed or `entries_max` entries are submitted. The turn ends
    /// when all of its entries are synced.
    pub(super) fn take_turn(
        &mut self,
        clock: &dyn Clock,
        duration: Duration,
        entries_max: u64,
    ) -> Result<Turn, Error> {
        let syncs_before = self.log.syncs();
        let submitted_before = self.submitted;
        let start = clock.monotonic();
        self.append_while(|submitted| {
            submitted - submitted_before < entries_max && clock.monotonic() < start + duration
        })?;
        let seconds = clock.monotonic().saturating_sub(start).as_secs_f64();
        let entries = self.submitted - submitted_before;
        let passes = entries as f64 / f64::from(self.groups);
        let syncs_per_pass = match self.log.syncs().zip(syncs_before) {
            Some((after, before)) => after.saturating_sub(before) as f64 / passes,
            // The engine was asked for one sync in each pass.
            None => 1.0,
        };
        Ok(Turn { entries, seconds, syncs_per_pass })
    }

    /// Makes at least one pass, and waits for all appends. `continues` receives the number of
    /// entries that have been submitted.
    fn append_while(&mut self, continues: impl Fn(u64) -> bool) -> Result<(), Error> {
        loop {
            match self.pattern {
                Pattern::Callbacks => return self.append_with_callbacks(continues),
                Pattern::Burst => self.append_with_callbacks(|_| false)?,
                Pattern::Submit => {
                    self.log.append_to_all(self.batches.next_batch())?;
                    self.submitted += u64::from(self.groups);
                }
            }
            if !continues(self.submitted) {
                return Ok(());
            }
        }
    }

    /// Submits an entry for every group, and waits for all callbacks. While `resubmits` returns
    /// true, each callback is answered with the next entry of its group.
    fn append_with_callbacks(&mut self, resubmits: impl Fn(u64) -> bool) -> Result<(), Error> {
        (0..self.groups).try_for_each(|group| self.submit(group))?;
        let mut pending = self.groups;
        while pending > 0 {
            let group = self.completions.wait()?;
            if resubmits(self.submitted) {
                self.submit(group)?;
            } else {
                pending -= 1;
            }
        }
        Ok(())
    }

    fn submit(&mut self, group: u32) -> Result<(), Error> {
        let position = usize::try_from(group).unwrap_or(usize::MAX);
        if let Some(next_index) = self.next_indexes.get_mut(position) {
            self.batches.set_next_index(*next_index);
            next_index.0 += 1;
        }
        self.submitted += 1;
        let completion = self.completions.for_group(group);
        self.log.append_with_callback(group, self.batches.next_batch(), completion)
    }
}
