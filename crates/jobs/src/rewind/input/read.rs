//! Opens an input, and lists its entries and its states.
//!
//! - A saved file is one state. It is refused if it is damaged. A damaged copy of a server's state
//!   file is not refused, but supplies no sound state.
//! - A snapshot is sound if none of its files has an error.
//! - A key-value store is sound if it has no error or warning other than an alarm, and is not
//!   older than the start of its log. If the log reaches the store's last entry, but has a hole
//!   before it, the store is also listed as a saved store, which does not need the earlier entries.
//! - A log that begins at entry 1 also supplies the empty state, unless its server needs a state
//!   before it can replay the log.

use std::path::{Path, PathBuf};
use std::sync::Arc;

use raftlog_model::event::Observer;
use raftlog_model::{
    Code, EntryKind, Finding, GroupId, HeadRun, IndexRange, LogIndex, LogState, Severity,
};
use raftlog_store::etcd_wal::{SavedStore, snapshot_beyond_log};
use raftlog_store::servers::{EntryCheck, SavedForm};
use raftlog_store::{HeadPiece, Level, OpenStore, Snapshots, StoreError};
use raftlog_vfs::{Clock, Fs, parent_of};

use super::{Files, Input, Kind, Opening, State};
use crate::backup::{self, Foreign, Innermost};
use crate::node::{NodeState, check_snapshots, watching};
use crate::rewind::flawed::Flawed;
use crate::rewind::indexes::{after, next, previous};
use crate::rewind::{Error, Refusal, saved};
use crate::source::{NamedSource, Unpacked};

/// If a log has more parts than this, only the newest parts are used.
const PARTS_MAX: usize = 1_000;
/// At most this many membership changes are listed. A cluster has a few in a year.
const CHANGES_MAX: usize = 4_096;

