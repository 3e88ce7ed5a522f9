//! Reads the jobs of a node from its snapshot and its log, without a server.

use std::ops::ControlFlow;
use std::path::Path;
use std::sync::Arc;

use serde_json::Value;

use crate::event::{Meter, Observer, Phase, Stopped};
use crate::model::{GroupId, IndexRange, LogIndex, Rule, Severity};
use crate::node::{check_snapshots, watching};
use crate::store::salvage::Salvage;
use crate::store::servers::jobs::{self, Jobs};
use crate::store::servers::{UNKNOWN_PROGRAM, all};
use crate::store::{
    DamagedStore, Entries, Level, OpenError, OpenOptions, OpenStore, Owner, Recognised, Snapshot,
    Snapshots, StoreError,
};
use crate::vfs::{Clock, Fs};

/// So many gaps are listed.
const GAPS_MAX: usize = 20;

pub struct Exported {
    /// As the server's own restore takes them.
    pub jobs: Vec<Value>,
    /// What may be missing, a sentence each.
    pub doubts: Vec<String>,
    /// The last entry whose effect is in the jobs.
    pub last_index: LogIndex,
}

#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum Error {
    #[error(transparent)]
    Open(#[from] OpenError),
    /// The state of this server is no list of jobs.
    #[error("raftlog can read only the state of {}", all().filter(|it| it.has_jobs).map(|it| it.name).collect::<String>())]
    OtherServer(Option<Owner>),
    #[error("the log begins at {first}, and no snapshot ends just before entry {before}")]
    TooEarly { before: LogIndex, first: LogIndex },
    #[error("there is no entry {before}: the log ends at {last}")]
    TooLate { before: LogIndex, last: LogIndex },
}

impl From<StoreError> for Error {
    fn from(error: StoreError) -> Error {
        Error::Open(error.into())
    }
}

impl From<Stopped> for Error {
    fn from(_: Stopped) -> Error {
        StoreError::Stopped.into()
    }
}

/// The entries that can be had.
enum Log {
    Sound(Box<OpenStore>),
    /// With whether its last write is torn or gone.
    Salvaged(Box<dyn Salvage>, bool),
    Missing,
}

impl Log {
    fn entries(&self) -> Result<Entries<'_>, StoreError> {
        match self {
            Log::Sound(opened) => opened.store.entries(&GroupId::Unnamed, IndexRange::ALL),
            Log::Salvaged(salvage, _) => salvage.entries(&GroupId::Unnamed),
            Log::Missing => Ok(Box::new(std::iter::empty())),
        }
    }

    fn may_lack_its_end(&self) -> bool {
        match self {
            Log::Sound(_) => false,
            Log::Salvaged(salvage, is_torn) => {
                let salvaged = salvage.salvaged(&GroupId::Unnamed);
                *is_torn
                    || salvaged.open_end.is_some()
                    || !salvaged.missing.is_empty()
                        && salvaged.missing.last().map(|it| it.last())
                            > salvage.state(&GroupId::Unnamed).bounds.map(IndexRange::last)
            }
            Log::Missing => true,
        }
    }
}

/// The jobs of the node at `path`, as they were just `before` an entry, or else at the end of its log.
///
/// # Errors
/// See [`Error`]. Damage is none: [`Exported::doubts`] says what it may have cost.
pub fn export(
    fs: &Arc<dyn Fs>,
    clock: &dyn Clock,
    path: &Path,
    options: &OpenOptions,
    before: Option<LogIndex>,
    observer: &mut dyn Observer,
) -> Result<Exported, Error> {
    let (log, description) = open(fs, clock, path, options, observer)?;
    let (server, first) =
        (description.server(), log.entries()?.find_map(Result::ok).map(|it| it.entry.index));
    // Damage may have hidden whose log it is.
    let is_unnamed = server.is_none_or(|it| it == UNKNOWN_PROGRAM) && has_jobs(&log)?;
    if !server.is_some_and(|it| it.has_jobs) && !is_unnamed {
        return Err(Error::OtherServer(server));
    }
    let mut exported = Exported { jobs: Vec::new(), doubts: Vec::new(), last_index: LogIndex(0) };
    let mut state = Jobs::default();
    if let Some(snapshots) = Snapshots::of(fs, &description)? {
        exported.load(&snapshots, (before, first), &mut state, observer)?;
    }
    let needed = exported.last_index.next();
    if let Some((before, first)) =
        before.zip(first).filter(|it| Some(it.1) > needed && Some(it.0) > needed)
        && matches!(log, Log::Sound(_))
    {
        return Err(Error::TooEarly { before, first });
    }
    let (mut meter, mut gaps) = (Meter::start(Phase::Reading, None, None, observer)?, Vec::new());
    let mut is_cut = false;
    for located in log.entries()? {
        let entry = match located {
            Err(StoreError::Fault(_)) => continue,
            located => located?.entry,
        };
        meter.entry(entry.payload_bytes().len() as u64, observer)?;
        is_cut = before.is_some_and(|before| entry.index >= before);
        let reached = before.map_or(entry.index, |before| before.min(entry.index));
        gaps.extend(
            exported
                .last_index
                .next()
                .zip(reached.previous())
                .and_then(|(a, b)| IndexRange::new(a, b)),
        );
        state.is_partial |= !gaps.is_empty();
        if is_cut {
            break;
        }
        if entry.index > exported.last_index {
            gaps.extend((!state.apply(&entry)).then(|| IndexRange::single(entry.index)));
            exported.last_index = entry.index;
        }
        gaps.truncate(GAPS_MAX);
    }
    meter.finish(observer)?;
    let last = exported.last_index;
    if let Some(before) =
        before.filter(|it| Some(*it) > last.next() && !is_cut && !log.may_lack_its_end())
    {
        return Err(Error::TooLate { before, last });
    }
    let lost = |gap: IndexRange| format!("{} cannot be read", gap.words());
    exported.doubts.extend(gaps.into_iter().map(lost));
    let end = (!is_cut && log.may_lack_its_end())
        .then(|| format!("entries after {} may be lost", exported.last_index));
    let orphans;
    (exported.jobs, orphans) = state.into_list();
    let orphan = |name| {
        format!("the parent of {name} is missing, so that job is disabled and has no parent")
    };
    exported.doubts.extend(end.into_iter().chain(orphans.into_iter().map(orphan)));
    Ok(exported)
}

