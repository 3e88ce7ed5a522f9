//! The processes, ports and directories of a cluster on this machine.

use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::path::PathBuf;
use std::process::Stdio;

use anyhow::{Context, Result, bail, ensure};
use openraft::BasicNode;
use tempfile::TempDir;
use tokio::io::{AsyncBufReadExt, BufReader, Lines};
use tokio::net::TcpSocket;
use tokio::process::{Child, ChildStdout, Command};
use tokio::time::timeout;

use crate::client::PATIENCE;

pub struct Process {
    pub child: Child,
    output: Lines<BufReader<ChildStdout>>,
}

impl Process {
    /// The next line that the node prints.
    pub async fn line(&mut self) -> Result<String> {
        match timeout(PATIENCE, self.output.next_line()).await.context("a node is silent")?? {
            Some(line) => Ok(line),
            None => bail!("a node ended early: {}", self.child.wait().await?),
        }
    }
}

/// The socket never listens. It only keeps a free port for a node.
pub fn reserve_port() -> Result<TcpSocket> {
    let port = TcpSocket::new_v4()?;
    port.bind((Ipv4Addr::LOCALHOST, 0).into())?;
    port.set_reuseport(true)?;
    Ok(port)
}

/// Dropping it kills the nodes, and then removes their data.
pub struct Cluster {
    pub nodes: BTreeMap<u64, BasicNode>,
    pub running: BTreeMap<u64, Process>,
    _ports: Vec<TcpSocket>,
    root: TempDir,
}

impl Cluster {
    /// Gives each of the nodes `1..=count` a directory and a free port.
    pub fn new(root: TempDir, count: u64) -> Result<Cluster> {
        let (mut nodes, mut ports) = (BTreeMap::new(), Vec::new());
        for id in 1..=count {
            let port = reserve_port()?;
            nodes.insert(id, BasicNode::new(port.local_addr()?));
            ports.push(port);
        }
        let cluster = Cluster { nodes, running: BTreeMap::new(), _ports: ports, root };
        (1..=count).try_for_each(|id| std::fs::create_dir(cluster.dir(id)))?;
        Ok(cluster)
    }

    pub fn dir(&self, id: u64) -> PathBuf {
        self.root.path().join(format!("node{id}"))
    }

    /// This program with `arguments`, followed by the node's id, address and directory.
    pub fn command(&self, id: u64, arguments: &[&str]) -> Result<Command> {
        let mut command = Command::new(std::env::current_exe()?);
        command.args(arguments).arg(id.to_string()).arg(&self.nodes[&id].addr).arg(self.dir(id));
        // In a process group of its own, a node does not get the terminal's Ctrl-C.
        command.process_group(0).kill_on_drop(true);
        Ok(command)
    }

    /// Starts a node, and returns the line that it prints once it listens.
    pub async fn start(&mut self, id: u64, arguments: &[&str]) -> Result<String> {
        let mut command = self.command(id, arguments)?;
        let mut child = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn()?;
        let output = BufReader::new(child.stdout.take().context("no pipe")?).lines();
        let mut process = Process { child, output };
        let line = process.line().await.with_context(|| format!("node {id} does not start"))?;
        self.running.insert(id, process);
        Ok(line)
    }

    /// Stops a node in good order, and returns its last line.
    pub async fn stop(&mut self, id: u64) -> Result<String> {
        let mut process = self.running.remove(&id).context("the node is not running")?;
        drop(process.child.stdin.take());
        let line = process.line().await.with_context(|| format!("node {id} does not stop"))?;
        let status = timeout(PATIENCE, process.child.wait()).await??;
        ensure!(status.success(), "node {id} failed: {status}");
        Ok(line)
    }

    /// `kill -9`.
    pub async fn kill(&mut self, id: u64) -> Result<()> {
        Ok(self.running.remove(&id).context("the node is not running")?.child.kill().await?)
    }
}
