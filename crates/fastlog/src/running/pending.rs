//! The state of each group after all accepted batches. A new batch is checked against this state,
//! because the tables lack the batches that readers do not see yet.

use std::collections::BTreeMap;

use crate::error::Refusal;
use crate::format::{BATCH_BYTES_MAX, GroupNo, TooLarge};
use crate::options::Options;
use crate::running::committed::{GroupPosition, RemovedEntries};
use crate::running::stale_tail::{
    LowestCommits, Replacement, Replacements, first_removed, stale_after,
};
use crate::support::group_map::GroupMap;
use crate::support::watermarks::{GroupOps, OpNo, Watermarks};
use crate::tables::batch::{Batch, Change, Effect, GroupExtent};
use crate::tables::groups::Tables;
use crate::write::tail::check_size;
use raftlog_model::{GroupId, HardState, IndexRange, LogIndex};

/// The state of one group after its accepted batches.
#[derive(Clone, Default)]
struct Pending {
    /// Where the group's entries begin and end; `None` if the tables have the current value.
    extent: Option<GroupExtent>,
    /// The hard state; `None` if the tables have the current value.
    hard: Option<HardState>,
    /// The last operation that added, removed or replaced entries.
    entries_op: OpNo,
    /// The last operation that changed the group's name, its snapshot note or one of its stable keys.
    state_op: OpNo,
    /// The last operation that changed the group's term, its vote or one of its stable keys.
    vote_op: OpNo,
    /// The first entry that a failed batch was to replace; see [`stale_tail`](super::stale_tail).
    stale_from: Option<LogIndex>,
}

impl Pending {
    /// Records a change that was checked, and that leaves the group with `extent`.
    fn record(&mut self, change: &Change, extent: GroupExtent, op: OpNo) {
        self.extent = Some(extent);
        match change {
            Change::SetHardState(_) | Change::SetVote(_) | Change::SetCommit(_) => {}
            Change::State { .. } | Change::Name(_) => self.state_op = op,
            Change::Append(_)
            | Change::Truncate(_)
            | Change::Compact { .. }
            | Change::StartAfter(_)
            | Change::Clear
            | Change::Deferred(_)
            | Change::Remove => self.entries_op = op,
        }
    }
}

#[derive(Default)]
pub(crate) struct TrackedGroup {
    pending: Pending,
    /// The operations that determine the group's watermarks.
    ops: GroupOps,
    /// The last operation that begins with this group, and is not a rider.
    last_leading_op: OpNo,
}

/// What a batch is checked against, besides the pending state.
pub(super) struct Context<'c> {
    pub(super) tables: &'c Tables,
    /// The number that the batch gets if it is accepted.
    pub(super) op: OpNo,
    /// The last operation that the tables show.
    pub(super) visible: OpNo,
    /// The last operation that is durable.
    pub(super) durable: OpNo,
}

/// What the check of a batch has found out about it.
#[derive(Default)]
pub(super) struct Checked {
    /// Whether the batch is acknowledged like a vote. True if it changes a term, a vote or a stable
    /// key, or repeats a term or vote that is not durable yet.
    pub(super) is_vote: bool,
    /// Whether the batch does more than move commit indexes.
    pub(super) changes_more_than_commits: bool,
}

/// The groups that the batch being checked creates, renames and removes.
#[derive(Default)]
struct GroupChanges {
    added: u64,
    removed: u64,
    /// For each name that the batch assigns or frees: its new owner, or `None` if freed.
    owners: Option<BTreeMap<GroupId, Option<GroupNo>>>,
}

impl GroupChanges {
    /// Records that the batch gives the name `id` to `group`, unless another group has that name.
    /// `owner_before` had it before the batch.
    fn assign_name(
        &mut self,
        id: &GroupId,
        group: GroupNo,
        owner_before: Option<GroupNo>,
    ) -> Result<(), Refusal> {
        // Earlier effects of the same batch may have given the name to a group, or freed it.
        let owners = self.owners.get_or_insert_default();
        let owner = owners.insert(id.clone(), Some(group)).unwrap_or(owner_before);
        match owner {
            Some(owner) if owner != group => Err(Refusal::GroupExists { group: owner }),
            _ => Ok(()),
        }
    }
}

pub(crate) struct PendingGroups {
    pub(crate) groups: GroupMap<TrackedGroup>,
    /// Names of groups whose creation is accepted but not visible yet.
    names: BTreeMap<GroupId, GroupNo>,
    /// Groups whose removal may not be durable yet.
    removed: Vec<GroupNo>,
    /// Undo log of the batch being checked: the previous pending state of each changed group.
    undo: Vec<(GroupNo, Pending)>,
    replacements: Replacements,
    /// Whether a batch has ever left stale entries.
    may_have_stale_entries: bool,
    /// The number for the next new group.
    next_group: GroupNo,
    /// How many groups there are after all accepted batches.
    pub(super) count: u64,
    groups_max: u64,
    entry_bytes_max: u64,
}

