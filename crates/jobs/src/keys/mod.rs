//! Reads the keys of a server as of an entry, from its files alone.
//!
//! 1. `source` opens the source and its *bases*, which are backups with earlier states and entries. A
//!    *state* is a snapshot or a database. `salvage` reads a damaged log of jobs.
//! 2. `rewind` joins their states and logs into one chain.
//! 3. `start` chooses a state, and lets the server's [`KeyReader`] apply the entries after it.
//! 4. A key is *uncertain* if entries are missing, a state is damaged, or an entry may not be committed
//!    (`commits`). Such a key is still returned, with a [`Doubt`].
//!
//! The other modules present the result. `contents` describes and searches a state without a log, and
//! `jobs` lists jobs. `restore` and `later_writes` write scripts, whose functions are in `shell`.

mod commits;
mod contents;
mod jobs;
mod later_writes;
mod restore;
mod salvage;
mod shell;
mod source;
mod start;

use std::ops::{ControlFlow, RangeInclusive};
use std::path::PathBuf;

use raftlog_model::event::{Meter, Observer, Phase, Stopped};
use raftlog_model::{LogIndex, Term};
use raftlog_store::servers::keys::{KeyReader, Scratch, StateFile};
use raftlog_store::servers::undo::Deletion;
use raftlog_store::servers::{listed, names};
use raftlog_store::{Level, OpenOptions, Owner, StoreError};

use crate::inspect::UtcTime;
use crate::live;
use crate::rewind::chain::Chain;
use crate::rewind::input::Input;
use crate::rewind::replay::Replayed;
use crate::rewind::{self, Refusal};

pub use contents::{LoneState, Share};
pub use jobs::JobList;
pub use raftlog_store::servers::keys::{Cause, Content, Doubt, Record, Revisions, Selection};
pub use restore::{Form, LeftOut, Restoration, Restored};
pub(crate) use source::open_intact_state;

/// The moment whose keys are wanted.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Moment {
    /// After the last entry.
    End,
    Before(LogIndex),
    /// Before the first entry that was appended after this time.
    Until(UtcTime),
    /// At this revision in the history of the source's own store.
    Revision(u64),
}

/// What an operator asks for.
#[derive(Clone, Debug)]
pub struct Request {
    pub selection: Selection,
    pub moment: Moment,
    /// Backups, data directories and saved snapshots that have earlier states and entries.
    pub bases: Vec<PathBuf>,
    /// How thoroughly a database is checked before it is read. Snapshots and logs are always checked in full.
    pub level: Level,
    pub open: OpenOptions,
    /// How a live copy of the files is made, if their server may be running.
    pub live: Option<live::Options>,
    /// Where archives are unpacked, and keys are sorted.
    pub scratch: PathBuf,
}

#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// A source cannot be read, or the sources do not fit together.
    #[error(transparent)]
    Sources(#[from] rewind::Error),
    #[error("raftlog can read the state of {} only", names(&listed(|server| server.operation.keys.is_some()), "and"))]
    OtherServer,
    /// The server's entries cannot be applied, and no state ends just before the wanted entry.
    #[error("raftlog reads only the snapshots of {}, and does not apply its entries", .0.name)]
    NoReplay(Owner),
    #[error("it contains no store that keeps revisions")]
    NoRevisions,
    #[error("its history has only the revisions {} to {}", .0.start(), .0.end())]
    Revision(RangeInclusive<u64>),
}

impl Error {
    /// Whether another process has a source locked.
    pub fn is_locked(&self) -> bool {
        matches!(self, Error::Sources(rewind::Error::Source(_, error)) if error.is_locked())
    }
}

impl From<StoreError> for Error {
    fn from(error: StoreError) -> Error {
        Error::Sources(error.into())
    }
}

impl From<Refusal> for Error {
    fn from(refusal: Refusal) -> Error {
        Error::Sources(refusal.into())
    }
}

impl From<Stopped> for Error {
    fn from(stopped: Stopped) -> Error {
        Error::Sources(stopped.into())
    }
}

impl Request {
    /// For the keys at the end of one source.
    pub fn new(selection: Selection) -> Request {
        Request {
            selection,
            moment: Moment::End,
            bases: Vec::new(),
            level: Level::Full,
            open: OpenOptions::default(),
            live: None,
            scratch: std::env::temp_dir(),
        }
    }
}

/// The sources of a [`Request`].
pub struct KeySources {
    pub server: Owner,
    pub reader: &'static KeyReader,
    /// Whether entries that may not be committed are applied with a note, instead of making keys uncertain.
    assumes_commits: bool,
    request: Request,
    scratch: Scratch,
    own: Input,
    bases: Vec<Input>,
    /// The newest state, if the source has no log.
    lone_state: Option<StateFile>,
    /// What the check of the source has found, and what it has left out.
    doubts: Vec<String>,
    notes: Vec<String>,
}

impl KeySources {
    /// The file with the state, if the source has no log.
    pub fn state_file(&self) -> Option<&StateFile> {
        self.lone_state.as_ref()
    }

