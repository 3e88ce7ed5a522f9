//! `compare`: opens the nodes of a cluster, compares their logs, and suggests what to run
//! next.

pub mod members;

use std::path::{Path, PathBuf};

use clap::Args;
use raftlog_jobs::plan::{Member, Plan};

use crate::compare::few_groups::has_no_group;
use crate::compare::members_file::MembersFile;
use crate::compare::nodes::{Comparison, Standing};
use crate::compare::nodes::{Conflict, ConflictKind};
use crate::model::remedy::Advice;
use crate::model::{Remedy, Severity};
use crate::ui::errors;
use crate::ui::failure::{Failure, Kind, Result};
use crate::ui::finding_parts;
use crate::ui::flags::*;
use crate::ui::location;
use crate::ui::nodes::{Given, Located, Stored};
use crate::ui::opening::source_at;
use crate::ui::options::Options;
use crate::ui::plan::{self, ClusterPlan};
use crate::ui::quote::{group_flag, quoted_path};
use crate::ui::remedy;
use crate::ui::report::cluster::brief;
use crate::ui::report::{Exit, Sources, cluster, words};
use crate::ui::session::Session;
use crate::ui::step::{Next, Rank, Step};
use crate::vfs::{FileKind, Metadata};

#[derive(Debug, Args)]
pub struct Arguments {
    /// Print a template for --members-file, with each group whose members are unknown
    #[arg(long, hide_short_help = true, conflicts_with = "members_file")]
    pub members_template: bool,
    #[command(flatten)]
    pub live: LiveArgs,
    #[command(flatten)]
    pub compare: Compare,
}

// What `compare` shares with `recover`.
#[derive(Debug, Args)]
pub struct Compare {
    /// The nodes: data directories, stores, backups or summaries, each node once
    #[arg(required = true, value_name = "NODE")]
    pub nodes: Vec<PathBuf>,
    /// For an application whose logs do not record its members: a file with the voters and learners
    ///
    /// `raftlog compare NODE... --members-template` prints a file to fill in.
    #[arg(long, value_name = "FILE", hide_short_help = true, value_parser = members::read)]
    pub members_file: Option<members::GivenFile>,
    #[command(flatten)]
    pub group: GroupArgs,
    #[command(flatten)]
    pub store: StoreArgs,
}

impl Compare {
    pub fn steps_of(&self, plan: &Plan, comparison: Option<&Comparison>) -> Vec<Step> {
        plan::steps(plan, comparison, &self.nodes, &self.flags())
    }

    /// The flags that another `compare` or `recover` of these nodes needs, each with a leading space.
    pub fn flags(&self) -> String {
        let mut flags = group_flag(self.group.chosen().as_ref());
        if let Some(file) = &self.members_file {
            flags += &format!(" --members-file {}", quoted_path(&file.path));
        }
        flags
    }

    pub fn members(&self) -> Option<&MembersFile> {
        self.members_file.as_ref().map(|file| &file.members)
    }
}

pub struct Compared {
    /// `None` if no node can be opened.
    pub comparison: Option<Comparison>,
    pub nodes: Vec<Given>,
}

