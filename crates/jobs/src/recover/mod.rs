//! `recover`: gets a leader for a cluster that has lost a majority of its voters, or has new addresses.
//!
//! `cluster` opens and compares the nodes, also for `compare`. If some are damaged, [`plan`] chooses between
//! repairs, a start and a recovery, and `steps` words that choice. `job` then takes one of four [`Course`]s.

mod application;
pub(crate) mod cluster;
mod damaged;
mod job;
#[doc(hidden)]
pub mod plan;
mod planning;
pub(crate) mod steps;
mod writing;

use raftlog_model::LogIndex;
use raftlog_model::change::Losses;
use raftlog_store::Owner;

use crate::advice::Step;
use crate::compare::addresses::Address;
use crate::compare::nodes::{ClusterStatus, Comparison, ShardedRecovery, Untold};
use crate::session::ChangeReport;
use crate::session::nodes::{Given, Home};

pub use cluster::{Cluster, GivenMembers, Whereabouts};
pub use job::run;
pub use planning::ClusterPlan;

/// What `recover` is asked to do.
#[derive(Clone, Debug, Default)]
pub struct Recover {
    /// The surviving nodes.
    pub cluster: Cluster,
    /// Whether the node to keep is prepared, instead of only named.
    pub write: bool,
    /// For dqlite: whether the other nodes get the log of the first.
    pub copy_log: bool,
    /// The losses to which the operator consents.
    pub allowed: Losses,
    /// The id of the node to keep, if its files do not show it.
    pub member: Option<String>,
    /// The members that move, each with its new address.
    pub address: Vec<Address>,
    /// For an application whose logs do not record its members: how many voters it had.
    pub voters: Option<usize>,
    /// The server of the nodes, if their files do not show it.
    pub server: Option<Owner>,
}

/// The result of `recover`.
pub struct Recovered {
    /// How the cluster gets its leader.
    pub course: Course,
    /// The verdict on the nodes as they were read.
    pub status: ClusterStatus,
    /// Where the nodes are.
    pub whereabouts: Whereabouts,
    /// Why the nodes may not share one history.
    pub doubt: Option<String>,
    /// Set if entries differ only in the order of their parts.
    pub note_on_order: Option<String>,
}

/// How a cluster gets its leader.
pub enum Course {
    /// From one intact node of a server.
    FromSurvivor(Box<Survivor>),
    /// From one node of an application, or from a node that is rebuilt first.
    Rebuild(Box<Rebuild>),
    /// From all survivors, because the groups live on different nodes.
    Sharded(ShardedRecovery),
    /// These nodes have got the log of the recovered node.
    CopiedLog(Vec<ChangeReport>),
}

/// The recovery from one intact node of a server.
pub struct Survivor {
    /// The node, what is lost, and the files to write.
    pub plan: crate::compare::recover::Plan,
    /// What to do, in order. The files of `plan` are written after the first step.
    pub steps: Vec<Step>,
    /// The step before all these, if the node was given as a backup.
    pub restore: Option<Step>,
    /// Where the node is, unless it is on this machine.
    pub home: Option<Home>,
    /// What the comparison cannot determine.
    pub cannot_tell: Vec<Untold>,
}

/// The recovery from a node that may have to be rebuilt.
pub struct Rebuild {
    /// The node, and what is lost.
    pub plan: crate::compare::recover::Plan,
    /// What to do, in order.
    pub steps: Vec<Step>,
    /// Which nodes start first, and which rejoin.
    pub outline: ClusterPlan,
    /// The last entry that is kept, if damage may hide later ones.
    pub open_end: Option<LogIndex>,
    /// Whether a group may have lived only on lost nodes.
    pub may_be_sharded: bool,
}

impl Recovered {
    fn new(course: Course, comparison: Option<&Comparison>, nodes: &[Given]) -> Recovered {
        let status = comparison.map_or(ClusterStatus::Damaged, Comparison::status);
        Recovered {
            course,
            status,
            whereabouts: Whereabouts::of(nodes),
            doubt: None,
            note_on_order: None,
        }
    }
}

/// What a comparison cannot say about entries with maps in them.
pub const REORDERED: &str = "entries that differ only in their inner order cannot be checked";