impl PendingGroups {
    pub(super) fn new(tables: &Tables, options: &Options) -> PendingGroups {
        PendingGroups {
            groups: GroupMap::default(),
            names: BTreeMap::new(),
            removed: Vec::new(),
            undo: Vec::new(),
            replacements: Replacements::default(),
            may_have_stale_entries: false,
            next_group: GroupNo(tables.highest_group.0.saturating_add(1)),
            count: tables.groups.len() as u64,
            groups_max: options.groups_max,
            entry_bytes_max: options.entry_bytes_max,
        }
    }

    /// The watermarks of a group, given those of the log.
    pub(super) fn watermarks(&self, group: GroupNo, marks: &Watermarks) -> Watermarks {
        let tracked = self.groups.get(group);
        tracked.map(|tracked| tracked.ops.watermarks(marks)).unwrap_or_default()
    }

    /// Assigns a number to the new group `id`.
    pub(super) fn reserve_number(
        &mut self,
        id: &GroupId,
        tables: &Tables,
    ) -> Result<GroupNo, Refusal> {
        if let Some(owner) = tables.names.get(id).or_else(|| self.names.get(id)) {
            return Err(Refusal::GroupExists { group: *owner });
        }
        let group = self.next_group;
        // The highest number has no successor, so it is never assigned.
        let Some(next) = group.0.checked_add(1) else {
            return Err(Refusal::TooManyGroups { limit: u64::from(u32::MAX) - 1 });
        };
        self.next_group = GroupNo(next);
        Ok(group)
    }

    /// The position of a group after all accepted batches.
    fn position(&self, group: GroupNo, tables: &Tables) -> GroupPosition {
        let pending = self.groups.get(group).map(|tracked| &tracked.pending);
        let extent = pending.and_then(|pending| pending.extent);
        let hard = pending.and_then(|pending| pending.hard.as_ref());
        let hard = hard.or_else(|| tables.group(group).map(|group| &group.hard));
        GroupPosition {
            extent: extent.unwrap_or_else(|| tables.extent(group)),
            commit: hard.and_then(|hard| hard.commit),
        }
    }

    /// Whether a batch must wait until the tables show earlier batches of its groups. Only the tables
    /// have the terms of entries, which a compaction and the replacement of committed entries need. A
    /// deferred operation needs everything but the hard state.
    #[inline(always)]
    pub(super) fn must_wait_for_tables(
        &self,
        batch: &Batch,
        tables: &Tables,
        visible: OpNo,
    ) -> bool {
        batch.effects.as_slice().iter().any(|Effect { group, change }| {
            let pending = || self.groups.get(*group).map(|tracked| &tracked.pending);
            let needed_op = match change {
                Change::Compact { .. } => pending().map(|pending| pending.entries_op),
                Change::Deferred(_) => {
                    pending().map(|pending| pending.entries_op.max(pending.state_op))
                }
                _ => {
                    let Some(first) = change.first_replaced() else { return false };
                    let is_hidden = pending().is_some_and(|pending| pending.entries_op > visible);
                    return is_hidden
                        && self.position(*group, tables).committed_from(first).is_some();
                }
            };
            needed_op.is_some_and(|op| op > visible)
        })
    }

    /// Checks a batch against everything that was accepted before it, and records what it changes.
    /// Adds the records of the hard states that the batch sets only in part. A refused batch changes
    /// nothing in the log.
    #[inline(always)]
    pub(super) fn check(
        &mut self,
        batch: &mut Batch,
        context: &Context,
    ) -> Result<Checked, Refusal> {
        check_size(&batch.payload)?;
        if batch.largest_bytes as u64 > self.entry_bytes_max {
            let limit = usize::try_from(self.entry_bytes_max).unwrap_or(usize::MAX);
            return Err(TooLarge { what: "entry", len: batch.largest_bytes, limit }.into());
        }
        if self.continues_group(batch, context) {
            return Ok(Checked { is_vote: false, changes_more_than_commits: true });
        }
        let checked = self.check_effects(batch, context);
        if checked.is_err() {
            self.undo();
            self.replacements.withdraw(context.op);
        }
        self.undo.clear();
        checked
    }

