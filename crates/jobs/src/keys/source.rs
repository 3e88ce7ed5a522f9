//! Opens the sources. Each is read in the first of these ways that works:
//!
//! 1. As a state without a log: a database or a snapshot folder.
//! 2. As `rewind` reads it. A damaged log of jobs is salvaged.
//! 3. If the log cannot be opened, as the state in any place where a server keeps one.

use std::path::Path;
use std::sync::Arc;

use raftlog_model::event::Observer;
use raftlog_model::{Code, LogIndex};
use raftlog_store::etcd_wal::{SavedStore, read_etcdctl_backup};
use raftlog_store::open::lock_shared;
use raftlog_store::servers::keys::{Scratch, StateFile};
use raftlog_store::servers::{SavedForm, all};
use raftlog_store::{Found, Level, Owner, Snapshots, StoreError};
use raftlog_vfs::{Clock, FileKind, Fs};

use super::{Error, KeySources, Moment, Request, salvage};
use crate::node::check_snapshots;
use crate::rewind::indexes::after;
use crate::rewind::input::{Input, Kind, Opening, State};
use crate::source::NamedSource;
use crate::{backup, rewind};

/// A source, and what its check has found or left out.
struct Checked {
    input: Input,
    /// Why its newest keys may be missing or wrong.
    doubts: Vec<String>,
    notes: Vec<String>,
    /// Whether its state is read although it is damaged.
    has_damaged_state: bool,
}

impl From<Input> for Checked {
    fn from(input: Input) -> Checked {
        Checked { input, doubts: Vec::new(), notes: Vec::new(), has_damaged_state: false }
    }
}

impl Request {
    /// Opens a data directory, a backup, a saved snapshot, a store file or a snapshot folder, and the bases.
    ///
    /// # Errors
    /// See [`Error`].
    pub fn open(
        &self,
        fs: &Arc<dyn Fs>,
        clock: &dyn Clock,
        path: &Path,
        observer: &mut dyn Observer,
    ) -> Result<KeySources, Error> {
        let source = NamedSource::open(fs, clock, path, &self.open, self.live.as_ref(), observer)
            .map_err(rewind::Error::from)?;
        let Checked { input: own, doubts, mut notes, .. } =
            open_one(self, source, clock, observer)?;
        // A log that is named like a copy is read with a note, unless another log may have continued it.
        if let Some(opened) = own.opened()
            && let Err(refusal) = opened.description.refuse_set_aside()
        {
            opened.description.refuse_outdated()?;
            // If the server is unknown, the new name may be the cause, so that refusal is reported.
            own.server().and_then(|server| server.operation.keys).ok_or(refusal)?;
            let log = opened.description.store.display();
            notes.push(format!("{log} is named like a copy, so it may be missing later entries"));
        }

        let mut bases = Vec::new();
        for path in &self.bases {
            let source = NamedSource::stopped(fs, path, &self.open);
            let mut base = open_one(self, source, clock, observer)?;
            // A base without entries has only its state, so that state must be sound.
            if base.input.parts.is_empty()
                && let Some(why) = base.doubts.pop()
            {
                return Err(rewind::Refusal::UnsoundBase { base: path.clone(), why }.into());
            }
            notes.extend(base.notes.iter().map(|note| format!("{}: {note}", path.display())));
            bases.push(base.input);
        }

        // Without a log, only the newest state shows which server has written the source.
        let scratch = Scratch { fs: Arc::clone(fs), dir: self.scratch.clone() };
        let has_log = own.log.is_some() || own.salvaged.is_some();
        let mut server = own.server();
        let mut lone_state = None;
        if !has_log
            && let Some(newest) = own.states.iter().max_by_key(|state| state.index)
            && let Some(files) = &newest.files
        {
            let file = files.state_file(&scratch, observer)?;
            server = owner_of(&file, own.saved);
            // The state of a node that has lost its log is not what the operator has named.
            if own.name == path {
                lone_state = Some(file);
            }
        }
        let server = server.ok_or(Error::OtherServer)?;
        Ok(KeySources {
            server,
            reader: server.operation.keys.ok_or(Error::OtherServer)?,
            assumes_commits: false,
            request: self.clone(),
            scratch,
            own,
            bases,
            lone_state,
            doubts,
            notes,
        })
    }
}

/// The first server that recognises the state in `file` as its own.
fn owner_of(file: &StateFile, form: Option<SavedForm>) -> Option<Owner> {
    let servers = form.map_or_else(|| all().collect(), SavedForm::servers);
    servers
        .into_iter()
        .find(|server| server.operation.keys.is_some_and(|reader| (reader.is_own_state)(file)))
}

fn open_one(
    request: &Request,
    source: NamedSource,
    clock: &dyn Clock,
    observer: &mut dyn Observer,
) -> Result<Checked, Error> {
    if let Some(state) = open_state(request, &source, clock, observer)? {
        return Ok(state);
    }

    let options = &request.open;
    let opening = Opening { options, scratch: &request.scratch, database_level: request.level };
    let mut input = Input::empty(&source.fs, &source.path);
    let failure = match input.read(source, clock, opening, observer) {
        Ok(()) => None,
        Err(rewind::Error::Source(_, error)) if !error.is_locked() => Some(error),
        Err(error) => return Err(error.into()),
    };
    // Later entries do not change the history in a store.
    let needs_log = !matches!(request.moment, Moment::Revision(_));
    let may_lack_end = salvage::read(&mut input, clock, options, observer)?;
    if let Some(failure) = failure
        && input.salvaged.is_none()
    {
        for place in
            all().filter_map(|server| server.operation.keys).flat_map(|reader| reader.state_paths)
        {
            let source = NamedSource::stopped(&input.fs, &input.path.join(place), options);
            if let Ok(Some(mut state)) = open_state(request, &source, clock, observer) {
                if needs_log {
                    let last = state.input.last();
                    state.doubts.push(format!("entries after {last} may be lost: {failure}"));
                }
                return Ok(state);
            }
        }
        return Err(rewind::Error::Source(input.name, failure).into());
    }

    // A server may not start without its state file, but a whole log still has all its writes. They can
    // be applied to the empty state.
    if input.first() == LogIndex(1) && input.states.iter().all(|state| state.files.is_some()) {
        input.states.push(State { index: LogIndex(1), ..State::default() });
    }
    let doubt = if !needs_log {
        None
    } else if may_lack_end {
        Some(format!("entries after {} may be lost", input.last()))
    } else {
        doubt_about_end(&input)
    };
    Ok(Checked { doubts: Vec::from_iter(doubt), ..input.into() })
}