fn open(
    fs: &Arc<dyn Fs>,
    clock: &dyn Clock,
    path: &Path,
    options: &OpenOptions,
    observer: &mut dyn Observer,
) -> Result<(Log, Recognised), Error> {
    let mut is_torn = false;
    let missing = match watching(observer, |watch| OpenStore::open(fs, clock, path, options, watch))
    {
        Ok(opened) => {
            let description = opened.description.clone();
            let is_other =
                description.server().is_none_or(|it| !it.has_jobs && it != UNKNOWN_PROGRAM);
            let mut is_sound = || {
                let examined =
                    opened.store.examine(Level::Full, &mut |_| ControlFlow::Continue(()));
                examined.is_ok_and(|it| {
                    let mut serious =
                        it.findings.iter().filter(|it| it.severity > Severity::Info).peekable();
                    let is_sound = serious.peek().is_none();
                    is_torn =
                        serious.any(|it| [Rule::TORN_WRITE, Rule::OLDER_COMMIT].contains(&it.code));
                    is_sound
                })
            };
            if is_other && description.server().is_some() || is_sound() {
                return Ok((Log::Sound(Box::new(opened)), description));
            }
            None
        }
        Err(error) => match error.finding().and_then(|finding| finding.file()) {
            Some(file) => Some(Recognised::around(fs.as_ref(), file)),
            None => return Err(error.into()),
        },
    };
    match (watching(observer, |watch| DamagedStore::open(fs, clock, path, options, watch)), missing)
    {
        (Ok(damaged), _) => Ok((Log::Salvaged(damaged.salvage, is_torn), damaged.description)),
        (Err(error), Some(description)) if error.finding().is_some() => {
            Ok((Log::Missing, description))
        }
        (Err(error), _) => Err(error.into()),
    }
}

/// Whether the first commands of a log make some jobs.
fn has_jobs(log: &Log) -> Result<bool, StoreError> {
    let mut jobs = Jobs::default();
    let wrong = log.entries()?.take(64).flatten().filter(|it| !jobs.apply(&it.entry)).count();
    Ok(wrong < 8
        && jobs
            .into_list()
            .0
            .iter()
            .any(|job| job["executor"].is_string() || job["schedule"].is_string()))
}

impl Exported {
    /// Loads the snapshot that leaves the least doubt, given the cut and the first entry of the log.
    fn load(
        &mut self,
        snapshots: &Snapshots,
        (before, first): (Option<LogIndex>, Option<LogIndex>),
        state: &mut Jobs,
        observer: &mut dyn Observer,
    ) -> Result<(), Error> {
        let findings = check_snapshots(Some(snapshots), Level::Full, observer)?.findings;
        let is_sound = |it: &&Snapshot| snapshots.is_sound(it, &findings);
        let early =
            snapshots.list().iter().filter(|it| before.is_none_or(|before| it.index < before));
        let mut continued =
            early.clone().filter(is_sound).filter(|it| first.is_some() && it.index.next() >= first);
        let is_log_whole = first == Some(LogIndex(1));
        let chosen = match before {
            // A snapshot may hold writes that came after its index, so the oldest state is the most exact.
            Some(_) if is_log_whole => None,
            Some(_) => continued.next_back(),
            None => continued.next(),
        };
        let readable = |it: &&Snapshot| !is_log_whole && snapshots.open_state(it).is_ok();
        let Some(snapshot) = chosen.or_else(|| early.clone().find(readable)) else { return Ok(()) };
        let (file, mut unread) = (snapshots.open_state(snapshot)?, 0u64);
        let read = |progress: &mut dyn FnMut(u64) -> ControlFlow<()>| {
            jobs::rows(&file, &mut |key, value, at| {
                unread += u64::from(!state.load(key, value));
                progress(at)
            })
        };
        Meter::over(Phase::Reading, file.size_bytes, observer, read)??;
        if unread > 0 || !is_sound(&snapshot) {
            state.is_partial = true;
            self.doubts.push(format!(
                "the snapshot {} is damaged, so jobs in it may be missing or changed",
                snapshot.id
            ));
        }
        self.last_index = snapshot.index;
        Ok(())
    }
}
