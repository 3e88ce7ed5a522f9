//! Clients that write without end, and record what was acknowledged.

use std::collections::BTreeMap;

use anyhow::{Context, Result};
use openraft::BasicNode;
use tokio::sync::watch;
use tokio::task::JoinSet;
use tokio::time::{sleep, timeout};

use crate::client::{Client, PATIENCE, PAUSE};
use crate::types::Put;
use crate::wire::Request;

const CLIENTS: usize = 4;

pub struct Load {
    acknowledged: watch::Receiver<Vec<Put>>,
    clients: JoinSet<Result<()>>,
}

impl Load {
    pub fn start(nodes: &BTreeMap<u64, BasicNode>) -> Load {
        let (record, acknowledged) = watch::channel(Vec::new());
        let write = |number| write(Client::new(nodes), number, record.clone());
        Load { acknowledged, clients: (0..CLIENTS).map(write).collect() }
    }

    /// Waits for `count` more acknowledgements, and returns the total.
    pub async fn more(&mut self, count: usize) -> Result<usize> {
        let goal = self.acknowledged.borrow().len() + count;
        let reached = self.acknowledged.wait_for(|puts| puts.len() >= goal);
        let puts = timeout(PATIENCE, reached).await.ok().and_then(Result::ok);
        Ok(puts.context("the cluster acknowledges no more writes")?.len())
    }

    pub async fn stop(mut self) -> Result<Vec<Put>> {
        while let Some(ended) = self.clients.try_join_next() {
            ended??;
        }
        self.clients.shutdown().await;
        Ok(self.acknowledged.borrow().clone())
    }
}

async fn write(mut client: Client, number: usize, record: watch::Sender<Vec<Put>>) -> Result<()> {
    for n in 0_u64.. {
        // Each key is written once, so no later write can hide the loss of an earlier one.
        let put = Put { key: format!("key-{number}-{n}"), value: format!("value-{number}-{n}") };
        client.tell_leader(0, &Request::Put(put.clone())).await?;
        record.send_modify(|puts| puts.push(put));
        sleep(PAUSE).await;
    }
    Ok(())
}
