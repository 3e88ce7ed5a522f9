//! The node or a base, with the states and the entries that it can supply.
//!
//! An input is a data directory or a backup of one, which has a log and usually states, or a *saved
//! file*: an archive or database that the server saved for an operator, which is one state without
//! a log. `read` opens an input, and decides which of its states are sound.

mod read;

use std::cell::OnceCell;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use raftlog_model::event::{Meter, Observer, Phase};
use raftlog_model::{
    Code, Entry, Finding, GroupId, IndexRange, LogIndex, Server, SnapshotNote, Term,
};
use raftlog_store::etcd_wal::SavedStore;
use raftlog_store::salvage::Salvage;
use raftlog_store::servers::keys::{Scratch, StateFile};
use raftlog_store::servers::{EntryCheck, SavedForm};
use raftlog_store::snapshots::STATE;
use raftlog_store::{Level, OpenOptions, OpenStore, Owner, Reach, StoreError};
use raftlog_vfs as vfs;
use raftlog_vfs::{FileKind, Fs, Held, parent_of};

use crate::change::group_sharing;
use crate::node::{Log, NodeState, StateEnd, Terms};
use crate::rewind::flawed::Flawed;
use crate::rewind::{Error, saved};

/// A state from which a server can start.
#[derive(Default)]
pub(crate) struct State {
    /// The last entry that the state includes. For the empty state, this is the last of the entries
    /// that found the cluster, which every rewind must keep.
    pub index: LogIndex,
    /// The server needs all entries after this one. It is `index`, except for the empty state and
    /// for a [`Kind::Store`], which needs every entry since its snapshot.
    pub needs_after: LogIndex,
    pub term: Option<Term>,
    pub members: Vec<Server>,
    /// The newest revision, if the state is a database that counts revisions; otherwise 0.
    pub revision: u64,
    /// `None` for the empty state.
    pub files: Option<Files>,
}

impl State {
    /// The last entry whose effect the state has; 0 for the empty state.
    pub fn end(&self) -> LogIndex {
        if self.files.is_some() { self.index } else { LogIndex(0) }
    }

    /// `None` unless the state is a key-value store that can be read.
    pub fn open_store(&self) -> Option<SavedStore> {
        let files = self.files.as_ref()?;
        if !matches!(files.kind, Kind::Store(_) | Kind::SavedStore(_)) {
            return None;
        }
        SavedStore::open(files.fs.as_ref(), &files.path).ok()?
    }

    /// Whether the state is an archive or a [`Kind::SavedStore`]. A snapshot or a [`Kind::Store`]
    /// in a backup of a data directory does not count, and neither does a copy of a state file.
    pub fn is_saved_file(&self) -> bool {
        matches!(self.files, Some(Files { kind: Kind::Archive(_) | Kind::SavedStore(_), .. }))
    }
}

/// Where a state is stored.
pub(crate) struct Files {
    /// The name of the input that has the state.
    pub source: PathBuf,
    pub fs: Arc<dyn Fs>,
    pub path: PathBuf,
    pub kind: Kind,
    unpacked: OnceCell<StateFile>,
}

impl Files {
    /// The file that a reader can seek in. An archive is unpacked for that, once.
    pub fn state_file(
        &self,
        scratch: &Scratch,
        observer: &mut dyn Observer,
    ) -> Result<StateFile, Error> {
        if let Some(file) = self.unpacked.get() {
            return Ok(file.clone());
        }
        let is_folder = self.fs.metadata(&self.path).is_ok_and(|found| found.kind == FileKind::Dir);
        let file = if let Kind::Archive(_) = self.kind {
            saved::unpack_state(self, scratch, observer)?
        } else {
            let path = if is_folder { self.path.join(STATE) } else { self.path.clone() };
            StateFile { fs: Arc::clone(&self.fs), path }
        };
        Ok(self.unpacked.get_or_init(|| file).clone())
    }
}

pub(crate) enum Kind {
    /// The folder of a snapshot, or the file with the state.
    InPlace,
    /// An archive that the server has saved at this time, in seconds since 1970.
    Archive(u64),
    /// A key-value store in a data directory, with the snapshot after which its log begins.
    Store(Option<SnapshotNote>),
    /// A key-value store that the server has saved, or a `Store` that is used without its earlier
    /// entries.
    SavedStore(Box<SavedStore>),
}

/// How an [`Input`] is opened.
#[derive(Clone, Copy)]
pub(crate) struct Opening<'o> {
    pub options: &'o OpenOptions,
    /// Where backups are unpacked.
    pub scratch: &'o Path,
    /// How thoroughly to check a node that keeps its state in a database beside a log with
    /// checksums.
    pub database_level: Level,
}

