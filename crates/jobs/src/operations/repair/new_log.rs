//! `repair --out`: writes the new log, and reports it with the options that the node then has.

use std::path::{Path, PathBuf};

use raftlog_model::change::Losses;
use raftlog_model::remedy::Advice;
use raftlog_model::{Durability, GroupId, Verb};
use raftlog_store::journal::resolved;
use raftlog_store::salvage::Salvage;
use raftlog_store::{DamagedStore, Format, Recognised, Snapshots};

use crate::advice::installing::step_to_move_back;
use crate::advice::remedy::backup_command;
use crate::advice::{Flag, Invocation, Offer, Options, Rank, Step, flags_of_schema};
use crate::assess::{Fix, Kind, Means, Trial};
use crate::exit::Exit;
use crate::failure::{Result, for_repair, for_store};
use crate::operations::repair::{Outcome, Repair, opening};
use crate::repair::{self, Repaired, Request, Wholeness};
use crate::session::opening::source_of;
use crate::session::{Answer, Notice, Session, Sources};

/// A new log outside the node.
pub struct Written {
    /// Its path.
    pub out: PathBuf,
    /// What it has, and what it lacks.
    pub repaired: Repaired,
    /// How to use it. `None` if the node has a better option.
    pub advice: Option<Advice>,
    /// The sentence that points to a rebuild among the steps, which keeps more.
    pub pointer: Option<String>,
    /// The files that belong with the log, and were not copied.
    pub left_out: Option<LeftOut>,
    /// The level of a FastLog.
    pub durability: Option<Durability>,
}

/// Files beside a log. `repair` copies only the log.
pub enum LeftOut {
    /// The archive of a FastLog.
    Archive,
    /// The snapshots of etcd.
    Snapshots {
        /// Their directory.
        dir: PathBuf,
        /// Whether the key-value store is there too.
        has_store: bool,
    },
}

pub(super) fn write(
    session: &Session,
    arguments: &Repair,
    out: &Path,
    answer: &mut Answer<Outcome>,
) -> Result<()> {
    let (path, request) = (&arguments.source, arguments.request(session));
    let (damaged, bases) = opening::open(session, arguments, &mut answer.sources)?;
    let DamagedStore { salvage, description, snapshots, .. } = &damaged;
    let source = source_of(description);
    session.notify(Notice::Recognised(&source));
    session.note_other_formats(description);
    let is_held_up = false;
    session.warn_of_lock(description, is_held_up);
    answer.sources = Sources::One(source);
    let (fs, clock) = (&session.fs, &session.clock);
    let target = session.target(out, arguments.replaces_partial)?;
    // The node is checked before the new log exists, which may be inside its directory.
    let checked = request.check(fs, clock, path, &mut session.watch());
    let checked = checked.map_err(|error| for_store(error, &session.context(path)))?;
    if let Some(log) = checked.log() {
        session.refuse_outdated(log)?;
    }
    let mut job = Request::of(&damaged, &request.check.open.redb);
    (job.dry_run, job.is_sole_voter) = (request.dry_run, request.is_sole_voter);
    job.bases = Some(&bases);
    let failure_of = |error| for_repair(error, &session.context(path).of(description));
    let tried = Trial::run(&job, &damaged, fs, clock, target, &mut session.watch());
    let (trial, nothing) = tried.map_err(failure_of)?;
    let assessment =
        request.conclude(checked, Some(trial.clone()), clock, path, &mut session.watch());
    let mut options = Options::new(&assessment, &request, path, &session.locations);
    options.wants_copy = true;
    if let Some(error) = nothing {
        let mut failure = failure_of(error);
        (failure.hints, failure.advice) = (options.steps(), trial.repaired.err());
        recommend(options, answer);
        return Err(failure);
    }
    let Ok(repaired @ Repaired { repair, findings, advice, account, .. }) = &trial.repaired else {
        return Ok(());
    };
    (answer.findings, answer.remedies.advice) = (findings.clone(), advice.clone());
    if repair.is_needed() || !repair.beside.is_empty() {
        recommend(options, answer);
    }
    // The report gives the advice for the new log only if the node has no better option.
    let first = assessment.recommended();
    let is_recommended =
        |it: &&_| first.is_none_or(|first| is_new_log(first) || first.remedies.contains(it));
    let advice = advice.as_ref().filter(is_recommended);
    let pointer = options.pointer();
    answer.is_plan = request.dry_run;
    answer.exit =
        if account.is_settled() { exit_of_repair(repair, salvage.as_ref()) } else { Exit::Partial };
    if account.is_contradicted() {
        answer.exit = answer.exit.more_serious(Exit::Warnings);
    }
    answer.result = Some(Outcome::Written(Box::new(Written {
        out: out.to_owned(),
        repaired: repaired.clone(),
        advice: advice.cloned(),
        pointer: pointer.clone(),
        left_out: left_out(session, description, snapshots.as_ref()),
        durability: salvage.durability(),
    })));
    if request.dry_run {
        answer.next.extend(options.before_recommended());
        answer.next.extend(repair.is_needed().then(|| session.context(path).step_after_plan()));
        return Ok(());
    }
    answer.grant = session.step_for_owner(&description.store, &[out]);
    let mut steps = next_steps(session, options, &trial, out, advice.is_some())?;
    // The entries must be read before the new log is installed, but a rebuild may keep them.
    let at = if pointer.is_some() { steps.len() } else { 0 };
    let rank =
        if first.is_some_and(|it| it.kind == Kind::Rebuild) { Rank::Reference } else { Rank::Main };
    let show = command_for_lost_entries(session, arguments, repair);
    steps.splice(at..at, show.map(|it| Step::run(it).ranked(rank)));
    answer.next.extend(steps);
    Ok(())
}

