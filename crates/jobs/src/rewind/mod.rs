//! Writes a new data directory on which a node starts as it was before an entry, or without one entry.
//! The server itself replays the log: this job only puts an earlier state and the right entries together.
//!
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
mod saved;
mod skip;
mod states;
pub(crate) mod until;
mod values;
mod warnings;

use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::change::{self, Fingerprint, Installation, Node};
use crate::event::Observer;
use crate::inspect::UtcTime;
use crate::model::LogIndex;
use crate::model::change::Losses;
use crate::rehearsal::REHEARSED;
use crate::source::NamedSource;
use crate::store::servers::keys::Scratch;
use crate::store::target::{PartialTarget, Target};
use crate::store::{Level, OpenOptions};
use crate::vfs::overlay::Overlay;
use crate::vfs::{Clock, Fs};
use crate::{live, rehearsal};
use directory::Directory;
use input::{Input, Opening};
use plan::Plan;
use replayed_state::ReplayedState;

pub use beyond::BeyondLog;
pub use outcome::{Error, LeftOut, Refusal, Rewound};
#[doc(hidden)]
pub use rescue::Rescue;
pub use warnings::{Warning, WarningKind};

/// Where the log changes.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub enum Cut {
    /// It ends just before this entry, and the node is the only member.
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
    /// It becomes the sole voter of a cluster that has lost its majority, and keeps as many entries as
    /// it can, whatever the rewind point is.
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
    /// How the node's files are caught, if its server may be running.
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
        let (bases, member, open, live) = Default::default();
        Request {
            cut,
            bases,
            member,
            open,
            live,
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
        // Opening a node that is missing gives the better error.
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

    /// The target may be in another file system than the sources.
    pub(crate) fn rewind(
        &self,
        fs: &Arc<dyn Fs>,
        clock: &dyn Clock,
        node: &Path,
        target: Option<(&Arc<dyn Fs>, Target)>,
        observer: &mut dyn Observer,
    ) -> Result<Rewound, Error> {
        let source = NamedSource::open(fs, clock, node, &self.open, self.live.as_ref(), observer)?;
        let opening = self.opening();
        let mut own = Input::of(source, clock, opening, observer)?;
        let skipped = if let Cut::Skip(index) = self.cut { Some(index) } else { None };
        // One of several voters must not apply entries that may be uncommitted.
        if skipped.is_none() && self.purpose != Purpose::Member {
            own.allow_replay_of_state();
        }
        if self.purpose == Purpose::Recovery {
            own.add_store_ahead_of_log()?;
            own.drop_replaced_entries()?;
        }
        let server =
            own.server().filter(|it| it.operation.undo.is_some()).ok_or(Error::OtherServer)?;
        let top = own.data_dir().ok_or_else(|| Refusal::NoNode(node.to_owned()))?;
        let scratch = Scratch { fs: Arc::clone(fs), dir: self.scratch.clone() };
        let bases = self.open_bases(&own, clock, &scratch, observer)?;
        let chain = bases::join(&own, &bases, skipped, &scratch, observer)?;
        let plan = Plan::of(self, server, &chain, observer)?;
        beyond::refuse_loss(&plan)?;
        let mut rewound = Rewound::of(&plan, observer)?;
        rewound.needs_stop = plan.replaces_node() && self.live.is_some() && !own.is_backup;
        rewound.replaces_node &= !rewound.needs_stop;
        let directory = Directory::of(&plan, self.member.as_deref())?;
        let replayed = ReplayedState::of(&plan, &scratch, observer)?;
        rewound.member = directory.member();
        rewound.conditions = procedures::conditions(&plan);
        rewound.conditions.extend(plan.unproven_base());
        // A replayed state is written through a file on the disk of its target.
        let is_rehearsed = target.is_none() && replayed.is_none() && can_be_rehearsed(&plan);
        let write = |fs: &Arc<dyn Fs>, top: &Path, observer: &mut dyn Observer| {
            if let Some(replayed) = replayed {
                replayed.write(&plan, fs.as_ref(), top, observer)?;
            }
            directory.write(&plan, (fs, top), observer)?;
            directory.check(&plan, (fs, top), clock, observer)
        };
        let Some((fs, target)) = target else {
            if is_rehearsed {
                let memory: Arc<dyn Fs> = Arc::new(Overlay::new(Arc::clone(fs)));
                directory::create_dirs(memory.as_ref(), REHEARSED.as_ref())?;
                write(&memory, REHEARSED.as_ref(), observer)?;
            }
            return Ok(rewound);
        };
        let mut sources =
            self.bases.iter().map(PathBuf::as_path).chain([if own.is_backup { node } else { top }]);
        sources.try_for_each(|source| target.refuse_overlap(source))?;
        let out = target.path().to_owned();
        let partial = PartialTarget::directory(target)?;
        rewound.findings.merge(write(fs, partial.path(), observer)?);
        let needs_command = rewound.replaces_node && !own.is_backup && !self.is_in_place;
        let apply = needs_command.then(|| {
            let fingerprint =
                self.fingerprint(fs, top, partial.path(), rewound.losses(), observer)?;
            Ok::<_, Error>(Installation::of(&out).command(top, fingerprint))
        });
        procedures::add_steps(&plan, &mut rewound, &out, apply.transpose()?);
        rewound.missing_owner = directory::hand_over(&plan, fs.as_ref(), partial.path())?;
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

fn can_be_rehearsed(plan: &Plan<'_>) -> bool {
    let mut logs =
        plan.chain.agreeing.iter().copied().chain([plan.node()]).filter_map(Input::summary);
    let state = plan.state.files.as_ref();
    logs.all(|log| rehearsal::is_small(log.entries, log.payload_bytes))
        && state.is_none_or(|files| rehearsal::fits_in_memory(files.fs.as_ref(), &files.path))
}
