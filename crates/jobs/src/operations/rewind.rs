//! `rewind`: writes a copy of a node as it was before an entry, or without one entry.

use std::path::{Path, PathBuf};

use raftlog_model::change::Losses;
use raftlog_model::{IndexRange, Severity, Verb};
use raftlog_store::OpenOptions;

use crate::advice::grants::step_to_grant;
use crate::advice::installing::{apply_command, flags_from_anywhere};
use crate::advice::names::{beside, new_path};
use crate::advice::{Flag, Locations, Offer, Rank, Spelling, Step, Value, procedure};
use crate::change::{Change, Changed, Grant, Installation};
use crate::exit::Exit;
use crate::failure::rewind::{Attempt, SHOWN_MAX, for_rewind};
use crate::failure::{Failure, Kind, Result, for_store};
use crate::rewind::{Cut, Error, Request, Rewound};
use crate::session::opening::source_at;
use crate::session::{Answer, InPlace, Session, Sources};
use crate::words;

/// What `rewind` is asked to do.
#[derive(Clone, Debug)]
pub struct Rewind {
    /// The data directory, or its backup.
    pub node: PathBuf,
    /// Where the log ends, or which entry is skipped.
    pub cut: Cut,
    /// Whether the operator has given the time of `cut` without a zone.
    pub lacks_zone: bool,
    /// The directory to write. A dry run and a change in place need none.
    pub out: Option<PathBuf>,
    /// Whether the result replaces the node.
    pub in_place: bool,
    /// The losses to which the operator consents.
    pub allowed: Losses,
    /// Earlier backups and snapshots.
    pub base: Vec<PathBuf>,
    /// The id of the node, if its files do not show it.
    pub member: Option<String>,
    /// Whether nothing is written.
    pub dry_run: bool,
    /// Whether the unfinished target of an interrupted run may be replaced.
    pub replaces_partial: bool,
    /// Whether one step stands for all those that copy data back to the cluster.
    pub is_brief: bool,
}

/// Writes the earlier state. If the gate refuses it, the answer has both the result and the failure.
pub fn run(session: &Session, arguments: &Rewind) -> Answer<Rewound> {
    session.answer(|answer| {
        answer.sources = Sources::One(source_at(&arguments.node));
        if arguments.in_place {
            let session =
                session.reach_own_files(&arguments.node, &session.open_options(), Kind::Refused)?;
            return replace_node(&session, arguments, answer);
        }
        write_copy(&session.without_pipe(&arguments.node)?, arguments, answer)
    })
}

/// Runs the job, and writes `out` unless this is a dry run.
fn rewind(session: &Session, arguments: &Rewind, out: Option<&Path>) -> Result<Rewound> {
    let mut request = Request::new(arguments.cut);
    request.bases.clone_from(&arguments.base);
    request.member.clone_from(&arguments.member);
    request.is_in_place = arguments.in_place;
    (request.live, request.scratch) = (session.live_options(), session.scratch_dir());
    let (node, dry_run) = (&arguments.node, arguments.dry_run);
    let target = out.map(|out| session.target(out, arguments.replaces_partial)).transpose()?;
    // The job checks this too, but it knows no --wal-dir, and a dry run gives it no target.
    let sources = session.locations.wal_dirs().chain([node]).filter(|source| source.exists());
    for (source, target) in sources.flat_map(|source| Some(source).zip(target.as_ref())) {
        target.refuse_overlap(source).map_err(|error| for_store(error, &session.context(node)))?;
    }
    let is_locked = |error: &Error| matches!(error, Error::Source(_, error) if error.is_locked());
    let rewound = session.retry_while_locked(is_locked, |lock_timeout| {
        request.open = OpenOptions { lock_timeout, ..session.open_options() };
        let (fs, clock, watch) = (&session.fs, &session.clock, &mut session.watch());
        match target.clone().filter(|_| !dry_run) {
            Some(target) => request.run(fs, clock, node, target, watch),
            None => request.dry_run(fs, clock, node, watch),
        }
    });
    rewound.map_err(|error| for_rewind(error, &Attempt::of(session, arguments)))
}

