//! Plans the recovery of a cluster that has permanently lost a majority of its voters: which node
//! is kept, which members its server starts with, and which entries are lost.

#[doc(hidden)]
pub mod request;

use std::path::{Path, PathBuf};

use schemars::JsonSchema;
use serde::Serialize;

use crate::compare::nodes::{
    Cluster, ConflictKind, GroupVerdict, JointGroups, LeftOut, LeftOutKind, NodeView,
    ShardedRecovery, WhyNotKind,
};
use crate::model::remedy::{Advice, Loss, Lost, Procedure, Remedy};
use crate::model::{Finding, Findings, IndexRange, LogIndex, Server, Suffrage, Term};
use crate::node::{Evidence, Log, NodeState};
use crate::store::etcd_wal::START_FROM_COPY;
use crate::store::servers::questions::{Kept, PeersJson};
use crate::store::servers::questions::{Means, RecoveryStep};
use crate::store::servers::steps_to_rejoin;
use crate::store::servers::{self, Recovers, UNKNOWN_PROGRAM};
use crate::store::{Owner, Recognised};
use crate::vfs::Fs;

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
    /// The nodes have two histories, or logs that contradict each other.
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
 servers::names(&servers::listed(|it| it.operation.recovers == Recovers::BySteps), "and")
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

/// Whether no node has a server whose cluster can be recovered. The operator may name the server of an
/// unknown program, and some servers have their own way.
pub fn is_hopeless(mut servers: impl Iterator<Item = Option<Owner>>) -> bool {
    servers.all(|it| {
        it.is_some_and(|it| it != UNKNOWN_PROGRAM && it.operation.recovers == Recovers::Unknown)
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

/// Chooses the node to keep: the one that lacks the fewest possibly committed entries. The first
/// node wins a tie. A group in `joint_groups` needs a majority of both voter sets.
///
/// # Errors
/// See [`Refusal`].
pub(crate) fn choose_survivor<'c>(
    cluster: &'c Cluster,
    joint_groups: &JointGroups,
) -> Result<(&'c GroupVerdict, &'c NodeView), Refusal> {
    let verdict = one_history(cluster)?;
    if let Some(path) = verdict.may_lead.first().filter(|_| verdict.voters.is_none()) {
        let why = "no log or snapshot records the voters, so raftlog cannot determine whether the \
            cluster needs a recovery. First try to start its nodes, following the steps of `compare`";
        return Err(Refusal::Doubtful { path: path.clone(), why: why.to_owned() });
    }
    if !verdict.may_lead.is_empty() {
        refuse_trouble_in_other_groups(cluster)?;
        return Err(Refusal::CanLead(verdict.may_lead.clone()));
    }
    let is_best = |node: &&NodeView| verdict.most_complete.contains(&node.path);
    let best = cluster.nodes.iter().find(is_best).ok_or(Refusal::NoLog)?;
    let is_majority_given = verdict.is_majority_given(joint_groups.get(&verdict.group));
    let judged = cluster.nodes.iter().filter(|node| node.left_out.is_none());
    let unknown = judged.clone().filter(|node| node.path != best.path).find_map(|node| {
        let why = node.why_not.as_ref().filter(|why| why.kind == WhyNotKind::UnknownMember)?;
        Some((node.path.clone(), &why.reason))
    });
    if let Some((path, reason)) = unknown {
        let why = format!("{reason}. If it is a non-voter or a copy, omit it from the command");
        return Err(Refusal::Doubtful { path, why });
    }
    if !best.other_logs.is_empty() {
        let why = steps_to_rejoin(None, &best.other_logs, None).join(". ");
        return Err(Refusal::Doubtful { path: best.path.clone(), why });
    }
    let voters = judged.filter(|node| is_majority_given && node.votes);
    for node in [best].into_iter().chain(voters) {
        startable(node)?;
    }
    Ok((verdict, best))
}

/// That the first group can elect a leader says nothing about the others, which share its nodes.
fn refuse_trouble_in_other_groups(cluster: &Cluster) -> Result<(), Refusal> {
    if cluster.groups.len() < 2 {
        return Ok(());
    }
    for node in &cluster.nodes {
        startable(node)?;
    }
    let without_leader = cluster.groups.iter().find(|group| group.may_lead.is_empty());
    if let Some(path) = without_leader.and_then(|group| group.most_complete.first()) {
        let why =
            "some of its groups can elect a leader and others cannot, but a recovery changes \
            all of them"
                .to_owned();
        return Err(Refusal::Doubtful { path: path.clone(), why });
    }
    Ok(())
}

/// The verdict on nodes that can all be read, and are of one cluster with one history.
pub(crate) fn one_history(cluster: &Cluster) -> Result<&GroupVerdict, Refusal> {
    let unreadable = cluster.nodes.iter().find(|node| {
        node.left_out.as_ref().is_some_and(|left_out| left_out.kind == LeftOutKind::Unreadable)
    });
    if let Some(node) = unreadable {
        return Err(Refusal::Unreadable { path: node.path.clone() });
    }
    let prepared = cluster.nodes.iter().find_map(|node| Some((node, node.recovery.clone()?)));
    if let Some((node, told)) = prepared {
        // The refusal offers a start with that file, which may be what crashes the server.
        startable(node)?;
        return Err(Refusal::Prepared { path: node.path.clone(), told });
    }
    // The steps tell the operator to move away the data of all other nodes, so a node of another
    // cluster must not be among them.
    let left_out = cluster.nodes.iter().find_map(|node| Some((node, node.left_out.as_ref()?)));
    if let Some((node, LeftOut { kind, reason })) = left_out {
        let advice = match kind {
            LeftOutKind::Copy => "If it is a copy, omit it from the command",
            _ => "Omit it from the command, and keep its directory",
        };
        let why = format!("{reason}. {advice}");
        return Err(Refusal::Doubtful { path: node.path.clone(), why });
    }
    let verdict = cluster.groups.first().ok_or(Refusal::NoLog)?;
    if verdict.conflict.as_ref().is_some_and(|one| one.kind != ConflictKind::Diverged) {
        return Err(Refusal::TwoHistories);
    }
    Ok(verdict)
}

pub(crate) fn startable(node: &NodeView) -> Result<&NodeView, Refusal> {
    match &node.why_not {
        Some(why) if matches!(why.kind, WhyNotKind::Fault | WhyNotKind::Incomplete) => {
            Err(Refusal::DoesNotStart { path: node.path.clone(), why: why.reason.clone() })
        }
        _ => Ok(node),
    }
}

/// The node, if it is the only one given and the only voter, and its log knows it by another id than
/// `member`. It needs a recovery although it could lead under its old id.
pub(crate) fn renamed_voter<'c>(
    cluster: &'c Cluster,
    member: &str,
) -> Option<(&'c GroupVerdict, &'c NodeView)> {
    let ([verdict], [node]) = (cluster.groups.as_slice(), cluster.nodes.as_slice()) else {
        return None;
    };
    let is_renamed = node.member.as_deref().is_some_and(|id| id != member);
    (verdict.voters == Some(1) && !verdict.may_lead.is_empty() && is_renamed)
        .then_some((verdict, node))
}

/// The node, if it is the only one given, and its only error is that it is a copy which needs a recovery
/// before its first start. `findings` are those of the comparison.
pub(crate) fn lone_copy<'c>(
    cluster: &'c Cluster,
    findings: &Findings,
) -> Option<(&'c GroupVerdict, &'c NodeView)> {
    let ([verdict], [node]) = (cluster.groups.as_slice(), cluster.nodes.as_slice()) else {
        return None;
    };
    let is_copy = findings.errors() == 1 && findings.iter().any(|it| start_from_copy(it).is_some());
    is_copy.then_some((verdict, node))
}

