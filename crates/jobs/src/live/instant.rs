//! Copies the files of a running node as they all are at one instant.
//!
//! Most of each file is copied beforehand. Then, in some microseconds, the heads of all files and the
//! parts that keep changing are read. If the heads and the list of files are the same afterwards,
//! and the other parts prove to be unchanged, the copies show one instant. Otherwise it is tried
//! again.

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::io;
use std::ops::ControlFlow;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use raftlog_model::IoError;
use raftlog_model::event::{Event, Meter, Observer, Phase};
use raftlog_store::StoreError;
use raftlog_store::fastlog::FastLogStore;
use raftlog_store::node_files::NodeFiles;
use raftlog_store::open::app_files::is_sqlite_journal;
use raftlog_store::open::live::{FileCopy, Habits};
use raftlog_vfs::os::Pause;
use raftlog_vfs::view::{Shown, View};
use raftlog_vfs::{Clock, Fs, Holder, Metadata, OpenMode, Writers, parent_of};

use crate::live::descriptors::{GONE, Reopened, SharedScratch, kept_open_max};
use crate::live::links::Links;
use crate::live::listing::{Lister, Listing, Role};
use crate::live::{Error, Options};

/// How often the instant is tried between two listings, unless that takes longer than `BURST`.
const TRIES: usize = 32;
const BURST: Duration = Duration::from_millis(20);
/// The time between two bursts, which the server gets for itself.
const BREAK: Duration = Duration::from_millis(1);
/// How long it is tried without a pause, if one is allowed.
const TIME_BEFORE_PAUSE: Duration = Duration::from_secs(2);
/// Large files need more time, so this many proofs are tried in any case.
const PROOFS_MIN: u32 = 5;

pub(super) struct Catcher<'c> {
    fs: &'c Arc<dyn Fs>,
    clock: &'c dyn Clock,
    options: &'c Options,
    lister: Lister<'c>,
    listing: Listing,
    pub copies: BTreeMap<PathBuf, FileCopy>,
    /// The files among `copies` that have descriptors of their own. The others are in `shared`.
    kept_open: BTreeSet<PathBuf>,
    shared: Option<Arc<SharedScratch>>,
    server: Option<Holder>,
    /// Whether some processes could not be examined.
    may_miss_server: bool,
    pause_left: Duration,
    /// The file that spoiled the last try.
    busy: PathBuf,
    /// The free space in the directory for the copies, before there was any.
    scratch_free_bytes: Option<u64>,
}

/// Whether `dir` is the log of an adapter, which confirms no write before it is written.
fn is_of_adapter(fs: &Arc<dyn Fs>, dir: &Path, observer: &mut dyn Observer) -> bool {
    let mut watch = |_| {
        let stop = tell(observer, Event::Advanced { phase: Phase::Copying, bytes: 0, entries: 0 });
        stop.map_or(ControlFlow::Break(()), ControlFlow::Continue)
    };
    let live = true;
    FastLogStore::open_watched(fs, dir, live, &mut watch).is_ok_and(|log| log.is_of_adapter())
}

