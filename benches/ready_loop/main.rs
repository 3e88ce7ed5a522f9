//! A node with many raft-rs groups, on four stores in turn.
//!
//!     cargo bench --features bench-peers --bench ready_loop -- DIR GROUPS[,GROUPS...] [VALUE_BYTES] [STORE PASSES]
//!
//! In a pass, every group gets one proposal, and its `Ready` is stored with one sync for all groups. `SHAPE` names
//! another kind of node, and `ENTRIES` sets the entries of a `Ready`. Every store is first filled until it reuses
//! its files. With `STORE PASSES`, only that store runs, without ageing: that is for a profiler.

#![allow(
    clippy::cast_possible_truncation,
    clippy::cast_precision_loss,
    clippy::disallowed_methods,
    clippy::disallowed_types,
    clippy::indexing_slicing,
    clippy::print_stdout,
    reason = "a benchmark"
)]

mod node;
mod stores;

use std::env;
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

use clap::ValueEnum;
use raftlog_raft_rs::LogStore;

use crate::node::{Load, Node, Worker};
use crate::stores::{CachedEngine, FastLog, Limit, Log, PlainEngine, open_engine};

type Result<T> = std::result::Result<T, Box<dyn std::error::Error + Send + Sync>>;

const ROUNDS: usize = 41;
const TURN: Duration = Duration::from_millis(30);
const AGEING_BYTES: usize = 400 << 20;
const AGEING_PASS_BYTES: usize = 1 << 20;
/// The older half of this is far beyond the adapter's cache.
const CATCH_UP_LOG_BYTES: usize = 160 << 20;
const THREADS: u64 = 4;

#[derive(Clone, Copy, PartialEq, ValueEnum)]
enum Shape {
    Leader,
    Follower,
    /// A leader that sends its messages after it has submitted its `Ready`s, and before it waits. The other
    /// stores have no thread of their own, so they begin to write only then.
    Sending,
    /// A leader that begins its next pass while another thread waits for the write.
    Async,
    /// A leader whose groups are divided among [`THREADS`].
    Threads,
    /// A leader that reads old entries for a follower.
    CatchUp,
}

#[derive(Clone, Copy, PartialEq, ValueEnum)]
enum Store {
    Fastlog,
    Limit,
    CachedEngine,
    PlainEngine,
}

impl Store {
    fn takes_part_in(self, shape: Shape) -> bool {
        match self {
            Store::Fastlog => true,
            // Their entries are all in memory.
            Store::Limit | Store::CachedEngine => shape != Shape::CatchUp,
            // Its entries cannot be read before they are written.
            Store::PlainEngine => shape != Shape::Async,
        }
    }

    fn start(self, path: &Path, shape: Shape, groups: u64) -> Result<Vec<Box<dyn Worker>>> {
        match self {
            Store::Fastlog => {
                workers(&FastLog(Arc::new(LogStore::builder(path).open_groups()?)), shape, groups)
            }
            Store::Limit => workers(&Limit::open(path)?, shape, groups),
            Store::CachedEngine => workers(&CachedEngine(open_engine(path)?), shape, groups),
            Store::PlainEngine => workers(&PlainEngine(open_engine(path)?), shape, groups),
        }
    }
}

fn workers(log: &impl Log, shape: Shape, groups: u64) -> Result<Vec<Box<dyn Worker>>> {
    let threads = if shape == Shape::Threads { THREADS } else { 1 };
    if !groups.is_multiple_of(threads) {
        return Err(format!("the groups must be a multiple of {threads}").into());
    }
    let count = groups / threads;
    let mut workers: Vec<Box<dyn Worker>> = Vec::new();
    for thread in 0..threads {
        workers.push(Box::new(Node::start(log.clone(), shape, 1 + thread * count, count)?));
    }
    Ok(workers)
}

#[derive(Clone, Copy)]
struct Case {
    shape: Shape,
    groups: u64,
    load: Load,
}

impl Case {
    fn fill(self, workers: &mut [Box<dyn Worker>], bytes: usize, load: Load) -> Result<()> {
        let pass_bytes = (self.groups * load.entries) as usize * load.value_bytes;
        for _ in 0..bytes / pass_bytes {
            for worker in &mut *workers {
                worker.pass(load)?;
            }
        }
        Ok(())
    }

