//! Writes the new log, reports it, and decides whether it should replace the old one.

use std::path::Path;

use crate::change::Installation;
use crate::commands::repair::{Arguments, opening};
use crate::model::change::Losses;
use crate::model::remedy::{Advice, Lost, Remedy};
use crate::repair::{Repair, Repaired, Request, Wholeness};
use crate::rewind::Rescue;
use crate::store::salvage::Salvage;
use crate::store::snapshots::{corrects_state, is_hashicorp_format};
use crate::store::{DamagedStore, Format, OpenOptions, Recognised, Snapshots};
use crate::ui::errors;
use crate::ui::failure::{Kind, Result};
use crate::ui::finding_parts::remedy_in_full;
use crate::ui::opening::source_of;
use crate::ui::remedy;
use crate::ui::report::repaired::Outcome;
use crate::ui::report::table::detail;
use crate::ui::report::{Exit, Sources, repaired, words};
use crate::ui::rescue::{self, Rebuild};
use crate::ui::session::{Answer, Session};
use crate::ui::step::Step;
use crate::verify;

const TORN_END: &str = "Unless a crash or a power cut interrupted the last write, the log may have lost \
                        acknowledged entries or a vote: if the cluster has other voters, let this node \
                        rejoin instead";

/// A new log, and what is to become of it.
pub(super) struct NewLog {
    /// The source, which stays locked.
    pub damaged: DamagedStore,
    pub verdict: Verdict,
    /// The rewind that keeps more of the node, if there is one.
    pub rebuild: Option<Rebuild>,
}

pub(super) enum Verdict {
    /// The old log needs no repair.
    Unneeded,
    /// It should replace the old log.
    Install(Replacement),
    /// It lacks entries, but no other node has them.
    LastResort(Replacement),
    /// It is for reading only: the node must get a new log from its cluster.
    Rejoin,
    /// Nothing shows that the node may go on with it.
    Unsafe,
    /// The node needs another remedy, which has these steps.
    Other(Vec<Step>),
}

pub(super) struct Replacement {
    pub installation: Installation,
    /// What the operator must know before, about what is lost.
    pub warnings: Vec<Step>,
    /// The sentence before the command, if the operator may prefer a backup.
    pub choice: Option<String>,
    /// What the operator must observe when starting the server.
    pub conditions: Vec<String>,
}

