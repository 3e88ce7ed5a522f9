//! Reads the replicas of a group side by side, and records where they agree. The table grows with the
//! terms and the holes, not with the entries.

use std::collections::{BTreeMap, BTreeSet};

use crate::event::{Meter, Observer};
use crate::model::{Candidate, Entry, EntryKind, IndexRange, LogId, LogIndex, Term, TimeForm};
use crate::node::MembershipReader;
use crate::repair::bases::ranges::{IndexSet, between};
use crate::repair::bases::replica::{OWN, Replica};
use crate::repair::bases::{Unused, UnusedKind};
use crate::store::embedded::GroupLayout;
use crate::store::relation::has_same_contents;
use crate::store::servers::{EntryCheck, Soundness};
use crate::store::{Entries, Located, StoreError};

/// Limits the table to about 20 MiB.
const CELLS_MAX: usize = 250_000;

/// Who has proposed an entry. In openraft, several nodes can lead one term in turn.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Leader {
    pub term: Term,
    pub node: Option<Candidate>,
}

/// What one replica has in one row.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Cell {
    pub leader: Leader,
    /// The first replica with equal entries.
    pub same_as: usize,
    /// Checked only where the node lacks the entries, or the replicas differ.
    pub soundness: Soundness,
}

/// Consecutive indexes at which the replicas relate to each other in the same way.
pub(super) struct Row {
    pub range: IndexRange,
    cells: Vec<Option<Cell>>,
    /// Whether two clusters are unlikely to agree here. They do on the empty entries of new leaders.
    pub is_distinctive: bool,
}

impl Row {
    pub fn cell(&self, replica: usize) -> Option<&Cell> {
        self.cells.get(replica)?.as_ref()
    }
}

pub(super) struct Table<'s> {
    pub replicas: Vec<Replica<'s>>,
    /// In ascending order.
    pub rows: Vec<Row>,
    /// Why each replica must not be used, if there is a reason.
    pub rejections: Vec<Option<Unused>>,
    /// The form of the node's newest append time.
    pub time_form: Option<TimeForm>,
    /// Whether an entry of the node has a note.
    pub has_notes: bool,
}

/// Reads one replica.
struct Cursor<'s> {
    entries: Entries<'s>,
    next: Option<Located>,
    /// The previous entry and its leader.
    previous: Option<(LogIndex, Leader)>,
}

