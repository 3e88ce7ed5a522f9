//! A common interface for all log engines that `bench` measures. Each engine is used as its own
//! documentation recommends.
//!
//! A cell is one measurement of one engine. A value is the payload of an entry. A stable key holds
//! metadata that a node stores outside its entries, such as the current term.

mod completion;
mod fastlog;
mod limit;
mod pair;
#[cfg(feature = "peers")]
mod peers;
mod redb;

use std::any::Any;
use std::path::{Path, PathBuf};
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use raftlog_model::{Durability, Entry, IndexRange, LogIndex};
use raftlog_vfs::{Clock, Fs};

use crate::Error;
use crate::cell::{Cell, Engine, Operation, Workload};

pub(super) use completion::{Completion, Completions};
pub(super) use pair::open_pair;
#[cfg(feature = "peers")]
pub(super) use peers::raft_engine::{IndexAndValue, region};

/// A log that is measured. Groups are numbered from 0, and all entries have term 1.
///
/// [`Choice::cells`](crate::choice::Choice::cells) never asks an engine for an operation
/// that it does not implement.
pub(super) trait Log: Send + Sync {
    /// Appends to a group, and waits for the acknowledgement that the cell's durability level
    /// promises.
    fn append(&self, group: u32, entries: &[Entry]) -> Result<(), Error>;

    /// Appends during setup, before timing starts. An engine need not wait for the acknowledgement
    /// here: once a later append is acknowledged, the entries of this one are acknowledged too.
    fn append_unmeasured(&self, group: u32, entries: &[Entry]) -> Result<(), Error> {
        self.append(group, entries)
    }

    /// Appends the same entries to every group from the calling thread, and waits until all of them
    /// are synced.
    fn append_to_all(&self, _entries: &[Entry]) -> Result<(), Error> {
        Err(not_implemented())
    }

    /// Whether the engine implements [`Log::append_with_callback`].
    fn has_callbacks(&self) -> bool {
        false
    }

    /// Appends to a group without waiting. The engine reports to `completion` when the entries are
    /// synced.
    fn append_with_callback(
        &self,
        _group: u32,
        _entries: &[Entry],
        _completion: Completion,
    ) -> Result<(), Error> {
        Err(not_implemented())
    }

    /// The number of syncs so far; `None` if the engine syncs only when its caller asks.
    fn syncs(&self) -> Option<u64> {
        None
    }

    /// Puts the files in the state they would have after prolonged use, if that affects speed.
    fn age_files(&self) -> Result<(), Error> {
        Ok(())
    }

    /// Drops the entries of a group up to and including an index, as a node does after a snapshot.
    /// May be a no-op if the engine does not reuse the space of dropped entries.
    fn compact_after_snapshot(&self, _group: u32, _through: LogIndex) -> Result<(), Error> {
        Ok(())
    }

    /// Waits until every acknowledged entry has been passed to the operating system. The time spent
    /// waiting here counts towards the measurement. Otherwise the figures would only show how fast
    /// an engine fills memory.
    fn drain(&self) -> Result<(), Error> {
        Ok(())
    }

    /// Removes group 0's entries, starting at the given index.
    fn truncate(&self, _first_removed: LogIndex) -> Result<(), Error> {
        Err(not_implemented())
    }

    /// Drops the entries of group 0 up to and including an index.
    fn compact(&self, _through: LogIndex) -> Result<(), Error> {
        Err(not_implemented())
    }

    /// Frees the space of dropped entries, if the engine has a separate call for that.
    fn purge(&self) -> Result<(), Error> {
        Ok(())
    }

    /// Reads entries of group 0, and returns the total length of their values.
    fn read(&self, _range: IndexRange) -> Result<u64, Error> {
        Err(not_implemented())
    }

    /// The first and the last index of group 0.
    fn bounds(&self) -> Result<Option<IndexRange>, Error> {
        Err(not_implemented())
    }

    /// Sets a stable key.
    fn set(&self, _key: &[u8], _value: &[u8]) -> Result<(), Error> {
        Err(not_implemented())
    }

    /// Reads a stable key, and returns the length of its value.
    fn get(&self, _key: &[u8]) -> Result<u64, Error> {
        Err(not_implemented())
    }
}

/// The error for an unsupported combination of engine and operation in `bench --cell`.
fn not_implemented() -> Error {
    let message = "`bench` cannot measure this operation with this engine".to_owned();
    Error::Engine { engine: "the engine", message }
}

/// Time between two syncs at durability level 0 ([`Durability::Mid`]).
const SYNC_INTERVAL: Duration = Duration::from_secs(1);