    /// Joins the source and its bases, and checks that the bases belong to it.
    fn chain(&self, observer: &mut dyn Observer) -> Result<Chain<'_>, Error> {
        let mut chain = Chain::of(&self.own, &self.bases, None, observer)
            .map_err(|error| rewind::history::explain_restore(error, &self.own, &self.bases))?;
        rewind::proof::check_bases(&mut chain, self.server, &self.scratch, observer)?;
        Ok(chain)
    }

    /// Loads a state, and applies the entries up to the wanted moment.
    ///
    /// # Errors
    /// See [`Error`].
    pub fn read(&self, observer: &mut dyn Observer) -> Result<State<'_>, Error> {
        let mut chain = self.chain(observer)?;
        chain.add_apart()?;
        let replayed = start::replay_best(self, &chain, observer)?;
        let term = chain.entry(replayed.index)?.map(|entry| entry.term);
        let of_state = || chain.states.iter().find(|state| state.index == replayed.index)?.term;
        Ok(State {
            index: replayed.index,
            term: term.or_else(of_state),
            revision: replayed.machine.revision(),
            doubts: if replayed.keys.has_open_gap()? {
                replayed.keys.doubts().to_vec()
            } else {
                Vec::new()
            },
            notes: [&self.notes, replayed.keys.notes()].concat(),
            opened: self,
            replayed,
            chain,
        })
    }
}

/// The keys at one moment.
pub struct State<'o> {
    /// The last entry whose effect they have.
    pub index: LogIndex,
    pub term: Option<Term>,
    /// The server's revision, if it counts one and that is known.
    pub revision: Option<u64>,
    /// The gaps that affect the selected keys, a sentence each. A [`Record`] has the doubt about its own key.
    pub doubts: Vec<String>,
    /// What is left out or was not checked, a sentence each.
    pub notes: Vec<String>,
    opened: &'o KeySources,
    chain: Chain<'o>,
    replayed: Replayed,
}

/// See [`State::each`].
pub type Visit<'v> = dyn FnMut(&[u8], &Record) -> Result<ControlFlow<()>, StoreError> + 'v;

impl State<'_> {
    /// Visits the selected keys that exist or may exist, in byte order.
    ///
    /// # Errors
    /// Those of `visit` and of a temporary file, and `Stopped`.
    pub fn each(&self, observer: &mut dyn Observer, visit: &mut Visit<'_>) -> Result<(), Error> {
        let mut meter = Meter::start(Phase::Reading, None, None, observer)?;
        self.replayed.keys.each(self.opened.request.selection.span(), &mut |key, record| {
            meter.entry(record.size_bytes, observer).map_err(|_| StoreError::Stopped)?;
            visit(key, &record)
        })?;
        Ok(meter.finish(observer)?)
    }

    /// False if no selected key is uncertain.
    pub fn may_have_doubts(&self) -> bool {
        self.replayed.keys.has_doubts()
    }

    /// The history in the store that was read, if it keeps one.
    pub(crate) fn revisions(&self) -> Option<&Revisions> {
        self.replayed.later.as_ref().unwrap_or(&self.replayed.machine).revisions()
    }

    /// The revision before the deletion of the selected keys, if the log cannot lead there.
    pub fn revision_before_deletion(&self) -> Option<u64> {
        let has_sound_log = self.has_log() && self.doubts.is_empty();
        let needs_history = self.opened.bases.is_empty() && !has_sound_log;
        if needs_history { self.revisions()?.before_deletion } else { None }
    }

    /// Whether the server would delete the key when its lease or session ends.
    fn ends_with_holder(&self, record: &Record) -> bool {
        let mut machines = self.replayed.later.iter().chain([&self.replayed.machine]);
        !record.holder.is_empty() && machines.any(|machine| machine.deletes_keys_of(&record.holder))
    }

    /// Such as "after entry 17".
    pub fn moment(&self) -> String {
        match self.opened.request.moment {
            Moment::Revision(revision) => format!("at revision {revision}"),
            _ => format!("after entry {}", self.index),
        }
    }

    pub fn has_log(&self) -> bool {
        self.opened.own.log.is_some()
    }

    /// The bytes of a value.
    ///
    /// # Errors
    /// When its file cannot be read.
    pub fn value(&self, record: &Record) -> Result<Vec<u8>, StoreError> {
        self.replayed.values.read(&self.chain, record)
    }

    /// The deletions of many entries that have begun before this moment, and end after it.
    ///
    /// # Errors
    /// When the log cannot be read.
    pub fn half_done(&self, observer: &mut dyn Observer) -> Result<Vec<Deletion>, Error> {
        let mut found = Vec::new();
        if let Some(undo) = self.opened.server.operation.undo
            && let Some(next) = self.index.next()
            && self.chain.has(next)
        {
            found = rewind::plan::deletions(&self.chain, undo, next, observer)?;
            found.retain(|deletion| deletion.begins < next);
        }
        Ok(found)
    }

    /// Names the keys that the server has beside those which raftlog reads, if its files show any.
    pub fn unread_keys(&self) -> Option<&'static str> {
        let layout = self.opened.server.operation.undo?.own_layout?;
        let store = &self.opened.own.opened()?.description.store;
        let database = raftlog_vfs::parent_of(store).join(layout.database);
        let earlier = rewind::indexes::after(LogIndex(0), self.index);
        // The search is only for a note, so it must stay short.
        let mut entries = self.chain.entries(earlier).flatten().take(100_000);
        (layout.unsaved_keys)(self.opened.own.fs.as_ref(), &database, &mut entries)
    }
}
