//! A node that leads many raft-rs groups from one thread, on four stores in turn.
//!
//!     cargo bench --features bench-peers --bench ready_loop -- DIR GROUPS[,GROUPS...] [VALUE_BYTES] [STORE PASSES]
//!
//! In a pass, every group gets one proposal, and its `Ready` is stored with one sync for all groups. Two
//! imaginary followers acknowledge at once. Every store is first filled until it reuses its files.
//! With `STORE PASSES`, only that store runs, without ageing: that is for a profiler.

#![allow(
    clippy::cast_possible_truncation,
    clippy::cast_precision_loss,
    clippy::disallowed_methods,
    clippy::disallowed_types,
    clippy::indexing_slicing,
    clippy::print_stdout,
    reason = "a benchmark"
)]

mod stores;

use std::fs::File;
use std::path::Path;
use std::time::{Duration, Instant};

use raft::prelude::*;
use raftlog_raft_rs::LogStore;

use crate::stores::{CachedEngine, FastLog, Limit, Log, PlainEngine, open_engine};

type Result<T> = std::result::Result<T, Box<dyn std::error::Error>>;

const ROUNDS: usize = 15;
const TURN: Duration = Duration::from_millis(100);
const AGEING_BYTES: usize = 400 << 20;
const AGEING_PASS_BYTES: usize = 1 << 20;
const KEPT_ENTRIES: u64 = 8;

struct Leader<L: Log> {
    log: L,
    nodes: Vec<RawNode<L::Store>>,
    /// The last entry that every group has applied.
    applied: u64,
    bytes_since_compaction: usize,
}

trait Contender {
    fn pass(&mut self, value_bytes: usize) -> Result<()>;
    fn applied(&self) -> u64;
}

impl<L: Log> Leader<L> {
    fn start(mut log: L, groups: u64) -> Result<Leader<L>> {
        let logger = slog::Logger::root(slog::Discard, slog::o!());
        let config = Config { max_size_per_msg: 4 << 20, ..Config::new(1) };
        let mut nodes = Vec::new();
        for group in 1..=groups {
            let mut node = RawNode::new(&config, log.create(group)?, &logger)?;
            node.raft.become_candidate();
            node.raft.become_leader();
            nodes.push(node);
        }
        Ok(Leader { log, nodes, applied: 0, bytes_since_compaction: 0 })
    }
}

fn acknowledgement(append: &Message) -> Message {
    let mut answer =
        Message { from: append.to, to: append.from, term: append.term, ..Message::default() };
    answer.set_msg_type(MessageType::MsgAppendResponse);
    answer.index = append.index + append.entries.len() as u64;
    answer
}

impl<L: Log> Contender for Leader<L> {
    fn pass(&mut self, value_bytes: usize) -> Result<()> {
        let mut readies = Vec::with_capacity(self.nodes.len());
        for node in &mut self.nodes {
            node.propose(Vec::new(), vec![b'x'; value_bytes])?;
            readies.push(node.ready());
        }
        self.log.persist(&self.nodes, &readies)?;

        for (node, mut ready) in self.nodes.iter_mut().zip(readies) {
            let mut messages = ready.take_messages();
            messages.extend(ready.take_persisted_messages());
            let committed = ready.take_committed_entries();
            self.applied = committed.last().map_or(self.applied, |entry| entry.index);
            messages.extend(node.advance(ready).take_messages());
            for append in messages.iter().filter(|message| !message.entries.is_empty()) {
                node.step(acknowledgement(append))?;
            }
        }

        self.bytes_since_compaction += self.nodes.len() * value_bytes;
        let is_due = self.applied.is_multiple_of(500) || self.bytes_since_compaction > 32 << 20;
        if is_due && self.applied > KEPT_ENTRIES {
            self.log.compact_before(&self.nodes, self.applied - KEPT_ENTRIES)?;
            self.bytes_since_compaction = 0;
        }
        Ok(())
    }

    fn applied(&self) -> u64 {
        self.applied
    }
}

const STORES: [&str; 4] = ["limit", "fastlog", "cached-engine", "plain-engine"];

fn start(store: &str, dir: &Path, groups: u64) -> Result<Box<dyn Contender>> {
    let path = dir.join(store);
    Ok(match store {
        "limit" => {
            let log = Limit { file: File::create(path)?, offset: 0, bytes: Vec::new() };
            Box::new(Leader::start(log, groups)?)
        }
        "fastlog" => {
            Box::new(Leader::start(FastLog(LogStore::builder(path).open_groups()?), groups)?)
        }
        "cached-engine" => Box::new(Leader::start(CachedEngine(open_engine(&path)?), groups)?),
        "plain-engine" => Box::new(Leader::start(PlainEngine(open_engine(&path)?), groups)?),
        other => return Err(format!("no store is named {other}").into()),
    })
}

fn median(mut values: Vec<f64>) -> f64 {
    values.sort_by(f64::total_cmp);
    values[values.len() / 2]
}

fn compare(dir: &Path, groups: u64, value_bytes: usize) -> Result<()> {
    let mut contenders = Vec::new();
    for store in STORES {
        let mut contender = start(store, dir, groups)?;
        for _ in 0..AGEING_BYTES / AGEING_PASS_BYTES {
            contender.pass(AGEING_PASS_BYTES / groups as usize)?;
        }
        contenders.push(contender);
    }
    // The speed of a disk drifts, so the stores take short turns. Only applied entries count.
    let mut rates = vec![Vec::new(); STORES.len()];
    for _ in 0..ROUNDS {
        for (contender, rates) in contenders.iter_mut().zip(&mut rates) {
            let applied_before = contender.applied();
            let begun = Instant::now();
            while begun.elapsed() < TURN {
                contender.pass(value_bytes)?;
            }
            let entries = (contender.applied() - applied_before) * groups;
            rates.push(entries as f64 / begun.elapsed().as_secs_f64());
        }
    }
    let against = |other: usize| {
        median(rates[1].iter().zip(&rates[other]).map(|(own, peer)| own / peer).collect())
    };
    let own = median(rates[1].clone());
    println!(
        "| {groups} | {value_bytes} | {own:.0} | {:.2} | {:.2} | {:.2} |",
        against(0),
        against(2),
        against(3)
    );
    Ok(())
}

#[inline(never)]
fn profiled(contender: &mut dyn Contender, passes: u64, value_bytes: usize) -> Result<()> {
    (0..passes).try_for_each(|_| contender.pass(value_bytes))
}

fn main() -> Result<()> {
    let arguments: Vec<String> =
        std::env::args().skip(1).filter(|word| word != "--bench").collect();
    let [parent, counts, rest @ ..] = arguments.as_slice() else {
        return Err("usage: ready_loop DIR GROUPS[,GROUPS...] [VALUE_BYTES] [STORE PASSES]".into());
    };
    let value_bytes = rest.first().map_or(Ok(128), |bytes| bytes.parse())?;
    if rest.len() < 3 {
        println!(
            "| groups | bytes | FastLog, entries/s | / limit | / cached raft-engine | / plain raft-engine |"
        );
    }
    for groups in counts.split(',') {
        let dir = Path::new(parent).join(format!("ready-loop-{}", std::process::id()));
        std::fs::create_dir(&dir)?;
        match rest {
            [_, store, passes] => {
                profiled(&mut *start(store, &dir, groups.parse()?)?, passes.parse()?, value_bytes)?
            }
            _ => compare(&dir, groups.parse()?, value_bytes)?,
        }
        std::fs::remove_dir_all(&dir)?;
    }
    Ok(())
}
