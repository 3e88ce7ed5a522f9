//! A whole repair: the damaged store with its data directory, the verdict, and what to do next.

use std::fmt;
use std::ops::ControlFlow;
use std::sync::Arc;

use crate::event::Observer;
use crate::model::change::Losses;
use crate::model::remedy::{Advice, Loss, Lost, Procedure, Rejoin, Remedy};
use crate::model::{Finding, Findings, GroupId, IndexRange, LogIndex};
use crate::node::check_snapshots;
use crate::node::is_placeholder;
use crate::repair::bases::Coverage;
use crate::repair::revised::Revised;
use crate::repair::{
    Account, Bases, Error, Job, Repair, Seen, Wholeness, findings_in_log, is_state_to_move_away,
    run_and_examine,
};
use crate::store::redb::described::LogLayout;
use crate::store::salvage::Salvage;
use crate::store::servers::libraries::leader_resends_entries;
use crate::store::servers::questions::Need;
use crate::store::servers::{Advisor, Membership, Voters};
use crate::store::target::Target;
use crate::store::{DamagedStore, Format, Level, Recognised, RedbSchema, Snapshots};
use crate::vfs::{Clock, Fs};

/// A repair as an operator asks for it.
#[derive(Clone, Copy)]
#[non_exhaustive]
pub struct Request<'d> {
    /// Only report; write nothing.
    pub dry_run: bool,
    /// The operator states that the node is the sole voter of all its groups. This has no effect if
    /// the files show another voter.
    pub is_sole_voter: bool,
    /// Other copies of the log, from [`crate::assess::Request::open_damaged`].
    pub bases: Option<&'d Bases>,
    /// Whether the cluster is recovered from this log. No leader will send it anything, so it takes all
    /// later entries of the bases, and may lose what a sole voter may lose.
    pub(crate) is_survivor: bool,
    /// Whether `salvage` already has what the bases can give.
    pub(crate) is_completed: bool,
    pub(crate) coverage: Coverage,
    pub(crate) salvage: &'d dyn Salvage,
    pub(crate) description: &'d Recognised,
    pub(crate) snapshots: Option<&'d Snapshots>,
    pub(crate) redb: &'d RedbSchema,
}

impl fmt::Debug for Request<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Request")
            .field("dry_run", &self.dry_run)
            .field("is_sole_voter", &self.is_sole_voter)
            .field("bases", &self.bases)
            .finish_non_exhaustive()
    }
}

/// The result of [`Request::run`].
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Repaired {
    /// What was saved, and what is missing.
    pub repair: Repair,
    /// The damage, and the errors beside the log.
    pub findings: Findings,
    /// How the node gets what is still missing.
    pub advice: Option<Advice>,
    /// Whether the node must not start on the new log.
    pub needs_new_log: bool,
    /// The groups, keys and tables that the new store lacks.
    pub account: Account,
    /// Whether the node is the sole voter, according to its files and [`Request::is_sole_voter`].
    pub voters: Voters,
    /// Whether the node may continue with the new log, if the operator accepts [`Repaired::losses`].
    /// False if the source needs no repair.
    pub replaces_source: bool,
    /// Whether the server acknowledges a write only when a state file beside the log has it.
    pub(crate) has_state_file: bool,
}

impl Repaired {
    /// What a node may lose if the new log replaces its log. Entries that a snapshot or a state file
    /// covers are not lost.
    pub fn losses(&self) -> Losses {
        let Repaired { repair, account, .. } = self;
        let are_holes_covered = repair.holes_covered_to.is_some() && !repair.open_end;
        let lacks_entries =
            repair.misses_entries() && !repair.covered_by_snapshot && !are_holes_covered;
        // A log with an older term may lack the entries since that term, although it shows no gap.
        let may_be_older = repair.has_older_state() && !self.has_state_file;
        let may_be_changed = repair.unchecked > 0;
        let lacks_group = account.unknown_groups
            || !account.lost_groups.is_empty()
            || !repair.lost_names().is_empty();
        let all_if = |is_lost: bool, losses: Losses| if is_lost { losses } else { Losses::NONE };
        let entries = lacks_entries
            || may_be_older
            || may_be_changed
            || repair.rejoin
            || !account.lost_tables.is_empty()
            || (account.torn_end && !self.has_state_file);
        let vote = !repair.has_newest_state() || !account.lost_keys.is_empty() || account.torn_end;
        all_if(lacks_group, Losses::ALL)
            .and(all_if(entries, Losses::ENTRIES))
            .and(all_if(vote, Losses::VOTE))
    }
}

