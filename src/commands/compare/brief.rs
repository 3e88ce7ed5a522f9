//! The verdict of `compare`, its causes, and one row for each node.

use std::collections::BTreeSet;
use std::path::Path;

use raftlog_jobs::compare::nodes::{
    ClusterStatus, Comparison, Concern, ConflictKind, GroupVerdict, NodeView, WhyNotKind,
};
use raftlog_jobs::operations::compare::{by_path, causes, error_of};
use raftlog_jobs::recover::REORDERED;
use raftlog_jobs::words;
use raftlog_model::{Code, Finding, Findings, Severity};

use super::groups;
use crate::commands::compare::text::{
    after_start, conflict_text, missing_voters, most_complete, possibly_missing_voters,
    uncertain_members,
};
use crate::terminal::causes;
use crate::terminal::status::Status;
use crate::terminal::style::Paint;
use crate::terminal::table::Grid;

/// A store of TiKV has thousands of groups, and one fault affects most of them.
const GROUPS_SHOWN: usize = 3;

pub fn headline(comparison: &Comparison, paint: Paint) -> String {
    let status = match comparison.status() {
        ClusterStatus::Ok => Status::Ok,
        ClusterStatus::Warning => Status::Warning,
        ClusterStatus::NoQuorum => Status::NoQuorum,
        ClusterStatus::Incomplete => Status::Incomplete,
        ClusterStatus::AtRisk => Status::AtRisk,
        ClusterStatus::Diverged => Status::Diverged,
        _ => Status::Damaged,
    };
    let mut meaning = meaning(comparison);
    if comparison.has_reordered_entries() && comparison.serious_conflict().is_none() {
        meaning += &format!("; {REORDERED}");
    }
    status.line(meaning, paint)
}

fn meaning(comparison: &Comparison) -> String {
    let paths = |is_wanted: &dyn Fn(&NodeView) -> bool| {
        let nodes = comparison.outcome.cluster.nodes.iter().filter(|node| is_wanted(node));
        Vec::from_iter(nodes.map(|node| node.path.as_str()).collect::<BTreeSet<_>>())
    };
    let (compared, left_out) =
        (paths(&|it| it.left_out.is_none()), paths(&|node| comparison.is_missed(node)));
    let (wrong, right): (Vec<&str>, Vec<&str>) =
        compared.iter().partition(|path| comparison.wrong_data.iter().any(|it| it == *path));
    let damaged = paths(&|node| error_of(comparison, node).is_some());
    let then = match comparison.can_elect() {
        Some(true) if comparison.doubt_about_voters().is_some() => "",
        Some(true) => "; the nodes can elect a leader",
        Some(false) => "; the nodes cannot elect a leader",
        None => "",
    };
    let Some(concern) = comparison.concern() else { return agreement(comparison, compared.len()) };
    match concern {
        Concern::Conflict(conflict) => {
            let sides = list(&[&conflict.a.path, &conflict.b.path]);
            if comparison.why_separate.is_some() {
                return format!("{sides} have two histories");
            }
            format!("{sides} have conflicting logs at entry {}", conflict.index)
        }
        Concern::SeparateQuorums => {
            "the nodes disagree about the voters, and can split into two clusters".to_owned()
        }
        Concern::ResumingLeader => {
            "the replicas can diverge if the old leader starts before the others have elected a new one".to_owned()
        }
        Concern::LostCommit if comparison.safe_start().is_none() => {
            "committed entries will be lost if these nodes elect a leader".to_owned()
        }
        Concern::LostCommit => {
            "committed entries will be lost unless the nodes start in the right order".to_owned()
        }
        Concern::DifferentData if wrong.is_empty() || right.is_empty() => {
            "the nodes have different data, and no majority of them agrees".to_owned()
        }
        Concern::DifferentData => {
            format!("the data of {} differs from that of {}", list(&wrong), list(&right))
        }
        Concern::Damage if damaged.is_empty() => format!("the comparison found an error{then}"),
        Concern::Damage => {
            let verb = if damaged.len() == 1 { "is" } else { "are" };
            format!("{} {verb} damaged{then}", list(&damaged))
        }
        Concern::NodesLeftOut => format!("{} could not be compared", list(&left_out)),
        Concern::OldSummaries => "the summaries are too old to show whether the nodes agree".to_owned(),
        Concern::TooFewVoters if comparison.is_sharded() => groups::without_leader(comparison),
        Concern::TooFewVoters => {
            let may = if comparison.joint_groups.is_empty() { "are" } else { "may be" };
            format!("these nodes {may} too few to elect a leader")
        }
        Concern::DoubtfulNodes => {
            let odd = paths(&|node| needs_attention(comparison, node));
            let what = if odd.is_empty() { "the cluster".to_owned() } else { list(&odd) };
            let verb = if odd.len() > 1 { "need" } else { "needs" };
            format!("{what} {verb} attention{then}")
        }
        Concern::PossibleLoss => {
            "the newest entries may be lost unless the nodes start in the right order".to_owned()
        }
    }
}

