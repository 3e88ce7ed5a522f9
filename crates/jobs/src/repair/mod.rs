//! Copies all provably correct data from a damaged store into a new store of the same format.
//!
//! A [`Salvage`] reads what can be saved from the damaged store, the *source*; each format has its
//! own implementation. The *usual reader* is the one that `verify` uses. A *hole* is a range of
//! missing indexes. An *open* beginning or end of a log is one at which entries may be lost.
//! The source is never changed.
//!
//! 1. `request` chooses the salvage. Other copies of the log may complete it (`bases`), and the log
//!    of a sole voter may be truncated before a hole (`truncated`). Both make a `revised` salvage.
//! 2. `term` and `commit` raise a current term or a commit index that is too low for the Raft
//!    library.
//! 3. `copying` writes the new store under a temporary name. Meanwhile, `rule_check` checks the
//!    entries against the rules of Raft, and `zeros` looks for zeroed sectors.
//! 4. `source` reads the source again with the usual reader. `account` reports what the salvage has
//!    overlooked, and `voters` finds out whether the node is the sole voter.
//! 5. `holes` decides which holes a snapshot covers, and which keep the node from starting.
//! 6. `written` compares the new store with the salvage. Only then does it get its final name.
//! 7. `verdict` decides whether the node may use the new log, and `advice` what the operator should
//!    do next.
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
//! let log = dir.join("raft.redb");
//! let options = OpenOptions::default();
//! let damaged = DamagedStore::open(&fs, &OsClock, &log, &options, &mut unwatched)?;
//! let target = Target::check(Arc::clone(&fs), &dir.join("repaired.redb"), false)?;
//! let done = Request::of(&damaged, &options.redb).run(&fs, &OsClock, target, &mut Unobserved)?;
//! assert_eq!((done.repair.entries, done.repair.holes_total), (613, 0));
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```

mod account;
mod advice;
mod bases;
mod commit;
mod copying;
mod holes;
mod outcome;
mod ranges;
mod request;
mod revised;
mod rule_check;
mod source;
mod term;
mod truncated;
mod verdict;
mod voters;
mod written;
mod zeros;

use std::path::{Path, PathBuf};
use std::sync::Arc;

use raftlog_model::event::{Observer, Stopped};
use raftlog_model::{Code, Finding, GroupId};
use raftlog_store::salvage::{Salvage, StateOrigin};
use raftlog_store::servers::Voters;
use raftlog_store::snapshots::Proven;
use raftlog_store::target::Target;
use raftlog_store::{Format, Level, RedbSchema, Snapshots, StoreError};
use raftlog_vfs::{Clock, Fs};

use crate::copy::Rejection;
use crate::node::check_snapshots;
use crate::repair::outcome::state_word;

pub use account::{Account, LostKey};
pub(crate) use bases::Opening;
pub use bases::{BaseUse, Bases, TakenEntries, Unused, UnusedKind};
pub use outcome::{Dropped, GroupRepair, Repair, Wholeness};
pub use request::{Repaired, Request};
pub(crate) use term::{set_term, write_empty_log};

/// Maximum number of holes that the report lists. Further holes are only counted.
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
    /// The findings that came with a remedy or a precaution.
    in_source: Vec<Finding>,
    account: Account,
    /// What the files show, without any statement of the operator.
    voters: Voters,
}

/// Whether the usual reader can return a damaged entry that a salvage leaves out.
pub(crate) fn may_misread_near_damage(format: Format) -> bool {
    format == Format::RaftFastlog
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
    let (written, zeroed) = job.copy(&mut repair, &snapshots, raised, observer)?;

    let mut seen = job.examine_source(source, &mut repair, &snapshots, observer)?;
    seen.account.zeroed_after_snapshot = zeroed.after_snapshot;
    seen.account.zeroed_entries = zeroed.listed;
    seen.account.torn_end = zeros::has_torn_end(job.fs.as_ref(), job.salvage);
    seen.account.raised_term = raised;
    seen.account.raised_commits = job.raised_commits();
    repair.rejoin |= job.has_fatal_hole(&repair, &snapshots);
    repair.holes_covered_to = job.holes_covered_to(&repair, &snapshots);

    if repair.has_nothing() {
        let salvaged = job.salvage.groups().first().map(|group| job.salvage.salvaged(group));
        let faults = salvaged.map_or(Vec::new(), |salvaged| salvaged.dropped.clone());
        return Err(Error::Nothing {
            path: source.to_owned(),
            format: job.salvage.format(),
            faults,
        });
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
    let errors = salvage.left_out().iter().filter(|fault| fault.is_error());
    let describe = |fault: &Finding| match fault.group.as_ref().and_then(GroupId::name) {
        // The message of R118 says "this region" without its name.
        Some(name) if fault.code == Code::STATE_MISMATCH => {
            format!("group {name}: {}", fault.facts)
        }
        _ => fault.facts.to_string(),
    };
    errors.map(describe).collect()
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
        let last_missing = salvaged.missing.last().map(|hole| hole.last());
        let are_holes_covered = last_missing <= job.covered_to(&group, snapshots);
        repair.covered_by_snapshot &= are_holes_covered && salvaged.open_end.is_none();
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
