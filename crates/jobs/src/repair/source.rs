//! Reads the source with the usual reader, and adds to the report what a salvage does not show:
//!
//! 1. The groups, keys and entries that the salvage has overlooked (see `account`).
//! 2. The errors in files beside the log, which a repair does not fix.
//! 3. The errors that the new store inherits, because it has the same bytes.
//! 4. Whether the source needs a repair at all.
//! 5. Where entries that no snapshot covers may still be found: on other voters (see `voters`), or
//!    in the source, where `inspect` can read them.

use std::path::Path;

use raftlog_model::event::Observer;
use raftlog_model::remedy::Remedy;
use raftlog_model::{Code, EntryHead, Finding, GroupId, IndexRange, LogIndex, Severity};
use raftlog_store::journal::resolved;
use raftlog_store::snapshots::Proven;
use raftlog_store::{
    Format, HeadPiece, Level, OpenOptions, OpenStore, Store, StoreError, unwatched,
};

use crate::node::{HeadVisitor, NodeState};
use crate::repair::{
    Account, Error, HOLES_MAX, Job, Repair, Seen, Wholeness, may_misread_near_damage,
};

/// Collects the entries that the new store lacks, and that the usual reader finds in the source.
struct LeftInSource {
    holes: Vec<IndexRange>,
    /// The entries up to this index are not needed.
    applied: Option<LogIndex>,
    /// At most [`HOLES_MAX`] ranges.
    found: Vec<IndexRange>,
}

impl Job<'_> {
    pub(super) fn examine_source(
        &self,
        source: &Path,
        repair: &mut Repair,
        snapshots: &Proven,
        observer: &mut dyn Observer,
    ) -> Result<Seen, Error> {
        let Job { salvage, fs, clock, .. } = *self;
        let needs_other_voters = repair.needs_other_voters();
        let mut account = Account::of(salvage);
        let options = OpenOptions { redb: self.redb.clone(), ..OpenOptions::default() };
        let mut opened = match OpenStore::open(fs, clock, source, &options, &mut unwatched) {
            Ok(opened) => opened,
            Err(error) if matches!(error.other(), Some(StoreError::Io(_))) => {
                return Err(Error::Store(error.into()));
            }
            Err(error) => {
                // The source is too damaged for the usual reader, but the saved entries may name
                // the members.
                let voters = self.voters(None, snapshots, repair, &mut account)?;
                repair.beside = snapshots
                    .findings
                    .iter()
                    .filter(|finding| finding.is_error())
                    .cloned()
                    .collect();
                let in_source = Vec::from_iter(error.finding().map(as_found));
                return Ok(Seen { in_source, account, voters });
            }
        };
        let covered_to = |group: &GroupId| self.covered_to(group, snapshots);
        account.add_unsaved(opened.store.as_ref(), salvage, &covered_to, repair);

        // A new member that is made from etcd's store has every entry that the store has applied.
        let applied = salvage.outrun().and(opened.store.applied());
        let mut left = LeftInSource { holes: repair.holes.clone(), applied, found: Vec::new() };
        let has_one_log = opened.store.groups().is_ok_and(|groups| groups.len() == 1);
        // Do not search a raft-fastlog for the missing entries. That format has no checksums, so
        // the entries that could be read from it may be damaged.
        let searches =
            needs_other_voters && has_one_log && !may_misread_near_damage(salvage.format());
        let mut add_head = |_: &GroupId, head: &EntryHead| left.add(head.index);
        let each: Option<&mut HeadVisitor<'_>> = if searches { Some(&mut add_head) } else { None };
        // Only a full check finds every broken snapshot, and damage in parts of the source that are
        // not copied, such as redb's own tables or the values in etcd's store.
        let needs_full_check = opened.store.applied().is_some()
            || snapshots.findings.iter().any(Finding::is_error)
            || self.copies_requests_as_read(repair);
        let level = if needs_full_check { Level::Full } else { Level::Quick };
        let every_group = None;
        let node = NodeState::read((&opened).into(), level, every_group, each, observer)?;

        let in_source = self.sort_findings(&node, opened.store.as_ref(), source, repair);
        // Damage that leaves no group must not be mistaken for an empty log.
        account.unknown_groups |=
            repair.groups.is_empty() && node.damage.iter().any(Finding::is_error);
        let voters = self.voters(Some(&node), snapshots, repair, &mut account)?;
        if needs_other_voters {
            // The usual reader may begin at a snapshot, although the files have earlier entries.
            if let Some(reach) = opened.store.reach_back()
                && searches
            {
                left.search_again(opened.store.as_ref(), reach.doubtful_to);
            }
            repair.left_in_source = left.found;
        }
        Ok(Seen { in_source, account, voters })
    }

    /// Applies rules 2 to 4 to what the usual reader has found in `node`. Returns the findings for
    /// [`Seen::in_source`].
    fn sort_findings(
        &self,
        node: &NodeState,
        store: &dyn Store,
        source: &Path,
        repair: &mut Repair,
    ) -> Vec<Finding> {
        // When the source is read as usual, without the salvage, etcd's key-value store may turn
        // out to have applied more entries than the damaged log holds (R118). That error is left
        // out if the new log reaches the last applied entry.
        let bounds = store.state(&GroupId::Unnamed).ok().and_then(|state| state.bounds);
        let applied = store.applied();
        let is_caught_up = bounds.map(IndexRange::last) < applied && applied <= repair.last_index;
        let has_every_entry = self.copies_requests_as_read(repair);

        // A reader names a file by its real path if `--wal-dir` shows it in the place of the log.
        let real_source = resolved(self.fs.as_ref(), source);
        let is_of_log = |file: &Path| {
            file.starts_with(source) || resolved(self.fs.as_ref(), file).starts_with(&real_source)
        };

        let findings = node.findings();
        let mut beside = Vec::new();
        for error in findings.iter().filter(|finding| finding.is_error()) {
            let is_solved = is_caught_up && error.code == Code::STATE_MISMATCH;
            if !is_solved && error.file().is_some_and(|file| !is_of_log(file)) {
                beside.push(as_found(error));
                continue;
            }
            // A repair changes neither a command nor a file that says which member the node is.
            let is_inherited = match error.code {
                Code::DOUBTFUL_MEMBERS => self.salvage.is_copied(),
                Code::UNDECODABLE => has_every_entry && self.is_copied_unchanged(error),
                _ => false,
            };
            if is_inherited {
                repair.add_error(error.clone());
            }
        }
        if self.dry_run && self.salvage.is_copied() {
            // A real run finds these errors when it checks the new store.
            for damage in node.damage.iter() {
                if damage.is_error()
                    && damage.file().is_some_and(|file| self.is_copied_whole(file, source))
                {
                    repair.add_error(damage.clone());
                }
            }
        }

        repair.is_source_sound = if beside.is_empty() {
            findings.is_sound()
        } else {
            // An error in another file can make a sound log break Raft rules. For example, a
            // damaged snapshot leaves a gap before the first entry. So only damage to the log
            // itself counts.
            !node.damage.iter().any(|damage| {
                damage.severity > Severity::Info && damage.file().is_some_and(is_of_log)
            })
        };
        repair.beside = beside;

        let to_move_away = findings.iter().filter(|finding| is_state_to_move_away(finding));
        let with_advice = findings.iter().filter(|finding| has_advice(finding));
        to_move_away.cloned().chain(with_advice.map(as_found)).collect()
    }

    /// Whether the new store lacks no entry, and so has every broken request that the usual reader finds.
    fn copies_requests_as_read(&self, repair: &Repair) -> bool {
        match repair.wholeness() {
            Wholeness::Whole => true,
            Wholeness::Noted | Wholeness::Unproven => self.salvage.format() == Format::BoltDb,
            Wholeness::Unsound | Wholeness::Holes => false,
        }
    }

    /// Whether `file` lies in the source's directory, but is no file of the log. A salvage that
    /// creates the new store itself copies such a file as it is.
    fn is_copied_whole(&self, file: &Path, source: &Path) -> bool {
        file.starts_with(source)
            && file != source
            && !self.salvage.files().iter().any(|of_log| of_log.path == file)
    }

    /// Whether the entry of `finding` was neither corrected nor replaced by another copy.
    fn is_copied_unchanged(&self, finding: &Finding) -> bool {
        let dropped = &self.salvage.salvaged(&GroupId::Unnamed).dropped;
        let corrections = self.salvage.mended();
        let is_corrected = finding.place.as_ref().is_some_and(|place| {
            let range = place.offset_bytes..place.offset_bytes.saturating_add(place.len_bytes);
            corrections.iter().any(|correction| range.contains(&correction.offset_bytes))
        });
        // An entry whose envelope does not decode has no term.
        let is_envelope_corrected = finding.term.is_none() && !corrections.is_empty();
        finding.index.is_some()
            && dropped.iter().all(|fault| fault.index != finding.index)
            && !is_envelope_corrected
            && !is_corrected
    }
}

