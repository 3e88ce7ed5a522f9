//! Finds entries that one node records as committed, and a majority of the voters lacks
//! ([`Code::LOST_COMMIT`]).
//!
//! Raft never leaves such files, also not while the members change: every majority that can elect a
//! leader overlaps the one that has committed an entry.
//!
//! 1. *Proven loss*: a node records entries as committed, and the logs of a majority end before them. That
//!    is an error only if the members are known, and that majority has neither live copies nor logs that
//!    damage may have truncated.
//! 2. *Possible loss*: a majority lacks entries of which no file says whether they were committed. That is
//!    at most a warning.
//! 3. The *keeper* is the node that has these entries. The remedy is a start order in which no node can be
//!    elected without the keeper's vote. If there is none, and the loss is an error or an old copy is proven,
//!    the remedy is a recovery from the keeper. A keeper that cannot start must be repaired first.
//!
//! The `.snap` files of an etcd member without a log and a store are no evidence of a loss, because
//! they contain no keys.

use std::cmp::Reverse;

use raftlog_model::remedy::Remedy;
use raftlog_model::{Code, Finding, IndexRange, LogIndex, Severity, Term};
use raftlog_store::snapshots::is_hashicorp_format;

use super::procedures::{mend_first, recover_from, recover_with_all, start_in_order};
use super::{ComparedNode, GroupVerdict, NodeView, WhyNotKind};
use crate::node::{Cluster, Log, tail};

/// The errors of the files beside a log. Any other error puts the log or its hard state in doubt, or
/// shows files of another node.
const BESIDE_LOG: [Code; 8] = [
    Code::GAP_AFTER_SNAPSHOT,
    Code::BROKEN_SNAPSHOT,
    Code::STATE_MISMATCH,
    Code::DAMAGED_DATABASE,
    Code::REFUSED_DATA,
    Code::ALARM,
    Code::NO_ACCESS,
    Code::CHANGED_VALUE,
];

/// What the files of one node show.
struct Holding<'n> {
    node: &'n ComparedNode<'n>,
    view: &'n NodeView,
    /// The last entry of the common history that it has. `None` if its files cannot tell.
    end: Option<LogIndex>,
    /// Whether damage may hide later entries.
    may_be_cut: bool,
    /// Whether its log is sound, but another of its files keeps it from starting.
    needs_mending: bool,
    /// The last of its entries that it proves to be committed.
    committed: Option<LogIndex>,
    /// What an election compares.
    recency: Option<(Term, LogIndex)>,
    is_live: bool,
    /// Whether its files record how far its entries are committed or applied.
    records_commits: bool,
}

