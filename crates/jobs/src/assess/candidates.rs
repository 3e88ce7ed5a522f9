//! Collects the options for a node. Formats and servers propose them as the remedies of their findings.

use std::ops::ControlFlow;
use std::path::Path;
use std::sync::Arc;

use raftlog_model::change::Losses;
use raftlog_model::event::Observer;
use raftlog_model::remedy::{Advice, Disorder, Loss, Obstacle, Rejoin, Remedy};
use raftlog_model::{Finding, LogIndex, Severity};
use raftlog_store::servers::Voters;
use raftlog_store::snapshots::{corrects_state, ends_mix_up};
use raftlog_store::{Format, Found, Level, Snapshots, StoreError};
use raftlog_vfs::{Clock, Fs};

use crate::assess::fix::rank;
use crate::assess::{Cost, Fix, Kind, Means, Need, Request, Trial, procedures, unchanged};
use crate::backup::Foreign;
use crate::change::{self, Change, Goal, Log, Node};
use crate::gate::{self, Gate, Judged};
use crate::node::NodeState;
use crate::verify::Report;

/// The name of an option after which a sole voter goes on without some writes. Scripts must not take it
/// for `start`, because a backup may contain later writes.
pub(super) const CONTINUE: &str = "restore-or-continue";

/// The assessment of one node, while it is made.
pub(super) struct Assessor<'a> {
    pub request: &'a Request,
    pub fs: &'a Arc<dyn Fs>,
    pub clock: &'a dyn Clock,
    pub path: &'a Path,
    pub observer: &'a mut dyn Observer,
    pub trial: Option<Trial>,
    pub refused_base: Option<crate::rewind::Error>,
    /// Whether a base has shown other voters.
    pub shows_other_voters: bool,
}

/// Whether `report` is about files that raftlog could change.
pub(super) fn is_node(report: &Report) -> bool {
    let is_archive = report.archive.is_some() || matches!(report.found, Some(Found::Archive(_)));
    let is_readable = match report.open_error().map(|error| error.other()) {
        Some(None | Some(StoreError::NotFound { .. } | StoreError::Ambiguous { .. })) => true,
        Some(Some(_)) => false,
        None => report.node.is_some(),
    };
    is_readable && !is_archive
}

/// The way to the files in an archive. Only a saved snapshot can be fixed, by repacking it.
pub(super) fn for_archive(report: &Report) -> Option<&Advice> {
    let is_snapshot = matches!(report.archive.as_ref()?.foreign, Some(Foreign::Snapshot { .. }));
    let is_local = |it: &&Advice| matches!(&it.remedy, Remedy::Procedure(it) if it.is_local);
    match &report.start {
        Some(start) => start.advice.as_ref(),
        None if is_snapshot => advice_of_errors(report).find(is_local),
        None => None,
    }
}

/// The remedies that get the server started, in order. Without a server, that of the first error.
pub(super) fn plan_of(report: &Report) -> Vec<&Advice> {
    let of_start = report.start.iter().flat_map(|start| start.advice.iter().chain(&start.then));
    let mut plan = Vec::from_iter(of_start);
    if plan.is_empty() {
        plan.extend(advice_of_errors(report).next());
    }
    // A copy is no help while the log has errors that it would keep.
    if report.findings.errors() == 0 && !plan.iter().any(|it| is_copy(it) || is_repair(it)) {
        plan.extend(serious(report).filter_map(|it| it.advice.as_ref()).find(|it| is_copy(it)));
    }
    plan
}

fn advice_of_errors(report: &Report) -> impl Iterator<Item = &Advice> {
    report.findings.iter().filter(|it| it.is_error()).filter_map(|it| it.advice.as_ref())
}

pub(super) fn every_advice(report: &Report) -> impl Iterator<Item = &Advice> {
    let of_findings = report.findings.iter().filter_map(|it| it.advice.as_ref());
    let of_problem = report.open_error().and_then(|error| error.advice());
    plan_of(report).into_iter().chain(of_findings).chain(of_problem)
}

pub(super) fn serious(report: &Report) -> impl Iterator<Item = &Finding> {
    report.findings.iter().filter(|it| it.severity > Severity::Info)
}

pub(super) fn is_repair(advice: &Advice) -> bool {
    matches!(advice.remedy, Remedy::Repair(_))
}

