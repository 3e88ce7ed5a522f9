//! Records what clients see of a cluster under faults, and has a linearizability checker judge it.
//!
//! Three nodes run in this process, each with FastLog on a simulated disk and a state machine in
//! memory. A round has one fault and a key of its own, so a wrong answer names its fault.
//!
//! The seed fixes the faults. Threads and timers are real, so two runs differ in their details.
//!
//! Four clients write and perform linearizable reads while messages are delayed and reordered, and
//! the nodes take snapshots and purge their logs. A fault is a process kill or a power cut. It
//! affects a follower, the leader, all nodes, or a leader that is handing the cluster over to
//! another voter. The cluster must accept writes again after each round and at the end.
//!
//! The checker is that of the crate todc-utils. If the history is not linearizable, the command
//! prints the calls involved and exits with 1.

mod check;
mod clients;
mod cluster;
mod fault;
mod handover;
mod network;
mod node;
mod record;
mod round;
mod snapshot_file;
mod v0_10;
mod v0_9;
mod v0_9_machine;

use std::sync::Arc;
use std::time::Duration;

use anyhow::{Context, Result, ensure};
use raftlog_vfs::sim::{Dice, Seed};
use tokio::time::timeout;

use cluster::Cluster;
use fault::{Fault, Loss};
use node::Node;
use record::{Access, Record};

/// A round takes about a second. This only ends a run whose cluster never recovers.
const PATIENCE: Duration = Duration::from_secs(120);

#[derive(Clone, Copy, clap::ValueEnum)]
enum ReleaseLine {
    #[value(name = "0.9")]
    V0_9,
    #[value(name = "0.10")]
    V0_10,
}

#[derive(clap::Args)]
pub struct Options {
    /// Chooses the faults and the delays
    #[arg(long, default_value_t = 1)]
    seed: u64,
    /// How many faults there are; fourteen rounds have every kind
    #[arg(long, default_value_t = 14, value_parser = clap::value_parser!(u16).range(2..))]
    rounds: u16,
    /// The openraft that the nodes run
    #[arg(long, default_value = "0.10")]
    release_line: ReleaseLine,
}

pub async fn run(options: Options) -> Result<()> {
    let mut dice = Dice::new(Seed(options.seed));
    let faults = Fault::plan(options.rounds.into(), &mut dice);
    let record = Arc::new(Record::new());
    let played = match options.release_line {
        ReleaseLine::V0_9 => play::<v0_9::Member>(&faults, &record, &mut dice).await,
        ReleaseLine::V0_10 => play::<v0_10::Member>(&faults, &record, &mut dice).await,
    };

    // Even a run that broke off has a history, and that may explain why.
    let mut wrong = 0;
    for (key, fault) in faults.iter().enumerate() {
        if let Some(operations) = check::counter_example(record.of_key(key)) {
            wrong += 1;
            println!("\nNOT LINEARIZABLE: round {key}, {fault}. No order explains these calls:");
            print!("{}", record.timeline(key, &operations));
        }
    }
    played?;

    let calls = (0..faults.len()).flat_map(|key| record.of_key(key));
    let (answered, unanswered): (Vec<_>, Vec<_>) = calls.partition(|call| call.end.is_some());
    let reads = answered.iter().filter(|call| matches!(call.access, Access::Read(_))).count();
    let writes = answered.len() - reads;
    let kills = faults.iter().filter(|fault| fault.loss == Loss::Kill).count();
    let cuts = faults.len() - kills;
    println!(
        "\nseed {}: {reads} reads, {writes} acknowledged writes, {} writes without an answer, \
         {kills} kills, {cuts} power cuts",
        options.seed,
        unanswered.len()
    );
    ensure!(wrong == 0, "the history is not linearizable in {wrong} of {} rounds", faults.len());
    ensure!(![reads, writes, kills, cuts].contains(&0), "a count is 0, so the run shows nothing");
    println!("The history is linearizable.");
    Ok(())
}

async fn play<N: Node>(faults: &[Fault], record: &Arc<Record>, dice: &mut Dice) -> Result<()> {
    let mut cluster = Cluster::<N>::start(Seed(dice.next_u64())).await?;
    for (key, fault) in faults.iter().enumerate() {
        println!("round {key}: {fault}");
        let played = timeout(PATIENCE, round::play(&mut cluster, record, key, *fault, dice)).await;
        // A node that has failed is the better explanation for a round that does not end.
        cluster.check_health().await?;
        played.with_context(|| format!("round {key} does not end"))??;
    }
    // A fault must not have harmed the keys of earlier rounds either.
    let read = clients::read_all(&cluster.network, record, faults.len(), dice);
    timeout(PATIENCE, read).await.context("the last reads get no answer")?;
    let clients = clients::Clients::start(&cluster.network, record, faults.len(), dice);
    let written = timeout(PATIENCE, clients.wait_for_writes(node::SNAPSHOT_EVERY)).await;
    written.context("the cluster takes no writes at the end")?;
    clients.stop().await;
    let has_purged = cluster.network.nodes().iter().any(|(_, node)| node.has_purged());
    ensure!(has_purged, "no node has purged its log, so the run shows too little");
    cluster.check_health().await
}