    fn age(self, workers: &mut [Box<dyn Worker>]) -> Result<()> {
        let large = Load { entries: 1, value_bytes: AGEING_PASS_BYTES / self.groups as usize };
        self.fill(workers, AGEING_BYTES, large)?;
        if self.shape == Shape::CatchUp {
            workers.iter_mut().for_each(|worker| worker.stop_compacting());
            self.fill(workers, CATCH_UP_LOG_BYTES, self.load)?;
        }
        Ok(())
    }

    fn work_for_a_turn(self, worker: &mut dyn Worker, begun: Instant) -> Result<u64> {
        let mut entries = 0;
        while begun.elapsed() < TURN {
            entries += match self.shape {
                Shape::CatchUp => worker.read_old_entries()?,
                _ => worker.pass(self.load)?,
            };
        }
        Ok(entries)
    }

    /// Returns the entries per second. The first worker runs on this thread.
    fn take_turn(self, workers: &mut [Box<dyn Worker>]) -> Result<f64> {
        let (first, others) = workers.split_first_mut().ok_or("no worker")?;
        let begun = Instant::now();
        std::thread::scope(|scope| {
            let mut threads = Vec::new();
            for worker in others {
                threads.push(scope.spawn(move || self.work_for_a_turn(worker.as_mut(), begun)));
            }
            let mut entries = self.work_for_a_turn(first.as_mut(), begun)?;
            for thread in threads {
                entries += thread.join().map_err(|_| "a worker has panicked")??;
            }
            Ok(entries as f64 / begun.elapsed().as_secs_f64())
        })
    }

    fn compare(self, dir: &Path) -> Result<()> {
        let stores = Store::value_variants();
        let mut contenders = Vec::new();
        for (position, store) in stores.iter().enumerate() {
            if store.takes_part_in(self.shape) {
                let path = dir.join(position.to_string());
                let mut workers = store.start(&path, self.shape, self.groups)?;
                self.age(&mut workers)?;
                contenders.push((position, workers));
            }
        }
        // The speed of a disk drifts, so the stores take short turns, in a changing order.
        let mut rates = vec![Vec::new(); stores.len()];
        for _ in 0..ROUNDS {
            for (position, workers) in &mut contenders {
                rates[*position].push(self.take_turn(workers)?);
            }
            contenders.reverse();
        }
        let (own, peers) = rates.split_first().ok_or("no store")?;
        print!("| {} | {} | {} ", self.groups, self.load.value_bytes, median(own.clone(), 0));
        for peer in peers {
            print!(
                "| {} ",
                median(own.iter().zip(peer).map(|(own, peer)| own / peer).collect(), 2)
            );
        }
        println!("|");
        Ok(())
    }
}

fn median(mut values: Vec<f64>, decimals: usize) -> String {
    values.sort_by(f64::total_cmp);
    values.get(values.len() / 2).map_or("-".to_owned(), |value| format!("{value:.decimals$}"))
}

#[inline(never)]
fn profiled(worker: &mut dyn Worker, passes: u64, load: Load) -> Result<()> {
    (0..passes).try_for_each(|_| worker.pass(load).map(drop))
}

fn main() -> Result<()> {
    let arguments: Vec<String> = env::args().skip(1).filter(|word| word != "--bench").collect();
    let [parent, counts, rest @ ..] = arguments.as_slice() else {
        return Err("usage: ready_loop DIR GROUPS[,GROUPS...] [VALUE_BYTES] [STORE PASSES]".into());
    };
    let shape =
        env::var("SHAPE").map_or(Ok(Shape::Leader), |name| Shape::from_str(&name, false))?;
    let load = Load {
        entries: env::var("ENTRIES").map_or(Ok(1), |count| count.parse())?,
        value_bytes: rest.first().map_or(Ok(128), |bytes| bytes.parse())?,
    };
    if rest.len() < 3 {
        println!(
            "| groups | bytes | FastLog, entries/s | / limit | / cached raft-engine | / plain raft-engine |"
        );
    }
    for groups in counts.split(',') {
        let groups = groups.parse()?;
        let dir = tempfile::tempdir_in(parent)?;
        if let [_, store, passes] = rest {
            let path = dir.path().join("log");
            let mut workers = Store::from_str(store, false)?.start(&path, shape, groups)?;
            profiled(workers[0].as_mut(), passes.parse()?, load)?;
        } else {
            Case { shape, groups, load }.compare(dir.path())?;
        }
    }
    Ok(())
}