    /// The usual case: the batch appends after the last entry of a group, and at most moves the commit index of
    /// that group too. If so, this records it.
    #[inline(always)]
    fn continues_group(&mut self, batch: &mut Batch, context: &Context) -> bool {
        let [Effect { group, change: Change::Append(range) }, further @ ..] =
            batch.effects.as_slice()
        else {
            return false;
        };
        let Some(TrackedGroup { pending, .. }) = self.groups.get_mut(*group) else { return false };
        let Some(mut extent) = pending.extent else { return false };
        if pending.stale_from.is_some() || !extent.extend(*range) {
            return false;
        }
        match further {
            [] => {}
            [Effect { group: of_commit, change: Change::SetCommit(commit) }]
                if of_commit == group
                    && pending.vote_op <= context.durable
                    && (batch.bytes() as u64) < BATCH_BYTES_MAX / 2 =>
            {
                let Some(hard) = &mut pending.hard else { return false };
                let commit_before = std::mem::replace(&mut hard.commit, *commit);
                if batch.payload.hard_state(*group, hard).is_err() {
                    hard.commit = commit_before;
                    return false;
                }
                batch.added_bytes = 0;
            }
            _ => return false,
        }
        pending.extent = Some(extent);
        pending.entries_op = context.op;
        true
    }

    #[inline(never)]
    fn check_effects(&mut self, batch: &mut Batch, context: &Context) -> Result<Checked, Refusal> {
        let mut checked = Checked::default();
        let mut changes = GroupChanges::default();
        let tables = context.tables;
        let removed = RemovedEntries::of(batch, |group| self.position(group, tables));
        let commits = LowestCommits::of(batch.effects.as_slice());
        for effect in batch.effects.as_slice() {
            if !matches!(effect.change, Change::SetCommit(_) | Change::State { .. }) {
                self.follow_tail(effect, &commits, context)?;
            }
            self.check_effect(effect, context, &mut checked, &mut changes)?;
        }
        if self.may_have_stale_entries {
            self.refuse_commit_of_stale_entries(tables)?;
        }
        removed.check(batch, tables, |group| self.position(group, tables))?;
        self.add_hard_states(batch)?;
        let count = (self.count + changes.added).saturating_sub(changes.removed);
        // A log that already has more groups than the limit may keep them, but may not gain more.
        if count > self.groups_max.max(self.count) {
            return Err(Refusal::TooManyGroups { limit: self.groups_max });
        }
        self.count = count;
        Ok(checked)
    }

    /// Records which entries `effect` replaces, and refuses it if it continues stale entries.
    fn follow_tail(
        &mut self,
        effect: &Effect,
        commits: &LowestCommits<'_>,
        context: &Context,
    ) -> Result<(), Refusal> {
        let Effect { group, ref change } = *effect;
        let position = self.position(group, context.tables);
        let mut replaced = first_removed(change, GroupPosition { commit: None, ..position });
        if replaced.is_some() {
            let commit = commits.certain(group, self.commit_before_batch(group, context.tables));
            replaced = first_removed(change, GroupPosition { commit, ..position });
        }
        if self.may_have_stale_entries
            && let Some(TrackedGroup { pending, .. }) = self.groups.get_mut(group)
            && let Some(index) = pending.stale_from
        {
            if matches!(change, Change::Append(range) if range.first() > index) {
                return Err(Refusal::StaleEntries { group, index });
            }
            let last = position.extent.bounds.map_or(index, IndexRange::last);
            self.undo.push((group, pending.clone()));
            pending.stale_from = stale_after(change, index, last);
            // If this batch fails too, the same entries are stale again.
            replaced = Some(replaced.map_or(index, |first| first.min(index)));
        }
        if let Some(first) = replaced {
            self.replacements.add(Replacement { op: context.op, group, first }, context.visible);
        }
        Ok(())
    }

    /// The commit index that `group` has had before the batch being checked.
    fn commit_before_batch(&self, group: GroupNo, tables: &Tables) -> Option<LogIndex> {
        let Some((_, before)) = self.undo.iter().find(|(changed, _)| *changed == group) else {
            return self.position(group, tables).commit;
        };
        before.hard.as_ref().or_else(|| tables.group(group).map(|group| &group.hard))?.commit
    }

    /// Refuses the batch being checked if it raises a commit index to an entry that is still stale.
    #[cold]
    fn refuse_commit_of_stale_entries(&self, tables: &Tables) -> Result<(), Refusal> {
        for (group, _) in &self.undo {
            let stale_from = self.groups.get(*group).and_then(|tracked| tracked.pending.stale_from);
            let Some(index) = stale_from else { continue };
            let commit = self.position(*group, tables).commit;
            if commit >= Some(index) && commit > self.commit_before_batch(*group, tables) {
                return Err(Refusal::StaleEntries { group: *group, index });
            }
        }
        Ok(())
    }

