//! The option of replacing a damaged log with what can be salvaged from it.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use raftlog_model::change::Losses;
use raftlog_model::event::Observer;
use raftlog_model::remedy::{Advice, Loss, Lost, Rejoin, Remedy, RepairEffect};
use raftlog_model::{Code, IoError};
use raftlog_store::servers::questions::Need as Lack;
use raftlog_store::servers::{Advisor, Voters};
use raftlog_store::target::Target;
use raftlog_store::{DamagedStore, Format, Recognised, StoreError};
use raftlog_vfs::graft::Graft;
use raftlog_vfs::overlay::Overlay;
use raftlog_vfs::{Clock, Fs};

use crate::assess::candidates::{Assessor, every_advice, is_repair, plan_of};
use crate::assess::{Cost, Error, Fix, Means, Need, procedures};
use crate::change::{Change, Goal, Installation};
use crate::gate;
use crate::rehearsal::{self, REHEARSED};
use crate::repair::{self, BaseUse, Repaired, Wholeness};
use crate::verify::{Answer, Report};

/// The path of a new log that exists only in an overlay.
pub(super) const IN_MEMORY: &str = "/raftlog-trial";

/// What a salvage of the log has found.
#[derive(Clone, Debug)]
#[doc(hidden)]
pub struct Trial {
    pub description: Recognised,
    /// If nothing can be saved: how the node goes on without its log.
    pub repaired: Result<Repaired, Advice>,
    /// The snapshots that do not fit the new log.
    pub(crate) set_aside: Vec<PathBuf>,
}

impl Trial {
    /// Runs `request` on `damaged`. If nothing can be saved, that error is returned beside the trial.
    ///
    /// # Errors
    /// Any other error of the repair.
    pub fn run(
        request: &repair::Request<'_>,
        damaged: &DamagedStore,
        fs: &Arc<dyn Fs>,
        clock: &dyn Clock,
        target: Target,
        observer: &mut dyn Observer,
    ) -> Result<(Trial, Option<repair::Error>), repair::Error> {
        let (repaired, nothing) = match request.run(fs, clock, target, observer) {
            Err(error @ repair::Error::Nothing { .. }) => {
                (Err(request.without_log(fs.as_ref())), Some(error))
            }
            repaired => (Ok(repaired?), None),
        };
        let names = repaired.iter().flat_map(|it| &it.repair.set_aside);
        let set_aside = names.filter_map(|name| Some(damaged.snapshots.as_ref()?.dir().join(name)));
        let (description, set_aside) = (damaged.description.clone(), set_aside.collect());
        Ok((Trial { description, repaired, set_aside }, nothing))
    }

    pub(super) fn bases(&self) -> &[BaseUse] {
        self.repaired.as_ref().map_or(&[], |it| &it.account.bases)
    }

    pub(super) fn needs_bases(&self) -> bool {
        self.repaired.as_ref().is_ok_and(|it| it.account.needs_bases)
    }

    /// How the new log at `result` gets into the node.
    pub fn installation(&self, result: &Path) -> Installation {
        Installation {
            losses: self.repaired.as_ref().map_or(Losses::ALL, Repaired::losses),
            set_aside: self.set_aside.clone(),
            ..Installation::of(result)
        }
    }

    /// Errors outside the log have their own remedies, and so have single regions that lack entries.
    pub(super) fn goal(&self) -> Goal {
        let has_regions = self.description.server().is_some_and(|it| it.members.has_regions);
        let has_errors_beside = self.repaired.as_ref().is_ok_and(|it| !it.repair.beside.is_empty());
        if has_errors_beside || has_regions { Goal::NoNewError } else { Goal::Starts }
    }
}

