//! What the run needs of a node, on either release of openraft.

use std::collections::BTreeSet;
use std::sync::Arc;

use anyhow::Result;
use raftlog_openraft::Options;
use raftlog_vfs::os::OsClock;
use raftlog_vfs::sim::SimFs;
use raftlog_vfs::{Clock, Fs};

use super::network::Link;

pub const IDS: [u64; 3] = [1, 2, 3];
/// In milliseconds. The times are short, because most rounds have an election.
pub const HEARTBEAT: u64 = 80;
pub const ELECTION_MIN: u64 = 200;
pub const ELECTION_MAX: u64 = 400;
/// In entries. A node that misses a few writes may need a snapshot.
pub const SNAPSHOT_EVERY: u64 = 16;
pub const KEPT_ENTRIES: u64 = 1;
pub const LOG: &str = "/log.fastlog";

pub trait Node: Clone + Send + Sync + 'static {
    /// Starts from the snapshot on `disk`, and replays the log there.
    async fn start(id: u64, disk: SimFs, link: Link<Self>) -> Result<Self>;
    async fn initialize(&self) -> Result<()>;
    /// Whether the node takes itself for the leader. It may be wrong.
    fn leads(&self) -> bool;
    /// The voters of its newest configuration: two sets while that is joint.
    fn voters(&self) -> Vec<BTreeSet<u64>>;
    /// The other nodes become learners.
    async fn change_voters(&self, voters: BTreeSet<u64>) -> Result<()>;
    fn allow_elections(&self, allows: bool);
    fn has_purged(&self) -> bool;
    fn write(&self, key: usize, value: u64) -> impl Future<Output = Result<()>> + Send;
    /// A linearizable read. A key that was never written has the value 0.
    fn read(&self, key: usize) -> impl Future<Output = Result<u64>> + Send;
    /// Fails if Raft has stopped, after an error of the store or a panic.
    async fn check_health(&self) -> Result<()>;
    async fn stop(&self);
}

pub fn disk_and_clock(disk: SimFs) -> (Arc<dyn Fs>, Arc<dyn Clock>) {
    (Arc::new(disk), Arc::new(OsClock))
}

/// Small segments keep the images of a disk small, and let a short run fill some.
pub fn small_segments(options: &mut Options) {
    options.segment_bytes = Some(16 << 10);
}
