//! Opens the node or a base, and lists the states and the entries that it can supply.

use std::cell::OnceCell;
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use crate::backup::{self, Foreign, Innermost};
use crate::change::group_sharing;
use crate::event::Observer;
use crate::model::{Code, IndexRange, Severity};
use crate::model::{
    Entry, EntryKind, Finding, GroupId, HeadRun, LogIndex, LogState, Server, SnapshotNote, Term,
};
use crate::node::StateEnd;
use crate::node::{Log, NodeState, Terms, check_snapshots, watching};
use crate::rewind::flawed::Flawed;
use crate::rewind::indexes::{after, next, previous};
use crate::rewind::{Error, Refusal, saved};
use crate::source::{NamedSource, Unpacked};
use crate::store::etcd_wal::SavedStore;
use crate::store::etcd_wal::snapshot_beyond_log;
use crate::store::salvage::Salvage;
use crate::store::servers::keys::{Scratch, StateFile};
use crate::store::servers::{EntryCheck, SavedForm};
use crate::store::snapshots::STATE;
use crate::store::{
    HeadPiece, Level, OpenOptions, OpenStore, Owner, Reach, Snapshot, Snapshots, StoreError,
};
use crate::vfs::{self, Clock, FileKind, Fs, Held, parent_of};

/// Of a log with more holes, only the newest parts are used.
const PARTS_MAX: usize = 1_000;
/// A cluster changes its members a few times a year.
const CHANGES_MAX: usize = 4_096;

/// A state from which a server can start.
#[derive(Default)]
pub(crate) struct State {
    /// The last entry that it holds. For the empty state, the last of those that found the cluster.
    pub index: LogIndex,
    /// The server needs all entries after this one.
    pub needs_after: LogIndex,
    pub term: Option<Term>,
    pub members: Vec<Server>,
    /// Its newest revision, if it is a database that counts them; otherwise 0.
    pub revision: u64,
    /// `None` for the empty state.
    pub files: Option<Files>,
}

impl State {
    /// The last entry whose effect it has. The empty state has none.
    pub fn end(&self) -> LogIndex {
        if self.files.is_some() { self.index } else { LogIndex(0) }
    }

    /// `None` unless it is a key-value store that can be read.
    pub fn open_store(&self) -> Option<SavedStore> {
        let files = self.files.as_ref()?;
        if !matches!(files.kind, Kind::Store(_) | Kind::SavedStore(_)) {
            return None;
        }
        SavedStore::open(files.fs.as_ref(), &files.path).ok()?
    }

    /// Whether it is a file that the server has saved for an operator.
    pub fn is_saved_file(&self) -> bool {
        matches!(self.files, Some(Files { kind: Kind::Archive(_) | Kind::SavedStore(_), .. }))
    }
}

pub(crate) struct Files {
    /// As the operator named it.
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
        let is_folder = self.fs.metadata(&self.path).is_ok_and(|it| it.kind == FileKind::Dir);
        let (fs, path) = match self.kind {
            Kind::Archive(_) => saved::unpack_state(self, (&scratch.fs, &scratch.dir), observer)?,
            _ if is_folder => (Arc::clone(&self.fs), self.path.join(STATE)),
            _ => (Arc::clone(&self.fs), self.path.clone()),
        };
        Ok(self.unpacked.get_or_init(|| StateFile { fs, path }).clone())
    }
}

pub(crate) enum Kind {
    /// The folder of a snapshot, or the file with the state.
    InPlace,
    /// An archive that the server has saved at this time, in seconds since 1970.
    Archive(u64),
    /// A key-value store, with the snapshot after which its log begins.
    Store(Option<SnapshotNote>),
    SavedStore(Box<SavedStore>),
}

/// How an [`Input`] is opened.
#[derive(Clone, Copy)]
pub(crate) struct Opening<'o> {
    pub options: &'o OpenOptions,
    /// Where backups are unpacked.
    pub scratch: &'o Path,
    /// The check of a node that keeps its state in a database beside a log with checksums.
    pub database_level: Level,
}

