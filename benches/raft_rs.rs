//! Times the raft-rs adapter against raft-engine, without a cluster:
//! `cargo bench --features bench-peers --bench raft_rs`.
//!
//! In a *pass*, one thread gives every group what a `Ready` of a busy node has: one entry, and a HardState that
//! commits the entry before it. After the sync it reads the committed entries, as a state machine does.

#![allow(clippy::disallowed_methods, clippy::print_stdout, reason = "an ordinary program")]

use std::error::Error;
use std::path::Path;
use std::time::{Duration, Instant};

use raft::eraftpb::{Entry, HardState};
use raft::{GetEntriesContext, Storage};
use raft_engine::{Command, Config, Engine, LogBatch, MessageExt, ReadableSize};
use raftlog_raft_rs::LogStore;

type Result<T> = std::result::Result<T, Box<dyn Error>>;

const ROUNDS: usize = 21;
const TURN: Duration = Duration::from_millis(100);
const VALUE_BYTES: usize = 128;
const COMPACTION_INTERVAL: u64 = 1_000;
/// Together, five of the stores' files of 64 MiB.
const AGEING_PASSES: u64 = 20_480;
const AGEING_PASS_BYTES: u64 = 16 << 10;

trait Store {
    /// Stores `entry` and `hard` in every group, and returns when they are durable.
    fn persist(&self, entry: &Entry, hard: &HardState) -> Result<()>;
    /// Reads the entry `index` of every group.
    fn read(&self, index: u64) -> Result<()>;
    fn compact_before(&self, first: u64) -> Result<()>;
}

struct OnFastLog(Vec<LogStore>);

impl OnFastLog {
    fn create(dir: &Path, groups: u64) -> Result<OnFastLog> {
        let log = LogStore::builder(dir).open_groups()?;
        let mut stores = Vec::new();
        for group in 0..groups {
            stores.push(log.create(&group.to_string())?);
        }
        Ok(OnFastLog(stores))
    }
}

impl Store for OnFastLog {
    fn persist(&self, entry: &Entry, hard: &HardState) -> Result<()> {
        let mut writes = Vec::new();
        for store in &self.0 {
            writes.push(store.submit_append(std::slice::from_ref(entry))?);
            writes.push(store.submit_set_hardstate(hard)?);
        }
        for write in writes {
            write.wait()?;
        }
        Ok(())
    }

    fn read(&self, index: u64) -> Result<()> {
        for store in &self.0 {
            store.entries(index, index + 1, None, GetEntriesContext::empty(false))?;
        }
        Ok(())
    }

    fn compact_before(&self, first: u64) -> Result<()> {
        let mut writes = Vec::new();
        for store in &self.0 {
            writes.push(store.submit_compact_before(first)?);
        }
        for write in writes {
            write.wait()?;
        }
        Ok(())
    }
}

struct OnRaftEngine {
    engine: Engine,
    groups: u64,
}

struct EntryIndex;

impl MessageExt for EntryIndex {
    type Entry = Entry;

    fn index(entry: &Entry) -> u64 {
        entry.index
    }
}

impl OnRaftEngine {
    /// With the settings of `raftlog bench`: no compression, and prefilled files.
    fn create(dir: &Path, groups: u64) -> Result<OnRaftEngine> {
        let config = Config {
            dir: dir.display().to_string(),
            batch_compression_threshold: ReadableSize(0),
            target_file_size: ReadableSize::mb(64),
            purge_threshold: ReadableSize::mb(256),
            enable_log_recycle: true,
            prefill_for_recycle: true,
            ..Config::default()
        };
        Ok(OnRaftEngine { engine: Engine::open(config)?, groups })
    }
}

impl Store for OnRaftEngine {
    fn persist(&self, entry: &Entry, hard: &HardState) -> Result<()> {
        let mut batch = LogBatch::default();
        for region in 1..=self.groups {
            batch.add_entries::<EntryIndex>(region, std::slice::from_ref(entry))?;
            batch.put_message(region, b"hard_state".to_vec(), hard)?;
        }
        self.engine.write(&mut batch, true)?;
        Ok(())
    }

    fn read(&self, index: u64) -> Result<()> {
        for region in 1..=self.groups {
            self.engine.get_entry::<EntryIndex>(region, index)?.ok_or("an entry is missing")?;
        }
        Ok(())
    }

    fn compact_before(&self, first: u64) -> Result<()> {
        let mut batch = LogBatch::default();
        for region in 1..=self.groups {
            batch.add_command(region, Command::Compact { index: first });
        }
        self.engine.write(&mut batch, true)?;
        self.engine.purge_expired_files()?;
        Ok(())
    }
}

struct Contender {
    store: Box<dyn Store>,
    last_index: u64,
    /// Passes a second, in each round.
    rates: Vec<f64>,
}

impl Contender {
    /// Fills and compacts the log until it reuses its files, as it does for most of a node's life.
    fn aged(store: impl Store + 'static, groups: u64) -> Result<Contender> {
        let mut contender = Contender { store: Box::new(store), last_index: 0, rates: Vec::new() };
        for _ in 0..AGEING_PASSES {
            contender.pass((AGEING_PASS_BYTES / groups) as usize)?;
        }
        Ok(contender)
    }

    fn pass(&mut self, value_bytes: usize) -> Result<()> {
        let commit = self.last_index;
        self.last_index += 1;
        let data = vec![b'x'; value_bytes].into();
        let entry = Entry { index: self.last_index, term: 1, data, ..Entry::default() };
        self.store
            .persist(&entry, &HardState { term: 1, vote: 1, commit, ..HardState::default() })?;
        if commit == 0 {
            return Ok(());
        }
        self.store.read(commit)?;
        if commit.is_multiple_of(COMPACTION_INTERVAL) {
            self.store.compact_before(commit)?;
        }
        Ok(())
    }

    fn take_turn(&mut self) -> Result<()> {
        let index_before = self.last_index;
        let start = Instant::now();
        while start.elapsed() < TURN {
            self.pass(VALUE_BYTES)?;
        }
        self.rates.push((self.last_index - index_before) as f64 / start.elapsed().as_secs_f64());
        Ok(())
    }
}

fn median(mut values: Vec<f64>) -> f64 {
    values.sort_by(f64::total_cmp);
    values[values.len() / 2]
}

fn main() -> Result<()> {
    println!("| groups | FastLog, entries/s | raft-engine, entries/s | FastLog / raft-engine |");
    println!("|--:|--:|--:|--:|");
    for groups in [1, 64] {
        let dir = tempfile::tempdir_in(env!("CARGO_TARGET_TMPDIR"))?;
        let mut own =
            Contender::aged(OnFastLog::create(&dir.path().join("fastlog"), groups)?, groups)?;
        let mut peer =
            Contender::aged(OnRaftEngine::create(&dir.path().join("peer"), groups)?, groups)?;
        // The speed of a disk drifts, so the stores take short turns.
        for _ in 0..ROUNDS {
            own.take_turn()?;
            peer.take_turn()?;
        }
        let ratios = own.rates.iter().zip(&peer.rates).map(|(own, peer)| own / peer);
        let ratio = median(ratios.collect());
        let own_rate = median(own.rates) * groups as f64;
        let peer_rate = median(peer.rates) * groups as f64;
        println!("| {groups} | {own_rate:.0} | {peer_rate:.0} | {ratio:.2} |");
    }
    Ok(())
}
