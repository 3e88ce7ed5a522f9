//! Opens the sources. Besides what `rewind` takes, a source may be a state without a log.

use std::path::Path;
use std::sync::Arc;

use crate::backup;
use crate::event::Observer;
use crate::keys::{Error, KeySources, Moment, Request, salvage};
use crate::model::{Code, LogIndex};
use crate::node::check_snapshots;
use crate::rewind::input::{Input, Kind, Opening, State};
use crate::rewind::{self, indexes::after};
use crate::source::NamedSource;
use crate::store::etcd_wal::{SavedStore, read_etcdctl_backup};
use crate::store::open::lock_shared;
use crate::store::servers::keys::{Scratch, StateFile};
use crate::store::servers::{SavedForm, all};
use crate::store::{Found, Level, OpenError, Owner, Snapshots, StoreError};
use crate::vfs::{Clock, FileKind, Fs};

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

pub(super) fn open(
    request: &Request,
    fs: &Arc<dyn Fs>,
    clock: &dyn Clock,
    path: &Path,
    observer: &mut dyn Observer,
) -> Result<KeySources, Error> {
    let source = NamedSource::open(fs, clock, path, &request.open, request.live.as_ref(), observer)
        .map_err(rewind::Error::from)?;
    let Checked { input: own, doubts, mut notes, .. } = open_one(request, source, clock, observer)?;
    if let Some(opened) = own.opened()
        && let Err(refusal) = opened.description.refuse_set_aside()
    {
        opened.description.refuse_outdated()?;
        // The new name may be what hides the server.
        own.server().and_then(|it| it.operation.keys).ok_or(refusal)?;
        let log = opened.description.store.display();
        notes.push(format!("{log} is named like a copy, so it may be missing later entries"));
    }
    let mut bases = Vec::new();
    for path in &request.bases {
        let source = NamedSource::stopped(fs, path, &request.open);
        let mut base = open_one(request, source, clock, observer)?;
        if base.input.parts.is_empty()
            && let Some(why) = base.doubts.pop()
        {
            return Err(rewind::Refusal::UnsoundBase { base: path.clone(), why }.into());
        }
        notes.extend(base.notes.iter().map(|note| format!("{}: {note}", path.display())));
        bases.push(base.input);
    }
    let scratch = Scratch { fs: Arc::clone(fs), dir: request.scratch.clone() };
    let has_log = own.log.is_some() || own.salvaged.is_some();
    let newest = if has_log { None } else { own.states.iter().max_by_key(|it| it.index) };
    let files = newest.and_then(|state| state.files.as_ref());
    let lone_state = files.map(|files| files.state_file(&scratch, observer)).transpose()?;
    let server = match &lone_state {
        Some(file) => owner_of(file, own.saved),
        None => own.server(),
    };
    // The state of a node that has lost its log is not what the operator has named.
    let lone_state = if own.name == path { lone_state } else { None };
    let (server, reader) =
        server.and_then(|it| Some((it, it.operation.keys?))).ok_or(Error::OtherServer)?;
    let request = request.clone();
    Ok(KeySources {
        server,
        reader,
        assumes_commits: false,
        request,
        scratch,
        own,
        bases,
        lone_state,
        doubts,
        notes,
    })
}

fn owner_of(file: &StateFile, form: Option<SavedForm>) -> Option<Owner> {
    let servers = form.map_or_else(|| all().collect(), SavedForm::servers);
    servers.into_iter().find(|it| it.operation.keys.is_some_and(|it| (it.is_own_state)(file)))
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
    let (options, scratch) = (&request.open, request.scratch.as_path());
    let mut input = Input::empty(&source.fs, &source.path);
    let failure = match input.read(
        source,
        clock,
        Opening { options, scratch, database_level: request.level },
        observer,
    ) {
        Err(rewind::Error::Source(_, error)) if !error.is_locked() => Some(error),
        read => read.map(|()| None)?,
    };
    // Later entries do not change the history in a store.
    let needs_log = !matches!(request.moment, Moment::Revision(_));
    let may_lack_end = salvage::read(&mut input, clock, options, observer)?;
    if let Some(failure) = failure
        && input.salvaged.is_none()
    {
        for place in all().filter_map(|it| it.operation.keys).flat_map(|it| it.state_paths) {
            let source = NamedSource::stopped(&input.fs, &input.path.join(place), options);
            if let Ok(Some(mut state)) = open_state(request, &source, clock, observer) {
                let lost = format!("entries after {} may be lost: {failure}", state.input.last());
                state.doubts.extend(needs_log.then_some(lost));
                return Ok(state);
            }
        }
        return Err(rewind::Error::Source(input.name, failure).into());
    }
    // A server may not start without its state file, but a whole log still has all its writes.
    if input.first() == LogIndex(1) && input.states.iter().all(|it| it.files.is_some()) {
        input.states.push(State { index: LogIndex(1), ..State::default() });
    }
    let of_salvage = may_lack_end.then(|| format!("entries after {} may be lost", input.last()));
    let doubt = if needs_log { of_salvage.or(doubt_about_end(&input)) } else { None };
    Ok(Checked { doubts: Vec::from_iter(doubt), ..input.into() })
}