/// The node, or a base.
pub(crate) struct Input {
    /// As the operator named it.
    pub name: PathBuf,
    pub fs: Arc<dyn Fs>,
    pub is_backup: bool,
    /// For a backup: the owners that it records.
    recorded_owners: BTreeMap<PathBuf, vfs::Owner>,
    /// Its log, with what was read of it.
    pub log: Option<(OpenStore, NodeState)>,
    /// For a saved file: which servers write such a one.
    pub saved: Option<SavedForm>,
    /// The parts of the log that have no hole.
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
    /// The sound ones.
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
    /// One without states and entries.
    pub fn empty(fs: &Arc<dyn Fs>, name: &Path) -> Input {
        let (is_backup, log, saved, parts, changes, reach, applied, damage, states) =
            Default::default();
        Input {
            name: name.to_owned(),
            fs: Arc::clone(fs),
            is_backup,
            recorded_owners: BTreeMap::new(),
            entry_check: None,
            flawed: Flawed::default(),
            terms: Terms::default(),
            log,
            saved,
            parts,
            changes,
            reach,
            applied,
            snapshot_beyond: None,
            is_state_intact: false,
            state_fault: None,
            damage,
            states,
            damaged_states: Vec::new(),
            salvaged: None,
            path: name.to_owned(),
            lock: None,
        }
    }

    pub fn open(
        fs: &Arc<dyn Fs>,
        clock: &dyn Clock,
        name: &Path,
        opening: Opening<'_>,
        observer: &mut dyn Observer,
    ) -> Result<Input, Error> {
        Input::of(NamedSource::stopped(fs, name, opening.options), clock, opening, observer)
    }

    pub fn of(
        source: NamedSource,
        clock: &dyn Clock,
        opening: Opening<'_>,
        observer: &mut dyn Observer,
    ) -> Result<Input, Error> {
        let mut input = Input::empty(&source.fs, &source.path);
        input.read(source, clock, opening, observer).map(|()| input)
    }

    /// Fills an empty input. A backup stays mounted even if its log cannot be opened.
    pub fn read(
        &mut self,
        source: NamedSource,
        clock: &dyn Clock,
        Opening { options, scratch, database_level }: Opening<'_>,
        observer: &mut dyn Observer,
    ) -> Result<(), Error> {
        let (fs, path) = (&Arc::clone(&self.fs), self.name.clone());
        let unopened = |error| Error::Source(path.clone(), Box::new(error));
        let unpacked = source.unpack(scratch, observer);
        match unpacked.map_err(|error| Error::Archive(path.clone(), Box::new(error)))? {
            Unpacked::Snapshot(file) => return self.add_saved_file(*file, observer),
            Unpacked::Node(mounted) => {
                (self.fs, self.path, self.is_backup) = (mounted.fs, mounted.path, true);
                self.recorded_owners = mounted.owners;
            }
            Unpacked::Files(source) => {
                if let Err(error) = source.found {
                    let copy =
                        Snapshots::of_state_file(fs, &path)?.ok_or_else(|| unopened(error))?;
                    let findings = check_snapshots(Some(&copy), Level::Full, observer)?.findings;
                    self.add_snapshots(&copy, &findings);
                    self.saved = Some(SavedForm::Sealed);
                    return Ok(());
                }
            }
        }
        let opened = watching(observer, |watch| {
            OpenStore::open(&self.fs, clock, &self.path, options, watch)
        });
        self.add_log(opened.map_err(unopened)?, database_level, observer)
    }

    fn add_saved_file(
        &mut self,
        file: Innermost,
        observer: &mut dyn Observer,
    ) -> Result<(), Error> {
        let path = file.path.clone();
        self.fs = Arc::clone(&file.fs);
        let unread = |error| Error::Archive(path.clone(), Box::new(error));
        let checked = file.verify_data(Level::Full, observer).map_err(unread)?;
        if checked.findings.errors() > 0 {
            return Err(unread(backup::Error::Damaged {
                path: path.clone(),
                findings: checked.findings,
            }));
        }
        let (index, term, members, kind) =
            if let Some(Foreign::Snapshot { sealed, .. }) = checked.foreign {
                self.saved = Some(if sealed { SavedForm::Sealed } else { SavedForm::Plain });
                let (meta, unix_s) = saved::meta(self.fs.as_ref(), &path)?;
                (meta.index, Some(meta.term), meta.servers, Kind::Archive(unix_s))
            } else {
                self.saved = Some(SavedForm::Database);
                let why = "it does not record which entries it has applied".to_owned();
                let store = SavedStore::open(self.fs.as_ref(), &path)?;
                let store = store.ok_or_else(|| Refusal::Foreign { base: path.clone(), why })?;
                (
                    LogIndex(store.applied()),
                    store.term()?,
                    store.members().to_vec(),
                    Kind::SavedStore(Box::new(store)),
                )
            };
        let revision = if let Kind::SavedStore(store) = &kind { store.revision()? } else { 0 };
        let files = Some(self.files(path, kind));
        self.states.push(State { revision, index, needs_after: index, term, members, files });
        Ok(())
    }

