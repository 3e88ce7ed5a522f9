//! `repair --out`: writes the new log, and reports it with the options that the node then has.

use std::path::Path;

use crate::assess::{Fix, Kind, Means, Trial};
use crate::commands::migrate::installing::step_to_move_back;
use crate::commands::repair::{Arguments, opening};
use crate::model::GroupId;
use crate::model::change::Losses;
use crate::repair::{Repair, Repaired, Request, Wholeness};
use crate::store::journal::resolved;
use crate::store::salvage::Salvage;
use crate::store::{DamagedStore, Format, Recognised, Snapshots};
use crate::ui::errors;
use crate::ui::failure::Result;
use crate::ui::opening::source_of;
use crate::ui::options::Options;
use crate::ui::quote::{group_flag, quoted_path, redb_flags};
use crate::ui::remedy::backup_step;
use crate::ui::report::repaired::{Heading, Outcome};
use crate::ui::report::{Exit, Sources, durability, repaired, words};
use crate::ui::session::{Answer, Session};
use crate::ui::step::{Rank, Step};

pub(super) fn write(
    session: &Session,
    arguments: &Arguments,
    out: &Path,
    answer: &mut Answer<Outcome>,
) -> Result<()> {
    let (path, request) = (&arguments.source, arguments.request(session));
    let (damaged, bases) = opening::open(session, arguments, &mut answer.sources)?;
    let DamagedStore { salvage, description, snapshots, .. } = &damaged;
    let source = source_of(description);
    session.print_evidence(&source);
    session.note_other_formats(description);
    let prints_stream = false;
    session.warn_of_lock(description, prints_stream);
    answer.sources = Sources::One(source);
    let (fs, clock) = (&session.fs, &session.clock);
    let target = session.target(out, arguments.target_args.yes)?;
    // The node is checked before the new log exists, which may be inside its directory.
    let checked = request.check(fs, clock, path, &mut session.watch());
    let checked = checked.map_err(|error| errors::for_store(error, &session.context(path)))?;
    if let Some(log) = checked.log() {
        session.refuse_outdated(log)?;
    }
    let mut job = Request::of(&damaged, &request.check.open.redb);
    (job.dry_run, job.is_sole_voter) = (request.dry_run, request.is_sole_voter);
    job.bases = Some(&bases);
    let failure_of = |error| errors::for_repair(error, &session.context(path).of(description));
    let tried = Trial::run(&job, &damaged, fs, clock, target, &mut session.watch());
    let (trial, nothing) = tried.map_err(failure_of)?;
    let assessment =
        request.conclude(checked, Some(trial.clone()), clock, path, &mut session.watch());
    let mut options = Options::new(&assessment, &request, path);
    options.wants_copy = true;
    if let Some(error) = nothing {
        let mut failure = failure_of(error);
        (failure.hints, failure.advice) = (options.steps(), trial.repaired.err());
        recommend(options, answer);
        return Err(failure);
    }
    let Ok(Repaired { repair, findings, advice, account, .. }) = &trial.repaired else {
        return Ok(());
    };
    (answer.findings, answer.advice) = (findings.clone(), advice.clone());
    if repair.is_needed() || !repair.beside.is_empty() {
        recommend(options, answer);
    }
    // The report gives the advice for the new log only if the node has no better option.
    let first = assessment.recommended();
    let is_recommended =
        |it: &&_| first.is_none_or(|first| is_new_log(first) || first.remedies.contains(it));
    let advice = advice.as_ref().filter(is_recommended);
    let (from, to, pointer) = (path.to_string_lossy(), out.to_string_lossy(), options.pointer());
    let heading = Heading::Verdict { source: &from, out: &to, pointer: pointer.as_deref() };
    answer.text = repaired::report(heading, repair, account, advice, findings, session.out);
    answer.text.push_str(&uncopied_files_line(session, description, snapshots.as_ref()));
    answer.text += &durability::note_line(salvage.durability());
    answer.is_plan = request.dry_run;
    answer.exit =
        if account.is_settled() { exit_of_repair(repair, salvage.as_ref()) } else { Exit::Partial };
    if account.is_contradicted() {
        answer.exit = answer.exit.more_serious(Exit::Warnings);
    }
    answer.result = Some(Outcome::new(repair.clone(), account.clone()));
    if request.dry_run {
        answer.next.steps(options.before_recommended());
        answer.next.steps(repair.is_needed().then(|| session.context(path).step_after_plan()));
        return Ok(());
    }
    answer.chown = session.chown_hint(&description.store, out);
    let mut steps = next_steps(session, options, &trial, out, advice.is_some())?;
    // The entries must be read before the new log is installed, but a rebuild may keep them.
    let at = if pointer.is_some() { steps.len() } else { 0 };
    let rank =
        if first.is_some_and(|it| it.kind == Kind::Rebuild) { Rank::Reference } else { Rank::Main };
    let show = command_for_lost_entries(session, arguments, repair);
    steps.splice(at..at, show.map(|it| Step::run(it).ranked(rank)));
    answer.next.steps(steps);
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
        (answer.recommended, answer.advice) = (options.remedy(), None);
    }
    answer.superseding =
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
    let verify_node = Step::run(session.context(source).on_path("verify"));
    let place = trial.description.server_place.as_ref();
    if place.is_some_and(|it| resolved(fs, it) == resolved(fs, out)) {
        return Ok(vec![verify_node]);
    }
    if !repair.is_needed() && options.pointer().is_none() {
        return Ok(Vec::from_iter((!repair.beside.is_empty()).then_some(verify_node)));
    }
    let has_better = assessment.better_options().count() > 0;
    if let Some(fix) = assessment.options.iter().find(|it| is_new_log(it)) {
        // After a better way, a command that is pasted by mistake must not give anything up.
        let is_best = assessment.recommended().is_some_and(is_new_log) && !has_better;
        let consent = if is_best { fix.loss.consent } else { Losses::NONE };
        let apply = session.apply_command(source, &trial.installation(out))?
            + &session.flags_of_apply(consent);
        let mut installing = vec![Step::run(apply)];
        installing.extend(step_to_move_back(&trial.description).into_iter().chain([verify_node]));
        installing.extend(fix.conditions.iter().map(Step::say));
        // A new log that loses nothing is as good as any other option, and has been written already.
        if fix.loss.consent == Losses::NONE {
            return Ok(installing);
        }
        let mut options = options;
        options.installing = Some(&installing);
        return Ok(options.steps());
    }
    let is_rejoin = assessment.recommended().is_some_and(|it| it.kind == Kind::Rejoin);
    let mut steps = options.steps();
    if is_rejoin
        && has_advice
        && steps.iter().filter(|it| it.command.is_some()).count() <= 1
        && !has_better
    {
        steps = vec![Step { say: None, ..backup_step(source) }];
        steps.extend(options.step_to_compare_groups());
    }
    // Other commands need these flags to find the log in the new store.
    let flags = redb_flags(&repair.told);
    let verify_copy = format!("raftlog verify {}{flags}", quoted_path(out));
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
    arguments: &Arguments,
    repair: &Repair,
) -> Option<String> {
    // `left_in_source` is only known for a single log. Of several, show the first that has a hole.
    let has_groups = repair.groups.len() > 1 && repair.format == Format::FastLog.as_str();
    let (group, ranges) = match repair.groups.iter().find(|it| has_groups && !it.holes.is_empty()) {
        Some(it) => (Some(it.group.as_deref().map_or(GroupId::Unnamed, GroupId::named)), &it.holes),
        None => (None, &repair.left_in_source),
    };
    let (first, last) = (ranges.first()?, ranges.last()?);
    Some(format!(
        "raftlog inspect {}{}{} --entries --index {}..{} --payload auto",
        quoted_path(&arguments.source),
        session.context(&arguments.source).redb_flags(),
        group_flag(group.as_ref()),
        first.first(),
        last.last()
    ))
}

