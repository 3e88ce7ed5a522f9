//! Turns the pieces of one group into its part of the new log, and says what that still lacks.
//!
//! 1. Only entries that the node has, or may have had, are kept. Purged entries do not come back.
//!    A format that cannot store holes keeps a single run of them.
//! 2. The losses are computed again for the kept entries: the holes, the open ends, and the entries
//!    that remain unchecked.
//! 3. The completed group is used only if it is better than the salvage alone.
//! 4. Each base is credited with the entries that it has supplied or confirmed, or gets the reason
//!    why it was of no help.

use raftlog_model::{Code, FaultKind, Finding, IndexRange, LogIndex, Severity};
use raftlog_store::open::profile;
use raftlog_store::salvage::{Salvage, Salvaged, StateOrigin, usable_run};
use raftlog_store::servers::libraries::with_known_commit;
use raftlog_store::{Profile, StoreError};

use crate::repair::bases::completed::merge::Merge;
use crate::repair::bases::completed::{Completion, state};
use crate::repair::bases::proof::{Piece, Trust};
use crate::repair::bases::replica::{OWN, Replica};
use crate::repair::bases::table::Table;
use crate::repair::bases::tail::End;
use crate::repair::bases::{BaseUse, Unused, UnusedKind};
use crate::repair::ranges::{IndexSet, after, between};
use crate::repair::revised::{Revised, RevisedGroup};
use crate::repair::{HOLES_MAX, Job};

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
    /// The indexes of `pieces`.
    kept: IndexSet,
}

impl<'s, 't> Completed<'s, 't> {
    pub fn new(
        job: &Job<'s>,
        table: &'t Table<'s>,
        end: &'t End,
        proven: Vec<Piece>,
    ) -> Result<Completed<'s, 't>, StoreError> {
        let format = job.salvage.format();
        let target =
            profile(format, &job.sink_options()).ok_or_else(|| StoreError::Unsupported {
                path: job.target.path().to_owned(),
                what: format!("raftlog cannot write the entries of a base in {format}"),
                next_step: "leave out --base".to_owned(),
            })?;
        let mut completed = Completed {
            salvage: job.salvage,
            target,
            table,
            own: table.own(),
            end,
            readable: table.indexes_of(OWN),
            wanted: IndexSet::default(),
            pieces: proven,
            kept: IndexSet::default(),
        };
        completed.wanted = completed.wanted();
        completed.keep_only(&completed.wanted.clone());
        if !completed.holds_holes() {
            completed.keep_only(&IndexSet::from_iter(completed.best_run()));
        }
        Ok(completed)
    }

    fn holds_holes(&self) -> bool {
        self.target.holds.holes && !self.salvage.is_copied()
    }

    /// The indexes that the node has purged, and that must not come back.
    fn purged(&self) -> IndexSet {
        let Some(last) = self.own.remnant.state.compacted else { return IndexSet::default() };
        let purged = IndexSet::from_iter(IndexRange::new(LogIndex(0), last.index));
        // An application may record a purge before it deletes the entries.
        if self.holds_holes() { purged.without(&self.readable) } else { purged }
    }

    /// Computes the field of the same name.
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

    /// The run that continues the snapshot, unless the format has preferred a later one.
    fn best_run(&self) -> Option<IndexRange> {
        let usable = usable_run(&self.kept.0, self.end.covered);
        // The run that the format would keep without a base.
        let alone = self.salvage.state(self.own.group()).bounds;
        let preferred =
            self.kept.0.iter().find(|run| alone.is_some_and(|alone| run.contains(alone.first())));
        usable.into_iter().chain(preferred.copied()).max_by_key(|run| run.last())
    }

    /// The pieces that come from a base.
    fn taken(&self) -> impl Iterator<Item = &Piece> {
        self.pieces.iter().filter(|piece| piece.replica != OWN)
    }

    /// Whether the entries in `range` are committed, or no longer matter.
    fn is_certain(&self, range: IndexRange) -> bool {
        Some(range.last()) <= self.end.covered.max(self.own.remnant.certain_to)
    }

