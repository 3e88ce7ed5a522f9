//! `discard`: frees the space of the old files that changes have kept, or of unfinished snapshots.

use std::path::{Path, PathBuf};

use raftlog_model::change::Losses;
use raftlog_model::{GroupId, Verb};

use crate::advice::names::new_path;
use crate::advice::{Context, Invocation, Needed, Offer, Step, later_writes};
use crate::change::{Discarded, Node};
use crate::discard::{Error, Outcome, Request};
use crate::failure::change::{for_change, for_gate};
use crate::failure::{Failure, Kind, Result};
use crate::gate::{self, Gate};
use crate::session::opening::source_at;
use crate::session::{Answer, Session, Sources};
use crate::{live, words};

/// What `discard` is asked to do.
#[derive(Clone, Debug, Default)]
pub struct Discard {
    /// The data directory or the log.
    pub node: PathBuf,
    /// Whether the snapshots that the server never finished are meant, instead of the old files.
    pub unfinished_snapshots: bool,
    /// The directory into which the files are moved, instead of being deleted.
    pub to: Option<PathBuf>,
    /// The losses to which the operator consents.
    pub allowed: Losses,
    /// Whether nothing is written.
    pub dry_run: bool,
}

/// The result of `discard`.
pub struct Freed {
    /// What was deleted, moved or kept.
    pub discarded: Discarded,
    /// The groups of the old files that the node no longer has.
    pub removed_groups: Vec<GroupId>,
}

/// Deletes or moves the files.
pub fn run(session: &Session, arguments: &Discard) -> Answer<Freed> {
    let Discard { node: path, to, dry_run, .. } = arguments;
    session.answer(|answer| {
        answer.sources = Sources::One(source_at(path));
        let node = session.node(path)?;
        let gate = Gate {
            fs: &session.fs,
            clock: &session.clock,
            open: &session.open_options(),
            path,
            allowed: arguments.allowed,
            dry_run: *dry_run,
        };
        let live = live::Options::new(session.scratch_dir());
        let lock_timeout = session.lock_timeout;
        let request = Request { gate, move_to: to.as_deref(), live, lock_timeout };
        if arguments.unfinished_snapshots {
            return discard_snapshots(session, arguments, &request, &node, answer);
        }
        let outcome = request.old_files(&node, &mut session.watch());
        let Outcome { discarded, removed_groups, unproven_logs } =
            outcome.map_err(|error| failure_of(error, arguments, &session.context(path)))?;
        answer.is_plan = *dry_run;
        if discarded.kept.is_empty() {
            answer.next.extend(dry_run.then(|| Step::run(session.context(path).without_dry_run())));
        } else {
            answer.next.extend(steps_for_linked_files(&session.context(path)));
        }
        let imported = &discarded.imported_stores;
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
            answer
                .next
                .push(Step::both(say, moving_away(session.context(path).on_path(Verb::Discard))));
        }
        answer.result = Some(Freed { discarded, removed_groups });
        Ok(())
    })
}

/// The `discard` command that moves the files to a new directory.
pub(super) fn moving_away(discard: Invocation) -> Invocation {
    discard.flag("move-to", new_path("old-logs".as_ref(), ""))
}

fn steps_for_linked_files(context: &Context) -> [Step; 2] {
    [
        Step::both(
            "if this is the node itself, move the old files away, and delete them there",
            moving_away(context.on_path(Verb::Discard)),
        ),
        Step::both(
            "if this is a copy, give the original its files back before you delete the copy",
            context.on_path(Verb::Revert),
        ),
    ]
}

fn discard_snapshots(
    session: &Session,
    arguments @ Discard { node: path, dry_run, .. }: &Discard,
    request: &Request<'_>,
    node: &Node,
    answer: &mut Answer<Freed>,
) -> Result<()> {
    let done = request.unfinished_snapshots(node, &mut session.watch());
    let done = done.map_err(|error| failure_of(error, arguments, &session.context(path)))?;
    answer.is_plan = *dry_run;
    answer.next.extend(dry_run.then(|| Step::run(session.context(path).without_dry_run())));
    answer.result = Some(Freed { discarded: done, removed_groups: Vec::new() });
    Ok(())
}

fn failure_of(error: Error, arguments: &Discard, context: &Context) -> Box<Failure> {
    let error = match error {
        Error::Refused(refusal) => refusal,
        Error::Failed(error) => return for_change(error, context),
    };

    let message = format!("{}: {error}; nothing was deleted", words::path(&arguments.node));
    let elsewhere = Step::both(
        "to move the files out of the data directory instead",
        moving_away(
            context
                .on_path(Verb::Discard)
                .switch_if(arguments.unfinished_snapshots, "unfinished-snapshots"),
        ),
    );
    match error {
        gate::Error::Damaged | gate::Error::NoStateMachine | gate::Error::OnlyCopy(_) => {
            Failure::new(Kind::Refused, message)
                .hints([Step::both("to see what is wrong", context.on_path(Verb::Verify)), elsewhere])
        }
        gate::Error::OtherStateMachine(_) => Failure::new(Kind::Refused, message).hints([
            Step::say("put this node's own state machine back, at the path where the application opens it"),
            Step::both("without it, go back to the old files", context.on_path(Verb::Revert)),
            elsewhere,
        ]),
        gate::Error::NotContinued { number, groups, .. } => {
            let revert = Step::both(
                "if the node is missing data, go back to the old files",
                context.on_path(Verb::Revert).flag("change", number.to_string()),
            );
            Failure::new(Kind::Loss, message)
                .hints([elsewhere, revert])
                .hints(step_for_removed(&groups))
                .hints([context.step_to_accept(Losses::ENTRIES)])
        }
        gate::Error::OnlySnapshot { .. } => Failure::new(Kind::Loss, message).hints([
            Step::say("start the application, check that it has its data, and repeat this command after it has written further entries"),
            elsewhere,
            context.step_to_accept(Losses::ENTRIES),
        ]),
        gate::Error::LaterWrites(script) => Failure::new(Kind::Loss, message).hints([
            later_writes::reminder(&script),
            elsewhere,
            context.step_to_accept(Losses::ENTRIES),
        ]),
        gate::Error::OnlySavepoints(_) => Failure::new(Kind::Loss, message).hints([
            elsewhere,
            Step::both("if the application no longer needs them", context.again().consenting(Needed::Anything, Offer::Alone)),
        ]),
        gate::Error::UnsavedWrites(_) => Failure::new(Kind::Loss, message)
            .hints([elsewhere, context.step_to_accept(Losses::ENTRIES)]),
        other => for_gate(other, context),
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
