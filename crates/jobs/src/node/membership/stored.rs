//! The members that an application's log stores beside its entries.

use raftlog_model::{Dialect, Entry, EntryKind, LogId, LogIndex, LogState, Term};
use raftlog_store::embedded::{EntryForm, PurgedMembership, StoredConfState};
use raftlog_store::servers::same_servers;
use raftlog_store::snapshots::etcd;

use crate::decode::{self, IdNotation, JointStep};
use crate::node::Membership;
use crate::node::membership::{Members, MembershipReader, voters};

/// The membership that the adapter for openraft has kept at a purge.
pub(super) fn purged(state: &LogState) -> Option<Membership> {
    let kept = PurgedMembership::of(state)?;
    let found =
        decode::membership(Dialect::OpenraftJson, EntryKind::Configuration, kept.json.as_bytes())?;
    let since = LogId { index: LogIndex(kept.index), term: Term(kept.term) };
    Some(Membership { since, servers: found.servers, joint: found.joint })
}

impl Members {
    fn of_conf_state(bytes: &[u8]) -> Members {
        let (mut outgoing, mut servers) = etcd::old_voters_and_new_members(bytes);
        // Unlike etcd, applications write their ids in decimal.
        for server in outgoing.iter_mut().chain(&mut servers) {
            if let Ok(id) = u64::from_str_radix(&server.id, 16) {
                server.id = id.to_string();
            }
        }
        Members { servers, outgoing }
    }

    fn is_same_step(&self, other: &Members) -> bool {
        same_servers(&self.servers, &other.servers)
            && self.outgoing.is_empty() == other.outgoing.is_empty()
    }

    fn has_sole_voter(&self) -> bool {
        self.outgoing.is_empty() && voters(&self.servers).len() == 1
    }
}

impl MembershipReader<'_> {
    /// The members of a log that has no full membership among its entries. `changes` are its ConfChange entries.
    pub fn stored(&self, changes: &[Entry]) -> Option<Membership> {
        if let Some(conf_state) = StoredConfState::of(self.state) {
            return self.after_changes(&conf_state, changes);
        }
        // An entry that raftlog cannot decode may be a later membership.
        let is_newest = self.state.bounds.is_none() || EntryForm::of(self.state)?.shows_kinds;
        purged(self.state).filter(|_| is_newest)
    }

    /// A node of raft-rs applies all committed changes before it stands for election. Nothing records which of
    /// them a ConfState includes, but the last change of each member decides, so repeating them does no harm.
    fn after_changes(
        &self,
        conf_state: &StoredConfState<'_>,
        changes: &[Entry],
    ) -> Option<Membership> {
        let stored = Members::of_conf_state(conf_state.bytes);
        if stored.servers.is_empty() {
            return None;
        }
        let before_first = self.state.bounds.and_then(|bounds| bounds.first().previous());
        let covered = self.state.covered_id();
        let start = LogId {
            index: before_first.or(covered.map(|id| id.index)).unwrap_or_default(),
            term: covered.map(|id| id.term).unwrap_or_default(),
        };
        // The members after the last committed change, and after each later one.
        let mut steps = vec![(start, stored.clone())];
        for entry in changes {
            let (_, before) = steps.last()?;
            let is_included = Some(entry.index) <= conf_state.through;
            let after = if is_included { before.clone() } else { self.apply(entry, before)? };
            if is_included || Some(entry.index) <= self.state.hard.commit || before.has_sole_voter()
            {
                steps.clear();
            }
            steps.push((entry.id(), after));
        }
        // The stored commit index may lag behind the ConfState.
        let reached = steps.iter().position(|(_, members)| members.is_same_step(&stored));
        let (since, mut members) = steps.into_iter().nth(reached.unwrap_or(0))?;
        // The application may have rejected a removal, and a sole voter is allowed more than any other node.
        if reached.is_some()
            || members.has_sole_voter() && !stored.has_sole_voter() && conf_state.through.is_none()
        {
            members = stored;
        }
        for servers in [&mut members.servers, &mut members.outgoing] {
            servers.sort_by_key(|server| server.id.parse::<u64>().ok());
        }
        Some(members.into_membership(since))
    }

    /// `None` if the change does not decode.
    fn apply(&self, change: &Entry, before: &Members) -> Option<Members> {
        let (payload, _) = self.payload_of(change);
        let mut after = Members { servers: before.servers.clone(), outgoing: Vec::new() };
        if decode::joint_step(Dialect::RaftRs, change.kind, &payload) == Some(JointStep::Enter) {
            after.outgoing = voters(&before.servers);
        }
        let encoding = (Dialect::RaftRs, IdNotation::Decimal);
        if !decode::apply_change(encoding, change.kind, &payload, &mut after.servers) {
            return None;
        }
        // raft-rs ignores the id 0, and refuses to remove the last voter.
        after.servers.retain(|server| server.id != "0");
        Some(if voters(&after.servers).is_empty() { before.clone() } else { after })
    }
}