    /// Whether `piece` is only assumed, or has neither a checksum nor a second copy to confirm it.
    fn is_unchecked(&self, piece: &Piece) -> bool {
        let is_unverified = self.table.replica(piece.replica).unverified.overlaps(piece.range);
        let is_assumed = piece.trust < Trust::Proven
            && !self.is_certain(piece.range)
            && (piece.replica != OWN || self.was_in_doubt(piece.range));
        is_assumed || (is_unverified && piece.witness.is_none())
    }

    /// Whether the node alone cannot confirm its entries in `range`.
    fn was_in_doubt(&self, range: IndexRange) -> bool {
        let may_be_replaced = Some(&range.last()) <= self.own.remnant.breaks.last();
        (may_be_replaced && !self.is_certain(range)) || self.own.unverified.overlaps(range)
    }

    /// What the completed group still lacks.
    fn salvaged(&self) -> Salvaged {
        let Completed { table, own, end, kept, readable, .. } = self;
        let mut salvaged = own.remnant.salvaged.clone();
        let mut existed = [readable.0.as_slice(), &own.missing.0].concat();
        if !self.holds_holes() {
            let first = readable.first().into_iter().chain(kept.first()).min();
            // Every index up to the known end counts, because only one run is kept.
            if let Some(first) = first
                && let Some(last) = end.known
            {
                existed.extend(IndexRange::new(first, last));
            }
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
        // A fault is resolved if its entry is replaced, or if the log now reaches the applied entry.
        salvaged.odd.retain(|fault| {
            let is_reached = fault.code == Code::STATE_MISMATCH
                && fault.index.is_some_and(|applied| Some(applied) <= kept.last());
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

    /// Whether the node's last entry is replaced by that of another leader.
    fn replaces_tail(&self) -> bool {
        let Some((term, last)) = self.table.end_of(OWN) else { return false };
        self.taken().any(|piece| piece.range.contains(last) && piece.term != term)
    }

    /// The readable entries of the node that are replaced by those of a base.
    fn replaced(&self) -> IndexSet {
        self.taken().flat_map(|piece| self.readable.within(piece.range)).collect()
    }

    /// Whether no entry can have preceded the first one.
    fn has_beginning(&self) -> bool {
        let Some(first) = self.pieces.first() else { return false };
        let index = first.range.first();
        let replica = self.table.replica(first.replica);
        // Some logs begin with entry 0, so entry 1 is the first only if its replica has lost none.
        let is_first_of_all = index == LogIndex(1) && !replica.remnant.salvaged.open_begin;
        is_first_of_all || index.previous() == self.own.remnant.state.compacted.map(|id| id.index)
    }

    /// Whether the group is known to lack nothing, or has all that its bases have.
    fn is_caught_up(&self, salvaged: &Salvaged) -> bool {
        if salvaged.open_end.is_none() && salvaged.state <= StateOrigin::Unproven {
            return true;
        }
        let bases = self.table.bases();
        !bases.is_empty()
            && !bases.iter().any(|base| self.is_ahead(*base))
            && !self.has_disputed_tail(&bases)
            && !state::has_outdated_key(self.table)
    }

    /// Whether `base` knows of a later entry or term than the new log, or diverges from the node.
    fn is_ahead(&self, base: usize) -> bool {
        let table = self.table;
        let Replica { remnant, missing, .. } = table.replica(base);
        let covered = remnant.state.covered_id().map(|id| id.index);
        let committed = remnant.state.hard.commit.filter(|commit| *commit > LogIndex(0));
        let last_known = table.last_index(base).max(covered).max(committed).max(missing.last());
        last_known > self.last_covered()
            || table.last_term(base) > self.own.remnant.state.hard.term
            || table.kinship(OWN, base).diverged > 0
    }

    /// The last entry that the new log or a snapshot has.
    fn last_covered(&self) -> Option<LogIndex> {
        self.kept.last().max(self.end.covered)
    }

    /// Whether two bases continue the node's log with entries of different leaders.
    fn has_disputed_tail(&self, bases: &[usize]) -> bool {
        let mut tail =
            self.table.rows.iter().filter(|row| Some(row.range.last()) > self.end.readable);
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
        // A salvage that creates the new store itself writes a log only from its snapshot on.
        let begin = self.end.covered.unwrap_or_default().next();
        let begins_late = self.salvage.is_copied() && self.kept.first() > begin;
        has_more
            && !begins_late
            && self.own.remnant.obstacle.is_none()
            && !self.table.bases().is_empty()
    }

    /// Applies rules 2 to 4.
    pub fn add_to(self, completion: &mut Completion<'s>) {
        let salvaged = self.salvaged();
        let alone = self.salvage.salvaged(self.own.group());
        let is_used = self.improves_on(&salvaged, alone);
        let result = if is_used { &salvaged } else { alone };
        completion.coverage.is_caught_up &= self.is_caught_up(&salvaged);
        for (at, replica) in self.table.replicas.iter().enumerate() {
            let Some(used) = replica.base.and_then(|base| completion.uses.get_mut(base)) else {
                continue;
            };
            if is_used {
                self.account_for(at, used);
            }
            if let Some(unused) = self.why_unused(at, result, is_used) {
                used.pass_over(unused);
            }
        }
        if is_used {
            self.revise(salvaged, &mut completion.revised);
        }
    }

    /// Puts the completed group into the new salvage.
    fn revise(self, salvaged: Salvaged, revised: &mut Revised<'s>) {
        let replaced = self.replaced();
        revised.left_out.retain(|fault| !is_about(fault, &replaced));
        if let Some(purged) = self.purged().last()
            && self.readable.first().is_some_and(|first| first <= purged)
        {
            let found = format!(
                "the entries up to {purged} are not copied, because a snapshot covers them"
            );
            revised.left_out.push(note(Code::STRAY_FILES, found).as_severity(Severity::Info));
        }
        if self.own.remnant.applied <= self.last_covered() {
            revised.outrun = None;
        }
        let mut state = self.own.remnant.state.clone();
        state.bounds = self.kept.bounds();
        self.salvage.fit_to_bounds(&mut state);
        // The node may have lost its newest commit index together with the entries.
        let may_lack_commit = salvaged.state != StateOrigin::Newest || self.end.is_open;
        if may_lack_commit && let Some(commit) = self.committed_by_bases() {
            state = with_known_commit(&state, commit).unwrap_or(state);
        }
        let merge = Merge::new(self.table, self.pieces, self.target);
        let entries = Box::new(move || merge.entries());
        revised.groups.insert(self.own.group().clone(), RevisedGroup { state, salvaged, entries });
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

    /// Records the entries that `replica` has supplied or confirmed.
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

    /// Why `replica` does not supply what the group still lacks; `None` if the group lacks
    /// nothing, or if the replica has entries that were taken and nothing more to offer. `salvaged`
    /// describes the group as it is written, and `is_used` says whether that is the completed group.
    fn why_unused(&self, replica: usize, salvaged: &Salvaged, is_used: bool) -> Option<Unused> {
        if let Some(rejection) = self.table.rejections.get(&replica) {
            return Some(rejection.clone());
        }
        if let Some(obstacle) = self.own.remnant.obstacle {
            return Some(Unused::new(UnusedKind::Incompatible, obstacle));
        }
        let lacks_entries = !salvaged.missing.is_empty()
            || salvaged.open_begin
            || (self.end.is_open && !self.is_caught_up(salvaged));
        if !lacks_entries {
            let why = "it does not prove the entries that are unchecked";
            return (salvaged.unchecked > 0).then(|| Unused::new(UnusedKind::Unproven, why));
        }
        let lacking = self.wanted.without(&self.readable).without(&self.kept);
        let offered = self.table.indexes_of(replica);
        let mut candidates = offered.0.iter().flat_map(|range| lacking.within(*range));
        if let Some(range) = candidates.find(|range| range.first() <= self.end.limit()) {
            let why =
                format!("nothing proves that its {} can continue the node's log", range.words());
            return Some(Unused::new(UnusedKind::Unproven, why));
        }
        if is_used && self.taken().any(|piece| offered.overlaps(piece.range)) {
            return None;
        }
        let end =
            offered.last().map(|last| format!(", and ends at entry {last}")).unwrap_or_default();
        Some(Unused::new(UnusedKind::NoEntries, format!("it has none of the missing entries{end}")))
    }
}

fn is_about(fault: &Finding, entries: &IndexSet) -> bool {
    fault.index.is_some_and(|index| entries.contains(index))
}

fn note(code: Code, found: String) -> Finding {
    Finding::new(code, FaultKind::Note { found })
}