pub fn run(session: &Session, arguments: &Compare) -> Result<Exit> {
    let session = &session.watching_reads();
    session.run("compare", |answer| {
        let Compared { mut comparison, mut nodes } =
            open_and_compare(session, arguments, &mut answer.sources, Kind::NotFound)?;
        let plan = session.plan(&nodes, comparison.as_mut(), None, None, arguments.members())?;
        let planned = plan.as_ref().map(|plan| arguments.steps_of(plan, comparison.as_ref()));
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
        answer.advice = nodes.iter().find_map(|node| node.read.as_ref().err()?.advice.clone());
        if comparison.precaution_for_damaged_nodes().is_some() {
            answer.advice.take_if(|advice| would_empty(advice));
        }
        answer.next = next_steps(arguments, &comparison, &nodes);
        let paint = session.out;
        let Comparison { outcome, joint_groups, obstacles, returning, .. } = &comparison;
        answer.text = brief::headline(&comparison, paint);
        answer.text += &if paint.is_brief {
            brief::text(&comparison, paint)
        } else {
            cluster::full_text(
                &outcome.cluster,
                joint_groups,
                obstacles,
                returning,
                &outcome.findings,
                paint,
            )
        };
        // The other nodes are about to be emptied, so the advice about their faults would mislead.
        if paint.is_brief
            && let Some(Plan::Prepared { node, .. }) = &plan
        {
            let verdict = paint.strong("plan");
            answer.text =
                format!("{verdict}  the cluster is being recovered from {}\n", words::path(node));
        }
        if paint.is_brief && !session.flags.output.is_json() {
            answer.next.0 = with_steps_of_causes(&comparison, std::mem::take(&mut answer.next.0));
        }
        if let Some(steps) = planned {
            answer.next = Next(steps);
        }
        if comparison.standing() != Standing::Sound {
            answer.next.0 =
                plan::after_doubt(Some(&comparison), std::mem::take(&mut answer.next.0));
        }
        if replaces_remedy {
            answer.advice = None;
        }
        let status = comparison.status();
        let Comparison { outcome, compared_state, untold, .. } = comparison;
        answer.findings = outcome.findings;
        let located = Located {
            also_compared: compared_state,
            plan: plan.as_ref().map(ClusterPlan::of),
            ..Located::new(outcome.cluster, status, &nodes, untold)
        };
        answer.text += &if paint.is_brief { located.limits() } else { located.text() };
        answer.result = Some(located);
        Ok(())
    })
}

/// Opens and compares the nodes. Also returns them, in their order. A summary that cannot be read is a
/// failure of the kind `without_summary`.
pub fn open_and_compare(
    session: &Session,
    arguments: &Compare,
    sources: &mut Sources,
    without_summary: Kind,
) -> Result<Compared> {
    let (paths, mut seeing) = (&arguments.nodes, session.clone());
    let mut described: Vec<_> = paths.iter().map(|path| source_at(path)).collect();
    let mut nodes = Vec::new();
    // The files in a backup get their identities from it, so only its own shows that it is given twice.
    let files = paths
        .iter()
        .filter(|path| session.fs.metadata(path).is_ok_and(|it| it.kind == FileKind::File));
    refuse_duplicates(session, files.map(|path| (path, path.as_path())))?;
    for (path, source) in paths.iter().zip(&mut described) {
        let node;
        (node, *source) = seeing.open_node(path);
        nodes.push(node);
        if session.interruption.exit().is_some() {
            break;
        }
    }
    *sources = Sources::Many(described);
    if let Some(exit) = session.interruption.exit() {
        return Err(Failure::cancelled(Some(exit)));
    }
    session.share_layout(&mut nodes)?;
    session.share_group_pattern(&mut nodes)?;
    if let Some(failure) = session.unusable_summary(&mut nodes, without_summary) {
        return Err(failure);
    }
    if nodes.iter().all(|node| node.read.is_err()) {
        return Ok(Compared { comparison: None, nodes });
    }
    let stores = nodes.iter().map(|node| match &node.read {
        Ok(Stored::Opened(opened)) => (&node.name, opened.description.store.as_path()),
        _ => (&node.name, node.name.as_path()),
    });
    refuse_duplicates(&seeing, stores)?;
    let names: Vec<_> = paths.iter().map(|path| path.to_string_lossy()).collect();
    let reasons: Vec<String> = nodes.iter().map(why_not_opened).collect();
    let named = nodes.iter().zip(names.iter().zip(&reasons));
    let subjects: Vec<_> = named
        .map(|(node, (path, reason))| (&**path, node.subject().ok_or(reason.as_str())))
        .collect();
    let (fs, group) = (seeing.fs.as_ref(), arguments.group.chosen());
    let compared = Comparison::with_wording(
        fs,
        &subjects,
        group.as_ref(),
        arguments.members(),
        None,
        &mut session.watch(),
    );
    let mut comparison = compared.map_err(|error| {
        let path = paths.first().map_or(Path::new(""), PathBuf::as_path);
        errors::for_compare(error, &session.context(path))
    })?;
    for path in nodes_without_entries(&seeing, &nodes) {
        if comparison.include_without_groups(&path.to_string_lossy()) {
            nodes.retain(|node| node.name != path);
        }
    }
    // No step can change a file in an archive.
    for backup in nodes.iter().filter(|node| node.home.is_some()) {
        comparison.outcome.findings.update(|finding| {
            if finding.advice.as_ref().is_some_and(|it| it.subject.starts_with(&backup.name)) {
                finding.tell(remedy::wording);
                finding.advice = None;
            }
        });
    }
    Ok(Compared { comparison: Some(comparison), nodes })
}

