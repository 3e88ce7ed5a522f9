//! Opens the sources. Besides what `rewind` takes, a source may be a state without a log.

use std::path::Path;
use std::sync::Arc;

use crate::backup;
use crate::event::Observer;
use crate::keys::{Error, KeySources, Request};
use crate::live;
use crate::model::LogIndex;
use crate::node::check_snapshots;
use crate::rewind::input::{Files, Input, Kind, Opening, State};
use crate::rewind::{self, saved};
use crate::store::etcd_wal::{SavedStore, read_etcdctl_backup};
use crate::store::open::{lock_shared, recognise};
use crate::store::servers::keys::{Scratch, StateFile};
use crate::store::servers::{SavedForm, all};
use crate::store::snapshots::STATE;
use crate::store::{Found, Level, OpenError, Owner, Snapshots, StoreError};
use crate::vfs::{Clock, FileKind, Fs};

const UNCHECKED: &str = "the checksum of this large file was not verified";

/// A source, and what its check has found or left out.
struct Checked {
    input: Input,
    doubts: Vec<String>,
    notes: Vec<String>,
}

impl From<Input> for Checked {
    fn from(input: Input) -> Checked {
        Checked { input, doubts: Vec::new(), notes: Vec::new() }
    }
}

pub(super) fn open(
    request: &Request,
    fs: &Arc<dyn Fs>,
    clock: &dyn Clock,
    path: &Path,
    observer: &mut dyn Observer,
) -> Result<KeySources, Error> {
    let catch = |options| live::catch(fs, clock, (path, &request.open), options, observer);
    let caught = request.live.as_ref().map(catch).transpose().map_err(rewind::Error::from)?;
    let Checked { input: own, doubts, mut notes } =
        open_one(request, caught.as_ref().unwrap_or(fs), clock, path, observer)?;
    let mut bases = Vec::new();
    for path in &request.bases {
        let mut base = open_one(request, fs, clock, path, observer)?;
        if let Some(why) = base.doubts.pop() {
            return Err(rewind::Refusal::UnsoundBase { base: path.clone(), why }.into());
        }
        notes.extend(base.notes.iter().map(|note| format!("{}: {note}", path.display())));
        bases.push(base.input);
    }
    let scratch = Scratch { fs: Arc::clone(fs), dir: request.scratch.clone() };
    let newest = own.states.iter().max_by_key(|it| it.index).filter(|_| own.log.is_none());
    let files = newest.and_then(|state| state.files.as_ref());
    let lone_state = files.map(|files| state_file(files, &scratch, observer)).transpose()?;
    let server = match &lone_state {
        Some(file) => owner_of(file, own.saved),
        None => own.server(),
    };
    let (server, reader) =
        server.and_then(|it| Some((it, it.operation.keys?))).ok_or(Error::OtherServer)?;
    let request = request.clone();
    Ok(KeySources { server, reader, request, scratch, own, bases, lone_state, doubts, notes })
}

fn owner_of(file: &StateFile, form: Option<SavedForm>) -> Option<Owner> {
    let servers = form.map_or_else(|| all().collect(), SavedForm::servers);
    servers.into_iter().find(|it| it.operation.keys.is_some_and(|it| (it.is_own_state)(file)))
}

/// The file that a reader can seek in. An archive is unpacked for that.
pub(super) fn state_file(
    files: &Files,
    scratch: &Scratch,
    observer: &mut dyn Observer,
) -> Result<StateFile, Error> {
    let is_folder = files.fs.metadata(&files.path).is_ok_and(|it| it.kind == FileKind::Dir);
    let (fs, path) = match files.kind {
        Kind::Archive(_) => saved::unpack_state(files, (&scratch.fs, &scratch.dir), observer)?,
        _ if is_folder => (Arc::clone(&files.fs), files.path.join(STATE)),
        _ => (Arc::clone(&files.fs), files.path.clone()),
    };
    Ok(StateFile { fs, path })
}

fn open_one(
    request: &Request,
    fs: &Arc<dyn Fs>,
    clock: &dyn Clock,
    path: &Path,
    observer: &mut dyn Observer,
) -> Result<Checked, Error> {
    let is_file = fs.metadata(path).is_ok_and(|it| it.kind == FileKind::File);
    match recognise(fs, path, &request.open) {
        Ok(Found::Store(_)) => {}
        found => {
            // A running server changes its database in place.
            let timeout = request.open.lock_timeout;
            let lock = is_file.then(|| lock_shared(fs.as_ref(), clock, path, timeout)).transpose();
            let unopened =
                |it| rewind::Error::Source(path.to_owned(), Box::new(OpenError::from(it)));
            let lock = lock.map_err(unopened)?.flatten();
            let lone = match found {
                Ok(_) => database(request.level, fs, path, observer)?,
                Err(_) => folder(fs, path, observer)?,
            };
            let mut checked = match lone {
                Some(checked) => checked,
                None => open_as_for_rewind(request, fs, clock, path, observer)?,
            };
            checked.input.lock = lock;
            return Ok(checked);
        }
    }
    open_as_for_rewind(request, fs, clock, path, observer)
}

fn open_as_for_rewind(
    request: &Request,
    fs: &Arc<dyn Fs>,
    clock: &dyn Clock,
    path: &Path,
    observer: &mut dyn Observer,
) -> Result<Checked, Error> {
    let (options, scratch) = (&request.open, request.scratch.as_path());
    let opening = Opening { options, scratch, database_level: request.level };
    let mut input = Input::open(fs, clock, path, opening, observer)?;
    // Such a server cannot start without its state file, but a whole log still has all its writes.
    if input.first() == LogIndex(1)
        && input.server().is_some_and(|it| it.files.state_file.is_some())
    {
        let (index, needs_after, members) = (LogIndex(1), LogIndex(0), Vec::new());
        input.states.push(State {
            index,
            needs_after,
            term: None,
            members,
            revision: 0,
            files: None,
        });
    }
    Ok(input.into())
}

/// An etcd store, or a saved copy of one. It is read even if it is damaged, because it may be the only one.
fn database(
    level: Level,
    fs: &Arc<dyn Fs>,
    path: &Path,
    observer: &mut dyn Observer,
) -> Result<Option<Checked>, Error> {
    let Some(found) = read_etcdctl_backup(fs.as_ref(), path)? else { return Ok(None) };
    let mut checked = Checked::from(Input::empty(fs, path));
    let store = SavedStore::open(fs.as_ref(), path)?;
    if level.reads_whole(found.used_bytes) {
        let verified = backup::verify(fs, path, Level::Full, observer)
            .map_err(|error| rewind::Error::Archive(path.to_owned(), Box::new(error)))?;
        let errors = verified.findings.iter().filter(|it| it.is_error());
        checked.doubts.extend(errors.map(ToString::to_string).take(1));
    } else if store.as_ref().is_some_and(SavedStore::has_checksum) {
        checked.notes.push(UNCHECKED.to_owned());
    }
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
        checked.input.add_snapshots(&snapshots, &[]);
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
