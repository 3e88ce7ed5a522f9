//! Names the groups that are in trouble, and counts the others.

use std::collections::BTreeSet;

use raftlog_jobs::compare::nodes::{Comparison, GroupVerdict};
use raftlog_jobs::words;
use raftlog_model::{GroupId, Severity};

use crate::commands::compare::text::is_one_history;

/// A line names at most this many groups.
const NAMES_MAX: usize = 12;

fn names<'g>(groups: impl ExactSizeIterator<Item = &'g GroupId>) -> String {
    let more = groups.len().saturating_sub(NAMES_MAX);
    let shown = Vec::from_iter(groups.take(NAMES_MAX).map(words::group)).join(", ");
    if more == 0 { shown } else { format!("{shown} and {} more", words::grouped(more as u64)) }
}

fn count(groups: usize) -> String {
    words::count(groups as u64, "group", "groups")
}

/// The groups in trouble, beginning with those that have a finding, and the other groups.
pub(super) fn split(comparison: &Comparison) -> (Vec<&GroupVerdict>, Vec<&GroupVerdict>) {
    let serious =
        comparison.outcome.findings.iter().filter(|found| found.severity > Severity::Info);
    let with_finding = BTreeSet::from_iter(serious.filter_map(|finding| finding.group.as_ref()));
    let without_leader = BTreeSet::from_iter(comparison.groups_without_leader());
    let has_fault =
        |verdict: &GroupVerdict| with_finding.contains(&verdict.group) || !is_one_history(verdict);
    let verdicts = comparison.outcome.cluster.groups.iter();
    let (mut troubled, healthy): (Vec<_>, Vec<_>) =
        verdicts.partition(|verdict| has_fault(verdict) || without_leader.contains(&verdict.group));
    troubled.sort_by_key(|verdict| !has_fault(verdict));
    (troubled, healthy)
}

/// The verdict if some groups have no quorum.
pub(super) fn without_leader(comparison: &Comparison) -> String {
    let groups = comparison.groups_without_leader();
    let noun = if groups.len() == 1 { "group" } else { "groups" };
    format!("{noun} {} cannot elect a leader", names(groups.into_iter()))
}

/// The lines that stand for the groups which are not described one by one.
pub(super) fn summary(
    comparison: &Comparison,
    troubled: &[&GroupVerdict],
    healthy: &[&GroupVerdict],
) -> Vec<String> {
    let mut lines = Vec::new();
    if !troubled.is_empty() {
        lines.push(format!(
            "{} in trouble: {}; {} without a problem",
            count(troubled.len()),
            names(troubled.iter().map(|verdict| &verdict.group)),
            count(healthy.len())
        ));
    }
    let forming = comparison.forming_groups();
    if !forming.is_empty() {
        lines.push(format!(
            "no quorum yet in {}: {}. That is normal while a group is created or gets new voters. If a \
             node was lost, emptied or restored, run `raftlog recover` with all nodes",
            count(forming.len()),
            names(forming.into_iter())
        ));
    }
    let without_copy =
        Vec::from_iter(comparison.groups_without_copy().iter().map(|name| GroupId::named(name)));
    if !without_copy.is_empty() {
        lines.push(format!(
            "these nodes have no intact entries or snapshot of {}: {}",
            count(without_copy.len()),
            names(without_copy.iter())
        ));
    }
    let cluster = &comparison.outcome.cluster;
    let has_lag = |verdict: &GroupVerdict| {
        let mut nodes = cluster.compared_in(&verdict.group).iter();
        nodes.any(|node| !node.lacks.is_empty() || node.differs_from.is_some())
    };
    let lagging = healthy.iter().filter(|verdict| has_lag(verdict)).count();
    if lagging > 0 {
        lines.push(format!("in {}, a replica must catch up with its leader", count(lagging)));
    }
    let incomplete = healthy.iter().filter(|verdict| verdict.given < verdict.servers).count();
    if incomplete > 0 {
        lines
            .push(format!("in {}, a voter was not given or has no replica yet", count(incomplete)));
    }
    let moved = comparison.groups_with_removed_replica();
    if moved > 0 {
        lines.push(format!("in {}, a removed replica awaits its deletion", count(moved)));
    }
    lines
}