impl Input {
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
        input.read(source, clock, opening, observer)?;
        Ok(input)
    }

    /// Fills an empty input. A backup stays mounted even if its log cannot be opened.
    pub fn read(
        &mut self,
        source: NamedSource,
        clock: &dyn Clock,
        opening: Opening<'_>,
        observer: &mut dyn Observer,
    ) -> Result<(), Error> {
        let path = self.name.clone();
        let unopened = |error| Error::Source(path.clone(), Box::new(error));
        let unpacked = source.unpack(opening.scratch, observer);
        match unpacked.map_err(|error| Error::Archive(path.clone(), Box::new(error)))? {
            Unpacked::Snapshot(file) => return self.add_saved_file(*file, observer),
            Unpacked::Node(mounted) => {
                self.fs = mounted.fs;
                self.path = mounted.path;
                self.is_backup = true;
                self.recorded_owners = mounted.owners;
            }
            Unpacked::Files(source) => {
                if let Err(error) = source.found {
                    // There is no log. The path may still be a copy of a state file.
                    let copy = Snapshots::of_state_file(&self.fs, &path)?
                        .ok_or_else(|| unopened(error))?;
                    let findings = check_snapshots(Some(&copy), Level::Full, observer)?.findings;
                    self.add_snapshots(&copy, &findings);
                    self.saved = Some(SavedForm::Sealed);
                    return Ok(());
                }
            }
        }
        let opened = watching(observer, |watch| {
            OpenStore::open(&self.fs, clock, &self.path, opening.options, watch)
        });
        self.add_log(opened.map_err(unopened)?, opening.database_level, observer)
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
        if let Some(Foreign::Snapshot { sealed, .. }) = checked.foreign {
            self.saved = Some(if sealed { SavedForm::Sealed } else { SavedForm::Plain });
            let (meta, saved_s) = saved::meta(self.fs.as_ref(), &path)?;
            let state = self.state_at(meta.index, path, Kind::Archive(saved_s));
            self.states.push(State { term: Some(meta.term), members: meta.servers, ..state });
            return Ok(());
        }
        self.saved = Some(SavedForm::Database);
        let Some(store) = SavedStore::open(self.fs.as_ref(), &path)? else {
            let why = "it does not record which entries it has applied".to_owned();
            return Err(Refusal::Foreign { base: path, why }.into());
        };
        self.states.push(State {
            term: store.term()?,
            members: store.members().to_vec(),
            revision: store.revision()?,
            ..self.state_at(LogIndex(store.applied()), path, Kind::SavedStore(Box::new(store)))
        });
        Ok(())
    }

    fn add_log(
        &mut self,
        mut opened: OpenStore,
        database_level: Level,
        observer: &mut dyn Observer,
    ) -> Result<(), Error> {
        let server = opened.description.server();
        let layout = server.and_then(|server| server.operation.undo?.own_layout);
        let level = if layout.is_some() { database_level } else { Level::Full };
        let node = NodeState::read((&opened).into(), level, None, None, observer)?;
        let mut findings: Vec<Finding> = node.findings().iter().cloned().collect();
        if let Some(layout) = layout {
            self.add_store(&opened, layout.database, &node, &findings)?;
        } else if let Some(snapshots) = &opened.snapshots {
            self.add_snapshots(snapshots, &findings);
        }
        findings.retain(|finding| is_log_damage(finding, &opened.description.store, &node));
        self.damage = findings;
        self.reach = opened.store.reach_back().unwrap_or_default();
        self.add_parts(&opened)?;
        self.add_store_past_hole()?;
        // A server with a state file reads its log only after that file has unsealed it.
        if server.is_none_or(|server| server.files.state_file.is_none()) {
            self.add_empty_state();
        }
        self.entry_check = server.and_then(|server| EntryCheck::of(&server, opened.store.as_ref()));
        self.log = Some((opened, node));
        self.flawed = Flawed::of(self, observer)?;
        Ok(())
    }

    /// Lists the readable entries. An unreadable entry leaves a hole between two parts.
    fn add_parts(&mut self, opened: &OpenStore) -> Result<(), StoreError> {
        for piece in
            opened.store.head_runs(&GroupId::Unnamed, IndexRange::ALL).into_iter().flatten()
        {
            match piece {
                Ok(HeadPiece::Run(run)) => self.add_run(&run),
                // Damage to the index may have reached other fields too.
                Ok(HeadPiece::One(one))
                    if one.faults.iter().any(|fault| fault.code == Code::WRONG_INDEX) => {}
                Ok(HeadPiece::One(one)) => self.add_run(&HeadRun::single(&one.head)),
                Err(StoreError::Fault(_)) => {}
                Err(error) => return Err(error),
            }
        }
        Ok(())
    }

    /// Adds the empty state, if the log can be replayed from entry 1.
    fn add_empty_state(&mut self) {
        if self.first() == LogIndex(1) && self.reach.needs_state_at == 0 {
            // The membership changes at the very start of the log found the cluster.
            let founding = self.changes.iter().zip(1..).take_while(|(index, at)| index.0 == *at);
            let index = LogIndex((founding.count() as u64).max(1));
            self.states.push(State { index, ..State::default() });
        }
    }

    /// Appends `run` to the parts, without the entries that may never have been committed.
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
        let fault = findings.iter().find(|finding| {
            snapshots.list().iter().any(|snapshot| !snapshots.is_sound(snapshot, [*finding]))
        });
        self.state_fault = fault.map(|finding| finding.facts.to_string());
        for snapshot in snapshots.list() {
            let state = State {
                term: Some(snapshot.term),
                members: snapshot.servers.clone(),
                ..self.state_at(snapshot.index, snapshots.path_of(snapshot), Kind::InPlace)
            };
            if snapshots.is_sound(snapshot, findings) {
                self.states.push(state);
            } else {
                self.damaged_states.push(state);
            }
        }
    }

    /// Adds the key-value store `name` of a data directory, as a sound or a damaged state.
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
        let faults = Vec::from_iter(findings.iter().filter(|finding| {
            finding.file() == Some(&path)
                && finding.severity > Severity::Info
                && finding.code != Code::ALARM
        }));
        self.state_fault = faults.first().map(|fault| fault.facts.to_string());
        self.is_state_intact = faults.iter().all(|fault| fault.code == Code::STATE_MISMATCH);

        let Some(index) = self.applied else { return Ok(()) };
        if !faults.is_empty() || index < needs_after {
            let files = Some(self.files(path, Kind::InPlace));
            self.damaged_states.push(State { index, files, ..State::default() });
            return Ok(());
        }
        let store = SavedStore::open(self.fs.as_ref(), &path)?;
        let term = store.map(|store| store.term()).transpose()?.flatten();
        let lacks_snap_file = needs_after > LogIndex(0)
            && snapshot.as_ref().is_none_or(|note| note.id.is_none())
            && findings
                .iter()
                .any(|finding| finding.is_error() && finding.code == Code::BROKEN_SNAPSHOT);
        if lacks_snap_file {
            // A saved store gets a new `.snap` file.
            return self.add_store_as_saved(path, index);
        }
        let members = opened.store.applied_members();
        let files = Some(self.files(path, Kind::Store(snapshot)));
        let revision = node.state.map_or(0, |mark| mark.revision);
        self.states.push(State { revision, index, needs_after, term, members, files });
        Ok(())
    }

    /// A [`Kind::Store`] needs every entry since its snapshot. If the log has lost some that the
    /// store has applied, this also adds it as a saved store, which needs only the later entries.
    fn add_store_past_hole(&mut self) -> Result<(), StoreError> {
        let Some(state) = self.states.last() else { return Ok(()) };
        let Some(Files { kind: Kind::Store(_), path, .. }) = &state.files else { return Ok(()) };
        let index = state.index;
        let touches_state = |part: &&IndexRange| part.contains(index) || part.contains(next(index));
        if let Some(part) = self.parts.iter().find(touches_state)
            && part.first() > next(state.needs_after)
        {
            self.add_store_as_saved(path.clone(), index)?;
        }
        Ok(())
    }

    /// For a recovery: accepts a store whose only fault is that it does not fit the log. Such a
    /// store has every write that it has applied, even if the log has lost these entries.
    pub fn add_store_ahead_of_log(&mut self) -> Result<(), StoreError> {
        match self.damaged_states.last() {
            Some(State { index, files: Some(files), .. }) if self.is_state_intact => {
                self.add_store_as_saved(files.path.clone(), *index)
            }
            _ => Ok(()),
        }
    }

    /// For a recovery: drops the entries that the newest state shows to be those of a deposed
    /// leader. Such a leader keeps them when it receives a snapshot, and a salvage may have taken
    /// them from a deposed leader. The log does not show where they begin, so all earlier entries
    /// are dropped too. The state includes all that were committed.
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
        if let Some(path) = store {
            // As a `Kind::Store`, the store would need the dropped entries.
            self.add_store_as_saved(path, index)?;
        }
        Ok(())
    }

    /// Lets a node that has lost its state file begin with the empty state. raftlog then replays
    /// the log itself: see `replayed_state`.
    pub fn allow_replay_of_state(&mut self) {
        if self.uses_state_file() && self.states.is_empty() && self.first() == LogIndex(1) {
            self.states.push(State { index: LogIndex(1), ..State::default() });
        }
    }

    fn add_store_as_saved(&mut self, path: PathBuf, index: LogIndex) -> Result<(), StoreError> {
        let Some(store) = SavedStore::open(self.fs.as_ref(), &path)? else { return Ok(()) };
        self.states.push(State {
            revision: store.revision()?,
            term: store.term()?,
            members: store.members().to_vec(),
            ..self.state_at(index, path, Kind::SavedStore(Box::new(store)))
        });
        Ok(())
    }

    /// A state of this input that ends at `index`, and needs only the later entries.
    fn state_at(&self, index: LogIndex, path: PathBuf, kind: Kind) -> State {
        State { index, needs_after: index, files: Some(self.files(path, kind)), ..State::default() }
    }
}

/// Whether `finding` shows that the log at the path `log` may lack entries.
fn is_log_damage(finding: &Finding, log: &Path, node: &NodeState) -> bool {
    let is_unreadable =
        finding.code == Code::UNDECODABLE && node.logs.iter().any(|log| log.is_damaged);
    finding.severity > Severity::Info
        && (finding.code.breaks_history() || is_unreadable)
        && finding.file().is_none_or(|file| file.starts_with(log))
}