impl<'s> Table<'s> {
    /// A row ends at each of the `cuts`, and at each index at which the knowledge about a replica changes.
    pub fn read(
        replicas: Vec<Replica<'s>>,
        mut cuts: BTreeSet<LogIndex>,
        check: Option<EntryCheck>,
        meter: &mut Meter,
        observer: &mut dyn Observer,
    ) -> Result<Table<'s>, StoreError> {
        let layout = replicas.iter().find_map(|it| GroupLayout::of(&it.remnant.state));
        let mut cursors = Vec::new();
        for replica in &replicas {
            cuts.extend(replica.breaks.iter().copied().chain(replica.remnant.state.hard.commit));
            for range in &replica.unverified.0 {
                cuts.extend(range.first().previous().into_iter().chain([range.last()]));
            }
            let entries = replica.reader.entries();
            let entries = entries.unwrap_or_else(|error| Box::new(std::iter::once(Err(error))));
            cursors.push(Cursor { entries, next: None, previous: None });
        }
        let rejections = vec![None; replicas.len()];
        let mut table =
            Table { replicas, rows: Vec::new(), rejections, time_form: None, has_notes: false };
        while let Some(index) = table.advance(&mut cursors)? {
            let take = |cursor: &mut Cursor<'_>| cursor.next.take_if(|it| it.entry.index == index);
            let found = Vec::from_iter(cursors.iter_mut().map(take));
            let bytes = found.iter().flatten().map(|it| it.entry.payload_bytes().len() as u64);
            meter.entry(bytes.sum(), observer).map_err(|_| StoreError::Stopped)?;
            let mut cells = table.cells_of(&found, &mut cursors, layout.as_ref());
            table.examine(&found, &mut cells, check);
            let is_distinctive = found.iter().flatten().all(|it| is_distinctive(&it.entry));
            table.add(Row { range: IndexRange::single(index), cells, is_distinctive }, &cuts);
            if table.rows.len() * table.replicas.len() > CELLS_MAX {
                let why = "the logs differ or change their term in too many places to be compared";
                for base in table.bases() {
                    table.reject(base, Unused::new(UnusedKind::Unproven, why));
                }
                break;
            }
        }
        for (replica, cursor) in table.replicas.iter_mut().zip(cursors) {
            if let Some((index, leader)) = cursor.previous {
                replica.end_with(LogId { index, term: leader.term });
            }
        }
        Ok(table)
    }

    /// The positions of the bases that are not rejected.
    pub fn bases(&self) -> Vec<usize> {
        let all = self.rejections.iter().enumerate();
        all.filter(|(at, it)| *at != OWN && it.is_none()).map(|(at, _)| at).collect()
    }

    #[allow(clippy::indexing_slicing, reason = "every position is that of a replica")]
    pub fn replica(&self, at: usize) -> &Replica<'s> {
        &self.replicas[at]
    }

    pub fn reject(&mut self, replica: usize, why: Unused) {
        if let Some(rejection) = self.rejections.get_mut(replica) {
            rejection.get_or_insert(why);
        }
    }

    /// The entries of `replica` in ascending order.
    pub fn column(&self, replica: usize) -> impl DoubleEndedIterator<Item = (IndexRange, &Cell)> {
        self.rows.iter().filter_map(move |row| Some((row.range, row.cell(replica)?)))
    }

    pub fn indexes_of(&self, replica: usize) -> IndexSet {
        self.column(replica).map(|(range, _)| range).collect()
    }

    /// The term and the index of the last entry of `replica`.
    pub fn end_of(&self, replica: usize) -> Option<(Term, LogIndex)> {
        self.column(replica).next_back().map(|(range, cell)| (cell.leader.term, range.last()))
    }

    /// Reads ahead in each replica, and returns the lowest unread index.
    fn advance(&mut self, cursors: &mut [Cursor<'_>]) -> Result<Option<LogIndex>, StoreError> {
        for (at, cursor) in cursors.iter_mut().enumerate().filter(|(_, it)| it.next.is_none()) {
            match cursor.entries.next().transpose() {
                Ok(next) => cursor.next = next,
                Err(error) if at == OWN => return Err(error),
                Err(error) => self.reject(at, Unused::unreadable(&error)),
            }
            if cursor.next.is_none() {
                cursor.entries = Box::new(std::iter::empty());
            }
        }
        Ok(cursors.iter().filter_map(|it| Some(it.next.as_ref()?.entry.index)).min())
    }

    fn cells_of(
        &mut self,
        found: &[Option<Located>],
        cursors: &mut [Cursor<'_>],
        layout: Option<&GroupLayout>,
    ) -> Vec<Option<Cell>> {
        let mut cells: Vec<Option<Cell>> = Vec::with_capacity(found.len());
        for ((located, cursor), replica) in found.iter().zip(cursors).zip(&mut self.replicas) {
            let cell = located.as_ref().map(|Located { entry, .. }| {
                let leader = cursor.leader_of(entry, replica, layout);
                let is_equal = |(other, cell): (&Option<Located>, &Option<Cell>)| {
                    cell.as_ref().is_some_and(|it| it.leader == leader)
                        && other.as_ref().is_some_and(|it| are_equal(entry, &it.entry, replica))
                };
                let same_as = found.iter().zip(&cells).position(is_equal).unwrap_or(cells.len());
                Cell { leader, same_as, soundness: Soundness::Sound }
            });
            cells.push(cell);
        }
        cells
    }

    /// Looks for damage in the entries, and for parts of the node's entry that a base does not store.
    fn examine(
        &mut self,
        found: &[Option<Located>],
        cells: &mut [Option<Cell>],
        check: Option<EntryCheck>,
    ) {
        let own = found.get(OWN).and_then(|it| Some(&it.as_ref()?.entry));
        if let Some(Entry { extra, .. }) = own {
            self.has_notes |= !extra.note.is_empty();
            self.time_form = extra.appended_at.instant().map(|it| it.form).or(self.time_form);
        }
        let mut versions = cells.iter().flatten().map(|cell| cell.same_as);
        let first = versions.next();
        let are_different = versions.any(|version| Some(version) != first);
        let majority = if are_different { self.majority(cells).cloned() } else { None };
        let own_format = self.replica(OWN).format();
        for (at, (located, cell)) in found.iter().zip(cells).enumerate() {
            let Some((located, cell)) = located.as_ref().zip(cell.as_mut()) else { continue };
            if own.is_none() || are_different {
                let is_outvoted = majority
                    .as_ref()
                    .is_some_and(|it| it.leader == cell.leader && it.same_as != cell.same_as);
                let soundness = self.replica(at).soundness(located, check, is_outvoted);
                // A mere doubt only decides between two versions.
                if are_different || soundness == Soundness::Broken {
                    cell.soundness = soundness;
                }
            }
            let is_converted = self.replica(at).format() != own_format;
            if is_converted && own.is_some_and(|own| lacks_parts(&located.entry, own)) {
                let why = format!("its format has dropped a part of entry {}", located.entry.index);
                self.reject(at, Unused::new(UnusedKind::Incompatible, why));
            }
        }
    }

    /// A cell that more than half of the `cells` are equal to. A node and its backup have the same damage,
    /// so it takes two different members to outvote the node.
    fn majority<'c>(&self, cells: &'c [Option<Cell>]) -> Option<&'c Cell> {
        let all = || {
            cells
                .iter()
                .zip(&self.replicas)
                .filter_map(|(cell, it)| Some((cell.as_ref()?, it.member)))
        };
        all().map(|(cell, _)| cell).find(|cell| {
            let equal = || all().filter(|(it, _)| it.same_as == cell.same_as);
            let members = BTreeSet::from_iter(equal().filter_map(|(_, member)| member));
            2 * equal().count() > all().count() && (cell.same_as == OWN || members.len() > 1)
        })
    }

    fn add(&mut self, row: Row, cuts: &BTreeSet<LogIndex>) {
        if let Some(last) = self.rows.last_mut()
            && last.range.last().next() == Some(row.range.first())
            && last.cells == row.cells
            && !cuts.contains(&last.range.last())
            && let Some(range) = IndexRange::new(last.range.first(), row.range.last())
        {
            last.range = range;
            last.is_distinctive |= row.is_distinctive;
        } else {
            self.rows.push(row);
        }
    }
}