pub(super) fn is_copy(advice: &Advice) -> bool {
    matches!(advice.remedy, Remedy::Copy(_) | Remedy::RewriteTimes(..))
}

fn is_lossless_action(advice: &&Advice) -> bool {
    !advice.remedy.actions().is_empty() && advice.remedy.losses() == Losses::NONE
}

/// Whether something else must happen before a new log is written.
fn must_wait(report: &Report) -> bool {
    let plan = plan_of(report);
    // A repair would build on the file of another cluster.
    plan.first().is_some_and(is_lossless_action) || plan.iter().any(|it| ends_mix_up(&it.remedy))
}

impl<'a> Assessor<'a> {
    pub fn new(
        request: &'a Request,
        fs: &'a Arc<dyn Fs>,
        clock: &'a dyn Clock,
        path: &'a Path,
        observer: &'a mut dyn Observer,
    ) -> Self {
        Assessor {
            request,
            fs,
            clock,
            path,
            observer,
            trial: None,
            refused_base: None,
            shows_other_voters: false,
        }
    }

    /// The voters, and the ranked options.
    pub fn options(&mut self, report: &mut Report) -> Result<(Voters, Vec<Fix>), StoreError> {
        if let Some(found) = self.for_second_log(report)? {
            return Ok(found);
        }
        let is_expected = self.trial.is_some() || self.needs_trial(report);
        let tries_bases = !self.request.bases.is_empty() && !must_wait(report);
        if self.trial.is_none() && (is_expected || tries_bases) {
            self.trial = self.try_salvage(self.request.is_sole_voter)?;
        }
        // If the check sees no use in a new log, only a base can change that.
        let trial = self.trial.clone().filter(|it| is_expected || it.needs_bases());
        let voters = self.voters(report, trial.as_ref());
        let mut options = self.options_for(report, trial.as_ref(), voters)?;
        if voters == Voters::Unknown && options.first().is_some_and(|it| it.kind == Kind::Rejoin) {
            let is_sole_voter = true;
            let trial = if trial.is_some() { self.try_salvage(is_sole_voter)? } else { None };
            let mut if_alone = self.options_for(report, trial.as_ref(), Voters::Sole)?;
            // Whatever comes after the best option of a sole voter is of no use to one.
            let best = if_alone.first().cloned();
            let is_useful = |(at, it): &(usize, Fix)| {
                *at == 0
                    || best.as_ref().is_some_and(|best| it.is_waiting() && it.improves_on(best))
            };
            if_alone.iter_mut().for_each(|it| it.needs.push(Need::SoleVoter));
            let useful = if_alone.into_iter().enumerate().filter(is_useful).map(|(_, it)| it);
            options.extend(useful.filter(|fix| fix.changes_node() || fix.backup.is_some()));
            rank(&mut options);
        }
        if self.shows_other_voters {
            let rejoin =
                self.description(report).map(|it| super::new_log::rejoin(it, Voters::Several));
            return Ok((Voters::Several, rejoin.iter().map(Fix::by_hand).collect()));
        }
        // A rebuild refuses all bases because of one, but a new log reports each base separately.
        if options.first().is_some_and(|it| it.uses_bases && it.kind == Kind::NewLog) {
            self.refused_base = None;
        }
        // An unreadable base is no reason to refuse a fix that loses nothing.
        if options.first().is_some_and(|fix| fix.is_cure && !gives_up_files(fix)) {
            self.refused_base.take_if(|error| {
                matches!(
                    error,
                    crate::rewind::Error::Source(..) | crate::rewind::Error::Archive(..)
                )
            });
        }
        let server = self.description(report).and_then(|it| it.server());
        let has_named_groups = report.node.as_ref().is_some_and(NodeState::has_named_groups);
        for Fix { kind, loss, conditions, .. } in &mut options {
            // A server's procedure may have steps both for a cluster and for a single node.
            if *kind == Kind::Rejoin && voters == Voters::Sole {
                *kind = Kind::Manual;
            }
            if self.request.is_sole_voter {
                conditions.retain(|it| it != procedures::UNLESS_GROWN);
            }
            // A node that cannot meet the conditions has to rejoin.
            let precaution = gate::procedures::COMPARE_GROUPS.to_owned();
            if has_named_groups && !conditions.is_empty() && !conditions.contains(&precaution) {
                conditions.push(precaution);
            }
            gate::procedures::end_with_step_of(server, loss.consent, conditions);
        }
        if voters == Voters::Sole {
            for fix in
                options.iter_mut().filter(|fix| fix.changes_node() && fix.loss.consent.entries)
            {
                fix.repeats_writes_after =
                    fix.loss.last_kept().filter(|last| has_writes_after(report, *last));
            }
        }
        Ok((voters, options))
    }