    fn add_log(
        &mut self,
        mut opened: OpenStore,
        database_level: Level,
        observer: &mut dyn Observer,
    ) -> Result<(), Error> {
        let layout =
            opened.description.server().and_then(|server| server.operation.undo?.own_layout);
        let level = if layout.is_some() { database_level } else { Level::Full };
        let node = NodeState::read((&opened).into(), level, None, None, observer)?;
        let findings: Vec<Finding> = node.findings().iter().cloned().collect();
        match (layout, &opened.snapshots) {
            (Some(layout), _) => self.add_store(&opened, layout.database, &node, &findings)?,
            (None, Some(snapshots)) => self.add_snapshots(snapshots, &findings),
            (None, None) => {}
        }
        let is_in_log =
            |it: &Finding| it.file().is_none_or(|file| file.starts_with(&opened.description.store));
        let is_unreadable = |it: &Finding| {
            it.code == Code::UNDECODABLE && node.logs.iter().any(|log| log.is_damaged)
        };
        let is_damage = |it: &Finding| it.code.breaks_history() || is_unreadable(it);
        self.damage = findings
            .into_iter()
            .filter(|it| it.severity > Severity::Info && is_damage(it) && is_in_log(it))
            .collect();
        self.reach = opened.store.reach_back().unwrap_or_default();
        for piece in
            opened.store.head_runs(&GroupId::Unnamed, IndexRange::ALL).into_iter().flatten()
        {
            match piece {
                Ok(HeadPiece::Run(run)) => self.add_run(&run),
                // Damage to the index may have reached other fields too.
                Ok(HeadPiece::One(one))
                    if one.faults.iter().any(|it| it.code == Code::WRONG_INDEX) => {}
                Ok(HeadPiece::One(one)) => self.add_run(&HeadRun::single(&one.head)),
                Err(StoreError::Fault(_)) => {}
                Err(error) => return Err(error.into()),
            }
        }
        self.add_store_past_hole()?;
        // Such a server reads its log only after its state has unsealed it.
        let needs_state =
            opened.description.server().is_some_and(|server| server.files.state_file.is_some());
        if self.first() == LogIndex(1) && !needs_state && self.reach.needs_state_at == 0 {
            let founding =
                self.changes.iter().zip(1..).take_while(|(index, at)| index.0 == *at).count();
            let index = LogIndex((founding as u64).max(1));
            self.states.push(State { index, ..State::default() });
        }
        let server = opened.description.server();
        self.entry_check = server.and_then(|it| EntryCheck::of(&it, opened.store.as_ref()));
        self.log = Some((opened, node));
        self.flawed = Flawed::of(self, observer)?;
        Ok(())
    }

    pub fn add_run(&mut self, run: &HeadRun) {
        let first = run.range.first().max(LogIndex(self.reach.doubtful_to.saturating_add(1)));
        let Some(range) = IndexRange::new(first, run.range.last()) else { return };
        let continued = self.parts.pop_if(|part| part.last().next() == Some(first));
        self.parts.extend(IndexRange::new(continued.unwrap_or(range).first(), range.last()));
        self.parts.drain(..self.parts.len().saturating_sub(PARTS_MAX));
        self.terms.add(range, run.term);
        if run.kind == EntryKind::ConfChange {
            let room = CHANGES_MAX.saturating_sub(self.changes.len());
            self.changes.extend((first.0..=range.last().0).map(LogIndex).take(room));
        }
    }

