//! A store without a cluster: each group makes the calls with which openraft 0.10 serves its clients.

mod fastlog;
mod on_raft_engine;
mod on_raft_log;

use std::ops::Range;
use std::path::Path;
use std::time::Duration;

use anyhow::{Result, ensure};
use openraft::EntryPayload;
use openraft::type_config::alias::{EntryOf, LogIdOf};
use openraft::vote::RaftLeaderIdExt;
use tokio::task::JoinSet;
use tokio::time::Instant;

use super::report::{cell, median};

openraft::declare_raft_types!(Types: D = String, R = ());

type Entry = EntryOf<Types>;
type LogId = LogIdOf<Types>;

/// openraft's defaults for the entries between two snapshots, and for those that a purge keeps.
const PURGE_INTERVAL: u64 = 5_000;
const KEPT_ENTRIES: u64 = 1_000;
/// Large entries are purged sooner.
const PURGE_BYTES: u64 = 32 << 20;
/// After this many bytes, every store reuses its files if it ever does.
const AGEING_BYTES: u64 = 400 << 20;
const AGEING_PASS_BYTES: u64 = 1 << 20;

/// The groups, and what each of them appends at once.
#[derive(Clone, Copy)]
struct Load {
    groups: u64,
    entries: u64,
    value_bytes: u64,
}

const LOADS: [Load; 6] = [
    Load { groups: 1, entries: 1, value_bytes: 128 },
    Load { groups: 1, entries: 64, value_bytes: 128 },
    Load { groups: 1, entries: 1, value_bytes: 64 << 10 },
    Load { groups: 64, entries: 1, value_bytes: 16 },
    Load { groups: 64, entries: 1, value_bytes: 128 },
    Load { groups: 64, entries: 1, value_bytes: 4 << 10 },
];

/// When a peer hands a commit index to the operating system.
#[derive(Clone, Copy, PartialEq)]
enum Commits {
    /// Before the node applies the entries, as FastLog does. A kill loses none.
    Written,
    /// With the next append.
    Deferred,
}

/// The calls of `RaftLogStorage` that a busy node makes.
trait Calls: Send + 'static {
    /// Returns when the entries are synced.
    fn append(&mut self, entries: Vec<Entry>) -> impl Future<Output = Result<()>> + Send;
    fn commit(&mut self, last: LogId) -> impl Future<Output = Result<()>> + Send;
    fn read(&mut self, indexes: Range<u64>) -> impl Future<Output = Result<Vec<Entry>>> + Send;
    fn purge(&mut self, last: LogId) -> impl Future<Output = Result<()>> + Send;
}

fn log_id(index: u64) -> LogId {
    LogId::new(<Types as openraft::RaftTypeConfig>::LeaderId::new_committed(1, 1), index)
}

struct Group<S> {
    store: S,
    next: u64,
    next_at_purge: u64,
}

impl<S: Calls> Group<S> {
    async fn serve(&mut self, load: Load) -> Result<()> {
        let indexes = self.next..self.next + load.entries;
        let entry = |index| Entry {
            log_id: log_id(index),
            payload: EntryPayload::Normal("x".repeat(load.value_bytes as usize)),
        };
        self.store.append(indexes.clone().map(entry).collect()).await?;
        self.next = indexes.end;
        self.store.commit(log_id(self.next - 1)).await?;
        let applied = self.store.read(indexes).await?;
        ensure!(applied.len() as u64 == load.entries, "an entry was not read back");

        let interval = PURGE_INTERVAL.min(PURGE_BYTES / load.groups / load.value_bytes);
        if self.next - self.next_at_purge >= interval {
            self.next_at_purge = self.next;
            self.store.purge(log_id(self.next - interval * KEPT_ENTRIES / PURGE_INTERVAL)).await?;
        }
        Ok(())
    }
}

/// The groups of one store, and its rate in each round.
struct Contender<S> {
    groups: Vec<Group<S>>,
    rates: Vec<f64>,
}

