//! A whole repair, which also knows the data directory around the damaged store.
//!
//! 1. If there are bases, they complete the salvage first (see `bases`), and the repair starts over
//!    with the result.
//! 2. A sole voter's redb log or FastLog is truncated (see `truncated`) if two dry runs show that
//!    the node cannot start on the whole salvage, but can on the shorter log.
//! 3. The salvage is copied. The errors of the data directory are added to the report, and then
//!    `verdict` and `advice` judge the result.

use std::fmt;
use std::sync::Arc;

use raftlog_model::change::Losses;
use raftlog_model::event::Observer;
use raftlog_model::remedy::{Advice, Remedy};
use raftlog_model::{Finding, Findings, IndexRange};
use raftlog_store::redb::described::LogLayout;
use raftlog_store::salvage::Salvage;
use raftlog_store::servers::questions::Need;
use raftlog_store::servers::{Advisor, Voters};
use raftlog_store::target::Target;
use raftlog_store::{DamagedStore, Format, Level, Recognised, RedbSchema, Snapshots};
use raftlog_vfs::{Clock, Fs};

use crate::node::check_snapshots;
use crate::repair::bases::Coverage;
use crate::repair::revised::Revised;
use crate::repair::source::is_state_to_move_away;
use crate::repair::{Account, Bases, Error, Job, Repair, Seen, run_and_examine};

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
        let may_lack_group = account.unknown_groups
            || !account.lost_groups.is_empty()
            || !repair.lost_names().is_empty();
        let may_lack_entries = lacks_entries
            || may_be_older
            || may_be_changed
            || repair.rejoin
            || !account.lost_tables.is_empty()
            || (account.torn_end && !self.has_state_file);
        let may_lack_vote =
            !repair.has_newest_state() || !account.lost_keys.is_empty() || account.torn_end;

        let mut losses = if may_lack_group { Losses::ALL } else { Losses::NONE };
        if may_lack_entries {
            losses = losses.and(Losses::ENTRIES);
        }
        if may_lack_vote {
            losses = losses.and(Losses::VOTE);
        }
        losses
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
        // `copy` replaces `salvage` and `dry_run` with those of the request on which it is called.
        let job = Job { salvage, snapshots, target, dry_run: true, redb, fs, clock };
        if let Some(bases) = self.bases
            && !bases.is_empty()
        {
            return Request { bases: None, ..*self }.run_with(bases, &job, observer);
        }
        if self.is_embedded() && may_have_hole(salvage) {
            let proven = check_snapshots(snapshots, Level::Full, observer)?;
            if let Some(truncated) = Revised::truncated(&job, &proven, self.is_survivor, observer)?
            {
                // The entries after the hole may show other voters, so the whole salvage decides.
                let whole = self.plan(&job, observer)?;
                let is_stuck = whole.voters == Voters::Sole && whole.repair.rejoin;
                let shorter = Request { salvage: &truncated, is_sole_voter: true, ..*self };
                if is_stuck && shorter.plan(&job, observer)?.replaces_source {
                    return shorter.copy(&job, observer);
                }
            }
        }
        self.copy(&job, observer)
    }

    /// Whether any application may own the log. No rewind can rebuild such a node.
    pub(super) fn is_embedded(&self) -> bool {
        matches!(self.salvage.format(), Format::Redb | Format::FastLog)
    }

    /// A dry run of [`Request::copy`].
    pub(super) fn plan(
        &self,
        job: &Job<'_>,
        observer: &mut dyn Observer,
    ) -> Result<Repaired, Error> {
        Request { dry_run: true, ..*self }.copy(job, observer)
    }

    /// Runs `job` with the `salvage` and `dry_run` of this request instead of its own, and judges the
    /// result.
    fn copy(&self, job: &Job<'_>, observer: &mut dyn Observer) -> Result<Repaired, Error> {
        let Request { dry_run, salvage, description, .. } = *self;
        let fs = job.fs.as_ref();
        let job = Job { salvage, target: job.target.clone(), dry_run, ..*job };
        let (mut repair, seen) = run_and_examine(job, &description.store, observer)?;
        let Seen { in_source, mut account, voters } = seen;
        repair.is_source_sound &= !self.is_completed;
        self.add_directory_errors(&mut repair);
        let voters = self.settle_voters(voters, &mut repair, fs);
        account.relies_on_peers =
            self.coverage.relies_on_peers(salvage.format(), &repair, &account, voters);
        account.needs_bases = self.is_completed || account.relies_on_peers;
        let in_state_file = self.covered_by_state_file(&repair, voters, &in_source);
        repair.covered_by_snapshot |= in_state_file.is_some();
        repair.other_logs.clone_from(&description.other_logs);

        let mut findings = findings_in_log(salvage, &repair, &in_source);
        findings.extend(repair.beside.clone());
        if let Some(state_copy) = description.state_copy(fs)
            && repair.misses_entries()
        {
            findings.push(state_copy);
        }
        Advisor::of(description).advise_all(&mut findings);

        let mut needs_new_log = repair.rejoin;
        let mut advice = in_state_file.map(|last| self.use_new_log(last));
        if let Some((need, general)) = self.problem(&repair, &account, voters, fs)? {
            let mut chosen = self.advice(&repair, need, general.clone());
            // If only the vote is lost, it may be enough to move its damaged file away.
            let lacks_only_vote = account.is_settled() && !repair.misses_entries();
            if lacks_only_vote
                && let Some(finding) =
                    in_source.iter().find(|finding| is_state_to_move_away(finding))
            {
                chosen = finding.advice.clone().unwrap_or(chosen);
            }
            // A server that can fetch the missing entries has a procedure for that, which replaces
            // the general remedy.
            let remedy = if matches!(need, Need::Entries) { &chosen.remedy } else { &general };
            needs_new_log |= matches!(remedy, Remedy::Rejoin(_));
            advice = Some(chosen);
        }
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
            has_state_file: self.has_state_file(),
        })
    }

    /// The job sees only the log. This adds the errors of the data directory, such as a log that is
    /// not where its server expects it.
    fn add_directory_errors(&self, repair: &mut Repair) {
        for error in self.description.findings.iter().filter(|finding| finding.is_error()) {
            let is_known = repair.beside.iter().any(|known| {
                known.code == error.code && known.place == error.place && known.facts == error.facts
            });
            if !is_known {
                repair.beside.push(error.clone());
            }
        }
    }

    /// Adds what the request and the server's other files say to the voters that the log shows.
    fn settle_voters(&self, in_log: Voters, repair: &mut Repair, fs: &dyn Fs) -> Voters {
        if let Some(server) = self.description.server()
            && let Some(is_alone) = server.files.is_alone
            && is_alone(fs, self.description)
        {
            repair.voters = Some(1);
            return Voters::Sole;
        }
        let voters =
            if self.is_survivor { Voters::Sole } else { in_log.with_statement(self.is_sole_voter) };
        if voters == Voters::Sole && repair.needs_other_voters() {
            repair.voters = Some(1);
        }
        voters
    }
}