/// Writes the new log to `out`, unless this is a dry run, and reports it in `answer`.
pub(super) fn write(
    session: &Session,
    arguments: &Arguments,
    out: &Path,
    answer: &mut Answer<Outcome>,
) -> Result<NewLog> {
    let (path, dry_run) = (&arguments.source, arguments.target_args.dry_run);
    let options = OpenOptions { format: arguments.from, ..session.open_options() };
    let damaged = opening::open(session, arguments, &options, &mut answer.sources)?;
    let DamagedStore { salvage, description, snapshots, .. } = &damaged;
    let mut request = Request::of(&damaged, &options.redb);
    request.dry_run = dry_run;
    let source = source_of(description);
    session.print_evidence(&source);
    let prints_stream = false;
    session.warn_of_lock(description, prints_stream);
    answer.sources = Sources::One(source);
    let for_output =
        |rebuild: Rebuild| if arguments.in_place { rebuild } else { rebuild.into_copy() };
    let target = session.target(out, arguments.target_args.yes)?;
    let repaired = request.run(&session.fs, &session.clock, target, &mut session.watch());
    let repaired = repaired.map_err(|error| {
        let mut failure = errors::for_repair(error, &session.context(path).of(description));
        if failure.kind == Kind::Damaged {
            let advice = request.without_log(session.fs.as_ref());
            if let Some(steps) = steps_without_log(&advice) {
                failure.hints = steps;
            }
            if let Some(rebuild) = Rebuild::instead_of(session, &advice).map(for_output) {
                failure.hints = rebuild.before(std::mem::take(&mut failure.hints));
                answer.rebuilds.push(rebuild);
            }
            failure.advice = Some(advice);
        }
        failure
    })?;
    let usual = verdict_on(out, &damaged, &request, &repaired);
    let Repaired { repair, findings, advice, account, .. } = repaired;
    // A corrected snapshot may hold what the log lacks, so it comes before any remedy for that.
    let may_correct = (advice.is_some() || !repair.is_needed())
        && findings.iter().any(|it| it.remedy().is_some_and(corrects_state));
    let correction = may_correct.then(|| advice_of_verify(session, path)).flatten();
    let correction = correction.filter(|it| corrects_state(&it.remedy));
    let advice = advice.filter(|_| correction.is_none());
    // The copy of an intact log that breaks a rule of Raft breaks the same rule.
    let is_unsound = advice.is_none() && repair.wholeness() == Wholeness::Unsound;
    let inherited =
        correction.or_else(|| is_unsound.then(|| advice_of_verify(session, path)).flatten());
    let without_new_log = match &inherited {
        Some(advice) => Some(remedy_in_full(advice)),
        None => advice.as_ref().and_then(steps_without_log),
    };
    (answer.findings, answer.advice) = (findings, inherited.or(advice.clone()));
    let (from, to) =
        (path.to_string_lossy(), if arguments.in_place { path } else { out }.to_string_lossy());
    // After a swap, `verify` has the advice for the files beside the log.
    let beside = rescue::costly_advice(&answer.findings).filter(|_| !repair.is_needed());
    let costly = answer.advice.as_ref().or(beside);
    let rebuild =
        costly.and_then(|it| best_rebuild(session, description, &repair, it)).map(for_output);
    let is_replaced = rebuild.as_ref().is_some_and(|it| it.surely_keeps().is_some());
    // The report no longer has the last resort, so the steps must.
    let last_resort = advice.as_ref().filter(|_| is_replaced && repair.rejoin);
    let without_new_log = without_new_log.or(last_resort.map(remedy_in_full));
    let outcome = (&repair, &account, advice.as_ref().filter(|_| !is_replaced));
    answer.text = repaired::text_with_advice(&from, &to, outcome, &answer.findings, session.out);
    if let Some(((verdict, rest), rebuild)) = answer.text.split_once('\n').zip(rebuild.as_ref()) {
        answer.text = format!("{verdict}\n{}{rest}", detail("first", &rebuild.pointer()));
    }
    let left_beside = snapshots.as_ref().filter(|_| !arguments.in_place);
    answer.text.push_str(&uncopied_files_line(session, description, left_beside));
    answer.is_plan = dry_run;
    answer.exit = if account.is_settled() {
        exit_of_repair(&repair, salvage.as_ref())
    } else {
        Exit::Partial
    };
    answer.result = Some(Outcome::new(repair, account));
    Ok(NewLog { verdict: without_new_log.map_or(usual, Verdict::Other), rebuild, damaged })
}

/// The new log replaces the old one in two cases: if it is complete, or if it depends on snapshots or a
/// database next to the source. `verify` looks for those files only next to the log that it checks.
fn verdict_on(
    out: &Path,
    damaged: &DamagedStore,
    request: &Request<'_>,
    repaired: &Repaired,
) -> Verdict {
    let DamagedStore { description, snapshots, .. } = damaged;
    let Repaired { repair, advice, needs_new_log, .. } = repaired;
    if *needs_new_log {
        return Verdict::Rejoin;
    }
    if !repair.is_needed() {
        return Verdict::Unneeded;
    }
    let mut installation = Installation::of(out);
    installation.losses = repaired.losses();
    let unusable =
        snapshots.iter().flat_map(|all| repair.set_aside.iter().map(|name| all.dir().join(name)));
    installation.set_aside = unusable.collect();
    let mut warnings = loss_of_swap(repair, advice.as_ref())
        .unwrap_or_else(|| Vec::from_iter(loss_of_older_state(description, repair)));
    let is_in_doubt = repaired.account.torn_end && !repair.misses_entries();
    warnings.extend(is_in_doubt.then(|| Step::say(TORN_END)));
    let after_leader = advice
        .as_ref()
        .filter(|it| it.remedy == Remedy::StartAfterLeader { has_other_voters: true });
    let conditions = match after_leader {
        Some(advice) => remedy_in_full(advice).into_iter().filter_map(|step| step.say).collect(),
        None => unless_grown(installation.losses),
    };
    let is_recommended = request.should_be_replaced(repair) || after_leader.is_some();
    let gives_up = advice.as_ref().is_some_and(|it| it.remedy == Remedy::RestoreOrContinue);
    let what = match (repair.misses_entries(), repair.unchecked) {
        (true, _) => "the missing entries",
        (false, 0) => "the vote",
        (false, _) => "the data that was overwritten with zeros",
    };
    let choice = (gives_up || !is_recommended)
        .then(|| format!("to continue without {what}, stop the server and run"));
    let replacement = Replacement { installation, warnings, choice, conditions };
    match (is_recommended, request.is_last_resort(repair)) {
        (true, _) => Verdict::Install(replacement),
        (false, true) => Verdict::LastResort(replacement),
        (false, false) => Verdict::Unsafe,
    }
}

