//! Chooses the course of a recovery, and words its refusals.

use std::collections::BTreeSet;
use std::path::Path;

use raftlog_model::change::Losses;
use raftlog_model::remedy::{Advice, Remedy};
use raftlog_model::{Code, Finding, Verb};
use raftlog_store::Owner;
use raftlog_store::servers::questions::{Means, RecoveryStep};
use raftlog_vfs::FileKind;

use crate::advice::archives::restore_command;
use crate::advice::{Invocation, Locations, Needed, Offer, ShellCommand, Step, procedure};
use crate::compare::addresses::Address;
use crate::compare::nodes::Comparison;
use crate::compare::recover::request::{Error, GivenNode, NodeFiles, Request};
use crate::compare::recover::{self, Plan, Refusal};
use crate::exit::Exit;
use crate::failure::{Failure, Kind, Result, for_store};
use crate::recover::cluster::{Compared, node_called, none_opened, open_and_compare};
use crate::recover::steps::{steps_of, steps_to_finish, steps_to_renew};
use crate::recover::{
    Course, REORDERED, Recover, Recovered, Survivor, application, damaged, writing,
};
use crate::session::nodes::{Given, Home, Stored};
use crate::session::{Answer, Session};
use crate::words;

/// Plans the recovery, and with `write` or `copy_log` prepares the nodes.
pub fn run(session: &Session, arguments: &Recover) -> Answer<Recovered> {
    let session = &session.watching_reads();
    session.answer(|answer| {
        let ids: BTreeSet<&String> = arguments.address.iter().map(|(id, _)| id).collect();
        if ids.len() < arguments.address.len() {
            return Err(Failure::new(Kind::Usage, "--address lists a member twice")
                .hint("give each id once"));
        }
        let compared =
            open_and_compare(session, &arguments.cluster, &mut answer.sources, Kind::Refused)?;
        let doubt =
            compared.comparison.as_ref().and_then(|found| found.doubt_about_history.clone());
        let is_reordered =
            compared.comparison.as_ref().is_some_and(Comparison::has_reordered_entries);
        // The plan and the refusal both assume that the nodes share one history.
        recover_from(session, arguments, compared, answer).map_err(|mut failure| {
            if let Some(doubt) = &doubt {
                failure.message = format!("{doubt}. Otherwise: {}", failure.message);
            }
            failure
        })?;
        let reordered = is_reordered.then(|| format!("{REORDERED}; the plan takes them for equal"));
        let notes = reordered.iter().chain(&doubt);
        answer.findings.extend(notes.map(|note| Finding::note(Code::UNCHECKED, note.clone())));
        if let Some(recovered) = &mut answer.result {
            recovered.doubt = doubt;
            recovered.note_on_order = reordered;
        }
        Ok(())
    })
}

fn recover_from(
    session: &Session,
    arguments: &Recover,
    compared: Compared,
    answer: &mut Answer<Recovered>,
) -> Result<()> {
    let Compared { mut comparison, nodes } = compared;
    if let Some(comparison) = comparison.as_ref().filter(|found| !found.old_summaries.is_empty()) {
        let message = format!("{}: {}", comparison.old_summaries.join(", "), recover::OLD_SUMMARY);
        let steps = steps_to_renew(comparison, &nodes, &session.locations);
        return Err(Failure::new(Kind::Refused, message).hints(steps));
    }
    if !arguments.copy_log
        && let Some(plan) = session.plan(
            &nodes,
            comparison.as_mut(),
            arguments.member.as_ref(),
            arguments.voters,
            arguments.cluster.members(),
        )?
        && !comparison.as_ref().is_some_and(|found| plan.is_optional_for_recovery(found))
    {
        let comparison = comparison.as_ref();
        if arguments.address.is_empty() {
            return damaged::follow(session, arguments, &plan, comparison, &nodes, answer);
        }
        damaged::refuse_new_addresses(session, arguments, &plan, comparison)?;
    }
    let Some(comparison) = comparison else { return Err(none_opened(nodes)) };
    if let Some(node) = nodes.iter().find(|node| node.is_partly_changed()) {
        answer.remedies.advice =
            node.read.as_ref().err().and_then(|failure| failure.advice.clone());
        let name = words::path(&node.name);
        let message = format!("raftlog was interrupted while it changed {name}");
        let again = Step::both("then run this command again", session.context(&node.name).again());
        let steps = steps_to_finish(&nodes, &session.locations).into_iter().chain([again]);
        return Err(Failure::new(Kind::Refused, message).hints(steps));
    }
    if arguments.copy_log {
        let changes = writing::copy_log(session, &nodes, arguments.allowed)?;
        answer.next.push(Step::say("start all nodes"));
        answer.result = Some(Recovered::new(Course::CopiedLog(changes), Some(&comparison), &nodes));
        return Ok(());
    }
    if comparison.is_of_application() {
        return application::run(session, arguments, &comparison, &nodes, answer);
    }
    from_survivor(session, arguments, &comparison, &nodes, answer)
}

