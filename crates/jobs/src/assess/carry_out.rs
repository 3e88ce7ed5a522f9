//! Carries out an option: writes its new files inside the node, and hands the change to the gate.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use raftlog_model::change::{Action, Losses};
use raftlog_model::event::Observer;
use raftlog_model::remedy::{Advice, Remedy};
use raftlog_model::{Code, Severity};
use raftlog_store::target::Target;
use raftlog_store::{OpenError, OpenStore, StoreError, unwatched};
use raftlog_vfs::{Clock, Fs};

use crate::assess::candidates::{Assessor, every_advice};
use crate::assess::{Assessment, Fix, LaterWrites, Means, Rebuild, Request};
use crate::change::{self, Change, Changed, Goal, Installation, Lease, Node, Origin};
use crate::repair::{self, Repaired};
use crate::rewind::{self, Rewound};
use crate::verify::Problem;
use crate::{gate, migrate};

/// The result of [`Request::repair_in_place`].
#[derive(Debug, Default)]
#[non_exhaustive]
pub struct Fixed {
    /// The option that was carried out; `None` if an interrupted change was finished instead.
    pub option: Option<Fix>,
    /// What the operator must observe when starting the server, in sentences.
    pub conditions: Vec<String>,
    /// The bases that the option has not needed, or cannot use.
    pub unused_bases: Vec<PathBuf>,
    /// What a new log contains and lacks.
    pub repaired: Option<Repaired>,
    /// What a rebuilt node contains and lacks.
    pub rewound: Option<Rewound>,
    #[doc(hidden)]
    pub changed: Option<Changed>,
    #[doc(hidden)]
    pub new_log: Option<PathBuf>,
    #[doc(hidden)]
    pub later_writes: Option<LaterWrites>,
}