fn write_copy(session: &Session, arguments: &Rewind, answer: &mut Answer<Rewound>) -> Result<()> {
    let (node, dry_run) = (&arguments.node, arguments.dry_run);
    let rewound = rewind(session, arguments, arguments.out.as_deref())?;
    report(session, arguments, &rewound, answer);
    match arguments.out.as_ref() {
        Some(out) if !dry_run => {
            let mut steps = procedure::steps_of(&rewound.steps, node, &session.locations);
            if let Some((position, installing)) = &rewound.installing
                && let Some(step) = steps.get_mut(*position)
            {
                let apply = apply_command(
                    &Installation::of(&installing.result),
                    &installing.node,
                    installing.fingerprint,
                );
                let apply = apply.flags(flags_from_anywhere(&session.locations, &session.redb));
                step.command = Some(apply.consenting(rewound.losses(), Offer::Alone).into());
            }
            if let Some(first) = rewound.first_alternative {
                steps.iter_mut().skip(first).for_each(|step| step.rank = Rank::Alternative);
            }
            if arguments.is_brief {
                point_to_copy_back(session, arguments, &rewound, &mut steps);
            }
            if rewound.needs_stop {
                steps.push(again_when_stopped(session, out));
            } else if !rewound.replaces_node && session.locations.wal_dirs().next().is_some() {
                let own_log = "Start the copy without --wal-dir, which points to the original log. \
                               The copy has its own log";
                let rank = rewound.first_alternative.map_or(Rank::Main, |_| Rank::Alternative);
                steps.insert(0, Step::say(own_log).ranked(rank));
            }
            answer.next.extend(steps);
            // `apply` gives the files the owner of the node.
            let is_installed_later = rewound.replaces_node && node.is_dir();
            if !is_installed_later && let Some(owner) = rewound.missing_owner {
                answer.grant = step_to_grant(&[Grant::Owner(owner, vec![out.clone()])]);
            }
        }
        Some(_) => answer.next.push(Step::run(session.context(node).without_dry_run())),
        None => {
            let real = session.context(node).without(&["dry-run"]).flag("out", Value::Blank("NEW"));
            answer.next.push(Step::run(real));
        }
    }
    answer.result = Some(rewound);
    Ok(())
}

/// The steps that copy data from the rewound copy of `node` back to its cluster.
pub fn steps_to_copy_back(rewound: &Rewound, node: &Path, locations: &Locations) -> Vec<Step> {
    procedure::steps_of(&rewound.copy_back, node, locations)
}

/// Shows a command that prints the last of the `steps`, which are needed only once the copy runs.
fn point_to_copy_back(
    session: &Session,
    arguments: &Rewind,
    rewound: &Rewound,
    steps: &mut [Step],
) {
    let Some(start) = steps.len().checked_sub(rewound.copy_back.len()) else { return };
    let Some((first, later)) = steps.get_mut(start..).and_then(<[Step]>::split_first_mut) else {
        return;
    };
    let plan = Attempt::of(session, arguments).plan_before(rewound.last_index.0.saturating_add(1));
    let pointer =
        Step::both("then see how to copy data back to the cluster", plan.flags([verbose_flag()]));
    *first = Step { rank: first.rank, ..pointer };
    for step in later {
        step.rank = Rank::Reference;
    }
}

fn verbose_flag() -> Flag {
    Flag { spelling: Spelling::Typed(vec!["-v".into()]), ..Flag::switch("verbose") }
}

fn replace_node(session: &Session, arguments: &Rewind, answer: &mut Answer<Rewound>) -> Result<()> {
    let Some(mut in_place) =
        session.in_place(Verb::Rewind, &arguments.node, arguments.dry_run, answer)?
    else {
        return Ok(());
    };
    if in_place.report_repetition(answer)? {
        return Ok(());
    }
    let (rewound, change) = prepare(session, arguments, &mut in_place)?;
    answer.result = Some(rewound.clone());
    let changed = execute(arguments, &change, &mut in_place).inspect_err(|_| {
        answer.findings = rewound.findings.clone();
    })?;
    report(session, arguments, &rewound, answer);
    in_place.report(changed, change.new_log_path(), answer);
    Ok(())
}

