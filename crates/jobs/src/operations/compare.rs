//! `compare`: opens the nodes of a cluster, compares their logs, and suggests what to run
//! next.

use std::collections::BTreeSet;
use std::path::PathBuf;

use raftlog_model::remedy::Advice;
use raftlog_model::{Code, Finding, Remedy, Severity, Verb};

use crate::advice::findings::{self, distinct_causes};
use crate::advice::{Locations, Rank, Step, Value, remedy};
use crate::assess::is_consequence;
use crate::compare::nodes::{Comparison, Conflict, ConflictKind, NodeView, Standing};
use crate::exit::Exit;
use crate::failure::{Failure, Kind, Result};
use crate::recover::Whereabouts;
use crate::recover::cluster::{Cluster, Compared, node_called, none_opened, open_and_compare};
use crate::recover::plan::{Member, Plan};
use crate::recover::steps::{after_doubt, steps_of_plan, steps_to_finish, steps_to_renew};
use crate::session::nodes::{Given, Stored};
use crate::session::{Answer, Session, Sources};
use crate::words;

/// The result of `compare`.
pub struct Outcome {
    /// How the nodes relate to each other.
    pub comparison: Comparison,
    /// What to do about damaged nodes. `None` if no node needs a repair or a leader.
    pub plan: Option<Plan>,
    /// Where the nodes are.
    pub whereabouts: Whereabouts,
}

/// Compares the nodes. `with_causes` begins the steps with those of the only cause, for a report that has no
/// steps below its findings.
pub fn run(session: &Session, arguments: &Cluster, with_causes: bool) -> Answer<Outcome> {
    let (session, locations) = (&session.watching_reads(), &session.locations);
    session.answer(|answer| {
        let Compared { mut comparison, mut nodes } =
            open_and_compare(session, arguments, &mut answer.sources, Kind::NotFound)?;
        let plan = session.plan(&nodes, comparison.as_mut(), None, None, arguments.members())?;
        let planned = plan
            .as_ref()
            .map(|plan| steps_of_plan(plan, comparison.as_ref(), arguments, locations));
        // The remedy of a finding does not know the bases.
        let replaces_remedy = match &plan {
            Some(Plan::Repair { members, .. }) => members.iter().any(Member::uses_bases),
            _ => false,
        };
        let Some(comparison) = comparison else {
            let mut failure = none_opened(nodes);
            if let Some(steps) = planned {
                failure.hints = steps;
            }
            if replaces_remedy {
                failure.advice = None;
            }
            return Err(failure);
        };
        nodes.sort_by(|a, b| a.name.cmp(&b.name));
        answer.exit = match comparison.standing() {
            Standing::Sound => Exit::Ok,
            Standing::Doubtful => Exit::Warnings,
            Standing::Partial => Exit::Partial,
            _ => Exit::Findings,
        };
        answer.remedies.advice =
            nodes.iter().find_map(|node| node.read.as_ref().err()?.advice.clone());
        if comparison.precaution_for_damaged_nodes().is_some() {
            answer.remedies.advice.take_if(|advice| would_empty(advice));
        }
        answer.next = planned.unwrap_or_else(|| {
            let usual = next_steps(arguments, &comparison, &nodes, locations);
            if with_causes { with_steps_of_causes(&comparison, usual, locations) } else { usual }
        });
        if comparison.standing() != Standing::Sound {
            answer.next = after_doubt(Some(&comparison), std::mem::take(&mut answer.next));
        }
        if replaces_remedy {
            answer.remedies.advice = None;
        }
        answer.findings = comparison.outcome.findings.clone();
        answer.result = Some(Outcome { comparison, plan, whereabouts: Whereabouts::of(&nodes) });
        Ok(())
    })
}

/// A members file to fill in, with each group whose members are unknown.
///
/// # Errors
/// If the nodes are not those of an application, or one cannot be read.
pub fn members_template(session: &Session, arguments: &Cluster) -> Result<String> {
    let session = &session.watching_reads();
    let compared = open_and_compare(session, arguments, &mut Sources::None, Kind::NotFound)?;
    let Some(comparison) = compared.comparison else { return Err(none_opened(compared.nodes)) };
    if !comparison.is_of_application() {
        let message = "these are not the nodes of an application on openraft or raft-rs, so they take no \
            members file";
        return Err(Failure::new(Kind::Unsupported, message).hint("compare them without that flag"));
    }
    // The template would lack the groups that only this node has. An empty directory has none.
    let mut failures = compared.nodes.into_iter().filter_map(|node| node.read.err());
    if let Some(failure) = failures.find(|failure| failure.kind != Kind::NotFound) {
        return Err(failure);
    }
    Ok(comparison.members_template())
}