impl<'c> Catcher<'c> {
    /// Looks for the server, and waits until it has written what it had acknowledged.
    pub fn new(
        (fs, clock): (&'c Arc<dyn Fs>, &'c dyn Clock),
        (path, is_whole): (&Path, bool),
        node: Option<NodeFiles>,
        options: &'c Options,
        observer: &mut dyn Observer,
    ) -> Result<Catcher<'c>, Error> {
        let mut lister = Lister::new(fs.as_ref(), path, node, is_whole);
        if let Some(state) = &options.state {
            lister.add_file(state);
        }
        let listing = lister.list(clock.wall())?;
        let caught = listing.iter().filter(|(_, (role, _))| *role == Role::Caught);
        let habits = |(path, (_, found)): (&PathBuf, &(_, Metadata))| {
            let habits = Habits::of(fs.as_ref(), path).ok().filter(Habits::are_known)?;
            Some((found.modified_unix_ns, path.clone(), habits.delay))
        };
        let mut known: Vec<_> = caught.filter_map(habits).collect();
        known.sort();
        let (mut server, mut may_miss_server) = (None, false);
        // Even a look at a lock takes it for a moment, in which a starting server would fail.
        for (_, path, _) in known.iter().rev().take(4) {
            match fs.writers(path) {
                Ok(Writers::Seen(holder)) => {
                    server = Some(holder);
                    break;
                }
                writers => {
                    may_miss_server |= !matches!(writers, Ok(Writers::NoneSeen { hidden: 0 }))
                }
            }
        }
        lister.is_server_seen = server.is_some();
        let delays = known.iter().filter_map(|(_, path, delay)| Some(((*delay)?, path)));
        if let Some((delay, file)) = delays.max() {
            let wait = delay.min(Duration::from_secs(60)) * 2 + Duration::from_millis(500);
            let message = format!(
                "this log acknowledges writes before they are written to the file (mem-first), so \
                 raftlog waits {} ms. A write that takes longer is missing from the copy, as it \
                 would be after a crash",
                wait.as_millis()
            );
            let (began, step) = (clock.monotonic(), Duration::from_millis(50));
            // The wait stays, because a program without an adapter may have taken the log over.
            if !is_of_adapter(fs, parent_of(file), observer) {
                tell(observer, Event::Noted { message })?;
            }
            while clock.monotonic().saturating_sub(began) < wait {
                clock.sleep(step);
                tell(observer, Event::Advanced { phase: Phase::Copying, bytes: 0, entries: 0 })?;
            }
        }
        Ok(Catcher {
            fs,
            clock,
            options,
            lister,
            listing,
            copies: BTreeMap::new(),
            kept_open: BTreeSet::new(),
            shared: None,
            server,
            may_miss_server,
            pause_left: options.pause.unwrap_or_default(),
            busy: path.to_owned(),
            scratch_free_bytes: fs.free_bytes(&options.scratch).unwrap_or_default(),
        })
    }

    /// Whether a server is using the files, or may be.
    pub fn is_running(&self) -> bool {
        self.server.is_some()
            || self.may_miss_server
            || self.copies.values().any(|it| it.has_changed)
    }

    /// Makes `copies` show one instant after this call began.
    pub fn catch(&mut self, observer: &mut dyn Observer) -> Result<(), Error> {
        let mut meter = Meter::start(Phase::Copying, None, None, observer)?;
        self.copies.clear();
        self.shared = None;
        self.copy_new_files(&mut meter, observer)?;
        let (began, mut proofs) = (self.clock.monotonic(), 0);
        loop {
            tell(observer, Event::Advanced { phase: Phase::Copying, bytes: 0, entries: 0 })?;
            let spent = self.clock.monotonic().saturating_sub(began);
            let pid = self.server.as_ref().and_then(|server| server.pid);
            let pid = pid.filter(|_| spent > TIME_BEFORE_PAUSE && !self.pause_left.is_zero());
            let tried = match pid {
                Some(pid) => self.try_in_pause(pid, &mut meter, observer),
                None => self.try_instant(&mut meter, observer),
            };
            let is_caught = self.unless_gone(tried)?;
            if is_caught {
                let proof = self.prove(&mut meter, observer);
                if self.unless_gone(proof)? {
                    break;
                }
            }
            proofs += u32::from(is_caught);
            let patience = self.options.patience;
            if spent > patience && (proofs >= PROOFS_MIN || !is_caught && spent > patience * 2) {
                return Err(self.too_busy());
            }
            self.clock.sleep(BREAK);
        }
        for (path, copy) in &self.copies {
            copy.finish().map_err(failure(path, self.options))?;
        }
        Ok(meter.finish(observer)?)
    }

    /// A try has failed, but can be repeated, if the server has removed a file that was not kept open.
    fn unless_gone(&mut self, tried: Result<bool, Error>) -> Result<bool, Error> {
        match tried {
            Err(Error::Store(StoreError::Io(error))) if error.source.kind() == GONE => {
                self.copies.remove(&error.path);
                self.busy = error.path;
                Ok(false)
            }
            tried => tried,
        }
    }

    pub fn too_busy(&self) -> Error {
        let is_known = self.copies.get(&self.busy).is_none_or(FileCopy::is_known)
            || is_sqlite_journal(self.fs.as_ref(), &self.busy);
        Error::Busy { path: self.busy.clone(), is_known, is_server_seen: self.server.is_some() }
    }

    /// Lists the files, and copies those that are new or were replaced.
    fn copy_new_files(
        &mut self,
        meter: &mut Meter,
        observer: &mut dyn Observer,
    ) -> Result<(), Error> {
        let (fs, scratch, now) = (self.fs.as_ref(), &self.options.scratch, self.clock.wall());
        self.listing = self.lister.list(now)?;
        let listing = &self.listing;
        self.copies
            .retain(|path, copy| listing.get(path).is_some_and(|(_, found)| copy.is_of(found)));
        self.kept_open.retain(|path| self.copies.contains_key(path));
        let mut files: Vec<_> = listing.iter().filter(|(_, (role, _))| is_caught(*role)).collect();
        // Large files gain most from descriptors of their own, which allow a reflink or no copy at all.
        files.sort_by_key(|(_, (_, found))| Reverse(found.size_bytes));
        let kept_open_max = kept_open_max();
        for (path, (role, found)) in files {
            if let Some(copy) = self.copies.get_mut(path) {
                copy.listed = *found;
                continue;
            }
            let opened =
                fs.open(path, OpenMode::Read).and_then(|it| Ok((it, Habits::of(fs, path)?)));
            let (source, habits) = match opened {
                // The next listing lacks it too.
                Err(error) if error.kind() == io::ErrorKind::NotFound => continue,
                opened => opened.map_err(|error| IoError::new("open", path, error))?,
            };
            let no_scratch = |error| Error::scratch(scratch, error);
            let keeps_open = self.kept_open.len() < kept_open_max;
            if keeps_open {
                self.kept_open.insert(path.clone());
            }
            if keeps_open && *role == Role::Finished {
                self.copies.insert(path.clone(), FileCopy::of_finished(source, *found));
                continue;
            }
            let (source, copy) = if keeps_open {
                (source, fs.scratch_file(scratch))
            } else {
                let shared = match &self.shared {
                    Some(shared) => shared,
                    None => {
                        self.shared.insert(SharedScratch::new(fs, scratch).map_err(no_scratch)?)
                    }
                };
                let source = Reopened {
                    fs: Arc::clone(self.fs),
                    path: path.clone(),
                    identity: found.identity,
                };
                (Box::new(source) as _, shared.file(found.size_bytes))
            };
            let (copy, room) =
                (copy.map_err(no_scratch)?, fs.free_bytes(scratch).unwrap_or_default());
            let progress = &mut progress(meter, observer);
            match FileCopy::new(source, *found, habits, copy, room, now, progress) {
                // The next listing lacks it, or has its replacement.
                Err(error) if error.kind() == GONE => {}
                copy => {
                    self.copies.insert(path.clone(), copy.map_err(failure(path, self.options))?);
                }
            }
        }
        Ok(())
    }

    fn try_instant(
        &mut self,
        meter: &mut Meter,
        observer: &mut dyn Observer,
    ) -> Result<bool, Error> {
        self.copy_new_files(meter, observer)?;
        let mut copies: Vec<_> = self.copies.iter_mut().collect();
        // The busiest file gets the shortest time between the two looks at its head.
        copies.sort_by_key(|(_, copy)| (copy.is_log(), copy.listed.modified_unix_ns));
        let (began, mut busy) = (self.clock.monotonic(), None);
        for _ in 0..TRIES {
            busy = busy_file(&mut copies, self.options)?;
            if busy.is_none() || self.clock.monotonic().saturating_sub(began) > BURST {
                break;
            }
        }
        if busy.is_none() {
            let later = self.lister.list(self.clock.wall())?;
            let is_other = |(path, (role, found)): &(&PathBuf, &(Role, Metadata))| {
                is_caught(*role) && !self.copies.get(*path).is_some_and(|copy| copy.is_of(found))
            };
            let gone = self.copies.keys().find(|path| !later.contains_key(*path));
            busy = later.iter().find(is_other).map(|(path, _)| path).or(gone).cloned();
        }
        Ok(busy.map(|path| self.busy = path).is_none())
    }

    fn try_in_pause(
        &mut self,
        pid: u32,
        meter: &mut Meter,
        observer: &mut dyn Observer,
    ) -> Result<bool, Error> {
        self.copy_new_files(meter, observer)?;
        self.copies.values_mut().for_each(FileCopy::forget);
        let (began, clock) = (self.clock.monotonic(), self.clock);
        let spent = || clock.monotonic().saturating_sub(began);
        let pause =
            Pause::of(pid, self.pause_left).map_err(|source| Error::Pause { pid, source })?;
        // The first try may meet a write that was under way.
        let mut is_caught = false;
        for _ in 0..2 {
            is_caught =
                is_caught || spent() < self.pause_left && self.try_instant(meter, observer)?;
        }
        drop(pause);
        let paused = spent().min(self.pause_left);
        self.pause_left -= paused;
        let message = format!("paused process {pid} for {} ms", paused.as_millis());
        tell(observer, Event::Noted { message })?;
        Ok(is_caught)
    }

    fn prove(&mut self, meter: &mut Meter, observer: &mut dyn Observer) -> Result<bool, Error> {
        let mut is_proven = true;
        let mut copies: Vec<_> = self.copies.iter_mut().collect();
        // The pages of a tree are overwritten soon, and a log keeps what it has.
        copies.sort_by_key(|(_, copy)| (copy.is_log(), copy.listed.size_bytes));
        for (path, copy) in copies {
            if !copy.prove(&mut progress(meter, observer)).map_err(failure(path, self.options))? {
                (is_proven, self.busy) = (false, path.clone());
            }
        }
        Ok(is_proven)
    }

    /// The file system with the copies in the place of their sources.
    pub fn view(&self) -> Result<Arc<dyn Fs>, Error> {
        let mut view = View::new(Arc::clone(self.fs));
        view.forgo_locks();
        if let Some(free_bytes) = self.scratch_free_bytes.filter(|_| self.options.is_rehearsal) {
            view.show_free_bytes(&self.options.scratch, free_bytes);
        }
        for root in self.lister.roots.iter().filter(|root| self.listing.contains_key(*root)) {
            view.add_root(root).map_err(|error| IoError::new("resolve", root, error))?;
        }
        let root = self.lister.roots.first();
        let links = root.map(|root| Links::below(self.fs.as_ref(), root, &self.listing));
        let links = links.unwrap_or_default();
        let mut listed: Vec<_> = self.listing.iter().collect();
        // If a file was listed under two paths and copied under one, the copy is shown.
        listed.sort_by_key(|(path, (role, _))| (*role != Role::Other, *path));
        for (path, (role, found)) in listed {
            let shown = match (role, self.copies.get(path)) {
                (Role::Dir, _) => Shown::Dir(*found),
                (Role::Other, _) => Shown::Below,
                (_, None) => continue,
                (_, Some(FileCopy { copy, .. })) => {
                    let size_bytes = copy.size().map_err(failure(path, self.options))?;
                    Shown::File(Metadata { size_bytes, ..*found }, Arc::clone(copy), 0)
                }
            };
            view.show(&links.path_in_copy(path), shown);
        }
        for link in &links.shown {
            view.show_link(&link.path, link.metadata, &link.target);
        }
        Ok(Arc::new(view))
    }
}

