//! Reads the replicas of a group side by side, and records where they agree.
//!
//! The table has a column for each replica, and a row for each range of indexes in which the
//! replicas relate to each other in the same way. So it grows with the terms and the holes, not with
//! the entries. While it is read, a base is rejected if it cannot be read, or if a conversion has
//! dropped parts of its entries. All bases are rejected if the table becomes too large.

use std::collections::{BTreeMap, BTreeSet};

use raftlog_model::event::{Meter, Observer};
use raftlog_model::{
    Candidate, Dialect, Entry, EntryKind, IndexRange, LogId, LogIndex, Term, TimeForm,
};
use raftlog_store::embedded::GroupLayout;
use raftlog_store::relation::has_same_contents;
use raftlog_store::servers::{EntryCheck, Soundness};
use raftlog_store::{Entries, Located, StoreError};

use crate::decode::order::Digests;
use crate::node::MembershipReader;
use crate::repair::bases::replica::{OWN, Replica};
use crate::repair::bases::{Unused, UnusedKind};
use crate::repair::ranges::{IndexSet, between};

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
    /// The first replica with equal entries, which may be this one. Two cells of a row have equal
    /// entries if this field is equal.
    pub same_as: usize,
    /// As `same_as`, also for entries that may differ only in their order. The two fields differ only where
    /// an entry is unverified, so that the verified one is preferred.
    pub alike_as: usize,
    /// Checked only where the node lacks the entries, or the replicas differ.
    pub soundness: Soundness,
}

/// Consecutive indexes at which the replicas relate to each other in the same way.
pub(super) struct Row {
    pub range: IndexRange,
    cells: Vec<Option<Cell>>,
    /// Whether two clusters are unlikely to agree here. Unrelated clusters do agree on the empty
    /// entries of new leaders, for example.
    pub is_distinctive: bool,
    /// The pairs of replicas, the later one first, whose distinctive entries here all differ in an order that
    /// may mean nothing.
    unconfirmed: Vec<(usize, usize)>,
}

impl Row {
    /// Whether it shows that two replicas with equal entries here have one history.
    pub fn confirms(&self, one: usize, other: usize) -> bool {
        self.is_distinctive && !self.unconfirmed.contains(&(one.max(other), one.min(other)))
    }

    pub fn cell(&self, replica: usize) -> Option<&Cell> {
        self.cells.get(replica)?.as_ref()
    }
}

