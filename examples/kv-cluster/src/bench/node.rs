//! A node with many groups, on any of the stores. Its state machines never touch the disk.

use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;

use anyhow::Result;
use openraft::Config;
use tokio::sync::oneshot;

use super::stores::{Store, Workload};
use crate::machine::Machine;
use crate::network::Network;
use crate::server::{self, Group};
use crate::start::StartRaft;

#[derive(clap::Args)]
pub struct Options {
    store: Store,
    groups: usize,
    id: u64,
    address: SocketAddr,
    dir: PathBuf,
}

pub async fn run(options: Options) -> Result<()> {
    let node = Node { id: options.id, address: options.address };
    options.store.run(&options.dir, options.groups, node).await
}

struct Node {
    id: u64,
    address: SocketAddr,
}

impl Workload for Node {
    type Output = ();

    /// Answers each line of input with the count of syncs, and ends with the input.
    async fn run(
        self,
        logs: Vec<impl StartRaft>,
        syncs: impl Fn() -> Option<u64> + Send + 'static,
    ) -> Result<()> {
        let config = Config {
            heartbeat_interval: 2000,
            election_timeout_min: 20_000,
            election_timeout_max: 30_000,
            ..Config::default()
        };
        let config = Arc::new(config.validate()?);
        let mut groups = Vec::new();
        for (group, log) in logs.into_iter().enumerate() {
            let (network, machine) = (Network { group }, Machine::default());
            let raft = log.start(self.id, config.clone(), network, machine.clone()).await?;
            groups.push(Group { raft, machine });
        }
        let listener = server::listen(self.address)?;
        println!("ready");

        let (closed, end_of_input) = oneshot::channel();
        std::thread::spawn(move || {
            for _ in std::io::stdin().lines().map_while(Result::ok) {
                println!("{}", syncs().map(|count| count.to_string()).unwrap_or_default());
            }
            closed.send(())
        });
        tokio::select! {
            result = server::serve(listener, groups) => result,
            _ = end_of_input => Ok(()),
        }
    }
}