impl Cursor<'_> {
    /// The leader of the next `entry`. Adds a break to `replica` where the leader changes without proof.
    fn leader_of(
        &mut self,
        entry: &Entry,
        replica: &mut Replica<'_>,
        layout: Option<&GroupLayout>,
    ) -> Leader {
        // Each leader begins with an entry that is no command.
        if let Some((index, leader)) = &mut self.previous
            && index.next() == Some(entry.index)
            && leader.term == entry.term
            && entry.kind == EntryKind::Command
        {
            *index = entry.index;
            return leader.clone();
        }
        let leader = Leader { term: entry.term, node: layout.and_then(|it| it.leader_of(entry)) };
        if let Some((index, earlier)) = self.previous.replace((entry.index, leader.clone()))
            && earlier != leader
        {
            // A gap that is no damage comes from a leader's snapshot, which replaces all earlier entries.
            let gap = between(Some(index), Some(entry.index));
            let follows_snapshot = gap.is_some_and(|gap| !replica.missing.overlaps(gap));
            if follows_snapshot || replica.unverified.overlaps(IndexRange::single(index)) {
                replica.breaks.insert(index);
            }
        }
        leader
    }
}

/// Whether each node writes this entry for itself when the cluster is founded.
fn is_bootstrap(entry: &Entry) -> bool {
    entry.index.0 == 0 || (entry.index.0 == 1 && entry.kind != EntryKind::Command)
}

fn is_distinctive(entry: &Entry) -> bool {
    let has_data = entry.kind == EntryKind::Command && !entry.payload_bytes().is_empty();
    !is_bootstrap(entry) && (has_data || entry.extra.appended_at.instant().is_some())
}

/// `one` is from `replica`.
fn are_equal(one: &Entry, other: &Entry, replica: &Replica<'_>) -> bool {
    has_same_contents(one, other)
        || (is_bootstrap(one) && is_bootstrap(other) && !found_other_clusters(one, other, replica))
}

/// Whether two bootstrap entries have no member in common, although they should. They need not if each node
/// has listed only itself.
fn found_other_clusters(one: &Entry, other: &Entry, replica: &Replica<'_>) -> bool {
    let reader = MembershipReader::new(replica.format(), &replica.remnant.state);
    let Some((one, other)) = reader.read(one).zip(reader.read(other)) else { return false };
    let addresses = BTreeMap::from_iter(other.servers.iter().map(|it| (&it.id, &it.address)));
    let shares_id = one.servers.iter().any(|it| addresses.contains_key(&it.id));
    let shares_member = one.servers.iter().any(|it| addresses.get(&it.id) == Some(&&it.address));
    !shares_member && (shares_id || one.servers.len().min(other.servers.len()) > 1)
}

/// Whether `entry` is what a conversion with a loss has left of `whole`.
fn lacks_parts(entry: &Entry, whole: &Entry) -> bool {
    let lacks_note = entry.extra.note.is_empty() && !whole.extra.note.is_empty();
    let lacks_kind = entry.kind == EntryKind::Unknown && whole.kind != EntryKind::Unknown;
    (lacks_note || lacks_kind || entry.extensions_bytes() != whole.extensions_bytes())
        && entry.term == whole.term
        && entry.payload_bytes() == whole.payload_bytes()
}