    /// Records that `batch` has failed before it was accepted.
    #[cold]
    pub(super) fn record_rejected(&mut self, batch: &Batch, tables: &Tables) {
        let commits = LowestCommits::of(batch.effects.as_slice());
        for Effect { group, change } in batch.effects.as_slice() {
            let position = self.position(*group, tables);
            let commit = commits.certain(*group, position.commit);
            if let Some(first) = first_removed(change, GroupPosition { commit, ..position }) {
                self.mark_stale(*group, first);
            }
        }
    }

    fn mark_stale(&mut self, group: GroupNo, first: LogIndex) {
        let stale_from = &mut self.groups.get_or_default(group).pending.stale_from;
        *stale_from = Some(stale_from.map_or(first, |known| known.min(first)));
        self.may_have_stale_entries = true;
    }

    /// The format has one record for term, vote and commit index. It is added at the end of a checked
    /// batch, with the values that the group has after that batch.
    fn add_hard_states(&self, batch: &mut Batch) -> Result<(), TooLarge> {
        let mut previous_group = None;
        for Effect { group, change } in batch.effects.as_slice() {
            if !change.needs_hard_state_record() || previous_group == Some(*group) {
                continue;
            }
            previous_group = Some(*group);
            if let Some(TrackedGroup { pending, .. }) = self.groups.get(*group)
                && pending.extent.is_some_and(|extent| extent.exists)
                && let Some(hard) = &pending.hard
            {
                batch.payload.hard_state(*group, hard)?;
            }
        }
        batch.added_bytes = 0;
        check_size(&batch.payload)
    }

    /// Rolls back the changes of a refused batch.
    #[cold]
    fn undo(&mut self) {
        for (group, before) in self.undo.drain(..).rev() {
            self.groups.get_or_default(group).pending = before;
        }
    }

    /// Checks one effect of a batch, and records what it changes.
    fn check_effect(
        &mut self,
        effect: &Effect,
        context: &Context,
        checked: &mut Checked,
        changes: &mut GroupChanges,
    ) -> Result<(), Refusal> {
        let Effect { group, ref change } = *effect;
        let tables = context.tables;
        // The group is looked up only once, unless it has no pending state yet.
        let slot = self.groups.get_mut(group).map(|tracked| &mut tracked.pending);
        let known = slot.as_deref();
        let before = known.and_then(|known| known.extent).unwrap_or_else(|| tables.extent(group));
        match change {
            Change::Name(id) => {
                let owner = tables.names.get(id).or_else(|| self.names.get(id));
                changes.assign_name(id, group, owner.copied())?;
                if !before.exists {
                    changes.added += 1;
                }
            }
            _ if !before.exists => return Err(Refusal::UnknownGroup { group }),
            Change::Remove => {
                if let Some(removed) = tables.group(group) {
                    changes.owners.get_or_insert_default().insert(removed.id.clone(), None);
                }
                changes.removed += 1;
            }
            _ => {}
        }
        let after = extent_after(effect, before, known, context)?;

        let hard_before = || {
            let pending = known.and_then(|known| known.hard.as_ref());
            pending.or_else(|| tables.group(group).map(|group| &group.hard))
        };
        let hard_after = hard_state_after(change, hard_before);
        let changes_vote = changes_vote(change, hard_before);
        let sets_hard_state =
            matches!(change, Change::SetHardState(_) | Change::SetVote(_) | Change::SetCommit(_));
        // A batch that repeats a term or a vote which is not durable yet must be synced too.
        let repeats_unsynced_vote =
            sets_hard_state && known.is_some_and(|known| known.vote_op > context.durable);
        checked.is_vote |= changes_vote || repeats_unsynced_vote;
        checked.changes_more_than_commits |= changes_vote || !sets_hard_state;

        let pending = match slot {
            Some(pending) => pending,
            None => &mut self.groups.get_or_default(group).pending,
        };
        self.undo.push((group, pending.clone()));
        pending.record(change, after, context.op);
        if hard_after.is_some() {
            pending.hard = hard_after;
        }
        if changes_vote {
            pending.vote_op = context.op;
        }
        Ok(())
    }