fn next_steps(
    arguments: &Cluster,
    comparison: &Comparison,
    nodes: &[Given],
    locations: &Locations,
) -> Vec<Step> {
    let mut next = Vec::new();
    let again = Step::both("then compare again", arguments.compare_command(locations));
    // Any other advice would be for a cluster without these nodes.
    if nodes.iter().any(Given::is_partly_changed) {
        next.extend(steps_to_finish(nodes, locations));
        next.push(again);
        return next;
    }
    if !comparison.old_summaries.is_empty() {
        next.extend(steps_to_renew(comparison, nodes, locations));
        next.push(again);
        return next;
    }
    // A node that is running is not lost, so no recovery may be offered without it.
    let is_running = |node: &&Given| node.read.as_ref().is_err_and(|it| it.kind == Kind::Locked);
    let running: Vec<String> =
        nodes.iter().filter(is_running).map(|it| words::path(&it.name)).collect();
    if !running.is_empty() {
        let say = format!(
            "a server is running on {}: stop it and compare again, or compare live copies",
            running.join(" and ")
        );
        next.push(Step::both(say, arguments.compare_command(locations).switch("live")));
    }
    next.extend(crate::recover::steps::steps_of(
        comparison.safe_start().or(comparison.cautious_start()),
        locations,
    ));
    match comparison.serious_conflict() {
        Some(conflict) => {
            next.extend(inspect_steps(conflict, nodes, locations));
            let is_local = |remedy: &Remedy| matches!(remedy, Remedy::Procedure(it) if it.is_local);
            next.extend(
                remedy::command_for(&comparison.outcome.findings, is_local, locations)
                    .map(Step::run),
            );
        }
        None => {
            let compared =
                comparison.outcome.cluster.nodes.iter().filter(|node| node.left_out.is_none());
            let compared: Vec<_> =
                compared.filter_map(|node| node_called(nodes, &node.path)).collect();
            let checks = verify_steps(
                if compared.is_empty() { nodes.iter().collect() } else { compared },
                locations,
            );
            // A summary has the findings of its node already.
            let is_done =
                |step: &Step| step.say.is_some() && comparison.standing() == Standing::Sound;
            let rank = |step: &Step| if is_done(step) { Rank::Reference } else { Rank::Main };
            next.extend(
                checks.into_iter().map(|step| Step { rank: rank(&step), ..step }.routine()),
            );
            let may_run = !running.is_empty() || nodes.iter().any(|node| node.is_live_copy);
            if comparison.suggests_recovery() && !may_run {
                next.extend([recover_step(arguments, comparison, nodes, locations)]);
            }
        }
    }
    next.extend(findings::steps_to_explain(&comparison.outcome.findings));
    // The hints for a path without a log would not help with the cluster.
    // Those for a saved snapshot would restore it, which only the plan may recommend.
    let failures = nodes.iter().filter_map(|node| {
        let failure = node.read.as_ref().err()?;
        let may_be_snapshot = failure.kind == Kind::Unsupported && node.name.is_file();
        (!may_be_snapshot).then_some(failure)
    });
    let failures =
        failures.filter(|failure| failure.kind != Kind::NotFound || failure.advice.is_some());
    for failure in failures.filter(|failure| !matches!(failure.kind, Kind::Io | Kind::Locked)) {
        if failure.advice.as_ref().is_some_and(would_empty)
            && let Some(precaution) = comparison.precaution_for_damaged_nodes()
        {
            let file = failure.finding.as_ref().and_then(|finding| finding.file());
            next.extend(file.map(|file| Step::say(format!("for {}:", words::path(file)))));
            let own = failure.finding.iter().flat_map(findings::precautions);
            next.extend(own.map(|step| step.escaped()));
            next.extend(precaution.sentences().into_iter().map(Step::say));
            continue;
        }
        next.extend(failure.steps_among_others());
    }
    let unopened = nodes.iter().filter(|node| node.read.is_ok() && node.server().is_none());
    next.extend(unopened.map(|node| node.step_to_verify(locations)));
    next
}

fn would_empty(advice: &Advice) -> bool {
    matches!(advice.remedy, Remedy::Rejoin(_) | Remedy::KeepAndRejoin { .. })
}

/// The short report has no steps below its findings, so those of its only cause come first. With several
/// causes, the steps for one node may assume that the others are healthy.
fn with_steps_of_causes(
    comparison: &Comparison,
    plan: Vec<Step>,
    locations: &Locations,
) -> Vec<Step> {
    let mut causes = causes(comparison);
    // Whether a repair is the best remedy is for `verify` to say.
    causes.retain(|it| {
        it.severity > Severity::Info && !matches!(it.remedy(), Some(Remedy::Repair(_)))
    });
    if causes.len() > 1 && causes.iter().any(|it| it.file().is_some()) {
        causes.clear();
    }
    findings::before_plan(&causes, &comparison.outcome.findings, plan, locations)
}

/// One `verify` command for the nodes on this machine, and one for each other node.
fn verify_steps(mut nodes: Vec<&Given>, locations: &Locations) -> Vec<Step> {
    nodes.sort_by(|a, b| a.name.cmp(&b.name));
    nodes.dedup_by(|a, b| a.name == b.name);
    let (far, near): (Vec<_>, Vec<_>) =
        nodes.into_iter().partition(|node| matches!(node.read, Ok(Stored::Summary(_))));
    let paths: Vec<&PathBuf> = near.iter().map(|node| &node.name).collect();
    let is_live = near.iter().any(|node| node.is_live_copy);
    let verify = locations.command_on_all(Verb::Verify, &paths).switch_if(is_live, "live");
    let here = (!near.is_empty()).then(|| Step::run(verify));
    here.into_iter().chain(far.into_iter().map(|node| node.step_to_verify(locations))).collect()
}

