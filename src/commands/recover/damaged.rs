//! `recover` for a cluster with damaged nodes: prints the plan, and prepares the node to keep.

use std::path::Path;

use raftlog_jobs::plan::{Plan, Recovery};

use crate::assess::{Error, LaterWrites};
use crate::change::Changed;
use crate::commands::recover::{Recover, first_remedy, headline, refused, text};
use crate::commands::rewind::{self, Rewind};
use crate::compare::nodes::{ClusterStatus, Comparison};
use crate::compare::recover::{self, Refusal};
use crate::ui::changing::{self, consent_flag};
use crate::ui::failure::{Failure, Kind, Result};
use crate::ui::nodes::{Given, Located};
use crate::ui::plan::ClusterPlan;
use crate::ui::report::{Exit, words};
use crate::ui::session::{Answer, Session};
use crate::ui::step::Step;
use crate::ui::{errors, later_writes, location};

pub(super) fn follow(
    session: &Session,
    arguments: &Recover,
    plan: &Plan,
    comparison: Option<&Comparison>,
    nodes: &[Given],
    answer: &mut Answer<Located<recover::Plan>>,
) -> Result<()> {
    answer.advice = first_remedy(nodes, comparison);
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
                return Err(refused(&why, arguments, nodes));
            }
            let mut result = carry_out(session, arguments, recovery, answer)?;
            if let Some(comparison) = comparison {
                result.groups_without_quorum =
                    comparison.groups_without_quorum(arguments.voters.map(usize::from));
                result.groups_without_copy = comparison.groups_without_copy();
            }
            let status = comparison.map_or(ClusterStatus::Damaged, Comparison::status);
            let plan = Some(ClusterPlan::of(plan));
            answer.result =
                Some(Located { plan, ..Located::new(result, status, nodes, Vec::new()) });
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
    Err(Failure::new(Kind::Refused, why).hints(arguments.compare.steps_of(plan, comparison)))
}

/// Refuses `--address` for nodes that a recovery must rebuild first.
pub(super) fn refuse_new_addresses(
    arguments: &Recover,
    plan: &Plan,
    comparison: Option<&Comparison>,
) -> Result<()> {
    if !matches!(plan, Plan::Recover(recovery) if recovery.changes_node()) {
        return Ok(());
    }
    Err(Failure::new(Kind::Refused, "damaged nodes cannot get new addresses")
        .hints(arguments.compare.steps_of(plan, comparison))
        .hint("before you start the recovered node, pass only that node to `recover --address`"))
}

fn carry_out<R>(
    session: &Session,
    arguments: &Recover,
    recovery: &Recovery,
    answer: &mut Answer<R>,
) -> Result<recover::Plan> {
    let mut steps = Vec::from_iter(recovery.precautions().iter().map(Step::say));
    steps.push(Step::say("back up every remaining node before you start any of them"));
    let mut write = None;
    let mut saved = None;
    if recovery.changes_node() && arguments.write {
        let changed;
        (changed, saved) = prepare(session, arguments, recovery)?;
        answer.undo = Some(Step::run(location::command("revert", &recovery.keep, "")));
        answer.change = Some(changed);
    } else if recovery.changes_node() {
        let flags = format!("--write{}", consent_flag(recovery.consent()));
        let say = format!(
            "rebuild {} from the given files. Its old files are kept",
            words::path(&recovery.keep)
        );
        write = Some(Step::both(say, session.context(Path::new("")).rerun_with(&flags)));
    }
    steps.extend(write.clone());
    if write.is_some() && recovery.saves_later_writes() {
        steps.push(Step::say(later_writes::ANNOUNCEMENT));
    }
    steps.extend(recovery.steps.iter().map(Step::say));
    steps.extend(saved.iter().flat_map(later_writes::repeating));
    let result = recovery.result(steps.iter().map(Step::to_string).collect());
    answer.text = headline(&result.recovery.keep, arguments.write, session.out);
    if recovery.has_open_end {
        answer.text += &session.out.folded(&format!(
            "  the damage may hide acknowledged writes after entry {}, which are lost\n",
            recovery.last_index
        ));
    }
    if recovery.may_be_sharded {
        answer.text += &session.out.folded(
            "  groups without a replica on these nodes are unknown: one that lived only on lost nodes is lost\n",
        );
    }
    answer.text += &text(&result.recovery, steps, &[], &[], None, session.out);
    answer.is_plan = !arguments.write;
    answer.exit =
        if recovery.lost.is_some() || recovery.has_open_end { Exit::Warnings } else { Exit::Ok };
    answer.next.extend(write.and_then(|step| step.command));
    Ok(result)
}

fn prepare(
    session: &Session,
    arguments: &Recover,
    recovery: &Recovery,
) -> Result<(Changed, Option<LaterWrites>)> {
    let dry_run = false;
    let mut node = session.lock_node(Recovery::origin(), &recovery.keep, dry_run)?;
    let context = session.context(&recovery.keep);
    let prepared =
        recovery.prepare(&mut node.lease, arguments.loss.allowed(), &mut session.watch());
    prepared.map_err(|error| match error {
        Error::Consent(losses) => changing::loss_failure(losses, &context)
            .hints(recovery.precautions().iter().map(|say| Step::say(say).escaped()))
            .hint(format!(
                "The cluster will not have any write after entry {}",
                recovery.last_index
            ))
            .hints([changing::step_to_accept(losses, &context)]),
        Error::Change(error) => changing::refusal(error, &context),
        Error::Repair(error) => errors::for_repair(error, &context),
        Error::Rewind(error) => {
            rewind::failure(session, &Rewind::rebuilding(&recovery.keep, &[]), error)
        }
        other => Failure::new(Kind::Refused, other.to_string()),
    })
}