/// The node, or a base.
pub(crate) struct Input {
    /// The path as the operator gave it.
    pub name: PathBuf,
    pub fs: Arc<dyn Fs>,
    pub is_backup: bool,
    /// For a backup: the owners that it records.
    recorded_owners: BTreeMap<PathBuf, vfs::Owner>,
    /// The log, and the result of checking the node. `None` for a saved file.
    pub log: Option<(OpenStore, NodeState)>,
    /// For a saved file: its form, which shows the servers that may have written it.
    pub saved: Option<SavedForm>,
    /// The runs of consecutive readable entries, in ascending order.
    pub parts: Vec<IndexRange>,
    pub terms: Terms,
    /// `None` if raftlog cannot judge the requests of its server.
    pub entry_check: Option<EntryCheck>,
    /// The entries in `parts` whose requests are not sound.
    pub flawed: Flawed,
    /// The entries that change the members.
    pub changes: Vec<LogIndex>,
    pub reach: Reach,
    /// The last entry in its newest state, sound or not.
    pub applied: Option<LogIndex>,
    /// The last entry that a snapshot beyond the end of its log shows to have existed.
    snapshot_beyond: Option<LogIndex>,
    /// Whether its newest state has no fault, except that it may not fit the log.
    is_state_intact: bool,
    /// What is wrong with a state that is not among `states`.
    pub state_fault: Option<String>,
    /// The findings that say that its log may lack entries.
    pub damage: Vec<Finding>,
    /// The sound states. Only these are candidates for a rewind.
    pub states: Vec<State>,
    pub damaged_states: Vec<State>,
    /// If set, its entries are read from this salvaged log of this server.
    pub salvaged: Option<(Box<dyn Salvage>, Owner)>,
    /// Where its files are in `fs`.
    pub path: PathBuf,
    /// For a database without a log: keeps its server from starting.
    pub lock: Option<Box<dyn Held>>,
}

impl Input {
    /// An input without states and entries.
    pub fn empty(fs: &Arc<dyn Fs>, name: &Path) -> Input {
        Input {
            name: name.to_owned(),
            fs: Arc::clone(fs),
            is_backup: false,
            recorded_owners: BTreeMap::new(),
            entry_check: None,
            flawed: Flawed::default(),
            terms: Terms::default(),
            log: None,
            saved: None,
            parts: Vec::new(),
            changes: Vec::new(),
            reach: Reach::default(),
            applied: None,
            snapshot_beyond: None,
            is_state_intact: false,
            state_fault: None,
            damage: Vec::new(),
            states: Vec::new(),
            damaged_states: Vec::new(),
            salvaged: None,
            path: name.to_owned(),
            lock: None,
        }
    }

    pub fn files(&self, path: PathBuf, kind: Kind) -> Files {
        Files {
            source: self.name.clone(),
            fs: Arc::clone(&self.fs),
            path,
            kind,
            unpacked: OnceCell::new(),
        }
    }

    pub fn opened(&self) -> Option<&OpenStore> {
        Some(&self.log.as_ref()?.0)
    }

    pub fn server(&self) -> Option<Owner> {
        match (&self.salvaged, self.opened()) {
            (Some((_, server)), _) => Some(*server),
            (None, Some(opened)) => opened.description.server(),
            (None, None) => self.saved?.servers().first().copied(),
        }
    }

    /// Whether its server keeps the state in one file beside the log, and not in snapshots.
    pub fn uses_state_file(&self) -> bool {
        self.server().is_some_and(|server| server.files.state_file.is_some())
    }

    /// The result of checking the node. `None` if there is no log.
    pub fn checked(&self) -> Option<&NodeState> {
        Some(&self.log.as_ref()?.1)
    }

    /// The summary of its log.
    pub fn summary(&self) -> Option<&Log> {
        self.checked()?.logs.first()
    }

    /// Whether it is a data directory that has lost entries or its state, and shows no other voter.
    pub fn may_need_rebuild(&self) -> bool {
        if self.is_backup {
            return false;
        }
        let Some(node) = self.checked() else { return false };
        let is_loss = |finding: &Finding| {
            let code = finding.code;
            finding.is_error()
                && (code.breaks_history() || code.loses_state() || code == Code::UNDECODABLE)
        };
        let is_broken = self.states.is_empty()
            || self.damage.iter().any(Finding::is_error)
            || node.findings().iter().any(is_loss);
        let members = self.summary().and_then(Log::last_known_membership);
        is_broken
            && members.is_none_or(|members| members.voter_sets().iter().all(|set| set.len() == 1))
    }

