//! The overview of a store, and its statistics.

use std::collections::BTreeMap;

use raftlog_model::event::{Meter, Observer, Phase};
use raftlog_model::{EntryHead, EntryKind, Finding, GroupId, IndexRange, Remedy};
use raftlog_store::etcd_wal::BEFORE_UPGRADE;
use raftlog_store::{Input, Level, Store};

use crate::histogram::Histogram;
use crate::inspect::view::kind_counts;
use crate::inspect::{
    Error, GroupView, Outcome, Overview, RequestStats, SizeBucket, SizeStats, SpaceView, Stats,
    TermStats, TimesView, chosen_groups, fault_or_error, requests,
};
use crate::node::{HeadVisitor, Log, NodeState, advise};

/// Maximum number of rows in the per-term statistics.
const TERM_ROWS_MAX: usize = 10_000;

/// Summarises every group, or the chosen one: bounds, counts, state and members.
///
/// # Errors
/// If the store cannot be read. Damage is a finding.
pub fn overview_of(
    source: Input<'_>,
    group: Option<&GroupId>,
    with_stats: bool,
    observer: &mut dyn Observer,
) -> Result<Outcome, Error> {
    let (mut outcome, counts) = counted_overview(source, group, with_stats, observer)?;
    if with_stats {
        let (groups, server) = (chosen_groups(source.store, group)?, source.description.server());
        let requests = requests::count(source.store, &groups, server, &mut |_, _| {}, observer)?;
        outcome.overview.stats = Some(counts.stats(outcome.overview.space, requests));
    }
    Ok(outcome)
}

/// The overview without statistics, and the counts from which they are made.
pub(super) fn counted_overview(
    source: Input<'_>,
    group: Option<&GroupId>,
    with_counts: bool,
    observer: &mut dyn Observer,
) -> Result<(Outcome, Counts), Error> {
    let store = source.store;
    if group.is_some() {
        // Fails if the group does not exist.
        chosen_groups(store, group)?;
    }
    let mut counts = Counts::default();
    let mut count = |group: &GroupId, head: &EntryHead| counts.add_entry(group, head);
    let visit: Option<&mut HeadVisitor<'_>> = if with_counts { Some(&mut count) } else { None };
    let node = NodeState::read(source, Level::Quick, group, visit, observer)?;
    let space = SpaceView::from(store.space()?);
    let mut findings = node.damage;
    // `node.broken` holds all findings that are not in `node.damage`. Those of severity `Info` are
    // dropped, because the overview shows the same facts.
    counts.blocks_upgrade = node.broken.iter().filter_map(blocks_upgrade).collect();
    findings.merge(node.broken.without_infos());
    findings.extend(store.space_findings());
    advise(source, &mut findings);
    // `told` is a one-line explanation of the recovery for the operator.
    let recovery = node.recovery.map(|recovery| recovery.told);
    let view = |log: Log| GroupView {
        archived: store.history(&log.group),
        ..GroupView::of(log, source.snapshots, recovery.as_deref())
    };
    let overview = Overview {
        groups: node.logs.into_iter().map(view).collect(),
        space,
        other_contents: store.other_contents().into_iter().collect(),
        stats: None,
    };
    Ok((Outcome { overview, findings, identity: node.identity }, counts))
}

/// The message of `finding`, if it is about data with which a newer release of the server stops.
fn blocks_upgrade(finding: &Finding) -> Option<String> {
    let is_so = matches!(finding.remedy()?, Remedy::Procedure(it) if it.name == BEFORE_UPGRADE);
    is_so.then(|| finding.message_and_detail().0)
}

/// Counters for the statistics.
#[derive(Default)]
pub(super) struct Counts {
    pub blocks_upgrade: Vec<String>,
    sizes: Histogram,
    /// Entry counts by payload size, where each size is rounded up to a power of two. These counts
    /// cannot be derived from `sizes`, because that histogram puts a power of two into the same
    /// bucket as slightly larger sizes.
    by_size: BTreeMap<u64, u64>,
    by_kind: [u64; EntryKind::ALL.len()],
    by_term: Vec<TermStats>,
}

impl Counts {
    /// Counts the entries that can be read.
    pub fn of(
        store: &dyn Store,
        groups: &[GroupId],
        observer: &mut dyn Observer,
    ) -> Result<Counts, Error> {
        let mut counts = Counts::default();
        let mut meter = Meter::start(Phase::Reading, None, None, observer)?;
        for group in groups {
            for located in store.heads(group, IndexRange::ALL)? {
                match located {
                    Ok(located) => counts.add_entry(group, &located.head),
                    Err(error) => drop(fault_or_error(error)?),
                }
                meter.entry(0, observer)?;
            }
        }
        meter.finish(observer)?;
        Ok(counts)
    }

    fn add_size(&mut self, bytes: u64) {
        self.sizes.add(bytes);
        *self.by_size.entry(bytes.checked_next_power_of_two().unwrap_or(u64::MAX)).or_default() +=
            1;
    }

    fn add_entry(&mut self, group: &GroupId, head: &EntryHead) {
        self.add_size(head.payload_len_bytes);
        let kind = EntryKind::ALL.iter().position(|other| *other == head.kind);
        if let Some(count) = kind.and_then(|kind| self.by_kind.get_mut(kind)) {
            *count += 1;
        }
        if let Some(row) = self.by_term.last_mut()
            && row.term == head.term
            && row.group == *group
        {
            row.entries += 1;
            row.last_index = head.index;
        } else if self.by_term.len() < TERM_ROWS_MAX {
            self.by_term.push(TermStats {
                group: group.clone(),
                term: head.term,
                entries: 1,
                first_index: head.index,
                last_index: head.index,
            });
        }
    }

    pub fn stats(
        self,
        space: SpaceView,
        (by_request, times): (Vec<RequestStats>, Option<TimesView>),
    ) -> Stats {
        let sizes = &self.sizes;
        Stats {
            by_kind: kind_counts(&self.by_kind),
            size_bytes: SizeStats {
                min: sizes.min(),
                p50: sizes.percentile(50),
                p90: sizes.percentile(90),
                p99: sizes.percentile(99),
                max: sizes.max,
                total: sizes.total,
            },
            size_histogram: size_histogram(&self.by_size),
            by_term: self.by_term,
            file_bytes: space.file_bytes,
            live_bytes: space.live_bytes,
            free_bytes: space.free_bytes,
            by_request,
            times,
        }
    }
}

/// The rows for [`Counts::by_size`]. Empty buckets between the first and the last one are included.
fn size_histogram(by_size: &BTreeMap<u64, u64>) -> Vec<SizeBucket> {
    let mut rows: Vec<SizeBucket> = Vec::new();
    for (&up_to_bytes, &entries) in by_size {
        while let Some(last) = rows.last()
            && last.up_to_bytes < up_to_bytes / 2
        {
            let next = last.up_to_bytes * 2;
            rows.push(SizeBucket { up_to_bytes: next, entries: 0 });
        }
        rows.push(SizeBucket { up_to_bytes, entries });
    }
    rows
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_histogram_includes_empty_buckets_between_others() {
        let mut counts = Counts::default();
        assert_eq!(size_histogram(&counts.by_size), []);
        [0, 1, 2, 3, 4, 100, 100].into_iter().for_each(|size| counts.add_size(size));
        let rows: Vec<(u64, u64)> = size_histogram(&counts.by_size)
            .iter()
            .map(|row| (row.up_to_bytes, row.entries))
            .collect();
        assert_eq!(rows, [(1, 2), (2, 1), (4, 2), (8, 0), (16, 0), (32, 0), (64, 0), (128, 2)]);
    }
}