/// Refuses nodes of an unknown program, and a node that not even a repair can open.
fn refuse_unusable_nodes(
    session: &Session,
    arguments: &Recover,
    nodes: &[Given],
    answer: &mut Answer<Recovered>,
) -> Result<()> {
    let mut servers = nodes.iter().filter_map(Given::server).peekable();
    let all_unsupported = servers.peek().is_some() && recover::is_hopeless(servers);
    // Why each node that could not be opened is in the way, and what to do about it.
    let unopened = nodes
        .iter()
        .filter_map(|node| Some((&node.name, node.read.as_ref().err()?.advice.clone())));
    let unopened: Vec<_> = unopened.collect();
    if all_unsupported {
        return Err(refused(&Refusal::UnknownProgram, session, arguments, nodes));
    }
    refuse_file_without_log(session, arguments, nodes)?;
    let is_repair = |advice: &Advice| matches!(advice.remedy, Remedy::Repair(_));
    if let Some((path, advice)) =
        unopened.iter().find(|(_, advice)| !advice.as_ref().is_some_and(is_repair))
    {
        answer.remedies.advice.clone_from(advice);
        let message = format!(
            "{} cannot be read, and `repair` cannot help. Restore its log, or treat the node \
                 as lost and leave it out of the command",
            path.display()
        );
        let hint = session.locations.command(Verb::Verify, path);
        return Err(Failure::new(Kind::Refused, message).command(hint));
    }
    Ok(())
}

/// The recovery of a server's cluster from one node that is intact.
fn from_survivor(
    session: &Session,
    arguments: &Recover,
    comparison: &Comparison,
    nodes: &[Given],
    answer: &mut Answer<Recovered>,
) -> Result<()> {
    refuse_unusable_nodes(session, arguments, nodes, answer)?;
    let (mut plan, new_addresses) = plan(session, arguments, comparison, nodes)
        .inspect_err(|_| answer.remedies.advice = first_remedy(nodes, Some(comparison)))?;
    let Plan { recovery, other_peers, steps, .. } = &mut plan;
    let files = writing::files(session, recovery.peers.iter().chain(&*other_peers), steps);
    let kept = node_called(nodes, &recovery.keep);
    let home = kept.and_then(|node| node.home.as_ref());
    // On its own machine, the node is the only one given.
    let write_there = kept.filter(|_| home.is_some() && !files.is_empty()).map(|node| {
        let addresses = new_addresses.iter().map(|(id, address)| format!("{id}={address}"));
        let recover = session
            .locations
            .command(Verb::Recover, node.own_path())
            .flag_for_each("member", arguments.member.as_deref())
            .flag_for_each("server", arguments.server.map(Owner::id))
            .flag_for_each("address", addresses);
        node.at_home(recover.switch("write"))
    });
    let has_copies =
        nodes.len() > 1 && steps.iter().any(|it| matches!(it.means, Means::CopyLog(_)));
    let elsewhere =
        nodes.iter().find(|node| node.home.is_some() && (!other_peers.is_empty() || has_copies));
    let not_here =
        write_there.clone().or(elsewhere.map(|_| Step::say("run the command without --write")));
    if let Some(step) = not_here.filter(|_| arguments.write) {
        let message = format!(
            "{} is not the node's directory, so peers.json cannot be written here",
            elsewhere.map_or(recovery.keep.clone(), |node| node.name.display().to_string())
        );
        return Err(Failure::new(Kind::Refused, message).hints([step]));
    }
    if arguments.write {
        if files.is_empty() {
            let message = "this server uses no peers.json: to see the recovery steps, run the \
                               command without --write";
            return Err(Failure::new(Kind::Usage, message));
        }
        writing::write(session, nodes, &files)?;
        recovery.peers.iter_mut().chain(&mut *other_peers).for_each(|it| it.written = true);
    }
    let write = write_there.clone().and_then(|step| step.command);
    let write = write.unwrap_or_else(|| session.asked.clone().switch("write").into());
    let steps: Vec<Step> = steps
        .iter()
        .map(|step| worded(step, (!arguments.write).then_some(&write), &session.locations))
        .collect();
    answer.is_plan = !arguments.write;
    answer.exit = if recovery.lost.is_empty() { Exit::Ok } else { Exit::Warnings };
    let lost = recovery.lost.iter().find(|lost| Some(lost.last()) <= recovery.last_index);
    answer.next.extend(lost.zip(kept).map(|(lost, node)| {
        node.step_to_inspect((lost.first().0, lost.last().0), None, &session.locations)
    }));
    answer.next.extend(nodes.iter().enumerate().map(|(at, node)| {
        let number = if nodes.len() > 1 { (at + 1).to_string() } else { String::new() };
        node.at_home(
            session
                .locations
                .command(Verb::Backup, node.own_path())
                .argument(format!("NEW{number}.tar.gz")),
        )
    }));
    answer.next.extend(write_there);
    let restore = home.filter(|home| home.kind == "backup").map(step_to_restore);
    let survivor = Survivor {
        plan,
        steps,
        restore,
        home: home.cloned(),
        cannot_tell: comparison.untold.clone(),
    };
    answer.result =
        Some(Recovered::new(Course::FromSurvivor(Box::new(survivor)), Some(comparison), nodes));
    Ok(())
}

