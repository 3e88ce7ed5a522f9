//! Decides which reason the operator gets if the nodes of an application get no recovery.

use super::{Comparison, NoRestart};
use crate::compare::recover::Refusal;

/// That reason.
#[derive(Debug)]
pub enum NoRecovery {
    /// The operator must state the number of voters.
    UnknownVoters,
    /// The nodes are a majority of the stated number, unless some of them are learners.
    NotNeededIfAllVote,
    /// The nodes can elect a leader, but only a start order makes that safe.
    NeedsOnlyOrder,
    /// There is a doubt, which the start order of the comparison resolves.
    DoubtWithOrder(Refusal),
    /// A reason that only an application has.
    OfApplication(NoRestart),
    /// A reason that a server could have too.
    OfAnyCluster(Refusal),
    /// Backups or damaged nodes are among the files.
    UnusableFiles,
}

impl Comparison {
    /// Why there is no recovery. `restart` is why the intact nodes get no plan, and `voters` is their number if
    /// the operator has stated it.
    #[doc(hidden)]
    pub fn why_no_recovery(&self, restart: Option<NoRestart>, voters: Option<usize>) -> NoRecovery {
        match restart {
            Some(NoRestart::UnknownVoters) => NoRecovery::UnknownVoters,
            Some(NoRestart::CanElect) => self.why_none_is_needed(voters),
            Some(NoRestart::NoEntries) => NoRecovery::OfAnyCluster(Refusal::NoLog),
            Some(why) => NoRecovery::OfApplication(why),
            None if self.is_sharded() && self.serious_conflict().is_some() => {
                NoRecovery::OfAnyCluster(Refusal::TwoHistories)
            }
            None => match self.node_to_keep() {
                Err(why @ Refusal::Doubtful { .. }) if self.has_start_order() => {
                    NoRecovery::DoubtWithOrder(why)
                }
                Err(why) => NoRecovery::OfAnyCluster(why),
                Ok(_) => NoRecovery::UnusableFiles,
            },
        }
    }

    fn has_start_order(&self) -> bool {
        self.safe_start().or(self.cautious_start()).is_some()
    }

    fn why_none_is_needed(&self, voters: Option<usize>) -> NoRecovery {
        let cluster = &self.outcome.cluster;
        if voters.is_some() && cluster.groups.iter().any(|group| group.voters.is_none()) {
            return NoRecovery::NotNeededIfAllVote;
        }
        // No single node stands for a sharded cluster.
        let refusal = if self.is_sharded() { None } else { self.node_to_keep().err() };
        if self.has_start_order() {
            return match refusal {
                Some(why @ Refusal::Doubtful { .. }) => NoRecovery::DoubtWithOrder(why),
                _ => NoRecovery::NeedsOnlyOrder,
            };
        }
        let first_path = cluster.nodes.first().map(|node| &node.path);
        let has_several_nodes = cluster.nodes.iter().any(|node| Some(&node.path) != first_path);
        match refusal {
            // Without their ids, the nodes with the most recent log may include a learner.
            Some(why @ Refusal::CanLead(_)) if has_several_nodes && !self.needs_ids() => {
                NoRecovery::OfAnyCluster(why)
            }
            Some(why @ Refusal::Unreadable { .. }) if has_several_nodes => {
                NoRecovery::OfAnyCluster(why)
            }
            _ => NoRecovery::OfApplication(NoRestart::CanElect),
        }
    }
}
