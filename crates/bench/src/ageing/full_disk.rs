//! The workloads of a log whose live entries take a fixed share of a small disk. They show how much an
//! engine writes to keep that disk from filling up.

use std::fmt;
use std::ops::Range;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use raftlog_model::event::{Event, Observer};
use raftlog_vfs::sim::{Dice, Seed};

use crate::ageing::workload::{
    BATCH_ENTRIES, DISK_BYTES_MIN, Figure, KEPT_ENTRIES, PURGE_ENTRIES, Setup, written_bytes,
};
use crate::ageing::{Log, Open, Position, Unit};
use crate::logs::noise;
use crate::rounds::notify;
use crate::{Error, LogShape};

const PAYLOAD_BYTES: usize = 1000;
/// What FastLog's guide counts for a live entry.
const ENTRY_BYTES: u64 = PAYLOAD_BYTES as u64 + 20;
/// These groups hold the live entries.
const GROUPS: u32 = 100;
/// The busy groups of [`Shape::Quiet`], and the hot ones of [`Shape::Skewed`].
const FEW_GROUPS: u32 = 10;
/// How long the purging thread pauses between two purges.
const PURGE_PAUSE: Duration = Duration::from_millis(1);

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Shape {
    /// The groups never write again, while a few more keep only their newest entries.
    Quiet,
    /// A few of the groups get nine tenths of the appends.
    Skewed,
    InTurn,
}

/// Which thread purges.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Purger {
    /// The writer, after each compaction. The figure is what the engine writes.
    Writer,
    /// Another one. The figures are the writer's longest wait, in time and in copies.
    Thread,
}

#[derive(Clone, Copy)]
pub(super) struct Share {
    pub(super) shape: Shape,
    live_percent: u64,
    pub(super) disk_bytes: u64,
    purger: Purger,
    /// How many entries are appended before the measurement, once the disk is filled, and during it.
    warm_entries: u64,
    measured_entries: u64,
}

/// The last and the last compacted index of each group.
struct Groups {
    last: Vec<u64>,
    compacted: Vec<u64>,
    dice: Dice,
    longest_wait: Duration,
    most_copied_bytes: u64,
}

impl fmt::Display for Share {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let shape = match self.shape {
            Shape::Quiet => "quiet groups beside busy ones",
            Shape::Skewed => "skewed, 90/10",
            Shape::InTurn => "all groups in turn",
        };
        write!(f, "{shape}, {} % of {} MiB live", self.live_percent, self.disk_bytes >> 20)
    }
}

impl Share {
    /// The default log gives a disk of 128 MiB, on which 400 MB are measured.
    pub(super) fn all(log: LogShape) -> Vec<Share> {
        use {Purger::*, Shape::*};
        let log_bytes = log.entries.saturating_mul(log.payload_bytes as u64);
        let disk_bytes = (log_bytes / 8).max(DISK_BYTES_MIN).next_power_of_two();
        let measured_entries = (log_bytes / PAYLOAD_BYTES as u64 * 2 / 5).max(PURGE_ENTRIES);
        let warm_entries = measured_entries.min(disk_bytes / PAYLOAD_BYTES as u64);
        let share = |(shape, live_percent, purger)| Share {
            shape,
            live_percent,
            disk_bytes,
            purger,
            warm_entries,
            measured_entries,
        };
        let written =
            [(Quiet, 10), (Quiet, 50), (Quiet, 75), (Skewed, 30), (Skewed, 75), (InTurn, 75)];
        let written = written.map(|(shape, live)| (shape, live, Writer));
        written.into_iter().chain([(Quiet, 75, Thread), (Skewed, 75, Thread)]).map(share).collect()
    }

    pub(super) fn is_timed(&self) -> bool {
        self.purger == Purger::Thread
    }

    /// The entries that each of the [`GROUPS`] keeps. Those between two compactions, and those of the
    /// busy groups, are live too.
    fn kept_entries(&self) -> u64 {
        let live = self.disk_bytes / 100 * self.live_percent / ENTRY_BYTES;
        let others = PURGE_ENTRIES + u64::from(FEW_GROUPS) * KEPT_ENTRIES;
        (live.saturating_sub(others) / u64::from(GROUPS)).max(1)
    }

