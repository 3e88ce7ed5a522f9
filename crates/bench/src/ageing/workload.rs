//! The workloads of an ageing log. Busy groups take turns to append, and keep their newest entries.
//! Quiet groups write at the start, one entry each or half of a small disk, and never compact.

use std::fmt;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use raftlog_model::SharedBytes;
use raftlog_model::event::{Event, Observer};
use raftlog_vfs::{Clock, Fs, OpenMode};

use crate::ageing::full_disk::{Shape, Share};
use crate::ageing::interleaved::Interleaved;
use crate::ageing::{Log, Open, Position, Unit};
use crate::cell::Engine;
use crate::jobs::Launch;
use crate::logs::noise;
use crate::rounds::notify;
use crate::{Error, LogShape};

pub(super) const KEPT_ENTRIES: u64 = 100;
pub(super) const BATCH_ENTRIES: u64 = 100;
/// How many entries are appended between two purges in steady use.
pub(super) const PURGE_ENTRIES: u64 = 2000;
/// The payload of the entries that fill half of a disk.
const FILLING_BYTES: usize = 1000;
/// The other half must have room for FastLog's reserve.
pub(super) const DISK_BYTES_MIN: u64 = 16 << 20;
/// The pause between the appends of the writer whose waits are measured.
const PROBE_PAUSE: Duration = Duration::from_millis(2);

pub(super) struct Setup<'a> {
    pub(super) fs: &'a Arc<dyn Fs>,
    pub(super) clock: &'a Arc<dyn Clock>,
    pub(super) dir: &'a Path,
    pub(super) segment_bytes: u64,
    /// The size of the disk, if the log is to see a small one.
    pub(super) disk_bytes: Option<u64>,
    /// From how many files on raft-engine purges.
    #[cfg_attr(not(feature = "peers"), allow(dead_code))]
    pub(super) purge_threshold_files: u64,
    /// Whether each batch is synced.
    pub(super) syncs: bool,
}

#[derive(Clone, Copy)]
pub(super) enum Workload {
    Turns(Turns),
    Share(Share),
    Interleaved(Interleaved),
}

#[derive(Clone, Copy)]
pub(super) struct Turns {
    kind: Kind,
    log: LogShape,
    busy: u32,
    quiet: u32,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Kind {
    /// Appends, compactions and purges in turn.
    Steady,
    /// The same on a disk that the quiet groups have filled to a half.
    HalfLive,
    /// One purge frees the whole log.
    LargePurge,
    Opening,
}

pub(super) struct Figure {
    pub(super) measure: String,
    pub(super) unit: Unit,
    pub(super) value: f64,
    pub(super) disk_full: bool,
}

impl fmt::Display for Workload {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Workload::Turns(turns) => turns.fmt(f),
            Workload::Share(share) => share.fmt(f),
            Workload::Interleaved(interleaved) => interleaved.fmt(f),
        }
    }
}

impl Workload {
    pub(super) fn all(log: LogShape) -> Vec<Workload> {
        let shares = Share::all(log).into_iter().map(Workload::Share);
        let turns = Turns::all(log).into_iter().map(Workload::Turns);
        shares
            .chain(turns)
            .chain(Interleaved::all(log).into_iter().map(Workload::Interleaved))
            .collect()
    }

    /// raftlog's commands cannot decode the entries that the benchmark gives to other engines.
    pub(super) fn is_for(&self, engine: Engine) -> bool {
        engine == Engine::FastLog || !matches!(self, Workload::Interleaved(it) if it.runs_commands)
    }

    pub(super) fn is_timed(&self) -> bool {
        match self {
            Workload::Turns(turns) => turns.is_timed(),
            Workload::Share(share) => share.is_timed(),
            Workload::Interleaved(_) => true,
        }
    }

    pub(super) fn setup<'a>(
        &self,
        fs: &'a Arc<dyn Fs>,
        clock: &'a Arc<dyn Clock>,
        dir: &'a Path,
    ) -> Setup<'a> {
        let (segment_bytes, disk_bytes) = match self {
            Workload::Turns(turns) if turns.is_timed() => (64 << 20, None),
            Workload::Turns(turns) => (4 << 20, turns.disk_bytes()),
            // The size that FastLog chooses on this disk.
            Workload::Share(share) => (share.disk_bytes / 64, Some(share.disk_bytes)),
            Workload::Interleaved(_) => (64 << 20, None),
        };
        // If the groups take turns, waiting until the disk is four fifths full spares it all copies.
        let waits = matches!(self, Workload::Share(Share { shape: Shape::InTurn, .. }));
        let purge_threshold_files = if waits { 52 } else { 4 };
        let syncs = !matches!(
            self,
            Workload::Turns(Turns { kind: Kind::Opening, .. }) | Workload::Interleaved(_)
        );
        Setup { fs, clock, dir, segment_bytes, disk_bytes, purge_threshold_files, syncs }
    }

    pub(super) fn run(
        &self,
        setup: &Setup<'_>,
        open: Open,
        launch: &mut Launch<'_>,
        observer: &mut dyn Observer,
    ) -> Result<Vec<Figure>, Error> {
        match self {
            Workload::Turns(turns) => turns.run(setup, open, observer),
            Workload::Share(share) => share.run(setup, open, observer),
            Workload::Interleaved(interleaved) => interleaved.run(setup, open, launch),
        }
    }
}

