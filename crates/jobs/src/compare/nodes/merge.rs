//! Compares one group across all nodes, index by index, by reading their logs side by side.

use std::collections::{BTreeMap, BTreeSet};

use crate::compare::group::Side;
use crate::compare::nodes::ahead::GroupLogs;
use crate::compare::nodes::{ComparedNode, Conflict, ConflictKind, ConflictSide, Failure};
use crate::compare::side_by_side::{Row, read_side_by_side};
use crate::decode::same_meaning;
use crate::event::{Meter, Observer};
use crate::model::EntryKind;
use crate::model::{
    AsEntryRef, Dialect, Entry, EntryFields, EntryRef, Field, GroupId, IndexRange, LogId, LogIndex,
    LogState, Term,
};
use crate::node::Log;
use crate::store::ahead::Ahead;
use crate::store::open::memberships;
use crate::store::servers::questions::Parting;

/// The entry fields that are compared.
#[derive(Clone, Copy, Debug)]
pub(super) struct Fields {
    entry: EntryFields,
    /// Whether every node records terms.
    pub(super) terms: bool,
    /// Whether each node has written its own entry 1.
    own_first_entry: bool,
    /// Whether payloads and kinds can be compared only between some of the nodes.
    has_mixed_encodings: bool,
}

/// The fields that Raft replicates and that the formats of all nodes can hold. Append times are
/// left out: they come from a leader's clock, and a converted node may have lost them.
pub(super) fn fields(nodes: &[ComparedNode<'_>]) -> Fields {
    let terms = nodes.iter().all(|node| node.traits.holds_terms);
    let entry = EntryFields {
        term: terms,
        extensions: nodes.iter().all(|node| node.traits.holds_extensions),
        appended_at: false,
        payload: !nodes.iter().any(|node| node.content.encrypts_entries()),
        ..EntryFields::MEANING
    };
    let own_first_entry = nodes.iter().any(|node| node.writes_own_first_entry);
    let has_mixed_encodings = nodes.iter().enumerate().any(|(position, node)| {
        nodes.iter().take(position).any(|other| node.content.has_other_encoding_than(other.content))
    });
    Fields { entry, terms, own_first_entry, has_mixed_encodings }
}

impl Fields {
    fn for_encodings(mut self, are_different: bool) -> Fields {
        if are_different {
            self.entry =
                EntryFields { payload: false, kind: false, extensions: false, ..self.entry };
        }
        self
    }

    /// Fields that some node's format cannot hold, or that each node encrypts by itself.
    pub(super) fn not_comparable(&self) -> Vec<String> {
        [
            (self.entry.term, "term"),
            (self.entry.extensions, "extensions"),
            (self.entry.payload && !self.has_mixed_encodings, "payload"),
            (!self.has_mixed_encodings, "kind"),
        ]
        .into_iter()
        .filter(|(compared, _)| !compared)
        .map(|(_, name)| name.to_owned())
        .collect()
    }
}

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
}