/// The step for a survivor that was given as a backup.
fn step_to_restore(home: &Home) -> Step {
    let say = format!(
        "if {} still exists, it may be newer than this backup: run recover on it instead. \
         Otherwise restore the backup there",
        home.words()
    );
    Step::both(say, restore_command(home.node.as_str(), &home.path))
}

/// Refuses a file such as a saved snapshot, which is intact although it does not open as a node.
fn refuse_file_without_log(session: &Session, arguments: &Recover, nodes: &[Given]) -> Result<()> {
    for node in nodes {
        let Err(failure) = &node.read else { continue };
        let is_file =
            session.fs.metadata(&node.name).is_ok_and(|found| found.kind == FileKind::File);
        if is_file && failure.kind == Kind::Unsupported && failure.advice.is_none() {
            let message = format!("{} has no log from which to recover", words::path(&node.name));

            let step = Step::both(
                "to see the next step for these files",
                arguments.cluster.compare_command(&session.locations),
            );
            return Err(Failure::new(Kind::Refused, message).hints([step]));
        }
    }
    Ok(())
}

/// The remedy of the first node that cannot be opened, or else that of the first error.
pub(super) fn first_remedy(nodes: &[Given], comparison: Option<&Comparison>) -> Option<Advice> {
    let unopened = nodes.iter().find_map(|node| node.read.as_ref().err()?.advice.clone());
    unopened.or_else(|| {
        let mut errors = comparison?.outcome.findings.iter().filter(|finding| finding.is_error());
        errors.find_map(|error| error.advice.clone())
    })
}

/// The nodes as the job takes them.
pub(super) fn for_job(nodes: &[Given]) -> Vec<GivenNode<'_>> {
    let mut given = Vec::new();
    for node in nodes {
        let files = node.read.as_ref().ok().map(|stored| match stored {
            Stored::Opened(opened) => NodeFiles::Opened(opened),
            Stored::Summary(summary) => NodeFiles::Summary(summary),
        });
        let home = node.home.as_ref();
        given.push(GivenNode {
            name: &node.name,
            files,
            home: home.map(|home| home.path.as_path()),
            place: home.map_or(node.name.display().to_string(), Home::words),
        });
    }
    given
}

fn plan(
    session: &Session,
    arguments: &Recover,
    comparison: &Comparison,
    nodes: &[Given],
) -> Result<(Plan, Vec<Address>)> {
    let member = arguments.member.as_deref();
    let request = Request { member, addresses: &arguments.address, server: arguments.server };
    let planned = request.plan(comparison, &for_job(nodes), &mut session.watch());
    planned.map_err(|error| match error {
        Error::Refused(why) => refused_plan(session, &why, arguments, comparison, nodes),
        error => failure_of(error, member, session),
    })
}

