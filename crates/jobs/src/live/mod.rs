//! Reads a node while its server runs.
//!
//! `catch` copies the node's files as they are at one instant, which is what `kill -9` would have
//! left. It takes no lock. The other jobs then work on the file system that it returns.
//!
//! A request with the field `live` makes the copy itself:
//!
//! ```
//! use std::sync::Arc;
//!
//! use raftlog_jobs::event::Unobserved;
//! use raftlog_jobs::vfs::Fs;
//! use raftlog_jobs::vfs::os::{OsClock, OsFs};
//! use raftlog_jobs::{live, verify};
//!
//! # let temp = tempfile::tempdir()?;
//! # let packed = std::fs::File::open("../../fixtures/boltdb/dkron-single.tar.gz")?;
//! # tar::Archive::new(flate2::read::GzDecoder::new(packed)).unpack(&temp)?;
//! # let dir = temp.path();
//! let fs: Arc<dyn Fs> = Arc::new(OsFs);
//! let mut request = verify::Request::default();
//! request.live = Some(live::Options::new(std::env::temp_dir()));
//! let report = request.run(&fs, &OsClock, &dir.join("dkron-single"), &mut Unobserved);
//! assert!(report.is_sound());
//! # Ok::<(), Box<dyn std::error::Error>>(())
//! ```

mod descriptors;
mod instant;
mod links;
mod listing;

pub(crate) use links::link_target;

use std::collections::BTreeSet;
use std::io;
use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use raftlog_model::event::{Event, Observer, Stopped};
use raftlog_model::{Code, FaultKind, Finding, IoError, Severity};
use raftlog_store::node_files::NodeFiles;
use raftlog_store::open::app_files::app_files_at;
use raftlog_store::open::{Opener, recognise};
use raftlog_store::{
    Format, Found, Level, OpenError, OpenOptions, Recognised, StoreError, unwatched,
};
use raftlog_vfs::{Clock, Fs};

use crate::live::instant::{Catcher, failure};
use crate::node::NodeState;

/// How often a node is caught before raftlog gives up on findings that keep changing.
const CATCHES_MAX: usize = 6;
/// A step of a server, such as deleting an old snapshot, is over after this time.
const STEP: Duration = Duration::from_millis(300);

/// Options for the live copy of a running server.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Options {
    /// The directory for the copies. They have no names, and go when they are closed.
    pub scratch: PathBuf,
    /// How long the server may be paused in all, if its files cannot be caught otherwise.
    pub pause: Option<Duration>,
    /// How long to keep trying.
    pub patience: Duration,
    /// Whether the space of the copies counts as free, because they are gone when the planned job runs.
    #[doc(hidden)]
    pub is_rehearsal: bool,
    /// The store of the state machine, if the operator has named it. It is caught together with the log.
    #[doc(hidden)]
    pub state: Option<PathBuf>,
}

impl Options {
    /// Ten seconds of patience, and no pause.
    pub fn new(scratch: PathBuf) -> Options {
        Options {
            scratch,
            pause: None,
            patience: Duration::from_secs(10),
            is_rehearsal: false,
            state: None,
        }
    }
}

/// Why the live copy of a node failed.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum Error {
    /// A file cannot be read, the format cannot be caught, or the observer has cancelled.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// The copies cannot be written.
    #[error(transparent)]
    Scratch(IoError),
    /// A file changed during every try.
    #[error("{} changes too fast: raftlog cannot confirm that its copy is consistent", path.display())]
    Busy {
        /// The file.
        path: PathBuf,
        /// Whether it is a log or a database that raftlog knows, or the journal of a database.
        is_known: bool,
        /// Whether the process that writes was found.
        is_server_seen: bool,
    },
    /// The server cannot be paused.
    #[error("cannot pause process {pid}")]
    Pause {
        /// The process.
        pid: u32,
        /// The reason.
        source: io::Error,
    },
}

impl Error {
    fn scratch(dir: &Path, error: io::Error) -> Error {
        Error::Scratch(IoError::new("write a temporary copy into", dir, error))
    }
}

impl From<IoError> for Error {
    fn from(error: IoError) -> Error {
        Error::Store(error.into())
    }
}

impl From<Stopped> for Error {
    fn from(_: Stopped) -> Error {
        Error::Store(StoreError::Stopped)
    }
}

/// Returns a file system in which the log at `path`, its snapshots and the databases beside it are
/// as they were at one instant during this call. `open` is how the caller will open the log.
///
/// # Errors
/// See [`Error`].
pub(crate) fn catch(
    fs: &Arc<dyn Fs>,
    clock: &dyn Clock,
    (path, open): (&Path, &OpenOptions),
    options: &Options,
    observer: &mut dyn Observer,
) -> Result<Arc<dyn Fs>, Error> {
    let is_whole = false;
    catch_files(fs, clock, (path, open, is_whole), options, observer)
}

