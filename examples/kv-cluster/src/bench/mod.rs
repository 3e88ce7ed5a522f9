//! Client writes a second on three nodes, for FastLog, redb and the crate raft-log. A store in memory is
//! the limit.
//!
//! Every store syncs each append and vote before it acknowledges them. They differ in the commit index, up to
//! which a restarted node applies its log. After a kill, FastLog and "redb" still have it; redb pays with a
//! second sync. "redb, commit index unsynced" and raft-log may have an older one.
//!
//! Where a peer has a choice, both settings run, and the better one counts.
//!
//! The speed of a disk drifts, so the stores take short turns, and are compared within each round.

mod alone;
mod measure;
mod memory_store;
pub mod node;
mod raft_log_store;
mod report;
mod stores;

use std::num::NonZeroUsize;
use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context, Result, ensure};

use measure::{Contender, Sample};
use stores::Store;

#[derive(clap::Args)]
pub struct Options {
    /// Measure the stores without a cluster: append, commit, read for the state machine, and purge
    #[arg(long)]
    alone: bool,
    /// How often each store runs in each row
    #[arg(long, default_value = "21")]
    rounds: NonZeroUsize,
    /// How long one turn is measured
    #[arg(long, default_value_t = 0.15)]
    seconds: f64,
    /// A directory on the disk to measure [default: beside this program, as /tmp may be memory]
    #[arg(long)]
    dir: Option<PathBuf>,
}

struct Row {
    groups: usize,
    clients: usize,
    samples: Vec<(Store, Sample)>,
}

pub async fn run(options: Options) -> Result<()> {
    let time = Duration::try_from_secs_f64(options.seconds)?;
    ensure!(!time.is_zero(), "--seconds must be more than 0");
    let dir = match options.dir {
        Some(dir) => dir,
        None => std::env::current_exe()?.with_file_name(""),
    };
    if cfg!(debug_assertions) {
        println!("This is a debug build. Measure with --release.\n");
    }
    if options.alone {
        return alone::run(&dir, options.rounds.get(), time).await;
    }
    let mut rows = Vec::new();
    for (groups, clients) in [(1, 1), (1, 32), (64, 1), (64, 32)] {
        progress(&format!("measuring {groups} groups, {clients} clients"));
        let mut contenders = Vec::new();
        for store in Store::choices(groups) {
            let started = Contender::start(&dir, store, groups, clients).await;
            contenders.push((store, started.context(store.label())?));
        }
        let mut samples = Vec::new();
        for _ in 0..options.rounds.get() {
            for (store, contender) in &mut contenders {
                samples.push((*store, contender.measure(time).await.context(store.label())?));
            }
            // No store always runs in the wake of the same other one.
            contenders.reverse();
        }
        for (_, contender) in contenders {
            contender.finish().await?;
        }
        rows.push(Row { groups, clients, samples });
    }
    report::print(&rows, options.rounds.get(), time);
    Ok(())
}

#[allow(clippy::print_stderr, reason = "standard output has only the tables")]
fn progress(line: &str) {
    eprintln!("{line}");
}
