//! Decides what a node needs besides the new log, and whether it may continue with that log.
//!
//! The first of these rules that applies gives the general remedy, which `advice` then adapts to
//! the server:
//!
//! 1. A node that has everything that its peers have needs nothing (see `bases::coverage`).
//! 2. A node that has lost a group, a key or a table must rejoin. So must a node that only may have
//!    lost one, unless it is a sole voter that can accept the doubt.
//! 3. If no entry is missing, but the term and the vote are lost or outdated, a sole voter restores
//!    a backup or continues. Any other node must rejoin.
//! 4. Missing entries need nothing if a snapshot covers them, the term and the vote are the newest,
//!    and the end of the log is not open (see `Repair::covered_by_snapshot`). For other missing
//!    entries, the node must rejoin if the name of a group is lost, or if its server cannot start on
//!    the new log. Otherwise a sole voter restores a backup or continues. Any other node starts once
//!    there is a leader, provided that it has its newest vote.
//!
//! A node with a redb log or a FastLog must also rejoin if its Raft library or its state machine
//! may not survive the remedy of rule 3 or 4.

use raftlog_model::GroupId;
use raftlog_model::remedy::{Advice, Rejoin, Remedy};
use raftlog_store::Format;
use raftlog_store::servers::Voters;
use raftlog_store::servers::libraries::leader_resends_entries;
use raftlog_store::servers::questions::Need;
use raftlog_vfs::Fs;

use crate::repair::{Account, Error, Repair, Request, Wholeness};