/// Decides which writes are synced, for engines that leave the choice to the caller.
struct SyncSchedule {
    durability: Durability,
    clock: Arc<dyn Clock>,
    /// Time of the last synced write. Used only at level 0.
    synced_at: Mutex<Duration>,
}

impl SyncSchedule {
    fn new(setup: &Setup<'_>, durability: Durability) -> SyncSchedule {
        let clock = Arc::clone(setup.clock);
        SyncSchedule { durability, synced_at: Mutex::new(clock.monotonic()), clock }
    }

    /// Whether the caller must sync its next write. If so, the next interval begins now.
    fn is_due(&self) -> bool {
        match self.durability {
            Durability::High => true,
            Durability::Low => false,
            Durability::Mid => {
                let mut synced_at = self.synced_at.lock().unwrap_or_else(PoisonError::into_inner);
                let now = self.clock.monotonic();
                let is_due = now.saturating_sub(*synced_at) >= SYNC_INTERVAL;
                if is_due {
                    *synced_at = now;
                }
                is_due
            }
        }
    }
}

/// What an engine needs to open a log.
pub(super) struct Setup<'a> {
    pub(super) fs: &'a Arc<dyn Fs>,
    pub(super) clock: &'a Arc<dyn Clock>,
    /// The working directory. It is empty unless the cell opens an existing log.
    pub(super) dir: &'a Path,
    pub(super) cell: &'a Cell,
}

impl Setup<'_> {
    pub(super) fn group_count(&self) -> u32 {
        match (self.cell.workload, self.cell.operation) {
            // One group for the log, and one for the state machine.
            (Workload::H, _) => 2,
            (_, Operation::ReadBesideWriter) => 2,
            (_, Operation::AfterGroups) => {
                u32::try_from(self.cell.extent).unwrap_or(u32::MAX).max(1)
            }
            // Each writer appends to its own group.
            _ => self.cell.writers,
        }
    }
}

/// An opened engine. The inner error says why the engine cannot be measured here.
pub(super) type Opened<T> = Result<Result<Box<T>, String>, Error>;

/// Opens the engine of a cell in an empty directory.
pub(super) fn open(setup: &Setup<'_>) -> Opened<dyn Log> {
    let durability = setup.cell.durability;
    Ok(Ok(match setup.cell.engine {
        Engine::Limit | Engine::LimitJoined => {
            Box::new(limit::BareWrites::create(setup, "limit", durability)?)
        }
        Engine::LimitDirect => match limit::BareWrites::create_past_cache(setup)? {
            Ok(log) => Box::new(log),
            Err(reason) => return Ok(Err(reason)),
        },
        Engine::FastLog => Box::new(fastlog::Log::create(setup)?),
        Engine::Redb => {
            Box::new(redb::Log::create(setup, &setup.dir.join("log.redb"), durability)?)
        }
        Engine::RedbShared | Engine::RedbDedicated => {
            return Ok(Err("this engine takes part in workload H only".to_owned()));
        }
        #[cfg(feature = "peers")]
        _ => return peers::open(setup),
        #[cfg(not(feature = "peers"))]
        _ => return Ok(Err("built without the bench-peers feature".to_owned())),
    }))
}

/// The number of entries in a log, and an object that keeps the log open.
type Reopened = (u64, Box<dyn Any>);

/// Opens an existing log, as a starting node does. With `reads_entries` every entry is read into
/// memory. The inner error says why the engine cannot be measured here.
pub(super) fn reopen(
    setup: &Setup<'_>,
    reads_entries: bool,
) -> Result<Result<Reopened, String>, Error> {
    Ok(match setup.cell.engine {
        Engine::Limit => Ok((limit::read_whole_log(setup)?, Box::new(()))),
        Engine::FastLog => Ok(fastlog::reopen(setup, reads_entries)?),
        Engine::Redb => Ok(redb::reopen(setup, reads_entries)?),
        engine => Err(format!("{} does not take part in workload G", engine.as_str())),
    })
}

/// The path of the existing log that an engine opens. The baseline (`limit`) reads FastLog's log.
pub(super) fn log_path(engine: Engine, dir: &Path) -> PathBuf {
    dir.join(if engine == Engine::Redb { "log.redb" } else { "log.fastlog" })
}

/// Returns a function that wraps an error of `engine`.
pub(super) fn failed(engine: Engine) -> impl FnOnce(&dyn std::fmt::Display) -> Error {
    move |error| Error::Engine { engine: engine.as_str(), message: error.to_string() }
}
