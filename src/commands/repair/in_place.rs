//! `repair --in-place`: carries out the option that `verify` prints.

use crate::assess::{self, Assessment, Error, Fix, Fixed, Means, Need, Voters};
use crate::commands::compare;
use crate::commands::repair::{Arguments, new_log, opening};
use crate::commands::rewind::{self, Rewind};
use crate::commands::verify::failure_of;
use crate::model::remedy::Loss;
use crate::repair::Repaired;
use crate::rewind::Rewound;
use crate::ui::changing::{self, InPlace};
use crate::ui::errors;
use crate::ui::failure::{Failure, Kind, Result};
use crate::ui::finding_parts::without_planned;
use crate::ui::later_writes;
use crate::ui::opening::source_found;
use crate::ui::options::{Options, base_flags};
use crate::ui::report::repaired::{self, Heading, Outcome};
use crate::ui::report::{Exit, Sources, bases, findings, rewound, words};
use crate::ui::session::{Answer, Session, exit_for_severity};
use crate::ui::step::Step;

pub(super) fn repair(
    session: &Session,
    arguments: &Arguments,
    answer: &mut Answer<Outcome>,
) -> Result<()> {
    let (path, request) = (&arguments.source, arguments.request(session));
    let Some(mut in_place) = session.in_place("repair", path, request.dry_run, answer)? else {
        return Ok(());
    };
    let (fs, clock) = (&session.fs, &session.clock);
    let mut assessment = request.run(fs, clock, path, &mut session.watch());
    if let Some(exit) = session.interruption.exit() {
        return Err(Failure::cancelled(Some(exit)));
    }
    answer.sources = Sources::One(source_found(path, assessment.report.found.as_ref()));
    let chosen = request.choose(&mut assessment, fs, clock, path, &mut session.watch());
    let options = Options::new(&assessment, &request, path);
    let fix = chosen.map_err(|error| failure(session, arguments, options, None, error))?;
    let InPlace { lease, origin, .. } = &mut in_place;
    let done = request.carry_out(&fix, lease, origin, path, &mut session.watch());
    match done {
        Ok(fixed) => report(session, &in_place, options, fixed, answer),
        Err(error) => {
            if matches!(error, Error::Consent(_) | Error::Needs(_)) {
                report_plan(session, options, &fix, answer);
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
    let (node, paint) = (options.path.to_string_lossy(), session.out);
    if let Some(repaired) = &fixed.repaired {
        let heading = Heading::Verdict { source: &node, out: &node, pointer: None };
        show_repaired(session, heading, repaired, answer);
    } else if let Some(rewound) = fixed.rewound {
        answer.text = rewound::text(&rewound, options.path, paint);
        answer.findings = rewound.findings;
    }
    match fixed.changed {
        Some(changed) => in_place.report(changed, fixed.new_log.as_deref(), answer),
        None => report_unchanged(session, options, answer),
    }
    if let Some(saved) = &fixed.later_writes {
        answer.next.steps(later_writes::repeating(saved));
    }
    // The report on a new log has its own lines about the bases.
    if fixed.repaired.is_none() {
        for base in &fixed.unused_bases {
            let tried =
                options.assessment.bases().iter().find(|it| it.path == base.to_string_lossy());
            let unused = tried.and_then(|it| it.unused.as_ref());
            let reason = unused.map_or("the chosen option does not need it", |it| &it.reason);
            answer.text += &bases::unused_line(&base.to_string_lossy(), reason);
        }
    }
}

fn show_repaired(
    session: &Session,
    heading: Heading<'_>,
    repaired: &Repaired,
    answer: &mut Answer<Outcome>,
) {
    let Repaired { repair, account, findings, advice, .. } = repaired;
    answer.text = repaired::report(heading, repair, account, None, findings, session.out);
    (answer.findings, answer.advice) = (findings.clone(), advice.clone());
    answer.result = Some(Outcome::new(repair.clone(), account.clone()));
}

/// For a node that is best started as it is.
fn report_unchanged(session: &Session, options: Options<'_>, answer: &mut Answer<Outcome>) {
    let Assessment { report, status, .. } = options.assessment;
    let (node, paint) = (words::path(options.path), session.out);
    let why = if report.findings.is_sound() || options.steps().is_empty() {
        "there is nothing to repair"
    } else {
        "no repair keeps more than a start"
    };
    answer.text = format!("{}  {node}: {why}, so nothing was changed\n", paint.good("done"));
    answer.exit = exit_for_severity(report.findings.worst(), false);
    answer.is_plan = options.request.dry_run;
    if answer.exit != Exit::Ok {
        answer.text +=
            &findings::text(&without_planned(options.assessment, &options.steps()), paint);
    }
    let may_lose =
        options.assessment.recommended().is_some_and(|it| it.loss.loses != Loss::Nothing);
    let is_contradicted =
        options.assessment.repaired().is_some_and(|it| it.account.is_contradicted());
    if is_contradicted || (may_lose && *status != assess::Status::Ok) {
        answer.exit = answer.exit.more_serious(Exit::Warnings);
    }
    answer.findings = report.findings.clone();
    answer.next.steps(options.steps());
}

/// Shows what the assessment has found out about an option that was not carried out.
fn report_plan(session: &Session, options: Options<'_>, fix: &Fix, answer: &mut Answer<Outcome>) {
    match (&fix.means, options.assessment.repaired()) {
        (Means::Rebuild(rebuild), _) => {
            if let Some(planned @ Rewound { findings, .. }) = &rebuild.planned {
                answer.text = rewound::refused_text(planned, session.out);
                answer.findings = findings.clone();
            }
        }
        // The log is intact, but older than the backup.
        (Means::None, Some(repaired)) if fix.backup.is_some() && !repaired.repair.is_needed() => {}
        (Means::Salvage | Means::None, Some(repaired)) => {
            show_repaired(session, Heading::Refused, repaired, answer);
        }
        _ => {}
    }
    new_log::recommend(options, answer);
}

fn failure(
    session: &Session,
    arguments: &Arguments,
    options: Options<'_>,
    fix: Option<&Fix>,
    error: Error,
) -> Box<Failure> {
    let (context, node) = (session.context(options.path), words::path(options.path));
    let refusal = |why: &str| Failure::new(Kind::Refused, format!("{node} was not changed: {why}"));
    let mut failure = match error {
        Error::Unchecked(problem) => failure_of(*problem, None, &context),
        Error::Consent(losses) => {
            let reasons = fix.into_iter().flat_map(|fix| options.reasons(fix));
            changing::loss_failure(losses, &context)
                .hints(options.before_recommended())
                .hints(reasons)
                .hints([changing::step_to_accept(losses, &context)])
        }
        Error::Needs(_) if let Some(steps) = compare::steps_without_leader(session, options) => {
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
            .command(context.on_path("verify"))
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
        Error::Repair(error) => errors::for_repair(error, &context),
        Error::Convert(error) => errors::for_migrate(error, &context).0,
        Error::Rewind(error) => {
            let given = Rewind::rebuilding(options.path, &arguments.known.base);
            rewind::failure(session, &given, error)
        }
        Error::Change(error) => changing::refusal(error, &context),
        other => Failure::new(Kind::Internal, other.to_string()),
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
        let mut statement = base_flags(&arguments.known.base);
        statement.extend(arguments.known.sole_voter.then_some(" --sole-voter"));
        failure.hints.insert(
            0,
            Step::both(
                "if you cannot free space, write the result to DIR on another disk, and follow the \
                 steps that this prints",
                format!("{} --out DIR/repaired{statement}", context.on_path("repair")),
            ),
        );
    }
    failure
}
