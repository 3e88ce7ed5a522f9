//! Turns the pieces of one group into its part of the new log, and says what that still lacks.

use crate::model::{Code, FaultKind, Finding, IndexRange, LogIndex, Severity};
use crate::repair::bases::completed::merge::Merge;
use crate::repair::bases::completed::{Completion, state};
use crate::repair::bases::proof::{Piece, Trust};
use crate::repair::bases::ranges::{IndexSet, after, between};
use crate::repair::bases::replica::{OWN, Replica};
use crate::repair::bases::table::Table;
use crate::repair::bases::tail::End;
use crate::repair::bases::{BaseUse, Unused, UnusedKind};
use crate::repair::revised::RevisedGroup;
use crate::repair::{HOLES_MAX, Job};
use crate::store::open::profile;
use crate::store::salvage::{Salvage, Salvaged, StateOrigin, usable_run};
use crate::store::servers::libraries::with_known_commit;
use crate::store::{Profile, StoreError};

pub(super) struct Completed<'s, 't> {
    salvage: &'s dyn Salvage,
    target: &'static Profile,
    table: &'t Table<'s>,
    own: &'t Replica<'s>,
    end: &'t End,
    /// The indexes of the node's readable entries.
    readable: IndexSet,
    /// The indexes at which the node has or may have had an entry.
    wanted: IndexSet,
    /// The entries of the new log.
    pieces: Vec<Piece>,
    kept: IndexSet,
}

impl<'s, 't> Completed<'s, 't> {
    pub fn new(
        job: &Job<'s>,
        table: &'t Table<'s>,
        end: &'t End,
        proven: Vec<Piece>,
    ) -> Result<Completed<'s, 't>, StoreError> {
        let (salvage, format) = (job.salvage, job.salvage.format());
        let target =
            profile(format, &job.sink_options()).ok_or_else(|| StoreError::Unsupported {
                path: job.target.path().to_owned(),
                what: format!("raftlog cannot write the entries of a base in {format}"),
                next_step: "leave out --base".to_owned(),
            })?;
        let mut completed = Completed {
            salvage,
            target,
            table,
            own: table.replica(OWN),
            end,
            readable: table.indexes_of(OWN),
            wanted: IndexSet::default(),
            pieces: proven,
            kept: IndexSet::default(),
        };
        completed.wanted = completed.wanted();
        completed.keep_only(&completed.wanted.clone());
        if !completed.holds_holes() {
            completed.keep_only(&completed.best_run().into_iter().collect());
        }
        Ok(completed)
    }

    fn holds_holes(&self) -> bool {
        self.target.holds.holes && !self.salvage.is_copied()
    }

    /// The indexes that the node has purged, and that must not come back.
    fn purged(&self) -> IndexSet {
        let last = self.own.remnant.state.compacted.map(|id| id.index);
        let purged: IndexSet =
            last.and_then(|it| IndexRange::new(LogIndex(0), it)).into_iter().collect();
        // An application may record a purge before it deletes the entries.
        if self.holds_holes() { purged.without(&self.readable) } else { purged }
    }

    fn wanted(&self) -> IndexSet {
        let Replica { remnant, missing, .. } = self.own;
        let first = self.readable.first().or(missing.first());
        let mut wanted = [self.readable.0.as_slice(), &missing.0].concat();
        // A gap that a snapshot covers is no loss, and neither is a beginning that the server has trimmed.
        let trimmed = if remnant.state.compacted.is_some() { None } else { first };
        wanted.extend(after(self.end.covered.max(trimmed)));
        wanted.extend(self.readable.last().and_then(|last| after(Some(last))));
        if remnant.salvaged.dropped_total > 0 {
            wanted.extend(between(first, self.readable.last()));
        }
        if remnant.salvaged.open_begin {
            wanted.extend(between(None, first));
        }
        IndexSet::from_iter(wanted).without(&self.purged())
    }