fn exit_of_repair(repair: &Repair, salvage: &dyn Salvage) -> Exit {
    match repair.wholeness() {
        Wholeness::Whole | Wholeness::Noted if !repair.beside.is_empty() => Exit::Findings,
        Wholeness::Whole if salvage.left_out().is_empty() => Exit::Ok,
        Wholeness::Whole | Wholeness::Noted => Exit::Warnings,
        Wholeness::Unsound => Exit::Findings,
        Wholeness::Unproven | Wholeness::Holes => Exit::Partial,
    }
}

/// The report line that lists related files that were not copied. `repair` copies only the log.
fn uncopied_files_line(
    session: &Session,
    description: &Recognised,
    snapshots: Option<&Snapshots>,
) -> String {
    let has_archive = session.fs.metadata(&description.store.join("archive.path")).is_ok();
    if description.format == Format::FastLog && has_archive {
        let words = "the archived entries belong to the old log: keep that log to read them";
        return format!("  left       {words}\n");
    }
    let snapshots = snapshots.filter(|_| description.format == Format::EtcdWal);
    snapshots.map_or(String::new(), |snapshots| {
        let files = match session.fs.metadata(&snapshots.dir().join("db")) {
            Ok(_) => "the .snap files and the key-value store db",
            Err(_) => "the .snap files",
        };
        let dir = words::path(snapshots.dir());
        format!(
            "  left out   {files} stay in {dir}: only the log is copied, and the server needs them too\n"
        )
    })
}
