//! Writes a new data directory on which a node starts as it was before an entry, or without one
//! entry. The server itself replays the log: this job only combines an earlier state with the right
//! entries.
//!
//! # Terms
//! - The *node* is the data directory or backup that is rewound. A *base* is another backup, data
//!   directory or saved file that the operator supplies. Both are *inputs*.
//! - A *saved file* is a snapshot archive or database that the server saved for an operator. It has
//!   no log.
//! - A *state* is a snapshot or database from which the server can start. A log that begins at
//!   entry 1 usually also supplies the *empty state*, which has no files.
//! - The *chain* is the node's log, extended with entries from the bases.
//! - The *rewind point*, `cut` in the code, is the first entry that is left out, or the skipped
//!   entry.
//! - Two inputs have the same *history* if they come from one cluster, with no restore in between.
//!
//! # Rules
//! A rewind does not select one base. It pools the entries and states of the node and all bases,
//! and then chooses one state. The state and the entries may come from different inputs.
//!
//! 1. Each input is verified, and supplies its readable entries and its sound states (`input`).
//! 2. The bases are joined to the node's log, newest first (`chain`). A base supplies missing
//!    entries, and intact copies of damaged ones, as far as its log is shown to have the node's
//!    history (`history`). It never supplies entries after the end of the node's log.
//!    The *candidates* are the node's states, and each state of a base whose last entry, or the
//!    entry after that, is in the chain. An entry that the server cannot apply counts as missing
//!    from here on. A *doubtful* entry, which is only suspected of damage, stays
//!    (`flawed`).
//! 3. The node's states and the empty state are *proven*. So are the states of a base that shares an
//!    entry with the chain, other than the entries that every restore writes. Every other candidate
//!    is checked against the log (`state_checks`), and by a replay (`proof`). A state that is
//!    neither proven nor contradicted by these checks is *unproven*. It remains a candidate.
//! 4. A base that cannot be opened, or that is shown to have another history, makes an operator's
//!    rewind fail, even if that base is not needed. A repair or a recovery normally continues
//!    without it (`bases`). A base that merely cannot be joined or proven is not an error.
//! 5. The request gives the rewind point, and so the last entry to keep (`plan`, `until`).
//! 6. A candidate is usable if it ends before the rewind point, and the chain has every entry that
//!    the server needs from there to the last entry to keep. Among the usable states, the rewind
//!    prefers first one that spares the server all doubtful entries, then one that is not a saved
//!    file, and only then the newest. If the server's snapshots may contain later writes, it takes
//!    the oldest usable state instead. In a tie, the node wins over a base (`states`).
//! 7. Proof plays no part in that choice. If the chosen state is unproven, the result has a warning
//!    (`warnings`), and no other state is tried. Only the repair of one of several voters
//!    (`Purpose::Member`) is refused in that case (`plan`).
//! 8. A skip must not change the effect of later entries (`skip`). A result that replaces a sole
//!    voter (`role`) must not lose writes that a base or the node's state has beyond the log,
//!    except in a recovery (`beyond`).
//! 9. The directory is written under a temporary name, verified, and then published (`directory`).
//!
//! # Example
//! ```
//! use std::sync::Arc;
//!
//! use raftlog_jobs::event::Unobserved;
//! use raftlog_jobs::model::LogIndex;
//! use raftlog_jobs::rewind::{Cut, Request};
//! use raftlog_jobs::store::target::Target;
//! use raftlog_jobs::vfs::Fs;
//! use raftlog_jobs::vfs::os::{OsClock, OsFs};
//!
//! # let temp = tempfile::tempdir()?;
//! # let packed = std::fs::File::open("../../fixtures/boltdb/dkron-single.tar.gz")?;
//! # tar::Archive::new(flate2::read::GzDecoder::new(packed)).unpack(&temp)?;
//! # let dir = temp.path();
//! let fs: Arc<dyn Fs> = Arc::new(OsFs);
//! let node = dir.join("dkron-single");
//! let target = Target::check(Arc::clone(&fs), &dir.join("before"), false)?;
//! let request = Request::new(Cut::Before(LogIndex(600)));
//! let rewound = request.run(&fs, &OsClock, &node, target, &mut Unobserved)?;
//! assert_eq!(rewound.last_index, LogIndex(599));
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```

mod bases;
mod beyond;
pub(crate) mod chain;
mod chunks;
mod directory;
mod error;
mod files;
mod flawed;
pub(crate) mod history;
pub(crate) mod indexes;
pub(crate) mod input;
mod outcome;
mod own_layout;
pub(crate) mod plan;
mod procedures;
pub(crate) mod proof;
pub(crate) mod replay;
mod replayed_state;
mod rescue;
mod role;
mod saved;
mod skip;
mod state_checks;
mod states;
pub(crate) mod until;
mod values;
mod warnings;

use std::path::{Path, PathBuf};
use std::sync::Arc;

use raftlog_model::LogIndex;
use raftlog_model::change::Losses;
use raftlog_model::event::Observer;
use raftlog_store::servers::keys::Scratch;
use raftlog_store::target::{PartialTarget, Target};
use raftlog_store::{Level, OpenOptions};
use raftlog_vfs::overlay::Overlay;
use raftlog_vfs::{Clock, Fs};

use crate::change::{self, Fingerprint, Installation, Node};
use crate::inspect::UtcTime;
use crate::live;
use crate::rehearsal::{self, REHEARSED};
use crate::rewind::outcome::Installing;
use crate::source::NamedSource;
use directory::Directory;
use input::{Input, Opening};
use plan::Plan;
use replayed_state::ReplayedState;

pub use beyond::BeyondLog;
pub use error::{Error, Refusal};
pub use outcome::{LeftOut, Rewound};
#[doc(hidden)]
pub use rescue::Rescue;
pub use warnings::{Warning, WarningKind};

/// Where the log changes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Cut {
    /// The log ends just before this entry, and the node is the only member.
    Before(LogIndex),
    /// As `Before`, for the first entry that was appended after this time.
    Until(UtcTime),
    /// A no-op takes the place of this entry. The members and all later entries stay.
    Skip(LogIndex),
}

/// What the new directory is for.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Purpose {
    /// The operator has chosen the rewind point and each base.
    Undo,
    /// It replaces a damaged sole voter.
    SoleVoter,
    /// It gives one of several voters a new state. The members, the entries and the vote stay.
    Member,
    /// It becomes the sole voter of a cluster that has lost its majority, and keeps as many entries
    /// as it can, whatever the rewind point is.
    Recovery,
}

/// A rewind as an operator asks for it.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Request {
    /// What is undone.
    pub cut: Cut,
    /// Backups, data directories and saved snapshots that have earlier states and entries.
    pub bases: Vec<PathBuf>,
    /// The node's id, if its files do not record it.
    pub member: Option<String>,
    /// The operator states that the node is the sole voter. This has no effect if the files show
    /// another voter.
    pub is_sole_voter: bool,
    /// How the stores are opened.
    pub open: OpenOptions,
    /// How a live copy of the node's files is taken, if its server may be running.
    pub live: Option<live::Options>,
    /// Where backups are unpacked.
    pub scratch: PathBuf,
    /// Whether the caller installs the result at once, and so needs no command for that.
    #[doc(hidden)]
    pub is_in_place: bool,
    pub(crate) purpose: Purpose,
}

impl Request {
    /// A request without bases.
    pub fn new(cut: Cut) -> Request {
        Request {
            cut,
            bases: Vec::new(),
            member: None,
            open: OpenOptions::default(),
            live: None,
            scratch: std::env::temp_dir(),
            is_sole_voter: false,
            is_in_place: false,
            purpose: Purpose::Undo,
        }
    }

    /// Reads the data directory or backup `node`, and writes `target`. No source is written.
    ///
    /// # Errors
    /// See [`Error`]. The target does not exist then.
    pub fn run(
        &self,
        fs: &Arc<dyn Fs>,
        clock: &dyn Clock,
        node: &Path,
        target: Target,
        observer: &mut dyn Observer,
    ) -> Result<Rewound, Error> {
        // If the node is missing, the attempt to open it gives a better error than this check.
        if fs.metadata(node).is_ok() {
            target.refuse_overlap(node)?;
        }
        self.rewind(fs, clock, node, Some((fs, target)), observer)
    }

    /// Says what [`Request::run`] would do.
    ///
    /// # Errors
    /// See [`Error`].
    pub fn dry_run(
        &self,
        fs: &Arc<dyn Fs>,
        clock: &dyn Clock,
        node: &Path,
        observer: &mut dyn Observer,
    ) -> Result<Rewound, Error> {
        self.rewind(fs, clock, node, None, observer)
    }

    fn opening(&self) -> Opening<'_> {
        Opening { options: &self.open, scratch: &self.scratch, database_level: Level::Full }
    }

    fn skipped(&self) -> Option<LogIndex> {
        if let Cut::Skip(index) = self.cut { Some(index) } else { None }
    }

    /// Plans the rewind, and writes it to `target`. Without a target, this is a dry run. The target
    /// may be in another file system than the sources.
    pub(crate) fn rewind(
        &self,
        fs: &Arc<dyn Fs>,
        clock: &dyn Clock,
        node: &Path,
        target: Option<(&Arc<dyn Fs>, Target)>,
        observer: &mut dyn Observer,
    ) -> Result<Rewound, Error> {
        let source = NamedSource::open(fs, clock, node, &self.open, self.live.as_ref(), observer)?;
        let mut own = Input::of(source, clock, self.opening(), observer)?;
        // One of several voters must not apply entries that may be uncommitted.
        if self.skipped().is_none() && self.purpose != Purpose::Member {
            own.allow_replay_of_state();
        }
        if self.purpose == Purpose::Recovery {
            own.add_store_ahead_of_log()?;
            own.drop_replaced_entries()?;
        }
        let server = own.server().ok_or(Error::OtherServer)?;
        let undo = server.operation.undo.ok_or(Error::OtherServer)?;
        let top = own.data_dir().ok_or_else(|| Refusal::NoNode(node.to_owned()))?;

        let scratch = Scratch { fs: Arc::clone(fs), dir: self.scratch.clone() };
        let bases = self.open_bases(&own, clock, &scratch, observer)?;
        let chain = bases::join(&own, &bases, self.skipped(), &scratch, observer)?;
        let plan = Plan::of(self, server, undo, &chain, observer)?;
        beyond::refuse_loss(&plan)?;

        let mut rewound = Rewound::of(&plan, observer)?;
        rewound.needs_stop = plan.replaces_node() && self.live.is_some() && !own.is_backup;
        rewound.replaces_node &= !rewound.needs_stop;
        let directory = Directory::of(&plan, self.member.as_deref())?;
        let replayed = ReplayedState::of(&plan, &scratch, observer)?;
        rewound.member = directory.member();
        rewound.conditions = procedures::conditions(&plan);
        rewound.conditions.extend(plan.unproven_base());

        // A dry run writes a small result into memory and verifies it there. That is not possible
        // with a replayed state, which is written through a file on the disk of its target.
        let is_rehearsed = target.is_none() && replayed.is_none() && can_be_rehearsed(&plan);
        let write = |fs: &Arc<dyn Fs>, top: &Path, observer: &mut dyn Observer| {
            if let Some(replayed) = replayed {
                replayed.write(&plan, fs.as_ref(), top, observer)?;
            }
            directory.write(&plan, fs, top, observer)?;
            directory.check(&plan, fs, top, clock, observer)
        };
        let Some((fs, target)) = target else {
            if is_rehearsed {
                let memory: Arc<dyn Fs> = Arc::new(Overlay::new(Arc::clone(fs)));
                files::create_dirs(memory.as_ref(), REHEARSED.as_ref())?;
                write(&memory, REHEARSED.as_ref(), observer)?;
            }
            return Ok(rewound);
        };

        for base in &self.bases {
            target.refuse_overlap(base)?;
        }
        target.refuse_overlap(if own.is_backup { node } else { top })?;
        let out = target.path().to_owned();
        let partial = PartialTarget::directory(target)?;
        rewound.findings.merge(write(fs, partial.path(), observer)?);
        let mut apply = None;
        if rewound.replaces_node && !own.is_backup && !self.is_in_place {
            let fingerprint =
                self.fingerprint(fs, top, partial.path(), rewound.losses(), observer)?;
            apply = Some(Installing { result: out.clone(), node: top.to_owned(), fingerprint });
        }
        procedures::add_steps(&plan, &mut rewound, &out, apply);
        rewound.missing_owner = files::hand_over(&plan, fs.as_ref(), partial.path())?;
        rewound.out = Some(partial.seal(0, 0)?.publish()?.to_string_lossy().into_owned());
        Ok(rewound)
    }

    /// The fingerprint for installing `result` in `node`, whose log is still locked.
    fn fingerprint(
        &self,
        fs: &Arc<dyn Fs>,
        node: &Path,
        result: &Path,
        losses: Losses,
        observer: &mut dyn Observer,
    ) -> Result<Fingerprint, Error> {
        let fingerprint = Node::at(fs, node, &self.open).and_then(|node| {
            let change = Installation::of(result).change(&node, &OpenOptions::default())?;
            Fingerprint::of(&node, Some(&change), losses, observer)
        });
        fingerprint.map_err(|error| match error {
            change::Error::Store(error) => Error::Store(error),
            other => Error::Mismatch(other.to_string()),
        })
    }
}

/// Whether the logs and the state are small enough to write the result into memory.
fn can_be_rehearsed(plan: &Plan<'_>) -> bool {
    let mut logs = plan.chain.agreeing_and_node().filter_map(Input::summary);
    let state = plan.state.files.as_ref();
    logs.all(|log| rehearsal::is_small(log.entries, log.payload_bytes))
        && state.is_none_or(|files| rehearsal::fits_in_memory(files.fs.as_ref(), &files.path))
}