    fn keep_only(&mut self, indexes: &IndexSet) {
        let parts =
            |piece: Piece| indexes.within(piece.range).map(move |range| Piece { range, ..piece });
        self.pieces = self.pieces.iter().copied().flat_map(parts).collect();
        self.kept = self.pieces.iter().map(|piece| piece.range).collect();
    }

    /// What the result would have without a base, if its format cannot store holes.
    fn kept_alone(&self) -> Option<IndexRange> {
        self.salvage.state(self.own.group()).bounds
    }

    /// The run that continues the snapshot, unless the format has preferred a later one.
    fn best_run(&self) -> Option<IndexRange> {
        let usable = usable_run(&self.kept.0, self.end.covered);
        let alone = self.kept_alone();
        let preferred =
            self.kept.0.iter().find(|run| alone.is_some_and(|it| run.contains(it.first())));
        usable.into_iter().chain(preferred.copied()).max_by_key(|run| run.last())
    }

    fn taken(&self) -> impl Iterator<Item = &Piece> {
        self.pieces.iter().filter(|piece| piece.replica != OWN)
    }

    /// Whether the entries in `range` are committed, or no longer matter.
    fn is_certain(&self, range: IndexRange) -> bool {
        Some(range.last()) <= self.end.covered.max(self.own.remnant.certain_to)
    }

    fn is_unchecked(&self, piece: &Piece) -> bool {
        let is_unverified = self.table.replica(piece.replica).unverified.overlaps(piece.range);
        let is_assumed = piece.trust < Trust::Proven
            && !self.is_certain(piece.range)
            && (piece.replica != OWN || self.was_in_doubt(piece.range));
        is_assumed || (is_unverified && piece.witness.is_none())
    }

    /// Whether the node alone cannot vouch for its entries in `range`.
    fn was_in_doubt(&self, range: IndexRange) -> bool {
        let may_be_replaced = Some(&range.last()) <= self.own.remnant.breaks.last();
        (may_be_replaced && !self.is_certain(range)) || self.own.unverified.overlaps(range)
    }

    fn salvaged(&self) -> Salvaged {
        let Completed { table, own, end, kept, readable, .. } = self;
        let mut salvaged = own.remnant.salvaged.clone();
        let mut existed = [readable.0.as_slice(), &own.missing.0].concat();
        if !self.holds_holes() {
            let first = readable.first().into_iter().chain(kept.first()).min();
            existed.extend(
                first.zip(end.known).and_then(|(first, last)| IndexRange::new(first, last)),
            );
        }
        salvaged.missing = IndexSet::from_iter(existed).without(&self.purged()).without(kept).0;
        let has_unproven_tail =
            (kept.last() > end.readable && !end.is_determined(table)) || self.replaces_tail();
        if has_unproven_tail || salvaged.open_end.is_some() {
            salvaged.open_end = Some(kept.last());
        }
        salvaged.open_begin &= !self.has_beginning();
        let unchecked = self.pieces.iter().filter(|piece| self.is_unchecked(piece));
        salvaged.unchecked = unchecked.map(|piece| piece.range.count()).sum();
        if salvaged.missing.is_empty() {
            salvaged.unproven = 0;
        }
        salvaged.state = state::origin(table, &salvaged, self.salvage.salvaged(own.group()).state);
        let replaced = self.replaced();
        salvaged.odd.retain(|fault| {
            let is_reached = fault.code == Code::STATE_MISMATCH
                && fault.index.is_some_and(|it| Some(it) <= kept.last());
            !is_reached && !is_about(fault, &replaced)
        });
        let indexes = replaced.0.iter().flat_map(|range| range.first().0..=range.last().0);
        for index in indexes.take(HOLES_MAX) {
            let fault =
                note(Code::DAMAGE, "the node's copy of an entry is damaged or outdated".to_owned());
            salvaged.add_dropped(fault.at_index(LogIndex(index)).in_group(own.group()));
        }
        salvaged
    }

    /// Whether the node's last entry gives way to that of another leader.
    fn replaces_tail(&self) -> bool {
        let Some((term, last)) = self.table.end_of(OWN) else { return false };
        self.taken().any(|piece| piece.range.contains(last) && piece.term != term)
    }

