//! Names of earlier releases, kept so that programs written for them still compile. Each module here
//! is re-exported where its names were.

use std::collections::BTreeSet;

use crate::archive::ContentDigester;
use crate::inspect::{Filter, GroupView, Overview};
use crate::migrate::LossName;
use crate::model::LogIndex;
use crate::node::{Cluster, Log, Membership};

pub(crate) mod archive {
    pub use crate::archive::fits_sparse_header as takes_holes;
}

pub(crate) mod compare_nodes {
    pub use crate::compare::nodes::{IncompatiblePair as Unfit, find_incompatible_pair as unfit};
}

pub(crate) mod decode {
    pub use crate::decode::{
        MembershipPayload as Carries, apply_membership_change as take_change,
        apply_membership_change_in_dialect as take_change_of,
        decodes_as_membership as tells_membership, membership_bytes as members_in,
        writes_key as writes,
    };
}

pub(crate) mod inspect {
    pub use crate::inspect::{
        FollowCallbacks as Audience, json_escaped as in_json, overview_of_node as look,
        require_append_times as refuse_without_times,
    };
}

pub(crate) mod migrate {
    pub use crate::migrate::{
        RealTargets as Doors, TargetMaker as Ends, unmigrated_snapshots_note as snapshots_kept,
    };
}

pub(crate) mod node {
    pub use crate::node::{HeadVisitor as EachHead, StoreCheckStats as Container};
}

pub(crate) mod runbook {
    use crate::runbook::{Name, Node, Render, try_render};

    /// Like [`try_render`]. After an error the text is a comment that names it.
    pub fn render(name: Name, nodes: &[Node], form: Render, command: &str) -> String {
        try_render(name, nodes, form, command).unwrap_or_else(|error| format!("# {error}\n"))
    }

    pub use crate::runbook::first_duplicate_name as twice;
}

pub(crate) mod strays {
    pub use crate::runbook::strays::process_using_log as user;
}

impl Cluster {
    #[doc(hidden)]
    #[deprecated(note = "it is now called `voter_count`")]
    pub fn voters(&self) -> Option<usize> {
        self.voter_count()
    }

    #[doc(hidden)]
    #[deprecated(note = "it is now called `likely_id`")]
    pub fn name(&self, node: usize) -> Option<&str> {
        self.likely_id(node)
    }

    #[doc(hidden)]
    #[deprecated(note = "it is now called `is_voter`")]
    pub fn votes(&self, node: usize) -> bool {
        self.is_voter(node)
    }

    #[doc(hidden)]
    #[deprecated(note = "it is now called `not_member_since`")]
    pub fn without(&self, node: usize) -> Option<LogIndex> {
        self.not_member_since(node)
    }

    #[doc(hidden)]
    #[deprecated(note = "it is now called `server_count`")]
    pub fn servers(&self) -> usize {
        self.server_count()
    }

    #[doc(hidden)]
    #[deprecated(note = "it is now called `given_voter_count`")]
    pub fn given(&self) -> usize {
        self.given_voter_count()
    }

    #[doc(hidden)]
    #[deprecated(note = "it is now called `majority_size`")]
    pub fn majority(&self) -> usize {
        self.majority_size()
    }

    #[doc(hidden)]
    #[deprecated(note = "it is now called `can_go_on_without_peers_json`")]
    pub fn is_whole_without_files(&self) -> bool {
        self.can_go_on_without_peers_json()
    }
}

impl ContentDigester {
    #[doc(hidden)]
    #[deprecated(note = "it is now called `add_hole`")]
    pub fn hole(&mut self, len_bytes: u64) {
        self.add_hole(len_bytes);
    }

    #[doc(hidden)]
    #[deprecated(note = "it is now called `drop_whole`")]
    pub fn leave_whole(&mut self) {
        self.drop_whole();
    }
}

impl Filter {
    #[doc(hidden)]
    #[deprecated(note = "it is now called `selects_by_contents`")]
    pub fn is_for_contents(&self) -> bool {
        self.selects_by_contents()
    }

    #[doc(hidden)]
    #[deprecated(note = "it is now called `selects_by_time`")]
    pub fn is_for_times(&self) -> bool {
        self.selects_by_time()
    }
}

impl GroupView {
    #[doc(hidden)]
    #[deprecated(note = "it is now called `is_from_etcd`")]
    pub fn is_etcds(&self) -> bool {
        self.is_from_etcd()
    }
}

impl Log {
    #[doc(hidden)]
    #[deprecated(note = "it is now called `committed_index`")]
    pub fn committed(&self) -> Option<LogIndex> {
        self.committed_index()
    }
}

impl LossName {
    #[doc(hidden)]
    #[deprecated(note = "it is now called `is_only_reported`")]
    pub fn needs_no_acceptance(self) -> bool {
        self.is_only_reported()
    }
}

impl Membership {
    #[doc(hidden)]
    #[deprecated(note = "it is now called `voter_sets`")]
    pub fn voters(&self) -> Vec<BTreeSet<&str>> {
        self.voter_sets()
    }
}

impl Overview {
    /// The id of the server that owns this log, and how it was determined: either the server is the
    /// only member, or its id is the first directory name in `dirs` that matches a member. `None`
    /// if neither is the case, or if the store does not have exactly one group with known members.
    #[doc(hidden)]
    #[deprecated(note = "use the field `identity` of `node::Node`")]
    pub fn own_server(&self, dirs: &[String]) -> Option<(&str, String)> {
        let [group] = self.groups.as_slice() else { return None };
        let servers = &group.membership.as_ref()?.servers;
        if let [only] = servers.as_slice() {
            return Some((&only.id, format!("node {}: the only member of its cluster", only.id)));
        }
        let named = |dir: &String| servers.iter().find(|server| server.id == *dir);
        let id = dirs.iter().find_map(named)?.id.as_str();
        let count = servers.len();
        let why = format!("node {id}: a directory name matches one of {count} member ids");
        Some((id, why))
    }
}