/// The condition for starting a node that goes on by itself after these `losses`.
pub(super) fn unless_grown(losses: Losses) -> Vec<String> {
    let condition = "The lost entries may have added servers to the cluster. If this cluster has \
                     other voters, do NOT start this node, because it could elect itself leader \
                     and erase their logs: let it rejoin as a new member";
    Vec::from_iter((losses.beyond(Losses::VOTE) != Losses::NONE).then(|| condition.to_owned()))
}

/// The remedy that only the whole directory shows.
fn advice_of_verify(session: &Session, path: &Path) -> Option<Advice> {
    let mut request = verify::Request::default();
    request.open = session.open_options();
    let start = request.run(&session.fs, &session.clock, path, &mut session.watch()).start?;
    start.advice.filter(|it| !matches!(it.remedy, Remedy::Repair(_)))
}

/// The rewind of the source, or that of the new log if it keeps more.
fn best_rebuild(
    session: &Session,
    description: &Recognised,
    repair: &Repair,
    advice: &Advice,
) -> Option<Rebuild> {
    let of_source = Rebuild::instead_of(session, advice);
    let better = Rescue::after_repair(description, repair, advice)
        .filter(|new| of_source.as_ref().is_none_or(|old| !old.keeps_as_much_as(new)));
    better.map(|rescue| Rebuild::after_repair(advice, rescue)).or(of_source)
}

/// What a node lacks once the new log is in place. `None` if it has every entry, or a snapshot of it.
fn loss_of_swap(repair: &Repair, advice: Option<&Advice>) -> Option<Vec<Step>> {
    let from = |lost: &Lost| match lost {
        Lost::Range(range) => Some(range.first()),
        Lost::After(last) => last.next(),
        _ => None,
    };
    let first = advice.and_then(|it| it.lost.iter().filter_map(from).min());
    let loss = match first {
        Some(first) => vec![
            Step::say(format!(
                "Installing the new log loses any writes that are missing from entry {first} \
                 onwards"
            )),
            Step::say(format!(
                "A backup contains some of those writes only if it extends to entry {first}"
            )),
        ],
        None if repair.covered_by_snapshot => return None,
        None => vec![Step::say(
            "After the new log is installed, this node will not have the missing entries",
        )],
    };
    repair.misses_entries().then_some(loss)
}

/// A log whose term and vote are from an earlier time may lack the entries since then too, although
/// nothing shows a gap. A state file would have their writes.
fn loss_of_older_state(description: &Recognised, repair: &Repair) -> Option<Step> {
    let has_state_file = description.server().is_some_and(|it| it.files.state_file.is_some());
    let is_older = repair.has_older_state() && is_hashicorp_format(description.format);
    (is_older && !has_state_file).then(|| {
        Step::say(
            "The new log has an older state, so acknowledged writes after that state may be lost",
        )
    })
}

/// The steps of a remedy that does without the new log, and has commands of its own.
fn steps_without_log(advice: &Advice) -> Option<Vec<Step>> {
    let has_commands = match &advice.remedy {
        Remedy::Procedure(procedure) => procedure.is_local && procedure.because.is_some(),
        remedy => matches!(remedy, Remedy::StartOnSnapshot(..)),
    };
    has_commands.then(|| remedy::hints(advice))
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