    /// Records that a batch which passed [`PendingGroups::check`] is accepted as the operation `op`.
    /// For `watermarks`, see [`GroupOps::push`].
    #[inline(always)]
    pub(super) fn record_accepted(&mut self, batch: &Batch, op: OpNo, watermarks: &[OpNo]) {
        let mut previous_group = None;
        for Effect { group, change } in batch.effects.as_slice() {
            if previous_group.replace(*group) != Some(*group)
                && let Some(tracked) = self.groups.get_mut(*group)
            {
                tracked.ops.push(op, watermarks);
            }
            match change {
                Change::Name(id) => {
                    self.names.insert(id.clone(), *group);
                    self.next_group = self.next_group.max(GroupNo(group.0.saturating_add(1)));
                }
                Change::Remove => {
                    self.names.retain(|_, owner| owner != group);
                    self.removed.push(*group);
                }
                _ => {}
            }
        }
    }

    /// Records that `op` is the newest operation that begins with `group`. Returns the previous one.
    pub(super) fn replace_leading_op(&mut self, group: GroupNo, op: OpNo) -> OpNo {
        let tracked = self.groups.get_mut(group);
        tracked.map_or(OpNo(0), |tracked| std::mem::replace(&mut tracked.last_leading_op, op))
    }

    /// Records that the tables show all accepted batches, and so have the names of all groups.
    pub(super) fn forget_names(&mut self) {
        if !self.names.is_empty() {
            self.names.clear();
        }
    }

    /// Forgets the groups whose removal is durable.
    pub(super) fn forget_removed(&mut self, durable: OpNo, tables: &Tables) {
        self.removed.retain(|group| {
            let tracked = self.groups.get(*group);
            let is_durable = tracked.is_none_or(|tracked| tracked.ops.last() <= durable);
            if is_durable && tables.group(*group).is_none() {
                self.groups.remove(*group);
            }
            !is_durable
        });
    }

    /// Forgets the operations after `written`, which have failed.
    pub(super) fn forget_failed(&mut self, written: OpNo, tables: &Tables) {
        for tracked in self.groups.values_mut() {
            // An earlier vote may still wait for its sync.
            let Pending { vote_op, stale_from, .. } = tracked.pending;
            tracked.pending = Pending { vote_op, stale_from, ..Pending::default() };
            tracked.ops.remove_after(written);
        }
        for Replacement { group, first, .. } in self.replacements.take_failed(written) {
            // The entries that only failed batches had are gone, and so are not stale.
            if tables.extent(group).bounds.is_some_and(|bounds| first <= bounds.last()) {
                self.mark_stale(group, first);
            }
        }
        self.names.clear();
        self.count = tables.groups.len() as u64;
    }
}

/// Where a group's entries begin and end after an effect, or why the effect is refused.
#[inline(always)]
fn extent_after(
    effect: &Effect,
    before: GroupExtent,
    known: Option<&Pending>,
    context: &Context,
) -> Result<GroupExtent, Refusal> {
    let tables_have_all_entries = known.is_none_or(|known| known.entries_op <= context.visible);
    let term_at = |index: LogIndex| {
        let exists = before.bounds.is_some_and(|bounds| bounds.contains(index));
        if !exists || !tables_have_all_entries {
            return None;
        }
        context.tables.span(effect.group, index).map(|span| span.shape.term)
    };
    before.after(effect, term_at)
}

/// The hard state of a group after `change`; `None` if the change neither sets nor repeats it. `before`
/// returns `None` for a group that the same batch creates.
#[inline(always)]
fn hard_state_after<'h>(
    change: &Change,
    before: impl Fn() -> Option<&'h HardState>,
) -> Option<HardState> {
    let after = match change {
        Change::SetHardState(hard) => HardState::clone(hard),
        Change::SetVote(hard) => {
            let commit = before().and_then(|before| before.commit);
            HardState { commit, ..HardState::clone(hard) }
        }
        Change::SetCommit(commit) => {
            HardState { commit: *commit, ..before().cloned().unwrap_or_default() }
        }
        // A snapshot marker raises the commit index, if the group has one.
        Change::Compact { through, may_pass_end: true, .. } => {
            let before = before()?;
            HardState { commit: Some(before.commit?.max(through.index)), ..before.clone() }
        }
        Change::Clear => before().cloned().unwrap_or_default(),
        Change::Remove => HardState::default(),
        _ => return None,
    };
    Some(after)
}

/// Whether `change` alters its group's term or vote, or a stable key, which may hold either.
#[inline(always)]
fn changes_vote<'h>(change: &Change, before: impl Fn() -> Option<&'h HardState>) -> bool {
    match change {
        Change::State { may_be_vote, .. } => *may_be_vote,
        Change::SetHardState(new) | Change::SetVote(new) => {
            before().is_none_or(|old| old.term != new.term || old.vote != new.vote)
        }
        _ => false,
    }
}