    /// The readable entries of the node that give way to those of a base.
    fn replaced(&self) -> IndexSet {
        self.taken().flat_map(|piece| self.readable.within(piece.range)).collect()
    }

    /// Whether no entry can have preceded the first one.
    fn has_beginning(&self) -> bool {
        let Some(first) = self.pieces.first() else { return false };
        let (index, replica) = (first.range.first(), self.table.replica(first.replica));
        // Some logs begin with entry 0.
        let is_first_of_all = index == LogIndex(1) && !replica.remnant.salvaged.open_begin;
        is_first_of_all || index.previous() == self.own.remnant.state.compacted.map(|id| id.index)
    }

    /// Whether the group is known to lack nothing, or has all that its bases have.
    fn is_level(&self, salvaged: &Salvaged) -> bool {
        let (table, bases) = (self.table, self.table.bases());
        let last = self.kept.last().max(self.end.covered);
        let is_ahead = |base: &usize| {
            let (term, index) = table.end_of(*base).unzip();
            let Replica { remnant, missing, .. } = table.replica(*base);
            let covered = remnant.state.covered_id().map(|id| id.index);
            let committed = remnant.state.hard.commit.filter(|it| *it > LogIndex(0));
            index.max(covered).max(committed).max(missing.last()) > last
                || term > self.own.remnant.state.hard.term
                || table.kinship(OWN, *base).diverged > 0
        };
        let is_complete = salvaged.open_end.is_none() && salvaged.state <= StateOrigin::Unproven;
        let has_all_of_bases = !bases.is_empty()
            && !bases.iter().any(is_ahead)
            && !self.has_disputed_tail(&bases)
            && !state::has_outdated_key(table);
        is_complete || has_all_of_bases
    }

    /// Whether two bases continue the node's log with entries of different leaders.
    fn has_disputed_tail(&self, bases: &[usize]) -> bool {
        let mut tail =
            self.table.rows.iter().filter(|it| Some(it.range.last()) > self.end.readable);
        tail.any(|row| {
            let mut leaders = bases.iter().filter_map(|at| Some(&row.cell(*at)?.leader));
            leaders.next().is_some_and(|first| leaders.any(|other| other != first))
        })
    }

    /// Whether the group has more than its salvage alone, which is described by `alone`.
    fn improves_on(&self, salvaged: &Salvaged, alone: &Salvaged) -> bool {
        let has_more = self.taken().next().is_some()
            || salvaged.unchecked < alone.unchecked
            || (salvaged.missing.is_empty()
                && (!alone.missing.is_empty() || salvaged.state < alone.state));
        // Such a format writes a log only from its snapshot on.
        let begin = self.end.covered.unwrap_or_default().next();
        let begins_late = self.salvage.is_copied() && self.kept.first() > begin;
        has_more
            && !begins_late
            && self.own.remnant.obstacle.is_none()
            && !self.table.bases().is_empty()
    }