fn start_from_copy(finding: &Finding) -> Option<&Procedure> {
    match finding.remedy()? {
        Remedy::Procedure(procedure) if procedure.name == START_FROM_COPY => Some(procedure),
        _ => None,
    }
}

/// The node from which a cluster is recovered.
pub struct Survivor<'s> {
    /// The verdict on its group.
    pub verdict: &'s GroupVerdict,
    /// Its row in the comparison.
    pub view: &'s NodeView,
    /// What was read of it.
    pub node: &'s NodeState,
    /// Its store.
    pub description: &'s Recognised,
    /// The id that the operator gave.
    pub member: Option<&'s str>,
    /// What the steps call it.
    pub place: &'s str,
    /// What they call the other nodes, if those are on other machines.
    pub others: &'s [String],
    /// The members from now on, this node first, if the operator has given addresses.
    pub members: Option<&'s [Server]>,
    /// The stores of the other nodes among them, in their order.
    pub staying: &'s [&'s Recognised],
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

/// The refusal for a node that a `peers.json` would crash.
pub(super) fn chunk_refusal(path: &str, node: &NodeState) -> Option<Refusal> {
    let why = format!(
        "entry {} is a chunk of a large request that is not yet in a snapshot. A server that \
         starts with a peers.json does not reassemble chunks and panics, so no peers.json was \
         written",
        node.unreplayable_chunk()?
    );
    Some(Refusal::Doubtful { path: path.to_owned(), why })
}

/// The entries after the stored commit index that the state machine has not applied.
fn uncommitted(log: &Log) -> Option<IndexRange> {
    IndexRange::new(
        log.state.hard.commit?.max(log.applied.unwrap_or_default()).next()?,
        log.last?.index,
    )
}

