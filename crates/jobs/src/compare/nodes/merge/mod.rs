//! Compares one group across all nodes, index by index, by reading their logs side by side.
//!
//! At each index:
//!
//! 1. The *common entry* is the entry that most nodes have. A tie goes to the highest term. If a
//!    snapshot ends at the index, only entries of the snapshot's term can be the common entry. `fields`
//!    and `reordered` decide whether two entries are the same.
//! 2. A log *agrees* if it has the common entry, or has no entry but *covers* the index with a snapshot or
//!    a compaction. After the first index at which it does not agree, it never agrees again.
//! 3. If only one log has the common entry, while another node covers the index, that node may have had
//!    a different entry. The agreement of that log then does not advance until a later entry is proven:
//!    by a second log, or by a snapshot that ends with it.
//! 4. The conflicts between pairs of nodes are recorded (`conflicts`).

mod conflicts;
mod fields;
mod reordered;

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use raftlog_model::event::{Meter, Observer};
use raftlog_model::{
    AsEntryRef, Dialect, Entry, EntryKind, EntryRef, GroupId, IndexRange, LogId, LogIndex,
    LogState, Term,
};
use raftlog_store::ahead::Ahead;
use raftlog_store::open::memberships;
use raftlog_store::servers::questions::Parting;

use super::ahead::GroupLogs;
use super::{ComparedNode, Conflict};
use crate::compare::group::Side;
use crate::compare::side_by_side::{Failure, Row, read_side_by_side};
use crate::node::Log;

pub(super) use fields::Fields;

/// One of the logs that are read side by side, and how it compares with the others so far.
#[derive(Debug, Default)]
pub(super) struct Lane<'n> {
    log: Option<&'n Log>,
    /// Whether the log may show entries that a lost record has replaced. Its commit index may then be
    /// meant for their replacements.
    has_lost_records: bool,
    /// All entries through this index are in a snapshot of this node, or were compacted.
    pub(super) covered_through: Option<LogIndex>,
    /// Whether the log has the last entry of the node's snapshot. If not, the node may have
    /// received the snapshot from a leader, and older entries of its log may never have been
    /// committed.
    continues_snapshot: bool,
    /// The first of the [gaps](Log::gaps) in the log.
    first_gap: Option<IndexRange>,
    pub(super) last: Option<LogId>,
    /// The first index at which this log and another one both have an entry.
    pub(super) compared_from: Option<LogIndex>,
    /// The last index through which this log has the same entries as most nodes.
    pub(super) agrees_through: Option<LogIndex>,
    /// Whether all entries so far are the same as on most nodes.
    agrees: bool,
    /// Whether the most recently compared entries are unconfirmed: no other log has them, and
    /// another node's snapshot covers their indexes. That node may have had different entries.
    is_unproven: bool,
    /// The first entry that differs from the one on most nodes.
    pub(super) first_difference: Option<LogId>,
    /// The last entry that is followed by one of a lower term.
    pub(super) before_fall: Option<LogId>,
    /// A no-op in the middle of a term, which this node has yet to apply, and another has only in its
    /// snapshot. A leader writes its no-op first, so this one may stand for a skipped command.
    pub(super) lone_noop: Option<LogIndex>,
}