/// Raft itself deals with a node that lags, or whose last entries were never committed.
fn needs_attention(comparison: &Comparison, node: &NodeView) -> bool {
    let is_own_warning = |finding: &Finding| {
        finding.severity == Severity::Warning
            && finding.file().is_some_and(|file| file.starts_with(&node.path))
    };
    comparison.outcome.findings.iter().any(is_own_warning)
        || comparison.is_missed(node)
        || (node.no_member_since.is_some() && !comparison.is_sharded())
        || node.why_not.as_ref().is_some_and(|why| match why.kind {
            WhyNotKind::Incomplete => false,
            WhyNotKind::NoVote | WhyNotKind::Empty => !comparison.is_sharded(),
            _ => true,
        })
}

/// The verdict on `count` nodes without a problem.
fn agreement(comparison: &Comparison, count: usize) -> String {
    let (cluster, nodes) =
        (&comparison.outcome.cluster, words::count(count as u64, "node", "nodes"));
    let can_elect = comparison.groups_without_leader().is_empty();
    let (common, lead) = match cluster.groups.as_slice() {
        [] => return "none of the stores contains a log".to_owned(),
        [only] => (
            only.common_through.map(|it| format!(" up to entry {}", words::grouped(it.0))),
            "a leader",
        ),
        groups => (Some(format!(" in {} groups", words::grouped(groups.len() as u64))), "leaders"),
    };
    let is_undecided = cluster.groups.len() > 1 && cluster.conflict.is_some();
    let doubt = comparison.doubt_about_voters();
    let checked =
        match (common.filter(|_| count > 1 && !is_undecided), can_elect && doubt.is_none()) {
            (Some(common), true) => format!("{nodes} agree{common}, and can elect {lead}"),
            (Some(common), false) => format!("{nodes} agree{common}"),
            (None, true) => format!("{nodes} can elect {lead}"),
            (None, false) => format!("no conflict was found in {nodes}"),
        };
    match doubt {
        Some(doubt) => format!("{checked} (the quorum is not checked: {doubt})"),
        None if comparison.doubt_about_history.is_some() => {
            format!("{checked}, if they share one history")
        }
        None => checked,
    }
}

fn list(paths: &[&str]) -> String {
    let paths: Vec<String> = paths.iter().map(|it| words::escaped_except_backslashes(it)).collect();
    match paths.split_last() {
        Some((last, rest)) if !rest.is_empty() => format!("{} and {last}", rest.join(", ")),
        _ => paths.concat(),
    }
}