/// Takes `change` to the gate. A dry run then does the same with the directory that the real run would write.
fn execute(arguments: &Rewind, change: &Change, in_place: &mut InPlace<'_>) -> Result<Changed> {
    let allowed = arguments.allowed;
    let (mut changed, _) = in_place.execute(change, allowed)?;
    if arguments.dry_run && in_place.lease.fits_in_memory(&arguments.base) {
        let mut real = arguments.clone();
        real.dry_run = false;
        let rehearsed = in_place
            .rehearse(allowed, |in_memory, in_place| Ok(prepare(in_memory, &real, in_place)?.1))?;
        changed.add_rehearsal(rehearsed);
    }
    Ok(changed)
}

/// Writes the new directory inside the node, and returns the change that installs it.
fn prepare(
    session: &Session,
    arguments: &Rewind,
    in_place: &mut InPlace<'_>,
) -> Result<(Rewound, Change)> {
    let scratch = in_place.scratch()?;
    let mut rewound = rewind(session, arguments, Some(&scratch))?;
    let installation = rewound.install_in(&arguments.node, scratch).map_err(|refusal| {
        let message = format!("{}: {refusal}", words::path(&arguments.node));
        let beside =
            "to read the earlier data, write a copy, and start it isolated from the cluster";
        let before = Flag::new("before", rewound.last_index.0.saturating_add(1).to_string());
        let copy = Attempt::of(session, arguments)
            .with_cut(&arguments.node, before)
            .flag("out", Value::Blank("NEW"));
        let rejoin = "if this node is damaged, let it rejoin the cluster once the other nodes have \
                      elected a leader";
        Failure::new(Kind::Refused, message).hint(rejoin).hints([Step::both(beside, copy)])
    })?;
    let mut change = in_place.change_for(&installation)?;
    change.conditions.clone_from(&rewound.conditions);
    Ok((rewound, change))
}

fn report(session: &Session, arguments: &Rewind, rewound: &Rewound, answer: &mut Answer<Rewound>) {
    let node = &arguments.node;

    let warns = !rewound.warnings.is_empty();
    let worst = rewound.findings.worst().max(warns.then_some(Severity::Warning));
    (answer.is_plan, answer.exit) = (arguments.dry_run, Exit::of_severity(worst));
    answer.findings = rewound.findings.clone();
    // These commands read the entries that the node is about to lose.
    if arguments.in_place && !answer.is_plan {
        return;
    }
    if let Some(index) = rewound.warnings.iter().filter_map(|it| it.before).min() {
        let earlier = Attempt::of(session, arguments).plan_before(index.0);
        answer.next.push(Step::both("choose an earlier rewind point", earlier));
    }
    let is_long =
        |range: &IndexRange| range.count() > SHOWN_MAX as u64 && !rewound.left_out.is_empty();
    if let Some(range) = rewound.left_out_range.filter(is_long) {
        let list = session
            .context(node)
            .on_path(Verb::Inspect)
            .switch("entries")
            .flag("index", format!("{}..", range.first()));
        let rank = if answer.is_plan { Rank::Main } else { Rank::Reference };
        answer.next.push(Step::run(list).ranked(rank));
    }
}

/// The same command without `--live`, and with a target beside `out`.
fn again_when_stopped(session: &Session, out: &Path) -> Step {
    let again = session
        .context(out)
        .without(&["out", "live", "pause"])
        .flag("out", new_path(&beside(out), ".stopped"));
    Step::both("to replace the node, stop the server, and rewind again", again)
}

impl<'a> Attempt<'a> {
    fn of(session: &Session, arguments: &'a Rewind) -> Attempt<'a> {
        Attempt {
            cut: arguments.cut,
            lacks_zone: arguments.lacks_zone,
            member: arguments.member.as_deref(),
            ..Attempt::to_rebuild(
                session.context(&arguments.node),
                &arguments.base,
                session.scratch_dir(),
            )
        }
    }
}
