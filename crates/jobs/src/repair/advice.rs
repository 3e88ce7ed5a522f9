//! Tells the operator what to do next, starting from the general remedy that `verdict` has chosen.
//!
//! A sole voter has no cluster to rejoin, and no leader that sends it entries. So its own snapshot
//! or state file is used if possible:
//!
//! - If its state file has every entry that the new log lacks, it uses the new log.
//! - If it would have to rejoin, a node of hashicorp/raft starts on its snapshot, without a log.
//! - If it may continue with a loss, the advice lists the lost entries that no snapshot covers.

use std::ops::ControlFlow;

use raftlog_model::remedy::{Advice, Loss, Lost, Procedure, Rejoin, Remedy};
use raftlog_model::{Finding, IndexRange, LogIndex};
use raftlog_store::Level;
use raftlog_store::servers::questions::Need;
use raftlog_store::servers::{Advisor, Membership, Voters};
use raftlog_vfs::Fs;

use crate::repair::{Repair, Request};

impl Request<'_> {
    /// Adapts the `general` remedy to the node and its server.
    pub(super) fn advice(&self, repair: &Repair, need: Need<'_>, mut general: Remedy) -> Advice {
        if let Remedy::Rejoin(Rejoin { is_only_voter: Some(true), other_log: None, .. }) = general {
            general = self.start_on_snapshot().unwrap_or(general);
        }
        let mut advice = Advisor::of(self.description).for_node(general, need);
        if advice.remedy == Remedy::RestoreOrContinue {
            let in_log = match &self.salvage.groups()[..] {
                [group] if self.is_embedded() => self.salvage.state(group).covered_id(),
                _ => None,
            };
            advice.lost =
                lost_entries(repair, self.snapshot_of_sole_voter().or(in_log.map(|id| id.index)));
        }
        advice
    }

    /// Whether the server acknowledges a write only when a state file beside the log has it.
    pub(super) fn has_state_file(&self) -> bool {
        self.description.server().is_some_and(|server| server.files.state_file.is_some())
    }

    /// The last entry in the state file of a sole voter, if that file has everything that the new
    /// log lacks. The file may be an older copy, so neither the log nor its `damage` may reach
    /// beyond it.
    pub(super) fn covered_by_state_file(
        &self,
        repair: &Repair,
        voters: Voters,
        damage: &[Finding],
    ) -> Option<LogIndex> {
        let is_usable = !repair.rejoin && repair.broken_rules == 0 && repair.beside.is_empty();
        let needs_cover = repair.misses_entries() && !repair.covered_by_snapshot;
        if !self.has_state_file() || !is_usable || !needs_cover || voters == Voters::Several {
            return None;
        }
        let last = self.snapshot_of_sole_voter()?;
        let is_within = repair.last_index <= Some(last)
            && repair.has_no_hole_after(last)
            && damage.iter().all(|finding| finding.index <= last.next());
        is_within.then_some(last)
    }

    /// The advice for a sole voter whose state file reaches the entry `last`.
    pub(super) fn use_new_log(&self, last: LogIndex) -> Advice {
        let text = [
            format!(
                "This node is the sole voter, and its state file has every write up to entry \
                 {last}: use the new log"
            ),
            "Unless that file is an older copy, no acknowledged write is lost".to_owned(),
        ];
        let remedy = Procedure::sentences("use-new-log", Loss::UnprovenEntries, text);
        Advice::usual(
            remedy.losing(Lost::After(last)).into(),
            self.description.path.as_path().into(),
        )
    }

    /// How the node goes on if nothing of its log can be saved.
    pub fn without_log(&self, fs: &dyn Fs) -> Advice {
        let need = if self.salvage.outrun().is_some() { Need::OnlyState(fs) } else { Need::Other };
        let rejoin = || Remedy::Rejoin(Rejoin::new(None, &self.description.other_logs));
        Advisor::of(self.description)
            .for_node(self.start_on_snapshot().unwrap_or_else(rejoin), need)
    }

    /// A sole voter on hashicorp/raft needs no log beside its snapshot.
    fn start_on_snapshot(&self) -> Option<Remedy> {
        Some(Remedy::StartOnSnapshot(
            self.description.store.clone(),
            self.snapshot_of_sole_voter()?,
        ))
    }

    /// The last entry in the newest sound snapshot of hashicorp/raft, if a node that starts on it
    /// is the sole voter.
    fn snapshot_of_sole_voter(&self) -> Option<LogIndex> {
        let description = self.description;
        let server = description.server()?;
        let is_plain = description.other_logs.is_empty() && description.server_place.is_none();
        if !is_plain || !server.is_known || server.files.peers.is_none() {
            return None;
        }
        let proven =
            self.snapshots?.prove(Level::Quick, &mut |_| ControlFlow::Continue(())).ok()?;
        let newest = proven.newest?;
        let own_id = description.ownership.as_ref().and_then(|owner| owner.node.as_deref());
        let may_lack_entries = true;
        let voters = Membership::of_snapshot(&newest)?.voters_for(own_id, may_lack_entries);
        (voters.with_statement(self.is_sole_voter) == Voters::Sole).then_some(newest.index)
    }
}

/// The entries that a node lacks if it continues with the new log and its `snapshot`.
fn lost_entries(repair: &Repair, snapshot: Option<LogIndex>) -> Vec<Lost> {
    let covered = repair.holes_covered_to.max(snapshot);
    let first = covered.and_then(LogIndex::next).unwrap_or_default();
    let mut lost = Vec::new();
    for hole in &repair.holes {
        lost.extend(IndexRange::new(hole.first().max(first), hole.last()).map(Lost::Range));
    }
    if repair.open_end {
        lost.push(Lost::After(repair.last_index.max(covered).unwrap_or_default()));
    }
    lost
}
