//! Finds out whether a damaged node is the sole voter of its cluster.
//!
//! The newest membership of each group decides. It comes from the usual reader. The salvage is
//! searched too if that reader finds none, or if the log is damaged and no `peers.json` replaces
//! its membership.

use std::collections::BTreeMap;

use raftlog_model::{EntryKind, GroupId};
use raftlog_store::servers::Voters;
use raftlog_store::snapshots::Proven;

use crate::node::{CHANGES_MAX, Cluster, Membership, MembershipReader, NodeState};
use crate::repair::{Account, Error, Job, Repair, rule_check};

impl Job<'_> {
    /// The voters of all groups together. `node` is the source as the usual reader sees it, if that
    /// can open it. Records their number in `repair`, if the node needs other voters.
    pub(super) fn voters(
        &self,
        node: Option<&NodeState>,
        snapshots: &Proven,
        repair: &mut Repair,
        account: &mut Account,
    ) -> Result<Voters, Error> {
        let own_id =
            node.and_then(|node| node.identity.as_ref()).map(|identity| identity.id.as_str());
        let logs = node.iter().flat_map(|node| &node.logs);
        let logs: BTreeMap<_, _> = logs.map(|log| (&log.group, log)).collect();
        let may_lack_entries = repair.misses_entries() && !repair.covered_by_snapshot;
        let groups = self.salvage.groups();
        let mut of_groups = Vec::new();
        for group in &groups {
            let log = logs.get(group);
            let mut newest = log.and_then(|log| log.membership.clone());
            let mut is_replaced = false;
            // A `peers.json` replaces the membership in the log.
            if *group == GroupId::Unnamed {
                let cluster = Cluster::of_nodes(node, group);
                newest = cluster.membership;
                is_replaced = cluster.is_replaced;
            }
            // A salvage finds entries that the usual reader does not, and the reverse.
            if newest.is_none() || (!is_replaced && log.is_some_and(|log| log.is_damaged)) {
                let saved = self.saved_membership(group, snapshots)?;
                newest = saved.into_iter().chain(newest).max_by_key(|members| members.since.index);
            }
            let Some(newest) = newest else {
                of_groups.push(Voters::Unknown);
                continue;
            };
            let voters = newest.voters_for(own_id, may_lack_entries);
            // A learner must not report its leader as a count of 1, which means that it is alone.
            let count = newest.voter_count() as u64;
            account.voters_max = account.voters_max.max(count);
            let is_count_clear = count > 1 || voters == Voters::Sole;
            if groups.len() == 1 && repair.needs_other_voters() && is_count_clear {
                repair.voters = Some(count);
            }
            of_groups.push(voters);
        }
        Ok(Voters::of_groups(of_groups))
    }

    /// The newest membership in the saved entries of `group`, or in the newest snapshot.
    pub(super) fn saved_membership(
        &self,
        group: &GroupId,
        snapshots: &Proven,
    ) -> Result<Option<Membership>, Error> {
        let state = rule_check::state_with_snapshot(self.salvage.state(group), group, snapshots);
        let reader = MembershipReader::new(self.salvage.format(), &state);
        let mut newest = match group {
            GroupId::Unnamed => snapshots.newest.as_ref().and_then(Membership::of_snapshot),
            _ => None,
        };
        let mut changes = Vec::new();
        let mut changed = None;
        for located in self.salvage.entries(group)? {
            let entry = located?.entry;
            if matches!(entry.kind, EntryKind::ConfChange | EntryKind::ConfChangeV2) {
                changed = Some(entry.index);
                if changes.len() < CHANGES_MAX {
                    changes.push(entry.clone());
                }
            }
            if newest.as_ref().is_none_or(|newest| newest.since.index < entry.index) {
                let read = reader.read(&entry);
                // A membership that cannot be decoded still replaces the earlier one.
                if read.is_some() || (newest.is_some() && reader.is_undecoded(&entry)) {
                    newest = read;
                }
            }
        }
        // A `ConfChange` entry holds a change, not the full membership.
        let newest = newest.filter(|newest| changed <= Some(newest.since.index));
        let has_all_changes = changes.len() < CHANGES_MAX;
        if newest.is_none() && has_all_changes {
            return Ok(reader.stored(&changes));
        }
        Ok(newest)
    }
}