pub(super) struct Table<'s> {
    pub replicas: Vec<Replica<'s>>,
    /// In ascending order.
    pub rows: Vec<Row>,
    /// The bases that must not be used, by their positions, with the reason for each.
    pub rejections: BTreeMap<usize, Unused>,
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
        let layout = replicas.iter().find_map(|replica| GroupLayout::of(&replica.remnant.state));
        let dialect = replicas.first().and_then(Replica::dialect_of_own_order);
        let mut cursors = Vec::new();
        for replica in &replicas {
            cuts.extend(&replica.breaks);
            cuts.extend(replica.remnant.state.hard.commit);
            for range in &replica.unverified.0 {
                cuts.extend(range.first().previous());
                cuts.insert(range.last());
            }
            // `advance` handles an error in opening the entries like an error in reading them.
            let entries = replica.reader.entries();
            let entries = entries.unwrap_or_else(|error| Box::new(std::iter::once(Err(error))));
            cursors.push(Cursor { entries, next: None, previous: None });
        }
        let mut table = Table {
            replicas,
            rows: Vec::new(),
            rejections: BTreeMap::new(),
            time_form: None,
            has_notes: false,
        };
        while let Some(index) = table.advance(&mut cursors)? {
            let found = Vec::from_iter(
                cursors
                    .iter_mut()
                    .map(|cursor| cursor.next.take_if(|next| next.entry.index == index)),
            );
            let entries = found.iter().flatten().map(|located| &located.entry);
            let bytes = entries.clone().map(|entry| entry.payload_bytes().len() as u64).sum();
            meter.entry(bytes, observer).map_err(|_| StoreError::Stopped)?;
            let mut cells = table.cells_of(&found, &mut cursors, layout.as_ref());
            let mut unconfirmed = Vec::new();
            if let Some(dialect) = dialect {
                unconfirmed = table.join_reordered(dialect, index, &found, &mut cells);
            }
            table.examine(&found, &mut cells, check);
            let is_distinctive = entries.clone().all(is_distinctive);
            let range = IndexRange::single(index);
            table.add(Row { range, cells, is_distinctive, unconfirmed }, &cuts);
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
        (OWN + 1..self.replicas.len()).filter(|base| !self.rejections.contains_key(base)).collect()
    }

    #[allow(clippy::indexing_slicing, reason = "every position is that of a replica")]
    pub fn replica(&self, at: usize) -> &Replica<'s> {
        &self.replicas[at]
    }

    /// The node's replica.
    pub fn own(&self) -> &Replica<'s> {
        self.replica(OWN)
    }

    /// If `base` is already rejected, the first reason is kept.
    pub fn reject(&mut self, base: usize, why: Unused) {
        self.rejections.entry(base).or_insert(why);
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

    pub fn last_term(&self, replica: usize) -> Option<Term> {
        Some(self.end_of(replica)?.0)
    }

    pub fn last_index(&self, replica: usize) -> Option<LogIndex> {
        Some(self.end_of(replica)?.1)
    }

    /// Reads ahead in each replica, and returns the lowest unread index.
    fn advance(&mut self, cursors: &mut [Cursor<'_>]) -> Result<Option<LogIndex>, StoreError> {
        for (at, cursor) in
            cursors.iter_mut().enumerate().filter(|(_, cursor)| cursor.next.is_none())
        {
            match cursor.entries.next().transpose() {
                Ok(next) => cursor.next = next,
                Err(error) if at == OWN => return Err(error),
                Err(error) => self.reject(at, Unused::unreadable(&error)),
            }
            if cursor.next.is_none() {
                // Do not read this replica again after its end or an error.
                cursor.entries = Box::new(std::iter::empty());
            }
        }
        Ok(cursors.iter().filter_map(|cursor| Some(cursor.next.as_ref()?.entry.index)).min())
    }

    /// Compares the entries that the replicas have at one index.
    fn cells_of(
        &mut self,
        found: &[Option<Located>],
        cursors: &mut [Cursor<'_>],
        layout: Option<&GroupLayout>,
    ) -> Vec<Option<Cell>> {
        let mut cells: Vec<Option<Cell>> = Vec::with_capacity(found.len());
        for ((located, cursor), replica) in found.iter().zip(cursors).zip(&mut self.replicas) {
            let Some(Located { entry, .. }) = located else {
                cells.push(None);
                continue;
            };
            let leader = cursor.leader_of(entry, replica, layout);
            let first_equal = found.iter().zip(&cells).position(|(other, cell)| {
                cell.as_ref().is_some_and(|cell| cell.leader == leader)
                    && other.as_ref().is_some_and(|other| are_equal(entry, &other.entry, replica))
            });
            let same_as = first_equal.unwrap_or(cells.len());
            cells.push(Some(Cell {
                leader,
                same_as,
                alike_as: same_as,
                soundness: Soundness::Sound,
            }));
        }
        cells
    }

    /// Lets the entries at `index` count as equal if they differ only in their order. Returns the pairs of
    /// replicas for which only the application could confirm that.
    fn join_reordered(
        &self,
        dialect: Dialect,
        index: LogIndex,
        found: &[Option<Located>],
        cells: &mut [Option<Cell>],
    ) -> Vec<(usize, usize)> {
        let mut unconfirmed = Vec::new();
        if cells.iter().flatten().map(|cell| cell.same_as).is_sorted_by(|a, b| a == b) {
            return unconfirmed;
        }
        let are_verified = !self.replicas.iter().any(|replica| replica.unverified.contains(index));
        let mut earlier: Vec<(usize, Cell, Digests)> = Vec::new();
        for (at, (located, cell)) in found.iter().zip(cells).enumerate() {
            let (Some(Located { entry, .. }), Some(cell)) = (located, cell) else { continue };
            let digests = Digests::of(dialect, entry.kind, entry.payload_bytes());
            for (other, known, known_digests) in &earlier {
                if known.leader != cell.leader || known_digests.parts != digests.parts {
                    continue;
                }
                let is_equal = known_digests.value == digests.value;
                cell.alike_as = known.alike_as;
                if is_equal || are_verified {
                    cell.same_as = known.same_as;
                }
                if !is_equal {
                    unconfirmed.push((at, *other));
                }
            }
            earlier.push((at, cell.clone(), digests));
        }
        unconfirmed
    }

    /// Looks for damage in the entries, and for parts of the node's entry that a base does not store.
    fn examine(
        &mut self,
        found: &[Option<Located>],
        cells: &mut [Option<Cell>],
        check: Option<EntryCheck>,
    ) {
        let own = found.get(OWN).and_then(|own| Some(&own.as_ref()?.entry));
        if let Some(Entry { extra, .. }) = own {
            self.has_notes |= !extra.note.is_empty();
            self.time_form = extra.appended_at.instant().map(|time| time.form).or(self.time_form);
        }
        let mut versions = cells.iter().flatten().map(|cell| cell.same_as);
        let first = versions.next();
        let are_different = versions.any(|version| Some(version) != first);
        let majority = if are_different { self.majority(cells).cloned() } else { None };
        let own_format = self.own().format();
        for (at, (located, cell)) in found.iter().zip(cells).enumerate() {
            let Some((located, cell)) = located.as_ref().zip(cell.as_mut()) else { continue };
            if own.is_none() || are_different {
                let is_outvoted = majority.as_ref().is_some_and(|winner| {
                    winner.leader == cell.leader && winner.same_as != cell.same_as
                });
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
        let copies = cells.iter().zip(&self.replicas);
        let copies = copies.filter_map(|(cell, replica)| Some((cell.as_ref()?, replica.member)));
        for (cell, _) in copies.clone() {
            let equal = copies.clone().filter(|(other, _)| other.same_as == cell.same_as);
            let members = BTreeSet::from_iter(equal.clone().filter_map(|(_, member)| member));
            let is_majority = 2 * equal.count() > copies.clone().count();
            if is_majority && (cell.same_as == OWN || members.len() > 1) {
                return Some(cell);
            }
        }
        None
    }

    /// Extends the last row by `row` if they are alike, and otherwise appends `row`.
    fn add(&mut self, row: Row, cuts: &BTreeSet<LogIndex>) {
        if let Some(last) = self.rows.last_mut()
            && last.range.last().next() == Some(row.range.first())
            && last.cells == row.cells
            && !cuts.contains(&last.range.last())
            && let Some(range) = IndexRange::new(last.range.first(), row.range.last())
        {
            last.range = range;
            if !last.is_distinctive {
                last.unconfirmed = row.unconfirmed;
            } else if row.is_distinctive {
                last.unconfirmed.retain(|pair| row.unconfirmed.contains(pair));
            }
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
        // Each leader begins with an entry that is not a command. So a command that directly
        // follows an entry of the same term has the same leader.
        if let Some((index, leader)) = &mut self.previous
            && index.next() == Some(entry.index)
            && leader.term == entry.term
            && entry.kind == EntryKind::Command
        {
            *index = entry.index;
            return leader.clone();
        }
        let leader =
            Leader { term: entry.term, node: layout.and_then(|layout| layout.leader_of(entry)) };
        if let Some((index, earlier)) = self.previous.replace((entry.index, leader.clone()))
            && earlier != leader
        {
            // A gap that is not damage comes from a leader's snapshot, which replaces all earlier entries.
            let gap = between(Some(index), Some(entry.index));
            let follows_snapshot = gap.is_some_and(|gap| !replica.missing.overlaps(gap));
            if follows_snapshot || replica.unverified.contains(index) {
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

/// See [`Row::is_distinctive`].
fn is_distinctive(entry: &Entry) -> bool {
    let has_data = entry.kind == EntryKind::Command && !entry.payload_bytes().is_empty();
    !is_bootstrap(entry) && (has_data || entry.extra.appended_at.instant().is_some())
}

/// Whether two entries count as the same. Bootstrap entries may differ between the nodes of one
/// cluster. `one` is from `replica`.
fn are_equal(one: &Entry, other: &Entry, replica: &Replica<'_>) -> bool {
    has_same_contents(one, other)
        || (is_bootstrap(one)
            && is_bootstrap(other)
            && !are_of_different_clusters(one, other, replica))
}

/// Whether two bootstrap entries have no member in common, although they should. They need not have
/// one if a node has listed only itself.
fn are_of_different_clusters(one: &Entry, other: &Entry, replica: &Replica<'_>) -> bool {
    let reader = MembershipReader::new(replica.format(), &replica.remnant.state);
    let Some((one, other)) = reader.read(one).zip(reader.read(other)) else { return false };
    let addresses =
        BTreeMap::from_iter(other.servers.iter().map(|server| (&server.id, &server.address)));
    let shares_id = one.servers.iter().any(|server| addresses.contains_key(&server.id));
    let shares_member =
        one.servers.iter().any(|server| addresses.get(&server.id) == Some(&&server.address));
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
