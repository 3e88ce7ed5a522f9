//! Plans the recovery of a cluster that has permanently lost a majority of its voters: which node
//! is kept, which members its server starts with, and which entries are lost.
//!
//! 1. `choice` refuses nodes that cannot be read, that have a serious conflict, or that can elect a leader
//!    as they are. Of the others it keeps the node with the most complete log.
//! 2. `survivor` finds that node's member id, asks its server how it is restarted, and lists the steps.
//! 3. `request` applies both to what the operator has asked for.

mod choice;
#[doc(hidden)]
pub mod request;
mod survivor;

use std::path::{Path, PathBuf};

use raftlog_model::{IndexRange, LogIndex, Server, Suffrage, Term};
use raftlog_store::Owner;
use raftlog_store::servers::questions::{PeersJson, RecoveryStep};
use raftlog_store::servers::{self, Recovers, UNKNOWN_PROGRAM};
use raftlog_vfs::Fs;
use schemars::JsonSchema;
use serde::Serialize;

use crate::compare::nodes::ShardedRecovery;

pub(crate) use choice::{choose_survivor, lone_copy, one_history, renamed_voter, startable};
pub use survivor::Survivor;
pub(super) use survivor::{chunk_refusal, own_way, recorded_id};

/// Why a difference against a summary of a release up to 0.10.0 proves nothing.
pub const OLD_SUMMARY: &str = "a summary of an earlier release cannot show whether entries differ, or only \
    the order of a map in them. Make it again with this release";

/// The `result` object in the JSON output of `recover`.
#[derive(Clone, Debug, PartialEq, Serialize, JsonSchema)]
pub struct Recovery {
    /// Path of the node to keep, as the operator gave it. Empty if all `survivors` are kept.
    pub keep: String,
    /// Last index in the log of the node to keep.
    pub last_index: Option<LogIndex>,
    /// Term of the entry at `last_index`.
    pub last_term: Option<Term>,
    /// Entries that are lost, because the node to keep lacks them.
    pub lost: Vec<IndexRange>,
    /// Number of voters whose directories were not given. They may have committed more entries.
    pub missing_voters: u64,
    /// The file that gives the server its new members; null for etcd, which has a flag for that.
    pub peers: Option<Peers>,
    /// The steps for the operator to follow, in order.
    pub steps: Vec<String>,
}

/// A `peers.json` for the next start.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
pub struct Peers {
    /// Where the server looks for the file.
    pub path: PathBuf,
    /// The file's contents.
    pub text: String,
    /// Another file that must exist, with any content: otherwise the server ignores `peers.json`.
    pub beside: Option<PathBuf>,
    /// Whether the file was written.
    pub written: bool,
}

/// Why raftlog refuses to plan a recovery.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum Refusal {
    /// The nodes can elect a leader.
    #[error("no recovery is needed: {} can become leader. Start the servers unchanged", .0.join(" or "))]
    CanLead(Vec<String>),
    /// A node has a `peers.json` already.
    #[error("{path} already has a peers.json: {told}. Remove the file, or start the node with it")]
    Prepared {
        /// The node.
        path: String,
        /// What the server will do with the file at its next start.
        told: String,
    },
    /// The nodes have a serious conflict: their logs are forked, or contradict each other.
    #[error(
        "the nodes hold different entries, and each side may have committed its own. Specify only \
         the nodes whose history you want to keep"
    )]
    TwoHistories,
    /// No node has a log with entries.
    #[error("none of these nodes has a usable log")]
    NoLog,
    /// A node cannot be read, and may have more entries than the others.
    #[error(
        "{path} cannot be read and may hold newer entries. Repair it first, or abandon it and omit \
         it from the command"
    )]
    Unreadable {
        /// The node.
        path: String,
    },
    /// A node is a copy or belongs to another cluster. Also used if raftlog cannot determine the
    /// voters, a node's member id, or which of two logs a server uses.
    #[error("{path}: {why}")]
    Doubtful {
        /// The node.
        path: String,
        /// What is wrong or unknown.
        why: String,
    },
    /// The node to keep cannot start with its log. Also used if the given nodes are a majority of
    /// the voters, and one of these voters cannot start. Once that voter is repaired, the given
    /// nodes may be able to elect a leader without a recovery.
    #[error("{path} would not start: {why}. Fix that first")]
    DoesNotStart {
        /// The node.
        path: String,
        /// Why the server would not start.
        why: String,
    },
    /// The program is unknown, or raftlog does not know how its clusters are recovered.
    #[error(
        "raftlog can recover clusters of {}; this log belongs to a different or unknown application",
 servers::names(&servers::listed(|server| server.operation.recovers == Recovers::BySteps), "and")
    )]
    UnknownProgram,
    /// The node's id, which the new membership must contain, is unknown.
    #[error("no file in {path} records which member it is. The members are {}", .members.join(", "))]
    UnknownMember {
        /// The node.
        path: String,
        /// Ids of the members.
        members: Vec<String>,
    },
    /// The operator named a member that does not exist.
    #[error("{member} is not a member; the members are {}", .members.join(", "))]
    NoSuchMember {
        /// The id that the operator gave.
        member: String,
        /// Ids of the members.
        members: Vec<String>,
    },
    /// The id in the node's files is not the one that the operator gave, or is not a member. With a
    /// wrong id in `peers.json`, the node would never vote.
    #[error("the files of {path} identify it as {id}. The members are {}", .members.join(", "))]
    OtherMember {
        /// The node.
        path: String,
        /// The id in the node's files.
        id: String,
        /// Ids of the members.
        members: Vec<String>,
    },
}

