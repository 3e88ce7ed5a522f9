//! Decides what a node needs, and carries that out. `raftlog verify` prints the first option of an
//! [`Assessment`], and `raftlog repair --in-place` is [`Request::repair_in_place`]:
//!
//! ```
//! use std::sync::Arc;
//!
//! use raftlog_jobs::assess::{Error, Request, Status};
//! use raftlog_jobs::event::Unobserved;
//! use raftlog_jobs::vfs::Fs;
//! use raftlog_jobs::vfs::os::{OsClock, OsFs};
//!
//! # let temp = tempfile::tempdir()?;
//! # let node = temp.path();
//! # let mut bytes = std::fs::read("../../fixtures/dkron/raft.redb")?;
//! # bytes[138_027] ^= 4;
//! # std::fs::write(node.join("raft.redb"), bytes)?;
//! let fs: Arc<dyn Fs> = Arc::new(OsFs);
//! let request = Request::default();
//! assert_eq!(request.run(&fs, &OsClock, node, &mut Unobserved).status, Status::Damaged);
//!
//! match request.repair_in_place(&fs, &OsClock, node, &mut Unobserved) {
//!     Ok(done) => println!("before you start the server: {:?}", done.conditions),
//!     Err(Error::Consent(losses)) => println!("to continue, set `allowed` to {losses:?}"),
//!     Err(error) => return Err(error.into()),
//! }
//! assert_eq!(request.run(&fs, &OsClock, node, &mut Unobserved).status, Status::Ok);
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```

mod candidates;
mod carry_out;
mod evidence;
mod fix;
mod groups;
mod kept_logs;
mod later_writes;
mod new_log;
mod new_state;
mod procedures;
mod rebuild;
mod second_log;
mod side_by_side;
mod status;
mod unchanged;

use std::path::{Path, PathBuf};
use std::sync::Arc;

use raftlog_model::change::Losses;
use raftlog_model::event::Observer;
use raftlog_model::remedy::{Advice, Loss};
use raftlog_model::{Finding, IoError};
use raftlog_store::{DamagedStore, Format, OpenError, OpenOptions, Recognised, StoreError};
use raftlog_vfs::{Clock, Fs};

use crate::repair::{BaseUse, Bases, Opening, Repaired};
use crate::rewind::{self, Rescue};
use crate::verify::{self, Problem, Report};
use candidates::Assessor;

pub(crate) use candidates::has_writes_after;
pub use carry_out::{Error, Fixed};
pub use fix::{Cost, Fix, Kind, Need};
pub(crate) use groups::Groups;
pub use raftlog_store::servers::Voters;
pub use side_by_side::Assessed;
pub use status::Status;
#[doc(hidden)]
pub use {
    crate::gate::procedures::{COMPARE_GROUPS, COMPARE_UNKNOWN_GROUPS},
    fix::Means,
    later_writes::LaterWrites,
    new_log::Trial,
    rebuild::Rebuild,
    status::{by_relevance, is_consequence},
};

/// What the operator knows about a node, and allows.
#[derive(Clone, Debug, Default)]
#[non_exhaustive]
pub struct Request {
    /// How the node is read and checked.
    pub check: verify::Request,
    /// Backups, other nodes, converted logs and saved snapshots that may have what the node has lost.
    pub bases: Vec<PathBuf>,
    /// States that the node is the sole voter. Its files need not prove that, but may contradict it.
    pub is_sole_voter: bool,
    /// The format of a log that is too damaged to be recognised.
    pub format: Option<Format>,
    /// For a repair: the name of the option to carry out instead of the first.
    pub option: Option<String>,
    /// For a repair: the node's id, if its files do not show it.
    pub member: Option<String>,
    /// For a repair: what it may lose.
    pub allowed: Losses,
    /// For a repair: check everything, but change nothing.
    pub dry_run: bool,
    /// The other logs of the directory, one of which may be the original of this one.
    logs_beside: Vec<PathBuf>,
}

/// The state of a node, and what can be done about it.
#[derive(Debug)]
#[non_exhaustive]
pub struct Assessment {
    /// The verdict.
    pub status: Status,
    /// The finding that decides it.
    pub cause: Option<Finding>,
    /// Whether other voters have the node's data.
    pub voters: Voters,
    /// The options that are safe for the cluster, the recommended one first. Those that wait for a base or a
    /// statement come last, even if they would keep more. Empty if the path is no node, or if raftlog knows no fix.
    pub options: Vec<Fix>,
    /// All that the check has found.
    pub report: Report,
    /// Why the bases cannot be used, if one is unreadable, is of another history, or is ahead of the node.
    pub refused_base: Option<rewind::Error>,
    /// Logs that conversions have kept, and that would supply missing entries as bases.
    pub kept_logs: Vec<PathBuf>,
    /// What a new log would contain, if that was found out.
    #[doc(hidden)]
    pub trial: Option<Trial>,
}

/// A node that was checked, and the files that the check has seen.
#[doc(hidden)]
pub struct CheckedNode {
    fs: Arc<dyn Fs>,
    report: Report,
}

impl CheckedNode {
    /// The log that was checked, if one was found.
    #[doc(hidden)]
    pub fn log(&self) -> Option<&Recognised> {
        self.report.description()
    }
}

impl Request {
    /// Assesses the node, log or archive at `path`. Nothing is changed. A healthy node is read once; a
    /// damaged one is read again to find out what each option loses.
    pub fn run(
        &self,
        fs: &Arc<dyn Fs>,
        clock: &dyn Clock,
        path: &Path,
        observer: &mut dyn Observer,
    ) -> Assessment {
        match self.check(fs, clock, path, observer) {
            Ok(checked) => self.conclude(checked, None, clock, path, observer),
            Err(error) => Assessment::of_error(error),
        }
    }

    /// The first half of [`Request::run`]: verifies the node.
    ///
    /// # Errors
    /// If a base does not exist, or the files contradict the request.
    #[doc(hidden)]
    pub fn check(
        &self,
        fs: &Arc<dyn Fs>,
        clock: &dyn Clock,
        path: &Path,
        observer: &mut dyn Observer,
    ) -> Result<CheckedNode, StoreError> {
        for base in &self.bases {
            fs.metadata(base).map_err(|error| IoError::new("open", base, error))?;
        }
        let mut fs = Arc::clone(fs);
        let report = self.check.run_on_live_copy(&mut fs, clock, path, observer);
        self.refuse_contradiction(voters_of(&report), path)?;
        Ok(CheckedNode { fs, report })
    }

    /// The second half of [`Request::run`]: finds the options. A caller that has salvaged the log in
    /// between passes that result as `trial`, so that the log is not salvaged again.
    #[doc(hidden)]
    pub fn conclude(
        &self,
        checked: CheckedNode,
        trial: Option<Trial>,
        clock: &dyn Clock,
        path: &Path,
        observer: &mut dyn Observer,
    ) -> Assessment {
        let CheckedNode { fs, report } = checked;
        if !candidates::is_node(&report) && trial.is_none() {
            return Assessment::of_report(report);
        }
        let assessor = Assessor { trial, ..Assessor::new(self, &fs, clock, path, observer) };
        self.find_options(assessor, report, path).unwrap_or_else(Assessment::of_error)
    }

    fn find_options(
        &self,
        mut assessor: Assessor<'_>,
        mut report: Report,
        path: &Path,
    ) -> Result<Assessment, StoreError> {
        let (voters, mut options) = assessor.options(&mut report)?;
        assessor.add_evidence_of_bases(&mut report, voters, &mut options);
        // The search for options may find voters that the check has not seen.
        self.refuse_contradiction(voters, path)?;
        Ok(Assessment {
            kept_logs: assessor.helpful_kept_logs(options.first())?,
            voters,
            options,
            trial: assessor.trial,
            refused_base: assessor.refused_base,
            ..Assessment::of_report(report)
        })
    }

    /// Opens the log at `path` and the bases, for a [repair into a new log](crate::repair::Request).
    ///
    /// # Errors
    /// As [`DamagedStore::open`]. A base that cannot be opened is reported by the repair.
    pub fn open_damaged(
        &self,
        fs: &Arc<dyn Fs>,
        clock: &dyn Clock,
        path: &Path,
        observer: &mut dyn Observer,
    ) -> Result<(DamagedStore, Bases), OpenError> {
        let options = &OpenOptions { format: self.format, ..self.check.open.clone() };
        let bases = &self.bases;
        let scratch = &self.check.scratch;
        Opening { fs, clock, options, bases, scratch }.open(path, observer)
    }

    /// Fails if the operator states that the node is the sole voter, but its files show other voters.
    fn refuse_contradiction(&self, voters: Voters, path: &Path) -> Result<(), StoreError> {
        if self.is_sole_voter && voters == Voters::Several {
            return Err(StoreError::Refused {
                path: path.to_owned(),
                what: "its files show other voters, so it is not the sole voter".to_owned(),
                next_step: procedures::NOT_SOLE_VOTER.to_owned(),
            });
        }
        Ok(())
    }
}

/// What the log shows about other voters, if it was read.
fn voters_of(report: &Report) -> Voters {
    report.node.as_ref().map_or(Voters::Unknown, |node| node.voters())
}

impl Assessment {
    fn of_error(error: StoreError) -> Assessment {
        Assessment::of_report(Report {
            problem: Some(Problem::Store(error.into())),
            ..Report::default()
        })
    }

    /// The assessment of something that raftlog cannot change, such as an archive.
    #[doc(hidden)]
    pub fn of_report(report: Report) -> Assessment {
        let voters = voters_of(&report);
        Assessment {
            status: Status::of(&report),
            cause: status::cause(&report).cloned(),
            voters,
            options: Vec::from_iter(candidates::for_archive(&report).map(Fix::by_hand)),
            report,
            refused_base: None,
            kept_logs: Vec::new(),
            trial: None,
        }
    }

    /// The option that `verify` prints, and that [`Request::repair_in_place`] carries out.
    pub fn recommended(&self) -> Option<&Fix> {
        self.options.first()
    }

    /// What a new log would contain, if that was found out.
    #[doc(hidden)]
    pub fn repaired(&self) -> Option<&Repaired> {
        self.trial.as_ref()?.repaired.as_ref().ok()
    }

    /// What a new log would take from each base, or why it would take nothing.
    pub fn bases(&self) -> &[BaseUse] {
        self.trial.as_ref().map_or(&[], Trial::bases)
    }

    /// The options that keep more than the recommended one, once the operator gives what they need.
    pub fn better_options(&self) -> impl Iterator<Item = &Fix> {
        let is_better = |fix: &&Fix| self.recommended().is_some_and(|first| fix.improves_on(first));
        self.options.iter().filter(|fix| fix.is_waiting()).filter(is_better)
    }

    /// Whether the node can continue only after the other voters have elected a leader.
    #[doc(hidden)]
    pub fn needs_leader(&self) -> bool {
        self.recommended().is_some_and(|fix| {
            let drops_own_copy = fix.kind != Kind::NewLog && fix.loss.loses == Loss::OwnCopy;
            fix.kind == Kind::Rejoin || drops_own_copy || fix.needs_leader
        })
    }

    /// Whether the options keep more than `advice`, which was chosen for a single finding.
    #[doc(hidden)]
    pub fn supersedes(&self, advice: &Advice) -> bool {
        Rescue::may_improve(advice) && self.options.iter().any(|fix| fix.kind == Kind::Rebuild)
    }

    /// Whether the recommended option certainly leaves a node that starts with all its data.
    #[doc(hidden)]
    pub fn has_lossless_fix(&self) -> bool {
        // Only a log that was read shows where it ends.
        let is_end_known = self.report.node.is_some()
            && !self
                .report
                .findings
                .iter()
                .any(|finding| finding.code == raftlog_model::Code::TORN_WRITE);
        let is_lossless =
            |fix: &Fix| fix.is_cure && fix.changes_node() && fix.loss.consent == Losses::NONE;
        is_end_known && self.recommended().is_some_and(is_lossless)
    }
}
