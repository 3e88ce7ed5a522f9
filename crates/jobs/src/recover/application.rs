//! `recover` for an application on openraft or raft-rs, unless one of its nodes can stand for all.

use crate::advice::{Step, Value};
use crate::compare::nodes::{Comparison, NoRecovery, NoRestart};
use crate::exit::Exit;
use crate::failure::{Failure, Kind, Result};
use crate::recover::job::{first_remedy, refused};
use crate::recover::steps::steps_of;
use crate::recover::{Course, Recover, Recovered};
use crate::session::nodes::Given;
use crate::session::{Answer, Session};

pub(super) fn run(
    session: &Session,
    arguments: &Recover,
    comparison: &Comparison,
    nodes: &[Given],
    answer: &mut Answer<Recovered>,
) -> Result<()> {
    let voters = arguments.voters;
    let blank = nodes.iter().filter(|node| is_blank(session, node));
    let blank = Vec::from_iter(blank.map(|node| node.name.to_string_lossy().into_owned()));
    let why = match comparison.sharded_recovery(voters, &blank) {
        Some(Ok(recovery)) if arguments.address.is_empty() => {
            let may_lose_writes =
                !recovery.without_quorum.is_empty() || !recovery.without_copy.is_empty();
            answer.exit = if may_lose_writes || !recovery.empty.is_empty() {
                Exit::Warnings
            } else {
                Exit::Ok
            };
            answer.is_plan = true;
            answer.result =
                Some(Recovered::new(Course::Sharded(recovery), Some(comparison), nodes));
            return Ok(());
        }
        Some(outcome) => outcome.err(),
        None => comparison.why_no_restart(voters),
    };
    // The remedy for one node may be to empty it.
    if comparison.precaution_for_damaged_nodes().is_none() {
        answer.remedies.advice = first_remedy(nodes, Some(comparison));
    }
    Err(refusal(session, arguments, comparison, nodes, comparison.why_no_recovery(why, voters)))
}

/// Whether the node is a directory without a log. A mistyped path is not.
fn is_blank(session: &Session, node: &Given) -> bool {
    let Err(failure) = &node.read else { return false };
    failure.kind == Kind::NotFound
        && failure.advice.is_none()
        && session.fs.list(&node.name).is_ok()
}

fn refusal(
    session: &Session,
    arguments: &Recover,
    comparison: &Comparison,
    nodes: &[Given],
    reason: NoRecovery,
) -> Box<Failure> {
    if !arguments.address.is_empty() {
        return Failure::new(
            Kind::Unsupported,
            "raftlog cannot change the addresses of an application's members",
        )
        .hint(
            "only a leader can change them, and the members elect one through the addresses in their \
             logs. So make the old addresses of a majority work once more, for example with DNS names, \
             address aliases or port forwarding",
        )
        .hint("change them through the application, once the cluster has a leader");
    }
    let steps =
        steps_of(comparison.safe_start().or(comparison.cautious_start()), &session.locations);
    match reason {
        NoRecovery::UnknownVoters => {
            let command = session.asked.clone().flag("voters", Value::Blank("COUNT"));
            let say = if comparison.is_sharded() {
                "give the number of voters of each group, including the lost ones"
            } else {
                "if all these nodes are voters, give the number of voters, including the lost ones"
            };
            let mut hints = vec![Step::both(say, command)];
            if !comparison.is_sharded() {
                hints.push(Step::say("otherwise give the members, and pass every surviving node: a learner may have the latest writes"));
                hints.extend(arguments.cluster.steps_for_members(session));
            }
            if !steps.is_empty() {
                hints.push(Step::say("if these are all the voters, no recovery is needed, but the order in which they start matters"));
                hints.extend(steps);
            }
            Failure::new(Kind::Refused, NoRestart::UnknownVoters.to_string()).hints(hints)
        }
        NoRecovery::NotNeededIfAllVote => {
            let why = "no recovery is needed if all these nodes are voters in their groups. But a \
                learner or a removed replica may have writes that the surviving voters lack. If \
                there is one, list the members in a file, and pass every surviving node to this \
                command";
            let mut hints = arguments.cluster.steps_for_members(session);
            if !steps.is_empty() {
                hints.push(Step::say(
                    "if all are voters, do not start them together, but follow these steps",
                ));
                hints.extend(steps);
            }
            Failure::new(Kind::Refused, why).hints(hints)
        }
        NoRecovery::NeedsOnlyOrder => Failure::new(
            Kind::Refused,
            "no recovery is needed, but the order in which the nodes start matters",
        )
        .hints(steps),
        NoRecovery::DoubtWithOrder(why) => {
            Failure::new(Kind::Refused, why.to_string()).hints(steps)
        }
        NoRecovery::OfApplication(why @ NoRestart::UnknownRoles { .. }) => {
            Failure::new(Kind::Refused, why.to_string())
                .hint("keep all nodes stopped, and do not empty any of them")
                .hints(arguments.cluster.steps_for_members(session))
        }
        NoRecovery::OfApplication(why) => {
            Failure::new(Kind::Refused, why.to_string()).hints(steps_after(&why))
        }
        NoRecovery::OfAnyCluster(why) => refused(&why, session, arguments, nodes),
        NoRecovery::UnusableFiles => Failure::new(
            Kind::Refused,
            "raftlog cannot plan a recovery from all of these files",
        )
        .hint("restore each backup into the directory of its node, and give only the intact nodes"),
    }
}

/// The steps that the message of `why` does not contain.
fn steps_after(why: &NoRestart) -> Vec<Step> {
    let keep = "keep all nodes stopped, back them up, and do not empty any of them";
    let next_step = match why {
        NoRestart::NoVoterWithData { .. } => {
            "run this command again with any other node that has its data, or with a lost node restored from \
             its backup. Otherwise only the application can force new voters on these groups"
        }
        NoRestart::NoSafeOrder { .. } => {
            "run this command again with any other node that has its data. Otherwise have the application \
             delete only the outdated replicas of these groups, which `raftlog compare -v` shows, and run it again"
        }
        NoRestart::UnusableNodes { .. } => {
            "repair a damaged node, stop a running one, restore a backup into the directory of its node, and \
             leave out a copy. A node that you leave out counts as lost, with the data that only it has"
        }
        _ => return Vec::new(),
    };
    vec![Step::say(keep), Step::say(next_step)]
}
