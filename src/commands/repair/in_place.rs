//! `repair --in-place`: carries out the remedy that `verify` recommends.

use std::ops::ControlFlow;
use std::path::Path;
use std::sync::Arc;

use crate::change::Change;
use crate::commands::repair::Arguments;
use crate::commands::repair::new_log::{self, NewLog, Replacement, Verdict};
use crate::commands::rewind::{self, Rewind};
use crate::model::change::Losses;
use crate::model::remedy::{Advice, Disorder, Loss, ProcedureStep, Remedy, Word};
use crate::model::{Finding, LogIndex, Rule, Severity};
use crate::rewind::Cut;
use crate::store::OpenStore;
use crate::store::etcd_wal::RESTORE_FILE;
use crate::store::snapshots::ends_mix_up;
use crate::ui::changing::InPlace;
use crate::ui::failure::{Failure, Kind, Result};
use crate::ui::finding_parts::remedy_in_full;
use crate::ui::opening::{source_at, source_found};
use crate::ui::report::repaired::Outcome;
use crate::ui::report::{Exit, Sources, findings, rewound, words};
use crate::ui::rescue::Rebuild;
use crate::ui::session::{Answer, Session, exit_for_severity};
use crate::ui::step::Step;
use crate::ui::{errors, remedy};
use crate::verify::{self, Problem, Report};
use crate::vfs::graft::Graft;

struct Repairer<'m> {
    session: &'m Session,
    arguments: &'m Arguments,
    in_place: InPlace<'m>,
    answer: &'m mut Answer<Outcome>,
}

pub(super) fn repair(
    session: &Session,
    arguments: &Arguments,
    answer: &mut Answer<Outcome>,
) -> Result<()> {
    let path = &arguments.source;
    answer.sources = Sources::One(source_at(path));
    let Some(in_place) = session.in_place("repair", path, arguments.target_args.dry_run, answer)?
    else {
        return Ok(());
    };
    let mut request = verify::Request::default();
    request.open = session.open_options();
    let mut report = request.run(&session.fs, &session.clock, path, &mut session.watch());
    if let Some(exit) = session.interruption.exit() {
        return Err(Failure::cancelled(Some(exit)));
    }
    answer.sources = Sources::One(source_found(path, report.found.as_ref()));
    let (repairer, plan) = (Repairer { session, arguments, in_place, answer }, plan_of(&report));
    if let Some(name) = &arguments.remedy {
        let is_named = |advice: &&Advice| remedy::in_words(advice).name == name;
        let of_space = match every_advice(&report).any(|it| is_named(&it)) {
            true => Vec::new(),
            false => advice_on_space(session, path),
        };
        let named = every_advice(&report).chain(&of_space).filter(is_named);
        let named = named.map(|advice| as_member(advice, arguments.member.as_ref()));
        let named: Vec<Advice> = named.collect::<Result<_>>()?;
        return repairer.carry_out_all(&Vec::from_iter(&named), &report);
    }
    let is_lossless =
        |advice: &&Advice| has_actions(advice) && advice.remedy.losses() == Losses::NONE;
    let is_repair = |advice: &Advice| matches!(advice.remedy, Remedy::Repair(_));
    // A repair would build on the file of another cluster.
    let needs_new_log = arguments.from.is_some()
        || every_advice(&report).any(is_repair) && !plan.iter().any(|it| ends_mix_up(&it.remedy));
    match plan.first() {
        Some(first) if is_lossless(first) => repairer
            .carry_out_all(&Vec::from_iter(plan.iter().copied().filter(is_lossless)), &report),
        _ if needs_new_log => repairer.with_new_log(),
        Some(first) => {
            // The log may only be elsewhere, and this error says where to look before any remedy.
            let first = (*first).clone();
            let failure = match report.problem.take() {
                Some(Problem::Store(error)) if error.finding().is_none() => {
                    Some(errors::for_store(error, &session.context(path)))
                }
                _ => None,
            };
            repairer.without_new_log(&first, failure)
        }
        None if report.findings.iter().any(is_zeroed_sector) && report.findings.is_sound() => {
            repairer.with_zeroed_sector(&report)
        }
        None => match report.problem.take() {
            Some(Problem::Store(error)) => Err(errors::for_store(error, &session.context(path))),
            _ => {
                // A folder that was copied into itself may also be a data directory that is in order.
                let is_certain =
                    |it: &&Advice| !matches!(it.remedy, Remedy::Rearrange(Disorder::Nested(_), _));
                let serious = report.findings.iter().filter(|it| it.severity > Severity::Info);
                let tidying = serious
                    .filter_map(|it| it.advice.as_ref())
                    .filter(is_lossless)
                    .filter(is_certain);
                repairer.carry_out_all(&Vec::from_iter(tidying), &report)
            }
        },
    }
}