/// The `nodes` that were not opened only because their redb files have no entries of any group.
fn nodes_without_entries(session: &Session, nodes: &[Given]) -> Vec<PathBuf> {
    let mut logs = Vec::new();
    for node in nodes {
        match &node.read {
            Ok(Stored::Opened(opened)) => logs.push(opened.description.store.as_path()),
            Ok(Stored::Summary(summary)) => {
                logs.extend(summary.node_state().map(|(_, log)| log.store.as_path()));
            }
            Err(_) => {}
        }
    }
    let mut found = Vec::new();
    for node in nodes {
        let has_no_log = node.read.as_ref().is_err_and(|failure| failure.kind == Kind::NotFound);
        if has_no_log && has_no_group(session.fs.as_ref(), &node.name, &logs) {
            found.push(node.name.clone());
        }
    }
    found
}

/// The failure if none of the `nodes` can be opened.
pub fn none_opened(nodes: Vec<Given>) -> Box<Failure> {
    let failures = nodes.into_iter().filter_map(|node| Some((node.name, node.read.err()?)));
    // A mistyped path is reported first, wherever it stands, and a saved snapshot last.
    let first = failures.min_by_key(|(name, failure)| {
        (failure.kind != Kind::NotFound, failure.kind == Kind::Unsupported, name.clone())
    });
    match first {
        Some((_, failure)) => failure,
        None => Failure::new(Kind::Usage, "no node was given"),
    }
}

/// The steps for the whole cluster, if the node needs a leader that its bases cannot elect as they are.
pub fn steps_without_leader(session: &Session, options: Options<'_>) -> Option<Vec<Step>> {
    let Options { assessment, request, path, .. } = options;
    if request.bases.is_empty() || !assessment.needs_leader() {
        return None;
    }
    let session = &session.watching_reads();
    let nodes = [&[path.to_owned()], request.bases.as_slice()].concat();
    let arguments = Compare {
        nodes,
        members_file: None,
        group: GroupArgs::default(),
        store: session.flags.clone(),
    };
    let mut compared =
        open_and_compare(session, &arguments, &mut Sources::Many(Vec::new()), Kind::NotFound)
            .ok()?;
    let plan =
        session.plan(&compared.nodes, compared.comparison.as_mut(), None, None, None).ok()??;
    let replaces_own_steps = match &plan {
        Plan::Recover(recovery) => !recovery.is_avoidable,
        Plan::Repair { members, .. } => members.iter().all(|member| member.path != path),
        Plan::Prepared { .. }
        | Plan::Revert { .. }
        | Plan::Choose(_)
        | Plan::LeaveOut(_)
        | Plan::Gather(_)
        | Plan::FromStore { .. }
        | Plan::NewerFile(_)
        | Plan::NeedsBackup => true,
        Plan::Start { .. } | Plan::Restore { .. } | Plan::KeepOnly(_) => false,
    };
    let comparison = compared.comparison.as_ref();
    replaces_own_steps.then(|| plan::after_doubt(comparison, arguments.steps_of(&plan, comparison)))
}

/// The node that the operator has called `name`.
pub fn node_called<'n>(nodes: &'n [Given], name: &str) -> Option<&'n Given> {
    nodes.iter().find(|node| node.name.to_string_lossy() == name)
}