/// Why a node was not repaired.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum Error {
    /// The node cannot be checked, or its files contradict the request.
    #[error(transparent)]
    Unchecked(Box<Problem>),
    /// The option needs this consent in [`Request::allowed`].
    #[error("the change would lose {}", .0.names().join(" and "))]
    Consent(Losses),
    /// raftlog cannot carry out this option: see [`Fix::needs`].
    #[error("the fix `{}` requires a decision, a backup or another program", .0.name)]
    Needs(Box<Fix>),
    /// The node has errors, but no option, or none with the requested name.
    #[error("no fix applies to the node")]
    NoOption,
    /// [`Request::member`] must be one of these ids.
    #[error("the node's id must be one of {}", .0.join(", "))]
    Member(Vec<String>),
    /// No base has an intact copy of an entry with a zeroed sector.
    #[error("no backup given with --base has an intact copy of the entry with the zeroed sector")]
    NoIntactCopy,
    /// The option loses entries, and none of the bases is a readable copy of this log.
    #[error("--base {base} cannot be used: {reason}")]
    Base {
        /// The first of the bases.
        base: String,
        /// What is wrong with it.
        reason: String,
    },
    /// A base shows that the node is not the sole voter.
    #[error("the cluster has other voters, and the rebuilt node would form a second cluster")]
    OtherVoters,
    /// Not even a salvage can open the log.
    #[error(transparent)]
    Open(Box<OpenError>),
    /// The new log cannot be written.
    #[error(transparent)]
    Repair(#[from] repair::Error),
    /// The log cannot be copied.
    #[error(transparent)]
    Convert(#[from] migrate::Error),
    /// The node cannot be rebuilt.
    #[error(transparent)]
    Rewind(#[from] rewind::Error),
    /// The node is in use, its server could not start on the result, or a file cannot be written.
    #[error(transparent)]
    Change(#[doc(hidden)] gate::Error),
}

impl From<gate::Error> for Error {
    fn from(error: gate::Error) -> Error {
        match error {
            // The gate's own error lists the files of other programs.
            gate::Error::Consent(judged) if !judged.change.losses.other_files => {
                Error::Consent(judged.change.losses)
            }
            other => Error::Change(other),
        }
    }
}

impl From<change::Error> for Error {
    fn from(error: change::Error) -> Error {
        Error::Change(error.into())
    }
}

impl From<StoreError> for Error {
    fn from(error: StoreError) -> Error {
        Error::Change(error.into())
    }
}

impl Request {
    /// Locks the node at `path`, assesses it, and carries out its [recommended](Assessment::recommended)
    /// option. The replaced files are kept for `raftlog revert`. A node with several faults may need
    /// several calls, until the option is to start it.
    ///
    /// # Errors
    /// See [`Error`].
    pub fn repair_in_place(
        &self,
        fs: &Arc<dyn Fs>,
        clock: &dyn Clock,
        path: &Path,
        observer: &mut dyn Observer,
    ) -> Result<Fixed, Error> {
        let mut lease = Lease::take(Node::at(fs, path, &self.check.open)?, clock)?;
        if lease.node().unfinished().is_some() {
            let changed = lease.finish(self.dry_run, observer)?;
            let conditions = changed.conditions.clone();
            return Ok(Fixed { conditions, changed: Some(changed), ..Fixed::default() });
        }
        let mut assessment = self.run(fs, clock, path, observer);
        let fix = self.choose(&mut assessment, fs, clock, path, observer)?;
        self.carry_out(&fix, &mut lease, &Origin::new("repair", fix.name), path, observer)
    }

    /// The option of `assessment` that this request asks for.
    ///
    /// # Errors
    /// If there is none.
    #[doc(hidden)]
    pub fn choose(
        &self,
        assessment: &mut Assessment,
        fs: &Arc<dyn Fs>,
        clock: &dyn Clock,
        path: &Path,
        observer: &mut dyn Observer,
    ) -> Result<Fix, Error> {
        let mut assessor = Assessor::new(self, fs, clock, path, observer);
        // The operator counts on that base, so no option that keeps less is carried out instead.
        if let Some(error) = assessment.refused_base.take() {
            return Err(error.into());
        }
        let report = &assessment.report;
        let chosen = match &self.option {
            _ if !super::candidates::is_node(report) => None,
            Some(name) => assessor.named(assessment, name)?,
            None => assessment.recommended().cloned(),
        };
        // Such an error says where to look for the log, before any remedy.
        if report.is_unchecked()
            && !chosen.as_ref().is_some_and(Fix::changes_node)
            && let Some(problem) = assessment.report.problem.take()
        {
            return Err(Error::Unchecked(Box::new(problem)));
        }
        let mistakes = assessment.bases().iter().map(|it| {
            let unused = it.unused.as_ref().filter(|it| it.is_mistake())?;
            Some(Error::Base { base: it.path.clone(), reason: unused.reason.clone() })
        });
        if chosen.as_ref().is_some_and(|it| it.loss.consent.entries && !it.uses_bases)
            && let Some(mistakes) = mistakes.collect::<Option<Vec<_>>>()
            && let Some(first) = mistakes.into_iter().next()
        {
            return Err(first);
        }
        // A command may be repeated, and not every warning has a fix.
        let has_no_error = assessment.report.findings.errors() == 0;
        let nothing = has_no_error.then(|| Fix::new("start", Means::None, super::Cost::NOTHING));
        chosen.or(nothing).ok_or(Error::NoOption)
    }

    /// Carries out `fix` on the node of `lease`, which the operator has named `path`.
    ///
    /// # Errors
    /// See [`Error`].
    #[doc(hidden)]
    pub fn carry_out(
        &self,
        fix: &Fix,
        lease: &mut Lease<'_>,
        origin: &Origin,
        path: &Path,
        observer: &mut dyn Observer,
    ) -> Result<Fixed, Error> {
        let mut fixed = Fixed {
            option: Some(fix.clone()),
            conditions: fix.conditions.clone(),
            unused_bases: if fix.uses_bases { Vec::new() } else { self.bases.clone() },
            ..Fixed::default()
        };
        if fix.is_waiting() || (!fix.changes_node() && !fix.needs.is_empty()) {
            return Err(Error::Needs(Box::new(fix.clone())));
        }
        if fix.loss.consent.beyond(self.allowed) != Losses::NONE {
            return Err(Error::Consent(fix.loss.consent));
        }
        let (fs, clock) = (&lease.fs(), lease.clock());
        let mut assessor = Assessor::new(self, fs, clock, path, observer);
        let gate = assessor.gate();
        let (changed, _) = match &fix.means {
            Means::None => return Ok(fixed),
            Means::Revert(number) => gate.revert(lease, Some(*number), assessor.observer)?,
            Means::Files(change) => gate.execute(lease, origin, change, assessor.observer)?,
            means => {
                let mut change = assessor.write(means, lease, &mut fixed)?;
                change.losses = change.losses.and(fix.loss.consent);
                change.conditions.clone_from(&fix.conditions);
                change.needs_leader = fix.needs_leader;
                if let Some(last) = fix.repeats_writes_after.filter(|_| !self.dry_run) {
                    fixed.later_writes =
                        self.save_later_writes(path, last, lease, assessor.observer)?;
                }
                fixed.new_log = change.new_log.as_ref().map(|log| log.path.clone());
                let (mut changed, forgone) =
                    gate.execute(lease, origin, &change, assessor.observer)?;
                if self.dry_run && lease.fits_in_memory(&self.bases) {
                    changed.add_rehearsal(self.rehearse(
                        &gate,
                        fix,
                        lease,
                        origin,
                        assessor.observer,
                    )?);
                }
                (changed, forgone)
            }
        };
        Ok(Fixed { conditions: changed.conditions.clone(), changed: Some(changed), ..fixed })
    }

    /// Writes the files of `fix` to memory, and takes them to the `gate`.
    fn rehearse(
        &self,
        gate: &gate::Gate<'_>,
        fix: &Fix,
        lease: &mut Lease<'_>,
        origin: &Origin,
        observer: &mut dyn Observer,
    ) -> Result<crate::change::Changed, Error> {
        let real = Request { dry_run: false, ..self.clone() };
        gate.rehearse(lease, origin, observer, |gate, lease, observer| {
            let mut assessor = Assessor::new(&real, gate.fs, gate.clock, gate.path, observer);
            let mut change = assessor.write(&fix.means, lease, &mut Fixed::default())?;
            change.losses = change.losses.and(fix.loss.consent);
            Ok(change)
        })
    }
}

impl Assessor<'_> {
    /// The option called `name`. The actions of any finding can be asked for, even if no option has them.
    fn named(&mut self, assessment: &Assessment, name: &str) -> Result<Option<Fix>, Error> {
        let is_named = |advice: &&Advice| advice.remedy.name() == name;
        let option = assessment
            .options
            .iter()
            .filter(|it| it.changes_node())
            .find(|it| it.name == name || it.remedies.first().as_ref().is_some_and(is_named));
        if let Some(option) = option.filter(|it| !matches!(it.means, Means::Files(_))) {
            return Ok(Some(option.clone()));
        }
        let mut named: Vec<Advice> =
            every_advice(&assessment.report).filter(is_named).cloned().collect();
        if named.is_empty() {
            named.extend(self.advice_on_space().iter().filter(is_named).cloned());
        }
        named
            .iter_mut()
            .try_for_each(|advice| keep_member(advice, self.request.member.as_ref()))?;
        named.retain(|it| !it.remedy.actions().is_empty());
        Ok(self.with_files(&Vec::from_iter(&named), assessment.voters)?.or(option.cloned()))
    }

    /// The remedies for wasted space, which `inspect` reports and `verify` does not.
    fn advice_on_space(&self) -> Vec<Advice> {
        let options = &self.request.check.open;
        let opened = OpenStore::open(self.fs, self.clock, self.path, options, &mut unwatched);
        let findings = opened.iter().flat_map(|opened| opened.store.space_findings());
        findings.filter_map(|finding| finding.advice).collect()
    }

    /// Writes the new files of `means`, unless this is a dry run, and returns the change that installs them.
    fn write(
        &mut self,
        means: &Means,
        lease: &mut Lease<'_>,
        fixed: &mut Fixed,
    ) -> Result<Change, Error> {
        let Request { dry_run, is_sole_voter, check, .. } = self.request;
        let scratch = lease.scratch(*dry_run)?;
        let result = (!dry_run).then_some(scratch.as_path());
        let (installation, goal) = match means {
            Means::Convert { log, format, at, time_form } => {
                let mut request = migrate::Request::to(*format);
                (request.dry_run, request.time_form) = (*dry_run, *time_form);
                request.redb = check.open.redb.clone();
                request.convert(self.fs, self.clock, log, &scratch, self.observer)?;
                (Installation { at: at.clone(), ..Installation::of(&scratch) }, Goal::NoNewError)
            }
            Means::EmptyLog { log, term } => {
                if !dry_run {
                    repair::write_empty_log(log.format, *term, self.target(&scratch)?)?;
                }
                let install = Action::Install { new: scratch, at: log.path.clone() };
                return Ok(Change { new_log: Some(log.clone()), ..Change::of([install]) });
            }
            Means::Rebuild(rebuild) => {
                (self.rebuild(rebuild, &scratch, lease, fixed)?, Goal::Starts)
            }
            Means::NewState(last) => {
                if !dry_run {
                    let request = self.request.rewind(rewind::Purpose::Member, *last);
                    request.run(
                        self.fs,
                        self.clock,
                        self.path,
                        self.target(&scratch)?,
                        self.observer,
                    )?;
                }
                (Installation::of(&scratch), Goal::Starts)
            }
            _ => {
                let trial = self.salvage(result, *is_sole_voter)?;
                let planned = (trial.installation(&scratch), trial.goal());
                let bases = self.request.bases.iter().zip(trial.bases());
                let unused = bases.filter(|(_, it)| it.unused.is_some());
                fixed.unused_bases = unused.map(|(base, _)| base.clone()).collect();
                fixed.repaired = Some(trial.repaired.map_err(|_| Error::NoOption)?);
                planned
            }
        };
        Ok(Change { goal, ..installation.planned(lease.node(), &check.open, *dry_run)? })
    }

    fn rebuild(
        &mut self,
        rebuild: &Rebuild,
        scratch: &Path,
        lease: &mut Lease<'_>,
        fixed: &mut Fixed,
    ) -> Result<Installation, Error> {
        let (mut fs, mut result) = (Arc::clone(self.fs), scratch.to_owned());
        let (request, node, dry_run) =
            (self.rewind_for(rebuild), &rebuild.rescue.node, self.request.dry_run);
        if rebuild.needs_salvage {
            // A dry run writes no log that a rewind could read.
            if dry_run {
                return Ok(Installation::of(scratch));
            }
            fs = self.with_salvaged_log(scratch)?;
            result = lease.scratch(dry_run)?;
        }
        let mut rewound = if dry_run {
            request.dry_run(&fs, self.clock, node, self.observer)?
        } else {
            request.run(&fs, self.clock, node, self.target(&result)?, self.observer)?
        };
        let is_plain_copy = !rewound.replaces_node;
        let installation = rewound.install_in(node, result).map_err(|_| Error::OtherVoters)?;
        // A rewind that neither has lost state nor avoids an entry would only copy the zeros.
        let has_zeros = |it: &raftlog_model::Finding| {
            it.code == Code::DAMAGED_DATABASE && it.severity > Severity::Info
        };
        if is_plain_copy && rewound.findings.iter().any(has_zeros) {
            return Err(Error::NoIntactCopy);
        }
        fixed.rewound = Some(rewound);
        Ok(installation)
    }

    fn target(&self, path: &Path) -> Result<Target, StoreError> {
        let replace_partial = false;
        Target::check(Arc::clone(self.fs), path, replace_partial)
    }
}

/// Leaves only the id `member` in `advice`, if it offers several for the node.
fn keep_member(advice: &mut Advice, member: Option<&String>) -> Result<(), Error> {
    let Remedy::WriteNodeId(_, ids) = &mut advice.remedy else { return Ok(()) };
    let all = ids.clone();
    ids.retain(|id| member.is_none_or(|member| id == member));
    if ids.len() == 1 { Ok(()) } else { Err(Error::Member(all)) }
}
