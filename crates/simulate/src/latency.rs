//! Latencies for the simulated disk: presets for typical disks, or measured values.

use std::fmt;
use std::io;
use std::path::Path;
use std::str::FromStr;
use std::time::Duration;

use crate::outcome::DiskShape;
use raftlog_model::IoError;
use raftlog_vfs::{Clock, OpenMode, Vfs, VfsFile};

/// The bytes of each write that is timed.
const BLOCK: [u8; 4096] = [0x5a; 4096];
/// How many writes are timed.
const TIMED_WRITES: u64 = 256;
/// How many syncs are timed.
const TIMED_SYNCS: u64 = 64;

/// How long each call takes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct DiskTimes {
    /// A write.
    pub write: Duration,
    /// A sync.
    pub sync: Duration,
}

/// A kind of disk.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub enum DiskModel {
    /// A local NVMe drive.
    #[default]
    Nvme,
    /// A SATA drive or a network volume.
    Ssd,
    /// A hard disk.
    Hdd,
    /// A disk that was measured.
    Measured {
        /// Microseconds to overwrite 4 KiB of existing blocks.
        write_us: u64,
        /// Microseconds to sync one such write.
        sync_us: u64,
    },
}

impl DiskModel {
    pub(crate) fn shape(self) -> DiskShape {
        let (model, write_us, sync_us) = match self {
            DiskModel::Nvme => ("nvme", 2, 94),
            DiskModel::Ssd => ("ssd", 10, 600),
            DiskModel::Hdd => ("hdd", 20, 8_300),
            DiskModel::Measured { write_us, sync_us } => ("measured", write_us, sync_us),
        };
        DiskShape { model, write_us, sync_us }
    }

    pub(crate) fn times(self) -> DiskTimes {
        let shape = self.shape();
        DiskTimes {
            write: Duration::from_micros(shape.write_us),
            sync: Duration::from_micros(shape.sync_us),
        }
    }
}

impl DiskShape {
    /// How much such a disk typically writes in a second. The simulated disk has no such limit, but
    /// an estimate for large entries needs one.
    pub fn bytes_per_s(&self) -> u64 {
        match self.model.parse() {
            Ok(DiskModel::Nvme) => 1_000_000_000,
            Ok(DiskModel::Ssd) => 400_000_000,
            Ok(DiskModel::Hdd) => 150_000_000,
            _ => BLOCK.len() as u64 * 1_000_000 / self.write_us.max(1),
        }
    }
}

/// Uses the syntax of `--disk`, such as `nvme`. A measured disk is printed as its write and sync
/// latencies in microseconds, separated by a comma (`3,212`), so that another machine can simulate
/// the same disk.
impl fmt::Display for DiskModel {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            DiskModel::Measured { write_us, sync_us } => write!(f, "{write_us},{sync_us}"),
            kind => f.write_str(kind.shape().model),
        }
    }
}

impl FromStr for DiskModel {
    type Err = String;

    fn from_str(text: &str) -> Result<DiskModel, String> {
        let kinds = [DiskModel::Nvme, DiskModel::Ssd, DiskModel::Hdd];
        if let Some(kind) = kinds.into_iter().find(|kind| kind.shape().model == text) {
            return Ok(kind);
        }
        // At most an hour, so that adding up the times cannot overflow.
        let micros = |text: &str| text.parse().ok().filter(|micros| *micros <= 3_600_000_000u64);
        let parsed = text.split_once(',').and_then(|(write, sync)| {
            let (write_us, sync_us) = (micros(write)?, micros(sync)?);
            Some(DiskModel::Measured { write_us, sync_us })
        });
        // `measured` is not parsed here, because the command line must first measure the disk.
        parsed.ok_or_else(|| {
            "expected nvme, ssd, hdd, measured, or the write and sync latencies in microseconds, \
             separated by a comma: WRITE_US,SYNC_US"
                .to_owned()
        })
    }
}

/// Measures the disk under `dir` with a temporary file: the median times of a write and of a sync.
///
/// # Errors
/// When the file cannot be made, written, synced or removed.
pub fn measure_disk(fs: &dyn Vfs, clock: &dyn Clock, dir: &Path) -> Result<DiskModel, IoError> {
    let path = dir.join(format!("raftlog-simulate.{}.tmp", std::process::id()));
    let error = |change: &'static str| {
        let path = path.clone();
        move |error| IoError::new(change, path, error)
    };
    let file = fs.open(&path, OpenMode::CreateNew).map_err(error("create"))?;
    let medians = medians(file.as_ref(), clock).map_err(error("measure with"));
    drop(file);
    let removed = fs.remove(&path).map_err(error("remove"));
    let (write_us, sync_us) = medians?;
    removed?;
    Ok(DiskModel::Measured { write_us, sync_us })
}

/// The median times of a write and of a sync, in microseconds.
fn medians(file: &dyn VfsFile, clock: &dyn Clock) -> io::Result<(u64, u64)> {
    let offset = |number: u64| number * BLOCK.len() as u64;
    // The first writes extend the file. Only later writes into the same blocks are timed.
    for number in 0..TIMED_WRITES {
        file.write_at(offset(number), &BLOCK)?;
    }
    file.sync()?;
    let mut writes = Vec::new();
    for number in 0..TIMED_WRITES {
        writes.push(timed(clock, || file.write_at(offset(number), &BLOCK))?);
    }
    let mut syncs = Vec::new();
    for number in 0..TIMED_SYNCS {
        file.write_at(offset(number), &BLOCK)?;
        syncs.push(timed(clock, || file.sync_data())?);
    }
    Ok((median(&mut writes), median(&mut syncs)))
}

/// How many microseconds a call takes.
fn timed(clock: &dyn Clock, call: impl FnOnce() -> io::Result<()>) -> io::Result<u64> {
    let began = clock.monotonic();
    call()?;
    let took = clock.monotonic().saturating_sub(began);
    Ok(u64::try_from(took.as_micros()).unwrap_or(u64::MAX))
}

/// The median, but at least one microsecond, so that simulated time passes with every call.
fn median(times: &mut [u64]) -> u64 {
    times.sort();
    times.get(times.len() / 2).copied().unwrap_or_default().max(1)
}

#[cfg(test)]
mod tests {
    use super::*;
    use raftlog_vfs::sim::{Profile, SimClock, SimFs};

    #[test]
    fn disk_models_round_trip_through_text() {
        let measured = DiskModel::Measured { write_us: 3, sync_us: 212 };
        for disk in [DiskModel::Nvme, DiskModel::Ssd, DiskModel::Hdd, measured] {
            assert_eq!(disk.to_string().parse(), Ok(disk));
        }
        for wrong in ["", "floppy", "3", "3,", ",3", "3,x", "-1,2", "1,2,3", "1,3600000001"] {
            assert!(wrong.parse::<DiskModel>().is_err(), "{wrong}");
        }
    }

    #[test]
    fn measuring_a_disk_returns_its_median_times_and_leaves_no_file() {
        let (fs, clock) = (SimFs::new(Profile::Kill), SimClock::new());
        let disk_clock = clock.clone();
        fs.watch(move |moment| {
            let micros = if moment.operation.is_sync() { 700 } else { 9 };
            disk_clock.advance(Duration::from_micros(micros));
        });
        let found = measure_disk(&fs, &clock, Path::new("/")).expect("measured");
        assert_eq!(found, DiskModel::Measured { write_us: 9, sync_us: 700 });
        assert!(fs.list(Path::new("/")).expect("listed").is_empty());
        measure_disk(&fs, &clock, Path::new("/nowhere")).expect_err("there is no such directory");
    }
}
