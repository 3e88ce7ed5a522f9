//! Measures the throughput and latency of a FastLog mode (durability level, strategy and flush
//! policy) on the simulated disk, with several concurrent callers, as on a server.

use std::time::Duration;

use crate::engine;
use crate::latency::{DiskModel, DiskTimes};
use crate::mode::Mode;
use crate::oracle::Change;
use raftlog_fastlog::policy::Ack;
use raftlog_fastlog::{Error, Options};
use raftlog_model::{Entry, GroupId, LogIndex, Term};
use raftlog_vfs::Clock;
use raftlog_vfs::sim::{Profile, SimClock, SimFs};

/// Number of concurrent callers. Each waits for its acknowledgement before it submits again.
pub const CALLERS: u64 = 8;
/// Number of entries that each caller appends.
const ROUNDS: u64 = 200;
/// Time that an operation takes, excluding disk I/O.
const CPU_TIME_PER_OPERATION: Duration = Duration::from_micros(1);
/// Segment size. It exceeds what all callers write together, so the segment never fills up.
const SEGMENT_BYTES: u64 = 1 << 20;

/// Throughput and latency of the appends.
#[derive(Clone, Debug, Default)]
pub struct Pace {
    pub entries: u64,
    /// Total time spent in the log, excluding pauses between calls.
    pub busy: Duration,
    /// Latency of each acknowledgement, in ascending order.
    pub waits: Vec<Duration>,
}

impl Pace {
    pub fn entries_per_s(&self) -> u64 {
        let rate = u128::from(self.entries) * 1_000_000 / self.busy.as_micros().max(1);
        u64::try_from(rate).unwrap_or(u64::MAX)
    }

    /// A percentile of the acknowledgement latency, in microseconds.
    pub fn wait_us(&self, percent: usize) -> u64 {
        let wait = self.waits.get(self.waits.len() * percent / 100);
        wait.map_or(0, |wait| u64::try_from(wait.as_micros()).unwrap_or(u64::MAX))
    }
}

/// How many small entries a second FastLog appends in `mode` on the simulated `disk`.
pub fn estimated_entries_per_s(mode: &Mode, disk: DiskModel) -> u64 {
    pace(mode, disk.times()).unwrap_or_default().entries_per_s()
}

/// Measures callers that append small entries to one group. The queue has its default length.
pub fn pace(mode: &Mode, times: DiskTimes) -> Result<Pace, Error> {
    let (fs, clock) = (SimFs::new(Profile::Kill), SimClock::new());
    let disk_clock = clock.clone();
    fs.watch(move |moment| {
        disk_clock.advance(if moment.operation.is_sync() { times.sync } else { times.write });
    });
    let queue_entries = Options::default().queue_entries;
    let options = Options { queue_entries, ..engine::options(mode, SEGMENT_BYTES) };
    let log = engine::open(&fs, &clock, &options)?;
    let id = GroupId::Unnamed;
    log.create_group(&id)?;
    let began = clock.monotonic();
    let mut pace = Pace::default();
    for _ in 0..ROUNDS {
        let mut tickets = Vec::new();
        for _ in 0..CALLERS {
            clock.advance(CPU_TIME_PER_OPERATION);
            pace.entries += 1;
            let entry = Entry::command(LogIndex(pace.entries), Term(1), &[0xee; 40]);
            let changes = vec![(id.clone(), Change::Append(vec![entry]))];
            let submitted = clock.monotonic();
            let ticket = log.submit(engine::encode(&log, &changes)?)?;
            if ticket.ack() == Ack::Accepted {
                pace.waits.push(clock.monotonic().saturating_sub(submitted));
            } else {
                tickets.push((submitted, ticket));
            }
        }
        for (submitted, ticket) in tickets {
            ticket.wait()?;
            pace.waits.push(clock.monotonic().saturating_sub(submitted));
        }
    }
    pace.busy = clock.monotonic().saturating_sub(began);
    pace.waits.sort_unstable();
    Ok(pace)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::mode::{Flushing, Strategy};
    use raftlog_model::Durability::{self, High, Low, Mid};

    #[test]
    fn modes_that_promise_less_are_not_slower() {
        let rate = |durability: Durability, order, flushing| {
            let mode = Mode { durability, order, flushing };
            pace(&mode, DiskModel::Nvme.times()).expect("a sound log").entries_per_s()
        };
        for order in Strategy::ALL {
            for flushing in [Flushing::Immediate, Flushing::SMALL_BATCH] {
                let [strict, mid, low] = [High, Mid, Low].map(|level| rate(level, order, flushing));
                let name = format!("{order:?} {flushing}: {strict} {mid} {low}");
                assert!(strict < mid && mid <= low + low / 10, "{name}");
                // A single caller would reach only ten thousand entries per second. A higher rate
                // shows that the callers share syncs.
                assert!(strict > 20_000, "{name}");
            }
        }
        let [disk_first, mem_first] = [Strategy::DiskFirst, Strategy::MemFirst]
            .map(|order| rate(High, order, Flushing::Immediate));
        assert!(disk_first < mem_first);
    }
}