    fn description<'r>(&'r self, report: &'r Report) -> Option<&'r raftlog_store::Recognised> {
        report.description().or(self.trial.as_ref().map(|it| &it.description))
    }

    /// Whether a new log may help, and nothing must happen before it.
    fn needs_trial(&self, report: &Report) -> bool {
        if must_wait(report) {
            return false;
        }
        // A start would leave the errors in the log.
        let is_start = |it: &Advice| matches!(it.remedy, Remedy::Start(_));
        self.request.format.is_some()
            || every_advice(report).any(is_repair)
            || (report.node.is_some() && advice_of_errors(report).any(is_start))
    }

    /// A salvage reads more of a damaged log than the check does, and knows what may be missing.
    fn voters(&self, report: &Report, trial: Option<&Trial>) -> Voters {
        let of_check = match &report.node {
            Some(node) => node.voters(),
            None => self.voters_in_snapshot().unwrap_or(Voters::Unknown),
        };
        let of_salvage = trial.and_then(|it| Some(it.repaired.as_ref().ok()?.voters));
        let found = match of_check {
            Voters::Several => Voters::Several,
            Voters::Unknown => {
                of_salvage.or_else(|| self.voters_of_server(report)).unwrap_or(of_check)
            }
            _ => of_salvage.unwrap_or(of_check),
        };
        found.with_statement(self.request.is_sole_voter)
    }

    /// A server may know its members from other files. A log that can be read is newer than those.
    fn voters_of_server(&self, report: &Report) -> Option<Voters> {
        let error = report.open_error()?;
        let (server, root) = match error.remains.as_deref() {
            Some((server, _)) => (*server, self.path),
            None => {
                let found = error.description().or(report.description())?;
                (found.server()?, found.data_dir.as_deref()?)
            }
        };
        Some((server.members.voters_in_state)(self.fs.as_ref(), root))
    }

    fn voters_in_snapshot(&self) -> Option<Voters> {
        let snapshots = Snapshots::of(self.fs, self.node()?.description()?).ok()??;
        let newest =
            snapshots.prove(Level::Quick, &mut |_| ControlFlow::Continue(())).ok()?.newest?;
        let may_lack_entries = true;
        Some(crate::node::Membership::of_snapshot(&newest)?.voters_for(None, may_lack_entries))
    }

    fn options_for(
        &mut self,
        report: &Report,
        trial: Option<&Trial>,
        voters: Voters,
    ) -> Result<Vec<Fix>, StoreError> {
        let plan = plan_of(report);
        let mut options = Vec::new();
        if self.needs_trial(report) || trial.is_some() {
            options.extend(self.with_new_log(report, trial, voters)?);
        }
        if let Some(first) = plan.first().filter(|it| !is_repair(it)) {
            let own = self.following(report, &plan, voters)?;
            match options.first_mut() {
                // Such a step, for example to free space, repairs nothing.
                Some(repair) if own.as_ref().is_some_and(is_only_preparation) => {
                    repair.remedies.extend(repair.changes_node().then(|| (*first).clone()));
                }
                _ => options.extend(own),
            }
        }
        if let Some(repair) = options.iter_mut().find(|it| matches!(it.means, Means::Salvage)) {
            repair
                .remedies
                .extend(plan.iter().skip(1).copied().filter(|it| !is_repair(it)).cloned());
        }
        // A corrected snapshot may hold what the log lacks.
        if !plan.first().is_some_and(is_lossless_action)
            && let Some(correction) = every_advice(report).find(|it| corrects_state(&it.remedy))
        {
            options.extend(self.with_files(&[correction], voters)?);
        }
        if plan.is_empty() && options.is_empty() && report.problem.is_none() {
            options.extend(self.tidying(report, voters)?);
        }
        if options.iter().all(|it| it.kind != Kind::Start) {
            let start = unchanged::option(report, trial, voters, self.path);
            options.extend(
                start.map(|it| unchanged::despite_zeroed_sector(report, self.path).unwrap_or(it)),
            );
        }
        rank(&mut options);
        if voters != Voters::Sole
            && options.first().is_some_and(gives_up_files)
            && !must_wait(report)
        {
            options.extend(self.with_new_state(report)?);
        }
        self.add_rebuilds(report, trial, voters, &mut options)?;
        rank(&mut options);
        if voters == Voters::Sole
            && let Some(best) = options.first()
        {
            options.extend(self.restoring_base(best));
            rank(&mut options);
        }
        Ok(options)
    }