impl<'d> Request<'d> {
    /// For a store that was opened with these tables of a redb file.
    pub fn of(damaged: &'d DamagedStore, redb: &'d RedbSchema) -> Request<'d> {
        let DamagedStore { salvage, description, snapshots, .. } = damaged;
        Request {
            dry_run: false,
            is_sole_voter: false,
            bases: None,
            is_survivor: false,
            is_completed: false,
            coverage: Coverage::default(),
            salvage: salvage.as_ref(),
            description,
            snapshots: snapshots.as_ref(),
            redb,
        }
    }

    /// Copies what can be proven into `target`. The redb log or FastLog of a sole voter ends before its
    /// first hole, if the node can start only then.
    ///
    /// # Errors
    /// See [`Error`].
    pub fn run(
        &self,
        fs: &Arc<dyn Fs>,
        clock: &dyn Clock,
        target: Target,
        observer: &mut dyn Observer,
    ) -> Result<Repaired, Error> {
        let Request { salvage, snapshots, redb, .. } = *self;
        LogLayout::refuse_guesses_in(redb)?;
        let job =
            Job { salvage, snapshots, target: target.clone(), dry_run: true, redb, fs, clock };
        if let Some(bases) = self.bases.filter(|it| !it.is_empty()) {
            return Request { bases: None, ..*self }.run_with(bases, &job, observer);
        }
        let is_damaged = |group: &GroupId| {
            let (salvaged, state) = (salvage.salvaged(group), salvage.state(group));
            let end = state.bounds.map(IndexRange::last);
            salvaged.dropped_total > 0 || !salvaged.missing.is_empty() || state.hard.commit > end
        };
        if !self.is_embedded() || !salvage.groups().iter().any(is_damaged) {
            return self.copy(fs, clock, target, observer);
        }
        let proven = check_snapshots(snapshots, Level::Full, observer)?;
        if let Some(truncated) = Revised::truncated(&job, &proven, self.is_survivor, observer)? {
            let mut plan = |request: Request<'_>| {
                Request { dry_run: true, ..request }.copy(fs, clock, target.clone(), observer)
            };
            // The entries after the hole may show other voters, so the whole salvage decides.
            let whole = plan(*self)?;
            let shorter = Request { salvage: &truncated, is_sole_voter: true, ..*self };
            if whole.voters == Voters::Sole && whole.repair.rejoin && plan(shorter)?.replaces_source
            {
                return shorter.copy(fs, clock, target, observer);
            }
        }
        self.copy(fs, clock, target, observer)
    }

    /// Whether any application may own the log. No rewind can rebuild such a node.
    fn is_embedded(&self) -> bool {
        matches!(self.salvage.format(), Format::Redb | Format::FastLog)
    }

    pub(super) fn copy(
        &self,
        fs: &Arc<dyn Fs>,
        clock: &dyn Clock,
        target: Target,
        observer: &mut dyn Observer,
    ) -> Result<Repaired, Error> {
        let Request { dry_run, is_sole_voter, salvage, description, snapshots, redb, .. } = *self;
        let job = Job { salvage, snapshots, target, dry_run, redb, fs, clock };
        let (mut repair, Seen { mut beside, in_source, mut account, voters }) =
            run_and_examine(job, &description.store, observer)?;
        repair.is_source_sound &= !self.is_completed;
        // The job sees only the log. Add the errors of the data directory, such as a log that is not
        // where its server expects it.
        for finding in description.findings.iter().filter(|finding| finding.is_error()) {
            let is_same = |it: &Finding| {
                (it.code, &it.place, &it.facts) == (finding.code, &finding.place, &finding.facts)
            };
            if !beside.iter().any(is_same) {
                repair.beside.push(finding.clone());
                beside.push(finding.clone());
            }
        }
        let mut voters =
            if self.is_survivor { Voters::Sole } else { voters.with_statement(is_sole_voter) };
        if voters == Voters::Sole && repair.needs_other_voters() {
            repair.voters = Some(1);
        }
        let is_alone = description.server().and_then(|server| server.files.is_alone);
        if is_alone.is_some_and(|is_alone| is_alone(fs.as_ref(), description)) {
            voters = Voters::Sole;
            repair.voters = Some(1);
        }
        account.relies_on_peers =
            self.coverage.relies_on_peers(salvage.format(), &repair, &account, voters);
        account.needs_bases = self.is_completed || account.relies_on_peers;
        let in_state_file = self.covered_by_state_file(&repair, voters, in_source.iter());
        repair.covered_by_snapshot |= in_state_file.is_some();
        repair.other_logs.clone_from(&description.other_logs);
        let mut findings = findings_in_log(salvage, &repair, &in_source);
        findings.extend(beside);
        findings.extend(description.state_copy(fs.as_ref()).filter(|_| repair.misses_entries()));
        Advisor::of(description).advise_all(&mut findings);
        let problem = self.problem(&repair, &account, voters, fs.as_ref())?;
        let advice = problem.clone().map(|(need, general)| self.advice(&repair, need, general));
        let lacks_only_vote = account.is_settled() && !repair.misses_entries();
        let gentler = in_source.iter().find(|it| lacks_only_vote && is_state_to_move_away(it));
        let advice = advice.map(|usual| gentler.and_then(|it| it.advice.clone()).unwrap_or(usual));
        let advice = advice.or(in_state_file.map(|last| self.use_new_log(last)));
        let needs_new_log = repair.rejoin
            || match problem {
                // A server that can fetch the missing entries has a procedure for that.
                Some((Need::Entries, _)) => {
                    advice.as_ref().is_some_and(|it| matches!(it.remedy, Remedy::Rejoin(_)))
                }
                other => matches!(other, Some((_, Remedy::Rejoin(_)))),
            };
        let has_state_file = self.has_state_file();
        let replaces_source = !needs_new_log
            && repair.is_needed()
            && (account.relies_on_peers || self.can_continue(&repair, advice.as_ref(), voters));
        Ok(Repaired {
            repair,
            findings,
            advice,
            needs_new_log,
            account,
            voters,
            replaces_source,
            has_state_file,
        })
    }

    /// What the node needs besides the new log. Adds the rules of its Raft library to [`Repair::problem`].
    fn problem<'f>(
        &self,
        repair: &Repair,
        account: &Account,
        voters: Voters,
        fs: &'f dyn Fs,
    ) -> Result<Option<(Need<'f>, Remedy)>, Error> {
        if account.relies_on_peers {
            return Ok(None);
        }
        let rejoin =
            Some((Need::Other, Remedy::Rejoin(Rejoin::new(voters.is_sole(), &repair.other_logs))));
        // If the last readable list of tables has only one log, a sole voter may accept the doubt. So it
        // may if the known groups of a FastLog have no hole, and no base shows a further group.
        let has_whole_groups = self.salvage.format() == Format::FastLog
            && repair.holes_total == 0
            && !repair.open_begin
            && !self.coverage.lacks_groups
            && repair.lost_names().is_empty();
        let accepts_doubt = voters == Voters::Sole
            && (self.salvage.groups() == [GroupId::Unnamed] || has_whole_groups)
            && repair.lost_files.is_empty()
            && Account { unknown_groups: false, ..account.clone() }.is_settled();
        // No leader sends a node its own vote, or the rows that its state machine has applied.
        if !account.is_settled() && !accepts_doubt {
            return Ok(rejoin);
        }
        let problem = repair.problem_with(voters, fs);
        if !self.is_embedded() {
            return Ok(problem);
        }
        let is_unusable = match &problem {
            Some((_, Remedy::StartAfterLeader { .. })) => self.leader_remembers_position(),
            Some((_, Remedy::RestoreOrContinue)) => {
                // A state machine in the same file may have applied the missing entries.
                let may_be_ahead = repair.misses_entries() && !account.kept_tables.is_empty();
                may_be_ahead || (account.raised_term.is_none() && self.lacks_term(repair)?)
            }
            _ => false,
        };
        Ok(if is_unusable { rejoin } else { problem })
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
            if self.salvage.state(&group).hard.term < last.map(|it| it.entry.term) {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Whether a node that does not have to rejoin may continue with the new log.
    fn can_continue(&self, repair: &Repair, advice: Option<&Advice>, voters: Voters) -> bool {
        let remedy = advice.map(|it| &it.remedy);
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

    fn has_state_file(&self) -> bool {
        self.description.server().is_some_and(|it| it.files.state_file.is_some())
    }

    fn advice(&self, repair: &Repair, need: Need<'_>, general: Remedy) -> Advice {
        let is_alone = matches!(
            general,
            Remedy::Rejoin(Rejoin { is_only_voter: Some(true), other_log: None, .. })
        );
        let general = is_alone.then(|| self.start_on_snapshot()).flatten().unwrap_or(general);
        let mut advice = Advisor::of(self.description).for_node(general, need);
        if advice.remedy == Remedy::RestoreOrContinue {
            let in_log = match &self.salvage.groups()[..] {
                [group] if self.is_embedded() => self.salvage.state(group).covered_id(),
                _ => None,
            };
            advice.lost = repair.lost(self.snapshot_of_only_voter().or(in_log.map(|id| id.index)));
        }
        advice
    }

    /// The last entry in the state file of an only voter, if that has all that the new log lacks. The
    /// server acknowledges a write only when this file has it. But the file may be an older copy, so
    /// neither the log nor its `damage` may reach beyond it.
    fn covered_by_state_file<'f>(
        &self,
        repair: &Repair,
        voters: Voters,
        mut damage: impl Iterator<Item = &'f Finding>,
    ) -> Option<LogIndex> {
        let is_usable = !repair.rejoin && repair.broken_rules == 0 && repair.beside.is_empty();
        let needs_cover = repair.misses_entries() && !repair.covered_by_snapshot;
        if !(self.has_state_file() && is_usable && needs_cover) || voters == Voters::Several {
            return None;
        }
        let last = self.snapshot_of_only_voter()?;
        let is_within = repair.last_index <= Some(last)
            && repair.holes_total == repair.holes.len() as u64
            && repair.holes.iter().all(|hole| hole.last() <= last)
            && damage.all(|it| it.index <= last.next());
        is_within.then_some(last)
    }

    /// For an only voter whose state file reaches the entry `last`.
    fn use_new_log(&self, last: LogIndex) -> Advice {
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

    /// An only voter on hashicorp/raft needs no log beside its snapshot.
    fn start_on_snapshot(&self) -> Option<Remedy> {
        Some(Remedy::StartOnSnapshot(
            self.description.store.clone(),
            self.snapshot_of_only_voter()?,
        ))
    }

    /// The last entry in the newest sound snapshot of hashicorp/raft, if a node that starts on it
    /// is the sole voter.
    fn snapshot_of_only_voter(&self) -> Option<LogIndex> {
        let Request { description, snapshots, .. } = self;
        let server = description.server()?;
        let is_plain = description.other_logs.is_empty() && description.server_place.is_none();
        let snapshots =
            snapshots.filter(|_| is_plain && server.is_known && server.files.peers.is_some())?;
        let newest =
            snapshots.prove(Level::Quick, &mut |_| ControlFlow::Continue(())).ok()?.newest?;
        let own_id = description.ownership.as_ref().and_then(|it| it.node.as_deref());
        let may_lack_entries = true;
        let voters = Membership::of_snapshot(&newest)?.voters_for(own_id, may_lack_entries);
        (voters.with_statement(self.is_sole_voter) == Voters::Sole).then_some(newest.index)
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
    /// Or with a zeroed sector, because the source has that too, besides damage that the repair fixes.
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

impl Repair {
    /// The replacement names (`lost-` and a number) of groups whose real names were lost.
    pub fn lost_names(&self) -> Vec<&str> {
        let names = self.groups.iter().filter_map(|group| group.group.as_deref());
        names.filter(|name| is_placeholder(name)).collect()
    }

    /// The entries that a node lacks if it goes on with the new log and its `snapshot`.
    fn lost(&self, snapshot: Option<LogIndex>) -> Vec<Lost> {
        let covered = self.holes_covered_to.max(snapshot);
        let first = covered.and_then(LogIndex::next).unwrap_or_default();
        let holes =
            self.holes.iter().filter_map(|it| IndexRange::new(it.first().max(first), it.last()));
        let end = self.last_index.max(covered).unwrap_or_default();
        holes.map(Lost::Range).chain(self.open_end.then_some(Lost::After(end))).collect()
    }

    fn problem_with<'f>(&self, voters: Voters, fs: &'f dyn Fs) -> Option<(Need<'f>, Remedy)> {
        let is_only_voter = voters.is_sole();
        let rejoin = Remedy::Rejoin(Rejoin::new(is_only_voter, &self.other_logs));
        if !self.misses_entries() {
            let lacks_only_state = self.wholeness() == Wholeness::Holes;
            // An only voter cannot give its vote to two candidates.
            let remedy =
                if is_only_voter == Some(true) { Remedy::RestoreOrContinue } else { rejoin };
            return (lacks_only_state && !self.rejoin).then_some((Need::Other, remedy));
        }
        (!self.covered_by_snapshot).then(|| match is_only_voter {
            _ if !self.lost_names().is_empty() => (Need::Other, rejoin),
            _ if self.rejoin => (Need::StateIsAhead(fs), rejoin),
            Some(true) => (Need::Entries, Remedy::RestoreOrContinue),
            // It may vote twice, whenever it starts.
            _ if self.state != "newest" => (Need::Entries, rejoin),
            _ => (
                Need::Entries,
                Remedy::StartAfterLeader { has_other_voters: voters == Voters::Several },
            ),
        })
    }
}
