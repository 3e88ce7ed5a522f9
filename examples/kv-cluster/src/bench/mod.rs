//! Client writes a second on three nodes, for FastLog, redb and the crate raft-log.
//!
//! Every store syncs each append and vote before it acknowledges them, and none syncs the commit
//! index. Where a peer has a choice, both settings run, and the better one counts.

mod measure;
pub mod node;
mod raft_log_store;
mod report;

use std::num::NonZeroUsize;
use std::path::PathBuf;
use std::time::Duration;

use anyhow::{Context, Result, ensure};

use measure::Sample;
use node::Store;

#[derive(clap::Args)]
pub struct Options {
    /// How often each store runs in each row
    #[arg(long, default_value = "3")]
    rounds: NonZeroUsize,
    /// How long one run is measured
    #[arg(long, default_value_t = 1.5)]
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
    let mut rows = [(1, 1), (1, 32), (64, 1), (64, 32)].map(|(groups, clients)| Row {
        groups,
        clients,
        samples: Vec::new(),
    });

    for round in 0..options.rounds.get() {
        for Row { groups, clients, samples } in &mut rows {
            let mut stores = Store::choices(*groups);
            // No store always runs in the wake of the same other one.
            if round % 2 == 1 {
                stores.reverse();
            }
            for store in stores {
                let run = format!("groups {groups}, clients {clients}, {}", store.label());
                let sample = measure::run(&dir, store, *groups, *clients, time).await;
                let sample = sample.with_context(|| run.clone())?;
                progress(&format!("round {}: {run}: {:.0}", round + 1, sample.rate));
                samples.push((store, sample));
            }
        }
    }
    report::print(&rows, options.rounds.get(), time);
    Ok(())
}

#[allow(clippy::print_stderr, reason = "standard output has only the tables")]
fn progress(line: &str) {
    eprintln!("{line}");
}