    /// The option for a node whose findings do not keep its server from starting.
    fn tidying(&mut self, report: &Report, voters: Voters) -> Result<Option<Fix>, StoreError> {
        let advice = serious(report).filter_map(|it| it.advice.as_ref());
        // A folder that was copied into itself may also be a data directory that is in order.
        let is_certain =
            |it: &&Advice| !matches!(it.remedy, Remedy::Rearrange(Disorder::Nested(_), _));
        let tidying = Vec::from_iter(advice.filter(is_lossless_action).filter(is_certain));
        Ok(self.with_files(&tidying, voters)?.map(|it| Fix { is_tidying: true, ..it }))
    }

    /// The option of following `plan`. `None` if the gate would refuse it.
    pub fn following(
        &mut self,
        report: &Report,
        plan: &[&Advice],
        voters: Voters,
    ) -> Result<Option<Fix>, StoreError> {
        let [first, later @ ..] = plan else { return Ok(None) };
        let first = &for_voters(first, voters);
        let convert = |log: &Path, format: &str, at: Option<&Path>, time_form| {
            let format = Format::ALL.into_iter().find(|it| it.as_str() == format)?;
            let means =
                Means::Convert { log: log.into(), format, at: at.map(Into::into), time_form };
            Some(Fix::new(first.remedy.name(), means, Cost::NOTHING))
        };
        let fix = match &first.remedy {
            Remedy::Copy(format) => convert(&first.subject, format, None, None),
            Remedy::RewriteTimes(log, form) => {
                convert(log, Format::BoltDb.as_str(), None, Some(*form))
            }
            Remedy::Convert { log, new, format, .. } => convert(log, format, Some(new), None),
            Remedy::StartOnSnapshot(log, _) => self.with_empty_log(log, first),
            Remedy::Start(_) => Some(unchanged::as_advised(report, first)),
            remedy if remedy.actions().is_empty() => Some(Fix::by_hand(first)),
            _ => {
                let lossless = later.iter().copied().filter(is_lossless_action);
                self.with_files(&Vec::from_iter([first].into_iter().chain(lossless)), voters)?
            }
        };
        let remedies = [first].into_iter().chain(later.iter().copied()).cloned().collect();
        Ok(fix.map(|fix| Fix { remedies, ..fix }))
    }

    /// The option that carries out the actions of these remedies as one change.
    pub fn with_files(
        &mut self,
        remedies: &[&Advice],
        voters: Voters,
    ) -> Result<Option<Fix>, StoreError> {
        let Some(first) = remedies.first() else { return Ok(None) };
        let mut change = Change { goal: Goal::NoNewError, ..Change::default() };
        for Advice { remedy, .. } in remedies {
            let mut actions = remedy.actions();
            actions.retain(|action| !change.actions.contains(action));
            change.actions.extend(actions);
            change.losses = change.losses.and(remedy.losses());
            if remedy.loses() == Loss::LaterWrites {
                change.conditions.splice(..0, procedures::unless_grown(change.losses));
            }
            change.conditions.extend(procedures::conditions_of(remedy));
            change.needs_leader |= matches!(remedy, Remedy::MoveAway(Obstacle::OneOfTwoVotes, _));
            // Later steps get the data from the other voters. Files that come back into their place
            // can show errors that were hidden until then.
            if remedy.loses() == Loss::OwnCopy || matches!(remedy, Remedy::Rearrange(..)) {
                change.goal = Goal::Any;
            }
        }
        change.conditions.dedup();
        let (judged, is_cure) = match self.judge(|gate, node, it| gate.judge(node, &change, it))? {
            Some(Ok(judged)) => (judged.change, judged.is_cure),
            Some(Err(gate::Error::NoStart { .. })) => return Ok(None),
            // Whoever carries it out may have more rights, and otherwise gets the error.
            _ => (change.clone(), false),
        };
        let loss = Cost::of_change(judged.losses, voters, first.lost.clone());
        Ok(Some(Fix {
            conditions: judged.conditions,
            remedies: remedies.iter().copied().cloned().collect(),
            is_cure,
            needs_leader: change.needs_leader,
            ..Fix::new(first.remedy.name(), Means::Files(Box::new(change)), loss)
        }))
    }

