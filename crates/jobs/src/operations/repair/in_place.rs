//! `repair --in-place`: carries out the option that `verify` prints.

use raftlog_model::remedy::Loss;
use raftlog_model::{Findings, Verb};

use crate::advice::findings::without_planned;
use crate::advice::{Options, Step, Value, later_writes};
use crate::assess::{self, Assessment, Error, Fix, Fixed, Means, Need, Voters};
use crate::exit::Exit;
use crate::failure::change::{for_gate, loss_failure};
use crate::failure::rewind::{Attempt, for_rewind};
use crate::failure::{Failure, Kind, Result, for_migrate, for_repair, for_verify};
use crate::operations::repair::{Outcome, Repair, new_log, opening};
use crate::recover::steps::steps_without_leader;
use crate::repair::Repaired;
use crate::rewind::Rewound;
use crate::session::opening::source_found;
use crate::session::{Answer, InPlace, Session, Sources};
use crate::words;

/// The new files of an option.
pub enum Made {
    /// A log with the entries that could be saved.
    Log(Box<Repaired>),
    /// A data directory that was rebuilt from an earlier state.
    Directory(Box<Rewound>),
}

/// A node that is best started as it is.
pub struct Unchanged {
    /// Whether it has faults for which there are steps.
    pub has_faults: bool,
    /// Its findings if any is serious, without the steps that the answer has.
    pub findings: Findings,
}

pub(super) fn repair(
    session: &Session,
    arguments: &Repair,
    answer: &mut Answer<Outcome>,
) -> Result<()> {
    let (path, request) = (&arguments.source, arguments.request(session));
    let Some(mut in_place) = session.in_place(Verb::Repair, path, request.dry_run, answer)? else {
        return Ok(());
    };
    let (fs, clock) = (&session.fs, &session.clock);
    let mut assessment = request.run(fs, clock, path, &mut session.watch());
    if let Some(exit) = session.signal_exit() {
        return Err(Failure::cancelled(Some(exit)));
    }
    answer.sources = Sources::One(source_found(path, assessment.report.found.as_ref()));
    let chosen = request.choose(&mut assessment, fs, clock, path, &mut session.watch());
    let options = Options::new(&assessment, &request, path, &session.locations);
    let fix = chosen.map_err(|error| failure(session, arguments, options, None, error))?;
    let InPlace { lease, origin, .. } = &mut in_place;
    let done = request.carry_out(&fix, lease, origin, path, &mut session.watch());
    match done {
        Ok(fixed) => report(session, &in_place, options, fixed, answer),
        Err(error) => {
            if matches!(error, Error::Consent(_) | Error::Needs(_)) {
                report_plan(options, &fix, answer);
            }
            return Err(failure(session, arguments, options, Some(&fix), error));
        }
    }
    Ok(())
}

fn report(
    session: &Session,
    in_place: &InPlace<'_>,
    options: Options<'_>,
    fixed: Fixed,
    answer: &mut Answer<Outcome>,
) {
    let mut unused_bases = Vec::new();
    if fixed.repaired.is_none() {
        for base in fixed.unused_bases {
            let tried =
                options.assessment.bases().iter().find(|it| it.path == base.to_string_lossy());
            let unused = tried.and_then(|it| it.unused.as_ref());
            let reason = unused.map_or("the chosen option does not need it", |it| &it.reason);
            unused_bases.push((base, reason.to_owned()));
        }
    }
    let made = match (fixed.repaired, fixed.rewound) {
        (Some(repaired), _) => Some(new_log(repaired, answer)),
        (None, Some(rewound)) => Some(new_directory(rewound, answer)),
        (None, None) => None,
    };
    let mut unchanged = None;
    match fixed.changed {
        Some(changed) => in_place.report(changed, fixed.new_log.as_deref(), answer),
        None => unchanged = Some(report_unchanged(session, options, answer)),
    }
    answer.next.extend(fixed.later_writes.iter().flat_map(later_writes::repeating));
    answer.result = Some(Outcome::InPlace { made, unchanged, unused_bases });
}

fn new_log(repaired: Repaired, answer: &mut Answer<Outcome>) -> Made {
    answer.findings = repaired.findings.clone();
    answer.remedies.advice.clone_from(&repaired.advice);
    Made::Log(Box::new(repaired))
}

fn new_directory(rewound: Rewound, answer: &mut Answer<Outcome>) -> Made {
    answer.findings = rewound.findings.clone();
    Made::Directory(Box::new(rewound))
}

/// For a node that is best started as it is.
fn report_unchanged(
    session: &Session,
    options: Options<'_>,
    answer: &mut Answer<Outcome>,
) -> Unchanged {
    let Assessment { report, status, .. } = options.assessment;
    let steps = options.steps();
    let mut unchanged = Unchanged {
        has_faults: !report.findings.is_sound() && !steps.is_empty(),
        findings: Findings::default(),
    };
    answer.exit = Exit::of_findings(&report.findings);
    answer.is_plan = options.request.dry_run;
    if answer.exit != Exit::Ok {
        unchanged.findings = without_planned(options.assessment, &steps, &session.locations);
    }
    let may_lose =
        options.assessment.recommended().is_some_and(|it| it.loss.loses != Loss::Nothing);
    let is_contradicted =
        options.assessment.repaired().is_some_and(|it| it.account.is_contradicted());
    if is_contradicted || (may_lose && *status != assess::Status::Ok) {
        answer.exit = answer.exit.more_serious(Exit::Warnings);
    }
    answer.findings = report.findings.clone();
    answer.next.extend(steps);
    unchanged
}