impl<'n> Lane<'n> {
    fn new(node: &'n ComparedNode<'_>, group: &GroupId) -> Lane<'n> {
        let log = node.content.log(group);
        let state = log.map(|log| &log.state);
        let snapshot = state.and_then(LogState::snapshot_id).map(|id| id.index);
        let compacted = state.and_then(|state| state.compacted).map(|id| id.index);
        Lane {
            log,
            has_lost_records: node.has_lost_records(),
            covered_through: snapshot.max(compacted),
            first_gap: log.and_then(|log| node.content.gaps_in(log).first().copied()),
            agrees: true,
            ..Lane::default()
        }
    }

    /// Whether a snapshot covers the entry at `index`, or a compaction removed it. In both cases
    /// the entry was committed.
    fn covers(&self, index: LogIndex) -> bool {
        let first = self.log.and_then(|log| log.first);
        let is_in_gap = self.first_gap.is_some_and(|gap| gap.contains(index));
        self.covered_through >= Some(index)
            || first.is_some_and(|id| index < id.index) && !is_in_gap
    }

    /// The term of the committed entry at `index`, if the snapshot ends there.
    pub(super) fn snapshot_term_at(&self, index: LogIndex) -> Option<Term> {
        let snapshot = self.log?.state.snapshot_id()?;
        (snapshot.index == index).then_some(snapshot.term)
    }

    /// Whether the log proves that its own entry at `index` is committed.
    pub(super) fn has_committed(&self, index: LogIndex) -> bool {
        if self.covered_through >= Some(index) {
            return self.continues_snapshot;
        }
        !self.has_lost_records && self.log.and_then(Log::committed_index) >= Some(index)
    }

    /// Records that the log agrees through `index`, unless an earlier entry differs or is unproven.
    fn extend_agreement(&mut self, index: LogIndex) {
        if self.agrees && !self.is_unproven {
            self.agrees_through = Some(index);
        }
    }

    /// Records that the log has no entry at `index`.
    fn record_absence(&mut self, index: LogIndex) {
        self.agrees &= self.covers(index);
        self.extend_agreement(index);
    }

    /// Records what the next entry shows about the log itself. `is_covered` says that another node has
    /// this index only in its snapshot.
    fn record_entry(&mut self, entry: &EntryRef<'_>, is_covered: bool) {
        let index = entry.index;
        if let Some(before) = self.last.replace(entry.id()) {
            if before.term > entry.term {
                self.before_fall = Some(before);
            }
            let is_within_term = before.term == entry.term && before.index.next() == Some(index);
            if entry.kind == EntryKind::Noop && is_within_term && is_covered && !self.covers(index)
            {
                self.lone_noop = Some(index);
            }
        }
        self.continues_snapshot |= self.snapshot_term_at(index) == Some(entry.term);
    }
}

/// An index at which some node's entry has a higher term than the common entry.
pub(super) struct Outvoted {
    pub newer_term: Term,
    /// For each node, whether it has the common entry.
    pub has_older_entry: Vec<bool>,
}

/// The comparison of one group.
pub(super) struct LogMerge<'n> {
    nodes: &'n [ComparedNode<'n>],
    group: GroupId,
    pub(super) fields: Fields,
    pub(super) lanes: Vec<Lane<'n>>,
    /// For the positions of two nodes, the lower one first: where their logs part.
    pub(super) partings: BTreeMap<(usize, usize), Parting>,
    /// For two such positions: from the first to the last entry that may differ only in its order.
    pub(super) reordered: BTreeMap<(usize, usize), IndexRange>,
    /// Whether any conflict has been recorded.
    has_conflict: bool,
    /// The first index at which one node has a no-op and another a command of the same term, and these nodes.
    pub(super) skipped: Option<(LogIndex, usize, usize)>,
    /// The first conflict that is not `ConflictKind::Impossible`. `groups` may replace it with the
    /// conflict of a separation.
    pub(super) other_conflict: Option<Conflict>,
    /// The first index at which a higher term is outvoted.
    pub(super) outvoted: Option<Outvoted>,
    /// The first conflict that Raft cannot produce.
    pub(super) impossible: Option<Conflict>,
    /// How the payload of a membership entry is encoded.
    dialect: Dialect,
    /// The index that was compared most recently.
    previous: Option<LogIndex>,
    /// Which nodes have the most common entry at the current index.
    has_common_entry: Vec<bool>,
}