    pub fn add_snapshots(&mut self, snapshots: &Snapshots, findings: &[Finding]) {
        self.applied = snapshots.list().iter().map(|snapshot| snapshot.index).max();
        let spoils =
            |it: &&Finding| snapshots.list().iter().any(|one| !snapshots.is_sound(one, [*it]));
        self.state_fault = findings.iter().find(spoils).map(|it| it.facts.to_string());
        for snapshot in snapshots.list() {
            let Snapshot { index, term, servers: members, .. } = snapshot.clone();
            let files = Some(self.files(snapshots.path_of(snapshot), Kind::InPlace));
            let is_sound = snapshots.is_sound(snapshot, findings);
            let list = if is_sound { &mut self.states } else { &mut self.damaged_states };
            list.push(State {
                index,
                needs_after: index,
                term: Some(term),
                members,
                revision: 0,
                files,
            });
        }
    }

    fn add_store(
        &mut self,
        opened: &OpenStore,
        name: &str,
        node: &NodeState,
        findings: &[Finding],
    ) -> Result<(), StoreError> {
        let path = parent_of(&opened.description.store).join(name);
        let LogState { snapshot, compacted, .. } = opened.store.state(&GroupId::Unnamed)?;
        let needs_after = compacted.map_or(LogIndex(0), |id| id.index);
        self.applied = opened.store.applied();
        self.snapshot_beyond = findings.iter().filter_map(snapshot_beyond_log).max();
        let is_doubted = |it: &Finding| it.severity > Severity::Info && it.code != Code::ALARM;
        let doubts = || findings.iter().filter(|it| it.file() == Some(&path) && is_doubted(it));
        self.state_fault = doubts().next().map(|it| it.facts.to_string());
        let is_sound = self.state_fault.is_none();
        self.is_state_intact = doubts().all(|it| it.code == Code::STATE_MISMATCH);
        if let Some(index) = self.applied.filter(|applied| is_sound && *applied >= needs_after) {
            let store = SavedStore::open(self.fs.as_ref(), &path)?;
            let term = store.map(|store| store.term()).transpose()?.flatten();
            // Without its `.snap` file, the store serves as a saved one does, which gets a new one.
            if findings
                .iter()
                .any(|finding| finding.is_error() && finding.code == Code::BROKEN_SNAPSHOT)
                && snapshot.as_ref().is_none_or(|note| note.id.is_none())
                && needs_after > LogIndex(0)
            {
                return self.add_store_as_saved(path, index);
            }
            let (members, files) =
                (opened.store.applied_members(), Some(self.files(path, Kind::Store(snapshot))));
            let revision = node.state.map_or(0, |mark| mark.revision);
            self.states.push(State { revision, index, needs_after, term, members, files });
        } else if let Some(index) = self.applied {
            let files = Some(self.files(path, Kind::InPlace));
            self.damaged_states.push(State { index, files, ..State::default() });
        }
        Ok(())
    }

    /// A store in its place needs every entry since its snapshot. If the log has lost some that the
    /// store has applied, the store still serves as a saved one does, which needs only the later ones.
    fn add_store_past_hole(&mut self) -> Result<(), StoreError> {
        let Some(state) = self.states.last() else { return Ok(()) };
        let Some(Files { kind: Kind::Store(_), path, .. }) = &state.files else { return Ok(()) };
        let index = state.index;
        let part = self.parts.iter().find(|it| it.contains(index) || it.contains(next(index)));
        if part.is_none_or(|part| part.first() <= next(state.needs_after)) {
            return Ok(());
        }
        self.add_store_as_saved(path.clone(), index)
    }

    /// An intact store has every write that it has applied, even if the log has lost these entries.
    pub fn add_store_ahead_of_log(&mut self) -> Result<(), StoreError> {
        match self.damaged_states.last() {
            Some(State { index, files: Some(files), .. }) if self.is_state_intact => {
                self.add_store_as_saved(files.path.clone(), *index)
            }
            _ => Ok(()),
        }
    }

    /// Drops the entries that its newest state shows to be those of a deposed leader. Such a leader keeps
    /// them when it receives a snapshot, and a salvage may have taken them from one. The log does not show
    /// where they begin, so the earlier entries are dropped too. The state has all that were committed.
    pub fn drop_replaced_entries(&mut self) -> Result<(), StoreError> {
        let Some(State { index, term: Some(term), files: Some(files), .. }) = self.newest_state()
        else {
            return Ok(());
        };
        let Some(last_replaced) = self.terms.last_replaced_by(*index, *term) else { return Ok(()) };
        let index = *index;
        let store = matches!(files.kind, Kind::Store(_)).then(|| files.path.clone());
        let rest =
            |part: &IndexRange| after(last_replaced.max(previous(part.first())), part.last());
        self.parts = self.parts.iter().filter_map(rest).collect();
        // In its place, a store would need the dropped entries.
        store.map_or(Ok(()), |path| self.add_store_as_saved(path, index))
    }