/// The remedies that get the server started, in order. Without a server, that of the first error.
fn plan_of(report: &Report) -> Vec<&Advice> {
    let of_start = report.start.iter().flat_map(|start| start.advice.iter().chain(&start.then));
    let errors = report.findings.iter().filter(|it| it.is_error());
    match Vec::from_iter(of_start) {
        plan if plan.is_empty() => errors.filter_map(|it| it.advice.as_ref()).take(1).collect(),
        plan => plan,
    }
}

fn every_advice(report: &Report) -> impl Iterator<Item = &Advice> {
    let of_problem = report.problem.as_ref().and_then(|problem| match problem {
        Problem::Store(error) => error.advice(),
        _ => None,
    });
    let of_findings = report.findings.iter().filter_map(|it| it.advice.as_ref());
    plan_of(report).into_iter().chain(of_findings).chain(of_problem)
}

/// The remedies for wasted space, which `inspect` reports and `verify` does not.
fn advice_on_space(session: &Session, path: &Path) -> Vec<Advice> {
    let (options, watch) = (session.open_options(), &mut |_| ControlFlow::Continue(()));
    let opened = OpenStore::open(&session.fs, &session.clock, path, &options, watch);
    let findings = opened.iter().flat_map(|opened| opened.store.space_findings());
    findings.filter_map(|finding| finding.advice).collect()
}

/// `advice` with only the id `member`, if it offers several for the node.
fn as_member(advice: &Advice, member: Option<&String>) -> Result<Advice> {
    let mut advice = advice.clone();
    let Remedy::WriteNodeId(_, ids) = &mut advice.remedy else { return Ok(advice) };
    let all = words::escaped(&ids.join(", "));
    ids.retain(|id| member.is_none_or(|member| id == member));
    if ids.len() == 1 {
        return Ok(advice);
    }
    let failure = Failure::new(
        Kind::Refused,
        format!("the node's id must be one of {all}; nothing was changed"),
    );
    Err(failure.hint("use --member ID to specify the id that no other node uses"))
}

/// `verify` only notes such a sector, because an application may have stored the zeros itself.
fn is_zeroed_sector(finding: &Finding) -> bool {
    (finding.code, finding.severity) == (Rule::DAMAGED_DATABASE, Severity::Info)
}

fn has_actions(advice: &Advice) -> bool {
    !advice.remedy.actions().is_empty()
}

/// The sentences that follow the command in the steps of a remedy. They are about the start.
fn conditions_of(advice: &Advice) -> Vec<String> {
    let Remedy::Procedure(procedure) = &advice.remedy else {
        return remedy::conditions(&advice.remedy);
    };
    let is_change = |step: &&ProcedureStep| matches!(step.command.as_slice(), [Word::Change(_)]);
    let later = procedure.steps.iter().skip_while(|step| !is_change(step));
    later.filter(|step| step.command.is_empty()).filter_map(|step| step.say.clone()).collect()
}

