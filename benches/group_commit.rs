//! Shows what bounds workload B on this machine: `cargo bench --bench group_commit`.
//!
//! The baseline `limit-joined` has one thread, so it never waits for a writer to be scheduled. This program
//! adds a bare group commit of 16 threads, which only copy and checksum their values. `ROUNDS` sets the rounds.

#![allow(clippy::disallowed_methods, clippy::print_stdout, reason = "an ordinary program")]

use std::error::Error;
use std::fs::File;
use std::hint::black_box;
use std::os::unix::fs::FileExt;
use std::path::Path;
use std::process::Command;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::sync::{Condvar, Mutex};
use std::time::{Duration, Instant};

type Result<T> = std::result::Result<T, Box<dyn Error>>;

const WRITERS: usize = 16;
const VALUE_SIZES: [usize; 4] = [128, 1 << 10, 4 << 10, 64 << 10];
/// A shorter time would mostly measure how a new FastLog prepares its second segment.
const TIME_OF_MEASUREMENT: Duration = Duration::from_millis(1500);
/// Like the baselines of `raftlog bench`, the writes cycle through a file that was filled in chunks.
const FILE_BYTES: usize = 64 << 20;
const CHUNK_BYTES: usize = 1 << 20;

/// What a writer does until the sync has ended. Which is faster depends on the disk.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Waiting {
    Yields,
    Sleeps,
}

/// The last writer to arrive writes and syncs the bytes of all.
struct GroupCommit<'f> {
    file: &'f File,
    bytes: Vec<u8>,
    waiting: Waiting,
    start: Instant,
    arrivals: AtomicUsize,
    syncs: AtomicUsize,
    is_over: AtomicBool,
    sleepers: Mutex<()>,
    synced: Condvar,
}

impl GroupCommit<'_> {
    fn run_writer(&self) {
        let value = &self.bytes[..self.bytes.len() / WRITERS];
        let mut frame = value.to_vec();
        while !self.is_over.load(Ordering::Acquire) {
            frame.copy_from_slice(black_box(value));
            black_box(crc32fast::hash(&frame));
            let arrival = self.arrivals.fetch_add(1, Ordering::AcqRel);
            let sync_number = arrival / WRITERS;
            if arrival % WRITERS == WRITERS - 1 {
                self.write_for_all(sync_number);
            } else {
                self.wait_for(sync_number);
            }
        }
    }

    fn write_for_all(&self, sync_number: usize) {
        let offset = (sync_number * self.bytes.len() % FILE_BYTES) as u64;
        let written = self.file.write_all_at(&self.bytes, offset);
        let synced = written.and_then(|()| self.file.sync_data());
        let is_over = synced.is_err() || self.start.elapsed() >= TIME_OF_MEASUREMENT;
        self.is_over.store(is_over, Ordering::Release);
        self.syncs.fetch_add(1, Ordering::Release);
        if self.waiting == Waiting::Sleeps {
            // A writer that has seen the old count is asleep once this lock is free.
            drop(self.sleepers.lock());
            self.synced.notify_all();
        }
        synced.expect("a synced write");
    }

    fn wait_for(&self, sync_number: usize) {
        let is_pending = || self.syncs.load(Ordering::Acquire) <= sync_number;
        match self.waiting {
            Waiting::Yields => {
                while is_pending() {
                    std::thread::yield_now();
                }
            }
            Waiting::Sleeps => {
                let lock = self.sleepers.lock().expect("no panic");
                drop(self.synced.wait_while(lock, |()| is_pending()));
            }
        }
    }
}

/// Entries per second.
fn bare_rate(dir: &Path, value_bytes: usize, waiting: Waiting) -> Result<f64> {
    let file = tempfile::tempfile_in(dir)?;
    let zeros = vec![0; CHUNK_BYTES];
    for offset in (0..FILE_BYTES).step_by(CHUNK_BYTES) {
        file.write_all_at(&zeros, offset as u64)?;
    }
    file.sync_all()?;
    let commit = GroupCommit {
        file: &file,
        bytes: Vec::from_iter((0..WRITERS * value_bytes).map(|_| fastrand::u8(..))),
        waiting,
        start: Instant::now(),
        arrivals: AtomicUsize::new(0),
        syncs: AtomicUsize::new(0),
        is_over: AtomicBool::new(false),
        sleepers: Mutex::new(()),
        synced: Condvar::new(),
    };
    std::thread::scope(|scope| {
        for _ in 0..WRITERS {
            scope.spawn(|| commit.run_writer());
        }
    });
    let entries = commit.syncs.load(Ordering::Acquire) * WRITERS;
    Ok(entries as f64 / commit.start.elapsed().as_secs_f64())
}

/// Entries per second of one engine in `raftlog bench`.
fn engine_rate(dir: &Path, value_bytes: usize, engine: &str) -> Result<f64> {
    let mut bench = Command::new(env!("CARGO_BIN_EXE_raftlog"));
    bench.args(["bench", "--json", "--workload", "B", "--rounds", "1", "--engine", engine]);
    bench.arg("--value-size").arg(value_bytes.to_string());
    bench.arg("--seconds").arg(TIME_OF_MEASUREMENT.as_secs_f64().to_string());
    let output = bench.arg("--dir").arg(dir).output()?;
    let report: serde_json::Value = serde_json::from_slice(&output.stdout)?;
    let rate = report["result"]["rows"][0]["ops_per_s"]["median"].as_f64();
    Ok(rate.ok_or_else(|| format!("{engine} was not measured: {report}"))?)
}

fn median(mut values: Vec<f64>) -> f64 {
    values.sort_by(f64::total_cmp);
    values[values.len() / 2]
}

/// A ratio is the median of the ratios within each round, because the speed of a disk drifts.
fn print_row(dir: &Path, value_bytes: usize, rounds: usize) -> Result<()> {
    let mut joined_rates = Vec::new();
    let mut yielding_ratios = Vec::new();
    let mut sleeping_ratios = Vec::new();
    let mut fastlog_ratios = Vec::new();
    for _ in 0..rounds {
        let joined = engine_rate(dir, value_bytes, "limit-joined")?;
        joined_rates.push(joined);
        yielding_ratios.push(bare_rate(dir, value_bytes, Waiting::Yields)? / joined);
        sleeping_ratios.push(bare_rate(dir, value_bytes, Waiting::Sleeps)? / joined);
        fastlog_ratios.push(engine_rate(dir, value_bytes, "fastlog")? / joined);
    }
    let joined = median(joined_rates);
    let bare = median(yielding_ratios).max(median(sleeping_ratios));
    let fastlog = median(fastlog_ratios);
    println!("| {value_bytes} B | {joined:.0} | {bare:.2} | {fastlog:.2} |");
    Ok(())
}

fn main() -> Result<()> {
    let rounds: usize = std::env::var("ROUNDS").map_or(Ok(5), |text| text.parse())?;
    let dir = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR"))?;
    println!("| size | limit-joined, entries/s | bare group commit | FastLog |");
    println!("|---|--:|--:|--:|");
    for value_bytes in VALUE_SIZES {
        print_row(dir.path(), value_bytes, rounds.max(1))?;
    }
    Ok(())
}
