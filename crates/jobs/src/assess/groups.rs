//! Warns before a node is emptied whose groups may live on different nodes.

use crate::assess::{Assessment, Kind};
use crate::gate::procedures::{COMPARE_GROUPS, COMPARE_UNKNOWN_GROUPS};
use crate::node::is_placeholder;

/// What the files of a node show about its groups.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Groups {
    /// Its log has no name, so it is the only one.
    One,
    /// Damage may hide further groups, so even a single name counts.
    Named,
    /// No log, or no name, can be read.
    Unknown,
}

impl Assessment {
    pub(crate) fn groups(&self) -> Groups {
        let read = self.report.node.iter().flat_map(|node| &node.logs);
        let salvaged = self.repaired().into_iter().flat_map(|repaired| &repaired.repair.groups);
        let mut names = Vec::from_iter(read.map(|log| log.group.name()));
        names.extend(salvaged.map(|log| log.group.as_deref()));
        if names.iter().flatten().any(|name| !is_placeholder(name)) {
            Groups::Named
        } else if names.contains(&None) {
            Groups::One
        } else {
            Groups::Unknown
        }
    }

    /// What the operator must do before any step that empties the node. A known server has its own procedure.
    #[doc(hidden)]
    pub fn precaution_for_groups(&self) -> Option<&'static str> {
        let rejoins = self.options.iter().filter(|fix| fix.kind == Kind::Rejoin);
        let mut remedies = rejoins.flat_map(|fix| &fix.remedies);
        if !remedies.any(|advice| advice.new_id.is_some()) {
            return None;
        }
        match self.groups() {
            Groups::One => None,
            Groups::Named => Some(COMPARE_GROUPS),
            Groups::Unknown => Some(COMPARE_UNKNOWN_GROUPS),
        }
    }
}