/// The command for a cluster that lost its majority for good.
fn recover_step(
    arguments: &Cluster,
    comparison: &Comparison,
    nodes: &[Given],
    locations: &Locations,
) -> Step {
    // `recover` refuses a node that was left out.
    let views = &comparison.outcome.cluster.nodes;
    let is_compared =
        |path: &&PathBuf| views.iter().any(|view| **path == *view.path && view.left_out.is_none());
    let paths: Vec<&PathBuf> = nodes.iter().map(|node| &node.name).filter(is_compared).collect();
    let member = comparison.recovery_needs_member().then_some(Value::Blank("ID"));
    Step::both(
        "if the other voters are permanently lost",
        arguments.command(Verb::Recover, &paths, locations).flag_for_each("member", member),
    )
}

/// The commands that show where two nodes differ.
fn inspect_steps(conflict: &Conflict, nodes: &[Given], locations: &Locations) -> Vec<Step> {
    let index = conflict.index.0;
    let range = (index.saturating_sub(1), index.saturating_add(1));
    let group = Some(&conflict.group).filter(|group| group.name().is_some());
    let two: Vec<_> = [&conflict.a, &conflict.b]
        .iter()
        .filter_map(|side| node_called(nodes, &side.path))
        .collect();

    let mut next: Vec<Step> =
        two.iter().map(|node| node.step_to_inspect(range, group, locations)).collect();
    if conflict.kind == ConflictKind::Impossible {
        next.extend(verify_steps(two, locations));
    }
    next
}

/// The order of the arguments must not change the report.
/// The nodes in the order of their paths.
pub fn by_path(comparison: &Comparison) -> Vec<&NodeView> {
    let mut nodes = Vec::from_iter(&comparison.outcome.cluster.nodes);
    nodes.sort_by_key(|node| &node.path);
    nodes
}

/// The first error in the files of `node`.
pub fn error_of<'c>(comparison: &'c Comparison, node: &NodeView) -> Option<&'c Finding> {
    let obstacle = comparison.obstacles.get(&(node.path.clone(), node.group.clone()));
    let is_its = |it: &&Finding| {
        it.file().is_some_and(|file| file.starts_with(&node.path))
            && it.group.as_ref().is_none_or(|group| *group == node.group)
            || obstacle.is_some_and(|fault| it.repeats(fault))
    };
    let errors = comparison.outcome.findings.iter().filter(|it| it.is_error());
    errors.filter(is_its).min_by_key(|it| is_consequence(it))
}

/// The findings that the short report shows.
pub fn causes(comparison: &Comparison) -> Vec<&Finding> {
    let (findings, nodes) = (&comparison.outcome.findings, by_path(comparison));
    let mut paths = BTreeSet::new();
    let damaged = nodes.into_iter().filter_map(|node| Some((node, error_of(comparison, node)?)));
    let of_nodes: Vec<&Finding> =
        damaged.filter(|(node, _)| paths.insert(&node.path)).map(|it| it.1).collect();
    // Damage in a node explains why its data differs.
    let is_explained =
        comparison.wrong_data.iter().all(|path| paths.contains(path)) && !paths.is_empty();
    let is_in_node = |it: &Finding| {
        it.file().is_some_and(|file| paths.iter().any(|path| file.starts_with(path)))
    };
    let is_relevant = |note: &Finding| {
        // Copies of running servers always end at different entries.
        if comparison.is_running && note.advice.is_none() {
            return false;
        }
        if note.code == Code::RESUMING_LEADER {
            return true;
        }
        note.code == Code::UNCHECKED
            && note.place.is_none()
            && (note.advice.is_some() || comparison.standing() == Standing::Sound)
    };
    let others = findings.by_place().into_iter().filter(|it| match it.severity {
        _ if is_in_node(it) || of_nodes.contains(it) => false,
        Severity::Error => it.code != Code::STATES_DIFFER || !is_explained,
        Severity::Warning => findings.errors() == 0 || it.code == Code::DOUBTFUL_MEMBERS,
        // These say what could not be compared.
        Severity::Info => is_relevant(it),
    });
    let mut others: Vec<&Finding> = others.collect();
    if comparison.is_sharded() {
        // Each group in which a replica lags may have such a note.
        let mut codes = BTreeSet::new();
        others.retain(|finding| finding.severity > Severity::Info || codes.insert(finding.code));
    }
    others.sort_by_key(|it| it.code != Code::LOST_COMMIT);
    let (first, later) =
        others.split_at(others.iter().take_while(|it| it.code == Code::LOST_COMMIT).count());
    distinct_causes([first, &of_nodes, later].concat())
}
