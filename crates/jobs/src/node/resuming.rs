//! Recognises nodes that may continue as the leader without an election.
//!
//! Before 0.10.2, a node of openraft *resumes* if its stored vote is granted and names the node itself. On an
//! old copy of its log, it then gives new entries the ids of entries that it has already sent. The adapter
//! prevents that, except during a change of members. A redb log shows neither the release of openraft nor the
//! node's own id, and followers store the same vote as their leader.

use std::collections::BTreeSet;
use std::fmt;
use std::path::Path;

use raftlog_model::event::Observer;
use raftlog_model::{Candidate, Code, Finding, GroupId, LogState, Severity, StableMap, Term};
use raftlog_store::embedded::{EntryForm, Marks, RustLibrary, uncommitted_end};
use raftlog_store::{Input, Level, StoreError};

use crate::node::{Evidence, Log, Membership, NodeState};

pub(crate) fn lets_leader_resume(state: &LogState) -> bool {
    Marks::of(state).is_some_and(|marks| marks.lets_leader_resume())
}

/// Whether the grant in the vote of a group can be withdrawn.
pub(crate) enum Grant {
    /// The vote has none.
    Absent,
    /// It can, and the group then has these records.
    Known(StableMap),
    /// It must stay, because the old leader may be the only node that can finish a change of members.
    Needed,
    /// It must stay, because an uncommitted entry that raftlog cannot decode may be such a change.
    MaybeNeeded,
    /// raftlog cannot read the flag in the vote.
    Unknown,
}

impl Grant {
    pub fn of(log: &Log) -> Grant {
        let Some(marks) = Marks::of(&log.state) else { return Grant::Absent };
        let is_unused = log.state.hard.term.is_none() && log.recency().is_none();
        if is_unused
            || marks.library() == Some(RustLibrary::RaftRs)
            || marks.is_vote_granted() == Some(false)
        {
            return Grant::Absent;
        }
        if is_changing_members(log) {
            return Grant::Needed;
        }
        let Some(records) = marks.records_without_grant() else { return Grant::Unknown };
        let shows_kinds = EntryForm::of(&log.state).is_some_and(|form| form.shows_kinds);
        if !shows_kinds && uncommitted_end(&log.state).is_some() {
            return Grant::MaybeNeeded;
        }
        Grant::Known(records)
    }
}

fn is_changing_members(log: &Log) -> bool {
    let Some(uncommitted) = uncommitted_end(&log.state) else { return false };
    let has_last_change = log.last_configuration.is_some_and(|index| uncommitted.contains(index));
    if has_last_change && (log.state.hard.commit.is_some() || !keeps_voters(log)) {
        return true;
    }
    // Without a commit index, an earlier entry may be uncommitted too. That matters if it removes the leader.
    let Some(members) = log.membership.as_ref().filter(|_| log.state.hard.commit.is_none()) else {
        return false;
    };
    let Some(leader) = OldLeader::in_vote(log).and_then(|leader| leader.id) else { return false };
    members.voter_sets().iter().any(|voters| !voters.contains(leader.as_str()))
}

/// Whether the last change of members has left the voters as they were, as a new learner does. Any leader can
/// commit that.
fn keeps_voters(log: &Log) -> bool {
    let (Some(members), Some(previous)) = (&log.membership, log.earlier.first()) else {
        return false;
    };
    let voters = members.voter_sets();
    Some(members.since.index) == log.last_configuration
        && voters.len() == 1
        && voters == previous.voter_sets()
}

/// The leader that a stored vote names.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct OldLeader {
    pub term: Term,
    /// `None` if raftlog cannot read the application's node ids.
    pub id: Option<String>,
}

impl OldLeader {
    pub fn in_vote(log: &Log) -> Option<OldLeader> {
        let hard = &log.state.hard;
        let candidate = hard.vote.as_ref().and_then(|vote| vote.candidate.as_ref());
        let id = match candidate {
            // Unlike in etcd, 0 is a valid id.
            Some(Candidate::Id(id)) => Some(id.to_string()),
            Some(Candidate::Bytes(name)) => Some(name.escape_ascii().to_string()),
            None => None,
        };
        Some(OldLeader { term: hard.term?, id })
    }

    /// Whether this is the member `id`. `None` if either id is unknown.
    pub fn is(&self, id: Option<&str>) -> Option<bool> {
        Some(self.id.as_deref()? == id?)
    }

