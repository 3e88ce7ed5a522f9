//! Decides whether the new directory replaces the node, or is a copy that runs beside the cluster.
//!
//! It replaces the node after a skip, for a member, in a recovery and in a *rebuild*. A rebuild is
//! a rewind of a damaged sole voter that leaves out no entry by choice.

use raftlog_model::{Code, LogId};
use raftlog_store::servers::{Membership, Voters};

use crate::rewind::{Plan, Purpose};

impl Plan<'_> {
    pub fn replaces_node(&self) -> bool {
        self.keeps_members() || self.purpose == Purpose::Recovery || self.is_rebuild()
    }

    /// Whether the node stays a member of its cluster. Otherwise it becomes the only member.
    pub fn keeps_members(&self) -> bool {
        self.skipped.is_some() || self.purpose == Purpose::Member
    }

    fn is_rebuild(&self) -> bool {
        let node = self.node();
        let voters = node.summary().map_or(Voters::Unknown, |log| log.voters(None));
        let is_sole_voter = voters.with_statement(self.is_sole_voter) == Voters::Sole;
        let has_lost_database = self.undo.own_layout.is_some() && !node.has_stored_state();
        if is_sole_voter && has_lost_database && self.last == node.last() {
            return true;
        }
        let is_damaged =
            node.may_need_rebuild() || (!node.is_backup && self.avoids_doubtful_entry());
        self.keeps_what_it_can && is_damaged && !self.has_other_voters()
    }

    /// Whether the node has yet to apply an entry that may be damaged, and the new directory avoids
    /// that: it has an intact copy of the entry, or a state that includes the entry.
    fn avoids_doubtful_entry(&self) -> bool {
        let node = self.node();
        let is_pending = |index| Some(index) > node.applied;
        let mut doubtful_ends = node.flawed.doubtful.iter().map(|run| run.last());
        self.chain.restored.iter().any(|link| is_pending(link.range.last()))
            || doubtful_ends.any(|end| is_pending(end) && end <= self.state.index)
    }

    /// Whether the logs or the chosen state show another voter, or lost entries may hide one.
    pub fn has_other_voters(&self) -> bool {
        let node = self.node();
        // A server with its own layout gets a new cluster id, so the old members ignore it.
        let keeps_cluster = self.undo.own_layout.is_none();
        let lacks_entries = self.last < node.last_known() || self.may_lack_end();
        let may_hide_voters = keeps_cluster && self.keeps_what_it_can && lacks_entries;
        let own_id = node.checked().and_then(|node| Some(node.identity.as_ref()?.id.as_str()));
        let voters = |members: &Membership| {
            members.voters_for(own_id, may_hide_voters).with_statement(self.is_sole_voter)
        };

        let in_log = self.chain.last_known_membership();
        match in_log.map(voters) {
            Some(Voters::Several) => return true,
            Some(Voters::Unknown) if may_hide_voters => return true,
            _ => {}
        }
        let is_state_newer = in_log.is_none_or(|members| members.since.index <= self.state.index);
        let in_state = Membership {
            since: LogId { index: self.state.index, term: self.state.term.unwrap_or_default() },
            servers: self.state.members.clone(),
            joint: Vec::new(),
        };
        keeps_cluster && is_state_newer && voters(&in_state) == Voters::Several
    }

    /// Whether the node's log may have had entries after the last readable one. Damage counts
    /// unless a hole or an earlier index shows that it is not at the end.
    pub fn may_lack_end(&self) -> bool {
        let node = self.node();
        node.damage.iter().any(|finding| match finding.code {
            Code::TORN_WRITE | Code::OLDER_COMMIT => true,
            _ => node.parts.len() <= 1 && finding.index.is_none_or(|index| index >= node.last()),
        })
    }
}