impl Request<'_> {
    /// What the node needs besides the new log, and the general remedy for it.
    pub(super) fn problem<'f>(
        &self,
        repair: &Repair,
        account: &Account,
        voters: Voters,
        fs: &'f dyn Fs,
    ) -> Result<Option<(Need<'f>, Remedy)>, Error> {
        if account.relies_on_peers {
            return Ok(None);
        }
        let rejoin = Remedy::Rejoin(Rejoin::new(voters.is_sole(), &repair.other_logs));
        let accepts_doubt = voters == Voters::Sole
            && account.has_no_known_loss()
            && self.seems_to_have_all_groups(repair);
        // No leader sends a node its own vote, or the rows that its state machine has applied.
        if !account.is_settled() && !accepts_doubt {
            return Ok(Some((Need::Other, rejoin)));
        }
        let problem = problem_of_log(repair, voters, rejoin.clone(), fs);
        if self.is_embedded()
            && let Some((_, remedy)) = &problem
            && self.may_break_application(remedy, repair, account)?
        {
            return Ok(Some((Need::Other, rejoin)));
        }
        Ok(problem)
    }

    /// Whether nothing suggests that the damage hides a group. That is so if the last readable list
    /// of tables has only one log, or if the known groups of a FastLog have no hole and no base
    /// shows a further group.
    fn seems_to_have_all_groups(&self, repair: &Repair) -> bool {
        let has_whole_groups = self.salvage.format() == Format::FastLog
            && repair.holes_total == 0
            && !repair.open_begin
            && !self.coverage.lacks_groups
            && repair.lost_names().is_empty();
        (self.salvage.groups() == [GroupId::Unnamed] || has_whole_groups)
            && repair.lost_files.is_empty()
    }

    /// Whether the application that embeds the log may fail if the operator follows `remedy`.
    fn may_break_application(
        &self,
        remedy: &Remedy,
        repair: &Repair,
        account: &Account,
    ) -> Result<bool, Error> {
        Ok(match remedy {
            Remedy::StartAfterLeader { .. } => self.leader_remembers_position(),
            Remedy::RestoreOrContinue => {
                // A state machine in the same file may have applied the missing entries.
                let may_be_ahead = repair.misses_entries() && !account.kept_tables.is_empty();
                may_be_ahead || (account.raised_term.is_none() && self.lacks_term(repair)?)
            }
            _ => false,
        })
    }

    /// Whether the leader assumes that a follower keeps what it has acknowledged. raft-rs and openraft
    /// panic if it does not, and so may an unknown library.
    fn leader_remembers_position(&self) -> bool {
        let format = self.salvage.format();
        let groups = self.salvage.groups();
        groups.iter().any(|group| !leader_resends_entries(format, &self.salvage.state(group)))
    }

    /// Whether the saved term of a group is lost, or is below that of its last entry.
    fn lacks_term(&self, repair: &Repair) -> Result<bool, Error> {
        if repair.has_newest_state() {
            return Ok(false);
        }
        for group in self.salvage.groups() {
            let last = self.salvage.entries(&group)?.last().transpose()?;
            if self.salvage.state(&group).hard.term < last.map(|located| located.entry.term) {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Whether a node that does not have to rejoin may continue with the new log.
    pub(super) fn can_continue(
        &self,
        repair: &Repair,
        advice: Option<&Advice>,
        voters: Voters,
    ) -> bool {
        let remedy = advice.map(|advice| &advice.remedy);
        let leader_sends_rest =
            remedy == Some(&Remedy::StartAfterLeader { has_other_voters: true });
        let server_starts = repair.broken_rules == 0
            && matches!(remedy, None | Some(Remedy::RestoreOrContinue))
            && self.description.server_place.is_none()
            && !self.description.is_old_copy();
        // A later leader may have replaced an unchecked entry, and no leader would notice that now.
        // So a node with other voters rejoins instead, which loses nothing.
        let lacks_only_proof = (self.salvage.format() == Format::FastLog || self.is_completed)
            && repair.wholeness() == Wholeness::Unproven
            && (repair.unchecked == 0 || voters != Voters::Several);
        self.should_be_replaced(repair)
            || self.is_last_resort(repair)
            || leader_sends_rest
            || (server_starts && (voters == Voters::Sole || lacks_only_proof))
    }

    /// Whether the new log should take the place of the source: if it is complete, or if only the
    /// snapshots or the database beside the source show whether it is.
    pub fn should_be_replaced(&self, repair: &Repair) -> bool {
        let Request { description, snapshots, .. } = self;
        let needs_snapshot = repair.misses_entries() && repair.covered_by_snapshot;
        let has_snapshots = snapshots.is_some() || self.salvage.is_copied();
        let depends_on_snapshots =
            has_snapshots && (needs_snapshot || !repair.set_aside.is_empty());
        // Only the database in TiKV's data directory shows which entries the log lacks.
        let depends_on_database = description.format == Format::RaftEngine
            && description.data_dir.is_some()
            && repair.misses_entries();
        // The result lacks the other tables of a redb source, which the application may need.
        let is_complete = matches!(repair.wholeness(), Wholeness::Whole | Wholeness::Noted)
            && repair.other_contents.is_empty();
        (depends_on_snapshots || depends_on_database || is_complete) && !description.is_old_copy()
    }

    /// Whether the operator may have to do without the missing entries, because no other voter has them.
    /// Also true if the operator may have to accept a zeroed sector: the source has the same sector,
    /// and other damage that the repair fixes.
    pub fn is_last_resort(&self, repair: &Repair) -> bool {
        let description = self.description;
        let lacks_entries = repair.voters == Some(1) && repair.wholeness() == Wholeness::Holes;
        let has_zeroed_sector = description.format == Format::BoltDb
            && repair.wholeness() == Wholeness::Unproven
            && !repair.is_source_sound;
        (lacks_entries || has_zeroed_sector)
            && repair.entries > 0
            && description.data_dir.is_some()
            && description.server_place.is_none()
    }
}

/// Applies rules 3 and 4.
fn problem_of_log<'f>(
    repair: &Repair,
    voters: Voters,
    rejoin: Remedy,
    fs: &'f dyn Fs,
) -> Option<(Need<'f>, Remedy)> {
    if !repair.misses_entries() {
        let lacks_state = repair.wholeness() == Wholeness::Holes;
        if !lacks_state || repair.rejoin {
            return None;
        }
        // A sole voter cannot give its vote to two candidates.
        let remedy = if voters == Voters::Sole { Remedy::RestoreOrContinue } else { rejoin };
        return Some((Need::Other, remedy));
    }
    if repair.covered_by_snapshot {
        return None;
    }
    Some(if !repair.lost_names().is_empty() {
        (Need::Other, rejoin)
    } else if repair.rejoin {
        (Need::StateIsAhead(fs), rejoin)
    } else if voters == Voters::Sole {
        (Need::Entries, Remedy::RestoreOrContinue)
    } else if !repair.has_newest_state() {
        // The node may vote twice in one term, no matter when it starts.
        (Need::Entries, rejoin)
    } else {
        (Need::Entries, Remedy::StartAfterLeader { has_other_voters: voters == Voters::Several })
    })
}
