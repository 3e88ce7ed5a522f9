//! Reads every saved entry once, checks it, counts it in the report, and writes it to the new store.

use raftlog_model::event::{Meter, Observer, Phase};
use raftlog_model::rules::is_start_without_log;
use raftlog_model::{LogIndex, Term};
use raftlog_store::StoreError;
use raftlog_store::open::{SinkOptions, create_sink};
use raftlog_store::snapshots::Proven;
use raftlog_store::target::Sealed;

use crate::copy::BatchWriter;
use crate::repair::rule_check::{RuleCheck, state_with_snapshot};
use crate::repair::{Error, HOLES_MAX, Job, Repair, zeros};

/// The entries that have a zeroed sector.
#[derive(Default)]
pub(super) struct Zeroed {
    /// The first [`HOLES_MAX`] of them.
    pub listed: Vec<LogIndex>,
    /// How many of them no snapshot covers.
    pub after_snapshot: u64,
}

impl Job<'_> {
    pub(super) fn sink_options(&self) -> SinkOptions {
        let origin = self.salvage.redb();
        SinkOptions {
            page_bytes: self.salvage.page_bytes(),
            segment_bytes: self.salvage.segment_bytes(),
            durability: self.salvage.durability(),
            redb_schema: origin.as_ref().map(|origin| origin.schema.clone()),
            redb_format: origin.as_ref().and_then(|origin| origin.format),
            redb_files: origin.and_then(|origin| origin.files),
            ..SinkOptions::default()
        }
    }

    /// Returns the new store, which still has its temporary name. There is no new store in a dry
    /// run, or if nothing could be saved. `raised` is the result of [`Job::raised_term`].
    pub(super) fn copy(
        &self,
        repair: &mut Repair,
        snapshots: &Proven,
        raised: Option<Term>,
        observer: &mut dyn Observer,
    ) -> Result<(Option<Sealed>, Zeroed), Error> {
        let Job { salvage, fs, .. } = *self;
        let options = self.sink_options();
        let mut writer = self.create_writer(&options)?;
        let mut zeroed = Zeroed::default();
        // The totals are unknown.
        let mut meter = Meter::start(Phase::Copying, None, None, observer)?;
        for (position, group) in salvage.groups().iter().enumerate() {
            let state = self.new_state(group, raised);
            if let Some(writer) = &mut writer {
                writer.sink().begin_group(group, &state)?;
            }
            let state = state_with_snapshot(state, group, snapshots);
            let covered = self.covered_to(group, snapshots);
            let mut checker = RuleCheck::new(self, group, &state, snapshots, &options);
            let mut first = None;
            let mut last_term = None;
            let mut began_without_log = false;
            for located in salvage.entries(group)? {
                let located = located?;
                let is_zeroed = zeros::has_zeroed_sector(fs.as_ref(), salvage.format(), &located);
                let entry = located.entry;
                if is_zeroed.map_err(StoreError::from)? {
                    if zeroed.listed.len() < HOLES_MAX {
                        zeroed.listed.push(entry.index);
                    }
                    if Some(entry.index) > covered {
                        repair.count_unchecked(position);
                        zeroed.after_snapshot += 1;
                    }
                }
                if first.is_none() {
                    first = Some(entry.index);
                    began_without_log = is_start_without_log(&state, &entry.head(None));
                }
                last_term = Some(entry.term);
                checker.add(&entry);
                meter.entry(repair.count(position, &entry), observer)?;
                if let Some(writer) = &mut writer {
                    writer.add(entry)?;
                }
            }
            if let Some(writer) = &mut writer {
                writer.write_batch()?;
            }

            repair.covered_by_snapshot &= self.is_begin_covered(group, first, snapshots);
            if let Some(lost_end) = checker.finish(salvage.salvaged(group), position, repair) {
                repair.covered_by_snapshot &= covered >= Some(lost_end.last());
            }
            // A log that the server began after its snapshot has a low term, but is no older copy.
            let is_current = began_without_log && salvage.state(group).hard.term >= last_term;
            if raised.is_some() && !is_current {
                self.report_lost_vote(group, repair);
            }
            // No Raft library that stores a commit index starts on a log that ends before it.
            let last = repair.groups.get(position).and_then(|group| group.last_index);
            let end = last.max(covered).max(state.covered_id().map(|id| id.index));
            let lacks_committed = state.hard.commit.unwrap_or_default() > end.unwrap_or_default();
            repair.rejoin |= lacks_committed && !self.replaces_single_groups();
        }
        // `outrun` is set if etcd's key-value store is ahead of the new log.
        repair.rejoin |= salvage.outrun().is_some();
        // A snapshot cannot replace a lost vote, or entries lost from the end of the log.
        repair.covered_by_snapshot &= repair.has_newest_state() && !repair.open_end;
        meter.finish(observer)?;
        Ok((self.seal(writer, repair)?, zeroed))
    }

    /// `None` in a dry run, and for the formats whose salvage creates the new store itself, after
    /// all entries were read.
    fn create_writer(&self, options: &SinkOptions) -> Result<Option<BatchWriter>, StoreError> {
        if self.dry_run || self.salvage.is_copied() {
            return Ok(None);
        }
        let sink = match self.salvage.sink(&self.target)? {
            Some(sink) => sink,
            None => create_sink(self.salvage.format(), self.target.clone(), options)?,
        };
        Ok(Some(BatchWriter::new(sink)))
    }

    fn seal(&self, writer: Option<BatchWriter>, repair: &Repair) -> Result<Option<Sealed>, Error> {
        if self.dry_run || repair.has_nothing() {
            return Ok(None);
        }
        match writer {
            Some(writer) => Ok(Some(writer.seal()?)),
            None => Ok(self.salvage.copy(&self.target)?),
        }
    }
}