fn next_steps(arguments: &Compare, comparison: &Comparison, nodes: &[Given]) -> Next {
    let mut next = Next::default();
    // Any other advice would be for a cluster without these nodes.
    if nodes.iter().any(Given::is_partly_changed) {
        next.steps(steps_to_finish(nodes));
        next.steps([step_to_compare_again(arguments)]);
        return next;
    }
    if !comparison.old_summaries.is_empty() {
        next.steps(steps_to_renew(comparison, nodes));
        next.steps([step_to_compare_again(arguments)]);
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
        let group = arguments.flags() + " --live";
        next.steps([Step::both(
            say,
            location::command_on_all("compare", &arguments.nodes, &group),
        )]);
    }
    next.steps(steps_of(comparison.safe_start().or(comparison.cautious_start())));
    match comparison.serious_conflict() {
        Some(conflict) => {
            next.steps(inspect_steps(conflict, nodes));
            let is_local = |remedy: &Remedy| matches!(remedy, Remedy::Procedure(it) if it.is_local);
            next.extend(remedy::command_for(&comparison.outcome.findings, is_local));
        }
        None => {
            let compared =
                comparison.outcome.cluster.nodes.iter().filter(|node| node.left_out.is_none());
            let compared: Vec<_> =
                compared.filter_map(|node| node_called(nodes, &node.path)).collect();
            let checks =
                verify_steps(if compared.is_empty() { nodes.iter().collect() } else { compared });
            // A summary has the findings of its node already.
            let is_done =
                |step: &Step| step.say.is_some() && comparison.standing() == Standing::Sound;
            let rank = |step: &Step| if is_done(step) { Rank::Reference } else { Rank::Main };
            next.steps(checks.into_iter().map(|step| Step { rank: rank(&step), ..step }.routine()));
            let may_run = !running.is_empty() || nodes.iter().any(|node| node.is_live_copy);
            if comparison.suggests_recovery() && !may_run {
                next.steps([recover_step(arguments, comparison, nodes)]);
            }
        }
    }
    next.explain(&comparison.outcome.findings);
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
            next.steps(file.map(|file| Step::say(format!("for {}:", words::path(file)))));
            let own = failure.finding.iter().flat_map(finding_parts::precautions);
            next.steps(own.map(|step| step.escaped()));
            next.steps(precaution.sentences().into_iter().map(Step::say));
            continue;
        }
        next.steps(failure.steps_among_others());
    }
    let unopened = nodes.iter().filter(|node| node.read.is_ok() && node.server().is_none());
    next.steps(unopened.map(|node| node.at_home("verify", "")));
    next
}

/// The steps that replace the summaries of an earlier release.
pub fn steps_to_renew(comparison: &Comparison, nodes: &[Given]) -> Vec<Step> {
    let old = comparison.old_summaries.iter().filter_map(|path| node_called(nodes, path));
    let renew = |node: &Given| {
        let live = if node.home.as_ref().is_some_and(|home| home.live) { " --live" } else { "" };
        node.at_home("summary", &format!("{live} > {}", quoted_path(&node.name)))
    };
    old.map(renew).collect()
}

fn would_empty(advice: &Advice) -> bool {
    matches!(advice.remedy, Remedy::Rejoin(_) | Remedy::KeepAndRejoin { .. })
}

fn step_to_compare_again(arguments: &Compare) -> Step {
    let command = location::command_on_all("compare", &arguments.nodes, &arguments.flags());
    Step::both("then compare again", command)
}

/// The short report has no steps below its findings, so those of its only cause come first. With several
/// causes, the steps for one node may assume that the others are healthy.
fn with_steps_of_causes(comparison: &Comparison, plan: Vec<Step>) -> Vec<Step> {
    let mut causes = brief::causes(comparison);
    // Whether a repair is the best remedy is for `verify` to say.
    causes.retain(|it| {
        it.severity > Severity::Info && !matches!(it.remedy(), Some(Remedy::Repair(_)))
    });
    if causes.len() > 1 && causes.iter().any(|it| it.file().is_some()) {
        causes.clear();
    }
    finding_parts::before_plan(&causes, &comparison.outcome.findings, plan)
}

/// The steps that make the nodes with an unfinished change readable again.
pub fn steps_to_finish(nodes: &[Given]) -> Vec<Step> {
    let mut steps = Vec::new();
    for node in nodes.iter().filter(|node| node.is_partly_changed()) {
        let (name, finish) = (words::path(&node.name), node.at_home("repair", " --in-place"));
        let place = finish.say.as_ref().map_or(String::new(), |place| format!(", {place}"));
        let say = format!(
            "keep {name}, which may have the newest entries. Finish its interrupted change{place}"
        );
        steps.push(Step { say: Some(say), ..finish });
        steps.extend(node.home.as_ref().map(|_| Step::say(format!("recreate {name}"))));
    }
    steps
}

