//! Plans the restart of the node that a recovery keeps.

use std::path::Path;

use raftlog_model::remedy::{Advice, Loss, Lost, Procedure};
use raftlog_model::{IndexRange, Server};
use raftlog_store::servers::questions::{Kept, Means, RecoveryStep};
use raftlog_store::servers::{self, Recovers};
use raftlog_store::{Owner, Recognised};

use crate::compare::nodes::{GroupVerdict, NodeView};
use crate::compare::recover::choice::start_from_copy;
use crate::compare::recover::{Peers, Plan, Recovery, Refusal};
use crate::node::{Evidence, Log, NodeState};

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

/// The refusal for a node that a `peers.json` would crash.
pub(crate) fn chunk_refusal(path: &str, node: &NodeState) -> Option<Refusal> {
    let why = format!(
        "entry {} is a chunk of a large request that is not yet in a snapshot. A server that \
         starts with a peers.json does not reassemble chunks and panics, so no peers.json was \
         written",
        node.unreplayable_chunk()?
    );
    Some(Refusal::doubtful(path, why))
}

/// The entries after the stored commit index that the state machine has not applied.
fn uncommitted(log: &Log) -> Option<IndexRange> {
    IndexRange::new(
        log.state.hard.commit?.max(log.applied.unwrap_or_default()).next()?,
        log.last?.index,
    )
}

/// The recovery of a server that needs no help from raftlog, on the node at `path`, as a remedy.
pub(crate) fn own_way(node: &NodeState, path: &str) -> Option<Advice> {
    let Recovers::OwnWay(way) = node.server?.operation.recovers else { return None };
    let mut way = Procedure::sentence("own-recovery", Loss::LaterWrites, way);
    way.lost.extend(node.logs.first().and_then(uncommitted).map(Lost::Range));
    Some(Advice::usual(way.into(), Path::new(path).into()))
}