/// Opens `path` for its intact snapshots or its store, whatever has become of the log.
pub(crate) fn open_intact_state(
    request: &Request,
    fs: &Arc<dyn Fs>,
    clock: &dyn Clock,
    path: &Path,
    observer: &mut dyn Observer,
) -> Option<Input> {
    let source = NamedSource::stopped(fs, path, &request.open);
    let checked = open_one(request, source, clock, observer)
        .ok()
        .filter(|checked| !checked.has_damaged_state)?;
    Some(checked.input)
}

/// Why the log may have had entries after its last one.
fn doubt_about_end(node: &Input) -> Option<String> {
    let last = node.last();
    let at_end = node.damage.iter().find(|it| {
        let is_last = it.index.map_or(node.parts.len() <= 1, |it| it >= last);
        it.code == Code::OLDER_COMMIT || (it.is_error() && is_last)
    });
    let beyond = after(last, node.last_known());
    let lost =
        beyond.map(|it| format!("the node had {}, which the log does not contain", it.words()));
    lost.or(at_end.map(|it| format!("entries after {last} may be lost: {it}")))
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
    let is_file = fs.metadata(path).is_ok_and(|it| it.kind == FileKind::File);
    let lock = is_file.then(|| lock_shared(fs.as_ref(), clock, path, request.open.lock_timeout));
    let unopened = |it| rewind::Error::Source(path.to_owned(), Box::new(OpenError::from(it)));
    let lock = lock.transpose().map_err(unopened)?.flatten();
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
    let errors = verified.findings.iter().filter(|it| it.is_error());
    checked.doubts.extend(errors.map(ToString::to_string).take(1));
    let index = LogIndex(store.as_ref().map_or(0, SavedStore::applied));
    let kind = store.map_or(Kind::InPlace, |store| Kind::SavedStore(Box::new(store)));
    let files = Some(checked.input.files(path.to_owned(), kind));
    let (members, revision) = (found.members, found.revision.unwrap_or_default());
    checked.input.saved = Some(SavedForm::Database);
    checked.input.states.push(State {
        index,
        needs_after: index,
        term: None,
        members,
        revision,
        files,
    });
    Ok(Some(checked))
}

/// The folder of a snapshot, a directory of them, or the database that a server has in their place.
/// If none is sound, the newest is read all the same.
fn folder(
    fs: &Arc<dyn Fs>,
    path: &Path,
    observer: &mut dyn Observer,
) -> Result<Option<Checked>, Error> {
    let (snapshots, saved) =
        match (Snapshots::of_state_file(fs, path)?, Snapshots::of_folder(fs, path)?) {
            (Some(database), _) => (database, Some(SavedForm::Sealed)),
            (None, Some(folders)) => (folders, None),
            (None, None) => return Ok(None),
        };
    let findings = check_snapshots(Some(&snapshots), Level::Full, observer)?.findings;
    let mut checked = Checked::from(Input::empty(fs, path));
    checked.input.saved = saved;
    checked.input.add_snapshots(&snapshots, &findings);
    let fault = findings.iter().find(|it| it.is_error()).or(findings.first());
    if checked.input.states.is_empty() {
        checked.input.states = std::mem::take(&mut checked.input.damaged_states);
        checked.doubts.extend(fault.map(ToString::to_string));
    } else {
        checked.notes.extend(fault.filter(|it| it.is_error()).map(|it| format!("not used: {it}")));
    }
    match checked.doubts.first().filter(|_| checked.input.states.is_empty()) {
        Some(why) => {
            let (path, reason) = (path.to_owned(), why.clone());
            Err(StoreError::NotFound { path, reason, seen: Vec::new() }.into())
        }
        None => Ok(Some(checked)),
    }
}
