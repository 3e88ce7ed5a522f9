//! Describes a group as if the ids of its nodes were unknown.
//!
//! Ids that count within each group are the same small numbers as those of the nodes, so a few logs can fit the
//! names of their directories by chance. If they are in doubt, a start order must also be safe without them.

use super::{Replica, Role, Shard, Shards};

/// Whether a decision relies on the ids of the nodes.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Ids {
    /// A replica has the id of its node.
    Trusted,
    /// It may also have another.
    Doubted,
}

impl Shard {
    /// `None` if no replica has an id, if the operator has given the ids, or if no log records the voters.
    pub(super) fn without_ids(&self) -> Option<Shard> {
        let voter_count = self.voter_count()?;
        if self.has_given_ids || self.replicas.iter().all(|replica| replica.id.is_none()) {
            return None;
        }
        let mut replicas = Vec::new();
        for replica in self.replicas.iter().filter(|replica| replica.has_log) {
            let role = if replica.may_be_removed { Role::Doubtful } else { Role::Voter };
            let has_commits = replica.has_commits || replica.end == self.newest();
            replicas.push(Replica { id: None, role, has_commits, ..replica.clone() });
        }
        let possible_voters = replicas.iter().filter(|replica| replica.role == Role::Voter).count();
        let surplus = possible_voters.saturating_sub(voter_count);
        doubt_oldest_nameless(&mut replicas, surplus.max(self.learners));
        Some(Shard {
            id: self.id.clone(),
            voters: self.voters.clone(),
            replicas,
            ignores_ids: true,
            ..*self
        })
    }

    /// Whether an up-to-date replica is no member. It may await its deletion, or have another id.
    fn has_unlisted_newest(&self) -> bool {
        let mut unlisted = self.replicas.iter().filter(|replica| replica.is_unlisted());
        unlisted.any(|replica| replica.end.is_some() && replica.end == self.newest())
    }

    /// Whether a member has no log. It may be new, or be on another node.
    pub(super) fn has_absent_member(&self) -> bool {
        self.replicas.iter().any(|replica| !replica.has_log)
    }
}

impl Replica {
    fn is_unlisted(&self) -> bool {
        self.has_log && self.is_listed == Some(false)
    }
}

/// Any of the replicas without an id may be one of `count` that do not vote. The oldest matter most.
pub(super) fn doubt_oldest_nameless(replicas: &mut [Replica], count: usize) {
    let is_nameless_voter =
        |replica: &&mut Replica| replica.id.is_none() && replica.role == Role::Voter;
    let mut nameless = Vec::from_iter(replicas.iter_mut().filter(is_nameless_voter));
    nameless.sort_by_key(|replica| replica.end);
    for replica in nameless.into_iter().take(count) {
        replica.role = Role::Doubtful;
    }
}

impl Shards {
    /// For a recovery, any replica that does not fit the ids is a reason for doubt.
    pub(super) fn ids_for_recovery(&self) -> Ids {
        let has_mismatch = |group: &Shard| group.has_unlisted_newest() || group.has_absent_member();
        if self.groups.iter().any(has_mismatch) { Ids::Doubted } else { Ids::Trusted }
    }

    /// A healthy cluster often has a member whose replica does not exist yet, so that alone is no reason for doubt.
    pub(super) fn ids_for_start(&self) -> Ids {
        let has_mismatch = |group: &Shard| {
            let has_unlisted = group.replicas.iter().any(Replica::is_unlisted);
            group.has_unlisted_newest() || (has_unlisted && group.has_absent_member())
        };
        if self.groups.iter().any(has_mismatch) { Ids::Doubted } else { Ids::Trusted }
    }
}