    pub(super) fn run(
        &self,
        setup: &Setup<'_>,
        open: Open,
        observer: &mut dyn Observer,
    ) -> Result<Vec<Figure>, Error> {
        let log = open(setup, GROUPS + FEW_GROUPS)?;
        let (log, is_done) = (log.as_ref(), AtomicBool::new(false));
        let purge_until_done = || {
            while self.purger == Purger::Thread && !is_done.load(Ordering::Relaxed) {
                log.purge()?;
                setup.clock.sleep(PURGE_PAUSE);
            }
            Ok(())
        };
        std::thread::scope(|scope| {
            let purger = scope.spawn(purge_until_done);
            let figures = self.measure(setup, log, observer);
            is_done.store(true, Ordering::Relaxed);
            purger.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)).and(figures)
        })
    }

    fn measure(
        &self,
        setup: &Setup<'_>,
        log: &dyn Log,
        observer: &mut dyn Observer,
    ) -> Result<Vec<Figure>, Error> {
        let indexes = vec![0; (GROUPS + FEW_GROUPS) as usize];
        let mut groups = Groups {
            last: indexes.clone(),
            compacted: indexes,
            dice: Dice::new(Seed(1)),
            longest_wait: Duration::ZERO,
            most_copied_bytes: 0,
        };
        let warm = self.kept_entries() * u64::from(GROUPS) + self.warm_entries;
        self.append(setup, log, &mut groups, 0..warm, observer)?;
        let before = written_bytes(setup);
        self.append(setup, log, &mut groups, warm..warm + self.measured_entries, observer)?;
        let appended = (self.measured_entries * PAYLOAD_BYTES as u64) as f64;
        let written = written_bytes(setup).zip(before).map(|(now, then)| (now - then) as f64);
        let figures = match self.purger {
            Purger::Writer => {
                vec![(
                    "written for each appended byte",
                    Unit::Ratio,
                    written.map(|it| it / appended),
                )]
            }
            Purger::Thread => vec![
                (
                    "longest wait of a writer",
                    Unit::Seconds,
                    Some(groups.longest_wait.as_secs_f64()),
                ),
                (
                    "most copied during one append",
                    Unit::Bytes,
                    log.copied_bytes().map(|_| groups.most_copied_bytes as f64),
                ),
            ],
        };
        let figure = |(what, unit, value): (&str, Unit, Option<f64>)| {
            let (measure, disk_full) = (format!("{what}: {self}"), log.has_exceeded_disk());
            Some(Figure { measure, unit, value: value?, disk_full })
        };
        Ok(figures.into_iter().filter_map(figure).collect())
    }

    /// Appends the entries with these numbers. Stops early if the log has exceeded its disk.
    fn append(
        &self,
        setup: &Setup<'_>,
        log: &dyn Log,
        groups: &mut Groups,
        numbers: Range<u64>,
        observer: &mut dyn Observer,
    ) -> Result<(), Error> {
        let (payload, mut positions) =
            (noise().slice(0..PAYLOAD_BYTES).unwrap_or_default(), Vec::new());
        for number in numbers.clone().take_while(|_| !log.has_exceeded_disk()) {
            let group = self.group_of(number, &mut groups.dice);
            groups.last[group as usize] += 1;
            positions.push((group, groups.last[group as usize]));
            if (number + 1) % BATCH_ENTRIES == 0 || number + 1 == numbers.end {
                let (begun, copied) = (setup.clock.monotonic(), log.copied_bytes());
                log.append(&std::mem::take(&mut positions), &payload)?;
                let copied = log.copied_bytes().zip(copied).map_or(0, |(now, then)| now - then);
                groups.most_copied_bytes = groups.most_copied_bytes.max(copied);
                groups.longest_wait =
                    groups.longest_wait.max(setup.clock.monotonic().saturating_sub(begun));
            }
            if (number + 1) % PURGE_ENTRIES == 0 {
                self.compact(log, groups)?;
            }
            if (number + 1) % (50 * PURGE_ENTRIES) == 0 {
                notify(
                    observer,
                    &Event::Noted { message: format!("{self}: {} entries", number + 1) },
                )?;
            }
        }
        Ok(())
    }

    fn group_of(&self, number: u64, dice: &mut Dice) -> u32 {
        let in_turn = |count: u32| (number % u64::from(count)) as u32;
        match self.shape {
            _ if number < self.kept_entries() * u64::from(GROUPS) => in_turn(GROUPS),
            Shape::Quiet => GROUPS + in_turn(FEW_GROUPS),
            Shape::Skewed if dice.below(10) > 0 => dice.below(FEW_GROUPS.into()) as u32,
            Shape::Skewed => FEW_GROUPS + dice.below((GROUPS - FEW_GROUPS).into()) as u32,
            Shape::InTurn => in_turn(GROUPS),
        }
    }

    fn compact(&self, log: &dyn Log, groups: &mut Groups) -> Result<(), Error> {
        let mut due: Vec<Position> = Vec::new();
        for (group, (last, compacted)) in (0..).zip(groups.last.iter().zip(&mut groups.compacted)) {
            let kept = if group < GROUPS { self.kept_entries() } else { KEPT_ENTRIES };
            if last.saturating_sub(kept) > *compacted {
                *compacted = last - kept;
                due.push((group, *compacted));
            }
        }
        if !due.is_empty() {
            log.compact(&due)?;
        }
        if self.purger == Purger::Writer { log.purge() } else { Ok(()) }
    }
}