impl<'n> LogMerge<'n> {
    pub(super) fn new(
        nodes: &'n [ComparedNode<'n>],
        group: &GroupId,
        fields: Fields,
    ) -> LogMerge<'n> {
        let dialect_of = |node: &ComparedNode<'_>| {
            let state = &node.content.log(group)?.state;
            let profile = node.source.store()?.store.profile();
            state.schema.is_some().then(|| memberships(state, profile).dialect)
        };
        LogMerge {
            nodes,
            group: group.clone(),
            fields,
            lanes: nodes.iter().map(|node| Lane::new(node, group)).collect(),
            partings: BTreeMap::new(),
            reordered: BTreeMap::new(),
            has_conflict: false,
            skipped: None,
            other_conflict: None,
            outvoted: None,
            impossible: None,
            dialect: nodes.iter().find_map(dialect_of).unwrap_or_default(),
            previous: None,
            has_common_entry: vec![false; nodes.len()],
        }
    }

    /// After the comparison, forgets all logs but those at these `positions`.
    pub(super) fn keep_lanes(&mut self, positions: &[usize]) {
        fn keep<T>(items: &mut Vec<T>, positions: &[usize]) {
            let all = std::mem::take(items).into_iter().enumerate();
            items.extend(all.filter(|(at, _)| positions.contains(at)).map(|(_, item)| item));
        }
        keep(&mut self.lanes, positions);
        if let Some(outvoted) = &mut self.outvoted {
            keep(&mut outvoted.has_older_entry, positions);
        }
    }

    /// The fields in which the nodes at the positions `a` and `b` are compared.
    pub(super) fn fields_between(&self, a: usize, b: usize) -> Fields {
        let pair = self.nodes.get(a).zip(self.nodes.get(b));
        self.fields
            .for_encodings(pair.is_some_and(|(a, b)| a.content.has_other_encoding_than(b.content)))
    }

    /// The last indexes of all snapshots and compactions, ascending.
    pub(super) fn snapshot_ends(&self) -> Vec<LogIndex> {
        let snapshots =
            self.lanes.iter().filter_map(|lane| lane.log?.state.snapshot_id()).map(|id| id.index);
        let ends: BTreeSet<_> =
            self.lanes.iter().filter_map(|lane| lane.covered_through).chain(snapshots).collect();
        ends.into_iter().collect()
    }

    /// Like [`LogMerge::run`], with the entries at ascending indexes. Between two of these indexes,
    /// the logs must be as they are at both.
    pub(super) fn run_over_samples(
        &mut self,
        rows: impl Iterator<Item = (LogIndex, Vec<Option<Entry>>)>,
    ) {
        let snapshot_ends = self.snapshot_ends();
        let mut follows_entry = false;
        for (index, row) in rows {
            let has_entry = row.iter().any(Option::is_some);
            if has_entry {
                // Between two samples with entries, the logs have entries too.
                if !follows_entry && let Some(before) = index.previous() {
                    self.compare_snapshots(&snapshot_ends, Some(before));
                }
                let borrowed = row.iter().map(|entry| entry.as_ref().map(Entry::as_entry_ref));
                self.compare_entries(index, &Vec::from_iter(borrowed));
            }
            follows_entry = has_entry;
        }
        self.compare_snapshots(&snapshot_ends, None);
    }

    /// Reads all logs side by side, except those that were read `ahead`.
    pub(super) fn run(
        &mut self,
        sides: &mut [Side<'_>],
        ahead: GroupLogs<'_>,
        meter: &mut Meter,
        observer: &mut dyn Observer,
    ) -> Result<(), Failure> {
        let snapshot_ends = self.snapshot_ends();
        std::thread::scope(|scope| {
            let mut logs = Vec::new();
            let mut ahead = ahead.into_iter();
            for (at, (side, lane)) in sides.iter_mut().zip(&self.lanes).enumerate() {
                let log = match ahead.next().flatten() {
                    Some(log) => Ok(log),
                    None if lane.log.is_some() => side.log(scope, &self.group, IndexRange::ALL),
                    None => Ok(Ahead::default()),
                };
                logs.push(log.map_err(|error| Failure { node: Some(at), error })?);
            }
            read_side_by_side(sides, &mut logs, meter, observer, |index, row| {
                if let Some(before) = index.previous() {
                    self.compare_snapshots(&snapshot_ends, Some(before));
                }
                let alike = self.in_one_order(row);
                self.compare_entries(index, alike.as_deref().unwrap_or(row));
            })?;
            self.compare_snapshots(&snapshot_ends, None);
            Ok(())
        })
    }

    /// Compares the indexes between the previous entry and the next one. No node has an entry
    /// there, so only snapshots can cover these indexes. `through` is the last index to compare. It
    /// is `None` if no entry follows, in which case the comparison runs to the end of the newest
    /// snapshot.
    fn compare_snapshots(&mut self, snapshot_ends: &[LogIndex], through: Option<LogIndex>) {
        let Some(previous) = self.previous else {
            // No entry has been compared yet. Indexes below the very first entry need no
            // comparison. But if no log has any entry, compare the snapshots.
            if through.is_none() {
                for end in snapshot_ends {
                    self.compare_without_entries(*end);
                }
            }
            return;
        };
        for end in snapshot_ends.iter().filter(|end| **end > previous) {
            if through.is_none_or(|through| *end < through) {
                self.compare_without_entries(*end);
            }
        }
        if let Some(through) = through
            && through > previous
        {
            self.compare_without_entries(through);
        }
    }

    /// Compares an index at which no node has an entry.
    fn compare_without_entries(&mut self, index: LogIndex) {
        for lane in &mut self.lanes {
            lane.record_absence(index);
        }
        self.previous = Some(index);
    }

    /// Compares an index at which some node has an entry.
    fn compare_entries(&mut self, index: LogIndex, row: &Row<'_>) {
        let common_term = self.find_common_entry(index, row).map(|entry| entry.term);
        self.advance_lanes(index, row, common_term);

        let mut pairs = row.iter().zip(&self.has_common_entry);
        let all_agree = pairs.all(|(entry, has_common)| entry.is_none() || *has_common);
        if !all_agree
            && self.fields.entry.term
            && self.outvoted.is_none()
            && let Some(newer_term) = row.iter().flatten().map(|entry| entry.term).max()
            && common_term < Some(newer_term)
        {
            let has_older_entry = self.has_common_entry.clone();
            self.outvoted = Some(Outvoted { newer_term, has_older_entry });
        }
        // Even common entries can be a conflict if their logs have differed before, or if two nodes with the
        // same encoding differ in a field that the common entry ignores.
        if !all_agree || self.has_conflict || self.fields.has_mixed_encodings {
            self.record_conflicts(index, row);
        }
        self.previous = Some(index);
    }

    /// Rule 1. Returns the common entry, and marks its nodes in `has_common_entry`. Returns `None` if no
    /// entry has the term of a snapshot that ends here.
    fn find_common_entry<'r>(
        &mut self,
        index: LogIndex,
        row: &'r Row<'r>,
    ) -> Option<&'r EntryRef<'r>> {
        let snapshot = self.snapshot_ending_at(index);
        let fields = self.fields.for_encodings(self.fields.has_mixed_encodings);
        let is_same = |a: &EntryRef<'_>, b: &EntryRef<'_>| fields.are_same(a, b, self.dialect);
        let entries = row.iter().flatten();
        let candidates =
            entries.clone().filter(|entry| snapshot.is_none_or(|(_, term)| entry.term == term));

        // Usually all entries are the same, and nothing has to be counted.
        let first = candidates.clone().next();
        if first.is_none_or(|first| entries.clone().all(|entry| is_same(first, entry))) {
            for (has_common, entry) in self.has_common_entry.iter_mut().zip(row) {
                *has_common = first.is_some() && entry.is_some();
            }
            return first;
        }

        // Among equally good candidates, `min_by_key` returns the first.
        let common = candidates.min_by_key(|candidate| {
            let copies = entries.clone().filter(|entry| is_same(candidate, entry)).count();
            Reverse((copies, candidate.term))
        })?;
        for (has_common, entry) in self.has_common_entry.iter_mut().zip(row) {
            *has_common = entry.as_ref().is_some_and(|entry| is_same(entry, common));
        }
        Some(common)
    }

    /// Rules 2 and 3.
    fn advance_lanes(&mut self, index: LogIndex, row: &Row<'_>, common_term: Option<Term>) {
        let entry_count = row.iter().flatten().count();
        let common_count = self.has_common_entry.iter().filter(|has_common| **has_common).count();
        // The common entry is proven by a second log, or by a snapshot that ends here with its term.
        let is_proven = common_count > 1
            || (common_term.is_some()
                && self.lanes.iter().any(|lane| lane.snapshot_term_at(index) == common_term));
        let is_covered =
            self.lanes.iter().zip(row).any(|(lane, entry)| entry.is_none() && lane.covers(index));
        for ((lane, entry), has_common) in
            self.lanes.iter_mut().zip(row).zip(&self.has_common_entry)
        {
            let Some(entry) = entry else {
                lane.record_absence(index);
                continue;
            };
            lane.record_entry(entry, is_covered);
            if entry_count > 1 {
                lane.compared_from.get_or_insert(index);
            }
            if !has_common {
                lane.agrees = false;
                lane.first_difference.get_or_insert(entry.id());
            }
            // If two logs have the same entry, Raft guarantees that all entries before it are the
            // same too. So an entry that is proven here also proves the earlier ones.
            lane.is_unproven = !is_proven && (lane.is_unproven || is_covered);
            lane.extend_agreement(index);
        }
    }

    /// The position of the first node whose snapshot ends at `index`, and the term of that committed
    /// entry. `None` if terms are not compared.
    fn snapshot_ending_at(&self, index: LogIndex) -> Option<(usize, Term)> {
        if !self.fields.entry.term {
            return None;
        }
        self.lanes
            .iter()
            .enumerate()
            .find_map(|(node, lane)| Some((node, lane.snapshot_term_at(index)?)))
    }
}