    pub fn add_to(self, completion: &mut Completion<'s>) {
        let (salvaged, group) = (self.salvaged(), self.own.group());
        let is_used = self.improves_on(&salvaged, self.salvage.salvaged(group));
        completion.coverage.is_level &= self.is_level(&salvaged);
        for (at, replica) in self.table.replicas.iter().enumerate() {
            let Some(used) = replica.base.and_then(|base| completion.uses.get_mut(base)) else {
                continue;
            };
            if is_used {
                self.account_for(at, used);
            }
            if let Some(unused) = self.why_unused(at, &salvaged, is_used) {
                used.pass_over(unused);
            }
        }
        if !is_used {
            return;
        }
        let (revised, replaced) = (&mut completion.revised, self.replaced());
        revised.left_out.retain(|fault| !is_about(fault, &replaced));
        if let Some(purged) = self
            .purged()
            .last()
            .filter(|it| self.readable.first().is_some_and(|first| first <= *it))
        {
            let found = format!(
                "the entries up to {purged} are not copied, because a snapshot covers them"
            );
            revised.left_out.push(note(Code::STRAY_FILES, found).as_severity(Severity::Info));
        }
        if self.own.remnant.applied <= self.kept.last().max(self.end.covered) {
            revised.outrun = None;
        }
        let mut state = self.own.remnant.state.clone();
        state.bounds =
            self.kept.first().zip(self.kept.last()).and_then(|(a, b)| IndexRange::new(a, b));
        self.salvage.fit_to_bounds(&mut state);
        // The node may have lost its newest commit index together with the entries.
        if salvaged.state != StateOrigin::Newest || self.end.is_open {
            let raised =
                self.committed_by_bases().and_then(|commit| with_known_commit(&state, commit));
            state = raised.unwrap_or(state);
        }
        let merge = Merge::new(self.table, self.pieces, self.target);
        let entries = Box::new(move || merge.entries());
        revised.groups.insert(group.clone(), RevisedGroup { state, salvaged, entries });
    }

    /// The last entry of the new log that a base has too, and records as committed.
    fn committed_by_bases(&self) -> Option<LogIndex> {
        let committed_in = |piece: &Piece| {
            let holders = [Some(piece.replica), piece.witness].into_iter().flatten();
            let commit =
                holders.filter_map(|at| self.table.replica(at).remnant.state.hard.commit).max()?;
            (commit >= piece.range.first()).then(|| commit.min(piece.range.last()))
        };
        self.pieces.iter().filter_map(committed_in).max()
    }

    fn account_for(&self, replica: usize, used: &mut BaseUse) {
        for piece in &self.pieces {
            let is_settled = self.was_in_doubt(piece.range) && !self.is_unchecked(piece);
            if piece.replica == replica {
                used.take(self.own.group(), piece.range);
            } else if piece.replica == OWN && piece.witness == Some(replica) && is_settled {
                used.confirm(piece.range);
            }
        }
    }

    /// Why `replica` does not supply what the group still lacks; `None` if it lacks nothing.
    fn why_unused(&self, replica: usize, salvaged: &Salvaged, is_used: bool) -> Option<Unused> {
        if let Some(Some(rejection)) = self.table.rejections.get(replica) {
            return Some(rejection.clone());
        }
        if let Some(obstacle) = self.own.remnant.obstacle {
            return Some(Unused::new(UnusedKind::Incompatible, obstacle));
        }
        let salvaged = if is_used { salvaged } else { self.salvage.salvaged(self.own.group()) };
        let lacks_entries = !salvaged.missing.is_empty()
            || salvaged.open_begin
            || (self.end.is_open && !self.is_level(salvaged));
        if !lacks_entries {
            let why = "it does not prove the entries that are unchecked";
            return (salvaged.unchecked > 0).then(|| Unused::new(UnusedKind::Unproven, why));
        }
        let lacking = self.wanted.without(&self.readable).without(&self.kept);
        let offered = self.table.indexes_of(replica);
        let mut candidates = offered.0.iter().flat_map(|range| lacking.within(*range));
        Some(match candidates.find(|range| range.first() <= self.end.limit()) {
            Some(range) => {
                let why = format!(
                    "nothing proves that its {} can continue the node's log",
                    range.words()
                );
                Unused::new(UnusedKind::Unproven, why)
            }
            None if is_used && self.taken().any(|it| offered.overlaps(it.range)) => return None,
            None => {
                let end = offered
                    .last()
                    .map(|last| format!(", and ends at entry {last}"))
                    .unwrap_or_default();
                Unused::new(
                    UnusedKind::NoEntries,
                    format!("it has none of the missing entries{end}"),
                )
            }
        })
    }
}

fn is_about(fault: &Finding, entries: &IndexSet) -> bool {
    fault.index.is_some_and(|index| entries.overlaps(IndexRange::single(index)))
}

fn note(code: Code, found: String) -> Finding {
    Finding::new(code, FaultKind::Note { found })
}
