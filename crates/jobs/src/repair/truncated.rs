//! Gives a sole voter a log on which its Raft library starts. No leader fills a hole in such a log, or
//! sends the entries up to its commit index. So the log ends before the hole, with a lower commit index.
//!
//! The log is not truncated in these cases, and the node then needs a backup:
//!
//! - The first entries after the snapshot or the last purge are lost, or the current term is lost.
//! - The redb file has other tables with rows, or a key records that later entries were applied.
//! - The dropped entries may have removed other voters.
//! - The application's commit record cannot be written, as with the schema `layout`.

use raftlog_model::event::{Meter, Observer, Phase};
use raftlog_model::{Entry, GroupId, IndexRange, LogIndex};
use raftlog_store::embedded::state_after_truncation;
use raftlog_store::salvage::Salvage;
use raftlog_store::snapshots::Proven;
use raftlog_store::{Entries, StoreError};

use crate::repair::revised::{Revised, RevisedGroup};
use crate::repair::{Error, Job};

/// The saved entries of a group, up to the first hole that no snapshot covers.
#[derive(Default)]
struct Prefix {
    last: Option<Entry>,
    count: u64,
    /// The last saved entry after that hole.
    last_dropped: Option<LogIndex>,
}

impl<'s> Revised<'s> {
    /// The salvage of `job`, in which each group ends before its first hole that no snapshot covers. `None`
    /// if no group needs to be truncated, or if one of them cannot be.
    pub(super) fn truncated(
        job: &Job<'s>,
        snapshots: &Proven,
        is_survivor: bool,
        observer: &mut dyn Observer,
    ) -> Result<Option<Revised<'s>>, Error> {
        let source = job.salvage;
        let mut groups = Vec::new();
        let mut meter = Meter::start(Phase::Reading, None, None, observer)?;
        for group in source.groups() {
            let state = source.state(&group);
            let covered = job.covered_to(&group, snapshots).max(state.compacted.map(|id| id.index));
            let mut prefix = Prefix::default();
            for located in source.entries(&group)? {
                let entry = located?.entry;
                meter.entry(entry.payload_bytes().len() as u64, observer)?;
                prefix.add(entry, covered);
            }
            let end = prefix.last.as_ref().map(|entry| entry.index).max(covered);
            let reached = prefix.last_dropped.max(state.hard.commit);
            if reached.unwrap_or_default() > end.unwrap_or_default() {
                let truncated = prefix.into_group(source, group.clone(), covered);
                groups.push(truncated.map(|truncated| (group, truncated)));
            }
        }
        meter.finish(observer)?;
        let mut truncated = Revised::of(source);
        // If one group cannot be truncated, none is.
        truncated.groups = groups.into_iter().collect::<Option<_>>().unwrap_or_default();
        if truncated.groups.is_empty() {
            return Ok(None);
        }
        let stays_sole_voter = is_survivor || truncated.keeps_sole_voter(job, snapshots)?;
        Ok(stays_sole_voter.then_some(truncated))
    }

    /// False if a dropped entry may have removed other voters, whose votes the node would need again.
    fn keeps_sole_voter(&self, job: &Job<'_>, snapshots: &Proven) -> Result<bool, Error> {
        let after = Job { salvage: self, target: job.target.clone(), ..*job };
        for group in self.groups.keys() {
            let is_kept = match after.saved_membership(group, snapshots)? {
                Some(members) => members.voter_count() == 1,
                None => job.saved_membership(group, snapshots)?.is_none(),
            };
            if !is_kept {
                return Ok(false);
            }
        }
        Ok(true)
    }
}

impl Prefix {
    fn add(&mut self, entry: Entry, covered: Option<LogIndex>) {
        let follows = |last: &Entry| entry.index.previous() <= covered.max(Some(last.index));
        if self.last.as_ref().is_none_or(follows) {
            self.last = Some(entry);
            self.count += 1;
        } else {
            self.last_dropped = Some(entry.index);
        }
    }

    /// `None` if the entries do not reach the snapshot, or if the state cannot be rewritten.
    fn into_group(
        self,
        source: &dyn Salvage,
        group: GroupId,
        covered: Option<LogIndex>,
    ) -> Option<RevisedGroup<'_>> {
        let state = source.state(&group);
        let mut salvaged = source.salvaged(&group).clone();
        let last = self.last.filter(|last| Some(last.index) >= covered)?;
        let last_missing = salvaged.missing.last().map(|hole| hole.last());
        let old_last = self.last_dropped.max(state.hard.commit).max(last_missing)?;
        salvaged.missing.retain(|hole| hole.last() < last.index);
        salvaged.missing.push(IndexRange::new(last.index.next()?, old_last)?);
        if let Some(end) = &mut salvaged.open_end {
            *end = Some(last.index);
        }
        // A salvage does not record which entries these are, so the counts become upper limits.
        for count in
            [&mut salvaged.unchecked, &mut salvaged.from_orphans, &mut salvaged.from_commit_before]
        {
            *count = self.count.min(*count);
        }
        let state = state_after_truncation(&state, &last, old_last)?;
        let entries = Box::new(move || entries_up_to(source, &group, last.index));
        Some(RevisedGroup { state, salvaged, entries })
    }
}

fn entries_up_to<'s>(
    source: &'s dyn Salvage,
    group: &GroupId,
    last: LogIndex,
) -> Result<Entries<'s>, StoreError> {
    let entries = source.entries(group)?;
    Ok(Box::new(
        entries.take_while(move |read| !matches!(read, Ok(located) if located.entry.index > last)),
    ))
}