    /// The entries in `range` that can be read.
    pub fn entries(
        &self,
        range: Option<IndexRange>,
    ) -> impl Iterator<Item = Result<Entry, StoreError>> {
        range.into_iter().flat_map(|range| {
            let opened = match (&self.salvaged, self.opened()) {
                (Some((salvage, _)), _) => salvage.entries(&GroupId::Unnamed),
                (None, Some(opened)) => opened.store.entries(&GroupId::Unnamed, range),
                (None, None) => Ok(Box::new(std::iter::empty()) as _),
            };
            let entries = opened.unwrap_or_else(|error| Box::new(std::iter::once(Err(error))));
            // The damage between two parts is already known, so it is not an error here.
            let readable = entries.filter(|read| !matches!(read, Err(StoreError::Fault(_))));
            let entries = readable.map(|read| Ok(read?.entry));
            entries.filter(move |read| !matches!(read, Ok(entry) if !range.contains(entry.index)))
        })
    }

    pub fn entry(&self, index: LogIndex) -> Result<Option<Entry>, StoreError> {
        self.entries(Some(IndexRange::single(index))).next().transpose()
    }

    /// The part of its log that has the entry `index`.
    pub fn part_with(&self, index: LogIndex) -> Option<IndexRange> {
        self.parts.iter().copied().find(|part| part.contains(index))
    }

    /// The owner of its files. `None` for an archive that does not record owners.
    pub fn owner(&self) -> Option<vfs::Owner> {
        let log = &self.opened()?.description.store;
        if self.is_backup {
            return self.recorded_owners.get(log).copied();
        }
        Some(self.fs.metadata(parent_of(log)).ok()?.owner)
    }

    /// What the group of [`Self::owner`] may do with the log, if the operator shares the log with
    /// that group.
    pub fn shared_group_bits(&self) -> u32 {
        const GROUP_READ_WRITE: u32 = 0o060;
        let Some(opened) = self.opened() else { return 0 };
        let log = &opened.description.store;
        let sharing_group = group_sharing(self.fs.as_ref(), log);
        if self.is_backup || sharing_group != self.owner().map(|owner| owner.gid) {
            return 0;
        }
        self.fs.metadata(log).map_or(0, |found| found.mode & GROUP_READ_WRITE)
    }

    pub fn data_dir(&self) -> Option<&Path> {
        self.opened()?.description.data_dir.as_deref()
    }

    /// The first entry, or 0.
    pub fn first(&self) -> LogIndex {
        self.parts.first().map_or(LogIndex(0), |part| part.first())
    }

    /// The last entry in its log or in a sound state. The "newest" base is the base for which this
    /// is highest.
    pub fn last(&self) -> LogIndex {
        let of_states = self.states.iter().map(|state| state.index).max();
        self.parts.last().map(|part| part.last()).max(of_states).unwrap_or_default()
    }

    /// Its newest sound snapshot or store.
    pub fn newest_state(&self) -> Option<&State> {
        self.states.iter().filter(|state| state.files.is_some()).max_by_key(|state| state.index)
    }

    /// Whether it has a sound state other than the empty state.
    pub fn has_stored_state(&self) -> bool {
        self.newest_state().is_some()
    }

    /// The end of [`Input::newest_state`].
    pub fn state_end(&self) -> Option<StateEnd> {
        let state = self.newest_state()?;
        let store = state.open_store();
        let term = state.term.or_else(|| store.as_ref()?.term().ok()?);
        let revision = store.and_then(|store| store.revision().ok()).unwrap_or(state.revision);
        Some(StateEnd { index: state.index, term, revision })
    }

    /// The last entry whose write can still be recovered from it, if only with the server's own
    /// tools.
    pub fn last_held(&self) -> LogIndex {
        match self.applied {
            Some(applied) if self.is_state_intact => self.last().max(applied),
            _ => self.last(),
        }
    }

    /// The last entry that any of its files shows to have existed.
    pub fn last_known(&self) -> LogIndex {
        let committed = self.summary().and_then(|log| log.state.hard.commit);
        self.last().max(self.applied.max(committed).max(self.snapshot_beyond).unwrap_or_default())
    }
}

/// Passes each of `entries` to `visit`, and reports the progress to `observer`.
pub(super) fn read_each(
    entries: impl Iterator<Item = Result<Entry, StoreError>>,
    observer: &mut dyn Observer,
    mut visit: impl FnMut(&Entry),
) -> Result<(), Error> {
    let mut meter = Meter::start(Phase::Reading, None, None, observer)?;
    for entry in entries {
        let entry = entry?;
        meter.entry(entry.payload_bytes().len() as u64, observer)?;
        visit(&entry);
    }
    Ok(meter.finish(observer)?)
}
