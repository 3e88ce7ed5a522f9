//! Finds entries that one node records as committed, and a majority of the voters lacks (R136).
//!
//! Raft never leaves such files, also not while the members change: every majority that can elect a
//! leader overlaps the one that has committed an entry.

use std::cmp::Reverse;

use crate::compare::nodes::procedures::{recover_from, start_in_order};
use crate::compare::nodes::{ComparedNode, ConflictKind, GroupVerdict, NodeView, WhyNotKind};
use crate::model::remedy::Remedy;
use crate::model::{Finding, IndexRange, LogIndex, Rule, Term};
use crate::node::{Cluster, Log};
use crate::store::snapshots::is_hashicorp_format;

/// What the files of one node show.
struct Holding<'n> {
    view: &'n NodeView,
    /// The last entry of the common history that it has. `None` if its files cannot tell.
    end: Option<LogIndex>,
    /// The last of its entries that it proves to be committed.
    committed: Option<LogIndex>,
    /// What an election compares.
    recency: Option<(Term, LogIndex)>,
    is_live: bool,
}

impl<'n> Holding<'n> {
    fn of(node: &ComparedNode<'_>, view: &'n NodeView) -> Holding<'n> {
        let log = node.content.log(&view.group);
        let recency = log.and_then(Log::recency);
        let last = recency.map(|(_, index)| index);
        let end = view.differs_from.map_or(last, LogIndex::previous);
        let proven = log.and_then(Log::committed_index);
        // hashicorp/raft leaves no trace in the log when it installs a snapshot.
        let needs_snapshots = is_hashicorp_format(node.source.traits().format);
        let shows_end =
            log.is_some_and(|log| !log.is_damaged && (log.snapshots_in_view || !needs_snapshots));
        let is_witness = node.content.obstacle(&view.group).is_none()
            && log.is_some_and(|log| log.membership.is_some());
        Holding {
            view,
            end: end.max(proven).filter(|_| shows_end),
            committed: proven.min(end).filter(|_| is_witness),
            recency,
            is_live: node.is_live,
        }
    }

    fn ends_by(&self, index: LogIndex) -> bool {
        self.end.is_some_and(|end| end <= index)
    }
}

/// The finding for such entries. If there are any, `verdict` no longer counts them as on a majority.
pub(super) fn check(
    nodes: &[ComparedNode<'_>],
    views: &[NodeView],
    verdict: &mut GroupVerdict,
) -> Option<Finding> {
    let has_two_histories =
        verdict.conflict.as_ref().is_some_and(|it| it.kind != ConflictKind::Diverged);
    let cluster = Cluster::of_nodes(nodes.iter().map(|node| node.content), &verdict.group);
    // The members in a `peers.json` have not committed anything.
    if has_two_histories || cluster.is_replaced {
        return None;
    }
    let all: Vec<_> = nodes.iter().zip(views).map(|(node, view)| Holding::of(node, view)).collect();
    let witness = all.iter().min_by_key(|it| Reverse((it.committed, it.view.votes)))?;
    let committed = witness.committed?;
    let end_of_majority = |counts: fn(&Holding<'_>) -> bool| {
        let is_end = |end: &LogIndex| {
            cluster.is_majority(|at| all.get(at).is_some_and(|it| counts(it) && it.ends_by(*end)))
        };
        all.iter().filter_map(|it| it.end).filter(|end| *end < committed).filter(is_end).min()
    };
    // A running server may have received the entries just after it was copied.
    let proven_end = end_of_majority(|it| !it.is_live);
    let end = proven_end.or_else(|| end_of_majority(|_| true))?;
    let (lost, before) = (IndexRange::new(end.next()?, committed)?, committed.previous()?);
    let behind: Vec<_> = all.iter().filter(|it| it.view.votes && it.ends_by(before)).collect();
    // The node that knows of the commit may have no vote, while a voter has the entries too.
    let has_all = |it: &&Holding<'_>| it.view.why_not.is_none() && it.end >= Some(committed);
    let keeper = all.iter().filter(has_all).min_by_key(|it| Reverse(it.recency)).unwrap_or(witness);
    let (path, entries, names) = (&keeper.view.path, lost.words(), paths(&behind));
    let finding = if proven_end.is_some() {
        verdict.majority_through = verdict.majority_through.min(Some(end));
        let found = format!(
            "{path} has the committed {entries}, but the logs of a majority of the voters end earlier, so \
             {names} must not run without {path}: they would elect a leader and lose acknowledged writes"
        );
        Finding::note(Rule::LOST_COMMIT, found)
            .with_remedy(order_of_starts(keeper, behind, verdict))
    } else {
        let found = format!(
            "{path} has committed {entries}, which most voters lack, as is normal for copies of running \
             servers: if you restore them, do not let {names} run without {path}"
        );
        Finding::note(Rule::UNCHECKED, found)
    };
    Some(finding.at_index(lost.first()).in_group(&verdict.group))
}

/// While those that run are a bare majority, nobody is elected without the vote of the `keeper`.
fn order_of_starts(
    keeper: &Holding<'_>,
    mut behind: Vec<&Holding<'_>>,
    verdict: &GroupVerdict,
) -> Remedy {
    let path = &keeper.view.path;
    let would_win = keeper.view.votes && behind.iter().all(|it| it.recency < keeper.recency);
    if !would_win {
        return recover_from(path);
    }
    let is_only_behind = |it: &Holding<'_>| {
        it.view.why_not.as_ref().is_none_or(|why| why.kind == WhyNotKind::Incomplete)
    };
    behind.sort_by_key(|it| Reverse((is_only_behind(it), it.end)));
    behind.truncate(usize::try_from(verdict.majority.saturating_sub(1)).unwrap_or(usize::MAX));
    start_in_order(path, &paths(&behind))
}

fn paths(nodes: &[&Holding<'_>]) -> String {
    nodes.iter().map(|it| it.view.path.as_str()).collect::<Vec<_>>().join(" and ")
}
