//! Compares one group across all nodes by the outlines of their logs, because some are summaries.
//!
//! The outlines stand in for the entries: only the indexes at which something changes are compared,
//! and an entry's payload is a label that differs where the digests do.

use std::collections::{BTreeMap, BTreeSet};

use raftlog_model::event::{Meter, Observer};
use raftlog_model::{Entry, GroupId, IndexRange, LogIndex};
use schemars::JsonSchema;
use serde::Serialize;

use super::ComparedNode;
use super::merge::LogMerge;
use super::subject::Origin;
use crate::compare::group::Side;
use crate::compare::outline::{Outline, Proof};
use crate::compare::side_by_side::Failure;
use crate::compare::summary::{marks_of, outline_of};

/// Something that the comparison cannot tell.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, JsonSchema)]
#[non_exhaustive]
pub struct Untold {
    /// The group.
    pub group: GroupId,
    /// What is not known.
    pub kind: UntoldKind,
    /// The entries that it is about.
    pub entries: IndexRange,
    /// The two nodes.
    pub nodes: [String; 2],
}

/// The kinds of [`Untold`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
pub enum UntoldKind {
    /// The entries have the same terms, so Raft makes them equal. Their contents were not compared.
    Contents,
    /// The contents of some of these entries differ. The conflict is reported at the first of them.
    FirstDifference,
    /// Some of these entries differ only in the order of their parts, as a set does, or a map that raftlog
    /// does not decode. They count as equal, but only the application can check that.
    Order,
    /// Some of these entries have other bytes. That proves nothing, because a summary is from a release that
    /// did not allow for the order of maps.
    OldSummary,
}

impl Untold {
    /// The entries in which the `nodes` of `merge` may differ only in an order.
    pub(super) fn of_order(
        merge: &LogMerge<'_>,
        nodes: &[ComparedNode<'_>],
        group: &GroupId,
    ) -> Vec<Untold> {
        let path = |node: usize| nodes.get(node).map_or("", |node| node.path).to_owned();
        let untold = |(&(a, b), &entries)| Untold {
            group: group.clone(),
            kind: UntoldKind::Order,
            entries,
            nodes: [path(a), path(b)],
        };
        merge.reordered.iter().map(untold).collect()
    }
}

/// The outline of each node's log. `sides` has those nodes that are stores.
pub(super) fn read(
    nodes: &[ComparedNode<'_>],
    group: &GroupId,
    sides: &mut [Side<'_>],
    meter: &mut Meter,
    observer: &mut dyn Observer,
) -> Result<Vec<Outline>, Failure> {
    let recorded = |node: &ComparedNode<'_>| match node.source {
        Origin::Summary(_, read) => Some(read.outlines.get(group).cloned().unwrap_or_default()),
        Origin::Store(_) => None,
    };
    // Two outlines can be compared only at the indexes at which both have a digest.
    let mut marks: BTreeSet<u64> =
        nodes.iter().filter_map(|node| node.content.log(group)).flat_map(marks_of).collect();
    marks.extend(nodes.iter().filter_map(recorded).flat_map(|outline| outline.digests.into_keys()));
    let mut sides = sides.iter_mut();
    let mut outlines = Vec::new();
    for (position, node) in nodes.iter().enumerate() {
        outlines.push(if let Some(outline) = recorded(node) {
            outline
        } else if let Some((side, log)) = sides.next().zip(node.content.log(group)) {
            outline_of(side, log, &marks, node.content.encodes_own_entries, meter, observer)
                .map_err(|error| Failure { node: Some(position), error })?
        } else {
            Outline::default()
        });
    }
    Ok(outlines)
}

/// Feeds the `outlines` of the `nodes` to `merge`, and returns what they cannot tell.
pub(super) fn merge(
    merge: &mut LogMerge<'_>,
    nodes: &[ComparedNode<'_>],
    group: &GroupId,
    outlines: &[Outline],
) -> Vec<Untold> {
    let own_first = merge.fields.own_first_entry.then(|| IndexRange::single(LogIndex(1)));
    let mut untold = Vec::new();
    let mut different = BTreeMap::new();
    let logs = || nodes.iter().zip(outlines).enumerate();
    for (a, (node_a, outline_a)) in logs() {
        for (b, (node_b, outline_b)) in logs().skip(a + 1) {
            let hold_extensions = [node_a, node_b].iter().all(|node| node.traits.holds_extensions);
            let have_no_extensions = !outline_a.has_extensions && !outline_b.has_extensions;
            let fields = merge.fields_between(a, b).entry;
            let has_digests = fields.payload && (hold_extensions || have_no_extensions);
            let proof = if !has_digests {
                Proof::Nothing
            } else if merge.fields.has_own_order {
                Proof::Values
            } else {
                Proof::Bytes
            };
            let contents = outline_a.compare(outline_b, fields.term, proof);
            let tell = |kind, entries| {
                let nodes = [node_a, node_b].map(|node| node.path.to_owned());
                Untold { group: group.clone(), kind, entries, nodes }
            };
            untold.extend(
                contents.unknown.into_iter().map(|entries| tell(UntoldKind::Contents, entries)),
            );
            for range in contents.reordered {
                merge.record_reordered(a, b, range);
            }
            let unproven = contents.unproven.into_iter().find(|range| Some(*range) != own_first);
            untold.extend(unproven.map(|entries| tell(UntoldKind::OldSummary, entries)));
            if let Some(first) =
                contents.different.into_iter().find(|range| Some(*range) != own_first)
            {
                if first.count() > 1 {
                    untold.push(tell(UntoldKind::FirstDifference, first));
                }
                different.insert((a, b), first);
            }
        }
    }

    // Sample the indexes at and around the ends of each term, difference and snapshot.
    let runs = outlines.iter().flat_map(|outline| &outline.runs).map(|(range, _)| *range);
    let ends =
        runs.chain(different.values().copied()).flat_map(|range| [range.first(), range.last()]);
    let around = |index: LogIndex| [index.previous(), Some(index), index.next()];
    let indexes: BTreeSet<LogIndex> =
        ends.chain(merge.snapshot_ends()).flat_map(around).flatten().collect();
    let rows = indexes.into_iter().map(|index| {
        let labels = labels(index, outlines.len(), &different);
        let entry = |(outline, label): (&Outline, usize)| {
            Some(Entry::command(index, outline.term_at(index)?, label.to_string().as_bytes()))
        };
        (index, outlines.iter().zip(labels).map(entry).collect())
    });
    merge.run_over_samples(rows);
    untold
}

/// A label for each node's entry at `index`. `different` has the first range in which two nodes differ.
fn labels(
    index: LogIndex,
    count: usize,
    different: &BTreeMap<(usize, usize), IndexRange>,
) -> Vec<usize> {
    let beginning = different.values().filter(|range| range.first() == index);
    let Some(here) = beginning.max_by_key(|range| range.last()) else { return vec![0; count] };
    let mut labels: Vec<usize> = Vec::new();
    for node in 0..count {
        // Other pairs may have their digests at other indexes.
        let differs = |other| {
            different.get(&(other, node)).is_some_and(|range| range.intersection(*here).is_some())
        };
        let taken: BTreeSet<_> = labels
            .iter()
            .enumerate()
            .filter(|(other, _)| differs(*other))
            .map(|(_, label)| *label)
            .collect();
        labels.push((0..).find(|label| !taken.contains(label)).unwrap_or_default());
    }
    labels
}