impl Repairer<'_> {
    /// Carries out the actions of these remedies as one change.
    fn carry_out_all(self, remedies: &[&Advice], report: &Report) -> Result<()> {
        if remedies.iter().any(|advice| has_actions(advice)) {
            return self.carry_out_actions(remedies);
        }
        let (node, verify) = (
            words::path(&self.arguments.source),
            self.session.context(&self.arguments.source).on_path("verify"),
        );
        if report.problem.is_some() || report.findings.errors() > 0 {
            let what = match &self.arguments.remedy {
                Some(name) => format!("--remedy {} does not apply to it", words::escaped(name)),
                None => "raftlog cannot fix it automatically".to_owned(),
            };
            let message = format!("{node} has errors, but {what}; nothing was changed");
            return Err(Failure::new(Kind::Refused, message).command(verify));
        }
        let (answer, paint) = (self.answer, self.session.out);
        answer.text = format!(
            "{}  {node}: there is nothing to repair, so nothing was changed\n",
            paint.good("done")
        );
        answer.exit = exit_for_severity(report.findings.worst(), false);
        answer.is_plan = self.arguments.target_args.dry_run;
        if answer.exit != Exit::Ok {
            answer.text += &findings::text(&report.findings, paint);
        }
        answer.findings = report.findings.clone();
        Ok(())
    }

    fn carry_out_actions(self, remedies: &[&Advice]) -> Result<()> {
        let mut change = Change::default();
        for advice in remedies.iter().filter(|advice| has_actions(advice)) {
            let mut actions = advice.remedy.actions();
            actions.retain(|action| !change.actions.contains(action));
            change.actions.extend(actions);
            change.losses = change.losses.and(advice.remedy.losses());
            change.conditions.extend(conditions_of(advice));
        }
        if remedies.iter().any(|advice| advice.remedy.loses() == Loss::LaterWrites) {
            change.conditions.splice(..0, new_log::unless_grown(change.losses));
        }
        change.conditions.dedup();
        let reasons =
            remedies.iter().flat_map(|advice| remedy_in_full(advice)).filter_map(|step| step.say);
        (self.answer.text, self.answer.result) = Default::default();
        self.carry_out(&change, reasons.map(Step::say).collect())
    }

    /// `before_consent` is what the operator must know before allowing a loss.
    fn carry_out(self, change: &Change, before_consent: Vec<Step>) -> Result<()> {
        // From here on the exit code tells how the node is, and not how it was.
        self.answer.exit = Exit::Ok;
        let done = self.in_place.carry_out(change, self.arguments.loss.allowed(), self.answer);
        done.map_err(|mut failure| {
            if failure.kind == Kind::Loss {
                failure.hints.splice(..0, before_consent);
            }
            failure
        })
    }

    fn with_new_log(mut self) -> Result<()> {
        let scratch = self.in_place.scratch()?;
        let NewLog { verdict, rebuild, damaged } =
            match new_log::write(self.session, self.arguments, &scratch, self.answer) {
                Ok(new) => new,
                Err(failure) => {
                    return match failure.advice.clone().filter(|_| failure.kind == Kind::Damaged) {
                        Some(advice) => self.without_new_log(&advice, Some(failure)),
                        None => Err(failure),
                    };
                }
            };
        let replacement = match verdict {
            Verdict::Install(replacement) | Verdict::LastResort(replacement) => Some(replacement),
            _ => None,
        };
        let is_lossless =
            replacement.as_ref().is_some_and(|it| it.installation.losses == Losses::NONE);
        if let Some(rebuild) = rebuild.as_ref().filter(|_| !is_lossless)
            && let Some(last) = self.last_to_keep(rebuild)
        {
            let repaired = rebuild.needs_repair.then_some((&*damaged.description.store, &*scratch));
            return self.rebuild(rebuild, last, repaired);
        }
        let Some(Replacement { installation, warnings, conditions, .. }) = replacement else {
            return match self.answer.advice.clone() {
                Some(advice) => self.refuse_unless_actions(&advice, rebuild.as_ref()),
                None => Err(self
                    .refusal("a new log would not fix its errors")
                    .command(self.session.context(&self.arguments.source).on_path("verify"))),
            };
        };
        let mut change = self.in_place.change_for(&installation)?;
        let warnings = [warnings, conditions.iter().map(Step::say).collect()].concat();
        change.conditions = conditions;
        self.carry_out(&change, rebuild.map_or(warnings.clone(), |it| it.before(warnings)))
    }

    /// For a node whose only fault is a sector of zeros. No new log helps, but a base may.
    fn with_zeroed_sector(mut self, report: &Report) -> Result<()> {
        let scratch = self.in_place.scratch()?;
        let NewLog { damaged, .. } =
            new_log::write(self.session, self.arguments, &scratch, self.answer)?;
        let outcome = self.answer.result.as_ref();
        let doubted = outcome.filter(|it| it.account.zeroed_after_snapshot > 0);
        let Some(last) = doubted.and_then(|it| it.repair.last_index) else {
            (self.answer.result, self.answer.advice) = (None, None);
            return self.carry_out_all(&[], report);
        };
        let Arguments { source, base, target_args, .. } = self.arguments;
        let node = damaged.description.data_dir.as_ref().unwrap_or(source);
        let why = if base.is_empty() {
            "an entry may have a zeroed sector, and only a backup or another node can have an \
             intact copy"
        } else {
            let arguments = Rewind::rebuilding(node, last, base, target_args.dry_run);
            let cut = Cut::Before(LogIndex(last.0.saturating_add(1)));
            let (done, change) =
                rewind::prepare(self.session, &arguments, cut, &mut self.in_place)?;
            let is_left =
                |it: &Finding| it.code == Rule::DAMAGED_DATABASE && it.severity > Severity::Info;
            if !done.findings.iter().any(is_left) {
                self.answer.text = rewound::text(&done, node, self.session.out);
                (self.answer.findings, self.answer.result) = (done.findings, None);
                self.answer.advice = None;
                return self.carry_out(&change, Vec::new());
            }
            "no backup given with --base has an intact copy of the entry with the zeroed sector"
        };
        let with_base = self.session.context(node).on_path("repair") + " --in-place --base BACKUP";
        let rejoin =
            "if the cluster has other voters, let this node rejoin once they have elected a leader";
        let alone =
            "otherwise restore the entry from a backup or a saved snapshot that includes it";
        Err(self.refusal(why).hint(rejoin).hints([Step::both(alone, with_base)]))
    }

    /// `failure` is that of a repair that could save nothing, or that of a missing log.
    fn without_new_log(self, advice: &Advice, failure: Option<Box<Failure>>) -> Result<()> {
        let is_rewind = matches!(&advice.remedy, Remedy::Procedure(it) if it.name == RESTORE_FILE);
        let rebuild = match is_rewind || !self.arguments.base.is_empty() {
            true => Rebuild::for_node_of(self.session, advice),
            false => Rebuild::instead_of(self.session, advice),
        };
        if let Some(rebuild) = &rebuild
            && let Some(last) = self.last_to_keep(rebuild)
        {
            return self.rebuild(rebuild, last, None);
        }
        match failure.filter(|_| !has_actions(advice)) {
            Some(failure) => Err(failure),
            None => self.refuse_unless_actions(advice, rebuild.as_ref().filter(|_| !is_rewind)),
        }
    }

    /// `rebuild` is a way that the operator could take instead, with a backup or with more knowledge.
    fn refuse_unless_actions(self, advice: &Advice, rebuild: Option<&Rebuild>) -> Result<()> {
        let better = rebuild.map(|it| it.before(Vec::new())).unwrap_or_default();
        if has_actions(advice) {
            return self.carry_out_actions(&[advice]).map_err(|mut failure| {
                if failure.kind == Kind::Loss {
                    failure.hints.splice(..0, better);
                }
                failure
            });
        }
        let why = match &advice.remedy {
            Remedy::Rejoin(rejoin) if rejoin.is_only_voter == Some(false) => {
                "its cluster has other voters, so the node must get a new log from them"
            }
            Remedy::StartAfterLeader { .. } => {
                "entries are missing from the new log, and raftlog cannot confirm that other \
                 voters have them"
            }
            _ if rebuild.is_some_and(|it| it.is_only_voter) => {
                "it can be rebuilt only with a backup"
            }
            _ => "the fix requires your decision, a backup or another program",
        };
        let mut failure = self.refusal(why).hints(better).hints(remedy_in_full(advice));
        failure.advice = Some(advice.clone());
        Err(failure)
    }

    fn refusal(&self, why: &str) -> Box<Failure> {
        let node = words::path(&self.arguments.source);
        Failure::new(Kind::Refused, format!("{node} was not changed: {why}"))
    }

    /// The last entry of the rebuilt node. `None` if a rebuild is not safe, or needs a backup.
    fn last_to_keep(&self, rebuild: &Rebuild) -> Option<LogIndex> {
        let with_base = (!self.arguments.base.is_empty()).then_some(rebuild.rescue.last);
        with_base.filter(|_| rebuild.is_only_voter).or(rebuild.surely_keeps())
    }

    /// Rewinds the node to `last`. `repaired` is its log, and the new log to read instead.
    fn rebuild(
        mut self,
        rebuild: &Rebuild,
        last: LogIndex,
        repaired: Option<(&Path, &Path)>,
    ) -> Result<()> {
        let (node, dry_run) = (&rebuild.rescue.node, self.arguments.target_args.dry_run);
        let mut session = self.session.clone();
        let mut change = match repaired {
            // A dry run has written no log that a rewind could read.
            Some((_, new)) if dry_run => {
                self.in_place.change_for(&crate::change::Installation::of(new))?
            }
            _ => {
                if let Some((log, new)) = repaired {
                    let graft = Graft::new(Arc::clone(&session.fs), log, new);
                    session.fs = Arc::new(graft.map_err(self.session.io_failure("access", log))?);
                }
                let arguments = Rewind::rebuilding(node, last, &self.arguments.base, dry_run);
                let cut = Cut::Before(LogIndex(last.0.saturating_add(1)));
                let (done, change) =
                    rewind::prepare(&session, &arguments, cut, &mut self.in_place)?;
                self.answer.text = rewound::text(&done, node, session.out);
                self.answer.findings = done.findings;
                change
            }
        };
        // A repair stops at a hole, but a rewind reads on to the end of the log.
        let has_open_end = self.answer.result.take().is_some_and(|Outcome { repair, .. }| {
            repair.open_end && repair.left_in_source.is_empty()
        });
        if last < rebuild.rescue.last || has_open_end {
            change.losses = change.losses.and(Losses::ENTRIES);
        }
        change.conditions.splice(..0, new_log::unless_grown(change.losses));
        self.answer.rebuilds.push(rebuild.clone());
        let mut before_consent = rebuild.opening();
        before_consent.push(Step::say(format!(
            "The rebuilt node will not contain any writes after entry {last}"
        )));
        before_consent.extend(rebuild.step_with_backup().filter(|_| last < rebuild.rescue.last));
        self.carry_out(&change, before_consent)
    }
}
