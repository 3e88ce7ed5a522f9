//! `rewind`: writes a copy of a node as it was before an entry, or without one entry.

use std::path::{Path, PathBuf};

use clap::{ArgGroup, Args};

use crate::change::{Change, Changed};
use crate::inspect::UtcTime;
use crate::model::{IndexRange, LogIndex, Severity};
use crate::rewind::{Cut, Error, Refusal, Request, Rewound};
use crate::store::OpenOptions;
use crate::ui::changing::InPlace;
use crate::ui::failure::{Failure, Kind, Result};
use crate::ui::flags::{LiveArgs, LossArgs, StoreArgs, TargetArgs};
use crate::ui::keys::for_source;
use crate::ui::opening::source_at;
use crate::ui::quote::{new_path, quoted, quoted_path};
use crate::ui::report::rewound::{SHOWN_MAX, refused_text, text};
use crate::ui::report::{Exit, Paint, Sources, words};
use crate::ui::session::{Answer, Session, chown_command, exit_for_severity};
use crate::ui::shared_flags::{self, Shared};
use crate::ui::step::{self, Rank, Step};
use crate::ui::when::When;
use crate::ui::{errors, location, remedy};
use crate::vfs::Clock;

#[derive(Clone, Debug, Args)]
#[command(group = ArgGroup::new("cut").args(["before", "until", "skip"]).required(true))]
#[command(override_usage = "raftlog rewind [OPTIONS] <--before N|--until TIME|--skip N> <NODE>")]
pub struct Rewind {
    /// A data directory or a backup of Dkron, Consul, Nomad, Vault, OpenBao or etcd
    pub node: PathBuf,
    #[arg(long, shared = shared_flags::BEFORE)]
    pub before: Option<u64>,
    #[arg(long, shared = shared_flags::UNTIL, value_parser = When::of, allow_hyphen_values = true)]
    pub until: Option<When>,
    /// Replace this entry with a no-op; keep the members and all later entries
    #[arg(long, value_name = "INDEX")]
    pub skip: Option<u64>,
    #[arg(long, shared = shared_flags::OUT, required_unless_present_any = ["dry_run", "in_place"])]
    pub out: Option<PathBuf>,
    #[arg(long, shared = shared_flags::IN_PLACE, conflicts_with_all = ["out", "live"])]
    pub in_place: bool,
    #[command(flatten)]
    pub loss: LossArgs,
    #[arg(long, shared = shared_flags::BASE)]
    pub base: Vec<PathBuf>,
    #[arg(long, shared = shared_flags::MEMBER, conflicts_with = "skip")]
    pub member: Option<String>,
    #[command(flatten)]
    pub target_args: TargetArgs,
    #[command(flatten)]
    pub live: LiveArgs,
    #[command(flatten)]
    pub store: StoreArgs,
}

impl Rewind {
    /// For the hints of `repair --in-place`.
    pub(super) fn rebuilding(node: &Path, base: &[PathBuf]) -> Rewind {
        let (until, skip, out, loss, member, live, store) = Default::default();
        Rewind {
            node: node.to_owned(),
            before: None,
            base: base.to_vec(),
            in_place: true,
            target_args: TargetArgs { dry_run: false, yes: false },
            until,
            skip,
            out,
            loss,
            member,
            live,
            store,
        }
    }
}

pub fn run(session: &Session, arguments: &Rewind) -> Result<Exit> {
    let cut = cut(session, arguments)?;
    session.run("rewind", |answer| {
        answer.sources = Sources::One(source_at(&arguments.node));
        if arguments.in_place {
            let session =
                session.reach_own_files(&arguments.node, &session.open_options(), Kind::Refused)?;
            return replace_node(&session, arguments, cut, answer);
        }
        write_copy(&session.without_pipe(&arguments.node)?, arguments, cut, answer)
    })
}