/// Whether a group is damaged, or may end before its commit index.
fn may_have_hole(salvage: &dyn Salvage) -> bool {
    salvage.groups().iter().any(|group| {
        let salvaged = salvage.salvaged(group);
        let state = salvage.state(group);
        let end = state.bounds.map(IndexRange::last);
        salvaged.dropped_total > 0 || !salvaged.missing.is_empty() || state.hard.commit > end
    })
}

/// Everything that is wrong with the source and with the new store, apart from the files beside
/// them. A salvage attaches no advice, so if the usual reader has `found` the same fault, its
/// finding is used instead.
fn findings_in_log(salvage: &dyn Salvage, repair: &Repair, found: &[Finding]) -> Findings {
    let groups = salvage.groups();
    let dropped = groups.iter().flat_map(|group| &salvage.salvaged(group).dropped);
    let faults = dropped.chain(salvage.renewed()).chain(salvage.left_out()).chain(&repair.broken);
    let with_advice = |fault: &Finding| {
        let mut advised = found.iter().chain(salvage.inherited());
        let same = advised.find(|finding| finding.has_facts_of(fault));
        let Some(mut finding) = same.cloned() else { return fault.clone() };
        finding.severity = fault.severity;
        finding.index = fault.index;
        finding.term = fault.term;
        finding.group.clone_from(&fault.group);
        finding
    };
    faults.map(with_advice).collect()
}
