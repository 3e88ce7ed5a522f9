//! `discard`: frees the space of the old files that changes have kept, or of unfinished snapshots.

use std::path::{Path, PathBuf};

use clap::Args;

use crate::change::{Discarded, Node};
use crate::discard::{Error, Outcome, Request};
use crate::gate::{self, Gate};
use crate::live;
use crate::model::GroupId;
use crate::model::change::Losses;
use crate::node::describe_groups;
use crate::ui::changing::{failure, refusal, step_to_accept};
use crate::ui::failure::{Context, Failure, Kind, Result};
use crate::ui::flags::{LossArgs, StoreArgs};
use crate::ui::later_writes;
use crate::ui::opening::source_at;
use crate::ui::quote::new_path;
use crate::ui::report::changed::imported_words;
use crate::ui::report::table::detail;
use crate::ui::report::{Exit, Paint, Sources, words};
use crate::ui::session::{Answer, Session};
use crate::ui::shared_flags::{self, Shared};
use crate::ui::step::Step;

#[derive(Debug, Args)]
pub struct Discard {
    /// The data directory or the log; its server may be running
    pub node: PathBuf,
    /// Discard the snapshots that the server never finished, instead of the old files
    ///
    /// A full disk or a crash leaves such snapshots behind, and no server reads them. If the server
    /// is running, a snapshot that was written in the last minute is kept.
    #[arg(long)]
    pub unfinished_snapshots: bool,
    /// Move the old files into this directory instead; they are copied, synced and compared first
    #[arg(long = "move-to", aliases = ["to", "out"], value_name = "DIR")]
    pub to: Option<PathBuf>,
    #[command(flatten)]
    pub loss: LossArgs,
    #[arg(long, shared = shared_flags::DRY_RUN)]
    pub dry_run: bool,
    #[command(flatten)]
    pub store: StoreArgs,
}

pub fn run(session: &Session, arguments: &Discard) -> Result<Exit> {
    let Discard { node: path, to, dry_run, .. } = arguments;
    session.run("discard", |answer| {
        answer.sources = Sources::One(source_at(path));
        let node = session.node(path)?;
        let gate = Gate {
            fs: &session.fs,
            clock: &session.clock,
            open: &session.open_options(),
            path,
            allowed: arguments.loss.allowed(),
            dry_run: *dry_run,
        };
        let live = live::Options::new(session.scratch_dir());
        let lock_timeout = session.flags.lock_timeout;
        let request = Request { gate, move_to: to.as_deref(), live, lock_timeout };
        if arguments.unfinished_snapshots {
            return discard_snapshots(session, arguments, &request, &node, answer);
        }
        let outcome = request.old_files(&node, &mut session.watch());
        let Outcome { discarded, removed_groups, unproven_logs } =
            outcome.map_err(|error| failure_of(error, arguments, &session.context(path)))?;
        answer.text = text(arguments, &discarded, session.out);
        if !removed_groups.is_empty() {
            let note = format!("the node no longer has {}", describe_groups(&removed_groups));
            answer.text += &detail("removed", &note);
        }
        answer.is_plan = *dry_run;
        session.warn_of_links(&discarded.behind_links, answer);
        if discarded.kept.is_empty() {
            answer.next.extend(dry_run.then(|| session.context(path).without_dry_run()));
        } else {
            answer.next.steps(steps_for_linked_files(&session.context(path)));
        }
        let imported = &discarded.imported_stores;
        answer.text.extend(imported.iter().map(|it| detail("imported", &imported_words(it))));
        if to.is_some() && imported.iter().any(|store| store.exists) {
            answer.text += &detail(
                "note",
                "--move-to moves the imported store: put it back before a rollback",
            );
        }
        let is_unexplained = |log: &&PathBuf| {
            session.fs.metadata(log).is_ok()
                && !imported.iter().any(|it| Path::new(&it.path).file_name() == log.file_name())
        };
        if !dry_run && let Some(log) = unproven_logs.iter().find(is_unexplained) {
            let say = format!(
                "raftlog cannot confirm that the node no longer needs {}, so that log can only be \
                 moved, not deleted",
                words::path(log)
            );
            let command = format!(
                "{} --move-to {}",
                session.context(path).on_path("discard"),
                new_path("old-logs".as_ref(), "")
            );
            answer.next.steps([Step::both(say, command)]);
        }
        answer.result = Some(discarded);
        Ok(())
    })
}

fn steps_for_linked_files(context: &Context) -> [Step; 2] {
    let old_logs = new_path("old-logs".as_ref(), "");
    [
        Step::both(
            "if this is the node itself, move the old files away, and delete them there",
            format!("{} --move-to {old_logs}", context.on_path("discard")),
        ),
        Step::both(
            "if this is a copy, give the original its files back before you delete the copy",
            context.on_path("revert"),
        ),
    ]
}