impl fmt::Display for Turns {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}, groups: {}", self.log.description(), self.busy + self.quiet)?;
        if self.quiet > 0 {
            write!(f, " ({} quiet)", self.quiet)?;
        }
        self.disk_bytes().map_or(Ok(()), |bytes| write!(f, ", half of {} MiB live", bytes >> 20))
    }
}

impl Turns {
    fn all(log: LogShape) -> Vec<Turns> {
        let times = |factor: u64| LogShape { entries: log.entries.saturating_mul(factor), ..log };
        let mut all = vec![
            Turns { kind: Kind::Steady, log, busy: 10, quiet: 1 },
            Turns { kind: Kind::Steady, log: times(10), busy: 10, quiet: 1 },
            Turns { kind: Kind::Steady, log, busy: 100, quiet: 900 },
            Turns { kind: Kind::HalfLive, log, busy: 10, quiet: 100 },
            Turns { kind: Kind::LargePurge, log: times(3), busy: 10, quiet: 0 },
        ];
        let log = LogShape { payload_bytes: 100, ..log };
        let groups =
            [1, 1000, 10_000, 100_000].into_iter().filter(|it| u64::from(*it) <= log.entries);
        all.extend(groups.map(|busy| Turns { kind: Kind::Opening, log, busy, quiet: 0 }));
        all
    }

    fn is_timed(&self) -> bool {
        !matches!(self.kind, Kind::Steady | Kind::HalfLive)
    }

    /// A disk that the busy groups would fill about four times, but not between two purges.
    fn disk_bytes(&self) -> Option<u64> {
        let entries = (self.log.entries / 4).max(8 * self.log.entries.min(PURGE_ENTRIES));
        let bytes = entries.saturating_mul(self.log.payload_bytes as u64).max(DISK_BYTES_MIN);
        bytes.checked_next_power_of_two().filter(|_| self.kind == Kind::HalfLive)
    }

    fn run(
        &self,
        setup: &Setup<'_>,
        open: Open,
        observer: &mut dyn Observer,
    ) -> Result<Vec<Figure>, Error> {
        let (written_before, groups) = (written_bytes(setup), self.busy + self.quiet);
        // The writer whose waits are measured has a group of its own.
        let log = open(setup, groups + u32::from(self.kind == Kind::LargePurge))?;
        let figure = |what: &str, unit, value| Figure {
            measure: format!("{what}: {self}"),
            unit,
            value,
            disk_full: false,
        };
        let mut disk_bytes = 0;
        self.append_all(log.as_ref(), &mut |done| {
            let message = format!("{self}: {}%", done * 100 / self.log.entries);
            if done % (100 * PURGE_ENTRIES) == 0 {
                notify(observer, &Event::Noted { message })?;
            }
            if !self.is_timed() {
                self.compact(log.as_ref(), done)?;
                let size = || bytes_in(setup.fs.as_ref(), setup.dir).unwrap_or_default();
                let before = if self.kind == Kind::HalfLive { size() } else { 0 };
                log.purge()?;
                disk_bytes = disk_bytes.max(before).max(size());
            }
            Ok(())
        })?;
        Ok(match self.kind {
            Kind::Steady | Kind::HalfLive => {
                let written =
                    written_bytes(setup).zip(written_before).map(|(now, then)| now - then);
                let written = written.map(|bytes| figure("written", Unit::Bytes, bytes as f64));
                let when = if self.kind == Kind::HalfLive { "before or after" } else { "after" };
                let on_disk =
                    figure(&format!("most on disk {when} a purge"), Unit::Bytes, disk_bytes as f64);
                [on_disk].into_iter().chain(written).collect()
            }
            Kind::LargePurge => {
                self.compact(log.as_ref(), self.log.entries)?;
                let wait = longest_wait_during_purge(setup, log.as_ref(), groups)?;
                vec![figure("longest wait during a purge", Unit::Seconds, wait.as_secs_f64())]
            }
            Kind::Opening => {
                drop(log);
                let begun = setup.clock.monotonic();
                let _log = open(setup, 0)?;
                let took = setup.clock.monotonic().saturating_sub(begun);
                vec![figure("opening", Unit::Seconds, took.as_secs_f64())]
            }
        })
    }