impl Assessor<'_> {
    /// Salvages the log into `result`, or only finds out what that would give.
    pub fn salvage(&mut self, result: Option<&Path>, is_sole_voter: bool) -> Result<Trial, Error> {
        let Assessor { fs, clock, path, .. } = *self;
        let opened = self.request.open_damaged(fs, clock, path, self.observer);
        let (damaged, bases) = opened.map_err(|error| Error::Open(Box::new(error)))?;
        let mut request = repair::Request::of(&damaged, &self.request.check.open.redb);
        request.bases = Some(&bases);
        (request.dry_run, request.is_sole_voter) = (result.is_none(), is_sole_voter);
        let replace_partial = false;
        let target = match result {
            Some(result) => Target::check(Arc::clone(fs), result, replace_partial)?,
            // Even a dry run takes a target, but a check must not need a directory to write in.
            None => {
                let in_memory = Arc::new(Overlay::new(Arc::clone(fs)));
                Target::check(in_memory, IN_MEMORY.as_ref(), replace_partial)?
            }
        };
        Ok(Trial::run(&request, &damaged, fs, clock, target, self.observer)?.0)
    }

    /// Writes the salvaged log to `result`, and shows it in the place of the node's log.
    pub fn with_salvaged_log(&mut self, result: &Path) -> Result<Arc<dyn Fs>, Error> {
        let log = self.salvage(Some(result), self.request.is_sole_voter)?.description.store;
        let graft = Graft::new(Arc::clone(self.fs), &log, result);
        Ok(Arc::new(graft.map_err(|error| StoreError::from(IoError::new("access", &log, error)))?))
    }

    /// `None` if not even a salvage can read the log.
    pub fn try_salvage(&mut self, is_sole_voter: bool) -> Result<Option<Trial>, StoreError> {
        match self.salvage(None, is_sole_voter) {
            Err(Error::Repair(repair::Error::Cancelled)) => Err(StoreError::Stopped),
            Err(Error::Open(error)) if matches!(error.other(), Some(StoreError::Stopped)) => {
                Err(StoreError::Stopped)
            }
            trial => Ok(trial.ok()),
        }
    }

    /// The new log, or else what the salvage has shown the node to need instead.
    pub fn with_new_log(
        &mut self,
        report: &Report,
        trial: Option<&Trial>,
        voters: Voters,
    ) -> Result<Option<Fix>, StoreError> {
        let plan = plan_of(report);
        let is_proposed = every_advice(report).any(is_repair) || self.request.format.is_some();
        let Some(trial) = trial else {
            return Ok(is_proposed.then(|| self.without_trial(report, voters)));
        };
        let instead = match &trial.repaired {
            Err(advice) => Some(advice.clone()),
            Ok(repaired) if let Some(advice) = obstacle_beside(report, repaired, voters) => {
                Some(advice.clone())
            }
            Ok(repaired) if !repaired.repair.is_needed() && repaired.account.is_settled() => None,
            Ok(repaired) => match repaired.advice.as_ref().map(|it| &it.remedy) {
                _ if repaired.replaces_source && !has_own_steps(repaired) => {
                    if self.would_be_refused(repaired, voters)? {
                        plan.first()
                            .is_none_or(|advice| is_repair(advice))
                            .then(|| rejoin(&trial.description, voters))
                    } else {
                        return Ok(Some(self.installing(trial, repaired, voters)));
                    }
                }
                // These remedies are about a new log, which the node cannot use.
                None | Some(Remedy::RestoreOrContinue | Remedy::StartAfterLeader { .. }) => {
                    plan.iter().all(|it| is_repair(it)).then(|| rejoin(&trial.description, voters))
                }
                Some(_) => repaired.advice.clone(),
            },
        };
        let is_planned = |it: &Advice| plan.first().is_some_and(|first| first.remedy == it.remedy);
        match instead {
            Some(advice) if (is_proposed || plan.is_empty()) && !is_planned(&advice) => {
                self.following(report, &[&advice], voters)
            }
            _ => Ok(None),
        }
    }

    /// Writes the new log in memory, and asks the gate whether the server could start on it.
    fn would_be_refused(
        &mut self,
        repaired: &Repaired,
        voters: Voters,
    ) -> Result<bool, StoreError> {
        if !rehearsal::is_small(repaired.repair.entries, repaired.repair.payload_bytes) {
            return Ok(false);
        }
        let memory: Arc<dyn Fs> = Arc::new(Overlay::new(Arc::clone(self.fs)));
        let mut assessor =
            Assessor::new(self.request, &memory, self.clock, self.path, self.observer);
        let result = Path::new(REHEARSED);
        let trial = match assessor.salvage(Some(result), voters == Voters::Sole) {
            Ok(trial) => trial,
            Err(Error::Repair(repair::Error::Cancelled)) => return Err(StoreError::Stopped),
            Err(error) => {
                return Ok(matches!(error, Error::Repair(repair::Error::Mismatch { .. })));
            }
        };
        let judged = assessor.judge(|gate, node, observer| {
            let change = trial.installation(result).change(node, gate.open)?;
            gate.judge(node, &Change { goal: trial.goal(), ..change }, observer)
        })?;
        Ok(matches!(judged, Some(Err(gate::Error::NoStart { .. }))))
    }

    /// With the format or the encoding from the operator, a salvage may still find entries.
    fn without_trial(&self, report: &Report, voters: Voters) -> Fix {
        match report.description() {
            Some(found) if found.format != Format::Redb && self.request.format.is_none() => {
                Fix::by_hand(&rejoin(found, voters))
            }
            _ => {
                let loss = Cost { loses: Loss::UnprovenEntries, ..Cost::NOTHING };
                Fix { needs: vec![Need::Operator], ..self.salvaging(loss) }
            }
        }
    }

    fn salvaging(&self, loss: Cost) -> Fix {
        let advice = Advice::usual(Remedy::Repair(RepairEffect::Saves), self.path.into());
        Fix {
            remedies: vec![advice.clone()],
            ..Fix::new(advice.remedy.name(), Means::Salvage, loss)
        }
    }

    fn installing(&self, trial: &Trial, repaired: &Repaired, voters: Voters) -> Fix {
        let Repaired { repair, advice, .. } = repaired;
        let mut lost = advice.as_ref().map(|it| it.lost.clone()).unwrap_or_default();
        if lost.is_empty() && repair.groups.len() == 1 {
            lost.extend(repair.last_index.max(repair.holes_covered_to).map(Lost::After));
        }
        let mut loss = Cost::of_change(repaired.losses(), voters, lost);
        if loss.loses == Loss::LaterWrites {
            loss.loses = Loss::UnprovenEntries;
        }
        let remedy = advice.as_ref().map(|advice| &advice.remedy);
        let needs_leader = matches!(remedy, Some(Remedy::StartAfterLeader { .. }));
        let mut conditions = if needs_leader {
            vec![procedures::AFTER_LEADER.to_owned()]
        } else if repaired.account.relies_on_peers && voters != Voters::Sole {
            vec![procedures::IF_ALL_PEERS.to_owned()]
        } else if voters == Voters::Several {
            Vec::new()
        } else {
            procedures::unless_grown(loss.consent)
        };
        let drops_torn_write = trial.description.format == Format::FastLog
            && repaired.findings.with_code(Code::TORN_WRITE) > 0
            && !repair.open_end;
        if drops_torn_write && trial.needs_bases() && voters != Voters::Sole {
            conditions.push(procedures::TORN_END.to_owned());
        }
        Fix {
            warnings: procedures::warnings_of(repaired, &loss.lost),
            conditions,
            uses_bases: trial.needs_bases(),
            is_cure: trial.goal() == Goal::Starts,
            needs_leader,
            ..self.salvaging(loss)
        }
    }
}