/// Opens `path` for its intact snapshots or its store, even if the log is damaged or missing.
pub(crate) fn open_intact_state(
    request: &Request,
    fs: &Arc<dyn Fs>,
    clock: &dyn Clock,
    path: &Path,
    observer: &mut dyn Observer,
) -> Option<Input> {
    let source = NamedSource::stopped(fs, path, &request.open);
    let checked = open_one(request, source, clock, observer).ok()?;
    if checked.has_damaged_state { None } else { Some(checked.input) }
}

/// Why the log may have had entries after its last one.
fn doubt_about_end(node: &Input) -> Option<String> {
    let last = node.last();
    if let Some(lost) = after(last, node.last_known()) {
        return Some(format!("the node had {}, which the log does not contain", lost.words()));
    }
    let at_end = node.damage.iter().find(|finding| {
        // Damage without an index may be at the end, unless a hole in the log explains it.
        let is_last = finding.index.map_or(node.parts.len() <= 1, |index| index >= last);
        finding.code == Code::OLDER_COMMIT || (finding.is_error() && is_last)
    })?;
    Some(format!("entries after {last} may be lost: {at_end}"))
}

/// `None` unless the source is a database or a snapshot folder.
fn open_state(
    request: &Request,
    NamedSource { fs, path, found }: &NamedSource,
    clock: &dyn Clock,
    observer: &mut dyn Observer,
) -> Result<Option<Checked>, Error> {
    if let Ok(Found::Store(_)) = found {
        return Ok(None);
    }
    // A running server changes its database in place.
    let mut lock = None;
    if fs.metadata(path).is_ok_and(|found| found.kind == FileKind::File) {
        lock = lock_shared(fs.as_ref(), clock, path, request.open.lock_timeout)
            .map_err(|error| rewind::Error::Source(path.to_owned(), Box::new(error.into())))?;
    }
    let mut state = match found {
        Ok(_) => database(fs, path, observer)?,
        Err(_) => folder(fs, path, observer)?,
    };
    if let Some(state) = &mut state {
        state.input.lock = lock;
        state.has_damaged_state = !state.doubts.is_empty();
    }
    Ok(state)
}

/// An etcd store, or a saved copy of one. It is read even if it is damaged, because it may be the only one.
fn database(
    fs: &Arc<dyn Fs>,
    path: &Path,
    observer: &mut dyn Observer,
) -> Result<Option<Checked>, Error> {
    let Some(found) = read_etcdctl_backup(fs.as_ref(), path)? else { return Ok(None) };
    let mut checked = Checked::from(Input::empty(fs, path));
    let store = SavedStore::open(fs.as_ref(), path)?;
    let verified = backup::verify(fs, path, Level::Full, observer)
        .map_err(|error| rewind::Error::Archive(path.to_owned(), Box::new(error)))?;
    let error = verified.findings.iter().find(|finding| finding.is_error());
    checked.doubts.extend(error.map(ToString::to_string));
    let index = LogIndex(store.as_ref().map_or(0, SavedStore::applied));
    let kind = store.map_or(Kind::InPlace, |store| Kind::SavedStore(Box::new(store)));
    let files = Some(checked.input.files(path.to_owned(), kind));
    checked.input.saved = Some(SavedForm::Database);
    checked.input.states.push(State {
        index,
        needs_after: index,
        term: None,
        members: found.members,
        revision: found.revision.unwrap_or_default(),
        files,
    });
    Ok(Some(checked))
}

/// The folder of a snapshot, a directory of them, or the database that a server has in their place.
/// If none is sound, the newest is read anyway.
fn folder(
    fs: &Arc<dyn Fs>,
    path: &Path,
    observer: &mut dyn Observer,
) -> Result<Option<Checked>, Error> {
    let database = Snapshots::of_state_file(fs, path)?;
    let saved = database.is_some().then_some(SavedForm::Sealed);
    let Some(snapshots) = database.or(Snapshots::of_folder(fs, path)?) else { return Ok(None) };
    let findings = check_snapshots(Some(&snapshots), Level::Full, observer)?.findings;
    let mut checked = Checked::from(Input::empty(fs, path));
    checked.input.saved = saved;
    checked.input.add_snapshots(&snapshots, &findings);
    let error = findings.iter().find(|finding| finding.is_error());
    if !checked.input.states.is_empty() {
        checked.notes.extend(error.map(|error| format!("not used: {error}")));
        return Ok(Some(checked));
    }
    checked.input.states = std::mem::take(&mut checked.input.damaged_states);
    if let Some(fault) = error.or(findings.first()) {
        let reason = fault.to_string();
        if checked.input.states.is_empty() {
            return Err(
                StoreError::NotFound { path: path.to_owned(), reason, seen: Vec::new() }.into()
            );
        }
        checked.doubts.push(reason);
    }
    Ok(Some(checked))
}