impl<'n> Holding<'n> {
    fn of(node: &'n ComparedNode<'n>, view: &'n NodeView) -> Holding<'n> {
        let log = node.content.log(&view.group);
        let recency = log.and_then(Log::recency);
        // An empty node of an application lacks every entry, and votes.
        let of_empty = log.and(node.content.application.as_ref()).map(|_| LogIndex(0));
        let last = recency.map(|(_, index)| index).or(of_empty);
        let end = view.differs_from.map_or(last, LogIndex::previous);
        let proven = log.and_then(Log::committed_index);
        // hashicorp/raft leaves no trace in the log when it installs a snapshot.
        let needs_snapshots = is_hashicorp_format(node.traits.format);
        let shows_end = log.is_some_and(|log| log.snapshots_in_view || !needs_snapshots);
        let codes: Vec<Code> =
            node.content.obstacles(&view.group).map(|finding| finding.code).collect();
        let needs_mending = !codes.is_empty()
            && codes.iter().all(|code| BESIDE_LOG.contains(code))
            && log.is_some_and(|log| !log.is_damaged);
        // After a purge, only the application's state machine lists the voters.
        let has_voters_elsewhere = node.traits.is_redb_or_fastlog()
            && log.is_some_and(|log| {
                log.last_known_membership().is_none()
                    && (log.state.hard.commit.is_some()
                        || node.content.resumes_as(&log.group).is_some())
            });
        let is_witness = (codes.is_empty() || needs_mending)
            && (has_voters_elsewhere || log.is_some_and(|log| log.membership.is_some()));
        // A state machine that does not fit the log may be that of another node, and proves nothing.
        let witnessed = if codes.contains(&Code::STATE_MISMATCH) {
            log.and_then(|log| log.state.hard.commit)
        } else {
            proven
        };
        Holding {
            node,
            view,
            end: if shows_end { end.max(proven) } else { None },
            // A hole shows that the entries after the damage were read.
            may_be_cut: log.is_some_and(|log| log.is_damaged && log.holes_total == 0),
            needs_mending,
            committed: if is_witness { witnessed.min(end) } else { None },
            recency,
            is_live: node.is_live,
            records_commits: log.is_some_and(|log| log.state.hard.commit.or(log.applied).is_some()),
        }
    }

    /// Whether it can start and vote. To lack entries is no obstacle to that.
    fn can_vote(&self) -> bool {
        self.view.votes
            && self.view.why_not.as_ref().is_none_or(|why| match why.kind {
                WhyNotKind::Incomplete | WhyNotKind::Outdated => true,
                WhyNotKind::Empty => self.end.is_some() && self.node.content.application.is_some(),
                _ => false,
            })
    }

    fn is_outdated(&self) -> bool {
        self.view.why_not.as_ref().is_some_and(|why| why.kind == WhyNotKind::Outdated)
    }

    /// Whether it can lead, now or once its other files are repaired.
    fn can_keep(&self) -> bool {
        self.view.why_not.is_none() || self.needs_mending
    }

    fn ends_by(&self, index: LogIndex) -> bool {
        self.end.is_some_and(|end| end <= index)
    }
}

/// The finding for such entries. If there are any, `verdict` no longer counts them as on a majority.
pub(super) fn check(
    nodes: &[ComparedNode<'_>],
    cluster: &Cluster,
    views: &[NodeView],
    verdict: &mut GroupVerdict,
) -> Option<Finding> {
    let all: Vec<_> = nodes.iter().zip(views).map(|(node, view)| Holding::of(node, view)).collect();
    let proven = proven_loss(&all, cluster, verdict);
    if proven.is_some() && cluster.membership.is_some() {
        return proven;
    }
    // The more severe finding wins. On a tie, `max_by_key` returns the last, which is the proven loss.
    let possible = possible_loss(&all, cluster, verdict);
    possible.into_iter().chain(proven).max_by_key(|finding| finding.severity)
}

/// The caution for entries that a majority lacks, where no file says whether they were committed. A leader
/// that outlives its followers leaves the same, so it is a warning only with evidence of an old copy.
fn possible_loss(
    all: &[Holding<'_>],
    cluster: &Cluster,
    verdict: &GroupVerdict,
) -> Option<Finding> {
    let sound = all.iter().filter(|node| node.can_keep() && node.view.differs_from.is_none());
    let keeper = sound.min_by_key(|node| (Reverse(node.recency), node.needs_mending))?;
    let last = keeper.end?;
    let end = end_of_majority(all, cluster, |_| true)?;
    let entries = IndexRange::new(end.next()?, last)?;
    let behind = voters_without(all, last);
    let path = &keeper.view.path;
    let names = paths(&behind);
    let outdated = Vec::from_iter(behind.iter().filter(|node| node.is_outdated() && !node.is_live));
    let has_old_copy = proves_old_copy(keeper, all, cluster, !outdated.is_empty());
    // If the keeper records its commits, only an outdated node that is proven to be an old copy is a
    // reason for caution.
    if keeper.records_commits && (outdated.is_empty() || !has_old_copy) {
        return None;
    }
    let lacked =
        format!("{path} has {}, which a majority of the voters do not have", entries.words());
    // The entries that a majority of stopped nodes lacks.
    let stopped_end = end_of_majority(all, cluster, |node| !node.is_live);
    let tail = stopped_end.and_then(|end| IndexRange::new(end.next()?, last));
    let finding = if has_old_copy || tail.is_some() && has_forgetful_leader(keeper, all, cluster) {
        let old = match outdated.as_slice() {
            [only] => only.view.path.clone(),
            _ => format!("at least one of {names}"),
        };
        let found = format!(
            "{lacked}, and {old} is an old copy that may have acknowledged them, so {names} must not run \
             without {path}: they would elect a leader and lose these writes"
        );
        let remedy = order_of_starts(keeper, all, cluster).unwrap_or_else(|| recovery(keeper, all));
        Finding::note(Code::UNCHECKED, found).as_severity(Severity::Warning).with_remedy(remedy)
    } else if let Some(tail) = tail {
        let server = keeper.node.content.server;
        let saves_before_reply = server.is_some_and(|server| server.entries.saves_before_reply);
        let store = keeper.node.source.store().map(|source| source.store);
        let has_state =
            saves_before_reply && keeper.view.snapshot.is_some() && !keeper.needs_mending;
        if has_state && candidacies(keeper, all, cluster) == [Some(true)] {
            // The leader has not applied these entries, so it has not acknowledged them.
            return None;
        }
        let is_restored = behind.iter().any(|holding| holding.node.is_shortened(&verdict.group));
        let (severity, cause) = if is_restored {
            (Severity::Warning, "after a restore or a repair has removed entries")
        } else if !has_state && tail::is_long(store, &verdict.group, tail) {
            (Severity::Warning, "which is more than a stop usually leaves")
        } else {
            (Severity::Info, "as is normal after a stop")
        };
        let found = format!(
            "{lacked}, {cause}: if one of {names} is an old copy, acknowledged writes are lost when \
             these nodes run without {path}"
        );
        Finding::note(Code::UNCHECKED, found)
            .as_severity(severity)
            .with_remedy(order_of_starts(keeper, all, cluster))
    } else {
        note_on_live_copies(&lacked, &names, path)
    };
    Some(finding.at_index(entries.first()).in_group(&verdict.group))
}

/// Whether `finding` warns of a possible loss. That warning has no code of its own, so it is recognized
/// by its severity and its advice.
pub(super) fn is_possible_loss(finding: &Finding) -> bool {
    finding.code == Code::UNCHECKED
        && finding.severity == Severity::Warning
        && finding.advice.is_some()
}

/// The lowest index by which the logs of a majority end, among the nodes that `counts` selects.
fn end_of_majority(
    all: &[Holding<'_>],
    cluster: &Cluster,
    counts: fn(&Holding<'_>) -> bool,
) -> Option<LogIndex> {
    let is_end = |end: &LogIndex| {
        cluster.is_majority(|at| all.get(at).is_some_and(|node| counts(node) && node.ends_by(*end)))
    };
    all.iter().filter_map(|node| node.end).filter(is_end).min()
}

/// The voters whose logs end before `index`.
fn voters_without<'h>(all: &'h [Holding<'h>], index: LogIndex) -> Vec<&'h Holding<'h>> {
    all.iter().filter(|node| node.view.votes && node.end.is_some_and(|end| end < index)).collect()
}

fn note_on_live_copies(lacked: &str, behind: &str, keeper: &str) -> Finding {
    let found = format!(
        "{lacked}, as is normal for copies of running servers: if you restore them, do not let \
         {behind} run without {keeper}"
    );
    Finding::note(Code::UNCHECKED, found)
}

/// For each node that may have the last entry of `keeper`, whether it was a candidate in that entry's term.
fn candidacies(keeper: &Holding<'_>, all: &[Holding<'_>], cluster: &Cluster) -> Vec<Option<bool>> {
    let may_have_entry = |node: &Holding<'_>| {
        node.is_live || node.may_be_cut || node.end.is_none() || node.recency >= keeper.recency
    };
    let holders = all.iter().enumerate().filter(|(_, node)| may_have_entry(node));
    holders.map(|(at, _)| cluster.was_candidate_in(at, keeper.view.last_term?)).collect()
}

/// Whether only followers have the last entry of `keeper`, although every voter was given. A leader of
/// hashicorp/raft stores an entry before it sends it, so the leader's files must then be an old copy.
fn has_forgetful_leader(keeper: &Holding<'_>, all: &[Holding<'_>], cluster: &Cluster) -> bool {
    // A leader that has just removed itself is no longer among the voters.
    let has_settled_members =
        cluster.membership.as_ref().is_some_and(|members| Some(members.since.index) < keeper.end);
    is_hashicorp_format(keeper.node.traits.format)
        && has_settled_members
        && cluster.voter_count() == Some(cluster.given_voter_count())
        && candidacies(keeper, all, cluster).iter().all(|candidacy| *candidacy == Some(false))
}

/// Whether a majority shows no part in electing the leader that wrote the last entry of `keeper`. One of
/// them has then forgotten it. A vote for an outdated node is no proof by itself: hashicorp/raft stores the
/// term and the candidate of a vote in two writes (`persistVote`), and a kill can come between them.
fn proves_old_copy(
    keeper: &Holding<'_>,
    all: &[Holding<'_>],
    cluster: &Cluster,
    has_outdated: bool,
) -> bool {
    let Some(term) = keeper.view.last_term else { return false };
    // A running server may have voted just after it was copied.
    let has_live_candidate = all.iter().any(|node| node.is_live && node.is_outdated());
    let had_no_part = |at: usize| {
        all.get(at).is_some_and(|node| !node.is_live)
            && (cluster.ends_before_term(at, term)
                || has_outdated && !has_live_candidate && cluster.elected_nobody_in(at, term))
    };
    cluster.membership.is_some() && cluster.is_majority(had_no_part)
}

/// The finding for committed entries that a majority lacks. The *witness* is the node that proves the most
/// entries to be committed.
fn proven_loss(
    all: &[Holding<'_>],
    cluster: &Cluster,
    verdict: &mut GroupVerdict,
) -> Option<Finding> {
    let witness = all
        .iter()
        .min_by_key(|node| Reverse((node.committed, node.view.votes, !node.needs_mending)))?;
    let committed = witness.committed?;
    let short_end = |counts: fn(&Holding<'_>) -> bool| {
        end_of_majority(all, cluster, counts).filter(|end| *end < committed)
    };
    // A running server may have received the entries just after it was copied.
    let proven_end = short_end(|node| !node.is_live && !node.may_be_cut);
    let readable_end = short_end(|node| !node.is_live);
    let end = proven_end.or(readable_end).or_else(|| short_end(|_| true))?;
    let lost = IndexRange::new(end.next()?, committed)?;
    let behind = voters_without(all, committed);
    // The node that knows of the commit may have no vote, while a voter has the entries too.
    let complete =
        all.iter().filter(|node| node.view.why_not.is_none() && node.end >= Some(committed));
    let keeper = complete.min_by_key(|node| Reverse(node.recency)).unwrap_or(witness);
    let path = &keeper.view.path;
    let entries = lost.words();
    let names = paths(&behind);
    let finding = if proven_end.is_some() && cluster.membership.is_none() {
        let found = format!(
            "{path} has the committed {entries}, which most of these nodes lack. That is normal if you \
             gave learners or only some voters, but otherwise acknowledged writes are lost when {names} \
             run without {path}"
        );
        let note = Finding::note(Code::UNCHECKED, found);
        // No order helps a restored cluster if the keeper is a learner, and only the members can rule that out.
        let is_restored = behind.iter().any(|holding| holding.node.is_shortened(&verdict.group));
        let severity = if is_restored { Severity::Warning } else { Severity::Info };
        note.as_severity(severity).with_remedy(order_of_starts(keeper, all, cluster))
    } else if proven_end.is_some() {
        verdict.majority_through = verdict.majority_through.min(Some(end));
        let found = format!(
            "{path} has the committed {entries}, but the logs of a majority of the voters end earlier, so \
             {names} must not run without {path}: they would elect a leader and lose acknowledged writes"
        );
        Finding::note(Code::LOST_COMMIT, found).with_remedy(
            order_of_starts(keeper, all, cluster).unwrap_or_else(|| recovery(keeper, all)),
        )
    } else if readable_end.is_some() {
        let found = format!(
            "{path} has committed {entries}, which most voters do not have or cannot read, so \
             {names} would lose them without {path}, even after a repair"
        );
        Finding::note(Code::UNCHECKED, found).with_remedy(order_of_starts(keeper, all, cluster))
    } else {
        let lacked = format!("{path} has committed {entries}, which most voters do not have");
        note_on_live_copies(&lacked, &names, path)
    };
    Some(finding.at_index(lost.first()).in_group(&verdict.group))
}

/// While the running nodes are a bare majority, nobody is elected without the vote of the `keeper`.
/// `None` if too few voters can start and would vote for it.
fn order_of_starts(keeper: &Holding<'_>, all: &[Holding<'_>], cluster: &Cluster) -> Option<Remedy> {
    let path = &keeper.view.path;
    if keeper.needs_mending {
        return Some(mend_first(path));
    }
    // A later term would replace its entries.
    let is_outranked = all.iter().any(|node| node.can_vote() && node.recency > keeper.recency);
    let mut others: Vec<_> =
        all.iter().filter(|node| node.can_vote() && node.view.path != *path).collect();
    // A log as new as the keeper's could win too, which loses nothing.
    others.sort_by_key(|node| (node.recency == keeper.recency, Reverse(node.end)));
    let is_enough = |others: &[&Holding<'_>]| {
        let is_started = |node: &Holding<'_>| {
            others.iter().chain([&keeper]).any(|other| other.view.path == node.view.path)
        };
        // An even number of nodes suggests that one is a learner or was removed. It must not count, or the
        // others would be a majority without the keeper.
        let may_be_majority = cluster.membership.is_none()
            && all.len() > 2
            && all.len().is_multiple_of(2)
            && (others.len() + 1) * 2 >= all.len();
        may_be_majority || cluster.may_elect(|node| all.get(node).is_some_and(is_started))
    };
    if !cluster.is_application {
        others = others.get(..cluster.majority_size().saturating_sub(1))?.to_vec();
    } else if is_enough(&others) {
        others = bare_majority(others, is_enough);
    } else {
        return None;
    }
    (keeper.can_vote() && !is_outranked).then(|| start_in_order(path, &paths(&others)))
}

fn paths(nodes: &[&Holding<'_>]) -> String {
    nodes.iter().map(|node| node.view.path.as_str()).collect::<Vec<_>>().join(" and ")
}

/// Leaves out each of the `nodes` without which the rest is enough, beginning with the last. In joint
/// consensus, not every set of one size is a majority.
pub(super) fn bare_majority<N: Copy>(
    mut nodes: Vec<N>,
    is_enough: impl Fn(&[N]) -> bool,
) -> Vec<N> {
    for position in (0..nodes.len()).rev() {
        let node = nodes.remove(position);
        if !is_enough(&nodes) {
            nodes.insert(position, node);
        }
    }
    nodes
}

fn recovery(keeper: &Holding<'_>, all: &[Holding<'_>]) -> Remedy {
    if keeper.node.content.application.is_none() {
        return recover_from(&keeper.view.path);
    }
    recover_with_all(&keeper.view.path, all.iter().map(|holding| holding.node.path))
}