/// The lines below the headline.
pub fn text(comparison: &Comparison, paint: Paint) -> String {
    let (cluster, findings) = (&comparison.outcome.cluster, &comparison.outcome.findings);
    let shown = causes(comparison);
    let printed: Findings = shown.iter().copied().cloned().collect();
    let mut notes = Vec::from_iter(shown.iter().map(|it| causes::sentence(it, Path::new(""))));
    let conflict = comparison.serious_conflict().filter(|_| comparison.why_separate.is_none());
    notes.extend(conflict.map(|conflict| conflict_text(conflict, paint)));
    for node in by_path(comparison) {
        let reason =
            node.left_out.as_ref().map(|it| format!("{} is left out: {}", node.path, it.reason));
        notes.extend(reason.as_deref().map(words::escaped_except_backslashes));
    }
    let without_groups = comparison.nodes_without_groups();
    if !without_groups.is_empty() {
        let verb = if without_groups.len() == 1 { "has" } else { "have" };
        notes.push(format!("{} {verb} no replica of any compared group", list(&without_groups)));
    }
    let (troubled, healthy) = groups::split(comparison);
    let described = if comparison.is_sharded() {
        troubled.clone()
    } else {
        [troubled.as_slice(), &healthy].concat()
    };
    let of_groups =
        described.into_iter().map(|group| (group, group_notes(comparison, group, &printed, paint)));
    let mut of_groups = of_groups.filter(|(_, lines)| !lines.is_empty());
    for (verdict, lines) in of_groups.by_ref().take(GROUPS_SHOWN) {
        let group =
            verdict.group.name().map(|_| format!("group {}: ", words::group(&verdict.group)));
        notes.extend(lines.lines().map(|line| format!("{}{line}", group.as_deref().unwrap_or(""))));
    }
    let more = of_groups.count() as u64;
    notes.extend(
        (more > 0)
            .then(|| format!("(-v shows {})", words::count(more, "more group", "more groups"))),
    );
    if comparison.is_sharded() {
        notes.extend(groups::summary(comparison, &troubled, &healthy));
    }
    if cluster.not_comparable.iter().any(|field| field == "kind") {
        notes.push(super::text::MIXED_ENCODINGS.to_owned());
    } else if cluster.not_comparable.iter().any(|field| field == "payload") {
        notes.push("the contents of the entries are encrypted, and were not compared".to_owned());
    }
    let notes: String = notes.iter().map(|note| format!("  {}\n", note.trim_end())).collect();
    let serious = shown.iter().filter(|it| it.severity > Severity::Info).count();
    notes
        + &causes::rest(findings.errors() + findings.warnings(), serious, paint)
        + &table(comparison, paint)
}

/// What the operator must know about one group before starting its nodes.
fn group_notes(
    comparison: &Comparison,
    verdict: &GroupVerdict,
    printed: &Findings,
    paint: Paint,
) -> String {
    // Indexes of two histories cannot be compared.
    if comparison.why_separate.is_some() {
        return String::new();
    }
    let cluster = &comparison.outcome.cluster;
    let mut nodes =
        Vec::from_iter(cluster.compared_in(&verdict.group).iter().filter(|node| node.takes_part()));
    nodes.sort_by(|a, b| a.path.cmp(&b.path));
    let group = (verdict, comparison.joint_groups.get(&verdict.group));
    let has_left_out = cluster.has_left_out();
    let mut text =
        missing_voters(group, &nodes, has_left_out) + &possibly_missing_voters(verdict, &nodes);
    if verdict.may_lead.is_empty() && nodes.len() > 1 {
        text += &most_complete(group, &nodes, paint);
    }
    for node in &nodes {
        let obstacle = comparison.obstacles.get(&(node.path.clone(), node.group.clone()));
        text += &after_start(node, verdict, obstacle, &comparison.returning, printed, paint);
    }
    let is_told = |it: &&_| Some(*it) == comparison.serious_conflict();
    let conflict =
        verdict.conflict.as_ref().filter(|it| it.kind != ConflictKind::Diverged && !is_told(it));
    // Replicas with ids of their own are normal there.
    if !comparison.is_sharded() {
        text += &uncertain_members(&nodes);
    }
    text + &conflict.map_or(String::new(), |it| conflict_text(it, paint))
}

/// How a node relates to the others in one group. The worst comes last.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Relation {
    Agrees,
    NothingInCommon,
    Behind,
    NoMember,
    CannotStart,
    LogDiffers(u64),
    Damaged(Code),
    DataDiffers,
    LeftOut,
}

