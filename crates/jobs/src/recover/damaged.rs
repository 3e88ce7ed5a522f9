//! `recover` for a cluster with damaged nodes: gives the plan, and prepares the node to keep.

use raftlog_model::Verb;

use crate::advice::{Offer, Step, later_writes};
use crate::assess::{Error, LaterWrites};
use crate::compare::nodes::Comparison;
use crate::compare::recover::Refusal;
use crate::exit::Exit;
use crate::failure::change::{for_gate, loss_failure};
use crate::failure::rewind::{Attempt, for_rewind};
use crate::failure::{Failure, Kind, Result, for_repair};
use crate::recover::job::{first_remedy, refused};
use crate::recover::plan::{Plan, Recovery};
use crate::recover::steps::steps_of_plan;
use crate::recover::{ClusterPlan, Course, Rebuild, Recover, Recovered};
use crate::session::nodes::Given;
use crate::session::{Answer, ChangeReport, Session};
use crate::words;

pub(super) fn follow(
    session: &Session,
    arguments: &Recover,
    plan: &Plan,
    comparison: Option<&Comparison>,
    nodes: &[Given],
    answer: &mut Answer<Recovered>,
) -> Result<()> {
    answer.remedies.advice = first_remedy(nodes, comparison);
    let obstacle = comparison.and_then(|found| found.node_to_keep().err());
    let why = match plan {
        Plan::Repair { .. } | Plan::KeepOnly(_)
            if let Some(why @ (Refusal::DoesNotStart { .. } | Refusal::Doubtful { .. })) =
                obstacle =>
        {
            why.to_string()
        }
        Plan::Recover(recovery) => {
            if let Some(why) = recovery.doubt_about_id() {
                return Err(refused(&why, session, arguments, nodes));
            }
            let steps = carry_out(session, arguments, recovery, answer)?;
            let mut result = recovery.result(Vec::new());
            if let Some(comparison) = comparison {
                result.groups_without_quorum = comparison.groups_without_quorum(arguments.voters);
                result.groups_without_copy = comparison.groups_without_copy();
            }
            let course = Course::Rebuild(Box::new(Rebuild {
                plan: result,
                steps,
                outline: ClusterPlan::of(plan),
                open_end: recovery.has_open_end.then_some(recovery.last_index),
                may_be_sharded: recovery.may_be_sharded,
            }));
            answer.result = Some(Recovered::new(course, comparison, nodes));
            return Ok(());
        }
        Plan::Repair { .. } => {
            "nodes can be repaired, and the cluster may then need no recovery".to_owned()
        }
        Plan::Start { .. } => {
            "no recovery is needed: the intact nodes can elect a leader".to_owned()
        }
        Plan::Restore { .. } | Plan::NewerFile(_) => {
            "a backup has more entries than a recovery would keep".to_owned()
        }
        Plan::KeepOnly(_) => "raftlog cannot use the damaged nodes for a recovery".to_owned(),
        Plan::NeedsBackup => "no node can be rebuilt from the given files".to_owned(),
        Plan::Choose(_) => "the nodes do not share one history".to_owned(),
        Plan::LeaveOut(file) => {
            format!("{} does not share the history of the nodes", words::path(file))
        }
        Plan::Gather(_) => "the summary of a damaged node has no entries to salvage".to_owned(),
        Plan::FromStore { .. } => {
            "only the server's own tools can recover from a store without its log".to_owned()
        }
        Plan::Prepared { node, .. } | Plan::Revert { node, .. } => {
            format!("{} is already prepared for the recovery", words::path(node))
        }
    };
    Err(Failure::new(Kind::Refused, why).hints(steps_of_plan(
        plan,
        comparison,
        &arguments.cluster,
        &session.locations,
    )))
}

/// Refuses `--address` for nodes that a recovery must rebuild first.
pub(super) fn refuse_new_addresses(
    session: &Session,
    arguments: &Recover,
    plan: &Plan,
    comparison: Option<&Comparison>,
) -> Result<()> {
    if !matches!(plan, Plan::Recover(recovery) if recovery.changes_node()) {
        return Ok(());
    }
    Err(Failure::new(Kind::Refused, "damaged nodes cannot get new addresses")
        .hints(steps_of_plan(plan, comparison, &arguments.cluster, &session.locations))
        .hint("before you start the recovered node, pass only that node to `recover --address`"))
}

fn carry_out<R>(
    session: &Session,
    arguments: &Recover,
    recovery: &Recovery,
    answer: &mut Answer<R>,
) -> Result<Vec<Step>> {
    let mut steps = Vec::from_iter(recovery.precautions().iter().map(Step::say));
    steps.push(Step::say("back up every remaining node before you start any of them"));
    let mut write = None;
    let mut saved = None;
    if recovery.changes_node() && arguments.write {
        let change;
        (change, saved) = prepare(session, arguments, recovery)?;
        answer.change = Some(change);
    } else if recovery.changes_node() {
        let again =
            session.asked.clone().switch("write").consenting(recovery.consent(), Offer::Alone);
        let say = format!(
            "rebuild {} from the given files. Its old files are kept",
            words::path(&recovery.keep)
        );
        write = Some(Step::both(say, again));
    }
    steps.extend(write.clone());
    if write.is_some() && recovery.saves_later_writes() {
        steps.push(Step::say(later_writes::ANNOUNCEMENT));
    }
    steps.extend(recovery.steps.iter().map(Step::say));
    steps.extend(saved.iter().flat_map(later_writes::repeating));
    answer.is_plan = !arguments.write;
    answer.exit =
        if recovery.lost.is_some() || recovery.has_open_end { Exit::Warnings } else { Exit::Ok };
    answer.next.extend(write.and_then(|step| step.command).map(Step::run));
    Ok(steps)
}

fn prepare(
    session: &Session,
    arguments: &Recover,
    recovery: &Recovery,
) -> Result<(ChangeReport, Option<LaterWrites>)> {
    let dry_run = false;
    let mut node = session.lock_node(Verb::Recover, Recovery::origin(), &recovery.keep, dry_run)?;
    let context = session.context(&recovery.keep);
    let prepared = recovery.prepare(&mut node.lease, arguments.allowed, &mut session.watch());
    let (changed, saved) = prepared.map_err(|error| match error {
        Error::Consent(losses) => loss_failure(losses, &context)
            .hints(recovery.precautions().iter().map(|say| Step::say(say).escaped()))
            .hint(format!(
                "The cluster will not have any write after entry {}",
                recovery.last_index
            ))
            .hints([context.step_to_accept(losses)]),
        Error::Change(error) => for_gate(error, &context),
        Error::Repair(error) => for_repair(error, &context),
        Error::Rewind(error) => {
            for_rewind(error, &Attempt::to_rebuild(context.clone(), &[], session.scratch_dir()))
        }
        other => Failure::new(Kind::Refused, other.to_string()),
    })?;
    let undo = Step::run(session.locations.command(Verb::Revert, &recovery.keep));
    Ok((ChangeReport { undo: Some(undo), ..node.unchecked_report(changed) }, saved))
}