impl Survivor<'_> {
    fn log(&self) -> Option<&Log> {
        self.node.log(&self.view.group)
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
            steps.insert(1, by_person(step));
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
            steps.insert(1, by_person(&step));
        }
        if server.members.id_file.is_some()
            && recorded_id(self.node).is_some_and(|id| id != only.id)
        {
            let step = format!(
                "write the new id {} into the file node-id, and into the configuration if that sets an id",
                only.id
            );
            steps.insert(1, by_person(&step));
        }
    }

    /// Plans how to restart it as a cluster of one.
    ///
    /// # Errors
    /// If its server or its id is not known.
    pub fn plan(&self) -> Result<Plan, Refusal> {
        let Survivor { verdict, view, node, description, place, staying, .. } = *self;
        let server = self.recoverable_server()?;
        // A server that is recovered with a flag needs no member id, so a missing id is no error yet.
        let own = self.own_member();
        let alone = Vec::from_iter(own.clone().ok());
        let members = self.members.unwrap_or(&alone);
        let is_state_ahead = self.log().is_some_and(|log| log.applied > log.state.hard.commit);
        let last = self.log().and_then(|log| {
            log.last.map(|id| id.index).max(log.state.snapshot_id().map(|id| id.index))
        });
        let kept = Kept { description, place, members, others: staying, is_state_ahead, last };
        let Some(way) = server.ask().recovery(&kept) else {
            return Err(own.err().unwrap_or(Refusal::UnknownProgram));
        };

        let mut peers = None;
        let mut other_peers = Vec::new();
        if let Some(file) = &way.peers_json {
            let own_peers = Peers::of(&file.dir, file);
            self.refuse_unusable_peers(server, &own_peers)?;
            peers = Some(own_peers);
            for other in staying {
                other_peers.push(Peers::of(&server.peers_dir(&other.store), file));
            }
        }

        let mut lost = Vec::new();
        if way.drops_uncommitted {
            lost.extend(self.log().and_then(uncommitted));
        }
        let going_back = server.step_after_going_back();
        let mut steps =
            vec![by_person("back up every remaining node before you start any of them")];
        if let Some(procedure) = node.findings().iter().find_map(start_from_copy) {
            // A copy has its own start, and its store has the entries that its log seems to lack.
            let sentences = procedure.steps.iter().filter_map(|step| step.say.as_deref());
            steps.extend(sentences.filter(|say| Some(*say) != going_back).map(by_person));
        } else {
            lost.extend(&view.lacks);
            steps.push(by_person(&way.start));
        }
        steps.extend(way.then);
        let mut join = way.join;
        if members.len() <= 1 && !self.others.is_empty() {
            let others = self.others.join(", ");
            join += &format!(". Among the nodes that you specified, this applies to {others}");
        }
        steps.push(by_person(&join));
        steps.extend(server.operation.after_start.into_iter().chain(going_back).map(by_person));
        self.add_cautions(&mut steps);

        let recovery = Recovery {
            keep: view.path.clone(),
            last_index: view.last_index,
            last_term: view.last_term,
            lost,
            missing_voters: verdict.servers.saturating_sub(verdict.given),
            peers,
            steps: steps.iter().map(in_words).collect(),
        };
        Ok(Plan { other_peers, removed: self.removed(members), steps, ..Plan::of(recovery) })
    }

    /// The node's server, if raftlog has the steps for its recovery.
    fn recoverable_server(&self) -> Result<Owner, Refusal> {
        let server = self.node.server.ok_or(Refusal::UnknownProgram)?;
        match server.operation.recovers {
            Recovers::BySteps => Ok(server),
            Recovers::Unknown => Err(Refusal::UnknownProgram),
            Recovers::OwnWay(way) => {
                let mut why = way.to_owned();
                if let Some(range) = self.log().and_then(uncommitted) {
                    why += &format!(
                        ". That discards {}, which may have been acknowledged",
                        range.words()
                    );
                }
                Err(Refusal::doubtful(&self.view.path, why))
            }
        }
    }

    /// Refuses a `peers.json` that the server would crash on, or reject.
    fn refuse_unusable_peers(&self, server: Owner, peers: &Peers) -> Result<(), Refusal> {
        let Some(rules) = server.files.peers else { return Ok(()) };
        if let Some(refusal) = chunk_refusal(&self.view.path, self.node) {
            return Err(refusal);
        }
        if let Some(why) = servers::snapshots::peers_objection(&peers.text, &rules) {
            let why = format!(
                "its peers.json would not work. {why}. Specify the members' addresses with \
                 --address"
            );
            return Err(Refusal::doubtful(&self.view.path, why));
        }
        Ok(())
    }

    /// The members of the cluster, as far as the node knows them.
    fn old_members(&self) -> &[Server] {
        let membership = self.log().and_then(Log::last_known_membership);
        membership.map_or(&[], |known| &known.servers)
    }

    /// The old members that are not among the new `members`. None if the new members are unknown.
    fn removed(&self, members: &[Server]) -> Vec<Server> {
        if members.is_empty() {
            return Vec::new();
        }
        let old = self.old_members().iter();
        old.filter(|old| members.iter().all(|new| new.id != old.id)).cloned().collect()
    }

    /// Looks up the node in its own membership. The id in its files counts, or else the id that the
    /// operator gave. The name of its directory can only contradict the operator.
    fn own_member(&self) -> Result<Server, Refusal> {
        let servers = self.old_members();
        let mut members: Vec<String> = servers.iter().map(|server| server.id.clone()).collect();
        members.sort();
        let path = self.view.path.clone();
        let recorded = recorded_id(self.node);
        if let Some(id) = recorded
            && self.member.is_some_and(|given| given != id)
        {
            return Err(Refusal::OtherMember { path, id: id.to_owned(), members });
        }
        if let Some(given) = self.member {
            // The only member goes on under the id that it has now.
            if let [only] = servers {
                return Ok(Server { id: given.to_owned(), ..only.clone() });
            }
            // An id from the files equals the given id by now, so a different id is that of the directory.
            if let Some(named) = &self.node.identity
                && named.id != given
                && members.iter().any(|id| id == given)
            {
                let why = format!(
                    "the directory is named after member {}, not {given}. With the id of another member \
                     the node would never become leader: if it is {given}, rename the directory",
                    named.id
                );
                return Err(Refusal::Doubtful { path, why });
            }
        }
        let id = recorded.or(self.member);
        if let Some(server) = servers.iter().find(|server| Some(server.id.as_str()) == id) {
            return Ok(server.clone());
        }
        if let Some(id) = recorded {
            return Err(Refusal::OtherMember { path, id: id.to_owned(), members });
        }
        if let Some(given) = self.member
            && !members.is_empty()
        {
            return Err(Refusal::NoSuchMember { member: given.to_owned(), members });
        }
        Err(Refusal::UnknownMember { path, members })
    }
}

/// The member id that the node's files record. A guess from the name of its directory does not count.
pub(crate) fn recorded_id(node: &NodeState) -> Option<&str> {
    let identity = node.identity.as_ref()?;
    if identity.evidence == Evidence::Files { Some(&identity.id) } else { None }
}

fn by_person(say: &str) -> RecoveryStep {
    RecoveryStep::new(say, Means::Person)
}

fn in_words(RecoveryStep { say, means, .. }: &RecoveryStep) -> String {
    match means {
        Means::Write(_) => format!("{say}: --write does this for you"),
        Means::CopyLog(_) => format!("{say}: --copy-log does this for you"),
        _ => say.clone(),
    }
}