/// Whether the node needs a procedure that does without the new log, or the new log breaks a rule of Raft
/// as the old one does.
fn has_own_steps(Repaired { repair, advice, .. }: &Repaired) -> bool {
    match advice.as_ref().map(|it| &it.remedy) {
        Some(Remedy::Procedure(procedure)) => procedure.is_local && procedure.because.is_some(),
        Some(remedy) => matches!(remedy, Remedy::StartOnSnapshot(..)),
        None => repair.wholeness() == Wholeness::Unsound,
    }
}

/// The remedy of an error outside the log that makes a new log pointless. A complete log still helps a
/// sole voter, because a rebuild reads it.
fn obstacle_beside<'r>(
    report: &'r Report,
    repaired: &'r Repaired,
    voters: Voters,
) -> Option<&'r Advice> {
    let helps_rebuild = repaired.losses() == Losses::NONE && repaired.repair.is_needed();
    let starts = report.start.as_ref().is_some_and(|it| it.answer == Answer::Yes);
    if starts || !repaired.replaces_source || (helps_rebuild && voters != Voters::Several) {
        return None;
    }
    let findings = if report.node.is_some() { &report.findings } else { &repaired.findings };
    let beside =
        findings.iter().filter(|it| repaired.repair.beside.iter().any(|of| it.has_facts_of(of)));
    let replaces_node = |it: &&Advice| {
        matches!(it.remedy.loses(), Loss::OwnCopy | Loss::LaterWrites | Loss::OwnCopyOrLaterWrites)
            && !matches!(it.remedy, Remedy::Start(_))
    };
    beside.filter_map(|it| it.advice.as_ref()).find(replaces_node)
}

pub(super) fn rejoin(node: &Recognised, voters: Voters) -> Advice {
    let is_only_voter = voters.is_sole();
    let remedy = Remedy::Rejoin(Rejoin::new(is_only_voter, &node.other_logs));
    Advisor::of(node).for_node(remedy, Lack::Other)
}