impl LeftInSource {
    /// Notes a readable entry. The indexes must ascend.
    fn add(&mut self, index: LogIndex) {
        let next = self.holes.partition_point(|hole| hole.last() < index);
        let is_missing = self.holes.get(next).is_some_and(|hole| hole.contains(index));
        if !is_missing || Some(index) <= self.applied {
            return;
        }
        if let Some(range) = self.found.last_mut()
            && range.last().next() == Some(index)
        {
            *range = IndexRange::new(range.first(), index).unwrap_or(*range);
        } else if self.found.len() < HOLES_MAX {
            self.found.push(IndexRange::single(index));
        }
    }

    /// Starts over with the entries of `store` that follow the index `doubtful_to`.
    fn search_again(&mut self, store: &dyn Store, doubtful_to: u64) {
        self.found.clear();
        let Ok(pieces) = store.head_runs(&GroupId::Unnamed, IndexRange::ALL) else { return };
        for piece in pieces.flatten() {
            let run = match piece {
                HeadPiece::Run(run) => run.range,
                HeadPiece::One(one) => IndexRange::single(one.head.index),
            };
            let first = run.first().0.max(doubtful_to.saturating_add(1));
            for index in first..=run.last().0 {
                self.add(LogIndex(index));
            }
        }
    }
}

fn has_advice(finding: &Finding) -> bool {
    finding.advice.as_ref().is_some_and(|advice| advice.is_untold())
        || finding.precautions().next().is_some()
}

/// Whether `finding` is about a damaged file with the term and the vote, without which the server
/// starts and keeps its entries.
pub(super) fn is_state_to_move_away(finding: &Finding) -> bool {
    let remedy = finding.advice.as_ref().map(|advice| &advice.remedy);
    finding.code == Code::IMPOSSIBLE_STATE && matches!(remedy, Some(Remedy::MoveAway(..)))
}

/// `finding` without its usual remedy. The caller knows the data directory, so it can choose a
/// better remedy.
fn as_found(finding: &Finding) -> Finding {
    let mut finding = finding.clone();
    let own = finding.advice.take().filter(|advice| advice.is_untold());
    finding.with_remedy(own.map(|advice| advice.remedy))
}