/// The recovery of a server that needs no help from raftlog, on the node at `path`, as a remedy.
pub(super) fn own_way(node: &NodeState, path: &str) -> Option<Advice> {
    let Recovers::OwnWay(way) = node.server?.operation.recovers else { return None };
    let mut way = Procedure::sentence("own-recovery", Loss::LaterWrites, way);
    way.lost.extend(node.logs.first().and_then(uncommitted).map(Lost::Range));
    Some(Advice::usual(way.into(), Path::new(path).into()))
}

impl Survivor<'_> {
    fn uncommitted(&self) -> Option<IndexRange> {
        uncommitted(self.node.log(&self.view.group)?)
    }

    /// Adds what the operator may not expect of a new id or address.
    fn add_cautions(&self, steps: &mut Vec<RecoveryStep>) {
        let Survivor { verdict, view, member, .. } = *self;
        if self.members.is_some_and(|all| all.len() == 1) && verdict.servers > 1 {
            let step = "THE OTHER MEMBERS ARE REMOVED: stop them permanently, or there will be two \
                        clusters. To keep them, give an --address for each of them too";
            // The file is written after the first step, which must stay the backup.
            if let Some(backup) = steps.first_mut() {
                backup.say = format!("{step}. Then {}", backup.say);
            }
        }
        if let Some([only]) = self.members {
            self.add_steps_for_copy(only, steps);
        }
        let is_renamed = member.zip(view.member.as_deref()).is_some_and(|(new, old)| new != old);
        if is_renamed && !verdict.may_lead.is_empty() && self.members.is_none() {
            let step = "peers.json keeps the node's old address, which joining nodes will connect to: if \
                        the address has changed too, give --address ID=HOST:PORT";
            steps.insert(1, RecoveryStep::new(step, Means::Person));
        }
    }

    /// Adds what a node needs that becomes the `only` member at a new address, as a restored backup does.
    fn add_steps_for_copy(&self, only: &Server, steps: &mut Vec<RecoveryStep>) {
        let Some(server) = self.node.server else { return };
        if let Some(undo) = server.operation.undo.filter(|undo| !undo.peer_lists.is_empty()) {
            let step = format!(
                "THE NODE WILL CONTACT ITS OLD CLUSTER at the addresses in {}, even without a join setting, and \
                 can become a voter there. If that cluster still runs, move these lists aside and block the \
                 network between them. To test a backup, use `rewind` instead, which isolates its copy",
                undo.peer_lists.join(" and ")
            );
            steps.insert(1, RecoveryStep::new(step, Means::Person));
        }
        let recorded = self.node.identity.as_ref().filter(|own| own.evidence == Evidence::Files);
        if server.members.id_file.is_some() && recorded.is_some_and(|own| own.id != only.id) {
            let step = format!(
                "write the new id {} into the file node-id, and into the configuration if that sets an id",
                only.id
            );
            steps.insert(1, RecoveryStep::new(step, Means::Person));
        }
    }

    /// Plans how to restart it as a cluster of one.
    ///
    /// # Errors
    /// If its server or its id is not known.
    pub fn plan(&self) -> Result<Plan, Refusal> {
        let Survivor { verdict, view, node, description, member, place, others, members, staying } =
            *self;
        let server = node.server.ok_or(Refusal::UnknownProgram)?;
        match server.operation.recovers {
            Recovers::Unknown => return Err(Refusal::UnknownProgram),
            Recovers::OwnWay(way) => {
                let dropped = self.uncommitted().map(|it| {
                    format!(". That discards {}, which may have been acknowledged", it.words())
                });
                let why = way.to_owned() + &dropped.unwrap_or_default();
                return Err(Refusal::Doubtful { path: view.path.clone(), why });
            }
            Recovers::BySteps => {}
        }
        let own = own_server(node, view, member);
        let alone = Vec::from_iter(own.clone().ok());
        let members = members.unwrap_or(&alone);
        let is_state_ahead =
            node.log(&view.group).is_some_and(|log| log.applied > log.state.hard.commit);
        let last = node.log(&view.group).and_then(|log| {
            log.last.map(|it| it.index).max(log.state.snapshot_id().map(|it| it.index))
        });
        let kept = Kept { description, place, members, others: staying, is_state_ahead, last };
        let Some(way) = server.ask().recovery(&kept) else {
            return Err(own.err().unwrap_or(Refusal::UnknownProgram));
        };
        let peers = way.peers_json.as_ref().map(|file| Peers::of(&file.dir, file));
        if let Some((peers, rules)) = peers.as_ref().zip(server.files.peers) {
            if let Some(refusal) = chunk_refusal(&view.path, node) {
                return Err(refusal);
            }
            if let Some(why) = servers::snapshots::peers_objection(&peers.text, &rules) {
                let why = format!(
                    "its peers.json would not work. {why}. Specify the members' addresses with \
                     --address"
                );
                return Err(Refusal::Doubtful { path: view.path.clone(), why });
            }
        }
        let old = node
            .log(&view.group)
            .and_then(Log::last_known_membership)
            .filter(|_| !members.is_empty());
        let is_removed = |old: &&Server| members.iter().all(|it| it.id != old.id);
        let removed = old.iter().flat_map(|it| &it.servers).filter(is_removed).cloned().collect();
        let in_place = |it: &&Recognised| {
            Some(Peers::of(&server.peers_dir(&it.store), way.peers_json.as_ref()?))
        };
        let other_peers = staying.iter().filter_map(in_place).collect();
        let discarded = self.uncommitted().filter(|_| way.drops_uncommitted);
        let join = match others {
            [] => way.join,
            _ if members.len() > 1 => way.join,
            _ => {
                format!(
                    "{}. Among the nodes that you specified, this applies to {}",
                    way.join,
                    others.join(", ")
                )
            }
        };
        let backup = "back up every remaining node before you start any of them".to_owned();
        let by_person = |say: String| RecoveryStep::new(say, Means::Person);
        let going_back = server.step_after_going_back();
        let afterwards = server.operation.after_start.into_iter().chain(going_back);
        let last = [join].into_iter().chain(afterwards.map(str::to_owned));
        let findings = node.findings();
        let of_copy = findings.iter().find_map(start_from_copy);
        // The store of a copy has the entries that its log seems to lack.
        let lacks = view.lacks.iter().copied().filter(|_| of_copy.is_none());
        let start = match of_copy {
            Some(own) => {
                let sentences = own.steps.iter().filter_map(|step| step.say.clone());
                sentences.filter(|say| Some(say.as_str()) != going_back).collect()
            }
            None => vec![way.start],
        };
        let steps = [backup].into_iter().chain(start).map(by_person).chain(way.then);
        let mut steps: Vec<RecoveryStep> = steps.chain(last.map(by_person)).collect();
        self.add_cautions(&mut steps);
        let in_words = |RecoveryStep { say, means, .. }: &RecoveryStep| match means {
            Means::Command(command) => format!("{say}: {command}"),
            Means::Write(_) => format!("{say}: --write does this for you"),
            Means::CopyLog(_) => format!("{say}: --copy-log does this for you"),
            _ => say.clone(),
        };
        let recovery = Recovery {
            keep: view.path.clone(),
            last_index: view.last_index,
            last_term: view.last_term,
            lost: discarded.into_iter().chain(lacks).collect(),
            missing_voters: verdict.servers.saturating_sub(verdict.given),
            peers,
            steps: steps.iter().map(in_words).collect(),
        };
        Ok(Plan { other_peers, removed, steps, ..Plan::of(recovery) })
    }
}

