//! Decides whether a node may go on with a log whose end is open, because it has all that its bases have.
//!
//! Every committed entry is on a majority. So a node that has all entries of all other voters lacks no
//! committed one, and no leader remembers a later position of it. Nodes that have each lost the end of
//! another group have no other way out, because none of them could rejoin.
//!
//! A node with other voters must still rejoin if a base knows of an election in which the node may
//! have cast a lost vote, if the bases disagree about the last entries, or if a redb file may have
//! lost a table.

use raftlog_store::Format;
use raftlog_store::servers::Voters;

use crate::repair::{Account, Repair};

/// A single other log may just as well be an old copy of the node.
const PEERS_MIN: u64 = 2;

/// How a completed log relates to its bases.
#[derive(Clone, Copy, Default)]
pub(crate) struct Coverage {
    /// Whether the node has every entry of the bases in its own groups.
    pub is_caught_up: bool,
    /// Whether a base has a group that the node may have lost.
    pub lacks_groups: bool,
    /// Whether the log has named groups, and continues after its lost records. Only the groups that
    /// have been idle since those records are then in doubt.
    pub has_idle_groups: bool,
    /// How many bases can be the current logs of other nodes.
    pub peers: u64,
    /// Whether a base knows of an election in which the node may have cast a vote that is lost.
    pub may_lack_vote: bool,
}

impl Coverage {
    /// See [`Account::relies_on_peers`].
    pub fn relies_on_peers(
        self,
        format: Format,
        repair: &Repair,
        account: &Account,
        voters: Voters,
    ) -> bool {
        if !self.is_caught_up || self.lacks_groups || !has_only_doubts(repair, account) {
            return false;
        }
        if voters == Voters::Sole {
            return self.has_idle_groups;
        }
        let other_voters = account.voters_max.saturating_sub(1);
        if self.may_lack_vote || self.peers < other_voters.max(1) {
            return false;
        }
        let has_all_peers = self.peers >= PEERS_MIN;
        let is_end_covered = match format {
            Format::FastLog => repair.open_end && has_all_peers,
            // A lost table may be one of the state machine, which no base replaces.
            Format::Redb => has_all_peers && repair.has_newest_state() && !account.unknown_groups,
            // The leader of any other server sends a node the end of its log.
            _ => false,
        };
        self.has_idle_groups || is_end_covered
    }
}

/// Whether lost records may have held the end of a group or a whole group, but nothing is known to be lost.
fn has_only_doubts(repair: &Repair, account: &Account) -> bool {
    let has_faults = repair.holes_total + repair.unchecked + repair.broken_rules > 0
        || repair.rejoin
        || !repair.lost_names().is_empty()
        || !account.has_no_known_loss();
    (repair.misses_entries() || repair.has_older_state() || account.unknown_groups) && !has_faults
}
