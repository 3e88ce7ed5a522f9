//! Gives a sole voter a log on which its Raft library starts. No leader fills a hole in such a log, or
//! sends the entries up to its commit index. So the log ends before the hole, with a lower commit index.

use std::collections::BTreeMap;

use crate::event::{Meter, Observer, Phase};
use crate::model::{
    Durability, Entry, Fault, Finding, GroupId, IndexRange, LogIndex, LogState, Place,
};
use crate::repair::{Error, Job};
use crate::store::embedded::state_after_truncation;
use crate::store::salvage::{Salvage, Salvaged};
use crate::store::snapshots::Proven;
use crate::store::target::{LogSink, Sealed, Target};
use crate::store::{Entries, Format, RedbOrigin, StoreError, StoreFile};
use crate::vfs::Fs;

/// A salvage in which each group ends before its first hole that no snapshot covers.
pub(super) struct Truncated<'s> {
    source: &'s dyn Salvage,
    /// The groups that differ from the source.
    groups: BTreeMap<GroupId, TruncatedGroup>,
}

struct TruncatedGroup {
    last: LogIndex,
    state: LogState,
    salvaged: Salvaged,
}

/// The saved entries of a group, up to the first hole that no snapshot covers.
#[derive(Default)]
struct Prefix {
    last: Option<Entry>,
    count: u64,
    /// The last saved entry after that hole.
    last_dropped: Option<LogIndex>,
}

impl<'s> Truncated<'s> {
    /// `None` if no group needs to be truncated, or if one of them cannot be.
    pub(super) fn of(
        job: &Job<'s>,
        snapshots: &Proven,
        observer: &mut dyn Observer,
    ) -> Result<Option<Truncated<'s>>, Error> {
        let source = job.salvage;
        let mut groups = BTreeMap::new();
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
                let truncated = prefix.into_group(&state, source.salvaged(&group), covered);
                groups.insert(group, truncated);
            }
        }
        meter.finish(observer)?;
        let groups: Option<BTreeMap<_, _>> =
            groups.into_iter().map(|(id, group)| Some((id, group?))).collect();
        let Some(groups) = groups.filter(|groups| !groups.is_empty()) else { return Ok(None) };
        let truncated = Truncated { source, groups };
        Ok(truncated.keeps_sole_voter(job, snapshots)?.then_some(truncated))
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
        state: &LogState,
        salvaged: &Salvaged,
        covered: Option<LogIndex>,
    ) -> Option<TruncatedGroup> {
        let last = self.last.filter(|last| Some(last.index) >= covered)?;
        let last_missing = salvaged.missing.last().map(|hole| hole.last());
        let old_last = self.last_dropped.max(state.hard.commit).max(last_missing)?;
        let mut salvaged = salvaged.clone();
        salvaged.missing.retain(|hole| hole.last() < last.index);
        salvaged.missing.push(IndexRange::new(last.index.next()?, old_last)?);
        salvaged.open_end = salvaged.open_end.and(Some(Some(last.index)));
        // A salvage does not record which entries these are, so the counts become upper limits.
        for count in
            [&mut salvaged.unchecked, &mut salvaged.from_orphans, &mut salvaged.from_commit_before]
        {
            *count = self.count.min(*count);
        }
        let state = state_after_truncation(state, &last, old_last)?;
        Some(TruncatedGroup { last: last.index, state, salvaged })
    }
}

impl Salvage for Truncated<'_> {
    fn state(&self, group: &GroupId) -> LogState {
        self.groups.get(group).map_or_else(|| self.source.state(group), |it| it.state.clone())
    }

    fn salvaged(&self, group: &GroupId) -> &Salvaged {
        self.groups.get(group).map_or_else(|| self.source.salvaged(group), |it| &it.salvaged)
    }

    fn entries(&self, group: &GroupId) -> Result<Entries<'_>, StoreError> {
        let entries = self.source.entries(group)?;
        let Some(last) = self.groups.get(group).map(|it| it.last) else { return Ok(entries) };
        Ok(Box::new(entries.take_while(move |it| !matches!(it, Ok(it) if it.entry.index > last))))
    }

    fn sink(&self, target: &Target) -> Result<Option<Box<dyn LogSink>>, StoreError> {
        self.source.sink(target)
    }

    fn difference_beside_log(
        &self,
        written: &Sealed,
        fs: &dyn Fs,
    ) -> Result<Option<String>, StoreError> {
        self.source.difference_beside_log(written, fs)
    }

    fn format(&self) -> Format {
        self.source.format()
    }

    fn files(&self) -> &[StoreFile] {
        self.source.files()
    }

    fn groups(&self) -> Vec<GroupId> {
        self.source.groups()
    }

    fn inherited(&self) -> &[Finding] {
        self.source.inherited()
    }

    fn durability(&self) -> Option<Durability> {
        self.source.durability()
    }

    fn redb(&self) -> Option<RedbOrigin> {
        self.source.redb()
    }

    fn other_contents(&self) -> Vec<(String, u64)> {
        self.source.other_contents()
    }

    fn contents_beside(&self) -> &[(String, u64)] {
        self.source.contents_beside()
    }

    fn kept_contents(&self) -> Vec<(String, u64)> {
        self.source.kept_contents()
    }

    fn mended(&self) -> &[Place] {
        self.source.mended()
    }

    fn renewed(&self) -> &[Fault] {
        self.source.renewed()
    }

    fn left_out(&self) -> &[Fault] {
        self.source.left_out()
    }

    fn may_lack_groups(&self) -> bool {
        self.source.may_lack_groups()
    }
}