/// The comparison of one group.
pub(super) struct LogMerge<'n> {
    nodes: &'n [ComparedNode<'n>],
    group: GroupId,
    fields: Fields,
    pub(super) lanes: Vec<Lane<'n>>,
    /// For the positions of two nodes, the lower one first: where their logs part.
    pub(super) partings: BTreeMap<(usize, usize), Parting>,
    has_conflict: bool,
    /// The first index at which one node has a no-op and another a command of the same term, and these nodes.
    pub(super) skipped: Option<(LogIndex, usize, usize)>,
    /// The first conflict that is not [`ConflictKind::Impossible`].
    pub(super) diverged: Option<Conflict>,
    /// Set at the first index where some node's entry has a higher term than the most common entry.
    /// Holds that higher term, and which nodes have the common entry.
    pub(super) higher_term_in_minority: Option<(Term, Vec<bool>)>,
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
            has_conflict: false,
            skipped: None,
            diverged: None,
            higher_term_in_minority: None,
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
        if let Some((_, holders)) = &mut self.higher_term_in_minority {
            keep(holders, positions);
        }
    }

    /// Whether every node records terms.
    pub(super) fn has_terms(&self) -> bool {
        self.fields.terms
    }

    fn fields_between(&self, a: usize, b: usize) -> Fields {
        let pair = self.nodes.get(a).zip(self.nodes.get(b));
        self.fields
            .for_encodings(pair.is_some_and(|(a, b)| a.content.has_other_encoding_than(b.content)))
    }

    pub(super) fn compares_payloads(&self, a: usize, b: usize) -> bool {
        self.fields_between(a, b).entry.payload
    }

    pub(super) fn has_own_first_entries(&self) -> bool {
        self.fields.own_first_entry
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
        let (snapshot_ends, mut follows_entry) = (self.snapshot_ends(), false);
        for (index, row) in rows {
            let has_entry = row.iter().any(Option::is_some);
            if has_entry {
                if let Some(before) = index.previous().filter(|_| !follows_entry) {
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
            let (mut logs, mut ahead) = (Vec::new(), ahead.into_iter());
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
                self.compare_entries(index, row);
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
                snapshot_ends.iter().for_each(|end| self.compare_without_entries(*end));
            }
            return;
        };
        for end in snapshot_ends.iter().filter(|end| **end > previous) {
            if through.is_none_or(|through| *end < through) {
                self.compare_without_entries(*end);
            }
        }
        if let Some(through) = through.filter(|through| *through > previous) {
            self.compare_without_entries(through);
        }
    }

    /// Compares an index at which no node has an entry.
    fn compare_without_entries(&mut self, index: LogIndex) {
        for lane in &mut self.lanes {
            lane.agrees &= lane.covers(index);
            lane.extend_agreement(index);
        }
        self.previous = Some(index);
    }

    /// Compares an index at which some node has an entry.
    fn compare_entries(&mut self, index: LogIndex, row: &Row<'_>) {
        let common_term = self.find_common_entry(index, row).map(|entry| entry.term);
        let entry_count = row.iter().flatten().count();
        let common_count = self.has_common_entry.iter().filter(|has_it| **has_it).count();
        // The common entry is proven if at least two logs have it, or if a snapshot ends at this
        // index with the same term.
        let is_proven = common_count > 1
            || self.lanes.iter().any(|lane| {
                let committed = lane.snapshot_term_at(index);
                committed.is_some() && committed == common_term
            });
        let is_covering = |(lane, entry): (&Lane<'_>, &Option<EntryRef<'_>>)| {
            entry.is_none() && lane.covers(index)
        };
        let is_covered = self.lanes.iter().zip(row).any(is_covering);
        for ((lane, entry), has_common) in
            self.lanes.iter_mut().zip(row).zip(&self.has_common_entry)
        {
            let Some(entry) = entry else {
                lane.agrees &= lane.covers(index);
                lane.extend_agreement(index);
                continue;
            };
            let before = lane.last.replace(entry.id());
            lane.before_fall =
                before.filter(|before| before.term > entry.term).or(lane.before_fall);
            let is_within_term =
                before.is_some_and(|it| it.term == entry.term && it.index.next() == Some(index));
            if entry.kind == EntryKind::Noop && is_within_term && is_covered && !lane.covers(index)
            {
                lane.lone_noop = Some(index);
            }
            lane.continues_snapshot |= lane.snapshot_term_at(index) == Some(entry.term);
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
        let mut pairs = row.iter().zip(&self.has_common_entry);
        let all_agree = pairs.all(|(entry, has_common)| entry.is_none() || *has_common);
        if !all_agree && self.fields.terms {
            let newest = row.iter().flatten().map(|entry| entry.term).max();
            let newest = newest.filter(|newest| common_term < Some(*newest));
            let holders = &self.has_common_entry;
            self.higher_term_in_minority =
                self.higher_term_in_minority.take().or_else(|| Some((newest?, holders.clone())));
        }
        if !all_agree || self.has_conflict || self.fields.has_mixed_encodings {
            self.compare_pairs(index, row);
        }
        self.previous = Some(index);
    }

    /// Returns the entry that most nodes have, and marks these nodes in `has_common_entry`. A tie
    /// goes to the highest term. If a snapshot ends at this index, only entries with the snapshot's
    /// term are candidates. Returns `None` if there is no candidate.
    fn find_common_entry<'r>(
        &mut self,
        index: LogIndex,
        row: &'r Row<'r>,
    ) -> Option<&'r EntryRef<'r>> {
        let committed = self.snapshot_term_at(index);
        let may_count = |entry: &&EntryRef<'_>| committed.is_none_or(|term| entry.term == term);
        let fields = self.fields.for_encodings(self.fields.has_mixed_encodings);
        let dialect = self.dialect;
        let is_same =
            |one: &EntryRef<'_>, other: &EntryRef<'_>| is_same_entry(one, other, &fields, dialect);
        let copies =
            |one: &EntryRef<'_>| row.iter().flatten().filter(|other| is_same(one, other)).count();
        let mut best = row.iter().flatten().find(may_count);
        if let Some(first) = best
            && !row.iter().flatten().all(|entry| is_same(first, entry))
        {
            let mut best_copies = copies(first);
            for entry in row.iter().flatten().filter(may_count) {
                let (count, best_term) = (copies(entry), best.map(|best| best.term));
                if (best_copies, best_term) < (count, Some(entry.term)) {
                    (best, best_copies) = (Some(entry), count);
                }
            }
            for (has_it, entry) in self.has_common_entry.iter_mut().zip(row) {
                let pair = entry.as_ref().zip(best);
                *has_it = pair.is_some_and(|(entry, best)| is_same(entry, best));
            }
        } else {
            for (has_it, entry) in self.has_common_entry.iter_mut().zip(row) {
                *has_it = best.is_some() && entry.is_some();
            }
        }
        best
    }

    /// The term of the committed entry at `index`, if a snapshot ends there.
    fn snapshot_term_at(&self, index: LogIndex) -> Option<Term> {
        let snapshot_term = self.lanes.iter().find_map(|lane| lane.snapshot_term_at(index));
        snapshot_term.filter(|_| self.fields.terms)
    }

    /// Compares the entries of each pair of nodes. If a node's snapshot ends at this index, also
    /// compares the snapshot's term with the other nodes' entries.
    fn compare_pairs(&mut self, index: LogIndex, row: &Row<'_>) {
        for (a, entry_a) in row.iter().enumerate() {
            let Some(entry_a) = entry_a else { continue };
            for (b, entry_b) in row.iter().enumerate().skip(a + 1) {
                let Some(entry_b) = entry_b else { continue };
                let fields = self.fields_between(a, b);
                let is_same = is_same_entry(entry_a, entry_b, &fields, self.dialect);
                let diverged = self.partings.contains_key(&(a, b));
                let is_same_term = self.fields.terms && entry_a.term == entry_b.term;
                // One leader writes all entries of a term. So if two logs have entries of the same
                // term at an index, these entries and all before them must be equal.
                let kind = match (is_same_term, is_same, diverged) {
                    // A lost record may have replaced the entries in which the logs differ.
                    (true, true, true) if self.may_show_replaced_entries(a, b) => continue,
                    (true, false, _) | (true, true, true) => ConflictKind::Impossible,
                    (false, false, _) => ConflictKind::Diverged,
                    (_, true, _) => continue,
                };
                self.skipped = self.skipped.or(match (entry_a.kind, entry_b.kind) {
                    _ if !fields.entry.kind => None,
                    (EntryKind::Noop, EntryKind::Command) if is_same_term => Some((index, a, b)),
                    (EntryKind::Command, EntryKind::Noop) if is_same_term => Some((index, b, a)),
                    _ => None,
                });
                let sides = [(a, entry_a.term), (b, entry_b.term)];
                let within =
                    self.previous.and_then(|before| IndexRange::new(before.next()?, index));
                let within = within.unwrap_or(IndexRange::single(index));
                self.partings.entry((a, b)).or_insert(Parting {
                    within,
                    sides,
                    has_term_later: false,
                });
                self.add_conflict(index, kind, sides);
            }
        }
        for parting in self.partings.values_mut() {
            let [a, b] = parting.sides;
            let ((lower, _), (_, higher)) = if a.1 < b.1 { (a, b) } else { (b, a) };
            let entry = row.get(lower).and_then(Option::as_ref);
            parting.has_term_later |= entry.is_some_and(|entry| entry.term == higher);
        }
        let Some(committed) = self.snapshot_term_at(index) else { return };
        let has_snapshot = |lane: &Lane<'_>| lane.snapshot_term_at(index).is_some();
        let Some(holder) = self.lanes.iter().position(has_snapshot) else { return };
        let term = |entry: &Option<EntryRef<'_>>| entry.as_ref().map(|entry| entry.term);
        let other = row.iter().map(term).enumerate().find_map(|(node, term)| {
            term.filter(|term| *term != committed && node != holder).map(|term| (node, term))
        });
        if let Some(other) = other {
            self.add_conflict(index, ConflictKind::Diverged, [(holder, committed), other]);
        }
    }

    /// Whether two logs have parted at an entry whose older version is on a node that has lost records.
    fn may_show_replaced_entries(&self, a: usize, b: usize) -> bool {
        let Some(Parting { sides: [one, other], .. }) = self.partings.get(&(a, b)) else {
            return false;
        };
        let older = if one.1 < other.1 { one.0 } else { other.0 };
        one.1 != other.1 && self.nodes.get(older).is_some_and(ComparedNode::has_lost_records)
    }

    /// Keeps the first conflict of each kind. `between` holds the positions of two nodes and the
    /// terms of their entries.
    fn add_conflict(&mut self, index: LogIndex, kind: ConflictKind, between: [(usize, Term); 2]) {
        self.has_conflict = true;
        let side = |(node, term): (usize, Term)| ConflictSide {
            path: self.nodes.get(node).map_or("", |node| node.path).to_owned(),
            term,
        };
        let [a, b] = between.map(side);
        let found = match kind {
            ConflictKind::Impossible => &mut self.impossible,
            ConflictKind::Diverged | ConflictKind::Forked => &mut self.diverged,
        };
        let group = &self.group;
        found.get_or_insert_with(|| Conflict { group: group.clone(), index, kind, a, b });
    }
}

/// Whether two entries are the same. Memberships are compared by their meaning, because each server
/// of a new cluster encodes the initial membership itself.
fn is_same_entry(a: &EntryRef<'_>, b: &EntryRef<'_>, fields: &Fields, dialect: Dialect) -> bool {
    if std::ptr::eq(a, b) {
        return true;
    }
    let without_payload = EntryFields { payload: false, ..fields.entry };
    match a.difference(b, &fields.entry) {
        None => true,
        Some(Field::Payload) => {
            a.difference(b, &without_payload).is_none()
                && (fields.own_first_entry && a.index == LogIndex(1)
                    || same_meaning(dialect, a.kind, a.payload_bytes(), b.payload_bytes()))
        }
        Some(_) => false,
    }
}