/// Runs the job, and writes `out` unless this is a dry run.
fn rewind(session: &Session, arguments: &Rewind, cut: Cut, out: Option<&Path>) -> Result<Rewound> {
    let mut request = Request::new(cut);
    request.bases.clone_from(&arguments.base);
    request.member.clone_from(&arguments.member);
    request.is_in_place = arguments.in_place;
    (request.live, request.scratch) = (session.live_options(), session.scratch_dir());
    let (node, TargetArgs { dry_run, yes }) = (&arguments.node, arguments.target_args);
    let target = out.map(|out| session.target(out, yes)).transpose()?;
    // The job checks this too, but it knows no --wal-dir, and a dry run gives it no target.
    let sources = session.flags.wal_dir.iter().chain([node]).filter(|source| source.exists());
    for (source, target) in sources.flat_map(|source| Some(source).zip(target.as_ref())) {
        target
            .refuse_overlap(source)
            .map_err(|error| errors::for_store(error, &session.context(node)))?;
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
    rewound.map_err(|error| failure(session, arguments, error))
}

fn write_copy(
    session: &Session,
    arguments: &Rewind,
    cut: Cut,
    answer: &mut Answer<Rewound>,
) -> Result<()> {
    let (node, dry_run) = (&arguments.node, arguments.target_args.dry_run);
    let rewound = rewind(session, arguments, cut, arguments.out.as_deref())?;
    report(session, arguments, &rewound, answer);
    match arguments.out.as_ref() {
        Some(out) if !dry_run => {
            let mut steps = remedy::steps_of(&rewound.steps, node);
            if let Some(command) =
                rewound.apply_step.and_then(|at| steps.get_mut(at)?.command.as_mut())
            {
                command.push_str(&session.flags_of_apply(rewound.losses()));
            }
            if let Some(first) = rewound.first_alternative {
                steps.iter_mut().skip(first).for_each(|step| step.rank = Rank::Alternative);
                let warning = "the next step does not start the copy. If you start it, give it other \
                    ports and keep it from joining the cluster, or the cluster can lose data";
                if session.out.is_brief {
                    answer.text += &format!("{} {warning}\n", session.out.warning("warning:"));
                }
            }
            if session.out.is_brief {
                point_to_copy_back(session, arguments, &rewound, &mut steps);
            }
            if rewound.needs_stop {
                steps.push(again_when_stopped(session, out));
            } else if !rewound.replaces_node && !session.flags.wal_dir.is_empty() {
                let own_log = "Start the copy without --wal-dir, which points to the original log. \
                               The copy has its own log";
                let rank = rewound.first_alternative.map_or(Rank::Main, |_| Rank::Alternative);
                steps.insert(0, Step::say(own_log).ranked(rank));
            }
            answer.next.steps(steps);
            // `apply` gives the files the owner of the node.
            let is_installed_later = rewound.replaces_node && node.is_dir();
            if !is_installed_later {
                answer.chown = rewound.missing_owner.map(|owner| chown_command(owner, out));
            }
        }
        Some(_) => answer.next.push(session.context(node).without_dry_run()),
        None => {
            answer.next.push(session.context(node).without(&["dry-run"]).rerun_with("--out NEW"))
        }
    }
    if dry_run && !session.out.is_brief {
        let steps = remedy::steps_of(&rewound.copy_back, node);
        answer.text += &step::block("copy back:", &steps, Paint::PLAIN);
    }
    answer.result = Some(rewound);
    Ok(())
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
    let cut = format!("--before {}", rewound.last_index.0.saturating_add(1));
    let command = instead(session, arguments, &arguments.node, &cut) + " -v";
    first.in_text =
        Some(Box::new(Step::both("then see how to copy data back to the cluster", command)));
    for step in later {
        step.rank = Rank::Reference;
    }
}

fn replace_node(
    session: &Session,
    arguments: &Rewind,
    cut: Cut,
    answer: &mut Answer<Rewound>,
) -> Result<()> {
    let Some(mut in_place) =
        session.in_place("rewind", &arguments.node, arguments.target_args.dry_run, answer)?
    else {
        return Ok(());
    };
    if in_place.report_repetition(answer)? {
        return Ok(());
    }
    let (rewound, change) = prepare(session, arguments, cut, &mut in_place)?;
    answer.result = Some(rewound.clone());
    let changed = execute(arguments, cut, &change, &mut in_place).inspect_err(|_| {
        answer.text = refused_text(&rewound, session.out);
        answer.findings = rewound.findings.clone();
    })?;
    report(session, arguments, &rewound, answer);
    in_place.report(changed, change.new_log_path(), answer);
    Ok(())
}

/// Takes `change` to the gate. A dry run then does the same with the directory that the real run would write.
fn execute(
    arguments: &Rewind,
    cut: Cut,
    change: &Change,
    in_place: &mut InPlace<'_>,
) -> Result<Changed> {
    let allowed = arguments.loss.allowed();
    let (mut changed, _) = in_place.execute(change, allowed)?;
    if arguments.target_args.dry_run && in_place.lease.fits_in_memory(&arguments.base) {
        let mut real = arguments.clone();
        real.target_args.dry_run = false;
        let rehearsed = in_place.rehearse(allowed, |in_memory, in_place| {
            Ok(prepare(in_memory, &real, cut, in_place)?.1)
        })?;
        changed.add_rehearsal(rehearsed);
    }
    Ok(changed)
}

/// Writes the new directory inside the node, and returns the change that installs it.
fn prepare(
    session: &Session,
    arguments: &Rewind,
    cut: Cut,
    in_place: &mut InPlace<'_>,
) -> Result<(Rewound, Change)> {
    let scratch = in_place.scratch()?;
    let mut rewound = rewind(session, arguments, cut, Some(&scratch))?;
    let installation = rewound.install_in(&arguments.node, scratch).map_err(|refusal| {
        let message = format!("{}: {refusal}", words::path(&arguments.node));
        let beside =
            "to read the earlier data, write a copy, and start it isolated from the cluster";
        let copy = format!(
            "{} --out NEW",
            with_cut(
                session,
                arguments,
                &arguments.node,
                &format!("--before {}", rewound.last_index.0.saturating_add(1))
            )
        );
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
    answer.text = text(rewound, node, session.out);
    let warns = !rewound.warnings.is_empty();
    let worst = rewound.findings.worst().max(warns.then_some(Severity::Warning));
    (answer.is_plan, answer.exit) =
        (arguments.target_args.dry_run, exit_for_severity(worst, false));
    answer.findings = rewound.findings.clone();
    // These commands read the entries that the node is about to lose.
    if arguments.in_place && !answer.is_plan {
        return;
    }
    if let Some(index) = rewound.warnings.iter().filter_map(|it| it.before).min() {
        let earlier = instead(session, arguments, node, &format!("--before {index}"));
        answer.next.steps([Step::both("choose an earlier rewind point", earlier)]);
    }
    let is_long =
        |range: &IndexRange| range.count() > SHOWN_MAX as u64 && !rewound.left_out.is_empty();
    if let Some(range) = rewound.left_out_range.filter(is_long) {
        let list = session.context(node).on_path("inspect");
        let list = format!("{list} --entries --index {}..", range.first());
        let rank = if answer.is_plan { Rank::Main } else { Rank::Reference };
        answer.next.steps([Step::run(list).ranked(rank)]);
    }
}

/// The command that plans another `cut` of `node`, with the same bases.
fn instead(session: &Session, arguments: &Rewind, node: &Path, cut: &str) -> String {
    with_cut(session, arguments, node, cut) + " --dry-run"
}

/// The command for another `cut` of `node`, with the same bases and without a target.
fn with_cut(session: &Session, arguments: &Rewind, node: &Path, cut: &str) -> String {
    let bases = arguments
        .base
        .iter()
        .filter(|base| *base != node)
        .map(|base| format!(" --base {}", quoted_path(base)));
    let member = arguments.member.iter().filter(|_| node == arguments.node);
    let flags: String =
        bases.chain(member.map(|id| format!(" --member {}", quoted(id.as_ref())))).collect();
    format!("{} {cut}{flags}", session.context(node).on_path("rewind"))
}

/// The same command without `--live`, and with a target beside `out`.
fn again_when_stopped(session: &Session, out: &Path) -> Step {
    let context = session.context(out).without(&["out", "live", "pause"]);
    let out = format!("--out {}", new_path(&remedy::beside(out), ".stopped"));
    Step::both("to replace the node, stop the server, and rewind again", context.rerun_with(&out))
}

/// The way to the later writes of `base`.
fn use_base(node: &Path, base: &Path, is_backup: bool) -> [Step; 2] {
    let base = quoted_path(base);
    let instead = match is_backup {
        true => Step::both(
            "restore that backup instead",
            location::command(&format!("restore {base}"), node, " --in-place"),
        ),
        false => Step::say(format!(
            "continue from {base} instead: if it is a directory, use it as the node; if it is a \
             snapshot, restore it with the server's own tool"
        )),
    };
    [Step::say(format!("Do not rewind without {base}: that loses these writes too")), instead]
}

fn cut_time(session: &Session, arguments: &Rewind) -> Option<UtcTime> {
    arguments.until.as_ref()?.resolve_to_end(session.clock.wall()).map(UtcTime::from)
}

fn cut(session: &Session, arguments: &Rewind) -> Result<Cut> {
    let Some(when) = &arguments.until else {
        return Ok(arguments
            .skip
            .map(LogIndex)
            .map_or(Cut::Before(LogIndex(arguments.before.unwrap_or_default())), Cut::Skip));
    };
    Ok(Cut::Until(session.end_of(when)?))
}

pub(super) fn failure(session: &Session, arguments: &Rewind, error: Error) -> Box<Failure> {
    let (context, node) = (session.context(&arguments.node), words::path(&arguments.node));
    let message = format!("{node}: {error}");
    let list = || Step::run(context.on_path("inspect") + " --last 20");
    let with_base =
        |what: &str| Step::both(format!("provide {what}"), context.rerun_with("--base BACKUP"));
    let hint = match error {
        error @ (Error::Source(..) | Error::Archive(..) | Error::Live(_) | Error::Store(_)) => {
            return for_source(session, &arguments.node, error);
        }
        Error::OtherServer => {
            return Failure::new(Kind::Unsupported, message).command(context.on_path("inspect"));
        }
        Error::Refused(Refusal::Missing { from, index, missing }) => {
            let fill =
                with_base(&format!("an additional backup whose log contains {}", missing.words()));
            if arguments.base.contains(&from) && index.next() == Some(missing.first()) {
                let alone = Step::both(
                    "without such a backup, read the base alone; it may be from another history",
                    session.context(&from).on_path("ls"),
                );
                return Failure::new(Kind::Refused, message).hints([fill, alone]);
            }
            let shorter = Step::both(
                "without such a backup, rewind to the start of the gap, unless one of your backups \
                 extends further on its own. All later writes are then missing from the copy",
                instead(
                    session,
                    arguments,
                    &arguments.node,
                    &format!("--before {}", missing.first()),
                ),
            );
            let can_cut = arguments.skip.is_none()
                && !arguments.base.is_empty()
                && missing.first() > LogIndex(1);
            return Failure::new(Kind::Refused, message)
                .hints([fill])
                .hints(can_cut.then_some(shorter));
        }
        Error::Refused(Refusal::Undecodable { first, last }) => {
            let again = |cut: String| instead(session, arguments, &arguments.node, &cut);
            let steps = [
                with_base(&format!("a backup or a saved snapshot that extends to entry {last}")),
                Step::both(
                    format!(
                        "without such a backup, end the log before entry {first}, which loses \
                         every write from that entry onwards"
                    ),
                    again(format!("--before {first}")),
                ),
            ];
            return Failure::new(Kind::Refused, message).hints(steps);
        }
        Error::Refused(Refusal::BaseAhead { base, is_backup, .. }) => {
            return Failure::new(Kind::Refused, message).hints(use_base(
                &arguments.node,
                &base,
                is_backup,
            ));
        }
        Error::Refused(Refusal::MayPrecedeRestore { step, .. }) => {
            let other = Step::say("otherwise provide a backup taken after the restore");
            return Failure::new(Kind::Refused, message).hints([Step::say(step), other]);
        }
        Error::Refused(
            Refusal::NoState { .. } | Refusal::Applied { .. } | Refusal::TimeInGap(_),
        ) => with_base("a backup or a saved snapshot from before that point"),
        Error::Refused(Refusal::UnsoundBase { base, .. }) => Step::say(format!(
            "provide another backup or saved snapshot instead of --base {}",
            quoted_path(&base)
        )),
        Error::Refused(Refusal::Foreign { base, .. }) => Step::say(format!(
            "leave out --base {}. However, if that backup is a newer state of this cluster, this \
             node's log may end in entries that were never committed: in that case, rewind a node \
             that was up to date. If the backup is newer and this is a single-node cluster, \
             restore the backup instead, or its writes are lost",
            quoted_path(&base)
        )),
        Error::Refused(Refusal::Replaced { .. }) if arguments.skip.is_some() => Step::say(
            "skip the entry on the other nodes, and let this node rejoin with an empty data \
             directory",
        ),
        Error::Refused(Refusal::Replaced { base, .. }) => {
            let cut = match cut_time(session, arguments) {
                Some(time) => format!("--until {time}"),
                None => format!("--before {}", arguments.before.unwrap_or_default()),
            };
            Step::both(
                "rewind that backup instead; its entries differ, so check the rewind point",
                instead(session, arguments, &base, &cut),
            )
        }
        Error::Refused(Refusal::Dependents { index, .. }) => Step::both(
            "restore the keys from a rewound copy instead, which keeps the later writes",
            instead(session, arguments, &arguments.node, &format!("--before {index}")),
        ),
        Error::Refused(Refusal::InHistory { steps, .. }) => {
            let steps = remedy::steps_of(&steps, &arguments.node);
            return Failure::new(Kind::Refused, message).hints(steps).hints([with_base(
                "a backup from before that point, if the server no longer has that history",
            )]);
        }
        Error::Refused(Refusal::TimeAfterLog { .. } | Refusal::TimeBeforeLog { .. }) => {
            let cause = match arguments.until.as_ref().is_some_and(|it| it.lacks_zone()) {
                true => "a time without a zone is in UTC: add your UTC offset, as in 14:04+01:00",
                false => {
                    "a time without a date means its most recent occurrence: add the date, as in \
                     '2026-12-20 14:04+01:00'"
                }
            };
            let say = format!("{cause}. To see the timestamps of the last entries");
            Step::both(say, context.on_path("inspect") + " --last 20")
        }
        Error::Refused(Refusal::UnknownMember(ids)) => {
            let context = context.without(&["member"]);
            let steps = ids.iter().take(SHOWN_MAX).map(|id| {
                let again = context.rerun_with(&format!("--member {}", quoted(id.as_ref())));
                Step::both(format!("if this node is {id}"), again)
            });
            return Failure::new(Kind::Refused, message).hints(steps);
        }
        Error::Refused(Refusal::Apart(base)) => Step::both(
            "rewind that backup instead of the node, with any earlier backups as --base",
            format!(
                "raftlog rewind {} --before {} --out NEW",
                quoted_path(&base),
                arguments.before.map_or("INDEX".to_owned(), |it| it.to_string())
            ),
        ),
        Error::Refused(Refusal::IsState(_)) => Step::say("restore it with the server's own tool"),
        Error::Refused(Refusal::Damaged(_) | Refusal::NodeAhead(_)) => {
            Step::run(context.on_path("verify"))
        }
        Error::Refused(Refusal::UnsavedKeys(_)) => {
            Step::say("give an earlier backup of the whole directory as --base instead")
        }
        Error::Refused(Refusal::OtherMember(_)) => Step::say("leave out --member"),
        Error::Refused(Refusal::NoMember) => Step::say("rewind another node"),
        Error::Refused(Refusal::NoNode(_)) => {
            Step::say("specify the whole data directory; pass a saved snapshot with --base")
        }
        Error::Refused(Refusal::NoTimes) => Step::both(
            "to find the index for --before",
            context.on_path("inspect") + " --entries --key KEY",
        ),
        Error::Refused(_) => list(),
        _ => return Failure::new(Kind::Mismatch, message).command(context.on_path("verify")),
    };
    Failure::new(Kind::Refused, message).hints([hint])
}