/// As [`catch`]. With `is_whole`, every file below `path` is caught.
pub(crate) fn catch_files(
    fs: &Arc<dyn Fs>,
    clock: &dyn Clock,
    (path, open, is_whole): (&Path, &OpenOptions, bool),
    options: &Options,
    observer: &mut dyn Observer,
) -> Result<Arc<dyn Fs>, Error> {
    let mut options = options.clone();
    // Anything else that is recognised now may be a glimpse of a write.
    let node = match recognise(fs, path, open) {
        Ok(Found::Store(found)) => {
            refuse_format(&found)?;
            if !is_whole && options.state.is_none() {
                options.state = recorded_state(fs, &found);
            }
            Some(NodeFiles::of(fs.as_ref(), &found))
        }
        Ok(Found::Archive(_))
            if fs.writers(path).is_ok_and(|it| !matches!(it, raftlog_vfs::Writers::Seen(_))) =>
        {
            return Ok(Arc::clone(fs));
        }
        _ if fs.metadata(path).is_err() => return Ok(Arc::clone(fs)),
        _ => None,
    };
    let options = &options;
    let mut catcher = Catcher::new((fs, clock), (path, is_whole), node, options, observer)?;
    let mut earlier = None;
    for _ in 0..CATCHES_MAX {
        catcher.catch(observer)?;
        let mut check = Check { catcher: &catcher, clock, path, open, options };
        let mut faults = check.faults(observer)?;
        if check.undo_writes(&faults, |has_changed| has_changed)? {
            faults = check.faults(observer)?;
        }
        // What the server is in the middle of is gone next time. Damage stays.
        let file = |fault: &Finding| fault.place.as_ref().map(|place| Arc::clone(&place.file));
        let found: BTreeSet<_> = faults.iter().map(|fault| (fault.code, file(fault))).collect();
        if found.is_subset(&earlier.take().unwrap_or_default()) {
            if check.undo_writes(&faults, |_| catcher.is_running())? {
                let message = "the log ends with a write that the server has not finished; this \
                    write is ignored";
                let _stops_later = observer.on(&Event::Noted { message: message.to_owned() });
            }
            return catcher.view();
        }
        earlier = Some(found);
        clock.sleep(STEP);
    }
    Err(catcher.too_busy())
}

/// The file of the state machine that a check reads beside a FastLog, even if only the log is named.
fn recorded_state(fs: &Arc<dyn Fs>, found: &Recognised) -> Option<PathBuf> {
    let is_in_named_directory = found.store != found.path && found.store.starts_with(&found.path);
    if found.format != Format::FastLog || is_in_named_directory {
        return None;
    }
    app_files_at(fs, &found.store, &found.path)?.state?.path
}

fn refuse_format(found: &Recognised) -> Result<(), StoreError> {
    if found.format.can_be_caught() {
        return Ok(());
    }
    let known = Format::ALL.into_iter().filter(|format| format.can_be_caught());
    Err(StoreError::Unsupported {
        path: found.store.clone(),
        what: format!("raftlog cannot read {} while its server runs", found.format),
        next_step: format!(
            "stop the server, or read a snapshot of its volume. `--live` works with {}",
            known.map(Format::as_str).collect::<Vec<_>>().join(", ")
        ),
    })
}

/// Looks at what was caught.
struct Check<'c> {
    catcher: &'c Catcher<'c>,
    clock: &'c dyn Clock,
    path: &'c Path,
    open: &'c OpenOptions,
    options: &'c Options,
}

impl Check<'_> {
    /// The warnings and errors of every log, and its incomplete writes.
    fn faults(&mut self, observer: &mut dyn Observer) -> Result<Vec<Finding>, Error> {
        let fs = &self.catcher.view()?;
        let several =
            recognise(fs, self.path, self.open).err().map(|error| error.candidates().to_vec());
        let paths =
            several.filter(|logs| !logs.is_empty()).unwrap_or_else(|| vec![self.path.to_owned()]);
        let opener = Opener { fs, clock: self.clock, options: self.open, with_archive: true };
        let mut faults = Vec::new();
        for path in paths {
            let found = recognise(fs, &path, self.open);
            if let Ok(Found::Store(found)) = &found {
                refuse_format(found)?;
            }
            let read = found
                .and_then(|found| opener.open_found(&path, found, &mut unwatched))
                .and_then(|opened| {
                    NodeState::read((&opened).into(), Level::Quick, None, None, observer)
                        .map_err(OpenError::from)
                });
            match read {
                Ok(node) => faults.extend(node.findings().by_place().into_iter().cloned()),
                Err(error) if matches!(error.other(), Some(StoreError::Stopped)) => {
                    return Err(Stopped.into());
                }
                // The caller meets any other error too.
                Err(error) => faults.extend(error.finding().cloned()),
            }
        }
        faults.retain(|fault| fault.severity > Severity::Info || fault.code == Code::TORN_WRITE);
        Ok(faults)
    }

    /// Takes incomplete writes out of the copies, which leaves the state before them. `may_undo` is
    /// told whether the file was seen to change. Returns whether there was such a write.
    fn undo_writes(
        &self,
        faults: &[Finding],
        may_undo: impl Fn(bool) -> bool,
    ) -> Result<bool, Error> {
        let mut has_undone = false;
        // A write that is complete but breaks a rule is damage.
        let is_torn = |fault: &&Finding| {
            fault.code == Code::TORN_WRITE && matches!(fault.facts, FaultKind::Note { .. })
        };
        let view = self.catcher.view()?;
        for place in faults.iter().filter(is_torn).filter_map(|fault| fault.place.as_ref()) {
            let identity = view.metadata(&place.file).map(|found| found.identity).ok();
            let mut copies = self.catcher.copies.values();
            let copy = copies.find(|copy| copy.is_log() && Some(copy.listed.identity) == identity);
            let Some(copy) = copy.filter(|copy| may_undo(copy.has_changed)) else { continue };
            // Segments are allocated in advance. A log of one file ends with its last record.
            let is_whole_log = matches!(
                recognise(&view, &place.file, &OpenOptions { alone: true, ..self.open.clone() }),
                Ok(Found::Store(found)) if found.format == Format::RaftFastlog
            );
            match is_whole_log {
                true => copy.copy.set_size(place.offset_bytes),
                false => copy.erase_from(place.offset_bytes),
            }
            .map_err(failure(&place.file, self.options))?;
            has_undone = true;
        }
        Ok(has_undone)
    }
}
