//! Says why the nodes of an application on openraft or raft-rs get no recovery.

use std::path::Path;

use crate::commands::compare;
use crate::commands::recover::{Recover, refused};
use crate::compare::nodes::{Comparison, NoRestart};
use crate::compare::recover::Refusal;
use crate::ui::failure::{Failure, Kind};
use crate::ui::nodes::Given;
use crate::ui::session::Session;
use crate::ui::step::Step;

pub(super) fn refusal(
    session: &Session,
    arguments: &Recover,
    comparison: &Comparison,
    nodes: &[Given],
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
    let steps = compare::steps_of(comparison.safe_start().or(comparison.cautious_start()));
    let reason = comparison.why_no_restart(arguments.voters.map(usize::from));
    let is_damaged = !comparison.obstacles.is_empty() || comparison.serious_conflict().is_some();
    let relies_on_count =
        comparison.outcome.cluster.groups.iter().any(|group| group.voters.is_none())
            && arguments.voters.is_some();
    match (reason.filter(|_| !is_damaged), comparison.node_to_keep()) {
        (Some(why @ NoRestart::UnknownVoters), _) => {
            let command = session.context(Path::new("")).rerun_with("--voters COUNT");
            let say =
                "leave out any learner, and give the number of voters, including the lost ones";
            let mut hints = vec![Step::both(say, command)];
            if !steps.is_empty() {
                hints.push(Step::say("if these are all the voters, no recovery is needed, but the order in which they start matters"));
                hints.extend(steps);
            }
            Failure::new(Kind::Refused, why.to_string()).hints(hints)
        }
        (Some(NoRestart::CanElect), _) if relies_on_count => {
            let mut why =
                "no recovery is needed if all these nodes are voters: leave out any learner"
                    .to_owned();
            if !steps.is_empty() {
                why += ". Do not start them together, but follow these steps";
            }
            Failure::new(Kind::Refused, why).hints(steps)
        }
        (None | Some(NoRestart::CanElect), Err(why @ Refusal::Doubtful { .. }))
            if !steps.is_empty() =>
        {
            Failure::new(Kind::Refused, why.to_string()).hints(steps)
        }
        (Some(NoRestart::CanElect), _) if !steps.is_empty() => Failure::new(
            Kind::Refused,
            "no recovery is needed, but the order in which the nodes start matters",
        )
        .hints(steps),
        // Without their ids, the nodes with the most recent log may include a learner.
        (Some(why @ NoRestart::CanElect), Err(Refusal::CanLead(_))) if comparison.needs_ids() => {
            Failure::new(Kind::Refused, why.to_string())
        }
        (
            Some(NoRestart::CanElect),
            Err(why @ (Refusal::CanLead(_) | Refusal::Unreadable { .. })),
        ) if nodes.len() > 1 => refused(&why, arguments, nodes),
        (Some(NoRestart::NoEntries), _) => refused(&Refusal::NoLog, arguments, nodes),
        (Some(why), _) => Failure::new(Kind::Refused, why.to_string()),
        (None, Err(why)) => refused(&why, arguments, nodes),
        (None, Ok(_)) => Failure::new(
            Kind::Refused,
            "raftlog cannot plan a recovery from all of these files",
        )
        .hint("restore each backup into the directory of its node, and give only the intact nodes"),
    }
}
