//! A key-value cluster on openraft 0.10 that moves from redb to FastLog and back while it runs.
//!
//! `node.rs` has the lines that differ between the two stores, and `story.rs` the steps.

#![allow(clippy::print_stdout, clippy::disallowed_methods, reason = "an ordinary application")]

#[cfg(feature = "bench")]
mod bench;
mod client;
mod cluster;
mod history;
mod load;
mod machine;
mod network;
mod node;
mod prometheus;
mod raftlog;
mod redb_log;
mod server;
mod start;
mod story;
mod types;
mod wire;

use anyhow::{Result, bail};
use clap::{Parser, Subcommand};
use tokio::signal::unix::{SignalKind, signal};

/// Without a command: move a cluster from redb to FastLog and back, under load.
#[derive(Parser)]
struct Arguments {
    #[command(subcommand)]
    command: Option<Command>,
}

#[derive(Subcommand)]
enum Command {
    /// Run one node until its standard input closes
    Node(node::Options),
    /// Check that reads and writes on FastLog stay linearizable under kills and power cuts
    History(history::Options),
    /// Measure client writes a second on FastLog, redb and raft-log
    #[cfg(feature = "bench")]
    Bench(bench::Options),
    #[cfg(feature = "bench")]
    #[command(hide = true)]
    BenchNode(bench::node::Options),
}

#[tokio::main]
async fn main() -> Result<()> {
    let command = Arguments::parse().command;
    let work = async {
        match command {
            None => story::run().await,
            Some(Command::Node(options)) => node::run(options).await,
            Some(Command::History(options)) => history::run(options).await,
            #[cfg(feature = "bench")]
            Some(Command::Bench(options)) => bench::run(options).await,
            #[cfg(feature = "bench")]
            Some(Command::BenchNode(options)) => bench::node::run(options).await,
        }
    };
    // Dropping the work ends its processes and removes its directory.
    let mut terminate = signal(SignalKind::terminate())?;
    tokio::select! {
        biased;
        _ = tokio::signal::ctrl_c() => bail!("interrupted"),
        _ = terminate.recv() => bail!("terminated"),
        result = work => result,
    }
}
