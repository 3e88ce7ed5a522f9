//! Copies all provably correct data from a damaged store into a new store of the same format.
//!
//! A [`Salvage`] reads what can be saved from the damaged store; each format has its own
//! implementation. The new store is written under a temporary name, compared with the saved data,
//! and then renamed. The damaged store is never changed.
//!
//! This example saves all entries of a redb file in which one of redb's own tables is damaged. To fix a
//! node in place, use [`assess`](crate::assess).
//!
//! ```
//! use std::sync::Arc;
//!
//! use raftlog_jobs::event::Unobserved;
//! use raftlog_jobs::repair::Request;
//! use raftlog_jobs::store::target::Target;
//! use raftlog_jobs::store::{DamagedStore, OpenOptions, unwatched};
//! use raftlog_jobs::vfs::Fs;
//! use raftlog_jobs::vfs::os::{OsClock, OsFs};
//!
//! # let temp = tempfile::tempdir()?;
//! # let dir = temp.path();
//! # let mut bytes = std::fs::read("../../fixtures/dkron/raft.redb")?;
//! # bytes[138_027] ^= 4;
//! # std::fs::write(dir.join("raft.redb"), bytes)?;
//! let fs: Arc<dyn Fs> = Arc::new(OsFs);
//! let (log, options) = (dir.join("raft.redb"), OpenOptions::default());
//! let damaged = DamagedStore::open(&fs, &OsClock, &log, &options, &mut unwatched)?;
//! let target = Target::check(Arc::clone(&fs), &dir.join("repaired.redb"), false)?;
//! let done = Request::of(&damaged, &options.redb).run(&fs, &OsClock, target, &mut Unobserved)?;
//! assert_eq!((done.repair.entries, done.repair.holes_total), (613, 0));
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```

mod account;
mod bases;
mod commit;
mod outcome;
mod request;
mod revised;
mod rule_check;
mod term;
mod truncated;
mod voters;
mod zeros;

use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::copy::{BatchWriter, Rejection, compare_entries};
use crate::event::{Meter, Observer, Phase, Stopped};
use crate::model::remedy::Remedy;
use crate::model::{
    Code, EntryHead, Finding, Findings, GroupId, IndexRange, LogIndex, Place, Severity,
    StateFields, Term,
};
use crate::node::{HeadVisitor, NodeState, check_snapshots};
use crate::repair::outcome::state_word;
use crate::repair::rule_check::RuleCheck;
use crate::rules::is_start_without_log;
use crate::store::open::{OpenOptions, SinkOptions, create_sink};
use crate::store::redb::described::SCHEMA_NAME;
use crate::store::salvage::{Salvage, StateOrigin};
use crate::store::servers::Voters;
use crate::store::snapshots::Proven;
use crate::store::target::{Sealed, Target};
use crate::store::{
    Format, HeadPiece, Level, OpenStore, RedbSchema, Snapshots, StoreError, unwatched,
};
use crate::vfs::{Clock, Fs};

pub use account::{Account, LostKey};
pub(crate) use bases::Opening;
pub use bases::{BaseUse, Bases, TakenEntries, Unused, UnusedKind};
pub use outcome::{Dropped, GroupRepair, Repair, Wholeness};
pub use request::{Repaired, Request};
pub(crate) use term::{set_term, write_empty_log};

/// Maximum number of holes that the report lists. A hole is a range of missing indexes. Further
/// holes are only counted.
const HOLES_MAX: usize = 1_000;

/// A store to repair, and the target.
#[doc(hidden)]
pub struct Job<'j> {
    /// The damaged store.
    pub salvage: &'j dyn Salvage,
    /// The snapshots next to the damaged store.
    pub snapshots: Option<&'j Snapshots>,
    /// Where the new store is written.
    pub target: Target,
    /// Only report; write nothing.
    pub dry_run: bool,
    /// The tables that hold the log in a redb file, if the operator named them.
    pub redb: &'j RedbSchema,
    /// The file system of both stores.
    pub fs: &'j Arc<dyn Fs>,
    /// The clock used to wait for locks.
    pub clock: &'j dyn Clock,
}

/// Why a repair failed. No new store is published in that case.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// A store could not be read or written.
    #[error(transparent)]
    Store(StoreError),
    /// Nothing in the source can be proven to be correct.
    #[error("{}: no entry or key can be verified as intact", path.display())]
    Nothing {
        /// The source.
        path: PathBuf,
        /// Its format.
        format: Format,
        /// What is wrong with it.
        faults: Vec<Finding>,
    },
    /// The written store differs from what was read.
    #[error("the new store differs from the recovered data: {difference}")]
    Mismatch {
        /// A one-line description of the difference.
        difference: String,
        /// Where the new store was moved, so that it can be examined.
        set_aside: PathBuf,
    },
    /// The operator stopped the repair.
    #[error("cancelled")]
    Cancelled,
}

impl From<StoreError> for Error {
    fn from(error: StoreError) -> Error {
        match error {
            StoreError::Stopped => Error::Cancelled,
            error => Error::Store(error),
        }
    }
}

impl From<Stopped> for Error {
    fn from(_: Stopped) -> Error {
        Error::Cancelled
    }
}

/// Repairs the store at `source`: copies what can be proven, compares the copy, and renames it to
/// its final name.
///
/// # Errors
/// See [`Error`].
#[doc(hidden)]
pub fn run(job: Job<'_>, source: &Path, observer: &mut dyn Observer) -> Result<Repair, Error> {
    run_and_examine(job, source, observer).map(|(repair, _)| repair)
}

/// What `verify` finds in and around a source.
struct Seen {
    /// The errors in other files. [`Repair::beside`] is their view.
    beside: Vec<Finding>,
    /// The findings that came with a remedy or a precaution.
    in_source: Vec<Finding>,
    account: Account,
    /// What the files show, without any statement of the operator.
    voters: Voters,
}

/// The entries that have a zeroed sector.
#[derive(Default)]
struct Zeroed {
    /// The first [`HOLES_MAX`] of them.
    listed: Vec<LogIndex>,
    /// How many of them no snapshot covers.
    after_snapshot: u64,
}

/// Whether the usual reader can return an entry that damage has spoilt, and that a salvage leaves out.
pub(crate) fn may_misread_near_damage(format: Format) -> bool {
    format == Format::RaftFastlog
}

fn has_advice(finding: &Finding) -> bool {
    finding.advice.as_ref().is_some_and(|it| it.is_untold())
        || finding.precautions().next().is_some()
}

/// Whether the server gets around this damaged file with term and vote, and keeps its entries.
fn is_state_to_move_away(finding: &Finding) -> bool {
    let remedy = finding.advice.as_ref().map(|it| &it.remedy);
    finding.code == Code::IMPOSSIBLE_STATE && matches!(remedy, Some(Remedy::MoveAway(..)))
}

/// `finding` without its usual remedy. The caller knows the data directory, and so chooses that better.
fn as_found(finding: &Finding) -> Finding {
    let mut finding = finding.clone();
    let own = finding.advice.take().filter(|advice| advice.is_untold());
    finding.with_remedy(own.map(|advice| advice.remedy))
}

/// Like [`run`], and returns what `verify` finds.
fn run_and_examine(
    mut job: Job<'_>,
    source: &Path,
    observer: &mut dyn Observer,
) -> Result<(Repair, Seen), Error> {
    job.target.refuse_overlap(source)?;
    job.target = job.target.with_permissions_of(source)?;
    let snapshots = check_snapshots(job.snapshots, Level::Full, observer)?;
    let mut repair = initial_report(&job, &snapshots);
    let raised = job.raised_term(source, &snapshots, observer)?;
    let mut zeroed = Zeroed::default();
    let written = job.copy(&mut repair, &mut zeroed, &snapshots, raised, observer)?;
    let mut seen = job.examine_source(source, &mut repair, &snapshots, observer)?;
    seen.account.zeroed_after_snapshot = zeroed.after_snapshot;
    seen.account.zeroed_entries = zeroed.listed;
    seen.account.torn_end = zeros::has_torn_end(job.fs.as_ref(), job.salvage);
    seen.account.raised_term = raised;
    seen.account.raised_commits = job.raised_commits();
    repair.rejoin |= job.has_fatal_hole(&repair, &snapshots);
    repair.holes_covered_to = job.holes_covered_to(&repair, &snapshots);
    repair.beside = seen.beside.clone();
    if repair.entries == 0 && repair.state == "lost" {
        let salvaged = job.salvage.groups().first().map(|group| job.salvage.salvaged(group));
        let faults = salvaged.map_or(Vec::new(), |salvaged| salvaged.dropped.clone());
        let (path, format) = (source.to_owned(), job.salvage.format());
        return Err(Error::Nothing { path, format, faults });
    }
    let Some(sealed) = written else { return Ok((repair, seen)) };
    match job.compare(&sealed, raised, &mut repair, observer) {
        Ok(()) => {
            let path = sealed.publish()?;
            repair.out = Some(path.to_string_lossy().into_owned());
            Ok((repair, seen))
        }
        Err(Rejection::Failed(error)) => Err(error.into()),
        Err(Rejection::Different(difference)) => {
            Err(Error::Mismatch { difference, set_aside: sealed.set_aside()? })
        }
    }
}

/// Describes the store's files that are missing or misnamed.
fn lost_files(salvage: &dyn Salvage) -> Vec<String> {
    let lost = salvage.left_out().iter().filter(|fault| fault.severity == Severity::Error);
    let words = |fault: &Finding| match fault.group.as_ref().and_then(GroupId::name) {
        // The message of R118 says "this region" without its name.
        Some(name) if fault.code == Code::STATE_MISMATCH => {
            format!("group {name}: {}", fault.facts)
        }
        _ => fault.facts.to_string(),
    };
    lost.map(words).collect()
}

/// The initial report, before any entry is read.
fn initial_report(job: &Job<'_>, snapshots: &Proven) -> Repair {
    let lost_files = lost_files(job.salvage);
    let mut repair = Repair {
        format: job.salvage.format().as_str().to_owned(),
        covered_by_snapshot: lost_files.is_empty(),
        set_aside: job.salvage.set_aside().to_vec(),
        state: state_word(StateOrigin::Newest).to_owned(),
        lost_files,
        mended: job.salvage.mended().to_vec(),
        renewed: job.salvage.renewed().iter().map(Dropped::of).collect(),
        other_contents: job.salvage.other_contents().into_iter().collect(),
        told: job.redb.clone(),
        ..Repair::default()
    };
    for group in job.salvage.groups() {
        let salvaged = job.salvage.salvaged(&group);
        repair.holes_total += salvaged.missing.len() as u64;
        let holes_max = HOLES_MAX.saturating_sub(repair.holes.len());
        let part = GroupRepair::new(&group, salvaged, holes_max);
        repair.holes.extend_from_slice(&part.holes);
        repair.groups.push(part);
        repair.open_begin |= salvaged.open_begin;
        repair.open_end |= salvaged.open_end.is_some();
        let last = salvaged.missing.last().map(|hole| hole.last());
        let covered = job.covered_to(&group, snapshots);
        let are_covered = last.is_none_or(|last| covered >= Some(last));
        repair.covered_by_snapshot &= are_covered && salvaged.open_end.is_none();
        repair.from_commit_before += salvaged.from_commit_before;
        repair.from_orphans += salvaged.from_orphans;
        repair.unproven += salvaged.unproven;
        repair.unchecked += salvaged.unchecked;
        repair.worsen_state(salvaged.state);
        repair.dropped_total += salvaged.dropped_total;
        repair.dropped.extend(salvaged.dropped.iter().map(Dropped::of));
    }
    repair
}

impl Job<'_> {
    /// The last index that a snapshot of the group covers, or `None` if there is no snapshot. A
    /// snapshot marker in the log counts only if raftlog does not know where the server keeps its
    /// snapshots (`snapshots.in_view` is false).
    fn covered_to(&self, group: &GroupId, snapshots: &Proven) -> Option<LogIndex> {
        let beside = snapshots.newest.as_ref().map(|newest| newest.index);
        let marked = self.salvage.state(group).snapshot_id().map(|id| id.index);
        beside.max(marked.filter(|_| !snapshots.in_view))
    }

    fn sink_options(&self) -> SinkOptions {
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

    /// Reads every entry once and, unless this is a dry run, writes it. Returns the new store,
    /// which still has its temporary name. Returns `None` in a dry run, or if nothing could be
    /// saved.
    fn copy(
        &self,
        repair: &mut Repair,
        zeroed: &mut Zeroed,
        snapshots: &Proven,
        raised: Option<Term>,
        observer: &mut dyn Observer,
    ) -> Result<Option<Sealed>, Error> {
        let options = self.sink_options();
        // For some formats, `Salvage::copy` creates the new store after all entries were read.
        let mut writer = match self.dry_run || self.salvage.is_copied() {
            true => None,
            false => {
                let create = || create_sink(self.salvage.format(), self.target.clone(), &options);
                let sink = self.salvage.sink(&self.target)?.map_or_else(create, Ok)?;
                Some(BatchWriter::new(sink))
            }
        };
        // The totals are unknown.
        let mut meter = Meter::start(Phase::Copying, None, None, observer)?;
        for (position, group) in self.salvage.groups().into_iter().enumerate() {
            let state = self.new_state(&group, raised);
            if let Some(writer) = &mut writer {
                writer.sink().begin_group(&group, &state)?;
            }
            let state = rule_check::state_with_snapshot(state, &group, snapshots);
            let mut checker = RuleCheck::new(self, (&group, &state), snapshots, &options);
            let (mut first, mut last_term, mut began_without_log) = (None, None, false);
            for located in self.salvage.entries(&group)? {
                let located = located?;
                let is_zeroed =
                    zeros::has_zeroed_sector(self.fs.as_ref(), self.salvage.format(), &located);
                let entry = located.entry;
                if is_zeroed.map_err(StoreError::from)? {
                    zeroed.listed.extend((zeroed.listed.len() < HOLES_MAX).then_some(entry.index));
                    if Some(entry.index) > self.covered_to(&group, snapshots) {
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
            repair.covered_by_snapshot &= self.is_begin_covered(&group, first, snapshots);
            let lost = checker.finish(self.salvage.salvaged(&group), position, repair);
            // A log that the server began after its snapshot has a low term, but is no older copy.
            let is_current = began_without_log && self.salvage.state(&group).hard.term >= last_term;
            if raised.is_some() && !is_current {
                self.report_lost_vote(&group, repair);
            }
            let covered = self.covered_to(&group, snapshots);
            repair.covered_by_snapshot &= lost.is_none_or(|lost| covered >= Some(lost.last()));
            // No Raft library that stores a commit index starts on a log that ends before it.
            let last = repair.groups.get(position).and_then(|it| it.last_index);
            let end = last.max(covered).max(state.covered_id().map(|id| id.index));
            let lacks_committed = state.hard.commit.unwrap_or_default() > end.unwrap_or_default();
            repair.rejoin |= lacks_committed && !self.replaces_single_groups();
        }
        // `outrun` is set if etcd's key-value store is ahead of the new log.
        repair.rejoin |= self.salvage.outrun().is_some();
        // A snapshot cannot replace a lost vote, or entries lost from the end of the log.
        repair.covered_by_snapshot &= repair.state == "newest" && !repair.open_end;
        meter.finish(observer)?;
        let is_empty = repair.entries == 0 && repair.state == "lost";
        match writer.filter(|_| !is_empty) {
            Some(writer) => Ok(Some(writer.seal()?)),
            None if is_empty || self.dry_run => Ok(None),
            None => Ok(self.salvage.copy(&self.target)?),
        }
    }

    /// Whether one region can be replaced while the node keeps the others.
    fn replaces_single_groups(&self) -> bool {
        self.salvage.format() == Format::RaftEngine
    }

    /// Whether a group may lack an entry before its last one that no snapshot covers. A leader sends
    /// only what follows a log, so it never fills such a hole.
    fn has_fatal_hole(&self, repair: &Repair, snapshots: &Proven) -> bool {
        let is_fatal = |(id, group): (&GroupId, &GroupRepair)| {
            let covered = self.covered_to(id, snapshots);
            let stays_open = |hole: &IndexRange| {
                Some(hole.last()) > covered && Some(hole.first()) < group.last_index
            };
            let purged = self.salvage.state(id).compacted.map(|it| it.index);
            let begin = covered.max(purged).unwrap_or_default().next();
            let begins_late = group.open_begin && group.first_index > begin;
            // The report lists at most `HOLES_MAX` holes.
            let mut holes = group.holes.iter().chain(&self.salvage.salvaged(id).missing);
            begins_late || holes.any(stays_open)
        };
        !self.replaces_single_groups()
            && self.salvage.groups().iter().zip(&repair.groups).any(is_fatal)
    }

    /// Whether a snapshot covers everything that may be missing before the `first` entry of a
    /// group.
    fn is_begin_covered(
        &self,
        group: &GroupId,
        first: Option<LogIndex>,
        snapshots: &Proven,
    ) -> bool {
        let covered = self.covered_to(group, snapshots);
        let is_covered = match first.and_then(LogIndex::previous) {
            Some(before) => covered >= Some(before),
            None => covered.is_some(),
        };
        is_covered || !self.salvage.salvaged(group).open_begin
    }

    /// See [`Repair::holes_covered_to`]. Only for a store with a single log.
    fn holes_covered_to(&self, repair: &Repair, snapshots: &Proven) -> Option<LogIndex> {
        let groups = self.salvage.groups();
        let [group] = &groups[..] else { return None };
        let covered = self.covered_to(group, snapshots)?;
        let are_all_listed = repair.holes_total == repair.holes.len() as u64;
        let is_covered = are_all_listed
            && repair.lost_files.is_empty()
            && repair.holes.iter().all(|hole| hole.last() <= covered)
            && self.is_begin_covered(group, repair.first_index, snapshots);
        let has_holes = repair.holes_total > 0 || repair.open_begin;
        (is_covered && has_holes).then_some(covered)
    }

    /// Reads the source as `verify` does. If entries are
    /// missing and no snapshot covers them, this function records in `repair` two hints about where those
    /// entries may still be found. The first is the list of missing ranges that `inspect` can still
    /// read in the source. The second is the number of voters, because other voters may have the
    /// entries.
    fn examine_source(
        &self,
        source: &Path,
        repair: &mut Repair,
        snapshots: &Proven,
        observer: &mut dyn Observer,
    ) -> Result<Seen, Error> {
        let needs_other_voters = repair.needs_other_voters();
        let beside: Vec<Finding> =
            snapshots.findings.iter().filter(|it| it.is_error()).cloned().collect();
        let mut account = Account::of(self.salvage);
        let options = OpenOptions { redb: self.redb.clone(), ..OpenOptions::default() };
        let mut opened =
            match OpenStore::open(self.fs, self.clock, source, &options, &mut unwatched) {
                Ok(opened) => opened,
                Err(error) if matches!(error.other(), Some(StoreError::Io(_))) => {
                    return Err(Error::Store(error.into()));
                }
                Err(error) => {
                    // The source is too damaged to be opened as usual, but the saved entries may name the
                    // members.
                    let voters = self.voters(None, snapshots, repair, &mut account)?;
                    return Ok(Seen {
                        voters,
                        beside,
                        in_source: error.finding().map(as_found).into_iter().collect(),
                        account,
                    });
                }
            };
        let covered_to = |group: &GroupId| self.covered_to(group, snapshots);
        account.add_unsaved(opened.store.as_ref(), self.salvage, &covered_to, repair);
        // A new member from etcd's store has all that the store has applied.
        let in_store = opened.store.applied().filter(|_| self.salvage.outrun().is_some());
        let (holes, mut readable) = (repair.holes.clone(), Vec::new());
        let add = |readable: &mut Vec<IndexRange>, index: LogIndex| {
            let next = holes.partition_point(|hole| hole.last() < index);
            if !holes.get(next).is_some_and(|hole| hole.contains(index)) || Some(index) <= in_store
            {
                return;
            }
            let is_full = readable.len() == HOLES_MAX;
            match readable.last_mut().filter(|last| last.last().next() == Some(index)) {
                Some(last) => *last = IndexRange::new(last.first(), index).unwrap_or(*last),
                None if is_full => {}
                None => readable.push(IndexRange::single(index)),
            }
        };
        let mut add_readable = |_: &GroupId, head: &EntryHead| add(&mut readable, head.index);
        let has_one_log = opened.store.groups().is_ok_and(|groups| groups.len() == 1);
        // Do not search a raft-fastlog for the missing entries. That format has no checksums, so
        // the entries that could be read from it may be damaged.
        let can_find_missing = has_one_log && !may_misread_near_damage(self.salvage.format());
        let each: Option<&mut HeadVisitor<'_>> =
            if can_find_missing && needs_other_voters { Some(&mut add_readable) } else { None };
        // Only a full check finds every broken snapshot, and damage in parts of the source that are
        // not copied, such as redb's own tables or the values in etcd's store.
        let has_store = opened.store.applied().is_some();
        let needs_full_check =
            !beside.is_empty() || has_store || self.copies_requests_as_read(repair);
        let level = if needs_full_check { Level::Full } else { Level::Quick };
        let every_group = None;
        let node = NodeState::read((&opened).into(), level, every_group, each, observer)?;
        // When the source is read as usual, without the salvage, etcd's key-value store may turn
        // out to have applied more entries than the damaged log holds (R118). That error is left
        // out if the new log reaches the last applied entry.
        let state = opened.store.state(&GroupId::Unnamed).ok();
        let (applied, last) = (opened.store.applied(), state.and_then(|state| state.bounds));
        let is_caught_up = last.map(IndexRange::last) < applied && applied <= repair.last_index;
        let is_error_in_other_file = |finding: &&Finding| {
            let is_solved = is_caught_up && finding.code == Code::STATE_MISMATCH;
            finding.is_error()
                && !is_solved
                && finding.file().is_some_and(|file| !file.starts_with(source))
        };
        let findings = node.findings();
        let beside: Vec<Finding> =
            findings.iter().filter(is_error_in_other_file).map(as_found).collect();
        let of_state = findings.iter().filter(|it| is_state_to_move_away(it)).cloned();
        let in_source =
            of_state.chain(findings.iter().filter(|it| has_advice(it)).map(as_found)).collect();
        // Damage that leaves no group must not pass for an empty log.
        account.unknown_groups |=
            repair.groups.is_empty() && node.damage.iter().any(Finding::is_error);
        // A repair changes neither a command nor a file that says which member the node is.
        let has_every_entry = self.copies_requests_as_read(repair);
        let is_inherited = |it: &&Finding| match it.code {
            Code::DOUBTFUL_MEMBERS => self.salvage.is_copied(),
            Code::UNDECODABLE => has_every_entry && self.is_copied_unchanged(it),
            _ => false,
        };
        let errors = findings.iter().filter(|it| it.is_error() && !is_error_in_other_file(it));
        errors.filter(is_inherited).for_each(|error| add_error(error.clone(), repair));
        if self.dry_run && self.salvage.is_copied() {
            // The new store would get such a file as it is.
            let is_log = |file: &Path| self.salvage.files().iter().any(|it| it.path == file);
            let is_copied =
                |file: &Path| file.starts_with(source) && file != source && !is_log(file);
            let errors =
                node.damage.iter().filter(|it| it.is_error() && it.file().is_some_and(is_copied));
            errors.for_each(|error| add_error(error.clone(), repair));
        }
        // An error in another file can make a sound log break Raft rules. For example, a damaged
        // snapshot leaves a gap before the first entry. So then only damage to the log itself counts.
        let is_damage_to_log = |finding: &Finding| {
            finding.severity > Severity::Info
                && finding.file().is_some_and(|file| file.starts_with(source))
        };
        repair.is_source_sound = match beside.is_empty() {
            true => findings.is_sound(),
            false => !node.damage.iter().any(is_damage_to_log),
        };
        let voters = self.voters(Some(&node), snapshots, repair, &mut account)?;
        if !needs_other_voters {
            return Ok(Seen { beside, in_source, account, voters });
        }
        // The usual reader may begin at a snapshot, although the files have earlier entries.
        if let Some(reach) = opened.store.reach_back().filter(|_| can_find_missing) {
            readable.clear();
            let pieces = opened.store.head_runs(&GroupId::Unnamed, IndexRange::ALL);
            for piece in pieces.into_iter().flatten().flatten() {
                let run = match piece {
                    HeadPiece::Run(run) => run.range,
                    HeadPiece::One(one) => IndexRange::single(one.head.index),
                };
                let first = run.first().0.max(reach.doubtful_to.saturating_add(1));
                (first..=run.last().0).for_each(|index| add(&mut readable, LogIndex(index)));
            }
        }
        repair.left_in_source = readable;
        Ok(Seen { beside, in_source, account, voters })
    }

    /// Whether the new store lacks no entry, and so has every broken request that the usual reader finds.
    fn copies_requests_as_read(&self, repair: &Repair) -> bool {
        match repair.wholeness() {
            Wholeness::Whole => true,
            Wholeness::Noted | Wholeness::Unproven => self.salvage.format() == Format::BoltDb,
            Wholeness::Unsound | Wholeness::Holes => false,
        }
    }

    /// Whether the entry of `finding` was neither corrected nor replaced by another copy.
    fn is_copied_unchanged(&self, finding: &Finding) -> bool {
        let dropped = &self.salvage.salvaged(&GroupId::Unnamed).dropped;
        let is_corrected = |place: &Place| {
            let range = place.offset_bytes..place.offset_bytes.saturating_add(place.len_bytes);
            self.salvage.mended().iter().any(|it| range.contains(&it.offset_bytes))
        };
        // An entry whose envelope does not decode has no term.
        let is_envelope_corrected = finding.term.is_none() && !self.salvage.mended().is_empty();
        finding.index.is_some()
            && dropped.iter().all(|it| it.index != finding.index)
            && !is_envelope_corrected
            && !finding.place.as_ref().is_some_and(is_corrected)
    }

    /// Opens the written store. The tables of a log in redb are usually detected by their content.
    /// If there is too little content for that, the source's table names are used.
    fn open_written(&self, sealed: &Sealed, repair: &mut Repair) -> Result<OpenStore, StoreError> {
        let origin = self.salvage.redb();
        let file_pattern =
            origin.as_ref().and_then(|origin| Some(origin.files.as_ref()?.pattern()));
        let open_with = |redb: &RedbSchema| {
            let redb = RedbSchema { file_pattern: file_pattern.clone(), ..redb.clone() };
            let alone = OpenOptions { alone: true, redb, ..OpenOptions::default() };
            OpenStore::open(self.fs, self.clock, &sealed.partial(), &alone, &mut unwatched)
                .map_err(StoreError::from)
        };
        // With fewer rows, the same layout may not be found again.
        if let Some(origin) = origin.as_ref().filter(|origin| origin.schema == SCHEMA_NAME) {
            return open_with(&origin.tables);
        }
        let found = open_with(self.redb);
        let groups_differ = match &found {
            Ok(OpenStore { store, .. }) => {
                // Without entries, the records alone may suggest another encoding.
                let has_other_schema =
                    origin.as_ref().is_some_and(|origin| origin.schema != store.profile().schema);
                store.groups()? != self.salvage.groups()
                    || store.profile().schema == SCHEMA_NAME
                    || has_other_schema && repair.entries == 0
            }
            Err(error) => {
                matches!(
                    error,
                    StoreError::NotFound { .. }
                        | StoreError::Ambiguous { .. }
                        | StoreError::Refused { .. }
                )
            }
        };
        let Some(origin) = origin.filter(|_| groups_differ) else { return found };
        match (open_with(&origin.tables), found) {
            // A table without rows is not recognised as a group, so even a correct store may list
            // different groups.
            (Err(_), Ok(found)) => Ok(found),
            (opened, _) => {
                repair.told = origin.tables;
                opened
            }
        }
    }

    /// Compares the written store with what was read from the source.
    fn compare(
        &self,
        sealed: &Sealed,
        raised: Option<Term>,
        repair: &mut Repair,
        observer: &mut dyn Observer,
    ) -> Result<(), Rejection> {
        let opened = self.open_written(sealed, repair).map_err(Rejection::of_target)?;
        let written = &opened.store;
        // The totals are unknown.
        let mut meter = Meter::start(Phase::Comparing, None, None, observer)?;
        let difference = self.salvage.difference_beside_log(sealed, self.fs.as_ref());
        if let Some(difference) = difference.map_err(Rejection::of_target)? {
            return Err(Rejection::Different(difference));
        }
        // Not every format records the newest snapshot.
        let state_fields = StateFields { snapshot: false, ..StateFields::MEANING };
        for group in self.salvage.groups() {
            let state = written.state(&group).map_err(Rejection::of_target)?;
            let differences = self.new_state(&group, raised).differences(&state, &state_fields);
            if let Some(found) = differences.first() {
                return Err(Rejection::Different(format!("{} of the state", found.field)));
            }
            let entries = written.entries(&group, IndexRange::ALL);
            let expected = self.salvage.entries(&group)?;
            let each = |payload_bytes| meter.entry(payload_bytes, observer);
            let entries = entries.map_err(Rejection::of_target)?;
            compare_entries(expected, entries, &self.salvage.preserved_fields(), each)?;
        }
        meter.finish(observer)?;
        add_errors_of_copy(&opened, (&sealed.partial(), self.target.path()), repair, observer)
            .map_err(Rejection::of_target)
    }
}

/// Adds the damage that `verify` finds in the new store, such as that of a file which was copied as it
/// is. The rules of Raft were checked while the entries were read.
fn add_errors_of_copy(
    copy: &OpenStore,
    (partial, published): (&Path, &Path),
    repair: &mut Repair,
    observer: &mut dyn Observer,
) -> Result<(), StoreError> {
    let node = NodeState::read(copy.into(), Level::Quick, None, None, observer)?;
    for mut error in node.damage.iter().filter(|finding| finding.is_error()).cloned() {
        if let Some(place) = &mut error.place
            && let Ok(inside) = place.file.strip_prefix(partial)
        {
            place.file = published.iter().chain(inside).collect::<PathBuf>().into();
        }
        add_error(error, repair);
    }
    Ok(())
}

/// Adds an error that the new store has, unless the report has one with its code.
fn add_error(error: Finding, repair: &mut Repair) {
    if !repair.broken.iter().chain(&repair.beside).any(|known| known.code == error.code) {
        repair.broken_rules += 1;
        repair.broken.push(error.without_remedy());
    }
}

/// Everything that is wrong with the source and with the new store, apart from what lies beside it.
/// A salvage attaches no advice. Where the usual reader has `found` the same, its finding counts.
pub(crate) fn findings_in_log(
    salvage: &dyn Salvage,
    repair: &Repair,
    found: &[Finding],
) -> Findings {
    let groups = salvage.groups();
    let dropped = groups.iter().flat_map(|group| &salvage.salvaged(group).dropped);
    let faults = dropped.chain(salvage.renewed()).chain(salvage.left_out()).chain(&repair.broken);
    let finding = |fault: &Finding| {
        let same = found.iter().chain(salvage.inherited()).find(|it| it.has_facts_of(fault));
        let Some(mut finding) = same.cloned() else { return fault.clone() };
        (finding.severity, finding.index, finding.term) = (fault.severity, fault.index, fault.term);
        finding.group.clone_from(&fault.group);
        finding
    };
    faults.map(finding).collect()
}