fn refused_plan(
    session: &Session,
    why: &Refusal,
    arguments: &Recover,
    comparison: &Comparison,
    nodes: &[Given],
) -> Box<Failure> {
    let is_doubt = matches!(why, Refusal::Doubtful { .. }) && arguments.address.is_empty();
    let steps = steps_of(comparison.safe_start(), &session.locations);
    if is_doubt && !steps.is_empty() {
        return Failure::new(Kind::Refused, why.to_string()).hints(steps);
    }
    if let Refusal::Prepared { path, told } = why
        && let Some(node) = node_called(nodes, path)
        && writing::has_written_peers(session, node)
    {
        let message = format!("{path} already has a peers.json, from `recover --write`: {told}");
        let revert =
            Step::both("to remove the file", session.locations.command(Verb::Revert, &node.name));
        return Failure::new(Kind::Refused, message)
            .hint("to continue that recovery, start the node")
            .hints([revert]);
    }
    let mut failure = refused(why, session, arguments, nodes);
    if is_doubt {
        failure.advice.clone_from(&comparison.own_way);
    }
    failure
}

pub(super) fn failure_of(error: Error, member: Option<&str>, session: &Session) -> Box<Failure> {
    let refused = Failure::new(Kind::Refused, error.to_string());
    let unchanged = format!("{error}; nothing was changed");
    match error {
        Error::Refused(_) => refused,
        Error::SharedAddress(_) => refused.hint("give each of them its own --address ID=HOST:PORT"),
        Error::KeptNodeCrashes { path, steps, .. } => {
            let with_member = |invocation: Invocation| invocation.flag_for_each("member", member);
            let as_member = |step: Step| Step {
                command: step.command.map(|it| it.with_invocations(with_member)),
                ..step
            };
            refused.hints(
                procedure::steps_of(&steps, path.as_ref(), &session.locations)
                    .into_iter()
                    .map(as_member),
            )
        }
        Error::OtherNodeCrashes { kept, .. } => refused.hint(format!(
            "give only {kept} and its own --address. The other nodes then rejoin with empty data \
             directories"
        )),
        Error::Unfit { .. } => Failure::new(Kind::Refused, unchanged),
        Error::Consent => {
            let accept = session.context(Path::new("")).step_to_accept(Losses::ALL);
            Failure::new(Kind::Loss, unchanged).hints([accept])
        }
        Error::Read(path, error) => for_store(error, &session.context(&path)),
    }
}

pub(super) fn refused(
    why: &Refusal,
    session: &Session,
    arguments: &Recover,
    nodes: &[Given],
) -> Box<Failure> {
    let kind = match why {
        Refusal::UnknownProgram => Kind::Unsupported,
        Refusal::NoLog => Kind::NotFound,
        _ => Kind::Refused,
    };

    Failure::new(kind, why.to_string()).hints([match why {
        Refusal::UnknownMember { .. } => Step::say("specify the node's member id: --member ID"),
        Refusal::NoSuchMember { .. } => Step::say(
            "specify one of these members with --member ID. A new id requires --address \
             ID=HOST:PORT, either for this node alone or for all members",
        ),
        Refusal::UnknownProgram => {
            Step::say("if the nodes belong to one of these servers, specify it: --server NAME")
        }
        Refusal::CanLead(nodes) if nodes.len() == 1 && arguments.cluster.nodes.len() == 1 => Step::say(
            "if the id in its configuration has changed, restore the old id, or specify the new \
             id: --member ID. For a new address: --address ID=HOST:PORT",
        ),
        Refusal::Unreadable { path } if let Some(node) = node_called(nodes, path) => match node.read {
            // A summary does not say whether a repair can help.
            Ok(Stored::Summary(_)) => node.step_to_verify(&session.locations),
            _ => node.step_to_repair(&session.locations),
        }
        Refusal::DoesNotStart { path, .. } if let Some(node) = node_called(nodes, path) => {
            node.step_to_verify(&session.locations)
        }
        _ => Step::run(arguments.cluster.compare_command(&session.locations)),
    }])
}

/// `write` is the command that writes the files; `None` if that has been done.
fn worded(
    RecoveryStep { say, means, .. }: &RecoveryStep,
    write: Option<&ShellCommand>,
    locations: &Locations,
) -> Step {
    match (means, write) {
        (Means::Command(words), _) => {
            Step::both(say, procedure::command_of(words, Path::new(""), locations))
        }
        (Means::Write(_), Some(command)) => Step::both(say, command.clone()),
        (Means::Write(_), None) => Step::say(format!("done: {say}")),
        (Means::CopyLog(dirs), _) => {
            let copy = locations.command_on_all(Verb::Recover, dirs).switch("copy-log");
            Step::both(say, copy.consenting(Needed::Anything, Offer::Alone))
        }
        _ => Step::say(say),
    }
}