    /// Guesses the ids of the nodes at `paths` from names such as `n1`, `n2` and `n3`. The names count only if
    /// they fit the `members`. If these are unknown, the names must include this leader.
    pub fn ids_by_name(
        &self,
        paths: &[&Path],
        members: Option<&Membership>,
    ) -> Option<Vec<String>> {
        let leader = self.id.as_ref()?;
        let is_numeric = leader.parse::<u64>().is_ok();
        let split = if is_numeric { numbers_in } else { names_in };
        let parts: Vec<Vec<String>> = paths.iter().copied().map(split).collect();
        let can_be_id = |id: &String| match members {
            // A leader that removes itself is no longer listed.
            Some(members) => id == leader || members.servers.iter().any(|server| server.id == *id),
            // Hosts that are numbered from 0 often have ids from 1.
            None => id != "0" || leader == "0",
        };
        let depth = parts.iter().map(Vec::len).min()?;
        for position in 0..depth {
            let ids: Vec<String> =
                parts.iter().filter_map(|parts| parts.get(position).cloned()).collect();
            let tells_nodes_apart = BTreeSet::from_iter(&ids).len() > 1;
            let is_plausible = members.is_some() || ids.contains(leader);
            if tells_nodes_apart && is_plausible && ids.iter().all(can_be_id) {
                return (!is_numeric || !may_be_shifted(paths, &ids, members)).then_some(ids);
            }
        }
        None
    }
}

impl fmt::Display for OldLeader {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match &self.id {
            Some(id) => write!(out, "member {id}"),
            None => write!(out, "the member that led term {}", self.term),
        }
    }
}

/// Whether the `numbers` in `paths` may each be one off the id, because the node that would show it is absent.
fn may_be_shifted(paths: &[&Path], numbers: &[String], members: Option<&Membership>) -> bool {
    if numbers.iter().any(|number| number == "0") {
        return false;
    }
    // Kubernetes names the pods of a StatefulSet `NAME-0`, `NAME-1` and so on.
    let mut named = paths.iter().zip(numbers);
    let are_ordinals =
        named.all(|(path, number)| path.to_string_lossy().contains(&format!("-{number}")));
    let Some(members) = members else {
        // With a node 0, an even number of nodes makes a cluster of a usual size.
        return are_ordinals && numbers.len().is_multiple_of(2);
    };
    let is_member = |id: u64| members.servers.iter().any(|server| server.id == id.to_string());
    let precedes_member = |number: &String| {
        number.parse::<u64>().is_ok_and(|number| is_member(number.saturating_add(1)))
    };
    is_member(0) || are_ordinals && numbers.iter().all(precedes_member)
}

/// The numbers in a path, from its end.
fn numbers_in(path: &Path) -> Vec<String> {
    let text = path.to_string_lossy();
    let numbers = text.rsplit(|letter: char| !letter.is_ascii_digit());
    numbers.filter_map(|digits| Some(digits.parse::<u64>().ok()?.to_string())).collect()
}

/// The components of a path, from its end.
fn names_in(path: &Path) -> Vec<String> {
    path.iter().rev().map(|name| name.to_string_lossy().into_owned()).collect()
}

impl NodeState {
    /// The leader as which this node may resume, if it is that member.
    pub(crate) fn resumes_as(&self, group: &GroupId) -> Option<OldLeader> {
        if !self.keys.resumable.as_ref()?.contains(group) {
            return None;
        }
        OldLeader::in_vote(self.log(group)?)
    }

    /// Whether the node's recorded id shows that the vote in its `log` names another member.
    pub(crate) fn was_follower(&self, log: &Log) -> bool {
        let recorded = self.identity.as_ref().filter(|own| own.evidence == Evidence::Files);
        let id = recorded.map(|own| own.id.as_str());
        // With several groups, each replica may have an id of its own.
        let is_member = log
            .memberships()
            .iter()
            .flat_map(|members| &members.servers)
            .any(|server| Some(server.id.as_str()) == id);
        is_member && OldLeader::in_vote(log).and_then(|leader| leader.is(id)) == Some(false)
    }
}

/// For a restored node: a note for each group in which it may resume as the leader of other nodes.
///
/// # Errors
/// If the log cannot be read, or the observer cancels.
pub fn notes_on_old_leader(
    source: Input<'_>,
    observer: &mut dyn Observer,
) -> Result<Vec<Finding>, StoreError> {
    let node = NodeState::read_alone(source, Level::Quick, None, observer)?;
    let mut notes = Vec::new();
    for log in &node.logs {
        let Some(leader) = node.resumes_as(&log.group) else { continue };
        let is_alone = log.membership.as_ref().is_some_and(|members| members.servers.len() == 1);
        if is_alone || node.was_follower(log) {
            continue;
        }
        let found = format!(
            "if this node is {leader}, it may resume as the leader of term {} without an election, and \
             the replicas then diverge if another node has later entries",
            leader.term
        );
        notes.push(
            Finding::note(Code::RESUMING_LEADER, found)
                .as_severity(Severity::Info)
                .in_group(&log.group),
        );
    }
    Ok(notes)
}