    /// Lets a node that has lost its state file begin with the empty state: see [`super::replayed_state`].
    pub fn allow_replay_of_state(&mut self) {
        let has_state_file = self.server().is_some_and(|server| server.files.state_file.is_some());
        if has_state_file && self.states.is_empty() && self.first() == LogIndex(1) {
            self.states.push(State { index: LogIndex(1), ..State::default() });
        }
    }

    fn add_store_as_saved(&mut self, path: PathBuf, index: LogIndex) -> Result<(), StoreError> {
        let Some(store) = SavedStore::open(self.fs.as_ref(), &path)? else { return Ok(()) };
        let revision = store.revision()?;
        let term = store.term()?;
        let members = store.members().to_vec();
        let files = Some(self.files(path, Kind::SavedStore(Box::new(store))));
        self.states.push(State { revision, index, needs_after: index, term, members, files });
        Ok(())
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
        let by_file = || self.saved?.servers().first().copied();
        let by_log = || self.opened().map_or_else(by_file, |opened| opened.description.server());
        self.salvaged.as_ref().map(|(_, server)| *server).or_else(by_log)
    }

    /// What was read of its log.
    pub fn summary(&self) -> Option<&Log> {
        self.log.as_ref()?.1.logs.first()
    }

    /// Whether it is a data directory that has lost entries or its state, and shows no other voter.
    pub fn may_need_rebuild(&self) -> bool {
        let Some((_, node)) = self.log.as_ref().filter(|_| !self.is_backup) else { return false };
        let is_loss = |it: &Finding| {
            let is_lost = it.code.breaks_history() || it.code.loses_state();
            it.is_error() && (is_lost || it.code == Code::UNDECODABLE)
        };
        let is_broken = self.states.is_empty()
            || self.damage.iter().any(Finding::is_error)
            || node.findings().iter().any(is_loss);
        let members = self.summary().and_then(Log::last_known_membership);
        is_broken && members.is_none_or(|it| it.voter_sets().iter().all(|set| set.len() == 1))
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
            // The damage between two parts is known.
            let readable = entries.filter(|read| !matches!(read, Err(StoreError::Fault(_))));
            let entries = readable.map(|read| Ok(read?.entry));
            entries.filter(move |read| !matches!(read, Ok(it) if !range.contains(it.index)))
        })
    }

    /// The owner of its files. `None` for an archive that does not record owners.
    pub fn owner(&self) -> Option<vfs::Owner> {
        let log = &self.opened()?.description.store;
        match self.is_backup {
            true => self.recorded_owners.get(log).copied(),
            false => Some(self.fs.metadata(parent_of(log)).ok()?.owner),
        }
    }

    /// What the group of [`Self::owner`] may do with the log, if the operator shares the log with that group.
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

    /// The last entry in its log or its state.
    pub fn last(&self) -> LogIndex {
        let of_states = self.states.iter().map(|state| state.index).max();
        self.parts.last().map(|part| part.last()).max(of_states).unwrap_or_default()
    }

    /// Its newest sound snapshot or store.
    pub fn newest_state(&self) -> Option<&State> {
        self.states.iter().filter(|state| state.files.is_some()).max_by_key(|state| state.index)
    }

    /// The end of that state.
    pub fn state_end(&self) -> Option<StateEnd> {
        let state = self.newest_state()?;
        let store = state.open_store();
        let term = state.term.or_else(|| store.as_ref()?.term().ok()?);
        let revision = store.and_then(|store| store.revision().ok()).unwrap_or(state.revision);
        Some(StateEnd { index: state.index, term, revision })
    }

    /// The last entry whose write can still be had from it, if only with the server's own tools.
    pub fn last_held(&self) -> LogIndex {
        self.last().max(self.applied.filter(|_| self.is_state_intact).unwrap_or_default())
    }

    /// The last entry that any of its files shows to have existed.
    pub fn last_known(&self) -> LogIndex {
        let committed = self.summary().and_then(|log| log.state.hard.commit);
        self.last().max(self.applied.max(committed).max(self.snapshot_beyond).unwrap_or_default())
    }
}