pub fn steps_of(advice: Option<&Advice>) -> Vec<Step> {
    advice.map(|advice| remedy::in_words(advice).steps).unwrap_or_default()
}

fn why_not_opened(node: &Given) -> String {
    match &node.read {
        Ok(_) => String::new(),
        Err(failure) if failure.seen.is_empty() => failure.message.clone(),
        Err(failure) => format!("{} ({})", failure.message, failure.seen.join(", ")),
    }
}

/// One `verify` command for the nodes on this machine, and one for each other node.
fn verify_steps(mut nodes: Vec<&Given>) -> Vec<Step> {
    nodes.sort_by(|a, b| a.name.cmp(&b.name));
    nodes.dedup_by(|a, b| a.name == b.name);
    let (far, near): (Vec<_>, Vec<_>) =
        nodes.into_iter().partition(|node| matches!(node.read, Ok(Stored::Summary(_))));
    let paths: Vec<&PathBuf> = near.iter().map(|node| &node.name).collect();
    let live = if near.iter().any(|node| node.is_live_copy) { " --live" } else { "" };
    let here =
        (!near.is_empty()).then(|| Step::run(location::command_on_all("verify", &paths, live)));
    here.into_iter().chain(far.into_iter().map(|node| node.at_home("verify", ""))).collect()
}

/// The command for a cluster that lost its majority for good.
fn recover_step(arguments: &Compare, comparison: &Comparison, nodes: &[Given]) -> Step {
    // `recover` refuses a node that was left out.
    let views = &comparison.outcome.cluster.nodes;
    let is_compared =
        |path: &&PathBuf| views.iter().any(|view| **path == *view.path && view.left_out.is_none());
    let paths: Vec<&PathBuf> = nodes.iter().map(|node| &node.name).filter(is_compared).collect();
    let flags = arguments.flags();
    let member = if comparison.recovery_needs_member() { " --member ID" } else { "" };
    Step::both(
        "if the other voters are permanently lost",
        location::command_on_all("recover", &paths, &format!("{flags}{member}")),
    )
}

/// The commands that show where two nodes differ.
fn inspect_steps(conflict: &Conflict, nodes: &[Given]) -> Vec<Step> {
    let index = conflict.index.0;
    let range = format!("{}..{}", index.saturating_sub(1), index.saturating_add(1));
    let group = group_flag(Some(&conflict.group).filter(|group| group.name().is_some()));
    let two: Vec<_> = [&conflict.a, &conflict.b]
        .iter()
        .filter_map(|side| node_called(nodes, &side.path))
        .collect();
    let more = format!(" --entries --index {range} --payload auto{group}");
    let mut next: Vec<Step> = two.iter().map(|node| node.reading("inspect", &more)).collect();
    if conflict.kind == ConflictKind::Impossible {
        next.extend(verify_steps(two));
    }
    next
}

/// Refuses a node that was given twice, because it would count twice towards the majority.
fn refuse_duplicates<'p>(
    session: &Session,
    stores: impl Iterator<Item = (&'p PathBuf, &'p Path)>,
) -> Result<()> {
    let Some((first, second)) = first_duplicate(session, stores) else { return Ok(()) };
    let message = format!("{} and {} are the same node", first.display(), second.display());
    Err(Failure::new(Kind::Usage, message).hint("give each node only once"))
}

/// Looks for two paths in `named` that lead to the same file or directory. Returns the names of the
/// first such pair, or `None` if there is no such pair.
pub fn first_duplicate<'p, N: Copy>(
    session: &Session,
    named: impl Iterator<Item = (N, &'p Path)>,
) -> Option<(N, N)> {
    let mut known = Vec::new();
    for (name, path) in named {
        let Ok(Metadata { identity, .. }) = session.fs.metadata(path) else { continue };
        if let Some((_, earlier)) = known.iter().find(|(known, _)| *known == identity) {
            return Some((*earlier, name));
        }
        known.push((identity, name));
    }
    None
}