impl Refusal {
    pub(super) fn doubtful(path: &str, why: impl Into<String>) -> Refusal {
        Refusal::Doubtful { path: path.to_owned(), why: why.into() }
    }
}

/// Whether no node has a server whose cluster can be recovered. The operator may name the server of an
/// unknown program, and some servers have their own way.
pub fn is_hopeless(mut servers: impl Iterator<Item = Option<Owner>>) -> bool {
    servers.all(|server| {
        let Some(server) = server else { return false };
        server != UNKNOWN_PROGRAM && server.operation.recovers == Recovers::Unknown
    })
}

impl Peers {
    pub(crate) fn of(dir: &Path, PeersJson { needs_info, members, .. }: &PeersJson) -> Peers {
        let line = |server: &Server| {
            let [id, address] =
                [&server.id, &server.address].map(|text| serde_json::Value::from(&**text));
            let non_voter = server.suffrage != Suffrage::Voter && members.len() > 1;
            format!("  {{\"id\": {id}, \"address\": {address}, \"non_voter\": {non_voter}}}")
        };
        Peers {
            path: dir.join("peers.json"),
            text: format!("[\n{}\n]\n", members.iter().map(line).collect::<Vec<_>>().join(",\n")),
            beside: needs_info.then(|| dir.join("peers.info")),
            written: false,
        }
    }

    /// The files to write with their text, in this order. Some servers delete `peers.json` unless
    /// there is a `peers.info` next to it.
    pub fn files(&self, fs: &dyn Fs) -> Vec<(&Path, &str)> {
        let beside = self.beside.as_deref().filter(|path| fs.symlink_metadata(path).is_err());
        let beside = beside.map(|path| (path, "made for peers.json\n"));
        beside.into_iter().chain([(self.path.as_path(), self.text.as_str())]).collect()
    }
}

/// The result of `recover`.
#[derive(Clone, Debug, PartialEq, Serialize, JsonSchema)]
#[non_exhaustive]
#[doc(hidden)]
pub struct Plan {
    #[serde(flatten)]
    pub recovery: Recovery,
    /// The same `peers.json` for each other node that stays a member.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub other_peers: Vec<Peers>,
    /// The members that are none afterwards.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub removed: Vec<Server>,
    /// If `keep` is empty: the paths of the nodes that have data. None of them may be emptied.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub survivors: Vec<String>,
    /// Of several groups, those that have a copy, but not on a majority of their voters. They lose any write
    /// that only the lost nodes had.
    #[serde(default)]
    pub groups_without_quorum: Vec<String>,
    /// Of several groups, those of which only empty replicas are left. A group that lived only on lost nodes
    /// cannot be listed.
    #[serde(default)]
    pub groups_without_copy: Vec<String>,
    /// Of several groups, those whose members are unknown. They may have lost their quorum too.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub groups_without_members: Vec<String>,
    /// The steps of `recovery`, each with what carries it out.
    #[serde(skip)]
    pub steps: Vec<RecoveryStep>,
}

impl Plan {
    pub(crate) fn of(recovery: Recovery) -> Plan {
        Plan {
            recovery,
            other_peers: Vec::new(),
            removed: Vec::new(),
            survivors: Vec::new(),
            groups_without_quorum: Vec::new(),
            groups_without_copy: Vec::new(),
            groups_without_members: Vec::new(),
            steps: Vec::new(),
        }
    }

    /// Every survivor is kept, so `keep` names none: a script would empty the others.
    pub fn of_shards(sharded: &ShardedRecovery) -> Plan {
        let recovery = Recovery {
            keep: String::new(),
            last_index: None,
            last_term: None,
            lost: Vec::new(),
            missing_voters: sharded.missing_voters as u64,
            peers: None,
            steps: sharded.steps.clone(),
        };
        Plan {
            survivors: sharded.survivors.clone(),
            groups_without_quorum: sharded.without_quorum.clone(),
            groups_without_copy: sharded.without_copy.clone(),
            groups_without_members: sharded.without_members.clone(),
            ..Plan::of(recovery)
        }
    }
}