fn is_caught(role: Role) -> bool {
    matches!(role, Role::Caught | Role::Finished)
}

/// Tries the instant once, and returns the file that has changed in it.
fn busy_file(
    copies: &mut [(&PathBuf, &mut FileCopy)],
    options: &Options,
) -> Result<Option<PathBuf>, Error> {
    let mut busy = None;
    for (path, copy) in copies.iter_mut() {
        if !copy.follow().map_err(failure(path, options))? {
            busy = Some(path.to_path_buf());
        }
    }
    for (path, copy) in copies.iter_mut().rev() {
        if !copy.has_same_head().map_err(failure(path, options))? {
            return Ok(Some(path.to_path_buf()));
        }
    }
    Ok(busy)
}

fn tell(observer: &mut dyn Observer, event: Event) -> Result<(), Error> {
    observer.on(&event).continue_value().ok_or(StoreError::Stopped.into())
}

fn progress<'p>(
    meter: &'p mut Meter,
    observer: &'p mut dyn Observer,
) -> impl FnMut(u64) -> io::Result<()> + 'p {
    |bytes| {
        meter
            .entries(raftlog_model::event::EntryCount(0), bytes, observer)
            .map_err(|_| io::ErrorKind::Interrupted.into())
    }
}

/// The error for a copy of `path` that failed.
pub(super) fn failure<'f>(
    path: &'f Path,
    options: &'f Options,
) -> impl FnOnce(io::Error) -> Error + 'f {
    |error| match error.kind() {
        io::ErrorKind::Interrupted => StoreError::Stopped.into(),
        io::ErrorKind::StorageFull | io::ErrorKind::QuotaExceeded => {
            Error::scratch(&options.scratch, error)
        }
        _ => IoError::new("copy", path.to_owned(), error).into(),
    }
}