fn is_new_log(fix: &Fix) -> bool {
    matches!(fix.means, Means::Salvage) && fix.needs.is_empty()
}

/// Puts the recommendation into the JSON, unless it is the new log, whose own advice says more.
pub(super) fn recommend(options: Options<'_>, answer: &mut Answer<Outcome>) {
    let assessment = options.assessment;
    if !assessment.recommended().is_some_and(is_new_log) || assessment.better_options().count() > 0
    {
        (answer.remedies.recommended, answer.remedies.advice) = (options.remedy(), None);
    }
    answer.remedies.superseding =
        options.superseding(answer.findings.iter().filter_map(|it| it.advice.as_ref()));
}

/// What to do now that the new log is at `out`. `has_advice` says that the report has the sentences of the
/// recommended option.
fn next_steps(
    session: &Session,
    options: Options<'_>,
    trial: &Trial,
    out: &Path,
    has_advice: bool,
) -> Result<Vec<Step>> {
    let (fs, source, assessment) = (session.fs.as_ref(), options.path, options.assessment);
    let Ok(Repaired { repair, .. }) = &trial.repaired else { return Ok(Vec::new()) };
    let verify_node = Step::run(session.context(source).on_path(Verb::Verify));
    let place = trial.description.server_place.as_ref();
    if place.is_some_and(|it| resolved(fs, it) == resolved(fs, out)) {
        return Ok(vec![verify_node]);
    }
    if !repair.is_needed() && options.pointer().is_none() {
        return Ok(Vec::from_iter((!repair.beside.is_empty()).then_some(verify_node)));
    }
    let has_better = assessment.better_options().count() > 0;
    if let Some(fix) = assessment.options.iter().find(|it| is_new_log(it)) {
        let apply = session.apply_command(source, &trial.installation(out))?;
        let apply = apply.consenting(fix.loss.consent, Offer::in_list(assessment, fix));
        let mut installing = vec![Step::run(apply)];
        installing.extend(
            step_to_move_back(&trial.description, &session.locations)
                .into_iter()
                .chain([verify_node]),
        );
        installing.extend(fix.conditions.iter().map(Step::say));
        // A new log that loses nothing is as good as any other option, and has been written already.
        if fix.loss.consent == Losses::NONE {
            return Ok(installing);
        }
        let mut options = options;
        options.installing = Some(&installing);
        return Ok(options.steps());
    }
    // The report then has the sentences of the rejoin, which leaves only the backup to do.
    let is_told = has_advice
        && !has_better
        && assessment.recommended().is_some_and(|fix| fix.kind == Kind::Rejoin);
    let mut steps = options.steps();
    if is_told && steps.iter().filter(|it| it.command.is_some()).count() <= 1 {
        steps = vec![Step::run(backup_command(source, &session.locations))];
        steps.extend(options.step_to_compare_groups());
    }
    // Other commands need these flags to find the log in the new store.
    let flags = flags_of_schema(&repair.told);
    let verify_copy = Invocation::new(Verb::Verify).argument(out).flags(flags.clone());
    if !flags.is_empty() {
        steps.push(Step::both(
            "these flags are needed to find the log in the new store",
            verify_copy,
        ));
    } else if steps.is_empty() {
        steps.push(if repair.is_needed() { Step::run(verify_copy) } else { verify_node });
    }
    Ok(steps)
}

/// The command that shows the entries after the damage, which are missing from the result.
fn command_for_lost_entries(
    session: &Session,
    arguments: &Repair,
    repair: &repair::Repair,
) -> Option<Invocation> {
    // `left_in_source` is only known for a single log. Of several, show the first that has a hole.
    let has_groups = repair.groups.len() > 1 && repair.format == Format::FastLog.as_str();
    let (group, ranges) = match repair.groups.iter().find(|it| has_groups && !it.holes.is_empty()) {
        Some(it) => (Some(it.group.as_deref().map_or(GroupId::Unnamed, GroupId::named)), &it.holes),
        None => (None, &repair.left_in_source),
    };
    let (first, last) = (ranges.first()?, ranges.last()?);
    let inspect = session.locations.command(Verb::Inspect, &arguments.source).continued();
    let entries = inspect.flags(group.as_ref().map(Flag::for_group)).switch("entries");
    Some(
        entries
            .flag("index", format!("{}..{}", first.first(), last.last()))
            .flag("payload", "auto"),
    )
}

fn exit_of_repair(repair: &repair::Repair, salvage: &dyn Salvage) -> Exit {
    match repair.wholeness() {
        Wholeness::Whole | Wholeness::Noted if !repair.beside.is_empty() => Exit::Findings,
        Wholeness::Whole if salvage.left_out().is_empty() => Exit::Ok,
        Wholeness::Whole | Wholeness::Noted => Exit::Warnings,
        Wholeness::Unsound => Exit::Findings,
        Wholeness::Unproven | Wholeness::Holes => Exit::Partial,
    }
}

fn left_out(
    session: &Session,
    description: &Recognised,
    snapshots: Option<&Snapshots>,
) -> Option<LeftOut> {
    let exists = |path: PathBuf| session.fs.metadata(&path).is_ok();
    match description.format {
        Format::FastLog if exists(description.store.join("archive.path")) => Some(LeftOut::Archive),
        Format::EtcdWal => {
            let dir = snapshots?.dir();
            Some(LeftOut::Snapshots { dir: dir.to_owned(), has_store: exists(dir.join("db")) })
        }
        _ => None,
    }
}