fn discard_snapshots(
    session: &Session,
    arguments @ Discard { node: path, to, dry_run, .. }: &Discard,
    request: &Request<'_>,
    node: &Node,
    answer: &mut Answer<Discarded>,
) -> Result<()> {
    let done = request.unfinished_snapshots(node, &mut session.watch());
    let done = done.map_err(|error| failure_of(error, arguments, &session.context(path)))?;
    let count =
        words::count(done.snapshots.len() as u64, "unfinished snapshot", "unfinished snapshots");
    let files = format!("{count}, {}", words::size(done.bytes));
    let what = match (dry_run, to) {
        _ if done.snapshots.is_empty() => "no unfinished snapshot to discard".to_owned(),
        (true, _) => format!("would discard {files}"),
        (false, Some(_)) => format!("moved {files}"),
        (false, None) => format!("deleted {files}"),
    };
    answer.text = headed(path, &what, *dry_run, &done, session.out);
    for path in &done.snapshots {
        answer.text += &detail("snapshot", &words::path(path.as_ref()));
    }
    for path in &done.in_use {
        let why = format!("{}, which the server may be writing", words::path(path.as_ref()));
        answer.text += &detail("kept", &why);
    }
    answer.is_plan = *dry_run;
    answer.next.extend(dry_run.then(|| session.context(path).without_dry_run()));
    answer.result = Some(done);
    Ok(())
}

fn failure_of(error: Error, arguments: &Discard, context: &Context) -> Box<Failure> {
    let error = match error {
        Error::Refused(refusal) => refusal,
        Error::Failed(error) => return failure(error, context),
    };
    let flag = if arguments.unfinished_snapshots { " --unfinished-snapshots" } else { "" };
    let message = format!("{}: {error}; nothing was deleted", words::path(&arguments.node));
    let elsewhere = Step::both(
        "to move the files out of the data directory instead",
        format!(
            "{}{flag} --move-to {}",
            context.on_path("discard"),
            new_path("old-logs".as_ref(), "")
        ),
    );
    match error {
        gate::Error::Damaged | gate::Error::NoStateMachine | gate::Error::OnlyCopy(_) => {
            Failure::new(Kind::Refused, message)
                .hints([Step::both("to see what is wrong", context.on_path("verify")), elsewhere])
        }
        gate::Error::OtherStateMachine(_) => Failure::new(Kind::Refused, message).hints([
            Step::say("put this node's own state machine back, at the path where the application opens it"),
            Step::both("without it, go back to the old files", context.on_path("revert")),
            elsewhere,
        ]),
        gate::Error::NotContinued { number, groups, .. } => {
            let revert = Step::both(
                "if the node is missing data, go back to the old files",
                format!("{} --change {number}", context.on_path("revert")),
            );
            Failure::new(Kind::Loss, message)
                .hints([elsewhere, revert])
                .hints(step_for_removed(&groups))
                .hints([step_to_accept(Losses::ENTRIES, context)])
        }
        gate::Error::OnlySnapshot { .. } => Failure::new(Kind::Loss, message).hints([
            Step::say("start the application, check that it has its data, and repeat this command after it has written further entries"),
            elsewhere,
            step_to_accept(Losses::ENTRIES, context),
        ]),
        gate::Error::LaterWrites(script) => Failure::new(Kind::Loss, message).hints([
            later_writes::reminder(&script),
            elsewhere,
            step_to_accept(Losses::ENTRIES, context),
        ]),
        gate::Error::OnlySavepoints(_) => Failure::new(Kind::Loss, message).hints([
            elsewhere,
            Step::both("if the application no longer needs them", context.rerun_with("--allow-loss")),
        ]),
        gate::Error::UnsavedWrites(_) => Failure::new(Kind::Loss, message)
            .hints([elsewhere, step_to_accept(Losses::ENTRIES, context)]),
        other => refusal(other, context),
    }
}

fn step_for_removed(groups: &[GroupId]) -> Option<Step> {
    groups.iter().any(|group| group.name().is_some()).then(|| {
        Step::say(
            "the files do not show whether the application has removed these groups. If it has, it no longer \
             needs their old entries",
        )
    })
}

fn text(arguments: &Discard, discarded: &Discarded, paint: Paint) -> String {
    let changes = words::count(discarded.changes.len() as u64, "change", "changes");
    let of = if discarded.changes.is_empty() {
        String::new()
    } else {
        format!(" replaced by {changes}")
    };
    let files = format!("the old files{of}, {}", words::size(discarded.bytes));
    let what = match (arguments.dry_run, &arguments.to) {
        _ if !discarded.kept.is_empty() => {
            "the old files are kept, because another node may need them".to_owned()
        }
        _ if discarded.changes.is_empty() && discarded.bytes == 0 => {
            "nothing to discard".to_owned()
        }
        (true, _) => format!("would discard {files}"),
        (false, Some(_)) => format!("moved {files}"),
        (false, None) => format!("deleted {files}"),
    };
    headed(&arguments.node, &what, arguments.dry_run, discarded, paint)
}

fn headed(node: &Path, what: &str, dry_run: bool, discarded: &Discarded, paint: Paint) -> String {
    let verdict = if dry_run { paint.strong("plan") } else { paint.good("done") };
    let places = discarded.moved_to.iter().map(|dir| detail("now in", &words::path(dir.as_ref())));
    let kept = discarded.kept.iter().map(|dir| detail("kept", &words::path(dir.as_ref())));
    format!("{verdict}  {}: {what}\n{}", words::path(node), places.chain(kept).collect::<String>())
}