    fn append_quiet(&self, log: &dyn Log) -> Result<(), Error> {
        let (entries, bytes) = match self.disk_bytes() {
            Some(disk) => (disk / 2 / FILLING_BYTES as u64 / u64::from(self.quiet), FILLING_BYTES),
            None => (1, self.log.payload_bytes),
        };
        let payload = noise().slice(0..bytes).unwrap_or_default();
        (1..=entries).try_for_each(|index| {
            let quiet: Vec<Position> = (0..self.quiet).map(|it| (self.busy + it, index)).collect();
            quiet.chunks(100).try_for_each(|positions| log.append(positions, &payload))
        })
    }

    /// Appends all entries. Calls `pause` now and then with the number of the busy groups' entries.
    fn append_all(
        &self,
        log: &dyn Log,
        pause: &mut dyn FnMut(u64) -> Result<(), Error>,
    ) -> Result<(), Error> {
        let payload = noise().slice(0..self.log.payload_bytes).unwrap_or_default();
        self.append_quiet(log)?;
        let (mut positions, mut groups) = (Vec::new(), (0..self.busy).cycle());
        for done in 1..=self.log.entries {
            positions.extend(groups.next().map(|group| (group, done.div_ceil(self.busy.into()))));
            if done % BATCH_ENTRIES == 0 || done == self.log.entries {
                log.append(&std::mem::take(&mut positions), &payload)?;
            }
            if done % PURGE_ENTRIES == 0 || done == self.log.entries {
                pause(done)?;
            }
        }
        Ok(())
    }

    /// Compacts the busy groups after `done` entries.
    fn compact(&self, log: &dyn Log, done: u64) -> Result<(), Error> {
        let through = (done / u64::from(self.busy)).saturating_sub(KEPT_ENTRIES);
        let positions: Vec<Position> = (0..self.busy).map(|group| (group, through)).collect();
        // The last entries may be too few to have moved the end of every group.
        let has_moved = self.is_timed() || done.is_multiple_of(PURGE_ENTRIES);
        if through > 0 && has_moved { log.compact(&positions) } else { Ok(()) }
    }
}

fn longest_wait_during_purge(
    setup: &Setup<'_>,
    log: &dyn Log,
    group: u32,
) -> Result<Duration, Error> {
    let (is_done, clock) = (AtomicBool::new(false), setup.clock.as_ref());
    std::thread::scope(|scope| {
        let purge = scope.spawn(|| {
            clock.sleep(10 * PROBE_PAUSE);
            let purged = log.purge();
            is_done.store(true, Ordering::Relaxed);
            purged
        });
        let mut longest = Duration::ZERO;
        for index in (1..).take_while(|_| !is_done.load(Ordering::Relaxed) && !purge.is_finished())
        {
            let begun = clock.monotonic();
            log.append(&[(group, index)], &SharedBytes::from(&[0; 8][..]))?;
            longest = longest.max(clock.monotonic().saturating_sub(begun));
            clock.sleep(PROBE_PAUSE);
        }
        purge.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)).map(|()| longest)
    })
}

/// The sizes of the files in `dir`, added up.
pub(super) fn bytes_in(fs: &dyn Fs, dir: &Path) -> Option<u64> {
    let size = |path: &PathBuf| fs.metadata(path).ok().map(|it| it.size_bytes);
    Some(fs.list(dir).ok()?.iter().filter_map(size).sum())
}

/// The bytes that this process has passed to write calls; `None` if the system does not tell.
pub(super) fn written_bytes(setup: &Setup<'_>) -> Option<u64> {
    io_counter(setup, "wchar: ")
}

/// The bytes that this process and its finished children have read; `None` if the system does not tell.
pub(super) fn read_bytes(setup: &Setup<'_>) -> Option<u64> {
    io_counter(setup, "rchar: ")
}

fn io_counter(setup: &Setup<'_>, label: &str) -> Option<u64> {
    let mut bytes = [0; 512];
    let file = setup.fs.open(Path::new("/proc/self/io"), OpenMode::Read).ok()?;
    let len = file.read_at(0, &mut bytes).ok()?;
    let text = str::from_utf8(bytes.get(..len)?).ok()?;
    text.lines().find_map(|line| line.strip_prefix(label))?.parse().ok()
}