fn relation(comparison: &Comparison, node: &NodeView) -> Relation {
    let cluster = &comparison.outcome.cluster;
    let peers = cluster.compared_in(&node.group);
    let is_hindered = node.why_not.as_ref().is_some_and(|why| why.kind == WhyNotKind::Fault);
    let is_ahead = |it: &NodeView| {
        it.takes_part() && it.differs_from.is_none() && it.last_index > node.last_index
    };
    match (error_of(comparison, node), node.differs_from) {
        _ if node.left_out.is_some() => Relation::LeftOut,
        _ if comparison.wrong_data.contains(&node.path) => Relation::DataDiffers,
        (Some(error), _) => Relation::Damaged(error.code),
        _ if !node.takes_part() => Relation::Agrees,
        (_, Some(index)) => Relation::LogDiffers(index.0),
        _ if is_hindered => Relation::CannotStart,
        _ if comparison.why_separate.is_some() => Relation::Agrees,
        _ if node.no_member_since.is_some() && !comparison.is_sharded() => Relation::NoMember,
        _ if !node.lacks.is_empty() || node.last_index.is_some() && peers.iter().any(is_ahead) => {
            Relation::Behind
        }
        // An unused group must not hide that the others agree.
        _ if comparison.outcome.cluster.groups.len() > 1
            && peers.len() > 1
            && peers.iter().all(|it| it.last_index.is_none()) =>
        {
            Relation::Agrees
        }
        _ if node.agrees_through.is_none() || peers.len() < 2 => Relation::NothingInCommon,
        _ => Relation::Agrees,
    }
}

fn table(comparison: &Comparison, paint: Paint) -> String {
    let cluster = &comparison.outcome.cluster;
    let has_groups = cluster.groups.len() > 1;
    let mut grid = match has_groups {
        true => Grid::new(&["node", ">groups", "status"]),
        false => Grid::new(&["node", ">last entry", ">last term", "status"]),
    };
    // In a conflict, nothing shows that the larger side is the right one.
    let agrees = match comparison.serious_conflict() {
        Some(_) => "one side of the conflict",
        None => "agrees",
    };
    let compared = cluster.nodes.iter().filter(|node| node.left_out.is_none());
    let is_alone = compared.map(|node| &node.path).collect::<BTreeSet<_>>().len() == 1;
    let mut paths = BTreeSet::new();
    for node in cluster.nodes.iter().filter(|node| paths.insert(&node.path)) {
        let logs = || cluster.nodes.iter().filter(|it| it.path == node.path);
        let status = match logs().map(|it| relation(comparison, it)).max() {
            Some(Relation::Agrees) | None => agrees.to_owned(),
            Some(Relation::NothingInCommon) if is_alone => "-".to_owned(),
            Some(Relation::NothingInCommon) if comparison.is_sharded() => agrees.to_owned(),
            Some(Relation::NothingInCommon) => "no entries in common with another node".to_owned(),
            Some(Relation::Behind) => "behind".to_owned(),
            Some(Relation::NoMember) => "NOT A MEMBER".to_owned(),
            Some(Relation::CannotStart) => "CANNOT START".to_owned(),
            Some(Relation::LogDiffers(_)) if has_groups => "LOG DIFFERS".to_owned(),
            Some(Relation::LogDiffers(index)) => format!("LOG DIFFERS from entry {index}"),
            Some(Relation::Damaged(code)) => format!("DAMAGED ({code})"),
            Some(Relation::DataDiffers) => "DATA DIFFERS".to_owned(),
            Some(Relation::LeftOut) => "NOT COMPARED".to_owned(),
        };
        let path = words::escaped_except_backslashes(&node.path);
        match has_groups {
            true => {
                let count = comparison.group_counts.get(&node.path);
                grid.row([
                    path,
                    words::or_dash(count.map(|count| words::grouped(*count as u64))),
                    status,
                ]);
            }
            false => {
                let last = words::or_dash(node.last_index.map(|it| words::grouped(it.0)));
                grid.row([path, last, words::or_dash(node.last_term), status]);
            }
        }
    }
    if grid.is_empty() { String::new() } else { grid.render(paint, "") }
}