/// Looks up the node in its own membership, by the id in its files. Falls back to `member`, the id
/// that the operator gave.
fn own_server(node: &NodeState, best: &NodeView, member: Option<&str>) -> Result<Server, Refusal> {
    let log = node.log(&best.group);
    let membership = log.and_then(|log| log.last_known_membership());
    let servers = membership.map(|known| known.servers.as_slice()).unwrap_or_default();
    let mut members: Vec<String> = servers.iter().map(|one| one.id.clone()).collect();
    members.sort();
    let path = best.path.clone();
    let by_files = node.identity.as_ref().filter(|one| one.evidence == Evidence::Files);
    let id = match (by_files.map(|one| one.id.as_str()), member) {
        (Some(id), Some(other)) if id != other => {
            return Err(Refusal::OtherMember { path, id: id.to_owned(), members });
        }
        (id, member) => id.or(member),
    };
    // The only member goes on under the id that it has now.
    if let ([only], Some(id)) = (servers, member) {
        return Ok(Server { id: id.to_owned(), ..only.clone() });
    }
    let by_name = node.identity.as_ref().filter(|_| by_files.is_none());
    if let Some((named, member)) = by_name.zip(member)
        && named.id != member
        && members.iter().any(|id| id == member)
    {
        let why = format!(
            "the directory is named after member {}, not {member}. With the id of another member \
             the node would never become leader: if it is {member}, rename the directory",
            named.id
        );
        return Err(Refusal::Doubtful { path, why });
    }
    let found = servers.iter().find(|server| Some(server.id.as_str()) == id);
    match (found, by_files) {
        (Some(server), _) => Ok(server.clone()),
        (None, Some(one)) => Err(Refusal::OtherMember { path, id: one.id.clone(), members }),
        (None, None) => Err(match member.filter(|_| !members.is_empty()) {
            Some(member) => Refusal::NoSuchMember { member: member.to_owned(), members },
            None => Refusal::UnknownMember { path, members },
        }),
    }
}