    /// Without a log the server would begin in term 1, and take its next snapshot for the oldest.
    fn with_empty_log(&self, path: &Path, advice: &Advice) -> Option<Fix> {
        let node = self.node()?;
        let description = self.trial.as_ref().map(|it| &it.description).or(node.description())?;
        let snapshots = Snapshots::of(self.fs, description).ok()??;
        let term = snapshots.list().iter().map(|it| it.term).max()?;
        let mut conditions = procedures::unless_grown(Losses::ALL);
        if description.files.is_empty() {
            conditions
                .extend(procedures::configuration_for(description.server()?, description.format));
        }
        let means = Means::EmptyLog { log: Log::new(path, description.format), term };
        let loss = Cost::of_change(Losses::ALL, Voters::Sole, advice.lost.clone());
        Some(Fix { conditions, is_cure: true, ..Fix::new(CONTINUE, means, loss) })
    }

    pub fn node(&self) -> Option<Node> {
        Node::at(self.fs, self.path, &self.request.check.open).ok()
    }

    pub fn gate(&self) -> Gate<'a> {
        let Assessor { request, fs, clock, path, .. } = *self;
        let Request { allowed, dry_run, .. } = *request;
        Gate { fs, clock, open: &request.check.open, path, allowed, dry_run }
    }

    /// Asks the gate in advance, so that an option announces the consent that it will need.
    pub fn judge(
        &mut self,
        ask: impl FnOnce(Gate<'_>, &Node, &mut dyn Observer) -> Result<Judged, gate::Error>,
    ) -> Result<Option<Result<Judged, gate::Error>>, StoreError> {
        let gate = Gate { dry_run: true, ..self.gate() };
        match self.node().map(|node| ask(gate, &node, self.observer)) {
            Some(Err(gate::Error::Change(change::Error::Store(StoreError::Stopped)))) => {
                Err(StoreError::Stopped)
            }
            judged => Ok(judged),
        }
    }
}

/// Whether the log has readable entries after `last`, and raftlog can export the keys of its server.
pub(crate) fn has_writes_after(report: &Report, last: LogIndex) -> bool {
    report.node.as_ref().is_some_and(|node| {
        node.server.is_some_and(|server| server.operation.is_exported())
            && node.logs.iter().any(|log| log.last.is_some_and(|id| id.index > last))
    })
}

fn gives_up_files(fix: &Fix) -> bool {
    fix.kind >= Kind::Manual || fix.loss.loses != Loss::Nothing
}

fn is_only_preparation(fix: &Fix) -> bool {
    fix.kind == Kind::Manual
        && fix.loss.loses == Loss::Nothing
        && !fix.remedies.iter().any(super::rebuild::is_rebuild)
}

/// `advice` without the steps that are for another kind of cluster.
fn for_voters(advice: &Advice, voters: Voters) -> Advice {
    let is_only_voter = voters.is_sole();
    let mut advice = advice.clone();
    match &mut advice.remedy {
        Remedy::Rejoin(rejoin) => rejoin.is_only_voter = is_only_voter.or(rejoin.is_only_voter),
        Remedy::KeepAndRejoin { survivor: None } | Remedy::StartOnSnapshot(..)
            if voters == Voters::Several =>
        {
            let new_id = advice.new_id;
            advice = Advice::usual(Remedy::Rejoin(Rejoin::new(is_only_voter, &[])), advice.subject);
            advice.new_id = new_id;
        }
        Remedy::KeepAndRejoin { survivor: None } if voters == Voters::Sole => {
            advice.remedy = Remedy::Rejoin(Rejoin::new(is_only_voter, &[]));
        }
        _ => {}
    }
    advice
}
