//! Lets the concurrent purges of many openraft groups share a sync.
//!
//! openraft awaits each purge, so a program cannot submit them all before it waits. The purges therefore
//! gather in a *round*: each submits a held batch, and none waits for the disk before the round has ended.
//! The first purge of a round decides when it ends.

use std::collections::BTreeMap;
use std::sync::{Arc, Condvar, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use crate::{Error, Group};
use raftlog_fastlog::{Batch, Ticket};

/// Time is counted in steps, so that a round becomes longer if its threads rarely get the processor.
const STEP: Duration = Duration::from_millis(1);
/// A round ends after so many steps without any purge that is on its way. A lone purge in an idle log is
/// delayed by this much.
const QUIET_STEPS: u32 = 20;
/// An announced purge is awaited for so many steps, counted from the last arrival of a purge that began no
/// later. A burst on a busy machine thus stays together, but a purge with a long scan, or whose task is no
/// longer polled, delays the others only once.
const PATIENCE_STEPS: u64 = 50;
/// Ends a round whose purges keep arriving.
const STEPS_MAX: u32 = 1000;
/// Each purge of a round blocks a thread, and the adapter needs some of its 500 threads for other work.
const PURGES_MAX: usize = 250;

/// The purges of one log.
#[derive(Default)]
pub(crate) struct PurgeRounds {
    round: Mutex<Round>,
    has_ended: Condvar,
}

#[derive(Default)]
struct Round {
    number: u64,
    /// The steps of all rounds so far.
    steps: u64,
    next_id: u64,
    /// The purges that have begun, and have not submitted their batch yet, by their ids.
    announced: BTreeMap<u64, Announcement>,
    submitted: usize,
}

struct Announcement {
    begun_at_step: u64,
    awaited_until_step: u64,
}

impl Round {
    fn announce(&mut self) -> u64 {
        let announcement = Announcement {
            begun_at_step: self.steps,
            awaited_until_step: self.steps + PATIENCE_STEPS,
        };
        self.next_id += 1;
        self.announced.insert(self.next_id, announcement);
        self.next_id
    }

    fn withdraw(&mut self, id: u64) {
        let Some(arrived) = self.announced.remove(&id) else { return };
        for other in self.announced.values_mut() {
            if other.begun_at_step >= arrived.begun_at_step {
                other.awaited_until_step = self.steps + PATIENCE_STEPS;
            }
        }
    }

    fn awaits_a_purge(&self) -> bool {
        self.announced.values().any(|purge| purge.awaited_until_step > self.steps)
    }
}

/// A purge that has begun. The current round waits a short time for it to be submitted or dropped.
pub struct AnnouncedPurge {
    rounds: Arc<PurgeRounds>,
    id: u64,
}

impl Drop for AnnouncedPurge {
    fn drop(&mut self) {
        self.rounds.round().withdraw(self.id);
    }
}

impl PurgeRounds {
    fn round(&self) -> MutexGuard<'_, Round> {
        self.round.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Adds a submitted purge to the current round, and returns when that round has ended.
    fn join(&self, is_written: impl Fn() -> bool) {
        let mut round = self.round();
        round.submitted += 1;
        if round.submitted > 1 {
            let number = round.number;
            drop(self.has_ended.wait_while(round, |round| round.number == number));
            return;
        }
        let mut quiet_steps = 0;
        for _ in 0..STEPS_MAX {
            // In a busy log, the flush of another write soon takes the purges with it.
            if quiet_steps == QUIET_STEPS || round.submitted >= PURGES_MAX || is_written() {
                break;
            }
            let submitted_before = round.submitted;
            let woken = self.has_ended.wait_timeout(round, STEP);
            round = woken.unwrap_or_else(PoisonError::into_inner).0;
            round.steps += 1;
            let is_quiet = !round.awaits_a_purge() && round.submitted == submitted_before;
            quiet_steps = if is_quiet { quiet_steps + 1 } else { 0 };
        }
        round.number += 1;
        round.submitted = 0;
        self.has_ended.notify_all();
    }
}

#[doc(hidden)]
impl Group {
    /// Tells the purges of other groups to wait for this one. `None` if the log has a single group.
    pub fn announce_purge(&self) -> Option<AnnouncedPurge> {
        let rounds = self.purge_rounds()?;
        let id = rounds.round().announce();
        Some(AnnouncedPurge { rounds: Arc::clone(rounds), id })
    }

    /// Submits the `batch` of a purge, and blocks until the concurrent purges have submitted theirs.
    pub fn submit_purge(&self, batch: Batch, purge: AnnouncedPurge) -> Result<Ticket, Error> {
        let ticket = self.engine().submit_held(batch)?;
        let rounds = Arc::clone(&purge.rounds);
        drop(purge);
        rounds.join(|| self.engine().watermarks().written >= ticket.op());
        Ok(ticket)
    }
}