impl<S: Calls> Contender<S> {
    async fn aged(stores: Vec<S>) -> Result<Contender<S>> {
        let new_group = |store| Group { store, next: 0, next_at_purge: 0 };
        let groups = Vec::from_iter(stores.into_iter().map(new_group));
        let count = groups.len() as u64;
        let mut contender = Contender { groups, rates: Vec::new() };
        let large = Load { groups: count, entries: 1, value_bytes: AGEING_PASS_BYTES / count };
        contender.serve_while(large, |calls| calls < AGEING_BYTES / AGEING_PASS_BYTES).await?;
        Ok(contender)
    }

    /// Runs a task for each group. `goes_on` gets the number of its appends so far. Returns that of all.
    async fn serve_while(
        &mut self,
        load: Load,
        goes_on: impl Fn(u64) -> bool + Copy + Send + 'static,
    ) -> Result<u64> {
        let mut tasks = JoinSet::new();
        for mut group in self.groups.drain(..) {
            tasks.spawn(async move {
                let mut appends = 0;
                while goes_on(appends) {
                    group.serve(load).await?;
                    appends += 1;
                }
                anyhow::Ok((group, appends))
            });
        }
        let mut all_appends = 0;
        for ended in tasks.join_all().await {
            let (group, appends) = ended?;
            self.groups.push(group);
            all_appends += appends;
        }
        Ok(all_appends)
    }

    async fn take_turn(&mut self, load: Load, time: Duration) -> Result<()> {
        let start = Instant::now();
        let appends = self.serve_while(load, move |_| start.elapsed() < time).await?;
        self.rates.push((appends * load.entries) as f64 / start.elapsed().as_secs_f64());
        Ok(())
    }
}

async fn compare(dir: &Path, load: Load, rounds: usize, time: Duration) -> Result<()> {
    let mut own = Contender::aged(fastlog::open(&dir.join("fastlog"), load.groups).await?).await?;
    let mut peers = Vec::new();
    for (commits, name) in [(Commits::Written, "written"), (Commits::Deferred, "deferred")] {
        let dir = dir.join(name);
        let logs = on_raft_log::open(&dir.join("raft-log"), load.groups, commits)?;
        let regions = on_raft_engine::open(&dir.join("raft-engine"), load.groups, commits)?;
        peers.push((Contender::aged(logs).await?, Contender::aged(regions).await?));
    }
    for round in 0..rounds {
        own.take_turn(load, time).await?;
        // No peer always runs beside what FastLog has left to its threads.
        for position in 0..2 * peers.len() {
            let turn = (round + position) % (2 * peers.len());
            let (raft_log, raft_engine) = &mut peers[turn / 2];
            if turn.is_multiple_of(2) {
                raft_log.take_turn(load, time).await?;
            } else {
                raft_engine.take_turn(load, time).await?;
            }
        }
    }
    let rate = cell(median(own.rates.iter().copied()), 0);
    print!("| {} | {} | {} | {rate} |", load.groups, load.entries, load.value_bytes);
    for (raft_log, raft_engine) in &peers {
        for rates in [&raft_log.rates, &raft_engine.rates] {
            let ratios = own.rates.iter().zip(rates).map(|(own, peer)| own / peer);
            print!(" {} |", cell(median(ratios), 2));
        }
    }
    println!();
    Ok(())
}

pub async fn run(parent: &Path, rounds: usize, time: Duration) -> Result<()> {
    println!("Each ratio is the median of {rounds} interleaved rounds of {time:?}.\n");
    println!(
        "| Groups | Entries | Bytes | FastLog, entries/s | / raft-log | / raft-engine \
         | / raft-log, commit index deferred | / raft-engine, commit index deferred |"
    );
    println!("|{}", "--:|".repeat(8));
    for load in LOADS {
        let dir = tempfile::Builder::new().prefix("kv-bench-").tempdir_in(parent)?;
        compare(dir.path(), load, rounds, time).await?;
    }
    Ok(())
}