/// Reports what the assessment has found out about an option that was not carried out.
fn report_plan(options: Options<'_>, fix: &Fix, answer: &mut Answer<Outcome>) {
    let made = match (&fix.means, options.assessment.repaired()) {
        (Means::Rebuild(rebuild), _) => {
            rebuild.planned.clone().map(|planned| new_directory(planned, answer))
        }
        // The log is intact, but older than the backup.
        (Means::None, Some(repaired)) if fix.backup.is_some() && !repaired.repair.is_needed() => {
            None
        }
        (Means::Salvage | Means::None, Some(repaired)) => Some(new_log(repaired.clone(), answer)),
        _ => None,
    };
    answer.result = made.map(Outcome::Refused);
    new_log::recommend(options, answer);
}

fn failure(
    session: &Session,
    arguments: &Repair,
    options: Options<'_>,
    fix: Option<&Fix>,
    error: Error,
) -> Box<Failure> {
    let (context, node) = (session.context(options.path), words::path(options.path));
    let refusal = |why: &str| Failure::new(Kind::Refused, format!("{node} was not changed: {why}"));
    let mut failure = match error {
        Error::Unchecked(problem) => for_verify(*problem, None, &context),
        Error::Consent(losses) => {
            let reasons = fix.into_iter().flat_map(|fix| options.reasons(fix));
            loss_failure(losses, &context)
                .hints(options.before_recommended())
                .hints(reasons)
                .hints([context.step_to_accept(losses)])
        }
        Error::Needs(_) if let Some(steps) = steps_without_leader(session, options) => {
            refusal("it needs a leader, but its bases cannot elect one as they are").hints(steps)
        }
        Error::Needs(fix) => {
            let needs =
                |need| options.assessment.better_options().any(|it| it.needs.contains(&need));
            let why = match options.assessment.voters {
                Voters::Several if fix.kind == assess::Kind::Rejoin => {
                    "its cluster has other voters, so the node must get a new log from them"
                }
                _ if needs(Need::SoleVoter) => "its files do not show whether it is the sole voter",
                _ if needs(Need::Base) => "it can be rebuilt only with a backup",
                _ => "the fix requires your decision, a backup or another program",
            };
            refusal(why).hints(options.steps().into_iter().filter(Step::is_main))
        }
        Error::NoOption => {
            let what = match &arguments.remedy {
                Some(name) => format!("--remedy {} does not apply to it", words::escaped(name)),
                None => "raftlog cannot fix it automatically".to_owned(),
            };
            Failure::new(
                Kind::Refused,
                format!("{node} has errors, but {what}; nothing was changed"),
            )
            .command(context.on_path(Verb::Verify))
        }
        Error::Member(_) => refusal(&words::escaped(&error.to_string()))
            .hint("use --member ID to specify the id that no other node uses"),
        Error::NoIntactCopy => refusal(&error.to_string())
            .hint("give an earlier backup or saved snapshot that includes the entry"),
        Error::Base { .. } => refusal(&words::escaped_except_backslashes(&error.to_string()))
            .hint("give a backup or another node of this cluster, or leave out --base"),
        Error::OtherVoters => refusal(&error.to_string())
            .hint("let the node rejoin the cluster once the other nodes have elected a leader"),
        Error::Open(error) => opening::failure(session, arguments, *error),
        Error::Repair(error) => for_repair(error, &context),
        Error::Convert(error) => for_migrate(error, &context).0,
        Error::Rewind(error) => for_rewind(
            error,
            &Attempt::to_rebuild(context.clone(), &arguments.bases, session.scratch_dir()),
        ),
        Error::Change(error) => for_gate(error, &context),
    };
    let Some(fix) =
        fix.filter(|fix| failure.kind == Kind::NoSpace && fix.kind != assess::Kind::Files)
    else {
        return failure;
    };
    // Only a single file can wait on another disk while its replacement is installed.
    let log = options.assessment.trial.as_ref().map(|trial| &trial.description.store);
    if fix.kind != assess::Kind::NewLog || log.is_some_and(|log| session.fs.list(log).is_ok()) {
        let say = "if you cannot free space, copy the data directory to a larger disk with `cp -a`, repair the \
            copy, and run the server on the copy";
        failure.hints.insert(0, Step::say(say));
    } else {
        let elsewhere = context
            .on_path(Verb::Repair)
            .flag("out", Value::Blank("DIR/repaired"))
            .flag_for_each("base", &arguments.bases);
        failure.hints.insert(
            0,
            Step::both(
                "if you cannot free space, write the result to DIR on another disk, and follow the \
                 steps that this prints",
                elsewhere.switch_if(arguments.is_sole_voter, "sole-voter"),
            ),
        );
    }
    failure
}
